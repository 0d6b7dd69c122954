//! The last events in words, one line each with its time.
//!
//! ```text
//!  12:04:29.1  kill −9 broker 2; kill −9 broker 3
//!  12:04:29.7  14 partitions have no leader (ended after 873 ms)
//! ```
//! Invariants: the selected event always has a line. An event that has ended says so, and one that
//! a later event corrects has no line. Faults share a line only if they overlap in time.

use super::mark;
use crate::numbers::{format_duration, format_event_time, format_round_duration};
use crate::pen::{Pen, StyledText, styled, styled_width, truncate_at_word_boundary, width};
use crate::theme::{ColorRole, Theme, ThemeBackgroundRole};
use kafkarium_view::{ClusterView, DownRack, TimelineEvent, TimelineEventKind, format_racks_down};
use ratatui::layout::Rect;
use std::cmp::Reverse;

/// Events of one kind within this time share a line, such as the two of `kill 2 3`. In
/// milliseconds.
const SAME_MOMENT_MS: u64 = 300;
/// A fault keeps a line above the events that follow it within this time, in milliseconds.
const EFFECT_DELAY_MAX_MS: u64 = 15_000;

/// A text keeps this width, even if the notes after it are then cut.
const TEXT_CELLS_MIN: u16 = 24;

/// The events of one line, the oldest first. There is at least one.
pub(crate) struct EventLine<'a> {
    events: Vec<&'a TimelineEvent>,
}

impl<'a> EventLine<'a> {
    pub(crate) fn of(event: &'a TimelineEvent) -> EventLine<'a> {
        EventLine { events: vec![event] }
    }

    pub(crate) fn newest(&self) -> &'a TimelineEvent {
        self.events[self.events.len() - 1]
    }

    fn has(&self, event: &TimelineEvent) -> bool {
        self.events.iter().any(|own| own.id == event.id)
    }

    /// Whether an older event has the same kind, start and end. `next_fault` is the first fault
    /// after that event.
    fn accepts(&self, event: &TimelineEvent, next_fault: Option<&TimelineEvent>) -> bool {
        let own = self.newest();
        let is_simultaneous = if is_fault(event) {
            let until_ms = event.until_ms.unwrap_or(event.at_ms);
            event.ongoing || until_ms > own.at_ms || event.at_ms == own.at_ms
        } else {
            // The effects of two faults stay apart, as in a rolling restart.
            next_fault.is_none_or(|fault| fault.at_ms >= own.at_ms)
        };
        let is_same_end = match (own.until_ms, event.until_ms) {
            (Some(one), Some(other)) => one.abs_diff(other) <= SAME_MOMENT_MS,
            (one, other) => one == other,
        };

        // Changes of topics are of many kinds, and those of one kind are a single event already.
        own.kind == event.kind
            && own.kind != TimelineEventKind::TopicChanged
            && own.at_ms.abs_diff(event.at_ms) <= SAME_MOMENT_MS
            && is_same_end
            && is_simultaneous
    }

    /// The text of each event. Those of brokers are listed by id, after the racks that are down.
    fn texts(&self, view: &ClusterView) -> Vec<String> {
        let mut events = self.events.clone();
        if events.iter().all(|event| is_of_process(event.kind)) {
            events.sort_by_key(|event| event.broker);
        }

        let mut racks = Vec::new();
        let mut texts = Vec::new();
        for event in events {
            match DownRack::split_event_text(&event.text) {
                Some((rack, of_broker)) => {
                    racks.push(rack);
                    texts.push(of_broker.to_owned());
                }
                None => texts.push(describe(view, event)),
            }
        }

        if !racks.is_empty() {
            racks.sort_unstable();
            texts[0] = format!("{}: {}", format_racks_down(&racks), texts[0]);
        }
        texts
    }

