//! TLS connections to brokers: trusted authorities and client certificates. The protocol is
//! `rustls`', the cryptography `ring`'s.
//!
//! Invariants: by default a broker's certificate has to be signed by a trusted authority and valid
//! for the host name. `Debug` shows no key.
//!
//! Not here: reading certificates and keys from files (`client_config/keystores.rs`), and the
//! checks that `rustls` lacks (`x509.rs`).

use super::x509::{self, SUPPORTED_KEYS, verify_tls12_signature, verify_tls13_signature};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{
    AlertDescription, CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore,
    SignatureScheme, SupportedProtocolVersion,
};
use std::sync::Arc;
use std::{fmt, io};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// Which checks a broker's certificate has to pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum CertVerification {
    /// A trusted authority signed it, and it is valid for the host name.
    #[default]
    Full,
    /// Only the authority (`ssl.endpoint.identification.algorithm` is empty).
    SkipHostname,
    /// None: an attacker between us and the broker can read and change everything.
    Disabled,
}

/// A certificate with its key: of a client, or of a broker with a key store.
pub struct TlsIdentity {
    /// Our certificate, and its chain up to an authority.
    pub chain: Vec<CertificateDer<'static>>,
    /// The key of the first one.
    pub key: PrivateKeyDer<'static>,
}

impl TlsIdentity {
    /// Loads the key, and checks that it is the certificate's. `rustls` does this only for
    /// version 3.
    ///
    /// # Errors
    /// If they do not belong together, or one is damaged or not supported.
    pub fn into_certified_key(self, provider: &CryptoProvider) -> Result<CertifiedKey, String> {
        let certificate = self.chain.first().and_then(|first| x509::parse(first));
        let certificate = certificate.ok_or("the key store's certificate is damaged")?;
        let key = provider.key_provider.load_private_key(self.key).map_err(|_| {
            format!(
                "the key store's key is not that of its certificate, or of a type that is not \
                 supported, such as P-521 or DSA: use a key of {SUPPORTED_KEYS}"
            )
        })?;
        if key.public_key().is_some_and(|public| public.as_ref() != certificate.public_key().raw) {
            return Err("the key store's key is not that of its certificate".to_owned());
        }
        Ok(CertifiedKey::new(self.chain, key))
    }
}

/// The options of TLS.
#[derive(Default)]
pub struct ClientTlsOptions {
    /// The trusted authorities; `None`: those of the system.
    pub trusted_cas: Option<Vec<CertificateDer<'static>>>,
    /// Our certificate.
    pub identity: Option<TlsIdentity>,
    pub verification: CertVerification,
    /// Only these versions, as Java writes them (`TLSv1.2`); any if empty.
    pub protocols: Vec<String>,
    /// Only these cipher suites, by their registered names; any if empty.
    pub cipher_suites: Vec<String>,
}

/// The TLS configuration for all connections to a cluster.
#[derive(Clone)]
pub struct TlsClientConfig {
    config: Arc<ClientConfig>,
    verification: CertVerification,
}

impl fmt::Debug for TlsClientConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").field("checks", &self.verification).finish_non_exhaustive()
    }
}

impl TlsClientConfig {
    /// Prepares the configuration of all connections.
    ///
    /// # Errors
    /// Which option is not available.
    pub fn new(options: ClientTlsOptions) -> Result<TlsClientConfig, String> {
        let provider = Arc::new(provider_with_ciphers(&options.cipher_suites)?);
        let enabled = protocol_versions(&options.protocols)?;
        let verifier =
            BrokerCertVerifier::new(options.trusted_cas, options.verification, &provider)?;
        let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&enabled)
            .map_err(|error| format!("no cipher suite is left: {error}"))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let config = match options.identity {
            Some(identity) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(
                identity.into_certified_key(&provider)?,
            ))),
            None => builder.with_no_client_auth(),
        };
        Ok(TlsClientConfig { config: Arc::new(config), verification: options.verification })
    }

    /// Which checks a broker's certificate has to pass.
    pub(crate) fn cert_verification(&self) -> CertVerification {
        self.verification
    }

    /// Performs the handshake with the broker of this host name.
    ///
    /// # Errors
    /// Of the connection, or what is wrong with the broker's certificate or ours.
    pub async fn handshake(
        &self,
        stream: TcpStream,
        host: &str,
    ) -> io::Result<TlsStream<TcpStream>> {
        // An IPv6 address may have a zone, and a name a final dot; certificates have neither.
        let name = host.split('%').next().unwrap_or(host).trim_end_matches('.');
        let name = ServerName::try_from(name.to_owned()).map_err(|_| {
            io::Error::other(format!("{host} is not a name that a certificate can have"))
        })?;
        let connector = TlsConnector::from(Arc::clone(&self.config));
        connector.connect(name, stream).await.map_err(|error| explain_handshake_error(error, host))
    }
}

