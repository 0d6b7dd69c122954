//! What a live cluster starts from: its options, Kafka's broker settings, its data folder, and its
//! certificates and users.
//!
//! `project_folder.rs` finds the data folder of a compose project, and `retention.rs` has the
//! settings that a folder remembers. `runtime_files.rs` decides where sockets and temporary folders
//! go. `security/` has the CA, the certificates and the users, and `server_config/` applies, lists
//! or refuses each broker setting. [`StartMessages`] collects what a start reports.
//!
//! Not here: running brokers (`live`), and the files of a broker's store (`storage`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod compose_project;
pub mod data_dir;
pub mod options;
pub mod owners;
pub mod project_folder;
pub mod retention;
pub mod runtime_files;
pub mod security;
pub mod server_config;
mod start_messages;

pub use start_messages::StartMessages;
