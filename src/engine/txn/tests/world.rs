//! Simulated brokers for these tests: messages arrive at once, disks respond at once unless a test
//! delays them, and time jumps from one timer to the next. Requests are those of clients, and every
//! response is encoded in its version.

use crate::io::Input;
use crate::test_cluster::{BrokerFixture, Envelope, TestCluster};
use kafkarium_base::config::ClusterConfig;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId, PartitionId};
use kafkarium_protocol::peer::{PeerMessageBody, PeerRequest};

/// A broker that is not in the cluster.
pub(crate) const FAKE_PEER: BrokerId = BrokerId(9);

/// Runs whole brokers, and loses or delays the messages of transactions.
#[derive(Default)]
pub(crate) struct TxnFixture {
    /// Requests with transaction markers are lost.
    pub(crate) lose_markers: bool,
    /// Verification requests of leaders to the coordinator are lost.
    pub(crate) lose_verifications: bool,
    /// Delayed requests with markers, while this is `Some`.
    pub(crate) late_markers: Option<Vec<Envelope>>,
    /// The transaction timeout of the producers.
    pub(crate) transaction_timeout_ms: i32,
}

pub(crate) type World = TestCluster<TxnFixture>;

impl BrokerFixture for TxnFixture {
    fn intercept(&mut self, envelope: Envelope) -> Option<Envelope> {
        let is_marker =
            matches!(&envelope.2.body, PeerMessageBody::Request(PeerRequest::WriteTxnMarkers(_)));
        let is_verification = matches!(
            &envelope.2.body,
            PeerMessageBody::Request(PeerRequest::AddPartitionsToTxn(_))
        );
        match &mut self.late_markers {
            Some(late) if is_marker => late.push(envelope),
            _ if (is_marker && self.lose_markers)
                || (is_verification && self.lose_verifications) => {}
            _ => return Some(envelope),
        }
        None
    }
}

impl World {
    /// A cluster with a topic of two partitions.
    pub(crate) fn new(brokers: i32) -> World {
        World::with_config(brokers, |_| {})
    }

    pub(crate) fn with_config(brokers: i32, change: impl FnOnce(&mut ClusterConfig)) -> World {
        let mut world = World::stopped(brokers, 0);
        world.fixture.transaction_timeout_ms = 2_000;
        world.config.offsets_topic_num_partitions = 2;
        world.config.transaction_topic_num_partitions = 2;
        change(&mut world.config);
        world.start_all();
        world.advance(3_000);
        let token = world.send_create_topic();
        world.wait_for_response(token);
        world.advance(500);
        world
    }

    pub(crate) fn alive(&self) -> Vec<i32> {
        self.nodes.keys().filter(|id| self.is_up(**id)).map(|id| id.0).collect()
    }

    pub(crate) fn image(&self) -> &crate::controller::image::MetadataImage {
        let alive = self.alive();
        let newest = alive
            .iter()
            .max_by_key(|id| self.process(**id).metadata_image().end_offset)
            .expect("one that lives");
        self.process(*newest).metadata_image()
    }

    pub(crate) fn partition(&self, topic: &str, number: i32) -> PartitionId {
        PartitionId::new(self.image().topic_by_name(topic).expect("the topic").id, number)
    }

    /// The leader of a partition.
    pub(crate) fn leader(&self, topic: &str, number: i32) -> i32 {
        let found = self.image().partition(self.partition(topic, number)).expect("the partition");
        found.leader.expect("a leader").0
    }

    /// Delivers the delayed markers.
    pub(crate) fn deliver_markers(&mut self) {
        self.messages.extend(self.fixture.late_markers.take().into_iter().flatten());
        self.run_until_idle();
    }

    /// Closes a client's connection to a broker.
    pub(crate) fn close(&mut self, to: i32, connection: u64) {
        self.input(to, Input::ConnectionClosed(ConnectionId(connection)));
        self.run_until_idle();
    }

    /// Sends a request and waits for its response.
    pub(crate) fn request(&mut self, to: i32, version: i16, request: Request) -> Response {
        let token = self.send_to(to, version, request);
        self.wait_for_response(token)
    }
}
