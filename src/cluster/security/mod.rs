//! `--secure`: the cluster's own CA, certificates and users, and the settings files for each kind of client.
//!
//! Invariants: only the owner can read the files with keys and passwords, and `Debug` never prints them; without a secured listener none of this
//! runs.
//!
//! Not here: connections (`hosts/live`), authorization (`engine/access`), and connections to other clusters (`admin/settings`).

pub mod authority;
pub mod certificate;
pub mod files;
pub mod handout;
pub mod identity;
pub mod showcase;
pub mod store;
pub mod subject;
pub mod users;
mod verifier;
