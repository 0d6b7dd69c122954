//! Sparklines and strips: the history of a value as small bars.
//!
//! Invariants: the newest sample is on the right. Zero is the lowest bar, so an empty history is
//! visible too. The full block is never used, so rows stay apart.

use crate::glyphs::SPARK;
use crate::pen::Pen;
use ratatui::style::Style;

/// Draws the newest samples of `history` in `cells` cells; the largest one shown is the tallest
/// bar.
pub(crate) fn draw(pen: &mut Pen<'_>, x: u16, y: u16, cells: u16, history: &[u64], style: Style) {
    let shown = &history[history.len().saturating_sub(cells as usize)..];
    let top = shown.iter().copied().max().unwrap_or(0).max(1);
    let missing = cells - shown.len() as u16;
    pen.draw_repeated_glyph(x, y, missing, SPARK[0], style);
    for (column, &sample) in (x + missing..).zip(shown) {
        pen.draw_text(column, y, 1, bar_glyph(sample, top), style);
    }
}

/// The bar of a value, on a scale from 0 to `top`, which is above 0.
pub(crate) fn bar_glyph(value: u64, top: u64) -> &'static str {
    let index = (u128::from(value) * 6).div_ceil(u128::from(top));
    SPARK[(index as usize).min(6)]
}
