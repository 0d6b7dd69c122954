//! The forms that create a topic and alter one, with the planned replicas of new partitions.
//!
//! Invariant: the form that alters a topic sends only the changes.

use crate::glyphs;
use crate::msg::Cmd;
use crate::numbers::format_duration_with_days;
use crate::overlays::form::{Field, Form, FormContent, Validation};
use crate::pen::{styled, wrap};
use crate::theme::{ColorRole, Theme};
use crate::typed_values::without_blanks;
use crate::widgets::styled_text::StyledLine;
use kafkarium_base::config_def::ConfigScope;
use kafkarium_base::config_table;
use kafkarium_command::kafka_tools::{setting_list, topic_pattern};
use kafkarium_command::values::{KeyValueArg, format_duration_arg, parse_duration};
use kafkarium_command::{quote_word, split_words};
use kafkarium_view::{BrokerId, ClusterView, PlacementPreviewRequest, TopicDetail};
use std::time::Duration;

const CLEANUP: &[&str] = &["delete", "compact", "compact,delete"];
/// Fields for Kafka's settings have their names.
const MIN_ISR: &str = "min.insync.replicas";
const POLICY: &str = "cleanup.policy";
const RETENTION: &str = "retention.ms";
/// An unlimited retention.
const FOREVER: &str = "forever";
/// The most partitions that a form accepts, and the most in the preview of a placement.
const PARTITIONS_MAX: u32 = 10_000;
const PREVIEW_MAX: u32 = 12;

/// A topic before the change. Its settings are in the format of their fields.
#[derive(Debug, Clone, Default)]
pub(super) struct ExistingTopic {
    pub(super) name: String,
    pub(super) partitions: u32,
    pub(super) replicas: u32,
    pub(super) under_replicated: u32,
    pub(super) min_isr: String,
    pub(super) cleanup: String,
    pub(super) retention: String,
    /// The setting that the form was opened with, as `KEY=VALUE`.
    pub(super) setting: String,
}

#[derive(Debug)]
struct TopicForm {
    /// `None`: it creates a topic.
    existing: Option<ExistingTopic>,
    brokers: usize,
    alive_brokers: usize,
}

pub(crate) fn new_topic_form(view: &ClusterView) -> Form {
    let replicas = view.brokers.len().clamp(1, 3).to_string();
    let mut fields = vec![
        Field::text("name", "", "Letters, digits, dot, dash, underscore."),
        Field::text(
            "partitions",
            "6",
            "The number of partitions. It can grow later, never shrink.",
        ),
        Field::text("replicas", replicas, "How many brokers have a replica of each partition."),
    ];
    fields.extend(setting_fields(&ExistingTopic::default()));
    Form::new(TopicForm::new(None, view), fields)
}

/// The form that alters a topic. With a setting (`segment.bytes=…`), the cursor is there.
pub(crate) fn alter_topic_form(
    detail: &TopicDetail,
    setting: Option<String>,
    view: &ClusterView,
) -> Form {
    let known = |text: String| if detail.row.has_settings { text } else { String::new() };
    let retention = detail.setting_value(RETENTION).unwrap_or_default().parse();
    let existing = ExistingTopic {
        name: detail.row.name.to_string(),
        partitions: detail.row.partitions,
        replicas: detail.row.replicas,
        under_replicated: detail.row.under_replicated,
        min_isr: known(detail.row.min_isr.to_string()),
        cleanup: detail.row.cleanup.clone(),
        retention: known(retention.map_or(FOREVER.to_owned(), format_retention)),
        setting: setting.unwrap_or_default(),
    };
    form_for_existing(existing, view)
}

/// A retention as it is typed, with the short unit for days: `7d`.
fn format_retention(ms: u64) -> String {
    const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
    match (ms / DAY_MS, ms % DAY_MS) {
        (0, _) => format_duration_arg(Duration::from_millis(ms)),
        (days, 0) => format!("{days}d"),
        (days, rest) => format!("{days}d{}", format_duration_arg(Duration::from_millis(rest))),
    }
}

pub(super) fn form_for_existing(existing: ExistingTopic, view: &ClusterView) -> Form {
    let mut fields = vec![Field::text(
        "partitions",
        existing.partitions.to_string(),
        "It can grow, never shrink.",
    )];
    fields.extend(setting_fields(&existing));

    let focus = if existing.setting.is_empty() { "partitions" } else { "settings" };
    Form::new(TopicForm::new(Some(existing), view), fields).with_focus(focus)
}

