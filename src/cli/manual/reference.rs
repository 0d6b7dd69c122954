//! All commands on one page of Markdown: `docs/commands.md`.
//!
//! Invariants: the descriptions are those of `--help`; a command or an option that exists in
//! several places is described once.

use super::{ENV_VARIABLES, FILES};
use crate::cli::exit::ExitStatus;
use crate::cli::grouped_help;
use clap::builder::PossibleValue;
use clap::{Arg, Command};
use kafkarium_command::limits::{LIMITS, RECORD_OVERHEAD_BYTES};
use kafkarium_command::manual::{CONDITIONS, ManualSection, SECTIONS};
use kafkarium_command::{ArgumentDoc, CommandDoc, command_docs};
use std::fmt::Write as _;

/// The top of the page.
const HEAD: &str = "# Commands

`kafkarium` alone is `kafkarium up`. Bold rows are commands, and the rows below them are their \
                    options. `--help` lists the
options of `sim` and `replay` ([Simulator](simulator.md)), and of `completions` and `man`. Many \
                    options of Kafka's scripts and
of kcat work too, as in `kafkarium topics --list --bootstrap-server HOST:PORT` and `kafkarium -C \
                    -t orders -o beginning`.
";

/// The ways to name brokers.
const BROKER_FORMS: &str = "
### Naming brokers

Wherever a command takes `BROKER`, you can name brokers by their ids or by their role. A role is \
                            looked up when the command runs.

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

/// The top of the section with the options that several commands have.
const SHARED_INTRO: &str = "
## Shared options

In every command `--set KEY=VALUE` is a setting with Kafka's name, `--dry-run` a preview, \
                            `--within` a timeout, `-t` the topic
and `-n` a count. `-f` follows new records, and `-o json` prints one JSON object per line.

| group | option | meaning |
|---|---|---|
";

/// Options that [`SHARED_INTRO`] explains. A command only names them.
const COMMON_OPTIONS: [&str; 5] =
    ["--set KEY=VALUE", "--dry-run", "-n, --max N", "-f, --follow", "-o, --output FORMAT"];

/// Commands in which one of [`COMMON_OPTIONS`] does more than [`SHARED_INTRO`] explains, so that it
/// keeps its row.
const COMMON_OPTION_EXCEPTIONS: [(&str, &str); 5] = [
    ("attach", "-o, --output FORMAT"),
    ("clusters", "--set KEY=VALUE"),
    ("copy", "-n, --max N"),
    ("sql", "-f, --follow"),
    ("sql", "-o, --output FORMAT"),
];

/// Commands with a page of their own, which has their arguments and the texts below their `--help`.
const PAGES: [(&str, &str); 8] = [
    ("attach", "attach.md"),
    ("clusters", "clusters.md"),
    ("copy", "copy.md"),
    ("handout", "lessons.md"),
    ("open", "storage.md#recordings"),
    ("play", "demos.md"),
    ("resend", "copy.md#resend-dead-letters"),
    ("sql", "sql.md"),
];

/// Commands for the simulator and for packages, whose options only `--help` lists.
const HELP_ONLY_COMMANDS: [&str; 4] = ["completions", "man", "replay", "sim"];

/// The program's commands that are also in the command language, which describes them. `produce`,
/// `consume` and others have the name of one, and options of their own.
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

/// The introduction of the command language.
const LANGUAGE_INTRO: &str = "
## The command language

These commands control a cluster. They work in a shell (`kafkarium kill 2`), at the console's `:` \
                              prompt, in [plain
mode](console.md#plain-mode), in [lessons](lessons.md), over [HTTP](http.md) and in the [test \
                              kits](testing.md). A line that is also a
command of the program needs `ctl` first: `kafkarium produce stop` writes to the topic `stop`. \
                              Without an argument in brackets,
`produce stop`, `spread` and similar commands apply to everything. `kafkarium ctl COMMAND --help` \
                              describes every option.
";

/// The head of a table of commands.
const COMMAND_TABLE_HEAD: &str = "| command | what it does |\n|---|---|\n";

