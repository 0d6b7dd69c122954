//! Validates the fields of a form while the user types.
//!
//! Invariants: pure functions. The cluster refuses every value that is invalid here, and accepts those with a warning.
//! Settings are validated with the cluster's own table.
//!
//! Not here: errors that only the cluster can know, such as quotas.

use super::resend::EditableResendKeyOrValue;
use super::{FOREVER, MIN_ISR, RETENTION, TopicActionForm, TopicFormKind};
use crate::msg::TOPICS_MAX;
use crate::numbers::format_duration_with_days;
use crate::overlays::fields::FormFieldValidation;
use kafkarium_base::config_def::ConfigScope;
use kafkarium_base::config_table;
use kafkarium_client::metadata::partition_for_key;
use kafkarium_command::values::{KeyValueArg, parse_duration};

/// The most partitions that a form accepts.
pub(super) const PARTITIONS_MAX: u32 = 10_000;

/// A retention as the value of `retention.ms`; `None` if it is invalid.
pub(super) fn parse_retention_ms(text: &str) -> Option<String> {
    if text == FOREVER {
        return Some("-1".to_owned());
    }
    // Users write both `1 h 30 m` and `1h 30m`.
    let joined: String = text.split_whitespace().collect();
    let ms = parse_duration(&joined).ok()?.as_millis();
    i64::try_from(ms).ok().map(|ms| ms.to_string())
}

fn validate_number(value: &str, min: u64, max: u64) -> FormFieldValidation {
    match value.parse::<u64>() {
        Ok(number) if (min..=max).contains(&number) => FormFieldValidation::Valid,
        _ => FormFieldValidation::Invalid(format!("a number from {min} to {max}")),
    }
}

impl TopicActionForm {
    /// Validates the field at `index`.
    pub(crate) fn validate_field(&self, index: usize) -> FormFieldValidation {
        let value = self.value_at(index);
        match (self.kind, self.fields[index].label) {
            (TopicFormKind::NewTopic, "name") => self.validate_new_topic_name(value),
            (_, "topic") => self.validate_existing_topic(value),
            (_, "partitions") => self.validate_partitions(value),
            (_, "replicas") => self.validate_replicas(value),
            (_, MIN_ISR) if value.is_empty() => FormFieldValidation::Valid,
            (_, MIN_ISR) => self.validate_min_isr(value),
            (_, RETENTION) if value.is_empty() => FormFieldValidation::Valid,
            (_, RETENTION) => match parse_retention_ms(value) {
                Some(ms) if ms == "0" => FormFieldValidation::Invalid("at least 1ms".into()),
                Some(ms) => {
                    FormFieldValidation::Info(ms.parse().map_or("no limit".to_owned(), format_duration_with_days))
                }
                None => FormFieldValidation::Invalid("90m, 7d, 1h 30m or forever".into()),
            },
            (_, "settings") => validate_settings(value),
            (_, "partition") if value.is_empty() => FormFieldValidation::Valid,
            (_, "partition") => {
                let count =
                    self.selected_topic().map_or(u64::from(PARTITIONS_MAX), |topic| u64::from(topic.partitions));
                match validate_number(value, 0, count.saturating_sub(1)) {
                    FormFieldValidation::Invalid(_) => {
                        FormFieldValidation::Invalid(format!("0 to {}", count.saturating_sub(1)))
                    }
                    validation => validation,
                }
            }
            (_, "times") => validate_number(value, 1, 100_000),
            (_, "tombstone") if self.is_tombstone() => FormFieldValidation::Warning("deletes the key".into()),
            (_, "key") if self.is_tombstone() && self.record_has_no_key() => {
                FormFieldValidation::Invalid("a tombstone needs a key".into())
            }
            (_, "value") if value.is_empty() => self.validate_empty_value(),
            (_, "value") if self.is_tombstone() => FormFieldValidation::Invalid("a tombstone has no value".into()),
            (_, label @ ("key" | "value")) if self.is_encoded_by_schema_file(label, value) => {
                FormFieldValidation::Info("encoded when it is sent".into())
            }
            (_, label @ ("key" | "value")) if self.binary_key_or_value(label).is_some() => {
                match self.binary_key_or_value(label) {
                    Some(field) if field.is_unchanged(value) => FormFieldValidation::Info("the same bytes".into()),
                    _ if value.is_empty() => FormFieldValidation::Warning("null".into()),
                    _ => FormFieldValidation::Warning("was binary, and is now sent as text".into()),
                }
            }
            (_, "key") => self.validate_key(value),
            (_, "value") => self.validate_value(value),
            (_, "headers") => match self.resend.clone().unwrap_or_default().parse_headers(value) {
                Err(word) => FormFieldValidation::Invalid(format!("{word}: write NAME=VALUE")),
                Ok(_) => FormFieldValidation::Valid,
            },
            (_, "acks") if value != "all" => FormFieldValidation::Warning("may be lost when a broker dies".into()),
            _ => FormFieldValidation::Valid,
        }
    }

