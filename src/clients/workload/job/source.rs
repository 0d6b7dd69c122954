//! Where the records of a [`ProduceJob`](super::ProduceJob) come from, and the records that the
//! options of `produce` describe.

use bytes::Bytes;
use kafkarium_client::producer::OutgoingRecord;
use kafkarium_command::values::KeyValueArg;
use kafkarium_command::{Entrance, NULL_ESCAPE, ProduceRecordsCommandArgs, decode_byte_escapes};

/// The result of [`RecordSource::next_record`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NextRecord {
    Ready(OutgoingRecord),
    /// More input may arrive.
    Pending,
    End,
}

/// The records of a job that writes.
pub trait RecordSource {
    /// Takes the next record, without blocking. `wall_ms` is the time of a record without a
    /// timestamp, in milliseconds since 1970.
    ///
    /// # Errors
    /// Why the next record is invalid. The job then takes no more.
    fn next_record(&mut self, wall_ms: i64) -> Result<NextRecord, String>;

    /// How many records it has in all, if that is known at the start.
    fn total(&self) -> Option<u64>;

    /// Whether it continues until it is stopped, so that stopping it leaves no work undone.
    fn is_endless(&self) -> bool {
        false
    }
}

/// The key, value, headers and partition that the options of `produce` give to each record.
#[derive(Debug, Clone, Default)]
pub struct RecordTemplate {
    key: Option<String>,
    /// `None` for tombstones.
    value: Option<String>,
    /// The size of a value in bytes, and the byte that fills it.
    padding: Option<(usize, u8)>,
    headers: Vec<(String, Option<Bytes>)>,
    partition: Option<i32>,
    has_escapes: bool,
    first_number: u64,
}

impl RecordTemplate {
    /// The template of a command, with the defaults of its entrance.
    pub fn new(produce: &ProduceRecordsCommandArgs, entrance: Entrance) -> RecordTemplate {
        let options = &produce.records;
        let defaults = entrance.defaults();
        let (sized_value, filler) = defaults.sized_value;
        let value = match &options.value {
            Some(value) => Some(value.as_str()),
            None if options.tombstone => None,
            None if options.size.is_some() => Some(sized_value),
            None => Some("record %n"),
        };

        let header = |KeyValueArg { key, value }: &KeyValueArg| {
            let is_null = produce.escapes && value == NULL_ESCAPE;
            let name =
                String::from_utf8_lossy(&to_bytes(key.clone(), produce.escapes)).into_owned();
            (name, (!is_null).then(|| to_bytes(value.clone(), produce.escapes).into()))
        };

        RecordTemplate {
            key: options.key.clone(),
            value: value.map(str::to_owned),
            padding: options
                .size
                .map(|size| (usize::try_from(size.0).unwrap_or(usize::MAX), filler)),
            headers: options.header.iter().map(header).collect(),
            partition: options.partition,
            has_escapes: produce.escapes,
            first_number: defaults.first_record_number,
        }
    }

    /// The record at `index`, from 0, without a value.
    pub fn without_value(&self, index: u64, timestamp_ms: i64) -> OutgoingRecord {
        OutgoingRecord {
            partition: self.partition,
            key: self.key.as_ref().map(|key| self.expand(key, index).into()),
            value: None,
            headers: self.headers.clone(),
            timestamp_ms,
        }
    }

    /// The record at `index`, from 0.
    pub fn generate(&self, index: u64, timestamp_ms: i64) -> OutgoingRecord {
        let mut record = self.without_value(index, timestamp_ms);
        if let Some(value) = &self.value {
            let mut value = self.expand(value, index);
            if let Some((size, filler)) = self.padding {
                value.resize(size, filler);
            }
            record.value = Some(value.into());
        }
        record
    }

    fn expand(&self, text: &str, index: u64) -> Vec<u8> {
        to_bytes(text.replace("%n", &(self.first_number + index).to_string()), self.has_escapes)
    }
}

fn to_bytes(text: String, has_escapes: bool) -> Vec<u8> {
    if has_escapes { decode_byte_escapes(&text) } else { text.into_bytes() }
}

/// The records that `produce` generates.
#[derive(Debug, Clone)]
pub struct GeneratedRecords {
    template: RecordTemplate,
    /// `None`: there is no end.
    count: Option<u64>,
    taken: u64,
}

impl GeneratedRecords {
    /// The records of a command, with the defaults of its entrance.
    pub fn new(produce: &ProduceRecordsCommandArgs, entrance: Entrance) -> GeneratedRecords {
        let default_count = if produce.records.rate.is_some() { None } else { Some(1) };
        let count = produce.records.count.or(default_count);
        GeneratedRecords { template: RecordTemplate::new(produce, entrance), count, taken: 0 }
    }

    /// The value of `%n` in the next record.
    pub fn next_number(&self) -> u64 {
        self.template.first_number + self.taken
    }
}

impl RecordSource for GeneratedRecords {
    fn next_record(&mut self, wall_ms: i64) -> Result<NextRecord, String> {
        if self.count == Some(self.taken) {
            return Ok(NextRecord::End);
        }
        let record = self.template.generate(self.taken, wall_ms);
        self.taken += 1;
        Ok(NextRecord::Ready(record))
    }

    fn total(&self) -> Option<u64> {
        self.count
    }

    fn is_endless(&self) -> bool {
        self.count.is_none()
    }
}
