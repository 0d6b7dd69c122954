//! Every message of Kafka that is served or requested, by its name: those of the crate
//! `kafka-protocol`, and here, a file for each family, those that it does not have. Such a message
//! is written down as in Kafka's definitions (`common/message/*.json`), with `message!`: the fields
//! in their order, each with its type. It has one version, in the flexible encoding (KIP-482).
//!
//! To add one: declare it here, name its structures in a file, and put it into `own_messages!`. The
//! table of APIs (`protocol/api.rs`) names it as any other.
//!
//! Invariant: as for the crate, requests were walked before they are read here
//! (`protocol/walk.rs`). Responses of other clusters may be truncated, and are refused then.

pub mod streams;

pub use crate::varint::put_varint;
use crate::varint::{self, VarintError};
use bytes::{Buf, BufMut, Bytes, BytesMut};
pub use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;
pub use streams::{
    StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse,
};

/// Passes the messages that are defined here to a macro, each with the version of its header.
macro_rules! own_messages {
    ($then:ident) => {
        $then! {
            StreamsGroupHeartbeatRequest = 2;
            StreamsGroupHeartbeatResponse = 1;
            StreamsGroupDescribeRequest = 2;
            StreamsGroupDescribeResponse = 1;
        }
    };
}
pub(super) use own_messages;

/// The maximum preallocation for the claimed length of an array.
const MAX_PREALLOCATED: usize = 64;

/// A type that can be written and read as a field of a message, in the flexible encoding.
pub trait WireField: Sized {
    /// Writes it.
    fn write_to(&self, to: &mut BytesMut);
    /// Reads it.
    ///
    /// # Errors
    /// If its bytes are missing or invalid.
    fn read_from(from: &mut Bytes) -> Result<Self, String>;
}

/// A value that may be null.
pub trait NullableField: Sized {
    /// Writes it, or null.
    fn write_nullable(value: Option<&Self>, to: &mut BytesMut);
    /// Reads it.
    ///
    /// # Errors
    /// As [`WireField::read_from`].
    fn read_nullable(from: &mut Bytes) -> Result<Option<Self>, String>;
}

impl<T: NullableField> WireField for Option<T> {
    fn write_to(&self, to: &mut BytesMut) {
        T::write_nullable(self.as_ref(), to);
    }

    fn read_from(from: &mut Bytes) -> Result<Option<T>, String> {
        T::read_nullable(from)
    }
}

