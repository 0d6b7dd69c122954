//! Evaluates a condition after each step of a simulated cluster.
//!
//! Invariant: the result is always that of a new evaluation. A condition that counts partitions is
//! evaluated again only when the metadata or the state of a broker has changed.
//!
//! Not here: the values (`run/timeline/execute/query.rs`, `log_checks.rs`).

use super::World;
use kafkarium_cluster::execute::LogCheckLimiter;
use kafkarium_command::ClusterPredicate;
use kafkarium_protocol::ids::BrokerId;

/// All that the numbers of partitions with a problem depend on.
#[derive(Debug, PartialEq, Eq)]
struct PartitionCountInputs {
    /// The end offset and the epoch of the newest metadata.
    metadata: Option<(i64, i32)>,
    serving: Vec<BrokerId>,
    long_down: Vec<BrokerId>,
}

impl PartitionCountInputs {
    fn of(world: &World) -> PartitionCountInputs {
        PartitionCountInputs {
            metadata: world.newest_image().map(|image| (image.end_offset, image.epoch)),
            serving: world.nodes.keys().copied().filter(|id| world.is_serving(*id)).collect(),
            long_down: world.long_down_brokers(),
        }
    }
}

/// A condition that is awaited in one run.
#[derive(Debug)]
pub struct PredicateWatch {
    predicate: ClusterPredicate,
    /// The inputs with which a condition that counts partitions was last false.
    false_with: Option<PartitionCountInputs>,
    log_checks: LogCheckLimiter,
}

impl PredicateWatch {
    pub fn new(predicate: &ClusterPredicate) -> PredicateWatch {
        PredicateWatch {
            predicate: predicate.clone(),
            false_with: None,
            log_checks: LogCheckLimiter::default(),
        }
    }

    /// Whether the condition holds, by the cached counts of records.
    pub fn holds(&mut self, world: &World) -> bool {
        let counts_partitions = self.predicate.partition_problem().is_some();
        let inputs = counts_partitions.then(|| PartitionCountInputs::of(world));
        if counts_partitions && inputs == self.false_with {
            return false;
        }

        let holds = self.predicate.evaluate_on(world).holds;
        if !holds {
            self.false_with = inputs;
        }
        holds
    }

    /// Whether a `wait` ends now: its condition holds, and the logs confirm a cached count.
    pub(crate) fn ends_wait(&mut self, world: &World) -> bool {
        (self.predicate.ignores_cached_counts() || self.holds(world))
            && (self.predicate.metric_counted_in_logs().is_none()
                || (self.log_checks.try_acquire(world.now)
                    && world.check_predicate(&self.predicate).holds))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::SimRun;
    use crate::run::timeline::SimTimeline;
    use kafkarium_command::{Command, parse_line};

    #[test]
    fn a_watch_agrees_with_a_new_evaluation_after_every_step() {
        let predicates =
            ["leaderless > 0", "leaderless = 0", "under-replicated > 0"].map(
                |text| match parse_line(&format!("expect {text}")) {
                    Ok(Command::Expect { predicate }) => predicate,
                    other => panic!("{other:?}"),
                },
            );
        let mut watches = predicates.each_ref().map(PredicateWatch::new);
        let mut results = [const { Vec::new() }; 3];

        // The kill leaves no controller, so the counts change without new metadata.
        let mut timeline = SimTimeline::new(SimRun::interactive(3, 3));
        for line in ["topic create orders --partitions 3 --replicas 3", "kill 1 2", "start 1 2"] {
            assert!(timeline.execute(parse_line(line).expect("a command")).is_success(), "{line}");
            timeline.run_until(timeline.now().plus_millis(12_000), |world, _| {
                for (watch, results) in watches.iter_mut().zip(&mut results) {
                    let holds = watch.predicate.evaluate_on(world).holds;
                    assert_eq!(watch.holds(world), holds, "{} after {line}", watch.predicate);
                    results.push(holds);
                }
                false
            });
        }
        assert!(results.iter().all(|seen| seen.contains(&true) && seen.contains(&false)));
    }
}
