//! Writes MessagePack, with structures as maps and variants by name. `unpack` reads it.
//!
//! Invariant: everything has its shortest form, so equal values are equal bytes.

use super::unpack::MsgpackError;
use serde::ser::{
    Error, Serialize, SerializeMap, SerializeSeq, SerializeStruct, SerializeStructVariant, SerializeTuple,
    SerializeTupleStruct, SerializeTupleVariant, Serializer,
};
use std::fmt::Display;
use std::io::Write;

impl Error for MsgpackError {
    fn custom<T: Display>(message: T) -> MsgpackError {
        MsgpackError::Content(message.to_string())
    }
}

type Result<T = ()> = std::result::Result<T, MsgpackError>;

/// A serde serializer that writes MessagePack.
pub(in super::super) struct MsgpackSerializer<'w> {
    to: &'w mut dyn Write,
}

/// The first bytes of what has a length: the first with the length in it, below a limit, and those that one, two and
/// four bytes with the length follow. Zero: there is no such form.
struct LengthMarkers(u8, u8, [u8; 3]);

const TEXT: LengthMarkers = LengthMarkers(0xa0, 32, [0xd9, 0xda, 0xdb]);
const BYTES: LengthMarkers = LengthMarkers(0, 0, [0xc4, 0xc5, 0xc6]);
const LIST: LengthMarkers = LengthMarkers(0x90, 16, [0, 0xdc, 0xdd]);
const MAP: LengthMarkers = LengthMarkers(0x80, 16, [0, 0xde, 0xdf]);

impl<'w> MsgpackSerializer<'w> {
    pub(in super::super) fn new(to: &'w mut dyn Write) -> MsgpackSerializer<'w> {
        MsgpackSerializer { to }
    }

    fn put(&mut self, head: u8, rest: &[u8]) -> Result {
        self.to.write_all(&[head])?;
        Ok(self.to.write_all(rest)?)
    }

    fn head(&mut self, LengthMarkers(short, limit, long): &LengthMarkers, length: usize) -> Result {
        match (u8::try_from(length), u16::try_from(length), u32::try_from(length)) {
            (Ok(length), ..) if length < *limit => self.put(short | length, &[]),
            (Ok(length), ..) if long[0] != 0 => self.put(long[0], &[length]),
            (_, Ok(length), _) => self.put(long[1], &length.to_be_bytes()),
            (.., Ok(length)) => self.put(long[2], &length.to_be_bytes()),
            _ => Err(MsgpackError::Content("it is longer than 4 GB".to_owned())),
        }
    }

    /// A list or a map of `length` items.
    fn items(&mut self, heads: &'static LengthMarkers, length: Option<usize>) -> Result<CompoundSerializer<'_, 'w>> {
        if let Some(length) = length {
            self.head(heads, length)?;
        }
        Ok(CompoundSerializer { to: self, heads, held: length.is_none().then(Vec::new), count: 0 })
    }

    /// A variant with content: a map with one pair.
    fn variant(&mut self, name: &str) -> Result {
        self.head(&MAP, 1)?;
        self.serialize_str(name)
    }
}

/// Writes the items of a list, or the pairs of a map.
pub(in super::super) struct CompoundSerializer<'a, 'w> {
    to: &'a mut MsgpackSerializer<'w>,
    heads: &'static LengthMarkers,
    /// Items whose number is not known before the last one.
    held: Option<Vec<u8>>,
    count: usize,
}

impl CompoundSerializer<'_, '_> {
    fn add<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        self.count += 1;
        match &mut self.held {
            None => value.serialize(&mut *self.to),
            Some(held) => value.serialize(&mut MsgpackSerializer::new(held)),
        }
    }

    fn finish(self) -> Result {
        let Some(held) = self.held else { return Ok(()) };
        // In a map, a pair counts once.
        let length = if self.heads.0 == MAP.0 { self.count / 2 } else { self.count };
        self.to.head(self.heads, length)?;
        Ok(self.to.to.write_all(&held)?)
    }
}

macro_rules! of_items {
    ($($of:ident $add:ident)*) => {$(
        impl $of for CompoundSerializer<'_, '_> {
            type Ok = ();
            type Error = MsgpackError;

            fn $add<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
                self.add(value)
            }

            fn end(self) -> Result {
                self.finish()
            }
        }
    )*};
}

