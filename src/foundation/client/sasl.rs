//! The client's side of SASL, as a state machine: messages of the server go in, messages for the
//! server come out.
//!
//! | mechanism | source |
//! |---|---|
//! | PLAIN | RFC 4616 |
//! | SCRAM-SHA-256, SCRAM-SHA-512 | RFC 5802, RFC 7677; like Kafka's clients without SASLprep |
//! | OAUTHBEARER | RFC 7628, with Kafka's extensions (KIP-342) |
//!
//! Invariants: with SCRAM the client refuses a server that does not prove that it knows the
//! password. No error and no debug output contains a secret.
//!
//! Not here: Kafka's requests (`login`), the source of passwords and tokens, and randomness: the
//! caller provides the nonce.

use super::secret::Secret;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
pub use kafkarium_protocol::sasl::SaslMechanism;
use kafkarium_protocol::sasl::{ITERATIONS_MIN, ScramHash, scram_field as field};
use ring::hmac;
use std::fmt;
use std::num::NonZeroU32;

/// The iteration limit: Kafka's brokers store at most 16,384, and a server must not keep a client
/// busy for minutes.
const ITERATIONS_MAX: u32 = 1_000_000;

/// What a client authenticates with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SaslCredentials {
    /// A user name and its password.
    Password {
        /// The user name.
        user: String,
        password: Secret,
        /// Whether they are a delegation token's id and HMAC (KIP-48).
        is_delegation_token: bool,
    },
    /// An OAuth token, usually a JWT.
    Token {
        token: Secret,
        /// Additional fields by name: some services need a cluster or an identity pool.
        extensions: Vec<(String, String)>,
    },
}

/// Why authentication failed, without secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SaslError {
    /// The mechanism needs another type of credentials.
    WrongCredentials(SaslMechanism),
    /// The server's message does not fit the mechanism's state; with a description.
    UnexpectedMessage(&'static str),
    /// The server refuses, with the mechanism's error.
    Rejected(String),
    /// The server accepts the login but does not know the password, so it is not the right one.
    InvalidServerProof,
}

impl fmt::Display for SaslError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SaslError::WrongCredentials(SaslMechanism::OauthBearer) => {
                f.write_str("OAUTHBEARER needs a token")
            }
            SaslError::WrongCredentials(mechanism) => {
                write!(f, "{mechanism} needs a name and a password")
            }
            SaslError::UnexpectedMessage(what) => {
                write!(f, "the broker's response is invalid for the mechanism: {what}")
            }
            SaslError::Rejected(reason) => f.write_str(reason),
            SaslError::InvalidServerProof => f.write_str(
                "the broker did not prove that it knows the password: it may be an impostor",
            ),
        }
    }
}

enum SaslClientState {
    /// The exchange is complete: an empty response means success.
    PasswordSent,
    /// A token was sent: an empty response means success, and a refusal has a reason first.
    TokenSent,
    /// The server's reason for refusing the token; its error follows.
    TokenRejected(String),
    /// The first message of SCRAM was sent.
    ScramFirstSent {
        hash: ScramHash,
        password: Secret,
        nonce: String,
        first_bare: String,
    },
    /// The client's proof was sent: the server's proof has to follow.
    ProofSent {
        server: hmac::Key,
        messages: String,
    },
    Done,
}

pub struct SaslClient {
    first_message: Vec<u8>,
    state: SaslClientState,
}

impl fmt::Debug for SaslClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The first message can contain the password.
        f.debug_struct("Exchange").finish_non_exhaustive()
    }
}

impl SaslClient {
    /// Starts an exchange. `nonce` has to be unpredictable, printable, without commas, and new each
    /// time.
    ///
    /// # Errors
    /// If the mechanism needs another type of credentials.
    pub fn new(
        mechanism: SaslMechanism,
        credentials: &SaslCredentials,
        nonce: &str,
    ) -> Result<SaslClient, SaslError> {
        let (first_message, state) = match (mechanism, credentials) {
            (SaslMechanism::Plain, SaslCredentials::Password { user, password, .. }) => (
                format!("\0{user}\0{}", password.reveal()).into_bytes(),
                SaslClientState::PasswordSent,
            ),
            (SaslMechanism::OauthBearer, SaslCredentials::Token { token, extensions }) => {
                let extensions =
                    extensions.iter().map(|(name, value)| format!("\u{1}{name}={value}"));
                let extensions = extensions.collect::<String>();
                let first_message =
                    format!("n,,\u{1}auth=Bearer {}{extensions}\u{1}\u{1}", token.reveal());
                (first_message.into_bytes(), SaslClientState::TokenSent)
            }
            (_, SaslCredentials::Password { user, password, is_delegation_token }) => {
                let hash = mechanism.scram_hash().ok_or(SaslError::WrongCredentials(mechanism))?;
                let user = user.replace('=', "=3D").replace(',', "=2C");
                let extension = if *is_delegation_token { ",tokenauth=true" } else { "" };
                let first_bare = format!("n={user},r={nonce}{extension}");
                let first_message = format!("n,,{first_bare}").into_bytes();
                (
                    first_message,
                    SaslClientState::ScramFirstSent {
                        hash,
                        password: password.clone(),
                        nonce: nonce.to_owned(),
                        first_bare,
                    },
                )
            }
            (_, SaslCredentials::Token { .. }) => {
                return Err(SaslError::WrongCredentials(mechanism));
            }
        };

        Ok(SaslClient { first_message, state })
    }

