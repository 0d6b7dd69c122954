//! Access control: programs on this machine, or clients with the token.
//!
//! A browser sends requests of any web page, also to `localhost`. So without a token the header
//! `Host` has to name this machine, which stops DNS rebinding, and the header `Origin`, if there is
//! one, has to match.
//!
//! Invariants: tokens are compared by their hashes and never printed. An error response names the
//! reason.
//!
//! Not here: the requests. Commands also need their own content type (`command`).

use super::request::HttpError;
use axum::http::{HeaderMap, HeaderName, StatusCode, Uri, header};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kafkarium_client::secret::Secret;
use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use std::net::IpAddr;

/// The header in which browsers describe the origin of a request (Fetch Metadata).
const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// Checks the token, the host and the origin of requests.
#[derive(Debug, Clone)]
pub(super) struct HttpAccessGuard {
    token: Option<[u8; SHA256_OUTPUT_LEN]>,
}

fn hash_token(token: &str) -> [u8; SHA256_OUTPUT_LEN] {
    digest(&SHA256, token.as_bytes()).as_ref().try_into().expect("a hash has its length")
}

/// A host's name without its port, and without the brackets of IPv6.
fn host_without_port(authority: &str) -> &str {
    if let Some(rest) = authority.strip_prefix('[') {
        return rest.split(']').next().unwrap_or(rest);
    }
    authority.rsplit_once(':').map_or(authority, |(host, _)| host)
}

fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost")
        || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// The token of an `Authorization` header. Clients that support only `Basic` send it as the
/// password of any user.
fn parse_token(value: &str) -> Option<String> {
    let (scheme, presented) = value.split_once(' ')?;
    let presented = presented.trim();
    if scheme.eq_ignore_ascii_case("bearer") {
        return Some(presented.to_owned());
    }
    if !scheme.eq_ignore_ascii_case("basic") {
        return None;
    }

    let login = STANDARD.decode(presented).ok()?;
    String::from_utf8(login).ok()?.split_once(':').map(|(_, password)| password.to_owned())
}

impl HttpAccessGuard {
    /// Allows clients with the token; without a token, clients on this machine.
    pub(super) fn new(token: Option<&Secret>) -> HttpAccessGuard {
        HttpAccessGuard { token: token.map(|token| hash_token(token.reveal())) }
    }

    /// Whether a request has access.
    ///
    /// # Errors
    /// 401 for a missing or wrong token, and 403 for a foreign host or origin.
    pub(super) fn check(&self, headers: &HeaderMap) -> Result<(), HttpError> {
        let text = |name: &HeaderName| headers.get(name).map(|value| value.to_str().unwrap_or("?"));
        let host = text(&header::HOST).unwrap_or_default();

        match &self.token {
            Some(token) => {
                let presented = text(&header::AUTHORIZATION).and_then(parse_token);
                if presented.as_deref().map(hash_token).as_ref() != Some(token) {
                    let reason = "this needs the token: `Authorization: Bearer TOKEN`";
                    return Err(HttpError(StatusCode::UNAUTHORIZED, reason.to_owned()));
                }
            }
            None if !is_loopback(host_without_port(host)) => {
                let reason = "without --http-token the server accepts only requests to localhost \
                              or a loopback address";
                return Err(HttpError(StatusCode::FORBIDDEN, reason.to_owned()));
            }
            None => {}
        }

        let origin = text(&header::ORIGIN)
            .map(|origin| origin.parse::<Uri>().ok().and_then(|uri| uri.into_parts().authority));
        let is_foreign = match origin {
            Some(authority) => {
                authority.is_none_or(|authority| !authority.as_str().eq_ignore_ascii_case(host))
            }
            None => {
                text(&SEC_FETCH_SITE).is_some_and(|site| !matches!(site, "same-origin" | "none"))
            }
        };
        if is_foreign {
            return Err(HttpError(
                StatusCode::FORBIDDEN,
                "cross-site requests are not allowed".to_owned(),
            ));
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status_of(token: Option<&str>, headers: &[(&'static str, &str)]) -> u16 {
        let guard = HttpAccessGuard::new(token.map(Secret::from).as_ref());
        let headers = headers
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), value.parse().expect("a value")));
        guard
            .check(&headers.collect())
            .map_or_else(|HttpError(status, _)| status.as_u16(), |()| 200)
    }

    #[test]
    fn without_a_token_only_loopback_hosts_are_allowed() {
        for host in [
            "localhost",
            "localhost:9308",
            "LOCALHOST:1",
            "127.0.0.1:9308",
            "127.8.0.1",
            "[::1]:9308",
        ] {
            assert_eq!(status_of(None, &[("host", host)]), 200, "{host}");
        }
        for host in [
            "",
            "example.org:9308",
            "localhost.example.org",
            "192.168.1.2:9308",
            "0.0.0.0",
            "[::]:1",
            "[fe80::1]:1",
        ] {
            assert_eq!(status_of(None, &[("host", host)]), 403, "{host}");
        }
        assert_eq!(status_of(None, &[]), 403, "no host at all");
    }

    #[test]
    fn cross_site_requests_are_rejected() {
        let host = ("host", "localhost:9308");
        assert_eq!(status_of(None, &[host, ("origin", "http://localhost:9308")]), 200);
        for origin in ["http://example.org", "http://localhost:8080", "null", "?"] {
            assert_eq!(status_of(None, &[host, ("origin", origin)]), 403, "{origin}");
        }
        assert_eq!(status_of(None, &[host, ("sec-fetch-site", "cross-site")]), 403);
        assert_eq!(
            status_of(None, &[host, ("sec-fetch-site", "none")]),
            200,
            "typed into the address line"
        );
        let token = ("authorization", "Bearer abc");
        assert_eq!(
            status_of(Some("abc"), &[("host", "lab:1"), token, ("origin", "http://example.org")]),
            403
        );
    }

    #[test]
    fn the_token_gives_access_from_any_host() {
        let host = ("host", "lab.example.org:9308");
        assert_eq!(status_of(Some("abc"), &[host, ("authorization", "Bearer abc")]), 200);
        assert_eq!(status_of(Some("abc"), &[host, ("authorization", "bearer  abc")]), 200);
        assert_eq!(
            status_of(Some("abc"), &[host, ("authorization", "Basic YW5uYTphYmM=")]),
            200,
            "anna:abc"
        );
        for presented in [
            "Bearer abd",
            "Bearer",
            "Basic abc",
            "Basic YW5uYTphYmQ=",
            "Basic YWJj",
            "abc",
            "Bearer ",
        ] {
            assert_eq!(
                status_of(Some("abc"), &[host, ("authorization", presented)]),
                401,
                "{presented}"
            );
        }
        assert_eq!(status_of(Some("abc"), &[("host", "localhost")]), 401, "on this machine too");
        assert!(!format!("{:?}", HttpAccessGuard::new(Some(&Secret::from("abc")))).contains("abc"));
    }
}
