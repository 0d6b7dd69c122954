//! Restores the preferred leaders after the whole cluster was stopped: if the brokers stopped one
//! after the other, the last one leads all partitions. Kafka waits for its next check of imbalance,
//! every five minutes (`leader.imbalance.check.interval.seconds`).
//!
//! Not here: a single broker that restarts. Then the leaders stay, as in Kafka, until
//! `elect preferred` or the next check.

use crate::handle::LiveCluster;
use crate::history::{BrokerOrHostEvent, HostHistoryEvent};
use crate::mailbox::PriorityMailboxMessage;
use kafkarium_cluster::execute::ClusterCommandHost;
use kafkarium_command::values::PartitionArg;
use kafkarium_command::{Command, ElectCommand};
use kafkarium_engine::broker::Broker;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_storage::BrokerStore;
use std::sync::mpsc::channel;
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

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
        let count = || self.query_metadata(count_leaderless).unwrap_or(0);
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

    /// Reads the metadata of a broker that serves. `None`: it does not answer. This costs far less
    /// than asking all brokers for snapshots.
    fn query_metadata<T: Send + 'static>(
        &self,
        query: impl FnOnce(&MetadataImage) -> T + Send + 'static,
    ) -> Option<T> {
        let (reply, response) = channel();
        let respond = move |broker: &Broker, _: &BrokerStore| {
            // The caller may have given up.
            drop(reply.send(query(broker.metadata_image())));
        };
        let mailbox = {
            let slots = self.inner.lock_brokers();
            Arc::clone(
                &slots
                    .values()
                    .find(|slot| slot.status.is_serving() && slot.address.is_some())?
                    .mailbox,
            )
        };

        if !mailbox.send_control(PriorityMailboxMessage::Inspect(Box::new(respond))) {
            return None;
        }
        response.recv_timeout(RESPONSE_TIMEOUT).ok()
    }

    /// Restores the preferred leaders of a cluster that has just started, as soon as every replica
    /// is in sync. It does nothing while time is paused, and gives up once a broker has ended.
    /// Returns at once with the thread that does it, which keeps no handle of the cluster.
    pub fn spawn_preferred_leader_restore(&self) -> Option<JoinHandle<()>> {
        let inner = Arc::downgrade(&self.inner);
        let until = Instant::now() + RESTORE_TIMEOUT;
        let (events, _) = self.events_after(0);
        let mut last_seen = events.last().map_or(0, |event| event.number);

        let restore = move || {
            while let Some(cluster) = Weak::upgrade(&inner).map(|inner| LiveCluster { inner })
                && Instant::now() < until
                && !cluster.poll_broker_ended(&mut last_seen)
                && !cluster.try_restore_preferred_leaders()
            {
                // A handle that is kept during the sleep would delay the end of the cluster.
                drop(cluster);
                std::thread::sleep(POLL_INTERVAL);
            }
        };
        // Without a thread, the controller's periodic check does it later.
        std::thread::Builder::new().name("leadership".to_owned()).spawn(restore).ok()
    }

    /// Whether a broker has ended since the event `last_seen`, which is updated.
    fn poll_broker_ended(&self, last_seen: &mut u64) -> bool {
        let (events, _) = self.events_after(*last_seen);
        *last_seen = events.last().map_or(*last_seen, |event| event.number);
        events.iter().any(|event| {
            matches!(event.kind, BrokerOrHostEvent::Host(HostHistoryEvent::BrokerEnded { .. }))
        })
    }

    /// Asks the controller to elect the preferred leaders of partitions. Returns whether it was
    /// asked for all of them.
    fn request_preferred_election(&self, partitions: &[PartitionArg]) -> bool {
        let elect = |partitions: &[PartitionArg]| {
            let command =
                Command::Elect(ElectCommand::Preferred { partitions: partitions.to_vec() });
            self.clone().new_transport().is_ok_and(|mut transport| {
                kafkarium_admin::run(&command, &mut *transport).is_some()
            })
        };
        partitions.chunks(ELECTION_BATCH_SIZE).all(elect)
    }

    /// Requests the election if every replica is in sync and time runs. Returns whether it was
    /// requested.
    fn try_restore_preferred_leaders(&self) -> bool {
        let imbalanced = self
            .query_metadata(|image| is_fully_in_sync(image).then(|| imbalanced_partitions(image)))
            .flatten();
        let Some(partitions) = imbalanced else { return false };
        !self.inner.host.clock.is_paused() && self.request_preferred_election(&partitions)
    }
}

fn count_leaderless(image: &MetadataImage) -> usize {
    image.partitions().filter(|(_, _, state)| state.leader.is_none()).count()
}

/// Whether every replica of every partition is in sync.
fn is_fully_in_sync(image: &MetadataImage) -> bool {
    image.partitions().all(|(_, _, state)| state.isr.len() == state.replicas.len())
}

/// The partitions without their preferred leader.
fn imbalanced_partitions(image: &MetadataImage) -> Vec<PartitionArg> {
    let others =
        image.partitions().filter(|(_, _, state)| state.leader != state.replicas.first().copied());
    others
        .map(|(id, topic, _)| PartitionArg { topic: topic.name.clone(), partition: id.partition })
        .collect()
}
