//! Ends the explanation of a fault with what has happened to each client since.
//!
//! The span of a fault runs from its start until its outages have ended. One that slows or cuts
//! lasts at least until its own end. A producer's span goes on until it has caught up: while it
//! gets results for records that it has sent in the span.
//!
//! A producer is listed if it writes to a partition that had an outage, or if it has lost records,
//! has failed, or has waited clearly longer than before. A group is listed if it has rebalanced, or
//! if its lag has risen: at all if it reads such a partition, and else clearly.
//!
//! Invariant: a sentence says what has happened in the span, and what was the same before. It
//! claims no cause.
//!
//! Times are milliseconds of the cluster's clock, unless the name contains `wall`.

use super::super::event_ring::ClusterEvent;
use super::Explainer;
use crate::chart_history::{RETENTION_MS, SAMPLE_MS};
use kafkarium_base::format::{
    format_counted_noun, format_duration, format_duration_compact, format_thousands, inflect,
};
use kafkarium_command::predicate::Count;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_view::accounts::{LostOffsets, ProducerAccount, format_losses};
use kafkarium_view::{
    CausalExplanation, CausalExplanationStep, ChartSubject, ExplanationSubject, GroupDetail,
    SLOW_RECORD_MS, TimelineEventKind as Kind,
};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most clients in an explanation.
const CLIENTS_MAX: usize = 5;
/// The time before a fault with which its span is compared. A producer that was silent in it and
/// since has ended.
const BEFORE_MS: u64 = 15_000;
/// A value is clearly worse if it is more than this multiple of the highest before.
const WORSE_FACTOR: u64 = 2;
/// A group's lag peaks within this time after the producers have caught up: Kafka's default of
/// `auto.commit.interval.ms`.
const COMMIT_INTERVAL_MS: u64 = 5_000;
/// The step of a measured fault can be this much earlier than its event.
const EVENT_DELAY_MS: u64 = 300;
/// An election follows the fault of its leader within this time, or prolongs an outage.
const ELECTION_DELAY_MS: u64 = 5_000;
/// The most groups that are examined.
const GROUPS_MAX: usize = 1_000;

/// The time in which some faults have acted, and the partitions that had an outage in it.
struct FaultSpan {
    start_ms: u64,
    /// The present, if it lasts.
    end_ms: u64,
    partitions: BTreeSet<PartitionId>,
}

/// What the charts of a producer show for a span.
#[derive(Default)]
struct Waits {
    longest_ms: Option<u64>,
    longest_before_ms: u64,
    slow_records: u64,
    failed_records: u64,
    /// When it has caught up.
    end_ms: u64,
}

/// How badly a client has fared, the worst last. Each has the figure that orders equal ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    ShortWait(u64),
    Lag(u64),
    Rebalanced(u64),
    LongWait(u64),
    Failed(u64),
    Lost(u64),
}

/// What has happened to a client.
struct ClientEffect {
    severity: Severity,
    /// Without the client's name.
    text: String,
    end_ms: u64,
}

fn is_fault(kind: Kind) -> bool {
    is_of_process(kind)
        || matches!(kind, Kind::LinkCut | Kind::LinkSlow | Kind::LinkLossy)
        || matches!(kind, Kind::DiskSlow | Kind::DiskFault)
}

fn is_of_process(kind: Kind) -> bool {
    matches!(kind, Kind::BrokerDied | Kind::BrokerSilent | Kind::BrokerStopped | Kind::Suspended)
}

fn counted(count: u64, noun: &str) -> String {
    format!("{} {}", format_thousands(count.cast_signed()), inflect(noun, count == 1))
}

