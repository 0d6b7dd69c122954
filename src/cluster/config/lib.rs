//! What a live cluster starts from: its options, Kafka's broker settings, its data folder, and its
//! certificates and users.
//!
//! Not here: running brokers (`live`), and the files of a broker's store (`storage`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod data_dir;
pub mod options;
pub mod owners;
pub mod project_folder;
pub mod retention;
pub mod runtime_files;
pub mod security;
pub mod server_config;
