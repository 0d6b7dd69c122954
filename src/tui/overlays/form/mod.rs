//! Forms: produce, consume, new topic, alter a topic. Every field is validated while the user types, and the same
//! command of Kafka's tools is shown.
//!
//! ```text
//! ╭ New topic ─────────────────────────────────────────╮
//! │ name          orders▏              ✓               │
//! │ partitions    6                    ✓               │
//! │ replicas      3                    ▲ of 5 brokers  │
//! │ Same as  kafka-topics.sh --create --topic orders … │
//! ╰────────────────────────────────────────────────────╯
//! ```
//! Invariants: a form with an invalid field is not sent, and the button names the field. The validation is pure
//! (`validation`). A form that alters a topic sends only the changes.

mod resend;
mod validation;
mod view;

use super::fields::{FormField, FormFieldValue};
use super::{DialogResponse, join_lines, normalize_newlines};
use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::model::SchemaFileTopics;
use crate::msg::Cmd;
use crate::text_input::{apply_key, insert_text};
use kafkarium_command::values::format_duration_arg;
use kafkarium_command::{Acks, DisplayRecord, ProduceFormInput, RawRecordFields, quote_word};
use kafkarium_view::{ClusterView, PlacementPreviewRequest, TailStart, TopicDetail, TopicSummary};
use resend::{EditableResendKeyOrValue, ResendFormRecord};
use std::time::Duration;
use tui_input::Input;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TopicFormKind {
    /// Send records.
    Produce,
    /// Read records.
    Consume,
    /// Create a topic.
    NewTopic,
    /// Change a topic.
    AlterTopic,
}

/// The topic before the change.
#[derive(Debug, Clone, PartialEq, Eq)]
struct TopicFormOriginalValues {
    name: String,
    partitions: u32,
    replicas: u32,
    under_replicated: u32,
    min_isr: String,
    cleanup: String,
    retention: String,
}

/// The state of a form that produces, consumes, creates a topic or alters one.
#[derive(Debug, Clone)]
pub struct TopicActionForm {
    pub kind: TopicFormKind,
    fields: Vec<FormField>,
    focus: usize,
    topics: Vec<TopicSummary>,
    current: Option<TopicFormOriginalValues>,
    /// The record that is sent again.
    resend: Option<ResendFormRecord>,
    brokers: usize,
    alive_brokers: usize,
    bootstrap: String,
    /// The setting that the form was opened with.
    initial_setting: String,
    sent: u32,
    schema_file_topics: SchemaFileTopics,
}

const FROM: &[&str] = &["last 20 of each partition", "the oldest record", "now on"];
const ACKS: &[&str] = &["all", "1", "0"];
const NO_YES: &[&str] = &["no", "yes"];
/// The index of the value among the fields of the produce form.
const VALUE_FIELD: usize = 2;
const CLEANUP: &[&str] = &["delete", "compact", "compact,delete"];
/// Fields for Kafka's settings have their names.
const MIN_ISR: &str = "min.insync.replicas";
const POLICY: &str = "cleanup.policy";
const RETENTION: &str = "retention.ms";
/// An unlimited retention.
const FOREVER: &str = "forever";
/// The most partitions in the preview of a placement.
const PREVIEW_MAX: u32 = 12;

const CLEANUP_HELP: &str = "delete removes old records, compact keeps the newest of each key.";
const RETENTION_HELP: &str = "How long records are kept: 90m, 7d, forever. Empty: the cluster's.";
const MIN_ISR_HELP: &str = "In-sync replicas that acks=all needs. Empty: the cluster's.";
const SETTINGS_HELP: &str = "Any other setting: segment.bytes=1048576 max.message.bytes=2000000 …";

