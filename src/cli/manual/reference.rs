//! All commands on one page of Markdown: `docs/commands.md`.
//!
//! Invariants: the page has what `--help` says, and nothing else; an option that several commands have is described once.

use super::{ENV_VARIABLES, FILES};
use crate::cli::exit::ExitStatus;
use crate::cli::grouped_help;
use clap::{Arg, Command};
use kafkarium_command::manual::{CONDITIONS, ManualSection, SECTIONS};
use kafkarium_command::{ArgumentDoc, CommandDoc, command_docs};
use std::fmt::Write as _;

/// The top of the page.
const HEAD: &str = "# Commands

Every command, option, exit code and variable, in the groups of `kafkarium --help`. `kafkarium` alone is `kafkarium up`.
Bold rows are commands; the rows below them are their options. Options that several commands have are in [Shared
options](#shared-options).

In every command `--set` is a setting, `--dry-run` a preview, `--within` a timeout, `-t` the topic, `-n` a count, `-f` follow
and `-o` the output. `topics`, `groups` and `brokers` alone list. The usual forms of Kafka's scripts, kcat and kubectl work too.
";

/// Commands with a page of their own, which has the texts below their `--help`.
const PAGES: [(&str, &str); 9] = [
    ("attach", "attach.md"),
    ("clusters", "clusters.md"),
    ("copy", "copy.md"),
    ("open", "storage.md#recordings"),
    ("play", "lessons.md"),
    ("replay", "simulator.md"),
    ("resend", "copy.md#resend-dead-letters"),
    ("sim", "simulator.md"),
    ("sql", "sql.md"),
];

/// Commands for the simulator and for packages, whose options only `--help` lists.
const HELP_ONLY_COMMANDS: [&str; 4] = ["completions", "man", "replay", "sim"];

/// The text above the commands that are also in the command language.
const OPERATIONS_INTRO: &str = "
These commands work on any Kafka cluster. The [command language](#the-command-language) describes their arguments.
";

/// The introduction of the options that several commands have.
const SHARED_INTRO: &str = "\n## Shared options\n";

/// The introduction of the command language.
const LANGUAGE_INTRO: &str = "
## The command language

These commands control a cluster: its brokers, faults, topics and loads. They work after `kafkarium ctl`, at the
console's `:` prompt, in [plain mode](console.md#plain-mode), in [lessons](lessons.md), over [HTTP](http.md) and in the
[test kits](testing.md). In a shell, `ctl` is optional: `kafkarium kill 2`. A line that is also a valid command of the program
keeps that meaning: `kafkarium produce stop` without a name writes to the topic `stop`.

An argument in brackets is optional: without it, `produce stop`, `spread` and similar commands apply to everything. The
examples show the arguments, and `kafkarium ctl COMMAND --help` describes them.

### Arguments

| argument | meaning |
|---|---|
";

/// The whole page.
pub(crate) fn render_page(grammar: &Command) -> String {
    let mut text = HEAD.to_owned();
    let of_section = |section: &ManualSection| -> Vec<&Command> {
        section.commands.iter().filter_map(|name| grammar.find_subcommand(name)).collect()
    };
    let commands: Vec<&Command> = grouped_help::SECTIONS.iter().flat_map(of_section).collect();
    let docs = command_docs();
    let shared = shared_options(&commands, &docs);
    for section in grouped_help::SECTIONS {
        let commands = of_section(section);
        let note = if commands.iter().any(|command| is_language_command(command)) { OPERATIONS_INTRO } else { "" };
        append_fmt(&mut text, format_args!("\n## {}\n{note}\n| command | what it does |\n|---|---|\n", section.title));
        for command in &commands {
            let rows = if is_language_command(command) {
                language_command_rows(command, &docs)
            } else {
                program_command_rows(command, &shared)
            };
            append_fmt(&mut text, format_args!("{}\n", rows.join("\n")));
        }
        for command in commands {
            let is_on_a_page = PAGES.iter().any(|(name, _)| *name == command.get_name());
            if let Some(more) = command.get_after_long_help().filter(|_| !is_on_a_page) {
                let more = format!("**`{}`:** {more}", command.get_name());
                append_fmt(
                    &mut text,
                    format_args!("\n{}\n", textwrap::fill(&more, grouped_help::wrapping_options(120))),
                );
            }
        }
    }
    text.push_str(SHARED_INTRO);
    text.push_str("\n| option | meaning |\n|---|---|\n");
    for (title, rows) in &shared {
        append_fmt(&mut text, format_args!("| **{title}** | |\n"));
        let most = rows.iter().map(|row| row.commands.len()).max().unwrap_or(0);
        for row in rows {
            let is_of_some = row.commands.len() < most;
            let only = if is_of_some { format!(" (only {})", format_code_list(&row.commands)) } else { String::new() };
            append_fmt(&mut text, format_args!("| `{}` | {}{only} |\n", row.option.name, row.option.meaning));
        }
    }
    write_language_section(&mut text, &docs, grammar);
    text.push_str("\n## Exit codes\n\n| code | meaning |\n|---|---|\n");
    for (_, code, meaning) in ExitStatus::ALL {
        append_fmt(&mut text, format_args!("| {code} | {meaning} |\n"));
    }
    for (title, rows) in [("Variables", ENV_VARIABLES), ("Files", FILES)] {
        append_fmt(&mut text, format_args!("\n## {title}\n\n| name | meaning |\n|---|---|\n"));
        rows.iter().for_each(|(name, meaning)| append_fmt(&mut text, format_args!("| `{name}` | {meaning} |\n")));
    }
    text
}

/// An option as a row of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
struct OptionDocRow {
    /// The heading of its group in `--help`.
    heading: String,
    /// `--port PORT`.
    name: String,
    meaning: String,
}

/// An option with the program's commands that have it.
#[derive(Debug)]
struct OptionReferenceRow {
    option: OptionDocRow,
    commands: Vec<String>,
}

/// The options of a command and of those below it, without those that the command language describes.
fn all_options(command: &Command, docs: &[CommandDoc]) -> Vec<OptionDocRow> {
    let mut rows: Vec<OptionDocRow> = Vec::new();
    let subcommand =
        command.get_subcommands().filter(|subcommand| subcommand.get_name() != "help" && command.get_name() != "ctl");
    let all = std::iter::once((command, find_command_doc(command, None, docs)));
    for (command, doc) in
        all.chain(subcommand.map(|subcommand| (subcommand, find_command_doc(command, Some(subcommand), docs))))
    {
        for row in own_options(command, doc) {
            if !rows.contains(&row) {
                rows.push(row);
            }
        }
    }
    rows
}

/// The options that several commands have, by the headings of their groups.
fn shared_options(commands: &[&Command], docs: &[CommandDoc]) -> Vec<(String, Vec<OptionReferenceRow>)> {
    let mut all: Vec<OptionReferenceRow> = Vec::new();
    for command in commands.iter().filter(|command| !HELP_ONLY_COMMANDS.contains(&command.get_name())) {
        for option in all_options(command, docs) {
            let name = command.get_name().to_owned();
            match all.iter_mut().find(|row| row.option == option) {
                Some(row) => row.commands.push(name),
                None => all.push(OptionReferenceRow { option, commands: vec![name] }),
            }
        }
    }
    let mut shared: Vec<(String, Vec<OptionReferenceRow>)> = Vec::new();
    for row in all.into_iter().filter(|row| row.commands.len() > 1 && !row.option.heading.is_empty()) {
        match shared.iter_mut().find(|(heading, _)| *heading == row.option.heading) {
            Some((_, rows)) => rows.push(row),
            None => shared.push((row.option.heading.clone(), vec![row])),
        }
    }
    shared
}

/// One of the program's commands as rows: what it does, with its shared options, then its own options and subcommands.
fn program_command_rows(command: &Command, shared: &[(String, Vec<OptionReferenceRow>)]) -> Vec<String> {
    let name = command.get_name();
    let is_shared = |row: &OptionDocRow| shared.iter().any(|(_, rows)| rows.iter().any(|shared| shared.option == *row));
    let has = |rows: &[OptionReferenceRow]| rows.iter().any(|row| row.commands.iter().any(|command| command == name));
    let groups: Vec<&str> = shared.iter().filter(|(_, rows)| has(rows)).map(|(title, _)| title.as_str()).collect();
    let summary = escape_cell(&about_text(command));
    let page = PAGES.iter().find(|(command, _)| *command == name);
    let mut what = page.map_or_else(|| format!("{summary}."), |(_, page)| format!("[{summary}]({page})."));
    if name == "ctl" {
        what.push_str(" The commands are those of the [command language](#the-command-language).");
    }
    if HELP_ONLY_COMMANDS.contains(&name) {
        append_fmt(&mut what, format_args!(" `kafkarium {name} --help` lists its options."));
        return vec![format!("| **`kafkarium {name}`** | {what} |")];
    }
    if !groups.is_empty() {
        append_fmt(&mut what, format_args!(" [Shared options](#shared-options): {}.", groups.join(", ")));
    }
    let subcommand = || command.get_subcommands().filter(|subcommand| subcommand.get_name() != "help" && name != "ctl");
    let options: Vec<Vec<OptionDocRow>> = subcommand().map(|subcommand| own_options(subcommand, None)).collect();
    // Options of several subcommands are listed once, above them.
    let is_repeated = |row: &OptionDocRow| options.iter().filter(|rows| rows.contains(row)).count() > 1;
    let (arguments, mut listed): (Vec<OptionDocRow>, Vec<OptionDocRow>) =
        own_options(command, None).into_iter().partition(|row| is_self_explanatory(&row.name, &row.meaning));
    for row in options.iter().flatten().filter(|row| is_repeated(row) && row.name.starts_with('-')) {
        if !listed.contains(row) {
            listed.push(row.clone());
        }
    }
    let arguments: String = arguments.iter().map(|row| format!(" {}", row.name)).collect();
    let mut rows = vec![format!("| **`kafkarium {name}{arguments}`** | {what} |")];
    rows.extend(listed.iter().filter(|row| !is_shared(row)).map(format_row));
    for (subcommand, own) in subcommand().zip(&options) {
        let arguments: String =
            subcommand.get_positionals().map(|argument| format!(" {}", value_name(argument))).collect();
        rows.push(format!(
            "| **`{name} {}{arguments}`** | {}. |",
            subcommand.get_name(),
            escape_cell(&about_text(subcommand))
        ));
        let is_own = |row: &&OptionDocRow| row.name.starts_with('-') && !is_shared(row) && !listed.contains(row);
        rows.extend(own.iter().filter(is_own).map(format_row));
    }
    rows
}

/// A command of the program that is one of the command language, as rows: where that describes it, and what it has besides.
fn language_command_rows(command: &Command, docs: &[CommandDoc]) -> Vec<String> {
    let name = command.get_name();
    let subcommand = || command.get_subcommands().filter(|subcommand| subcommand.get_name() != "help");
    let first = docs.iter().find(|doc| doc.name.split(' ').next() == Some(name.trim_end_matches('s')));
    let (title, anchor) = first.map(section_title_and_anchor).unwrap_or_default();
    let what = escape_cell(&about_text(command));
    let mut rows = vec![format!("| **`kafkarium {name}`** | {what}: [{title}](#{anchor}). |")];
    for subcommand in subcommand() {
        let doc = find_command_doc(command, Some(subcommand), docs);
        let full = format!("{name} {}", subcommand.get_name());
        if doc.is_none() {
            let value = subcommand.get_positionals().next().map(value_name).unwrap_or_default();
            rows.push(format!("| `{full} {value}` | {} |", escape_cell(&about_text(subcommand))));
        }
        let extra = own_options(subcommand, doc).into_iter().filter(|row| doc.is_some() && row.name.starts_with('-'));
        rows.extend(extra.map(|row| format!("| `{full} … {}` | {} |", row.name, row.meaning)));
    }
    rows
}

fn format_row(row: &OptionDocRow) -> String {
    format!("| `{}` | {} |", row.name, row.meaning)
}

/// Whether a command of the program is one of the command language. `produce`, `consume` and others have the name of one, and options of their own.
fn is_language_command(command: &Command) -> bool {
    const LANGUAGE_COMMANDS: [&str; 12] = [
        "topics",
        "config",
        "group",
        "transaction",
        "spread",
        "drain",
        "reassign",
        "elect",
        "quorum",
        "acls",
        "users",
        "quotas",
    ];
    LANGUAGE_COMMANDS.contains(&command.get_name())
}

/// That command, or one below it: `topic list` for `topics list`.
fn find_command_doc<'a>(
    command: &Command,
    subcommand: Option<&Command>,
    docs: &'a [CommandDoc],
) -> Option<&'a CommandDoc> {
    let names = [command.get_name(), command.get_name().trim_end_matches('s')];
    let names: Vec<String> = match subcommand {
        Some(subcommand) => names.map(|name| format!("{name} {}", subcommand.get_name())).to_vec(),
        None => names.map(str::to_owned).to_vec(),
    };
    docs.iter().find(|doc| is_language_command(command) && names.contains(&doc.name))
}

