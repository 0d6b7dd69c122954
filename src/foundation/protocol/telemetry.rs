//! The metrics that clients push to a broker (KIP-714): OTLP metrics in Protobuf, of which a few
//! are read.
//!
//! Invariants: invalid bytes cause an error, never a panic. The time is proportional to the
//! decompressed input. Beside that input, memory is used only for known metrics. Times become
//! microseconds and ratios millionths, because clients send floating-point numbers, and the engine
//! uses none.
//!
//! The fields are read by hand. The messages of `prost` would hold every metric of a push in
//! memory, and its reader of single fields is not a documented interface. Besides, the page in a
//! browser has this crate, and does not link `prost`.
//!
//! Not here: which metrics clients send, and how often (`engine/telemetry`).

use crate::compression::Compression;
use crate::varint::{self, VarintError};
use serde::{Deserialize, Serialize};

/// The prefix of all metric names.
const PREFIX: &str = "org.apache.kafka.";
/// The maximum decompressed size of a push, in bytes: a client has a few hundred metrics.
const MAX_DECOMPRESSED_BYTES: usize = 8 * 1024 * 1024;

/// The metrics of an application's client, as far as it has sent them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientMetrics {
    /// The average latency of a producer's requests, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request_latency_us: Option<u64>,
    /// The average time that a record waits in the producer, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue_time_us: Option<u64>,
    /// Records that a producer has sent again since its last push.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retries: Option<u64>,
    /// The longest time between two polls of a consumer, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub between_polls_us: Option<u64>,
    /// The share of time in which a consumer waits for records, in millionths: the rest is
    /// processing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub idle_ratio: Option<u64>,
    /// The average latency of a consumer's commits, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit_latency_us: Option<u64>,
}

/// A metric that is read: its name after [`PREFIX`], our units per unit of the metric, and its
/// field.
struct ClientMetricDef {
    name: &'static str,
    factor: f64,
    /// Whether it is a mean time. For an interval without measurements librdkafka reports 0, and
    /// Java's client no number.
    is_mean: bool,
    field: fn(&mut ClientMetrics) -> &mut Option<u64>,
}

const fn define_mean_metric(
    name: &'static str,
    field: fn(&mut ClientMetrics) -> &mut Option<u64>,
) -> ClientMetricDef {
    ClientMetricDef { name, factor: 1e3, is_mean: true, field }
}

const fn define_scaled_metric(
    name: &'static str,
    factor: f64,
    field: fn(&mut ClientMetrics) -> &mut Option<u64>,
) -> ClientMetricDef {
    ClientMetricDef { name, factor, is_mean: false, field }
}

const METRICS: [ClientMetricDef; 6] = [
    define_mean_metric("producer.request.latency.avg", |told| &mut told.request_latency_us),
    define_mean_metric("producer.record.queue.time.avg", |told| &mut told.queue_time_us),
    define_scaled_metric("producer.record.retry.total", 1.0, |told| &mut told.retries),
    define_scaled_metric("consumer.time.between.poll.max", 1e3, |told| &mut told.between_polls_us),
    define_scaled_metric("consumer.poll.idle.ratio.avg", 1e6, |told| &mut told.idle_ratio),
    define_mean_metric("consumer.coordinator.commit.latency.avg", |told| {
        &mut told.commit_latency_us
    }),
];

/// The names of the metrics that brokers request from clients.
pub fn requested_metric_names() -> impl Iterator<Item = String> {
    METRICS.iter().map(|def| format!("{PREFIX}{}", def.name))
}

/// Why a push cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("no metrics: {0}")]
pub struct ClientTelemetryDecodeError(String);

impl ClientMetrics {
    /// Reads a push with a compression codec.
    ///
    /// # Errors
    /// If the codec or Protobuf cannot decode it.
    pub fn decode(
        codec: Compression,
        compressed: &[u8],
    ) -> Result<ClientMetrics, ClientTelemetryDecodeError> {
        let plain = codec
            .decompress_up_to(compressed, MAX_DECOMPRESSED_BYTES)
            .map_err(|error| ClientTelemetryDecodeError(error.to_string()))?;

        let mut metrics = ClientMetrics::default();
        // MetricsData contains resources, these contain scopes, and these the metrics.
        for_each_message(&plain, 1, &mut |resource| {
            for_each_message(resource, 2, &mut |scope| {
                for_each_message(scope, 2, &mut |metric| metrics.add_metric(metric))
            })
        })?;
        Ok(metrics)
    }

