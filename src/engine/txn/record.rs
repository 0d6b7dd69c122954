//! The records of `__transaction_state`, byte for byte as Kafka writes them (`TransactionLogKey`,
//! `TransactionLogValue`).
//!
//! Values are written in version 1, the first flexible one (as `transaction.version` 1 and 2 do);
//! both versions are read. An unknown type of key is no error, because a later broker may have
//! written it.

use crate::coordinator::fields::{
    CoordinatorDecodeError, CoordinatorRecordFieldReader, put_compact_length, put_compact_string,
    put_varint,
};
use crate::txn::metadata::{
    NO_EPOCH, NO_PRODUCER, TopicPartition, TransactionMetadata, TransactionStatus,
};
use bytes::{BufMut, Bytes, BytesMut};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const KEY_VERSION: i16 = 0;
const VALUE_VERSION: i16 = 1;
const FLEXIBLE_FROM: i16 = 1;
const PREVIOUS_PRODUCER_ID: u32 = 0;
const NEXT_PRODUCER_ID: u32 = 1;
const CLIENT_VERSION: u32 = 2;

/// A record of the topic: a transactional id with its state; `None` is a tombstone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionLogRecord {
    /// The transactional id.
    pub id: Arc<str>,
    /// Its state.
    pub value: Option<TransactionMetadata>,
}

impl TransactionLogRecord {
    pub(crate) fn encode_key(&self) -> Bytes {
        let mut to = BytesMut::with_capacity(4 + self.id.len());
        to.put_i16(KEY_VERSION);
        to.put_i16(i16::try_from(self.id.len()).expect("a name from the wire is as short"));
        to.put_slice(self.id.as_bytes());
        to.freeze()
    }

    /// The record's value; `None` for a tombstone.
    pub fn encode_value(&self) -> Option<Bytes> {
        self.value.as_ref().map(encode_value)
    }

