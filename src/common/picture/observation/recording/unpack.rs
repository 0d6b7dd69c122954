//! Reads MessagePack, with structures as maps and variants by name, as `pack` writes it.
//!
//! `rmp-serde` could do both, but it generates its code for each type: two megabytes of the program. Here one function
//! reads the next value, and the types convert it.
//!
//! Invariant: memory and depth are bounded by the actual input and by [`DEPTH_MAX`], also for damaged files.

use serde::de::{self, DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor};
use std::fmt::Display;
use std::io::{self, BufRead, ErrorKind, Read};

/// The maximum depth of nested structures.
const DEPTH_MAX: u32 = 100;
/// The byte that means no value,
const NIL: u8 = 0xc0;
/// ... and the first one of a map with one pair.
const ONE_PAIR: u8 = 0x81;

/// Why a value cannot be read.
#[derive(Debug, thiserror::Error)]
pub(in super::super) enum MsgpackError {
    /// The file ends too early, or cannot be read at all.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The content is not what is expected.
    #[error("{0}")]
    Content(String),
}

impl de::Error for MsgpackError {
    fn custom<T: Display>(message: T) -> MsgpackError {
        MsgpackError::Content(message.to_string())
    }
}

type Result<T> = std::result::Result<T, MsgpackError>;

/// A serde deserializer that reads MessagePack.
pub(in super::super) struct MsgpackDeserializer<'r> {
    from: &'r mut dyn BufRead,
    /// The last text or bytes.
    buffer: Vec<u8>,
    depth: u32,
}

/// The next value.
#[derive(Debug)]
enum Token {
    Nil,
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    Float(f64),
    /// The text is in the buffer.
    Text,
    /// The bytes are in the buffer.
    Bytes,
    /// A list with this many items.
    List(u32),
    /// A map with this many pairs.
    Map(u32),
}

impl Token {
    fn unexpected(&self, expected: &str) -> MsgpackError {
        MsgpackError::Content(format!("{self:?} where {expected} is expected"))
    }
}

impl<'r> MsgpackDeserializer<'r> {
    pub(in super::super) fn new(from: &'r mut dyn BufRead) -> MsgpackDeserializer<'r> {
        MsgpackDeserializer { from, buffer: Vec::new(), depth: 0 }
    }

    fn token(&mut self) -> Result<Token> {
        Ok(match u8::from_be_bytes(self.bytes()?) {
            NIL => Token::Nil,
            0xc2 => Token::Bool(false),
            0xc3 => Token::Bool(true),
            number @ ..0x80 => Token::Unsigned(number.into()),
            number @ 0xe0.. => Token::Signed(i8::from_be_bytes([number]).into()),
            0xcc => Token::Unsigned(u8::from_be_bytes(self.bytes()?).into()),
            0xcd => Token::Unsigned(u16::from_be_bytes(self.bytes()?).into()),
            0xce => Token::Unsigned(u32::from_be_bytes(self.bytes()?).into()),
            0xcf => Token::Unsigned(u64::from_be_bytes(self.bytes()?)),
            0xd0 => Token::Signed(i8::from_be_bytes(self.bytes()?).into()),
            0xd1 => Token::Signed(i16::from_be_bytes(self.bytes()?).into()),
            0xd2 => Token::Signed(i32::from_be_bytes(self.bytes()?).into()),
            0xd3 => Token::Signed(i64::from_be_bytes(self.bytes()?)),
            0xca => Token::Float(f32::from_be_bytes(self.bytes()?).into()),
            0xcb => Token::Float(f64::from_be_bytes(self.bytes()?)),
            head @ 0xa0..0xc0 => self.buffered(u32::from(head & 0x1f), Token::Text)?,
            head @ 0x90..0xa0 => Token::List(u32::from(head & 0x0f)),
            head @ 0x80..0x90 => Token::Map(u32::from(head & 0x0f)),
            0xdc => Token::List(u16::from_be_bytes(self.bytes()?).into()),
            0xdd => Token::List(u32::from_be_bytes(self.bytes()?)),
            0xde => Token::Map(u16::from_be_bytes(self.bytes()?).into()),
            0xdf => Token::Map(u32::from_be_bytes(self.bytes()?)),
            head @ (0xd9 | 0xc4) => {
                let length = u8::from_be_bytes(self.bytes()?).into();
                self.buffered(length, if head == 0xd9 { Token::Text } else { Token::Bytes })?
            }
            head @ (0xda | 0xc5) => {
                let length = u16::from_be_bytes(self.bytes()?).into();
                self.buffered(length, if head == 0xda { Token::Text } else { Token::Bytes })?
            }
            head @ (0xdb | 0xc6) => {
                let length = u32::from_be_bytes(self.bytes()?);
                self.buffered(length, if head == 0xdb { Token::Text } else { Token::Bytes })?
            }
            head @ (0xc1 | 0xc7..=0xc9 | 0xd4..=0xd8) => {
                return Err(MsgpackError::Content(format!("{head:#x} is never written")));
            }
        })
    }

    fn bytes<const N: usize>(&mut self) -> Result<[u8; N]> {
        let mut bytes = [0; N];
        self.from.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    fn buffered(&mut self, length: u32, token: Token) -> Result<Token> {
        self.buffer.clear();
        let read = Read::take(&mut self.from, length.into()).read_to_end(&mut self.buffer)?;
        if read as u64 == u64::from(length) { Ok(token) } else { Err(io::Error::from(ErrorKind::UnexpectedEof).into()) }
    }

    /// The last text.
    fn text(&self) -> Result<&str> {
        str::from_utf8(&self.buffer).map_err(<MsgpackError as de::Error>::custom)
    }

    fn list<'de, V: Visitor<'de>>(&mut self, length: u32, visitor: V) -> Result<V::Value> {
        let mut items = self.items(length)?;
        let value = visitor.visit_seq(&mut items)?;
        items.end()?;
        Ok(value)
    }

    fn map<'de, V: Visitor<'de>>(&mut self, length: u32, visitor: V) -> Result<V::Value> {
        let mut items = self.items(length)?;
        let value = visitor.visit_map(&mut items)?;
        items.end()?;
        Ok(value)
    }

    /// The items of a list or a map.
    fn items(&mut self, length: u32) -> Result<CompoundAccess<'_, 'r>> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(MsgpackError::Content("it is too deep".to_owned()));
        }
        Ok(CompoundAccess { from: self, left: length })
    }

