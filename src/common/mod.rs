//! Everything about clusters that does not depend on their host. A module depends only on those above it in this list
//! (`tests/it/tidy.rs` checks the imports):
//!
//! - [`escape`]: standard output and error, and text that a terminal or a spreadsheet would run.
//! - [`link_faults`]: links between brokers, with their faults.
//! - [`files`]: text files and tables from users.
//! - [`language`]: the command language.
//! - [`placement`]: which broker gets which replica.
//! - [`picture`]: the observed state of a cluster, and its history.
//! - [`admin`]: requests that every Kafka cluster supports, and the only code that connects to one.
//! - [`schemas`]: decoding and encoding of records, and the schema registry.
//! - [`lessons`]: lessons as texts.

pub mod admin;
pub mod escape;
pub mod files;
pub mod language;
pub mod lessons;
pub mod link_faults;
pub mod picture;
pub mod placement;
pub mod schemas;
