//! The parts of SASL that clients and brokers share: the names of mechanisms, the functions of
//! SCRAM (RFC 5802, RFC 7677) and its messages.
//!
//! Not here: the exchanges. The client's is in `client/sasl.rs`, the broker's in
//! `engine/access/login`.
//!
//! The cryptography is ring's. No SCRAM crate is used, because they lack Kafka's deviations: no
//! SASLprep, and extensions for delegation tokens.

use ring::{digest, hmac, pbkdf2};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::num::NonZeroU32;
use std::str::FromStr;

/// The fewest rounds in which a password is hashed (`ScramMechanism.minIterations`): fewer would
/// make a stolen exchange cheap to search.
pub const ITERATIONS_MIN: u32 = 4_096;

/// How a client proves which user it is.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    strum::VariantArray,
)]
pub enum SaslMechanism {
    /// Name and password as they are.
    Plain,
    /// A proof of the password, with SHA-256.
    ScramSha256,
    /// A proof of the password, with SHA-512.
    ScramSha512,
    /// A token that an identity provider has issued.
    OauthBearer,
}

/// Kafka's codes for the mechanisms with stored credentials (`ScramMechanism`).
const CODES: [(i8, SaslMechanism); 2] =
    [(1, SaslMechanism::ScramSha256), (2, SaslMechanism::ScramSha512)];

/// The mechanism with a code.
pub fn mechanism_from_code(code: i8) -> Option<SaslMechanism> {
    CODES.iter().find(|(known, _)| *known == code).map(|(_, mechanism)| *mechanism)
}

/// The code of a mechanism; `None` if it has no stored credentials.
pub fn mechanism_code(mechanism: SaslMechanism) -> Option<i8> {
    CODES.iter().find(|(_, known)| *known == mechanism).map(|(code, _)| *code)
}

impl SaslMechanism {
    /// All supported mechanisms.
    pub const ALL: &[SaslMechanism] = <SaslMechanism as strum::VariantArray>::VARIANTS;

    /// Its registered name.
    pub fn name(self) -> &'static str {
        match self {
            SaslMechanism::Plain => "PLAIN",
            SaslMechanism::ScramSha256 => "SCRAM-SHA-256",
            SaslMechanism::ScramSha512 => "SCRAM-SHA-512",
            SaslMechanism::OauthBearer => "OAUTHBEARER",
        }
    }

    /// The salted password, which a cluster stores instead of the password; `None`: not for this
    /// mechanism.
    pub fn salted_password(
        self,
        password: &str,
        salt: &[u8],
        iterations: NonZeroU32,
    ) -> Option<Vec<u8>> {
        Some(self.scram_hash()?.salted_password(password, salt, iterations))
    }

    /// The hash of a SCRAM mechanism; `None` for the others.
    pub fn scram_hash(self) -> Option<ScramHash> {
        match self {
            SaslMechanism::ScramSha256 => Some(ScramHash::Sha256),
            SaslMechanism::ScramSha512 => Some(ScramHash::Sha512),
            SaslMechanism::Plain | SaslMechanism::OauthBearer => None,
        }
    }
}

impl fmt::Display for SaslMechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for SaslMechanism {
    type Err = String;
    fn from_str(text: &str) -> Result<SaslMechanism, String> {
        let found = SaslMechanism::ALL
            .iter()
            .copied()
            .find(|known| known.name().eq_ignore_ascii_case(text.trim()));
        found.ok_or_else(|| {
            let known = Vec::from_iter(SaslMechanism::ALL.iter().map(|known| known.name()));
            format!("the mechanism {text} is not supported: use {}", known.join(", "))
        })
    }
}

/// The hash that a SCRAM mechanism is built on, with the functions of RFC 5802, section 2.2.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScramHash {
    /// 32 bytes.
    Sha256,
    /// 64 bytes.
    Sha512,
}

impl ScramHash {
    /// `HMAC(key, text)`.
    pub fn hmac(self, key: &[u8], text: &[u8]) -> hmac::Tag {
        hmac::sign(&self.hmac_key(key), text)
    }

    /// A key for signing and for verifying.
    pub fn hmac_key(self, key: &[u8]) -> hmac::Key {
        hmac::Key::new(
            if matches!(self, ScramHash::Sha256) { hmac::HMAC_SHA256 } else { hmac::HMAC_SHA512 },
            key,
        )
    }

    /// `H(text)`.
    pub fn digest(self, text: &[u8]) -> digest::Digest {
        digest::digest(
            if matches!(self, ScramHash::Sha256) { &digest::SHA256 } else { &digest::SHA512 },
            text,
        )
    }

    /// `Hi(password, salt, iterations)`: the password, salted and hashed repeatedly.
    pub fn salted_password(self, password: &str, salt: &[u8], iterations: NonZeroU32) -> Vec<u8> {
        let (algorithm, length) = match self {
            ScramHash::Sha256 => (pbkdf2::PBKDF2_HMAC_SHA256, digest::SHA256_OUTPUT_LEN),
            ScramHash::Sha512 => (pbkdf2::PBKDF2_HMAC_SHA512, digest::SHA512_OUTPUT_LEN),
        };
        let mut salted = vec![0; length];
        pbkdf2::derive(algorithm, iterations, salt, password.as_bytes(), &mut salted);
        salted
    }
}

/// A field of a message of SCRAM: `NAME=VALUE` between commas.
pub fn scram_field<'a>(message: &'a [u8], name: &str) -> Option<&'a str> {
    let mut fields = std::str::from_utf8(message).ok()?.split(',');
    fields.find_map(|field| field.strip_prefix(name)?.strip_prefix('='))
}
