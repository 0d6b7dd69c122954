//! The operators `->` and `->>`. They differ from SQLite's in two results: null for a value that is
//! not JSON, instead of the end of the query, and text for an integer beyond 64 bits, instead of a
//! rounded number.
//!
//! Invariant: every other result is SQLite's. Usual paths and values are read from a
//! [`JsonIndexCache`], and SQLite evaluates the rest in a second connection.

use super::json_index::{JsonIndexCache, JsonPathStep};
use parking_lot::Mutex;
use rusqlite::functions::FunctionFlags;
use rusqlite::types::{Assign, ToSql, Value, ValueRef};
use rusqlite::{Connection, Result, Row};
use std::borrow::Cow;
use std::ffi::c_uint;
use std::sync::Arc;

/// How SQLite marks text that is JSON (`JSON_SUBTYPE`), so that `json_object` and others take it as
/// it is.
const JSON_SUBTYPE: c_uint = 74;
/// The first integer that SQLite cannot store.
const INTEGER_LIMIT: f64 = 9_223_372_036_854_775_808.0;
/// The longest decimal fraction that Rust and SQLite are known to round alike. SQLite's powers of
/// ten have only 96 bits.
const DECIMAL_CHARS_MAX: usize = 15;

/// What an operator returns for a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum JsonOperator {
    /// `->`: its JSON text.
    Json,
    /// `->>`: its SQL value.
    Sql,
}

/// The result of an operator.
#[derive(Debug, PartialEq)]
enum JsonMember {
    Value(Value),
    /// Text from SQLite, which is not UTF-8 if a string has half of a surrogate pair.
    Text(Vec<u8>),
}

const NULL: JsonMember = JsonMember::Value(Value::Null);

impl ToSql for JsonMember {
    fn to_sql(&self, to: Assign<'_>) -> Result<()> {
        match self {
            JsonMember::Value(value) => value.to_sql(to),
            JsonMember::Text(text) => ValueRef::Text(text).to_sql(to),
        }
    }
}

/// Registers both operators with a connection.
pub(super) fn register(db: &Connection, cache: &Arc<Mutex<JsonIndexCache>>) -> Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8
        | FunctionFlags::SQLITE_DETERMINISTIC
        | FunctionFlags::SQLITE_RESULT_SUBTYPE;

    for (name, operator) in [("->", JsonOperator::Json), ("->>", JsonOperator::Sql)] {
        let builtin_db = Connection::open_in_memory()?;
        let cache = Arc::clone(cache);
        db.create_scalar_function(name, 2, flags, move |context| {
            let json = context.get_raw(0);
            let path = context.get_raw(1);
            let value =
                match operator.evaluate_with_index(&mut cache.lock(), &builtin_db, json, path) {
                    Some(value) => value,
                    None => operator.evaluate_with_sqlite(&builtin_db, json, path),
                }?;

            let subtype = (operator == JsonOperator::Json && value != NULL).then_some(JSON_SUBTYPE);
            Ok((value, subtype))
        })?;
    }
    Ok(())
}

impl JsonOperator {
    /// The result; `None` if the text has no index or the path is unusual.
    fn evaluate_with_index(
        self,
        cache: &mut JsonIndexCache,
        builtin_db: &Connection,
        json: ValueRef<'_>,
        path: ValueRef<'_>,
    ) -> Option<Result<JsonMember>> {
        let mut json = match json {
            ValueRef::Null => return Some(Ok(NULL)),
            ValueRef::Text(json) => Cow::Borrowed(std::str::from_utf8(json).ok()?),
            _ => return None,
        };
        let (mut step, mut rest) = match path {
            ValueRef::Integer(index) => (JsonPathStep::Index(index.try_into().ok()?), ""),
            ValueRef::Text(path) => split_first_step(std::str::from_utf8(path).ok()?)?,
            _ => return None,
        };

        loop {
            let Some(member) = cache.get(&json)?.member(step) else { return Some(Ok(NULL)) };
            if rest.is_empty() {
                return Some(match self.convert(member) {
                    Some(value) => Ok(JsonMember::Value(value)),
                    None => self.evaluate_with_sqlite(builtin_db, member.into(), "$".into()),
                });
            }

            json = Cow::Owned(member.into());
            (step, rest) = split_step(rest)?;
        }
    }

    /// The result for the text of a member; `None` for a string with escapes and for a long number.
    fn convert(self, member: &str) -> Option<Value> {
        Some(match member.as_bytes()[0] {
            b'{' | b'[' => Value::Text(minify(member)),
            _ if self == JsonOperator::Json => Value::Text(member.to_owned()),
            b'n' => Value::Null,
            b't' => Value::Integer(1),
            b'f' => Value::Integer(0),
            b'"' if member.contains('\\') => return None,
            b'"' => Value::Text(member[1..member.len() - 1].to_owned()),
            _ => match member.parse() {
                Ok(integer) => Value::Integer(integer),
                Err(_) if member.len() > DECIMAL_CHARS_MAX || member.contains(['e', 'E']) => {
                    return None;
                }
                Err(_) => Value::Real(member.parse().ok()?),
            },
        })
    }