fn build_fields(
    kind: TopicFormKind,
    topic: &str,
    brokers: usize,
    current: Option<&TopicFormOriginalValues>,
) -> Vec<FormField> {
    match (kind, current) {
        (TopicFormKind::Produce, _) => vec![
            FormField::new_text("topic", topic, "The topic. Tab: next field. ↑ ↓ change a choice."),
            FormField::new_text(
                "key",
                "",
                "Records with the same key go to the same partition, in order. Empty: no key.",
            ),
            FormField::new_text("value", "", "The content of the record. ↑ goes to its key."),
            FormField::new_text("partition", "", "Empty: by the key's hash; without a key, in turn."),
            FormField::new_text("times", "1", "How many times to send it."),
            FormField::new_choice(
                "acks",
                ACKS,
                0,
                "all: every in-sync replica has it. 1: the leader has it. 0: no acknowledgement.",
            ),
            FormField::new_text("headers", "", "Names and values: trace=7f3a source=web"),
            FormField::new_choice(
                "tombstone",
                NO_YES,
                0,
                "yes: a null value, which deletes its key in a compacted topic.",
            ),
        ],
        (TopicFormKind::Consume, _) => {
            vec![
                FormField::new_text("topic", topic, "The topic."),
                FormField::new_choice("from", FROM, 0, "Where to start reading."),
            ]
        }
        (TopicFormKind::AlterTopic, Some(current)) => {
            let cleanup = CLEANUP.iter().position(|policy| *policy == current.cleanup).unwrap_or(0);
            vec![
                FormField::new_text("partitions", current.partitions.to_string(), "It can grow, never shrink."),
                FormField::new_text(MIN_ISR, &current.min_isr, MIN_ISR_HELP),
                FormField::new_choice(POLICY, CLEANUP, cleanup, CLEANUP_HELP),
                FormField::new_text(RETENTION, &current.retention, RETENTION_HELP),
                FormField::new_text("settings", "", SETTINGS_HELP),
            ]
        }
        (TopicFormKind::NewTopic | TopicFormKind::AlterTopic, _) => vec![
            FormField::new_text("name", topic, "Letters, digits, dot, dash, underscore."),
            FormField::new_text("partitions", "6", "The number of partitions. It can grow later, never shrink."),
            FormField::new_text(
                "replicas",
                brokers.clamp(1, 3).to_string(),
                "How many brokers have a replica of each partition.",
            ),
            FormField::new_text(MIN_ISR, "", MIN_ISR_HELP),
            FormField::new_choice(POLICY, CLEANUP, 0, CLEANUP_HELP),
            FormField::new_text(RETENTION, "", RETENTION_HELP),
            FormField::new_text("settings", "", SETTINGS_HELP),
        ],
    }
}

impl TopicFormOriginalValues {
    fn from_detail(detail: &TopicDetail) -> TopicFormOriginalValues {
        let known = |text: String| if detail.row.has_settings { text } else { String::new() };
        let retention = detail.setting_value("retention.ms").unwrap_or_default();
        TopicFormOriginalValues {
            name: detail.row.name.to_string(),
            partitions: detail.row.partitions,
            replicas: detail.row.replicas,
            under_replicated: detail.row.under_replicated,
            min_isr: known(detail.row.min_isr.to_string()),
            cleanup: detail.row.cleanup.clone(),
            retention: known(
                retention.parse().map_or(FOREVER.to_owned(), |ms| format_duration_arg(Duration::from_millis(ms))),
            ),
        }
    }
}

impl TopicActionForm {
    /// A form for a topic (empty: none chosen yet).
    pub fn new(kind: TopicFormKind, topic: &str, view: &ClusterView) -> TopicActionForm {
        TopicActionForm::from_current_config(kind, topic, None, view)
    }

