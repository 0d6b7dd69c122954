//! Reads certificates and keys from PKCS12 stores (RFC 7292), as `keytool` and `openssl` write them.
//!
//! Invariants: a modified or incomplete store is an error, and so is a wrong password. No error contains the content of
//! a store.
//!
//! Not here: other types of stores, and the choice of a certificate (`stores`).

use super::der::{self, INTEGER, OCTET_STRING, OID, SEQUENCE, SET, explicit, implicit};
use crate::sorted::Sorting;
use cbc::Decryptor;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, InnerIvInit, KeyInit, block_padding::Pkcs7};
use pkcs8::EncryptedPrivateKeyInfoRef;
use ring::{digest, hmac};

/// Type of contents (RFC 5652): plain data.
pub const DATA: &[u8] = b"\x2A\x86\x48\x86\xF7\x0D\x01\x07\x01";
const ENCRYPTED_DATA: &[u8] = b"\x2A\x86\x48\x86\xF7\x0D\x01\x07\x06";
/// Type of bag: a key.
const KEY_BAG: &[u8] = b"\x2A\x86\x48\x86\xF7\x0D\x01\x0C\x0A\x01\x01";
/// An encrypted key.
pub const SHROUDED_KEY_BAG: &[u8] = b"\x2A\x86\x48\x86\xF7\x0D\x01\x0C\x0A\x01\x02";
pub const CERTIFICATE_BAG: &[u8] = b"\x2A\x86\x48\x86\xF7\x0D\x01\x0C\x0A\x01\x03";
/// The type of certificate.
pub const X509: &[u8] = b"\x2A\x86\x48\x86\xF7\x0D\x01\x09\x16\x01";
/// An attribute of a bag: its alias.
pub const FRIENDLY_NAME: &[u8] = b"\x2A\x86\x48\x86\xF7\x0D\x01\x09\x14";
/// The id that a key shares with its certificate.
pub const LOCAL_KEY_ID: &[u8] = b"\x2A\x86\x48\x86\xF7\x0D\x01\x09\x15";
/// The encryption of Java up to 8 and OpenSSL up to 1: the last number is the algorithm.
const OLD_ENCRYPTION: &[u8] = b"\x2A\x86\x48\x86\xF7\x0D\x01\x0C\x01";
/// More rounds would only block this program.
const ROUNDS_MAX: u32 = 1_000_000;

/// The purpose of a derived key (RFC 7292, appendix B.3).
#[derive(Clone, Copy)]
enum Purpose {
    Encryption = 1,
    InitialVector = 2,
    Integrity = 3,
}

/// The contents of a store, in its order.
#[derive(Default)]
pub struct Store {
    pub keys: Vec<Key>,
    pub certificates: Vec<Certificate>,
}

/// A key in PKCS8, decrypted.
pub struct Key {
    /// Its alias, in UTF-16.
    pub name: Vec<u8>,
    /// The id that its certificate has too.
    pub id: Option<Vec<u8>>,
    pub der: Vec<u8>,
}

pub struct Certificate {
    /// The id that its key has too, if it has one.
    pub id: Option<Vec<u8>>,
    pub der: Vec<u8>,
}

/// Derives a key from a password, which is in UTF-16 with a zero at its end (RFC 7292, appendix B.2).
fn derive(
    with: &'static digest::Algorithm,
    password: &[u8],
    salt: &[u8],
    rounds: u32,
    purpose: Purpose,
    size: usize,
) -> Vec<u8> {
    let block = with.block_len();
    let stretched =
        |bytes: &[u8]| -> Vec<u8> { bytes.iter().copied().cycle().take(bytes.len().div_ceil(block) * block).collect() };
    let mut mixed = [stretched(salt), stretched(password)].concat();
    let mut derived = Vec::new();
    while derived.len() < size {
        let mut hash = digest::digest(with, &[&vec![purpose as u8; block], mixed.as_slice()].concat());
        for _ in 1..rounds {
            hash = digest::digest(with, hash.as_ref());
        }
        derived.extend(hash.as_ref());
        // Each block is increased by the hash, plus one.
        for chunk in mixed.chunks_mut(block) {
            let hashed = hash.as_ref().iter().copied().cycle().take(block).collect::<Vec<_>>();
            let mut carry = 1;
            for (byte, add) in chunk.iter_mut().zip(hashed).rev() {
                let sum = u16::from(*byte) + u16::from(add) + carry;
                *byte = sum.to_be_bytes()[1];
                carry = sum >> 8;
            }
        }
    }
    derived.truncate(size);
    derived
}

/// A password in UTF-16 with a final zero, as stores hash it.
fn wide(password: &str) -> Vec<u8> {
    password.encode_utf16().chain([0]).flat_map(u16::to_be_bytes).collect()
}

