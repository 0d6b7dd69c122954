//! A number that is exact, a lower bound or unknown, and how a condition compares it.
//!
//! Invariants: an unknown number satisfies no condition. A lower bound satisfies only a condition
//! that every higher number satisfies too.

use super::{ComparisonOp, PredicateResult};
use std::borrow::Cow;

/// A number of things or of milliseconds. Each reason is a clause that begins in lower case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Count {
    Exact(u64),
    /// With the reason why the true number may be higher.
    AtLeast(u64, Cow<'static, str>),
    Unknown(Cow<'static, str>),
}

impl Count {
    pub fn unknown(reason: impl Into<Cow<'static, str>>) -> Count {
        Count::Unknown(reason.into())
    }

    /// Turns an exact number into a lower bound, if there is a reason.
    #[must_use]
    pub fn at_least_if(self, reason: Option<&'static str>) -> Count {
        match (self, reason) {
            (Count::Exact(number), Some(reason)) => Count::AtLeast(number, reason.into()),
            (count, _) => count,
        }
    }

    /// The number or its lower bound; `None` if it is unknown.
    pub fn least(&self) -> Option<u64> {
        match self {
            Count::Exact(number) | Count::AtLeast(number, _) => Some(*number),
            Count::Unknown(_) => None,
        }
    }

    /// Compares it with `value`. The result describes it as `subject`, in the unit of `format`.
    pub(super) fn compare(
        &self,
        subject: &str,
        comparison: ComparisonOp,
        value: u64,
        format: fn(u64) -> String,
    ) -> PredicateResult {
        let (holds, text) = match self {
            Count::Exact(number) => (comparison.holds(number, &value), format(*number)),
            Count::AtLeast(number, reason) => (
                comparison.holds_from(*number, value),
                format!("at least {}: {reason}", format(*number)),
            ),
            Count::Unknown(reason) => (false, format!("not known: {reason}")),
        };
        PredicateResult { holds, observed: format!("{subject} is {text}") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compare(count: &Count, comparison: ComparisonOp, value: u64) -> PredicateResult {
        count.compare("lost", comparison, value, |number| number.to_string())
    }

    #[test]
    fn a_lower_bound_proves_no_absence() {
        use ComparisonOp::{Equal, Greater, Less, NotEqual};

        let count = Count::Exact(2).at_least_if(Some("a disk cannot be read"));
        for (comparison, value, holds) in
            [(Equal, 2, false), (Less, 9, false), (Greater, 1, true), (NotEqual, 0, true)]
        {
            let observed = "lost is at least 2: a disk cannot be read".to_owned();
            assert_eq!(compare(&count, comparison, value), PredicateResult { holds, observed });
        }
    }

    #[test]
    fn an_unknown_number_satisfies_no_comparison() {
        for (_, comparison) in ComparisonOp::SIGNS {
            let result = compare(&Count::unknown("no load has run"), comparison, 0);
            assert!(!result.holds, "{comparison}");
            assert_eq!(result.observed, "lost is not known: no load has run");
        }
    }
}
