//! Versions that are one later than the latest of `kafka-protocol`: ListOffsets 11, WriteTxnMarkers
//! 2, DescribeLogDirs 5, and of share groups ShareFetch and ShareAcknowledge 2,
//! WriteShareGroupState, ReadShareGroupStateSummary and DescribeShareGroupOffsets 1. They have a
//! few more fields of a fixed size than the versions before, or none.
//!
//! So a body of the later version is read and written as one of the previous version, with each of
//! these fields among the tagged fields of its structure, where the crate keeps unknown ones.
//!
//! Invariant: bytes are checked before they are read.

use crate::api::ApiKey;
use crate::schema::{FieldType, Schema};
use crate::varint::{put_varint, take_u32};
use crate::walk::{self, KafkaMessageFieldVisitor};
use bytes::{BufMut, Bytes, BytesMut};
use std::ops::Range;

/// The tagged fields that the crate does not know.
pub type TaggedFields = std::collections::BTreeMap<i32, Bytes>;

/// A field that a later version adds.
#[derive(Debug, PartialEq)]
pub struct NewerApiVersionField {
    /// Kafka's name of the message.
    message: &'static str,
    /// Kafka's name of the field.
    name: &'static str,
    /// The field before it.
    after: &'static str,
    /// The number of structures around the field's own.
    depth: usize,
    /// The default value.
    default: &'static [u8],
    /// The tag that holds it in the previous version.
    tag: i32,
}

/// How many records ShareFetch may acquire: 0 in whole batches, 1 to the last one (KIP-1206).
pub static ACQUIRE_MODE: NewerApiVersionField = NewerApiVersionField {
    message: "ShareFetchRequest",
    name: "ShareAcquireMode",
    after: "BatchSize",
    depth: 0,
    default: &[0],
    tag: 2_000_000,
};

/// Whether ShareFetch only renews locks (KIP-1222).
pub static FETCH_IS_RENEW_ACK: NewerApiVersionField = NewerApiVersionField {
    message: "ShareFetchRequest",
    name: "IsRenewAck",
    after: "BatchSize",
    depth: 0,
    default: &[0],
    tag: 2_000_001,
};

/// Whether ShareAcknowledge has renewals of locks (KIP-1222).
pub static ACKNOWLEDGE_IS_RENEW_ACK: NewerApiVersionField = NewerApiVersionField {
    message: "ShareAcknowledgeRequest",
    name: "IsRenewAck",
    after: "ShareSessionEpoch",
    depth: 0,
    default: &[0],
    tag: 2_000_002,
};

/// How long records are locked, in milliseconds.
pub static LOCK_TIMEOUT: NewerApiVersionField = NewerApiVersionField {
    message: "ShareAcknowledgeResponse",
    name: "AcquisitionLockTimeoutMs",
    after: "ErrorMessage",
    depth: 0,
    default: &[0; 4],
    tag: 2_000_003,
};

/// The number of finished offsets from the start offset on (KIP-1226).
pub static WRITE_COMPLETE_COUNT: NewerApiVersionField = NewerApiVersionField {
    message: "WriteShareGroupStateRequest",
    name: "DeliveryCompleteCount",
    after: "StartOffset",
    depth: 2,
    default: &[0xFF; 4],
    tag: 2_000_004,
};

/// The number of finished offsets, in the response to reads.
pub static READ_COMPLETE_COUNT: NewerApiVersionField = NewerApiVersionField {
    message: "ReadShareGroupStateSummaryResponse",
    name: "DeliveryCompleteCount",
    after: "StartOffset",
    depth: 2,
    default: &[0xFF; 4],
    tag: 2_000_005,
};

/// The group's lag, in records (KIP-1226).
pub static LAG: NewerApiVersionField = NewerApiVersionField {
    message: "DescribeShareGroupOffsetsResponse",
    name: "Lag",
    after: "LeaderEpoch",
    depth: 3,
    default: &[0xFF; 8],
    tag: 2_000_006,
};

/// The transaction version of a marker (KIP-1228).
pub static MARKER_VERSION: NewerApiVersionField = NewerApiVersionField {
    message: "WriteTxnMarkersRequest",
    name: "TransactionVersion",
    after: "CoordinatorEpoch",
    depth: 1,
    default: &[0],
    tag: 2_000_007,
};