    /// The first byte of the next value.
    fn peek(&mut self) -> Result<u8> {
        let next = self.from.fill_buf()?.first().copied().ok_or(ErrorKind::UnexpectedEof);
        Ok(next.map_err(io::Error::from)?)
    }
}

impl<'de> Deserializer<'de> for &mut MsgpackDeserializer<'_> {
    type Error = MsgpackError;

    /// For numbers and texts, and for values of unknown type.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Nil => visitor.visit_unit(),
            Token::Bool(value) => visitor.visit_bool(value),
            Token::Unsigned(value) => visitor.visit_u64(value),
            Token::Signed(value) => visitor.visit_i64(value),
            Token::Float(value) => visitor.visit_f64(value),
            Token::Text => visitor.visit_str(self.text()?),
            Token::Bytes => visitor.visit_bytes(&self.buffer),
            Token::List(length) => self.list(length, visitor),
            Token::Map(length) => self.map(length, visitor),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.deserialize_map(visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Map(length) => self.map(length, visitor),
            other => Err(other.unexpected("a map")),
        }
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _length: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _length: usize,
        visitor: V,
    ) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::List(length) => self.list(length, visitor),
            other => Err(other.unexpected("a list")),
        }
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Text => visitor.visit_str(self.text()?),
            other => Err(other.unexpected("a name")),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if self.peek()? == NIL {
            self.from.consume(1);
            return visitor.visit_none();
        }
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _name: &'static str, visitor: V) -> Result<V::Value> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        // A name alone, or a map with one pair: the name and the content of the variant.
        let has_content = self.peek()? == ONE_PAIR;
        if has_content {
            self.from.consume(1);
        }
        visitor.visit_enum(Variant { from: self, has_content })
    }

    /// UUIDs are read from bytes.
    fn is_human_readable(&self) -> bool {
        false
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct ignored_any
    }
}

/// The rest of a list or a map.
struct CompoundAccess<'a, 'r> {
    from: &'a mut MsgpackDeserializer<'r>,
    left: u32,
}

impl CompoundAccess<'_, '_> {
    /// Leaves the list or map, which must have no items left.
    fn end(self) -> Result<()> {
        self.from.depth -= 1;
        match self.left {
            0 => Ok(()),
            left => Err(MsgpackError::Content(format!("{left} more than expected"))),
        }
    }
}

impl<'de> SeqAccess<'de> for &mut CompoundAccess<'_, '_> {
    type Error = MsgpackError;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        if self.left == 0 {
            return Ok(None);
        }
        self.left -= 1;
        seed.deserialize(&mut *self.from).map(Some)
    }

    fn size_hint(&self) -> Option<usize> {
        usize::try_from(self.left).ok()
    }
}

