//! Finds out whether a cluster has a topic, a group or a transactional id.
//!
//! Invariant: a name counts as unused only if the cluster says so. A denial or a missing response
//! is an error.

use super::{
    AdminError, Transport, check_error, configs, groups, send_request, topics, transactions,
    with_retries,
};
use kafka_protocol::messages::ListGroupsRequest;
use kafkarium_client::DestinationBroker;
use kafkarium_protocol::error::ErrorCode;
use std::collections::BTreeSet;

/// Whether a topic exists.
///
/// # Errors
/// If the cluster does not say.
pub fn topic_exists(name: &str, transport: &mut dyn Transport) -> Result<bool, AdminError> {
    let found = with_retries(transport, |transport| topics::fetch_current_topic(name, transport));
    exists_unless(ErrorCode::UnknownTopicOrPartition, found)
}

/// Whether a group of any type exists, has committed offsets, or has settings of its own, which it
/// can have without existing.
///
/// # Errors
/// If its coordinator does not say.
pub fn group_exists(name: &str, transport: &mut dyn Transport) -> Result<bool, AdminError> {
    with_retries(transport, |transport| {
        let coordinator = groups::find_coordinator(name, transport)?;
        let to = DestinationBroker::Broker(coordinator);
        let listed = send_request!(transport, to, ListGroups, ListGroupsRequest::default())?;
        check_error(name, listed.error_code, None)?;
        if listed.groups.iter().any(|group| group.group_id.as_str() == name) {
            return Ok(true);
        }

        // Unlike ListGroups, OffsetFetch fails if that broker is not the coordinator any more.
        let offsets = groups::fetch_committed(name, coordinator, transport)?;
        Ok(!offsets.is_empty() || configs::has_group_overrides(name, transport))
    })
}

/// The topics in which a group has committed offsets.
///
/// # Errors
/// If its coordinator does not say.
pub fn topics_of_group(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<BTreeSet<String>, AdminError> {
    let offsets = with_retries(transport, |transport| {
        let coordinator = groups::find_coordinator(name, transport)?;
        groups::fetch_committed(name, coordinator, transport)
    });
    match offsets {
        Ok(offsets) => Ok(offsets.into_keys().map(|(topic, _)| topic).collect()),
        // A share group has none.
        Err(error) if error.code == Some(ErrorCode::GroupIdNotFound) => Ok(BTreeSet::new()),
        Err(error) => Err(error),
    }
}

/// Whether a producer has used a transactional id, and it has not expired.
///
/// # Errors
/// If its coordinator does not say, as before Kafka 3.0.
pub fn transactional_id_exists(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<bool, AdminError> {
    let found = with_retries(transport, |transport| {
        let coordinator = transactions::find_coordinator(name, transport)?;
        transactions::describe_transaction(name, coordinator, transport)
    });
    exists_unless(ErrorCode::TransactionalIdNotFound, found)
}

fn exists_unless<T>(
    not_found: ErrorCode,
    described: Result<T, AdminError>,
) -> Result<bool, AdminError> {
    match described {
        Ok(_) => Ok(true),
        Err(error) if error.code == Some(not_found) => Ok(false),
        Err(error) => Err(error),
    }
}