/// The options and arguments of a command itself, without those that the command language describes.
fn own_options(command: &Command, doc: Option<&CommandDoc>) -> Vec<OptionDocRow> {
    let is_described = |argument: &Arg| {
        let name = argument.get_long().map_or_else(|| value_name(argument), |long| format!("--{long}"));
        doc.is_some_and(|doc| doc.arguments.iter().any(|known| known.name == name))
    };
    let is_visible =
        |argument: &&Arg| !argument.is_hide_set() && !["help", "version"].contains(&argument.get_id().as_str());
    command.get_arguments().filter(is_visible).filter(|argument| !is_described(argument)).map(to_option_row).collect()
}

/// The commands of the command language: arguments, then a table for each group.
fn write_language_section(text: &mut String, docs: &[CommandDoc], grammar: &Command) {
    text.push_str(LANGUAGE_INTRO);
    let count = |name: &str, help: &str| {
        let has =
            |doc: &&CommandDoc| doc.arguments.iter().any(|argument| argument.name == name && argument.help == help);
        docs.iter().filter(has).count()
    };
    let mut listed: Vec<(&str, &str)> = Vec::new();
    for doc in docs {
        for argument in &doc.arguments {
            let row = (argument.name.as_str(), argument.help.as_str());
            if count(row.0, row.1) > 1 && !listed.contains(&row) && !is_self_explanatory(row.0, row.1) {
                listed.push(row);
                append_fmt(text, format_args!("| `{}` | {} |\n", option_usage(&doc.usage, row.0), escape_cell(row.1)));
            }
        }
    }
    for ManualSection { title, commands } in SECTIONS {
        append_fmt(text, format_args!("\n### {title}\n\n| command | what it does |\n|---|---|\n"));
        let of_section = |doc: &&CommandDoc| doc.name.split(' ').next().is_some_and(|first| commands.contains(&first));
        for doc in docs.iter().filter(of_section) {
            write_language_command(text, doc, &listed, &matching_program_options(doc, grammar));
        }
    }
    text.push_str("\n### Conditions\n\nFor `wait`, `expect` and `run until`. In a shell, put `<` and `>` in quotes.\n");
    text.push_str("\n| condition | what it compares |\n|---|---|\n");
    CONDITIONS
        .iter()
        .for_each(|(example, meaning)| append_fmt(text, format_args!("| `{example}` | {} |\n", escape_cell(meaning))));
}

