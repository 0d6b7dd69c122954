//! The results of the commands about topics, and their text and JSON.
//!
//! Not here: their requests (`topics`).

use crate::configs::AlterOutcome;
use crate::{format_if_known, unknown_offsets_warning};
use kafkarium_base::format::{format_counted_noun, format_table};
use kafkarium_command::values::{KeyValueArg, join_ids_or_none};
use kafkarium_command::{NameListArgs, Reply};
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};
use uuid::Uuid;

/// A topic in the metadata.
#[derive(Debug, Clone)]
pub struct ListedTopic {
    pub name: String,
    /// Nil before Kafka 2.8.
    pub id: Uuid,
    pub partition_count: usize,
    pub replication_factor: usize,
    pub is_internal: bool,
}

impl ListedTopic {
    /// Its object in `topic list`.
    pub fn to_json(&self) -> Value {
        json!({
            "name": self.name,
            "id": self.id.to_string(),
            "partitions": self.partition_count,
            "replicas": self.replication_factor,
            "internal": self.is_internal,
        })
    }

    fn to_row(&self) -> Vec<String> {
        vec![
            self.name.clone(),
            self.partition_count.to_string(),
            self.replication_factor.to_string(),
        ]
    }

    /// `6 partitions` and `3 replicas`.
    fn format_size(&self, separator: &str) -> String {
        let partitions = format_counted_noun(self.partition_count, "partition");
        let replicas = format_counted_noun(self.replication_factor, "replica");
        format!("{partitions}{separator}{replicas}")
    }
}

/// The result of `topic list`.
pub(crate) struct TopicList<'a> {
    pub(crate) listed: &'a NameListArgs,
    /// In the order of their names, with the internal ones last.
    pub(crate) topics: Vec<ListedTopic>,
}

impl From<TopicList<'_>> for Reply {
    fn from(TopicList { listed, topics }: TopicList<'_>) -> Reply {
        let warning = listed.warning(topics.len());
        if listed.names_only {
            let names = Vec::from_iter(topics.into_iter().map(|topic| topic.name));
            return Reply::success_with_data(names.join("\n"), json!(names)).with_warnings(warning);
        }

        let rows = Vec::from_iter(topics.iter().map(ListedTopic::to_row));
        let text = if rows.is_empty() {
            listed.empty_text("topics")
        } else {
            format_table(&["TOPIC", "PARTITIONS", "REPLICAS"], &rows)
        };
        Reply::success_with_data(text, topics.iter().map(ListedTopic::to_json).collect())
            .with_warnings(warning)
    }
}

/// The result of `topic describe`.
#[derive(Debug, Clone)]
pub struct TopicDescription {
    pub topic: ListedTopic,
    pub partitions: Vec<PartitionDescription>,
    /// False if the command has named one partition.
    pub is_whole_topic: bool,
    /// The settings of the topic itself; `None` if they were not read.
    pub settings: Option<Vec<KeyValueArg>>,
}

/// A partition in `topic describe`.
#[derive(Debug, Clone)]
pub struct PartitionDescription {
    pub number: i32,
    pub leader: Option<BrokerId>,
    pub leader_epoch: i32,
    pub isr: Vec<BrokerId>,
    /// `None` if the cluster does not report them (KIP-966).
    pub eligible_leaders: Option<Vec<BrokerId>>,
    pub replicas: Vec<BrokerId>,
    pub offline_replicas: Vec<BrokerId>,
    /// Both offsets are `None` if the leader does not answer.
    pub log_start_offset: Option<i64>,
    pub high_watermark: Option<i64>,
    /// Whether the leader has answered with an error that passes, as one does that is taking over.
    pub is_leader_unready: bool,
}

impl PartitionDescription {
    fn to_text(&self, topic: &str) -> String {
        let eligible = match self.eligible_leaders.as_deref() {
            None | Some([]) => String::new(),
            Some(eligible) => format!(" · eligible {}", join_ids_or_none(eligible)),
        };
        format!(
            "{topic}-{} · leader {} · epoch {} · isr {}{eligible} · replicas {} · offsets {} to {}",
            self.number,
            join_ids_or_none(self.leader.as_slice()),
            self.leader_epoch,
            join_ids_or_none(&self.isr),
            join_ids_or_none(&self.replicas),
            format_if_known(self.log_start_offset),
            format_if_known(self.high_watermark),
        )
    }

