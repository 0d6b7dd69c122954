//! What the parts of a scene know about its traffic: the route of a message, and cut links.

use super::{SceneInput, is_audit_reader};
use kafkarium_faults::{CLIENTS, FaultKind};
use kafkarium_view::{
    BrokerId, CapturedMessageEndpoint, ClusterView, NetworkMessageRow, PartitionDetailView,
    RecordTrafficKind,
};

/// The client id of a command that writes or reads a few records, and ends.
pub(super) const UNNAMED_CLIENT: &str = "kafkarium";

/// Whether a fault cuts a link, in any direction.
pub(super) fn is_cut(view: &ClusterView, one: BrokerId, other: BrokerId) -> bool {
    let mut cut = view
        .faults
        .iter()
        .filter(|fault| fault.kind == FaultKind::LinkCut)
        .flat_map(|fault| &fault.links);
    cut.any(|link| *link == (one, other) || *link == (other, one))
}

/// The sender and the receiver of a message that concerns a partition, and its kind.
pub(super) fn route(
    input: &SceneInput<'_>,
    partition: &PartitionDetailView,
    message: &NetworkMessageRow,
) -> Option<(BrokerId, BrokerId, RecordTrafficKind)> {
    let traffic = message.traffic.as_ref()?;
    let name = &partition.name;
    if matches!(&message.to, CapturedMessageEndpoint::Client(client) if is_audit_reader(client)) {
        return None;
    }

    // Newer requests name a topic by its id, older ones by its name.
    let mut listed = traffic.partitions.iter();
    let is_listed = listed.any(|(topic, id, number)| {
        *number == name.partition && (*id == input.topic.id || **topic == *name.topic)
    });

    let end = |end: &CapturedMessageEndpoint| match end {
        CapturedMessageEndpoint::Broker(id) => *id,
        CapturedMessageEndpoint::Client(_) => CLIENTS,
    };
    (is_listed || traffic.partitions.is_empty())
        .then(|| (end(&message.from), end(&message.to), traffic.kind))
}
