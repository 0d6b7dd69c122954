//! Timeouts that are shorter here than in Kafka, shown with Kafka's value, so that readers do not
//! learn the wrong one.
//!
//! Not here: the timeouts (`base::config`).

use kafkarium_base::config::{ClusterConfig, Timing};

/// Kafka's defaults.
pub fn kafka_default_config() -> ClusterConfig {
    ClusterConfig::for_timing(Timing::Kafka, "", 3)
}

/// Formats a round duration: `0.6 s`, `9 s`, `5 min`.
pub(crate) fn format_round_ms(ms: u64) -> String {
    match ms {
        120_000.. if ms.is_multiple_of(60_000) => format!("{} min", ms / 60_000),
        _ if ms.is_multiple_of(1_000) => format!("{} s", ms / 1_000),
        _ if ms.is_multiple_of(100) => format!("{}.{} s", ms / 1_000, ms % 1_000 / 100),
        _ => format!("{ms} ms"),
    }
}

/// `0.6 s here, 9 s in Kafka`; only the time where Kafka has the same.
pub fn format_with_kafka_default(here_ms: u64, kafka_ms: u64) -> String {
    if here_ms == kafka_ms {
        return format_round_ms(here_ms);
    }
    format!("{} here, {} in Kafka", format_round_ms(here_ms), format_round_ms(kafka_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafkas_default_is_shown_where_it_differs() {
        assert_eq!(format_with_kafka_default(600, 9_000), "0.6 s here, 9 s in Kafka");
        assert_eq!(format_with_kafka_default(1_000, 300_000), "1 s here, 5 min in Kafka");
        assert_eq!(format_with_kafka_default(9_000, 9_000), "9 s");
        assert_eq!(format_round_ms(1_234), "1234 ms");
    }
}
