//! Judges what a console shows of groups: their members, their lag and its age, and the findings
//! about them.

use super::conditions::{has_uncommitted, is_leaderless};
use super::console::ConsoleOutput;
use super::history::{LagBounds, Period};
use super::judge::Judge;
use super::truth::{GroupTruth, PartitionTruth, Truth};
use kafkarium_engine::share::SHARE_TOPIC;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{
    ClusterProblemDiagnosis, CommitBeyondLogEnd, DiagnosisCause, FaultSuspect, GroupDetail,
    GroupLagDiagnosis, GroupRow, GroupState, Measured, PartitionName, STUCK_AFTER_MS, StuckGroup,
    StuckReason,
};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// A console measures an age in steps of this many milliseconds.
const AGE_STEP_MS: u64 = 2_000;
/// How many members can join a rebalance and leave it again between two samples.
const JOINING_MAX: i64 = 2;
/// A finding counts the rebalances of this period, in milliseconds.
const REBALANCES_PERIOD_MS: u64 = 30_000;

impl Truth {
    /// The sums of a group's positions and of the ends of its partitions; `None` without a
    /// committed offset.
    pub(super) fn group_lag(&self, name: &str) -> Option<LagBounds> {
        self.lag_from(&self.groups.get(name)?.positions)
    }

    fn lag_from(
        &self,
        positions: &BTreeMap<PartitionId, RangeInclusive<i64>>,
    ) -> Option<LagBounds> {
        let add = |sum: RangeInclusive<i64>, part: RangeInclusive<i64>| {
            sum.start() + part.start()..=sum.end() + part.end()
        };
        let parts = positions.iter().filter_map(|(id, position)| {
            // A committed offset beyond the end of one partition does not make up for the lag in
            // another.
            let end = self.high_watermark(*id)?;
            let end = *end.start().max(position.start())..=*end.end().max(position.start());
            Some(LagBounds { position: position.clone(), end })
        });
        parts.reduce(|sum, part| LagBounds {
            position: add(sum.position, part.position),
            end: add(sum.end, part.end),
        })
    }

    fn group_is(&self, name: &str, holds: impl FnOnce(&GroupTruth) -> bool) -> bool {
        self.groups.get(name).is_some_and(holds)
    }

    /// Whether a group has a coordinator, and the console can tell which broker that is. An
    /// attached one needs the metadata for that.
    fn has_known_coordinator(&self, name: &str) -> bool {
        self.group_is(name, |group| {
            let is_in_metadata =
                || self.must_be(&group.offsets_partition, |one| !is_leaderless(one));
            group.has_coordinator && (self.is_hosted || is_in_metadata())
        })
    }

    /// Whether the console can read a group's offsets, and the end of each of its partitions.
    fn is_lag_observable(&self, name: &str) -> bool {
        let is_led = |id: &PartitionId| {
            let mut names = self
                .partition_names()
                .into_iter()
                .filter(|name| self.partition_id(name) == Some(*id));
            names.any(|name| self.must_be(&name, |one| one.has_observable_high_watermark()))
        };
        let has_share_coordinators = || {
            let mut names =
                self.partition_names().into_iter().filter(|name| *name.topic == *SHARE_TOPIC);
            names
                .all(|name| self.must_be(&name, |one| !is_leaderless(one) && !has_uncommitted(one)))
        };

        self.group_is(name, |group| {
            // A coordinator returns only the offsets that are committed in its own partition.
            let is_committed = self.is_hosted
                || self.must_be(&group.offsets_partition, |one| !has_uncommitted(one));
            self.has_known_coordinator(name)
                && is_committed
                && (!group.is_share_group || has_share_coordinators())
                && !group.positions.is_empty()
                && group.positions.keys().all(is_led)
        })
    }
}

impl PartitionTruth<'_> {
    fn committed_by(self, group: &str) -> Option<i64> {
        self.truth.groups.get(group)?.positions.get(&self.id).map(|position| *position.start())
    }

    pub(super) fn has_commit_beyond_end(self, group: &str) -> bool {
        self.leader_state().is_some_and(|leader| self.committed_by(group) > Some(leader.log_end))
    }
}

