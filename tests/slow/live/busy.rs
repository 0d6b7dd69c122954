//! A broker that is in one long step, which an interceptor of its requests causes.

use crate::support::live::execute_ok;
use crate::support::{TIMEOUT, eventually, start_live_cluster};
use kafkarium_config::options::ClusterOptions;
use kafkarium_engine::observe::EventKind;
use kafkarium_live::{
    BrokerOrHostEvent, HostHistoryEvent, InterceptedRequest, LiveCluster, RequestAction,
    RequestInterceptor,
};
use kafkarium_protocol::ids::BrokerId;
use parking_lot::Mutex;
use std::io::Write;
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

const BUSY: BrokerId = BrokerId(1);
const SESSION_TIMEOUT_MS: u64 = 2_000;
/// ApiVersions in version 0 from the client `busy`, with its length.
const REQUEST: &[u8] = b"\0\0\0\x0e\0\x12\0\0\0\0\0\x01\0\x04busy";

/// Blocks the thread of a broker that gets [`REQUEST`].
struct Blocker {
    has_begun: Sender<()>,
    may_end: Mutex<Receiver<()>>,
}

impl RequestInterceptor for Blocker {
    fn on_request(&self, request: &InterceptedRequest) -> RequestAction {
        if request.header.client_id.as_deref() == Some("busy") {
            self.has_begun.send(()).expect("the test runs");
            // A test that fails drops the sender.
            let _ = self.may_end.lock().recv_timeout(TIMEOUT);
        }
        RequestAction::Execute
    }
}

/// A cluster whose first broker stays in a step until `end_step` is dropped.
struct BusyCluster {
    end_step: Option<Sender<()>>,
    cluster: LiveCluster,
    _folder: tempfile::TempDir,
}

impl BusyCluster {
    fn start() -> BusyCluster {
        let folder = tempfile::tempdir().expect("a folder");
        let timeout = format!("broker.session.timeout.ms={SESSION_TIMEOUT_MS}");
        let settings = vec![timeout.parse().expect("KEY=VALUE")];
        let cluster =
            start_live_cluster(folder.path(), ClusterOptions { settings, ..Default::default() });

        let (has_begun, begin) = channel();
        let (end_step, may_end) = channel();
        cluster.set_interceptor(Arc::new(Blocker { has_begun, may_end: Mutex::new(may_end) }));

        let servers = cluster.bootstrap_servers();
        let address = servers.split(',').next().expect("a broker");
        let mut socket = TcpStream::connect(address).expect("it listens");
        socket.write_all(REQUEST).expect("sent");
        begin.recv_timeout(TIMEOUT).expect("the step begins");
        BusyCluster { end_step: Some(end_step), cluster, _folder: folder }
    }

    fn events(&self) -> impl Iterator<Item = BrokerOrHostEvent> {
        self.cluster.events_after(0).0.into_iter().map(|event| event.kind)
    }

    fn was_fenced(&self) -> bool {
        self.events().any(|event| {
            matches!(event, BrokerOrHostEvent::Broker(EventKind::BrokerFenced { broker: BUSY, .. }))
        })
    }

    /// The time for which the broker was reported as busy.
    fn reported_duration(&self) -> Duration {
        let duration_of = |event| match event {
            BrokerOrHostEvent::Host(HostHistoryEvent::BrokerBusy {
                broker: BUSY,
                duration,
                ..
            }) => duration,
            _ => Duration::ZERO,
        };
        self.events().map(duration_of).sum()
    }
}

#[test]
fn a_step_that_is_longer_than_the_session_timeout_is_reported_and_no_failure() {
    let mut busy = BusyCluster::start();
    // This is the length of the step, and no wait for a condition.
    std::thread::sleep(Duration::from_millis(SESSION_TIMEOUT_MS + 1_000));
    busy.end_step = None;

    eventually("a report", || (busy.reported_duration() > Duration::from_secs(1)).then_some(()));
    execute_ok(&busy.cluster, "topic create orders --assignment 1:2:3");
    execute_ok(&busy.cluster, "produce orders --count 1");
    assert!(!busy.was_fenced());
}

#[test]
fn a_broker_that_hangs_is_fenced_and_returns_afterwards() {
    let mut busy = BusyCluster::start();
    eventually("it is fenced", || busy.was_fenced().then_some(()));

    busy.end_step = None;
    execute_ok(&busy.cluster, "wait alive = 3 --within 60s");
}
