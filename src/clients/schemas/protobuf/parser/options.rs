//! Parses options: `option NAME = VALUE;`, and those in brackets after a field.

use super::tokens::ProtoToken;
use super::{ParseResult, ProtoParser, ProtoSyntax};
use crate::limits;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{FieldDescriptorProto, UninterpretedOption};

/// The options in brackets after a declaration. Descriptors have their own fields for two of them.
#[derive(Default)]
pub(super) struct BracketOptions {
    default: Option<String>,
    json_name: Option<String>,
    pub others: Vec<UninterpretedOption>,
}

impl ProtoParser<'_> {
    /// `option (shop.owner).team = "billing";`
    pub(super) fn parse_option_statement(&mut self) -> ParseResult<UninterpretedOption> {
        self.next += 1;
        let option = self.parse_option()?;
        self.expect_symbol(';')?;
        Ok(option)
    }

    /// Parses `NAME = VALUE`.
    fn parse_option(&mut self) -> ParseResult<UninterpretedOption> {
        let mut name = Vec::new();
        loop {
            let is_extension = self.consume_symbol('(');
            let name_part =
                if is_extension { self.parse_dotted_name()? } else { self.parse_ident()? };
            if is_extension {
                self.expect_symbol(')')?;
            }
            name.push(NamePart { name_part, is_extension });
            if !self.consume_symbol('.') {
                break;
            }
        }
        self.check_option_name(&name[0]);

        self.expect_symbol('=')?;
        self.parse_option_value(UninterpretedOption { name, ..UninterpretedOption::default() })
    }

    /// Notes a violation if this file cannot have an option whose name begins with this part.
    fn check_option_name(&mut self, first: &NamePart) {
        let is_edition = self.syntax == ProtoSyntax::Edition;
        let is_named = |option: &str| !first.is_extension && first.name_part == option;

        self.note_violation(is_named("features") && !is_edition, "only editions have features");
        self.note_violation(
            is_named("packed") && is_edition,
            "editions have no option packed, but features.repeated_field_encoding",
        );
        self.note_violation(
            is_named("uninterpreted_option") || is_named("php_generic_services"),
            "there is no such option",
        );

        let is_removed = is_named("ctype") || is_named("java_multiple_files");
        self.note_violation(
            is_removed && self.is_2024,
            "edition 2024 has replaced this option by a feature",
        );
    }

    /// Parses a value, and returns `option` with it in the field for its kind.
    fn parse_option_value(
        &mut self,
        mut option: UninterpretedOption,
    ) -> ParseResult<UninterpretedOption> {
        if self.next_is_symbol('{') {
            option.aggregate_value = Some(self.parse_aggregate()?);
            return Ok(option);
        }
        if matches!(self.peek(), ProtoToken::Text(_)) {
            option.string_value = Some(self.parse_bytes()?);
            return Ok(option);
        }

        let is_negative = self.consume_symbol('-');
        if !is_negative && self.consume_symbol('+') {
            self.note_violation(true, "a number has no plus sign");
        }
        let sign = if is_negative { -1.0 } else { 1.0 };

        match *self.peek() {
            ProtoToken::Ident("inf") if is_negative => {
                option.double_value = Some(f64::NEG_INFINITY)
            }
            ProtoToken::Ident("nan") if is_negative => option.double_value = Some(f64::NAN),
            ProtoToken::Ident(word) if !is_negative => {
                // The type of the option decides whether these are numbers or names.
                if matches!(word, "inf" | "nan") {
                    option.double_value = word.parse().ok();
                }
                option.identifier_value = Some(self.parse_dotted_name()?);
                return Ok(option);
            }
            ProtoToken::Float(number) => {
                let rest = &self.source[self.tokens[self.next].1..];
                let suffix =
                    rest.trim_start_matches(|ch: char| ch.is_ascii_digit() || ".eE+-".contains(ch));
                self.note_violation(suffix.starts_with(['f', 'F']), "a number has no suffix");
                option.double_value = Some(sign * number);
            }
            ProtoToken::Integer(number) if !is_negative => option.positive_int_value = Some(number),
            ProtoToken::Integer(number) => match 0_i64.checked_sub_unsigned(number) {
                Some(number) => option.negative_int_value = Some(number),
                None => option.double_value = Some(-(number as f64)),
            },
            _ => return self.unexpected_token_error("a value"),
        }
        self.next += 1;
        Ok(option)
    }

    /// The contents of braces, as written.
    fn parse_aggregate(&mut self) -> ParseResult<String> {
        let begin = self.tokens[self.next].1 + 1;
        let mut open = Vec::new();
        loop {
            match self.peek() {
                ProtoToken::Symbol('{') => open.push('}'),
                ProtoToken::Symbol('[') => open.push(']'),
                ProtoToken::Symbol('<') => open.push('>'),
                _ => {}
            }
            limits::OPTION_DEPTH.check(open.len()).or_else(|reason| self.error(reason))?;

            match *self.peek() {
                ProtoToken::End => return self.unexpected_token_error("`}`"),
                ProtoToken::Symbol(sign @ ('}' | ']' | '>')) => {
                    let expected = open.pop();
                    if expected != Some(sign) {
                        return self.error(format!("nothing was opened that `{sign}` closes"));
                    }
                }
                _ => {}
            }

            self.next += 1;
            if open.is_empty() {
                return Ok(self.source[begin..self.tokens[self.next - 1].1].trim().to_owned());
            }
        }
    }

    /// Options in brackets, if any, and the default value and JSON name among them. `kind` is the
    /// type of the field; `None`: they follow something else.
    pub(super) fn parse_bracket_options(
        &mut self,
        kind: Option<Type>,
    ) -> ParseResult<BracketOptions> {
        let mut options = Vec::new();
        let mut default = None;
        let mut json_name = None;
        if !self.consume_symbol('[') {
            return Ok(BracketOptions::default());
        }

        loop {
            let at = self.next;
            let option = self.parse_option()?;
            let name = match option.name.as_slice() {
                [part] if !part.is_extension => part.name_part.as_str(),
                _ => "",
            };

            let is_repeated = (name == "default" && default.is_some())
                || (name == "json_name" && json_name.is_some());
            self.note_violation(is_repeated, "this option is set twice");
            self.note_violation(
                matches!(name, "default" | "json_name") && kind.is_none(),
                "only a field has this option",
            );

            match name {
                "default" => {
                    if self.syntax == ProtoSyntax::Proto3 {
                        self.next = at;
                        return self.error("proto3 has no defaults of one's own");
                    }
                    let fits = default_fits_type(&option, kind);
                    self.note_violation(!fits, "the default does not fit the type of its field");
                    default = Some(format_default(&option, kind == Some(Type::Bytes)));
                }
                "json_name" => {
                    let text = option.string_value.and_then(|text| String::from_utf8(text).ok());
                    let Some(text) = text else {
                        self.next = at;
                        return self.error("`json_name` is a string");
                    };
                    json_name = Some(text);
                }
                _ => options.push(option),
            }

            if !self.consume_symbol(',') {
                self.expect_symbol(']')?;
                return Ok(BracketOptions { default, json_name, others: options });
            }
        }
    }

    pub(super) fn parse_field_options(
        &mut self,
        field: &mut FieldDescriptorProto,
        kind: Option<Type>,
    ) -> ParseResult<()> {
        // A named type is not resolved yet, and can only have a default if it is an enum.
        let BracketOptions { default, json_name, others: options } =
            self.parse_bracket_options(kind.or(Some(Type::Enum)))?;
        field.default_value = default;
        field.json_name = json_name;
        if !options.is_empty() {
            field.options.get_or_insert_default().uninterpreted_option = options;
        }
        Ok(())
    }
}

