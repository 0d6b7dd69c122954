//! Avro's logical types as text in JSON: `2026-01-31T12:00:00Z` instead of 1769860800000, which
//! SQL's functions can read.
//!
//! Invariant: a value outside the range of the calendar stays a number, and is encoded from one.

use super::super::json::Json;
use super::AvroType;
use jiff::civil::{Date, DateTime, Time};
use jiff::{SignedDuration, Timestamp, Unit};
use num_bigint::{BigInt, Sign};

/// The longest decimal that is written in digits, in bytes: the cost grows with its square.
const DECIMAL_BYTES_MAX: usize = 512;

/// A logical type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AvroLogicalType {
    /// Days since 1970, in an int.
    Date,
    /// Milliseconds since midnight, in an int.
    TimeMillis,
    /// Microseconds since midnight, in a long.
    TimeMicros,
    /// Units since 1970, `per_second` of them per second, in a long.
    Timestamp { per_second: i64, is_local: bool },
    /// A number with this many decimal places, in bytes.
    Decimal { scale: u32 },
}

const MIDNIGHT: Time = Time::midnight();
const EPOCH: Date = Date::constant(1970, 1, 1);

/// The number of decimal places, if a schema has the logical type `decimal`.
pub(super) fn decimal_scale(json: &Json) -> Option<u32> {
    if json.get_str("logicalType") != Some("decimal") {
        return None;
    }
    let scale = json.get("scale").map_or(Some(0), Json::as_i64)?;
    u32::try_from(scale).ok().filter(|scale| *scale <= 1_000)
}

impl AvroLogicalType {
    /// A type with the logical type of its schema. An unknown or invalid one is ignored, as the
    /// specification says.
    pub(super) fn wrap_if_declared(kind: AvroType, json: &Json) -> AvroType {
        let timestamp =
            |per_second, is_local| Some(AvroLogicalType::Timestamp { per_second, is_local });
        let logical = match (&kind, json.get_str("logicalType").unwrap_or_default()) {
            (AvroType::Int, "date") => Some(AvroLogicalType::Date),
            (AvroType::Int, "time-millis") => Some(AvroLogicalType::TimeMillis),
            (AvroType::Long, "time-micros") => Some(AvroLogicalType::TimeMicros),
            (AvroType::Long, "timestamp-millis") => timestamp(1_000, false),
            (AvroType::Long, "timestamp-micros") => timestamp(1_000_000, false),
            (AvroType::Long, "timestamp-nanos") => timestamp(1_000_000_000, false),
            (AvroType::Long, "local-timestamp-millis") => timestamp(1_000, true),
            (AvroType::Long, "local-timestamp-micros") => timestamp(1_000_000, true),
            (AvroType::Long, "local-timestamp-nanos") => timestamp(1_000_000_000, true),
            (AvroType::Bytes, "decimal") => {
                decimal_scale(json).map(|scale| AvroLogicalType::Decimal { scale })
            }
            _ => None,
        };
        logical.map_or(kind, AvroType::Logical)
    }

    /// The type that encodes it.
    pub(super) fn underlying_type(self) -> &'static AvroType {
        match self {
            AvroLogicalType::Date | AvroLogicalType::TimeMillis => &AvroType::Int,
            AvroLogicalType::TimeMicros | AvroLogicalType::Timestamp { .. } => &AvroType::Long,
            AvroLogicalType::Decimal { .. } => &AvroType::Bytes,
        }
    }

    /// Its name and form, for messages.
    pub(super) fn expected_format(self) -> &'static str {
        match self {
            AvroLogicalType::Date => "date, as 2026-01-31",
            AvroLogicalType::TimeMillis | AvroLogicalType::TimeMicros => "time, as 12:00:00",
            AvroLogicalType::Timestamp { is_local: true, .. } => {
                "local time, as 2026-01-31T12:00:00"
            }
            AvroLogicalType::Timestamp { .. } => "time, as 2026-01-31T12:00:00Z",
            AvroLogicalType::Decimal { .. } => "decimal",
        }
    }

    /// The text of an encoded number.
    pub(super) fn format(self, value: i64) -> Option<String> {
        match self {
            AvroLogicalType::Date => {
                let span = SignedDuration::from_hours(value.checked_mul(24)?);
                EPOCH.checked_add(span).ok().map(|date| date.to_string())
            }
            AvroLogicalType::TimeMillis => format_time(value.checked_mul(1_000_000)?),
            AvroLogicalType::TimeMicros => format_time(value.checked_mul(1_000)?),
            AvroLogicalType::Timestamp { per_second, is_local } => {
                let nanos = i128::from(value) * i128::from(1_000_000_000 / per_second);
                let at = Timestamp::from_nanosecond(nanos).ok()?;
                let local = || jiff::tz::Offset::UTC.to_datetime(at).to_string();
                Some(if is_local { local() } else { at.to_string() })
            }
            AvroLogicalType::Decimal { .. } => None,
        }
    }

    /// The encoded number of a text.
    pub(super) fn parse(self, text: &str) -> Option<i64> {
        match self {
            AvroLogicalType::Date => {
                let days = text.parse::<Date>().ok()?.since((Unit::Day, EPOCH)).ok()?;
                Some(i64::from(days.get_days()))
            }
            AvroLogicalType::TimeMillis => Some(parse_time_nanos(text)? / 1_000_000),
            AvroLogicalType::TimeMicros => Some(parse_time_nanos(text)? / 1_000),
            AvroLogicalType::Timestamp { per_second, is_local } => {
                let at = if is_local {
                    jiff::tz::Offset::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok()?
                } else {
                    text.parse::<Timestamp>().ok()?
                };
                i64::try_from(at.as_nanosecond().div_euclid(i128::from(1_000_000_000 / per_second)))
                    .ok()
            }
            AvroLogicalType::Decimal { .. } => None,
        }
    }
}

