//! `kafkarium group …`: the consumer groups of any Kafka-compatible cluster.
//!
//! The subcommands are those of the command language. In addition, the offsets of a group can be
//! exported to a file and reset from one.
//!
//! Not here: the requests (`kafkarium_admin::groups`) and the file (`offsets_file`).

use super::admin_args::AdminCommandArgs;
use super::offsets_file;
use crate::cli::common::formulas::{CsvFormulaEscaper, EXACT_CELLS_HELP};
use crate::cli::common::output::{self, OutputFormat};
use crate::cli::exit::{CliError, CliResult};
use crate::cli::remote::name_hints::UsedName;
use clap::{Arg, ArgAction, ArgMatches, Command, FromArgMatches, Subcommand, value_parser};
use kafkarium_admin::groups::{self, offsets};
use kafkarium_command::GroupCommand;
use kafkarium_command::values::ResetPosition;
use serde_json::json;
use std::io::IsTerminal;
use std::path::PathBuf;

/// Arguments of `group`.
pub(crate) type GroupArgs = AdminCommandArgs<GroupSubcommand>;

/// A command of the language, or one of those that only a command line has.
#[derive(Debug)]
pub(crate) enum GroupSubcommand {
    /// One of the command language.
    Language(GroupCommand),
    /// `list`, with the members and the lag also in a pipe if `shows_lag`.
    List { shows_lag: bool },
    /// `reset GROUP --from-file FILE`.
    ResetFromFile { name: String, file: PathBuf, execute: bool },
    /// `reset GROUP --all-topics --to PLACE`.
    ResetAll { name: String, to: ResetPosition, execute: bool },
    /// `export GROUP`.
    Export { name: String, exact_cells: bool },
}

/// The names of the arguments that only a command line has.
const FILE: &str = "from_file";
const ALL_TOPICS: &str = "all_topics";
const EXACT_CELLS: &str = "exact_cells";
const LAG: &str = "lag";

impl Subcommand for GroupSubcommand {
    fn augment_subcommands(command: Command) -> Command {
        let file = Arg::new(FILE)
            .long("from-file")
            .value_name("FILE")
            .value_parser(value_parser!(PathBuf))
            .conflicts_with_all(["topic", "partition", "to"])
            .help(
                "Reset the group to the offsets in a file with lines of topic,partition,offset; - \
                 reads standard input",
            );
        let all = Arg::new(ALL_TOPICS)
            .long("all-topics")
            .action(ArgAction::SetTrue)
            .conflicts_with_all(["topic", "partition", FILE])
            .help("Reset the group in every topic for which it has committed offsets");
        // A reset without --execute is a preview already.
        let dry_run = Arg::new("dry_run")
            .long("dry-run")
            .action(ArgAction::SetTrue)
            .conflicts_with("execute")
            .hide(true);
        let name = Arg::new("name").value_name("GROUP").required(true).help("The group");
        let export = Command::new("export")
            .about(
                "Print a group's committed offsets, for `reset --from-file` and for \
                 kafka-consumer-groups",
            )
            .arg(name)
            .arg(
                Arg::new(EXACT_CELLS)
                    .long("exact-cells")
                    .action(ArgAction::SetTrue)
                    .help(EXACT_CELLS_HELP),
            );
        let topic =
            |topic: Arg| topic.required(false).required_unless_present_any([FILE, ALL_TOPICS]);
        let to = |to: Arg| to.required(false).required_unless_present(FILE);
        let lag = Arg::new(LAG).long("lag").action(ArgAction::SetTrue).help(
            "Add the columns MEMBERS and LAG also in a pipe; a terminal and JSON always have them",
        );
        GroupCommand::augment_subcommands(command)
            .mut_subcommand("list", |list| list.arg(lag))
            .mut_subcommand("reset", |reset| {
                reset.mut_arg("topic", topic).mut_arg("to", to).args([file, all, dry_run])
            })
            .subcommand(export)
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        GroupSubcommand::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        name == "export" || GroupCommand::has_subcommand(name)
    }
}

