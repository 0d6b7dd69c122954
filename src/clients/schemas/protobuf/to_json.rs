//! Converts a Protobuf message to JSON by the mapping of the specification, but with 64-bit
//! integers as numbers and with the field names of the schema.
//!
//! Invariant: every message has a text, up to a limit of its length. A value that the mapping
//! cannot express, such as a time after the year 9999 or an `Any` of an unknown type, is written by
//! its fields, and read as the same value.

use super::super::json::write_quoted;
use super::super::limits::{self, SchemaLimit};
use super::builtin::well_known_name;
use super::{is_valid_duration, is_valid_timestamp, type_name_from_url};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost_types::{Duration, Timestamp};
use prost_reflect::{DynamicMessage, Kind, MapKey, ReflectMessage, Value};
use std::collections::HashMap;
use std::fmt::{Display, Write};

/// The most levels of nested `Any` messages; the next one stays in bytes.
const ANY_DEPTH_MAX: usize = 16;
/// Below this many messages an `Any` stays in bytes, too: `prost` limits the depth only for each
/// one alone.
const DEPTH_MAX: usize = 100;

/// The output.
struct ProtoJsonWriter {
    text: String,
    /// How many `Any` messages enclose the next value.
    any_depth: usize,
    /// How many messages enclose the next value.
    depth: usize,
    /// The fields of all messages so far. They count as text, because those that are not set take
    /// time too.
    fields: usize,
    limit: SchemaLimit,
}

impl ProtoJsonWriter {
    fn size(&self) -> usize {
        self.text.len() + self.fields
    }

    fn push(&mut self, value: impl Display) {
        let _ = write!(self.text, "{value}");
    }
}

/// The text of a message with this many bytes.
///
/// # Errors
/// If it is too long: an empty message takes two bytes, and its text has every field.
pub(super) fn to_json(message: &DynamicMessage, bytes: usize) -> Result<String, String> {
    let text = String::with_capacity(3 * bytes);
    let limit = limits::DECODED_SIZE.for_record(bytes);
    let mut out = ProtoJsonWriter { text, any_depth: 0, depth: 0, fields: 0, limit };
    self::write_message(message, &mut out);
    limit.check(out.size())?;
    Ok(out.text)
}

fn write_message(message: &DynamicMessage, out: &mut ProtoJsonWriter) {
    if out.size() > out.limit.max {
        return;
    }

    out.depth += 1;
    if !try_write_well_known(message, out) {
        out.text.push('{');
        write_fields(message, false, out);
        out.text.push('}');
    }
    out.depth -= 1;
}

/// Adds fields: those that are set, and those that always have a value. `needs_comma`: others
/// precede them.
fn write_fields(message: &DynamicMessage, mut needs_comma: bool, out: &mut ProtoJsonWriter) {
    let mut name = |name: &str, out: &mut ProtoJsonWriter| {
        if needs_comma {
            out.text.push(',');
        }
        needs_comma = true;
        write_quoted(name, &mut out.text);
        out.text.push(':');
    };

    let descriptor = message.descriptor();
    out.fields += descriptor.fields().len();
    for field in
        descriptor.fields().filter(|field| !field.supports_presence() || message.has_field(field))
    {
        // Parsers would take its name for the other field's.
        let is_taken = field.name() != field.json_name()
            && descriptor.get_field_by_json_name(field.name()).is_some();
        name(if is_taken { field.json_name() } else { field.name() }, out);
        write_value(&message.get_field(&field), &field.kind(), out);
    }

    for (extension, found) in message.extensions() {
        name(extension.json_name(), out);
        write_value(found, &extension.kind(), out);
    }
}

/// Adds a message with a special notation. False: it has none, or none for this value.
fn try_write_well_known(message: &DynamicMessage, out: &mut ProtoJsonWriter) -> bool {
    let descriptor = message.descriptor();
    let Some(name) = well_known_name(&descriptor) else { return false };

    match name {
        "Any" => write_any(message, out),
        "Timestamp" => match message.transcode_to::<Timestamp>() {
            Ok(time) if is_valid_timestamp(&time) => write_quoted(&time.to_string(), &mut out.text),
            _ => return false,
        },
        "Duration" => match message.transcode_to::<Duration>() {
            Ok(duration) if is_valid_duration(&duration) => {
                write_quoted(&duration.to_string(), &mut out.text)
            }
            _ => return false,
        },
        "FieldMask" => {
            let paths = message.get_field_by_name("paths");
            let paths = paths
                .as_deref()
                .and_then(Value::as_list)
                .unwrap_or_default()
                .iter()
                .filter_map(Value::as_str);
            let Some(paths) = paths.map(to_camel_case).collect::<Option<Vec<String>>>() else {
                return false;
            };
            write_quoted(&paths.join(","), &mut out.text);
        }
        "Struct" | "ListValue" | "DoubleValue" | "FloatValue" | "Int64Value" | "UInt64Value"
        | "Int32Value" | "UInt32Value" | "BoolValue" | "StringValue" | "BytesValue" => {
            let only = descriptor.fields().next().expect("it has one field");
            write_value(&message.get_field(&only), &only.kind(), out);
        }
        "Value" => match descriptor.fields().find(|field| message.has_field(field)) {
            Some(field) => write_value(&message.get_field(&field), &field.kind(), out),
            None => out.text.push_str("null"),
        },
        _ => return false,
    }
    true
}

