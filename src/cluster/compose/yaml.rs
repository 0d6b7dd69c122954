//! Parses the documents of a YAML file, within limits.
//!
//! Invariant: the size after the expansion of aliases is counted while the values are built.

use serde::de::{self, DeserializeSeed, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor};
use std::fmt;
use yaml_serde::value::{Tag, TaggedValue};
use yaml_serde::{Deserializer, Mapping, Value};

/// The most memory of a file's values, and what a value takes besides its text, in bytes.
const EXPANDED_BYTES_MAX: usize = 32 << 20;
const VALUE_BYTES: usize = 80;
/// The parser's time grows with the square of the open brackets. Brackets in texts can hide their
/// depth, so their number has a limit too.
const OPEN_BRACKETS_MAX: usize = 500;
const BRACKETS_MAX: usize = 15_000;

/// A value as a list: itself if it is none.
pub(crate) fn as_list(value: Option<&Value>) -> &[Value] {
    match value {
        None | Some(Value::Null) => &[],
        Some(value) => value.as_sequence().map_or(std::slice::from_ref(value), Vec::as_slice),
    }
}

/// The documents that are not empty, with their merge keys resolved.
///
/// # Errors
/// The line that is no YAML, or the limit that the text exceeds.
pub(crate) fn parse_documents(text: &str) -> Result<Vec<Value>, String> {
    if has_too_many_brackets(text) {
        return Err(format!(
            "it has more than {BRACKETS_MAX} brackets, or {OPEN_BRACKETS_MAX} within each other"
        ));
    }

    let mut builder = ValueBuilder { text, bytes_left: Some(EXPANDED_BYTES_MAX), is_key: false };
    let documents: Result<Vec<Value>, _> =
        Deserializer::from_str(text).map(|document| (&mut builder).deserialize(document)).collect();
    let mut documents = documents.map_err(|error| match builder.bytes_left {
        Some(_) => format!("{error}. Docker Compose refuses it too: correct that line"),
        // That limit is ours.
        None => error.to_string(),
    })?;

    documents.retain(|document| !document.is_null());
    documents.iter_mut().for_each(merge_keys);
    Ok(documents)
}

/// Whether a text exceeds [`OPEN_BRACKETS_MAX`] or [`BRACKETS_MAX`].
fn has_too_many_brackets(text: &str) -> bool {
    let mut depth = 0_usize;
    for byte in text.bytes() {
        match byte {
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth > OPEN_BRACKETS_MAX {
            return true;
        }
    }
    text.matches(['[', '{']).count() > BRACKETS_MAX
}

/// Builds values as Compose reads them, and fails when they have used up its bytes. The library's
/// own [`Value`] has no such limit, refuses integers above 64 bits, and takes `5_000` for a text.
struct ValueBuilder<'a> {
    text: &'a str,
    /// `None` once the limit is exceeded.
    bytes_left: Option<usize>,
    /// Whether the current value is the key of a mapping.
    is_key: bool,
}

impl ValueBuilder<'_> {
    fn spend<E: de::Error>(&mut self, bytes: usize) -> Result<(), E> {
        self.bytes_left = self.bytes_left.and_then(|left| left.checked_sub(bytes));
        match self.bytes_left {
            Some(_) => Ok(()),
            None => Err(E::custom("its aliases expand to more than 32 MiB")),
        }
    }

    /// Whether a scalar, which is a slice of the text, is a number with underscores and without
    /// quotes, as YAML 1.1 has them.
    fn is_separated_number(&self, scalar: &str) -> bool {
        let digits = scalar.trim_start_matches(['-', '+']);
        let is_number = digits.starts_with(|first: char| first.is_ascii_digit())
            && digits.bytes().all(|byte| byte.is_ascii_digit() || b"_.".contains(&byte))
            && digits.matches('.').count() <= 1;
        if self.is_key || !is_number || !digits.contains('_') {
            return false;
        }

        let start = scalar.as_ptr().addr().wrapping_sub(self.text.as_ptr().addr());
        let Some(before) = self.text.get(..start) else { return false };
        !before.ends_with(['"', '\'']) && !before.trim_end().ends_with("!!str")
    }
}

impl<'de> DeserializeSeed<'de> for &mut ValueBuilder<'_> {
    type Value = Value;

    fn deserialize<D: de::Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        self.spend(VALUE_BYTES)?;
        deserializer.deserialize_any(self)
    }
}

macro_rules! convert_scalars {
    ($($method:ident($type:ty) => $convert:expr),*) => {
        $(fn $method<E: de::Error>(self, scalar: $type) -> Result<Value, E> { Ok($convert(scalar)) })*
    };
}

/// An integer that [`Value`] cannot hold, as a text with all its digits.
fn long_integer(number: impl fmt::Display) -> Value {
    Value::String(number.to_string())
}

impl<'de> Visitor<'de> for &mut ValueBuilder<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    convert_scalars!(
        visit_bool(bool) => Value::from,
        visit_i64(i64) => Value::from,
        visit_u64(u64) => Value::from,
        visit_f64(f64) => Value::from,
        visit_i128(i128) => long_integer,
        visit_u128(u128) => long_integer
    );

    fn visit_unit<E: de::Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E: de::Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Value, E> {
        self.spend(text.len())?;
        Ok(Value::from(text))
    }

    fn visit_borrowed_str<E: de::Error>(self, text: &'de str) -> Result<Value, E> {
        if !self.is_separated_number(text) {
            return self.visit_str(text);
        }
        self.spend(text.len())?;
        self.deserialize(Deserializer::from_str(&text.replace('_', ""))).map_err(E::custom)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut sequence = Vec::new();
        while let Some(item) = items.next_element_seed(&mut *self)? {
            sequence.push(item);
        }
        Ok(Value::Sequence(sequence))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut mapping = Mapping::new();
        loop {
            self.is_key = true;
            let key = entries.next_key_seed(&mut *self)?;
            self.is_key = false;

            let Some(key) = key else { return Ok(Value::Mapping(mapping)) };
            if mapping.contains_key(&key) {
                let name = key.as_str().map(|name| format!(" with key {name:?}"));
                return Err(de::Error::custom(format!(
                    "duplicate entry{}",
                    name.unwrap_or_default()
                )));
            }
            mapping.insert(key, entries.next_value_seed(&mut *self)?);
        }
    }

    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<Value, A::Error> {
        let (tag, content) = tagged.variant::<String>()?;
        self.spend(tag.len())?;
        let value = content.newtype_variant_seed(self)?;

        // `Tag::new` panics without a name.
        if tag.is_empty() {
            return Ok(value);
        }
        Ok(Value::Tagged(Box::new(TaggedValue { tag: Tag::new(tag), value })))
    }
}

/// Resolves the keys `<<`, the inner ones first. The library's own function misses an anchor that
/// merges another one.
fn merge_keys(value: &mut Value) {
    match value {
        Value::Sequence(items) => items.iter_mut().for_each(merge_keys),
        Value::Tagged(tagged) => merge_keys(&mut tagged.value),
        Value::Mapping(mapping) => {
            mapping.values_mut().for_each(merge_keys);
            let merged = mapping.shift_remove("<<");
            for (key, value) in as_list(merged.as_ref())
                .iter()
                .filter_map(Value::as_mapping)
                .flat_map(Mapping::iter)
            {
                mapping.entry(key.clone()).or_insert_with(|| value.clone());
            }
        }
        _ => {}
    }
}
