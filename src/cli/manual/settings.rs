//! The tables of settings and APIs in `docs/`, from the engine's table of configurations and the
//! protocol's table of APIs.
//!
//! Invariant: a default is the value in a new cluster of three brokers, for each preset of
//! `--timing`.

use super::reference::escape_cell;
use crate::cli::common::output::wrapping_options;
use kafkarium_base::config::{ClusterConfig, Timing};
use kafkarium_base::config_def::{
    ConfigDef, ConfigScope, ConfigType, ConfigUpdateMode, ConfigValidator,
};
use kafkarium_base::config_ignored::IGNORED_CONFIGS;
use kafkarium_base::config_table::{BROKER_CONFIGS, GROUP_CONFIGS, TOPIC_CONFIGS, find_config_def};
use kafkarium_base::static_config::{self, StaticConfigError, has_no_effect};
use kafkarium_protocol::api::ApiKey;
use std::fmt::Write as _;

/// How many brokers the defaults are for: some depend on it.
const BROKERS: usize = 3;
/// The number of APIs in a row of their table.
const PER_ROW: usize = 4;
/// The types of groups, as they are spelled in the names of settings.
const GROUP_TYPES: [&str; 3] = ["consumer.", "share.", "streams."];
/// When a broker's setting can change.
const AT_START: &str = "at start";
const ANY_TIME: &str = "any time";
/// Units of time in milliseconds and of size in bytes, the largest first.
const TIMES: [(u64, &str); 3] = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "min")];
const SIZES: [(u64, &str); 3] = [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")];

/// The configurations of topics.
pub(super) fn topic_settings_table() -> String {
    settings_table(TOPIC_CONFIGS, false)
}

/// The configurations of consumer groups.
pub(super) fn group_settings_table() -> String {
    settings_table(GROUP_CONFIGS, false)
}

/// The configurations of brokers, and when each may change.
pub(super) fn broker_settings_table() -> String {
    let list = format!(
        "Kafka's {} other settings are shown with their defaults (`kafka-configs --describe \
         --all`). Except those for [listeners of your own](security.md#listeners-of-your-own), \
         they have no effect here: a start [lists or refuses \
         them](moving-in.md#what-a-start-reports).",
        IGNORED_CONFIGS.len()
    );
    format!(
        "{}\n{}\n",
        settings_table(BROKER_CONFIGS, true),
        textwrap::fill(&list, wrapping_options(120))
    )
}

/// Every API that is served, with its versions, in the order of names.
pub(super) fn api_versions_table() -> String {
    let one = |api: &ApiKey| {
        let first = api.min_version();
        let last = api.max_version();
        let versions = if first == last { first.to_string() } else { format!("{first} to {last}") };
        format!("{} | {versions}", api.name())
    };

    let mut apis: Vec<ApiKey> = ApiKey::ALL.to_vec();
    apis.sort_by_key(|api| api.name());
    let mut text =
        format!("|{}\n|{}\n", " API | versions |".repeat(PER_ROW), "---|---|".repeat(PER_ROW));
    for row in apis.chunks(PER_ROW) {
        let _ = writeln!(text, "| {} |", row.iter().map(one).collect::<Vec<_>>().join(" | "));
    }
    text
}

/// The settings with an effect as a table, and the names of the others. Brokers' settings have a
/// column for when they can change, other settings one with the brokers' settings for their
/// default. Brokers' settings that do not differ from Kafka's are listed by name only.
fn settings_table(defs: &[ConfigDef], is_broker_table: bool) -> String {
    let column = if is_broker_table { "can change" } else { "brokers' default" };
    let mut text = format!(
        "| setting | values | default | `kafka` | {column} | what it does \
         |\n|---|---|---|---|---|---|\n"
    );

    let is_effective =
        |def: &ConfigDef| !has_no_effect(def) && !is_cluster_assigned(def) && !is_synonym(def);
    let is_row =
        |def: &&ConfigDef| is_effective(def) && !(is_broker_table && has_kafka_default(def));
    let rows: Vec<&ConfigDef> = defs.iter().filter(is_row).collect();

    for (at, def) in rows.iter().enumerate() {
        if rows[..at].iter().any(|earlier| is_same_setting(earlier, def)) {
            continue;
        }
        let same: Vec<&ConfigDef> =
            rows.iter().copied().filter(|other| is_same_setting(other, def)).collect();
        let lines = |line: fn(&ConfigDef) -> String| {
            same.iter().copied().map(line).collect::<Vec<_>>().join("<br>")
        };
        let [lab, kafka] = default_values(def);
        let kafka = if kafka == lab { "" } else { &kafka };
        let column = if is_broker_table {
            format_update_mode(def).to_owned()
        } else {
            lines(format_synonyms)
        };
        let names = lines(|def| format!("`{}`", def.name));
        let values = format_allowed_values(def);
        let what = quote_setting_names(def.doc);
        let what = if same.len() > 1 { what.replace("consumer group", "group") } else { what };
        let _ = writeln!(text, "| {names} | {values} | {lab} | {kafka} | {column} | {what} |");
    }

    let mut list = |title: &str, is_in: &dyn Fn(&ConfigDef) -> bool| {
        let names: Vec<String> =
            defs.iter().filter(|def| is_in(def)).map(|def| format!("`{}`", def.name)).collect();
        if !names.is_empty() {
            let list = format!("{title}: {}.", names.join(", "));
            let _ = write!(text, "\n{}\n", textwrap::fill(&list, wrapping_options(120)));
        }
    };

    if is_broker_table {
        let is_listed = |def: &ConfigDef, update| {
            is_effective(def) && has_kafka_default(def) && format_update_mode(def) == update
        };
        list("With Kafka's meaning and default, set at the start", &|def| is_listed(def, AT_START));
        list("With Kafka's meaning and default, changeable at any time", &|def| {
            is_listed(def, ANY_TIME)
        });
    }
    list("Accepted and shown, but without effect", &|def| {
        has_no_effect(def) && !is_cluster_assigned(def)
    });
    list("Set for each broker at the start, and read-only afterwards", &is_cluster_assigned);
    text
}

/// Whether two settings differ at most in their type of group, so that they share a row.
fn is_same_setting(one: &ConfigDef, other: &ConfigDef) -> bool {
    let cells = |def: &ConfigDef| {
        let name =
            GROUP_TYPES.iter().fold(def.name.to_owned(), |name, kind| name.replace(*kind, "TYPE."));
        (name, format_allowed_values(def), default_values(def), format_update_mode(def))
    };
    cells(one) == cells(other)
}

/// Formats the setting names in a description as code.
fn quote_setting_names(doc: &str) -> String {
    let is_name = |word: &str| {
        word.starts_with("__")
            || [ConfigScope::Topic, ConfigScope::Broker]
                .iter()
                .any(|scope| find_config_def(*scope, word).is_some())
    };
    let mark = |word: &str| {
        let bare = word.trim_end_matches(['.', ',', ';', ':']);
        if is_name(bare) { format!("`{bare}`{}", &word[bare.len()..]) } else { word.to_owned() }
    };
    escape_cell(&doc.split(' ').map(mark).collect::<Vec<_>>().join(" "))
}

/// Whether a broker's setting is only the default of a topic's or a group's, whose row names it.
fn is_synonym(def: &ConfigDef) -> bool {
    let mut others = TOPIC_CONFIGS.iter().chain(GROUP_CONFIGS);
    def.scope == ConfigScope::Broker
        && others.any(|other| other.synonyms.iter().any(|synonym| synonym.name == def.name))
}

/// Whether a setting has Kafka's default with every `--timing`, and its text names no difference
/// from Kafka.
fn has_kafka_default(def: &ConfigDef) -> bool {
    let is_different =
        ["Kafka", "kafkarium", "here", "--"].iter().any(|word| def.doc.contains(word));
    let default =
        def.default.map_or_else(|| "not set".to_owned(), |value| format_value(def.name, value));
    !is_different && default_values(def).iter().all(|value| *value == default)
}

/// The brokers' configurations with the default of a topic's or a group's, in the order in which
/// they count.
fn format_synonyms(def: &ConfigDef) -> String {
    let of_broker = |name| {
        find_config_def(ConfigScope::Broker, name)
            .filter(|def| def.update == ConfigUpdateMode::ReadOnly)
    };
    let one =
        |name| format!("`{name}`{}", if of_broker(name).is_some() { " (at start)" } else { "" });
    def.synonyms.iter().map(|synonym| one(synonym.name)).collect::<Vec<_>>().join(", ")
}

/// When a broker's configuration may change.
fn format_update_mode(def: &ConfigDef) -> &'static str {
    if def.update == ConfigUpdateMode::ReadOnly { AT_START } else { ANY_TIME }
}

