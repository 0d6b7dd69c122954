//! Shows a frame field by field: Kafka's names, values as text, and the position of each in the
//! frame.
//!
//! The number of fields is limited by the caller. A malformed frame returns the fields before the
//! error, and the reason. Record batches are not decoded here, but in `records.rs`.

use crate::api::ApiKey;
use crate::codec::{self, RequestDecodeError};
use crate::schema::{self, FieldType, Schema};
use crate::walk::{self, KafkaMessageFieldVisitor, WireDecodeError};
use std::ops::Range;

/// The fields of one frame, in their order.
#[derive(Debug, Clone, PartialEq)]
pub struct FrameFieldTree {
    /// Each field, parents before their children.
    pub nodes: Vec<DecodedKafkaMessageField>,
    /// How many fields were omitted because of the limit.
    pub omitted: usize,
    /// Why the walk ended before the frame's end.
    pub error: Option<WireDecodeError>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct DecodedKafkaMessageField {
    /// Kafka's name.
    pub name: &'static str,
    /// Its index in an array.
    pub index: Option<usize>,
    /// Its depth: 0 for the fields of the header and the message.
    pub depth: usize,
    /// Its type.
    pub kind: FieldType,
    /// The position of all its bytes in the frame (without the frame's length), with its own
    /// length.
    pub range: Range<usize>,
    /// The position of its value; `None` if it is null.
    pub content: Option<Range<usize>>,
}

impl DecodedKafkaMessageField {
    /// The value as text: a number, a string, `null`, or a size for bytes and records; empty for
    /// fields with children.
    pub fn format_value(&self, frame: &[u8]) -> String {
        let Some(bytes) = self.content.clone().and_then(|range| frame.get(range)) else {
            return "null".to_owned();
        };

        match self.kind {
            FieldType::Struct(_) | FieldType::Array(_) => String::new(),
            FieldType::Bool => bytes.iter().any(|byte| *byte != 0).to_string(),
            FieldType::Int8 | FieldType::Int16 | FieldType::Int32 | FieldType::Int64 => {
                format_big_endian(bytes, true)
            }
            FieldType::Uint16 | FieldType::Uint32 => format_big_endian(bytes, false),
            FieldType::Float64 => bytes
                .try_into()
                .map(|bits| f64::from_be_bytes(bits).to_string())
                .unwrap_or_default(),
            FieldType::Uuid => {
                uuid::Uuid::from_slice(bytes).map(|id| id.to_string()).unwrap_or_default()
            }
            FieldType::String => String::from_utf8_lossy(bytes).into_owned(),
            FieldType::Bytes | FieldType::Records => format!("{} bytes", bytes.len()),
        }
    }
}

fn format_big_endian(bytes: &[u8], is_signed: bool) -> String {
    let is_negative = is_signed && bytes.first().is_some_and(|byte| byte & 0x80 != 0);
    let start = if is_negative { -1_i64 } else { 0 };
    bytes.iter().fold(start, |value, byte| (value << 8) | i64::from(*byte)).to_string()
}

/// The fields of a request's frame (without its length), header first, up to `max_nodes`.
///
/// # Errors
/// If the header cannot be read, or the API or version is not supported.
pub fn from_request(frame: &[u8], max_nodes: usize) -> Result<FrameFieldTree, RequestDecodeError> {
    let (header, body_at) = codec::read_request_header(frame)?;
    let mut builder = FieldTreeBuilder::new(max_nodes);
    for (name, kind, range) in [
        ("RequestApiKey", FieldType::Int16, 0..2),
        ("RequestApiVersion", FieldType::Int16, 2..4),
        ("CorrelationId", FieldType::Int32, 4..8),
    ] {
        builder.visit_value(name, None, kind, range.clone(), Some(range));
    }

    let client_id = codec::client_id_range(frame);
    let end = client_id.as_ref().map_or(10, |range| range.end);
    builder.visit_value("ClientId", None, FieldType::String, 8..end, client_id);

    Ok(builder.build(
        frame,
        body_at,
        schema::request(header.api),
        header.version,
        walk::MAX_REQUEST_ELEMENTS,
    ))
}

/// The fields of a response's frame (without its length) for an API and version, header first, up
/// to `max_nodes`.
///
/// # Errors
/// If the header cannot be read.
pub fn from_response(
    api: ApiKey,
    version: i16,
    frame: &[u8],
    max_nodes: usize,
) -> Result<FrameFieldTree, RequestDecodeError> {
    let (_, body_at) = codec::read_response_header(api, version, frame)?;
    let mut builder = FieldTreeBuilder::new(max_nodes);
    builder.visit_value("CorrelationId", None, FieldType::Int32, 0..4, Some(0..4));
    Ok(builder.build(frame, body_at, schema::response(api), version, walk::MAX_RESPONSE_ELEMENTS))
}

struct FieldTreeBuilder {
    nodes: Vec<DecodedKafkaMessageField>,
    max_nodes: usize,
    omitted: usize,
    /// The indexes of the open fields, unless they were omitted.
    open: Vec<Option<usize>>,
}

impl FieldTreeBuilder {
    fn new(max_nodes: usize) -> FieldTreeBuilder {
        FieldTreeBuilder { nodes: Vec::new(), max_nodes, omitted: 0, open: Vec::new() }
    }

