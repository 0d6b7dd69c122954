//! OffsetCommit and OffsetFetch in version 10: they use topic ids, so an offset of a deleted topic
//! does not apply to a new one of the same name (KIP-848).
//!
//! `kafka-protocol` supports both up to version 9, which has names in the same places. So a body of
//! version 10 is read and written as one of version 9, with the text of a topic's id as its name.
//!
//! Invariant: bytes are checked before they are read.

use crate::api::ApiKey;
use crate::ids::TopicId;
use crate::schema::{FieldType, Schema};
use crate::walk::{self, KafkaMessageFieldVisitor};
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages::TopicName;
use kafka_protocol::protocol::StrBytes;
use std::ops::Range;
use uuid::Uuid;

/// The first version with topic ids.
pub const TOPIC_IDS_FROM: i16 = 10;
/// The last version with topic names.
pub(crate) const TOPIC_NAMES_UPTO: i16 = 9;

/// Whether this module encodes the version, and not `kafka-protocol`.
pub(super) fn needs_id_conversion(api: ApiKey, version: i16) -> bool {
    matches!(api, ApiKey::OffsetCommit | ApiKey::OffsetFetch) && version >= TOPIC_IDS_FROM
}

/// The name that represents a topic id.
pub fn id_to_placeholder(id: TopicId) -> TopicName {
    TopicName(StrBytes::from_string(id.0.to_string()))
}

/// The topic id that a name represents.
pub fn placeholder_to_id(name: &str) -> Option<TopicId> {
    Uuid::parse_str(name).ok().map(TopicId)
}

/// The positions of a field's values, and their content.
struct FieldByteRanges {
    field: &'static str,
    ranges: Vec<(Range<usize>, Range<usize>)>,
}

impl FieldByteRanges {
    fn find(
        field: &'static str,
        body: &[u8],
        schema: &Schema,
        version: i16,
    ) -> Result<FieldByteRanges, walk::WireDecodeError> {
        let mut positions = FieldByteRanges { field, ranges: Vec::new() };
        match walk::walk(body, 0, schema, version, walk::MAX_RESPONSE_ELEMENTS, &mut positions) {
            Ok(()) | Err(walk::WireDecodeError::TrailingBytes(_)) => Ok(positions),
            Err(error) => Err(error),
        }
    }
}

impl KafkaMessageFieldVisitor for FieldByteRanges {
    fn enter_container(&mut self, _: &'static str, _: Option<usize>, _: FieldType, _: usize) {}
    fn exit_container(&mut self, _: usize) {}
    fn visit_value(
        &mut self,
        field: &'static str,
        _: Option<usize>,
        _: FieldType,
        all: Range<usize>,
        content: Option<Range<usize>>,
    ) {
        if field == self.field {
            self.ranges.push((all, content.unwrap_or_default()));
        }
    }
}

/// Converts a body of version 10 to version 9.
///
/// # Errors
/// If the bytes are not a valid body.
pub(super) fn ids_to_placeholders(
    body: &[u8],
    schema: &Schema,
    version: i16,
) -> Result<Bytes, walk::WireDecodeError> {
    let positions = FieldByteRanges::find("TopicId", body, schema, version)?;

    let mut to = BytesMut::with_capacity(body.len() + 32 * positions.ranges.len());
    let mut at = 0;
    for (all, content) in positions.ranges {
        to.put_slice(&body[at..all.start]);
        let id = Uuid::from_slice(&body[content]).unwrap_or_default().to_string();
        // The length plus one fits in a single byte: a UUID has 36 characters.
        to.put_u8(u8::try_from(id.len() + 1).expect("a short text"));
        to.put_slice(id.as_bytes());
        at = all.end;
    }

    to.put_slice(&body[at..]);
    Ok(to.freeze())
}

/// Converts a body of version 9 to version 10.
///
/// # Errors
/// If a name does not represent a topic id.
pub(super) fn placeholders_to_ids(body: &[u8], schema: &Schema) -> Result<Bytes, String> {
    let positions = FieldByteRanges::find("Name", body, schema, TOPIC_NAMES_UPTO)
        .map_err(|error| error.to_string())?;

    let mut to = BytesMut::with_capacity(body.len());
    let mut at = 0;
    for (all, content) in positions.ranges {
        to.put_slice(&body[at..all.start]);
        let id = std::str::from_utf8(&body[content]).ok().and_then(placeholder_to_id);
        to.put_slice(id.ok_or("a topic is named where its id has to stand")?.0.as_bytes());
        at = all.end;
    }

    to.put_slice(&body[at..]);
    Ok(to.freeze())
}