/// The whole page.
pub(crate) fn render_page(grammar: &Command) -> String {
    let mut text = HEAD.to_owned();
    let of_section = |section: &ManualSection| -> Vec<&Command> {
        let names = section.commands.iter().filter(|name| !HELP_ONLY_COMMANDS.contains(*name));
        names.filter_map(|name| grammar.find_subcommand(name)).collect()
    };
    let commands: Vec<&Command> = grouped_help::SECTIONS.iter().flat_map(of_section).collect();
    let docs = command_docs();
    let shared = shared_options(&commands, &docs);
    for section in grouped_help::SECTIONS {
        let mut commands = of_section(section);
        commands.retain(|command| !is_language_command(command));
        if commands.is_empty() {
            continue;
        }
        append_fmt(&mut text, format_args!("\n## {}\n\n{COMMAND_TABLE_HEAD}", section.title));
        for command in &commands {
            append_fmt(
                &mut text,
                format_args!("{}\n", program_command_rows(command, &shared).join("\n")),
            );
        }
        for command in commands.iter().filter(|command| page_of(command).is_none()) {
            if let Some(more) = command.get_after_long_help() {
                append_paragraph(&mut text, &format!("**`{}`:** {more}", command.get_name()));
            }
        }
    }
    write_shared_options(&mut text, &shared);
    write_language_section(&mut text, &docs, grammar);
    write_limits(&mut text);
    text.push_str("\n## Exit codes\n\n| code | meaning |\n|---|---|\n");
    for (_, code, meaning) in ExitStatus::ALL {
        append_fmt(&mut text, format_args!("| {code} | {meaning} |\n"));
    }
    text.push_str("\n## Variables and files\n\n| name | meaning |\n|---|---|\n");
    for (name, meaning) in ENV_VARIABLES.iter().chain(FILES) {
        // The row of an option names its variable.
        let is_only_an_option =
            meaning.rsplit(' ').next().is_some_and(|word| word.starts_with("--"));
        if !(is_only_an_option && text.contains(&format!("[env: `{name}`]"))) {
            append_fmt(&mut text, format_args!("| `{name}` | {meaning} |\n"));
        }
    }
    text
}

/// The table of the limits of the command language.
fn write_limits(text: &mut String) {
    text.push_str(
        "\n### Limits\n\nA command refuses a larger value at once.\n\n| quantity | at most | \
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
         `rewind --to` too. A full simulated cluster stops its loads, and its `speed` is 0.01 to \
         1000. Brokers check settings, and create at most 10,000 partitions at once. A message \
         that is in flight keeps its delay after `heal`, and later ones wait behind it."
    );
    append_paragraph(text, &notes);
}

/// The table of the options that several commands have.
fn write_shared_options(text: &mut String, shared: &[(String, Vec<OptionReferenceRow>)]) {
    text.push_str(SHARED_INTRO);
    for (title, rows) in shared {
        let most = rows.iter().map(|row| row.commands.len()).max().unwrap_or(0);
        for (at, row) in rows.iter().enumerate() {
            let group = if at == 0 { format!(" **{title}**") } else { String::new() };
            let is_of_some = row.commands.len() < most;
            let only = if is_of_some {
                format!(" (only {})", format_code_list(&row.commands))
            } else {
                String::new()
            };
            append_fmt(
                text,
                format_args!("|{group} | `{}` | {}{only} |\n", row.option.name, row.option.meaning),
            );
        }
    }
}

/// The page that describes a command, if it has one.
fn page_of(command: &Command) -> Option<&'static str> {
    PAGES.iter().find(|(name, _)| *name == command.get_name()).map(|(_, page)| *page)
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

/// The options of a command and of those below it, without those that the command language
/// describes.
fn all_options(command: &Command, docs: &[CommandDoc]) -> Vec<OptionDocRow> {
    let mut rows: Vec<OptionDocRow> = Vec::new();
    let subcommand = command
        .get_subcommands()
        .filter(|subcommand| subcommand.get_name() != "help" && command.get_name() != "ctl");
    let all = std::iter::once((command, find_command_doc(command, None, docs)));
    for (command, doc) in all.chain(
        subcommand
            .map(|subcommand| (subcommand, find_command_doc(command, Some(subcommand), docs))),
    ) {
        for row in own_options(command, doc) {
            if !rows.contains(&row) {
                rows.push(row);
            }
        }
    }
    rows
}

