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
/// The options that other tools accept before the command. Each takes a value.
const LEADING_OPTIONS: [&str; 7] =
    ["-b", "--bootstrap-server", "-c", "--cluster", "-o", "--output", "--socket"];
/// The verbs that kubectl writes before the noun.
const KUBECTL_VERBS: [&str; 6] = ["get", "list", "describe", "create", "alter", "delete"];

/// An option of another tool that has a fixed translation.
struct Replacement {
    /// The option of the other tool.
    foreign: &'static str,
    /// The replacement applies only to commands that have this option.
    requires: &'static str,
    /// Our option. `None` drops the foreign one, because it asks for our default.
    ours: Option<&'static str>,
}

const REPLACEMENTS: [Replacement; 9] = [
    Replacement { foreign: "--format", requires: "--output", ours: Some("--output") },
    Replacement { foreign: "--json", requires: "--output", ours: Some("--output=json") },
    Replacement { foreign: "-J", requires: "--output", ours: Some("--output=json") },
    Replacement { foreign: "--from-beginning", requires: "--from", ours: None },
    Replacement { foreign: "-e", requires: "--from", ours: None },
    Replacement { foreign: "--exclude-internal", requires: "--internal", ours: None },
    Replacement { foreign: "--to-earliest", requires: "--execute", ours: Some("--to=earliest") },
    Replacement { foreign: "--to-latest", requires: "--execute", ours: Some("--to=latest") },
    Replacement { foreign: "--to-offset", requires: "--execute", ours: Some("--to") },
];

/// Where the value of a foreign option goes when it becomes a positional argument. A group comes
/// before its topic, and the type of an entity before its name.
#[derive(Clone, Copy)]
enum Position {
    /// Before all other words.
    First,
    /// After all other words.
    Last,
    /// After all other words, with this resource type before it.
    LastWithType(&'static str),
}

/// Moves the command to the front: `-b HOST topics`, `-C -t orders`, `describe topic orders`.
pub(crate) fn with_command_first(mut words: Vec<String>) -> Vec<String> {
    let mut start = 0;
    while words.get(start).is_some_and(|word| LEADING_OPTIONS.contains(&word.as_str())) {
        start += 2;
    }

    if words.get(start).is_some_and(|word| !word.starts_with('-')) {
        words.rotate_left(start);
    } else if let Some((index, command)) = find_kcat_mode(&words) {
        words.remove(index);
        words.insert(0, command.to_owned());
    }

    if let [verb, noun, rest @ ..] = words.as_mut_slice()
        && KUBECTL_VERBS.contains(&verb.as_str())
        && !noun.starts_with('-')
    {
        // `get topics` lists them, and `get topic orders` describes one.
        if verb == "get" {
            let has_name = rest.first().is_some_and(|name| !name.starts_with('-'));
            *verb = if has_name { "describe" } else { "list" }.to_owned();
        }
        std::mem::swap(verb, noun);
    }
    words
}

/// The index of a word that selects a mode of kcat, and our command for that mode.
fn find_kcat_mode(words: &[String]) -> Option<(usize, &'static str)> {
    KCAT_MODES.iter().find_map(|(mode, command)| {
        let index = words.iter().position(|word| word == mode)?;
        Some((index, *command))
    })
}

/// Translates the words after the name of `command`. clap has to have built that command, so that
/// it has its global options.
pub(crate) fn translate(command: &Command, mut words: Vec<String>) -> Vec<String> {
    let Some(subcommand) = take_subcommand(command, &mut words) else {
        return translate_options(command, words);
    };

    let mut translated = vec![subcommand.get_name().to_owned()];
    translated.extend(translate(subcommand, words));
    translated
}

/// Removes the word that selects a subcommand, and returns that subcommand.
fn take_subcommand<'a>(command: &'a Command, words: &mut Vec<String>) -> Option<&'a Command> {
    // The command's own options may precede the subcommand.
    let mut index = 0;
    while let Some(word) = words.get(index) {
        match find_option(command, word) {
            Some(option) if needs_next_word(option, word) => index += 2,
            Some(_) => index += 1,
            None if word == "--json" => index += 1,
            None => break,
        }
    }

    match words.get(index) {
        Some(word) if !word.starts_with('-') => {
            let subcommand = command.find_subcommand(word)?;
            words.remove(index);
            Some(subcommand)
        }
        _ => take_implied_subcommand(command, words),
    }
}

