//! Reads certificates and keys from PEM, PKCS12, Java's JKS and JCEKS, or DER files. JKS and JCEKS
//! are parsed here, because the one crate for them is young.
//!
//! The first bytes determine the type, because since Java 9 a file named `truststore.jks` is often
//! PKCS12.
//!
//! Invariants: no error contains a password or the content of a store. An unreadable store is an
//! error, never an empty list.
//!
//! Not here: which file is used, and for what.

use super::encryption::{self, KeyStoreDecryptionError, KeyStorePassword};
use super::pkcs12;
use crate::tls::TlsIdentity;
use crate::x509;
use ::pkcs12::pbe_params::EncryptedPrivateKeyInfo;
use kafkarium_client::secret::Secret;
use p12_keystore::Pkcs12Archive;
use pkcs8::der::asn1::OctetStringRef;
use pkcs8::der::{Decode, Encode};
use pkcs8::{ObjectIdentifier, PrivateKeyInfoRef};
use ring::digest;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use sec1::EcPrivateKey;

const JKS_MAGIC: [u8; 4] = [0xFE, 0xED, 0xFE, 0xED];
const JCEKS_MAGIC: [u8; 4] = [0xCE, 0xCE, 0xCE, 0xCE];
/// The text that Java hashes between password and contents.
const JKS_SALT: &[u8] = b"Mighty Aphrodite";
/// The encryption of keys in a JKS.
const JKS_KEY_PROTECTOR: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.4.1.42.2.17.1.1");
const SHA1_BYTES: usize = 20;

enum KeyStoreFormat {
    Pem,
    Jks,
    Pkcs12,
    Der,
}

fn detect_format(bytes: &[u8]) -> Result<KeyStoreFormat, String> {
    if bytes.windows(11).any(|window| window == b"-----BEGIN ") {
        return Ok(KeyStoreFormat::Pem);
    }

    match bytes {
        _ if bytes.starts_with(&JKS_MAGIC) || bytes.starts_with(&JCEKS_MAGIC) => {
            Ok(KeyStoreFormat::Jks)
        }
        // PKCS12 begins with its version, a certificate with a list.
        [0x30, length, rest @ ..] => {
            let skipped = if *length < 0x80 { 0 } else { usize::from(*length & 0x7F) };
            Ok(if rest.get(skipped) == Some(&0x02) {
                KeyStoreFormat::Pkcs12
            } else {
                KeyStoreFormat::Der
            })
        }
        _ => {
            Err("it holds no certificates: PEM, PKCS12, JKS, JCEKS and DER can be read".to_owned())
        }
    }
}

/// All certificates in a file, as trusted ones.
///
/// # Errors
/// Why there is none, without secrets.
pub fn parse_certificates(
    bytes: &[u8],
    password: Option<&Secret>,
) -> Result<Vec<CertificateDer<'static>>, String> {
    let found = match detect_format(bytes)? {
        KeyStoreFormat::Pem => parse_pem_certificates(bytes)?,
        KeyStoreFormat::Der if x509::parse(bytes).is_some() => {
            vec![CertificateDer::from(bytes.to_vec())]
        }
        KeyStoreFormat::Der => return Err(KeyStoreDecryptionError::Damaged.to_string()),
        KeyStoreFormat::Jks => {
            parse_jks(bytes, password)?.into_iter().flat_map(|entry| entry.chain).collect()
        }
        KeyStoreFormat::Pkcs12 => open_pkcs12(bytes, password, None)?
            .certs
            .iter()
            .map(|bag| bag.cert.as_der().to_vec().into())
            .collect(),
    };
    if found.is_empty() { Err("it holds no certificates".to_owned()) } else { Ok(found) }
}

