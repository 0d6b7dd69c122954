//! `broker describe`: what the metadata says of a broker, and what the broker says of itself.
//!
//! Invariant: a part that the cluster refuses is replaced by the reason, and the others are still
//! shown.

use super::{
    AdminError, Transport, check_error, configs, fetch_metadata, send_request, to_wire_broker_id,
    topics,
};
use kafka_protocol::messages::DescribeLogDirsRequest;
use kafkarium_base::format::{format_bytes_compact, format_counted_noun};
use kafkarium_client::DestinationBroker;
use kafkarium_command::{BrokerSelector, ConfigResourceArg, Reply};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) fn describe(id: BrokerId, transport: &mut dyn Transport) -> Result<Reply, AdminError> {
    let metadata = fetch_metadata(None, transport)?;
    let Some(broker) =
        metadata.brokers.iter().find(|broker| broker.node_id == to_wire_broker_id(id))
    else {
        return Err(AdminError::new(format!(
            "the metadata does not list broker {id}: it is fenced, down or unknown"
        )));
    };
    let address = format!("{}:{}", broker.host.as_str(), broker.port);
    let rack = broker.rack.as_ref().map(ToString::to_string);
    let mut lines =
        vec![format!("broker {id} at {address}, rack {}", rack.as_deref().unwrap_or("none"))];

    let mut leads: BTreeMap<String, Vec<i32>> = BTreeMap::new();
    for topic in &metadata.topics {
        for partition in
            topic.partitions.iter().filter(|partition| partition.leader_id == broker.node_id)
        {
            leads.entry(topics::topic_name_of(topic)).or_default().push(partition.partition_index);
        }
    }
    for (topic, numbers) in &mut leads {
        numbers.sort_unstable();
        lines.push(format!(
            "leads {topic}: {}",
            Vec::from_iter(numbers.iter().map(i32::to_string)).join(",")
        ));
    }
    let leads = Vec::from_iter(
        leads.iter().map(|(topic, numbers)| json!({"topic": topic, "partitions": numbers})),
    );
    let mut data = json!({"broker": id.0, "address": address, "rack": rack, "leads": leads});

    let log_dirs = describe_log_dirs(id, transport);
    let settings = configs::describe(
        &ConfigResourceArg::Broker(BrokerSelector::Ids(vec![id])),
        true,
        transport,
    );
    for (field, label, part) in
        [("log_dirs", "log directories", log_dirs), ("settings", "settings", settings)]
    {
        match part.unwrap_or_else(|error| error.into_reply(transport)) {
            Reply::Done { text, data: part } => {
                lines.push(text);
                data[field] = part;
            }
            Reply::Failed { reason, .. } => {
                lines.push(format!("its {label} are unknown: {reason}"));
                data[format!("{field}_error")] = json!(reason);
            }
        }
    }
    Ok(Reply::success_with_data(lines.join("\n"), data))
}

fn describe_log_dirs(id: BrokerId, transport: &mut dyn Transport) -> Result<Reply, AdminError> {
    let request = DescribeLogDirsRequest::default().with_topics(None);
    let response =
        send_request!(transport, DestinationBroker::Broker(id), DescribeLogDirs, request)?;
    check_error(&format!("broker {id}"), response.error_code, None)?;

    let mut lines = Vec::new();
    let mut data = Vec::new();
    for dir in &response.results {
        let path = dir.log_dir.as_str();
        let logs = dir.topics.iter().flat_map(|topic| &topic.partitions);
        let replicas = logs.clone().count();
        let bytes: u64 = logs.map(|log| u64::try_from(log.partition_size).unwrap_or(0)).sum();
        let error = Some(ErrorCode::from_code(dir.error_code)).filter(|error| !error.is_none());

        lines.push(match error {
            Some(error) => format!("log directory {path}: {error}"),
            None => {
                let replicas = format_counted_noun(replicas, "replica");
                format!("log directory {path}: {replicas}, {}", format_bytes_compact(bytes))
            }
        });
        data.push(json!({
            "path": path, "replicas": replicas, "bytes": bytes, "usable_bytes": u64::try_from(dir.usable_bytes).ok(),
            "error": error.map(|error| error.to_string()),
        }));
    }
    Ok(Reply::success_with_data(lines.join("\n"), Value::Array(data)))
}
