//! FindCoordinator (key 10, versions 0 to 6): the coordinators of groups or transactional ids, one
//! key or, from version 4 on, several.
//!
//! The internal topic is created at the first request. Until then there is no coordinator, and
//! clients repeat the request. The key of a share partition is `group:topic id:partition` (from
//! version 6 on, KIP-932).

use crate::api::{BrokerWideRequestHandler, RequestContext, visible};
use crate::broker::Broker;
use crate::controller::image::MetadataImage;
use crate::group::{self, OFFSETS_TOPIC};
use crate::io::Ctx;
use crate::share::{SHARE_TOPIC, ShareCoordinators, SharePartitionKey};
use crate::txn::{self, TRANSACTIONS_TOPIC};
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::{
    BrokerId as WireBrokerId, FindCoordinatorRequest, FindCoordinatorResponse,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{GROUP_KEY, SHARE_KEY, TRANSACTION_KEY};

/// The first version with several keys.
pub(crate) const BATCHED_KEYS_FROM: i16 = 4;

/// Responds, and requests the creation of a missing internal topic.
impl BrokerWideRequestHandler for FindCoordinatorRequest {
    /// Names the coordinator of each key, and requests its internal topic if that is missing.
    fn handle(
        broker: &mut Broker,
        cx: &mut Ctx,
        RequestContext { token, header, .. }: RequestContext,
        request: Self,
    ) {
        // Versions before 1 only support groups.
        let kind = if header.version >= 1 { request.key_type } else { GROUP_KEY };
        match kind {
            // The check of rights removes the keys that the client may not describe.
            _ if header.version >= BATCHED_KEYS_FROM && request.coordinator_keys.is_empty() => {}
            GROUP_KEY => broker.create_internal_topic(cx, &header, OFFSETS_TOPIC),
            TRANSACTION_KEY => broker.create_internal_topic(cx, &header, TRANSACTIONS_TOPIC),
            SHARE_KEY => broker.create_internal_topic(cx, &header, SHARE_TOPIC),
            _ => {}
        }

        let image = &broker.image;
        let find = |key: &StrBytes| {
            build_coordinator_entry(image, key, find_coordinator(image, kind, key))
        };
        let response = if header.version >= BATCHED_KEYS_FROM {
            FindCoordinatorResponse::default()
                .with_coordinators(request.coordinator_keys.iter().map(find).collect())
        } else {
            let found = find(&request.key);
            let response = FindCoordinatorResponse::default()
                .with_error_code(found.error_code)
                .with_node_id(found.node_id)
                .with_host(found.host)
                .with_port(found.port);

            // These versions have a message without an error too.
            let message = if found.error_code == 0 {
                Some(StrBytes::from_static_str("NONE"))
            } else {
                found.error_message
            };
            if header.version >= 1 { response.with_error_message(message) } else { response }
        };
        cx.respond(token, Response::FindCoordinator(response));
    }
}

fn find_coordinator(image: &MetadataImage, kind: i8, key: &str) -> Result<BrokerId, ErrorCode> {
    let found = match kind {
        // The group of no name as well: old clients commit offsets to it.
        GROUP_KEY => group::coordinator_of(image, key),
        TRANSACTION_KEY => txn::coordinator_of(image, key),
        SHARE_KEY if SharePartitionKey::parse(key).is_some() => {
            ShareCoordinators::coordinator_of(image, key)
        }
        _ => return Err(ErrorCode::InvalidRequest),
    };
    let found = found.filter(|broker| visible::is_broker_visible(image, *broker));
    found.ok_or(ErrorCode::CoordinatorNotAvailable)
}

fn build_coordinator_entry(
    image: &MetadataImage,
    key: &StrBytes,
    found: Result<BrokerId, ErrorCode>,
) -> Coordinator {
    let entry =
        Coordinator::default().with_key(key.clone()).with_node_id(WireBrokerId(-1)).with_port(-1);
    match found.and_then(|id| {
        image.brokers.get(&id).map(|broker| (id, broker)).ok_or(ErrorCode::CoordinatorNotAvailable)
    }) {
        Ok((id, broker)) => entry
            .with_node_id(id.into())
            .with_host(StrBytes::from_string(broker.host.clone()))
            .with_port(i32::from(broker.port)),
        Err(error) => entry
            .with_error_code(error.code())
            .with_error_message(Some(StrBytes::from_static_str(error.name()))),
    }
}
