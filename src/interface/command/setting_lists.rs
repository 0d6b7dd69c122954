//! Several settings in one argument, as `kafka-configs --add-config` takes them:
//! `retention.ms=1,cleanup.policy=[compact,delete]`.
//!
//! Invariant: unlike in Kafka's tool, a value with commas needs brackets only if the name of a
//! setting and `=` follow a comma.

use crate::values::KeyValueArg;
use crate::{Command, ConfigCommand, TopicCommand};
use kafkarium_base::config_def::{ConfigDef, ConfigScope, ConfigType};
use kafkarium_base::config_table::find_config_def;

const SCOPES: [ConfigScope; 4] =
    [ConfigScope::Topic, ConfigScope::Broker, ConfigScope::Group, ConfigScope::ClientMetrics];
/// Parts of the names of settings whose values can be any text.
const FREE_TEXT_WORDS: [&str; 4] = ["jaas", "keystore.key", "password", "secret"];

/// The settings of arguments that may be lists.
pub fn split_setting_lists(arguments: &[KeyValueArg]) -> Vec<KeyValueArg> {
    let mut settings = Vec::new();
    for argument in arguments {
        let mut key = argument.key.as_str();
        let mut rest = argument.value.as_str();
        while let Some(next) = find_next_setting(key, rest) {
            settings.push(without_brackets(key, next.previous_value));
            key = next.key;
            rest = next.rest;
        }
        settings.push(without_brackets(key, rest));
    }
    settings
}

/// Settings as arguments from which [`split_setting_lists`] restores them.
pub(crate) fn to_arguments(settings: &[KeyValueArg]) -> Vec<KeyValueArg> {
    settings
        .iter()
        .map(|setting| {
            let alone = std::slice::from_ref(setting);
            if split_setting_lists(alone) == alone {
                setting.clone()
            } else {
                KeyValueArg { key: setting.key.clone(), value: format!("[{}]", setting.value) }
            }
        })
        .collect()
}

/// The place in a list where a setting begins.
struct NextSetting<'a> {
    previous_value: &'a str,
    key: &'a str,
    /// Its value, and the settings after it.
    rest: &'a str,
}

/// The setting that follows the value of `key` in `text`, which begins with that value.
fn find_next_setting<'a>(key: &str, text: &'a str) -> Option<NextSetting<'a>> {
    let is_free_text = is_free_text(key);
    let is_in_brackets = text.starts_with('[') && !is_free_text;

    text.match_indices(',').find_map(|(comma, _)| {
        let previous_value = &text[..comma];
        if is_in_brackets && !previous_value.contains(']') {
            return None;
        }

        // A misspelt name is a setting too, so that the broker refuses it by that name.
        let name_and_rest = &text[comma + 1..];
        let name_end = name_and_rest.find([',', '='])?;
        let rest = name_and_rest[name_end..].strip_prefix('=')?;
        let key = name_and_rest[..name_end].trim();
        let is_setting = find_definition(key).is_some() || (looks_like_name(key) && !is_free_text);
        is_setting.then_some(NextSetting { previous_value, key, rest })
    })
}

/// Removes the brackets around a list. Those of an IPv6 address or a password stay.
fn without_brackets(key: &str, value: &str) -> KeyValueArg {
    let is_list =
        value.contains(',') || find_definition(key).is_some_and(|def| def.kind == ConfigType::List);
    let inner = value.strip_prefix('[').and_then(|value| value.strip_suffix(']'));
    let value = match inner {
        Some(inner) if is_list && !is_free_text(key) => inner,
        _ => value,
    };
    KeyValueArg { key: key.to_owned(), value: value.to_owned() }
}

fn is_free_text(key: &str) -> bool {
    FREE_TEXT_WORDS.iter().any(|word| key.contains(word))
}

fn looks_like_name(text: &str) -> bool {
    text.contains('.')
        && text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-' | b'_'))
}

/// The definition of a setting of any kind of resource.
fn find_definition(key: &str) -> Option<&'static ConfigDef> {
    SCOPES.into_iter().find_map(|scope| find_config_def(scope, key))
}

impl Command {
    /// Splits the lists in `--set`, which clap cannot do. Every parser calls this once.
    pub fn split_setting_lists(&mut self) {
        if let Command::Topic(
            TopicCommand::Create { config, .. } | TopicCommand::Alter { config, .. },
        )
        | Command::Config(ConfigCommand::Alter { set: config, .. }) = self
        {
            *config = split_setting_lists(config);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::parse_line;

    #[test]
    fn a_list_is_split_only_between_settings_and_is_written_back_unchanged() {
        for (argument, expected) in [
            ("retention.ms=1,segment.ms=2", &["retention.ms=1", "segment.ms=2"][..]),
            (
                "cleanup.policy=[compact,delete], preallocate=true",
                &["cleanup.policy=compact,delete", "preallocate=true"],
            ),
            (
                "cleanup.policy=compact,delete,retention.mss=1",
                &["cleanup.policy=compact,delete", "retention.mss=1"],
            ),
            ("cleanup.policy=[compact]", &["cleanup.policy=compact"]),
            ("a.b=[x,segment.ms=2]", &["a.b=x,segment.ms=2"]),
            (
                "match=client_id=a,client_software_name=b",
                &["match=client_id=a,client_software_name=b"],
            ),
            ("ssl.key.password=[a,b.c=d]", &["ssl.key.password=[a,b.c=d]"]),
            (
                "ssl.key.password=a,ssl.keystore.password=b",
                &["ssl.key.password=a", "ssl.keystore.password=b"],
            ),
        ] {
            let command = parse_line(&format!("config alter brokers --add-config '{argument}'"))
                .expect(argument);
            let (_, settings, _) = command.config_changes().expect("a change");
            assert_eq!(settings.iter().map(ToString::to_string).collect::<Vec<_>>(), expected);
            assert_eq!(parse_line(&command.to_string()).as_ref(), Ok(&command));
        }
    }

    #[test]
    fn every_command_with_settings_takes_lists() {
        for (list, repeated) in [
            ("topic create t --set a.b=1,c.d=2", "topic create t --set a.b=1 --set c.d=2"),
            ("topic alter t --set a.b=1,c.d=2", "topic alter t --set a.b=1 --set c.d=2"),
            (
                "config alter topic t --delete-config a,b",
                "config alter topic t --delete a --delete b",
            ),
            ("quota set --user u a=1,b=2", "quota set --user u a=1 b=2"),
            ("quota remove --user u a,b", "quota remove --user u a b"),
        ] {
            assert_eq!(parse_line(list).expect(list), parse_line(repeated).expect(repeated));
        }
    }
}
