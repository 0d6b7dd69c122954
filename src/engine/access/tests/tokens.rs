//! Tests delegation tokens: who may create, change and list them, and the rights of a login with
//! one. Tests the events of refused logins.

use super::{allow, connection_info, secured_cluster};
use crate::access::failure::LoginError;
use crate::access::sasl_exchange::tests::client_final_message;
use crate::access::{ListenerAuth, SaslMechanism, oauthbearer};
use crate::group::tests::Cluster;
use crate::observe::EventKind;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use kafka_protocol::messages as m;
use kafka_protocol::messages::create_delegation_token_request::CreatableRenewers;
use kafkarium_base::acl::{Operation, ResourceType};
use kafkarium_base::secret_keys::{DelegationSecretKey, SecureRandomKey};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::ConnectionId;
use kafkarium_protocol::messages::to_str_bytes;
use kafkarium_protocol::sasl::ScramHash;

fn cluster_with_tokens() -> Cluster {
    secured_cluster(|config| config.clients.tokens.key = DelegationSecretKey::new("secret"))
}

impl Cluster {
    fn create_token(
        &mut self,
        owner: Option<&str>,
        renewer: &str,
    ) -> m::CreateDelegationTokenResponse {
        let renewer = CreatableRenewers::default()
            .with_principal_type(to_str_bytes("User"))
            .with_principal_name(to_str_bytes(renewer));
        let create = m::CreateDelegationTokenRequest::default()
            .with_owner_principal_type(owner.map(|_| to_str_bytes("User")))
            .with_owner_principal_name(owner.map(to_str_bytes))
            .with_renewers(vec![renewer])
            .with_max_lifetime_ms(-1);
        match self.request(3, Request::CreateDelegationToken(create)) {
            Response::CreateDelegationToken(created) => created,
            other => panic!("another API's: {other:?}"),
        }
    }

    fn renew_token(&mut self, hmac: &Bytes) -> (ErrorCode, i64) {
        let renew = m::RenewDelegationTokenRequest::default()
            .with_hmac(hmac.clone())
            .with_renew_period_ms(-1);
        match self.request(2, Request::RenewDelegationToken(renew)) {
            Response::RenewDelegationToken(renewed) => {
                (ErrorCode::from_code(renewed.error_code), renewed.expiry_timestamp_ms)
            }
            other => panic!("another API's: {other:?}"),
        }
    }

    fn expire_token(&mut self, hmac: &Bytes) -> ErrorCode {
        let expire = m::ExpireDelegationTokenRequest::default()
            .with_hmac(hmac.clone())
            .with_expiry_time_period_ms(-1);
        match self.request(2, Request::ExpireDelegationToken(expire)) {
            Response::ExpireDelegationToken(expired) => ErrorCode::from_code(expired.error_code),
            other => panic!("another API's: {other:?}"),
        }
    }

    /// The owners of the tokens that the client sees.
    fn token_owners(&mut self) -> Result<Vec<String>, ErrorCode> {
        let describe = m::DescribeDelegationTokenRequest::default().with_owners(None);
        match self.request(3, Request::DescribeDelegationToken(describe)) {
            Response::DescribeDelegationToken(described) => {
                match ErrorCode::from_code(described.error_code) {
                    ErrorCode::None => Ok(described
                        .tokens
                        .iter()
                        .map(|token| token.principal_name.to_string())
                        .collect()),
                    error => Err(error),
                }
            }
            other => panic!("another API's: {other:?}"),
        }
    }

    fn authenticate(&mut self, message: String) -> m::SaslAuthenticateResponse {
        let message = m::SaslAuthenticateRequest::default().with_auth_bytes(Bytes::from(message));
        match self.request(2, Request::SaslAuthenticate(message)) {
            Response::SaslAuthenticate(response) => response,
            other => panic!("another API's: {other:?}"),
        }
    }

    fn log_in_with_token(
        &mut self,
        number: u64,
        token: &m::CreateDelegationTokenResponse,
    ) -> ErrorCode {
        self.connect(
            number,
            connection_info(
                ListenerAuth::Sasl { mechanisms: vec![SaslMechanism::ScramSha256] },
                None,
            ),
        );
        assert_eq!(self.handshake("SCRAM-SHA-256"), ErrorCode::None);
        let first = format!("n={},r=abc,tokenauth=true", token.token_id);
        let challenge = self.authenticate(format!("n,,{first}"));
        if challenge.error_code != 0 {
            return ErrorCode::from_code(challenge.error_code);
        }
        let password = BASE64_STANDARD.encode(&token.hmac);
        let last =
            client_final_message(ScramHash::Sha256, &first, &challenge.auth_bytes, &password);
        ErrorCode::from_code(self.authenticate(last).error_code)
    }
}

