//! A cluster is killed after each call that changes its data folder. It starts at the first try,
//! reports no damage, and has every acknowledged record.

use crate::crash_points::{is_exhaustive, record_crash_points, sample_crash_points};
use crate::support::live::{consume, execute_ok, produce};
use crate::support::{TIMEOUT, eventually, on_all_cores, open_data_dir, spawn_live_cluster};
use kafka_protocol::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};
use kafka_protocol::messages::{AlterReplicaLogDirsRequest, TopicName};
use kafkarium_admin::Transport;
use kafkarium_client::DestinationBroker;
use kafkarium_config::options::{ClusterOptions, ExtraListenerOptions};
use kafkarium_engine::observe::EventKind;
use kafkarium_live::{BrokerOrHostEvent, LiveCluster};
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_protocol::codec::Request;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Starts a cluster, and waits until it is ready. `what` names the crash point.
pub fn start(folder: &Path, options: &ClusterOptions, what: &str) -> LiveCluster {
    let cluster = spawn_live_cluster(folder, options.clone())
        .unwrap_or_else(|error| panic!("{what}: {error}"));
    assert_eq!(cluster.wait_ready(TIMEOUT), Ok(()), "{what}");
    cluster
}

fn has_event(cluster: &LiveCluster, is_wanted: impl Fn(&EventKind) -> bool) -> bool {
    cluster
        .events_after(0)
        .0
        .iter()
        .any(|event| matches!(&event.kind, BrokerOrHostEvent::Broker(kind) if is_wanted(kind)))
}

/// Whether a broker has reported damage since the start.
pub fn reports_damage(cluster: &LiveCluster) -> bool {
    has_event(cluster, |kind| {
        matches!(kind, EventKind::LogDamaged { .. } | EventKind::StoreDamaged { .. })
    })
}

/// Moves the replica of `orders-0` on broker 1 to its second log directory.
fn move_replica(cluster: &LiveCluster) {
    let topic = AlterReplicaLogDirTopic::default()
        .with_name(TopicName("orders".into()))
        .with_partitions(vec![0]);
    let dir = AlterReplicaLogDir::default()
        .with_path("/kafkarium/broker-1/log-dir-2".into())
        .with_topics(vec![topic]);
    let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![dir]);
    let servers = cluster.bootstrap_servers();
    let mut remote =
        TcpTransport::new(servers.split(',').next().expect("broker 1"), "test").expect("a runtime");
    remote.send(DestinationBroker::Any, Request::AlterReplicaLogDirs(request)).expect("a response");
    eventually("the move", || {
        has_event(cluster, |kind| matches!(kind, EventKind::LogDirChanged { .. })).then_some(())
    });
}

/// A first start, a second one with more log directories, a move between them, and a replaced disk
/// if there are other brokers.
fn run_workload(folder: &Path, options: &ClusterOptions, acknowledged: &AtomicUsize) {
    let write = |cluster: &LiveCluster| {
        produce(cluster, "orders", 20);
        acknowledged.fetch_add(20, Ordering::SeqCst);
    };
    let cluster = start(folder, options, "the first start");
    execute_ok(&cluster, "topic create orders --partitions 1");
    write(&cluster);
    cluster.shut_down();
    drop(cluster);
    let cluster =
        start(folder, &ClusterOptions { log_dirs: Some(2), ..options.clone() }, "the second start");
    write(&cluster);
    move_replica(&cluster);
    write(&cluster);
    if options.brokers > 1 {
        for line in ["kill 2", "wipe 2", "start 2", "wait under-replicated = 0 --within 60s"] {
            execute_ok(&cluster, line);
        }
    }
    cluster.shut_down();
}

#[test]
fn a_cluster_starts_after_a_kill_at_any_change_of_its_folder() {
    let listeners = vec![ExtraListenerOptions::sasl_ssl(None, 0)];
    let secure =
        ClusterOptions { brokers: 1, is_secure: true, listeners, ..ClusterOptions::default() };
    for options in [secure].into_iter().chain(is_exhaustive().then(ClusterOptions::default)) {
        let folder = tempfile::tempdir().expect("a folder");
        let folder = folder.path().canonicalize().expect("a path");
        let points = sample_crash_points(
            record_crash_points(&folder, |acknowledged| {
                run_workload(&folder, &options, acknowledged)
            }),
            12,
        );
        on_all_cores(&points, |point| {
            let folder = point.restore();
            let cluster = start(folder.path(), &options, &point.name);
            if point.acknowledged > 0 {
                let read = consume(&cluster, "orders", 1, point.acknowledged);
                let is_in_order =
                    (0..).zip(&read).all(|(offset, read)| *read == (0, offset, offset as u64 % 20));
                assert!(
                    is_in_order && read.len() >= point.acknowledged,
                    "{}: {read:?}",
                    point.name
                );
            }
            cluster.shut_down();
            assert!(!reports_damage(&cluster), "{}", point.name);
        });
        println!("a cluster of {} starts from {} crash points", options.brokers, points.len());
    }
}

#[test]
fn a_reset_deletes_everything_or_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path().canonicalize().expect("a path");
    start(&folder, &ClusterOptions::default(), "the first start").shut_down();
    for point in record_crash_points(&folder, |_| {
        open_data_dir(&folder).expect("opens").reset().expect("reset")
    }) {
        let folder = point.restore();
        drop(open_data_dir(folder.path()).expect(&point.name));
        let left = ["cluster.json", "cluster.json.copy", "broker-1", "broker-2", "broker-3"];
        let left = left.map(|name| folder.path().join(name).exists());
        assert!(left == [true; 5] || left == [false; 5], "{}: {left:?}", point.name);
    }
}

#[test]
fn a_start_repairs_the_copies_of_the_json_files() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ClusterOptions { brokers: 1, ..ClusterOptions::default() };
    start(folder.path(), &options, "the first start").shut_down();
    let names = ["kafkarium.json", "cluster.json"];
    let copy = |name| folder.path().join(format!("{name}.copy"));
    names.iter().for_each(|name| std::fs::write(copy(name), "outdated").expect("written"));
    start(folder.path(), &options, "the second start").shut_down();
    for name in &names {
        assert_eq!(
            std::fs::read(copy(name)).ok(),
            std::fs::read(folder.path().join(name)).ok(),
            "{name}"
        );
    }
}
