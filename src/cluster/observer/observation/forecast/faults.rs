//! Predicts what a fault does to the controller and to partitions.
//!
//! Invariants: the loss of the controller comes first, because nothing fails over without one. That
//! something stops follows from the metadata alone. That the controller repairs something is
//! predicted only in a cluster where nothing hinders it; elsewhere the effect states the present.

use super::{Forecaster, predicted_effect, rejection_effect};
use crate::observation::broker::ObservedBroker;
use crate::observation::partition::ObservedPartition;
use kafkarium_base::format::format_thousands;
use kafkarium_command::values::LinkSelector;
use kafkarium_engine::controller::configs::allows_unclean_election;
use kafkarium_faults::{CLIENTS, FaultKind, Link};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::CommandEffectSeverity::{Harmless, Notice, Refused, Severe};
use kafkarium_view::{
    ActiveFault, BrokerState, FaultGlyphKind, PartitionName, PredictedCommandEffect,
    PredictedOutcome, format_partition_names, partitions_with_verb,
};

/// How brokers are lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outage {
    /// Their processes end at once.
    Exit,
    Suspension,
    /// They hand their partitions over first, if there is a controller.
    ControlledShutdown,
}

/// What a command changes about the nodes and their links.
#[derive(Debug, Clone, Copy, Default)]
struct Change<'a> {
    down: &'a [BrokerId],
    started: &'a [BrokerId],
    cut: &'a [Link],
}

impl Change<'_> {
    /// A request and its response need both directions.
    fn separates(self, one: BrokerId, other: BrokerId) -> bool {
        self.cut.contains(&(one, other)) || self.cut.contains(&(other, one))
    }
}

/// Which cuts count as separating two voters.
#[derive(Debug, Clone, Copy)]
enum Separation {
    /// They cannot replicate the metadata log.
    OneDirection,
    /// They receive nothing from each other. A leader that still receives fetches does not resign.
    BothDirections,
}

/// The partitions of a prediction, by what happens to them. Each one is in at most one of the lists
/// of harm.
#[derive(Debug, Default)]
struct AffectedPartitions {
    no_leader: Vec<PartitionName>,
    writes_stop: Vec<PartitionName>,
    new_leaders: Vec<PartitionName>,
    under_replicated: Vec<PartitionName>,
}

/// An outcome for these subjects, unless there are none.
fn outcome_for<T>(
    subjects: Vec<T>,
    outcome: fn(Vec<T>) -> PredictedOutcome,
) -> Option<PredictedOutcome> {
    (!subjects.is_empty()).then(|| outcome(subjects))
}

/// Whether a fault can keep a controller from being elected, or from committing.
fn hinders_controller(fault: &ActiveFault) -> bool {
    match fault.kind {
        FaultKind::DiskSlow | FaultKind::DiskFull | FaultKind::DiskFailing => true,
        FaultKind::DroppedRequests | FaultKind::DroppedResponses | FaultKind::FailedRequests => {
            true
        }
        _ => fault.links.iter().any(|(from, to)| *from != CLIENTS && *to != CLIENTS),
    }
}

