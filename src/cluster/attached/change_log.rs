//! [`ChangeLog`]: what this run has created and changed on an attached cluster.
//!
//! Not here: whether a change is allowed (`consent`), and the removal of what was created
//! (`clean_up`).

use super::changes::{Resource, ResourceKind};
use kafkarium_command::{
    Command, ConfigCommand, ConfigResourceArg, ConsumeCommand, GroupCommand, PartitionArg,
};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use std::collections::{BTreeMap, BTreeSet};

/// Why nothing is changed after the user has left.
pub(super) const CLOSED_REFUSAL: &str = "kafkarium is ending, so it begins no further change";

/// What is known of a resource that this run has created.
#[derive(Debug, Clone, Default)]
pub(super) struct CreatedResource {
    /// The id of a topic, once the cluster has reported one. A topic of that name with another id
    /// belongs to somebody else.
    pub(super) topic_id: Option<TopicId>,
    /// The id of a deleted topic of that name, which the observed metadata still had at the
    /// creation.
    pub(super) earlier_topic_id: Option<TopicId>,
    /// The topics in which this run has used a group. An offset in another topic shows that
    /// somebody else uses it too.
    pub(super) group_topics: BTreeSet<String>,
    /// The names of the settings that this run has given a group. They outlast the group.
    pub(super) group_settings: BTreeSet<String>,
}

/// What this run has changed, and whether it may go on.
#[derive(Debug, Default)]
pub(super) struct ChangeLog {
    pub(super) created: BTreeMap<Resource, CreatedResource>,
    /// The groups that its consumers have created, also outside a lesson.
    pub(super) own_groups: BTreeSet<String>,
    /// The commands with which a lesson has changed something that it does not own.
    pub(super) foreign_changes: Vec<String>,
    /// The faults that it cannot heal, because their cluster was replaced.
    pub(super) abandoned_faults: Vec<String>,
    /// The number of commands that are changing something other than faults.
    pub(super) in_flight: usize,
    /// The user has left.
    pub(super) is_closed: bool,
}

impl ChangeLog {
    /// The partitions of the topics that this run has created.
    pub(super) fn created_partitions(
        &self,
        image: &MetadataImage,
    ) -> impl Iterator<Item = PartitionId> {
        let names = self.created.keys().filter(|resource| resource.kind == ResourceKind::Topic);
        let ids = names.filter_map(|topic| image.topic_ids.get(&topic.name));

        ids.flat_map(|id| {
            let numbers =
                image.topics.get(id).into_iter().flat_map(|topic| topic.partitions.keys());
            numbers.map(|number| PartitionId { topic: *id, partition: *number })
        })
    }

    /// Notes the ids of created topics whose command has not returned one, such as `produce`.
    pub(super) fn learn_topic_ids(&mut self, image: &MetadataImage) {
        for (topic, created) in
            self.created.iter_mut().filter(|(resource, _)| resource.kind == ResourceKind::Topic)
        {
            let present_id = image
                .topic_ids
                .get(&topic.name)
                .filter(|id| Some(**id) != created.earlier_topic_id);
            created.topic_id = created.topic_id.or(present_id.copied());
        }
    }

    /// Notes the topics and settings of a command for a group that this run has created.
    pub(super) fn note_group_use(&mut self, command: &Command) {
        let (group, topic, settings) = match command {
            Command::Consume(ConsumeCommand::Records(consume)) => {
                (consume.membership.group.as_ref(), Some(&consume.topic), &[][..])
            }
            Command::Consume(ConsumeCommand::Join(join)) => {
                (join.consume.membership.group.as_ref(), Some(&join.consume.topic), &[][..])
            }
            Command::Group(GroupCommand::Reset { name, topic, .. }) => {
                (Some(name), topic.as_ref(), &[][..])
            }
            Command::Config(ConfigCommand::Alter {
                entity: ConfigResourceArg::Group(name),
                set,
                ..
            }) => (Some(name), None, &set[..]),
            _ => return,
        };
        let Some(created) = group.and_then(|name| self.created.get_mut(&Resource::group(name)))
        else {
            return;
        };

        created.group_topics.extend(topic.cloned());
        created.group_settings.extend(settings.iter().map(|setting| setting.key.clone()));

        // `group reset` can name a partition in place of a topic.
        if matches!(command, Command::Group(_))
            && let Some(topic) = topic
            && let Ok(partition) = topic.parse::<PartitionArg>()
        {
            created.group_topics.insert(partition.topic);
        }
    }
}
