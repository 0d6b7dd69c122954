//! Decrypts keys and parts of stores with a password, in the schemes of OpenSSL and Java.
//!
//! Ciphers, hashes and the key derivations of PBES2 and PKCS12 come from RustCrypto. This module
//! combines them for the older schemes, because no maintained crate decrypts those.
//!
//! Invariants: the work for a key derivation has a limit. No error contains a password or a key.
//!
//! Not here: the formats of files (`keystores.rs`, `pkcs12.rs`).

use aes::{Aes128, Aes192, Aes256};
use cbc::Decryptor;
use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, InnerIvInit, KeyInit};
use des::{Des, TdesEde2, TdesEde3};
use md5::{Digest, Md5};
use pkcs8::der::{self, AnyRef, Decode};
use pkcs8::pkcs5::pbes2::{self, Kdf};
use pkcs8::spki::AlgorithmIdentifierOwned;
use pkcs12::kdf::{Pkcs12KeyType, derive_key};
use pkcs12::pbe_params::{EncryptedPrivateKeyInfo, Pkcs12PbeParams};
use rc2::Rc2;
use sha1::Sha1;

/// The most iterations of a key derivation, as in Java (`PKCS12KeyStore`).
const ITERATIONS_MAX: u32 = 5_000_000;
/// The most work of scrypt, as the bytes of memory that all its lanes fill.
const SCRYPT_BYTES_MAX: u128 = 1 << 30;

/// Why a store or a key cannot be decrypted. The texts continue the name of a setting.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeyStoreDecryptionError {
    /// The checksum or the decrypted data does not match.
    #[error("its password is wrong, or it is damaged")]
    WrongPassword,
    /// The structure is invalid.
    #[error("it is damaged")]
    Damaged,
    /// With the algorithm's name or object identifier.
    #[error(
        "its encryption ({0}) is not supported: encrypt it with AES, by `openssl pkcs8 -topk8` or \
         `openssl pkcs12 -export`"
    )]
    UnsupportedEncryption(String),
    /// With the algorithm's object identifier.
    #[error(
        "its checksum ({0}) is not supported: export it again with `openssl pkcs12 -export \
         -macalg sha256`"
    )]
    UnsupportedChecksum(String),
    /// The key derivation exceeds a limit.
    #[error(
        "its password is hashed with more than {ITERATIONS_MAX} iterations, or 1 GiB of scrypt: \
         export it again with less"
    )]
    TooManyIterations,
}

impl From<der::Error> for KeyStoreDecryptionError {
    fn from(error: der::Error) -> KeyStoreDecryptionError {
        match error.kind() {
            der::ErrorKind::OidUnknown { oid } => {
                KeyStoreDecryptionError::UnsupportedEncryption(oid.to_string())
            }
            _ => KeyStoreDecryptionError::Damaged,
        }
    }
}

/// A password in the two encodings that key derivations take.
pub(crate) struct KeyStorePassword<'a> {
    pub text: &'a str,
    /// With a final zero (RFC 7292, appendix B.1).
    pub utf16: Vec<u8>,
}

impl KeyStorePassword<'_> {
    pub(crate) fn new(text: &str) -> KeyStorePassword<'_> {
        KeyStorePassword {
            text,
            utf16: text.encode_utf16().chain([0]).flat_map(u16::to_be_bytes).collect(),
        }
    }
}

/// Checks the iterations of a key derivation.
///
/// # Errors
/// If there are none, or too many.
pub(crate) fn check_iterations(count: impl Into<i64>) -> Result<(), KeyStoreDecryptionError> {
    match count.into() {
        ..1 => Err(KeyStoreDecryptionError::Damaged),
        count if count > i64::from(ITERATIONS_MAX) => {
            Err(KeyStoreDecryptionError::TooManyIterations)
        }
        _ => Ok(()),
    }
}

/// Decrypts a key in PKCS8 (`EncryptedPrivateKeyInfo`).
///
/// # Errors
/// See [`KeyStoreDecryptionError`].
pub(crate) fn decrypt_key(
    encrypted: &[u8],
    password: &KeyStorePassword<'_>,
) -> Result<Vec<u8>, KeyStoreDecryptionError> {
    let info = EncryptedPrivateKeyInfo::from_der(encrypted)?;
    decrypt(&info.encryption_algorithm, info.encrypted_data.as_bytes(), password)
}

