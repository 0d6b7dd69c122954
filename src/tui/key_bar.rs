//! The last row: the keys of whatever has the focus.
//!
//! ```text
//!  ↵ partitions  b records  p produce  e edit  / filter            : command  ? help  q quit
//! ```
//! Invariants: nothing replaces it. It has only keys that work now, each can be clicked, and a
//! wider terminal shows no fewer.

use crate::glyphs::ENTER;
use crate::model::Model;
use crate::pen::{KEY_GAP, KeyLabel, Pen};
use crate::screen::Screen;
use crate::screens::learn;
use crate::theme::ThemeBackgroundRole;
use ratatui::layout::{Margin, Rect};

/// The label of `:` is worth more than the keys after these.
const KEYS_BEFORE_COMMAND_LABEL: usize = 6;

/// The keys of a dialog or a text field; `None` if the screen has the focus.
pub fn modal_keys(model: &Model) -> Option<Vec<KeyLabel<'static>>> {
    if let Some(dialog) = model.overlays.last() {
        return Some(dialog.keys(&model.view));
    }
    if model.filter_input.is_some() {
        return Some(vec![(ENTER, "keep"), ("Esc", "show all")]);
    }
    (model.screen_spec().typing_keys)(model).map(<[_]>::to_vec)
}

/// The keys of the screen, the most useful first.
fn screen_keys(model: &Model) -> Vec<KeyLabel<'static>> {
    // The past has the same keys on every screen, and no others.
    if let Some(past) = model.past {
        let space = if past.played_at_ms.is_some() { "stop" } else { "play" };
        let mut keys = vec![("End", "live"), ("[ ]", "1 s"), ("{ }", "event"), ("Space", space)];
        keys.extend(model.view.host.can.slow.then_some(("- =", "speed")));
        keys.extend([(", .", "step"), ("m", "mark"), ("", "the past is read-only")]);
        return keys;
    }

    let mut keys = Vec::new();
    if let Some(lesson) = &model.view.lesson
        && model.screen != Screen::Learn
        && !model.is_in_page
    {
        keys.push((
            Screen::Learn.tab_key(),
            if lesson.incident.is_some() { "incident" } else { "back to lesson" },
        ));
    }
    keys.extend(model.screen_spec().keys.hints(model));
    if model.can_end_command() {
        keys.retain(|(key, _)| *key != "Space");
        keys.insert(0, ("Space", "end the command"));
    }
    keys
}

/// Draws the keys of a dialog, or else those of the screen with the shared ones at the right.
pub(crate) fn draw(pen: &mut Pen<'_>, model: &Model, row: Rect) {
    pen.clear(row, ThemeBackgroundRole::Raised);
    let row = row.inner(Margin::new(1, 0));
    if let Some(mut keys) = modal_keys(model) {
        // The last key is the way out, so it always stays.
        while keys.len() > 1 && pen.keys_width(&keys) > row.width {
            keys.remove(keys.len() - 2);
        }
        pen.draw_keys(row.x, row.y, row.width, &keys);
        return;
    }

    let answers = learn::answer_keys(model);
    let answers = answers.iter().map(|(letters, label)| (letters.as_str(), *label));
    let keys: Vec<KeyLabel<'_>> = answers.chain(screen_keys(model)).collect();

    // A page cannot be quit.
    let mut last_keys = vec![(":", "command"), ("?", "help")];
    if !model.is_in_page {
        last_keys.push(("q", "quit"));
    }

    let first_keys = &keys[..keys.len().min(KEYS_BEFORE_COMMAND_LABEL)];
    let mut shown = &keys[..];
    if pen.keys_width(first_keys) + KEY_GAP + pen.keys_width(&last_keys) > row.width {
        last_keys[0].1 = "";
        shown = first_keys;
    }

    let end = pen.draw_keys_right(row.x, row.right(), row.y, &last_keys);
    pen.draw_keys(row.x, row.y, end.saturating_sub(row.x + KEY_GAP), shown);
}