/// The options that several commands have, by the headings of their groups.
fn shared_options(
    commands: &[&Command],
    docs: &[CommandDoc],
) -> Vec<(String, Vec<OptionReferenceRow>)> {
    let mut all: Vec<OptionReferenceRow> = Vec::new();
    for command in commands {
        for option in all_options(command, docs) {
            let name = command.get_name().to_owned();
            match all.iter_mut().find(|row| row.option == option) {
                Some(row) => row.commands.push(name),
                None => all.push(OptionReferenceRow { option, commands: vec![name] }),
            }
        }
    }
    let mut shared: Vec<(String, Vec<OptionReferenceRow>)> = Vec::new();
    all.retain(|row| !COMMON_OPTIONS.contains(&row.option.name.as_str()));
    for row in
        all.into_iter().filter(|row| row.commands.len() > 1 && !row.option.heading.is_empty())
    {
        match shared.iter_mut().find(|(heading, _)| *heading == row.option.heading) {
            Some((_, rows)) => rows.push(row),
            None => shared.push((row.option.heading.clone(), vec![row])),
        }
    }
    shared
}

/// One of the program's commands as rows: what it does, with its shared options, then its own
/// options and subcommands.
fn program_command_rows(
    command: &Command,
    shared: &[(String, Vec<OptionReferenceRow>)],
) -> Vec<String> {
    let name = command.get_name();
    let is_common = |row: &OptionDocRow| {
        let option = row.name.as_str();
        COMMON_OPTIONS.contains(&option) && !COMMON_OPTION_EXCEPTIONS.contains(&(name, option))
    };
    let is_shared = |row: &OptionDocRow| {
        is_common(row)
            || shared.iter().any(|(_, rows)| rows.iter().any(|shared| shared.option == *row))
    };
    let has = |rows: &[OptionReferenceRow]| {
        rows.iter().any(|row| row.commands.iter().any(|command| command == name))
    };
    let summary = escape_cell(&about_text(command));
    let page = if name == "ctl" { Some("#the-command-language") } else { page_of(command) };
    let mut what =
        page.map_or_else(|| format!("{summary}."), |page| format!("[{summary}]({page})."));
    let subcommand = || {
        command
            .get_subcommands()
            .filter(|subcommand| subcommand.get_name() != "help" && name != "ctl")
    };
    let options: Vec<Vec<OptionDocRow>> =
        subcommand().map(|subcommand| own_options(subcommand, None)).collect();
    // Options of several subcommands are listed once, above them.
    let is_repeated =
        |row: &OptionDocRow| options.iter().filter(|rows| rows.contains(row)).count() > 1;
    let mut listed = own_options(command, None);
    for row in options.iter().flatten().filter(|row| is_repeated(row) && row.name.starts_with('-'))
    {
        if !listed.contains(row) {
            listed.push(row.clone());
        }
    }
    let groups = shared.iter().filter(|(_, rows)| has(rows)).map(|(title, _)| title.clone());
    let short_name =
        |row: &OptionDocRow| format!("`{}`", row.name.split([',', ' ']).next().unwrap_or_default());
    let groups: Vec<String> =
        groups.chain(listed.iter().filter(|row| is_common(row)).map(short_name)).collect();
    if !groups.is_empty() {
        append_fmt(
            &mut what,
            format_args!(" [Shared options](#shared-options): {}.", groups.join(", ")),
        );
    }
    let mut usage = format!("kafkarium {name}");
    for argument in command.get_positionals().filter(|argument| !argument.is_hide_set()) {
        let separator = if argument.is_last_set() { " --" } else { "" };
        append_fmt(&mut usage, format_args!("{separator} {}", value_name(argument)));
    }
    let is_on_page = |row: &OptionDocRow| {
        page.is_some() && !row.name.starts_with('-') && !row.meaning.contains("[default")
    };
    let has_row = |row: &&OptionDocRow| {
        !(is_shared(row) || is_on_page(row) || is_self_explanatory(&row.name, &row.meaning))
    };
    let mut rows = vec![format!("| **`{usage}`** | {what} |")];
    rows.extend(listed.iter().filter(has_row).map(format_row));
    for (subcommand, own) in subcommand().zip(&options) {
        let arguments: String = subcommand
            .get_positionals()
            .map(|argument| format!(" {}", value_name(argument)))
            .collect();
        rows.push(format!(
            "| **`{name} {}{arguments}`** | {}. |",
            subcommand.get_name(),
            escape_cell(&about_text(subcommand))
        ));
        let is_own = |row: &&OptionDocRow| {
            row.name.starts_with('-') && !is_shared(row) && !listed.contains(row)
        };
        rows.extend(own.iter().filter(is_own).map(format_row));
    }
    rows
}

