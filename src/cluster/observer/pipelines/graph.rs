//! Combines clients, groups and topics to applications and the data between them.
//!
//! A client belongs to the group that it names, in whose transactions it commits offsets, or that
//! has a member with its client id and address. A client without a group belongs to the application
//! of its name, or to the only application of its process. For programs that share a name, a
//! producer belongs to a group only if it also reads for it.
//!
//! Invariants: each counted record is on one edge. If several groups share the name of a client,
//! the traffic is divided between them. Only what follows from a meaningless name is a guess, and
//! marked as one.
//!
//! Not here: the meaning of names (`names`).

use super::client_traffic::{
    CLIENT_EXPIRY_MS, ClientTopicTraffic, LocalProcess, ObservedClient, ObservedClientKey,
    ObservedClientTraffic,
};
use super::names::{self, DetectedApplication};
use crate::accounts::ProducerApplication;
use crate::client_counters::TopicTrafficDirection;
use crate::observation::groups::LagRates;
use kafkarium_base::groups::lag;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::group::snapshot::GroupSnapshot;
use kafkarium_protocol::ids::TopicId;
use kafkarium_protocol::telemetry::ClientMetrics;
use kafkarium_view::Measured;
use kafkarium_view::{
    ApplicationFramework, ClusterTime, PipelineApplication, PipelineBottleneck, PipelineEdge,
    PipelineGraph, PipelineTopic, Rate, is_internal,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The age of a lag counts from this many milliseconds on: offsets are committed only every few
/// seconds.
const LAG_AGE_MIN_MS: u64 = 6_000;

/// The lag of a group in a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct GroupTopicLag {
    /// Records; unknown if it has no committed offset there.
    pub records: Measured,
    /// Records a second by which its committed offsets move, if that is known.
    pub commits_per_s: Option<Rate>,
    /// The age of the oldest record that it has not committed, in milliseconds, if that is known.
    pub behind_ms: Option<u64>,
    /// The rates at which it takes records and at which they are written, if its lag grows.
    pub growth: Option<LagRates>,
}

/// A group, with the data that pipelines need.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PipelineConsumerGroup {
    pub name: Arc<str>,
    /// Its members: client id and host.
    pub members: Vec<(Arc<str>, Arc<str>)>,
    /// The topics that its members read or subscribe to.
    pub topics: BTreeSet<Arc<str>>,
    /// Its lag in the topics that it has committed offsets for.
    pub waiting: BTreeMap<Arc<str>, GroupTopicLag>,
    /// A command has named it, so it is part of the graph even without clients.
    pub is_requested: bool,
}

impl PipelineConsumerGroup {
    /// A group as its coordinator reports it.
    pub fn from_snapshot(
        snapshot: &GroupSnapshot,
        high_watermark: impl Fn(&str, i32) -> Option<i64>,
    ) -> PipelineConsumerGroup {
        let mut waiting = BTreeMap::new();
        for (topic, offsets) in &snapshot.offsets {
            let lags = offsets.iter().filter_map(|(partition, committed)| {
                Some(lag(committed.offset, high_watermark(topic, *partition)?))
            });
            // Without a known partition the lag is unknown, not zero.
            let records = Measured::sum(lags.map(Measured::Current));
            waiting
                .insert(Arc::clone(topic), GroupTopicLag { records, ..GroupTopicLag::default() });
        }

        PipelineConsumerGroup { waiting, ..PipelineConsumerGroup::without_lag(snapshot) }
    }

    /// The same with only its members and their topics.
    pub(crate) fn without_lag(snapshot: &GroupSnapshot) -> PipelineConsumerGroup {
        let owned = snapshot
            .members
            .iter()
            .flat_map(|member| member.owns.iter().map(|(topic, _)| Arc::from(topic.as_str())));
        let subscribed =
            snapshot.members.iter().flat_map(|member| member.subscribes.iter().cloned());
        PipelineConsumerGroup {
            name: Arc::clone(&snapshot.group),
            members: snapshot
                .members
                .iter()
                .map(|one| (Arc::clone(&one.client_id), Arc::clone(&one.host)))
                .collect(),
            topics: owned.chain(subscribed).collect(),
            waiting: BTreeMap::new(),
            is_requested: false,
        }
    }

