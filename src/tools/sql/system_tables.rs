//! Tables about the cluster: `kafkarium_topics`, `kafkarium_partitions`, `kafkarium_groups`,
//! `kafkarium_settings`, and `kafkarium_facts` with the events that this program has observed.
//!
//! They are requested when a statement reads them, with the requests of the corresponding commands,
//! and for a single group or topic if the statement needs only that one (`system_vtab`).

use kafkarium_admin::{ListedTopic, Transport, queries};
use kafkarium_command::ConfigResourceArg;
use serde_json::{Value, json};

pub(crate) use kafkarium_tasks::console::EventRowsFn;

/// Where rows come from.
pub(super) struct SystemTableSources<'a> {
    /// The cluster.
    pub transport: &'a mut dyn Transport,
    /// The source of its events.
    pub events: &'a EventRowsFn,
    /// The names of the partitions whose offsets are null, because their leaders have not answered.
    pub unknown_partitions: Vec<String>,
}

/// A table: its name, its columns as the responses name them, and its source.
pub(super) struct SystemTable {
    pub name: &'static str,
    pub columns: &'static [&'static str],
    /// The column by which a request can be filtered.
    pub filter_column: Option<&'static str>,
    /// Returns all rows, or at least those with this value in
    /// [`filter_column`](SystemTable::filter_column).
    pub fetch_rows: fn(&mut SystemTableSources<'_>, Option<&str>) -> Result<Vec<Value>, String>,
}

pub(super) const TABLES: [SystemTable; 5] = [
    SystemTable {
        name: "kafkarium_topics",
        columns: &["name", "id", "partitions", "replicas", "internal"],
        filter_column: None,
        fetch_rows: |from, _| fetch_topic_rows(from.transport),
    },
    SystemTable {
        name: "kafkarium_partitions",
        columns: &[
            "topic",
            "partition",
            "leader",
            "leader_epoch",
            "isr",
            "replicas",
            "offline_replicas",
            "log_start_offset",
            "high_watermark",
        ],
        filter_column: Some("topic"),
        fetch_rows: |from, only| fetch_partition_rows(from, only),
    },
    SystemTable {
        name: "kafkarium_groups",
        columns: &[
            "name",
            "state",
            "protocol_type",
            "topic",
            "partition",
            "committed",
            "high_watermark",
            "lag",
            "member",
        ],
        filter_column: Some("name"),
        fetch_rows: |from, only| fetch_group_rows(from, only),
    },
    SystemTable {
        name: "kafkarium_settings",
        columns: &["kind", "entity", "name", "value", "source", "read_only"],
        filter_column: Some("entity"),
        fetch_rows: |from, only| fetch_config_rows(from.transport, only),
    },
    SystemTable {
        name: "kafkarium_facts",
        columns: &["timestamp", "kind", "topic", "partition", "broker", "consumer_group", "text"],
        filter_column: None,
        fetch_rows: |from, _| fetch_event_rows(from),
    },
];

/// What these tables are called.
pub(crate) fn table_names() -> impl Iterator<Item = &'static str> {
    TABLES.iter().map(|table| table.name)
}

/// Whether a table of this name is one of these.
pub(super) fn is_system_table(name: &str) -> bool {
    table_names().any(|known| known.eq_ignore_ascii_case(name))
}

fn fetch_topic_rows(transport: &mut dyn Transport) -> Result<Vec<Value>, String> {
    Ok(queries::topics(transport)?.iter().map(ListedTopic::to_json).collect())
}

/// Whether a statement needs the rows with this name.
fn is_needed(name: &str, filter: Option<&str>) -> bool {
    filter.is_none_or(|filter| filter == name)
}

fn fetch_partition_rows(
    SystemTableSources { transport, unknown_partitions, .. }: &mut SystemTableSources<'_>,
    filter: Option<&str>,
) -> Result<Vec<Value>, String> {
    let mut rows = Vec::new();
    for description in queries::partitions(filter, *transport)? {
        unknown_partitions.extend(description.partitions_without_offsets());

        for partition in description.partitions {
            rows.push(json!({
                "topic": description.topic.name,
                "partition": partition.number,
                "leader": partition.leader,
                "leader_epoch": partition.leader_epoch,
                "isr": partition.isr,
                "replicas": partition.replicas,
                "offline_replicas": partition.offline_replicas,
                "log_start_offset": partition.log_start_offset,
                "high_watermark": partition.high_watermark,
            }));
        }
    }
    Ok(rows)
}

/// A row for each partition of each group, or only of the group that `filter` names.
fn fetch_group_rows(
    SystemTableSources { transport, unknown_partitions, .. }: &mut SystemTableSources<'_>,
    filter: Option<&str>,
) -> Result<Vec<Value>, String> {
    let mut listed = queries::groups(*transport)?;
    listed.retain(|group| is_needed(&group.name, filter));

    let mut rows = Vec::new();
    for (listed, group) in listed.iter().zip(queries::group_reports(&listed, *transport)?) {
        unknown_partitions.extend(group.partitions_without_end());

        // A group that has committed nothing has one row, without a partition.
        for index in 0..group.partitions.len().max(1) {
            let at = group.partitions.get(index);
            let consumed = if group.is_share() { None } else { at };
            rows.push(json!({
                "name": listed.name,
                "state": group.state(),
                "protocol_type": group.protocol_type(),
                "topic": at.map(|at| &at.topic),
                "partition": at.map(|at| at.partition),
                "committed": consumed.and_then(|at| at.offset),
                "high_watermark": at.and_then(|at| at.end),
                "lag": at.and_then(|at| at.lag),
                "member": consumed.and_then(|at| at.member_ids.last()),
            }));
        }
    }
    Ok(rows)
}

fn fetch_event_rows(sources: &mut SystemTableSources<'_>) -> Result<Vec<Value>, String> {
    let cluster = kafkarium_admin::topic_copy::describe_cluster(sources.transport)?;
    (sources.events)(cluster.id.as_deref())
}

/// A row for each setting of each broker and topic, or only of the one that `filter` names.
fn fetch_config_rows(
    transport: &mut dyn Transport,
    filter: Option<&str>,
) -> Result<Vec<Value>, String> {
    let mut entities = Vec::new();
    for id in kafkarium_admin::topic_copy::fetch_broker_ids(transport)? {
        if is_needed(&id.to_string(), filter) {
            let settings = queries::settings(&ConfigResourceArg::Broker(id.into()), transport)?;
            entities.push(("broker", id.to_string(), settings));
        }
    }

    let topics = queries::topics(transport)?.into_iter().map(|topic| topic.name);
    let topics = Vec::from_iter(topics.filter(|name| is_needed(name, filter)));
    let mut of_topics = queries::settings_of_topics(&topics, transport)?;
    for name in topics {
        let settings = of_topics.remove(&name).unwrap_or_default();
        entities.push(("topic", name, settings));
    }

    let mut rows = Vec::new();
    for (kind, name, settings) in entities {
        for setting in settings {
            rows.push(json!({
                "kind": kind,
                "entity": name,
                "name": setting.name,
                "value": setting.value,
                "source": setting.source,
                "read_only": setting.is_read_only,
            }));
        }
    }
    Ok(rows)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_text::saved_queries::CLUSTER_TABLES;

    #[test]
    fn the_console_offers_every_table() {
        assert!(table_names().eq(CLUSTER_TABLES));
    }
}
