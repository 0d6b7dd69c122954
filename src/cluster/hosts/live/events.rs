//! Events as JSON, for the output of `serve` and for HTTP.
//!
//! ```text
//! {"at_ms":412,"broker":1,"event":"leader_elected","id":"1:17","partition":"orders-0","leader":3,"leader_epoch":4}
//! ```
//!
//! Invariants: `event` is the name in snake case, `at_ms` the broker's time. Names and fields keep their meanings; new
//! ones can be added. Only events are written, no progress.
//!
//! Not here: the source of events.

use crate::cluster::hosts::live::{Ended, Fact, FactKind, FaultSort, HostFact, LiveCluster};
use crate::engine::log::Cleaned;
use crate::engine::observe::EventKind::{
    AuthenticationFailed, AuthorizationFailed, ClientThrottled, LeadsWithLoss, LogDamaged, LogWhole, StoreDamaged,
};
use crate::engine::observe::{ElectionReason, EventKind, GroupEvent, QuorumRole, TransactionEvent, TruncationReason};
use crate::engine::time::Instant;
use crate::protocol::ids::{BrokerId, PartitionId, TopicId};
use crate::protocol::peer::EventId;
use crate::sorted::{LargeMap, SortedMap};
use serde_json::{Value, json};
use std::cell::OnceCell;
use std::time::Duration;

/// Writes facts with the names of their topics, even if a topic was deleted in the meantime.
#[derive(Debug, Default)]
pub struct Lines {
    /// Of all topics seen so far.
    names: LargeMap<TopicId, String>,
}

impl Lines {
    /// Passes each fact and its line (`None`: it has none) to `take`, until that has enough.
    pub fn tell(&mut self, cluster: &LiveCluster, facts: &[Fact], take: impl FnMut(&Fact, Option<Value>) -> bool) {
        self.tell_with(|| cluster.topic_names(), facts, take);
    }

    fn tell_with(
        &mut self,
        ask: impl Fn() -> SortedMap<TopicId, String>,
        facts: &[Fact],
        mut take: impl FnMut(&Fact, Option<Value>) -> bool,
    ) {
        // The brokers are asked once for all names that are missing: a topic may be gone.
        let asked = OnceCell::new();
        for fact in facts {
            if let FactKind::Broker(EventKind::TopicCreated { topic, id, .. }) = &fact.kind {
                // No broker knows its name yet when its first leaders are reported.
                self.names.insert(*id, topic.clone());
            }
            let line = match &fact.kind {
                FactKind::Broker(kind) => to_json((fact.id, fact.cause, fact.at), kind, &|topic| {
                    let known = self.names.get(&topic);
                    known.or_else(|| asked.get_or_init(&ask).get(&topic)).map(String::as_str)
                }),
                FactKind::Host(host) => Some(host_to_json(fact.id, fact.cause, fact.at, host)),
            };
            if !take(fact, line) {
                break;
            }
        }
        self.names.extend(asked.into_inner().into_iter().flatten());
    }
}

/// The line of an event that has this id and cause, and when it was; `None` if it is progress and no fact. `name_of` knows the topics.
fn to_json<'n>(
    (id, cause, at): (EventId, Option<EventId>, Instant),
    kind: &EventKind,
    name_of: &dyn Fn(TopicId) -> Option<&'n str>,
) -> Option<Value> {
    if !kind.is_fact() {
        return None;
    }
    let (name, mut line) = describe(kind, name_of);
    line["at_ms"] = json!(at.as_millis());
    line["broker"] = broker(id.broker);
    line["event"] = json!(name);
    line["id"] = id_text(id);
    // A rebalance has a cause in words.
    if let (Some(cause), None) = (cause, line.get("cause")) {
        line["cause"] = id_text(cause);
    }
    Some(line)
}

/// The line of an event of the host itself. `event` is always `host`, and `fact` is the name. `what` has all in one string, for programs from before there were
/// fields.
pub fn host_to_json(id: EventId, cause: Option<EventId>, at: Instant, fact: &HostFact) -> Value {
    let (name, fields) = describe_host(fact);
    let mut line = json!({
        "at_ms": at.as_millis(), "event": "host", "fact": name, "id": id_text(id), "what": format!("{fact:?}"),
    });
    if let Some(cause) = cause {
        line["cause"] = id_text(cause);
    }
    if let (Some(line), Value::Object(fields)) = (line.as_object_mut(), fields) {
        line.extend(fields);
    }
    line
}

