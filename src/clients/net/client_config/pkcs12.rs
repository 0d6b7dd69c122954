//! Opens PKCS12 stores (RFC 7292) with `p12-keystore`.
//!
//! The library refuses some stores of OpenSSL and Java: those with PBMAC1, MD5, two-key 3DES, RC2
//! of 128 bits, more than a million iterations, a key with its own password, or a password with an
//! emoji. This module checks and decrypts such a store, and passes it to the library without its
//! protection.
//!
//! Invariants: a store with a checksum opens only if the checksum matches. No error contains the
//! content of a store.
//!
//! Not here: other types of stores (`keystores.rs`), and ciphers (`encryption.rs`).

use super::encryption::{
    KeyStoreDecryptionError, KeyStorePassword, check_iterations, decrypt, decrypt_key,
};
use hmac::digest::block_api::BlockSizeUser;
use hmac::digest::{Digest, FixedOutputReset};
use hmac::{KeyInit, Mac, SimpleHmac};
use kafkarium_base::panics;
use p12_keystore::{Pkcs12Archive, PrivateKeyBag};
use pkcs8::ObjectIdentifier;
use pkcs8::der::asn1::OctetString;
use pkcs8::der::{Any, AnyRef, Decode, Encode, Tag};
use pkcs8::pkcs5::pbes2::{Kdf, Pbkdf2Prf};
use pkcs8::spki::AlgorithmIdentifierRef;
use pkcs12::cms::content_info::ContentInfo;
use pkcs12::cms::encrypted_data::EncryptedData;
use pkcs12::kdf::{Pkcs12KeyType, derive_key};
use pkcs12::safe_bag::SafeContents;
use pkcs12::{AuthenticatedSafe, MacData, PKCS_12_KEY_BAG_OID, PKCS_12_PKCS8_KEY_BAG_OID, Pfx};
use ring::pbkdf2;
use rustls::pki_types::CertificateDer;
use std::num::NonZeroU32;
use std::ops::RangeInclusive;

/// Content types (RFC 5652).
const DATA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.7.1");
const ENCRYPTED_DATA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.7.6");
/// The checksum of RFC 9579.
const PBMAC1: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.5.14");
/// The lengths of its key. With a shorter key, wrong passwords could match.
const PBMAC1_KEY_BYTES: RangeInclusive<u16> = 20..=256;

/// Opens a store. `key_password` is tried for keys that `password` does not decrypt.
///
/// # Errors
/// See `KeyStoreDecryptionError`.
pub fn open(
    bytes: &[u8],
    password: &str,
    key_password: Option<&str>,
) -> Result<Pkcs12Archive, KeyStoreDecryptionError> {
    // The library panics if the cost of scrypt is zero.
    panics::silence_expected();
    match panics::catch_expected(|| Pkcs12Archive::from_pkcs12(bytes, password)) {
        Ok(Ok(archive)) => return Ok(archive),
        Ok(Err(p12_keystore::error::Error::MacError(_))) if !password.is_empty() => {
            return Err(KeyStoreDecryptionError::WrongPassword);
        }
        _ => {}
    }

    let plain =
        match strip_mac_and_encryption(bytes, &KeyStorePassword::new(password), key_password) {
            // OpenSSL hashes no final zero if there is no password.
            Err(KeyStoreDecryptionError::WrongPassword) if password.is_empty() => {
                strip_mac_and_encryption(
                    bytes,
                    &KeyStorePassword { text: "", utf16: Vec::new() },
                    key_password,
                )
            }
            result => result,
        };
    Pkcs12Archive::from_pkcs12(&plain?, "").map_err(|_| KeyStoreDecryptionError::Damaged)
}

/// The store without checksum and encryption.
fn strip_mac_and_encryption(
    bytes: &[u8],
    password: &KeyStorePassword<'_>,
    key_password: Option<&str>,
) -> Result<Vec<u8>, KeyStoreDecryptionError> {
    let mut pfx = Pfx::from_der(bytes)?;
    if let Some(mac) = pfx.mac_data.take() {
        let contents = pfx.auth_safe.content.value();
        if mac.mac.algorithm.oid == PBMAC1 {
            verify_pbmac1(&mac, password.text, contents)?;
        } else if compute_mac(&mac, password, contents)? != mac.mac.digest.as_bytes() {
            return Err(KeyStoreDecryptionError::WrongPassword);
        }
    }
    decrypt_contents(&mut pfx, password, key_password)?;
    Ok(pfx.to_der()?)
}

