//! The words of a finding, and its JSON.
//!
//! Invariant: a sentence states only what the finding holds.

use super::{Finding, Problem, Remedy};
use crate::accounts::format_losses;
use crate::{
    AttachedClusterDataKind, BrokerId, BrokerState, CommitBeyondLogEnd, DiagnosisCause, NodeName,
    PartitionCount, PartitionName, PipelineBottleneck, QuorumOutage, StaleLeader, StuckGroup,
    StuckReason, UncleanElection, UnhealthyPartition, VoterShortage,
};
use crate::{BlockedMove, LongTransaction, LongTransactionState, LostRecords, MoveObstacle};
use kafkarium_base::format::{
    format_bytes, format_counted_noun, format_duration, format_thousands, inflect,
};
use serde::ser::{Serialize, SerializeMap, Serializer};

/// `1,204 records`.
fn format_records(count: u64, noun: &str) -> String {
    format!(
        "{} {}",
        format_thousands(i64::try_from(count).unwrap_or(i64::MAX)),
        inflect(noun, count == 1)
    )
}

/// A duration without its milliseconds.
fn format_seconds(duration_ms: u64) -> String {
    format_duration(duration_ms / 1_000 * 1_000)
}

/// `broker 3`, or `brokers 2, 3 and 4`.
fn format_ids(role: &str, ids: &[BrokerId]) -> String {
    match ids {
        [] => format!("no {role}"),
        [only] => format!("{role} {only}"),
        [others @ .., last] => {
            let others: Vec<String> = others.iter().map(ToString::to_string).collect();
            format!("{role}s {} and {last}", others.join(", "))
        }
    }
}

/// `brokers 2 and 3`, or `broker 2 and controller 101`.
pub fn format_nodes(nodes: &[NodeName]) -> String {
    let (controllers, brokers): (Vec<NodeName>, Vec<NodeName>) =
        nodes.iter().partition(|node| node.is_dedicated_controller);
    let roles = [("broker", brokers), ("controller", controllers)];
    let present = roles.iter().filter(|(_, nodes)| !nodes.is_empty());
    present.map(|(role, nodes)| format_ids(role, &ids_of(nodes))).collect::<Vec<_>>().join(" and ")
}

/// The remedy for nodes that are down.
pub(super) fn start_sentence(nodes: &[NodeName]) -> String {
    format!("Bring {} back.", format_nodes(nodes))
}

/// The name of the only partition, or else their number.
fn format_partitions(example: &PartitionName, count: PartitionCount) -> String {
    if count.total() <= 1 { example.to_string() } else { count.to_string() }
}

/// The name of the only partition or their number, and the verb that agrees with it.
fn partitions_with_verb(
    example: &PartitionName,
    count: PartitionCount,
    singular: &str,
    plural: &str,
) -> String {
    if count.total() <= 1 {
        format!("{example} {singular}")
    } else {
        count.with_verb(singular, plural)
    }
}

fn ids_of(nodes: &[NodeName]) -> Vec<BrokerId> {
    nodes.iter().map(|node| node.id).collect()
}

impl StuckGroup {
    /// The problem in one sentence.
    pub fn symptom(&self) -> String {
        let StuckGroup { name, partition, .. } = self;
        let count = PartitionCount { user: self.partitions as u32, internal: 0 };
        let place = format_partitions(partition, count);
        match self.reason {
            StuckReason::NoCommit => {
                let time = format_duration(self.stalled_ms);
                format!("{name} has committed nothing in {place} for {time}.")
            }
            StuckReason::NeverCommitted => format!("{name} has never committed an offset."),
            StuckReason::Unassigned => format!("No member of {name} reads {place}."),
            StuckReason::StartsOver { .. } => format!("{name} keeps starting over in {place}."),
        }
    }

