//! CreateDelegationToken (key 38, versions 1 to 3), RenewDelegationToken (39, 1 and 2) and
//! ExpireDelegationToken (40, 1 and 2) in the controller (KIP-48, `DelegationTokenControlManager`).
//! The broker that received the request has already refused it if tokens are off or the client has
//! not logged in (`api/delegation_tokens.rs`).

use crate::access::delegation::{DelegationToken, USER_TYPE, find_token_by_hmac, split_principal};
use crate::access::login::ANONYMOUS;
use crate::access::rules::Authorizer;
use crate::api::admin_handler::{ControllerAdminRequestHandler, ToErrorResponse};
use crate::api::delegation_tokens::{authorizer_for, check_token_requester};
use crate::api::metadata_context::BrokerMetadataContext;
use crate::api::request_context::RequestContext;
use crate::controller::admin_context::ControllerAdminDecisionContext;
use crate::controller::decision_builder::ControllerDecisionBuilder;
use crate::controller::record::MetadataRecord;
use bytes::Bytes;
use kafka_protocol::messages::create_delegation_token_request::CreatableRenewers;
use kafka_protocol::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, ExpireDelegationTokenRequest,
    ExpireDelegationTokenResponse, RenewDelegationTokenRequest, RenewDelegationTokenResponse,
};
use kafkarium_base::acl::{Operation, ResourceType};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;

/// From this version on, a token can be for another user, and the response names both.
const REQUESTER_FROM: i16 = 3;
/// The timestamps in an error response (`DelegationTokenManager.ErrorTimestamp`).
const ERROR_TIMESTAMP: i64 = -1;

/// The owner of a requested token: another user, or the requester.
fn token_owner(request: &CreateDelegationTokenRequest, requester: &str) -> String {
    match request.owner_principal_name.as_deref().filter(|name| !name.is_empty()) {
        Some(name) => {
            format!("{}:{name}", request.owner_principal_type.as_deref().unwrap_or(USER_TYPE))
        }
        None => requester.to_owned(),
    }
}

/// The response without a token (`CreateDelegationTokenResponse.prepareResponse`).
fn build_create_response(
    version: i16,
    error: ErrorCode,
    owner: &str,
    requester: &str,
) -> CreateDelegationTokenResponse {
    let (owner_type, owner_name) = split_principal(owner);
    let response = CreateDelegationTokenResponse::default()
        .with_error_code(error.code())
        .with_principal_type(to_str_bytes(owner_type))
        .with_principal_name(to_str_bytes(owner_name))
        .with_issue_timestamp_ms(ERROR_TIMESTAMP)
        .with_expiry_timestamp_ms(ERROR_TIMESTAMP)
        .with_max_timestamp_ms(ERROR_TIMESTAMP);
    if version < REQUESTER_FROM {
        return response;
    }

    let (requester_type, requester_name) = split_principal(requester);
    response
        .with_token_requester_principal_type(to_str_bytes(requester_type))
        .with_token_requester_principal_name(to_str_bytes(requester_name))
}

impl ToErrorResponse for CreateDelegationTokenRequest {
    fn error_response(&self, _version: i16, error: ErrorCode) -> Response {
        CreateDelegationTokenResponse::default().with_error_code(error.code()).into()
    }
}

impl ControllerAdminRequestHandler for CreateDelegationTokenRequest {
    fn validate_on_broker(
        &self,
        view: &BrokerMetadataContext,
        caller: &RequestContext,
    ) -> Option<Response> {
        validate_create_token(view, caller, self)
    }

    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        let config = context.draft.config;
        let Some(key) = &config.clients.tokens.key else {
            return self.error_response(context.version, ErrorCode::DelegationTokenAuthDisabled);
        };

        // The token expires after one renewal period. Renewals can extend it up to `max_ms`.
        let now_ms = context.wall_ms;
        let lifetime_ms =
            limit_period_ms(self.max_lifetime_ms, config.clients.tokens.max_lifetime_ms);
        let max_ms = now_ms.saturating_add(lifetime_ms);
        let renewal_period_ms =
            i64::try_from(config.clients.tokens.expiry_time_ms).unwrap_or(i64::MAX);

