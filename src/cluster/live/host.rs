//! The shared state of all brokers of a live cluster: the clock, the links, the history, and
//! counters.
//!
//! Invariants: a message reaches the mailbox of a running broker, or is lost. The sender is
//! notified if the receiver's process has ended, as with TCP. Without faults a message costs one
//! lock, of the receiver's mailbox.
//!
//! The types are recursive: the host has the mailboxes, a request in a mailbox has its connection,
//! and the link of a connection reads the host's clock and faults.
//!
//! Not here: starting and ending brokers (`supervisor.rs`).

use crate::busy_brokers::{BusyBrokerTracker, BusyReport};
use crate::client_reports::ClientReportQueue;
use crate::clock::LiveClock;
use crate::fd_limit::{self, ClusterConnectionLimit};
use crate::history::{HostHistoryEvent, LiveClusterEventHistory};
use crate::interceptor::RequestInterceptor;
use crate::jwks::JwksCache;
use crate::live_observer::LiveObserver;
use crate::mailbox::{BrokerMailbox, BrokerMailboxItem};
use crate::shared_ack_audit::SharedAckAudit;
use crate::slow_elections::{self, SlowElectionDetector, TimedVote};
use crate::startup_gate::StartupGate;
use crate::wire_capture::{WireRecorder, peer_message_key};
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::injectable::ChosenError;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_command::client_faults::ClientRequestCounts;
use kafkarium_engine::broker::Broker;
use kafkarium_engine::injection::InjectedError;
use kafkarium_engine::io::RequestToken;
use kafkarium_faults::{ActiveFault, FaultSet, Link, LinkDeliveryDecision, LinkFaultTable};
use kafkarium_observer::client_errors::ClientErrorLog;
use kafkarium_observer::messages::InFlightMessageKey;
use kafkarium_observer::observation::{HostDelays, Observer};
use kafkarium_observer::subscriptions::GroupSubscriptions;
use kafkarium_protocol::codec::{Request, RequestHeader};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::{CausalEventId, PeerMessage};
use parking_lot::{Mutex, MutexGuard, RwLock};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// A link that delays a message by less than this does not explain why it is slow.
const LINK_DELAY_MIN: Duration = Duration::from_millis(50);

/// The state that all brokers of a live cluster share: the clock, the links, the event history and
/// counters.
pub(crate) struct LiveHostState {
    /// Time.
    pub clock: LiveClock,
    /// What has happened.
    pub history: LiveClusterEventHistory,
    live_observer: Mutex<LiveObserver>,
    faults: Mutex<LiveFaults>,
    client_errors: Mutex<ClientErrorLog>,
    subscriptions: Mutex<GroupSubscriptions>,
    /// Whether a link may have a fault: only then are links checked.
    has_faults: AtomicBool,
    /// Whether the faults have changed since the observer got them.
    has_unobserved_faults: AtomicBool,
    peers: RwLock<PeerMailboxes>,
    next_id: AtomicU64,
    /// How many connections may be open.
    pub connection_limit: ClusterConnectionLimit,
    /// The keys of the identity provider.
    pub jwks: Arc<JwksCache>,
    /// Records messages while they are in view.
    pub wire: WireRecorder,
    /// What was acknowledged to producers.
    pub ack_audit: SharedAckAudit,
    /// What brokers have counted of their clients.
    pub client_reports: ClientReportQueue,
    /// A client has changed settings or added partitions, which the observer finds only in the
    /// metadata.
    pub has_unobserved_change: AtomicBool,
    /// Locked before the mailboxes and the clock.
    busy_brokers: Mutex<BusyBrokerTracker>,
    pub interceptor: OnceLock<Arc<dyn RequestInterceptor>>,
    request_counts: Mutex<ClientRequestCounts>,
    /// Bytes that all brokers have read from their files.
    pub cold_read_bytes: Arc<AtomicU64>,
    /// Holds the clients of other programs during the initialization.
    pub startup_gate: StartupGate,
    slow_elections: Mutex<SlowElectionDetector>,
    /// The delays of links and disks. The clock has those of the machine.
    delays: Mutex<HostDelays>,
    /// The cluster time at which a broker last changed its state, or a fault began or ended.
    intervention_ms: AtomicU64,
}

