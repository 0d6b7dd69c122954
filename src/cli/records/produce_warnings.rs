//! Warns of a `produce` that works, but probably does not store what its user wants: the input has
//! another format, or the topic's settings undo the write.
//!
//! Invariant: each warning is printed once, and changes neither the records nor the exit code.

use super::format::ProduceInputFormat;
use crate::cli::common::output;
use kafkarium_admin::topic_copy::TopicConfigs;
use kafkarium_client::producer::OutgoingRecord;
use kafkarium_command::ProduceRecordsCommandArgs;
use kafkarium_net::wall_ms;
use kafkarium_tasks::retention_guard::format_retention;
use kafkarium_text::OrderedJsonFields;
use std::path::Path;

/// A shorter retention gets a warning. In milliseconds.
const SHORT_RETENTION_MS: i64 = 60_000;

/// Warns of options. `settings` are those of the topic, if they are known.
pub(super) fn warn_of_options(
    produce: &ProduceRecordsCommandArgs,
    settings: Option<&TopicConfigs>,
) {
    let ProduceRecordsCommandArgs { topic, records, .. } = produce;
    for header in &records.header {
        if header
            .value
            .split_once(',')
            .is_some_and(|(first, rest)| !first.contains('=') && rest.contains('='))
        {
            output::print_warning(&format!(
                "the header {} gets all the text after its `=`: repeat --header for several",
                header.key
            ));
        }
    }

    let Some(settings) = settings else { return };
    if records.tombstone && !settings.is_compacted {
        output::print_warning(&format!(
            "{topic} is not compacted (cleanup.policy), so a tombstone deletes no record"
        ));
    }
    if let Some(retention_ms @ ..SHORT_RETENTION_MS) = settings.retention_ms {
        output::print_warning(&format!(
            "{topic} keeps records for only {}",
            format_retention(retention_ms)
        ));
    }
}

/// Warns if a table is about to be written as lines of text.
pub(super) fn warn_of_file_name(file: &Path) {
    if file.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("csv")) {
        output::print_warning(
            "each line of the file becomes a value, also its header: --format csv reads the columns",
        );
    }
}

/// Warns if the first line of text describes a record, as those of `consume --output json` do.
pub(super) fn warn_of_first_line(line: &[u8], format: ProduceInputFormat) {
    let Ok(OrderedJsonFields(fields)) = serde_json::from_slice(line) else { return };
    let has = |wanted: &str| fields.iter().any(|(name, _)| name == wanted);
    let has_value = has("value") || has("value_hex");

    if format == ProduceInputFormat::Text && has_value && has("partition") && has("offset") {
        output::print_warning(
            "the input looks like records from `consume`, but each whole line becomes a value: \
             --format json restores their keys, values and headers",
        );
    }
}

/// Compares the records of an input with the settings of their topic.
#[derive(Default)]
pub(super) struct RecordWarnings {
    topic: String,
    /// Each of them is cleared after its warning.
    settings: TopicConfigs,
    /// An earlier timestamp comes from the input.
    started_ms: i64,
    /// The key of `--key`, and how many records have got it.
    default_key: Option<String>,
    default_key_count: u64,
}

impl RecordWarnings {
    pub(super) fn new(
        produce: &ProduceRecordsCommandArgs,
        settings: TopicConfigs,
    ) -> RecordWarnings {
        RecordWarnings {
            topic: produce.topic.clone(),
            settings,
            started_ms: wall_ms(),
            default_key: produce.records.key.clone(),
            default_key_count: 0,
        }
    }

    pub(super) fn check(&mut self, record: &OutgoingRecord) {
        if (0..self.started_ms).contains(&record.timestamp_ms)
            && std::mem::take(&mut self.settings.uses_append_time)
        {
            output::print_warning(&format!(
                "{} has message.timestamp.type=LogAppendTime, so the brokers replace the \
                 timestamps of the input",
                self.topic
            ));
        }

        if self.settings.is_compacted
            && let Some(key) = &self.default_key
            && record.key.as_deref() == Some(key.as_bytes())
        {
            self.default_key_count += 1;
            if self.default_key_count == 2 {
                output::print_warning(&format!(
                    "{} is compacted, so it keeps only the last record with the key {key}",
                    self.topic
                ));
            }
        }
    }
}