    /// What follows the symptom if it has no diagnosis.
    pub fn reasons(&self) -> Vec<String> {
        let behind = format_records(self.behind, "record");
        match self.reason {
            StuckReason::NoCommit => Vec::new(),
            StuckReason::NeverCommitted => vec!["It may keep its offsets elsewhere.".to_owned()],
            StuckReason::Unassigned => {
                let unread = (self.behind > 0).then(|| format!("That leaves {behind} unread."));
                unread.into_iter().chain([StuckGroup::UNASSIGNED_CAUSE.to_owned()]).collect()
            }
            StuckReason::StartsOver { period_ms } => {
                let period = format_seconds(period_ms.max(1_000));
                vec![format!(
                    "Its committed offset has moved back twice in {period}, and its lag is {behind}."
                )]
            }
        }
    }
}

fn transaction_symptom(long: &LongTransaction) -> String {
    let time = long.for_ms.describe(format_seconds);
    match (&long.id, &long.blocked) {
        (Some(id), Some((name, _))) => format!("Transaction {id} has blocked {name} for {time}."),
        (None, Some((name, _))) => format!("A transaction has blocked {name} for {time}."),
        (Some(id), None) if long.transaction_count <= 1 => {
            format!("{id} has had a transaction open for {time}.")
        }
        (_, None) => {
            format!("{} transactions have been open for up to {time}.", long.transaction_count)
        }
    }
}

/// The effect of a long transaction, and what ends it.
fn transaction_reasons(long: &LongTransaction) -> Vec<String> {
    let mut reasons = vec!["Consumers with read_committed wait.".to_owned()];
    match long.state {
        LongTransactionState::Ongoing { timeout_ms, partitions } => {
            let subject = match (&long.id, &long.blocked) {
                (Some(id), None) if long.transaction_count > 1 => format!("The oldest, of {id},"),
                _ => "It".to_owned(),
            };
            // It can have begun long before it blocked the partition.
            let bound = if long.blocked.is_some() { "within" } else { "in" };
            let timeout = match timeout_ms.saturating_sub(long.for_ms.value().unwrap_or(0)) {
                0 => "has exceeded its timeout".to_owned(),
                left_ms => {
                    format!("times out {bound} {}", format_seconds(left_ms.next_multiple_of(1_000)))
                }
            };
            let partitions = format_counted_noun(partitions, "partition");
            reasons.push(format!("{subject} spans {partitions}, and {timeout}."));
        }
        LongTransactionState::Ending => {
            reasons
                .push("Its result is decided, but its marker is not committed there.".to_owned());
        }
        LongTransactionState::Hanging => {
            reasons.push("No coordinator has it as open, so it never times out.".to_owned());
            reasons.extend(long.blocked.iter().map(|(name, offset)| {
                format!("`transaction abort --partition {name} --start-offset {offset}` ends it.")
            }));
        }
        LongTransactionState::Unknown => reasons.push("No coordinator reports it.".to_owned()),
    }

    if long.blocked.is_some() && long.transaction_count > 1 {
        reasons.push(format!("It is the oldest of {} such transactions.", long.transaction_count));
    }
    reasons
}

/// Where the newest loss begins and by which rule, its partitions, and the earlier losses.
fn loss_reasons(lost: &LostRecords) -> Vec<String> {
    let LostRecords { first_offset, name, rule, .. } = lost;
    let mut reasons = vec![if lost.earlier == 0 {
        format!("The first is offset {first_offset} of {name}: {rule}.")
    } else {
        let newest = lost.newest_count().describe(|count| format_records(count, "record"));
        format!("The newest loss is {newest}, from offset {first_offset} of {name}: {rule}.")
    }];

    if lost.newest_count().value() > Some(1) && !lost.partitions.is_empty() {
        reasons.push(format!("Lost records: {}.", format_losses(&lost.partitions)));
    }
    if lost.earlier > 0 {
        let earlier = format_records(lost.earlier, "record");
        reasons.push(format!("Earlier elections have lost {earlier}."));
    }
    reasons
}

impl Finding {
    /// The problem, then its cause, then what ends it.
    pub fn sentences(&self) -> Vec<String> {
        let mut sentences = self.statements();
        sentences.extend(self.remedy_sentence());
        sentences.extend(self.remedy_warning());
        sentences
    }