/// The active faults, the links that they act on, and the random numbers of both.
struct LiveFaults {
    faults: FaultSet,
    links: LinkFaultTable,
    rng: Prng,
}

/// The brokers that can be reached.
#[derive(Default)]
struct PeerMailboxes {
    running: BTreeMap<BrokerId, Arc<BrokerMailbox>>,
    /// Their machines are off: no operating system there refuses a connection.
    without_power: BTreeSet<BrokerId>,
}

impl LiveHostState {
    /// Emits warnings from another thread, without keeping the host alive.
    pub(crate) fn warning_sink(self: &Arc<Self>) -> impl Fn(String) + Send + use<> {
        let host = Arc::downgrade(self);
        move |text| {
            if let Some(host) = host.upgrade() {
                host.emit(HostHistoryEvent::Warning { text });
            }
        }
    }

    /// A host without brokers.
    pub(crate) fn new(rng: Prng, observer: Observer) -> LiveHostState {
        LiveHostState {
            clock: LiveClock::default(),
            history: LiveClusterEventHistory::default(),
            live_observer: Mutex::new(LiveObserver::new(observer)),
            faults: Mutex::new(LiveFaults {
                faults: FaultSet::default(),
                links: LinkFaultTable::default(),
                rng,
            }),
            client_errors: Mutex::default(),
            subscriptions: Mutex::default(),
            has_faults: AtomicBool::new(false),
            has_unobserved_faults: AtomicBool::new(false),
            peers: RwLock::default(),
            next_id: AtomicU64::new(1),
            connection_limit: ClusterConnectionLimit::new(fd_limit::raise_fd_limit()),
            jwks: Arc::default(),
            wire: WireRecorder::default(),
            ack_audit: SharedAckAudit::default(),
            client_reports: ClientReportQueue::default(),
            has_unobserved_change: AtomicBool::new(false),
            busy_brokers: Mutex::default(),
            interceptor: OnceLock::new(),
            request_counts: Mutex::default(),
            cold_read_bytes: Arc::default(),
            startup_gate: StartupGate::default(),
            slow_elections: Mutex::default(),
            delays: Mutex::default(),
            intervention_ms: AtomicU64::new(0),
        }
    }

