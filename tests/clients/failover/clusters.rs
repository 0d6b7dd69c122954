//! The clusters that a series runs on: Apache Kafka, and the simulator.

use kafkarium_client::versions::newest_version;
use kafkarium_command::parse_line;
use kafkarium_protocol::codec::{self, Request, RequestHeader, Response};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_sim::run::SimRun;
use kafkarium_sim::run::timeline::SimTimeline;
use kafkarium_sim::world::NodeCounts;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

pub(crate) const BROKERS: [i32; 3] = [1, 2, 3];
pub(crate) const CONTROLLER: i32 = 101;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(90);

/// Where the controllers of a cluster with three brokers run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Layout {
    /// One controller is a node of its own.
    Dedicated,
    /// Each broker is a voter too.
    Combined,
}

impl Layout {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Layout::Dedicated => "dedicated",
            Layout::Combined => "combined",
        }
    }
}

/// Three brokers and their controllers.
pub(crate) trait FailoverCluster {
    /// `None`: the broker has not responded in time.
    fn send_within(&mut self, broker: i32, request: Request, timeout: Duration)
    -> Option<Response>;
    /// Panics if the broker does not respond.
    fn send(&mut self, broker: i32, request: Request) -> Response {
        self.send_within(broker, request, RESPONSE_TIMEOUT).expect("a response")
    }
    /// `verb` is `kill`, `stop`, `start`, `suspend` or `resume`, or else `isolate` or `rejoin` for
    /// the links to all other nodes.
    fn control_node(&mut self, verb: &str, id: i32);
    fn wait_for_next_poll(&mut self);
    fn wait_for_session_timeout(&mut self);
}

/// A cluster of Apache Kafka, with the settings of the script `record`.
pub(crate) struct ApacheKafka {
    /// In the order of [`BROKERS`].
    addresses: Vec<String>,
    /// The script that controls its nodes.
    script: &'static str,
}

impl ApacheKafka {
    /// The running cluster of `tests/clients/kafka`. It cannot isolate a node.
    pub(crate) fn on_loopback(servers: &str) -> ApacheKafka {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/clients/kafka");
        ApacheKafka { addresses: servers.split(',').map(str::to_owned).collect(), script }
    }

    /// Starts a new cluster with the script `nodes`, which removes the one before.
    pub(crate) fn start_in_namespaces(layout: Layout) -> ApacheKafka {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/clients/failover/nodes");
        let kafka = ApacheKafka {
            addresses: BROKERS.map(|id| format!("10.77.0.{id}:9092")).to_vec(),
            script,
        };
        kafka.run_script(&["up", layout.name()]);
        kafka
    }

    fn run_script(&self, arguments: &[&str]) {
        let status = Command::new(self.script).args(arguments).status();
        assert!(status.expect("the script starts").success(), "{arguments:?}");
    }
}

impl FailoverCluster for ApacheKafka {
    fn send_within(
        &mut self,
        broker: i32,
        request: Request,
        timeout: Duration,
    ) -> Option<Response> {
        let api = request.api();
        let version = newest_version(&request);
        let header =
            RequestHeader { api, version, correlation_id: 0, client_id: None, client_host: None };

        let index = BROKERS.iter().position(|id| *id == broker).expect("a broker");
        let mut socket = TcpStream::connect(&self.addresses[index]).ok()?;
        socket.set_read_timeout(Some(timeout)).expect("a valid timeout");
        socket
            .write_all(
                &codec::encode_request(&header, &request).expect("a valid request").to_bytes(),
            )
            .ok()?;

        let mut length = [0; 4];
        socket.read_exact(&mut length).ok()?;
        let mut frame = vec![0; u32::from_be_bytes(length) as usize];
        socket.read_exact(&mut frame).ok()?;
        Some(codec::decode_response(api, version, frame.into()).expect("a valid response").1)
    }

    fn control_node(&mut self, verb: &str, id: i32) {
        self.run_script(&[verb, &id.to_string()]);
    }

    fn wait_for_next_poll(&mut self) {
        std::thread::sleep(Duration::from_millis(600));
    }

    fn wait_for_session_timeout(&mut self) {
        std::thread::sleep(Duration::from_secs(6));
    }
}

/// A cluster of the simulator, which also checks its rules.
pub(crate) struct SimulatedCluster(SimTimeline);

impl SimulatedCluster {
    pub(crate) fn new(seed: u64, layout: Layout) -> SimulatedCluster {
        let dedicated_controllers = u8::from(layout == Layout::Dedicated);
        let mut run = SimRun::interactive(seed, NodeCounts { brokers: 3, dedicated_controllers });
        // A series has unclean elections.
        run.world.may_lose_records = true;
        let mut cluster = SimulatedCluster(SimTimeline::new(run));
        cluster.wait_for_session_timeout();
        cluster
    }

    fn advance(&mut self, time_ms: u64) {
        self.0.run_to_time(self.0.now().plus_millis(time_ms));
        assert_eq!(self.0.first_violation().map(ToString::to_string), None);
    }
}

impl FailoverCluster for SimulatedCluster {
    fn send_within(
        &mut self,
        broker: i32,
        request: Request,
        timeout: Duration,
    ) -> Option<Response> {
        let id = self.0.run_mut().world.send_admin_request(BrokerId(broker), request);
        let response = (0..timeout.as_millis()).find_map(|_| {
            self.advance(1);
            self.0.run_mut().world.take_admin_response(id)
        });
        response.flatten()
    }

    fn control_node(&mut self, verb: &str, id: i32) {
        let others = self.0.world().nodes.keys().filter(|other| other.0 != id);
        let others = Vec::from_iter(others.map(ToString::to_string)).join(",");
        let line = match verb {
            "isolate" => format!("link cut {id} {others}"),
            "rejoin" => format!("link heal {id} {others}"),
            _ => format!("{verb} {id}"),
        };
        let reply = self.0.execute(parse_line(&line).expect("a command"));
        assert!(reply.is_success(), "{verb} {id}: {reply:?}");
    }

    fn wait_for_next_poll(&mut self) {
        self.advance(150);
    }

    fn wait_for_session_timeout(&mut self) {
        self.advance(1_000);
    }
}
