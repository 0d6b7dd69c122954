//! The contents of the cluster's certificates, which `rcgen` encodes and signs.
//!
//! Invariant: a certificate has everything that Kafka's strictest clients check: names in
//! `subjectAltName`, the issuer's key identifier, and the key usage.
//!
//! Not here: where certificates are stored (`authority.rs`), and reading other certificates
//! (`net/client_config/keystores.rs`).

use jiff::Timestamp;
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::KeyUsagePurpose::{CrlSign, DigitalSignature, KeyCertSign};
use rcgen::{BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa};
use x509_parser::time::ASN1Time;

/// From when and until when a certificate is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CertValidity {
    /// Its first moment.
    pub from: Timestamp,
    /// Its last one.
    pub until: Timestamp,
}

/// What a certificate is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CertPurpose {
    /// To sign others.
    Authority,
    /// For a broker, which is also a client of other brokers.
    Broker,
    Client,
}

/// The parameters of a certificate with a common name. `hosts` are a broker's names and addresses,
/// in ASCII.
pub(crate) fn cert_params(
    name: &str,
    hosts: &[String],
    purpose: CertPurpose,
    validity: CertValidity,
) -> CertificateParams {
    let mut params = CertificateParams::new(hosts).expect("host names are ASCII");
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);

    let time = |at: Timestamp| {
        ASN1Time::from_timestamp(at.as_second()).expect("before the year 10000").to_datetime()
    };
    params.not_before = time(validity.from);
    params.not_after = time(validity.until);

    params.use_authority_key_identifier_extension = true;
    if purpose == CertPurpose::Authority {
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyCertSign, CrlSign];
    } else {
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![DigitalSignature];
    }
    params.extended_key_usages = match purpose {
        CertPurpose::Authority => Vec::new(),
        CertPurpose::Broker => vec![ServerAuth, ClientAuth],
        CertPurpose::Client => vec![ClientAuth],
    };
    params
}

/// A certificate as text (RFC 7468).
pub(crate) fn certificate_pem(der: &[u8]) -> String {
    let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
    pem::encode_config(&pem::Pem::new("CERTIFICATE", der), config)
}