/// The subcommand that an option such as `--create` names, or else one that only reads.
fn take_implied_subcommand<'a>(
    command: &'a Command,
    words: &mut Vec<String>,
) -> Option<&'a Command> {
    for (index, word) in words.iter().enumerate() {
        if let Some(subcommand) = subcommand_for_option(command, word) {
            words.remove(index);
            return Some(subcommand);
        }
    }

    let has_name =
        words.iter().any(|word| ["-t", "--topic", "-g", "--group"].contains(&word.as_str()));
    let choices = if has_name { ["describe", "list"] } else { ["list", "describe"] };
    let subcommand = choices.into_iter().find_map(|name| command.find_subcommand(name))?;
    let needs_name = subcommand.get_positionals().any(Arg::is_required_set);
    if needs_name && !has_name { None } else { Some(subcommand) }
}

/// The subcommand for an action of Kafka's scripts, such as `--create`.
fn subcommand_for_option<'a>(command: &'a Command, word: &str) -> Option<&'a Command> {
    match word.strip_prefix("--")? {
        "reset-offsets" => command.find_subcommand("reset"),
        name @ ("list" | "describe" | "create" | "alter" | "delete" | "add" | "remove") => {
            command.find_subcommand(name)
        }
        _ => None,
    }
}

/// Replaces the foreign options among the arguments of a command without subcommands. Unknown words
/// stay, so that clap reports them.
fn translate_options(command: &Command, words: Vec<String>) -> Vec<String> {
    let mut first = Vec::new();
    let mut kept = Vec::new();
    let mut last = Vec::new();

    let mut words = words.into_iter().peekable();
    while let Some(word) = words.next_if(|word| word != "--") {
        if let Some(option) = find_option(command, &word) {
            let value = if needs_next_word(option, &word) { words.next() } else { None };
            let is_kcat_offset = is_kcat_offset(command, &word, value.as_deref());
            kept.push(if is_kcat_offset { "--from".to_owned() } else { word });
            kept.extend(value);
            continue;
        }

        if let Some(replacement) = find_replacement(command, &word) {
            kept.extend(replacement.ours.map(str::to_owned));
            continue;
        }

        // What remains may be an option for one of our positional arguments.
        let (name, attached) = match word.split_once('=') {
            Some((name, value)) => (name, Some(value.to_owned())),
            None => (word.as_str(), None),
        };
        let Some(position) = positional_for_option(command, name) else {
            kept.push(word);
            continue;
        };
        let Some(mut value) = attached.or_else(|| words.next_if(|next| !next.starts_with('-')))
        else {
            kept.push(word);
            continue;
        };

        // Kafka's entity types are plurals.
        if name == "--entity-type" && value != "client-metrics" {
            value = value.trim_end_matches('s').to_owned();
        }
        match position {
            Position::First => first.push(value),
            Position::Last => last.push(value),
            Position::LastWithType(kind) => last.extend([kind.to_owned(), value]),
        }
    }

    // The words of one argument have to be adjacent.
    if takes(command, "ENTITY") {
        first.append(&mut last);
    }
    [first, kept, last, words.collect()].concat()
}

/// Whether an option and its value are kcat's `-o beginning`, and not our output format.
fn is_kcat_offset(command: &Command, option: &str, value: Option<&str>) -> bool {
    option == "-o"
        && find_option(command, "--from").is_some()
        && value.is_some_and(|value| value.parse::<ConsumeStartPosition>().is_ok())
}

fn find_replacement(command: &Command, word: &str) -> Option<&'static Replacement> {
    REPLACEMENTS.iter().find(|replacement| {
        replacement.foreign == word && find_option(command, replacement.requires).is_some()
    })
}

/// Where the value of a foreign option goes; `None` if the command has no argument for it.
fn positional_for_option(command: &Command, option: &str) -> Option<Position> {
    let takes_topic = takes(command, "TOPIC");
    let takes_group = takes(command, "GROUP");
    let takes_entity = takes(command, "ENTITY");
    let takes_resource = takes_entity || takes(command, "RESOURCE");

    Some(match option {
        "-t" | "--topic" if takes_topic && takes_group => Position::Last,
        "-t" | "--topic" if takes_topic => Position::First,
        "-t" | "--topic" if takes_resource => Position::LastWithType("topic"),
        "-g" | "--group" if takes_group => Position::First,
        "-g" | "--group" if takes_resource => Position::LastWithType("group"),
        "--broker" if takes_entity || takes(command, "BROKER") => Position::LastWithType("broker"),
        "--entity-type" if takes_entity => Position::First,
        "--entity-name" if takes_entity => Position::Last,
        _ => return None,
    })
}

/// Whether the command has a positional argument whose placeholder ends with `placeholder`.
fn takes(command: &Command, placeholder: &str) -> bool {
    let mut names = command.get_positionals().filter_map(Arg::get_value_names).flatten();
    names.any(|name| name.ends_with(placeholder))
}

/// Whether the value of an option is the next word, and not attached with `=`.
fn needs_next_word(option: &Arg, word: &str) -> bool {
    option.get_action().takes_values() && !word.contains('=')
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
