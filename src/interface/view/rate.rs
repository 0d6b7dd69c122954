//! A measured rate, with the fraction that slow traffic needs.
//!
//! Invariants: sums and differences are exact, so a total can be updated by its parts. JSON has a
//! whole number, and a recording has the fraction too.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::iter::Sum;
use std::ops::{Add, AddAssign, Sub};

/// A number of records, bytes or messages per second.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rate {
    thousandths: u64,
}

impl Rate {
    pub const ZERO: Rate = Rate::per_second(0);

    pub const fn per_second(count: u64) -> Rate {
        Rate { thousandths: count.saturating_mul(1_000) }
    }

    /// The mean of a count over a period.
    pub fn mean(count: u64, period_ms: u64) -> Rate {
        Rate::per_second(count).scaled(1_000, period_ms)
    }

    /// This rate times a fraction; zero if the denominator is.
    #[must_use]
    pub fn scaled(self, numerator: u64, denominator: u64) -> Rate {
        let product = u128::from(self.thousandths) * u128::from(numerator);
        let thousandths = product.checked_div(denominator.into()).unwrap_or(0);
        Rate { thousandths: thousandths.try_into().unwrap_or(u64::MAX) }
    }

    pub fn is_zero(self) -> bool {
        self == Rate::ZERO
    }

    /// The count in a thousand seconds.
    pub fn thousandths(self) -> u64 {
        self.thousandths
    }

    /// How long a count takes at this rate; `None` if it is zero.
    pub fn duration_ms(self, count: u64) -> Option<u64> {
        count.saturating_mul(1_000_000).checked_div(self.thousandths)
    }

    /// The nearest whole number per second.
    pub fn rounded(self) -> u64 {
        self.thousandths.saturating_add(500) / 1_000
    }

    /// The same for a sparkline, in which 0 means that there is no traffic.
    pub fn to_sample(self) -> u64 {
        self.rounded().max((!self.is_zero()).into())
    }

    /// A rate below ten with two digits, `0.25` or `3.4`, and a higher one as `whole` formats it.
    pub fn format(self, whole: impl FnOnce(u64) -> String) -> String {
        let steps_per_unit = match self.thousandths {
            1..10 => return "0.01".to_owned(),
            10..1_000 => 100.0,
            1_000..10_000 => 10.0,
            _ => return whole(self.rounded()),
        };
        ((self.as_f64() * steps_per_unit).round() / steps_per_unit).to_string()
    }

    /// Two rates that a sentence compares: as [`Rate::format`] has them, or with as many decimals
    /// as it takes to tell them apart.
    pub fn format_pair(self, other: Rate, whole: impl Fn(u64) -> String) -> [String; 2] {
        let rates = [self, other];
        let usual = rates.map(|rate| rate.format(&whole));
        let exact =
            (1..=3).map(|decimals| rates.map(|rate| format!("{:.decimals$}", rate.as_f64())));
        let mut forms = [usual.clone()].into_iter().chain(exact);
        forms.find(|[one, other]| one != other).unwrap_or(usual)
    }

    fn as_f64(self) -> f64 {
        self.thousandths as f64 / 1_000.0
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.format(|whole| whole.to_string()))
    }
}

impl Add for Rate {
    type Output = Rate;
    fn add(self, other: Rate) -> Rate {
        Rate { thousandths: self.thousandths.saturating_add(other.thousandths) }
    }
}

impl AddAssign for Rate {
    fn add_assign(&mut self, other: Rate) {
        *self = *self + other;
    }
}

impl Sub for Rate {
    type Output = Rate;
    fn sub(self, other: Rate) -> Rate {
        Rate { thousandths: self.thousandths.saturating_sub(other.thousandths) }
    }
}

impl Sum for Rate {
    fn sum<I: Iterator<Item = Rate>>(rates: I) -> Rate {
        rates.fold(Rate::ZERO, Add::add)
    }
}

impl Serialize for Rate {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() || self.thousandths.is_multiple_of(1_000) {
            serializer.serialize_u64(self.rounded())
        } else {
            serializer.serialize_f64(self.as_f64())
        }
    }
}

impl<'de> Deserialize<'de> for Rate {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Rate, D::Error> {
        let per_second = f64::deserialize(deserializer)?;
        Ok(Rate { thousandths: (per_second * 1_000.0).round() as u64 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pair_of_rates_has_decimals_where_they_matter() {
        let pair = |one, other| {
            let [one, other] = [one, other].map(|count| Rate::mean(count, 1_000_000));
            one.format_pair(other, |whole| whole.to_string()).join(" of ")
        };
        assert_eq!(pair(8_000, 20_400), "8 of 20");
        assert_eq!(pair(1_500, 2_000), "1.5 of 2");
        assert_eq!(pair(11_600, 12_300), "11.6 of 12.3");
        assert_eq!(pair(4_960, 5_010), "4.96 of 5.01");
        assert_eq!(pair(5_000, 5_000), "5 of 5");
    }
}
