//! The partition of a command that destroys records. `test-1` can also be the name of a topic, so
//! it has a second form: `test --partition 1`.

use crate::PartitionArg;
use clap::error::ErrorKind;
use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches, value_parser};

/// A partition, and the form in which it was typed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionTarget {
    pub partition: PartitionArg,
    /// Whether `--partition` has named the number, so that no other topic can be meant.
    pub is_explicit: bool,
}

impl PartitionTarget {
    /// Why the short form is refused if a topic has the partition's name.
    pub fn ambiguity_error(&self) -> String {
        let name = &self.partition;
        let PartitionArg { topic, partition } = name;
        format!(
            "{name} is the name of a topic, and can also mean partition {partition} of {topic}, so \
             nothing was deleted: write `topic empty {name}` for the topic, or `topic \
             delete-records {topic} --partition {partition}` for the partition"
        )
    }
}

impl From<PartitionArg> for PartitionTarget {
    fn from(partition: PartitionArg) -> PartitionTarget {
        PartitionTarget { partition, is_explicit: false }
    }
}

impl Args for PartitionTarget {
    fn augment_args(command: Command) -> Command {
        let name = Arg::new("name")
            .value_name("PARTITION")
            .required(true)
            .help("The partition, or its topic with --partition");
        let number = Arg::new("number")
            .long("partition")
            .value_name("N")
            .value_parser(value_parser!(i32).range(0..))
            .help("The number of the partition");
        command.arg(name).arg(number)
    }

    fn augment_args_for_update(command: Command) -> Command {
        PartitionTarget::augment_args(command)
    }
}

impl FromArgMatches for PartitionTarget {
    fn from_arg_matches(matches: &ArgMatches) -> Result<PartitionTarget, Error> {
        let name = matches.get_one::<String>("name").cloned().unwrap_or_default();
        if let Some(&partition) = matches.get_one("number") {
            return Ok(PartitionTarget {
                partition: PartitionArg { topic: name, partition },
                is_explicit: true,
            });
        }

        let Ok(partition) = name.parse::<PartitionArg>() else {
            let reason = format!(
                "`{name}` is not a partition: write {name}-0, or `topic empty {name}` for all of \
                 its partitions\n"
            );
            return Err(Error::raw(ErrorKind::ValueValidation, reason));
        };
        Ok(partition.into())
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = PartitionTarget::from_arg_matches(matches)?;
        Ok(())
    }
}
