//! Places the replicas of the demo's partitions on a live cluster.
//!
//! The second replica of a partition takes over from its leader. With few partitions, Kafka's
//! placement often gives all partitions of a leader the same second replica.
//!
//! Invariants: the brokers lead in turn, and so do the successors of each. A partition has replicas
//! in as many racks as possible.

use kafka_protocol::messages::BrokerId;
use kafka_protocol::messages::metadata_response::MetadataResponseBroker;

/// The replicas of one partition after another, without end. `replication_factor` is from 1 to the
/// number of brokers.
pub(super) fn place_replicas(
    brokers: &[MetadataResponseBroker],
    replication_factor: usize,
) -> impl Iterator<Item = Vec<BrokerId>> {
    let mut brokers: Vec<&MetadataResponseBroker> = brokers.iter().collect();
    brokers.sort_by_key(|broker| broker.node_id.0);
    (0..).map(move |index| place_partition(brokers.clone(), replication_factor, index))
}

fn place_partition(
    mut brokers: Vec<&MetadataResponseBroker>,
    replication_factor: usize,
    index: usize,
) -> Vec<BrokerId> {
    let count = brokers.len();
    let round = index / count;
    brokers.rotate_left(index % count);
    brokers[1..].rotate_left(round % (count - 1).max(1));

    // The first broker of each rack is chosen before the second of any.
    let rank_in_rack =
        |at: &usize| brokers[..*at].iter().filter(|other| other.rack == brokers[*at].rack).count();
    let mut chosen: Vec<usize> = (0..count).collect();
    chosen.sort_by_key(rank_in_rack);
    chosen.truncate(replication_factor);

    chosen.sort_unstable();
    chosen.into_iter().map(|at| brokers[at].node_id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::protocol::StrBytes;

    /// The replicas of 14 partitions. Each letter is the rack of a broker.
    fn place(racks: &str, replication_factor: usize) -> Vec<Vec<i32>> {
        let broker = |(id, rack): (i32, char)| {
            MetadataResponseBroker::default()
                .with_node_id(BrokerId(id))
                .with_rack(Some(StrBytes::from_string(rack.to_string())))
        };
        let brokers: Vec<_> = (1..).zip(racks.chars()).map(broker).collect();
        let placed = place_replicas(&brokers, replication_factor).take(14);
        placed.map(|replicas| replicas.iter().map(|id| id.0).collect()).collect()
    }

    #[test]
    fn both_survivors_share_the_partitions_of_any_broker() {
        for racks in ["aaa", "aba", "abc"] {
            let placed = place(racks, 3);
            for pair in [[1, 2], [1, 3], [2, 1], [2, 3], [3, 1], [3, 2]] {
                let inherited = placed.iter().filter(|all| all.starts_with(&pair)).count();
                assert!((2..=3).contains(&inherited), "{racks}: {placed:?}");
            }
        }
    }

    #[test]
    fn each_partition_is_in_every_rack() {
        for replicas in place("aabbcc", 3) {
            let mut racks: Vec<i32> = replicas.iter().map(|id| (id - 1) / 2).collect();
            racks.sort_unstable();
            assert_eq!(racks, [0, 1, 2], "{replicas:?}");
        }
    }

    #[test]
    fn a_single_broker_has_every_partition() {
        assert_eq!(place("a", 1), vec![vec![1]; 14]);
    }
}
