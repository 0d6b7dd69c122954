//! Recognises secret configurations, and hides their values.
//!
//! The rule is Kafka's (`KafkaConfig.maybeSensitive`): configurations of the type PASSWORD, and
//! unknown broker configurations, because they could be a plugin's secret.
//!
//! Invariant: only the broker that received a secret from a client has it. Brokers do not need
//! these values, so they forward, store and report only that there is one. Passwords of users are
//! no configurations (`engine/access/scram.rs`).

use crate::config_def::{ConfigScope, ConfigType};
use crate::config_table;
use bytes::Bytes;
use kafka_protocol::messages::AlterUserScramCredentialsRequest;
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{AdminRequest, Request, Response};
use kafkarium_protocol::peer::{ForwardRequest, ForwardResponse, PeerRequest, PeerResponse};
use kafkarium_protocol::requests::BROKER_RESOURCE;

/// Replaces a secret, as in Kafka's own logs (`Password.HIDDEN`).
pub const HIDDEN_VALUE: &str = "[hidden]";

/// Whether a broker's configuration of this name is a secret.
pub fn is_secret(name: &str) -> bool {
    // The same for one listener: `listener.name.external.ssl.keystore.password`.
    let of_listener = name.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.'));
    let name = of_listener.map_or(name, |(_, name)| name);
    config_table::find_config_def(ConfigScope::Broker, name)
        .is_none_or(|def| def.kind == ConfigType::Password)
}

/// The request without the secrets in it; `None` if there are none.
pub fn strip_secrets(request: &Request) -> Option<Request> {
    let hide = |resource: i8, name: &str, value: &mut Option<StrBytes>| {
        let is_exposed = resource == BROKER_RESOURCE
            && value.as_deref().is_some_and(|value| value != HIDDEN_VALUE)
            && is_secret(name);
        if is_exposed {
            *value = Some(StrBytes::from_static_str(HIDDEN_VALUE));
        }
        is_exposed
    };

    let mut has_any = false;
    let request = match request {
        Request::IncrementalAlterConfigs(request) => {
            let mut request = request.clone();
            for resource in &mut request.resources {
                for config in &mut resource.configs {
                    has_any |= hide(resource.resource_type, &config.name, &mut config.value);
                }
            }
            Request::IncrementalAlterConfigs(request)
        }
        Request::AlterConfigs(request) => {
            let mut request = request.clone();
            for resource in &mut request.resources {
                for config in &mut resource.configs {
                    has_any |= hide(resource.resource_type, &config.name, &mut config.value);
                }
            }
            Request::AlterConfigs(request)
        }
        _ => return None,
    };

    has_any.then_some(request)
}

/// The request as displayed: also without the passwords and proofs that its broker needs. `None` if
/// nothing is hidden.
pub fn redact_request(request: &Request) -> Option<Request> {
    match request {
        Request::SaslAuthenticate(auth) => Some(Request::SaslAuthenticate(
            auth.clone().with_auth_bytes(Bytes::from_static(HIDDEN_VALUE.as_bytes())),
        )),
        Request::AlterUserScramCredentials(request) => {
            Some(Request::AlterUserScramCredentials(redact_scram_passwords(request)))
        }
        Request::RenewDelegationToken(request) => {
            Some(Request::RenewDelegationToken(request.clone().with_hmac(hidden_bytes())))
        }
        Request::ExpireDelegationToken(request) => {
            Some(Request::ExpireDelegationToken(request.clone().with_hmac(hidden_bytes())))
        }
        request => strip_secrets(request),
    }
}

/// The same for a request between brokers.
pub fn redact_peer_request(request: &PeerRequest) -> Option<PeerRequest> {
    let PeerRequest::Forward(forward) = request else { return None };
    let request = match &forward.request {
        AdminRequest::AlterUserScramCredentials(passwords) => {
            redact_scram_passwords(passwords).into()
        }
        AdminRequest::RenewDelegationToken(request) => {
            request.clone().with_hmac(hidden_bytes()).into()
        }
        AdminRequest::ExpireDelegationToken(request) => {
            request.clone().with_hmac(hidden_bytes()).into()
        }
        _ => return None,
    };
    Some(PeerRequest::Forward(Box::new(ForwardRequest { request, ..(**forward).clone() })))
}

/// A response as displayed: without the HMACs of delegation tokens, which are passwords. `None` if
/// it has none.
pub fn redact_response(response: &Response) -> Option<Response> {
    match response {
        Response::CreateDelegationToken(created) => {
            Some(Response::CreateDelegationToken(created.clone().with_hmac(hidden_bytes())))
        }
        Response::DescribeDelegationToken(described) => {
            let mut described = described.clone();
            for token in &mut described.tokens {
                token.hmac = hidden_bytes();
            }
            Some(Response::DescribeDelegationToken(described))
        }
        _ => None,
    }
}

