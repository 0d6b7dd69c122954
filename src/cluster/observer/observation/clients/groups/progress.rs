//! Applies the rule of `verdict` to a group: which partitions count, who owns them, and when a
//! commit was possible. It adds the rules for repeated rebalances and unassigned partitions.
//!
//! Time without a leader or a coordinator does not count, and neither do topics that the members
//! have left. A group is also stuck after [`REBALANCES_MIN`] recent rebalances without a commit, or
//! if records have waited for [`STUCK_AFTER_MS`] in a partition that no member has.
//!
//! Invariant: that a group is stuck depends neither on its state nor on new writes, so it lasts
//! until a commit moves.
//!
//! Not here: the cause (`diagnosis/lag`).

use super::lag::LagSample;
use super::verdict::{
    self, CommitHistory, GROWING_LAG_MIN, GroupSample, PartitionSample, ReadPartition,
};
use super::{
    ObservedGroup, ObservedGroupLookups, ObservedGroups, REBALANCES_MIN, REBALANCES_WINDOW_MS,
    TopicAndPartition,
};
use crate::pipelines::client_traffic::ObservedClientTraffic;
use kafkarium_view::{GroupRebalance, GroupState, STUCK_AFTER_MS, StuckGroup, StuckReason};
use std::sync::Arc;

/// Kafka's console consumer names its group with this prefix and a random number.
const CONSOLE_CONSUMER_PREFIX: &str = "console-consumer-";
/// A group that starts over is empty for up to this time at each restart, in milliseconds.
const RESTART_MS: u64 = 3_000;

impl ObservedGroups {
    /// The groups that make no progress, by name and without their causes.
    pub(crate) fn stuck_groups<'a>(
        &'a self,
        context: &'a dyn ObservedGroupLookups,
    ) -> impl Iterator<Item = StuckGroup> {
        self.known.values().filter(|known| known.is_stuck || known.starts_over).filter_map(
            |known| {
                let stuck = known.detail(1, context).stuck_summary(context.now_ms())?;
                if stuck.behind > 0 {
                    return Some(stuck);
                }

                // Before a first commit there is no lag.
                let overdue = known.commits.iter().filter(|(key, _)| known.overdue_ms(key) > 0);
                let behind =
                    overdue.map(|(_, commits)| commits.waiting_records().unsigned_abs()).sum();
                Some(StuckGroup { behind, ..stuck })
            },
        )
    }

    /// Notes the isolation level of a group's members, if their fetches show it.
    pub(crate) fn observe_isolation(&mut self, name: &str, traffic: &ObservedClientTraffic) {
        // Recorded states share a group until it changes.
        if let Some(known) = self.known.get_mut(name)
            && let Some(reads_uncommitted) = traffic.reads_uncommitted(&known.snapshot.members)
            && known.reads_uncommitted != reads_uncommitted
        {
            Arc::make_mut(known).reads_uncommitted = reads_uncommitted;
        }
    }

    pub(crate) fn reads_uncommitted(&self, name: &str) -> bool {
        self.known.get(name).is_some_and(|known| known.reads_uncommitted)
    }

    /// Whether the lag of a group has ever risen, so that its verdict needs last stable offsets.
    pub(crate) fn has_lag_risen(&self, name: &str) -> bool {
        self.known.get(name).is_some_and(|known| known.has_lag_risen)
    }

    /// The groups that only the lack of a commit interval saves from a finding, each with the
    /// number of records that wait.
    pub(crate) fn without_commit_interval(&self) -> impl Iterator<Item = (Arc<str>, u64)> {
        let unknown = self.known.iter().filter(|(_, known)| {
            known.commit_interval_ms.is_none()
                && !known.is_stuck
                && !known.is_lag_growing
                && known.has_long_wait()
        });
        unknown.map(|(name, known)| (Arc::clone(name), known.waiting_records()))
    }
}

impl ObservedGroup {
    /// Judges the commits in the partitions that it reads.
    pub(super) fn judge_commits(
        &mut self,
        at_ms: u64,
        samples: &[(TopicAndPartition, LagSample)],
        context: &dyn ObservedGroupLookups,
    ) {
        let coordinated_ms =
            self.loaded_ms.max(context.coordinated_since_ms(self.snapshot.partition));
        let is_regular =
            matches!(self.state, GroupState::Stable | GroupState::Empty) && at_ms > self.since_ms;
        let group = GroupSample {
            at_ms,
            has_lost_members: self.has_had_members() && self.has_no_consumer(at_ms),
            regular_since_ms: is_regular.then_some(self.since_ms.max(coordinated_ms)),
        };

        let mut sampled = self.sample_partitions(at_ms, coordinated_ms, samples, context);
        let mut partitions = Vec::from_iter(sampled.iter_mut().map(|(key, sample, history)| {
            let owner = if self.is_share_group() { None } else { self.owners.get(key) };
            ReadPartition { owner: owner.map(|owner| &**owner), sample: *sample, history }
        }));
        let verdict = verdict::judge(group, &mut partitions);

        self.commits =
            sampled.into_iter().map(|(key, _, history)| (key, Box::new(history))).collect();
        self.commit_interval_ms = verdict.commit_interval_ms;
        self.is_lag_growing = verdict.is_growing;
        self.has_lag_risen |= verdict.has_risen;
    }

