//! Hides secrets in a line while the user types, also in recordings and presentations.
//!
//! Invariants: each character is replaced by one, so the cursor stays right. The line itself does
//! not change. The command language defines which arguments are secret.

use crate::glyphs::MASKED;
use kafkarium_base::secrets::{HIDDEN_VALUE, is_secret};
use kafkarium_command::redact_line;

/// The line with a dot for each character of a secret.
pub(super) fn mask_secrets(line: &str) -> String {
    let Some(first) = line.find('=') else { return line.to_owned() };
    let before = line[..first].trim_end_matches(|letter: char| !letter.is_whitespace());
    // Whether these are settings of brokers: any unknown one may be a secret.
    if redact_line(&format!("{before}x=x")).contains(HIDDEN_VALUE) {
        return mask_secret_settings(line);
    }

    // A line that is not a command, or not yet, is shown up to its first secret.
    let visible = redact_line(line);
    if let Some(visible) = visible.strip_suffix(HIDDEN_VALUE)
        && let Some(secret) = line.strip_prefix(visible)
    {
        return format!("{visible}{}", MASKED.repeat(secret.chars().count()));
    }
    line.to_owned()
}

/// The words of a line, with the values of secret settings hidden. Quoted blanks do not end a word.
fn mask_secret_settings(line: &str) -> String {
    let mut masked = String::with_capacity(line.len());
    let mut word = String::new();
    let mut quote = None;
    let mut is_hidden = false;

    for letter in line.chars() {
        if quote.is_none() && letter.is_whitespace() {
            is_hidden = false;
            word.clear();
            masked.push(letter);
            continue;
        }

        if is_hidden {
            masked.push_str(MASKED);
        } else {
            masked.push(letter);
        }

        match letter {
            '"' | '\'' if quote == Some(letter) => quote = None,
            '"' | '\'' if quote.is_none() => quote = Some(letter),
            // `--set=NAME=VALUE`: the name comes after it.
            '=' if word.starts_with("--") => word.clear(),
            '=' if !is_hidden => is_hidden = is_secret(&word),
            _ => word.push(letter),
        }
    }
    masked
}

#[cfg(test)]
mod tests {
    use super::mask_secrets;

    #[test]
    fn only_secrets_are_masked() {
        for (line, masked) in [
            (
                "config alter broker 1 --set ssl.key.password=hunter2",
                "config alter broker 1 --set ssl.key.password=•••••••",
            ),
            (
                "config alter brokers --set ssl.key.password=é --set log.retention.ms=1",
                "config alter brokers --set ssl.key.password=• --set log.retention.ms=1",
            ),
            (
                "config alter brokers --set 'sasl.jaas.config=a b' --s",
                "config alter brokers --set 'sasl.jaas.config=•••• --s",
            ),
            (
                "config alter brokers --set a.plugins.token=x",
                "config alter brokers --set a.plugins.token=•",
            ),
            (
                "config alter topic orders --set retention.ms=1",
                "config alter topic orders --set retention.ms=1",
            ),
            // A line that is not a command, or not yet, is hidden from its first secret on.
            (
                "config set broker 1 ssl.key.password=hunter2",
                "config set broker 1 ssl.key.password=•••••••",
            ),
            ("up --set ssl.key.password=hunter2 x", "up --set ssl.key.password=•••••••••"),
            ("kill 3", "kill 3"),
            ("", ""),
        ] {
            assert_eq!(mask_secrets(line), masked);
        }
    }

    #[test]
    fn a_blank_before_a_setting_may_have_several_bytes() {
        for blank in ['\u{a0}', '\u{3000}'] {
            let line = format!("config alter broker 1 --set{blank}ssl.key.password=hunter2");
            assert_eq!(mask_secrets(&line), line.replace("hunter2", "•••••••"));
        }
    }

    /// The line is drawn again after each key.
    #[test]
    fn masking_keeps_the_position_of_each_character() {
        let line = "config alter broker 1 --set ssl.key.password=hunter2 --set log.retention.ms=8";
        for end in 0..=line.len() {
            let masked = mask_secrets(&line[..end]);
            assert_eq!(masked.chars().count(), end, "{masked}");
            assert!(!masked.contains("=h"), "{masked}");
        }
    }
}
