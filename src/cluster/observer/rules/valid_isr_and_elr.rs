//! ValidIsrAndElr: ISR and ELR are disjoint and have only replicas; the ELR is empty while the ISR
//! is large enough; no fenced broker is in an ISR (`ValidControllerIsrAndElr` and
//! `ValidControllerState` of the KIP-966 model, KIP-841).

use super::{InvariantViolation, list_or_none};
use kafkarium_base::config::ClusterConfig;
use kafkarium_engine::controller::configs::min_insync_replicas;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_protocol::ids::{BrokerId, PartitionId};

pub const RULE: &str = "ValidIsrAndElr";

/// Checks the state of a partition in new metadata.
///
/// # Errors
/// If it is not valid.
pub fn check(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    topic: &str,
    id: PartitionId,
    state: &PartitionState,
) -> Result<(), InvariantViolation> {
    let needed = || state.effective_min_isr(min_insync_replicas(image, cluster, topic));
    match describe_malformed(state, needed).or_else(|| describe_fenced_member(image, state)) {
        Some(wrong) => Err(build_violation(topic, id, state, &wrong)),
        None => Ok(()),
    }
}

/// The violation of this rule by a partition.
pub fn build_violation(
    topic: &str,
    id: PartitionId,
    state: &PartitionState,
    wrong: &str,
) -> InvariantViolation {
    let isr = list_or_none(&state.isr);
    let elr = list_or_none(&state.elr);
    InvariantViolation::new(RULE, format!("{wrong} (ISR {isr}; ELR {elr})"))
        .with_prefix(&format!("{topic}-{}: ", id.partition))
}

fn describe_malformed(state: &PartitionState, needed: impl Fn() -> usize) -> Option<String> {
    let members = || state.isr.iter().chain(&state.elr);
    if let Some(member) = state.isr.iter().find(|member| state.elr.contains(member)) {
        return Some(format!("broker {member} is in both"));
    }
    if let Some(member) = members().find(|member| !state.replicas.contains(member)) {
        return Some(format!("broker {member} is not a replica"));
    }
    (!state.elr.is_empty() && state.isr.len() >= needed())
        .then(|| format!("an ELR beside an ISR that is as large as it must be ({})", needed()))
}

/// Without eligible leader replicas the last member stays in the ISR, fenced or not.
fn describe_fenced_member(image: &MetadataImage, state: &PartitionState) -> Option<String> {
    let is_fenced =
        |member: &BrokerId| image.brokers.get(member).is_none_or(|broker| broker.fenced);
    let fenced = state.isr.iter().find(|member| is_fenced(member))?;
    (state.isr.len() > 1 || image.feature_level("eligible.leader.replicas.version") > 0)
        .then(|| format!("broker {fenced} is fenced"))
}
