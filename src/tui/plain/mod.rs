//! Plain mode: the console as lines, for screen readers, logs and pipes.
//!
//! The snapshots that the screens show ([`ClusterView`]) become sentences: first a summary
//! ([`PlainModeReporter::report_summary`]), then a line for each change
//! ([`PlainModeReporter::report_changes`]). `terminal::session` is the loop around it.
//!
//! Invariants: there are no colours, borders and keys, and words replace symbols that a screen
//! reader cannot read. There are at most `BURST` lines at once, then `LINES_PER_SECOND`, unless
//! the limit is removed; omitted lines are counted. An event that merges into a printed one prints
//! the new total.
//!
//! Not here: input and output (`terminal::session`), and replies to queries (`sentences`).

pub mod incident;
pub mod lesson;
pub(crate) mod sentences;

use super::headline::sentence::HeadlineSeverity;
use super::headline::{self};
use super::numbers::{format_cluster_time, format_count, format_event_time, pluralize};
use kafkarium_view::{
    ClusterView, ExplanationSubject, LedgerView, TimelineEvent, TimelineEventKind, ViewTimeMode,
};
use std::collections::BTreeMap;

/// The most lines of changes at once.
pub(crate) const BURST: u64 = 24;
/// The most lines of changes per second after that.
pub(crate) const LINES_PER_SECOND: u64 = 6;
/// The most changes of one kind that are listed at once; the others are counted.
const SAME_KIND_MAX: usize = 4;

/// Turns snapshots into lines.
#[derive(Debug, Clone, Default)]
pub struct PlainModeReporter {
    /// The newest event that was printed.
    last_event: Option<u64>,
    /// The texts of the events in the last view's timeline, by id.
    event_texts: BTreeMap<u64, String>,
    at_ms: u64,
    /// The chip and the subject of the last headline.
    headline: Option<(String, ExplanationSubject)>,
    clock: ViewTimeMode,
    ledger_counts: Option<LedgerCounts>,
    /// When the progress of the restart that is running was last printed, in milliseconds.
    restart_printed_ms: Option<u64>,
    limiter: PrintedLineRateLimiter,
    is_unlimited: bool,
    /// The number of changes above the limit.
    suppressed: u64,
}

/// The counts of the ledger whose changes are printed.
type LedgerCounts = (u64, u64, u64, bool);

fn ledger_counts(ledger: &LedgerView) -> LedgerCounts {
    (ledger.lost, ledger.duplicated, ledger.reordered, ledger.unknown_since_ms.is_some())
}

impl PlainModeReporter {
    /// Prints all changes from now on, at any rate.
    pub(crate) fn remove_rate_limit(&mut self) {
        self.is_unlimited = true;
    }

    /// Describes the cluster. Later calls of `report_changes` start from this state.
    pub fn report_summary(&mut self, view: &ClusterView) -> Vec<String> {
        let headline = headline::cluster_headline(view);
        self.skip_events(view);
        self.at_ms = view.at_ms;
        self.clock = view.clock;
        self.headline = Some((headline.chip, headline.subject));
        self.ledger_counts = view.ledger.as_ref().map(ledger_counts);

        let mut lines = sentences::describe_name_and_addresses(view);
        lines.extend(sentences::describe_status(view));
        lines.push(
            "Type a command and press Enter. help lists the commands, quit leaves.".to_owned(),
        );
        lines.iter().map(|line| symbols_to_words(line)).collect()
    }

    /// The changes since the last view. `now_ms` is real time since the start, for the limit of the
    /// rate.
    pub fn report_changes(&mut self, view: &ClusterView, now_ms: u64) -> Vec<String> {
        let mut changes = Vec::new();
        let is_rewound = view.at_ms < self.at_ms;
        if is_rewound {
            changes.push((view.at_ms, "Time has gone back to this moment.".to_owned()));
            self.skip_events(view);
        }
        changes.extend(self.report_clock_change(view, is_rewound));
        changes.extend(self.report_new_events(view));
        changes.extend(self.report_merged_events(view));
        changes.extend(self.report_headline_change(view));
        changes.extend(self.report_ledger_change(view));
        changes.extend(self.report_restart_progress(view));
        self.at_ms = view.at_ms;

        self.limiter.refill(now_ms);
        let mut lines = Vec::new();
        if self.suppressed > 0 && self.limiter.try_acquire() {
            lines.extend(self.report_suppressed(view));
        }
        for (at_ms, change) in changes {
            if self.is_unlimited || self.limiter.try_acquire() {
                lines.push(format_log_line(view, at_ms, &change));
            } else {
                self.suppressed += 1;
            }
        }
        lines
    }

