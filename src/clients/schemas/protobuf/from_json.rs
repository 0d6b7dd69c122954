//! Converts JSON to a Protobuf message: the output of [`to_json`](super::to_json), and the mapping
//! of the specification.
//!
//! Invariant: no part of a value is ignored: an unknown or repeated field is an error.

use super::super::SchemaMismatchError;
use super::super::json::Json;
use super::builtin::well_known_name;
use super::{is_valid_duration, is_valid_timestamp, type_name_from_url};
use base64::Engine;
use base64::alphabet::{STANDARD, URL_SAFE};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use prost_reflect::prost::Message;
use prost_reflect::prost::bytes::Bytes;
use prost_reflect::prost_types::{Duration, Timestamp};
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, Value};
use std::collections::{HashMap, HashSet};

type ParseResult<T> = Result<T, SchemaMismatchError>;

fn mismatch_error<T>(reason: String) -> ParseResult<T> {
    Err(SchemaMismatchError::new(reason))
}

/// Converts a message, from an object or from the special notation of a well-known type.
///
/// # Errors
/// What does not fit, and why.
pub(super) fn parse_message(
    descriptor: &MessageDescriptor,
    json: &Json,
) -> ParseResult<DynamicMessage> {
    let name = well_known_name(descriptor).unwrap_or_default();
    let mut message = DynamicMessage::new(descriptor.clone());

    match (name, json) {
        ("Any", Json::Object(fields)) => parse_any(&mut message, fields)?,
        ("Timestamp", Json::Text(text)) => {
            let time = text.parse::<Timestamp>().ok().filter(is_valid_timestamp);
            let time = time.ok_or_else(|| {
                SchemaMismatchError::new(format!("{text} is not a time, as 2026-01-31T12:00:00Z"))
            })?;
            message.transcode_from(&time).expect("both are times");
        }
        ("Duration", Json::Text(text)) => {
            let duration = text.parse::<Duration>().ok().filter(is_valid_duration);
            let duration = duration.ok_or_else(|| {
                SchemaMismatchError::new(format!("{text} is not a duration, as 1.5s"))
            })?;
            message.transcode_from(&duration).expect("both are durations");
        }
        ("FieldMask", Json::Text(text)) => {
            let paths = text
                .split(',')
                .filter(|path| !path.is_empty())
                .map(|path| Value::String(to_snake_case(path)));
            message.set_field_by_name("paths", Value::List(paths.collect()));
        }
        (
            "Struct" | "ListValue" | "DoubleValue" | "FloatValue" | "Int64Value" | "UInt64Value"
            | "Int32Value" | "UInt32Value" | "BoolValue" | "StringValue" | "BytesValue",
            json,
        ) => {
            let only = descriptor.fields().next().expect("it has one field");
            message.set_field(&only, parse_field(&only, json)?);
        }
        ("Value", json) => {
            // The numbers of the fields of `google.protobuf.Value`.
            let number = match json {
                Json::Null => 1,
                Json::Number(_) => 2,
                Json::Text(_) => 3,
                Json::Bool(_) => 4,
                Json::Object(_) => 5,
                Json::List(_) => 6,
            };
            let chosen = descriptor.get_field(number).expect("each kind has a field");
            message.set_field(&chosen, parse_field(&chosen, json)?);
        }
        (_, Json::Object(members)) => parse_fields(&mut message, members)?,
        (_, other) => {
            return mismatch_error(format!(
                "found {}, expected {}",
                other.type_name(),
                descriptor.full_name()
            ));
        }
    }
    Ok(message)
}

/// The field with a key of an object. A `json_name` can be another field's name, and then it
/// counts, as in Protobuf's own parsers.
pub(super) fn field_for_key(message: &MessageDescriptor, key: &str) -> Option<FieldDescriptor> {
    message.get_field_by_json_name(key).or_else(|| message.get_field_by_name(key))
}

/// Whether a type has a value for null. With any other type, null leaves a field unset, and is an
/// error in a list or a map.
fn has_null(kind: &Kind) -> bool {
    match kind {
        Kind::Message(kind) => kind.full_name() == "google.protobuf.Value",
        Kind::Enum(kind) => kind.full_name() == "google.protobuf.NullValue",
        _ => false,
    }
}

