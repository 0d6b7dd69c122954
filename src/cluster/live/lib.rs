//! The live host: real brokers on real sockets in one process, with a thread for each broker.
//!
//! [`LiveCluster`] is the handle. `supervisor.rs` starts and ends brokers, `broker_thread.rs` runs
//! one, `connection.rs` handles a client's connection, and `mailbox.rs` queues its requests for the
//! broker. `ports.rs` binds a port on both loopback addresses, and `startup_gate.rs` holds the
//! clients of other programs during `--init`.
//!
//! Invariants: a broker, client or console affects the others only through Kafka's protocol; no
//! call of the handle waits for a broker longer than its documentation states.
//!
//! Not here: drawing and parsing.
#![deny(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod acceptor;
mod ack_audit;
mod advertised;
mod allocator;
mod api;
mod backend;
mod broker_sockets;
mod broker_thread;
mod busy_brokers;
mod client_link;
mod client_processes;
mod clock;
mod command_state;
mod connection;
mod connection_tasks;
pub mod data_loss_notices;
mod demo_progress;
pub mod events;
mod execute;
mod extra_listener;
mod fault_injection;
mod fd_limit;
mod flow_control;
mod folder_differences;
mod handle;
mod history;
mod host;
mod initial_topics;
mod interceptor;
mod jwks;
mod leadership;
mod live_observer;
mod login;
mod mailbox;
mod observer_feed;
mod ports;
pub mod procfs;
mod quotas;
mod request_metrics;
mod roster;
mod security;
mod shared_ack_audit;
mod simulator_only;
mod slow_elections;
mod socket_server;
mod start_error;
mod startup_gate;
mod status;
mod supervisor;
mod tls;
mod wire_capture;

pub use backend::LiveBackend;
pub use handle::{ClusterNotReadyError, LiveCluster};
pub use history::{BrokerExitReason, BrokerOrHostEvent, ClusterEvent, HostHistoryEvent};
pub use initial_topics::InitialTopicsReport;
pub use interceptor::{InterceptedRequest, RequestAction, RequestInterceptor};
pub use ports::{BoundPort, bind as bind_port, is_port_taken};
pub use security::HttpsConfig;
pub use simulator_only::simulator_only_reason;
pub use start_error::ClusterStartError;
pub use status::BrokerThreadLifecycleState;
pub use supervisor::Supervisor;
