//! The form that produces: one record, several, a steady load, or a copy of a record.
//!
//! Invariants: typed text reaches a topic with a schema only encoded, unless the user chooses plain
//! text. A write that still waits for its acknowledgement is not sent again.

use super::resend::{EditableResendKeyOrValue, ResendFormRecord};
use super::{TOPIC, topic_field, topic_requests, topic_suggestions, validate_existing_topic};
use crate::glyphs;
use crate::msg::{Cmd, DialogResponse, UncheckedChange};
use crate::overlays::form::{Field, Form, FormContent, PendingWrite, Validation};
use crate::pen::{styled, to_single_line, wrap};
use crate::theme::{ColorRole, Theme};
use crate::typed_values::{parse_rate, without_separators};
use crate::widgets::styled_text::StyledLine;
use kafkarium_client::metadata::partition_for_key;
use kafkarium_command::quote_word;
use kafkarium_command::{
    Acks, Command, CommandParseError, DisplayRecord, ProduceFormInput, ProduceOrStopCommand,
    ProduceRecordsCommandArgs, RawRecordFields, split_words,
};
use kafkarium_view::{
    ClientError, ClientErrorResource, ClusterView, FieldEncoding, OWN_CLIENT_ID, TopicEncodings,
    TopicEncodingsRequest,
};

const ONCE: &str = "once";
const SEVERAL_TIMES: &str = "several times";
const STEADILY: &str = "at a rate, until stopped";
const ENCODING: &str = "encoding";
const PLAIN_TEXT: &str = "plain text";
const TIMES_MAX: u64 = 100_000;

#[derive(Debug)]
struct ProduceForm {
    /// The record that is sent again.
    resend: Option<ResendFormRecord>,
}

/// The form for a topic, which is empty if there is none. With a record, it sends a copy that the
/// user can edit.
pub(crate) fn produce_form(topic: &str, record: Option<&DisplayRecord>) -> Form {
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
        Field::choice(
            ENCODING,
            &["schema", PLAIN_TEXT],
            0,
            "A schema encodes the JSON that you type.",
        ),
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

    let form = Form::new(ProduceForm { resend }, fields);
    form.with_focus(if topic.is_empty() { TOPIC } else { "value" })
}

fn is_tombstone(form: &Form) -> bool {
    form.value("tombstone") == "yes"
}

fn is_load(form: &Form) -> bool {
    form.value("send") == STEADILY
}

/// The schemas of the form's topic; `None` until they are known.
fn encodings(form: &Form) -> Option<&TopicEncodings> {
    form.encodings_of(form.value(TOPIC))
}

fn has_schema(form: &Form) -> bool {
    encodings(form).is_some_and(|found| found.key.is_some() || found.value.is_some())
}

/// The schema that applies to the field `key` or `value`.
fn chosen_encoding<'a>(form: &'a Form, label: &str) -> Option<&'a dyn FieldEncoding> {
    if form.value(ENCODING) == PLAIN_TEXT {
        return None;
    }
    let found = encodings(form)?;
    if label == "key" { found.key.as_deref() } else { found.value.as_deref() }
}

fn partition_count(form: &Form) -> Option<i32> {
    i32::try_from(form.topics().get(form.value(TOPIC))?.partitions).ok().filter(|count| *count > 0)
}

impl ProduceForm {
    /// The key or the value of the record that is sent again, by the label of its field.
    fn original(&self, label: &str) -> Option<&EditableResendKeyOrValue> {
        self.resend.as_ref().map(|resend| if label == "key" { &resend.key } else { &resend.value })
    }

