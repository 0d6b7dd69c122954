//! The lower part of the Quorum screen: earlier leaders, requests in progress, and the newest
//! records or votes.
//!
//! Invariants: the newest come first, and the oldest are left out.

use crate::glyphs;
use crate::list::{Cell, Column, List};
use crate::model::Model;
use crate::numbers::{format_duration, format_offset, format_round_duration};
use crate::pen::{Pen, longest_fitting, styled, width};
use crate::screen::Screen;
use crate::theme::ColorRole;
use crate::widgets::panel::Panel;
use kafkarium_view::{
    ClusterView, InFlightQuorumRequestView, MetadataRecordRow, QuorumLeaderTerm, QuorumView,
    VoteHistoryEntry,
};
use ratatui::layout::{Margin, Rect};

/// The longest time that the list of controllers shows, in milliseconds.
const HISTORY_MAX_MS: u64 = 600_000;
/// The shortest time that the list of controllers shows, in milliseconds.
const HISTORY_MIN_MS: u64 = 10_000;
/// Why votes and records of an attached cluster are unknown.
pub(super) const NOT_EXPOSED_LABEL: &str = "only brokers exchange them";

/// Draws the lists in two columns. A short terminal (not `bordered`) has one column, without the
/// requests.
pub(super) fn draw_quorum_lists(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    quorum: &QuorumView,
    area: Rect,
    bordered: bool,
) {
    if area.height < 2 {
        return;
    }

    if !bordered {
        draw_controller_history(pen, view, quorum, Rect { height: 2, ..area });
        let list = Rect { y: area.y + 2, height: area.height - 2, ..area };
        draw_records_or_votes(pen, model, view, quorum, list);
        return;
    }

    let left = Rect { width: (area.width / 2).saturating_sub(1), ..area };
    let right =
        Rect { x: left.right() + 2, width: area.width.saturating_sub(left.width + 2), ..area };
    let ribbon_rows = if area.height >= 10 { 3 } else { 2 };
    draw_controller_history(pen, view, quorum, Rect { height: ribbon_rows, ..left });
    let y = left.y + ribbon_rows + 1;
    // Brokers do not report the requests between them to clients.
    if y + 2 <= left.bottom() && view.host.attached.is_none() {
        draw_in_flight_requests(pen, quorum, Rect { y, height: left.bottom() - y, ..left });
    }
    draw_records_or_votes(pen, model, view, quorum, right);
}

/// Draws the terms of the controllers as coloured blocks on a time axis, and a question mark after
/// them while there is no controller.
fn draw_controller_history(pen: &mut Pen<'_>, view: &ClusterView, quorum: &QuorumView, area: Rect) {
    let theme = pen.theme;
    let first_ms = quorum.terms.first().map_or(view.at_ms, |term| term.from_ms);
    let span_ms =
        view.at_ms.saturating_sub(first_ms).clamp(HISTORY_MIN_MS, HISTORY_MAX_MS).min(view.at_ms);
    let from_ms = view.at_ms - span_ms;
    let details = [styled(
        format!("last {}", format_round_duration(span_ms.next_multiple_of(1_000))),
        theme.fg(ColorRole::Dim),
    )];
    pen.draw_heading(area, area.y, "Past controllers", &details);

    let election = view.health.election.as_ref();
    let tail = election.map_or_else(String::new, |election| match election.candidates.is_empty() {
        true => " ?".to_owned(),
        false => format!(" {} ?", election.epoch),
    });
    let cells = u64::from(area.width.saturating_sub(width(&tail)));
    let column = |at_ms: u64| {
        let place = at_ms.saturating_sub(from_ms).min(span_ms) * cells / span_ms.max(1);
        area.x + u16::try_from(place).unwrap_or(0)
    };

    let is_shown = |term: &&QuorumLeaderTerm| term.until_ms.is_none_or(|until| until >= from_ms);
    for term in quorum.terms.iter().filter(is_shown) {
        let x = column(term.from_ms);
        let until = column(term.until_ms.unwrap_or(view.at_ms)).max(x + 1);
        // A narrow gap separates the epochs.
        let available =
            if until > x + 2 { until - x - u16::from(term.until_ms.is_some()) } else { until - x };
        let style = theme.quorum_epoch_style(term.epoch);
        let long = format!(" {}  {}", term.epoch, view.node_name(term.leader));
        let short = format!("{} {}", term.epoch, term.leader);
        let text = longest_fitting(&[&long, &short, ""], available);

        let filler = if style.bg.is_some() || term.epoch % 2 != 0 { " " } else { glyphs::ABOVE_HW };
        for y in area.y + 1..area.bottom() {
            pen.draw_repeated_glyph(x, y, available, filler, style);
        }
        pen.draw_text(x, area.y + 1, available, text, style);
    }

    if !tail.is_empty() {
        pen.draw_text_right(area.x, area.right(), area.y + 1, &tail, theme.bold(ColorRole::Lead));
    }
}

