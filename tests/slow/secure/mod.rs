//! Connections to secured clusters that fail at each step, or are slow.

mod hosted;
mod named;

use crate::support::secure::certificates::{TestCa, server_tls_config};
use crate::support::secure::proxy::ProxyConfig;
use crate::support::secure::{PASSWORD, SASL, SecureFixture, java_config};
use serde_json::Value;

#[test]
fn clusters_test_reports_the_failing_step() {
    let fixture = SecureFixture::new();
    let unknown_ca = TestCa::new();
    let open = fixture.tls_proxy(None);
    let sasl = fixture.tls_proxy(Some(SASL));
    let vouched = ProxyConfig {
        tls: Some(server_tls_config(&fixture.authority.issue("elsewhere"), None)),
        ..ProxyConfig::default()
    };
    let misnamed = fixture.proxy(vouched);
    let unknown = fixture.proxy(ProxyConfig {
        tls: Some(server_tls_config(&unknown_ca.issue("localhost"), None)),
        ..ProxyConfig::default()
    });
    let picky = ProxyConfig {
        tls: Some(server_tls_config(
            &fixture.authority.issue("localhost"),
            Some(&fixture.authority),
        )),
        ..ProxyConfig::default()
    };
    let picky = fixture.proxy(picky);
    let plain = fixture.proxy(ProxyConfig::default());
    let guarded = fixture.proxy(ProxyConfig { sasl: Some(SASL), ..ProxyConfig::default() });
    let tls = "security.protocol=SSL\nssl.ca.location=ca.pem\n";
    let login = |password: &str| java_config(&sasl, "SCRAM-SHA-512", password);
    for (proxy, config, exit, step, reason) in [
        (&open, tls.to_owned(), 0, "", "TLSv1.3"),
        (&plain, String::new(), 0, "", "everything is sent in plain text"),
        (
            &misnamed,
            tls.to_owned(),
            68,
            "TLS",
            "its certificate is not for localhost, but for elsewhere",
        ),
        (&misnamed, format!("{tls}ssl.endpoint.identification.algorithm=\n"), 0, "", "TLSv1.3"),
        (&unknown, tls.to_owned(), 68, "TLS", "an authority that is not trusted here"),
        (
            &unknown,
            format!("{tls}enable.ssl.certificate.verification=false\n"),
            0,
            "",
            "was not checked",
        ),
        (&picky, tls.to_owned(), 68, "TLS", "it requires a client certificate"),
        (&plain, tls.to_owned(), 68, "TLS", "TLS"),
        (&open, String::new(), 68, "version", "TLS"),
        (&guarded, String::new(), 1, "login", "it may require a login"),
        (&sasl, login(PASSWORD), 0, "", "ada, by SCRAM-SHA-512"),
        (&sasl, login("wrong"), 1, "login", "login refused: Authentication failed"),
        (
            &sasl,
            java_config(&sasl, "SCRAM-SHA-256", PASSWORD),
            1,
            "login",
            "it does not offer SCRAM-SHA-256, but SCRAM-SHA-512",
        ),
    ] {
        fixture.write("client.properties", &config);
        let args =
            ["clusters", "test", "-b", &proxy.address(), "--command-config", "client.properties"];
        let ended = fixture.run(&args, "");
        let output = ended.printed();
        assert_eq!(ended.code, Some(exit), "{config}{output}");
        assert!(output.contains(reason), "{config}{output}");
        let failed = output.lines().find_map(|line| Some(line.split_once("FAILS")?.0.trim()));
        assert_eq!(failed.unwrap_or_default(), step, "{config}{output}");
        assert!(!output.contains("wrong") && !output.contains("horse"), "{output}");
    }
}

#[test]
fn over_a_slow_link_all_records_arrive_and_are_counted() {
    let fixture = SecureFixture::new();
    let proxy = fixture.proxy(ProxyConfig { bytes_per_s: Some(150_000), ..ProxyConfig::default() });
    let address = proxy.address();
    assert_eq!(
        fixture.run(&["topics", "create", "slow", "--partitions", "4", "-b", &address], "").code,
        Some(0)
    );
    // More than ten seconds of the line, which is longer than an answer may keep anybody waiting.
    let made = ["--size", "16KiB", "--count", "110"];
    let written = fixture.run(&[&["produce", "slow", "-b", &address], &made[..]].concat(), "");
    let stderr = &written.stderr;
    assert!(
        written.is_success() && stderr.contains("110 of 110 records written to slow"),
        "{stderr}"
    );
    let read = fixture.run(&["consume", "slow", "-b", &address, "--output", "json"], "");
    let records: Vec<Value> = read.stdout.lines().flat_map(serde_json::from_str).collect();
    assert_eq!((read.code, records.len()), (Some(0), 110), "{}", read.stderr);
}
