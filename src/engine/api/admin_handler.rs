//! The traits that `controller/` implements for the admin requests that it decides.

use crate::api::metadata_context::BrokerMetadataContext;
use crate::api::request_context::RequestContext;
use crate::controller::admin_context::ControllerAdminDecisionContext;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;

/// Builds the error response of an admin request. The controller's broker handles such a request,
/// whichever broker gets it.
pub(crate) trait ToErrorResponse {
    /// The response with an error in every part, for a version.
    fn error_response(&self, version: i16, error: ErrorCode) -> Response;
}

/// An admin request that the active controller decides.
pub(crate) trait ControllerAdminRequestHandler: ToErrorResponse {
    /// The checks of the receiving broker before it forwards the request.
    fn validate_on_broker(
        &self,
        _view: &BrokerMetadataContext,
        _caller: &RequestContext,
    ) -> Option<Response> {
        None
    }
    /// Decides the request. The response waits until the records are committed.
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response;
}
