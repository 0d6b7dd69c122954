//! The state machine behind [`TcpTransport`](crate::tcp_transport::TcpTransport): it sends some
//! requests at the same time, once each, and collects their results.

use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_client::{
    Client, ClientRequestError, ClientRequestResult, ClientStateMachineOutput, DestinationBroker,
    OutgoingClientRequest,
};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub(crate) type RequestResult = Result<Response, ClientRequestError>;

/// The present requests of a transport, and what it knows about the brokers.
#[derive(Default)]
pub(crate) struct RequestBatch {
    /// The brokers whose address is known.
    pub known_brokers: BTreeSet<BrokerId>,
    /// The brokers in the latest metadata.
    pub listed_brokers: BTreeSet<BrokerId>,
    pub controller: Option<BrokerId>,
    output: ClientStateMachineOutput,
    last_id: u64,
    timeout_ms: u64,
    /// The receiver of each request, and its result once there is one, by id.
    requests: BTreeMap<u64, (DestinationBroker, Option<RequestResult>)>,
    /// The ids of the requests of [`RequestBatch::check_fencing`].
    fencing_checks: Vec<u64>,
    fenced: Vec<BrokerId>,
}

impl RequestBatch {
    /// Replaces the requests. Late results of the earlier ones are ignored.
    pub(crate) fn start(&mut self, requests: Vec<(DestinationBroker, Request)>, timeout: Duration) {
        self.timeout_ms = u64::try_from(timeout.as_millis()).expect("seconds");
        self.output.requests.clear();
        self.requests.clear();
        self.fencing_checks.clear();
        self.fenced.clear();

        for (to, request) in requests {
            let id = self.send(to, request);
            self.requests.insert(id, (to, None));
        }
    }

    fn send(&mut self, to: DestinationBroker, request: Request) -> u64 {
        self.last_id += 1;
        self.output.requests.push(OutgoingClientRequest {
            id: self.last_id,
            to,
            request,
            timeout_ms: self.timeout_ms,
            expects_response: true,
        });
        self.last_id
    }

    /// Whether a request has no result yet.
    pub(crate) fn is_waiting(&self) -> bool {
        self.requests.values().any(|(_, result)| result.is_none())
    }

    /// The first of the receivers that have answered.
    pub(crate) fn first_responder(&self) -> Option<DestinationBroker> {
        self.requests.values().find(|(_, result)| matches!(result, Some(Ok(_)))).map(|(to, _)| *to)
    }

    /// The results in the order of the requests. One that is missing counts as a timeout.
    pub(crate) fn take_results(&mut self) -> Vec<RequestResult> {
        let timeout = || Err(ClientRequestError::connection_failed("no answer in time"));
        let requests = std::mem::take(&mut self.requests).into_values();
        requests.map(|(_, result)| result.unwrap_or_else(timeout)).collect()
    }

    /// The brokers that still have to answer.
    fn silent_brokers(&self) -> BTreeSet<BrokerId> {
        let silent = self.requests.values().filter_map(|request| match request {
            (DestinationBroker::Broker(broker), None) => Some(*broker),
            _ => None,
        });
        silent.collect()
    }

    /// Asks one of the other brokers, in turn, whether the metadata still lists the silent ones.
    pub(crate) fn check_fencing(&mut self) {
        let silent = self.silent_brokers();
        let other = self.listed_brokers.difference(&silent).cycle().nth(self.fencing_checks.len());
        if let Some(&other) = other
            && !silent.is_empty()
        {
            let request = ClientMetadataCache::build_request(Some(&[]), false);
            let id = self.send(DestinationBroker::Broker(other), request);
            self.fencing_checks.push(id);
        }
    }

    /// The silent brokers that such a check has found to be fenced.
    pub(crate) fn take_fenced(&mut self) -> Vec<BrokerId> {
        std::mem::take(&mut self.fenced)
    }

    /// Notes the brokers in a Metadata response.
    pub(crate) fn learn_brokers(&mut self, response: &Response) {
        let Response::Metadata(metadata) = response else { return };
        let found = ClientMetadataCache::default().update(response);
        self.listed_brokers = found.iter().map(|(broker, ..)| *broker).collect();
        self.known_brokers.extend(&self.listed_brokers);
        self.output.addresses.extend(found);
        self.controller = self.known_brokers.get(&BrokerId(metadata.controller_id.0)).copied();
    }
}

impl Client for RequestBatch {
    fn poll(&mut self, _: u64) -> ClientStateMachineOutput {
        std::mem::take(&mut self.output)
    }

    fn on_result(&mut self, _: u64, call: u64, result: ClientRequestResult) {
        let result = match result {
            ClientRequestResult::Response(response) => Ok(*response),
            ClientRequestResult::Failed(error) => Err(error),
        };
        if let Ok(response) = &result {
            self.learn_brokers(response);
        }

        if let Some((_, slot)) = self.requests.get_mut(&call) {
            *slot = Some(result);
        } else if result.is_ok() && self.fencing_checks.contains(&call) {
            self.fenced = self.silent_brokers().difference(&self.listed_brokers).copied().collect();
        }
    }
}
