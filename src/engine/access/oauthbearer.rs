//! The broker's side of OAUTHBEARER (RFC 7628). Tokens are signed if the broker has the keys of an identity provider
//! (`jwt.rs`). Otherwise they are unsecured, as in Kafka's default configuration (KIP-255,
//! `OAuthBearerUnsecuredValidatorCallbackHandler`): a JWT without a signature, which names a user and proves nothing.
//! They are for tests.

use crate::access::failure::{Claim, LoginError, LoginFailure};
use crate::access::jwt::JwtValidator;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde_json::Value;

/// The first response to an invalid token, and the message of the refusal that follows.
pub(super) const INVALID_TOKEN_RESPONSE: &str = r#"{"status":"invalid_token"}"#;

/// The user and the expiry of a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TokenIdentity {
    /// Its subject.
    pub user: String,
    /// When it expires, in milliseconds of wall time.
    pub until_ms: i64,
}

/// A JWT in its compact form (RFC 7519), before any check.
pub(super) struct Jwt<'a> {
    pub header: Value,
    pub claims: Value,
    /// The encoded header and claims, which the signature covers.
    pub signed_text: &'a str,
    pub signature: Vec<u8>,
}

impl Jwt<'_> {
    fn parse(token: &str) -> Option<Jwt<'_>> {
        let (signed_text, signature) = token.rsplit_once('.')?;
        let (header, claims) = signed_text.split_once('.')?;
        let object =
            |decode_jwt_part| serde_json::from_slice(&base64url(decode_jwt_part)?).ok().filter(Value::is_object);
        Some(Jwt { header: object(header)?, claims: object(claims)?, signed_text, signature: base64url(signature)? })
    }

    /// A claim with a time, in milliseconds of wall time; `None` if the token does not have it.
    pub fn time_ms(&self, claim: Claim) -> Result<Option<i64>, LoginError> {
        let seconds = &self.claims[claim];
        if seconds.is_null() {
            return Ok(None);
        }
        // Some libraries write fractions of seconds.
        let whole = || seconds.as_number()?.to_string().split('.').next()?.parse::<i64>().ok();
        let time_ms = whole().and_then(|whole| whole.checked_mul(1_000)).filter(|time_ms| *time_ms >= 0);
        time_ms.map(Some).ok_or(LoginError::InvalidClaim(claim))
    }

    /// The same for a claim that is required.
    pub fn required_time_ms(&self, claim: Claim) -> Result<i64, LoginError> {
        self.time_ms(claim)?.ok_or(LoginError::InvalidClaim(claim))
    }
}

/// Decodes base 64 for URLs, with or without padding.
pub(super) fn base64url(text: &str) -> Option<Vec<u8>> {
    BASE64_URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

/// Reads a client's first message: `n,[a=IDENTITY],` and fields between control characters, with one for the token:
/// `auth=Bearer TOKEN`.
///
/// # Errors
/// If the message is malformed, or the token is not valid now.
pub(super) fn authenticate(
    message: &[u8],
    validator: Option<&JwtValidator>,
    now_ms: i64,
) -> Result<TokenIdentity, LoginFailure> {
    let (authorization_id, token) = bearer(message).ok_or(LoginError::MalformedMessage)?;
    let jwt = Jwt::parse(token).ok_or(LoginError::MalformedToken)?;
    let identity = match validator {
        Some(validator) => validator.validate(&jwt, now_ms)?,
        None => validate_unsecured(&jwt, now_ms)?,
    };
    if !authorization_id.is_empty() && authorization_id.strip_prefix("a=") != Some(&identity.user) {
        return Err(LoginError::OtherAuthorizationId.of(&identity.user));
    }
    Ok(identity)
}

/// The authorization id and the token of a message.
fn bearer(client_first_message: &[u8]) -> Option<(&str, &str)> {
    let (authorization_id, fields) =
        std::str::from_utf8(client_first_message).ok()?.strip_prefix("n,")?.split_once(',')?;
    let (scheme, token) = fields.split('\u{1}').find_map(|field| field.strip_prefix("auth="))?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some((authorization_id, token.trim()))
}

fn validate_unsecured(jwt: &Jwt, now_ms: i64) -> Result<TokenIdentity, LoginError> {
    if jwt.header["alg"] != "none" || !jwt.signature.is_empty() {
        return Err(LoginError::SignedToken);
    }
    let user = jwt.claims["sub"].as_str().filter(|user| !user.trim().is_empty());
    let user = user.ok_or(LoginError::InvalidClaim("sub"))?.to_owned();
    let until_ms = jwt.required_time_ms("exp")?;
    if until_ms <= now_ms {
        return Err(LoginError::TokenExpired);
    }
    if jwt.time_ms("iat")?.is_some_and(|issued_ms| now_ms < issued_ms) {
        return Err(LoginError::TokenNotYetValid);
    }
    Ok(TokenIdentity { user, until_ms })
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    const NOW_MS: i64 = 1_704_067_200_000;

    /// A client's first message.
    pub fn client_first_message(header: &str, claims: &str, authorization_id: &str) -> Vec<u8> {
        let encode = |text: &str| BASE64_URL_SAFE_NO_PAD.encode(text);
        format!("n,{authorization_id},\u{1}auth=Bearer {}.{}.\u{1}\u{1}", encode(header), encode(claims)).into_bytes()
    }

    #[test]
    fn a_token_names_its_user_until_it_expires() {
        let header = r#"{"alg":"none"}"#;
        let claims = r#"{"sub":"app","iat":1704067200,"exp":1704070800.5,"scope":"a"}"#;
        let identity = authenticate(&client_first_message(header, claims, ""), None, NOW_MS);
        assert_eq!(identity, Ok(TokenIdentity { user: "app".to_owned(), until_ms: NOW_MS + 3_600_000 }));
        assert!(authenticate(&client_first_message(header, claims, "a=app"), None, NOW_MS).is_ok());
        assert_eq!(
            authenticate(&client_first_message(header, claims, "a=admin"), None, NOW_MS),
            Err(LoginError::OtherAuthorizationId.of("app"))
        );
        assert_eq!(
            authenticate(&client_first_message(header, claims, ""), None, NOW_MS - 1_000),
            Err(LoginError::TokenNotYetValid.into())
        );
        assert_eq!(
            authenticate(&client_first_message(header, claims, ""), None, NOW_MS + 3_600_000),
            Err(LoginError::TokenExpired.into())
        );
    }

    #[test]
    fn signed_or_incomplete_tokens_are_rejected() {
        let claims = r#"{"sub":"app","exp":1704070800}"#;
        for (header, claims, error) in [
            (r#"{"alg":"RS256"}"#, claims, LoginError::SignedToken),
            (r#"{"alg":"none"}"#, r#"{"sub":"app"}"#, LoginError::InvalidClaim("exp")),
            (r#"{"alg":"none"}"#, r#"{"sub":" ","exp":1704070800}"#, LoginError::InvalidClaim("sub")),
            ("", claims, LoginError::MalformedToken),
        ] {
            assert_eq!(
                authenticate(&client_first_message(header, claims, ""), None, NOW_MS),
                Err(error.into()),
                "{header} {claims}"
            );
        }
        assert_eq!(
            authenticate(b"n,,\x01auth=Basic x\x01\x01", None, NOW_MS),
            Err(LoginError::MalformedMessage.into())
        );
    }
}
