//! Fills placeholders into a user's shell command. Libraries quote whole words, but a placeholder
//! can stand within quotes.

/// Replaces each placeholder, so that the shell reads its value as literal text.
pub(crate) fn fill_placeholders(line: &str, values: &[(&str, String)]) -> String {
    let mut filled = String::new();
    let mut rest = line;
    let mut quote = None;

    while let Some(next) = rest.chars().next() {
        if let Some((place, value)) = values.iter().find(|(place, _)| rest.starts_with(place)) {
            // The value gets single quotes of its own, so an open quote is closed around it.
            let close = quote.map(String::from).unwrap_or_default();
            filled += &format!("{close}'{}'{close}", value.replace('\'', r"'\''"));
            rest = &rest[place.len()..];
            continue;
        }

        let is_escape = next == '\\' && quote != Some('\'');
        let escaped = if is_escape { rest.chars().nth(1) } else { None };
        match (next, quote) {
            ('\'' | '"', None) => quote = Some(next),
            _ if quote == Some(next) => quote = None,
            _ => {}
        }

        let (copied, later) = rest.split_at(next.len_utf8() + escaped.map_or(0, char::len_utf8));
        filled += copied;
        rest = later;
    }
    filled
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::process::Command;

    #[tokio::test]
    async fn a_value_stays_text_inside_and_outside_of_quotes() {
        let value = r#"a  b'c"d $HOME \ {key}"#;
        let line = r#"printf '%s|' {dir}/x "<{dir}>" '<{dir}>' \"{dir} "it's {key}""#;
        let filled =
            fill_placeholders(line, &[("{dir}", value.to_owned()), ("{key}", "7".to_owned())]);
        let shell = Command::new("/bin/sh").args(["-c", &filled]).kill_on_drop(true).output();
        let ended = tokio::time::timeout(Duration::from_mins(1), shell).await.expect("in time");
        let output = ended.expect("a shell").stdout;
        assert_eq!(
            String::from_utf8_lossy(&output),
            format!("{value}/x|<{value}>|<{value}>|\"{value}|it's 7|")
        );
    }
}
