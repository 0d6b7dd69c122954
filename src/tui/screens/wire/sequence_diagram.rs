//! The sequence diagram of the Wire screen: a lifeline for each client and broker, an arrow for
//! each message, with the newest at the bottom.
//!
//! Invariants: an arrow starts at the time of sending. A message in flight is a symbol at its
//! present position. Gaps and hidden messages are one line. The newest message is visible unless
//! another one is selected.
//!
//! Not here: the list of messages (the host), and the details of one (`detail`).

use super::messages::format_route;
use super::state::selected_message;
use crate::glyphs;
use crate::model::Model;
use crate::numbers::format_duration;
use crate::pen::{Pen, truncate_middle, width};
use crate::scene::is_audit_reader;
use crate::screen::Screen;
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::mark;
use kafkarium_view::CAPTURED_MESSAGES_MAX;
use kafkarium_view::{
    BrokerId, CapturedMessageEndpoint, ClusterView, NetworkMessageRow, NetworkMessageState,
    NetworkMessagesView, QuorumRoleView, TimelineEvent, WallClockHistory, short_client_id,
};
use ratatui::layout::Rect;
use std::cmp::Reverse;
use std::sync::Arc;

/// Cells for the time of a row.
const TIME_CELLS: u16 = 8;
/// The least cells of a lifeline.
const LANE_CELLS: u16 = 13;
/// A silence that has a row, in microseconds.
const SILENCE_US: u64 = 250_000;

/// The order in which clients get a lifeline of their own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ClientPriority {
    /// A producer, whose writes cause most other messages.
    Producer,
    /// A consumer or an admin client.
    Other,
    /// The reader that only checks the records of a built-in load.
    AuditReader,
}

fn client_priority(
    client: &CapturedMessageEndpoint,
    messages: &[NetworkMessageRow],
) -> ClientPriority {
    let mut writes = messages.iter().filter(|message| message.api == "Produce");
    if writes.any(|message| message.from == *client || message.to == *client) {
        ClientPriority::Producer
    } else if matches!(client, CapturedMessageEndpoint::Client(id) if is_audit_reader(id)) {
        ClientPriority::AuditReader
    } else {
        ClientPriority::Other
    }
}

