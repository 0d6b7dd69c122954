//! Clients: groups, transactions, and the producers and consumers of topics.
//!
//! Not here: how clients become applications (`observer/pipelines`).

pub(super) mod coordinators;
mod follower_fetch;
pub mod groups;
pub(super) mod pipelines;
pub mod shares;