    /// Reads a metric of OpenTelemetry, and keeps its newest value if it is one of [`METRICS`].
    fn add_metric(&mut self, metric: &[u8]) -> Result<(), ClientTelemetryDecodeError> {
        const NAME_FIELD: u64 = 1;
        const GAUGE_FIELD: u64 = 5;
        const SUM_FIELD: u64 = 7;

        let mut name = &[][..];
        let mut value = None;
        let mut fields = TelemetryProtobufReader(metric);
        while let Some((number, field)) = fields.next_field()? {
            match (number, field) {
                (NAME_FIELD, TelemetryProtobufFieldValue::Bytes(text)) => name = text,
                // Gauges and sums both have their points in field 1. The last point is the newest.
                (GAUGE_FIELD | SUM_FIELD, TelemetryProtobufFieldValue::Bytes(points)) => {
                    for_each_message(points, 1, &mut |point| {
                        value = data_point_value(point)?.or(value);
                        Ok(())
                    })?
                }
                _ => {}
            }
        }

        let name = name.strip_prefix(PREFIX.as_bytes()).unwrap_or_default();
        if let Some(value) = value
            && let Some(def) = METRICS.iter().find(|def| def.name.as_bytes() == name)
        {
            let scaled = value * def.factor;
            let is_measured = scaled > 0.0 || (scaled == 0.0 && !def.is_mean);
            if scaled.is_finite() && is_measured {
                *(def.field)(self) = Some(scaled as u64);
            }
        }
        Ok(())
    }

    /// For each metric the worse value of two clients of one application.
    #[must_use]
    pub fn worst_of(self, other: ClientMetrics) -> ClientMetrics {
        ClientMetrics {
            request_latency_us: self.request_latency_us.max(other.request_latency_us),
            queue_time_us: self.queue_time_us.max(other.queue_time_us),
            retries: self.retries.max(other.retries),
            between_polls_us: self.between_polls_us.max(other.between_polls_us),
            idle_ratio: self.idle_ratio.into_iter().chain(other.idle_ratio).min(),
            commit_latency_us: self.commit_latency_us.max(other.commit_latency_us),
        }
    }

    /// Adds an earlier push: mean times remain from the last interval that had any.
    #[must_use]
    pub fn with_previous_means(mut self, earlier: Option<ClientMetrics>) -> ClientMetrics {
        let mut earlier = earlier.unwrap_or_default();
        for def in METRICS.iter().filter(|def| def.is_mean) {
            let newest = (def.field)(&mut self);
            *newest = newest.or(*(def.field)(&mut earlier));
        }
        self
    }

    /// Whether it has no metric.
    pub fn is_empty(&self) -> bool {
        *self == ClientMetrics::default()
    }
}

/// The value of a data point: a double in field 4, or an integer in field 6.
fn data_point_value(point: &[u8]) -> Result<Option<f64>, ClientTelemetryDecodeError> {
    let mut value = None;
    let mut fields = TelemetryProtobufReader(point);
    while let Some((number, field)) = fields.next_field()? {
        match (number, field) {
            (4, TelemetryProtobufFieldValue::Fixed64(bits)) => value = Some(f64::from_bits(bits)),
            (6, TelemetryProtobufFieldValue::Fixed64(bits)) => {
                value = Some(bits.cast_signed() as f64)
            }
            _ => {}
        }
    }
    Ok(value)
}

/// Calls `visit` for every message in a repeated field.
fn for_each_message(
    message: &[u8],
    field_number: u64,
    visit: &mut dyn FnMut(&[u8]) -> Result<(), ClientTelemetryDecodeError>,
) -> Result<(), ClientTelemetryDecodeError> {
    let mut fields = TelemetryProtobufReader(message);
    while let Some((number, field)) = fields.next_field()? {
        if let TelemetryProtobufFieldValue::Bytes(inner) = field
            && number == field_number
        {
            visit(inner)?;
        }
    }
    Ok(())
}

enum TelemetryProtobufFieldValue<'a> {
    Bytes(&'a [u8]),
    Fixed64(u64),
    /// A type that is not read.
    Other,
}

/// The remaining fields of a message.
struct TelemetryProtobufReader<'a>(&'a [u8]);

impl<'a> TelemetryProtobufReader<'a> {
    fn next_field(
        &mut self,
    ) -> Result<Option<(u64, TelemetryProtobufFieldValue<'a>)>, ClientTelemetryDecodeError> {
        if self.0.is_empty() {
            return Ok(None);
        }

        // A tag has the wire type in its three lowest bits, and the field's number above them.
        let tag = self.read_varint()?;
        let field = match tag & 7 {
            0 => self.read_varint().map(|_| TelemetryProtobufFieldValue::Other)?,
            1 => TelemetryProtobufFieldValue::Fixed64(u64::from_le_bytes(
                *self.read_bytes(8)?.first_chunk().expect("eight bytes"),
            )),
            2 => {
                let length = usize::try_from(self.read_varint()?).unwrap_or(usize::MAX);
                TelemetryProtobufFieldValue::Bytes(self.read_bytes(length)?)
            }
            5 => self.read_bytes(4).map(|_| TelemetryProtobufFieldValue::Other)?,
            other => {
                return Err(ClientTelemetryDecodeError(format!("a field of wire type {other}")));
            }
        };
        Ok(Some((tag >> 3, field)))
    }

