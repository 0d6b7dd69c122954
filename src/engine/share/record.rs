//! The records of `__share_group_state`, byte for byte as Kafka writes its snapshots
//! (`ShareSnapshotKey`, `ShareSnapshotValue`).
//!
//! Deviation from Kafka: every record is a complete snapshot, and the topic is compacted. Kafka
//! also writes changes between snapshots, and deletes records before the oldest snapshot that is
//! still needed.

use crate::coordinator::fields::{
    CoordinatorDecodeError, CoordinatorRecordFieldReader, put_compact_length, put_legacy_string,
    put_varint,
};
use crate::share::SharePartitionKey;
use bytes::{BufMut, Bytes, BytesMut};
use kafkarium_protocol::ids::{PartitionId, TopicId};
use kafkarium_protocol::share_state::{DeliveryState, ShareStateBatch};
use uuid::Uuid;

const SNAPSHOT_KEY: i16 = 0;
const SNAPSHOT_VALUE: i16 = 0;
/// The tagged field with the number of finished records.
const COMPLETE_COUNT: u32 = 0;

/// The stored state of a share partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredShareState {
    /// The number of this snapshot.
    pub snapshot_epoch: i32,
    /// The number of initializations, as the group's coordinator counts them.
    pub state_epoch: i32,
    /// The epoch of the last leader that sent a request.
    pub leader_epoch: i32,
    /// The first unfinished record; −1 if no member has read yet.
    pub start_offset: i64,
    /// The number of finished records from there on; −1 if it is unknown.
    pub complete_count: i32,
    /// When the state was initialized, in milliseconds of wall time.
    pub created_at_ms: i64,
    /// When it was written, in milliseconds of wall time.
    pub written_at_ms: i64,
    /// The states of records from the start offset on, in order.
    pub batches: Vec<ShareStateBatch>,
}

/// A record of the topic. `None` as value is a tombstone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ShareStateRecord {
    /// The share partition.
    pub key: SharePartitionKey,
    pub value: Option<StoredShareState>,
}

impl ShareStateRecord {
    pub(crate) fn encode_key(&self) -> Bytes {
        let mut to = BytesMut::with_capacity(64);
        to.put_i16(SNAPSHOT_KEY);
        put_legacy_string(&mut to, &self.key.group);
        to.put_slice(self.key.partition.topic.0.as_bytes());
        to.put_i32(self.key.partition.partition);
        to.freeze()
    }

    /// The record's value; `None` for a tombstone.
    pub(crate) fn encode_value(&self) -> Option<Bytes> {
        let value = self.value.as_ref()?;
        let mut to = BytesMut::with_capacity(64 + 20 * value.batches.len());
        to.put_i16(SNAPSHOT_VALUE);
        to.put_i32(value.snapshot_epoch);
        to.put_i32(value.state_epoch);
        to.put_i32(value.leader_epoch);
        to.put_i64(value.start_offset);
        to.put_i64(value.created_at_ms);
        to.put_i64(value.written_at_ms);

        put_compact_length(&mut to, value.batches.len());
        for batch in &value.batches {
            to.put_i64(batch.first);
            to.put_i64(batch.last);
            to.put_i8(batch.state.code());
            to.put_i16(batch.count);
            put_varint(&mut to, 0);
        }

        if value.complete_count < 0 {
            put_varint(&mut to, 0);
        } else {
            put_varint(&mut to, 1);
            put_varint(&mut to, COMPLETE_COUNT);
            put_varint(&mut to, 4);
            to.put_i32(value.complete_count);
        }
        Some(to.freeze())
    }