/// A fact's name and fields; `subject` is the broker that it is about, as in the brokers' own events.
fn describe_host(fact: &HostFact) -> (&'static str, Value) {
    let millis = |time: &Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    match fact {
        HostFact::BrokerStarting { broker } => ("broker_starting", json!({"subject": broker})),
        HostFact::BrokerRunning { broker } => ("broker_running", json!({"subject": broker})),
        HostFact::BrokerStopping { broker } => ("broker_stopping", json!({"subject": broker})),
        HostFact::BrokerEnded { broker, how } => {
            let (how, reason) = match how {
                Ended::Stopped => ("stopped", None),
                Ended::Killed => ("killed", None),
                Ended::PowerLost => ("power_lost", None),
                Ended::Crashed { message } => ("crashed", Some(message)),
            };
            ("broker_ended", json!({"subject": broker, "how": how, "reason": reason}))
        }
        HostFact::Suspended { broker } => ("broker_suspended", json!({"subject": broker})),
        HostFact::Resumed { broker } => ("broker_resumed", json!({"subject": broker})),
        HostFact::Wiped { broker } => ("broker_wiped", json!({"subject": broker})),
        HostFact::FaultBegan { sort, text, brokers } => {
            ("fault_began", json!({"sort": fault(*sort), "text": text, "brokers": brokers}))
        }
        HostFact::FaultEnded { text, broker } => ("fault_ended", json!({"subject": broker, "text": text})),
        HostFact::MachineStalled { by } => ("machine_stalled", json!({"by_ms": millis(by)})),
        HostFact::Paused { is_paused } => (if *is_paused { "paused" } else { "went_on" }, json!({})),
        HostFact::Speed { permille } => ("speed", json!({"speed": f64::from(*permille) / 1_000.0})),
        HostFact::ClientRefused { peer, reason } => {
            ("client_refused", json!({"peer": peer.to_string(), "reason": reason}))
        }
        HostFact::Warning { text } => ("warning", json!({"text": text})),
    }
}

fn fault(sort: FaultSort) -> &'static str {
    match sort {
        FaultSort::LinkCut => "link_cut",
        FaultSort::LinkSlow => "link_slow",
        FaultSort::LinkLossy => "link_lossy",
        FaultSort::DiskSlow => "disk_slow",
        FaultSort::DiskFault => "disk_fault",
        FaultSort::Clock => "clock",
        FaultSort::Access => "access",
    }
}

/// The host's own events have no broker.
fn broker(broker: BrokerId) -> Value {
    if broker == EventId::HOST { Value::Null } else { json!(broker) }
}

/// `2:17`, the seventeenth event of broker 2; the host's begin with 0.
fn id_text(id: EventId) -> Value {
    json!(format!("{}:{}", id.broker, id.seq))
}

/// `orders-0`. A topic that is gone has its id only.
fn name_with<'n>(name_of: &dyn Fn(TopicId) -> Option<&'n str>, partition: &PartitionId) -> String {
    let known = match partition.topic {
        TopicId::METADATA => Some("__cluster_metadata"),
        topic => name_of(topic),
    };
    match known {
        Some(topic) => format!("{topic}-{}", partition.partition),
        None => format!("{}-{}", partition.topic, partition.partition),
    }
}

