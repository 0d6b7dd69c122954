//! The records of consumer groups (KIP-848), byte for byte as Kafka 4 writes them: types 3 to 8 and
//! 16 of `__consumer_offsets`. Their keys have the old encoding, their values are flexible from
//! version 0 on.
//!
//! Type 4 (the partitions of subscribed topics) was replaced by a hash in type 3; it is read and
//! ignored. Kafka uses another hash function, so a log that Kafka has written causes one additional
//! rebalance.

use crate::coordinator::fields::{
    CoordinatorDecodeError, CoordinatorRecordFieldReader, encode_group_key, put_compact_length,
    put_compact_string, put_varint,
};
use crate::group::consumer::image::ConsumerGroupType;
use crate::group::modern::ModernGroupRecord;
use bytes::{BufMut, Bytes, BytesMut};
use kafkarium_protocol::ids::TopicId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use uuid::Uuid;

const EPOCH_KEY: i16 = 3;
const PARTITIONS_KEY: i16 = 4;
const MEMBER_KEY: i16 = 5;
const TARGET_EPOCH_KEY: i16 = 6;
const TARGET_KEY: i16 = 7;
const CURRENT_KEY: i16 = 8;
const REGEX_KEY: i16 = 16;
/// The version of every value.
const VALUE_VERSION: i16 = 0;

/// Partitions by topic. Each topic has at least one.
pub type PartitionSet = BTreeMap<TopicId, BTreeSet<i32>>;

/// The group epoch, with a hash of its topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GroupEpoch {
    /// The number of changes of members, subscriptions and topics.
    pub epoch: i32,
    /// A hash of the topics that the members subscribe to; 0 if it is not known.
    pub metadata_hash: i64,
}

/// The classic protocol's fields of a member that uses it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClassicMemberMetadata {
    /// The session timeout, in milliseconds.
    pub session_timeout_ms: i32,
    /// The supported protocols, with the member's metadata for each.
    pub protocols: Vec<(Arc<str>, Bytes)>,
}

/// A member and its subscription.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConsumerGroupMember {
    /// Its `group.instance.id`, if it is a static member.
    pub instance: Option<Arc<str>>,
    pub rack: Option<Arc<str>>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// Names of topics, sorted.
    pub topics: BTreeSet<Arc<str>>,
    /// A regular expression for names of topics.
    pub regex: Option<Arc<str>>,
    /// The rebalance timeout: how long it may take to revoke partitions, in milliseconds.
    pub rebalance_timeout_ms: i32,
    /// The requested assignor.
    pub assignor: Option<Arc<str>>,
    /// Its fields of the classic protocol, if it uses that.
    pub classic: Option<ClassicMemberMetadata>,
}

/// A member's progress towards its target (`MemberReconciliationState`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum MemberReconciliationState {
    /// It has its target assignment.
    #[default]
    Stable,
    /// It has to revoke partitions first.
    UnrevokedPartitions,
    /// It waits for partitions that other members have to revoke.
    UnreleasedPartitions,
    /// A later release has written this state.
    Unknown,
}

impl MemberReconciliationState {
    pub(in crate::group) fn code(self) -> u8 {
        match self {
            MemberReconciliationState::Stable => 0,
            MemberReconciliationState::UnrevokedPartitions => 1,
            MemberReconciliationState::UnreleasedPartitions => 2,
            MemberReconciliationState::Unknown => 127,
        }
    }

    pub(in crate::group) fn from_code(number: u8) -> MemberReconciliationState {
        match number {
            0 => MemberReconciliationState::Stable,
            1 => MemberReconciliationState::UnrevokedPartitions,
            2 => MemberReconciliationState::UnreleasedPartitions,
            _ => MemberReconciliationState::Unknown,
        }
    }
}

/// A member's current assignment.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConsumerMemberAssignment {
    /// Its epoch: −2 for a static member that left temporarily, 0 for one that has not joined yet.
    pub epoch: i32,
    /// The previous epoch: the response with the current one may have been lost.
    pub previous_epoch: i32,
    /// Its progress towards its target.
    pub state: MemberReconciliationState,
    /// Partitions that it owns.
    pub assigned: PartitionSet,
    /// Partitions that it has to revoke and may still use.
    pub pending_revocation: PartitionSet,
    /// The epoch in which it got each partition: from then on it may commit for it (KIP-1251).
    pub assignment_epochs: AssignmentEpochs,
}

