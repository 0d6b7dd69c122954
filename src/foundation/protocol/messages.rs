//! The messages of the crate `kafka-protocol`, which the macros of `api.rs` name through this
//! module, and the conversion of text to their fields.

pub use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;

/// A text as a field of a message.
pub fn to_str_bytes(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