    /// The result of SQLite's own operator, but null for malformed JSON, and text for an integer
    /// that SQLite would round.
    fn evaluate_with_sqlite(
        self,
        builtin_db: &Connection,
        json: ValueRef<'_>,
        path: ValueRef<'_>,
    ) -> Result<JsonMember> {
        let read = |row: &Row<'_>| match row.get_ref(0)? {
            ValueRef::Text(text) => Ok(JsonMember::Text(text.to_vec())),
            _ => row.get(0).map(JsonMember::Value),
        };
        let select = |sql| builtin_db.prepare_cached(sql)?.query_row([json, path], read);
        let as_json = "select ?1 -> ?2";
        let as_sql = "select ?1 ->> ?2";
        let is_integer = |digits: &[u8]| {
            digits.strip_prefix(b"-").unwrap_or(digits).iter().all(u8::is_ascii_digit)
        };

        match select(if self == JsonOperator::Json { as_json } else { as_sql }) {
            Ok(JsonMember::Value(Value::Real(number))) if number.abs() >= INTEGER_LIMIT => {
                match select(as_json)? {
                    JsonMember::Text(digits) if is_integer(&digits) => Ok(JsonMember::Text(digits)),
                    _ => Ok(JsonMember::Value(Value::Real(number))),
                }
            }
            Err(error) if error.to_string().contains("malformed JSON") => Ok(NULL),
            result => result,
        }
    }
}

/// The first step of an operator's path, `city` or `$.items[0]`, and the rest of the path; `None`
/// for other forms (<https://sqlite.org/json1.html#jptr>).
pub(super) fn split_first_step(path: &str) -> Option<(JsonPathStep<'_>, &str)> {
    if path.bytes().any(|byte| matches!(byte, b'"' | b'\\' | 0)) {
        return None;
    }
    match path.as_bytes().first()? {
        b'$' => split_step(&path[1..]),
        b'[' => None,
        _ => Some((JsonPathStep::Name(path), "")),
    }
}

/// The step `.name` or `[0]` that a path begins with, and the rest of the path.
fn split_step(path: &str) -> Option<(JsonPathStep<'_>, &str)> {
    if let Some(path) = path.strip_prefix('.') {
        let (name, rest) = path.split_at(path.find(['.', '[']).unwrap_or(path.len()));
        return (!name.is_empty()).then_some((JsonPathStep::Name(name), rest));
    }

    let (digits, rest) = path.strip_prefix('[')?.split_once(']')?;
    if digits.starts_with('+') {
        return None;
    }
    Some((JsonPathStep::Index(digits.parse().ok()?), rest))
}

