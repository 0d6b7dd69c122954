//! The records of share groups, byte for byte as Kafka 4.2 writes them: types 10 to 15 of
//! `__consumer_offsets`. Their keys have the old encoding, their values are flexible from version 0
//! on.

use crate::coordinator::fields::{
    CoordinatorDecodeError, CoordinatorRecordFieldReader, encode_group_key, put_compact_length,
    put_compact_string, put_varint,
};
use crate::group::consumer::record::{
    AssignmentEpochs, GroupEpoch, PartitionSet, put_nullable, read_names, read_numbers,
    read_partitions, write_names, write_partitions,
};
use crate::group::modern::ModernGroupRecord;
use crate::group::share::image::ShareGroupType;
use bytes::{BufMut, Bytes, BytesMut};
use kafkarium_protocol::ids::TopicId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use uuid::Uuid;

const MEMBER_KEY: i16 = 10;
const EPOCH_KEY: i16 = 11;
const TARGET_EPOCH_KEY: i16 = 12;
const TARGET_KEY: i16 = 13;
const CURRENT_KEY: i16 = 14;
const STATES_KEY: i16 = 15;
/// The version of every value.
const VALUE_VERSION: i16 = 0;
/// The only state of a member: it has its target assignment.
const STABLE: i8 = 0;

/// A member and its subscription.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ShareMember {
    pub rack: Option<Arc<str>>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// Names of topics, sorted.
    pub topics: BTreeSet<Arc<str>>,
}

/// A member's current assignment.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ShareAssignment {
    pub epoch: i32,
    /// The previous epoch: the response with the current one may have been lost.
    pub previous_epoch: i32,
    /// The partitions that it reads.
    pub assigned: PartitionSet,
}

/// A topic and some of its partitions.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ShareGroupTopicPartitions {
    /// The topic's name.
    pub name: Arc<str>,
    pub partitions: BTreeSet<i32>,
}

/// Topics with some of their partitions.
pub(crate) type ShareStateTopics = BTreeMap<TopicId, ShareGroupTopicPartitions>;

/// The partitions that have a state.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ShareGroupStatePartitions {
    /// States that are being initialized.
    pub initializing: ShareStateTopics,
    /// States that exist: their partitions can be assigned.
    pub initialized: ShareStateTopics,
    /// Topics whose states are being deleted.
    pub deleting: BTreeMap<TopicId, Arc<str>>,
}

/// A record of a share group.
pub(crate) type ShareGroupRecord = ModernGroupRecord<ShareGroupType>;

/// A record that only share groups have. `None` as value is a tombstone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ShareOnlyRecord {
    /// The partitions that have a state.
    States(Option<ShareGroupStatePartitions>),
}

impl ShareGroupRecord {
    /// The record types, with which keys begin.
    pub const KINDS: [i16; 6] =
        [MEMBER_KEY, EPOCH_KEY, TARGET_EPOCH_KEY, TARGET_KEY, CURRENT_KEY, STATES_KEY];

    pub(crate) fn encode_key(&self, group: &str) -> Bytes {
        let (kind, member) = match self {
            ShareGroupRecord::Member(member, _) => (MEMBER_KEY, Some(member)),
            ShareGroupRecord::Epoch(_) => (EPOCH_KEY, None),
            ShareGroupRecord::TargetEpoch(_) => (TARGET_EPOCH_KEY, None),
            ShareGroupRecord::Target(member, _) => (TARGET_KEY, Some(member)),
            ShareGroupRecord::Current(member, _) => (CURRENT_KEY, Some(member)),
            ShareGroupRecord::Own(ShareOnlyRecord::States(_)) => (STATES_KEY, None),
        };
        encode_group_key(kind, group, member)
    }

