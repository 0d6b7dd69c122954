//! `demo`: starts the demo workload with the topics and the group that no other application has.
//!
//! Not here: its records and consumers (`workload/demo/mod.rs`).

use super::{HostClients, HostQueries};
use kafkarium_admin::groups::offsets::fetch_committed_offsets;
use kafkarium_command::{DEMO_TOPICS, Reply};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::ConfigResource;
use kafkarium_engine::group::OFFSETS_TOPIC;
use kafkarium_protocol::topic_names::is_internal;
use kafkarium_view::{TailStart, TopicTailRequest};
use kafkarium_workload::DEMO;
use kafkarium_workload::demo::{self, DemoScope, FALLBACK_GROUP, GROUP};

/// How many of a topic's oldest records are read to find one of the workload.
const SAMPLE_RECORDS: usize = 20;

pub(super) fn execute_demo(host: &mut (impl HostClients + HostQueries)) -> Reply {
    match start_demo(host) {
        Ok(None) => Reply::success(format!(
            "The demo workload writes orders, payments and clicks; `produce stop {DEMO}` ends it."
        )),
        Ok(Some(warning)) => {
            Reply::success(format!("Started, but {warning}; `produce stop {DEMO}` ends it."))
        }
        Err(reason) => Reply::failed(reason),
    }
}

/// Starts the demo workload. Returns a warning if another application has one of its names.
///
/// # Errors
/// If it runs already, or other applications have all of its topics.
pub fn start_demo(host: &mut (impl HostClients + HostQueries)) -> Result<Option<String>, String> {
    let image = host.metadata_image().unwrap_or_default();
    let names = DEMO_TOPICS.iter().map(|(name, _)| (*name).to_owned());
    let (taken, topics): (Vec<String>, Vec<String>) =
        names.partition(|name| is_topic_taken(host, &image, name));
    let left_out = format!("leaves out {}, which it has not created", taken.join(" and "));
    if topics.is_empty() {
        return Err(format!(
            "the demo workload {left_out}, and does not start: `kafkarium --ephemeral` starts it \
             in a new cluster"
        ));
    }

    let group = if is_group_taken(host, &image, &topics) { FALLBACK_GROUP } else { GROUP };
    if !host.workload_clients().start_demo(DemoScope { topics, group }) {
        return Err("the demo workload runs already".to_owned());
    }

    let mut changes = Vec::new();
    if !taken.is_empty() {
        changes.push(left_out);
    }
    if group != GROUP {
        changes.push(format!("reads as {group}, because the group {GROUP} may be in use"));
    }
    Ok((!changes.is_empty()).then(|| format!("the demo workload {}", changes.join(", and "))))
}

/// Whether a topic exists, and neither its settings nor its oldest records show that the workload
/// has created it.
fn is_topic_taken(host: &mut impl HostQueries, image: &MetadataImage, name: &str) -> bool {
    let configs = image.configs.get(&ConfigResource::Topic(name.to_owned()));
    let has_config = |key: &str, value: &str| {
        configs.and_then(|all| all.get(key)).is_some_and(|own| own == value)
    };
    let oldest = TopicTailRequest {
        topic: name.to_owned(),
        from: TailStart::Start,
        ..TopicTailRequest::default()
    };
    // Without a leader the settings decide.
    let read_records = || host.read_records(&oldest, SAMPLE_RECORDS).unwrap_or_default().records;
    image.topic_by_name(name).is_some() && !demo::is_own_topic(has_config, read_records)
}

/// Whether the group has members before the workload has a topic, or may have offsets of other
/// topics.
fn is_group_taken(
    host: &mut impl HostClients,
    image: &MetadataImage,
    own_topics: &[String],
) -> bool {
    let is_foreign = |topic: &String| !own_topics.contains(topic) && !is_internal(topic);
    if image.topic_by_name(OFFSETS_TOPIC).is_none()
        || !image.topics.values().any(|topic| is_foreign(&topic.name))
    {
        return false;
    }

    let offsets = host
        .new_transport()
        .and_then(|mut transport| fetch_committed_offsets(GROUP, &mut *transport));
    let Ok(offsets) = offsets else { return true };

    let is_first_start = own_topics.iter().all(|topic| image.topic_by_name(topic).is_none());
    let has_members =
        |broker: &_| host.group_members(*broker, GROUP).is_some_and(|members| !members.is_empty());
    let has_foreign_offsets = offsets.keys().any(|partition| is_foreign(&partition.topic));
    has_foreign_offsets || (is_first_start && image.brokers.keys().any(has_members))
}
