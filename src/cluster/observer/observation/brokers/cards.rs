//! The cards of brokers and dedicated controllers.

use super::broker::ObservedBroker;
use crate::observation::brokers::controller::ObservedController;
use crate::observation::brokers::{ObservedBrokers, QuorumReader};
use crate::observation::partitions::ObservedPartitions;
use crate::observation::{ObservedClusterInfo, Observer};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_view::BrokerCard;

/// Builds the cards of nodes.
pub(crate) struct BrokerCardReader<'a> {
    setup: &'a ObservedClusterInfo,
    is_attached: bool,
    brokers: &'a ObservedBrokers,
    controller: &'a ObservedController,
    image: &'a MetadataImage,
    partitions: &'a ObservedPartitions,
    quorum: QuorumReader<'a>,
}

impl<'a> BrokerCardReader<'a> {
    pub(crate) fn new(observer: &'a Observer) -> BrokerCardReader<'a> {
        BrokerCardReader {
            setup: observer.host.setup(),
            is_attached: observer.host.is_attached(),
            brokers: &observer.brokers,
            controller: &observer.controller,
            image: observer.metadata.image(),
            partitions: &observer.partitions,
            quorum: QuorumReader::new(observer),
        }
    }

    /// Every broker, by id, with this many samples of its rates.
    pub(crate) fn broker_cards(&self, samples: usize) -> Vec<BrokerCard> {
        self.brokers
            .iter()
            .filter(|node| !node.is_controller_only)
            .map(|node| self.node_card(node, samples))
            .collect()
    }

    /// Every dedicated controller, by id.
    pub(crate) fn controller_cards(&self) -> Vec<BrokerCard> {
        self.brokers
            .iter()
            .filter(|node| node.is_controller_only)
            .map(|node| self.node_card(node, 0))
            .collect()
    }

    fn node_card(&self, node: &ObservedBroker, samples: usize) -> BrokerCard {
        let session_timeout_ms = self.setup.cluster.broker_session_timeout_ms;
        let fence_at_ms = node.predicted_fencing_ms(
            session_timeout_ms,
            self.controller.can_predict_fencing(self.is_attached),
        );

        let card = node.to_card(
            self.partitions.broker_partition_counts(node.id),
            self.quorum.quorum_role(node),
            fence_at_ms,
            samples,
        );
        let card = if self.is_attached { node.clear_unknown_card_fields(card) } else { card };

        // A session ends one timeout after the last heartbeat.
        let last_heartbeat_ms = fence_at_ms.map(|at_ms| at_ms.saturating_sub(session_timeout_ms));
        BrokerCard {
            last_heartbeat_ms,
            rack: self.brokers.rack_of(node.id, self.image).map(str::to_owned),
            ..card
        }
    }
}
