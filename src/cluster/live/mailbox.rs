//! A broker's mailbox: a queue of all its inputs, which its thread empties in batches.
//!
//! Invariants: snapshots and stops use a channel of their own, which is checked between steps, also
//! while the cluster is paused. Heartbeats and completed writes overtake other inputs, so a busy
//! broker is not fenced, and does not fence others. Messages that a faulty link delays arrive in
//! the order of their times. The thread is woken only if it sleeps. `connection.rs` limits the
//! requests of clients, and the protocol limits the messages between brokers.
//!
//! It also knows since when the thread has been working without a check of its timers.
//!
//! Not here: the processing of inputs.

use crate::clock::LiveClock;
use crate::connection::ClientConnection;
use kafkarium_base::time::Instant;
use kafkarium_engine::access::SecuredConnectionInfo;
use kafkarium_engine::broker::Broker;
use kafkarium_engine::injection::InjectedError;
use kafkarium_engine::io::RequestToken;
use kafkarium_engine::observe::{BrokerSnapshot, BrokerSnapshotScope};
use kafkarium_faults::estimated_size;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{Request, RequestHeader};
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use kafkarium_protocol::peer::{
    CausalEventId, PeerMessage, PeerMessageBody, PeerRequest, PeerResponse,
};
use kafkarium_storage::{BrokerStore, StorageThreadEvent};
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant as RealInstant};

/// An input of a broker.
pub(crate) enum BrokerMailboxItem {
    /// A client's request.
    Request {
        /// The connection for the response.
        connection: Arc<ClientConnection>,
        token: RequestToken,
        header: RequestHeader,
        request: Request,
    },
    /// A client has connected to a listener that announces its clients.
    ConnectionOpened { connection: ConnectionId, info: Arc<SecuredConnectionInfo> },
    /// A client is gone.
    ConnectionClosed(Arc<ClientConnection>),
    /// A message of another broker.
    Peer { from: BrokerId, message: PeerMessage },
    /// A peer's process has ended.
    LinkDown {
        peer: BrokerId,
        /// The event that reported it.
        cause: Option<CausalEventId>,
    },
    /// Offer the held requests to the interceptor again.
    RetryHeldRequests,
    /// Requests of an API fail from now on.
    InjectionStarted { api: ApiKey, error: InjectedError },
    /// Start a rebalance without the evicted members, and report that it is done.
    Rebalance { group: String, evicted: Vec<Arc<str>>, done: std::sync::mpsc::Sender<()> },
    /// A message of the store.
    Store(StorageThreadEvent),
    /// Stop in an orderly way.
    ControlledShutdown {
        /// The event that asked for it.
        cause: Option<CausalEventId>,
    },
}

/// Inputs that bypass the queue.
pub(crate) enum PriorityMailboxMessage {
    /// Send the broker's state.
    Snapshot {
        scope: BrokerSnapshotScope,
        /// The receiver, which may be gone.
        reply: Sender<BrokerSnapshot>,
    },
    /// Run a function on the broker and its store. The broker waits until it returns.
    Inspect(InspectBrokerFn),
    /// End now.
    Exit(BrokerTerminationRequest),
}

/// A function that runs on a broker's thread to read the broker and its store.
pub(crate) type InspectBrokerFn = Box<dyn FnOnce(&Broker, &BrokerStore) + Send>;

/// How the host ends a broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BrokerTerminationRequest {
    /// As `kill -9`.
    Kill,
    /// As the loss of its machine's power.
    PowerLoss,
    /// With everything flushed and marked as clean, but without asking the controller.
    Close,
}

/// An input that a faulty link delays, ordered by the time of its arrival.
struct DelayedMailboxItem {
    at: Instant,
    /// Keeps the order of messages of one moment.
    number: u64,
    item: BrokerMailboxItem,
}

impl PartialEq for DelayedMailboxItem {
    fn eq(&self, other: &DelayedMailboxItem) -> bool {
        (self.at, self.number) == (other.at, other.number)
    }
}

impl Eq for DelayedMailboxItem {}

