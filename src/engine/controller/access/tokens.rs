//! CreateDelegationToken (key 38, versions 1 to 3), RenewDelegationToken (39, 1 and 2) and ExpireDelegationToken (40, 1
//! and 2) in the controller (KIP-48, `DelegationTokenControlManager`). The broker that received the request has already
//! refused it if tokens are off or the client has not logged in (`api/delegation_tokens.rs`).

use crate::engine::access::delegation::{DelegationToken, USER, parts};
use crate::engine::api::delegation_tokens::{asker, refuse_creation};
use crate::engine::api::{AdminApi, Caller, ControllerApi, Known};
use crate::engine::controller::admin::AdminTurn;
use crate::engine::controller::draft::Draft;
use crate::engine::controller::record::MetadataRecord;
use crate::protocol::codec::Response;
use crate::protocol::error::ErrorCode;
use bytes::Bytes;
use kafka_protocol::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, ExpireDelegationTokenRequest,
    ExpireDelegationTokenResponse, RenewDelegationTokenRequest, RenewDelegationTokenResponse,
};
use kafka_protocol::protocol::StrBytes;

/// From this version on, a token can be for another user, and the response names both.
const REQUESTER_FROM: i16 = 3;
/// The timestamps in a refusal (`DelegationTokenManager.ErrorTimestamp`).
const NO_TIME: i64 = -1;

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// The owner of a requested token: another user, or the requester.
pub(in crate::engine) fn owner_of(request: &CreateDelegationTokenRequest, requester: &str) -> String {
    match request.owner_principal_name.as_deref().filter(|name| !name.is_empty()) {
        Some(name) => format!("{}:{name}", request.owner_principal_type.as_deref().unwrap_or(USER)),
        None => requester.to_owned(),
    }
}

/// The response without a token (`CreateDelegationTokenResponse.prepareResponse`).
pub(in crate::engine) fn not_created(
    version: i16,
    error: ErrorCode,
    owner: &str,
    requester: &str,
) -> CreateDelegationTokenResponse {
    let ((kind, name), (asked_kind, asked_name)) = (parts(owner), parts(requester));
    let response = CreateDelegationTokenResponse::default()
        .with_error_code(error.code())
        .with_principal_type(text(kind))
        .with_principal_name(text(name))
        .with_issue_timestamp_ms(NO_TIME)
        .with_expiry_timestamp_ms(NO_TIME)
        .with_max_timestamp_ms(NO_TIME);
    if version < REQUESTER_FROM {
        return response;
    }
    response.with_token_requester_principal_type(text(asked_kind)).with_token_requester_principal_name(text(asked_name))
}

impl AdminApi for CreateDelegationTokenRequest {
    fn refusal(&self, _version: i16, error: ErrorCode) -> Response {
        CreateDelegationTokenResponse::default().with_error_code(error.code()).into()
    }
}

impl ControllerApi for CreateDelegationTokenRequest {
    fn refuse(&self, known: &Known, caller: &Caller) -> Option<Response> {
        refuse_creation(known, caller, self)
    }

    fn decide(&self, turn: &mut AdminTurn) -> Response {
        let config = turn.draft.config;
        let Some(key) = &config.clients.tokens.key else {
            return self.refusal(turn.version, ErrorCode::DelegationTokenAuthDisabled);
        };
        let (now_ms, requester) = (turn.wall_ms, turn.principal.to_owned());
        let longest_ms = i64::try_from(config.clients.tokens.max_lifetime_ms).unwrap_or(i64::MAX);
        let lifetime_ms = if self.max_lifetime_ms > 0 { longest_ms.min(self.max_lifetime_ms) } else { longest_ms };
        let max_ms = now_ms.saturating_add(lifetime_ms);
        let renewed_ms = i64::try_from(config.clients.tokens.expiry_time_ms).unwrap_or(i64::MAX);
        let renewer = |one: &kafka_protocol::messages::create_delegation_token_request::CreatableRenewers| {
            format!("{}:{}", one.principal_type, one.principal_name)
        };
        let token = DelegationToken {
            id: config.clients.random_key.uuid(turn.rng).to_string(),
            owner: owner_of(self, &requester),
            requester,
            renewers: self.renewers.iter().map(renewer).collect(),
            issued_ms: now_ms,
            expires_ms: max_ms.min(now_ms.saturating_add(renewed_ms)),
            max_ms,
        };
        let response = not_created(turn.version, ErrorCode::None, &token.owner, &token.requester)
            .with_issue_timestamp_ms(token.issued_ms)
            .with_expiry_timestamp_ms(token.expires_ms)
            .with_max_timestamp_ms(token.max_ms)
            .with_token_id(text(&token.id))
            .with_hmac(Bytes::from(key.hmac(&token.id)));
        turn.draft.push(MetadataRecord::DelegationToken { token });
        response.into()
    }
}

