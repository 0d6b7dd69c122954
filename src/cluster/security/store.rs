//! Writes PKCS12 stores (RFC 7292) for Java clients: a key with its certificates, or trusted authorities.
//!
//! Not here: reading them (`admin/settings/pkcs12.rs`).

use super::certificate::Key;
use crate::common::admin::settings::der::{
    BMP_STRING, INTEGER, NULL, OCTET_STRING, OID, SEQUENCE, SET, explicit, field,
};
use crate::common::admin::settings::pkcs12::{
    CERTIFICATE_BAG, DATA, FRIENDLY_NAME, LOCAL_KEY_ID, SHROUDED_KEY_BAG, X509, seal,
};
use crate::sorted::Sorting;
use pkcs8::der::Encode;
use pkcs8::pkcs5::pbes2::Parameters;
use ring::rand::{SecureRandom, SystemRandom};
use rustls::pki_types::CertificateDer;

/// `PBES2` (RFC 8018).
const PASSWORD_ENCRYPTION: &[u8] = b"\x2A\x86\x48\x86\xF7\x0D\x01\x05\x0D";
const SHA256: &[u8] = b"\x60\x86\x48\x01\x65\x03\x04\x02\x01";
/// Java trusts a certificate only if its bag says for what (`oracle-jdk-trustedkeyusage`): for anything.
const TRUSTED_USAGE: &[u8] = b"\x60\x86\x48\x01\x86\xF9\x66\xAD\xCA\x7B\x01\x01";
const ANY_USAGE: &[u8] = b"\x55\x1D\x25\x00";
/// Few, since the password is kept beside the store.
const ROUNDS: u16 = 1_000;
const SALT_BYTES: usize = 16;

fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).expect("the system has randomness");
    bytes
}

fn attribute(name: &[u8], value: &[u8]) -> Vec<u8> {
    field(SEQUENCE, &[&field(OID, &[name]), &field(SET, &[value])])
}

fn alias(name: &str) -> Vec<u8> {
    let wide: Vec<u8> = name.encode_utf16().flat_map(u16::to_be_bytes).collect();
    attribute(FRIENDLY_NAME, &field(BMP_STRING, &[&wide]))
}

fn bag(kind: &[u8], value: &[u8], mut attributes: Vec<Vec<u8>>) -> Vec<u8> {
    // The members of a set are sorted by their bytes.
    attributes.order();
    field(SEQUENCE, &[&field(OID, &[kind]), &field(explicit(0), &[value]), &field(SET, &[&attributes.concat()])])
}

fn certificate_bag(certificate: &CertificateDer<'_>, attributes: Vec<Vec<u8>>) -> Vec<u8> {
    let value = field(explicit(0), &[&field(OCTET_STRING, &[certificate])]);
    bag(CERTIFICATE_BAG, &field(SEQUENCE, &[&field(OID, &[X509]), &value]), attributes)
}

fn key_bag(key: &Key, password: &str, attributes: Vec<Vec<u8>>) -> Vec<u8> {
    let with = Parameters::generate_pbkdf2_sha256_aes256cbc(u32::from(ROUNDS), &random::<SALT_BYTES>(), random());
    let with = with.expect("so many rounds are allowed");
    let sealed = with.encrypt(password, key.der()).expect("the key has room");
    let algorithm = field(SEQUENCE, &[&field(OID, &[PASSWORD_ENCRYPTION]), &with.to_der().expect("plain data")]);
    bag(SHROUDED_KEY_BAG, &field(SEQUENCE, &[&algorithm, &field(OCTET_STRING, &[&sealed])]), attributes)
}

/// The bags as one store, sealed with its password.
fn store(bags: &[Vec<u8>], password: &str) -> Vec<u8> {
    let data = |inside: &[u8]| {
        let content = field(explicit(0), &[&field(OCTET_STRING, &[inside])]);
        field(SEQUENCE, &[&field(OID, &[DATA]), &content])
    };
    let bags = field(SEQUENCE, &[&bags.concat()]);
    let contents = field(SEQUENCE, &[&data(&bags)]);
    let salt = random::<SALT_BYTES>();
    let sum = seal(password, &salt, u32::from(ROUNDS), &contents);
    let algorithm = field(SEQUENCE, &[&field(OID, &[SHA256]), &field(NULL, &[])]);
    let seal = field(
        SEQUENCE,
        &[
            &field(SEQUENCE, &[&algorithm, &field(OCTET_STRING, &[&sum])]),
            &field(OCTET_STRING, &[&salt]),
            &field(INTEGER, &[&ROUNDS.to_be_bytes()]),
        ],
    );
    field(SEQUENCE, &[&field(INTEGER, &[&[3]]), &data(&contents), &seal])
}

/// A store of authorities that are trusted (`ssl.truststore.location`).
pub fn trusting(authority: &CertificateDer<'_>, password: &str) -> Vec<u8> {
    let trusted = attribute(TRUSTED_USAGE, &field(OID, &[ANY_USAGE]));
    store(&[certificate_bag(authority, vec![alias("ca"), trusted])], password)
}

/// A store of a key and its certificate, with the authority's own (`ssl.keystore.location`).
pub fn identity(name: &str, key: &Key, chain: &[CertificateDer<'_>], password: &str) -> Vec<u8> {
    let id = || attribute(LOCAL_KEY_ID, &field(OCTET_STRING, &[&[1]]));
    let mut bags = vec![key_bag(key, password, vec![alias(name), id()])];
    for (place, certificate) in chain.iter().enumerate() {
        bags.push(certificate_bag(certificate, if place == 0 { vec![alias(name), id()] } else { Vec::new() }));
    }
    store(&bags, password)
}
