//! Substitutes variables, and reads `.env` files, by the rules of the Compose specification.
//!
//! No library fits: dotenvy substitutes from the environment of the process, lacks
//! `${NAME:-default}`, and refuses values with blanks that Compose accepts.

use crate::Variables;

/// The longest text after substitutions, in bytes. Each line of a `.env` file can double a value.
const VALUE_BYTES_MAX: usize = 1 << 20;
/// The most defaults within each other.
const DEPTH_MAX: usize = 16;

/// Splits a text after the name of a variable that it begins with.
pub(crate) fn split_name(text: &str) -> (&str, &str) {
    text.split_at(
        text.find(|character: char| !character.is_ascii_alphanumeric() && character != '_')
            .unwrap_or(text.len()),
    )
}

/// Splits the text after `${` at its `}`.
pub(crate) fn split_braced(text: &str) -> Option<(&str, &str)> {
    let mut depth = 1;
    let end = text.find(|character| {
        depth += i32::from(character == '{') - i32::from(character == '}');
        depth == 0
    })?;
    Some((&text[..end], &text[end + 1..]))
}

/// Replaces `$NAME`, `${NAME}` and the forms with `-`, `+` and `?`. `$$` is a dollar sign.
///
/// # Errors
/// The name of a required variable without a value, or the limit that the text exceeds.
pub(crate) fn interpolate(text: &str, variables: &Variables) -> Result<String, String> {
    interpolate_within(text, variables, DEPTH_MAX)
}

/// The variables in a text that have neither a value nor a default.
pub(crate) fn unset_names<'a>(
    text: &'a str,
    variables: &Variables,
) -> impl Iterator<Item = &'a str> {
    let references = text.split("$$").flat_map(|part| part.split('$').skip(1));
    let names =
        references.filter_map(|reference| match reference.strip_prefix('{').map(split_name) {
            Some((name, rest)) => rest.starts_with('}').then_some(name),
            None => Some(split_name(reference).0),
        });
    names.filter(|name| {
        name.starts_with(|first: char| !first.is_ascii_digit()) && !variables.contains_key(*name)
    })
}

/// Substitutes the variables of a text, with at most `depth` levels of defaults.
fn interpolate_within(
    mut text: &str,
    variables: &Variables,
    depth: usize,
) -> Result<String, String> {
    let depth =
        depth.checked_sub(1).ok_or("a substitution has too many defaults within each other")?;

    let mut result = String::new();
    while let Some((before, after)) = text.split_once('$') {
        result.push_str(before);
        let (name, rest) = split_name(after);
        if let Some((inside, rest)) = after.strip_prefix('{').and_then(split_braced) {
            result.push_str(&substitute(inside, variables, depth)?);
            text = rest;
        } else if name.starts_with(|first: char| !first.is_ascii_digit()) {
            result.push_str(variables.get(name).map_or("", String::as_str));
            text = rest;
        } else if after.starts_with('{') {
            return Err("a substitution has no }".to_owned());
        } else {
            result.push('$');
            text = after.strip_prefix('$').unwrap_or(after);
        }

        if result.len() > VALUE_BYTES_MAX {
            return Err("a value has more than 1 MiB after its substitutions".to_owned());
        }
    }
    Ok(result + text)
}

/// The value of what stands between `${` and `}`.
fn substitute(inside: &str, variables: &Variables, depth: usize) -> Result<String, String> {
    let (name, form) = split_name(inside);
    let (needs_text, form) = form.strip_prefix(':').map_or((false, form), |form| (true, form));
    let value = variables.get(name).filter(|value| !(needs_text && value.is_empty()));

    match (form.split_at_checked(1), value) {
        (Some(("-", other)), None) | (Some(("+", other)), Some(_)) => {
            interpolate_within(other, variables, depth)
        }
        (Some(("?", _)), None) => {
            Err(format!("the variable {name} is required: set it, or write it into .env"))
        }
        (_, value) => Ok(value.cloned().unwrap_or_default()),
    }
}

