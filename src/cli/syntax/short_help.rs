//! The help of `-h`: the most common options of a command, and an example.
//!
//! Invariant: it fits a terminal of 80 × 24, and its example parses (tested).
//!
//! Not here: `--help` and the manual pages, which have every option.

use super::grouped_help;
use crate::cli::common::output::wrapping_options;
use clap::builder::Styles;
use clap::{Arg, ArgAction, Command};
use kafkarium_command::manual::{self, ManualSection};
use kafkarium_command::{CommandDoc, command_docs};

/// The width of the lists of commands, in columns.
const WIDTH: usize = 80;

/// The example of each command that the command language does not describe, without the program's
/// name.
const EXAMPLES: &[(&str, &str)] = &[
    ("up", "up --brokers 5 --ephemeral"),
    ("serve", "serve --ephemeral --ready-file ready.txt"),
    ("check", "check -- python billing.py"),
    ("ctl", "ctl kill leader of orders-0"),
    ("data path", "data path"),
    ("data compact", "data compact"),
    ("data reset", "data reset --yes"),
    ("attach", "attach -b kafka-1:9092"),
    ("status", "status -b kafka-1:9092 --why"),
    ("open", "open outage.krec"),
    ("clusters add", "clusters add prod -b kafka-1:9092 --read-only"),
    ("clusters list", "clusters list"),
    ("clusters test", "clusters test prod"),
    ("clusters remove", "clusters remove prod"),
    ("produce", "produce orders --file orders.txt"),
    ("consume", "consume orders --from -10"),
    ("sql", "sql 'select count(*) from orders'"),
    ("copy", "copy prod localhost:9092 --topics orders --since 2h"),
    ("resend", "resend orders-dlt --dry-run"),
    ("schemas list", "schemas list"),
    ("schemas show", "schemas show orders-value"),
    ("schemas register", "schemas register orders-value order.avsc"),
    ("group export", "group export billing"),
    ("users add", "users add app --password-file app.txt"),
    ("play", "play leader-failover"),
    ("lessons", "lessons --incidents"),
    ("handout", "handout leader-failover"),
    ("sim", "sim --seeds 20"),
    ("replay", "replay 7"),
    ("completions", "completions bash"),
    ("man", "man --dir pages"),
];

/// The options that `-h` shows, for the commands that have too many. The others show those that
/// `--help` lists without a heading.
const OPTIONS: &[(&str, &[&str])] = &[
    ("up", &["brokers", "port", "ephemeral", "compose", "sim", "empty"]),
    ("serve", &["brokers", "port", "ephemeral", "init", "ready-file"]),
    ("check", &["reads", "writes", "expect", "watch"]),
    ("attach", &["command-config", "operate"]),
    ("status", &["why", "output"]),
    ("produce", &["file", "key", "count"]),
    ("consume", &["from", "max", "group"]),
    ("ctl produce", &["count", "rate", "acks"]),
    ("ctl consume", &["max"]),
    ("fail", &["client", "topic", "count"]),
    ("ctl fail", &["client", "topic", "count", "for"]),
    ("sql", &["follow", "chart", "output"]),
    ("copy", &["topics", "since", "groups", "follow", "dry-run"]),
    ("resend", &["where", "to", "dry-run"]),
    ("topics create", &["partitions", "replicas", "set"]),
    ("drain", &["leaders", "throttle"]),
    ("reassign start", &["to", "dry-run", "throttle"]),
    ("acls remove", &["prefixed", "deny"]),
    ("group reset", &["to", "all-topics", "execute"]),
    ("ctl group reset", &["to", "execute"]),
    ("play", &["check", "live", "present"]),
    ("sim", &["seeds", "seed", "shrink", "mutants"]),
    ("replay", &["plan", "at"]),
];

/// Shortens the help of the program and of all its commands. Hidden options still parse.
pub(crate) fn shorten(program: Command) -> Command {
    let docs = command_docs();
    let program = program.mut_subcommands(|command| shorten_command(command, "", &docs));
    with_command_names(program, &grouped_help::first_steps(), grouped_help::SECTIONS, "")
}

/// Shortens a command and those below it. `parent` is the path of the command above it.
fn shorten_command(command: Command, parent: &str, docs: &[CommandDoc]) -> Command {
    let path = format!("{parent} {}", command.get_name()).trim_start().to_owned();
    let styles = Styles::styled();
    let header = styles.get_header();
    let example = find_example(&command, &path, docs).unwrap_or_default();
    let example = format!("{header}Example:{header:#}\n  kafkarium {example}\n\n");

    let command = command.mut_subcommands(|below| shorten_command(below, &path, docs));
    let command = command.mut_args(|argument| shorten_argument(argument, &path));
    if path == "ctl" {
        return with_command_names(command, "", manual::SECTIONS, &example);
    }

    // The last line replaces the row of `--help`.
    let help = Arg::new("help").short('h').long("help").action(ArgAction::Help).hide(true);
    command
        .disable_help_flag(true)
        .disable_help_subcommand(true)
        .arg(help)
        .after_help(format!("{example}`--help` shows all options."))
}

