//! The certificate authority (CA) of a cluster. It is created at the first start and kept, so that
//! clients continue to trust it.
//!
//! Invariant: its key and certificate are in one file, which is written completely or not at all.
//!
//! Not here: the brokers' certificates (`cert_resolver.rs`).

use super::certificate::{CertPurpose, CertValidity, cert_params, certificate_pem};
use super::files;
use jiff::{Span, Timestamp};
use kafkarium_net::x509;
use kafkarium_text::{FileSizeLimit, read_file};
use rcgen::{Issuer, KeyPair, PublicKeyData};
use ring::rand::{SecureRandom, SystemRandom};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, UnixTime};
use rustls::{CertificateError, RootCertStore};
use std::io;
use std::path::Path;

/// A certificate is valid from this long before its creation: clients' clocks may be slow.
const BACKDATE_HOURS: i64 = 24;
/// How long clients can trust the authority.
const CA_VALIDITY_HOURS: i64 = 10 * 365 * 24;
/// The longest time that clients take of a certificate (Apple's take 825 days).
const CERT_VALIDITY_HOURS: i64 = 365 * 24;

/// A certificate with its key.
#[derive(Debug)]
pub struct IssuedCert {
    pub key: KeyPair,
    pub certificate: CertificateDer<'static>,
}

impl IssuedCert {
    /// The key as `rustls` takes it.
    pub(crate) fn private_key(&self) -> PrivateKeyDer<'static> {
        PrivateKeyDer::Pkcs8(self.key.serialize_der().into())
    }
}

/// A cluster's certificate authority, which issues the certificates of brokers and clients.
#[derive(Debug)]
pub struct CertAuthority {
    certificate: CertificateDer<'static>,
    issuer: Issuer<'static, KeyPair>,
}

/// A new key on the curve P-256.
fn generate_key() -> KeyPair {
    KeyPair::generate().expect("the system has randomness")
}

/// The time from a day ago until this many hours from now.
fn validity_for_hours(hours: i64) -> CertValidity {
    let after =
        |hours: i64| Timestamp::now().checked_add(Span::new().hours(hours)).expect("this century");
    CertValidity { from: after(-BACKDATE_HOURS), until: after(hours) }
}

impl CertAuthority {
    /// A new one with a unique name, which shows if a client trusts the wrong one.
    fn new() -> CertAuthority {
        let mut number = [0; 4];
        SystemRandom::new().fill(&mut number).expect("the system has randomness");
        let name = format!("kafkarium {:08x}", u32::from_be_bytes(number));

        let params =
            cert_params(&name, &[], CertPurpose::Authority, validity_for_hours(CA_VALIDITY_HOURS));
        let key = generate_key();
        let certificate = params.self_signed(&key).expect("valid parameters").into();
        CertAuthority { certificate, issuer: Issuer::new(params, key) }
    }

    /// Reads it from a file; creates a new one if there is none, or it has expired.
    ///
    /// # Errors
    /// The error of the disk, or that the file is damaged.
    pub fn open(path: &Path) -> io::Result<CertAuthority> {
        match read_file(path, FileSizeLimit::SETTINGS) {
            Ok(text) => {
                let damaged = || {
                    let advice = "it is damaged. Delete it to get a new CA, and give clients the \
                                  new certificate";
                    io::Error::new(
                        io::ErrorKind::InvalidData,
                        format!("{}: {advice}", path.display()),
                    )
                };
                let found = CertAuthority::from_pem(&text).ok_or_else(damaged)?;
                if !found.has_expired() {
                    return Ok(found);
                }
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(files::error_with_path(path, &error)),
        }

        let made = CertAuthority::new();
        let text = certificate_pem(&made.certificate) + &made.issuer.key().serialize_pem();
        files::write_private(path, text.as_bytes())?;
        Ok(made)
    }

    fn from_pem(text: &[u8]) -> Option<CertAuthority> {
        let certificate = CertificateDer::from_pem_slice(text).ok()?;
        let key = KeyPair::try_from(&PrivatePkcs8KeyDer::from_pem_slice(text).ok()?).ok()?;

        // Brokers check clients against it.
        RootCertStore::empty().add(certificate.clone()).ok()?;
        if x509::parse(&certificate)?.public_key().raw != key.subject_public_key_info() {
            return None;
        }

        // This takes name and key identifier from the certificate, which clients compare with those
        // in the issued ones.
        let issuer = Issuer::from_ca_cert_der(&certificate, key).ok()?;
        Some(CertAuthority { certificate, issuer })
    }

    fn has_expired(&self) -> bool {
        x509::parse(&self.certificate).is_some_and(|parsed| {
            x509::verify_validity_period(&parsed, UnixTime::now()) == Err(CertificateError::Expired)
        })
    }

    /// Its own certificate, which clients trust.
    pub fn certificate(&self) -> &CertificateDer<'static> {
        &self.certificate
    }

