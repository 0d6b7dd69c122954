//! Finds the token in the output of a file, a command or an endpoint, and converts Google's tokens
//! for its managed Kafka.
//!
//! Not here: the source of a token and its lifetime (`token`).

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use jiff::Timestamp;
use kafkarium_client::secret::Secret;
use serde_json::{Value, json};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The default lifetime of Google's access tokens.
const GOOGLE_TOKEN_LIFETIME: Duration = Duration::from_hours(1);

/// A token, with what the output contains about it.
#[derive(Debug, Clone)]
pub(super) struct FetchedOAuthToken {
    /// The form that the broker gets.
    pub(super) token: Secret,
    /// Its remaining lifetime, if that is known.
    pub(super) lifetime: Option<Duration>,
    /// Its account, if the output names one.
    account: Option<String>,
}

/// The token in an output: the token itself, the JSON of endpoints and of the large clouds' tools,
/// or the pair that AWS' `aws_msk_get_auth_token` prints.
pub(super) fn parse_token(output: &str) -> Option<FetchedOAuthToken> {
    let output = output.trim();
    let (token, lifetime, account) = if output.starts_with('{') {
        parse_json_token(&serde_json::from_str(output).ok()?)?
    } else if let Some((token, ends_ms)) = parse_aws_token(output) {
        (token.to_owned(), Some(time_until(Duration::from_millis(ends_ms))), None)
    } else {
        (output.to_owned(), None, None)
    };
    let is_token = !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic());
    let lifetime = lifetime.or_else(|| jwt_lifetime(&token));
    is_token.then(|| FetchedOAuthToken { token: Secret::from(token), lifetime, account })
}

fn parse_json_token(document: &Value) -> Option<(String, Option<Duration>, Option<String>)> {
    // `gcloud config config-helper --format=json` prints the token among other things.
    let credential = document.get("credential").unwrap_or(document);
    let token = ["access_token", "accessToken", "token"]
        .into_iter()
        .find_map(|name| credential[name].as_str())?;
    let seconds = &credential["expires_in"];
    // Google's own server for it (`kafka_gcp_credentials_server.py`) has fractions.
    let seconds = seconds.as_f64().or_else(|| seconds.as_str()?.parse().ok());
    let ends = credential["token_expiry"].as_str().and_then(|ends| ends.parse::<Timestamp>().ok());
    let ends = ends.and_then(|ends| u64::try_from(ends.as_second()).ok());
    let lifetime = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let lifetime = lifetime.or_else(|| ends.map(|ends| time_until(Duration::from_secs(ends))));
    let account = document["configuration"]["properties"]["core"]["account"].as_str();
    Some((token.to_owned(), lifetime, account.map(str::to_owned)))
}

/// `('TOKEN', MS)`: the token and its expiry, in milliseconds since 1970. The tool prints Python's
/// notation of a pair.
fn parse_aws_token(output: &str) -> Option<(&str, u64)> {
    let (token, ends_ms) = output.strip_prefix("('")?.strip_suffix(')')?.split_once("', ")?;
    Some((token, ends_ms.parse().ok()?))
}

fn unix_now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// The time until a moment, given since 1970.
fn time_until(ends: Duration) -> Duration {
    ends.saturating_sub(unix_now())
}

/// The remaining lifetime of a JWT, by its claim `exp`.
fn jwt_lifetime(token: &str) -> Option<Duration> {
    let claims = BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    let claims: Value = serde_json::from_slice(&claims).ok()?;
    Some(time_until(Duration::try_from_secs_f64(claims["exp"].as_f64()?).ok()?))
}

fn is_jwt(token: &str) -> bool {
    let header =
        token.split_once('.').and_then(|(header, _)| BASE64_URL_SAFE_NO_PAD.decode(header).ok());
    header.is_some_and(|header| {
        serde_json::from_slice::<Value>(&header).is_ok_and(|header| header.is_object())
    })
}