/// Whether a log directory accepts no new replicas (KIP-1066). Here every directory accepts them.
static IS_CORDONED: NewerApiVersionField = NewerApiVersionField {
    message: "DescribeLogDirsResponse",
    name: "IsCordoned",
    after: "UsableBytes",
    depth: 1,
    default: &[0],
    tag: 2_000_008,
};

static ALL: [&NewerApiVersionField; 9] = [
    &ACQUIRE_MODE,
    &FETCH_IS_RENEW_ACK,
    &ACKNOWLEDGE_IS_RENEW_ACK,
    &LOCK_TIMEOUT,
    &WRITE_COMPLETE_COUNT,
    &READ_COMPLETE_COUNT,
    &LAG,
    &MARKER_VERSION,
    &IS_CORDONED,
];

impl NewerApiVersionField {
    /// Its value in a structure, as a number.
    pub fn get(&self, tagged: &TaggedFields) -> i64 {
        let bytes = tagged.get(&self.tag).map_or(self.default, |bytes| &bytes[..]);
        let start = if bytes.first().is_some_and(|byte| byte & 0x80 != 0) { -1_i64 } else { 0 };
        bytes.iter().fold(start, |value, byte| (value << 8) | i64::from(*byte))
    }

    /// Sets it in a structure. Only valid in responses of a version with the field.
    pub fn set_tagged_value(&self, tagged: &mut TaggedFields, value: i64) {
        let bytes = value.to_be_bytes();
        tagged.insert(self.tag, Bytes::copy_from_slice(&bytes[bytes.len() - self.default.len()..]));
    }
}

/// The version that `kafka-protocol` reads and writes instead of an unknown one.
pub(super) fn fallback_version(api: ApiKey, version: i16) -> Option<i16> {
    let fallback = match api {
        ApiKey::ListOffsets => 10,
        ApiKey::DescribeLogDirs => 4,
        ApiKey::ShareFetch | ApiKey::ShareAcknowledge | ApiKey::WriteTxnMarkers => 1,
        ApiKey::WriteShareGroupState
        | ApiKey::ReadShareGroupStateSummary
        | ApiKey::DescribeShareGroupOffsets => 0,
        _ => return None,
    };
    (version > fallback).then_some(fallback)
}

/// A structure or an array whose end the walk has not reached yet.
#[derive(Default)]
struct UnclosedStructOrArray {
    is_structure: bool,
    /// The end of its last field without a tag; the tagged fields follow.
    untagged_end: usize,
    /// Its later fields, with their positions.
    added_fields: Vec<(&'static NewerApiVersionField, Range<usize>)>,
    /// The positions where missing later fields belong.
    insert_positions: Vec<(&'static NewerApiVersionField, usize)>,
}

/// A replacement for some bytes.
type ByteEdit = (Range<usize>, Vec<u8>);

/// Moves the added fields of a message between their positions in the newer version and tagged
/// fields.
struct TaggedFieldRewriter<'a> {
    body: &'a [u8],
    fields: Vec<&'static NewerApiVersionField>,
    /// Whether to move the later fields to tags; otherwise it moves them back.
    to_tags: bool,
    open: Vec<UnclosedStructOrArray>,
    edits: Vec<ByteEdit>,
}

impl TaggedFieldRewriter<'_> {
    /// The number of structures around the innermost one.
    fn depth(&self) -> usize {
        self.open.iter().filter(|open| open.is_structure).count().saturating_sub(1)
    }

    /// Handles the end of a field without a tag.
    fn on_field_end(&mut self, field: &'static str, at: usize) {
        let depth = self.depth();
        let Some(open) = self.open.last_mut().filter(|open| open.is_structure) else { return };
        open.untagged_end = at;
        let follow =
            self.fields.iter().filter(|added| added.after == field && added.depth == depth);
        open.insert_positions.extend(follow.map(|added| (*added, at)));
    }

    /// Handles the end of a structure: moves the fields that a newer version has added.
    fn on_struct_end(&mut self, open: UnclosedStructOrArray, end: usize) {
        let mut rest = &self.body[open.untagged_end..end];
        let Ok(count) = take_u32(&mut rest) else { return };

        if self.to_tags {
            self.move_fields_to_tags(open, end, count, rest);
        } else {
            self.move_tags_to_fields(open, end, count, rest);
        }
    }