    /// Returns a new unique number.
    pub(crate) fn next_unique_id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }

    /// Returns a new request token; the tokens of one connection increase.
    pub(crate) fn next_request_token(&self) -> RequestToken {
        RequestToken(self.next_unique_id())
    }

    /// Reports an event of the host. Returns its id, to be the cause of others.
    pub(crate) fn emit(&self, event: HostHistoryEvent) -> CausalEventId {
        self.emit_with_cause(event, None)
    }

    /// Reports an event of the host, with its cause.
    pub(crate) fn emit_with_cause(
        &self,
        event: HostHistoryEvent,
        cause: Option<CausalEventId>,
    ) -> CausalEventId {
        if event.is_intervention() {
            self.intervention_ms.store(self.clock.now().as_millis(), Ordering::Relaxed);
        }

        // Each new fault is an event, so this does not list the faults.
        let mut observer = self.live_observer.lock();
        // The observer gets the earlier events of brokers first, to keep the order of the history.
        observer.observe_new_events(&self.clock, &self.history, None);
        let id = observer.on_host_event(&event, cause);
        self.history.add_host_event(id, self.clock.now(), cause, event);
        id
    }

    /// Warns if elections keep failing because the disk is slow.
    pub(crate) fn record_vote(&self, vote: TimedVote) {
        let must_warn = self.slow_elections.lock().record(vote);
        if must_warn {
            self.advise(vote.notice(), vote.warning());
        }
    }

    /// Warns if a stall of the machine has caused the election of a controller, or has fenced a
    /// broker.
    pub(crate) fn record_election(&self, config: &ClusterConfig) {
        let since_ms = slow_elections::earliest_cause_ms(self.clock.now().as_millis(), config);
        let intervention_ms = self.intervention_ms.load(Ordering::Relaxed);
        if slow_elections::is_stall_only_cause(since_ms, &self.delays(), intervention_ms)
            && let Some(remedy) = slow_elections::longer_timing(config.quorum_election_timeout_ms)
        {
            self.advise(
                format!("machine stalls: use {remedy}"),
                format!("stalls of this machine cause elections, so start with {remedy}"),
            );
        }
    }

    /// Shows advice in the console's header, and emits its warning unless it is shown already.
    pub(crate) fn advise(&self, notice: String, warning: String) {
        let is_new = self.lock_observer().show_advice(notice);
        if is_new {
            self.emit(HostHistoryEvent::Warning { text: warning });
        }
    }

    /// Lets the clock wait for the brokers that are busy now, and reports those that have been.
    pub(crate) fn review_busy_brokers(&self) {
        let mut tracker = self.busy_brokers.lock();
        let mut busy_since = BTreeMap::new();
        if !self.clock.is_paused() {
            for (id, mailbox) in &self.peers.read().running {
                busy_since.extend(mailbox.busy_since().map(|since| (*id, since)));
            }
        }

        let now = std::time::Instant::now();
        self.clock.set_wait(tracker.review(now, &busy_since));
        let reports = tracker.take_reports(now);
        drop(tracker);

        for (broker, report) in reports {
            let BusyReport { duration, count, .. } = report;
            self.emit(HostHistoryEvent::BrokerBusy { broker, duration, count });
        }
    }

    /// For each running node, the longest time for which it has left its timers since the last
    /// call.
    pub(crate) fn take_longest_steps(&self) -> BTreeMap<BrokerId, Duration> {
        let peers = self.peers.read();
        peers.running.iter().map(|(id, mailbox)| (*id, mailbox.take_longest_step())).collect()
    }

    /// Where delays have come from.
    pub(crate) fn delays(&self) -> HostDelays {
        let machine_ms = self.clock.last_busy_at().map(Instant::as_millis);
        HostDelays { machine_ms, ..self.lock_delays().clone() }
    }

    pub(crate) fn lock_delays(&self) -> MutexGuard<'_, HostDelays> {
        self.delays.lock()
    }

    /// The observer and its state, to read or to update.
    pub(crate) fn lock_observer(&self) -> MutexGuard<'_, LiveObserver> {
        let mut observed = self.live_observer.lock();
        if self.has_unobserved_faults.swap(false, Ordering::AcqRel) {
            observed.observer.set_faults(self.list_faults());
        }
        observed
    }

    /// Gives the observer the faults after a change. It gets a long list only when it is next read,
    /// so that a script which adds many faults does not list all of them for each.
    pub(crate) fn publish_faults(&self) {
        const SHORT_LIST_MAX: usize = 32;

        self.has_unobserved_faults.store(true, Ordering::Release);
        if self.with_faults(|faults| faults.injected().nth(SHORT_LIST_MAX).is_none()) {
            drop(self.lock_observer());
        }
    }

    /// Adds a broker that starts.
    pub(crate) fn add_broker(&self, broker: BrokerId, mailbox: Arc<BrokerMailbox>) {
        let mut peers = self.peers.write();
        peers.without_power.remove(&broker);
        peers.running.insert(broker, mailbox);
    }

    /// Removes a broker that has ended; its messages in flight are lost. If its machine has power,
    /// that resets the connections, so the other brokers notice at once.
    pub(crate) fn remove_broker(
        &self,
        broker: BrokerId,
        has_power: bool,
        cause: Option<CausalEventId>,
    ) {
        let mut peers = self.peers.write();
        if peers.running.remove(&broker).is_none() {
            return;
        }
        if !has_power {
            peers.without_power.insert(broker);
        }
        let others: Vec<Arc<BrokerMailbox>> = peers.running.values().cloned().collect();
        drop(peers);

        self.lock_faults().links.reset_broker_connections(broker);
        for other in others {
            drop(other.take_delayed_from(broker));
            if has_power {
                other.push(BrokerMailboxItem::LinkDown { peer: broker, cause });
            }
        }
    }

    fn mailbox(&self, broker: BrokerId) -> Option<Arc<BrokerMailbox>> {
        self.peers.read().running.get(&broker).cloned()
    }

    fn lock_faults(&self) -> MutexGuard<'_, LiveFaults> {
        self.faults.lock()
    }

    /// A broker sends a message to another.
    pub(crate) fn send_to_peer(&self, from: BrokerId, to: BrokerId, message: PeerMessage) {
        let capture_key = self.wire.is_enabled().then(|| {
            self.wire.record_peer_sent(self.clock.now(), from, to, &message);
            peer_message_key(from, to, &message)
        });

        let Some(mailbox) = self.mailbox(to) else {
            self.record_lost_message(capture_key, from, "no listener");
            self.refuse_peer_connection(from, to);
            return;
        };
        if !self.has_faults.load(Ordering::Acquire) {
            mailbox.push_peer_message(from, message, &self.clock);
            return;
        }

        let now = self.clock.now();
        let mut guard = self.lock_faults();
        let LiveFaults { faults, links, rng } = &mut *guard;
        if links.are_all_links_healthy(now) && faults.message_rule_count(now) == 0 {
            // The last fault has ended, so later messages take the path without this lock.
            self.has_faults.store(false, Ordering::Release);
        }

        let decision = if faults.take_peer_drop(from, &message) {
            LinkDeliveryDecision::Lost
        } else {
            links.decide_delivery((from, to), message, now, rng)
        };
        let is_delayed = match &decision {
            LinkDeliveryDecision::Now(_) => false,
            LinkDeliveryDecision::At(at, _) => *at >= now + LINK_DELAY_MIN,
            _ => true,
        };
        if is_delayed {
            self.lock_delays().links.insert((from, to), now.as_millis());
        }

        // Under the lock, so that two messages of a link keep their order.
        match decision {
            LinkDeliveryDecision::Now(message) => {
                mailbox.push_peer_message(from, message, &self.clock)
            }
            LinkDeliveryDecision::At(at, message)
            | LinkDeliveryDecision::Overtaken(at, message) => {
                mailbox.push_delayed(at, BrokerMailboxItem::Peer { from, message })
            }
            LinkDeliveryDecision::Held => {
                if let Some(key) = capture_key {
                    self.wire.record_peer_held(now, from, key);
                }
            }
            LinkDeliveryDecision::Lost => {
                self.record_lost_message(capture_key, from, "lost on the link")
            }
        }
    }

    /// Refuses a connection, because there is no process. The machine does so if it has power and
    /// the links let it.
    fn refuse_peer_connection(&self, from: BrokerId, to: BrokerId) {
        let is_blocked = |link| self.lock_faults().links.faults(link).is_blocked();
        let has_faults = self.has_faults.load(Ordering::Acquire);
        if has_faults && (is_blocked((from, to)) || is_blocked((to, from))) {
            return;
        }

        let peers = self.peers.read();
        if !peers.without_power.contains(&to)
            && let Some(sender) = peers.running.get(&from)
        {
            sender.push(BrokerMailboxItem::LinkDown { peer: to, cause: None });
        }
    }

    /// Shows a message as lost on the Wire screen. `key` is `None` while no messages are captured.
    fn record_lost_message(
        &self,
        key: Option<InFlightMessageKey>,
        from: BrokerId,
        reason: &'static str,
    ) {
        if let Some(key) = key {
            self.wire.record_peer_lost(self.clock.now(), from, key, reason);
        }
    }

    pub(crate) fn running_brokers(&self) -> BTreeSet<BrokerId> {
        self.peers.read().running.keys().copied().collect()
    }

    /// Gives a link its active faults. What it held arrives if it holds no longer, and what a cut
    /// has lost is sent again.
    pub(crate) fn apply_link_faults(&self, link: Link) {
        let (from, to) = link;
        let mut guard = self.lock_faults();
        let faults = guard.faults.link_faults(link);
        let released = guard.links.set_faults(link, faults);
        let mut to_resend = guard.links.take_retransmissions(link, self.clock.now());
        self.has_faults.store(true, Ordering::Release);

        if let Some(mailbox) = self.mailbox(to) {
            if faults.is_cut {
                // Messages in flight do not arrive before the cut ends either.
                let in_flight = mailbox.take_delayed_from(from);
                to_resend.extend(in_flight.into_iter().map(|message| (link, message)));
            }
            for message in released {
                mailbox.push_peer_message(from, message, &self.clock);
            }
        }
        drop(guard);

        for ((from, to), message) in to_resend {
            self.send_to_peer(from, to, message);
        }
    }

    /// Compares messages with the active faults from now on, until none is left.
    pub(crate) fn enable_fault_checks(&self) {
        // Senders clear the flag under this lock.
        let _guard = self.lock_faults();
        self.has_faults.store(true, Ordering::Release);
    }

    pub(crate) fn with_faults<T>(&self, access: impl FnOnce(&mut FaultSet) -> T) -> T {
        access(&mut self.lock_faults().faults)
    }

    /// The active faults, the newest first.
    pub(crate) fn list_faults(&self) -> Vec<ActiveFault> {
        let state = self.lock_faults();
        state.faults.list(&state.links, self.clock.now())
    }

    /// The error that a request gets at a broker, if there is one.
    pub(crate) fn take_injected_error(
        &self,
        broker: &Broker,
        header: &RequestHeader,
        request: &Request,
    ) -> Option<InjectedError> {
        if !self.has_faults.load(Ordering::Acquire) {
            return None;
        }

        let LiveFaults { faults, rng, .. } = &mut *self.lock_faults();
        let applies = |chosen: &ChosenError| {
            InjectedError::from(chosen).applies_to(broker, header.version, request)
        };
        let chosen =
            faults.take_error((broker.config().broker, header), applies, self.clock.now(), rng);
        chosen.as_ref().map(InjectedError::from)
    }

    pub(crate) fn lock_request_counts(&self) -> MutexGuard<'_, ClientRequestCounts> {
        self.request_counts.lock()
    }

    /// Whether a fault drops a client's request to a broker. If so, the fault counts it.
    pub(crate) fn take_request_drop(&self, receiver: BrokerId, api: &str) -> bool {
        self.has_faults.load(Ordering::Acquire)
            && self.lock_faults().faults.take_drop(receiver, false, api)
    }

    /// Whether a fault drops a broker's response to a client. If so, the fault counts it.
    pub(crate) fn take_response_drop(&self, sender: BrokerId, api: &str) -> bool {
        self.has_faults.load(Ordering::Acquire)
            && self.lock_faults().faults.take_drop(sender, true, api)
    }

    /// When a frame of this size between a broker and a client arrives if it is sent now.
    pub(crate) fn client_frame_arrival_time(&self, link: Link, bytes: usize) -> Instant {
        let now = self.clock.now();
        let mut guard = self.lock_faults();
        let LiveFaults { links, rng, .. } = &mut *guard;
        let arrives_at =
            links.reserve_arrival(link, u64::try_from(bytes).unwrap_or(u64::MAX), now, rng);
        self.lock_client_errors().record_transit(link, now, arrives_at);
        arrives_at
    }

    /// The last subscriptions of groups. No other lock is taken while this one is held.
    pub(crate) fn lock_subscriptions(&self) -> MutexGuard<'_, GroupSubscriptions> {
        self.subscriptions.lock()
    }

    /// The errors that clients have received. No other lock is taken while this one is held.
    pub(crate) fn lock_client_errors(&self) -> MutexGuard<'_, ClientErrorLog> {
        self.client_errors.lock()
    }

    /// Messages and bytes that brokers sent each other so far and that were not lost, by sender and
    /// receiver.
    pub(crate) fn link_traffic(&self) -> BTreeMap<Link, (u64, u64)> {
        let peers = self.peers.read();
        let received: Vec<_> =
            peers.running.iter().map(|(to, mailbox)| (*to, mailbox.received_traffic())).collect();
        drop(peers);

        let mut traffic = BTreeMap::new();
        for (to, by_sender) in received {
            for (from, passed) in by_sender {
                traffic.insert((from, to), (passed.messages, passed.bytes));
            }
        }
        traffic
    }

    pub(crate) fn with_link_faults<R>(&self, inspect: impl FnOnce(&LinkFaultTable) -> R) -> R {
        inspect(&self.lock_faults().links)
    }

    /// Lets every broker check the clock again, after time was paused, resumed or changed its
    /// speed.
    pub(crate) fn wake_all(&self) {
        for mailbox in self.peers.read().running.values() {
            mailbox.wake_up();
        }
        self.history.mark_changed();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::config::{ClusterConfig, Timing};
    use kafkarium_faults::{Fault, FaultEdit, LinkFault};
    use kafkarium_observer::observation::ObservedClusterInfo;
    use kafkarium_protocol::peer::{BeginQuorumEpochRequest, PeerMessageBody, PeerRequest};
    use kafkarium_view::HostCapabilities;

    impl LiveHostState {
        /// Without brokers and faults.
        pub(crate) fn for_tests() -> LiveHostState {
            let setup = ObservedClusterInfo {
                name: "local".to_owned(),
                bootstrap_servers: String::new(),
                can: HostCapabilities::default(),
                quit_loses: None,
                cluster: ClusterConfig::for_timing(Timing::Lab, "a cluster", 1),
                brokers: Vec::new(),
            };
            LiveHostState::new(Prng::new(1), Observer::new(setup))
        }
    }

    #[test]
    fn a_dead_broker_causes_link_down_unless_its_machine_is_off_or_cut_off() {
        let one = BrokerId(1);
        let two = BrokerId(2);
        let host = LiveHostState::for_tests();
        let sender = Arc::new(BrokerMailbox::default());
        let receiver = Arc::new(BrokerMailbox::default());
        host.add_broker(one, Arc::clone(&sender));
        let gets_link_down = || {
            let body = BeginQuorumEpochRequest { epoch: 1, leader: one };
            let body = PeerMessageBody::Request(PeerRequest::BeginQuorumEpoch(body));
            host.send_to_peer(one, two, PeerMessage::new(1, body));
            let mut items = Vec::new();
            sender.receive(&mut items, Some(Instant::ZERO), &host.clock);
            matches!(items[..], [BrokerMailboxItem::LinkDown { peer: BrokerId(2), .. }])
        };
        assert!(gets_link_down(), "it was never started");
        let edit = |edit: fn(Fault) -> FaultEdit| {
            host.with_faults(|faults| {
                faults.apply(&[edit(Fault::Link((two, one), LinkFault::Cut))], Instant::ZERO)
            });
            host.apply_link_faults((two, one));
        };
        edit(FaultEdit::Set);
        assert!(!gets_link_down(), "the refusal is lost");
        edit(FaultEdit::Remove);
        host.add_broker(two, receiver);
        assert!(!gets_link_down(), "it lives");
        host.remove_broker(two, false, None);
        assert!(!gets_link_down(), "its machine has no power");
        host.add_broker(two, Arc::default());
        host.remove_broker(two, true, None);
        sender.receive(&mut Vec::new(), Some(Instant::ZERO), &host.clock);
        assert!(gets_link_down(), "killed");
    }
}
