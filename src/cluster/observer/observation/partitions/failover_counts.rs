//! Counts the changes of ISRs and leaders in the events of a cluster, for `/metrics`.

use kafkarium_engine::observe::PartitionElectionReason;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::cluster_api::FailoverCounts;

/// Counts a change of an ISR. One that replaces a replica is both a shrink and an expansion.
/// `before` is unknown for a partition that no metadata has shown yet.
pub(crate) fn count_isr_change(
    counts: &mut FailoverCounts,
    before: Option<&[BrokerId]>,
    after: &[BrokerId],
    shrunk: bool,
) {
    let has_lost = before.is_some_and(|before| before.iter().any(|broker| !after.contains(broker)));
    let has_gained =
        before.map_or(!shrunk, |before| after.iter().any(|broker| !before.contains(broker)));
    counts.isr_shrinks += u64::from(shrunk || has_lost);
    counts.isr_expansions += u64::from(has_gained);
}

/// Counts the election of a leader. As in Kafka, it is unclean unless the leader was in sync or
/// eligible.
pub(crate) fn count_election(counts: &mut FailoverCounts, reason: PartitionElectionReason) {
    match reason {
        PartitionElectionReason::Created | PartitionElectionReason::NoneEligible => {}
        PartitionElectionReason::Unclean | PartitionElectionReason::LastKnownLeader => {
            counts.unclean_elections += 1
        }
        PartitionElectionReason::InSync
        | PartitionElectionReason::EligibleLeaderReplica
        | PartitionElectionReason::Preferred
        | PartitionElectionReason::Reassignment => counts.clean_elections += 1,
    }
}