/// The checksum that proves that a store is complete: HMAC with SHA-256.
pub fn seal(password: &str, salt: &[u8], rounds: u32, contents: &[u8]) -> Vec<u8> {
    let key = derive(&digest::SHA256, &wide(password), salt, rounds, Purpose::Integrity, 32);
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), contents).as_ref().to_vec()
}

fn unpadded<C: BlockCipherDecrypt>(cipher: C, vector: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
    let vector = vector.try_into().ok()?;
    Decryptor::inner_iv_init(cipher, vector).decrypt_padded_vec::<Pkcs7>(sealed).ok()
}

/// A password, in the two forms in which it is hashed.
struct Password<'a> {
    text: &'a str,
    wide: Vec<u8>,
}

impl Password<'_> {
    /// Decrypts data with an algorithm and its parameters. `None`: the password is wrong, or the algorithm is unknown.
    fn open(&self, algorithm: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        let [(OID, name), parameters @ ..] = &der::fields(algorithm)?[..] else { return None };
        let Some([kind]) = name.strip_prefix(OLD_ENCRYPTION) else {
            let whole =
                der::field(SEQUENCE, &[&der::field(SEQUENCE, &[algorithm]), &der::field(OCTET_STRING, &[sealed])]);
            let info = EncryptedPrivateKeyInfoRef::try_from(whole.as_slice()).ok()?;
            return info.encryption_algorithm.decrypt(self.text, sealed).ok();
        };
        let [(SEQUENCE, parameters)] = parameters else { return None };
        let [(OCTET_STRING, salt), (INTEGER, rounds)] = der::fields(parameters)?[..] else { return None };
        let rounds = der::number(rounds).filter(|rounds| *rounds <= ROUNDS_MAX)?;
        let derived =
            |purpose, size| derive(&digest::SHA1_FOR_LEGACY_USE_ONLY, &self.wide, salt, rounds, purpose, size);
        let (key, vector) = (|size| derived(Purpose::Encryption, size), derived(Purpose::InitialVector, 8));
        match kind {
            3 => unpadded(des::TdesEde3::new_from_slice(&key(24)).ok()?, &vector, sealed),
            4 => unpadded(des::TdesEde2::new_from_slice(&key(16)).ok()?, &vector, sealed),
            5 => unpadded(rc2::Rc2::new_with_eff_key_len(&key(16), 128), &vector, sealed),
            6 => unpadded(rc2::Rc2::new_with_eff_key_len(&key(5), 40), &vector, sealed),
            _ => None,
        }
    }

    /// Whether the checksum of the contents was made with this password. An unknown type of checksum is accepted, because the contents are
    /// encrypted anyway.
    fn fits(&self, seal: &[u8], contents: &[u8]) -> Option<bool> {
        let [(SEQUENCE, hash), (OCTET_STRING, salt), rounds @ ..] = &der::fields(seal)?[..] else { return None };
        let [(SEQUENCE, algorithm), (OCTET_STRING, expected)] = der::fields(hash)?[..] else { return None };
        let [(OID, name), ..] = der::fields(algorithm)?[..] else { return None };
        let (hash, seal) = match name {
            b"\x2B\x0E\x03\x02\x1A" => (&digest::SHA1_FOR_LEGACY_USE_ONLY, hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY),
            b"\x60\x86\x48\x01\x65\x03\x04\x02\x01" => (&digest::SHA256, hmac::HMAC_SHA256),
            b"\x60\x86\x48\x01\x65\x03\x04\x02\x02" => (&digest::SHA384, hmac::HMAC_SHA384),
            b"\x60\x86\x48\x01\x65\x03\x04\x02\x03" => (&digest::SHA512, hmac::HMAC_SHA512),
            _ => return Some(true),
        };
        let rounds = match rounds {
            [(INTEGER, rounds)] => der::number(rounds).filter(|rounds| *rounds <= ROUNDS_MAX)?,
            _ => 1,
        };
        let key = derive(hash, &self.wide, salt, rounds, Purpose::Integrity, hash.output_len());
        Some(hmac::verify(&hmac::Key::new(seal, &key), contents, expected).is_ok())
    }

    /// The bags in a part of a store.
    fn bags(&self, part: &[u8]) -> Option<Vec<u8>> {
        let [(OID, kind), (EXPLICIT_0, content)] = der::fields(part)?[..] else { return None };
        match kind {
            DATA => {
                let [(OCTET_STRING, bags)] = der::fields(content)?[..] else { return None };
                Some(bags.to_vec())
            }
            ENCRYPTED_DATA => {
                let [(SEQUENCE, content)] = der::fields(content)?[..] else { return None };
                let [(INTEGER, _), (SEQUENCE, content), ..] = der::fields(content)?[..] else { return None };
                let [(OID, _), (SEQUENCE, algorithm), (IMPLICIT_0, sealed)] = der::fields(content)?[..] else {
                    return None;
                };
                self.open(algorithm, sealed)
            }
            _ => None,
        }
    }

    /// Adds the contents of a bag to the store. Other types of bags are not needed.
    fn unpack(&self, bag: &[u8], store: &mut Store) -> Option<()> {
        let [(OID, kind), (EXPLICIT_0, value), attributes @ ..] = &der::fields(bag)?[..] else { return None };
        let attribute = |name| attributes.first().and_then(|(_, attributes)| attribute(attributes, name));
        let id = attribute(LOCAL_KEY_ID);
        let [(SEQUENCE, inside)] = der::fields(value)?[..] else { return None };
        let key = match *kind {
            KEY_BAG => value.to_vec(),
            SHROUDED_KEY_BAG => {
                let [(SEQUENCE, algorithm), (OCTET_STRING, sealed)] = der::fields(inside)?[..] else { return None };
                self.open(algorithm, sealed)?
            }
            CERTIFICATE_BAG => {
                let [(OID, X509), (EXPLICIT_0, certificate)] = der::fields(inside)?[..] else { return None };
                let [(OCTET_STRING, der)] = der::fields(certificate)?[..] else { return None };
                store.certificates.push(Certificate { id, der: der.to_vec() });
                return Some(());
            }
            _ => return Some(()),
        };
        store.keys.push(Key { name: attribute(FRIENDLY_NAME).unwrap_or_default(), id, der: key });
        Some(())
    }

    fn read(&self, bytes: &[u8]) -> Option<Store> {
        let [(SEQUENCE, whole)] = der::fields(bytes)?[..] else { return None };
        let [(INTEGER, _version), (SEQUENCE, contents), seal @ ..] = &der::fields(whole)?[..] else { return None };
        let [(OID, DATA), (EXPLICIT_0, contents)] = der::fields(contents)?[..] else { return None };
        let [(OCTET_STRING, contents)] = der::fields(contents)?[..] else { return None };
        if let [(SEQUENCE, seal)] = seal
            && !self.fits(seal, contents)?
        {
            return None;
        }
        let [(SEQUENCE, parts)] = der::fields(contents)?[..] else { return None };
        let mut store = Store::default();
        for (_, part) in der::fields(parts)? {
            let bags = self.bags(part)?;
            let [(SEQUENCE, bags)] = der::fields(&bags)?[..] else { return None };
            for (_, bag) in der::fields(bags)? {
                self.unpack(bag, &mut store)?;
            }
        }
        Some(store)
    }
}