/// The options that the program's command of the same name has too, with the same meaning.
fn matching_program_options(doc: &CommandDoc, grammar: &Command) -> Vec<String> {
    const DIFFERENT: [&str; 2] = ["--rate", "--value"];
    let command = grammar.find_subcommand(&doc.name).filter(|command| !is_language_command(command));
    let has = |name: &str| {
        let long = |argument: &Arg| argument.get_long().is_some_and(|long| name.strip_prefix("--") == Some(long));
        command.is_some_and(|command| command.get_arguments().any(long))
    };
    let names = doc.arguments.iter().map(|argument| argument.name.clone());
    names.filter(|name| !DIFFERENT.contains(&name.as_str()) && has(name)).collect()
}

/// A command with its effect and examples, and a row for each option that no other command has. The examples show its arguments.
fn write_language_command(text: &mut String, doc: &CommandDoc, shared: &[(&str, &str)], program_options: &[String]) {
    let is_shared = |name: &str, help: &str| shared.contains(&(name, help));
    let mut usage = doc.usage.split(' ').take_while(|word| !word.starts_with('[')).collect::<Vec<_>>().join(" ");
    if let Some(optional) = doc.usage.find(" [").filter(|at| !doc.usage[at + 2..].starts_with('-')) {
        let end = doc.usage[optional..].find(']').map_or(doc.usage.len(), |end| optional + end + 1);
        usage.push_str(&doc.usage[optional..end]);
    }
    let options = doc.arguments.iter().filter(|argument| !is_self_explanatory(&argument.name, &argument.help));
    let is_option = |argument: &&ArgumentDoc| argument.name.starts_with('-');
    for argument in options.clone().filter(is_option).filter(|option| is_shared(&option.name, &option.help)) {
        append_fmt(&mut usage, format_args!(" [{}]", argument.name));
    }
    let mut parts = doc.description.split("\n\n");
    let effect = parts.next().filter(|effect| *effect != "Changes nothing.").map(|effect| format!(" {effect}"));
    let examples: Vec<String> = std::iter::once(doc.example.as_str())
        .chain(parts)
        .filter(|example| *example != doc.name)
        .map(|example| format!("`{example}`"))
        .collect();
    let examples = if examples.is_empty() { String::new() } else { format!("<br>{}", examples.join("<br>")) };
    let known = if program_options.is_empty() {
        String::new()
    } else {
        format!(" Options as for [`kafkarium {}`](#records): {}.", doc.name, format_code_list(program_options))
    };
    let what = format!("{}.{}{known}{examples}", doc.summary, effect.unwrap_or_default());
    append_fmt(text, format_args!("| **`{usage}`** | {} |\n", escape_cell(&what)));
    let is_described =
        |argument: &&ArgumentDoc| is_shared(&argument.name, &argument.help) || program_options.contains(&argument.name);
    for argument in options.filter(is_option).filter(|argument| !is_described(argument)) {
        append_fmt(
            text,
            format_args!("| `{}` | {} |\n", option_usage(&doc.usage, &argument.name), escape_cell(&argument.help)),
        );
    }
}

