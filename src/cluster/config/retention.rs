//! The broker settings that decide what is deleted, which a data folder remembers from one start to
//! the next.
//!
//! Invariants: a start that leaves a setting out gets the last value or the default, whichever
//! deletes less, and no new topic deletes more than by default. In the default folder, `--config`
//! and `--from-env` make no existing topic delete more than it did in the start before.
//!
//! Not here: dynamic settings and those of topics, which are in the metadata log.

use crate::StartMessages;
use crate::options::{ClusterOptions, DataDirLocation};
use kafkarium_base::config_def::ConfigScope;
use kafkarium_base::config_table::{deletes_more, find_config_def};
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

const CLEANUP_POLICY: RetentionSetting =
    RetentionSetting { names: &[("log.cleanup.policy", 1)], topic_name: Some("cleanup.policy") };

const SETTINGS: [RetentionSetting; 10] = [
    MAX_AGE,
    RetentionSetting { names: &[("log.retention.bytes", 1)], topic_name: Some("retention.bytes") },
    CLEANUP_POLICY,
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

    /// The value of a start, if it comes from a file or a variable. A file's `log.retention.ms`
    /// takes precedence over `--set log.retention.hours`.
    fn imported_value(&self, options: &ClusterOptions) -> Option<String> {
        let explicit_value = self.value_in(&explicit_settings(options));
        self.value_in(&options.settings).filter(|value| explicit_value.as_ref() != Some(value))
    }

    /// Takes what a file or a variable has set for it out of the options, and returns that. The
    /// topics that the options name get `value` as their own.
    fn withhold(&self, value: &str, options: &mut ClusterOptions) -> Vec<KeyValueArg> {
        for topic in &mut options.topics {
            if let Some(key) = self.topic_name
                && topic.config.iter().all(|own| own.key != key)
            {
                topic.config.push(KeyValueArg { key: key.to_owned(), value: value.to_owned() });
            }
        }

        let explicit = explicit_settings(options);
        let is_imported = |one: &mut KeyValueArg| self.is_named_by(one) && !explicit.contains(one);
        options.settings.extract_if(.., is_imported).collect()
    }

    fn default_value(&self) -> String {
        self.resolve(|name| find_config_def(ConfigScope::Broker, name)?.default)
            .expect("each has a default")
    }
}

/// The settings of `--set`.
fn explicit_settings(options: &ClusterOptions) -> Vec<KeyValueArg> {
    let mut explicit = options.settings.clone();
    explicit.retain(|setting| !options.imported_keys.contains(&setting.key));
    explicit
}

/// Whether a start is in the default folder, and has no compose file. Nothing records which project
/// its `--config` or `--from-env` belongs to.
pub(crate) fn is_in_default_folder_without_project(options: &ClusterOptions) -> bool {
    options.data_location == DataDirLocation::Default && options.project.is_none()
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
    /// The values that the last start took from a file or from variables, and applied to all
    /// topics. They show that the next start with those values deletes no more.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub imported: BTreeMap<String, String>,
}

/// The retention of a start, besides the brokers' settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RetentionPlan {
    /// What to store for the next start.
    pub stored: StoredRetention,
    /// The settings that new topics get as their own, by the names that topics use.
    pub new_topic_configs: BTreeMap<String, String>,
    /// A remembered `cleanup.policy` that deletes records which the default keeps. The brokers have
    /// it until [`StoredRetention::forget_cleanup_policy`], which existing topics have to precede
    /// by getting it as their own.
    pub remembered_policy: Option<KeyValueArg>,
}

