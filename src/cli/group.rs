//! `kafkarium group …`: the consumer groups of any Kafka-compatible cluster.
//!
//! The subcommands are those of the command language. In addition, the offsets of a group can be exported to a file and
//! reset from one.
//!
//! Not here: the requests (`common::admin::groups`) and the file (`offsets_file`).

use super::exit::{Exit, Failure, Outcome};
use super::formulas::{EXACT_CELLS_HELP, Formulas};
use super::offsets_file;
use super::output::{self, Format};
use super::remote::Bootstrap;
use crate::common::admin::groups::offsets;
use crate::common::language::values::From;
use crate::common::language::{self, GroupCommand};
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, Subcommand, value_parser};
use serde_json::json;
use std::path::PathBuf;

/// Arguments of `group`.
#[derive(Debug, Args)]
pub struct Group {
    #[command(flatten)]
    cluster: Bootstrap,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = Format::Text, global = true)]
    #[arg(help_heading = "Output")]
    output: Format,
    /// What to do.
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug)]
enum Verb {
    /// One of the command language.
    Spoken(GroupCommand),
    /// `reset GROUP --from-file FILE`.
    Restore { name: String, file: PathBuf, execute: bool },
    /// `reset GROUP --all-topics --to PLACE`.
    ResetAll { name: String, to: From, execute: bool },
    /// `export GROUP`.
    Export { name: String, exact_cells: bool },
}

/// The names of the arguments that only a command line has.
const FILE: &str = "from_file";
const ALL_TOPICS: &str = "all_topics";
const EXACT_CELLS: &str = "exact_cells";

impl Subcommand for Verb {
    fn augment_subcommands(command: Command) -> Command {
        let file = Arg::new(FILE)
            .long("from-file")
            .value_name("FILE")
            .value_parser(value_parser!(PathBuf))
            .conflicts_with_all(["topic", "to"])
            .help(
                "Reset the group to the offsets in a file with lines of topic,partition,offset; - reads standard input",
            );
        let all = Arg::new(ALL_TOPICS)
            .long("all-topics")
            .action(ArgAction::SetTrue)
            .conflicts_with_all(["topic", FILE])
            .help("Reset the group in every topic for which it has committed offsets");
        let name = Arg::new("name").value_name("GROUP").required(true).help("The group");
        let export = Command::new("export")
            .about("Print a group's committed offsets, for `reset --from-file` and for kafka-consumer-groups")
            .arg(name)
            .arg(Arg::new(EXACT_CELLS).long("exact-cells").action(ArgAction::SetTrue).help(EXACT_CELLS_HELP));
        let topic = |topic: Arg| topic.required(false).required_unless_present_any([FILE, ALL_TOPICS]);
        let to = |to: Arg| to.required(false).required_unless_present(FILE);
        GroupCommand::augment_subcommands(command)
            .mut_subcommand("reset", |reset| reset.mut_arg("topic", topic).mut_arg("to", to).arg(file).arg(all))
            .subcommand(export)
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        Verb::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        name == "export" || GroupCommand::has_subcommand(name)
    }
}

impl FromArgMatches for Verb {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Verb, clap::Error> {
        let name = |matches: &ArgMatches| matches.get_one::<String>("name").cloned().unwrap_or_default();
        match matches.subcommand() {
            Some(("export", export)) => {
                Ok(Verb::Export { name: name(export), exact_cells: export.get_flag(EXACT_CELLS) })
            }
            Some(("reset", reset)) if reset.contains_id(FILE) => Ok(Verb::Restore {
                name: name(reset),
                file: reset.get_one::<PathBuf>(FILE).cloned().unwrap_or_default(),
                execute: reset.get_flag("execute"),
            }),
            Some(("reset", reset)) if reset.get_flag(ALL_TOPICS) => Ok(Verb::ResetAll {
                name: name(reset),
                to: reset.get_one::<From>("to").copied().unwrap_or(From::Earliest),
                execute: reset.get_flag("execute"),
            }),
            _ => GroupCommand::from_arg_matches(matches).map(Verb::Spoken),
        }
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Verb::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Group {
    /// Does it.
    pub fn run(&self) -> Outcome {
        let changes = match &self.verb {
            Verb::Restore { execute, .. } | Verb::ResetAll { execute, .. } => *execute,
            Verb::Spoken(_) | Verb::Export { .. } => false,
        };
        if changes {
            self.cluster.may_change()?;
        }
        let reply = match &self.verb {
            Verb::Spoken(verb) => {
                let command = language::Command::Group(verb.clone());
                return self.cluster.carry_out(&command, self.output);
            }
            Verb::Restore { name, file, execute } => {
                let wanted = offsets_file::read(file, name)?;
                offsets::put(name, &wanted, *execute, &mut self.cluster.reach()?)
            }
            Verb::ResetAll { name, to, execute } => offsets::put_all(name, *to, *execute, &mut self.cluster.reach()?),
            Verb::Export { name, exact_cells } => return self.export(name, Formulas::new(*exact_cells)),
        };
        output::reply(reply, self.output)
    }

    fn export(&self, name: &str, mut formulas: Formulas) -> Outcome {
        let failed = |reason: String| Failure::new(Exit::Failed, reason);
        let found = offsets::of(name, &mut self.cluster.reach()?).map_err(failed)?;
        if found.is_empty() {
            return Err(failed(format!("{name} has committed no offsets")));
        }
        match self.output {
            Format::Text => output::text(&offsets_file::write(&found, &mut formulas)).map(|()| formulas.report()),
            Format::Json => found.iter().try_for_each(|(at, offset)| {
                output::json(&json!({"topic": at.topic, "partition": at.partition, "offset": offset}))
            }),
        }
    }
}
