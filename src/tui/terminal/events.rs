//! Converts crossterm's events into the console's messages.

use crate::input::{KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use crate::msg::Msg;
use crossterm::event::{self as ct, Event};

/// The message for an event; `None` if the console does not handle it. A new size is none: the next frame looks for it.
pub(crate) fn to_msg(event: Event) -> Option<Msg> {
    // Both types have the same bits.
    let modifiers = |held: ct::KeyModifiers| KeyModifiers::from_bits_retain(held.bits());
    match event {
        Event::Key(key) if key.is_release() => None,
        Event::Key(key) => Some(Msg::Key(KeyEvent::new(to_key_code(key.code), modifiers(key.modifiers)))),
        Event::Mouse(ct::MouseEvent { kind, column, row, modifiers: held }) => {
            Some(Msg::Mouse(MouseEvent { kind: to_mouse_kind(kind)?, column, row, modifiers: modifiers(held) }))
        }
        Event::Paste(text) => Some(Msg::Paste(text)),
        Event::Resize(..) | Event::FocusGained | Event::FocusLost => None,
    }
}

fn to_key_code(code: ct::KeyCode) -> KeyCode {
    match code {
        ct::KeyCode::Char(character) => KeyCode::Char(character),
        ct::KeyCode::F(number) => KeyCode::F(number),
        ct::KeyCode::Enter => KeyCode::Enter,
        ct::KeyCode::Esc => KeyCode::Esc,
        ct::KeyCode::Tab => KeyCode::Tab,
        ct::KeyCode::BackTab => KeyCode::BackTab,
        ct::KeyCode::Backspace => KeyCode::Backspace,
        ct::KeyCode::Delete => KeyCode::Delete,
        ct::KeyCode::Up => KeyCode::Up,
        ct::KeyCode::Down => KeyCode::Down,
        ct::KeyCode::Left => KeyCode::Left,
        ct::KeyCode::Right => KeyCode::Right,
        ct::KeyCode::Home => KeyCode::Home,
        ct::KeyCode::End => KeyCode::End,
        ct::KeyCode::PageUp => KeyCode::PageUp,
        ct::KeyCode::PageDown => KeyCode::PageDown,
        _ => KeyCode::Other,
    }
}

fn to_mouse_kind(kind: ct::MouseEventKind) -> Option<MouseEventKind> {
    match kind {
        ct::MouseEventKind::Down(ct::MouseButton::Left) => Some(MouseEventKind::Down(MouseButton::Left)),
        ct::MouseEventKind::Down(ct::MouseButton::Right) => Some(MouseEventKind::Down(MouseButton::Right)),
        ct::MouseEventKind::Drag(ct::MouseButton::Left) => Some(MouseEventKind::Drag(MouseButton::Left)),
        ct::MouseEventKind::ScrollUp => Some(MouseEventKind::ScrollUp),
        ct::MouseEventKind::ScrollDown => Some(MouseEventKind::ScrollDown),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modifiers_have_the_bits_of_crossterm() {
        for (name, modifier) in KeyModifiers::all().iter_names() {
            assert_eq!(ct::KeyModifiers::from_name(name).map(|held| held.bits()), Some(modifier.bits()), "{name}");
        }
    }
}
