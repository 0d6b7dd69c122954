//! `POST /produce` and `POST /consume`: write and read records without a Kafka client, for the test
//! kits.
//!
//! Invariant: bytes travel as base64, so every record keeps its bytes.
//!
//! Not here: the clients and their limits (`workload`).

use super::command::{read_json, run_blocking};
use super::request::{HttpError, HttpErrorBody};
use super::state::{HandlerResult, SharedApiState};
use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use base64::prelude::{BASE64_STANDARD, Engine};
use kafkarium_command::{DisplayRecord, RawRecordFields};
use kafkarium_view::record_access::{
    RecordAccessError, RecordPosition, RecordQuery, RecordToProduce,
};
use serde::{Deserialize, Deserializer, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

/// The largest request in bytes.
const BODY_BYTES_MAX: usize = 16 << 20;
const DEFAULT_TIMEOUT_MS: u64 = 10_000;

/// Records to write to a topic.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct ProduceRequest {
    topic: String,
    /// Up to 100,000.
    records: Vec<NewRecord>,
}

/// A record to write.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewRecord {
    /// Default: no key.
    key_base64: Option<String>,
    /// Default: a tombstone.
    value_base64: Option<String>,
    headers: Option<Vec<NewRecordHeader>>,
    /// Default: by key, as Kafka's Java client chooses; without a key in turn.
    partition: Option<i32>,
    /// Milliseconds since 1970 UTC. Default: now.
    timestamp_ms: Option<i64>,
}

/// A header to write. Without a value it is null.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewRecordHeader {
    key: String,
    /// As text.
    value: Option<String>,
    /// As bytes, which override the text. `null` is a null header, as in a record that was read.
    #[serde(default, deserialize_with = "deserialize_present")]
    #[schema(value_type = Option<String>)]
    value_base64: Option<Option<String>>,
}

/// Distinguishes a field that is `null` from a missing one.
fn deserialize_present<'de, D: Deserializer<'de>>(
    field: D,
) -> Result<Option<Option<String>>, D::Error> {
    Option::deserialize(field).map(Some)
}

/// A header that was read.
#[derive(Serialize, ToSchema)]
struct RecordHeader {
    key: String,
    /// As text: `\xNN` for bytes that are not UTF-8, and empty for null.
    value: String,
    /// The bytes in the log; `None` for null.
    value_base64: Option<String>,
}

/// Selects committed records of a topic, from its start.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct ConsumeRequest {
    topic: String,
    /// A filter as for `consume --where`: `value.total > 100`. Default: every record.
    #[serde(rename = "where")]
    condition: Option<String>,
    /// Wait until at least so many records match, up to 100,000. Default: read to the present end.
    count: Option<usize>,
    /// The timeout in milliseconds, up to an hour. Default: 10,000.
    within_ms: Option<u64>,
}

/// A record that was read.
#[derive(Serialize, ToSchema)]
pub(super) struct ConsumedRecord {
    partition: i32,
    offset: i64,
    /// Milliseconds since 1970 UTC.
    timestamp_ms: i64,
    /// As text: JSON if it has a schema of the cluster's registry, and `\xNN` for bytes that are
    /// not UTF-8.
    key: Option<String>,
    /// As text, like the key; `None` for a tombstone.
    value: Option<String>,
    /// The bytes in the log.
    key_base64: Option<String>,
    /// The bytes in the log.
    value_base64: Option<String>,
    headers: Vec<RecordHeader>,
}

impl TryFrom<NewRecord> for RecordToProduce {
    type Error = HttpError;

    fn try_from(record: NewRecord) -> Result<RecordToProduce, HttpError> {
        let invalid = |reason: String| HttpError(StatusCode::BAD_REQUEST, reason);
        let decode = |name: &str, text: Option<String>| {
            let bytes = text.map(|text| BASE64_STANDARD.decode(text)).transpose();
            bytes.map_err(|error| invalid(format!("`{name}` is not base64: {error}")))
        };

        let headers =
            record.headers.into_iter().flatten().map(|header| match header.value_base64 {
                Some(bytes) => Ok((header.key, decode("value_base64", bytes)?)),
                None => Ok((header.key, header.value.map(String::into_bytes))),
            });
        let fields = RawRecordFields {
            key: decode("key_base64", record.key_base64)?,
            value: decode("value_base64", record.value_base64)?,
            headers: headers.collect::<Result<_, HttpError>>()?,
        };

        Ok(RecordToProduce {
            fields,
            partition: record.partition,
            timestamp_ms: record.timestamp_ms,
        })
    }
}