/// Whether an argument needs no explanation: `TOPIC` is “The topic”, and the page explains defaults for all commands at
/// once.
fn is_self_explanatory(name: &str, help: &str) -> bool {
    !name.starts_with('-') && (name == "N" || help.split(' ').count() <= 2 || help.ends_with("the default is all"))
}

/// The title and the anchor of the group that has the command.
fn section_title_and_anchor(doc: &CommandDoc) -> (&'static str, String) {
    let first = doc.name.split(' ').next().unwrap_or_default();
    let section = SECTIONS.iter().find(|section| section.commands.contains(&first));
    section.map(|section| (section.title, section.title.to_lowercase().replace(' ', "-"))).unwrap_or_default()
}

/// An option with its value, as the usage has it: `--jitter DURATION`.
fn option_usage<'a>(usage: &'a str, name: &'a str) -> &'a str {
    let is_full_name =
        |at: &usize| !usage[at + name.len()..].starts_with(|next: char| next.is_alphanumeric() || next == '-');
    let Some(at) = usage.match_indices(name).map(|(at, _)| at).find(is_full_name) else { return name };
    let rest = &usage[at..];
    let end = if name.starts_with('-') { rest.find(['[', ']']).unwrap_or(rest.len()) } else { name.len() };
    rest[..end].trim_end()
}