/// Whether the cluster assigns the value to each broker, so that users cannot set it.
fn is_cluster_assigned(def: &ConfigDef) -> bool {
    if def.scope != ConfigScope::Broker {
        return false;
    }
    let mut scratch = ClusterConfig::for_timing(Timing::Lab, "", BROKERS);
    matches!(
        static_config::set_static_config(&mut scratch, def.name, ""),
        Err(StaticConfigError::Reserved { .. })
    )
}

/// The default with `--timing lab`, and with `--timing kafka`.
fn default_values(def: &ConfigDef) -> [String; 2] {
    [Timing::Lab, Timing::Kafka].map(|timing| {
        let cluster = ClusterConfig::for_live_brokers(timing, "", BROKERS);
        let own = if def.synonyms.is_empty() {
            static_config::static_value(&cluster, def.name)
        } else {
            None
        };

        // A topic or a group that has no value takes the brokers'.
        let inherited = || {
            let (value, factor) = def.synonyms.iter().find_map(|synonym| {
                Some((static_config::static_value(&cluster, synonym.name)?, synonym.factor))
            })?;
            Some(match value.parse::<i64>() {
                Ok(number) if factor > 1 => (number * factor).to_string(),
                _ => value,
            })
        };

        let value = own.or_else(inherited).or_else(|| def.default.map(str::to_owned));
        value.map_or_else(|| "not set".to_owned(), |value| format_value(def.name, &value))
    })
}

