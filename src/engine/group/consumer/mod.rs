//! Consumer groups (KIP-848): the coordinator assigns partitions, and members change their
//! assignment in small steps.
//!
//! There are three numbers. The *group epoch* rises when members, subscriptions or topics change.
//! The *target epoch* is the group epoch for which the target assignments were computed. A *member
//! epoch* is the target epoch that the member has reached. With each heartbeat a member moves
//! towards its target: it revokes partitions, reaches the epoch, and gets partitions that are free.
//!
//! - [`record`], [`image`]: the durable state, and the only way to change it.
//! - [`update`], [`heartbeat`], [`reconcile`], [`assignor`]: decisions, which create records.
//! - [`classic`], [`migration`], [`classic_conversion`]: members with the classic protocol, and
//!   groups that change their protocol.
//! - [`timers`], [`handlers`]: timers, and the calls from the coordinator.
//!
//! Invariant: at any offset of the log, no partition has two members with valid epochs that may
//! both use it, unless the leader of a converted classic group had assigned it twice.
//!
//! Not here: share groups, Streams groups, assignors in the client.

pub(crate) mod assignor;
pub(crate) mod classic;
pub(crate) mod classic_conversion;
pub(crate) mod handlers;
pub(crate) mod heartbeat;
pub mod image;
pub(crate) mod migration;
pub(crate) mod reconcile;
pub mod record;
pub(crate) mod regex;
pub(crate) mod timers;
pub(crate) mod update;
