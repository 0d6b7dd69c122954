//! Tests delegation tokens: who may create, change and list them, and the rights of a login with one. Tests the events of
//! refused logins.

use super::{allow, arrival, secured};
use crate::engine::access::acl::{Operation, ResourceType};
use crate::engine::access::delegation::TokenKey;
use crate::engine::access::exchange::tests::last_message;
use crate::engine::access::failure::LoginError;
use crate::engine::access::random::RandomKey;
use crate::engine::access::token;
use crate::engine::access::{Login, Mechanism};
use crate::engine::group::tests::{Cluster, text};
use crate::engine::observe::EventKind;
use crate::protocol::codec::{Request, Response};
use crate::protocol::error::ErrorCode;
use crate::protocol::ids::ConnectionId;
use crate::protocol::sasl::ScramHash;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use kafka_protocol::messages as m;
use kafka_protocol::messages::create_delegation_token_request::CreatableRenewers;

fn with_tokens() -> Cluster {
    secured(|config| config.clients.tokens.key = TokenKey::new("secret"))
}

impl Cluster {
    fn create_token(&mut self, owner: Option<&str>, renewer: &str) -> m::CreateDelegationTokenResponse {
        let renewer = CreatableRenewers::default().with_principal_type(text("User")).with_principal_name(text(renewer));
        let create = m::CreateDelegationTokenRequest::default()
            .with_owner_principal_type(owner.map(|_| text("User")))
            .with_owner_principal_name(owner.map(text))
            .with_renewers(vec![renewer])
            .with_max_lifetime_ms(-1);
        match self.ask(3, Request::CreateDelegationToken(create)) {
            Response::CreateDelegationToken(created) => created,
            other => panic!("another API's: {other:?}"),
        }
    }

    fn renew_token(&mut self, hmac: &Bytes) -> (ErrorCode, i64) {
        let renew = m::RenewDelegationTokenRequest::default().with_hmac(hmac.clone()).with_renew_period_ms(-1);
        match self.ask(2, Request::RenewDelegationToken(renew)) {
            Response::RenewDelegationToken(renewed) => {
                (ErrorCode::from_code(renewed.error_code), renewed.expiry_timestamp_ms)
            }
            other => panic!("another API's: {other:?}"),
        }
    }

    fn expire_token(&mut self, hmac: &Bytes) -> ErrorCode {
        let expire = m::ExpireDelegationTokenRequest::default().with_hmac(hmac.clone()).with_expiry_time_period_ms(-1);
        match self.ask(2, Request::ExpireDelegationToken(expire)) {
            Response::ExpireDelegationToken(expired) => ErrorCode::from_code(expired.error_code),
            other => panic!("another API's: {other:?}"),
        }
    }

    /// The owners of the tokens that the client sees.
    fn token_owners(&mut self) -> Result<Vec<String>, ErrorCode> {
        let describe = m::DescribeDelegationTokenRequest::default().with_owners(None);
        match self.ask(3, Request::DescribeDelegationToken(describe)) {
            Response::DescribeDelegationToken(described) => match ErrorCode::from_code(described.error_code) {
                ErrorCode::None => Ok(described.tokens.iter().map(|token| token.principal_name.to_string()).collect()),
                error => Err(error),
            },
            other => panic!("another API's: {other:?}"),
        }
    }

    fn say(&mut self, said: String) -> m::SaslAuthenticateResponse {
        let said = m::SaslAuthenticateRequest::default().with_auth_bytes(Bytes::from(said));
        match self.ask(2, Request::SaslAuthenticate(said)) {
            Response::SaslAuthenticate(answer) => answer,
            other => panic!("another API's: {other:?}"),
        }
    }

