//! Other events during a lesson: brokers that the controller is about to fence, the state of
//! clients, and the latest events.
//!
//! Invariant: a client is shown with its last response; consecutive errors are counted.

use crate::glyphs;
use crate::numbers::format_duration;
use crate::pen::{Pen, StyledText, styled, truncate_middle, width};
use crate::scene::is_audit_reader;
use crate::theme::ColorRole;
use crate::widgets::mark;
use kafkarium_command::timeouts::{format_with_kafka_default, kafka_default_config};
use kafkarium_view::{
    BrokerCard, CapturedMessageEndpoint, ClusterView, NetworkMessageRow, NetworkMessageState,
    short_client_id,
};
use ratatui::layout::Rect;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The width of names: those of the program's own clients fit if there is room.
fn name_width(area: Rect) -> u16 {
    if area.width < 80 { 14 } else { 18 }
}

/// The client for the lesson's own commands in a simulated cluster.
const ADMIN_CLIENT: &str = "admin";
/// The most clients in the panel.
const CLIENTS_MAX: usize = 3;

/// Draws the brokers that are about to be fenced, then the clients, and events in the other rows.
pub(super) fn draw_client_activity(pen: &mut Pen<'_>, view: &ClusterView, area: Rect) {
    let theme = pen.theme;
    let end = area.right().saturating_sub(1);
    pen.draw_titled_rule(
        area.x,
        end,
        area.y,
        &[styled("Meanwhile", theme.bold(ColorRole::Text))],
        &[],
    );

    let mut y = area.y + 1;
    let available = area.width.saturating_sub(1);
    let names = name_width(area);
    for card in view.brokers.iter().filter(|card| fence_deadline_ms(view, card).is_some()) {
        if y + 1 >= area.bottom() {
            return;
        }
        draw_fence_countdown(pen, view, card, Rect { y, height: 1, width: available, ..area });
        y += 1;
    }

    for (name, progress) in client_statuses(view).into_iter().take(CLIENTS_MAX) {
        if y + 1 >= area.bottom() {
            return;
        }
        pen.draw_text(
            area.x,
            y,
            names - 1,
            &truncate_middle(short_client_id(&name), names - 1),
            theme.bold(ColorRole::Client),
        );
        let pieces = progress.to_styled_text(pen);
        pen.draw_styled(area.x + names, y, available.saturating_sub(names), &pieces);
        y += 1;
    }

    // The newest events, in their order.
    let rows = usize::from(area.bottom().saturating_sub(y));
    let events = &view.timeline.events;
    for event in events.iter().skip(events.len().saturating_sub(rows)) {
        let ago = format_duration(view.at_ms.saturating_sub(event.at_ms));
        pen.draw_text(area.x, y, names - 1, &format!("{ago} ago"), theme.fg(ColorRole::Dim));
        let known = mark::event_indicator(event.kind);
        pen.draw_text(area.x + names, y, 1, known.glyph, theme.fg(known.role));
        pen.draw_text(
            area.x + names + 2,
            y,
            available.saturating_sub(names + 2),
            &event.text,
            theme.fg(ColorRole::Text),
        );
        y += 1;
    }
}

/// When the controller will fence a silent broker.
fn fence_deadline_ms(view: &ClusterView, card: &BrokerCard) -> Option<u64> {
    card.fenced_at_ms.filter(|at_ms| *at_ms > view.at_ms)
}

