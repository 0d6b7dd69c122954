//! The live host: real brokers on real sockets in one process, with a thread for each broker.
//!
//! [`LiveCluster`] is the handle. `supervisor.rs` starts and ends brokers, `broker_thread.rs` runs one, `conn.rs` handles a client's connection,
//! and `mailbox.rs` queues its requests for the broker.
//!
//! Invariants: a broker, client or console affects the others only through Kafka's protocol; no call of the handle waits for a broker longer than
//! its documentation states.
//!
//! Not here: drawing and parsing.

mod broker_thread;
mod client_link;
mod clock;
mod conn;
mod counts;
mod door;
mod entrance;
pub mod events;
mod execute;
mod faults;
mod files;
mod flow;
mod handle;
mod history;
mod host;
mod interventions;
mod jwks;
mod leadership;
mod listener;
mod login;
mod mailbox;
mod messages;
mod owners;
mod port;
mod quotas;
mod receipts;
mod roster;
mod sealed;
mod second_name;
mod secured;
mod service;
mod status;
mod supervisor;
mod watch;

pub use handle::{LiveCluster, NotReady};
pub use history::{Ended, Fact, FactKind, FaultSort, HostFact};
pub use port::{LessonOnSockets, LivePort};
pub use secured::Https;
pub use status::Phase;
pub use supervisor::{StartError, Supervisor};