    /// Notes that its lag in these topics leaves out records.
    pub fn mark_lower_bounds(&mut self, topics: &BTreeSet<Arc<str>>) {
        for (_, waiting) in self.waiting.iter_mut().filter(|(topic, _)| topics.contains(*topic)) {
            waiting.records = Measured::sum([waiting.records, Measured::Unknown]);
        }
    }

    /// Lets the group with this name be part of the graph even without members, as a reader of the
    /// topics that it has committed offsets for.
    pub fn include_requested(groups: &mut [PipelineConsumerGroup], name: Option<&str>) {
        let requested = groups.iter_mut().find(|group| Some(&*group.name) == name);
        if let Some(group) = requested.filter(|group| group.members.is_empty()) {
            group.is_requested = true;
            group.topics.extend(group.waiting.keys().cloned());
        }
    }

    /// Adds the lag of a share group in partitions, each by its topic. Their leaders report it, not
    /// the coordinator.
    pub fn add_share_lags<'a>(&mut self, lags: impl Iterator<Item = (&'a Arc<str>, u64)>) {
        for (topic, lag) in lags {
            let records = &mut self.waiting.entry(Arc::clone(topic)).or_default().records;
            *records = Measured::Current(records.value().unwrap_or(0) + lag);
        }
    }
}

/// The data that the graph is made from.
pub struct PipelineGraphInput<'a> {
    pub moment: ClusterTime,
    /// The observed traffic of clients.
    pub flows: &'a ObservedClientTraffic,
    /// The topics.
    pub image: &'a MetadataImage,
    pub groups: &'a [PipelineConsumerGroup],
    /// The known data of a topic besides its writers and readers; `None`: none.
    pub topic: &'a dyn Fn(&str) -> Option<PipelineTopic>,
    /// How many samples the histories of rates have.
    pub samples: usize,
}

/// An application while the graph is built.
#[derive(Default)]
struct PipelineApplicationBuilder<'a> {
    kind: ApplicationFramework,
    groups: BTreeSet<Arc<str>>,
    members: usize,
    software: BTreeSet<Arc<str>>,
    processes: BTreeSet<LocalProcess>,
    guessed: Option<String>,
    reads: BTreeMap<Arc<str>, PipelineEdge>,
    /// The traffic of each of its clients that reads, by topic.
    inputs: BTreeMap<Arc<str>, Vec<&'a ClientTopicTraffic>>,
    /// The traffic of each of its clients that writes, with the topic.
    outputs: Vec<(Arc<str>, &'a ClientTopicTraffic)>,
    pause_ms: u64,
    throttle_ms: u64,
    measured: ClientMetrics,
    /// Its rates over the last minute, in records a second.
    read_history: Vec<u64>,
    write_history: Vec<u64>,
}

/// The application of a client.
struct PipelineApplicationIdentity {
    name: Arc<str>,
    kind: ApplicationFramework,
    guessed: Option<String>,
}

impl PipelineApplicationIdentity {
    fn from_known_name(name: &Arc<str>) -> PipelineApplicationIdentity {
        PipelineApplicationIdentity {
            name: Arc::clone(name),
            kind: ApplicationFramework::Clients,
            guessed: None,
        }
    }

    fn from_detected_application(named: DetectedApplication) -> PipelineApplicationIdentity {
        PipelineApplicationIdentity { name: Arc::from(named.name), kind: named.kind, guessed: None }
    }
}

struct PipelineGraphBuilder<'a> {
    flows: &'a ObservedClientTraffic,
    image: &'a MetadataImage,
    groups: &'a [PipelineConsumerGroup],
    /// The name of each group's application.
    application_of_group: BTreeMap<Arc<str>, Arc<str>>,
    /// The groups that each process reads for, if there are any.
    of_process: BTreeMap<u32, BTreeSet<Arc<str>>>,
    /// The application of each instance of Kafka Streams, by the prefix of its client ids.
    instances: BTreeMap<&'a str, Arc<str>>,
    /// Workers of Kafka Connect.
    workers: BTreeSet<&'a str>,
    /// The internal topics of Connect's workers and connectors.
    connect_topics: BTreeSet<Arc<str>>,
    applications: BTreeMap<Arc<str>, PipelineApplicationBuilder<'a>>,
}

/// Builds the graph.
pub fn build_pipelines(input: &PipelineGraphInput) -> PipelineGraph {
    let mut builder = PipelineGraphBuilder::new(input.flows, input.image, input.groups);
    for (key, client) in input.flows.clients() {
        builder.add_client(key, client, input);
    }
    builder.add_memberless_lag();
    builder.finish(input)
}

