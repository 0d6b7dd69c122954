//! Parses a line or a list of words into a [`Command`].
//!
//! Invariants: a line is split as in a POSIX shell (quotes, backslashes, comments after `#`). The
//! error for an unknown command suggests the most similar one, or else lists all. An error is one
//! sentence, with the shell's tips, and with the usage if it helps.
//!
//! Not here: the commands.

use super::habits::tips;
use super::help::{COMMAND_TREE, build_grammar, command_names};
use super::pasted_text::explain_pasted_text;
use super::{BrokerSelector, Command, Entrance, habits};
use clap::FromArgMatches;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use kafkarium_base::secrets;
use kafkarium_base::spelling::{edits_within, typo_count};
use std::str::FromStr;
use std::sync::{LazyLock, Mutex, PoisonError};

/// Why a line cannot be parsed as a command.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommandParseError {
    /// The line is empty.
    #[error("no command")]
    Empty,
    /// A quote is not closed.
    #[error("a quote is not closed")]
    UnclosedQuote,
    /// The line has something that an editor or a web page has added, which the text names.
    #[error("{0}")]
    PastedText(String),
    /// The requested help text.
    #[error("{0}")]
    Help(String),
    /// There is no command of this name.
    #[error("no such command `{verb}`: {}", unknown_command_hint(verb, nearest))]
    UnknownCommand {
        /// The typed command.
        verb: String,
        /// The command or line that is probably meant; empty if there is none.
        nearest: String,
    },
    /// The command exists, and its arguments are wrong.
    #[error("{reason}")]
    Usage {
        /// What is wrong, in a sentence.
        reason: String,
        /// The usage: `kill <BROKER>...`. Empty if it does not help.
        usage: String,
    },
}

/// What to write in place of `--from` for a consumer in a group.
pub const GROUP_START_ADVICE: &str = "a group starts at its committed offsets, which `group reset` \
                                      moves; without any, `--reset earliest` or `--reset latest` \
                                      decides";

/// The last words of the commands that delete data or can lose it, in the language and the shell.
const DELETING_VERBS: &[&str] = &[
    "abort",
    "corrupt",
    "delete",
    "delete-offsets",
    "delete-records",
    "empty",
    "powerloss",
    "remove",
    "reset",
    "rm",
    "unclean",
    "wipe",
];
/// In a shorter verb, one wrong letter often makes another word: `pipe` is no `wipe`.
const UNMISTAKABLE_LETTERS_MIN: usize = 6;

impl CommandParseError {
    /// Whether a tip may propose `verb` for a word that resembles it. For a deletion that is not
    /// enough: the user has to have typed it, with at most one slip in a long word.
    pub fn may_suggest(typed: &str, verb: &str) -> bool {
        let edits_max = usize::from(verb.len() >= UNMISTAKABLE_LETTERS_MIN);
        !DELETING_VERBS.contains(&verb) || edits_within(typed, verb, edits_max).is_some()
    }

    /// The error that names what an editor or a web page has added to the line, or else this one.
    fn or_pasted_text(self, line: &str) -> CommandParseError {
        if matches!(self, CommandParseError::Help(_)) {
            return self;
        }
        explain_pasted_text(line, &self.to_string()).map_or(self, CommandParseError::PastedText)
    }
}

/// Splits a line into words.
pub fn split_words(line: &str) -> Result<Vec<String>, CommandParseError> {
    shlex::split(line).ok_or_else(|| CommandParseError::UnclosedQuote.or_pasted_text(line))
}

/// Parses one line.
pub fn parse_line(line: &str) -> Result<Command, CommandParseError> {
    parse_words(&split_words(line)?)
}

/// Parses the words of one command, which may have the form of another tool.
pub fn parse_words(words: &[String]) -> Result<Command, CommandParseError> {
    // A backslash that is left in a word was quoted, and continues nothing.
    match_or_translate(words)
        .map_err(|error| error.or_pasted_text(words.join(" ").trim_end_matches('\\')))
}

