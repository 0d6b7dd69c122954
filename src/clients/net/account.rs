//! The credentials for logins. A login can expire, so each login requests valid credentials.
//!
//! Not here: the exchange with the broker (`client/login.rs`) and the source of tokens
//! (`token.rs`).

use super::token::OAuthTokenProvider;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use kafkarium_client::sasl::{SaslCredentials, SaslMechanism};
use kafkarium_client::secret::Secret;
use parking_lot::Mutex;
use ring::rand::{SecureRandom, SystemRandom};

/// The source of the credentials for a login.
#[derive(Debug)]
pub enum SaslCredentialSource {
    /// A name and its password.
    Password {
        /// The name.
        user: String,
        password: Secret,
        /// Whether they are a delegation token's id and HMAC.
        is_delegation_token: bool,
    },
    /// Tokens that another program issues.
    Tokens(OAuthTokenProvider),
}

/// A refused password is sent at most this often in a row: at many clusters more would lock the
/// account.
const LOGIN_FAILURES_MAX: u32 = 3;

/// A SASL mechanism with its credentials and the count of consecutive failed logins.
#[derive(Debug)]
pub struct SaslAccount {
    /// How we log in.
    pub mechanism: SaslMechanism,
    /// The credentials.
    pub source: SaslCredentialSource,
    /// How often in a row the password was refused, on any connection, and why.
    login_failures: Mutex<(u32, String)>,
}

impl SaslAccount {
    /// An account that no broker has refused yet.
    pub fn new(mechanism: SaslMechanism, source: SaslCredentialSource) -> SaslAccount {
        SaslAccount { mechanism, source, login_failures: Mutex::default() }
    }

    /// Whether it logs in with tokens, whose principal can change.
    pub(crate) fn uses_tokens(&self) -> bool {
        matches!(self.source, SaslCredentialSource::Tokens(_))
    }

    /// Why there is no further attempt to log in; `None`: one is allowed.
    pub(crate) fn lockout_reason(&self) -> Option<String> {
        let login_failures = self.login_failures.lock();
        let (count, reason) = &*login_failures;
        let is_over = *count >= LOGIN_FAILURES_MAX;
        is_over.then(|| {
            format!(
                "{reason}. No further attempt is made after {count}, because accounts get locked"
            )
        })
    }

    /// The credentials for a new login.
    ///
    /// # Errors
    /// Why there is no token.
    pub async fn credentials(&self) -> Result<SaslCredentials, String> {
        Ok(match &self.source {
            SaslCredentialSource::Password { user, password, is_delegation_token } => {
                SaslCredentials::Password {
                    user: user.clone(),
                    password: password.clone(),
                    is_delegation_token: *is_delegation_token,
                }
            }
            SaslCredentialSource::Tokens(tokens) => SaslCredentials::Token {
                token: tokens.token().await?,
                extensions: tokens.extensions.clone(),
            },
        })
    }

    /// The broker refused the credentials, for this reason: the next login does not use the same
    /// token again.
    pub(crate) async fn on_login_failure(&self, reason: &str) {
        match &self.source {
            SaslCredentialSource::Tokens(tokens) => tokens.invalidate().await,
            SaslCredentialSource::Password { .. } => {
                let mut login_failures = self.login_failures.lock();
                *login_failures = (login_failures.0 + 1, reason.to_owned());
            }
        }
    }

    /// The broker accepted the login.
    pub(crate) fn on_login_success(&self) {
        *self.login_failures.lock() = (0, String::new());
    }

    /// The account in messages to people.
    pub(crate) fn display_name(&self) -> String {
        match &self.source {
            SaslCredentialSource::Password { user, .. } => format!("{user}, by {}", self.mechanism),
            SaslCredentialSource::Tokens(_) => {
                format!("the user of the token, by {}", self.mechanism)
            }
        }
    }
}

/// An unpredictable text for one exchange.
pub(crate) fn random_nonce() -> String {
    let mut bytes = [0; 24];
    SystemRandom::new().fill(&mut bytes).expect("the system has randomness");
    BASE64_STANDARD.encode(bytes)
}