/// A row of the diagram.
enum SequenceDiagramRow<'a> {
    Message(&'a NetworkMessageRow),
    /// Microseconds without a visible message, and the number of hidden ones.
    Gap(u64, u32),
    Event(&'a TimelineEvent),
}

/// The lifelines, left to right.
struct SequenceLifelines {
    ends: Vec<CapturedMessageEndpoint>,
    /// The index of the lifeline of all clients without their own.
    shared: Option<usize>,
    first_x: u16,
    step: u16,
    /// What converts the host's time to wall time, with the present of both. A simulated cluster
    /// shows its own time.
    wall_clock: Option<(Arc<WallClockHistory>, (u64, i64))>,
}

impl SequenceLifelines {
    /// Chooses as many brokers and clients as fit, by [`ClientPriority`] and then by the number of
    /// their messages. The clients keep at least one lifeline, and those without their own share
    /// one.
    fn new(view: &ClusterView, messages: &[NetworkMessageRow], area: Rect) -> SequenceLifelines {
        let available = area.width.saturating_sub(TIME_CELLS + 2);
        let most = usize::from(available / LANE_CELLS).max(2);

        // Clients that were silent for long have no lifeline.
        let newest = messages.last().map_or(0, |message| message.id);
        let first_recent =
            messages.partition_point(|message| message.id + CAPTURED_MESSAGES_MAX as u64 <= newest);
        let messages = &messages[first_recent..];
        let uses = |end: &CapturedMessageEndpoint| {
            messages.iter().filter(|message| message.from == *end || message.to == *end).count()
        };

        let mut clients: Vec<CapturedMessageEndpoint> = Vec::new();
        for end in messages.iter().flat_map(|message| [&message.from, &message.to]) {
            if matches!(end, CapturedMessageEndpoint::Client(_)) && !clients.contains(end) {
                clients.push(end.clone());
            }
        }
        clients.sort_by_cached_key(|end| {
            (client_priority(end, messages), Reverse(uses(end)), end.clone())
        });
        let mut brokers: Vec<CapturedMessageEndpoint> =
            view.nodes().map(|card| CapturedMessageEndpoint::Broker(card.id)).collect();
        brokers.sort_by_key(|end| (Reverse(uses(end)), end.clone()));

        brokers.truncate(most - usize::from(!clients.is_empty()));

        // A running controller without messages leaves its lifeline to the first client.
        let is_silent_controller = |end: &CapturedMessageEndpoint| {
            let mut running = view.controllers.iter().filter(|card| !card.state.is_dead());
            running.any(|card| *end == CapturedMessageEndpoint::Broker(card.id)) && uses(end) == 0
        };
        let has_one_client_lane = brokers.len() + 1 == most;
        if has_one_client_lane
            && clients.len() > 1
            && let Some(index) = brokers.iter().rposition(is_silent_controller)
        {
            brokers.remove(index);
        }

        let client_lanes = most - brokers.len();
        let mut shared = None;
        if clients.len() > client_lanes {
            clients.truncate(client_lanes - 1);
            shared = Some(clients.len());
        }

        clients.sort();
        brokers.sort();
        if shared.is_some() {
            let name = if clients.is_empty() { "clients" } else { "others" };
            clients.push(CapturedMessageEndpoint::Client(name.into()));
        }

        let ends: Vec<CapturedMessageEndpoint> = clients.into_iter().chain(brokers).collect();
        let step = available / u16::try_from(ends.len().max(1)).unwrap_or(1);
        let wall_clock = view
            .host
            .world
            .is_none()
            .then(|| (Arc::clone(&view.wall_clock), (view.at_ms, view.wall_ms)));
        SequenceLifelines {
            ends,
            shared,
            first_x: area.x + TIME_CELLS + step / 2,
            step,
            wall_clock,
        }
    }

    /// `29.084`: seconds of the minute, since rows are close together.
    fn format_time(&self, us: u64) -> String {
        let at_ms = us / 1_000;
        let wall_ms =
            self.wall_clock.as_ref().map(|(history, now)| history.to_wall_ms(*now, at_ms));
        let shown_ms = wall_ms.map_or(at_ms, |wall_ms| u64::try_from(wall_ms).unwrap_or(0));
        format!("{:02}.{:03}", shown_ms / 1_000 % 60, shown_ms % 1_000)
    }

    fn has_ends_of(&self, message: &NetworkMessageRow) -> bool {
        self.column_of(&message.from).is_some() && self.column_of(&message.to).is_some()
    }

    /// The column of an end's lifeline, if it has one.
    fn column_of(&self, end: &CapturedMessageEndpoint) -> Option<u16> {
        let own = self.ends.iter().position(|lane| lane == end);
        let index = match end {
            CapturedMessageEndpoint::Client(_) => own.or(self.shared)?,
            CapturedMessageEndpoint::Broker(_) => own?,
        };
        Some(self.first_x + self.step * u16::try_from(index).unwrap_or(0))
    }
}

/// The areas of the diagram.
struct SequenceDiagramLayout<'a> {
    lifelines: SequenceLifelines,
    rows: Vec<SequenceDiagramRow<'a>>,
    /// The first visible row.
    first: usize,
    list: Rect,
    /// Rows below it for the messages that follow.
    upcoming_rows: u16,
}

impl<'a> SequenceDiagramLayout<'a> {
    /// Builds the rows, and scrolls to the newest one, or so that the selected one is in the
    /// middle.
    fn new(
        model: &Model,
        view: &'a ClusterView,
        wire: &'a NetworkMessagesView,
        area: Rect,
    ) -> SequenceDiagramLayout<'a> {
        let lifelines = SequenceLifelines::new(view, &wire.messages, area);
        let chosen = selected_message(model, wire).map(|message| message.id);
        // The message that keys act on is always visible. The picture of a lesson has no such keys.
        let target = if model.screen == Screen::Wire { chosen } else { None };
        let rows = build_rows(view, wire, &lifelines, target);