/// Our client certificate and its key, from one file.
///
/// # Errors
/// What is missing, without secrets.
pub fn parse_client_identity(
    bytes: &[u8],
    store: Option<&Secret>,
    key: Option<&Secret>,
) -> Result<TlsIdentity, String> {
    match detect_format(bytes)? {
        KeyStoreFormat::Pem => parse_pem_identity(bytes, bytes, key.or(store)),
        KeyStoreFormat::Der => Err("it holds a certificate, but not its key".to_owned()),
        KeyStoreFormat::Jks => {
            let found = parse_jks(bytes, store)?
                .into_iter()
                .find_map(|entry| Some((entry.key?, entry.chain)));
            let (encrypted, chain) = found.ok_or("it holds no key")?;

            let password =
                key.or(store).ok_or("the key in it has a password, and none is given")?;
            let decrypted = decrypt_jks_key(&encrypted, password).map_err(key_error_message)?;
            Ok(identity_with_public_key(chain, PrivateKeyDer::Pkcs8(decrypted.into())))
        }
        KeyStoreFormat::Pkcs12 => {
            let archive = open_pkcs12(bytes, store.or(key), key)?;
            let (key, chain) =
                pkcs12::first_identity(archive).ok_or("it holds no key with its certificate")?;
            Ok(identity_with_public_key(chain, PrivateKeyDer::Pkcs8(key.into())))
        }
    }
}

/// `ring` needs the public half of an elliptic-curve key, which Java omits: it comes from the
/// certificate.
fn identity_with_public_key(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> TlsIdentity {
    let completed = match &key {
        PrivateKeyDer::Sec1(key) => {
            add_public_key(key.secret_sec1_der(), &chain).map(|key| PrivateKeyDer::Sec1(key.into()))
        }
        PrivateKeyDer::Pkcs8(key) => {
            PrivateKeyInfoRef::from_der(key.secret_pkcs8_der()).ok().and_then(|info| {
                let sec1 = add_public_key(info.private_key.as_bytes(), &chain)?;
                let info = PrivateKeyInfoRef::new(info.algorithm, OctetStringRef::new(&sec1).ok()?);
                Some(PrivateKeyDer::Pkcs8(info.to_der().ok()?.into()))
            })
        }
        _ => None,
    };
    TlsIdentity { chain, key: completed.unwrap_or(key) }
}

/// An elliptic-curve key in SEC1 with the public key of the first certificate added. `None` if it
/// has one already.
fn add_public_key(sec1: &[u8], chain: &[CertificateDer<'_>]) -> Option<Vec<u8>> {
    let key = EcPrivateKey::from_der(sec1).ok().filter(|key| key.public_key.is_none())?;
    let certificate = x509::parse(chain.first()?)?;
    EcPrivateKey { public_key: Some(&certificate.public_key().subject_public_key.data), ..key }
        .to_der()
        .ok()
}

fn parse_pem_certificates(text: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    // Only the sections of certificates are parsed: `pki_types` fails on the headers of an
    // encrypted key between them.
    let starts_line = |at: usize| at == 0 || matches!(text[at - 1], b'\n' | b'\r');
    let starts = (0..text.len())
        .filter(|at| starts_line(*at) && text[*at..].starts_with(b"-----BEGIN CERTIFICATE-----"));
    let found: Result<Vec<_>, _> =
        starts.map(|at| CertificateDer::from_pem_slice(&text[at..])).collect();
    found.map_err(|error| format!("its PEM is broken: {error}"))
}

/// Our client certificates and their key, each in PEM.
///
/// # Errors
/// What is missing, without secrets.
pub(crate) fn parse_pem_identity(
    certificates_pem: &[u8],
    key: &[u8],
    password: Option<&Secret>,
) -> Result<TlsIdentity, String> {
    let chain = parse_pem_certificates(certificates_pem)?;
    if chain.is_empty() {
        return Err("there is a key, but no certificate for it".to_owned());
    }

    let text = String::from_utf8_lossy(key);
    let key = if text.contains("BEGIN ENCRYPTED PRIVATE KEY")
        || text.contains("Proc-Type: 4,ENCRYPTED")
    {
        let password =
            password.ok_or("the key has a password, and none is given: ssl.key.password")?;
        decrypt_pem_key(&text, password.reveal()).map_err(key_error_message)?
    } else {
        PrivateKeyDer::from_pem_slice(key)
            .map_err(|_| "there is a certificate, but no key for it".to_owned())?
    };
    Ok(identity_with_public_key(chain, key))
}

/// Decrypts the first encrypted key of a text: in PKCS8, or in OpenSSL's traditional format.
fn decrypt_pem_key(
    text: &str,
    password: &str,
) -> Result<PrivateKeyDer<'static>, KeyStoreDecryptionError> {
    // `pem` takes everything before an empty line for headers.
    let has_headers = text.contains("DEK-Info:");
    let lines: Vec<&str> =
        text.split_inclusive('\n').filter(|line| has_headers || !line.trim().is_empty()).collect();
    let text = lines.concat();

    // Each section is parsed alone, so that a broken one of another kind does not matter.
    for section in
        text.match_indices("-----BEGIN ").filter_map(|(at, _)| pem::parse(&text[at..]).ok())
    {
        let key = match section.headers().get("DEK-Info") {
            Some(dek_info) => {
                encryption::decrypt_legacy_pem(dek_info, section.contents(), password)?
            }
            None if section.tag() == "ENCRYPTED PRIVATE KEY" => {
                encryption::decrypt_key(section.contents(), &KeyStorePassword::new(password))?
            }
            None => continue,
        };
        return PrivateKeyDer::try_from(key).map_err(|_| KeyStoreDecryptionError::Damaged);
    }
    Err(KeyStoreDecryptionError::Damaged)
}

fn key_error_message(error: KeyStoreDecryptionError) -> String {
    match error {
        KeyStoreDecryptionError::WrongPassword => {
            "the key's password is wrong: ssl.key.password".to_owned()
        }
        error => format!("the key cannot be read: {error}"),
    }
}

fn open_pkcs12(
    bytes: &[u8],
    password: Option<&Secret>,
    key: Option<&Secret>,
) -> Result<Pkcs12Archive, String> {
    pkcs12::open(bytes, password.map_or("", Secret::reveal), key.map(Secret::reveal)).map_err(
        |error| match error {
            KeyStoreDecryptionError::WrongPassword if password.is_none() => {
                "it has a password, and none is given".to_owned()
            }
            error => error.to_string(),
        },
    )
}

/// An entry of a JKS: trusted certificates, or our client certificate with its key.
struct JksEntry {
    /// As it is stored: encrypted.
    key: Option<Vec<u8>>,
    chain: Vec<CertificateDer<'static>>,
}

/// Reads consecutive fields.
struct JksReader<'a>(&'a [u8]);

