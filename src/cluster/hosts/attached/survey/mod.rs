//! Decides which requests to send to which broker, and when: a state machine like every client, that runs while the cluster is shown.
//!
//! Invariants: only data in view is requested, expensive data rarely, and no request is repeated before its response. The budget always holds. A
//! broker that does not answer gets one small request from time to time, until it answers.
//!
//! Not here: connections and API versions (`admin::dial`), and the meaning of responses (`seen`, `feed`).

mod question;

use super::budget::Budget;
use super::feed::ASKED_AT_ONCE;
use super::requests::{self, ANY_COPY, ByTopic, CONSUMER, EARLIEST, LATEST};
use super::seen::{GroupKind, Seen};
use crate::client::metadata::Metadata;
use crate::client::{Answer, Call, Machine, Target, Turn};
use crate::common::admin::dial::address::Address;
use crate::common::admin::wall_ms;
use crate::common::language::Predicate;
use crate::common::picture::view::Part;
use crate::engine::controller::record::PartitionState;
use crate::protocol::codec::{Request, Response};
use crate::protocol::ids::{BrokerId, PartitionId};
use crate::sorted::{SortedMap, SortedSet, Sorting};
use question::Question;
use std::sync::Arc;

/// After this long without an answer a broker counts as silent, in milliseconds: several times as long as answers take, within these bounds.
const TIMEOUT_MS: (u64, u64) = (1_500, 15_000);
/// ... this many times as long.
const TIMEOUT_FACTOR: u64 = 4;
/// Pause before a broker is asked again that has just failed, and one that is silent, in milliseconds.
const DOUBT_MS: u64 = 100;
/// A broker that gets no other request for this long gets the small one, in milliseconds.
const QUIET_MS: u64 = 4_000;
const SILENT_MS: u64 = 2_000;
/// How often changing data is requested, in milliseconds: more often while something happens.
const RESTLESS_MS: u64 = 1_000;
const CALM_MS: u64 = 2_000;
/// How often moves and sizes are requested while partitions move, in milliseconds.
const MOVING_MS: u64 = 3_000;
/// Pause between requests for the offsets of two groups, if the cluster returns one group at a time, in milliseconds.
const NEXT_MS: u64 = 100;
/// How long an event counts as recent, in milliseconds.
const NEWS_MS: u64 = 30_000;
/// With up to this many partitions, all metadata is requested each time; with more, less often.
const WHOLE_EACH_TIME: u64 = 2_000;
/// Requests to every broker take at most a quarter of the budget, and those for the view a half. The rest is for what comes into view.
const EACH_BROKER_PART: u64 = 4;
const VIEW_PART: u64 = 2;
/// Topics whose leaders coordinate groups and transactions. Services may hide them.
const GROUPS_TOPIC: &str = "__consumer_offsets";
const TRANSACTIONS_TOPIC: &str = "__transaction_state";
/// At most this many groups, transactional ids and topics are described.
const DETAILS_MAX: usize = 100;
/// A part of the driver's error for an API that a broker does not have.
const NOT_SERVED: &str = "does not serve";

/// A statement that a caller waits for, judged by later responses only.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Claim {
    /// Unique among all claims.
    pub(super) number: u64,
    pub(super) says: Predicate,
}

/// The data in view.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Wanted {
    /// Partitions whose offsets are shown.
    pub(super) partitions: Vec<PartitionId>,
    /// The partition in the detail view.
    pub(super) inside: Option<PartitionId>,
    /// Partitions of which only the end is needed, for the lag of groups.
    pub(super) ends: Vec<PartitionId>,
    /// Groups in view, in order; `None`: no groups are.
    pub(super) groups: Option<Vec<Arc<str>>>,
    /// Groups that are not in view, and whose offsets are asked for in turn.
    pub(super) groups_beyond: Vec<Arc<str>>,
    /// Transactions are in view.
    pub(super) transactions: bool,
    /// Topics whose settings are shown.
    pub(super) topics: Vec<String>,
    /// The quorum is in view.
    pub(super) quorum: bool,
    /// Statements that callers wait for: their data is requested again, and as often as changing data.
    pub(super) claims: Vec<Claim>,
}

/// Why a broker does not answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Silence {
    pub(super) reason: String,
    pub(super) since_ms: u64,
    /// When it answered last.
    pub(super) heard_ms: Option<u64>,
}

/// A request under way.
struct Asked {
    at_ms: u64,
    question: Question,
    to: Target,
    groups: Vec<Arc<str>>,
    is_whole: bool,
    /// The first request of its kind since the data came into view.
    is_first: bool,
}