macro_rules! of_fields {
    ($($of:ident)*) => {$(
        impl $of for CompoundSerializer<'_, '_> {
            type Ok = ();
            type Error = MsgpackError;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Result {
                self.to.serialize_str(name)?;
                self.add(value)
            }

            fn end(self) -> Result {
                Ok(())
            }
        }
    )*};
}

of_items!(SerializeSeq serialize_element SerializeTuple serialize_element);
of_items!(SerializeTupleStruct serialize_field SerializeTupleVariant serialize_field);
of_fields!(SerializeStruct SerializeStructVariant);

impl SerializeMap for CompoundSerializer<'_, '_> {
    type Ok = ();
    type Error = MsgpackError;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result {
        self.add(key)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        self.add(value)
    }

    fn end(self) -> Result {
        self.finish()
    }
}

macro_rules! numbers {
    ($($name:ident $type:ty => $wide:ident)*) => {$(
        fn $name(self, value: $type) -> Result {
            self.$wide(value.into())
        }
    )*};
}

impl<'a, 'w> Serializer for &'a mut MsgpackSerializer<'w> {
    type Ok = ();
    type Error = MsgpackError;
    type SerializeSeq = CompoundSerializer<'a, 'w>;
    type SerializeTuple = CompoundSerializer<'a, 'w>;
    type SerializeTupleStruct = CompoundSerializer<'a, 'w>;
    type SerializeTupleVariant = CompoundSerializer<'a, 'w>;
    type SerializeMap = CompoundSerializer<'a, 'w>;
    type SerializeStruct = CompoundSerializer<'a, 'w>;
    type SerializeStructVariant = CompoundSerializer<'a, 'w>;

    numbers! {
        serialize_i8 i8 => serialize_i64
        serialize_i16 i16 => serialize_i64
        serialize_i32 i32 => serialize_i64
        serialize_u8 u8 => serialize_u64
        serialize_u16 u16 => serialize_u64
        serialize_u32 u32 => serialize_u64
    }

    fn serialize_bool(self, value: bool) -> Result {
        self.put(0xc2 | u8::from(value), &[])
    }

    fn serialize_i64(self, value: i64) -> Result {
        if let Ok(value) = u64::try_from(value) {
            return self.serialize_u64(value);
        }
        match (i8::try_from(value), i16::try_from(value), i32::try_from(value)) {
            // The byte of such a number is its own head.
            (Ok(value @ -32..), ..) => self.put(value.to_be_bytes()[0], &[]),
            (Ok(value), ..) => self.put(0xd0, &value.to_be_bytes()),
            (_, Ok(value), _) => self.put(0xd1, &value.to_be_bytes()),
            (.., Ok(value)) => self.put(0xd2, &value.to_be_bytes()),
            _ => self.put(0xd3, &value.to_be_bytes()),
        }
    }

    fn serialize_u64(self, value: u64) -> Result {
        match (u8::try_from(value), u16::try_from(value), u32::try_from(value)) {
            (Ok(value @ ..0x80), ..) => self.put(value, &[]),
            (Ok(value), ..) => self.put(0xcc, &[value]),
            (_, Ok(value), _) => self.put(0xcd, &value.to_be_bytes()),
            (.., Ok(value)) => self.put(0xce, &value.to_be_bytes()),
            _ => self.put(0xcf, &value.to_be_bytes()),
        }
    }

    fn serialize_f32(self, value: f32) -> Result {
        self.put(0xca, &value.to_be_bytes())
    }

    fn serialize_f64(self, value: f64) -> Result {
        self.put(0xcb, &value.to_be_bytes())
    }

    fn serialize_char(self, value: char) -> Result {
        self.serialize_str(value.encode_utf8(&mut [0; 4]))
    }

    fn serialize_str(self, value: &str) -> Result {
        self.head(&TEXT, value.len())?;
        Ok(self.to.write_all(value.as_bytes())?)
    }

    fn serialize_bytes(self, value: &[u8]) -> Result {
        self.head(&BYTES, value.len())?;
        Ok(self.to.write_all(value)?)
    }

