//! Builds the help of the command language from `help_texts` and the grammar, which has the
//! summaries and the arguments. `?`, `--help`, the manual pages and the console's `:` prompt print
//! these texts.
//!
//! Invariants: each command of the grammar has one text, and each text belongs to a command
//! (tested); each example parses to its command.
//!
//! Not here: the effect of a command on the cluster in its present state (the host's
//! `consequence`).

use super::help_texts::COMMAND_HELP;
use super::manual::conditions_help;
use super::{Command, access, add_common_flags, client_faults};
use crate::documentation::{ArgumentDoc, CommandDoc, ExtendedCommandHelp};
use clap::{FromArgMatches, Subcommand};
use std::sync::LazyLock;

/// The help of all commands, including those for ACLs, users, quotas and clients, in the order of
/// the manual.
fn help_entries() -> impl Iterator<Item = &'static ExtendedCommandHelp> {
    let at = COMMAND_HELP
        .iter()
        .position(|text| text.name == "quorum describe")
        .unwrap_or(COMMAND_HELP.len());
    let (before, after) = COMMAND_HELP.split_at(at);
    before.iter().chain(access::COMMAND_HELP).chain(client_faults::COMMAND_HELP).chain(after)
}

fn find_help(name: &str) -> Option<&'static ExtendedCommandHelp> {
    help_entries().find(|text| text.name == name)
}

/// The grammar, for looking up commands and arguments. It is built once.
pub(super) static COMMAND_TREE: LazyLock<clap::Command> = LazyLock::new(build_grammar);

/// Builds the clap grammar with its help texts, and without the name of a binary.
pub fn build_grammar() -> clap::Command {
    let command = clap::Command::new("kafkarium ctl")
        .no_binary_name(true)
        .subcommand_required(true)
        .disable_help_flag(false)
        .color(clap::ColorChoice::Never);
    add_help_texts(add_common_flags(Command::augment_subcommands(command)), "")
}

/// Adds the effect and the examples to the help of every subcommand of a clap tree that contains
/// the command language. Each example starts with `prefix`.
pub fn add_help_texts(command: clap::Command, prefix: &str) -> clap::Command {
    add_subcommand_help_texts(command, "", prefix)
}

fn add_subcommand_help_texts(command: clap::Command, path: &str, prefix: &str) -> clap::Command {
    command.mut_subcommands(|verb| {
        let name = if path.is_empty() {
            verb.get_name().to_owned()
        } else {
            format!("{path} {}", verb.get_name())
        };

        let verb = match find_help(&name) {
            Some(text) => {
                let examples = text
                    .examples
                    .iter()
                    .map(|line| format!("\n  {prefix}{line}"))
                    .collect::<String>();
                let title = if text.examples.len() == 1 { "Example" } else { "Examples" };
                let has_condition =
                    verb.get_positionals().any(|argument| argument.get_id() == "predicate");
                let conditions = if has_condition {
                    format!("\n\n{}", conditions_help())
                } else {
                    String::new()
                };
                verb.after_help(format!("{}\n\n{title}:{examples}{conditions}", text.effect))
            }
            None => verb,
        };

        add_subcommand_help_texts(verb, &name, prefix)
    })
}

/// The names of all verbs, in the grammar's order: `kill`, `topic create`.
pub(super) fn command_names(tree: &clap::Command) -> Vec<String> {
    let mut names = Vec::new();
    visit_commands(tree, "", &mut |name, _| names.push(name.to_owned()));
    names
}

/// Visits every command that can run by itself: the leaves, and commands with both arguments and
/// subcommands (`produce`).
pub(super) fn visit_commands(
    command: &clap::Command,
    path: &str,
    visit: &mut impl FnMut(&str, &clap::Command),
) {
    for verb in command.get_subcommands().filter(|verb| verb.get_name() != "help") {
        let name = if path.is_empty() {
            verb.get_name().to_owned()
        } else {
            format!("{path} {}", verb.get_name())
        };
        if !verb.has_subcommands() || verb.get_positionals().next().is_some() {
            visit(&name, verb);
        }
        visit_commands(verb, &name, visit);
    }
}

/// Every verb with its texts, in the order of the manual.
pub fn command_docs() -> Vec<CommandDoc> {
    static DOCS: LazyLock<Vec<CommandDoc>> = LazyLock::new(build_command_docs);
    DOCS.clone()
}

fn build_command_docs() -> Vec<CommandDoc> {
    let mut tree = build_grammar();
    let mut docs = Vec::new();
    visit_commands(&tree, "", &mut |name, verb| docs.push(build_command_doc(name, verb)));
    for doc in &mut docs {
        // One grammar for all of them: to build it costs more than to read a line.
        let words = shlex::split(&doc.example).unwrap_or_default();
        let command = tree
            .try_get_matches_from_mut(words)
            .and_then(|matches| Command::from_arg_matches(&matches));
        doc.is_read_only = command.is_ok_and(|command| command.is_read_only());
    }
    docs.sort_by_key(|doc| help_entries().position(|text| text.name == doc.name));
    docs
}