    /// The line that counts the changes above the limit, if any are not counted yet.
    pub(crate) fn report_suppressed(&mut self, view: &ClusterView) -> Option<String> {
        let count = std::mem::take(&mut self.suppressed);
        let text = format!("{} happened too fast to list.", pluralize(count, "more change"));
        (count > 0).then(|| format_log_line(view, view.at_ms, &text))
    }

    /// Whether changes still have to be counted, even without new ones.
    pub(crate) fn has_suppressed_changes(&self) -> bool {
        self.suppressed > 0
    }

    /// What the rolling restart of an attached cluster waits for, from time to time.
    fn report_restart_progress(&mut self, view: &ClusterView) -> Option<(u64, String)> {
        const INTERVAL_MS: u64 = 10_000;
        let Some(progress) =
            view.host.attached.as_ref().and_then(|attached| attached.restart_progress.as_ref())
        else {
            self.restart_printed_ms = None;
            return None;
        };
        if self.restart_printed_ms.is_some_and(|at_ms| view.at_ms < at_ms + INTERVAL_MS) {
            return None;
        }

        self.restart_printed_ms = Some(view.at_ms);
        Some((view.at_ms, format!("The restart waits: {progress}. Ctrl-C cancels it.")))
    }

    fn report_clock_change(
        &mut self,
        view: &ClusterView,
        is_rewound: bool,
    ) -> Option<(u64, String)> {
        let was = std::mem::replace(&mut self.clock, view.clock);
        let text = match (was, view.clock) {
            (ViewTimeMode::Live { .. }, ViewTimeMode::Live { .. }) => return None,
            (_, ViewTimeMode::Live { .. }) => "Time runs.",
            (ViewTimeMode::Live { .. }, ViewTimeMode::Paused { stale_ms: None }) => {
                "Time is paused."
            }
            (ViewTimeMode::Live { .. }, ViewTimeMode::Paused { .. }) => {
                "This view is paused; the cluster keeps running."
            }
            (ViewTimeMode::Live { .. }, ViewTimeMode::Rewound { .. }) if !is_rewound => {
                "Time is paused in the past."
            }
            _ => return None,
        };
        Some((view.at_ms, text.to_owned()))
    }

    /// The new events of the timeline. Of many of one kind, a few are listed and the others
    /// counted.
    fn report_new_events(&mut self, view: &ClusterView) -> Vec<(u64, String)> {
        let last_event = self.last_event.unwrap_or(0);
        let new: Vec<&TimelineEvent> =
            view.timeline.events.iter().filter(|event| event.id > last_event).collect();
        let mut of_kind: BTreeMap<TimelineEventKind, Vec<&TimelineEvent>> = BTreeMap::new();
        // The line of the headline tells what begins and ends.
        let is_of_problem = |kind| {
            matches!(kind, TimelineEventKind::ProblemBegan | TimelineEventKind::ProblemEnded)
        };
        for event in new.iter().filter(|event| !is_of_problem(event.kind)) {
            of_kind.entry(event.kind).or_default().push(event);
        }

        let mut one_by_one = Vec::new();
        let mut counts = Vec::new();
        for (kind, mut same_kind) in of_kind {
            if same_kind.len() > SAME_KIND_MAX {
                let last_ms = same_kind.iter().map(|event| event.at_ms).max().unwrap_or(view.at_ms);
                let more = format_count((same_kind.len() - SAME_KIND_MAX) as u64);
                counts.push((
                    last_ms,
                    format!("And {more} more like it: {}.", plural_event_label(kind)),
                ));
                // The user's topics come before Kafka's own.
                same_kind.sort_by_key(|event| {
                    let first_word = event.text.split(['-', ' ', ':']).next();
                    first_word.is_some_and(kafkarium_view::is_internal)
                });
                same_kind.truncate(SAME_KIND_MAX);
            }
            one_by_one.extend(same_kind);
        }

        one_by_one.sort_by_key(|event| event.id);
        let describe = |event: &TimelineEvent| match event.since_ms {
            None => to_sentence(&event.text),
            Some(_) => to_sentence(&format!("{} ({})", event.text, format_event_time(view, event))),
        };
        let mut lines: Vec<(u64, String)> =
            one_by_one.into_iter().map(|event| (event.at_ms, describe(event))).collect();
        lines.extend(counts);

        // All events of the timeline are new, so it may have dropped others since the last view.
        let is_gap =
            last_event > 0 && view.timeline.dropped > 0 && new.len() == view.timeline.events.len();
        if is_gap && !new.is_empty() {
            lines.insert(0, (new[0].at_ms, "Earlier changes are not kept.".to_owned()));
        }

        self.last_event = Some(newest_event_id(view).max(last_event));
        lines
    }

