//! The SCRAM credentials of users (RFC 5802): enough to check a login, but not to log in elsewhere.
//!
//! Invariants: keys are never shown, neither by `Debug` nor in a recording. A user has one credential for each
//! mechanism.

use crate::protocol::sasl::{ITERATIONS_MIN, Mechanism, ScramHash};
use crate::sorted::SortedMap;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use ring::hmac;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::num::NonZeroU32;

/// The maximum number of iterations of a credential (`ScramControlManager.MAX_ITERATIONS`).
pub const ITERATIONS_MAX: u32 = 16_384;

/// Kafka's codes for the mechanisms with stored credentials (`ScramMechanism`).
const CODES: [(i8, Mechanism); 2] = [(1, Mechanism::ScramSha256), (2, Mechanism::ScramSha512)];

/// The mechanism with a code.
pub fn mechanism_of(code: i8) -> Option<Mechanism> {
    CODES.iter().find(|(known, _)| *known == code).map(|(_, mechanism)| *mechanism)
}

/// The code of a mechanism; `None` if it has no stored credentials.
pub fn mechanism_code(mechanism: Mechanism) -> Option<i8> {
    CODES.iter().find(|(_, known)| *known == mechanism).map(|(code, _)| *code)
}

/// Users that can log in, each with its credentials.
pub type ScramUsers = SortedMap<String, SortedMap<Mechanism, ScramCredential>>;

/// One credential (`UserScramCredentialRecord`).
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramCredential {
    /// The number of hash iterations.
    pub iterations: u32,
    /// The salt of the hash.
    pub salt: Octets,
    /// `H(HMAC(salted password, "Client Key"))`.
    pub stored_key: Octets,
    /// `HMAC(salted password, "Server Key")`.
    pub server_key: Octets,
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential").field("iterations", &self.iterations).finish_non_exhaustive()
    }
}

/// Bytes that are text in a file for people, and empty in a recording, because its receivers must not get passwords.
#[derive(Clone, PartialEq, Eq)]
pub struct Octets(pub Vec<u8>);

impl Serialize for Octets {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        if to.is_human_readable() { to.serialize_str(&BASE64_STANDARD.encode(&self.0)) } else { to.serialize_str("") }
    }
}

impl<'de> Deserialize<'de> for Octets {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Octets, D::Error> {
        let text = String::deserialize(from)?;
        BASE64_STANDARD.decode(text).map(Octets).map_err(serde::de::Error::custom)
    }
}

impl ScramCredential {
    /// The credential of a salted password, as clients send it (KIP-554).
    pub fn of_salted(hash: ScramHash, salted: &[u8], salt: &[u8], iterations: u32) -> ScramCredential {
        let client_key = hash.hmac(salted, b"Client Key");
        ScramCredential {
            iterations,
            salt: Octets(salt.to_vec()),
            stored_key: Octets(hash.of(client_key.as_ref()).as_ref().to_vec()),
            server_key: Octets(hash.hmac(salted, b"Server Key").as_ref().to_vec()),
        }
    }

    /// Whether the password is right. The time depends on the iterations.
    pub fn is_of(&self, hash: ScramHash, password: &str) -> bool {
        let Some(iterations) = NonZeroU32::new(self.iterations) else { return false };
        let salted = hash.salted(password, &self.salt.0, iterations);
        let tried = ScramCredential::of_salted(hash, &salted, &self.salt.0, self.iterations);
        is_same(&tried.stored_key.0, &self.stored_key.0)
    }

    /// Whether a client's proof is valid: it is the client's key, hidden by a signature of the exchanged messages.
    pub fn proves(&self, hash: ScramHash, messages: &str, proof: &[u8]) -> bool {
        let signature = hash.hmac(&self.stored_key.0, messages.as_bytes());
        let client_key: Vec<u8> = signature.as_ref().iter().zip(proof).map(|(sign, proof)| sign ^ proof).collect();
        proof.len() == signature.as_ref().len() && is_same(hash.of(&client_key).as_ref(), &self.stored_key.0)
    }

    /// The proof to the client that the broker knows its credential.
    pub fn signature(&self, hash: ScramHash, messages: &str) -> Vec<u8> {
        hash.hmac(&self.server_key.0, messages.as_bytes()).as_ref().to_vec()
    }

    /// Whether it has enough iterations for its mechanism.
    pub fn is_strong(&self) -> bool {
        self.iterations >= ITERATIONS_MIN
    }
}

/// Compares in constant time: both are signed with a key and compared by `ring`.
pub(super) fn is_same(a: &[u8], b: &[u8]) -> bool {
    let key = hmac::Key::new(hmac::HMAC_SHA256, b"compare");
    hmac::verify(&key, a, hmac::sign(&key, b).as_ref()).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn credential(password: &str) -> ScramCredential {
        let hash = ScramHash::Sha256;
        let rounds = NonZeroU32::new(ITERATIONS_MIN).expect("more than none");
        ScramCredential::of_salted(hash, &hash.salted(password, b"salt", rounds), b"salt", ITERATIONS_MIN)
    }

    #[test]
    fn a_password_is_checked_and_never_shown() {
        let kept = credential("pencil");
        assert!(kept.is_of(ScramHash::Sha256, "pencil"));
        assert!(!kept.is_of(ScramHash::Sha256, "pen") && !kept.is_of(ScramHash::Sha512, "pencil"));
        assert_eq!(format!("{kept:?}"), "ScramCredential { iterations: 4096, .. }");
    }

    #[test]
    fn it_reads_back_from_a_file_and_a_short_proof_is_none() {
        let kept = credential("pencil");
        let text = serde_json::to_string(&kept).expect("text");
        assert_eq!(serde_json::from_str::<ScramCredential>(&text).expect("it was just written"), kept);
        assert!(
            !kept.proves(ScramHash::Sha256, "messages", b"") && !kept.proves(ScramHash::Sha256, "messages", &[0; 32])
        );
    }
}
