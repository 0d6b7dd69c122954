//! What each command changes on an attached cluster.
//!
//! Invariant: no match has a wildcard arm, so a new command does not compile until it is described
//! here.
//!
//! Not here: whether a change is allowed (`consent`).
#![deny(clippy::wildcard_enum_match_arm)]

use kafkarium_command::client_faults::ClientFaultCommand;
use kafkarium_command::{
    BrokerCommand, Command, ConfigCommand, ConfigResourceArg, ConsumeCommand, ConsumeOptions,
    ElectCommand, GroupCommand, PartitionArg, ProduceOrStopCommand, QuorumCommand, QuotaCommand,
    ReassignCommand, ScramUserCommand, TopicCommand, TransactionCommand, UserLoginFaultCommand,
};
use std::fmt;

/// The kinds of resources that a lesson can create. They are removed in this order: a deleted topic
/// takes its offsets out of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ResourceKind {
    TransactionalId,
    Group,
    Topic,
}

impl fmt::Display for ResourceKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ResourceKind::TransactionalId => "transactional id",
            ResourceKind::Group => "group",
            ResourceKind::Topic => "topic",
        })
    }
}

/// A topic, group or transactional id.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Resource {
    pub(super) kind: ResourceKind,
    pub(super) name: String,
}

impl Resource {
    pub(super) fn topic(name: &str) -> Resource {
        Resource { kind: ResourceKind::Topic, name: name.to_owned() }
    }

    pub(super) fn group(name: &str) -> Resource {
        Resource { kind: ResourceKind::Group, name: name.to_owned() }
    }

    fn transactional_id(name: &str) -> Resource {
        Resource { kind: ResourceKind::TransactionalId, name: name.to_owned() }
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the {} {}", self.kind, self.name)
    }
}

/// One thing that a command changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Change {
    /// It creates a resource, and leaves an existing one as it is.
    Create(Resource),
    /// It changes a resource, and creates it if there is none.
    Use(Resource),
    /// It changes or deletes an existing resource.
    Alter(Resource),
    /// It changes something that the whole cluster shares, described as the object of a sentence.
    Shared(&'static str),
    /// It injects or ends a fault.
    Fault,
    /// It controls the producers and consumers of this program.
    OwnClients,
}

/// Everything that a command changes. It is empty for a command that only reads.
pub(super) fn changes_of(command: &Command) -> Vec<Change> {
    let moving = command.reassign_options();
    if moving.is_some_and(|options| options.plan) {
        return Vec::new();
    }

    let mut changes = changes_without_throttle(command);
    if moving.is_some_and(|options| options.throttle.is_some()) {
        changes.push(Change::Shared("the throttles of the brokers"));
    }
    changes
}