/// The epoch in which a member got each of its partitions.
pub type AssignmentEpochs = BTreeMap<(TopicId, i32), i32>;

/// Partitions one by one.
pub(crate) fn iter_partitions(partitions: &PartitionSet) -> impl Iterator<Item = (TopicId, i32)> {
    partitions.iter().flat_map(|(topic, numbers)| numbers.iter().map(|number| (*topic, *number)))
}

/// The topics of a regular expression.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResolvedRegex {
    /// Their names.
    pub topics: BTreeSet<Arc<str>>,
    /// The metadata offset at which they were resolved.
    pub version: i64,
    /// When, in milliseconds of wall time.
    pub at_ms: i64,
}

/// A record of a consumer group.
pub type ConsumerGroupRecord = ModernGroupRecord<ConsumerGroupType>;

/// A record that only consumer groups have. `None` as value is a tombstone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConsumerOnlyRecord {
    /// The partitions of its topics, from an older release.
    TopicPartitions,
    /// A regular expression that members subscribe to.
    Regex(Arc<str>, Option<ResolvedRegex>),
}

impl ConsumerGroupRecord {
    /// The record types, with which keys begin.
    pub const KINDS: [i16; 7] = [
        EPOCH_KEY,
        PARTITIONS_KEY,
        MEMBER_KEY,
        TARGET_EPOCH_KEY,
        TARGET_KEY,
        CURRENT_KEY,
        REGEX_KEY,
    ];

    pub(crate) fn encode_key(&self, group: &str) -> Bytes {
        let (kind, name) = match self {
            ConsumerGroupRecord::Epoch(_) => (EPOCH_KEY, None),
            ConsumerGroupRecord::Own(ConsumerOnlyRecord::TopicPartitions) => (PARTITIONS_KEY, None),
            ConsumerGroupRecord::Member(member, _) => (MEMBER_KEY, Some(member)),
            ConsumerGroupRecord::TargetEpoch(_) => (TARGET_EPOCH_KEY, None),
            ConsumerGroupRecord::Target(member, _) => (TARGET_KEY, Some(member)),
            ConsumerGroupRecord::Current(member, _) => (CURRENT_KEY, Some(member)),
            ConsumerGroupRecord::Own(ConsumerOnlyRecord::Regex(regex, _)) => {
                (REGEX_KEY, Some(regex))
            }
        };
        encode_group_key(kind, group, name)
    }

    /// The record's value; `None` for a tombstone.
    pub fn encode_value(&self) -> Option<Bytes> {
        let mut to = BytesMut::with_capacity(128);
        to.put_i16(VALUE_VERSION);

        match self {
            ConsumerGroupRecord::Epoch(value) => write_epoch(&mut to, value.as_ref()?),
            ConsumerGroupRecord::Own(ConsumerOnlyRecord::TopicPartitions) => return None,
            ConsumerGroupRecord::Member(_, value) => write_member(&mut to, value.as_ref()?),
            ConsumerGroupRecord::TargetEpoch(value) => {
                to.put_i32((*value)?);
                put_varint(&mut to, 0);
            }
            ConsumerGroupRecord::Target(_, value) => {
                write_partitions(&mut to, value.as_ref()?, None);
                put_varint(&mut to, 0);
            }
            ConsumerGroupRecord::Current(_, value) => {
                write_current_assignment(&mut to, value.as_ref()?)
            }
            ConsumerGroupRecord::Own(ConsumerOnlyRecord::Regex(_, value)) => {
                let value = value.as_ref()?;
                write_names(&mut to, &value.topics);
                to.put_i64(value.version);
                to.put_i64(value.at_ms);
                put_varint(&mut to, 0);
            }
        }
        Some(to.freeze())
    }