/// The subcommands and options that a command of the language has only in a shell.
fn write_shell_only_rows(text: &mut String, command: &Command, docs: &[CommandDoc]) {
    for subcommand in command.get_subcommands().filter(|subcommand| subcommand.get_name() != "help")
    {
        let full = format!("kafkarium {} {}", command.get_name(), subcommand.get_name());
        let Some(doc) = find_command_doc(command, Some(subcommand), docs) else {
            let value = subcommand.get_positionals().next().map(value_name).unwrap_or_default();
            append_fmt(
                text,
                format_args!(
                    "| **`{full} {value}`** | {}. |\n",
                    escape_cell(&about_text(subcommand))
                ),
            );
            continue;
        };
        for row in own_options(subcommand, Some(doc)).iter().filter(|row| row.name.starts_with('-'))
        {
            append_fmt(text, format_args!("| **`{full} … {}`** | {}. |\n", row.name, row.meaning));
        }
    }
}

fn format_row(row: &OptionDocRow) -> String {
    format!("| `{}` | {} |", row.name, row.meaning)
}

fn is_language_command(command: &Command) -> bool {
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

/// The options and arguments of a command itself, without those that the command language
/// describes.
fn own_options(command: &Command, doc: Option<&CommandDoc>) -> Vec<OptionDocRow> {
    let is_described = |argument: &Arg| {
        let name =
            argument.get_long().map_or_else(|| value_name(argument), |long| format!("--{long}"));
        doc.is_some_and(|doc| doc.arguments.iter().any(|known| known.name == name))
    };
    let is_visible = |argument: &&Arg| {
        !argument.is_hide_set() && !["help", "version"].contains(&argument.get_id().as_str())
    };
    command
        .get_arguments()
        .filter(is_visible)
        .filter(|argument| !is_described(argument))
        .map(to_option_row)
        .collect()
}

/// The commands of the command language: arguments, then the tables of commands and that of
/// conditions.
fn write_language_section(text: &mut String, docs: &[CommandDoc], grammar: &Command) {
    text.push_str(LANGUAGE_INTRO);
    let operations = format!(
        "In a shell, {} work on any Kafka cluster, with `-o` and the [shared \
         options](#shared-options) Connection. `topics`, `groups` and `brokers` alone list. Rows \
         that begin with `kafkarium` work only in a shell.",
        format_code_list(&LANGUAGE_COMMANDS.map(str::to_owned))
    );
    append_paragraph(text, &operations);
    let is_in = |doc: &CommandDoc, section: &ManualSection| {
        doc.name.split(' ').next().is_some_and(|first| section.commands.contains(&first))
    };
    let of_console =
        docs.iter().filter(|doc| SECTIONS.last().is_some_and(|section| is_in(doc, section)));
    let usages: Vec<String> = of_console.map(|doc| doc.usage.clone()).collect();
    append_paragraph(
        text,
        &format!("These work only at `:`, which describes them: {}.", format_code_list(&usages)),
    );
    let listed = write_shared_arguments(text, docs);
    for (heading, titles) in LANGUAGE_TABLES {
        append_fmt(text, format_args!("\n### {heading}\n\n{COMMAND_TABLE_HEAD}"));
        for section in SECTIONS.iter().filter(|section| titles.contains(&section.title)) {
            for doc in docs.iter().filter(|doc| is_in(doc, section)) {
                write_language_command(text, doc, &listed, &matching_program_options(doc, grammar));
            }
            for command in grammar.get_subcommands().filter(|command| is_language_command(command))
            {
                if section.commands.contains(&command.get_name().trim_end_matches('s')) {
                    write_shell_only_rows(text, command, docs);
                }
            }
        }
    }
    text.push_str(BROKER_FORMS);
    text.push_str(
        "\n### Conditions\n\nFor `wait`, `expect` and `run until`. In a shell, put `<` and `>` in \
         quotes.\n",
    );
    text.push_str("\n| condition | what it compares |\n|---|---|\n");
    CONDITIONS.iter().for_each(|(example, meaning)| {
        append_fmt(text, format_args!("| `{example}` | {} |\n", escape_cell(meaning)))
    });
}

/// Writes the table of the arguments that several commands of the language have, and returns their
/// names and texts.
fn write_shared_arguments<'a>(
    text: &mut String,
    docs: &'a [CommandDoc],
) -> Vec<(&'a str, &'a str)> {
    text.push_str("\n| argument | meaning |\n|---|---|\n");
    let mut listed: Vec<(&str, &str)> = Vec::new();
    for doc in docs {
        for argument in &doc.arguments {
            let row = (argument.name.as_str(), argument.help.as_str());
            let is_shared =
                docs.iter().filter(|other| other.arguments.contains(argument)).count() > 1;
            if is_shared && !listed.contains(&row) && !is_self_explanatory(row.0, row.1) {
                listed.push(row);
                append_fmt(
                    text,
                    format_args!(
                        "| `{}` | {} |\n",
                        option_usage(&doc.usage, row.0),
                        escape_cell(row.1)
                    ),
                );
            }
        }
    }
    listed
}

