//! Adds a command that works to the error of a command line, in the shell and in the language.
//!
//! Not here: the forms of other tools that work (`habits`).

use crate::help::COMMAND_TREE;
use crate::{CommandParseError, Entrance, GROUP_START_ADVICE, parse_words};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use std::error::Error;
use std::num::ParseIntError;

/// A command, the starts of words that other tools take there, and the command line for their
/// purpose.
type Tip = (&'static str, &'static [&'static str], &'static str);

const TIPS: &[Tip] = &[
    ("consume", &["--isolation-level"], "consume TOPIC --read-committed"),
    ("consume", &["--tail", "--last"], "consume TOPIC --from -10"),
    ("consume", &["--timeout"], "consume TOPIC --within 1m"),
    ("consume", &["--to", "--end", "--before"], "consume TOPIC --until 5m"),
    (
        "produce",
        &["--throughput", "--record-size"],
        "produce TOPIC --count 10 --size 100 --rate 100/s",
    ),
    ("topic", &["--under-", "--unavailable-"], "status --why"),
    ("topic", &["<TOPIC>"], "topics list"),
    ("group", &["--all-groups", "<GROUP>"], "group list"),
    ("group", &["--members", "--state", "--offsets"], "group describe GROUP"),
    ("group", &["--topic"], "group delete-offsets GROUP TOPIC"),
    ("group", &["--by-duration", "--to-datetime"], "group reset GROUP TOPIC --to 5m"),
    ("produce", &["--max", "--limit"], "produce TOPIC -n 10"),
    ("logs", &["logs"], "consume TOPIC"),
    ("tail", &["tail"], "consume TOPIC --from -10"),
    ("lag", &["lag"], "group describe GROUP"),
    ("cluster-info", &["cluster-info"], "status"),
];

/// The tips with options that only the shell has.
const SHELL_TIPS: &[Tip] = &[
    ("consume", &["--property", "--formatter", "%", "-K"], "consume TOPIC --with key,offset"),
    ("produce", &["--property", "--reader-property"], "produce TOPIC --key-separator :"),
    ("produce", &["-f", "-l"], "produce TOPIC --file FILE"),
    ("topic", &["--zookeeper"], "topics list -b HOST:PORT"),
    ("version", &["version"], "--version"),
];

/// Replaces clap's tip for `words`, which begin with the command.
pub fn with_tip(error: clap::Error, words: &[String], entrance: Entrance) -> clap::Error {
    let Some(verb) = words.first().map(|word| command_name(word)) else { return error };
    let mut error = without_false_subcommand(error, verb);
    let wrong = error.get(ContextKind::InvalidArg).or(error.get(ContextKind::InvalidSubcommand));
    let Some(wrong) = wrong.map(ToString::to_string) else { return error };

    remove_guessed_deletions(&mut error, &wrong);
    let tip = if let Some(advice) = advice_for(&error, verb, &wrong, entrance) {
        error.remove(ContextKind::SuggestedArg);
        advice
    } else if let Some(line) = listed_line(words, &wrong, entrance) {
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::SuggestedSubcommand);
        format!("try `{line}`")
    } else if error.kind() == ErrorKind::InvalidSubcommand
        && let Err(CommandParseError::UnknownCommand { nearest, .. }) = parse_words(words)
        && !nearest.is_empty()
    {
        format!("try `{}`", as_typed(&nearest, entrance))
    } else {
        // clap advises `--` before an unknown option. That helps only a value, such as SQL that
        // starts with a comment.
        if error.kind() == ErrorKind::UnknownArgument && !wrong.contains(char::is_whitespace) {
            error.remove(ContextKind::Suggested);
        }
        return error;
    };

    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    error
}

/// The name that the language has for a command or its alias.
fn command_name(word: &str) -> &str {
    COMMAND_TREE.find_subcommand(word).map_or(word, clap::Command::get_name)
}

/// A command line as a user types it at an entrance.
fn as_typed(line: &str, entrance: Entrance) -> String {
    match entrance {
        Entrance::Language => line.to_owned(),
        Entrance::Shell | Entrance::ShellToHost => format!("kafkarium {line}"),
    }
}

/// The command line that the tables have for the `wrong` one of `words`.
pub(crate) fn listed_line(words: &[String], wrong: &str, entrance: Entrance) -> Option<String> {
    let verb = command_name(words.first()?);
    let applies = |(name, starts, _): &&Tip| {
        // Only a deletion is pointed to a command that deletes.
        let is_wanted = starts[0] != "--topic" || words.get(1).is_some_and(|word| word == "delete");
        is_wanted && *name == verb && starts.iter().any(|start| wrong.starts_with(start))
    };

    if let Some((.., line)) = TIPS.iter().find(applies) {
        return Some(as_typed(line, entrance));
    }
    SHELL_TIPS.iter().find(applies).map(|(.., line)| as_typed(line, Entrance::Shell))
}