/// Finds the applications of producers as the graph does, without building it.
pub(super) struct ProducerNamer<'a>(PipelineGraphBuilder<'a>);

impl<'a> ProducerNamer<'a> {
    pub(super) fn new(
        flows: &'a ObservedClientTraffic,
        image: &'a MetadataImage,
        groups: &'a [PipelineConsumerGroup],
    ) -> ProducerNamer<'a> {
        ProducerNamer(PipelineGraphBuilder::new(flows, image, groups))
    }

    pub(super) fn application_of(
        &self,
        key: &ObservedClientKey,
        client: &ObservedClient,
    ) -> ProducerApplication {
        let builder = &self.0;
        let groups = builder.client_groups(key, client);
        let PipelineApplicationIdentity { name, kind, .. } =
            builder.application_of_producer(key, client, &groups);

        // So far, the builder has only the applications of groups.
        let reader = builder.applications.get(&name);
        let kind = kind.max(reader.map(|reader| reader.kind).unwrap_or_default());
        ProducerApplication { name, kind, reads: reader.is_some() }
    }
}

/// Workers of Kafka Connect: they have a client each for configurations, offsets and statuses.
fn find_connect_workers(flows: &ObservedClientTraffic) -> BTreeSet<&str> {
    let mut internal: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (worker, what) in
        flows.clients().filter_map(|(key, _)| names::parse_connect_client_id(&key.client_id))
    {
        internal.entry(worker).or_default().insert(what);
    }
    let is_complete = |internal: &BTreeSet<&str>| {
        ["configs", "offsets", "statuses"].iter().all(|what| internal.contains(what))
    };
    internal
        .into_iter()
        .filter(|(_, internal)| is_complete(internal))
        .map(|(worker, _)| worker)
        .collect()
}

impl<'a> PipelineGraphBuilder<'a> {
    /// A builder with the applications of the groups.
    fn new(
        flows: &'a ObservedClientTraffic,
        image: &'a MetadataImage,
        groups: &'a [PipelineConsumerGroup],
    ) -> PipelineGraphBuilder<'a> {
        let mut builder = PipelineGraphBuilder {
            flows,
            image,
            groups,
            application_of_group: BTreeMap::new(),
            of_process: BTreeMap::new(),
            instances: BTreeMap::new(),
            workers: find_connect_workers(flows),
            connect_topics: BTreeSet::new(),
            applications: BTreeMap::new(),
        };

        let mut client_ids: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (key, client) in flows.clients() {
            for group in &client.groups {
                client_ids.entry(group).or_default().push(&key.client_id);
            }
        }
        for group in groups {
            builder.add_group(group, client_ids.remove(&*group.name).unwrap_or_default());
        }