    /// Reads a key of one of [`ConsumerGroupRecord::KINDS`] (after its type and group) and its
    /// value.
    ///
    /// # Errors
    /// If the bytes do not match their type and version.
    pub(in crate::group) fn read(
        kind: i16,
        key: &mut CoordinatorRecordFieldReader,
        value: Option<&[u8]>,
    ) -> Result<ConsumerGroupRecord, CoordinatorDecodeError> {
        // A tombstone has no value.
        let mut value = value
            .map(|bytes| CoordinatorRecordFieldReader::for_value(bytes, 0))
            .transpose()?
            .map(|(_, from)| from);
        let from = value.as_mut();

        Ok(match kind {
            EPOCH_KEY => ConsumerGroupRecord::Epoch(from.map(read_epoch).transpose()?),
            PARTITIONS_KEY => ConsumerGroupRecord::Own(ConsumerOnlyRecord::TopicPartitions),
            MEMBER_KEY => {
                ConsumerGroupRecord::Member(key.read_string()?, from.map(read_member).transpose()?)
            }
            TARGET_EPOCH_KEY => {
                ConsumerGroupRecord::TargetEpoch(from.map(read_target_epoch).transpose()?)
            }
            TARGET_KEY => ConsumerGroupRecord::Target(
                key.read_string()?,
                from.map(read_target_assignment).transpose()?,
            ),
            CURRENT_KEY => ConsumerGroupRecord::Current(
                key.read_string()?,
                from.map(read_current_assignment).transpose()?,
            ),
            REGEX_KEY => ConsumerGroupRecord::Own(ConsumerOnlyRecord::Regex(
                key.read_string()?,
                from.map(read_resolved_regex).transpose()?,
            )),
            _ => return Err(CoordinatorDecodeError),
        })
    }
}

pub(in crate::group) fn put_nullable(to: &mut BytesMut, text: Option<&Arc<str>>) {
    match text {
        Some(text) => put_compact_string(to, text),
        None => put_varint(to, 0),
    }
}

pub(in crate::group) fn write_names(to: &mut BytesMut, names: &BTreeSet<Arc<str>>) {
    put_compact_length(to, names.len());
    for name in names {
        put_compact_string(to, name);
    }
}

fn write_epoch(to: &mut BytesMut, value: &GroupEpoch) {
    to.put_i32(value.epoch);
    if value.metadata_hash == 0 {
        put_varint(to, 0);
        return;
    }
    to.put_slice(&[1, 0, 8]);
    to.put_i64(value.metadata_hash);
}

/// Encodes the value of the record with a member's subscription and settings.
fn write_member(to: &mut BytesMut, member: &ConsumerGroupMember) {
    put_nullable(to, member.instance.as_ref());
    put_nullable(to, member.rack.as_ref());
    put_compact_string(to, &member.client_id);
    put_compact_string(to, &member.client_host);
    write_names(to, &member.topics);
    put_nullable(to, member.regex.as_ref());
    to.put_i32(member.rebalance_timeout_ms);
    put_nullable(to, member.assignor.as_ref());

    // The fields of the classic protocol are the only tagged field.
    let Some(classic) = &member.classic else {
        put_varint(to, 0);
        return;
    };
    let mut tagged = BytesMut::new();
    // A nullable struct begins with a byte: 1 if it is not null.
    tagged.put_u8(1);
    tagged.put_i32(classic.session_timeout_ms);
    put_compact_length(&mut tagged, classic.protocols.len());
    for (name, metadata) in &classic.protocols {
        put_compact_string(&mut tagged, name);
        put_compact_length(&mut tagged, metadata.len());
        tagged.put_slice(metadata);
        put_varint(&mut tagged, 0);
    }
    put_varint(&mut tagged, 0);

    // One tagged field follows, with the tag 0.
    to.put_slice(&[1, 0]);
    put_varint(to, u32::try_from(tagged.len()).expect("what comes from the wire is below 2 GiB"));
    to.put_slice(&tagged);
}

/// Writes partitions, with their assignment epochs if the record has them.
pub(in crate::group) fn write_partitions(
    to: &mut BytesMut,
    partitions: &PartitionSet,
    assignment_epochs: Option<&AssignmentEpochs>,
) {
    put_compact_length(to, partitions.len());
    for (topic, numbers) in partitions {
        to.put_slice(topic.0.as_bytes());
        put_compact_length(to, numbers.len());
        for number in numbers {
            to.put_i32(*number);
        }
        let Some(assignment_epochs) = assignment_epochs else {
            put_varint(to, 0);
            continue;
        };

        let mut epochs = BytesMut::new();
        put_compact_length(&mut epochs, numbers.len());
        for number in numbers {
            epochs.put_i32(assignment_epochs.get(&(*topic, *number)).copied().unwrap_or(0));
        }
        // One tagged field follows, with the tag 0.
        to.put_slice(&[1, 0]);
        put_varint(to, u32::try_from(epochs.len()).expect("a topic has fewer partitions"));
        to.put_slice(&epochs);
    }
}

