//! Collects the verb, arguments and flags of a command, and quotes words.
//!
//! Not here: the words of each command, and their order in the line, which depends on the grammar
//! (`display.rs`).

use std::fmt;

/// Builds the text of a command from its verb, arguments and flags.
pub(super) struct CommandLine {
    pub(super) verb: String,
    /// Words without a flag, not yet quoted.
    pub(super) raw_args: Vec<String>,
    /// Flags and their values, quoted.
    pub(super) flags: Vec<String>,
}

/// Quotes a word if our parser or a shell needs it. The operators of predicates stay unquoted for
/// readability: a shell is given `'alive >= 2'`.
pub fn quote_word(text: &str) -> String {
    let sign = matches!(text, "=" | "!=" | "<" | "<=" | ">" | ">=");
    let bare = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./:,=+@%{}".contains(&byte);
    if sign || (!text.is_empty() && text.bytes().all(bare)) {
        return text.to_owned();
    }
    let quoted = shlex::Quoter::new().allow_nul(true).quote(text).map(std::borrow::Cow::into_owned);
    quoted.unwrap_or_else(|_| text.to_owned())
}

impl CommandLine {
    pub(super) fn new(verb: &str) -> CommandLine {
        CommandLine { verb: verb.to_owned(), raw_args: Vec::new(), flags: Vec::new() }
    }

    /// Words of a value that is written without quotes.
    pub(super) fn with_words(mut self, words: impl fmt::Display) -> CommandLine {
        self.raw_args.extend(words.to_string().split_whitespace().map(str::to_owned));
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