        // A producer is assigned by the groups of its process, so those have to be known before any
        // client is added.
        for (key, client) in flows.clients() {
            let Some(process) = &key.process else { continue };
            // Other clients can have the client id of a member.
            let mut groups = builder.client_groups(key, client);
            groups.retain(|group| {
                builder.is_group_reader(client, group) && !builder.is_streams_group(group)
            });
            builder.of_process.entry(process.pid).or_default().append(&mut groups);
        }
        builder
    }

    fn user_topic_name(&self, id: TopicId) -> Option<Arc<str>> {
        let topic = self.image.topics.get(&id)?;
        // Internal topics are not part of pipelines.
        (!is_internal(&topic.name)).then(|| Arc::from(topic.name.as_str()))
    }

    /// Adds a group to its application, with an edge for each topic that it reads. A group that no
    /// client uses is left out, unless it is requested. `client_ids` are those that name it.
    fn add_group(&mut self, group: &'a PipelineConsumerGroup, client_ids: Vec<&'a str>) {
        let has_clients = !client_ids.is_empty();
        if group.members.is_empty() && !has_clients && !group.is_requested {
            return;
        }

        let ids = group.members.iter().map(|(client_id, _)| &**client_id).chain(client_ids);
        let mut named = names::application_of_group(&group.name, ids.clone());
        if group.members.is_empty()
            && has_clients
            && ids.clone().all(|id| names::is_flink_subtask(id, &group.name))
        {
            named.kind = ApplicationFramework::Flink;
        }
        let DetectedApplication { name, kind } = named;
        let name: Arc<str> = Arc::from(name);

        let instances = ids
            .filter_map(names::streams_instance_prefix)
            .map(|instance| (instance, Arc::clone(&name)));
        self.instances.extend(instances);
        self.application_of_group.insert(Arc::clone(&group.name), Arc::clone(&name));

        let exists =
            |topic: &&Arc<str>| !is_internal(topic) && self.image.topic_ids.contains_key(&***topic);
        let topics: Vec<Arc<str>> = group.topics.iter().filter(exists).cloned().collect();
        let draft = self.applications.entry(name).or_default();
        draft.kind = kind;
        draft.groups.insert(Arc::clone(&group.name));
        draft.members += group.members.len();

        for topic in topics {
            let waiting = group.waiting.get(&topic).copied().unwrap_or_default();
            let edge = draft
                .reads
                .entry(Arc::clone(&topic))
                .or_insert_with(|| PipelineEdge { topic, ..PipelineEdge::default() });
            if waiting.records.value().is_some() {
                edge.waits = waiting.records;
            }
            edge.commits_per_s = waiting.commits_per_s.or(edge.commits_per_s);
            edge.age_ms = waiting.behind_ms.or(edge.age_ms);
        }
    }

    /// Adds the lag of groups without members, whose clients only commit offsets, as Flink's
    /// readers do.
    fn add_memberless_lag(&mut self) {
        for group in self.groups.iter().filter(|group| group.members.is_empty()) {
            let draft = self
                .application_of_group
                .get(&group.name)
                .and_then(|name| self.applications.get_mut(name));
            for edge in draft.into_iter().flat_map(|draft| draft.reads.values_mut()) {
                let waiting = group.waiting.get(&edge.topic).copied().unwrap_or_default();
                if edge.waits.value().is_none() {
                    edge.waits = waiting.records;
                }
                edge.commits_per_s = edge.commits_per_s.or(waiting.commits_per_s);
                edge.age_ms = edge.age_ms.or(waiting.behind_ms);
            }
        }
    }

    /// Whether the producers of a group's application have known names: then others in its process
    /// are not part of it.
    fn is_streams_group(&self, group: &Arc<str>) -> bool {
        let draft =
            self.application_of_group.get(group).and_then(|name| self.applications.get(name));
        draft.is_some_and(|draft| draft.kind == ApplicationFramework::Streams)
    }

    /// Whether a client names a group in its requests, or reads one of the group's topics.
    fn is_group_reader(&self, client: &ObservedClient, name: &Arc<str>) -> bool {
        let group = self.groups.iter().find(|group| group.name == *name);
        let reads = client
            .streams
            .keys()
            .filter(|(_, direction)| *direction == TopicTrafficDirection::Reads)
            .filter_map(|(id, _)| self.user_topic_name(*id));
        client.groups.contains(name)
            || reads
                .into_iter()
                .any(|topic| group.is_some_and(|group| group.topics.contains(&topic)))
    }

    /// The groups that a client names, or may belong to by its client id and address.
    fn client_groups(
        &self,
        key: &ObservedClientKey,
        client: &ObservedClient,
    ) -> BTreeSet<Arc<str>> {
        let known =
            client.groups.iter().filter(|group| self.application_of_group.contains_key(*group));
        let known: BTreeSet<Arc<str>> = known.cloned().collect();
        let is_member = |group: &&PipelineConsumerGroup| {
            group
                .members
                .iter()
                .any(|(client_id, host)| *client_id == key.client_id && *host == key.host)
        };
        // On connections to other brokers than the coordinator it does not name its group.
        let by_name = self.groups.iter().filter(is_member).map(|group| Arc::clone(&group.name));
        if key.transactional_id.is_empty() {
            known.into_iter().chain(by_name).collect()
        } else {
            known
        }
    }

    /// Adds the traffic of a client to the edges of its applications.
    fn add_client(
        &mut self,
        key: &'a ObservedClientKey,
        client: &'a ObservedClient,
        input: &PipelineGraphInput,
    ) {
        let groups = self.client_groups(key, client);
        let is_connect_worker = self.connect_worker_of(key).is_some();

        let mut outputs = Vec::new();
        for ((id, direction), stream) in &client.streams {
            let Some(topic) = self.user_topic_name(*id) else { continue };
            if is_connect_worker {
                self.connect_topics.insert(Arc::clone(&topic));
            }

            let is_recent = stream
                .last_transfer_ms()
                .is_some_and(|at_ms| at_ms + CLIENT_EXPIRY_MS >= input.moment.at_ms);
            match direction {
                TopicTrafficDirection::Writes if is_recent => outputs.push((topic, &**stream)),
                TopicTrafficDirection::Writes => {}
                TopicTrafficDirection::Reads => {
                    self.add_reads(key, client, &groups, &topic, stream, input.samples)
                }
            }
        }

        // All writes of a client belong to one application.
        if !outputs.is_empty() {
            let owner = self.application_of_producer(key, client, &groups);
            self.application_builder_for(owner, key, client).add_writes(outputs, input.samples);
        }
    }

    /// Adds the reads of a client to the edges of its groups, or to an edge of its own.
    fn add_reads(
        &mut self,
        key: &'a ObservedClientKey,
        client: &'a ObservedClient,
        groups: &BTreeSet<Arc<str>>,
        topic: &Arc<str>,
        stream: &'a ClientTopicTraffic,
        samples: usize,
    ) {
        let reads = |name: &&Arc<str>| {
            let group = self.groups.iter().find(|group| group.name == **name);
            group.is_some_and(|group| {
                group.topics.contains(topic) || group.waiting.contains_key(topic)
            })
        };
        let mut readers: Vec<Arc<str>> = groups.iter().filter(reads).cloned().collect();
        if readers.is_empty() && groups.len() == 1 {
            readers.extend(groups.iter().cloned());
        }

        // The connections do not show for which of the groups the client has read.
        let share = readers.len().max(1) as u64;
        for group in &readers {
            let owner =
                PipelineApplicationIdentity::from_known_name(&self.application_of_group[group]);
            self.application_builder_for(owner, key, client)
                .add_read(topic, stream, share, samples);
        }

        if readers.is_empty() && !names::is_observer_client(&key.client_id) {
            let owner = self.application_from_client_id(key, client);
            self.application_builder_for(owner, key, client).add_read(topic, stream, 1, samples);
        }
    }

    /// The worker of Kafka Connect that a client belongs to.
    fn connect_worker_of<'k>(&self, key: &'k ObservedClientKey) -> Option<&'k str> {
        let (worker, _) = names::parse_connect_client_id(&key.client_id)?;
        self.workers.contains(worker).then_some(worker)
    }

    /// The application of a client by a client id that its framework generated.
    fn application_from_generated_id(
        &self,
        key: &ObservedClientKey,
    ) -> Option<PipelineApplicationIdentity> {
        if let Some(instance) = names::streams_instance_prefix(&key.client_id) {
            let name = self.instances.get(instance).cloned();
            if let Some(name) = name {
                return Some(PipelineApplicationIdentity {
                    kind: ApplicationFramework::Streams,
                    ..PipelineApplicationIdentity::from_known_name(&name)
                });
            }
        }
        if let Some(worker) = self.connect_worker_of(key) {
            return Some(PipelineApplicationIdentity {
                kind: ApplicationFramework::Connect,
                ..PipelineApplicationIdentity::from_known_name(&Arc::from(worker))
            });
        }
        names::application_of_client(&key.client_id)
            .map(PipelineApplicationIdentity::from_detected_application)
    }

    /// The application of a client that writes.
    fn application_of_producer(
        &self,
        key: &ObservedClientKey,
        client: &ObservedClient,
        groups: &BTreeSet<Arc<str>>,
    ) -> PipelineApplicationIdentity {
        let named = self.application_from_generated_id(key).or_else(|| {
            names::application_of_transactional_id(&key.transactional_id)
                .map(PipelineApplicationIdentity::from_detected_application)
        });
        if let Some(owner) = named {
            return owner;
        }

        let application_of_sole_group = |groups: &BTreeSet<Arc<str>>| match groups.len() {
            1 => groups.first().and_then(|group| self.application_of_group.get(group)).cloned(),
            _ => None,
        };
        // A transactional producer that commits offsets of a group belongs to it. A shared client
        // id alone may belong to another program.
        let read_groups =
            groups.iter().filter(|group| self.is_group_reader(client, group)).cloned().collect();
        if let Some(name) = application_of_sole_group(&read_groups)
            && (!key.transactional_id.is_empty() || !names::is_shared_client_id(&key.client_id))
        {
            return PipelineApplicationIdentity::from_known_name(&name);
        }

        // Otherwise it is a guess: the only group that its process reads for, or else its client
        // id.
        let in_same_process = key.process.as_ref().and_then(|process| {
            Some((process, application_of_sole_group(self.of_process.get(&process.pid)?)?))
        });
        match in_same_process {
            Some((process, name)) => PipelineApplicationIdentity {
                guessed: Some(format!(
                    "it reads and writes in one process, {} ({})",
                    process.name, process.pid
                )),
                ..PipelineApplicationIdentity::from_known_name(&name)
            },
            None => self.application_from_client_id(key, client),
        }
    }

    /// The application of a client that only its name identifies.
    fn application_from_client_id(
        &self,
        key: &ObservedClientKey,
        client: &ObservedClient,
    ) -> PipelineApplicationIdentity {
        if let Some(owner) = self.application_from_generated_id(key) {
            return owner;
        }

        let default = names::match_default_client_id(&key.client_id);
        // A Java producer without a client id gets one from its transactional id.
        let is_unnamed = default.is_some()
            || key.client_id.strip_prefix("producer-") == Some(&*key.transactional_id);
        if is_unnamed && !key.transactional_id.is_empty() {
            return PipelineApplicationIdentity::from_known_name(&Arc::from(
                names::strip_counter_suffixes(&key.transactional_id),
            ));
        }

        let Some(default) = default else {
            return PipelineApplicationIdentity::from_known_name(&key.client_id);
        };
        let name = match &key.process {
            Some(process) => Arc::clone(&process.name),
            None if default.is_empty() && !client.software.is_empty() => {
                Arc::clone(&client.software)
            }
            None if default.is_empty() => Arc::from("unnamed"),
            None => Arc::from(default),
        };
        PipelineApplicationIdentity {
            guessed: Some("its clients have no name of their own".to_owned()),
            ..PipelineApplicationIdentity::from_known_name(&name)
        }
    }

    /// The draft of a client's application, after the client's software, process and measurements
    /// were added to it.
    fn application_builder_for(
        &mut self,
        owner: PipelineApplicationIdentity,
        key: &ObservedClientKey,
        client: &ObservedClient,
    ) -> &mut PipelineApplicationBuilder<'a> {
        let measured = self.flows.client_metrics(&key.client_id, &key.host);
        let draft = self.applications.entry(owner.name).or_default();
        if owner.kind != ApplicationFramework::Clients {
            draft.kind = owner.kind;
        }
        draft.guessed = draft.guessed.take().or(owner.guessed);

        if !client.software.is_empty() && !draft.software.contains(&client.software) {
            draft.software.insert(Arc::clone(&client.software));
        }
        if let Some(process) =
            key.process.as_ref().filter(|process| !draft.processes.contains(*process))
        {
            draft.processes.insert(process.clone());
        }

        draft.pause_ms = draft.pause_ms.max(client.max_fetch_gap_ms());
        draft.throttle_ms = draft.throttle_ms.max(client.max_throttle_ms());
        draft.measured = draft.measured.worst_of(measured);
        draft
    }

    fn finish(self, input: &PipelineGraphInput) -> PipelineGraph {
        let drafts = self
            .applications
            .into_iter()
            .filter(|(_, draft)| !draft.reads.is_empty() || !draft.outputs.is_empty());
        let mut applications: Vec<PipelineApplication> =
            drafts.map(|(name, draft)| draft.finish(name, input)).collect();

        let uses = sorted_topic_uses(&applications);
        let mut topics = Vec::new();
        let mut own_topics = self.connect_topics.clone();
        for uses in uses.chunk_by(|one, next| one.edge.topic == next.edge.topic) {
            topics.push(describe_topic(uses, input));
            if is_own_topic(uses) {
                own_topics.insert(Arc::clone(&uses[0].edge.topic));
            }
        }

        for application in &mut applications {
            mark_own_edges(application, &own_topics, &self.connect_topics);
        }
        let bottleneck = find_bottleneck(&applications, input.groups);
        PipelineGraph { bottleneck, applications, topics }
    }
}

