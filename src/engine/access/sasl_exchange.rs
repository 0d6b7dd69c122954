//! The broker's side of SASL: messages of the client go in, responses come out.
//!
//! | mechanism | source |
//! |---|---|
//! | PLAIN | RFC 4616, `PlainSaslServer`; the password is checked against the user's SCRAM credential |
//! | SCRAM-SHA-256, SCRAM-SHA-512 | RFC 5802, RFC 7677, `ScramSaslServer`; without SASLprep |
//! | the same with `tokenauth=true` | KIP-48: the name is a delegation token's id, the password its HMAC |
//! | OAUTHBEARER | `oauthbearer.rs`, `jwt.rs` |
//!
//! Invariant: an unknown user and a wrong password get the same message. As in Kafka, SCRAM still
//! reveals whether a user exists: only such a user gets a challenge, or the message about another
//! authorization id.

use crate::access::delegation::{DelegationTokens, token_credential};
use crate::access::failure::{LoginError, RejectedClientLogin};
use crate::access::jwt::{JwtValidator, OauthIdentity};
use crate::access::scram::{ScramCredential, ScramUsers};
use crate::access::{LoginCredentialKind, oauthbearer};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use kafkarium_base::secret_keys::DelegationSecretKey;
use kafkarium_protocol::sasl::{SaslMechanism, ScramHash, scram_field};

/// The credentials that a login is checked with.
#[derive(Clone, Copy)]
pub(super) struct SaslVerificationSources<'a> {
    /// Users with passwords.
    pub users: &'a ScramUsers,
    /// Delegation tokens; `None` if they are disabled.
    pub tokens: Option<(&'a DelegationTokens, &'a DelegationSecretKey)>,
    /// The identity provider's keys; `None`: OAUTHBEARER tokens are unsigned.
    pub jwt_validator: Option<&'a JwtValidator>,
}

/// The state of a SASL exchange on the broker: the message that it expects next.
#[derive(Debug, Clone)]
pub(super) enum SaslServerState {
    /// The client has to send its name and password.
    Plain,
    /// The client has to send its name and a nonce.
    Scram(SaslMechanism, ScramHash),
    /// The client got a challenge, and has to prove that it knows the password.
    ScramFinal(Box<ScramProofVerifier>),
    /// The client has to send a token.
    OauthBearer,
}

/// The data to check the client's proof.
#[derive(Debug, Clone)]
pub(super) struct ScramProofVerifier {
    hash: ScramHash,
    user: String,
    credential: ScramCredential,
    /// Both nonces, concatenated.
    nonce: String,
    /// The messages of both sides, which the proof signs.
    auth_message: String,
    /// When a token expires.
    until_ms: Option<i64>,
}

/// The result of a message.
#[derive(Debug)]
pub(super) enum SaslStepResult {
    /// The exchange continues with this message to the client.
    Challenge(Vec<u8>, SaslServerState),
    /// The client is authenticated.
    Authenticated {
        /// Its name.
        user: String,
        /// The last message to the client.
        final_message: Vec<u8>,
        /// When the credentials expire, in milliseconds of wall time, if they do.
        until_ms: Option<i64>,
        /// The type of its credentials.
        credential_kind: LoginCredentialKind,
    },
}

/// Kafka's message for a client that PLAIN or SCRAM refuses.
pub(super) fn login_failure_message(
    mechanism: SaslMechanism,
    error: LoginError,
    is_reauthentication: bool,
) -> String {
    let message = match (mechanism, error) {
        (_, LoginError::OtherAuthorizationId) => {
            "Authentication failed: Client requested an authorization id that is different from \
             username"
        }
        (SaslMechanism::Plain, LoginError::MalformedMessage) => {
            "Invalid SASL/PLAIN response: expected 3 tokens"
        }
        (SaslMechanism::Plain, LoginError::EmptyUser) => {
            "Authentication failed: username not specified"
        }
        (SaslMechanism::Plain, LoginError::EmptyPassword) => {
            "Authentication failed: password not specified"
        }
        (SaslMechanism::Plain, _) => "Authentication failed: Invalid username or password",
        _ => {
            let what = if is_reauthentication { "re-authentication" } else { "authentication" };
            return format!(
                "Authentication failed during {what} due to invalid credentials with SASL \
                 mechanism {mechanism}"
            );
        }
    };
    message.to_owned()
}

