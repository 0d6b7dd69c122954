//! The command line: parses the arguments, runs a command and returns its exit code.
//!
//! Invariants: results go to standard output, messages to standard error. The commands of `ctl` are those of the command language.
//!
//! Not here: what a command does. Each command has a file of its own.

mod acls;
mod attach;
mod choose;
mod clusters;
pub mod console;
mod consume;
mod copy;
mod ctl;
mod data;
mod demos;
pub mod exit;
mod formulas;
mod group;
pub mod host;
mod http;
mod hunt;
mod input;
pub mod manual;
mod moves;
mod offsets_file;
mod open;
mod outlet;
pub mod output;
mod play;
pub mod ports;
mod produce;
pub mod ready;
mod records;
mod remote;
mod replay;
mod resend;
mod schemas;
mod sections;
mod serve;
mod signals;
pub mod sim;
mod spoken;
mod sql;
mod status;
mod table;
mod topics;
mod up;
mod users;
pub mod version;
mod window;
mod world;

use crate::common::escape;
use crate::common::language as command;
use crate::common::language::{ConfigCommand, ElectCommand, QuorumCommand, QuotaCommand, TransactionCommand};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use exit::{Exit, Outcome};
use spoken::Spoken;
use std::ffi::OsString;
use std::process::ExitCode;

const ABOUT: &str = "A Kafka cluster that you can break: real brokers in one program, shown live in the terminal";

/// The whole command line.
#[derive(Debug, Parser)]
#[command(name = "kafkarium", about = ABOUT, version, long_version = version::long(), max_term_width = 100)]
#[command(subcommand_value_name = "COMMAND", subcommand_help_heading = "Commands", after_long_help = exit_codes())]
pub struct Cli {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Start a cluster and open the console (the default)
    Up(Box<up::Up>),
    /// Start a cluster without the console
    Serve(Box<serve::Serve>),
    /// Open the console on any Kafka cluster
    Attach(Box<attach::Attach>),
    /// Open a recording in the console
    Open(Box<open::Open>),
    /// Check a cluster's health (exit code 0 healthy, 1 degraded, 68 unreachable)
    Status(status::Status),
    /// Run a command on a running kafkarium cluster: faults, loads, conditions
    Ctl(ctl::Ctl),
    /// List, describe, create, alter and delete topics
    #[command(visible_alias = "topic")]
    Topics(topics::Topics),
    /// Spread partitions evenly over the brokers and racks
    Spread(moves::Spread),
    /// Move all leaders and replicas off a running broker
    Drain(moves::Drain),
    /// Move partitions, show the moves in progress, cancel moves
    Reassign(moves::Reassign),
    /// List, describe, reset, export and delete consumer groups
    #[command(visible_alias = "groups")]
    Group(group::Group),
    /// Show and change settings of topics, brokers and groups
    Config(Spoken<ConfigCommand>),
    /// Elect partition leaders: preferred or unclean
    Elect(Spoken<ElectCommand>),
    /// Show the metadata quorum
    Quorum(Spoken<QuorumCommand>),
    /// List, explain, add and remove ACLs
    #[command(visible_alias = "acl")]
    Acls(acls::Acls),
    /// List, add and remove SCRAM users
    Users(users::Users),
    /// List, set and remove quotas of users and clients
    Quotas(Spoken<QuotaCommand>),
    /// List, describe and abort transactions
    #[command(visible_alias = "transactions")]
    Transaction(Spoken<TransactionCommand>),
    /// Write records from a file, standard input or generated
    Produce(Box<produce::Produce>),
    /// Read records
    Consume(consume::Consume),
    /// Query topics with SQL
    Sql(Box<sql::Sql>),
    /// Send dead letters back to their original topics
    Resend(resend::Resend),
    /// Copy topics and consumer groups from one cluster to another
    Copy(Box<copy::Copy>),
    /// Name your clusters, and test the connection to them
    Clusters(clusters::Clusters),
    /// Run simulated clusters with random faults, and check every rule
    Sim(sim::Sim),
    /// Play a lesson, which runs on a cluster of its own
    Play(play::Play),
    /// List the lessons, Kafka's terms, or a course for a class
    Demos(demos::Demos),
    /// Open a simulated run in the console, paused
    Replay(replay::Replay),
    /// Show, compact or delete the data folder
    Data(data::Data),
    /// Print a completion script for a shell
    Completions(manual::Completions),
    /// Print the manual page
    Man(manual::Manual),
}

