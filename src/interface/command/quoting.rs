//! Quotes names, and finds quoted names in unfinished lines and in phrases.
//!
//! A *phrase* is a value of several words, such as `lag billing < 10` or `coordinator of billing`.
//! It can arrive as one argument of a shell, so a name in it may have quotes of its own.
//!
//! Invariant: our parser and a POSIX shell read the result of [`quote_word`] as the original text.
//!
//! `shlex` writes and removes the quotes. It does not report positions, which is why this module
//! finds the ends of words itself.

const QUOTES: [char; 2] = ['\'', '"'];

/// Quotes a word if our parser or a shell needs it. Use it for each name in a command that is
/// printed, completed or saved, because clients choose the names of groups and transactions.
pub fn quote_word(text: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || "-_./:,=+@%".contains(letter);
    // zsh expands a leading `=` to the path of a program, and fish a leading `%` to a process id.
    if !text.is_empty() && !text.starts_with(['=', '%']) && text.chars().all(is_plain) {
        text.to_owned()
    } else {
        add_quotes(text)
    }
}

fn add_quotes(text: &str) -> String {
    let quoter = shlex::Quoter::new().allow_nul(true);
    quoter.quote(text).expect("only NUL is refused").into_owned()
}

/// The characters of a text that are outside quotes, with their byte offsets.
pub(crate) fn unquoted_chars(text: &str) -> impl Iterator<Item = (usize, char)> {
    let mut letters = text.char_indices().peekable();
    let mut open_quote = None;

    std::iter::from_fn(move || {
        loop {
            let (at, letter) = letters.next()?;
            match (open_quote, letter) {
                (None | Some('"'), '\\') => {
                    letters.next_if(|(_, next)| *next == '\\' || QUOTES.contains(next));
                }
                (None, '\'' | '"') => open_quote = Some(letter),
                (None, _) => return Some((at, letter)),
                (Some(quote), _) if quote == letter => open_quote = None,
                (Some(_), _) => {}
            }
        }
    })
}

/// The first word of a text without its quotes, and the text after it. `None` if the text is
/// blank, is a comment, or does not close the word's quote.
pub fn split_first_word(text: &str) -> Option<(String, &str)> {
    let text = text.trim_start();
    let blanks = unquoted_chars(text).filter(|(_, letter)| letter.is_whitespace());
    let mut ends = blanks.map(|(at, _)| at);

    // An odd number of backslashes escapes the blank after them.
    let is_escaped =
        |end: usize| text[..end].bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1;
    let end = ends.find(|end| !is_escaped(*end)).unwrap_or(text.len());
    Some((shlex::split(&text[..end])?.pop()?, &text[end..]))
}

/// A command line up to the cursor.
#[derive(Debug)]
pub struct UnfinishedLine {
    /// The whole words, without their quotes.
    pub before: Vec<String>,
    /// The start of the last word, without its quotes.
    pub typed: String,
    /// The byte offset of the last word in the line.
    pub typed_from: usize,
    /// Whether the last word has a quote that is still open.
    pub is_in_quotes: bool,
}

impl UnfinishedLine {
    /// `None` if the cursor is in a comment.
    pub fn split(line: &str) -> Option<UnfinishedLine> {
        /// Stands for the cursor, so that an empty last word is kept.
        const CURSOR: char = '\u{1}';

        let mut before = Vec::new();
        let mut rest = line.trim_start();
        while let Some((word, after)) = split_first_word(rest)
            && !after.is_empty()
        {
            before.push(word);
            rest = after.trim_start();
        }

        let with_quote = |quote| Some((shlex::split(&format!("{rest}{CURSOR}{quote}"))?, quote));
        let (mut last, quote) = ["", "'", "\""].into_iter().find_map(with_quote)?;
        Some(UnfinishedLine {
            before,
            typed: last.pop()?.strip_suffix(CURSOR)?.to_owned(),
            typed_from: line.len() - rest.len(),
            is_in_quotes: !quote.is_empty(),
        })
    }
}