/// Hides an option that `-h` does not show, and cuts the text of any other argument to its first
/// clause.
fn shorten_argument(argument: Arg, path: &str) -> Arg {
    let selected = OPTIONS.iter().find(|(command, _)| *command == path);
    let is_shown = match (argument.get_long(), selected) {
        (None, _) => true,
        (Some("bootstrap-server"), _) => path != "ctl",
        (Some(long), Some((_, options))) => options.contains(&long),
        (Some(_), None) => argument.get_help_heading().is_none(),
    };
    if !is_shown {
        return argument.hide(true);
    }

    let help = argument.get_help().map(ToString::to_string).unwrap_or_default();
    let end = ["; ", ". ", " [default"].iter().filter_map(|mark| help.find(mark)).min();
    let first_clause = help[..end.unwrap_or(help.len())].to_owned();
    argument.help(first_clause).help_heading(None).hide_env(true)
}

/// The example of a command: its own, that of the command language, or that of its first
/// subcommand.
pub(super) fn find_example(command: &Command, path: &str, docs: &[CommandDoc]) -> Option<String> {
    if let Some((_, example)) = EXAMPLES.iter().find(|(command, _)| *command == path) {
        return Some((*example).to_owned());
    }

    // The program has `topics create` for the language's `topic create`.
    let name = path.trim_start_matches("ctl ");
    let singular = name.replacen("s ", " ", 1);
    if let Some(doc) = docs.iter().find(|doc| doc.name == name || doc.name == singular) {
        let prefix = if name == path { "" } else { "ctl " };
        return Some(format!("{prefix}{}", doc.example));
    }

    let first = command.get_subcommands().next()?;
    find_example(first, &format!("{path} {}", first.get_name()), docs)
}

/// A command whose help has only the names of its subcommands, between `intro` and `example`.
fn with_command_names(
    command: Command,
    intro: &str,
    sections: &[ManualSection],
    example: &str,
) -> Command {
    let mut list = String::new();
    for section in sections {
        let mut names = section.commands.to_vec();
        names.retain(|name| grouped_help::is_listed(&command, name));
        if !names.is_empty() {
            let line = format!("{}: {}", section.title, names.join(", "));
            list += &textwrap::fill(&line, wrapping_options(WIDTH).subsequent_indent("  "));
            list.push('\n');
        }
    }

    command.help_template(format!(
        "{{about-with-newline}}\n{intro}{{usage-heading}} {{usage}}\n\n{list}\n{example}`--help` \
         describes each command.\n"
    ))
}

#[cfg(test)]
mod tests {
    use crate::cli::{build_clap_command, parse};
    use std::ffi::OsString;

    fn args(line: &str) -> Vec<OsString> {
        kafkarium_command::split_words(line).unwrap().into_iter().map(OsString::from).collect()
    }

    /// The faults of the short help of a command, and of those below it.
    fn find_faults(command: &mut clap::Command, faults: &mut Vec<String>) {
        let help = command.render_help().to_string();
        let rows: usize = help.lines().map(|line| line.chars().count().div_ceil(80).max(1)).sum();
        if rows > 24 {
            faults.push(format!("{rows} rows:\n{help}"));
        }

        // The program itself has the three things to try, each with a description.
        let example = help.lines().find(|line| line.starts_with("  kafkarium "));
        let example = example.and_then(|line| line.trim().split("  ").next());
        if example.is_none_or(|line| parse(&args(line)).is_err()) {
            faults.push(format!("no valid example:\n{help}"));
        }

        for below in command.get_subcommands_mut() {
            if !below.is_hide_set() && below.get_name() != "help" {
                find_faults(below, faults);
            }
        }
    }

    #[test]
    #[ignore = "slow"]
    fn every_short_help_fits_one_screen_and_has_an_example() {
        let mut program = super::shorten(build_clap_command()).term_width(80);
        program.build();

        let mut faults = Vec::new();
        find_faults(&mut program, &mut faults);
        assert!(faults.is_empty(), "{}", faults.join("\n"));
    }

    #[test]
    fn only_the_short_flag_shortens_the_help() {
        let help = |line| parse(&args(line)).unwrap_err().to_string();
        assert!(help("kafkarium up --help").contains("--log-dirs"));
        assert!(!help("kafkarium up -h").contains("--log-dirs"));
        assert!(help("kafkarium kill -h").contains("Example:\n  kafkarium kill 2"));

        for (line, part) in [
            ("kafkarium produce --help", "kafkarium produce orders --file orders.txt"),
            ("kafkarium consume --help", "prints one JSON object per line"),
            ("kafkarium topics list --help", "prints one JSON array"),
            ("kafkarium ctl kill --help", "kafkarium ctl kill 2"),
        ] {
            assert!(help(line).contains(part), "{line}");
        }

        // Here `-h` is an argument of the service, and the hidden option still works.
        assert!(parse(&args("kafkarium check --junit report.xml -- service -h")).is_ok());
    }
}