/// An application that reads or writes a topic.
struct TopicUse<'a> {
    application: &'a PipelineApplication,
    direction: TopicTrafficDirection,
    edge: &'a PipelineEdge,
}

/// All edges, in the order of the names of their topics.
fn sorted_topic_uses(applications: &[PipelineApplication]) -> Vec<TopicUse<'_>> {
    let mut uses = Vec::new();
    for application in applications {
        for (direction, edges) in [
            (TopicTrafficDirection::Reads, &application.reads),
            (TopicTrafficDirection::Writes, &application.writes),
        ] {
            uses.extend(edges.iter().map(|edge| TopicUse { application, direction, edge }));
        }
    }

    // The edges of each application are in order already, which the stable sort makes use of.
    uses.sort_by_key(|one| &one.edge.topic);
    uses
}

/// A topic, from all its uses. There is at least one.
fn describe_topic(uses: &[TopicUse], input: &PipelineGraphInput) -> PipelineTopic {
    let name = Arc::clone(&uses[0].edge.topic);
    let partitions = input.image.topic_by_name(&name).map_or(0, |topic| topic.partitions.len());
    let mut known = (input.topic)(&name).unwrap_or_default();

    // A topic without measurements of its own gets the sum of its writers' rates.
    if known.history.is_empty() {
        for write in uses.iter().filter(|one| one.direction == TopicTrafficDirection::Writes) {
            known.records_per_s += write.edge.records_per_s.unwrap_or_default();
        }
    }
    PipelineTopic { name, partitions, ..known }
}

