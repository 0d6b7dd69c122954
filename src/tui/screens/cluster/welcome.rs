//! The Cluster screen of an empty cluster: the keys for the first steps.

use super::keys::DEMO;
use crate::header;
use crate::keymap::NEW_TOPIC;
use crate::pen::{Pen, longest_fitting, styled, width};
use crate::theme::ColorRole;
use crate::widgets::{broker_card, mark};
use kafkarium_view::{BrokerCard, BrokerId, BrokerState, ClusterView};
use ratatui::layout::Rect;

/// The cells of a broker in its line. The least hold `[● 12] ★` and a gap.
const BROKER_CELLS_MIN: u16 = 9;
const BROKER_CELLS_MAX: u16 = 22;

/// Draws the page into the frame's body. Keys act on the `selected` broker.
pub(super) fn draw(pen: &mut Pen<'_>, view: &ClusterView, body: Rect, selected: Option<BrokerId>) {
    let theme = pen.theme;
    let choices = getting_started_steps(view);
    let row_pitch = if body.height >= 20 { 2 } else { 1 };
    let per_line = usize::from((body.width / BROKER_CELLS_MIN).max(1));
    let lines = view.brokers.chunks(per_line);
    let height = 2 * lines.len() as u16 + 1 + row_pitch * choices.len() as u16 + 2;
    let mut y = body.y + body.height.saturating_sub(height) / 2;
    let bottom = body.bottom();

    let broker_cells =
        (body.width / view.brokers.len().clamp(1, per_line) as u16).min(BROKER_CELLS_MAX);
    for line in lines {
        if y + 2 > bottom {
            return;
        }

        let width = broker_cells * line.len() as u16;
        let area = Rect { x: body.x + (body.width - width) / 2, y, width, height: 2 };
        draw_brokers(pen, view, line, area, selected);
        y += 2;
    }
    y += 1;

    let name_cells = 14;
    let text_cells = choices.iter().map(|(_, _, text)| width(text)).max().unwrap_or(0);
    let cells = (5 + name_cells + 2 + text_cells).min(body.width);
    let x = body.x + (body.width - cells) / 2;

    for (key, name, text) in &choices {
        if y >= bottom {
            return;
        }

        let at = pen.draw_text(x, y, 3, &format!(" {key} "), theme.badge_style(ColorRole::Focus));
        pen.draw_text(at + 2, y, name_cells, name, theme.bold(ColorRole::Text));
        let from = x + 5 + name_cells;
        pen.draw_text(from, y, body.right().saturating_sub(from), text, theme.fg(ColorRole::Dim));
        pen.record_key(Rect { x, y, width: cells, height: 1 }, key);
        y += row_pitch;
    }

    y += 1;
    if y < bottom {
        let keys = [("?", "lists every key"), (":", "finds every command")];
        pen.draw_keys(
            body.x + body.width.saturating_sub(pen.keys_width(&keys)) / 2,
            y,
            body.width,
            &keys,
        );
    }
}

/// The first steps: the key, name and description of each.
fn getting_started_steps(view: &ClusterView) -> Vec<(&'static str, &'static str, String)> {
    let mut choices = Vec::new();
    if view.host.can.demo {
        let text = "A stream of orders with keys, and its consumers.".to_string();
        choices.push((DEMO.keys, "Demo data", text));
    }

    choices.push((
        NEW_TOPIC.keys,
        "New topic",
        "Then p sends a record and c reads it back.".into(),
    ));

    let first = header::first_working_server(view);
    let text = format!("bootstrap.servers={first}  (y copies all of them)");
    choices.push(("y", "Your own app", text));
    choices
}

/// Brokers in a line, each above its address, or above its state if it does not run.
fn draw_brokers(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    brokers: &[BrokerCard],
    area: Rect,
    selected: Option<BrokerId>,
) {
    let theme = pen.theme;
    let cells = area.width / brokers.len() as u16;

    for (index, card) in (0..).zip(brokers) {
        let x = area.x + index * cells + 1;
        let room = cells.saturating_sub(1);
        let is_selected = selected == Some(card.id);

        // The bracket stands before the name, so that a name stays in its place.
        let name_cells = room.saturating_sub(3);
        let mut name = vec![broker_card::styled_name(theme, card, name_cells, room, is_selected)];
        if let Some(quorum) = mark::quorum_role_indicator(card.quorum) {
            name.push(styled(format!(" {}", quorum.glyph), theme.fg(quorum.role)));
        }
        let end = pen.draw_styled(x - u16::from(is_selected), area.y, cells, &name);

        if usize::from(index) + 1 < brokers.len() {
            let line_cells = (x + room).saturating_sub(end + 1);
            pen.draw_repeated_glyph(end + 1, area.y, line_cells, "─", theme.fg(ColorRole::Line));
        }

        if card.state != BrokerState::Running {
            let state = mark::broker_indicator(card);
            pen.draw_text(x, area.y + 1, room, state.label, theme.fg(state.role));
        } else if view.host.world.is_none() {
            let port = format!(":{}", card.port);
            let address = format!("localhost{port}");
            let text = longest_fitting(&[&address, &port], room);
            pen.draw_text(x, area.y + 1, room, text, theme.fg(ColorRole::Dim));
        }
    }
}