    /// Whether the host encodes this text of the field `key` or `value`.
    pub(super) fn is_encoded_by_schema_file(&self, label: &str, typed: &str) -> bool {
        let topic = self.field_value("topic");
        let is_key = label == "key";
        let patterns = if is_key { &self.schema_file_topics.keys } else { &self.schema_file_topics.values };
        let matches = |pattern: &String| pattern.strip_suffix('*').map_or(pattern == topic, |it| topic.starts_with(it));
        let before = self.resend.as_ref().map(|resend| if is_key { &resend.key } else { &resend.value });
        !typed.is_empty() && !before.is_some_and(|before| before.is_unchanged(typed)) && patterns.iter().any(matches)
    }

    /// The key or the value of the record that is sent again, if it is no text.
    fn binary_key_or_value(&self, label: &str) -> Option<&EditableResendKeyOrValue> {
        let field = self.resend.as_ref().map(|resend| if label == "key" { &resend.key } else { &resend.value });
        field.filter(|field| field.is_binary())
    }

    /// The partition for the key.
    fn validate_key(&self, key: &str) -> FormFieldValidation {
        let by_hand = !self.field_value("partition").is_empty();
        match self.selected_topic().and_then(|topic| i32::try_from(topic.partitions).ok()) {
            Some(count) if !key.is_empty() && !by_hand && count > 0 => {
                FormFieldValidation::Info(format!("partition {}", partition_for_key(key.as_bytes(), count)))
            }
            _ => FormFieldValidation::Valid,
        }
    }

    fn validate_empty_value(&self) -> FormFieldValidation {
        let before = self.resend.as_ref().map(|resend| &resend.value);
        if self.is_tombstone() {
            FormFieldValidation::Warning("null: a tombstone".into())
        } else if before.is_some_and(|before| before.bytes.is_some() && before.is_unchanged("")) {
            FormFieldValidation::Info("empty, as it was".into())
        } else {
            FormFieldValidation::Invalid("needs a value".into())
        }
    }

    fn validate_value(&self, value: &str) -> FormFieldValidation {
        if !value.starts_with(['{', '[']) {
            match value.lines().count() {
                0 | 1 => FormFieldValidation::Valid,
                lines => FormFieldValidation::Info(format!("{lines} lines")),
            }
        } else if serde_json::from_str::<serde::de::IgnoredAny>(value).is_ok() {
            FormFieldValidation::Info("JSON".into())
        } else {
            FormFieldValidation::Warning("not valid JSON yet: sent as text".into())
        }
    }

    fn record_has_no_key(&self) -> bool {
        self.field_value("key").is_empty() && self.resend.as_ref().is_none_or(|resend| resend.key.bytes.is_none())
    }

    fn validate_new_topic_name(&self, name: &str) -> FormFieldValidation {
        let legal = |character: char| character.is_ascii_alphanumeric() || matches!(character, '.' | '_' | '-');
        if name.is_empty() {
            FormFieldValidation::Invalid("needs a name".into())
        } else if self.topics.iter().any(|topic| *topic.name == *name) {
            FormFieldValidation::Invalid("exists already".into())
        } else if name == "." || name == ".." || name.len() > 249 || !name.chars().all(legal) {
            FormFieldValidation::Invalid("letters, digits, . _ - only, at most 249".into())
        } else if name.contains('.') && name.contains('_') {
            FormFieldValidation::Warning("mixes . and _: metrics cannot distinguish them".into())
        } else {
            FormFieldValidation::Valid
        }
    }