fn setting_fields(topic: &ExistingTopic) -> [Field; 4] {
    let cleanup = CLEANUP.iter().position(|policy| *policy == topic.cleanup).unwrap_or(0);
    [
        Field::text(MIN_ISR, &topic.min_isr, "The in-sync replicas that acks=all needs.")
            .with_placeholder("the cluster's"),
        Field::choice(
            POLICY,
            CLEANUP,
            cleanup,
            "delete removes old records, compact keeps the newest of each key.",
        )
        .folded(),
        Field::text(RETENTION, &topic.retention, "How long records are kept: 90m, 7d, forever.")
            .with_placeholder("the cluster's"),
        Field::text(
            "settings",
            if topic.setting.contains(' ') {
                quote_word(&topic.setting)
            } else {
                topic.setting.clone()
            },
            "Any other setting: segment.bytes=1048576 max.message.bytes=2000000 …",
        )
        .continuing(true),
    ]
}

/// A retention as the value of `retention.ms`; `None` if it is invalid.
fn parse_retention_ms(text: &str) -> Option<i64> {
    if text == FOREVER {
        return Some(-1);
    }

    // Users write both `1 h 30 m` and `1h 30m`.
    i64::try_from(parse_duration(&without_blanks(text)).ok()?.as_millis()).ok()
}

impl TopicForm {
    fn new(existing: Option<ExistingTopic>, view: &ClusterView) -> TopicForm {
        let alive_brokers = view.brokers.iter().filter(|card| card.state.is_responsive()).count();
        TopicForm { existing, brokers: view.brokers.len(), alive_brokers }
    }

    /// The new and changed settings, as `KEY=VALUE`.
    fn changed_settings(&self, form: &Form) -> Vec<String> {
        let before = self.existing.clone().unwrap_or_default();
        // An unknown policy is shown as the first one.
        let cleanup = if before.cleanup.is_empty() { CLEANUP[0] } else { &before.cleanup };
        let is_changed = |label: &str, before: &str| !["", before].contains(&form.value(label));

        let mut settings = Vec::new();
        for (label, before) in [(MIN_ISR, &*before.min_isr), (POLICY, cleanup)] {
            if is_changed(label, before) {
                settings.push(format!("{label}={}", form.value(label)));
            }
        }
        if is_changed(RETENTION, &before.retention) {
            settings.extend(
                parse_retention_ms(form.value(RETENTION)).map(|ms| format!("{RETENTION}={ms}")),
            );
        }

        // A setting that the form only showed is not sent.
        let typed = split_words(form.value("settings")).unwrap_or_default();
        settings.extend(typed.into_iter().filter(|setting| *setting != before.setting));
        settings
    }

    /// The settings that return to the cluster's defaults: the fields that the user has emptied.
    fn deleted_settings(&self, form: &Form) -> Vec<&'static str> {
        let Some(existing) = &self.existing else { return Vec::new() };

        // A field that was empty at first had an unknown value.
        let fields = [(MIN_ISR, &existing.min_isr), (RETENTION, &existing.retention)].into_iter();
        fields
            .filter(|(key, before)| !before.is_empty() && form.value(key).is_empty())
            .map(|(key, _)| key)
            .collect()
    }

    fn partitions_before(&self) -> u32 {
        self.existing.as_ref().map_or(0, |existing| existing.partitions)
    }

    /// The number of partitions, if it grows.
    fn grown_partition_count(&self, form: &Form) -> Option<u32> {
        form.value("partitions").parse().ok().filter(|count| *count > self.partitions_before())
    }

    fn replicas(&self, form: &Form) -> Option<u32> {
        self.existing
            .as_ref()
            .map(|existing| existing.replicas)
            .or_else(|| form.value("replicas").parse().ok())
    }

    fn validate_partitions(&self, value: &str) -> Validation {
        let before = self.partitions_before();
        match (
            Validation::of_number(value, 1, PARTITIONS_MAX.max(before).into()),
            value.parse::<u32>(),
        ) {
            (Validation::Valid, Ok(count)) if count < before => {
                Validation::Invalid(format!("it has {before}: partitions cannot be removed"))
            }
            (Validation::Valid, Ok(count)) if self.existing.is_some() && count > before => {
                Validation::Warning("keys go to other partitions from then on".into())
            }
            (validation, _) => validation,
        }
    }

    fn validate_replicas(&self, value: &str) -> Validation {
        match value.parse::<usize>() {
            Ok(1) if self.brokers > 1 => {
                Validation::Warning("no other replica: a dead broker stops it".into())
            }
            Ok(count) if !(1..=self.brokers.max(1)).contains(&count) => self.invalid_replicas(),
            Ok(count) if count > self.alive_brokers => Validation::Warning(format!(
                "{} alive: under-replicated at first",
                self.alive_brokers
            )),
            Ok(_) => Validation::Valid,
            Err(_) => self.invalid_replicas(),
        }
    }

    fn invalid_replicas(&self) -> Validation {
        Validation::Invalid(format!("1 to {}: at most one on each broker", self.brokers))
    }

    fn validate_min_isr(&self, form: &Form) -> Validation {
        let replicas = self.replicas(form).unwrap_or(1);
        let under_replicated =
            self.existing.as_ref().map_or(0, |existing| existing.under_replicated);
        match form.value(MIN_ISR).parse::<u32>() {
            Ok(count) if count == replicas && under_replicated > 0 => Validation::Warning(format!(
                "stops acks=all at once: {under_replicated} under-replicated"
            )),
            Ok(count) if count == replicas && replicas > 1 => {
                Validation::Warning("one dead broker stops acks=all".into())
            }
            Ok(count) if (1..=replicas).contains(&count) => Validation::Valid,
            _ => Validation::Invalid(format!("1 to {replicas}, its replicas")),
        }
    }
}

