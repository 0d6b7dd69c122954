//! `GET /metrics`: metrics in Prometheus' text format, with the names that existing dashboards and
//! alerts use.
//!
//! `kafka_brokers`, `kafka_topic_*` and `kafka_consumergroup_*` are those of
//! danielqsj/kafka_exporter, with its labels. `kafka_server_*`, `kafka_controller_*`,
//! `kafka_network_*` and `kafka_log_*` are those of the JMX exporter's rules
//! (`examples/kafka-kraft-3_0_0.yml`). One page has the metrics of all brokers, so these have the
//! label `broker`.
//!
//! Invariants: unknown values are left out, never zero. Names of topics, groups and clients are
//! escaped.
//!
//! Not here: the source of the values (`cluster_api`).

use super::lag::WatermarkHistory;
use kafkarium_view::cluster_api::{BrokerReport, ClusterReport, PartitionReport, ResponseLatency};
use std::collections::BTreeMap;
use std::fmt::{Display, Write};

/// How a metric's value changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MetricType {
    /// It goes up and down.
    Gauge,
    /// It grows until the broker starts again, or the program if it has no label `broker`.
    Counter,
}

pub struct PrometheusMetric {
    pub name: &'static str,
    /// How its value changes.
    pub kind: MetricType,
    /// The help text.
    pub help: &'static str,
    pub labels: &'static [&'static str],
    write: fn(&MetricInputs, &mut MetricSampleWriter),
}

/// The source of all values.
struct MetricInputs<'a> {
    report: &'a ClusterReport,
    watermarks: &'a WatermarkHistory,
}

/// The output for one metric.
struct MetricSampleWriter<'a> {
    page: &'a mut String,
    metric: &'static PrometheusMetric,
}

impl MetricSampleWriter<'_> {
    /// Adds a value; its labels' values are in the order of their names.
    fn add(&mut self, labels: &[&dyn Display], value: impl Display) {
        debug_assert_eq!(labels.len(), self.metric.labels.len(), "{}", self.metric.name);
        self.page.push_str(self.metric.name);
        for (index, (name, label)) in self.metric.labels.iter().zip(labels).enumerate() {
            self.page.push(if index == 0 { '{' } else { ',' });
            // Writing into a string cannot fail.
            let _ = write!(self.page, "{name}=\"");
            let _ = write!(PrometheusLabelEscaper(self.page), "{label}");
            self.page.push('"');
        }
        let _ = writeln!(self.page, "{} {value}", if labels.is_empty() { "" } else { "}" });
    }

    fn add_if_known(&mut self, labels: &[&dyn Display], value: Option<impl Display>) {
        if let Some(value) = value {
            self.add(labels, value);
        }
    }
}

/// Escapes what is written as the value of a label.
struct PrometheusLabelEscaper<'a>(&'a mut String);

impl Write for PrometheusLabelEscaper<'_> {
    fn write_str(&mut self, text: &str) -> std::fmt::Result {
        for letter in text.chars() {
            match letter {
                '\\' => self.0.push_str("\\\\"),
                '"' => self.0.push_str("\\\""),
                '\n' => self.0.push_str("\\n"),
                letter => self.0.push(letter),
            }
        }
        Ok(())
    }
}

const PARTITION_LABELS: &[&str] = &["partition", "topic"];
const OFFSET_LABELS: &[&str] = &["consumergroup", "partition", "topic"];
const GROUP_TOPIC_LABELS: &[&str] = &["consumergroup", "topic"];
const BROKER_LABELS: &[&str] = &["broker"];

const fn define_gauge(
    name: &'static str,
    labels: &'static [&'static str],
    help: &'static str,
    write: fn(&MetricInputs, &mut MetricSampleWriter),
) -> PrometheusMetric {
    PrometheusMetric { name, kind: MetricType::Gauge, help, labels, write }
}

const fn define_counter(
    name: &'static str,
    labels: &'static [&'static str],
    help: &'static str,
    write: fn(&MetricInputs, &mut MetricSampleWriter),
) -> PrometheusMetric {
    PrometheusMetric { name, kind: MetricType::Counter, help, labels, write }
}

/// Writes a value of each partition where it is known.
fn write_per_partition<T: Display>(
    source: &MetricInputs,
    out: &mut MetricSampleWriter,
    value: impl Fn(&PartitionReport) -> Option<T>,
) {
    for one in &source.report.partitions {
        out.add_if_known(&[&one.partition, &one.topic], value(one));
    }
}