/// Sets a field or an extension of the message for each member of an object.
fn parse_fields(message: &mut DynamicMessage, members: &[(String, Json)]) -> ParseResult<()> {
    use prost_reflect::ReflectMessage;
    let descriptor = message.descriptor();
    let mut seen = HashSet::new();
    for (name, json) in members {
        let Some(found) = field_for_key(&descriptor, name) else {
            let Some(extension) = descriptor.get_extension_by_json_name(name) else {
                return mismatch_error(format!("{} has no field {name}", descriptor.full_name()));
            };
            if *json == Json::Null && (extension.is_list() || !has_null(&extension.kind())) {
                continue;
            }
            if !seen.insert(extension.number()) {
                return mismatch_error(format!("the field {name} is there twice"));
            }

            let value = if extension.is_list() {
                parse_list(&extension.kind(), json)
            } else {
                parse_singular_value(&extension.kind(), json)
            };
            message
                .set_extension(&extension, value.map_err(|error| error.with_parent_field(name))?);
            continue;
        };

        if *json == Json::Null && (found.is_list() || found.is_map() || !has_null(&found.kind())) {
            continue;
        }

        if !seen.insert(found.number()) {
            return mismatch_error(format!("the field {name} is there twice"));
        }
        if let Some(oneof) = found.containing_oneof()
            && !oneof.is_synthetic()
            && oneof.fields().any(|other| message.has_field(&other))
        {
            return mismatch_error(format!("of {} one field alone may be there", oneof.name()));
        }

        let value = parse_field(&found, json).map_err(|error| error.with_parent_field(name))?;
        message.set_field(&found, value);
    }
    Ok(())
}

/// Fills an `Any` from `@type` and the other members: the fields of that type, or a single `value`.
fn parse_any(message: &mut DynamicMessage, members: &[(String, Json)]) -> ParseResult<()> {
    use prost_reflect::ReflectMessage;
    if members.is_empty() {
        return Ok(());
    }

    let mut types = members.iter().filter(|(name, _)| name == "@type");
    let Some(url) = types.next().and_then(|(_, value)| value.as_str()) else {
        return mismatch_error("an Any names its type in `@type`".to_owned());
    };
    if types.next().is_some() {
        return mismatch_error("the field @type is there twice".to_owned());
    }

    let rest: Vec<(String, Json)> =
        members.iter().filter(|(name, _)| name != "@type").cloned().collect();
    let only = match rest.as_slice() {
        [(name, value)] if name == "value" => Some(value),
        _ => None,
    };
    let known = message.descriptor().parent_pool().get_message_by_name(type_name_from_url(url));
    let bytes = match (known, only) {
        (Some(known), Some(value)) if known.package_name() == "google.protobuf" => {
            self::parse_message(&known, value)?.encode_to_vec().into()
        }
        // Values of an unknown form are in Base64.
        (Some(known), Some(Json::Text(text))) if known.get_field_by_name("value").is_none() => {
            decode_base64(text)?
        }
        (Some(known), _) => {
            let mut inner = DynamicMessage::new(known);
            parse_fields(&mut inner, &rest)?;
            inner.encode_to_vec().into()
        }
        (None, Some(Json::Text(text))) => decode_base64(text)?,
        (None, _) => return mismatch_error(format!("its schema does not know {url}")),
    };

    message.set_field_by_name("type_url", Value::String(url.to_owned()));
    message.set_field_by_name("value", Value::Bytes(bytes));
    Ok(())
}

/// `user.displayName` as `user.display_name`.
fn to_snake_case(path: &str) -> String {
    let convert = |ch: char| {
        if ch.is_ascii_uppercase() {
            format!("_{}", ch.to_ascii_lowercase())
        } else {
            ch.to_string()
        }
    };
    path.trim().chars().map(convert).collect()
}

/// Bytes in Base64, in the standard or the URL alphabet.
fn decode_base64(text: &str) -> ParseResult<Bytes> {
    const CONFIG: GeneralPurposeConfig = GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent);
    let alphabet = if text.contains(['-', '_']) { URL_SAFE } else { STANDARD };
    let decoded = GeneralPurpose::new(&alphabet, CONFIG).decode(text);
    decoded
        .map(Bytes::from)
        .map_err(|error| SchemaMismatchError::new(format!("bytes stand in Base64: {error}")))
}

fn parse_list(kind: &Kind, json: &Json) -> ParseResult<Value> {
    let Json::List(items) = json else {
        return mismatch_error(format!("found {}, expected a list", json.type_name()));
    };

    let item = |(index, json): (usize, &Json)| {
        parse_singular_value(kind, json)
            .map_err(|error| error.with_parent_field(&index.to_string()))
    };
    items.iter().enumerate().map(item).collect::<ParseResult<Vec<Value>>>().map(Value::List)
}