/// See the module.
pub(super) struct Survey {
    pub(super) seen: Seen,
    wanted: Wanted,
    budget: Budget,
    /// When each was asked last.
    asked: SortedMap<Question, u64>,
    under_way: SortedMap<u64, Asked>,
    last_call: u64,
    /// Requests that this cluster does not support.
    lacking: SortedSet<&'static str>,
    /// How many groups of each broker were described so far.
    turns: SortedMap<BrokerId, usize>,
    /// Clusters before 3.0 are asked for the offsets of one group at a time.
    one_group_at_a_time: bool,
    /// Brokers that failed once since they answered last.
    doubtful: SortedSet<BrokerId>,
    /// Brokers that do not answer.
    pub(super) silent: SortedMap<BrokerId, Silence>,
    /// Brokers that answer, and when they did last.
    pub(super) heard: SortedMap<BrokerId, u64>,
    /// Why no broker answers at the configured addresses.
    pub(super) nobody: Option<String>,
    /// How many requests were sent.
    pub(super) sent: u64,
    /// How long answers take at the most, of late, in milliseconds.
    slowest_ms: u64,
    restless_until_ms: u64,
    addresses: Vec<(BrokerId, String, u16)>,
}

impl Survey {
    /// A new survey with a budget of requests per second.
    pub(super) fn new(per_second: u32) -> Survey {
        Survey {
            seen: Seen::default(),
            wanted: Wanted::default(),
            budget: Budget::new(per_second),
            asked: SortedMap::new(),
            under_way: SortedMap::new(),
            last_call: 0,
            lacking: SortedSet::new(),
            turns: SortedMap::new(),
            one_group_at_a_time: false,
            doubtful: SortedSet::new(),
            silent: SortedMap::new(),
            heard: SortedMap::new(),
            nobody: None,
            sent: 0,
            slowest_ms: TIMEOUT_MS.1 / TIMEOUT_FACTOR,
            restless_until_ms: NEWS_MS,
            addresses: Vec::new(),
        }
    }

    /// Sets the data in view. What was not in view before is requested at once.
    pub(super) fn want(&mut self, wanted: Wanted) {
        if self.wanted == wanted {
            return;
        }
        let (before, now) = (&self.wanted, &wanted);
        let mut fresh: Vec<fn(&Question) -> bool> = Vec::new();
        let has_new =
            |now: &[Arc<str>], before: &[Arc<str>]| now.iter().any(|name| before.binary_search(name).is_err());
        if has_new(now.groups.as_deref().unwrap_or(&[]), before.groups.as_deref().unwrap_or(&[])) {
            fresh.push(|question| {
                matches!(question, Question::ClassicGroups(_) | Question::ConsumerGroups(_) | Question::Committed(_))
            });
        }
        if now.groups.is_some() && before.groups.is_none() {
            fresh.push(|question| matches!(question, Question::Groups(_)));
        }
        if now.transactions && !before.transactions {
            fresh.push(|question| matches!(question, Question::Transactions(_) | Question::TransactionDetails(_)));
        }
        let is_new_topic =
            |id: &PartitionId| before.partitions.binary_search_by_key(&id.topic, |known| known.topic).is_err();
        if now.topics != before.topics || now.partitions.iter().any(is_new_topic) {
            fresh.push(|question| matches!(question, Question::TopicSettings));
        }
        if now.inside != before.inside {
            fresh.push(|question| matches!(question, Question::Producers));
        }
        if now.quorum && !before.quorum {
            fresh.push(|question| matches!(question, Question::Quorum));
        }
        if now.partitions.iter().any(|id| before.partitions.binary_search(id).is_err()) {
            fresh
                .push(|question| matches!(question, Question::Watermarks(_) | Question::Ends(_) | Question::Starts(_)));
        }
        // Leaders of partitions that a group reads, and whose end was not requested.
        let new = now.ends.iter().filter(|id| before.ends.binary_search(id).is_err());
        let leaders: SortedSet<BrokerId> = new.filter_map(|id| self.seen.image.partition(*id)?.leader).collect();
        let known = before.claims.iter().map(|claim| claim.number).max();
        let claims: Vec<&Claim> = now.claims.iter().filter(|claim| Some(claim.number) > known).collect();
        let is_fresh = |question: &Question| {
            fresh.iter().any(|is_fresh| is_fresh(question))
                || matches!(question, Question::Watermarks(broker) if leaders.contains(broker))
                || claims.iter().any(|claim| self.decides(*question, &claim.says))
        };
        let fresh: Vec<Question> = self.asked.keys().filter(|question| is_fresh(question)).copied().collect();
        fresh.iter().for_each(|question| _ = self.asked.remove(question));
        // Requests under way were sent before the data came into view.
        self.under_way.values_mut().for_each(|asked| asked.is_first |= fresh.contains(&asked.question));
        self.wanted = wanted;
    }

