//! The size, summary and error of each message as text.
//!
//! Invariant: the summary uses only the first [`SUMMARY_FIELDS`] fields, so the time does not
//! depend on the message's size.
//!
//! Not here: the fields of the selected message (`fields`).

use super::labels::MessageLabels;
use super::{CapturedMessageBody, CapturedMessageHeader, record_traffic};
use kafkarium_base::secrets;
use kafkarium_faults::estimated_size;
use kafkarium_protocol::codec;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::field_tree::{self, FrameFieldTree};
use kafkarium_protocol::peer::{PeerMessage, PeerMessageBody, PeerRequest, PeerResponse};
use kafkarium_protocol::schema::FieldType;
use kafkarium_view::RecordTraffic;

/// The maximum number of fields that a summary uses.
const SUMMARY_FIELDS: usize = 48;

/// The data of a message in the list.
#[derive(Debug)]
pub(super) struct NetworkMessageSummary {
    pub api: &'static str,
    pub version: Option<i16>,
    pub correlation_id: u64,
    pub is_response: bool,
    pub size: u64,
    pub labels: MessageLabels,
    pub error: Option<&'static str>,
    /// A heartbeat, or an empty fetch.
    pub is_routine: bool,
    pub traffic: Option<RecordTraffic>,
}

pub(super) fn summarize(body: &CapturedMessageBody) -> NetworkMessageSummary {
    let summary = match body {
        CapturedMessageBody::Peer(message) => summarize_peer_message(message),
        CapturedMessageBody::Request(..) | CapturedMessageBody::Response(..) => {
            summarize_client_message(body)
        }
        CapturedMessageBody::Outline(outline) => summarize_header(outline),
    };
    NetworkMessageSummary { traffic: record_traffic::classify(body), ..summary }
}

fn summarize_header(outline: &CapturedMessageHeader) -> NetworkMessageSummary {
    let CapturedMessageHeader { api, version, correlation_id, is_response, size } = *outline;
    let kibibytes = size / 1_024;
    let labels = match (api, is_response) {
        ("Fetch", true) => MessageLabels::new("records", &[]),
        _ => MessageLabels::of_api(api, is_response),
    };
    NetworkMessageSummary {
        api,
        version,
        correlation_id,
        is_response,
        size,
        labels: labels.with_detail(format!("{kibibytes} KiB")),
        error: None,
        is_routine: false,
        traffic: None,
    }
}

/// The summary of a client's request or of its response, from the first fields of its frame.
fn summarize_client_message(body: &CapturedMessageBody) -> NetworkMessageSummary {
    let (header, is_response) = match body {
        CapturedMessageBody::Request(header, _) => (header, false),
        CapturedMessageBody::Response(header, _) => (header, true),
        CapturedMessageBody::Peer(_) | CapturedMessageBody::Outline(_) => {
            unreachable!("a client's message")
        }
    };
    let api = header.api.name();
    let (frame, tree) = encode_with_field_tree(body, SUMMARY_FIELDS);
    let found = CapturedMessageSummary::from_frame(&frame, tree.as_ref());
    let error = if is_response { found.error } else { None };

    // Heartbeats and fetches without records flow all the time, so the console hides them unless
    // they fail.
    let is_heartbeat =
        matches!(api, "Heartbeat" | "ConsumerGroupHeartbeat" | "ShareGroupHeartbeat");
    let is_routine = error.is_none()
        && (is_heartbeat || (api == "Fetch" && !(is_response && found.records > 0)));

    let labels = match (error, api, is_response) {
        (Some(error), ..) => MessageLabels::of_error(api, error),
        (None, "Produce", true) => MessageLabels::new("ack", &[]),
        (None, "Fetch", true) if found.records > 0 => MessageLabels::new("records", &[]),
        _ => MessageLabels::of_api(api, is_response),
    };
    let labels = found.subject.into_iter().fold(labels, MessageLabels::with_detail);

    NetworkMessageSummary {
        api,
        version: Some(header.version),
        correlation_id: u64::try_from(header.correlation_id).unwrap_or_default(),
        is_response,
        size: frame.len() as u64 + 4,
        labels,
        error,
        is_routine,
        traffic: None,
    }
}