fn changes_without_throttle(command: &Command) -> Vec<Change> {
    match command {
        Command::Topic(command) => topic_changes(command),
        Command::Config(command) => config_change(command).into_iter().collect(),
        Command::Group(command) => group_changes(command),
        Command::Transaction(command) => transaction_changes(command),
        Command::Produce(command) => produce_changes(command),
        Command::Consume(command) => consume_change(command).into_iter().collect(),

        Command::Reassign(
            ReassignCommand::Start { partitions, .. } | ReassignCommand::Cancel { partitions },
        ) => alter_partitions(partitions, "the reassignments of all topics"),
        Command::Reassign(ReassignCommand::Topic { topics, .. })
        | Command::Spread { topics, .. } => {
            alter_topics(topics.iter(), "the replicas of all topics")
        }
        Command::Elect(
            ElectCommand::Preferred { partitions } | ElectCommand::Unclean { partitions },
        ) => alter_partitions(partitions, "the leaders of all topics"),

        Command::Drain { .. } => vec![Change::Shared("the replicas of all topics")],
        Command::Acl(acl) if acl.is_mutating() => vec![Change::Shared("the ACLs")],
        Command::Quota(QuotaCommand::Set { .. } | QuotaCommand::Remove { .. }) => {
            vec![Change::Shared("the quotas")]
        }
        Command::Broker(BrokerCommand::Add | BrokerCommand::Remove { .. }) => {
            vec![Change::Shared("the brokers")]
        }
        Command::Demo => vec![Change::Shared("the topics of the demo workload")],

        Command::Acl(_)
        | Command::Quota(QuotaCommand::List)
        | Command::User(UserLoginFaultCommand::Scram(ScramUserCommand::List))
        | Command::Broker(
            BrokerCommand::List | BrokerCommand::Metrics | BrokerCommand::Describe { .. },
        )
        | Command::Reassign(ReassignCommand::List)
        | Command::Quorum(QuorumCommand::Describe)
        | Command::ClientFault(ClientFaultCommand::Requests { .. })
        | Command::Status(_)
        | Command::Pipelines { .. }
        | Command::Wait { .. }
        | Command::Expect { .. }
        | Command::Console(_)
        | Command::Pause
        | Command::Run { .. }
        | Command::Step { .. }
        | Command::Rewind { .. }
        | Command::Branch
        | Command::Url { .. }
        | Command::Speed { .. }
        | Command::Break { .. } => Vec::new(),

        Command::User(_) => vec![Change::Shared("the users")],
        Command::Stop { .. }
        | Command::Kill { .. }
        | Command::Powerloss { .. }
        | Command::Wipe { .. }
        | Command::Suspend { .. }
        | Command::Resume { .. }
        | Command::Start { .. }
        | Command::Restart { .. }
        | Command::Link(_)
        | Command::Drop(_)
        | Command::Message(_)
        | Command::ClientFault(_)
        | Command::Disk(_)
        | Command::Clock(_)
        | Command::Cert(_)
        | Command::Plant { .. }
        | Command::Chaos { .. }
        | Command::Elect(ElectCommand::Align)
        | Command::Heal
        | Command::Undo { .. } => vec![Change::Fault],
    }
}

/// The changes of a command that takes topics, and applies to `all` without any.
fn alter_topics<'a>(topics: impl Iterator<Item = &'a String>, all: &'static str) -> Vec<Change> {
    let changes: Vec<Change> = topics.map(|name| Change::Alter(Resource::topic(name))).collect();
    if changes.is_empty() { vec![Change::Shared(all)] } else { changes }
}

fn alter_partitions(partitions: &[PartitionArg], all: &'static str) -> Vec<Change> {
    alter_topics(partitions.iter().map(|partition| &partition.topic), all)
}

fn topic_changes(command: &TopicCommand) -> Vec<Change> {
    match command {
        TopicCommand::List { .. } | TopicCommand::Describe { .. } => Vec::new(),
        // Every group or transaction would depend on it.
        TopicCommand::Create { name, .. } if kafkarium_view::is_internal(name) => {
            vec![Change::Shared("an internal topic")]
        }
        TopicCommand::Create { name, .. } => vec![Change::Create(Resource::topic(name))],
        TopicCommand::Alter { name, .. }
        | TopicCommand::Empty { name }
        | TopicCommand::Replicate { name, .. } => {
            vec![Change::Alter(Resource::topic(name))]
        }
        TopicCommand::DeleteRecords { target, .. } => {
            vec![Change::Alter(Resource::topic(&target.partition.topic))]
        }
        TopicCommand::Delete { names, .. } => {
            names.iter().map(|name| Change::Alter(Resource::topic(name))).collect()
        }
    }
}

fn config_change(command: &ConfigCommand) -> Option<Change> {
    let entity = match command {
        ConfigCommand::Describe { .. } => return None,
        ConfigCommand::Alter { entity, .. } => entity,
    };
    Some(match entity {
        ConfigResourceArg::Topic(name) => Change::Alter(Resource::topic(name)),
        // A group can get settings before its first member joins.
        ConfigResourceArg::Group(name) => Change::Use(Resource::group(name)),
        ConfigResourceArg::ClientMetrics(_) => {
            Change::Shared("the subscriptions to client metrics")
        }
        ConfigResourceArg::Broker(_) | ConfigResourceArg::Brokers => {
            Change::Shared("the settings of brokers")
        }
    })
}