impl Judge<'_> {
    /// Judges the rows, summaries and details of groups, and requires a row for each group whose
    /// coordinator is known.
    pub(super) fn judge_groups(&mut self, output: &ConsoleOutput) {
        let view = &output.view;
        let summaries = view.group_summaries.iter().flat_map(|groups| &groups.rows);
        let listed = view.groups.iter().flat_map(|groups| &groups.rows);
        let rows: Vec<&GroupRow> =
            listed.chain(summaries.clone().map(|summary| &summary.row)).collect();

        if output.request.groups.is_some() || output.request.group_summaries.is_some() {
            for name in self.now().groups.keys() {
                let is_listed = rows.iter().any(|row| row.name == *name);
                self.require("missing group", name, is_listed, |truth| {
                    truth.has_known_coordinator(name)
                });
            }
        }

        for row in rows {
            self.judge_group_state(row);
            self.judge_member_count(row);
            self.judge_group_lag(row);
        }

        for summary in summaries {
            let name = &summary.row.name;
            if let age @ (Measured::Current(_) | Measured::AtLeast(_) | Measured::AtMost(_)) =
                summary.age_ms
            {
                let is_old = summary.row.state == GroupState::NoCoordinator;
                self.check("age of a lag", name, age, self.was_age(name, None, age, is_old));
            }
        }

        if let Some(detail) = view.groups.as_ref().and_then(|groups| groups.detail.as_ref()) {
            self.judge_group_detail(detail);
        }
    }

    fn judge_group_state(&mut self, row: &GroupRow) {
        let name = &row.name;
        let period = self.just_now();
        let has_state = |group: &GroupTruth| match row.state {
            GroupState::NoCoordinator => self.lacked_coordinator(period, name),
            GroupState::Empty => group.members == 0,
            GroupState::Stable => group.is_stable,
            GroupState::Preparing
            | GroupState::Completing
            | GroupState::Assigning
            | GroupState::Reconciling => !group.is_stable,
        };

        // Without its members, the state is dimmed as the last known one.
        let described = if row.members.value().is_some() { period } else { self.ever() };
        let is_true = described.any(|truth| truth.group_is(name, has_state));
        self.check("group state", name, row.state, is_true);
    }

    fn judge_member_count(&mut self, row: &GroupRow) {
        let Some(members) = row.members.value() else { return };

        let count = |truth: &Truth| {
            let group = truth.groups.get(&row.name)?;
            let sampled = i64::try_from(group.members).ok()?;
            // Members join and leave a rebalance between two samples, without an event.
            let unseen = if group.is_stable || sampled == 0 { 0 } else { JOINING_MAX };
            Some(sampled..=sampled + unseen)
        };

        // Beside the mark of a missing coordinator, the members are the last known ones.
        let period =
            if row.state == GroupState::NoCoordinator { self.ever() } else { self.just_now() };
        let is_true = period.spans(members.try_into().unwrap_or(i64::MAX), count);
        self.check("members of a group", &row.name, members, is_true);
    }

    /// Requires a lag that can be observed, and judges the shown one in the period that its mark
    /// claims.
    fn judge_group_lag(&mut self, row: &GroupRow) {
        let name = &row.name;
        let period = self.just_now();

        let has_lag = matches!(row.lag, Measured::Current(_) | Measured::AtLeast(_));
        self.require("missing lag of a group", name, has_lag, |truth| {
            truth.is_lag_observable(name)
        });

        let is_true = match row.lag {
            Measured::Old { value, age_ms } => {
                let measured_ms =
                    age_ms.map_or(0, |age_ms| self.now().at_ms.saturating_sub(age_ms));
                let then = self
                    .history
                    .period(measured_ms.saturating_sub(self.tolerances.value_ms), u64::MAX);
                self.was_lag(then, name, value)
            }
            // Beside the mark of a missing coordinator, the offsets are the last known ones.
            Measured::AtLeast(0)
                if row.state == GroupState::NoCoordinator
                    && self.lacked_commit(self.ever(), name) =>
            {
                true
            }
            Measured::Current(lag) | Measured::AtLeast(lag)
                if row.state == GroupState::NoCoordinator =>
            {
                self.was_lag(self.ever(), name, lag)
            }
            Measured::Current(lag) => self.was_lag(period, name, lag),
            Measured::AtLeast(lag) => {
                (self.lacked_high_watermark(name) || self.lacked_commit(period, name))
                    && self.has_waiting_records(name, lag)
            }
            Measured::AtMost(_) | Measured::Awaited | Measured::Unknown => return,
        };
        self.check("lag of a group", name, (row.lag, row.state), is_true);
    }

    /// Whether a group has had a partition without a committed offset. In a rebalance, its
    /// partitions are not known.
    fn lacked_commit(&self, period: Period<'_>, name: &str) -> bool {
        let groups = self.ever().samples().filter_map(|truth| truth.groups.get(name));
        let ever_subscribed: BTreeSet<PartitionId> =
            groups.flat_map(|group| group.subscribed.iter().copied()).collect();

        let lacks_commit = |group: &GroupTruth| {
            let is_rebalancing = group.members > 0 && !group.is_stable;
            let subscribed = if group.members == 0 { &ever_subscribed } else { &group.subscribed };
            // A client gets an error for each partition whose share coordinator is out of reach.
            let may_lack_start = group.is_share_group && !self.tolerances.is_hosted;
            is_rebalancing
                || may_lack_start
                || subscribed.iter().any(|id| !group.positions.contains_key(id))
        };
        period.any(|truth| truth.group_is(name, lacks_commit))
    }

    fn was_lag(&self, period: Period<'_>, name: &str, lag: u64) -> bool {
        // The ends can be from just before the group's first commit in a partition, or from after
        // the deletion of an offset.
        let positions = self.now().groups.get(name).map(|group| &group.positions);
        let to_present_ends = |truth: &Truth| {
            if self.tolerances.is_hosted {
                return None;
            }
            self.now().lag_from(&truth.groups.get(name)?.positions)
        };

        let bounds = |truth: &Truth| {
            [
                truth.group_lag(name),
                positions.and_then(|now| truth.lag_from(now)),
                to_present_ends(truth),
            ]
        };
        period.spans_lag(lag, |truth| bounds(truth).into_iter().flatten())
    }

    /// Whether a group has had no coordinator, or one that an attached console may have missed.
    pub(super) fn lacked_coordinator(&self, period: Period<'_>, name: &str) -> bool {
        let Some(group) = self.now().groups.get(name) else { return false };
        let present =
            self.now().partition(&group.offsets_partition).first().and_then(|one| one.leader);
        period.any(|truth| {
            truth.group_is(name, |group| !group.has_coordinator)
                || truth.may_be(&group.offsets_partition, |one| {
                    self.brokers.may_lack_leader(one) || one.leader != present
                })
        })
    }

    /// Whether a leader has lately not reported the high watermark of a partition that a group has
    /// read, or that stores its progress.
    fn lacked_high_watermark(&self, name: &str) -> bool {
        let is_share_group = self.now().group_is(name, |group| group.is_share_group);
        let is_read = |one: PartitionTruth<'_>| {
            self.ever()
                .any(|truth| truth.group_is(name, |group| group.positions.contains_key(&one.id)))
        };

        self.now().partition_names().iter().any(|partition| {
            let is_needed = self.now().may_be(partition, is_read)
                || (is_share_group && *partition.topic == *SHARE_TOPIC);
            is_needed && self.lacked_high_watermark_of(partition)
        })
    }

    fn lacked_high_watermark_of(&self, name: &PartitionName) -> bool {
        let epoch = self.now().partition(name).first().map(|one| one.state.leader_epoch);
        self.was(name, |one| {
            self.brokers.may_lack_leader(one)
                || !one.has_observable_high_watermark()
                || Some(one.state.leader_epoch) != epoch
        })
    }

    /// Judges the committed offset, the lag and its age in each partition of the selected group.
    fn judge_group_detail(&mut self, detail: &GroupDetail) {
        let is_old = detail.state == GroupState::NoCoordinator;
        let period = if is_old { self.ever() } else { self.just_now() };

        for partition in &detail.partitions {
            let subject = format!("{} in {}", detail.name, partition.name);
            let position = |truth: &Truth| {
                let id = truth.partition_id(&partition.name)?;
                truth.groups.get(&detail.name)?.positions.get(&id).cloned()
            };

            if let Some(committed) = partition.committed {
                self.check(
                    "committed offset",
                    &subject,
                    committed,
                    period.spans(committed, position),
                );
            }

            if let Some(lag) = partition.lag().value() {
                let is_end_last_known = partition.end.current().is_none();
                let bounds = |truth: &Truth| {
                    let end = truth.high_watermark(truth.partition_id(&partition.name)?)?;
                    // The end can be from a moment without a committed offset, or the last known
                    // one.
                    let least_end = if is_end_last_known { 0 } else { *end.start() };
                    Some(LagBounds {
                        position: position(truth)
                            .or_else(|| period.samples().find_map(position))?,
                        end: least_end..=*end.end(),
                    })
                };
                let has_true_mark =
                    !is_end_last_known || self.lacked_high_watermark_of(&partition.name);
                self.check(
                    "lag of a group in a partition",
                    &subject,
                    lag,
                    has_true_mark && period.spans_lag(lag, bounds),
                );
            }

            if partition.age_ms.value().is_some() {
                let age = partition.age_ms;
                let is_true = self.was_age(
                    &detail.name,
                    self.now().partition_id(&partition.name),
                    age,
                    is_old,
                );
                self.check("age of a lag in a partition", &subject, age, is_true);
            }
        }
    }

    /// Whether the oldest record that a group has not committed was about this old, in one
    /// partition or in all. `is_old`: the console has marked the committed offsets as the last
    /// known ones.
    fn was_age(
        &self,
        name: &str,
        only: Option<PartitionId>,
        shown: Measured,
        is_old: bool,
    ) -> bool {
        let period = if is_old { self.ever() } else { self.lately() };

        // Each arrival takes a pass over the history, and most samples have the same positions.
        let mut arrivals = BTreeMap::new();
        let mut arrival_ms = |id: PartitionId, offset: i64| -> RangeInclusive<u64> {
            let known = arrivals.entry((id, offset));
            known.or_insert_with(|| self.history.arrival_ms(id, offset)).clone()
        };

        let bounds = |truth: &Truth| {
            let mut least_ms = 0;
            let mut most_ms = 0;
            for (id, position) in &truth.groups.get(name)?.positions {
                if only.is_some_and(|only| only != *id) {
                    continue;
                }

                let latest = if is_old { self.now() } else { truth };
                let has_lag = |sample: &Truth| {
                    sample.high_watermark(*id).is_some_and(|end| end.end() > position.start())
                };
                if has_lag(truth) || has_lag(latest) {
                    let first_arrival_ms = arrival_ms(*id, *position.start());
                    most_ms = most_ms.max(latest.at_ms.saturating_sub(*first_arrival_ms.start()));
                    let last_arrival_ms = arrival_ms(*id, *position.end());
                    least_ms = least_ms.max(truth.at_ms.saturating_sub(*last_arrival_ms.end()));
                }
            }

            let least_ms = least_ms.saturating_sub(AGE_STEP_MS);
            Some(least_ms.cast_signed()..=(most_ms + AGE_STEP_MS).cast_signed())
        };

        // An age is computed from a history, as a finding is.
        let shown_ms = shown.value().unwrap_or(0).cast_signed();
        match shown {
            Measured::Awaited | Measured::Unknown => true,
            Measured::Current(_) | Measured::Old { .. } => period.spans(shown_ms, bounds),
            Measured::AtLeast(_) => {
                period.samples().filter_map(bounds).any(|age_ms| *age_ms.end() >= shown_ms)
            }
            // It bounds the records that the group has not fetched, so the group needs members that
            // can fetch.
            Measured::AtMost(_) => period.any(|truth| {
                let can_fetch = |group: &GroupTruth| {
                    group.assigned.iter().any(|id| truth.acting_leaders(*id).next().is_some())
                };
                truth.group_is(name, can_fetch)
            }),
        }
    }

    /// Judges the numbers of a finding about a group that falls behind.
    pub(super) fn judge_lag_of_finding(&mut self, lagging: &GroupLagDiagnosis) {
        let GroupLagDiagnosis { group, lag: shown, age_ms, .. } = lagging;
        let lag = shown.value().unwrap_or(0);
        let is_last_known = shown.current().is_none();

        let is_true = if is_last_known {
            let has_reason = !self.tolerances.is_hosted
                || self.lacked_coordinator(self.lately(), group)
                || self.lacked_high_watermark(group);
            has_reason && self.was_lag(self.ever(), group, lag)
        } else {
            self.was_lag(self.lately(), group, lag)
        };
        self.check("lag in a finding", group, shown, is_true);

        if age_ms.value().is_some() {
            self.check(
                "age in a finding",
                group,
                age_ms,
                self.was_age(group, None, *age_ms, is_last_known),
            );
        }
    }

    pub(super) fn is_true_cause_of_lag(
        &self,
        group: &str,
        diagnosis: &ClusterProblemDiagnosis,
    ) -> bool {
        let mut verdicts = diagnosis
            .suspects
            .iter()
            .map(|suspect| self.slows_group(group, suspect, diagnosis.cause));
        if diagnosis.is_certain { verdicts.all(|slows| slows) } else { verdicts.any(|slows| slows) }
    }

    /// Whether a suspect has lately been in the state that the cause of a group's lag describes.
    fn slows_group(&self, name: &str, suspect: &FaultSuspect, cause: DiagnosisCause) -> bool {
        let lately = self.lately();
        let was = |period: Period<'_>, holds: &dyn Fn(&Truth, &GroupTruth) -> bool| {
            period.any(|truth| truth.group_is(name, |group| holds(truth, group)))
        };

        match (suspect, cause) {
            (FaultSuspect::Quota { .. }, _) => lately.any(Truth::has_quotas),
            (FaultSuspect::Transaction { .. }, _)
            | (
                FaultSuspect::Partition { .. } | FaultSuspect::Group { .. },
                DiagnosisCause::OpenTransaction,
            ) => {
                was(lately, &|truth, group| {
                    // A transaction can also hold the offsets of the group.
                    let offsets = truth.partition_id(&group.offsets_partition);
                    let partitions = group.positions.keys().copied().chain(offsets);
                    let mut leaders = partitions.flat_map(|id| truth.acting_leaders(id));
                    leaders.any(|leader| leader.last_stable_offset < leader.high_watermark)
                })
            }
            (FaultSuspect::Partition { partition }, DiagnosisCause::HotPartition) => {
                was(lately, &|truth, group| {
                    let lag = |id: &PartitionId| {
                        Some(truth.high_watermark(*id)?.end() - group.positions[id].start())
                    };
                    group.positions.keys().copied().max_by_key(lag) == truth.partition_id(partition)
                })
            }
            (FaultSuspect::Group { .. } | FaultSuspect::Client { .. }, _) => match cause {
                DiagnosisCause::NoMember => was(lately, &|_, group| group.members == 0),
                DiagnosisCause::Rebalances => {
                    let period =
                        self.history.last(REBALANCES_PERIOD_MS + self.tolerances.finding_ms);
                    // A rebalance of the consumer protocol can begin and end between two samples.
                    let generation = self.now().groups.get(name).map(|group| group.generation);
                    was(period, &|_, group| {
                        !group.is_stable || Some(group.generation) != generation
                    })
                }
                DiagnosisCause::RecordsDeleted => was(lately, &|truth, group| {
                    let mut positions = group.positions.iter();
                    positions.any(|(id, at)| {
                        truth.acting_leaders(*id).any(|leader| leader.log_start > *at.start())
                    })
                }),
                DiagnosisCause::StuckConsumer => {
                    // A committed offset can have been deleted since.
                    let groups = lately.samples().filter_map(|truth| truth.groups.get(name));
                    let read: BTreeSet<_> = groups.flat_map(|one| one.positions.keys()).collect();
                    read.into_iter().any(|id| self.had_no_commit(name, *id, STUCK_AFTER_MS))
                }
                // What a consumer does with its records is its own matter, so any consumer with a
                // lag can be too slow.
                _ => true,
            },
            _ => self.is_at_fault(suspect, cause),
        }
    }

    /// Whether a group's position has lately stayed the same for about this long, while records
    /// waited.
    fn had_no_commit(&self, name: &str, id: PartitionId, duration_ms: u64) -> bool {
        let position =
            |truth: &Truth| truth.groups.get(name)?.positions.get(&id).map(|at| *at.start());
        self.lately().any(|last| {
            let has_records =
                last.high_watermark(id).is_some_and(|end| *end.end() > position(last).unwrap_or(0));
            let from_ms = last.at_ms.checked_sub(duration_ms.saturating_sub(AGE_STEP_MS));
            let is_unchanged = |from_ms| {
                self.history.period(from_ms, last.at_ms).all(|one| position(one) == position(last))
            };
            has_records && from_ms.is_some_and(is_unchanged)
        })
    }

    /// Whether the group's committed offset was beyond the end of the log, and both shown offsets
    /// were true.
    pub(super) fn is_true_commit_beyond_log_end(&self, shown: &CommitBeyondLogEnd) -> bool {
        let committed =
            |one: PartitionTruth<'_>| one.committed_by(&shown.group).map(|offset| offset..=offset);

        // It is the end of the leader that the console shows. That one may have been replaced
        // lately, and append without knowing it.
        let states = self.lately().samples().flat_map(|truth| truth.partition(&shown.partition));
        let leaders: BTreeSet<_> = states.filter_map(|one| one.leader).collect();
        let leader_ends = |one: PartitionTruth<'_>| -> Vec<_> {
            let leads = |id: &&BrokerId| one.leader == Some(**id) || one.acts_as_leader(**id);
            let logs = leaders.iter().filter(leads).filter_map(|id| one.replica(*id));
            logs.map(|log| log.log_end..=log.peak_end).collect()
        };

        self.was(&shown.partition, |one| one.has_commit_beyond_end(&shown.group))
            && self.lately().spans(shown.committed, |truth| {
                truth.partition(&shown.partition).into_iter().filter_map(committed)
            })
            && self.lately().spans(shown.log_end, |truth| {
                truth.partition(&shown.partition).into_iter().flat_map(leader_ends)
            })
    }

    pub(super) fn is_true_stuck_group(&self, stuck: &StuckGroup) -> bool {
        let Some(id) = self.now().partition_id(&stuck.partition) else { return false };
        let is_read = self.lately().any(|truth| {
            truth.group_is(&stuck.name, |group| {
                group.subscribed.contains(&id)
                    && !(stuck.reason == StuckReason::Unassigned && group.assigned.contains(&id))
            })
        });

        // That a consumer is stuck says no more than the finding itself.
        let has_true_cause = stuck.diagnosis.as_ref().is_none_or(|one| {
            one.cause == DiagnosisCause::StuckConsumer
                || self.is_true_cause_of_lag(&stuck.name, one)
        });
        is_read
            && has_true_cause
            && self.had_no_commit(&stuck.name, id, stuck.stalled_ms)
            && self.has_waiting_records(&stuck.name, stuck.behind)
    }

    /// Whether at least so many records wait for a commit in the partitions that a group reads.
    pub(super) fn has_waiting_records(&self, name: &str, records: u64) -> bool {
        // During a rebalance no member owns a partition, and its records still wait.
        let read: BTreeSet<PartitionId> = self
            .ever()
            .samples()
            .filter_map(|one| one.groups.get(name))
            .flat_map(|one| one.subscribed.iter().chain(one.positions.keys()).copied())
            .collect();

        // A console reads the position and the end with different requests.
        let waiting = |id: &PartitionId| {
            let positions = self.lately().samples().filter_map(|truth| truth.groups.get(name));
            let position = positions
                .map(|group| group.positions.get(id).map_or(0, |position| *position.start()))
                .min();
            let end = self
                .lately()
                .samples()
                .filter_map(|truth| truth.high_watermark(*id))
                .map(|end| *end.end())
                .max();
            (end.unwrap_or(0) - position.unwrap_or(0)).max(0)
        };
        read.iter().map(waiting).sum::<i64>() >= records.cast_signed()
    }
}