    /// The events of the last view into which the timeline has merged later ones since.
    fn report_merged_events(&mut self, view: &ClusterView) -> Vec<(u64, String)> {
        let before = std::mem::replace(&mut self.event_texts, event_texts(view));

        let mut lines = Vec::new();
        for event in &view.timeline.events {
            if before.get(&event.id).is_none_or(|text| *text == event.text) {
                continue;
            }

            // An entry of one partition describes its latest change, and any other one counts.
            let total = if event.partition.is_some() { "" } else { ", in total" };
            lines.push((view.at_ms, to_sentence(&format!("{}{total}", event.text))));
        }
        lines
    }

    /// Takes the events of a view as printed.
    fn skip_events(&mut self, view: &ClusterView) {
        self.last_event = Some(newest_event_id(view));
        self.event_texts = event_texts(view);
    }

    fn report_headline_change(&mut self, view: &ClusterView) -> Option<(u64, String)> {
        let headline = headline::cluster_headline(view);
        let topic = (headline.chip.clone(), headline.subject.clone());
        let (chip, subject) = self.headline.replace(topic).unzip();

        // Without a problem, the subject is only what `w` would explain.
        let is_same_subject =
            headline.level == HeadlineSeverity::Good || subject.as_ref() == Some(&headline.subject);
        if chip.as_ref() == Some(&headline.chip) && is_same_subject {
            return None;
        }

        // When all is well again, the verdict on the records is added.
        let ledger_text = match (headline.level, &view.ledger) {
            (HeadlineSeverity::Good, Some(ledger)) if ledger.acked > 0 => {
                format!(" {}", sentences::describe_ledger(ledger))
            }
            _ => String::new(),
        };
        Some((
            view.at_ms,
            format!("{}: {}{ledger_text}", headline.chip, to_sentence(&headline.to_text())),
        ))
    }

    fn report_ledger_change(&mut self, view: &ClusterView) -> Option<(u64, String)> {
        let ledger = view.ledger.as_ref()?;
        let new = ledger_counts(ledger);
        let old = self.ledger_counts.replace(new)?;
        (old != new).then(|| (view.at_ms, sentences::describe_ledger(ledger)))
    }
}

fn newest_event_id(view: &ClusterView) -> u64 {
    view.timeline.events.iter().map(|event| event.id).max().unwrap_or(0)
}

fn event_texts(view: &ClusterView) -> BTreeMap<u64, String> {
    view.timeline.events.iter().map(|event| (event.id, event.text.clone())).collect()
}

/// A line of the log: the time, then the event.
fn format_log_line(view: &ClusterView, at_ms: u64, what: &str) -> String {
    symbols_to_words(&format!("{}: {what}", format_cluster_time(view, at_ms, 1)))
}

/// An event as a sentence: with a capital if it begins with a word, and a full stop. Names keep
/// their case.
fn to_sentence(text: &str) -> String {
    let text = text.trim();
    let begins_with_word =
        ["broker ", "link ", "topic ", "disk ", "clock ", "fenced ", "kill ", "the ", "cluster: "];
    let mut out = String::with_capacity(text.len() + 1);
    let mut letters = text.chars();
    match letters.next() {
        Some(first) if begins_with_word.iter().any(|word| text.starts_with(word)) => {
            out.extend(first.to_uppercase())
        }
        first => out.extend(first),
    }
    out.push_str(letters.as_str());

    if !out.ends_with(['.', '!', '?']) {
        out.push('.');
    }
    out
}

