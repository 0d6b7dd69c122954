//! What the first screen shows of clients besides groups and built-in clients: other producers, and
//! the charts of rate and lag.

use crate::Rate;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most producers that a view lists besides the built-in loads.
pub const LISTED_PRODUCERS_MAX: usize = 64;

/// The value of a column of a rate's chart whose time has both a silence and writes: the lowest
/// rate above zero.
pub const PARTLY_SILENT: u64 = 1;

/// The producers, group memberships and charts of the clients in a view.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ClientActivity {
    /// The producers that are no built-in loads, by client id. An attached cluster reports none.
    pub producers: Vec<ProducerSummary>,
    /// How many of the slowest producers are left out, beyond [`LISTED_PRODUCERS_MAX`].
    pub omitted_producers: usize,
    /// The members of the view's groups that are built in or have an error.
    pub members: Vec<MemberSummary>,
    /// The worst value in each column of the timeline, the oldest first; `None` if none is known.
    pub charts: BTreeMap<ChartSubject, Vec<Option<u64>>>,
    /// The topics with a partition that would acknowledge no write with `acks=all`, each with the
    /// number of the first one. An attached cluster reports none.
    pub outages: BTreeMap<Arc<str>, i32>,
}

/// The clients with one client id that have written records lately.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ProducerSummary {
    pub client_id: Arc<str>,
    /// The topics that they write, by name.
    pub topics: Vec<Arc<str>>,
    pub records_per_s: Rate,
}

/// A member of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberSummary {
    pub client_id: Arc<str>,
    pub group: Arc<str>,
    /// How many partitions are assigned to it.
    pub partitions: usize,
}

/// What a chart shows. Recordings store it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ChartSubject {
    /// The rate of the producers with this client id, as [`Rate::thousandths`].
    Rate(Arc<str>),
    /// The lag of the group with this name, in records.
    Lag(Arc<str>),
}
