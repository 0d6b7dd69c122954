//! Adds a command that works to the error of a command line.
//!
//! Not here: the forms of other tools that work (`habits`).

use clap::error::{ContextKind, ContextValue, ErrorKind};
use kafkarium_command::CommandParseError;
use std::error::Error;
use std::num::ParseIntError;

/// A command, the starts of words that other tools take there, and the command line for their
/// purpose.
const TIPS: &[(&str, &[&str], &str)] = &[
    ("consume", &["--property", "--formatter", "%", "-K"], "consume TOPIC --with key,offset"),
    ("consume", &["--isolation-level"], "consume TOPIC --read-committed"),
    ("consume", &["--tail", "--last"], "consume TOPIC --from -10"),
    ("consume", &["--timeout"], "consume TOPIC --within 1m"),
    ("consume", &["--to", "--end", "--before"], "consume TOPIC --until 5m"),
    ("produce", &["--property", "--reader-property"], "produce TOPIC --key-separator :"),
    ("produce", &["-f", "-l"], "produce TOPIC --file FILE"),
    (
        "produce",
        &["--throughput", "--record-size"],
        "produce TOPIC --count 10 --size 100 --rate 100/s",
    ),
    ("topics", &["--under-", "--unavailable-"], "status --why"),
    ("topics", &["--zookeeper"], "topics list -b HOST:PORT"),
    ("topics", &["<TOPIC>"], "topics list"),
    ("group", &["--all-groups", "<GROUP>"], "group list"),
    ("group", &["--members", "--state", "--offsets"], "group describe GROUP"),
    ("group", &["--topic"], "group delete-offsets GROUP TOPIC"),
    ("group", &["--by-duration", "--to-datetime"], "group reset GROUP TOPIC --to 5m"),
    ("produce", &["--max", "--limit"], "produce TOPIC -n 10"),
    ("logs", &["logs"], "consume TOPIC"),
    ("tail", &["tail"], "consume TOPIC --from -10"),
    ("lag", &["lag"], "group describe GROUP"),
    ("cluster-info", &["cluster-info"], "status"),
    ("version", &["version"], "--version"),
];

/// Replaces clap's tip for `words`, which follow the program's name.
pub(crate) fn with_tip(mut error: clap::Error, words: &[String]) -> clap::Error {
    let wrong = error.get(ContextKind::InvalidArg).or(error.get(ContextKind::InvalidSubcommand));
    let (Some(wrong), Some(verb)) = (wrong.map(ToString::to_string), words.first()) else {
        return error;
    };

    remove_guessed_deletions(&mut error, &wrong);
    if let Some(advice) = advice_for(&error, verb, &wrong) {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![advice.into()]));
        return error;
    }

    let listed = TIPS.iter().find(|(name, starts, _)| {
        // Only a deletion is pointed to a command that deletes.
        let applies = starts[0] != "--topic" || words.get(1).is_some_and(|word| word == "delete");
        applies && name == verb && starts.iter().any(|start| wrong.starts_with(start))
    });
    let line = match (listed, kafkarium_command::parse_words(words)) {
        (Some((.., line)), _) => {
            error.remove(ContextKind::SuggestedArg);
            error.remove(ContextKind::SuggestedSubcommand);
            (*line).to_owned()
        }
        (None, Err(CommandParseError::UnknownCommand { nearest, .. }))
            if error.kind() == ErrorKind::InvalidSubcommand && !nearest.is_empty() =>
        {
            nearest
        }
        _ => {
            // clap advises `--` before an unknown option. That helps only a value, such as SQL that
            // starts with a comment.
            if error.kind() == ErrorKind::UnknownArgument && !wrong.contains(char::is_whitespace) {
                error.remove(ContextKind::Suggested);
            }
            return error;
        }
    };

    error.insert(
        ContextKind::Suggested,
        ContextValue::StyledStrs(vec![format!("try `kafkarium {line}`").into()]),
    );
    error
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
fn advice_for(error: &clap::Error, verb: &str, wrong: &str) -> Option<String> {
    let other = error.get(ContextKind::PriorArg).map(ToString::to_string).unwrap_or_default();
    let names = |option| wrong.contains(option) || other.contains(option);
    let value = error.get(ContextKind::InvalidValue).map(ToString::to_string).unwrap_or_default();
    let is_word = wrong.starts_with(|first: char| !"-%".contains(first));

    Some(
        match (error.kind(), verb) {
            _ if error.source().is_some_and(|cause| cause.is::<ParseIntError>()) => {
                "write a whole number, without a unit"
            }
            (ErrorKind::UnknownArgument, "produce") if is_word => {
                "write the record after --value, or pipe it into the command"
            }
            (ErrorKind::UnknownArgument, "consume") if is_word => {
                "consume reads one topic; `kafkarium sql` can read several"
            }
            (ErrorKind::ArgumentConflict, "consume") if names("--group") && names("--from") => {
                kafkarium_command::GROUP_START_ADVICE
            }
            (_, "consume") if names("--output") || names("--from") => {
                return kcat_offset_advice(&value);
            }
            _ => return None,
        }
        .to_owned(),
    )
}

/// The options for a value of kcat's `-o` that has no translation.
fn kcat_offset_advice(value: &str) -> Option<String> {
    let options = match value.split_once('@') {
        Some(("s", time)) => format!("--from {}", time_argument(time)),
        Some(("e", time)) => format!("--until {}", time_argument(time)),
        None if value == "stored" => "--group GROUP".to_owned(),
        _ => return None,
    };
    Some(format!("try `kafkarium consume TOPIC {options}`"))
}

/// kcat's milliseconds since 1970 as a time, or an example if they are none.
fn time_argument(epoch_ms: &str) -> String {
    let time = epoch_ms.parse().ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.map_or_else(|| "5m".to_owned(), |time| time.to_string())
}
