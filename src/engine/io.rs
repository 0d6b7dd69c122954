//! The whole interface of the engine: the inputs of a broker, its effects, and what it can read
//! during a step.
//!
//! Rules:
//! 1. Effects run in the order in which they were pushed. [`Effect::Persist`] is pushed first when
//!    a step wrote anything.
//! 2. A write ([`Ctx::write`]) can be read at once through [`LogReader`], because it is in the
//!    tail. It is safe only when [`Input::Persisted`] has arrived with the sequence number that
//!    [`Ctx::persist_seq`] returned. Sequence numbers arrive in order: `Persisted { seq }` covers
//!    every smaller one.
//! 3. The high watermark, the position of a replica's Fetch and every response that guarantees
//!    something use persisted offsets.
//! 4. A crash drops the `Broker` and, after a power loss, the last writes that were not synced.
//!    `Broker::recover_from_store` handles both.
//! 5. Each log directory has its own logs and named values ([`StorageOp::dir`]). A crash can cost
//!    one of them its last writes, and another one none: only writes in the same directory are in
//!    order. A synced step is synced in every directory that it wrote to.

use crate::access::jwt::JwtValidator;
use crate::injection::error::InjectedError;
use crate::observe::{BrokerEvent, CausalEventId, EventKind};
use bytes::Bytes;
use core::net::IpAddr;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::codec::{Request, RequestHeader, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId, LogDirNumber, LogId, PartitionId};
use kafkarium_protocol::peer::PeerMessage;
use kafkarium_protocol::sasl::SaslMechanism;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use std::time::Duration;

/// How long one fetch may read from a disk. Then it responds with what it has, because the broker
/// does nothing else meanwhile.
pub(crate) const FETCH_READ_TIME: Duration = Duration::from_millis(20);
/// How much all coordinators together may load in one step, in bytes: a few milliseconds' work.
pub(crate) const COORDINATOR_LOAD_BYTES: usize = 256 * 1024;

/// Identifies a request that waits for its response. Unique for the life of a broker's host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestToken(pub u64);

/// Identifies a client's request, and the connection that its response goes to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RequestKey {
    pub connection: ConnectionId,
    pub token: RequestToken,
}

/// All inputs of a broker.
#[derive(Debug, Clone)]
pub enum Input {
    /// The time of `next_wake` has come. Unnecessary wakes are harmless.
    Wake,
    /// A client's decoded request. It needs exactly one `Respond` or `NoResponse` with its token,
    /// unless its connection closes first.
    Request {
        token: RequestToken,
        connection: ConnectionId,
        header: RequestHeader,
        request: Request,
    },
    /// The same for a request that gets an injected error.
    FailedRequest {
        token: RequestToken,
        connection: ConnectionId,
        header: RequestHeader,
        request: Request,
        error: Box<InjectedError>,
    },
    /// The host injects an error into an API from now on. Waiting fetches of the error's topic get
    /// their response as if their time were over, so that they return no later record and their
    /// clients send a request that can fail.
    InjectionStarted { api: ApiKey, error: InjectedError },
    /// Starts a rebalance of a group that this broker coordinates, without the evicted members.
    Rebalance { group: String, evicted: Vec<Arc<str>> },
    /// A client has connected to a secured listener. This precedes the connection's first request.
    /// Other connections are `User:ANONYMOUS`, and need no login.
    ConnectionOpened { connection: ConnectionId, info: Arc<SecuredConnectionInfo> },
    /// A client's connection is closed: its waiting requests are dropped.
    ConnectionClosed(ConnectionId),
    /// The host has fetched the identity provider's keys again. They replace the previous ones.
    ProviderKeys(Arc<JwtValidator>),
    /// A message from another broker.
    Peer { from: BrokerId, message: PeerMessage },
    /// The connection to a peer was reset (its process ended): requests in flight to it get no
    /// response.
    LinkDown { peer: BrokerId },
    /// Writes up to the step with `persist_seq` = `seq` are as durable as the durability mode
    /// promises.
    Persisted {
        /// The sequence number of an [`Effect::Persist`].
        seq: u64,
    },
    /// The store's tail was full ([`LogReader::has_write_capacity`] was false), and has capacity
    /// again.
    StoreHasCapacity,
    /// Starts a controlled shutdown: the broker hands over its leaderships, then emits
    /// [`Effect::ShutdownComplete`].
    ControlledShutdown,
}

impl Input {
    /// A client's request, which may get an injected error.
    pub fn from_request(
        RequestKey { connection, token }: RequestKey,
        header: RequestHeader,
        request: Request,
        error: Option<InjectedError>,
    ) -> Input {
        match error {
            None => Input::Request { token, connection, header, request },
            Some(error) => {
                Input::FailedRequest { token, connection, header, request, error: Box::new(error) }
            }
        }
    }
}