fn match_or_translate(words: &[String]) -> Result<Command, CommandParseError> {
    if words.is_empty() {
        return Err(CommandParseError::Empty);
    }
    // Built once: that takes a hundred times as long as to parse a line.
    // Not `parking_lot`, which would add its queues of waiting threads to the page.
    static GRAMMAR: LazyLock<Mutex<clap::Command>> = LazyLock::new(|| Mutex::new(build_grammar()));
    let grammar = &mut *GRAMMAR.lock().unwrap_or_else(PoisonError::into_inner);
    let error = match match_command(grammar, words) {
        Ok(command) => return Ok(command),
        Err(error) => error,
    };

    // A single word, such as `topics`, asks for help or opens a screen of the console.
    if !error.use_stderr() || words.len() == 1 {
        return Err(from_clap_error(error, words, grammar));
    }
    let translated = habits::translate(grammar, words.to_vec());
    match_command(grammar, &translated).map_err(|of_translation| {
        let has_found_command = error.kind() == ErrorKind::InvalidSubcommand
            && of_translation.kind() != ErrorKind::InvalidSubcommand;
        if has_found_command || error.kind() == ErrorKind::UnknownArgument {
            from_clap_error(of_translation, &translated, grammar)
        } else {
            from_clap_error(error, words, grammar)
        }
    })
}

fn match_command(grammar: &mut clap::Command, words: &[String]) -> Result<Command, clap::Error> {
    let matches = grammar.try_get_matches_from_mut(words)?;
    let mut command = Command::from_arg_matches(&matches).map_err(|error| error.format(grammar))?;
    command.split_setting_lists();
    Ok(command)
}

/// Returns the line without the values of a broker's secret settings, for a history, a recording or
/// a saved lesson.
pub fn redact_line(line: &str) -> String {
    let Ok(command) = parse_line(line) else {
        // A line with a mistyped command may still contain a password.
        let secret = ["password=", "jaas.config=", "keystore.key=", "secret="]
            .iter()
            .filter_map(|name| line.find(name).map(|at| at + name.len()));
        return secret.min().map_or_else(
            || line.to_owned(),
            |end| format!("{}{}", &line[..end], secrets::HIDDEN_VALUE),
        );
    };
    let hidden = command.clone().redacted();
    if hidden == command { line.to_owned() } else { hidden.to_string() }
}

impl FromStr for Command {
    type Err = CommandParseError;
    fn from_str(line: &str) -> Result<Command, CommandParseError> {
        parse_line(line)
    }
}

/// Turns clap's error into ours.
fn from_clap_error(
    error: clap::Error,
    words: &[String],
    grammar: &clap::Command,
) -> CommandParseError {
    match error.kind() {
        ErrorKind::DisplayHelp
        | ErrorKind::DisplayVersion
        | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            CommandParseError::Help(error.render().to_string().trim_end().to_owned())
        }
        ErrorKind::InvalidSubcommand => {
            let typed = match error.get(ContextKind::InvalidSubcommand) {
                Some(ContextValue::String(verb)) => verb.clone(),
                _ => words[0].clone(),
            };

            // The unknown word may follow known ones, as in `topic creat`.
            let noun: Vec<&str> =
                words.iter().map(String::as_str).take_while(|word| *word != typed).collect();
            let verb = noun.iter().copied().chain([typed.as_str()]).collect::<Vec<_>>().join(" ");
            let rest = words.get(noun.len() + 1..).unwrap_or_default();

            let nearest = match verb.as_str() {
                "isolate" | "link isolate" => isolation_line(rest),
                _ => tips::listed_line(words, &verb, Entrance::Language).unwrap_or_else(|| {
                    nearest_command(&verb, rest.first().map(String::as_str), grammar)
                }),
            };
            CommandParseError::UnknownCommand { nearest, verb }
        }
        _ => {
            // The first paragraph of clap's message is the reason.
            let text = tips::with_tip(error, words, Entrance::Language).render().to_string();
            let (reason, rest) = text.split_once("\n\n").unwrap_or((&text, ""));
            let labelled = |label: &'static str| {
                rest.lines().filter_map(move |line| line.trim().strip_prefix(label))
            };

            let reason = join_lines(reason.trim().trim_start_matches("error: "));
            let clauses = Vec::from_iter([reason.as_str()].into_iter().chain(labelled("tip: ")));
            // The usage of the whole language names no argument.
            let usage = labelled("Usage: ").find(|usage| !usage.starts_with(grammar.get_name()));
            CommandParseError::Usage {
                reason: clauses.join("; "),
                usage: usage.unwrap_or_default().to_owned(),
            }
        }
    }
}

