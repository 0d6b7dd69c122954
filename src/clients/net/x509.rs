//! Checks of certificates that Java and OpenSSL accept and `rustls` does not: those of X.509
//! version 1, which `openssl x509 -req` writes, and those with the host name in the common name.
//! Brokers and clients share them.
//!
//! Invariant: a certificate of version 1 is valid only if a trusted CA has signed it directly.
//!
//! Not here: chains of version 3, which `rustls` checks (`tls.rs`).

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::sign::public_key_to_spki;
use rustls::{CertificateError, DigitallySignedStruct, Error, PeerMisbehaved};
use x509_parser::oid_registry::{
    OID_PKCS1_SHA1WITHRSA, OID_SHA1_WITH_RSA, OID_X509_EXT_NAME_CONSTRAINTS,
};
use x509_parser::prelude::{
    AlgorithmIdentifier, FromDer, GeneralName, X509Certificate, X509Error, X509Version,
};

/// The keys that `ring` signs with, for error messages.
pub const SUPPORTED_KEYS: &str = "RSA of 2048 to 4096 bits, P-256, P-384 or Ed25519";

/// Parses a certificate in DER. `None`: it is invalid, or other bytes follow.
pub fn parse(certificate: &[u8]) -> Option<X509Certificate<'_>> {
    X509Certificate::from_der(certificate)
        .ok()
        .filter(|(rest, _)| rest.is_empty())
        .map(|(_, parsed)| parsed)
}

/// Parses a certificate if it is of version 1, which has no extensions.
pub fn parse_v1(certificate: &[u8]) -> Option<X509Certificate<'_>> {
    parse(certificate)
        .filter(|parsed| parsed.version() == X509Version::V1 && parsed.extensions().is_empty())
}

/// Checks that a certificate is valid at a time.
///
/// # Errors
/// If it has expired, or is not valid yet.
pub fn verify_validity_period(
    certificate: &X509Certificate<'_>,
    now: UnixTime,
) -> Result<(), CertificateError> {
    let validity = certificate.validity();
    let now_s = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    if now_s < validity.not_before.timestamp() {
        Err(CertificateError::NotValidYet)
    } else if now_s > validity.not_after.timestamp() {
        Err(CertificateError::Expired)
    } else {
        Ok(())
    }
}

/// Checks that one of the trusted CAs has signed a certificate of version 1, and that it is valid
/// at a time.
///
/// # Errors
/// As `rustls` reports them for version 3.
pub fn verify_v1(
    certificate: &X509Certificate<'_>,
    trusted: &[CertificateDer<'_>],
    now: UnixTime,
) -> Result<(), CertificateError> {
    verify_validity_period(certificate, now)?;
    let algorithm = &certificate.signature_algorithm;
    // `x509-parser` accepts SHA-1, whose signatures can be forged.
    if [OID_PKCS1_SHA1WITHRSA, OID_SHA1_WITH_RSA].contains(&algorithm.algorithm) {
        return Err(unsupported_algorithm_error(algorithm));
    }

    let issuers = trusted.iter().filter_map(|ca| parse(ca));
    let mut error = CertificateError::UnknownIssuer;
    for ca in issuers.filter(|ca| {
        ca.subject().as_raw() == certificate.issuer().as_raw() && is_unconstrained_ca(ca)
    }) {
        error = match certificate.verify_signature(Some(ca.public_key())) {
            Ok(()) => return Ok(()),
            Err(X509Error::SignatureUnsupportedAlgorithm) => unsupported_algorithm_error(algorithm),
            Err(_) => CertificateError::BadSignature,
        };
    }
    Err(error)
}

fn unsupported_algorithm_error(algorithm: &AlgorithmIdentifier<'_>) -> CertificateError {
    CertificateError::UnsupportedSignatureAlgorithmContext {
        signature_algorithm_id: algorithm.algorithm.as_bytes().to_vec(),
        supported_algorithms: Vec::new(),
    }
}

/// Whether a trusted certificate is a CA for any name. A root of version 1 cannot state that it is
/// one.
fn is_unconstrained_ca(ca: &X509Certificate<'_>) -> bool {
    let is_old_root =
        ca.version() == X509Version::V1 && ca.subject().as_raw() == ca.issuer().as_raw();
    let signs_certificates =
        ca.key_usage().is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()));
    (ca.is_ca() || is_old_root) && signs_certificates && !has_name_constraints(ca)
}

