//! Names the missing right when a cluster refuses a request of a copy.

use super::SourceAndTargetClusters;
use super::plan::CrossClusterCopyPlan;
use crate::cli::remote::connection::ConnectionArgs;
use kafkarium_admin::permissions::{self, RequiredAcl};

/// Adds the topic and the missing ACL to an authorization error.
pub(crate) fn explain_missing_acl(
    plan: &CrossClusterCopyPlan,
    clusters: &SourceAndTargetClusters,
    reason: String,
) -> String {
    let lacks = |side: &ConnectionArgs, rights: Vec<RequiredAcl>| {
        let lacking =
            permissions::find_missing_acl(rights, &mut side.open_retrying_transport().ok()?)?;
        Some(side.connection_config().ok()?.denial_message(&lacking))
    };
    let read = plan.topics.iter().map(|topic| RequiredAcl::topic_read(&topic.from)).collect();
    let write = plan.topics.iter().map(|topic| RequiredAcl::topic_write(&topic.to)).collect();
    lacks(&clusters.from, read).or_else(|| lacks(&clusters.to, write)).unwrap_or(reason)
}
