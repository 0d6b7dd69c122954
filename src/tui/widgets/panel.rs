//! A part of a screen with a title: with a border if there is room, else with a line above.

use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::pen::{Pen, StyledText, styled};
use crate::theme::ColorRole;
use ratatui::layout::Rect;

/// Whether the panels of a screen have borders.
pub(crate) fn has_borders(frame: ScreenLayout) -> bool {
    frame.width >= WidthBreakpoint::Medium && frame.body.height >= 18
}

/// The rows that a panel needs beside its content.
pub(crate) fn border_height(frame: ScreenLayout) -> u16 {
    if has_borders(frame) { 2 } else { 1 }
}

/// Draws a panel with its title, and details at its right end. Returns the inside.
pub(crate) fn draw_panel(
    pen: &mut Pen<'_>,
    area: Rect,
    title: &str,
    details: &[StyledText<'_>],
    focused: bool,
    frame: ScreenLayout,
) -> Rect {
    if has_borders(frame) {
        return pen.draw_pane_border(area, title, details, focused);
    }
    let title = [styled(title, pen.theme.bold(if focused { ColorRole::Focus } else { ColorRole::Text }))];
    let inside = Rect { x: area.x + 1, width: area.width.saturating_sub(2), ..area };
    if area.height > 0 {
        pen.draw_titled_rule(inside.x, inside.right(), area.y, &title, details);
    }
    Rect { y: area.y + 1, height: area.height.saturating_sub(1), ..inside }
}
