//! Replaces the brokers' addresses in responses on further listeners.
//!
//! The cluster's metadata has one address for each broker, that of its first listener. As in Kafka,
//! clients get the addresses of the listener that they are connected to, so that a container and
//! its host can use the same brokers.
//!
//! Invariant: every response with a broker's address is changed, and no other response is copied.

use crate::extra_listener::ExtraListener;
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::BrokerId;

/// A copy of the response with the addresses of the listener `via`; `None` if it has no address.
pub(crate) fn rewrite_addresses(via: &ExtraListener, response: &Response) -> Option<Response> {
    let has_address = match response {
        Response::Metadata(_) | Response::FindCoordinator(_) | Response::DescribeCluster(_) => true,
        Response::DescribeQuorum(quorum) => !quorum.nodes.is_empty(),
        // These have addresses with errors only (KIP-951), and are large without.
        Response::Fetch(reply) => !reply.node_endpoints.is_empty(),
        Response::Produce(produced) => !produced.node_endpoints.is_empty(),
        Response::ShareFetch(fetched) => !fetched.node_endpoints.is_empty(),
        Response::ShareAcknowledge(acknowledged) => !acknowledged.node_endpoints.is_empty(),
        _ => false,
    };
    if !has_address {
        return None;
    }

    let mut rewritten = response.clone();
    let host = || StrBytes::from_string(via.host.clone());
    let port = |broker: i32| i32::from(via.advertised_port_of(BrokerId(broker)));
    match &mut rewritten {
        Response::Metadata(metadata) => {
            for broker in &mut metadata.brokers {
                broker.host = host();
                broker.port = port(broker.node_id.0);
            }
        }
        Response::DescribeCluster(cluster) => {
            for broker in &mut cluster.brokers {
                broker.host = host();
                broker.port = port(broker.broker_id.0);
            }
        }
        Response::FindCoordinator(found) => {
            // Without a coordinator there is no address.
            if found.port > 0 {
                found.host = host();
                found.port = port(found.node_id.0);
            }
            for coordinator in
                found.coordinators.iter_mut().filter(|coordinator| coordinator.port > 0)
            {
                coordinator.host = host();
                coordinator.port = port(coordinator.node_id.0);
            }
        }
        Response::DescribeQuorum(quorum) => {
            for node in &mut quorum.nodes {
                let port = via.advertised_port_of(BrokerId(node.node_id.0));
                for listener in &mut node.listeners {
                    listener.host = host();
                    listener.port = port;
                }
            }
        }
        Response::Fetch(reply) => {
            for endpoint in &mut reply.node_endpoints {
                endpoint.host = via.host.clone();
                endpoint.port = via.advertised_port_of(endpoint.broker);
            }
        }
        Response::Produce(produced) => {
            for endpoint in &mut produced.node_endpoints {
                endpoint.host = host();
                endpoint.port = port(endpoint.node_id.0);
            }
        }
        Response::ShareFetch(fetched) => {
            for endpoint in &mut fetched.node_endpoints {
                endpoint.host = host();
                endpoint.port = port(endpoint.node_id.0);
            }
        }
        Response::ShareAcknowledge(acknowledged) => {
            for endpoint in &mut acknowledged.node_endpoints {
                endpoint.host = host();
                endpoint.port = port(endpoint.node_id.0);
            }
        }
        _ => {}
    }
    Some(rewritten)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
    use kafka_protocol::messages::describe_quorum_response::{Listener, Node};
    use kafka_protocol::messages::find_coordinator_response::Coordinator;
    use kafka_protocol::messages::metadata_response::MetadataResponseBroker;
    use kafka_protocol::messages::produce_response::NodeEndpoint as ProducedEndpoint;
    use kafka_protocol::messages::{
        BrokerId as WireBroker, DescribeClusterResponse, DescribeQuorumResponse,
        FindCoordinatorResponse, MetadataResponse, ProduceResponse, ShareAcknowledgeResponse,
        ShareFetchResponse, share_acknowledge_response, share_fetch_response,
    };
    use kafkarium_config::options::ExtraAdvertisedListener;
    use kafkarium_protocol::error::ErrorCode;
    use kafkarium_protocol::fetch::{ClientFetchResponse, NodeEndpoint};

    #[test]
    fn every_response_has_the_addresses_of_its_listener() {
        let broker = WireBroker(2);
        let internal = StrBytes::from_static_str("inside");
        let fetched = |node_endpoints| {
            Response::Fetch(ClientFetchResponse {
                node_endpoints,
                ..ClientFetchResponse::from_error(ErrorCode::None)
            })
        };
        let endpoint =
            NodeEndpoint { broker: BrokerId(2), host: "inside".to_owned(), port: 9093, rack: None };
        let metadata = MetadataResponseBroker::default()
            .with_node_id(broker)
            .with_host(internal.clone())
            .with_port(9093);
        let described = DescribeClusterBroker::default()
            .with_broker_id(broker)
            .with_host(internal.clone())
            .with_port(9093);
        let one = FindCoordinatorResponse::default()
            .with_node_id(broker)
            .with_host(internal.clone())
            .with_port(9093);
        let many =
            Coordinator::default().with_node_id(broker).with_host(internal.clone()).with_port(9093);
        let listener = Listener::default().with_host(internal.clone()).with_port(9093);
        let shared = share_fetch_response::NodeEndpoint::default()
            .with_node_id(broker)
            .with_host(internal.clone());
        let acked = share_acknowledge_response::NodeEndpoint::default()
            .with_node_id(broker)
            .with_host(internal.clone());
        let produced =
            ProducedEndpoint::default().with_node_id(broker).with_host(internal).with_port(9093);
        let name = ExtraAdvertisedListener { host: "outside".to_owned(), first_port: 19_092 };
        let name = ExtraListener::from_advertised(&name, &[BrokerId(1)]);
        for response in [
            MetadataResponse::default().with_brokers(vec![metadata]).into(),
            DescribeClusterResponse::default().with_brokers(vec![described]).into(),
            one.into(),
            FindCoordinatorResponse::default().with_coordinators(vec![many]).into(),
            DescribeQuorumResponse::default()
                .with_nodes(vec![
                    Node::default().with_node_id(broker).with_listeners(vec![listener]),
                ])
                .into(),
            fetched(vec![endpoint]),
            ProduceResponse::default().with_node_endpoints(vec![produced]).into(),
            ShareFetchResponse::default().with_node_endpoints(vec![shared]).into(),
            ShareAcknowledgeResponse::default().with_node_endpoints(vec![acked]).into(),
        ] {
            let rewritten =
                format!("{:?}", rewrite_addresses(&name, &response).expect("it has an address"));
            assert!(rewritten.contains("outside") && rewritten.contains("19093"), "{rewritten}");
            assert!(!rewritten.contains("inside") && !rewritten.contains(": 9093"), "{rewritten}");
        }
        assert_eq!(rewrite_addresses(&name, &fetched(Vec::new())), None, "records are not copied");
        let no_coordinator: Response =
            FindCoordinatorResponse::default().with_node_id(WireBroker(-1)).with_port(-1).into();
        assert_eq!(
            rewrite_addresses(&name, &no_coordinator),
            Some(no_coordinator),
            "a missing coordinator has no address"
        );
    }
}