/// Converts the value of a field, which is a list, a map or a single value.
fn parse_field(field: &FieldDescriptor, json: &Json) -> ParseResult<Value> {
    if field.is_list() {
        return parse_list(&field.kind(), json);
    }
    if !field.is_map() {
        return parse_singular_value(&field.kind(), json);
    }

    let Json::Object(members) = json else {
        return mismatch_error(format!("found {}, expected a map", json.type_name()));
    };
    let kind = field.kind();
    let entry = kind.as_message().expect("a map's entries are messages");
    let keys = entry.map_entry_key_field().kind();
    let values = entry.map_entry_value_field().kind();

    let mut entries = HashMap::with_capacity(members.len());
    for (name, json) in members {
        let inside = |error: SchemaMismatchError| error.with_parent_field(name);
        let key = match (&keys, name.as_str()) {
            (Kind::Bool, "true" | "false") => MapKey::Bool(name == "true"),
            (_, name) => parse_singular_value(&keys, &Json::from(name))
                .map_err(inside)?
                .into_map_key()
                .expect("it is one"),
        };
        let value = parse_singular_value(&values, json).map_err(inside)?;
        if entries.insert(key, value).is_some() {
            return mismatch_error(format!("the key {name} is there twice"));
        }
    }
    Ok(Value::Map(entries))
}

/// An integer, also as a text or as 1e3.
fn parse_integer<T: std::str::FromStr>(json: &Json) -> Option<T> {
    match json {
        Json::Text(text) => text.parse().ok(),
        Json::Number(number) => number.as_str().parse().ok().or_else(|| {
            // Floats are exact up to here.
            const EXACT: f64 = 9_007_199_254_740_992.0;
            let value = number.to_f64();
            if !number.is_integer() || value.abs() > EXACT {
                return None;
            }
            format!("{value:.0}").parse().ok()
        }),
        _ => None,
    }
}

fn parse_float(json: &Json) -> Option<f64> {
    match json {
        Json::Number(number) => Some(number.to_f64()).filter(|value| value.is_finite()),
        Json::Text(text) => text.parse().ok(),
        _ => None,
    }
}

/// Converts one value of a type. Numbers can also be texts, and values of enums can also be
/// numbers.
fn parse_singular_value(kind: &Kind, json: &Json) -> ParseResult<Value> {
    let value = match (kind, json) {
        (Kind::Double, json) => parse_float(json).map(Value::F64),
        (Kind::Float, json) => {
            let fits = |value: &f64| !value.is_finite() || value.abs() <= f64::from(f32::MAX);
            parse_float(json).filter(fits).map(|value| Value::F32(value as f32))
        }
        (Kind::Int32 | Kind::Sint32 | Kind::Sfixed32, json) => parse_integer(json).map(Value::I32),
        (Kind::Int64 | Kind::Sint64 | Kind::Sfixed64, json) => parse_integer(json).map(Value::I64),
        (Kind::Uint32 | Kind::Fixed32, json) => parse_integer(json).map(Value::U32),
        (Kind::Uint64 | Kind::Fixed64, json) => parse_integer(json).map(Value::U64),
        (Kind::Bool, Json::Bool(value)) => Some(Value::Bool(*value)),
        (Kind::String, Json::Text(text)) => Some(Value::String(text.clone())),
        (Kind::Bytes, Json::Text(text)) => Some(Value::Bytes(decode_base64(text)?)),
        (Kind::Enum(_), Json::Null) if has_null(kind) => Some(Value::EnumNumber(0)),
        (Kind::Enum(known), json) => {
            let named = json
                .as_str()
                .and_then(|name| known.get_value_by_name(name))
                .map(|value| value.number());
            let Some(number) = named.or_else(|| parse_integer(json)) else {
                let names: Vec<String> =
                    known.values().map(|value| value.name().to_owned()).collect();
                return mismatch_error(format!("{json} is none of {}", names.join(", ")));
            };
            Some(Value::EnumNumber(number))
        }
        (Kind::Message(inner), json) => Some(Value::Message(parse_message(inner, json)?)),
        _ => None,
    };

    value.ok_or_else(|| {
        SchemaMismatchError::new(format!("found {}, expected {kind:?}", json.type_name()))
    })
}
