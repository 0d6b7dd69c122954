//! Draws the Quorum screen: a card for each voter, the votes, the metadata logs, and the latest
//! records or messages.
//!
//! ```text
//! ╭╌ ✕ broker 1 cut off ╌╌╌╌╌╌╮ ╭─ ● broker 2 follows ──────╮ ╭─ ☆ broker 3 candidate ────╮
//! ╎ leads epoch 11            ╎ │ follows 1                 │ │ stands for epoch 12       │
//! ╰╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╯ ╰───────────────────────────╯ ╰───────────────────────────╯
//! Votes for epoch 12 ───────────────────────────────────────────────── majority = 2 of 3
//! 1 of 2 needed ▆▆▆▆▆ ✓ 3 ▆▆▆▆▆▆▆ ? 2, asked            ┃ – 1, link is cut
//! Metadata log ────────────────────────────────────────── newest 24 records, by epoch
//! ★ broker 1   epoch 10▏ ▏ ▏ ▏epoch 11▏ ▏ ▏ ▏ ▏ ▏ ▏ ▏ ▏ ▏┃▂▂▂▂▂▂       3 not committed
//! ```
//! Invariants: the cost depends only on the number of brokers. An epoch has the same colour
//! everywhere.
//!
//! Not here: the logs and lists (`metadata_logs`, `lists`).

use super::metadata_logs::replica_glyph;
use super::state::{has_reports, voters};
use super::{lists, metadata_logs};
use crate::glyphs;
use crate::layout::{HeightBreakpoint, ScreenLayout};
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_duration, format_offset};
use crate::pen::{Pen, StyledText, styled, styled_width, truncate_middle, width};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use kafkarium_view::{
    BrokerId, CandidateVotes, ClusterView, QuorumMemberView, QuorumReachability, QuorumState,
    QuorumView, ViewTimeMode, VoterAnswer,
};
use ratatui::layout::{Position, Rect};
use ratatui::style::Style;

/// Cells for `1 of 2 needed`.
const TALLY_CELLS: u16 = 15;
/// The most candidates whose votes are shown.
const BALLOTS_MAX: usize = 2;

/// The areas of the screen.
struct QuorumScreenLayout {
    cards: Rect,
    votes: Rect,
    ballot_rows: u16,
    log: Rect,
    lanes: usize,
    lane_rows: u16,
    lane_gap: u16,
    bottom: Rect,
}

/// Whether there is room for borders.
fn is_bordered(frame: ScreenLayout) -> bool {
    frame.height > HeightBreakpoint::Short
}