impl SaslServerState {
    /// Starts an exchange; `None` if the mechanism is not supported here.
    pub(crate) fn new(mechanism: SaslMechanism) -> Option<SaslServerState> {
        match mechanism {
            SaslMechanism::Plain => Some(SaslServerState::Plain),
            SaslMechanism::ScramSha256 | SaslMechanism::ScramSha512 => {
                Some(SaslServerState::Scram(mechanism, mechanism.scram_hash()?))
            }
            SaslMechanism::OauthBearer => Some(SaslServerState::OauthBearer),
        }
    }

    /// Handles a client's message. `nonce` has to be unpredictable, printable, without commas, and
    /// new each time.
    ///
    /// # Errors
    /// If the client is refused.
    pub(crate) fn handle_message(
        self,
        message: &[u8],
        store: &SaslVerificationSources,
        nonce: &str,
        now_ms: i64,
    ) -> Result<SaslStepResult, RejectedClientLogin> {
        match self {
            SaslServerState::Plain => authenticate_plain(message, store.users),
            SaslServerState::Scram(mechanism, hash) => {
                let first = ScramClientFirst::parse(message).ok_or(LoginError::MalformedMessage)?;
                let account = if first.is_token {
                    store
                        .token_account(&first.user, hash, now_ms)
                        .ok_or(LoginError::UnknownDelegationToken)?
                } else {
                    store.user_account(&first.user, mechanism).ok_or(LoginError::UnknownUser)?
                };
                scram_challenge(&first, account, hash, nonce)
            }
            SaslServerState::ScramFinal(state) => state.verify_proof(message),
            SaslServerState::OauthBearer => {
                let OauthIdentity { user, until_ms } =
                    oauthbearer::authenticate(message, store.jwt_validator, now_ms)?;
                Ok(SaslStepResult::Authenticated {
                    user,
                    final_message: Vec::new(),
                    until_ms: Some(until_ms),
                    credential_kind: LoginCredentialKind::Own,
                })
            }
        }
    }
}

/// What a SCRAM login is checked against.
struct ScramAccount {
    /// The user that the client becomes.
    user: String,
    credential: ScramCredential,
    /// When a delegation token expires, in milliseconds of wall time.
    until_ms: Option<i64>,
}

impl SaslVerificationSources<'_> {
    /// A user with its own credential; `None` if it has no valid one for the mechanism.
    fn user_account(&self, user: &str, mechanism: SaslMechanism) -> Option<ScramAccount> {
        let credential = self.users.get(user)?.get(&mechanism)?;
        if !credential.has_min_iterations() {
            return None;
        }
        Some(ScramAccount { user: user.to_owned(), credential: credential.clone(), until_ms: None })
    }

    /// The owner of a delegation token, the credential for its HMAC, and its expiry.
    fn token_account(&self, id: &str, hash: ScramHash, now_ms: i64) -> Option<ScramAccount> {
        let (tokens, key) = self.tokens?;
        let token = tokens.get(id).filter(|token| !token.is_expired(now_ms))?;
        Some(ScramAccount {
            user: token.owner_name().to_owned(),
            credential: token_credential(key, id, hash),
            until_ms: Some(token.expires_ms),
        })
    }
}

/// Answers the client's first message of SCRAM with both nonces, the salt and the iterations.
fn scram_challenge(
    first: &ScramClientFirst,
    account: ScramAccount,
    hash: ScramHash,
    server_nonce: &str,
) -> Result<SaslStepResult, RejectedClientLogin> {
    let ScramAccount { user, credential, until_ms } = account;
    if !first.authorization_id.is_empty() && first.authorization_id != first.user {
        return Err(LoginError::OtherAuthorizationId.into_user_failure(&user));
    }

    let nonce = format!("{}{server_nonce}", first.nonce);
    let salt = BASE64_STANDARD.encode(&credential.salt.0);
    let challenge = format!("r={nonce},s={salt},i={}", credential.iterations);

    let auth_message = format!("{},{challenge}", first.bare);
    let verifier = ScramProofVerifier { hash, user, credential, nonce, auth_message, until_ms };
    let next_state = SaslServerState::ScramFinal(Box::new(verifier));
    Ok(SaslStepResult::Challenge(challenge.into_bytes(), next_state))
}

