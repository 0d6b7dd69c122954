//! Keeps the topics of the running demo workload small: deletes its old records with DeleteRecords,
//! and stops its writes to a topic that is large all the same.
//!
//! Invariant: a deletion covers only records that were read directly before it, and that are all
//! the demo's. No position is remembered, and no request is repeated without a new read.
//!
//! Not here: which topics and records are the demo's (`clients/workload/demo/mod.rs`).

use crate::handle::LiveCluster;
use crate::supervisor::Supervisor;
use kafka_protocol::messages::DeleteRecordsRequest;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_admin::Transport;
use kafkarium_command::DEMO_TOPICS;
use kafkarium_engine::controller::configs::topic_config;
use kafkarium_engine::controller::image::{MetadataImage, TopicImage};
use kafkarium_engine::controller::record::ConfigResource;
use kafkarium_engine::io::LogReader;
use kafkarium_engine::observe::{BrokerSnapshot, ReplicaRole, ReplicaStateReport};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::DEMO_RETENTION_CLIENT_ID;
use kafkarium_workload::demo::{self, KEPT_BYTES, SEGMENT_BYTES, TOPIC_BYTES_MAX};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How often the topics are measured.
const MEASURE_INTERVAL: Duration = Duration::from_secs(1);
/// How often old records are deleted.
const DELETE_INTERVAL: Duration = Duration::from_secs(3);
/// How long a leader may take to read records, and how long to delete them.
const LEADER_TIMEOUT_MS: u16 = 2_000;
/// From this size on, a partition loses about one segment, as it would by `retention.bytes`.
const DELETE_FROM_BYTES: u64 = KEPT_BYTES + SEGMENT_BYTES;

/// Measures the topics and deletes old records when that is due.
#[derive(Default)]
pub(super) struct DemoRetention {
    measured_at: Option<Instant>,
    deleted_at: Option<Instant>,
    /// The topics whose size has been reported, so at most those of the demo.
    reported: BTreeSet<String>,
    worker: Option<JoinHandle<()>>,
}

impl DemoRetention {
    /// Begins the work that is due. That has its own thread, because it waits for brokers.
    pub(super) fn on_tick(&mut self, supervisor: &Arc<Supervisor>) {
        let is_busy = self.worker.as_ref().is_some_and(|thread| !thread.is_finished());
        if is_busy || !supervisor.workload.is_demo_running() {
            return;
        }

        let is_due =
            |last: Option<Instant>, interval| last.is_none_or(|at| at.elapsed() >= interval);
        if let Some(full_topics) = supervisor.workload.full_demo_topics() {
            self.report(full_topics, supervisor);
            if !is_due(self.measured_at, MEASURE_INTERVAL) {
                return;
            }
        }

        self.measured_at = Some(Instant::now());
        let deletes = is_due(self.deleted_at, DELETE_INTERVAL);
        if deletes {
            self.deleted_at = self.measured_at;
        }

        let cluster = LiveCluster { inner: Arc::clone(supervisor), caller: Default::default() };
        let work = move || cluster.keep_demo_topics_small(deletes);
        // Without a thread, a later tick tries again.
        self.worker = std::thread::Builder::new().name("demo-retention".into()).spawn(work).ok();
    }

    /// Reports each full topic once.
    fn report(&mut self, full_topics: BTreeSet<String>, supervisor: &Supervisor) {
        let megabytes = TOPIC_BYTES_MAX / 1_000_000;
        for name in full_topics {
            if self.reported.insert(name.clone()) {
                supervisor.host.advise(
                    format!("{name}: no demo records above {megabytes} MB"),
                    format!(
                        "{name} has reached {megabytes} MB, so the demo writes no more to it until \
                         it is smaller; `topic empty {name}` deletes all of its records"
                    ),
                );
            }
        }
    }
}

impl LiveCluster {
    /// Lets the demo write only to those of its topics that are small, and with `deletes` deletes
    /// its old records.
    fn keep_demo_topics_small(&self, deletes: bool) {
        let Some(image) = self.fetch_newest_image() else { return };
        let topics =
            Vec::from_iter(DEMO_TOPICS.iter().filter_map(|(name, _)| image.topic_by_name(name)));
        let partitions = topics.iter().flat_map(|topic| {
            topic.partitions.keys().map(|number| PartitionId::new(topic.id, *number))
        });
        let snapshots = self.fetch_partition_snapshots(partitions.collect());

        let workload = &self.inner.workload;
        let earlier = workload.full_demo_topics();
        if earlier.is_none() && snapshots.len() < self.serving_brokers().len() {
            // The demo waits for its first measurement, which a busy broker must not falsify.
            return;
        }

        let mut full_topics = BTreeSet::new();
        for topic in &topics {
            let was_full = earlier.as_ref().is_some_and(|earlier| earlier.contains(&topic.name));
            if is_full(topic, &snapshots).unwrap_or(was_full) {
                full_topics.insert(topic.name.clone());
            }
        }
        workload.set_full_demo_topics(full_topics);

        if deletes {
            for snapshot in &snapshots {
                // After a failure, the other partitions of this broker wait for the next time too.
                let _ = self.delete_old_demo_records(snapshot, &image);
            }
        }
    }