/// The subject, first error and record bytes in the first fields of a frame.
#[derive(Default)]
struct CapturedMessageSummary {
    /// `orders-0` and `@12`, or `billing`.
    subject: Vec<String>,
    error: Option<&'static str>,
    /// Bytes of record batches.
    records: usize,
}

impl CapturedMessageSummary {
    /// Finds the first error of a message, the size of its records, and its subject, such as
    /// `orders-0 @5`.
    fn from_frame(frame: &[u8], tree: Option<&FrameFieldTree>) -> CapturedMessageSummary {
        let mut found = CapturedMessageSummary::default();
        let mut topic = None;
        let mut partition = None;
        let mut offset = None;
        let mut group = None;

        // The APIs name the same things differently. The first field of each kind describes the
        // message.
        for node in tree.iter().flat_map(|tree| &tree.nodes) {
            let text = || node.format_value(frame);
            match node.name {
                "ErrorCode" if found.error.is_none() => {
                    let code = text().parse().unwrap_or_default();
                    found.error = Some(ErrorCode::from_code(code))
                        .filter(|error| !error.is_none())
                        .map(ErrorCode::name);
                }
                "Name" | "Topic" | "TopicName" if node.kind == FieldType::String => {
                    topic.get_or_insert_with(text);
                }
                "Index" | "Partition" | "PartitionIndex" => {
                    partition.get_or_insert_with(text);
                }
                "FetchOffset" | "BaseOffset" | "CommittedOffset" => {
                    offset.get_or_insert_with(text);
                }
                "GroupId" => {
                    group.get_or_insert_with(text);
                }
                "Records" => {
                    found.records += node.content.as_ref().map_or(0, ExactSizeIterator::len)
                }
                _ => {}
            }
        }

        let location = match (topic.filter(|topic| topic != "null"), partition) {
            (Some(topic), Some(partition)) => Some(format!("{topic}-{partition}")),
            (topic, _) => topic,
        };
        let offset =
            offset.filter(|offset| !offset.starts_with('-')).map(|offset| format!("@{offset}"));
        let group = group.filter(|group| group != "null" && !group.is_empty());
        found.subject = [location.or(group), offset].into_iter().flatten().collect();
        found
    }
}

/// A client's message as it is encoded, without its length and with secrets hidden, and its fields.
pub(super) fn encode_with_field_tree(
    body: &CapturedMessageBody,
    max_fields: usize,
) -> (Vec<u8>, Option<FrameFieldTree>) {
    let bytes = match body {
        CapturedMessageBody::Peer(_) | CapturedMessageBody::Outline(_) => None,
        CapturedMessageBody::Request(header, request) => codec::encode_request(
            header,
            secrets::redact_request(request).as_ref().unwrap_or(request),
        )
        .ok(),
        CapturedMessageBody::Response(header, response) => codec::encode_response(
            header,
            secrets::redact_response(response).as_ref().unwrap_or(response),
        )
        .ok(),
    };
    let Some(bytes) = bytes.map(|frame| frame.to_bytes()) else { return (Vec::new(), None) };
    let frame = bytes.get(4..).unwrap_or_default().to_vec();

    let tree = match body {
        CapturedMessageBody::Response(header, _) => {
            field_tree::from_response(header.api, header.version, &frame, max_fields)
        }
        _ => field_tree::from_request(&frame, max_fields),
    };
    (frame, tree.ok())
}

/// The API of a message between brokers.
pub(super) fn peer_api_name(message: &PeerMessage) -> &'static str {
    match &message.body {
        PeerMessageBody::Request(request) => request.api_name(),
        PeerMessageBody::Response(response) => response.api_name(),
    }
}

/// What a message between brokers says.
struct PeerMessageDescription {
    labels: MessageLabels,
    /// The name of a response's error.
    error: Option<&'static str>,
    /// Such messages flow all the time in a healthy cluster.
    is_routine: bool,
}

