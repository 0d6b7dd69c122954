//! The command line: parses the arguments, runs a command and returns its exit code.
//!
//! Invariants: results go to standard output, messages to standard error. Each command of the
//! language is a subcommand, of the program and of `ctl`.
//!
//! The commands are in one folder for each heading of `--help`. `manual` has those of “This
//! program”: it writes the manual pages, the generated parts of `docs/`, and the completions of
//! shells. The commands share `hosting` to start a cluster, `remote` to reach any cluster, `syntax`
//! for the help, and `common`.
//!
//! A folder imports only those that follow it in this list (tested): `manual`, `inspect`, `run`,
//! `learn`, `records`, `operate`, `hosting`, `remote`, `syntax`, `common`. `open`, `--init` and
//! `man` also use the parser in this file.

mod common;
pub mod exit;
mod hosting;
mod inspect;
mod learn;
pub mod manual;
mod operate;
mod records;
mod remote;
mod run;
mod syntax;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use common::output;
use exit::{CliResult, ExitStatus};
use hosting::host;
use inspect::{attach, clusters, open};
use kafkarium_command::{Entrance, habits};
use kafkarium_text::escape;
use learn::{handout, lessons, play, replay, sim};
use operate::language::{LanguageArgs, hide_if_console_only};
use records::{consume, copy, produce, resend, schemas, sql};
use run::{check, ctl, data, serve, up};
use std::ffi::OsString;
use std::process::ExitCode;
use syntax::{grouped_help, long_help, short_help, trailing_options, version};

const ABOUT: &str = "A Kafka cluster that you can break: real brokers, shown live in the terminal";

/// The whole command line.
#[derive(Debug, Parser)]
#[command(name = "kafkarium", about = ABOUT, version, long_version = version::long_version(), max_term_width = 100)]
#[command(subcommand_value_name = "COMMAND", subcommand_help_heading = "Commands", after_long_help = exit_codes_help())]
pub struct Cli {
    #[command(subcommand)]
    verb: CliCommand,
}

#[derive(Debug, Subcommand)]
enum CliCommand {
    /// Start a cluster and open the console (the default)
    Up(Box<up::UpArgs>),
    /// Start a cluster without the console
    Serve(Box<serve::ServeArgs>),
    /// Run your service under faults, and find the bug that loses records
    Check(Box<check::CheckArgs>),
    /// Open the console on any Kafka cluster
    Attach(Box<attach::AttachArgs>),
    /// Open a recording, a lesson, a fault plan or a link in the console
    Open(Box<open::OpenArgs>),
    /// Run a command on a running kafkarium cluster: faults, loads, conditions
    Ctl(Box<ctl::CtlArgs>),
    /// The commands of the language.
    #[command(flatten)]
    Language(Box<LanguageArgs>),
    /// Write records from a file, standard input or generated
    Produce(Box<produce::ProduceArgs>),
    /// Read records
    Consume(Box<consume::ConsumeArgs>),
    /// Query topics with SQL
    Sql(Box<sql::SqlArgs>),
    /// Send dead letters back to their original topics
    Resend(resend::DeadLetterResendArgs),
    /// Copy topics and consumer groups from one cluster to another
    Copy(Box<copy::CopyArgs>),
    /// List, show and register the schemas of a schema registry
    #[command(visible_alias = "schema")]
    Schemas(schemas::SchemasArgs),
    /// Name your clusters, and test the connection to them
    Clusters(clusters::ClustersArgs),
    /// Run simulated clusters with random faults, and check every rule
    Sim(sim::SimArgs),
    /// Play a lesson or an incident, which runs on a cluster of its own
    Play(play::PlayLessonArgs),
    /// List the lessons and incidents, Kafka's terms, or a course for a class
    #[command(alias = "demos", alias = "lesson")]
    Lessons(lessons::LessonsArgs),
    /// Print lessons, incidents or a course as one HTML file for printing
    Handout(handout::HandoutArgs),
    /// Open a simulated run in the console, paused
    Replay(replay::SimReplayArgs),
    /// Show, compact or delete the data folder
    Data(data::DataDirCommandArgs),
    /// Print a completion script for a shell
    Completions(manual::CompletionsArgs),
    /// Print the manual page
    Man(manual::ManArgs),
}

impl CliCommand {
    /// Whether the command goes to the control socket of a kafkarium cluster.
    fn runs_on_host(&self) -> bool {
        match self {
            CliCommand::Ctl(_) => true,
            CliCommand::Language(command) => command.entrance() != Entrance::Shell,
            CliCommand::Produce(produce) => produce.entrance() != Entrance::Shell,
            CliCommand::Consume(consume) => consume.entrance() != Entrance::Shell,
            _ => false,
        }
    }

