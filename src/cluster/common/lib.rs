//! What the hosts of a cluster share: [`execute`] runs commands on a live or simulated cluster,
//! [`event_json`] names events, and the control socket serves any host. [`recorded`] shows a
//! recording, which needs no host.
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
pub mod published_incident;
pub mod recorded;
pub mod status;
