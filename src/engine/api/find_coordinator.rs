//! FindCoordinator (key 10, versions 0 to 6): the coordinators of groups or transactional ids, one key or, from version
//! 4 on, several.
//!
//! The internal topic is created at the first request. Until then there is no coordinator, and clients repeat the
//! request. The key of a share partition is `group:topic id:partition` (from version 6 on, KIP-932).

use crate::engine::api::{BrokerApi, Caller, visible};
use crate::engine::broker::Broker;
use crate::engine::controller::image::MetadataImage;
use crate::engine::group::{self, OFFSETS_TOPIC};
use crate::engine::io::Ctx;
use crate::engine::share::{SHARE_TOPIC, ShareKey, ShareStates};
use crate::engine::txn::{self, TRANSACTIONS_TOPIC};
use crate::protocol::codec::Response;
use crate::protocol::error::ErrorCode;
use crate::protocol::ids::BrokerId;
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::{BrokerId as WireBrokerId, FindCoordinatorRequest, FindCoordinatorResponse};
use kafka_protocol::protocol::StrBytes;

/// The kind of key that is a group's name.
pub(in crate::engine) const GROUP: i8 = 0;
/// The kind of key that is a transactional id.
pub(in crate::engine) const TRANSACTION: i8 = 1;
/// The kind of key that is a share partition.
pub(in crate::engine) const SHARE: i8 = 2;
/// The first version with several keys.
pub(in crate::engine) const MANY_KEYS_FROM: i16 = 4;

/// Responds, and requests the creation of a missing internal topic.
impl BrokerApi for FindCoordinatorRequest {
    fn answer(broker: &mut Broker, cx: &mut Ctx, Caller { token, header, .. }: Caller, request: Self) {
        // Versions before 1 only support groups.
        let kind = if header.version >= 1 { request.key_type } else { GROUP };
        match kind {
            // The check of rights removes the keys that the client may not describe.
            _ if header.version >= MANY_KEYS_FROM && request.coordinator_keys.is_empty() => {}
            GROUP => broker.create_internal_topic(cx, &header, OFFSETS_TOPIC),
            TRANSACTION => broker.create_internal_topic(cx, &header, TRANSACTIONS_TOPIC),
            SHARE => broker.create_internal_topic(cx, &header, SHARE_TOPIC),
            _ => {}
        }
        let image = &broker.image;
        let find = |key: &StrBytes| told(image, key, coordinator(image, kind, key));
        let response = if header.version >= MANY_KEYS_FROM {
            FindCoordinatorResponse::default().with_coordinators(request.coordinator_keys.iter().map(find).collect())
        } else {
            let found = find(&request.key);
            let response = FindCoordinatorResponse::default()
                .with_error_code(found.error_code)
                .with_node_id(found.node_id)
                .with_host(found.host)
                .with_port(found.port);
            if header.version >= 1 { response.with_error_message(found.error_message) } else { response }
        };
        cx.respond(token, Response::FindCoordinator(response));
    }
}

fn coordinator(image: &MetadataImage, kind: i8, key: &str) -> Result<BrokerId, ErrorCode> {
    let found = match kind {
        // The group of no name as well: old clients commit offsets to it.
        GROUP => group::coordinator_of(image, key),
        TRANSACTION => txn::coordinator_of(image, key),
        SHARE if ShareKey::by_name(key).is_some() => ShareStates::coordinator_of(image, key),
        _ => return Err(ErrorCode::InvalidRequest),
    };
    let found = found.filter(|broker| visible::is_told(image, *broker));
    found.ok_or(ErrorCode::CoordinatorNotAvailable)
}

fn told(image: &MetadataImage, key: &StrBytes, found: Result<BrokerId, ErrorCode>) -> Coordinator {
    let told = Coordinator::default().with_key(key.clone()).with_node_id(WireBrokerId(-1)).with_port(-1);
    match found
        .and_then(|id| image.brokers.get(&id).map(|broker| (id, broker)).ok_or(ErrorCode::CoordinatorNotAvailable))
    {
        Ok((id, broker)) => told
            .with_node_id(id.into())
            .with_host(StrBytes::from_string(broker.host.clone()))
            .with_port(i32::from(broker.port)),
        Err(error) => {
            told.with_error_code(error.code()).with_error_message(Some(StrBytes::from_static_str(error.name())))
        }
    }
}