    /// Reads a key and a value; `None` if the type is unknown.
    ///
    /// # Errors
    /// If the bytes do not match their type and version.
    pub(crate) fn decode(
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<Option<ShareStateRecord>, CoordinatorDecodeError> {
        let mut key = CoordinatorRecordFieldReader::for_key(key);
        if key.read_i16()? != SNAPSHOT_KEY {
            return Ok(None);
        }
        let group = key.read_string()?;
        let topic =
            TopicId(Uuid::from_slice(key.take_slice(16)?).map_err(|_| CoordinatorDecodeError)?);
        let key = SharePartitionKey { partition: PartitionId::new(topic, key.read_i32()?), group };
        let value = value.map(decode_state).transpose()?;
        Ok(Some(ShareStateRecord { key, value }))
    }
}

/// Reads the value of a share partition's record.
fn decode_state(bytes: &[u8]) -> Result<StoredShareState, CoordinatorDecodeError> {
    let (_, mut from) = CoordinatorRecordFieldReader::for_value(bytes, 0)?;
    let mut state = StoredShareState {
        snapshot_epoch: from.read_i32()?,
        state_epoch: from.read_i32()?,
        leader_epoch: from.read_i32()?,
        start_offset: from.read_i64()?,
        complete_count: -1,
        created_at_ms: from.read_i64()?,
        written_at_ms: from.read_i64()?,
        batches: Vec::new(),
    };

    for _ in 0..from.read_array_length()?.ok_or(CoordinatorDecodeError)? {
        let first = from.read_i64()?;
        let last = from.read_i64()?;
        let state_of = DeliveryState::from_code(from.read_i8()?);
        state.batches.push(ShareStateBatch {
            first,
            last,
            state: state_of,
            count: from.read_i16()?,
        });
        from.skip_tagged_fields()?;
    }

    for (tag, bytes) in from.read_tagged_fields()? {
        if tag == COMPLETE_COUNT {
            state.complete_count =
                CoordinatorRecordFieldReader::for_tagged_field(bytes).read_i32()?;
        }
    }
    Ok(state)
}

/// Merges newer states into older ones: the newest counts. Drops records before the start offset.
pub(crate) fn merge_state_batches(
    old: &[ShareStateBatch],
    new: &[ShareStateBatch],
    start: i64,
) -> Vec<ShareStateBatch> {
    let is_in_order = new.array_windows().all(|[a, b]| a.last < b.first);
    if !is_in_order {
        return new
            .iter()
            .fold(old.to_vec(), |state, one| merge_state_batches(&state, &[*one], start));
    }

    // What the new batches cover is cut out of the old ones.
    let mut all: Vec<ShareStateBatch> = Vec::with_capacity(old.len() + new.len());
    for batch in old {
        let mut first = batch.first;
        let above = new.partition_point(|other| other.last < batch.first);
        for other in new[above..].iter().take_while(|other| other.first <= batch.last) {
            if first < other.first {
                all.push(ShareStateBatch { first, last: other.first - 1, ..*batch });
            }
            first = first.max(other.last + 1);
        }
        if first <= batch.last {
            all.push(ShareStateBatch { first, ..*batch });
        }
    }
    all.extend(new);
    all.sort_unstable_by_key(|batch| batch.first);

    // Neighbours with the same state and delivery count become one batch.
    let mut merged: Vec<ShareStateBatch> = Vec::with_capacity(all.len());
    for batch in all.into_iter().filter(|batch| batch.last >= start && batch.first <= batch.last) {
        let batch = ShareStateBatch { first: batch.first.max(start), ..batch };
        match merged.last_mut() {
            Some(before)
                if before.last + 1 == batch.first
                    && (before.state, before.count) == (batch.state, batch.count) =>
            {
                before.last = batch.last;
            }
            _ => merged.push(batch),
        }
    }
    merged
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    fn batch(first: i64, last: i64, state: DeliveryState, count: i16) -> ShareStateBatch {
        ShareStateBatch { first, last, state, count }
    }

    #[test]
    fn a_snapshots_bytes_are_kafkas() {
        let key = SharePartitionKey::new(
            &Arc::from("g"),
            PartitionId::new(TopicId(Uuid::from_u128(7)), 3),
        );
        let value = StoredShareState {
            snapshot_epoch: 1,
            state_epoch: 2,
            leader_epoch: 5,
            start_offset: 10,
            complete_count: 4,
            created_at_ms: 99,
            written_at_ms: 100,
            batches: vec![batch(11, 14, DeliveryState::Acknowledged, 1)],
        };
        let record = ShareStateRecord { key, value: Some(value) };
        let mut bytes = vec![0, 0, 0, 1, b'g'];
        bytes.extend(7_u128.to_be_bytes());
        bytes.extend([0, 0, 0, 3]);
        assert_eq!(record.encode_key()[..], bytes);
        let mut bytes = vec![0, 0, 0, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0, 5];
        bytes.extend([10_i64, 99, 100].into_iter().flat_map(i64::to_be_bytes));
        bytes.push(2);
        bytes.extend([11_i64, 14].into_iter().flat_map(i64::to_be_bytes));
        bytes.extend([2, 0, 1, 0, 1, 0, 4, 0, 0, 0, 4]);
        assert_eq!(record.encode_value().expect("a value")[..], bytes);
        assert_eq!(
            ShareStateRecord::decode(&record.encode_key(), Some(&bytes)),
            Ok(Some(record.clone()))
        );
        for cut in 0..bytes.len() {
            assert_eq!(
                ShareStateRecord::decode(&record.encode_key(), Some(&bytes[..cut])),
                Err(CoordinatorDecodeError),
                "cut at {cut}"
            );
        }
        let tombstone = ShareStateRecord { value: None, ..record };
        assert_eq!(ShareStateRecord::decode(&tombstone.encode_key(), None), Ok(Some(tombstone)));
        assert_eq!(ShareStateRecord::decode(&[0, 1], None), Ok(None));
    }

    #[test]
    fn newer_states_win_and_adjacent_batches_are_merged() {
        use DeliveryState::{Acknowledged, Available};
        let old = [batch(0, 9, Available, 1), batch(10, 19, Acknowledged, 1)];
        let merged = merge_state_batches(&old, &[batch(5, 9, Acknowledged, 1)], 2);
        assert_eq!(merged, [batch(2, 4, Available, 1), batch(5, 19, Acknowledged, 1)]);
        let merged = merge_state_batches(&old, &[batch(3, 12, Available, 2)], 0);
        assert_eq!(
            merged,
            [batch(0, 2, Available, 1), batch(3, 12, Available, 2), batch(13, 19, Acknowledged, 1)]
        );
        // The same offsets twice in one request.
        let twice = [batch(0, 19, Available, 2), batch(4, 5, Acknowledged, 2)];
        let merged = merge_state_batches(&old, &twice, 4);
        assert_eq!(merged, [batch(4, 5, Acknowledged, 2), batch(6, 19, Available, 2)]);
    }

    #[test]
    fn a_coordinators_key_is_kafkas() {
        let topic = TopicId(Uuid::from_u128(0x0102_0304_0506_0708_090A_0B0C_0D0E_0F10));
        let key = SharePartitionKey::new(&Arc::from("a:b"), PartitionId::new(topic, 12));
        assert_eq!(key.coordinator_key(), "a:b:AQIDBAUGBwgJCgsMDQ4PEA:12");
        assert_eq!(SharePartitionKey::parse(&key.coordinator_key()), Some(key));
        for wrong in
            ["g", "g:1", "g:AQID:1", ":AQIDBAUGBwgJCgsMDQ4PEA:1", "g:AQIDBAUGBwgJCgsMDQ4PEA:-1"]
        {
            assert_eq!(SharePartitionKey::parse(wrong), None, "{wrong}");
        }
    }
}