impl Forecaster<'_> {
    /// Whether the process of a node may run, also if it serves no client now.
    fn may_run(&self, id: BrokerId) -> bool {
        let Some(node) = self.brokers.get(id) else { return true };
        match node.state {
            BrokerState::Unknown | BrokerState::Starting => true,
            // A broker of Kafka answers no client until a controller has unfenced it.
            BrokerState::Silent { .. } => self.controller.active().is_none(),
            _ => node.is_in_quorum(),
        }
    }

    /// The voters that one voter reaches after a change, itself included.
    fn voters_reached_by(
        &self,
        voter: BrokerId,
        change: Change<'_>,
        separation: Separation,
    ) -> usize {
        let runs = |id: BrokerId| {
            change.started.contains(&id) || (!change.down.contains(&id) && self.may_run(id))
        };
        let is_cut = |link: Link| change.cut.contains(&link) || self.faults.is_cut(link);
        let is_separated = |id: BrokerId| match separation {
            Separation::OneDirection => is_cut((voter, id)) || is_cut((id, voter)),
            Separation::BothDirections => is_cut((voter, id)) && is_cut((id, voter)),
        };

        let voters = self.brokers.voters(self.image).into_iter();
        if runs(voter) {
            voters.filter(|id| runs(*id) && (*id == voter || !is_separated(*id))).count()
        } else {
            0
        }
    }

    /// The most voters that any voter reaches after a change; `None` if the voters are unknown.
    fn most_voters_reached(&self, change: Change<'_>, separation: Separation) -> Option<usize> {
        let voters = self.brokers.voters(self.image);
        voters.iter().map(|voter| self.voters_reached_by(*voter, change, separation)).max()
    }

    /// That the quorum has no majority after a change, if that is so.
    fn predict_quorum_loss(&self, change: Change<'_>) -> Option<PredictedOutcome> {
        let voters = self.brokers.voters(self.image).len();
        let left = self.most_voters_reached(change, Separation::BothDirections)?;

        if left > voters / 2 {
            None
        } else if self.most_voters_reached(Change::default(), Separation::BothDirections)?
            > voters / 2
        {
            Some(PredictedOutcome::QuorumLost { left, voters })
        } else {
            Some(PredictedOutcome::QuorumMissing)
        }
    }

    /// Whether there is a controller, and nothing is known that keeps it or a successor from
    /// repairing a fault.
    pub(super) fn is_controller_unhindered(&self) -> bool {
        let is_settled = |node: &ObservedBroker| {
            node.state.is_dead()
                || matches!(node.state, BrokerState::Running | BrokerState::Suspended)
        };
        self.controller.active().is_some()
            && self.controller.commit_stall(self.is_attached).is_none()
            && self.brokers.iter().all(is_settled)
            && self.partitions.health_counts().moving == 0
            && !self.faults.active().iter().any(hinders_controller)
    }

    /// The partitions that have a leader now and fulfil a condition.
    fn led_partitions(
        &self,
        is_wanted: impl Fn(&ObservedPartition, BrokerId) -> bool,
    ) -> Vec<PartitionName> {
        let wanted = self.partitions.iter().filter(|one| {
            one.reachable_leader(self.liveness).is_some_and(|leader| is_wanted(one, leader))
        });
        wanted.map(|partition| partition.name.clone()).collect()
    }

    /// Sorts the partitions by what the loss of brokers does to them, with or without a controller
    /// that reacts.
    fn affected_partitions(&self, down: &[BrokerId], has_quorum: bool) -> AffectedPartitions {
        // A fenced broker may return to its ISRs under the next controller.
        let stays = |id: &&BrokerId| !down.contains(id) && self.may_run(**id);
        let mut affected = AffectedPartitions::default();

        for partition in self.partitions.iter() {
            let state = &partition.state;
            let Some(leader) = partition.reachable_leader(self.liveness) else { continue };

            // While a controller can complete a reassignment, the replicas and the minimum ISR may
            // still change.
            if !state.isr.iter().any(|id| down.contains(id))
                || (has_quorum && state.is_reassigning())
            {
                continue;
            }

            let name = partition.name.clone();
            if down.contains(&leader) {
                if has_quorum && state.isr.iter().chain(&state.elr).any(|id| stays(&id)) {
                    affected.new_leaders.push(name.clone());
                } else {
                    let may_elect_unclean = has_quorum
                        && allows_unclean_election(self.image, &self.setup.cluster, &name.topic);
                    if !may_elect_unclean || !state.replicas.iter().any(|id| stays(&id)) {
                        affected.no_leader.push(name);
                    }
                    continue;
                }
            }

            // Without a controller the ISR keeps the lost broker, and waits for it. With one, any
            // replica that runs can join it.
            let min_isr = partition.min_isr as usize;
            let accepts_writes = state.isr.iter().filter(|id| self.is_up(**id)).count() >= min_isr;
            if accepts_writes
                && (!has_quorum || state.replicas.iter().filter(stays).count() < min_isr)
            {
                affected.writes_stop.push(name);
            } else {
                affected.under_replicated.push(name);
            }
        }
        affected
    }

    /// What the loss of brokers leads to, the worst first.
    fn outage_outcomes(&self, down: &[BrokerId], outage: Outage) -> Vec<PredictedOutcome> {
        let quorum_loss = self.predict_quorum_loss(Change { down, ..Change::default() });
        if outage == Outage::ControlledShutdown
            && matches!(quorum_loss, Some(PredictedOutcome::QuorumLost { .. }))
        {
            // The quorum lasts until the handover has ended.
            return Vec::from_iter(quorum_loss);
        }

        let is_repaired = quorum_loss.is_none() && self.is_controller_unhindered();
        let affected = self.affected_partitions(down, quorum_loss.is_none());
        let mut outcomes = Vec::from_iter(quorum_loss);
        outcomes.extend(outcome_for(affected.no_leader, PredictedOutcome::NoLeader));
        if !is_repaired {
            outcomes.extend(outcome_for(affected.writes_stop, PredictedOutcome::WritesStop));
            return outcomes;
        }

        outcomes.extend(outcome_for(affected.writes_stop, PredictedOutcome::BelowMinIsr));
        outcomes.extend(outcome_for(affected.new_leaders, PredictedOutcome::NewLeaders));
        outcomes.extend(
            self.controller
                .active()
                .filter(|id| down.contains(id))
                .map(PredictedOutcome::ControllerMoves),
        );
        if outcomes.is_empty() {
            outcomes
                .extend(outcome_for(affected.under_replicated, PredictedOutcome::UnderReplicated));
        }
        outcomes
    }

    pub(super) fn predict_outage(
        &self,
        down: &[BrokerId],
        outage: Outage,
    ) -> Option<PredictedCommandEffect> {
        for broker in down.iter().filter_map(|id| self.brokers.get(*id)) {
            if broker.state.is_dead() {
                return predicted_effect(Refused, format!("Broker {} is dead already.", broker.id));
            }
            if outage == Outage::Suspension && broker.state == BrokerState::Suspended {
                return predicted_effect(
                    Refused,
                    format!("Broker {} is suspended already.", broker.id),
                );
            }
        }

        PredictedCommandEffect::of_outcomes(self.outage_outcomes(down, outage)).or_else(|| {
            match &self.led_partitions(|_, leader| down.contains(&leader))[..] {
                [] => predicted_effect(Harmless, "It leads no partition."),
                led => {
                    predicted_effect(Notice, format!("It leads {}.", format_partition_names(led)))
                }
            }
        })
    }

    /// A broker ends when a write to its disk fails.
    pub(super) fn predict_disk_failure(
        &self,
        brokers: &[BrokerId],
    ) -> Option<PredictedCommandEffect> {
        let effect = self.predict_outage(brokers, Outage::Exit)?;
        if effect.severity == Refused {
            return Some(effect);
        }

        let worst =
            PredictedCommandEffect::of_outcomes(effect.outcomes.into_iter().take(1).collect());
        let text = format!(
            "It ends at its next write. {}",
            worst.map(|worst| worst.text).unwrap_or_default()
        );
        predicted_effect(effect.severity.max(Notice), text.trim_end())
    }

    /// The warnings of a stop and of the start after it. The brokers restart one after the other.
    pub(super) fn predict_restart(&self, brokers: &[BrokerId]) -> Option<PredictedCommandEffect> {
        if let Some(warning) = self.start_warning(brokers) {
            return Some(warning);
        }

        let running = brokers.iter().filter(|id| self.is_up(**id));
        let mut outcomes =
            running.flat_map(|id| self.outage_outcomes(&[*id], Outage::ControlledShutdown));
        let worst = outcomes.find(|outcome| outcome.severity() == Severe)?;
        let effect = PredictedCommandEffect::of_outcomes(vec![worst])?;
        predicted_effect(Severe, format!("{} That lasts until it is back.", effect.text))
    }

    pub(super) fn predict_start(&self, brokers: &[BrokerId]) -> Option<PredictedCommandEffect> {
        for id in brokers {
            match self.brokers.get(*id).map(|node| &node.host_state) {
                Some(BrokerState::Suspended) => {
                    let text =
                        format!("Broker {id} is suspended: `resume {id}` lets it run again.");
                    return predicted_effect(Refused, text);
                }
                Some(state) if !state.is_dead() => {
                    return predicted_effect(Refused, format!("Broker {id} is up already."));
                }
                _ => {}
            }
        }
        if let Some(warning) = self.start_warning(brokers) {
            // A broker that is down gets no worse, so its key needs no confirmation.
            return Some(PredictedCommandEffect { severity: Notice, ..warning });
        }

        let of_users = self.partitions.iter().filter(|partition| !partition.name.is_internal());
        let lag: u64 = of_users
            .flat_map(|partition| brokers.iter().map(|id| partition.replica_lag(*id)))
            .sum();
        match lag {
            0 => None,
            1 => predicted_effect(Harmless, "Its lag is 1 record."),
            _ => predicted_effect(
                Harmless,
                format!("Its lag is {} records.", format_thousands(lag.cast_signed())),
            ),
        }
    }

    /// Why new processes of these nodes would not serve clients.
    fn start_warning(&self, started: &[BrokerId]) -> Option<PredictedCommandEffect> {
        let nodes = started.iter().filter_map(|id| self.brokers.get(*id));
        let has_failed_disk = |node: &&ObservedBroker| {
            node.chips.iter().any(|chip| chip.kind == FaultGlyphKind::Disk)
        };
        if let Some(node) = nodes.clone().find(has_failed_disk) {
            return predicted_effect(
                Notice,
                format!("Its disk refuses writes: H or disk heal {} comes first.", node.id),
            );
        }

        self.predict_quorum_loss(Change { started, ..Change::default() })?;
        let brokers = nodes.filter(|node| !node.is_controller_only).map(|node| node.id).collect();
        PredictedCommandEffect::of_outcomes(Vec::from_iter(outcome_for(
            brokers,
            PredictedOutcome::NotServing,
        )))
    }

    pub(super) fn predict_wipe(&self, wiped: &[BrokerId]) -> Option<PredictedCommandEffect> {
        let voters = self.brokers.voters(self.image);
        let is_intact = |id: &&BrokerId| !wiped.contains(id) && self.is_up(**id);
        let intact = voters.iter().filter(is_intact).count();
        let needed = voters.len() / 2 + 1;
        if intact < needed && voters.iter().any(|voter| wiped.contains(voter)) {
            return rejection_effect(&format!(
                "{intact} of {} voters would be intact and {needed} are needed",
                voters.len()
            ));
        }

        let is_last = |partition: &&ObservedPartition| {
            let mut eligible = partition.state.isr.iter().chain(&partition.state.elr).peekable();
            eligible.peek().is_some() && eligible.all(|id| wiped.contains(id))
        };
        match &Vec::from_iter(
            self.partitions.iter().filter(is_last).map(|partition| partition.name.clone()),
        )[..]
        {
            [] => None,
            names => predicted_effect(
                Severe,
                format!("It has the last eligible replica of {}.", format_partition_names(names)),
            ),
        }
    }

    /// The effect of cutting links: on the quorum if there is one, or else on replication, or else
    /// on clients.
    pub(super) fn predict_link_cut(&self, link: &LinkSelector) -> Option<PredictedCommandEffect> {
        let mut ends = link.from.iter().chain(&link.to).filter(|end| **end != CLIENTS);
        if let Some(unknown) = ends.find(|id| !self.brokers.contains(**id)) {
            return predicted_effect(Refused, format!("There is no broker {unknown}."));
        }

        let cut = link.directed_links();
        let change = Change { cut: &cut, ..Change::default() };
        let replicated = self.led_partitions(|one, leader| {
            one.state.isr.iter().any(|id| change.separates(leader, *id))
        });
        let outcomes = match self.predict_quorum_loss(change) {
            Some(loss) => {
                [Some(loss), outcome_for(replicated.clone(), PredictedOutcome::WritesStop)]
            }
            None => [self.predict_controller_isolation(change), None],
        };
        if let Some(effect) =
            PredictedCommandEffect::of_outcomes(outcomes.into_iter().flatten().collect())
        {
            return Some(effect);
        }

        let without_clients = self.led_partitions(|_, leader| change.separates(leader, CLIENTS));
        match (&replicated[..], &without_clients[..]) {
            ([], []) => None,
            ([], names) => predicted_effect(
                Notice,
                format!("Clients cannot reach the leader of {}.", format_partition_names(names)),
            ),
            (names, _) => predicted_effect(
                Notice,
                format!("{} over it.", partitions_with_verb(names, "replicates", "replicate")),
            ),
        }
    }

    /// What follows if a cut separates the controller from other nodes, while the quorum keeps a
    /// majority.
    fn predict_controller_isolation(&self, change: Change<'_>) -> Option<PredictedOutcome> {
        if !self.is_controller_unhindered() {
            return None;
        }

        let controller = self.controller.active()?;
        let half = self.brokers.voters(self.image).len() / 2;
        if self.voters_reached_by(controller, change, Separation::OneDirection) <= half {
            let has_successor = self.most_voters_reached(change, Separation::OneDirection)? > half;
            return has_successor.then_some(PredictedOutcome::ControllerMoves(controller));
        }

        // Heartbeats need both directions, because each one after a timeout opens a connection.
        let brokers =
            self.brokers.iter().filter(|node| !node.is_controller_only && self.is_up(node.id));
        let silent = brokers.map(|node| node.id).filter(|id| change.separates(*id, controller));
        outcome_for(silent.collect(), PredictedOutcome::Fenced)
    }

    pub(super) fn predict_slow_disk(&self, slow: &[BrokerId]) -> Option<PredictedCommandEffect> {
        match &self
            .led_partitions(|partition, _| partition.state.isr.iter().any(|id| slow.contains(id)))[..]
        {
            [] => None,
            names => predicted_effect(
                Notice,
                format!("It is in the ISR of {}.", format_partition_names(names)),
            ),
        }
    }
}