impl PartialOrd for DelayedMailboxItem {
    fn partial_cmp(&self, other: &DelayedMailboxItem) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for DelayedMailboxItem {
    fn cmp(&self, other: &DelayedMailboxItem) -> std::cmp::Ordering {
        (self.at, self.number).cmp(&(other.at, other.number))
    }
}

/// Whether an input is processed before others: messages of the quorum, heartbeats, and completed
/// writes. Links may reorder messages, so no broker depends on their order.
fn is_urgent(item: &BrokerMailboxItem) -> bool {
    let message = match item {
        BrokerMailboxItem::Store(StorageThreadEvent::Persisted { .. }) => return true,
        BrokerMailboxItem::Peer { message, .. } => message,
        _ => return false,
    };

    matches!(
        message.body,
        PeerMessageBody::Request(
            PeerRequest::Vote(_)
                | PeerRequest::BeginQuorumEpoch(_)
                | PeerRequest::EndQuorumEpoch(_)
                | PeerRequest::QuorumFetch(_)
                | PeerRequest::FetchSnapshot(_)
                | PeerRequest::BrokerHeartbeat(_)
        ) | PeerMessageBody::Response(
            PeerResponse::Vote(_)
                | PeerResponse::BeginQuorumEpoch(_)
                | PeerResponse::EndQuorumEpoch(_)
                | PeerResponse::QuorumFetch(_)
                | PeerResponse::FetchSnapshot(_)
                | PeerResponse::BrokerHeartbeat(_)
        )
    )
}

/// What a broker has received from one peer.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct PeerTraffic {
    pub messages: u64,
    /// An estimate, because messages between brokers are not encoded.
    pub bytes: u64,
}

#[derive(Default)]
struct BrokerInputQueueState {
    items: Vec<BrokerMailboxItem>,
    urgent: Vec<BrokerMailboxItem>,
    delayed: BinaryHeap<Reverse<DelayedMailboxItem>>,
    /// The number of the last delayed input.
    last_number: u64,
    received: BTreeMap<BrokerId, PeerTraffic>,
    controls: Vec<PriorityMailboxMessage>,
    /// Whether the broker's thread waits on the condition variable, and has not been notified yet.
    is_asleep: bool,
    is_suspended: bool,
    /// When the thread last woke up or checked its timers; `None` while it starts or sleeps.
    busy_since: Option<RealInstant>,
    /// The longest time between two checks, since [`BrokerMailbox::take_longest_step`].
    longest_step: Duration,
    /// Its broker has ended: nothing is kept any more.
    is_closed: bool,
}

impl BrokerInputQueueState {
    fn record_received(&mut self, from: BrokerId, message: &PeerMessage) {
        let received = self.received.entry(from).or_default();
        received.messages += 1;
        received.bytes += estimated_size(message);
    }

    /// Moves the delayed inputs that are due to the queue.
    fn release_delayed(&mut self, now: Instant) {
        while self.delayed.peek().is_some_and(|Reverse(delayed)| delayed.at <= now) {
            if let Some(Reverse(delayed)) = self.delayed.pop() {
                self.items.push(delayed.item);
            }
        }
    }
}

/// A broker's mailbox.
#[derive(Default)]
pub(crate) struct BrokerMailbox {
    inner: Mutex<BrokerInputQueueState>,
    wake: Condvar,
    /// Whether there are control messages. With this flag and the next, the check between two steps
    /// needs no lock.
    has_control: AtomicBool,
    has_urgent: AtomicBool,
}

impl BrokerMailbox {
    /// Releases the lock, and wakes the broker's thread if it sleeps.
    fn notify(&self, mut inner: MutexGuard<'_, BrokerInputQueueState>) {
        if std::mem::take(&mut inner.is_asleep) {
            drop(inner);
            self.wake.notify_one();
        }
    }

    /// Adds an input.
    pub(crate) fn push(&self, item: BrokerMailboxItem) {
        let mut inner = self.inner.lock();
        if !inner.is_closed {
            self.enqueue(&mut inner, item);
            self.notify(inner);
        }
    }

    fn enqueue(&self, inner: &mut BrokerInputQueueState, item: BrokerMailboxItem) {
        if is_urgent(&item) {
            inner.urgent.push(item);
            self.has_urgent.store(true, Ordering::Release);
        } else {
            inner.items.push(item);
        }
    }

    /// Moves inputs out of `items` into the queue, after delayed ones that are due.
    pub(crate) fn push_all(&self, items: &mut Vec<BrokerMailboxItem>, clock: &LiveClock) {
        let mut inner = self.inner.lock();
        if inner.is_closed {
            items.clear();
        } else if !items.is_empty() {
            if !inner.delayed.is_empty() {
                inner.release_delayed(clock.now());
            }
            inner.items.append(items);
            self.notify(inner);
        }
    }

    /// Adds a peer's message, after delayed inputs that are due.
    pub(crate) fn push_peer_message(
        &self,
        from: BrokerId,
        message: PeerMessage,
        clock: &LiveClock,
    ) {
        let mut inner = self.inner.lock();
        if inner.is_closed {
            return;
        }

        if !inner.delayed.is_empty() {
            inner.release_delayed(clock.now());
        }
        inner.record_received(from, &message);
        self.enqueue(&mut inner, BrokerMailboxItem::Peer { from, message });
        self.notify(inner);
    }

    /// Messages and bytes that came from each peer so far.
    pub(crate) fn received_traffic(&self) -> BTreeMap<BrokerId, PeerTraffic> {
        self.inner.lock().received.clone()
    }

