//! Edits the text fields of dialogs, filters and editors.

use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use tui_input::{Input, InputRequest};

/// The most characters in a text field: each key costs time in proportion.
pub const INPUT_CHARS_MAX: usize = 8_192;

/// The edit of a key in a text field. These are the keys of tui-input's back end for crossterm, which needs a terminal.
fn to_input_request(key: &KeyEvent) -> Option<InputRequest> {
    use KeyCode::{Backspace, Char, Delete, End, Home, Left, Right};
    use KeyModifiers as Modifiers;
    Some(match (key.code, key.modifiers) {
        (Backspace, Modifiers::NONE) | (Char('h'), Modifiers::CONTROL) => InputRequest::DeletePrevChar,
        (Delete, Modifiers::NONE) => InputRequest::DeleteNextChar,
        (Left, Modifiers::NONE) | (Char('b'), Modifiers::CONTROL) => InputRequest::GoToPrevChar,
        (Left, Modifiers::CONTROL) | (Char('b'), Modifiers::META) => InputRequest::GoToPrevWord,
        (Right, Modifiers::NONE) | (Char('f'), Modifiers::CONTROL) => InputRequest::GoToNextChar,
        (Right, Modifiers::CONTROL) | (Char('f'), Modifiers::META) => InputRequest::GoToNextWord,
        (Home, Modifiers::NONE) | (Char('a'), Modifiers::CONTROL) => InputRequest::GoToStart,
        (End, Modifiers::NONE) | (Char('e'), Modifiers::CONTROL) => InputRequest::GoToEnd,
        (Char('w'), Modifiers::CONTROL) | (Char('d'), Modifiers::META) => InputRequest::DeletePrevWord,
        (Backspace, Modifiers::META | Modifiers::ALT) => InputRequest::DeletePrevWord,
        (Delete, Modifiers::CONTROL) => InputRequest::DeleteNextWord,
        (Char('u'), Modifiers::CONTROL) => InputRequest::DeleteLine,
        (Char('k'), Modifiers::CONTROL) => InputRequest::DeleteTillEnd,
        (Char('y'), Modifiers::CONTROL) => InputRequest::Yank,
        (Char(character), Modifiers::NONE | Modifiers::SHIFT) => InputRequest::InsertChar(character),
        // AltGr arrives as Control and Alt.
        (Char(character), held) if held == Modifiers::CONTROL | Modifiers::ALT => InputRequest::InsertChar(character),
        _ => return None,
    })
}

/// Passes a key to a text field. Returns whether the text changed.
pub(crate) fn apply_key(input: &mut Input, key: &KeyEvent) -> bool {
    let before = input.clone();
    let is_changed = to_input_request(key).and_then(|request| input.handle(request)).is_some_and(|change| change.value);
    let length = |input: &Input| input.value().chars().count();
    if is_changed && length(input) > INPUT_CHARS_MAX.max(length(&before)) {
        *input = before;
        return false;
    }
    is_changed
}

/// Inserts pasted text at the cursor, as much as fits.
pub(crate) fn insert_text(input: &mut Input, text: &str) {
    let value = input.value();
    let cursor = input.cursor();
    let capacity = INPUT_CHARS_MAX.saturating_sub(value.chars().count());
    let at = value.char_indices().nth(cursor).map_or(value.len(), |(at, _)| at);
    let added: String = text.chars().take(capacity).collect();
    let count = added.chars().count();
    *input = Input::new(format!("{}{added}{}", &value[..at], &value[at..])).with_cursor(cursor + count);
}