    /// Whether the command changes or checks something, so that it is not done when the reader of
    /// its output has ended. It continues then, and its exit code keeps its meaning.
    fn outlasts_its_output(&self) -> bool {
        match self {
            CliCommand::Ctl(_)
            | CliCommand::Language(_)
            | CliCommand::Produce(_)
            | CliCommand::Resend(_)
            | CliCommand::Copy(_)
            | CliCommand::Clusters(_)
            | CliCommand::Sim(_)
            | CliCommand::Data(_) => true,
            CliCommand::Play(play) => play.checks_or_updates(),
            _ => false,
        }
    }

    fn run(&self) -> CliResult {
        if self.outlasts_its_output() {
            output::ignore_closed_pipe();
        }

        match self {
            CliCommand::Up(up) => up.run(),
            CliCommand::Serve(serve) => serve.run(),
            CliCommand::Check(check) => check.run(),
            CliCommand::Attach(attach) => attach.run(),
            CliCommand::Ctl(ctl) => ctl.run(),
            CliCommand::Language(command) => command.run(),
            CliCommand::Produce(produce) => produce.run(),
            CliCommand::Consume(consume) => consume.run(),
            CliCommand::Sql(sql) => sql.run(),
            CliCommand::Resend(resend) => resend.run(),
            CliCommand::Copy(copy) => copy.run(),
            CliCommand::Schemas(schemas) => schemas.run(),
            CliCommand::Clusters(clusters) => clusters.run(),
            CliCommand::Sim(sim) => sim.run(),
            CliCommand::Play(play) => play.run(),
            CliCommand::Lessons(lessons) => lessons.run(),
            CliCommand::Handout(handout) => handout.run(),
            CliCommand::Replay(replay) => replay.run(),
            CliCommand::Open(open) => open.run(),
            CliCommand::Data(data) => data.run(),
            CliCommand::Completions(completions) => completions.run(),
            CliCommand::Man(manual) => manual.run(),
        }
    }
}

fn exit_codes_help() -> String {
    let codes = ExitStatus::ALL
        .iter()
        .map(|(_, code, meaning)| format!("\n  {code:>2}  {meaning}"))
        .collect::<String>();
    format!("Exit codes:{codes}")
}

/// The grammar of the whole command line, with the texts of the command language. The help of `ctl`
/// names the commands that only a console has.
pub(crate) fn build_clap_command() -> clap::Command {
    let ctl = |ctl: clap::Command| {
        grouped_help::with_ctl_help(
            kafkarium_command::add_help_texts(ctl, "kafkarium ctl ")
                .mut_subcommands(hide_if_console_only),
        )
    };
    grouped_help::with_program_help(
        kafkarium_command::add_common_flags(Cli::command()).mut_subcommand("ctl", ctl),
    )
}

/// Parses a command line, which starts with the program's name. Without a command it is `up`. A
/// line that is not valid is translated from the forms of other tools.
///
/// # Errors
/// Clap's own: what is wrong with it, or the help that it asks for.
pub fn parse(args: &[OsString]) -> Result<Cli, clap::Error> {
    let args = &trailing_options::move_before_arguments(args);
    let error = match parse_with(&mut grammar_for(args), args.clone()) {
        Err(error) if error.use_stderr() => error,
        parsed => return parsed,
    };

    // Arguments that are no UTF-8 are not translated.
    let words: Option<Vec<String>> =
        args.iter().skip(1).map(|arg| arg.to_str().map(str::to_owned)).collect();
    let (Some(program), Some(words)) = (args.first(), words) else { return Err(error) };

    let mut grammar = grammar_for(args);
    grammar.build();
    let words = habits::translate(&grammar, words);
    if words.first().is_none_or(|verb| verb.starts_with('-')) {
        return Err(error);
    }

    let args: Vec<_> = [program.clone()].into_iter().chain(words.iter().map(Into::into)).collect();
    parse_with(&mut grammar, args).map_err(|error| match words.split_first() {
        Some((verb, line)) if verb == "ctl" => {
            habits::tips::with_tip(error, line, Entrance::Language)
        }
        _ => habits::tips::with_tip(error, &words, Entrance::Shell),
    })
}

/// The grammar for one command line. It has the whole help only if the line may ask for that.
fn grammar_for(args: &[OsString]) -> clap::Command {
    let grammar = host::without_unused_variables(build_clap_command(), args);
    if args.iter().any(|arg| arg == "-h") {
        short_help::shorten(grammar)
    } else if args.iter().any(|arg| arg == "--help" || arg == "help") {
        long_help::extend(grammar)
    } else {
        grammar
    }
}

fn parse_with(grammar: &mut clap::Command, args: Vec<OsString>) -> Result<Cli, clap::Error> {
    Cli::from_arg_matches(&grammar.try_get_matches_from_mut(with_default_command(args))?)
}

