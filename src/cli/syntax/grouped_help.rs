//! Help that lists commands in groups. clap has one flat list, and this module writes its own in
//! the same style.
//!
//! Invariant: each command is in one group of the program, or else in one of `ctl` (tested).

use crate::cli::common::output::wrapping_options;
use clap::Command;
use clap::builder::Styles;
use kafkarium_command::manual::{self, ManualSection};
use std::fmt::Write as _;

/// The width of the lists, in columns.
const WIDTH: usize = 80;

/// The command lines at the top of the program's help, with their effects.
const FIRST_STEPS: [(&str, &str); 3] = [
    ("kafkarium", "Start three brokers, and open the console"),
    ("kafkarium kill 2", "Kill one of them, from a second terminal"),
    ("kafkarium play leader-failover", "Learn how a failover works"),
];

/// The groups of the program's commands.
pub(crate) const SECTIONS: &[ManualSection] = &[
    ManualSection { title: "Run a cluster", commands: &["up", "serve", "check", "ctl", "data"] },
    ManualSection {
        title: "Inject faults",
        commands: &["kill", "start", "link", "disk", "chaos", "heal"],
    },
    ManualSection {
        title: "Look at a cluster",
        commands: &["attach", "status", "broker", "wait", "open", "clusters"],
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
    "`kafkarium ctl --help` lists more faults. Its commands also work without the word `ctl`.",
    "The commands that look at a cluster, and those for records and operations, work on any Kafka \
     cluster: name it with -b HOST:PORT. Without it they use your running cluster or localhost:9092.",
    "The source code has the manual in docs/, and kits for tests in Python, JavaScript, Java and \
     Go in kits/.",
];

/// The program's help, in groups.
pub(crate) fn with_program_help(command: Command) -> Command {
    let notes =
        NOTES.map(|note| format!("\n{}\n", textwrap::fill(note, wrapping_options(WIDTH)))).concat();
    with_grouped_help(command, &first_steps(), SECTIONS, &notes)
}

/// The three things to try, as a paragraph of the help.
pub(super) fn first_steps() -> String {
    let styles = Styles::styled();
    let header = styles.get_header();
    let literal = styles.get_literal();

    let width = FIRST_STEPS.iter().map(|(line, _)| line.len()).max().unwrap_or(0);
    let lines = FIRST_STEPS
        .map(|(line, effect)| format!("  {literal}{line:width$}{literal:#}  {effect}\n"));
    format!("{header}Try:{header:#}\n{}\n", lines.concat())
}

/// The help of `ctl`, in groups, with the commands that it does not have.
pub(crate) fn with_ctl_help(command: Command) -> Command {
    let console =
        manual::SECTIONS.last().map(|section| section.commands.join(", ")).unwrap_or_default();
    let note = format!("Only in the console, at its `:` prompt: {console}.");
    with_grouped_help(
        command,
        "",
        manual::SECTIONS,
        &format!("\n{}\n", textwrap::fill(&note, wrapping_options(WIDTH))),
    )
}

/// A command whose help lists its subcommands in groups, with `intro` above its usage and `note`
/// below the groups.
fn with_grouped_help(
    command: Command,
    intro: &str,
    sections: &[ManualSection],
    note: &str,
) -> Command {
    let styles = Styles::styled();
    let header = styles.get_header();
    let literal = styles.get_literal();

    let is_shown = |name: &&&str| is_listed(&command, name);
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
        "{{about-with-newline}}\n{intro}{{usage-heading}} \
         {{usage}}\n\n{list}\n{note}\n{header}Options:{header:#}\n{{options}}{{after-help}}"
    ))
}

/// Whether the help of `command` shows the subcommand with this name.
pub(super) fn is_listed(command: &Command, name: &str) -> bool {
    name == "help" || command.find_subcommand(name).is_some_and(|found| !found.is_hide_set())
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
        let grouped: Vec<&str> =
            SECTIONS.iter().flat_map(|section| section.commands).copied().collect();
        assert!(grouped.iter().all(|name| is_listed(&grammar, name)));

        for name in grammar.get_subcommands().map(Command::get_name) {
            let count = grouped.iter().filter(|listed| **listed == name).count();
            let is_of_ctl = manual::SECTIONS.iter().any(|section| section.commands.contains(&name));
            assert!(count == 1 || (count == 0 && is_of_ctl), "{name}");
        }
    }
}
