//! ValidIsrAndElr (`observer/rules/valid_isr_and_elr.rs`): checked for every partition that a
//! decision of the controller concerns; and a broker that returns after an unclean stop is in
//! neither ISR nor ELR (KIP-966).

use crate::check::InvariantViolation;
use crate::check::committed_metadata::{MetadataChange, NewestAppliedMetadata};
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::controller::image::TopicImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::observe::EventKind;
use kafkarium_observer::rules::valid_isr_and_elr::{build_violation, check};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::collections::BTreeMap;
use uuid::Uuid;

/// Brokers after an unclean stop.
#[derive(Debug, Clone, Default)]
pub(crate) struct IsrElrChecker {
    unclean: BTreeMap<BrokerId, Uuid>,
}

impl IsrElrChecker {
    /// Records starts after an unclean stop.
    pub(super) fn record_unclean_starts(&mut self, world: &World, outcome: &SimStepOutcome) {
        let Some(id) = outcome.stepped else { return };
        for event in &outcome.events {
            match event.kind {
                EventKind::Started { was_clean: false } => {
                    self.unclean.insert(id, world.nodes[&id].config.incarnation);
                }
                EventKind::Started { was_clean: true } => {
                    self.unclean.remove(&id);
                }
                _ => {}
            }
        }
    }

    pub(super) fn check(
        &self,
        world: &World,
        metadata: &NewestAppliedMetadata,
        change: &MetadataChange,
        stepped: Option<BrokerId>,
    ) -> Result<(), InvariantViolation> {
        let image = metadata.image();
        let MetadataChange { before, delta } = change;
        let Some(cluster) = stepped.map(|id| &world.nodes[&id].config.cluster) else {
            return Ok(());
        };

        let restarted: Vec<BrokerId> = image
            .brokers
            .iter()
            .filter(|(id, now)| {
                before.brokers.get(id).is_none_or(|old| old.incarnation != now.incarnation)
            })
            .filter(|(id, now)| self.unclean.get(id) == Some(&now.incarnation))
            .map(|(id, _)| *id)
            .collect();

        let check_partition = |(id, topic, state): (PartitionId, &TopicImage, &PartitionState)| {
            check(image, cluster, &topic.name, id, state)?;
            match describe_unclean_member(state, &restarted) {
                Some(wrong) => Err(build_violation(&topic.name, id, state, &wrong)),
                None => Ok(()),
            }
        };

        // A fenced broker, or another minimum of the ISR, can make any partition invalid.
        if delta.brokers.is_empty() && delta.configs.is_empty() && !delta.has_new_features {
            metadata.changed_partitions(change).try_for_each(check_partition)
        } else {
            image.partitions().try_for_each(check_partition)
        }
    }
}

fn describe_unclean_member(state: &PartitionState, restarted: &[BrokerId]) -> Option<String> {
    let member =
        restarted.iter().find(|broker| state.isr.contains(broker) || state.elr.contains(broker))?;
    Some(format!("broker {member} has just come back after an unclean stop"))
}
