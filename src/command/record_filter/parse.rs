//! Parses a filter for records. An error names the text that could not be parsed.
//!
//! Invariant: no input causes a panic.
//!
//! Not here: the evaluation (`query`).

use super::{FilterOperand, FilterOperator, JsonPathStep, RecordFilter, RecordFilterClause, RecordFilterField};
use crate::decimal::Decimal;
use crate::values::parse_duration;
use jiff::civil::Time;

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
        let (token, length) = if let Some((word, operator)) = OPERATORS.iter().find(|(word, _)| rest.starts_with(word))
        {
            (FilterToken::Operator(word, *operator), word.len())
        } else if first == '"' {
            let Some(end) = rest[1..].find('"') else { return Err("a quote is not closed".to_owned()) };
            (FilterToken::Quoted(rest[1..=end].to_owned()), end + 2)
        } else {
            let ends = |(at, character): (usize, char)| {
                let is_operator = OPERATORS.iter().any(|(word, _)| rest[at..].starts_with(word));
                (character.is_whitespace() || is_operator).then_some(at)
            };
            let end = rest.char_indices().find_map(ends).unwrap_or(rest.len());
            (FilterToken::Word(rest[..end].to_owned()), end)
        };
        found.push(token);
        rest = rest[length..].trim_start();
    }
    Ok(found)
}

/// Reads a condition. Relative times are counted back from `now_ms`, times of day are those of the user's clock,
/// `utc_offset_s` ahead of UTC. Empty text is true of every record.
///
/// # Errors
/// A message that names the invalid text.
pub fn parse_record_filter(text: &str, now_ms: i64, utc_offset_s: i32) -> Result<RecordFilter, String> {
    let tokens = tokenize(text)?;
    let mut alternatives = Vec::new();
    let mut all = Vec::new();
    let mut rest = &tokens[..];
    while !rest.is_empty() {
        let (test, after) = parse_clause(rest, now_ms, utc_offset_s)?;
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

fn parse_clause(
    tokens: &[FilterToken],
    now_ms: i64,
    utc_offset_s: i32,
) -> Result<(RecordFilterClause, &[FilterToken]), String> {
    let (is_negated, tokens) = match tokens {
        [first, rest @ ..] if first.is_word("not") && !rest.is_empty() => (true, rest),
        _ => (false, tokens),
    };
    match tokens {
        [FilterToken::Word(name), FilterToken::Operator(word, operator), rest @ ..] => {
            let part = parse_field(name)?;
            let [operand, rest @ ..] = rest else { return Err(format!("`{word}` needs a value after it")) };
            if let FilterToken::Operator(operand, _) = operand {
                return Err(format!("`{operand}` after `{word}`"));
            }
            let operand = parse_operand(&part, operand, now_ms, utc_offset_s)?;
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
        ("header" | "headers", path) => match path.strip_prefix('.').filter(|name| !name.is_empty()) {
            Some(name) => Ok(RecordFilterField::Header(name.to_owned())),
            None => Err("which header? header.NAME".to_owned()),
        },
        ("partition", "") => Ok(RecordFilterField::Partition),
        ("offset", "") => Ok(RecordFilterField::Offset),
        ("time", "") => Ok(RecordFilterField::Time),
        _ => Err(format!("{name}: write key, value.PATH, header.NAME, partition, offset or time")),
    }
}

/// `.items[0].sku`
fn parse_json_path(path: &str) -> Result<Vec<JsonPathStep>, String> {
    let mut steps = Vec::new();
    let mut rest = path;
    while !rest.is_empty() {
        if let Some(after) = rest.strip_prefix('.') {
            let end = after.find(['.', '[']).unwrap_or(after.len());
            if end == 0 {
                return Err(format!("a name is missing after `{}`", &path[..path.len() - after.len()]));
            }
            steps.push(JsonPathStep::Field(after[..end].to_owned()));
            rest = &after[end..];
        } else {
            let end = rest.find(']').ok_or_else(|| format!("`{rest}` is not closed"))?;
            let index = rest[1..end].parse().map_err(|_| format!("{} is not an index", &rest[..=end]))?;
            steps.push(JsonPathStep::Index(index));
            rest = &rest[end + 1..];
            if !rest.is_empty() && !rest.starts_with(['.', '[']) {
                return Err(format!("`{rest}` after an index"));
            }
        }
    }
    Ok(steps)
}

fn parse_operand(
    part: &RecordFilterField,
    token: &FilterToken,
    now_ms: i64,
    utc_offset_s: i32,
) -> Result<FilterOperand, String> {
    let text = token.text();
    match (part, token) {
        (RecordFilterField::Time, _) => {
            parse_time(text, now_ms, utc_offset_s).map(|ms| FilterOperand::Number(ms.into()))
        }
        (RecordFilterField::Partition | RecordFilterField::Offset, _) => {
            let number = text.replace(',', "").parse::<i64>().map_err(|_| format!("`{text}` is not a number"))?;
            Ok(FilterOperand::Number(number.into()))
        }
        (_, FilterToken::Quoted(text)) => Ok(FilterOperand::Text(text.clone())),
        (_, _) if text == "null" => Ok(FilterOperand::Null),
        _ => {
            Ok(Decimal::parse_lenient(text).map_or_else(|| FilterOperand::Text(text.to_owned()), FilterOperand::Number))
        }
    }
}

/// A moment, in milliseconds since 1970: so long ago (`-10m`), a time of the day that was last (`12:04:31.5`), or the milliseconds.
///
/// # Errors
/// If the text is no time.
pub fn parse_time(text: &str, now_ms: i64, utc_offset_s: i32) -> Result<i64, String> {
    let error = || format!("`{text}` is not a time: write -10m, 12:04:31");
    let ago = text.strip_prefix('-').or_else(|| text.strip_prefix('−'));
    if let Some(ago) = ago {
        let ago = parse_duration(ago).map_err(|_| error())?;
        return Ok(now_ms.saturating_sub(i64::try_from(ago.as_millis()).map_err(|_| error())?));
    }
    if !text.contains(':') {
        return text.parse().map_err(|_| error());
    }
    let time = Time::strptime("%H:%M:%S%.f", text).or_else(|_| Time::strptime("%H:%M", text));
    // jiff reads a leap second as the second before it.
    let time = time.ok().filter(|_| !text.contains(":60")).ok_or_else(error)?;
    const DAY_MS: i64 = 86_400_000;
    let of_day = time.duration_since(Time::midnight()).as_millis_f64().round() as i64;
    let shift_ms = i64::from(utc_offset_s) * 1_000;
    let local_now = now_ms.saturating_add(shift_ms);
    let today = local_now - local_now.rem_euclid(DAY_MS) + of_day - shift_ms;
    Ok(if today > now_ms { today - DAY_MS } else { today })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_of_day_may_lack_seconds_and_leading_zeros() {
        let parse = |text| parse_time(text, 86_399_999, 0).ok();
        assert_eq!(["9:5", "09:05:3", "0:00:01.5"].map(parse), [32_700_000, 32_703_000, 1_500].map(Some));
        assert_eq!(["24:00", "1:60", "1:00:60", "1:00:00:00", "1:"].map(parse), [None; 5]);
    }
}
