//! The standard checks of an incident: they compare the cluster after a repair with the one that
//! the learner got.
//!
//! Invariant: no check depends on the name of a client, or on whether the incident's fault has
//! ended.
//!
//! Not here: the checks in an incident's file, and the order of all checks (`incident`).

use super::host::LessonHost;
use kafkarium_base::config::TopicConfig;
use kafkarium_base::format::format_counted_noun;
use kafkarium_command::{BackgroundConsumerSpec, ProduceRecordsCommandArgs};
use kafkarium_view::incident_model::StandardCheck;
use kafkarium_view::lesson_model::{Incident, LessonScriptAction};
use kafkarium_workload::inventory::ClusterInventory;
use std::time::Duration;

/// The throughput of the applications is measured over this time.
const WINDOW: Duration = Duration::from_secs(4);
/// How often it is measured: after a repair, clients may have to reconnect or rebalance first.
const WINDOWS_MAX: usize = 5;
/// The least share of the expected throughput. Consumers commit once a second, so a window can miss
/// a quarter.
const THROUGHPUT_SHARE: f64 = 0.7;

/// Acknowledged records that a repair has harmed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct RecordHarm {
    /// Lost in a failover, or deleted with their topic.
    pub lost: u64,
    /// Below a new log start offset.
    pub deleted: u64,
    /// Below a group's committed offset, and not processed.
    pub skipped: u64,
}

impl RecordHarm {
    /// The harm between two moments, as far as `checks` cover it.
    pub(super) fn between(
        before: &ClusterInventory,
        now: &ClusterInventory,
        checks: &[StandardCheck],
    ) -> RecordHarm {
        let offsets = &now.workload.offsets;
        let gone =
            |state: &ClusterInventory| state.lost + state.workload.offsets.deleted_with_topics;
        let deleted = now.log_starts.iter().map(|(partition, log_start)| {
            let earlier_start = before.log_starts.get(partition).copied().unwrap_or(0);
            offsets.count_acked(partition, earlier_start..*log_start)
        });

        let if_checked = |check, count: u64| if checks.contains(&check) { count } else { 0 };
        RecordHarm {
            lost: if_checked(StandardCheck::Records, gone(now).saturating_sub(gone(before))),
            deleted: if_checked(StandardCheck::Retention, deleted.sum()),
            skipped: if_checked(StandardCheck::Offsets, count_skipped_records(before, now)),
        }
    }

    pub(super) fn plus(self, other: RecordHarm) -> RecordHarm {
        RecordHarm {
            lost: self.lost + other.lost,
            deleted: self.deleted + other.deleted,
            skipped: self.skipped + other.skipped,
        }
    }

    /// The counts that `checks` cover, in a sentence; `None` if they cover none.
    pub(super) fn summary(self, checks: &[StandardCheck]) -> Option<String> {
        let kinds = [
            (StandardCheck::Records, self.lost, "lost with a replica or topic"),
            (StandardCheck::Retention, self.deleted, "removed from the start of a log"),
            (StandardCheck::Offsets, self.skipped, "skipped by a commit"),
        ];

        let counted = kinds.iter().filter(|(check, ..)| checks.contains(check));
        let counts = Vec::from_iter(counted.map(|(_, count, fate)| format!("{count} {fate}")));
        (!counts.is_empty()).then(|| format!("Acknowledged records: {}.", counts.join(", ")))
    }

    /// Each kind of harm with its check: `12 acknowledged records lost`.
    pub(super) fn findings(self) -> impl Iterator<Item = (StandardCheck, String)> {
        let kinds = [
            (StandardCheck::Records, self.lost, "lost"),
            (StandardCheck::Retention, self.deleted, "deleted"),
            (StandardCheck::Offsets, self.skipped, "skipped unread"),
        ];

        let found = kinds.into_iter().filter(|(_, count, _)| *count > 0);
        found.map(|(check, count, fate)| {
            let records = format_counted_noun(
                usize::try_from(count).unwrap_or(usize::MAX),
                "acknowledged record",
            );
            (check, format!("{records} {fate}"))
        })
    }
}