    /// Deletes old records in the partitions that a broker leads. `None`: it does not answer.
    fn delete_old_demo_records(
        &self,
        leader: &BrokerSnapshot,
        image: &MetadataImage,
    ) -> Option<()> {
        for replica in &leader.replicas {
            let Some(topic) = image.topics.get(&replica.partition.topic) else { continue };
            let is_large = replica.size_bytes >= DELETE_FROM_BYTES;
            if replica.role != ReplicaRole::Leader || !is_large || !self.may_delete_in(topic, image)
            {
                continue;
            }

            // One batch shows whether the oldest record is another client's, which may stay so.
            let find_end = |bytes| self.find_demo_records_end(leader.broker, topic, replica, bytes);
            if find_end(0).is_none() {
                continue;
            }

            // Connecting can take long, so it does not come between a read and its deletion.
            let config = self.inner.own_client_config(&self.inner.internal_bootstrap_servers());
            let client_id = DEMO_RETENTION_CLIENT_ID.to_owned();
            let config = ConnectionConfig { client_id, ..config.ok()? };
            let mut transport = TcpTransport::from_config(config).ok()?;
            transport.connect().ok()?;
            for _ in 0..(replica.size_bytes - KEPT_BYTES) / SEGMENT_BYTES {
                let Some(end) = find_end(SEGMENT_BYTES) else { break };
                let request = delete_records_request(topic, replica.partition, end);
                let (_, result) =
                    transport.send_all_best_effort(vec![(leader.broker, request)]).pop()?;
                if !is_deleted(&result.ok()?) {
                    break;
                }
            }
        }
        Some(())
    }

    /// Whether a topic is the demo's, and its user has not decided what it keeps.
    fn may_delete_in(&self, topic: &TopicImage, image: &MetadataImage) -> bool {
        let own = image.configs.get(&ConfigResource::Topic(topic.name.clone()));
        own.is_some_and(demo::deletes_old_records)
            && topic_config(image, &self.inner.config, &topic.name).cleanup_delete
    }

    /// Reads at most so many bytes, but at least a batch, from the start of a large log. Returns
    /// the offset after the demo's records there; `None` if there are none, or they cannot be read.
    fn find_demo_records_end(
        &self,
        leader: BrokerId,
        topic: &TopicImage,
        replica: &ReplicaStateReport,
        max_bytes: u64,
    ) -> Option<i64> {
        let partition = replica.partition;
        let max_bytes = usize::try_from(max_bytes).ok()?;
        let reply = self.inner.inspect_broker(leader, move |broker, store| {
            let log = broker.replica_manager().partition_log(partition)?;
            if log.size_bytes() < DELETE_FROM_BYTES {
                return None;
            }
            Some((log.start_offset(), store.read(log.id(), log.start_offset(), max_bytes).ok()?))
        })?;

        let timeout = Duration::from_millis(LEADER_TIMEOUT_MS.into());
        let (start, batches) = reply.recv_timeout(timeout).ok()??;
        let end =
            demo::find_own_records_end(&topic.name, start, &batches).min(replica.high_watermark);
        (end > start).then_some(end)
    }
}

/// Whether a topic is too large for further records of the demo. `None` if that depends on a
/// partition whose brokers do not answer.
fn is_full(topic: &TopicImage, snapshots: &[BrokerSnapshot]) -> Option<bool> {
    let replicas = snapshots.iter().flat_map(|snapshot| &snapshot.replicas);
    let mut sizes: BTreeMap<PartitionId, u64> = BTreeMap::new();
    for replica in replicas.filter(|replica| replica.partition.topic == topic.id) {
        let largest = sizes.entry(replica.partition).or_default();
        *largest = replica.size_bytes.max(*largest);
    }

    let is_full = sizes.values().sum::<u64>() >= TOPIC_BYTES_MAX;
    (is_full || sizes.len() == topic.partitions.len()).then_some(is_full)
}

fn delete_records_request(topic: &TopicImage, partition: PartitionId, before: i64) -> Request {
    let partition = DeleteRecordsPartition::default()
        .with_partition_index(partition.partition)
        .with_offset(before);
    let topic = DeleteRecordsTopic::default()
        .with_name(StrBytes::from_string(topic.name.clone()).into())
        .with_partitions(vec![partition]);
    let request = DeleteRecordsRequest::default().with_timeout_ms(LEADER_TIMEOUT_MS.into());
    Request::DeleteRecords(request.with_topics(vec![topic]))
}

fn is_deleted(response: &Response) -> bool {
    let Response::DeleteRecords(response) = response else { return false };
    response.topics.iter().flat_map(|topic| &topic.partitions).all(|one| one.error_code == 0)
}