impl From<DisplayRecord> for ConsumedRecord {
    fn from(record: DisplayRecord) -> ConsumedRecord {
        let original = record.original_bytes();
        let to_header = |((key, value), (_, bytes)): (_, (_, Option<Vec<u8>>))| RecordHeader {
            key,
            value,
            value_base64: bytes.map(|bytes| BASE64_STANDARD.encode(bytes)),
        };

        ConsumedRecord {
            partition: record.partition,
            offset: record.offset,
            timestamp_ms: record.timestamp_ms,
            key: record.key,
            value: record.value,
            key_base64: original.key.map(|bytes| BASE64_STANDARD.encode(bytes)),
            value_base64: original.value.map(|bytes| BASE64_STANDARD.encode(bytes)),
            headers: record.headers.into_iter().zip(original.headers).map(to_header).collect(),
        }
    }
}

impl From<RecordAccessError> for HttpError {
    fn from(error: RecordAccessError) -> HttpError {
        let status = match error {
            RecordAccessError::Unsupported => StatusCode::NOT_IMPLEMENTED,
            RecordAccessError::Refused(_) => StatusCode::BAD_REQUEST,
            RecordAccessError::TimedOut(_) => StatusCode::GATEWAY_TIMEOUT,
        };
        HttpError(status, error.to_string())
    }
}

/// Writes records to a topic, and answers with their offsets when all are acknowledged.
#[utoipa::path(post, path = "/produce", operation_id = "produce", request_body = ProduceRequest, responses(
    (status = 200, description = "The position of each record, in the order of the request", body = [RecordPosition]),
    (status = "4XX", description = "The request is invalid, or a broker rejected a record", body = HttpErrorBody),
    (status = 501, description = "The cluster is simulated or attached", body = HttpErrorBody),
    (status = 503, description = "Too many commands are running", body = HttpErrorBody),
    (status = 504, description = "A record was not acknowledged within 30 seconds", body = HttpErrorBody),
))]
pub(super) async fn post_produce(
    State(service): SharedApiState,
    request: Request,
) -> HandlerResult<Json<Vec<RecordPosition>>> {
    let ProduceRequest { topic, records } =
        read_json(request, BODY_BYTES_MAX, r#"{"topic": "…", "records": […]}"#).await?;
    let records = records.into_iter().map(RecordToProduce::try_from).collect::<Result<_, _>>()?;
    Ok(Json(run_blocking(&service, move |api| api.produce_records(&topic, records)).await??))
}

/// Reads the committed records of a topic, or waits for records that match.
#[utoipa::path(post, path = "/consume", operation_id = "consume", request_body = ConsumeRequest, responses(
    (status = 200, description = "All records that match, ordered by partition and offset", body = [ConsumedRecord]),
    (status = "4XX", description = "The request is invalid, or too many records match", body = HttpErrorBody),
    (status = 501, description = "The cluster is simulated or attached", body = HttpErrorBody),
    (status = 503, description = "Too many commands are running", body = HttpErrorBody),
    (status = 504, description = "The time is over", body = HttpErrorBody),
))]
pub(super) async fn post_consume(
    State(service): SharedApiState,
    request: Request,
) -> HandlerResult<Json<Vec<ConsumedRecord>>> {
    let ConsumeRequest { topic, condition, count, within_ms } =
        read_json(request, BODY_BYTES_MAX, r#"{"topic": "…"}"#).await?;
    let timeout = Duration::from_millis(within_ms.unwrap_or(DEFAULT_TIMEOUT_MS));
    let query = RecordQuery {
        topic,
        condition: condition.unwrap_or_default(),
        count: count.unwrap_or(0),
        timeout,
    };

    let records = run_blocking(&service, move |api| api.consume_records(query)).await??;
    Ok(Json(records.into_iter().map(ConsumedRecord::from).collect()))
}