    fn validate_existing_topic(&self, name: &str) -> FormFieldValidation {
        if name.is_empty() {
            FormFieldValidation::Invalid("needs a topic".into())
        } else if self.selected_topic().is_some() || self.topics.is_empty() || self.topics.len() >= TOPICS_MAX {
            // The list is incomplete, so the cluster has to check the name.
            FormFieldValidation::Valid
        } else {
            FormFieldValidation::Invalid("there is no such topic".into())
        }
    }

    fn validate_partitions(&self, value: &str) -> FormFieldValidation {
        let before = self.current.as_ref().map_or(1, |subject| subject.partitions);
        match (validate_number(value, 1, u64::from(PARTITIONS_MAX)), value.parse::<u32>()) {
            (FormFieldValidation::Valid, Ok(count)) if self.current.is_some() && count < before => {
                FormFieldValidation::Invalid(format!("it has {before}: partitions cannot be removed"))
            }
            (FormFieldValidation::Valid, Ok(count)) if self.current.is_some() && count > before => {
                FormFieldValidation::Warning("keys go to other partitions from then on".into())
            }
            (validation, _) => validation,
        }
    }

    fn validate_replicas(&self, value: &str) -> FormFieldValidation {
        match (validate_number(value, 1, self.brokers.max(1) as u64), value.parse::<usize>()) {
            (FormFieldValidation::Invalid(_), _) => {
                FormFieldValidation::Invalid(format!("1 to {}: at most one on each broker", self.brokers))
            }
            (_, Ok(1)) if self.brokers > 1 => {
                FormFieldValidation::Warning("no other replica: a dead broker stops it".into())
            }
            (_, Ok(count)) if count > self.alive_brokers => {
                FormFieldValidation::Warning(format!("{} alive: under-replicated at first", self.alive_brokers))
            }
            (validation, _) => validation,
        }
    }

    fn validate_min_isr(&self, value: &str) -> FormFieldValidation {
        let of_subject = self.current.as_ref().map(|subject| u64::from(subject.replicas));
        let replicas = of_subject.or_else(|| self.field_value("replicas").parse().ok()).unwrap_or(1);
        let under_replicated = self.current.as_ref().map_or(0, |subject| subject.under_replicated);
        match validate_number(value, 1, replicas) {
            FormFieldValidation::Invalid(_) => FormFieldValidation::Invalid(format!("1 to {replicas}, its replicas")),
            _ if value.parse() == Ok(replicas) && under_replicated > 0 => {
                FormFieldValidation::Warning(format!("stops acks=all at once: {under_replicated} under-replicated"))
            }
            _ if value.parse() == Ok(replicas) && replicas > 1 => {
                FormFieldValidation::Warning("one dead broker stops acks=all".into())
            }
            validation => validation,
        }
    }

    pub(super) fn first_invalid_field(&self) -> Option<usize> {
        (0..self.fields.len()).find(|&index| matches!(self.validate_field(index), FormFieldValidation::Invalid(_)))
    }
}

/// Every word has to be a topic setting with a valid value.
fn validate_settings(text: &str) -> FormFieldValidation {
    let mut validation = FormFieldValidation::Valid;
    for word in text.split_whitespace() {
        let Ok(KeyValueArg { key, value }) = word.parse() else {
            return FormFieldValidation::Invalid(format!("{word}: write KEY=VALUE"));
        };
        let Some(def) = config_table::find_config_def(ConfigScope::Topic, &key) else {
            return FormFieldValidation::Invalid(format!("topics have no setting {key}"));
        };
        if let Err(reason) = def.validate(&value) {
            let detail = reason.rsplit_once(": ").map_or(&*reason, |(_, detail)| detail);
            return FormFieldValidation::Invalid(format!("{key}: {detail}"));
        }
        validation = FormFieldValidation::Info(def.doc.to_owned());
    }
    validation
}