impl<'de> MapAccess<'de> for &mut CompoundAccess<'_, '_> {
    type Error = MsgpackError;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>> {
        SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value> {
        seed.deserialize(&mut *self.from)
    }

    fn size_hint(&self) -> Option<usize> {
        usize::try_from(self.left).ok()
    }
}

struct Variant<'a, 'r> {
    from: &'a mut MsgpackDeserializer<'r>,
    has_content: bool,
}

impl Variant<'_, '_> {
    fn expect_content(&self, is_expected: bool) -> Result<()> {
        let message =
            if is_expected { "a variant lacks its content" } else { "a variant has content that it cannot have" };
        if self.has_content == is_expected { Ok(()) } else { Err(MsgpackError::Content(message.to_owned())) }
    }
}

impl<'de> EnumAccess<'de> for Variant<'_, '_> {
    type Error = MsgpackError;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self)> {
        let name = seed.deserialize(&mut *self.from)?;
        Ok((name, self))
    }
}

impl<'de> VariantAccess<'de> for Variant<'_, '_> {
    type Error = MsgpackError;

    fn unit_variant(self) -> Result<()> {
        self.expect_content(false)
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value> {
        self.expect_content(true)?;
        seed.deserialize(self.from)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _length: usize, visitor: V) -> Result<V::Value> {
        self.expect_content(true)?;
        self.from.deserialize_seq(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, _fields: &'static [&'static str], visitor: V) -> Result<V::Value> {
        self.expect_content(true)?;
        self.from.deserialize_map(visitor)
    }
}

#[cfg(test)]
mod tests {
    use super::super::pack::packed;
    use super::*;
    use serde::{Deserialize, Serialize};
    use std::collections::BTreeMap;
    use uuid::Uuid;

    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    enum Variants {
        Plain,
        One(u8),
        Two(i64, String),
        Named { of: Option<Box<Everything>> },
    }

    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    struct Wrapped(u32);

    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    struct Everything {
        numbers: Vec<i64>,
        large: u64,
        fractions: (f32, f64),
        letter: char,
        is_true: bool,
        id: Uuid,
        wrapped: Wrapped,
        nothing: (),
        words: BTreeMap<(u8, i32), Option<String>>,
        kinds: Vec<Variants>,
    }

    fn everything(depth: u32) -> Everything {
        let inner = (depth > 0).then(|| Box::new(everything(depth - 1)));
        let numbers = [0, 1, 127, 128, 255, 256, 65_535, 65_536, 1 << 32, i64::MAX];
        Everything {
            numbers: numbers.iter().flat_map(|number| [*number, -*number]).chain([i64::MIN]).collect(),
            large: u64::MAX,
            fractions: (0.1, -1.0 / 3.0),
            letter: 'ß',
            is_true: true,
            id: Uuid::from_u128(u128::MAX / 3),
            wrapped: Wrapped(9),
            nothing: (),
            words: [((1, -2), Some("x".repeat(300))), ((2, 7), None), ((3, 7), Some("y".repeat(70_000)))].into(),
            kinds: vec![
                Variants::Plain,
                Variants::One(1),
                Variants::Two(-5, String::new()),
                Variants::Named { of: inner },
            ],
        }
    }

    fn unpack<T: for<'de> Deserialize<'de>>(mut bytes: &[u8]) -> Result<T> {
        T::deserialize(&mut MsgpackDeserializer::new(&mut bytes))
    }

    #[test]
    fn everything_that_is_written_is_read() {
        let written = everything(3);
        let bytes = packed(&written).expect("written");
        assert_eq!(unpack::<Everything>(&bytes).expect("read"), written);
    }

    /// A later version has fields that this one does not know.
    #[test]
    fn unknown_fields_are_passed_over() {
        #[derive(Debug, PartialEq, Deserialize)]
        struct Less {
            letter: char,
            #[serde(default)]
            more: u8,
        }
        let bytes = packed(&everything(1)).expect("written");
        assert_eq!(unpack::<Less>(&bytes).expect("read"), Less { letter: 'ß', more: 0 });
    }

    #[test]
    fn truncated_or_mismatched_input_is_rejected() {
        let bytes = packed(&everything(0)).expect("written");
        for end in (0..bytes.len()).step_by(97) {
            assert!(matches!(unpack::<Everything>(&bytes[..end]), Err(MsgpackError::Io(_))), "cut at {end}");
        }
        let refused = [
            (vec![0xDB, 0xFF, 0xFF, 0xFF, 0xFF, b'a'], "a text of 4 GiB"),
            (vec![0xDD, 0xFF, 0xFF, 0xFF, 0xFF, 1], "a list of 4 G numbers"),
            (vec![0x91; 100_000], "lists in lists"),
            (vec![0xC1], "a marker that is never used"),
        ];
        for (bytes, what) in refused {
            assert!(unpack::<de::IgnoredAny>(&bytes).is_err(), "{what}");
        }
        assert!(unpack::<(u8, u8)>(&[0x93, 1, 2, 3]).is_err(), "three where there are two");
        assert!(unpack::<Variants>(&packed(&"One").expect("written")).is_err(), "a variant without content");
    }
}