/// The store with its checksum, and without encryption. Java reads such a trust store without a
/// password.
///
/// # Errors
/// See `KeyStoreDecryptionError`.
pub fn strip_encryption(bytes: &[u8], password: &str) -> Result<Vec<u8>, KeyStoreDecryptionError> {
    let mut pfx = Pfx::from_der(bytes)?;
    let password = KeyStorePassword::new(password);
    decrypt_contents(&mut pfx, &password, None)?;
    if let Some(mac) = &mut pfx.mac_data {
        mac.mac.digest =
            OctetString::new(compute_mac(mac, &password, pfx.auth_safe.content.value())?)?;
    }
    Ok(pfx.to_der()?)
}

/// Replaces the encrypted parts of a store with their plain text. A private key that `password`
/// does not open is tried with `key_password`.
fn decrypt_contents(
    pfx: &mut Pfx,
    password: &KeyStorePassword<'_>,
    key_password: Option<&str>,
) -> Result<(), KeyStoreDecryptionError> {
    let mut safes = AuthenticatedSafe::from_der(pfx.auth_safe.content.value())?;
    for safe in &mut safes {
        let mut bags = match safe.content_type {
            DATA => SafeContents::from_der(safe.content.value())?,
            ENCRYPTED_DATA => {
                let info = safe.content.decode_as::<EncryptedData>()?.enc_content_info;
                let data = info.encrypted_content.ok_or(KeyStoreDecryptionError::Damaged)?;
                SafeContents::from_der(&decrypt(&info.content_enc_alg, data.as_bytes(), password)?)?
            }
            other => return Err(KeyStoreDecryptionError::UnsupportedEncryption(other.to_string())),
        };

        // Secret keys are of no use for TLS.
        bags.retain(|bag| bag.bag_id != pkcs12::PKCS_12_SECRET_BAG_OID);
        for bag in &mut bags {
            // Decoding keeps the tag around the value, and encoding adds one.
            bag.bag_value = AnyRef::from_der(&bag.bag_value)?.value().to_vec();
            if bag.bag_id == PKCS_12_PKCS8_KEY_BAG_OID {
                bag.bag_id = PKCS_12_KEY_BAG_OID;
                bag.bag_value = match (decrypt_key(&bag.bag_value, password), key_password) {
                    (Err(KeyStoreDecryptionError::WrongPassword), Some(own)) => {
                        decrypt_key(&bag.bag_value, &KeyStorePassword::new(own))
                    }
                    (result, _) => result,
                }?;
            }
        }

        *safe = ContentInfo {
            content_type: DATA,
            content: Any::new(Tag::OctetString, bags.to_der()?)?,
        };
    }
    pfx.auth_safe.content = Any::new(Tag::OctetString, safes.to_der()?)?;
    Ok(())
}

/// The checksum of RFC 7292, with the hash, salt and iterations of `mac`.
fn compute_mac(
    mac: &MacData,
    password: &KeyStorePassword<'_>,
    contents: &[u8],
) -> Result<Vec<u8>, KeyStoreDecryptionError> {
    fn with<D>(
        mac: &MacData,
        password: &KeyStorePassword<'_>,
        contents: &[u8],
    ) -> Result<Vec<u8>, KeyStoreDecryptionError>
    where
        D: Digest + FixedOutputReset + BlockSizeUser,
    {
        check_iterations(mac.iterations)?;
        let salt = mac.mac_salt.as_bytes();
        let length = <D as Digest>::output_size();
        let key =
            derive_key::<D>(&password.utf16, salt, Pkcs12KeyType::Mac, mac.iterations, length)?;
        let hmac = SimpleHmac::<D>::new_from_slice(&key).expect("HMAC takes keys of any length");
        Ok(hmac.chain_update(contents).finalize().into_bytes().to_vec())
    }

    let oid = mac.mac.algorithm.oid.to_string();
    let with = match oid.as_str() {
        "1.2.840.113549.2.5" => with::<md5::Md5>,
        "1.3.14.3.2.26" => with::<sha1::Sha1>,
        "2.16.840.1.101.3.4.2.1" => with::<sha2::Sha256>,
        "2.16.840.1.101.3.4.2.2" => with::<sha2::Sha384>,
        "2.16.840.1.101.3.4.2.3" => with::<sha2::Sha512>,
        "2.16.840.1.101.3.4.2.4" => with::<sha2::Sha224>,
        "2.16.840.1.101.3.4.2.5" => with::<sha2::Sha512_224>,
        "2.16.840.1.101.3.4.2.6" => with::<sha2::Sha512_256>,
        _ => return Err(KeyStoreDecryptionError::UnsupportedChecksum(oid)),
    };
    with(mac, password, contents)
}