/// Whether a phrase would misread a bare name: it has a blank or the sign of a comparison, or its
/// last character would escape the blank after it.
fn needs_quotes_in_phrase(name: &str) -> bool {
    name.contains(|letter: char| letter.is_whitespace() || "=<>".contains(letter))
        || name.ends_with('\\')
}

/// A name as one word of a phrase.
pub(crate) fn phrase_word(name: &str) -> String {
    if needs_quotes_in_phrase(name) { add_quotes(name) } else { name.to_owned() }
}

/// The words of a phrase. Quotes count only around a name that needs them, so `o'brien` is a name
/// as it stands.
pub(crate) fn split_phrase(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut rest = text.trim_start();
    while let Some(bare) = rest.split_whitespace().next() {
        let quoted = if bare.contains(QUOTES) { split_first_word(rest) } else { None };
        let (word, after) = match quoted {
            Some((name, after)) if needs_quotes_in_phrase(&name) => (name, after),
            _ => (bare.to_owned(), &rest[bare.len()..]),
        };
        words.push(word);
        rest = after.trim_start();
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Command, ConfigCommand, ConfigResourceArg, parse_line, split_words};
    use proptest::prelude::*;

    /// Names that consist mostly of characters with a meaning in a shell or in a phrase.
    const NAME: &str = r#"[ab \t\n'"\\$`(){},*?~#!<>=;&|^\[\]é→]{1,8}"#;

    #[test]
    fn only_plain_names_stay_unquoted() {
        for name in ["orders-app", "eu.orders_v2", "User:app", "retention.ms=-1", "müller"] {
            assert_eq!(quote_word(name), name);
        }
        for name in ["a{b,c}", ">", "billing old", "app$(id)", "*", "", "=ls", "%self"] {
            assert_eq!(quote_word(name), format!("'{name}'"));
        }
    }

    #[test]
    fn a_condition_is_read_from_words_and_from_one_argument() {
        for (line, canonical) in [
            (r#"expect "lag 'billing old' < 10""#, "expect lag 'billing old' < 10"),
            (r#"expect 'lag "a=b"<10'"#, "expect lag a=b < 10"),
            ("expect lag billing=0", "expect lag billing = 0"),
            ("expect lag 'billing <' 10", "expect lag billing < 10"),
            (r#"expect "lag o'brien = 0""#, r#"expect lag "o'brien" = 0"#),
            ("expect lag '>' > 0", "expect lag '>' > 0"),
        ] {
            assert_eq!(parse_line(line).expect(line).to_string(), canonical);
        }
    }

    proptest! {
        #[test]
        fn a_quoted_name_is_one_word_of_any_phrase(name in NAME) {
            let quoted = quote_word(&name);
            for line in [
                format!("expect lag {quoted} <= 5"),
                format!("expect committed {quoted} orders-0 = 5"),
                format!("expect requests {quoted} Produce > 5"),
                format!("run until state {quoted} != stable"),
                format!("kill coordinator of {quoted}"),
                format!("config describe broker coordinator of {quoted}"),
                format!("acl list group {quoted}"),
            ] {
                prop_assert_eq!(parse_line(&line).map(|command| command.to_string()), Ok(line));
            }

            let entity = ConfigResourceArg::Group(name);
            let describe = Command::Config(ConfigCommand::Describe { entity, all: false });
            prop_assert_eq!(parse_line(&format!("config describe group {quoted}")), Ok(describe));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(8))]

        #[test]
        fn our_parser_and_bash_read_a_quoted_name_back(
            names in prop::collection::vec(prop_oneof![NAME, "[^\\x00]{0,8}"], 1..200),
        ) {
            let line = Vec::from_iter(names.iter().map(|name| quote_word(name))).join(" ");
            prop_assert_eq!(&split_words(&line).expect("closed quotes"), &names);

            // If a name is not quoted, the restricted shell can run no program and write no file.
            let script = format!("PATH=/dev/null; set -r; printf '%s\\0' {line}");
            let output = std::process::Command::new("bash").args(["-c", &script]).output();
            let printed = String::from_utf8(output.expect("bash runs").stdout).expect("UTF-8");
            prop_assert_eq!(Vec::from_iter(printed.split_terminator('\0')), names);
        }
    }
}