fn has_name_constraints(ca: &X509Certificate<'_>) -> bool {
    ca.iter_extensions().any(|extension| extension.oid == OID_X509_EXT_NAME_CONSTRAINTS)
}

/// Whether a CA of a chain may have name constraints. Nothing checks a common name against those.
pub(crate) fn chain_has_name_constraints(
    certificate: &X509Certificate<'_>,
    intermediates: &[CertificateDer<'_>],
    trusted: &[CertificateDer<'_>],
) -> bool {
    let Some(intermediates) = intermediates.iter().map(|ca| parse(ca)).collect::<Option<Vec<_>>>()
    else {
        return true;
    };

    let is_issuer = |ca: &X509Certificate<'_>| {
        intermediates
            .iter()
            .chain([certificate])
            .any(|signed| signed.issuer().as_raw() == ca.subject().as_raw())
    };
    intermediates.iter().any(has_name_constraints)
        || trusted
            .iter()
            .filter_map(|ca| parse(ca))
            .any(|ca| is_issuer(&ca) && has_name_constraints(&ca))
}

/// Whether the last common name of a certificate is the host's DNS name. As in Java
/// (`HostnameChecker`), it counts only if `subjectAltName` has no DNS name, and never for an IP
/// address.
pub(crate) fn common_name_matches(
    certificate: &X509Certificate<'_>,
    host: &ServerName<'_>,
) -> bool {
    let (ServerName::DnsName(host), Ok(alternatives)) =
        (host, certificate.subject_alternative_name())
    else {
        return false;
    };

    let mut alternatives = alternatives.iter().flat_map(|extension| &extension.value.general_names);
    if alternatives.any(|name| matches!(name, GeneralName::DNSName(_) | GeneralName::Invalid(..))) {
        return false;
    }

    let Some(Ok(name)) = certificate.subject().iter_common_name().last().map(|name| name.as_str())
    else {
        return false;
    };
    match (name.strip_prefix("*."), host.as_ref().split_once('.')) {
        (Some(domain), Some((_, parent))) => {
            domain.contains('.') && domain.eq_ignore_ascii_case(parent)
        }
        _ => name.eq_ignore_ascii_case(host.as_ref()),
    }
}

/// Checks the peer's signature of a TLS 1.2 handshake, with a certificate of any version.
///
/// # Errors
/// If the key of the certificate has not made it.
pub fn verify_tls12_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    let Some(parsed) = parse_v1(certificate) else {
        return crypto::verify_tls12_signature(message, certificate, signed, algorithms);
    };

    let (_, candidates) = (algorithms.mapping.iter().find(|(scheme, _)| *scheme == signed.scheme))
        .ok_or(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme)?;
    let info = parsed.public_key().raw;
    let key = &parsed.public_key().subject_public_key.data;
    // In TLS 1.2 a scheme does not name the curve.
    let algorithm = candidates
        .iter()
        .find(|one| public_key_to_spki(&one.public_key_alg_id(), key).as_ref() == info);
    let algorithm =
        algorithm.ok_or_else(|| unsupported_algorithm_error(&parsed.public_key().algorithm))?;
    algorithm
        .verify_signature(key, message, signed.signature())
        .map_err(|_| CertificateError::BadSignature)?;
    Ok(HandshakeSignatureValid::assertion())
}

/// Checks the peer's signature of a TLS 1.3 handshake, with a certificate of any version.
///
/// # Errors
/// If the key of the certificate has not made it.
pub fn verify_tls13_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    match parse_v1(certificate) {
        Some(parsed) => crypto::verify_tls13_signature_with_raw_key(
            message,
            &parsed.public_key().raw.into(),
            signed,
            algorithms,
        ),
        None => crypto::verify_tls13_signature(message, certificate, signed, algorithms),
    }
}

/// Why a peer's certificate is refused and what to do, if the cause is a limit of `rustls`.
pub fn explain_unsupported_certificate(error: &CertificateError) -> Option<String> {
    match error {
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            Some(format!(
                "its certificate has a key or a signature that is not supported, such as P-521 or \
                 SHA-1: it and its CA need keys of {SUPPORTED_KEYS}, and signatures with SHA-256 \
                 or SHA-384"
            ))
        }
        // `rustls` has no variant for this error of `webpki`.
        CertificateError::Other(error) if format!("{error:?}").contains("CaUsedAsEndEntity") => {
            Some(
                "its certificate is that of a CA: issue it with basicConstraints=CA:FALSE"
                    .to_owned(),
            )
        }
        _ => None,
    }
}
