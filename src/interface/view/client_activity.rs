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
    /// The producers that are no built-in loads, by application. An attached cluster reports none.
    pub producers: Vec<ProducerSummary>,
    /// How many of the slowest producers are left out, beyond [`LISTED_PRODUCERS_MAX`].
    pub omitted_producers: usize,
    /// The members of the view's groups that are built in or have an error.
    pub members: Vec<MemberSummary>,
    /// The worst value in each column of the timeline, the oldest first; `None` if none is known.
    /// A rate has the name of its application.
    pub charts: BTreeMap<ChartSubject, Vec<Option<u64>>>,
    /// The topics with a partition that would acknowledge no write with `acks=all`, each with the
    /// number of the first one. An attached cluster reports none.
    pub outages: BTreeMap<Arc<str>, i32>,
    /// The application of each client id that has an error.
    pub applications: BTreeMap<Arc<str>, Arc<str>>,
    /// How many acknowledged records each application has lost, if it has lost any.
    pub lost: BTreeMap<Arc<str>, u64>,
}

/// The clients of one application that have written records lately.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ProducerSummary {
    /// Its name in Pipelines.
    pub application: Arc<str>,
    pub client_ids: Vec<Arc<str>>,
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
    /// The rate of the producer with this name, as [`Rate::thousandths`].
    Rate(Arc<str>),
    /// The lag of the group with this name, in records.
    Lag(Arc<str>),
    /// The longest latency of the records that a producer got a result for, in milliseconds.
    Latency(Arc<str>),
    /// How many of these have waited longer than [`SLOW_RECORD_MS`](crate::SLOW_RECORD_MS).
    SlowRecords(Arc<str>),
    /// How many records a load has given up, skipped or abandoned.
    FailedRecords(Arc<str>),
}