/// Replaces symbols that a screen reader cannot read with words.
pub(crate) fn symbols_to_words(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '→' => out.push_str("to"),
            '⇄' => out.push_str("and"),
            '×' => out.push_str("times "),
            '≥' => out.push_str("at least"),
            '≤' => out.push_str("at most"),
            '−' | '–' => out.push('-'),
            '—' => out.push_str(" - "),
            '…' => out.push_str("..."),
            '“' | '”' => out.push('"'),
            '’' => out.push('\''),
            control if control.is_control() && control != '\t' => out.push(' '),
            other => out.push(other),
        }
    }
    out
}

fn plural_event_label(kind: TimelineEventKind) -> &'static str {
    match kind {
        TimelineEventKind::BrokerDied => "brokers died",
        TimelineEventKind::BrokerSilent => "brokers do not answer",
        TimelineEventKind::BrokerStopped => "brokers stopped",
        TimelineEventKind::BrokerStarting => "brokers start",
        TimelineEventKind::BrokerUp => "brokers are up",
        TimelineEventKind::Suspended => "brokers or consumers were held up",
        TimelineEventKind::Resumed => "brokers resumed",
        TimelineEventKind::Fenced => "brokers were fenced",
        TimelineEventKind::LinkCut | TimelineEventKind::LinkSlow | TimelineEventKind::LinkLossy => {
            "links have a fault"
        }
        TimelineEventKind::DiskSlow | TimelineEventKind::DiskFault => "disks have a fault",
        TimelineEventKind::Healed => "faults ended",
        TimelineEventKind::LeaderElected => "partitions have a new leader",
        TimelineEventKind::LeaderLost => "partitions have no leader",
        TimelineEventKind::ControllerElected => "new controllers",
        TimelineEventKind::ControllerLost => "times without a controller",
        TimelineEventKind::CandidateStands => "brokers were candidates for controller",
        TimelineEventKind::IsrShrunk => "in-sync replicas left",
        TimelineEventKind::IsrExpanded => "replicas came back in sync",
        TimelineEventKind::HighWatermarkStalled => "high watermarks stalled",
        TimelineEventKind::WritesUnavailable => "partitions accepted no writes",
        TimelineEventKind::Truncated => "replicas truncated their logs",
        TimelineEventKind::RecordsLost => "partitions lost records",
        TimelineEventKind::RuleBroken => "rules were broken",
        TimelineEventKind::TopicChanged => "topics changed",
        TimelineEventKind::ConfigChanged => "settings changed",
        TimelineEventKind::GroupRebalances => "groups rebalance",
        TimelineEventKind::GroupStable => "groups are stable",
        TimelineEventKind::Throttled => "clients are throttled",
        TimelineEventKind::Clock => "changes of the clock",
        TimelineEventKind::KafkaDiffers => "Kafka differs",
        TimelineEventKind::Access => "clients are refused",
        TimelineEventKind::Mark => "marks",
        TimelineEventKind::RecordsDeleted => "deletions of records",
        TimelineEventKind::ProblemBegan => "problems began",
        TimelineEventKind::ProblemEnded => "problems ended",
    }
}

/// A token bucket that limits the rate of printed lines. It counts thousandths of a line.
#[derive(Debug, Clone)]
struct PrintedLineRateLimiter {
    thousandths: u64,
    at_ms: u64,
}

impl Default for PrintedLineRateLimiter {
    fn default() -> PrintedLineRateLimiter {
        PrintedLineRateLimiter { thousandths: BURST * 1_000, at_ms: 0 }
    }
}

impl PrintedLineRateLimiter {
    fn refill(&mut self, now_ms: u64) {
        let earned = now_ms.saturating_sub(self.at_ms).saturating_mul(LINES_PER_SECOND);
        self.thousandths = self.thousandths.saturating_add(earned).min(BURST * 1_000);
        self.at_ms = self.at_ms.max(now_ms);
    }

    fn try_acquire(&mut self) -> bool {
        let has = self.thousandths >= 1_000;
        if has {
            self.thousandths -= 1_000;
        }
        has
    }
}

#[cfg(test)]
mod tests;
