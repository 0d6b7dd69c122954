//! Decodes an Avro record to JSON.
//!
//! The value of a union is written without its type, unlike in Avro's own JSON: `{"city":"Bern"}`.
//! Only if types of the union look alike, such as two records, the value names its type:
//! `{"shop.Card":{…}}`.
//!
//! Invariant: the length of the text and the depth of the stack are bounded for any input.

use super::super::SchemaMismatchError;
use super::super::json::write_quoted;
use super::super::limits::{self, SchemaLimit};
use super::logical_type::{AvroLogicalType, format_decimal};
use super::{AvroNamedKind, AvroSchema, AvroType};
use kafkarium_base::format::format_counted_noun;
use kafkarium_protocol::varint::{self, VarintError};
use std::fmt::Write;

impl AvroSchema {
    /// The record's value in JSON.
    ///
    /// # Errors
    /// What does not fit, and why.
    pub fn decode_to_json(&self, bytes: &[u8]) -> Result<String, SchemaMismatchError> {
        let text_max = limits::DECODED_SIZE.for_record(bytes.len());
        let mut reader = AvroDecoder {
            avro: self,
            rest: bytes,
            text: String::with_capacity(bytes.len() * 2),
            text_max,
            depth: 0,
        };

        reader.decode_value(&self.root)?;
        match reader.rest.len() {
            0 => Ok(reader.text),
            left => Err(SchemaMismatchError::new(format!("{left} bytes are left after its end"))),
        }
    }
}

struct AvroDecoder<'a> {
    avro: &'a AvroSchema,
    rest: &'a [u8],
    text: String,
    text_max: SchemaLimit,
    depth: usize,
}

type DecodeResult = Result<(), SchemaMismatchError>;

/// Bytes as text, one character each, as in Avro's own JSON.
fn write_quoted_bytes(bytes: &[u8], text: &mut String) {
    write_quoted(&bytes.iter().map(|byte| char::from(*byte)).collect::<String>(), text);
}

