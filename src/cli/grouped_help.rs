//! Help that lists commands in groups. clap has one flat list, and this module writes its own in
//! the same style.
//!
//! Invariant: each command of the program is in one group (tested).

use clap::Command;
use clap::builder::Styles;
use kafkarium_command::manual::{self, ManualSection};
use std::fmt::Write as _;
use textwrap::{Options, WordSplitter};

/// The width of the lists, in columns.
const WIDTH: usize = 90;

/// The groups of the program's own commands.
pub(crate) const SECTIONS: &[ManualSection] = &[
    ManualSection { title: "Run a cluster", commands: &["up", "serve", "check", "ctl", "data"] },
    ManualSection {
        title: "Look at a cluster",
        commands: &["attach", "status", "open", "clusters"],
    },
    ManualSection {
        title: "Records",
        commands: &["produce", "consume", "sql", "copy", "resend", "schemas"],
    },
    ManualSection {
        title: "Operate a cluster",
        commands: &[
            "topics",
            "group",
            "config",
            "spread",
            "drain",
            "reassign",
            "elect",
            "quorum",
            "transaction",
            "acls",
            "users",
            "quotas",
        ],
    },
    ManualSection { title: "Learn", commands: &["play", "lessons", "handout", "sim", "replay"] },
    ManualSection { title: "This program", commands: &["completions", "man", "help"] },
];

/// The notes below the groups of the program's commands.
const NOTES: [&str; 3] = [
    "The commands of `ctl` also work without that word: `kafkarium kill 2`, `kafkarium heal`.",
    "`attach`, `status` and the commands for records and operations work on any Kafka cluster: \
     name it with -b HOST:PORT. Without it they use localhost:9092, or else your running cluster.",
    "The source code has the manual in docs/, and kits for tests in Python, JavaScript, Java and \
     Go in kits/.",
];

/// The program's help, in groups.
pub(crate) fn with_program_help(command: Command) -> Command {
    let notes =
        NOTES.map(|note| format!("\n{}\n", textwrap::fill(note, wrapping_options(WIDTH)))).concat();
    with_grouped_help(command, SECTIONS, &notes)
}

/// The help of `ctl`, in groups, with the commands that it does not have.
pub(crate) fn with_ctl_help(command: Command) -> Command {
    let console =
        manual::SECTIONS.last().map(|section| section.commands.join(", ")).unwrap_or_default();
    let note = format!("Only in the console, at its `:` prompt: {console}.");
    with_grouped_help(
        command,
        manual::SECTIONS,
        &format!("\n{}\n", textwrap::fill(&note, wrapping_options(WIDTH))),
    )
}

/// Lines of so many columns. Words with hyphens stay whole.
pub(crate) fn wrapping_options(width: usize) -> Options<'static> {
    Options::new(width).word_splitter(WordSplitter::NoHyphenation)
}

/// A command whose help lists its subcommands in groups, with a note below them.
fn with_grouped_help(command: Command, sections: &[ManualSection], note: &str) -> Command {
    let styles = Styles::styled();
    let header = styles.get_header();
    let literal = styles.get_literal();
    let is_shown = |name: &&&str| {
        **name == "help"
            || command.find_subcommand(name).is_some_and(|command| !command.is_hide_set())
    };
    let width = sections
        .iter()
        .flat_map(|section| section.commands)
        .filter(is_shown)
        .map(|name| name.len())
        .max();
    let width = width.unwrap_or(0);
    let indent = " ".repeat(width + 4);
    let mut list = String::new();
    for section in sections {
        let names: Vec<&str> = section.commands.iter().filter(is_shown).copied().collect();
        if names.is_empty() {
            continue;
        }
        // Writing into a string cannot fail.
        let _ = writeln!(list, "{header}{}:{header:#}", section.title);
        for name in names {
            let about = command_summary(&command, name);
            let text = textwrap::fill(&about, wrapping_options(WIDTH - indent.len()));
            let text = text.replace('\n', &format!("\n{indent}"));
            let _ = writeln!(
                list,
                "  {literal}{name}{literal:#}{}  {text}",
                " ".repeat(width - name.len())
            );
        }
        list.push('\n');
    }
    let list = list.trim_end();
    command.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} \
         {{usage}}\n\n{list}\n{note}\n{header}Options:{header:#}\n{{options}}{{after-help}}"
    ))
}

/// What a command does, with its other names.
fn command_summary(command: &Command, name: &str) -> String {
    let Some(found) = command.find_subcommand(name) else {
        return "Print the help of a command".to_owned();
    };
    let about = found.get_about().map(ToString::to_string).unwrap_or_default();
    let aliases = found.get_visible_aliases().collect::<Vec<_>>().join(", ");
    if aliases.is_empty() { about } else { format!("{about} [alias: {aliases}]") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::build_clap_command;

    #[test]
    fn each_command_is_in_one_group() {
        let grammar = build_clap_command();
        let mut commands: Vec<&str> = grammar.get_subcommands().map(Command::get_name).collect();
        commands.push("help");
        let mut grouped: Vec<&str> =
            SECTIONS.iter().flat_map(|section| section.commands).copied().collect();
        commands.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(commands, grouped);
    }
}
