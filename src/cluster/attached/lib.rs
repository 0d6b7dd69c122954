//! The attached host: an existing cluster in the console, observed through requests that every
//! client may send.
//!
//! [`AttachedCluster`] is the handle. `poller` sends the requests, and its `metadata_source`
//! decides whose metadata counts. `remote_state` stores the responses, and `feed` passes them to
//! the observer from which every screen is drawn. `coverage` adds which values are awaited, old or
//! refused, and `observer_state` decides what to poll next.
//!
//! `execute` runs commands. Every change passes through `consent`, which knows what is allowed and
//! notes in `change_log` what a lesson has created. `faults` and `restart` act on nodes through the
//! user's node command, which `node_actions` calls. `replacement` ends all that if the addresses
//! lead to another cluster.
//!
//! Invariants: no request changes the cluster unless the user allows it (`consent`). Data that the
//! cluster refuses to return is missing, with a message, and the rest is shown. The request rate
//! stays within the budget, for clusters of any size.
//!
//! Not here: drawing, connections (`net`), the effects of commands (`admin`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod api;
#[cfg(test)]
mod assessment_tests;
mod backend;
mod broker_status;
mod budget;
mod change_log;
mod changes;
mod clean_up;
mod consent;
mod coverage;
#[cfg(test)]
mod diagnosis_tests;
mod execute;
mod faults;
mod feed;
mod forecast;
mod handle;
mod incident;
mod injected_faults;
mod leader_logs;
mod node_actions;
mod node_command;
mod node_faults;
mod observer_state;
mod permission;
mod pipelines;
mod poll_loop;
mod poller;
mod preview;
mod remote_state;
mod replacement;
mod requests;
mod restart;
#[cfg(test)]
mod routine_tests;
mod side_effects;
mod status;
#[cfg(test)]
mod tests;

pub use backend::AttachedBackend;
pub use clean_up::CleanUpReport;
pub use consent::LessonRefusal;
pub use execute::unsupported_reason;
pub use handle::{AttachOptions, AttachedCluster};
pub use kafkarium_cluster::status::ClusterHealth;
pub use node_command::NodeCommand;
pub use permission::ChangePermission;