    /// The form that alters a topic; with a setting (`segment.bytes=…`) the cursor is there.
    pub(crate) fn for_alter(detail: &TopicDetail, setting: Option<&str>, view: &ClusterView) -> TopicActionForm {
        let mut form = TopicActionForm::from_current_config(
            TopicFormKind::AlterTopic,
            "",
            Some(TopicFormOriginalValues::from_detail(detail)),
            view,
        );
        if let Some(setting) = setting {
            form.focus = form.fields.len() - 1;
            form.fields[form.focus].content = FormFieldValue::Text(Input::new(setting.to_owned()));
            setting.clone_into(&mut form.initial_setting);
        }
        form
    }

    /// The form that sends a record again. The user may edit it.
    pub(crate) fn for_resend(topic: &str, record: &DisplayRecord, view: &ClusterView) -> TopicActionForm {
        let mut form = TopicActionForm::from_current_config(TopicFormKind::Produce, topic, None, view);
        let resend = ResendFormRecord::new(record);
        // A negative partition means: by the key.
        let partition = if record.partition < 0 { String::new() } else { record.partition.to_string() };
        for (label, value) in [
            ("key", resend.key.text.clone()),
            ("value", resend.value.text.clone()),
            ("partition", partition),
            ("headers", resend.headers_text()),
        ] {
            if let Some(field) = form.fields.iter_mut().find(|field| field.label == label) {
                field.content = FormFieldValue::Text(Input::new(value));
            }
        }
        if let Some(field) = form.fields.iter_mut().find(|field| field.label == "tombstone") {
            field.content = FormFieldValue::Choice(NO_YES, usize::from(resend.value.bytes.is_none()));
        }
        form.focus = VALUE_FIELD;
        form.resend = Some(resend);
        form
    }

    fn from_current_config(
        kind: TopicFormKind,
        topic: &str,
        current: Option<TopicFormOriginalValues>,
        view: &ClusterView,
    ) -> TopicActionForm {
        TopicActionForm {
            kind,
            fields: build_fields(kind, topic, view.brokers.len(), current.as_ref()),
            focus: if kind == TopicFormKind::Produce && !topic.is_empty() { VALUE_FIELD } else { 0 },
            topics: Vec::new(),
            current,
            resend: None,
            brokers: view.brokers.len(),
            alive_brokers: view.brokers.iter().filter(|card| card.state.is_responsive()).count(),
            bootstrap: view.host.kafka_tool_options(),
            initial_setting: String::new(),
            sent: 0,
            schema_file_topics: SchemaFileTopics::default(),
        }
    }

    /// The same form, with hints for the keys and values that the host encodes.
    #[must_use]
    pub(crate) fn with_schema_files(self, topics: &SchemaFileTopics) -> TopicActionForm {
        TopicActionForm { schema_file_topics: topics.clone(), ..self }
    }

    /// Whether its first field is an existing topic.
    fn has_topic_field(&self) -> bool {
        matches!(self.kind, TopicFormKind::Produce | TopicFormKind::Consume)
    }

    /// The existing topics, for validation and completion.
    pub(crate) fn set_topics(&mut self, topics: Vec<TopicSummary>) {
        // Only the first time: a user who empties the field types another one.
        if self.topics.is_empty()
            && self.value_at(0).is_empty()
            && self.has_topic_field()
            && let Some(first) = topics.iter().find(|topic| !topic.internal)
        {
            self.fields[0].content = FormFieldValue::Text(Input::new(first.name.to_string()));
            if self.kind == TopicFormKind::Produce && self.focus == 0 {
                self.focus = VALUE_FIELD;
            }
        }
        self.topics = topics;
    }

    /// The placement for the preview: that of the new partitions.
    pub(crate) fn placement_preview_request(&self) -> Option<PlacementPreviewRequest> {
        let partitions: u32 = self.field_value("partitions").parse().ok()?;
        let (more, replicas) = match (self.kind, &self.current) {
            (TopicFormKind::NewTopic, _) => {
                (partitions, self.field_value("replicas").parse().ok().filter(|count| *count > 0)?)
            }
            (TopicFormKind::AlterTopic, Some(current)) => {
                (partitions.checked_sub(current.partitions)?, current.replicas)
            }
            _ => return None,
        };
        (more > 0 && partitions <= validation::PARTITIONS_MAX)
            .then_some(PlacementPreviewRequest { partitions: more.min(PREVIEW_MAX), replicas })
    }

