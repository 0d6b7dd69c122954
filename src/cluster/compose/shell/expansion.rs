//! Expands the words of a script, by the section “Shell Expansions” of Bash's manual.
//!
//! Invariant: a form that is not supported gives [`UNKNOWN`]. So do the names of files.

use super::{STATEMENT_BYTES, Shell, UNKNOWN, scalar};
use crate::variables::{split_braced, split_name};
use regex_lite::{NoExpand, Regex};

/// The most words from a range of numbers.
pub(super) const RANGE_MAX: i64 = 10_000;
/// The longest arithmetic expression, in bytes. It limits the recursion.
const EXPRESSION_BYTES_MAX: usize = 200;
/// The longest word whose braces are expanded, in bytes, and how many of its braces are tried.
const BRACED_WORD_BYTES_MAX: usize = 1_000;
const BRACES_MAX: usize = 16;
/// Binary operators, those with the lowest precedence first.
const OPERATORS: [&[&str]; 4] =
    [&["==", "!="], &["<=", ">=", "<", ">"], &["+", "-"], &["*", "/", "%"]];

/// A part of an expanded word.
enum Piece {
    Quoted(String),
    Literal(char),
    /// The value of an expansion without quotes, which `IFS` splits.
    Unquoted(String),
    /// The end of an element of `"$@"` or of an array.
    Boundary,
}

#[derive(Clone, Copy, PartialEq)]
enum Quoting {
    None,
    Double,
    HereDocument,
}

