//! Writes PKCS12 stores for Java clients with `p12-keystore`: a key with its certificates, or a
//! trusted CA.
//!
//! Not here: reading them (`net/client_config/pkcs12.rs`).

use kafkarium_net::client_config::pkcs12;
use p12_keystore::{Certificate, KeyStore, KeyStoreEntry, PrivateKey, PrivateKeyChain};
use rcgen::KeyPair;
use rustls::pki_types::CertificateDer;

/// Of the key derivations. Few, since the password is kept beside the store; one in unit tests,
/// which write thousands.
const ITERATIONS: u32 = if cfg!(test) { 1 } else { 1_000 };

fn parse_certificate(der: &CertificateDer<'_>) -> Certificate {
    Certificate::from_der(der).expect("the CA has created or parsed it")
}

fn encode_pkcs12(alias: &str, entry: KeyStoreEntry, password: &str) -> Vec<u8> {
    let mut store = KeyStore::new();
    store.add_entry(alias, entry);
    let writer =
        store.writer(password).encryption_iterations(ITERATIONS).mac_iterations(ITERATIONS);
    writer.write().expect("alias and password are ASCII")
}

/// A store with a trusted CA (`ssl.truststore.location`). Java also reads it without the password.
pub(crate) fn build_truststore(authority: &CertificateDer<'_>, password: &str) -> Vec<u8> {
    let encrypted =
        encode_pkcs12("ca", KeyStoreEntry::Certificate(parse_certificate(authority)), password);
    pkcs12::strip_encryption(&encrypted, password).expect("it was just written")
}

/// A store with a key and its certificate chain (`ssl.keystore.location`).
pub(crate) fn build_keystore(
    name: &str,
    key: &KeyPair,
    chain: &[CertificateDer<'_>],
    password: &str,
) -> Vec<u8> {
    let key = PrivateKey::from_der(key.serialized_der()).expect("`rcgen` writes PKCS8");
    let chain = PrivateKeyChain::new(name, key, chain.iter().map(parse_certificate));
    encode_pkcs12(name, KeyStoreEntry::PrivateKeyChain(chain), password)
}
