//! DescribeAcls (key 29, versions 1 to 3).

use crate::access::filter::AclBindingFilter;
use crate::api::{BrokerMetadataContext, MetadataBackedRequestHandler};
use kafka_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use kafka_protocol::messages::{DescribeAclsRequest, DescribeAclsResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::acl::Acl;
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;

/// An error response without ACLs.
pub(crate) fn error_response(error: ErrorCode, message: &'static str) -> DescribeAclsResponse {
    let message = Some(StrBytes::from_static_str(message));
    DescribeAclsResponse::default().with_error_code(error.code()).with_error_message(message)
}

/// Responds with the ACLs that match the filter, by resource.
impl MetadataBackedRequestHandler for DescribeAclsRequest {
    /// Lists the ACLs that match the request's filter, grouped by resource.
    fn handle(
        &BrokerMetadataContext { image, config, .. }: &BrokerMetadataContext,
        _header: &RequestHeader,
        request: &Self,
    ) -> Response {
        if !config.has_authorizer {
            return error_response(
                ErrorCode::SecurityDisabled,
                "No Authorizer is configured on the broker",
            )
            .into();
        }

        let Some(filter) = AclBindingFilter::from_describe_request(request) else {
            return error_response(
                ErrorCode::InvalidRequest,
                "The filter contains UNKNOWN elements",
            )
            .into();
        };

        let mut resources: Vec<DescribeAclsResource> = Vec::new();
        let text = |text: &str| StrBytes::from_string(text.to_owned());
        for acl in image.access.acls.iter().filter(|acl| filter.matches(acl)) {
            let Acl { resource, name, pattern, .. } = acl;
            let is_same_resource = |entry: &DescribeAclsResource| {
                (entry.resource_type, entry.resource_name.as_str(), entry.pattern_type)
                    == (resource.code(), name, pattern.code())
            };
            // The ACLs are sorted by resource.
            if !resources.last().is_some_and(is_same_resource) {
                let entry = DescribeAclsResource::default().with_resource_type(resource.code());
                resources
                    .push(entry.with_resource_name(text(name)).with_pattern_type(pattern.code()));
            }

            let description = AclDescription::default()
                .with_principal(text(&acl.principal))
                .with_host(text(&acl.host))
                .with_operation(acl.operation.code())
                .with_permission_type(acl.permission.code());
            resources.last_mut().expect("just added").acls.push(description);
        }
        DescribeAclsResponse::default().with_resources(resources).into()
    }
}
