//! A reader that fetches the end of a log from any replica, for ConsistentRead
//! (`check/consistent_read.rs`).
//!
//! It has no group and no position, and sends the same requests as any client.

use crate::check::{CommittedBatchHistory, InvariantViolation, consistent_read};
use crate::world::{SimProcessState, World};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::{FetchRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::{BrokerId, PartitionId};

/// How far before the log end it starts to read at most, in records.
const LOOKBACK_RECORDS: u64 = 20;
/// After so many milliseconds without a response a request is forgotten.
const REQUEST_TIMEOUT_MS: u64 = 5_000;
const FETCH_MAX_BYTES: i32 = 1 << 20;

/// Fetches the ends of logs from random replicas, and checks that only committed records are
/// returned.
#[derive(Debug, Clone)]
pub(crate) struct ReadConsistencyProbe {
    rng: Prng,
    next_at: Instant,
    interval_ms: u64,
    in_flight: Vec<ReadConsistencyProbeFetch>,
}

#[derive(Debug, Clone)]
struct ReadConsistencyProbeFetch {
    id: u64,
    at: Instant,
    broker: BrokerId,
    partition: PartitionId,
}

impl ReadConsistencyProbe {
    /// Creates a probe that fetches about once per interval.
    pub(crate) fn new(rng: Prng, interval_ms: u64) -> ReadConsistencyProbe {
        ReadConsistencyProbe { rng, next_at: Instant::ZERO, interval_ms, in_flight: Vec::new() }
    }

    /// Fetches if it is time, and checks the responses.
    ///
    /// # Errors
    /// If a broker returned an uncommitted batch.
    pub(crate) fn poll(
        &mut self,
        world: &mut World,
        history: &CommittedBatchHistory,
    ) -> Result<(), InvariantViolation> {
        let mut waiting = Vec::new();
        for fetch in std::mem::take(&mut self.in_flight) {
            match world.take_admin_response(fetch.id) {
                // It fetches by name: after a deletion, another topic of that name may have
                // answered.
                Some(Some(Response::Fetch(reply))) if has_partition(world, &fetch) => {
                    consistent_read::check(history, fetch.broker, fetch.partition, &reply)?;
                }
                Some(_) => {}
                None if world.now < fetch.at.plus_millis(REQUEST_TIMEOUT_MS) => waiting.push(fetch),
                None => {}
            }
        }
        self.in_flight = waiting;

        if world.now >= self.next_at {
            self.next_at = world.now.plus_millis(self.rng.next_between(1, self.interval_ms * 2));
            self.send_fetch(world, history);
        }
        Ok(())
    }

    /// Fetches the last few records of a random partition from a random replica that runs.
    fn send_fetch(&mut self, world: &mut World, history: &CommittedBatchHistory) {
        let known: Vec<PartitionId> = history.partitions().map(|(id, _)| *id).collect();
        let Some(partition) = self.rng.choose(&known).copied() else { return };
        let holders: Vec<BrokerId> = world
            .nodes
            .iter()
            .filter(|(_, node)| {
                node.power == SimProcessState::On && node.disk.partition_log(partition).is_some()
            })
            .map(|(id, _)| *id)
            .collect();
        let Some(broker) = self.rng.choose(&holders).copied() else { return };

        let log = world.nodes[&broker].disk.partition_log(partition).expect("a holder has a log");
        let back =
            i64::try_from(self.rng.next_between(0, LOOKBACK_RECORDS)).expect("a few records");
        let offset = (log.end_offset - back).max(log.start_offset);

        let fetch_partition = FetchPartition::default()
            .with_partition(partition.partition)
            .with_current_leader_epoch(-1)
            .with_fetch_offset(offset)
            .with_last_fetched_epoch(-1)
            .with_partition_max_bytes(FETCH_MAX_BYTES);
        let topic = FetchTopic::default()
            .with_topic(TopicName(StrBytes::from_string(log.topic.clone())))
            .with_partitions(vec![fetch_partition]);
        let request = FetchRequest::default()
            .with_max_wait_ms(0)
            .with_min_bytes(0)
            .with_max_bytes(FETCH_MAX_BYTES)
            .with_session_id(0)
            .with_session_epoch(-1)
            .with_topics(vec![topic]);

        let id = world.send_admin_request(broker, Request::Fetch(request));
        self.in_flight.push(ReadConsistencyProbeFetch { id, at: world.now, broker, partition });
    }
}

/// Whether a broker still has the topic of a request.
fn has_partition(world: &World, fetch: &ReadConsistencyProbeFetch) -> bool {
    let broker = world.nodes.get(&fetch.broker).and_then(|node| node.broker.as_ref());
    broker.is_some_and(|broker| broker.metadata_image().partition(fetch.partition).is_some())
}