    /// The sentences without the remedy. There is at least one.
    pub(super) fn statements(&self) -> Vec<String> {
        let Some(diagnosis) =
            self.any_diagnosis().filter(|one| one.cause != DiagnosisCause::CatchingUp)
        else {
            return [vec![self.symptom()], self.reasons()].concat();
        };

        let mut sentences: Vec<String> = diagnosis.sentences().collect();
        match diagnosis.cause {
            // The symptom is the state of partitions, which other findings have, with their own
            // causes.
            DiagnosisCause::BrokerDown | DiagnosisCause::DiskFailed
                if matches!(self.problem, Problem::NodeDown { .. }) =>
            {
                sentences.remove(0);
            }
            // The finding is about the disk or link, so that comes before its symptom.
            cause
                if matches!(self.problem, Problem::Diagnosed(_))
                    && (cause.is_of_replication() || cause == DiagnosisCause::ClientLinkDown) =>
            {
                sentences.swap(0, 1)
            }
            _ => {}
        }
        sentences
    }

    /// The problem in one sentence.
    pub fn symptom(&self) -> String {
        match &self.problem {
            Problem::NoResponse | Problem::NoBroker { .. } => "No broker answers.".to_owned(),
            Problem::Connecting => "No broker has answered yet.".to_owned(),
            Problem::BrokerSilent(silent) => silent.sentence(),
            Problem::RuleBroken(broken) => {
                format!("{} does not hold: {}.", broken.rule, broken.what)
            }

            Problem::RecordsLost(lost) => {
                format!(
                    "The cluster has lost {}.",
                    lost.count.describe(|count| format_records(count, "acknowledged record"))
                )
            }
            Problem::DiskLoss(loss) => format!(
                "{} {} records on broker {}.",
                loss.name,
                if loss.is_certain { "lacks" } else { "may lack" },
                loss.broker
            ),
            Problem::UncleanElection(UncleanElection { name, lost_offsets: 0, .. }) => {
                format!(
                    "{name} {} an unclean election.",
                    if self.is_certain { "has had" } else { "may have had" }
                )
            }
            Problem::UncleanElection(election) => {
                format!("{} lost records in an unclean election.", election.name)
            }

            Problem::NoController {
                election: Some(QuorumOutage { cut_off: Some((leader, _)), .. }),
                ..
            } => {
                format!("Controller {leader} has lost its majority.")
            }
            Problem::NoController { .. } if self.is_certain => "There is no controller.".to_owned(),
            Problem::NoController { .. } => "No controller answers.".to_owned(),
            Problem::ControllerCannotCommit(stall) => {
                format!("Controller {} cannot commit its decisions.", stall.controller)
            }

            Problem::NodeDown { node, state: BrokerState::Silent { reason }, .. } => {
                format!("{node:#} {}.", BrokerState::describe_silence(reason))
            }
            Problem::NodeDown { node, state, .. } => {
                format!("{node:#} is down: {}.", state.description())
            }
            Problem::NotServing { node, is_fenced: true } => format!("{node:#} is fenced."),
            Problem::NotServing { node, .. } if self.is_certain => format!("{node:#} is starting."),
            Problem::NotServing { node, .. } => format!("{node:#} has not answered yet."),

            Problem::NoLeader { partition, count } => {
                format!(
                    "{} no leader.",
                    partitions_with_verb(&partition.name, *count, "has", "have")
                )
            }
            Problem::StaleLeader(StaleLeader { name, broker, count }) => {
                format!(
                    "Broker {broker} still acts as the leader of {}.",
                    format_partitions(name, count.shortened())
                )
            }
            Problem::CatchingUp(one) if self.is_certain => {
                format!("Broker {} is back, and fetches what it missed.", one.broker)
            }
            Problem::CatchingUp(one) => {
                format!("Broker {} is back, and has to fetch what it missed.", one.broker)
            }
            Problem::Stalled { partition, count } => {
                format!(
                    "Writes with acks=all wait in {}.",
                    format_partitions(&partition.name, *count)
                )
            }
            Problem::UnreadableRecords(unreadable) => format!(
                "Consumers cannot read {} of {} yet.",
                format_records(unreadable.records, "record"),
                format_partitions(&unreadable.partition, unreadable.count.shortened())
            ),
            Problem::UnderReplicated { count, .. } if !self.is_certain => {
                format!(
                    "{} under-replicated in the metadata of one broker.",
                    count.with_verb("is", "are")
                )
            }
            Problem::UnderReplicated { count, .. } => {
                format!("{} under-replicated.", count.with_verb("is", "are"))
            }
            Problem::Reassigning { count, .. } => {
                format!(
                    "The controller reassigns {}.",
                    format_counted_noun(*count as usize, "partition")
                )
            }

            Problem::Diagnosed(diagnosis) => diagnosis.symptom.clone(),
            Problem::GroupLag(lagging) => lagging.diagnosis.symptom.clone(),
            Problem::GroupStuck(stuck) => stuck.symptom(),
            Problem::NoCoordinator(groups) => {
                // An attached console may not have found the new one yet.
                let coordinator =
                    if self.is_certain { "coordinator" } else { "coordinator, as far as is known" };
                match groups.group_count {
                    0 | 1 => format!("{} has no {coordinator}.", groups.group),
                    count => format!(
                        "{} and {} have no {coordinator}.",
                        groups.group,
                        format_counted_noun(count - 1, "other group")
                    ),
                }
            }
            Problem::CommitBeyondLogEnd(CommitBeyondLogEnd {
                group,
                partition,
                partition_count,
                ..
            }) => {
                let count = PartitionCount { user: *partition_count as u32, internal: 0 };
                format!(
                    "{group} has committed beyond the end of {}.",
                    format_partitions(partition, count)
                )
            }

            Problem::OpenTransaction(long) => transaction_symptom(long),
            Problem::Throttled(throttled) => match throttled.client_count {
                0 | 1 => format!("A quota slows {}.", throttled.client),
                count => {
                    format!(
                        "Quotas slow {} and {}.",
                        throttled.client,
                        format_counted_noun(count - 1, "other client")
                    )
                }
            },
            Problem::Bottleneck { bottleneck, .. } => {
                format!("{} is the bottleneck.", bottleneck.application)
            }

            Problem::NoSpareVoter(VoterShortage { voters, missing }) => {
                let state =
                    if self.is_certain { "are up and connected" } else { "are known to be up" };
                format!("Only {} of {voters} voters {state}.", voters - missing.len())
            }
            Problem::CommitIntervalUnknown { group, records, .. } => {
                format!("{group} has not committed {} yet.", format_records(*records, "record"))
            }
            Problem::NotObserved(AttachedClusterDataKind::Quorum) => {
                "The state of the quorum is unknown.".to_owned()
            }
            Problem::NotObserved(kind) => format!("The state of the {} is unknown.", kind.label()),
        }
    }

