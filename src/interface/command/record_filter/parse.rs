//! Parses a filter for records. An error names the text that could not be parsed.
//!
//! Invariant: no input causes a panic.
//!
//! Not here: the evaluation (`query`).

use super::{
    FilterOperand, FilterOperator, JsonPathStep, RecordFilter, RecordFilterClause,
    RecordFilterField,
};
use crate::decimal::Decimal;
use crate::positions::NumericTime;
use crate::time::{LocalTimeZone, TimeArg, parse_time};

const OPERATORS: [(&str, FilterOperator); 10] = [
    ("==", FilterOperator::Equal),
    ("<>", FilterOperator::NotEqual),
    ("!=", FilterOperator::NotEqual),
    ("!~", FilterOperator::ContainsNot),
    ("<=", FilterOperator::LessOrEqual),
    (">=", FilterOperator::GreaterOrEqual),
    ("=", FilterOperator::Equal),
    ("<", FilterOperator::Less),
    (">", FilterOperator::Greater),
    ("~", FilterOperator::Contains),
];

#[derive(Debug, Clone, PartialEq, Eq)]
enum FilterToken {
    Word(String),
    Quoted(String),
    Operator(&'static str, FilterOperator),
}

impl FilterToken {
    fn is_word(&self, word: &str) -> bool {
        matches!(self, FilterToken::Word(text) if text.eq_ignore_ascii_case(word))
    }

    fn text(&self) -> &str {
        match self {
            FilterToken::Word(text) | FilterToken::Quoted(text) => text,
            FilterToken::Operator(text, _) => text,
        }
    }
}

/// Splits a condition into operators, quoted texts and words. Fails if a double quote is not
/// closed.
fn tokenize(text: &str) -> Result<Vec<FilterToken>, String> {
    let mut tokens = Vec::new();
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let (token, length) = if let Some((word, operator)) =
            OPERATORS.iter().find(|(word, _)| rest.starts_with(word))
        {
            (FilterToken::Operator(word, *operator), word.len())
        } else if first == '"' {
            let Some(end) = rest[1..].find('"') else {
                return Err(format!("a quote is not closed in the condition, at `{rest}`"));
            };
            (FilterToken::Quoted(rest[1..=end].to_owned()), end + 2)
        } else if let Some(inner) = single_quoted(rest) {
            // As in SQL, two quotes stand for one.
            (FilterToken::Quoted(inner.replace("''", "'")), inner.len() + 2)
        } else {
            let end = rest
                .char_indices()
                .find_map(|(at, character)| {
                    let is_operator =
                        OPERATORS.iter().any(|(word, _)| rest[at..].starts_with(word));
                    (character.is_whitespace() || is_operator).then_some(at)
                })
                .unwrap_or(rest.len());
            (FilterToken::Word(rest[..end].to_owned()), end)
        };

        tokens.push(token);
        rest = rest[length..].trim_start();
    }
    Ok(tokens)
}

/// The text in single quotes at the start of `text`. They count only around a whole value, so that
/// `O'Brien` and `'90s` need no quotes.
fn single_quoted(text: &str) -> Option<&str> {
    let inner = text.strip_prefix('\'')?;
    let mut characters = inner.char_indices().peekable();
    while let Some((at, character)) = characters.next() {
        if character != '\'' || characters.next_if(|(_, next)| *next == '\'').is_some() {
            continue;
        }
        if characters.peek().is_none_or(|(_, next)| next.is_whitespace()) {
            return Some(&inner[..at]);
        }
    }
    None
}

/// The error for a token where `and` or `or` has to follow.
fn unexpected_token_error(previous: &FilterToken, token: &FilterToken) -> String {
    let advice = match token.text().to_lowercase().as_str() {
        _ if matches!(token, FilterToken::Operator(..)) => {
            "write the field without quotes, and put a value that contains an operator in quotes"
        }
        "&&" | "&" => "write `and`",
        "||" | "|" => "write `or`",
        "like" | "contains" => "write ~ for a part of a text, as in key ~ eu-",
        "is" => "write = or !=, as in value = null",
        "in" | "between" => "join single comparisons with `or` or `and`",
        _ => "put a text with spaces in quotes, and join comparisons with `and` or `or`",
    };
    format!("the condition cannot have `{}` after `{}`: {advice}", token.text(), previous.text())
}

