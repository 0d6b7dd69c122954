//! The HTTP API of a cluster: commands, state, events, and metrics for Prometheus. It is built on
//! axum, and utoipa derives its OpenAPI document from the handlers.
//!
//! A host passes its [`ClusterApi`] to [`HttpServer::start`], and gets the address of the server. A
//! schema registry has its own address ([`HttpServer::start_registry`]), because its clients expect
//! fixed paths.
//!
//! Invariants: the server does not slow the cluster down. It has its own thread, concurrent
//! requests share one snapshot, and all readers of events share one ring buffer. Everything from
//! outside has a limit: connections, headers, bodies, concurrent commands, and the time for each.
//! Web pages in a browser have no access (`guard`).
//!
//! Not here: the state of a cluster (`cluster_api`), hosts, and the command line.
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod command;
mod events;
mod guard;
mod lag;
pub mod metrics;
mod openapi;
mod records;
mod request;
mod routes;
mod schema_registry;
mod server;
mod state;

pub use routes::{OPENAPI_JSON, list_endpoints};
pub use server::HttpServer;

#[cfg(doc)]
use kafkarium_view::cluster_api::ClusterApi;
