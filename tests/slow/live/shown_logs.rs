//! After a series of faults on real brokers, the console's rows and details agree with the logs,
//! whatever it has shown before. The simulator's rule cannot cover this, because a live host gets
//! reports and events at other moments, and reads a dead broker's logs in another way.

use crate::support::eventually;
use crate::support::live::{execute_ok, reply_data, start};
use kafkarium_config::options::Durability;
use kafkarium_engine::observe::EventKind;
use kafkarium_live::{BrokerOrHostEvent, LiveBackend, LiveCluster};
use kafkarium_view::{
    ConsoleBackend, PartitionDetailRequest, PartitionName, PartitionRowOrder, ViewRequest,
};
use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ReplicaValues {
    log_end: i64,
    lag: u64,
    to_truncate: u64,
}

/// The leader epoch of each record in a replica of `xray`.
fn record_epochs(replica: &Value) -> Option<Vec<i64>> {
    let epochs = replica["leader_epochs"].as_array()?;
    let epoch_at =
        |offset| epochs.iter().rfind(|epoch| epoch["start_offset"].as_i64() <= Some(offset));
    (0..replica["log_end_offset"].as_i64()?)
        .map(|offset| epoch_at(offset)?["leader_epoch"].as_i64())
        .collect()
}

/// Reads the logs of `t-0`, also from the disks of dead brokers, and compares them with the
/// leader's record by record.
fn values_in_logs(cluster: &LiveCluster) -> Option<BTreeMap<i64, ReplicaValues>> {
    let xray = reply_data(cluster, "xray t-0");
    let replicas = xray["replicas"].as_array()?;
    let of_leader =
        record_epochs(replicas.iter().find(|replica| replica["broker"] == xray["leader"])?)?;

    let values = |replica: &Value| {
        let own = record_epochs(replica)?;
        let shared = own.iter().zip(&of_leader).take_while(|(own, leader)| own == leader).count();
        let values = ReplicaValues {
            log_end: i64::try_from(own.len()).ok()?,
            lag: (of_leader.len() - shared) as u64,
            to_truncate: (own.len() - shared) as u64,
        };
        Some((replica["broker"].as_i64()?, values))
    };
    replicas.iter().map(values).collect()
}

fn rows_request() -> ViewRequest {
    ViewRequest {
        row_count: 10,
        filter: "t-0".to_owned(),
        sort: PartitionRowOrder::Name,
        ..ViewRequest::default()
    }
}

fn detail_request() -> ViewRequest {
    let detail = PartitionDetailRequest { partition: PartitionName::new("t", 0), from: 0, to: 100 };
    ViewRequest { partition_detail: Some(detail), ..ViewRequest::default() }
}

fn values_in_row(console: &mut LiveBackend) -> Option<BTreeMap<i64, ReplicaValues>> {
    let view = console.view(&rows_request());
    let row = view.rows.rows.iter().find(|row| row.name == PartitionName::new("t", 0))?;
    let values = row.replicas.iter().map(|replica| {
        let values = ReplicaValues {
            log_end: replica.log_end?,
            lag: replica.behind,
            to_truncate: replica.to_truncate,
        };
        Some((replica.broker.0.into(), values))
    });
    values.collect()
}

fn values_in_detail(console: &mut LiveBackend) -> Option<BTreeMap<i64, ReplicaValues>> {
    let view = console.view(&detail_request());
    let values = view.partition_detail.as_ref()?.replicas.iter().map(|replica| {
        let log_end = replica.log_end?;
        let to_truncate = replica.diverges_at.map_or(0, |offset| log_end.abs_diff(offset));
        Some((replica.broker.0.into(), ReplicaValues { log_end, lag: replica.behind, to_truncate }))
    });
    values.collect()
}

/// Runs commands under a load, after the console has shown the partition and left it again. Then it
/// checks the values on both screens, heals the cluster, and checks that each broker truncates as
/// many records as were shown. Returns the sum of those.
fn check_series(commands: &[&str]) -> u64 {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    let mut console = LiveBackend::open(&cluster).expect("a thread");
    execute_ok(&cluster, "topic create t --assignment 1:2:3");
    execute_ok(&cluster, "produce t --rate 100/s --acks 1");
    execute_ok(&cluster, "wait high-watermark t-0 > 5 --within 60s");
    eventually("the details", || values_in_detail(&mut console));
    eventually("the row", || values_in_row(&mut console));

    for command in commands {
        execute_ok(&cluster, command);
    }
    execute_ok(&cluster, "produce stop");

    let settled = eventually("a console that agrees with the logs", || {
        let in_logs = values_in_logs(&cluster)?;
        (values_in_row(&mut console)? == in_logs && values_in_detail(&mut console)? == in_logs)
            .then_some(in_logs)
    });

    let seen = cluster.events_after(0).0.len();
    execute_ok(&cluster, "heal");
    execute_ok(&cluster, "wait isr t-0 = 1,2,3 --within 60s");
    let mut truncated: BTreeMap<i64, u64> = settled.keys().map(|broker| (*broker, 0)).collect();
    for event in &cluster.events_after(0).0[seen..] {
        if let BrokerOrHostEvent::Broker(EventKind::Truncated { partition, from, to, .. }) =
            event.kind
            && partition != kafkarium_protocol::ids::PartitionId::METADATA
        {
            *truncated.entry(event.id.broker.0.into()).or_default() += from.abs_diff(to);
        }
    }
    let predicted: BTreeMap<i64, u64> =
        settled.iter().map(|(broker, values)| (*broker, values.to_truncate)).collect();
    assert_eq!(truncated, predicted);
    predicted.values().sum()
}

#[test]
fn a_follower_that_is_killed_after_a_failover_truncates_nothing() {
    let series = [
        "stop 1",
        "wait leader t-0 = 2 --within 60s",
        "start 1",
        "wait isr t-0 = 1,2,3 --within 60s",
        "produce t --count 20",
        "kill 3",
        "wait isr t-0 = 1,2 --within 60s",
    ];
    assert_eq!(check_series(&series), 0);
}

#[test]
fn a_zombie_that_is_killed_truncates_what_was_shown() {
    let series =
        ["link cut 1 2,3", "wait leader t-0 = 2 --within 60s", "kill 1", "produce t --count 20"];
    assert!(check_series(&series) > 0);
}