/// The warning for a valid clause that probably means something else to its author. `last` is its
/// last token.
fn clause_warning(clause: &RecordFilterClause, last: &FilterToken) -> Option<String> {
    if let FilterOperand::Time(number, Some(TimeArg::Timestamp(_))) = clause.operand
        && NumericTime::plausible(number).is_some_and(|time| time.epoch_ms != number)
    {
        return Some(format!(
            "the time {number} is read as milliseconds, and so is in 1970: write {number}000"
        ));
    }

    let FilterToken::Word(word) = last else { return None };
    let is_search = clause.part == RecordFilterField::Anywhere;
    let reason = if is_search && word.contains('.') && parse_field(word).is_ok() {
        "to test a field, compare it, as in value.paid = true"
    } else if word.contains('*') || word.starts_with(['^', '%']) {
        "a condition has no wildcards, and ~ finds a part of a text"
    } else if word.starts_with(['\'', '`', '‘', '“', '„']) {
        "quotes count only as a pair of ' or \" around a whole value"
    } else if word.contains('(') != word.contains(')') {
        "a condition has no parentheses"
    } else if !is_search
        && ["NULL", "None", "True", "False", "TRUE", "FALSE"].contains(&word.as_str())
    {
        "the values of JSON are null, true and false"
    } else {
        return None;
    };
    Some(format!("the condition reads `{word}` as plain text: {reason}"))
}

/// Reads a condition. Relative times are counted back from `now_ms`, and times without a zone are
/// in `zone`. Empty text is true of every record.
///
/// # Errors
/// A message that names the invalid text.
pub fn parse_record_filter(
    text: &str,
    now_ms: i64,
    zone: &LocalTimeZone,
) -> Result<RecordFilter, String> {
    let tokens = tokenize(text)?;
    let mut alternatives = Vec::new();
    let mut all = Vec::new();
    let mut warnings = Vec::new();
    let mut rest = &tokens[..];

    while !rest.is_empty() {
        let (test, after) = parse_clause(rest, now_ms, zone)?;
        let last = &rest[rest.len() - after.len() - 1];
        warnings.extend(clause_warning(&test, last));
        all.push(test);
        rest = after;

        let Some(word) = rest.first() else { break };
        if word.is_word("or") {
            alternatives.push(std::mem::take(&mut all));
        } else if !word.is_word("and") {
            return Err(unexpected_token_error(last, word));
        }
        rest = &rest[1..];
        if rest.is_empty() {
            return Err(format!("`{}` needs a condition after it", word.text()));
        }
    }

    if !all.is_empty() {
        alternatives.push(all);
    }
    Ok(RecordFilter { alternatives, warnings })
}

/// Parses the first clause, and returns it with the remaining tokens. After an optional `not`, a
/// clause is a comparison of a field, or a text to find anywhere in the record.
fn parse_clause<'t>(
    tokens: &'t [FilterToken],
    now_ms: i64,
    zone: &LocalTimeZone,
) -> Result<(RecordFilterClause, &'t [FilterToken]), String> {
    let (is_negated, tokens) = match tokens {
        [first, rest @ ..] if first.is_word("not") && !rest.is_empty() => (true, rest),
        _ => (false, tokens),
    };

    match tokens {
        [FilterToken::Word(name), FilterToken::Operator(word, operator), rest @ ..] => {
            let part = parse_field(name)?;
            let Some(operand) = rest.first() else {
                return Err(format!("`{name} {word}` needs a value after it"));
            };
            if let FilterToken::Operator(operand, _) = operand {
                return Err(format!(
                    "`{word}{operand}` is not an operator: write =, !=, <, <=, >, >=, ~ or !~"
                ));
            }

            let (operand, rest) = match part {
                RecordFilterField::Time => parse_time_operand(rest, now_ms, zone)?,
                _ => (parse_operand(&part, operand)?, &rest[1..]),
            };
            Ok((RecordFilterClause { is_negated, part, operator: *operator, operand }, rest))
        }
        [FilterToken::Word(text) | FilterToken::Quoted(text), rest @ ..] => {
            let operand = FilterOperand::Text(text.clone());
            Ok((
                RecordFilterClause {
                    is_negated,
                    part: RecordFilterField::Anywhere,
                    operator: FilterOperator::Contains,
                    operand,
                },
                rest,
            ))
        }
        [other, ..] => Err(format!("`{}` needs a field before it", other.text())),
        [] => Err("the condition is empty".to_owned()),
    }
}

