//! Lists what each broker knows only a part of: groups and transactional ids.
//!
//! Invariant: a list without the part of a broker never counts as a success.

use crate::{
    AdminError, Transport, check_error, fetch_metadata, from_wire_broker_id, with_retries,
};
use kafka_protocol::messages::MetadataResponse;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_command::values::join_ids_or_none;
use kafkarium_command::{PartialResult, Reply};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;

/// The responses of the brokers in the metadata.
pub(crate) struct BrokerResponses {
    pub(crate) metadata: MetadataResponse,
    pub(crate) responses: Vec<(BrokerId, Response)>,
    /// Names the brokers that have not answered until the deadline.
    pub(crate) failure: Option<AdminError>,
}

/// Sends ListGroups or ListTransactions to every broker, until all that remain have answered.
/// `items` is what the request lists, in the plural.
pub(crate) fn ask_all_brokers(
    request: &Request,
    items: &str,
    transport: &mut dyn Transport,
) -> Result<BrokerResponses, AdminError> {
    let mut incomplete = None;
    let result = with_retries(transport, |transport| {
        let metadata = fetch_metadata(None, transport)?;
        if let Some(BrokerResponses { metadata: earlier, .. }) = &incomplete {
            require_known_failover(earlier, &metadata, transport)?;
        }

        let found = ask_once(metadata, request, items, transport)?;
        let Some(failure) = found.failure.clone() else { return Ok(found) };
        incomplete = Some(found);
        Err(failure)
    });
    result.or_else(|error| incomplete.ok_or(error))
}

fn ask_once(
    metadata: MetadataResponse,
    request: &Request,
    items: &str,
    transport: &mut dyn Transport,
) -> Result<BrokerResponses, AdminError> {
    let requests = broker_ids(&metadata).map(|broker| (broker, request.clone())).collect();
    let mut responses = Vec::new();
    let mut silent = Vec::new();
    let mut first_error = None;
    for (broker, result) in transport.send_all(requests, |response| error_code(response) != 0) {
        match result {
            Ok(response) => {
                check_error(&format!("broker {broker}"), error_code(&response), None)?;
                responses.push((broker, response));
            }
            Err(error) if !error.kind.is_temporary() => return Err(AdminError::no_response(error)),
            Err(error) => {
                silent.push(broker);
                first_error.get_or_insert(AdminError::no_response(error));
            }
        }
    }

    let noun = if silent.len() == 1 { "broker" } else { "brokers" };
    let missing = format!("the {items} of {noun} {} are missing", join_ids_or_none(&silent));
    let failure = first_error
        .map(|error| AdminError { reason: format!("{missing}: {}", error.reason), ..error });
    Ok(BrokerResponses { metadata, responses, failure })
}

/// Fails while a broker does not know yet that another one is gone. It would leave out what it has
/// to take over, without an error.
fn require_known_failover(
    earlier: &MetadataResponse,
    metadata: &MetadataResponse,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    let running = Vec::from_iter(broker_ids(metadata));
    let gone = Vec::from_iter(broker_ids(earlier).filter(|broker| !running.contains(broker)));
    if gone.is_empty() {
        return Ok(());
    }

    let request = ClientMetadataCache::build_request(Some(&[]), false);
    let requests = running.iter().map(|broker| (*broker, request.clone())).collect();
    for (broker, result) in transport.send_all_best_effort(requests) {
        if let Ok(Response::Metadata(own)) = result
            && broker_ids(&own).any(|listed| gone.contains(&listed))
        {
            return Err(AdminError::new_retriable(format!("broker {broker} has old metadata")));
        }
    }
    Ok(())
}

fn broker_ids(metadata: &MetadataResponse) -> impl Iterator<Item = BrokerId> {
    metadata.brokers.iter().map(|broker| from_wire_broker_id(broker.node_id))
}

fn error_code(response: &Response) -> i16 {
    match response {
        Response::ListGroups(response) => response.error_code,
        Response::ListTransactions(response) => response.error_code,
        _ => 0,
    }
}

/// The reply for a list. With a `failure` it fails, and still has the list as its output.
pub(crate) fn list_reply(list: impl Into<Reply>, failure: Option<AdminError>) -> Reply {
    match (list.into(), failure) {
        (Reply::Done { text, data, .. }, Some(AdminError { reason, first_failure, .. })) => {
            // It is unknown whether there are "no groups".
            let text =
                if data.as_array().is_some_and(Vec::is_empty) { String::new() } else { text };
            let cause = first_failure.unwrap_or_else(|| reason.clone());
            let partial = PartialResult { text, data, cause, missing_partitions: Vec::new() };
            Reply::Failed {
                reason,
                exit_code: Reply::FAILED,
                error_code: None,
                partial: Some(Box::new(partial)),
            }
        }
        (reply, _) => reply,
    }
}