    /// Issues a certificate for a new key. `validity` is a year from now by default.
    pub fn issue(
        &self,
        name: &str,
        hosts: &[String],
        purpose: CertPurpose,
        validity: Option<CertValidity>,
    ) -> IssuedCert {
        let key = generate_key();
        let params = cert_params(
            name,
            hosts,
            purpose,
            validity.unwrap_or_else(|| validity_for_hours(CERT_VALIDITY_HOURS)),
        );
        let certificate = params.signed_by(&key, &self.issuer).expect("valid parameters").into();
        IssuedCert { key, certificate }
    }

    /// Signs a certificate that expired a minute ago.
    pub(crate) fn issue_expired(
        &self,
        name: &str,
        hosts: &[String],
        purpose: CertPurpose,
    ) -> IssuedCert {
        let ago = |span: Span| Timestamp::now().checked_sub(span).expect("this century");
        let validity = CertValidity {
            from: ago(Span::new().hours(CERT_VALIDITY_HOURS)),
            until: ago(Span::new().minutes(1)),
        };
        self.issue(name, hosts, purpose, Some(validity))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::security::cert_resolver::{
        CertExpiryStatus, CertResolver, ListenerStores, SslClientAuth,
    };
    use crate::security::{keystore, subject};
    use kafkarium_client::secret::Secret;
    use kafkarium_net::client_config::keystores;
    use kafkarium_net::tls::crypto_provider;
    use rustls::pki_types::ServerName;
    use rustls::sign::{CertifiedKey, SingleCertAndKey};
    use rustls::{ClientConfig, ClientConnection, Error, ServerConnection};
    use std::assert_matches;
    use std::fs;
    use std::os::unix::fs::PermissionsExt;
    use std::sync::Arc;
    use x509_parser::extensions::ParsedExtension;

    fn fixture(name: &str) -> String {
        fs::read_to_string(format!("{}/../../../tests/stores/{name}", env!("CARGO_MANIFEST_DIR")))
            .expect(name)
    }

    fn names() -> Vec<String> {
        ["localhost", "127.0.0.1", "::1", "lab.example"].map(str::to_owned).to_vec()
    }

    /// Does a TLS handshake in memory, as a client that trusts an authority. Returns the client's
    /// identity.
    fn handshake(
        trusted: &CertAuthority,
        resolver: &CertResolver,
        name: &str,
        client: Option<IssuedCert>,
    ) -> Result<Option<String>, Error> {
        let mut roots = RootCertStore::empty();
        roots.add(trusted.certificate().clone()).expect("an authority");
        let builder = ClientConfig::builder_with_provider(Arc::new(crypto_provider()))
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_root_certificates(roots);
        let config = match client {
            Some(certified) => {
                // Without a check that the key is the certificate's.
                let key =
                    crypto_provider().key_provider.load_private_key(certified.private_key())?;
                let own =
                    SingleCertAndKey::from(CertifiedKey::new(vec![certified.certificate], key));
                builder.with_client_cert_resolver(Arc::new(own))
            }
            None => builder.with_no_client_auth(),
        };
        let name = ServerName::try_from(name.to_owned()).expect("a name");
        let mut client = ClientConnection::new(Arc::new(config), name)?;
        let mut server = ServerConnection::new(resolver.server_config())?;
        for _ in 0..4 {
            let mut bytes = Vec::new();
            while client.wants_write() {
                client.write_tls(&mut bytes).expect("into memory");
            }
            let mut bytes = bytes.as_slice();
            while !bytes.is_empty() {
                server.read_tls(&mut bytes).expect("from memory");
                server.process_new_packets()?;
            }
            let mut bytes = Vec::new();
            while server.wants_write() {
                server.write_tls(&mut bytes).expect("into memory");
            }
            let mut bytes = bytes.as_slice();
            while !bytes.is_empty() {
                client.read_tls(&mut bytes).expect("from memory");
                client.process_new_packets()?;
            }
        }
        assert!(!client.is_handshaking() && !server.is_handshaking());
        Ok(server.peer_certificates().and_then(|chain| subject::distinguished_name(&chain[0])))
    }

    #[test]
    fn clients_that_trust_the_ca_accept_every_broker_name_until_the_certificate_expires() {
        let authority = Arc::new(CertAuthority::new());
        let resolver = CertResolver::new(
            Arc::clone(&authority),
            "broker 1".to_owned(),
            names(),
            SslClientAuth::None,
            ListenerStores::default(),
        );
        for name in names() {
            assert_eq!(handshake(&authority, &resolver, &name, None), Ok(None), "{name}");
        }
        let error_of =
            |trusted: &CertAuthority, name: &str| match handshake(trusted, &resolver, name, None) {
                Err(Error::InvalidCertificate(reason)) => reason,
                other => panic!("{other:?}"),
            };
        assert_matches!(
            error_of(&authority, "elsewhere"),
            CertificateError::NotValidForNameContext { .. }
        );
        assert_eq!(error_of(&CertAuthority::new(), "localhost"), CertificateError::UnknownIssuer);
        resolver.reissue(CertExpiryStatus::Expired);
        assert_matches!(error_of(&authority, "localhost"), CertificateError::ExpiredContext { .. });
        resolver.reissue(CertExpiryStatus::Valid);
        assert_eq!(handshake(&authority, &resolver, "localhost", None), Ok(None));
    }

    #[test]
    fn a_broker_that_requires_a_certificate_takes_those_of_its_own_authority() {
        let authority = Arc::new(CertAuthority::new());
        let show = |auth| {
            CertResolver::new(
                Arc::clone(&authority),
                "broker 1".to_owned(),
                names(),
                auth,
                ListenerStores::default(),
            )
        };
        let required = show(SslClientAuth::Required);
        let requested = show(SslClientAuth::Requested);
        let issue = |authority: &CertAuthority| {
            Some(authority.issue("app", &[], CertPurpose::Client, None))
        };
        let known = handshake(&authority, &required, "localhost", issue(&authority));
        assert_eq!(known, Ok(Some("CN=app".to_owned())));
        assert_eq!(
            handshake(&authority, &required, "localhost", None),
            Err(Error::NoCertificatesPresented)
        );
        assert!(
            handshake(&authority, &required, "localhost", issue(&CertAuthority::new())).is_err()
        );
        assert_eq!(handshake(&authority, &requested, "localhost", None), Ok(None));
    }

    #[test]
    fn the_ca_persists_and_only_its_owner_can_read_its_key() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("authority.pem");
        let made = CertAuthority::open(&path).expect("made");
        let again = CertAuthority::open(&path).expect("read");
        assert_eq!(again.certificate(), made.certificate());
        assert!(
            !format!("{again:?}").contains(&format!("{:?}", again.issuer.key().serialized_der()))
        );
        assert_eq!(fs::metadata(&path).expect("there").permissions().mode() & 0o777, 0o600);
        fs::write(&path, "no certificate").expect("written");
        let refused = CertAuthority::open(&path).expect_err("damaged").to_string();
        assert!(refused.contains("authority.pem: it is damaged"), "{refused}");
    }