/// The options that the program's command of the same name has too, with the same meaning.
fn matching_program_options(doc: &CommandDoc, grammar: &Command) -> Vec<String> {
    const DIFFERENT: [&str; 2] = ["--rate", "--value"];
    let command =
        grammar.find_subcommand(&doc.name).filter(|command| !is_language_command(command));
    let has = |name: &str| {
        let long = |argument: &Arg| {
            argument.get_long().is_some_and(|long| name.strip_prefix("--") == Some(long))
        };
        command.is_some_and(|command| command.get_arguments().any(long))
    };
    let names = doc.arguments.iter().map(|argument| argument.name.clone());
    names.filter(|name| !DIFFERENT.contains(&name.as_str()) && has(name)).collect()
}

/// A command with its effect and examples, and a row for each option that neither a shared row nor
/// an example explains.
fn write_language_command(
    text: &mut String,
    doc: &CommandDoc,
    shared: &[(&str, &str)],
    program_options: &[String],
) {
    let mut usage = doc
        .usage
        .split(' ')
        .take_while(|word| !word.starts_with('['))
        .collect::<Vec<_>>()
        .join(" ");
    if let Some(optional) = doc.usage.find(" [").filter(|at| !doc.usage[at + 2..].starts_with('-'))
    {
        let end = doc.usage[optional..].find(']').map_or(doc.usage.len(), |end| optional + end + 1);
        usage.push_str(&doc.usage[optional..end]);
    }
    let mut parts = doc.description.split("\n\n");
    let effect = parts.next().unwrap_or_default().trim_start_matches("Changes nothing.").trim();
    let mut examples: Vec<&str> = std::iter::once(doc.example.as_str()).chain(parts).collect();
    let mut rows = String::new();
    for ArgumentDoc { name, help } in &doc.arguments {
        if !name.starts_with('-') || program_options.contains(name) {
            continue;
        }
        let is_shown =
            examples.iter().any(|example| example.split(' ').any(|word| word == name.as_str()));
        if shared.contains(&(name.as_str(), help.as_str())) || (is_shown && is_plain_phrase(help)) {
            append_fmt(&mut usage, format_args!(" [{name}]"));
        } else {
            append_fmt(
                &mut rows,
                format_args!("| `{}` | {} |\n", option_usage(&doc.usage, name), escape_cell(help)),
            );
        }
    }
    let mut what = format!("{}. {effect}", doc.summary).trim_end().to_owned();
    if !program_options.is_empty() {
        let options = format_code_list(program_options);
        append_fmt(&mut what, format_args!(" Options as for `kafkarium {}`: {options}.", doc.name));
    }
    // An example that begins otherwise uses an alias.
    examples.retain(|example| *example != doc.name && example.starts_with(doc.name.as_str()));
    if needs_examples(doc, examples.len()) {
        for example in examples {
            append_fmt(&mut what, format_args!("<br>`{example}`"));
        }
    }
    append_fmt(text, format_args!("| **`{usage}`** | {} |\n{rows}", escape_cell(&what)));
}

