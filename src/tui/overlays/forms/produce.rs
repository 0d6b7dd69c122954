//! The form that produces: one record, several, a steady load, or a copy of a record.

use super::resend::{EditableResendKeyOrValue, ResendFormRecord};
use super::{TOPIC, topic_field, topic_requests, topic_suggestions, validate_existing_topic};
use crate::model::SchemaFileTopics;
use crate::msg::{Cmd, DialogResponse};
use crate::overlays::form::{Field, Form, FormContent, Validation};
use crate::update::side_effects::check_records;
use kafkarium_client::metadata::partition_for_key;
use kafkarium_command::values::RecordRate;
use kafkarium_command::{
    Acks, Command, DisplayRecord, ProduceFormInput, ProduceOrStopCommand,
    ProduceRecordsCommandArgs, RawRecordFields,
};

const ONCE: &str = "once";
const SEVERAL_TIMES: &str = "several times";
const STEADILY: &str = "at a rate, until stopped";
const TIMES_MAX: u64 = 100_000;

#[derive(Debug)]
struct ProduceForm {
    /// The record that is sent again.
    resend: Option<ResendFormRecord>,
    schema_files: SchemaFileTopics,
}

/// The form for a topic, which is empty if there is none. With a record, it sends a copy that the
/// user can edit.
pub(crate) fn produce_form(
    topic: &str,
    record: Option<&DisplayRecord>,
    schema_files: &SchemaFileTopics,
) -> Form {
    let resend = record.map(ResendFormRecord::new);
    let copy = resend.clone().unwrap_or_default();
    // A negative partition means: by the key.
    let partition =
        record.filter(|record| record.partition >= 0).map(|record| record.partition.to_string());
    let is_tombstone = record.is_some() && copy.value.bytes.is_none();

    let value_help = "The content of the record. A load without one writes numbered records.";
    let key_help = "Records with the same key go to the same partition, in order.";
    let acks_help =
        "all: every in-sync replica has it. 1: the leader has it. 0: no acknowledgement.";
    let tombstone_help = "yes: a null value, which deletes its key in a compacted topic.";
    let fields = vec![
        topic_field(topic),
        Field::text("value", &copy.value.text, value_help).multiline().continuing(record.is_some()),
        Field::text("key", &copy.key.text, key_help)
            .with_placeholder("none")
            .continuing(record.is_some()),
        Field::choice(
            "send",
            &[ONCE, SEVERAL_TIMES, STEADILY],
            0,
            "A load has a row on the first screen, where it is stopped.",
        ),
        Field::text("times", "1000", "How many times to send it.").only_if("send", SEVERAL_TIMES),
        Field::text("rate", "20", "Records a second, or with a unit: 5/m.")
            .only_if("send", STEADILY),
        Field::more(record.is_some()),
        Field::text(
            "partition",
            partition.unwrap_or_default(),
            "Empty: by the key's hash; without a key, in turn.",
        )
        .with_placeholder("any"),
        Field::choice("acks", &["all", "1", "0"], 0, acks_help),
        Field::text("headers", copy.headers_text(), "Names and values: trace=7f3a source=web")
            .with_placeholder("none")
            .continuing(true),
        Field::choice("tombstone", &["no", "yes"], is_tombstone.into(), tombstone_help),
    ];

    let form = Form::new(ProduceForm { resend, schema_files: schema_files.clone() }, fields);
    form.with_focus(if topic.is_empty() { TOPIC } else { "value" })
}

fn is_tombstone(form: &Form) -> bool {
    form.value("tombstone") == "yes"
}

fn is_load(form: &Form) -> bool {
    form.value("send") == STEADILY
}

fn parse_rate(text: &str) -> Result<RecordRate, String> {
    if text.contains('/') { text.parse() } else { format!("{text}/s").parse() }
}

fn partition_count(form: &Form) -> Option<i32> {
    i32::try_from(form.topics().get(form.value(TOPIC))?.partitions).ok().filter(|count| *count > 0)
}

impl ProduceForm {
    /// The key or the value of the record that is sent again, by the label of its field.
    fn original(&self, label: &str) -> Option<&EditableResendKeyOrValue> {
        self.resend.as_ref().map(|resend| if label == "key" { &resend.key } else { &resend.value })
    }

    fn input(&self, form: &Form) -> ProduceFormInput {
        let resend = self.resend.clone().unwrap_or_default();
        let part = |label: &str, before: &EditableResendKeyOrValue| match form.value(label) {
            typed if before.is_unchanged(typed) => before.bytes.clone(),
            typed => (!typed.is_empty()).then(|| typed.into()),
        };
        let headers = resend.parse_headers(form.value("headers")).unwrap_or_default();
        let value = (!is_tombstone(form)).then(|| part("value", &resend.value).unwrap_or_default());

        ProduceFormInput {
            topic: form.value(TOPIC).to_owned(),
            record: RawRecordFields { key: part("key", &resend.key), value, headers },
            is_key_typed: !resend.key.is_unchanged(form.value("key")),
            is_value_typed: !resend.value.is_unchanged(form.value("value")),
            partition: form.value("partition").parse().ok(),
            count: if form.value("send") == SEVERAL_TIMES {
                form.value("times").parse().unwrap_or(1)
            } else {
                1
            },
            acks: match form.value("acks") {
                "0" => Acks::None,
                "1" => Acks::Leader,
                _ => Acks::All,
            },
        }
    }