    /// Removes the added fields of a structure that ends at `end`, and appends them to its `count`
    /// tagged fields, which are in `tagged`.
    fn move_fields_to_tags(
        &mut self,
        open: UnclosedStructOrArray,
        end: usize,
        count: u32,
        tagged: &[u8],
    ) {
        if open.added_fields.is_empty() {
            return;
        }

        let mut tags = BytesMut::new();
        put_varint(&mut tags, count + u32::try_from(open.added_fields.len()).expect("a few"));
        tags.put_slice(tagged);

        for (added, range) in open.added_fields {
            put_varint(&mut tags, added.tag.unsigned_abs());
            put_varint(&mut tags, u32::try_from(range.len()).expect("a few"));
            tags.put_slice(&self.body[range.clone()]);
            self.edits.push((range, Vec::new()));
        }
        self.edits.push((open.untagged_end..end, tags.to_vec()));
    }

    /// Takes the added fields of a structure that ends at `end` out of its `count` tagged fields,
    /// which are in `rest`, and inserts each at its position.
    fn move_tags_to_fields(
        &mut self,
        open: UnclosedStructOrArray,
        end: usize,
        count: u32,
        mut rest: &[u8],
    ) {
        if open.insert_positions.is_empty() {
            return;
        }

        let mut other_tags = BytesMut::new();
        let mut other_count = 0;
        let mut values: TaggedFields = TaggedFields::new();
        for _ in 0..count {
            let field_start = rest;
            let (Ok(tag), Ok(size)) = (take_u32(&mut rest), take_u32(&mut rest)) else { return };
            let Some(content) = rest.split_off(..usize::try_from(size).unwrap_or(usize::MAX))
            else {
                return;
            };

            let tag = i32::try_from(tag).unwrap_or(-1);
            if open.insert_positions.iter().any(|(added, _)| added.tag == tag) {
                values.insert(tag, Bytes::copy_from_slice(content));
            } else {
                other_tags.put_slice(&field_start[..field_start.len() - rest.len()]);
                other_count += 1;
            }
        }

        // A field that is missing, or has the wrong size, gets its default.
        for (added, at) in open.insert_positions {
            let content = match values.get(&added.tag) {
                Some(value) if value.len() == added.default.len() => &value[..],
                _ => added.default,
            };
            self.edits.push((at..at, content.to_vec()));
        }

        let mut tags = BytesMut::new();
        put_varint(&mut tags, other_count);
        tags.put_slice(&other_tags);
        self.edits.push((open.untagged_end..end, tags.to_vec()));
    }

    fn apply_edits(mut self) -> Bytes {
        // Fields with the same position keep their order.
        self.edits.sort_by_key(|(range, _)| range.start);

        let mut to = BytesMut::with_capacity(self.body.len() + 16 * self.edits.len());
        let mut at = 0;
        for (range, with) in &self.edits {
            to.put_slice(&self.body[at..range.start]);
            to.put_slice(with);
            at = range.end;
        }
        to.put_slice(&self.body[at..]);
        to.freeze()
    }
}

impl KafkaMessageFieldVisitor for TaggedFieldRewriter<'_> {
    fn enter_container(&mut self, _: &'static str, _: Option<usize>, kind: FieldType, at: usize) {
        let is_structure = matches!(kind, FieldType::Struct(_));
        self.open.push(UnclosedStructOrArray {
            is_structure,
            untagged_end: at,
            ..UnclosedStructOrArray::default()
        });
    }

    fn exit_container(&mut self, at: usize) {
        let Some(open) = self.open.pop() else { return };
        if open.is_structure {
            self.on_struct_end(open, at);
        }
        // No later field follows a structure or an array.
        self.on_field_end("", at);
    }

    fn visit_value(
        &mut self,
        field: &'static str,
        _: Option<usize>,
        _: FieldType,
        all: Range<usize>,
        content: Option<Range<usize>>,
    ) {
        if field == "unknown tagged field" {
            return;
        }

        let depth = self.depth();
        let added = self
            .fields
            .iter()
            .find(|added| self.to_tags && added.name == field && added.depth == depth);
        if let (Some(added), Some(content), Some(open)) = (added, content, self.open.last_mut()) {
            open.added_fields.push((added, content));
        }
        self.on_field_end(field, all.end);
    }
}

