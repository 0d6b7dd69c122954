//! Names what editors, slides and web pages add to a command: typographic characters, the prompt of
//! a shell, and a backslash that continues the line.
//!
//! Invariant: only a command that has failed to parse is examined, so these characters stay valid
//! in values, and in the names of groups. No topic has one, so its name fails to parse.

/// Characters that look like one of the keyboard, or like nothing.
struct Lookalike {
    characters: &'static [char],
    name: &'static str,
    remedy: &'static str,
    is_visible: bool,
}

const LOOKALIKES: &[Lookalike] = &[
    Lookalike {
        characters: &['“', '”', '„', '\u{201f}', '\u{00ab}', '\u{00bb}', '\u{2033}', '\u{ff02}'],
        name: "curly quote",
        remedy: "type \" in its place",
        is_visible: true,
    },
    Lookalike {
        characters: &['‘', '’', '\u{201a}', '\u{201b}', '‹', '›', '\u{2032}', '\u{ff07}'],
        name: "curly quote",
        remedy: "type ' in its place",
        is_visible: true,
    },
    Lookalike {
        characters: &['–', '—', '\u{2015}', '\u{2012}', '−', '\u{ff0d}'],
        name: "long dash",
        remedy: "type - in its place, or -- before an option",
        is_visible: true,
    },
    Lookalike {
        characters: &['\u{2010}', '\u{2011}'],
        name: "typographic hyphen",
        remedy: "type - in its place",
        is_visible: true,
    },
    Lookalike {
        characters: &['\u{a0}', '\u{2007}', '\u{202f}'],
        name: "non-breaking space",
        remedy: "type a normal space in its place",
        is_visible: false,
    },
    Lookalike {
        characters: &['\u{2002}', '\u{2003}', '\u{2009}', '\u{200a}', '\u{3000}'],
        name: "typographic space",
        remedy: "type a normal space in its place",
        is_visible: false,
    },
    Lookalike {
        characters: &['\u{200b}', '\u{200c}', '\u{200d}', '\u{2060}', '\u{feff}'],
        name: "zero-width space",
        remedy: "delete it",
        is_visible: false,
    },
    Lookalike {
        characters: &['\u{ad}', '\u{200e}', '\u{200f}'],
        name: "zero-width character",
        remedy: "delete it",
        is_visible: false,
    },
];

/// The most characters that an error quotes to show where an invisible one is.
const PLACE_CHARS_MAX: usize = 20;

/// A sentence on the typographic characters in a command that has failed to parse, with what to
/// type in their place; `None` if it has none.
pub fn describe_lookalikes(command: &str) -> Option<String> {
    let described: Vec<String> =
        LOOKALIKES.iter().filter_map(|kind| kind.describe_in(command)).collect();
    (!described.is_empty()).then(|| format!("the command has {}", described.join("; and ")))
}

/// Parses the name of a topic. The brokers check the rest of Kafka's rules for it.
///
/// # Errors
/// If it has a typographic character.
pub fn parse_topic_name(name: &str) -> Result<String, String> {
    if LOOKALIKES.iter().any(|kind| name.contains(kind.characters)) {
        return Err(format!("`{name}` has a character that no name of a topic has"));
    }
    Ok(name.to_owned())
}

/// The error of a line that has failed to parse for `reason`, if pasted text can explain it.
pub fn explain_pasted_text(line: &str, reason: &str) -> Option<String> {
    let trimmed = line.trim();
    if trimmed.strip_prefix('$').is_some_and(|rest| rest.starts_with(char::is_whitespace)) {
        return Some("the line begins with `$ `, the prompt of a shell: leave it out".to_owned());
    }

    // Two backslashes stand for one.
    let backslashes = trimmed.len() - trimmed.trim_end_matches('\\').len();
    if backslashes % 2 == 1 {
        let reason = "a backslash at the end of a line does not continue it: write the command \
                      in one line";
        return Some(reason.to_owned());
    }

    // A character that the error does not quote may be a proper part of a value.
    let sentence = describe_lookalikes(line)?;
    let is_cause = |kind: &Lookalike| {
        if kind.is_visible {
            reason.contains(kind.characters)
        } else {
            line.contains(kind.characters)
        }
    };
    if LOOKALIKES.iter().any(is_cause) {
        Some(format!("{sentence} ({reason})"))
    } else {
        Some(format!("{reason}; {sentence}"))
    }
}

