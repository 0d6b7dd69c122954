//! Formats JSON on several lines, with its original order.
//!
//! Invariants: only white space changes. Text that is not JSON returns `None`. Short objects and
//! lists inside others stay on one line, and so do those beyond [`DEPTH_MAX`].
//!
//! Not here: scrolling.

use crate::theme::ColorRole;

/// A line: pieces of text with their roles.
pub(crate) type StyledJsonLine = Vec<(ColorRole, String)>;

/// Objects and lists of at most this many cells stay on one line.
const INLINE_MAX_CELLS: usize = 40;

/// How many levels are indented. The blanks of deeper ones would grow with the square of the text.
const DEPTH_MAX: usize = 20;

/// The lines of a JSON text; `None` if it is invalid. With `is_cut` it is only the start of a text.
pub(crate) fn pretty_lines(text: &str, is_cut: bool) -> Option<Vec<StyledJsonLine>> {
    // A number that is cut after a sign is invalid, and not just incomplete.
    let text = if is_cut { text.trim_end_matches(['-', '+', '.', 'e', 'E']) } else { text };
    if let Err(error) = serde_json::from_str::<serde::de::IgnoredAny>(text)
        && !(is_cut && error.is_eof())
    {
        return None;
    }

    let tokens = tokenize(text);

    let mut lines = vec![StyledJsonLine::new()];
    let mut depth = 0;
    let mut at = 0;
    while at < tokens.len() {
        if depth > 0
            && let Some(end) = find_inline_end(&tokens, at)
        {
            push_tokens(&mut lines, &tokens[at..=end]);
            at = end + 1;
            continue;
        }

        let (_, token) = &tokens[at];
        match token.as_str() {
            "{" | "[" if depth == DEPTH_MAX => {
                let nested = nested_tokens(&tokens[at..]);
                let text = nested.iter().map(|(_, token)| token.as_str()).collect();
                push_tokens(&mut lines, &[(ColorRole::Text, text)]);
                at += nested.len() - 1;
            }
            "{" | "[" => {
                push_tokens(&mut lines, &tokens[at..=at]);
                depth += 1;
                // An empty object or list is closed on its line.
                if !matches!(tokens.get(at + 1), Some((_, next)) if next == "}" || next == "]") {
                    push_indented_line(&mut lines, depth);
                }
            }
            "}" | "]" => {
                depth -= 1;
                if !matches!(tokens[..at].last(), Some((_, last)) if last == "{" || last == "[") {
                    push_indented_line(&mut lines, depth);
                }
                push_tokens(&mut lines, &tokens[at..=at]);
            }
            "," => {
                push_tokens(&mut lines, &tokens[at..=at]);
                push_indented_line(&mut lines, depth);
            }
            _ => push_tokens(&mut lines, &tokens[at..=at]),
        }
        at += 1;
    }
    Some(lines)
}

/// JSON on one line, in its order, with names without quotes; `None` if the text is not an object
/// or list.
pub(crate) fn format_inline(text: &str) -> Option<String> {
    let is_json = text.trim_start().starts_with(['{', '['])
        && serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok();
    let word = |(role, token): (ColorRole, String)| match token.as_str() {
        ":" | "," => format!("{token} "),
        _ if role == ColorRole::Focus => token.trim_matches('"').to_owned(),
        _ => token,
    };
    is_json.then(|| tokenize(text).into_iter().map(word).collect())
}

/// The tokens of the object or list that the first one begins.
fn nested_tokens(tokens: &[(ColorRole, String)]) -> &[(ColorRole, String)] {
    let mut depth = 0;
    for (index, (_, token)) in tokens.iter().enumerate() {
        match token.as_str() {
            "{" | "[" => depth += 1,
            "}" | "]" if depth == 1 => return &tokens[..=index],
            "}" | "]" => depth -= 1,
            _ => {}
        }
    }
    tokens
}

fn push_indented_line(lines: &mut Vec<StyledJsonLine>, depth: usize) {
    lines.push(vec![(ColorRole::Text, "  ".repeat(depth))]);
}

/// Writes parts on the last line, with a blank after each colon and comma between them.
fn push_tokens(lines: &mut [StyledJsonLine], tokens: &[(ColorRole, String)]) {
    let Some(line) = lines.last_mut() else { return };
    for (index, (role, token)) in tokens.iter().enumerate() {
        let is_last = index + 1 == tokens.len();
        let is_apart = token == ":" || (token == "," && !is_last);
        line.push((*role, if is_apart { format!("{token} ") } else { token.clone() }));
    }
}