    /// The value of a field; empty if the form has no such field.
    fn field_value(&self, label: &str) -> &str {
        self.fields.iter().position(|field| field.label == label).map_or("", |index| self.value_at(index))
    }

    fn is_tombstone(&self) -> bool {
        self.field_value("tombstone") == "yes"
    }

    fn value_at(&self, index: usize) -> &str {
        self.fields[index].value()
    }

    fn selected_topic(&self) -> Option<&TopicSummary> {
        self.topics.iter().find(|topic| *topic.name == *self.value_at(0))
    }

    pub(crate) fn on_key(&mut self, key: &KeyEvent) -> DialogResponse {
        let count = self.fields.len();
        let shift = key.modifiers.contains(KeyModifiers::SHIFT);
        match key.code {
            KeyCode::Esc => return DialogResponse::close(),
            KeyCode::Enter => return self.submit(),
            KeyCode::BackTab => self.focus = (self.focus + count - 1) % count,
            KeyCode::Tab if shift => self.focus = (self.focus + count - 1) % count,
            KeyCode::Tab => self.focus = (self.focus + 1) % count,
            _ => {}
        }
        let on_topic = self.focus == 0 && self.has_topic_field();
        match (&mut self.fields[self.focus].content, key.code) {
            (FormFieldValue::Choice(options, index), KeyCode::Up | KeyCode::Left) => {
                *index = (*index + options.len() - 1) % options.len();
            }
            (FormFieldValue::Choice(options, index), KeyCode::Down | KeyCode::Right | KeyCode::Char(' ')) => {
                *index = (*index + 1) % options.len();
            }
            (FormFieldValue::Text(_), KeyCode::Up | KeyCode::Down) if on_topic => {
                self.cycle_topic(key.code == KeyCode::Down)
            }
            (FormFieldValue::Text(_), KeyCode::Up) => self.focus = self.focus.saturating_sub(1),
            (FormFieldValue::Text(_), KeyCode::Down) => self.focus = (self.focus + 1).min(count - 1),
            (FormFieldValue::Text(_), KeyCode::Tab | KeyCode::BackTab) => {}
            (FormFieldValue::Text(input), _) => {
                if apply_key(input, key) && on_topic {
                    return DialogResponse::stay_open_with(Cmd::RequestTopics(String::new()));
                }
            }
            // These forms have no such fields.
            (FormFieldValue::Choice(..) | FormFieldValue::Secret(_), _) => {}
        }
        DialogResponse::stay_open()
    }

    /// Pasted text goes into the field with the focus; only a value has several lines.
    pub(crate) fn on_paste(&mut self, pasted: &str) -> DialogResponse {
        let has_lines = self.fields[self.focus].label == "value";
        if let FormFieldValue::Text(input) = &mut self.fields[self.focus].content {
            insert_text(input, &if has_lines { normalize_newlines(pasted) } else { join_lines(pasted) });
        }
        DialogResponse::stay_open()
    }

    fn cycle_topic(&mut self, forward: bool) {
        let now = self.topics.iter().position(|topic| *topic.name == *self.value_at(0));
        let count = self.topics.len();
        if count == 0 {
            return;
        }
        let next = match (now, forward) {
            (None, _) => 0,
            (Some(index), true) => (index + 1) % count,
            (Some(index), false) => (index + count - 1) % count,
        };
        self.fields[0].content = FormFieldValue::Text(Input::new(self.topics[next].name.to_string()));
    }