/// The records that groups have committed between two moments without processing them.
fn count_skipped_records(before: &ClusterInventory, now: &ClusterInventory) -> u64 {
    let mut skipped = 0;
    for (group, offsets_before) in &before.committed {
        let Some(offsets) = now.committed.get(group) else { continue };
        // Without a background consumer, the group's application is a job that a command runs.
        let is_job = consumers_of(before, group).next().is_none();

        for (partition, committed) in offsets {
            // Records below the log start offset count as deleted instead.
            let first = offsets_before.get(partition).max(now.log_starts.get(partition));
            let passed = first.copied().unwrap_or(0)..*committed;
            skipped += now.workload.offsets.count_unread(group, partition, passed, is_job);
        }
    }
    skipped
}

/// What the business notices if a check fails.
pub(super) fn consequence(check: StandardCheck) -> &'static str {
    match check {
        StandardCheck::Records | StandardCheck::Retention => {
            "Customers have confirmations for records that are gone."
        }
        StandardCheck::Offsets => "Customers wait for records that no application will process.",
        StandardCheck::Applications => {
            "Part of the business stands still, or runs with weaker guarantees."
        }
        StandardCheck::Settings => {
            "The next failure of a broker, or the next pause of a consumer, can lose records."
        }
        StandardCheck::Replicas => "The next failure of a broker does more damage.",
    }
}

/// The first partition that has fewer replicas than before, in a clause.
pub(super) fn missing_replicas(
    before: &ClusterInventory,
    now: &ClusterInventory,
) -> Option<String> {
    now.replica_counts.iter().find_map(|(partition, count)| {
        let earlier = before.replica_counts.get(partition).filter(|earlier| *earlier > count)?;
        Some(format!("{partition} has {count} of its {earlier} replicas"))
    })
}

/// The settings of a topic that protect its records, with their values.
fn protective_settings(config: &TopicConfig) -> [(&'static str, String); 4] {
    let limit = |value: Option<u64>| value.map_or("-1".to_owned(), |value| value.to_string());
    [
        ("min.insync.replicas", config.min_insync_replicas.to_string()),
        ("unclean.leader.election.enable", config.unclean_leader_election_enable.to_string()),
        ("retention.ms", limit(config.retention_ms)),
        ("retention.bytes", limit(config.retention_bytes)),
    ]
}

/// Orders the values of such a setting. `false` and −1, which is no limit, protect the most.
fn protection(value: &str) -> u64 {
    if value.eq_ignore_ascii_case("true") { 0 } else { value.parse().unwrap_or(u64::MAX) }
}

/// The first setting that is weaker than before and than in every solution, in a clause.
pub(super) fn weakened_setting(
    before: &ClusterInventory,
    now: &ClusterInventory,
    incident: &Incident,
) -> Option<String> {
    let lines =
        incident.other_solutions.iter().chain([&incident.solution]).flat_map(|block| &block.lines);
    let changes = lines.filter_map(|line| match &line.action {
        LessonScriptAction::Command(command) => command.config_changes(),
        _ => None,
    });
    let set_by_solutions = Vec::from_iter(changes.flat_map(|(_, set, _)| set));

    for (topic, config) in &now.configs {
        let Some(earlier_config) = before.configs.get(topic) else { continue };
        let pairs =
            protective_settings(earlier_config).into_iter().zip(protective_settings(config));

        for ((key, earlier), (_, value)) in pairs {
            let is_weaker_than = |other: &str| protection(&value) < protection(other);
            // The name of a broker's default ends in the name of the topic's setting.
            let mut of_solutions =
                set_by_solutions.iter().filter(|setting| setting.key.ends_with(key));
            if is_weaker_than(&earlier)
                && of_solutions.all(|setting| is_weaker_than(&setting.value))
            {
                return Some(format!("{topic} has {key}={value}, and had {earlier}"));
            }
        }
    }
    None
}

/// The first application that no longer runs as it did, in a clause.
pub(super) fn missing_applications(
    before: &ClusterInventory,
    now: &ClusterInventory,
) -> Option<String> {
    missing_producers(before, now).or_else(|| missing_consumers(before, now))
}

/// Lets time pass until the applications have their earlier throughput. Returns the one that has
/// not, in a clause.
pub(super) fn missing_throughput(
    before: &ClusterInventory,
    host: &mut dyn LessonHost,
) -> Option<String> {
    let mut start = host.inventory();
    let mut shortfall = None;
    for _ in 0..WINDOWS_MAX {
        host.advance_time(WINDOW);
        let end = host.inventory();
        shortfall = throughput_shortfall(before, &start, &end);
        if shortfall.is_none() {
            break;
        }
        start = end;
    }
    shortfall
}

/// The producers that never end by themselves, with their acknowledged records.
fn lasting_producers(
    state: &ClusterInventory,
) -> impl Iterator<Item = &(ProduceRecordsCommandArgs, u64)> {
    state.workload.producers.iter().filter(|(producer, _)| producer.records.count.is_none())
}

/// The records a second that producers send to the topic of `like`, with its `acks` or stronger
/// ones.
fn offered_per_s(state: &ClusterInventory, like: &ProduceRecordsCommandArgs) -> f64 {
    let producers = lasting_producers(state).map(|(producer, _)| producer);
    let similar = producers.filter(|one| {
        one.topic == like.topic
            && one.records.acks >= like.records.acks
            && (like.records.no_idempotence || !one.records.no_idempotence)
    });
    similar
        .filter_map(|one| one.records.rate)
        .fold(0.0, |sum, rate| sum + rate.interval().as_secs_f64().recip())
}

fn consumers_of<'a>(
    state: &'a ClusterInventory,
    group: &'a str,
) -> impl Iterator<Item = &'a BackgroundConsumerSpec> {
    state
        .workload
        .consumers
        .iter()
        .filter(move |one| one.consume.membership.group.as_deref() == Some(group))
}