fn format_time(nanos: i64) -> Option<String> {
    const DAY: i64 = 86_400_000_000_000;
    let is_time = (0..DAY).contains(&nanos);
    is_time.then(|| MIDNIGHT.wrapping_add(SignedDuration::from_nanos(nanos)).to_string())
}

fn parse_time_nanos(text: &str) -> Option<i64> {
    i64::try_from(text.parse::<Time>().ok()?.duration_since(MIDNIGHT).as_nanos()).ok()
}

/// A decimal in digits. The bytes are its unscaled value in two's complement, the highest first.
/// `None` if it is too long.
pub(super) fn format_decimal(bytes: &[u8], scale: u32) -> Option<String> {
    if bytes.len() > DECIMAL_BYTES_MAX {
        return None;
    }

    let number = BigInt::from_signed_bytes_be(bytes);
    let scale = usize::try_from(scale).expect("a small number");
    let digits = format!("{:0>width$}", number.magnitude().to_string(), width = scale + 1);
    let (integer, rest) = digits.split_at(digits.len() - scale);

    let sign = if number.sign() == Sign::Minus { "-" } else { "" };
    let point = if scale > 0 { "." } else { "" };
    Some(format!("{sign}{integer}{point}{rest}"))
}

/// The bytes of a decimal in digits, as few as possible. `None` if it is invalid, or has too many
/// decimal places.
pub(super) fn parse_decimal(text: &str, scale: u32) -> Option<Vec<u8>> {
    let (sign, digits) = text.strip_prefix('-').map_or(("", text), |rest| ("-", rest));
    let (integer, rest) = digits.split_once('.').unwrap_or((digits, ""));
    let scale = usize::try_from(scale).expect("a small number");

    // Zeros at the end can be removed without loss.
    let rest = if rest.len() > scale { rest.trim_end_matches('0') } else { rest };
    let is_number = !integer.is_empty()
        && integer.bytes().chain(rest.bytes()).all(|byte| byte.is_ascii_digit());
    if !is_number || rest.len() > scale || integer.len() > 3 * DECIMAL_BYTES_MAX {
        return None;
    }

    Some(format!("{sign}{integer}{rest:0<scale$}").parse::<BigInt>().ok()?.to_signed_bytes_be())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_they_are_written() {
        let at = |per_second, is_local| AvroLogicalType::Timestamp { per_second, is_local };
        for (logical, value, text) in [
            (AvroLogicalType::Date, 20_484, "2026-01-31"),
            (AvroLogicalType::Date, -1, "1969-12-31"),
            (AvroLogicalType::TimeMillis, 43_200_001, "12:00:00.001"),
            (AvroLogicalType::TimeMicros, 1, "00:00:00.000001"),
            (at(1_000, false), 1_769_860_800_123, "2026-01-31T12:00:00.123Z"),
            (at(1_000_000, false), -1, "1969-12-31T23:59:59.999999Z"),
            (at(1_000_000_000, false), 1, "1970-01-01T00:00:00.000000001Z"),
            (at(1_000, true), 1_769_860_800_000, "2026-01-31T12:00:00"),
        ] {
            assert_eq!(
                (logical.format(value).as_deref(), logical.parse(text)),
                (Some(text), Some(value)),
                "{logical:?}"
            );
        }
        assert_eq!(at(1_000, false).format(i64::MAX), None, "no calendar goes so far");
        assert_eq!(
            (AvroLogicalType::TimeMillis.format(-1), AvroLogicalType::Date.format(i64::MAX)),
            (None, None)
        );
    }

    #[test]
    fn decimals_are_read_as_they_are_written() {
        for (bytes, scale, text) in [
            (&[0x04, 0xd2][..], 2, "12.34"),
            (&[0xfb, 0x2e], 2, "-12.34"),
            (&[0x05], 3, "0.005"),
            (&[0xff], 0, "-1"),
            (&[0x00], 2, "0.00"),
            (&[0x00, 0x80], 0, "128"),
            (&[0x80], 0, "-128"),
            (&[0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff], 0, "2361183241434822606847"),
        ] {
            assert_eq!(format_decimal(bytes, scale).as_deref(), Some(text));
            assert_eq!(parse_decimal(text, scale).as_deref(), Some(bytes), "{text}");
        }
        assert_eq!(parse_decimal("-0", 0), Some(vec![0]));
        assert_eq!(format_decimal(&[], 0).as_deref(), Some("0"));
        assert_eq!(parse_decimal("5", 2), Some(vec![0x01, 0xf4]), "fewer digits than there may be");
        for wrong in ["", "-", "1.234", "x", "1e3", ".5", "1 "] {
            assert_eq!(parse_decimal(wrong, 2), None, "{wrong}");
        }
    }
}
