//! What the hosts of a cluster share. The crate is `kafkarium-cluster`.
//!
//! [`execute`] has what each command does and replies, on a live or simulated cluster, and
//! [`status`] has the one list of the problems that degrade a cluster. [`ack_audit`] checks that
//! acknowledged records still exist, and [`ledger_catch_up`] finds duplicates in the logs.
//! [`event_json`] names events, and the control socket serves any host. [`recorded`] plays a
//! recording, which needs no host, and [`published_incident`] is the wire format of a class's
//! incident.
//!
//! Not here: the hosts (`live`, `sim`, `attached`), and lessons (`player`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod ack_audit;
#[cfg(not(target_family = "wasm"))]
pub mod control_socket;
pub mod event_json;
pub mod execute;
pub mod ledger_catch_up;
pub mod published_incident;
pub mod recorded;
pub mod status;