impl FetchedOAuthToken {
    /// The same for Google's managed Kafka, which requires an access token as the signature of a
    /// JWT that names the account (`GcpLoginCallbackHandler` of googleapis/managedkafka). `account`
    /// is used if the output names none.
    ///
    /// # Errors
    /// If no account is known.
    pub(super) fn into_google_jwt(
        self,
        account: Option<&str>,
    ) -> Result<FetchedOAuthToken, String> {
        if is_jwt(self.token.reveal()) {
            return Ok(self);
        }
        let account = self.account.as_deref().or(account).ok_or(
            "Google's Kafka needs the account of the token: set sasl.username to the account, or \
             let the command be `gcloud config config-helper --format=json`",
        )?;
        let issued = unix_now();
        let ends = issued + self.lifetime.unwrap_or(GOOGLE_TOKEN_LIFETIME);
        let header = json!({ "typ": "JWT", "alg": "GOOG_OAUTH2_TOKEN" });
        let claims = json!({ "exp": ends.as_secs(), "iat": issued.as_secs(), "scope": "kafka", "sub": account });
        let parts = [header.to_string(), claims.to_string(), self.token.reveal().to_owned()];
        let token = parts.map(|part| BASE64_URL_SAFE_NO_PAD.encode(part)).join(".");
        Ok(FetchedOAuthToken { token: Secret::from(token), ..self })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn jwt(claims: &str) -> String {
        format!(
            "{}.{}.c2ln",
            BASE64_URL_SAFE_NO_PAD.encode("{}"),
            BASE64_URL_SAFE_NO_PAD.encode(claims)
        )
    }

    fn is_approximately(lifetime: Option<Duration>, seconds: u64) -> bool {
        lifetime.is_some_and(|lifetime| {
            lifetime <= Duration::from_secs(seconds)
                && lifetime + Duration::from_mins(1) > Duration::from_secs(seconds)
        })
    }

    #[test]
    fn a_token_is_found_in_the_output_of_tools_and_endpoints() {
        let text = |output: &str| {
            parse_token(output).map(|output| (output.token.reveal().to_owned(), output.lifetime))
        };
        assert_eq!(text(" abc\r\n"), Some(("abc".to_owned(), None)));
        for hour in ["3600", "\"3600\"", "3600.0"] {
            let output = format!(r#"{{"access_token":"abc","expires_in":{hour}}}"#);
            assert_eq!(
                text(&output),
                Some(("abc".to_owned(), Some(Duration::from_hours(1)))),
                "{hour}"
            );
        }
        assert_eq!(
            text(r#"{"accessToken":"abc","expiresOn":"2026-12-20"}"#),
            Some(("abc".to_owned(), None))
        );
        for none in
            ["", "{}", r#"{"error":"no"}"#, "Please log in first", "('', 1)", "('abc', soon)"]
        {
            assert_eq!(text(none), None, "{none}");
        }
    }

    #[test]
    fn the_tools_of_aws_and_google_print_more_than_a_token() {
        let ends = unix_now() + Duration::from_mins(15);
        let aws = parse_token(&format!("('aHR0cHM6Ly9rYWZrYQ', {})\n", ends.as_millis()))
            .expect("a token");
        assert!(
            aws.token.reveal() == "aHR0cHM6Ly9rYWZrYQ" && is_approximately(aws.lifetime, 900),
            "{:?}",
            aws.lifetime
        );
        let ends = Timestamp::from_second(i64::try_from(ends.as_secs()).expect("small"))
            .expect("a moment");
        let google = json!({
            "configuration": { "active_configuration": "default", "properties": { "core": { "account": "me@example.org" } } },
            "credential": { "access_token": "ya29.a0", "id_token": "e30", "token_expiry": ends.to_string() },
        });
        let google = parse_token(&google.to_string()).expect("a token");
        assert!(
            google.token.reveal() == "ya29.a0" && is_approximately(google.lifetime, 900),
            "{:?}",
            google.lifetime
        );
        let wrapped = google.into_google_jwt(None).expect("an account is given");
        let parts: Vec<Vec<u8>> = wrapped
            .token
            .reveal()
            .split('.')
            .map(|part| BASE64_URL_SAFE_NO_PAD.decode(part).expect("text"))
            .collect();
        let claims: Value = serde_json::from_slice(&parts[1]).expect("JSON");
        assert_eq!(
            (claims["sub"].as_str(), &parts[2][..]),
            (Some("me@example.org"), &b"ya29.a0"[..])
        );
        assert!(String::from_utf8_lossy(&parts[0]).contains("GOOG_OAUTH2_TOKEN"));
        assert_eq!(
            wrapped.clone().into_google_jwt(None).expect("it is one").token.reveal(),
            wrapped.token.reveal()
        );
    }

    #[test]
    fn a_token_of_google_alone_needs_an_account() {
        let plain = || parse_token("ya29.a0.b1").expect("a token");
        assert!(plain().into_google_jwt(None).expect_err("whose is it?").contains("sasl.username"));
        assert!(is_approximately(
            parse_token(plain().into_google_jwt(Some("me")).expect("told").token.reveal())
                .and_then(|it| it.lifetime),
            3_600
        ));
    }

    #[test]
    fn a_jwt_contains_its_lifetime() {
        assert!(is_approximately(
            jwt_lifetime(&jwt(&format!(r#"{{"exp":{}}}"#, unix_now().as_secs() + 1_000))),
            1_000
        ));
        assert_eq!(jwt_lifetime(&jwt(r#"{"exp":1}"#)), Some(Duration::ZERO));
        assert_eq!(jwt_lifetime("abc"), None);
    }
}
