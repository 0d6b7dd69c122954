//! Messages in the console: sender, receiver, time and result.
//!
//! Invariants: the list is bounded by the host's ring buffer, the oldest first. Ids rise with the
//! time of sending, and do not change. Bytes and fields are included for one message only.
//!
//! Not here: recording messages (`observer::messages`), and the display.

use super::{BrokerId, RecordTraffic};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// The messages that the console requests.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NetworkMessagesRequest {
    /// The message to show in detail; the newest if it does not exist.
    pub selected: Option<u64>,
    /// Include heartbeats and fetches without records.
    pub routine: bool,
    /// Words that all have to match, ignoring case: part of an API's name, a client's name or a
    /// summary, a broker's number, `error`, or `routine` (for heartbeats and fetches without
    /// records). A word after `!` must not match. Empty: everything.
    pub filter: String,
}

/// The sender or receiver of a message. Clients come before brokers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum CapturedMessageEndpoint {
    /// A client, by its client id.
    Client(Arc<str>),
    Broker(BrokerId),
}

impl fmt::Display for CapturedMessageEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CapturedMessageEndpoint::Client(name) => f.write_str(name),
            CapturedMessageEndpoint::Broker(id) => write!(f, "broker {id}"),
        }
    }
}

/// How the client ids of the program's own clients begin.
pub(crate) const OWN_CLIENT_PREFIX: &str = "kafkarium-";

/// The client id for narrow columns: without the prefix of the program's own clients.
pub fn short_client_id(client_id: &str) -> &str {
    client_id.strip_prefix(OWN_CLIENT_PREFIX).unwrap_or(client_id)
}

/// The state of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NetworkMessageState {
    /// It is in flight; with the expected time of its arrival, in microseconds of the host's time,
    /// if that is known.
    InFlight(Option<u64>),
    /// A link holds it.
    Held,
    /// It arrived, at this time in microseconds.
    Delivered(u64),
    /// It never arrives, for this reason; since this time in microseconds.
    Dropped(u64, &'static str),
}

impl NetworkMessageState {
    /// Whether it may still arrive.
    pub fn is_in_flight(self) -> bool {
        matches!(self, NetworkMessageState::InFlight(_) | NetworkMessageState::Held)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NetworkMessageRow {
    /// Rises with the time of sending.
    pub id: u64,
    /// When it was sent, in microseconds of the host's time.
    pub sent_us: u64,
    pub from: CapturedMessageEndpoint,
    pub to: CapturedMessageEndpoint,
    /// Kafka's name of the API.
    pub api: &'static str,
    /// The API's version; `None` between brokers, whose messages are typed.
    pub version: Option<i16>,
    /// Matches a response with its request on one connection.
    pub correlation_id: u64,
    /// Whether it is a response or a request.
    pub is_response: bool,
    /// Whether it is a request that gets no response: a write with `acks=0`.
    pub is_one_way: bool,
    /// Its size in bytes, estimated if it was never encoded.
    pub size: u64,
    /// A few words, with any error first: `Produce orders-0`.
    pub summary: Arc<str>,
    /// Shorter forms of the summary, the longest first. Each is true on its own.
    pub short_labels: Arc<[String]>,
    /// Kafka's name of the first error in it.
    pub error: Option<&'static str>,
    /// Its part in the path of records, if it has one.
    pub traffic: Option<RecordTraffic>,
    pub state: NetworkMessageState,
    /// How many messages before it are not shown.
    pub hidden_before: u32,
}

/// One field of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NetworkMessageField {
    pub name: String,
    /// Its value; empty if it has fields of its own.
    pub value: String,
    /// Its depth in the structure.
    pub depth: usize,
    /// What the value means, in a few words; empty if the value is clear.
    pub note: String,
    /// Its position in the bytes; `None` if the message was never encoded.
    pub range: Option<Range<usize>>,
}

/// A message's contents.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NetworkMessageDetail {
    pub id: u64,
    /// Its fields, the header first, limited to what a console can show.
    pub fields: Vec<NetworkMessageField>,
    /// How many fields were left out.
    pub left_out: usize,
    /// Its first bytes; empty if it was never encoded.
    pub bytes: Vec<u8>,
    /// The purpose of such a message, in a sentence.
    pub meaning: &'static str,
}

/// The messages at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NetworkMessagesView {
    /// The moment, in microseconds of the host's time.
    pub at_us: u64,
    /// The messages that match the request, oldest first.
    pub messages: Vec<NetworkMessageRow>,
    /// How many messages the ring buffer holds.
    pub recorded: usize,
    /// How many were not recorded, because the buffer filled up between two reads.
    pub lost: u64,
    /// The contents of the selected message.
    pub detail: Option<NetworkMessageDetail>,
    /// What will be sent next if nothing else fails, from a copy of the simulated cluster; only
    /// while it is paused.
    pub following: Vec<NetworkMessageRow>,
    /// The APIs whose messages pause the cluster.
    pub breaks: Vec<&'static str>,
}

impl NetworkMessagesView {
    /// Goes back to a moment of the past, in microseconds: only what was sent and had arrived by
    /// then remains.
    pub fn rewind_to(&mut self, at_us: u64) {
        self.at_us = at_us;
        self.messages.retain(|message| message.sent_us <= at_us);
        for message in &mut self.messages {
            match message.state {
                NetworkMessageState::Delivered(then_us) if then_us > at_us => {
                    message.state = NetworkMessageState::InFlight(Some(then_us))
                }
                NetworkMessageState::Dropped(then_us, _) if then_us > at_us => {
                    message.state = NetworkMessageState::InFlight(None)
                }
                _ => {}
            }
        }

        let messages = &self.messages;
        self.detail.take_if(|detail| messages.iter().all(|message| message.id != detail.id));
    }
}

/// How many messages are kept.
pub const CAPTURED_MESSAGES_MAX: usize = 512;