impl Shell<'_> {
    /// A word can give any number of fields.
    pub(super) fn expand_words(&mut self, words: &[String]) -> Vec<String> {
        let mut fields = Vec::new();
        let mut pending = Vec::from_iter(words.iter().rev().cloned());
        while let Some(word) = pending.pop()
            && self.spend(word.len() + 1).is_ok()
        {
            match expand_braces(&word) {
                Some(words) => pending.extend(words.into_iter().rev()),
                None => {
                    let pieces = self.pieces(&word, Quoting::None);
                    fields.extend(split_fields(pieces, &self.separators()));
                }
            }
        }
        fields
    }

    /// Expands a word without splitting it, as in an assignment.
    pub(super) fn expand_text(&mut self, word: &str) -> String {
        join(self.pieces(word, Quoting::None))
    }

    pub(super) fn expand_here_document(&mut self, text: &str) -> String {
        join(self.pieces(text, Quoting::HereDocument))
    }

    pub(super) fn separators(&self) -> String {
        self.element("IFS", "0").unwrap_or_else(|| " \t\n".to_owned())
    }

    /// Removes the quotes of a word and expands what follows each `$` and backtick. `quoting` is
    /// what applies at its start.
    fn pieces(&mut self, mut rest: &str, mut quoting: Quoting) -> Vec<Piece> {
        let mut pieces = Vec::new();
        while let Some(letter) = rest.chars().next() {
            rest = &rest[letter.len_utf8()..];
            let is_quoted = quoting != Quoting::None;

            match letter {
                '"' if quoting != Quoting::HereDocument => {
                    // An empty pair of quotes is still a field.
                    if !is_quoted && rest.starts_with('"') {
                        pieces.push(Piece::Quoted(String::new()));
                    }
                    quoting = if is_quoted { Quoting::None } else { Quoting::Double };
                }
                '\'' if !is_quoted => {
                    pieces.push(Piece::Quoted(take_until(&mut rest, '\'').to_owned()))
                }
                '$' if !is_quoted && rest.starts_with('\'') => {
                    rest = &rest[1..];
                    pieces.push(Piece::Quoted(unescape(take_until(&mut rest, '\''))));
                }
                '\\' if !is_quoted || rest.starts_with(['$', '`', '"', '\\', '\n']) => {
                    let Some(escaped) = rest.chars().next() else { break };
                    rest = &rest[escaped.len_utf8()..];
                    if escaped != '\n' {
                        pieces.push(Piece::Quoted(escaped.into()));
                    }
                }
                '$' | '`' => {
                    let values = self.substitute_within_limits(letter, &mut rest, quoting);
                    for (index, value) in values.into_iter().enumerate() {
                        if index > 0 {
                            pieces.push(Piece::Boundary);
                        }
                        pieces.push(if is_quoted {
                            Piece::Quoted(value)
                        } else {
                            Piece::Unquoted(value)
                        });
                    }
                }
                _ if is_quoted => pieces.push(Piece::Quoted(letter.into())),
                _ => pieces.push(Piece::Literal(letter)),
            }
        }
        pieces
    }

    /// The values of a substitution, which count as work. Beyond the limits, and for a form that is
    /// not supported, there is one unknown value.
    fn substitute_within_limits(
        &mut self,
        sign: char,
        rest: &mut &str,
        quoting: Quoting,
    ) -> Vec<String> {
        self.depth += 1;
        let values = if self.spend(STATEMENT_BYTES).is_ok() {
            self.substitute(sign, rest, quoting)
        } else {
            None
        };
        self.depth -= 1;

        if let Some(values) = values
            && self.spend(values.iter().map(|value| value.len() + 1).sum()).is_ok()
        {
            return values;
        }
        vec![UNKNOWN.into()]
    }

    /// Takes what follows a `$` or a backtick, and returns its values.
    fn substitute(&mut self, sign: char, rest: &mut &str, quoting: Quoting) -> Option<Vec<String>> {
        if sign == '`' || rest.starts_with('(') {
            let script =
                if sign == '`' { take_until(rest, '`') } else { take_parenthesized(rest)? };
            if script.starts_with('(') && script.ends_with(')') {
                return Some(vec![self.arithmetic(script)?.to_string()]);
            }

            let script = match script.strip_prefix('<') {
                Some(file) => format!("cat {file}"),
                None => script.to_owned(),
            };
            let output = self.capture(|shell| {
                shell.state.exits_on_error = false;
                shell.run_script(None, &script)
            });
            return Some(vec![output.trim_end_matches('\n').to_owned()]);
        }

        let (inside, after) = match rest.strip_prefix('{') {
            Some(braced) => split_braced(braced)?,
            None if rest
                .starts_with(|first: char| first.is_ascii_digit() || "@*#?$!".contains(first)) =>
            {
                rest.split_at(1)
            }
            None => split_name(rest),
        };
        *rest = after;
        if inside.is_empty() { Some(vec!["$".to_owned()]) } else { self.parameter(inside, quoting) }
    }

    /// The value of a special parameter, or of a variable at a subscript; `None`: it is not set.
    fn element(&self, name: &str, key: &str) -> Option<String> {
        match (name, name.parse::<usize>()) {
            ("#", _) => Some(self.state.arguments.len().to_string()),
            ("?", _) => {
                Some(self.status.map_or(UNKNOWN.into(), |status| u8::from(!status).to_string()))
            }
            (_, Ok(number @ 1..)) => self.state.arguments.get(number - 1).cloned(),
            _ => {
                let is_it = |(other, value): &&(String, String)| {
                    other == key || (value.contains(UNKNOWN) && key != "0")
                };
                self.state.variables.get(name)?.iter().find(is_it).map(|(_, value)| value.clone())
            }
        }
    }

    pub(super) fn subscript(&mut self, name: &str, subscript: &str) -> String {
        if subscript == "0" || self.state.associative.contains(name) {
            return self.expand_text(subscript);
        }
        self.arithmetic(subscript)
            .filter(|index| *index >= 0)
            .map_or(UNKNOWN.into(), |index| index.to_string())
    }

    /// The values of what stands between `${` and `}`.
    fn parameter(&mut self, inside: &str, quoting: Quoting) -> Option<Vec<String>> {
        // Its parts are `#` or `!`, the name, a subscript, and a form such as `:-default`.
        let has_prefix = inside.len() > 1 && inside.starts_with(['#', '!']);
        let (prefix, inside) = if has_prefix { inside.split_at(1) } else { ("", inside) };
        let (name, rest) = if inside.starts_with(['@', '*', '#', '?', '$', '!']) {
            inside.split_at(1)
        } else {
            split_name(inside)
        };
        let (subscript, form) =
            rest.strip_prefix('[').and_then(|rest| rest.split_once(']')).unwrap_or(("0", rest));
        let is_list = [name, subscript].iter().any(|part| matches!(*part, "@" | "*"));

        let values: Vec<String> = match name {
            "@" | "*" => self.state.arguments.clone(),
            _ if is_list => {
                let mut values = Vec::new();
                for (key, value) in self.state.variables.get(name).into_iter().flatten() {
                    let lists_key = prefix == "!" && !value.contains(UNKNOWN);
                    values.push(if lists_key { key.clone() } else { value.clone() });
                }
                values
            }
            _ if prefix == "!" => return None,
            _ => {
                let key = self.subscript(name, subscript);
                if key.contains(UNKNOWN) {
                    return None;
                }
                self.element(name, &key).into_iter().collect()
            }
        };
        if (prefix == "#" || !form.is_empty()) && values.concat().contains(UNKNOWN) {
            return None;
        }

        let values = match prefix {
            "#" if is_list => vec![values.len().to_string()],
            "#" => vec![values.concat().chars().count().to_string()],
            _ => self.apply_form(name, values, form, quoting)?,
        };

        // Only `@` keeps the values apart. Otherwise the first character of `IFS` joins them.
        Some(if name == "@" || subscript == "@" {
            values
        } else {
            vec![values.join(&String::from_iter(self.separators().chars().next()))]
        })
    }

    /// Applies `:-default`, `%%pattern` and the like.
    fn apply_form(
        &mut self,
        name: &str,
        values: Vec<String>,
        form: &str,
        quoting: Quoting,
    ) -> Option<Vec<String>> {
        if form.is_empty() {
            return Some(values);
        }

        // With a colon, an empty value counts as not set.
        let is_set =
            if form.starts_with(':') { !values.concat().is_empty() } else { !values.is_empty() };
        match (form.strip_prefix(':').unwrap_or(form).split_at_checked(1), is_set) {
            (Some(("-" | "=" | "?", _)), true) => Some(values),
            (Some(("+", _)), false) => Some(Vec::new()),
            (Some((operator @ ("-" | "=" | "+"), word)), _) => {
                let value = join(self.pieces(word, quoting));
                if operator == "=" {
                    self.state.variables.insert(name.to_owned(), scalar(value.clone()));
                }
                Some(vec![value])
            }
            _ if name == "@" && form.starts_with(':') => {
                let first: usize = form[1..].parse().ok()?;
                Some(values.into_iter().skip(first.checked_sub(1)?).collect())
            }
            (Some(("?", _)), false) => None,
            _ => values.iter().map(|value| self.edit(value, form)).collect(),
        }
    }

    /// Applies a form that removes a prefix or a suffix of a value, replaces a pattern in it, or
    /// changes its case; `None` for any other form.
    fn edit(&mut self, value: &str, form: &str) -> Option<String> {
        let operator = ["##", "#", "%%", "%", "//", "/", "^^", ",,"]
            .into_iter()
            .find(|operator| form.starts_with(operator))?;
        let operand = &form[operator.len()..];
        let (pattern, replacement) = match operand.split_once('/') {
            Some(parts) if operator.starts_with('/') => parts,
            _ => (operand, ""),
        };
        let glob = self.pattern_to_regex(pattern)?;

        let (regex, replacement) = match operator {
            "^^" | ",," if !operand.is_empty() => return None,
            "^^" => return Some(value.to_uppercase()),
            ",," => return Some(value.to_lowercase()),
            "##" => (format!("^{glob}"), ""),
            "#" => (format!("(?U)^{glob}"), ""),
            "%%" => (format!("{glob}$"), ""),
            "%" => {
                // The greedy group leaves the shortest suffix to the pattern.
                let regex = Regex::new(&format!("(?s)^(.*){glob}$")).ok()?;
                return Some(regex.replace(value, "$1").into_owned());
            }
            _ if pattern.is_empty()
                || pattern.starts_with(['#', '%'])
                || pattern.ends_with('\\') =>
            {
                return None;
            }
            _ => (glob, replacement),
        };

        let replacement = self.expand_text(replacement);
        self.spend(value.len().saturating_mul(replacement.len() + regex.len())).ok()?;
        let regex = Regex::new(&format!("(?s){regex}")).ok()?;
        let edited = if operator == "//" {
            regex.replace_all(value, NoExpand(&replacement))
        } else {
            regex.replace(value, NoExpand(&replacement))
        };
        Some(edited.into_owned())
    }

    fn pattern_to_regex(&mut self, pattern: &str) -> Option<String> {
        let translate = |letter| match letter {
            '*' => ".*".to_owned(),
            '?' => ".".to_owned(),
            '[' | ']' | '-' => letter.to_string(),
            // Extended patterns are not supported.
            '(' => UNKNOWN.to_string(),
            _ => regex_lite::escape(&letter.to_string()),
        };

        let parts = self.pieces(pattern, Quoting::None).into_iter().map(|piece| match piece {
            Piece::Quoted(text) => regex_lite::escape(&text),
            other => join(vec![other]).chars().map(translate).collect(),
        });
        let regex = parts.collect::<String>().replace("[!", "[^").replace("[\\^", "[^");
        (!regex.contains(UNKNOWN)).then_some(regex)
    }

    pub(super) fn matches_pattern(&mut self, value: &str, pattern: &str) -> Option<bool> {
        let regex = Regex::new(&format!("(?s)^{}$", self.pattern_to_regex(pattern)?)).ok()?;
        (!value.contains(UNKNOWN)).then(|| regex.is_match(value))
    }

    pub(super) fn arithmetic(&mut self, expression: &str) -> Option<i64> {
        let text: String = self.expand_text(expression).split_whitespace().collect();
        let value = if text.len() <= EXPRESSION_BYTES_MAX { self.calculate(&text) } else { None };
        if value.is_none() {
            self.remark("a calculation");
        }
        value
    }

    /// The value of an arithmetic expression without blanks, which may assign to a variable; `None`
    /// if it is not supported, or overflows.
    fn calculate(&mut self, text: &str) -> Option<i64> {
        let mut after = text;
        if text.starts_with('(')
            && let Some(inside) = take_parenthesized(&mut after)
            && after.is_empty()
        {
            return self.calculate(inside);
        }

        let (name, rest) = split_name(text);
        let is_variable = name.starts_with(|first: char| !first.is_ascii_digit());
        let number =
            |digits: &str| digits.parse::<i64>().ok().filter(|number| number.to_string() == digits);
        if !is_variable {
            return number(text).or_else(|| self.calculate_binary(text));
        }

        let old = match self.element(name, "0") {
            Some(value) if !value.is_empty() => number(&value),
            _ => Some(0),
        };
        if rest.is_empty() {
            return old;
        }

        let new = match rest.split_once('=') {
            None if rest == "++" => old?.checked_add(1)?,
            None if rest == "--" => old?.checked_sub(1)?,
            Some(("", value)) if !value.starts_with('=') => self.calculate(value)?,
            Some(("+", value)) => old?.checked_add(self.calculate(value)?)?,
            _ => return self.calculate_binary(text),
        };
        self.state.variables.insert(name.to_owned(), scalar(new.to_string()));

        // An assignment has the new value, and `++` and `--` have the old one.
        if rest.contains('=') { Some(new) } else { old }
    }

    /// Splits an expression at its last operator of the lowest precedence outside parentheses, and
    /// applies that to the values of both sides.
    fn calculate_binary(&mut self, text: &str) -> Option<i64> {
        let is_outside =
            |at: &usize| text[..*at].matches('(').count() == text[..*at].matches(')').count();
        let (at, operator) = OPERATORS.iter().find_map(|operators| {
            let mut places = text.char_indices().rev().map(|(at, _)| at).filter(is_outside);
            places.find_map(|at| {
                Some((at, *operators.iter().find(|operator| text[at..].starts_with(**operator))?))
            })
        })?;

        let left = self.calculate(&text[..at])?;
        let right = self.calculate(&text[at + operator.len()..])?;
        match operator {
            "+" => left.checked_add(right),
            "-" => left.checked_sub(right),
            "*" => left.checked_mul(right),
            "/" => left.checked_div(right),
            "%" => left.checked_rem(right),
            _ => compare(left, operator, right).map(i64::from),
        }
    }
}

