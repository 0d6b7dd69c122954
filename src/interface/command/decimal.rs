//! Decimal numbers with all their digits. 64-bit ids and amounts of money have more digits than a
//! float can store.
//!
//! Invariant: the time for a comparison depends on the number of digits, not on the exponents.

use std::cmp::Ordering;
use std::fmt;

/// A number in JSON's notation. `==` compares the text; [`compare`](Decimal::compare) compares the
/// value.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Decimal(Box<str>);

impl Decimal {
    /// Reads a text that is a number and nothing else: `-12.50`, `3e8`.
    pub fn parse(text: &str) -> Option<Decimal> {
        (number_prefix_len(text) == Some(text.len())).then(|| Decimal(text.into()))
    }

    /// Parses a number as people write it: also `+5`, `.5` and `007`.
    pub fn parse_lenient(text: &str) -> Option<Decimal> {
        if let Some(decimal) = Decimal::parse(text) {
            return Some(decimal);
        }

        let (sign, digits) = match text.strip_prefix('-') {
            Some(rest) => ("-", rest),
            None => ("", text.strip_prefix('+').unwrap_or(text)),
        };
        if digits == "."
            || !digits.starts_with(|first: char| first.is_ascii_digit() || first == '.')
        {
            return None;
        }

        // JSON allows no leading zeros, and needs a digit on both sides of the point.
        let digits = digits.trim_start_matches('0').replace(".e", "e");
        let zero = if digits.starts_with(|first: char| first.is_ascii_digit()) { "" } else { "0" };
        let digits = digits.strip_suffix('.').unwrap_or(&digits);
        Decimal::parse(&format!("{sign}{zero}{digits}"))
    }

    /// The number at the beginning of a text, if there is one.
    pub fn parse_prefix(text: &str) -> Option<Decimal> {
        number_prefix_len(text).map(|number_length| Decimal(text[..number_length].into()))
    }

    /// The number's text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Its value, if it is written as a whole number of 64 bits.
    pub fn to_i64(&self) -> Option<i64> {
        self.0.parse().ok()
    }

    /// The nearest float, which is infinite where no finite one is near.
    pub fn to_f64(&self) -> f64 {
        self.0.parse().expect("every number of JSON is one of Rust")
    }

    /// Whether its fraction is zero.
    pub fn is_integer(&self) -> bool {
        let digits = self.split_digits();
        let behind =
            usize::try_from(digits.first_exponent).map_or(0, |first| first.saturating_add(1));
        digits.significant_digits().skip(behind).all(|digit| digit == b'0')
    }

    /// Compares the values exactly.
    pub fn compare(&self, other: &Decimal) -> Ordering {
        let one = self.split_digits();
        let two = other.split_digits();
        let signs = one.sign().cmp(&two.sign());
        if signs.is_ne() || one.sign() == 0 {
            return signs;
        }

        let longest = one.count.max(two.count);
        let filled = |digits: &DecimalSignificantDigits<'_>| {
            digits
                .significant_digits()
                .chain(std::iter::repeat(b'0'))
                .take(longest)
                .collect::<Vec<u8>>()
        };
        let sizes = one
            .first_exponent
            .cmp(&two.first_exponent)
            .then_with(|| filled(&one).cmp(&filled(&two)));
        if one.is_negative { sizes.reverse() } else { sizes }
    }

    /// Whether it is an integer multiple of `step`. `None` if the two do not fit into 128 bits at a
    /// common scale.
    pub fn is_multiple_of(&self, step: &Decimal) -> Option<bool> {
        let value = self.split_digits();
        let step = step.split_digits();
        let lowest = value.last_digit_exponent().min(step.last_digit_exponent());

        let scaled = |digits: &DecimalSignificantDigits<'_>| {
            let zeros = u32::try_from(digits.last_digit_exponent().checked_sub(lowest)?).ok()?;
            let value = digits.significant_digits().try_fold(0_i128, |value, digit| {
                value.checked_mul(10)?.checked_add((digit - b'0').into())
            });
            value?.checked_mul(10_i128.checked_pow(zeros)?)
        };
        Some(value.count == 0 || scaled(&value)?.checked_rem(scaled(&step)?)? == 0)
    }

    fn split_digits(&self) -> DecimalSignificantDigits<'_> {
        let (is_negative, text) =
            self.0.strip_prefix('-').map_or((false, &*self.0), |text| (true, text));
        let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));

        // An exponent beyond 64 bits is treated as the largest one.
        let limit = if exponent.starts_with('-') { i64::MIN / 2 } else { i64::MAX / 2 };
        let exponent = exponent.parse().unwrap_or(limit).clamp(i64::MIN / 2, i64::MAX / 2);
        let (integer, fraction) = digits.split_once('.').unwrap_or((digits, ""));

        let zeros =
            integer.bytes().chain(fraction.bytes()).take_while(|digit| *digit == b'0').count();
        let count = integer.len() + fraction.len() - zeros;
        let places = |count: usize| i64::try_from(count).expect("no text is so long");
        DecimalSignificantDigits {
            is_negative,
            integer,
            fraction,
            zeros,
            count,
            first_exponent: exponent + places(integer.len()) - places(zeros) - 1,
        }
    }
}

