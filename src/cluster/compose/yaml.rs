//! Parses the documents of a YAML file, within limits.
//!
//! Invariant: the size after the expansion of aliases is counted before anything is built.

use serde::Deserialize;
use serde::de::{
    self, DeserializeSeed, EnumAccess, IgnoredAny, MapAccess, SeqAccess, VariantAccess, Visitor,
};
use std::collections::BTreeSet;
use std::fmt;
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

    let invalid = |error| format!("{error}. Docker Compose refuses it too: correct that line");
    let mut scan = ValueScan {
        text,
        bytes_left: EXPANDED_BYTES_MAX,
        is_key: false,
        separators: BTreeSet::new(),
    };
    Deserializer::from_str(text)
        .try_for_each(|document| (&mut scan).deserialize(document))
        .map_err(invalid)?;

    // Compose reads `5_000` as a number, as YAML 1.1 does. The library reads a text, which looks
    // like a quoted one afterwards.
    let without_separators: String = text
        .char_indices()
        .filter(|(offset, _)| !scan.separators.contains(offset))
        .map(|(_, letter)| letter)
        .collect();

    let text = without_separators.as_str();
    let mut documents = Deserializer::from_str(text)
        .map(Value::deserialize)
        .collect::<Result<Vec<_>, _>>()
        .map_err(invalid)?;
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

/// Visits every value, fails when they have used up its bytes, and finds the underscores in
/// numbers.
struct ValueScan<'a> {
    text: &'a str,
    bytes_left: usize,
    /// Whether the current value is the key of a mapping.
    is_key: bool,
    /// The offsets of those underscores in `text`.
    separators: BTreeSet<usize>,
}

impl ValueScan<'_> {
    fn spend<E: de::Error>(&mut self, bytes: usize) -> Result<(), E> {
        let left = self.bytes_left.checked_sub(bytes);
        self.bytes_left =
            left.ok_or_else(|| E::custom("its aliases expand to more than 32 MiB"))?;
        Ok(())
    }

    /// Notes the underscores of a scalar, which is a slice of the text, if it is a number without
    /// quotes.
    fn find_separators(&mut self, scalar: &str) {
        let digits = scalar.trim_start_matches(['-', '+']);
        let is_number = digits.starts_with(|first: char| first.is_ascii_digit())
            && digits.bytes().all(|byte| byte.is_ascii_digit() || b"_.".contains(&byte))
            && digits.matches('.').count() <= 1;
        if self.is_key || !is_number {
            return;
        }

        let start = scalar.as_ptr().addr().wrapping_sub(self.text.as_ptr().addr());
        let Some(before) = self.text.get(..start) else { return };
        if !before.ends_with(['"', '\'']) && !before.trim_end().ends_with("!!str") {
            self.separators.extend(scalar.match_indices('_').map(|(offset, _)| start + offset));
        }
    }
}

impl<'de> DeserializeSeed<'de> for &mut ValueScan<'_> {
    type Value = ();

    fn deserialize<D: de::Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        self.spend(VALUE_BYTES)?;
        deserializer.deserialize_any(self)
    }
}

macro_rules! accept_scalars {
    ($($method:ident($($type:ty)?)),*) => {
        $(fn $method<E: de::Error>(self $(, _: $type)?) -> Result<(), E> { Ok(()) })*
    };
}

impl<'de> Visitor<'de> for &mut ValueScan<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    accept_scalars!(
        visit_unit(),
        visit_none(),
        visit_bool(bool),
        visit_i64(i64),
        visit_u64(u64),
        visit_f64(f64)
    );

    fn visit_str<E: de::Error>(self, text: &str) -> Result<(), E> {
        self.spend(text.len())
    }

    fn visit_borrowed_str<E: de::Error>(self, text: &'de str) -> Result<(), E> {
        self.find_separators(text);
        self.spend(text.len())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(&mut *self)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<(), A::Error> {
        loop {
            self.is_key = true;
            let key = entries.next_key_seed(&mut *self)?;
            self.is_key = false;
            if key.is_none() {
                return Ok(());
            }
            entries.next_value_seed(&mut *self)?;
        }
    }

    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<(), A::Error> {
        tagged.variant::<IgnoredAny>()?.1.newtype_variant_seed(self)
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
