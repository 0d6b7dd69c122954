//! The crate of a layer: re-exports the layers below it, so that a path is the same in every crate. `mod.rs` describes the layer.
// Banned only in the pure core.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub use kafkarium_client::client;
pub use kafkarium_engine::engine;
pub use kafkarium_protocol::protocol;

#[path = "mod.rs"]
pub mod common;