        let follows = model
            .wire
            .list
            .selected
            .is_none_or(|id| wire.messages.last().is_some_and(|last| last.id == id));
        let upcoming = u16::try_from(wire.following.len()).unwrap_or(u16::MAX);
        let upcoming_rows =
            if follows && upcoming > 0 { (area.height / 3).min(1 + upcoming) } else { 0 };
        let list =
            Rect { y: area.y + 1, height: area.height.saturating_sub(1 + upcoming_rows), ..area };

        let index = rows.iter().position(
            |row| matches!(row, SequenceDiagramRow::Message(message) if Some(message.id) == chosen),
        );
        let available = usize::from(list.height);
        let last = rows.len().saturating_sub(available);
        let first = match index {
            _ if !follows => index.unwrap_or(0).saturating_sub(available / 2).min(last),
            Some(index) if target.is_some() => index.min(last),
            _ => last,
        };
        SequenceDiagramLayout { lifelines, rows, first, list, upcoming_rows }
    }
}

/// The message in a row of the screen.
pub(super) fn message_at(
    model: &Model,
    view: &ClusterView,
    wire: &NetworkMessagesView,
    area: Rect,
    y: u16,
) -> Option<u64> {
    let layout = SequenceDiagramLayout::new(model, view, wire, area);
    let row = y.checked_sub(layout.list.y).filter(|row| *row < layout.list.height)?;
    match layout.rows.get(layout.first + usize::from(row))? {
        SequenceDiagramRow::Message(message) => Some(message.id),
        SequenceDiagramRow::Gap(..) | SequenceDiagramRow::Event(_) => None,
    }
}

/// Draws the lifelines, the messages, and below the `now` rule those that follow.
pub(super) fn draw(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    wire: &NetworkMessagesView,
    area: Rect,
) {
    let layout = SequenceDiagramLayout::new(model, view, wire, area);
    let SequenceDiagramLayout { lifelines, rows, first, list, upcoming_rows } = &layout;
    draw_headers(pen, view, lifelines, area);
    let chosen = selected_message(model, wire).map(|message| message.id);
    for y in list.y..list.bottom() {
        draw_lifelines(pen, view, lifelines, y);
    }

    for (y, row) in (list.y..list.bottom()).zip(rows.iter().skip(*first)) {
        let cells = Rect { y, height: 1, ..*list };
        match row {
            SequenceDiagramRow::Message(message) => {
                if Some(message.id) == chosen {
                    pen.draw_selection(
                        cells,
                        area.x.saturating_sub(1),
                        y,
                        ThemeBackgroundRole::Selection,
                    );
                }
                if lifelines.has_ends_of(message) {
                    draw_arrow(pen, wire, lifelines, message, cells, None);
                } else {
                    draw_as_text(pen, view, lifelines, message, cells);
                }
            }
            SequenceDiagramRow::Gap(silence_us, hidden) => {
                draw_time_gap(pen, *silence_us, *hidden, cells)
            }
            SequenceDiagramRow::Event(event) => draw_event(pen, lifelines, event, cells),
        }
    }

    if *upcoming_rows > 0 {
        let used = u16::try_from(rows.len().saturating_sub(*first))
            .unwrap_or(list.height)
            .min(list.height);
        draw_upcoming_messages(
            pen,
            view,
            wire,
            lifelines,
            Rect { y: list.y + used, height: *upcoming_rows, ..area },
        );
    }

    if wire.messages.is_empty() {
        let text = match (model.wire.list.filter.is_empty(), model.wire.shows_routine) {
            (false, _) => "No message matches. / changes the filter.",
            (true, false) => {
                "No messages yet, besides heartbeats and empty fetches. z shows those."
            }
            (true, true) => "No messages yet.",
        };
        pen.draw_text(
            area.x + 2,
            area.y + area.height / 2,
            area.width,
            text,
            pen.theme.fg(ColorRole::Dim),
        );
    }
}