fn group_changes(command: &GroupCommand) -> Vec<Change> {
    match command {
        GroupCommand::List { .. }
        | GroupCommand::Describe { .. }
        | GroupCommand::Reset { execute: false, .. } => Vec::new(),
        GroupCommand::Reset { name, .. } => vec![Change::Use(Resource::group(name))],
        GroupCommand::DeleteOffsets { name, .. } => vec![Change::Alter(Resource::group(name))],
        GroupCommand::Delete { names, .. } => {
            names.iter().map(|name| Change::Alter(Resource::group(name))).collect()
        }
    }
}

fn transaction_changes(command: &TransactionCommand) -> Vec<Change> {
    match command {
        TransactionCommand::List | TransactionCommand::Describe { .. } => Vec::new(),
        TransactionCommand::Abort { name, partition, .. } => {
            let id = name.as_deref().map(Resource::transactional_id);
            let topic = partition.as_ref().map(|partition| Resource::topic(&partition.topic));
            id.into_iter().chain(topic).map(Change::Alter).collect()
        }
    }
}

fn produce_changes(command: &ProduceOrStopCommand) -> Vec<Change> {
    match command {
        ProduceOrStopCommand::Stop { .. } | ProduceOrStopCommand::Control { .. } => {
            vec![Change::OwnClients]
        }
        ProduceOrStopCommand::Records(produce) if kafkarium_view::is_internal(&produce.topic) => {
            vec![Change::Shared("an internal topic")]
        }
        ProduceOrStopCommand::Records(produce) => {
            // A broker may create the topic (`auto.create.topics.enable`), and a transactional id
            // fences its other producer.
            let id = produce.open_transaction.as_deref().map(Resource::transactional_id);
            [Resource::topic(&produce.topic)].into_iter().chain(id).map(Change::Use).collect()
        }
    }
}

fn consume_change(command: &ConsumeCommand) -> Option<Change> {
    // A member causes a rebalance, and commits offsets. Reading changes no topic.
    let join = |options: &ConsumeOptions| {
        Some(Change::Use(Resource::group(options.membership.group.as_ref()?)))
    };
    match command {
        ConsumeCommand::Records(options) => join(options),
        ConsumeCommand::Join(member) => join(&member.consume),
        ConsumeCommand::Stop { .. }
        | ConsumeCommand::Kill { .. }
        | ConsumeCommand::Pause { .. }
        | ConsumeCommand::Resume { .. }
        | ConsumeCommand::Slow { .. }
        | ConsumeCommand::Acknowledge { .. } => Some(Change::OwnClients),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_command::{command_docs, parse_line};
    use std::assert_matches;

    #[test]
    fn a_command_of_the_grammar_has_no_change_exactly_if_it_only_reads() {
        for doc in command_docs() {
            let command = parse_line(&doc.example).expect("an example");
            let is_local = command.is_for_sim_viewer() || matches!(command, Command::Console(_));
            assert_eq!(
                changes_of(&command).is_empty(),
                command.is_read_only() || is_local,
                "{command}"
            );
        }
    }

    #[test]
    fn an_option_can_widen_what_a_command_changes() {
        let changes = |line: &str| changes_of(&parse_line(line).expect("a command"));
        let topic = Change::Alter(Resource::topic("a"));

        assert_eq!(changes("spread a --dry-run"), []);
        assert_eq!(changes("spread a"), std::slice::from_ref(&topic));
        assert_eq!(
            changes("spread a --throttle 1MiB/s"),
            [topic, Change::Shared("the throttles of the brokers")]
        );
        for line in
            ["spread", "elect preferred", "reassign cancel", "topic create __consumer_offsets"]
        {
            assert_matches!(changes(line)[..], [Change::Shared(_)], "{line}");
        }
        assert_eq!(changes("consume a --group b"), [Change::Use(Resource::group("b"))]);
        assert_eq!(
            changes("produce a --open-transaction t")[1],
            Change::Use(Resource::transactional_id("t"))
        );
    }
}