        let requester = context.principal.to_owned();
        let principal_of = |renewer: &CreatableRenewers| {
            format!("{}:{}", renewer.principal_type, renewer.principal_name)
        };
        let token = DelegationToken {
            id: config.clients.random_key.generate_uuid(context.rng).to_string(),
            owner: token_owner(self, &requester),
            requester,
            renewers: self.renewers.iter().map(principal_of).collect(),
            issued_ms: now_ms,
            expires_ms: max_ms.min(now_ms.saturating_add(renewal_period_ms)),
            max_ms,
        };

        let response =
            build_create_response(context.version, ErrorCode::None, &token.owner, &token.requester)
                .with_issue_timestamp_ms(token.issued_ms)
                .with_expiry_timestamp_ms(token.expires_ms)
                .with_max_timestamp_ms(token.max_ms)
                .with_token_id(to_str_bytes(&token.id))
                .with_hmac(Bytes::from(key.token_hmac(&token.id)));
        context.draft.push_record(MetadataRecord::DelegationToken { token });
        response.into()
    }
}

/// The period that a client gets: the requested one, up to the configured limit. 0 or less requests
/// the limit.
fn limit_period_ms(requested_ms: i64, limit_ms: u64) -> i64 {
    let limit_ms = i64::try_from(limit_ms).unwrap_or(i64::MAX);
    if requested_ms > 0 { limit_ms.min(requested_ms) } else { limit_ms }
}

/// The token with this HMAC.
fn find_token(
    context: &ControllerAdminDecisionContext,
    hmac: &[u8],
) -> Result<DelegationToken, ErrorCode> {
    let key = context
        .draft
        .config
        .clients
        .tokens
        .key
        .as_ref()
        .ok_or(ErrorCode::DelegationTokenAuthDisabled)?;
    let found = find_token_by_hmac(key, &context.draft.image.access.tokens, hmac)
        .ok_or(ErrorCode::DelegationTokenNotFound)?;
    Ok(found.clone())
}

fn check_owner_or_renewer(
    context: &ControllerAdminDecisionContext,
    token: &DelegationToken,
) -> Result<(), ErrorCode> {
    if token.is_owner_or_renewer(context.principal) {
        Ok(())
    } else {
        Err(ErrorCode::DelegationTokenOwnerMismatch)
    }
}

/// Lets a token expire `period_ms` from now, but not after its maximum lifetime. Returns the new
/// expiry time.
fn set_token_expiry(
    context: &mut ControllerAdminDecisionContext,
    token: DelegationToken,
    period_ms: i64,
) -> i64 {
    let expires_ms = token.max_ms.min(context.wall_ms.saturating_add(period_ms));
    context.draft.push_record(MetadataRecord::DelegationToken {
        token: DelegationToken { expires_ms, ..token },
    });
    expires_ms
}

fn build_renew_response(result: Result<i64, ErrorCode>) -> Response {
    let error = result.err().unwrap_or(ErrorCode::None).code();
    let expires_ms = result.unwrap_or(ERROR_TIMESTAMP);
    RenewDelegationTokenResponse::default()
        .with_error_code(error)
        .with_expiry_timestamp_ms(expires_ms)
        .into()
}

impl ToErrorResponse for RenewDelegationTokenRequest {
    fn error_response(&self, _version: i16, error: ErrorCode) -> Response {
        build_renew_response(Err(error))
    }
}

impl ControllerAdminRequestHandler for RenewDelegationTokenRequest {
    fn validate_on_broker(
        &self,
        view: &BrokerMetadataContext,
        caller: &RequestContext,
    ) -> Option<Response> {
        check_token_requester(view, caller)
            .err()
            .map(|error| self.error_response(caller.header.version, error))
    }

    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        build_renew_response(renew_token(context, self))
    }
}

