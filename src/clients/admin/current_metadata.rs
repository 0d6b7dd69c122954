//! Finds the broker whose metadata describes a topic, by the rule of `status`.
//!
//! A broker that is cut off from the others keeps answering with the metadata that it had, in which
//! it still leads its partitions. So several brokers are asked. The highest leader epochs decide,
//! and then how many brokers list the responder as alive, because an ISR can change within an
//! epoch.

use super::{AdminError, Transport, fetch_metadata_of_topics, from_wire_broker_id};
use kafka_protocol::messages::metadata_response::MetadataResponseBroker;
use kafka_protocol::messages::{MetadataResponse, TopicName};
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::{BrokerId, TopicId};
use std::collections::BTreeMap;

/// At most this many brokers are compared.
const COMPARED_BROKERS_MAX: usize = 9;

/// The metadata of a topic from a broker that is not cut off, as far as that can be known.
pub struct CurrentMetadata {
    pub response: MetadataResponse,
    /// The broker that has returned it, if the transport's usual broker has other metadata.
    pub source: Option<MetadataResponseBroker>,
}

/// Requests the metadata of a topic from several brokers, and returns the one that counts.
///
/// # Errors
/// If no broker answers.
pub fn fetch_current_metadata(
    topic: &str,
    transport: &mut dyn Transport,
) -> Result<CurrentMetadata, AdminError> {
    fetch_current_metadata_of_topics(Some(&[topic.to_owned()]), transport)
}

/// The same for several topics, or for all with `None`.
pub(crate) fn fetch_current_metadata_of_topics(
    names: Option<&[String]>,
    transport: &mut dyn Transport,
) -> Result<CurrentMetadata, AdminError> {
    let first = fetch_metadata_of_topics(names, transport)?;
    if first.brokers.len() < 2 {
        return Ok(CurrentMetadata { response: first, source: None });
    }

    // The successor of a leader is one of the replicas.
    let partitions = || first.topics.iter().flat_map(|topic| &topic.partitions);
    let mut brokers: Vec<_> = first.brokers.iter().map(|broker| broker.node_id).collect();
    brokers.sort_by_cached_key(|id| {
        (!partitions().any(|partition| partition.replica_nodes.contains(id)), *id)
    });
    let brokers: Vec<BrokerId> =
        brokers.into_iter().take(COMPARED_BROKERS_MAX).map(from_wire_broker_id).collect();

    let request = ClientMetadataCache::build_request(names, false);
    let mut responses = Vec::new();
    for (broker, response) in transport.send_to_each(&brokers, &request) {
        if let Response::Metadata(response) = response {
            responses.push((broker, response));
        }
    }
    Ok(choose_metadata(first, responses))
}

fn choose_metadata(
    first: MetadataResponse,
    responses: Vec<(BrokerId, MetadataResponse)>,
) -> CurrentMetadata {
    if responses.iter().all(|(_, response)| response.topics == first.topics) {
        return CurrentMetadata { response: first, source: None };
    }

    match responses.iter().max_by_key(|(broker, response)| {
        let is_current = !responses.iter().any(|(_, other)| is_behind(response, other));
        let listed_by =
            responses.iter().filter(|(_, other)| find_broker(other, *broker).is_some()).count();
        (is_current, listed_by, response.topics == first.topics)
    }) {
        Some((broker, best)) if best.topics != first.topics && !is_behind(best, &first) => {
            CurrentMetadata {
                source: find_broker(&first, *broker).cloned(),
                response: best.clone(),
            }
        }
        _ => CurrentMetadata { response: first, source: None },
    }
}

fn find_broker(response: &MetadataResponse, id: BrokerId) -> Option<&MetadataResponseBroker> {
    response.brokers.iter().find(|broker| broker.node_id.0 == id.0)
}

/// Whether `other` has a higher leader epoch for some partition of the same topic.
fn is_behind(response: &MetadataResponse, other: &MetadataResponse) -> bool {
    let newer = leader_epochs(other);
    leader_epochs(response).iter().any(|(partition, epoch)| newer.get(partition) > Some(epoch))
}

/// The leader epoch of each partition, by the id and the name of its topic and by its number. Old
/// brokers report no ids.
fn leader_epochs(response: &MetadataResponse) -> BTreeMap<(TopicId, Option<&TopicName>, i32), i32> {
    let mut epochs = BTreeMap::new();
    for topic in &response.topics {
        for one in &topic.partitions {
            let partition = (TopicId(topic.topic_id), topic.name.as_ref(), one.partition_index);
            epochs.insert(partition, one.leader_epoch);
        }
    }
    epochs
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::metadata_response::{
        MetadataResponsePartition, MetadataResponseTopic,
    };

    /// The metadata of a broker that lists these brokers as alive and in sync. The first one leads.
    fn metadata(leader_epoch: i32, alive: &[i32]) -> MetadataResponse {
        let ids: Vec<_> = alive.iter().map(|id| kafka_protocol::messages::BrokerId(*id)).collect();
        let partition = MetadataResponsePartition::default()
            .with_leader_id(ids[0])
            .with_leader_epoch(leader_epoch)
            .with_isr_nodes(ids.clone());
        let brokers =
            ids.iter().map(|id| MetadataResponseBroker::default().with_node_id(*id)).collect();
        let topic = MetadataResponseTopic::default().with_partitions(vec![partition]);
        MetadataResponse::default().with_brokers(brokers).with_topics(vec![topic])
    }

    /// The other source that is chosen if broker 1 answers first, and brokers 2 and 3 agree.
    fn source(of_first: &MetadataResponse, of_others: &MetadataResponse) -> Option<i32> {
        let responses = [of_first, of_others, of_others]
            .into_iter()
            .zip(1..)
            .map(|(one, id)| (BrokerId(id), one.clone()));
        choose_metadata(of_first.clone(), responses.collect()).source.map(|broker| broker.node_id.0)
    }

    #[test]
    fn a_broker_that_is_cut_off_is_not_trusted() {
        assert_eq!(
            source(&metadata(0, &[1, 2, 3]), &metadata(1, &[2, 3])),
            Some(3),
            "a replaced leader"
        );
        assert_eq!(
            source(&metadata(0, &[2, 1, 3]), &metadata(0, &[2, 3])),
            Some(3),
            "a follower with an old ISR"
        );
    }

    #[test]
    fn the_first_broker_stays_the_source_unless_it_is_behind() {
        assert_eq!(source(&metadata(0, &[1, 2, 3]), &metadata(0, &[1, 2, 3])), None);
        assert_eq!(source(&metadata(1, &[2, 1, 3]), &metadata(0, &[1, 2, 3])), None);
    }
}