    fn log_in_with_token(&mut self, number: u64, token: &m::CreateDelegationTokenResponse) -> ErrorCode {
        self.arrive(number, arrival(Login::Sasl { mechanisms: vec![Mechanism::ScramSha256] }, None));
        assert_eq!(self.shake("SCRAM-SHA-256"), ErrorCode::None);
        let first = format!("n={},r=abc,tokenauth=true", token.token_id);
        let challenge = self.say(format!("n,,{first}"));
        if challenge.error_code != 0 {
            return ErrorCode::from_code(challenge.error_code);
        }
        let password = BASE64_STANDARD.encode(&token.hmac);
        let last = last_message(ScramHash::Sha256, &first, &challenge.auth_bytes, &password);
        ErrorCode::from_code(self.say(last).error_code)
    }
}

#[test]
fn a_user_creates_tokens_that_it_and_the_renewers_see_and_renew() {
    let mut cluster = with_tokens();
    cluster.arrive_as(7, "app");
    let created = cluster.create_token(None, "reader");
    assert_eq!((created.error_code, created.principal_name.as_str(), created.hmac.len()), (0, "app", 64));
    assert_eq!(created.max_timestamp_ms - created.issue_timestamp_ms, 604_800_000);
    assert_eq!(created.expiry_timestamp_ms - created.issue_timestamp_ms, 86_400_000);
    assert_eq!(cluster.token_owners(), Ok(vec!["app".to_owned()]));
    cluster.pass(10_000);
    cluster.arrive_as(8, "reader");
    assert_eq!(cluster.token_owners(), Ok(vec!["app".to_owned()]));
    let (error, expires_ms) = cluster.renew_token(&created.hmac);
    assert_eq!((error, expires_ms > created.expiry_timestamp_ms), (ErrorCode::None, true));
    cluster.arrive_as(9, "other");
    assert_eq!(cluster.token_owners(), Ok(Vec::new()));
    assert_eq!(cluster.renew_token(&created.hmac).0, ErrorCode::DelegationTokenOwnerMismatch);
    assert_eq!(cluster.expire_token(&Bytes::from_static(b"x")), ErrorCode::DelegationTokenNotFound);
    cluster.grant(&crate::engine::access::acl::Acl {
        principal: "User:other".to_owned(),
        ..allow(Operation::DescribeTokens, ResourceType::User, "User:app")
    });
    assert_eq!(cluster.token_owners(), Ok(vec!["app".to_owned()]));
}

#[test]
fn a_token_lets_in_as_its_owner_and_creates_no_further_ones() {
    let mut cluster = with_tokens();
    cluster.grant(&allow(Operation::Describe, ResourceType::Topic, "orders"));
    cluster.arrive_as(7, "app");
    let created = cluster.create_token(None, "reader");
    assert_eq!(cluster.log_in_with_token(8, &created), ErrorCode::None);
    assert_eq!(cluster.seen(), ["orders"]);
    let not_allowed = ErrorCode::DelegationTokenRequestNotAllowed;
    assert_eq!(cluster.create_token(None, "reader").error_code, not_allowed.code());
    assert_eq!((cluster.renew_token(&created.hmac).0, cluster.token_owners()), (not_allowed, Err(not_allowed)));
    let wrong = created.clone().with_hmac(Bytes::from_static(b"guessed"));
    assert_eq!(cluster.log_in_with_token(9, &wrong), ErrorCode::SaslAuthenticationFailed);
    cluster.arrive_as(10, "app");
    assert_eq!(cluster.expire_token(&created.hmac), ErrorCode::None);
    assert_eq!(cluster.log_in_with_token(11, &created), ErrorCode::SaslAuthenticationFailed);
}

#[test]
fn tokens_for_others_need_a_right_and_a_login() {
    let mut cluster = with_tokens();
    assert_eq!(cluster.create_token(None, "reader").error_code, ErrorCode::DelegationTokenRequestNotAllowed.code());
    cluster.arrive_as(7, "app");
    let refused = cluster.create_token(Some("reader"), "app");
    assert_eq!(refused.error_code, ErrorCode::DelegationTokenAuthorizationFailed.code());
    cluster.grant(&allow(Operation::CreateTokens, ResourceType::User, "User:reader"));
    let created = cluster.create_token(Some("reader"), "app");
    let names = (created.principal_name.as_str(), created.token_requester_principal_name.as_str());
    assert_eq!((created.error_code, names), (0, ("reader", "app")));
    let mut off = secured(|_| ());
    off.arrive_as(7, "app");
    assert_eq!(off.create_token(None, "reader").error_code, ErrorCode::DelegationTokenAuthDisabled.code());
    assert_eq!(off.connection, ConnectionId(7));
}