    fn submit(&mut self) -> DialogResponse {
        if let Some(index) = self.first_invalid_field() {
            self.focus = index;
            return DialogResponse::stay_open();
        }
        match self.kind {
            TopicFormKind::Produce => {
                self.sent += 1;
                let cmd = Cmd::Produce(self.build_produce_input());
                // Sending one record again closes the form; otherwise the user can produce more.
                if self.resend.is_some() {
                    DialogResponse::close_with(cmd)
                } else {
                    DialogResponse::stay_open_with(cmd)
                }
            }
            TopicFormKind::Consume => {
                let from = match self.field_value("from") {
                    choice if choice == FROM[1] => TailStart::Start,
                    choice if choice == FROM[2] => TailStart::End,
                    _ => TailStart::Last(20),
                };
                DialogResponse::close_with(Cmd::OpenTail(self.value_at(0).to_string(), from))
            }
            TopicFormKind::NewTopic | TopicFormKind::AlterTopic => {
                let cmds: Vec<Cmd> = self.command_lines().into_iter().map(Cmd::Run).collect();
                DialogResponse { close: !cmds.is_empty(), cmds }
            }
        }
    }

    fn build_produce_input(&self) -> ProduceFormInput {
        let resend = self.resend.clone().unwrap_or_default();
        let part = |label: &str, before: &EditableResendKeyOrValue| match self.field_value(label) {
            typed if before.is_unchanged(typed) => before.bytes.clone(),
            typed => (!typed.is_empty()).then(|| typed.into()),
        };
        let headers = resend.parse_headers(self.field_value("headers")).unwrap_or_default();
        let value = (!self.is_tombstone()).then(|| part("value", &resend.value).unwrap_or_default());
        ProduceFormInput {
            topic: self.field_value("topic").to_string(),
            record: RawRecordFields { key: part("key", &resend.key), value, headers },
            is_key_typed: !resend.key.is_unchanged(self.field_value("key")),
            is_value_typed: !resend.value.is_unchanged(self.field_value("value")),
            partition: self.field_value("partition").parse().ok(),
            count: self.field_value("times").parse().unwrap_or(1),
            acks: match self.field_value("acks") {
                "0" => Acks::None,
                "1" => Acks::Leader,
                _ => Acks::All,
            },
        }
    }

    /// The new and changed settings, as `KEY=VALUE`.
    fn changed_configs(&self) -> Vec<String> {
        let before = |of: fn(&TopicFormOriginalValues) -> &str| self.current.as_ref().map_or("", of).to_owned();
        let default_cleanup =
            if self.current.is_some() { before(|current| &current.cleanup) } else { "delete".to_owned() };
        let mut settings = Vec::new();
        let mut add = |key: &str, value: &str, before: &str| {
            if !value.is_empty() && value != before {
                settings.push(format!("{key}={value}"));
            }
        };
        add(MIN_ISR, self.field_value(MIN_ISR), &before(|current| &current.min_isr));
        add(POLICY, self.field_value(POLICY), &default_cleanup);
        let retention = self.field_value(RETENTION);
        if retention != before(|current| &current.retention) {
            add(RETENTION, &validation::parse_retention_ms(retention).unwrap_or_default(), "");
        }
        // A setting that the form only showed is not sent.
        let typed = self.field_value("settings").split_whitespace().filter(|setting| *setting != self.initial_setting);
        settings.extend(typed.map(str::to_owned));
        settings
    }

