//! Formats the cells of a result, as text and as numbers.

use rusqlite::types::ValueRef;
use std::fmt::Write;

/// Formats a cell as one line, with control characters escaped.
pub fn format_cell(cell: ValueRef<'_>) -> String {
    let bytes = match cell {
        ValueRef::Null => return "null".to_owned(),
        ValueRef::Integer(number) => return number.to_string(),
        ValueRef::Real(number) => return format!("{number:?}"),
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => bytes,
    };

    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            if character.is_control() {
                text.extend(character.escape_default())
            } else {
                text.push(character)
            }
        }
        for byte in chunk.invalid() {
            write!(text, "\\x{byte:02x}").expect("a string takes everything");
        }
    }
    text
}

/// The finite number in a cell, also if it is written as text.
pub fn to_number(cell: ValueRef<'_>) -> Option<f64> {
    let number = match cell {
        ValueRef::Integer(number) => number as f64,
        ValueRef::Real(number) => number,
        ValueRef::Text(text) => std::str::from_utf8(text).ok()?.trim().parse().ok()?,
        _ => return None,
    };
    number.is_finite().then_some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cell_is_one_line_without_control_characters() {
        assert_eq!(format_cell(ValueRef::Text("a\nb\u{1b}[2Jé".as_bytes())), "a\\nb\\u{1b}[2Jé");
        assert_eq!(format_cell(ValueRef::Blob(b"a\xff")), "a\\xff");
        assert_eq!([ValueRef::Null, ValueRef::Real(1.0)].map(format_cell), ["null", "1.0"]);
    }
}