/// Merges the messages with the events of brokers by time, with a row for each long silence. A
/// message without lifelines for both ends counts as hidden, unless its id is `target`.
fn build_rows<'a>(
    view: &'a ClusterView,
    wire: &'a NetworkMessagesView,
    lifelines: &SequenceLifelines,
    target: Option<u64>,
) -> Vec<SequenceDiagramRow<'a>> {
    let Some(first) = wire.messages.first() else { return Vec::new() };
    let from_ms = first.sent_us / 1_000;
    let of_brokers = |event: &&TimelineEvent| event.at_ms >= from_ms && event.broker.is_some();
    let mut events = view.timeline.events.iter().filter(of_brokers).peekable();

    let mut rows = Vec::new();
    let mut before_us = first.sent_us;
    let mut hidden = 0;
    for message in &wire.messages {
        while let Some(event) = events.next_if(|event| event.at_ms * 1_000 <= message.sent_us) {
            rows.push(SequenceDiagramRow::Event(event));
        }

        hidden += message.hidden_before;
        if !lifelines.has_ends_of(message) && Some(message.id) != target {
            hidden += 1;
            continue;
        }

        let silence_us = message.sent_us.saturating_sub(before_us);
        if silence_us >= SILENCE_US {
            rows.push(SequenceDiagramRow::Gap(silence_us, hidden));
        }
        hidden = 0;
        rows.push(SequenceDiagramRow::Message(message));
        before_us = message.sent_us;
    }

    rows.extend(events.map(SequenceDiagramRow::Event));
    rows
}

/// Draws a message that has no arrow, because one of its ends has no lifeline.
fn draw_as_text(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    lifelines: &SequenceLifelines,
    message: &NetworkMessageRow,
    row: Rect,
) {
    let time = lifelines.format_time(message.sent_us);
    pen.draw_text(row.x, row.y, TIME_CELLS - 1, &time, pen.theme.fg(ColorRole::Faint));

    let text = format!("{}  {} ", format_route(view, message), message.summary);
    let cells = row.width.saturating_sub(TIME_CELLS);
    pen.draw_text(row.x + TIME_CELLS, row.y, cells, &text, pen.theme.fg(ColorRole::Text));
}

/// Draws the name above each lifeline, with the state of a broker.
fn draw_headers(pen: &mut Pen<'_>, view: &ClusterView, lifelines: &SequenceLifelines, area: Rect) {
    for end in &lifelines.ends {
        let Some(x) = lifelines.column_of(end) else { continue };
        let (text, role) = match end {
            CapturedMessageEndpoint::Client(name) => {
                // A narrow lane loses the symbol before a part of the name.
                let name = short_client_id(name);
                let marked = format!("▸ {name}");
                let fits = width(&marked) < lifelines.step;
                (if fits { marked } else { name.to_owned() }, ColorRole::Client)
            }
            CapturedMessageEndpoint::Broker(id) => {
                let is_dead = is_broker_dead(view, *id);
                let card = view.nodes().find(|card| card.id == *id);
                let is_controller =
                    card.is_some_and(|card| card.quorum == QuorumRoleView::Controller);
                let star =
                    if is_controller { format!(" {}", glyphs::CONTROLLER) } else { String::new() };
                let glyph = if is_dead { glyphs::DEAD } else { glyphs::ALIVE };
                let role = match (is_dead, is_controller) {
                    (true, _) => ColorRole::Dead,
                    (false, true) => ColorRole::Lead,
                    (false, false) => ColorRole::Sync,
                };

                // A narrow lane has no room for the word "controller".
                let named = format!("{glyph} {}{star}", view.node_name(*id));
                let fits = width(&named) < lifelines.step;
                (if fits { named } else { format!("{glyph} {id}{star}") }, role)
            }
        };

        let text = truncate_middle(&text, lifelines.step.saturating_sub(1)).into_owned();
        let start = (x + 1).saturating_sub(width(&text).div_ceil(2)).max(area.x);
        pen.draw_text(start, area.y, lifelines.step, &text, pen.theme.bold(role));
    }
}

fn is_broker_dead(view: &ClusterView, id: BrokerId) -> bool {
    view.nodes().any(|card| card.id == id && card.state.is_dead())
}

fn draw_lifelines(pen: &mut Pen<'_>, view: &ClusterView, lifelines: &SequenceLifelines, y: u16) {
    for end in &lifelines.ends {
        let Some(x) = lifelines.column_of(end) else { continue };
        let is_dead =
            matches!(end, CapturedMessageEndpoint::Broker(id) if is_broker_dead(view, *id));
        let (glyph, role) =
            if is_dead { ("┊", ColorRole::DeadLow) } else { ("│", ColorRole::Line) };
        pen.draw_text(x, y, 1, glyph, pen.theme.fg(role));
    }
}

