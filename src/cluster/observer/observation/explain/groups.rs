//! Explains the state of a group, its lag, and open transactions.
//!
//! Invariants: as in `explain`. Why the code of a consumer is slow is unknown; the known facts
//! about it are shown instead.

use super::super::partition::ObservedPartition;
use super::diagnosis::cause_step;
use super::pipelines::PAUSE_MS;
use super::{Explainer, expected_step, explanation_of, observed_step};
use crate::observation::diagnosis::describe_awaited_members;
use kafkarium_base::format::{format_counted_noun, format_duration, format_thousands, inflect};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    CausalExplanation, CausalExplanationStep, ClusterProblemDiagnosis, DiagnosisCause, GroupDetail,
    GroupMember, GroupState, StuckGroup, StuckReason, TimelineEventKind,
};
use std::collections::BTreeMap;

/// An application that waits for records for less than this part of its time is busy, in
/// millionths.
const IDLE_RATIO_MIN: u64 = 100_000;
const MILLIONTHS_PER_PERCENT: u64 = 10_000;
/// The maximum number of steps about reads from followers.
const FOLLOWER_STEPS_MAX: usize = 3;

/// The consumers that read a partition from one follower.
#[derive(Default)]
struct FollowerReaders {
    clients: Vec<String>,
    rack: Option<String>,
}

