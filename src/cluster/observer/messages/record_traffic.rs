//! Which messages carry, request or acknowledge records, and of which partitions.

use super::CapturedMessageBody;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::TopicId;
use kafkarium_protocol::peer::{PeerMessageBody, PeerRequest, PeerResponse};
use kafkarium_view::{RecordTraffic, RecordTrafficKind};
use std::sync::Arc;

/// The most partitions that are listed for a message.
const PARTITIONS_MAX: usize = 64;

/// Whether a message carries records, acknowledges them or is a follower's fetch, and for which
/// partitions. `None` for every other message, and for a fetch response without records.
pub(super) fn classify(body: &CapturedMessageBody) -> Option<RecordTraffic> {
    use RecordTrafficKind::{Acknowledgement, Fetch, Records};
    let unlisted = |kind| Some(RecordTraffic { kind, partitions: Arc::default() });

    match body {
        CapturedMessageBody::Peer(message) => match &message.body {
            PeerMessageBody::Request(PeerRequest::ReplicaFetch(_)) => unlisted(Fetch),
            PeerMessageBody::Response(PeerResponse::ReplicaFetch(fetched)) => {
                let filled = fetched.partitions.iter().filter(|one| !one.batches.is_empty());
                listed(
                    Records,
                    filled.map(|one| ("", one.partition.topic, one.partition.partition)),
                )
            }
            _ => None,
        },
        CapturedMessageBody::Request(_, Request::Produce(produce)) => {
            let partitions = produce.topic_data.iter().flat_map(|topic| {
                topic
                    .partition_data
                    .iter()
                    .map(|one| (topic.name.as_str(), TopicId(topic.topic_id), one.index))
            });
            listed(Records, partitions)
        }
        CapturedMessageBody::Response(_, Response::Produce(produced)) => {
            let partitions = produced.responses.iter().flat_map(|topic| {
                let written = topic.partition_responses.iter().filter(|one| one.error_code == 0);
                written.map(|one| (topic.name.as_str(), TopicId(topic.topic_id), one.index))
            });
            listed(Acknowledgement, partitions)
        }
        CapturedMessageBody::Response(_, Response::Fetch(fetched)) => {
            let partitions = fetched.topics.iter().flat_map(|topic| {
                let filled = topic.partitions.iter().filter(|one| !one.records.is_empty());
                filled.map(|one| (topic.name.as_str(), topic.id, one.partition))
            });
            listed(Records, partitions)
        }
        CapturedMessageBody::Outline(outline) => match (outline.api, outline.is_response) {
            ("Produce", false) | ("Fetch", true) => unlisted(Records),
            _ => None,
        },
        CapturedMessageBody::Request(..) | CapturedMessageBody::Response(..) => None,
    }
}

fn listed<'a>(
    kind: RecordTrafficKind,
    all: impl Iterator<Item = (&'a str, TopicId, i32)>,
) -> Option<RecordTraffic> {
    let partitions: Vec<_> =
        all.take(PARTITIONS_MAX).map(|(name, id, number)| (name.into(), id, number)).collect();
    (!partitions.is_empty()).then(|| RecordTraffic { kind, partitions: partitions.into() })
}