/// Adds an `Any` with its `@type`. Its content stays in Base64 if it is too deep, invalid, or of an
/// unknown type.
fn write_any(message: &DynamicMessage, out: &mut ProtoJsonWriter) {
    let get = |name| message.get_field_by_name(name).expect("each Any has it");
    let url = get("type_url");
    let bytes = get("value");
    let url = url.as_str().unwrap_or_default();
    let bytes = bytes.as_bytes().cloned().unwrap_or_default();
    if url.is_empty() && bytes.is_empty() {
        out.text.push_str("{}");
        return;
    }

    out.text.push_str("{\"@type\":");
    write_quoted(url, &mut out.text);

    let known = message.descriptor().parent_pool().get_message_by_name(type_name_from_url(url));
    out.any_depth += 1;
    let inner = match known {
        Some(known) if out.any_depth <= ANY_DEPTH_MAX && out.depth <= DEPTH_MAX => {
            DynamicMessage::decode(known, bytes.clone()).ok()
        }
        _ => None,
    };
    match inner {
        None => {
            let _ = write!(out.text, ",\"value\":\"{}\"", BASE64_STANDARD.encode(&bytes));
        }
        Some(inner) => {
            // Only a special notation goes into `value`. Other fields follow `@type` directly.
            let before = out.text.len();
            out.text.push_str(",\"value\":");
            if !self::try_write_well_known(&inner, out) {
                out.text.truncate(before);
                write_fields(&inner, true, out);
            }
        }
    }
    out.any_depth -= 1;

    out.text.push('}');
}

/// `user.display_name` as `user.displayName`, if that is reversible.
fn to_camel_case(path: &str) -> Option<String> {
    let mut text = String::with_capacity(path.len());
    let mut chars = path.chars();
    while let Some(ch) = chars.next() {
        text.push(match ch {
            '_' => chars.next().filter(char::is_ascii_lowercase)?.to_ascii_uppercase(),
            ch if ch.is_ascii_uppercase() => return None,
            ch => ch,
        });
    }
    Some(text)
}

fn write_float(number: f64, shown: &str, out: &mut ProtoJsonWriter) {
    match number {
        number if number.is_finite() => out.text.push_str(shown),
        number if number.is_nan() => out.text.push_str("\"NaN\""),
        number => out.text.push_str(if number > 0.0 { "\"Infinity\"" } else { "\"-Infinity\"" }),
    }
}

/// Adds the value of a field, unless the text has exceeded its limit already.
fn write_value(found: &Value, kind: &Kind, out: &mut ProtoJsonWriter) {
    if out.size() > out.limit.max {
        return;
    }

    match found {
        Value::Bool(value) => out.push(value),
        Value::I32(value) => out.push(value),
        Value::I64(value) => out.push(value),
        Value::U32(value) => out.push(value),
        Value::U64(value) => out.push(value),
        Value::F32(value) => write_float((*value).into(), &format!("{value:?}"), out),
        Value::F64(value) => write_float(*value, &format!("{value:?}"), out),
        Value::String(text) => write_quoted(text, &mut out.text),
        Value::Bytes(bytes) => out.push(format_args!("\"{}\"", BASE64_STANDARD.encode(bytes))),
        Value::EnumNumber(number) => {
            match kind.as_enum().and_then(|kind| Some((kind, kind.get_value(*number)?))) {
                Some((kind, _)) if kind.full_name() == "google.protobuf.NullValue" => {
                    out.text.push_str("null")
                }
                Some((_, known)) => write_quoted(known.name(), &mut out.text),
                None => out.push(number),
            }
        }
        Value::Message(inner) => write_message(inner, out),
        Value::List(items) => {
            out.text.push('[');
            for (index, item) in items.iter().enumerate() {
                if index > 0 {
                    out.text.push(',');
                }
                write_value(item, kind, out);
            }
            out.text.push(']');
        }
        Value::Map(entries) => write_map(entries, kind, out),
    }
}

/// Adds a map as an object. `kind` is the type of its entries.
fn write_map(entries: &HashMap<MapKey, Value>, kind: &Kind, out: &mut ProtoJsonWriter) {
    let entry = kind.as_message().expect("a map's entries are messages");
    let value_kind = entry.map_entry_value_field().kind();
    let name = |key: &MapKey| match key {
        MapKey::Bool(key) => key.to_string(),
        MapKey::I32(key) => key.to_string(),
        MapKey::I64(key) => key.to_string(),
        MapKey::U32(key) => key.to_string(),
        MapKey::U64(key) => key.to_string(),
        MapKey::String(key) => key.clone(),
    };

    // Sorted, because a map has no order and a record needs one unique text.
    let mut entries: Vec<_> = entries.iter().collect();
    entries.sort_by_key(|(key, _)| *key);

    out.text.push('{');
    for (index, (key, item)) in entries.into_iter().enumerate() {
        if index > 0 {
            out.text.push(',');
        }
        write_quoted(&name(key), &mut out.text);
        out.text.push(':');
        write_value(item, &value_kind, out);
    }
    out.text.push('}');
}