const EXPLICIT_0: u8 = explicit(0);
const IMPLICIT_0: u8 = implicit(0);

/// The value of a bag's attribute.
fn attribute(attributes: &[u8], wanted: &[u8]) -> Option<Vec<u8>> {
    der::fields(attributes)?.into_iter().find_map(|(_, attribute)| match der::fields(attribute)?[..] {
        [(OID, name), (SET, values)] if name == wanted => Some(der::fields(values)?.first()?.1.to_vec()),
        _ => None,
    })
}

/// Opens a store. `None`: its password is wrong, it is damaged, or its format is unknown.
pub fn open(bytes: &[u8], password: &str) -> Option<Store> {
    let open = |wide| Password { text: password, wide }.read(bytes);
    // For an empty password, some tools hash nothing, others an empty text.
    open(wide(password)).or_else(|| password.is_empty().then(|| open(Vec::new())).flatten())
}

impl Store {
    /// The first key by alias that has a certificate, with its certificate chain.
    pub fn identity(mut self) -> Option<(Vec<u8>, Vec<Vec<u8>>)> {
        self.keys.order_by(|one, other| one.name.cmp(&other.name));
        let of_key = |key: &Key| self.certificates.iter().position(|one| one.id.is_some() && one.id == key.id);
        let (key, first) = self.keys.iter().find_map(|key| Some((key, of_key(key)?)))?;
        let mut chain = vec![&self.certificates[first].der];
        while let Some((issuer, subject)) = chain.last().and_then(|last| names(last))
            && issuer != subject
            && let Some(next) =
                self.certificates.iter().find(|one| names(&one.der).is_some_and(|(_, name)| name == issuer))
            && !chain.contains(&&next.der)
        {
            chain.push(&next.der);
        }
        Some((key.der.clone(), chain.into_iter().cloned().collect()))
    }
}

/// The issuer and the subject of a certificate (RFC 5280, section 4.1).
fn names(certificate: &[u8]) -> Option<(&[u8], &[u8])> {
    let [(SEQUENCE, certificate)] = der::fields(certificate)?[..] else { return None };
    let [(SEQUENCE, told), ..] = der::fields(certificate)?[..] else { return None };
    let told = der::fields(told)?;
    // The version comes first, unless it is version 1.
    let told = if told.first()?.0 == EXPLICIT_0 { &told[1..] } else { &told[..] };
    let [(INTEGER, _serial), (SEQUENCE, _algorithm), (SEQUENCE, issuer), _validity, (SEQUENCE, subject), ..] = told
    else {
        return None;
    };
    Some((issuer, subject))
}
