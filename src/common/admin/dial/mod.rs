//! The only code that opens client connections. It drives the machines of `client/` over TCP, with TLS and a login if the cluster needs them. The
//! command line, the demo workload, the console's forms and the ledger use it.
//!
//! There is one connection per broker, and another one to a group's coordinator. If a request times out, its connection is closed, because a broker
//! that is cut off sends no error. A response that arrives slowly does not time out. At the start, an address that does not answer delays the others
//! by one second.

pub mod access;
pub mod account;
pub mod address;
pub mod connection;
pub mod direct;
mod older;
mod printed_token;
pub mod tls;
pub mod token;
pub mod web;
pub mod x509;

use crate::client::address_rotation::AddressRotation;
use crate::client::{Answer, Call, Machine, Target};
use crate::protocol::codec::Request;
use crate::protocol::ids::BrokerId;
use crate::sorted::SortedMap;
use access::Access;
use address::Address;
use connection::{Cause, Pulse, Step, Watch};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::Instant;

/// How long the last requests may take to be written before the connections close.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after a broker refused our credentials: accounts are locked after a few wrong passwords.
const REFUSED_TIME: Duration = Duration::from_secs(10);

/// The target of a call: a broker, or one of the addresses from the configuration.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Destination {
    Broker(BrokerId),
    Coordinator(BrokerId),
    Bootstrap(usize),
}

/// A message from a connection to the driver.
enum FromConnection {
    Answer {
        call: u64,
        answer: Answer,
    },
    /// `was_open`: requests may have been sent on it.
    Closed {
        place: Destination,
        life: u64,
        reason: String,
        is_refusal: bool,
        was_open: bool,
    },
}

/// A call for a connection's task.
struct Order {
    call: u64,
    request: Request,
    expects_answer: bool,
}

struct Connection {
    life: u64,
    orders: mpsc::UnboundedSender<Order>,
    calls: VecDeque<u64>,
    task: tokio::task::JoinHandle<()>,
    pulse: Arc<Pulse>,
}

/// The timeout of a call.
struct Deadline {
    at: Instant,
    /// How long a broker may be silent.
    timeout: Duration,
    place: Destination,
}

/// Drives a machine against a cluster.
pub struct Driver<M> {
    pub machine: M,
    access: Arc<Access>,
    addresses: SortedMap<BrokerId, Address>,
    connections: SortedMap<Destination, Connection>,
    deadlines: SortedMap<u64, Deadline>,
    began: Instant,
    rotation: AddressRotation,
    lives: u64,
    told: mpsc::UnboundedReceiver<FromConnection>,
    tell: mpsc::UnboundedSender<FromConnection>,
    last_failure: Option<String>,
    /// The connection that failed last was never open.
    was_unreached: bool,
    /// No request is sent before this moment, and why.
    refused: Option<(Instant, String)>,
    /// Bytes that came on connections that have ended.
    received: u64,
}

impl<M: Machine> Driver<M> {
    /// A driver for a cluster with plain text, such as our own: `HOST:PORT`, several separated by commas. With an invalid address, every
    /// request fails.
    pub fn new(machine: M, bootstrap: &str, client_id: &str) -> Driver<M> {
        let access = Access::plain(bootstrap, client_id)
            .unwrap_or_else(|_| Access::at(vec![Address { host: bootstrap.to_owned(), port: 0 }], client_id));
        Driver::open(machine, access)
    }

    /// A driver for a cluster with this access. It does not connect yet.
    pub fn open(machine: M, access: Access) -> Driver<M> {
        let (tell, told) = mpsc::unbounded_channel();
        Driver {
            machine,
            access: Arc::new(access),
            addresses: SortedMap::new(),
            connections: SortedMap::new(),
            deadlines: SortedMap::new(),
            began: Instant::now(),
            rotation: AddressRotation::default(),
            lives: 0,
            told,
            tell,
            last_failure: None,
            was_unreached: false,
            refused: None,
            received: 0,
        }
    }

    /// The access to the cluster.
    pub fn access(&self) -> &Access {
        &self.access
    }

