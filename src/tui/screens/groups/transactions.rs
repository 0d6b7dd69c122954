//! Transactions, below the groups: the state and duration for each transactional id.
//!
//! Invariants: ids that do not fit are counted.

use crate::glyphs;
use crate::numbers::format_duration;
use crate::pen::{Pen, styled, truncate_middle};
use crate::theme::ColorRole;
use kafkarium_view::{GroupsScreenData, OpenTransaction, TransactionRow};
use ratatui::layout::Rect;

/// The most rows: the heading, and one for each id.
pub(super) fn max_list_height(groups: &GroupsScreenData) -> u16 {
    match groups.transactional_ids {
        0 => 0,
        ids => u16::try_from(ids).unwrap_or(u16::MAX).min(8) + 1,
    }
}

/// Draws them into an area that begins with their heading.
pub(super) fn draw_transaction_list(pen: &mut Pen<'_>, groups: &GroupsScreenData, area: Rect) {
    let theme = pen.theme;
    let available = usize::from(area.height.saturating_sub(1));
    let is_cut = groups.transactional_ids > available;
    let count = if is_cut { groups.transactional_ids.to_string() } else { String::new() };
    let title = [styled("Transactions", theme.bold(ColorRole::Text))];
    pen.draw_titled_rule(area.x, area.right(), area.y, &title, &[styled(count, theme.fg(ColorRole::Dim))]);
    for (y, row) in (area.y + 1..).zip(groups.transactions.iter().take(available)) {
        draw_row(pen, row, Rect { y, height: 1, ..area });
    }
}

fn draw_row(pen: &mut Pen<'_>, row: &TransactionRow, area: Rect) {
    let theme = pen.theme;
    let (glyph, role, status) = match &row.open {
        None => (glyphs::OUT_OF_SYNC, ColorRole::Dim, "none open".to_owned()),
        Some(open) if open.is_ending => (glyphs::STARTING, ColorRole::Dim, "ends".to_owned()),
        // Times below a second would flicker.
        Some(open) if open.for_ms < 1_000 => (glyphs::ALIVE, ColorRole::Sync, "open".to_owned()),
        Some(open) => (glyphs::ALIVE, transaction_color(open), format!("open {}", format_duration(open.for_ms))),
    };
    pen.draw_text(area.x, area.y, 1, glyph, theme.fg(role));
    let status = format!("{} {}  {status}", glyphs::LEADER, row.coordinator);
    let from = pen.draw_text_right(area.x, area.right(), area.y, &status, theme.fg(role));
    let cells = from.saturating_sub(area.x + 3);
    pen.draw_text(area.x + 2, area.y, cells, &truncate_middle(&row.id, cells), theme.fg(ColorRole::Text));
}

/// A transaction that is open for half of its timeout delays consumers with read_committed.
fn transaction_color(open: &OpenTransaction) -> ColorRole {
    if open.for_ms.saturating_mul(2) >= open.timeout_ms { ColorRole::Lag } else { ColorRole::Sync }
}
