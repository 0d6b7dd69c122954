//! Tokens for OAUTHBEARER: from a file that another program renews, from a command, from the
//! endpoint of an identity provider, or without a signature for tests.
//!
//! Invariants: a token is replaced after four fifths of its lifetime, so that no login starts with
//! a token that is about to expire. Connections that need a token at the same time share one
//! request. No error contains a token, a secret or the output of the command.
//!
//! Not here: the content of a token, which the brokers check.

use super::http;
use super::token_parser::{self, FetchedOAuthToken};
use base64::Engine as _;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use kafkarium_client::secret::Secret;
use kafkarium_text::{FileSizeLimit, read_utf8_file};
use rustls::pki_types::CertificateDer;
use serde_json::{Map, Value};
use std::fmt;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::sync::Mutex;
use tokio::time::Instant;

/// The timeout of a command, which may ask a service on another continent.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout of an endpoint (`sasl.login.read.timeout.ms` has no default; librdkafka waits 10 s).
const ENDPOINT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a token without an expiry is used.
const DEFAULT_LIFETIME: Duration = Duration::from_mins(1);

/// The endpoint of an identity provider, which issues tokens for a client (`client_credentials` of
/// OAuth 2).
pub struct TokenEndpoint {
    pub url: String,
    /// The client's id there.
    pub client_id: String,
    pub client_secret: Secret,
    /// The scope of the token.
    pub scope: Option<String>,
    /// Whether id and secret are URL-encoded in the header (RFC 6749, 2.3.1). Kafka's clients do
    /// this only with `sasl.oauthbearer.header.urlencode`.
    pub is_url_encoded: bool,
    /// The trusted authorities; `None`: those of the system.
    pub trusted: Option<Vec<CertificateDer<'static>>>,
}

impl fmt::Debug for TokenEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoint").field("client_id", &self.client_id).finish_non_exhaustive()
    }
}

/// The content of a token without a signature (KIP-255). Only brokers without an identity provider
/// accept it.
pub struct UnsecuredJwt {
    /// Its claims, except the times.
    pub claims: Map<String, Value>,
    /// How long it is valid, in seconds.
    pub lifetime_s: u32,
}

impl UnsecuredJwt {
    /// A JWT that is valid from now on.
    fn issue(&self) -> Secret {
        let now_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let mut claims = Value::Object(self.claims.clone());
        claims["iat"] = now_s.into();
        claims["exp"] = (now_s + u64::from(self.lifetime_s)).into();
        let [header, claims] = [r#"{"alg":"none"}"#, &claims.to_string()]
            .map(|part| BASE64_URL_SAFE_NO_PAD.encode(part));
        Secret::from(format!("{header}.{claims}."))
    }
}

/// The source of tokens.
pub enum OAuthTokenSource {
    /// A file that contains one.
    File(PathBuf),
    /// A command that prints one, run by a shell.
    Command(String),
    /// An endpoint that issues one.
    TokenEndpoint(Arc<TokenEndpoint>),
    /// This program writes one without a signature.
    Unsecured(UnsecuredJwt),
}

impl fmt::Debug for OAuthTokenSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OAuthTokenSource::File(path) => f.debug_tuple("File").field(path).finish(),
            // One of its arguments may be a secret.
            OAuthTokenSource::Command(_) => f.write_str("Command"),
            OAuthTokenSource::TokenEndpoint(endpoint) => endpoint.fmt(f),
            OAuthTokenSource::Unsecured(_) => f.write_str("Unsecured"),
        }
    }
}

/// Fetches OAUTHBEARER tokens from a source, and caches each until shortly before it expires.
#[derive(Debug)]
pub struct OAuthTokenProvider {
    source: OAuthTokenSource,
    /// The SASL extensions for brokers, by name.
    pub extensions: Vec<(String, String)>,
    /// Whether they are for Google's managed Kafka, and their account, if it is configured.
    pub google: Option<Option<String>>,
    cached: Mutex<Option<CachedOAuthToken>>,
}

/// A token, and how long it is used.
#[derive(Debug, Clone)]
struct CachedOAuthToken {
    text: Secret,
    refresh_at: Instant,
}

impl OAuthTokenProvider {
    /// Tokens from this source. The first one is fetched later.
    pub fn new(source: OAuthTokenSource, extensions: Vec<(String, String)>) -> OAuthTokenProvider {
        OAuthTokenProvider { source, extensions, google: None, cached: Mutex::new(None) }
    }