impl<'a> JksReader<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    fn read_u32(&mut self) -> Option<usize> {
        usize::try_from(u32::from_be_bytes(self.take(4)?.try_into().ok()?)).ok()
    }

    fn read_utf(&mut self) -> Option<&'a [u8]> {
        let length = u16::from_be_bytes(self.take(2)?.try_into().ok()?);
        self.take(usize::from(length))
    }

    fn read_length_prefixed(&mut self) -> Option<&'a [u8]> {
        let length = self.read_u32()?;
        self.take(length)
    }

    fn read_certificate(&mut self, version: usize) -> Option<CertificateDer<'static>> {
        if version == 2 {
            self.read_utf()?;
        }
        Some(CertificateDer::from(self.read_length_prefixed()?.to_vec()))
    }

    fn read_entry(&mut self, version: usize) -> Option<JksEntry> {
        let tag = self.read_u32()?;
        // Its alias and its creation time.
        self.read_utf()?;
        self.take(8)?;
        match tag {
            1 => {
                let key = Some(self.read_length_prefixed()?.to_vec());
                let count = self.read_u32()?;
                let chain = (0..count)
                    .map(|_| self.read_certificate(version))
                    .collect::<Option<Vec<_>>>()?;
                Some(JksEntry { key, chain })
            }
            2 => Some(JksEntry { key: None, chain: vec![self.read_certificate(version)?] }),
            _ => None,
        }
    }

    fn read_entries(&mut self) -> Option<Vec<JksEntry>> {
        self.take(JKS_MAGIC.len())?;
        let version = self.read_u32()?;
        let count = self.read_u32()?;
        (0..count).map(|_| self.read_entry(version)).collect()
    }
}