    /// The time, the texts that fit into `cells`, and how the events have ended. A selected line
    /// also has its distance from the shown time.
    pub(crate) fn pieces(
        &self,
        theme: &Theme,
        view: &ClusterView,
        cells: u16,
        is_selected: bool,
    ) -> Vec<StyledText<'static>> {
        let event = self.newest();
        let dim = theme.fg(ColorRole::Dim);
        let time = styled(format!("{}  ", format_event_time(view, event)), dim);

        let mut notes = describe_end(event);
        if is_selected {
            notes += &match view.at_ms.checked_sub(event.at_ms) {
                Some(ago_ms) => format!("  {} ago", format_duration(ago_ms)),
                None => format!("  {} later", format_duration(event.at_ms - view.at_ms)),
            };
        }

        let texts = self.texts(view);
        let available =
            cells.saturating_sub(styled_width(std::slice::from_ref(&time)) + width(&notes));
        let role = match mark::event_indicator(event.kind).role {
            _ if event.until_ms.is_some() => ColorRole::Dim,
            role @ (ColorRole::Dead | ColorRole::Lag) => role,
            _ => ColorRole::Text,
        };
        let mut text = join_fitting(&texts, available);
        let figures_at = start_of_figures(event.kind, &text);
        if figures_at.is_some() || !notes.is_empty() {
            text = shorten_before(&text, figures_at, available.max(TEXT_CELLS_MIN));
        }
        vec![time, styled(text, theme.fg(role)), styled(notes, dim)]
    }
}

/// Whether events of a kind are about the start or the end of a broker's process.
fn is_of_process(kind: TimelineEventKind) -> bool {
    use TimelineEventKind::{BrokerDied, BrokerStarting, BrokerStopped, BrokerUp};
    matches!(kind, BrokerStarting | BrokerUp | BrokerStopped | BrokerDied)
}

/// The text of an event. Those that name a node only by its id get the missing words.
pub(crate) fn describe(view: &ClusterView, event: &TimelineEvent) -> String {
    let Some(id) = event.broker else { return event.text.clone() };
    let node = view.node_name(id);
    match event.kind {
        TimelineEventKind::Fenced if view.host.attached.is_none() => {
            format!("the controller fenced {node}")
        }
        _ => {
            match event.text.strip_prefix(&format!("{id} ")).filter(|rest| rest.starts_with("is "))
            {
                Some(rest) => format!("{node} {rest}"),
                None => event.text.clone(),
            }
        }
    }
}

/// ` (ended after 873 ms)`; empty if an event has not ended.
pub(crate) fn describe_end(event: &TimelineEvent) -> String {
    match (event.since_ms, event.until_ms) {
        (_, None) => String::new(),
        // The end of a start would read as a crash.
        _ if event.kind == TimelineEventKind::BrokerStarting => String::new(),
        // Only bounds of its start and its end are known.
        (Some(since_ms), Some(until_ms)) => {
            format!(" (ended within {})", format_duration(until_ms.saturating_sub(since_ms)))
        }
        (None, Some(until_ms)) => {
            format!(" (ended after {})", format_duration(until_ms.saturating_sub(event.at_ms)))
        }
    }
}

/// Where the duration begins with which the text of an outage ends, or the offsets of a loss.
fn start_of_figures(kind: TimelineEventKind, text: &str) -> Option<usize> {
    match kind {
        TimelineEventKind::WritesUnavailable => text.rfind(" for "),
        TimelineEventKind::RecordsLost => text.rfind(" offset"),
        _ => None,
    }
}

/// Shortens a text to `cells`, by the words before its figures.
fn shorten_before(text: &str, figures_at: Option<usize>, cells: u16) -> String {
    let (words, figures) = text.split_at(figures_at.unwrap_or(text.len()));
    let room = cells.saturating_sub(width(figures)).max(TEXT_CELLS_MIN / 2);
    format!("{}{figures}", truncate_at_word_boundary(words, room))
}

