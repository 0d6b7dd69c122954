//! The command language on one page of Markdown: `docs/reference/commands.md`.
//!
//! Invariant: the descriptions are those of `--help`.
//!
//! Not here: the meaning of each option, and the program's own commands, which `--help` and the
//! manual pages have.

use crate::cli::common::output;
use kafkarium_command::limits::{LIMITS, RECORD_OVERHEAD_BYTES};
use kafkarium_command::manual::{CONDITIONS, ManualSection, SECTIONS};
use kafkarium_command::{CommandDoc, Entrance, command_docs};
use std::fmt::Write as _;

/// The top of the page.
const HEAD: &str = "# The command language

These commands control a cluster. They work in a shell (`kafkarium kill 2`), at the console's `:`
prompt, in [lessons](lesson-files.md), over [HTTP](http.md) and in the [test kits](kits.md).
`kafkarium COMMAND --help` explains the options of one of them.

For the program's own commands, exit codes and variables, see `kafkarium --help` and `kafkarium man`.
Many options of Kafka's scripts and of kcat work too, as in `-C -t orders -o beginning`.
If a pasted command does not parse and has a curly quote, a long dash, or a non-breaking or zero-width space,
the error names that character and the one to type.
";

/// The text above the table of the entrances' defaults, and its heading.
const DEFAULTS_HEAD: &str = "
## Defaults of the shell and of ctl

A command has the same options everywhere, and a shell adds those for [connections](clusters.md),
files and output. Only these defaults depend on where you type it:

| | shell | shell with `--socket` or `--data` | `ctl`, prompt, lessons, HTTP, kits |
|---|---|---|---|
";

/// The text below that table.
const DEFAULTS_NOTES: &str = "
The middle column also applies, however you name the cluster, to faults, background clients such as
`produce --name`, `broker`, `pipelines`, `wait` and `expect`. The first column always applies to
[`produce` and `consume`](records.md) with an option that only a shell has, or an endless `--follow`.

The envelope has the fields `ok`, `text`, `data` and `exit_code`. A degraded cluster is a result of
`status`, so `ok` is true, and `data.health` is `degraded`.

Through the control socket, commands that move partitions return at once, and the cluster finishes
the moves.
";

/// The ways to name brokers.
const BROKER_FORMS: &str = "
## Naming brokers

Wherever a command takes `BROKER`, you can name brokers by their ids or by their role. A role is \
                            looked up when the command runs.
If the leader or the controller does not answer, the command waits for its successor.

| you write | it means |
|---|---|
| `2`, `1 3`, `1,3` | the brokers with these ids |
| `leader of orders-0` | the leader of a partition |
| `follower of orders-0` | one follower that runs, in sync if there is one |
| `followers of orders-0` | every replica but the leader |
| `replica 1 of orders-0` | the first broker in the list of replicas, which a failover does not \
                            change |
| `controller`, `controllers` | the active controller, or every voter of the quorum |
| `coordinator of billing` | the coordinator of a group or of a transactional id |
| `rack a`, `outside rack a` | the nodes in a rack, or all others |
| `nodes` | every broker and every dedicated controller |
| `killed`, `stopped` | every broker that does not run, however it went down |
| `suspended` | every suspended broker. `resume leader of orders-0` works too, until the partition \
                            has a new leader |
";

/// The tables of the command language: a heading, and the titles of the groups of `ctl --help`
/// below it.
const LANGUAGE_TABLES: [(&str, &[&str]); 8] = [
    ("Brokers", &["Brokers"]),
    ("Links, disks and clocks", &["Network", "Disks and clocks"]),
    ("Clients", &["Clients"]),
    ("All faults", &["All faults"]),
    ("Time", &["Time"]),
    ("Topics and partitions", &["Topics and settings", "Leaders and replicas"]),
    ("Groups, transactions and access", &["Groups and transactions", "Access"]),
    ("Loads and state", &["Records and loads", "State and conditions"]),
];

/// The whole page.
pub(crate) fn render_page() -> String {
    let docs = command_docs();
    let mut text = HEAD.to_owned();
    for (heading, titles) in LANGUAGE_TABLES {
        append_fmt(
            &mut text,
            format_args!("\n## {heading}\n\n| command | what it does |\n|---|---|\n"),
        );
        for section in SECTIONS.iter().filter(|section| titles.contains(&section.title)) {
            text.extend(
                docs.iter().filter(|doc| is_in_section(doc, section)).map(format_command_row),
            );
        }
    }

    let console = SECTIONS.last().expect("the last section has the console's commands");
    let usages: Vec<String> = docs
        .iter()
        .filter(|doc| is_in_section(doc, console))
        .map(|doc| format!("`{}`", doc.usage))
        .collect();
    text.push_str("\n## The console\n");
    append_paragraph(
        &mut text,
        &format!(
            "The `:` prompt has these commands too, and describes them: {}.",
            usages.join(", ")
        ),
    );

    write_defaults(&mut text);
    text.push_str(BROKER_FORMS);
    write_conditions(&mut text);
    write_limits(&mut text);
    text
}

fn write_defaults(text: &mut String) {
    let [shell, to_host, language] =
        [Entrance::Shell, Entrance::ShellToHost, Entrance::Language].map(describe_defaults);

    text.push_str(DEFAULTS_HEAD);
    for (((subject, shell), (_, to_host)), (_, language)) in shell.iter().zip(to_host).zip(language)
    {
        append_fmt(text, format_args!("| {subject} | {shell} | {to_host} | {language} |\n"));
    }
    text.push_str(DEFAULTS_NOTES);
}

