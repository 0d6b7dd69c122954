//! The records of Streams groups (KIP-1071), byte for byte as Kafka 4.2 writes them: types 17 and
//! 19 to 23 of `__consumer_offsets`. Their keys have the old encoding, their values are flexible
//! from version 0 on.
//!
//! Kafka uses another hash function for the topics, so a log that Kafka has written causes one
//! additional rebalance.

use crate::coordinator::fields::{
    CoordinatorDecodeError, CoordinatorRecordFieldReader, encode_group_key, put_compact_length,
    put_compact_string, put_varint,
};
use crate::group::consumer::record::{MemberReconciliationState, put_nullable, read_numbers};
use crate::group::modern::ModernGroupRecord;
use crate::group::streams::image::StreamsGroupType;
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages::streams_group_heartbeat_request::Topology;
use kafka_protocol::protocol::{Decodable, Encodable};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const EPOCH_KEY: i16 = 17;
const MEMBER_KEY: i16 = 19;
const TARGET_EPOCH_KEY: i16 = 20;
const TARGET_KEY: i16 = 21;
const CURRENT_KEY: i16 = 22;
const TOPOLOGY_KEY: i16 = 23;
/// The version of every value.
const VALUE_VERSION: i16 = 0;
/// No topology has been found valid.
pub(crate) const NOT_VALIDATED: i32 = -1;

/// Tasks by subtopology. Each subtopology has at least one.
pub(crate) type SubtopologyTasks = BTreeMap<Arc<str>, BTreeSet<i32>>;

/// What a member does with a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
pub enum StreamsTaskRole {
    /// It processes records.
    Active,
    /// It keeps a replica of the state.
    Standby,
    /// It prepares to become active.
    Warmup,
}

impl StreamsTaskRole {
    /// In the order of messages and records.
    pub const ALL: &[StreamsTaskRole] = <StreamsTaskRole as strum::VariantArray>::VARIANTS;
}

/// The tasks of a member.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TasksByRole {
    pub active: SubtopologyTasks,
    pub standby: SubtopologyTasks,
    pub warmup: SubtopologyTasks,
}

impl TasksByRole {
    pub(crate) fn tasks_for(&self, role: StreamsTaskRole) -> &SubtopologyTasks {
        match role {
            StreamsTaskRole::Active => &self.active,
            StreamsTaskRole::Standby => &self.standby,
            StreamsTaskRole::Warmup => &self.warmup,
        }
    }

    /// Builds a set from the tasks of each role.
    pub fn from_fn(mut tasks_for: impl FnMut(StreamsTaskRole) -> SubtopologyTasks) -> TasksByRole {
        TasksByRole {
            active: tasks_for(StreamsTaskRole::Active),
            standby: tasks_for(StreamsTaskRole::Standby),
            warmup: tasks_for(StreamsTaskRole::Warmup),
        }
    }

    pub fn is_empty(&self) -> bool {
        StreamsTaskRole::ALL.iter().all(|role| self.tasks_for(*role).is_empty())
    }
}

/// The group epoch, with its topics and settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamsEpochRecord {
    /// The number of changes of members, topology and topics.
    pub epoch: i32,
    /// A hash of the topology's topics; 0 if it is not known.
    pub metadata_hash: i64,
    /// The epoch of the topology whose topics all exist; [`NOT_VALIDATED`] if some are missing.
    pub validated_topology_epoch: i32,
    /// The settings of the assignment.
    pub configs: BTreeMap<Arc<str>, Arc<str>>,
}

/// A member, as its heartbeats describe it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StreamsMember {
    /// Its `group.instance.id`.
    pub instance: Option<Arc<str>>,
    pub rack: Option<Arc<str>>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// The rebalance timeout: how long it may take to revoke tasks, in milliseconds.
    pub rebalance_timeout_ms: i32,
    pub topology_epoch: i32,
    /// The process, which may have several members.
    pub process: Arc<str>,
    /// The host and port at which the process answers interactive queries.
    pub endpoint: Option<(Arc<str>, u16)>,
    /// Its client tags.
    pub tags: BTreeMap<Arc<str>, Arc<str>>,
}

/// A member's current tasks.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StreamsAssignment {
    pub epoch: i32,
    /// The previous epoch: the response with the current one may have been lost.
    pub previous_epoch: i32,
    /// Its progress towards its target.
    pub state: MemberReconciliationState,
    /// Tasks that it may run.
    pub assigned: TasksByRole,
    /// Tasks that it has to revoke and may still run.
    pub pending_revocation: TasksByRole,
    /// The epoch in which it got each active task: from then on it may commit for it (KIP-1251).
    pub assignment_epochs: BTreeMap<(Arc<str>, i32), i32>,
}

