//! Predicts the effect of a command on the present cluster.
//!
//! Invariants: a prediction has only what the observed state shows. The worst effect comes first, and there are at most
//! two sentences.
//!
//! Not here: the general description of a command (the catalogue of the language).

mod partitions;
mod retention;

use super::Observer;
use super::coordinators::format_member_count;
use super::partition::{BrokerAvailability, ObservedPartition, liveness_of};
use crate::observation::ObservedClusterInfo;
use crate::observation::active_faults::ObservedFaults;
use crate::observation::broker_resolver::BrokerResolver;
use crate::observation::brokers::ObservedBrokers;
use crate::observation::brokers::controller::ObservedController;
use crate::observation::coordinators::CoordinatorSnapshots;
use crate::observation::partition::LivenessByBroker;
use crate::observation::partitions::ObservedPartitions;
use kafkarium_base::format::{format_bytes, format_duration};
use kafkarium_command::resolve_selector;
use kafkarium_command::values::{LinkSelector, format_duration_arg, join_ids};
use kafkarium_command::{
    AclCommand, BrokerCommand, BrokerSelector, CertCommand, Command, DiskFaultCommand, ElectCommand, GroupCommand,
    LinkFaultCommand, ReassignCommand, ScramUserCommand, TopicCommand, TransactionCommand, UserLoginFaultCommand,
};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_faults::CLIENTS;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{BrokerState, CommandEffectSeverity, FaultGlyphKind, PredictedCommandEffect};
use std::collections::BTreeSet;
use std::time::Duration;

/// With more partitions, no plan is made while the user types.
const PLANNED_MAX: usize = 5_000;

/// The effects of the loss of some brokers.
#[derive(Debug, Clone, Default)]
pub(super) struct OutageForecast {
    /// Partitions that get another leader.
    pub(super) moved: usize,
    /// Partitions without a possible leader.
    pub(super) leaderless: Vec<String>,
    /// Partitions with too few in-sync replicas for acks=all.
    pub(super) below_min_isr: Vec<String>,
    /// Partitions with fewer in-sync replicas.
    pub(super) fewer_in_sync: usize,
    /// Records that only some in-sync replicas have, on leaders that are lost.
    pub(super) at_risk: u64,
    /// Partitions that they lead without a report of their logs.
    pub(super) unreported: usize,
}

fn predicted_effect(severity: CommandEffectSeverity, text: impl Into<String>) -> Option<PredictedCommandEffect> {
    Some(PredictedCommandEffect { severity, text: text.into() })
}

fn rejection_effect(reason: &str) -> Option<PredictedCommandEffect> {
    let mut text = reason.to_owned();
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    predicted_effect(CommandEffectSeverity::Refused, format!("{text}."))
}

fn format_partition_count(count: usize) -> String {
    format!("{count} partition{}", if count == 1 { "" } else { "s" })
}

fn format_move_count_phrase(count: usize) -> String {
    if count == 1 { "1 move is".to_owned() } else { format!("{count} moves are") }
}

fn format_replica_count(count: usize) -> String {
    format!("{count} replica{}", if count == 1 { "" } else { "s" })
}

/// `orders-0`, or `orders-0 and 3 more`.
fn summarize_names(names: &[String]) -> String {
    match names {
        [] => String::new(),
        [only] => only.clone(),
        [first, others @ ..] => format!("{first} and {} more", others.len()),
    }
}

/// The size of a partition's log in bytes, if it is known. A size of 0 for a log with records means that it is not.
fn known_log_bytes(partition: &ObservedPartition) -> Option<u64> {
    let log_size = partition.replica_reports.iter().map(|replica| replica.size_bytes).max();
    log_size.filter(|log_size| {
        *log_size > 0 || partition.replica_reports.iter().all(|replica| replica.log_end == replica.log_start)
    })
}

fn format_milliseconds(duration: u64) -> String {
    format_duration(duration)
}

