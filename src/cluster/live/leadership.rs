//! Restores the preferred leaders after the whole cluster was stopped: the first broker that is
//! back leads all partitions. Kafka waits for its next check of imbalance, every five minutes
//! (`leader.imbalance.check.interval.seconds`).
//!
//! Invariant: each partition is restored on its own, and only once.
//!
//! Not here: a single broker that restarts. Then the leaders stay, as in Kafka, until
//! `elect preferred` or the next check.

use crate::handle::LiveCluster;
use crate::history::{BrokerOrHostEvent, HostHistoryEvent};
use crate::mailbox::PriorityMailboxMessage;
use crate::supervisor::Supervisor;
use kafkarium_cluster::execute::HostClients;
use kafkarium_command::values::PartitionArg;
use kafkarium_command::{Command, ElectCommand};
use kafkarium_engine::broker::Broker;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_storage::BrokerStore;
use std::collections::BTreeSet;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How long a start waits for the preferred leaders.
const START_TIMEOUT: Duration = Duration::from_secs(2);
/// A replica that is not in sync after this long is left to the user.
const RESTORE_TIMEOUT: Duration = Duration::from_secs(30);
/// How often the metadata is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The same while a caller waits for it.
const FAST_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// If no partition gets a leader for this long, the others have no replica that could lead.
const SETTLED_AFTER: Duration = Duration::from_millis(250);
/// A broker that does not answer in this time is busy with something long.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
/// The most partitions in one request: the controller decides it in one step, and also has to
/// process heartbeats.
const ELECTION_BATCH_SIZE: usize = 500;

impl LiveCluster {
    /// Waits until every partition has a leader, or no more of them get one. Where there are
    /// thousands that takes a moment longer than [`LiveCluster::wait_ready`].
    pub fn wait_for_leaders(&self) {
        let count = || {
            let broker = self.serving_brokers().first().copied();
            broker.and_then(|id| self.query_metadata(id, count_leaderless)).unwrap_or(0)
        };
        let mut leaderless = count();
        let mut last_progress = Instant::now();
        while leaderless > 0 && last_progress.elapsed() < SETTLED_AFTER {
            // Each new leader is an event. Checking all partitions after each one would slow the
            // brokers down.
            std::thread::sleep(FAST_POLL_INTERVAL);
            let current = count();
            if current < leaderless {
                leaderless = current;
                last_progress = Instant::now();
            }
        }
    }

    /// The brokers that serve clients.
    pub(super) fn serving_brokers(&self) -> Vec<BrokerId> {
        let slots = self.inner.lock_brokers();
        let serving =
            slots.iter().filter(|(_, slot)| slot.status.is_serving() && slot.address.is_some());
        serving.map(|(id, _)| *id).collect()
    }

    /// Reads the metadata of a broker. `None`: it does not answer. This costs far less than a
    /// snapshot.
    fn query_metadata<T: Send + 'static>(
        &self,
        id: BrokerId,
        query: impl FnOnce(&MetadataImage) -> T + Send + 'static,
    ) -> Option<T> {
        let (reply, response) = channel();
        let respond = move |broker: &Broker, _: &BrokerStore| {
            // The caller may have given up.
            drop(reply.send(query(broker.metadata_image())));
        };
        let mailbox = Arc::clone(&self.inner.lock_brokers().get(&id)?.mailbox);

        if !mailbox.send_control(PriorityMailboxMessage::Inspect(Box::new(respond))) {
            return None;
        }
        response.recv_timeout(RESPONSE_TIMEOUT).ok()
    }

    /// Gives each partition of a cluster that has just started to its preferred leader, as soon as
    /// that is in sync. It does nothing while time is paused, and gives up once a broker has ended.
    ///
    /// Waits for up to two seconds, until every broker knows these leaders. Returns the thread that
    /// restores the rest, which keeps no handle of the cluster.
    pub fn restore_preferred_leaders(&self) -> Option<JoinHandle<()>> {
        let (events, _) = self.events_after(0);
        let (settled, on_settled) = channel();
        let restore = PreferredLeaderRestore {
            supervisor: Arc::downgrade(&self.inner),
            last_event: events.last().map_or(0, |event| event.number),
            pending: None,
            settled: Some(settled),
        };

        // Without a thread, the controller's periodic check does it later.
        let thread = std::thread::Builder::new().name("leadership".to_owned());
        let thread = thread.spawn(move || restore.run()).ok();
        let _ = on_settled.recv_timeout(START_TIMEOUT);
        thread
    }

    /// Whether a broker has ended since the event `last_seen`, which is updated.
    fn poll_broker_ended(&self, last_seen: &mut u64) -> bool {
        let (events, _) = self.events_after(*last_seen);
        *last_seen = events.last().map_or(*last_seen, |event| event.number);
        events.iter().any(|event| {
            matches!(event.kind, BrokerOrHostEvent::Host(HostHistoryEvent::BrokerEnded { .. }))
        })
    }

    /// Asks the controller to elect the preferred leaders of partitions. The metadata shows the
    /// result.
    fn request_preferred_election(&self, partitions: &[PartitionArg]) {
        for batch in partitions.chunks(ELECTION_BATCH_SIZE) {
            let mut host = self.clone();
            let Ok(mut transport) = host.new_transport() else { return };
            let command = Command::Elect(ElectCommand::Preferred { partitions: batch.to_vec() });
            drop(kafkarium_admin::run(&command, &mut *transport));
        }
    }

    /// Whether all serving brokers have metadata that the start no longer changes.
    fn is_start_settled(&self) -> bool {
        let serving = self.serving_brokers();
        serving.iter().all(|id| {
            let serving = serving.clone();
            let is_settled = move |image: &MetadataImage| {
                are_unfenced(image, &serving)
                    && image.partitions().all(|(_, _, state)| is_partition_settled(state, &serving))
            };
            self.query_metadata(*id, is_settled) == Some(true)
        })
    }
}