/// A text as a field of a message.
pub fn to_str_bytes(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn truncated_error<E>(_: E) -> String {
    "it ends too early".to_owned()
}

macro_rules! impl_number_fields {
    ($($kind:ty, $put:ident, $take:ident;)*) => {
        $(impl WireField for $kind {
            fn write_to(&self, to: &mut BytesMut) {
                to.$put(*self);
            }

            fn read_from(from: &mut Bytes) -> Result<$kind, String> {
                from.$take().map_err(truncated_error)
            }
        })*
    };
}
impl_number_fields! {
    i8, put_i8, try_get_i8;
    i16, put_i16, try_get_i16;
    u16, put_u16, try_get_u16;
    i32, put_i32, try_get_i32;
    i64, put_i64, try_get_i64;
}

impl WireField for bool {
    fn write_to(&self, to: &mut BytesMut) {
        to.put_u8(u8::from(*self));
    }

    fn read_from(from: &mut Bytes) -> Result<bool, String> {
        Ok(from.try_get_u8().map_err(truncated_error)? != 0)
    }
}

fn take_varint(from: &mut Bytes) -> Result<u32, String> {
    varint::take_from_bytes(from, varint::take_u32).map_err(|error| match error {
        VarintError::Truncated => truncated_error(error),
        VarintError::TooLong => "a number of more than five bytes".to_owned(),
    })
}

/// A compact length: 0 for null, otherwise the number plus one.
fn put_compact_length(to: &mut BytesMut, length: Option<usize>) {
    put_varint(
        to,
        length.map_or(0, |length| u32::try_from(length + 1).expect("a message is below 2 GiB")),
    );
}

fn take_compact_length(from: &mut Bytes) -> Result<Option<usize>, String> {
    let length = take_varint(from)?.checked_sub(1);
    length.map(|length| usize::try_from(length).map_err(truncated_error)).transpose()
}

impl NullableField for StrBytes {
    fn write_nullable(value: Option<&StrBytes>, to: &mut BytesMut) {
        put_compact_length(to, value.map(|text| text.len()));
        to.put_slice(value.map_or("", |text| text.as_str()).as_bytes());
    }

    fn read_nullable(from: &mut Bytes) -> Result<Option<StrBytes>, String> {
        let Some(length) = take_compact_length(from)? else { return Ok(None) };
        if length > from.remaining() {
            return Err(truncated_error(()));
        }
        StrBytes::try_from(from.split_to(length)).map(Some).map_err(|error| error.to_string())
    }
}

impl<T: WireField> NullableField for Vec<T> {
    fn write_nullable(value: Option<&Vec<T>>, to: &mut BytesMut) {
        put_compact_length(to, value.map(Vec::len));
        value.into_iter().flatten().for_each(|element| element.write_to(to));
    }

    fn read_nullable(from: &mut Bytes) -> Result<Option<Vec<T>>, String> {
        let Some(length) = take_compact_length(from)? else { return Ok(None) };
        let mut elements = Vec::with_capacity(length.min(MAX_PREALLOCATED));
        for _ in 0..length {
            elements.push(T::read_from(from)?);
        }
        Ok(Some(elements))
    }
}

macro_rules! impl_non_null_fields {
    ($($kind:ty $(, $of:ident)?;)*) => {
        $(impl$(<$of: WireField>)? WireField for $kind {
            fn write_to(&self, to: &mut BytesMut) {
                NullableField::write_nullable(Some(self), to);
            }

            fn read_from(from: &mut Bytes) -> Result<$kind, String> {
                NullableField::read_nullable(from)?.ok_or_else(|| "null where a value has to be".to_owned())
            }
        })*
    };
}
impl_non_null_fields! {
    StrBytes;
    Vec<T>, T;
}

/// Skips tagged fields, which later versions have added.
pub(super) fn skip_tagged_fields(from: &mut Bytes) -> Result<(), String> {
    for _ in 0..take_varint(from)? {
        let _tag = take_varint(from)?;
        let size = usize::try_from(take_varint(from)?).map_err(truncated_error)?;
        if size > from.remaining() {
            return Err(truncated_error(()));
        }
        from.advance(size);
    }
    Ok(())
}

/// Defines a message or a structure of one, with its bytes.
macro_rules! message {
    ($(#[$doc:meta])* $name:ident { $($(#[$field_doc:meta])* $field:ident: $kind:ty,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, Default)]
        pub struct $name { $($(#[$field_doc])* pub $field: $kind,)* }

        impl $crate::messages::WireField for $name {
            fn write_to(&self, to: &mut bytes::BytesMut) {
                $($crate::messages::WireField::write_to(&self.$field, to);)*
                bytes::BufMut::put_u8(to, 0);
            }

            fn read_from(from: &mut bytes::Bytes) -> Result<$name, String> {
                let value = $name { $($field: $crate::messages::WireField::read_from(from)?,)* };
                $crate::messages::skip_tagged_fields(from)?;
                Ok(value)
            }
        }

        impl $crate::messages::NullableField for $name {
            fn write_nullable(value: Option<&$name>, to: &mut bytes::BytesMut) {
                bytes::BufMut::put_i8(to, if value.is_some() { 1 } else { -1 });
                if let Some(value) = value {
                    $crate::messages::WireField::write_to(value, to);
                }
            }

            fn read_nullable(from: &mut bytes::Bytes) -> Result<Option<$name>, String> {
                let is_there = <i8 as $crate::messages::WireField>::read_from(from)? >= 0;
                if is_there { $crate::messages::WireField::read_from(from).map(Some) } else { Ok(None) }
            }
        }
    };
}
use message;

#[cfg(test)]
#[expect(unreachable_pub, reason = "the macro defines public messages")]
mod tests {
    use super::*;

    message! {
        /// One of every kind.
        Sample {
            number: i32,
            text: StrBytes,
            /// No text.
            nothing: Option<StrBytes>,
            /// Numbers.
            many: Vec<i16>,
            /// A structure.
            inside: Option<Inside>,
        }
    }
    message! {
        /// A structure.
        Inside {
            /// Whether.
            is_it: bool,
        }
    }

    #[test]
    fn a_message_round_trips_and_unknown_tagged_fields_are_skipped() {
        let sample = Sample {
            number: 7,
            text: StrBytes::from_static_str("orders"),
            nothing: None,
            many: vec![1, 2],
            inside: Some(Inside { is_it: true }),
        };
        let mut bytes = BytesMut::new();
        sample.write_to(&mut bytes);
        assert_eq!(&bytes[..], b"\0\0\0\x07\x07orders\0\x03\0\x01\0\x02\x01\x01\0\0");
        assert_eq!(Sample::read_from(&mut bytes.clone().freeze()), Ok(sample.clone()));
        for end in 0..bytes.len() {
            assert!(
                Sample::read_from(&mut bytes.clone().freeze().slice(..end)).is_err(),
                "cut at {end}"
            );
        }
        let last = bytes.len() - 1;
        bytes.truncate(last);
        bytes.put_slice(&[1, 9, 2, 0xAB, 0xCD]);
        assert_eq!(Sample::read_from(&mut bytes.freeze()), Ok(sample));
    }
}
