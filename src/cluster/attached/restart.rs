//! The rolling restart of an attached cluster.
//!
//! Invariant: a broker is stopped only while those before it are back in all their ISRs. Real
//! servers need minutes to catch up, so the restart waits for as long as it sees progress.
//!
//! Not here: the restart of a cluster that kafkarium hosts (`kafkarium_cluster::execute`).

use super::handle::AttachedCluster;
use super::injected_faults::RollingRestart;
use super::node_actions::done_on;
use super::node_command::NodeAction;
use super::observer_state::AttachedObserverState;
use kafkarium_base::format::{format_counted_noun, format_duration, format_thousands};
use kafkarium_command::predicate::{ClusterFacts, PartitionMetric};
use kafkarium_command::values::join_ids;
use kafkarium_command::{PartitionArg, Reply};
use kafkarium_observer::restart_progress::{MEASURED_PARTITIONS_MAX, RestartProgress};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::time::Duration;

/// A restart fails after this long without progress, in milliseconds.
const STALL_TIMEOUT_MS: u64 = 600_000;
/// How often the progress is updated.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// Why a broker is not back yet, from the earliest reason to the last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Backlog {
    NoResponse,
    /// The ISRs cannot change, so they prove nothing.
    NoController,
    /// It is missing from the ISRs of so many partitions. The lag is in offsets; `None`: it is
    /// unknown.
    OutOfSync {
        partitions: usize,
        lag: Option<u64>,
    },
}

impl Backlog {
    fn describe(self, broker: BrokerId) -> String {
        match self {
            Backlog::NoResponse => format!("broker {broker} does not answer yet"),
            Backlog::NoController => format!("no controller confirms the ISRs of broker {broker}"),
            Backlog::OutOfSync { partitions, lag } => {
                let isrs = format_counted_noun(partitions, "ISR");
                let lag = lag
                    .map(|lag| format!(", lag {}", format_thousands(lag.cast_signed())))
                    .unwrap_or_default();
                format!("broker {broker} is missing from {isrs}{lag}")
            }
        }
    }
}

impl AttachedObserverState {
    /// The partitions of a broker whose ISR lacks it. A replica that a reassignment is adding was
    /// not in sync before the restart either.
    fn partitions_out_of_sync(&self, broker: BrokerId) -> impl Iterator<Item = PartitionId> {
        let partitions = self.observer.metadata_image().partitions();
        partitions.filter_map(move |(id, _, state)| {
            let is_missing = state.replicas.contains(&broker) && !state.isr.contains(&broker);
            (is_missing && !state.adding.contains(&broker)).then_some(id)
        })
    }

    /// Why a broker is not back; `None`: it is, whatever other replicas are missing.
    fn backlog(&self, broker: BrokerId) -> Option<Backlog> {
        let is_fenced =
            self.observer.metadata_image().brokers.get(&broker).is_some_and(|known| known.fenced);
        if !self.is_responsive(broker) || is_fenced {
            return Some(Backlog::NoResponse);
        }
        if self.poll_status.lacks_controller {
            return Some(Backlog::NoController);
        }

        let partitions = self.partitions_out_of_sync(broker).count();
        let measured = self.partitions_out_of_sync(broker).take(MEASURED_PARTITIONS_MAX);
        let lag =
            measured.filter_map(|id| self.replica_lag(id, broker)).reduce(u64::saturating_add);
        (partitions > 0).then_some(Backlog::OutOfSync { partitions, lag })
    }

    /// How many offsets a replica is behind its leader.
    fn replica_lag(&self, id: PartitionId, broker: BrokerId) -> Option<u64> {
        let topic = self.observer.metadata_image().topics.get(&id.topic)?.name.clone();
        let partition = PartitionArg { topic, partition: id.partition };
        let log_end =
            |on| self.observer.partition_metric(PartitionMetric::LogEndOffset, &partition, on);
        Some(u64::try_from(log_end(None)? - log_end(Some(broker))?).unwrap_or(0))
    }

    /// Why the restart may not go on; `None`: it may.
    fn restart_interruption(&self) -> Option<&'static str> {
        if self.change_log.is_closed {
            return Some("kafkarium is ending");
        }
        if self.poll_status.attached.replacement.is_some() {
            return Some("another cluster has replaced this one");
        }
        self.faults.restart.as_ref()?.is_cancelled.then_some("it was cancelled")
    }
}

impl AttachedCluster {
    /// Restarts brokers one after the other, each when those before are back in their ISRs. Those
    /// that are down come first. Each other one stays down for `down_for`.
    pub(super) fn restart(
        &self,
        nodes: &[BrokerId],
        down_for: Option<Duration>,
    ) -> Result<Reply, String> {
        let mut observed = self.inner.lock_state();
        if observed.faults.restart.is_some() {
            return Err("another restart is running: `undo` cancels it".to_owned());
        }
        observed.faults.restart = Some(RollingRestart::default());
        let (mut waiting, down): (Vec<BrokerId>, Vec<BrokerId>) =
            nodes.iter().partition(|id| observed.is_responsive(**id));
        drop(observed);

        let result = self.restart_in_turn(down, &mut waiting, down_for);
        self.inner.lock_state().faults.restart = None;

        let command = format!("`restart {}`", join_ids(nodes));
        match (result, &waiting[..]) {
            (Ok(()), _) => Ok(done_on(&format!("{command} is done."), nodes)),
            (Err(reason), []) => Err(format!("{command} has ended early: {reason}")),
            (Err(reason), waiting) => Err(format!(
                "{command} has ended early, before broker {}: {reason}",
                join_ids(waiting)
            )),
        }
    }

