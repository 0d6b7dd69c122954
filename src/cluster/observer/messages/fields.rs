//! The fields of the selected message with their positions in its bytes, and the purpose of such a
//! message.
//!
//! Invariants: the number of fields is at most [`DETAIL_FIELDS`]. Messages between brokers are
//! never encoded, and are shown by their type.
//!
//! Not here: the columns of the list (`summary`).

use super::{CapturedMessageBody, summary};
use bytes::Bytes;
use kafkarium_base::format::format_counted_noun;
use kafkarium_base::secrets;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::batch::{Batch, BatchHeader, HEADER_SIZE};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::field_tree::FrameFieldTree;
use kafkarium_protocol::peer::{PeerMessage, PeerMessageBody};
use kafkarium_protocol::records;
use kafkarium_protocol::schema::FieldType;
use kafkarium_view::{NetworkMessageDetail, NetworkMessageField};
use std::ops::Range;

/// The maximum number of fields and bytes shown of the selected message.
const DETAIL_FIELDS: usize = 300;
const DETAIL_BYTES: usize = 1_024;
/// The maximum length of a value.
const VALUE_CHARACTERS: usize = 80;
/// The maximum number of records shown per batch.
const RECORDS_SHOWN: usize = 3;

/// A message's contents.
pub(super) fn message_detail(id: u64, body: &CapturedMessageBody) -> NetworkMessageDetail {
    let summary = summary::summarize(body);
    let meaning = api_description(summary.api, summary.is_response);
    let (mut frame, tree) = summary::encode_with_field_tree(body, DETAIL_FIELDS);
    let (fields, left_out) = match (body, tree) {
        (CapturedMessageBody::Peer(message), _) => peer_message_fields(message),
        (_, Some(tree)) => (frame_fields(&frame, &tree), tree.omitted),
        (_, None) => (Vec::new(), 0),
    };
    frame.truncate(DETAIL_BYTES);
    NetworkMessageDetail { id, fields, left_out, bytes: frame, meaning }
}

/// The rows for the fields of a frame, in order. The fields of batches follow the field with their
/// bytes.
fn frame_fields(frame: &[u8], tree: &FrameFieldTree) -> Vec<NetworkMessageField> {
    let mut fields = Vec::new();
    let mut api = None;
    for node in &tree.nodes {
        let value = node.format_value(frame);
        if node.name == "RequestApiKey" {
            api = value.parse().ok().and_then(ApiKey::from_key);
        }

        let name = match node.index {
            Some(index) => format!("{} {index}", node.name),
            None => node.name.to_owned(),
        };
        fields.push(NetworkMessageField {
            name,
            note: explain_field_value(node.name, &value, api),
            value: truncate_value(&value),
            depth: node.depth,
            range: Some(node.range.clone()),
        });

        if node.kind == FieldType::Records
            && let Some(content) = &node.content
        {
            push_batch_fields(frame, content.clone(), node.depth + 1, &mut fields);
        }
    }
    fields
}

/// What a value means.
fn explain_field_value(name: &str, value: &str, api: Option<ApiKey>) -> String {
    let note = match (name, value) {
        ("RequestApiKey", _) => api.map_or("", ApiKey::name),
        ("Acks", "-1") => "all in-sync replicas",
        ("Acks", "0") => "no answer is wanted",
        ("Acks", "1") => "the leader alone",
        ("ErrorCode", "0") => "no error",
        ("ErrorCode", code) => code.parse().map(ErrorCode::from_code).map_or("", ErrorCode::name),
        ("IsolationLevel", "0") => "uncommitted too",
        ("IsolationLevel", "1") => "committed only",
        ("ReplicaId", "-1") => "a consumer",
        _ => "",
    };
    note.to_owned()
}

/// The headers of the record batches in a range of a frame, and the first records of each.
fn push_batch_fields(
    frame: &[u8],
    range: Range<usize>,
    depth: usize,
    fields: &mut Vec<NetworkMessageField>,
) {
    let mut at = range.start;
    while fields.len() < DETAIL_FIELDS
        && at + HEADER_SIZE <= range.end
        && let Some(Ok(head)) = frame.get(at..at + HEADER_SIZE).map(<&[u8; HEADER_SIZE]>::try_from)
    {
        let header = BatchHeader::parse(head);
        let end = (at + header.batch_size()).min(range.end);
        let mut field =
            |name: &str, value: String, note: String, deeper: usize, range: Range<usize>| {
                fields.push(NetworkMessageField {
                    name: name.to_owned(),
                    value,
                    note,
                    depth: depth + deeper,
                    range: Some(range),
                });
            };

        let count = usize::try_from(header.record_count).unwrap_or(0);
        let text = format!("{}, {} bytes", format_counted_noun(count, "record"), end - at);
        field("Batch", text, String::new(), 0, at..end);

        let batch = Batch::parse(&Bytes::copy_from_slice(&frame[at..end]), 0).ok();
        let crc = match batch.as_ref().map(Batch::crc_is_valid) {
            Some(true) => "fits",
            Some(false) => "does not fit",
            None => "",
        };
        let assigned = if header.leader_epoch < 0 { "the leader assigns it" } else { "" };
        let attributes = format_batch_attributes(&header);

        // The last two numbers are the field's bytes in a header of magic 2.
        for (name, value, note, from, to) in [
            ("BaseOffset", header.base_offset.to_string(), assigned, 0, 8),
            ("BatchLength", header.length.to_string(), "", 8, 12),
            ("LeaderEpoch", header.leader_epoch.to_string(), assigned, 12, 16),
            ("Magic", header.magic.to_string(), "", 16, 17),
            ("Crc", format!("{:08x}", header.crc), crc, 17, 21),
            ("Attributes", format!("{:#06x}", header.attributes), &attributes, 21, 23),
            ("LastOffsetDelta", header.last_offset_delta.to_string(), "", 23, 27),
            ("BaseTimestamp", header.base_timestamp.to_string(), "", 27, 35),
            ("MaxTimestamp", header.max_timestamp.to_string(), "", 35, 43),
            ("ProducerId", header.producer_id.to_string(), "", 43, 51),
            ("ProducerEpoch", header.producer_epoch.to_string(), "", 51, 53),
            ("BaseSequence", header.base_sequence.to_string(), "", 53, 57),
            ("RecordsCount", header.record_count.to_string(), "", 57, 61),
        ] {
            field(name, value, note.to_owned(), 1, at + from..at + to);
        }

        for record in batch.iter().flat_map(records::decode).flatten().take(RECORDS_SHOWN) {
            let key = record.key.as_deref().map_or_else(|| "null".into(), String::from_utf8_lossy);
            let value =
                record.value.as_deref().map_or_else(|| "null".into(), String::from_utf8_lossy);
            field(
                "Record",
                truncate_value(&format!("{key}: {value}")),
                String::new(),
                1,
                at + HEADER_SIZE..end,
            );
        }

        // A damaged length does not show where the next batch starts.
        if header.length <= 0 {
            return;
        }
        at = end;
    }
}