pub(super) fn compare(left: i64, operator: &str, right: i64) -> Option<bool> {
    Some(match operator {
        "==" | "-eq" => left == right,
        "!=" | "-ne" => left != right,
        "<" | "-lt" => left < right,
        "<=" | "-le" => left <= right,
        ">" | "-gt" => left > right,
        ">=" | "-ge" => left >= right,
        _ => return None,
    })
}

pub(super) fn unescape(text: &str) -> String {
    text.replace("\\n", "\n")
        .replace("\\t", "\t")
        .replace("\\r", "\r")
        .replace('\\', &UNKNOWN.to_string())
}

fn take_until<'a>(rest: &mut &'a str, end: char) -> &'a str {
    let (taken, after) = rest.split_once(end).unwrap_or((rest, ""));
    *rest = after;
    taken
}

/// Takes the parentheses at the start of a text, and returns their content.
fn take_parenthesized<'a>(rest: &mut &'a str) -> Option<&'a str> {
    let mut depth = 0;
    let mut quote = None;
    let end = rest.find(|letter| {
        match (letter, quote) {
            ('"' | '\'', None) => quote = Some(letter),
            (_, Some(open)) if open == letter => quote = None,
            ('(', None) => depth += 1,
            (')', None) => depth -= 1,
            _ => {}
        }
        depth == 0
    })?;

    let inside = &rest[1..end];
    *rest = &rest[end + 1..];
    Some(inside)
}

