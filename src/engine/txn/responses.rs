//! Error responses of transaction coordinators, for each version of each API.
//!
//! Clients that do not know PRODUCER_FENCED get INVALID_PRODUCER_EPOCH (KIP-588; `KafkaApis`).

use crate::coordinator::FallibleResponse;
use kafka_protocol::messages::{
    AddOffsetsToTxnResponse, EndTxnResponse, InitProducerIdResponse, ProducerId,
};
use kafkarium_protocol::error::ErrorCode;

/// The first versions whose clients know PRODUCER_FENCED.
const INIT_FENCED_MIN_VERSION: i16 = 4;
const FENCED_MIN_VERSION: i16 = 2;
/// The first version of EndTxn whose response has producer id and epoch.
const END_HAS_PRODUCER_FROM: i16 = 5;

/// The error code for a client's version.
pub(crate) fn error_for_version(error: ErrorCode, version: i16, fenced_from: i16) -> ErrorCode {
    if error == ErrorCode::ProducerFenced && version < fenced_from {
        ErrorCode::InvalidProducerEpoch
    } else {
        error
    }
}

/// The error code for AddPartitionsToTxn, AddOffsetsToTxn and EndTxn.
pub(crate) fn txn_error_for_version(error: ErrorCode, version: i16) -> ErrorCode {
    error_for_version(error, version, FENCED_MIN_VERSION)
}

/// The response to InitProducerId.
pub(crate) fn init_producer_id_response(
    version: i16,
    result: Result<(i64, i16), ErrorCode>,
) -> InitProducerIdResponse {
    let (error, (id, epoch)) = to_error_and_producer(result);
    let error = error_for_version(error, version, INIT_FENCED_MIN_VERSION);
    let response = InitProducerIdResponse::default().with_error_code(error.code());
    response.with_producer_id(ProducerId(id)).with_producer_epoch(epoch)
}

/// The response to AddOffsetsToTxn.
pub(crate) fn add_offsets_response(version: i16, error: ErrorCode) -> AddOffsetsToTxnResponse {
    let code = txn_error_for_version(error, version).code();
    AddOffsetsToTxnResponse::default().with_error_code(code)
}

/// The response to EndTxn.
pub(crate) fn end_txn_response(
    version: i16,
    result: Result<(i64, i16), ErrorCode>,
) -> EndTxnResponse {
    let (error, (id, epoch)) = to_error_and_producer(result);
    let response =
        EndTxnResponse::default().with_error_code(txn_error_for_version(error, version).code());
    let producer = if version >= END_HAS_PRODUCER_FROM { (id, epoch) } else { (-1, -1) };
    response.with_producer_id(ProducerId(producer.0)).with_producer_epoch(producer.1)
}

fn to_error_and_producer(result: Result<(i64, i16), ErrorCode>) -> (ErrorCode, (i64, i16)) {
    match result {
        Ok(producer) => (ErrorCode::None, producer),
        Err(error) => (error, (-1, -1)),
    }
}

// The errors of writes are the same in all versions.

impl FallibleResponse for InitProducerIdResponse {
    fn set_error(&mut self, error: ErrorCode) {
        self.error_code = error.code();
        self.producer_id = ProducerId(-1);
        self.producer_epoch = -1;
    }
}

impl FallibleResponse for AddOffsetsToTxnResponse {
    fn set_error(&mut self, error: ErrorCode) {
        self.error_code = error.code();
    }
}

impl FallibleResponse for EndTxnResponse {
    fn set_error(&mut self, error: ErrorCode) {
        self.error_code = error.code();
        self.producer_id = ProducerId(-1);
        self.producer_epoch = -1;
    }
}