pub(super) fn message_color(message: &NetworkMessageRow) -> ColorRole {
    match (&message.from, &message.to) {
        _ if message.error.is_some()
            || matches!(message.state, NetworkMessageState::Dropped(..)) =>
        {
            ColorRole::Dead
        }
        (CapturedMessageEndpoint::Client(_), _) | (_, CapturedMessageEndpoint::Client(_)) => {
            ColorRole::Client
        }
        _ if matches!(
            message.api,
            "Vote" | "BeginQuorumEpoch" | "EndQuorumEpoch" | "AlterPartition"
        ) =>
        {
            ColorRole::Lead
        }
        _ => ColorRole::Sync,
    }
}

/// A message from its sender's lifeline to its receiver's. One with a `faint` time is in the
/// future.
fn draw_arrow(
    pen: &mut Pen<'_>,
    wire: &NetworkMessagesView,
    lifelines: &SequenceLifelines,
    message: &NetworkMessageRow,
    row: Rect,
    faint: Option<&str>,
) {
    let (Some(from), Some(to)) =
        (lifelines.column_of(&message.from), lifelines.column_of(&message.to))
    else {
        return;
    };

    let theme = pen.theme;
    let role = if faint.is_some() { ColorRole::Faint } else { message_color(message) };
    let when = faint.map_or_else(|| lifelines.format_time(message.sent_us), str::to_owned);
    pen.draw_text(row.x, row.y, TIME_CELLS - 1, &when, theme.fg(ColorRole::Faint));

    let left = from.min(to) + 1;
    let right = from.max(to);
    let cells = right.saturating_sub(left);
    if cells < 4 {
        return;
    }
    let is_right = to > from;
    if faint.is_none() && message.state.is_in_flight() {
        draw_in_flight_message(pen, wire, message, (left, right, is_right), row);
        return;
    }

    pen.draw_repeated_glyph(left, row.y, cells, "─", theme.fg(role));
    match message.state {
        NetworkMessageState::Dropped(_, reason) if faint.is_none() => {
            // The arrow ends in a cross before it reaches the receiver.
            let x = if is_right { right.saturating_sub(2) } else { left + 1 };
            pen.draw_repeated_glyph(
                if is_right { x } else { left },
                row.y,
                2,
                " ",
                theme.fg(ColorRole::Line),
            );
            pen.draw_text(x, row.y, 1, glyphs::DEAD, theme.bold(ColorRole::Dead));
            let available = row.right().saturating_sub(right + 1);
            if width(reason) < available {
                pen.draw_text_right(
                    right + 1,
                    row.right(),
                    row.y,
                    reason,
                    theme.fg(ColorRole::Dead),
                );
            }
        }
        _ => {
            let (head_x, head) = if is_right { (right - 1, "►") } else { (left, "◄") };
            pen.draw_text(head_x, row.y, 1, head, theme.fg(role));
        }
    }

    let label = message_label(message, cells.saturating_sub(5));
    let label_x = if is_right { left + 1 } else { right.saturating_sub(1 + width(&label)) };
    let text_role =
        if matches!(role, ColorRole::Dead | ColorRole::Faint) { role } else { ColorRole::Text };
    pen.draw_text(label_x, row.y, width(&label), &label, theme.fg(text_role));
}

/// The longest label that fits, between blanks. A cut label could mislead, so none is cut.
fn message_label(message: &NetworkMessageRow, cells: u16) -> String {
    let short = message.short_labels.iter().map(String::as_str);
    let failure_mark = message.error.and(Some(glyphs::DEAD));
    let mut labels = std::iter::once(&*message.summary).chain(short).chain(failure_mark);
    labels.find(|label| width(label) <= cells).map(|label| format!(" {label} ")).unwrap_or_default()
}