/// The variables of a `.env` file or an `env_file`. A value can use `outer`, and the earlier lines.
///
/// # Errors
/// The first line that cannot be read.
pub(crate) fn parse_env_file(text: &str, outer: &Variables) -> Result<Variables, String> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut own = Variables::new();
    let mut known = outer.clone();

    let mut rest = text.as_str();
    while let Some(start) = rest.find(|character: char| !character.is_whitespace()) {
        let statement = &rest[start..];
        let offset = text.len() - rest.len() + start;
        let invalid =
            |reason| format!("line {}: {reason}", text[..offset].matches('\n').count() + 1);
        let (line, next) = statement.split_once('\n').unwrap_or((statement, ""));
        rest = next;
        if line.starts_with('#') {
            continue;
        }

        // A name without a value takes that of `outer`. A quoted value can go on after this line.
        let name = line.split(['=', ':']).next().unwrap_or_default();
        let value = if name.len() == line.len() {
            outer.get(name.trim()).cloned()
        } else {
            let (value, after) =
                read_value(&statement[name.len() + 1..], &known).map_err(invalid)?;
            rest = after.split_once('\n').map_or("", |(_, next)| next);
            Some(value)
        };

        let name = name.strip_prefix("export ").unwrap_or(name).trim();
        if let Some(value) = value {
            known.insert(name.to_owned(), outer.get(name).unwrap_or(&value).clone());
            own.insert(name.to_owned(), value);
        }
    }
    Ok(own)
}

/// Reads a value, which can have several lines in quotes, and returns the text after it.
fn read_value<'a>(text: &'a str, variables: &Variables) -> Result<(String, &'a str), String> {
    let text = text.trim_start_matches([' ', '\t']);
    let Some(quote) = text.chars().next().filter(|first| matches!(first, '"' | '\'')) else {
        let (line, rest) = text.split_at(text.find('\n').unwrap_or(text.len()));
        let value = line.split(" #").next().unwrap_or_default().trim_end();
        return Ok((interpolate(value, variables)?, rest));
    };

    let mut value = String::new();
    let mut characters = text[1..].chars();
    loop {
        match characters.next().ok_or("a quote is not closed")? {
            end if end == quote && quote == '\'' => return Ok((value, characters.as_str())),
            end if end == quote => {
                return Ok((interpolate(&value, variables)?, characters.as_str()));
            }
            '\\' => match (quote, characters.next().unwrap_or('\\')) {
                (_, escaped) if escaped == quote => value.push(quote),
                ('"', 'n') => value.push('\n'),
                ('"', 't') => value.push('\t'),
                ('"', '\\') => value.push('\\'),
                ('"', '$') => value.push_str("$$"),
                (_, other) => value.extend(['\\', other]),
            },
            other => value.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn variables() -> Variables {
        [("SET", "1"), ("EMPTY", "")]
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into()
    }

    #[test]
    fn every_form_of_substitution_is_replaced() {
        for (text, expected) in [
            ("$SET:${SET}:$UNSET.", "1:1:."),
            ("${EMPTY:-a}${EMPTY-b}${UNSET-c}", "ac"),
            ("${SET:+a}${EMPTY:+b}${EMPTY+c}${UNSET+d}", "ac"),
            ("${UNSET:-${EMPTY:-x:$SET}}", "x:1"),
            ("$$SET $$$SET $1 $(date) $", "$SET $1 $1 $(date) $"),
        ] {
            assert_eq!(interpolate(text, &variables()).as_deref(), Ok(expected), "{text}");
        }
        assert!(
            interpolate("${EMPTY:?hunter2}", &variables())
                .is_err_and(|reason| reason.contains("EMPTY is required"))
        );
        assert!(
            interpolate(&format!("{}{}", "${A:-".repeat(99), "}".repeat(99)), &variables())
                .is_err()
        );
    }

    #[test]
    fn an_env_file_has_comments_quotes_and_earlier_values() {
        let text = "# ports\r\nexport A = 9092 # host\r\nB=\"$A\\n\r\n$SET\" # two\r\nC='$A'\r\nD: a b#c\r\nSET\r\nUNSET\r\nE=";
        let read = parse_env_file(text, &variables()).expect("valid");
        let expected = [
            ("A", "9092"),
            ("B", "9092\n\n1"),
            ("C", "$A"),
            ("D", "a b#c"),
            ("E", ""),
            ("SET", "1"),
        ];
        assert_eq!(
            read.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect::<Vec<_>>(),
            expected
        );
        assert_eq!(
            parse_env_file("A=1\nB='x", &variables()),
            Err("line 2: a quote is not closed".to_owned())
        );
        let doubling = format!("A=xx\n{}", "A=$A$A\n".repeat(99));
        assert!(
            parse_env_file(&doubling, &variables()).is_err_and(|reason| reason.contains("1 MiB"))
        );
    }
}
