//! Tests which batches of clients are accepted or corrected, and that no unreadable one is
//! accepted.

use super::*;
use crate::log::testing::{NOW_MS, TestLog, batch_at_times, plain_batch};
use crate::testing::proptest_config;
use bytes::Bytes;
use kafka_protocol::records::{Compression as Codec, RecordBatchDecoder};
use kafkarium_protocol::records::{BatchBuilder, decode};
use proptest::prelude::*;

/// A batch with a header that no builder creates, and a valid CRC.
fn edit_header(batch: &Batch, edit: impl FnOnce(&mut BatchHeader)) -> Batch {
    let mut header = batch.header;
    edit(&mut header);
    Batch::from_parts(header, batch.body().clone())
}

/// Three different kinds of records.
fn varied_batch(codec: Compression) -> Batch {
    let mut builder = BatchBuilder::new().with_producer(4, 0, 0).with_compression(codec);
    builder.push(
        NOW_MS,
        Some(b"key"),
        Some(&[7; 70]),
        &[("name".to_owned(), Some(Bytes::from_static(b"x")))],
    );
    builder.push(NOW_MS - 500, None, None, &[]);
    builder.push(
        NOW_MS + 9,
        Some(b""),
        Some(b"value"),
        &[("a".to_owned(), None), ("b".to_owned(), None)],
    );
    builder.build().expect("a batch")
}

fn unvalidated_config() -> TopicConfig {
    TopicConfig { validates_compressed_records: false, ..TopicConfig::default() }
}

#[test]
fn the_header_gets_the_largest_timestamp_of_the_records() {
    for &codec in Compression::ALL {
        for (times, largest) in
            [(vec![-1, -1], -1), (vec![NOW_MS, NOW_MS + 7, NOW_MS - 7], NOW_MS + 7), (vec![-5], -1)]
        {
            let mut builder = BatchBuilder::new().with_compression(codec);
            times.iter().for_each(|time| builder.push(*time, None, Some(b"v"), &[]));
            let sent =
                edit_header(&builder.build().expect("a batch"), |header| header.max_timestamp = 0);
            let mut fixture = TestLog::new();
            fixture.append(0, sent.clone()).expect("appended");
            let stored = &fixture.batches()[0];
            assert_eq!(
                (stored.header.max_timestamp, stored.crc_is_valid()),
                (largest, true),
                "{codec:?} {times:?}"
            );
            assert_eq!(stored.body().as_ptr(), sent.body().as_ptr(), "the records are shared");
        }
    }
    let late = edit_header(&batch_at_times(&[NOW_MS, NOW_MS + 50]), |header| {
        header.max_timestamp = NOW_MS
    });
    let mut fixture = TestLog::new();
    fixture.append(0, late).expect("appended");
    let found = fixture
        .log
        .offset_for_time(&fixture.harness.store, NOW_MS + 1, 2)
        .expect("readable")
        .expect("a record");
    assert_eq!((found.offset, found.timestamp), (1, NOW_MS + 50));
}

#[test]
fn only_the_leader_sets_log_append_time() {
    let with_append_time =
        edit_header(&batch_at_times(&[NOW_MS - 5, NOW_MS - 9]), |header| header.attributes |= 0x08);
    let mut fixture = TestLog::new();
    fixture.append(0, with_append_time.clone()).expect("appended");
    let stored = &fixture.batches()[0];
    assert_eq!(
        (stored.header.is_log_append_time(), stored.header.max_timestamp),
        (false, NOW_MS - 5)
    );
    let without_a_time = edit_header(&with_append_time, |header| header.max_timestamp = -1);
    assert_eq!(
        fixture.append(0, without_a_time).expect_err("refused").code,
        ErrorCode::InvalidTimestamp
    );
    let config = TopicConfig {
        message_timestamp_type: TimestampType::LogAppendTime,
        ..TopicConfig::default()
    };
    let mut stamping = TestLog::with_config(config);
    assert_eq!(
        stamping.append(0, with_append_time).expect_err("refused").code,
        ErrorCode::InvalidTimestamp
    );
    stamping.append(0, batch_at_times(&[5])).expect("the timestamps in the records are ignored");
}