impl<'a> AvroDecoder<'a> {
    fn read_exact(&mut self, length: usize) -> Result<&'a [u8], SchemaMismatchError> {
        let Some((taken, rest)) = self.rest.split_at_checked(length) else {
            return Err(SchemaMismatchError::new(format!(
                "it needs {}, and {} are left",
                format_counted_noun(length, "byte"),
                self.rest.len()
            )));
        };
        self.rest = rest;
        Ok(taken)
    }

    /// An int or a long: seven bits per byte, the lowest first, in zigzag encoding.
    fn read_long(&mut self) -> Result<i64, SchemaMismatchError> {
        varint::take_i64(&mut self.rest, varint::MAX_BYTES_64).map_err(|error| match error {
            VarintError::Truncated => {
                SchemaMismatchError::new("it needs 1 byte, and 0 are left".to_owned())
            }
            VarintError::TooLong => SchemaMismatchError::new("a number has no end".to_owned()),
        })
    }

    fn read_int(&mut self) -> Result<i64, SchemaMismatchError> {
        let value = self.read_long()?;
        if i32::try_from(value).is_err() {
            return Err(SchemaMismatchError::new(format!("{value} is not an int")));
        }
        Ok(value)
    }

    fn read_bytes(&mut self) -> Result<&'a [u8], SchemaMismatchError> {
        let length = self.read_long()?;
        let length = usize::try_from(length)
            .map_err(|_| SchemaMismatchError::new(format!("{length} is not a length")))?;
        self.read_exact(length)
    }

    fn read_string(&mut self) -> Result<&'a str, SchemaMismatchError> {
        std::str::from_utf8(self.read_bytes()?)
            .map_err(|_| SchemaMismatchError::new("a string is not UTF-8 text".to_owned()))
    }

    fn write_json_float(&mut self, value: f64, shown: String) {
        // JSON has no numbers for these: they are text.
        if value.is_finite() {
            self.text.push_str(&shown)
        } else {
            write_quoted(&shown, &mut self.text)
        }
    }

    /// Reads one value of this type, and appends its JSON to the text.
    fn decode_value(&mut self, kind: &AvroType) -> DecodeResult {
        self.depth += 1;
        limits::VALUE_DEPTH.check(self.depth).map_err(SchemaMismatchError::new)?;
        self.text_max.check(self.text.len()).map_err(SchemaMismatchError::new)?;

        match kind {
            AvroType::Null => self.text.push_str("null"),
            AvroType::Boolean => match self.read_exact(1)?[0] {
                0 => self.text.push_str("false"),
                1 => self.text.push_str("true"),
                other => return Err(SchemaMismatchError::new(format!("{other} is not a boolean"))),
            },
            AvroType::Int => self.decode_integer(|reader| reader.read_int())?,
            AvroType::Long => self.decode_integer(|reader| reader.read_long())?,
            AvroType::Float => {
                let value = f32::from_le_bytes(self.read_exact(4)?.try_into().expect("four bytes"));
                self.write_json_float(value.into(), format!("{value:?}"));
            }
            AvroType::Double => {
                let value =
                    f64::from_le_bytes(self.read_exact(8)?.try_into().expect("eight bytes"));
                self.write_json_float(value, format!("{value:?}"));
            }
            AvroType::Bytes => write_quoted_bytes(self.read_bytes()?, &mut self.text),
            AvroType::String => write_quoted(self.read_string()?, &mut self.text),
            AvroType::Array(items) => {
                self.decode_blocks(['[', ']'], |reader| reader.decode_value(items))?
            }
            AvroType::Map(values) => self.decode_blocks(['{', '}'], |reader| {
                let key = reader.read_string()?;
                write_quoted(key, &mut reader.text);
                reader.text.push(':');
                reader.decode_value(values).map_err(|error| error.with_parent_field(key))
            })?,
            AvroType::Union(branches) => self.decode_union(branches)?,
            AvroType::Named(index) => self.decode_named(*index)?,
            AvroType::Logical(logical) => self.decode_logical(*logical)?,
        }

        self.depth -= 1;
        Ok(())
    }

    fn decode_integer(
        &mut self,
        read: impl FnOnce(&mut Self) -> Result<i64, SchemaMismatchError>,
    ) -> DecodeResult {
        let value = read(self)?;
        let _ = write!(self.text, "{value}");
        Ok(())
    }

    /// Arrays and maps come in blocks, each after its count; a negative count is followed by the
    /// size of the block.
    fn decode_blocks(
        &mut self,
        [open, close]: [char; 2],
        item: impl Fn(&mut Self) -> DecodeResult,
    ) -> DecodeResult {
        self.text.push(open);
        let mut index = 0_usize;
        loop {
            let mut count = self.read_long()?;
            if count == 0 {
                break;
            }
            if count < 0 {
                self.read_long()?;
                count = count
                    .checked_neg()
                    .ok_or_else(|| SchemaMismatchError::new(format!("{count} is not a count")))?;
            }

            for _ in 0..count {
                if index > 0 {
                    self.text.push(',');
                }
                item(self).map_err(|error| {
                    if open == '[' { error.with_parent_field(&index.to_string()) } else { error }
                })?;
                index += 1;
            }
        }

        self.text.push(close);
        Ok(())
    }

    fn decode_union(&mut self, branches: &[AvroType]) -> DecodeResult {
        let chosen = self.read_long()?;
        let branch = usize::try_from(chosen).ok().and_then(|chosen| branches.get(chosen));
        let branch = branch.ok_or_else(|| {
            SchemaMismatchError::new(format!(
                "type {chosen} of a union that has {}",
                branches.len()
            ))
        })?;

        if *branch == AvroType::Null || !self.avro.is_ambiguous_union(branches) {
            return self.decode_value(branch);
        }

        self.text.push('{');
        write_quoted(self.avro.type_name(branch), &mut self.text);
        self.text.push(':');
        self.decode_value(branch)?;
        self.text.push('}');
        Ok(())
    }

    /// Reads a record, an enum or a fixed, and appends its JSON to the text.
    fn decode_named(&mut self, index: usize) -> DecodeResult {
        match &self.avro.named_type(index).kind {
            AvroNamedKind::Record(fields) => {
                self.text.push('{');
                for (index, field) in fields.iter().enumerate() {
                    if index > 0 {
                        self.text.push(',');
                    }
                    write_quoted(&field.name, &mut self.text);
                    self.text.push(':');
                    self.decode_value(&field.kind)
                        .map_err(|error| error.with_parent_field(&field.name))?;
                }
                self.text.push('}');
            }
            AvroNamedKind::Enum { symbols, .. } => {
                let chosen = self.read_long()?;
                let symbol = usize::try_from(chosen).ok().and_then(|chosen| symbols.get(chosen));
                let symbol = symbol.ok_or_else(|| {
                    SchemaMismatchError::new(format!("symbol {chosen} of {}", symbols.len()))
                })?;
                write_quoted(symbol, &mut self.text);
            }
            AvroNamedKind::Fixed { size, logical_type } => {
                let bytes = self.read_exact(*size)?;
                match logical_type.format(bytes) {
                    Some(text) => write_quoted(&text, &mut self.text),
                    None => write_quoted_bytes(bytes, &mut self.text),
                }
            }
        }
        Ok(())
    }

    /// Reads a value of a logical type. One without a readable form is written as its bytes or its
    /// number.
    fn decode_logical(&mut self, logical: AvroLogicalType) -> DecodeResult {
        if let AvroLogicalType::Decimal { scale } = logical {
            let bytes = self.read_bytes()?;
            match format_decimal(bytes, scale) {
                Some(digits) => write_quoted(&digits, &mut self.text),
                None => write_quoted_bytes(bytes, &mut self.text),
            }
            return Ok(());
        }

        let value = if *logical.underlying_type() == AvroType::Int {
            self.read_int()?
        } else {
            self.read_long()?
        };
        match logical.format(value) {
            Some(shown) => write_quoted(&shown, &mut self.text),
            None => {
                let _ = write!(self.text, "{value}");
            }
        }
        Ok(())
    }
}
