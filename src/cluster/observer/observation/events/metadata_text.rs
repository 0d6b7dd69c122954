//! Metadata records as text, one line each.
//!
//! Invariant: a topic whose name is no longer known is shown by the start of its id.
//!
//! Not here: colours and widths.

use kafkarium_base::format::format_thousands;
use kafkarium_base::secrets;
use kafkarium_command::values::join_ids_or_none;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::{ConfigResource, MetadataRecord, PartitionState};
use kafkarium_engine::quorum::MetadataLogEntry;
use kafkarium_protocol::ids::TopicId;

/// The sources of topic names: metadata that may be older or newer than the record, and the records
/// beside it.
#[derive(Clone, Copy)]
pub(crate) struct MetadataRecordTopicNames<'a> {
    pub(crate) images: [&'a MetadataImage; 2],
    pub(crate) records: &'a [MetadataLogEntry],
}

impl MetadataRecordTopicNames<'_> {
    fn topic_name(&self, id: TopicId) -> String {
        let known = self
            .images
            .iter()
            .find_map(|image| image.topics.get(&id).map(|topic| topic.name.clone()));
        let beside = || {
            self.records.iter().find_map(|one| match &*one.record {
                MetadataRecord::Topic { name, id: other } if *other == id => Some(name.clone()),
                _ => None,
            })
        };

        known.or_else(beside).unwrap_or_else(|| {
            let id = id.0.simple().to_string();
            format!("topic {}…", &id[..6])
        })
    }
}

/// The text of a record.
pub(crate) fn describe_record(
    record: &MetadataRecord,
    names: MetadataRecordTopicNames<'_>,
) -> String {
    match record {
        MetadataRecord::LeaderChange { leader, epoch } => {
            format!("{leader} leads the quorum in epoch {epoch}")
        }
        MetadataRecord::Voters { voters } => {
            format!("voters are {}", join_ids_or_none(&voters.keys().copied().collect::<Vec<_>>()))
        }
        MetadataRecord::Feature { name, level } => format!("feature {name} = {level}"),
        MetadataRecord::RegisterBroker { broker, broker_epoch, .. } => {
            format!("broker {broker} registers, broker epoch {}", format_thousands(*broker_epoch))
        }
        MetadataRecord::UnregisterBroker { broker, .. } => format!("broker {broker} unregistered"),
        MetadataRecord::BrokerRegistrationChange {
            broker, fenced, in_controlled_shutdown, ..
        } => {
            let what = match (fenced, in_controlled_shutdown) {
                (Some(true), _) => "is fenced",
                (Some(false), _) => "is unfenced",
                (None, Some(true)) => "hands over to stop",
                (None, _) => "stops no more",
            };
            format!("broker {broker} {what}")
        }
        MetadataRecord::Topic { name, .. } => format!("topic {name} created"),
        MetadataRecord::RemoveTopic { id } => format!("{} deleted", names.topic_name(*id)),
        MetadataRecord::Partition { topic, partition, state } => {
            let name = names.topic_name(*topic);
            let replicas = join_ids_or_none(&state.replicas);
            format!("{name}-{partition} created on {replicas}")
        }
        MetadataRecord::PartitionChange { topic, partition, state } => {
            format!("{}-{partition} {}", names.topic_name(*topic), describe_partition_state(state))
        }
        MetadataRecord::Config { resource, key, value } => {
            describe_config_change(resource, key, value.as_deref())
        }
        MetadataRecord::ProducerIds { broker, next, .. } => {
            format!("producer ids below {} given to broker {broker}", format_thousands(*next))
        }
        MetadataRecord::AccessControlEntry { acl } => acl.to_string(),
        MetadataRecord::RemoveAccessControlEntry { acl } => format!("no longer: {acl}"),
        MetadataRecord::UserScramCredential { user, mechanism, .. } => {
            format!("user {user} has a {mechanism} password")
        }
        MetadataRecord::RemoveUserScramCredential { user, mechanism } => {
            format!("user {user} has no {mechanism} password")
        }
        MetadataRecord::ClientQuota { entity, key, value } => match value {
            Some(value) => format!("{entity}: {} = {value}", key.name()),
            None => format!("{entity}: no {}", key.name()),
        },
        MetadataRecord::DelegationToken { token } => {
            format!("{} can log in with the delegation token {}", token.owner, token.id)
        }
        MetadataRecord::RemoveDelegationToken { id } => {
            format!("the delegation token {id} is gone")
        }
        MetadataRecord::NoOp => "nothing: keeps the high watermark moving".to_owned(),
    }
}