/// The cryptography of every connection of ours. `ring` needs a C compiler and builds in seconds;
/// `aws-lc-rs`, which exchanges keys that withstand quantum computers as well, takes minutes.
#[expect(
    deprecated,
    reason = "for the lack of such keys, which Kafka's own clients and brokers do not have either"
)]
pub fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// The same with only these cipher suites.
fn provider_with_ciphers(names: &[String]) -> Result<CryptoProvider, String> {
    let mut restricted = crypto_provider();
    if !names.is_empty() {
        // `rustls` names those of TLS 1.3 `TLS13_…`, the standard `TLS_…`.
        let name = |suite: &rustls::SupportedCipherSuite| {
            format!("{:?}", suite.suite()).replace("TLS13_", "TLS_")
        };
        restricted.cipher_suites.retain(|suite| names.contains(&name(suite)));
        if restricted.cipher_suites.is_empty() {
            let known: Vec<String> =
                rustls::crypto::ring::DEFAULT_CIPHER_SUITES.iter().map(name).collect();
            return Err(format!(
                "none of these cipher suites is supported: use one of {}",
                known.join(", ")
            ));
        }
    }
    Ok(restricted)
}

fn protocol_versions(names: &[String]) -> Result<Vec<&'static SupportedProtocolVersion>, String> {
    let known = [("TLSv1.3", &rustls::version::TLS13), ("TLSv1.2", &rustls::version::TLS12)];
    let is_wanted = |name: &str| {
        names.is_empty() || names.iter().any(|wanted| wanted.eq_ignore_ascii_case(name))
    };
    let enabled: Vec<_> =
        known.into_iter().filter(|(name, _)| is_wanted(name)).map(|(_, version)| version).collect();
    if enabled.is_empty() {
        return Err(format!("{} is not supported: use TLSv1.2 or TLSv1.3", names.join(", ")));
    }
    Ok(enabled)
}

/// Checks a broker's certificate.
#[derive(Debug)]
struct BrokerCertVerifier {
    /// `None`: every certificate is trusted.
    chains: Option<Arc<WebPkiServerVerifier>>,
    /// The trusted certificates. A broker's own may be among them, as Java allows
    /// (`PKIXValidator`): it needs no authority.
    trusted: Vec<CertificateDer<'static>>,
    verification: CertVerification,
    provider: Arc<CryptoProvider>,
}

impl BrokerCertVerifier {
    fn new(
        trusted: Option<Vec<CertificateDer<'static>>>,
        verification: CertVerification,
        provider: &Arc<CryptoProvider>,
    ) -> Result<BrokerCertVerifier, String> {
        let mut verifier = BrokerCertVerifier {
            chains: None,
            trusted: Vec::new(),
            verification,
            provider: Arc::clone(provider),
        };
        if verification == CertVerification::Disabled {
            return Ok(verifier);
        }

        let mut roots = RootCertStore::empty();
        verifier.trusted = trusted.map_or_else(system_root_certificates, Ok)?;
        roots.add_parsable_certificates(verifier.trusted.iter().cloned());
        if roots.is_empty() {
            return Err("none of the trusted certificates can be read".to_owned());
        }

        let chains =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(provider))
                .build();
        verifier.chains = Some(chains.map_err(|error| error.to_string())?);
        Ok(verifier)
    }
}

/// The authorities that the system trusts.
///
/// # Errors
/// If it has none, and what to do then.
pub(crate) fn system_root_certificates() -> Result<Vec<CertificateDer<'static>>, String> {
    let found = rustls_native_certs::load_native_certs();
    if !found.certs.is_empty() {
        return Ok(found.certs);
    }
    let reason = found.errors.first().map(|error| format!(" ({error})")).unwrap_or_default();
    Err(format!(
        "this system has no list of trusted authorities{reason}: install its package \
         `ca-certificates`, or name the cluster's own authority with ssl.ca.location"
    ))
}