/// Valid JSON without the white space between its tokens. Numbers and escapes stay as they are
/// written, as in SQLite.
fn minify(json: &str) -> String {
    let mut is_in_string = false;
    let mut is_escaped = false;
    let mut minified = json.to_owned();
    minified.retain(|character| {
        is_in_string ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        is_in_string || !character.is_ascii_whitespace()
    });
    minified
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::sample::select;
    use proptest::test_runner::Config;
    use rusqlite::params;

    /// A connection with these operators, and one with SQLite's.
    struct Connections {
        ours: Connection,
        sqlite: Connection,
    }

    impl Connections {
        fn open() -> Connections {
            let [ours, sqlite] =
                [(); 2].map(|()| Connection::open_in_memory().expect("a database"));
            register(&ours, &Arc::default()).expect("registered");
            Connections { ours, sqlite }
        }

        /// Compares values, errors and, through `json_array`, subtypes.
        fn assert_same(&self, json: &str, path: &Value) {
            for sql in
                ["select ?1 -> ?2, json_array(?1 -> ?2)", "select ?1 ->> ?2, json_array(?1 ->> ?2)"]
            {
                let run = |db: &Connection| {
                    let mut statement = db.prepare_cached(sql).expect("a statement");
                    let cells =
                        |row: &Row<'_>| Ok(format!("{:?}", [row.get_ref(0)?, row.get_ref(1)?]));
                    statement
                        .query_row(params![json, path], cells)
                        .map_err(|error| error.to_string())
                };
                let expected = match run(&self.sqlite) {
                    Err(error) if error.contains("malformed JSON") => {
                        Ok(format!("{:?}", [ValueRef::Null, "[null]".into()]))
                    }
                    expected => expected,
                };
                assert_eq!(run(&self.ours), expected, "{sql} with {json:?} and {path:?}");
            }
        }
    }

    const SCALARS: &[&str] = &[
        "null",
        "true",
        "false",
        "0",
        "-0",
        "-0.0",
        "1.0",
        "1E2",
        "1e999",
        "-9223372036854775808",
        "9223372036854775807",
        "0.1234567890123456789012",
        r#""""#,
        r#""é ' }""#,
        r#""a \" \\""#,
        r#""\u00e9\ud83d\ude00\u0000\n\/""#,
        // JSON5.
        "0x1F",
        "'a'",
    ];
    const NAMES: &[&str] =
        &["a", "a", "a", "a", "b", "b", "b", "0", "a.b", "é b", "", "$", r"\u0061"];

    fn arb_json() -> impl Strategy<Value = String> {
        let decimal = (any::<i32>(), 0..999_999_u32)
            .prop_map(|(whole, fraction)| format!("{whole}.{fraction}"));
        let scalar = prop_oneof![4 => select(SCALARS).prop_map(str::to_owned), 1 => decimal];
        scalar.prop_recursive(3, 24, 4, |inner| {
            let members = proptest::collection::vec((select(NAMES), inner), 0..5);
            (members, select(&["", " ", "\r\n\t"][..]), 0..3).prop_map(|(members, space, kind)| {
                let (open, close) = if kind == 0 { ('[', ']') } else { ('{', '}') };
                let member = |(name, value): (&str, String)| match kind {
                    0 => format!("{space}{value}"),
                    _ => format!("\"{name}\"{space}:{space}{value}{space}"),
                };
                format!(
                    "{open}{}{close}{space}",
                    members.into_iter().map(member).collect::<Vec<_>>().join(",")
                )
            })
        })
    }

    fn paths() -> Vec<Value> {
        let usual = [
            "a", "b", "0", "a.b", "é b", "$.a", "$.a.b", "$.b[1]", "$[0].a", "$[1][0]", "$.é b",
            "$.$",
        ];
        let unusual = [
            "",
            "$",
            "$.",
            "$a",
            "$.a.",
            "$.a[",
            "$[+0]",
            "$[]",
            "$[#-1]",
            "[0]",
            "$.\"a.b\"",
            "a\0",
            "a\"",
        ];
        let others = [
            Value::Integer(0),
            Value::Integer(2),
            Value::Integer(-1),
            Value::Real(0.0),
            Value::Null,
        ];
        usual
            .into_iter()
            .chain(unusual)
            .map(|path| Value::Text(path.to_owned()))
            .chain(others)
            .collect()
    }

    #[test]
    #[ignore = "slow"]
    fn the_operators_return_what_sqlite_returns() {
        let connections = Connections::open();
        let paths = paths();
        let config = Config { failure_persistence: None, ..Config::default() };
        proptest!(config, |(json in arb_json(), cut in any::<proptest::sample::Index>())| {
            let cut = cut.index(json.chars().count());
            let damaged: String = json.chars().take(cut).chain(json.chars().skip(cut + 1)).collect();
            for path in &paths {
                connections.assert_same(&json, path);
                connections.assert_same(&damaged, path);
            }
        });
    }

    #[test]
    fn half_of_a_surrogate_pair_does_not_end_a_query() {
        let cut_emoji = r#"{"a": "so \ud83d"}"#;
        Connections::open().assert_same(cut_emoji, &Value::Text("a".to_owned()));
    }

    #[test]
    fn decimal_fractions_are_rounded_as_in_sqlite() {
        let connections = Connections::open();
        let config = Config { failure_persistence: None, ..Config::with_cases(5_000) };
        proptest!(config, |(whole in 0..1_000_u32, fraction in 0..u64::MAX, length in 1..20_usize)| {
            let fraction = &format!("{fraction:020}")[20 - length..];
            connections.assert_same(&format!("[{whole}.{fraction}]"), &Value::Integer(0));
        });
    }

    #[test]
    fn the_limit_of_depth_is_that_of_sqlite() {
        let connections = Connections::open();
        for depth in 997..1_002 {
            let json = format!(r#"{{"a":1,"b":{}{}}}"#, "[".repeat(depth), "]".repeat(depth));
            connections.assert_same(&json, &Value::Text("a".to_owned()));
        }
    }

    #[test]
    fn an_integer_beyond_64_bits_keeps_its_digits() {
        let db = Connections::open().ours;
        for json in [r#"{"a": -9223372036854775809}"#, "{a: -9223372036854775809}"] {
            let digits = db.query_row("select ?1 ->> 'a'", [json], |row| row.get::<_, String>(0));
            assert_eq!(digits.as_deref(), Ok("-9223372036854775809"));
        }
    }

    #[test]
    fn usual_paths_and_values_do_not_need_sqlite() {
        let json = r#"{"city": "Bern", "items": [{"price": 2.5}]}"#;
        let mut db = Connection::open_in_memory().expect("a database");
        db.authorizer(Some(|_: rusqlite::hooks::AuthContext<'_>| {
            rusqlite::hooks::Authorization::Deny
        }))
        .expect("set");
        let mut cache = JsonIndexCache::default();
        let mut read = |path: &str| {
            JsonOperator::Sql.evaluate_with_index(&mut cache, &db, json.into(), path.into())
        };
        let found = |value| Some(Ok(JsonMember::Value(value)));
        assert_eq!(read("city"), found(Value::Text("Bern".to_owned())));
        assert_eq!(read("$.items[0].price"), found(Value::Real(2.5)));
        assert_eq!(read("missing"), found(Value::Null));
    }
}
