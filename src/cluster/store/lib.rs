//! The crate of a broker's disk. It needs no layer above the engine, so it is compiled beside `common`.
// Banned in the pure core alone.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub use kafkarium_engine::engine;
pub use kafkarium_protocol::protocol;

/// The layer that this crate is a part of: its paths are the same here and there.
#[path = "."]
pub mod cluster {
    #[path = "mod.rs"]
    pub mod store;
}