/// Writes a value of each running broker. A stopped one has none, as if its exporter were gone.
fn write_per_broker<T: Display>(
    source: &MetricInputs,
    out: &mut MetricSampleWriter,
    value: impl Fn(&BrokerReport) -> Option<T>,
) {
    for broker in source.report.brokers.iter().filter(is_broker_active) {
        out.add_if_known(&[&broker.id], value(broker));
    }
}

/// Counts the partitions of a kind that each running broker leads.
fn write_counts_by_leader(
    source: &MetricInputs,
    out: &mut MetricSampleWriter,
    matches: impl Fn(&PartitionReport) -> Option<bool>,
) {
    let mut counts: BTreeMap<i32, u32> = BTreeMap::new();
    for partition in &source.report.partitions {
        let Some(leader) = partition.leader else { continue };
        // The 0 of a broker that leads nothing would pass for the sum of the cluster.
        let Some(is_counted) = matches(partition) else { return };
        *counts.entry(leader).or_default() += u32::from(is_counted);
    }
    write_per_broker(source, out, |broker| Some(counts.get(&broker.id).copied().unwrap_or(0)));
}

/// A value that the active controller reports.
fn write_controller_value(
    source: &MetricInputs,
    out: &mut MetricSampleWriter,
    value: impl Display,
) {
    out.add_if_known(
        &[&source.report.controller.unwrap_or_default()],
        source.report.controller.map(|_| value),
    );
}

/// A value that Kafka's controller reports, and that follows from the metadata. Without a known
/// controller its label is empty, so that an alert on it can still fire.
fn write_metadata_value(source: &MetricInputs, out: &mut MetricSampleWriter, value: impl Display) {
    let controller = source.report.controller.map(|id| id.to_string());
    let is_known = controller.is_some() || source.report.brokers.iter().any(|broker| broker.is_up);
    out.add_if_known(&[&controller.unwrap_or_default()], is_known.then_some(value));
}

/// The sum of each group's committed offsets, by topic.
fn write_offset_sums(
    source: &MetricInputs,
    out: &mut MetricSampleWriter,
    value: impl Fn(&kafkarium_view::cluster_api::CommittedOffsetReport) -> Option<u64>,
) {
    for group in &source.report.groups {
        for of_topic in group.offsets.chunk_by(|one, next| one.topic == next.topic) {
            out.add_if_known(
                &[&group.name, &of_topic[0].topic],
                of_topic.iter().map(&value).sum::<Option<u64>>(),
            );
        }
    }
}

/// The response times of each running broker, by API.
fn write_api_latencies(
    source: &MetricInputs,
    out: &mut MetricSampleWriter,
    write: impl Fn(&mut MetricSampleWriter, i32, &str, &ResponseLatency),
) {
    for broker in source.report.brokers.iter().filter(is_broker_up) {
        for (api, latency) in broker.counts.iter().flat_map(|counts| &counts.took) {
            write(out, broker.id, api, latency);
        }
    }
}

fn is_broker_up(broker: &&BrokerReport) -> bool {
    broker.is_up
}

/// Whether its cluster counts a broker as active, also if it does not answer this machine.
fn is_broker_active(broker: &&BrokerReport) -> bool {
    broker.is_up || broker.is_only_listed
}

