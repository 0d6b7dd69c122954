//! Records in the command language: those to write, their acknowledgement, and those that were read.

use serde::{Deserialize, Serialize};

/// Kafka's `acks`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum Acks {
    /// `acks=0`: send and forget.
    None,
    /// `acks=1`: the leader has it.
    Leader,
    /// `acks=all`: every in-sync replica has it.
    #[default]
    All,
}

/// The records that a user has entered in the console's produce form.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ProduceFormInput {
    pub topic: String,
    /// A partition, or by key and else in turn.
    pub partition: Option<i32>,
    /// The key; `None` for no key (which is not the same as an empty one).
    pub key: Option<String>,
    /// The value; `None` for a tombstone.
    pub value: Option<String>,
    pub headers: Vec<(String, String)>,
    /// How many acknowledgements to wait for.
    pub acks: Acks,
    /// How many times to send it.
    pub count: u32,
}

/// A record that was read, with its key, value and headers as text.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DisplayRecord {
    pub partition: i32,
    pub offset: i64,
    /// Its timestamp, milliseconds since 1970 UTC.
    pub timestamp_ms: i64,
    /// The key, if it has one, as text; bytes that are no UTF-8 are shown as `\xNN`.
    pub key: Option<String>,
    /// The value, or `None` for a tombstone.
    pub value: Option<String>,
    pub headers: Vec<(String, String)>,
    /// The leader epoch of its batch; −1 if the response has none.
    pub leader_epoch: i32,
    /// Key or value hold bytes that are no text: what is shown cannot be sent again.
    pub is_binary: bool,
}