    /// The same without the number of internal partitions, unless there are no others.
    pub fn short_symptom(&self) -> String {
        self.clone().shortened().symptom()
    }

    pub(super) fn shortened(mut self) -> Finding {
        if let Problem::NoLeader { count, .. }
        | Problem::Stalled { count, .. }
        | Problem::UnderReplicated { count, .. } = &mut self.problem
        {
            *count = count.shortened();
        }
        self
    }

    /// The cause and further effects, a sentence each.
    pub fn reasons(&self) -> Vec<String> {
        let reason = match &self.problem {
            Problem::NoLeader { partition, count } => {
                return self.leaderless_reasons(partition, *count);
            }
            Problem::NoController { election, .. } => {
                return vec![
                    quorum_reason(election.as_ref()),
                    "No partition can get a new leader.".to_owned(),
                ];
            }
            Problem::ControllerCannotCommit(_) => "Its records do not reach a majority of the \
                                                   voters, so no leader or ISR changes."
                .to_owned(),

            Problem::RecordsLost(lost) => return loss_reasons(lost),
            Problem::DiskLoss(loss) => format!("Broker {}'s disk is damaged.", loss.broker),
            Problem::UncleanElection(UncleanElection { leader, lost_offsets: 0, .. }) => {
                format!("Its leader {leader} was last seen out of sync before that.")
            }
            Problem::UncleanElection(UncleanElection { leader, lost_offsets, .. }) => format!(
                "Its new leader {leader} lacked at least {}.",
                format_records(*lost_offsets, "committed offset")
            ),

            Problem::NotServing { is_fenced: true, .. } => {
                "It runs, but the controller lets it lead no partition.".to_owned()
            }
            Problem::StaleLeader(_) => {
                "It is replaced, so records that it accepts with acks=1 can be lost.".to_owned()
            }
            Problem::UnreadableRecords(_) => "A high watermark does not advance below \
                                              min.insync.replicas, even for records that were \
                                              acknowledged with acks=1."
                .to_owned(),

            Problem::GroupStuck(stuck) => return stuck.reasons(),
            Problem::NoCoordinator(_) => "Members cannot join or commit.".to_owned(),
            Problem::Reassigning {
                blocked: Some(BlockedMove { name, broker, obstacle }), ..
            } => {
                let cause = match obstacle {
                    MoveObstacle::Throttled { throttle, written } => {
                        let [throttle, written] = [*throttle, *written].map(format_bytes);
                        return vec![
                            format!(
                                "The new replica of {name} on broker {broker} cannot catch up: the \
                                 throttle is {throttle}/s, and {written}/s are written."
                            ),
                            "The same command with a higher --throttle lets it end.".to_owned(),
                        ];
                    }
                    MoveObstacle::NotServing => "that broker is not running".to_owned(),
                    MoveObstacle::DiskFull => "its disk is full".to_owned(),
                    MoveObstacle::NoLeader => "the partition has no leader".to_owned(),
                    MoveObstacle::LinkDown(leader) => {
                        format!("its link to the leader {leader} delivers nothing")
                    }
                };
                format!("The new replica of {name} on broker {broker} cannot fetch: {cause}.")
            }
            Problem::CommitBeyondLogEnd(CommitBeyondLogEnd {
                partition,
                committed,
                log_end,
                ..
            }) => {
                let committed = format_thousands(*committed);
                let log_end = format_thousands(*log_end);
                return vec![
                    format!(
                        "Its offset in {partition} is {committed}, but the log ends at {log_end}."
                    ),
                    "It can skip the records that are written up to that offset: `group reset` \
                     moves it back."
                        .to_owned(),
                ];
            }

            Problem::OpenTransaction(long) => return transaction_reasons(long),
            Problem::Throttled(throttled) => {
                let subject = if throttled.client_count > 1 { "them" } else { "it" };
                format!(
                    "Brokers make {subject} wait up to {} after a request.",
                    format_duration(throttled.throttle_ms)
                )
            }
            Problem::Bottleneck { bottleneck, .. } => {
                let PipelineBottleneck { topic, waits, .. } = bottleneck;
                let [takes_per_s, offered_per_s] =
                    bottleneck.format_rates(|whole| whole.to_string());
                return vec![
                    format!(
                        "It takes {takes_per_s} of the {offered_per_s} records/s that {topic} \
                         gets."
                    ),
                    format!("Its lag in that topic is {}.", format_records(*waits, "record")),
                ];
            }

            Problem::NoSpareVoter(_) => "If one more fails, there is no controller.".to_owned(),
            Problem::CommitIntervalUnknown { is_simulated, .. } => {
                let command = if *is_simulated { "run 2m" } else { "status --why --for 2m" };
                format!("Its commit interval is not known yet: `{command}` observes it.")
            }
            _ => return Vec::new(),
        };
        vec![reason]
    }

