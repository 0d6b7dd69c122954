//! The names and the JSON fields of the brokers' events, for `serve`, the HTTP API and the
//! simulator's trace.
//!
//! Invariant: names and fields keep their meanings; new ones can be added.

use kafkarium_engine::log::CleanerStats;
use kafkarium_engine::observe::EventKind::{
    AuthenticationFailed, AuthorizationFailed, ClientThrottled,
};
use kafkarium_engine::observe::{
    EventKind, GroupCoordinatorEvent, PartitionElectionReason, QuorumRole, TransactionEvent,
    TruncationReason,
};
use kafkarium_protocol::ids::{PartitionId, TopicId};
use serde_json::{Value, json};

/// `orders-0`. A topic that is gone has its id only.
fn partition_name<'n>(
    topic_name: &dyn Fn(TopicId) -> Option<&'n str>,
    partition: &PartitionId,
) -> String {
    let known = match partition.topic {
        TopicId::METADATA => Some("__cluster_metadata"),
        topic => topic_name(topic),
    };
    match known {
        Some(topic) => format!("{topic}-{}", partition.partition),
        None => format!("{}-{}", partition.topic, partition.partition),
    }
}

/// An event's name and fields.
pub fn name_and_fields<'n>(
    kind: &EventKind,
    topic_name: &dyn Fn(TopicId) -> Option<&'n str>,
) -> (&'static str, Value) {
    use EventKind::*;
    let name = |partition: &PartitionId| partition_name(topic_name, partition);

    match kind {
        Started { was_clean } => ("started", json!({"was_clean": was_clean})),
        Registered { broker_epoch } => ("registered", json!({"broker_epoch": broker_epoch})),
        BrokerFenced { broker, .. } => ("broker_fenced", json!({"subject": broker})),
        BrokerUnfenced { broker } => ("broker_unfenced", json!({"subject": broker})),
        ShutdownBegan => ("shutdown_began", json!({})),

        QuorumRole { from, to, epoch, leader, reason } => (
            "quorum_role",
            json!({"from": role_name(*from), "to": role_name(*to), "epoch": epoch, "leader": leader, "why": reason}),
        ),
        Voted { epoch, candidate } => ("voted", json!({"epoch": epoch, "candidate": candidate})),
        MetadataCommitted { offset, .. } => ("metadata_committed", json!({"offset": offset})),
        DecisionAppended { epoch, end_offset, .. } => {
            ("decision_appended", json!({"epoch": epoch, "end_offset": end_offset}))
        }
        SnapshotWritten { end_offset } => ("snapshot_written", json!({"end_offset": end_offset})),
        SnapshotLoaded { end_offset } => ("snapshot_loaded", json!({"end_offset": end_offset})),
        VotersChanged { voters } => ("voters_changed", json!({"voters": voters})),

        LeaderElected { partition, leader, leader_epoch, reason } => (
            "leader_elected",
            json!({
                "partition": name(partition), "leader": leader, "leader_epoch": leader_epoch,
                "reason": election_reason_name(*reason),
            }),
        ),
        IsrChanged { partition, isr, elr, shrunk } => (
            "isr_changed",
            json!({"partition": name(partition), "isr": isr, "elr": elr, "shrunk": shrunk}),
        ),
        TopicCreated { topic, partitions, .. } => {
            ("topic_created", json!({"topic": topic, "partitions": partitions}))
        }
        TopicDeleted { topic } => ("topic_deleted", json!({"topic": topic})),
        KafkaDiffers { partition, difference } => {
            kafka_difference_json(&name(partition), difference.name())
        }
        ReassignmentDone { partition, replicas } => {
            ("reassignment_done", json!({"partition": name(partition), "replicas": replicas}))
        }

        BecameLeader { partition, leader_epoch: epoch, log_end, high_watermark: hw } => (
            "became_leader",
            json!({"partition": name(partition), "leader_epoch": epoch, "log_end": log_end, "high_watermark": hw}),
        ),
        BecameFollower { partition, leader_epoch, leader } => (
            "became_follower",
            json!({"partition": name(partition), "leader_epoch": leader_epoch, "leader": leader}),
        ),
        Truncated { partition, from, to, reason } => (
            "truncated",
            json!({"partition": name(partition), "from": from, "to": to, "reason": truncation_reason_name(*reason)}),
        ),
        LogDirChanged { partition, from, to } => {
            ("log_dir_changed", json!({"partition": name(partition), "from": from, "to": to}))
        }
        LogStartMoved { partition, to } => {
            ("log_start_moved", json!({"partition": name(partition), "to": to}))
        }
        LogCleaned { partition, end, stats } => log_cleaned_json(&name(partition), *end, stats),
        NotEnoughReplicas { partition } => {
            ("not_enough_replicas", json!({"partition": name(partition)}))
        }
        Appended { partition, leader_epoch, first, last, .. } => (
            "appended",
            json!({"partition": name(partition), "leader_epoch": leader_epoch, "first": first, "last": last}),
        ),
        HighWatermark { partition, leader_epoch, offset } => (
            "high_watermark",
            json!({"partition": name(partition), "leader_epoch": leader_epoch, "offset": offset}),
        ),

        Group(event) => group_event_json(event, name),
        Transaction(event) => txn_event_json(event, name),
        ClientThrottled { .. } | AuthenticationFailed { .. } | AuthorizationFailed { .. } => {
            client_restriction_json(kind)
        }

        StorageFailed { reason } => ("storage_failed", json!({"reason": reason})),
        StoreDamaged { .. } | LogDamaged { .. } | LogRepaired { .. } | LeadsWithLoss { .. } => {
            damage_event_json(kind, name)
        }
    }
}

