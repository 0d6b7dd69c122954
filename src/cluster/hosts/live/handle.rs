//! [`LiveCluster`]: the handle of a live cluster for the command line, the control socket, the console and tests.
//!
//! Invariants: clones are cheap. The cluster stops cleanly when the last handle is dropped, or earlier with
//! [`LiveCluster::shut_down`].
//!
//! Not here: the work (`supervisor.rs`), and commands (`execute.rs`).

use crate::cluster::hosts::data_dir::DataDir;
use crate::cluster::hosts::live::history::{Ended, Fact, FactKind, HostFact};
use crate::cluster::hosts::live::jwks;
use crate::cluster::hosts::live::status::Phase;
use crate::cluster::hosts::live::supervisor::{StartError, Supervisor};
use crate::cluster::hosts::options::ClusterOptions;
use crate::common::admin::dial::access::RegistryAccess;
use crate::common::language::Command;
use crate::common::picture::deeds::Deed;
use crate::common::schemas::registry::Registry;
use crate::engine::observe::{EventKind, Scope};
use crate::protocol::ids::{BrokerId, TopicId};
use crate::sorted::SortedMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// Why a cluster is not ready.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct NotReady {
    /// Which broker has which problem.
    pub reason: String,
    /// Every broker that has not ended serves: waiting longer changes nothing.
    pub is_final: bool,
    /// Whether any broker serves.
    pub serves: bool,
}

/// See the module.
#[derive(Clone)]
pub struct LiveCluster {
    pub(super) inner: Arc<Supervisor>,
}

impl NotReady {
    /// Whether there is a cluster all the same: a broker has ended, and the others serve. It can be given a new disk.
    pub fn is_partial(&self) -> bool {
        self.is_final && self.serves
    }
}

/// Whether a fact shows that a start makes progress.
fn is_progress(kind: &EventKind) -> bool {
    matches!(
        kind,
        EventKind::Started { .. }
            | EventKind::Registered { .. }
            | EventKind::BrokerUnfenced { .. }
            | EventKind::SnapshotLoaded { .. }
            | EventKind::LeaderElected { .. }
            | EventKind::IsrChanged { .. }
            | EventKind::BecameLeader { .. }
            | EventKind::BecameFollower { .. }
    )
}

impl LiveCluster {
    /// Starts a cluster in a data folder; returns once its brokers have been started.
    ///
    /// # Errors
    /// If a port is in use, a setting is wrong, or the folder cannot be used. Nothing runs then.
    pub fn start(options: ClusterOptions, data: DataDir) -> Result<LiveCluster, StartError> {
        let inner = Supervisor::start(options, data)?;
        jwks::start_refresh(&inner.host, &inner.config)?;
        if let Some(text) = inner.options.open_plaintext_warning() {
            inner.host.tell(HostFact::Warning { text });
        }
        Ok(LiveCluster { inner })
    }

    /// `HOST:PORT,…` as a client wants it.
    pub fn bootstrap_servers(&self) -> String {
        self.inner.bootstrap_servers()
    }

