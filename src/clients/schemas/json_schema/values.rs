//! Equality and divisibility of JSON values, with all digits of their numbers.

use crate::json::{Json, write_quoted};
use kafkarium_command::decimal::Decimal;
use num_bigint::BigUint;

/// A text that is the same for equal values: the order of fields does not count, and 1.0 is 1.
pub(super) fn canonical_text(value: &Json) -> String {
    let mut text = String::new();
    write_canonical(value, &mut text);
    text
}

/// Appends the [`canonical_text`] of a value. It serves only as a key, and is not valid JSON.
fn write_canonical(value: &Json, out: &mut String) {
    match value {
        Json::Null | Json::Bool(_) => out.push_str(&value.to_string()),
        Json::Text(text) => write_quoted(text, out),
        Json::Number(number) => {
            let (digits, exponent) = digits_and_exponent(number);
            let sign =
                if number.as_str().starts_with('-') && !digits.is_empty() { "-" } else { "" };
            out.extend([sign, &digits, "e", &exponent.to_string()]);
        }
        Json::List(items) => {
            out.push('[');
            for item in items {
                write_canonical(item, out);
                out.push(',');
            }
            out.push(']');
        }
        Json::Object(fields) => {
            let mut fields: Vec<_> = fields.iter().collect();
            fields.sort_by_key(|(name, _)| name);

            out.push('{');
            for (name, field) in fields {
                write_quoted(name, out);
                write_canonical(field, out);
                out.push(',');
            }
            out.push('}');
        }
    }
}

/// The digits without zeros at either end, and the power of ten of the last one. Zero has no
/// digits.
fn digits_and_exponent(number: &Decimal) -> (String, i128) {
    let text = number.as_str().trim_start_matches('-');
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let exponent =
        exponent.parse().unwrap_or(if exponent.starts_with('-') { i64::MIN } else { i64::MAX });

    let (integer, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let all = [integer, fraction].concat();
    let digits = all.trim_end_matches('0');
    let exponent = i128::from(exponent) + integer.len() as i128 - digits.len() as i128;
    (digits.trim_start_matches('0').to_owned(), if digits.is_empty() { 0 } else { exponent })
}

/// Whether a number is a whole multiple of another one. It takes [`division_steps`].
pub(super) fn is_multiple_of(value: &Decimal, step: &Decimal) -> bool {
    let (value, value_exponent) = digits_and_exponent(value);
    let (step, step_exponent) = digits_and_exponent(step);
    let (Ok(value), Ok(step)) = (value.parse::<BigUint>(), step.parse::<BigUint>()) else {
        return value.is_empty();
    };

    // The last digit of the value is not 0, so it cannot be in a lower place than that of the step.
    let Ok(zeros) = BigUint::try_from(value_exponent - step_exponent) else { return false };
    (value * BigUint::from(10_u8).modpow(&zeros, &step) % step) == BigUint::ZERO
}

/// The work of [`is_multiple_of`], which grows with the square of the digits.
pub(super) fn division_steps(value: &Decimal, step: &Decimal) -> usize {
    50 + (value.as_str().len() + step.as_str().len()).saturating_pow(2) / 64
}

/// A text for a message: at most 200 characters of it.
pub(super) fn abbreviated(text: &str) -> String {
    match text.char_indices().nth(200) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
