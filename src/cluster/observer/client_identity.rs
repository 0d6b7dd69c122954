//! What identifies the client of a connection, and a client across its connections.

use kafkarium_engine::group::snapshot::GroupMemberSnapshot;
use kafkarium_view::LocalProcess;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::sync::Arc;

/// What a connection's client reports of itself. Unknown values are empty.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConnectionIdentity {
    pub client_id: Arc<str>,
    /// The name and version of its software, from ApiVersions: `librdkafka 2.8.0`.
    pub software: Arc<str>,
    /// The address of the client.
    pub host: Option<IpAddr>,
    /// The group that it is a member of, or commits offsets for.
    pub group: Arc<str>,
    /// The transactional id that it writes with.
    pub transactional_id: Arc<str>,
    /// Whether its last fetch was with read_committed.
    pub is_read_committed: Option<bool>,
}

/// Identifies a client.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct ObservedClientKey {
    pub client_id: Arc<str>,
    /// Its address, as coordinators write it: `/127.0.0.1`.
    pub host: Arc<str>,
    /// Its process, if it is on this machine and was found.
    pub process: Option<LocalProcess>,
    /// Its transactional id; empty if it has none.
    pub transactional_id: Arc<str>,
}

impl ObservedClientKey {
    /// The name of its charts: its client id, and whatever else distinguishes it.
    pub(crate) fn chart_name(&self) -> Arc<str> {
        let pid = self.process.as_ref().map(|process| process.pid.to_string()).unwrap_or_default();
        let host = if &*self.host == "/127.0.0.1" { "" } else { &self.host };
        let parts = [&*self.client_id, host, &pid, &self.transactional_id];
        parts.join("\n").trim_end_matches('\n').into()
    }
}

/// The client of a member, as its fetches show it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MemberClient {
    pub(crate) client_id: Arc<str>,
    pub(crate) host: Arc<str>,
}

impl MemberClient {
    pub(crate) fn of(member: &GroupMemberSnapshot) -> MemberClient {
        MemberClient { client_id: Arc::clone(&member.client_id), host: Arc::clone(&member.host) }
    }
}