    fn read_bytes(&mut self, length: usize) -> Result<&'a [u8], ClientTelemetryDecodeError> {
        let (taken, rest) = self
            .0
            .split_at_checked(length)
            .ok_or_else(|| ClientTelemetryDecodeError("a field is cut off".to_owned()))?;
        self.0 = rest;
        Ok(taken)
    }

    fn read_varint(&mut self) -> Result<u64, ClientTelemetryDecodeError> {
        varint::take_u64(&mut self.0, varint::MAX_BYTES_64).map_err(|error| match error {
            VarintError::Truncated => ClientTelemetryDecodeError("a field is cut off".to_owned()),
            VarintError::TooLong => ClientTelemetryDecodeError("a number is too long".to_owned()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    fn varint(value: u64) -> Vec<u8> {
        let mut bytes = bytes::BytesMut::new();
        varint::put_u64(&mut bytes, value);
        bytes.to_vec()
    }

    fn message(number: u64, inner: &[u8]) -> Vec<u8> {
        [varint(number << 3 | 2), varint(inner.len() as u64), inner.to_vec()].concat()
    }

    /// A metric with a point, as Java's client writes gauges (5) and sums (7).
    fn metric(name: &str, kind: u64, value: Result<f64, i64>) -> Vec<u8> {
        let (number, bits) = match value {
            Ok(double) => (4, double.to_bits()),
            Err(integer) => (6, integer.cast_unsigned()),
        };
        let time = [varint(3 << 3 | 1), 7_u64.to_le_bytes().to_vec()].concat();
        let point = [time, varint(number << 3 | 1), bits.to_le_bytes().to_vec()].concat();
        let points = [message(1, &point), varint(2 << 3), varint(1)].concat();
        let metric =
            [message(1, name.as_bytes()), message(3, b"ms"), message(kind, &points)].concat();
        message(2, &metric)
    }

    fn push(metrics: &[Vec<u8>]) -> Bytes {
        let scope = [message(1, b""), metrics.concat()].concat();
        let resource = [message(1, b""), message(2, &scope)].concat();
        Bytes::from(message(1, &resource))
    }

    #[test]
    fn known_metrics_are_decoded_and_others_skipped() {
        let pushed = push(&[
            metric("org.apache.kafka.producer.request.latency.avg", 5, Ok(12.5)),
            metric("org.apache.kafka.producer.record.retry.total", 7, Ok(3.0)),
            metric("org.apache.kafka.consumer.time.between.poll.max", 5, Ok(6_200.0)),
            metric("org.apache.kafka.consumer.coordinator.commit.latency.avg", 5, Err(4)),
            metric("org.apache.kafka.consumer.poll.idle.ratio.avg", 5, Ok(f64::NAN)),
            metric("org.apache.kafka.consumer.speed", 5, Ok(1.0)),
        ]);
        let expected = ClientMetrics {
            request_latency_us: Some(12_500),
            retries: Some(3),
            between_polls_us: Some(6_200_000),
            commit_latency_us: Some(4_000),
            ..ClientMetrics::default()
        };
        for &codec in Compression::ALL {
            let compressed = codec.compress(pushed.clone()).expect("packed");
            assert_eq!(ClientMetrics::decode(codec, &compressed), Ok(expected), "{codec:?}");
        }
        assert!(ClientMetrics::decode(Compression::Gzip, &pushed).is_err());
        assert_eq!(ClientMetrics::decode(Compression::None, &[]), Ok(ClientMetrics::default()));
    }

    #[test]
    fn a_latency_stays_through_intervals_without_requests() {
        let commits = |latency| {
            push(&[metric("org.apache.kafka.consumer.coordinator.commit.latency.avg", 5, latency)])
        };
        let read =
            |pushed: &Bytes| ClientMetrics::decode(Compression::None, pushed).expect("metrics");
        let busy = read(&commits(Ok(1.5)));
        for idle in [Ok(0.0), Err(0), Ok(f64::NAN)] {
            let idle = read(&commits(idle));
            assert_eq!(
                (idle, idle.with_previous_means(Some(busy))),
                (ClientMetrics::default(), busy)
            );
        }
        assert_eq!(
            read(&commits(Ok(2.0))).with_previous_means(Some(busy)).commit_latency_us,
            Some(2_000)
        );
    }

    #[test]
    fn malformed_bytes_never_panic() {
        let valid = push(&[metric("org.apache.kafka.producer.request.latency.avg", 5, Ok(1.0))]);
        for length in 1..valid.len() {
            assert!(
                ClientMetrics::decode(Compression::None, &valid[..length]).is_err(),
                "cut off after {length}"
            );
        }
        let mut noise = 0x9E37_79B9_7F4A_7C15_u64;
        for _ in 0..5_000 {
            let mut bytes = valid.to_vec();
            for _ in 0..4 {
                noise = noise.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                let index = (noise >> 33) as usize % bytes.len();
                bytes[index] = (noise >> 20) as u8;
            }
            let _ = ClientMetrics::decode(Compression::None, &bytes);
        }
        assert!(ClientMetrics::decode(Compression::None, &[0xFF; 32]).is_err());
        assert!(
            ClientMetrics::decode(
                Compression::None,
                b"\x0A\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\x01"
            )
            .is_err()
        );
    }
}