    /// The machine's clock, in milliseconds.
    pub fn now_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).expect("less than 584 million years")
    }

    /// Bytes received from brokers, including those of incomplete responses.
    pub fn received(&self) -> u64 {
        self.received + self.connections.values().map(|connection| connection.pulse.received()).sum::<u64>()
    }

    /// Whether a broker has refused our credentials.
    pub fn is_refused(&self) -> bool {
        self.refused.is_some()
    }

    /// Whether the connection that failed last was never open, so that no broker received its requests.
    pub fn was_unreached(&self) -> bool {
        self.was_unreached
    }

    /// Why the last connection failed, for error messages.
    pub fn last_failure(&self) -> Option<&str> {
        self.last_failure.as_deref()
    }

    /// Runs the machine, then waits for a response, the machine's next timer or `limit`. The future is cancel-safe: no response is
    /// lost.
    pub async fn step(&mut self, limit: Duration) {
        let now_ms = self.now_ms();
        let turn = self.machine.turn(now_ms);
        for (broker, host, port) in turn.addresses {
            self.addresses.insert(broker, Address { host, port });
        }
        let called = !turn.calls.is_empty();
        let mut is_answered = false;
        for call in turn.calls {
            is_answered |= !self.dispatch(call);
        }
        if is_answered {
            // The machine can continue with the error at once.
            return tokio::task::yield_now().await;
        }
        let mut until = Instant::now() + limit;
        if let Some(at_ms) = turn.wake_at_ms {
            until = until.min(self.began + Duration::from_millis(at_ms.max(now_ms + u64::from(!called))));
        }
        if let Some(deadline) = self.deadlines.values().map(|deadline| deadline.at).min() {
            until = until.min(deadline);
        }
        if let Ok(Some(told)) = tokio::time::timeout_at(until, self.told.recv()).await {
            self.hear(told);
            while let Ok(told) = self.told.try_recv() {
                self.hear(told);
            }
        }
        self.expire();
    }

    /// Closes each connection once its requests are written, or after a few seconds: requests without a response would be lost otherwise.
    pub async fn finish(&mut self) {
        let until = Instant::now() + WRITE_TIMEOUT;
        for connection in std::mem::take(&mut self.connections).into_values() {
            drop(connection.orders);
            let task = connection.task.abort_handle();
            if tokio::time::timeout_at(until, connection.task).await.is_err() {
                task.abort();
            }
        }
    }

    fn place(&mut self, to: Target) -> Destination {
        match to {
            Target::Broker(broker) => Destination::Broker(broker),
            Target::Coordinator(broker) => Destination::Coordinator(broker),
            Target::Any => {
                let given = self.access.addresses.len();
                let place = self.rotation.ask(given + self.addresses.len());
                let known = place.checked_sub(given).and_then(|place| self.addresses.keys().nth(place));
                known.map_or(Destination::Bootstrap(place), |broker| Destination::Broker(*broker))
            }
        }
    }

    /// Sends a call. False if it has failed at once.
    fn dispatch(&mut self, call: Call) -> bool {
        self.was_unreached = false;
        if let Some((_, reason)) = self.refused.as_ref().filter(|(until, _)| Instant::now() < *until) {
            let reason = reason.clone();
            self.fail(call.id, reason);
            return false;
        }
        if self.access.is_read_only && access::changes(&call.request) {
            let api = call.request.api().name();
            self.fail(
                call.id,
                format!("the cluster is read-only, says its entry in clusters.toml: {api} was not sent"),
            );
            return false;
        }
        let place = self.place(call.to);
        if !self.connections.contains_key(&place) {
            let addresses: Vec<Address> = match &place {
                Destination::Broker(broker) | Destination::Coordinator(broker) => {
                    self.addresses.get(broker).cloned().into_iter().collect()
                }
                Destination::Bootstrap(first) => {
                    let given = self.access.addresses.iter();
                    given.clone().skip(*first).chain(given.take(*first)).cloned().collect()
                }
            };
            if addresses.is_empty() {
                self.fail(call.id, format!("the address of {place:?} is not known"));
                return false;
            }
            self.connect(place.clone(), addresses);
        }
        let connection = self.connections.get_mut(&place).expect("just opened");
        if call.expects_answer {
            connection.calls.push_back(call.id);
            let timeout = Duration::from_millis(call.timeout_ms);
            self.deadlines.insert(call.id, Deadline { at: Instant::now() + timeout, timeout, place });
        }
        let order = Order { call: call.id, request: call.request, expects_answer: call.expects_answer };
        // A connection that has just closed reports this in its own message.
        let _ = connection.orders.send(order);
        true
    }

    fn connect(&mut self, place: Destination, addresses: Vec<Address>) {
        self.lives += 1;
        let life = self.lives;
        let (orders, receiver) = mpsc::unbounded_channel();
        let (tell, access, at) = (self.tell.clone(), Arc::clone(&self.access), place.clone());
        let watch = Watch { pulse: Arc::default(), began: self.began };
        let pulse = Arc::clone(&watch.pulse);
        let task = tokio::spawn(async move {
            let (address, opened) = connection::open_first(addresses, &access, &watch).await;
            let ended = match opened {
                Ok(opened) => connection::converse(opened, &access, receiver, &tell, watch).await,
                Err(trouble) => Err(trouble),
            };
            let was_open = ended.as_ref().err().is_none_or(|trouble| trouble.step == Step::Talk);
            let (reason, is_refusal) = match ended {
                Ok(()) => (format!("{address}: the connection has ended"), false),
                Err(trouble) => (format!("{address}: {trouble}"), trouble.cause == Cause::Refused),
            };
            let _ = tell.send(FromConnection::Closed { place: at, life, reason, is_refusal, was_open });
        });
        self.connections.insert(place, Connection { life, orders, calls: VecDeque::new(), task, pulse });
    }

    fn hear(&mut self, told: FromConnection) {
        match told {
            FromConnection::Answer { call, answer } => {
                self.refused = None;
                if let Some(Deadline { place, .. }) = self.deadlines.remove(&call) {
                    if let Some(connection) = self.connections.get_mut(&place) {
                        connection.calls.retain(|waiting| *waiting != call);
                    }
                    let now_ms = self.now_ms();
                    self.machine.answer(now_ms, call, answer);
                }
            }
            FromConnection::Closed { place, life, reason, is_refusal, was_open } => {
                if is_refusal {
                    self.refused = Some((Instant::now() + REFUSED_TIME, reason.clone()));
                }
                if self.connections.get(&place).is_some_and(|connection| connection.life == life) {
                    self.was_unreached = !was_open;
                    self.close(&place, reason);
                }
            }
        }
    }

    fn close(&mut self, place: &Destination, reason: String) {
        let Some(connection) = self.connections.remove(place) else { return };
        connection.task.abort();
        self.received += connection.pulse.received();
        self.rotation.connection_ended();
        for call in connection.calls {
            self.fail(call, reason.clone());
        }
        self.last_failure = Some(reason);
    }

    fn fail(&mut self, call: u64, reason: String) {
        self.deadlines.remove(&call);
        let now_ms = self.now_ms();
        self.machine.answer(now_ms, call, Answer::Failed(reason));
    }

    fn expire(&mut self) {
        let now = Instant::now();
        let mut late = Vec::new();
        for deadline in self.deadlines.values_mut().filter(|deadline| deadline.at <= now) {
            let heard_ms = self.connections.get(&deadline.place).map_or(0, |connection| connection.pulse.heard_ms());
            deadline.at = self.began + Duration::from_millis(heard_ms) + deadline.timeout;
            if deadline.at <= now {
                late.push(deadline.place.clone());
            }
        }
        for place in late {
            self.close(&place, "no answer in time".to_owned());
        }
    }
}

impl<M> Drop for Driver<M> {
    fn drop(&mut self) {
        for connection in self.connections.values() {
            connection.task.abort();
        }
    }
}
