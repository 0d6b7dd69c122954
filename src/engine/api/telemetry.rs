//! GetTelemetrySubscriptions (key 71) and PushTelemetry (72), which `telemetry/` decides (KIP-714).

use crate::api::{BrokerWideRequestHandler, RequestContext};
use crate::broker::Broker;
use crate::io::Ctx;
use kafka_protocol::messages::{
    GetTelemetrySubscriptionsRequest, PushTelemetryRequest, PushTelemetryResponse,
};

impl BrokerWideRequestHandler for GetTelemetrySubscriptionsRequest {
    fn handle(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: Self) {
        let max_bytes = broker.config.cluster.clients.telemetry_max_bytes;
        let response = broker.telemetry.handle_get_subscriptions(
            cx,
            &broker.image,
            max_bytes,
            &caller,
            &request,
        );
        cx.respond(caller.token, response);
    }
}

impl BrokerWideRequestHandler for PushTelemetryRequest {
    fn handle(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: Self) {
        let max_bytes = broker.config.cluster.clients.telemetry_max_bytes;
        let error =
            broker.telemetry.handle_push(cx.now, &broker.image, max_bytes, &caller, &request);
        cx.respond(caller.token, PushTelemetryResponse::default().with_error_code(error.code()));
    }
}
