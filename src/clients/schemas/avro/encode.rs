//! Encodes JSON as an Avro record. It accepts the output of `decode`, and Avro's own JSON with the
//! type of a union around its value.
//!
//! Invariants: the type of a union is chosen without trying to encode the others. The work for
//! defaults, which can contain defaults, is limited.

use super::super::SchemaMismatchError;
use super::super::json::Json;
use super::super::limits::{self, SchemaLimit};
use super::logical_type::{AvroLogicalType, parse_decimal};
use super::{AvroField, AvroNamedKind, AvroNamedType, AvroSchema, AvroType};
use bytes::{BufMut, BytesMut};
use kafkarium_command::decimal::Decimal;
use kafkarium_protocol::varint;

/// The most symbols or types that an error lists.
const LISTED_NAMES_MAX: usize = 30;

impl AvroSchema {
    /// Encodes a value as a record.
    ///
    /// # Errors
    /// What does not fit, and why.
    pub fn encode(&self, value: &Json) -> Result<Vec<u8>, SchemaMismatchError> {
        let mut writer = AvroEncoder::new(self);
        writer.encode_value(&self.root, value)?;
        Ok(writer.bytes.into())
    }

    /// The first default value that is invalid for its field.
    ///
    /// # Errors
    /// If the defaults are too large when they are expanded.
    pub(crate) fn find_invalid_default(&self) -> Result<Option<String>, String> {
        let mut writer =
            AvroEncoder { is_default: true, is_expanding: true, ..AvroEncoder::new(self) };
        let mut first = None;

        for named in &self.names {
            let AvroNamedKind::Record(fields) = &named.kind else { continue };
            for field in fields {
                let Some(default) = &field.default else { continue };
                writer.depth = 0;
                let Err(error) = writer.encode_value(&field.kind, default) else { continue };

                // An exceeded limit is an error of the schema, not an invalid default.
                writer.work_limit.check(writer.work)?;
                first.get_or_insert_with(|| {
                    format!(
                        "Invalid default for field {}.{}: {default}: {error}",
                        named.name, field.name
                    )
                });
            }
        }

        Ok(first)
    }
}

struct AvroEncoder<'a> {
    avro: &'a AvroSchema,
    bytes: BytesMut,
    depth: usize,
    /// Whether it writes a default value, which a schema contains in encoded form: decimals as
    /// bytes, times as numbers.
    is_default: bool,
    /// Whether the value comes from the schema, in either form.
    is_expanding: bool,
    /// The steps for defaults so far.
    work: usize,
    work_limit: SchemaLimit,
}

type EncodeResult = Result<(), SchemaMismatchError>;

/// Checks that each field is there once: otherwise a value would be lost.
fn check_unique_fields(value: &Json) -> EncodeResult {
    match value.find_duplicate_key() {
        Some(name) => Err(SchemaMismatchError::new(format!("{name} is there twice"))),
        None => Ok(()),
    }
}

/// The first names of a list, for an error.
fn format_names<'a>(names: impl ExactSizeIterator<Item = &'a str>) -> String {
    let more = if names.len() > LISTED_NAMES_MAX { ", …" } else { "" };
    names.take(LISTED_NAMES_MAX).collect::<Vec<_>>().join(", ") + more
}

/// The bytes of a text, a number, or the keys of an object.
fn shallow_size(value: &Json) -> usize {
    match value {
        Json::Text(text) => text.len(),
        Json::Number(number) => number.as_str().len(),
        value => value.fields().iter().map(|(name, _)| name.len()).sum(),
    }
}

/// The bytes of a text with one character for each byte.
fn latin1_bytes(text: &str) -> Option<Vec<u8>> {
    text.chars().map(|ch| u8::try_from(u32::from(ch)).ok()).collect()
}

/// A number, or a text for values without a JSON number. `is_plain`: only a number.
fn parse_float(value: &Json, is_plain: bool) -> Option<f64> {
    match value {
        Json::Text(text)
            if !is_plain
                && matches!(text.as_str(), "NaN" | "inf" | "-inf" | "Infinity" | "-Infinity") =>
        {
            text.parse().ok()
        }
        value => value.as_number().map(Decimal::to_f64),
    }
}

