//! Certificates for the proxy: an authority, and those that it issues.

use rcgen::{
    BasicConstraints, Certificate, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair,
};
use rustls::ServerConfig;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use rustls::server::WebPkiClientVerifier;
use std::sync::Arc;

/// An authority.
pub struct TestCa {
    pub certificate: Certificate,
    issuer: Issuer<'static, KeyPair>,
}

/// A certificate and its key.
pub struct IssuedCertificate {
    pub certificate: Certificate,
    pub key: KeyPair,
}

impl TestCa {
    pub fn new() -> TestCa {
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::new(Vec::new()).expect("no names");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = params.self_signed(&key).expect("signed");
        TestCa { certificate, issuer: Issuer::new(params, key) }
    }

    /// Issues a certificate for a name.
    pub fn issue(&self, name: &str) -> IssuedCertificate {
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::new([name.to_owned()]).expect("a name");
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        IssuedCertificate {
            certificate: params.signed_by(&key, &self.issuer).expect("signed"),
            key,
        }
    }
}

/// How a broker that is `leaf` speaks TLS. With `clients` it wants certificates that this authority
/// vouches for.
pub fn server_tls_config(leaf: &IssuedCertificate, clients: Option<&TestCa>) -> Arc<ServerConfig> {
    let provider = Arc::new(kafkarium_net::tls::crypto_provider());
    let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions();
    let builder = builder.expect("versions");
    let builder = match clients {
        None => builder.with_no_client_auth(),
        Some(authority) => {
            let mut roots = rustls::RootCertStore::empty();
            roots.add(authority.certificate.der().clone()).expect("an authority");
            let verifier =
                WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider).build();
            builder.with_client_cert_verifier(verifier.expect("a verifier"))
        }
    };
    let chain: Vec<CertificateDer<'static>> = vec![leaf.certificate.der().clone()];
    let key = PrivatePkcs8KeyDer::from(leaf.key.serialize_der());
    Arc::new(builder.with_single_cert(chain, key.into()).expect("a certificate and its key"))
}