    /// Why a partition has no leader, what an unclean election would risk, and the effect on
    /// groups. `count` is the number of all partitions without a leader.
    fn leaderless_reasons(
        &self,
        partition: &UnhealthyPartition,
        count: PartitionCount,
    ) -> Vec<String> {
        let candidates = &partition.candidates;
        let replicas = [&candidates.eligible[..], &candidates.ineligible].concat();
        // Other partitions can have other candidates, so the reason names its own.
        let name = &partition.name;
        let is_only_one = count.total() <= 1;
        let subject = if is_only_one { "It".to_owned() } else { name.to_string() };
        let of_name = if is_only_one { String::new() } else { format!(" of {name}") };

        let mut reasons = vec![match (&self.remedy, &replicas[..]) {
            (Remedy::Wait, _) if self.cause.is_some() => {
                format!("An eligible replica{of_name} runs, but no controller can elect it.")
            }
            (Remedy::Wait, _) => {
                format!("The controller has yet to elect an eligible replica{of_name}.")
            }
            (Remedy::Start(_), [only]) => {
                format!("{subject} has only one replica, on broker {only}.")
            }
            _ if candidates.eligible.is_empty() => {
                format!("No replica{of_name} is known to have every record.")
            }
            _ if candidates.ineligible.is_empty() => format!("No replica{of_name} is available."),
            _ => {
                let is = if candidates.eligible.len() == 1 { "is" } else { "are" };
                format!(
                    "Only {} {is} eligible as the leader{of_name}.",
                    format_ids("broker", &candidates.eligible)
                )
            }
        }];

        if matches!(self.remedy, Remedy::Start(_))
            && !candidates.eligible.is_empty()
            && !candidates.ineligible.is_empty()
        {
            reasons.push(format!(
                "Only an unclean election can choose {}, and it can lose records.",
                format_ids("broker", &candidates.ineligible)
            ));
        }

        if &*name.topic == "__consumer_offsets" {
            reasons.push(format!(
                "The groups in {name} have no coordinator, so they cannot join or commit."
            ));
            if replicas.len() == 1 {
                reasons.push(
                    "offsets.topic.replication.factor was 1, and `reassign` adds replicas."
                        .to_owned(),
                );
            }
        }
        reasons
    }

