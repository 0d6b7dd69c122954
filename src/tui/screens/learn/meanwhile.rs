//! Other events during a lesson: brokers that the controller is about to fence, the state of clients, and the latest
//! events.
//!
//! Invariant: a client is shown with its last response; consecutive errors are counted.

use crate::common::language::times::{beside_kafka, kafka};
use crate::common::picture::view::{BrokerCard, ClusterView, WireEnd, WireMessage, WireState, short_client};
use crate::sorted::{SortedMap, Sorting};
use crate::tui::glyphs;
use crate::tui::numbers::span_ms;
use crate::tui::pen::{Pen, Piece, cut_middle, piece, width};
use crate::tui::theme::Role;
use crate::tui::widgets::mark;
use ratatui::layout::Rect;
use std::sync::Arc;

/// The width of names: those of the program's own clients fit if there is room.
fn name_cells(area: Rect) -> u16 {
    if area.width < 80 { 14 } else { 18 }
}

/// The client for the lesson's own commands in a simulated cluster.
const OURSELVES: &str = "admin";
/// The suffix of consumers that only count the records of the program's own workload.
const COUNTS: &str = "-reader";
/// The most clients in the panel.
const CLIENTS_MAX: usize = 3;

/// Draws the panel.
pub(super) fn draw(pen: &mut Pen<'_>, view: &ClusterView, area: Rect) {
    let theme = pen.theme;
    let end = area.right().saturating_sub(1);
    pen.rule(area.x, end, area.y, &[piece("Meanwhile", theme.bold(Role::Text))], &[]);
    let mut y = area.y + 1;
    let (room, names) = (area.width.saturating_sub(1), name_cells(area));
    for card in view.brokers.iter().filter(|card| fence_awaited(view, card).is_some()) {
        if y + 1 >= area.bottom() {
            return;
        }
        fence(pen, view, card, Rect { y, height: 1, width: room, ..area });
        y += 1;
    }
    for (name, progress) in clients(view).into_iter().take(CLIENTS_MAX) {
        if y + 1 >= area.bottom() {
            return;
        }
        pen.text(area.x, y, names - 1, &cut_middle(short_client(&name), names - 1), theme.bold(Role::Client));
        let pieces = progress.told(pen);
        pen.pieces(area.x + names, y, room.saturating_sub(names), &pieces);
        y += 1;
    }
    // The newest events, in their order.
    let rows = usize::from(area.bottom().saturating_sub(y));
    let events = &view.timeline.events;
    for event in events.iter().skip(events.len().saturating_sub(rows)) {
        let ago = span_ms(view.at_ms.saturating_sub(event.at_ms));
        pen.text(area.x, y, names - 1, &format!("{ago} ago"), theme.fg(Role::Dim));
        let known = mark::event(event.kind);
        pen.text(area.x + names, y, 1, known.glyph, theme.fg(known.role));
        pen.text(area.x + names + 2, y, room.saturating_sub(names + 2), &event.text, theme.fg(Role::Text));
        y += 1;
    }
}

/// When the controller will fence a silent broker.
fn fence_awaited(view: &ClusterView, card: &BrokerCard) -> Option<u64> {
    card.fenced_at_ms.filter(|at_ms| *at_ms > view.at_ms)
}

