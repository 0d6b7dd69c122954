//! Draws the Wire screen: a sequence diagram of messages, and the details of the selected one.
//!
//! ```text
//!          ▸ orders-app  ● broker 1 ★  ✕ broker 2   │ Produce v12 ──────── 118 bytes
//!  29.084       │─ Produce orders-0 ─────────►│     │ ► orders-app → broker 2
//!  29.086       │            │◄─ 6 records ───│     │ RequestApiKey   0
//!  ──────────────── now: below, what will follow ── │ 0000 00 00 00 72  ...r
//! ```
//! Invariants: drawing and clicks use the same layout. Without a selection the host chooses the
//! message (the next to arrive while time is paused, else the newest).
//!
//! Not here: the diagram (`sequence_diagram`), the details (`detail`), and the list of messages
//! (the host).

use super::messages::{format_route, in_flight_messages};
use super::{detail, sequence_diagram};
use crate::layout::{HeightBreakpoint, ScreenLayout, WidthBreakpoint};
use crate::model::Model;
use crate::numbers::{format_count, format_duration};
use crate::pen::{Pen, styled, truncate_middle};
use crate::theme::ColorRole;
use crate::widgets::panel::{Panel, inside};
use kafkarium_view::{
    ClusterView, NetworkMessageRow, NetworkMessageState, NetworkMessagesView, ViewTimeMode,
};
use ratatui::layout::{Position, Rect};

/// The rows of the panel for messages in flight, with its title.
const IN_FLIGHT_ROWS: u16 = 3;

/// The panes, each as its panel and the inside. They have the same height if there is no room for a
/// title.
struct WireScreenLayout {
    /// The diagram's panel and its inside, unless only the fields are shown.
    diagram: Option<(Rect, Rect)>,
    in_flight: Option<(Rect, Rect)>,
    /// The fields, unless only the diagram is shown.
    detail: Option<(Rect, Rect)>,
}

impl WireScreenLayout {
    /// Puts the diagram and the fields side by side. A small terminal shows only the one with the
    /// focus.
    fn new(
        model: &Model,
        view: &ClusterView,
        wire: &NetworkMessagesView,
        frame: ScreenLayout,
    ) -> WireScreenLayout {
        let body = frame.body;
        let narrow = |area: Rect| {
            (area, Rect { x: area.x + 1, width: area.width.saturating_sub(2), ..area })
        };
        let titled = |area: Rect| (area, inside(area));
        let has_flight =
            !matches!(view.clock, ViewTimeMode::Live { .. }) || !wire.breaks.is_empty();

        if frame.width < WidthBreakpoint::Medium || frame.height < HeightBreakpoint::Middle {
            if model.wire.is_detail_focused {
                return WireScreenLayout {
                    diagram: None,
                    in_flight: None,
                    detail: Some(titled(body)),
                };
            }
            let (list, flight) = split_bottom_rows(body, u16::from(has_flight));
            return WireScreenLayout {
                diagram: Some(narrow(list)),
                in_flight: flight.map(narrow),
                detail: None,
            };
        }

        let right = (body.width / 3).clamp(36, 56);
        let left = Rect { width: body.width - right - 1, ..body };
        let side = Rect { x: left.right() + 1, width: right, ..body };
        let (list, flight) = split_bottom_rows(left, if has_flight { IN_FLIGHT_ROWS } else { 0 });
        WireScreenLayout {
            diagram: Some(titled(list)),
            in_flight: flight.map(titled),
            detail: Some(titled(side)),
        }
    }
}

/// An area without its last rows, and these rows, if any.
fn split_bottom_rows(area: Rect, rows: u16) -> (Rect, Option<Rect>) {
    let above = Rect { height: area.height.saturating_sub(rows), ..area };
    let below = Rect { y: above.bottom(), height: rows, ..area };
    (above, (rows > 0).then_some(below))
}

/// The number of rows for messages.
pub(super) fn visible_row_count(frame: ScreenLayout) -> usize {
    let other_rows = if frame.height > HeightBreakpoint::Short { 4 } else { 2 };
    usize::from(frame.body.height.saturating_sub(other_rows))
}

/// The target of a click.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WireScreenClickTarget {
    /// A message, by its id.
    Message(u64),
    /// A field of the message, by index.
    Field(usize),
    /// The panel of fields.
    Detail,
    /// Nothing of this screen.
    Nothing,
}

/// The target at a cell.
pub(super) fn hit_test(
    model: &Model,
    view: &ClusterView,
    frame: ScreenLayout,
    at: Position,
) -> WireScreenClickTarget {
    let Some(wire) = &view.wire else { return WireScreenClickTarget::Nothing };
    let panes = WireScreenLayout::new(model, view, wire, frame);
    let Position { x, y } = at;
    let is_in = |pane: Option<(Rect, Rect)>| pane.filter(|(outside, _)| outside.contains(at));

    if let Some((_, inside)) = is_in(panes.diagram) {
        return sequence_diagram::message_at(model, view, wire, inside, y)
            .map_or(WireScreenClickTarget::Nothing, WireScreenClickTarget::Message);
    }

    if let Some((_, inside)) = is_in(panes.in_flight) {
        let first = inside.y;
        let index = y.checked_sub(first).map(usize::from);
        let message = index.and_then(|index| in_flight_messages(wire).into_iter().nth(index));
        return message.map_or(WireScreenClickTarget::Nothing, |message| {
            WireScreenClickTarget::Message(message.id)
        });
    }

    match is_in(panes.detail) {
        Some((_, inside)) => detail::field_at(model, wire, inside, x, y)
            .map_or(WireScreenClickTarget::Detail, WireScreenClickTarget::Field),
        None => WireScreenClickTarget::Nothing,
    }
}