/// The significant digits of a [`Decimal`], with their sign and exponent.
struct DecimalSignificantDigits<'a> {
    is_negative: bool,
    integer: &'a str,
    fraction: &'a str,
    /// The number of zeros before the first significant digit.
    zeros: usize,
    count: usize,
    /// The power of ten of the first significant digit.
    first_exponent: i64,
}

impl DecimalSignificantDigits<'_> {
    fn significant_digits(&self) -> impl Iterator<Item = u8> {
        self.integer.bytes().chain(self.fraction.bytes()).skip(self.zeros)
    }

    /// The power of ten of the last significant digit.
    fn last_digit_exponent(&self) -> i64 {
        self.first_exponent + 1 - i64::try_from(self.count).expect("no text is so long")
    }

    fn sign(&self) -> i8 {
        match (self.count, self.is_negative) {
            (0, _) => 0,
            (_, true) => -1,
            (_, false) => 1,
        }
    }
}

/// The length of the number at the start of a text.
fn number_prefix_len(text: &str) -> Option<usize> {
    let digits =
        |at: usize| text.as_bytes()[at..].iter().take_while(|sign| sign.is_ascii_digit()).count();
    let mut at = usize::from(text.starts_with('-'));
    let integer = digits(at);
    if integer == 0 || (integer > 1 && text[at..].starts_with('0')) {
        return None;
    }
    at += integer;

    if text[at..].starts_with('.') {
        let rest = digits(at + 1);
        at += if rest > 0 { rest + 1 } else { return None };
    }

    if text[at..].starts_with(['e', 'E']) {
        let sign = usize::from(text[at + 1..].starts_with(['+', '-']));
        let exponent = digits(at + 1 + sign);
        at += if exponent > 0 { exponent + 1 + sign } else { return None };
    }

    Some(at)
}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl From<i64> for Decimal {
    fn from(number: i64) -> Decimal {
        Decimal(number.to_string().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(text: &str) -> Decimal {
        Decimal::parse(text).unwrap_or_else(|| panic!("{text} is a number"))
    }

    #[test]
    fn numbers_are_compared_to_the_last_digit() {
        use Ordering::{Equal, Greater, Less};
        for (one, order, other) in [
            ("1234567890123456788", Less, "1234567890123456789"),
            ("0.1", Less, "0.10000000000000000001"),
            ("1.10", Equal, "1.1"),
            ("12e-1", Equal, "1.2"),
            ("1e3", Equal, "1000.000"),
            ("-5", Less, "-4.99"),
            ("-0", Equal, "0.0e9"),
            ("-1", Less, "0"),
            ("9", Less, "10"),
            ("0.09", Less, "0.1"),
            ("1e99999999999999999999", Greater, "1e999"),
            ("1e-99999999999999999999", Less, "1e-999"),
        ] {
            assert_eq!(number(one).compare(&number(other)), order, "{one} and {other}");
            assert_eq!(number(other).compare(&number(one)), order.reverse(), "{other} and {one}");
        }
    }

    #[test]
    fn what_is_written_as_a_number_is_one() {
        for text in ["", "-", "01", "1.", ".5", "+1", "1e", "1e+", "0x1", "1 ", "inf", "NaN", "1_0"]
        {
            assert_eq!(Decimal::parse(text), None, "{text}");
        }
        for (text, number) in [
            ("+5", "5"),
            (".5", "0.5"),
            ("007", "7"),
            ("-0012.", "-12"),
            ("00", "0"),
            ("5.e3", "5e3"),
        ] {
            assert_eq!(
                Decimal::parse_lenient(text).map(|number| number.as_str().to_owned()).as_deref(),
                Some(number)
            );
        }
        for text in ["", ".", "+", "-", "x", "--5", "+-5", "inf", "1 2", "e5"] {
            assert_eq!(Decimal::parse_lenient(text), None, "{text}");
        }
        assert_eq!(
            Decimal::parse_prefix("-1.5e3,2").map(|number| number.as_str().to_owned()).as_deref(),
            Some("-1.5e3")
        );
        assert_eq!(
            (number("-9223372036854775808").to_i64(), number("9223372036854775808").to_i64()),
            (Some(i64::MIN), None)
        );
        for (text, is_integer) in [
            ("1.0", true),
            ("1e2", true),
            ("1.5e1", true),
            ("1.5", false),
            ("15e-1", false),
            ("0.0", true),
            ("0.5", false),
        ] {
            assert_eq!(number(text).is_integer(), is_integer, "{text}");
        }
        for (value, step, is_multiple) in [
            ("0.3", "0.1", Some(true)),
            ("1e2", "7", Some(false)),
            ("0", "3", Some(true)),
            ("1e999", "3", None),
            ("1", "0", None),
        ] {
            assert_eq!(
                number(value).is_multiple_of(&number(step)),
                is_multiple,
                "{value} of {step}"
            );
        }
    }
}