impl ServerCertVerifier for BrokerCertVerifier {
    /// Checks a server's chain and name, as far as the settings ask for it. It also accepts a
    /// certificate that is trusted itself, one of version 1, and a match by the common name.
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(chains) = &self.chains else { return Ok(ServerCertVerified::assertion()) };
        let is_trusted_itself = self.trusted.iter().any(|trusted| trusted == end_entity);

        let verdict = if let Some(certificate) = x509::parse_v1(end_entity) {
            if is_trusted_itself {
                x509::verify_validity_period(&certificate, now)?;
            } else {
                x509::verify_v1(&certificate, &self.trusted, now)?;
            }
            // Version 1 has no `subjectAltName`, so the common name decides below.
            Err(CertificateError::NotValidForNameContext {
                expected: server_name.to_owned(),
                presented: Vec::new(),
            }
            .into())
        } else if !is_trusted_itself {
            chains
                .verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)
                .map(drop)
        } else if self.verification == CertVerification::Full {
            rustls::client::verify_server_name(
                &ParsedCertificate::try_from(end_entity)?,
                server_name,
            )
        } else {
            Ok(())
        };

        let has_common_name =
            || matches_by_common_name(end_entity, intermediates, &self.trusted, server_name);
        match verdict {
            // `rustls` checks the name last, and only in `subjectAltName`.
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if self.verification == CertVerification::SkipHostname || has_common_name() => {
                Ok(ServerCertVerified::assertion())
            }
            verdict => verdict.map(|()| ServerCertVerified::assertion()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.verification == CertVerification::Disabled {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls12_signature(message, cert, dss, &self.provider.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        // A check of the signature parses the certificate, which may have an unsupported format.
        if self.verification == CertVerification::Disabled {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls13_signature(message, cert, dss, &self.provider.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

/// Whether a certificate is valid for a host by its common name, which `rustls` ignores.
fn matches_by_common_name(
    end_entity: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    trusted: &[CertificateDer<'_>],
    host: &ServerName<'_>,
) -> bool {
    let Some(certificate) = x509::parse(end_entity) else { return false };
    x509::common_name_matches(&certificate, host)
        && !x509::chain_has_name_constraints(&certificate, intermediates, trusted)
}

/// The alerts with which a server rejects a client's certificate.
const CERTIFICATE_ALERTS: [AlertDescription; 5] = [
    AlertDescription::UnknownCA,
    AlertDescription::BadCertificate,
    AlertDescription::CertificateUnknown,
    AlertDescription::CertificateExpired,
    AlertDescription::AccessDenied,
];

/// A handshake error, with what to do.
fn explain_handshake_error(error: io::Error, host: &str) -> io::Error {
    if error.kind() == io::ErrorKind::UnexpectedEof {
        return io::Error::other(
            "it closed the connection while TLS began: it may speak plain text there",
        );
    }
    let explanation = underlying_tls_error(&error).and_then(|cause| explain_tls_error(cause, host));
    let rejects_client_certificate = is_client_certificate_rejection(&error);
    explanation.map_or(error, |message| {
        io::Error::other(TlsHandshakeError { message, rejects_client_certificate })
    })
}

/// A failed handshake, explained for the user.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
struct TlsHandshakeError {
    message: String,
    rejects_client_certificate: bool,
}

/// Whether the other side ended the connection because of our certificate.
pub(crate) fn is_client_certificate_rejection(error: &io::Error) -> bool {
    match error.get_ref().and_then(|cause| cause.downcast_ref::<TlsHandshakeError>()) {
        Some(handshake) => handshake.rejects_client_certificate,
        None => {
            matches!(underlying_tls_error(error), Some(Error::AlertReceived(alert)) if CERTIFICATE_ALERTS.contains(alert))
        }
    }
}

/// The TLS error behind a connection error. Some come after the handshake: a broker checks our
/// certificate after we have checked its own.
pub(crate) fn underlying_tls_error(error: &io::Error) -> Option<&Error> {
    error.get_ref()?.downcast_ref()
}

/// What a TLS error means for the user; `None`: its own text is clear.
pub(crate) fn explain_tls_error(error: &Error, host: &str) -> Option<String> {
    Some(match error {
        // `BadSignature` means a new authority with the name of an old one.
        Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        ) => "its certificate is signed by an authority that is not trusted here: name that \
              authority's certificate with ssl.ca.location or ssl.truststore.location"
            .to_owned(),
        Error::InvalidCertificate(CertificateError::NotValidForNameContext {
            presented, ..
        }) if presented.is_empty() => {
            format!(
                "its certificate is not for {host}: it has no subjectAltName, and its common name \
                 counts only if it is the DNS name of the host; \
                 ssl.endpoint.identification.algorithm= checks the authority alone"
            )
        }
        Error::InvalidCertificate(CertificateError::NotValidForNameContext {
            presented, ..
        }) => {
            // Each name is in quotes, after its type.
            let names = presented.iter().map(|name| name.split('"').nth(1).unwrap_or(name));
            let names = names.collect::<Vec<_>>().join(", ");
            format!("its certificate is not for {host}, but for {names}")
        }
        Error::InvalidCertificate(CertificateError::NotValidForName) => {
            format!("its certificate is not for {host}")
        }
        Error::InvalidCertificate(
            CertificateError::Expired | CertificateError::ExpiredContext { .. },
        ) => "its certificate has expired".to_owned(),
        Error::InvalidCertificate(
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. },
        ) => "its certificate is not valid yet: one of the clocks may be wrong".to_owned(),
        Error::InvalidCertificate(error) => return x509::explain_unsupported_certificate(error),

        Error::InvalidMessage(_) => "it does not speak TLS there".to_owned(),
        Error::AlertReceived(alert) => match alert {
            AlertDescription::CertificateRequired => {
                "it requires a client certificate: ssl.keystore.location".to_owned()
            }
            alert if CERTIFICATE_ALERTS.contains(alert) => {
                format!("it rejects the client certificate ({alert:?})")
            }
            AlertDescription::HandshakeFailure => format!(
                "it has no version of TLS and cipher suite in common with us ({alert:?}), or a \
                 key that is not supported, such as P-521: it needs one of {SUPPORTED_KEYS}"
            ),
            AlertDescription::ProtocolVersion => {
                format!("it has no version of TLS and cipher suite in common with us ({alert:?})")
            }
            _ => return None,
        },
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::ServerConfig;
    use rustls::pki_types::pem::PemObject;
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    const HOST: &str = "broker.example";
    const TEST_TIMEOUT: std::time::Duration = std::time::Duration::from_mins(1);

    /// A file that `tests/stores/generate` has written.
    fn fixture<T: PemObject>(name: &str, extension: &str) -> T {
        T::from_pem_file(format!(
            "{}/../../../tests/stores/x509/{name}.{extension}",
            env!("CARGO_MANIFEST_DIR")
        ))
        .expect(name)
    }

    /// The result of a handshake with a broker, which has to be the same in both versions of TLS.
    async fn handshake(
        certificate: &str,
        key: &str,
        trusted: &str,
        host: &str,
        verification: CertVerification,
    ) -> Result<(), String> {
        let mut results = Vec::new();
        for version in rustls::ALL_VERSIONS {
            let provider = Arc::new(crypto_provider());
            let signing =
                provider.key_provider.load_private_key(fixture(key, "key")).expect("a key");
            let own = SingleCertAndKey::from(CertifiedKey::new(
                vec![fixture(certificate, "pem")],
                signing,
            ));
            let config =
                ServerConfig::builder_with_provider(provider).with_protocol_versions(&[version]);
            let config =
                config.expect("a version").with_no_client_auth().with_cert_resolver(Arc::new(own));
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
            let address = listener.local_addr().expect("an address");
            let server = tokio::spawn(async move {
                let (stream, _) = listener.accept().await.expect("a client");
                // The side that refuses the certificate closes the connection.
                let _ = TlsAcceptor::from(Arc::new(config)).accept(stream).await;
            });
            let tls = TlsClientConfig::new(ClientTlsOptions {
                trusted_cas: Some(vec![fixture(trusted, "pem")]),
                verification,
                ..ClientTlsOptions::default()
            })?;
            let both_sides = async {
                let stream = TcpStream::connect(address).await.expect("connected");
                let result = tls.handshake(stream, host).await;
                server.await.expect("it has ended");
                result
            };
            let result = tokio::time::timeout(TEST_TIMEOUT, both_sides).await.expect("in time");
            results.push(result.map(drop).map_err(|error| error.to_string()));
        }
        assert_eq!(results[0], results[1]);
        results.remove(0)
    }

    #[tokio::test]
    async fn version_1_and_common_names_are_accepted_as_in_java() {
        for (certificate, key, trusted, host) in [
            ("v1", "leaf", "ca", HOST),
            ("v1", "leaf", "ca", "BROKER.example."),
            ("v1-rsa", "rsa", "ca", HOST),
            ("v1-wildcard", "leaf", "ca", "a.shop.example"),
            ("v1-self-signed", "leaf", "v1-self-signed", HOST),
            ("v3", "leaf", "ca", HOST),
            ("v3", "leaf", "v3", HOST),
        ] {
            assert_eq!(
                handshake(certificate, key, trusted, host, CertVerification::Full).await,
                Ok(()),
                "{certificate}"
            );
        }
    }

    #[tokio::test]
    async fn a_common_name_counts_only_for_its_host_and_without_other_names_or_constraints() {
        for (certificate, trusted, host) in [
            ("v1", "ca", "other.example"),
            ("v1", "ca", "127.0.0.1"),
            ("v1-wildcard", "ca", "a.b.shop.example"),
            ("v1-wildcard", "ca", "shop.example"),
            ("v1-self-signed", "v1-self-signed", "other.example"),
            ("v3", "ca", "other.example"),
            ("v3-other-name", "ca", HOST),
            ("v3-constrained", "constrained", HOST),
        ] {
            let refused = handshake(certificate, "leaf", trusted, host, CertVerification::Full)
                .await
                .expect_err(host);
            assert!(refused.contains(&format!("is not for {host}")), "{certificate}: {refused}");
            assert_eq!(
                handshake(certificate, "leaf", trusted, host, CertVerification::SkipHostname).await,
                Ok(()),
                "{certificate}"
            );
        }
    }

    #[tokio::test]
    async fn a_certificate_needs_a_trusted_ca_its_validity_and_its_key_unless_nothing_is_checked() {
        for (certificate, key, trusted, reason) in [
            ("v1", "leaf", "rsa", "not trusted here"),
            ("v1", "leaf", "same-name", "not trusted here"),
            ("v1", "ca", "ca", "not trusted here"),
            ("v1-self-signed", "leaf", "ca", "not trusted here"),
            ("v1-no-ca", "leaf", "no-ca", "not trusted here"),
            ("v1-constrained", "leaf", "constrained", "not trusted here"),
            ("v1-expired", "leaf", "ca", "has expired"),
            ("v1-expired", "leaf", "v1-expired", "has expired"),
            ("v1-sha1", "leaf", "rsa", "such as P-521 or SHA-1"),
            ("v1-p521", "leaf", "p521", "such as P-521 or SHA-1"),
            ("v3-p521", "leaf", "p521", "such as P-521 or SHA-1"),
            ("same-name", "leaf", "ca", "basicConstraints=CA:FALSE"),
        ] {
            let refused =
                handshake(certificate, key, trusted, HOST, CertVerification::SkipHostname)
                    .await
                    .expect_err(certificate);
            assert!(refused.contains(reason), "{certificate}: {refused}");
            assert_eq!(
                handshake(certificate, key, trusted, HOST, CertVerification::Disabled).await,
                Ok(()),
                "{certificate}"
            );
        }
    }

    #[test]
    fn a_client_key_has_to_be_supported_and_that_of_its_certificate() {
        for (certificate, key, reason) in [
            ("p521", "p521", "such as P-521 or DSA: use a key of RSA"),
            ("v1", "ca", "is not that of its certificate"),
        ] {
            let identity = Some(TlsIdentity {
                chain: vec![fixture(certificate, "pem")],
                key: fixture(key, "key"),
            });
            let refused = TlsClientConfig::new(ClientTlsOptions {
                identity,
                verification: CertVerification::Disabled,
                ..ClientTlsOptions::default()
            });
            assert!(refused.as_ref().is_err_and(|refused| refused.contains(reason)), "{refused:?}");
        }
    }
}