/// Clients that are refused or throttled.
fn client_restriction_json(kind: &EventKind) -> (&'static str, Value) {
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

/// An event about data that a store has lost or repaired.
fn damage_event_json(
    kind: &EventKind,
    name: impl Fn(&PartitionId) -> String,
) -> (&'static str, Value) {
    match kind {
        EventKind::StoreDamaged { everything, reason } => {
            ("store_damaged", json!({"everything": everything, "reason": reason}))
        }
        EventKind::LogDamaged { partition, from, until, is_certain, reason } => (
            "log_damaged",
            json!({
                "partition": name(partition), "from": from, "until": until, "is_certain": is_certain, "reason": reason,
            }),
        ),
        EventKind::LogRepaired { partition } => {
            ("log_whole", json!({"partition": name(partition)}))
        }
        EventKind::LeadsWithLoss { partition, from, until, is_certain } => (
            "leads_with_loss",
            json!({"partition": name(partition), "from": from, "until": until, "is_certain": is_certain}),
        ),
        _ => unreachable!("only damage events reach this match"),
    }
}

fn kafka_difference_json(partition: &str, reason: &str) -> (&'static str, Value) {
    ("kafka_differs", json!({"partition": partition, "reason": reason}))
}

fn log_cleaned_json(partition: &str, end: i64, stats: &CleanerStats) -> (&'static str, Value) {
    let fields = json!({
        "partition": partition, "end": end, "records_before": stats.records_before, "records_after": stats.records_after,
        "bytes_before": stats.bytes_before, "bytes_after": stats.bytes_after,
    });
    ("log_cleaned", fields)
}

fn txn_event_json(
    event: &TransactionEvent,
    name: impl Fn(&PartitionId) -> String,
) -> (&'static str, Value) {
    match event {
        TransactionEvent::CoordinatorLoaded { partition, transactions } => (
            "transaction_coordinator_loaded",
            json!({"partition": name(partition), "transactions": transactions}),
        ),
        TransactionEvent::CoordinatorUnloaded { partition } => {
            ("transaction_coordinator_unloaded", json!({"partition": name(partition)}))
        }
        TransactionEvent::Ending { transactional_id, commits } => (
            "transaction_ending",
            json!({"transactional_id": transactional_id, "commits": commits}),
        ),
        TransactionEvent::Ended { transactional_id, commits } => {
            ("transaction_ended", json!({"transactional_id": transactional_id, "commits": commits}))
        }
        TransactionEvent::TimedOut { transactional_id } => {
            ("transaction_timed_out", json!({"transactional_id": transactional_id}))
        }
    }
}

fn group_event_json(
    event: &GroupCoordinatorEvent,
    name: impl Fn(&PartitionId) -> String,
) -> (&'static str, Value) {
    match event {
        GroupCoordinatorEvent::CoordinatorLoaded { partition, groups } => {
            ("group_coordinator_loaded", json!({"partition": name(partition), "groups": groups}))
        }
        GroupCoordinatorEvent::CoordinatorUnloaded { partition } => {
            ("group_coordinator_unloaded", json!({"partition": name(partition)}))
        }
        GroupCoordinatorEvent::Rebalancing { group, generation, cause } => {
            ("group_rebalancing", json!({"group": group, "generation": generation, "cause": cause}))
        }
        GroupCoordinatorEvent::Stable { group, generation, members } => {
            ("group_stable", json!({"group": group, "generation": generation, "members": members}))
        }
        GroupCoordinatorEvent::Empty { group, generation } => {
            ("group_empty", json!({"group": group, "generation": generation}))
        }
        GroupCoordinatorEvent::Deleted { group } => ("group_deleted", json!({"group": group})),
    }
}

fn role_name(quorum_role: QuorumRole) -> &'static str {
    match quorum_role {
        QuorumRole::Unattached => "unattached",
        QuorumRole::Prospective => "prospective",
        QuorumRole::Candidate => "candidate",
        QuorumRole::Follower => "follower",
        QuorumRole::Observer => "observer",
        QuorumRole::Leader => "leader",
        QuorumRole::Resigned => "resigned",
    }
}

fn election_reason_name(reason: PartitionElectionReason) -> &'static str {
    match reason {
        PartitionElectionReason::Created => "created",
        PartitionElectionReason::InSync => "in_sync",
        PartitionElectionReason::EligibleLeaderReplica => "eligible_leader_replica",
        PartitionElectionReason::LastKnownLeader => "last_known_leader",
        PartitionElectionReason::Preferred => "preferred",
        PartitionElectionReason::Unclean => "unclean",
        PartitionElectionReason::Reassignment => "reassignment",
        PartitionElectionReason::NoneEligible => "none_eligible",
    }
}

fn truncation_reason_name(reason: TruncationReason) -> &'static str {
    match reason {
        TruncationReason::DivergingEpoch => "diverging_epoch",
        TruncationReason::OutOfRange => "out_of_range",
        TruncationReason::Snapshot => "snapshot",
        TruncationReason::Damaged => "damaged",
    }
}