/// As many texts as fit, but at least one, and the number of the others.
fn join_fitting(texts: &[String], cells: u16) -> String {
    let join = |count: usize| match texts.len() - count {
        0 => texts.join("; "),
        others => format!("{}; and {others} more", texts[..count].join("; ")),
    };
    (2..=texts.len())
        .rev()
        .map(join)
        .find(|joined| width(joined) <= cells)
        .unwrap_or_else(|| join(1))
}

/// Whether an event is a stall that is over. A busy machine has many short ones.
pub(crate) fn is_past_stall(event: &TimelineEvent) -> bool {
    event.kind == TimelineEventKind::HighWatermarkStalled && !event.ongoing
}

/// Whether an event is the start of a fault.
pub(crate) fn is_fault(event: &TimelineEvent) -> bool {
    use TimelineEventKind as Kind;
    match event.kind {
        Kind::BrokerDied
        | Kind::BrokerStopped
        | Kind::Suspended
        | Kind::LinkCut
        | Kind::LinkSlow
        | Kind::LinkLossy
        | Kind::DiskSlow
        | Kind::DiskFault => true,
        // A pause and a refused login have these kinds too, but no duration.
        Kind::Clock | Kind::Access => event.ongoing || event.until_ms.is_some(),
        _ => false,
    }
}

/// Whether an event would only crowd out others: a stall that is over, or one that the events of
/// these later lines replace.
fn is_outdated(event: &TimelineEvent, later: &[EventLine<'_>]) -> bool {
    let mut of_same_kind =
        later.iter().map(EventLine::newest).filter(|other| other.kind == event.kind);
    match event.kind {
        _ if is_past_stall(event) => true,
        // Each report of a loss has the total so far.
        TimelineEventKind::RecordsLost => of_same_kind
            .any(|other| (&other.partition, other.cause) == (&event.partition, event.cause)),
        // The line of its end has its text and its duration.
        TimelineEventKind::ProblemBegan => later.iter().any(|line| {
            line.events.iter().any(|other| {
                other.kind == TimelineEventKind::ProblemEnded && other.cause == Some(event.id)
            })
        }),
        // Without a majority, a voter becomes a candidate again and again.
        TimelineEventKind::CandidateStands => {
            of_same_kind.any(|other| other.broker == event.broker)
        }
        _ => false,
    }
}

/// The lines of an area, each with its row, the oldest first. They end with the selected event, or
/// else at the shown time.
pub(crate) fn lines(
    view: &ClusterView,
    area: Rect,
    selected: Option<u64>,
) -> Vec<(u16, EventLine<'_>)> {
    let events = &view.timeline.events;
    let happened = events.partition_point(|event| event.at_ms <= view.at_ms);
    let mut lines = newest_lines(&events[..happened], area.height.into(), selected);

    let is_listed = |id| lines.iter().any(|line| line.newest().id == id);
    if let Some(position) =
        events.iter().position(|event| Some(event.id) == selected && !is_listed(event.id))
    {
        lines = newest_lines(&events[..=position], area.height.into(), selected);
    }
    (area.y..).zip(lines.into_iter().rev()).collect()
}

/// The last lines of some events, the newest first. The selected event shares its line with no
/// other.
fn newest_lines(
    events: &[TimelineEvent],
    count: usize,
    selected: Option<u64>,
) -> Vec<EventLine<'_>> {
    let mut lines: Vec<EventLine<'_>> = Vec::new();
    let mut last_fault = None;
    for event in events.iter().rev() {
        let next_fault = last_fault;
        if is_fault(event) {
            last_fault = Some(event);
        }

        let is_selected = Some(event.id) == selected;
        if !is_selected && is_outdated(event, &lines) {
            continue;
        }
        let can_share = |line: &EventLine<'_>| {
            !is_selected && Some(line.newest().id) != selected && line.accepts(event, next_fault)
        };
        match lines.iter().position(can_share) {
            Some(index) => lines[index].events.insert(0, event),
            None if lines.len() < count => lines.push(EventLine::of(event)),
            None if selected.is_none() => {
                if let Some(index) = line_to_replace(event, &lines) {
                    lines.remove(index);
                    lines.push(EventLine::of(event));
                }
            }
            None => {}
        }
    }

    if selected.is_none() {
        keep_outage_with_fault(events, &mut lines);
    }
    lines
}

