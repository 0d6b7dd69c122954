//! Compares a value with what a consumer reads of it. Encoders round numbers to floats and times to
//! their unit.
//!
//! Another spelling is no change: `1.50` and `1.5`, a time in another zone, the symbol of an enum
//! for its number. Neither is the nearest float for a fraction, since floats are inexact by their
//! definition.

use super::{Json, SchemaMismatchError};
use jiff::Timestamp;
use jiff::civil::{DateTime, Time};
use kafkarium_command::decimal::Decimal;
use std::collections::HashMap;

/// Checks that `read` has every number and time of `given`.
///
/// # Errors
/// The first one that has changed.
pub(super) fn check_unchanged(given: &Json, read: &Json) -> Result<(), SchemaMismatchError> {
    match (given, read) {
        _ if given == read => Ok(()),
        (Json::List(given), Json::List(read)) => {
            for (index, (given, read)) in given.iter().zip(read).enumerate() {
                check_unchanged(given, read)
                    .map_err(|error| error.with_parent_field(&index.to_string()))?;
            }
            Ok(())
        }
        (Json::Object(_), Json::Object(_)) => check_objects(given, read),
        (Json::Object(_), _) | (_, Json::Object(_)) => check_inside_union(given, read),
        _ if is_changed(given, read) => {
            Err(SchemaMismatchError::new(format!("{given} would be read as {read}")))
        }
        _ => Ok(()),
    }
}

/// Compares the fields that two objects share. If they share none, one of the objects may only
/// name the type of a union.
fn check_objects(given: &Json, read: &Json) -> Result<(), SchemaMismatchError> {
    let by_name: HashMap<&str, &Json> =
        read.fields().iter().map(|(name, value)| (name.as_str(), value)).collect();
    let fold_names =
        || read.fields().iter().map(|(name, value)| (fold_name(name), value)).collect();
    let mut by_folded_name: Option<HashMap<String, &Json>> = None;

    let mut is_any_found = false;
    for (name, value) in given.fields() {
        let mut found = by_name.get(name.as_str());
        if found.is_none() {
            found = by_folded_name.get_or_insert_with(fold_names).get(&fold_name(name));
        }
        let Some(found) = found else { continue };

        is_any_found = true;
        check_unchanged(value, found).map_err(|error| error.with_parent_field(name))?;
    }

    if is_any_found { Ok(()) } else { check_inside_union(given, read) }
}

/// A form of a name that is the same for `big_id` and its JSON name in Protobuf, `bigId`.
fn fold_name(name: &str) -> String {
    name.replace('_', "").to_ascii_lowercase()
}

/// Compares two values of which only one has the type of an Avro union around it: `{"long":7}`.
fn check_inside_union(given: &Json, read: &Json) -> Result<(), SchemaMismatchError> {
    let is_object = |value: &Json| matches!(value, Json::Object(_));
    match (given.fields(), read.fields()) {
        (_, [(_, inner)]) if is_object(inner) == is_object(given) => check_unchanged(given, inner),
        ([(_, inner)], _) if is_object(inner) == is_object(read) => check_unchanged(inner, read),
        _ => Ok(()),
    }
}

fn scalar_text(value: &Json) -> Option<&str> {
    value.as_str().or_else(|| value.as_number().map(Decimal::as_str))
}

/// Whether a number or a time is read with another value, and not only in another spelling.
fn is_changed(given: &Json, read: &Json) -> bool {
    let (Some(given_text), Some(read_text)) = (scalar_text(given), scalar_text(read)) else {
        return false;
    };

    match (Decimal::parse_lenient(given_text), Decimal::parse(read_text)) {
        (Some(given), Some(number)) if given.compare(&number).is_eq() => false,
        (Some(given), Some(number)) => {
            read.as_number().is_none() || !is_nearest_float(&given, &number)
        }
        (Some(_), None) => matches!(read_text.trim_start_matches('-'), "inf" | "Infinity"),
        // A decimal of a fixed size takes any text of that size as its bytes.
        (None, Some(_)) => {
            given_text.chars().all(|sign| sign.is_ascii_digit() || "+-.,' ".contains(sign))
        }
        (None, None) => is_time_changed(given_text, read_text),
    }
}

/// Whether a float may stand for a number with other digits. An integer, which may be an id, has to
/// be exact.
fn is_nearest_float(given: &Decimal, read: &Decimal) -> bool {
    if !given.is_integer() || given.as_str().contains(['e', 'E']) {
        return read.to_f64() != 0.0;
    }

    // A float is printed with as few digits as identify it: 4294967296 as 4294967300.0.
    let is_exact = |float: f64| {
        Decimal::parse(&format!("{float:.0}")).is_some_and(|exact| exact.compare(given).is_eq())
    };
    is_exact(read.to_f64())
        || read.as_str().parse::<f32>().is_ok_and(|float| is_exact(float.into()))
}

fn is_time_changed(given: &str, read: &str) -> bool {
    if let (Ok(given), Ok(read)) = (given.parse::<Timestamp>(), read.parse::<Timestamp>()) {
        return given != read;
    }

    if let (Ok(local), Ok(read)) = (given.parse::<DateTime>(), read.parse::<DateTime>()) {
        // A local time and a date have no offset.
        let in_utc =
            given.parse::<Timestamp>().map_or(local, |at| jiff::tz::Offset::UTC.to_datetime(at));
        return local != read || in_utc != read;
    }

    match (given.parse::<Time>(), read.parse::<Time>()) {
        (Ok(time), Ok(read)) => time != read || given.parse::<DateTime>().is_ok(),
        _ => false,
    }
}
