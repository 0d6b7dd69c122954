//! Faults as values. A command becomes [`FaultEdit`]s, the edits change a [`FaultSet`], and a host
//! applies the set to each changed [`FaultTarget`]. The live and the simulated host share
//! everything but that last step. `undo.rs` reverts changes, and `links.rs` decides what a faulty
//! link does with a message.
//!
//! Invariants: the text, badge, explanation, event and command of a [`Fault`] come from exhaustive
//! matches. No code decides by a fault's text. The crate has no clock and no random numbers of its
//! own.
//!
//! Not here: the grammar (`command`), the physical effects (the hosts), and the plans of seeds (the
//! simulator).
#![forbid(unsafe_code)]

mod commands;
mod fault;
mod kind;
mod links;
mod listing;
mod message_rules;
mod set;
#[cfg(test)]
mod tests;
mod undo;

pub use commands::fault_edits;
pub use fault::{BrokerExit, ConsumerFault, DiskFault, Fault, FaultTarget, LinkFault, LoginFault};
pub use kafkarium_command::values::CLIENTS;
pub use kind::{FaultCategory, FaultGlyphKind, FaultKind};
pub use links::{Link, LinkDeliveryDecision, LinkFaultTable, LinkFaults, estimated_size};
pub use listing::{ActiveFault, FaultyConsumer};
pub use set::{ConsumerFaults, DiskFaults, FaultChange, FaultEdit, FaultEntry, FaultId, FaultSet};
pub use undo::{UndoAction, UndoEntry, UndoStack};
