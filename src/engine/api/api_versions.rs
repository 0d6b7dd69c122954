//! ApiVersions (key 18), v0 to v4: the supported APIs, and the finalized features. A version that
//! is too high is answered with a v0 body and error 35 (KIP-511).

use crate::api::{BrokerMetadataContext, BrokerWideRequestHandler, RequestContext};
use crate::broker::Broker;
use crate::controller::features::FEATURES;
use crate::io::Ctx;
use kafka_protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::versions::{FinalizedFeatures, SupportedFeature, api_versions_response};

impl BrokerWideRequestHandler for ApiVersionsRequest {
    fn handle(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: Self) {
        broker.telemetry.on_api_versions(caller.connection, &request);
        cx.respond(
            caller.token,
            build_response(&broker.metadata_context(), &caller.header, &request),
        );
    }
}

/// Whether a client's software name or version is valid: letters and digits, with dots and dashes
/// between them (`ApiVersionsRequest.SOFTWARE_NAME_VERSION_PATTERN`).
fn is_valid_software_name(name: &str) -> bool {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric();
    let ends = [name.as_bytes().first(), name.as_bytes().last()];
    ends.iter().all(|end| end.is_some_and(is_plain))
        && name.bytes().all(|byte| is_plain(&byte) || b".-".contains(&byte))
}

/// The response with the table and the finalized features.
fn build_response(
    &BrokerMetadataContext { image, .. }: &BrokerMetadataContext,
    header: &RequestHeader,
    request: &ApiVersionsRequest,
) -> Response {
    if header.version >= 3
        && !(is_valid_software_name(&request.client_software_name)
            && is_valid_software_name(&request.client_software_version))
    {
        let response =
            ApiVersionsResponse::default().with_error_code(ErrorCode::InvalidRequest.code());
        return Response::ApiVersions(response);
    }

    let supported: Vec<SupportedFeature> = FEATURES
        .iter()
        .map(|feature| SupportedFeature {
            name: feature.name,
            min_level: feature.min,
            max_level: feature.max,
        })
        .collect();
    let levels = image.features.iter().map(|(name, level)| (name.clone(), *level)).collect();
    let finalized = FinalizedFeatures { epoch: image.end_offset - 1, levels };
    Response::ApiVersions(api_versions_response(header.version, &supported, &finalized))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn software_names_follow_kafkas_pattern() {
        for name in ["librdkafka", "x.y-z", "1.0-b.2", "7", "4.3.1-rdkafka-2.12.1"] {
            assert!(is_valid_software_name(name), "{name}");
        }
        for name in ["", "-x", "1.", "x_y", "a b", "é"] {
            assert!(!is_valid_software_name(name), "{name}");
        }
    }
}
