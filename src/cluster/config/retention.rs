//! The broker settings that decide what is deleted, which a data folder remembers from one start to
//! the next.
//!
//! Invariant: a start that leaves a setting out gets the last value or the default, whichever
//! deletes less.
//!
//! Not here: dynamic settings and those of topics, which are in the metadata log.

use crate::StartMessages;
use crate::options::ClusterOptions;
use kafkarium_base::config_def::ConfigScope;
use kafkarium_base::config_table::{find_config_def, split_list};
use kafkarium_command::values::KeyValueArg;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A broker setting that can delete records, offsets or the state of producers.
struct RetentionSetting {
    /// Its names in Kafka's order of precedence, each with the factor to the unit of the first.
    names: &'static [(&'static str, i64)],
    /// The name by which a topic overrides it.
    topic_name: Option<&'static str>,
}

const MAX_AGE: RetentionSetting = RetentionSetting {
    names: &[
        ("log.retention.ms", 1),
        ("log.retention.minutes", 60_000),
        ("log.retention.hours", 3_600_000),
    ],
    topic_name: Some("retention.ms"),
};

const SETTINGS: [RetentionSetting; 10] = [
    MAX_AGE,
    RetentionSetting { names: &[("log.retention.bytes", 1)], topic_name: Some("retention.bytes") },
    RetentionSetting { names: &[("log.cleanup.policy", 1)], topic_name: Some("cleanup.policy") },
    RetentionSetting {
        names: &[("log.cleaner.delete.retention.ms", 1)],
        topic_name: Some("delete.retention.ms"),
    },
    RetentionSetting {
        names: &[("log.cleaner.min.compaction.lag.ms", 1)],
        topic_name: Some("min.compaction.lag.ms"),
    },
    RetentionSetting {
        names: &[("log.cleaner.min.cleanable.ratio", 1)],
        topic_name: Some("min.cleanable.dirty.ratio"),
    },
    RetentionSetting { names: &[("log.cleaner.enable", 1)], topic_name: None },
    RetentionSetting { names: &[("offsets.retention.minutes", 1)], topic_name: None },
    RetentionSetting { names: &[("producer.id.expiration.ms", 1)], topic_name: None },
    RetentionSetting { names: &[("transactional.id.expiration.ms", 1)], topic_name: None },
];

impl RetentionSetting {
    fn name(&self) -> &'static str {
        self.names[0].0
    }

    fn is_named_by(&self, setting: &KeyValueArg) -> bool {
        self.names.iter().any(|(name, _)| *name == setting.key.trim())
    }

    /// The value of the first name that has one, in the unit of [`RetentionSetting::name`].
    fn resolve<'a>(&self, value_of: impl Fn(&str) -> Option<&'a str>) -> Option<String> {
        let (value, factor) =
            self.names.iter().find_map(|(name, factor)| Some((value_of(name)?.trim(), *factor)))?;
        Some(match value.parse::<i64>() {
            Ok(number) => number.saturating_mul(factor).max(-1).to_string(),
            Err(_) => value.to_owned(),
        })
    }

    fn value_in(&self, settings: &[KeyValueArg]) -> Option<String> {
        self.resolve(|name| {
            Some(&settings.iter().rfind(|setting| setting.key.trim() == name)?.value)
        })
    }

    fn default_value(&self) -> String {
        self.resolve(|name| find_config_def(ConfigScope::Broker, name)?.default)
            .expect("each has a default")
    }
}

/// Whether one value of a setting can delete something that another one keeps.
fn deletes_more(value: &str, other: &str) -> bool {
    // A negative number means no limit.
    let limit = |text: &str| {
        text.parse::<f64>().ok().map(|number| if number < 0.0 { f64::INFINITY } else { number })
    };
    if let Some((value, other)) = limit(value).zip(limit(other)) {
        return value < other;
    }

    // The rest are cleanup policies, and the switch of the cleaner.
    let has = |list: &str, word: &str| split_list(list).any(|item| item.eq_ignore_ascii_case(word));
    ["delete", "compact", "true"].iter().any(|word| has(value, word) && !has(other, word))
}

/// What a data folder remembers, as a part of `cluster.json`. The default is that of an earlier
/// version's folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredRetention {
    /// Whether the folder has recorded every start. Otherwise its records may be from any project,
    /// with any settings.
    pub is_complete: bool,
    /// The values of the last start that keep more than their defaults.
    pub settings: BTreeMap<String, String>,
}

impl StoredRetention {
    /// Adds the stored settings that the options leave out, with a notice each. Returns what to
    /// store for the next start.
    pub fn apply(
        &self,
        options: &mut ClusterOptions,
        messages: &mut StartMessages,
    ) -> StoredRetention {
        let mut settings = BTreeMap::new();
        for setting in &SETTINGS {
            let name = setting.name();
            if let Some(value) = self.settings.get(name)
                && setting.value_in(&options.settings).is_none()
            {
                let stored = KeyValueArg { key: name.to_owned(), value: value.clone() };
                messages.notices.push(format!(
                    "the data folder keeps {stored} from an earlier start: --set changes it"
                ));
                options.settings.push(stored);
            }

            if let Some(value) = setting.value_in(&options.settings)
                && deletes_more(&setting.default_value(), &value)
            {
                settings.insert(name.to_owned(), value);
            }
        }
        StoredRetention { is_complete: self.is_complete, settings }
    }

