//! Events become lines: many of one kind are counted, the rate is limited, and a screen reader can
//! read all of them.

use super::*;
use crate::headline::tests::card;
use kafkarium_view::{
    BrokerId, BrokerState, ClusterView, PartitionName, SimulationInfo, StuckGroup, StuckReason,
};
use std::assert_matches;

fn view(at_ms: u64, events: &[(u64, TimelineEventKind, &str)]) -> ClusterView {
    let mut view = ClusterView { at_ms, ..ClusterView::default() };
    view.host.world = Some(SimulationInfo { seed: 7, branch: 1, ..SimulationInfo::default() });
    view.health.no_topics = true;
    view.timeline.events = events
        .iter()
        .map(|(id, kind, text)| TimelineEvent {
            cause: None,
            id: *id,
            at_ms,
            since_ms: None,
            until_ms: None,
            ongoing: false,
            kind: *kind,
            text: (*text).to_owned(),
            broker: Some(BrokerId(1)),
            partition: None,
        })
        .collect();
    view
}

#[test]
fn an_event_is_printed_once_with_its_time() {
    let mut reporter = PlainModeReporter::default();
    reporter.report_summary(&view(1_000, &[(1, TimelineEventKind::BrokerUp, "broker 1 is up")]));
    let events = [
        (1, TimelineEventKind::BrokerUp, "broker 1 is up"),
        (2, TimelineEventKind::IsrShrunk, "orders-0 ISR 1,2 → 1"),
    ];
    let next = view(4_210, &events);
    assert_eq!(reporter.report_changes(&next, 0), ["T 4.2 s: orders-0 ISR 1,2 to 1."]);
    assert_eq!(reporter.report_changes(&next, 250), [""; 0]);
}

#[test]
fn of_many_events_of_a_kind_a_few_are_listed_and_the_rest_counted() {
    let mut reporter = PlainModeReporter::default();
    reporter.report_summary(&view(0, &[]));
    let names: Vec<String> =
        (0..100).map(|number| format!("orders-{number} led by 2, epoch 3")).collect();
    let events: Vec<_> = (1..)
        .zip(&names)
        .map(|(id, text)| (id, TimelineEventKind::LeaderElected, &text[..]))
        .collect();
    let lines = reporter.report_changes(&view(500, &events), 0);
    assert_eq!(lines.len(), SAME_KIND_MAX + 1, "{lines:?}");
    assert_eq!(lines[SAME_KIND_MAX], "T 0.5 s: And 96 more like it: partitions have a new leader.");
}

#[test]
fn the_line_rate_is_bounded_and_omitted_lines_are_counted() {
    let mut reporter = PlainModeReporter::default();
    reporter.report_summary(&view(0, &[]));
    let kinds = [
        TimelineEventKind::BrokerDied,
        TimelineEventKind::BrokerUp,
        TimelineEventKind::Fenced,
        TimelineEventKind::LeaderElected,
        TimelineEventKind::IsrShrunk,
    ];
    let mut lines = Vec::new();
    let mut reported = 0;
    let mut happened = 0;
    for poll in 1..=40_u64 {
        let events: Vec<_> =
            (0..).zip(kinds).map(|(index, kind)| (poll * 10 + index, kind, "something")).collect();
        happened += events.len() as u64;
        lines.extend(reporter.report_changes(&view(poll * 250, &events), poll * 250));
    }
    assert!(lines.len() as u64 <= BURST + 10 * LINES_PER_SECOND, "{} lines", lines.len());
    // Once it is quiet, every change was printed or counted.
    let quiet = view(20_000, &[]);
    lines.extend(reporter.report_changes(&quiet, 20_000));
    assert!(!reporter.has_suppressed_changes());
    for line in &lines {
        let counted = line.strip_suffix(" happened too fast to list.");
        let number = counted
            .and_then(|line| line.split(": ").nth(1))
            .and_then(|line| line.split(' ').next());
        reported += number.map_or(1, |number| number.parse::<u64>().expect("a number"));
    }
    assert_eq!(reported, happened);
}

