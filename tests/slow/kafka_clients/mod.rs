//! librdkafka against the built program: groups, transactions, copies, and the fate of its records
//! when brokers, links or the program fail.
//!
//! From the environment: `KILL_EVENTS` (7, one of each kind) faults in the kill loop, `KILL_SEED`
//! which they are, `PROCESS_KILLS` (3) and `SYNC_KILLS` (3) kill -9 of the program in each mode.

mod compaction;
mod consumer_groups;
mod copies;
mod groups;
mod kill_loop;
mod load;
mod members;
mod pipelines;
mod process_kills;
mod replicas;
mod timestamps;
mod transactions;