    /// Its schemas: those of its topic `_schemas`, which is created if it is missing.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub fn schemas(&self) -> io::Result<Arc<Registry>> {
        let replicas = i16::try_from(self.inner.slots().len().min(3)).expect("a small number");
        Registry::open(&self.inner.own_servers(), replicas).map(Arc::new)
    }

    /// Decodes records with the schemas of a registry from now on: its own one, at this address.
    ///
    /// # Errors
    /// If it does not answer.
    pub fn read_by(&self, registry: RegistryAccess) -> Result<(), String> {
        self.inner.workload.read_by(registry)
    }

    /// The cluster's data folder.
    pub fn data(&self) -> &DataDir {
        self.inner.data()
    }

    /// Waits until every broker is unfenced: a produce with acks=all would succeed.
    ///
    /// # Errors
    /// Which brokers are not ready and why, after `limit`, or as soon as all of those have ended.
    pub fn wait_ready(&self, limit: Duration) -> Result<(), NotReady> {
        let look = || {
            let slots = self.inner.slots();
            let unready = slots.iter().filter(|(_, slot)| !slot.status.is_serving());
            unready.map(|(id, slot)| (*id, slot.status.phase(), slot.status.is_suspended())).collect::<Vec<_>>()
        };
        let has_ended = |(_, phase, _): &(BrokerId, Phase, bool)| matches!(phase, Phase::Ended(_));
        self.inner.wait_until(limit, || look().iter().all(has_ended));
        let unready = look();
        let is_final = unready.iter().all(has_ended);
        let serves = unready.len() < self.inner.slots().len();
        let why = |(id, phase, is_suspended): &(BrokerId, Phase, bool)| match phase {
            Phase::Ended(Ended::Crashed { message }) => format!("broker {id} crashed: {message}"),
            Phase::Ended(_) => format!("broker {id} is down"),
            Phase::Starting => format!("broker {id} still recovers its log"),
            Phase::Running if *is_suspended => format!("broker {id} is suspended"),
            Phase::Running => format!("broker {id} runs and is still fenced"),
        };
        let reasons: Vec<String> = unready.iter().map(why).collect();
        if reasons.is_empty() { Ok(()) } else { Err(NotReady { reason: reasons.join("; "), is_final, serves }) }
    }

    /// Whether a start makes progress: a broker recovers its logs, or the metadata has changed since the fact `seen`, which is updated. New controllers are no
    /// progress: elections could continue for ever.
    pub fn is_getting_on(&self, seen: &mut u64) -> bool {
        let (facts, _) = self.facts_after(*seen);
        *seen = facts.last().map_or(*seen, |fact| fact.number);
        let recovers = self.inner.slots().values().any(|slot| slot.status.phase() == Phase::Starting);
        recovers || facts.iter().any(|fact| matches!(&fact.kind, FactKind::Broker(kind) if is_progress(kind)))
    }

    /// Waits until a broker answers on its port and is unfenced. False if that took longer than `limit`, or it has
    /// ended.
    pub fn wait_serving(&self, id: BrokerId, limit: Duration) -> bool {
        let is_serving = || self.inner.slots().get(&id).is_some_and(|slot| slot.status.is_serving());
        let has_ended =
            || self.inner.slots().get(&id).is_none_or(|slot| matches!(slot.status.phase(), Phase::Ended(_)));
        self.inner.wait_until(limit, || is_serving() || has_ended());
        is_serving()
    }

    /// Facts after a number (0: all that are kept), oldest first, and whether some in between are no longer kept.
    pub fn facts_after(&self, number: u64) -> (Vec<Fact>, bool) {
        self.inner.host.history.after(number)
    }

    /// Waits for up to `limit` until something has changed since `seen` was returned. Returns the value for the next
    /// call.
    pub fn wait_change(&self, seen: u64, limit: Duration) -> u64 {
        self.inner.host.history.wait(seen, limit)
    }

    /// Starts the demo workload: a stream of orders with keys, and a group of two readers. False if it runs already. A demo that is recorded from then on
    /// begins with it, and `undo` does not end it.
    pub fn start_demo_load(&self) -> bool {
        let is_new = self.inner.workload.start_demo();
        if is_new {
            let at = Duration::from_millis(self.now_ms());
            self.inner.faults().remember(Deed { at, until: at, command: Command::Demo });
        }
        is_new
    }

    /// The topics' names, from the metadata of all running brokers. Takes as long as the slowest broker's step.
    pub fn topic_names(&self) -> SortedMap<TopicId, String> {
        let ids: Vec<BrokerId> = self.inner.slots().keys().copied().collect();
        let none = Scope { partitions: Some(Vec::new()), inside: None, groups: Some(Vec::new()) };
        let snapshots = self.inner.snapshots(&ids.into_iter().map(|id| (id, none.clone())).collect());
        let topics = snapshots.iter().flat_map(|snapshot| snapshot.image.topics.iter());
        topics.map(|(id, topic)| (*id, topic.name.clone())).collect()
    }

    /// Milliseconds of cluster time since the start.
    pub fn now_ms(&self) -> u64 {
        self.inner.host.clock.now().as_millis()
    }

    /// Stops every broker, flushed and marked as clean. Blocks until it is done, well below a second. Does nothing the
    /// second time.
    pub fn shut_down(&self) {
        self.inner.shut_down();
    }
}
