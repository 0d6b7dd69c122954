//! The racks of the observed brokers.

use super::ObservedBrokers;
use crate::observation::partitions::write_obstacle::is_down;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{DownRack, RackMember};

impl ObservedBrokers {
    /// The racks in which every broker is down, by name. `failing` counts as down already.
    pub(crate) fn down_racks<'a>(
        &'a self,
        image: &'a MetadataImage,
        failing: Option<BrokerId>,
    ) -> Vec<DownRack<'a>> {
        let brokers = self.iter().filter(|node| !node.is_controller_only);
        DownRack::find(brokers.map(|node| {
            // An attached cluster lists a broker that refuses connections until it is fenced.
            let has_ended = node.state.is_dead() && !node.is_mere_silence(&node.state);
            RackMember {
                broker: node.id,
                rack: self.rack_of(node.id, image),
                is_down: failing == Some(node.id) || has_ended || is_down(node.availability()),
            }
        }))
    }
}