impl StoredRetention {
    /// Spares the topics of other starts, and adds the stored settings that the options leave out,
    /// with a message each. `is_new_cluster`: the folder has no topics yet.
    pub fn apply(
        &self,
        options: &mut ClusterOptions,
        is_new_cluster: bool,
        messages: &mut StartMessages,
    ) -> RetentionPlan {
        let stored = StoredRetention { is_complete: self.is_complete, ..Default::default() };
        let mut plan = RetentionPlan { stored, ..RetentionPlan::default() };
        let has_other_topics = !is_new_cluster && is_in_default_folder_without_project(options);

        for setting in &SETTINGS {
            let name = setting.name();
            if let Some(value) = setting.imported_value(options) {
                if has_other_topics && self.deletes_more_than_last_start(setting, &value) {
                    self.apply_to_new_topics(setting, &value, options, &mut plan, messages);
                } else {
                    plan.stored.imported.insert(name.to_owned(), value);
                }
            }

            if let Some(value) = self.settings.get(name)
                && setting.value_in(&options.settings).is_none()
            {
                apply_remembered(setting, value, options, &mut plan, messages);
            }

            if let Some(value) = setting.value_in(&options.settings)
                && deletes_more(&setting.default_value(), &value)
            {
                plan.stored.settings.insert(name.to_owned(), value);
            }
        }
        plan
    }

    /// Forgets the [`RetentionPlan::remembered_policy`].
    pub fn forget_cleanup_policy(&mut self) {
        self.settings.remove(CLEANUP_POLICY.name());
    }

    /// Whether a value can delete something that the last start has kept.
    fn deletes_more_than_last_start(&self, setting: &RetentionSetting, value: &str) -> bool {
        match self.imported.get(setting.name()) {
            Some(last) => deletes_more(value, last),
            None => deletes_more(value, &self.earlier_value(setting)),
        }
    }

    /// Applies the `value` of a file or a variable only to the topics that are created from now on.
    /// A setting that topics do not have is left out.
    fn apply_to_new_topics(
        &self,
        setting: &RetentionSetting,
        value: &str,
        options: &mut ClusterOptions,
        plan: &mut RetentionPlan,
        messages: &mut StartMessages,
    ) {
        let effect = match setting.topic_name {
            Some(key) => {
                plan.new_topic_configs.insert(key.to_owned(), value.to_owned());
                "applies only to new topics, as their own setting"
            }
            None => "does not apply",
        };
        for withheld in setting.withhold(value, options) {
            messages.warnings.push(format!(
                "{withheld} {effect}, because the default data folder has the data of other \
                 starts: use --data DIR for a cluster of its own, or --set to apply it to all"
            ));
        }

        // An earlier version has not recorded that it kept more than the default.
        let earlier = self.earlier_value(setting);
        if !self.settings.contains_key(setting.name())
            && earlier != setting.default_value()
            && setting.value_in(&options.settings).is_none()
        {
            options.settings.push(KeyValueArg { key: setting.name().to_owned(), value: earlier });
        }
    }

    /// The value under which the folder's records were kept so far.
    fn earlier_value(&self, setting: &RetentionSetting) -> String {
        if !self.is_complete && setting.name() == MAX_AGE.name() {
            // An earlier start may have kept its records for ever.
            return "-1".to_owned();
        }
        self.settings.get(setting.name()).cloned().unwrap_or_else(|| setting.default_value())
    }

    /// The settings of `--set` that can delete records which the folder has kept so far.
    pub(crate) fn find_deleting_settings(&self, options: &ClusterOptions) -> Vec<KeyValueArg> {
        let explicit = explicit_settings(options);
        let deletes = |setting: &&RetentionSetting| {
            setting
                .value_in(&explicit)
                .is_some_and(|value| deletes_more(&value, &self.earlier_value(setting)))
        };
        let deleting: Vec<&RetentionSetting> = SETTINGS.iter().filter(deletes).collect();
        explicit
            .iter()
            .filter(|one| deleting.iter().any(|setting| setting.is_named_by(one)))
            .cloned()
            .collect()
    }

    /// For a folder that projects share: applies the settings of a file that could delete records
    /// of other projects only to the topics that the file creates. Returns those settings. Those of
    /// `--set` stay.
    pub(crate) fn protect_existing_topics(&self, options: &mut ClusterOptions) -> Vec<KeyValueArg> {
        let explicit = explicit_settings(options);
        let mut withheld = Vec::new();
        for setting in &SETTINGS {
            let earlier = self.earlier_value(setting);
            let imported_value = setting.imported_value(options);
            if let Some(value) = imported_value.filter(|value| deletes_more(value, &earlier)) {
                withheld.extend(setting.withhold(&value, options));
            }

            let is_explicit = setting.value_in(&explicit).is_some();
            if !self.is_complete && setting.name() == MAX_AGE.name() && !is_explicit {
                options
                    .settings
                    .push(KeyValueArg { key: setting.name().to_owned(), value: earlier });
            }
        }
        withheld
    }
}

