//! Translates the forms of Kafka's scripts, kcat and kubectl that an alias cannot express: an
//! option for a subcommand (`--list`) or for an argument (`--topic orders`), and another order of
//! words (`get topics`).
//!
//! Invariant: only a command line that does not parse is translated, so no valid one changes its
//! meaning.
//!
//! Not here: aliases of options (`kafkarium_command::add_common_flags`), and tips for what has no
//! translation (`tips`).

use clap::{Arg, Command};
use kafkarium_command::values::ConsumeStartPosition;

/// kcat's modes, and the commands for them.
const KCAT_MODES: [(&str, &str); 3] = [("-C", "consume"), ("-P", "produce"), ("-L", "topics")];

/// An option of another tool, the option that a command needs for it, and the replacement. `None`:
/// it is the default.
const REPLACEMENTS: [(&str, &str, Option<&str>); 9] = [
    ("--format", "--output", Some("--output")),
    ("--json", "--output", Some("--output=json")),
    ("-J", "--output", Some("--output=json")),
    ("--from-beginning", "--from", None),
    ("-e", "--from", None),
    ("--exclude-internal", "--internal", None),
    ("--to-earliest", "--execute", Some("--to=earliest")),
    ("--to-latest", "--execute", Some("--to=latest")),
    ("--to-offset", "--execute", Some("--to")),
];

/// Moves the command to the front: `-b HOST topics`, `-C -t orders`, `describe topic orders`.
pub(super) fn with_command_first(mut words: Vec<String>) -> Vec<String> {
    let mut start = 0;
    let is_shared = |word: &String| {
        ["-b", "--bootstrap-server", "-c", "--cluster", "-o", "--output", "--socket"]
            .contains(&word.as_str())
    };
    while words.get(start).is_some_and(is_shared) {
        start += 2;
    }
    if words.get(start).is_some_and(|word| !word.starts_with('-')) {
        words.rotate_left(start);
    } else if let Some((at, name)) = KCAT_MODES
        .iter()
        .find_map(|(mode, name)| Some((words.iter().position(|word| word == mode)?, name)))
    {
        words.remove(at);
        words.insert(0, (*name).to_owned());
    }
    if let [verb, noun, rest @ ..] = words.as_mut_slice()
        && ["get", "list", "describe", "create", "alter", "delete"].contains(&verb.as_str())
        && !noun.starts_with('-')
    {
        if verb == "get" {
            let has_name = rest.first().is_some_and(|name| !name.starts_with('-'));
            *verb = if has_name { "describe" } else { "list" }.to_owned();
        }
        std::mem::swap(verb, noun);
    }
    words
}

/// Translates the words after the name of `command`, which is built, so that it has its global
/// options.
pub(super) fn translate(command: &Command, mut words: Vec<String>) -> Vec<String> {
    let mut at = 0;
    while let Some(word) = words.get(at) {
        match find_option(command, word) {
            Some(option) => {
                at += 1 + usize::from(option.get_action().takes_values() && !word.contains('='))
            }
            None if word == "--json" => at += 1,
            None => break,
        }
    }
    let named = words.get(at).and_then(|word| command.find_subcommand(word));
    let subcommand = match named {
        Some(_) => {
            words.remove(at);
            named
        }
        None if words.get(at).is_none_or(|word| word.starts_with('-')) => {
            take_implied_subcommand(command, &mut words)
        }
        None => None,
    };
    match subcommand {
        Some(subcommand) => {
            [vec![subcommand.get_name().to_owned()], translate(subcommand, words)].concat()
        }
        None => translate_options(command, words),
    }
}

