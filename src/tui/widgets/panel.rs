//! A part of a screen with a title: with a border if there is room, else with a line above.

use crate::layout::{FrameLayout, WidthClass};
use crate::pen::{Pen, StyledText, styled};
use crate::theme::ColorRole;
use ratatui::layout::Rect;

/// Whether the panels of a screen have borders.
pub fn has_borders(frame: FrameLayout) -> bool {
    frame.width >= WidthClass::Medium && frame.body.height >= 18
}

/// The rows that a panel needs beside its content.
pub fn border_rows(frame: FrameLayout) -> u16 {
    if has_borders(frame) { 2 } else { 1 }
}

/// Draws a panel with its title, and facts at its right end. Returns the inside.
pub fn draw_panel(
    pen: &mut Pen<'_>,
    area: Rect,
    title: &str,
    facts: &[StyledText<'_>],
    focused: bool,
    frame: FrameLayout,
) -> Rect {
    if has_borders(frame) {
        return pen.draw_pane(area, title, facts, focused);
    }
    let title = [styled(title, pen.theme.bold(if focused { ColorRole::Focus } else { ColorRole::Text }))];
    let inside = Rect { x: area.x + 1, width: area.width.saturating_sub(2), ..area };
    if area.height > 0 {
        pen.draw_rule(inside.x, inside.right(), area.y, &title, facts);
    }
    Rect { y: area.y + 1, height: area.height.saturating_sub(1), ..inside }
}