    /// The partitions that it reads, with or without a committed offset, each with a sample and its
    /// history before that. It has had its coordinator since `coordinated_ms`.
    fn sample_partitions(
        &self,
        at_ms: u64,
        coordinated_ms: u64,
        samples: &[(TopicAndPartition, LagSample)],
        context: &dyn ObservedGroupLookups,
    ) -> Vec<(TopicAndPartition, PartitionSample, CommitHistory)> {
        if self.is_console_consumer() {
            return Vec::new();
        }
        let reported_offset = |(topic, number): &TopicAndPartition| {
            Some(self.snapshot.offsets.get(topic)?.get(number)?.offset)
        };

        let mut sampled = Vec::new();
        let mut add = |partition: &TopicAndPartition, committed: Option<i64>, end: i64| {
            let (topic, number) = partition;
            let history =
                self.commits.get(partition).map(Box::as_ref).copied().unwrap_or_else(|| {
                    // Without a member, no consumer can have begun at the end.
                    let is_unread = self.unassigned.contains(partition);
                    let first = if is_unread { context.log_start(topic, *number) } else { None };
                    let mut history = CommitHistory::new(committed, first.unwrap_or(end));
                    history.began_unassigned = is_unread;
                    history
                });

            // A group that has committed elsewhere may work through its partitions in turn.
            let first_fetch = self.first_fetches.get(partition).copied().or(history.first_fetch());
            let mut sample = PartitionSample {
                committed,
                end,
                first_fetch: if self.snapshot.offsets.is_empty() { first_fetch } else { None },
                transactional_end: context.transactional_end(topic, *number),
                ..PartitionSample::default()
            };

            // Only a wait needs the rest, and most partitions have none.
            if committed.is_none_or(|offset| offset < end) {
                let led_ms = context.led_since_ms(topic, *number);
                sample.available_since_ms = led_ms.map(|led_ms| led_ms.max(coordinated_ms));
                sample.has_member = self.has_member_for(topic);
                if !self.reads_uncommitted {
                    sample.open_transaction_offset =
                        context.open_transaction_offset(topic, *number);
                }
            }
            sampled.push((partition.clone(), sample, history));
        };

        for (partition, sample) in
            samples.iter().filter(|((topic, _), _)| self.is_subscribed_to(topic))
        {
            // An attached cluster can report a commit before the end that it has reached. The
            // position would show two commits then.
            let committed = reported_offset(partition).unwrap_or(sample.position());
            add(partition, Some(committed), sample.end);
        }

        // An attached cluster reports the offsets of a group later than its members.
        let knows_offsets = !self.is_share_group() && self.measured_ms != Some(0);
        let mut read = Vec::from_iter(self.owners.keys());
        match self.state {
            GroupState::Stable => {
                read.extend(self.unassigned.iter().filter(|key| !self.owners.contains_key(key)));
            }
            GroupState::Empty if at_ms >= self.since_ms + REBALANCES_WINDOW_MS => {}
            // A wait for a first commit continues while the members come and go.
            _ => {
                let uncommitted = self.commits.iter().filter(|(_, one)| !one.has_committed());
                let keys = uncommitted.map(|(key, _)| key);
                read.extend(keys.filter(|key| !self.owners.contains_key(key)));
            }
        }
        for partition @ (topic, number) in read {
            // Whether records wait in a partition without a member depends on the start of its log.
            let awaits_start = || {
                context.coverage().is_some()
                    && self.unassigned.contains(partition)
                    && !self.commits.contains_key(partition)
                    && context.log_start(topic, *number).is_none()
            };
            if knows_offsets
                && !awaits_start()
                && reported_offset(partition).is_none()
                && let Some(end) = context.high_watermark(topic, *number)
            {
                add(partition, None, end);
            }
        }
        sampled
    }

    /// Whether it is a group that Kafka's console consumer has made up. That never commits.
    fn is_console_consumer(&self) -> bool {
        let number = self.snapshot.group.strip_prefix(CONSOLE_CONSUMER_PREFIX);
        self.has_never_committed() && number.is_some_and(|number| number.parse::<u32>().is_ok())
    }

    fn has_never_committed(&self) -> bool {
        self.snapshot.offsets.is_empty() && !self.is_share_group()
    }

    /// Whether a group with the usual commit interval would have a finding by now.
    fn has_long_wait(&self) -> bool {
        let at_ms = self.checked_at_ms();
        let mut commits = self.commits.values();
        if !self.snapshot.members.is_empty() {
            return commits.any(|one| one.waited_ms(at_ms) >= STUCK_AFTER_MS);
        }

        !self.has_had_members()
            && !self.is_idle(at_ms)
            && self.lag >= Some(GROWING_LAG_MIN.unsigned_abs())
            && commits.any(|one| one.unread_ms() >= STUCK_AFTER_MS && one.has_recent_write(at_ms))
    }