/// Divides the rows. Cards, votes and lists have their least heights, the logs take as much of the
/// rest as they can use, and the lists get what remains.
fn layout(quorum: &QuorumView, frame: ScreenLayout) -> QuorumScreenLayout {
    let body =
        Rect { x: frame.body.x + 1, width: frame.body.width.saturating_sub(2), ..frame.body };
    let bordered = is_bordered(frame);
    let is_spacious = body.height >= 32;

    let card_rows = match (bordered, is_spacious) {
        (false, _) => 3,
        (true, false) => 6,
        (true, true) => 8,
    };
    let ballot_rows = if is_spacious { 2 } else { 1 };
    let ballots = u16::try_from(quorum.ballots.len().clamp(1, BALLOTS_MAX)).unwrap_or(1);
    let vote_rows = 1 + ballots * ballot_rows + u16::from(bordered);

    // The heading, the ruler and the label of the high watermark.
    let rows_around_lanes = if bordered { 3 } else { 1 + u16::from(body.height >= 18) };
    let list_rows_min = match bordered {
        true if is_spacious => 8,
        true => 7,
        false if frame.is_lesson_view => 0,
        false => 2,
    };
    let available =
        body.height.saturating_sub(card_rows + vote_rows + rows_around_lanes + list_rows_min);

    let voters = quorum.replicas.iter().filter(|replica| replica.is_voter).count();
    let all = quorum.replicas.len();
    let rows_of = |lanes: usize, rows: u16, gap: u16| {
        let tall = lanes.min(voters) as u16 * (rows + gap);
        tall + lanes.saturating_sub(voters) as u16
    };
    let fits = |lanes: usize, rows: u16, gap: u16| rows_of(lanes, rows, gap) <= available;
    let shapes: &[(u16, u16)] =
        if bordered { &[(3, 1), (2, 1), (1, 1), (1, 0)] } else { &[(1, 0)] };

    // Lanes for as many replicas as fit come before higher lanes.
    let lanes = (voters..=all)
        .rev()
        .find(|lanes| fits(*lanes, 1, 0))
        .unwrap_or(voters.min(usize::from(available)));
    let (lane_rows, lane_gap) =
        shapes.iter().copied().find(|(rows, gap)| fits(lanes, *rows, *gap)).unwrap_or((1, 0));
    let log_rows = rows_around_lanes + rows_of(lanes, lane_rows, lane_gap);

    let mut y = body.y;
    let mut take = |height: u16| {
        let part = Rect { y, height: height.min(body.bottom().saturating_sub(y)), ..body };
        y = part.bottom();
        part
    };
    let cards = take(card_rows);
    let votes = take(vote_rows);
    let log = take(log_rows);
    let bottom = take(u16::MAX);
    QuorumScreenLayout { cards, votes, ballot_rows, log, lanes, lane_rows, lane_gap, bottom }
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let Some(quorum) = &view.quorum else { return };
    if !has_reports(quorum) {
        draw_empty_state(pen, frame.body);
        return;
    }

    let layout = layout(quorum, frame);
    draw_voter_cards(pen, model, view, quorum, layout.cards, is_bordered(frame));
    draw_votes(pen, view, quorum, &layout, is_bordered(frame));

    let shape = metadata_logs::MetadataLogChartLayout {
        rows: layout.lane_rows,
        gap: layout.lane_gap,
        lanes: layout.lanes,
    };
    // A heading needs a row below it.
    if layout.log.height > 1 {
        metadata_logs::draw_metadata_logs(pen, view, quorum, layout.log, shape, frame);
    }
    if !model.is_watching_lesson() {
        lists::draw_quorum_lists(pen, model, view, quorum, layout.bottom, is_bordered(frame));
    }
}

fn draw_empty_state(pen: &mut Pen<'_>, body: Rect) {
    let text = "No voter has reported yet. Each reads its log, and then they elect a controller.";
    let y = body.y + body.height / 2;
    let cells = width(text).min(body.width);
    pen.draw_text(body.x + (body.width - cells) / 2, y, cells, text, pen.theme.fg(ColorRole::Dim));
}

/// What a voter does, as a sentence without a subject and a full stop.
fn replica_status(view: &ClusterView, replica: &QuorumMemberView, quorum: &QuorumView) -> String {
    let left = |word: &str| match &replica.timer {
        Some(timer) => format!(
            "{word} in {}",
            format_duration(timer.at_ms.saturating_sub(view.at_ms) / 10 * 10)
        ),
        None => String::new(),
    };
    // At full speed it would flicker.
    let is_slow =
        !matches!(view.clock, ViewTimeMode::Live { speed_permille } if speed_permille > 250);
    let epoch = replica.epoch;

    match (replica.reach, replica.state) {
        (QuorumReachability::Down | QuorumReachability::Suspended, QuorumState::Leader) => {
            format!("led epoch {epoch}")
        }
        (QuorumReachability::Down | QuorumReachability::Suspended, _) => "no answer".to_owned(),
        (QuorumReachability::Unknown, _) => "no controller reports it".to_owned(),
        (_, QuorumState::Unknown) => "reads its log".to_owned(),
        (QuorumReachability::Minority, QuorumState::Leader) => {
            format!("leads epoch {epoch}, {}", left("resigns"))
        }
        (_, QuorumState::Leader) => {
            let since = quorum.terms.iter().rev().find(|term| term.leader == replica.broker);
            match since {
                Some(term) => {
                    let since = format_duration(view.at_ms.saturating_sub(term.from_ms));
                    format!("leads epoch {epoch} for {since}")
                }
                None => format!("leads epoch {epoch}"),
            }
        }
        (_, QuorumState::Candidate) => match &replica.timer {
            Some(timer) if timer.why == "election backoff" => {
                format!("did not win epoch {epoch}, {}", left("tries again"))
            }
            _ => format!("is a candidate in epoch {epoch}"),
        },
        (_, QuorumState::Prospective) => format!("asks for pre-votes for epoch {}", epoch + 1),
        (_, QuorumState::Follower | QuorumState::Observer) => {
            let leader =
                replica.leader.map_or_else(|| UNKNOWN.to_owned(), |leader| leader.to_string());
            match is_slow && replica.is_voter && replica.timer.is_some() {
                true => format!("follows {leader}, times out {}", left("").trim()),
                false => format!("follows {leader}"),
            }
        }
        (_, QuorumState::Unattached | QuorumState::Resigned) => format!("in epoch {epoch}"),
    }
}