/// `★ controller   broker 2 silent for 0.4 s ━━━━━───── fences it in 0.2 s`
fn fence(pen: &mut Pen<'_>, view: &ClusterView, card: &BrokerCard, area: Rect) {
    let theme = pen.theme;
    let (Some(at_ms), names) = (fence_awaited(view, card), name_cells(area)) else { return };
    pen.text(area.x, area.y, names, &format!("{} controller", glyphs::CONTROLLER), theme.bold(Role::Lead));
    let x = area.x + names;
    let heard_at_ms = card.heard_at_ms.unwrap_or(card.since_ms);
    let silent_ms = view.at_ms.saturating_sub(heard_at_ms);
    let text = format!("broker {} silent for {} ", card.id, span_ms(silent_ms));
    let at = pen.text(x, area.y, area.width.saturating_sub(names), &text, theme.fg(Role::Text));
    let whole = at_ms.saturating_sub(heard_at_ms).max(1);
    let mut after = format!(" fences it in {}", span_ms(at_ms - view.at_ms));
    let in_kafka = format!(" ({})", beside_kafka(whole, kafka().broker_session_timeout_ms));
    if at + width(&after) + width(&in_kafka) + 6 <= area.right() {
        after.push_str(&in_kafka);
    }
    let Some(room) = area.right().checked_sub(at + width(&after)) else { return };
    let cells = if room < 6 { 0 } else { room.min(20) };
    let done = u16::try_from(u64::from(cells) * silent_ms.min(whole) / whole).unwrap_or(cells);
    let bar = pen.repeat(at, area.y, done, "━", theme.fg(Role::Lag));
    let bar = pen.repeat(bar, area.y, cells - done, "─", theme.fg(Role::Line));
    pen.text(bar, area.y, area.right().saturating_sub(bar), &after, theme.fg(Role::Dim));
}

/// The progress of a client.
#[derive(Debug, Default)]
struct Progress {
    /// The last response or error.
    last: String,
    /// The number of consecutive errors.
    failed: u32,
    /// The broker and request that it waits for.
    awaits: Option<String>,
}

impl Progress {
    fn told(&self, pen: &Pen<'_>) -> Vec<Piece<'static>> {
        let theme = pen.theme;
        let times = if self.failed > 1 { format!(", {} times", self.failed) } else { String::new() };
        match (&self.awaits, self.failed) {
            (Some(from), 0) => vec![piece(format!("{} waits for {from}", glyphs::STARTING), theme.fg(Role::Lag))],
            (_, 0) => vec![
                piece(format!("{} ", glyphs::ALIVE), theme.fg(Role::Sync)),
                piece(self.last.clone(), theme.fg(Role::Text)),
            ],
            _ => vec![
                piece(format!("{} ", glyphs::DEAD), theme.fg(Role::Dead)),
                piece(format!("{}{times}", self.last), theme.fg(Role::Text)),
            ],
        }
    }
}

fn is_of_the_story(client: &str) -> bool {
    client != OURSELVES && (short_client(client) == client || !client.ends_with(COUNTS))
}

/// The clients by name, those with errors first.
fn clients(view: &ClusterView) -> Vec<(Arc<str>, Progress)> {
    let mut clients: SortedMap<Arc<str>, Progress> = SortedMap::new();
    for message in view.wire.iter().flat_map(|wire| &wire.messages) {
        let (name, broker) = match (&message.from, &message.to) {
            (WireEnd::Client(name), broker) | (broker, WireEnd::Client(name)) if is_of_the_story(name) => {
                (name, broker)
            }
            _ => continue,
        };
        let progress = clients.entry(Arc::clone(name)).or_default();
        match (trouble(message, broker), message.is_response) {
            (Some(trouble), _) => {
                progress.failed += 1;
                progress.last = trouble;
                progress.awaits = None;
            }
            (None, true) => {
                *progress = Progress { last: format!("{} from {broker}", message.summary), ..Progress::default() }
            }
            (None, false) => progress.awaits = Some(format!("{broker}: {}", message.summary)),
        }
    }
    let mut clients: Vec<(Arc<str>, Progress)> = clients.into_iter().collect();
    clients.order_by_key(|(_, progress)| (progress.failed == 0, progress.awaits.is_none()));
    clients
}

/// The error of a message.
fn trouble(message: &WireMessage, broker: &WireEnd) -> Option<String> {
    match (message.state, message.error) {
        (WireState::Dropped(_, why), _) => Some(format!("{broker}: {why}")),
        (_, Some(error)) => Some(format!("{broker} answers {error}")),
        _ => None,
    }
}