    /// Adds a message that arrives at a given time.
    pub(crate) fn push_delayed(&self, at: Instant, item: BrokerMailboxItem) {
        let mut inner = self.inner.lock();
        if !inner.is_closed {
            inner.last_number += 1;
            let number = inner.last_number;
            if let BrokerMailboxItem::Peer { from, message } = &item {
                inner.record_received(*from, message);
            }
            inner.delayed.push(Reverse(DelayedMailboxItem { at, number, item }));
            self.notify(inner);
        }
    }

    /// Sends a control to the thread at once. False if the thread has ended.
    pub(crate) fn send_control(&self, control: PriorityMailboxMessage) -> bool {
        let mut inner = self.inner.lock();
        if inner.is_closed {
            return false;
        }
        inner.controls.push(control);
        self.has_control.store(true, Ordering::Release);
        self.notify(inner);
        true
    }

    /// Suspends or resumes the broker: while it is suspended it processes only controls.
    pub(crate) fn set_suspended(&self, is_suspended: bool) {
        let mut inner = self.inner.lock();
        inner.is_suspended = is_suspended;
        self.notify(inner);
    }

    /// Lets the thread check the clock again, after time was paused, resumed or changed its speed.
    pub(crate) fn wake_up(&self) {
        let inner = self.inner.lock();
        self.notify(inner);
    }

    /// Removes the messages of a peer that are still in flight, and returns them in the order of
    /// their arrival.
    pub(crate) fn take_delayed_from(&self, peer: BrokerId) -> Vec<PeerMessage> {
        let mut inner = self.inner.lock();
        let mut taken = Vec::new();
        // The heap is ordered by `Reverse`, so its sorted form begins with the latest arrival.
        for Reverse(delayed) in
            std::mem::take(&mut inner.delayed).into_sorted_vec().into_iter().rev()
        {
            match delayed.item {
                BrokerMailboxItem::Peer { from, message } if from == peer => taken.push(message),
                _ => inner.delayed.push(Reverse(delayed)),
            }
        }
        taken
    }

    /// Returns new controls without waiting, between two steps.
    pub(crate) fn take_control_messages(&self) -> Vec<PriorityMailboxMessage> {
        if !self.has_control.load(Ordering::Acquire) {
            return Vec::new();
        }
        let mut inner = self.inner.lock();
        self.has_control.store(false, Ordering::Release);
        std::mem::take(&mut inner.controls)
    }

    /// Returns urgent inputs without waiting, between two steps.
    pub(crate) fn take_urgent(&self) -> Vec<BrokerMailboxItem> {
        if !self.has_urgent.load(Ordering::Acquire) {
            return Vec::new();
        }
        let mut inner = self.inner.lock();
        if inner.is_suspended {
            return Vec::new();
        }
        self.has_urgent.store(false, Ordering::Release);
        std::mem::take(&mut inner.urgent)
    }

    /// Whether something has arrived since the last [`BrokerMailbox::receive`].
    pub(crate) fn has_items(&self) -> bool {
        let inner = self.inner.lock();
        !inner.items.is_empty() || !inner.urgent.is_empty()
    }

    /// Notes that the thread has returned to its timers. Returns for how long it had left them.
    pub(crate) fn mark_timers_checked(&self, now: RealInstant) -> Duration {
        let mut inner = self.inner.lock();
        let elapsed = now.saturating_duration_since(inner.busy_since.replace(now).unwrap_or(now));
        inner.longest_step = inner.longest_step.max(elapsed);
        elapsed
    }

    /// Since when the thread has been working without a check of its timers. `None` if it sleeps,
    /// or if its broker is starting or suspended.
    pub(crate) fn busy_since(&self) -> Option<RealInstant> {
        let inner = self.inner.lock();
        if inner.is_suspended { None } else { inner.busy_since }
    }

    /// The longest time for which the thread has left its timers since the last call.
    pub(crate) fn take_longest_step(&self) -> Duration {
        std::mem::take(&mut self.inner.lock().longest_step)
    }