/// The voter whose card is at a place.
pub(super) fn voter_at(view: &ClusterView, frame: ScreenLayout, at: Position) -> Option<BrokerId> {
    let quorum = view.quorum.as_ref()?;
    let area = layout(quorum, frame).cards;
    if !area.contains(at) {
        return None;
    }
    let index = usize::from((at.x - area.x) / card_stride(quorum, area));
    voters(quorum).nth(index).map(|replica| replica.broker)
}

fn card_stride(quorum: &QuorumView, area: Rect) -> u16 {
    let count = u16::try_from(voters(quorum).count()).unwrap_or(1).max(1);
    ((area.width + 1) / count).max(1)
}

/// A card for each voter, side by side.
fn draw_voter_cards(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    quorum: &QuorumView,
    area: Rect,
    bordered: bool,
) {
    let each = card_stride(quorum, area);
    for (at, replica) in (0..).zip(voters(quorum)) {
        let card = Rect { x: area.x + at * each, width: each.saturating_sub(1), ..area };
        let is_selected = model.marked_broker() == Some(replica.broker);
        if bordered {
            draw_big_card(pen, view, quorum, replica, card, is_selected);
        } else {
            draw_small_card(pen, view, quorum, replica, card, is_selected);
        }
    }
}

/// Whether a voter with the symbol of this role follows or leads. Only its symbol then has a
/// colour.
fn is_healthy(replica: &QuorumMemberView, role: ColorRole) -> bool {
    role == ColorRole::Sync || (role == ColorRole::Lead && replica.state == QuorumState::Leader)
}

fn format_voted_for(replica: &QuorumMemberView) -> String {
    match replica.voted_for {
        Some(other) if other == replica.broker => "itself".to_owned(),
        Some(other) => other.to_string(),
        None if replica.state == QuorumState::Unattached => "undecided".to_owned(),
        None => UNKNOWN.to_owned(),
    }
}

/// Draws a voter in three rows without a border: its name, its activity, and its offsets.
fn draw_small_card(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    quorum: &QuorumView,
    replica: &QuorumMemberView,
    card: Rect,
    is_selected: bool,
) {
    let theme = pen.theme;
    let (glyph, role, word) = replica_glyph(replica);
    if is_selected {
        pen.set_background(Rect { height: 1, ..card }, ThemeBackgroundRole::Raised);
        pen.draw_text(card.x, card.y, 1, glyphs::SELECTED, theme.fg(ColorRole::Focus));
    }

    let inside = Rect { x: card.x + 1, width: card.width.saturating_sub(1), ..card };
    let name = |text: String| {
        [
            styled(format!("{glyph} {text} "), theme.bold(role)),
            styled(word, theme.fg(ColorRole::Dim)),
        ]
    };
    let long = name(view.node_name(replica.broker).to_string());
    let name =
        if styled_width(&long) > inside.width { name(replica.broker.to_string()) } else { long };
    pen.draw_styled(inside.x, inside.y, inside.width, &name);

    let text = replica_status(view, replica, quorum);
    let text = if width(&text) > inside.width {
        format!("epoch {}, vote {}", replica.epoch, format_voted_for(replica))
    } else {
        text
    };
    let style = theme.fg(if is_healthy(replica, role) { ColorRole::Dim } else { role });
    pen.draw_text(inside.x, inside.y + 1, inside.width, &text, style);

    let ends = [
        styled("end ", theme.fg(ColorRole::Dim)),
        styled(format_offset(replica.log_end), theme.bold(ColorRole::Text)),
        styled("  hw ", theme.fg(ColorRole::Dim)),
        styled(format_offset(replica.high_watermark), theme.fg(ColorRole::Text)),
    ];
    pen.draw_styled(inside.x, inside.y + 2, inside.width, &ends);
}

