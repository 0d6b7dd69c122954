//! The text fields of dialogs, filters and editors: their keys, which are those of readline, and
//! their drawing.

use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::pen::{Pen, grapheme_width, graphemes};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use ratatui::layout::Rect;
use tui_input::{Input, InputRequest};

/// The most characters in a text field: each key costs time in proportion.
pub const INPUT_CHARS_MAX: usize = 8_192;

/// The edit of a key in a text field. The table of tui-input needs a terminal, and lacks Alt.
fn to_input_request(key: &KeyEvent) -> Option<InputRequest> {
    use KeyCode::{Backspace, Char, Delete, End, Home, Left, Right};
    use KeyModifiers as Modifiers;

    Some(match (key.code, key.modifiers) {
        (Backspace, Modifiers::NONE) | (Char('h'), Modifiers::CONTROL) => {
            InputRequest::DeletePrevChar
        }
        (Delete, Modifiers::NONE) | (Char('d'), Modifiers::CONTROL) => InputRequest::DeleteNextChar,
        (Left, Modifiers::NONE) | (Char('b'), Modifiers::CONTROL) => InputRequest::GoToPrevChar,
        (Left, Modifiers::CONTROL) | (Left | Char('b'), Modifiers::META | Modifiers::ALT) => {
            InputRequest::GoToPrevWord
        }
        (Right, Modifiers::NONE) | (Char('f'), Modifiers::CONTROL) => InputRequest::GoToNextChar,
        (Right, Modifiers::CONTROL) | (Right | Char('f'), Modifiers::META | Modifiers::ALT) => {
            InputRequest::GoToNextWord
        }
        (Home, Modifiers::NONE) | (Char('a'), Modifiers::CONTROL) => InputRequest::GoToStart,
        (End, Modifiers::NONE) | (Char('e'), Modifiers::CONTROL) => InputRequest::GoToEnd,
        (Char('w'), Modifiers::CONTROL) | (Backspace, Modifiers::META | Modifiers::ALT) => {
            InputRequest::DeletePrevWord
        }
        (Delete, Modifiers::CONTROL) | (Char('d'), Modifiers::META | Modifiers::ALT) => {
            InputRequest::DeleteNextWord
        }
        (Char('u'), Modifiers::CONTROL) => InputRequest::DeleteFromStart,
        (Char('k'), Modifiers::CONTROL) => InputRequest::DeleteTillEnd,
        (Char('y'), Modifiers::CONTROL) => InputRequest::Yank,
        (Char(character), Modifiers::NONE | Modifiers::SHIFT) => {
            InputRequest::InsertChar(character)
        }
        // AltGr arrives as Control and Alt.
        (Char(character), held) if held == Modifiers::CONTROL | Modifiers::ALT => {
            InputRequest::InsertChar(character)
        }
        _ => return None,
    })
}

/// Whether a key after ESC is Alt with that key in a text field.
pub(crate) fn is_alt_key(code: KeyCode) -> bool {
    use KeyCode::{Backspace, Char, Down, Left, Right, Up};
    matches!(code, Char('b' | 'f' | 'd') | Backspace | Left | Right | Up | Down)
}

/// Whether a key types or deletes text, and so replaces a text that is selected.
pub(crate) fn replaces_selection(key: &KeyEvent) -> bool {
    use InputRequest::{DeleteNextChar, DeletePrevChar, InsertChar};
    matches!(to_input_request(key), Some(InsertChar(_) | DeletePrevChar | DeleteNextChar))
}

/// Passes a key to a text field. Returns whether the text changed.
pub(crate) fn apply_key(input: &mut Input, key: &KeyEvent) -> bool {
    let before = input.clone();
    // tui-input goes to the start of the next word, and readline to its end.
    let (request, times) = match to_input_request(key) {
        Some(InputRequest::GoToNextWord) => (InputRequest::GoToNextChar, chars_to_word_end(input)),
        Some(InputRequest::DeleteNextWord) => {
            (InputRequest::DeleteNextChar, chars_to_word_end(input))
        }
        Some(request) => (request, 1),
        None => return false,
    };
    for _ in 0..times {
        input.handle(request);
    }

    let is_changed = input.value() != before.value();
    let length = |input: &Input| input.value().chars().count();
    if is_changed && length(input) > INPUT_CHARS_MAX.max(length(&before)) {
        *input = before;
        return false;
    }
    is_changed
}

