//! Keeps the size limit of the demo workload's topics away from the records of other clients. The
//! first such record removes the limit, and from then on the demo stops writing to a large topic.
//!
//! Invariant: the limit deletes no record of another client, also while the demo does not run. Its
//! Produce request waits until the broker's metadata has no limit. If no controller answers, only
//! so much passes that the limit cannot reach it.
//!
//! Not here: the limit itself (`clients/workload/demo/mod.rs`).

use crate::handle::LiveCluster;
use crate::supervisor::Supervisor;
use kafka_protocol::messages::ProduceRequest;
use kafka_protocol::messages::produce_request::TopicProduceData;
use kafkarium_command::{Command, ConfigCommand, ConfigResourceArg, DEMO_TOPICS};
use kafkarium_engine::controller::image::{MetadataImage, TopicImage};
use kafkarium_engine::controller::record::ConfigResource;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use kafkarium_protocol::records;
use kafkarium_view::ledger::TAG_HEADER;
use kafkarium_view::{OWN_CLIENT_ID, is_own_client_id};
use kafkarium_workload::demo::{self, SIZE_LIMIT_CONFIG, UNLIMITED_TOPIC_BYTES_MAX};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How long small writes wait for the removal. Brokers accept records without a controller, too.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// How many bytes may pass after that: far fewer than the limit keeps of one partition.
const PASSED_BYTES_MAX: usize = 1_000_000;
/// How often the topics are measured while the demo runs.
const MEASURE_INTERVAL: Duration = Duration::from_secs(1);

/// A topic to which another client has written while it had the limit.
#[derive(Debug)]
struct SharedTopic {
    id: TopicId,
    first_write_at: Instant,
    /// The bytes that were not held back.
    passed_bytes: usize,
    /// Whether a broker has seen the limit since it was last removed.
    needs_removal: bool,
    is_announced: bool,
}

/// Decides which Produce requests wait for the removal of the limit. All brokers share it.
#[derive(Debug, Default)]
pub(crate) struct DemoLimitGate {
    /// By name, so at most the topics of the demo.
    topics: Mutex<BTreeMap<String, SharedTopic>>,
    /// Whether a request has had to wait since the brokers last offered theirs again.
    has_waiting_requests: AtomicBool,
}

impl DemoLimitGate {
    fn lock_topics(&self) -> MutexGuard<'_, BTreeMap<String, SharedTopic>> {
        self.topics.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a request has to wait at a broker with this metadata. The broker offers it again at
    /// the next [`LiveCluster::retry_held_requests`].
    pub(crate) fn must_wait(
        &self,
        client_id: Option<&str>,
        request: &ProduceRequest,
        image: &MetadataImage,
    ) -> bool {
        let mut must_wait = false;
        for data in &request.topic_data {
            let by_id = || image.topics.get(&TopicId(data.topic_id));
            let Some(topic) = image.topic_by_name(&data.name).or_else(by_id) else { continue };
            if has_size_limit(image, &topic.name) && !is_of_load(client_id, data) {
                let batches = data.partition_data.iter().filter_map(|part| part.records.as_ref());
                must_wait |= !self.admit(topic, batches.map(|bytes| bytes.len()).sum());
            }
        }

        if must_wait {
            self.has_waiting_requests.store(true, Ordering::Release);
        }
        must_wait
    }

    /// Notes a write of another client to a topic with the limit. Returns whether it may pass.
    fn admit(&self, topic: &TopicImage, bytes: usize) -> bool {
        let mut topics = self.lock_topics();
        topics.retain(|name, shared| *name != topic.name || shared.id == topic.id);
        let shared = topics.entry(topic.name.clone()).or_insert_with(|| SharedTopic {
            id: topic.id,
            first_write_at: Instant::now(),
            passed_bytes: 0,
            needs_removal: true,
            is_announced: false,
        });
        shared.needs_removal = true;

        let may_pass = shared.first_write_at.elapsed() >= WAIT_MAX
            && shared.passed_bytes + bytes <= PASSED_BYTES_MAX;
        if may_pass {
            shared.passed_bytes += bytes;
        }
        may_pass
    }

    /// The topics whose limit has to be removed.
    fn pending_removals(&self) -> Vec<(String, TopicId)> {
        let topics = self.lock_topics();
        let pending = topics.iter().filter(|(_, shared)| shared.needs_removal);
        pending.map(|(name, shared)| (name.clone(), shared.id)).collect()
    }

    /// Notes that a topic has no limit any more. Returns whether that is new.
    fn complete_removal(&self, name: &str, id: TopicId) -> bool {
        let mut topics = self.lock_topics();
        let Some(shared) = topics.get_mut(name).filter(|shared| shared.id == id) else {
            return false;
        };
        shared.needs_removal = false;
        !std::mem::replace(&mut shared.is_announced, true)
    }
}

/// Whether a topic is one of the demo's, and has the demo's limit.
fn has_size_limit(image: &MetadataImage, name: &str) -> bool {
    if !DEMO_TOPICS.iter().any(|(own, _)| *own == name) {
        return false;
    }
    let Some(configs) = image.configs.get(&ConfigResource::Topic(name.to_owned())) else {
        return false;
    };
    demo::has_size_limit(|key, value| configs.get(key).is_some_and(|own| own == value))
}

