//! Pages without a cluster: the terminal is too small, or a port is in use.

use crate::layout::MIN_SIZE;
use crate::pen::{Pen, styled, wrap};
use crate::theme::ColorRole;
use ratatui::layout::Rect;

/// A port in use, and the alternatives.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortInUseErrorPage {
    pub port: u16,
    /// The process that listens there, if known: `java (pid 4121), probably another Kafka`.
    pub holder: Option<String>,
    /// The next free range: first and last port.
    pub free: Option<(u16, u16)>,
}

/// The user's choice on the page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PortInUseChoice {
    /// Start on the free range, from this port.
    UseFrom(u16),
    /// Try the same ports again.
    TryAgain,
    Quit,
}

/// Draws the page of a terminal that is too small. It must draw something useful at any size.
pub(crate) fn draw_terminal_too_small(pen: &mut Pen<'_>, area: Rect, can_pause: bool) {
    let theme = pen.theme;
    let now = format!("{} × {}", area.width, area.height);
    let min_size = format!("{} × {}", MIN_SIZE.0, MIN_SIZE.1);
    let lines = [
        vec![styled("Too small to draw the cluster", theme.bold(ColorRole::Text))],
        vec![
            styled("now ", theme.fg(ColorRole::Dim)),
            styled(now, theme.bold(ColorRole::Lag)),
            styled("   needs ", theme.fg(ColorRole::Dim)),
            styled(min_size, theme.bold(ColorRole::Text)),
        ],
        vec![styled("The cluster keeps running.", theme.fg(ColorRole::Dim))],
    ];
    let keys = [("q", "quit"), ("Space", "pause")];
    let keys = if can_pause { &keys[..] } else { &keys[..1] };

    let spread = if area.height >= 9 { 2 } else { 1 };
    let height = lines.len() as u16 * spread + 1;
    let mut y = area.y + area.height.saturating_sub(height) / 2;
    for line in &lines {
        pen.draw_styled_centered(area, y, line);
        y += spread;
    }
    pen.draw_keys(
        area.x + area.width.saturating_sub(pen.keys_width(keys)) / 2,
        y,
        area.width,
        keys,
    );
}

/// Draws the page for a port in use.
pub fn draw_port_in_use(pen: &mut Pen<'_>, area: Rect, page: &PortInUseErrorPage) {
    let theme = pen.theme;
    let x = area.x + 3.min(area.width / 10);
    let cells = area.right().saturating_sub(x + 1);
    let mut y = area.y + area.height / 8;

    pen.draw_styled(
        x,
        y,
        cells,
        &[
            styled(" CANNOT START ", theme.badge_style(ColorRole::Dead)),
            styled(
                format!(" Port {} is taken by another program.", page.port),
                theme.bold(ColorRole::Text),
            ),
        ],
    );
    y += 2;

    let holder = page.holder.as_deref().unwrap_or("a program this user cannot see");
    for (row, line) in wrap(holder, cells.saturating_sub(9)).into_iter().enumerate() {
        let label = if row == 0 { "held by  " } else { "         " };
        pen.draw_styled(
            x,
            y,
            cells,
            &[styled(label, theme.fg(ColorRole::Dim)), styled(line, theme.fg(ColorRole::Text))],
        );
        y += 1;
    }
    y += 1;

    // Each choice has its key, its meaning, and the command line that does the same.
    let mut choices = Vec::new();
    if let Some((first, last)) = page.free {
        choices.push((
            "↵",
            format!("use {first} to {last} instead"),
            format!("kafkarium --port {first}"),
        ));
    }
    choices.push(("r", "try again".into(), String::new()));
    choices.push(("q", "quit".into(), String::new()));

    for (key, what, command) in choices {
        let at = pen.draw_text(x, y, 3, &format!(" {key} "), theme.badge_style(ColorRole::Focus));
        let at =
            pen.draw_text(at + 1, y, cells.saturating_sub(4), &what, theme.fg(ColorRole::Text));
        pen.draw_text(
            at + 4,
            y,
            area.right().saturating_sub(at + 4),
            &command,
            theme.fg(ColorRole::Dim),
        );
        y += 1;
    }
}