    /// Whether the host encodes the text of the field `key` or `value` with a schema file.
    fn is_encoded(&self, form: &Form, label: &str) -> bool {
        let topic = form.value(TOPIC);
        let typed = form.value(label);
        let patterns =
            if label == "key" { &self.schema_files.keys } else { &self.schema_files.values };
        let matches = |pattern: &String| {
            pattern.strip_suffix('*').map_or(pattern == topic, |it| topic.starts_with(it))
        };

        let is_typed = !typed.is_empty()
            && !self.original(label).is_some_and(|before| before.is_unchanged(typed));
        is_typed && patterns.iter().any(matches)
    }

    fn validate_key_or_value(&self, form: &Form, label: &str) -> Validation {
        let typed = form.value(label);
        let original = self.original(label);
        let was_null = original.is_none_or(|original| original.bytes.is_none());
        let is_unchanged = original.is_some_and(|original| original.is_unchanged(typed));

        match (label, typed.is_empty(), is_tombstone(form)) {
            ("key", true, true) if was_null => {
                Validation::Invalid("a tombstone needs a key".into())
            }
            ("value", true, true) => Validation::Warning("null: a tombstone".into()),
            ("value", false, true) => Validation::Invalid("a tombstone has no value".into()),
            ("value", true, false) if is_load(form) => Validation::Valid,
            ("value", true, false) if is_unchanged && !was_null => {
                Validation::Info("empty, as it was".into())
            }
            ("value", true, false) => Validation::Invalid("needs a value".into()),
            _ if self.is_encoded(form, label) && is_load(form) => {
                Validation::Warning("a load sends it as text, without the schema".into())
            }
            _ if self.is_encoded(form, label) => Validation::Info("encoded when it is sent".into()),
            _ if original.is_some_and(EditableResendKeyOrValue::is_binary) => {
                match (is_unchanged, typed.is_empty()) {
                    (true, _) => Validation::Info("the same bytes".into()),
                    (false, true) => Validation::Warning("null".into()),
                    (false, false) => {
                        Validation::Warning("was binary, and is now sent as text".into())
                    }
                }
            }
            ("key", false, _) if form.value("partition").is_empty() => {
                match partition_count(form) {
                    Some(count) => Validation::Info(format!(
                        "partition {}",
                        partition_for_key(typed.as_bytes(), count)
                    )),
                    None => Validation::Valid,
                }
            }
            ("key", ..) => Validation::Valid,
            _ => describe_value(typed),
        }
    }
}

fn describe_value(value: &str) -> Validation {
    if !value.starts_with(['{', '[']) {
        match value.lines().count() {
            0 | 1 => Validation::Valid,
            lines => Validation::Info(format!("{lines} lines")),
        }
    } else if serde_json::from_str::<serde::de::IgnoredAny>(value).is_ok() {
        Validation::Info("JSON".into())
    } else {
        Validation::Warning("not valid JSON yet: sent as text".into())
    }
}

impl FormContent for ProduceForm {
    fn title(&self, _: &Form) -> String {
        "Produce".to_owned()
    }

    fn verb(&self, form: &Form) -> &'static str {
        if is_load(form) { "start" } else { "send" }
    }

    fn validate(&self, form: &Form, label: &str) -> Validation {
        let value = form.value(label);
        match label {
            TOPIC => validate_existing_topic(form),
            "key" | "value" => self.validate_key_or_value(form, label),
            "times" => Validation::of_number(value, 1, TIMES_MAX),
            "rate" => match parse_rate(value) {
                Ok(rate) => Validation::Info(rate.to_string()),
                Err(message) => Validation::from_parse_error(&message),
            },
            "partition" if !value.is_empty() => {
                let last = partition_count(form).map_or(i32::MAX, |count| count - 1);
                Validation::of_number(value, 0, last.unsigned_abs().into())
            }
            "acks" if value != "all" => {
                Validation::Warning("may be lost when a broker dies".into())
            }
            "headers" => match self.resend.clone().unwrap_or_default().parse_headers(value) {
                Err(word) => Validation::Invalid(format!("{word}: write NAME=VALUE")),
                Ok(_) => Validation::Valid,
            },
            "tombstone" if is_tombstone(form) => Validation::Warning("deletes the key".into()),
            _ => Validation::Valid,
        }
    }

    fn command_lines(&self, form: &Form) -> Vec<String> {
        // No command encodes with a schema file.
        if !is_load(form) && ["key", "value"].iter().any(|label| self.is_encoded(form, label)) {
            return Vec::new();
        }

        let mut produce = ProduceRecordsCommandArgs::from_form(&self.input(form));
        if is_load(form) {
            produce.records.count = None;
            produce.records.rate = parse_rate(form.value("rate")).ok();
            produce.records.value.take_if(|value| value.is_empty());
        }
        vec![Command::Produce(ProduceOrStopCommand::Records(produce)).to_string()]
    }

    fn kafka_commands(&self, form: &Form, server: &str) -> Vec<String> {
        // Kafka's tool would send the text, and only once.
        if is_tombstone(form) || is_load(form) || self.command_lines(form).is_empty() {
            return Vec::new();
        }

        let topic = form.value(TOPIC);
        let acks = form.value("acks");
        vec![format!(
            "kafka-console-producer.sh --bootstrap-server {server} --topic {topic} \
             --producer-property acks={acks}"
        )]
    }

    fn suggestions(&self, form: &Form, label: &str) -> Vec<String> {
        if label == TOPIC { topic_suggestions(form) } else { Vec::new() }
    }

    fn requests(&self, form: &Form) -> Vec<Cmd> {
        topic_requests(form)
    }

    fn submit(&self, form: &Form) -> DialogResponse {
        if is_load(form) {
            return DialogResponse {
                close: true,
                cmds: self.command_lines(form).into_iter().map(Cmd::Run).collect(),
            };
        }

        // It stays open for the next record, unless it has sent a copy.
        DialogResponse { close: self.resend.is_some(), cmds: vec![check_records(self.input(form))] }
    }
}
