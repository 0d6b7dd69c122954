//! Tables about the cluster: `kafkarium_topics`, `kafkarium_partitions`, `kafkarium_groups`,
//! `kafkarium_settings`, and `kafkarium_facts` with the events that this program has observed.
//!
//! They are requested when a statement reads them, with the requests of the corresponding commands,
//! and for a single group or topic if the statement needs only that one (`system_vtab`).

use kafkarium_admin::Transport;
use kafkarium_command::{
    Command, ConfigCommand, ConfigResourceArg, GroupCommand, Reply, TopicCommand,
};
use serde_json::{Value, json};

pub(crate) use kafkarium_tasks::console::EventRowsFn;

/// Where rows come from.
pub(super) struct SystemTableSources<'a> {
    /// The cluster.
    pub transport: &'a mut dyn Transport,
    /// The source of its events.
    pub events: &'a EventRowsFn,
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
        fetch_rows: |from, only| fetch_partition_rows(from.transport, only),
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
        fetch_rows: |from, only| fetch_group_rows(from.transport, only),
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

fn run_admin_command(command: &Command, transport: &mut dyn Transport) -> Result<Value, String> {
    match kafkarium_admin::run(command, transport) {
        Some(Reply::Done { data, .. }) => Ok(data),
        Some(Reply::Failed { reason, .. }) => Err(reason),
        None => Err("this cluster does not report that".to_owned()),
    }
}

fn admin_command_rows(
    command: &Command,
    transport: &mut dyn Transport,
) -> Result<Vec<Value>, String> {
    match run_admin_command(command, transport)? {
        Value::Array(rows) => Ok(rows),
        _ => Ok(Vec::new()),
    }
}

/// Adds the common fields to each row.
fn with_common_fields(rows: &Value, common: &Value) -> Vec<Value> {
    let join = |row: &Value| {
        let mut row = row.clone();
        let common = common.clone();
        if let (Value::Object(row), Value::Object(mut common)) = (&mut row, common) {
            row.append(&mut common);
        }
        row
    };
    rows.as_array().into_iter().flatten().map(join).collect()
}

fn fetch_topic_rows(transport: &mut dyn Transport) -> Result<Vec<Value>, String> {
    admin_command_rows(&Command::Topic(TopicCommand::List { internal: true }), transport)
}

/// The values of a field in all rows that have it.
fn field_values(rows: &[Value], field: &str) -> Vec<String> {
    rows.iter().filter_map(|row| row[field].as_str().map(str::to_owned)).collect()
}

/// All names, or only the one in the filter if it is among them.
fn matching_names(all: Vec<String>, filter: Option<&str>) -> Vec<String> {
    all.into_iter().filter(|name| filter.is_none_or(|filter| filter == name)).collect()
}

fn fetch_partition_rows(
    transport: &mut dyn Transport,
    filter: Option<&str>,
) -> Result<Vec<Value>, String> {
    let mut rows = Vec::new();
    for name in matching_names(field_values(&fetch_topic_rows(transport)?, "name"), filter) {
        let topic = run_admin_command(
            &Command::Topic(TopicCommand::Describe { name: name.clone() }),
            transport,
        )?;
        rows.extend(with_common_fields(&topic["partitions"], &json!({ "topic": name })));
    }
    Ok(rows)
}

fn fetch_group_rows(
    transport: &mut dyn Transport,
    filter: Option<&str>,
) -> Result<Vec<Value>, String> {
    let mut rows = Vec::new();
    for name in matching_names(
        field_values(
            &admin_command_rows(&Command::Group(GroupCommand::List { lag: false }), transport)?,
            "group",
        ),
        filter,
    ) {
        let group = run_admin_command(
            &Command::Group(GroupCommand::Describe { name: name.clone() }),
            transport,
        )?;
        let common =
            json!({"name": name, "state": group["state"], "protocol_type": group["protocol_type"]});
        let mut partitions = with_common_fields(&group["partitions"], &common);
        // `end` would have to be quoted in SQL.
        partitions.iter_mut().for_each(|row| row["high_watermark"] = row["end"].take());
        // A group that has committed nothing is there all the same.
        rows.extend(if partitions.is_empty() { vec![common] } else { partitions });
    }
    Ok(rows)
}

fn fetch_event_rows(sources: &mut SystemTableSources<'_>) -> Result<Vec<Value>, String> {
    let cluster = kafkarium_admin::topic_copy::describe_cluster(sources.transport)?;
    (sources.events)(cluster.id.as_deref())
}

fn fetch_config_rows(
    transport: &mut dyn Transport,
    filter: Option<&str>,
) -> Result<Vec<Value>, String> {
    let describe = |entity| Command::Config(ConfigCommand::Describe { entity, all: true });
    let mut rows = Vec::new();
    let brokers = kafkarium_admin::topic_copy::fetch_broker_ids(transport)?;
    for broker in brokers
        .into_iter()
        .filter(|broker| filter.is_none_or(|filter| filter == broker.to_string()))
    {
        let found =
            run_admin_command(&describe(ConfigResourceArg::Broker(broker.into())), transport)?;
        rows.extend(with_common_fields(
            &found,
            &json!({"kind": "broker", "entity": broker.to_string()}),
        ));
    }
    for name in matching_names(field_values(&fetch_topic_rows(transport)?, "name"), filter) {
        let found =
            run_admin_command(&describe(ConfigResourceArg::Topic(name.clone())), transport)?;
        rows.extend(with_common_fields(&found, &json!({"kind": "topic", "entity": name})));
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