#[test]
fn records_with_wrong_offsets_are_renumbered() {
    for &codec in Compression::ALL {
        // Length, attributes, time, offset, key, value, headers.
        let body = Bytes::from_static(&[12, 0, 0, 10, 1, 1, 0, 12, 0, 0, 4, 1, 1, 0]);
        let like = BatchBuilder::new()
            .with_compression(codec)
            .with_keyless_record(NOW_MS, b"")
            .with_keyless_record(NOW_MS, b"")
            .build()
            .expect("a batch");
        let mut fixture = TestLog::new();
        fixture.append_plain(0, 3);
        fixture
            .append(0, Batch::from_parts(like.header, codec.compress(body).expect("packs")))
            .expect("appended");
        let stored = &fixture.batches()[1];
        let offsets: Vec<i64> =
            decode(stored).expect("records").iter().map(|record| record.offset).collect();
        assert_eq!((offsets, stored.crc_is_valid()), (vec![3, 4], true), "{codec:?}");
    }
}

#[test]
fn the_number_of_record_errors_is_bounded() {
    let mut builder = BatchBuilder::new().with_compression(Compression::Zstd);
    (0..RECORD_ERRORS_MAX + 5).for_each(|_| builder.push(NOW_MS, None, None, &[]));
    let mut fixture =
        TestLog::with_config(TopicConfig { cleanup_compact: true, ..TopicConfig::default() });
    let error = fixture.append(0, builder.build().expect("a batch")).expect_err("no keys");
    assert_eq!(
        (error.code, error.record_errors.len()),
        (ErrorCode::InvalidRecord, RECORD_ERRORS_MAX)
    );
}

#[test]
fn compressed_records_are_trusted_only_if_configured_and_not_compacted() {
    for codec in &Compression::ALL[1..] {
        let good = varied_batch(*codec);
        let unreadable = Batch::from_parts(good.header, Bytes::from_static(b"nothing of the kind"));
        assert_eq!(
            TestLog::new().append(0, unreadable.clone()).expect_err("refused").code,
            ErrorCode::InvalidRecord
        );
        TestLog::with_config(unvalidated_config()).append(0, unreadable.clone()).expect("believed");
        let compacted = TopicConfig { cleanup_compact: true, ..unvalidated_config() };
        TestLog::with_config(compacted)
            .append(0, unreadable)
            .expect_err("the keys have to be checked");
        let bounded = TopicConfig { timestamp_before_max_ms: 1_000, ..unvalidated_config() };
        let old = edit_header(&good, |header| header.max_timestamp = 5);
        assert_eq!(
            TestLog::with_config(bounded).append(0, old).expect_err("refused").code,
            ErrorCode::InvalidTimestamp
        );
    }
    let uncompressed =
        Batch::from_parts(plain_batch(1).header, Bytes::from_static(b"nothing of the kind"));
    TestLog::with_config(unvalidated_config())
        .append(0, uncompressed)
        .expect_err("cheap checks always run");
}

