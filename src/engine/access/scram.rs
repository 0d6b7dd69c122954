//! The SCRAM credentials of users (RFC 5802): enough to check a login, but not to log in elsewhere.
//!
//! Invariants: keys are never shown, neither by `Debug` nor in a recording. A user has one
//! credential for each mechanism.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use kafkarium_protocol::sasl::{ITERATIONS_MIN, SaslMechanism, ScramHash};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZeroU32;
use subtle::ConstantTimeEq as _;

/// The maximum number of iterations of a credential (`ScramControlManager.MAX_ITERATIONS`).
pub const ITERATIONS_MAX: u32 = 16_384;

/// Users that can log in, each with its credentials.
pub type ScramUsers = BTreeMap<String, BTreeMap<SaslMechanism, ScramCredential>>;

/// One credential (`UserScramCredentialRecord`).
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramCredential {
    /// The number of hash iterations.
    pub iterations: u32,
    /// The salt of the hash.
    pub salt: SecretBytes,
    /// `H(HMAC(salted password, "Client Key"))`.
    pub stored_key: SecretBytes,
    /// `HMAC(salted password, "Server Key")`.
    pub server_key: SecretBytes,
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

/// Bytes that are serialized as base 64 in human-readable formats. They are empty in recordings,
/// which must not contain credentials.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretBytes(pub Vec<u8>);

impl Serialize for SecretBytes {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        if to.is_human_readable() {
            to.serialize_str(&BASE64_STANDARD.encode(&self.0))
        } else {
            to.serialize_str("")
        }
    }
}

impl<'de> Deserialize<'de> for SecretBytes {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<SecretBytes, D::Error> {
        let text = String::deserialize(from)?;
        BASE64_STANDARD.decode(text).map(SecretBytes).map_err(serde::de::Error::custom)
    }
}

impl ScramCredential {
    /// The credential of a salted password, as clients send it (KIP-554).
    pub(crate) fn from_salted_password(
        hash: ScramHash,
        salted: &[u8],
        salt: &[u8],
        iterations: u32,
    ) -> ScramCredential {
        let client_key = hash.hmac(salted, b"Client Key");
        ScramCredential {
            iterations,
            salt: SecretBytes(salt.to_vec()),
            stored_key: SecretBytes(hash.digest(client_key.as_ref()).as_ref().to_vec()),
            server_key: SecretBytes(hash.hmac(salted, b"Server Key").as_ref().to_vec()),
        }
    }

    /// Whether the password is right. The time depends on the iterations.
    pub fn matches_password(&self, hash: ScramHash, password: &str) -> bool {
        let Some(iterations) = NonZeroU32::new(self.iterations) else { return false };
        let salted = hash.salted_password(password, &self.salt.0, iterations);
        let tried =
            ScramCredential::from_salted_password(hash, &salted, &self.salt.0, self.iterations);
        tried.stored_key.0.ct_eq(&self.stored_key.0).into()
    }

    /// Whether a client's proof is valid: it is the client's key, hidden by a signature of the
    /// exchanged messages.
    pub(crate) fn verify_proof(&self, hash: ScramHash, messages: &str, proof: &[u8]) -> bool {
        let signature = hash.hmac(&self.stored_key.0, messages.as_bytes());
        let client_key: Vec<u8> =
            signature.as_ref().iter().zip(proof).map(|(sign, proof)| sign ^ proof).collect();
        proof.len() == signature.as_ref().len()
            && bool::from(hash.digest(&client_key).as_ref().ct_eq(&self.stored_key.0))
    }

    /// The proof to the client that the broker knows its credential.
    pub(crate) fn server_signature(&self, hash: ScramHash, messages: &str) -> Vec<u8> {
        hash.hmac(&self.server_key.0, messages.as_bytes()).as_ref().to_vec()
    }

    /// Whether it has enough iterations for its mechanism.
    pub(crate) fn has_min_iterations(&self) -> bool {
        self.iterations >= ITERATIONS_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn credential(password: &str) -> ScramCredential {
        let hash = ScramHash::Sha256;
        let rounds = NonZeroU32::new(ITERATIONS_MIN).expect("more than none");
        ScramCredential::from_salted_password(
            hash,
            &hash.salted_password(password, b"salt", rounds),
            b"salt",
            ITERATIONS_MIN,
        )
    }

    #[test]
    fn a_password_is_checked_and_never_shown() {
        let stored = credential("pencil");
        assert!(stored.matches_password(ScramHash::Sha256, "pencil"));
        assert!(
            !stored.matches_password(ScramHash::Sha256, "pen")
                && !stored.matches_password(ScramHash::Sha512, "pencil")
        );
        assert_eq!(format!("{stored:?}"), "ScramCredential { iterations: 4096, .. }");
    }

    #[test]
    fn a_credential_round_trips_and_a_short_proof_is_invalid() {
        let stored = credential("pencil");
        let text = serde_json::to_string(&stored).expect("text");
        assert_eq!(
            serde_json::from_str::<ScramCredential>(&text).expect("it was just written"),
            stored
        );
        assert!(
            !stored.verify_proof(ScramHash::Sha256, "messages", b"")
                && !stored.verify_proof(ScramHash::Sha256, "messages", &[0; 32])
        );
    }
}
