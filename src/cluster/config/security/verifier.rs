//! Checks the certificates of clients against the cluster's CA or a trust store: version 3 with
//! `rustls`, version 1 with `net/x509.rs`.
//!
//! Invariant: an accepted certificate has a subject that can be written as a principal.

use super::subject::distinguished_name;
use kafkarium_net::x509;
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    SignatureScheme,
};
use std::sync::Arc;

/// Accepts the client certificates that it trusts, or that one of its CAs has signed.
#[derive(Debug)]
pub(crate) struct CaClientCertVerifier {
    cas: Vec<CertificateDer<'static>>,
    /// The names by which a client chooses its certificate: the subjects and the issuers of the
    /// trusted ones.
    root_hints: Vec<DistinguishedName>,
    webpki: Arc<dyn ClientCertVerifier>,
    algorithms: WebPkiSupportedAlgorithms,
    /// Whether a client without a certificate is refused.
    is_required: bool,
}

impl CaClientCertVerifier {
    /// At least one of `cas` has to be a valid trust anchor.
    pub(crate) fn new(
        cas: Vec<CertificateDer<'static>>,
        is_required: bool,
        provider: Arc<CryptoProvider>,
    ) -> CaClientCertVerifier {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(cas.iter().cloned());
        let algorithms = provider.signature_verification_algorithms;
        let webpki = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider).build();
        let webpki = webpki.expect("the CAs were checked when they were read");

        let mut root_hints = webpki.root_hint_subjects().to_vec();
        let leaves = cas
            .iter()
            .filter_map(|trusted| x509::parse(trusted))
            .filter(|trusted| !trusted.is_ca());
        root_hints
            .extend(leaves.map(|leaf| DistinguishedName::from(leaf.issuer().as_raw().to_vec())));
        CaClientCertVerifier { cas, root_hints, webpki, algorithms, is_required }
    }
}

impl ClientCertVerifier for CaClientCertVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.root_hints
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let is_trusted = self.cas.iter().any(|trusted| trusted == end_entity);
        if is_trusted {
            // Java trusts a certificate that is in the trust store, whatever has signed it.
            let certificate = x509::parse(end_entity).ok_or(CertificateError::BadEncoding)?;
            x509::verify_validity_period(&certificate, now)?;
        } else if let Some(certificate) = x509::parse_v1(end_entity) {
            x509::verify_v1(&certificate, &self.cas, now)?;
        } else {
            self.webpki.verify_client_cert(end_entity, intermediates, now)?;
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

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{CertificateParams, Issuer, KeyPair};

    #[test]
    fn a_certificate_in_the_trust_store_needs_no_trusted_issuer() {
        let key = || KeyPair::generate().expect("a key");
        let issuer = Issuer::new(CertificateParams::default(), key());
        let issue = |last_year| {
            let mut params = CertificateParams::default();
            params.not_after = rcgen::date_time_ymd(last_year, 1, 1);
            params.signed_by(&key(), &issuer).expect("a certificate").der().clone()
        };
        let trusted = issue(4_000);
        let expired = issue(2_000);
        let sibling = issue(4_000);
        let provider = Arc::new(kafkarium_net::tls::crypto_provider());
        let verifier =
            CaClientCertVerifier::new(vec![trusted.clone(), expired.clone()], true, provider);
        let is_accepted =
            |certificate| verifier.verify_client_cert(&certificate, &[], UnixTime::now()).is_ok();
        assert_eq!([trusted, expired, sibling].map(is_accepted), [true, false, false]);
    }
}
