//! The crate of a layer: re-exports the layers below it, so that a path is the same in every crate. `mod.rs` describes the layer.
// Banned in the pure core alone.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub use kafkarium_client::client;
pub use kafkarium_common::common;

#[path = "mod.rs"]
pub mod http;
