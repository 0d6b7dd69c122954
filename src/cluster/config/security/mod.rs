//! `--secure`: the cluster's own CA, certificates and users, and the settings files for each kind
//! of client.
//!
//! Invariants: only the owner can read the files with keys and passwords, and `Debug` never prints
//! them; without a secured listener none of this runs.
//!
//! Not here: connections (`cluster/live`), authorization (`engine/access`), and connections to
//! other clusters (`net/client_config`).

pub mod authority;
pub mod cert_resolver;
pub(crate) mod certificate;
pub mod client_files;
pub(crate) mod files;
pub mod jwks;
pub(crate) mod keystore;
pub mod provisioning;
pub mod state;
pub mod subject;
pub mod users;
mod verifier;