/// Draws a voter in a box: its activity, epoch, vote and offsets. The border is dashed unless the
/// voter reaches a majority.
fn draw_big_card(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    quorum: &QuorumView,
    replica: &QuorumMemberView,
    card: Rect,
    is_selected: bool,
) {
    let theme = pen.theme;
    let (glyph, role, word) = replica_glyph(replica);
    let border = match role {
        _ if is_selected => ColorRole::Focus,
        _ if is_healthy(replica, role) => ColorRole::Line,
        other => other,
    };
    let dashed = replica.reach != QuorumReachability::Majority;
    let title = [
        styled(format!("{glyph} {} ", view.node_name(replica.broker)), theme.bold(role)),
        styled(word, theme.fg(ColorRole::Dim)),
    ];
    let inside = pen.draw_border(card, theme.fg(border), dashed, &title, &[]);
    let inside = Rect { x: inside.x + 1, width: inside.width.saturating_sub(2), ..inside };

    let style = if is_healthy(replica, role) { theme.fg(ColorRole::Dim) } else { theme.bold(role) };
    let text = replica_status(view, replica, quorum);
    pen.draw_text(inside.x, inside.y, inside.width, &truncate_middle(&text, inside.width), style);

    let is_tall = inside.height >= 6;
    let mut y = inside.y + if is_tall { 2 } else { 1 };
    let mut row = |pen: &mut Pen<'_>, name: &str, value: &[StyledText<'_>]| {
        if y < inside.bottom() {
            let x =
                pen.draw_text(inside.x, y, 11, name, theme.fg(ColorRole::Dim)).max(inside.x + 11);
            pen.draw_styled(x, y, inside.right().saturating_sub(x), value);
        }
        y += 1;
    };

    let value = theme.fg(ColorRole::Text);
    let number = theme.bold(ColorRole::Text);
    let open = replica.uncommitted_record_count(quorum.committed);
    let beyond = if open > 0 && inside.width >= 34 && !is_tall {
        format!("  {open} not committed")
    } else {
        String::new()
    };

    if is_tall {
        row(pen, "epoch", &[styled(replica.epoch.to_string(), number)]);
    } else {
        let vote =
            styled(format!("  vote {}", format_voted_for(replica)), theme.fg(ColorRole::Dim));
        row(pen, "epoch", &[styled(replica.epoch.to_string(), number), vote]);
    }
    row(
        pen,
        "log end",
        &[styled(format_offset(replica.log_end), number), styled(beyond, theme.fg(ColorRole::Dim))],
    );
    row(pen, "watermark", &[styled(format_offset(replica.high_watermark), value)]);
    if is_tall {
        row(pen, "voted for", &[styled(format_voted_for(replica), number)]);
        draw_vote_badge(pen, quorum, replica.broker, inside);
    }
}

