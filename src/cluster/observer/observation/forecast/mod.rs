//! Predicts the effect of a command on the present cluster.
//!
//! Invariants: a prediction has only what the observed state shows. The worst effect comes first,
//! and there are at most two sentences.
//!
//! Not here: the general description of a command (the catalogue of the language).

mod faults;
mod partitions;
mod retention;

use super::Observer;
use super::coordinators::format_member_count;
use super::partition::{BrokerAvailability, ObservedPartition, liveness_of};
use crate::observation::ObservedClusterInfo;
use crate::observation::active_faults::ObservedFaults;
use crate::observation::brokers::ObservedBrokers;
use crate::observation::brokers::controller::ObservedController;
use crate::observation::clients::coordinator_snapshots::CoordinatorSnapshots;
use crate::observation::coverage::Coverage;
use crate::observation::partition::LivenessByBroker;
use crate::observation::partitions::ObservedPartitions;
use faults::Outage;
use kafkarium_base::format::format_bytes;
use kafkarium_command::predicate::ClusterFacts;
use kafkarium_command::resolve_selector;
use kafkarium_command::values::join_ids;
use kafkarium_command::{
    AclCommand, BrokerCommand, BrokerSelector, CertCommand, Command, DiskFaultCommand,
    ElectCommand, GroupCommand, LinkFaultCommand, ReassignCommand, ScramUserCommand, TopicCommand,
    TransactionCommand, UserLoginFaultCommand,
};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{BrokerState, CommandEffectSeverity, PredictedCommandEffect};

/// With more partitions, no plan is made while the user types.
const PLANNED_MAX: usize = 5_000;

fn predicted_effect(
    severity: CommandEffectSeverity,
    text: impl Into<String>,
) -> Option<PredictedCommandEffect> {
    Some(PredictedCommandEffect::new(severity, text))
}

fn rejection_effect(reason: &str) -> Option<PredictedCommandEffect> {
    let mut text = reason.to_owned();
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    predicted_effect(CommandEffectSeverity::Refused, format!("{text}."))
}