/// The state of the thread that restores the preferred leaders.
struct PreferredLeaderRestore {
    supervisor: Weak<Supervisor>,
    /// The last event that was checked for the end of a broker.
    last_event: u64,
    /// The partitions that have not had their preferred leader yet; `None` before the first check.
    pending: Option<BTreeSet<PartitionId>>,
    /// The start waits until this is dropped.
    settled: Option<Sender<()>>,
}

impl PreferredLeaderRestore {
    fn run(mut self) {
        let started = Instant::now();
        let to_handle = |inner| LiveCluster { inner, caller: Default::default() };
        while let Some(cluster) = self.supervisor.upgrade().map(to_handle)
            && started.elapsed() < RESTORE_TIMEOUT
            && !cluster.poll_broker_ended(&mut self.last_event)
        {
            self.elect_pending(&cluster);
            self.settled
                .take_if(|_| started.elapsed() >= START_TIMEOUT || cluster.is_start_settled());
            // A handle that is kept during the sleep would delay the end of the cluster.
            drop(cluster);

            if self.settled.is_some() {
                std::thread::sleep(FAST_POLL_INTERVAL);
            } else if self.pending.as_ref().is_some_and(BTreeSet::is_empty) {
                return;
            } else {
                std::thread::sleep(POLL_INTERVAL);
            }
        }
    }

    /// Updates the pending partitions, and elects their preferred leaders where those are in sync.
    fn elect_pending(&mut self, cluster: &LiveCluster) {
        let serving = cluster.serving_brokers();
        let Some(&broker) = serving.first() else { return };
        // Older metadata may still have the leaders from before the stop.
        let query = move |image: &MetadataImage| {
            are_unfenced(image, &serving).then(|| imbalanced_partitions(image))
        };
        let Some(mut imbalanced) = cluster.query_metadata(broker, query).flatten() else { return };

        if let Some(pending) = &self.pending {
            imbalanced.retain(|partition| pending.contains(&partition.id));
        }
        self.pending = Some(imbalanced.iter().map(|partition| partition.id).collect());

        if !cluster.inner.host.clock.is_paused() {
            let electable = imbalanced.into_iter().filter(|partition| partition.is_electable);
            let names: Vec<PartitionArg> = electable.map(|partition| partition.name).collect();
            cluster.request_preferred_election(&names);
        }
    }
}

/// A partition without its preferred leader.
struct ImbalancedPartition {
    id: PartitionId,
    name: PartitionArg,
    /// Whether its preferred leader is in sync.
    is_electable: bool,
}

fn count_leaderless(image: &MetadataImage) -> usize {
    image.partitions().filter(|(_, _, state)| state.leader.is_none()).count()
}

fn are_unfenced(image: &MetadataImage, brokers: &[BrokerId]) -> bool {
    brokers.iter().all(|id| image.brokers.get(id).is_some_and(|broker| !broker.fenced))
}

/// Whether a start has nothing to wait for in a partition. It does not wait for a broker that is
/// down, or for a replica that a reassignment adds.
fn is_partition_settled(state: &PartitionState, serving: &[BrokerId]) -> bool {
    let is_awaited = |id: &BrokerId| serving.contains(id) && !state.adding.contains(id);
    let lacks_replica = state.replicas.iter().any(|id| is_awaited(id) && !state.isr.contains(id));
    let lacks_leader = state
        .replicas
        .first()
        .is_some_and(|id| state.isr.contains(id) && state.leader != Some(*id));
    !lacks_replica && !lacks_leader
}

fn imbalanced_partitions(image: &MetadataImage) -> Vec<ImbalancedPartition> {
    let others =
        image.partitions().filter(|(_, _, state)| state.leader != state.replicas.first().copied());
    others
        .map(|(id, topic, state)| ImbalancedPartition {
            id,
            name: PartitionArg { topic: topic.name.clone(), partition: id.partition },
            is_electable: state.replicas.first().is_some_and(|first| state.isr.contains(first)),
        })
        .collect()
}