    /// The value under which the folder's records were kept so far.
    fn earlier_value(&self, setting: &RetentionSetting) -> String {
        if !self.is_complete && setting.name() == MAX_AGE.name() {
            // An earlier start may have kept its records for ever.
            return "-1".to_owned();
        }
        self.settings.get(setting.name()).cloned().unwrap_or_else(|| setting.default_value())
    }

    /// The settings of a start that can delete records which the folder has kept so far.
    pub(crate) fn find_deleting_settings(&self, options: &ClusterOptions) -> Vec<KeyValueArg> {
        let deletes = |setting: &&RetentionSetting| {
            setting
                .value_in(&options.settings)
                .is_some_and(|value| deletes_more(&value, &self.earlier_value(setting)))
        };
        let deleting: Vec<&RetentionSetting> = SETTINGS.iter().filter(deletes).collect();
        options
            .settings
            .iter()
            .filter(|one| deleting.iter().any(|setting| setting.is_named_by(one)))
            .cloned()
            .collect()
    }

    /// For a folder that projects share: applies the settings of a file that could delete records
    /// of other projects only to the topics that the file creates. Returns those settings. Those of
    /// `--set` stay.
    pub(crate) fn protect_existing_topics(&self, options: &mut ClusterOptions) -> Vec<KeyValueArg> {
        let mut explicit = options.settings.clone();
        explicit.retain(|setting| !options.imported_keys.contains(&setting.key));

        let mut withheld = Vec::new();
        for setting in &SETTINGS {
            let earlier = self.earlier_value(setting);
            // A file's `log.retention.ms` takes precedence over `--set log.retention.hours`.
            let explicit_value = setting.value_in(&explicit);
            let imported_value = setting
                .value_in(&options.settings)
                .filter(|value| explicit_value.as_ref() != Some(value));

            if let Some(value) = imported_value.filter(|value| deletes_more(value, &earlier)) {
                withheld.extend(
                    options
                        .settings
                        .extract_if(.., |one| setting.is_named_by(one) && !explicit.contains(one)),
                );
                for topic in &mut options.topics {
                    if let Some(key) = setting.topic_name
                        && topic.config.iter().all(|own| own.key != key)
                    {
                        topic
                            .config
                            .push(KeyValueArg { key: key.to_owned(), value: value.clone() });
                    }
                }
            }

            if !self.is_complete && setting.name() == MAX_AGE.name() && explicit_value.is_none() {
                options
                    .settings
                    .push(KeyValueArg { key: setting.name().to_owned(), value: earlier });
            }
        }
        withheld
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::InitialTopic;

    fn parse(settings: &str) -> Vec<KeyValueArg> {
        settings.split_whitespace().map(|setting| setting.parse().expect("KEY=VALUE")).collect()
    }

    #[test]
    fn a_setting_that_is_left_out_deletes_nothing() {
        for (starts, expected) in [
            (&["log.retention.hours=-1", "", ""][..], "log.retention.ms=-1"),
            (
                &["log.retention.minutes=20000 log.retention.hours=1", ""],
                "log.retention.ms=1200000000",
            ),
            (&["log.retention.ms=-1", "log.retention.hours=1"], "log.retention.hours=1"),
            (&["log.retention.ms=-1", "log.retention.hours=1", ""], ""),
            (&["log.retention.bytes=9 log.cleanup.policy=compact,delete num.partitions=2", ""], ""),
            (&["log.cleanup.policy=compact", ""], "log.cleanup.policy=compact"),
            (&["log.cleaner.enable=FALSE", ""], "log.cleaner.enable=FALSE"),
            (&["offsets.retention.minutes=99999", ""], "offsets.retention.minutes=99999"),
        ] {
            let mut stored = StoredRetention::default();
            let mut options = ClusterOptions::default();
            for settings in starts {
                options.settings = parse(settings);
                stored = stored.apply(&mut options, &mut StartMessages::default());
            }
            assert_eq!(options.settings, parse(expected), "{starts:?}");
        }
    }

    #[test]
    fn in_a_shared_folder_a_file_does_not_shorten_the_retention_of_set_by_another_unit() {
        let settings = parse("log.retention.ms=1 log.retention.hours=-1");
        let imported_keys = vec!["log.retention.ms".to_owned()];
        let mut options = ClusterOptions { settings, imported_keys, ..ClusterOptions::default() };
        StoredRetention::default().protect_existing_topics(&mut options);
        assert_eq!(options.settings, parse("log.retention.hours=-1"));
    }

    #[test]
    fn in_a_shared_folder_a_file_shortens_only_the_retention_of_its_new_topics() {
        let settings =
            parse("log.retention.hours=1 log.retention.bytes=9 offsets.retention.minutes=99999");
        let imported_keys =
            ["log.retention.hours", "offsets.retention.minutes"].map(str::to_owned).to_vec();
        let mut options = ClusterOptions {
            settings,
            imported_keys,
            topics: vec![InitialTopic::default()],
            ..ClusterOptions::default()
        };
        let withheld = StoredRetention::default().protect_existing_topics(&mut options);
        assert_eq!(withheld, parse("log.retention.hours=1"));
        assert_eq!(
            options.settings,
            parse("log.retention.bytes=9 offsets.retention.minutes=99999 log.retention.ms=-1")
        );
        assert_eq!(options.topics[0].config, parse("retention.ms=3600000"));
    }
}