/// Extends a token that has not expired. Returns its new expiry time.
fn renew_token(
    context: &mut ControllerAdminDecisionContext,
    request: &RenewDelegationTokenRequest,
) -> Result<i64, ErrorCode> {
    let token = find_token(context, &request.hmac)?;
    if token.is_expired(context.wall_ms) {
        return Err(ErrorCode::DelegationTokenExpired);
    }
    check_owner_or_renewer(context, &token)?;

    let period_ms = limit_period_ms(
        request.renew_period_ms,
        context.draft.config.clients.tokens.expiry_time_ms,
    );
    Ok(set_token_expiry(context, token, period_ms))
}

fn build_expire_response(result: Result<i64, ErrorCode>) -> Response {
    let error = result.err().unwrap_or(ErrorCode::None).code();
    let expires_ms = result.unwrap_or(ERROR_TIMESTAMP);
    ExpireDelegationTokenResponse::default()
        .with_error_code(error)
        .with_expiry_timestamp_ms(expires_ms)
        .into()
}

impl ToErrorResponse for ExpireDelegationTokenRequest {
    fn error_response(&self, _version: i16, error: ErrorCode) -> Response {
        build_expire_response(Err(error))
    }
}

impl ControllerAdminRequestHandler for ExpireDelegationTokenRequest {
    fn validate_on_broker(
        &self,
        view: &BrokerMetadataContext,
        caller: &RequestContext,
    ) -> Option<Response> {
        check_token_requester(view, caller)
            .err()
            .map(|error| self.error_response(caller.header.version, error))
    }

    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        build_expire_response(expire_token(context, self))
    }
}

/// Sets when a token expires, and returns that time. A negative period removes the token at once.
fn expire_token(
    context: &mut ControllerAdminDecisionContext,
    request: &ExpireDelegationTokenRequest,
) -> Result<i64, ErrorCode> {
    let token = find_token(context, &request.hmac)?;
    check_owner_or_renewer(context, &token)?;

    if request.expiry_time_period_ms < 0 {
        context.draft.push_record(MetadataRecord::RemoveDelegationToken { id: token.id });
        return Ok(context.wall_ms);
    }

    if token.is_expired(context.wall_ms) {
        return Err(ErrorCode::DelegationTokenExpired);
    }
    Ok(set_token_expiry(context, token, request.expiry_time_period_ms))
}

/// Removes the expired tokens (`sweepExpiredDelegationTokens`).
pub(in crate::controller) fn remove_expired_tokens(
    draft: &mut ControllerDecisionBuilder,
    now_ms: i64,
) {
    let image = draft.image;
    for token in image.access.tokens.values().filter(|token| token.is_expired(now_ms)) {
        draft.push_record(MetadataRecord::RemoveDelegationToken { id: token.id.clone() });
    }
}

/// Checks a request for a new token on the broker. Returns the response if the request is refused.
fn validate_create_token(
    view: &BrokerMetadataContext,
    caller: &RequestContext,
    request: &CreateDelegationTokenRequest,
) -> Option<Response> {
    let version = caller.header.version;
    let client = match check_token_requester(view, caller) {
        Ok((_, client)) => client,
        Err(error) => {
            let requester =
                caller.login.as_deref().map_or(ANONYMOUS, |client| client.principal.as_str());
            return Some(
                build_create_response(version, error, &token_owner(request, requester), requester)
                    .into(),
            );
        }
    };

    let owner = token_owner(request, &client.principal);
    let is_for_another = owner != client.principal;
    let may_create = |authorizer: Authorizer| {
        authorizer.allows(Operation::CreateTokens, ResourceType::User, &owner)
    };
    let error = if is_for_another && !authorizer_for(view, caller).is_none_or(may_create) {
        ErrorCode::DelegationTokenAuthorizationFailed
    } else if request.renewers.iter().any(|renewer| renewer.principal_type.as_str() != USER_TYPE) {
        ErrorCode::InvalidPrincipalType
    } else {
        return None;
    };
    Some(build_create_response(version, error, &owner, &client.principal).into())
}
