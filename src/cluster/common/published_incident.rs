//! How the brokers of an incident give its page and measurements to attached consoles, on the ports
//! that those use anyway: as JSON in the response to a DescribeConfigs request for a reserved
//! group.
//!
//! Invariant: a console sends that request only to a cluster whose id starts with
//! [`CLUSTER_ID_PREFIX`].
//!
//! This is no security boundary: the page includes the solution, and any client can request it.

use kafka_protocol::messages::DescribeConfigsResponse;
use kafka_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};
use kafkarium_admin::str_bytes;
use kafkarium_command::{BrokerCommand, Command};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::requests::{GROUP_RESOURCE, describe_configs_request};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The start of the id of a cluster that runs an incident.
pub const CLUSTER_ID_PREFIX: &str = "kafkarium-incident-";
/// The queries that need the brokers' machines.
pub const MEASUREMENTS: [Command; 2] =
    [Command::Broker(BrokerCommand::Metrics), Command::Broker(BrokerCommand::List)];

const RESOURCE_NAME: &str = "__kafkarium_incident";

/// An incident as its class gets it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishedIncident {
    /// The name of its file, and the text.
    pub name: String,
    pub source: String,
    pub seed: u64,
    /// The teacher's repair has passed the checks.
    pub is_solved: bool,
    /// The latest output of each of [`MEASUREMENTS`], by its line.
    pub measurements: BTreeMap<String, String>,
}

impl PublishedIncident {
    /// The request for it.
    pub fn request() -> Request {
        Request::DescribeConfigs(describe_configs_request(
            GROUP_RESOURCE,
            [RESOURCE_NAME],
            Some(&[]),
        ))
    }

    /// Whether a request is that one.
    pub fn is_requested_by(request: &Request) -> bool {
        matches!(request, Request::DescribeConfigs(describe)
            if matches!(&describe.resources[..], [only] if only.resource_name.as_str() == RESOURCE_NAME))
    }

    pub fn to_response(&self) -> Response {
        let json = serde_json::to_string(self).expect("it has only texts and numbers");
        let config = DescribeConfigsResourceResult::default().with_name(str_bytes("json"));
        let result = DescribeConfigsResult::default()
            .with_resource_type(GROUP_RESOURCE)
            .with_resource_name(str_bytes(RESOURCE_NAME))
            .with_configs(vec![config.with_value(Some(str_bytes(&json)))]);
        Response::DescribeConfigs(DescribeConfigsResponse::default().with_results(vec![result]))
    }

    /// `None` for any other response, such as that of a cluster whose incident is still starting.
    pub fn from_response(response: &Response) -> Option<PublishedIncident> {
        let Response::DescribeConfigs(response) = response else { return None };
        serde_json::from_str(response.results.first()?.configs.first()?.value.as_ref()?).ok()
    }
}
