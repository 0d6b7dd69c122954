//! The lines for people about damaged stores and lost records. One damage causes events for each
//! partition, over the whole start of its broker. They are collected, and become one line.
//!
//! Invariants: a line names at most [`NAMED_MAX`] partitions for each kind of loss, and counts the
//! others. No event waits longer than [`COLLECTION_MAX`] for its line.
//!
//! Not here: the events as JSON, which have every partition (`events.rs`).

use crate::{BrokerOrHostEvent, ClusterEvent, LiveCluster};
use kafkarium_base::format::format_counted_noun;
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::ids::{BrokerId, PartitionId, TopicId};
use kafkarium_protocol::topic_names::is_internal;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The report of a broker that serves is complete after this long without a further event.
const QUIET_TIME: Duration = Duration::from_secs(1);
/// The longest time for which events are collected. With Kafka's timeouts, a killed broker needs
/// most of it to join the cluster again.
const COLLECTION_MAX: Duration = Duration::from_secs(15);
/// The most partitions that a list names.
const NAMED_MAX: usize = 10;
/// The most causes that a line names.
const REASONS_MAX: usize = 3;

/// What a replica lacks.
#[derive(Debug, Clone, Copy)]
struct MissingOffsets {
    from: i64,
    /// The offset after them, if it is known.
    until: Option<i64>,
    is_certain: bool,
    /// No other replica has them.
    is_lost: bool,
}

/// What a broker has reported since its last line.
#[derive(Debug)]
struct DamageReport {
    began_at: Instant,
    changed_at: Instant,
    reasons: Vec<String>,
    partitions: BTreeMap<PartitionId, MissingOffsets>,
}

/// Collects the events about damage, and returns one line for each broker.
#[derive(Debug, Default)]
pub struct DataLossNotices {
    reports: BTreeMap<BrokerId, DamageReport>,
    /// Brokers that may find further losses, because they have not joined the cluster yet.
    starting: BTreeSet<BrokerId>,
}

impl DataLossNotices {
    /// Takes note of an event that arrives at `now`.
    pub fn record(&mut self, event: &ClusterEvent, now: Instant) {
        if let BrokerOrHostEvent::Broker(kind) = &event.kind {
            self.record_broker_event(event.id.broker, kind, now);
        }
    }

    fn record_broker_event(&mut self, broker: BrokerId, kind: &EventKind, now: Instant) {
        match *kind {
            EventKind::Started { .. } => {
                self.starting.insert(broker);
            }
            EventKind::BrokerUnfenced { broker } => {
                self.starting.remove(&broker);
                // Its partitions get their leaders now.
                self.reports.entry(broker).and_modify(|report| report.changed_at = now);
            }
            EventKind::StoreDamaged { ref reason, .. } => {
                self.report_mut(broker, now).add_reason(reason);
            }
            EventKind::LogDamaged { partition, from, until, is_certain, ref reason } => {
                let report = self.report_mut(broker, now);
                report.add_reason(reason);
                report.add(partition, MissingOffsets { from, until, is_certain, is_lost: false });
            }
            EventKind::LeadsWithLoss { partition, from, until, is_certain } => {
                let missing = MissingOffsets { from, until, is_certain, is_lost: true };
                self.report_mut(broker, now).add(partition, missing);
            }
            _ => {}
        }
    }

    fn report_mut(&mut self, broker: BrokerId, now: Instant) -> &mut DamageReport {
        let report = self.reports.entry(broker).or_insert_with(|| DamageReport {
            began_at: now,
            changed_at: now,
            reasons: Vec::new(),
            partitions: BTreeMap::new(),
        });
        report.changed_at = now;
        report
    }

    /// The lines of the reports that are complete at `now`.
    pub fn take_complete(&mut self, cluster: &LiveCluster, now: Instant) -> Vec<String> {
        format_reports(&self.take_complete_reports(now), cluster)
    }

