//! Predicts whether a change of settings deletes records.
//!
//! Invariant: a change is harmless only if it is so on every broker, because each can have defaults
//! of its own.

use super::{Forecaster, predicted_effect};
use kafkarium_command::retention::Retention;
use kafkarium_command::{Command, ConfigResourceArg};
use kafkarium_engine::controller::config_entries::topic_entries;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::ConfigResource;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{CommandEffectSeverity, PredictedCommandEffect};
use std::collections::BTreeMap;

impl Forecaster<'_> {
    pub(super) fn predict_retention_change(
        &self,
        command: &Command,
    ) -> Option<PredictedCommandEffect> {
        // The same command can add partitions.
        let other = if let Command::Topic(topic) = command {
            self.predict_topic_command(topic)
        } else {
            None
        };
        let is_refused =
            other.as_ref().is_some_and(|effect| effect.severity == CommandEffectSeverity::Refused);
        if is_refused || self.keeps_records(command) {
            return other.or_else(|| {
                predicted_effect(CommandEffectSeverity::Harmless, Retention::KEEPS_RECORDS)
            });
        }
        predicted_effect(CommandEffectSeverity::Severe, Retention::DELETES_RECORDS)
    }

    /// Whether every record is certain to stay as long as without the command.
    fn keeps_records(&self, command: &Command) -> bool {
        let Some((entity, set, delete)) = command.config_changes() else { return false };
        let resource = match entity {
            ConfigResourceArg::Topic(name) if self.image.topic_ids.contains_key(&name) => {
                ConfigResource::Topic(name)
            }
            ConfigResourceArg::Broker(selector) => {
                match self.resolve_brokers(&selector).as_deref() {
                    Ok([id]) => ConfigResource::Broker(*id),
                    _ => return false,
                }
            }
            ConfigResourceArg::Brokers => ConfigResource::Cluster,
            _ => return false,
        };

        let mut values = self.image.configs.get(&resource).cloned().unwrap_or_default();
        values.extend(set.iter().map(|setting| (setting.key.clone(), setting.value.clone())));
        values.retain(|name, _| !delete.contains(name));
        let mut changed = MetadataImage::clone(self.image);
        changed.configs.insert(resource.clone(), values);

        // A default reaches topics that inherit their policy, and topics that have chosen to
        // delete.
        let overrides = |image: &MetadataImage| match resource {
            ConfigResource::Topic(_) => {
                vec![image.configs.get(&resource).cloned().unwrap_or_default()]
            }
            _ => vec![
                BTreeMap::new(),
                BTreeMap::from([("cleanup.policy".to_owned(), "delete".to_owned())]),
            ],
        };
        overrides(self.image).iter().zip(&overrides(&changed)).all(|(old, new)| {
            self.brokers.ids().all(|broker| {
                let before = self.retention_on(self.image, broker, old);
                let after = self.retention_on(&changed, broker, new);
                before.zip(after).is_some_and(|(before, after)| !after.deletes_more_than(before))
            })
        })
    }

    /// The retention on a broker of a topic with these overrides.
    fn retention_on(
        &self,
        image: &MetadataImage,
        broker: BrokerId,
        overrides: &BTreeMap<String, String>,
    ) -> Option<Retention> {
        let entries = topic_entries(image, &self.setup.cluster, Some(broker), overrides);
        Retention::from_settings(|name| {
            entries
                .iter()
                .find(|entry| entry.def.is_some_and(|def| def.name == name))?
                .value
                .as_deref()
        })
    }
}
