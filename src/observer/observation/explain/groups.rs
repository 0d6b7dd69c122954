//! Explains the state of a group, its lag, and open transactions.
//!
//! Invariants: as in `explain`. Why the code of a consumer is slow is unknown; the known facts about it are shown instead.

use super::super::partition::ObservedPartition;
use super::Explainer;
use super::pipelines::PAUSE_MS;
use kafkarium_base::format::{format_duration, format_thousands};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    CausalExplanation, CausalExplanationStep, ClusterProblemDiagnosis, GroupDetail, GroupMember, GroupState,
    StuckGroup, TimelineEventKind,
};
use std::collections::BTreeMap;

/// An application that waits for records for less than this part of its time is busy, in millionths.
const IDLE_RATIO_MIN: u64 = 100_000;
/// The maximum number of steps about reads from followers.
const FOLLOWER_STEPS_MAX: usize = 3;

impl Explainer<'_> {
    pub(crate) fn explain_group(&self, name: &str) -> Option<CausalExplanation> {
        let detail = self.groups.detail(name, &self.clients.group_lookups())?;
        let lag_steps = self.lag_steps(name);
        if !lag_steps.is_empty() {
            let mut explanation = self.build_explanation(format!("Why does {name} lag?"), None, None);
            explanation.steps = lag_steps;
            explanation.steps.extend(self.slow_poll_step(&detail));
            return Some(explanation);
        }
        if let Some(stuck) = detail.stuck_summary(self.time.at_ms) {
            let mut explanation = self.explain_stuck_group(&detail, &stuck);
            explanation.steps.extend(self.slow_poll_step(&detail));
            return Some(explanation);
        }
        let status = self.groups.group_status(name, &self.clients.group_lookups())?;
        let (question, from) = match status.state {
            GroupState::NoCoordinator => {
                let broker = self.brokers.get(status.coordinator);
                let from = broker.and_then(|broker| broker.fencing.or(broker.state_event));
                (format!("Why has {name} no coordinator?"), from)
            }
            GroupState::Stable | GroupState::Empty => (format!("Why did {name} rebalance last?"), status.rebalancing),
            _ => (format!("Why does {name} rebalance?"), status.rebalancing),
        };
        let mut explanation = self.build_explanation(question, from, None);
        explanation.steps.extend(self.slow_poll_step(&detail));
        explanation.steps.extend(self.throttled_member_step(&detail));
        let read = detail.partitions.iter().filter(|one| one.owner.is_some());
        let known = read.filter_map(|one| self.partitions.by_name(&one.name.topic, one.name.partition));
        explanation
            .steps
            .extend(known.flat_map(|partition| self.explain_follower_reads(partition)).take(FOLLOWER_STEPS_MAX));
        if explanation.steps.is_empty() && !explanation.truncated {
            explanation.steps.push(CausalExplanationStep {
                at_ms: status.since_ms,
                kind: TimelineEventKind::GroupStable,
                text: "It has been so since it was first seen.".to_owned(),
                expected: false,
            });
        }
        Some(explanation)
    }

    /// The member that brokers throttle most, because its client has used up a quota.
    fn throttled_member_step(&self, group: &GroupDetail) -> Option<CausalExplanationStep> {
        let wait_ms = |member: &&GroupMember| self.traffic.max_throttle_ms(&member.client, &member.host);
        let worst = group.members.iter().max_by_key(wait_ms)?;
        let wait_ms = Some(wait_ms(&worst)).filter(|wait_ms| *wait_ms > 0)?;
        let client = &worst.client;
        let wait = format_duration(wait_ms);
        let text = format!("{client} has used up a quota: brokers make it wait up to {wait} after a request.");
        Some(CausalExplanationStep {
            at_ms: self.time.at_ms,
            kind: TimelineEventKind::Throttled,
            text,
            expected: false,
        })
    }

    /// A member whose application takes long to process its records while others wait, as its client reports.
    fn slow_poll_step(&self, group: &GroupDetail) -> Option<CausalExplanationStep> {
        let waits = group.partitions.iter().filter_map(|partition| partition.lag()).sum::<u64>();
        let measured = |member: &GroupMember| self.traffic.client_metrics(&member.client, &member.host);
        let between_ms = |member: &GroupMember| measured(member).between_polls_us.unwrap_or(0) / 1_000;
        let slowest = group.members.iter().max_by_key(|member| between_ms(member))?;
        let between_ms = between_ms(slowest);
        let max_poll_ms = slowest.rebalance_timeout_ms;
        let text = format!(
            "The application {} takes {} between polls, and may take {} (max.poll.interval.ms).",
            slowest.client,
            format_duration(between_ms),
            format_duration(max_poll_ms)
        );
        // Clients of librdkafka do not report how often they poll.
        let busiest = group.members.iter().filter(|_| between_ms == 0).find_map(|member| {
            let idle = measured(member).idle_ratio.filter(|idle| *idle < IDLE_RATIO_MIN)?;
            let idle = idle / 10_000;
            Some(format!(
                "The application {} waits for records {idle} % of its time, and works the rest.",
                member.client
            ))
        });
        let is_slow = waits > 0 && (busiest.is_some() || between_ms > 0 && between_ms >= PAUSE_MS.min(max_poll_ms));
        let text = busiest.unwrap_or(text);
        is_slow.then_some(CausalExplanationStep {
            at_ms: self.time.at_ms,
            kind: TimelineEventKind::Suspended,
            text,
            expected: false,
        })
    }

    fn explain_stuck_group(&self, group: &GroupDetail, stuck: &StuckGroup) -> CausalExplanation {
        let StuckGroup { name, partition, stalled_ms, .. } = stuck;
        let now_ms = self.time.at_ms;
        let mut explanation =
            self.build_explanation(format!("Why does {name} commit nothing in {partition}?"), None, None);
        let mut add_step =
            |at_ms, kind, text| explanation.steps.push(CausalExplanationStep { at_ms, kind, text, expected: false });
        let known = group.partitions.iter().find(|one| one.name == *partition);
        let leader = self.partitions.by_name(&partition.topic, partition.partition);
        let leader = leader.and_then(|known| known.reachable_leader(self.liveness));
        // A leader that clients or followers cannot reach returns no records, and no error.
        let is_of_leader = |one: &ClusterProblemDiagnosis| leader.is_some_and(|leader| one.involves_broker(leader));
        let has_cause = self.diagnoser.cluster_diagnoses().iter().any(is_of_leader);
        if let Some(known) = known {
            let offset = known.committed.map_or_else(|| "–".to_owned(), format_thousands);
            let behind = known.lag().map_or(0, |lag| i64::try_from(lag).unwrap_or(i64::MAX));
            let text =
                format!("Its committed offset is {offset}, and its lag is {} records.", format_thousands(behind));
            add_step(now_ms.saturating_sub(*stalled_ms), TimelineEventKind::HighWatermarkStalled, text);
        }
        let member = known.and_then(|known| group.members.get(known.owner?));
        if let Some(member) = member {
            let client = &member.client;
            let heartbeat_ms = member.last_request_ms.unwrap_or(now_ms);
            let silent_ms = now_ms.saturating_sub(heartbeat_ms);
            let session = format_duration(member.session_timeout_ms);
            // Clients send at least three heartbeats per session timeout.
            if member.last_request_ms.is_some() && silent_ms > member.session_timeout_ms / 2 {
                let text = format!(
                    "Its member {client} sent its last heartbeat: it is stuck, or cannot reach its coordinator."
                );
                add_step(heartbeat_ms, TimelineEventKind::Suspended, text);
                let text = format!(
                    "Without a heartbeat, other members take its partitions over (session.timeout.ms = {session})."
                );
                let at_ms = heartbeat_ms + member.session_timeout_ms;
                explanation.steps.push(CausalExplanationStep {
                    at_ms,
                    kind: TimelineEventKind::GroupRebalances,
                    text,
                    expected: true,
                });
            } else {
                let text = if has_cause {
                    format!("Its member {client} is alive and gets no records.")
                } else {
                    format!("Its member {client} is alive: it is stuck, slow, or waits for a transaction.")
                };
                add_step(heartbeat_ms, TimelineEventKind::GroupStable, text);
            }
        }
        self.prepend_diagnoses(&mut explanation, is_of_leader);
        explanation
    }

    pub(crate) fn explain_transaction(&self, id: &str) -> Option<CausalExplanation> {
        let row = self.coordinated.transaction_row(self.liveness, id, self.time.wall_ms)?;
        let open = row.open?;
        let now_ms = self.time.at_ms;
        let mut explanation = self.build_explanation(format!("Why is a transaction of {id} still open?"), None, None);
        let partitions =
            if open.partitions == 1 { "1 partition".to_owned() } else { format!("{} partitions", open.partitions) };
        let step =
            |at_ms, text, expected| CausalExplanationStep { at_ms, kind: TimelineEventKind::Mark, text, expected };
        explanation.steps.push(step(
            now_ms.saturating_sub(open.for_ms),
            format!("It began, and wrote to {partitions}."),
            false,
        ));
        let text =
            "Its producer has neither committed nor aborted it: it still works, is stuck, or is gone.".to_owned();
        explanation.steps.push(step(now_ms, text, false));
        let text = format!(
            "If nothing changes, broker {} aborts it (transaction.timeout.ms = {}). Until then consumers with \
             read_committed wait where it began.",
            row.coordinator,
            format_duration(open.timeout_ms)
        );
        explanation.steps.push(step(now_ms + open.timeout_ms.saturating_sub(open.for_ms), text, true));
        Some(explanation)
    }

    /// The consumers that read a partition from a follower, in a sentence for each follower.
    pub(super) fn explain_follower_reads(&self, partition: &ObservedPartition) -> Vec<CausalExplanationStep> {
        let mut by_broker: BTreeMap<BrokerId, (Vec<String>, Option<String>)> = BTreeMap::new();
        for reader in self.clients.follower_fetch_consumers(partition) {
            let (names, rack) = by_broker.entry(reader.broker).or_default();
            names.push(reader.client.to_string());
            *rack = reader.rack;
        }
        let step = |(broker, (names, rack)): (BrokerId, (Vec<String>, Option<String>))| {
            let rack = rack.map(|rack| format!(" of rack {rack}")).unwrap_or_default();
            let reads = if names.len() == 1 { "reads" } else { "read" };
            let names = names.join(", ");
            let text =
                format!("{names} {reads} {} from broker {broker}, the replica{rack} (client.rack).", partition.name);
            CausalExplanationStep {
                at_ms: self.time.at_ms,
                kind: TimelineEventKind::GroupStable,
                text,
                expected: false,
            }
        };
        by_broker.into_iter().map(step).collect()
    }
}