impl FromArgMatches for GroupSubcommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<GroupSubcommand, clap::Error> {
        let name =
            |matches: &ArgMatches| matches.get_one::<String>("name").cloned().unwrap_or_default();
        match matches.subcommand() {
            Some(("list", list)) => Ok(GroupSubcommand::List { shows_lag: list.get_flag(LAG) }),
            Some(("export", export)) => Ok(GroupSubcommand::Export {
                name: name(export),
                exact_cells: export.get_flag(EXACT_CELLS),
            }),
            Some(("reset", reset)) if reset.contains_id(FILE) => {
                Ok(GroupSubcommand::ResetFromFile {
                    name: name(reset),
                    file: reset.get_one::<PathBuf>(FILE).cloned().unwrap_or_default(),
                    execute: reset.get_flag("execute"),
                })
            }
            Some(("reset", reset)) if reset.get_flag(ALL_TOPICS) => Ok(GroupSubcommand::ResetAll {
                name: name(reset),
                to: *reset.get_one::<ResetPosition>("to").expect("it is required without a file"),
                execute: reset.get_flag("execute"),
            }),
            _ => GroupCommand::from_arg_matches(matches).map(GroupSubcommand::Language),
        }
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = GroupSubcommand::from_arg_matches(matches)?;
        Ok(())
    }
}

impl GroupArgs {
    /// Runs the subcommand.
    pub(crate) fn run(&self) -> CliResult {
        if let GroupSubcommand::ResetFromFile { execute: true, .. }
        | GroupSubcommand::ResetAll { execute: true, .. } = self.verb
        {
            self.cluster.check_writable()?;
            self.cluster.print_cluster();
        }
        let reply = match &self.verb {
            GroupSubcommand::Language(verb) => {
                let command = kafkarium_command::Command::Group(verb.clone());
                return self.cluster.execute_command(&command, self.output);
            }
            GroupSubcommand::List { shows_lag } => {
                let mut transport = self.cluster.connect()?;
                let list = groups::run(&GroupCommand::List, &mut transport);

                // Programs read the columns of the plain table.
                let is_plain = !shows_lag
                    && self.output == OutputFormat::Text
                    && !std::io::stdout().is_terminal();
                if is_plain { list } else { groups::with_members_and_lag(list, &mut transport) }
            }
            GroupSubcommand::ResetFromFile { name, file, execute } => {
                let requested = offsets_file::read(file, name)?;
                offsets::reset_to_offsets(name, &requested, *execute, &mut self.cluster.connect()?)
            }
            GroupSubcommand::ResetAll { name, to, execute } => {
                let reply =
                    offsets::reset_all_topics(name, *to, *execute, &mut self.cluster.connect()?);
                return output::print_reply(reply, self.output).map_err(|failure| {
                    self.cluster.explain_names(failure, &[UsedName::Group(name)])
                });
            }
            GroupSubcommand::Export { name, exact_cells } => {
                return self.export(name, CsvFormulaEscaper::new(*exact_cells)).map_err(
                    |failure| self.cluster.explain_names(failure, &[UsedName::ConsumerGroup(name)]),
                );
            }
        };
        output::print_reply(reply, self.output)
    }

    fn export(&self, name: &str, mut formulas: CsvFormulaEscaper) -> CliResult {
        let found = offsets::fetch_committed_offsets(name, &mut self.cluster.connect()?)
            .map_err(CliError::failed)?;
        if found.is_empty() {
            return Err(CliError::failed(format!("{name} has committed no offsets")));
        }
        match self.output {
            OutputFormat::Text => output::print_text(&offsets_file::to_csv(&found, &mut formulas))
                .map(|()| formulas.print_escaped_count()),
            OutputFormat::Json => found.iter().try_for_each(|(at, offset)| {
                output::print_json(
                    &json!({"topic": at.topic, "partition": at.partition, "offset": offset}),
                )
            }),
        }
    }
}
