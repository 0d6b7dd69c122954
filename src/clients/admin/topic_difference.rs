//! How an existing topic differs from the one that a user asks for, and the commands that resolve
//! it.

use kafkarium_base::format::format_counted_noun;
use kafkarium_command::values::KeyValueArg;
use kafkarium_command::{Command, ConfigCommand, ConfigResourceArg};
use std::fmt;

/// One difference. It is displayed as what the topic has: `1 partition, not 4`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TopicDifference {
    Partitions {
        found: usize,
        wanted: usize,
    },
    Replicas {
        found: usize,
        wanted: usize,
    },
    /// A setting has another value; `found` is `None` if the topic has none of its own.
    Setting {
        found: Option<String>,
        wanted: KeyValueArg,
    },
    /// The topic has a setting that is not asked for.
    FurtherSetting(KeyValueArg),
}

impl TopicDifference {
    /// How a user gets what is wanted, with the command in backticks.
    pub fn remedy(&self, topic: &str) -> String {
        let alter = |set, delete| {
            let entity = ConfigResourceArg::Topic(topic.to_owned());
            Command::Config(ConfigCommand::Alter { entity, set, delete })
        };

        match self {
            TopicDifference::Partitions { found, wanted } if wanted < found => {
                format!(
                    "partitions cannot be removed; `kafkarium topics delete {topic}` deletes it \
                     with its records"
                )
            }
            TopicDifference::Partitions { wanted, .. } => {
                format!("`kafkarium topics alter {topic} --partitions {wanted}`")
            }
            TopicDifference::Replicas { wanted, .. } => {
                format!("`kafkarium topics replicate {topic} {wanted}`")
            }
            TopicDifference::Setting { wanted, .. } => {
                format!("`kafkarium {}`", alter(vec![wanted.clone()], Vec::new()))
            }
            TopicDifference::FurtherSetting(setting) => {
                format!("`kafkarium {}`", alter(Vec::new(), vec![setting.key.clone()]))
            }
        }
    }
}

impl fmt::Display for TopicDifference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TopicDifference::Partitions { found, wanted } => {
                write!(f, "{}, not {wanted}", format_counted_noun(*found, "partition"))
            }
            TopicDifference::Replicas { found, wanted } => {
                write!(f, "{}, not {wanted}", format_counted_noun(*found, "replica"))
            }
            TopicDifference::Setting { found: None, wanted } => write!(f, "no setting {wanted}"),
            TopicDifference::Setting { found: Some(found), wanted } => {
                write!(f, "{}={found}, not {}", wanted.key, wanted.value)
            }
            TopicDifference::FurtherSetting(setting) => write!(f, "the further setting {setting}"),
        }
    }
}