/// Expands the first `{a,b}` or `{1..3}` outside quotes; `None` if there is none.
fn expand_braces(word: &str) -> Option<Vec<String>> {
    for (at, _) in word.match_indices('{').take(BRACES_MAX) {
        let before = &word[..at];
        let is_plain = !before.ends_with(['$', '\\'])
            && !before.contains("$(")
            && ['"', '\''].iter().all(|quote| before.matches(*quote).count().is_multiple_of(2));
        if !is_plain {
            continue;
        }

        let Some((inside, after)) = split_braced(&word[at + 1..]) else { continue };
        if inside.contains('{') || word.len() > BRACED_WORD_BYTES_MAX {
            return Some(vec![UNKNOWN.into()]);
        }

        let items = match inside.split_once("..") {
            Some((first, last)) => expand_range(first, last),
            None if inside.contains(',') => inside.split(',').map(str::to_owned).collect(),
            None => continue,
        };
        return Some(items.iter().map(|item| format!("{before}{item}{after}")).collect());
    }
    None
}

/// The numbers of a rising range, padded to the width of the first. Any other range is unknown.
fn expand_range(first: &str, last: &str) -> Vec<String> {
    let width = first.len();
    match (first.parse::<i64>(), last.parse::<i64>()) {
        (Ok(first @ 0..), Ok(last @ ..=RANGE_MAX)) if first <= last => {
            (first..=last).map(|number| format!("{number:0width$}")).collect()
        }
        _ => vec![UNKNOWN.into()],
    }
}