/// An event's name and fields.
fn describe<'n>(kind: &EventKind, name_of: &dyn Fn(TopicId) -> Option<&'n str>) -> (&'static str, Value) {
    let name = |partition: &PartitionId| name_with(name_of, partition);
    match kind {
        EventKind::Started { was_clean } => ("started", json!({"was_clean": was_clean})),
        EventKind::Registered { broker_epoch } => ("registered", json!({"broker_epoch": broker_epoch})),
        EventKind::BrokerFenced { broker } => ("broker_fenced", json!({"subject": broker})),
        EventKind::BrokerUnfenced { broker } => ("broker_unfenced", json!({"subject": broker})),
        EventKind::ShutdownBegan => ("shutdown_began", json!({})),
        EventKind::QuorumRole { from, to, epoch, leader, why } => {
            ("quorum_role", json!({"from": role(*from), "to": role(*to), "epoch": epoch, "leader": leader, "why": why}))
        }
        EventKind::Voted { epoch, candidate } => ("voted", json!({"epoch": epoch, "candidate": candidate})),
        EventKind::MetadataCommitted { offset } => ("metadata_committed", json!({"offset": offset})),
        EventKind::SnapshotWritten { end_offset } => ("snapshot_written", json!({"end_offset": end_offset})),
        EventKind::SnapshotLoaded { end_offset } => ("snapshot_loaded", json!({"end_offset": end_offset})),
        EventKind::VotersChanged { voters } => ("voters_changed", json!({"voters": voters})),
        EventKind::LeaderElected { partition, leader, leader_epoch, reason } => (
            "leader_elected",
            json!({
                "partition": name(partition), "leader": leader, "leader_epoch": leader_epoch,
                "reason": election(*reason),
            }),
        ),
        EventKind::IsrChanged { partition, isr, elr, shrunk } => {
            ("isr_changed", json!({"partition": name(partition), "isr": isr, "elr": elr, "shrunk": shrunk}))
        }
        EventKind::TopicCreated { topic, partitions, .. } => {
            ("topic_created", json!({"topic": topic, "partitions": partitions}))
        }
        EventKind::TopicDeleted { topic } => ("topic_deleted", json!({"topic": topic})),
        EventKind::ReassignmentDone { partition, replicas } => {
            ("reassignment_done", json!({"partition": name(partition), "replicas": replicas}))
        }
        EventKind::BecameLeader { partition, leader_epoch, log_end, high_watermark } => (
            "became_leader",
            json!({
                "partition": name(partition), "leader_epoch": leader_epoch, "log_end": log_end,
                "high_watermark": high_watermark,
            }),
        ),
        EventKind::BecameFollower { partition, leader_epoch, leader } => {
            ("became_follower", json!({"partition": name(partition), "leader_epoch": leader_epoch, "leader": leader}))
        }
        EventKind::Truncated { partition, from, to, reason } => {
            ("truncated", json!({"partition": name(partition), "from": from, "to": to, "reason": truncation(*reason)}))
        }
        EventKind::LogDirChanged { partition, from, to } => {
            ("log_dir_changed", json!({"partition": name(partition), "from": from, "to": to}))
        }
        EventKind::LogStartMoved { partition, to } => {
            ("log_start_moved", json!({"partition": name(partition), "to": to}))
        }
        EventKind::LogCleaned { partition, end, done } => ("log_cleaned", cleaned(&name(partition), *end, done)),
        EventKind::NotEnoughReplicas { partition } => ("not_enough_replicas", json!({"partition": name(partition)})),
        EventKind::Appended { partition, leader_epoch, first, last, .. } => (
            "appended",
            json!({"partition": name(partition), "leader_epoch": leader_epoch, "first": first, "last": last}),
        ),
        EventKind::HighWatermark { partition, leader_epoch, offset } => {
            ("high_watermark", json!({"partition": name(partition), "leader_epoch": leader_epoch, "offset": offset}))
        }
        EventKind::Group(event) => group(event, name),
        EventKind::Transaction(event) => transaction(event, name),
        ClientThrottled { .. } | AuthenticationFailed { .. } | AuthorizationFailed { .. } => of_client(kind),
        EventKind::StorageFailed { reason } => ("storage_failed", json!({"reason": reason})),
        StoreDamaged { .. } | LogDamaged { .. } | LogWhole { .. } | LeadsWithLoss { .. } => damage(kind, name),
    }
}

/// Clients that are refused or throttled.
fn of_client(kind: &EventKind) -> (&'static str, Value) {
    match kind {
        ClientThrottled { user, client_id, quota, limit, throttle_ms } => (
            "client_throttled",
            json!({
                "user": user, "client_id": client_id, "quota": quota.name(), "limit": limit.to_wire(),
                "throttle_ms": throttle_ms,
            }),
        ),
        AuthenticationFailed { host, mechanism, user, error } => (
            "authentication_failed",
            json!({
                "host": host, "mechanism": mechanism.map(|mechanism| mechanism.name()), "user": user,
                "reason": error.to_string(),
            }),
        ),
        AuthorizationFailed { principal, host, operation, resource, name, is_denied } => (
            "authorization_failed",
            json!({
                "principal": principal, "host": host, "operation": operation.name(), "resource": resource.name(),
                "name": name, "denied": is_denied,
            }),
        ),
        _ => unreachable!("only events about clients"),
    }
}