/// The subject of each default, and its value at an entrance.
fn describe_defaults(entrance: Entrance) -> Vec<(&'static str, String)> {
    let defaults = entrance.defaults();
    let either = |is_set: bool, set: &str, unset: &str| if is_set { set } else { unset }.to_owned();
    vec![
        (
            "`consume` prints",
            either(defaults.prints_values_only, "the value", "position, key and value"),
        ),
        ("JSON is", either(defaults.wraps_json, "in an envelope", "the result alone")),
        ("`%n` starts at", defaults.first_record_number.to_string()),
        ("`--size` fills a value with", format!("`{}`", char::from(defaults.sized_value.1))),
        (
            "`produce --within` limits",
            either(defaults.fails_records_one_by_one, "each record", "all records"),
        ),
        (
            "after a failed record, `produce`",
            either(defaults.fails_records_one_by_one, "continues", "ends"),
        ),
        (
            "`consume --follow` waits",
            either(defaults.waits_until_interrupted, "until Ctrl-C", "for a limited time"),
        ),
        (
            "`produce --rate` runs in the",
            either(defaults.runs_rate_in_background, "background", "foreground"),
        ),
        ("`status` of a degraded cluster exits with", either(defaults.fails_if_degraded, "1", "0")),
        (
            "`group list` has lags",
            either(defaults.lists_lag, "on a terminal, in JSON, or with `--lag`", "with `--lag`"),
        ),
        (
            "`acl remove` asks in a shell",
            either(defaults.confirms_acl_removal, "on a terminal", "never"),
        ),
    ]
}

fn is_in_section(doc: &CommandDoc, section: &ManualSection) -> bool {
    doc.name.split(' ').next().is_some_and(|first| section.commands.contains(&first))
}

/// A command as a row of a table: its usage without the optional flags, its effect, and its first
/// example.
fn format_command_row(doc: &CommandDoc) -> String {
    let usage = doc.usage.split(" [-").next().unwrap_or_default();
    let effect = doc.description.split("\n\n").next().unwrap_or_default();
    let effect = effect.trim_start_matches("Changes nothing.").trim();

    let mut cell = format!("{}. {effect}", doc.summary).trim_end().to_owned();
    if doc.example != doc.name {
        append_fmt(&mut cell, format_args!("<br>`{}`", doc.example));
    }
    format!("| `{}` | {} |\n", escape_cell(usage), escape_cell(&cell))
}

fn write_conditions(text: &mut String) {
    text.push_str("\n## Conditions\n\n`wait`, `expect` and `run until` take a condition. In a shell, put `<` and `>` in \
         quotes. A name with a blank needs quotes too: `wait lag 'billing old' = 0`.\n\n| condition | what it compares |\n|---|---|\n");
    for (example, meaning) in CONDITIONS {
        append_fmt(text, format_args!("| `{example}` | {} |\n", escape_cell(meaning)));
    }
}

/// The table of the limits of the command language.
fn write_limits(text: &mut String) {
    text.push_str(
        "\n## Limits\n\nA command refuses a larger value at once.\n\n| quantity | at most | \
         arguments |\n|---|---:|---|\n",
    );
    for limit in LIMITS {
        let arguments: Vec<String> =
            limit.arguments.iter().map(|argument| format!("`{argument}`")).collect();
        append_fmt(
            text,
            format_args!(
                "| {} | {} | {} |\n",
                limit.subject,
                limit.max_text(),
                arguments.join(", ")
            ),
        );
    }

    let notes = format!(
        "The data of `produce` is its number of records times their size, with \
         {RECORD_OVERHEAD_BYTES} bytes more for each. The program's own `produce` and `consume` \
         have no limit of data. At the limit of its reply `consume` fails, and with `--group` \
         returns the records so far. The limit of simulated time applies to `wait`, `chaos` and \
         `rewind --to` too. A simulated cluster stops its loads at its limit of data. Its \
         `speed` is 0.01 to 1000. Brokers check settings, and create at most 10,000 partitions at once. A message \
         that is in flight keeps its delay after `heal`, and later ones wait behind it."
    );
    append_paragraph(text, &notes);
}

fn append_fmt(text: &mut String, part: std::fmt::Arguments<'_>) {
    text.write_fmt(part).expect("a string takes everything");
}

fn append_paragraph(text: &mut String, paragraph: &str) {
    append_fmt(
        text,
        format_args!("\n{}\n", textwrap::fill(paragraph, output::wrapping_options(120))),
    );
}

/// Text in a table: a bar would end the cell.
pub(super) fn escape_cell(text: &str) -> String {
    text.replace('|', "\\|").replace('\n', " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_of_the_language_is_named() {
        let page = render_page().replace('\n', " ");
        for doc in command_docs() {
            assert!(page.contains(&format!("`{}", doc.name)), "{}", doc.name);
        }
    }

    #[test]
    fn every_group_of_the_language_but_the_last_is_in_one_table() {
        for section in &SECTIONS[..SECTIONS.len() - 1] {
            let tables =
                LANGUAGE_TABLES.iter().filter(|(_, titles)| titles.contains(&section.title));
            assert_eq!(tables.count(), 1, "{}", section.title);
        }
    }
}
