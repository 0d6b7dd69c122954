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

/// The result of `broker describe`.
pub(super) struct BrokerDescription {
    id: BrokerId,
    address: String,
    rack: Option<String>,
    /// The partitions that it leads, by topic.
    leads: BTreeMap<String, Vec<i32>>,
    /// These two parts, or why they are unknown.
    log_dirs: Result<Vec<LogDir>, String>,
    settings: Result<configs::SettingList, String>,
}

struct LogDir {
    path: String,
    replica_count: usize,
    bytes: u64,
    /// `None` if the broker does not report them.
    usable_bytes: Option<u64>,
    error: Option<ErrorCode>,
}

pub(super) fn describe(
    id: BrokerId,
    transport: &mut dyn Transport,
) -> Result<BrokerDescription, AdminError> {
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

    let mut leads: BTreeMap<String, Vec<i32>> = BTreeMap::new();
    for topic in &metadata.topics {
        for partition in
            topic.partitions.iter().filter(|partition| partition.leader_id == broker.node_id)
        {
            leads.entry(topics::topic_name_of(topic)).or_default().push(partition.partition_index);
        }
    }
    leads.values_mut().for_each(|numbers| numbers.sort_unstable());

    let log_dirs = describe_log_dirs(id, transport).map_err(|error| error.into_message(transport));
    let entity = ConfigResourceArg::Broker(BrokerSelector::Ids(vec![id]));
    let settings =
        configs::describe(&entity, true, transport).map_err(|error| error.into_message(transport));
    Ok(BrokerDescription { id, address, rack, leads, log_dirs, settings })
}

fn describe_log_dirs(
    id: BrokerId,
    transport: &mut dyn Transport,
) -> Result<Vec<LogDir>, AdminError> {
    let request = DescribeLogDirsRequest::default().with_topics(None);
    let response =
        send_request!(transport, DestinationBroker::Broker(id), DescribeLogDirs, request)?;
    check_error(&format!("broker {id}"), response.error_code, None)?;

    let mut dirs = Vec::new();
    for dir in &response.results {
        let logs = dir.topics.iter().flat_map(|topic| &topic.partitions);
        dirs.push(LogDir {
            path: dir.log_dir.to_string(),
            replica_count: logs.clone().count(),
            bytes: logs.map(|log| u64::try_from(log.partition_size).unwrap_or(0)).sum(),
            usable_bytes: u64::try_from(dir.usable_bytes).ok(),
            error: (dir.error_code != 0).then(|| ErrorCode::from_code(dir.error_code)),
        });
    }
    Ok(dirs)
}

impl LogDir {
    fn to_text(&self) -> String {
        let path = &self.path;
        let replicas = format_counted_noun(self.replica_count, "replica");
        match self.error {
            Some(error) => format!("log directory {path}: {error}"),
            None => {
                format!("log directory {path}: {replicas}, {}", format_bytes_compact(self.bytes))
            }
        }
    }

    fn to_json(&self) -> Value {
        json!({
            "path": self.path,
            "replicas": self.replica_count,
            "bytes": self.bytes,
            "usable_bytes": self.usable_bytes,
            "error": self.error.map(|error| error.to_string()),
        })
    }
}

impl BrokerDescription {
    fn to_text(&self) -> String {
        let rack = self.rack.as_deref().unwrap_or("none");
        let mut lines = vec![format!("broker {} at {}, rack {rack}", self.id, self.address)];
        for (topic, numbers) in &self.leads {
            let numbers = Vec::from_iter(numbers.iter().map(i32::to_string));
            lines.push(format!("leads {topic}: {}", numbers.join(",")));
        }

        lines.push(match &self.log_dirs {
            Ok(dirs) => Vec::from_iter(dirs.iter().map(LogDir::to_text)).join("\n"),
            Err(reason) => format!("its log directories are unknown: {reason}"),
        });
        lines.push(match &self.settings {
            Ok(settings) => settings.to_text(),
            Err(reason) => format!("its settings are unknown: {reason}"),
        });
        lines.join("\n")
    }

    fn to_json(&self) -> Value {
        let leads = self
            .leads
            .iter()
            .map(|(topic, numbers)| json!({"topic": topic, "partitions": numbers}));

        // A part that the broker has not returned is replaced by a field with the error.
        let (log_dirs_field, log_dirs) = match &self.log_dirs {
            Ok(dirs) => ("log_dirs", dirs.iter().map(LogDir::to_json).collect()),
            Err(reason) => ("log_dirs_error", json!(reason)),
        };
        let (settings_field, settings) = match &self.settings {
            Ok(settings) => ("settings", settings.to_json()),
            Err(reason) => ("settings_error", json!(reason)),
        };

        json!({
            "broker": self.id,
            "address": self.address,
            "rack": self.rack,
            "leads": Value::from_iter(leads),
            log_dirs_field: log_dirs,
            settings_field: settings,
        })
    }
}

impl From<BrokerDescription> for Reply {
    fn from(broker: BrokerDescription) -> Reply {
        Reply::success_with_data(broker.to_text(), broker.to_json())
    }
}
