//! Converts between key presses and their names in the key tables, such as `↵` and `Ctrl-C`.

use crate::input::{KeyCode, KeyEvent, KeyModifiers};

/// The keys whose names in the tables are not their characters.
const NAMED_KEYS: [(KeyCode, &str); 11] = [
    (KeyCode::Tab, "Tab"),
    (KeyCode::Enter, "↵"),
    (KeyCode::Esc, "Esc"),
    (KeyCode::Up, "↑"),
    (KeyCode::Down, "↓"),
    (KeyCode::Left, "←"),
    (KeyCode::Right, "→"),
    (KeyCode::Home, "Home"),
    (KeyCode::End, "End"),
    (KeyCode::PageUp, "PgUp"),
    (KeyCode::PageDown, "PgDn"),
];

/// The key without modifiers that has this name in the tables; `None` if the name is not that of
/// one key.
pub fn key_for_name(name: &str) -> Option<KeyCode> {
    let named = NAMED_KEYS
        .into_iter()
        .chain([(KeyCode::Char(' '), "Space")])
        .find(|(_, known)| *known == name);
    named.map(|(code, _)| code).or_else(|| name.parse().ok().map(KeyCode::Char))
}

/// The key press that has this name in the tables, with its modifier.
pub(crate) fn key_event_for_name(name: &str) -> Option<KeyEvent> {
    let modifiers =
        [("Ctrl-", KeyModifiers::CONTROL), ("Alt-", KeyModifiers::ALT), ("⇧", KeyModifiers::SHIFT)];
    let with_modifier =
        modifiers.into_iter().find_map(|(prefix, held)| Some((name.strip_prefix(prefix)?, held)));
    let (name, held) = with_modifier.unwrap_or((name, KeyModifiers::NONE));
    Some(KeyEvent::new(key_for_name(name)?, held))
}

/// The name of a key press in the tables; `None`: no table has it.
pub(crate) fn key_name(event: &KeyEvent) -> Option<String> {
    let has = |modifier| event.modifiers.contains(modifier);
    if has(KeyModifiers::ALT) {
        return None;
    }

    let is_control = has(KeyModifiers::CONTROL);
    let name = match event.code {
        KeyCode::Char(' ') => "Space".to_owned(),
        // Terminals with the enhanced protocol report Shift and the lower-case letter.
        KeyCode::Char(letter)
            if letter.is_ascii_lowercase() && (is_control || has(KeyModifiers::SHIFT)) =>
        {
            letter.to_ascii_uppercase().to_string()
        }
        KeyCode::Char(letter) if letter.is_ascii() => letter.to_string(),
        KeyCode::F(number) => format!("F{number}"),
        KeyCode::BackTab => "⇧Tab".to_owned(),
        KeyCode::Tab if has(KeyModifiers::SHIFT) => "⇧Tab".to_owned(),
        code => NAMED_KEYS.into_iter().find(|(known, _)| *known == code)?.1.to_owned(),
    };

    Some(if is_control { format!("Ctrl-{name}") } else { name })
}