fn join(pieces: Vec<Piece>) -> String {
    let text = |piece| match piece {
        Piece::Quoted(text) | Piece::Unquoted(text) => text,
        Piece::Literal(letter) => letter.into(),
        Piece::Boundary => " ".to_owned(),
    };
    pieces.into_iter().map(text).collect()
}

/// Joins the pieces of a word to fields. Only the separators in unquoted expansions split them, and
/// only those that are not white space can leave an empty field.
fn split_fields(pieces: Vec<Piece>, separators: &str) -> Vec<String> {
    let mut fields = Vec::new();
    let mut field: Option<String> = None;

    for piece in pieces {
        match piece {
            Piece::Quoted(text) => field.get_or_insert_default().push_str(&text),
            Piece::Literal(letter) => {
                field.get_or_insert_default().push(if letter == '*' { UNKNOWN } else { letter })
            }
            Piece::Boundary => fields.extend(field.take()),
            Piece::Unquoted(text) => {
                for letter in text.chars() {
                    if !separators.contains(letter) {
                        field.get_or_insert_default().push(letter);
                    } else if letter.is_whitespace() {
                        fields.extend(field.take());
                    } else {
                        fields.push(field.take().unwrap_or_default());
                    }
                }
            }
        }
    }

    fields.extend(field);
    fields
}
