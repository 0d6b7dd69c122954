//! A JKS or JCEKS file. Without the password of the store, its hash does not hide the parser.
#![no_main]

use kafkarium_net::client_config::keystores::{parse_certificates, parse_client_identity};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let _ = parse_certificates(bytes, None);
    let _ = parse_client_identity(bytes, None, Some(&"changeit".into()));
});
