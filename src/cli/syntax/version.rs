//! The output of `--version`: this program and its embedded libraries.
//!
//! Invariant: the versions are those of `Cargo.lock` (tested).
//!
//! Not here: the supported versions of each API (`protocol::api`).

/// The version of Kafka whose rules the engine follows.
pub(crate) const ENGINE_LEVEL: &str = "Apache Kafka 4.3";
/// The release of Kafka from which `kafka-protocol` is generated.
pub(crate) const PROTOCOL_VERSION: &str = "4.4.0";
const KAFKA_PROTOCOL: &str = "0.19.0";
const REDB: &str = "5.0.1";

/// The text of `--version`, after the program's name.
pub(crate) fn long_version() -> String {
    let build = if cfg!(debug_assertions) {
        "\nbuild: debug; `cargo run --release` is several times faster"
    } else {
        ""
    };
    format!(
        "{}\nengine: the rules of {ENGINE_LEVEL}, {} APIs\nmessages: Apache Kafka \
         {PROTOCOL_VERSION} (kafka-protocol {KAFKA_PROTOCOL})\nstorage: redb {REDB}{build}",
        env!("CARGO_PKG_VERSION"),
        kafkarium_protocol::api::ApiKey::ALL.len(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reported_versions_are_those_of_the_lock_file() {
        let lock = include_str!("../../../Cargo.lock");
        for (name, version) in [("kafka-protocol", KAFKA_PROTOCOL), ("redb", REDB)] {
            assert!(
                lock.contains(&format!("name = \"{name}\"\nversion = \"{version}\"")),
                "{name} {version}"
            );
        }
    }
}