/// The text for a setting that gets a value, or returns to its default. Secrets are hidden.
fn describe_config_change(resource: &ConfigResource, key: &str, value: Option<&str>) -> String {
    let owner = describe_config_owner(resource);
    match value {
        Some(value) => format!("{owner}: {key} = {}", describe_config_value(resource, key, value)),
        None => format!("{owner}: {key} back to its default"),
    }
}

/// `topic orders`.
pub(super) fn describe_config_owner(resource: &ConfigResource) -> String {
    match resource {
        ConfigResource::Cluster => "cluster".to_owned(),
        ConfigResource::Broker(broker) => format!("broker {broker}"),
        ConfigResource::Topic(name) => format!("topic {name}"),
        ConfigResource::Group(name) => format!("group {name}"),
        ConfigResource::ClientMetrics(name) => format!("client metrics {name}"),
    }
}

/// The value of a setting, unless it is a secret. Metadata that was written before secrets were
/// kept out of it can have one.
pub(super) fn describe_config_value<'a>(
    resource: &ConfigResource,
    key: &str,
    value: &'a str,
) -> &'a str {
    let is_of_broker = matches!(resource, ConfigResource::Cluster | ConfigResource::Broker(_));
    if is_of_broker && secrets::is_secret(key) { secrets::HIDDEN_VALUE } else { value }
}

fn describe_partition_state(state: &PartitionState) -> String {
    let leader = state
        .leader
        .map_or_else(|| "has no leader".to_owned(), |leader| format!("led by {leader}"));
    let mut text =
        format!("{leader}, epoch {}, ISR {}", state.leader_epoch, join_ids_or_none(&state.isr));

    for (word, brokers) in
        [("ELR", &state.elr), ("adding", &state.adding), ("removing", &state.removing)]
    {
        if !brokers.is_empty() {
            text.push_str(&format!(", {word} {}", join_ids_or_none(brokers)));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::ids::BrokerId;
    use std::sync::Arc;
    use uuid::Uuid;

    #[test]
    fn a_record_is_described_with_the_name_of_its_topic() {
        let image = MetadataImage::default();
        let id = TopicId(Uuid::from_u128(0xABCDEF << 104));
        let state =
            PartitionState::new(vec![BrokerId(1), BrokerId(2)], vec![BrokerId(1), BrokerId(2)]);
        let mut change = state.clone();
        change.leader = None;
        change.isr = Vec::new();
        change.elr = vec![BrokerId(2)];
        let created = MetadataRecord::Partition { topic: id, partition: 3, state };
        let changed = MetadataRecord::PartitionChange { topic: id, partition: 3, state: change };
        let alone = MetadataRecordTopicNames { images: [&image, &image], records: &[] };
        assert_eq!(describe_record(&created, alone), "topic abcdef…-3 created on 1,2");
        let topic = MetadataRecord::Topic { name: "orders".to_owned(), id };
        let beside = [MetadataLogEntry { offset: 7, epoch: 1, record: Arc::new(topic) }];
        let names = MetadataRecordTopicNames { records: &beside, ..alone };
        assert_eq!(describe_record(&created, names), "orders-3 created on 1,2");
        assert_eq!(
            describe_record(&changed, names),
            "orders-3 has no leader, epoch 0, ISR none, ELR 2"
        );
    }
}