/// The same for a response between brokers.
pub fn redact_peer_response(response: &PeerResponse) -> Option<PeerResponse> {
    let PeerResponse::Forward(ForwardResponse { error, response: Some(response) }) = response
    else {
        return None;
    };
    let response = Some(redact_response(response)?);
    Some(PeerResponse::Forward(ForwardResponse { error: *error, response }))
}

fn hidden_bytes() -> Bytes {
    Bytes::from_static(HIDDEN_VALUE.as_bytes())
}

fn redact_scram_passwords(
    request: &AlterUserScramCredentialsRequest,
) -> AlterUserScramCredentialsRequest {
    let mut request = request.clone();
    for credential in &mut request.upsertions {
        credential.salted_password = Bytes::from_static(HIDDEN_VALUE.as_bytes());
    }
    request
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::IncrementalAlterConfigsRequest;
    use kafka_protocol::messages::incremental_alter_configs_request::{
        AlterConfigsResource, AlterableConfig,
    };

    #[test]
    fn passwords_and_unknown_configs_are_secrets() {
        for secret in [
            "ssl.truststore.password",
            "ssl.keystore.key",
            "listener.name.plaintext.ssl.truststore.password",
            "listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config",
            "my.plugin.token",
            "delegation.token.secret.key",
        ] {
            assert!(is_secret(secret), "{secret}");
        }
        for open in [
            "log.retention.ms",
            "ssl.keystore.location",
            "listener.name.external.ssl.protocol",
            "listener.name.a.max.connections",
        ] {
            assert!(!is_secret(open), "{open}");
        }
    }

    #[test]
    fn passwords_are_never_displayed() {
        let credential =
            kafka_protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion::default();
        let credential = credential.with_salted_password(Bytes::from_static(b"hunter2"));
        let alter = AlterUserScramCredentialsRequest::default().with_upsertions(vec![credential]);
        let auth = kafka_protocol::messages::SaslAuthenticateRequest::default();
        let auth = auth.with_auth_bytes(Bytes::from_static(b"\0app\0hunter2"));
        let header = kafkarium_protocol::codec::RequestHeader {
            api: kafkarium_protocol::api::ApiKey::AlterUserScramCredentials,
            version: 0,
            correlation_id: 1,
            client_id: None,
            client_host: None,
        };
        let forward = PeerRequest::Forward(Box::new(ForwardRequest {
            header,
            request: alter.clone().into(),
            principal: None,
        }));
        let hmac = Bytes::from_static(b"hunter2");
        let created = kafka_protocol::messages::CreateDelegationTokenResponse::default()
            .with_hmac(hmac.clone());
        let created = Response::CreateDelegationToken(created);
        let renew =
            kafka_protocol::messages::RenewDelegationTokenRequest::default().with_hmac(hmac);
        let passed_on = PeerResponse::Forward(ForwardResponse {
            error: kafkarium_protocol::error::ErrorCode::None,
            response: Some(created.clone()),
        });
        let text = [
            format!("{:?}", redact_response(&created)),
            format!("{:?}", redact_peer_response(&passed_on)),
            format!("{:?}", redact_request(&Request::RenewDelegationToken(renew))),
            format!("{:?}", redact_request(&Request::SaslAuthenticate(auth))),
            format!("{:?}", redact_request(&Request::AlterUserScramCredentials(alter))),
            format!("{:?}", redact_peer_request(&forward)),
        ];
        for text in text {
            assert!(text.contains(HIDDEN_VALUE) && !text.contains("hunter2"), "{text}");
        }
    }

    #[test]
    fn a_request_is_forwarded_without_its_secrets() {
        let request = |kind, name: &'static str, value: &'static str| {
            let config = AlterableConfig::default()
                .with_name(StrBytes::from_static_str(name))
                .with_value(Some(StrBytes::from_static_str(value)));
            let resource =
                AlterConfigsResource::default().with_resource_type(kind).with_configs(vec![config]);
            Request::IncrementalAlterConfigs(
                IncrementalAlterConfigsRequest::default().with_resources(vec![resource]),
            )
        };
        let given = request(BROKER_RESOURCE, "ssl.key.password", "hunter2");
        assert_eq!(
            strip_secrets(&given),
            Some(request(BROKER_RESOURCE, "ssl.key.password", HIDDEN_VALUE))
        );
        assert_eq!(
            strip_secrets(&request(BROKER_RESOURCE, "ssl.key.password", HIDDEN_VALUE)),
            None
        );
        assert_eq!(strip_secrets(&request(BROKER_RESOURCE, "log.retention.ms", "1")), None);
        assert_eq!(strip_secrets(&request(2, "retention.ms", "1")), None);
    }
}