    fn to_json(&self) -> Value {
        json!({
            "partition": self.number,
            "leader": self.leader,
            "leader_epoch": self.leader_epoch,
            "isr": self.isr,
            "eligible_leader_replicas": self.eligible_leaders,
            "replicas": self.replicas,
            "offline_replicas": self.offline_replicas,
            "log_start_offset": self.log_start_offset,
            "high_watermark": self.high_watermark,
        })
    }
}

impl TopicDescription {
    /// The names of the partitions whose leaders have not returned their offsets.
    pub fn partitions_without_offsets(&self) -> Vec<String> {
        let unknown = self.partitions.iter().filter(|one| one.high_watermark.is_none());
        unknown.map(|one| format!("{}-{}", self.topic.name, one.number)).collect()
    }
}

impl From<TopicDescription> for Reply {
    fn from(description: TopicDescription) -> Reply {
        let warning = unknown_offsets_warning("offsets", &description.partitions_without_offsets());
        let TopicDescription { topic, partitions, is_whole_topic, settings } = description;
        let mut lines = Vec::from_iter(partitions.iter().map(|one| one.to_text(&topic.name)));
        let mut data = json!({
            "name": topic.name,
            "id": topic.id.to_string(),
            "internal": topic.is_internal,
            "partitions": Value::from_iter(partitions.iter().map(PartitionDescription::to_json)),
        });

        if is_whole_topic {
            let shown = settings.as_deref().map(|own| match own {
                [] => "the cluster's".to_owned(),
                own => Vec::from_iter(own.iter().map(ToString::to_string)).join(", "),
            });
            lines.insert(
                0,
                format!("{} · {} · id {}", topic.name, topic.format_size(" · "), topic.id),
            );
            lines.push(format!("settings: {}", format_if_known(shown)));
            data["settings"] = match settings {
                Some(own) => own.into_iter().map(|setting| (setting.key, setting.value)).collect(),
                None => Value::Null,
            };
        }
        Reply::success_with_data(lines.join("\n"), data).with_warnings(warning)
    }
}

/// The result of `topic create`.
pub(crate) struct CreatedTopic {
    pub(crate) topic: ListedTopic,
    /// `None` if the cluster has not reported it.
    pub(crate) min_isr: Option<usize>,
}

impl From<CreatedTopic> for Reply {
    fn from(CreatedTopic { topic, min_isr }: CreatedTopic) -> Reply {
        let replicas = topic.replication_factor;
        let caveat = match min_isr {
            // A partition with one replica is offline without its broker, whatever the setting is.
            Some(min_isr) if replicas > 1 && min_isr >= replicas => format!(
                " With min.insync.replicas={min_isr}, it refuses writes with acks=all while one of \
                 its brokers is down."
            ),
            _ => String::new(),
        };

        let text = format!("{} is created: {}.{caveat}", topic.name, topic.format_size(", "));
        let data = json!({
            "name": topic.name,
            "id": topic.id.to_string(),
            "partitions": topic.partition_count,
            "replicas": replicas,
            "min_insync_replicas": min_isr,
        });
        Reply::success_with_data(text, data)
    }
}

/// The result of `topic create --if-not-exists` for a topic that exists.
pub(crate) struct ExistingTopic<'a> {
    pub(crate) name: &'a str,
}

impl From<ExistingTopic<'_>> for Reply {
    fn from(ExistingTopic { name }: ExistingTopic<'_>) -> Reply {
        let text = format!("{name} exists already, and stays as it is.");
        Reply::success_with_data(text, json!({"name": name, "existed": true})).notice_if(true)
    }
}

/// The result of `topic alter`. What the command has not named is `None`.
pub(crate) struct AlteredTopic<'a> {
    pub(crate) name: &'a str,
    pub(crate) partitions: Option<i32>,
    pub(crate) settings: Option<AlterOutcome>,
}

impl From<AlteredTopic<'_>> for Reply {
    fn from(AlteredTopic { name, partitions, settings }: AlteredTopic<'_>) -> Reply {
        let set_count = settings.as_ref().map_or(0, |outcome| outcome.set_count);
        let mut data = json!({"name": name, "partitions": partitions, "settings": set_count});
        let has_same_settings = settings.as_ref().and_then(AlterOutcome::changed_count) == Some(0);

        let mut changes = Vec::new();
        if let Some(outcome) = settings {
            changes.push(outcome.to_text());
            data["changed"] = json!(outcome.changed_count());
        }
        changes.extend(partitions.map(|count| format!("{count} partitions now")));
        Reply::success_with_data(format!("{name}: {}.", changes.join(", ")), data)
            .notice_if(has_same_settings && partitions.is_none())
    }
}