impl Explainer<'_> {
    /// The effect on clients of the faults in an explanation, the worst first.
    pub(super) fn client_effect_steps(
        &self,
        about: &ExplanationSubject,
        explanation: &CausalExplanation,
    ) -> Vec<CausalExplanationStep> {
        // These are about one client already.
        if matches!(about, ExplanationSubject::Application(_) | ExplanationSubject::Group(_)) {
            return Vec::new();
        }
        let faults = self.faults_in(explanation);
        let Some(mut span) = self.fault_span(&faults) else { return Vec::new() };

        let mut effects = Vec::new();
        for (name, has_outage) in self.producers_in(&span) {
            effects.extend(self.producer_effect(&name, has_outage, &span).map(|one| (name, one)));
        }

        // The lags of an attached cluster are known only for the groups that were in view.
        span.end_ms = effects.iter().map(|(_, effect)| effect.end_ms).fold(span.end_ms, u64::max);
        if !self.is_attached {
            for name in self.groups.names(GROUPS_MAX) {
                effects.extend(self.group_effect(&name, &span).map(|effect| (name, effect)));
            }
        }

        effects.sort_by_key(|(_, effect)| Reverse(effect.severity));
        let left_out = effects.len().saturating_sub(CLIENTS_MAX);
        let listed = effects.iter().take(CLIENTS_MAX);
        let mut steps = Vec::from_iter(listed.map(|(name, effect)| self.effect_step(name, effect)));
        if left_out > 0 {
            let clients = format_counted_noun(left_out, "further client");
            let text = format!("{clients} fared no worse: Pipelines (8) has the page of each.");
            steps.push(self.present_step(Kind::Mark, text));
        }
        steps
    }

    /// The account of a producer in a sentence, and what the last fault did to it. None if the
    /// application has not produced.
    pub(super) fn producer_steps(&self, name: &str) -> Vec<CausalExplanationStep> {
        let Some(account) = self.applications.accounts.account(name) else { return Vec::new() };
        let mut steps = Vec::new();

        if let Some(fault) = self.events.newest_until(self.time.at_ms, is_fault)
            && let Some(span) = self.fault_span(&[fault])
            && let Some(has_outage) = self.producers_in(&span).get(name)
            && let Some(effect) = self.producer_effect(name, *has_outage, &span)
        {
            steps.push(self.event_step(fault));
            steps.extend(self.outage_steps(&[fault.event]));
            steps.push(self.effect_step(name, &effect));
        }

        steps.push(self.present_step(Kind::Mark, summarize(&account)));
        steps
    }

    fn effect_step(&self, name: &str, effect: &ClientEffect) -> CausalExplanationStep {
        let kind = match effect.severity {
            Severity::Lost(_) | Severity::Failed(_) => Kind::RecordsLost,
            Severity::Rebalanced(_) => Kind::GroupRebalances,
            Severity::LongWait(_) => Kind::HighWatermarkStalled,
            Severity::ShortWait(_) | Severity::Lag(_) => Kind::Mark,
        };
        self.present_step(kind, format!("{name}: {}", effect.text))
    }

    /// The faults that the steps of an explanation describe.
    pub(super) fn faults_in(&self, explanation: &CausalExplanation) -> Vec<&ClusterEvent> {
        let steps = explanation.steps.iter().filter(|step| !step.expected && is_fault(step.kind));
        steps.filter_map(|step| self.fault_of_step(step)).collect()
    }

    /// The event that a step describes. A step of a diagnosis has the time of its measurement.
    fn fault_of_step(&self, step: &CausalExplanationStep) -> Option<&ClusterEvent> {
        let latest_ms = (step.at_ms + EVENT_DELAY_MS).min(self.time.at_ms);
        let earlier = self.events.of_kind_since(step.kind, 0).filter(|one| one.at_ms <= latest_ms);
        let fault = earlier.min_by_key(|one| one.at_ms.abs_diff(step.at_ms))?;

        let is_same_time = fault.at_ms.abs_diff(step.at_ms) <= EVENT_DELAY_MS;
        (is_same_time || fault.is_ongoing_at(step.at_ms)).then_some(fault)
    }

    /// `None` without faults, and if the charts no longer reach back to them.
    fn fault_span(&self, faults: &[&ClusterEvent]) -> Option<FaultSpan> {
        let now_ms = self.time.at_ms;
        let start_ms = faults.iter().map(|fault| fault.since_ms.unwrap_or(fault.at_ms)).min()?;
        if start_ms + RETENTION_MS < now_ms {
            return None;
        }

        let mut span = FaultSpan { start_ms, end_ms: start_ms, partitions: BTreeSet::new() };
        for fault in faults {
            // The outages of an attached cluster are not known.
            let acts_while_it_lasts = self.is_attached || !is_of_process(fault.kind);
            let end_ms = match fault.until_ms {
                _ if !acts_while_it_lasts => fault.at_ms,
                _ if fault.is_ongoing_at(now_ms) => now_ms,
                until_ms => until_ms.unwrap_or(fault.at_ms),
            };
            span.end_ms = span.end_ms.max(end_ms);
        }

        let is_effect = |causes: &[_]| faults.iter().any(|fault| causes.contains(&fault.event));
        for line in self.outages.past().iter().filter(|line| is_effect(&line.faults)) {
            span.partitions.extend(line.partitions.keys());
            span.end_ms = span.end_ms.max(line.until_ms);
        }
        for (id, _) in self.outages.ongoing().iter().filter(|(_, one)| is_effect(&one.faults)) {
            span.partitions.insert(*id);
            span.end_ms = now_ms;
        }
        Some(span)
    }

    /// The applications that have produced around a span, each with whether it writes to a
    /// partition that had an outage.
    fn producers_in(&self, span: &FaultSpan) -> BTreeMap<Arc<str>, bool> {
        let accounts = &self.applications.accounts;
        let mut producers: BTreeMap<Arc<str>, bool> = BTreeMap::new();
        for (_, account) in accounts.clients() {
            let Some(application) = &account.application else { continue };
            let was_active = span.start_ms <= account.written_ms + BEFORE_MS
                && account.opened_ms <= span.end_ms + ELECTION_DELAY_MS;
            let has_outage = was_active && span.partitions.iter().any(|id| account.writes_to(*id));
            *producers.entry(Arc::clone(&application.name)).or_default() |= has_outage;
        }

        // A load that reaches no broker has only its own account.
        for name in accounts.loads.keys() {
            producers.entry(Arc::clone(name)).or_default();
        }
        producers
    }

    /// What has happened to a producer in a span; `None` if that is nothing.
    fn producer_effect(
        &self,
        name: &str,
        has_outage: bool,
        span: &FaultSpan,
    ) -> Option<ClientEffect> {
        let account = self.applications.accounts.account(name)?;
        let waits = self.waits_in(name, span);
        let losses = self.losses_in(&account, span);
        let lost: u64 = losses.iter().map(|loss| loss.records).sum();
        let end_wall_ms = self.timeline.to_wall_ms(waits.end_ms);
        let waits_since_span = account.waiting.is_some_and(|one| one.since_wall_ms <= end_wall_ms);
        let long_wait = if waits_since_span { account.long_wait(self.time.wall_ms) } else { None };

        let longest_ms = waits.longest_ms.max(long_wait.map(|(_, ms)| ms)).unwrap_or(0);
        let is_slower = longest_ms > SLOW_RECORD_MS.max(WORSE_FACTOR * waits.longest_before_ms);
        if !has_outage && !is_slower && lost == 0 && waits.failed_records == 0 {
            return None;
        }

        let mut sentences = vec![describe_waits(&account, &waits)];
        if waits.slow_records > 0 && waits.longest_before_ms > SLOW_RECORD_MS {
            let before = format_duration_compact(waits.longest_before_ms);
            sentences.push(format!("Its records waited up to {before} before the fault too."));
        }
        if let Some((records, waited_ms)) = long_wait {
            let waited = format_duration_compact(waited_ms);
            let records = counted(records, "record");
            sentences.push(format!("It still waits for {records}, for up to {waited}."));
        }
        if waits.failed_records > 0 {
            sentences.push(format!("{} failed.", counted(waits.failed_records, "record")));
        }
        sentences.push(describe_losses(&account, &losses));

        let severity = if lost > 0 {
            Severity::Lost(lost)
        } else if waits.failed_records > 0 {
            Severity::Failed(waits.failed_records)
        } else if longest_ms > SLOW_RECORD_MS {
            Severity::LongWait(longest_ms)
        } else {
            Severity::ShortWait(longest_ms)
        };
        Some(ClientEffect { severity, text: sentences.join(" "), end_ms: waits.end_ms })
    }

    fn waits_in(&self, name: &str, span: &FaultSpan) -> Waits {
        let charts = self.timeline.charts();
        let now_ms = self.time.at_ms;
        let mut waits = Waits { end_ms: span.end_ms, ..Waits::default() };

        for chart in self.applications.chart_names(name) {
            let latency = ChartSubject::Latency(Arc::clone(&chart));
            let before_ms = span.start_ms.saturating_sub(BEFORE_MS);
            let earlier = charts.values(&latency, before_ms, span.start_ms);
            let earlier = earlier.filter(|sample| sample.until_ms <= span.start_ms);
            let longest_before_ms = earlier.map(|sample| sample.value).max().unwrap_or(0);
            waits.longest_before_ms = waits.longest_before_ms.max(longest_before_ms);

            // Latencies are in wall time, which runs on during a pause.
            let mut end_ms = span.end_ms;
            let mut last_result_ms = span.end_ms;
            for sample in charts.values(&latency, span.start_ms, now_ms) {
                let sent_wall_ms =
                    self.timeline.to_wall_ms(sample.from_ms).saturating_sub_unsigned(sample.value);
                if sent_wall_ms > self.timeline.to_wall_ms(end_ms) {
                    continue;
                }

                waits.longest_ms = waits.longest_ms.max(Some(sample.value));
                last_result_ms =
                    last_result_ms.max(sample.until_ms.min(sample.from_ms + SAMPLE_MS));
                if sample.value > SLOW_RECORD_MS.max(WORSE_FACTOR * longest_before_ms) {
                    end_ms = last_result_ms;
                }
            }

            let sum = |subject| -> u64 {
                charts.values(&subject, span.start_ms, last_result_ms).map(|one| one.value).sum()
            };
            waits.slow_records += sum(ChartSubject::SlowRecords(Arc::clone(&chart)));
            waits.failed_records += sum(ChartSubject::FailedRecords(chart));
            waits.end_ms = waits.end_ms.max(end_ms);
        }
        waits
    }

    /// The losses of a producer, without those that an election at another time has caused.
    fn losses_in(&self, account: &ProducerAccount, span: &FaultSpan) -> Vec<LostOffsets> {
        let elections = span.start_ms..=span.end_ms + ELECTION_DELAY_MS;
        let is_in_span = |loss: &&LostOffsets| {
            let partition = self.partitions.by_name(&loss.topic, loss.partition);
            let elected_ms =
                partition.and_then(|one| self.losses.elected_ms(one.id, loss.first_offset));
            elected_ms.is_none_or(|at_ms| elections.contains(&at_ms))
        };
        account.losses.iter().filter(is_in_span).cloned().collect()
    }

    /// What has happened to a group in a span; `None` if that is nothing.
    fn group_effect(&self, name: &Arc<str>, span: &FaultSpan) -> Option<ClientEffect> {
        let end_ms = (span.end_ms + COMMIT_INTERVAL_MS).min(self.time.at_ms);
        let subject = ChartSubject::Lag(Arc::clone(name));
        let highest = |from_ms, until_ms| {
            self.timeline.charts().values(&subject, from_ms, until_ms).map(|lag| lag.value).max()
        };
        let ago = |ms| span.start_ms.saturating_sub(ms);
        let lag = highest(span.start_ms, end_ms)?;
        let before = highest(ago(BEFORE_MS), ago(SAMPLE_MS)).unwrap_or(0);
        let earlier = highest(ago(BEFORE_MS), ago(BEFORE_MS / 2)).unwrap_or(before);

        let group = self.groups.detail(name, &self.clients.group_lookups())?;
        // A move of the coordinator alone ends no generation.
        let rebalances = group.rebalances.iter().filter(|rebalance| {
            rebalance.generation.is_some() && (span.start_ms..=end_ms).contains(&rebalance.at_ms)
        });
        let rebalances = rebalances.count() as u64;

        let factor = if self.reads_any(&group, &span.partitions) { 1 } else { WORSE_FACTOR };
        let has_risen = lag > factor * before && !group.members.is_empty();
        if rebalances == 0 && !has_risen {
            return None;
        }

        let highest = format_thousands(lag.cast_signed());
        let course = match lag {
            _ if lag <= before => format!("its lag stayed at {highest} or below"),
            _ if 2 * before > 3 * earlier => {
                format!("its lag rose before the fault too, and reached {highest}")
            }
            _ => format!("its lag rose to {highest}"),
        };
        let (severity, rebalanced) = match rebalances {
            0 => (Severity::Lag(lag), "did not rebalance".to_owned()),
            1 => (Severity::Rebalanced(lag), "rebalanced once".to_owned()),
            count => (Severity::Rebalanced(lag), format!("rebalanced {count} times")),
        };
        Some(ClientEffect { severity, text: format!("{course}, and it {rebalanced}."), end_ms })
    }

    fn reads_any(&self, group: &GroupDetail, partitions: &BTreeSet<PartitionId>) -> bool {
        let names = group.partitions.iter().map(|partition| &partition.name);
        let mut read =
            names.filter_map(|name| self.partitions.by_name(&name.topic, name.partition));
        read.any(|partition| partitions.contains(&partition.id))
    }
}