fn write_current_assignment(to: &mut BytesMut, value: &ConsumerMemberAssignment) {
    to.put_i32(value.epoch);
    to.put_i32(value.previous_epoch);
    to.put_u8(value.state.code());
    write_partitions(to, &value.assigned, Some(&value.assignment_epochs));
    write_partitions(to, &value.pending_revocation, Some(&value.assignment_epochs));
    put_varint(to, 0);
}

fn read_epoch(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<GroupEpoch, CoordinatorDecodeError> {
    let epoch = from.read_i32()?;
    let mut metadata_hash = 0;
    for (tag, bytes) in from.read_tagged_fields()? {
        if tag == 0 {
            metadata_hash = CoordinatorRecordFieldReader::for_tagged_field(bytes).read_i64()?;
        }
    }
    Ok(GroupEpoch { epoch, metadata_hash })
}

pub(in crate::group) fn read_names(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<BTreeSet<Arc<str>>, CoordinatorDecodeError> {
    (0..from.read_array_length()?.ok_or(CoordinatorDecodeError)?)
        .map(|_| from.read_string())
        .collect()
}

fn read_member(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<ConsumerGroupMember, CoordinatorDecodeError> {
    let mut member = ConsumerGroupMember {
        instance: from.read_nullable_string()?,
        rack: from.read_nullable_string()?,
        client_id: from.read_string()?,
        client_host: from.read_string()?,
        topics: read_names(from)?,
        regex: from.read_nullable_string()?,
        rebalance_timeout_ms: from.read_i32()?,
        assignor: from.read_nullable_string()?,
        classic: None,
    };

    for (tag, bytes) in from.read_tagged_fields()? {
        if tag == 0 {
            member.classic =
                read_classic_metadata(&mut CoordinatorRecordFieldReader::for_tagged_field(bytes))?;
        }
    }
    Ok(member)
}

fn read_classic_metadata(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<Option<ClassicMemberMetadata>, CoordinatorDecodeError> {
    if from.read_i8()? != 1 {
        return Ok(None);
    }
    let session_timeout_ms = from.read_i32()?;
    let mut protocols = Vec::new();
    for _ in 0..from.read_array_length()?.ok_or(CoordinatorDecodeError)? {
        protocols.push((from.read_string()?, from.read_bytes()?));
        from.skip_tagged_fields()?;
    }
    from.skip_tagged_fields()?;
    Ok(Some(ClassicMemberMetadata { session_timeout_ms, protocols }))
}

/// Reads partitions. Their assignment epochs, if the record has them, go to `assignment_epochs`.
pub(in crate::group) fn read_partitions(
    from: &mut CoordinatorRecordFieldReader,
    assignment_epochs: &mut AssignmentEpochs,
) -> Result<PartitionSet, CoordinatorDecodeError> {
    let mut partitions = PartitionSet::new();
    for _ in 0..from.read_array_length()?.ok_or(CoordinatorDecodeError)? {
        let id =
            TopicId(Uuid::from_slice(from.take_slice(16)?).map_err(|_| CoordinatorDecodeError)?);
        let numbers = read_numbers(from)?;
        for (tag, bytes) in from.read_tagged_fields()? {
            if tag == 0 {
                let epochs =
                    read_numbers(&mut CoordinatorRecordFieldReader::for_tagged_field(bytes))?;
                if epochs.len() == numbers.len() {
                    assignment_epochs
                        .extend(numbers.iter().map(|number| (id, *number)).zip(epochs));
                }
            }
        }

        if !numbers.is_empty() {
            partitions.insert(id, numbers.into_iter().collect());
        }
    }
    Ok(partitions)
}

pub(in crate::group) fn read_numbers(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<Vec<i32>, CoordinatorDecodeError> {
    (0..from.read_array_length()?.ok_or(CoordinatorDecodeError)?).map(|_| from.read_i32()).collect()
}

fn read_target_epoch(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<i32, CoordinatorDecodeError> {
    let epoch = from.read_i32()?;
    from.skip_tagged_fields()?;
    Ok(epoch)
}

fn read_target_assignment(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<PartitionSet, CoordinatorDecodeError> {
    let partitions = read_partitions(from, &mut AssignmentEpochs::new())?;
    from.skip_tagged_fields()?;
    Ok(partitions)
}

fn read_current_assignment(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<ConsumerMemberAssignment, CoordinatorDecodeError> {
    let mut assignment_epochs = AssignmentEpochs::new();
    let mut current = ConsumerMemberAssignment {
        epoch: from.read_i32()?,
        previous_epoch: from.read_i32()?,
        state: MemberReconciliationState::from_code(from.read_i8()?.cast_unsigned()),
        assigned: read_partitions(from, &mut assignment_epochs)?,
        pending_revocation: read_partitions(from, &mut assignment_epochs)?,
        assignment_epochs,
    };
    from.skip_tagged_fields()?;

    // Releases before 4.3 did not write them.
    for partition in
        iter_partitions(&current.assigned).chain(iter_partitions(&current.pending_revocation))
    {
        current.assignment_epochs.entry(partition).or_insert(current.epoch.max(0));
    }
    Ok(current)
}

fn read_resolved_regex(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<ResolvedRegex, CoordinatorDecodeError> {
    let regex = ResolvedRegex {
        topics: read_names(from)?,
        version: from.read_i64()?,
        at_ms: from.read_i64()?,
    };
    from.skip_tagged_fields()?;
    Ok(regex)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::record::GroupRecord;

    fn partitions() -> PartitionSet {
        PartitionSet::from([(TopicId(Uuid::from_u128(7)), BTreeSet::from([1, 300]))])
    }

    fn member(classic: Option<ClassicMemberMetadata>) -> ConsumerGroupMember {
        ConsumerGroupMember {
            instance: Some(Arc::from("i")),
            rack: None,
            client_id: Arc::from("c"),
            client_host: Arc::from("/h"),
            topics: BTreeSet::from([Arc::from("a"), Arc::from("b")]),
            regex: Some(Arc::from("x.*")),
            rebalance_timeout_ms: 300_000,
            assignor: None,
            classic,
        }
    }

    fn sample_records() -> Vec<ConsumerGroupRecord> {
        let classic = ClassicMemberMetadata {
            session_timeout_ms: 10_000,
            protocols: vec![
                (Arc::from("range"), Bytes::from(vec![7; 200])),
                (Arc::from("other"), Bytes::new()),
            ],
        };
        let current = ConsumerMemberAssignment {
            epoch: 5,
            previous_epoch: 4,
            state: MemberReconciliationState::UnrevokedPartitions,
            assigned: partitions(),
            pending_revocation: PartitionSet::new(),
            assignment_epochs: AssignmentEpochs::from([
                ((TopicId(Uuid::from_u128(7)), 1), 3),
                ((TopicId(Uuid::from_u128(7)), 300), 5),
            ]),
        };
        let regex =
            ResolvedRegex { topics: BTreeSet::from([Arc::from("t")]), version: 12, at_ms: 99 };
        let name = || Arc::from("m-1");
        vec![
            ConsumerGroupRecord::Epoch(Some(GroupEpoch { epoch: 10, metadata_hash: 0 })),
            ConsumerGroupRecord::Epoch(Some(GroupEpoch { epoch: 10, metadata_hash: -3 })),
            ConsumerGroupRecord::Member(name(), Some(member(None))),
            ConsumerGroupRecord::Member(name(), Some(member(Some(classic)))),
            ConsumerGroupRecord::TargetEpoch(Some(10)),
            ConsumerGroupRecord::Target(name(), Some(partitions())),
            ConsumerGroupRecord::Current(name(), Some(current)),
            ConsumerGroupRecord::Own(ConsumerOnlyRecord::Regex(Arc::from("x.*"), Some(regex))),
            ConsumerGroupRecord::Epoch(None),
            ConsumerGroupRecord::Member(name(), None),
            ConsumerGroupRecord::TargetEpoch(None),
            ConsumerGroupRecord::Target(name(), None),
            ConsumerGroupRecord::Current(name(), None),
            ConsumerGroupRecord::Own(ConsumerOnlyRecord::Regex(Arc::from("x.*"), None)),
            ConsumerGroupRecord::Own(ConsumerOnlyRecord::TopicPartitions),
        ]
    }

    #[test]
    fn every_record_round_trips_and_every_truncation_is_rejected() {
        for record in sample_records() {
            let record = GroupRecord::Consumer { group: Arc::from("g"), record };
            let key = record.encode_key();
            let value = record.encode_value();
            assert_eq!(GroupRecord::decode(&key, value.as_deref()), Ok(Some(record.clone())));
            for cut in 0..key.len() {
                assert_eq!(
                    GroupRecord::decode(&key[..cut], value.as_deref()),
                    Err(CoordinatorDecodeError),
                    "{record:?} at {cut}"
                );
            }
            for cut in 0..value.as_ref().map_or(0, Bytes::len) {
                let cut_value = value.as_ref().map(|value| &value[..cut]);
                assert_eq!(
                    GroupRecord::decode(&key, cut_value),
                    Err(CoordinatorDecodeError),
                    "{record:?} at {cut}"
                );
            }
        }
    }

    #[test]
    fn the_bytes_are_kafkas() {
        let epoch = ConsumerGroupRecord::Epoch(Some(GroupEpoch { epoch: 10, metadata_hash: 2 }));
        assert_eq!(epoch.encode_key("g")[..], [0, 3, 0, 1, b'g']);
        assert_eq!(
            epoch.encode_value().expect("a value")[..],
            [0, 0, 0, 0, 0, 10, 1, 0, 8, 0, 0, 0, 0, 0, 0, 0, 2]
        );
        let target = ConsumerGroupRecord::Target(Arc::from("m"), Some(partitions()));
        assert_eq!(target.encode_key("g")[..], [0, 7, 0, 1, b'g', 0, 1, b'm']);
        let mut value = vec![0, 0, 2];
        value.extend([0; 15]);
        value.extend([7, 3, 0, 0, 0, 1, 0, 0, 1, 44, 0, 0]);
        assert_eq!(target.encode_value().expect("a value")[..], value);
        let current = ConsumerGroupRecord::Current(
            Arc::from("m"),
            Some(ConsumerMemberAssignment { epoch: -2, ..ConsumerMemberAssignment::default() }),
        );
        assert_eq!(current.encode_key("g")[..2], [0, 8]);
        assert_eq!(
            current.encode_value().expect("a value")[..],
            [0, 0, 255, 255, 255, 254, 0, 0, 0, 0, 0, 1, 1, 0]
        );
        let topic = TopicId(Uuid::from_u128(7));
        let with_epochs = ConsumerMemberAssignment {
            epoch: 5,
            assigned: PartitionSet::from([(topic, BTreeSet::from([2]))]),
            assignment_epochs: AssignmentEpochs::from([((topic, 2), 3)]),
            ..ConsumerMemberAssignment::default()
        };
        let mut value = vec![0, 0, 0, 0, 0, 5, 0, 0, 0, 0, 0, 2];
        value.extend(topic.0.as_bytes());
        let without_epochs = [&value[..], &[2, 0, 0, 0, 2, 0, 1, 0]].concat();
        value.extend([2, 0, 0, 0, 2, 1, 0, 5, 2, 0, 0, 0, 3, 1, 0]);
        let with_epochs = ConsumerGroupRecord::Current(Arc::from("m"), Some(with_epochs));
        assert_eq!(with_epochs.encode_value().expect("a value")[..], value);
        // Releases before 4.3 have no assignment epochs: the member's epoch counts.
        let read = GroupRecord::decode(&with_epochs.encode_key("g"), Some(&without_epochs));
        let Ok(Some(GroupRecord::Consumer {
            record: ConsumerGroupRecord::Current(_, Some(read)),
            ..
        })) = read
        else {
            panic!("{read:?}")
        };
        assert_eq!(read.assignment_epochs, AssignmentEpochs::from([((topic, 2), 5)]));
        let value = ConsumerGroupRecord::Member(Arc::from("m"), Some(member(None)))
            .encode_value()
            .expect("a value");
        let mut expected = vec![
            0, 0, 2, b'i', 0, 2, b'c', 3, b'/', b'h', 3, 2, b'a', 2, b'b', 4, b'x', b'.', b'*',
        ];
        expected.extend(300_000_i32.to_be_bytes());
        expected.extend([0, 0]);
        assert_eq!(value[..], expected);
    }
}
