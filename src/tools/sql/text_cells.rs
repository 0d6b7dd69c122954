//! Refuses a calculation with a column of a CSV file whose cells SQLite would misread. It takes the
//! digits at the beginning of a text, so that `12,5` is 12, and a word is 0.
//!
//! Invariant: it decides by the tokens around the column's name. A function that works on text,
//! such as `replace`, makes any calculation with its result allowed.

use super::statement::{is_any_of, quote_identifier, reads_table, unquote};
use std::borrow::Cow;
use std::ops::Range;

/// Functions whose arguments have to be numbers.
const ARITHMETIC_FUNCTIONS: [&str; 15] = [
    "sum", "total", "round", "abs", "ceil", "ceiling", "floor", "trunc", "sqrt", "pow", "power",
    "mod", "exp", "ln", "log",
];
/// Functions that can return an argument as it is.
const PASSING_FUNCTIONS: [&str; 5] = ["coalesce", "ifnull", "nullif", "iif", "trim"];
/// The tokens after which a parenthesis only groups an expression.
const BEFORE_GROUPING: [&str; 17] = [
    "(", ",", "+", "-", "*", "/", "%", "<", ">", "=", "select", "where", "and", "or", "when",
    "then", "else",
];

/// What a statement does with a column. Each misreads more kinds of text than the one before.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum NumericUse {
    /// It orders or casts the cells, which is right for dates and for `12 kg`.
    Comparison,
    /// It adds or multiplies them. A word counts as 0, which leaves a sum right.
    Arithmetic,
    Average,
}

/// A cell that is not a number for SQLite.
#[derive(Debug, Clone, PartialEq, Eq)]
struct TextCell {
    line: u64,
    text: String,
    /// The first use that would misread it.
    misread_from: NumericUse,
}

/// The first cell of each kind that is not a number, in one column.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ColumnTextCells(Vec<TextCell>);

impl ColumnTextCells {
    /// Adds a cell that is neither empty nor a number.
    pub(super) fn observe(&mut self, line: u64, cell: &str) {
        let is_of_number = |sign: char| sign.is_ascii_digit() || ",.'+- ".contains(sign);
        let misread_from = if !cell.contains(|sign: char| sign.is_ascii_digit()) {
            NumericUse::Average
        } else if cell.contains(',') && cell.chars().all(is_of_number) {
            NumericUse::Comparison
        } else {
            NumericUse::Arithmetic
        };

        if self.0.iter().all(|known| known.misread_from != misread_from) {
            self.0.push(TextCell { line, text: cell.to_owned(), misread_from });
        }
    }
}

/// The cells of a file that are not numbers, by the names of their columns.
#[derive(Debug)]
pub(super) struct FileTextCells {
    pub file: String,
    pub columns: Vec<(String, ColumnTextCells)>,
}

impl FileTextCells {
    /// Checks the tokens of a statement.
    ///
    /// # Errors
    /// If it calculates with such a cell, which is named.
    pub(super) fn check(&self, tokens: &[&str]) -> Result<(), String> {
        if !reads_table(tokens, &self.file) {
            return Ok(());
        }

        for (column, cells) in self.columns.iter().filter(|(_, cells)| !cells.0.is_empty()) {
            let mentions = self.find_mentions(tokens, column);
            let uses = mentions.into_iter().filter_map(|mention| numeric_use(tokens, mention));
            let Some(strictest) = uses.max() else { continue };

            // A statement that quotes a word, as in `total != 'n/a'`, deals with it.
            let is_handled = |cell: &TextCell| {
                cell.misread_from == NumericUse::Average
                    && tokens
                        .iter()
                        .any(|token| token.starts_with('\'') && unquote(token) == cell.text)
            };
            let is_misread = |cell: &&TextCell| cell.misread_from <= strictest && !is_handled(cell);
            if let Some(cell) = cells.0.iter().find(is_misread) {
                return Err(self.describe(column, cell));
            }
        }
        Ok(())
    }