/// The subcommand that an option such as `--create` names, or else one that only reads.
fn take_implied_subcommand<'a>(
    command: &'a Command,
    words: &mut Vec<String>,
) -> Option<&'a Command> {
    let named_by = |word: &str| match word.strip_prefix("--")? {
        "reset-offsets" => command.find_subcommand("reset"),
        name @ ("list" | "describe" | "create" | "alter" | "delete" | "add" | "remove") => {
            command.find_subcommand(name)
        }
        _ => None,
    };
    if let Some((at, named)) =
        words.iter().enumerate().find_map(|(at, word)| Some((at, named_by(word)?)))
    {
        words.remove(at);
        return Some(named);
    }
    let has_name =
        words.iter().any(|word| ["-t", "--topic", "-g", "--group"].contains(&word.as_str()));
    let choices = if has_name { ["describe", "list"] } else { ["list", "describe"] };
    let is_complete =
        |found: &&Command| has_name || !found.get_positionals().any(Arg::is_required_set);
    choices.into_iter().find_map(|name| command.find_subcommand(name)).filter(is_complete)
}

fn translate_options(command: &Command, words: Vec<String>) -> Vec<String> {
    // A group comes before its topic, and the type of an entity before its name.
    let mut first = Vec::new();
    let mut kept = Vec::new();
    let mut last = Vec::new();
    let has = |option| find_option(command, option).is_some();
    let takes = |kind| {
        let mut names = command.get_positionals().filter_map(Arg::get_value_names).flatten();
        names.any(|name| name.ends_with::<&str>(kind))
    };
    let mut words = words.into_iter().peekable();
    while let Some(word) = words.next_if(|word| word != "--") {
        if let Some(option) = find_option(command, &word) {
            let value =
                words.next_if(|_| option.get_action().takes_values() && !word.contains('='));
            // kcat's `-o beginning`.
            let is_position =
                value.as_ref().is_some_and(|value| value.parse::<ConsumeStartPosition>().is_ok());
            kept.push(if word == "-o" && is_position && has("--from") {
                "--from".to_owned()
            } else {
                word
            });
            kept.extend(value);
            continue;
        }
        if let Some((.., ours)) =
            REPLACEMENTS.iter().find(|(theirs, needed, _)| *theirs == word && has(*needed))
        {
            kept.extend(ours.map(str::to_owned));
            continue;
        }
        let (name, attached) =
            word.split_once('=').map_or((word.as_str(), None), |(name, value)| (name, Some(value)));
        let (place, kind) = match name {
            "-t" | "--topic" if takes("TOPIC") => {
                (if takes("GROUP") { &mut last } else { &mut first }, None)
            }
            "-g" | "--group" if takes("GROUP") => (&mut first, None),
            "-t" | "--topic" if takes("ENTITY") || takes("RESOURCE") => (&mut last, Some("topic")),
            "-g" | "--group" if takes("ENTITY") || takes("RESOURCE") => (&mut last, Some("group")),
            "--broker" if takes("ENTITY") || takes("BROKER") => (&mut last, Some("broker")),
            "--entity-type" if takes("ENTITY") => (&mut first, None),
            "--entity-name" if takes("ENTITY") => (&mut last, None),
            _ => {
                kept.push(word);
                continue;
            }
        };
        match attached.map(str::to_owned).or_else(|| words.next_if(|value| !value.starts_with('-')))
        {
            Some(value) if name == "--entity-type" && value != "client-metrics" => {
                place.push(value.trim_end_matches('s').to_owned());
            }
            Some(value) => place.extend(kind.map(str::to_owned).into_iter().chain([value])),
            None => kept.push(word),
        }
    }
    // The words of one argument have to be adjacent.
    if takes("ENTITY") {
        first.append(&mut last);
    }
    [first, kept, last, words.collect()].concat()
}

/// The option that a word names: `-o`, `--output` or `--output=json`.
fn find_option<'a>(command: &'a Command, word: &str) -> Option<&'a Arg> {
    let name = word.split('=').next()?;
    command.get_arguments().find(|option| {
        let mut longs = option.get_all_aliases().into_iter().flatten().chain(option.get_long());
        let mut shorts =
            option.get_all_short_aliases().into_iter().flatten().chain(option.get_short());
        longs.any(|long| name.strip_prefix("--") == Some(long))
            || shorts.any(|short| name.chars().eq(['-', short]))
    })
}