/// `gzip, transactional`.
fn format_batch_attributes(header: &BatchHeader) -> String {
    let compression = match header.compression_number() {
        0 => "uncompressed",
        1 => "gzip",
        2 => "snappy",
        3 => "lz4",
        4 => "zstd",
        _ => "unknown compression",
    };
    let flags = [(header.is_transactional(), "transactional"), (header.is_control(), "control")];
    let flags = flags.into_iter().filter_map(|(is_set, word)| is_set.then_some(word));
    [compression].into_iter().chain(flags).collect::<Vec<_>>().join(", ")
}

/// Typed messages are never encoded: their fields are those of the Rust types, in Rust's debug
/// format.
fn peer_message_fields(message: &PeerMessage) -> (Vec<NetworkMessageField>, usize) {
    let text = match &message.body {
        PeerMessageBody::Request(request) => {
            format!("{:#?}", secrets::redact_peer_request(request).as_ref().unwrap_or(request))
        }
        PeerMessageBody::Response(response) => {
            format!("{:#?}", secrets::redact_peer_response(response).as_ref().unwrap_or(response))
        }
    };

    let mut fields = Vec::new();
    let mut left_out = 0;
    // The first line is the message's own type, which its API already shows.
    for line in text.lines().skip(1) {
        let trimmed = line.trim().trim_end_matches([',', '{', '(', '[', ' ']);
        let opens_structure = line.ends_with(['{', '(', '[']);
        if trimmed.is_empty() || trimmed.bytes().all(|byte| b"})]".contains(&byte)) {
            continue;
        }
        if fields.len() == DETAIL_FIELDS {
            left_out += 1;
            continue;
        }

        let depth = ((line.len() - line.trim_start().len()) / 4).saturating_sub(1);
        let (name, value) = trimmed.split_once(": ").unwrap_or((trimmed.trim_end_matches(':'), ""));
        // The type of a nested structure is not shown.
        let value = if opens_structure { "" } else { value };
        let name = name.to_owned();
        let value = truncate_value(value);
        let note = String::new();
        fields.push(NetworkMessageField { name, value, note, depth, range: None });
    }
    (fields, left_out)
}

fn truncate_value(text: &str) -> String {
    match text.char_indices().nth(VALUE_CHARACTERS) {
        Some((at, _)) => format!("{}…", &text[..at]),
        None => text.to_owned(),
    }
}

/// The purpose of such a message.
fn api_description(api: &str, is_response: bool) -> &'static str {
    match (api, is_response) {
        ("Produce", false) => "A producer asks the partition's leader to append records.",
        ("Produce", true) => {
            "The leader returns the offset of the records, once as many replicas have them as acks \
             demands."
        }
        ("Fetch", false) => {
            "Asks a leader for records from an offset on; a follower's offset shows what it has \
             persisted."
        }
        ("Fetch", true) => "Records from the requested offset on, and the leader's high watermark.",
        ("Metadata", _) => "The leaders of partitions, and the addresses of brokers.",
        ("QuorumFetch", _) => {
            "A replica of the metadata log fetches; its offset shows the controller what it has."
        }
        ("BrokerHeartbeat", _) => {
            "A broker's heartbeat to the controller, which fences a broker without heartbeats."
        }
        ("AlterPartition", _) => {
            "A leader asks the controller to change the ISR of its partitions."
        }
        ("Vote", false) => "A candidate asks for a vote, or for a pre-vote.",
        ("Vote", true) => {
            "A voter's answer: one vote an epoch, and only for a log as complete as its own."
        }
        ("BeginQuorumEpoch", _) => "The newly elected controller announces itself to the voters.",
        ("ApiVersions", _) => "A client asks which APIs and versions are served, first of all.",
        ("FindCoordinator", _) => "Which broker coordinates a group or a transaction.",
        ("JoinGroup" | "SyncGroup", _) => "A member takes part in a rebalance.",
        ("OffsetCommit", _) => "A member commits the offsets that it has processed.",
        ("Heartbeat" | "ConsumerGroupHeartbeat", _) => "A member's heartbeat to its coordinator.",
        ("InitProducerId", _) => {
            "A producer asks for an id, so that a batch sent twice is written once."
        }
        (_, false) => "A request; its response has the same correlation id.",
        (_, true) => "A response; its request has the same correlation id.",
    }
}
