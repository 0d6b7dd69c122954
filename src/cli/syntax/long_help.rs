//! What `--help` has below the options of each command: the shape of its JSON, and the example of
//! `-h` if it has no examples of its own.

use super::short_help::find_example;
use clap::Command;
use kafkarium_command::{CommandDoc, command_docs};

/// Adds both to all commands of the program.
pub(crate) fn extend(program: Command) -> Command {
    let docs = command_docs();
    program.mut_subcommands(|command| extend_command(command, "", false, &docs))
}

/// `parent` is the path of the command above it, and `has_output` whether that has `--output`.
fn extend_command(
    command: Command,
    parent: &str,
    has_output: bool,
    docs: &[CommandDoc],
) -> Command {
    let path = format!("{parent} {}", command.get_name()).trim_start().to_owned();
    let has_output =
        has_output || command.get_arguments().any(|option| option.get_long() == Some("output"));
    let own = command.get_after_long_help().or(command.get_after_help());
    let mut paragraphs = Vec::from_iter(own.map(ToString::to_string));

    if let Some(example) = find_example(&command, &path, docs)
        && !paragraphs.iter().any(|text| text.contains(&format!("kafkarium {example}")))
    {
        paragraphs.push(format!("Example:\n  kafkarium {example}"));
    }
    if has_output && !command.is_subcommand_required_set() {
        paragraphs.extend(json_shape(&path));
    }

    command
        .after_long_help(paragraphs.join("\n\n"))
        .mut_subcommands(|below| extend_command(below, &path, has_output, docs))
}

/// The sentence about the JSON of a command; `None` if its option describes that.
fn json_shape(path: &str) -> Option<String> {
    const ENVELOPE: &str = "one object with ok, text, data and exit_code";
    const LINES: &str = "one JSON object per line";
    const ARRAY: &str = "one JSON array";
    const OBJECT: &str = "one JSON object";

    let (shape, is_wrapped_for_host) = match path.split_once(' ').unwrap_or((path, "")) {
        ("sql" | "serve" | "up", _) | ("clusters", "add" | "remove") => return None,
        ("attach" | "clusters" | "lessons" | "copy" | "resend", _) | ("group", "export") => {
            (LINES, false)
        }
        ("produce" | "consume", _) => (LINES, true),
        ("schemas", "list") => (LINES, false),
        ("schemas" | "check", _) => (OBJECT, false),
        ("ctl" | "broker", _) | ("users", "lock" | "password" | "restore") => (ENVELOPE, false),
        (_, "list") | ("config", "describe") => (ARRAY, true),
        (_, "delete") => ("one JSON object, or an array of them for several names", true),
        (
            "topics" | "group" | "config" | "spread" | "drain" | "reassign" | "elect" | "quorum"
            | "transaction" | "acls" | "users" | "quotas" | "status",
            _,
        ) => (OBJECT, true),
        _ => (ENVELOPE, false),
    };

    let mut sentence = format!("--output json prints {shape}.");
    if is_wrapped_for_host {
        sentence += &format!(" Through a control socket (--socket, --data) it prints {ENVELOPE}.");
    }
    Some(sentence)
}
