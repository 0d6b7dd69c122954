//! The topics of a topology (KIP-1071; Kafka's `InternalTopicManager`): the required number of
//! partitions, the resulting number of tasks, and the topics to create.
//!
//! | topic | partitions |
//! |---|---|
//! | source | as many as it has |
//! | repartition | as the topology says, else as the largest topic of the subtopology that writes to it |
//! | changelog | as the largest topic of its subtopology: one for each task |
//!
//! Copartitioned topics need the same number of partitions; repartition topics adapt to the others.

use crate::controller::image::MetadataImage;
use crate::group::consumer::update::GroupCoordinatorError;
use crate::group::image::metadata_hash;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::streams_group_heartbeat_request::{Subtopology, TopicInfo, Topology};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::topic_names::{is_internal, is_valid_name};
use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The reason why a topology cannot run (`StreamsGroupHeartbeatResponse.Status`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum StreamsTopologyProblem {
    /// Topics that it reads do not exist.
    MissingSources(String),
    /// Topics have the wrong numbers of partitions.
    IncorrectlyPartitioned(String),
    /// Topics of its own are still to be created.
    MissingInternal(String),
}

impl StreamsTopologyProblem {
    /// Its code in the protocol, and its message.
    pub(crate) fn code_and_detail(&self) -> (i8, &str) {
        match self {
            StreamsTopologyProblem::MissingSources(detail) => (1, detail),
            StreamsTopologyProblem::IncorrectlyPartitioned(detail) => (2, detail),
            StreamsTopologyProblem::MissingInternal(detail) => (3, detail),
        }
    }
}

/// A topology with numbers of partitions.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct ConfiguredTopology {
    /// The number of tasks of each subtopology; empty while it is unknown.
    pub tasks: BTreeMap<Arc<str>, i32>,
    /// Subtopologies whose tasks have state.
    pub stateful: BTreeSet<Arc<str>>,
    /// How many partitions each of its topics has, or is to have.
    pub partitions: BTreeMap<Arc<str>, i32>,
    /// Topics that are still to be created.
    pub missing: Vec<CreatableTopic>,
    /// Why it cannot run yet.
    pub status: Option<StreamsTopologyProblem>,
    /// A hash of all its topics and their partitions.
    pub metadata_hash: i64,
}

impl ConfiguredTopology {
    /// Whether its tasks can run.
    pub(crate) fn is_ready(&self) -> bool {
        self.status.is_none()
    }
}

/// The names of all topics that a topology reads, writes or creates. A name may occur several
/// times.
pub(crate) fn topic_names(topology: &Topology) -> impl Iterator<Item = &str> {
    let names = topology.subtopologies.iter().flat_map(|one| {
        let internal = one.repartition_source_topics.iter().chain(&one.state_changelog_topics);
        one.source_topics
            .iter()
            .chain(&one.repartition_sink_topics)
            .chain(internal.map(|info| &info.name))
    });
    names.map(|name| name.as_str())
}

/// Checks the names of a topology's topics (`KafkaApis.handleStreamsGroupHeartbeat`).
///
/// # Errors
/// `STREAMS_INVALID_TOPOLOGY` for one of Kafka's own topics, or for a name that no topic may have.
pub(crate) fn check_topic_names(topology: &Topology) -> Result<(), GroupCoordinatorError> {
    let message = match (
        list_topics(topology, is_internal),
        list_topics(topology, |name| !is_valid_name(name)),
    ) {
        (Some(names), _) => format!(
            "Use of Kafka internal topics {names} in a Kafka Streams topology is prohibited."
        ),
        (None, Some(names)) => format!("Topic names {names} are not valid topic names."),
        (None, None) => return Ok(()),
    };
    Err(GroupCoordinatorError::new(ErrorCode::StreamsInvalidTopology, message))
}

/// The topics of a topology that meet a condition, each once and separated by commas.
fn list_topics(topology: &Topology, is_listed: fn(&str) -> bool) -> Option<String> {
    let mut seen = BTreeSet::new();
    let names: Vec<&str> =
        topic_names(topology).filter(|name| is_listed(name) && seen.insert(*name)).collect();
    (!names.is_empty()).then(|| names.join(","))
}

