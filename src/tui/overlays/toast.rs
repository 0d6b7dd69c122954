//! Messages for six seconds: a short confirmation in one row, and at most two others at the bottom right. Errors stay until `Esc`.

use crate::glyphs;
use crate::headline::sentence::HeadlineSeverity;
use crate::pen::{Pen, width, wrap};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use kafkarium_view::{BrokerId, PartitionName};
use ratatui::layout::Rect;

/// How long a message stays, in real time.
pub(crate) const DURATION_MS: u64 = 6_000;

/// A message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Toast {
    /// Good, notice or bad.
    pub level: HeadlineSeverity,
    /// One line.
    pub title: String,
    /// One more.
    pub body: String,
    /// Where `'` goes.
    pub partition: Option<PartitionName>,
    /// Where `'` goes.
    pub broker: Option<BrokerId>,
    /// Its event: the message disappears when that is over.
    pub event: Option<u64>,
    /// When it appeared.
    pub shown_at_ms: u64,
}

impl Toast {
    /// Whether its time is over at `now_ms`. Errors stay.
    pub(crate) fn is_expired(&self, now_ms: u64) -> bool {
        self.level != HeadlineSeverity::Bad && now_ms.saturating_sub(self.shown_at_ms) >= DURATION_MS
    }

    /// Whether `'` has a target.
    pub(crate) fn has_jump_target(&self) -> bool {
        self.partition.is_some() || self.broker.is_some()
    }
}

/// The position of messages at the right of an area.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ToastPosition {
    /// From the top down: one that fits.
    Top,
    /// From the bottom up, the newest lowest.
    Bottom,
}

/// Draws the newest confirmation that fits into `row`, so that it does not cover its command's effect. Returns the messages that need a box.
pub(crate) fn draw_confirmation(pen: &mut Pen<'_>, toasts: &[Toast], row: Rect) -> Vec<Toast> {
    let (short, others): (Vec<Toast>, Vec<Toast>) = toasts.iter().cloned().partition(|toast| {
        let is_one_line = toast.body.is_empty() && !toast.title.contains('\n') && width(&toast.title) <= row.width - 4;
        toast.level == HeadlineSeverity::Good && is_one_line && !has_key_hints(toast)
    });
    if let Some(toast) = short.last() {
        let text = format!(" {} {} ", glyphs::DONE, toast.title);
        pen.draw_text(row.x, row.y, row.width, &text, pen.theme.badge_style(ColorRole::Sync));
    }
    others
}

/// Draws the newest two, or the newest one at the top.
pub(crate) fn draw_newest_toasts(pen: &mut Pen<'_>, toasts: &[Toast], area: Rect, position: ToastPosition) {
    let cells = 46.min(area.width);
    let mut bottom = area.bottom();
    for toast in toasts.iter().rev().take(if position == ToastPosition::Top { 1 } else { 2 }) {
        let lines = build_lines(toast, cells.saturating_sub(4));
        let height = lines.len() as u16 + 2 + u16::from(has_key_hints(toast));
        let Some(y) = bottom.checked_sub(height).filter(|y| *y >= area.y) else { return };
        let y = if position == ToastPosition::Top { area.y } else { y };
        draw_toast(pen, toast, &lines, Rect { x: area.right() - cells, y, width: cells, height });
        bottom = y;
    }
}

fn has_key_hints(toast: &Toast) -> bool {
    toast.has_jump_target() || toast.level == HeadlineSeverity::Bad
}

fn level_color_and_glyph(level: HeadlineSeverity) -> (ColorRole, &'static str) {
    match level {
        HeadlineSeverity::Good => (ColorRole::Sync, glyphs::DONE),
        HeadlineSeverity::Notice | HeadlineSeverity::InProgress | HeadlineSeverity::Unknown => {
            (ColorRole::Lag, glyphs::ATTENTION)
        }
        HeadlineSeverity::Bad => (ColorRole::Dead, glyphs::DEAD),
    }
}

/// The lines of a message, each with whether it belongs to the title.
fn build_lines(toast: &Toast, cells: u16) -> Vec<(String, bool)> {
    let title = wrap(&format!("{} {}", level_color_and_glyph(toast.level).1, toast.title), cells);
    let mut lines: Vec<(String, bool)> = title.into_iter().map(|line| (line, true)).collect();
    if !toast.body.is_empty() {
        lines.extend(wrap(&toast.body, cells).into_iter().map(|line| (line, false)));
    }
    lines.truncate(6);
    lines
}

fn draw_toast(pen: &mut Pen<'_>, toast: &Toast, lines: &[(String, bool)], area: Rect) {
    let theme = pen.theme;
    let role = level_color_and_glyph(toast.level).0;
    pen.clear(area, ThemeBackgroundRole::Canvas);
    let inside = pen.draw_border(area, theme.fg(role), false, &[], &[]);
    let cells = area.width.saturating_sub(4);
    for (y, (line, strong)) in (inside.y..).zip(lines) {
        let style = if *strong { theme.bold(role) } else { theme.fg(ColorRole::Text) };
        pen.draw_text(inside.x + 1, y, cells, line, style);
    }
    if has_key_hints(toast) {
        let mut pieces = Vec::new();
        if toast.has_jump_target() {
            pieces.extend(theme.styled_key_hint("'", " go there   "));
        }
        pieces.extend(theme.styled_key_hint("Esc", " dismiss"));
        pen.draw_styled(inside.x + 1, inside.bottom() - 1, cells, &pieces);
    }
}
