//! SaslHandshake (key 17, versions 0 and 1) and SaslAuthenticate (key 36, versions 0 to 2) without
//! a login: on a listener without SASL, and from a client whose login does not expire.
//! `access/login.rs` handles logins.

use crate::api::{BrokerWideRequestHandler, RequestContext};
use crate::broker::Broker;
use crate::io::Ctx;
use kafka_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::error::ErrorCode;

impl BrokerWideRequestHandler for SaslHandshakeRequest {
    fn handle(
        _broker: &mut Broker,
        cx: &mut Ctx,
        RequestContext { token, .. }: RequestContext,
        _request: Self,
    ) {
        cx.respond(
            token,
            SaslHandshakeResponse::default().with_error_code(ErrorCode::IllegalSaslState.code()),
        );
    }
}

impl BrokerWideRequestHandler for SaslAuthenticateRequest {
    fn handle(
        _broker: &mut Broker,
        cx: &mut Ctx,
        RequestContext { token, .. }: RequestContext,
        _request: Self,
    ) {
        let message = "SaslAuthenticate request received after successful authentication";
        let response =
            SaslAuthenticateResponse::default().with_error_code(ErrorCode::IllegalSaslState.code());
        cx.respond(token, response.with_error_message(Some(StrBytes::from_static_str(message))));
    }
}
