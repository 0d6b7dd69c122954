//! The Cluster screen of an empty cluster: the keys for the first steps.

use super::keys::DEMO;
use crate::keymap::NEW_TOPIC;
use crate::pen::{Pen, styled, width};
use crate::theme::ColorRole;
use crate::widgets::mark;
use kafkarium_view::ClusterView;
use ratatui::layout::Rect;

/// Draws the page into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, view: &ClusterView, body: Rect) {
    let theme = pen.theme;
    let choices = getting_started_steps(view);
    let row_pitch = if body.height >= 20 { 2 } else { 1 };
    let height = 2 + 1 + row_pitch * choices.len() as u16 + 2;
    let mut y = body.y + body.height.saturating_sub(height) / 2;
    let bottom = body.bottom();

    draw_brokers(pen, view, body, y);
    y += 3;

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

    let servers = &view.host.bootstrap_servers;
    let first = servers.split(',').next().unwrap_or_default();
    let text = format!("bootstrap.servers={first}  (y copies all of them)");
    choices.push(("y", "Your own app", text));
    choices
}

/// The brokers in a line, each over its address.
fn draw_brokers(pen: &mut Pen<'_>, view: &ClusterView, body: Rect, y: u16) {
    let theme = pen.theme;
    let broker_cells = 22;
    let fit = usize::from((body.width / broker_cells).max(1));
    let shown = &view.brokers[..view.brokers.len().min(fit)];
    let mut x = body.x + body.width.saturating_sub(broker_cells * shown.len() as u16) / 2;

    for (index, card) in shown.iter().enumerate() {
        let mark = mark::broker_indicator(card);
        let mut name =
            vec![styled(format!("{} broker {}", mark.glyph, card.id), theme.bold(mark.role))];
        if let Some(quorum) = mark::quorum_role_indicator(card.quorum) {
            name.push(styled(format!(" {}", quorum.glyph), theme.fg(quorum.role)));
        }
        let at = pen.draw_styled(x + 2, y, broker_cells, &name);

        if index + 1 < shown.len() {
            let until = x + broker_cells + 1;
            pen.draw_repeated_glyph(
                at + 1,
                y,
                until.saturating_sub(at + 1),
                "─",
                theme.fg(ColorRole::Line),
            );
        }

        if view.host.world.is_none() {
            pen.draw_text(
                x + 2,
                y + 1,
                broker_cells,
                &format!("localhost:{}", card.port),
                theme.fg(ColorRole::Dim),
            );
        }
        x += broker_cells;
    }
}