impl Verb {
    fn run(&self) -> Outcome {
        match self {
            Verb::Up(up) => up.run(),
            Verb::Serve(serve) => serve.run(),
            Verb::Attach(attach) => attach.run(),
            Verb::Status(status) => status.run(),
            Verb::Ctl(ctl) => ctl.run(),
            Verb::Topics(topics) => topics.run(),
            Verb::Spread(spread) => spread.run(),
            Verb::Drain(drain) => drain.run(),
            Verb::Reassign(reassign) => reassign.run(),
            Verb::Group(group) => group.run(),
            Verb::Config(config) => config.run(),
            Verb::Elect(elect) => elect.run(),
            Verb::Quorum(quorum) => quorum.run(),
            Verb::Acls(acls) => acls.run(),
            Verb::Users(users) => users.run(),
            Verb::Quotas(quotas) => quotas.run(),
            Verb::Transaction(transaction) => transaction.run(),
            Verb::Produce(produce) => produce.run(),
            Verb::Consume(consume) => consume.run(),
            Verb::Sql(sql) => sql.run(),
            Verb::Resend(resend) => resend.run(),
            Verb::Copy(copy) => copy.run(),
            Verb::Clusters(clusters) => clusters.run(),
            Verb::Sim(sim) => sim.run(),
            Verb::Play(play) => play.run(),
            Verb::Demos(demos) => demos.run(),
            Verb::Replay(replay) => replay.run(),
            Verb::Open(open) => open.run(),
            Verb::Data(data) => data.run(),
            Verb::Completions(completions) => completions.run(),
            Verb::Man(manual) => manual.run(),
        }
    }
}

fn exit_codes() -> String {
    let codes = Exit::ALL.iter().map(|(_, code, meaning)| format!("\n  {code:>2}  {meaning}")).collect::<String>();
    format!("Exit codes:{codes}")
}

/// The grammar of the whole command line, with the texts of the command language. The help of `ctl` names the commands that only a console has.
pub fn grammar() -> clap::Command {
    let hide = |verb: clap::Command| {
        let name = verb.get_name();
        let is_local = command::Command::is_console_verb(name) && !command::Command::is_of_both(name);
        verb.hide(is_local)
    };
    let ctl = |ctl: clap::Command| sections::ctl(command::document(ctl).mut_subcommands(hide));
    sections::program(Cli::command().mut_subcommand("ctl", ctl))
}

/// What a command line means, the program's name first. Without a verb it is `up`.
///
/// # Errors
/// Clap's own: what is wrong with it, or the help that it asks for.
pub fn parse(words: &[OsString]) -> Result<Cli, clap::Error> {
    let words = with_default_verb(words.to_vec());
    grammar().try_get_matches_from(words).and_then(|matches| Cli::from_arg_matches(&matches))
}

/// Runs the command line of this process.
pub fn run() -> ExitCode {
    run_words(std::env::args_os().collect()).into()
}

fn run_words(words: Vec<OsString>) -> Exit {
    let words = with_default_verb(words);
    let cli = match parse(&words) {
        Ok(cli) => cli,
        Err(error) => return refuse(&error.format(&mut grammar()), &words),
    };
    match cli.verb.run() {
        Ok(()) => Exit::Done,
        Err(failure) => {
            if !failure.reason.is_empty() {
                output::narrate(&format!("kafkarium: {}", failure.reason));
            }
            failure.exit
        }
    }
}

/// Adds `up` if the command line has no command, only options.
fn with_default_verb(mut words: Vec<OsString>) -> Vec<OsString> {
    let is_own = |word: &OsString| word == "-h" || word == "--help" || word == "-V" || word == "--version";
    let is_up = words.get(1).is_none_or(|first| first.to_string_lossy().starts_with('-') && !is_own(first));
    if is_up && !words.is_empty() {
        words.insert(1, "up".into());
    }
    words
}

/// Prints an error of the command line, or the requested help.
fn refuse(error: &clap::Error, words: &[OsString]) -> Exit {
    let said = match error.get(ContextKind::InvalidSubcommand) {
        Some(ContextValue::String(verb)) if error.kind() == ErrorKind::InvalidSubcommand => Some(verb.clone()),
        _ => None,
    };
    let after_ctl = words.iter().position(|word| word == "ctl").map(|at| &words[at + 1..]);
    if let (Some(said), Some(rest)) = (said, after_ctl) {
        // The command language's own error suggests the nearest command. Options of `ctl` can come before it.
        let rest: Vec<String> = rest.iter().map(|word| word.to_string_lossy().into_owned()).collect();
        let language = command::grammar();
        let spoken = rest.iter().position(|word| *word == said || language.find_subcommand(word).is_some());
        let words = spoken.and_then(|at| rest.get(at..)).unwrap_or_default();
        if let Err(error @ command::ParseError::UnknownVerb { .. }) = command::parse_words(words) {
            output::narrate(&format!("kafkarium: {error}"));
            return Exit::Usage;
        }
    }
    if error.use_stderr() && words.iter().any(|word| word.to_string_lossy().contains(escape::is_control)) {
        // The error repeats arguments, and clap passes their sequences on together with its own colours.
        output::narrate(error.render().to_string().trim_end());
        return Exit::Usage;
    }
    // Help goes to standard output, errors to standard error; a closed pipe changes nothing about either.
    let _ = error.print();
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => Exit::Done,
        _ => Exit::Usage,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_grammar_is_sound() {
        grammar().debug_assert();
    }
}
