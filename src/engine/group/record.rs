//! The records of `__consumer_offsets`, byte for byte as Kafka writes them: keys and values of
//! committed offsets and of classic groups (`OffsetCommitKey`, `OffsetCommitValue`,
//! `GroupMetadataKey`, `GroupMetadataValue`). `consumer/record.rs`, `share/record.rs` and
//! `streams/record.rs` have those of the other groups.
//!
//! A key begins with the number of its type, a value with the version of its format. The written
//! versions are those of Kafka 4: offsets in version 4 (1 if they have their own expiry time),
//! groups in version 3. All versions are read. An unknown type is no error, because a later broker
//! may have written it.

use crate::coordinator::fields::{
    CoordinatorDecodeError, CoordinatorRecordFieldReader, put_compact_string, put_legacy_string,
    put_varint,
};
use crate::group::consumer::record::ConsumerGroupRecord;
use crate::group::share::record::ShareGroupRecord;
use crate::group::streams::record::StreamsGroupRecord;
use bytes::{BufMut, Bytes, BytesMut};
use kafkarium_protocol::ids::TopicId;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const OFFSET_KEYS: [i16; 2] = [0, 1];
const OFFSET_KEY: i16 = 1;
const GROUP_KEY: i16 = 2;
const OFFSET_VALUE_VERSION: i16 = 4;
/// The tagged field with the topic's id.
const TOPIC_ID_TAG: u32 = 0;
/// The only version with an expiry.
const EXPIRING_OFFSET_VERSION: i16 = 1;
const GROUP_VALUE_VERSION: i16 = 3;
/// From here on lengths are compact and fields may be tagged (KIP-482).
const FLEXIBLE_FROM: i16 = 4;

/// The content of one record. `None` as value is a tombstone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GroupRecord {
    /// A group's committed offset in a partition.
    Offset {
        group: Arc<str>,
        /// The topic's name.
        topic: Arc<str>,
        partition: i32,
        /// The committed offset.
        value: Option<CommittedOffset>,
    },
    /// A classic group's last generation.
    Group {
        group: Arc<str>,
        /// Its generation.
        value: Option<ClassicGroupMetadata>,
    },
    /// A record of a share group (KIP-932).
    Share { group: Arc<str>, record: ShareGroupRecord },
    /// A record of a consumer group (KIP-848).
    Consumer { group: Arc<str>, record: ConsumerGroupRecord },
    /// A record of a Streams group (KIP-1071).
    Streams { group: Arc<str>, record: StreamsGroupRecord },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommittedOffset {
    /// The next offset to read.
    pub offset: i64,
    /// The leader epoch of the last record that was read; −1 if it is not known.
    pub leader_epoch: i32,
    /// The metadata that the client committed with it. Recordings omit it, because it belongs to
    /// the client.
    #[serde(skip)]
    pub metadata: Arc<str>,
    /// When it was committed, in milliseconds of wall time.
    pub committed_at_ms: i64,
    /// When it expires, if the client set that (requests up to version 4 can), in milliseconds of
    /// wall time.
    pub expires_at_ms: Option<i64>,
    /// The topic of the offset: a new topic may have the same name. [`TopicId::NONE`] if the record
    /// has no id.
    pub topic_id: TopicId,
}

/// A generation of a classic group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClassicGroupMetadata {
    /// The protocol type, such as `consumer`; empty before the first member.
    pub protocol_type: Arc<str>,
    /// Its number.
    pub generation: i32,
    /// The protocol (assignor) that was chosen.
    pub protocol: Option<Arc<str>>,
    /// The member that computes the assignment.
    pub leader: Option<Arc<str>>,
    /// Since when the group has been in its state, in milliseconds of wall time.
    pub state_since_ms: Option<i64>,
    pub members: Vec<ClassicGroupMemberRecord>,
}

/// A member of a generation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClassicGroupMemberRecord {
    pub member: Arc<str>,
    /// Its `group.instance.id`, if it is a static member (KIP-345).
    pub instance: Option<Arc<str>>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// The rebalance timeout.
    pub rebalance_timeout_ms: i32,
    /// The session timeout.
    pub session_timeout_ms: i32,
    /// Its metadata for the chosen protocol.
    pub subscription: Bytes,
    pub assignment: Bytes,
}

impl GroupRecord {
    pub fn group_id(&self) -> &Arc<str> {
        match self {
            GroupRecord::Offset { group, .. }
            | GroupRecord::Group { group, .. }
            | GroupRecord::Share { group, .. }
            | GroupRecord::Streams { group, .. }
            | GroupRecord::Consumer { group, .. } => group,
        }
    }