    /// Whether the response to a question decides a statement. Only the brokers that it concerns are asked.
    fn decides(&self, question: Question, claim: &Predicate) -> bool {
        let hosts = |broker: BrokerId| {
            let named = claim
                .partition()
                .and_then(|named| self.seen.image.topic_by_name(&named.topic)?.partitions.get(&named.partition));
            named.is_none_or(|state| state.replicas.contains(&broker))
        };
        let coordinates = |broker: BrokerId| {
            let coordinator = claim.group().and_then(|name| self.seen.coordinator(name));
            coordinator.is_none_or(|coordinator| coordinator == broker)
        };
        question.decides(claim)
            && match question {
                // With very many partitions, those in view are enough.
                Question::Metadata => claim.partition().is_none() || self.partition_count() <= WHOLE_EACH_TIME,
                // With very many brokers, the metadata shows which are alive.
                Question::Probe(_) => self.seen.nodes.len() <= ASKED_AT_ONCE,
                Question::Watermarks(broker) | Question::Ends(broker) | Question::Starts(broker) => hosts(broker),
                Question::Groups(broker)
                | Question::ClassicGroups(broker)
                | Question::ConsumerGroups(broker)
                | Question::Committed(broker) => coordinates(broker),
                _ => true,
            }
    }

    /// Whether a caller waits for a statement that the response decides.
    fn is_claimed(&self, question: Question) -> bool {
        self.wanted.claims.iter().any(|claim| self.decides(question, &claim.says))
    }

    /// Whether a command may wait for the response to this question.
    fn is_awaited(&self, question: Question) -> bool {
        question.is_awaited() || self.is_claimed(question)
    }

    /// Requests everything at once, within the budget.
    pub(super) fn refresh(&mut self) {
        self.asked.clear();
        self.lacking.clear();
    }

    /// Requests changing data more often for a while, after an event.
    pub(super) fn is_restless(&mut self, now_ms: u64) {
        self.restless_until_ms = now_ms + NEWS_MS;
    }

    /// Whether every request for `wanted` was answered once, except by silent brokers and for rarely requested data, such as sizes.
    pub(super) fn is_settled(&self, wanted: &Wanted) -> bool {
        let is_untold = |question: Question| {
            !self.asked.contains_key(&question)
                && !self.lacking.contains(question.name())
                && self.is_awaited(question)
                && self.ask(question).is_some()
        };
        let is_told = |broker: &BrokerId| !self.one_group_at_a_time || self.untold(*broker).is_none();
        self.wanted == *wanted
            && self.heard.keys().all(is_told)
            && !self.under_way.values().any(|asked| asked.is_first && self.is_awaited(asked.question))
            && !self.agenda(0).into_iter().any(|(_, question)| is_untold(question))
    }

    /// Whether no broker answers at the configured addresses, and no request is under way.
    pub(super) fn is_refused(&self) -> bool {
        self.nobody.is_some() && self.under_way.is_empty()
    }

    /// Whether every broker that may coordinate groups has listed them since they are in view.
    pub(super) fn knows_groups(&self) -> bool {
        let is_told = |broker: &BrokerId| {
            let question = Question::Groups(*broker);
            let is_under_way = || self.under_way.values().any(|asked| asked.question == question);
            !self.may_lead(*broker, GROUPS_TOPIC) || self.asked.contains_key(&question) && !is_under_way()
        };
        let is_refused = self.seen.unseen.contains_key(&Part::Groups);
        self.wanted.groups.is_some() && !is_refused && self.seen.nodes.keys().all(is_told)
    }

    fn partition_count(&self) -> u64 {
        self.seen.image.topics.values().map(|topic| topic.partitions.len() as u64).sum()
    }

    /// How often something is asked of every broker, in milliseconds.
    fn each_broker_ms(&self, least_ms: u64) -> u64 {
        least_ms.max(self.budget.worth_ms(self.seen.nodes.len()) * EACH_BROKER_PART)
    }

    /// Whether partitions move.
    fn is_moving(&self) -> bool {
        self.seen.moves.is_some_and(|moves| moves > 0)
    }

    /// How often the data in view is requested, in milliseconds: more often while something happens, less often if it takes many requests.
    fn look_ms(&self, now_ms: u64) -> u64 {
        let (mut leaders, mut hosts) = (SortedSet::new(), SortedSet::new());
        for state in self.wanted.partitions.iter().filter_map(|id| self.seen.image.partition(*id)) {
            leaders.extend(state.leader);
            hosts.extend(state.replicas.iter().copied());
        }
        leaders.extend(self.wanted.ends.iter().filter_map(|id| self.seen.image.partition(*id)?.leader));
        let look_ms = if now_ms < self.restless_until_ms { RESTLESS_MS } else { CALM_MS };
        look_ms.max(self.budget.worth_ms(leaders.len() + hosts.len()) * VIEW_PART)
    }