/// The summary of a message between brokers. An error replaces its labels, and is never routine.
fn summarize_peer_message(message: &PeerMessage) -> NetworkMessageSummary {
    let api = peer_api_name(message);
    let is_response = matches!(message.body, PeerMessageBody::Response(_));
    let PeerMessageDescription { labels, error, is_routine } = match &message.body {
        PeerMessageBody::Request(request) => describe_peer_request(request, api),
        PeerMessageBody::Response(response) => describe_peer_response(response, api),
    };

    let labels = error.map_or(labels, |error| MessageLabels::of_error(api, error));
    NetworkMessageSummary {
        api,
        version: None,
        correlation_id: message.correlation_id,
        is_response,
        size: estimated_size(message),
        labels,
        error,
        is_routine: is_routine && error.is_none(),
        traffic: None,
    }
}

fn describe_peer_request(request: &PeerRequest, api: &str) -> PeerMessageDescription {
    let of_api = MessageLabels::of_api(api, false);
    let (labels, is_routine) = match request {
        // A fetch in a session lists only the partitions whose offset has changed (KIP-227), so
        // their number is not the number that it fetches.
        PeerRequest::ReplicaFetch(fetch) => match fetch.partitions.as_slice() {
            [only] => (of_api.with_detail(format!("@{}", only.fetch_offset)), true),
            _ => (of_api, true),
        },
        PeerRequest::QuorumFetch(fetch) => {
            (of_api.with_detail(format!("@{}", fetch.fetch_offset)), true)
        }
        PeerRequest::BrokerHeartbeat(beat) => (of_api, !beat.want_shut_down && !beat.want_fence),
        PeerRequest::Vote(vote) => {
            let question = if vote.pre_vote {
                MessageLabels::new("pre-vote?", &["prevote"])
            } else {
                MessageLabels::new("Vote?", &[])
            };
            (question.with_detail(format!("epoch {}", vote.epoch)), false)
        }
        PeerRequest::BeginQuorumEpoch(begin) => {
            let leads = format!("{} leads", begin.leader);
            (
                MessageLabels::new(format!("{leads}, epoch {}", begin.epoch), &[&leads, "elected"]),
                false,
            )
        }
        _ => (of_api, false),
    };

    PeerMessageDescription { labels, error: None, is_routine }
}

/// What a broker's response says. Empty fetches and ordinary heartbeats are routine.
fn describe_peer_response(response: &PeerResponse, api: &str) -> PeerMessageDescription {
    let named =
        |error: ErrorCode| Some(error).filter(|error| !error.is_none()).map(ErrorCode::name);

    let (labels, error, is_routine) = match response {
        PeerResponse::ReplicaFetch(body) => {
            let batches = body.partitions.iter().flat_map(|partition| &partition.batches);
            let records: i64 =
                batches.map(|batch| batch.header.next_offset() - batch.header.base_offset).sum();
            let failed = body.partitions.iter().find_map(|partition| named(partition.error));
            let diverges =
                body.partitions.iter().any(|partition| partition.diverging_epoch.is_some());
            let labels = if diverges {
                MessageLabels::new("cut your log", &["cut log"])
            } else {
                MessageLabels::of_records(records, "record")
            };
            (labels, named(body.error).or(failed), records == 0 && !diverges)
        }
        PeerResponse::QuorumFetch(body) => {
            let records: i64 = body
                .batches
                .iter()
                .map(|batch| batch.header.next_offset() - batch.header.base_offset)
                .sum();
            (MessageLabels::of_records(records, "metadata record"), named(body.error), records == 0)
        }
        PeerResponse::BrokerHeartbeat(body) => {
            let labels = if body.is_fenced {
                MessageLabels::new("still fenced", &["fenced"])
            } else {
                MessageLabels::new("unfenced", &["ok"])
            };
            (labels, named(body.error), !body.should_shut_down && !body.is_fenced)
        }
        PeerResponse::Vote(vote) => {
            let text = if vote.vote_granted { "granted" } else { "refused" };
            let full = format!("Vote {text}, epoch {}", vote.epoch);
            (MessageLabels::new(full, &[&format!("Vote {text}"), text]), named(vote.error), false)
        }
        PeerResponse::AlterPartition(body) => {
            (MessageLabels::of_api(api, true), named(body.error), false)
        }
        _ => (MessageLabels::of_api(api, true), None, false),
    };

    PeerMessageDescription { labels, error, is_routine }
}
