//! Runs admin commands over TCP against fake brokers.

use crate::TcpClientDriver;
use crate::config::ConnectionConfig;
use crate::connection_pool::ConnectionPool;
use crate::tcp_transport::TcpTransport;
use bytes::Bytes;
use kafka_protocol::messages::api_versions_response::ApiVersion;
use kafka_protocol::messages::metadata_response::{MetadataResponseBroker, MetadataResponseTopic};
use kafka_protocol::messages::{ApiVersionsResponse, BrokerId, MetadataResponse};
use kafkarium_admin::UNKNOWN_OUTCOME;
use kafkarium_admin::reassignment::{
    ReassignmentOutcome, ReassignmentRunner, ReassignmentStateMachine,
};
use kafkarium_client::metadata::to_topic_name;
use kafkarium_command::{Reply, parse_line};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{self, Request, Response};
use parking_lot::Mutex;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Barrier};
use std::time::Duration;

const SET_QUOTA: &str = "quota set producer_byte_rate=1000 --user app";
/// The broker at whose port nothing listens.
const DEAD_BROKER: i32 = 9;

/// Brokers with the ids from 1 on, which know the topic `orders`.
#[derive(Default)]
struct FakeCluster {
    uses_zookeeper: bool,
    /// So many Metadata responses name [`DEAD_BROKER`] as the controller.
    dead_controller_responses: usize,
    /// The connection closes after the first request of this API.
    lost_api: Option<ApiKey>,
    /// The connection closes after each request for the settings of a topic.
    loses_topic_configs: bool,
    /// ListGroups waits here.
    list_barrier: Option<Barrier>,
    ports: Vec<u16>,
    requests: Mutex<Vec<ApiKey>>,
}

fn listen() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").expect("bound")
}

fn port_of(listener: &TcpListener) -> u16 {
    listener.local_addr().expect("an address").port()
}

impl FakeCluster {
    fn start(self, broker_count: usize) -> Arc<FakeCluster> {
        let listeners = Vec::from_iter((0..broker_count).map(|_| listen()));
        let cluster =
            Arc::new(FakeCluster { ports: listeners.iter().map(port_of).collect(), ..self });
        for listener in listeners {
            let cluster = Arc::clone(&cluster);
            std::thread::spawn(move || {
                for stream in listener.incoming().flatten() {
                    let cluster = Arc::clone(&cluster);
                    std::thread::spawn(move || cluster.serve(stream));
                }
            });
        }
        cluster
    }

    fn serve(&self, mut stream: TcpStream) -> Option<()> {
        loop {
            let mut length = [0_u8; 4];
            stream.read_exact(&mut length).ok()?;
            let mut frame = vec![0_u8; u32::from_be_bytes(length) as usize];
            stream.read_exact(&mut frame).ok()?;
            let (header, request) = codec::decode_request(Bytes::from(frame)).expect("a request");

            self.requests.lock().push(header.api);
            if self.lost_api == Some(header.api) && self.count(header.api) == 1 {
                return None;
            }
            if self.loses_topic_configs && crate::zookeeper::needs_zookeeper(&request) {
                return None;
            }
            let frame = codec::encode_response(&header, &self.respond(&request)).expect("encodes");
            stream.write_all(&frame.to_bytes()).ok()?;
        }
    }

    fn respond(&self, request: &Request) -> Response {
        match request {
            Request::ApiVersions(_) => {
                let mut apis = vec![
                    ApiKey::Metadata,
                    ApiKey::ListGroups,
                    ApiKey::AlterClientQuotas,
                    ApiKey::DescribeClientQuotas,
                    ApiKey::DescribeConfigs,
                    ApiKey::ListPartitionReassignments,
                ];
                apis.extend((!self.uses_zookeeper).then_some(ApiKey::DescribeQuorum));
                let keys = apis.iter().map(|api| {
                    ApiVersion::default()
                        .with_api_key(api.key())
                        .with_max_version(api.max_version())
                });
                Response::ApiVersions(ApiVersionsResponse::default().with_api_keys(keys.collect()))
            }
            Request::Metadata(_) => Response::Metadata(self.metadata()),
            Request::ListGroups(_) => {
                if let Some(barrier) = &self.list_barrier {
                    barrier.wait();
                }
                Response::ListGroups(Default::default())
            }
            Request::AlterClientQuotas(_) => Response::AlterClientQuotas(Default::default()),
            Request::DescribeClientQuotas(_) => Response::DescribeClientQuotas(Default::default()),
            Request::DescribeConfigs(_) => Response::DescribeConfigs(Default::default()),
            Request::ListPartitionReassignments(_) => {
                Response::ListPartitionReassignments(Default::default())
            }
            other => panic!("{other:?}"),
        }
    }

    fn metadata(&self) -> MetadataResponse {
        let mut brokers = Vec::from_iter((1..).zip(self.ports.iter().copied()));
        let mut controller = 1;
        if self.count(ApiKey::Metadata) <= self.dead_controller_responses {
            // The listener is closed again at once.
            brokers.push((DEAD_BROKER, port_of(&listen())));
            controller = DEAD_BROKER;
        }

        let brokers = brokers.into_iter().map(|(id, port)| {
            MetadataResponseBroker::default()
                .with_node_id(BrokerId(id))
                .with_host("127.0.0.1".into())
                .with_port(i32::from(port))
        });
        let topic = MetadataResponseTopic::default().with_name(Some(to_topic_name("orders")));
        MetadataResponse::default()
            .with_brokers(brokers.collect())
            .with_controller_id(BrokerId(controller))
            .with_topics(vec![topic])
    }