/// Checks the only message of PLAIN: `[identity] NUL user NUL password`.
fn authenticate_plain(
    message: &[u8],
    users: &ScramUsers,
) -> Result<SaslStepResult, RejectedClientLogin> {
    let parts = std::str::from_utf8(message).ok().map(|text| text.split('\0').collect::<Vec<_>>());
    let [authorization_id, user, password] =
        parts.as_deref().and_then(as_three_parts).ok_or(LoginError::MalformedMessage)?;
    if user.is_empty() {
        return Err(LoginError::EmptyUser.into());
    }
    if password.is_empty() {
        return Err(LoginError::EmptyPassword.into());
    }

    let credentials = users.get(user).ok_or(LoginError::UnknownUser)?.iter();
    let mut hashes = credentials
        .filter_map(|(mechanism, credential)| Some((mechanism.scram_hash()?, credential)));
    // One matching credential is enough: their passwords may differ, and each is valid for its own
    // mechanism.
    if !hashes.any(|(hash, credential)| credential.matches_password(hash, password)) {
        return Err(LoginError::WrongPassword.into_user_failure(user));
    }
    if !authorization_id.is_empty() && authorization_id != user {
        return Err(LoginError::OtherAuthorizationId.into_user_failure(user));
    }

    Ok(SaslStepResult::Authenticated {
        user: user.to_owned(),
        final_message: Vec::new(),
        until_ms: None,
        credential_kind: LoginCredentialKind::Own,
    })
}

fn as_three_parts<'a>(parts: &[&'a str]) -> Option<[&'a str; 3]> {
    parts.try_into().ok()
}

/// The client's first message of SCRAM: `n,[a=IDENTITY],n=USER,r=NONCE`.
struct ScramClientFirst {
    authorization_id: String,
    user: String,
    nonce: String,
    /// Whether the name is a delegation token's id.
    is_token: bool,
    /// The message without its header, which ends at the second comma.
    bare: String,
}

impl ScramClientFirst {
    fn parse(message: &[u8]) -> Option<ScramClientFirst> {
        let text = std::str::from_utf8(message).ok()?;
        // Without channel binding, which Kafka's clients do not support.
        let (authorization_id, bare) = text.strip_prefix("n,")?.split_once(',')?;
        let authorization_id = match authorization_id {
            "" => String::new(),
            identity => unescape_name(identity.strip_prefix("a=")?)?,
        };

        let user = unescape_name(scram_field(bare.as_bytes(), "n")?)?;
        let nonce = scram_field(bare.as_bytes(), "r").filter(|nonce| !nonce.is_empty())?.to_owned();
        let is_token = scram_field(bare.as_bytes(), "tokenauth")
            .is_some_and(|is| is.eq_ignore_ascii_case("true"));
        Some(ScramClientFirst { authorization_id, user, nonce, is_token, bare: bare.to_owned() })
    }
}

/// A name without the escapes of RFC 5802, 5.1: `=2C` for a comma, `=3D` for an equals sign.
fn unescape_name(name: &str) -> Option<String> {
    let unescaped = name.replace("=2C", ",").replace("=3D", "=");
    let has_other_escapes = name.replace("=2C", "").replace("=3D", "").contains('=');
    (!has_other_escapes && !unescaped.is_empty()).then_some(unescaped)
}

