//! Features: levels on which the whole cluster has agreed (KIP-584, KIP-1022), and the first
//! records of a new cluster.
//!
//! Invariant: this release supports every finalized level; level 0 means "off".

use crate::controller::alter_configs::ApiError;
use crate::controller::decision_builder::ControllerDecisionBuilder;
use crate::controller::image::ELIGIBLE_LEADER_REPLICAS;
use crate::controller::record::{ConfigResource, MetadataRecord};
use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafka_protocol::messages::update_features_response::UpdatableFeatureResult;
use kafka_protocol::messages::{UpdateFeaturesRequest, UpdateFeaturesResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::error::ErrorCode;
use std::collections::BTreeSet;

/// A feature and the levels that are supported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SupportedFeatureRange {
    /// Kafka's name.
    pub name: &'static str,
    /// The lowest level; 0 if it can be off.
    pub min: i16,
    /// The highest level.
    pub max: i16,
    /// The level of a new cluster.
    pub initial: i16,
}

/// Groups: 1 has the consumer protocol (KIP-848).
pub(crate) const GROUP_VERSION: &str = "group.version";

/// Kafka's version of the metadata: 30 is 4.3-IV0, 7 is 3.3-IV3.
pub(crate) const METADATA_VERSION: &str = "metadata.version";

/// Share groups: 1 has them (KIP-932).
pub(crate) const SHARE_VERSION: &str = "share.version";
/// Groups of Kafka Streams: 1 has the Streams protocol (KIP-1071).
pub(crate) const STREAMS_VERSION: &str = "streams.version";

/// Transactions: 1 has a record format with tagged fields, 2 is KIP-890.
pub(crate) const TRANSACTION_VERSION: &str = "transaction.version";

/// All features by name, as ApiVersions reports them.
pub(crate) const FEATURES: &[SupportedFeatureRange] = &[
    SupportedFeatureRange { name: ELIGIBLE_LEADER_REPLICAS, min: 0, max: 1, initial: 1 },
    SupportedFeatureRange { name: GROUP_VERSION, min: 0, max: 1, initial: 1 },
    SupportedFeatureRange { name: "kraft.version", min: 0, max: 1, initial: 1 },
    SupportedFeatureRange { name: METADATA_VERSION, min: 7, max: 30, initial: 30 },
    SupportedFeatureRange { name: SHARE_VERSION, min: 0, max: 1, initial: 1 },
    SupportedFeatureRange { name: STREAMS_VERSION, min: 0, max: 1, initial: 1 },
    SupportedFeatureRange { name: TRANSACTION_VERSION, min: 0, max: 2, initial: 2 },
];

// The upgrade types of UpdateFeatures.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
const UNSAFE_DOWNGRADE: i8 = 3;

/// The first records of a new cluster. As in Kafka, a cluster with ELR has its own
/// `min.insync.replicas`: whether a replica stays eligible must not depend on one broker's file.
pub(super) fn bootstrap_cluster(draft: &mut ControllerDecisionBuilder) {
    for feature in FEATURES {
        if feature.initial > 0 {
            draft.push_record(MetadataRecord::Feature {
                name: feature.name.to_owned(),
                level: feature.initial,
            });
        }
    }

    let key = "min.insync.replicas".to_owned();
    let is_set = draft.image.config_override(&ConfigResource::Cluster, &key).is_some();
    if !is_set {
        let value = Some(draft.config.min_insync_replicas.to_string());
        draft.push_record(MetadataRecord::Config { resource: ConfigResource::Cluster, key, value });
    }
}

/// UpdateFeatures (key 57): all updates or none.
pub(super) fn update_features(
    draft: &mut ControllerDecisionBuilder,
    version: i16,
    request: &UpdateFeaturesRequest,
) -> UpdateFeaturesResponse {
    let updates = &request.feature_updates;
    if let Err((error, reason)) = validate_updates(draft, version, updates) {
        // There is one error for all features, in every version
        // (`QuorumController.updateFeatures`).
        let message = format!(
            "The update failed for all features since the following feature had an error: {reason}"
        );
        return UpdateFeaturesResponse::default()
            .with_error_code(error.code())
            .with_error_message(Some(StrBytes::from_string(message)));
    }

    if !request.validate_only {
        let disables_elr = |update: &FeatureUpdateKey| {
            update.feature.as_str() == ELIGIBLE_LEADER_REPLICAS && update.max_version_level == 0
        };
        if updates.iter().any(disables_elr) {
            draft.change_all_partitions(
                |partition| !partition.elr.is_empty(),
                |_, change| change.on_elr_rule_changed(),
            );
        }
        for update in updates {
            let name = update.feature.as_str().to_owned();
            draft.push_record(MetadataRecord::Feature { name, level: update.max_version_level });
        }
    }

    // Only versions 0 and 1 have a result for each feature.
    let response = UpdateFeaturesResponse::default().with_error_message(None);
    if version > 1 {
        return response;
    }
    let results = updates
        .iter()
        .map(|update| UpdatableFeatureResult::default().with_feature(update.feature.clone()));
    response.with_results(results.collect())
}

/// Whether all updates of a request are allowed. The error is that of the first one that is not.
fn validate_updates(
    draft: &ControllerDecisionBuilder,
    version: i16,
    updates: &[FeatureUpdateKey],
) -> Result<(), ApiError> {
    let mut names = BTreeSet::new();
    for update in updates {
        let name = update.feature.as_str();
        if !names.insert(name) {
            return Err((ErrorCode::InvalidRequest, format!("Feature {name} was given twice.")));
        }

        // Version 0 has a flag in place of the upgrade type.
        let upgrade_type = match version {
            0 if update.allow_downgrade => SAFE_DOWNGRADE,
            0 => UPGRADE,
            _ => update.upgrade_type,
        };
        validate_update(draft, name, update.max_version_level, upgrade_type)?;
    }
    Ok(())
}

/// Whether the feature `name` may change to `level`.
fn validate_update(
    draft: &ControllerDecisionBuilder,
    name: &str,
    level: i16,
    upgrade_type: i8,
) -> Result<(), ApiError> {
    let invalid = |reason: String| {
        Err((
            ErrorCode::InvalidUpdateVersion,
            format!("Invalid update version {level} for feature {name}. {reason}"),
        ))
    };

    let Some(feature) = FEATURES.iter().find(|feature| feature.name == name) else {
        return invalid("The controller does not support the given feature.".to_owned());
    };
    if level < feature.min || level > feature.max {
        return invalid(format!(
            "The controller only supports versions {}-{}",
            feature.min, feature.max
        ));
    }

    if name == ELIGIBLE_LEADER_REPLICAS && level == 0 {
        // Without ELR, nothing shows which replicas have the committed records.
        let without_isr =
            draft.image.partitions().find(|(_, _, partition)| partition.isr.is_empty());
        if let Some((id, topic, _)) = without_isr {
            return invalid(format!(
                "Partition {}-{} has no in-sync replica.",
                topic.name, id.partition
            ));
        }
    }

    let current = draft.image.feature_level(name);
    match upgrade_type {
        UPGRADE if level < current => invalid(
            "Can't downgrade the version of this feature without setting the upgrade type to \
                     either safe or unsafe downgrade."
                .to_owned(),
        ),
        SAFE_DOWNGRADE | UNSAFE_DOWNGRADE if level > current => {
            invalid("Can't downgrade to a newer version.".to_owned())
        }
        UPGRADE | SAFE_DOWNGRADE | UNSAFE_DOWNGRADE => Ok(()),
        other => {
            invalid(format!("The controller does not support the given upgrade type {other}."))
        }
    }
}

#[cfg(test)]
mod tests;
