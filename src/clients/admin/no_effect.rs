//! The warning that a command has set what kafkarium's brokers accept and do not use.
//!
//! Invariant: any other cluster gets no warning, and a command without such a setting sends no
//! further request.
//!
//! Not here: which settings have no effect (`base/static_config.rs`).

use crate::{Transport, fetch_metadata_of_topics};
use kafkarium_base::config_def::{ConfigDef, ConfigScope};
use kafkarium_base::config_table::find_config_def;
use kafkarium_base::static_config::has_no_effect;
use kafkarium_client::DestinationBroker;
use kafkarium_command::{Command, ConfigCommand, ConfigResourceArg, TopicCommand};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{
    BROKER_RESOURCE, GROUP_RESOURCE, TOPIC_RESOURCE, describe_configs_request,
};

/// The warning for a command that has succeeded, in the words of a start.
pub(crate) fn warning(command: &Command, transport: &mut dyn Transport) -> Option<String> {
    let (entity, settings) = match command {
        Command::Config(ConfigCommand::Alter { entity, set, .. }) => (entity.clone(), set),
        Command::Topic(
            TopicCommand::Create { name, config, .. } | TopicCommand::Alter { name, config, .. },
        ) => (ConfigResourceArg::Topic(name.clone()), config),
        _ => return None,
    };

    let (scope, resource_type, name) = match entity {
        ConfigResourceArg::Topic(name) => (ConfigScope::Topic, TOPIC_RESOURCE, Some(name)),
        ConfigResourceArg::Group(name) => (ConfigScope::Group, GROUP_RESOURCE, Some(name)),
        ConfigResourceArg::Broker(_) | ConfigResourceArg::Brokers => {
            (ConfigScope::Broker, BROKER_RESOURCE, None)
        }
        ConfigResourceArg::ClientMetrics(_) => return None,
    };
    let known = settings.iter().filter_map(|setting| find_config_def(scope, setting.key.trim()));
    let unused = Vec::from_iter(known.filter(|def| has_no_effect(def)));
    let first = unused.first()?;
    if !is_kafkarium(resource_type, name, first, transport)? {
        return None;
    }

    let names = Vec::from_iter(unused.iter().map(|def| def.name));
    Some(format!("these settings have no effect here: {}", names.join(", ")))
}

/// Whether the cluster documents a setting in the words of this program, which also shows a
/// kafkarium on another machine. Without a `name`, the resource is any broker. `None`: the cluster
/// does not answer.
fn is_kafkarium(
    resource_type: i8,
    name: Option<String>,
    def: &ConfigDef,
    transport: &mut dyn Transport,
) -> Option<bool> {
    if transport.may_use_zookeeper() {
        return Some(false);
    }

    let (name, to) = match name {
        Some(name) => (name, DestinationBroker::Any),
        None => {
            let id =
                fetch_metadata_of_topics(Some(&[]), transport).ok()?.brokers.first()?.node_id.0;
            (id.to_string(), DestinationBroker::Broker(BrokerId(id)))
        }
    };

    let request = describe_configs_request(resource_type, [name], Some(&[def.name]));
    let request = Request::DescribeConfigs(request.with_include_documentation(true));
    let Response::DescribeConfigs(response) = transport.send_best_effort(to, request).ok()? else {
        return None;
    };
    let described = response.results.first()?.configs.first()?;
    Some(described.documentation.as_deref() == Some(def.doc))
}