    pub fn first_message(&self) -> &[u8] {
        &self.first_message
    }

    /// Handles a message from the server. Returns the next message; `None` if the authentication
    /// has succeeded.
    ///
    /// # Errors
    /// Why the authentication failed.
    pub(crate) fn evaluate_challenge(
        &mut self,
        challenge: &[u8],
    ) -> Result<Option<Vec<u8>>, SaslError> {
        match std::mem::replace(&mut self.state, SaslClientState::Done) {
            SaslClientState::PasswordSent | SaslClientState::TokenSent if challenge.is_empty() => {
                Ok(None)
            }
            SaslClientState::TokenSent => {
                // RFC 7628, 3.2.3: the client answers the reason with one byte, and then gets the
                // refusal.
                self.state =
                    SaslClientState::TokenRejected(String::from_utf8_lossy(challenge).into_owned());
                Ok(Some(vec![1]))
            }
            SaslClientState::TokenRejected(reason) => Err(SaslError::Rejected(reason)),
            SaslClientState::ScramFirstSent { hash, password, nonce, first_bare } => {
                let (last, state) =
                    scram_client_final(hash, &password, &nonce, &first_bare, challenge)?;
                self.state = state;
                Ok(Some(last))
            }
            SaslClientState::ProofSent { server, messages } => {
                if let Some(reason) = field(challenge, "e") {
                    return Err(SaslError::Rejected(reason.to_owned()));
                }

                let signature =
                    field(challenge, "v").and_then(|text| BASE64_STANDARD.decode(text).ok());
                let signature =
                    signature.ok_or(SaslError::UnexpectedMessage("it lacks its proof"))?;
                hmac::verify(&server, messages.as_bytes(), &signature)
                    .map_err(|_| SaslError::InvalidServerProof)?;
                Ok(None)
            }
            SaslClientState::PasswordSent | SaslClientState::Done => {
                Err(SaslError::UnexpectedMessage("the exchange has already ended"))
            }
        }
    }

    /// The server's reason for a refusal, if it was sent before that.
    pub(crate) fn rejection_reason(&self) -> Option<&str> {
        if let SaslClientState::TokenRejected(reason) = &self.state { Some(reason) } else { None }
    }
}

/// The client's last message of SCRAM, and the state after it.
fn scram_client_final(
    hash: ScramHash,
    password: &Secret,
    nonce: &str,
    first_bare: &str,
    challenge: &[u8],
) -> Result<(Vec<u8>, SaslClientState), SaslError> {
    if let Some(reason) = field(challenge, "e") {
        return Err(SaslError::Rejected(reason.to_owned()));
    }

    let combined_nonce = field(challenge, "r").filter(|combined_nonce| {
        combined_nonce.len() > nonce.len() && combined_nonce.starts_with(nonce)
    });
    let combined_nonce = combined_nonce
        .ok_or(SaslError::UnexpectedMessage("its nonce does not begin with the client's"))?;
    let salt = field(challenge, "s").and_then(|text| BASE64_STANDARD.decode(text).ok());
    let salt = salt.ok_or(SaslError::UnexpectedMessage("it has no salt"))?;
    let iterations = field(challenge, "i").and_then(|text| text.parse::<u32>().ok());
    let iterations = iterations.filter(|rounds| (ITERATIONS_MIN..=ITERATIONS_MAX).contains(rounds));
    let iterations = iterations.and_then(NonZeroU32::new);
    let iterations = iterations.ok_or(SaslError::UnexpectedMessage(
        "its number of iterations is not from 4096 to 1000000",
    ))?;

    let salted = hash.salted_password(password.reveal(), &salt, iterations);
    // `biws` is the header `n,,` of the first message.
    let without_proof = format!("c=biws,r={combined_nonce}");
    let challenge = std::str::from_utf8(challenge)
        .map_err(|_| SaslError::UnexpectedMessage("it is not text"))?;
    let messages = format!("{first_bare},{challenge},{without_proof}");

    let client_key = hash.hmac(&salted, b"Client Key");
    let stored_key = hash.digest(client_key.as_ref());
    let signature = hash.hmac(stored_key.as_ref(), messages.as_bytes());
    let proof: Vec<u8> =
        client_key.as_ref().iter().zip(signature.as_ref()).map(|(key, sign)| key ^ sign).collect();
    let last = format!("{without_proof},p={}", BASE64_STANDARD.encode(proof)).into_bytes();
    let server = hash.hmac_key(hash.hmac(&salted, b"Server Key").as_ref());
    Ok((last, SaslClientState::ProofSent { server, messages }))
}