impl Explainer<'_> {
    /// The worst problem of a group, or else its last rebalance.
    pub(crate) fn explain_group(&self, name: &str) -> Option<CausalExplanation> {
        let detail = self.groups.detail(name, &self.clients.group_lookups())?;
        let lag_steps = self.lag_steps(name);
        let blocked = || {
            self.diagnoser.groups_blocked_from_start().into_iter().find(|one| *one.name == *name)
        };

        let mut explanation = if !lag_steps.is_empty() {
            explanation_of(format!("Why does {name} lag?"), lag_steps)
        } else if let Some(stuck) = detail.stuck_summary(self.time.at_ms).or_else(blocked) {
            self.explain_stuck_group(&detail, &stuck)
        } else {
            return self
                .explain_commit_beyond_log_end(name)
                .or_else(|| self.explain_group_state(&detail));
        };
        explanation.steps.extend(self.slow_poll_step(&detail));
        Some(explanation)
    }

    /// A log becomes shorter in an election. The finding adds the offsets.
    fn explain_commit_beyond_log_end(&self, name: &str) -> Option<CausalExplanation> {
        let commit = self
            .clients
            .commits_beyond_log_end()
            .into_iter()
            .find(|commit| *commit.group == *name)?;
        let question = format!("Why has {name} committed beyond the end of {}?", commit.partition);
        Some(self.build_explanation(question, self.last_unclean_election(&commit.partition), None))
    }

    /// Why a group has no coordinator or has rebalanced, and what slows its members.
    fn explain_group_state(&self, group: &GroupDetail) -> Option<CausalExplanation> {
        let name = &group.name;
        let status = self.groups.group_status(name, &self.clients.group_lookups())?;
        let (question, from) = match status.state {
            GroupState::NoCoordinator => {
                let coordinator = self.brokers.get(status.coordinator);
                let failure = coordinator.and_then(|broker| broker.fencing.or(broker.state_event));
                (format!("Why has {name} no coordinator?"), failure)
            }
            GroupState::Stable | GroupState::Empty => {
                (format!("Why did {name} rebalance last?"), status.rebalancing)
            }
            _ => (format!("Why does {name} rebalance?"), status.rebalancing),
        };

        let mut explanation = self.build_explanation(question, from, None);
        let awaited = describe_awaited_members(group);
        explanation.steps.extend(
            awaited.map(|text| self.present_step(TimelineEventKind::GroupRebalances, text)),
        );
        explanation.steps.extend(self.slow_poll_step(group));
        explanation.steps.extend(self.throttled_member_step(group));

        let assigned = group.partitions.iter().filter(|one| one.owner.is_some());
        let partitions =
            assigned.filter_map(|one| self.partitions.by_name(&one.name.topic, one.name.partition));
        let follower_reads =
            partitions.flat_map(|partition| self.explain_follower_reads(partition));
        explanation.steps.extend(follower_reads.take(FOLLOWER_STEPS_MAX));

        if explanation.steps.is_empty() && !explanation.truncated {
            let text = "It has been so since it was first seen.";
            let kind = match status.state {
                GroupState::Stable | GroupState::Empty => TimelineEventKind::GroupStable,
                _ => TimelineEventKind::GroupRebalances,
            };
            explanation.steps.push(observed_step(status.since_ms, kind, text));
        }
        Some(explanation)
    }

    /// The member that brokers throttle most, because its client has used up a quota.
    fn throttled_member_step(&self, group: &GroupDetail) -> Option<CausalExplanationStep> {
        let throttle_ms =
            |member: &&GroupMember| self.traffic.max_throttle_ms(&member.client, &member.host);
        let worst = group
            .members
            .iter()
            .max_by_key(throttle_ms)
            .filter(|member| throttle_ms(member) > 0)?;

        let wait = format_duration(throttle_ms(&worst));
        let text = format!(
            "{} has used up a quota: brokers make it wait up to {wait} after a request.",
            worst.client
        );
        Some(self.present_step(TimelineEventKind::Throttled, text))
    }

    /// A member whose application takes long to process its records while others wait, as its
    /// client reports.
    fn slow_poll_step(&self, group: &GroupDetail) -> Option<CausalExplanationStep> {
        if !group.partitions.iter().any(|partition| partition.lag().value() > Some(0)) {
            return None;
        }

        let metrics =
            |member: &GroupMember| self.traffic.client_metrics(&member.client, &member.host);
        let between_polls_ms =
            |member: &&GroupMember| metrics(member).between_polls_us.unwrap_or(0) / 1_000;
        let slowest = group.members.iter().max_by_key(between_polls_ms)?;
        let max_poll_ms = slowest.rebalance_timeout_ms;

        let text = match between_polls_ms(&slowest) {
            // Clients of librdkafka do not report how often they poll.
            0 => group.members.iter().find_map(|member| {
                let idle_percent =
                    metrics(member).idle_ratio.filter(|idle| *idle < IDLE_RATIO_MIN)?
                        / MILLIONTHS_PER_PERCENT;
                Some(format!(
                    "The application {} waits for records {idle_percent} % of its time, and works \
                     the rest.",
                    member.client
                ))
            })?,
            took_ms if took_ms >= PAUSE_MS.min(max_poll_ms) => format!(
                "The application {} takes {} between polls, and may take {} \
                 (max.poll.interval.ms).",
                slowest.client,
                format_duration(took_ms),
                format_duration(max_poll_ms)
            ),
            _ => return None,
        };
        Some(self.present_step(TimelineEventKind::Suspended, text))
    }

    /// Why a group commits nothing in a partition: its position, the member that owns the
    /// partition, and the problems of its leader.
    fn explain_stuck_group(&self, group: &GroupDetail, stuck: &StuckGroup) -> CausalExplanation {
        let StuckGroup { name, partition, stalled_ms, .. } = stuck;
        let mut explanation =
            explanation_of(format!("Why does {name} commit nothing in {partition}?"), Vec::new());

        if matches!(stuck.reason, StuckReason::NeverCommitted | StuckReason::StartsOver { .. }) {
            let sentences: Vec<String> = match self.diagnoser.diagnose_stuck_group(stuck) {
                Some(diagnosis) => diagnosis.sentences().collect(),
                None => [stuck.symptom()].into_iter().chain(stuck.reasons()).collect(),
            };
            let steps =
                sentences.into_iter().map(|text| self.present_step(TimelineEventKind::Mark, text));
            return explanation_of(format!("Why does the lag of {name} stay?"), steps.collect());
        }
        if stuck.reason == StuckReason::Unassigned {
            let since_ms = self.time.at_ms.saturating_sub(*stalled_ms);
            let text =
                format!("{partition} has records and no member. {}", StuckGroup::UNASSIGNED_CAUSE);
            explanation.steps.push(observed_step(since_ms, TimelineEventKind::GroupStable, text));
            return explanation;
        }

        // A leader that clients or followers cannot reach returns no records, and no error.
        let observed = self.partitions.by_name(&partition.topic, partition.partition);
        let leader = observed.and_then(|observed| observed.reachable_leader(self.liveness));
        let is_of_leader = |one: &ClusterProblemDiagnosis| {
            leader.is_some_and(|leader| one.involves_broker(leader))
        };

        if let Some(position) = group.partitions.iter().find(|one| one.name == *partition) {
            let text = match (position.committed, position.lag().value()) {
                (Some(offset), Some(lag)) => format!(
                    "Its committed offset is {}, and its lag is {} {}.",
                    format_thousands(offset),
                    format_thousands(lag.cast_signed()),
                    inflect("record", lag == 1)
                ),
                _ => "It has no committed offset there, and records wait.".to_owned(),
            };
            // The wait leaves out rebalances and outages, so it has no start that could date this.
            let kind = TimelineEventKind::HighWatermarkStalled;
            explanation.steps.push(self.present_step(kind, text));

            let member = position.owner.and_then(|index| group.members.get(index));
            let diagnosis = self.diagnoser.diagnose_stuck_group(stuck);
            if let Some(known) = diagnosis.filter(|one| one.cause != DiagnosisCause::StuckConsumer)
            {
                explanation.steps.push(cause_step(&known));
            } else if let Some(member) = member {
                explanation
                    .steps
                    .extend(observed.into_iter().flat_map(|one| self.explain_follower_reads(one)));
                let is_leader_at_fault =
                    self.diagnoser.cluster_diagnoses().iter().any(is_of_leader);
                explanation.steps.extend(self.stuck_member_steps(member, is_leader_at_fault));
            }
        }

        self.insert_diagnoses(&mut explanation, is_of_leader);
        explanation
    }

    /// What the heartbeats of a member that commits nothing show.
    fn stuck_member_steps(
        &self,
        member: &GroupMember,
        is_leader_at_fault: bool,
    ) -> Vec<CausalExplanationStep> {
        let client = &member.client;
        let heartbeat_ms = member.last_request_ms.unwrap_or(self.time.at_ms);

        // Clients send at least three heartbeats per session timeout.
        if self.time.at_ms.saturating_sub(heartbeat_ms) > member.session_timeout_ms / 2 {
            let silence = format!(
                "Its member {client} sent its last heartbeat: it is stuck, or cannot reach its \
                 coordinator."
            );
            let session = format_duration(member.session_timeout_ms);
            let timeout = format!(
                "Without a heartbeat, other members take its partitions over (session.timeout.ms \
                 = {session})."
            );
            return vec![
                observed_step(heartbeat_ms, TimelineEventKind::Suspended, silence),
                expected_step(
                    heartbeat_ms + member.session_timeout_ms,
                    TimelineEventKind::GroupRebalances,
                    timeout,
                ),
            ];
        }

        let text = if is_leader_at_fault {
            format!("Its member {client} is alive and gets no records.")
        } else {
            format!("Its member {client} is alive: it is stuck, slow, or waits for a transaction.")
        };
        vec![observed_step(heartbeat_ms, TimelineEventKind::GroupStable, text)]
    }

    pub(crate) fn explain_transaction(&self, id: &str) -> Option<CausalExplanation> {
        let row = self.coordinated.transaction_row(self.liveness, id, self.time.wall_ms)?;
        let mut open = row.open?;
        // The start time of a coordinator is wrong if its clock is.
        if let Some(long) = self.clients.long_transaction()
            && long.id.as_deref() == Some(id)
        {
            open.for_ms = long.for_ms.value().unwrap_or(open.for_ms);
        }
        let now_ms = self.time.at_ms;

        let start = format!(
            "It began, and wrote to {}.",
            format_counted_noun(open.partitions, "partition")
        );
        let state = "Its producer has neither committed nor aborted it: it still works, is stuck, \
                     or is gone.";
        let timeout = format!(
            "If nothing changes, broker {} aborts it (transaction.timeout.ms = {}). Until then \
             consumers with read_committed wait where it began.",
            row.coordinator,
            format_duration(open.timeout_ms)
        );

        let steps = vec![
            observed_step(now_ms.saturating_sub(open.for_ms), TimelineEventKind::Mark, start),
            observed_step(now_ms, TimelineEventKind::Mark, state),
            expected_step(
                now_ms + open.timeout_ms.saturating_sub(open.for_ms),
                TimelineEventKind::Mark,
                timeout,
            ),
        ];
        Some(explanation_of(format!("Why is a transaction of {id} still open?"), steps))
    }

    /// The consumers that read a partition from a follower, in a sentence for each follower.
    pub(super) fn explain_follower_reads(
        &self,
        partition: &ObservedPartition,
    ) -> Vec<CausalExplanationStep> {
        let mut by_follower: BTreeMap<BrokerId, FollowerReaders> = BTreeMap::new();
        for consumer in self.clients.follower_fetch_consumers(partition) {
            let readers = by_follower.entry(consumer.broker).or_default();
            readers.clients.push(consumer.client.to_string());
            readers.rack = consumer.rack;
        }

        let mut steps = Vec::new();
        for (broker, FollowerReaders { clients, rack }) in by_follower {
            let rack = rack.map(|rack| format!(" of rack {rack}")).unwrap_or_default();
            let reads = if clients.len() == 1 { "reads" } else { "read" };
            let clients = clients.join(", ");
            let text = format!(
                "{clients} {reads} {} from broker {broker}, the replica{rack} (client.rack).",
                partition.name
            );
            steps.push(self.present_step(TimelineEventKind::GroupStable, text));
        }
        steps
    }
}
