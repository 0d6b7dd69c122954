//! The live host: real brokers on real sockets in one process, with a thread for each broker.
//!
//! Begin with `handle.rs`, which has [`LiveCluster`]. The files have these roles:
//!
//! - Brokers: `supervisor.rs` starts and ends them, `broker_thread.rs` runs one, `mailbox.rs`
//!   queues its inputs, and `status.rs` publishes its state. `allocator.rs` returns its memory.
//! - What they share: `host.rs`, with `clock.rs` and `history.rs`. `busy_brokers.rs` and
//!   `slow_elections.rs` deal with a slow machine.
//! - The start: `roster.rs` is `cluster.json`, and `folder_differences.rs` compares it with the
//!   options. `initial_topics.rs`, `leadership.rs` and `demo_progress.rs` follow the start of the
//!   brokers, `startup_gate.rs` holds other programs meanwhile, and `start_error.rs` has the
//!   errors.
//! - Settings of earlier starts: `stored_settings.rs` corrects those in the metadata log, and
//!   `remembered_policy.rs` gives existing topics the cleanup policy of an earlier start.
//! - The demo: `demo_retention.rs` deletes its old records.
//! - Ports: `ports.rs` and `broker_sockets.rs` bind them, and `acceptor.rs` accepts connections up
//!   to `fd_limit.rs`. `extra_listener.rs` and `advertised.rs` serve further listeners.
//! - Connections: `socket_server.rs` has those of a broker, and `connection.rs` one of them, with
//!   its `connection_tasks.rs`. `flow_control.rs` and `quotas.rs` limit reading, `client_link.rs`
//!   applies faults, and `interceptor.rs` shows requests to `kafkarium check`.
//! - Security: `tls.rs`, `login.rs`, `jwks.rs` for the keys of tokens, and `security.rs` for
//!   commands.
//! - Commands: `execute.rs`, with `command_state.rs`, `fault_injection.rs` and `simulator_only.rs`.
//!   The console enters at `backend.rs`, and HTTP at `api.rs`.
//! - Observation: `observer_feed.rs` feeds `live_observer.rs`. `request_metrics.rs` and
//!   `wire_capture.rs` record requests, and `client_processes.rs` finds their programs with
//!   `procfs.rs`. `client_reports.rs` keeps what brokers have counted of them.
//!   `ack_audit.rs` and `shared_ack_audit.rs` look for lost records, and
//!   `log_checks.rs` reads the logs for conditions. `events.rs` and `data_loss_notices.rs` format
//!   events.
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
mod client_reports;
mod clock;
mod command_state;
mod connection;
mod connection_tasks;
pub mod data_loss_notices;
mod demo_progress;
mod demo_retention;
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
mod log_checks;
mod login;
mod mailbox;
mod observer_feed;
mod ports;
pub mod procfs;
mod quotas;
mod remembered_policy;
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
mod stored_settings;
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