/// Adds the remembered `value` of a setting to the options. If it also deletes records that the
/// default keeps, as compaction does, new topics get the default.
fn apply_remembered(
    setting: &RetentionSetting,
    value: &str,
    options: &mut ClusterOptions,
    plan: &mut RetentionPlan,
    messages: &mut StartMessages,
) {
    let stored = KeyValueArg { key: setting.name().to_owned(), value: value.to_owned() };
    let default = setting.default_value();

    let notice = match setting.topic_name {
        Some(key) if deletes_more(value, &default) => {
            let own = KeyValueArg { key: key.to_owned(), value: value.to_owned() };
            plan.new_topic_configs.entry(key.to_owned()).or_insert(default);
            plan.remembered_policy = Some(own.clone());
            format!(
                "existing topics keep {own} from an earlier start, as their own setting: new \
                 topics get it only with --set {stored}"
            )
        }
        _ => format!("the data folder keeps {stored} from an earlier start: --set changes it"),
    };
    messages.notices.push(notice);
    options.settings.push(stored);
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
                stored = stored.apply(&mut options, false, &mut StartMessages::default()).stored;
            }
            assert_eq!(options.settings, parse(expected), "{starts:?}");
        }
    }

    /// Starts with the settings of a file, and returns those of the brokers and of new topics.
    fn start(stored: &mut Option<StoredRetention>, file: &str, folder: DataDirLocation) -> String {
        let settings = parse(file);
        let imported_keys = settings.iter().map(|setting| setting.key.clone()).collect();
        let mut options =
            ClusterOptions { settings, imported_keys, data_location: folder, ..Default::default() };

        let is_new = stored.is_none();
        let new = || StoredRetention { is_complete: true, ..StoredRetention::default() };
        let plan =
            stored.take().unwrap_or_else(new).apply(&mut options, is_new, &mut Default::default());
        *stored = Some(plan.stored);

        let of_brokers = options.settings.iter().map(ToString::to_string);
        let of_topics =
            plan.new_topic_configs.iter().map(|(key, value)| format!("new:{key}={value}"));
        of_brokers.chain(of_topics).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn in_the_default_folder_a_file_deletes_no_more_of_existing_topics_than_the_last_start() {
        let [short, long] = ["log.retention.ms=5", "log.retention.ms=9"];
        let compact = "log.cleanup.policy=compact";
        for (files, expected) in [
            (&[short][..], short),
            (&[short, short, long], long),
            (&["", short], "new:retention.ms=5"),
            (&["", short, short], "new:retention.ms=5"),
            (&[short, "", short], "new:retention.ms=5"),
            (&[long, short], "new:retention.ms=5"),
            (&["", short, ""], ""),
            (&["log.retention.hours=-1", long], "log.retention.ms=-1 new:retention.ms=9"),
            (&["", "log.retention.hours=-1"], "log.retention.hours=-1"),
            (&["", "offsets.retention.minutes=1"], ""),
            (&[compact, compact], compact),
            (&["", compact], "new:cleanup.policy=compact"),
            (&[compact, ""], "log.cleanup.policy=compact new:cleanup.policy=delete"),
        ] {
            let mut stored = None;
            let starts =
                files.iter().map(|file| start(&mut stored, file, DataDirLocation::Default));
            assert_eq!(starts.collect::<Vec<_>>().pop().expect("a start"), expected, "{files:?}");
        }

        let mut stored = Some(StoredRetention::default());
        let of_earlier_version = start(&mut stored, long, DataDirLocation::Default);
        assert_eq!(of_earlier_version, "log.retention.ms=-1 new:retention.ms=9");
        assert_eq!(start(&mut stored, short, DataDirLocation::Folder("shop".into())), short);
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
