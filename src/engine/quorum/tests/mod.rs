//! Tests of the quorum in a small deterministic cluster.

mod recovering_voter;
mod reports;
mod safety;
mod scenarios;
mod slow_disks;
mod world;
