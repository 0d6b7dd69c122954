//! Checks the certificates of clients against the cluster's CA: version 3 with `rustls`, version 1 with
//! `net/x509.rs`.
//!
//! Invariant: an accepted certificate has a subject that can be written as a principal.

use super::subject::distinguished_name;
use kafkarium_net::x509;
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme};
use std::slice;
use std::sync::Arc;

/// Accepts the client certificates that the cluster's CA has signed.
#[derive(Debug)]
pub struct CaClientCertVerifier {
    ca: CertificateDer<'static>,
    webpki: Arc<dyn ClientCertVerifier>,
    algorithms: WebPkiSupportedAlgorithms,
    /// Whether a client without a certificate is refused.
    is_required: bool,
}

impl CaClientCertVerifier {
    pub fn new(ca: &CertificateDer<'static>, is_required: bool, provider: Arc<CryptoProvider>) -> CaClientCertVerifier {
        let mut roots = RootCertStore::empty();
        roots.add(ca.clone()).expect("the CA was checked when it was read");
        let algorithms = provider.signature_verification_algorithms;
        let webpki = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider).build().expect("a CA");
        CaClientCertVerifier { ca: ca.clone(), webpki, algorithms, is_required }
    }
}

impl ClientCertVerifier for CaClientCertVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.webpki.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        match x509::parse_v1(end_entity) {
            Some(certificate) => x509::verify_v1(&certificate, slice::from_ref(&self.ca), now)?,
            None => self.webpki.verify_client_cert(end_entity, intermediates, now).map(drop)?,
        }
        // Without a name the client would be `User:ANONYMOUS`, which may be a super user.
        distinguished_name(end_entity).ok_or(CertificateError::BadEncoding)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        x509::verify_tls12_signature(message, cert, dss, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        x509::verify_tls13_signature(message, cert, dss, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