    /// What ends the problem, if an operator has to act.
    pub fn remedy_sentence(&self) -> Option<String> {
        match &self.remedy {
            Remedy::None | Remedy::Wait => None,
            Remedy::Start(nodes) => Some(start_sentence(nodes)),
            Remedy::ElectUnclean(name) => {
                Some(format!("`elect unclean {name}` ends it, and can lose records."))
            }
        }
    }

    /// What else an operator has to know about the remedy. Headlines have no room for it.
    pub(super) fn remedy_warning(&self) -> Option<String> {
        let warning = "That election may take a wiped replica while another one has records.";
        matches!(self.remedy, Remedy::ElectUnclean(_)).then(|| warning.to_owned())
    }
}

fn quorum_reason(election: Option<&QuorumOutage>) -> String {
    match election {
        None => "The quorum has too few voters, or the brokers do not reach its leader.".to_owned(),
        Some(QuorumOutage { up: 0, voters: 1, .. }) => {
            "The only voter of the quorum is down.".to_owned()
        }
        Some(QuorumOutage { up, voters, needed, .. }) if up < needed => {
            format!("The quorum needs a majority of {needed}, and has {up} of its {voters} voters.")
        }
        Some(QuorumOutage { reachable, needed, .. }) if reachable < needed => {
            "No majority of the voters is connected.".to_owned()
        }
        Some(QuorumOutage { cut_off: Some((leader, _)), .. }) => {
            format!("The quorum's leader {leader} reaches no majority of the voters.")
        }
        Some(_) => "The voters have not elected one yet.".to_owned(),
    }
}

impl Serialize for Remedy {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let action = match self {
            Remedy::None => return serializer.serialize_none(),
            Remedy::Wait => "wait",
            Remedy::Start(_) => "start",
            Remedy::ElectUnclean(_) => "elect_unclean",
        };

        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("action", action)?;
        match self {
            Remedy::Start(nodes) => map.serialize_entry("nodes", &ids_of(nodes))?,
            Remedy::ElectUnclean(name) => map.serialize_entry("partition", &name.to_string())?,
            Remedy::None | Remedy::Wait => {}
        }
        map.end()
    }
}

impl Serialize for Finding {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("kind", self.kind())?;
        map.serialize_entry("level", &self.level())?;
        map.serialize_entry("is_certain", &self.is_certain)?;

        let sentences = self.sentences();
        if matches!(self.problem, Problem::RuleBroken(_)) {
            map.serialize_entry("sentence", &sentences[0])?;
        }
        map.serialize_entry("sentences", &sentences)?;

        map.serialize_entry("diagnosis", &self.any_diagnosis())?;
        map.serialize_entry("caused_by", &self.cause.as_ref().map(|cause| cause.kind()))?;
        map.serialize_entry("remedy", &self.remedy)?;
        map.end()
    }
}