/// Whether every consumer can read a stored batch.
fn check_readable(stored: &Batch) -> Result<(), String> {
    let ours = decode(stored).map_err(|error| format!("ours: {error}"))?;
    let offsets: Vec<i64> = ours.iter().map(|record| record.offset).collect();
    let expected: Vec<i64> = (stored.header.base_offset..stored.header.next_offset()).collect();
    if offsets != expected {
        return Err(format!(
            "the records have the offsets {offsets:?}, and the header says {expected:?}"
        ));
    }
    if stored.header.max_timestamp != ours.iter().map(|record| record.timestamp).fold(-1, i64::max)
    {
        return Err(format!("{} is not the largest time", stored.header.max_timestamp));
    }
    // As in Kafka, header names may be invalid UTF-8, and snappy of a later version: only this
    // decoder fails.
    let has_odd_name =
        ours.iter().flat_map(|record| &record.headers).any(|(name, _)| name.contains('\u{FFFD}'));
    let is_later_snappy = stored.header.compression_number() == Compression::Snappy.number()
        && stored.body().get(8..16) != Some(&[0, 0, 0, 1, 0, 0, 0, 1]);
    if has_odd_name || is_later_snappy {
        return Ok(());
    }
    let unpack = |packed: &mut Bytes, codec: Codec| {
        Ok(Compression::from_number(codec as i16)
            .expect("both have the same numbers")
            .decompress(packed)?)
    };
    let theirs =
        RecordBatchDecoder::decode_with_custom_compression(&mut stored.to_bytes(), Some(unpack));
    let theirs = theirs.map_err(|error| format!("theirs: {error:#}"))?;
    let theirs: Vec<(i64, i64)> =
        theirs.records.iter().map(|record| (record.offset, record.timestamp)).collect();
    let ours: Vec<(i64, i64)> =
        ours.iter().map(|record| (record.offset, record.timestamp)).collect();
    if theirs == ours { Ok(()) } else { Err(format!("theirs: {theirs:?}, ours: {ours:?}")) }
}

/// A damaged batch with a valid CRC: some bytes from the attributes on have other values.
fn damaged_batch(codec: Compression, damage: &[(prop::sample::Index, u8)]) -> Bytes {
    const ATTRIBUTES_AT: usize = 21;
    let mut bytes = varied_batch(codec).to_bytes().to_vec();
    for (position, value) in damage {
        let position = ATTRIBUTES_AT + position.index(bytes.len() - ATTRIBUTES_AT);
        bytes[position] = *value;
    }
    let crc = crc32c::crc32c(&bytes[ATTRIBUTES_AT..]);
    bytes[ATTRIBUTES_AT - 4..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
    Bytes::from(bytes)
}

/// The batch in a topic's log after a client has sent this, or the error code.
fn stored(bytes: &Bytes, config: TopicConfig) -> Result<Batch, ErrorCode> {
    let batch = Batch::parse_single(bytes).map_err(|error| error.code())?;
    let mut fixture = TestLog::with_config(config);
    fixture.append(0, batch).map_err(|error| error.code)?;
    Ok(fixture.batches()[0].clone())
}

const CODES: [ErrorCode; 6] = [
    ErrorCode::CorruptMessage,
    ErrorCode::InvalidRecord,
    ErrorCode::InvalidTimestamp,
    ErrorCode::MessageTooLarge,
    ErrorCode::UnsupportedCompressionType,
    ErrorCode::InvalidTxnState,
];

proptest! {
    #![proptest_config(proptest_config(2_000))]

    #[test]
    fn whatever_is_damaged_under_a_right_crc_is_refused_or_readable(
        codec in prop::sample::select(Compression::ALL),
        damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4),
    ) {
        match stored(&damaged_batch(codec, &damage), TopicConfig::default()) {
            Ok(batch) => prop_assert_eq!(check_readable(&batch), Ok(())),
            Err(code) => prop_assert!(CODES.contains(&code), "{}", code.name()),
        }
    }
}

#[test]
fn without_validation_unreadable_batches_are_accepted() {
    // Without the check the property above fails, so it is not trivial.
    for codec in &Compression::ALL[1..] {
        let mut bytes = varied_batch(*codec).to_bytes().to_vec();
        bytes.truncate(bytes.len() - 4);
        let cut =
            Batch::from_parts(varied_batch(*codec).header, Bytes::copy_from_slice(&bytes[61..]))
                .to_bytes();
        assert!(stored(&cut, TopicConfig::default()).is_err(), "{codec:?}");
        let trusted = stored(&cut, unvalidated_config()).expect("taken");
        assert!(check_readable(&trusted).is_err(), "{codec:?}");
    }
}