fn validate_name(form: &Form, name: &str) -> Validation {
    let is_legal =
        |character: char| character.is_ascii_alphanumeric() || matches!(character, '.' | '_' | '-');
    if name.is_empty() {
        Validation::Invalid("needs a name".into())
    } else if form.topics().contains_key(name) {
        Validation::Invalid("exists already".into())
    } else if name == "." || name == ".." || name.len() > 249 || !name.chars().all(is_legal) {
        Validation::Invalid("letters, digits, . _ - only, at most 249".into())
    } else if name.contains('.') && name.contains('_') {
        Validation::Warning("mixes . and _: metrics cannot distinguish them".into())
    } else {
        Validation::Valid
    }
}

/// Every word has to be a topic setting with a valid value, by the cluster's own table.
fn validate_settings(text: &str) -> Validation {
    let words = match split_words(text) {
        Ok(words) => words,
        Err(error) => return Validation::Invalid(error.to_string()),
    };

    let mut validation = Validation::Valid;
    for word in words {
        let Ok(KeyValueArg { key, value }) = word.parse() else {
            return Validation::Invalid(format!("{word}: write KEY=VALUE"));
        };
        let Some(def) = config_table::find_config_def(ConfigScope::Topic, &key) else {
            return Validation::Invalid(format!("topics have no setting {key}"));
        };
        if let Err(reason) = def.validate(&value) {
            let detail = reason.rsplit_once(": ").map_or(&*reason, |(_, detail)| detail);
            return Validation::Invalid(format!("{key}: {detail}"));
        }
        validation = Validation::Info(def.doc.to_owned());
    }
    validation
}

impl FormContent for TopicForm {
    fn title(&self, _: &Form) -> String {
        self.existing
            .as_ref()
            .map_or("New topic".to_owned(), |existing| format!("Alter {}", existing.name))
    }

