//! The hint row while a key waits for its second press.

use crate::model::PendingKeyConfirm;
use crate::pen::{Pen, styled, truncate_at_word_boundary, width};
use crate::theme::ColorRole;
use crate::{keymap, overlays};
use kafkarium_view::CommandEffectSeverity;

/// `press K to kill 3  ▲ Leaves 1 of 3 voters: no controller until one returns.  u undoes it`
pub(super) fn draw_confirm_hint(pen: &mut Pen<'_>, pending: &PendingKeyConfirm, x: u16, until: u16, y: u16) {
    let theme = pen.theme;
    let line = &pending.forecast.line;
    let verb = line.split(' ').next().unwrap_or_default();
    let key = keymap::key_for_command(verb).unwrap_or("");
    let (severity, text) = match &pending.forecast.effect {
        Some(consequence) => (consequence.severity, consequence.text.as_str()),
        None => (CommandEffectSeverity::Harmless, ""),
    };
    let (role, glyph) = overlays::palette::severity_color_and_glyph(severity);
    let undo = match (&pending.forecast.undo, severity) {
        (_, CommandEffectSeverity::Refused) | (None, _) => String::new(),
        (Some(_), _) => "  u undoes it".to_string(),
    };
    let warning = if text.is_empty() { String::new() } else { format!("{glyph} {text}") };
    // Nothing has happened yet: the next press does it, unless it is refused.
    let (press, to) = if severity == CommandEffectSeverity::Refused { ("", "") } else { ("press ", " to") };
    let act = format!("{to} {line}  ");
    let fits = x + width(press) + width(key) + width(&act) + width(&warning) <= until;
    let head = [
        styled(if fits { press } else { "" }, theme.fg(ColorRole::Dim)),
        styled(key, theme.badge_style(ColorRole::Focus)),
        styled(act, theme.bold(ColorRole::Text)),
    ];
    let mut at = pen.draw_styled(x, y, until.saturating_sub(x), &head);
    let available = until.saturating_sub(at);
    at = pen.draw_text(at, y, available, &truncate_at_word_boundary(&warning, available), theme.fg(role));
    if pending.branches && severity != CommandEffectSeverity::Refused {
        at = pen.draw_text(at, y, until.saturating_sub(at), "  starts a new history", theme.fg(ColorRole::Lead));
    }
    if at + width(&undo) <= until {
        pen.draw_text(at, y, until - at, &undo, theme.fg(ColorRole::Dim));
    }
}