/// The token with this HMAC.
fn own(turn: &AdminTurn, hmac: &[u8]) -> Result<DelegationToken, ErrorCode> {
    let key = turn.draft.config.clients.tokens.key.as_ref().ok_or(ErrorCode::DelegationTokenAuthDisabled)?;
    let found = key.find(&turn.draft.image.access.tokens, hmac).ok_or(ErrorCode::DelegationTokenNotFound)?;
    Ok(found.clone())
}

fn may_change(turn: &AdminTurn, token: &DelegationToken) -> Result<(), ErrorCode> {
    if token.is_of(turn.principal) { Ok(()) } else { Err(ErrorCode::DelegationTokenOwnerMismatch) }
}

fn renewed(result: Result<i64, ErrorCode>) -> Response {
    let error = result.err().unwrap_or(ErrorCode::None).code();
    let expires_ms = result.unwrap_or(NO_TIME);
    RenewDelegationTokenResponse::default().with_error_code(error).with_expiry_timestamp_ms(expires_ms).into()
}

impl AdminApi for RenewDelegationTokenRequest {
    fn refusal(&self, _version: i16, error: ErrorCode) -> Response {
        renewed(Err(error))
    }
}

impl ControllerApi for RenewDelegationTokenRequest {
    fn refuse(&self, known: &Known, caller: &Caller) -> Option<Response> {
        asker(known, caller).err().map(|error| self.refusal(caller.header.version, error))
    }

    fn decide(&self, turn: &mut AdminTurn) -> Response {
        let mut renew = || {
            let token = own(turn, &self.hmac)?;
            if token.is_expired(turn.wall_ms) {
                return Err(ErrorCode::DelegationTokenExpired);
            }
            may_change(turn, &token)?;
            let usual_ms = i64::try_from(turn.draft.config.clients.tokens.expiry_time_ms).unwrap_or(i64::MAX);
            let for_ms = if self.renew_period_ms > 0 { usual_ms.min(self.renew_period_ms) } else { usual_ms };
            let expires_ms = token.max_ms.min(turn.wall_ms.saturating_add(for_ms));
            turn.draft.push(MetadataRecord::DelegationToken { token: DelegationToken { expires_ms, ..token } });
            Ok(expires_ms)
        };
        renewed(renew())
    }
}

fn expired(result: Result<i64, ErrorCode>) -> Response {
    let error = result.err().unwrap_or(ErrorCode::None).code();
    let expires_ms = result.unwrap_or(NO_TIME);
    ExpireDelegationTokenResponse::default().with_error_code(error).with_expiry_timestamp_ms(expires_ms).into()
}

impl AdminApi for ExpireDelegationTokenRequest {
    fn refusal(&self, _version: i16, error: ErrorCode) -> Response {
        expired(Err(error))
    }
}

impl ControllerApi for ExpireDelegationTokenRequest {
    fn refuse(&self, known: &Known, caller: &Caller) -> Option<Response> {
        asker(known, caller).err().map(|error| self.refusal(caller.header.version, error))
    }

    fn decide(&self, turn: &mut AdminTurn) -> Response {
        let mut expire = || {
            let token = own(turn, &self.hmac)?;
            may_change(turn, &token)?;
            if self.expiry_time_period_ms < 0 {
                turn.draft.push(MetadataRecord::RemoveDelegationToken { id: token.id });
                return Ok(turn.wall_ms);
            }
            if token.is_expired(turn.wall_ms) {
                return Err(ErrorCode::DelegationTokenExpired);
            }
            let expires_ms = token.max_ms.min(turn.wall_ms.saturating_add(self.expiry_time_period_ms));
            turn.draft.push(MetadataRecord::DelegationToken { token: DelegationToken { expires_ms, ..token } });
            Ok(expires_ms)
        };
        expired(expire())
    }
}

/// Removes the expired tokens (`sweepExpiredDelegationTokens`).
pub(in crate::engine::controller) fn remove_expired(draft: &mut Draft, now_ms: i64) {
    let tokens = draft.image.access.tokens.values();
    let ids: Vec<String> = tokens.filter(|token| token.is_expired(now_ms)).map(|token| token.id.clone()).collect();
    ids.into_iter().for_each(|id| draft.push(MetadataRecord::RemoveDelegationToken { id }));
}
