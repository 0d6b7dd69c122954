//! The broker's side of OAUTHBEARER (RFC 7628). Tokens are signed if the broker has the keys of an
//! identity provider (`jwt.rs`). Otherwise they are unsecured, as in Kafka's default configuration
//! (KIP-255, `OAuthBearerUnsecuredValidatorCallbackHandler`): a JWT without a signature, which
//! names a user and proves nothing. They are for tests.

use crate::access::failure::{LoginError, RejectedClientLogin};
use crate::access::jwt::{Jwt, JwtValidator, OauthIdentity};

/// The first response to an invalid token, and the message of the refusal that follows.
pub(super) const INVALID_TOKEN_RESPONSE: &str = r#"{"status":"invalid_token"}"#;

/// Reads a client's first message: `n,[a=IDENTITY],` and fields between control characters, with
/// one for the token: `auth=Bearer TOKEN`.
///
/// # Errors
/// If the message is malformed, or the token is not valid now.
pub(super) fn authenticate(
    message: &[u8],
    validator: Option<&JwtValidator>,
    now_ms: i64,
) -> Result<OauthIdentity, RejectedClientLogin> {
    let (authorization_id, token) =
        parse_bearer_message(message).ok_or(LoginError::MalformedMessage)?;
    let jwt = Jwt::parse(token).ok_or(LoginError::MalformedToken)?;

    let identity = match validator {
        Some(validator) => validator.validate(&jwt, now_ms)?,
        None => validate_unsecured(&jwt, now_ms)?,
    };

    if !authorization_id.is_empty() && authorization_id.strip_prefix("a=") != Some(&identity.user) {
        return Err(LoginError::OtherAuthorizationId.into_user_failure(&identity.user));
    }
    Ok(identity)
}

/// The authorization id and the token of a message.
fn parse_bearer_message(client_first_message: &[u8]) -> Option<(&str, &str)> {
    let (authorization_id, fields) =
        std::str::from_utf8(client_first_message).ok()?.strip_prefix("n,")?.split_once(',')?;
    let (scheme, token) =
        fields.split('\u{1}').find_map(|field| field.strip_prefix("auth="))?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some((authorization_id, token.trim()))
}

fn validate_unsecured(jwt: &Jwt, now_ms: i64) -> Result<OauthIdentity, LoginError> {
    if jwt.header["alg"] != "none" || !jwt.signature.is_empty() {
        return Err(LoginError::SignedToken);
    }

    let user = jwt.claims["sub"].as_str().filter(|user| !user.trim().is_empty());
    let user = user.ok_or(LoginError::InvalidClaim("sub"))?.to_owned();

    let until_ms = jwt.required_time_claim_ms("exp")?;
    if until_ms <= now_ms {
        return Err(LoginError::TokenExpired);
    }
    if jwt.time_claim_ms("iat")?.is_some_and(|issued_ms| now_ms < issued_ms) {
        return Err(LoginError::TokenNotYetValid);
    }
    Ok(OauthIdentity { user, until_ms })
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use base64::Engine as _;
    use base64::prelude::BASE64_URL_SAFE_NO_PAD;

    const NOW_MS: i64 = 1_704_067_200_000;

    /// A client's first message.
    pub(crate) fn client_first_message(
        header: &str,
        claims: &str,
        authorization_id: &str,
    ) -> Vec<u8> {
        let encode = |text: &str| BASE64_URL_SAFE_NO_PAD.encode(text);
        format!(
            "n,{authorization_id},\u{1}auth=Bearer {}.{}.\u{1}\u{1}",
            encode(header),
            encode(claims)
        )
        .into_bytes()
    }

    #[test]
    fn a_token_names_its_user_until_it_expires() {
        let header = r#"{"alg":"none"}"#;
        let claims = r#"{"sub":"app","iat":1704067200,"exp":1704070800.5,"scope":"a"}"#;
        let identity = authenticate(&client_first_message(header, claims, ""), None, NOW_MS);
        assert_eq!(
            identity,
            Ok(OauthIdentity { user: "app".to_owned(), until_ms: NOW_MS + 3_600_000 })
        );
        assert!(authenticate(&client_first_message(header, claims, "a=app"), None, NOW_MS).is_ok());
        assert_eq!(
            authenticate(&client_first_message(header, claims, "a=admin"), None, NOW_MS),
            Err(LoginError::OtherAuthorizationId.into_user_failure("app"))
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
            (
                r#"{"alg":"none"}"#,
                r#"{"sub":" ","exp":1704070800}"#,
                LoginError::InvalidClaim("sub"),
            ),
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