    /// A valid token.
    ///
    /// # Errors
    /// Why there is none.
    pub async fn token(&self) -> Result<Secret, String> {
        let mut cached = self.cached.lock().await;
        if let Some(token) = cached.as_ref().filter(|token| Instant::now() < token.refresh_at) {
            return Ok(token.text.clone());
        }

        let output = match &self.source {
            OAuthTokenSource::File(path) => {
                let text = read_utf8_file(path, FileSizeLimit::SETTINGS)
                    .map_err(|error| format!("{}: {error}", path.display()))?;
                // The program that renews the file knows when.
                let token = token_parser::parse_token(&text)
                    .ok_or(format!("{} holds no token", path.display()))?;
                return Ok(self.to_broker_token(token)?.token);
            }
            OAuthTokenSource::Unsecured(token) => return Ok(token.issue()),
            OAuthTokenSource::Command(command) => run_token_command(command).await?,
            OAuthTokenSource::TokenEndpoint(endpoint) => {
                let endpoint = Arc::clone(endpoint);
                let result = tokio::task::spawn_blocking(move || request_token(&endpoint)).await;
                result
                    .map_err(|_| "the request to the token endpoint was interrupted".to_owned())??
            }
        };

        let token = token_parser::parse_token(&output).ok_or_else(|| match &self.source {
            OAuthTokenSource::TokenEndpoint(_) => {
                "the token endpoint's answer holds no token".to_owned()
            }
            _ => "the token command printed no token".to_owned(),
        })?;
        let FetchedOAuthToken { token: text, lifetime, .. } = self.to_broker_token(token)?;
        let refresh_at =
            Instant::now() + lifetime.map_or(DEFAULT_LIFETIME, |lifetime| lifetime.mul_f64(0.8));
        *cached = Some(CachedOAuthToken { text: text.clone(), refresh_at });
        Ok(text)
    }

    /// A token in the form that the cluster accepts.
    fn to_broker_token(&self, token: FetchedOAuthToken) -> Result<FetchedOAuthToken, String> {
        match &self.google {
            Some(account) => token.into_google_jwt(account.as_deref()),
            None => Ok(token),
        }
    }

    /// Discards the current token, so that the next login gets another one.
    pub async fn invalidate(&self) {
        *self.cached.lock().await = None;
    }
}

async fn run_token_command(command: &str) -> Result<String, String> {
    let mut shell = tokio::process::Command::new("sh");
    shell
        .args(["-c", command])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .kill_on_drop(true);

    let output = match tokio::time::timeout(COMMAND_TIMEOUT, shell.output()).await {
        Ok(output) => {
            output.map_err(|error| format!("the command for the token did not start: {error}"))?
        }
        Err(_) => {
            return Err(format!(
                "the command for the token took more than {} s",
                COMMAND_TIMEOUT.as_secs()
            ));
        }
    };

    if !output.status.success() {
        return Err(format!(
            "the command for the token failed ({}): run it by hand to see why",
            output.status
        ));
    }
    String::from_utf8(output.stdout)
        .map_err(|_| "the command for the token printed no text".to_owned())
}

/// Requests a token, as Kafka's clients do (KIP-768): the client's id and secret in the header, the
/// rest as a form.
fn request_token(endpoint: &TokenEndpoint) -> Result<String, String> {
    let agent = http::build_agent(&endpoint.url, endpoint.trusted.as_deref(), ENDPOINT_TIMEOUT)?;
    let encode =
        |text: &str| if endpoint.is_url_encoded { form_encode(text) } else { text.to_owned() };
    let account = [encode(&endpoint.client_id), encode(endpoint.client_secret.reveal())].join(":");
    let account = BASE64_STANDARD.encode(account);
    let mut form = vec![("grant_type", "client_credentials")];
    form.extend(endpoint.scope.as_deref().map(|scope| ("scope", scope)));

    let response = agent
        .post(&endpoint.url)
        .header("Authorization", format!("Basic {account}"))
        .header("Accept", "application/json")
        .send_form(form);
    let failed = |error| format!("the token endpoint: {}", http::describe_error(&agent, &error));
    let mut response = response.map_err(failed)?;
    let text = response.body_mut().read_to_string().map_err(failed)?;
    if response.status().is_success() {
        return Ok(text);
    }

    // The error code (RFC 6749, 5.2); any other part of the response may repeat a secret.
    let output: Option<Value> = serde_json::from_str(&text).ok();
    let output = output
        .as_ref()
        .and_then(|output| output["error"].as_str())
        .map(|error| format!(": {error}"));
    Err(format!(
        "the token endpoint refuses ({}){}",
        response.status().as_u16(),
        output.unwrap_or_default()
    ))
}

/// Text in the encoding of forms (`application/x-www-form-urlencoded`).
fn form_encode(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_encoded_as_in_a_form() {
        assert_eq!(form_encode("shop:a b/ü*"), "shop%3Aa+b%2F%C3%BC*");
    }

    #[tokio::test]
    async fn a_command_runs_once_while_its_token_is_valid() {
        let folder = tempfile::tempdir().expect("a folder");
        let runs = folder.path().join("runs");
        let command = format!("echo run >> {}; echo token", runs.display());
        let tokens = OAuthTokenProvider::new(OAuthTokenSource::Command(command), Vec::new());
        for _ in 0..3 {
            assert_eq!(tokens.token().await.expect("a token").reveal(), "token");
        }
        assert_eq!(std::fs::read_to_string(&runs).expect("it ran"), "run\n");
        tokens.invalidate().await;
        tokens.token().await.expect("a token");
        assert_eq!(std::fs::read_to_string(&runs).expect("it ran"), "run\nrun\n");
    }

    #[tokio::test]
    async fn what_a_command_prints_is_in_no_error() {
        let tokens = OAuthTokenProvider::new(
            OAuthTokenSource::Command("echo hunter2; echo hunter2 >&2; exit 3".to_owned()),
            Vec::new(),
        );
        let error = tokens.token().await.expect_err("it failed");
        assert!(error.contains("exit status: 3") && !error.contains("hunter2"), "{error}");
        assert!(!format!("{tokens:?}").contains("hunter2"), "{tokens:?}");
    }
}