/// A password as Java hashes it: UTF-16, high byte first.
fn utf16_password(password: &Secret) -> Vec<u8> {
    password.reveal().encode_utf16().flat_map(u16::to_be_bytes).collect()
}

fn sha1(parts: &[&[u8]]) -> [u8; SHA1_BYTES] {
    let mut context = digest::Context::new(&digest::SHA1_FOR_LEGACY_USE_ONLY);
    parts.iter().for_each(|part| context.update(part));
    context.finish().as_ref().try_into().expect("SHA-1 has 20 bytes")
}

/// Reads a JKS or JCEKS (`sun.security.provider.JavaKeyStore`). Without a password, the
/// certificates are not checked against their hash, as in Java.
fn parse_jks(bytes: &[u8], password: Option<&Secret>) -> Result<Vec<JksEntry>, String> {
    let broken = || "it is damaged".to_owned();
    let (contents, hash) =
        bytes.split_at_checked(bytes.len().saturating_sub(SHA1_BYTES)).ok_or_else(broken)?;
    if let Some(password) = password
        && sha1(&[&utf16_password(password), JKS_SALT, contents]) != hash
    {
        return Err("its password is wrong, or it is damaged".to_owned());
    }
    JksReader(contents).read_entries().ok_or_else(|| {
        if bytes.starts_with(&JCEKS_MAGIC) {
            "it is damaged, or a JCEKS with secret keys: `keytool -importkeystore -deststoretype \
             pkcs12` converts one"
                .to_owned()
        } else {
            broken()
        }
    })
}

