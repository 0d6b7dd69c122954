//! A count or a duration together with how well it is known.
//!
//! Invariant: every number that may not be current has this type in a view, so all screens add and
//! draw such numbers alike.

use kafkarium_base::format::format_duration_compact;

/// A number, and whether it describes the present.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Measured {
    Current(u64),
    /// A lower bound. One of 0 says nothing, and is drawn as unknown.
    AtLeast(u64),
    /// An upper bound.
    AtMost(u64),
    /// It was true once: `age_ms` ago, if that is known.
    Old {
        value: u64,
        age_ms: Option<u64>,
    },
    /// A request for it has no response yet.
    Awaited,
    #[default]
    Unknown,
}

impl From<Option<u64>> for Measured {
    fn from(value: Option<u64>) -> Measured {
        value.map_or(Measured::Unknown, Measured::Current)
    }
}

impl Measured {
    /// The number, its bound, or its old value.
    pub fn value(self) -> Option<u64> {
        match self {
            Measured::Current(value) | Measured::AtLeast(value) | Measured::AtMost(value) => {
                Some(value)
            }
            Measured::Old { value, .. } => Some(value),
            Measured::Awaited | Measured::Unknown => None,
        }
    }

    /// The number, if it is exact and current.
    pub fn current(self) -> Option<u64> {
        if let Measured::Current(value) = self { Some(value) } else { None }
    }

    /// The number if it is current, or its lower bound.
    pub fn lower_bound(self) -> Option<u64> {
        match self {
            Measured::Current(value) | Measured::AtLeast(value) => Some(value),
            _ => None,
        }
    }

    /// Whether a current number needs a further response.
    pub fn is_pending(self) -> bool {
        matches!(self, Measured::Awaited | Measured::Old { .. })
    }

    /// A number that rises with this one, and so is known as well as it.
    #[must_use]
    pub fn map(self, derive: impl FnOnce(u64) -> u64) -> Measured {
        match self {
            Measured::Current(value) => Measured::Current(derive(value)),
            Measured::AtLeast(value) => Measured::AtLeast(derive(value)),
            Measured::AtMost(value) => Measured::AtMost(derive(value)),
            Measured::Old { value, age_ms } => Measured::Old { value: derive(value), age_ms },
            Measured::Awaited | Measured::Unknown => self,
        }
    }

    /// The sum of all parts; unknown without any.
    pub fn sum(parts: impl IntoIterator<Item = Measured>) -> Measured {
        parts
            .into_iter()
            .reduce(|one, other| one.combine(other, u64::saturating_add))
            .unwrap_or_default()
    }

    /// The largest of all parts; unknown without any.
    pub fn max(parts: impl IntoIterator<Item = Measured>) -> Measured {
        parts.into_iter().reduce(|one, other| one.combine(other, u64::max)).unwrap_or_default()
    }

    /// A total is known no better than its parts. An unknown part can only raise it.
    fn combine(self, other: Measured, total: fn(u64, u64) -> u64) -> Measured {
        use Measured::{AtLeast, AtMost, Awaited, Current, Old, Unknown};

        match (self, other) {
            (Awaited, _) | (_, Awaited) => Awaited,
            (Current(one), Current(other)) => Current(total(one, other)),
            (Current(one) | AtLeast(one), Current(other) | AtLeast(other)) => {
                AtLeast(total(one, other))
            }
            (Current(one) | AtMost(one), Current(other) | AtMost(other)) => {
                AtMost(total(one, other))
            }
            (Old { value: one, age_ms }, Old { value: other, age_ms: other_age_ms }) => Old {
                value: total(one, other),
                age_ms: age_ms.zip(other_age_ms).map(|(one, other)| one.max(other)),
            },
            (Old { value: one, age_ms }, Current(other))
            | (Current(other), Old { value: one, age_ms }) => {
                Old { value: total(one, other), age_ms }
            }
            (Current(known) | AtLeast(known), _) | (_, Current(known) | AtLeast(known)) => {
                AtLeast(known)
            }
            _ => Unknown,
        }
    }

    /// For a cell: `12`, `≥ 12`, `≤ 12`, `12, 35 s ago`, `…` or `–`.
    pub fn format(self, number: impl FnOnce(u64) -> String) -> String {
        match self {
            Measured::AtLeast(0) | Measured::Unknown => "–".to_owned(),
            Measured::Awaited => "…".to_owned(),
            Measured::Current(value) => number(value),
            Measured::AtLeast(value) => format!("≥ {}", number(value)),
            Measured::AtMost(value) => format!("≤ {}", number(value)),
            Measured::Old { value, age_ms: None } => format!("last {}", number(value)),
            Measured::Old { value, age_ms: Some(age_ms) } => {
                format!("{}, {} ago", number(value), format_duration_compact(age_ms))
            }
        }
    }

    /// The same for a sentence: `at least 12`, `not known yet`.
    pub fn describe(self, number: impl FnOnce(u64) -> String) -> String {
        match self {
            Measured::AtLeast(0) | Measured::Unknown => "unknown".to_owned(),
            Measured::Awaited => "not known yet".to_owned(),
            Measured::AtLeast(value) => format!("at least {}", number(value)),
            Measured::AtMost(value) => format!("at most {}", number(value)),
            Measured::Old { value, age_ms: None } => number(value),
            Measured::Current(_) | Measured::Old { .. } => self.format(number),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Measured::{self, AtLeast, AtMost, Awaited, Current, Old, Unknown};

    #[test]
    fn a_sum_is_known_no_better_than_its_parts_in_either_order() {
        let old = Old { value: 4, age_ms: Some(35_000) };
        for (one, other, shown) in [
            (Current(8), Current(4), "12"),
            (Current(8), AtLeast(4), "≥ 12"),
            (Current(8), Unknown, "≥ 8"),
            (Current(8), AtLeast(0), "≥ 8"),
            (Current(0), Unknown, "–"),
            (Current(8), AtMost(4), "≤ 12"),
            (AtLeast(8), AtMost(4), "≥ 8"),
            (AtMost(8), Unknown, "–"),
            (Current(8), old, "12, 35.0 s ago"),
            (AtLeast(8), old, "≥ 8"),
            (Current(8), Awaited, "…"),
        ] {
            for parts in [[one, other], [other, one]] {
                assert_eq!(
                    Measured::sum(parts).format(|value| value.to_string()),
                    shown,
                    "{parts:?}"
                );
            }
        }
    }
}