/// Whether a topic with these uses is internal to one application.
fn is_own_topic(uses: &[TopicUse]) -> bool {
    match uses {
        // Changelog topics are read only to restore state.
        [only] => {
            only.direction == TopicTrafficDirection::Writes
                && is_state_topic(only.application, &only.edge.topic)
        }
        // An application has at most one edge in each direction.
        [one, other] => one.application.name == other.application.name,
        _ => false,
    }
}

/// Whether an application of Kafka Streams has created a topic for itself.
fn is_state_topic(application: &PipelineApplication, topic: &str) -> bool {
    application.kind == ApplicationFramework::Streams
        && names::is_streams_internal_topic(topic, &application.name)
}

/// Marks the edges to topics that are internal to an application, which the console folds into it.
/// `own_topics` are those of all applications, and include `connect_topics`.
fn mark_own_edges(
    application: &mut PipelineApplication,
    own_topics: &BTreeSet<Arc<str>>,
    connect_topics: &BTreeSet<Arc<str>>,
) {
    let topics = || application.reads.iter().chain(&application.writes).map(|edge| &edge.topic);
    let mut own: BTreeSet<Arc<str>> =
        topics().filter(|topic| own_topics.contains(*topic)).cloned().collect();

    // An application that uses no other topic would not be shown at all.
    if topics().all(|topic| own.contains(topic)) {
        own.retain(|topic| connect_topics.contains(topic) || is_state_topic(application, topic));
    }

    for edge in application.reads.iter_mut().chain(&mut application.writes) {
        edge.own = own.contains(&edge.topic);
    }
}

