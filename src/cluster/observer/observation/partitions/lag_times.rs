//! When the followers of a partition were last caught up.
//!
//! A leader knows that time only for its own leader epoch, and Kafka reports it to no client. So a
//! time outlasts an election, and without one it is bounded by when the lag was first seen.
//!
//! Invariant: a healthy partition has no times, so they cost a recording nothing.

use super::ObservedPartitions;
use super::partition::{CountedReplica, ObservedPartition, reports_stall};
use kafkarium_engine::observe::ReplicaStateReport;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{BrokerReplicaLag, LastCaughtUp};

/// A follower in the ISR can be this far behind while its fetch waits at the leader, in
/// milliseconds. It is twice the default of `replica.fetch.wait.max.ms`.
const USUAL_LAG_MS: u64 = 1_000;

/// The followers that lag, in the order of the assignment.
pub(crate) type LagTimes = Vec<(BrokerId, LastCaughtUp)>;

/// The time of a broker's replica, if it has one.
pub(super) fn time_of(times: &LagTimes, broker: BrokerId) -> Option<LastCaughtUp> {
    times.iter().find(|(follower, _)| *follower == broker).map(|(_, time)| *time)
}

impl ObservedPartition {
    /// The times after a report that its leader has made at `at_ms`.
    pub(super) fn lag_times_after(&self, at_ms: u64, report: &ReplicaStateReport) -> LagTimes {
        let is_stalled = reports_stall(at_ms, report);

        let time = |broker: BrokerId| {
            // A member of the ISR that has the record at the high watermark holds nothing up.
            let blocks = is_stalled
                && self
                    .replica_report(broker)
                    .is_some_and(|own| own.persisted_end <= report.high_watermark);
            let lags = blocks || !self.state.isr.contains(&broker);

            match report.last_caught_up.iter().find(|(follower, _)| *follower == broker) {
                Some((_, at)) if lags || at_ms >= at.as_millis() + USUAL_LAG_MS => {
                    Some(LastCaughtUp { at_ms: at.as_millis(), is_exact: true })
                }
                None if lags && self.replica_lag(broker) > 0 => {
                    let first_seen = LastCaughtUp { at_ms, is_exact: false };
                    Some(time_of(&self.lag_times, broker).unwrap_or(first_seen))
                }
                _ => None,
            }
        };

        let followers = self.state.replicas.iter().filter(|id| Some(**id) != self.state.leader);
        followers.filter_map(|broker| Some((*broker, time(*broker)?))).collect()
    }

    /// The times of those `replicas` that still lack records. One at the leader's log end has none,
    /// however long ago it has fetched.
    pub(super) fn present_lag_times(&self, replicas: &[CountedReplica]) -> LagTimes {
        let lagging = replicas.iter().filter(|replica| replica.lag > 0);
        lagging
            .filter_map(|one| Some((one.broker, time_of(&self.lag_times, one.broker)?)))
            .collect()
    }
}

impl ObservedPartitions {
    /// The lag of a broker's replicas; `None` if none has a time. It costs a pass over all
    /// partitions.
    pub(in crate::observation) fn replica_lag(&self, broker: BrokerId) -> Option<BrokerReplicaLag> {
        let lagging = Vec::from_iter(self.iter().filter_map(|partition| {
            let time = time_of(&partition.counted.lag_times, broker)?;
            Some((time, partition.name.is_internal(), &partition.name))
        }));

        let &(last_caught_up, _, name) = lagging.iter().min()?;
        let replicas = lagging.len() as u32;
        Some(BrokerReplicaLag { replicas, partition: name.clone(), last_caught_up })
    }
}
