//! [`AttachedCluster`]: the handle, and the task that observes the cluster while a handle exists.

use super::feed::Feed;
use super::seen::{GroupKind, MIN_ISR, Node};
use super::survey::{Claim, Survey, Wanted};
use crate::cluster::workload::Workload;
use crate::cluster::workload::commands::Clients;
use crate::common::admin::dial::Driver;
use crate::common::admin::dial::access::Access;
use crate::common::admin::dial::address::{Address, joined};
use crate::common::admin::moves::Mover;
use crate::common::admin::remote::Remote;
use crate::common::admin::rights::Right;
use crate::common::admin::wall_ms;
use crate::common::language::Predicate;
use crate::common::picture::observation::file::Recording;
use crate::common::picture::observation::recorder::Recorder;
use crate::common::picture::observation::{Lag, Note, Observer, Setup};
use crate::common::picture::view::{
    Attached, Capabilities, ClusterView, EventKind, GroupState, GroupsView, Part, SetBy, TopicSetting, TopicsView,
    ViewRequest,
};
use crate::engine::config::{ClusterConfig, Timing};
use crate::protocol::ids::BrokerId;
use crate::sorted::{SortedMap, SortedSet, Sorting};
use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

/// The observer receives new data at least this often.
const TELL_EVERY: Duration = Duration::from_millis(100);
/// How long a caller waits for the first view if no broker answers.
const NOBODY_FOR: Duration = Duration::from_millis(1_500);
/// The view is old after this long without any response, in milliseconds.
pub(super) const STALE_MS: u64 = 8_000;
/// At most this many groups are checked for the users of a topic.
const GROUPS_MAX: usize = 100;
/// Kafka's default of `group.min.session.timeout.ms`.
const MIN_SESSION_MS: u64 = 6_000;

/// How to observe a cluster.
#[derive(Debug, Clone)]
pub struct AttachOptions {
    /// How it is reached, and whether its entry in `clusters.toml` forbids every change.
    pub access: Access,
    /// What the cluster is called here; empty: the first of its addresses.
    pub name: String,
    /// At most this many requests per second are sent to observe it.
    pub budget: u32,
    /// Whether commands may change it, unless that is forbidden.
    pub may_change: bool,
}

/// Data that the observer does not hold.
#[derive(Default)]
pub(super) struct Beside {
    /// How the cluster is seen.
    pub(super) attached: Attached,
    /// The right that would show a part that is missing.
    pub(super) lacking: SortedMap<Part, Right>,
    /// When a broker last answered.
    pub(super) heard_ms: Option<u64>,
    settings: SortedMap<String, Arc<[TopicSetting]>>,
    /// Groups whose members are known.
    pub(super) described: SortedSet<Arc<str>>,
    /// Groups whose committed offsets are known, or that have none.
    pub(super) committed: SortedSet<Arc<str>>,
    /// Every coordinator has listed its groups since groups came into view.
    pub(super) knows_groups: bool,
    /// A broker has returned the list of topics.
    pub(super) knows_topics: bool,
    /// Where clients reach each broker.
    pub(super) addresses: SortedMap<BrokerId, String>,
    /// Every leader of a log in view has returned its log start offset.
    pub(super) knows_starts: bool,
    /// Topics in view whose log sizes are not known.
    unsized_topics: SortedSet<String>,
    /// How many requests were sent.
    pub(super) sent: u64,
    /// Every broker in the metadata has answered once, or counts as silent.
    pub(super) is_whole: bool,
    /// Every address has failed: no broker answers there, or none accepts us.
    is_refused: bool,
}

/// The observer, its recorded past, and which data is wanted next.
pub(super) struct Watch {
    servers: String,
    pub(super) observer: Observer,
    recorder: Recorder,
    feed: Feed,
    pub(super) beside: Beside,
    wanted: Wanted,
    /// The groups in view are those with the greatest lag.
    sorts_by_lag: bool,
    /// Everything is counted, in view or not: another program may ask.
    pub(super) counts_all: bool,
    /// All groups are requested until then: the user may delete what they use.
    pub(super) users_until_ms: u64,
    /// The group of that command: it is requested, however many others there are.
    pub(super) doomed_group: Option<Arc<str>>,
    /// Everything in view has to be requested at once.
    is_outdated: bool,
    /// Statements that callers wait for: their data is requested, in view or not.
    claims: Vec<Claim>,
    last_claim: u64,
}

