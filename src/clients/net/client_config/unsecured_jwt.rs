//! The settings for an OAUTHBEARER token without a signature: Java's `unsecuredLogin…` options of
//! `sasl.jaas.config` (`OAuthBearerUnsecuredLoginCallbackHandler`), and librdkafka's
//! `sasl.oauthbearer.config`.

use super::jaas::JaasConfig;
use crate::token::{OAuthTokenProvider, OAuthTokenSource, UnsecuredJwt};
use serde_json::{Map, Value, json};

/// The default lifetime of a token in both clients, in seconds.
const LIFETIME_S: u32 = 3_600;
/// The prefix of Java's options.
const PREFIX: &str = "unsecuredLogin";

/// Whether a Java login asks for such a token.
pub(crate) fn is_requested(jaas: &JaasConfig) -> bool {
    jaas.options.keys().any(|name| name.starts_with(PREFIX))
}

/// Reads Java's options. Like Java, it ignores unknown ones.
///
/// # Errors
/// If a number is invalid, or no claim names the user.
pub(crate) fn from_jaas(jaas: &JaasConfig) -> Result<OAuthTokenProvider, String> {
    let mut claims = Map::new();
    let mut extensions = Vec::new();
    let mut lifetime_s = LIFETIME_S;
    let mut principal_claim = "sub";

    for (option, value) in &jaas.options {
        let Some(option) = option.strip_prefix(PREFIX) else { continue };
        let value = value.reveal();
        let no_number = || format!("{PREFIX}{option} is not a valid number");
        match option.split_once('_').unwrap_or((option, "")) {
            ("StringClaim", name) => {
                claims.insert(name.to_owned(), json!(value));
            }
            ("NumberClaim", name) => {
                claims
                    .insert(name.to_owned(), json!(value.parse::<f64>().map_err(|_| no_number())?));
            }
            ("ListClaim", name) => {
                // The first character is the separator.
                let items = value
                    .chars()
                    .next()
                    .map(|separator| value.split(separator).skip(1).collect::<Vec<_>>());
                claims.insert(name.to_owned(), json!(items.unwrap_or_default()));
            }
            ("Extension", name) => extensions.push((name.to_owned(), value.to_owned())),
            ("LifetimeSeconds", _) => lifetime_s = value.parse().map_err(|_| no_number())?,
            ("PrincipalClaimName", _) => principal_claim = value.trim(),
            _ => {}
        }
    }

    if !claims.contains_key(principal_claim) {
        return Err(format!(
            "an unsecured token needs a user: {PREFIX}StringClaim_{principal_claim}"
        ));
    }
    Ok(OAuthTokenProvider::new(
        OAuthTokenSource::Unsecured(UnsecuredJwt { claims, lifetime_s }),
        extensions,
    ))
}

/// Reads librdkafka's `NAME=VALUE` pairs, which spaces separate.
///
/// # Errors
/// If a pair is unknown or invalid, or `principal` is missing.
pub(crate) fn from_librdkafka(config: &str) -> Result<OAuthTokenProvider, String> {
    let mut principal = None;
    let mut scope = None;
    let mut extensions = Vec::new();
    let mut lifetime_s = LIFETIME_S;
    let mut principal_claim = "sub";
    let mut scope_claim = "scope";

    for (pair, number) in config.split_whitespace().zip(1..) {
        // The text of a pair is in no error: it may be a secret that is meant for a callback.
        let invalid = || format!("option {number} is unknown, or has an invalid value");
        match pair.split_once('=').ok_or_else(invalid)? {
            ("principal", value) => principal = Some(value),
            ("principalClaimName", value) => principal_claim = value,
            ("scope", value) => scope = Some(value.split(',').collect::<Vec<_>>()),
            ("scopeClaimName", value) => scope_claim = value,
            ("lifeSeconds", value) => lifetime_s = value.parse().map_err(|_| invalid())?,
            (name, value) => {
                extensions.push((
                    name.strip_prefix("extension_").ok_or_else(invalid)?.to_owned(),
                    value.to_owned(),
                ));
            }
        }
    }

    let principal = principal.ok_or("an unsecured token needs a user: principal=NAME")?;
    let mut claims = Map::from_iter([(principal_claim.to_owned(), Value::from(principal))]);
    claims.extend(scope.map(|scope| (scope_claim.to_owned(), json!(scope))));
    Ok(OAuthTokenProvider::new(
        OAuthTokenSource::Unsecured(UnsecuredJwt { claims, lifetime_s }),
        extensions,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client_config::jaas;
    use base64::Engine as _;
    use base64::prelude::BASE64_URL_SAFE_NO_PAD;

    fn java(options: &str) -> Result<OAuthTokenProvider, String> {
        from_jaas(
            &jaas::parse(&format!("OAuthBearerLoginModule required {options};")).expect("a login"),
        )
    }

    #[tokio::test]
    async fn the_settings_of_both_clients_give_the_same_token() {
        let options = "unsecuredLoginStringClaim_sub=billing unsecuredLoginListClaim_scope=\"|a|b\" \
                       unsecuredLoginLifetimeSeconds=60 unsecuredLoginExtension_traceId=7";
        for tokens in [
            java(options),
            from_librdkafka("principal=billing scope=a,b lifeSeconds=60 extension_traceId=7"),
        ] {
            let tokens = tokens.expect("valid settings");
            assert_eq!(tokens.extensions, [("traceId".to_owned(), "7".to_owned())]);
            let token = tokens.token().await.expect("a token");
            let parts = token
                .reveal()
                .split('.')
                .map(|part| BASE64_URL_SAFE_NO_PAD.decode(part).expect("base 64"));
            let [header, claims, signature] =
                parts.collect::<Vec<_>>().try_into().expect("three parts");
            assert_eq!((header.as_slice(), signature.len()), (&br#"{"alg":"none"}"#[..], 0));
            let claims: Value = serde_json::from_slice(&claims).expect("JSON");
            let issued_s = claims["iat"].as_u64().expect("a time");
            assert_eq!(
                claims,
                json!({"sub": "billing", "scope": ["a", "b"], "iat": issued_s, "exp": issued_s + 60})
            );
        }
    }

    #[test]
    fn invalid_settings_are_refused_without_their_values() {
        for (tokens, expected) in [
            (java("unsecuredLoginStringClaim_name=hunter2"), "unsecuredLoginStringClaim_sub"),
            (java("unsecuredLoginLifetimeSeconds=hunter2"), "unsecuredLoginLifetimeSeconds is not"),
            (from_librdkafka("scope=hunter2"), "principal=NAME"),
            (from_librdkafka("principal=a secret=hunter2"), "option 2 is unknown"),
        ] {
            let error = tokens.expect_err(expected);
            assert!(error.contains(expected) && !error.contains("hunter2"), "{error}");
        }
    }
}
