//! HTTP requests to servers beside a cluster: token endpoints and schema registries.
//!
//! Invariant: no request to this machine goes to a proxy, whatever the variables name.

use super::tls::{crypto_provider, system_root_certificates};
use rustls::pki_types::CertificateDer;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use ureq::http::Uri;
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::{Proxy, ProxyProtocol};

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
        .proxy(proxy_for(url, Proxy::try_from_env()))
        .tls_config(tls.build());
    Ok(config.build().into())
}

/// The error of a request, with the host and port of its proxy, but without the proxy's login.
pub fn describe_error(agent: &ureq::Agent, error: &ureq::Error) -> String {
    match agent.config().proxy() {
        Some(proxy) => format!("{error}, through the proxy {}:{}", proxy.host(), proxy.port()),
        None => error.to_string(),
    }
}

/// The proxy of the variables, if requests to a URL use it.
fn proxy_for(url: &str, named: Option<Proxy>) -> Option<Proxy> {
    let proxy = named?;
    let uri: Uri = url.parse().ok()?;

    // ureq is built without SOCKS, and would connect directly.
    let is_supported = matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https);
    let is_direct = uri.host().is_some_and(is_this_machine) || proxy.is_no_proxy(&uri);
    (is_supported && !is_direct).then_some(proxy)
}

/// Whether the host of a URL means loopback, which is another machine for a proxy.
fn is_this_machine(host: &str) -> bool {
    if let Ok(address) = host.trim_matches(['[', ']']).parse::<IpAddr>() {
        let address = address.to_canonical();
        return address.is_loopback() || address.is_unspecified();
    }
    // All names below `localhost` count too (RFC 6761, 6.3).
    let top_level = host.trim_end_matches('.').rsplit('.').next();
    top_level.is_some_and(|name| name.eq_ignore_ascii_case("localhost"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy() -> Option<Proxy> {
        Proxy::new("http://ann:hunter2@proxy.example:3128").ok()
    }

    #[test]
    fn only_another_machine_is_reached_through_the_proxy() {
        let local = ["localhost", "LocalHost.", "a.localhost", "127.0.0.2", "0.0.0.0", "[::1]"];
        for host in local.into_iter().chain(["[::ffff:127.0.0.1]", "ann:a@localhost"]) {
            assert_eq!(proxy_for(&format!("http://{host}:8081/a"), proxy()), None, "{host}");
        }
        for host in ["registry", "localhost.example", "192.0.2.1"] {
            assert!(proxy_for(&format!("https://{host}/a"), proxy()).is_some(), "{host}");
        }
    }

    #[test]
    fn an_error_names_the_proxy_without_its_login() {
        let agent = ureq::Agent::config_builder().proxy(proxy()).build().into();
        assert_eq!(
            describe_error(&agent, &ureq::Error::HostNotFound),
            "host not found, through the proxy proxy.example:3128"
        );
    }
}