/// Decrypts a key of a JCEKS, or of a JKS (`sun.security.provider.KeyProtector`): XOR with repeated
/// hashes of password and salt.
fn decrypt_jks_key(
    encrypted: &[u8],
    password: &Secret,
) -> Result<Vec<u8>, KeyStoreDecryptionError> {
    let info = EncryptedPrivateKeyInfo::from_der(encrypted)?;
    if info.encryption_algorithm.oid != JKS_KEY_PROTECTOR {
        return encryption::decrypt_key(encrypted, &KeyStorePassword::new(password.reveal()));
    }

    let (salt, rest) = info
        .encrypted_data
        .as_bytes()
        .split_at_checked(SHA1_BYTES)
        .ok_or(KeyStoreDecryptionError::Damaged)?;
    let (key, check) =
        rest.split_last_chunk::<SHA1_BYTES>().ok_or(KeyStoreDecryptionError::Damaged)?;

    let password = utf16_password(password);
    let mut pad = salt.to_vec();
    let mut plain = Vec::with_capacity(key.len());
    for block in key.chunks(SHA1_BYTES) {
        pad = sha1(&[&password, &pad]).to_vec();
        plain.extend(block.iter().zip(&pad).map(|(encrypted, pad)| encrypted ^ pad));
    }

    if sha1(&[&password, &plain]) == *check {
        Ok(plain)
    } else {
        Err(KeyStoreDecryptionError::WrongPassword)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tls::{ClientTlsOptions, TlsClientConfig};

    /// Stores of `keytool` and `openssl`, each with the password `changeit`.
    macro_rules! store {
        ($name:literal) => {
            include_bytes!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/stores/", $name))
                .as_slice()
        };
    }

    fn password(text: &str) -> Option<Secret> {
        Some(Secret::from(text))
    }

    #[test]
    fn authorities_are_found_in_every_kind_of_store() {
        let stores = [
            store!("trust.jks"),
            store!("key.jks"),
            store!("trust.p12"),
            store!("openssl.p12"),
            store!("key.pem"),
        ];
        for store in stores {
            let found = parse_certificates(store, password("changeit").as_ref())
                .unwrap_or_else(|reason| panic!("{reason}"));
            assert_eq!(found.len(), 1);
            TlsClientConfig::new(ClientTlsOptions {
                trusted_cas: Some(found),
                ..ClientTlsOptions::default()
            })
            .expect("it can be trusted");
        }
        assert_eq!(
            parse_certificates(store!("trust.jks"), None).map(|found| found.len()),
            Ok(1),
            "Java reads these without"
        );
    }

    /// Includes PKCS12 with the ciphers and hashes of OpenSSL 1 (3DES, RC2) and of OpenSSL 3 (AES,
    /// SHA-512).
    #[test]
    fn a_key_is_found_with_its_certificate() {
        let changeit = password("changeit");
        for (store, key) in [
            (store!("key.jks"), "changeit2"),
            (store!("key.p12"), "changeit"),
            (store!("legacy.p12"), "changeit"),
            (store!("rc2.p12"), "changeit"),
            (store!("sha512.p12"), "changeit"),
            (store!("key.pem"), "changeit"),
        ] {
            let found = parse_client_identity(store, changeit.as_ref(), password(key).as_ref())
                .unwrap_or_else(|reason| panic!("{reason}"));
            let verification = crate::tls::CertVerification::Disabled;
            TlsClientConfig::new(ClientTlsOptions {
                identity: Some(found),
                verification,
                ..ClientTlsOptions::default()
            })
            .expect("the key fits the certificate");
        }
    }

    /// A file that `tests/stores/generate` has written.
    fn fixture(name: &str) -> Vec<u8> {
        std::fs::read(format!("{}/../../../tests/stores/{name}", env!("CARGO_MANIFEST_DIR")))
            .expect(name)
    }

    /// Reads a key store or a key of `formats/`, and loads it for TLS. Returns the length of its
    /// chain.
    fn load(name: &str, bytes: &[u8], secret: &str) -> Result<usize, String> {
        let found = if name.ends_with(".pem") {
            parse_pem_identity(&fixture("x509/v1.pem"), bytes, password(secret).as_ref())?
        } else {
            parse_client_identity(bytes, password(secret).as_ref(), None)?
        };
        let length = found.chain.len();
        let verification = crate::tls::CertVerification::Disabled;
        TlsClientConfig::new(ClientTlsOptions {
            identity: Some(found),
            verification,
            ..ClientTlsOptions::default()
        })
        .map(|_| length)
    }

    #[test]
    fn each_format_of_openssl_and_keytool_opens_with_its_password_only() {
        let folder = std::fs::read_dir(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../../tests/stores/formats"
        ));
        let names = folder
            .expect("a folder")
            .map(|entry| entry.expect("an entry").file_name().into_string());
        let names: Vec<String> =
            names.flatten().filter(|name| !name.starts_with("refused-")).collect();
        assert_eq!(names.len(), 22);
        for name in names {
            let bytes = fixture(&format!("formats/{name}"));
            let secret = match name.as_str() {
                "password-emoji.p12" => "🔑",
                "password-empty.p12" => "",
                _ => "changeit",
            };
            assert_eq!(
                load(&name, &bytes, secret),
                Ok(if name.ends_with(".pem") { 1 } else { 2 }),
                "{name}"
            );
            for wrong in ["hunter2", "🔒", ""].into_iter().filter(|wrong| *wrong != secret) {
                let reason = load(&name, &bytes, wrong).expect_err(&name);
                assert!(
                    reason.contains("password is wrong") && !reason.contains("hunter2"),
                    "{name}: {reason}"
                );
            }
        }
    }

    #[test]
    fn an_encrypted_key_may_share_a_file_with_certificates_and_have_other_line_ends() {
        for (key, line_end) in [("traditional-des3", "\r\n"), ("pbe-SHA1-3DES", "\n\n")] {
            let parts =
                ["x509/v1.pem".to_owned(), format!("formats/{key}.pem"), "x509/ca.pem".to_owned()];
            let text = String::from_utf8(parts.map(|name| fixture(&name)).concat()).expect("ASCII");
            assert_eq!(
                load("both", text.replace('\n', line_end).as_bytes(), "changeit"),
                Ok(2),
                "{key}"
            );
        }
    }

    #[test]
    fn what_is_not_supported_is_refused_with_the_reason() {
        for (name, reason) in [
            ("refused-sha3.p12", "its checksum (2.16.840.1.101.3.4.2.8) is not supported"),
            ("refused-iterations.p12", "more than 5000000 iterations"),
            ("refused-iterations.pem", "more than 5000000 iterations"),
            ("refused-camellia.pem", "its encryption (1.2.392.200011.61.1.1.1.2) is not supported"),
        ] {
            let refused =
                load(name, &fixture(&format!("formats/{name}")), "changeit").expect_err(name);
            assert!(refused.contains(reason), "{name}: {refused}");
        }
    }

    /// These stores are not encrypted, so only the checksum protects them.
    #[test]
    fn no_changed_byte_changes_what_a_store_holds() {
        for name in ["formats/pbmac1.p12", "formats/sha224.p12"] {
            let complete = fixture(name);
            let changeit = password("changeit");
            let original = parse_certificates(&complete, changeit.as_ref()).expect(name);
            for at in 0..complete.len() {
                let mut changed = complete.clone();
                changed[at] ^= 1;
                let found = parse_certificates(&changed, changeit.as_ref());
                assert!(found.is_err() || found.as_ref() == Ok(&original), "{name}: byte {at}");
            }
        }
    }

    #[test]
    fn a_cost_of_zero_for_scrypt_is_damage() {
        let mut key = pem::parse(fixture("formats/scrypt.pem")).expect("PEM").into_contents();
        let cost = key
            .windows(6)
            .position(|bytes| bytes == [2, 1, 16, 2, 1, 8])
            .expect("cost and block size");
        key[cost + 2] = 0;
        assert_eq!(
            encryption::decrypt_key(&key, &KeyStorePassword::new("changeit")),
            Err(KeyStoreDecryptionError::Damaged)
        );
    }

    #[test]
    fn a_wrong_password_is_reported_as_such() {
        let wrong = password("hunter2");
        for store in [store!("trust.jks"), store!("trust.p12")] {
            let reason = parse_certificates(store, wrong.as_ref()).expect_err("wrong");
            assert!(
                reason.starts_with("its password is wrong") && !reason.contains("hunter2"),
                "{reason}"
            );
        }
        let changeit = password("changeit");
        for (store, store_password) in [(store!("key.jks"), &changeit), (store!("key.pem"), &None)]
        {
            let reason = parse_client_identity(store, store_password.as_ref(), wrong.as_ref())
                .err()
                .expect("wrong");
            assert!(reason.contains("ssl.key.password"), "{reason}");
        }
        assert_eq!(
            parse_certificates(store!("trust.p12"), None),
            Err("it has a password, and none is given".to_owned())
        );
    }

    #[test]
    fn damaged_and_other_files_are_refused() {
        for (complete, password) in
            [(store!("key.jks"), None), (store!("key.p12"), password("changeit"))]
        {
            for length in 0..complete.len() {
                assert!(
                    parse_certificates(&complete[..length], password.as_ref()).is_err(),
                    "{length} bytes"
                );
            }
        }
        for other in [
            &b""[..],
            b"hello",
            b"\x30",
            b"\xCE\xCE\xCE\xCE\0",
            b"-----BEGIN CERTIFICATE-----\n%\n",
        ] {
            assert!(parse_certificates(other, None).is_err(), "{other:?}");
        }
    }

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config {
            failure_persistence: None,
            ..Default::default()
        })]

        #[test]
        fn a_changed_jks_without_its_password_is_read_or_refused(
            place in proptest::prelude::any::<proptest::sample::Index>(),
            new in proptest::collection::vec(proptest::prelude::any::<u8>(), 0..5),
        ) {
            let mut bytes = store!("key.jks").to_vec();
            let place = place.index(bytes.len());
            bytes.splice(place..=place, new);
            proptest::prop_assert!(!parse_certificates(&bytes, None).is_ok_and(|found| found.is_empty()));
            let _ = parse_client_identity(&bytes, None, password("changeit").as_ref());
        }
    }
}
