//! The decimal sign of a CSV column. `sql` and `produce` share these rules, so that both read the
//! same numbers.
//!
//! With semicolons or tabs between cells, a column has decimal commas if all of its cells are such
//! numbers and one of them is not a number with a point. Then `1.200` is 1200.

use serde::de::IgnoredAny;

/// What the cells of a column have in common.
#[derive(Debug, Clone, Copy, Default)]
pub struct CsvNumberStats {
    /// Some cell is not a number with a decimal point or without one.
    contradicts_point: bool,
    /// Some cell is not a number with a decimal comma or without one.
    contradicts_comma: bool,
    /// Some comma cannot be a thousands separator.
    has_decimal_comma: bool,
}

impl CsvNumberStats {
    /// Adds a cell that is not empty.
    pub fn observe(&mut self, cell: &str) {
        self.contradicts_point = self.contradicts_point || !is_json_number(cell);
        self.contradicts_comma = self.contradicts_comma || normalize_decimal_comma(cell).is_none();
        self.has_decimal_comma |=
            cell.rsplit_once(',').is_some_and(|(_, digits)| digits.len() != 3);
    }

    /// Whether all cells are numbers in JSON's notation.
    pub fn fits_decimal_point(self) -> bool {
        !self.contradicts_point
    }

    /// Whether all cells are numbers that [`normalize_decimal_comma`] reads.
    pub fn fits_decimal_comma(self) -> bool {
        !self.contradicts_comma
    }

    /// Whether the column has decimal commas, in a file with this separator. With tabs, `1,200`
    /// alone does not show that.
    pub fn uses_decimal_comma(self, separator: u8) -> bool {
        let is_possible = separator == b';' || (separator == b'\t' && self.has_decimal_comma);
        is_possible && self.contradicts_point && !self.contradicts_comma
    }
}

fn is_json_number(cell: &str) -> bool {
    cell.starts_with(|first: char| first == '-' || first.is_ascii_digit())
        && cell.ends_with(|last: char| last.is_ascii_digit())
        && serde_json::from_str::<IgnoredAny>(cell).is_ok()
}

/// `1.234,50` as `1234.50`, if that is a number with a decimal comma or without one.
pub fn normalize_decimal_comma(cell: &str) -> Option<String> {
    let (integer, fraction) = match cell.split_once(',') {
        Some((integer, fraction)) => (integer, Some(fraction)),
        None => (cell, None),
    };

    // Dots may only separate thousands.
    let mut groups = integer.trim_start_matches('-').split('.');
    let first = groups.next()?;
    if integer.contains('.')
        && (!(1..=3).contains(&first.len()) || groups.any(|group| group.len() != 3))
    {
        return None;
    }

    let mut plain = integer.replace('.', "");
    if let Some(fraction) = fraction {
        plain.push('.');
        plain.push_str(fraction);
    }
    (is_json_number(&plain) && !plain.contains(['e', 'E'])).then_some(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_separate_groups_of_three_digits() {
        for (cell, number) in
            [("1.200", "1200"), ("-1.234.567,50", "-1234567.50"), ("0,5", "0.5"), ("7", "7")]
        {
            assert_eq!(normalize_decimal_comma(cell).as_deref(), Some(number));
        }
        for cell in [".200", "0.125", "1.2", "1234.567", "1,2,3", "1,", "007", "1e3", "1,5 ", "-"] {
            assert_eq!(normalize_decimal_comma(cell), None, "{cell}");
        }
    }
}
