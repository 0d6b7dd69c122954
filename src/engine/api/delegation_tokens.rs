//! Delegation tokens (KIP-48): DescribeDelegationToken (key 41, versions 1 to 3), and the checks of
//! a broker before it forwards CreateDelegationToken (38, 1 to 3), RenewDelegationToken (39, 1
//! and 2) and ExpireDelegationToken (40, 1 and 2) to the controller
//! (`controller/access/tokens.rs`).
//!
//! Invariant: a client without a login, or with a login by token, cannot create, change or list
//! tokens (`KafkaApis.allowTokenRequests`).
//!
//! Deviation: without `delegation.token.secret.key` every listener returns that reason. On a
//! listener without a login, Kafka returns that the request is not allowed there.

use crate::access::LoginCredentialKind;
use crate::access::delegation::{DelegationToken, split_principal};
use crate::access::login::ClientPrincipalAndHost;
use crate::access::rules::Authorizer;
use crate::api::{BrokerMetadataContext, BrokerWideRequestHandler, RequestContext};
use crate::broker::Broker;
use crate::io::Ctx;
use bytes::Bytes;
use kafka_protocol::messages::describe_delegation_token_response::{
    DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
use kafka_protocol::messages::{DescribeDelegationTokenRequest, DescribeDelegationTokenResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::acl::{Operation, ResourceType};
use kafkarium_base::secret_keys::DelegationSecretKey;
use kafkarium_protocol::error::ErrorCode;

/// The first version whose response has a token's requester.
const REQUESTER_FROM: i16 = 3;

/// The client of a request about tokens, if it may send that.
///
/// # Errors
/// The reason for the refusal.
pub(crate) fn check_token_requester<'a>(
    view: &BrokerMetadataContext<'a>,
    caller: &'a RequestContext,
) -> Result<(&'a DelegationSecretKey, &'a ClientPrincipalAndHost), ErrorCode> {
    let key =
        view.config.clients.tokens.key.as_ref().ok_or(ErrorCode::DelegationTokenAuthDisabled)?;
    let client =
        caller.login.as_deref().filter(|client| client.credential_kind == LoginCredentialKind::Own);
    Ok((key, client.ok_or(ErrorCode::DelegationTokenRequestNotAllowed)?))
}

/// The rights of a client, if they are limited.
pub(crate) fn authorizer_for<'a>(
    view: &BrokerMetadataContext<'a>,
    caller: &'a RequestContext,
) -> Option<Authorizer<'a>> {
    Authorizer::for_client(view.image, view.config, caller.client.as_deref())
}

impl BrokerWideRequestHandler for DescribeDelegationTokenRequest {
    fn handle(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: Self) {
        let response = describe_tokens(&broker.metadata_context(), &caller, &request);
        let response = response.unwrap_or_else(|error| {
            DescribeDelegationTokenResponse::default().with_error_code(error.code())
        });
        cx.respond(caller.token, response);
    }
}

fn describe_tokens(
    view: &BrokerMetadataContext,
    caller: &RequestContext,
    request: &DescribeDelegationTokenRequest,
) -> Result<DescribeDelegationTokenResponse, ErrorCode> {
    let (key, client) = check_token_requester(view, caller)?;

    let owners = request.owners.as_ref().map(|owners| {
        owners
            .iter()
            .map(|one| format!("{}:{}", one.principal_type, one.principal_name))
            .collect::<Vec<_>>()
    });
    let is_requested = |token: &DelegationToken| match &owners {
        Some(owners) => owners.iter().any(|owner| token.is_owner_or_renewer(owner)),
        None => true,
    };

    let tokens = view.image.access.tokens.values().filter(|token| {
        is_requested(token) && may_describe(view, caller, &client.principal, token)
    });
    let tokens = tokens.map(|token| describe_token(token, key, caller.header.version)).collect();
    Ok(DescribeDelegationTokenResponse::default().with_tokens(tokens))
}

/// Whether the client owns or renews a token, or has the right to describe it.
fn may_describe(
    view: &BrokerMetadataContext,
    caller: &RequestContext,
    principal: &str,
    token: &DelegationToken,
) -> bool {
    token.is_owner_or_renewer(principal)
        || authorizer_for(view, caller).is_none_or(|authorizer| {
            authorizer.allows(Operation::Describe, ResourceType::DelegationToken, &token.id)
                || authorizer.allows(Operation::DescribeTokens, ResourceType::User, &token.owner)
        })
}

fn describe_token(
    token: &DelegationToken,
    key: &DelegationSecretKey,
    version: i16,
) -> DescribedDelegationToken {
    let text = |text: &str| StrBytes::from_string(text.to_owned());

    let (kind, name) = split_principal(&token.owner);
    let (requester_kind, requester_name) = split_principal(&token.requester);
    let described = DescribedDelegationToken::default()
        .with_principal_type(text(kind))
        .with_principal_name(text(name))
        .with_issue_timestamp(token.issued_ms)
        .with_expiry_timestamp(token.expires_ms)
        .with_max_timestamp(token.max_ms)
        .with_token_id(text(&token.id))
        .with_hmac(Bytes::from(key.token_hmac(&token.id)))
        .with_renewers(token.renewers.iter().map(|renewer| describe_renewer(renewer)).collect());

    if version < REQUESTER_FROM {
        return described;
    }
    described
        .with_token_requester_principal_type(text(requester_kind))
        .with_token_requester_principal_name(text(requester_name))
}

fn describe_renewer(principal: &str) -> DescribedDelegationTokenRenewer {
    let (kind, name) = split_principal(principal);
    DescribedDelegationTokenRenewer::default()
        .with_principal_type(StrBytes::from_string(kind.to_owned()))
        .with_principal_name(StrBytes::from_string(name.to_owned()))
}