    /// Reads a key and a value; `None` if the key's type or the value's version is unknown.
    ///
    /// # Errors
    /// If the bytes do not match their type and version.
    pub fn decode(
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<Option<TransactionLogRecord>, CoordinatorDecodeError> {
        let mut key = CoordinatorRecordFieldReader::for_key(key);
        if key.read_i16()? != KEY_VERSION {
            return Ok(None);
        }
        let id = key.read_string()?;
        let Some(bytes) = value else { return Ok(Some(TransactionLogRecord { id, value: None })) };
        let (version, mut from) = CoordinatorRecordFieldReader::for_value(bytes, FLEXIBLE_FROM)?;
        let is_known = version <= VALUE_VERSION;
        is_known
            .then(|| Ok(TransactionLogRecord { id, value: Some(decode_value(&mut from)?) }))
            .transpose()
    }
}

/// The value of the record with the state of a transactional id.
fn encode_value(value: &TransactionMetadata) -> Bytes {
    let mut to = BytesMut::with_capacity(64);
    to.put_i16(VALUE_VERSION);
    to.put_i64(value.producer_id);
    to.put_i16(value.producer_epoch);
    to.put_i32(value.timeout_ms);
    to.put_i8(value.status.code());

    if value.status == TransactionStatus::Empty {
        put_varint(&mut to, 0);
    } else {
        let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for (topic, partition) in &value.partitions {
            topics.entry(topic).or_default().push(*partition);
        }
        put_compact_length(&mut to, topics.len());
        for (topic, partitions) in topics {
            put_compact_string(&mut to, topic);
            put_compact_length(&mut to, partitions.len());
            partitions.iter().for_each(|partition| to.put_i32(*partition));
            put_varint(&mut to, 0);
        }
    }

    to.put_i64(value.updated_at_ms);
    to.put_i64(value.started_at_ms);

    // A tagged field is written only if it differs from its default.
    let tagged = [
        (PREVIOUS_PRODUCER_ID, value.previous_producer_id != NO_PRODUCER),
        (NEXT_PRODUCER_ID, value.next_producer_id != NO_PRODUCER),
        (CLIENT_VERSION, value.client_version != 0),
    ];
    put_varint(
        &mut to,
        u32::try_from(tagged.iter().filter(|(_, is_present)| *is_present).count())
            .expect("three at most"),
    );
    for (tag, _) in tagged.into_iter().filter(|(_, is_present)| *is_present) {
        put_varint(&mut to, tag);
        match tag {
            CLIENT_VERSION => {
                put_varint(&mut to, 2);
                to.put_i16(value.client_version);
            }
            _ => {
                put_varint(&mut to, 8);
                let is_previous = tag == PREVIOUS_PRODUCER_ID;
                to.put_i64(if is_previous {
                    value.previous_producer_id
                } else {
                    value.next_producer_id
                });
            }
        }
    }
    to.freeze()
}

/// Reads the state of a transactional id, after the version of its record.
fn decode_value(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<TransactionMetadata, CoordinatorDecodeError> {
    let producer_id = from.read_i64()?;
    let producer_epoch = from.read_i16()?;
    let timeout_ms = from.read_i32()?;
    let status = TransactionStatus::from_code(from.read_i8()?).ok_or(CoordinatorDecodeError)?;

    let mut partitions: BTreeSet<TopicPartition> = BTreeSet::new();
    for _ in 0..from.read_array_length()?.unwrap_or(0) {
        let topic = from.read_string()?;
        for _ in 0..from.read_array_length()?.ok_or(CoordinatorDecodeError)? {
            partitions.insert((Arc::clone(&topic), from.read_i32()?));
        }
        from.skip_tagged_fields()?;
    }

    let updated_at_ms = from.read_i64()?;
    let started_at_ms = from.read_i64()?;
    let mut found = TransactionMetadata {
        producer_id,
        previous_producer_id: NO_PRODUCER,
        next_producer_id: NO_PRODUCER,
        producer_epoch,
        last_producer_epoch: NO_EPOCH,
        timeout_ms,
        status,
        partitions,
        started_at_ms,
        updated_at_ms,
        client_version: 0,
    };

    for (tag, bytes) in from.read_tagged_fields()? {
        let mut value = CoordinatorRecordFieldReader::for_tagged_field(bytes);
        match tag {
            PREVIOUS_PRODUCER_ID => found.previous_producer_id = value.read_i64()?,
            NEXT_PRODUCER_ID => found.next_producer_id = value.read_i64()?,
            CLIENT_VERSION => found.client_version = value.read_i16()?,
            _ => {}
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record() -> TransactionLogRecord {
        let value = TransactionMetadata {
            producer_id: 258,
            previous_producer_id: NO_PRODUCER,
            next_producer_id: 7,
            producer_epoch: 3,
            last_producer_epoch: NO_EPOCH,
            timeout_ms: 60_000,
            status: TransactionStatus::PrepareCommit,
            partitions: BTreeSet::from([(Arc::from("a"), 1), (Arc::from("a"), 2)]),
            started_at_ms: 5,
            updated_at_ms: 6,
            client_version: 2,
        };
        TransactionLogRecord { id: Arc::from("t"), value: Some(value) }
    }

    #[test]
    fn the_bytes_are_kafkas() {
        let record = record();
        assert_eq!(record.encode_key()[..], [0, 0, 0, 1, b't']);
        let mut bytes = vec![0, 1, 0, 0, 0, 0, 0, 0, 1, 2, 0, 3];
        bytes.extend(60_000_i32.to_be_bytes());
        bytes.extend([2, 2, 2, b'a', 3, 0, 0, 0, 1, 0, 0, 0, 2, 0]);
        bytes.extend([0, 0, 0, 0, 0, 0, 0, 6, 0, 0, 0, 0, 0, 0, 0, 5]);
        bytes.extend([2, 1, 8, 0, 0, 0, 0, 0, 0, 0, 7, 2, 2, 0, 2]);
        assert_eq!(record.encode_value().expect("a value")[..], bytes);
        let read =
            TransactionLogRecord::decode(&record.encode_key(), record.encode_value().as_deref())
                .expect("well formed");
        assert_eq!(read, Some(record));
    }

    #[test]
    fn version_zero_is_read_and_unknown_types_are_skipped() {
        let mut bytes = vec![0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 0, 3];
        bytes.extend(60_000_i32.to_be_bytes());
        bytes.extend([1, 0, 0, 0, 1, 0, 1, b'a', 0, 0, 0, 1, 0, 0, 0, 9]);
        bytes.extend([0, 0, 0, 0, 0, 0, 0, 6, 0, 0, 0, 0, 0, 0, 0, 5]);
        let read = TransactionLogRecord::decode(&record().encode_key(), Some(&bytes))
            .expect("well formed")
            .expect("known");
        let value = read.value.expect("a value");
        assert_eq!((value.status, value.client_version), (TransactionStatus::Ongoing, 0));
        assert_eq!(value.partitions, BTreeSet::from([(Arc::from("a"), 9)]));
        assert_eq!(TransactionLogRecord::decode(&[0, 1, 0, 1, b't'], None), Ok(None));
        assert_eq!(TransactionLogRecord::decode(&record().encode_key(), Some(&[0, 2])), Ok(None));
        let tombstone = TransactionLogRecord { id: Arc::from("t"), value: None };
        assert_eq!(
            TransactionLogRecord::decode(&tombstone.encode_key(), None),
            Ok(Some(tombstone))
        );
    }

    #[test]
    fn truncated_bytes_are_rejected() {
        let key = record().encode_key();
        let value = record().encode_value().expect("a value");
        for cut in 0..value.len() {
            assert_eq!(
                TransactionLogRecord::decode(&key, Some(&value[..cut])),
                Err(CoordinatorDecodeError),
                "cut at {cut}"
            );
        }
        for cut in 0..key.len() {
            assert_eq!(
                TransactionLogRecord::decode(&key[..cut], Some(&value)),
                Err(CoordinatorDecodeError),
                "key cut at {cut}"
            );
        }
    }
}