/// The line that cuts the brokers in `words` off from all other nodes.
fn isolation_line(words: &[String]) -> String {
    match words.join(" ").parse::<BrokerSelector>() {
        Ok(brokers) => format!("link cut {brokers} nodes"),
        Err(_) => "link cut BROKER nodes".to_owned(),
    }
}

/// Joins the lines of an error message into one.
fn join_lines(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The words that other tools use for a command, by the command's last word.
const SYNONYMS: &[(&str, &[&str])] = &[
    ("alter", &["change", "edit", "modify", "set", "update"]),
    ("create", &["add", "make", "new"]),
    ("delete", &["destroy", "drop", "remove"]),
    ("describe", &["get", "info", "inspect", "show", "status"]),
    ("config alter", &["set"]),
    ("drain", &["decommission", "demote", "evacuate"]),
    ("heal", &["fix", "repair"]),
    ("reassign start", &["move"]),
    ("restart", &["rolling", "rolling-restart"]),
    ("run", &["sleep"]),
    ("spread", &["balance", "rebalance", "redistribute"]),
    ("remove", &["decommission", "delete", "drop"]),
];

/// The hint in the error for an unknown command.
fn unknown_command_hint(verb: &str, nearest: &str) -> String {
    if !nearest.is_empty() {
        return format!("did you mean `{nearest}`?");
    }
    let noun = verb.split_once(' ').map_or("", |(noun, _)| noun);
    let Some(found) = COMMAND_TREE.find_subcommand(noun) else {
        return "`help` lists them".to_owned();
    };
    let verbs = found.get_subcommands().map(clap::Command::get_name).filter(|verb| *verb != "help");
    format!("`{noun}` has {}", verbs.collect::<Vec<_>>().join(", "))
}

/// The command that is probably meant: a synonym, or the one with the most similar spelling. The
/// last word alone counts too, so `cut` finds `link cut`. After a known noun only its subcommands
/// count. Empty if none is similar.
fn nearest_command(typed: &str, next: Option<&str>, grammar: &clap::Command) -> String {
    let typed_last = typed.rsplit(' ').next().unwrap_or(typed);
    let with_next = next.map(|next| format!("{typed} {next}"));

    let noun = typed
        .split_once(' ')
        .and_then(|(noun, _)| grammar.find_subcommand(noun))
        .map(clap::Command::get_name);
    let mut names = command_names(grammar);
    names.retain(|name| noun.is_none_or(|noun| name.split(' ').next() == Some(noun)));

    let is_meant = |name: &&String| {
        let ours = noun.map_or(name.as_str(), |_| name.rsplit(' ').next().unwrap_or(name));
        SYNONYMS.iter().any(|(verb, others)| *verb == ours && others.contains(&typed_last))
    };
    if let Some(meant) = names.iter().find(is_meant) {
        return meant.clone();
    }

    names.retain(|name| {
        let verb = name.rsplit(' ').next().unwrap_or(name);
        // After a misspelt noun, the verb is the next word.
        let is_next = noun.is_none() && next == Some(verb);
        is_next || CommandParseError::may_suggest(typed_last, verb)
    });

    // Of the nouns that have a verb, `topic` is the most likely.
    let candidates = names
        .iter()
        .filter_map(|name| Some((typo_distance(typed, with_next.as_deref(), name)?, name)));
    let nearest =
        candidates.min_by_key(|(distance, name)| (*distance, !name.starts_with("topic ")));
    nearest.map_or_else(String::new, |(_, name)| name.clone())
}

/// How far the typed words are from a command's name; `None` if they are not similar.
///
/// `with_next` is `typed` with the word after it, in case that belongs to the name.
fn typo_distance(typed: &str, with_next: Option<&str>, name: &str) -> Option<usize> {
    let typed_last = typed.rsplit(' ').next().unwrap_or(typed);
    let last = name.rsplit(' ').next().unwrap_or(name);

    // A typo in the whole name ranks before the same number of typos in its last word.
    let whole = typo_count(typed, name).map(|typos| 2 * typos);
    let last_word = typo_count(typed_last, last).map(|typos| 2 * typos + 1);
    let longer = with_next.and_then(|longer| typo_count(longer, name)).map(|typos| 2 * typos);
    [whole, last_word, longer].into_iter().flatten().min()
}
