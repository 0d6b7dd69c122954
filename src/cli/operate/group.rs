//! `kafkarium group export` and `group reset --from-file`: the offsets of a group in a file.
//!
//! Not here: the requests (`kafkarium_admin::groups`) and the format (`offsets_file`).

use super::offsets_file;
use crate::cli::common::formulas::{CsvFormulaEscaper, EXACT_CELLS_HELP};
use crate::cli::common::output::{self, OutputFormat};
use crate::cli::exit::{CliError, CliResult};
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::name_hints::UsedName;
use crate::cli::remote::reply::ReplyPrinter;
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};
use kafkarium_admin::groups::offsets;
use kafkarium_protocol::error::ErrorCode;
use serde_json::json;
use std::path::PathBuf;

/// The ids of the arguments that only a shell has.
const FILE: &str = "from_file";
const EXACT_CELLS: &str = "exact_cells";

/// A form of `group` that reads or writes a file of offsets.
#[derive(Debug)]
pub(super) enum OffsetsFileCommand {
    /// `reset GROUP --from-file FILE`.
    Reset { name: String, file: PathBuf, execute: bool },
    /// `export GROUP`.
    Export { name: String, exact_cells: bool },
}

/// Adds these forms to the language's `group`.
pub(super) fn with_offsets_file(group: Command) -> Command {
    let file = Arg::new(FILE)
        .long("from-file")
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .conflicts_with_all(["topic", "all_topics", "partition", "to", "shift_by"])
        .help(
            "Reset the group to the offsets in a file with lines of topic,partition,offset; - \
             reads standard input",
        );
    let unless_file = |argument: Arg| argument.required(false).required_unless_present(FILE);

    let exact_cells =
        Arg::new(EXACT_CELLS).long("exact-cells").action(ArgAction::SetTrue).help(EXACT_CELLS_HELP);
    let export = Command::new("export")
        .about(
            "Print a group's committed offsets, for `reset --from-file` and for \
             kafka-consumer-groups",
        )
        .arg(Arg::new("name").value_name("GROUP").required(true).help("The group"))
        .arg(exact_cells);

    group
        .about("List, describe, reset, export and delete consumer groups")
        .mut_subcommand("reset", |reset| {
            reset.mut_arg("topic", unless_file).mut_arg("to", unless_file).arg(file)
        })
        .subcommand(export)
}

impl OffsetsFileCommand {
    /// `None` for the other forms of `group`.
    pub(super) fn from_matches(group: &ArgMatches) -> Option<OffsetsFileCommand> {
        match group.subcommand()? {
            ("export", export) => Some(OffsetsFileCommand::Export {
                name: export.get_one("name").cloned()?,
                exact_cells: export.get_flag(EXACT_CELLS),
            }),
            ("reset", reset) => Some(OffsetsFileCommand::Reset {
                name: reset.get_one("name").cloned()?,
                file: reset.get_one(FILE).cloned()?,
                execute: reset.get_flag("execute"),
            }),
            _ => None,
        }
    }

    /// Runs the command.
    pub(super) fn run(&self, cluster: &ConnectionArgs, printer: ReplyPrinter) -> CliResult {
        match self {
            OffsetsFileCommand::Reset { name, file, execute } => {
                if *execute {
                    cluster.check_writable()?;
                }
                let requested = offsets_file::read(file, name)?;

                let mut transport = cluster.connect()?;
                if *execute {
                    cluster.print_cluster();
                }
                printer.print(offsets::reset_to_offsets(name, &requested, *execute, &mut transport))
            }
            OffsetsFileCommand::Export { name, exact_cells } => {
                export(cluster, name, printer.format, CsvFormulaEscaper::new(*exact_cells)).map_err(
                    |failure| cluster.explain_names(failure, &[UsedName::ConsumerGroup(name)]),
                )
            }
        }
    }
}

fn export(
    cluster: &ConnectionArgs,
    name: &str,
    format: OutputFormat,
    mut formulas: CsvFormulaEscaper,
) -> CliResult {
    let found = offsets::fetch_committed_offsets(name, &mut cluster.connect()?)
        .map_err(CliError::failed)?;
    if found.is_empty() {
        return Err(CliError::failed(format!("{name} has committed no offsets"))
            .with_code(Some(ErrorCode::GroupIdNotFound)));
    }
    match format {
        OutputFormat::Text => output::print_text(&offsets_file::to_csv(&found, &mut formulas))
            .map(|()| formulas.print_escaped_count()),
        OutputFormat::Json => found.iter().try_for_each(|(at, offset)| {
            output::print_json(
                &json!({"topic": at.topic, "partition": at.partition, "offset": offset}),
            )
        }),
    }
}