/// Whether records come from the demo or a background load. Neither sign is enough alone: `copy`
/// passes the tags of a load on, and a user may choose a client id like ours.
fn is_of_load(client_id: Option<&str>, data: &TopicProduceData) -> bool {
    let first_record = || {
        let batch = Batch::parse_single(data.partition_data.first()?.records.as_ref()?).ok()?;
        records::iter_records(&batch).ok()?.next()?.ok()
    };
    client_id.is_some_and(|id| is_own_client_id(id) && id != OWN_CLIENT_ID)
        && first_record()
            .is_some_and(|record| record.headers.iter().any(|(name, _)| name == TAG_HEADER))
}

/// Removes limits and measures the topics when that is due.
#[derive(Default)]
pub(super) struct DemoLimitUpkeep {
    measured_at: Option<Instant>,
    worker: Option<JoinHandle<()>>,
}

impl DemoLimitUpkeep {
    /// Begins the work that is due. That has its own thread, because it waits for brokers.
    pub(super) fn on_tick(&mut self, supervisor: &Arc<Supervisor>) {
        let cluster = LiveCluster { inner: Arc::clone(supervisor), caller: Default::default() };
        let gate = &supervisor.host.demo_limit;
        if gate.has_waiting_requests.swap(false, Ordering::AcqRel) {
            cluster.retry_held_requests();
        }
        if self.worker.as_ref().is_some_and(|thread| !thread.is_finished()) {
            return;
        }

        let removals = gate.pending_removals();
        let is_outdated = self.measured_at.is_none_or(|at| at.elapsed() >= MEASURE_INTERVAL)
            || supervisor.workload.full_demo_topics().is_none();
        let must_measure = is_outdated && supervisor.workload.is_demo_running();
        if must_measure {
            self.measured_at = Some(Instant::now());
        } else if removals.is_empty() {
            return;
        }

        let work = move || {
            for (name, id) in removals {
                cluster.remove_demo_limit(&name, id);
            }
            if must_measure {
                cluster.measure_demo_topics();
            }
        };
        // Without a thread, the next tick tries again.
        self.worker = std::thread::Builder::new().name("demo-limit".into()).spawn(work).ok();
    }
}

impl LiveCluster {
    /// Removes the limit of a topic unless its user has changed it, and reports that once. After a
    /// failure the removal stays pending.
    fn remove_demo_limit(&self, name: &str, id: TopicId) {
        let host = &self.inner.host;
        let Some(image) = self.fetch_newest_image() else { return };
        if !image.topics.contains_key(&id) {
            host.demo_limit.complete_removal(name, id);
            return;
        }

        if has_size_limit(&image, name) {
            let removal = Command::Config(ConfigCommand::Alter {
                entity: ConfigResourceArg::Topic(name.to_owned()),
                set: Vec::new(),
                delete: vec![SIZE_LIMIT_CONFIG.to_owned()],
            });
            let Ok(mut transport) =
                TcpTransport::new(&self.internal_bootstrap_servers(), OWN_CLIENT_ID)
            else {
                return;
            };
            let reply = kafkarium_admin::run(&removal, &mut transport);
            if !reply.is_some_and(|reply| reply.is_success()) {
                return;
            }
        }

        if host.demo_limit.complete_removal(name, id) {
            let megabytes = UNLIMITED_TOPIC_BYTES_MAX / 1_000_000;
            host.advise(
                format!("{name}: size limit removed"),
                format!(
                    "another client has written to {name}, so the demo has removed its size limit \
                     ({SIZE_LIMIT_CONFIG}), and writes there only while the topic is below \
                     {megabytes} MB"
                ),
            );
        }
    }

    /// Lets the demo write only to those of its topics that have its limit, or are small.
    fn measure_demo_topics(&self) {
        let Some(image) = self.fetch_newest_image() else { return };
        let workload = &self.inner.workload;
        let earlier = workload.full_demo_topics();

        let is_full = |name: &String| match image.topic_by_name(name) {
            Some(topic) if !has_size_limit(&image, name) => {
                let was_full = earlier.as_ref().is_none_or(|earlier| earlier.contains(name));
                self.is_too_large_for_demo(topic).unwrap_or(was_full)
            }
            _ => false,
        };
        let names = DEMO_TOPICS.iter().map(|(name, _)| (*name).to_owned());
        workload.set_full_demo_topics(names.filter(is_full).collect());
    }

    /// `None` if that depends on a partition whose brokers do not answer.
    fn is_too_large_for_demo(&self, topic: &TopicImage) -> Option<bool> {
        let ids = topic.partitions.keys().map(|number| PartitionId::new(topic.id, *number));
        let snapshots = self.fetch_partition_snapshots(ids.collect());

        let mut sizes: BTreeMap<PartitionId, u64> = BTreeMap::new();
        for replica in snapshots.iter().flat_map(|snapshot| &snapshot.replicas) {
            let largest = sizes.entry(replica.partition).or_default();
            *largest = replica.size_bytes.max(*largest);
        }

        let is_full = sizes.values().sum::<u64>() >= UNLIMITED_TOPIC_BYTES_MAX;
        (is_full || sizes.len() == topic.partitions.len()).then_some(is_full)
    }
}