/// A record of a Streams group. The assignments of its members are tasks.
pub(crate) type StreamsGroupRecord = ModernGroupRecord<StreamsGroupType>;

/// A record that only Streams groups have. `None` as value is a tombstone.
#[derive(Debug, Clone, PartialEq)]
pub enum StreamsOnlyRecord {
    /// The application's topology.
    Topology(Option<Topology>),
}

// `kafka-protocol` derives only `PartialEq`, but a topology has no floating-point numbers.
impl Eq for StreamsOnlyRecord {}

impl StreamsGroupRecord {
    /// The record types, with which keys begin.
    pub const KINDS: [i16; 6] =
        [EPOCH_KEY, MEMBER_KEY, TARGET_EPOCH_KEY, TARGET_KEY, CURRENT_KEY, TOPOLOGY_KEY];

    pub(crate) fn encode_key(&self, group: &str) -> Bytes {
        let (kind, member) = match self {
            StreamsGroupRecord::Epoch(_) => (EPOCH_KEY, None),
            StreamsGroupRecord::Member(member, _) => (MEMBER_KEY, Some(member)),
            StreamsGroupRecord::TargetEpoch(_) => (TARGET_EPOCH_KEY, None),
            StreamsGroupRecord::Target(member, _) => (TARGET_KEY, Some(member)),
            StreamsGroupRecord::Current(member, _) => (CURRENT_KEY, Some(member)),
            StreamsGroupRecord::Own(StreamsOnlyRecord::Topology(_)) => (TOPOLOGY_KEY, None),
        };
        encode_group_key(kind, group, member)
    }

    /// The record's value; `None` for a tombstone.
    pub fn encode_value(&self) -> Option<Bytes> {
        let mut to = BytesMut::with_capacity(128);
        to.put_i16(VALUE_VERSION);

        match self {
            StreamsGroupRecord::Epoch(value) => write_epoch(&mut to, value.as_ref()?),
            StreamsGroupRecord::Member(_, value) => write_member(&mut to, value.as_ref()?),
            StreamsGroupRecord::TargetEpoch(value) => {
                to.put_i32((*value)?);
                put_varint(&mut to, 0);
            }
            StreamsGroupRecord::Target(_, value) => {
                write_tasks(&mut to, value.as_ref()?, None);
                put_varint(&mut to, 0);
            }
            StreamsGroupRecord::Current(_, value) => {
                write_current_assignment(&mut to, value.as_ref()?)
            }
            StreamsGroupRecord::Own(StreamsOnlyRecord::Topology(value)) => {
                write_topology(&mut to, value.as_ref()?)
            }
        }
        Some(to.freeze())
    }

    /// Reads a key of one of [`StreamsGroupRecord::KINDS`] (after its type and group) and its
    /// value.
    ///
    /// # Errors
    /// If the bytes do not match their type and version.
    pub(in crate::group) fn read(
        kind: i16,
        key: &mut CoordinatorRecordFieldReader,
        value: Option<&[u8]>,
    ) -> Result<StreamsGroupRecord, CoordinatorDecodeError> {
        if kind == TOPOLOGY_KEY {
            let after_version = value.map(|bytes| bytes.get(2..).unwrap_or_default());
            let topology = after_version.map(read_topology).transpose()?;
            return Ok(StreamsGroupRecord::Own(StreamsOnlyRecord::Topology(topology)));
        }

        let mut value = value
            .map(|bytes| CoordinatorRecordFieldReader::for_value(bytes, 0))
            .transpose()?
            .map(|(_, from)| from);
        let from = value.as_mut();
        Ok(match kind {
            EPOCH_KEY => StreamsGroupRecord::Epoch(from.map(read_epoch).transpose()?),
            MEMBER_KEY => {
                StreamsGroupRecord::Member(key.read_string()?, from.map(read_member).transpose()?)
            }
            TARGET_EPOCH_KEY => StreamsGroupRecord::TargetEpoch(
                from.map(CoordinatorRecordFieldReader::read_i32).transpose()?,
            ),
            TARGET_KEY => {
                let read = |from: &mut CoordinatorRecordFieldReader| {
                    read_tasks(from, &mut BTreeMap::new())
                };
                StreamsGroupRecord::Target(key.read_string()?, from.map(read).transpose()?)
            }
            CURRENT_KEY => StreamsGroupRecord::Current(
                key.read_string()?,
                from.map(read_current_assignment).transpose()?,
            ),
            _ => return Err(CoordinatorDecodeError),
        })
    }
}