/// Predicts the effects of commands.
pub(crate) struct Forecaster<'a> {
    setup: &'a ObservedClusterInfo,
    is_attached: bool,
    brokers: &'a ObservedBrokers,
    liveness: &'a LivenessByBroker,
    controller: &'a ObservedController,
    image: &'a MetadataImage,
    partitions: &'a ObservedPartitions,
    coordinated: &'a CoordinatorSnapshots,
    faults: &'a ObservedFaults,
    resolver: BrokerResolver<'a>,
}

impl<'a> Forecaster<'a> {
    pub(crate) fn new(observer: &'a Observer) -> Forecaster<'a> {
        Forecaster {
            setup: observer.host.setup(),
            is_attached: observer.host.is_attached(),
            brokers: &observer.brokers,
            liveness: observer.brokers.liveness(),
            controller: &observer.controller,
            image: observer.metadata.image(),
            partitions: &observer.partitions,
            coordinated: observer.coordinators.snapshots(),
            faults: &observer.faults,
            resolver: BrokerResolver::new(observer),
        }
    }

    /// The effect of a command now. `None`: none worth a mention.
    pub(crate) fn predict_effect(&self, command: &Command) -> Option<PredictedCommandEffect> {
        match command {
            Command::Kill { who } | Command::Powerloss { who, .. } => self.predict_outage(who, "dead"),
            Command::Suspend { who: selector } => self.predict_outage(selector, "suspended"),
            Command::Stop { who: selector } => self.predict_outage(selector, "down"),
            Command::Restart { who: selector } => self.predict_restart(selector),
            Command::Wipe { who: selector } => self.predict_wipe(selector),
            Command::Start { who: selector } => self.predict_start(selector),
            Command::Resume { who: selector } => self.predict_resume(selector),
            Command::Broker(BrokerCommand::Remove { who: selector }) => self.predict_broker_removal(selector),
            Command::Link(LinkFaultCommand::Cut { .. } | LinkFaultCommand::Hold { .. }) => {
                match resolve_selector(command.clone(), |rack| self.resolver.resolve_brokers(rack)) {
                    Ok(Command::Link(resolved)) => self.predict_link_cut(resolved.link_selector()),
                    other => rejection_effect(&other.err()?),
                }
            }
            Command::Disk(DiskFaultCommand::Slow { who: selector, by }) => self.predict_slow_disk(selector, *by),
            Command::Disk(DiskFaultCommand::Full { who: selector }) => self.predict_outage(selector, "dead"),
            Command::Disk(DiskFaultCommand::Fail { who: selector }) => self.predict_outage(selector, "dead"),
            Command::User(UserLoginFaultCommand::Scram(ScramUserCommand::Remove { .. })) => predicted_effect(
                CommandEffectSeverity::Severe,
                "The user cannot log in any more. Open connections stay.",
            ),
            Command::User(UserLoginFaultCommand::Scram(_)) => None,
            Command::Cert(_) | Command::User(_) => self.predict_security_command(command),
            Command::Heal => self.predict_heal(),
            expiring if expiring.may_expire_records() => self.predict_retention_change(expiring),
            Command::Topic(TopicCommand::Replicate { .. }) => self.predict_replica_moves(command),
            Command::Topic(topic) => self.predict_topic_command(topic),
            Command::Elect(ElectCommand::Unclean { partitions }) => self.predict_unclean_election(partitions),
            Command::Elect(ElectCommand::Preferred { partitions }) => self.predict_preferred_election(partitions),
            Command::Reassign(ReassignCommand::Start { partitions, to, .. }) => {
                let resolve = |one: &BrokerSelector| {
                    one.ids().map_or_else(|| self.resolver.resolve_brokers(one), |ids| Ok(ids.to_vec()))
                };
                match to.iter().map(resolve).collect::<Result<Vec<_>, _>>() {
                    Ok(ids) => self.predict_reassignment(partitions, &ids.concat()),
                    Err(reason) => rejection_effect(&reason),
                }
            }
            Command::Reassign(ReassignCommand::Cancel { .. }) => match self.partitions.health_counts().moving {
                0 => predicted_effect(CommandEffectSeverity::Harmless, "No reassignment is in progress."),
                moving => predicted_effect(
                    CommandEffectSeverity::Harmless,
                    format!("{} under way.", format_move_count_phrase(moving as usize)),
                ),
            },
            moving if moving.reassign_options().is_some() => self.predict_replica_moves(moving),
            Command::Group(group) => self.predict_group_command(group),
            Command::Transaction(TransactionCommand::Abort { name: Some(id), .. }) => {
                self.predict_transaction_abort(id)
            }
            Command::Acl(AclCommand::Add(change)) if change.deny => {
                predicted_effect(CommandEffectSeverity::Notice, "Clients that do this are refused from then on.")
            }
            Command::Acl(AclCommand::Remove(change)) if change.deny => predicted_effect(
                CommandEffectSeverity::Notice,
                "What this ACL denied is allowed again where another one allows it.",
            ),
            Command::Acl(AclCommand::Remove(_)) => {
                predicted_effect(CommandEffectSeverity::Severe, "Clients that need this ACL are refused from then on.")
            }
            _ => None,
        }
    }

    fn predict_security_command(&self, command: &Command) -> Option<PredictedCommandEffect> {
        if !self.setup.can.secure {
            return predicted_effect(
                CommandEffectSeverity::Refused,
                "The cluster is not secured. Start it with --secure.",
            );
        }
        match command {
            Command::Cert(CertCommand::Expire { who: selector }) => match self.resolver.resolve_brokers(selector) {
                Ok(ids) => predicted_effect(
                    CommandEffectSeverity::Notice,
                    format!("New TLS connections to {} fail. Open ones continue.", join_ids(&ids)),
                ),
                Err(reason) => rejection_effect(&reason),
            },
            Command::User(UserLoginFaultCommand::Lock { name } | UserLoginFaultCommand::Password { name }) => {
                predicted_effect(
                    CommandEffectSeverity::Notice,
                    format!("New logins of {name} fail. Open connections continue."),
                )
            }
            _ => predicted_effect(CommandEffectSeverity::Harmless, "New connections succeed."),
        }
    }

    fn predict_group_command(&self, command: &GroupCommand) -> Option<PredictedCommandEffect> {
        let (name, topic) = match command {
            GroupCommand::Reset { name, topic, .. } => (name, Some(topic.as_str())),
            GroupCommand::Delete { name } => (name, None),
            GroupCommand::List | GroupCommand::Describe { .. } => return None,
        };
        if !command.is_mutating() {
            return predicted_effect(CommandEffectSeverity::Harmless, "Shows what would change; --execute does it.");
        }

        // A coordinator changes the offsets of a group only while it has no members.
        let known = self.coordinated.group(self.liveness, name);
        if let Some(group) = known.filter(|group| group.members > 0) {
            return predicted_effect(
                CommandEffectSeverity::Refused,
                format!("{name} has {}: stop its consumers first.", format_member_count(group.members)),
            );
        }

        if let Some(partition) = command.partition_to_reset(|topic| self.image.topic_by_name(topic).is_some()) {
            let topic = self.image.topic_by_name(&partition.topic);
            return match topic.is_some_and(|topic| topic.partitions.contains_key(&partition.partition)) {
                true => predicted_effect(
                    CommandEffectSeverity::Severe,
                    format!("This sets the committed offset of {name} in {partition}."),
                ),
                false => {
                    predicted_effect(CommandEffectSeverity::Refused, format!("There is no partition {partition}."))
                }
            };
        }

        let committed = |topic: &str| known.and_then(|group| group.committed.get(topic)).copied().unwrap_or(0);
        match (topic, known) {
            (None, None) => predicted_effect(CommandEffectSeverity::Refused, format!("There is no group {name}.")),
            (None, Some(group)) => match group.committed.values().sum() {
                // Offsets of topics without the right to describe them are not returned.
                0 if self.is_attached => {
                    predicted_effect(CommandEffectSeverity::Severe, format!("This removes the group {name}."))
                }
                all => predicted_effect(
                    CommandEffectSeverity::Severe,
                    format!("This removes what {name} has committed for {}.", format_partition_count(all)),
                ),
            },
            (Some(topic), _) if self.image.topic_by_name(topic).is_none() => {
                predicted_effect(CommandEffectSeverity::Refused, format!("There is no topic {topic}."))
            }
            (Some(topic), _) if committed(topic) == 0 => predicted_effect(
                CommandEffectSeverity::Harmless,
                format!("{name} has committed nothing for {topic} yet."),
            ),
            (Some(topic), _) => {
                let all = format_partition_count(committed(topic));
                predicted_effect(
                    CommandEffectSeverity::Severe,
                    format!("What {name} has committed for {all} of {topic} is overwritten."),
                )
            }
        }
    }

    fn predict_transaction_abort(&self, id: &str) -> Option<PredictedCommandEffect> {
        match self.coordinated.transaction(self.liveness, id) {
            // An attached cluster is asked for transactions only while they are in view.
            None if self.is_attached => None,
            None => predicted_effect(CommandEffectSeverity::Refused, format!("There is no transactional id {id}.")),
            Some(known) if !known.is_open => {
                predicted_effect(CommandEffectSeverity::Refused, format!("No transaction of {id} is open."))
            }
            Some(known) => {
                let all = format_partition_count(known.partitions);
                predicted_effect(
                    CommandEffectSeverity::Severe,
                    format!("Readers skip what {id} wrote to {all}, and its producer is fenced."),
                )
            }
        }
    }

    fn is_up(&self, broker: BrokerId) -> bool {
        matches!(liveness_of(self.liveness, broker), BrokerAvailability::Up { .. })
    }

    /// The effects if these brokers were lost.
    pub(super) fn outage_impact(&self, down: &[BrokerId]) -> OutageForecast {
        let mut moved_internal = 0;
        let mut impact = OutageForecast::default();
        let stays = |broker: &&BrokerId| !down.contains(broker) && self.is_up(**broker);

        for partition in self.partitions.iter() {
            let state = &partition.state;
            if !state.replicas.iter().any(|broker| down.contains(broker)) {
                continue;
            }
            let Some(leader) = partition.reachable_leader(self.liveness) else { continue };
            let in_sync = state.isr.iter().filter(stays).count();

            // Records above the high watermark may exist only on the leader.
            if down.contains(&leader) {
                match (partition.replica_report(leader), partition.high_watermark) {
                    (Some(replica), Some(watermark)) => {
                        impact.at_risk += u64::try_from(replica.log_end - watermark).unwrap_or(0);
                    }
                    _ => impact.unreported += 1,
                }
                if in_sync > 0 || state.elr.iter().any(|broker| stays(&broker)) {
                    impact.moved += 1;
                    moved_internal += usize::from(partition.name.is_internal());
                } else {
                    impact.leaderless.push(partition.name.to_string());
                    continue;
                }
            }

            // A partition that is already below its minimum is no effect of this outage.
            let before = state.isr.iter().filter(|broker| self.is_up(**broker)).count();
            if in_sync < partition.min_isr as usize && before >= partition.min_isr as usize {
                impact.below_min_isr.push(partition.name.to_string());
            }
            impact.fewer_in_sync += usize::from(in_sync < before);
        }

        impact.leaderless.sort();
        impact.below_min_isr.sort();
        // As in the headline, internal partitions count only if no others move.
        if impact.moved > moved_internal {
            impact.moved -= moved_internal;
        }
        impact
    }

    /// How many voters would be up and reach one another, how many there are, and how many are needed.
    pub(super) fn voter_counts_without(&self, down: &[BrokerId]) -> (usize, usize, usize) {
        let voters = self.brokers.voters(self.image);
        let up: Vec<BrokerId> =
            voters.iter().copied().filter(|voter| !down.contains(voter) && self.is_up(*voter)).collect();
        let reached = |one: &BrokerId| {
            up.iter().filter(|other| one == *other || !self.faults.is_cut_between(*one, **other)).count()
        };
        (up.iter().map(reached).max().unwrap_or(0), voters.len(), voters.len() / 2 + 1)
    }

    fn predict_outage(&self, selector: &BrokerSelector, already: &str) -> Option<PredictedCommandEffect> {
        let down = match self.resolver.resolve_brokers(selector) {
            Ok(down) => down,
            Err(reason) => return rejection_effect(&reason),
        };
        if let Some(broker) = down
            .iter()
            .filter_map(|id| self.brokers.get(*id))
            .find(|broker| broker.state.is_dead() || (already == "suspended" && broker.state == BrokerState::Suspended))
        {
            let already = if broker.state.is_dead() { "dead" } else { already };
            return predicted_effect(
                CommandEffectSeverity::Refused,
                format!("Broker {} is {already} already.", broker.id),
            );
        }

        let impact = self.outage_impact(&down);
        let (up, voters, needed) = self.voter_counts_without(&down);
        let had_quorum = self.voter_counts_without(&[]).0 >= needed;

        // The worst effect comes first, because only two sentences are shown.
        let mut sentences = Vec::new();
        let mut severity = CommandEffectSeverity::Notice;
        if had_quorum && up < needed && voters > 0 {
            severity = CommandEffectSeverity::Severe;
            // The command is shown beside it: a narrow terminal has no room to repeat it.
            sentences.push(format!("Leaves {up} of {voters} voters: no controller until one returns."));
        }
        if !impact.leaderless.is_empty() {
            severity = CommandEffectSeverity::Severe;
            let have = if impact.leaderless.len() == 1 { "has" } else { "have" };
            sentences.push(format!("{} then {have} no leader.", summarize_names(&impact.leaderless)));
        }
        if !impact.below_min_isr.is_empty() {
            severity = CommandEffectSeverity::Severe;
            let refuse = if impact.below_min_isr.len() == 1 { "refuses" } else { "refuse" };
            sentences
                .push(format!("{} then {refuse} acks=all: below min ISR.", summarize_names(&impact.below_min_isr)));
        }

        if impact.moved > 0 {
            let get = if impact.moved == 1 { "gets a new leader" } else { "get new leaders" };
            let controller = self.controller.active().is_some_and(|controller| down.contains(&controller));
            let and = if controller && up >= needed { "; the controller moves too" } else { "" };
            sentences.push(format!("{} {get}{and}.", format_partition_count(impact.moved)));
        } else if sentences.is_empty() && self.controller.active().is_some_and(|controller| down.contains(&controller))
        {
            sentences.push("The controller moves to another voter.".to_owned());
        }
        if sentences.is_empty() && impact.fewer_in_sync > 0 {
            let are = if impact.fewer_in_sync == 1 { "is" } else { "are" };
            sentences.push(format!(
                "It leads nothing; {} {are} then under-replicated.",
                format_partition_count(impact.fewer_in_sync)
            ));
        }

        if sentences.is_empty() {
            return predicted_effect(CommandEffectSeverity::Harmless, "No partition needs it.");
        }
        sentences.truncate(2);
        predicted_effect(severity, sentences.join(" "))
    }

    fn predict_restart(&self, selector: &BrokerSelector) -> Option<PredictedCommandEffect> {
        let brokers = match self.resolver.resolve_brokers(selector) {
            Ok(brokers) => brokers,
            Err(reason) => return rejection_effect(&reason),
        };
        let up: Vec<BrokerId> = brokers.iter().copied().filter(|broker| self.is_up(*broker)).collect();
        let worst = up.iter().map(|broker| self.outage_impact(&[*broker]));
        let stuck =
            worst.flat_map(|impact| [impact.leaderless, impact.below_min_isr].concat()).collect::<BTreeSet<_>>();
        if !stuck.is_empty() {
            let stuck: Vec<String> = stuck.into_iter().collect();
            return predicted_effect(
                CommandEffectSeverity::Severe,
                format!("{} cannot be written until it is back.", summarize_names(&stuck)),
            );
        }
        match up.len() {
            0 if self.predict_failed_start(&brokers).is_some() => self.predict_failed_start(&brokers),
            0 => predicted_effect(CommandEffectSeverity::Harmless, format!("Starts {}.", join_ids(&brokers))),
            1 => predicted_effect(
                CommandEffectSeverity::Notice,
                "Its leaders move first, and it catches up when it is back.",
            ),
            count => predicted_effect(
                CommandEffectSeverity::Notice,
                format!("{count} brokers go down one after the other and come back."),
            ),
        }
    }

    fn predict_wipe(&self, selector: &BrokerSelector) -> Option<PredictedCommandEffect> {
        let down = match self.resolver.resolve_brokers(selector) {
            Ok(down) => down,
            Err(reason) => return rejection_effect(&reason),
        };
        let (intact, voters, needed) = self.voter_counts_without(&down);
        if intact < needed && self.brokers.voters(self.image).iter().any(|voter| down.contains(voter)) {
            let reason = format!("{intact} of {voters} voters would be intact and {needed} are needed");
            return rejection_effect(&reason);
        }
        let only = self.sole_replica_partitions(&down);
        match only.as_slice() {
            [] => predicted_effect(
                CommandEffectSeverity::Notice,
                "Every record it has is on another broker; it fetches all of them again.",
            ),
            only => predicted_effect(
                CommandEffectSeverity::Severe,
                format!("It has the last complete replica of {}: records are lost.", summarize_names(only)),
            ),
        }
    }

    /// Partitions with complete replicas on these brokers only.
    fn sole_replica_partitions(&self, brokers: &[BrokerId]) -> Vec<String> {
        let is_only = |partition: &&ObservedPartition| {
            let state = &partition.state;
            let complete = if state.isr.is_empty() { &state.elr } else { &state.isr };
            !complete.is_empty() && complete.iter().all(|broker| brokers.contains(broker))
        };
        let mut only: Vec<String> =
            self.partitions.iter().filter(is_only).map(|partition| partition.name.to_string()).collect();
        only.sort();
        only
    }

    fn predict_start(&self, selector: &BrokerSelector) -> Option<PredictedCommandEffect> {
        let brokers = match self.resolver.resolve_brokers(selector) {
            Ok(brokers) => brokers,
            Err(reason) => return rejection_effect(&reason),
        };
        if brokers.is_empty() {
            return rejection_effect("no broker is down");
        }
        if let Some(up) = brokers.iter().find(|id| self.brokers.get(**id).is_some_and(|b| !b.host_state.is_dead())) {
            return predicted_effect(CommandEffectSeverity::Refused, format!("Broker {up} is up already."));
        }
        if let Some(failure) = self.predict_failed_start(&brokers) {
            return Some(failure);
        }
        let shares = brokers.iter().map(|broker| self.partitions.broker_partition_counts(*broker));
        let (copies, records) = shares.fold((0, 0), |(copies, records), share| {
            (copies + share.lagging as usize, records + share.lagging_records)
        });
        match copies {
            0 if brokers.iter().all(|id| self.brokers.name_of(*id).is_dedicated_controller) => {
                predicted_effect(CommandEffectSeverity::Harmless, "It fetches the metadata log, and votes again.")
            }
            0 => predicted_effect(
                CommandEffectSeverity::Harmless,
                "Its replicas are complete: it is in sync as soon as it is up.",
            ),
            copies => predicted_effect(
                CommandEffectSeverity::Harmless,
                format!("It fetches {records} records in {}.", format_partition_count(copies)),
            ),
        }
    }

    /// A broker that would end again at once, because the disk fault that ended it is still active.
    fn predict_failed_start(&self, brokers: &[BrokerId]) -> Option<PredictedCommandEffect> {
        let is_broken = |id: &&BrokerId| {
            let chips = self.brokers.get(**id).map_or(&[][..], |broker| &broker.chips);
            chips.iter().any(|chip| chip.kind == FaultGlyphKind::Disk)
        };
        let id = brokers.iter().find(is_broken)?;
        predicted_effect(
            CommandEffectSeverity::Notice,
            format!("It ends again at once: its disk takes nothing. First disk heal {id}, or H."),
        )
    }

    fn predict_resume(&self, selector: &BrokerSelector) -> Option<PredictedCommandEffect> {
        let brokers = match self.resolver.resolve_brokers(selector) {
            Ok(brokers) => brokers,
            Err(reason) => return rejection_effect(&reason),
        };
        let is_running =
            |id: &&BrokerId| self.brokers.get(**id).is_some_and(|b| b.host_state != BrokerState::Suspended);
        match brokers.iter().find(is_running) {
            Some(running) => {
                predicted_effect(CommandEffectSeverity::Refused, format!("Broker {running} is not suspended."))
            }
            None => None,
        }
    }

    fn predict_broker_removal(&self, selector: &BrokerSelector) -> Option<PredictedCommandEffect> {
        let down = match self.resolver.resolve_brokers(selector) {
            Ok(down) => down,
            Err(reason) => return rejection_effect(&reason),
        };
        if let Some(voter) = self.brokers.voters(self.image).into_iter().find(|voter| down.contains(voter)) {
            return predicted_effect(
                CommandEffectSeverity::Refused,
                format!("Broker {voter} votes in the metadata quorum."),
            );
        }
        match down.iter().map(|broker| self.partitions.broker_partition_counts(*broker).replicas as usize).sum() {
            0 => predicted_effect(CommandEffectSeverity::Notice, "It holds nothing; its id is free again."),
            copies => predicted_effect(
                CommandEffectSeverity::Refused,
                format!("It holds {}: `reassign start` moves them.", format_replica_count(copies)),
            ),
        }
    }

    /// The effect if the controller no longer reaches a majority of the voters, and the others still do.
    fn predict_controller_isolation(
        &self,
        is_cut: impl Fn(BrokerId, BrokerId) -> bool,
    ) -> Option<PredictedCommandEffect> {
        let controller = self.controller.active()?;
        let is_left = |voter: &&BrokerId| {
            let is_separated = is_cut(controller, **voter) || self.faults.is_cut_between(controller, **voter);
            **voter == controller || (self.is_up(**voter) && !is_separated)
        };
        let (others, _, needed) = self.voter_counts_without(&[controller]);
        if others < needed || self.brokers.voters(self.image).iter().filter(is_left).count() >= needed {
            return None;
        }
        let after = format_milliseconds(self.setup.cluster.broker_session_timeout_ms);
        let text = format!(
            "Controller {controller} reaches no majority then: another is elected and fences it after {after}; what it leads moves."
        );
        predicted_effect(CommandEffectSeverity::Notice, text)
    }

    fn predict_heal(&self) -> Option<PredictedCommandEffect> {
        match self.faults.active().len() {
            0 => predicted_effect(CommandEffectSeverity::Harmless, "There is nothing to heal."),
            1 => predicted_effect(
                CommandEffectSeverity::Harmless,
                format!("Ends one fault: {}.", self.faults.active()[0].text),
            ),
            faults => predicted_effect(
                CommandEffectSeverity::Harmless,
                format!("Ends {faults} faults, and starts brokers that are down."),
            ),
        }
    }

    fn predict_link_cut(&self, link: &LinkSelector) -> Option<PredictedCommandEffect> {
        let links: BTreeSet<(BrokerId, BrokerId)> = link.directed_links().into_iter().collect();
        let mut ends = link.from.iter().chain(&link.to).filter(|end| **end != CLIENTS);
        if let Some(unknown) = ends.find(|id| !self.brokers.contains(**id)) {
            return predicted_effect(CommandEffectSeverity::Refused, format!("There is no broker {unknown}."));
        }

        // A fetch needs both directions, for the request and the response.
        let is_cut = |a: BrokerId, b: BrokerId| links.contains(&(a, b)) || links.contains(&(b, a));
        if let Some(after) = self.predict_controller_isolation(is_cut) {
            return Some(after);
        }

        let mut impact = OutageForecast::default();
        for partition in self.partitions.iter() {
            let Some(leader) = partition.reachable_leader(self.liveness) else { continue };
            let lost = partition.state.isr.iter().filter(|broker| is_cut(leader, **broker)).count();
            impact.fewer_in_sync += usize::from(lost > 0);
            let left = partition.state.isr.len() - lost;
            if lost > 0 && left < partition.min_isr as usize {
                impact.below_min_isr.push(partition.name.to_string());
            }
        }

        let cluster = &self.setup.cluster;
        let fenced = self.controller.active().and_then(|controller| {
            self.brokers.ids().find(|broker| is_cut(controller, *broker) && self.is_up(*broker))
        });
        let mut sentences = Vec::new();
        if let Some(fenced) = fenced {
            let after = format_milliseconds(cluster.broker_session_timeout_ms);
            sentences.push(format!("Broker {fenced} loses the controller: fenced after {after}."));
        }
        impact.below_min_isr.sort();
        if !impact.below_min_isr.is_empty() {
            let refuse = if impact.below_min_isr.len() == 1 { "refuses" } else { "refuse" };
            sentences
                .push(format!("{} then {refuse} acks=all: below min ISR.", summarize_names(&impact.below_min_isr)));
        } else if impact.fewer_in_sync > 0 {
            let after = format_milliseconds(cluster.replica_lag_time_max_ms);
            let over = format_partition_count(impact.fewer_in_sync);
            sentences.push(format!("{over} replicate over it: followers leave the ISR after {after}."));
        }

        // A cut between a broker and its clients is invisible to the controller.
        let unreachable: BTreeSet<BrokerId> = links
            .iter()
            .filter_map(|(from, to)| match (*from == CLIENTS, *to == CLIENTS) {
                (true, _) => Some(*to),
                (_, true) => Some(*from),
                _ => None,
            })
            .collect();
        let led: usize =
            unreachable.iter().map(|broker| self.partitions.broker_partition_counts(*broker).leaders as usize).sum();
        if !unreachable.is_empty() && sentences.len() < 2 {
            let over = if led == 0 {
                "no partition is led there".to_owned()
            } else {
                format!("{} led there", format_partition_count(led))
            };
            sentences.push(format!("Clients wait in silence until their own timeouts: {over}, no leader moves."));
        }

        let severity =
            if impact.below_min_isr.is_empty() { CommandEffectSeverity::Notice } else { CommandEffectSeverity::Severe };
        if sentences.is_empty() {
            return predicted_effect(CommandEffectSeverity::Harmless, "Nothing replicates over it now.");
        }
        predicted_effect(severity, sentences.join(" "))
    }

    fn predict_slow_disk(&self, selector: &BrokerSelector, by: Duration) -> Option<PredictedCommandEffect> {
        let slow = match self.resolver.resolve_brokers(selector) {
            Ok(slow) => slow,
            Err(reason) => return rejection_effect(&reason),
        };
        let waits = |partition: &&ObservedPartition| partition.state.isr.iter().any(|broker| slow.contains(broker));
        match self.partitions.iter().filter(waits).count() {
            0 => predicted_effect(CommandEffectSeverity::Harmless, "No partition waits for it."),
            count => {
                let wait = if count == 1 { "waits" } else { "wait" };
                let by = format_duration_arg(by);
                predicted_effect(
                    CommandEffectSeverity::Notice,
                    format!("Acknowledgements with acks=all of {} {wait} {by} longer.", format_partition_count(count)),
                )
            }
        }
    }
}