/// Every metric there is.
pub static METRICS: &[PrometheusMetric] = &[
    define_gauge("kafka_brokers", &[], "Brokers that are up", |seen, out| {
        out.add(&[], seen.report.brokers.iter().filter(is_broker_up).count());
    }),
    define_gauge(
        "kafka_broker_info",
        &["address", "id"],
        "1 for each broker that is up",
        |seen, out| {
            for broker in seen.report.brokers.iter().filter(is_broker_up) {
                out.add_if_known(
                    &[&broker.address.as_deref().unwrap_or_default(), &broker.id],
                    broker.address.as_ref().map(|_| 1),
                );
            }
        },
    ),
    define_gauge(
        "kafkarium_broker_unreachable",
        BROKER_LABELS,
        "1 for a broker that an attached cluster lists, and that does not answer this machine",
        |seen, out| write_per_broker(seen, out, |broker| Some(u8::from(broker.is_unreachable))),
    ),
    define_gauge("kafka_topic_partitions", &["topic"], "Partitions of a topic", |seen, out| {
        for topic in seen.report.topics() {
            out.add(&[&topic.name], topic.partitions);
        }
    }),
    define_gauge(
        "kafka_topic_partition_current_offset",
        PARTITION_LABELS,
        "The high watermark",
        |seen, out| {
            write_per_partition(seen, out, |one| one.high_watermark);
        },
    ),
    define_gauge(
        "kafka_topic_partition_oldest_offset",
        PARTITION_LABELS,
        "The log start offset",
        |seen, out| {
            write_per_partition(seen, out, |one| one.log_start);
        },
    ),
    define_gauge(
        "kafka_topic_partition_in_sync_replica",
        PARTITION_LABELS,
        "In-sync replicas",
        |seen, out| {
            write_per_partition(seen, out, |one| Some(one.isr.len()));
        },
    ),
    define_gauge(
        "kafka_topic_partition_leader",
        PARTITION_LABELS,
        "The leader's id; missing without a leader",
        |seen, out| {
            write_per_partition(seen, out, |one| one.leader);
        },
    ),
    define_gauge(
        "kafka_topic_partition_leader_is_preferred",
        PARTITION_LABELS,
        "1 if the preferred replica is the leader",
        |seen, out| {
            write_per_partition(seen, out, |one| {
                let preferred = one.replicas.first().map(|replica| replica.broker);
                Some(u8::from(one.leader.is_some() && one.leader == preferred))
            });
        },
    ),
    define_gauge("kafka_topic_partition_replicas", PARTITION_LABELS, "Replicas", |seen, out| {
        write_per_partition(seen, out, |one| Some(one.replicas.len()));
    }),
    define_gauge(
        "kafka_topic_partition_under_replicated_partition",
        PARTITION_LABELS,
        "1 if the partition is under-replicated",
        |seen, out| {
            // Without a broker, the ISRs are those of the past.
            let is_current = seen.report.brokers.iter().any(|broker| broker.is_up);
            write_per_partition(seen, out, |one| {
                is_current.then_some(u8::from(one.under_replicated))
            });
        },
    ),
    define_gauge(
        "kafka_consumergroup_members",
        &["consumergroup"],
        "Members of a group",
        |seen, out| {
            for group in &seen.report.groups {
                out.add_if_known(&[&group.name], group.members.as_ref().map(Vec::len));
            }
        },
    ),
    define_gauge(
        "kafka_consumergroup_current_offset",
        OFFSET_LABELS,
        "The committed offset of a group",
        |seen, out| {
            for group in &seen.report.groups {
                group.offsets.iter().for_each(|one| {
                    out.add(&[&group.name, &one.partition, &one.topic], one.committed)
                });
            }
        },
    ),
    define_gauge(
        "kafka_consumergroup_current_offset_sum",
        GROUP_TOPIC_LABELS,
        "The sum over the partitions of a topic",
        |seen, out| {
            write_offset_sums(seen, out, |one| u64::try_from(one.committed).ok());
        },
    ),
    define_gauge(
        "kafka_consumergroup_lag",
        OFFSET_LABELS,
        "The lag of a group in records",
        |seen, out| {
            for group in &seen.report.groups {
                group.offsets.iter().for_each(|one| {
                    out.add_if_known(&[&group.name, &one.partition, &one.topic], one.lag)
                });
            }
        },
    ),
    define_gauge(
        "kafka_consumergroup_lag_sum",
        GROUP_TOPIC_LABELS,
        "The sum over the partitions of a topic",
        |seen, out| {
            write_offset_sums(seen, out, |one| one.lag);
        },
    ),
    define_gauge(
        "kafka_consumergroup_lag_seconds",
        OFFSET_LABELS,
        "The lag of a group in seconds: the age of the next record; known from the second scrape \
         on",
        |seen, out| {
            for group in &seen.report.groups {
                for one in &group.offsets {
                    let seconds =
                        seen.watermarks.lag_seconds(&one.topic, one.partition, one.committed);
                    out.add_if_known(
                        &[&group.name, &one.partition, &one.topic],
                        seconds.map(|seconds| format!("{seconds:.3}")),
                    );
                }
            }
        },
    ),
    define_gauge(
        "kafka_log_log_size",
        &["broker", "partition", "topic"],
        "Bytes in a replica's log",
        |seen, out| {
            for one in &seen.report.partitions {
                for replica in &one.replicas {
                    out.add_if_known(&[&replica.broker, &one.partition, &one.topic], replica.bytes);
                }
            }
        },
    ),
    define_gauge(
        "kafka_server_replicamanager_partitioncount",
        BROKER_LABELS,
        "Replicas on a broker",
        |seen, out| {
            write_per_broker(seen, out, |broker| Some(broker.replicas));
        },
    ),
    define_gauge(
        "kafka_server_replicamanager_leadercount",
        BROKER_LABELS,
        "Partitions that a broker leads",
        |seen, out| {
            write_per_broker(seen, out, |broker| Some(broker.leaders));
        },
    ),
    define_gauge(
        "kafka_server_replicamanager_underreplicatedpartitions",
        BROKER_LABELS,
        "Under-replicated partitions that a broker leads",
        |seen, out| write_counts_by_leader(seen, out, |one| Some(one.under_replicated)),
    ),
    define_gauge(
        "kafka_server_replicamanager_underminisrpartitioncount",
        BROKER_LABELS,
        "Partitions that a broker leads and that refuse writes with acks=all: fewer in sync than \
         min.insync.replicas",
        |seen, out| {
            write_counts_by_leader(seen, out, |one| Some(one.isr.len() < one.min_isr? as usize))
        },
    ),
    define_gauge(
        "kafka_server_replicamanager_atminisrpartitioncount",
        BROKER_LABELS,
        "Partitions that a broker leads and that refuse writes when one more replica is lost",
        |seen, out| {
            write_counts_by_leader(seen, out, |one| Some(one.isr.len() == one.min_isr? as usize))
        },
    ),
    define_counter(
        "kafka_server_replicamanager_isrshrinks_total",
        &[],
        "How often replicas have left an ISR, also because their broker was fenced",
        |seen, out| out.add_if_known(&[], seen.report.failovers.map(|counts| counts.isr_shrinks)),
    ),
    define_counter(
        "kafka_server_replicamanager_isrexpands_total",
        &[],
        "How often replicas have joined an ISR",
        |seen, out| {
            out.add_if_known(&[], seen.report.failovers.map(|counts| counts.isr_expansions))
        },
    ),
    define_counter(
        "kafka_controller_controllerstats_cleanleaderelections_total",
        &[],
        "Elections of a leader that was in sync or eligible",
        |seen, out| {
            out.add_if_known(&[], seen.report.failovers.map(|counts| counts.clean_elections))
        },
    ),
    define_counter(
        "kafka_controller_controllerstats_uncleanleaderelections_total",
        &[],
        "Elections of a leader that may lack acknowledged records",
        |seen, out| {
            out.add_if_known(&[], seen.report.failovers.map(|counts| counts.unclean_elections))
        },
    ),
    define_counter(
        "kafka_server_brokertopicmetrics_messagesin_total",
        BROKER_LABELS,
        "Records from producers",
        |seen, out| {
            write_per_broker(seen, out, |broker| Some(broker.counts.as_ref()?.records_in));
        },
    ),
    define_counter(
        "kafka_server_brokertopicmetrics_bytesin_total",
        BROKER_LABELS,
        "Bytes from producers",
        |seen, out| {
            write_per_broker(seen, out, |broker| Some(broker.counts.as_ref()?.bytes_in));
        },
    ),
    define_counter(
        "kafka_server_brokertopicmetrics_bytesout_total",
        BROKER_LABELS,
        "Bytes to consumers",
        |seen, out| {
            write_per_broker(seen, out, |broker| Some(broker.counts.as_ref()?.bytes_out));
        },
    ),
    define_counter(
        "kafka_network_requestmetrics_requests_total",
        &["broker", "request"],
        "Requests of clients",
        |seen, out| {
            for broker in seen.report.brokers.iter().filter(is_broker_up) {
                for (api, count) in broker.counts.iter().flat_map(|counts| &counts.requests) {
                    out.add(&[&broker.id, api], count);
                }
            }
        },
    ),
    define_counter(
        "kafka_network_requestmetrics_totaltimems_count",
        &["broker", "request"],
        "Responses to clients",
        |seen, out| {
            write_api_latencies(seen, out, |out, broker, api, took| {
                out.add(&[&broker, &api], took.count)
            })
        },
    ),
    define_gauge(
        "kafka_network_requestmetrics_totaltimems",
        &["broker", "quantile", "request"],
        "Response times in milliseconds, of the last five to ten minutes; a Fetch request waits \
         for records",
        |seen, out| {
            write_api_latencies(seen, out, |out, broker, api, took| {
                for (quantile, ms) in &took.quantiles {
                    out.add(&[&broker, quantile, &api], format!("{ms:.3}"));
                }
            });
        },
    ),
    define_gauge(
        "kafka_controller_kafkacontroller_activecontrollercount",
        BROKER_LABELS,
        "1 for the active controller; 0 for all if there is none, and missing if that is unknown",
        |seen, out| {
            let is_known = seen.report.controller.is_some() || seen.report.lacks_controller;
            write_per_broker(seen, out, |broker| {
                is_known.then(|| u8::from(seen.report.controller == Some(broker.id)))
            });
            let is_listed = seen
                .report
                .brokers
                .iter()
                .filter(is_broker_active)
                .any(|broker| Some(broker.id) == seen.report.controller);
            if !is_listed {
                // The controller is not a running broker.
                write_controller_value(seen, out, 1);
            }
        },
    ),
    define_gauge(
        "kafka_controller_kafkacontroller_offlinepartitionscount",
        BROKER_LABELS,
        "Partitions without a leader",
        |seen, out| {
            write_metadata_value(
                seen,
                out,
                seen.report.partitions.iter().filter(|one| one.leader.is_none()).count(),
            );
        },
    ),
    define_gauge(
        "kafka_controller_kafkacontroller_globaltopiccount",
        BROKER_LABELS,
        "Topics",
        |seen, out| {
            write_metadata_value(seen, out, seen.report.topics().len());
        },
    ),
    define_gauge(
        "kafka_controller_kafkacontroller_globalpartitioncount",
        BROKER_LABELS,
        "Partitions",
        |seen, out| {
            write_metadata_value(seen, out, seen.report.partitions.len());
        },
    ),
    define_gauge(
        "kafka_controller_kafkacontroller_activebrokercount",
        BROKER_LABELS,
        "Brokers that are up, or that an attached cluster lists",
        |seen, out| {
            write_metadata_value(
                seen,
                out,
                seen.report.brokers.iter().filter(is_broker_active).count(),
            );
        },
    ),
    define_gauge(
        "kafka_controller_kafkacontroller_fencedbrokercount",
        BROKER_LABELS,
        "Brokers that are not active",
        |seen, out| {
            write_metadata_value(
                seen,
                out,
                seen.report.brokers.iter().filter(|broker| !is_broker_active(broker)).count(),
            );
        },
    ),
    define_gauge(
        "kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
        BROKER_LABELS,
        "Partitions whose leader is not the preferred replica",
        |seen, out| {
            let preferred =
                |one: &PartitionReport| one.replicas.first().map(|replica| replica.broker);
            let others = seen.report.partitions.iter().filter(|one| one.leader != preferred(one));
            write_controller_value(seen, out, others.count());
        },
    ),
];

