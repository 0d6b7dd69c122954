//! SQLite's math functions (<https://sqlite.org/lang_mathfunc.html>). The bundled library has them
//! only with a compiler flag from the environment, which `cargo install` does not set.
//!
//! Invariant: as in SQLite, the result is null if an argument is no number or is outside the
//! function's domain.

use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::types::{Value, ValueRef};
use rusqlite::{Connection, Result};

type UnaryMathFn = (&'static str, fn(f64) -> f64);
type BinaryMathFn = (&'static str, fn(f64, f64) -> f64);

/// These return an integer unchanged.
const ROUNDING: [UnaryMathFn; 4] =
    [("ceil", f64::ceil), ("ceiling", f64::ceil), ("floor", f64::floor), ("trunc", f64::trunc)];

const UNARY: [UnaryMathFn; 20] = [
    ("acos", f64::acos),
    ("acosh", f64::acosh),
    ("asin", f64::asin),
    // `f64::asinh` calls `hypot`, with which the program would need glibc 2.35. RHEL 9 has 2.34.
    ("asinh", libm::asinh),
    ("atan", f64::atan),
    ("atanh", f64::atanh),
    ("cos", f64::cos),
    ("cosh", f64::cosh),
    ("degrees", f64::to_degrees),
    ("exp", f64::exp),
    ("ln", |x| positive_or_nan(x).ln()),
    ("log", |x| positive_or_nan(x).log10()),
    ("log10", |x| positive_or_nan(x).log10()),
    ("log2", |x| positive_or_nan(x).log2()),
    ("radians", f64::to_radians),
    ("sin", f64::sin),
    ("sinh", f64::sinh),
    ("sqrt", f64::sqrt),
    ("tan", f64::tan),
    ("tanh", f64::tanh),
];

const BINARY: [BinaryMathFn; 5] = [
    ("atan2", f64::atan2),
    ("log", |base, x| positive_or_nan(x).ln() / positive_or_nan(base.ln())),
    ("mod", |x, y| x % y),
    ("pow", f64::powf),
    ("power", f64::powf),
];

/// A number above zero, or NaN, which SQLite returns as null.
fn positive_or_nan(number: f64) -> f64 {
    if number > 0.0 { number } else { f64::NAN }
}

/// An argument as an integer or a real, also if it is text that spells one; else null.
fn numeric_argument(context: &Context<'_>, index: usize) -> Value {
    let parse = |text: &str| {
        if let Ok(integer) = text.parse() {
            return Some(Value::Integer(integer));
        }
        // Rust also reads `inf` and `nan`.
        if !text.contains(|letter: char| letter.is_ascii_digit()) {
            return None;
        }
        text.parse().ok().map(Value::Real)
    };

    match context.get_raw(index) {
        ValueRef::Integer(integer) => Value::Integer(integer),
        ValueRef::Real(real) => Value::Real(real),
        ValueRef::Text(text) => {
            str::from_utf8(text.trim_ascii()).ok().and_then(parse).unwrap_or(Value::Null)
        }
        ValueRef::Null | ValueRef::Blob(_) => Value::Null,
    }
}

fn float_argument(context: &Context<'_>, index: usize) -> Option<f64> {
    match numeric_argument(context, index) {
        Value::Integer(integer) => Some(integer as f64),
        Value::Real(real) => Some(real),
        _ => None,
    }
}

/// Registers the functions with a connection.
pub(super) fn register(db: &Connection) -> Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8
        | FunctionFlags::SQLITE_DETERMINISTIC
        | FunctionFlags::SQLITE_INNOCUOUS;

    for (name, round) in ROUNDING {
        db.create_scalar_function(name, 1, flags, move |context| {
            match numeric_argument(context, 0) {
                Value::Real(real) => Ok(Value::Real(round(real))),
                other => Ok(other),
            }
        })?;
    }

    for (name, function) in UNARY {
        db.create_scalar_function(name, 1, flags, move |context| {
            Ok(float_argument(context, 0).map(function))
        })?;
    }

    for (name, function) in BINARY {
        db.create_scalar_function(name, 2, flags, move |context| {
            Ok(float_argument(context, 0)
                .zip(float_argument(context, 1))
                .map(|(x, y)| function(x, y)))
        })?;
    }

    db.create_scalar_function("pi", 0, flags, |_| Ok(std::f64::consts::PI))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_and_types_are_those_of_sqlite() {
        let db = Connection::open_in_memory().expect("a database");
        register(&db).expect("registered");
        for (call, expected) in [
            ("sqrt(4)", "2.0"),
            ("sqrt(' 9 ')", "3.0"),
            ("sqrt(-1)", "NULL"),
            ("sqrt('inf')", "NULL"),
            ("floor(-1.5)", "-2.0"),
            ("ceil('7')", "7"),
            ("trunc(9007199254740993)", "9007199254740993"),
            ("log(100)", "2.0"),
            ("log(2, 8)", "3.0"),
            ("log(1, 8)", "NULL"),
            ("ln(0)", "NULL"),
            ("mod(-7.5, 2)", "-1.5"),
            ("pow(2, null)", "NULL"),
            ("degrees(pi())", "180.0"),
        ] {
            let found: String =
                db.query_row(&format!("select quote({call})"), [], |row| row.get(0)).expect(call);
            assert_eq!(found, expected, "{call}");
        }
    }
}