/// All effects of a broker.
#[derive(Debug, Clone)]
pub enum Effect {
    /// Persist all writes of this step, then send [`Input::Persisted`]. With `sync` they have to
    /// survive a power loss, whatever the durability mode (for votes, the metadata log of a voter,
    /// and `flush.messages`).
    Persist {
        /// Its sequence number, rising by one.
        seq: u64,
        /// Whether the operating system's cache is not enough.
        sync: bool,
    },
    /// Send a response to a client.
    Respond { token: RequestToken, response: Response },
    /// A request without a response is done (Produce with acks=0).
    NoResponse { token: RequestToken },
    /// Send a message to another broker; it may be lost.
    Send { to: BrokerId, message: PeerMessage },
    /// Close a client's connection after the earlier responses: its login failed, or the response
    /// cannot contain the error.
    CloseConnection(ConnectionId),
    /// Pause reads from a client's connection, because it has exceeded a quota. Precedes the
    /// response.
    Mute {
        connection: ConnectionId,
        /// The duration.
        milliseconds: u64,
    },
    /// Report an event.
    Emit(BrokerEvent),
    /// The controlled shutdown is complete: the host may mark the store as clean and drop the
    /// broker.
    ShutdownComplete,
}

/// A change of a broker's store. Changes are applied in order, all or a prefix.
#[derive(Debug, Clone)]
pub enum StorageOp {
    /// Creates an empty log that starts at offset 0.
    CreateLog {
        /// Its id, which this broker has never used before.
        log: LogId,
        /// The partition of the log.
        partition: PartitionId,
        /// The topic's name, for people who inspect the store.
        topic: String,
    },
    /// Deletes a log with all its records.
    DeleteLog { log: LogId },
    /// Appends a batch. Its base offset is not below the log end offset.
    Append {
        log: LogId,
        /// The batch with its final offsets.
        batch: Batch,
    },
    /// Removes batches with offsets from `end_offset` on, which becomes the log end offset.
    Truncate {
        log: LogId,
        /// The new log end offset.
        end_offset: i64,
    },
    /// Raises the log start offset to `start_offset`: batches completely below it may be removed.
    Trim {
        log: LogId,
        /// The new log start offset.
        start_offset: i64,
    },
    /// Replaces the batches within the bounds with these after compaction, which are in order and
    /// within the same bounds. The bounds are between batches, and the log's last batch is not
    /// replaced.
    Rewrite {
        log: LogId,
        /// The first offset of the range.
        first_offset: i64,
        /// The offset after the range.
        end_offset: i64,
        /// The new content.
        batches: Vec<Batch>,
    },
    /// Removes all records and restarts the log at `offset`, for a replica far behind, or after a
    /// snapshot.
    Reset {
        log: LogId,
        /// The new start and end offset.
        offset: i64,
    },
    /// Stores a small named value (quorum state, epochs, checkpoints, snapshots).
    PutMeta {
        /// Its name, with `/` between the parts. `log/<log id>/…` belongs to a log and is deleted
        /// with it. `log-dir/<number>/…` belongs to a log directory.
        key: String,
        value: Bytes,
    },
    /// Deletes a named value.
    DeleteMeta {
        /// Its name.
        key: String,
    },
}

impl StorageOp {
    /// The log that it changes; `None` for a named value.
    pub fn log_id(&self) -> Option<LogId> {
        match self {
            StorageOp::CreateLog { log, .. }
            | StorageOp::DeleteLog { log }
            | StorageOp::Append { log, .. }
            | StorageOp::Truncate { log, .. }
            | StorageOp::Trim { log, .. }
            | StorageOp::Rewrite { log, .. }
            | StorageOp::Reset { log, .. } => Some(*log),
            StorageOp::PutMeta { .. } | StorageOp::DeleteMeta { .. } => None,
        }
    }

    /// The log directory that it changes; `None` for loss markers, which every directory has.
    pub fn dir(&self) -> Option<LogDirNumber> {
        match self {
            StorageOp::PutMeta { key, .. } | StorageOp::DeleteMeta { key } => dir_of_meta_key(key),
            _ => self.log_id().map(LogId::dir),
        }
    }
}

/// The prefix of the named values of a log directory; its number follows.
pub const DIR_META_PREFIX: &str = "log-dir/";
/// The prefix of the keys of all loss markers.
pub const LOSS_META_PREFIX: &str = "lost/";

/// The full name of a directory's own value. The first directory has the name alone.
pub(crate) fn dir_meta_key(dir: LogDirNumber, name: &str) -> String {
    if dir == LogDirNumber::FIRST {
        name.to_owned()
    } else {
        format!("{DIR_META_PREFIX}{}/{name}", dir.0)
    }
}