/// Whether examples add something to a command's usage. If it only takes a name, a few examples do
/// not.
fn needs_examples(doc: &CommandDoc, count: usize) -> bool {
    const NAMES: [&str; 6] = ["BROKER", "GROUP", "LINK", "READER", "TRANSACTIONAL-ID", "USER"];
    count > 3 || !matches!(doc.arguments.as_slice(), [only] if NAMES.contains(&only.name.as_str()))
}

/// Whether the help of an option is a few words without a default, a format or a remark, so that an
/// example can replace it.
fn is_plain_phrase(help: &str) -> bool {
    help.split(' ').count() <= 9
        && !help.contains([';', ':', '(', '['])
        && !help.contains("default")
}

/// Whether an argument needs no explanation: `TOPIC` is “The topic”, conditions have a table, and
/// the page explains defaults for all commands at once.
fn is_self_explanatory(name: &str, help: &str) -> bool {
    !name.starts_with('-')
        && (["N", "CONDITION"].contains(&name)
            || help.split(' ').count() <= 4
            || help.ends_with("the default is all"))
}

/// An option with its value, as the usage has it: `--jitter DURATION`.
fn option_usage<'a>(usage: &'a str, name: &'a str) -> &'a str {
    let is_full_name = |at: &usize| {
        !usage[at + name.len()..].starts_with(|next: char| next.is_alphanumeric() || next == '-')
    };
    let Some(at) = usage.match_indices(name).map(|(at, _)| at).find(is_full_name) else {
        return name;
    };
    let rest = &usage[at..];
    let end = if name.starts_with('-') {
        rest.find(['[', ']']).unwrap_or(rest.len())
    } else {
        name.len()
    };
    rest[..end].trim_end()
}

fn append_fmt(text: &mut String, part: std::fmt::Arguments<'_>) {
    text.write_fmt(part).expect("a string takes everything");
}

fn append_paragraph(text: &mut String, paragraph: &str) {
    append_fmt(
        text,
        format_args!("\n{}\n", textwrap::fill(paragraph, grouped_help::wrapping_options(120))),
    );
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
    let defaults: Vec<_> =
        argument.get_default_values().iter().map(|value| value.to_string_lossy()).collect();
    if !defaults.is_empty() && !argument.is_hide_default_value_set() {
        append_fmt(&mut meaning, format_args!(" [default: `{}`]", defaults.join(",")));
    }
    if let Some(variable) = argument.get_env() {
        append_fmt(&mut meaning, format_args!(" [env: `{}`]", variable.to_string_lossy()));
    }
    let values = argument.get_possible_values();
    if argument.get_action().takes_values() && !values.is_empty() {
        append_fmt(&mut meaning, format_args!("<br>{}", format_choices(&values)));
    }
    let heading = argument.get_help_heading().unwrap_or_default().to_owned();
    OptionDocRow { heading, name, meaning: escape_cell(&meaning) }
}

/// The values of an option, each with its meaning unless all meanings only repeat the names.
fn format_choices(values: &[PossibleValue]) -> String {
    let help =
        |value: &PossibleValue| value.get_help().map(ToString::to_string).unwrap_or_default();
    if values.iter().all(|value| help(value).split(' ').count() <= 2) {
        return format_code_list(
            &values.iter().map(|value| value.get_name().to_owned()).collect::<Vec<_>>(),
        );
    }
    values
        .iter()
        .map(|value| format!("`{}`: {}", value.get_name(), help(value)))
        .collect::<Vec<_>>()
        .join("<br>")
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
        for option in [
            "--bootstrap-server HOST:PORT",
            "--theme NAME",
            "--durability MODE",
            "--throttle SIZE/s",
        ] {
            assert_eq!(page.matches(&format!("{option}` |")).count(), 1, "{option}");
        }
    }

    #[test]
    fn every_command_and_option_of_the_language_is_named() {
        let page = render_page(&crate::cli::build_clap_command()).replace('\n', " ");
        for doc in command_docs() {
            assert!(page.contains(&format!("`{}", doc.name)), "{}", doc.name);
            for option in doc.arguments.iter().filter(|argument| argument.name.starts_with('-')) {
                assert!(page.contains(option.name.as_str()), "{} {}", doc.name, option.name);
            }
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
