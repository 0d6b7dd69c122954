//! Messages: the newest one has rows of its own above the key bar, for six seconds. An error stays
//! until `Esc`, the next message or the next command.
//!
//! Invariant: a message covers nothing, because the layout makes room for it ([`Toast::height`]).

use crate::glyphs;
use crate::headline::sentence::HeadlineSeverity;
use crate::pen::{KEY_GAP, Pen, styled, width, wrap};
use crate::theme::ColorRole;
use kafkarium_view::{BrokerId, PartitionName};
use ratatui::layout::Rect;

/// How long a message stays, in real time.
pub(crate) const DURATION_MS: u64 = 6_000;
/// An error that was shown for less than this has not been read, in real time.
const READING_MS: u64 = 1_000;
/// The most rows of a message.
const ROWS_MAX: usize = 5;
/// The columns before its text, for its symbol.
const TEXT_INDENT: u16 = 3;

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
    /// When it appeared; [`u64::MAX`] after [`Toast::keep_until_dismissed`].
    pub shown_at_ms: u64,
}

impl Toast {
    /// Lets it stay as long as an error does: its six seconds never begin.
    pub fn keep_until_dismissed(&mut self) {
        self.shown_at_ms = u64::MAX;
    }

    /// Whether its time is over at `now_ms`. Errors stay.
    pub(crate) fn is_expired(&self, now_ms: u64) -> bool {
        self.level != HeadlineSeverity::Bad
            && now_ms.saturating_sub(self.shown_at_ms) >= DURATION_MS
    }

    /// Whether `'` has a target.
    pub(crate) fn has_jump_target(&self) -> bool {
        self.partition.is_some() || self.broker.is_some()
    }

    /// Whether it reports an event of the cluster, and not the result of a command.
    pub(crate) fn is_about_cluster(&self) -> bool {
        self.event.is_some() || self.has_jump_target()
    }

    /// Whether it is an error that came so shortly before `now_ms` that it is shown again after the
    /// next message.
    pub(crate) fn is_unread_error(&self, now_ms: u64) -> bool {
        self.level == HeadlineSeverity::Bad && now_ms.saturating_sub(self.shown_at_ms) < READING_MS
    }

    /// The rows that it needs on a terminal of this width.
    pub(crate) fn height(&self, columns: u16) -> u16 {
        self.lines(columns).len() as u16
    }

    /// Whether it offers `Esc`. Any other message leaves that key to the screen.
    pub(crate) fn takes_escape(&self) -> bool {
        !self.key_hints().is_empty()
    }

    /// The keys that act on it, each with its effect.
    fn key_hints(&self) -> &'static [(&'static str, &'static str)] {
        let never_expires = !self.is_expired(u64::MAX);
        if self.has_jump_target() {
            &[("'", "go there"), ("Esc", "dismiss")]
        } else if never_expires {
            &[("Esc", "dismiss")]
        } else {
            &[]
        }
    }

    /// Its text at the left of the keys: title and body in one line if they fit.
    fn lines(&self, columns: u16) -> Vec<ToastLine> {
        let hint_cells: u16 = self
            .key_hints()
            .iter()
            .map(|(key, label)| KEY_GAP + width(key) + 1 + width(label))
            .sum();
        let cells = columns.saturating_sub(TEXT_INDENT + hint_cells + 1);
        let line = |title: String, body: String| ToastLine { title, body };
        let is_single_line = !self.title.contains('\n') && !self.body.contains('\n');
        if is_single_line
            && width(&self.title).saturating_add(width(&self.body)).saturating_add(2) <= cells
        {
            return vec![line(format!("{}  ", self.title), self.body.clone())];
        }

        let mut lines: Vec<ToastLine> =
            wrap(&self.title, cells).into_iter().map(|title| line(title, String::new())).collect();
        if !self.body.is_empty() {
            lines.extend(wrap(&self.body, cells).into_iter().map(|body| line(String::new(), body)));
        }
        if lines.len() > ROWS_MAX {
            lines.truncate(ROWS_MAX);
            lines[ROWS_MAX - 1].body.push('…');
        }
        lines
    }

    /// Draws it into the rows that the layout has for it. Its keys work only while the screen has
    /// the focus.
    pub(crate) fn draw(&self, pen: &mut Pen<'_>, area: Rect, has_keys: bool) {
        let theme = pen.theme;
        let (glyph, role) = match self.level {
            HeadlineSeverity::Good => (glyphs::DONE, ColorRole::Sync),
            HeadlineSeverity::Notice | HeadlineSeverity::InProgress | HeadlineSeverity::Unknown => {
                (glyphs::ATTENTION, ColorRole::Lag)
            }
            HeadlineSeverity::Bad => (glyphs::DEAD, ColorRole::Dead),
        };
        pen.draw_text(area.x + 1, area.y, 1, glyph, theme.bold(role));

        for (line, y) in self.lines(area.width).into_iter().zip(area.y..area.bottom()) {
            let pieces = [
                styled(line.title, theme.bold(role)),
                styled(line.body, theme.fg(ColorRole::Text)),
            ];
            pen.draw_styled(area.x + TEXT_INDENT, y, area.width - TEXT_INDENT, &pieces);
        }
        if has_keys {
            pen.draw_keys_right(area.x, area.right() - 1, area.bottom() - 1, self.key_hints());
        }
    }
}

/// A row of a message, with a part of its title, of its body, or both.
struct ToastLine {
    title: String,
    body: String,
}