    #[test]
    fn a_ca_is_kept_beyond_2049_and_refused_with_another_key() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("authority.pem");
        let text = fixture("x509/ca.pem") + &fixture("x509/ca.key");
        fs::write(&path, &text).expect("written");
        CertAuthority::open(&path).expect("read");
        assert_eq!(fs::read_to_string(&path).expect("there"), text);
        assert!(
            CertAuthority::from_pem(
                (fixture("x509/ca.pem") + &fixture("x509/leaf.key")).as_bytes()
            )
            .is_none()
        );
    }

    /// Its key identifier is not the one that `rcgen` would compute. OpenSSL and Java find the
    /// issuer by it.
    #[test]
    fn a_ca_of_version_0_1_issues_certificates_with_its_key_identifier() {
        let authority = Arc::new(
            CertAuthority::from_pem(fixture("authority-0.1.pem").as_bytes()).expect("read"),
        );
        let certified = authority.issue("app", &[], CertPurpose::Client, None);
        let ca = x509::parse(authority.certificate());
        let issued = x509::parse(&certified.certificate);
        let own = ca.expect("valid").iter_extensions().find_map(|extension| {
            match extension.parsed_extension() {
                ParsedExtension::SubjectKeyIdentifier(id) => Some(id.0.to_vec()),
                _ => None,
            }
        });
        let named = issued.expect("valid").iter_extensions().find_map(|extension| match extension
            .parsed_extension()
        {
            ParsedExtension::AuthorityKeyIdentifier(issuer) => {
                Some(issuer.key_identifier.as_ref()?.0.to_vec())
            }
            _ => None,
        });
        assert!(own.is_some() && own == named, "{own:?} {named:?}");
        let resolver = CertResolver::new(
            Arc::clone(&authority),
            "broker 1".to_owned(),
            names(),
            SslClientAuth::Required,
            ListenerStores::default(),
        );
        assert_eq!(
            handshake(&authority, &resolver, "localhost", Some(certified)),
            Ok(Some("CN=app".to_owned()))
        );
    }

    #[test]
    fn a_client_certificate_of_version_1_needs_the_ca_its_validity_and_its_key() {
        let authority =
            CertAuthority::from_pem((fixture("x509/ca.pem") + &fixture("x509/ca.key")).as_bytes());
        let authority = Arc::new(authority.expect("read"));
        let resolver = CertResolver::new(
            Arc::clone(&authority),
            "broker 1".to_owned(),
            names(),
            SslClientAuth::Requested,
            ListenerStores::default(),
        );
        for (certificate, key, expected) in [
            ("v1", "leaf", Ok(Some("CN=broker.example".to_owned()))),
            ("v1", "ca", Err(CertificateError::BadSignature)),
            ("v1-expired", "leaf", Err(CertificateError::Expired)),
            ("v1-self-signed", "leaf", Err(CertificateError::UnknownIssuer)),
        ] {
            let client = IssuedCert {
                key: KeyPair::from_pem(&fixture(&format!("x509/{key}.key"))).expect("a key"),
                certificate: CertificateDer::from_pem_slice(
                    fixture(&format!("x509/{certificate}.pem")).as_bytes(),
                )
                .expect("PEM"),
            };
            let result = handshake(&authority, &resolver, "localhost", Some(client));
            assert_eq!(result, expected.map_err(Error::from), "{certificate} with {key}");
        }
    }

    #[test]
    fn stores_hold_what_was_put_into_them() {
        let authority = CertAuthority::new();
        let certified = authority.issue("app", &[], CertPurpose::Client, None);
        let chain = [certified.certificate.clone(), authority.certificate().clone()];
        let password = Secret::from("changeit");
        let stored = keystore::build_keystore("app", &certified.key, &chain, "changeit");
        let found =
            keystores::parse_client_identity(&stored, Some(&password), None).expect("opened");
        assert_eq!((found.key, found.chain), (certified.private_key(), chain.to_vec()));
        let trusted = keystore::build_truststore(authority.certificate(), "changeit");
        let ca = authority.certificate();
        assert_eq!(keystores::parse_certificates(&trusted, Some(&password)), Ok(vec![ca.clone()]));
        assert!(
            trusted.windows(ca.len()).any(|bytes| bytes == ca.as_ref()),
            "Java reads it without a password"
        );
        assert!(keystores::parse_certificates(&trusted, Some(&Secret::from("another"))).is_err());
    }
}