/// The log directory that has a named value; `None` for loss markers: each is written before its
/// log changes, wherever that is.
pub fn dir_of_meta_key(key: &str) -> Option<LogDirNumber> {
    if key.starts_with(LOSS_META_PREFIX) {
        return None;
    }
    let numbered = |prefix| {
        key.strip_prefix(prefix).and_then(|rest: &str| rest.split_once('/')?.0.parse().ok())
    };
    let of_log = numbered("log/").map(|log| LogId(log).dir());
    let own = || {
        numbered(DIR_META_PREFIX)
            .and_then(|number| u8::try_from(number).ok())
            .filter(|n| (1..=LogDirNumber::MAX).contains(n))
    };
    Some(of_log.or_else(|| own().map(LogDirNumber)).unwrap_or(LogDirNumber::FIRST))
}

/// The store's information about a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreLogSummary {
    pub log: LogId,
    /// The partition of the log.
    pub partition: PartitionId,
    /// The topic's name when the log was created.
    pub topic: String,
    /// The log start offset.
    pub start_offset: i64,
    /// The log end offset.
    pub end_offset: i64,
}

/// A failed read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read log {}: {reason}", log.0)]
pub struct LogReadError {
    pub log: LogId,
    /// The error of the store.
    pub reason: String,
    /// The offsets that cannot be read, between the ends of two batches, if only this log is
    /// damaged. `None`: the complete disk fails, which the broker treats as a failed log directory.
    pub damaged: Option<Range<i64>>,
}

impl LogReadError {
    /// The error if the disk fails, or its content is not understood.
    pub fn disk_failure(log: LogId, reason: impl Into<String>) -> LogReadError {
        LogReadError { log, reason: reason.into(), damaged: None }
    }
}

/// Synchronous reads of a broker's store. They return every write at once, persisted or not.
pub trait LogReader {
    /// All logs, by id.
    fn log_summaries(&self) -> Vec<StoreLogSummary>;
    /// Reads batches in order, beginning with the one that contains `from` (or the next one). The
    /// first is returned whatever its size; more follow up to `max_bytes` in total, or up to a
    /// damaged range. Only a read that starts in that fails. Empty from the log end offset on.
    fn read(&self, log: LogId, from: i64, max_bytes: usize) -> Result<Vec<Batch>, LogReadError>;
    /// As [`LogReader::read`], but a store on a real disk subtracts the time of the read from
    /// `time_left`, and adds no further batches when that is used up. It still returns the first.
    fn read_timed(
        &self,
        log: LogId,
        from: i64,
        max_bytes: usize,
        _time_left: &mut Duration,
    ) -> Result<Vec<Batch>, LogReadError> {
        self.read(log, from, max_bytes)
    }
    /// Visits the headers of all batches, beginning with the one that contains `from`, until the
    /// visitor breaks.
    fn scan_headers(
        &self,
        log: LogId,
        from: i64,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<(), LogReadError>;
    fn meta_value(&self, key: &str) -> Option<Bytes>;
    /// The names with a prefix, in order.
    fn meta_keys(&self, prefix: &str) -> Vec<String>;
    /// Whether the tail has capacity: if not, Produce and replica Fetch wait for
    /// [`Input::StoreHasCapacity`].
    fn has_write_capacity(&self) -> bool;
    /// Whether the disk of a log has only its reserve left: then the log accepts no records from
    /// clients.
    fn is_disk_full(&self, _log: LogId) -> bool {
        false
    }
    /// Whether the store was closed cleanly the last time (KIP-966: otherwise its broker registers
    /// as unclean).
    fn was_closed_cleanly(&self) -> bool;
    /// The size of records above the store's limit (`--memory-limit`), in bytes: retention deletes
    /// the oldest at once, whatever the topics' settings are. Zero without a limit.
    fn bytes_over_limit(&self) -> u64 {
        0
    }
}

/// A writable store. Only [`Ctx`] writes.
pub trait LogStore: LogReader {
    /// Applies a change to the tail, where it can be read at once. The next [`Effect::Persist`]
    /// persists it.
    fn write(&mut self, op: StorageOp);
}

/// The context of a step: what it can read, and its effects. The host creates it for each step.
pub struct Ctx<'a> {
    /// Monotonic time.
    pub now: Instant,
    /// Wall time, for record timestamps only.
    pub wall: WallTime,
    /// The event that caused this input, if it is known: the events and messages of this step refer
    /// to it.
    pub cause: Option<CausalEventId>,
    /// The broker's random numbers.
    pub rng: &'a mut Prng,
    /// The broker, as the origin of events.
    pub broker: BrokerId,
    /// The planted bug, if there is one. The broker sets it from its configuration.
    pub(crate) mutant: Option<Mutant>,
    /// What is left of [`COORDINATOR_LOAD_BYTES`] in this step.
    pub(crate) load_bytes_left: usize,
    store: &'a mut dyn LogStore,
    out: &'a mut Vec<Effect>,
    seqs: &'a mut WriteAndEventSequences,
    has_written: bool,
    sync: bool,
    /// Failed reads of damaged logs in this step, which the broker handles at its end.
    damage: Vec<LogReadError>,
}