fn draw_in_flight_requests(pen: &mut Pen<'_>, quorum: &QuorumView, area: Rect) {
    let columns = vec![
        Column::word("", |request: &&InFlightQuorumRequestView| {
            let role = match (request.name, &request.lost) {
                (_, Some(_)) => ColorRole::Dead,
                ("Vote" | "PreVote", None) => ColorRole::Lag,
                _ => ColorRole::Text,
            };
            Cell::new(request.name, role)
        })
        .at_least(9),
        Column::word("", |request: &&InFlightQuorumRequestView| {
            Cell::new(format!("{} → {}", request.from, request.to), ColorRole::Text)
        }),
        Column::text("", 10, |request: &&InFlightQuorumRequestView| match request.lost {
            Some(reason) => {
                Cell::new(format!("{}, {reason} {}", request.detail, glyphs::DEAD), ColorRole::Dead)
            }
            None => Cell::new(request.detail.clone(), ColorRole::Dim),
        }),
    ];

    List::new(columns, &quorum.messages)
        .titled(Panel::new("Requests in flight"))
        .draw(pen, area.outer(Margin::new(1, 0)));
}

/// The newest records, or the latest votes.
fn draw_records_or_votes(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    quorum: &QuorumView,
    area: Rect,
) {
    if area.height < 2 {
        return;
    }

    let area = area.outer(Margin::new(1, 0));
    let panel = |title, other| {
        Panel::new(title).with_keys((model.screen == Screen::Quorum).then_some(("v", other)))
    };
    let reason = |own| if view.host.attached.is_some() { NOT_EXPOSED_LABEL } else { own };
    if model.quorum.shows_votes {
        List::new(vote_columns(view), &quorum.votes)
            .titled(panel("Votes asked for", "records"))
            .if_empty(
                reason("no voter asked for votes since these brokers started"),
                ColorRole::Dim,
            )
            .draw(pen, area);
    } else {
        List::new(record_columns(view), &quorum.records)
            .titled(panel("Newest metadata records", "votes"))
            .if_empty(reason("none is known since these brokers started"), ColorRole::Dim)
            .draw(pen, area);
    }
}

fn age_cell(view: &ClusterView, at_ms: u64) -> Cell<'static> {
    Cell::new(format!("{} ago", format_duration(view.at_ms.saturating_sub(at_ms))), ColorRole::Dim)
}

fn record_columns(view: &ClusterView) -> Vec<Column<'_, &MetadataRecordRow>> {
    vec![
        Column::number("", |record: &&MetadataRecordRow| {
            Cell::new(format_offset(record.offset), ColorRole::Text)
        }),
        Column::word("", |record: &&MetadataRecordRow| {
            Cell::new(format!("epoch {}", record.epoch), ColorRole::Dim)
        }),
        Column::text("", 16, |record: &&MetadataRecordRow| {
            Cell::new(record.text.to_string(), ColorRole::Text)
        }),
        Column::number("", |record: &&MetadataRecordRow| match record.is_committed {
            true => age_cell(view, record.at_ms),
            false => Cell::new("not committed", ColorRole::Lag),
        }),
    ]
}

fn vote_columns(view: &ClusterView) -> Vec<Column<'_, &VoteHistoryEntry>> {
    vec![
        Column::word("", |vote: &&VoteHistoryEntry| {
            Cell::new(if vote.is_pre_vote { "pre-vote" } else { "vote" }, ColorRole::Dim)
        }),
        Column::word("", |vote: &&VoteHistoryEntry| {
            Cell::new(
                format!("{} asks {} for epoch {}", vote.candidate, vote.voter, vote.epoch),
                ColorRole::Text,
            )
        }),
        Column::text("", 9, |vote: &&VoteHistoryEntry| match &vote.rejection {
            None => Cell::new("granted", ColorRole::Sync).with_glyph(glyphs::DONE, ColorRole::Sync),
            Some(reason) => {
                Cell::new(reason.clone(), ColorRole::Dead).with_glyph(glyphs::DEAD, ColorRole::Dead)
            }
        }),
        Column::number("", |vote: &&VoteHistoryEntry| age_cell(view, vote.at_ms)).priority(1),
    ]
}
