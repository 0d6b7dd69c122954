//! What a command does to the other users of a cluster, although it destroys nothing by name: it
//! takes records from them, gives them generated records, or leaves fewer copies of their records.
//!
//! Invariant: an effect counts unless the observed state rules it out.
//!
//! Not here: commands that delete something (`preview`).

use super::changes::{Change, Resource, changes_of};
use super::handle::AttachedCluster;
use super::observer_state::AttachedObserverState;
use super::preview::{format_controller_route, format_coordinator, preview_config_change};
use super::remote_state::MIN_ISR;
use kafkarium_base::format::format_counted_noun;
use kafkarium_command::placement::ReassignmentGoal;
use kafkarium_command::{
    Command, ConfigResourceArg, ConsumeCommand, ConsumeOptions, ProduceOrStopCommand,
    ProduceRecordsCommandArgs, resolve_selector,
};
use kafkarium_view::DeleteCommandPreview;

/// The most groups that a console remembers as created by itself.
const OWN_GROUPS_MAX: usize = 1_000;

/// The settings that put records at risk if they are true, each with its effect.
const HARMFUL_FLAGS: [(&str, &str); 2] = [
    (
        "unclean.leader.election.enable",
        "A replica that lacks acknowledged records may become the leader, which loses them.",
    ),
    ("remote.log.delete.on.disable", "Disabling tiered storage deletes the records in it."),
];

/// The options of a command that starts a consumer.
fn consumer_of(command: &Command) -> Option<&ConsumeOptions> {
    match command {
        Command::Consume(ConsumeCommand::Records(options)) => Some(options),
        Command::Consume(ConsumeCommand::Join(member)) => Some(&member.consume),
        _ => None,
    }
}

impl AttachedCluster {
    /// The preview of a command with such an effect; `None`: it has none, or is refused anyway.
    pub(super) fn preview_side_effect(&self, command: &Command) -> Option<DeleteCommandPreview> {
        let is_own = |change: &Change| match change {
            Change::Use(resource) | Change::Alter(resource) => self.owns(resource),
            _ => false,
        };
        if changes_of(command).iter().all(is_own)
            || self.command_rejection_reason(command).is_some()
        {
            return None;
        }

        if let Command::Produce(ProduceOrStopCommand::Records(produce)) = command {
            let is_own = self.owns(&Resource::topic(&produce.topic));
            return if is_own { None } else { self.inner.lock_state().preview_write(produce) };
        }
        if let Some(consumer) = consumer_of(command) {
            // A lesson without `--operate` can join only a group that it creates.
            let may_join = self.inner.options.permission.covers_foreign_resources();
            return if may_join { self.inner.lock_state().preview_join(consumer) } else { None };
        }

        let command = resolve_selector(command.clone(), |one| self.resolve_brokers(one)).ok()?;
        let observed = self.inner.lock_state();
        if let Some((goal, _)) = ReassignmentGoal::from_command(&command) {
            return observed.preview_fewer_replicas(&goal);
        }

        let effect = observed.effect_of_settings(&command)?.to_owned();
        let server = observed.kafka_tool_options();
        let preview = preview_config_change(&command, &observed.observer, &server)?;
        Some(DeleteCommandPreview { effect, ..preview })
    }
}

impl AttachedObserverState {
    /// Whether the cluster is known to have no group of this name.
    fn lacks_group(&self, name: &str) -> bool {
        self.poll_status.knows_groups
            && self.observer.group_names(usize::MAX).iter().all(|known| **known != *name)
    }

    /// Remembers the group that a consumer creates, so that further members need no confirmation.
    pub(super) fn note_new_group(&mut self, command: &Command) {
        if let Some(group) = consumer_of(command).and_then(|one| one.membership.group.as_ref())
            && self.change_log.own_groups.len() < OWN_GROUPS_MAX
            && self.lacks_group(group)
        {
            self.change_log.own_groups.insert(group.clone());
        }
    }

    fn preview_join(&self, consumer: &ConsumeOptions) -> Option<DeleteCommandPreview> {
        let group = consumer.membership.group.as_ref()?;
        if self.change_log.own_groups.contains(group) || self.lacks_group(group) {
            return None;
        }

        Some(DeleteCommandPreview {
            name: group.clone(),
            effect: format!(
                "The application of {group} never gets the records that this consumer takes."
            ),
            users: self.observer.describe_topic_usage(&consumer.topic),
            request: format!("a new member of {group}, and its progress in {}", consumer.topic),
            to: format_coordinator(group),
            same_as: String::new(),
        })
    }