/// The counters of a broker's writes and events. The host keeps them outside the broker.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WriteAndEventSequences {
    /// The sequence number of the last [`Effect::Persist`].
    pub persist: u64,
    /// The sequence number of the last event.
    pub event: u64,
}

impl<'a> Ctx<'a> {
    /// A context for one step.
    pub fn new(
        broker: BrokerId,
        now: Instant,
        wall: WallTime,
        cause: Option<CausalEventId>,
        rng: &'a mut Prng,
        store: &'a mut dyn LogStore,
        seqs: &'a mut WriteAndEventSequences,
        out: &'a mut Vec<Effect>,
    ) -> Ctx<'a> {
        Ctx {
            now,
            wall,
            cause,
            rng,
            broker,
            mutant: None,
            load_bytes_left: COORDINATOR_LOAD_BYTES,
            store,
            out,
            seqs,
            has_written: false,
            sync: false,
            damage: Vec::new(),
        }
    }

    /// Whether a bug is planted.
    pub(crate) fn has_mutant(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    pub fn log_reader(&self) -> &dyn LogReader {
        self.store
    }

    /// Records a read that failed because its log is damaged.
    pub(crate) fn record_damaged_read(&mut self, error: LogReadError) {
        self.damage.push(error);
    }

    /// The failed reads of damaged logs since the last call.
    pub(crate) fn take_damaged_reads(&mut self) -> Vec<LogReadError> {
        std::mem::take(&mut self.damage)
    }

    /// Writes a change. It is persisted when `Persisted` has arrived with [`Ctx::persist_seq`].
    pub fn write(&mut self, op: StorageOp) {
        self.has_written = true;
        self.store.write(op);
    }

    /// Writes a change that has to survive a power loss before a response.
    pub(crate) fn write_synced(&mut self, op: StorageOp) {
        self.sync = true;
        self.write(op);
    }

    /// Whether this step has written anything.
    pub(crate) fn has_written(&self) -> bool {
        self.has_written
    }

    /// The sequence number with which all writes of this step are persisted.
    pub(crate) fn persist_seq(&self) -> u64 {
        self.seqs.persist + 1
    }

    /// Sends a response to a client.
    pub fn respond(&mut self, token: RequestToken, response: impl Into<Response>) {
        self.out.push(Effect::Respond { token, response: response.into() });
    }

    /// The effects so far.
    pub(crate) fn effects_mut(&mut self) -> &mut Vec<Effect> {
        self.out
    }

    /// Pushes any other effect.
    pub(crate) fn push_effect(&mut self, effect: Effect) {
        self.out.push(effect);
    }

    /// Sends a message to another broker.
    pub fn send_to_peer(&mut self, to: BrokerId, mut message: PeerMessage) {
        message.cause = self.cause;
        self.out.push(Effect::Send { to, message });
    }

    /// Emits an event. If it is a state change, it is the cause of what follows in this step.
    pub fn emit(&mut self, kind: EventKind) {
        self.seqs.event += 1;
        let id = CausalEventId { broker: self.broker, seq: self.seqs.event };
        let is_state_change = kind.is_state_change();
        self.out.push(Effect::Emit(BrokerEvent { id, cause: self.cause, at: self.now, kind }));
        if is_state_change {
            self.cause = Some(id);
        }
    }

    /// Ends the step: puts the effect that persists its writes first. `Broker::step` calls it once.
    pub fn finish_step(self) {
        if self.has_written {
            self.seqs.persist += 1;
            self.out.insert(0, Effect::Persist { seq: self.seqs.persist, sync: self.sync });
        }
    }
}

/// The listener, address and certificate of a new connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecuredConnectionInfo {
    /// The name of the listener in `listeners`, such as `EXTERNAL`.
    pub listener: String,
    /// The client's address.
    pub host: IpAddr,
    /// The login that the listener requires.
    pub auth: ListenerAuth,
    /// The distinguished name of the client's certificate, if TLS has verified one.
    pub certificate: Option<String>,
}

/// The login of a listener's clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ListenerAuth {
    /// None: a client is its certificate's subject, or `User:ANONYMOUS`.
    None,
    /// With SASL (`SASL_PLAINTEXT`, `SASL_SSL`).
    Sasl {
        /// The mechanisms that the listener allows (`sasl.enabled.mechanisms`).
        mechanisms: Vec<SaslMechanism>,
    },
}