    /// The lines of all reports, complete or not.
    pub fn take_all(&mut self, cluster: &LiveCluster) -> Vec<String> {
        format_reports(&std::mem::take(&mut self.reports), cluster)
    }

    fn take_complete_reports(&mut self, now: Instant) -> BTreeMap<BrokerId, DamageReport> {
        let is_complete = |(broker, report): &(BrokerId, DamageReport)| {
            let is_quiet = !self.starting.contains(broker) && now >= report.changed_at + QUIET_TIME;
            is_quiet || now >= report.began_at + COLLECTION_MAX
        };
        let (complete, open) = std::mem::take(&mut self.reports).into_iter().partition(is_complete);
        self.reports = open;
        complete
    }
}

fn format_reports(
    reports: &BTreeMap<BrokerId, DamageReport>,
    cluster: &LiveCluster,
) -> Vec<String> {
    if reports.is_empty() {
        return Vec::new();
    }
    // A broker that starts reports its logs before any metadata has their names.
    let names = cluster.fetch_topic_names();
    reports.iter().map(|(broker, report)| report.format(*broker, &names)).collect()
}

impl DamageReport {
    fn add_reason(&mut self, reason: &str) {
        if self.reasons.len() < REASONS_MAX && !self.reasons.iter().any(|known| known == reason) {
            self.reasons.push(reason.to_owned());
        }
    }

    /// Adds a loss. A partition has one, which spans all that were reported.
    fn add(&mut self, partition: PartitionId, missing: MissingOffsets) {
        let known = self.partitions.entry(partition).or_insert(missing);
        known.from = known.from.min(missing.from);
        known.until = known.until.zip(missing.until).map(|(one, other)| one.max(other));
        known.is_certain |= missing.is_certain;
        known.is_lost |= missing.is_lost;
    }

    fn format(&self, broker: BrokerId, names: &BTreeMap<TopicId, String>) -> String {
        let mut clauses = Vec::new();
        if !self.reasons.is_empty() {
            let reasons = self.reasons.join(", and ");
            clauses.push(format!("the store of broker {broker} is damaged: {reasons}"));
        }

        for (is_lost, is_certain) in [(true, true), (true, false), (false, true), (false, false)] {
            let of_kind = self.partitions.iter().filter(|(_, missing)| {
                missing.is_lost == is_lost && missing.is_certain == is_certain
            });
            let Some(list) = format_missing(of_kind, names) else { continue };
            let is_one_offset = list.starts_with("offset ") && !list.contains(" and ");
            let are = if is_one_offset { "is" } else { "are" };
            clauses.push(match (is_lost, is_certain) {
                (true, true) => format!("{list} {are} lost: no other replica is complete"),
                (true, false) => format!("{list} may be lost: no other replica is complete"),
                (false, true) => format!("broker {broker} lacks {list}"),
                (false, false) => format!("broker {broker} may lack {list}"),
            });
        }
        clauses.join("; ")
    }
}