impl Lookalike {
    /// Names the first character of this kind in a command.
    fn describe_in(&self, command: &str) -> Option<String> {
        let Lookalike { name, remedy, .. } = self;
        let (at, found) =
            command.char_indices().find(|(_, letter)| self.characters.contains(letter))?;
        let code = format!("U+{:04X}", u32::from(found));
        if self.is_visible {
            return Some(format!("the {name} {found} ({code}): {remedy}"));
        }

        // A longer word, or one with a value, may be a secret.
        let word = command[..at].split_whitespace().next_back();
        let place = match word {
            None => " at its start".to_owned(),
            Some(word) if word.chars().count() > PLACE_CHARS_MAX || word.contains('=') => {
                String::new()
            }
            Some(word) => format!(" after `{word}`"),
        };
        Some(format!("a {name} ({code}){place}: {remedy}"))
    }
}

#[cfg(test)]
mod tests {
    use crate::{parse_line, parse_words};

    fn error(line: &str) -> String {
        parse_line(line).expect_err(line).to_string()
    }

    #[test]
    fn a_character_of_an_editor_is_named_with_the_one_to_type() {
        for (line, start) in [
            ("produce t --value “a b”", "the curly quote “ (U+201C): type \" in"),
            ("produce t --value ‘a b’", "the curly quote ‘ (U+2018): type ' in"),
            ("produce t –value a", "the long dash – (U+2013): type - in its place, or --"),
            ("produce t —value a", "the long dash — (U+2014)"),
            ("kill\u{a0}1", "a non-breaking space (U+00A0) after `kill`: type a normal space"),
            ("kill 1\u{200b}", "a zero-width space (U+200B) after `1`: delete it"),
            ("\u{feff}kill 1", "a zero-width space (U+FEFF) at its start"),
        ] {
            let error = error(line);
            assert!(error.starts_with(&format!("the command has {start}")), "{error}");
        }

        let both = error("produce t –value “a b”");
        assert!(both.contains("curly quote") && both.contains("long dash"), "{both}");
        assert!(error("produce t --value \"a”").contains("not closed; the command has the curly"));

        let words = ["produce", "t", "–value", "a"].map(str::to_owned);
        assert!(parse_words(&words).is_err_and(|error| error.to_string().contains("long dash")));
    }

    #[test]
    fn a_zero_width_space_in_the_name_of_a_topic_is_named() {
        for line in [
            "topic create orders\u{200b}",
            "topic describe orders\u{200b}",
            "topic delete a orders\u{200b}",
            "produce orders\u{200b} --count 1",
            "consume orders\u{200b}",
            "wait leader orders\u{200b}-0 = 1",
            "wait reads orders\u{200b} = none",
            "kill leader of orders\u{200b}-0",
            "config describe topic orders\u{200b}",
            "group reset billing orders\u{200b} --to earliest",
        ] {
            let error = error(line);
            assert!(
                error.contains("a zero-width space (U+200B) after `orders`"),
                "{line}: {error}"
            );
        }
    }

    #[test]
    fn a_prompt_and_a_continued_line_are_named() {
        assert!(error("$ kill 1").starts_with("the line begins with `$ `"));
        assert!(error("produce t \\").starts_with("a backslash at the end of a line"));
        assert!(!error("kil \\\\").contains("backslash"));
    }

    #[test]
    fn such_characters_stay_valid_in_values_and_comments() {
        let line = "produce t --value “a–b\u{a0}c”";
        assert!(parse_line(line).expect(line).to_string().contains("“a–b\u{a0}c”"));
        assert_eq!(error("kil 1 # it’s the leader"), error("kil 1"));
        assert!(error("produce t --value it’s --bogus").starts_with("unexpected argument"));
    }
}
