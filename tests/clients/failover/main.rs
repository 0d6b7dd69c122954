//! Compares failovers of the simulator with those of Apache Kafka.
//!
//! A seed gives a series of kills, stops, starts, elections and reassignments on three brokers and
//! a dedicated controller. `answers/` has what Kafka has answered after each step, and the script
//! `record` writes it with the same client. In the series of `user_actions`, a user also works with
//! the cluster after each fault.
//!
//! Left out, because they vary on Kafka: the order of an ISR, the high watermark after a crash, and
//! all durations.

mod client;
mod clusters;
mod series;
mod user_actions;

use clusters::{ApacheKafka, Layout, SimulatedCluster};
use std::fs;
use std::path::{Path, PathBuf};

const SERIES_COUNT: u64 = 30;

fn answers_path(seed: u64) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join(format!("tests/clients/failover/answers/{seed:02}.txt"))
}

/// Removes the brokers without a replica from the `elr` of a line. Kafka keeps them after a
/// reassignment (`docs/reference/compatibility.md`).
fn without_removed_eligible(line: &str) -> String {
    let value_of = |key: &str| line.split(' ').skip_while(|word| *word != key).nth(1);
    let (Some(replicas), Some(elr)) = (value_of("replicas"), value_of("elr")) else {
        return line.to_owned();
    };
    let kept: String = elr.chars().filter(|broker| replicas.contains(*broker)).collect();
    line.replace(
        &format!(" elr {elr} "),
        &format!(" elr {} ", if kept.is_empty() { "-" } else { &kept }),
    )
}

/// Whether a partition on Kafka waits only for removed replicas. It stays offline there and
/// recovers here, so the comparison ends.
fn waits_for_removed_replica(line: &str) -> bool {
    line.contains(" leader -1 ")
        && !line.contains(" elr - ")
        && without_removed_eligible(line).contains(" elr - ")
}

/// The first line that differs, after the steps that lead to it.
fn first_difference(kafka: &str, ours: &str) -> Option<String> {
    let equal = kafka.lines().zip(ours.lines()).take_while(|(kafka, ours)| kafka == ours).count();
    let steps: Vec<&str> =
        kafka.lines().take(equal).filter(|line| !line.starts_with(' ')).collect();
    let [kafka, ours] = [kafka, ours].map(|text| text.lines().nth(equal).unwrap_or("nothing"));
    (kafka != ours).then(|| format!("{}\nKafka: {kafka}\nhere:  {ours}", steps.join("; ")))
}

#[test]
fn failovers_have_the_answers_of_kafka() {
    if let Ok(servers) = std::env::var("RECORD_SERVERS") {
        let mut kafka = ApacheKafka::on_loopback(&servers);
        for seed in (1..=SERIES_COUNT).filter(|seed| !answers_path(*seed).exists()) {
            fs::write(answers_path(seed), series::run(seed, &mut kafka))
                .expect("the answers are written");
        }
    }
    let differences: Vec<String> = (1..=SERIES_COUNT)
        .filter_map(|seed| {
            let kafka = fs::read_to_string(answers_path(seed)).expect("the series is recorded");
            let compared = kafka.lines().position(waits_for_removed_replica).unwrap_or(usize::MAX);
            let kafka = kafka
                .lines()
                .take(compared)
                .map(without_removed_eligible)
                .collect::<Vec<_>>()
                .join("\n");
            let ours = series::run(seed, &mut SimulatedCluster::new(seed, Layout::Dedicated));
            let ours = ours.lines().take(compared).collect::<Vec<_>>().join("\n");
            first_difference(&kafka, &ours).map(|difference| format!("series {seed}: {difference}"))
        })
        .collect();
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
}
