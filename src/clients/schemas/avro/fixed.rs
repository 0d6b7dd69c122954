//! The logical types of `fixed`: decimal, UUID and duration.
//!
//! A duration is not jiff's `Span`: that has at most 239,976 months where Avro has 32 bits, and
//! omits the parts that are zero.

use super::super::json::Json;
use super::logical_type::{decimal_scale, format_decimal, parse_decimal};
use uuid::Uuid;

/// The logical type of an Avro `fixed`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AvroFixedLogicalType {
    /// Plain bytes, without a logical type.
    Bytes,
    /// A number with this many decimal places
    Decimal { scale: u32 },
    /// A UUID, in 16 bytes since Avro 1.12
    Uuid,
    /// Months, days and milliseconds, each in four bytes with the lowest first
    Duration,
}

impl AvroFixedLogicalType {
    /// The logical type of a schema with this size. An invalid one is ignored, as the specification
    /// requires.
    pub(crate) fn from_schema(json: &Json, size: usize) -> AvroFixedLogicalType {
        match (json.get_str("logicalType").unwrap_or_default(), size) {
            ("decimal", _) => decimal_scale(json).map_or(AvroFixedLogicalType::Bytes, |scale| {
                AvroFixedLogicalType::Decimal { scale }
            }),
            ("uuid", 16) => AvroFixedLogicalType::Uuid,
            ("duration", 12) => AvroFixedLogicalType::Duration,
            _ => AvroFixedLogicalType::Bytes,
        }
    }

    /// The text of some bytes. `None`: there is no logical type.
    pub(crate) fn format(self, bytes: &[u8]) -> Option<String> {
        match self {
            AvroFixedLogicalType::Bytes => None,
            AvroFixedLogicalType::Decimal { scale } => format_decimal(bytes, scale),
            AvroFixedLogicalType::Uuid => Uuid::from_slice(bytes).ok().map(|uuid| uuid.to_string()),
            AvroFixedLogicalType::Duration => {
                let part = |at: usize| {
                    bytes
                        .get(at..at + 4)
                        .and_then(|part| part.try_into().ok())
                        .map(u32::from_le_bytes)
                };
                let months = part(0)?;
                let days = part(4)?;
                let millis = part(8)?;
                Some(format!("P{months}M{days}DT{}.{:03}S", millis / 1_000, millis % 1_000))
            }
        }
    }

    /// The bytes of a text, with this size.
    pub(crate) fn parse(self, text: &str, size: usize) -> Option<Vec<u8>> {
        match self {
            AvroFixedLogicalType::Bytes => None,
            AvroFixedLogicalType::Decimal { scale } => {
                sign_extend(parse_decimal(text, scale)?, size)
            }
            AvroFixedLogicalType::Uuid => {
                text.parse::<Uuid>().ok().map(|uuid| uuid.as_bytes().to_vec())
            }
            AvroFixedLogicalType::Duration => {
                let (months, rest) = text.strip_prefix('P')?.split_once('M')?;
                let (days, rest) = rest.split_once("DT")?;
                let (seconds, millis) = rest.strip_suffix('S')?.split_once('.')?;
                if millis.len() != 3 {
                    return None;
                }

                let integer = |text: &str| text.parse::<u32>().ok();
                let millis = integer(millis)?;
                let parts = [
                    integer(months)?,
                    integer(days)?,
                    integer(seconds)?.checked_mul(1_000)?.checked_add(millis)?,
                ];
                Some(parts.iter().flat_map(|part| part.to_le_bytes()).collect())
            }
        }
    }

    /// The expected value, for messages.
    pub(crate) fn expected_format(self) -> String {
        match self {
            AvroFixedLogicalType::Bytes => "a character up to ÿ for each byte".to_owned(),
            AvroFixedLogicalType::Decimal { scale } => {
                format!("a decimal with {scale} digits behind the point")
            }
            AvroFixedLogicalType::Uuid => "a UUID".to_owned(),
            AvroFixedLogicalType::Duration => "a duration, as P1M2DT3.004S".to_owned(),
        }
    }
}

/// A number in two's complement with this many bytes, if it fits.
fn sign_extend(number: Vec<u8>, size: usize) -> Option<Vec<u8>> {
    let missing = size.checked_sub(number.len())?;
    let mut bytes = vec![if number[0] >= 0x80 { 0xff } else { 0 }; missing];
    bytes.extend(number);
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formatted_bytes_parse_back() {
        for (logical, bytes, text) in [
            (
                AvroFixedLogicalType::Uuid,
                &[0x12, 0x34, 0x56, 0x78, 0x9a, 0xbc, 0xde, 0xf0, 1, 2, 3, 4, 5, 6, 7, 8][..],
                "12345678-9abc-def0-0102-030405060708",
            ),
            (
                AvroFixedLogicalType::Duration,
                &[1, 0, 0, 0, 2, 0, 0, 0, 0xbc, 0x0b, 0, 0],
                "P1M2DT3.004S",
            ),
            (AvroFixedLogicalType::Decimal { scale: 2 }, &[0xff, 0xfb, 0x2e], "-12.34"),
        ] {
            assert_eq!(logical.format(bytes).as_deref(), Some(text));
            assert_eq!(logical.parse(text, bytes.len()).as_deref(), Some(bytes));
            assert_eq!(logical.parse("x", bytes.len()), None);
        }
        assert_eq!(
            AvroFixedLogicalType::Decimal { scale: 0 }.parse("40000", 2),
            None,
            "it needs three bytes"
        );
    }
}
