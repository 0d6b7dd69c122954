//! The requests that brokers send to the controller for themselves.

use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::peer::{
    AllocateProducerIdsRequest, AllocateProducerIdsResponse, AlterPartitionRequest,
    AlterPartitionResponse, BrokerHeartbeatRequest, BrokerHeartbeatResponse, PeerRequest,
    PeerResponse, RegisterBrokerRequest, RegisterBrokerResponse,
};

/// One of the requests among brokers that only the active controller decides.
#[derive(Debug, Clone, PartialEq)]
pub enum BrokerToControllerRequest {
    /// A broker has started.
    Register(RegisterBrokerRequest),
    /// It is alive.
    Heartbeat(BrokerHeartbeatRequest),
    /// It requests another ISR.
    AlterPartition(AlterPartitionRequest),
    /// It needs more producer ids.
    AllocateProducerIds(AllocateProducerIdsRequest),
}

impl BrokerToControllerRequest {
    /// The response with only this error.
    pub fn error_response(&self, error: ErrorCode) -> PeerResponse {
        match self {
            BrokerToControllerRequest::Register(_) => {
                PeerResponse::RegisterBroker(RegisterBrokerResponse { error, broker_epoch: -1 })
            }
            BrokerToControllerRequest::Heartbeat(_) => {
                PeerResponse::BrokerHeartbeat(BrokerHeartbeatResponse {
                    error,
                    is_caught_up: false,
                    is_fenced: true,
                    should_shut_down: false,
                })
            }
            BrokerToControllerRequest::AlterPartition(_) => {
                PeerResponse::AlterPartition(AlterPartitionResponse {
                    error,
                    partitions: Vec::new(),
                })
            }
            BrokerToControllerRequest::AllocateProducerIds(_) => {
                PeerResponse::AllocateProducerIds(AllocateProducerIdsResponse {
                    error,
                    first: -1,
                    length: 0,
                })
            }
        }
    }
}

impl From<BrokerToControllerRequest> for PeerRequest {
    fn from(request: BrokerToControllerRequest) -> PeerRequest {
        match request {
            BrokerToControllerRequest::Register(request) => PeerRequest::RegisterBroker(request),
            BrokerToControllerRequest::Heartbeat(request) => PeerRequest::BrokerHeartbeat(request),
            BrokerToControllerRequest::AlterPartition(request) => {
                PeerRequest::AlterPartition(request)
            }
            BrokerToControllerRequest::AllocateProducerIds(request) => {
                PeerRequest::AllocateProducerIds(request)
            }
        }
    }
}