/// The end of the object or list that begins at `at`, if it is short enough for one line and not
/// empty.
fn find_inline_end(tokens: &[(ColorRole, String)], at: usize) -> Option<usize> {
    let mut depth = 0_usize;
    let mut cells = 0;
    for (index, (_, token)) in tokens.iter().enumerate().skip(at) {
        cells += usize::from(crate::pen::width(token)) + 1;
        match token.as_str() {
            "{" | "[" => depth += 1,
            "}" | "]" => depth = depth.checked_sub(1)?,
            _ if depth == 0 => return None,
            _ => {}
        }
        if cells > INLINE_MAX_CELLS {
            return None;
        }
        if depth == 0 {
            return Some(index);
        }
    }
    None
}

/// The parts of a JSON text with their roles: punctuation, names, strings, and others.
fn tokenize(text: &str) -> Vec<(ColorRole, String)> {
    let mut tokens: Vec<(ColorRole, String)> = Vec::new();
    let mut characters = text.chars().peekable();

    while let Some(character) = characters.next() {
        match character {
            '{' | '}' | '[' | ']' | ',' => tokens.push((ColorRole::Dim, character.to_string())),
            ':' => {
                // The string before it was a name.
                if let Some((role, _)) = tokens.last_mut() {
                    *role = ColorRole::Focus;
                }
                tokens.push((ColorRole::Dim, ":".to_owned()));
            }
            '"' => {
                let mut string = String::from('"');
                let mut is_escaped = false;
                for character in characters.by_ref() {
                    string.push(character);
                    match character {
                        '"' if !is_escaped => break,
                        '\\' => is_escaped = !is_escaped,
                        _ => is_escaped = false,
                    }
                }
                tokens.push((ColorRole::Sync, string));
            }
            character if character.is_whitespace() => {}

            // A number, `true`, `false` or `null`.
            character => {
                let mut word = String::from(character);
                while let Some(next) =
                    characters.next_if(|next| !next.is_whitespace() && !",:{}[]\"".contains(*next))
                {
                    word.push(next);
                }
                tokens.push((ColorRole::Client, word));
            }
        }
    }
    tokens
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pretty(text: &str) -> Option<String> {
        let line = |line: &StyledJsonLine| {
            line.iter().map(|(_, token)| token.as_str()).collect::<String>()
        };
        pretty_lines(text, false).map(|lines| lines.iter().map(line).collect::<Vec<_>>().join("\n"))
    }

    #[test]
    fn a_line_has_the_order_of_the_text() {
        let inline = format_inline(r#"{ "total":2,"at":{"b":[1,2]}, "a":"x: y" }"#);
        assert_eq!(inline.as_deref(), Some(r#"{total: 2, at: {b: [1, 2]}, a: "x: y"}"#));
        assert_eq!([format_inline("7"), format_inline("{"), format_inline("")], [None, None, None]);
    }

    #[test]
    fn objects_are_unfolded_in_their_order_and_short_ones_stay() {
        let text = r#"{"z":1,"a":[{"sku":"KB-104","qty":1},{"sku":"a \"b\", {c}","qty":2}],"e":{},"t":true}"#;
        let expected = "{\n  \"z\": 1,\n  \"a\": [\n    {\"sku\": \"KB-104\", \"qty\": 1},\n    \
                      {\"sku\": \"a \\\"b\\\", {c}\", \"qty\": 2}\n  ],\n  \"e\": {},\n  \"t\": true\n}";
        assert_eq!(pretty(text).as_deref(), Some(expected));
        assert_eq!(pretty("[]").as_deref(), Some("[]"));
        assert_eq!(pretty("17").as_deref(), Some("17"));
        assert_eq!(pretty("order 17"), None);
        assert_eq!(pretty(r#"{"a":"#), None);
    }

    /// The shown text is the same JSON.
    #[test]
    fn formatting_does_not_change_the_value() {
        for text in [
            r#"{"a":{"b":{"c":[1,2,[3,[4]]]},"long":"0123456789012345678901234567890123456789"},"d":null}"#,
            r#"["\\",{"":-1.5e3}]"#,
        ] {
            let value = |text: &str| serde_json::from_str::<serde_json::Value>(text).expect("JSON");
            assert_eq!(value(&pretty(text).expect("JSON")), value(text));
        }
    }
}
