//! A member of a classic group, and the request with which it joins.

use crate::io::RequestToken;
use bytes::Bytes;
use kafkarium_base::time::Instant;
use std::sync::Arc;

/// A request that waits for its group, with its version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WaitingGroupRequest {
    pub token: RequestToken,
    pub version: i16,
}

/// A JoinGroup request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinGroupParams {
    /// The request to answer.
    pub request: WaitingGroupRequest,
    /// The member's id; empty if it has none yet.
    pub member: Arc<str>,
    /// The id that it gets if it has none yet.
    pub new_member: Arc<str>,
    /// Its `group.instance.id`, if it is a static member (KIP-345).
    pub instance: Option<Arc<str>>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// The session timeout.
    pub session_timeout_ms: u64,
    /// The rebalance timeout.
    pub rebalance_timeout_ms: u64,
    pub protocol_type: Arc<str>,
    /// The supported protocols in order of preference, with the member's metadata for each.
    pub protocols: Vec<(Arc<str>, Bytes)>,
    /// Why it joins, as its client states it (KIP-800).
    pub reason: Option<Arc<str>>,
}

#[derive(Debug, Clone)]
pub struct ClassicGroupMember {
    pub id: Arc<str>,
    /// Its `group.instance.id`, if it is a static member.
    pub instance: Option<Arc<str>>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// The rebalance timeout.
    pub rebalance_timeout_ms: u64,
    /// The session timeout.
    pub session_timeout_ms: u64,
    /// The supported protocols in order of preference.
    pub protocols: Vec<(Arc<str>, Bytes)>,
    pub assignment: Bytes,
    /// It waits for its first generation. Its session can expire meanwhile, because it sends no
    /// heartbeats.
    pub is_new: bool,
    /// Its waiting JoinGroup request.
    pub joining: Option<WaitingGroupRequest>,
    /// Its waiting SyncGroup request.
    pub syncing: Option<WaitingGroupRequest>,
    /// When its session expires.
    pub expires_at: Option<Instant>,
}

impl ClassicGroupMember {
    /// A member that joins for the first time.
    pub fn new(id: Arc<str>, join: &JoinGroupParams) -> ClassicGroupMember {
        ClassicGroupMember {
            id,
            instance: join.instance.clone(),
            client_id: Arc::clone(&join.client_id),
            client_host: Arc::clone(&join.client_host),
            rebalance_timeout_ms: join.rebalance_timeout_ms,
            session_timeout_ms: join.session_timeout_ms,
            protocols: join.protocols.clone(),
            assignment: Bytes::new(),
            is_new: true,
            joining: Some(join.request),
            syncing: None,
            expires_at: None,
        }
    }

    /// Its metadata for a protocol; empty if it does not support the protocol.
    pub(crate) fn protocol_metadata(&self, protocol: &str) -> Bytes {
        self.protocols
            .iter()
            .find(|(name, _)| **name == *protocol)
            .map(|(_, metadata)| metadata.clone())
            .unwrap_or_default()
    }

    /// Whether one of its requests waits. Its session does not expire meanwhile.
    pub(crate) fn has_waiting_request(&self) -> bool {
        self.joining.is_some() || self.syncing.is_some()
    }
}