/// Why the screen has no messages to show, unless the reason is a filter.
fn reason_without_messages(model: &Model, view: &ClusterView) -> Option<&'static str> {
    let is_empty = view.wire.as_ref().is_none_or(|wire| wire.messages.is_empty());
    if view.host.is_replay() {
        Some("Messages are not kept in a recording.")
    } else if model.past.is_some() && is_empty {
        Some("Old messages are not kept. End returns to the present.")
    } else if view.wire.is_none() {
        Some("The capture of messages is starting.")
    } else {
        None
    }
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let body = frame.body;
    if let Some(text) = reason_without_messages(model, view) {
        pen.draw_text(
            body.x + 2,
            body.y + body.height / 2,
            body.width,
            text,
            pen.theme.fg(ColorRole::Dim),
        );
        return;
    }
    let Some(wire) = &view.wire else { return };

    let panes = WireScreenLayout::new(model, view, wire, frame);
    let on_detail = model.wire.is_detail_focused;
    if let Some((outside, inside)) = panes.diagram {
        if outside.height > inside.height {
            Panel::new("Messages")
                .with_note(format_filter_status(model, wire))
                .focused(!on_detail)
                .draw(pen, outside);
        }
        sequence_diagram::draw(pen, model, view, wire, inside);
    }

    if let Some((outside, inside)) = panes.in_flight {
        if outside.height > inside.height {
            Panel::new("In flight").with_note("in the order of arrival").draw(pen, outside);
        }
        draw_in_flight_list(pen, view, wire, inside);
    }

    if let Some((outside, inside)) = panes.detail {
        let (title, size) = detail::panel_titles(wire);
        Panel::new(title).with_note(size).focused(on_detail).draw(pen, outside);
        detail::draw_message_detail(pen, model, wire, inside);
    }
}

/// `next  Produce orders-0  orders-app → broker 1  62 % of 5 ms`, a row for each message; at the
/// right the APIs that pause time.
fn draw_in_flight_list(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    wire: &NetworkMessagesView,
    area: Rect,
) {
    let theme = pen.theme;
    let messages = in_flight_messages(wire);
    for y in area.y..area.bottom() {
        let index = usize::from(y - area.y);
        let mut end = area.right();
        if index + 1 == usize::from(area.height) && !wire.breaks.is_empty() {
            let stops = [
                styled("stops at ", theme.fg(ColorRole::Dim)),
                styled(
                    truncate_middle(&wire.breaks.join(", "), area.width / 3).into_owned(),
                    theme.bold(ColorRole::Text),
                ),
            ];
            end = pen.draw_styled_right(area.x, end, y, &stops);
        }

        let Some(message) = messages.get(index) else {
            if index == 0 {
                let text = "No message shown is in flight.";
                pen.draw_text(
                    area.x,
                    y,
                    end.saturating_sub(area.x),
                    text,
                    theme.fg(ColorRole::Faint),
                );
            }
            continue;
        };

        let (chip, style) = match index {
            0 => (" next ".to_owned(), theme.badge_style(ColorRole::Focus)),
            _ => (format!("{:>4}  ", index + 1), theme.fg(ColorRole::Dim)),
        };
        let more = messages.len().saturating_sub(usize::from(area.height));
        let is_last = y + 1 == area.bottom() && more > 0;
        let pieces = [
            styled(chip, style),
            styled(
                format!(" {}", message.summary),
                theme.bold(sequence_diagram::message_color(message)),
            ),
            styled(format!("  {}", format_route(view, message)), theme.fg(ColorRole::Text)),
            styled(
                format!("   {}", format_transit_progress(wire, message)),
                theme.fg(ColorRole::Dim),
            ),
            styled(
                if is_last { format!("   and {more} more") } else { String::new() },
                theme.fg(ColorRole::Faint),
            ),
        ];
        pen.draw_styled(area.x, y, end.saturating_sub(area.x + 1), &pieces);
    }
}

/// `62 % of 5 ms`.
fn format_transit_progress(wire: &NetworkMessagesView, message: &NetworkMessageRow) -> String {
    let NetworkMessageState::InFlight(Some(at_us)) = message.state else {
        return "held by its link".to_owned();
    };
    let transit_us = at_us.saturating_sub(message.sent_us).max(1);
    let elapsed_us = wire.at_us.saturating_sub(message.sent_us).min(transit_us);
    let long = if transit_us < 10_000 {
        format!("{}.{} ms", transit_us / 1_000, transit_us / 100 % 10)
    } else {
        format_duration(transit_us / 1_000)
    };
    format!("{} % of {long}", elapsed_us * 100 / transit_us)
}

fn format_filter_status(model: &Model, wire: &NetworkMessagesView) -> String {
    let shown = wire.messages.len();
    let lost = if wire.lost > 0 {
        format!("   {} not recorded", format_count(wire.lost))
    } else {
        String::new()
    };
    let routine =
        if model.wire.shows_routine { "" } else { "   heartbeats and empty fetches hidden" };
    match &model.wire.list.filter[..] {
        "" => format!("{shown} of {}{lost}{routine}", wire.recorded),
        filter => format!("/{filter}   {shown} of {}{lost}", wire.recorded),
    }
}
