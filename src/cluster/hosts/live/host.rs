//! The shared state of all brokers of a live cluster: the clock, the links, the history, and counters.
//!
//! Invariants: a message reaches the mailbox of a running broker, or is lost. The sender is notified if the receiver's
//! process has ended, as with TCP. Without faults a message costs one lock, of the receiver's mailbox.
//!
//! Not here: starting and ending brokers (`supervisor.rs`).

use crate::cluster::hosts::live::clock::LiveClock;
use crate::cluster::hosts::live::files::{self, ConnectionLimit};
use crate::cluster::hosts::live::history::{History, HostFact};
use crate::cluster::hosts::live::jwks::Jwks;
use crate::cluster::hosts::live::mailbox::{Item, Mailbox};
use crate::cluster::hosts::live::messages::{Recorder, peer_key};
use crate::cluster::hosts::live::receipts::Receipts;
use crate::cluster::hosts::live::watch::Watch;
use crate::common::link::{Drops, Fate, Link, LinkFaults, Links};
use crate::common::picture::messages::Key;
use crate::common::picture::observation::Observer;
use crate::engine::io::RequestToken;
use crate::engine::prng::Prng;
use crate::engine::time::Instant;
use crate::protocol::ids::BrokerId;
use crate::protocol::peer::{EventId, PeerMessage};
use crate::sorted::{SortedMap, SortedSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};

/// See the module.
pub struct BrokerHost {
    /// Time.
    pub clock: LiveClock,
    /// What has happened.
    pub history: History,
    watch: Mutex<Watch>,
    links: Mutex<(Links, Prng)>,
    /// Whether a link may have a fault: only then are links checked.
    has_faults: AtomicBool,
    peers: RwLock<Peers>,
    numbers: AtomicU64,
    /// How many connections may be open.
    pub connection_limit: ConnectionLimit,
    /// The keys of the identity provider.
    pub jwks: Jwks,
    /// Records messages while they are in view.
    pub wire: Recorder,
    /// What was acknowledged to producers, while receipts are on.
    pub receipts: Receipts,
}

/// The brokers that can be reached.
#[derive(Default)]
struct Peers {
    living: SortedMap<BrokerId, Arc<Mailbox>>,
    /// Their machines are off: no operating system there refuses a connection.
    without_power: SortedSet<BrokerId>,
}

impl BrokerHost {
    /// A host without brokers.
    pub fn new(rng: Prng, observer: Observer) -> BrokerHost {
        BrokerHost {
            clock: LiveClock::default(),
            history: History::default(),
            watch: Mutex::new(Watch::new(observer)),
            links: Mutex::new((Links::default(), rng)),
            has_faults: AtomicBool::new(false),
            peers: RwLock::default(),
            numbers: AtomicU64::new(1),
            connection_limit: ConnectionLimit::new(files::room_for_connections()),
            jwks: Jwks::default(),
            wire: Recorder::default(),
            receipts: Receipts::default(),
        }
    }

    /// A number that is given once.
    pub fn next_number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    /// A token that is given once; those of one connection rise.
    pub fn next_token(&self) -> RequestToken {
        RequestToken(self.next_number())
    }

    /// Reports an event of the host. Returns its id, to be the cause of others.
    pub fn tell(&self, fact: HostFact) -> EventId {
        self.tell_caused(fact, None)
    }

    /// Reports an event of the host, with its cause.
    pub fn tell_caused(&self, fact: HostFact, cause: Option<EventId>) -> EventId {
        let mut watch = self.watch();
        watch.catch_up(&self.clock, &self.history, None);
        let id = watch.hear(&fact, cause);
        self.history.add_host(id, self.clock.now(), cause, fact);
        id
    }

    /// The observer and its state, to read or to update.
    pub fn watch(&self) -> MutexGuard<'_, Watch> {
        self.watch.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a broker that starts.
    pub fn join(&self, broker: BrokerId, mailbox: Arc<Mailbox>) {
        let mut peers = self.peers.write().unwrap_or_else(PoisonError::into_inner);
        peers.without_power.remove(&broker);
        peers.living.insert(broker, mailbox);
    }

