//! Judges the cells of the scene: each stands for records that are as its symbol says.

use super::conditions::{is_leaderless, is_silent};
use super::console::ConsoleOutput;
use super::judge::Judge;
use super::truth::PartitionTruth;
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{PartitionDetailView, PartitionName, SceneLogCell, SceneRecordState};

impl Judge<'_> {
    pub(super) fn judge_scene(&mut self, output: &ConsoleOutput) {
        let Some(selected) = &output.request.scene else { return };
        let has_records = |one: PartitionTruth<'_>| {
            !is_leaderless(one)
                && one.leader_state().is_some_and(|leader| leader.log_end > leader.log_start)
        };
        let is_drawn = output.scene.iter().any(|cell| cell.partition == selected.partition);
        self.require("missing scene", &selected.topic, is_drawn, |truth| {
            truth.must_be(selected, has_records)
        });

        for cell in &output.scene {
            let name = PartitionName { partition: cell.partition, ..selected.clone() };
            self.check("cell of the scene", &name, cell, self.is_true_cell(&name, cell));
        }
        for (partition, _) in output.view.scene.iter().flat_map(|scene| &scene.partitions) {
            self.judge_lengths(partition, &output.scene);
        }
    }

    /// Whether the records of a cell were in the state that its symbol shows.
    fn is_true_cell(&self, name: &PartitionName, cell: &SceneLogCell) -> bool {
        let SceneLogCell { broker, offsets, .. } = cell;
        // The box of a silent broker is marked, and has its last known log.
        let is_old =
            !self.tolerances.is_hosted && self.just_now().any(|truth| is_silent(truth, *broker));
        let period = if is_old { self.ever() } else { self.just_now() };

        let was = |holds: &dyn Fn(PartitionTruth<'_>) -> bool| {
            period.any(|truth| truth.may_be(name, holds))
        };
        let log_end = |one: PartitionTruth<'_>| one.replica(*broker).map_or(0, |own| own.peak_end);
        let is_stored = |one: PartitionTruth<'_>| log_end(one) >= offsets.end;
        let lacks_last = |one: PartitionTruth<'_>| {
            one.shared_end(*broker).is_some_and(|end| *end.start() < offsets.end)
        };

        match cell.state {
            SceneRecordState::Committed => {
                // A client cannot see that the log of a follower diverges. A leader that is down
                // can have lost committed records.
                let is_shared = |one: PartitionTruth<'_>| {
                    if self.tolerances.is_hosted && one.leader_state().is_some() {
                        one.shared_end(*broker).is_some_and(|end| *end.end() >= offsets.end)
                    } else {
                        is_stored(one)
                    }
                };
                let is_committed = |one: PartitionTruth<'_>| {
                    one.truth.high_watermark(one.id).is_some_and(|end| *end.end() >= offsets.end)
                };

                // A replica keeps committed records that an unclean successor lacks. Only a working
                // leader shows that they diverge.
                let is_left_over = |one: PartitionTruth<'_>| {
                    is_stored(one) && (is_leaderless(one) || one.leader_state().is_none())
                };
                let was_ever_committed = || {
                    let holds = |one: PartitionTruth<'_>| is_shared(one) && is_committed(one);
                    self.ever().any(|truth| truth.may_be(name, holds))
                };
                (was(&is_shared) && was(&is_committed))
                    || (was(&is_left_over) && was_ever_committed())
            }
            SceneRecordState::Uncommitted => was(&is_stored),
            SceneRecordState::Diverged => was(&|one| is_stored(one) && lacks_last(one)),
            SceneRecordState::Missing => {
                was(&lacks_last) && was(&|one| one.truth.highest_log_end(one.id) >= offsets.end)
            }
            SceneRecordState::Truncated => self.history.events.iter().any(|event| {
                let EventKind::Truncated { from, to, .. } = event.kind else { return false };
                event.reporter == *broker && to <= offsets.start && offsets.end <= from
            }),
        }
    }

    /// A replica with a shorter log than another never looks fuller than that one.
    fn judge_lengths(&mut self, partition: &PartitionDetailView, cells: &[SceneLogCell]) {
        let full_cells = |broker: BrokerId| {
            let own = cells
                .iter()
                .filter(|cell| (cell.partition, cell.broker) == (partition.name.partition, broker));
            own.filter(|cell| cell.state == SceneRecordState::Committed).count()
        };
        let Some(leader) =
            partition.leader_replica().filter(|leader| full_cells(leader.broker) > 0)
        else {
            return;
        };

        for follower in partition.replicas.iter().filter(|replica| replica.log_end < leader.log_end)
        {
            // Retention can have removed the leader's first records, and an unclean leader can have
            // others in place of committed ones.
            if follower.log_start >= leader.log_start
                && follower.committed_end <= leader.committed_end
            {
                let shown = [follower.broker, leader.broker].map(full_cells);
                self.check(
                    "length of a log in the scene",
                    &partition.name,
                    shown,
                    shown[0] <= shown[1],
                );
            }
        }
    }
}