/// Writes a topology, which has the same bytes here as in version 0 of StreamsGroupHeartbeat. The
/// tags of a request mean nothing in a record, so they are left out.
pub(crate) fn write_topology(to: &mut BytesMut, topology: &Topology) {
    let mut topology = topology.clone();
    topology.unknown_tagged_fields.clear();
    for subtopology in &mut topology.subtopologies {
        subtopology.unknown_tagged_fields.clear();
        for group in &mut subtopology.copartition_groups {
            group.unknown_tagged_fields.clear();
        }

        let changelogs = subtopology.state_changelog_topics.iter_mut();
        for topic in changelogs.chain(&mut subtopology.repartition_source_topics) {
            topic.unknown_tagged_fields.clear();
            for config in &mut topic.topic_configs {
                config.unknown_tagged_fields.clear();
            }
        }
    }

    topology.encode(to, VALUE_VERSION).expect("version 0 has every field");
}

/// Reads what [`write_topology`] has written.
///
/// # Errors
/// If the bytes are no topology.
pub(crate) fn read_topology(bytes: &[u8]) -> Result<Topology, CoordinatorDecodeError> {
    Topology::decode(&mut Bytes::copy_from_slice(bytes), VALUE_VERSION)
        .map_err(|_| CoordinatorDecodeError)
}

fn write_string_map(to: &mut BytesMut, pairs: &BTreeMap<Arc<str>, Arc<str>>) {
    put_compact_length(to, pairs.len());
    for (key, value) in pairs {
        put_compact_string(to, key);
        put_compact_string(to, value);
        put_varint(to, 0);
    }
}