/// Whether the `given` members are all fields of a record, and include those without a default.
fn matches_record(named: &AvroNamedType, fields: &[AvroField], given: &[(String, Json)]) -> bool {
    let mut required = 0;
    for (name, _) in given {
        let Some(&position) = named.positions.get(name) else { return false };
        if fields[position].default.is_none() {
            required += 1;
        }
    }
    required >= named.required_fields
}

/// The index of a union's type besides null, if it has exactly one.
fn only_non_null_branch(branches: &[AvroType]) -> Option<usize> {
    let mut others = branches.iter().enumerate().filter(|(_, branch)| **branch != AvroType::Null);
    match (others.next(), others.next()) {
        (Some((index, _)), None) => Some(index),
        _ => None,
    }
}

impl<'a> AvroEncoder<'a> {
    fn new(avro: &'a AvroSchema) -> AvroEncoder<'a> {
        let bytes = BytesMut::new();
        let work_limit = limits::DEFAULTS_WORK;
        AvroEncoder {
            avro,
            bytes,
            depth: 0,
            is_default: false,
            is_expanding: false,
            work: 0,
            work_limit,
        }
    }

    /// Counts steps if they are for a default.
    fn add_work(&mut self, steps: usize) -> EncodeResult {
        if self.is_expanding {
            self.work = self.work.saturating_add(steps);
        }
        self.work_limit.check(self.work).map_err(SchemaMismatchError::new)
    }

    fn write_long(&mut self, value: i64) {
        varint::put_i64(&mut self.bytes, value);
    }

    fn write_count(&mut self, count: usize) {
        self.write_long(i64::try_from(count).expect("no memory has so much"));
    }

    fn write_bytes(&mut self, bytes: &[u8]) {
        self.write_count(bytes.len());
        self.bytes.extend_from_slice(bytes);
    }

    /// Whether a value can have a type, judged by its JSON type.
    fn matches_type(&self, kind: &AvroType, value: &Json) -> bool {
        match (kind, value) {
            (AvroType::Null, Json::Null)
            | (AvroType::Boolean, Json::Bool(_))
            | (AvroType::Array(_), Json::List(_)) => true,
            (AvroType::Int, value) => {
                value.as_i64().is_some_and(|value| i32::try_from(value).is_ok())
            }
            (AvroType::Long, value) => value.as_i64().is_some(),
            (AvroType::Float | AvroType::Double, value) => {
                parse_float(value, self.is_default).is_some()
            }
            (AvroType::String, Json::Text(_)) | (AvroType::Map(_), Json::Object(_)) => true,
            (AvroType::Bytes, Json::Text(text)) => latin1_bytes(text).is_some(),
            (AvroType::Logical(logical), value) if self.is_default => {
                self.matches_type(logical.underlying_type(), value)
            }
            (AvroType::Logical(AvroLogicalType::Decimal { scale }), Json::Text(text)) => {
                parse_decimal(text, *scale).is_some()
            }
            (AvroType::Logical(logical), Json::Text(text)) => logical.parse(text).is_some(),
            (AvroType::Logical(logical), value) => {
                self.matches_type(logical.underlying_type(), value)
            }
            (AvroType::Named(index), value) => match (&self.avro.named_type(*index).kind, value) {
                (AvroNamedKind::Record(fields), Json::Object(given)) => {
                    matches_record(self.avro.named_type(*index), fields, given)
                }
                (AvroNamedKind::Enum { .. }, Json::Text(text)) => {
                    self.avro.named_type(*index).positions.contains_key(text)
                }
                (AvroNamedKind::Fixed { .. }, Json::Text(_)) => true,
                _ => false,
            },
            _ => false,
        }
    }

    /// Appends the encoding of a value as this type.
    fn encode_value(&mut self, kind: &AvroType, value: &Json) -> EncodeResult {
        let avro = self.avro;
        let error = || {
            SchemaMismatchError::new(format!(
                "found {}, expected {}",
                value.type_name(),
                avro.type_name(kind)
            ))
        };

        self.depth += 1;
        limits::VALUE_DEPTH.check(self.depth).map_err(SchemaMismatchError::new)?;
        if self.is_expanding {
            self.add_work(1 + shallow_size(value))?;
        } else {
            // Each value of the record itself raises the limit on the work for defaults.
            self.work_limit = self.work_limit.for_record(1);
        }

        match (kind, value) {
            (AvroType::Null, Json::Null) => {}
            (AvroType::Boolean, Json::Bool(value)) => self.bytes.put_u8((*value).into()),
            (AvroType::Int, _) => {
                let number = value.as_i64().filter(|number| i32::try_from(*number).is_ok());
                self.write_long(number.ok_or_else(error)?);
            }
            (AvroType::Long, _) => self.write_long(value.as_i64().ok_or_else(error)?),
            (AvroType::Float, _) => {
                let value = parse_float(value, self.is_default).ok_or_else(error)? as f32;
                self.bytes.extend_from_slice(&value.to_le_bytes());
            }
            (AvroType::Double, _) => {
                let value = parse_float(value, self.is_default).ok_or_else(error)?;
                self.bytes.extend_from_slice(&value.to_le_bytes());
            }
            (AvroType::Bytes, Json::Text(text)) => {
                let bytes = latin1_bytes(text).ok_or_else(|| {
                    SchemaMismatchError::new("bytes have characters up to ÿ alone".to_owned())
                })?;
                self.write_bytes(&bytes);
            }
            (AvroType::String, Json::Text(text)) => self.write_bytes(text.as_bytes()),
            (AvroType::Array(items), Json::List(values)) => {
                if !values.is_empty() {
                    self.write_count(values.len());
                }
                for (index, value) in values.iter().enumerate() {
                    self.encode_value(items, value)
                        .map_err(|error| error.with_parent_field(&index.to_string()))?;
                }
                self.write_long(0);
            }
            (AvroType::Map(values), Json::Object(fields)) => {
                check_unique_fields(value)?;
                if !fields.is_empty() {
                    self.write_count(fields.len());
                }
                for (name, value) in fields {
                    self.write_bytes(name.as_bytes());
                    self.encode_value(values, value)
                        .map_err(|error| error.with_parent_field(name))?;
                }
                self.write_long(0);
            }
            (AvroType::Union(branches), value) => self.encode_union(branches, value)?,
            (AvroType::Named(index), value) => self.encode_named(*index, value)?,
            (AvroType::Logical(logical), value) if self.is_default => {
                self.encode_value(logical.underlying_type(), value)?
            }
            (AvroType::Logical(logical), value) => self.encode_logical(*logical, value)?,
            _ => return Err(error()),
        }

        self.depth -= 1;
        Ok(())
    }

    /// Chooses the type of a union for a value, and appends its index and the value.
    fn encode_union(&mut self, branches: &[AvroType], value: &Json) -> EncodeResult {
        // In Avro's own JSON, an object around the value names its type.
        if let [(name, inner)] = value.fields()
            && !self.is_default
            && let Some(index) =
                branches.iter().position(|branch| self.avro.type_name(branch) == name)
        {
            self.write_count(index);
            return self.encode_value(&branches[index], inner);
        }

        let mut index = branches.iter().position(|branch| self.matches_type(branch, value));
        self.add_work(index.unwrap_or(branches.len()).saturating_mul(1 + shallow_size(value)))?;
        // If only one type is possible, its error is the most useful.
        if index.is_none() && *value != Json::Null {
            index = only_non_null_branch(branches);
        }
        let Some(index) = index else {
            let names = format_names(branches.iter().map(|branch| self.avro.type_name(branch)));
            return Err(SchemaMismatchError::new(format!(
                "{} is none of {names}",
                value.type_name()
            )));
        };

        self.write_count(index);
        self.encode_value(&branches[index], value)
    }

    /// Appends a value as the record, enum or fixed with this index.
    fn encode_named(&mut self, index: usize, value: &Json) -> EncodeResult {
        let avro = self.avro;
        let named = avro.named_type(index);
        match (&named.kind, value) {
            (AvroNamedKind::Record(fields), Json::Object(given)) => {
                self.encode_record(named, fields, given)
            }
            (AvroNamedKind::Enum { symbols, .. }, Json::Text(text)) => {
                let names = || format_names(symbols.iter().map(String::as_str));
                let unknown = || SchemaMismatchError::new(format!("{text} is none of {}", names()));
                self.write_count(*named.positions.get(text).ok_or_else(unknown)?);
                Ok(())
            }
            (AvroNamedKind::Fixed { size, logical_type }, Json::Text(text)) => {
                // A short decimal is filled up to the size.
                let is_readable = !self.is_default && *size <= limits::DECODED_SIZE.max;
                let logical = if is_readable { logical_type.parse(text, *size) } else { None };
                self.add_work(logical.as_ref().map_or(0, Vec::len))?;

                let plain = || latin1_bytes(text).filter(|bytes| bytes.len() == *size);
                let wrong = || {
                    SchemaMismatchError::new(format!(
                        "{text} is not a valid {}: it has {size} bytes, as {}",
                        named.name,
                        logical_type.expected_format()
                    ))
                };
                self.bytes.extend(logical.or_else(plain).ok_or_else(wrong)?);
                Ok(())
            }
            _ => Err(SchemaMismatchError::new(format!(
                "found {}, expected {}",
                value.type_name(),
                named.name
            ))),
        }
    }

    /// Appends the `given` members in the order of the record's fields, with defaults for those
    /// that are missing.
    fn encode_record(
        &mut self,
        named: &AvroNamedType,
        fields: &[AvroField],
        given: &[(String, Json)],
    ) -> EncodeResult {
        self.add_work(fields.len())?;

        let mut values = vec![None; fields.len()];
        for (name, value) in given {
            let unknown =
                || SchemaMismatchError::new(format!("{} has no field {name}", named.name));
            let position = *named.positions.get(name).ok_or_else(unknown)?;
            if values[position].is_some() {
                return Err(SchemaMismatchError::new(format!("{name} is there twice")));
            }
            values[position] = Some(value);
        }

        for (field, value) in fields.iter().zip(values) {
            let written = match (value, &field.default) {
                (Some(value), _) => self.encode_value(&field.kind, value),
                (None, Some(default)) => self.encode_default(field, default),
                (None, None) => {
                    let reason = format!("{} requires the field {}", named.name, field.name);
                    return Err(SchemaMismatchError::new(reason));
                }
            };
            written.map_err(|error| error.with_parent_field(&field.name))?;
        }
        Ok(())
    }

    /// Writes the default value of a missing field.
    fn encode_default(&mut self, field: &AvroField, default: &Json) -> EncodeResult {
        let length = self.bytes.len();
        let depth = self.depth;
        let was_default = std::mem::replace(&mut self.is_default, true);
        let was_expanding = std::mem::replace(&mut self.is_expanding, true);

        let mut written = self.encode_value(&field.kind, default);
        self.is_default = was_default;

        if written.is_err() && !was_default {
            // Some schemas contain the readable form, which other registries accept.
            self.bytes.truncate(length);
            self.depth = depth;
            written = self.encode_value(&field.kind, default).or(written);
        }

        self.is_expanding = was_expanding;
        written
    }

    /// Appends a value of a logical type, from its readable form or from that of the underlying
    /// type.
    fn encode_logical(&mut self, logical: AvroLogicalType, value: &Json) -> EncodeResult {
        match (logical, value) {
            (AvroLogicalType::Decimal { scale }, Json::Text(text)) => {
                let Some(bytes) = parse_decimal(text, scale) else {
                    let reason = format!(
                        "{text} is not a decimal with up to {scale} digits behind the point"
                    );
                    return Err(SchemaMismatchError::new(reason));
                };
                self.write_bytes(&bytes);
            }
            (AvroLogicalType::Decimal { scale }, Json::Number(number)) => {
                let Some(bytes) = parse_decimal(number.as_str(), scale) else {
                    let reason = format!("{number} has more than {scale} digits behind the point");
                    return Err(SchemaMismatchError::new(reason));
                };
                self.write_bytes(&bytes);
            }
            (_, Json::Text(text)) => {
                let wrong = || {
                    SchemaMismatchError::new(format!(
                        "{text} is not a {}",
                        logical.expected_format()
                    ))
                };
                let value = logical.parse(text).ok_or_else(wrong)?;
                self.write_long(value);
            }
            (_, value) => self.encode_value(logical.underlying_type(), value)?,
        }
        Ok(())
    }
}