    fn build(
        mut self,
        frame: &[u8],
        at: usize,
        schema: &Schema,
        version: i16,
        elements: usize,
    ) -> FrameFieldTree {
        let error = walk::walk(frame, at, schema, version, elements, &mut self).err();
        // After an error, open fields extend to the frame's end.
        while !self.open.is_empty() {
            self.exit_container(frame.len());
        }
        FrameFieldTree { nodes: self.nodes, omitted: self.omitted, error }
    }

    fn add_node(
        &mut self,
        name: &'static str,
        index: Option<usize>,
        kind: FieldType,
        range: Range<usize>,
        content: Option<Range<usize>>,
    ) -> Option<usize> {
        if self.nodes.len() >= self.max_nodes {
            self.omitted += 1;
            return None;
        }

        self.nodes.push(DecodedKafkaMessageField {
            name,
            index,
            depth: self.open.len(),
            kind,
            range,
            content,
        });
        Some(self.nodes.len() - 1)
    }
}

impl KafkaMessageFieldVisitor for FieldTreeBuilder {
    fn enter_container(
        &mut self,
        field: &'static str,
        index: Option<usize>,
        kind: FieldType,
        at: usize,
    ) {
        let node_index = self.add_node(field, index, kind, at..at, Some(at..at));
        self.open.push(node_index);
    }

    fn exit_container(&mut self, at: usize) {
        if let Some(node_index) = self.open.pop().expect("a close after its open") {
            let node = &mut self.nodes[node_index];
            node.range.end = at;
            node.content = Some(node.range.clone());
        }
    }

    fn visit_value(
        &mut self,
        field: &'static str,
        index: Option<usize>,
        kind: FieldType,
        all: Range<usize>,
        content: Option<Range<usize>>,
    ) {
        self.add_node(field, index, kind, all, content);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{Request, RequestHeader, encode_request};
    use bytes::Bytes;
    use kafka_protocol::messages::MetadataRequest;
    use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
    use kafka_protocol::protocol::StrBytes;

    fn frame(version: i16) -> Bytes {
        let name = StrBytes::from_static_str("orders");
        let topic = MetadataRequestTopic::default()
            .with_name(Some(kafka_protocol::messages::TopicName(name)));
        let request = Request::Metadata(MetadataRequest::default().with_topics(Some(vec![topic])));
        let header = RequestHeader {
            api: ApiKey::Metadata,
            version,
            correlation_id: -7,
            client_id: Some("probe".to_owned()),
            client_host: None,
        };
        encode_request(&header, &request).expect("encodes").to_bytes().slice(4..)
    }

    #[test]
    fn fields_are_named_with_their_bytes() {
        for version in [0, 5, 12] {
            let frame = frame(version);
            let tree = from_request(&frame, 100).expect("a request");
            assert_eq!((tree.error, tree.omitted), (None, 0));
            let node =
                |name: &str| tree.nodes.iter().find(|node| node.name == name).expect("the field");
            assert_eq!(node("RequestApiVersion").format_value(&frame), version.to_string());
            assert_eq!(node("CorrelationId").format_value(&frame), "-7");
            assert_eq!(node("ClientId").format_value(&frame), "probe");
            assert_eq!(
                (node("Name").format_value(&frame), node("Name").depth),
                ("orders".to_owned(), 2)
            );
            let content = node("Name").content.clone().expect("not null");
            assert_eq!(&frame[content], b"orders");
            let topics = node("Topics");
            assert!(
                topics.range.start <= node("Name").range.start
                    && topics.range.end >= node("Name").range.end
            );
        }
    }

    #[test]
    fn a_tree_is_bounded_and_a_broken_frame_shows_what_was_read() {
        let complete = frame(12);
        let tree = from_request(&complete, 5).expect("a request");
        assert_eq!(tree.nodes.len(), 5);
        assert!(tree.omitted > 0);
        let broken = complete.slice(..complete.len() - 3);
        let tree = from_request(&broken, 100).expect("a header");
        assert!(tree.error.is_some());
        assert!(tree.nodes.iter().any(|node| node.name == "Name"));
    }
}
