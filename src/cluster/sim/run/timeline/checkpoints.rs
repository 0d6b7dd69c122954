//! The checkpoints of a timeline: when one is added, and which are kept.
//!
//! Invariants: there are at most `CHECKPOINTS_MAX`, and fewer of a cluster with many replicas.
//! Older ones are thinned out, so going back far repeats more steps. A checkpoint keeps the records
//! that the brokers have deleted since, so in a run without an end the oldest ones expire when
//! those exceed `DELETED_BYTES_MAX`. A run that deletes less can go back to its beginning.
//!
//! Not here: the commands between two checkpoints (`timeline`).

use super::{SimMoment, SimTimeline};
use crate::run::SimRun;
use crate::run::observer_feed::SimObserver;
use crate::world::World;
use kafkarium_base::time::Instant;
use kafkarium_cluster::execute::AwaitedMetadata;
use kafkarium_faults::UndoStack;
use std::sync::Arc;

/// How far apart checkpoints are, in virtual milliseconds.
const CHECKPOINT_EVERY_MS: u64 = 1_000;
/// The most checkpoints that are kept. Each takes megabytes, and a browser tab has less memory.
const CHECKPOINTS_MAX: usize = if cfg!(target_family = "wasm") { 16 } else { 32 };
/// The most replicas in all copies of a cluster together. Each takes about 2 kB.
const COPIED_REPLICAS_MAX: usize = if cfg!(target_family = "wasm") { 50_000 } else { 100_000 };
/// So many copies of a cluster are kept, however large it is.
const COPIES_MIN: usize = 6;
/// The most memory for deleted records that only checkpoints still have.
const DELETED_BYTES_MAX: u64 = if cfg!(target_family = "wasm") { 12 << 20 } else { 64 << 20 };
/// A run can always go back this far, also after a large topic was deleted, in virtual
/// milliseconds.
const REWIND_MIN_MS: u64 = 60_000;

/// A state to return to.
#[derive(Debug)]
pub(super) struct SimCheckpoint {
    pub(super) steps: u64,
    next_command: usize,
    run: SimRun,
    observer: Option<Box<SimObserver>>,
    undo: UndoStack,
    awaited: Option<AwaitedMetadata>,
}

impl SimCheckpoint {
    /// Its virtual time.
    pub(super) fn now(&self) -> Instant {
        self.run.world.now
    }
}

/// The latest moment of a timeline, to which it can return. It has neither the checkpoints nor the
/// commands before it, so its size does not depend on the length of the run.
#[derive(Debug)]
pub struct SimSavepoint(SimTimeline);

impl SimTimeline {
    /// The earliest moment that the run can go back to; `None` if that is its beginning.
    pub(crate) fn rewind_limit(&self) -> Option<SimMoment> {
        let first = self.checkpoints.first().filter(|first| first.steps > 0)?;
        Some(SimMoment { at: first.now(), step: Some(first.steps) })
    }

    /// Saves the present, which is the latest moment.
    pub fn savepoint(&self) -> SimSavepoint {
        SimSavepoint(SimTimeline { checkpoints: Vec::new(), commands: Vec::new(), ..self.clone() })
    }

    /// Returns to a savepoint of this branch, and discards what came after it.
    pub fn roll_back_to(&mut self, savepoint: SimSavepoint) {
        let later = std::mem::replace(self, savepoint.0);
        self.checkpoints = later.checkpoints;
        self.commands = later.commands;
        self.commands.truncate(self.next_command);
        self.discard_later_checkpoints();
        if self.checkpoints.is_empty() {
            self.checkpoint_if_due();
        }
    }

    /// Discards the checkpoints after the present.
    pub(super) fn discard_later_checkpoints(&mut self) {
        // Time also passes between two steps, and commands are given there.
        let steps = self.steps;
        let next_command = self.next_command;
        let now = self.now();
        self.checkpoints.retain(|checkpoint| {
            checkpoint.steps <= steps
                && checkpoint.next_command <= next_command
                && checkpoint.now() <= now
        });
    }

    /// Restores the newest checkpoint that is early enough, or else the oldest. Returns false if
    /// there is none.
    pub(super) fn restore_newest_checkpoint(
        &mut self,
        is_early_enough: impl Fn(&SimCheckpoint) -> bool,
    ) -> bool {
        let reached = self.checkpoints.partition_point(|checkpoint| is_early_enough(checkpoint));
        let Some(checkpoint) = self.checkpoints.get(reached.saturating_sub(1)) else {
            return false;
        };

        if !self.is_in_the_past() {
            self.latest_observer = self.observer.take().map(Arc::from);
        }

        let SimCheckpoint { steps, next_command, run, observer, undo, awaited } = &**checkpoint;
        self.steps = *steps;
        self.next_command = *next_command;
        self.run = run.clone();
        self.observer = observer.clone();
        self.undo = undo.clone();
        self.awaited = awaited.clone();
        true
    }

    /// Restores the last checkpoint: a panic leaves an invalid state.
    pub(super) fn restore_last_checkpoint(&mut self) {
        let steps = self.steps;
        let is_restored = self.restore_newest_checkpoint(|checkpoint| checkpoint.steps <= steps);
        assert!(is_restored, "a checkpoint is kept before anything happens");
    }

    /// Adds a checkpoint if it is due, never within a command.
    pub(super) fn checkpoint_if_due(&mut self) {
        let is_due = |last: &Arc<SimCheckpoint>| {
            self.steps > last.steps && self.now() >= last.now().plus_millis(CHECKPOINT_EVERY_MS)
        };
        if self.is_in_command || !self.checkpoints.last().is_none_or(is_due) {
            return;
        }

        self.checkpoints.push(Arc::new(SimCheckpoint {
            steps: self.steps,
            next_command: self.next_command,
            run: self.run.clone(),
            observer: self.observer.clone(),
            undo: self.undo.clone(),
            awaited: self.awaited.clone(),
        }));
        if !self.has_seeded_plan() {
            self.expire_checkpoints();
        }
        while self.checkpoints.len() > copies_max(self.world(), CHECKPOINTS_MAX) {
            self.remove_least_useful_checkpoint();
        }
    }

