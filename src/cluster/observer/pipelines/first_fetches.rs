//! Where consumers have begun to read partitions.
//!
//! A fetch does not name its group, and many programs keep their library's client id. So the
//! process and the time decide among the fetches with the client id and host of a member.
//!
//! Invariant: it has at most [`READERS_MAX`] lists of [`FETCHES_MAX`] fetches.

use crate::client_counters::FirstFetch;
use crate::client_identity::{MemberClient, ObservedClientKey};
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::PartitionId;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most pairs of a client and a partition. Beyond it, the older half is dropped.
const READERS_MAX: usize = 20_000;
/// The most fetches of each pair. Beyond it, the oldest is dropped.
const FETCHES_MAX: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct PartitionReader {
    partition: PartitionId,
    client_id: Arc<str>,
    host: Arc<str>,
}

#[derive(Debug, Clone, Copy)]
struct ProcessFetch {
    at: Instant,
    offset: i64,
    /// `None` if the process was not found.
    pid: Option<u32>,
}

/// The first fetch of each connection in each partition, the oldest first.
#[derive(Debug, Clone, Default)]
pub(super) struct FirstFetches(BTreeMap<PartitionReader, Vec<ProcessFetch>>);

impl FirstFetches {
    pub(super) fn add(
        &mut self,
        client: &ObservedClientKey,
        FirstFetch { partition, offset, at }: FirstFetch,
    ) {
        if self.0.len() >= READERS_MAX {
            let mut readers = Vec::from_iter(std::mem::take(&mut self.0));
            readers.sort_by_key(|(_, fetches)| fetches.last().map(|newest| newest.at));
            self.0.extend(readers.into_iter().skip(READERS_MAX / 2));
        }

        let reader = PartitionReader {
            partition,
            client_id: Arc::clone(&client.client_id),
            host: Arc::clone(&client.host),
        };
        let pid = client.process.as_ref().map(|process| process.pid);
        let fetches = self.0.entry(reader).or_default();
        fetches.insert(
            fetches.partition_point(|earlier| earlier.at <= at),
            ProcessFetch { at, offset, pid },
        );
        if fetches.len() > FETCHES_MAX {
            fetches.remove(0);
        }
    }

    /// The offset at which a member has begun. `pids` are the known processes of its group.
    pub(super) fn start_offset(
        &self,
        member: &MemberClient,
        partition: PartitionId,
        pids: &[u32],
        rebalanced_at: Instant,
        left_at: Option<Instant>,
    ) -> Option<i64> {
        let reader = PartitionReader {
            partition,
            client_id: Arc::clone(&member.client_id),
            host: Arc::clone(&member.host),
        };
        let fetches = self.0.get(&reader)?;

        // A fetch after the member has left is that of another program.
        let own_count = fetches.partition_point(|fetch| left_at.is_none_or(|at| fetch.at <= at));
        choose_start(&fetches[..own_count], pids, rebalanced_at)
    }
}

fn choose_start(fetches: &[ProcessFetch], pids: &[u32], rebalanced_at: Instant) -> Option<i64> {
    let is_of_group = |fetch: &ProcessFetch| fetch.pid.is_some_and(|pid| pids.contains(&pid));
    let knows_process = fetches.iter().any(is_of_group);
    let mut own = fetches.iter().filter(|fetch| {
        if knows_process { is_of_group(fetch) } else { pids.is_empty() || fetch.pid.is_none() }
    });

    // Later connections, as after a failover, continue at the member's position. Without any new
    // one, the member has kept its connection through the rebalance.
    let after_rebalance = own.clone().find(|fetch| fetch.at >= rebalanced_at);
    Some(after_rebalance.or(own.next_back())?.offset)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::ids::TopicId;

    #[test]
    fn the_process_and_the_last_rebalance_decide_among_clients_with_one_id() {
        let fetches = [(1, 0, None), (3, 500, Some(7)), (4, 20, Some(8)), (6, 900, Some(7))].map(
            |(at_ms, offset, pid)| ProcessFetch { at: Instant::from_millis(at_ms), offset, pid },
        );
        let start = |pids, at_ms| choose_start(&fetches, pids, Instant::from_millis(at_ms));

        assert_eq!(start(&[7], 0), Some(500), "not the connection after a failover");
        assert_eq!(start(&[8], 9), Some(20), "it has kept its connection");
        assert_eq!(start(&[], 2), Some(500), "not the program before the group");
        assert_eq!(choose_start(&fetches[1..], &[9], Instant::ZERO), None, "it has not fetched");
    }

    #[test]
    fn readers_and_their_fetches_have_a_limit() {
        let mut known = FirstFetches::default();
        for number in (0..20_100).chain([0; 40]) {
            let partition = PartitionId::new(TopicId::NONE, number);
            known.add(
                &ObservedClientKey::default(),
                FirstFetch { partition, offset: 0, at: Instant::ZERO },
            );
        }
        assert!(known.0.len() <= READERS_MAX);
        assert_eq!(known.0.values().map(Vec::len).max(), Some(FETCHES_MAX));
    }
}
