//! The command line with many spellings, encodings and scripts, and commands that wait.

mod claims;
mod completion;
#[cfg(target_os = "linux")]
mod export_line;
mod failover;
mod files;
mod habits;
mod live_lessons;
mod mistakes;
mod node_command;
mod node_command_exits;
mod other_cluster;
mod reads;
mod records;
mod stories;
mod teaching;
mod unsettled;
mod waits;
