//! The metadata and configuration that a broker gives to the handler of a request.

use crate::controller::image::MetadataImage;
use kafkarium_base::config::ClusterConfig;
use kafkarium_protocol::ids::BrokerId;

/// What every broker knows about the cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BrokerMetadataContext<'a> {
    /// The metadata that it has applied.
    pub image: &'a MetadataImage,
    /// The configuration that all brokers share.
    pub config: &'a ClusterConfig,
    /// The broker itself.
    pub broker: BrokerId,
    /// The broker that clients are to take for the controller.
    pub controller: Option<BrokerId>,
}