    /// Removes a broker that has ended. With a reset the others notice at once, and its messages under way are lost.
    pub fn leave(&self, broker: BrokerId, with_reset: bool, cause: Option<EventId>) {
        let mut peers = self.peers.write().unwrap_or_else(PoisonError::into_inner);
        if peers.living.remove(&broker).is_none() {
            return;
        }
        if !with_reset {
            peers.without_power.insert(broker);
        }
        let others: Vec<Arc<Mailbox>> = peers.living.values().cloned().collect();
        drop(peers);
        self.links().0.reset(broker);
        for other in others {
            other.lose_late(broker);
            if with_reset {
                other.push(Item::LinkDown { peer: broker, cause });
            }
        }
    }

    fn mailbox(&self, broker: BrokerId) -> Option<Arc<Mailbox>> {
        self.peers().living.get(&broker).cloned()
    }

    fn peers(&self) -> RwLockReadGuard<'_, Peers> {
        self.peers.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn links(&self) -> MutexGuard<'_, (Links, Prng)> {
        self.links.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A broker sends a message to another.
    pub fn send(&self, from: BrokerId, to: BrokerId, message: PeerMessage) {
        let key = self.wire.is_on().then(|| {
            self.wire.peer_sent(self.clock.now(), from, to, &message);
            peer_key(from, to, &message)
        });
        let Some(mailbox) = self.mailbox(to) else {
            self.note_loss(key, from, "no listener");
            return self.refuse(from, to);
        };
        if !self.has_faults.load(Ordering::Acquire) {
            return mailbox.push_peer(from, message, &self.clock);
        }
        let now = self.clock.now();
        let mut guard = self.links();
        let (links, rng) = &mut *guard;
        if links.are_healthy(now) {
            self.has_faults.store(false, Ordering::Release);
        }
        // Under the lock, so that two messages of a link keep their order.
        match links.send((from, to), message, now, rng) {
            Fate::Now(message) => mailbox.push_peer(from, message, &self.clock),
            Fate::At(at, message) | Fate::Overtaken(at, message) => mailbox.push_at(at, Item::Peer { from, message }),
            Fate::Held => key.into_iter().for_each(|key| self.wire.peer_held(now, from, key)),
            Fate::Lost => self.note_loss(key, from, "lost on the link"),
        }
    }

    /// Refuses a connection, because there is no process. The machine does so if it has power and the links let it.
    fn refuse(&self, from: BrokerId, to: BrokerId) {
        let is_stopped = |link| self.links().0.faults(link).is_stopped();
        let has_faults = self.has_faults.load(Ordering::Acquire);
        if has_faults && (is_stopped((from, to)) || is_stopped((to, from))) {
            return;
        }
        let peers = self.peers();
        if !peers.without_power.contains(&to)
            && let Some(sender) = peers.living.get(&from)
        {
            sender.push(Item::LinkDown { peer: to, cause: None });
        }
    }

    fn note_loss(&self, key: Option<Key>, from: BrokerId, why: &'static str) {
        if let Some(key) = key {
            self.wire.peer_lost(self.clock.now(), from, key, why);
        }
    }

    /// The running brokers.
    pub fn living(&self) -> SortedSet<BrokerId> {
        self.peers().living.keys().copied().collect()
    }

    /// Changes a link's faults; what it held arrives if it holds no longer.
    pub fn change_link(&self, link: Link, change: impl FnOnce(&mut LinkFaults)) {
        let mut guard = self.links();
        let released = guard.0.change(link, change);
        self.has_faults.store(true, Ordering::Release);
        if guard.0.faults(link).is_cut
            && let Some(mailbox) = self.mailbox(link.1)
        {
            mailbox.lose_late(link.0);
        }
        if let Some(mailbox) = self.mailbox(link.1) {
            for message in released {
                mailbox.push_peer(link.0, message, &self.clock);
            }
        }
    }

    /// Drops the next messages of a kind.
    pub fn drop_next(&self, drops: Drops) {
        self.links().0.drop_next(drops);
        self.has_faults.store(true, Ordering::Release);
    }