/// Runs the command line of this process.
pub fn run() -> ExitCode {
    run_args(std::env::args_os().collect()).into()
}

fn run_args(args: Vec<OsString>) -> ExitStatus {
    let cli = match parse(&args) {
        Ok(cli) => cli,
        Err(error) => {
            let status = print_clap_error(&error.format(&mut build_clap_command()), &args);
            if status == ExitStatus::Usage {
                print_lookalikes(&args);
            }
            return status;
        }
    };
    match cli.verb.run() {
        Ok(()) => ExitStatus::Done,
        Err(failure) => {
            if !failure.reason.is_empty() {
                output::print_notice(&format!("kafkarium: {}", failure.reason));
            }
            failure.status
        }
    }
}

/// Adds `up` if the command line has no command, only options.
fn with_default_command(mut args: Vec<OsString>) -> Vec<OsString> {
    let is_own =
        |arg: &OsString| arg == "-h" || arg == "--help" || arg == "-V" || arg == "--version";
    let is_up =
        args.get(1).is_none_or(|first| first.to_string_lossy().starts_with('-') && !is_own(first));
    if is_up && !args.is_empty() {
        args.insert(1, "up".into());
    }
    args
}

/// Names the typographic characters in a command line that has failed to parse.
fn print_lookalikes(args: &[OsString]) {
    let words: Vec<_> = args.iter().skip(1).map(|arg| arg.to_string_lossy()).collect();
    if let Some(sentence) = kafkarium_command::describe_lookalikes(&words.join(" ")) {
        output::print_notice(&format!("kafkarium: {sentence}"));
    }
}

/// Prints an error of the command line, or the requested help.
fn print_clap_error(error: &clap::Error, args: &[OsString]) -> ExitStatus {
    let unknown = match error.get(ContextKind::InvalidSubcommand) {
        Some(ContextValue::String(verb)) if error.kind() == ErrorKind::InvalidSubcommand => {
            Some(verb.clone())
        }
        _ => None,
    };

    let after_ctl = args.iter().position(|arg| arg == "ctl").map(|at| &args[at + 1..]);
    if let (Some(unknown), Some(rest)) = (unknown, after_ctl) {
        // The command language's own error suggests the nearest command. Options of `ctl` can come
        // before it.
        let rest: Vec<String> = rest.iter().map(|arg| arg.to_string_lossy().into_owned()).collect();
        let language = kafkarium_command::build_grammar();
        let start =
            rest.iter().position(|arg| *arg == unknown || language.find_subcommand(arg).is_some());
        let args = start.and_then(|at| rest.get(at..)).unwrap_or_default();
        if let Err(error @ kafkarium_command::CommandParseError::UnknownCommand { .. }) =
            kafkarium_command::parse_words(args)
        {
            output::print_notice(&format!("kafkarium: {error}"));
            return ExitStatus::Usage;
        }
    }

    if error.use_stderr()
        && args.iter().any(|arg| arg.to_string_lossy().contains(escape::is_control))
    {
        // The error repeats arguments, and clap passes their sequences on together with its own
        // colours.
        output::print_notice(error.render().to_string().trim_end());
        return ExitStatus::Usage;
    }

    // Help goes to standard output, errors to standard error; a closed pipe changes nothing about
    // either.
    let _ = error.print();
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => ExitStatus::Done,
        _ => ExitStatus::Usage,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_grammar_is_valid() {
        build_clap_command().debug_assert();
    }

    fn check_flags(command: &clap::Command) {
        for option in command.get_arguments() {
            let Some(long) = option.get_long() else { continue };
            let place = format!("{} --{long}", command.get_name());
            let value = option.get_value_names().and_then(<[_]>::first).map(|name| name.as_str());
            let (letter, alias) = match long {
                "topic" | "topics" => (Some('t'), None),
                "max" | "count" => (Some('n'), Some("max-messages")),
                "follow" => (Some('f'), None),
                "output" => (Some('o'), None),
                "within" => (None, Some("timeout")),
                "set" if !["up", "serve"].contains(&command.get_name()) => (None, Some("config")),
                "config" | "plan" if value == Some("FILE") => (None, None),
                "config" | "plan" | "preview" | "limit" | "timeout" | "json" => {
                    panic!("{place} has a common name")
                }
                _ => (None, None),
            };
            assert_eq!(
                option.get_short().filter(|short| "tnfo".contains(*short)),
                letter,
                "{place}"
            );
            assert!(
                alias.is_none_or(|alias| option
                    .get_all_aliases()
                    .unwrap_or_default()
                    .contains(&alias)),
                "{place}"
            );
        }
        command.get_subcommands().for_each(check_flags);
    }

    #[test]
    fn one_idea_has_one_flag_in_all_commands() {
        check_flags(&build_clap_command());
        check_flags(&kafkarium_command::build_grammar());
    }
}
