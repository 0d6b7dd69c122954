//! The crate of a layer: re-exports the layers below it, so that a path is the same in every crate. `mod.rs` describes the layer.

pub use kafkarium_protocol::protocol;

#[path = "mod.rs"]
pub mod client;
