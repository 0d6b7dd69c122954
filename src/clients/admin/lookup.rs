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
    match found {
        Ok(_) => Ok(true),
        Err(error) if error.code == Some(ErrorCode::UnknownTopicOrPartition) => Ok(false),
        Err(error) => Err(error),
    }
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
    Ok(transactional_id_state(name, transport)? != TransactionalIdState::Unused)
}

/// What a coordinator knows of a transactional id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransactionalIdState {
    /// No producer has used it, or it has expired.
    Unused,
    /// It has no transaction that could be aborted.
    Idle,
    /// It has an open transaction.
    Ongoing,
}

/// Whether a transactional id exists, and has an open transaction.
///
/// # Errors
/// If its coordinator does not say, as before Kafka 3.0.
pub fn transactional_id_state(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<TransactionalIdState, AdminError> {
    let found = with_retries(transport, |transport| {
        let coordinator = transactions::find_coordinator(name, transport)?;
        transactions::describe_transaction(name, coordinator, transport)
    });
    match found {
        Ok(state) if state.transaction_state.as_str() == "Ongoing" => {
            Ok(TransactionalIdState::Ongoing)
        }
        Ok(_) => Ok(TransactionalIdState::Idle),
        Err(error) if error.code == Some(ErrorCode::TransactionalIdNotFound) => {
            Ok(TransactionalIdState::Unused)
        }
        Err(error) => Err(error),
    }
}
