//! Signed tokens of OAUTHBEARER: a JWT whose signature is checked with the public keys of the
//! identity provider (`BrokerJwtValidator`; RFC 7515, 7517 and 7518).
//!
//! Invariant: a token without a signature, or with an algorithm that does not match its key, is
//! refused.
//!
//! Deviation: a key's `alg` always has to match (RFC 8725, 3.1). Kafka compares it only to choose
//! among several keys.
//!
//! Not here: the source of the keys, which the host reads.
//!
//! The cryptography is ring's. No JWT crate is used, because they read the clock, which the engine
//! must not.

use crate::access::failure::{JwtClaimName, LoginError, RejectedClientLogin};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ring::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeSet;

/// The byte before the coordinates of a point on a curve.
const UNCOMPRESSED_POINT: u8 = 4;

/// A JWT in its compact form (RFC 7519), before any check.
pub(super) struct Jwt<'a> {
    pub header: Value,
    pub claims: Value,
    /// The encoded header and claims, which the signature covers.
    pub signed_text: &'a str,
    pub signature: Vec<u8>,
}

impl Jwt<'_> {
    pub(super) fn parse(token: &str) -> Option<Jwt<'_>> {
        let (signed_text, signature) = token.rsplit_once('.')?;
        let (header, claims) = signed_text.split_once('.')?;
        let object =
            |part| serde_json::from_slice(&decode_url_base64(part)?).ok().filter(Value::is_object);

        Some(Jwt {
            header: object(header)?,
            claims: object(claims)?,
            signed_text,
            signature: decode_url_base64(signature)?,
        })
    }

    /// A claim with a time, in milliseconds of wall time; `None` if the token does not have it.
    pub(crate) fn time_claim_ms(&self, claim: JwtClaimName) -> Result<Option<i64>, LoginError> {
        let seconds = &self.claims[claim];
        if seconds.is_null() {
            return Ok(None);
        }

        // Some libraries write fractions of seconds.
        let whole = || seconds.as_number()?.to_string().split('.').next()?.parse::<i64>().ok();
        let time_ms =
            whole().and_then(|whole| whole.checked_mul(1_000)).filter(|time_ms| *time_ms >= 0);
        time_ms.map(Some).ok_or(LoginError::InvalidClaim(claim))
    }

    /// The same for a claim that is required.
    pub(crate) fn required_time_claim_ms(&self, claim: JwtClaimName) -> Result<i64, LoginError> {
        self.time_claim_ms(claim)?.ok_or(LoginError::InvalidClaim(claim))
    }
}

/// The user and the expiry of a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct OauthIdentity {
    /// Its subject.
    pub user: String,
    /// When it expires, in milliseconds of wall time.
    pub until_ms: i64,
}

/// Decodes base 64 for URLs, with or without padding.
pub(super) fn decode_url_base64(text: &str) -> Option<Vec<u8>> {
    BASE64_URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

/// The required claims of a token.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExpectedJwtClaims {
    /// `sasl.oauthbearer.expected.issuer`; `None`: any.
    pub issuer: Option<String>,
    /// `sasl.oauthbearer.expected.audience`: one of these; empty: the token must not have an
    /// audience.
    pub audiences: Vec<String>,
    /// `sasl.oauthbearer.sub.claim.name`: the claim with the user's name; `None`: `sub`.
    pub subject: Option<String>,
    /// `sasl.oauthbearer.clock.skew.seconds`, in milliseconds: the tolerance for `exp` and `nbf`.
    pub clock_skew_ms: i64,
}