#[test]
fn a_user_creates_tokens_that_it_and_the_renewers_see_and_renew() {
    let mut cluster = cluster_with_tokens();
    cluster.connect_as(7, "app");
    let created = cluster.create_token(None, "reader");
    assert_eq!(
        (created.error_code, created.principal_name.as_str(), created.hmac.len()),
        (0, "app", 64)
    );
    assert_eq!(created.max_timestamp_ms - created.issue_timestamp_ms, 604_800_000);
    assert_eq!(created.expiry_timestamp_ms - created.issue_timestamp_ms, 86_400_000);
    assert_eq!(cluster.token_owners(), Ok(vec!["app".to_owned()]));
    cluster.advance(10_000);
    cluster.connect_as(8, "reader");
    assert_eq!(cluster.token_owners(), Ok(vec!["app".to_owned()]));
    let (error, expires_ms) = cluster.renew_token(&created.hmac);
    assert_eq!((error, expires_ms > created.expiry_timestamp_ms), (ErrorCode::None, true));
    cluster.connect_as(9, "other");
    assert_eq!(cluster.token_owners(), Ok(Vec::new()));
    assert_eq!(cluster.renew_token(&created.hmac).0, ErrorCode::DelegationTokenOwnerMismatch);
    assert_eq!(cluster.expire_token(&Bytes::from_static(b"x")), ErrorCode::DelegationTokenNotFound);
    cluster.grant(&kafkarium_base::acl::Acl {
        principal: "User:other".to_owned(),
        ..allow(Operation::DescribeTokens, ResourceType::User, "User:app")
    });
    assert_eq!(cluster.token_owners(), Ok(vec!["app".to_owned()]));
}

#[test]
fn a_token_authenticates_its_owner_and_cannot_create_tokens() {
    let mut cluster = cluster_with_tokens();
    cluster.grant(&allow(Operation::Describe, ResourceType::Topic, "orders"));
    cluster.connect_as(7, "app");
    let created = cluster.create_token(None, "reader");
    assert_eq!(cluster.log_in_with_token(8, &created), ErrorCode::None);
    assert_eq!(cluster.visible_topics(), ["orders"]);
    let not_allowed = ErrorCode::DelegationTokenRequestNotAllowed;
    assert_eq!(cluster.create_token(None, "reader").error_code, not_allowed.code());
    assert_eq!(
        (cluster.renew_token(&created.hmac).0, cluster.token_owners()),
        (not_allowed, Err(not_allowed))
    );
    let wrong = created.clone().with_hmac(Bytes::from_static(b"guessed"));
    assert_eq!(cluster.log_in_with_token(9, &wrong), ErrorCode::SaslAuthenticationFailed);
    cluster.connect_as(10, "app");
    assert_eq!(cluster.expire_token(&created.hmac), ErrorCode::None);
    assert_eq!(cluster.log_in_with_token(11, &created), ErrorCode::SaslAuthenticationFailed);
}

#[test]
fn tokens_for_others_need_a_right_and_a_login() {
    let mut cluster = cluster_with_tokens();
    assert_eq!(
        cluster.create_token(None, "reader").error_code,
        ErrorCode::DelegationTokenRequestNotAllowed.code()
    );
    cluster.connect_as(7, "app");
    let refused = cluster.create_token(Some("reader"), "app");
    assert_eq!(refused.error_code, ErrorCode::DelegationTokenAuthorizationFailed.code());
    cluster.grant(&allow(Operation::CreateTokens, ResourceType::User, "User:reader"));
    let created = cluster.create_token(Some("reader"), "app");
    let names = (created.principal_name.as_str(), created.token_requester_principal_name.as_str());
    assert_eq!((created.error_code, names), (0, ("reader", "app")));
    let for_others = cluster.create_token(Some("reader"), "nobody");
    assert_eq!(cluster.renew_token(&for_others.hmac).0, ErrorCode::None, "its requester renews it");
    let mut off = secured_cluster(|_| ());
    off.connect_as(7, "app");
    assert_eq!(
        off.create_token(None, "reader").error_code,
        ErrorCode::DelegationTokenAuthDisabled.code()
    );
    assert_eq!(off.connection, ConnectionId(7));
}

