//! The Kafka wire protocol: API table, frames, codec, record batches, error codes, ids. No I/O.
//!
//! A request takes this path: [`frame`] splits the stream, [`codec`] reads the header and checks in
//! [`api`] whether key and version are supported, [`walk`] checks the body against its [`schema`],
//! and only then does `kafka-protocol` decode it. Responses go through [`codec`]; [`fetch`] writes
//! the one response that contains records by reference. [`batch`] reads and changes batch headers;
//! [`records`] and [`compression`] read the records, off the hot path. [`peer`] has the messages
//! between brokers of one process, which are never encoded. [`field_tree`] formats a frame for
//! people. [`sasl`] has what both sides of a login compute, [`throttle`] where a response says how
//! long to wait. [`telemetry`] reads what clients measure, and [`varint`] numbers of variable
//! length. [`topic_names`] has the rules for the names of topics, and [`requests`] builds the
//! requests that many clients send.
#![forbid(unsafe_code)]
#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod api;
pub mod batch;
pub mod codec;
pub mod compression;
pub mod consumer_protocol;
pub mod error;
pub mod fetch;
pub mod field_tree;
pub mod frame;
pub mod ids;
pub mod messages;
pub mod peer;
pub mod records;
pub mod requests;
pub mod response_errors;
pub mod sasl;
pub mod schema;
pub mod share_state;
pub mod telemetry;
mod throttle;
pub mod topic_names;
pub mod varint;
pub mod versions;
pub mod walk;