#[test]
fn nonces_and_token_ids_depend_on_the_key_of_the_host() {
    let with_key = |byte| {
        let mut cluster = secured(|config| {
            config.clients.tokens.key = TokenKey::new("secret");
            config.clients.random_key = RandomKey([byte; 32]);
        });
        cluster.set_password("app", "pencil");
        cluster.arrive_as(7, "app");
        let id = cluster.create_token(None, "reader").token_id;
        cluster.arrive(8, super::sasl());
        cluster.shake("SCRAM-SHA-256");
        (id, cluster.say("n,,n=app,r=abc".to_owned()).auth_bytes)
    };
    let (one, other) = (with_key(1), with_key(2));
    assert_eq!(one, with_key(1), "a simulated run is repeatable");
    assert!(one.0 != other.0 && one.1 != other.1, "{one:?}");
}

#[test]
fn each_refused_login_has_one_event_with_its_reason() {
    let mut cluster = Cluster::with(|config| config.access.connections_max_reauth_ms = 10_000);
    cluster.set_password("app", "pencil");
    let mut number = 6;
    let mut check = |mechanism, user: Option<&str>, error, attempt: &dyn Fn(&mut Cluster)| {
        number += 1;
        cluster
            .arrive(number, arrival(Login::Sasl { mechanisms: vec![Mechanism::Plain, Mechanism::OauthBearer] }, None));
        attempt(&mut cluster);
        assert!(!cluster.is_served());
        let (host, user) = ("10.0.0.7".to_owned(), user.map(str::to_owned));
        let event = EventKind::AuthenticationFailed { host, mechanism, user, error };
        assert_eq!(std::mem::take(&mut cluster.failed_logins), [event]);
    };
    let plain = Some(Mechanism::Plain);
    check(None, None, LoginError::UnexpectedRequest, &|_| ());
    check(None, None, LoginError::UnsupportedMechanism, &|cluster| _ = cluster.shake("GSSAPI"));
    check(plain, Some("app"), LoginError::WrongPassword, &|cluster| _ = cluster.log_in("app", "pen"));
    check(plain, None, LoginError::UnknownUser, &|cluster| _ = cluster.log_in("pencil", "app"));
    check(plain, Some("app"), LoginError::SessionExpired, &|cluster| {
        assert_eq!(cluster.log_in("app", "pencil").error_code, 0);
        cluster.pass(11_000);
    });
    check(Some(Mechanism::OauthBearer), None, LoginError::TokenExpired, &|cluster| {
        cluster.shake("OAUTHBEARER");
        let expired = token::tests::said(r#"{"alg":"none"}"#, r#"{"sub":"app","exp":0}"#, "");
        let challenge = cluster.say(String::from_utf8(expired).expect("text"));
        assert_eq!((challenge.error_code, &challenge.auth_bytes[..]), (0, token::INVALID.as_bytes()));
        assert_eq!(cluster.say("\x01".to_owned()).error_message.as_deref(), Some(token::INVALID));
    });
}

#[test]
fn a_token_that_expires_after_the_end_of_monotonic_time_logs_in() {
    let mut cluster = Cluster::new();
    cluster.arrive(7, arrival(Login::Sasl { mechanisms: vec![Mechanism::OauthBearer] }, None));
    cluster.shake("OAUTHBEARER");
    let message = token::tests::said(r#"{"alg":"none"}"#, r#"{"sub":"app","exp":9000000000000000}"#, "");
    assert_eq!(cluster.say(String::from_utf8(message).expect("text")).session_lifetime_ms, 3_153_600_000_000);
    assert!(cluster.is_served());
}