    fn verb(&self, _: &Form) -> &'static str {
        if self.existing.is_some() { "change" } else { "create" }
    }

    fn validate(&self, form: &Form, label: &str) -> Validation {
        let value = form.value(label);
        let is_as_before =
            |before: fn(&ExistingTopic) -> &str| self.existing.as_ref().map(before) == Some(value);

        match label {
            "name" => validate_name(form, value),
            "partitions" => self.validate_partitions(value),
            "replicas" => self.validate_replicas(value),
            // The cluster's default may exceed the replicas, which must not prevent other changes.
            MIN_ISR if !value.is_empty() && !is_as_before(|topic| &topic.min_isr) => {
                self.validate_min_isr(form)
            }
            RETENTION if !value.is_empty() => match parse_retention_ms(value) {
                Some(0) => Validation::Invalid("at least 1ms".into()),
                Some(ms) => Validation::Info(
                    u64::try_from(ms).map_or("no limit".to_owned(), format_duration_with_days),
                ),
                None => Validation::Invalid("90m, 7d, 1h 30m or forever".into()),
            },
            "settings" => validate_settings(value),
            _ => Validation::Valid,
        }
    }

    fn command_lines(&self, form: &Form) -> Vec<String> {
        let settings = self.changed_settings(form);
        let mut options: String =
            settings.iter().map(|setting| format!(" --config {}", quote_word(setting))).collect();
        let Some(existing) = &self.existing else {
            let name = quote_word(form.value("name"));
            let partitions = form.value("partitions");
            return vec![format!(
                "topic create {name} --partitions {partitions} --replicas {}{options}",
                form.value("replicas")
            )];
        };

        if let Some(count) = self.grown_partition_count(form) {
            options.insert_str(0, &format!(" --partitions {count}"));
        }
        let deletions: String =
            self.deleted_settings(form).iter().map(|key| format!(" --delete {key}")).collect();
        let commands = [("topic alter", options), ("config alter topic", deletions)].into_iter();
        let needed = commands.filter(|(_, options)| !options.is_empty());
        needed.map(|(command, options)| format!("{command} {}{options}", existing.name)).collect()
    }

    /// To alter a topic, Kafka needs one tool for the partitions and another for the settings.
    fn kafka_commands(&self, form: &Form, server: &str) -> Vec<String> {
        let settings = self.changed_settings(form);
        let partitions = form.value("partitions");
        let Some(ExistingTopic { name, .. }) = &self.existing else {
            let options: String = settings
                .iter()
                .map(|setting| format!(" --config {}", quote_word(setting)))
                .collect();
            return vec![format!(
                "kafka-topics.sh --bootstrap-server {server} --create --topic {} --partitions \
                 {partitions} --replication-factor {}{options}",
                quote_word(form.value("name")),
                form.value("replicas")
            )];
        };

        let mut commands = Vec::new();
        if self.grown_partition_count(form).is_some() {
            let topic = topic_pattern(std::slice::from_ref(name));
            commands.push(format!(
                "kafka-topics.sh --bootstrap-server {server} --alter --topic {topic} --partitions \
                 {partitions}"
            ));
        }

        let added = Vec::from_iter(settings.iter().filter_map(|setting| setting.parse().ok()));
        let changes =
            [("add", setting_list(&added)), ("delete", self.deleted_settings(form).join(","))];
        let changes = changes.into_iter().filter(|(_, settings)| !settings.is_empty());
        let options: String = changes
            .map(|(verb, settings)| format!(" --{verb}-config {}", quote_word(&settings)))
            .collect();
        if !options.is_empty() {
            commands.push(format!(
                "kafka-configs.sh --bootstrap-server {server} --alter --topic {name}{options}"
            ));
        }
        commands
    }

    fn requests(&self, form: &Form) -> Vec<Cmd> {
        if self.existing.is_some() {
            Vec::new()
        } else {
            vec![Cmd::RequestTopics(form.value("name").to_owned())]
        }
    }

    fn placement_request(&self, form: &Form) -> Option<PlacementPreviewRequest> {
        let count = self.grown_partition_count(form).filter(|count| *count <= PARTITIONS_MAX)?;
        let replicas = self.replicas(form).filter(|replicas| *replicas > 0)?;
        Some(PlacementPreviewRequest {
            partitions: (count - self.partitions_before()).min(PREVIEW_MAX),
            replicas,
        })
    }

    /// The planned replicas: a row for each new partition.
    fn details(
        &self,
        form: &Form,
        view: &ClusterView,
        theme: &Theme,
        cells: u16,
    ) -> Vec<StyledLine> {
        let request = self.placement_request(form);
        let Some(placement) =
            view.placement.as_ref().filter(|planned| Some(&planned.request) == request.as_ref())
        else {
            return Vec::new();
        };

        let mut lines = vec![vec![
            styled("Where the replicas go", theme.bold(ColorRole::Text)),
            styled("  an example: the first broker is chosen at random", theme.fg(ColorRole::Dim)),
        ]];
        if !placement.problem.is_empty() {
            let rows = wrap(&format!("{} {}", glyphs::DEAD, placement.problem), cells);
            lines
                .extend(rows.into_iter().map(|text| vec![styled(text, theme.fg(ColorRole::Dead))]));
            return lines;
        }

        let first = self.partitions_before();
        lines.extend(
            (first..)
                .zip(&placement.rows)
                .map(|(number, replicas)| placement_row(theme, number, replicas)),
        );
        let added = self.grown_partition_count(form).unwrap_or(first) - first;
        if let hidden @ 1.. = (added as usize).saturating_sub(placement.rows.len()) {
            lines.push(vec![styled(format!("… {hidden} more"), theme.fg(ColorRole::Dim))]);
        }
        lines
    }
}

/// `partition 0   ◆ broker 2   ● broker 3`
fn placement_row(theme: &Theme, number: u32, replicas: &[BrokerId]) -> StyledLine {
    let mut row = vec![styled(format!("partition {number:<5}"), theme.fg(ColorRole::Dim))];
    for (index, broker) in replicas.iter().enumerate() {
        let (glyph, role) = if index == 0 {
            (glyphs::LEADER, ColorRole::Lead)
        } else {
            (glyphs::ALIVE, ColorRole::Sync)
        };
        row.push(styled(glyph, theme.bold(role)));
        row.push(styled(format!(" broker {:<4}", broker.to_string()), theme.fg(ColorRole::Text)));
    }
    row
}