/// `offsets 3 to 7 of orders-0 and records of 50 internal partitions`; `None` without a partition.
fn format_missing<'a>(
    partitions: impl Iterator<Item = (&'a PartitionId, &'a MissingOffsets)>,
    names: &BTreeMap<TopicId, String>,
) -> Option<String> {
    let mut items = Vec::new();
    let mut further_count = 0_usize;
    let mut internal_count = 0_usize;
    for (id, missing) in partitions {
        let name = match names.get(&id.topic) {
            _ if *id == PartitionId::METADATA => "the metadata log".to_owned(),
            Some(topic) if is_internal(topic) => {
                internal_count += 1;
                continue;
            }
            _ if items.len() >= NAMED_MAX => {
                further_count += 1;
                continue;
            }
            Some(topic) => format!("{topic}-{}", id.partition),
            None => format!("{}-{}", id.topic, id.partition),
        };
        items.push(match missing.until {
            Some(until) if until - missing.from == 1 => {
                format!("offset {} of {name}", missing.from)
            }
            Some(until) => format!("offsets {} to {} of {name}", missing.from, until - 1),
            None => format!("offsets from {} on of {name}", missing.from),
        });
    }

    for (count, noun) in
        [(further_count, "further partition"), (internal_count, "internal partition")]
    {
        if count > 0 {
            items.push(format!("records of {}", format_counted_noun(count, noun)));
        }
    }

    let last = items.pop()?;
    Some(if items.is_empty() { last } else { format!("{} and {last}", items.join(", ")) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use uuid::Uuid;

    const BROKER: BrokerId = BrokerId(1);
    const ORDERS: TopicId = TopicId(Uuid::from_u128(7));
    const OFFSETS: TopicId = TopicId(Uuid::from_u128(8));

    fn damaged(topic: TopicId, number: i32, from: i64, until: Option<i64>) -> EventKind {
        let partition = PartitionId::new(topic, number);
        let reason = "a bad page".to_owned();
        EventKind::LogDamaged { partition, from, until, is_certain: true, reason }
    }

    fn lines(notices: &mut DataLossNotices, now: Instant) -> Vec<String> {
        let names = [(ORDERS, "orders".to_owned()), (OFFSETS, "__consumer_offsets".to_owned())];
        let reports = notices.take_complete_reports(now);
        reports.values().map(|report| report.format(BROKER, &names.clone().into())).collect()
    }

    #[test]
    fn the_damage_that_a_start_finds_is_one_line_after_the_broker_has_joined() {
        let mut notices = DataLossNotices::default();
        let start = Instant::now();
        let store = EventKind::StoreDamaged { everything: true, reason: "a bad page".to_owned() };
        notices.record_broker_event(BROKER, &EventKind::Started { was_clean: true }, start);
        notices.record_broker_event(BROKER, &store, start);

        let joined = start + QUIET_TIME * 5;
        assert!(lines(&mut notices, joined).is_empty());
        let partition = PartitionId::new(ORDERS, 1);
        let lost = EventKind::LeadsWithLoss { partition, from: 0, until: None, is_certain: true };
        let events = (0..50)
            .map(|number| damaged(OFFSETS, number, 0, None))
            .chain([damaged(ORDERS, 0, 3, Some(5)), damaged(ORDERS, 0, 7, Some(9))])
            .chain([
                damaged(ORDERS, 1, 0, None),
                EventKind::BrokerUnfenced { broker: BROKER },
                lost,
            ]);
        events.for_each(|event| notices.record_broker_event(BROKER, &event, joined));

        assert!(lines(&mut notices, joined).is_empty());
        assert_eq!(
            lines(&mut notices, joined + QUIET_TIME),
            ["the store of broker 1 is damaged: a bad page; offsets from 0 on of orders-1 are \
              lost: no other replica is complete; broker 1 lacks offsets 3 to 8 of orders-0 and \
              records of 50 internal partitions"]
        );
        assert!(lines(&mut notices, joined + COLLECTION_MAX).is_empty());
    }

    #[test]
    fn a_single_lost_offset_is_singular() {
        let mut notices = DataLossNotices::default();
        let start = Instant::now();
        let partition = PartitionId::new(ORDERS, 0);
        let lost =
            EventKind::LeadsWithLoss { partition, from: 60, until: Some(61), is_certain: true };
        notices.record_broker_event(BROKER, &lost, start);
        assert_eq!(
            lines(&mut notices, start + QUIET_TIME),
            ["offset 60 of orders-0 is lost: no other replica is complete"]
        );
    }

    #[test]
    fn a_broker_that_never_joins_is_reported_too_and_a_line_has_a_limit() {
        let mut notices = DataLossNotices::default();
        let start = Instant::now();
        notices.record_broker_event(BROKER, &EventKind::Started { was_clean: true }, start);
        for number in 0..1_000 {
            notices.record_broker_event(BROKER, &damaged(ORDERS, number, 0, None), start);
        }

        let line = lines(&mut notices, start + COLLECTION_MAX).concat();
        assert!(line.ends_with("of orders-9 and records of 990 further partitions"), "{line}");
    }
}