/// The vote of a voter for the candidate, in a small box at the right.
fn draw_vote_badge(pen: &mut Pen<'_>, quorum: &QuorumView, voter: BrokerId, inside: Rect) {
    let theme = pen.theme;
    let Some(ballot) = quorum.ballots.first().filter(|ballot| !ballot.is_won) else { return };
    let own = quorum.ballots.iter().find(|ballot| ballot.candidate == voter && !ballot.is_pre_vote);
    let ballot = own.unwrap_or(ballot);
    let vote = ballot.votes.iter().find(|(other, _)| *other == voter).map(|(_, vote)| vote);

    let (text, role) = match vote {
        Some(VoterAnswer::Granted) if ballot.candidate == voter => {
            (format!("{} own vote", glyphs::DONE), ColorRole::Lead)
        }
        Some(VoterAnswer::Granted) => {
            (format!("{} votes for {}", glyphs::DONE, ballot.candidate), ColorRole::Lead)
        }
        Some(VoterAnswer::Requested) => ("vote asked".to_owned(), ColorRole::Lag),
        Some(VoterAnswer::Refused(_)) => (format!("{} refuses", glyphs::DEAD), ColorRole::Dead),
        Some(VoterAnswer::Silent(_)) => ("no answer".to_owned(), ColorRole::Faint),
        Some(VoterAnswer::Unknown) | None => return,
    };

    let cells = width(&text) + 4;
    if inside.width < cells + 26 || inside.height < 5 {
        return;
    }
    let area = Rect { x: inside.right() - cells, y: inside.y + 2, width: cells, height: 3 };
    let is_silent = matches!(vote, Some(VoterAnswer::Silent(_)));
    let inside = pen.draw_border(area, theme.fg(role), is_silent, &[], &[]);
    pen.draw_text(inside.x + 1, inside.y, inside.width, &text, theme.bold(role));
}

fn leads_majority(quorum: &QuorumView, voter: BrokerId) -> bool {
    voters(quorum).any(|replica| {
        replica.broker == voter
            && replica.state == QuorumState::Leader
            && replica.reach == QuorumReachability::Majority
    })
}

/// Draws a bar of votes for each candidate, with a line at the majority, or the reason why there
/// are no votes to show.
fn draw_votes(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    quorum: &QuorumView,
    layout: &QuorumScreenLayout,
    bordered: bool,
) {
    let area = layout.votes;
    let theme = pen.theme;
    let count = voters(quorum).count();
    let details =
        [styled(format!("majority = {} of {count}", quorum.needed), theme.fg(ColorRole::Dim))];

    // The last election says nothing about the present once its winner has lost the quorum.
    if let Some(outage) = &view.health.election
        && quorum
            .ballots
            .first()
            .is_some_and(|ballot| ballot.is_won && !leads_majority(quorum, ballot.candidate))
    {
        let (state, role) = if outage.reachable < outage.needed {
            ("No majority", ColorRole::Dead)
        } else {
            ("No candidate yet", ColorRole::Lag)
        };
        let text = format!(
            "{state}: {} of {count} voters can take part in an election.",
            outage.reachable
        );
        pen.draw_heading(area, area.y, "Votes", &details);
        pen.draw_text(area.x, area.y + 1, area.width, &text, theme.fg(role));
        return;
    }

    let title = match quorum.ballots.first() {
        Some(ballot) if ballot.is_pre_vote => format!("Pre-votes for epoch {}", ballot.epoch),
        Some(ballot) if ballot.is_won => {
            format!("Votes for epoch {}, won by {}", ballot.epoch, ballot.candidate)
        }
        Some(ballot) => format!("Votes for epoch {}", ballot.epoch),
        None => format!("Votes for epoch {}", quorum.epoch),
    };
    pen.draw_heading(area, area.y, title, &details);
    if quorum.ballots.is_empty() {
        let is_outside = view.host.attached.is_some();
        let reason = if is_outside {
            lists::NOT_EXPOSED_LABEL
        } else {
            "the votes of this epoch are no longer known"
        };
        pen.draw_text(area.x, area.y + 1, area.width, reason, theme.fg(ColorRole::Dim));
        return;
    }

    let bar_at = area.x + TALLY_CELLS;
    let each =
        (area.right().saturating_sub(bar_at + 1) / u16::try_from(count.max(1)).unwrap_or(1)).max(4);
    let needed = u16::try_from(quorum.needed).unwrap_or(1);
    let mark_at = bar_at + needed * each;
    let mut y = area.y + 1;
    for ballot in quorum.ballots.iter().take(BALLOTS_MAX) {
        let bar = Rect { y, height: layout.ballot_rows, ..area };
        draw_ballot_bar(pen, view, quorum, ballot, bar, each);
        y += layout.ballot_rows;
    }

    for row in area.y + 1..y {
        pen.draw_text(mark_at, row, 1, glyphs::BAR, theme.bold(ColorRole::Text));
    }
    if bordered {
        let text = "majority";
        let x =
            mark_at.saturating_sub(width(text) / 2).min(area.right().saturating_sub(width(text)));
        pen.draw_text(x, y, width(text), text, theme.bold(ColorRole::Text));
    }
}