/// The first topic to which producers send less than before, or with weaker guarantees.
fn missing_producers(before: &ClusterInventory, now: &ClusterInventory) -> Option<String> {
    lasting_producers(before).find_map(|(producer, _)| {
        let earlier = offered_per_s(before, producer);
        let present = offered_per_s(now, producer);
        let topic = &producer.topic;
        // Intervals are rounded to nanoseconds.
        (present < earlier * 0.999).then(|| {
            format!(
                "producers send {present:.0} of {earlier:.0} records a second to {topic} with \
                 their earlier acks"
            )
        })
    })
}

/// The first group that no longer reads its topic, or no longer with `read_committed`.
fn missing_consumers(before: &ClusterInventory, now: &ClusterInventory) -> Option<String> {
    before.workload.consumers.iter().find_map(|earlier| {
        let group = earlier.consume.membership.group.as_deref()?;
        let topic = &earlier.consume.topic;
        let is_read_committed =
            |state| consumers_of(state, group).all(|one| one.consume.read_committed);
        if !consumers_of(now, group).any(|one| one.consume.topic == *topic) {
            return Some(format!("no consumer of {group} reads {topic}"));
        }
        (is_read_committed(before) && !is_read_committed(now))
            .then(|| format!("{group} processes records of open and aborted transactions"))
    })
}

/// Compares the acknowledged and committed records between `start` and `end` with the rates
/// `before` the repair. Returns the first topic or group that falls short, in a clause.
fn throughput_shortfall(
    before: &ClusterInventory,
    start: &ClusterInventory,
    end: &ClusterInventory,
) -> Option<String> {
    for (producer, _) in lasting_producers(before) {
        let topic = &producer.topic;
        let expected = offered_per_s(before, producer) * WINDOW.as_secs_f64();
        // A producer that sends less than a record in a window may send none.
        let is_low = |count: f64| count < (expected * THROUGHPUT_SHARE).floor();

        let acked = |state| {
            lasting_producers(state)
                .filter(|(one, _)| one.topic == *topic)
                .map(|(_, acked)| acked)
                .sum()
        };
        let written = u64::saturating_sub(acked(end), acked(start));
        if is_low(written as f64) {
            return Some(format!("{topic} has acknowledged {written} of {expected:.0} records"));
        }

        let readers = before.workload.consumers.iter().filter(|one| one.consume.topic == *topic);
        for group in readers.filter_map(|one| one.consume.membership.group.as_ref()) {
            if let Some(read) = count_committed(group, topic, start, end)
                && is_low(read as f64)
            {
                return Some(format!("{group} has processed {read} of {expected:.0} new records"));
            }
        }
    }
    None
}

/// How many records of a topic a group has committed between two moments. `None` if it has no
/// committed offsets, like a share group.
fn count_committed(
    group: &str,
    topic: &str,
    start: &ClusterInventory,
    end: &ClusterInventory,
) -> Option<i64> {
    let from = start.committed.get(group)?;
    let to = end.committed.get(group).filter(|to| !to.is_empty())?;

    let of_topic = to.iter().filter(|(partition, _)| partition.topic == *topic);
    Some(of_topic.map(|(partition, offset)| offset - from.get(partition).unwrap_or(&0)).sum())
}