/// The page that Prometheus scrapes. `watermarks` has this report already.
pub(super) fn render_page(report: &ClusterReport, watermarks: &WatermarkHistory) -> String {
    let source = MetricInputs { report, watermarks };
    let mut page = String::new();
    for metric in METRICS {
        let kind = if metric.kind == MetricType::Gauge { "gauge" } else { "counter" };
        let begin = page.len();
        // Writing into a string cannot fail.
        let _ =
            writeln!(page, "# HELP {} {}\n# TYPE {} {kind}", metric.name, metric.help, metric.name);
        let head = page.len();
        (metric.write)(&source, &mut MetricSampleWriter { page: &mut page, metric });
        if page.len() == head {
            // No value is known.
            page.truncate(begin);
        }
    }
    page
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_view::cluster_api::{
        CommittedOffsetReport, GroupMemberReport, GroupReport, ReplicaReport,
    };
    use std::sync::Arc;

    fn partition(topic: &str, leader: Option<i32>, isr: &[i32]) -> PartitionReport {
        let replica =
            |broker| ReplicaReport { broker, log_end: Some(10), behind: Some(0), bytes: Some(700) };
        PartitionReport {
            topic: Arc::from(topic),
            partition: 0,
            state: "healthy",
            leader,
            leader_epoch: 1,
            isr: isr.to_vec(),
            under_replicated: isr.len() < 3,
            min_isr: Some(2),
            log_start: Some(3),
            high_watermark: Some(10),
            replicas: [1, 2, 3].map(replica).to_vec(),
        }
    }

    fn broker(id: i32, is_up: bool) -> BrokerReport {
        let counts = is_up.then(Default::default);
        BrokerReport {
            id,
            address: Some(format!("127.0.0.1:909{id}")),
            is_up,
            leaders: 1,
            counts,
            ..BrokerReport::default()
        }
    }

    fn report() -> ClusterReport {
        let offset = CommittedOffsetReport {
            topic: Arc::from("orders"),
            partition: 0,
            committed: 4,
            high_watermark: Some(10),
            lag: Some(6),
        };
        let member = GroupMemberReport {
            id: Arc::from("m"),
            client: Arc::from("c"),
            host: Arc::from("h"),
            owns: Vec::new(),
        };
        let group = GroupReport {
            name: Arc::from("a \"quoted\"\\\ngroup"),
            state: "Stable",
            coordinator: 1,
            members: Some(vec![member]),
            lag: Some(6),
            offsets: vec![offset],
        };
        ClusterReport {
            at_ms: 1_000,
            controller: Some(1),
            brokers: vec![broker(1, true), broker(2, true), broker(3, false)],
            partitions: vec![partition("lost", None, &[3]), partition("orders", Some(2), &[2])],
            groups: vec![group],
            ..ClusterReport::default()
        }
    }

    fn values<'a>(page: &'a str, name: &str) -> Vec<&'a str> {
        page.lines()
            .filter_map(|line| line.strip_prefix(name).filter(|rest| rest.starts_with(['{', ' '])))
            .collect()
    }

    #[test]
    fn the_page_is_valid_for_prometheus_with_any_group_name() {
        let report = report();
        let mut watermarks = WatermarkHistory::default();
        watermarks.record(&report);
        let page = render_page(&report, &watermarks);
        let group = r#"{consumergroup="a \"quoted\"\\\ngroup",partition="0",topic="orders"} 6"#;
        assert_eq!(values(&page, "kafka_consumergroup_lag"), [group]);
        assert_eq!(values(&page, "kafka_brokers"), [" 2"]);
        assert_eq!(
            values(&page, "kafka_topic_partition_leader"),
            [r#"{partition="0",topic="orders"} 2"#],
            "a missing leader has no sample"
        );
        assert_eq!(
            values(&page, "kafka_server_replicamanager_underminisrpartitioncount"),
            [r#"{broker="1"} 0"#, r#"{broker="2"} 1"#]
        );
        assert_eq!(
            values(&page, "kafka_controller_kafkacontroller_offlinepartitionscount"),
            [r#"{broker="1"} 1"#]
        );
        assert!(values(&page, "kafka_network_requestmetrics_requests_total").is_empty());
        assert!(
            !page.contains("kafka_consumergroup_lag_seconds"),
            "of what is not known there is no head either"
        );
        for line in page.lines().filter(|line| !line.starts_with('#')) {
            let value = line.rsplit(' ').next().expect("a value");
            assert!(value.parse::<f64>().is_ok(), "{line}");
        }
    }

    #[test]
    fn an_unknown_cluster_reports_only_zero_brokers() {
        let page = render_page(&ClusterReport::default(), &WatermarkHistory::default());
        assert_eq!(
            page.lines().filter(|line| !line.starts_with('#')).collect::<Vec<_>>(),
            ["kafka_brokers 0"]
        );
    }

    #[test]
    fn an_unknown_value_is_missing_and_none_is_zero() {
        let page = |report: ClusterReport| render_page(&report, &WatermarkHistory::default());
        let controllers = "kafka_controller_kafkacontroller_activecontrollercount";

        let lost = page(ClusterReport { controller: None, lacks_controller: true, ..report() });
        assert_eq!(values(&lost, controllers), [r#"{broker="1"} 0"#, r#"{broker="2"} 0"#]);
        assert!(!page(ClusterReport { controller: None, ..report() }).contains(controllers));

        let partitions =
            vec![PartitionReport { min_isr: None, ..partition("orders", Some(2), &[2]) }];
        assert!(
            !page(ClusterReport { partitions, ..report() }).contains("underminisrpartitioncount")
        );
    }

    #[test]
    fn every_metric_has_a_unique_valid_name() {
        let mut names: Vec<&str> = METRICS.iter().map(|metric| metric.name).collect();
        names.sort_unstable();
        assert!(names.array_windows().all(|[a, b]| a != b));
        let is_counted = |name: &str| name.ends_with("_total") || name.ends_with("_count");
        let is_counter = |metric: &PrometheusMetric| {
            is_counted(metric.name) == (metric.kind == MetricType::Counter)
        };
        assert!(
            METRICS.iter().all(|metric| is_counter(metric) && !metric.help.contains(['\n', '\\']))
        );
    }
}