    /// Whether a member reads a topic, or is about to.
    fn has_member_for(&self, topic: &Arc<str>) -> bool {
        let members = &self.snapshot.members;
        if !self.owners.is_empty() {
            return !members.is_empty() && self.is_subscribed_to(topic);
        }

        // Not every cluster reports the subscriptions during a rebalance.
        let is_rebalancing = self.state != GroupState::Stable;
        members.iter().any(|member| {
            member.subscribes.contains(topic) || (is_rebalancing && member.subscribes.is_empty())
        })
    }

    /// Decides whether the group is stuck, or keeps starting over.
    pub(super) fn judge_progress(&mut self, at_ms: u64) {
        let loop_start_ms = self.rebalance_loop_start_ms(at_ms);
        let mut is_in_loop = false;
        for commits in self.commits.values_mut() {
            if commits.waiting_since_ms().is_some_and(|since_ms| Some(since_ms) <= loop_start_ms) {
                commits.mark_rebalance_loop();
                is_in_loop = true;
            }
        }

        // Members that keep leaving and joining again leave it empty for moments.
        let is_overdue = |key: &TopicAndPartition| {
            self.overdue_ms(key) > 0 && (is_in_loop || self.has_member_for(&key.0))
        };
        self.is_stuck = self.commits.keys().any(is_overdue);

        // The position of a share group also moves back when a new leader loads its last state.
        let has_members = self.state != GroupState::Empty || at_ms < self.since_ms + RESTART_MS;
        let checked_at_ms = self.checked_at_ms();
        self.starts_over = has_members
            && !self.is_share_group()
            && self.commits.values().any(|one| one.start_over_period_ms(checked_at_ms).is_some());
    }

    /// The rebalances of the last [`REBALANCES_WINDOW_MS`], the oldest first.
    pub(super) fn recent_rebalances(&self, at_ms: u64) -> impl Iterator<Item = &GroupRebalance> {
        self.rebalances
            .iter()
            .filter(move |one| one.generation.is_some() && at_ms < one.at_ms + REBALANCES_WINDOW_MS)
    }

    /// When the first of its last [`REBALANCES_MIN`] rebalances began, if all are recent and came
    /// after its last commit.
    fn rebalance_loop_start_ms(&self, at_ms: u64) -> Option<u64> {
        // The members of a share group keep reading while others join or leave.
        if self.is_share_group() {
            return None;
        }
        let since_commit = Vec::from_iter(
            self.recent_rebalances(at_ms).filter(|one| one.at_ms > self.committed_ms),
        );
        let start = since_commit.iter().rev().nth(REBALANCES_MIN - 1)?;

        // An application that starts or stops needs a rebalance for each of its members.
        let earlier = self.rebalances.iter().filter(|one| one.at_ms < since_commit[0].at_ms);
        let members_before = earlier.rev().find_map(|one| one.effect).map_or(0, |one| one.members);
        let scaled_by = self.snapshot.members.len().abs_diff(members_before);
        (since_commit.len() > scaled_by).then_some(start.at_ms)
    }

    /// How long records have waited for a commit, in milliseconds, rounded to whole seconds; 0 if
    /// the group's commit interval explains that.
    pub(super) fn overdue_ms(&self, key: &TopicAndPartition) -> u64 {
        let Some(commits) = self.commits.get(key) else { return 0 };
        let waited_ms = commits.waited_ms(self.checked_at_ms());
        let is_unassigned = self.state == GroupState::Stable && self.unassigned.contains(key);
        let is_overdue = (is_unassigned && waited_ms >= STUCK_AFTER_MS)
            || commits.is_stuck(self.commit_interval_ms, self.checked_at_ms());

        // A loop of rebalances is found sooner. A whole second would date the wait too early.
        match waited_ms {
            _ if !is_overdue => 0,
            0..1_000 => waited_ms.max(1),
            _ => waited_ms / 1_000 * 1_000,
        }
    }

    /// How it fails to advance in a partition; `None` if it does not.
    pub(super) fn stuck_reason(&self, key: &TopicAndPartition) -> Option<StuckReason> {
        let commits = self.commits.get(key)?;
        if self.is_stuck && self.overdue_ms(key) > 0 {
            let is_settled = self.state == GroupState::Stable && !commits.has_rebalance_loop();
            return Some(if is_settled && self.has_never_committed() {
                StuckReason::NeverCommitted
            } else {
                StuckReason::NoCommit
            });
        }

        let period_ms = commits.start_over_period_ms(self.checked_at_ms())?;
        self.starts_over.then_some(StuckReason::StartsOver { period_ms })
    }

    /// The records that wait for a commit in the partitions that it reads.
    pub(super) fn waiting_records(&self) -> u64 {
        self.commits.values().map(|commits| commits.waiting_records().unsigned_abs()).sum()
    }
}
