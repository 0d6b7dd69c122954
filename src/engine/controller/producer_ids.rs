//! Assigns blocks of producer ids (KIP-730), each only once, so that producer ids are unique.

use crate::controller::brokers::check_broker_epoch;
use crate::controller::decision_builder::ControllerDecisionBuilder;
use crate::controller::record::MetadataRecord;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::peer::{AllocateProducerIdsRequest, AllocateProducerIdsResponse};

/// How many ids a block holds (`ProducerIdsBlock.PRODUCER_ID_BLOCK_SIZE`).
const BLOCK_SIZE: i32 = 1_000;

/// Gives the next block to a broker.
pub(super) fn allocate(
    draft: &mut ControllerDecisionBuilder,
    request: &AllocateProducerIdsRequest,
) -> AllocateProducerIdsResponse {
    let error_response = |error| AllocateProducerIdsResponse { error, first: -1, length: 0 };
    if let Err(error) = check_broker_epoch(draft.image, request.broker, request.broker_epoch) {
        return error_response(error);
    }

    let first = draft.image.next_producer_id;
    let Some(next) = first.checked_add(i64::from(BLOCK_SIZE)) else {
        return error_response(ErrorCode::UnknownServerError);
    };

    if draft.config.has_mutant(Mutant::ProducerIdsGivenTwice) {
        return AllocateProducerIdsResponse { error: ErrorCode::None, first, length: BLOCK_SIZE };
    }
    draft.push_record(MetadataRecord::ProducerIds {
        broker: request.broker,
        broker_epoch: request.broker_epoch,
        next,
    });
    AllocateProducerIdsResponse { error: ErrorCode::None, first, length: BLOCK_SIZE }
}
