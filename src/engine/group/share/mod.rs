//! Members of share groups (KIP-932), and the partitions that each of them reads. Several members read the same
//! partition, and a member may use its assignment at once.
//!
//! As in consumer groups there are a group epoch, a target epoch and member epochs, and members send heartbeats.
//! `engine/share/` has the delivery state of records. It is initialized before a partition is assigned for the first
//! time, and ends with the group, with the topic, or when an administrator deletes it.
//!
//! - [`record`], [`image`]: the durable state, and the only way to change it.
//! - [`update`], [`assignor`]: decisions, which create records.
//! - [`handlers`], [`states`]: the calls from the coordinator.

pub mod assignor;
pub mod handlers;
pub mod image;
pub mod record;
pub mod states;
pub mod update;