/// What a store has lost, and what became of it.
fn damage(kind: &EventKind, name: impl Fn(&PartitionId) -> String) -> (&'static str, Value) {
    match kind {
        EventKind::StoreDamaged { everything, why } => {
            ("store_damaged", json!({"everything": everything, "reason": why}))
        }
        EventKind::LogDamaged { partition, from, until, is_certain, why } => (
            "log_damaged",
            json!({
                "partition": name(partition), "from": from, "until": until, "is_certain": is_certain, "reason": why,
            }),
        ),
        EventKind::LogWhole { partition } => ("log_whole", json!({"partition": name(partition)})),
        EventKind::LeadsWithLoss { partition, from, until, is_certain } => (
            "leads_with_loss",
            json!({"partition": name(partition), "from": from, "until": until, "is_certain": is_certain}),
        ),
        _ => unreachable!("only damage is told here"),
    }
}

fn cleaned(partition: &str, end: i64, done: &Cleaned) -> Value {
    json!({
        "partition": partition, "end": end, "records_before": done.records_before, "records_after": done.records_after,
        "bytes_before": done.bytes_before, "bytes_after": done.bytes_after,
    })
}

fn transaction(event: &TransactionEvent, name: impl Fn(&PartitionId) -> String) -> (&'static str, Value) {
    match event {
        TransactionEvent::CoordinatorLoaded { partition, transactions } => {
            ("transaction_coordinator_loaded", json!({"partition": name(partition), "transactions": transactions}))
        }
        TransactionEvent::CoordinatorUnloaded { partition } => {
            ("transaction_coordinator_unloaded", json!({"partition": name(partition)}))
        }
        TransactionEvent::Ending { transactional_id, commits } => {
            ("transaction_ending", json!({"transactional_id": transactional_id, "commits": commits}))
        }
        TransactionEvent::Ended { transactional_id, commits } => {
            ("transaction_ended", json!({"transactional_id": transactional_id, "commits": commits}))
        }
        TransactionEvent::TimedOut { transactional_id } => {
            ("transaction_timed_out", json!({"transactional_id": transactional_id}))
        }
    }
}

fn group(event: &GroupEvent, name: impl Fn(&PartitionId) -> String) -> (&'static str, Value) {
    match event {
        GroupEvent::CoordinatorLoaded { partition, groups } => {
            ("group_coordinator_loaded", json!({"partition": name(partition), "groups": groups}))
        }
        GroupEvent::CoordinatorUnloaded { partition } => {
            ("group_coordinator_unloaded", json!({"partition": name(partition)}))
        }
        GroupEvent::Rebalancing { group, generation, cause } => {
            ("group_rebalancing", json!({"group": group, "generation": generation, "cause": cause}))
        }
        GroupEvent::Stable { group, generation, members } => {
            ("group_stable", json!({"group": group, "generation": generation, "members": members}))
        }
        GroupEvent::Empty { group, generation } => ("group_empty", json!({"group": group, "generation": generation})),
        GroupEvent::Deleted { group } => ("group_deleted", json!({"group": group})),
    }
}

fn role(role: QuorumRole) -> &'static str {
    match role {
        QuorumRole::Unattached => "unattached",
        QuorumRole::Prospective => "prospective",
        QuorumRole::Candidate => "candidate",
        QuorumRole::Follower => "follower",
        QuorumRole::Observer => "observer",
        QuorumRole::Leader => "leader",
        QuorumRole::Resigned => "resigned",
    }
}

fn election(reason: ElectionReason) -> &'static str {
    match reason {
        ElectionReason::Created => "created",
        ElectionReason::InSync => "in_sync",
        ElectionReason::EligibleLeaderReplica => "eligible_leader_replica",
        ElectionReason::LastKnownLeader => "last_known_leader",
        ElectionReason::Preferred => "preferred",
        ElectionReason::Unclean => "unclean",
        ElectionReason::Reassignment => "reassignment",
        ElectionReason::NoneEligible => "none_eligible",
    }
}

fn truncation(reason: TruncationReason) -> &'static str {
    match reason {
        TruncationReason::DivergingEpoch => "diverging_epoch",
        TruncationReason::OutOfRange => "out_of_range",
        TruncationReason::Snapshot => "snapshot",
        TruncationReason::Damaged => "damaged",
    }
}