    fn serialize_none(self) -> Result {
        self.put(0xc0, &[])
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result {
        value.serialize(self)
    }

    fn serialize_unit(self) -> Result {
        self.put(0xc0, &[])
    }

    fn serialize_unit_struct(self, _: &'static str) -> Result {
        self.put(0xc0, &[])
    }

    fn serialize_unit_variant(self, _: &'static str, _: u32, variant: &'static str) -> Result {
        self.serialize_str(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &'static str, value: &T) -> Result {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Result {
        self.variant(variant)?;
        value.serialize(self)
    }

    fn serialize_seq(self, length: Option<usize>) -> Result<CompoundSerializer<'a, 'w>> {
        self.items(&LIST, length)
    }

    fn serialize_tuple(self, length: usize) -> Result<CompoundSerializer<'a, 'w>> {
        self.items(&LIST, Some(length))
    }

    fn serialize_tuple_struct(self, _: &'static str, length: usize) -> Result<CompoundSerializer<'a, 'w>> {
        self.items(&LIST, Some(length))
    }

    fn serialize_tuple_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        length: usize,
    ) -> Result<CompoundSerializer<'a, 'w>> {
        self.variant(variant)?;
        self.items(&LIST, Some(length))
    }

    fn serialize_map(self, length: Option<usize>) -> Result<CompoundSerializer<'a, 'w>> {
        self.items(&MAP, length)
    }

    fn serialize_struct(self, _: &'static str, length: usize) -> Result<CompoundSerializer<'a, 'w>> {
        self.items(&MAP, Some(length))
    }

    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        length: usize,
    ) -> Result<CompoundSerializer<'a, 'w>> {
        self.variant(variant)?;
        self.items(&MAP, Some(length))
    }

    /// UUIDs are written as bytes.
    fn is_human_readable(&self) -> bool {
        false
    }
}

/// A value as MessagePack.
#[cfg(test)]
pub(in super::super) fn packed<T: Serialize>(value: &T) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    value.serialize(&mut MsgpackSerializer::new(&mut bytes))?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[derive(serde::Serialize)]
    enum Shape {
        Dot,
        Circle(u8),
        Line(i8, i8),
        Box { width: u8 },
    }

    /// Lists without a length before their end.
    struct Unknown(u8);

    impl Serialize for Unknown {
        fn serialize<S: Serializer>(&self, to: S) -> std::result::Result<S::Ok, S::Error> {
            to.collect_seq((0..self.0).filter(|number| number % 2 == 0))
        }
    }

    /// As in <https://github.com/msgpack/msgpack/blob/master/spec.md>.
    #[test]
    fn everything_has_its_shortest_form() {
        let check = |written: Result<Vec<u8>>, head: &[u8], length: usize| {
            let bytes = written.expect("written");
            assert_eq!((&bytes[..head.len()], bytes.len()), (head, length), "{head:x?}");
        };
        for (number, bytes) in [
            (0, &[0][..]),
            (127, &[0x7f]),
            (128, &[0xcc, 0x80]),
            (256, &[0xcd, 1, 0]),
            (65_536, &[0xce, 0, 1, 0, 0]),
            (1 << 32, &[0xcf, 0, 0, 0, 1, 0, 0, 0, 0]),
            (-32, &[0xe0]),
            (-33, &[0xd0, 0xdf]),
            (-129, &[0xd1, 0xff, 0x7f]),
            (-32_769, &[0xd2, 0xff, 0xff, 0x7f, 0xff]),
            (i64::MIN, &[0xd3, 0x80, 0, 0, 0, 0, 0, 0, 0]),
        ] {
            check(packed(&number), bytes, bytes.len());
        }
        check(packed(&(None::<u8>, false, true, 1.5_f32, -2.0_f64)), &[0x95, 0xc0, 0xc2, 0xc3, 0xca, 0x3f, 0xc0], 18);
        for (length, head) in
            [(31, &[0xbf][..]), (32, &[0xd9, 32]), (256, &[0xda, 1, 0]), (65_536, &[0xdb, 0, 1, 0, 0])]
        {
            check(packed(&"x".repeat(length)), head, head.len() + length);
        }
        for (length, head) in [(15, &[0x9f][..]), (16, &[0xdc, 0, 16]), (65_536, &[0xdd, 0, 1, 0, 0])] {
            check(packed(&vec![1_u8; length]), head, head.len() + length);
        }
        check(packed(&BTreeMap::from([(1_u8, 2_u8), (3, 4)])), &[0x82, 1, 2, 3, 4], 5);
        check(packed(&Unknown(5)), &[0x93, 0, 2, 4], 4);
        check(packed(&uuid::Uuid::nil()), &[0xc4, 16, 0], 18);
        let shapes = (Shape::Dot, Shape::Circle(1), Shape::Line(2, -1), Shape::Box { width: 7 });
        check(
            packed(&shapes),
            b"\x94\xa3Dot\x81\xa6Circle\x01\x81\xa4Line\x92\x02\xff\x81\xa3Box\x81\xa5width\x07",
            36,
        );
    }
}