    /// How often a question is asked, in milliseconds, if data in view is requested every `look_ms`.
    fn period_ms(&self, question: Question, look_ms: u64) -> u64 {
        let period_ms = self.calm_period_ms(question, look_ms);
        let is_seldom = period_ms > look_ms && question != Question::Metadata;
        if is_seldom && self.is_claimed(question) { self.each_broker_ms(look_ms).min(period_ms) } else { period_ms }
    }

    /// The same while no caller waits for the response.
    fn calm_period_ms(&self, question: Question, look_ms: u64) -> u64 {
        match question {
            // Metadata of very many partitions costs the cluster something.
            Question::Metadata => look_ms * (self.partition_count() / WHOLE_EACH_TIME + 1),
            Question::Probe(broker) if self.doubtful.contains(&broker) => DOUBT_MS,
            Question::Probe(_) => SILENT_MS,
            Question::InView => look_ms,
            // Offsets of very many partitions cost it something too.
            Question::Watermarks(_) => {
                let count = self.wanted.partitions.len().max(self.wanted.ends.len());
                look_ms * (count as u64 / WHOLE_EACH_TIME + 1)
            }
            Question::Ends(_) => look_ms * (self.wanted.partitions.len() as u64 / WHOLE_EACH_TIME + 1),
            Question::Committed(broker) if self.one_group_at_a_time && self.untold(broker).is_some() => NEXT_MS,
            Question::Quorum if self.wanted.quorum => look_ms,
            Question::ClassicGroups(_) | Question::ConsumerGroups(_) | Question::Committed(_) => 2_000,
            Question::TransactionDetails(_) | Question::Producers => 2_000,
            // The user follows the progress of a move.
            Question::Moves if self.is_moving() => MOVING_MS,
            Question::LogDirs(_) if self.is_moving() => self.each_broker_ms(MOVING_MS),
            Question::Groups(_) | Question::Transactions(_) => self.each_broker_ms(5_000),
            Question::Quorum | Question::Eligible | Question::Moves => 5_000,
            Question::LogDirs(_) => self.each_broker_ms(15_000),
            Question::Starts(_) | Question::TopicSettings => 30_000,
            Question::BrokerSettings => 60_000,
        }
    }

    /// Everything there may be to ask, the longest overdue first.
    fn agenda(&self, now_ms: u64) -> Vec<(u64, Question)> {
        let mut questions = vec![
            Question::Metadata,
            Question::InView,
            Question::Quorum,
            Question::TopicSettings,
            Question::BrokerSettings,
            Question::Producers,
            Question::Eligible,
            Question::Moves,
        ];
        let (look_ms, quiet_ms) = (self.look_ms(now_ms), self.each_broker_ms(QUIET_MS));
        for broker in self.seen.nodes.keys().copied() {
            if self.silent.contains_key(&broker) || self.doubtful.contains(&broker) {
                questions.push(Question::Probe(broker));
                continue;
            }
            // A broker that gets no other request is probed.
            let is_quiet = self.heard.get(&broker).is_none_or(|heard_ms| heard_ms + quiet_ms < now_ms);
            if is_quiet || self.is_claimed(Question::Probe(broker)) {
                questions.push(Question::Probe(broker));
            }
            questions.extend([
                Question::Watermarks(broker),
                Question::Ends(broker),
                Question::Starts(broker),
                Question::LogDirs(broker),
                Question::Groups(broker),
                Question::ClassicGroups(broker),
                Question::ConsumerGroups(broker),
                Question::Committed(broker),
                Question::Transactions(broker),
                Question::TransactionDetails(broker),
            ]);
        }
        let is_free = |question: &Question| !self.under_way.values().any(|asked| asked.question == *question);
        let due = |question: Question| {
            (self.asked.get(&question).map_or(0, |at_ms| at_ms + self.period_ms(question, look_ms)), question)
        };
        let mut agenda: Vec<(u64, Question)> = questions.into_iter().filter(is_free).map(due).collect();
        agenda.order();
        agenda
    }