/// The sentence for records that a disk has lost, which people see too.
pub fn loss_in_words(event: &Value) -> Option<String> {
    let (broker, partition) = (&event["broker"], event["partition"].as_str().unwrap_or("a partition"));
    let offsets = || match (event["from"].as_i64(), event["until"].as_i64()) {
        (Some(from), Some(until)) => format!("offsets {from} to {}", until - 1),
        (from, _) => format!("offsets from {} on", from.unwrap_or(0)),
    };
    let verb =
        |certain: &'static str, perhaps: &'static str| if event["is_certain"] == true { certain } else { perhaps };
    let why = event["reason"].as_str().unwrap_or_default();
    match event["event"].as_str()? {
        "log_damaged" => {
            Some(format!("broker {broker} {} {} of {partition}: {why}", verb("lacks", "may lack"), offsets()))
        }
        "leads_with_loss" => {
            let are = verb("are", "may be");
            Some(format!("{} of {partition} {are} lost: no other replica is complete", offsets()))
        }
        "store_damaged" => Some(format!("the store of broker {broker} is damaged: {why}")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use uuid::Uuid;

    const HEAD: (EventId, Option<EventId>, Instant) = (
        EventId { broker: BrokerId(1), seq: 17 },
        Some(EventId { broker: EventId::HOST, seq: 3 }),
        Instant::from_millis(412),
    );

    #[test]
    fn a_fact_is_a_line_with_names_for_ids() {
        let orders = TopicId(Uuid::from_u128(7));
        let names = |topic| (topic == orders).then_some("orders");
        let kind = EventKind::LeaderElected {
            partition: PartitionId::new(orders, 0),
            leader: Some(BrokerId(3)),
            leader_epoch: 4,
            reason: ElectionReason::InSync,
        };
        let expected = json!({
            "at_ms": 412, "broker": 1, "event": "leader_elected", "id": "1:17", "cause": "0:3",
            "partition": "orders-0", "leader": 3, "leader_epoch": 4, "reason": "in_sync",
        });
        assert_eq!(to_json(HEAD, &kind, &names), Some(expected));
        let gone = EventKind::NotEnoughReplicas { partition: PartitionId::new(TopicId(Uuid::from_u128(8)), 1) };
        let line = to_json(HEAD, &gone, &names).expect("a fact");
        assert_eq!(line["partition"], json!(format!("{}-1", Uuid::from_u128(8).simple())));
    }

    #[test]
    fn a_topic_has_its_name_before_any_broker_knows_it() {
        let orders = TopicId(Uuid::from_u128(7));
        let partition = PartitionId::new(orders, 0);
        let (leader, reason) = (Some(BrokerId(3)), ElectionReason::Created);
        let told = [
            EventKind::TopicCreated { topic: "orders".to_owned(), id: orders, partitions: 1 },
            EventKind::LeaderElected { partition, leader, leader_epoch: 0, reason },
        ];
        let fact = |(number, kind): (u64, EventKind)| {
            let (id, cause, at) = HEAD;
            Fact { number, id, cause, at, kind: FactKind::Broker(kind) }
        };
        let facts: Vec<Fact> = (1..).zip(told).map(fact).collect();
        let (mut lines, mut partitions) = (Lines::default(), Vec::new());
        // Read one by one, as they happen, and no broker has applied anything.
        for fact in facts {
            lines.tell_with(SortedMap::new, &[fact], |_, line| {
                partitions.push(line.expect("a fact")["partition"].clone());
                true
            });
        }
        assert_eq!(partitions, [Value::Null, json!("orders-0")]);
    }

    #[test]
    fn a_rebalance_tells_its_cause_in_words() {
        let (group, cause) = ("billing".to_owned(), "a member joined".to_owned());
        let kind = EventKind::Group(GroupEvent::Rebalancing { group, generation: 2, cause });
        assert_eq!(to_json(HEAD, &kind, &|_| None).expect("a fact")["cause"], json!("a member joined"));
    }

    #[test]
    fn progress_is_not_written() {
        assert_eq!(to_json(HEAD, &EventKind::MetadataCommitted { offset: 3 }, &|_| None), None);
    }

    #[test]
    fn what_the_host_does_has_fields_beside_its_old_string() {
        let (id, at) = (EventId { broker: EventId::HOST, seq: 3 }, Instant::from_millis(7));
        let line = host_to_json(id, None, at, &HostFact::BrokerStarting { broker: BrokerId(1) });
        let expected = json!({
            "at_ms": 7, "event": "host", "fact": "broker_starting", "id": "0:3", "subject": 1,
            "what": "BrokerStarting { broker: BrokerId(1) }",
        });
        assert_eq!(line, expected);
        let how = Ended::Crashed { message: "no space".to_owned() };
        let line = host_to_json(id, Some(id), at, &HostFact::BrokerEnded { broker: BrokerId(2), how });
        assert_eq!(
            (&line["how"], &line["reason"], &line["cause"]),
            (&json!("crashed"), &json!("no space"), &json!("0:3"))
        );
    }
}
