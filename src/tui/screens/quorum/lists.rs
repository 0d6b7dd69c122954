//! The lower part of the Quorum screen: earlier leaders, requests in progress, and the newest records or votes.
//!
//! Invariants: the newest come first, and the oldest are left out.

use crate::glyphs;
use crate::list::visible_range;
use crate::model::Model;
use crate::numbers::{format_duration, format_offset, format_round_duration, pluralize};
use crate::pen::{Pen, StyledText, styled, truncate_middle, width, wrap};
use crate::theme::ColorRole;
use kafkarium_view::{
    ClusterView, InFlightQuorumRequestView, MetadataRecordRow, QuorumLeaderTerm, QuorumView, VoteHistoryEntry,
};
use ratatui::layout::Rect;

/// The longest time that the list of controllers shows, in milliseconds.
const HISTORY_MAX_MS: u64 = 600_000;
/// The shortest time that the list of controllers shows, in milliseconds.
const HISTORY_MIN_MS: u64 = 10_000;
/// Why votes and records of an attached cluster are unknown.
pub(super) const NOT_EXPOSED_LABEL: &str = "only brokers exchange them";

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
    let right = Rect { x: left.right() + 2, width: area.width.saturating_sub(left.width + 2), ..area };
    let ribbon_rows = if area.height >= 10 { 3 } else { 2 };
    draw_controller_history(pen, view, quorum, Rect { height: ribbon_rows, ..left });
    let mut y = left.y + ribbon_rows;
    let rows = if area.height >= 10 { 3 } else { 2 };
    let texts = controller_impact_texts(view, quorum).map(|text| wrap(&text, left.width));
    let fits = texts.iter().find(|lines| lines.len() <= rows).unwrap_or(&texts[2]);
    for line in fits.iter().take(rows) {
        pen.draw_text(left.x, y, left.width, line, pen.theme.fg(ColorRole::Dim));
        y += 1;
    }
    // Brokers do not report the requests between them to clients.
    if y + 2 <= left.bottom() && view.host.attached.is_none() {
        draw_in_flight_requests(pen, quorum, Rect { y, height: left.bottom() - y, ..left });
    }
    draw_records_or_votes(pen, model, view, quorum, right);
}

/// What needs a controller, and what does not, in three lengths, the longest first.
fn controller_impact_texts(view: &ClusterView, quorum: &QuorumView) -> [String; 3] {
    let open =
        quorum.replicas.iter().map(|replica| replica.uncommitted_record_count(quorum.committed)).max().unwrap_or(0);
    if view.health.election.is_none() {
        let state = match open {
            0 => "Every record is committed.".to_owned(),
            open => format!("{} not committed yet.", pluralize(open, "record")),
        };
        let leader = "The leader of the quorum is the active controller: it alone changes metadata.";
        return [format!("{state} {leader}"), leader.to_owned(), state];
    }
    if view.totals.no_leader > 0 {
        return leaderless_partition_texts(view);
    }
    let mut waiting = Vec::new();
    if open > 0 {
        waiting.push(format!("{} to be committed", pluralize(open, "record")));
    }
    let waiting = if waiting.is_empty() { String::new() } else { format!(" Waiting: {}.", waiting.join(", ")) };
    [
        format!(
            "Without a controller, brokers still serve reads and writes. Only changes of metadata wait: \
             leaders, ISR, topics.{waiting}"
        ),
        format!("Reads and writes continue. Only metadata changes wait.{waiting}"),
        "Reads and writes continue; metadata changes wait.".to_owned(),
    ]
}

/// Partitions have no leader, and without a controller they do not get one.
fn leaderless_partition_texts(view: &ClusterView) -> [String; 3] {
    let gone = view.totals.no_leader;
    let all = view.totals.partitions;
    let partitions = pluralize(u64::from(gone), "partition");
    let have = if gone == 1 { "has" } else { "have" };
    let others =
        if gone < all { " The others can be read, and writes continue where every in-sync replica is up." } else { "" };
    [
        format!(
            "{partitions} {have} no leader, and only a controller can elect one: reads and writes fail there.{others}"
        ),
        format!("{partitions} {have} no leader, and only a controller can elect one.{others}"),
        format!("{partitions} {have} no leader until there is a controller."),
    ]
}

fn draw_controller_history(pen: &mut Pen<'_>, view: &ClusterView, quorum: &QuorumView, area: Rect) {
    let theme = pen.theme;
    let first_ms = quorum.terms.first().map_or(view.at_ms, |term| term.from_ms);
    let span_ms = view.at_ms.saturating_sub(first_ms).clamp(HISTORY_MIN_MS, HISTORY_MAX_MS).min(view.at_ms);
    let from_ms = view.at_ms - span_ms;
    let details =
        [styled(format!("last {}", format_round_duration(span_ms.next_multiple_of(1_000))), theme.fg(ColorRole::Dim))];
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
        let available = if until > x + 2 { until - x - u16::from(term.until_ms.is_some()) } else { until - x };
        let style = theme.epoch_style(term.epoch);
        let text = format!(" {}  {}", term.epoch, view.node_name(term.leader));
        let text = if width(&text) > available { format!("{} {}", term.epoch, term.leader) } else { text };
        let text = if width(&text) > available { String::new() } else { text };
        let filler = if style.bg.is_some() || term.epoch % 2 != 0 { " " } else { glyphs::ABOVE_HW };
        for y in area.y + 1..area.bottom() {
            pen.draw_repeated_glyph(x, y, available, filler, style);
        }
        pen.draw_text(x, area.y + 1, available, &text, style);
    }
    if !tail.is_empty() {
        pen.draw_text_right(area.x, area.right(), area.y + 1, &tail, theme.bold(ColorRole::Lead));
    }
}