    fn describe(&self, column: &str, cell: &TextCell) -> String {
        let TextCell { line, text, misread_from } = cell;
        let is_plain = column.chars().all(|sign| sign.is_alphanumeric() || sign == '_');
        let column = if is_plain { column.to_owned() } else { quote_identifier(column) };
        let remedy = match misread_from {
            NumericUse::Comparison => format!(
                "write cast(replace({column}, ',', '.') as real) for decimal commas, or \
                 cast(replace({column}, ',', '') as real) for commas between thousands"
            ),
            NumericUse::Arithmetic => {
                format!(
                    "remove the other characters with replace({column}, …), or take the first \
                     digits with cast({column} as real)"
                )
            }
            NumericUse::Average => {
                format!("leave it out with nullif({column}, '{}')", text.replace('\'', "''"))
            }
        };
        format!(
            "{}: line {line}: `{text}` is not a number, so a calculation with the column {column} \
             would be wrong: {remedy}",
            self.file
        )
    }

    /// The places of a column's name, each with its table's name before it, and those of the names
    /// that the statement gives to the column.
    fn find_mentions(&self, tokens: &[&str], column: &str) -> Vec<Range<usize>> {
        let token = |at: usize| tokens.get(at).copied().unwrap_or_default();
        let is_named = |at: usize, name: &str| {
            !token(at).starts_with('\'')
                && unquote(token(at)).eq_ignore_ascii_case(name)
                && !is_any_of(token(at + 1), &["(", "."])
        };
        let with_table =
            |at: usize| if at > 1 && token(at - 1) == "." { at - 2..at + 1 } else { at..at + 1 };

        // Beyond `sum(…) total` the name means that result: after it, and outside its subquery.
        let is_result =
            |at: &usize| is_named(*at, column) && is_any_of(token(at - 1), &["as", ")"]);
        let scope = match (1..tokens.len()).find(is_result) {
            Some(end) => find_opening(&tokens[..end]).unwrap_or(0)..end,
            None => 0..tokens.len(),
        };

        let tables = self.find_table_names(tokens);
        let mut mentions = Vec::new();
        for at in scope.filter(|at| is_named(*at, column)) {
            let mention = with_table(at);
            let table = unquote(token(mention.start));
            if mention.len() > 1 && !tables.iter().any(|own| own.eq_ignore_ascii_case(&table)) {
                continue;
            }

            let alias_at = alias_position(tokens, at);
            let is_renamed = mention.start > 0
                && is_any_of(token(mention.start - 1), &["select", "distinct", ","])
                && is_any_of(token(alias_at + 1), &[",", "from"]);
            if is_renamed {
                let alias = unquote(token(alias_at));
                let uses = (0..tokens.len()).filter(|at| is_named(*at, &alias));
                mentions.extend(uses.map(with_table));
            }
            mentions.push(mention);
        }
        mentions
    }

    /// The names under which a statement may read the file: its own, those of common tables and
    /// subqueries, and their aliases.
    fn find_table_names<'a>(&self, tokens: &[&'a str]) -> Vec<Cow<'a, str>> {
        let common = tokens
            .array_windows()
            .filter(|[_, word, next]| is_any_of(word, &["as"]) && *next == "(");
        let mut names = Vec::from_iter(common.map(|[name, ..]| unquote(name)));
        names.push(self.file.clone().into());

        let is_source = |at: &usize| tokens[*at] == ")" || names.contains(&unquote(tokens[*at]));
        let sources = (0..tokens.len()).filter(is_source);
        let aliases =
            Vec::from_iter(sources.filter_map(|at| tokens.get(alias_position(tokens, at))));
        names.extend(aliases.into_iter().map(|alias| unquote(alias)));
        names
    }
}

/// Where the name would be that the table or column at a position gets, with or without `as`.
fn alias_position(tokens: &[&str], at: usize) -> usize {
    let has_as = tokens.get(at + 1).is_some_and(|next| is_any_of(next, &["as"]));
    at + 1 + usize::from(has_as)
}

/// The position of the last parenthesis that these tokens open and do not close.
fn find_opening(tokens: &[&str]) -> Option<usize> {
    find_unmatched(tokens.iter().rev(), ")", "(").map(|distance| tokens.len() - 1 - distance)
}