/// The keys of an identity provider, and the required claims of its tokens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JwtValidator {
    keys: Vec<JwtVerificationKey>,
    expected: ExpectedJwtClaims,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct JwtVerificationKey {
    id: Option<String>,
    /// The only algorithm that it may be used with.
    algorithm: Option<String>,
    /// Whether `use` and `key_ops` allow to verify signatures.
    may_verify: bool,
    public: JwtPublicKey,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum JwtPublicKey {
    Rsa { modulus: Vec<u8>, exponent: Vec<u8> },
    P256(Vec<u8>),
    P384(Vec<u8>),
    Ed25519(Vec<u8>),
}

/// A supported value of the header `alg`.
#[derive(Clone, Copy)]
enum JwtAlgorithm {
    Rsa(&'static RsaParameters),
    Es256,
    Es384,
    EdDsa,
}

#[derive(Deserialize)]
struct JwkSet {
    keys: Vec<Value>,
}

impl JwtAlgorithm {
    fn parse(name: &str) -> Result<JwtAlgorithm, LoginError> {
        Ok(match name {
            "RS256" => JwtAlgorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => JwtAlgorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => JwtAlgorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => JwtAlgorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => JwtAlgorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => JwtAlgorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => JwtAlgorithm::Es256,
            "ES384" => JwtAlgorithm::Es384,
            "EdDSA" => JwtAlgorithm::EdDsa,
            "none" => return Err(LoginError::UnsignedToken),
            _ => return Err(LoginError::UnsupportedAlgorithm),
        })
    }
}

impl JwtVerificationKey {
    /// Reads a key of the set; `None` if no supported algorithm uses its type.
    fn from_jwk(jwk: &Value) -> Option<JwtVerificationKey> {
        let text = |name: &str| jwk[name].as_str();
        let decode_base64url = |name| decode_url_base64(text(name)?);
        // Java's `BigInteger` writes a leading zero, which ring refuses.
        let number = |name| -> Option<Vec<u8>> {
            let bytes = decode_base64url(name)?;
            Some(bytes.into_iter().skip_while(|byte| *byte == 0).collect())
        };
        let point = || {
            let x = decode_base64url("x")?;
            let y = decode_base64url("y")?;
            Some([vec![UNCOMPRESSED_POINT], x, y].concat())
        };

        let public = match (text("kty")?, text("crv")) {
            ("RSA", _) => JwtPublicKey::Rsa { modulus: number("n")?, exponent: number("e")? },
            ("EC", Some("P-256")) => JwtPublicKey::P256(point()?),
            ("EC", Some("P-384")) => JwtPublicKey::P384(point()?),
            ("OKP", Some("Ed25519")) => JwtPublicKey::Ed25519(decode_base64url("x")?),
            _ => return None,
        };

        let may_verify = text("use").is_none_or(|usage| usage == "sig")
            && jwk["key_ops"]
                .as_array()
                .is_none_or(|operations| operations.iter().any(|one| one == "verify"));
        Some(JwtVerificationKey {
            id: text("kid").map(str::to_owned),
            algorithm: text("alg").map(str::to_owned),
            may_verify,
            public,
        })
    }

    /// Whether a token's signature is this key's; `None` if the algorithm needs another type of
    /// key.
    fn verify(&self, algorithm: JwtAlgorithm, jwt: &Jwt) -> Option<bool> {
        let text = jwt.signed_text.as_bytes();
        let (verifier, key): (&'static dyn VerificationAlgorithm, _) =
            match (algorithm, &self.public) {
                (JwtAlgorithm::Rsa(parameters), JwtPublicKey::Rsa { modulus, exponent }) => {
                    let key = RsaPublicKeyComponents { n: modulus, e: exponent };
                    return Some(key.verify(parameters, text, &jwt.signature).is_ok());
                }
                (JwtAlgorithm::Es256, JwtPublicKey::P256(key)) => {
                    (&signature::ECDSA_P256_SHA256_FIXED, key)
                }
                (JwtAlgorithm::Es384, JwtPublicKey::P384(key)) => {
                    (&signature::ECDSA_P384_SHA384_FIXED, key)
                }
                (JwtAlgorithm::EdDsa, JwtPublicKey::Ed25519(key)) => (&signature::ED25519, key),
                _ => return None,
            };

        Some(UnparsedPublicKey::new(verifier, key).verify(text, &jwt.signature).is_ok())
    }
}

impl JwtValidator {
    /// Reads a key set (JWKS). Keys of other types are left out.
    ///
    /// # Errors
    /// If it is invalid.
    pub fn from_jwks(key_set: &str, expected: ExpectedJwtClaims) -> Result<JwtValidator, String> {
        let set: JwkSet = serde_json::from_str(key_set)
            .map_err(|error| format!("this is not a JSON Web Key Set: {error}"))?;
        Ok(JwtValidator {
            keys: set.keys.iter().filter_map(JwtVerificationKey::from_jwk).collect(),
            expected,
        })
    }

    /// Whether the set has no key of a supported type.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// The user of a token.
    ///
    /// # Errors
    /// If the token is not valid now.
    pub(super) fn validate(
        &self,
        jwt: &Jwt,
        now_ms: i64,
    ) -> Result<OauthIdentity, RejectedClientLogin> {
        self.check_signature(jwt)?;

        let subject = self.expected.subject.as_deref();
        let user = jwt.claims[subject.unwrap_or("sub")]
            .as_str()
            .map(java_trim)
            .filter(|user| !user.is_empty());
        let Some(user) = user else {
            let claim =
                if subject.is_some() { "of sasl.oauthbearer.sub.claim.name" } else { "sub" };
            return Err(LoginError::InvalidClaim(claim).into());
        };

        let until_ms =
            self.validated_expiry_ms(jwt, now_ms).map_err(|error| error.into_user_failure(user))?;
        self.check_claims(&jwt.claims).map_err(|error| error.into_user_failure(user))?;
        Ok(OauthIdentity { user: user.to_owned(), until_ms })
    }

    /// Checks that one of the keys that fit the token's header has signed the token.
    fn check_signature(&self, jwt: &Jwt) -> Result<(), LoginError> {
        let name = jwt.header["alg"].as_str().ok_or(LoginError::MalformedToken)?;
        let algorithm = JwtAlgorithm::parse(name)?;

        // Kafka knows one extension, `b64` (RFC 7797). A JWT needs its default.
        let is_known = |header: &Value| header == "b64" && jwt.header["b64"] != false;
        let critical = &jwt.header["crit"];
        if !critical.is_null()
            && !critical.as_array().is_some_and(|headers| headers.iter().all(is_known))
        {
            return Err(LoginError::CriticalHeader);
        }

        let id = &jwt.header["kid"];
        let fits = |key: &&JwtVerificationKey| {
            key.may_verify
                && (id.is_null() || key.id.as_ref().is_some_and(|own| id == own))
                && key.algorithm.as_ref().is_none_or(|own| own == name)
        };

        // The maximum is true if any key verifies the signature, and `None` if no key applies.
        match self.keys.iter().filter(fits).filter_map(|key| key.verify(algorithm, jwt)).max() {
            Some(true) => Ok(()),
            Some(false) => Err(LoginError::WrongSignature),
            None => Err(LoginError::UnknownKey),
        }
    }

    /// Returns the expiry, in milliseconds of wall time. As in Kafka, `iat` is required and may be
    /// in the future.
    fn validated_expiry_ms(&self, jwt: &Jwt, now_ms: i64) -> Result<i64, LoginError> {
        let expires_ms = jwt.required_time_claim_ms("exp")?;
        let issued_ms = jwt.required_time_claim_ms("iat")?;
        let not_before_ms = jwt.time_claim_ms("nbf")?.unwrap_or(0);
        let skew_ms = self.expected.clock_skew_ms;

        if expires_ms.saturating_add(skew_ms) <= now_ms {
            Err(LoginError::TokenExpired)
        } else if expires_ms < issued_ms.max(not_before_ms) {
            Err(LoginError::InvalidClaim("exp"))
        } else if now_ms < not_before_ms.saturating_sub(skew_ms) {
            Err(LoginError::TokenNotYetValid)
        } else {
            Ok(expires_ms)
        }
    }

    /// Checks the issuer, the audience and the scopes of a token.
    fn check_claims(&self, claims: &Value) -> Result<(), LoginError> {
        let ExpectedJwtClaims { issuer, audiences, .. } = &self.expected;
        if issuer.as_ref().is_some_and(|issuer| claims["iss"] != *issuer) {
            return Err(LoginError::WrongIssuer);
        }

        if audiences.is_empty() && !claims["aud"].is_null() {
            return Err(LoginError::UnexpectedAudience);
        }
        if !audiences.is_empty()
            && !claim_string_values(&claims["aud"])
                .any(|name| audiences.iter().any(|one| one == name))
        {
            return Err(LoginError::WrongAudience);
        }

        // Kafka refuses a scope that is blank or repeated (`ClaimValidationUtils.validateScopes`).
        let mut scopes = BTreeSet::new();
        for scope in claim_string_values(&claims["scope"]).map(java_trim) {
            let is_repeated = !scopes.insert(scope);
            if scope.is_empty() || is_repeated {
                return Err(LoginError::InvalidClaim("scope"));
            }
        }
        Ok(())
    }
}

/// The values of a claim that is a string or a list of strings.
fn claim_string_values(claim: &Value) -> impl Iterator<Item = &str> {
    claim
        .as_array()
        .map_or(std::slice::from_ref(claim), Vec::as_slice)
        .iter()
        .filter_map(Value::as_str)
}

/// As Java's `String.trim`, which removes control characters and keeps Unicode's spaces.
fn java_trim(text: &str) -> &str {
    text.trim_matches(|character| character <= ' ')
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access::oauthbearer;
    use base64::prelude::BASE64_URL_SAFE_NO_PAD;
    use ring::signature::{Ed25519KeyPair, KeyPair};
    use serde_json::json;

    const NOW_S: i64 = 1_704_067_200;

    /// A valid login, of which a test changes one part.
    struct JwtTestCase {
        jwk: Value,
        header: Value,
        claims: Value,
        expected: ExpectedJwtClaims,
    }

    fn encoded(bytes: impl AsRef<[u8]>) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(bytes)
    }

    fn key_pair(seed: u8) -> Ed25519KeyPair {
        Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).expect("a key")
    }

    fn log_in(change: impl FnOnce(&mut JwtTestCase)) -> Result<OauthIdentity, RejectedClientLogin> {
        let issuer = Some("idp".to_owned());
        let audiences = vec!["kafka".to_owned()];
        let mut case = JwtTestCase {
            jwk: json!({"kty": "OKP", "crv": "Ed25519", "kid": "1", "x": encoded(key_pair(1).public_key())}),
            header: json!({"alg": "EdDSA", "kid": "1"}),
            claims: json!({"sub": "app", "iat": NOW_S, "exp": NOW_S + 60, "iss": "idp", "aud": ["x", "kafka"]}),
            expected: ExpectedJwtClaims { issuer, audiences, subject: None, clock_skew_ms: 30_000 },
        };
        change(&mut case);
        let key_set = json!({"keys": [{"kty": "oct", "k": "AA"}, case.jwk]}).to_string();
        let keys = JwtValidator::from_jwks(&key_set, case.expected).expect("a key set");
        let text =
            format!("{}.{}", encoded(case.header.to_string()), encoded(case.claims.to_string()));
        let signature = encoded(key_pair(1).sign(text.as_bytes()));
        oauthbearer::authenticate(
            format!("n,,\x01auth=Bearer {text}.{signature}\x01\x01").as_bytes(),
            Some(&keys),
            NOW_S * 1_000,
        )
    }

    #[test]
    fn a_token_names_its_user() {
        let identity = |user: &str| {
            Ok(OauthIdentity { user: user.to_owned(), until_ms: (NOW_S + 60) * 1_000 })
        };
        assert_eq!(log_in(|_| ()), identity("app"));
        assert_eq!(log_in(|case| case.claims["sub"] = json!(" app\n")), identity("app"));
        assert_eq!(log_in(|case| case.expected.subject = Some("iss".to_owned())), identity("idp"));
    }

    #[test]
    fn the_header_and_the_key_have_to_fit() {
        use LoginError::{
            CriticalHeader, UnknownKey, UnsignedToken, UnsupportedAlgorithm, WrongSignature,
        };
        for (name, value, error) in [
            ("kid", Value::Null, None),
            ("kid", json!("2"), Some(UnknownKey)),
            ("typ", json!("at+jwt"), None),
            ("alg", json!("none"), Some(UnsignedToken)),
            ("alg", json!("HS256"), Some(UnsupportedAlgorithm)),
            ("alg", json!("RS256"), Some(UnknownKey)),
            ("crit", json!(["b64"]), None),
            ("crit", json!(["exp"]), Some(CriticalHeader)),
            ("crit", json!("b64"), Some(CriticalHeader)),
        ] {
            let failure = log_in(|case| case.header[name] = value.clone()).err();
            assert_eq!(failure, error.map(RejectedClientLogin::from), "header {name}: {value}");
        }
        for (name, value, error) in [
            ("kid", Value::Null, Some(UnknownKey)),
            ("use", json!("sig"), None),
            ("use", json!("enc"), Some(UnknownKey)),
            ("key_ops", json!(["verify"]), None),
            ("key_ops", json!(["encrypt"]), Some(UnknownKey)),
            ("alg", json!("EdDSA"), None),
            ("alg", json!("ES256"), Some(UnknownKey)),
            ("x", json!(encoded(key_pair(2).public_key())), Some(WrongSignature)),
        ] {
            let failure = log_in(|case| case.jwk[name] = value.clone()).err();
            assert_eq!(failure, error.map(RejectedClientLogin::from), "key {name}: {value}");
        }
    }

    #[test]
    fn claims_are_checked_as_in_kafka() {
        use LoginError::{
            InvalidClaim, TokenExpired, TokenNotYetValid, WrongAudience, WrongIssuer,
        };
        for (claims, error) in [
            (json!({"aud": "kafka"}), None),
            (json!({"aud": "other"}), Some(WrongAudience)),
            (json!({"aud": null}), Some(WrongAudience)),
            (json!({"iss": "other"}), Some(WrongIssuer)),
            (json!({"iss": null}), Some(WrongIssuer)),
            (json!({"sub": " "}), Some(InvalidClaim("sub"))),
            (json!({"exp": null}), Some(InvalidClaim("exp"))),
            (json!({"exp": "soon"}), Some(InvalidClaim("exp"))),
            (json!({"iat": 0, "exp": NOW_S - 29}), None),
            (json!({"iat": 0, "exp": NOW_S - 30}), Some(TokenExpired)),
            (json!({"iat": null}), Some(InvalidClaim("iat"))),
            (json!({"iat": -1}), Some(InvalidClaim("iat"))),
            (json!({"iat": NOW_S + 60}), None),
            (json!({"iat": NOW_S + 61}), Some(InvalidClaim("exp"))),
            (json!({"nbf": NOW_S + 30}), None),
            (json!({"nbf": NOW_S + 31}), Some(TokenNotYetValid)),
            (json!({"scope": "a a"}), None),
            (json!({"scope": ""}), Some(InvalidClaim("scope"))),
            (json!({"scope": ["a", "a"]}), Some(InvalidClaim("scope"))),
        ] {
            let changes = claims.as_object().expect("an object").clone();
            let failure =
                log_in(|case| case.claims.as_object_mut().expect("an object").extend(changes))
                    .err();
            assert_eq!(failure.map(|failure| failure.error), error, "{claims}");
        }
    }

    #[test]
    fn without_an_expected_audience_a_token_must_name_none() {
        let with = |audience: Value| {
            log_in(|case| (case.expected.audiences, case.claims["aud"]) = (Vec::new(), audience))
        };
        assert!(with(Value::Null).is_ok());
        assert_eq!(
            with(json!("another-service")),
            Err(LoginError::UnexpectedAudience.into_user_failure("app"))
        );
    }

    #[test]
    fn a_key_set_keeps_its_supported_keys() {
        let read = |text: &str| JwtValidator::from_jwks(text, ExpectedJwtClaims::default());
        assert!(read("").is_err() && read("{}").is_err());
        assert!(read(r#"{"keys":[{"kty":"RSA"},7]}"#).expect("a key set").is_empty());
        let padded = read(r#"{"keys":[{"kty":"RSA","n":"AIA","e":"AQAB"}]}"#).expect("a key set");
        assert_eq!(
            padded.keys[0].public,
            JwtPublicKey::Rsa { modulus: vec![0x80], exponent: vec![1, 0, 1] }
        );
    }
}