    /// The preview of a `produce` that affects the topic's consumers; `None` for a single record
    /// with a value of the user's, or a new topic, unless it opens a transaction.
    fn preview_write(&self, produce: &ProduceRecordsCommandArgs) -> Option<DeleteCommandPreview> {
        let ProduceRecordsCommandArgs { topic, records, .. } = produce;
        let is_new = self.poll_status.knows_topics
            && self.observer.metadata_image().topic_by_name(topic).is_none();
        let count = records.count.unwrap_or(1);

        // Consumers without a group are invisible, so every existing topic may have some.
        let effect = if let Some(id) = &produce.open_transaction {
            format!(
                "Consumers of {topic} with read_committed wait for the open transaction, and another \
                 producer with the id {id} is fenced."
            )
        } else if is_new {
            return None;
        } else if records.tombstone {
            format!("A tombstone deletes its key for every consumer of {topic}.")
        } else if records.rate.is_some() {
            format!("Every consumer of {topic} gets generated records until the load ends.")
        } else if count > 1 || records.value.is_none() {
            let count = usize::try_from(count).unwrap_or(usize::MAX);
            let generated = format_counted_noun(count, "generated record");
            format!("Every consumer of {topic} gets {generated}.")
        } else {
            return None;
        };

        Some(DeleteCommandPreview {
            name: topic.clone(),
            effect,
            users: self.observer.describe_topic_usage(topic),
            request: format!("Produce {topic}"),
            to: "the leaders of its partitions".to_owned(),
            same_as: String::new(),
        })
    }

    /// The preview of a reassignment; `None` unless some partition ends up with fewer replicas.
    fn preview_fewer_replicas(&self, goal: &ReassignmentGoal<'_>) -> Option<DeleteCommandPreview> {
        let after = match goal {
            ReassignmentGoal::ReplicationFactor { count, .. } => *count,
            ReassignmentGoal::Explicit { to, .. } => to.len(),
            ReassignmentGoal::Spread { .. } | ReassignmentGoal::Drain { .. } => return None,
        };
        let is_moved = |name: &str, number: i32| match goal {
            ReassignmentGoal::ReplicationFactor { topic, .. } => *topic == name,
            ReassignmentGoal::Explicit { partitions, .. } => {
                partitions.iter().any(|one| one.topic == name && one.partition == number)
            }
            _ => false,
        };

        let mut topics = Vec::new();
        let mut before = 0;
        for topic in self.observer.metadata_image().topics.values() {
            for (number, state) in &topic.partitions {
                let replicas = state.replicas.len().saturating_sub(state.adding.len());
                if replicas > after && is_moved(&topic.name, *number) {
                    topics.push(topic.name.as_str());
                    before = before.max(replicas);
                }
            }
        }
        topics.sort_unstable();
        let partitions = format_counted_noun(topics.len(), "partition");
        topics.dedup();

        let users = self.observer.describe_topic_usage(topics.first()?);
        let name = topics.join(", ");
        let kept = format_counted_noun(after, "replica");
        Some(DeleteCommandPreview {
            effect: format!(
                "It leaves fewer copies: {kept} instead of {before}, for {partitions} of {name}."
            ),
            request: format!("AlterPartitionReassignments {name}"),
            to: format_controller_route(&self.observer),
            same_as: String::new(),
            name,
            users,
        })
    }

    /// How the new settings of a command put records at risk; `None`: they do not.
    fn effect_of_settings(&self, command: &Command) -> Option<&'static str> {
        let (entity, set, deleted) = command.config_changes()?;
        let new_value = |key: &str| Some(set.iter().rfind(|one| one.key == key)?.value.trim());
        for (key, effect) in HARMFUL_FLAGS {
            if new_value(key).is_some_and(|value| value.eq_ignore_ascii_case("true")) {
                return Some(effect);
            }
        }

        let may_be_lower = match new_value(MIN_ISR) {
            Some(value) => {
                value.parse::<u32>().ok()? < self.min_isr_of(&entity).unwrap_or(u32::MAX)
            }
            None => deleted.iter().any(|key| key == MIN_ISR),
        };
        may_be_lower
            .then_some("With a lower min.insync.replicas, acknowledged records have fewer copies.")
    }

    /// The present `min.insync.replicas`, if it is known.
    fn min_isr_of(&self, entity: &ConfigResourceArg) -> Option<u32> {
        let ConfigResourceArg::Topic(topic) = entity else { return None };
        self.topic_setting(topic, MIN_ISR)?.parse().ok()
    }
}