/// Corrects clap, which takes any word after the topic of `produce` or `consume` for a subcommand.
fn without_false_subcommand(mut error: clap::Error, verb: &str) -> clap::Error {
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else {
        return error;
    };
    let subcommand = COMMAND_TREE.find_subcommand(verb).and_then(|verb| verb.find_subcommand(word));
    if error.kind() != ErrorKind::ArgumentConflict || subcommand.is_some() {
        return error;
    }

    let mut unexpected = clap::Error::new(ErrorKind::UnknownArgument);
    unexpected.insert(ContextKind::InvalidArg, ContextValue::String(word.clone()));
    if let Some(usage) = error.remove(ContextKind::Usage) {
        unexpected.insert(ContextKind::Usage, usage);
    }
    unexpected
}

/// Removes the deletions from the subcommands that clap finds similar: for it, `rm` resembles
/// `trim-prefix`.
fn remove_guessed_deletions(error: &mut clap::Error, typed: &str) {
    let mut similar = match error.remove(ContextKind::SuggestedSubcommand) {
        Some(ContextValue::Strings(names)) => names,
        Some(ContextValue::String(name)) => vec![name],
        _ => return,
    };

    similar.retain(|name| CommandParseError::may_suggest(typed, name));
    if similar.is_empty() {
        // clap would leave a blank line for its empty list of further tips.
        error.remove(ContextKind::Suggested);
    } else {
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(similar));
    }
}

/// A sentence for the errors that clap does not explain. `wrong` is the argument that it names.
fn advice_for(error: &clap::Error, verb: &str, wrong: &str, entrance: Entrance) -> Option<String> {
    let other = error.get(ContextKind::PriorArg).map(ToString::to_string).unwrap_or_default();
    let names = |option| wrong.contains(option) || other.contains(option);
    let value = error.get(ContextKind::InvalidValue).map(ToString::to_string).unwrap_or_default();
    let is_word = wrong.starts_with(|first: char| !"-%".contains(first));

    Some(
        match (error.kind(), verb) {
            _ if error.source().is_some_and(|cause| cause.is::<ParseIntError>()) => {
                "write a whole number, without a unit"
            }
            (ErrorKind::UnknownArgument, "produce") if is_word => match entrance {
                Entrance::Shell => "write the record after --value, or pipe it into the command",
                _ => "write the record after --value",
            },
            (ErrorKind::UnknownArgument, "consume") if is_word => {
                let sql = as_typed("sql", entrance);
                return Some(format!("consume reads one topic; `{sql}` can read several"));
            }
            (ErrorKind::UnknownArgument, "consume") if names("--members") => {
                let line = as_typed("consume TOPIC --group GROUP --name NAME", entrance);
                return Some(format!("each consumer is one member: run `{line}` with each name"));
            }
            (ErrorKind::ArgumentConflict, "consume") if names("--group") && names("--from") => {
                GROUP_START_ADVICE
            }
            (_, "consume") if names("--output") || names("--from") => {
                return kcat_offset_advice(&value, entrance);
            }
            _ => return None,
        }
        .to_owned(),
    )
}

/// The options for a value of kcat's `-o` that has no translation.
fn kcat_offset_advice(value: &str, entrance: Entrance) -> Option<String> {
    let options = match value.split_once('@') {
        Some(("s", time)) => format!("--from {}", time_argument(time)),
        Some(("e", time)) => format!("--until {}", time_argument(time)),
        None if value == "stored" => "--group GROUP".to_owned(),
        _ => return None,
    };
    Some(format!("try `{} {options}`", as_typed("consume TOPIC", entrance)))
}

/// kcat's milliseconds since 1970 as a time, or an example if they are none.
fn time_argument(epoch_ms: &str) -> String {
    let time = epoch_ms.parse().ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.map_or_else(|| "5m".to_owned(), |time| time.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse_line;

    #[test]
    fn only_the_tips_for_the_shell_are_no_commands_of_the_language() {
        for (.., line) in TIPS {
            assert!(parse_line(line).is_ok(), "{line}");
        }
        for (.., line) in SHELL_TIPS {
            assert!(parse_line(line).is_err(), "{line}");
        }
    }

    #[test]
    fn the_language_has_the_tips_of_the_shell() {
        for (line, end) in [
            ("produce orders hello", "argument 'hello' found; write the record after --value"),
            ("produce orders --key a hello", "write the record after --value"),
            ("consume orders prices", "consume reads one topic; `sql` can read several"),
            ("consume orders --tail 5", "try `consume TOPIC --from -10`"),
            ("consume orders --members 2", "--group GROUP --name NAME` with each name"),
            ("wait healthy", "when every replica is in sync, or offline = 0"),
            ("consume orders --folow", "a similar argument exists: '--follow'"),
            ("consume orders --from e@0", "try `consume TOPIC --until 1970-01-01T00:00:00Z`"),
            ("consume orders --group a --from 0", GROUP_START_ADVICE),
            ("consume orders --bogus", "unexpected argument '--bogus' found"),
            ("produce orders -f orders.txt", "try `kafkarium produce TOPIC --file FILE`"),
            ("consumer-groups describe", "try `group list`"),
            ("describe topic", "try `topics list`"),
            ("tail orders", "did you mean `consume TOPIC --from -10`?"),
        ] {
            let error = parse_line(line).expect_err(line).to_string();
            assert!(error.ends_with(end), "{line}: {error}");
        }
    }
}