    /// The record's value; `None` for a tombstone.
    pub fn encode_value(&self) -> Option<Bytes> {
        let mut to = BytesMut::with_capacity(128);
        to.put_i16(VALUE_VERSION);

        match self {
            ShareGroupRecord::Member(_, value) => {
                let value = value.as_ref()?;
                put_nullable(&mut to, value.rack.as_ref());
                put_compact_string(&mut to, &value.client_id);
                put_compact_string(&mut to, &value.client_host);
                write_names(&mut to, &value.topics);
            }
            ShareGroupRecord::Epoch(value) => {
                let value = value.as_ref()?;
                to.put_i32(value.epoch);
                to.put_i64(value.metadata_hash);
            }
            ShareGroupRecord::TargetEpoch(value) => to.put_i32((*value)?),
            ShareGroupRecord::Target(_, value) => write_partitions(&mut to, value.as_ref()?, None),
            ShareGroupRecord::Current(_, value) => {
                let value = value.as_ref()?;
                to.put_i32(value.epoch);
                to.put_i32(value.previous_epoch);
                to.put_i8(STABLE);
                write_partitions(&mut to, &value.assigned, None);
            }
            ShareGroupRecord::Own(ShareOnlyRecord::States(value)) => {
                let value = value.as_ref()?;
                write_topics(&mut to, &value.initializing);
                write_topics(&mut to, &value.initialized);
                put_compact_length(&mut to, value.deleting.len());
                for (id, name) in &value.deleting {
                    to.put_slice(id.0.as_bytes());
                    put_compact_string(&mut to, name);
                    put_varint(&mut to, 0);
                }
            }
        }

        put_varint(&mut to, 0);
        Some(to.freeze())
    }

    /// Reads a key of one of [`ShareGroupRecord::KINDS`] (after its type and group) and its value.
    ///
    /// # Errors
    /// If the bytes do not match their type and version.
    pub(in crate::group) fn read(
        kind: i16,
        key: &mut CoordinatorRecordFieldReader,
        value: Option<&[u8]>,
    ) -> Result<ShareGroupRecord, CoordinatorDecodeError> {
        let mut value = value
            .map(|bytes| CoordinatorRecordFieldReader::for_value(bytes, 0))
            .transpose()?
            .map(|(_, from)| from);
        let from = value.as_mut();

        let record = match kind {
            MEMBER_KEY => {
                ShareGroupRecord::Member(key.read_string()?, from.map(read_member).transpose()?)
            }
            EPOCH_KEY => ShareGroupRecord::Epoch(from.map(read_epoch).transpose()?),
            TARGET_EPOCH_KEY => ShareGroupRecord::TargetEpoch(
                from.map(CoordinatorRecordFieldReader::read_i32).transpose()?,
            ),
            TARGET_KEY => ShareGroupRecord::Target(
                key.read_string()?,
                from.map(read_partitions_without_epochs).transpose()?,
            ),
            CURRENT_KEY => ShareGroupRecord::Current(
                key.read_string()?,
                from.map(read_current_assignment).transpose()?,
            ),
            STATES_KEY => ShareGroupRecord::Own(ShareOnlyRecord::States(
                from.map(read_state_partition_metadata).transpose()?,
            )),
            _ => return Err(CoordinatorDecodeError),
        };

        if let Some(from) = &mut value {
            from.skip_tagged_fields()?;
        }
        Ok(record)
    }
}

fn write_topics(to: &mut BytesMut, topics: &ShareStateTopics) {
    put_compact_length(to, topics.len());
    for (id, topic) in topics {
        to.put_slice(id.0.as_bytes());
        put_compact_string(to, &topic.name);
        put_compact_length(to, topic.partitions.len());
        for number in &topic.partitions {
            to.put_i32(*number);
        }
        put_varint(to, 0);
    }
}