    /// Removes the oldest checkpoints while they keep too many deleted records.
    fn expire_checkpoints(&mut self) {
        while let [oldest, next, ..] = &self.checkpoints[..]
            && next.now().plus_millis(REWIND_MIN_MS) <= self.now()
            && bytes_deleted_between(&oldest.run.world, self.world()) > DELETED_BYTES_MAX
        {
            self.checkpoints.remove(0);
        }
    }

    /// Removes the checkpoint whose neighbours are closest together, relative to its age.
    fn remove_least_useful_checkpoint(&mut self) {
        let now_ms = self.now().as_millis();
        let at_ms = |index: usize| self.checkpoints[index].now().as_millis();
        // The first one determines how far the run can go back. The last one is used most.
        let inner = 1..self.checkpoints.len() - 1;
        let worth = |index: &usize| {
            (at_ms(index + 1) - at_ms(index - 1)) * 1_000 / (now_ms - at_ms(*index) + 1)
        };
        let index = inner.min_by_key(worth).expect("more than two checkpoints are kept");
        self.checkpoints.remove(index);
    }
}

/// How many copies of a cluster may be kept; `usual` of a small one.
pub(super) fn copies_max(world: &World, usual: usize) -> usize {
    let partitions = world.newest_image().into_iter().flat_map(|image| image.partitions());
    let replicas: usize = partitions.map(|(_, _, state)| state.replicas.len()).sum();
    (COPIED_REPLICAS_MAX / replicas.max(1)).clamp(COPIES_MIN, usual)
}

/// The memory of the records that brokers have deleted between two moments.
fn bytes_deleted_between(earlier: &World, later: &World) -> u64 {
    let by_broker = later.nodes.iter().map(|(id, node)| {
        let before = earlier.nodes.get(id).map_or(0, |node| node.disk.deleted_bytes());
        node.disk.deleted_bytes().saturating_sub(before)
    });
    by_broker.sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_command::parse_line;

    fn execute_line(timeline: &mut SimTimeline, line: &str) {
        assert!(timeline.execute(parse_line(line).expect("a command")).is_success(), "{line}");
    }

    fn state(timeline: &SimTimeline) -> (Instant, u64, u64, usize) {
        (
            timeline.now(),
            timeline.step_count(),
            timeline.world().trace.hash(),
            timeline.commands().len(),
        )
    }

    #[test]
    fn a_run_that_deletes_nothing_goes_back_to_its_beginning() {
        let mut timeline = SimTimeline::new(SimRun::interactive(3, 1));
        timeline.run_to_time(Instant::from_millis(3 * REWIND_MIN_MS));
        assert_eq!((timeline.checkpoints.len(), timeline.rewind_limit()), (CHECKPOINTS_MAX, None));
        timeline.go_to_step(0);
        assert_eq!(timeline.step_count(), 0);
    }

    #[test]
    #[ignore = "slow"]
    fn a_large_cluster_keeps_fewer_checkpoints_and_goes_back_to_any_moment() {
        let mut timeline = SimTimeline::new(SimRun::interactive(3, 3));
        timeline.run_to_time(Instant::from_millis(30_500));
        let early = state(&timeline);
        timeline.run_to_time(Instant::from_millis(40_000));
        assert_eq!(timeline.checkpoints.len(), CHECKPOINTS_MAX);

        execute_line(&mut timeline, "topic create orders --partitions 2000 --replicas 3");
        timeline.run_to_time(timeline.now().plus_millis(2_000));
        assert_eq!((timeline.checkpoints.len(), timeline.rewind_limit()), (16, None));
        timeline.go_to_time(early.0);
        assert_eq!(timeline.world().trace.hash(), early.2);
    }

    #[test]
    fn a_savepoint_keeps_no_checkpoint_and_restores_its_moment_with_its_past() {
        let mut timeline = SimTimeline::new(SimRun::interactive(3, 3));
        timeline.run_to_time(Instant::from_millis(1_500));
        let early = state(&timeline);
        timeline.run_to_time(Instant::from_millis(2_000));
        execute_line(&mut timeline, "kill 3");
        timeline.run_to_time(Instant::from_millis(4_500));
        let savepoint = timeline.savepoint();
        let saved = state(&timeline);
        assert!(timeline.checkpoints.iter().all(|checkpoint| Arc::strong_count(checkpoint) == 1));
        assert!(savepoint.0.checkpoints.is_empty() && savepoint.0.commands.is_empty());
        execute_line(&mut timeline, "start 3");
        timeline.run_to_time(Instant::from_millis(8_000));
        timeline.roll_back_to(savepoint);
        assert_eq!((state(&timeline), timeline.is_in_the_past()), (saved, false));
        timeline.go_to_time(early.0);
        assert_eq!(timeline.world().trace.hash(), early.2);
        timeline.go_to_latest();
        assert_eq!(state(&timeline), saved);
    }

    #[test]
    fn copies_of_a_timeline_share_their_checkpoints() {
        let mut timeline = SimTimeline::new(SimRun::interactive(3, 1));
        timeline.run_to_time(Instant::from_millis(3_500));
        let copy = timeline.clone();
        assert!(
            copy.checkpoints.len() > 2
                && copy.checkpoints.iter().all(|one| Arc::strong_count(one) == 2)
        );
    }
}