/// The effect of a deletion, from the effect on each of the names that it does not skip.
fn deletion_effect(
    names: &[String],
    is_skipped: impl Fn(&str) -> bool,
    predict: impl Fn(&str) -> Option<PredictedCommandEffect>,
) -> Option<PredictedCommandEffect> {
    let mut sentences = Vec::new();
    for name in names.iter().filter(|name| !is_skipped(name)) {
        let effect = predict(name)?;
        if names.len() == 1 || effect.severity == CommandEffectSeverity::Refused {
            return Some(effect);
        }
        sentences.push(format!("{name}: {}", effect.text));
    }

    if sentences.is_empty() {
        return predicted_effect(CommandEffectSeverity::Harmless, "There is nothing to delete.");
    }
    predicted_effect(CommandEffectSeverity::Severe, sentences.join(" "))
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

/// Predicts the effects of commands.
pub(crate) struct Forecaster<'a> {
    setup: &'a ObservedClusterInfo,
    is_attached: bool,
    brokers: &'a ObservedBrokers,
    liveness: &'a LivenessByBroker,
    controller: &'a ObservedController,
    image: &'a MetadataImage,
    partitions: &'a ObservedPartitions,
    coverage: &'a Coverage,
    coordinated: &'a CoordinatorSnapshots,
    faults: &'a ObservedFaults,
    facts: &'a dyn ClusterFacts,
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
            coverage: &observer.coverage,
            coordinated: observer.coordinators.snapshots(),
            faults: &observer.faults,
            facts: observer,
        }
    }

    /// The size of a replica's log in bytes, if it is known. The store of a broker that has ended
    /// before its first report has no size, and an empty log needs none.
    fn replica_bytes(&self, partition: &ObservedPartition, broker: BrokerId) -> Option<u64> {
        let size = self.coverage.size_bytes(partition, broker).filter(|size| *size > 0);
        size.or_else(|| {
            let end = self.coverage.log_end(partition, broker, self.liveness)?;
            (end == self.coverage.log_start(partition, broker).unwrap_or(0)).then_some(0)
        })
    }

    /// The same for a partition: the size of its largest replica. It is 0 only if all are empty.
    fn log_bytes(&self, partition: &ObservedPartition) -> Option<u64> {
        let reporting = partition.replica_reports.iter().map(|replica| replica.broker);
        let sizes = Vec::from_iter(reporting.map(|broker| self.replica_bytes(partition, broker)));
        let largest = sizes.iter().flatten().copied().max()?;
        (largest > 0 || !sizes.contains(&None)).then_some(largest)
    }

    fn resolve_brokers(&self, selector: &BrokerSelector) -> Result<Vec<BrokerId>, String> {
        kafkarium_command::resolve_brokers(self.facts, selector)
    }

    /// The effect of a command now. `None`: none worth a mention.
    pub(crate) fn predict_effect(&self, command: &Command) -> Option<PredictedCommandEffect> {
        match command {
            Command::Kill { who } | Command::Powerloss { who, .. } => {
                self.for_brokers(who, |down| self.predict_outage(down, Outage::Exit))
            }
            Command::Suspend { who } => {
                self.for_brokers(who, |down| self.predict_outage(down, Outage::Suspension))
            }
            Command::Stop { who } => {
                self.for_brokers(who, |down| self.predict_outage(down, Outage::ControlledShutdown))
            }
            Command::Restart { who, .. } => {
                self.for_brokers(who, |brokers| self.predict_restart(brokers))
            }
            Command::Wipe { who } => self.for_brokers(who, |brokers| self.predict_wipe(brokers)),
            Command::Start { who } => self.for_brokers(who, |brokers| self.predict_start(brokers)),
            Command::Resume { who: selector } => self.predict_resume(&selector.for_resume()),
            Command::Broker(BrokerCommand::Remove { who: selector }) => {
                self.predict_broker_removal(selector)
            }

            Command::Link(LinkFaultCommand::Cut { .. } | LinkFaultCommand::Hold { .. }) => {
                match resolve_selector(command.clone(), |rack| self.resolve_brokers(rack)) {
                    Ok(Command::Link(resolved)) => self.predict_link_cut(resolved.link_selector()),
                    Ok(_) => None,
                    Err(reason) => rejection_effect(&reason),
                }
            }
            Command::Disk(DiskFaultCommand::Slow { who, .. }) => {
                self.for_brokers(who, |slow| self.predict_slow_disk(slow))
            }
            Command::Disk(DiskFaultCommand::Full { who } | DiskFaultCommand::Fail { who }) => {
                self.for_brokers(who, |brokers| self.predict_disk_failure(brokers))
            }

            Command::User(UserLoginFaultCommand::Scram(ScramUserCommand::Remove { .. })) => {
                predicted_effect(
                    CommandEffectSeverity::Severe,
                    "The user cannot log in any more. Open connections stay.",
                )
            }
            Command::User(UserLoginFaultCommand::Scram(_)) => None,
            Command::Cert(_) | Command::User(_) => self.predict_security_command(command),
            Command::Heal => self.predict_heal(),

            expiring if expiring.may_expire_records() => self.predict_retention_change(expiring),
            Command::Topic(TopicCommand::Replicate { .. }) => self.predict_replica_moves(command),
            Command::Topic(topic) => self.predict_topic_command(topic),
            Command::Elect(ElectCommand::Unclean { partitions }) => {
                self.predict_unclean_election(partitions)
            }
            Command::Elect(ElectCommand::Preferred { partitions }) => {
                self.predict_preferred_election(partitions)
            }
            Command::Reassign(ReassignCommand::Start { partitions, to, .. }) => {
                let resolve = |selector: &BrokerSelector| match selector.ids() {
                    Some(ids) => Ok(ids.to_vec()),
                    None => self.resolve_brokers(selector),
                };
                match to.iter().map(resolve).collect::<Result<Vec<_>, _>>() {
                    Ok(ids) => self.predict_reassignment(partitions, &ids.concat()),
                    Err(reason) => rejection_effect(&reason),
                }
            }
            Command::Reassign(ReassignCommand::Cancel { .. }) => {
                let text = match self.partitions.health_counts().moving {
                    0 => "No reassignment is in progress.".to_owned(),
                    moving => format!("{} under way.", format_move_count_phrase(moving as usize)),
                };
                predicted_effect(CommandEffectSeverity::Harmless, text)
            }
            moving if moving.reassign_options().is_some() => self.predict_replica_moves(moving),

            Command::Group(group) => self.predict_group_command(group),
            Command::Transaction(TransactionCommand::Abort { name: Some(id), .. }) => {
                self.predict_transaction_abort(id)
            }
            Command::Acl(AclCommand::Add(change)) if change.deny => predicted_effect(
                CommandEffectSeverity::Notice,
                "Clients that do this are refused from then on.",
            ),
            Command::Acl(AclCommand::Remove(change)) if change.deny => predicted_effect(
                CommandEffectSeverity::Notice,
                "What this ACL denied is allowed again where another one allows it.",
            ),
            Command::Acl(AclCommand::Remove(_)) => predicted_effect(
                CommandEffectSeverity::Severe,
                "Clients that need this ACL are refused from then on.",
            ),
            _ => None,
        }
    }

    /// The effect on the brokers that an argument means, or why it means none.
    fn for_brokers(
        &self,
        selector: &BrokerSelector,
        predict: impl FnOnce(&[BrokerId]) -> Option<PredictedCommandEffect>,
    ) -> Option<PredictedCommandEffect> {
        match self.resolve_brokers(selector) {
            Ok(brokers) => predict(&brokers),
            Err(reason) => rejection_effect(&reason),
        }
    }

    /// The effect of a fault of certificates or logins, which needs a secured cluster.
    fn predict_security_command(&self, command: &Command) -> Option<PredictedCommandEffect> {
        if !self.setup.can.secure {
            return predicted_effect(
                CommandEffectSeverity::Refused,
                "The cluster is not secured. Start it with --secure.",
            );
        }

        match command {
            Command::Cert(CertCommand::Expire { who: selector }) => match self
                .resolve_brokers(selector)
            {
                Ok(ids) => predicted_effect(
                    CommandEffectSeverity::Notice,
                    format!("New TLS connections to {} fail. Open ones continue.", join_ids(&ids)),
                ),
                Err(reason) => rejection_effect(&reason),
            },
            Command::User(
                UserLoginFaultCommand::Lock { name } | UserLoginFaultCommand::Password { name },
            ) => predicted_effect(
                CommandEffectSeverity::Notice,
                format!("New logins of {name} fail. Open connections continue."),
            ),
            _ => None,
        }
    }

    fn predict_group_command(&self, command: &GroupCommand) -> Option<PredictedCommandEffect> {
        match command {
            GroupCommand::Reset { name, topic, .. } => {
                self.predict_group_change(command, name, topic.as_deref())
            }
            GroupCommand::Delete { names, if_exists } => deletion_effect(
                names,
                |name| *if_exists && self.coordinated.group(self.liveness, name).is_none(),
                |name| self.predict_group_change(command, name, None),
            ),
            GroupCommand::DeleteOffsets { name, .. }
                if self.coordinated.group(self.liveness, name).is_none() =>
            {
                rejection_effect(&format!("there is no group {name}"))
            }
            GroupCommand::DeleteOffsets { name, topic } => predicted_effect(
                CommandEffectSeverity::Severe,
                format!("This removes what {name} has committed for {topic}."),
            ),
            GroupCommand::List { .. } | GroupCommand::Describe { .. } => None,
        }
    }

    /// The effect of a reset or a deletion on one group.
    fn predict_group_change(
        &self,
        command: &GroupCommand,
        name: &str,
        topic: Option<&str>,
    ) -> Option<PredictedCommandEffect> {
        if !command.is_mutating() {
            return predicted_effect(
                CommandEffectSeverity::Harmless,
                "Shows what would change; --execute does it.",
            );
        }

        // A coordinator changes the offsets of a group only while it has no members.
        let known = self.coordinated.group(self.liveness, name);
        if let Some(group) = known.filter(|group| group.members > 0) {
            return predicted_effect(
                CommandEffectSeverity::Refused,
                format!(
                    "{name} has {}: stop its consumers first.",
                    format_member_count(group.members)
                ),
            );
        }

        if let Some(partition) =
            command.partition_to_reset(|topic| self.image.topic_by_name(topic).is_some())
        {
            let topic = self.image.topic_by_name(&partition.topic);
            let exists =
                topic.is_some_and(|topic| topic.partitions.contains_key(&partition.partition));
            return if exists {
                predicted_effect(
                    CommandEffectSeverity::Severe,
                    format!("This sets the committed offset of {name} in {partition}."),
                )
            } else {
                predicted_effect(
                    CommandEffectSeverity::Refused,
                    format!("There is no partition {partition}."),
                )
            };
        }

        let committed =
            |topic: &str| known.and_then(|group| group.committed.get(topic)).copied().unwrap_or(0);
        match (topic, known) {
            (None, None) => predicted_effect(
                CommandEffectSeverity::Refused,
                format!("There is no group {name}."),
            ),
            (None, Some(_)) if matches!(command, GroupCommand::Reset { .. }) => predicted_effect(
                CommandEffectSeverity::Severe,
                format!("This overwrites the committed offsets of {name} in all of its topics."),
            ),
            (None, Some(group)) => match group.committed.values().sum() {
                // Offsets of topics without the right to describe them are not returned.
                0 if self.is_attached => predicted_effect(
                    CommandEffectSeverity::Severe,
                    format!("This removes the group {name}."),
                ),
                all => predicted_effect(
                    CommandEffectSeverity::Severe,
                    format!(
                        "This removes what {name} has committed for {}.",
                        format_partition_count(all)
                    ),
                ),
            },
            (Some(topic), _) if self.image.topic_by_name(topic).is_none() => predicted_effect(
                CommandEffectSeverity::Refused,
                format!("There is no topic {topic}."),
            ),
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
            None => predicted_effect(
                CommandEffectSeverity::Refused,
                format!("There is no transactional id {id}."),
            ),
            Some(known) if !known.is_open => predicted_effect(
                CommandEffectSeverity::Refused,
                format!("No transaction of {id} is open."),
            ),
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

    fn predict_resume(&self, selector: &BrokerSelector) -> Option<PredictedCommandEffect> {
        let brokers = match self.resolve_brokers(selector) {
            Ok(brokers) => brokers,
            Err(reason) => return rejection_effect(&reason),
        };
        let is_running = |id: &&BrokerId| {
            self.brokers.get(**id).is_some_and(|b| b.host_state != BrokerState::Suspended)
        };
        match brokers.iter().find(is_running) {
            Some(running) => predicted_effect(
                CommandEffectSeverity::Refused,
                format!("Broker {running} is not suspended."),
            ),
            None => None,
        }
    }

    /// The effect of removing brokers, which is refused for a voter and for a broker with replicas.
    fn predict_broker_removal(&self, selector: &BrokerSelector) -> Option<PredictedCommandEffect> {
        let down = match self.resolve_brokers(selector) {
            Ok(down) => down,
            Err(reason) => return rejection_effect(&reason),
        };

        if let Some(voter) =
            self.brokers.voters(self.image).into_iter().find(|voter| down.contains(voter))
        {
            return predicted_effect(
                CommandEffectSeverity::Refused,
                format!("Broker {voter} votes in the metadata quorum."),
            );
        }

        let replica_count =
            |broker: &BrokerId| self.partitions.broker_partition_counts(*broker).replicas as usize;
        match down.iter().map(replica_count).sum() {
            0 => predicted_effect(
                CommandEffectSeverity::Notice,
                "It holds nothing; its id is free again.",
            ),
            count => predicted_effect(
                CommandEffectSeverity::Refused,
                format!("It holds {}: `reassign start` moves them.", format_replica_count(count)),
            ),
        }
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
}