impl ScramProofVerifier {
    /// Checks the client's final message, and answers it with the broker's own signature.
    fn verify_proof(self, message: &[u8]) -> Result<SaslStepResult, RejectedClientLogin> {
        let invalid = || LoginError::MalformedMessage.into_user_failure(&self.user);
        let text = std::str::from_utf8(message).map_err(|_| invalid())?;
        let (without_proof, proof) = text.rsplit_once(",p=").ok_or_else(invalid)?;
        let proof = BASE64_STANDARD.decode(proof).map_err(|_| invalid())?;

        // Only the end is compared, as in Kafka: librdkafka before 2.6.1 repeats its own nonce
        // before both.
        if !scram_field(without_proof.as_bytes(), "r")
            .is_some_and(|nonce| nonce.ends_with(&self.nonce))
        {
            return Err(invalid());
        }

        let messages = format!("{},{without_proof}", self.auth_message);
        if !self.credential.verify_proof(self.hash, &messages, &proof) {
            return Err(LoginError::WrongPassword.into_user_failure(&self.user));
        }

        let signature = self.credential.server_signature(self.hash, &messages);
        let final_message = format!("v={}", BASE64_STANDARD.encode(signature)).into_bytes();
        let credential_kind = if self.until_ms.is_some() {
            LoginCredentialKind::Delegated
        } else {
            LoginCredentialKind::Own
        };
        Ok(SaslStepResult::Authenticated {
            user: self.user,
            final_message,
            until_ms: self.until_ms,
            credential_kind,
        })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::access::delegation::DelegationToken;
    use std::assert_matches;
    use std::collections::BTreeMap;
    use std::num::NonZeroU32;

    /// `user` with the password `pencil`, salted as in RFC 7677, section 3.
    fn users() -> ScramUsers {
        let salt = BASE64_STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").expect("base64");
        let credential = |mechanism: SaslMechanism| {
            let hash = mechanism.scram_hash().expect("one of SCRAM");
            let salted =
                hash.salted_password("pencil", &salt, NonZeroU32::new(4_096).expect("not zero"));
            (mechanism, ScramCredential::from_salted_password(hash, &salted, &salt, 4_096))
        };
        let credentials =
            [credential(SaslMechanism::ScramSha256), credential(SaslMechanism::ScramSha512)];
        BTreeMap::from([("user".to_owned(), BTreeMap::from(credentials))])
    }

    /// The response to a challenge from a client that knows the password.
    pub(crate) fn client_final_message(
        hash: ScramHash,
        first: &str,
        challenge: &[u8],
        password: &str,
    ) -> String {
        client_final_with_prefix("", hash, first, challenge, password)
    }

    /// The same with additional text before the nonces.
    fn client_final_with_prefix(
        more: &str,
        hash: ScramHash,
        first: &str,
        challenge: &[u8],
        password: &str,
    ) -> String {
        let field = |name| scram_field(challenge, name).expect("a challenge");
        let message = format!("c=biws,r={more}{}", field("r"));
        let messages =
            format!("{first},{},{message}", std::str::from_utf8(challenge).expect("text"));
        let salt = BASE64_STANDARD.decode(field("s")).expect("base64");
        let salted = hash.salted_password(password, &salt, field("i").parse().expect("a number"));
        let client_key = hash.hmac(&salted, b"Client Key");
        let signature = hash.hmac(hash.digest(client_key.as_ref()).as_ref(), messages.as_bytes());
        let proof: Vec<u8> = client_key
            .as_ref()
            .iter()
            .zip(signature.as_ref())
            .map(|(key, sign)| key ^ sign)
            .collect();
        format!("{message},p={}", BASE64_STANDARD.encode(proof))
    }

    fn begin(mechanism: SaslMechanism) -> SaslServerState {
        SaslServerState::new(mechanism).expect("it is spoken")
    }

    const INVALID: &str = "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256";
    const NONCE: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    const PROOF: &str = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";

    fn send_client_first(first: &str) -> Result<(Vec<u8>, SaslServerState), RejectedClientLogin> {
        match begin(SaslMechanism::ScramSha256).handle_message(
            first.as_bytes(),
            &SaslVerificationSources { users: &users(), tokens: None, jwt_validator: None },
            NONCE,
            0,
        )? {
            SaslStepResult::Challenge(challenge, exchange) => Ok((challenge, exchange)),
            SaslStepResult::Authenticated { user, .. } => panic!("{user} has shown nothing yet"),
        }
    }

    #[test]
    fn scram_matches_the_example_of_the_rfc() {
        let (challenge, exchange) =
            send_client_first("n,,n=user,r=rOprNGfwEbeRWgbNEkqO").expect("a user");
        assert_eq!(
            std::str::from_utf8(&challenge),
            Ok(
                "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
            )
        );
        let next = exchange
            .handle_message(
                PROOF.as_bytes(),
                &SaslVerificationSources { users: &users(), tokens: None, jwt_validator: None },
                "",
                0,
            )
            .expect("the right proof");
        let SaslStepResult::Authenticated { user, final_message, .. } = next else {
            panic!("the exchange is complete")
        };
        assert_eq!(
            (user.as_str(), final_message.as_slice()),
            ("user", &b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="[..])
        );
    }

    #[test]
    fn a_client_may_repeat_its_nonce() {
        let (challenge, exchange) = send_client_first("n,,n=user,r=abc").expect("a user");
        let hash = SaslMechanism::ScramSha256.scram_hash().expect("one of SCRAM");
        let message = client_final_with_prefix("abc", hash, "n=user,r=abc", &challenge, "pencil");
        assert!(message.starts_with("c=biws,r=abcabc%"), "{message}");
        let next = exchange.handle_message(
            message.as_bytes(),
            &SaslVerificationSources { users: &users(), tokens: None, jwt_validator: None },
            "",
            0,
        );
        assert_matches!(next, Ok(SaslStepResult::Authenticated { user, .. }) if user == "user");
    }

    #[test]
    fn wrong_proofs_and_other_nonces_are_refused() {
        let (_, exchange) = send_client_first("n,,n=user,r=rOprNGfwEbeRWgbNEkqO").expect("a user");
        for proof in [
            PROOF.replace("p=dH", "p=dI"),
            PROOF.replace("r=r", "r=s"),
            "c=biws".to_owned(),
            String::new(),
        ] {
            let refused = exchange
                .clone()
                .handle_message(
                    proof.as_bytes(),
                    &SaslVerificationSources { users: &users(), tokens: None, jwt_validator: None },
                    "",
                    0,
                )
                .expect_err(&proof);
            assert_eq!(
                login_failure_message(SaslMechanism::ScramSha256, refused.error, false),
                INVALID,
                "{proof}"
            );
        }
    }

    #[test]
    fn unknown_users_get_the_same_error_as_malformed_messages() {
        for first in [
            "n,,n=nobody,r=abc",
            "",
            "y,,n=user,r=abc",
            "n,,n=user,r=",
            "n,,n=a=b,r=abc",
            "n,,n=user,r=abc,tokenauth=true",
        ] {
            let refused = send_client_first(first).expect_err(first);
            assert_eq!(
                login_failure_message(SaslMechanism::ScramSha256, refused.error, false),
                INVALID,
                "{first}"
            );
        }
        assert_eq!(
            send_client_first("n,a=admin,n=user,r=abc").expect_err("another"),
            LoginError::OtherAuthorizationId.into_user_failure("user")
        );
        assert!(send_client_first("n,a=user,n=user,r=abc").is_ok());
        assert_eq!(unescape_name("a=2Cb=3D2C").as_deref(), Some("a,b=2C"));
    }

    #[test]
    fn a_delegation_token_authenticates_its_owner_until_it_expires() {
        let key = DelegationSecretKey::new("secret").expect("a key");
        let token = DelegationToken {
            id: "7c0a".to_owned(),
            owner: "User:app".to_owned(),
            requester: "User:app".to_owned(),
            renewers: Vec::new(),
            issued_ms: 0,
            expires_ms: 1_000,
            max_ms: 2_000,
        };
        let users = users();
        let tokens = BTreeMap::from([(token.id.clone(), token)]);
        let store = SaslVerificationSources {
            users: &users,
            tokens: Some((&tokens, &key)),
            jwt_validator: None,
        };
        let first = |name, now_ms| {
            let message = format!("n,,n={name},r=abc,tokenauth=true");
            begin(SaslMechanism::ScramSha512).handle_message(
                message.as_bytes(),
                &store,
                NONCE,
                now_ms,
            )
        };
        assert!(
            first("7c0a", 1_001).is_err() && first("user", 0).is_err(),
            "expired, and no token"
        );
        let Ok(SaslStepResult::Challenge(challenge, exchange)) = first("7c0a", 1_000) else {
            panic!("it holds")
        };
        let password = BASE64_STANDARD.encode(key.token_hmac("7c0a"));
        let last = client_final_message(
            ScramHash::Sha512,
            "n=7c0a,r=abc,tokenauth=true",
            &challenge,
            &password,
        );
        let step =
            exchange.handle_message(last.as_bytes(), &store, "", 1_000).expect("the right proof");
        let SaslStepResult::Authenticated { user, until_ms, credential_kind, .. } = step else {
            panic!("the exchange is complete")
        };
        assert_eq!(
            (user.as_str(), until_ms, credential_kind),
            ("app", Some(1_000), LoginCredentialKind::Delegated)
        );
    }

    #[test]
    fn plain_checks_the_password_against_the_scram_credential() {
        let evaluate = |said: &str| {
            begin(SaslMechanism::Plain).handle_message(
                said.as_bytes(),
                &SaslVerificationSources { users: &users(), tokens: None, jwt_validator: None },
                "",
                0,
            )
        };
        assert_matches!(
            evaluate("\0user\0pencil"),
            Ok(SaslStepResult::Authenticated { user, final_message, .. })
                if user == "user" && final_message.is_empty()
        );
        assert!(evaluate("user\0user\0pencil").is_ok());
        for (said, failure) in [
            ("\0user\0pen", LoginError::WrongPassword.into_user_failure("user")),
            ("\0nobody\0pencil", LoginError::UnknownUser.into()),
            ("\0\0pencil", LoginError::EmptyUser.into()),
            ("\0user\0", LoginError::EmptyPassword.into()),
            ("admin\0user\0pencil", LoginError::OtherAuthorizationId.into_user_failure("user")),
            ("user", LoginError::MalformedMessage.into()),
            ("a\0b\0c\0d", LoginError::MalformedMessage.into()),
        ] {
            assert_eq!(evaluate(said).expect_err(said), failure, "{said:?}");
        }
        let message = |error| login_failure_message(SaslMechanism::Plain, error, false);
        assert_eq!(message(LoginError::UnknownUser), message(LoginError::WrongPassword));
    }
}
