//! Applies a filter to records that have schemas: for `consume`, `copy`, `resend` and the console.
//!
//! Invariant: a failure of the schema registry never decides whether a record matches. Only the
//! parts that a filter reads are decoded, so a condition on a header needs no registry.

use kafkarium_client::consumer::ConsumerRecord;
use kafkarium_command::DisplayRecord;
use kafkarium_command::record_filter::{RecordFilter, UnseenFields};
use kafkarium_schemas::cache::RegistryError;
use kafkarium_schemas::{KeyOrValue, TopicSchemas};
use kafkarium_workload::to_display_record;
use parking_lot::Mutex;
use std::sync::Arc;

/// Those of a record's key and value that a filter reads.
pub(crate) fn filtered_parts(filter: &RecordFilter) -> &'static [KeyOrValue] {
    match (filter.reads_key(), filter.reads_value()) {
        (true, true) => &KeyOrValue::BOTH,
        (true, false) => &[KeyOrValue::Key],
        (false, true) => &[KeyOrValue::Value],
        (false, false) => &[],
    }
}

/// The text of a record to which a filter is applied. May wait for the registry.
///
/// # Errors
/// If the registry does not return a schema that the filter needs.
pub fn to_filtered_record(
    read: &ConsumerRecord,
    filter: &RecordFilter,
    schemas: Option<&TopicSchemas>,
) -> Result<DisplayRecord, RegistryError> {
    let Some(schemas) = schemas else { return Ok(to_display_record(read)) };
    let parts = filtered_parts(filter);
    schemas.require_schemas(read, parts)?;

    let mut decoded = read.clone();
    schemas.decode_parts_in_place(&mut decoded, parts);
    Ok(to_display_record(&decoded))
}

/// Selects the records of a transfer, which stay as they are. The default selects all.
#[derive(Debug, Default)]
pub struct RecordSelector {
    filter: RecordFilter,
    schemas: Option<Arc<TopicSchemas>>,
    /// `None` before the first record.
    unseen_fields: Mutex<Option<UnseenFields>>,
}

impl RecordSelector {
    /// A selector for records with these schemas.
    pub fn new(filter: RecordFilter, schemas: Option<Arc<TopicSchemas>>) -> RecordSelector {
        RecordSelector { filter, schemas, unseen_fields: Mutex::default() }
    }

    pub(crate) fn is_match_all(&self) -> bool {
        self.filter.is_match_all()
    }

    /// Whether a record matches. May wait for the registry.
    ///
    /// # Errors
    /// If the registry does not return a schema that the filter needs.
    pub(crate) fn matches(&self, read: &ConsumerRecord) -> Result<bool, RegistryError> {
        let text = to_filtered_record(read, &self.filter, self.schemas.as_deref())?;
        self.unseen_fields.lock().get_or_insert_with(|| self.filter.unseen_fields()).observe(&text);
        Ok(self.filter.matches(&text))
    }

    /// The sentence about a field of the filter that none of the records so far has.
    pub fn unseen_field_warning(&self) -> Option<String> {
        self.unseen_fields.lock().as_ref()?.warning()
    }
}