/// A message in flight: its label moves, and dots show the rest of its way.
fn draw_in_flight_message(
    pen: &mut Pen<'_>,
    wire: &NetworkMessagesView,
    message: &NetworkMessageRow,
    (left, right, is_right): (u16, u16, bool),
    row: Rect,
) {
    let theme = pen.theme;
    let role = message_color(message);
    let cells = right.saturating_sub(left);
    let label = message_label(message, cells.saturating_sub(4));
    let chip = if is_right { format!("{label}►") } else { format!("◄{label}") };
    let available = cells.saturating_sub(width(&chip));

    let elapsed = match message.state {
        NetworkMessageState::InFlight(Some(at_us)) => {
            let transit_us = at_us.saturating_sub(message.sent_us).max(1);
            let elapsed = wire.at_us.saturating_sub(message.sent_us).min(transit_us);
            u16::try_from(u64::from(available) * elapsed / transit_us).unwrap_or(available)
        }
        _ => available / 2,
    };

    let x = if is_right { left + elapsed } else { left + available - elapsed };
    let (behind, ahead) = if is_right { ("─", "·") } else { ("·", "─") };
    pen.draw_repeated_glyph(left, row.y, x - left, behind, theme.fg(role));
    let after = pen.draw_text(x, row.y, width(&chip), &chip, theme.badge_style(role));
    pen.draw_repeated_glyph(after, row.y, right.saturating_sub(after), ahead, theme.fg(role));
    if message.state == NetworkMessageState::Held {
        pen.draw_text_right(row.x, row.right(), row.y, "held", theme.bold(ColorRole::Lag));
    }
}

fn draw_time_gap(pen: &mut Pen<'_>, silence_us: u64, hidden: u32, row: Rect) {
    let style = pen.theme.fg(ColorRole::Faint);
    let hidden = if hidden > 0 { format!(" · {hidden} not shown") } else { String::new() };
    let text = format!(" {}{hidden} ", format_duration(silence_us / 1_000));
    pen.draw_repeated_glyph(row.x, row.y, row.width, "╌", style);
    let start = row.x + row.width.saturating_sub(width(&text)) / 2;
    pen.draw_text(start, row.y, row.width, &text, style);
}

/// An event of a broker, on its lifeline.
fn draw_event(pen: &mut Pen<'_>, lifelines: &SequenceLifelines, event: &TimelineEvent, row: Rect) {
    let Some(broker) = event.broker else { return };
    let Some(x) = lifelines.column_of(&CapturedMessageEndpoint::Broker(broker)) else { return };

    let mark = mark::event_indicator(event.kind);
    let available = (row.right().saturating_sub(x))
        .saturating_mul(2)
        .min(row.width.saturating_sub(TIME_CELLS))
        .max(8);
    let text =
        format!(" {} {} ", mark.glyph, truncate_middle(&event.text, available.saturating_sub(4)));
    pen.draw_text(
        row.x,
        row.y,
        TIME_CELLS - 1,
        &lifelines.format_time(event.at_ms * 1_000),
        pen.theme.fg(ColorRole::Faint),
    );

    let start = x.saturating_sub(width(&text) / 2).max(row.x + TIME_CELLS);
    let start = start.min(row.right().saturating_sub(width(&text)));
    pen.draw_text(start, row.y, width(&text), &text, pen.theme.badge_style(mark.role));
}

fn draw_upcoming_messages(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    wire: &NetworkMessagesView,
    lifelines: &SequenceLifelines,
    area: Rect,
) {
    let theme = pen.theme;
    pen.draw_repeated_glyph(area.x, area.y, area.width, "─", theme.fg(ColorRole::Lag));
    let chip = " now ";
    let text = " below: what will follow if nothing else fails ";
    let start = area.x + area.width.saturating_sub(width(chip) + width(text)) / 2;
    let at = pen.draw_text(start, area.y, width(chip), chip, theme.badge_style(ColorRole::Lag));
    pen.draw_text(at, area.y, area.right().saturating_sub(at), text, theme.fg(ColorRole::Dim));

    for (y, message) in (area.y + 1..area.bottom()).zip(&wire.following) {
        draw_lifelines(pen, view, lifelines, y);
        let in_us = message.sent_us.saturating_sub(wire.at_us);
        let when = format!("+{}.{} ms", in_us / 1_000, in_us / 100 % 10);
        let when = if width(&when) < TIME_CELLS { when } else { "soon".to_owned() };
        draw_arrow(pen, wire, lifelines, message, Rect { y, height: 1, ..area }, Some(&when));
    }
}