fn build_command_doc(name: &str, verb: &clap::Command) -> CommandDoc {
    let text = find_help(name);
    let arguments = verb
        .get_arguments()
        .filter(|argument| !argument.is_hide_set() && argument.get_id() != "help");

    let example = text.and_then(|text| text.examples.first()).copied().unwrap_or_default();
    let mut description = text.map(|text| text.effect.to_owned()).unwrap_or_default();
    for line in text.map_or(&[][..], |text| text.examples).iter().skip(1) {
        description.push_str("\n\n");
        description.push_str(line);
    }

    CommandDoc {
        name: name.to_owned(),
        usage: format_usage(name, verb),
        summary: verb.get_about().map(ToString::to_string).unwrap_or_default(),
        description,
        example: example.to_owned(),
        see_also: text
            .map_or(&[][..], |text| text.see_also)
            .iter()
            .map(|name| (*name).to_owned())
            .collect(),
        arguments: arguments.map(build_argument_doc).collect(),
        is_read_only: false,
    }
}

/// `topic create TOPIC [--partitions N]`, shorter than clap's.
fn format_usage(name: &str, verb: &clap::Command) -> String {
    let mut usage = name.to_owned();
    let arguments = || {
        verb.get_arguments()
            .filter(|argument| !argument.is_hide_set() && argument.get_id() != "help")
    };
    for argument in arguments().filter(|argument| argument.is_positional()) {
        let value = argument_placeholder(argument);
        usage.push_str(&if argument.is_required_set() {
            format!(" {value}")
        } else {
            format!(" [{value}]")
        });
    }

    for argument in arguments().filter(|argument| !argument.is_positional()) {
        let flag = argument_name(argument);
        let flag = if argument.get_action().takes_values() {
            format!("{flag} {}", argument_placeholder(argument))
        } else {
            flag
        };
        usage.push_str(&if argument.is_required_set() {
            format!(" {flag}")
        } else {
            format!(" [{flag}]")
        });
    }

    usage
}

pub(super) fn argument_placeholder(argument: &clap::Arg) -> String {
    match argument.get_value_names() {
        Some([name, ..]) => name.to_string(),
        _ => argument.get_id().as_str().to_uppercase(),
    }
}

pub(super) fn argument_name(argument: &clap::Arg) -> String {
    argument.get_long().map_or_else(|| argument_placeholder(argument), |long| format!("--{long}"))
}

fn build_argument_doc(argument: &clap::Arg) -> ArgumentDoc {
    let mut help = argument.get_help().map(ToString::to_string).unwrap_or_default();
    if let [default, ..] = argument.get_default_values() {
        help.push_str(&format!(" [default: {}]", default.to_string_lossy()));
    }
    ArgumentDoc { name: argument_name(argument), help }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_verb_has_a_text_and_every_text_a_verb() {
        let mut verbs = command_names(&build_grammar());
        let mut with_help: Vec<String> = help_entries().map(|text| text.name.to_owned()).collect();
        verbs.sort_unstable();
        with_help.sort_unstable();
        assert_eq!(verbs, with_help);
    }

    #[test]
    fn every_example_is_of_its_verb_and_every_reference_exists() {
        for text in help_entries() {
            for example in text.examples {
                let command: Command =
                    example.parse().unwrap_or_else(|error| panic!("{example}: {error}"));
                let stem = if *example == "topic ls --internal" { "topic list" } else { text.name };
                assert!(
                    command.to_string().starts_with(stem),
                    "{example} is not of `{}` but `{command}`",
                    text.name
                );
            }
            for name in text.see_also {
                assert!(find_help(name).is_some(), "`{}` refers to `{name}`", text.name);
            }
        }
    }

    #[test]
    fn docs_are_complete() {
        for doc in command_docs() {
            assert!(
                !doc.summary.is_empty() && !doc.description.is_empty() && !doc.example.is_empty(),
                "{}",
                doc.name
            );
            assert!(doc.usage.starts_with(&doc.name), "{}", doc.usage);
            for argument in &doc.arguments {
                assert!(!argument.help.is_empty(), "{} {}", doc.name, argument.name);
            }
        }
    }

    #[test]
    fn usages_read_well() {
        let docs = command_docs();
        let usage = |name: &str| {
            docs.iter()
                .find(|doc| doc.name == name)
                .map(|doc| doc.usage.clone())
                .unwrap_or_default()
        };
        assert_eq!(usage("kill"), "kill BROKER");
        assert_eq!(usage("link delay"), "link delay LINK DURATION [--jitter DURATION]");
        assert_eq!(usage("wait"), "wait CONDITION [--within DURATION]");
        assert_eq!(usage("reassign cancel"), "reassign cancel [PARTITION]");
        assert_eq!(usage("spread"), "spread [TOPIC] [--dry-run] [--throttle SIZE/s] [--batch N]");
    }
}
