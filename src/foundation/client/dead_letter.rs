//! Dead letters: the original topic of a record that an application could not process, and which
//! records were already sent back.
//!
//! The application stores the original topic and the error in headers. Each framework has its own
//! names, and Spring Kafka writes numbers as big-endian integers.
//!
//! Not here: reading and sending the records.

use kafkarium_protocol::records::Record;

/// How a framework names the headers that it adds.
struct DeadLetterHeaderNames {
    topic: &'static str,
    partition: &'static str,
    /// Every header with this prefix is about the error.
    prefixes: &'static [&'static str],
}

/// In this order: Kafka Connect (and Debezium, which runs in it), Kafka Streams (KIP-1034), Spring
/// Kafka's retry topics and its others, Quarkus (SmallRye), Spring Cloud Stream and many consumers'
/// own. Retry topics come before the others: they name the first topic of all.
const FRAMEWORK_HEADERS: [DeadLetterHeaderNames; 6] = [
    DeadLetterHeaderNames {
        topic: "__connect.errors.topic",
        partition: "__connect.errors.partition",
        prefixes: &["__connect.errors."],
    },
    DeadLetterHeaderNames {
        topic: "__streams.errors.topic",
        partition: "__streams.errors.partition",
        prefixes: &["__streams.errors."],
    },
    DeadLetterHeaderNames {
        topic: "kafka_original-topic",
        partition: "kafka_original-partition",
        prefixes: &[
            "kafka_original-",
            "kafka_exception-",
            "kafka_key-exception-",
            "springDeserializerException",
        ],
    },
    DeadLetterHeaderNames {
        topic: "kafka_dlt-original-topic",
        partition: "kafka_dlt-original-partition",
        prefixes: &["kafka_dlt-", "retry_topic-"],
    },
    DeadLetterHeaderNames {
        topic: "dead-letter-topic",
        partition: "dead-letter-partition",
        prefixes: &["dead-letter-"],
    },
    DeadLetterHeaderNames {
        topic: "x-original-topic",
        partition: "x-original-partition",
        prefixes: &["x-original-", "x-exception-", "x-error"],
    },
];

/// The origin of a record in a dead letter topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeadLetterOrigin {
    pub topic: String,
    /// The partition, if known.
    pub partition: Option<i32>,
}

impl DeadLetterOrigin {
    /// The origin in a record's headers. The first match counts, because it was there before a
    /// later failure.
    pub fn from_headers<'a>(
        headers: impl Iterator<Item = (&'a str, &'a [u8])> + Clone,
    ) -> Option<DeadLetterOrigin> {
        let find =
            |name: &str| headers.clone().find(|(known, _)| *known == name).map(|(_, value)| value);
        let (names, topic) =
            FRAMEWORK_HEADERS.iter().find_map(|names| Some((names, find(names.topic)?)))?;
        let topic = std::str::from_utf8(topic).ok().filter(|topic| !topic.is_empty())?;
        Some(DeadLetterOrigin {
            topic: topic.to_owned(),
            partition: find(names.partition).and_then(parse_partition),
        })
    }

    /// The origin of a record.
    pub fn from_record(record: &Record) -> Option<DeadLetterOrigin> {
        DeadLetterOrigin::from_headers(
            record
                .headers
                .iter()
                .map(|(name, value)| (name.as_str(), value.as_deref().unwrap_or_default())),
        )
    }
}

/// A partition, as digits or as an integer of four bytes.
fn parse_partition(value: &[u8]) -> Option<i32> {
    let digits = std::str::from_utf8(value).ok().and_then(|text| text.parse().ok());
    // No topic has so many partitions that the first byte is used, so four letters are not a
    // number.
    let integer =
        || value.try_into().ok().filter(|bytes: &[u8; 4]| bytes[0] == 0).map(i32::from_be_bytes);
    digits.or_else(integer).filter(|partition| *partition >= 0)
}

/// Whether a header is about the error, and was not in the original record.
pub fn is_error_header(name: &str) -> bool {
    FRAMEWORK_HEADERS.iter().flat_map(|names| names.prefixes).any(|prefix| name.starts_with(prefix))
}

/// The processed records of a partition, also if earlier ones are missing: an offset, and ranges
/// after it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ResentDeadLetterOffsets {
    /// All records before this offset are processed.
    pub before: i64,
    /// The first offset of each range, and the offset after it; in order, with a gap before each.
    ranges: Vec<(i64, i64)>,
}

impl ResentDeadLetterOffsets {
    /// Everything before an offset, and the ranges in commit metadata; `None` if the text is other
    /// metadata.
    pub fn new(before: i64, metadata: &str) -> Option<ResentDeadLetterOffsets> {
        let Some(metadata) = metadata.strip_prefix(METADATA_PREFIX) else {
            return metadata.is_empty().then(|| ResentDeadLetterOffsets::all_before(before));
        };
        let number = |text: &str| i64::from_str_radix(text, 16).ok().filter(|number| *number >= 0);
        let mut end = before;
        let mut ranges = Vec::new();
        for entry in metadata.split_whitespace() {
            let (gap, length) = entry.split_once(',')?;
            let first = end.checked_add(number(gap)?)?;
            end = first.checked_add(number(length)?)?;
            ranges.push((first, end));
        }
        Some(ResentDeadLetterOffsets { before, ranges })
    }