/// Gives the last outage and its fault a line each, in place of the steps of the repair. A later
/// fault ends that.
fn keep_outage_with_fault<'a>(events: &'a [TimelineEvent], lines: &mut Vec<EventLine<'a>>) {
    let is_outage = |event: &&TimelineEvent| event.kind == TimelineEventKind::WritesUnavailable;
    let Some(outage) = events.iter().rfind(is_outage) else { return };
    if events.iter().any(|event| is_fault(event) && event.at_ms > outage.at_ms) {
        return;
    }

    let fault = events.iter().find(|event| Some(event.id) == outage.cause);
    let is_kept = |line: &EventLine<'_>| line.has(outage) || fault.is_some_and(|one| line.has(one));
    for event in [Some(outage), fault].into_iter().flatten() {
        if lines.iter().any(|line| line.has(event)) {
            continue;
        }

        let others = lines.iter().enumerate().filter(|(_, line)| !is_kept(line));
        let ranks = others.filter_map(|(index, line)| {
            Some((claim_beside_outage(line.newest(), outage)?, Reverse(index)))
        });
        let Some((_, Reverse(index))) = ranks.min() else { return };
        lines.remove(index);

        // The faults of one command keep their common line.
        let mut line = EventLine::of(event);
        let same_moment = events.iter().filter(|other| {
            other.id != event.id
                && is_fault(other)
                && other.at_ms <= event.at_ms
                && EventLine::of(event).accepts(other, None)
        });
        line.events.splice(..0, same_moment);

        let order = |event: &TimelineEvent| (event.at_ms, event.id);
        let index = lines.partition_point(|other| order(other.newest()) > order(event));
        lines.insert(index, line);
    }
}

/// The claim of an event to its line, against an outage and its fault. The lowest gives way first;
/// `None` never does, because it is news of its own.
fn claim_beside_outage(event: &TimelineEvent, outage: &TimelineEvent) -> Option<u8> {
    use TimelineEventKind as Kind;
    match event.kind {
        _ if event.at_ms > outage.at_ms + EFFECT_DELAY_MAX_MS => None,
        Kind::TopicChanged | Kind::ConfigChanged | Kind::RecordsDeleted | Kind::Mark
            if event.at_ms > outage.at_ms =>
        {
            None
        }
        Kind::RuleBroken | Kind::RecordsLost => None,
        Kind::IsrShrunk | Kind::IsrExpanded => Some(0),
        Kind::LeaderElected | Kind::LeaderLost => Some(2),
        _ => Some(1),
    }
}

/// The one of these later lines that gives way to an event without room. A fault and the changes of
/// leaders come before those of the ISR, and a fault before its other effects.
fn line_to_replace(event: &TimelineEvent, later: &[EventLine<'_>]) -> Option<usize> {
    use TimelineEventKind::{IsrExpanded, IsrShrunk, LeaderElected, LeaderLost};
    let is_of_leaders = |event: &TimelineEvent| matches!(event.kind, LeaderElected | LeaderLost);

    if is_fault(event) || is_of_leaders(event) {
        let is_isr_change = |line: &EventLine<'_>| {
            matches!(line.newest().kind, IsrShrunk | IsrExpanded)
                && line.newest().at_ms <= event.at_ms + EFFECT_DELAY_MAX_MS
        };
        if let Some(index) = later.iter().rposition(is_isr_change) {
            return Some(index);
        }
    }
    if !is_missing_cause(event, later) {
        return None;
    }

    // The newest line always stays.
    let other = (1..later.len()).rfind(|index| !is_of_leaders(later[*index].newest()));
    other.or(Some(later.len() - 1))
}

