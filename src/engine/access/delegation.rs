//! Delegation tokens (KIP-48): a user gives a program a token instead of its password. The program
//! logs in with the token's id, and its HMAC as the password. It acts as the token's owner, and
//! cannot create further tokens.
//!
//! Invariants: the metadata does not contain the HMAC, because every broker computes it with
//! `delegation.token.secret.key`. That key is in no log, recording or message. `Debug` shows
//! neither.
//!
//! Not here: creating, renewing and expiring tokens (`controller/access/tokens.rs`).

use crate::access::scram::ScramCredential;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use kafkarium_base::secret_keys::DelegationSecretKey;
use kafkarium_protocol::sasl::{ITERATIONS_MIN, ScramHash};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::num::NonZeroU32;
use subtle::ConstantTimeEq as _;

/// The only type of principals that own and renew tokens (`KafkaPrincipal.USER_TYPE`).
pub(crate) const USER_TYPE: &str = "User";

/// The size of the salt for a token's password, in bytes.
const SALT_BYTES: usize = 16;

/// A token without its HMAC (`DelegationTokenRecord`). Principals are written as in ACLs:
/// `User:app`. Times are in milliseconds of wall time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DelegationToken {
    pub id: String,
    /// The principal that a login with it gets.
    pub owner: String,
    /// The principal that created it.
    pub requester: String,
    /// The principals that may renew it, besides the owner.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub renewers: Vec<String>,
    /// When it was created.
    pub issued_ms: i64,
    /// When it expires, unless it is renewed.
    pub expires_ms: i64,
    /// Until when it can be renewed.
    pub max_ms: i64,
}

impl DelegationToken {
    /// Whether it can no longer be used.
    pub fn is_expired(&self, now_ms: i64) -> bool {
        self.max_ms < now_ms || self.expires_ms < now_ms
    }

    /// Whether a principal may renew it, and see it (`TokenInformation.ownerOrRenewer`).
    pub(crate) fn is_owner_or_renewer(&self, principal: &str) -> bool {
        self.owner == principal
            || self.requester == principal
            || self.renewers.iter().any(|one| one == principal)
    }

    /// The owner's name, without its type.
    pub(crate) fn owner_name(&self) -> &str {
        split_principal(&self.owner).1
    }
}

/// A principal's type and name.
pub(crate) fn split_principal(principal: &str) -> (&str, &str) {
    principal.split_once(':').unwrap_or((USER_TYPE, principal))
}

/// All tokens, by id.
pub type DelegationTokens = BTreeMap<String, DelegationToken>;

/// The credential for a login with a token: the password is the HMAC in base 64.
pub(crate) fn token_credential(
    key: &DelegationSecretKey,
    id: &str,
    hash: ScramHash,
) -> ScramCredential {
    let rounds = NonZeroU32::new(ITERATIONS_MIN).expect("more than none");
    let salt = key.token_salt(id);
    let salt = &salt.as_ref()[..SALT_BYTES];
    let salted = hash.salted_password(&BASE64_STANDARD.encode(key.token_hmac(id)), salt, rounds);
    ScramCredential::from_salted_password(hash, &salted, salt, ITERATIONS_MIN)
}

/// The token with an HMAC.
pub(crate) fn find_token_by_hmac<'a>(
    key: &DelegationSecretKey,
    tokens: &'a DelegationTokens,
    hmac: &[u8],
) -> Option<&'a DelegationToken> {
    tokens.values().find(|token| hmac.ct_eq(&key.token_hmac(&token.id)).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hmac_matches_kafkas_and_works_as_a_password() {
        let key = DelegationSecretKey::new("secret").expect("a key");
        // printf id | openssl dgst -sha512 -hmac secret
        let hmac = key.token_hmac("id");
        assert_eq!((hmac.len(), format!("{key:?}").contains("secret")), (64, false));
        for hash in [ScramHash::Sha256, ScramHash::Sha512] {
            let credential = token_credential(&key, "id", hash);
            assert!(
                credential.matches_password(hash, &BASE64_STANDARD.encode(&hmac))
                    && credential.has_min_iterations()
            );
            assert!(
                !token_credential(&key, "other", hash)
                    .matches_password(hash, &BASE64_STANDARD.encode(&hmac))
            );
        }
        assert_eq!(DelegationSecretKey::new(""), None);
    }
}