/// Whether the value of the option `default` has the notation that this type needs.
fn default_fits_type(option: &UninterpretedOption, kind: Option<Type>) -> bool {
    let is_text = matches!(kind, Some(Type::String | Type::Bytes));
    if is_text != option.string_value.is_some() || option.aggregate_value.is_some() {
        return false;
    }

    match kind {
        Some(Type::Float | Type::Double) => {
            matches!(option.identifier_value.as_deref(), None | Some("inf" | "nan"))
        }
        Some(Type::Uint32 | Type::Uint64 | Type::Fixed32 | Type::Fixed64) => {
            option.positive_int_value.is_some()
        }
        _ => option.double_value.is_none() || option.identifier_value.is_some(),
    }
}

/// A default value as in descriptors: bytes with escape sequences, everything else unchanged.
fn format_default(option: &UninterpretedOption, is_bytes: bool) -> String {
    if let Some(text) = &option.string_value {
        return if is_bytes {
            let octal = |byte: &u8| match byte {
                b'"' | b'\'' | b'\\' => format!("\\{}", char::from(*byte)),
                b' '..=b'~' => char::from(*byte).to_string(),
                byte => format!("\\{byte:03o}"),
            };
            text.iter().map(octal).collect()
        } else {
            String::from_utf8_lossy(text).into_owned()
        };
    }

    let numbers = option.positive_int_value.map(|number| number.to_string());
    let numbers = numbers.or_else(|| option.negative_int_value.map(|number| number.to_string()));
    let float = |number: f64| match number {
        number if number.is_nan() => "nan".to_owned(),
        number if number.is_infinite() => if number > 0.0 { "inf" } else { "-inf" }.to_owned(),
        number => number.to_string(),
    };
    numbers
        .or_else(|| option.double_value.map(float))
        .or_else(|| option.identifier_value.clone())
        .unwrap_or_default()
}
