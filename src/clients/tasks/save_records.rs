//! Writes the records that the console has selected to a file, in a format of `consume`.
//!
//! Invariants: an existing file is never overwritten. A file that would lack records is removed,
//! unless the cluster has deleted them.

use super::filtering::to_filtered_record;
use super::tail::{POLL_TIMEOUT, STEP_ITEMS};
use crate::WorkloadTasks;
use bytes::Bytes;
use kafkarium_base::format::format_counted_noun;
use kafkarium_client::consumer::{ConsumerRecord, ReadGap, ReadGaps};
use kafkarium_command::DisplayRecord;
use kafkarium_net::TcpClientDriver;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_schemas::{KeyOrValue, TopicSchemas, wire};
use kafkarium_view::{CONSOLE_CLIENT_ID, RecordFileFormat, SaveRecordsRequest, TailTopicState};
use kafkarium_workload::scan::client::TopicScanClient;
use kafkarium_workload::scan::{ScanItem, TopicScan};
use kafkarium_workload::stall::StallTimedReader;
use serde_json::{Value, json};
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;

/// The work of saving records, which blocks its thread.
pub(crate) struct RecordSaver {
    runtime: Handle,
    config: ConnectionConfig,
    schemas: Option<Arc<TopicSchemas>>,
    request: SaveRecordsRequest,
}

impl RecordSaver {
    pub(crate) fn new(workload: &WorkloadTasks, request: &SaveRecordsRequest) -> RecordSaver {
        RecordSaver {
            runtime: workload.runtime.clone(),
            config: workload.connection_config(CONSOLE_CLIENT_ID),
            schemas: workload.schemas(),
            request: request.clone(),
        }
    }

    /// Writes the file, and returns a sentence about it.
    ///
    /// # Errors
    /// If the file exists or cannot be written, a partition cannot be read, or has a gap.
    pub(crate) fn run(&self) -> Result<String, String> {
        let path = &self.request.path;
        let file = File::create_new(path).map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => {
                format!("{} exists: choose another name", path.display())
            }
            _ => format!("Cannot write {}: {error}", path.display()),
        })?;

        let mut gaps = ReadGaps::default();
        match self.write_all(&mut BufWriter::new(file), &mut gaps) {
            Ok(count) => {
                let records = format_counted_noun(count, "record");
                match gaps.to_text() {
                    None => Ok(format!("Saved {records} to {}", path.display())),
                    Some(gaps) => Err(format!("{} has only {records}: {gaps}", path.display())),
                }
            }
            Err(error) => {
                drop(std::fs::remove_file(path));
                Err(format!("{} was not saved: {error}", path.display()))
            }
        }
    }

    /// Scans the topic, writes the matching records to `out`, and returns their number. It fails if
    /// the scan stalls.
    fn write_all(&self, out: &mut impl Write, gaps: &mut ReadGaps) -> io::Result<usize> {
        let records = &self.request.records;
        let mut driver = self.runtime.block_on(async {
            let config = self.config.clone().with_current_broker_first(&records.topic).await;
            let client = TopicScanClient::new(TopicScan::bounded(records));
            TcpClientDriver::from_config(StallTimedReader::new(client), config)
        });

        let mut count = 0;
        let mut topic_id = None;
        loop {
            let items = driver.client.reader.scan.take(STEP_ITEMS);
            let has_more = !items.is_empty();
            for item in items {
                let ScanItem::Record(read, transaction) = item else { continue };
                let text = to_filtered_record(&read, &records.query, self.schemas.as_deref())
                    .map_err(io::Error::other)?;
                if records.matches(&DisplayRecord { transaction, ..text }) {
                    self.write_record(read, out)?;
                    count += 1;
                }
            }

            gaps.extend(driver.client.reader.scan.take_gaps());
            let status = driver.client.reader.take_status();
            if let TailTopicState::Exists(id) = status.topic
                && *topic_id.get_or_insert(id) != id
            {
                let gap = ReadGap::TopicRecreated(records.topic.clone());
                return Err(io::Error::other(gap.to_string()));
            }
            if status.problem.is_empty() && status.left == Some(0) {
                return out.flush().map(|()| count);
            }

            if let Some(error) = driver.other_cluster_error() {
                return Err(io::Error::other(error.clone()));
            }
            let now_ms = driver.now_ms();
            if let Err(cause) = driver.client.check(now_ms, has_more) {
                let has_problem = cause.code().is_none() && !status.problem.is_empty();
                let reason = if has_problem { status.problem } else { cause.to_text() };
                return Err(io::Error::other(reason));
            }
            self.runtime.block_on(driver.step(if has_more {
                Duration::ZERO
            } else {
                POLL_TIMEOUT
            }));
        }
    }

    fn write_record(&self, mut read: ConsumerRecord, out: &mut impl Write) -> io::Result<()> {
        let schemas = self.schemas.as_deref();
        match self.request.format {
            RecordFileFormat::Json => {
                serde_json::to_writer(&mut *out, &record_to_json(&read, schemas))?
            }
            RecordFileFormat::Text => {
                if let Some(schemas) = schemas {
                    schemas.decode_in_place(&mut read);
                }
                out.write_all(read.record.value.as_deref().unwrap_or_default())?;
            }
        }
        out.write_all(b"\n")
    }
}

/// A record as a JSON object. With `schemas` key and value are decoded; bytes that do not fit stay,
/// with the reason beside them.
pub fn record_to_json(record: &ConsumerRecord, schemas: Option<&TopicSchemas>) -> Value {
    let mut object = json!({
        "topic": record.partition.topic, "partition": record.partition.partition, "offset": record.record.offset,
        "timestamp": record.record.timestamp, "leader_epoch": record.leader_epoch,
    });

    for (part, bytes) in
        [(KeyOrValue::Key, &record.record.key), (KeyOrValue::Value, &record.record.value)]
    {
        let name = part.name();
        let bytes = bytes.as_deref();
        let id_header = wire::id_header(&record.record.headers, part);
        let text = match schemas.zip(bytes).and_then(|(schemas, bytes)| {
            schemas.decode(&record.partition.topic, part, bytes, id_header)
        }) {
            Some(Ok(text)) => Some(json!(text)),
            Some(Err(reason)) => {
                object[format!("{name}_error")] = json!(reason);
                None
            }
            None => bytes.map(std::str::from_utf8).transpose().ok().map(|text| json!(text)),
        };
        match text {
            Some(text) => object[name] = text,
            None => object[format!("{name}_hex")] = json!(hex::encode(bytes.unwrap_or_default())),
        }
    }

    if !record.record.headers.is_empty() {
        object["headers"] = record.record.headers.iter().map(header_to_json).collect();
    }
    object
}

fn header_to_json((name, value): &(String, Option<Bytes>)) -> Value {
    match value.as_deref().map(std::str::from_utf8) {
        None => json!([name, null]),
        Some(Ok(text)) => json!([name, text]),
        Some(Err(_)) => {
            json!([name, {"hex": hex::encode(value.as_deref().unwrap_or_default())}])
        }
    }
}