    /// Ends the effect of [`BrokerHost::drop_next`].
    pub fn forget_drops(&self) {
        self.links().0.forget_drops();
    }

    /// Whether a client's message has to be dropped. `by` is the broker that receives the request or sends the
    /// response.
    pub fn takes_client_drop(&self, by: BrokerId, is_response: bool, api: &str) -> bool {
        self.has_faults.load(Ordering::Acquire) && self.links().0.takes_drop(by, is_response, api)
    }

    /// When a frame of this size between a broker and a client arrives if it is sent now.
    pub fn client_arrival(&self, link: Link, bytes: usize) -> Instant {
        let now = self.clock.now();
        let mut guard = self.links();
        let (links, rng) = &mut *guard;
        links.arrival(link, u64::try_from(bytes).unwrap_or(u64::MAX), now, rng)
    }

    /// Messages and bytes that brokers sent each other so far and that were not lost, by sender and receiver.
    pub fn passed(&self) -> SortedMap<Link, (u64, u64)> {
        let peers = self.peers();
        let heard = |(to, mailbox): (&BrokerId, &Arc<Mailbox>)| (*to, mailbox.heard());
        let heard: Vec<_> = peers.living.iter().map(heard).collect();
        drop(peers);
        heard
            .into_iter()
            .flat_map(|(to, heard)| heard.into_iter().map(move |(from, passed)| ((from, to), passed)))
            .collect()
    }

    pub fn with_links<R>(&self, look: impl FnOnce(&Links) -> R) -> R {
        look(&self.links().0)
    }

    /// Lets every broker check the clock again, after time was paused, resumed or changed its speed.
    pub fn poke_all(&self) {
        for mailbox in self.peers().living.values() {
            mailbox.poke();
        }
        self.history.poke();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::picture::observation::Setup;
    use crate::common::picture::view::Capabilities;
    use crate::engine::config::{ClusterConfig, Timing};
    use crate::protocol::peer::{BeginQuorumEpochRequest, PeerBody, PeerRequest};

    impl BrokerHost {
        /// Without brokers and faults.
        pub(in crate::cluster::hosts::live) fn for_tests() -> BrokerHost {
            let setup = Setup {
                name: "local".to_owned(),
                bootstrap_servers: String::new(),
                can: Capabilities::default(),
                quit_loses: None,
                utc_offset_s: 0,
                cluster: ClusterConfig::preset(Timing::Lab, "a cluster", 1),
                brokers: Vec::new(),
            };
            BrokerHost::new(Prng::new(1), Observer::new(setup))
        }
    }

    #[test]
    fn a_machine_refuses_for_a_process_that_has_ended_unless_it_is_off_or_cut_off() {
        let (one, two) = (BrokerId(1), BrokerId(2));
        let host = BrokerHost::for_tests();
        let (sender, receiver) = (Arc::new(Mailbox::default()), Arc::new(Mailbox::default()));
        host.join(one, Arc::clone(&sender));
        let hears_of_it = || {
            let body = BeginQuorumEpochRequest { epoch: 1, leader: one };
            let body = PeerBody::Request(PeerRequest::BeginQuorumEpoch(body));
            host.send(one, two, PeerMessage { correlation_id: 1, cause: None, body });
            let mut items = Vec::new();
            sender.take(&mut items, Some(Instant::ZERO), &host.clock);
            matches!(items[..], [Item::LinkDown { peer: BrokerId(2), .. }])
        };
        assert!(hears_of_it(), "it was never started");
        host.change_link((two, one), |faults| faults.is_cut = true);
        assert!(!hears_of_it(), "the refusal is lost");
        host.change_link((two, one), |faults| faults.is_cut = false);
        host.join(two, receiver);
        assert!(!hears_of_it(), "it lives");
        host.leave(two, false, None);
        assert!(!hears_of_it(), "its machine has no power");
        host.join(two, Arc::default());
        host.leave(two, true, None);
        sender.take(&mut Vec::new(), Some(Instant::ZERO), &host.clock);
        assert!(hears_of_it(), "killed");
    }
}
