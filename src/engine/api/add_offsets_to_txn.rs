//! AddOffsetsToTxn (key 25, versions 0 to 4): adds the offsets of a group to a transaction, which
//! means the group's partition of `__consumer_offsets`.
//!
//! That partition follows from the number of partitions, so it can be added before the topic exists
//! (as in Kafka's `KafkaApis.handleAddOffsetsToTxnRequest`): clients can look for the group's
//! coordinator afterwards.

use crate::api::{BrokerWideRequestHandler, RequestContext};
use crate::broker::Broker;
use crate::group::{self, OFFSETS_TOPIC};
use crate::io::Ctx;
use crate::txn::TxnWriteFollowUp;
use crate::txn::responses::add_offsets_response;
use kafka_protocol::messages::AddOffsetsToTxnRequest;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::ProducerIdAndEpoch;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Adds a group's partition.
impl BrokerWideRequestHandler for AddOffsetsToTxnRequest {
    /// Adds the group's partition of the offsets topic to the producer's transaction.
    fn handle(
        broker: &mut Broker,
        cx: &mut Ctx,
        RequestContext { token, header, .. }: RequestContext,
        request: Self,
    ) {
        let version = header.version;
        let partition = match group::partition_of(&broker.image, &request.group_id) {
            Some(partition) => partition.partition,
            None => {
                // No client has looked for a group coordinator yet.
                broker.create_internal_topic(cx, &header, OFFSETS_TOPIC);
                let partitions =
                    usize::try_from(broker.config.cluster.offsets_topic_num_partitions)
                        .unwrap_or(1);
                group::hash_to_partition(&request.group_id, partitions)
            }
        };

        let partitions = BTreeSet::from([(Arc::from(OFFSETS_TOPIC), partition)]);
        let producer =
            ProducerIdAndEpoch { id: request.producer_id.0, epoch: request.producer_epoch };
        let was_already_added = broker.with_txn_coordinators(cx, |txns, cx, context| {
            if request.transactional_id.is_empty() {
                return Err(ErrorCode::InvalidRequest);
            }
            txns.with_shard(cx, context, &request.transactional_id, |shard, cx, context, id| {
                match shard.require_settled_state(id)?.add_partitions(
                    producer,
                    &partitions,
                    0,
                    cx.wall.0,
                )? {
                    None => Ok(true),
                    Some(next) => {
                        let response = add_offsets_response(version, ErrorCode::None).into();
                        shard.write_state(
                            cx,
                            context,
                            id,
                            Some(next),
                            TxnWriteFollowUp::Respond { token, response },
                        );
                        Ok(false)
                    }
                }
            })
        });

        // If the partition is new in the transaction, the response follows the write.
        match was_already_added.flatten() {
            Ok(false) => {}
            Ok(true) => cx.respond(token, add_offsets_response(version, ErrorCode::None)),
            Err(error) => cx.respond(token, add_offsets_response(version, error)),
        }
    }
}
