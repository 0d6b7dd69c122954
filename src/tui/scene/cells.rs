//! Paints a scene into the cells of a terminal.

use super::{Scene, SceneShape, SceneSymbol};
use crate::glyphs;
use crate::pen::{Pen, width};
use crate::theme::ColorRole;
use kafkarium_view::RecordTrafficKind;
use ratatui::layout::Position;
use std::collections::BTreeMap;

const LEFT: u8 = 1;
const RIGHT: u8 = 2;
const UP: u8 = 4;
const DOWN: u8 = 8;
/// The glyph for each set of directions.
const LINES: [&str; 16] =
    [" ", "─", "─", "─", "│", "╯", "╰", "┴", "│", "╮", "╭", "┬", "│", "┤", "├", "┼"];

impl SceneSymbol {
    pub(crate) fn glyph(self) -> &'static str {
        match self {
            SceneSymbol::Committed => glyphs::RECORD,
            SceneSymbol::Uncommitted => glyphs::UNCOMMITTED_RECORD,
            SceneSymbol::Diverged => glyphs::CUT,
            SceneSymbol::Missing => glyphs::MISSING,
            SceneSymbol::Cross => glyphs::DEAD,
            SceneSymbol::Gap => "+",
            SceneSymbol::Leader => glyphs::LEADER,
            SceneSymbol::HighWatermark => glyphs::BAR,
            SceneSymbol::Message(RecordTrafficKind::Records) => glyphs::ALIVE,
            SceneSymbol::Message(RecordTrafficKind::Fetch) => glyphs::OUT_OF_SYNC,
            SceneSymbol::Message(RecordTrafficKind::Acknowledgement) => glyphs::DONE,
            SceneSymbol::ArrowLeft => glyphs::ARROW_LEFT,
            SceneSymbol::ArrowRight => glyphs::ARROW_RIGHT,
        }
    }
}

impl Scene {
    /// Paints the shapes in their order, so that later ones cover earlier ones.
    pub(crate) fn draw(&self, pen: &mut Pen<'_>) {
        let theme = pen.theme;
        let mut joints = BTreeMap::new();

        if let Some(dots) = &mut pen.animated_dots {
            dots.extend_from_slice(&self.dots);
        }

        for (index, shape) in self.shapes.iter().enumerate() {
            match shape {
                _ if pen.animated_dots.is_some() && self.dot_shapes.contains(&index) => {}
                SceneShape::Frame { area, role, is_dashed, .. } if area.height == 1 => {
                    let side = if *is_dashed { "╎" } else { "│" };
                    for x in [area.x, area.right() - 1] {
                        pen.draw_text(x, area.y, 1, side, theme.fg(*role));
                    }
                }
                SceneShape::Frame { area, role, is_dashed, .. } => {
                    pen.draw_border(*area, theme.fg(*role), *is_dashed, &[], &[]);
                }
                SceneShape::Link { cells, role, is_dashed, .. } => {
                    draw_link(pen, &mut joints, cells, *role, *is_dashed)
                }
                SceneShape::Text { at, text, role, is_bold } => {
                    let style = if *is_bold { theme.bold(*role) } else { theme.fg(*role) };
                    pen.draw_text(at.x, at.y, width(text), text, style);
                }
                SceneShape::Symbol { at, symbol, role, .. } => {
                    pen.draw_text(at.x, at.y, 1, symbol.glyph(), theme.fg(*role));
                }
                SceneShape::Timer { area, elapsed_permille } => {
                    let done = area.width * elapsed_permille / 1_000;
                    let style = theme.fg(ColorRole::Lag);
                    let x = pen.draw_repeated_glyph(area.x, area.y, done, glyphs::LAG, style);
                    pen.draw_repeated_glyph(x, area.y, area.width - done, glyphs::SPARK[0], style);
                }
            }
        }
    }
}

/// Draws a link. `joints` has the directions of earlier links in each cell, and whether one turns
/// there: links that only cross are not joined.
fn draw_link(
    pen: &mut Pen<'_>,
    joints: &mut BTreeMap<(u16, u16), (u8, bool)>,
    cells: &[Position],
    role: ColorRole,
    is_dashed: bool,
) {
    for (index, at) in cells.iter().enumerate() {
        let direction = |to: &Position| match (to.x < at.x, to.x > at.x, to.y < at.y) {
            (true, ..) => LEFT,
            (_, true, _) => RIGHT,
            (.., true) => UP,
            _ => DOWN,
        };
        // A link that turns in its first cell comes from the box at its left.
        let before = index.checked_sub(1).map_or(LEFT, |before| direction(&cells[before]));
        let own = cells.get(index + 1).map_or(LEFT | RIGHT, |next| before | direction(next));

        let (directions, has_turn) = joints.entry((at.x, at.y)).or_default();
        *directions |= own;
        *has_turn |= own != LEFT | RIGHT && own != UP | DOWN;

        let glyph = match (LINES[usize::from(*directions)], is_dashed) {
            ("┼", _) if !*has_turn => "│",
            ("─", true) => "╌",
            ("│", true) => "╎",
            (glyph, _) => glyph,
        };
        pen.draw_text(at.x, at.y, 1, glyph, pen.theme.fg(role));
    }
}
