//! The result of a decision: immediate responses, records to append, and the responses that follow
//! when the records are committed, or fail.

use crate::coordinator::DeferredResponse;
use crate::group::record::GroupRecord;
use crate::io::RequestToken;
use crate::observe::GroupCoordinatorEvent;
use crate::share::state_client::ShareStateRequestBatch;
use crate::txn::markers::TxnMarkerId;
use bytes::Bytes;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::time::Instant;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::ProducerIdAndEpoch;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The time and configuration that a decision uses.
#[derive(Debug, Clone, Copy)]
pub struct ClassicGroupEnv<'a> {
    /// The broker's time.
    pub now: Instant,
    /// Wall time, in milliseconds, for records.
    pub wall_ms: i64,
    /// The configuration that all brokers share.
    pub config: &'a ClusterConfig,
}

/// What happens when records are committed, or their write fails.
#[derive(Debug, Clone, PartialEq)]
pub enum GroupWriteFollowUp {
    /// Sends a response: this one, or one with the error of the write.
    Respond {
        token: RequestToken,
        /// The response if the write succeeds.
        response: DeferredResponse,
    },
    /// Sends the members of a generation their assignments.
    SendAssignments {
        group: Arc<str>,
        generation: i32,
        /// The assignment of each member.
        assignment: BTreeMap<Arc<str>, Bytes>,
    },
    /// A static member has rejoined under another id without a rebalance.
    StaticMemberReplaced {
        group: Arc<str>,
        /// Its previous id.
        old: Arc<str>,
        /// Its new id.
        new: Arc<str>,
        /// Its JoinGroup request.
        token: RequestToken,
        response: DeferredResponse,
    },
    /// Starts work on the states of a share group.
    ShareWork(Box<ShareStateRequestBatch>),
    /// The result of a transaction marker is known.
    MarkerWritten(TxnMarkerId),
    /// A group of a DeleteGroups request is deleted.
    GroupDeleted {
        request: u64,
        /// The group's index in the request.
        index: usize,
    },
}

/// The result of a group operation: immediate responses, records to append, follow-ups for their
/// commit, and events.
#[derive(Debug, Default)]
pub struct GroupOperationResult {
    /// Responses that are sent at once.
    pub responses: Vec<(RequestToken, Response)>,
    /// The records to append.
    pub records: Vec<GroupRecord>,
    /// The producer and epoch of the transaction that contains the records, if there is one.
    pub producer: Option<ProducerIdAndEpoch>,
    /// What follows when the records are committed; at once if there are none.
    pub follow_ups: Vec<GroupWriteFollowUp>,
    /// Even without records, `follow_ups` wait for the commit of earlier writes, whose state their
    /// responses contain.
    pub waits_for_earlier: bool,
    /// The events to emit.
    pub events: Vec<GroupCoordinatorEvent>,
}

impl GroupOperationResult {
    /// Sends a response at once.
    pub fn respond(&mut self, token: RequestToken, response: impl Into<Response>) {
        self.responses.push((token, response.into()));
    }
}
