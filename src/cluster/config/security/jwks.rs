//! The public keys of an identity provider, for the signed tokens of OAUTHBEARER
//! (`sasl.oauthbearer.jwks.endpoint.url`).
//!
//! Not here: checking a token (`engine/access/jwt.rs`).

use kafkarium_base::config::ClusterConfig;
use kafkarium_engine::access::jwt::{ExpectedJwtClaims, JwtValidator};
use kafkarium_net::http;
use kafkarium_text::{FileSizeLimit, read_utf8_file};
use std::path::Path;
use std::time::Duration;

/// The setting with the URL of the keys.
pub const JWKS_URL_KEY: &str = "sasl.oauthbearer.jwks.endpoint.url";
/// The provider answers within this time.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// Kafka's default for `sasl.oauthbearer.clock.skew.seconds`.
const CLOCK_SKEW_S: i64 = 30;
/// The largest key set from a server, in bytes.
const SIZE_MAX: u64 = 1 << 20;

/// Reads the keys, if a setting says where they are.
///
/// # Errors
/// If they cannot be read.
pub fn load_validator(config: &ClusterConfig) -> Result<Option<JwtValidator>, String> {
    let setting = |name: &str| config.properties.get(name).filter(|value| !value.is_empty());
    let Some(url) = setting(JWKS_URL_KEY) else { return Ok(None) };

    let text = match url.strip_prefix("file:") {
        Some(path) => {
            let path = path.strip_prefix("//").unwrap_or(path);
            read_utf8_file(Path::new(path), FileSizeLimit::SETTINGS)
                .map_err(|error| format!("{path}: {error}"))?
        }
        None => fetch_key_set(url)?,
    };

    let audiences =
        setting("sasl.oauthbearer.expected.audience").map(String::as_str).unwrap_or_default();
    let clock_skew_s =
        setting("sasl.oauthbearer.clock.skew.seconds").and_then(|seconds| seconds.parse().ok());
    let expected = ExpectedJwtClaims {
        issuer: setting("sasl.oauthbearer.expected.issuer").cloned(),
        audiences: audiences
            .split(',')
            .map(str::trim)
            .filter(|name| !name.is_empty())
            .map(str::to_owned)
            .collect(),
        subject: setting("sasl.oauthbearer.sub.claim.name").cloned(),
        clock_skew_ms: clock_skew_s.unwrap_or(CLOCK_SKEW_S) * 1_000,
    };

    JwtValidator::from_jwks(&text, expected).map(Some).map_err(|reason| format!("{url}: {reason}"))
}

fn fetch_key_set(url: &str) -> Result<String, String> {
    if !url.starts_with("http://") && !url.starts_with("https://") {
        return Err(format!("{url} begins with none of https://, http:// and file:"));
    }

    let agent = http::build_agent(url, None, FETCH_TIMEOUT)?;
    let failed = |error: ureq::Error| format!("{url}: {}", http::describe_error(&agent, &error));
    let mut response = agent.get(url).call().map_err(failed)?;
    if !response.status().is_success() {
        return Err(format!("{url} answers with {}", response.status()));
    }
    response.body_mut().with_config().limit(SIZE_MAX).read_to_string().map_err(failed)
}
