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
use crate::time::{LocalTimeZone, TimeArg, parse_time};

const OPERATORS: [(&str, FilterOperator); 8] = [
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

fn tokenize(text: &str) -> Result<Vec<FilterToken>, String> {
    let mut found = Vec::new();
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let (token, length) = if let Some((word, operator)) =
            OPERATORS.iter().find(|(word, _)| rest.starts_with(word))
        {
            (FilterToken::Operator(word, *operator), word.len())
        } else if first == '"' {
            let Some(end) = rest[1..].find('"') else {
                return Err("a quote is not closed".to_owned());
            };
            (FilterToken::Quoted(rest[1..=end].to_owned()), end + 2)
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

        found.push(token);
        rest = rest[length..].trim_start();
    }
    Ok(found)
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
    let mut rest = &tokens[..];

    while !rest.is_empty() {
        let (test, after) = parse_clause(rest, now_ms, zone)?;
        all.push(test);
        rest = after;

        let Some(word) = rest.first() else { break };
        if word.is_word("or") {
            alternatives.push(std::mem::take(&mut all));
        } else if !word.is_word("and") {
            return Err(format!("`{}`: write and, or", word.text()));
        }
        rest = &rest[1..];
        if rest.is_empty() {
            return Err(format!("`{}` needs a condition after it", word.text()));
        }
    }

    if !all.is_empty() {
        alternatives.push(all);
    }
    Ok(RecordFilter { alternatives })
}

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
                return Err(format!("`{word}` needs a value after it"));
            };
            if let FilterToken::Operator(operand, _) = operand {
                return Err(format!("`{operand}` after `{word}`"));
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
        [] => Err("nothing to test".to_owned()),
    }
}

fn parse_field(name: &str) -> Result<RecordFilterField, String> {
    let end = name.find(['.', '[']).unwrap_or(name.len());
    let (root, path) = name.split_at(end);
    match (root, path) {
        ("key", path) => Ok(RecordFilterField::Key(parse_json_path(path)?)),
        ("value", path) => Ok(RecordFilterField::Value(parse_json_path(path)?)),
        ("header" | "headers", path) => {
            match path.strip_prefix('.').filter(|name| !name.is_empty()) {
                Some(name) => Ok(RecordFilterField::Header(name.to_owned())),
                None => Err("which header? header.NAME".to_owned()),
            }
        }
        ("partition", "") => Ok(RecordFilterField::Partition),
        ("offset", "") => Ok(RecordFilterField::Offset),
        ("time", "") => Ok(RecordFilterField::Time),
        _ => Err(format!("{name}: write key, value.PATH, header.NAME, partition, offset or time")),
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
                    "a name is missing after `{}`",
                    &path[..path.len() - after.len()]
                ));
            }
            steps.push(JsonPathStep::Field(after[..end].to_owned()));
            rest = &after[end..];
        } else {
            let end = rest.find(']').ok_or_else(|| format!("`{rest}` is not closed"))?;
            let index =
                rest[1..end].parse().map_err(|_| format!("{} is not an index", &rest[..=end]))?;
            steps.push(JsonPathStep::Index(index));
            rest = &rest[end + 1..];
            if !rest.is_empty() && !rest.starts_with(['.', '[']) {
                return Err(format!("`{rest}` after an index"));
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
                .map_err(|_| format!("`{text}` is not a number"))?;
            Ok(FilterOperand::Number(number.into()))
        }
        (_, FilterToken::Quoted(text)) => Ok(FilterOperand::Text(text.clone())),
        (_, _) if text == "null" => Ok(FilterOperand::Null),
        _ => Ok(Decimal::parse_lenient(text)
            .map_or_else(|| FilterOperand::Text(text.to_owned()), FilterOperand::Number)),
    }
}
