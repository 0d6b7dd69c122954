//! Translates the forms of Kafka's scripts, kcat and kubectl that an alias cannot express: an
//! option for a subcommand (`--list`) or for an argument (`--topic orders`), and another order of
//! words (`get topics`).
//!
//! Invariant: only a command line that does not parse is translated, so no valid one changes its
//! meaning.
//!
//! Not here: aliases of options (`common_flags`), and tips for what has no translation (`tips`).

pub mod tips;

use crate::values::ConsumeStartPosition;
use clap::{Arg, Command};

/// The hidden flag with which the shell's `produce` and `consume` learn that their first word came
/// from `--topic`, and so is no subcommand.
pub const TOPIC_MARKER: &str = "first-word-is-topic";

/// kcat's modes, and the commands for them.
const KCAT_MODES: [(&str, &str); 3] = [("-C", "consume"), ("-P", "produce"), ("-L", "topics")];
/// The options that other tools accept before the command. Each takes a value.
const LEADING_OPTIONS: [&str; 8] =
    ["-b", "--bootstrap-server", "-c", "--cluster", "-o", "--output", "--socket", "--data"];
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

const REPLACEMENTS: [Replacement; 11] = [
    Replacement { foreign: "-q", requires: "--names", ours: Some("--names") },
    Replacement { foreign: "--quiet", requires: "--names", ours: Some("--names") },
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

/// Translates a line into the forms of `grammar`. If that has global options, clap has to have
/// built it.
pub fn translate(grammar: &Command, words: Vec<String>) -> Vec<String> {
    translate_arguments(grammar, with_command_first(grammar, words))
}

/// Moves the command to the front: `-b HOST topics`, `-C -t orders`, `describe topic orders`.
pub fn with_command_first(grammar: &Command, mut words: Vec<String>) -> Vec<String> {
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
        && grammar.find_subcommand(&*noun).is_some_and(is_noun)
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

/// Whether only a subcommand can follow this command, and no argument.
fn is_noun(command: &Command) -> bool {
    command.has_subcommands() && command.get_positionals().next().is_none()
}

/// The index of a word that selects a mode of kcat, and our command for that mode.
fn find_kcat_mode(words: &[String]) -> Option<(usize, &'static str)> {
    KCAT_MODES.iter().find_map(|(mode, command)| {
        let index = words.iter().position(|word| word == mode)?;
        Some((index, *command))
    })
}

/// Translates the words after the name of `command`.
fn translate_arguments(command: &Command, mut words: Vec<String>) -> Vec<String> {
    let Some(subcommand) = take_subcommand(command, &mut words) else {
        return translate_options(command, words);
    };

    let mut translated = vec![subcommand.get_name().to_owned()];
    if subcommand.get_name() == "ctl" {
        // A whole line of the language follows.
        words = with_command_first(subcommand, words);
    }
    translated.extend(translate_arguments(subcommand, words));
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
        name @ ("list" | "describe" | "create" | "alter" | "delete" | "add" | "remove"
        | "delete-offsets") => command.find_subcommand(name),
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
        if is_kcat_offset(command, &word, words.peek().map(String::as_str)) {
            kept.push("--from".to_owned());
            kept.extend(words.next());
            continue;
        }

        // kubectl's `-o name` and kafkactl's `-o compact`.
        if ["-o", "--output"].contains(&word.as_str())
            && find_option(command, "--names").is_some()
            && words
                .next_if(|format| ["name", "names", "compact"].contains(&format.as_str()))
                .is_some()
        {
            kept.push("--names".to_owned());
            continue;
        }

        if let Some(option) = find_option(command, &word) {
            let value = if needs_next_word(option, &word) { words.next() } else { None };
            kept.push(word);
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
    // `consume --topic stop` names a topic, and not the subcommand.
    if first.first().is_some_and(|name| command.find_subcommand(name).is_some()) {
        kept.push("--".to_owned());
        kept.append(&mut first);
    }
    let marker = format!("--{TOPIC_MARKER}");
    if !first.is_empty() && find_option(command, &marker).is_some() {
        first.push(marker);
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
pub fn needs_next_word(option: &Arg, word: &str) -> bool {
    option.get_action().takes_values() && !word.contains('=')
}

/// The option that a word names: `-o`, `--output` or `--output=json`.
pub fn find_option<'a>(command: &'a Command, word: &str) -> Option<&'a Arg> {
    let name = word.split('=').next()?;
    command.get_arguments().find(|option| {
        let mut longs = option.get_all_aliases().into_iter().flatten().chain(option.get_long());
        let mut shorts =
            option.get_all_short_aliases().into_iter().flatten().chain(option.get_short());
        longs.any(|long| name.strip_prefix("--") == Some(long))
            || shorts.any(|short| name.chars().eq(['-', short]))
    })
}

#[cfg(test)]
mod tests {
    use crate::parse_line;

    #[test]
    fn the_language_reads_the_forms_of_other_tools() {
        for (foreign, ours) in [
            ("consume --topic orders --from-beginning", "consume orders"),
            ("-C -t orders -o -5 -e", "consume orders --from -5"),
            ("get topics", "topic list"),
            ("describe group billing", "group describe billing"),
            ("consumer-groups --list", "group list"),
            ("topics --create --topic orders", "topic create orders"),
            (
                "groups --reset-offsets --group billing --all-topics --to-earliest --dry-run",
                "group reset billing --all-topics --to earliest",
            ),
        ] {
            assert_eq!(parse_line(foreign), Ok(parse_line(ours).expect(ours)), "{foreign}");
        }
    }

    #[test]
    fn a_translation_invents_no_command() {
        for line in ["delete record", "create produce", "topics"] {
            assert!(parse_line(line).is_err(), "{line}");
        }
        assert_ne!(parse_line("consume --topic stop"), parse_line("consume stop"));
    }

    #[test]
    fn the_error_is_about_the_word_that_has_no_translation() {
        let error = parse_line("consume orders --from-beginning --nonsense").expect_err("unknown");
        assert!(error.to_string().contains("--nonsense"), "{error}");
    }
}
