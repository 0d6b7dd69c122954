//! Lists the offsets of partitions, with one request to each leader.
//!
//! Not here: what a missing offset means for a command.

use crate::{AdminError, Transport, unpack_response};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{OffsetQuery, list_offsets_request};
use std::collections::BTreeMap;

/// Why a partition has no offset.
#[derive(Debug, Clone)]
pub(crate) enum ListOffsetsError {
    /// The request to its leader has failed.
    Request(AdminError),
    /// Its leader has returned this error.
    Partition(ErrorCode),
}

/// The offsets that a command needs, by the leaders of their partitions.
#[derive(Debug, Default)]
pub(crate) struct LeaderOffsetQueries<'a> {
    by_leader: BTreeMap<BrokerId, Vec<OffsetQuery<'a>>>,
    /// Whether a log ends at its last stable offset, and not at its high watermark.
    pub is_read_committed: bool,
    /// Whether every leader has to answer. Otherwise see [`Transport::send_all_best_effort`].
    pub needs_all_leaders: bool,
}

impl<'a> LeaderOffsetQueries<'a> {
    pub(crate) fn add(&mut self, leader: BrokerId, query: OffsetQuery<'a>) {
        self.by_leader.entry(leader).or_default().push(query);
    }

    /// Sends the requests, and returns the result for each partition.
    pub(crate) fn send(
        self,
        transport: &mut dyn Transport,
    ) -> Vec<(TopicPartition, Result<i64, ListOffsetsError>)> {
        let isolation_level = i8::from(self.is_read_committed);
        let requests = self.by_leader.iter().map(|(leader, queries)| {
            let request = list_offsets_request(queries.iter().copied());
            (*leader, Request::ListOffsets(request.with_isolation_level(isolation_level)))
        });
        let responses = if self.needs_all_leaders {
            transport.send_all(requests.collect(), |_| false)
        } else {
            transport.send_all_best_effort(requests.collect())
        };

        let mut results = Vec::new();
        for (leader, response) in responses {
            let response = unpack_response!(ListOffsets, response.map_err(AdminError::no_response));
            let topics = match response {
                Ok(response) => response.topics,
                Err(error) => {
                    for query in &self.by_leader[&leader] {
                        let partition = TopicPartition::new(query.topic, query.partition);
                        results.push((partition, Err(ListOffsetsError::Request(error.clone()))));
                    }
                    continue;
                }
            };

            for topic in topics {
                for part in topic.partitions {
                    let offset = match ErrorCode::from_code(part.error_code) {
                        ErrorCode::None => Ok(part.offset),
                        error => Err(ListOffsetsError::Partition(error)),
                    };
                    results.push((TopicPartition::new(&topic.name, part.partition_index), offset));
                }
            }
        }
        results
    }
}