fn read_string_map(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<BTreeMap<Arc<str>, Arc<str>>, CoordinatorDecodeError> {
    let mut pairs = BTreeMap::new();
    for _ in 0..from.read_array_length()?.unwrap_or(0) {
        pairs.insert(from.read_string()?, from.read_string()?);
        from.skip_tagged_fields()?;
    }
    Ok(pairs)
}

fn write_epoch(to: &mut BytesMut, value: &StreamsEpochRecord) {
    to.put_i32(value.epoch);
    to.put_i64(value.metadata_hash);
    let mut configs = BytesMut::new();
    write_string_map(&mut configs, &value.configs);
    let is_validated = value.validated_topology_epoch != NOT_VALIDATED;
    put_varint(to, 1 + u32::from(is_validated));
    if is_validated {
        to.put_slice(&[0, 4]);
        to.put_i32(value.validated_topology_epoch);
    }
    to.put_u8(1);
    put_varint(to, u32::try_from(configs.len()).expect("a few settings"));
    to.put_slice(&configs);
}

fn read_epoch(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<StreamsEpochRecord, CoordinatorDecodeError> {
    let epoch = from.read_i32()?;
    let metadata_hash = from.read_i64()?;
    let mut validated_topology_epoch = NOT_VALIDATED;
    let mut configs = BTreeMap::new();
    for (tag, bytes) in from.read_tagged_fields()? {
        match tag {
            0 => {
                validated_topology_epoch =
                    CoordinatorRecordFieldReader::for_tagged_field(bytes).read_i32()?
            }
            1 => {
                configs =
                    read_string_map(&mut CoordinatorRecordFieldReader::for_tagged_field(bytes))?
            }
            _ => {}
        }
    }
    Ok(StreamsEpochRecord { epoch, metadata_hash, validated_topology_epoch, configs })
}

fn write_member(to: &mut BytesMut, member: &StreamsMember) {
    put_nullable(to, member.instance.as_ref());
    put_nullable(to, member.rack.as_ref());
    put_compact_string(to, &member.client_id);
    put_compact_string(to, &member.client_host);
    to.put_i32(member.rebalance_timeout_ms);
    to.put_i32(member.topology_epoch);
    put_compact_string(to, &member.process);

    match &member.endpoint {
        None => to.put_i8(-1),
        Some((host, port)) => {
            to.put_i8(1);
            put_compact_string(to, host);
            to.put_u16(*port);
            put_varint(to, 0);
        }
    }

    write_string_map(to, &member.tags);
    put_varint(to, 0);
}

fn read_member(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<StreamsMember, CoordinatorDecodeError> {
    let mut member = StreamsMember {
        instance: from.read_nullable_string()?,
        rack: from.read_nullable_string()?,
        client_id: from.read_string()?,
        client_host: from.read_string()?,
        rebalance_timeout_ms: from.read_i32()?,
        topology_epoch: from.read_i32()?,
        process: from.read_string()?,
        ..StreamsMember::default()
    };

    if from.read_i8()? >= 0 {
        member.endpoint = Some((from.read_string()?, from.read_i16()?.cast_unsigned()));
        from.skip_tagged_fields()?;
    }
    member.tags = read_string_map(from)?;
    from.skip_tagged_fields()?;
    Ok(member)
}

/// Writes the tasks of each role. Active ones have their assignment epochs if the record has them.
fn write_tasks(
    to: &mut BytesMut,
    tasks: &TasksByRole,
    assignment_epochs: Option<&BTreeMap<(Arc<str>, i32), i32>>,
) {
    for &role in StreamsTaskRole::ALL {
        put_compact_length(to, tasks.tasks_for(role).len());
        for (subtopology, numbers) in tasks.tasks_for(role) {
            put_compact_string(to, subtopology);
            put_compact_length(to, numbers.len());
            numbers.iter().for_each(|number| to.put_i32(*number));
            let (Some(assignment_epochs), StreamsTaskRole::Active) = (assignment_epochs, role)
            else {
                put_varint(to, 0);
                continue;
            };

            let mut epochs = BytesMut::new();
            put_compact_length(&mut epochs, numbers.len());
            for number in numbers {
                epochs.put_i32(
                    assignment_epochs
                        .get(&(Arc::clone(subtopology), *number))
                        .copied()
                        .unwrap_or(0),
                );
            }
            // One tagged field follows, with the tag 0.
            to.put_slice(&[1, 0]);
            put_varint(to, u32::try_from(epochs.len()).expect("a subtopology has fewer tasks"));
            to.put_slice(&epochs);
        }
    }
}

fn read_tasks(
    from: &mut CoordinatorRecordFieldReader,
    assignment_epochs: &mut BTreeMap<(Arc<str>, i32), i32>,
) -> Result<TasksByRole, CoordinatorDecodeError> {
    Ok(TasksByRole {
        active: read_tasks_of_role(from, assignment_epochs)?,
        standby: read_tasks_of_role(from, assignment_epochs)?,
        warmup: read_tasks_of_role(from, assignment_epochs)?,
    })
}

fn read_tasks_of_role(
    from: &mut CoordinatorRecordFieldReader,
    assignment_epochs: &mut BTreeMap<(Arc<str>, i32), i32>,
) -> Result<SubtopologyTasks, CoordinatorDecodeError> {
    let mut tasks = SubtopologyTasks::new();
    for _ in 0..from.read_array_length()?.ok_or(CoordinatorDecodeError)? {
        let subtopology = from.read_string()?;
        let numbers = read_numbers(from)?;
        for (tag, bytes) in from.read_tagged_fields()? {
            if tag == 0 {
                let epochs =
                    read_numbers(&mut CoordinatorRecordFieldReader::for_tagged_field(bytes))?;
                let task_ids = numbers.iter().map(|number| (Arc::clone(&subtopology), *number));
                assignment_epochs.extend(task_ids.zip(epochs));
            }
        }
        if !numbers.is_empty() {
            tasks.insert(subtopology, numbers.into_iter().collect());
        }
    }
    Ok(tasks)
}

fn write_current_assignment(to: &mut BytesMut, value: &StreamsAssignment) {
    to.put_i32(value.epoch);
    to.put_i32(value.previous_epoch);
    to.put_u8(value.state.code());
    write_tasks(to, &value.assigned, Some(&value.assignment_epochs));
    write_tasks(to, &value.pending_revocation, Some(&value.assignment_epochs));
    put_varint(to, 0);
}

fn read_current_assignment(
    from: &mut CoordinatorRecordFieldReader,
) -> Result<StreamsAssignment, CoordinatorDecodeError> {
    let mut assignment_epochs = BTreeMap::new();
    let current = StreamsAssignment {
        epoch: from.read_i32()?,
        previous_epoch: from.read_i32()?,
        state: MemberReconciliationState::from_code(from.read_i8()?.cast_unsigned()),
        assigned: read_tasks(from, &mut assignment_epochs)?,
        pending_revocation: read_tasks(from, &mut assignment_epochs)?,
        assignment_epochs,
    };
    from.skip_tagged_fields()?;
    Ok(current)
}

#[cfg(test)]
pub(in crate::group) mod tests {
    use super::*;
    use crate::group::record::GroupRecord;

    /// Tasks of subtopologies.
    pub(crate) fn tasks(all: &[(&str, &[i32])]) -> SubtopologyTasks {
        all.iter()
            .map(|(subtopology, numbers)| {
                (Arc::from(*subtopology), numbers.iter().copied().collect())
            })
            .collect()
    }

    #[test]
    fn every_record_and_its_tombstone_round_trip() {
        let group: Arc<str> = Arc::from("shop");
        let member: Arc<str> = Arc::from("a");
        let pair = || (Arc::from("num.standby.replicas"), Arc::from("1"));
        let set = TasksByRole {
            active: tasks(&[("0", &[0, 2]), ("1", &[1])]),
            standby: tasks(&[("1", &[0])]),
            ..TasksByRole::default()
        };
        let assignment_epochs = [("0", 0, 3), ("0", 2, 4), ("1", 1, 4)]
            .map(|(id, number, epoch)| ((Arc::from(id), number), epoch));
        let described = StreamsMember {
            rack: Some(Arc::from("b")),
            process: Arc::from("p"),
            endpoint: Some((Arc::from("localhost"), 65_535)),
            tags: BTreeMap::from([pair()]),
            ..StreamsMember::default()
        };
        let current = StreamsAssignment {
            epoch: 4,
            assigned: set.clone(),
            assignment_epochs: assignment_epochs.into(),
            ..StreamsAssignment::default()
        };
        let epoch = StreamsEpochRecord {
            epoch: 4,
            metadata_hash: 9,
            validated_topology_epoch: 0,
            configs: BTreeMap::from([pair()]),
        };

        let records = [
            (StreamsGroupRecord::Epoch(Some(epoch.clone())), StreamsGroupRecord::Epoch(None)),
            (
                StreamsGroupRecord::Epoch(Some(StreamsEpochRecord {
                    validated_topology_epoch: NOT_VALIDATED,
                    ..epoch
                })),
                StreamsGroupRecord::Epoch(None),
            ),
            (
                StreamsGroupRecord::Member(Arc::clone(&member), Some(described)),
                StreamsGroupRecord::Member(Arc::clone(&member), None),
            ),
            (StreamsGroupRecord::TargetEpoch(Some(4)), StreamsGroupRecord::TargetEpoch(None)),
            (
                StreamsGroupRecord::Target(Arc::clone(&member), Some(set)),
                StreamsGroupRecord::Target(Arc::clone(&member), None),
            ),
            (
                StreamsGroupRecord::Current(Arc::clone(&member), Some(current)),
                StreamsGroupRecord::Current(member, None),
            ),
            (
                StreamsGroupRecord::Own(StreamsOnlyRecord::Topology(Some(Topology::default()))),
                StreamsGroupRecord::Own(StreamsOnlyRecord::Topology(None)),
            ),
        ];

        for record in records.into_iter().flat_map(|(record, end)| [record, end]) {
            let record = GroupRecord::Streams { group: Arc::clone(&group), record };
            let read = GroupRecord::decode(&record.encode_key(), record.encode_value().as_deref());
            assert_eq!(read, Ok(Some(record)));
        }
    }

    #[test]
    fn a_topology_is_stored_in_version_0_without_unknown_tags() {
        // `tags` stands at the end of each structure: of a setting, an internal topic, a
        // copartition group, a subtopology, and the topology.
        let value = |tags: &[u8]| {
            let pieces: [&[u8]; 6] = [
                b"\0\0\0\0\0\x07\x02\x020\x02\x03in\x01\x02\x04log\0\0\0\0\0\x03\x02\x02k\x02v",
                b"",
                b"\x02\x04out\x01\x02\x02\0\0\x01\x01",
                b"",
                b"",
                b"",
            ];
            pieces.join(tags)
        };
        let stored = value(b"\0");

        for read in [&stored, &value(b"\x01\x09\x02ab")] {
            let topology = read_topology(&read[2..]).expect("a topology");
            assert_eq!(topology.subtopologies[0].repartition_sink_topics[0].as_str(), "out");

            let record = StreamsGroupRecord::Own(StreamsOnlyRecord::Topology(Some(topology)));
            let record = GroupRecord::Streams { group: Arc::from("app"), record };
            assert_eq!(record.encode_value().as_deref(), Some(&stored[..]));
        }
    }
}