    fn count(&self, api: ApiKey) -> usize {
        self.requests.lock().iter().filter(|sent| **sent == api).count()
    }

    fn config(&self) -> ConnectionConfig {
        ConnectionConfig::plaintext(&format!("127.0.0.1:{}", self.ports[0]), "test").expect("valid")
    }
}

/// The text of a command's reply, or the reason of its failure.
fn run(line: &str, config: ConnectionConfig) -> Result<String, String> {
    let mut transport = TcpTransport::from_config(config).expect("a runtime");
    let command = parse_line(line).expect("a command");
    match kafkarium_admin::run(&command, &mut transport).expect("for any cluster") {
        Reply::Done { text, .. } => Ok(text),
        Reply::Failed { reason, .. } => Err(reason),
    }
}

#[test]
fn with_zookeeper_an_undelivered_change_is_sent_to_the_next_controller() {
    let cluster =
        FakeCluster { uses_zookeeper: true, dead_controller_responses: 3, ..Default::default() }
            .start(1);
    run(SET_QUOTA, cluster.config()).expect("it succeeds");
    assert!(cluster.count(ApiKey::Metadata) > 3, "it has waited for the next controller");
}

#[test]
fn with_kraft_a_change_does_not_need_the_controller_of_the_metadata() {
    let cluster =
        FakeCluster { dead_controller_responses: usize::MAX, ..Default::default() }.start(1);
    run(SET_QUOTA, cluster.config()).expect("it succeeds");
}

#[test]
fn a_lost_request_is_repeated_unless_it_can_wait_for_zookeeper() {
    for (line, api, uses_zookeeper, is_repeated) in [
        (SET_QUOTA, ApiKey::AlterClientQuotas, false, true),
        (SET_QUOTA, ApiKey::AlterClientQuotas, true, false),
        ("quota list", ApiKey::DescribeClientQuotas, false, true),
        ("quota list", ApiKey::DescribeClientQuotas, true, false),
        ("group list", ApiKey::ListGroups, true, true),
    ] {
        let cluster =
            FakeCluster { uses_zookeeper, lost_api: Some(api), ..Default::default() }.start(1);
        let result = run(line, cluster.config());

        assert_eq!(result.is_ok(), is_repeated, "{line}: {result:?}");
        assert_eq!(cluster.count(api), 1 + usize::from(is_repeated), "{line}");
        if let Err(reason) = result {
            assert_eq!(reason.contains(UNKNOWN_OUTCOME), line == SET_QUOTA, "{reason}");
        }
    }
}

#[test]
fn the_next_check_of_a_move_repeats_no_request_that_can_wait_for_zookeeper() {
    for is_in_background in [false, true] {
        let cluster =
            FakeCluster { uses_zookeeper: true, loses_topic_configs: true, ..Default::default() }
                .start(1);
        let reassigner = ReassignmentStateMachine::new_cleanup_only(&[]);

        let outcome = if is_in_background {
            let runtime = tokio::runtime::Runtime::new().expect("a runtime");
            let runner = ReassignmentRunner::new(reassigner, 0);
            let mut driver = TcpClientDriver::from_config(runner, cluster.config());
            while !driver.client.is_done() && cluster.count(ApiKey::ListPartitionReassignments) < 3
            {
                runtime.block_on(driver.step(Duration::from_secs(1)));
            }
            driver.client.reassigner.outcome.clone()
        } else {
            let mut transport = TcpTransport::from_config(cluster.config()).expect("a runtime");
            reassigner.poll(&mut transport).outcome
        };

        let Some(ReassignmentOutcome::Failed(reason)) = outcome else { panic!("{outcome:?}") };
        assert!(reason.contains("may still wait for ZooKeeper"), "{reason}");
        assert_eq!(cluster.count(ApiKey::DescribeConfigs), 2, "one of the broker, one of topics");
    }
}

#[test]
fn brokers_are_asked_at_the_same_time() {
    let cluster =
        FakeCluster { list_barrier: Some(Barrier::new(3)), ..Default::default() }.start(3);
    run("group list", cluster.config()).expect("it succeeds");
    assert_eq!(cluster.count(ApiKey::ListGroups), 3);
}

#[test]
fn the_steps_of_a_command_share_one_connection() {
    let cluster = FakeCluster::default().start(1);
    let config = ConnectionConfig { pool: ConnectionPool::start(), ..cluster.config() };
    for line in ["topic list", "group list", SET_QUOTA] {
        run(line, config.clone()).expect("it succeeds");
    }
    assert_eq!(cluster.count(ApiKey::ApiVersions), 1);
}

#[test]
fn a_silent_address_delays_only_briefly() {
    let silent = listen();
    let cluster = FakeCluster::default().start(1);
    let addresses = format!("127.0.0.1:{},127.0.0.1:{}", port_of(&silent), cluster.ports[0]);
    let config = ConnectionConfig::plaintext(&addresses, "test").expect("valid");
    assert!(run("topic list", config).expect("it succeeds").contains("orders"));
}

#[test]
fn an_unknown_broker_and_an_unsupported_api_are_named() {
    let cluster = FakeCluster::default().start(1);
    for (line, reason) in [
        ("config describe broker 7", "there is no broker 7, or it is not running"),
        (
            "topic delete orders",
            "the cluster does not serve DeleteTopics in a version that we know",
        ),
    ] {
        assert_eq!(run(line, cluster.config()), Err(reason.to_owned()));
    }
}