impl<'a> PipelineApplicationBuilder<'a> {
    fn add_read(
        &mut self,
        topic: &Arc<str>,
        stream: &'a ClientTopicTraffic,
        share: u64,
        samples: usize,
    ) {
        let new = || PipelineEdge { topic: Arc::clone(topic), ..PipelineEdge::default() };
        add_to_edge(self.reads.entry(Arc::clone(topic)).or_insert_with(new), stream, share);
        accumulate_rate_history(&mut self.read_history, stream, share, samples);
        self.inputs.entry(Arc::clone(topic)).or_default().push(stream);
    }

    fn add_writes(&mut self, outputs: Vec<(Arc<str>, &'a ClientTopicTraffic)>, samples: usize) {
        for (_, stream) in &outputs {
            accumulate_rate_history(&mut self.write_history, stream, 1, samples);
        }
        self.outputs.extend(outputs);
    }

    /// The application, with the rate of each topic that it reads and the age of the records on
    /// each edge.
    fn finish(self, name: Arc<str>, input: &PipelineGraphInput) -> PipelineApplication {
        let PipelineApplicationBuilder { inputs, mut outputs, .. } = self;
        let is_counted = input.flows.counted_since_ms().is_some();

        let read = |edge: PipelineEdge| {
            let rate = edge.records_per_s.or(if is_counted {
                Some(Rate::ZERO)
            } else {
                edge.commits_per_s
            });
            let of_topic = inputs.get(&edge.topic).into_iter().flatten();
            let last = of_topic.filter_map(|stream| stream.last_transfer_before(u64::MAX)).max();
            // Clients fetch ahead, so records of a group that lags are much older when it processes
            // them.
            let behind_ms = edge.age_ms.filter(|behind_ms| *behind_ms >= LAG_AGE_MIN_MS);
            let fetched_ms = last.and_then(|(at_ms, timestamp_ms)| {
                age_from_timestamp_ms(input.moment, at_ms, timestamp_ms)
            });
            PipelineEdge { records_per_s: rate, age_ms: behind_ms.or(fetched_ms), ..edge }
        };

        outputs.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
        let mut writes = Vec::new();
        for of_topic in outputs.chunk_by(|(one, _), (next, _)| one == next) {
            let topic = Arc::clone(&of_topic[0].0);
            let mut edge = PipelineEdge { topic, ..PipelineEdge::default() };
            let mut at_ms = 0;
            for (_, stream) in of_topic {
                add_to_edge(&mut edge, stream, 1);
                at_ms = at_ms.max(stream.last_transfer_ms().unwrap_or(0));
            }

            // The last written record was made from the last record that was read before it.
            let streams = inputs.values().flatten();
            let last = streams.filter_map(|stream| stream.last_transfer_before(at_ms)).max();
            edge.age_ms = last.and_then(|(_, timestamp_ms)| {
                age_from_timestamp_ms(input.moment, at_ms, timestamp_ms)
            });
            writes.push(edge);
        }

        PipelineApplication {
            name,
            history: if self.read_history.is_empty() {
                self.write_history
            } else {
                self.read_history
            },
            kind: self.kind,
            groups: self.groups.into_iter().collect(),
            members: self.members,
            software: self.software.into_iter().collect(),
            processes: self.processes.into_iter().collect(),
            guessed: self.guessed,
            reads: self.reads.into_values().map(read).collect(),
            writes,
            pause_ms: self.pause_ms,
            throttle_ms: self.throttle_ms,
            measured: self.measured,
        }
    }
}

/// Adds a client's share of a stream to an edge.
fn add_to_edge(edge: &mut PipelineEdge, stream: &ClientTopicTraffic, share: u64) {
    *edge.records_per_s.get_or_insert_default() += stream.records_per_s().scaled(1, share);
    *edge.bytes_per_s.get_or_insert(0) += stream.bytes_per_s() / share;
}

fn accumulate_rate_history(
    history: &mut Vec<u64>,
    stream: &ClientTopicTraffic,
    share: u64,
    samples: usize,
) {
    if samples == 0 {
        return;
    }
    history.resize(samples, 0);
    for (sum, rate) in history.iter_mut().zip(stream.rate_history(samples)) {
        *sum += rate / share;
    }
}

/// The age of a record at a moment, by its timestamp; `None` if the timestamp is not plausible.
fn age_from_timestamp_ms(now: ClusterTime, at_ms: u64, timestamp_ms: i64) -> Option<u64> {
    if timestamp_ms <= 0 {
        return None;
    }
    let wall_ms = now.wall_ms - i64::try_from(now.at_ms.saturating_sub(at_ms)).ok()?;
    u64::try_from(wall_ms - timestamp_ms).ok()
}

/// The application with the longest delay among those with a group whose lag grows.
fn find_bottleneck(
    applications: &[PipelineApplication],
    groups: &[PipelineConsumerGroup],
) -> Option<PipelineBottleneck> {
    let lags = groups.iter().flat_map(|group| {
        group.waiting.iter().map(move |(topic, waiting)| (&group.name, topic, waiting))
    });
    let candidates = lags.filter_map(|(group, topic, waiting)| {
        let LagRates { taken, written } = waiting.growth?;
        let application = applications.iter().find(|one| one.groups.contains(group))?;
        let edge = application.reads.iter().find(|edge| edge.topic == *topic)?;
        let waits = waiting.records.lower_bound()?;
        let age_ms = edge.age_ms.filter(|age_ms| *age_ms >= LAG_AGE_MIN_MS);

        Some(PipelineBottleneck {
            application: Arc::clone(&application.name),
            topic: Arc::clone(topic),
            waits,
            behind_ms: age_ms.or(written.duration_ms(waits))?,
            takes_per_s: taken,
            offered_per_s: written,
        })
    });
    candidates.max_by_key(|candidate| candidate.behind_ms)
}