fn read_member(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<ShareMember, CoordinatorDecodeError> {
    Ok(ShareMember {
        rack: from.read_nullable_string()?,
        client_id: from.read_string()?,
        client_host: from.read_string()?,
        topics: read_names(from)?,
    })
}

fn read_epoch(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<GroupEpoch, CoordinatorDecodeError> {
    Ok(GroupEpoch { epoch: from.read_i32()?, metadata_hash: from.read_i64()? })
}

fn read_partitions_without_epochs(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<PartitionSet, CoordinatorDecodeError> {
    read_partitions(from, &mut AssignmentEpochs::new())
}

fn read_current_assignment(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<ShareAssignment, CoordinatorDecodeError> {
    let epoch = from.read_i32()?;
    let previous_epoch = from.read_i32()?;
    from.read_i8()?;
    Ok(ShareAssignment { epoch, previous_epoch, assigned: read_partitions_without_epochs(from)? })
}

fn read_topic_id(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<TopicId, CoordinatorDecodeError> {
    Uuid::from_slice(from.take_slice(16)?).map(TopicId).map_err(|_| CoordinatorDecodeError)
}

fn read_topics(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<ShareStateTopics, CoordinatorDecodeError> {
    let mut topics = ShareStateTopics::new();
    for _ in 0..from.read_array_length()?.ok_or(CoordinatorDecodeError)? {
        let id = read_topic_id(from)?;
        let name = from.read_string()?;
        let partitions = read_numbers(from)?.into_iter().collect();
        from.skip_tagged_fields()?;
        topics.insert(id, ShareGroupTopicPartitions { name, partitions });
    }
    Ok(topics)
}

fn read_state_partition_metadata(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<ShareGroupStatePartitions, CoordinatorDecodeError> {
    let initializing = read_topics(from)?;
    let initialized = read_topics(from)?;
    let mut deleting = BTreeMap::new();
    for _ in 0..from.read_array_length()?.ok_or(CoordinatorDecodeError)? {
        let id = read_topic_id(from)?;
        let name = from.read_string()?;
        from.skip_tagged_fields()?;
        deleting.insert(id, name);
    }
    Ok(ShareGroupStatePartitions { initializing, initialized, deleting })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::record::GroupRecord;

    fn sample_records() -> Vec<ShareGroupRecord> {
        let id = TopicId(Uuid::from_u128(7));
        let member = ShareMember {
            rack: None,
            client_id: Arc::from("c"),
            client_host: Arc::from("/h"),
            topics: BTreeSet::from([Arc::from("t")]),
        };
        let assigned = PartitionSet::from([(id, BTreeSet::from([0, 2]))]);
        let topics = ShareStateTopics::from([(
            id,
            ShareGroupTopicPartitions { name: Arc::from("t"), partitions: BTreeSet::from([1]) },
        )]);
        let states = ShareGroupStatePartitions {
            initializing: topics.clone(),
            initialized: topics,
            deleting: BTreeMap::from([(id, Arc::from("t"))]),
        };
        let current = ShareAssignment { epoch: 3, previous_epoch: 2, assigned: assigned.clone() };
        vec![
            ShareGroupRecord::Member(Arc::from("m"), Some(member)),
            ShareGroupRecord::Epoch(Some(GroupEpoch { epoch: 3, metadata_hash: 9 })),
            ShareGroupRecord::TargetEpoch(Some(3)),
            ShareGroupRecord::Target(Arc::from("m"), Some(assigned)),
            ShareGroupRecord::Current(Arc::from("m"), Some(current)),
            ShareGroupRecord::Own(ShareOnlyRecord::States(Some(states))),
        ]
    }

    #[test]
    fn a_members_bytes_are_kafkas() {
        let record = &sample_records()[0];
        assert_eq!(record.encode_key("g")[..], [0, 10, 0, 1, b'g', 0, 1, b'm']);
        let value = [0, 0, 0, 2, b'c', 3, b'/', b'h', 2, 2, b't', 0];
        assert_eq!(record.encode_value().expect("a value")[..], value);
        let epoch = sample_records()[1].encode_value().expect("a value");
        assert_eq!(epoch[..], [0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 9, 0]);
    }

    #[test]
    fn every_record_round_trips_and_every_truncation_is_rejected() {
        for record in sample_records() {
            let record = GroupRecord::Share { group: Arc::from("g"), record };
            let key = record.encode_key();
            let value = record.encode_value().expect("a value");
            assert_eq!(GroupRecord::decode(&key, Some(&value)), Ok(Some(record)));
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
