//! Names the missing right when a cluster refuses a request of a copy.

use super::CopyClusters;
use super::plan::CopyPlan;
use crate::cli::connection::ConnectionArgs;
use kafkarium_admin::rights::{self, AccessRight};

/// The reason with the topic and the right by their names, if it is one that is missing.
pub fn explain_missing_acl(plan: &CopyPlan, clusters: &CopyClusters, reason: String) -> String {
    if !rights::mentions_denial(&reason) {
        return reason;
    }
    let lacks = |side: &ConnectionArgs, rights: Vec<AccessRight>| {
        let lacking = rights::first_missing_right(rights, &mut side.retrying_transport().ok()?)?;
        Some(side.connection_config().ok()?.denial_message(&lacking))
    };
    let read = plan.topics.iter().map(|topic| AccessRight::to_read(&topic.from)).collect();
    let write = plan.topics.iter().map(|topic| AccessRight::to_write(&topic.to)).collect();
    lacks(&clusters.from, read).or_else(|| lacks(&clusters.to, write)).unwrap_or(reason)
}
