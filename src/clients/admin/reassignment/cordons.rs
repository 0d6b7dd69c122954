//! Finds the brokers that take no new replicas, because their log directories are cordoned
//! (KIP-1066).
//!
//! Not here: the plans that avoid them (`placement`).

use crate::Transport;
use kafka_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeSet;

/// Those of these brokers whose log directories are all cordoned. A broker that refuses
/// DescribeLogDirs, or does not answer, is not among them.
pub(super) fn fetch_cordoned_brokers(
    brokers: impl Iterator<Item = BrokerId>,
    transport: &mut dyn Transport,
) -> BTreeSet<BrokerId> {
    // With an empty list of topics, a broker describes only its directories.
    let request = DescribeLogDirsRequest::default().with_topics(Some(Vec::new()));
    let requests = brokers.map(|broker| (broker, Request::DescribeLogDirs(request.clone())));

    let mut cordoned = BTreeSet::new();
    for (broker, result) in transport.send_all_best_effort(requests.collect()) {
        if let Ok(Response::DescribeLogDirs(response)) = result
            && is_cordoned(&response)
        {
            cordoned.insert(broker);
        }
    }
    cordoned
}

/// Whether all log directories that work are cordoned. One that has failed takes no replica either.
pub fn is_cordoned(response: &DescribeLogDirsResponse) -> bool {
    let mut online = response.results.iter().filter(|dir| dir.error_code == 0).peekable();
    online.peek().is_some() && online.all(|dir| dir.is_cordoned)
}