/// A user's password, new or changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewScramCredential {
    pub user: String,
    /// How the user logs in: `SCRAM-SHA-256` or `SCRAM-SHA-512`.
    pub mechanism: SaslMechanism,
    pub password: Secret,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn password(user: &str, password: &str) -> SaslCredentials {
        SaslCredentials::Password {
            user: user.to_owned(),
            password: password.into(),
            is_delegation_token: false,
        }
    }

    fn text(bytes: &[u8]) -> &str {
        std::str::from_utf8(bytes).expect("text")
    }

    /// The exchange of RFC 7677, section 3.
    const NONCE: &str = "rOprNGfwEbeRWgbNEkqO";
    const CHALLENGE: &str =
        "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";

    fn scram() -> SaslClient {
        SaslClient::new(SaslMechanism::ScramSha256, &password("user", "pencil"), NONCE)
            .expect("the right credentials")
    }

    #[test]
    fn scram_messages_match_the_rfc() {
        let mut exchange = scram();
        assert_eq!(text(exchange.first_message()), format!("n,,n=user,r={NONCE}"));
        let last = exchange
            .evaluate_challenge(CHALLENGE.as_bytes())
            .expect("a challenge")
            .expect("a proof");
        assert_eq!(
            text(&last),
            "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
        );
        assert_eq!(
            exchange.evaluate_challenge(b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="),
            Ok(None)
        );
    }

    #[test]
    fn a_server_that_does_not_know_the_password_is_refused() {
        let mut exchange = scram();
        exchange.evaluate_challenge(CHALLENGE.as_bytes()).expect("a challenge");
        let other = format!("v={}", BASE64_STANDARD.encode([7; 32]));
        assert_eq!(
            exchange.evaluate_challenge(other.as_bytes()),
            Err(SaslError::InvalidServerProof)
        );
        let mut exchange = scram();
        exchange.evaluate_challenge(CHALLENGE.as_bytes()).expect("a challenge");
        assert_eq!(
            exchange.evaluate_challenge(b""),
            Err(SaslError::UnexpectedMessage("it lacks its proof"))
        );
    }

    #[test]
    fn challenges_that_weaken_the_proof_are_refused() {
        for (challenge, reason) in [
            (CHALLENGE.replace("i=4096", "i=1"), "iterations"),
            (CHALLENGE.replace("i=4096", "i=4000000000"), "iterations"),
            (CHALLENGE.replace(NONCE, "other"), "nonce"),
            (CHALLENGE.replace("s=", "t="), "salt"),
            (format!("r={NONCE},s=AAAA,i=4096"), "nonce"),
            ("e=unknown-user".to_owned(), "unknown-user"),
        ] {
            let refused = scram().evaluate_challenge(challenge.as_bytes()).expect_err(&challenge);
            assert!(refused.to_string().contains(reason), "{challenge}: {refused}");
        }
    }

    #[test]
    fn names_are_escaped_and_delegation_tokens_are_marked() {
        let exchange = SaslClient::new(SaslMechanism::ScramSha512, &password("a=b,c", "x"), "n")
            .expect("fits");
        assert_eq!(text(exchange.first_message()), "n,,n=a=3Db=2Cc,r=n");
        let token = SaslCredentials::Password {
            user: "id".to_owned(),
            password: "hmac".into(),
            is_delegation_token: true,
        };
        let exchange = SaslClient::new(SaslMechanism::ScramSha512, &token, "n").expect("fits");
        assert_eq!(text(exchange.first_message()), "n,,n=id,r=n,tokenauth=true");
    }

    #[test]
    fn plain_sends_the_password_and_debug_output_hides_it() {
        let mut exchange =
            SaslClient::new(SaslMechanism::Plain, &password("ada", "hunter2"), "").expect("fits");
        assert_eq!(exchange.first_message(), b"\0ada\0hunter2");
        assert!(!format!("{exchange:?} {:?}", password("ada", "hunter2")).contains("hunter2"));
        assert_eq!(exchange.evaluate_challenge(b""), Ok(None));
    }

    #[test]
    fn a_token_is_refused_with_the_servers_reason() {
        let extensions = vec![("logicalCluster".to_owned(), "lkc-1".to_owned())];
        let token = SaslCredentials::Token { token: "abc".into(), extensions };
        let mut exchange = SaslClient::new(SaslMechanism::OauthBearer, &token, "").expect("fits");
        assert_eq!(
            exchange.first_message(),
            b"n,,\x01auth=Bearer abc\x01logicalCluster=lkc-1\x01\x01"
        );
        assert_eq!(
            exchange.evaluate_challenge(br#"{"status":"invalid_token"}"#),
            Ok(Some(vec![1]))
        );
        assert_eq!(exchange.rejection_reason(), Some(r#"{"status":"invalid_token"}"#));
        let unfit =
            SaslClient::new(SaslMechanism::ScramSha256, &token, "").expect_err("no password");
        assert_eq!(unfit.to_string(), "SCRAM-SHA-256 needs a name and a password");
    }
}