    fn all_before(before: i64) -> ResentDeadLetterOffsets {
        ResentDeadLetterOffsets { before, ranges: Vec::new() }
    }

    /// Whether the record at this offset was processed.
    pub fn contains(&self, offset: i64) -> bool {
        offset < self.before
            || self.ranges.iter().any(|(first, end)| (*first..*end).contains(&offset))
    }

    /// Adds a range of offsets that are processed or have no records.
    pub fn add_range(&mut self, first: i64, end: i64) {
        let mut first = first;
        let mut end = end;
        // Those that it touches become one with it.
        self.ranges.retain(|range| {
            let is_apart = range.1 < first || range.0 > end;
            if !is_apart {
                first = first.min(range.0);
                end = end.max(range.1);
            }
            is_apart
        });
        if first <= self.before {
            self.before = self.before.max(end);
        } else if first < end {
            let at = self.ranges.partition_point(|range| range.0 < first);
            self.ranges.insert(at, (first, end));
        }
    }

    /// The metadata for the committed offset, for [`ResentDeadLetterOffsets::new`].
    pub fn to_metadata(&self) -> String {
        if self.ranges.is_empty() {
            return String::new();
        }

        let mut metadata = METADATA_PREFIX.to_owned();
        let mut end = self.before;
        for &(first, next) in &self.ranges {
            metadata.push_str(&format!(" {:x},{:x}", first - end, next - first));
            end = next;
        }
        metadata
    }
}

/// The prefix of the commit metadata.
const METADATA_PREFIX: &str = "kafkarium-done-1";

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    fn origin(headers: &[(&str, &[u8])]) -> Option<(String, Option<i32>)> {
        DeadLetterOrigin::from_headers(headers.iter().copied())
            .map(|origin| (origin.topic, origin.partition))
    }

    #[test]
    fn the_origin_is_read_from_the_headers_of_every_framework() {
        let orders = |partition| Some(("orders".to_owned(), partition));
        type Headers<'a> = &'a [(&'a str, &'a [u8])];
        let cases: [(Headers<'_>, _); 10] = [
            (
                &[("__connect.errors.topic", b"orders"), ("__connect.errors.partition", b"12")],
                orders(Some(12)),
            ),
            (
                &[
                    ("kafka_dlt-original-partition", &[0, 0, 1, 3]),
                    ("kafka_dlt-original-topic", b"orders"),
                ],
                orders(Some(259)),
            ),
            (
                &[("__streams.errors.topic", b"orders"), ("__streams.errors.partition", b"3")],
                orders(Some(3)),
            ),
            (
                &[("kafka_original-topic", b"orders"), ("kafka_original-partition", &[0, 0, 0, 2])],
                orders(Some(2)),
            ),
            (
                &[
                    ("kafka_dlt-original-topic", b"orders-retry-1"),
                    ("kafka_original-topic", b"orders"),
                ],
                orders(None),
            ),
            (&[("dead-letter-topic", b"orders"), ("dead-letter-partition", b"0")], orders(Some(0))),
            (&[("x-original-topic", b"orders"), ("x-original-partition", b"many")], orders(None)),
            (
                &[("x-original-topic", b"orders"), ("x-original-topic", b"orders-retry")],
                orders(None),
            ),
            (&[("source", b"web")], None),
            (&[("__connect.errors.topic", b"")], None),
        ];
        for (headers, expected) in cases {
            assert_eq!(origin(headers), expected, "{headers:?}");
        }
        let headers = vec![("dead-letter-topic".to_owned(), Some(Bytes::from_static(b"orders")))];
        let record = Record { headers, ..Record::default() };
        assert_eq!(
            DeadLetterOrigin::from_record(&record).map(|origin| origin.topic),
            Some("orders".to_owned())
        );
    }

    #[test]
    fn original_headers_are_not_error_headers() {
        for name in [
            "__connect.errors.exception.stacktrace",
            "kafka_dlt-exception-fqcn",
            "x-exception-message",
            "x-error",
        ] {
            assert!(is_error_header(name), "{name}");
        }
        for name in ["source", "traceparent", "__TypeId__", "x-request-id", "kafka_correlationId"] {
            assert!(!is_error_header(name), "{name}");
        }
    }

    proptest! {
        /// Compares the ranges with a plain set.
        #[test]
        fn processed_offsets_are_tracked_in_any_order(
            before in 0..20_i64,
            ranges in proptest::collection::vec((0..80_i64, 0..6_i64), 0..20),
        ) {
            let mut done = ResentDeadLetterOffsets::all_before(before);
            let mut plain = (0..before).collect::<BTreeSet<i64>>();
            for (first, length) in ranges {
                done.add_range(first, first + length);
                plain.extend(first..first + length);
                let known: BTreeSet<i64> = (0..100).filter(|offset| done.contains(*offset)).collect();
                prop_assert_eq!(&known, &plain);
                prop_assert!(!done.contains(done.before), "the offset is the first that is not");
                prop_assert_eq!(ResentDeadLetterOffsets::new(done.before, &done.to_metadata()), Some(done.clone()));
            }
        }
    }

    #[test]
    fn foreign_commit_metadata_is_not_read() {
        for metadata in
            ["hello", "kafkarium-done-1 5", "kafkarium-done-1 x,1", "kafkarium-done-1 1,-1"]
        {
            assert_eq!(ResentDeadLetterOffsets::new(5, metadata), None, "{metadata}");
        }
    }
}
