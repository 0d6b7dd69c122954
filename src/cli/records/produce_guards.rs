//! The checks with which `produce` refuses a valid record: it is text for a topic with a schema, or
//! older than the topic's retention.
//!
//! Not here: the rules, which `sql` and `copy` share (`kafkarium_schemas::PlainTextGuard`,
//! `kafkarium_tasks::retention_guard`).

use kafkarium_client::producer::OutgoingRecord;
use kafkarium_net::wall_ms;
use kafkarium_schemas::{KeyOrValue, PlainTextGuard};
use kafkarium_tasks::jobs::explain_refused_text;
use kafkarium_tasks::retention_guard::RetentionGuard;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The guards of one `produce`. The default refuses nothing.
#[derive(Debug, Clone, Default)]
pub(crate) struct RecordGuards {
    text: Option<Arc<PlainTextGuard>>,
    retention: Option<RetentionGuard>,
    /// Ages count from this time, in milliseconds since 1970. So no record becomes too old while it
    /// waits for its turn.
    started_ms: i64,
    /// Clones share it, because the thread that reads a table has one.
    has_refused: Arc<AtomicBool>,
}

impl RecordGuards {
    pub(super) fn new(
        text: Option<PlainTextGuard>,
        retention: Option<RetentionGuard>,
    ) -> RecordGuards {
        RecordGuards {
            text: text.map(Arc::new),
            retention,
            started_ms: wall_ms(),
            has_refused: Arc::default(),
        }
    }

    /// Whether a record for a topic can be refused, if no schema encodes these of its parts. May
    /// wait for the registry.
    pub(super) fn may_refuse(
        &self,
        topic: &str,
        mut plain: impl Iterator<Item = KeyOrValue>,
    ) -> bool {
        self.retention.is_some()
            || self.text.as_ref().is_some_and(|text| plain.any(|part| text.may_refuse(topic, part)))
    }

    /// Whether a record was refused.
    pub(super) fn has_refused(&self) -> bool {
        self.has_refused.load(Ordering::Relaxed)
    }

    /// Fails if a key or value that no schema has encoded is text for a topic with a schema.
    pub(super) fn check_text(
        &self,
        topic: &str,
        part: KeyOrValue,
        record: &OutgoingRecord,
    ) -> Result<(), String> {
        let Some(guard) = &self.text else { return Ok(()) };
        let bytes = if part == KeyOrValue::Key { &record.key } else { &record.value };
        guard
            .check(topic, part, bytes.as_deref(), &record.headers)
            .map_err(|refusal| self.refuse(explain_refused_text(&refusal)))
    }

    /// Fails if a record is older than the retention.
    pub(super) fn check_timestamp(&self, record: &OutgoingRecord) -> Result<(), String> {
        let Some(guard) = &self.retention else { return Ok(()) };
        let at = record.timestamp_ms;
        guard.check(at, self.started_ms).map_err(|reason| {
            self.refuse(match seconds_hint(at) {
                Some(hint) => format!("{reason}. {hint}"),
                None => reason,
            })
        })
    }

    fn refuse(&self, reason: String) -> String {
        self.has_refused.store(true, Ordering::Relaxed);
        reason
    }
}

/// The advice for a timestamp that looks like seconds since 1970: as milliseconds it is in the
/// first months of that year, as seconds between 2001 and 2286.
pub(super) fn seconds_hint(timestamp_ms: i64) -> Option<String> {
    (1_000_000_000..10_000_000_000).contains(&timestamp_ms).then(|| {
        format!("If it is in seconds, write {timestamp_ms}000: a timestamp has milliseconds")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_timestamp_of_ten_digits_looks_like_seconds() {
        let hinted = [1_767_225_600, 1_767_225_600_000, 5].map(|at| seconds_hint(at).is_some());
        assert_eq!(hinted, [true, false, false]);
    }
}
