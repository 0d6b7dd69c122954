//! Regular expressions from clients: for topic names (KIP-848) and transactional ids (KIP-1152). An
//! expression has to match a whole name, in a time that is linear in its length.
//!
//! Deviation from Kafka, which uses RE2: no Unicode classes (`\p{...}`).

use regex_lite::{Regex, RegexBuilder};

/// The maximum size of an expression's automaton, in bytes.
const SIZE_LIMIT: usize = 256 * 1024;

/// Compiles an expression that has to match whole names.
///
/// # Errors
/// The error message.
pub fn compile_full_match(expression: &str) -> Result<Regex, String> {
    let expression = &escape_literal_sections(expression);
    // Compiled alone first: "a)(b" must not become valid inside the parentheses.
    let build = |text: &str| {
        RegexBuilder::new(text).size_limit(SIZE_LIMIT).build().map_err(|error| error.to_string())
    };
    build(expression)?;
    build(&format!("^(?:{expression})$"))
}

/// The expression with the text between `\Q` and `\E` (or the end) escaped, because the library
/// does not know these.
fn escape_literal_sections(expression: &str) -> String {
    let mut result = String::with_capacity(expression.len());
    let mut rest = expression;
    while let Some(at) = rest.find('\\') {
        let (before, escaped) = rest.split_at(at);
        result.push_str(before);
        if let Some(quoted) = escaped.strip_prefix("\\Q") {
            let (literal, after) = quoted.split_once("\\E").unwrap_or((quoted, ""));
            result.push_str(&regex_lite::escape(literal));
            rest = after;
        } else {
            // A backslash belongs to the next character: `\\Q` is a backslash and a Q.
            let length = 1 + escaped[1..].chars().next().map_or(0, char::len_utf8);
            result.push_str(&escaped[..length]);
            rest = &escaped[length..];
        }
    }

    result.push_str(rest);
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expression_has_to_match_the_complete_name() {
        let matches = |expression: &str, name: &str| {
            compile_full_match(expression).expect(expression).is_match(name)
        };
        assert!(matches("pay", "pay") && !matches("pay", "pays") && !matches("ay", "pay"));
        assert!(matches("pay.*|bill-[0-9]+", "bill-12") && !matches("pay|bill", "payx"));
    }

    #[test]
    fn quoted_text_matches_literally() {
        let matches = |expression: &str, name: &str| {
            compile_full_match(expression).expect(expression).is_match(name)
        };
        assert!(matches(r"\Qa.b\E.*", "a.b-eu") && !matches(r"\Qa.b\E.*", "aXb-eu"));
        assert!(matches(r"x\Q(", "x(") && matches(r"\Q\E", "") && matches(r"\Qa\E|\Q.\E", "."));
        assert!(
            matches(r"\\Qa", r"\Qa")
                && matches(r"\.\Q.\E", "..")
                && compile_full_match(r"é\").is_err()
        );
    }

    #[test]
    fn invalid_expressions_are_rejected() {
        for expression in ["(", "a)(b", "[z-a]", "*", "((a{1000}){1000}){1000}"] {
            assert!(compile_full_match(expression).is_err(), "{expression}");
        }
    }
}