/// Checks a checksum of RFC 9579: HMAC with a key from PBKDF2.
fn verify_pbmac1(
    mac: &MacData,
    password: &str,
    contents: &[u8],
) -> Result<(), KeyStoreDecryptionError> {
    let parameters =
        mac.mac.algorithm.parameters.as_ref().ok_or(KeyStoreDecryptionError::Damaged)?;
    let [kdf, scheme] = parameters.decode_as::<Vec<AlgorithmIdentifierRef<'_>>>()?[..] else {
        return Err(KeyStoreDecryptionError::Damaged);
    };
    let (_, _, hmac) = pbmac1_algorithms(scheme.oid)?;
    let Ok(Kdf::Pbkdf2(kdf)) = Kdf::try_from(kdf) else { return Err(unsupported_pbmac1(kdf.oid)) };
    let (_, prf, _) = pbmac1_algorithms(kdf.prf.oid())?;

    check_iterations(kdf.iteration_count)?;
    let iterations =
        NonZeroU32::new(kdf.iteration_count).ok_or(KeyStoreDecryptionError::Damaged)?;
    let length = kdf
        .key_length
        .filter(|length| PBMAC1_KEY_BYTES.contains(length))
        .ok_or(KeyStoreDecryptionError::Damaged)?;

    let mut key = vec![0; usize::from(length)];
    pbkdf2::derive(prf, iterations, kdf.salt.as_ref(), password.as_bytes(), &mut key);
    ring::hmac::verify(&ring::hmac::Key::new(hmac, &key), contents, mac.mac.digest.as_bytes())
        .map_err(|_| KeyStoreDecryptionError::WrongPassword)
}

fn unsupported_pbmac1(oid: ObjectIdentifier) -> KeyStoreDecryptionError {
    KeyStoreDecryptionError::UnsupportedChecksum(format!("PBMAC1 with {oid}"))
}

/// The algorithms of `ring` for PBKDF2 and HMAC with a hash.
fn pbmac1_algorithms(
    hash: ObjectIdentifier,
) -> Result<(Pbkdf2Prf, pbkdf2::Algorithm, ring::hmac::Algorithm), KeyStoreDecryptionError> {
    let known = [
        (
            Pbkdf2Prf::HmacWithSha1,
            pbkdf2::PBKDF2_HMAC_SHA1,
            ring::hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        ),
        (Pbkdf2Prf::HmacWithSha256, pbkdf2::PBKDF2_HMAC_SHA256, ring::hmac::HMAC_SHA256),
        (Pbkdf2Prf::HmacWithSha384, pbkdf2::PBKDF2_HMAC_SHA384, ring::hmac::HMAC_SHA384),
        (Pbkdf2Prf::HmacWithSha512, pbkdf2::PBKDF2_HMAC_SHA512, ring::hmac::HMAC_SHA512),
    ];
    known.into_iter().find(|(prf, ..)| prf.oid() == hash).ok_or_else(|| unsupported_pbmac1(hash))
}

/// The first key by alias that has a certificate, in PKCS8, with its certificate chain.
pub(crate) fn first_identity(
    archive: Pkcs12Archive,
) -> Option<(Vec<u8>, Vec<CertificateDer<'static>>)> {
    let Pkcs12Archive { mut keys, certs, .. } = archive;
    keys.sort_by(|one, other| one.friendly_name.cmp(&other.friendly_name));
    let certificate_of = |key: &PrivateKeyBag| {
        let id = key.local_key_id.as_ref()?;
        certs.iter().find(|bag| bag.local_key_id.as_ref() == Some(&id.0))
    };
    let (key, first) = keys.iter().find_map(|key| Some((key, certificate_of(key)?)))?;

    let mut chain = vec![&first.cert];
    while let Some(last) = chain.last().filter(|last| last.issuer() != last.subject())
        && let Some(next) = certs.iter().find(|bag| bag.cert.subject() == last.issuer())
        && !chain.contains(&&next.cert)
    {
        chain.push(&next.cert);
    }
    Some((
        key.key.as_der().to_vec(),
        chain.iter().map(|one| one.as_der().to_vec().into()).collect(),
    ))
}