/// A copy of a body in which the fields of newer versions have become tagged fields, or the reverse
/// without `to_tags`.
fn rewrite_fields(
    body: &[u8],
    schema: &Schema,
    version: i16,
    to_tags: bool,
) -> Result<Bytes, walk::WireDecodeError> {
    let fields: Vec<&'static NewerApiVersionField> =
        ALL.iter().copied().filter(|added| added.message == schema.name).collect();
    if fields.is_empty() {
        return Ok(Bytes::copy_from_slice(body));
    }

    let root = UnclosedStructOrArray { is_structure: true, ..UnclosedStructOrArray::default() };
    let mut rewriter =
        TaggedFieldRewriter { body, fields, to_tags, open: vec![root], edits: Vec::new() };
    let end = match walk::walk(body, 0, schema, version, walk::MAX_RESPONSE_ELEMENTS, &mut rewriter)
    {
        Ok(()) => body.len(),
        Err(walk::WireDecodeError::TrailingBytes(rest)) => body.len() - rest,
        Err(error) => return Err(error),
    };

    if let Some(root) = rewriter.open.pop() {
        rewriter.on_struct_end(root, end);
    }
    Ok(rewriter.apply_edits())
}

/// Converts a body of a later version to the previous one.
///
/// # Errors
/// If the bytes are not a valid body.
pub(super) fn to_fallback_version(
    body: &Bytes,
    schema: &Schema,
    version: i16,
) -> Result<Bytes, walk::WireDecodeError> {
    rewrite_fields(body, schema, version, true)
}

/// Converts a body of the previous version to the later one.
///
/// # Errors
/// If the bytes are not a valid body.
pub(super) fn from_fallback_version(
    body: &[u8],
    schema: &Schema,
    fallback: i16,
) -> Result<Bytes, walk::WireDecodeError> {
    rewrite_fields(body, schema, fallback, false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{
        Request, RequestHeader, Response, decode_request, decode_response, encode_request,
        encode_response,
    };
    use kafka_protocol::messages as m;

    fn header(api: ApiKey, version: i16) -> RequestHeader {
        RequestHeader { api, version, correlation_id: 7, client_id: None, client_host: None }
    }

    #[test]
    fn an_added_field_has_kafkas_position() {
        let mut request =
            m::ShareFetchRequest::default().with_batch_size(0x0102_0304).with_max_records(5);
        ACQUIRE_MODE.set_tagged_value(&mut request.unknown_tagged_fields, 1);
        let header = header(ApiKey::ShareFetch, 2);
        let frame = encode_request(&header, &Request::ShareFetch(request.clone()))
            .expect("encodes")
            .to_bytes();
        // The batch size, the mode, no renewals, no topics, none forgotten, no tagged fields.
        assert!(frame.ends_with(&[1, 2, 3, 4, 1, 0, 1, 1, 0]), "{frame:?}");
        let (_, Request::ShareFetch(read)) = decode_request(frame.slice(4..)).expect("decodes")
        else {
            panic!()
        };
        assert_eq!(
            (
                ACQUIRE_MODE.get(&read.unknown_tagged_fields),
                FETCH_IS_RENEW_ACK.get(&read.unknown_tagged_fields)
            ),
            (1, 0)
        );
        assert_eq!((read.batch_size, read.max_records), (0x0102_0304, 5));
    }

    #[test]
    fn an_added_field_of_a_nested_structure_has_its_value_or_its_default() {
        let mut partition =
            m::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponsePartition::default();
        let without_lag = partition.clone();
        LAG.set_tagged_value(&mut partition.unknown_tagged_fields, 300);
        let topic = m::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponseTopic::default()
            .with_partitions(vec![partition, without_lag]);
        let group = m::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponseGroup::default()
            .with_topics(vec![topic]);
        let response = Response::DescribeShareGroupOffsets(
            m::DescribeShareGroupOffsetsResponse::default().with_groups(vec![group]),
        );
        let api = ApiKey::DescribeShareGroupOffsets;
        let frame = encode_response(&header(api, 1), &response).expect("encodes").to_bytes();
        let (_, read) = decode_response(api, 1, frame.slice(4..)).expect("decodes");
        let Response::DescribeShareGroupOffsets(read) = read else { panic!("another API") };
        let lags = read.groups[0].topics[0]
            .partitions
            .iter()
            .map(|one| LAG.get(&one.unknown_tagged_fields));
        assert_eq!(lags.collect::<Vec<_>>(), [300, -1]);
    }
}