    /// The partitions in view of which a broker has a replica, by topic.
    fn hosted(&self, broker: BrokerId) -> ByTopic<'_> {
        self.by_topic(self.wanted.partitions.iter(), |state| state.replicas.contains(&broker))
    }

    /// The partitions of which a broker is the leader, and whose end is needed.
    fn led(&self, broker: BrokerId) -> ByTopic<'_> {
        let (shown, read) = (&self.wanted.partitions, &self.wanted.ends);
        let only_read = read.iter().filter(|id| shown.binary_search(id).is_err());
        self.by_topic(shown.iter().chain(only_read), |state| state.leader == Some(broker))
    }

    fn by_topic<'a>(
        &self,
        ids: impl Iterator<Item = &'a PartitionId>,
        is_there: impl Fn(&PartitionState) -> bool,
    ) -> ByTopic<'_> {
        let mut found = ByTopic::new();
        for id in ids {
            let Some(topic) = self.seen.image.topics.get(&id.topic) else { continue };
            if topic.partitions.get(&id.partition).is_some_and(&is_there) {
                found.entry(&topic.name).or_default().push(id.partition);
            }
        }
        found
    }

    /// Whether a broker leads a partition of a topic, or the topic is unknown.
    fn may_lead(&self, broker: BrokerId, topic: &str) -> bool {
        let topic = self.seen.image.topic_by_name(topic);
        topic.is_none_or(|topic| topic.partitions.values().any(|state| state.leader == Some(broker)))
    }

    /// Whether a request to a broker without failures is under way: any response shows that it is alive.
    fn will_tell(&self, broker: BrokerId) -> bool {
        let is_asked = self.under_way.values().any(|asked| asked.to == Target::Broker(broker));
        is_asked && !self.doubtful.contains(&broker) && !self.silent.contains_key(&broker)
    }

    /// The groups in view of a kind that a broker coordinates.
    fn groups(&self, broker: BrokerId, is_of: impl Fn(GroupKind) -> bool) -> Vec<Arc<str>> {
        let coordinated = self.seen.groups.get(&broker);
        let wanted =
            self.wanted.groups.iter().flatten().filter(|name| {
                coordinated.and_then(|groups| groups.get(&**name)).is_some_and(|group| is_of(group.kind))
            });
        let mut wanted: Vec<Arc<str>> = wanted.cloned().collect();
        if wanted.len() > DETAILS_MAX {
            // Of more the next ones in turn.
            let from = self.turns.get(&broker).copied().unwrap_or(0) % wanted.len();
            wanted.rotate_left(from);
            wanted.truncate(DETAILS_MAX);
        }
        wanted
    }

    /// The groups whose offsets a broker is asked for next: those in view, then as many others as fit, in turn.
    fn groups_with_offsets(&self, broker: BrokerId) -> Vec<Arc<str>> {
        let mut names = self.groups(broker, |_| true);
        let coordinated = self.seen.groups.get(&broker);
        let is_here = |name: &&Arc<str>| coordinated.is_some_and(|groups| groups.contains_key(&***name));
        let beyond: Vec<&Arc<str>> = self.wanted.groups_beyond.iter().filter(is_here).collect();
        let from = self.turns.get(&broker).copied().unwrap_or(0).checked_rem(beyond.len()).unwrap_or(0);
        let room = DETAILS_MAX.saturating_sub(names.len()).min(beyond.len());
        names.extend(beyond.iter().cycle().skip(from).take(room).map(|name| Arc::clone(name)));
        names
    }

    /// A group in view whose committed offsets are not known yet.
    fn untold(&self, broker: BrokerId) -> Option<Arc<str>> {
        let is_untold = |name: &Arc<str>| self.seen.group(name).is_some_and(|group| group.offsets_ms.is_none());
        self.groups(broker, |_| true).into_iter().find(is_untold)
    }

    /// The receiver of requests that any broker answers: always the same one, to keep one connection.
    fn anybody(&self) -> Target {
        self.next_after(0)
    }

    /// Another broker after each failure: a broker may forward a request to a controller that is gone, and wait.
    fn next_after(&self, failures: usize) -> Target {
        let sure = || self.heard.keys().filter(|broker| !self.doubtful.contains(broker));
        let place = failures.checked_rem(sure().count()).unwrap_or(0);
        sure().nth(place).map_or(Target::Any, |broker| Target::Broker(*broker))
    }

    /// The request for a question now, and its receiver; `None`: there is nothing to ask.
    fn ask(&self, question: Question) -> Option<(Target, Request, Vec<Arc<str>>)> {
        let some = |partitions: ByTopic<'_>, replica, mark| {
            (!partitions.is_empty()).then(|| requests::offsets(partitions, replica, mark))
        };
        let about = |names: Vec<Arc<str>>, request: fn(&[Arc<str>]) -> Request| {
            (!names.is_empty()).then(|| (request(&names), names))
        };
        let looks_at_groups = self.wanted.groups.is_some();
        let alone = |to: Target, request: Request| Some((to, request, Vec::new()));
        match question {
            Question::Metadata => alone(self.anybody(), Metadata::request(None, false)),
            Question::InView => {
                let is_large = self.partition_count() > WHOLE_EACH_TIME;
                let topics = self.topics_in_view();
                let is_due = is_large && !topics.is_empty();
                is_due.then(|| (self.anybody(), Metadata::request(Some(&topics), false), Vec::new()))
            }
            Question::Probe(broker) => alone(Target::Broker(broker), Metadata::request(Some(&[]), false)),
            Question::Watermarks(broker) => alone(Target::Broker(broker), some(self.led(broker), CONSUMER, LATEST)?),
            Question::Ends(broker) => alone(Target::Broker(broker), some(self.hosted(broker), ANY_COPY, LATEST)?),
            Question::Starts(broker) => alone(Target::Broker(broker), some(self.hosted(broker), ANY_COPY, EARLIEST)?),
            Question::Quorum => alone(self.next_after(self.seen.quorum_unanswered()), requests::quorum()),
            Question::Groups(broker) => {
                let has_some = self.seen.groups.get(&broker).is_some_and(|groups| !groups.is_empty());
                let is_due = looks_at_groups && (has_some || self.may_lead(broker, GROUPS_TOPIC));
                is_due.then(|| (Target::Broker(broker), requests::groups(), Vec::new()))
            }
            Question::ClassicGroups(broker) => {
                let (request, names) =
                    about(self.groups(broker, |kind| kind == GroupKind::Classic), requests::classic_groups)?;
                Some((Target::Broker(broker), request, names))
            }
            Question::ConsumerGroups(broker) => {
                let (request, names) =
                    about(self.groups(broker, |kind| kind == GroupKind::Consumer), requests::consumer_groups)?;
                Some((Target::Broker(broker), request, names))
            }
            Question::Committed(broker) => self.ask_for_committed(broker),
            Question::TopicSettings => {
                // One of them is `min.insync.replicas`, which decides whether a partition accepts writes.
                let known = self.wanted.topics.iter().filter(|name| self.seen.image.topic_ids.contains_key(*name));
                let mut topics: Vec<String> = known.cloned().chain(self.topics_in_view()).collect();
                let mut told = SortedSet::new();
                topics.retain(|name| told.insert(name.clone()));
                topics.truncate(DETAILS_MAX);
                (!topics.is_empty()).then(|| (self.anybody(), requests::topic_settings(&topics), Vec::new()))
            }
            Question::BrokerSettings => {
                let broker = *self.heard.keys().next()?;
                alone(Target::Broker(broker), requests::broker_settings(broker))
            }
            Question::LogDirs(broker) => {
                let all = self.partition_count() <= WHOLE_EACH_TIME;
                let partitions = (!all).then(|| self.hosted(broker));
                alone(Target::Broker(broker), requests::log_dirs(partitions))
            }
            Question::Moves => alone(self.anybody(), requests::moves()),
            question => self.ask_in_detail(question),
        }
    }

    /// [`Survey::ask`] for what only one screen shows.
    fn ask_in_detail(&self, question: Question) -> Option<(Target, Request, Vec<Arc<str>>)> {
        match question {
            Question::Transactions(broker) => {
                let has_some = self.seen.transactions.get(&broker).is_some_and(|known| !known.is_empty());
                let is_due = self.wanted.transactions && (has_some || self.may_lead(broker, TRANSACTIONS_TOPIC));
                is_due.then(|| (Target::Broker(broker), requests::transactions(), Vec::new()))
            }
            Question::TransactionDetails(broker) => {
                let known = self.seen.transactions.get(&broker).filter(|_| self.wanted.transactions);
                let open = known.into_iter().flatten().filter(|(_, one)| one.is_open()).map(|(id, _)| Arc::clone(id));
                let open: Vec<Arc<str>> = open.take(DETAILS_MAX).collect();
                let request = (!open.is_empty()).then(|| requests::transactions_in_detail(&open))?;
                Some((Target::Broker(broker), request, Vec::new()))
            }
            Question::Producers => {
                let id = self.wanted.inside?;
                let topic = self.seen.image.topics.get(&id.topic)?;
                let leader = topic.partitions.get(&id.partition)?.leader?;
                let answers = !self.silent.contains_key(&leader);
                answers.then(|| (Target::Broker(leader), requests::producers(&topic.name, id.partition), Vec::new()))
            }
            Question::Eligible => {
                let topics = self.topics_short_of_copies();
                (!topics.is_empty()).then(|| (self.anybody(), requests::eligible(&topics), Vec::new()))
            }
            _ => None,
        }
    }

    fn ask_for_committed(&self, broker: BrokerId) -> Option<(Target, Request, Vec<Arc<str>>)> {
        let names = self.groups_with_offsets(broker);
        let first = names.first()?.clone();
        if !self.one_group_at_a_time {
            return Some((Target::Broker(broker), requests::committed(&names), names));
        }
        // A group without known offsets comes first, then the next in turn.
        let turn = usize::try_from(self.last_call).unwrap_or(0) % names.len();
        let name = self.untold(broker).or(names.get(turn).cloned()).unwrap_or(first);
        Some((Target::Broker(broker), requests::committed_of_one(&name), vec![name]))
    }

    fn topics_in_view(&self) -> Vec<String> {
        let ids: SortedSet<_> = self.wanted.partitions.iter().map(|id| id.topic).collect();
        let names = ids.iter().filter_map(|id| self.seen.image.topics.get(id)).map(|topic| topic.name.clone());
        names.take(DETAILS_MAX).collect()
    }

    fn topics_short_of_copies(&self) -> Vec<String> {
        let is_short = |id: &&PartitionId| {
            let state = self.seen.image.partition(**id);
            state.is_some_and(|state| state.isr.len() < state.replicas.len() || !state.elr.is_empty())
        };
        let ids: SortedSet<_> = self.wanted.partitions.iter().filter(is_short).map(|id| id.topic).collect();
        let names = ids.iter().filter_map(|id| self.seen.image.topics.get(id)).map(|topic| topic.name.clone());
        names.take(DETAILS_MAX).collect()
    }

    /// Takes in a response.
    fn take(&mut self, now_ms: u64, asked: &Asked, response: &Response) {
        match (asked.question, response) {
            (Question::Metadata | Question::InView, Response::Metadata(response)) => {
                self.nobody = None;
                let before = Arc::clone(&self.seen.image);
                self.seen.take_metadata(now_ms, response, asked.is_whole);
                if !Arc::ptr_eq(&before, &self.seen.image) {
                    // Only the list of moves shows whether a replica is missing or being added.
                    self.asked.remove(&Question::Moves);
                }
                let address = |(id, node): (&BrokerId, &super::seen::Node)| (*id, node.host.clone(), node.port);
                self.addresses = self.seen.nodes.iter().map(address).collect();
            }
            (Question::Watermarks(broker), Response::ListOffsets(response)) => {
                self.seen.take_offsets(now_ms, broker, (CONSUMER, LATEST), response);
            }
            (Question::Ends(broker), Response::ListOffsets(response)) => {
                self.seen.take_offsets(now_ms, broker, (ANY_COPY, LATEST), response);
            }
            (Question::Starts(broker), Response::ListOffsets(response)) => {
                self.seen.take_offsets(now_ms, broker, (ANY_COPY, EARLIEST), response);
            }
            (Question::Quorum, Response::DescribeQuorum(response)) => {
                self.seen.take_quorum(now_ms, wall_ms(), response)
            }
            (Question::Groups(broker), Response::ListGroups(response)) => self.seen.take_groups(broker, response),
            (Question::ClassicGroups(broker), Response::DescribeGroups(response)) => {
                self.seen.take_classic_groups(now_ms, broker, response);
            }
            (Question::ConsumerGroups(broker), Response::ConsumerGroupDescribe(response)) => {
                self.seen.take_consumer_groups(now_ms, broker, response);
            }
            (Question::Committed(broker), Response::OffsetFetch(response)) => {
                self.seen.take_committed(now_ms, broker, &asked.groups, response);
            }
            (Question::TopicSettings | Question::BrokerSettings, Response::DescribeConfigs(response)) => {
                self.seen.take_settings(response);
            }
            (Question::LogDirs(broker), Response::DescribeLogDirs(response)) => {
                self.seen.take_log_dirs(broker, response, asked.is_whole);
            }
            (Question::Transactions(broker), Response::ListTransactions(response)) => {
                self.seen.take_transactions(broker, response);
            }
            (Question::TransactionDetails(broker), Response::DescribeTransactions(response)) => {
                self.seen.take_transactions_in_detail(broker, response);
            }
            (Question::Producers, Response::DescribeProducers(response)) => self.seen.take_producers(response),
            (Question::Eligible, Response::DescribeTopicPartitions(response)) => self.seen.take_eligible(response),
            (Question::Moves, Response::ListPartitionReassignments(response)) => self.seen.take_moves(response),
            _ => {}
        }
    }

    /// The cluster does not have what a question needs.
    fn lacks(&mut self, question: Question, reason: String) {
        self.lacking.insert(question.name());
        if let Some(part) = question.part() {
            self.seen.refuse(part, reason, "");
        }
    }

    fn timeout_ms(&self) -> u64 {
        (self.slowest_ms * TIMEOUT_FACTOR).clamp(TIMEOUT_MS.0, TIMEOUT_MS.1)
    }

    fn failed(&mut self, now_ms: u64, asked: &Asked, reason: String) {
        if reason.contains(NOT_SERVED) {
            // An answer all the same.
            return self.lacks(asked.question, reason);
        }
        if let Question::Committed(_) = asked.question
            && !self.one_group_at_a_time
            && reason.contains("version")
        {
            self.one_group_at_a_time = true;
            return;
        }
        if now_ms >= asked.at_ms + self.timeout_ms() {
            // Either the broker is gone, or the connection has become slower.
            self.slowest_ms = self.slowest_ms.saturating_mul(2).min(TIMEOUT_MS.1);
            if asked.question == Question::Quorum {
                self.seen.quorum_is_unanswered();
            }
        }
        let reason = plain(&reason);
        match asked.to {
            Target::Broker(broker) | Target::Coordinator(broker) => {
                if let Some(silence) = self.silent.get_mut(&broker) {
                    silence.reason = reason;
                    return;
                }
                self.is_restless(now_ms);
                if self.doubtful.insert(broker) {
                    return;
                }
                if matches!(asked.question, Question::Probe(_)) {
                    self.doubtful.remove(&broker);
                    let heard_ms = self.heard.remove(&broker);
                    self.silent.insert(broker, Silence { reason, since_ms: now_ms, heard_ms });
                    // The new leaders are needed at once.
                    self.asked.retain(|question, _| {
                        !matches!(question, Question::Metadata | Question::Quorum | Question::InView)
                    });
                }
            }
            Target::Any => self.nobody = Some(reason),
        }
    }
}