    pub(crate) fn encode_key(&self) -> Bytes {
        let mut to = BytesMut::with_capacity(64);
        match self {
            GroupRecord::Offset { group, topic, partition, .. } => {
                to.put_i16(OFFSET_KEY);
                put_legacy_string(&mut to, group);
                put_legacy_string(&mut to, topic);
                to.put_i32(*partition);
            }
            GroupRecord::Group { group, .. } => {
                to.put_i16(GROUP_KEY);
                put_legacy_string(&mut to, group);
            }
            GroupRecord::Consumer { group, record } => return record.encode_key(group),
            GroupRecord::Share { group, record } => return record.encode_key(group),
            GroupRecord::Streams { group, record } => return record.encode_key(group),
        }
        to.freeze()
    }

    /// The record's value; `None` for a tombstone.
    pub fn encode_value(&self) -> Option<Bytes> {
        match self {
            GroupRecord::Offset { value, .. } => value.as_ref().map(encode_offset_value),
            GroupRecord::Group { value, .. } => value.as_ref().map(encode_group_metadata),
            GroupRecord::Consumer { record, .. } => record.encode_value(),
            GroupRecord::Share { record, .. } => record.encode_value(),
            GroupRecord::Streams { record, .. } => record.encode_value(),
        }
    }

    /// Reads a record from its key and value; `None` if the type is unknown.
    ///
    /// # Errors
    /// If the bytes do not match their type and version.
    pub fn decode(
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<Option<GroupRecord>, CoordinatorDecodeError> {
        let mut key = CoordinatorRecordFieldReader::for_key(key);
        let kind = key.read_i16()?;
        if OFFSET_KEYS.contains(&kind) {
            let group = key.read_string()?;
            let topic = key.read_string()?;
            let partition = key.read_i32()?;
            let value = value.map(decode_offset_value).transpose()?;
            return Ok(Some(GroupRecord::Offset { group, topic, partition, value }));
        }

        if kind == GROUP_KEY {
            let value = value.map(decode_group_metadata).transpose()?;
            return Ok(Some(GroupRecord::Group { group: key.read_string()?, value }));
        }

        if ShareGroupRecord::KINDS.contains(&kind) {
            let group = key.read_string()?;
            let record = ShareGroupRecord::read(kind, &mut key, value)?;
            return Ok(Some(GroupRecord::Share { group, record }));
        }

        if StreamsGroupRecord::KINDS.contains(&kind) {
            let group = key.read_string()?;
            let record = StreamsGroupRecord::read(kind, &mut key, value)?;
            return Ok(Some(GroupRecord::Streams { group, record }));
        }

        if !ConsumerGroupRecord::KINDS.contains(&kind) {
            return Ok(None);
        }
        let group = key.read_string()?;
        let record = ConsumerGroupRecord::read(kind, &mut key, value)?;
        Ok(Some(GroupRecord::Consumer { group, record }))
    }
}

fn encode_offset_value(value: &CommittedOffset) -> Bytes {
    let mut to = BytesMut::with_capacity(32 + value.metadata.len());
    let version =
        if value.expires_at_ms.is_some() { EXPIRING_OFFSET_VERSION } else { OFFSET_VALUE_VERSION };
    to.put_i16(version);
    to.put_i64(value.offset);
    if version == OFFSET_VALUE_VERSION {
        to.put_i32(value.leader_epoch);
    }

    if let Some(expires_at_ms) = value.expires_at_ms {
        put_legacy_string(&mut to, &value.metadata);
        to.put_i64(value.committed_at_ms);
        to.put_i64(expires_at_ms);
        return to.freeze();
    }

    put_compact_string(&mut to, &value.metadata);
    to.put_i64(value.committed_at_ms);
    // The topic's id is the only tagged field.
    if value.topic_id.is_none() {
        put_varint(&mut to, 0);
    } else {
        put_varint(&mut to, 1);
        put_varint(&mut to, TOPIC_ID_TAG);
        put_varint(&mut to, 16);
        to.put_slice(value.topic_id.0.as_bytes());
    }
    to.freeze()
}

fn decode_offset_value(bytes: &[u8]) -> Result<CommittedOffset, CoordinatorDecodeError> {
    let (version, mut from) = CoordinatorRecordFieldReader::for_value(bytes, FLEXIBLE_FROM)?;
    let offset = from.read_i64()?;
    let leader_epoch = if version >= 3 { from.read_i32()? } else { -1 };
    let metadata = from.read_string()?;
    let committed_at_ms = from.read_i64()?;
    let expires_at_ms =
        if version == EXPIRING_OFFSET_VERSION { Some(from.read_i64()?) } else { None };
    let expires_at_ms = expires_at_ms.filter(|at| *at >= 0);
    let mut topic_id = TopicId::NONE;
    for (tag, bytes) in from.read_tagged_fields()? {
        if tag == TOPIC_ID_TAG {
            topic_id = TopicId(uuid::Uuid::from_slice(bytes).map_err(|_| CoordinatorDecodeError)?);
        }
    }
    Ok(CommittedOffset { offset, leader_epoch, metadata, committed_at_ms, expires_at_ms, topic_id })
}

fn encode_group_metadata(value: &ClassicGroupMetadata) -> Bytes {
    let mut to = BytesMut::with_capacity(64 + value.members.len() * 128);
    to.put_i16(GROUP_VALUE_VERSION);
    put_legacy_string(&mut to, &value.protocol_type);
    to.put_i32(value.generation);
    put_legacy_nullable_string(&mut to, value.protocol.as_deref());
    put_legacy_nullable_string(&mut to, value.leader.as_deref());
    to.put_i64(value.state_since_ms.unwrap_or(-1));

    put_count(&mut to, value.members.len());
    for member in &value.members {
        put_legacy_string(&mut to, &member.member);
        put_legacy_nullable_string(&mut to, member.instance.as_deref());
        put_legacy_string(&mut to, &member.client_id);
        put_legacy_string(&mut to, &member.client_host);
        to.put_i32(member.rebalance_timeout_ms);
        to.put_i32(member.session_timeout_ms);
        put_count(&mut to, member.subscription.len());
        to.put_slice(&member.subscription);
        put_count(&mut to, member.assignment.len());
        to.put_slice(&member.assignment);
    }
    to.freeze()
}

fn decode_group_metadata(bytes: &[u8]) -> Result<ClassicGroupMetadata, CoordinatorDecodeError> {
    let (version, mut from) = CoordinatorRecordFieldReader::for_value(bytes, FLEXIBLE_FROM)?;
    let protocol_type = from.read_string()?;
    let generation = from.read_i32()?;
    let protocol = from.read_nullable_string()?;
    let leader = from.read_nullable_string()?;
    let state_since_ms =
        if version >= 2 { Some(from.read_i64()?).filter(|at| *at >= 0) } else { None };

    let count = from.read_array_length()?.ok_or(CoordinatorDecodeError)?;
    // Limits the preallocation, because the count may be wrong.
    let mut members = Vec::with_capacity(count.min(64));
    for _ in 0..count {
        members.push(read_member(version, &mut from)?);
    }
    Ok(ClassicGroupMetadata {
        protocol_type,
        generation,
        protocol,
        leader,
        state_since_ms,
        members,
    })
}

fn read_member(
    version: i16,
    from: &mut CoordinatorRecordFieldReader,
) -> Result<ClassicGroupMemberRecord, CoordinatorDecodeError> {
    let member = from.read_string()?;
    let instance = if version >= 3 { from.read_nullable_string()? } else { None };
    let client_id = from.read_string()?;
    let client_host = from.read_string()?;
    let rebalance_timeout_ms = if version >= 1 { from.read_i32()? } else { -1 };
    let session_timeout_ms = from.read_i32()?;
    let subscription = from.read_bytes()?;
    let assignment = from.read_bytes()?;
    from.skip_tagged_fields()?;

    Ok(ClassicGroupMemberRecord {
        member,
        instance,
        client_id,
        client_host,
        // Older versions have no rebalance timeout: the session timeout applies.
        rebalance_timeout_ms: if rebalance_timeout_ms < 0 {
            session_timeout_ms
        } else {
            rebalance_timeout_ms
        },
        session_timeout_ms,
        subscription,
        assignment,
    })
}

fn put_legacy_nullable_string(to: &mut BytesMut, text: Option<&str>) {
    match text {
        Some(text) => put_legacy_string(to, text),
        None => to.put_i16(-1),
    }
}

fn put_count(to: &mut BytesMut, count: usize) {
    to.put_i32(i32::try_from(count).expect("what comes from the wire is below 2 GiB"));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offset(expires_at_ms: Option<i64>) -> GroupRecord {
        let value = CommittedOffset {
            offset: 258,
            leader_epoch: 3,
            metadata: Arc::from("m"),
            committed_at_ms: 1_704_067_200_000,
            expires_at_ms,
            topic_id: if expires_at_ms.is_some() {
                TopicId::NONE
            } else {
                TopicId(uuid::Uuid::from_u128(7))
            },
        };
        let group = Arc::from("g");
        let topic = Arc::from("orders");
        GroupRecord::Offset { group, topic, partition: 5, value: Some(value) }
    }

    fn group() -> GroupRecord {
        let member = ClassicGroupMemberRecord {
            member: Arc::from("m-1"),
            instance: Some(Arc::from("i")),
            client_id: Arc::from("c"),
            client_host: Arc::from("/h"),
            rebalance_timeout_ms: 300_000,
            session_timeout_ms: 10_000,
            subscription: Bytes::from_static(&[0, 1]),
            assignment: Bytes::from_static(&[2]),
        };
        let value = ClassicGroupMetadata {
            protocol_type: Arc::from("consumer"),
            generation: 7,
            protocol: Some(Arc::from("range")),
            leader: Some(Arc::from("m-1")),
            state_since_ms: Some(99),
            members: vec![member],
        };
        GroupRecord::Group { group: Arc::from("g"), value: Some(value) }
    }

    fn round_trip(record: &GroupRecord) -> GroupRecord {
        GroupRecord::decode(&record.encode_key(), record.encode_value().as_deref())
            .expect("well formed")
            .expect("a known kind")
    }

    #[test]
    fn an_offsets_bytes_are_kafkas() {
        let record = offset(None);
        let key = [0, 1, 0, 1, b'g', 0, 6, b'o', b'r', b'd', b'e', b'r', b's', 0, 0, 0, 5];
        assert_eq!(record.encode_key()[..], key);
        let mut value = vec![0, 4, 0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 0, 3, 2, b'm'];
        value.extend(1_704_067_200_000_i64.to_be_bytes());
        value.extend([1, 0, 16]);
        value.extend(7_u128.to_be_bytes());
        assert_eq!(record.encode_value().expect("a value")[..], value);
        assert_eq!(round_trip(&record), record);
    }

    #[test]
    fn an_expiry_of_its_own_takes_version_one_which_has_no_epoch() {
        let record = offset(Some(77));
        let value = record.encode_value().expect("a value");
        assert_eq!(value[..2], [0, 1]);
        assert_eq!(value.len(), 2 + 8 + 3 + 8 + 8);
        let GroupRecord::Offset { value: Some(read), .. } = round_trip(&record) else {
            panic!("an offset")
        };
        assert_eq!((read.leader_epoch, read.expires_at_ms), (-1, Some(77)));
    }

    #[test]
    fn a_groups_bytes_are_kafkas() {
        let record = group();
        assert_eq!(record.encode_key()[..], [0, 2, 0, 1, b'g']);
        let mut value = vec![0, 3, 0, 8];
        value.extend(b"consumer");
        value.extend([0, 0, 0, 7, 0, 5]);
        value.extend(b"range");
        value.extend([0, 3, b'm', b'-', b'1', 0, 0, 0, 0, 0, 0, 0, 99, 0, 0, 0, 1]);
        value.extend([0, 3, b'm', b'-', b'1', 0, 1, b'i', 0, 1, b'c', 0, 2, b'/', b'h']);
        value.extend(300_000_i32.to_be_bytes());
        value.extend(10_000_i32.to_be_bytes());
        value.extend([0, 0, 0, 2, 0, 1, 0, 0, 0, 1, 2]);
        assert_eq!(record.encode_value().expect("a value")[..], value);
        assert_eq!(round_trip(&record), record);
        let tombstone = GroupRecord::Group { group: Arc::from("g"), value: None };
        assert_eq!(round_trip(&tombstone), tombstone);
    }

    #[test]
    fn older_and_later_versions_are_read_and_unknown_kinds_skipped() {
        let mut value = vec![0, 4, 0, 0, 0, 0, 0, 0, 0, 9, 255, 255, 255, 255, 1];
        value.extend(5_i64.to_be_bytes());
        value.push(0);
        let key = offset(None).encode_key();
        let mut third = vec![0, 3, 0, 0, 0, 0, 0, 0, 0, 8, 0, 0, 0, 1, 0, 1, b'm'];
        third.extend(5_i64.to_be_bytes());
        let read =
            GroupRecord::decode(&key, Some(&third)).expect("well formed").expect("an offset");
        let GroupRecord::Offset { value: Some(read), .. } = read else { panic!("an offset") };
        assert_eq!(
            (read.offset, read.leader_epoch, &*read.metadata, read.topic_id),
            (8, 1, "m", TopicId::NONE)
        );
        let read =
            GroupRecord::decode(&key, Some(&value)).expect("well formed").expect("an offset");
        let GroupRecord::Offset { value: Some(read), .. } = read else { panic!("an offset") };
        assert_eq!(
            (read.offset, read.leader_epoch, &*read.metadata, read.committed_at_ms),
            (9, -1, "", 5)
        );
        assert_eq!(GroupRecord::decode(&[0, 9, 0, 1, b'g'], None), Ok(None));
    }

    #[test]
    fn every_truncation_is_rejected() {
        for record in [offset(None), group()] {
            let key = record.encode_key();
            let value = record.encode_value().expect("a value");
            for cut in 0..key.len() {
                assert_eq!(
                    GroupRecord::decode(&key[..cut], Some(&value)),
                    Err(CoordinatorDecodeError),
                    "key cut at {cut}"
                );
            }
            for cut in 0..value.len() {
                assert_eq!(
                    GroupRecord::decode(&key, Some(&value[..cut])),
                    Err(CoordinatorDecodeError),
                    "value cut at {cut}"
                );
            }
        }
    }
}
