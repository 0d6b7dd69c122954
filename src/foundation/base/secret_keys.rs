//! The secret keys in a configuration, and the values that no client may predict: SCRAM nonces, and
//! the ids and HMACs of delegation tokens.
//!
//! Clients see outputs of the [`Prng`] in member and topic ids, and can compute the next ones. So
//! the `Prng` only makes each input unique, and an HMAC with the host's secret key makes the value
//! unpredictable.

use crate::prng::Prng;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use kafkarium_protocol::sasl::ScramHash;
use ring::hmac::Tag;
use std::fmt;
use std::sync::Arc;
use uuid::Uuid;

/// A key from the operating system's random numbers. The default is all zeros, so that a seed
/// repeats a simulated run.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SecureRandomKey(pub [u8; 32]);

impl fmt::Debug for SecureRandomKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RandomKey(..)")
    }
}

impl SecureRandomKey {
    /// A nonce for SCRAM: printable, and without commas.
    pub fn generate_nonce(&self, rng: &mut Prng) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(self.random_hmac(rng))
    }

    /// A UUID of version 4.
    pub fn generate_uuid(&self, rng: &mut Prng) -> Uuid {
        let bytes = *self.random_hmac(rng).as_ref().first_chunk().expect("SHA-256 has 32 bytes");
        uuid::Builder::from_random_bytes(bytes).into_uuid()
    }

    fn random_hmac(&self, rng: &mut Prng) -> Tag {
        ScramHash::Sha256.hmac(&self.0, rng.uuid().as_bytes())
    }
}

/// `delegation.token.secret.key`.
#[derive(Clone, PartialEq, Eq)]
pub struct DelegationSecretKey(Arc<[u8]>);

impl fmt::Debug for DelegationSecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenKey(..)")
    }
}

impl DelegationSecretKey {
    /// The key from a setting; `None` if it is empty, which disables tokens.
    pub fn new(text: &str) -> Option<DelegationSecretKey> {
        (!text.is_empty()).then(|| DelegationSecretKey(text.as_bytes().into()))
    }

    /// A token's HMAC, which its bearer has to know (`DelegationTokenManager.createHmac`).
    pub fn token_hmac(&self, id: &str) -> Vec<u8> {
        ScramHash::Sha512.hmac(&self.0, id.as_bytes()).as_ref().to_vec()
    }

    /// The bytes from which a token's SCRAM salt is taken. They are the same on every broker.
    pub fn token_salt(&self, id: &str) -> Tag {
        ScramHash::Sha256.hmac(&self.0, format!("salt of {id}").as_bytes())
    }
}