/// What a statement calculates with the expression in these tokens, if anything.
fn numeric_use(tokens: &[&str], expression: Range<usize>) -> Option<NumericUse> {
    let before = &tokens[..expression.start];
    let after = &tokens[expression.end..];
    let is_before = |words: &[&str]| before.last().is_some_and(|token| is_any_of(token, words));
    let is_after = |words: &[&str]| after.first().is_some_and(|token| is_any_of(token, words));
    let is_beside = |words: &[&str]| is_before(words) || is_after(words);

    if is_beside(&["+", "-", "*", "/", "%"]) {
        return Some(NumericUse::Arithmetic);
    }
    if before.ends_with(&["<", ">"]) || after.starts_with(&["<", ">"]) {
        return None;
    }
    let is_ordered =
        matches!(before, [.., order, by] if is_any_of(order, &["order"]) && is_any_of(by, &["by"]));
    if is_beside(&["<", ">"])
        || matches!(before, [.., "<" | ">", "="])
        || is_after(&["between"])
        || is_ordered
    {
        return Some(NumericUse::Comparison);
    }
    if is_beside(&["=", "|", "like", "glob"])
        || is_after(&["!", "is", "in", "not", "when", "->", "->>"])
    {
        return None;
    }

    let open = find_opening(before)?;
    let close = expression.end + find_unmatched(after.iter(), "(", ")")?;
    let function = tokens[open.checked_sub(1)?].to_ascii_lowercase();
    match function.as_str() {
        "avg" => Some(NumericUse::Average),
        "min" | "max" => Some(NumericUse::Comparison),
        "cast" if !is_any_of(tokens[close - 1], &["text", "blob"]) => Some(NumericUse::Comparison),
        name if ARITHMETIC_FUNCTIONS.contains(&name) => Some(NumericUse::Arithmetic),
        name if PASSING_FUNCTIONS.contains(&name) => numeric_use(tokens, open - 1..close + 1),
        name if BEFORE_GROUPING.contains(&name) && !is_any_of(tokens[open + 1], &["select"]) => {
            numeric_use(tokens, open..close + 1)
        }
        _ => None,
    }
}

/// The position of the first `end` that no `start` before it matches.
fn find_unmatched<'a>(
    mut tokens: impl Iterator<Item = &'a &'a str>,
    start: &str,
    end: &str,
) -> Option<usize> {
    let mut depth = 0_i32;
    tokens.position(|token| {
        depth += i32::from(*token == start) - i32::from(*token == end);
        depth < 0
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statement::tokenize;

    /// Which of a number with a comma, a date and a word make a query on their column fail.
    fn refused(query: &str) -> [bool; 3] {
        ["12,5", "2026-01-31", "n/a"].map(|cell| {
            let mut cells = ColumnTextCells::default();
            cells.observe(2, cell);
            let file =
                FileTextCells { file: "t.csv".to_owned(), columns: vec![("a".to_owned(), cells)] };
            file.check(&tokenize(query)).is_err()
        })
    }

    #[test]
    fn a_calculation_is_refused_only_for_the_cells_that_it_misreads() {
        for (query, expected) in [
            ("select avg(A) from 't.csv'", [true, true, true]),
            ("select avg(nullif(a, 'n/a')) from 't.csv'", [true, true, false]),
            ("select sum(c.a) over () from 't.csv' as c", [true, true, false]),
            ("select 2 * (\"a\") from 't.csv'", [true, true, false]),
            (
                "select total(case when b = 1 then coalesce(a, 0) end) from 't.csv'",
                [true, true, false],
            ),
            ("select sum(x) from (select a x from 't.csv')", [true, true, false]),
            ("with c as (select * from 't.csv') select sum(d.a) from c d", [true, true, false]),
            ("select sum(a) from (select replace(a, ',', '') as a from 't.csv')", [false; 3]),
            ("select max(a) from 't.csv'", [true, false, false]),
            ("select * from 't.csv' where 10 <= a", [true, false, false]),
            ("select cast(a as real) from 't.csv' order by b", [true, false, false]),
            ("select sum(replace(a, ',', '.')) a from 't.csv' order by a", [false; 3]),
            (
                "select a, sum(a = ''), count(a) * 2 from 't.csv' where a <> 'x' group by a",
                [false; 3],
            ),
            ("select o.a / 1000, c.a from orders o join 't.csv' c on c.b = o.key", [false; 3]),
            ("select sum(a) from other", [false; 3]),
        ] {
            assert_eq!(refused(query), expected, "{query}");
        }
    }
}