/// Checks a topology's topics. The error means that no set of topics could make it run.
///
/// # Errors
/// The message of a `STREAMS_INVALID_TOPOLOGY`.
pub(crate) fn resolve_topology(
    topology: &Topology,
    metadata: &MetadataImage,
) -> Result<ConfiguredTopology, String> {
    let partition_count_of = |topic: &str| {
        let found = metadata.topic_by_name(topic)?;
        i32::try_from(found.partitions.len()).ok()
    };
    let metadata_hash = hash_topics(topology, &partition_count_of);
    let subtopologies = &topology.subtopologies;

    let absent: BTreeSet<&str> = subtopologies
        .iter()
        .flat_map(|subtopology| &subtopology.source_topics)
        .map(|name| name.as_str())
        .filter(|name| partition_count_of(name).is_none())
        .collect();
    if !absent.is_empty() {
        let names = summarize(&Vec::from_iter(absent), "additional topics");
        let status = Some(StreamsTopologyProblem::MissingSources(format!(
            "Source topics {names} are missing."
        )));
        return Ok(ConfiguredTopology { status, metadata_hash, ..ConfiguredTopology::default() });
    }

    let mut internal_counts = repartition_partition_counts(subtopologies, &partition_count_of)?;
    if let Err(detail) =
        enforce_copartitioning(subtopologies, &partition_count_of, &mut internal_counts)
    {
        let status = Some(StreamsTopologyProblem::IncorrectlyPartitioned(detail));
        return Ok(ConfiguredTopology { status, metadata_hash, ..ConfiguredTopology::default() });
    }

    // A subtopology has a task for each partition of its largest source, and so have its
    // changelogs.
    let mut configured = ConfiguredTopology { metadata_hash, ..ConfiguredTopology::default() };
    for subtopology in subtopologies {
        let sources =
            subtopology.source_topics.iter().filter_map(|name| partition_count_of(name.as_str()));
        let repartition = subtopology
            .repartition_source_topics
            .iter()
            .filter_map(|info| internal_counts.get(info.name.as_str()).copied());
        let id: Arc<str> = Arc::from(subtopology.subtopology_id.as_str());
        let count = sources
            .chain(repartition)
            .max()
            .ok_or_else(|| format!("No source topics found for subtopology {id}"))?;
        if !subtopology.state_changelog_topics.is_empty() {
            configured.stateful.insert(Arc::clone(&id));
        }
        for changelog in &subtopology.state_changelog_topics {
            internal_counts.insert(Arc::from(changelog.name.as_str()), count);
        }
        configured.tasks.insert(id, count);
    }

    // An internal topic has to have that number of partitions, or else to be created.
    let internal = subtopologies.iter().flat_map(|subtopology| {
        subtopology.repartition_source_topics.iter().chain(&subtopology.state_changelog_topics)
    });
    for info in internal {
        let expected = internal_counts.get(info.name.as_str()).copied().unwrap_or(0);
        match partition_count_of(&info.name) {
            Some(found) if found == expected => {}
            Some(found) => {
                let detail = format!(
                    "Existing topic {} has different number of partitions: expected {expected}, \
                     found {found}",
                    info.name.as_str()
                );
                let status = Some(StreamsTopologyProblem::IncorrectlyPartitioned(detail));
                return Ok(ConfiguredTopology {
                    status,
                    metadata_hash,
                    ..ConfiguredTopology::default()
                });
            }
            None if configured.missing.iter().any(|topic| topic.name.0 == info.name) => {}
            None => configured.missing.push(creatable_topic(info, expected)),
        }
    }
    if !configured.missing.is_empty() {
        let mut names: Vec<&str> =
            configured.missing.iter().map(|topic| topic.name.as_str()).collect();
        names.sort();
        let detail =
            format!("Internal topics are missing: {}", summarize(&names, "additional topics"));
        configured.status = Some(StreamsTopologyProblem::MissingInternal(detail));
    }

    let sources = subtopologies.iter().flat_map(|subtopology| &subtopology.source_topics);
    let sources = sources
        .filter_map(|name| Some((Arc::from(name.as_str()), partition_count_of(name.as_str())?)));
    configured.partitions = internal_counts.into_iter().chain(sources).collect();
    Ok(configured)
}

/// The first three items, and how many others there are (`InternalTopicManager.summarizeTopics`).
pub(crate) fn summarize<T: Borrow<str>>(items: &[T], others: &str) -> String {
    match items.split_at_checked(3) {
        Some((shown, rest @ [_, ..])) => {
            format!("{} and {} {others}", shown.join(", "), rest.len())
        }
        _ => items.join(", "),
    }
}

fn creatable_topic(info: &TopicInfo, partitions: i32) -> CreatableTopic {
    CreatableTopic::default()
        .with_name(info.name.clone())
        .with_num_partitions(partitions)
        .with_replication_factor(if info.replication_factor == 0 {
            -1
        } else {
            info.replication_factor
        })
        .with_configs(
            info.topic_configs
                .iter()
                .map(|pair| {
                    CreatableTopicConfig::default()
                        .with_name(pair.key.clone())
                        .with_value(Some(pair.value.clone()))
                })
                .collect(),
        )
}

