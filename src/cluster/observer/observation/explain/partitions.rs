//! Explains the state of a partition: why it has no leader, stalls or lacks a replica, and what
//! happens next.

use super::super::partition::{BrokerAvailability, ObservedPartition, liveness_of};
use super::{Explainer, expected_step, observed_step};
use kafkarium_base::format::{format_counted_noun, format_thousands};
use kafkarium_command::timeouts::{format_with_kafka_default, kafka_default_config};
use kafkarium_engine::observe::CausalEventId;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    CausalExplanation, CausalExplanationStep, PartitionName, PartitionSeverity, TimelineEventKind,
};

fn election_event(partition: &ObservedPartition) -> Option<CausalEventId> {
    partition.election.map(|(mark, _)| mark.event)
}

impl Explainer<'_> {
    pub(super) fn explain_partition(&self, partition: &ObservedPartition) -> CausalExplanation {
        let mut explanation = match partition.counted.severity {
            PartitionSeverity::NoLeader => self.explain_missing_leader(partition),
            PartitionSeverity::Stalled => self.explain_stall(partition),
            PartitionSeverity::MissingCopy => self.explain_missing_replica(partition),
            PartitionSeverity::Healthy => self.explain_leader(partition),
        };
        self.insert_partition_outage(&mut explanation, partition);
        if partition.counted.severity == PartitionSeverity::Healthy {
            return explanation;
        }

        let replicas = &partition.state.replicas;
        self.insert_diagnoses(&mut explanation, |one| {
            replicas.iter().any(|broker| one.involves_broker(*broker))
        });
        explanation
    }

    /// The event of the last unclean election in a partition. Older recordings have only the last
    /// of all elections.
    pub(super) fn last_unclean_election(&self, name: &PartitionName) -> Option<CausalEventId> {
        let partition = self.partitions.by_name(&name.topic, name.partition)?;
        let mut handovers = partition.handovers.iter().map(|one| partition.revise(*one));
        let unclean = handovers.rfind(|one| !one.is_clean()).and_then(|one| one.election);
        unclean.map(|election| election.event).or_else(|| election_event(partition))
    }

    fn explain_missing_leader(&self, partition: &ObservedPartition) -> CausalExplanation {
        let question = format!("Why does {} have no leader?", partition.name);
        let no_majority = || self.no_majority_step("no controller can elect a new leader");

        match partition.state.leader {
            // The controller does not know yet that the leader is down.
            Some(leader) => {
                let failure = self.brokers.get(leader).and_then(|broker| broker.state_event);
                self.build_explanation(
                    question,
                    failure,
                    self.expected_fence_step(leader).or_else(no_majority),
                )
            }
            None => {
                let next = no_majority().or_else(|| self.expected_broker_return_step(partition));
                self.build_explanation(question, election_event(partition), next)
            }
        }
    }

    fn explain_stall(&self, partition: &ObservedPartition) -> CausalExplanation {
        let name = &partition.name;
        let question = match self.coverage.high_watermark(partition).map(format_thousands) {
            Some(offset) => format!("Why does {name}'s high watermark stand at {offset}?"),
            None => format!("Why does {name}'s high watermark stand still?"),
        };

        let stall = self
            .events
            .ongoing_for_partition(TimelineEventKind::HighWatermarkStalled, partition.id);
        self.build_explanation(
            question,
            stall.map(|entry| entry.event),
            self.expected_end_of_stall_step(partition),
        )
    }

    fn explain_missing_replica(&self, partition: &ObservedPartition) -> CausalExplanation {
        let name = &partition.name;
        let isr_change = partition.isr_change.map(|mark| mark.event);
        let Some(missing) =
            partition.blocking_broker(PartitionSeverity::MissingCopy, self.liveness)
        else {
            return self.build_explanation(
                format!("Why is {name} under-replicated?"),
                isr_change,
                None,
            );
        };

        let question = format!("Why is {missing} not in sync in {name}?");
        let from = isr_change.or_else(|| self.brokers.get(missing)?.state_event);
        let mut explanation = self.build_explanation(
            question,
            from,
            Some(self.expected_isr_rejoin_step(partition, missing)),
        );
        self.prepend_silence_cause_step(&mut explanation, missing);
        explanation
    }

    fn explain_leader(&self, partition: &ObservedPartition) -> CausalExplanation {
        let leader =
            partition.counted.leader.map_or_else(|| "–".to_owned(), |leader| leader.to_string());
        let question = format!("Why does {leader} lead {}?", partition.name);
        let mut explanation = self.build_explanation(question, election_event(partition), None);

        if explanation.steps.is_empty() && !explanation.truncated {
            let text = "It has led since the partition was first seen.";
            explanation.steps.push(observed_step(
                partition.leader_since_ms,
                TimelineEventKind::TopicChanged,
                text,
            ));
        }
        explanation
    }

    /// Adds the cause of a broker's silence as the first step: the leader that shrinks the ISR does
    /// not know it.
    fn prepend_silence_cause_step(&self, explanation: &mut CausalExplanation, missing: BrokerId) {
        let Some(entry) = self.events.ongoing_outage_of(missing) else { return };
        let step = self.event_step(entry);

        let is_before = explanation.steps.first().is_none_or(|first| step.at_ms <= first.at_ms);
        if is_before && !explanation.truncated && !explanation.steps.contains(&step) {
            explanation.steps.insert(0, step);
        }
    }

    /// What a replica that is out of sync waits for.
    fn expected_isr_rejoin_step(
        &self,
        partition: &ObservedPartition,
        missing: BrokerId,
    ) -> CausalExplanationStep {
        let is_cut_from =
            |peer: Option<BrokerId>| peer.is_some_and(|peer| self.io.is_link_silent(peer, missing));

        let text = match liveness_of(self.liveness, missing) {
            BrokerAvailability::Up { .. } if is_cut_from(partition.counted.leader) => format!(
                "{missing} joins the ISR when the link to its leader is healed and it has fetched \
                 what it missed."
            ),
            BrokerAvailability::Up { .. } if is_cut_from(self.controller.active()) => {
                format!(
                    "{missing} is fenced until its link to the controller is healed: then it \
                     joins the ISR."
                )
            }
            BrokerAvailability::Up { .. } => {
                let records = format_counted_noun(partition.replica_lag(missing), "record");
                format!(
                    "{missing} fetches what it lacks, {records} now, and joins the ISR when it \
                     has caught up."
                )
            }
            BrokerAvailability::Starting => {
                format!("{missing} starts: it fetches what it lacks, then it joins the ISR.")
            }
            BrokerAvailability::Suspended => {
                format!(
                    "{missing} joins the ISR when it is resumed and has fetched what it missed."
                )
            }
            BrokerAvailability::OnlyListed => {
                format!("{missing} joins the ISR when it has fetched what it missed.")
            }
            BrokerAvailability::Dead => {
                format!(
                    "{missing} joins the ISR when it is started and has fetched what it missed."
                )
            }
        };
        expected_step(self.time.at_ms, TimelineEventKind::IsrExpanded, text)
    }

    /// When a stalled high watermark advances again.
    fn expected_end_of_stall_step(
        &self,
        partition: &ObservedPartition,
    ) -> Option<CausalExplanationStep> {
        let slowest = partition.blocking_broker(PartitionSeverity::Stalled, self.liveness)?;
        if partition.state.leader == Some(slowest) {
            // A leader stays in the ISR, however slow it is.
            return None;
        }

        let min_isr = partition.min_isr;
        let in_sync = partition.state.isr.len();
        if !partition.state.isr.contains(&slowest) {
            let text = format!(
                "The high watermark advances when the ISR has {min_isr} replicas again \
                 (min.insync.replicas). It has {in_sync} now."
            );
            return Some(expected_step(self.time.at_ms, TimelineEventKind::IsrExpanded, text));
        }
        if self.controller.active().is_none() {
            let text = format!(
                "Without a controller, {slowest} stays in the ISR: the high watermark moves when \
                 {slowest} fetches."
            );
            return Some(expected_step(self.time.at_ms, TimelineEventKind::IsrShrunk, text));
        }

        // A follower that is only slow catches up again and again, and stays in the ISR.
        let reaches_leader =
            partition.state.leader.is_some_and(|leader| !self.io.is_link_silent(leader, slowest));
        if (self.brokers.is_up(slowest) && reaches_leader)
            || self.controller.commit_stall(self.is_attached).is_some()
        {
            return None;
        }

        let effect = if in_sync.saturating_sub(1) < min_isr as usize {
            format!(
                ". The ISR is then below min.insync.replicas = {min_isr}: the high watermark does \
                 not advance, and writes with acks=all fail."
            )
        } else {
            " and the high watermark advances.".to_owned()
        };
        let lag_ms = self.setup.cluster.replica_lag_time_max_ms;
        let time =
            format_with_kafka_default(lag_ms, kafka_default_config().replica_lag_time_max_ms);
        let text = format!(
            "If nothing changes, {slowest} leaves the ISR (replica.lag.time.max.ms: \
             {time}){effect}"
        );
        Some(expected_step(
            partition.stalled_since_ms? + lag_ms,
            TimelineEventKind::IsrShrunk,
            text,
        ))
    }

    fn expected_broker_return_step(
        &self,
        partition: &ObservedPartition,
    ) -> Option<CausalExplanationStep> {
        let last = partition.last_complete_replica()?;
        let is_down = !matches!(liveness_of(self.liveness, last), BrokerAvailability::Up { .. });

        let text = format!("Only {last} is eligible, so the partition waits for it.");
        is_down.then(|| expected_step(self.time.at_ms, TimelineEventKind::LeaderElected, text))
    }
}
