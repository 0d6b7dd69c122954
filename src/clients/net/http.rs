//! HTTP requests to servers beside a cluster: token endpoints and schema registries.

use super::tls::{crypto_provider, system_root_certificates};
use rustls::pki_types::CertificateDer;
use std::sync::Arc;
use std::time::Duration;
use ureq::tls::{Certificate, RootCerts, TlsConfig};

/// An HTTP client for a URL, with a timeout. `trusted` are the trusted authorities; `None`: those
/// of the system.
///
/// # Errors
/// If the system has none.
pub fn build_agent(
    url: &str,
    trusted: Option<&[CertificateDer<'static>]>,
    timeout: Duration,
) -> Result<ureq::Agent, String> {
    let mut tls =
        TlsConfig::builder().unversioned_rustls_crypto_provider(Arc::new(crypto_provider()));
    if url.starts_with("https:") {
        let roots = match trusted {
            Some(trusted) => trusted.to_vec(),
            None => system_root_certificates()?,
        };
        let roots: Vec<_> =
            roots.iter().map(|root| Certificate::from_der(root).to_owned()).collect();
        tls = tls.root_certs(RootCerts::Specific(Arc::new(roots)));
    }

    let config = ureq::Agent::config_builder()
        .timeout_global(Some(timeout))
        // A redirect could send the secret to another server.
        .max_redirects(0)
        .http_status_as_error(false)
        .tls_config(tls.build());
    Ok(config.build().into())
}