#[test]
fn nonces_and_token_ids_depend_on_the_key_of_the_host() {
    let with_key = |byte| {
        let mut cluster = secured_cluster(|config| {
            config.clients.tokens.key = DelegationSecretKey::new("secret");
            config.clients.random_key = SecureRandomKey([byte; 32]);
        });
        cluster.set_password("app", "pencil");
        cluster.connect_as(7, "app");
        let id = cluster.create_token(None, "reader").token_id;
        cluster.connect(8, super::sasl_connection());
        cluster.handshake("SCRAM-SHA-256");
        (id, cluster.authenticate("n,,n=app,r=abc".to_owned()).auth_bytes)
    };
    let one = with_key(1);
    let other = with_key(2);
    assert_eq!(one, with_key(1), "a simulated run is repeatable");
    assert!(one.0 != other.0 && one.1 != other.1, "{one:?}");
}

#[test]
fn each_refused_login_has_one_event_with_its_reason() {
    let mut cluster =
        Cluster::with_config(|config| config.access.connections_max_reauth_ms = 10_000);
    cluster.set_password("app", "pencil");
    let mut number = 6;
    let mut check = |mechanism, user: Option<&str>, error, attempt: &dyn Fn(&mut Cluster)| {
        number += 1;
        cluster.connect(
            number,
            connection_info(
                ListenerAuth::Sasl {
                    mechanisms: vec![SaslMechanism::Plain, SaslMechanism::OauthBearer],
                },
                None,
            ),
        );
        attempt(&mut cluster);
        assert!(!cluster.is_served());
        let host = "10.0.0.7".to_owned();
        let user = user.map(str::to_owned);
        let event = EventKind::AuthenticationFailed { host, mechanism, user, error };
        let events = cluster.node(1).events.drain(..).map(|event| event.kind);
        let failed: Vec<_> = events
            .filter(|event| matches!(event, EventKind::AuthenticationFailed { .. }))
            .collect();
        assert_eq!(failed, [event]);
    };
    let plain = Some(SaslMechanism::Plain);
    check(None, None, LoginError::UnexpectedRequest, &|_| ());
    check(None, None, LoginError::UnsupportedMechanism, &|cluster| _ = cluster.handshake("GSSAPI"));
    check(plain, Some("app"), LoginError::WrongPassword, &|cluster| {
        _ = cluster.log_in("app", "pen")
    });
    check(plain, None, LoginError::UnknownUser, &|cluster| _ = cluster.log_in("pencil", "app"));
    check(plain, Some("app"), LoginError::SessionExpired, &|cluster| {
        assert_eq!(cluster.log_in("app", "pencil").error_code, 0);
        cluster.advance(11_000);
    });
    check(Some(SaslMechanism::OauthBearer), None, LoginError::TokenExpired, &|cluster| {
        cluster.handshake("OAUTHBEARER");
        let expired = oauthbearer::tests::client_first_message(
            r#"{"alg":"none"}"#,
            r#"{"sub":"app","exp":0}"#,
            "",
        );
        let challenge = cluster.authenticate(String::from_utf8(expired).expect("text"));
        assert_eq!(
            (challenge.error_code, &challenge.auth_bytes[..]),
            (0, oauthbearer::INVALID_TOKEN_RESPONSE.as_bytes())
        );
        assert_eq!(
            cluster.authenticate("\x01".to_owned()).error_message.as_deref(),
            Some(oauthbearer::INVALID_TOKEN_RESPONSE)
        );
    });
}

#[test]
fn a_token_that_expires_after_the_end_of_monotonic_time_logs_in() {
    let mut cluster = Cluster::new();
    cluster.connect(
        7,
        connection_info(ListenerAuth::Sasl { mechanisms: vec![SaslMechanism::OauthBearer] }, None),
    );
    cluster.handshake("OAUTHBEARER");
    let message = oauthbearer::tests::client_first_message(
        r#"{"alg":"none"}"#,
        r#"{"sub":"app","exp":9000000000000000}"#,
        "",
    );
    assert_eq!(
        cluster.authenticate(String::from_utf8(message).expect("text")).session_lifetime_ms,
        3_153_600_000_000
    );
    assert!(cluster.is_served());
}
