//! Names the racks in which every broker is down.

use super::Explainer;
use kafkarium_view::{CausalExplanationStep, DownRack, ExplanationSubject, TimelineEventKind};

impl Explainer<'_> {
    /// A step for each such rack that a subject depends on.
    pub(super) fn rack_steps(&self, about: &ExplanationSubject) -> Vec<CausalExplanationStep> {
        let is_concerned = |rack: &&DownRack<'_>| match about {
            ExplanationSubject::Headline | ExplanationSubject::Quorum => true,
            ExplanationSubject::Broker(id) => rack.brokers.contains(id),
            ExplanationSubject::Partition(name) => self
                .partitions
                .by_name(&name.topic, name.partition)
                .is_some_and(|one| one.state.replicas.iter().any(|id| rack.brokers.contains(id))),
            _ => false,
        };

        let racks = self.brokers.down_racks(self.image, None);
        let step =
            |rack: &DownRack<'_>| self.present_step(TimelineEventKind::Mark, rack.sentence());
        racks.iter().filter(is_concerned).map(step).collect()
    }
}
