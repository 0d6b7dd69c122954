//! A cluster on a small disk: it refuses records in time, and a deletion lets it continue.

use super::crash_points::start;
use crate::support::live::{AckLog, consume, execute_ok, produce};
use crate::support::runner::RunToEnd;
use crate::support::{SimulatedDisk, TIMEOUT, eventually, kafkarium_command};
use kafkarium_config::options::ClusterOptions;
use kafkarium_live::events::format_host_notice;
use kafkarium_live::{BrokerOrHostEvent, LiveBackend, LiveCluster};
use kafkarium_tui::headline::cluster_headline;
use kafkarium_view::{ConsoleBackend, PartitionRowOrder, ViewRequest, WriteRefusal};
use rdkafka::ClientConfig;
use rdkafka::producer::{BaseRecord, Producer, ThreadedProducer};
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

const MB: u64 = 1_000_000;

/// What `serve` would have printed.
fn notices(cluster: &LiveCluster) -> String {
    let notices = cluster.events_after(0).0.into_iter().filter_map(|event| match event.kind {
        BrokerOrHostEvent::Host(event) => format_host_notice(&event),
        BrokerOrHostEvent::Broker(_) => None,
    });
    notices.collect::<Vec<_>>().join("\n")
}

/// Writes to the topic `large` until records are refused.
fn fill_disk(cluster: &LiveCluster) {
    let acked = AckLog::default();
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", cluster.bootstrap_servers()).set("retries", "0");
    let producer: ThreadedProducer<AckLog> =
        config.create_with_context(acked.clone()).expect("a producer");
    let value = vec![7; 100_000];
    for _ in 0..100 {
        for n in 0..20 {
            let record =
                BaseRecord::<str, [u8], _>::with_opaque_to("large", Box::new(n)).payload(&value);
            producer.send(record).map_err(|(error, _)| error).expect("queued");
        }
        producer.flush(TIMEOUT).expect("a result for each");
        if acked.failed_count.load(Ordering::Relaxed) > 0
            && execute_ok(cluster, "status").contains("the disk is full")
        {
            return;
        }
    }
    panic!("the disk has taken 200 MB");
}

#[test]
fn a_full_disk_refuses_records_until_a_topic_is_deleted() {
    let temporary = tempfile::tempdir().expect("a folder");
    let folder = temporary.path().canonicalize().expect("a path");
    let _disk = SimulatedDisk::new(&folder, 100 * MB);
    let cluster = start(&folder, &ClusterOptions::default(), "the start");
    let mut console = LiveBackend::open(&cluster).expect("a thread");
    produce(&cluster, "orders", 100);
    execute_ok(&cluster, "topic create large");
    fill_disk(&cluster);

    let is_named = |console: &mut LiveBackend| {
        cluster_headline(&console.view(&ViewRequest::default())).chip == "DISK FULL"
    };
    eventually("the headline", || is_named(&mut console).then_some(()));
    for sort in [PartitionRowOrder::Topic, PartitionRowOrder::Name] {
        let opened = Some(BTreeSet::new());
        let request = ViewRequest { sort, opened, ..ViewRequest::default() };
        eventually("the mark of a row", || {
            let view = console.view(&request);
            view.rows
                .rows
                .iter()
                .any(|row| row.refusal == Some(WriteRefusal::DiskFull))
                .then_some(())
        });
    }
    eventually("the notice", || {
        notices(&cluster).contains("the disk is full: broker ").then_some(())
    });
    let status = kafkarium_command(&folder)
        .args(["status", "-b", &cluster.bootstrap_servers()])
        .run_to_end();
    let text = &status.stdout;
    assert!(text.contains("the disk is full"), "{text}");
    assert_eq!(status.code, Some(1));
    assert_eq!(consume(&cluster, "orders", 1, 100).len(), 100);

    execute_ok(&cluster, "topic delete large");
    produce(&cluster, "orders", 100);
    assert_eq!(consume(&cluster, "orders", 1, 200).len(), 200);
    eventually("another headline", || (!is_named(&mut console)).then_some(()));
    assert!(!notices(&cluster).contains("crashed"), "{}", notices(&cluster));
}

#[test]
fn a_cluster_starts_on_a_disk_that_another_program_has_filled() {
    let temporary = tempfile::tempdir().expect("a folder");
    let folder = temporary.path().canonicalize().expect("a path");
    let disk = SimulatedDisk::new(&folder, 200 * MB);
    let cluster = start(&folder, &ClusterOptions::default(), "the first start");
    produce(&cluster, "orders", 100);
    produce(&cluster, "payments", 100);
    cluster.shut_down();
    drop(cluster);

    disk.leave_free(0);
    let cluster = start(&folder, &ClusterOptions::default(), "the start without space");
    assert!(execute_ok(&cluster, "status").contains("the disk is full"));
    execute_ok(&cluster, "topic delete payments");
    assert_eq!(consume(&cluster, "orders", 1, 100).len(), 100);
    disk.leave_free(100 * MB);
    produce(&cluster, "orders", 1);
    assert!(!notices(&cluster).contains("crashed"), "{}", notices(&cluster));
}

#[test]
fn a_start_completes_the_reserve_file_as_soon_as_there_is_room() {
    let temporary = tempfile::tempdir().expect("a folder");
    let folder = temporary.path().canonicalize().expect("a path");
    let disk = SimulatedDisk::new(&folder, 200 * MB);
    start(&folder, &ClusterOptions::default(), "the first start").shut_down();

    // An allocation that has failed leaves an empty file.
    let reserve = folder.join("kafkarium.reserve");
    std::fs::write(&reserve, "").expect("written");
    disk.leave_free(90 * MB);
    let cluster = start(&folder, &ClusterOptions::default(), "the second start");
    eventually("the reserve", || (reserve.metadata().ok()?.len() > 10 * MB).then_some(()));
    produce(&cluster, "orders", 1);
}