/// A failure without the address before it and the system's number for it: `connection refused`.
fn plain(reason: &str) -> String {
    let is_address = |text: &str| text.contains(':') && text.parse::<Address>().is_ok();
    let after_address = reason.split_once(": ").filter(|(address, _)| is_address(address)).map(|(_, words)| words);
    let words = after_address.unwrap_or(reason);
    let words = words.split(" (os error").next().unwrap_or(words);
    let mut letters = words.chars();
    match (letters.next(), letters.clone().next()) {
        // No abbreviation.
        (Some(first), Some(second)) if second.is_lowercase() => first.to_lowercase().chain(letters).collect(),
        _ => words.to_owned(),
    }
}

impl Machine for Survey {
    fn turn(&mut self, now_ms: u64) -> Turn {
        let mut turn = Turn { addresses: std::mem::take(&mut self.addresses), ..Turn::default() };
        for (due_ms, question) in self.agenda(now_ms) {
            if due_ms > now_ms {
                turn.wake(due_ms);
                break;
            }
            if self.lacking.contains(question.name()) {
                continue;
            }
            if matches!(question, Question::Probe(broker) if self.will_tell(broker)) {
                continue;
            }
            let Some((to, request, groups)) = self.ask(question) else { continue };
            if !self.budget.take(now_ms) {
                turn.wake(self.budget.next_ms().max(now_ms + 1));
                break;
            }
            self.last_call += 1;
            self.sent += 1;
            let is_first = self.asked.insert(question, now_ms).is_none();
            if let Question::Committed(broker) = question {
                let is_shown = |name: &&Arc<str>| self.wanted.groups.iter().flatten().any(|shown| shown == *name);
                let shown = groups.iter().filter(is_shown).count();
                // The turn is of those beyond the view, where there are any.
                *self.turns.entry(broker).or_default() +=
                    if shown < groups.len() { groups.len() - shown } else { shown };
            }
            let is_whole = match &request {
                Request::Metadata(request) => request.topics.is_none(),
                Request::DescribeLogDirs(request) => request.topics.is_none(),
                _ => false,
            };
            let timeout_ms = self.timeout_ms();
            turn.calls.push(Call { id: self.last_call, to, request, timeout_ms, expects_answer: true });
            self.under_way.insert(self.last_call, Asked { at_ms: now_ms, question, to, groups, is_whole, is_first });
        }
        turn
    }

    fn answer(&mut self, now_ms: u64, call: u64, answer: Answer) {
        let Some(asked) = self.under_way.remove(&call) else { return };
        match answer {
            Answer::Response(response) => {
                // A slow response counts less with time.
                self.slowest_ms = now_ms.saturating_sub(asked.at_ms).max(self.slowest_ms * 15 / 16);
                if let Target::Broker(broker) = asked.to {
                    self.doubtful.remove(&broker);
                    let is_new = self.heard.insert(broker, now_ms).is_none();
                    let was_silent = self.silent.remove(&broker).is_some();
                    if is_new || was_silent {
                        // Any response shows that the broker is alive, even a refusal.
                        self.seen.news.insert(broker);
                    }
                    if was_silent {
                        self.is_restless(now_ms);
                    }
                }
                self.take(now_ms, &asked, &response);
            }
            Answer::Failed(reason) => self.failed(now_ms, &asked, reason),
        }
    }
}