#[test]
fn an_event_that_merges_into_a_printed_one_prints_the_total() {
    let mut reporter = PlainModeReporter::default();
    reporter.report_summary(&view(0, &[]));
    let mut report = |at_ms, text| {
        reporter.report_changes(&view(at_ms, &[(1, TimelineEventKind::IsrExpanded, text)]), at_ms)
    };

    assert_eq!(report(1_000, "ISR of 2 partitions grew"), ["T 1.0 s: ISR of 2 partitions grew."]);
    assert_eq!(
        report(2_000, "ISR of 24 partitions grew"),
        ["T 2.0 s: ISR of 24 partitions grew, in total."]
    );
    assert_eq!(report(3_000, "ISR of 24 partitions grew"), [""; 0]);
}

#[test]
fn changes_above_the_limit_are_counted_at_the_end_or_printed_without_a_limit() {
    let print_deaths = |reporter: &mut PlainModeReporter| -> usize {
        reporter.report_summary(&view(0, &[]));
        let died = |id| view(id, &[(id, TimelineEventKind::BrokerDied, "a broker died")]);
        (1..=BURST + 6).map(|id| reporter.report_changes(&died(id), 0).len()).sum()
    };

    let mut limited = PlainModeReporter::default();
    assert_eq!(print_deaths(&mut limited) as u64, BURST);
    assert_eq!(
        limited.report_suppressed(&view(100, &[])).as_deref(),
        Some("T 0.1 s: 6 more changes happened too fast to list.")
    );

    let mut unlimited = PlainModeReporter::default();
    unlimited.remove_rate_limit();
    assert_eq!(print_deaths(&mut unlimited) as u64, BURST + 6);
    assert_eq!(unlimited.report_suppressed(&view(100, &[])), None);
}

#[test]
fn a_rewind_is_printed_and_repeated_events_are_printed_again() {
    let mut reporter = PlainModeReporter::default();
    reporter.report_summary(&view(1_000, &[]));
    let died = [(3, TimelineEventKind::BrokerDied, "kill −9 broker 1")];
    assert_eq!(reporter.report_changes(&view(2_000, &died), 0), ["T 2.0 s: Kill -9 broker 1."]);
    assert_eq!(
        reporter.report_changes(&view(1_500, &[]), 250),
        ["T 1.5 s: Time has gone back to this moment."]
    );
    assert_eq!(reporter.report_changes(&view(2_000, &died), 500), ["T 2.0 s: Kill -9 broker 1."]);
}

#[test]
fn a_change_of_the_ledger_is_printed() {
    let mut reporter = PlainModeReporter::default();
    let with = |lost, at_ms| {
        let ledger = LedgerView { acked: 10_000, readable: 9_990, lost, ..LedgerView::default() };
        ClusterView { ledger: Some(ledger), ..view(at_ms, &[]) }
    };
    reporter.report_summary(&with(0, 1_000));
    assert_eq!(reporter.report_changes(&with(0, 2_000), 0), [""; 0]);
    let reported = reporter.report_changes(&with(3, 3_000), 0);
    assert_eq!(
        reported,
        [
            "T 3.0 s: Records: 10.0k acknowledged, 9,990 readable, 3 lost, 0 duplicated, 0 reordered."
        ]
    );
}

#[test]
fn glyphs_are_words_and_no_escape_gets_through() {
    assert_eq!(
        symbols_to_words("link 1 ⇄ 3 cut, ISR 1,2 → 1, kill −9"),
        "link 1 and 3 cut, ISR 1,2 to 1, kill -9"
    );
    assert_eq!(symbols_to_words("\x1b[31mred\u{7}"), " [31mred ");
}

#[test]
fn a_headline_is_printed_if_only_its_subject_changes() {
    let with_stuck = |name: &str, stalled_ms| {
        let mut view = view(stalled_ms, &[]);
        view.brokers = vec![card(1, BrokerState::Running)];
        view.health.stuck = vec![StuckGroup {
            name: name.into(),
            partition: PartitionName::new("orders", 0),
            partitions: 1,
            stalled_ms,
            behind: 50,
            reason: StuckReason::NoCommit,
            diagnosis: None,
        }];
        view
    };

    let mut reporter = PlainModeReporter::default();
    reporter.report_summary(&with_stuck("billing", 9_000));
    assert_eq!(reporter.report_changes(&with_stuck("billing", 10_000), 0), [""; 0]);
    let lines = reporter.report_changes(&with_stuck("mailer", 11_000), 0);
    assert_matches!(
        &lines[..],
        [line] if line.contains("mailer has committed nothing"),
        "{lines:?}"
    );
}