    /// The settings that return to the cluster's defaults: the fields that the user has emptied.
    fn configs_to_delete(&self) -> Vec<&'static str> {
        let Some(current) = &self.current else { return Vec::new() };
        let of_fields = [(MIN_ISR, &current.min_isr), (RETENTION, &current.retention)];
        // A field that was empty at first had an unknown value.
        let emptied =
            of_fields.into_iter().filter(|(key, before)| !before.is_empty() && self.field_value(key).is_empty());
        emptied.map(|(key, _)| key).collect()
    }

    /// The new number of partitions, if it changes.
    fn new_partition_count(&self) -> Option<u32> {
        let before = self.current.as_ref()?.partitions;
        self.field_value("partitions").parse().ok().filter(|count| *count > before)
    }

    /// The commands of a topic's form; none without changes.
    fn command_lines(&self) -> Vec<String> {
        let mut line = match &self.current {
            None => {
                let name = self.field_value("name");
                let partitions = self.field_value("partitions");
                let replicas = self.field_value("replicas");
                format!("topic create {} --partitions {partitions} --replicas {replicas}", quote_word(name))
            }
            Some(current) => format!("topic alter {}", current.name),
        };
        let more = self.new_partition_count();
        if let Some(count) = more {
            line.push_str(&format!(" --partitions {count}"));
        }
        let settings = self.changed_configs();
        for setting in &settings {
            line.push_str(&format!(" --config {}", quote_word(setting)));
        }
        let has_changes = self.current.is_none() || more.is_some() || !settings.is_empty();
        let reset_settings = self.configs_to_delete().join(" --delete ");
        let current = self.current.as_ref().filter(|_| !reset_settings.is_empty());
        let reset_line =
            current.map(|current| format!("config alter topic {} --delete {reset_settings}", current.name));
        has_changes.then_some(line).into_iter().chain(reset_line).collect()
    }

    /// The same commands of Kafka's own tools.
    fn equivalent_kafka_commands(&self) -> Vec<String> {
        if self.bootstrap.is_empty() {
            // Kafka's tools cannot connect to a simulated cluster.
            return Vec::new();
        }
        let server = &self.bootstrap;
        let topic = if self.value_at(0).is_empty() { "NAME" } else { self.value_at(0) };
        let is_encoded = |label: &&str| self.is_encoded_by_schema_file(label, self.field_value(label));
        match (self.kind, &self.current) {
            // Kafka's tool would send the text.
            (TopicFormKind::Produce, _) if self.is_tombstone() => Vec::new(),
            (TopicFormKind::Produce, _) if ["key", "value"].iter().any(is_encoded) => Vec::new(),
            (TopicFormKind::Produce, _) => vec![format!(
                "kafka-console-producer.sh --bootstrap-server {server} --topic {topic} --producer-property acks={}",
                self.field_value("acks")
            )],
            (TopicFormKind::Consume, _) => vec![format!(
                "kafka-console-consumer.sh --bootstrap-server {server} --topic {topic}{}",
                if self.field_value("from") == FROM[1] { " --from-beginning" } else { "" }
            )],
            (TopicFormKind::AlterTopic, Some(current)) => {
                let topics = self.new_partition_count().map(|count| {
                    format!(
                        "kafka-topics.sh --bootstrap-server {server} --alter --topic {} --partitions {count}",
                        current.name
                    )
                });
                let option = |name: &str, settings: String| match &settings[..] {
                    "" => String::new(),
                    settings => format!(" --{name}-config {settings}"),
                };
                let changes = option("add", self.changed_configs().join(","))
                    + &option("delete", self.configs_to_delete().join(","));
                let configs = (!changes.is_empty()).then(|| {
                    format!("kafka-configs.sh --bootstrap-server {server} --alter --topic {}{changes}", current.name)
                });
                topics.into_iter().chain(configs).collect()
            }
            (TopicFormKind::NewTopic | TopicFormKind::AlterTopic, _) => {
                let mut line = format!(
                    "kafka-topics.sh --bootstrap-server {server} --create --topic {topic} \
                     --partitions {} --replication-factor {}",
                    self.field_value("partitions"),
                    self.field_value("replicas")
                );
                for setting in self.changed_configs() {
                    line.push_str(&format!(" --config {setting}"));
                }
                vec![line]
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::SchemaFileTopics;
    use crate::msg::TOPICS_MAX;
    use crate::overlays::fields::FormFieldValidation;

    fn press(form: &mut TopicActionForm, code: KeyCode) -> DialogResponse {
        form.on_key(&KeyEvent::new(code, KeyModifiers::NONE))
    }

    #[test]
    fn an_invalid_form_is_not_sent_and_the_focus_goes_to_the_field() {
        let mut form = TopicActionForm::new(TopicFormKind::NewTopic, "", &ClusterView::default());
        form.focus = 2;
        assert_eq!(press(&mut form, KeyCode::Enter), DialogResponse::stay_open());
        assert_eq!(form.focus, 0);
        for character in "or ders".chars() {
            press(&mut form, KeyCode::Char(character));
        }
        assert!(matches!(form.validate_field(0), FormFieldValidation::Invalid(_)));
        press(&mut form, KeyCode::Backspace);
    }

    #[test]
    fn a_new_topic_is_a_line_of_the_command_language() {
        let mut form = TopicActionForm::new(TopicFormKind::NewTopic, "orders", &ClusterView::default());
        form.brokers = 3;
        form.fields[2] = FormField::new_text("replicas", "3", "");
        form.fields[3] = FormField::new_text(MIN_ISR, "2", "");
        let line = "topic create orders --partitions 6 --replicas 3 --config min.insync.replicas=2";
        assert_eq!(press(&mut form, KeyCode::Enter), DialogResponse::close_with(Cmd::Run(line.into())));
        form.fields[5] = FormField::new_text(RETENTION, "1h 30m", "");
        form.fields[6] = FormField::new_text("settings", "segment.bytes=1048576", "");
        let line = format!("{line} --config retention.ms=5400000 --config segment.bytes=1048576");
        assert_eq!(press(&mut form, KeyCode::Enter), DialogResponse::close_with(Cmd::Run(line.clone())));
        assert!(line.parse::<kafkarium_command::Command>().is_ok());
    }

    fn submit_values(form: &mut TopicActionForm, values: [&str; 4]) -> Option<String> {
        for (index, value) in [0, 1, 3, 4].into_iter().zip(values) {
            form.fields[index].content = FormFieldValue::Text(Input::new(value.to_owned()));
        }
        match press(form, KeyCode::Enter).cmds.pop() {
            Some(Cmd::Run(line)) => Some(line),
            _ => None,
        }
    }

    const RESET_LINE: &str = "config alter topic orders --delete min.insync.replicas --delete retention.ms";

    #[test]
    fn a_form_that_alters_names_what_it_changes_and_nothing_else() {
        let mut form = TopicActionForm::from_current_config(
            TopicFormKind::AlterTopic,
            "",
            Some(TopicFormOriginalValues {
                name: "orders".into(),
                partitions: 6,
                replicas: 3,
                under_replicated: 0,
                min_isr: "2".into(),
                cleanup: "delete".into(),
                retention: "7days".into(),
            }),
            &ClusterView::default(),
        );
        let mut line = |values| submit_values(&mut form, values);
        assert_eq!(line(["6", "2", "7days", ""]), None, "nothing is changed");
        assert_eq!(line(["5", "2", "7days", ""]), None, "partitions cannot go");
        assert_eq!(line(["8", "2", "7days", ""]).as_deref(), Some("topic alter orders --partitions 8"));
        assert_eq!(line(["6", "2", "forever", ""]).as_deref(), Some("topic alter orders --config retention.ms=-1"));
        assert_eq!(line(["6", "", "", ""]).as_deref(), Some(RESET_LINE), "an emptied field is the cluster's");
        assert_eq!(line(["6", "2", "7days", "no.such.setting=1"]), None);
        assert_eq!(line(["6", "2", "7days", "segment.bytes=x"]), None);
        let all = line(["8", "1", "2d", "segment.bytes=1048576"]).expect("all of it is right");
        assert!(all.parse::<kafkarium_command::Command>().is_ok(), "{all}");
    }

    #[test]
    fn an_unknown_topic_is_invalid_only_if_the_topic_list_is_complete() {
        let mut form = TopicActionForm::new(TopicFormKind::Consume, "zebra", &ClusterView::default());
        let summaries = |count: usize| -> Vec<TopicSummary> {
            let name = |number| format!("topic-{number}").into();
            let topic = |number| TopicSummary { name: name(number), partitions: 1, replicas: 1, internal: false };
            (0..count).map(topic).collect()
        };
        form.set_topics(summaries(TOPICS_MAX - 1));
        assert!(matches!(form.validate_field(0), FormFieldValidation::Invalid(_)));
        form.set_topics(summaries(TOPICS_MAX));
        assert_eq!(form.validate_field(0), FormFieldValidation::Valid);
    }

    /// Text cannot show the difference between an empty key and null, or blanks at the end, so fields that were not edited are sent unchanged.
    #[test]
    fn a_record_is_sent_again_as_it_was() {
        let record = DisplayRecord {
            partition: 2,
            key: Some(String::new()),
            value: Some(" {\"a\":1}\n".into()),
            headers: vec![("trace id".into(), "7 f".into()), ("none".into(), String::new())],
            ..DisplayRecord::default()
        };
        let mut form = TopicActionForm::for_resend("orders", &record, &ClusterView::default());
        let draft = form.build_produce_input();
        assert_eq!(draft.record, record.original_bytes());
        assert_eq!((draft.partition, draft.count), (Some(2), 1));
        press(&mut form, KeyCode::Char('x'));
        assert_ne!(form.build_produce_input().record.value, record.original_bytes().value, "what is typed counts");
        let tombstone = DisplayRecord { key: Some("k".into()), ..DisplayRecord::default() };
        assert_eq!(
            TopicActionForm::for_resend("orders", &tombstone, &ClusterView::default())
                .build_produce_input()
                .record
                .value,
            None
        );
        let empty = DisplayRecord { value: Some(String::new()), ..tombstone };
        assert_eq!(
            TopicActionForm::for_resend("orders", &empty, &ClusterView::default()).build_produce_input().record.value,
            Some(Vec::new())
        );
    }

    #[test]
    fn a_schema_file_encodes_only_what_is_typed() {
        let record = DisplayRecord { key: Some("k".into()), value: Some("7".into()), ..DisplayRecord::default() };
        let topics = SchemaFileTopics { keys: vec!["orders".into()], values: vec!["ord*".into()] };
        let mut form =
            TopicActionForm::for_resend("orders", &record, &ClusterView::default()).with_schema_files(&topics);
        press(&mut form, KeyCode::Char('1'));
        let draft = form.build_produce_input();
        assert_eq!((draft.is_key_typed, draft.is_value_typed), (false, true));
        let encoded = FormFieldValidation::Info("encoded when it is sent".into());
        assert_eq!((form.validate_field(1) == encoded, form.validate_field(2) == encoded), (false, true));
    }

    #[test]
    fn a_tombstone_has_to_be_chosen() {
        let mut form = TopicActionForm::new(TopicFormKind::Produce, "orders", &ClusterView::default());
        let sent_value = |form: &mut TopicActionForm| match press(form, KeyCode::Enter).cmds.pop() {
            Some(Cmd::Produce(input)) => Some(input.record.value),
            _ => None,
        };
        form.fields[1] = FormField::new_text("key", "k", "");
        assert_eq!(sent_value(&mut form), None, "an empty value is not sent");
        press(&mut form, KeyCode::Char('v'));
        assert_eq!(sent_value(&mut form), Some(Some(b"v".to_vec())));
        form.focus = form.fields.len() - 1;
        press(&mut form, KeyCode::Right);
        assert_eq!(sent_value(&mut form), None, "a typed value is not dropped");
        press(&mut form, KeyCode::Backspace);
        assert_eq!(sent_value(&mut form), Some(None));
        form.fields[1] = FormField::new_text("key", "", "");
        assert_eq!(sent_value(&mut form), None, "it needs a key");
    }
}