/// The characters from the cursor to the end of the present or the next word.
fn chars_to_word_end(input: &Input) -> usize {
    let rest = || input.value().chars().skip(input.cursor());
    let before_word = rest().take_while(|character| !character.is_alphanumeric()).count();
    before_word
        + rest().skip(before_word).take_while(|character| character.is_alphanumeric()).count()
}

/// Inserts pasted text at the cursor, as much as fits.
pub(crate) fn insert_text(input: &mut Input, text: &str) {
    let value = input.value();
    let cursor = input.cursor();
    let capacity = INPUT_CHARS_MAX.saturating_sub(value.chars().count());
    let at = value.char_indices().nth(cursor).map_or(value.len(), |(at, _)| at);
    let added: String = text.chars().take(capacity).collect();
    let count = added.chars().count();
    *input =
        Input::new(format!("{}{added}{}", &value[..at], &value[at..])).with_cursor(cursor + count);
}

/// The symbol for a line end in a field.
const LINE_END: char = '¶';

/// The most characters that are drawn in one cell: a letter with its marks, or a part of an emoji.
const CHARS_PER_CELL_MAX: usize = 8;

/// The part of a text that a field of so many cells can show, and the index of the cursor in it.
/// The text may be a record of a megabyte.
pub(crate) fn text_around_cursor(input: &Input, cells: u16) -> (&str, usize) {
    let reach = usize::from(cells) * CHARS_PER_CELL_MAX;
    let skipped = input.cursor().saturating_sub(reach);
    let mut rest = input.value().chars();
    if let Some(last) = skipped.checked_sub(1) {
        rest.nth(last);
    }

    let text = rest.as_str();
    let end = text.char_indices().nth(2 * reach).map_or(text.len(), |(at, _)| at);
    (&text[..end], input.cursor() - skipped)
}

/// Draws a one-line text field with its cursor. Returns the column after the field.
pub(crate) fn draw_input(
    pen: &mut Pen<'_>,
    x: u16,
    y: u16,
    cells: u16,
    input: &Input,
    focused: bool,
) -> u16 {
    let theme = pen.theme;
    // The shown text is as long as the real one, so that the cursor is at its place.
    let printable = |character: char| match character {
        '\n' => LINE_END,
        other if other.is_control() => ' ',
        other => other,
    };
    let (text, cursor) = text_around_cursor(input, cells);
    let input = &Input::new(text.chars().map(printable).collect()).with_cursor(cursor);

    if focused {
        pen.set_background(Rect { x, y, width: cells, height: 1 }, ThemeBackgroundRole::Selection);
    }
    let inner = cells.saturating_sub(1);
    let scroll = input.visual_scroll(usize::from(inner));
    let mut shown = input.value();
    let mut skipped = 0;
    while skipped < scroll
        && let Some(grapheme) = graphemes(shown).next()
    {
        skipped += grapheme_width(grapheme);
        shown = &shown[grapheme.len()..];
    }
    pen.draw_clipped(x, y, inner, shown, theme.bold(ColorRole::Text));

    if focused {
        let at = x + u16::try_from(input.visual_cursor().max(scroll) - scroll)
            .unwrap_or(inner)
            .min(inner);
        let style = theme.fg(ColorRole::Text).add_modifier(ratatui::style::Modifier::REVERSED);
        pen.buffer
            .set_style(Rect { x: at, y, width: 1, height: 1 }.intersection(pen.buffer.area), style);
    }
    x + cells
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_reads_only_the_text_around_its_cursor() {
        let text = format!("{}ä|ö{}", "é".repeat(1_000), "x".repeat(1_000));
        let input = Input::new(text.clone()).with_cursor(1_001);
        let (around, cursor) = text_around_cursor(&input, 1);
        assert_eq!((around, cursor), ("éééééééä|öxxxxxx", 8));
        assert_eq!(text_around_cursor(&Input::new(text), 1), ("xxxxxxxx", 8));
        assert_eq!(text_around_cursor(&Input::new("ab".into()).with_cursor(1), 1), ("ab", 1));
    }
}
