//! Parses options: `option NAME = VALUE;`, and those in brackets after a field.

use super::tokens::ProtoToken;
use super::{ParseResult, ProtoParser, ProtoSyntax};
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{FieldDescriptorProto, UninterpretedOption};

/// The most levels of nested values in braces.
const DEPTH_MAX: usize = 64;

impl ProtoParser<'_> {
    /// `option (shop.owner).team = "billing";`
    pub(super) fn parse_option_statement(&mut self) -> ParseResult<UninterpretedOption> {
        self.next += 1;
        let option = self.parse_option()?;
        self.expect_symbol(';')?;
        Ok(option)
    }

    fn parse_option(&mut self) -> ParseResult<UninterpretedOption> {
        let mut name = Vec::new();
        loop {
            let is_extension = self.consume_symbol('(');
            let name_part = if is_extension { self.parse_dotted_name()? } else { self.parse_ident()? };
            if is_extension {
                self.expect_symbol(')')?;
            }
            name.push(NamePart { name_part, is_extension });
            if !self.consume_symbol('.') {
                break;
            }
        }
        self.expect_symbol('=')?;
        self.parse_option_value(UninterpretedOption { name, ..UninterpretedOption::default() })
    }

    fn parse_option_value(&mut self, mut option: UninterpretedOption) -> ParseResult<UninterpretedOption> {
        if self.next_is_symbol('{') {
            option.aggregate_value = Some(self.parse_aggregate()?);
            return Ok(option);
        }
        if matches!(self.peek(), ProtoToken::Text(_)) {
            option.string_value = Some(self.parse_bytes()?);
            return Ok(option);
        }
        let is_negative = self.consume_symbol('-');
        if !is_negative {
            self.consume_symbol('+');
        }
        let sign = if is_negative { -1.0 } else { 1.0 };
        match *self.peek() {
            ProtoToken::Ident("inf") if is_negative => option.double_value = Some(f64::NEG_INFINITY),
            ProtoToken::Ident("nan") if is_negative => option.double_value = Some(f64::NAN),
            ProtoToken::Ident(_) if !is_negative => {
                option.identifier_value = Some(self.parse_dotted_name()?);
                return Ok(option);
            }
            ProtoToken::Float(number) => option.double_value = Some(sign * number),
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
            let closes = match self.peek() {
                ProtoToken::Symbol('{') => Some('}'),
                ProtoToken::Symbol('[') => Some(']'),
                ProtoToken::Symbol('<') => Some('>'),
                _ => None,
            };
            open.extend(closes);
            if open.len() > DEPTH_MAX {
                return self.error("these braces stand in each other too often");
            }
            match *self.peek() {
                ProtoToken::End => return self.unexpected_token_error("`}`"),
                ProtoToken::Symbol(sign @ ('}' | ']' | '>')) if open.pop() != Some(sign) => {
                    return self.error(format!("nothing was opened that `{sign}` closes"));
                }
                _ => {}
            }
            self.next += 1;
            if open.is_empty() {
                return Ok(self.source[begin..self.tokens[self.next - 1].1].trim().to_owned());
            }
        }
    }

    /// Options in brackets, if any, and the default value and JSON name among them. `kind` is the type of the field.
    pub(super) fn parse_bracket_options(
        &mut self,
        kind: Type,
    ) -> ParseResult<(Vec<UninterpretedOption>, [Option<String>; 2])> {
        let (mut options, mut default, mut json_name) = (Vec::new(), None, None);
        if !self.consume_symbol('[') {
            return Ok((options, [None, None]));
        }
        loop {
            let at = self.next;
            let option = self.parse_option()?;
            let name = match option.name.as_slice() {
                [part] if !part.is_extension => part.name_part.as_str(),
                _ => "",
            };
            match name {
                "default" => {
                    if self.syntax == ProtoSyntax::Proto3 {
                        self.next = at;
                        return self.error("proto3 has no defaults of one's own");
                    }
                    default = Some(format_default(&option, kind));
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
                return Ok((options, [default, json_name]));
            }
        }
    }

    pub(super) fn parse_field_options(
        &mut self,
        field: &mut FieldDescriptorProto,
        kind: Option<Type>,
    ) -> ParseResult<()> {
        let (options, [default, json_name]) = self.parse_bracket_options(kind.unwrap_or(Type::Enum))?;
        (field.default_value, field.json_name) = (default, json_name);
        if !options.is_empty() {
            field.options.get_or_insert_default().uninterpreted_option = options;
        }
        Ok(())
    }
}

/// A default value as in descriptors: bytes with escape sequences, everything else unchanged.
fn format_default(option: &UninterpretedOption, kind: Type) -> String {
    if let Some(text) = &option.string_value {
        return if kind == Type::Bytes {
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
    numbers.or_else(|| option.double_value.map(float)).or_else(|| option.identifier_value.clone()).unwrap_or_default()
}