/// Parses the part of a record that a condition names, such as `value.total`.
fn parse_field(name: &str) -> Result<RecordFilterField, String> {
    let end = name.find(['.', '[']).unwrap_or(name.len());
    let (root, path) = name.split_at(end);

    match (root, path) {
        ("key", path) => Ok(RecordFilterField::Key(parse_json_path(path)?)),
        ("value", path) => Ok(RecordFilterField::Value(parse_json_path(path)?)),
        ("header" | "headers", path) => {
            match path.strip_prefix('.').filter(|name| !name.is_empty()) {
                Some(name) => Ok(RecordFilterField::Header(name.to_owned())),
                None => Err("the header's name is missing: write header.NAME".to_owned()),
            }
        }
        ("partition", "") => Ok(RecordFilterField::Partition),
        ("offset", "") => Ok(RecordFilterField::Offset),
        ("time", "") => Ok(RecordFilterField::Time),

        ("timestamp", "") => Err("the timestamp is called `time` in a condition".to_owned()),
        _ if name.starts_with('(') => {
            Err("a condition has no parentheses: `and` binds more tightly than `or`".to_owned())
        }
        _ => Err(format!(
            "a record has no part `{name}`: write value.{} for a field of its JSON, or key, value, \
             header.NAME, partition, offset or time",
            name.trim_start_matches(['$', '.'])
        )),
    }
}

/// Parses a path into JSON, such as `.items[0].sku`.
fn parse_json_path(path: &str) -> Result<Vec<JsonPathStep>, String> {
    let mut steps = Vec::new();
    let mut rest = path;
    while !rest.is_empty() {
        if let Some(after) = rest.strip_prefix('.') {
            let end = after.find(['.', '[']).unwrap_or(after.len());
            if end == 0 {
                return Err(format!(
                    "the name of a field is missing after `{}` in the condition",
                    &path[..path.len() - after.len()]
                ));
            }
            steps.push(JsonPathStep::Field(after[..end].to_owned()));
            rest = &after[end..];
        } else {
            let end =
                rest.find(']').ok_or_else(|| format!("the bracket in `{rest}` is not closed"))?;
            let index = rest[1..end].parse().map_err(|_| {
                format!("`{}` is not an index: write [0], or .NAME for a field", &rest[..=end])
            })?;
            steps.push(JsonPathStep::Index(index));
            rest = &rest[end + 1..];
            if !rest.is_empty() && !rest.starts_with(['.', '[']) {
                return Err(format!("a dot is missing between the index and `{rest}`"));
            }
        }
    }

    Ok(steps)
}

/// Parses a time, which may have several words: `10m ago`, `01-31 12:00`. Returns it with the
/// tokens after it.
fn parse_time_operand<'t>(
    tokens: &'t [FilterToken],
    now_ms: i64,
    zone: &LocalTimeZone,
) -> Result<(FilterOperand, &'t [FilterToken]), String> {
    let count =
        tokens.iter().take_while(|token| !token.is_word("and") && !token.is_word("or")).count();
    let text = Vec::from_iter(tokens[..count].iter().map(FilterToken::text)).join(" ");

    let epoch_ms = parse_time(&text, now_ms, zone)?;
    let time = text.parse::<TimeArg>().ok();
    Ok((FilterOperand::Time(epoch_ms, time), &tokens[count..]))
}

fn parse_operand(part: &RecordFilterField, token: &FilterToken) -> Result<FilterOperand, String> {
    let text = token.text();
    match (part, token) {
        (RecordFilterField::Partition | RecordFilterField::Offset, _) => {
            let number = text
                .replace(',', "")
                .parse::<i64>()
                .map_err(|_| format!("a partition or offset needs a number, not `{text}`"))?;
            Ok(FilterOperand::Number(number.into()))
        }
        (_, FilterToken::Quoted(text)) => Ok(FilterOperand::Text(text.clone())),
        (_, _) if text == "null" => Ok(FilterOperand::Null),
        _ => Ok(Decimal::parse_lenient(text)
            .map_or_else(|| FilterOperand::Text(text.to_owned()), FilterOperand::Number)),
    }
}
