//! Collects the verb, arguments and flags of a command.
//!
//! Not here: the words of each command, and their order in the line, which depends on the grammar
//! (`display.rs`).

use crate::quoting::{quote_word, split_phrase};
use std::fmt;

/// Builds the text of a command from its verb, arguments and flags.
pub(super) struct CommandLine {
    pub(super) verb: String,
    /// Words without a flag, not yet quoted.
    pub(super) raw_args: Vec<String>,
    /// Flags and their values, quoted.
    pub(super) flags: Vec<String>,
}

impl CommandLine {
    pub(super) fn new(verb: &str) -> CommandLine {
        CommandLine { verb: verb.to_owned(), raw_args: Vec::new(), flags: Vec::new() }
    }

    /// The words of a phrase.
    pub(super) fn with_words(mut self, words: impl fmt::Display) -> CommandLine {
        self.raw_args.extend(split_phrase(&words.to_string()));
        self
    }

    /// One word of any text.
    pub(super) fn arg(mut self, text: &str) -> CommandLine {
        self.raw_args.push(text.to_owned());
        self
    }

    /// A flag with a value of any text.
    pub(super) fn flag(mut self, flag: &str, value: impl fmt::Display) -> CommandLine {
        let value = value.to_string();
        // What begins with a dash would be taken for another flag.
        let dashed = value.starts_with('-');
        self.flags.push(if dashed {
            quote_word(&format!("{flag}={value}"))
        } else {
            format!("{flag} {}", quote_word(&value))
        });
        self
    }

    pub(super) fn optional_flag(self, flag: &str, value: Option<impl fmt::Display>) -> CommandLine {
        match value {
            Some(value) => self.flag(flag, value),
            None => self,
        }
    }

    pub(super) fn repeated_flag<T: fmt::Display>(self, flag: &str, values: &[T]) -> CommandLine {
        values.iter().fold(self, |line, value| line.flag(flag, value))
    }

    pub(super) fn flag_if(mut self, flag: &str, on: bool) -> CommandLine {
        if on {
            self.flags.push(flag.to_owned());
        }
        self
    }
}
