//! An example value of a schema. It is written in Avro's encoding, and the decoder gives it the
//! form of JSON.

use super::{AvroNamedKind, AvroSchema, AvroType};
use crate::SchemaMismatchError;
use crate::json::Json;
use crate::sample::{DEPTH_MAX, OPTIONAL_DEPTH_MAX, VALUES_MAX};
use bytes::{BufMut, BytesMut};
use kafkarium_protocol::varint::put_i64;

impl AvroSchema {
    pub(crate) fn sample(&self) -> Result<Json, SchemaMismatchError> {
        let mut bytes = BytesMut::new();
        let too_large = || SchemaMismatchError::new("its smallest value is too large".to_owned());
        let mut budget = VALUES_MAX;
        self.write_sample(&self.root, 0, &mut budget, &mut bytes).ok_or_else(too_large)?;
        Json::parse(&self.decode_to_json(&bytes)?).map_err(SchemaMismatchError::new)
    }

    /// Appends an example of a type. Returns `None` if it is too deep, or needs more values than
    /// `budget` has left.
    fn write_sample(
        &self,
        kind: &AvroType,
        depth: usize,
        budget: &mut usize,
        to: &mut BytesMut,
    ) -> Option<()> {
        if depth > DEPTH_MAX {
            return None;
        }
        *budget = budget.checked_sub(1)?;

        let has_optional_parts = depth < OPTIONAL_DEPTH_MAX;
        match kind {
            AvroType::Null => {}
            AvroType::Boolean => to.put_u8(1),
            AvroType::Int | AvroType::Long => put_i64(to, 1),
            AvroType::Float => to.put_f32_le(1.0),
            AvroType::Double => to.put_f64_le(1.0),
            // Both begin with their length, which zigzag encoding doubles.
            AvroType::Bytes => to.put_slice(&[2, 1]),
            AvroType::String => to.put_slice(b"\x08text"),
            AvroType::Array(item) if has_optional_parts => {
                put_i64(to, 1);
                self.write_sample(item, depth + 1, budget, to)?;
                put_i64(to, 0);
            }
            AvroType::Array(_) | AvroType::Map(_) => put_i64(to, 0),
            AvroType::Union(branches) => {
                // Deep in the value null is preferred, so that a recursive type ends.
                let index = branches
                    .iter()
                    .position(|branch| (*branch != AvroType::Null) == has_optional_parts)
                    .unwrap_or(0);
                put_i64(to, i64::try_from(index).ok()?);
                self.write_sample(branches.get(index)?, depth + 1, budget, to)?;
            }
            AvroType::Logical(logical) => {
                self.write_sample(logical.underlying_type(), depth, budget, to)?
            }
            AvroType::Named(index) => match &self.named_type(*index).kind {
                AvroNamedKind::Record(fields) => {
                    fields.iter().try_for_each(|field| {
                        self.write_sample(&field.kind, depth + 1, budget, to)
                    })?;
                }
                AvroNamedKind::Enum { .. } => put_i64(to, 0),
                AvroNamedKind::Fixed { size, .. } => {
                    *budget = budget.checked_sub(*size)?;
                    to.put_bytes(0, *size);
                }
            },
        }
        Some(())
    }
}