/// `★ controller   broker 2 silent for 0.4 s ━━━━━───── fences it in 0.2 s`
fn draw_fence_countdown(pen: &mut Pen<'_>, view: &ClusterView, card: &BrokerCard, area: Rect) {
    let theme = pen.theme;
    let Some(at_ms) = fence_deadline_ms(view, card) else { return };
    let names = name_width(area);
    pen.draw_text(
        area.x,
        area.y,
        names,
        &format!("{} controller", glyphs::CONTROLLER),
        theme.bold(ColorRole::Lead),
    );

    let x = area.x + names;
    let heartbeat_ms = card.last_heartbeat_ms.unwrap_or(card.since_ms);
    let silent_ms = view.at_ms.saturating_sub(heartbeat_ms);
    let text = format!("broker {} silent for {} ", card.id, format_duration(silent_ms));
    let at = pen.draw_text(
        x,
        area.y,
        area.width.saturating_sub(names),
        &text,
        theme.fg(ColorRole::Text),
    );

    let timeout_ms = at_ms.saturating_sub(heartbeat_ms).max(1);
    let mut after = format!(" fences it in {}", format_duration(at_ms - view.at_ms));
    let in_kafka = format!(
        " ({})",
        format_with_kafka_default(timeout_ms, kafka_default_config().broker_session_timeout_ms)
    );
    if at + width(&after) + width(&in_kafka) + 6 <= area.right() {
        after.push_str(&in_kafka);
    }

    let Some(available) = area.right().checked_sub(at + width(&after)) else { return };
    let cells = if available < 6 { 0 } else { available.min(20) };
    let done =
        u16::try_from(u64::from(cells) * silent_ms.min(timeout_ms) / timeout_ms).unwrap_or(cells);
    let bar = pen.draw_repeated_glyph(at, area.y, done, "━", theme.fg(ColorRole::Lag));
    let bar = pen.draw_repeated_glyph(bar, area.y, cells - done, "─", theme.fg(ColorRole::Line));
    pen.draw_text(bar, area.y, area.right().saturating_sub(bar), &after, theme.fg(ColorRole::Dim));
}

/// The progress of a client.
#[derive(Debug, Default)]
struct LessonClientStatus {
    /// The last response or error.
    last: String,
    /// The number of consecutive errors.
    failures: u32,
    /// The broker and request that it waits for.
    in_flight: Option<String>,
}

impl LessonClientStatus {
    fn to_styled_text(&self, pen: &Pen<'_>) -> Vec<StyledText<'static>> {
        let theme = pen.theme;
        let times =
            if self.failures > 1 { format!(", {} times", self.failures) } else { String::new() };
        match (&self.in_flight, self.failures) {
            (Some(from), 0) => vec![styled(
                format!("{} waits for {from}", glyphs::STARTING),
                theme.fg(ColorRole::Lag),
            )],
            (_, 0) => vec![
                styled(format!("{} ", glyphs::ALIVE), theme.fg(ColorRole::Sync)),
                styled(self.last.clone(), theme.fg(ColorRole::Text)),
            ],
            _ => vec![
                styled(format!("{} ", glyphs::DEAD), theme.fg(ColorRole::Dead)),
                styled(format!("{}{times}", self.last), theme.fg(ColorRole::Text)),
            ],
        }
    }
}

fn is_lesson_client(client: &str) -> bool {
    client != ADMIN_CLIENT && !is_audit_reader(client)
}

/// The clients by name, those with errors first.
fn client_statuses(view: &ClusterView) -> Vec<(Arc<str>, LessonClientStatus)> {
    let mut clients: BTreeMap<Arc<str>, LessonClientStatus> = BTreeMap::new();
    for message in view.wire.iter().flat_map(|wire| &wire.messages) {
        let (name, broker) = match (&message.from, &message.to) {
            (CapturedMessageEndpoint::Client(name), broker)
            | (broker, CapturedMessageEndpoint::Client(name))
                if is_lesson_client(name) =>
            {
                (name, broker)
            }
            _ => continue,
        };

        let progress = clients.entry(Arc::clone(name)).or_default();
        match (message_error(message, broker), message.is_response) {
            (Some(error), _) => {
                progress.failures += 1;
                progress.last = error;
                progress.in_flight = None;
            }
            (None, true) => {
                *progress = LessonClientStatus {
                    last: format!("{} from {broker}", message.summary),
                    ..LessonClientStatus::default()
                }
            }
            (None, false) if message.is_one_way => {
                let last = format!("sent {} to {broker} with acks=0", message.summary);
                *progress = LessonClientStatus { last, ..LessonClientStatus::default() };
            }
            (None, false) => progress.in_flight = Some(format!("{broker}: {}", message.summary)),
        }
    }

    let mut clients: Vec<(Arc<str>, LessonClientStatus)> = clients.into_iter().collect();
    clients.sort_by_key(|(_, progress)| (progress.failures == 0, progress.in_flight.is_none()));
    clients
}

/// The error of a message.
fn message_error(message: &NetworkMessageRow, broker: &CapturedMessageEndpoint) -> Option<String> {
    match (message.state, message.error) {
        (NetworkMessageState::Dropped(_, reason), _) => Some(format!("{broker}: {reason}")),
        (_, Some(error)) => Some(format!("{broker} answers {error}")),
        _ => None,
    }
}