/// The order of votes in the bar: granted ones come first.
fn vote_sort_key(vote: &VoterAnswer) -> u8 {
    match vote {
        VoterAnswer::Granted => 0,
        VoterAnswer::Requested => 1,
        VoterAnswer::Unknown => 2,
        VoterAnswer::Refused(_) => 3,
        VoterAnswer::Silent(_) => 4,
    }
}

/// Draws the tally of a candidate, and beside it the answer of each voter in `voter_cells` cells.
fn draw_ballot_bar(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    quorum: &QuorumView,
    ballot: &CandidateVotes,
    area: Rect,
    voter_cells: u16,
) {
    let theme = pen.theme;
    // Only an election in progress needs attention.
    let granted = if ballot.is_won { ColorRole::Sync } else { ColorRole::Lead };
    let has = styled(ballot.granted_count().to_string(), theme.bold(granted));
    let of = styled(format!(" of {}", quorum.needed), theme.fg(ColorRole::Text));
    let has_rivals = quorum.ballots.len() > 1;
    let tally = match has_rivals {
        true => vec![styled(format!("{}: ", ballot.candidate), theme.fg(ColorRole::Text)), has, of],
        false if ballot.is_won => {
            vec![has, styled(format!(" of {} voted", ballot.votes.len()), theme.fg(ColorRole::Dim))]
        }
        false => vec![has, of, styled(" needed", theme.fg(ColorRole::Dim))],
    };
    pen.draw_styled(area.x, area.y, TALLY_CELLS - 1, &tally);

    let mut votes: Vec<&(BrokerId, VoterAnswer)> = ballot.votes.iter().collect();
    votes.sort_by_key(|(voter, vote)| (vote_sort_key(vote), *voter != ballot.candidate, *voter));
    for (at, (voter, vote)) in (0u16..).zip(votes) {
        // The line of the majority takes one column.
        let after_mark = u16::from(usize::from(at) >= quorum.needed);
        let x = area.x + TALLY_CELLS + at * voter_cells + after_mark;
        let cells = voter_cells - 1;

        let name = view.node_name(*voter).to_string();
        let (text, style, line): (String, Style, ColorRole) = match vote {
            VoterAnswer::Granted if cells < width(&name) + 4 => {
                (format!("{} {voter}", glyphs::DONE), theme.badge_style(granted), granted)
            }
            VoterAnswer::Granted => {
                (format!("{} {name}", glyphs::DONE), theme.badge_style(granted), granted)
            }
            VoterAnswer::Requested => {
                (format!("? {voter}, asked"), theme.bold(ColorRole::Lag), ColorRole::LagLow)
            }
            VoterAnswer::Unknown => {
                (format!("· {voter}"), theme.fg(ColorRole::Dim), ColorRole::Line)
            }
            VoterAnswer::Refused(reason) => (
                format_rejected_vote(*voter, reason, cells),
                theme.fg(ColorRole::Dead),
                ColorRole::DeadLow,
            ),
            VoterAnswer::Silent(reason) => {
                (format!("– {voter}, {reason}"), theme.fg(ColorRole::Dim), ColorRole::Line)
            }
        };

        if *vote == VoterAnswer::Granted {
            for row in area.rows() {
                pen.draw_text(x, row.y, cells, &" ".repeat(usize::from(cells)), style);
            }
        } else if area.height > 1 {
            pen.draw_repeated_glyph(x, area.bottom() - 1, cells, "▁", theme.fg(line));
        }
        let text = truncate_middle(&text, cells);
        pen.draw_text(x + cells.saturating_sub(width(&text)) / 2, area.y, cells, &text, style);
    }
}

/// `✕ 2, it chose itself`, or shorter.
fn format_rejected_vote(voter: BrokerId, reason: &str, cells: u16) -> String {
    let long = format!("{} {voter}, {reason}", glyphs::DEAD);
    let short = format!("{} {voter} {}", glyphs::DEAD, reason.trim_start_matches("it "));
    if width(&long) <= cells { long } else { short }
}