fn draw_in_flight_requests(pen: &mut Pen<'_>, quorum: &QuorumView, area: Rect) {
    let theme = pen.theme;
    let details = [styled(quorum.messages.len().to_string(), theme.fg(ColorRole::Dim))];
    pen.draw_heading(area, area.y, "Requests under way", &details);
    for (y, message) in (area.y + 1..area.bottom()).zip(&quorum.messages) {
        let InFlightQuorumRequestView { from, to, name, detail, lost } = message;
        let role = match (*name, lost) {
            (_, Some(_)) => ColorRole::Dead,
            ("Vote" | "PreVote", None) => ColorRole::Lag,
            _ => ColorRole::Text,
        };
        let x = pen.draw_text(area.x, y, 11, name, theme.bold(role)).max(area.x + 11);
        let x = pen.draw_text(x, y, 12, &format!("{from} → {to} "), theme.fg(ColorRole::Text)).max(x + 8);
        let lost = lost.map(|reason| format!(", {reason} {}", glyphs::DEAD)).unwrap_or_default();
        let pieces = [styled(detail.as_str(), theme.fg(ColorRole::Dim)), styled(lost, theme.fg(ColorRole::Dead))];
        pen.draw_styled(x, y, area.right().saturating_sub(x), &pieces);
    }
}

/// The newest records, or the latest votes.
fn draw_records_or_votes(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, quorum: &QuorumView, area: Rect) {
    if area.height < 2 {
        return;
    }
    let theme = pen.theme;
    let (title, other) =
        if model.quorum.shows_votes { ("Votes asked for", " records") } else { ("Newest metadata records", " votes") };
    let details = theme.styled_key_hint("v", other);
    pen.draw_heading(area, area.y, title, &details);
    let rows = Rect { y: area.y + 1, height: area.height - 1, ..area };
    if model.quorum.shows_votes {
        draw_votes(pen, view, &quorum.votes, rows);
    } else {
        draw_records(pen, view, &quorum.records, rows);
    }
}

fn format_age(view: &ClusterView, at_ms: u64) -> String {
    format_duration(view.at_ms.saturating_sub(at_ms))
}

fn draw_records(pen: &mut Pen<'_>, view: &ClusterView, records: &[MetadataRecordRow], area: Rect) {
    let theme = pen.theme;
    if records.is_empty() {
        let reason =
            if view.host.attached.is_some() { NOT_EXPOSED_LABEL } else { "none is known since these brokers started" };
        pen.draw_text(area.x, area.y, area.width, reason, theme.fg(ColorRole::Dim));
    }
    let shown = visible_range(0, 0, area.height.into(), records.len());
    pen.draw_hidden_row_count(area.x, area.bottom().saturating_sub(1), area.width, shown.below);
    for (y, line) in (area.y..).zip(&records[..shown.count]) {
        pen.draw_text_right(area.x, area.x + 7, y, &format_offset(line.offset), theme.fg(ColorRole::Text));
        let epoch = format!(" e{} ", line.epoch);
        let x = pen.draw_text(area.x + 8, y, width(&epoch), &epoch, theme.epoch_style(line.epoch)) + 1;
        let mut details: Vec<StyledText<'_>> = Vec::new();
        if !line.is_committed {
            details.push(styled("not committed  ", theme.fg(ColorRole::Lag)));
        }
        details.push(styled(format!("{} ago", format_age(view, line.at_ms)), theme.fg(ColorRole::Dim)));
        let until = pen.draw_styled_right(x, area.right(), y, &details);
        let cells = until.saturating_sub(x + 1);
        pen.draw_text(x, y, cells, &truncate_middle(&line.text, cells), theme.fg(ColorRole::Text));
    }
}

fn draw_votes(pen: &mut Pen<'_>, view: &ClusterView, votes: &[VoteHistoryEntry], area: Rect) {
    let theme = pen.theme;
    if votes.is_empty() {
        let none = "no voter asked for votes since these brokers started";
        let reason = if view.host.attached.is_some() { NOT_EXPOSED_LABEL } else { none };
        pen.draw_text(area.x, area.y, area.width, reason, theme.fg(ColorRole::Dim));
    }
    let shown = visible_range(0, 0, area.height.into(), votes.len());
    pen.draw_hidden_row_count(area.x, area.bottom().saturating_sub(1), area.width, shown.below);
    for (y, note) in (area.y..).zip(&votes[..shown.count]) {
        let age = format!("{} ago", format_age(view, note.at_ms));
        let until = pen.draw_text_right(area.x, area.right(), y, &age, theme.fg(ColorRole::Dim));
        let name = if note.is_pre_vote { "pre-vote" } else { "vote" };
        let (glyph, role, reason) = match &note.rejection {
            None => (glyphs::DONE, ColorRole::Sync, "granted"),
            Some(reason) => (glyphs::DEAD, ColorRole::Dead, reason.as_str()),
        };
        let pieces = [
            styled(format!("{:<9}", name), theme.fg(ColorRole::Dim)),
            styled(format!("{} asks {} ", note.candidate, note.voter), theme.bold(ColorRole::Text)),
            styled(format!("for epoch {:<4}", note.epoch), theme.fg(ColorRole::Text)),
            styled(format!("{glyph} {reason}"), theme.fg(role)),
        ];
        pen.draw_styled(area.x, y, until.saturating_sub(area.x + 1), &pieces);
    }
}