pub(super) struct Inner {
    pub(super) options: AttachOptions,
    /// The entry in `clusters.toml` forbids every change.
    pub(super) is_locked: bool,
    pub(super) workload: Workload,
    watch: Mutex<Watch>,
    /// Wakes callers that wait for new data, which arrives every [`TELL_EVERY`].
    told: Condvar,
    began: Instant,
    runtime: Option<Runtime>,
}

impl Inner {
    pub(super) fn watch(&self) -> MutexGuard<'_, Watch> {
        self.watch.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until a condition on the view holds, for `limit` at most. Returns whether it does.
    pub(super) fn wait_until(&self, limit: Duration, mut is_so: impl FnMut(&mut Watch) -> bool) -> bool {
        let waited = self.told.wait_timeout_while(self.watch(), limit, |watch| !is_so(watch));
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    pub(super) fn now_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.workload.shut_down();
        // The last handle may go in a task of the runtime itself.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// See the module.
#[derive(Clone)]
pub struct AttachedCluster {
    pub(super) inner: Arc<Inner>,
}

fn setup(options: &AttachOptions) -> Setup {
    let can = Capabilities { pause: true, recall: true, refresh: true, sql: true, ..Capabilities::default() };
    Setup {
        name: options.name.clone(),
        bootstrap_servers: options.access.servers(),
        can,
        quit_loses: None,
        utc_offset_s: 0,
        // The settings that a broker returns replace these.
        cluster: ClusterConfig::preset(Timing::Kafka, "", 1),
        brokers: Vec::new(),
    }
}

impl AttachedCluster {
    /// Starts to observe a cluster, without waiting for a broker.
    ///
    /// # Errors
    /// If the operating system gives no threads.
    pub fn open(options: AttachOptions) -> io::Result<AttachedCluster> {
        let first = options.access.addresses.first().map(Address::to_string).unwrap_or_default();
        let name = if options.name.is_empty() { first } else { options.name.clone() };
        let is_locked = options.access.is_read_only;
        let may_change = options.may_change && !is_locked;
        let access = Access { is_read_only: !may_change, ..options.access };
        let options = AttachOptions { access, name, may_change, ..options };
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
        let handle = runtime.handle().clone();
        let driver = {
            let _context = runtime.enter();
            Driver::open(Survey::new(options.budget), options.access.clone())
        };
        let watch = Watch {
            servers: options.access.servers(),
            observer: Observer::from_outside(setup(&options)),
            recorder: Recorder::default(),
            feed: Feed::default(),
            beside: Beside {
                attached: Attached {
                    may_change,
                    is_locked,
                    is_insecure: options.access.is_insecure(),
                    needs_config: options.access.tls.is_some() || options.access.account.is_some(),
                    ..Attached::default()
                },
                ..Beside::default()
            },
            wanted: Wanted::default(),
            sorts_by_lag: false,
            counts_all: false,
            users_until_ms: 0,
            doomed_group: None,
            is_outdated: false,
            claims: Vec::new(),
            last_claim: 0,
        };
        let inner = Arc::new(Inner {
            workload: Workload::reaching(handle.clone(), options.access.clone(), MIN_SESSION_MS),
            options,
            is_locked,
            watch: Mutex::new(watch),
            told: Condvar::new(),
            began: Instant::now(),
            runtime: Some(runtime),
        });
        handle.spawn(look(Arc::downgrade(&inner), driver));
        if may_change {
            // The program that started moves may have ended before them.
            (&inner.workload).keep_moving(Mover::watching());
        }
        Ok(AttachedCluster { inner })
    }

    /// Requests everything in view at once.
    pub fn refresh(&self) {
        let mut watch = self.inner.watch();
        watch.is_outdated = true;
        watch.beside.attached.is_asking = true;
    }

    /// Waits until every broker in the metadata has answered once or counts as silent, for `limit` at most. Returns false if none has answered.
    pub fn wait_seen(&self, limit: Duration) -> bool {
        let begun = Instant::now();
        self.inner.wait_until(limit, |watch| {
            watch.beside.is_whole || watch.beside.is_refused && begun.elapsed() >= NOBODY_FOR
        });
        self.inner.watch().beside.heard_ms.is_some()
    }

    /// A client for any request.
    pub(super) fn remote(&self) -> io::Result<Remote> {
        let options = &self.inner.options;
        Ok(Remote::open(options.access.clone())?.allowed(options.may_change))
    }
}

/// Observes the cluster until its last handle is dropped.
async fn look(inner: Weak<Inner>, mut driver: Driver<Survey>) {
    let mut told_at = None::<Instant>;
    loop {
        {
            let Some(inner) = inner.upgrade() else { break };
            if std::mem::take(&mut inner.watch().is_outdated) {
                driver.machine.refresh();
                // Callers that wait learn at once that responses are awaited.
                told_at = None;
            }
            if told_at.is_none_or(|at| at.elapsed() >= TELL_EVERY) {
                told_at = Some(Instant::now());
                inner.workload.set_clock(inner.now_ms());
                let mut watch = inner.watch();
                watch.tell(&mut driver.machine, &inner.workload, inner.now_ms());
                let wanted = watch.wanted(inner.now_ms());
                drop(watch);
                inner.told.notify_all();
                driver.machine.want(wanted);
            }
        }
        driver.step(TELL_EVERY).await;
    }
    driver.finish().await;
}

impl Watch {
    /// Takes in new responses, and the results of our own loads.
    fn tell(&mut self, survey: &mut Survey, workload: &Workload, now_ms: u64) {
        survey.seen.take_generations(&workload.generations());
        self.feed.tell(survey, &mut self.observer, now_ms, wall_ms());
        if workload.takes_tidied() {
            let text = "throttles that an earlier move had left are removed".to_owned();
            self.observer.note(Note { kind: EventKind::ConfigChanged, text, broker: None, cause: None, lasts: false });
        }
        let deleted = self.observer.take_deleted_topics();
        if deleted.is_empty() {
            self.observer.set_ledger(workload.ledger());
        }
        deleted.iter().for_each(|topic| workload.topic_deleted(topic));
        self.recorder.record(&self.observer);
        let wanted = self.wanted(now_ms);
        let (seen, beside) = (&survey.seen, &mut self.beside);
        beside.heard_ms = survey.heard.values().copied().chain(seen.looked_ms).max().or(beside.heard_ms);
        beside.sent = survey.sent;
        beside.attached.is_asking = !survey.is_settled(&wanted);
        beside.attached.unseen = seen.unseen.values().cloned().collect();
        beside.lacking.clone_from(&seen.lacking);
        beside.attached.found_silent = self.feed.found_silent.iter().copied().collect();
        let is_silent = beside.heard_ms.is_none_or(|heard_ms| heard_ms + STALE_MS < now_ms);
        beside.attached.silence = if is_silent { silence(survey, &self.servers) } else { Vec::new() };
        let is_known = |id: &_| survey.heard.contains_key(id) || survey.silent.contains_key(id);
        beside.is_whole = seen.looked_ms.is_some()
            && seen.nodes.keys().all(is_known)
            && (seen.quorum.is_some() || seen.unseen.contains_key(&Part::Quorum))
            && (seen.moves.is_some() || seen.unseen.contains_key(&Part::Moves));
        beside.is_refused = beside.heard_ms.is_none() && survey.is_refused();
        beside.settings.clone_from(&seen.settings);
        let groups = seen.groups.values().flatten().filter(|(_, group)| group.described_ms.is_some());
        beside.described = groups.map(|(name, _)| Arc::clone(name)).collect();
        let groups = seen
            .groups
            .values()
            .flatten()
            .filter(|(_, group)| group.offsets_ms.is_some() || group.kind == GroupKind::Other);
        beside.committed = groups.map(|(name, _)| Arc::clone(name)).collect();
        (beside.knows_groups, beside.knows_topics) = (survey.knows_groups(), seen.looked_ms.is_some());
        if self.counts_all {
            let address = |(id, node): (&BrokerId, &Node)| (*id, joined(&node.host, node.port));
            beside.addresses = seen.nodes.iter().map(address).collect();
            beside.knows_starts = seen.knows_starts();
        }
        beside.unsized_topics = self.wanted.topics.iter().filter(|name| !seen.knows_sizes(name)).cloned().collect();
    }

    /// Requests the data that decides a statement from now on. Returns the number of the claim.
    pub(super) fn begin_claim(&mut self, says: Predicate) -> u64 {
        self.last_claim += 1;
        self.claims.push(Claim { number: self.last_claim, says });
        // No response has arrived since.
        self.beside.attached.is_asking = true;
        self.last_claim
    }

    /// Ends a claim of [`Watch::begin_claim`].
    pub(super) fn end_claim(&mut self, number: u64) {
        self.claims.retain(|claim| claim.number != number);
    }

    /// The data that is wanted now.
    fn wanted(&mut self, now_ms: u64) -> Wanted {
        if self.counts_all {
            let partitions = self.observer.partition_ids();
            let groups = Some(self.observer.group_names(usize::MAX));
            return Wanted { partitions, groups, quorum: true, claims: self.claims.clone(), ..self.wanted.clone() };
        }
        let mut partitions = self.observer.in_view();
        if now_ms < self.users_until_ms {
            let mut names = self.observer.group_names(GROUPS_MAX);
            if let Some(name) = self.doomed_group.as_ref().filter(|name| !names.contains(name)) {
                names.push(Arc::clone(name));
                names.order();
            }
            self.wanted.groups = Some(names);
        }
        partitions.extend(self.claims.iter().filter_map(|claim| self.observer.partition_id(claim.says.partition()?)));
        partitions.order();
        partitions.dedup();
        let mut groups = self.wanted.groups.clone();
        for group in self.claims.iter().filter_map(|claim| claim.says.group()) {
            let groups = groups.get_or_insert_default();
            if !groups.iter().any(|known| **known == *group) {
                groups.push(group.into());
                groups.order();
            }
        }
        let beyond = if self.sorts_by_lag { self.observer.group_names(usize::MAX) } else { Vec::new() };
        let groups_beyond: Vec<Arc<str>> =
            beyond.into_iter().filter(|name| !groups.iter().flatten().any(|shown| shown == name)).collect();
        let ends = match groups_beyond.is_empty() {
            true => self.observer.read_by(groups.as_deref().unwrap_or(&[])),
            // The greatest lag follows only from the ends of all logs.
            false => self.observer.partition_ids(),
        };
        Wanted { partitions, ends, groups, groups_beyond, claims: self.claims.clone(), ..self.wanted.clone() }
    }

    /// The recording up to now.
    pub(super) fn recording(&self) -> Recording {
        self.recorder.recording(&self.observer)
    }

    /// The present, or the moment of the recording that is wanted.
    pub(super) fn view(&mut self, want: &ViewRequest, now_ms: u64) -> ClusterView {
        let past = want.at_ms.and_then(|at_ms| self.recorder.recall(&mut self.observer, want, at_ms));
        let is_present = past.is_none();
        let mut view = past.unwrap_or_else(|| {
            let recorded = self.recorder.until_now();
            ClusterView { recorded, ..self.observer.view(want) }
        });
        if is_present {
            self.note_wanted(want, &view);
        }
        view.groups.iter_mut().for_each(|groups| self.veil_groups(groups, is_present));
        view.topics.iter_mut().for_each(|topics| self.veil_topics(topics));
        if let Some(xray) = &mut view.xray {
            // If the cluster does not return `min.insync.replicas`, it counts as 0.
            let settings = self.beside.settings.get(&*xray.name.topic);
            let least = settings.into_iter().flat_map(|settings| settings.iter()).find(|one| one.name == MIN_ISR);
            let least = least.and_then(|setting| setting.value.as_ref()?.parse::<usize>().ok()).unwrap_or(0);
            xray.min_isr = u32::try_from(least.min(xray.replicas.len())).unwrap_or(0);
        }
        let heard_ms_ago = self.beside.heard_ms.map(|heard_ms| now_ms.saturating_sub(heard_ms));
        view.host.attached = Some(Attached { heard_ms_ago, ..self.beside.attached.clone() });
        view
    }

    /// Remembers what is in view, so that it is requested.
    fn note_wanted(&mut self, want: &ViewRequest, view: &ClusterView) {
        let groups = view.groups.as_ref().map(|groups| {
            let detail = groups.detail.iter().map(|detail| Arc::clone(&detail.name));
            let names: SortedSet<Arc<str>> =
                detail.chain(groups.rows.iter().map(|row| Arc::clone(&row.name))).collect();
            // Sorted by name: a new order in the view is no reason to ask again.
            names.into_iter().collect()
        });
        self.sorts_by_lag = want.groups.as_ref().is_some_and(|want| want.by_lag);
        let topics = view.topics.iter().flat_map(|topics| {
            let detail = topics.detail.iter().map(|detail| detail.row.name.to_string());
            detail.chain(topics.rows.iter().map(|row| row.name.to_string()))
        });
        let wanted = Wanted {
            partitions: Vec::new(),
            ends: Vec::new(),
            groups_beyond: Vec::new(),
            inside: want.xray.as_ref().and_then(|want| {
                let named = crate::common::language::Partition {
                    topic: want.partition.topic.to_string(),
                    partition: want.partition.partition,
                };
                self.observer.partition_id(&named)
            }),
            transactions: groups.is_some(),
            groups,
            topics: topics.collect(),
            quorum: want.quorum,
            claims: Vec::new(),
        };
        // What is requested from now on is not answered yet.
        self.beside.attached.is_asking |= self.wanted != wanted;
        self.wanted = wanted;
    }

    /// Removes unknown values of groups, which would show as zeros.
    fn veil_groups(&self, groups: &mut GroupsView, is_present: bool) {
        let is_refused = |part| self.beside.attached.unseen.iter().any(|unseen| unseen.part == part);
        let answers = !is_refused(Part::Groups) && !is_refused(Part::Offsets);
        for row in &mut groups.rows {
            if is_present {
                let is_told = self.beside.committed.contains(&row.name);
                let lag = if is_told { self.observer.lag_of(&row.name) } else { Lag::Awaited };
                row.lag = if let Lag::Records(records) = lag { Some(records) } else { None };
                row.is_lag_awaited = lag == Lag::Awaited && answers && row.state != GroupState::NoCoordinator;
            }
            row.members = row.members.filter(|_| self.beside.described.contains(&row.name));
        }
    }

    /// Removes unknown values of topics, and adds the settings that the cluster returns.
    fn veil_topics(&self, topics: &mut TopicsView) {
        let has_sizes = !self.beside.attached.unseen.iter().any(|unseen| unseen.part == Part::Sizes);
        let is_sized = |name: &str| has_sizes && !self.beside.unsized_topics.contains(name);
        let details = topics.detail.iter_mut().map(|detail| &mut detail.row);
        for row in topics.rows.iter_mut().chain(details) {
            row.bytes = row.bytes.filter(|_| is_sized(&row.name));
            let settings = self.beside.settings.get(&*row.name);
            row.tells_settings = settings.is_some();
            let own = settings.into_iter().flat_map(|settings| settings.iter());
            let own = own.filter(|setting| setting.set_by == SetBy::Topic).count();
            row.changed = u32::try_from(own).unwrap_or(u32::MAX);
        }
        let all = has_sizes && topics.rows.iter().all(|row| row.bytes.is_some());
        topics.own.bytes = topics.own.bytes.filter(|_| all);
        topics.internal.bytes = topics.internal.bytes.filter(|_| all);
        if let Some(detail) = &mut topics.detail {
            detail.settings = match self.beside.settings.get(&*detail.row.name) {
                Some(settings) => settings.to_vec(),
                None => Vec::new(),
            };
        }
    }
}

/// The brokers that do not answer, and why.
fn silence(survey: &Survey, servers: &str) -> Vec<(String, String)> {
    let of_broker = |(id, node): (&crate::protocol::ids::BrokerId, &super::seen::Node)| {
        let silence = survey.silent.get(id)?;
        Some((format!("{}:{}", node.host, node.port), silence.reason.clone()))
    };
    let mut all: Vec<(String, String)> = survey.seen.nodes.iter().filter_map(of_broker).collect();
    if let Some(reason) = survey.nobody.as_ref().filter(|_| all.is_empty()) {
        all.push((servers.to_owned(), reason.clone()));
    }
    all
}