/// The first sentence about a producer, which follows its name.
fn describe_waits(account: &ProducerAccount, waits: &Waits) -> String {
    let latency = match account.latency {
        Ok(latency) => latency,
        Err(reason) => return format!("its latency is unknown, since {reason}."),
    };
    let Some(longest) = waits.longest_ms.map(format_duration_compact) else {
        return "no write of it has ended since.".to_owned();
    };

    let records = counted(waits.slow_records, "record");
    let limit = format_duration(SLOW_RECORD_MS);
    match (waits.slow_records, latency.lower_bound) {
        (0, false) => format!("its records waited up to {longest}."),
        (0, true) => format!("the brokers saw its records wait up to {longest}."),
        (_, false) => format!("{records} waited for more than {limit}, up to {longest}."),
        (_, true) => format!("about {records} waited for more than {limit}, up to {longest}."),
    }
}

/// Whether a producer has lost records in a span, in which it has `losses`.
fn describe_losses(account: &ProducerAccount, losses: &[LostOffsets]) -> String {
    let lost: u64 = losses.iter().map(|loss| loss.records).sum();
    match &account.lost {
        _ if lost > 0 => {
            let verb = if lost == 1 { "is" } else { "are" };
            let records = counted(lost, "acknowledged record");
            format!("{records} {verb} lost: {}.", format_losses(losses))
        }
        Count::Exact(0) => "No acknowledged record is lost.".to_owned(),
        Count::Exact(_) => "Its lost records are from another time.".to_owned(),
        Count::AtLeast(_, reason) | Count::Unknown(reason) => {
            format!("Whether records are lost is unknown, since {reason}.")
        }
    }
}

/// The whole account of a producer.
fn summarize(account: &ProducerAccount) -> String {
    let acknowledged = match &account.acknowledged {
        Count::Exact(records) => format!("it has {}", counted(*records, "acknowledged record")),
        Count::AtLeast(records, _) => {
            format!("it has at least {}", counted(*records, "acknowledged record"))
        }
        Count::Unknown(_) => {
            format!("it has sent {}", counted(account.sent_without_acks, "record"))
        }
    };
    let latency = match account.latency {
        Ok(latency) => {
            let bound = if latency.lower_bound { "at least " } else { "" };
            format!("Its longest wait was {bound}{}.", format_duration_compact(latency.longest_ms))
        }
        Err(reason) => format!("Its latency is unknown, since {reason}."),
    };
    let losses = describe_losses(account, &account.losses);
    format!("Since it was first seen, {acknowledged}. {latency} {losses}")
}