    /// Starts the nodes that are `down`, and then restarts the `waiting` ones, each of which it
    /// removes when it begins to stop it.
    fn restart_in_turn(
        &self,
        down: Vec<BrokerId>,
        waiting: &mut Vec<BrokerId>,
        down_for: Option<Duration>,
    ) -> Result<(), String> {
        let starting = self.starting_nodes();
        let to_start = down.iter().filter(|node| !starting.contains(node));
        let actions: Vec<NodeAction> = to_start.map(|node| self.recovery_action(*node)).collect();
        self.for_each_action(&actions, |action| self.change_process(action))?;

        // While other nodes are down, these may be unable to rejoin. That matters only if a running
        // one is to be stopped.
        if waiting.is_empty() && !self.downed_nodes().is_empty() {
            return down.iter().try_for_each(|node| self.wait_for_node(*node, None));
        }

        let mut restarted = down;
        self.wait_until_in_sync(&restarted)?;
        while !waiting.is_empty() {
            let node = waiting.remove(0);
            let stopped = self.change_processes(&[NodeAction::Stop(node)]);
            if let (Ok(_), Some(time)) = (&stopped, down_for) {
                self.stay_down(node, time);
            }

            // The user who has left is asked before any further command runs. A cancelled restart
            // leaves no broker down.
            if self.is_closed() {
                self.inner.lock_state().faults.interrupted_restart = Some(node);
                return Err("kafkarium is ending".to_owned());
            }
            stopped?;
            self.change_process(NodeAction::Start(node))?;

            restarted.push(node);
            self.wait_until_in_sync(&restarted)?;
        }
        Ok(())
    }

    /// Waits while a stopped broker stays down, or until the restart is interrupted.
    fn stay_down(&self, node: BrokerId, time: Duration) {
        if let Some(restart) = &mut self.inner.lock_state().faults.restart {
            let time = format_duration(u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
            restart.progress = Some(format!("broker {node} stays down for {time}"));
        }
        self.inner.wait_until(time, |observed| observed.restart_interruption().is_some());
    }

    /// Waits until these brokers are in the ISR of each of their partitions.
    ///
    /// # Errors
    /// If the restart is cancelled, or after [`STALL_TIMEOUT_MS`] without progress.
    fn wait_until_in_sync(&self, brokers: &[BrokerId]) -> Result<(), String> {
        let first_backlog = |observed: &AttachedObserverState| {
            brokers.iter().find_map(|broker| Some((*broker, observed.backlog(*broker)?)))
        };
        let mut tracker = RestartProgress::new(self.inner.now_ms(), STALL_TIMEOUT_MS);
        let mut is_confirming = false;

        loop {
            let mut observed = self.inner.lock_state();
            if let Some(reason) = observed.restart_interruption() {
                return Err(reason.to_owned());
            }

            let backlog = first_backlog(&observed);
            let out_of_sync =
                backlog.iter().flat_map(|(broker, _)| observed.partitions_out_of_sync(*broker));
            let measured_partitions = out_of_sync.take(MEASURED_PARTITIONS_MAX).collect();
            let progress = backlog.map(|(broker, backlog)| backlog.describe(broker));
            observed.faults.restart =
                Some(RollingRestart { progress, measured_partitions, is_cancelled: false });
            drop(observed);

            let now_ms = self.inner.now_ms();
            if let Some((_, Backlog::OutOfSync { partitions, lag })) = backlog {
                tracker.observe(now_ms, partitions, lag);
            }
            match backlog {
                None if is_confirming || brokers.is_empty() => return Ok(()),
                // The metadata may be from before the broker has left its ISRs.
                None => {
                    self.request_refresh();
                    self.wait_for_responses();
                }
                Some((broker, backlog)) if tracker.is_stalled(now_ms) => {
                    let minutes = STALL_TIMEOUT_MS / 60_000;
                    return Err(format!(
                        "after {minutes} minutes without progress, {}",
                        backlog.describe(broker)
                    ));
                }
                Some(_) => {
                    self.inner.wait_until(PROGRESS_INTERVAL, |observed| {
                        observed.restart_interruption().is_some()
                    });
                }
            }
            is_confirming = backlog.is_none();
        }
    }

    /// Lets a running restart end before it stops another broker. Returns whether there is one.
    pub(super) fn cancel_restart(&self) -> bool {
        let mut observed = self.inner.lock_state();
        let Some(restart) = &mut observed.faults.restart else { return false };
        restart.is_cancelled = true;
        true
    }

    /// What a running restart waits for.
    pub fn restart_progress(&self) -> Option<String> {
        self.inner.lock_state().faults.restart.as_ref()?.progress.clone()
    }

    /// Starts the broker that a restart had stopped when the user left, which is what that user had
    /// asked for. `None`: there is none.
    pub fn finish_interrupted_restart(&self) -> Option<Reply> {
        let node = self.inner.lock_state().faults.interrupted_restart.take()?;
        if !self.downed_nodes().contains(&node) {
            return None;
        }

        Some(match self.change_process(NodeAction::Start(node)) {
            Ok(()) => Reply::success(format!(
                "Broker {node} is started again, because the restart had stopped it."
            )),
            Err(reason) => Reply::failed(reason),
        })
    }
}