/// A value as it is typed, and what it amounts to where that is hard to see.
fn format_value(name: &str, value: &str) -> String {
    if value.is_empty() {
        return "empty".to_owned();
    }

    let limits = [(i64::MAX.to_string(), "2⁶³ − 1"), (i32::MAX.to_string(), "2³¹ − 1")];
    if let Some((_, short)) = limits.iter().find(|(limit, _)| limit == value) {
        return (*short).to_owned();
    }

    let units = match name {
        _ if name.ends_with(".ms") => TIMES,
        _ if name.ends_with("bytes") => SIZES,
        _ => return format!("`{value}`"),
    };
    let number = value.parse::<u64>().unwrap_or(0);
    let unit = units.iter().find(|(unit, _)| number >= *unit && number.is_multiple_of(*unit));
    unit.map_or_else(
        || format!("`{value}`"),
        |(unit, name)| format!("`{value}` ({} {name})", number / unit),
    )
}

/// Which values are allowed, in a few words.
fn format_allowed_values(def: &ConfigDef) -> String {
    let kind = match def.kind {
        ConfigType::Boolean => return "`true`, `false`".to_owned(),
        ConfigType::String | ConfigType::Class => "text",
        ConfigType::Int | ConfigType::Short | ConfigType::Long => "number",
        ConfigType::Double => "fraction",
        ConfigType::List => "list",
        ConfigType::Password => "password",
    };

    let word = |word: &&str| if word.is_empty() { "empty".to_owned() } else { format!("`{word}`") };
    let words = |words: &[&str]| words.iter().map(word).collect::<Vec<_>>().join(", ");
    match def.validator {
        ConfigValidator::Any => kind.to_owned(),
        ConfigValidator::AtLeast(least) => format!("{kind}, from {least}"),
        ConfigValidator::Between(least, most) => format!("{kind}, {least} to {most}"),
        ConfigValidator::Level(most) => format!("{kind}, -1 or 1 to {most}"),
        ConfigValidator::OneOf(allowed) => words(allowed),
        ConfigValidator::ListOf(allowed) => format!("some of {}", words(allowed)),
        ConfigValidator::AnyOf(allowed) => format!("some of {}, or empty", words(allowed)),
        ConfigValidator::Ratio => "0 to 1".to_owned(),
        ConfigValidator::Replicas => "`PARTITION:BROKER,…` or `*`".to_owned(),
        ConfigValidator::ShareReset => "`earliest`, `latest`, `by_duration:DURATION`".to_owned(),
        ConfigValidator::Principals => "`TYPE:NAME;…`".to_owned(),
        ConfigValidator::MappingRules => "`DEFAULT`, `RULE:PATTERN/REPLACEMENT/`, …".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_those_that_a_cluster_starts_with() {
        let of =
            |scope, name| default_values(find_config_def(scope, name).expect("it is in the table"));
        assert_eq!(of(ConfigScope::Broker, "broker.session.timeout.ms"), ["`600`", "`9000`"]);
        assert_eq!(
            of(ConfigScope::Topic, "min.insync.replicas"),
            ["`2`", "`2`"],
            "the brokers' value, not Kafka's"
        );
        assert_eq!(of(ConfigScope::Group, "consumer.session.timeout.ms"), ["`10000`", "`45000`"]);
        assert_eq!(of(ConfigScope::Topic, "retention.ms")[0], "`604800000` (7 d)");
    }

    #[test]
    fn settings_without_effect_are_recognized() {
        let idle = |name| {
            has_no_effect(find_config_def(ConfigScope::Broker, name).expect("it is in the table"))
        };
        assert!(
            idle("num.network.threads") && idle("log.index.interval.bytes"),
            "also as the default of a topic's"
        );
        assert!(
            !idle("log.retention.ms") && !idle("min.insync.replicas") && !idle("num.partitions")
        );
    }

    #[test]
    fn only_differences_from_kafka_have_a_row() {
        let is_listed = |name| {
            has_kafka_default(
                find_config_def(ConfigScope::Broker, name).expect("it is in the table"),
            )
        };
        assert!(is_listed("fetch.max.bytes") && is_listed("connections.max.idle.ms"));
        assert!(!is_listed("broker.session.timeout.ms"), "its default is shorter than Kafka's");
        assert!(!is_listed("compressed.records.validation.enable"), "its text names a difference");
    }

    #[test]
    fn the_same_setting_of_several_types_of_groups_has_one_row() {
        let table = group_settings_table();
        assert!(
            table.contains(
                "| `consumer.session.timeout.ms`<br>`share.session.timeout.ms`<br>`streams."
            ),
            "{table}"
        );
        assert!(table.contains("| `share.isolation.level` |"), "{table}");
    }

    #[test]
    fn names_are_marked() {
        assert_eq!(
            quote_setting_names("Default of retention.ms, in hours."),
            "Default of `retention.ms`, in hours."
        );
        assert_eq!(
            quote_setting_names("Partitions of __consumer_offsets."),
            "Partitions of `__consumer_offsets`."
        );
    }

    #[test]
    fn cluster_assigned_values_are_not_listed() {
        assert!(BROKER_CONFIGS.iter().any(|def| is_cluster_assigned(def) && def.name == "node.id"));
        assert!(
            BROKER_CONFIGS
                .iter()
                .any(|def| !is_cluster_assigned(def) && def.name == "num.partitions")
        );
    }
}