/// Whether an event is a fault or a repair whose effects have taken all of these later lines.
fn is_missing_cause(event: &TimelineEvent, later: &[EventLine<'_>]) -> bool {
    let [newest, _, ..] = later else { return false };
    event.kind.is_intervention()
        && newest.newest().at_ms <= event.at_ms + EFFECT_DELAY_MAX_MS
        && !later.iter().any(|line| line.newest().kind.is_intervention())
}

pub(crate) fn draw(pen: &mut Pen<'_>, area: Rect, view: &ClusterView, selected: Option<u64>) {
    let theme = pen.theme;
    let cells = area.width.saturating_sub(2);
    let lines = lines(view, area, selected);
    if lines.is_empty() && !area.is_empty() && view.timeline.end_ms <= view.at_ms {
        let text = format!(
            "There were no notable events in the last {}.",
            format_round_duration(view.timeline.window_ms)
        );
        pen.draw_text(area.x + 1, area.y, cells, &text, theme.fg(ColorRole::Faint));
    }

    for (y, line) in lines {
        let is_selected = Some(line.newest().id) == selected;
        if is_selected {
            pen.draw_selection(area, area.x, y, ThemeBackgroundRole::Selection);
        }
        pen.draw_styled(area.x + 1, y, cells, &line.pieces(theme, view, cells, is_selected));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use TimelineEventKind::{BrokerDied, HighWatermarkStalled, LeaderLost, RecordsLost};

    fn view_with(events: &[(u64, TimelineEventKind, &str, Option<u64>)]) -> ClusterView {
        let mut view = ClusterView { at_ms: 9_000, ..ClusterView::default() };
        for (&(at_ms, kind, text, until_ms), id) in events.iter().zip(1..) {
            let text = text.to_owned();
            let event = TimelineEvent {
                id,
                cause: None,
                at_ms,
                since_ms: None,
                until_ms,
                ongoing: kind == BrokerDied && until_ms.is_none(),
                kind,
                text,
                broker: None,
                partition: None,
            };
            view.timeline.events.push(event);
        }
        view
    }

    /// The lines without their times.
    fn texts(view: &ClusterView, cells: u16, rows: u16, selected: Option<u64>) -> Vec<String> {
        let text = |line: EventLine<'_>| {
            line.pieces(&Theme::default(), view, cells, false)
                .into_iter()
                .skip(1)
                .map(|(text, _)| text)
                .collect()
        };
        lines(view, Rect::new(0, 0, cells, rows), selected)
            .into_iter()
            .map(|(_, line)| text(line))
            .collect()
    }

    #[test]
    fn the_faults_of_one_command_share_a_line_that_counts_those_without_room() {
        let view = view_with(&[
            (1_000, BrokerDied, "kill −9 broker 2", None),
            (1_002, LeaderLost, "t-0 has no leader", Some(1_875)),
            (1_004, BrokerDied, "kill −9 broker 3", None),
        ]);
        let ended = "t-0 has no leader (ended after 873 ms)";
        assert_eq!(texts(&view, 80, 2, None), [ended, "kill −9 broker 2; kill −9 broker 3"]);
        assert_eq!(texts(&view, 42, 1, None), ["kill −9 broker 2; and 1 more"]);
    }

    #[test]
    fn a_line_lists_its_brokers_by_id_after_their_rack() {
        use TimelineEventKind::BrokerUp;
        let mut view = view_with(&[
            (1_000, BrokerDied, "kill −9 broker 1", None),
            (1_000, BrokerDied, "rack a is down: kill −9 broker 4", None),
            (2_000, BrokerUp, "4 is up", None),
            (2_001, BrokerUp, "1 is up", None),
        ]);
        for (event, id) in view.timeline.events.iter_mut().zip([1, 4, 4, 1]) {
            event.broker = Some(kafkarium_view::BrokerId(id));
        }

        let expected =
            ["rack a is down: kill −9 broker 1; and 1 more", "broker 1 is up; broker 4 is up"];
        assert_eq!(texts(&view, 58, 2, None), expected);
    }

    #[test]
    fn a_narrow_line_keeps_its_duration_and_its_offsets() {
        use TimelineEventKind::WritesUnavailable;
        let view = view_with(&[
            (1_000, LeaderLost, "orders-0 has no leader: no eligible replica runs", Some(1_875)),
            (
                2_000,
                WritesUnavailable,
                "orders-0 accepted no writes with acks=all for 574 ms",
                None,
            ),
            (
                3_000,
                RecordsLost,
                "17 acknowledged records lost in orders-0, offsets 40 to 56",
                None,
            ),
        ]);
        let expected = [
            "orders-0 has no leader: … (ended after 875 ms)",
            "orders-0 accepted no writes with … for 574 ms",
            "17 acknowledged records lost … offsets 40 to 56",
        ];
        assert_eq!(texts(&view, 71, 3, None), expected);
        assert!(texts(&view, 99, 3, None).iter().all(|line| !line.contains('…')));
    }

    #[test]
    fn a_fault_and_its_new_leaders_come_before_changes_of_the_isr() {
        use TimelineEventKind::{Fenced, IsrShrunk, LeaderElected};
        let view = view_with(&[
            (1_000, BrokerDied, "kill", None),
            (1_500, Fenced, "fenced", None),
            (1_500, LeaderElected, "leaders", None),
            (1_500, IsrShrunk, "ISR", None),
            (2_500, IsrShrunk, "another ISR", None),
        ]);
        assert_eq!(texts(&view, 80, 2, None), ["kill", "leaders"]);
        assert_eq!(texts(&view, 80, 3, None), ["kill", "leaders", "another ISR"]);
        assert_eq!(texts(&view, 80, 5, None).len(), 5);
    }

    #[test]
    fn the_steps_of_a_rolling_restart_share_no_line() {
        use TimelineEventKind::{BrokerStopped, BrokerUp};
        let view = view_with(&[
            (1_000, BrokerStopped, "3 stopped", Some(1_010)),
            (1_050, BrokerUp, "3 up", None),
            (1_100, BrokerStopped, "4 stopped", Some(1_110)),
            (1_150, BrokerUp, "4 up", None),
        ]);
        assert_eq!(texts(&view, 80, 9, None).len(), 4);
    }

    #[test]
    fn an_outage_and_its_fault_come_before_the_repair() {
        use TimelineEventKind::{BrokerUp, IsrExpanded, TopicChanged, WritesUnavailable};
        let mut view = view_with(&[
            (1_000, BrokerDied, "kill", None),
            (5_000, BrokerUp, "up", None),
            (5_100, WritesUnavailable, "outage", None),
            (5_200, IsrExpanded, "ISR", None),
            (8_000, TopicChanged, "topic", None),
        ]);
        view.timeline.events[2].cause = Some(1);
        assert_eq!(texts(&view, 80, 3, None), ["kill", "outage", "topic"]);

        view.timeline.events.pop();
        assert_eq!(texts(&view, 80, 2, None), ["kill", "outage"]);
        assert_eq!(texts(&view, 80, 3, None), ["kill", "up", "outage"]);
    }

    #[test]
    fn outdated_and_later_events_have_a_line_only_while_they_are_selected() {
        let view = view_with(&[
            (1_000, RecordsLost, "17 lost", None),
            (2_000, RecordsLost, "214 lost", None),
            (3_000, HighWatermarkStalled, "stalled", Some(3_500)),
            (9_500, BrokerDied, "later", None),
        ]);
        assert_eq!(texts(&view, 80, 4, None), ["214 lost"]);
        assert_eq!(texts(&view, 80, 1, Some(1)), ["17 lost"]);
        assert_eq!(texts(&view, 80, 2, Some(4)), ["214 lost", "later"]);
    }
}