/// Decrypts a value in DER.
///
/// # Errors
/// See [`KeyStoreDecryptionError`].
pub(crate) fn decrypt(
    algorithm: &AlgorithmIdentifierOwned,
    data: &[u8],
    password: &KeyStorePassword<'_>,
) -> Result<Vec<u8>, KeyStoreDecryptionError> {
    let oid = algorithm.oid.to_string();
    let text = password.text.as_bytes();
    let unsupported = || KeyStoreDecryptionError::UnsupportedEncryption(oid.clone());
    let parameters = algorithm.parameters.as_ref().ok_or_else(unsupported)?;

    if algorithm.oid == pbes2::PBES2_OID {
        let parameters: pbes2::Parameters = parameters.decode_as()?;
        check_kdf(&parameters.kdf)?;
        return require_der(parameters.decrypt(text, data).ok());
    }

    let Pkcs12PbeParams { salt, iterations } = parameters.decode_as().map_err(|_| unsupported())?;
    check_iterations(iterations)?;
    let salt = salt.as_bytes();
    let derive =
        |purpose, length| derive_key::<Sha1>(&password.utf16, salt, purpose, iterations, length);
    let key = |length| derive(Pkcs12KeyType::EncryptionKey, length);
    let iv = || derive(Pkcs12KeyType::Iv, 8);

    require_der(match oid.as_str() {
        // RFC 7292, appendix C.
        "1.2.840.113549.1.12.1.3" => decrypt_cbc::<TdesEde3>(&key(24)?, &iv()?, data),
        "1.2.840.113549.1.12.1.4" => decrypt_cbc::<TdesEde2>(&key(16)?, &iv()?, data),
        "1.2.840.113549.1.12.1.5" => decrypt_cbc::<Rc2>(&key(16)?, &iv()?, data),
        "1.2.840.113549.1.12.1.6" => decrypt_cbc::<Rc2>(&key(5)?, &iv()?, data),
        // PBES1 (RFC 8018, section 6.1).
        "1.2.840.113549.1.5.3" => decrypt_pbes1::<Md5>(text, salt, iterations, data),
        "1.2.840.113549.1.5.10" => decrypt_pbes1::<Sha1>(text, salt, iterations, data),
        "1.3.6.1.4.1.42.2.19.1" => decrypt_jceks(text, salt, iterations, data),
        _ => return Err(unsupported()),
    })
}

fn check_kdf(kdf: &Kdf) -> Result<(), KeyStoreDecryptionError> {
    match kdf {
        Kdf::Pbkdf2(pbkdf2) => check_iterations(pbkdf2.iteration_count),
        Kdf::Scrypt(scrypt) => {
            let blocks = u128::from(scrypt.cost_parameter) * u128::from(scrypt.block_size);
            match 128 * blocks * u128::from(scrypt.parallelization) {
                0 => Err(KeyStoreDecryptionError::Damaged),
                1..=SCRYPT_BYTES_MAX => Ok(()),
                _ => Err(KeyStoreDecryptionError::TooManyIterations),
            }
        }
        other => Err(KeyStoreDecryptionError::UnsupportedEncryption(other.oid().to_string())),
    }
}

/// Decrypts a key in OpenSSL's traditional PEM, by its header `DEK-Info: CIPHER,IV`.
///
/// # Errors
/// See [`KeyStoreDecryptionError`].
pub(crate) fn decrypt_legacy_pem(
    dek_info: &str,
    data: &[u8],
    password: &str,
) -> Result<Vec<u8>, KeyStoreDecryptionError> {
    let (cipher, iv) = dek_info.split_once(',').ok_or(KeyStoreDecryptionError::Damaged)?;
    let iv = hex::decode(iv.trim()).map_err(|_| KeyStoreDecryptionError::Damaged)?;

    // OpenSSL's `EVP_BytesToKey`, with MD5 and one iteration.
    let seed = [password.as_bytes(), iv.get(..8).ok_or(KeyStoreDecryptionError::Damaged)?].concat();
    let first = Md5::digest(&seed);
    let key = [first, Md5::new().chain_update(first).chain_update(&seed).finalize()].concat();

    require_der(match cipher {
        "AES-128-CBC" => decrypt_cbc::<Aes128>(&key[..16], &iv, data),
        "AES-192-CBC" => decrypt_cbc::<Aes192>(&key[..24], &iv, data),
        "AES-256-CBC" => decrypt_cbc::<Aes256>(&key, &iv, data),
        "DES-EDE3-CBC" => decrypt_cbc::<TdesEde3>(&key[..24], &iv, data),
        "DES-CBC" => decrypt_cbc::<Des>(&key[..8], &iv, data),
        _ => {
            return Err(KeyStoreDecryptionError::UnsupportedEncryption(format!(
                "{:.32}",
                cipher.escape_debug().to_string()
            )));
        }
    })
}

/// About one wrong password in 256 gives a valid padding, so the result also has to be one value in
/// DER.
fn require_der(decrypted: Option<Vec<u8>>) -> Result<Vec<u8>, KeyStoreDecryptionError> {
    decrypted
        .filter(|bytes| AnyRef::from_der(bytes).is_ok())
        .ok_or(KeyStoreDecryptionError::WrongPassword)
}

fn decrypt_cbc<C: BlockCipherDecrypt + KeyInit>(
    key: &[u8],
    iv: &[u8],
    data: &[u8],
) -> Option<Vec<u8>> {
    let decryptor = Decryptor::inner_iv_init(C::new_from_slice(key).ok()?, iv.try_into().ok()?);
    decryptor.decrypt_padded_vec::<Pkcs7>(data).ok()
}

fn decrypt_pbes1<D: Digest>(
    password: &[u8],
    salt: &[u8],
    iterations: i32,
    data: &[u8],
) -> Option<Vec<u8>> {
    let derived =
        (0..iterations).fold([password, salt].concat(), |hash, _| D::digest(hash).to_vec());
    decrypt_cbc::<Des>(&derived[..8], &derived[8..16], data)
}

/// Java's `PBEWithMD5AndTripleDES`: each half of the salt gives 16 bytes of key and IV.
fn decrypt_jceks(password: &[u8], salt: &[u8], iterations: i32, data: &[u8]) -> Option<Vec<u8>> {
    let step =
        |hash: Vec<u8>, _| Md5::new().chain_update(hash).chain_update(password).finalize().to_vec();
    let halves = [salt.get(..4)?, salt.get(4..)?];
    let derived = halves.map(|half| (0..iterations).fold(half.to_vec(), step)).concat();
    decrypt_cbc::<TdesEde3>(&derived[..24], &derived[24..], data)
}