fn append_fmt(text: &mut String, part: std::fmt::Arguments<'_>) {
    text.write_fmt(part).expect("a string takes everything");
}

fn format_code_list(names: &[String]) -> String {
    names.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}

fn about_text(command: &Command) -> String {
    command.get_about().map(ToString::to_string).unwrap_or_default()
}

/// Text in a table: a bar would end the cell.
pub(super) fn escape_cell(text: &str) -> String {
    text.replace('|', "\\|").replace('\n', " ")
}

fn value_name(argument: &Arg) -> String {
    let value = argument.get_value_names().and_then(<[_]>::first).map(ToString::to_string);
    value.unwrap_or_else(|| argument.get_id().as_str().to_uppercase())
}

fn to_option_row(argument: &Arg) -> OptionDocRow {
    let short = argument.get_short().map(|short| format!("-{short}, ")).unwrap_or_default();
    let mut name = argument.get_long().map(|long| format!("{short}--{long}")).unwrap_or_default();
    if argument.is_positional() || argument.get_action().takes_values() {
        name = format!("{name} {}", value_name(argument)).trim().to_owned();
    }
    let mut meaning = argument.get_help().map(ToString::to_string).unwrap_or_default();
    let defaults: Vec<_> = argument.get_default_values().iter().map(|value| value.to_string_lossy()).collect();
    if !defaults.is_empty() && !argument.is_hide_default_value_set() {
        append_fmt(&mut meaning, format_args!(" [default: `{}`]", defaults.join(",")));
    }
    if let Some(variable) = argument.get_env() {
        append_fmt(&mut meaning, format_args!(" [env: `{}`]", variable.to_string_lossy()));
    }
    let values = argument.get_possible_values();
    let choices: Vec<String> =
        values.iter().filter(|_| argument.get_action().takes_values()).map(format_choice).collect();
    if !choices.is_empty() {
        append_fmt(&mut meaning, format_args!("<br>{}", choices.join("<br>")));
    }
    let heading = argument.get_help_heading().unwrap_or_default().to_owned();
    OptionDocRow { heading, name, meaning: escape_cell(&meaning) }
}

/// `csv`, with its meaning if it has one.
fn format_choice(value: &clap::builder::PossibleValue) -> String {
    let name = value.get_name();
    value.get_help().map_or_else(|| format!("`{name}`"), |help| format!("`{name}`: {help}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_option_has_its_value() {
        let usage = "spread [TOPIC] [--plan] [--throttle SIZE/s] [--batch N]";
        assert_eq!(option_usage(usage, "--throttle"), "--throttle SIZE/s");
        assert_eq!(option_usage(usage, "--plan"), "--plan");
        assert_eq!(option_usage("reassign start PARTITION --to IDS [--plan]", "--to"), "--to IDS");
        assert_eq!(option_usage("consume [--read-committed] [--read X]", "--read"), "--read X");
        assert_eq!(option_usage("kill BROKER", "BROKER"), "BROKER");
    }

    #[test]
    fn an_option_of_several_commands_is_described_once() {
        let page = render_page(&crate::cli::build_clap_command());
        for option in ["--bootstrap-server HOST:PORT", "--theme NAME", "--durability MODE", "--throttle SIZE/s"] {
            assert_eq!(page.matches(&format!("{option}` |")).count(), 1, "{option}");
        }
    }
}