    /// Waits for inputs, and moves them into `items`, which has to be empty. Returns without any
    /// when `wake_at` has come, or there is a control message.
    pub(crate) fn receive(
        &self,
        items: &mut Vec<BrokerMailboxItem>,
        wake_at: Option<Instant>,
        clock: &LiveClock,
    ) {
        let mut inner = self.inner.lock();
        loop {
            // While the broker is suspended or time is paused, inputs stay in the queue and no
            // timer expires.
            let mut deadline = None;
            if !inner.is_suspended && !clock.is_paused() {
                let now = clock.now();
                inner.release_delayed(now);
                if !inner.urgent.is_empty() {
                    self.has_urgent.store(false, Ordering::Release);
                    items.append(&mut inner.urgent);
                    items.append(&mut inner.items);
                    return;
                }
                if !inner.items.is_empty() {
                    // The two vectors keep their capacity, so a batch needs no allocation.
                    std::mem::swap(items, &mut inner.items);
                    return;
                }

                if wake_at.is_some_and(|at| at <= now) {
                    return;
                }
                let next_arrival = inner.delayed.peek().map(|Reverse(delayed)| delayed.at);
                let earliest = wake_at.into_iter().chain(next_arrival).min();
                deadline = earliest.and_then(|at| clock.real_deadline(at));
            }

            // Not before the inputs, or a series of controls would keep heartbeats waiting.
            if !inner.controls.is_empty() {
                return;
            }

            inner.is_asleep = true;
            inner.busy_since = None;
            match deadline {
                None => self.wake.wait(&mut inner),
                Some(at) => {
                    self.wake.wait_until(&mut inner, at);
                }
            }
            inner.is_asleep = false;
            inner.busy_since = Some(RealInstant::now());
        }
    }

    /// Drops everything: the broker has ended.
    pub(crate) fn close(&self) {
        let mut inner = self.inner.lock();
        *inner = BrokerInputQueueState { is_closed: true, ..BrokerInputQueueState::default() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::peer::{AllocateProducerIdsRequest, BeginQuorumEpochRequest};
    use std::time::Duration;

    fn message(n: u64) -> PeerMessage {
        let body = AllocateProducerIdsRequest { broker: BrokerId(2), broker_epoch: 1 };
        PeerMessage::new(n, PeerMessageBody::Request(PeerRequest::AllocateProducerIds(body)))
    }

    fn peer(n: u64) -> BrokerMailboxItem {
        BrokerMailboxItem::Peer { from: BrokerId(2), message: message(n) }
    }

    fn taken(mailbox: &BrokerMailbox, clock: &LiveClock) -> Vec<u64> {
        let mut items = Vec::new();
        mailbox.receive(&mut items, None, clock);
        let number = |item: &BrokerMailboxItem| match item {
            BrokerMailboxItem::Peer { message, .. } => message.correlation_id,
            _ => panic!("a message"),
        };
        items.iter().map(number).collect()
    }

    #[test]
    fn delayed_messages_that_are_due_come_first() {
        let mailbox = BrokerMailbox::default();
        let clock = LiveClock::default();
        let soon = clock.now();
        mailbox.push_delayed(soon, peer(1));
        mailbox.push_delayed(soon, peer(2));
        mailbox.push_peer_message(BrokerId(2), message(3), &clock);
        assert_eq!(taken(&mailbox, &clock), [1, 2, 3]);
        mailbox.push_delayed(clock.now() + Duration::from_millis(5), peer(4));
        assert_eq!(taken(&mailbox, &clock), [4], "waits for it");
    }

    #[test]
    fn urgent_messages_overtake_the_rest() {
        let mailbox = BrokerMailbox::default();
        let clock = LiveClock::default();
        let body = BeginQuorumEpochRequest { epoch: 1, leader: BrokerId(1) };
        let urgent = |n| PeerMessage {
            body: PeerMessageBody::Request(PeerRequest::BeginQuorumEpoch(body.clone())),
            ..message(n)
        };
        mailbox.push_peer_message(BrokerId(2), message(1), &clock);
        mailbox.push_peer_message(BrokerId(2), urgent(2), &clock);
        assert_eq!(taken(&mailbox, &clock), [2, 1]);
        mailbox.push_peer_message(BrokerId(2), message(3), &clock);
        assert!(mailbox.take_urgent().is_empty());
        mailbox.push_peer_message(BrokerId(2), urgent(4), &clock);
        assert_eq!(mailbox.take_urgent().len(), 1, "between two steps");
        assert_eq!(taken(&mailbox, &clock), [3]);
    }

    #[test]
    fn a_suspended_mailbox_delivers_only_controls() {
        let mailbox = BrokerMailbox::default();
        let clock = LiveClock::default();
        mailbox.set_suspended(true);
        mailbox.push_peer_message(BrokerId(2), message(1), &clock);
        assert!(mailbox.send_control(PriorityMailboxMessage::Exit(BrokerTerminationRequest::Kill)));
        let mut items = Vec::new();
        mailbox.receive(&mut items, Some(Instant::ZERO), &clock);
        assert!(items.is_empty());
        assert_eq!(mailbox.take_control_messages().len(), 1);
        mailbox.set_suspended(false);
        assert_eq!(taken(&mailbox, &clock), [1]);
        mailbox.close();
        assert!(
            !mailbox.send_control(PriorityMailboxMessage::Exit(BrokerTerminationRequest::Kill))
        );
    }
}