/// The numbers of partitions of repartition topics: from the topology, or derived from these, one
/// subtopology after another.
fn repartition_partition_counts(
    all: &[Subtopology],
    existing: &impl Fn(&str) -> Option<i32>,
) -> Result<BTreeMap<Arc<str>, i32>, String> {
    let infos = || all.iter().flat_map(|one| &one.repartition_source_topics);
    let explicit = infos().filter(|info| info.partitions != 0);
    let mut counts: BTreeMap<Arc<str>, i32> =
        explicit.map(|info| (Arc::from(info.name.as_str()), info.partitions)).collect();

    // A count follows from the counts upstream, so this repeats until all are known.
    loop {
        let mut has_moved = false;
        let mut is_waiting = false;
        for one in all {
            let repartition = one
                .repartition_source_topics
                .iter()
                .filter_map(|info| counts.get(info.name.as_str()).copied());
            let sources = one.source_topics.iter().filter_map(|name| existing(name.as_str()));
            let count = repartition.chain(sources).max();
            for sink in &one.repartition_sink_topics {
                match count {
                    _ if counts.contains_key(sink.as_str()) => {}
                    None => is_waiting = true,
                    Some(count) => {
                        counts.insert(Arc::from(sink.as_str()), count);
                        has_moved = true;
                    }
                }
            }
        }

        if !is_waiting {
            break;
        }
        if !has_moved {
            let reason = "There may be loops in the topology that cannot be resolved.";
            return Err(format!(
                "Failed to compute number of partitions for all repartition topics. {reason}"
            ));
        }
    }

    if infos().any(|info| !counts.contains_key(info.name.as_str())) {
        let reason = "because a repartition source topic is never used as a sink topic.";
        return Err(format!(
            "Failed to compute number of partitions for all repartition topics, {reason}"
        ));
    }
    Ok(counts)
}

/// Gives copartitioned topics the same number of partitions (`CopartitionedTopicsEnforcer`).
fn enforce_copartitioning(
    all: &[Subtopology],
    existing: &impl Fn(&str) -> Option<i32>,
    decided: &mut BTreeMap<Arc<str>, i32>,
) -> Result<(), String> {
    let to_index = |index: &i16| usize::try_from(*index).unwrap_or(usize::MAX);
    for one in all {
        for group in &one.copartition_groups {
            let sources = group
                .source_topics
                .iter()
                .filter_map(|index| one.source_topics.get(to_index(index)));
            let sources: BTreeMap<&str, i32> = sources
                .filter_map(|name| Some((name.as_str(), existing(name.as_str())?)))
                .collect();
            let repartition = group.repartition_source_topics.iter();
            let repartition: Vec<&TopicInfo> = repartition
                .filter_map(|index| one.repartition_source_topics.get(to_index(index)))
                .collect();
            let fixed = repartition.iter().filter(|info| info.partitions != 0);
            let fixed: BTreeMap<&str, i32> =
                fixed.map(|info| (info.name.as_str(), info.partitions)).collect();

            // The source topics decide the count, or else the repartition topics with a fixed
            // count. Without either, the largest derived count applies.
            let largest_count = repartition
                .iter()
                .filter_map(|info| decided.get(info.name.as_str()).copied())
                .max();
            let required_count =
                common_partition_count(if sources.is_empty() { &fixed } else { &sources })?;
            let Some(count) = required_count.or(largest_count) else { continue };

            if let Some((name, own)) = fixed.iter().find(|(_, own)| **own != count) {
                return Err(format!(
                    "Number of partitions [{own}] of repartition topic [{name}] doesn't match \
                     number of partitions [{count}] of the source topic."
                ));
            }
            for info in repartition {
                decided.insert(Arc::from(info.name.as_str()), count);
            }
        }
    }
    Ok(())
}

/// The number of partitions that all these topics have; `None` without topics.
fn common_partition_count(topics: &BTreeMap<&str, i32>) -> Result<Option<i32>, String> {
    let first = topics.values().next();
    if topics.values().all(|count| Some(count) == first) {
        return Ok(first.copied());
    }
    let listed: Vec<String> =
        topics.iter().map(|(name, count)| format!("{name}={count}")).collect();
    Err(format!(
        "Following topics do not have the same number of partitions: [{{{}}}]",
        listed.join(", ")
    ))
}

/// A hash of the topology's topics that exist, and their numbers of partitions; never 0.
fn hash_topics(topology: &Topology, existing: &impl Fn(&str) -> Option<i32>) -> i64 {
    let names = topology.subtopologies.iter().flat_map(|one| {
        let internal = one.repartition_source_topics.iter().chain(&one.state_changelog_topics);
        one.source_topics.iter().chain(internal.map(|info| &info.name))
    });
    let names: BTreeSet<&str> = names.map(|name| name.as_str()).collect();
    let counts = names.into_iter().filter_map(|name| Some((name, existing(name)?)));
    metadata_hash(
        counts.flat_map(|(name, count)| name.bytes().chain([0]).chain(count.to_be_bytes())),
    )
}