    /// The record that the fields describe. A part that the user has not edited keeps its bytes.
    fn input(&self, form: &Form) -> ProduceFormInput {
        let resend = self.resend.clone().unwrap_or_default();
        let mut headers = resend.parse_headers(form.value("headers")).unwrap_or_default();

        let mut part = |label: &str, before: &EditableResendKeyOrValue| {
            match (form.value(label), chosen_encoding(form, label)) {
                (typed, _) if before.is_unchanged(typed) => before.bytes.clone(),
                ("", _) => None,
                (typed, None) => Some(typed.into()),
                (typed, Some(encoding)) => {
                    // Consumers would prefer the schema in the old header to that in the new bytes.
                    headers.retain(|(name, _)| name != encoding.id_header_name());
                    encoding.encode(typed).ok()
                }
            }
        };
        let key = part("key", &resend.key);
        let value = (!is_tombstone(form)).then(|| part("value", &resend.value).unwrap_or_default());

        ProduceFormInput {
            topic: form.value(TOPIC).to_owned(),
            record: RawRecordFields { key, value, headers },
            has_schema: has_schema(form),
            partition: form.value("partition").parse().ok(),
            count: if form.value("send") == SEVERAL_TIMES {
                without_separators(form.value("times")).parse().unwrap_or(1)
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

    /// Validates the field `key` or `value`: by its schema if it has one, and otherwise by the
    /// rules for tombstones and for the bytes of a record that is sent again.
    fn validate_key_or_value(&self, form: &Form, label: &str) -> Validation {
        let typed = form.value(label);
        let original = self.original(label);
        let was_null = original.is_none_or(|original| original.bytes.is_none());
        let is_unchanged = original.is_some_and(|original| original.is_unchanged(typed));

        let is_typed = !typed.is_empty() && !is_unchanged;
        // Without a value, a load writes text of its own.
        let is_generated = label == "value" && typed.is_empty() && is_load(form);
        let is_null = label == "value" && is_tombstone(form);
        if (is_typed || is_generated)
            && !is_null
            && let Some(validation) = validate_with_schema(form, label)
        {
            return validation;
        }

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

/// Checks the text of the field `key` or `value` against its schema; `None` if it is sent as text.
fn validate_with_schema(form: &Form, label: &str) -> Option<Validation> {
    if form.value(ENCODING) == PLAIN_TEXT || validate_existing_topic(form).is_invalid() {
        return None;
    }
    let Some(found) = encodings(form) else {
        return Some(Validation::Invalid("the schema registry has not answered yet".into()));
    };
    let Some(encoding) = chosen_encoding(form, label) else {
        let reason = to_single_line(found.registry_error.as_ref()?);
        return Some(Validation::Invalid(format!("its schema is unknown: {reason}")));
    };

    let name = encoding.name();
    Some(match encoding.encode(form.value(label)) {
        _ if form.value(label).is_empty() => Validation::Invalid("needs a value".into()),
        Ok(_) => Validation::Info(name.to_owned()),
        Err(reason) => Validation::Invalid(format!("not {name}: {}", to_single_line(&reason))),
    })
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
            "times" => Validation::of_number(&without_separators(value), 1, TIMES_MAX),
            "rate" => Validation::of_rate(value),
            ENCODING if value == PLAIN_TEXT => {
                Validation::Warning("may stop the topic's consumers".into())
            }
            "partition" if !value.is_empty() => {
                let last = partition_count(form).map_or(i32::MAX, |count| count - 1);
                Validation::of_number(value, 0, last.unsigned_abs().into())
            }
            "acks" if value != "all" => {
                Validation::Warning("may be lost when a broker dies".into())
            }
            "headers" => match self.resend.clone().unwrap_or_default().parse_headers(value) {
                Err(word) if word.contains(['\'', '"']) && split_words(value).is_err() => {
                    Validation::Invalid(CommandParseError::UnclosedQuote.to_string())
                }
                Err(word) => Validation::Invalid(format!("{word}: write NAME=VALUE")),
                Ok(_) => Validation::Valid,
            },
            "tombstone" if is_tombstone(form) => Validation::Warning("deletes the key".into()),
            _ => Validation::Valid,
        }
    }

    fn command_lines(&self, form: &Form) -> Vec<String> {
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
        if is_tombstone(form) || is_load(form) || has_schema(form) {
            return Vec::new();
        }

        // It would send a value without these.
        if ["key", "headers", "partition"].iter().any(|label| !form.value(label).is_empty()) {
            return Vec::new();
        }

        let topic = quote_word(form.value(TOPIC));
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
        let mut requests = topic_requests(form);
        requests.extend(self.encodings_request(form).map(Cmd::RequestEncodings));
        requests
    }

    fn encodings_request(&self, form: &Form) -> Option<TopicEncodingsRequest> {
        if encodings(form).is_some() || validate_existing_topic(form).is_invalid() {
            return None;
        }
        let record = self.resend.as_ref().map(ResendFormRecord::key_and_value);
        Some(TopicEncodingsRequest { topic: form.value(TOPIC).to_owned(), record })
    }

    fn has_field(&self, form: &Form, label: &str) -> bool {
        let is_unknown = || encodings(form).is_some_and(|found| found.registry_error.is_some());
        label != ENCODING || has_schema(form) || is_unknown()
    }

    fn status(
        &self,
        form: &Form,
        view: &ClusterView,
        theme: &Theme,
        cells: u16,
    ) -> Vec<StyledLine> {
        let Some(write) = form.pending_write() else { return Vec::new() };

        let seconds = view.at_ms.saturating_sub(write.since_ms) / 1_000;
        let time = if seconds == 0 { String::new() } else { format!(" for {seconds} s") };
        let waiting = format!(
            "{} The write is waiting{time}. {} does not send it again.",
            glyphs::STARTING,
            glyphs::ENTER
        );
        let mut sentences = vec![(waiting, ColorRole::Lag)];

        if let Some(error) = error_of_write(view, write) {
            let text = format!(
                "{} {} on {}. {}",
                glyphs::ATTENTION,
                error.key.kind.name(),
                error.location(),
                error.key.kind.meaning().reason
            );
            sentences.push((text, ColorRole::Dead));
        }

        let mut lines = Vec::new();
        for (sentence, role) in sentences {
            let rows = wrap(&sentence, cells).into_iter();
            lines.extend(rows.map(|row| vec![styled(row, theme.fg(role))]));
        }
        lines
    }

    fn details(&self, form: &Form, _: &ClusterView, theme: &Theme, cells: u16) -> Vec<StyledLine> {
        let sentences = ["key", "value"].into_iter().filter_map(|label| {
            let encoding = chosen_encoding(form, label)?;
            Some(format!(
                "The {label} is encoded with {} ({}).",
                encoding.name(),
                encoding.origin()
            ))
        });
        let rows = sentences.flat_map(|sentence| wrap(&sentence, cells));
        rows.map(|row| vec![styled(row, theme.fg(ColorRole::Text))]).collect()
    }

    fn submit(&self, form: &Form) -> DialogResponse {
        if is_load(form) {
            return DialogResponse {
                close: true,
                cmds: self.command_lines(form).into_iter().map(Cmd::Run).collect(),
            };
        }

        let input = self.input(form);
        if form.pending_write().is_some_and(|write| *write.input == input) {
            return DialogResponse::stay_open();
        }

        // It stays open for the next record, unless it has sent a copy.
        DialogResponse { close: self.resend.is_some(), cmds: vec![check_records(input)] }
    }
}

/// The newest error that the brokers have returned for a write.
fn error_of_write<'a>(view: &'a ClusterView, write: &PendingWrite) -> Option<&'a ClientError> {
    let topic = ClientErrorResource::Topic(write.input.topic.as_str().into());
    let errors = view.health.client_errors.iter().filter(|error| {
        error.key.is_of_client(OWN_CLIENT_ID)
            && error.key.resource == topic
            && error.last_ms >= write.since_ms
    });
    errors.max_by_key(|error| error.last_ms)
}

/// The request that writes the records of a form, after a check for side effects.
fn check_records(records: ProduceFormInput) -> Cmd {
    let produce = ProduceRecordsCommandArgs::from_form(&records);
    let line = Command::Produce(ProduceOrStopCommand::Records(produce)).to_string();
    Cmd::CheckSideEffect(UncheckedChange { line, records: Some(Box::new(records)) })
}
