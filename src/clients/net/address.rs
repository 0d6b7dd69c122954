//! The addresses of brokers in command lines and configurations: `HOST:PORT`, separated by commas.
//!
//! The name of a listener can stand before an address, as in Kafka's `listeners` and the output of
//! Testcontainers: `PLAINTEXT://localhost:9092`. An IPv6 address needs brackets only if its last
//! group could be a port. The default port is Kafka's.

use std::fmt;
use std::net::Ipv6Addr;
use std::str::FromStr;

/// Kafka's default port.
const DEFAULT_PORT: u16 = 9_092;

/// Kafka's security protocols except plain text: listeners are often named after them.
const SECURE_PROTOCOLS: [&str; 3] = ["SSL", "SASL_PLAINTEXT", "SASL_SSL"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerAddress {
    /// A name or an address, without brackets.
    pub host: String,
    pub port: u16,
}

impl BrokerAddress {
    /// Reads a list of addresses. Extra commas are ignored.
    ///
    /// # Errors
    /// Why the first invalid address is invalid.
    pub fn parse_list(text: &str) -> Result<Vec<BrokerAddress>, String> {
        let addresses = text.split(',').map(str::trim).filter(|address| !address.is_empty());
        let addresses =
            addresses.map(str::parse).collect::<Result<Vec<BrokerAddress>, String>>()?;
        if addresses.is_empty() {
            Err("the address of the cluster is missing: write HOST:PORT".to_owned())
        } else {
            Ok(addresses)
        }
    }
}

/// The text, if it is an IPv6 address without a port. A last group that could be a port is one:
/// `::1:9092`.
fn is_bare_ipv6(text: &str) -> bool {
    let is_ipv6 = |text: &str| text.parse::<Ipv6Addr>().is_ok();
    is_ipv6(text) && !text.rsplit_once(':').is_some_and(|(before, _)| is_ipv6(before))
}

impl FromStr for BrokerAddress {
    type Err = String;
    fn from_str(text: &str) -> Result<BrokerAddress, String> {
        let wrong = || format!("`{text}` is not an address: write HOST:PORT");
        let (listener, rest) = text.split_once("://").unwrap_or(("", text));
        if ["http", "https"].iter().any(|web| web.eq_ignore_ascii_case(listener)) {
            return Err(format!("`{text}` is a web page's address: write HOST:PORT of a broker"));
        }
        let rest = rest.trim_end_matches('/');
        let (host, port) = match rest.strip_prefix('[').map(|rest| rest.split_once(']')) {
            Some(Some((host, ""))) => (host, None),
            Some(Some((host, port))) => (host, Some(port.strip_prefix(':').ok_or_else(wrong)?)),
            Some(None) => return Err(wrong()),
            None if is_bare_ipv6(rest) => (rest, None),
            None => rest.rsplit_once(':').map_or((rest, None), |(host, port)| (host, Some(port))),
        };
        let port = port.map_or(Ok(DEFAULT_PORT), str::parse).map_err(|_| wrong())?;
        let is_name = !host.is_empty()
            && !host.contains(|character: char| character.is_whitespace() || character == '/');
        if is_name { Ok(BrokerAddress { host: host.to_owned(), port }) } else { Err(wrong()) }
    }
}

impl fmt::Display for BrokerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format_host_port(&self.host, self.port))
    }
}

/// The security protocol after which the listener of one of these addresses is named, except plain
/// text.
pub fn listener_protocol(list: &str) -> Option<&str> {
    let mut listeners =
        list.split(',').filter_map(|address| Some(address.split_once("://")?.0.trim()));
    listeners.find(|listener| {
        SECURE_PROTOCOLS.iter().any(|protocol| protocol.eq_ignore_ascii_case(listener))
    })
}

/// `HOST:PORT` as every client reads it: IPv6 in brackets.
pub fn format_host_port(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_common_address_notation_is_parsed() {
        for (text, host, port, written) in [
            ("localhost:9092", "localhost", 9_092, "localhost:9092"),
            ("localhost", "localhost", 9_092, "localhost:9092"),
            ("PLAINTEXT://127.0.0.1:29092", "127.0.0.1", 29_092, "127.0.0.1:29092"),
            ("PLAINTEXT_HOST://broker:1/", "broker", 1, "broker:1"),
            ("[::1]:19092", "::1", 19_092, "[::1]:19092"),
            ("[fe80::2%eth0]", "fe80::2%eth0", 9_092, "[fe80::2%eth0]:9092"),
            ("::1:19092", "::1", 19_092, "[::1]:19092"),
            ("::1", "::1", 9_092, "[::1]:9092"),
            ("2001:db8:0:0:0:0:0:5", "2001:db8:0:0:0:0:0:5", 9_092, "[2001:db8:0:0:0:0:0:5]:9092"),
            (
                "2001:db8:0:0:0:0:0:5:9093",
                "2001:db8:0:0:0:0:0:5",
                9_093,
                "[2001:db8:0:0:0:0:0:5]:9093",
            ),
        ] {
            let address: BrokerAddress =
                text.parse().unwrap_or_else(|error| panic!("{text}: {error}"));
            assert_eq!((address.host.as_str(), address.port), (host, port), "{text}");
            assert_eq!(address.to_string(), written);
            assert_eq!(written.parse(), Ok(address));
        }
    }

    #[test]
    fn an_invalid_address_is_rejected_with_the_cause() {
        for (text, reason) in [
            ("localhost:kafka", "write HOST:PORT"),
            (":9092", "write HOST:PORT"),
            ("[::1:9092", "write HOST:PORT"),
            ("a b:9092", "write HOST:PORT"),
            ("", "write HOST:PORT"),
            ("a:99999", "write HOST:PORT"),
            ("http://localhost:8080", "a web page's address"),
        ] {
            let refused = BrokerAddress::parse_list(text).expect_err(text);
            assert!(refused.contains(reason), "{refused}");
        }
        assert_eq!(BrokerAddress::parse_list("a:1, b:2,").map(|list| list.len()), Ok(2));
    }

    #[test]
    fn a_listener_may_be_named_after_its_security() {
        assert_eq!(listener_protocol("a:1, SASL_SSL://b:2"), Some("SASL_SSL"));
        assert_eq!(
            (
                listener_protocol("a:1"),
                listener_protocol("PLAINTEXT://a:1"),
                listener_protocol("INSIDE://a:1")
            ),
            (None, None, None)
        );
    }
}
