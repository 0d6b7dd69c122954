//! Makes a join of keys with a CSV column of numbers in text independent of the order of its sides.
//!
//! SQLite compares two columns with the collation of the left one. So `o.key = c.version` compares
//! text, while `c.version = o.key` would also find the key `1.1` for the cell `1.10`.

use super::statement::{is_any_of, tokenize, unquote};

/// The statement with the collation of keys on each of these columns that is on the left of a key.
/// `None` if there is no such place.
pub(super) fn compare_keys_as_text(sql: &str, columns: &[String]) -> Option<String> {
    let tokens = tokenize(sql);
    let mut changed = sql.to_owned();
    for (at, token) in tokens.iter().enumerate().rev() {
        let is_column = !token.starts_with('\'')
            && columns.iter().any(|column| unquote(token).eq_ignore_ascii_case(column));
        // An assignment of `update` looks like a comparison.
        let is_assigned = at > 0 && is_any_of(tokens[at - 1], &["set", ","]);
        if is_column && !is_assigned && compares_with_key(&tokens[at + 1..]) {
            let end = token.as_ptr().addr() - sql.as_ptr().addr() + token.len();
            changed.insert_str(end, " collate binary");
        }
    }
    (changed.len() > sql.len()).then_some(changed)
}

/// Whether tokens begin with `= key` or `in (select key`, also negated or with a table's name.
fn compares_with_key(tokens: &[&str]) -> bool {
    let signs = ["=", "!", "is", "not", "in", "(", "select", "distinct"];
    let length = match tokens {
        ["<", ">", ..] => 2,
        _ => tokens.iter().take_while(|token| is_any_of(token, &signs)).count(),
    };
    let ([_, ".", name, ..] | [name, ..]) = &tokens[length..] else { return false };
    length > 0 && tokens[0] != "(" && unquote(name).eq_ignore_ascii_case("key")
}
