//! Parses a Protobuf source file into its descriptor: proto2, proto3 and the editions 2023 and
//! 2024, by the language's specification (<https://protobuf.dev/reference/protobuf/>).
//!
//! The crate `protox` does not fit, because it has no editions, and refuses files that are stored
//! already.
//!
//! Names of types and options stay as written; the caller, which knows the imported files, resolves
//! them.
//!
//! Invariants: parsing ends for every input, without a stack overflow. An error has its line and
//! column. A file that protoc refuses, but whose meaning is clear, is parsed with a *violation*:
//! the registry does not accept it, and records with it can be read.
//!
//! Not here: comments, which stay in the registered source.

mod editions;
mod options;
pub(super) mod tokens;

use crate::limits;
use prost_reflect::prost_types::descriptor_proto::{ExtensionRange, ReservedRange};
use prost_reflect::prost_types::enum_descriptor_proto::EnumReservedRange;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumValueDescriptorProto, EnumValueOptions,
    ExtensionRangeOptions, FieldDescriptorProto, FileDescriptorProto, MessageOptions,
    MethodDescriptorProto, OneofDescriptorProto, ServiceDescriptorProto,
};
use std::collections::HashSet;
use std::fmt;
use tokens::{ProtoTokens, syntax_error};

pub(super) use editions::{convert_edition_file, declared_feature, features};
pub(super) use tokens::{ProtoToken, tokenize};

/// The longest prefix that makes the name of a synthetic `oneof` unique.
const SYNTHETIC_PREFIX_MAX: usize = 16;
/// The highest field number.
const FIELD_NUMBER_MAX: i32 = (1 << 29) - 1;
/// The highest number in a range of a message. Message sets have higher numbers than fields.
const RANGE_NUMBER_MAX: i32 = i32::MAX - 1;

/// Types that need no declaration.
const SCALARS: [(&str, Type); 15] = [
    ("double", Type::Double),
    ("float", Type::Float),
    ("int64", Type::Int64),
    ("uint64", Type::Uint64),
    ("int32", Type::Int32),
    ("fixed64", Type::Fixed64),
    ("fixed32", Type::Fixed32),
    ("bool", Type::Bool),
    ("string", Type::String),
    ("bytes", Type::Bytes),
    ("uint32", Type::Uint32),
    ("sfixed32", Type::Sfixed32),
    ("sfixed64", Type::Sfixed64),
    ("sint32", Type::Sint32),
    ("sint64", Type::Sint64),
];

/// The rules of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProtoSyntax {
    Proto2,
    Proto3,
    Edition,
}

/// A source file as a descriptor.
#[derive(Debug)]
pub(super) struct ParsedProtoFile {
    pub proto: FileDescriptorProto,
    /// The file as it was written, if it has an edition. `proto` is then its equivalent in proto2
    /// or proto3.
    pub edition_source: Option<FileDescriptorProto>,
    /// The first rule of protoc that it breaks.
    pub violation: Option<String>,
}

/// Parses a file, and sets its name.
///
/// # Errors
/// What is wrong, with line and column.
pub(super) fn parse(name: &str, source: &str) -> Result<ParsedProtoFile, String> {
    let (tokens, violation) = tokenize(source)?;
    let syntax = ProtoSyntax::Proto2;
    let mut parser = ProtoParser {
        source,
        tokens,
        next: 0,
        syntax,
        is_2024: false,
        depth: 0,
        copied_bytes: 0,
        violation,
    };

    let proto = FileDescriptorProto { name: Some(name.to_owned()), ..parser.parse_file()? };
    if parser.syntax != ProtoSyntax::Edition {
        return Ok(ParsedProtoFile { proto, edition_source: None, violation: parser.violation });
    }

    let (converted, violation) = convert_edition_file(&proto, parser.is_2024)?;
    Ok(ParsedProtoFile {
        proto: converted,
        edition_source: Some(proto),
        violation: parser.violation.or(violation),
    })
}

/// The tokens of a file, without comments and white space: equal for files that differ only in
/// these.
///
/// # Errors
/// The first invalid token.
pub(super) fn normalize_source(source: &str) -> Result<String, String> {
    let texts = tokenize(source)?.0.into_iter().map(|(token, _)| token.to_string());
    Ok(texts.collect::<Vec<_>>().join(" "))
}

/// Adds a `oneof` for each optional field of proto3, as descriptors require.
fn add_synthetic_oneofs(message: &mut DescriptorProto) {
    let names = message.field.iter().map(FieldDescriptorProto::name);
    let mut taken: HashSet<String> =
        names.chain(message.oneof_decl.iter().map(|it| it.name())).map(str::to_owned).collect();

    for field in message
        .field
        .iter_mut()
        .filter(|field| field.proto3_optional() && field.oneof_index.is_none())
    {
        let mut name = format!("_{}", field.name().strip_prefix('_').unwrap_or(field.name()));
        // A field that is there twice is an error later.
        while !taken.insert(name.clone()) && name.len() < field.name().len() + SYNTHETIC_PREFIX_MAX
        {
            name.insert(0, 'X');
        }
        field.oneof_index = i32::try_from(message.oneof_decl.len()).ok();
        message.oneof_decl.push(OneofDescriptorProto { name: Some(name), options: None });
    }
}

struct ProtoParser<'a> {
    source: &'a str,
    tokens: ProtoTokens<'a>,
    next: usize,
    syntax: ProtoSyntax,
    /// Whether its edition is 2024 or later.
    is_2024: bool,
    depth: usize,
    /// The size of names and options that a descriptor repeats, and a source file does not.
    copied_bytes: usize,
    violation: Option<String>,
}

type ParseResult<T> = Result<T, String>;

impl<'a> ProtoParser<'a> {
    fn peek(&self) -> &ProtoToken<'a> {
        &self.tokens[self.next].0
    }

    /// The token after the next one.
    fn peek_second(&self) -> &ProtoToken<'a> {
        &self.tokens[(self.next + 1).min(self.tokens.len() - 1)].0
    }

    /// An error at the next token.
    fn error<T>(&self, reason: impl fmt::Display) -> ParseResult<T> {
        Err(syntax_error(self.source, self.tokens[self.next].1, reason))
    }

    /// Notes a violation at the next token, if a rule is broken.
    fn note_violation(&mut self, is_broken: bool, rule: &str) {
        if is_broken && self.violation.is_none() {
            self.violation = self.error::<()>(rule).err();
        }
    }

    fn add_copied_bytes(&mut self, bytes: usize) -> ParseResult<()> {
        self.copied_bytes = self.copied_bytes.saturating_add(bytes);
        limits::PARSING_WORK.check(self.copied_bytes)
    }

    /// Skips `export` or `local` before a type.
    fn skip_visibility(&mut self) {
        self.note_violation(!self.is_2024, "types have a visibility since edition 2024");
        self.next += 1;
    }

    fn unexpected_token_error<T>(&self, what: &str) -> ParseResult<T> {
        self.error(format!("{what} is expected, not {}", self.peek()))
    }

    fn next_is_symbol(&self, symbol: char) -> bool {
        *self.peek() == ProtoToken::Symbol(symbol)
    }

    fn next_is_keyword(&self, name: &str) -> bool {
        *self.peek() == ProtoToken::Ident(name)
    }

    fn next_is_map(&self) -> bool {
        self.next_is_keyword("map") && *self.peek_second() == ProtoToken::Symbol('<')
    }

    fn consume_symbol(&mut self, symbol: char) -> bool {
        let is_there = self.next_is_symbol(symbol);
        if is_there {
            self.next += 1;
        }
        is_there
    }

    fn consume_keyword(&mut self, name: &str) -> bool {
        let is_there = self.next_is_keyword(name);
        if is_there {
            self.next += 1;
        }
        is_there
    }

    fn expect_symbol(&mut self, symbol: char) -> ParseResult<()> {
        if self.consume_symbol(symbol) {
            Ok(())
        } else {
            self.unexpected_token_error(&format!("`{symbol}`"))
        }
    }

    fn parse_ident(&mut self) -> ParseResult<String> {
        let ProtoToken::Ident(name) = *self.peek() else {
            return self.unexpected_token_error("a name");
        };
        self.next += 1;
        Ok(name.to_owned())
    }

    /// A name with dots, also at the beginning.
    fn parse_dotted_name(&mut self) -> ParseResult<String> {
        let mut path = if self.consume_symbol('.') { ".".to_owned() } else { String::new() };
        path += &self.parse_ident()?;
        while self.consume_symbol('.') {
            path.push('.');
            path += &self.parse_ident()?;
        }
        limits::NAME_LENGTH.check(path.len()).or_else(|reason| self.error(reason))?;
        Ok(path)
    }

    /// A string; consecutive strings are joined.
    fn parse_bytes(&mut self) -> ParseResult<Vec<u8>> {
        let ProtoToken::Text(_) = self.peek() else {
            return self.unexpected_token_error("a string");
        };
        let mut joined = Vec::new();
        while let ProtoToken::Text(text) = self.peek() {
            joined.extend_from_slice(text);
            self.next += 1;
        }
        Ok(joined)
    }

    fn parse_string(&mut self) -> ParseResult<String> {
        let at = self.next;
        String::from_utf8(self.parse_bytes()?).or_else(|_| {
            self.next = at;
            self.error("this string is not UTF-8 text")
        })
    }

    /// An integer with its sign.
    fn parse_int(&mut self, min: i32, max: i32) -> ParseResult<i32> {
        let at = self.next;
        let is_negative = self.consume_symbol('-');
        let ProtoToken::Integer(number) = *self.peek() else {
            return self.unexpected_token_error("a whole number");
        };

        let number = i128::from(number) * if is_negative { -1 } else { 1 };
        match i32::try_from(number).ok().filter(|number| (min..=max).contains(number)) {
            Some(number) => {
                self.next += 1;
                Ok(number)
            }
            None => {
                self.next = at;
                self.error(format!("{number} is not between {min} and {max}"))
            }
        }
    }

    /// Parses the syntax statement and all declarations, up to the end of the source.
    fn parse_file(&mut self) -> ParseResult<FileDescriptorProto> {
        let mut file = FileDescriptorProto::default();
        self.parse_syntax(&mut file)?;

        while *self.peek() != ProtoToken::End {
            let ProtoToken::Ident(keyword) = *self.peek() else {
                self.expect_symbol(';')?;
                continue;
            };
            match keyword {
                "import" => self.parse_import(&mut file)?,
                "package" => {
                    if file.package.is_some() {
                        return self.error("a file has one package");
                    }
                    self.next += 1;
                    self.note_violation(
                        self.next_is_symbol('.'),
                        "a package does not start with a dot",
                    );
                    file.package = Some(self.parse_dotted_name()?);
                    self.expect_symbol(';')?;
                }
                "option" => {
                    let option = self.parse_option_statement()?;
                    file.options.get_or_insert_default().uninterpreted_option.push(option);
                }
                "service" => file.service.push(self.parse_service()?),
                "extend" => self.parse_extend(&mut file.extension, &mut file.message_type)?,
                "export" | "local" if self.syntax == ProtoSyntax::Edition => self.skip_visibility(),
                "message" => file.message_type.push(self.parse_message()?),
                "enum" => file.enum_type.push(self.parse_enum()?),
                _ => return self.unexpected_token_error("a declaration"),
            }
        }
        Ok(file)
    }

    /// Parses `syntax = "…";` or `edition = "…";`. A file without either is proto2.
    fn parse_syntax(&mut self, file: &mut FileDescriptorProto) -> ParseResult<()> {
        let is_edition = self.next_is_keyword("edition");
        if !is_edition && !self.next_is_keyword("syntax") {
            return Ok(());
        }

        self.next += 1;
        self.expect_symbol('=')?;
        let at = self.next;
        let version = self.parse_string()?;
        self.syntax = match (is_edition, version.as_str()) {
            (false, "proto2") => ProtoSyntax::Proto2,
            (false, "proto3") => ProtoSyntax::Proto3,
            (true, "2023" | "2024") => ProtoSyntax::Edition,
            _ => {
                self.next = at;
                return self.error(format!(
                    "{version} is unknown: proto2, proto3 and the editions 2023 and 2024 are known"
                ));
            }
        };

        self.is_2024 = is_edition && version != "2023";
        if self.syntax == ProtoSyntax::Proto3 {
            file.syntax = Some(version);
        }
        self.expect_symbol(';')
    }

    fn parse_import(&mut self, file: &mut FileDescriptorProto) -> ParseResult<()> {
        self.next += 1;
        let index = i32::try_from(file.dependency.len()).unwrap_or(i32::MAX);
        if self.consume_keyword("public") {
            file.public_dependency.push(index);
        } else if self.consume_keyword("weak") {
            self.note_violation(self.is_2024, "edition 2024 has no weak imports");
            file.weak_dependency.push(index);
        } else if self.syntax == ProtoSyntax::Edition && self.consume_keyword("option") {
            self.note_violation(!self.is_2024, "`import option` needs edition 2024");
        }

        limits::REFERENCES.check(file.dependency.len() + 1)?;
        let name = self.parse_string()?;
        if file.dependency.contains(&name) {
            self.next -= 1;
            return self.error(format!("{name} is imported twice"));
        }
        file.dependency.push(name);
        self.expect_symbol(';')
    }

    fn parse_message(&mut self) -> ParseResult<DescriptorProto> {
        self.next += 1;
        let name = self.parse_ident()?;
        self.parse_message_body(name)
    }

    /// The contents of a message, with its braces.
    fn parse_message_body(&mut self, name: String) -> ParseResult<DescriptorProto> {
        let mut message = DescriptorProto { name: Some(name), ..DescriptorProto::default() };
        self.depth += 1;
        limits::DECLARATION_DEPTH.check(self.depth).or_else(|reason| self.error(reason))?;
        self.note_violation(
            self.depth == limits::DECLARATION_DEPTH.max,
            "protoc limits the `declaration depth` to 31 levels",
        );

        self.expect_symbol('{')?;
        while !self.consume_symbol('}') {
            self.parse_member(&mut message)?;
        }
        self.depth -= 1;

        add_synthetic_oneofs(&mut message);
        Ok(message)
    }

    /// Parses one statement in the body of a message, and adds it to the message.
    fn parse_member(&mut self, message: &mut DescriptorProto) -> ParseResult<()> {
        let keyword = match *self.peek() {
            ProtoToken::Ident(keyword) => keyword,
            ProtoToken::Symbol(';') => return self.expect_symbol(';'),
            ProtoToken::End => return self.unexpected_token_error("`}`"),
            _ => "",
        };

        match keyword {
            "message" => message.nested_type.push(self.parse_message()?),
            "enum" => message.enum_type.push(self.parse_enum()?),
            "export" | "local"
                if self.syntax == ProtoSyntax::Edition
                    && matches!(self.peek_second(), ProtoToken::Ident("message" | "enum")) =>
            {
                self.skip_visibility();
            }
            "extend" => self.parse_extend(&mut message.extension, &mut message.nested_type)?,
            "extensions" => self.parse_extensions(message)?,
            "reserved" => {
                self.next += 1;
                match self.parse_reserved_names()? {
                    Some(names) => message.reserved_name.extend(names),
                    None => message.reserved_range.extend(
                        self.parse_ranges(1, FIELD_NUMBER_MAX, RANGE_NUMBER_MAX)?.into_iter().map(
                            |(start, end)| ReservedRange { start: Some(start), end: Some(end + 1) },
                        ),
                    ),
                }
                self.expect_symbol(';')?;
            }
            "option" => {
                let option = self.parse_option_statement()?;
                message.options.get_or_insert_default().uninterpreted_option.push(option);
            }
            "oneof" => self.parse_oneof(message)?,
            _ => {
                let field = self.parse_field(&mut message.nested_type, true)?;
                message.field.push(field);
            }
        }
        Ok(())
    }

    /// Parses `oneof NAME { … }`. Its fields become fields of the message, with its index.
    fn parse_oneof(&mut self, message: &mut DescriptorProto) -> ParseResult<()> {
        self.next += 1;
        let index = i32::try_from(message.oneof_decl.len()).ok();
        let mut oneof = OneofDescriptorProto { name: Some(self.parse_ident()?), options: None };
        self.expect_symbol('{')?;

        let before = message.field.len();
        while !self.consume_symbol('}') {
            if self.next_is_keyword("option") {
                let option = self.parse_option_statement()?;
                oneof.options.get_or_insert_default().uninterpreted_option.push(option);
            } else if self.consume_symbol(';') {
                self.note_violation(true, "a oneof has no empty statements");
            } else {
                let field = self.parse_field(&mut message.nested_type, false)?;
                message.field.push(FieldDescriptorProto { oneof_index: index, ..field });
            }
        }

        if message.field.len() == before {
            self.next -= 1;
            return self.error(format!("{} has no field to choose", oneof.name()));
        }
        message.oneof_decl.push(oneof);
        Ok(())
    }

    fn parse_extend(
        &mut self,
        extensions: &mut Vec<FieldDescriptorProto>,
        types: &mut Vec<DescriptorProto>,
    ) -> ParseResult<()> {
        self.next += 1;
        let extendee = self.parse_dotted_name()?;
        self.expect_symbol('{')?;

        self.note_violation(self.next_is_symbol('}'), "`extend` needs a field");
        while !self.consume_symbol('}') {
            self.note_violation(self.next_is_symbol(';'), "`extend` has no empty statements");
            self.note_violation(self.next_is_map(), "a map cannot be an extension");
            if !self.consume_symbol(';') {
                self.add_copied_bytes(extendee.len())?;
                let field = self.parse_field(types, true)?;
                extensions.push(FieldDescriptorProto { extendee: Some(extendee.clone()), ..field });
            }
        }
        Ok(())
    }

    /// Parses `extensions 100 to 199 [OPTIONS];`. In a descriptor, the end of a range is exclusive.
    fn parse_extensions(&mut self, message: &mut DescriptorProto) -> ParseResult<()> {
        self.next += 1;
        if self.syntax == ProtoSyntax::Proto3 {
            self.next -= 1;
            return self.error("proto3 has no extensions but options");
        }

        let ranges = self.parse_ranges(1, FIELD_NUMBER_MAX, RANGE_NUMBER_MAX)?;
        let start = self.tokens[self.next].1;
        let options = self.parse_bracket_options(None)?.others;
        // Each range gets the options, which take far more memory than their text.
        let bytes = self.tokens[self.next].1 - start;
        self.add_copied_bytes(ranges.len().saturating_mul(bytes * 32))?;

        let options = (!options.is_empty())
            .then_some(ExtensionRangeOptions { uninterpreted_option: options });
        message.extension_range.extend(ranges.into_iter().map(|(start, end)| ExtensionRange {
            start: Some(start),
            end: Some(end + 1),
            options: options.clone(),
        }));
        self.expect_symbol(';')
    }

    /// Ranges as their first and last numbers, from `min` to `highest`. `max` is the value of that
    /// keyword.
    fn parse_ranges(&mut self, min: i32, max: i32, highest: i32) -> ParseResult<Vec<(i32, i32)>> {
        let mut ranges = Vec::new();
        loop {
            let first = self.parse_int(min, highest)?;
            let last = match self.consume_keyword("to") {
                false => first,
                true if self.consume_keyword("max") => max,
                true => self.parse_int(first, highest)?,
            };
            ranges.push((first, last));
            if !self.consume_symbol(',') {
                return Ok(ranges);
            }
        }
    }

    /// Reserved names: in quotes, and since the editions without. `None`: these are numbers.
    fn parse_reserved_names(&mut self) -> ParseResult<Option<Vec<String>>> {
        if !matches!(self.peek(), ProtoToken::Ident(_) | ProtoToken::Text(_)) {
            return Ok(None);
        }

        let mut names = Vec::new();
        loop {
            names.push(if self.syntax == ProtoSyntax::Edition {
                self.parse_ident()?
            } else {
                self.parse_string()?
            });
            if !self.consume_symbol(',') {
                return Ok(Some(names));
            }
        }
    }

    /// Parses the label of a field, if the syntax allows it. Also returns whether it is an explicit
    /// `optional` of proto3.
    fn parse_label(&mut self, outside_oneof: bool) -> ParseResult<(Label, bool)> {
        const LABELS: [(&str, Label); 3] = [
            ("optional", Label::Optional),
            ("required", Label::Required),
            ("repeated", Label::Repeated),
        ];

        // Unless a name follows, the word is not a label: a type can have this name.
        let precedes_name =
            matches!(self.peek_second(), ProtoToken::Ident(_) | ProtoToken::Symbol('.'));
        let found =
            LABELS.into_iter().find(|(name, _)| precedes_name && self.next_is_keyword(name));
        let Some((name, label)) = found else {
            let is_map = self.next_is_map();
            if self.syntax == ProtoSyntax::Proto2 && outside_oneof && !is_map {
                return self.unexpected_token_error("`optional`, `required` or `repeated`");
            }
            return Ok((Label::Optional, false));
        };

        match (self.syntax, label) {
            _ if !outside_oneof => return self.error(format!("a choice has no {name} fields")),
            (ProtoSyntax::Proto3, Label::Required) => {
                return self.error("proto3 has no required fields");
            }
            (ProtoSyntax::Edition, Label::Optional | Label::Required) => {
                return self
                    .error(format!("editions have no label {name}, but features.field_presence"));
            }
            _ => {}
        }

        self.next += 1;
        Ok((label, label == Label::Optional && self.syntax == ProtoSyntax::Proto3))
    }

    /// Parses a field of a message. Maps and groups also declare a type.
    fn parse_field(
        &mut self,
        types: &mut Vec<DescriptorProto>,
        outside_oneof: bool,
    ) -> ParseResult<FieldDescriptorProto> {
        let start = self.next;
        let (label, is_optional) = self.parse_label(outside_oneof)?;
        if self.next_is_map() {
            self.note_violation(self.next > start, "a map has no label");
            self.note_violation(!outside_oneof, "a oneof has no maps");
            return self.parse_map(types);
        }

        let is_group =
            self.next_is_keyword("group") && matches!(self.peek_second(), ProtoToken::Ident(_));
        let (kind, type_name) = if is_group {
            if self.syntax != ProtoSyntax::Proto2 {
                return self.error("only proto2 has groups");
            }
            self.next += 1;
            (Some(Type::Group), None)
        } else {
            self.parse_type()?
        };

        let name = self.parse_ident()?;
        let is_capitalized = name.starts_with(|first: char| first.is_ascii_uppercase());
        self.note_violation(
            is_group && !is_capitalized,
            "the name of a group starts with a capital letter",
        );
        self.expect_symbol('=')?;
        let number = self.parse_int(1, FIELD_NUMBER_MAX)?;

        let mut field = FieldDescriptorProto {
            name: Some(if is_group { name.to_lowercase() } else { name.clone() }),
            number: Some(number),
            label: Some(label.into()),
            r#type: kind.map(Into::into),
            type_name,
            proto3_optional: is_optional.then_some(true),
            ..FieldDescriptorProto::default()
        };
        self.parse_field_options(&mut field, kind)?;

        if is_group {
            types.push(self.parse_message_body(name.clone())?);
            field.type_name = Some(name);
        } else {
            self.expect_symbol(';')?;
        }
        Ok(field)
    }

    /// A type: a scalar one, or the name of another.
    fn parse_type(&mut self) -> ParseResult<(Option<Type>, Option<String>)> {
        let scalar = SCALARS.into_iter().find(|(name, _)| self.next_is_keyword(name));
        if let Some((_, kind)) = scalar
            && *self.peek_second() != ProtoToken::Symbol('.')
        {
            self.next += 1;
            return Ok((Some(kind), None));
        }
        Ok((None, Some(self.parse_dotted_name()?)))
    }

    /// Parses `map<KEY, VALUE> NAME = NUMBER;`, and adds the type of its entries to `types`.
    fn parse_map(&mut self, types: &mut Vec<DescriptorProto>) -> ParseResult<FieldDescriptorProto> {
        self.next += 2;
        let key = self.parse_type()?;
        if matches!(key.0, None | Some(Type::Double | Type::Float | Type::Bytes)) {
            self.next -= 1;
            return self.error("a map's keys are whole numbers, truth values or strings");
        }

        self.expect_symbol(',')?;
        let value = self.parse_type()?;
        self.expect_symbol('>')?;
        let name = self.parse_ident()?;
        self.expect_symbol('=')?;
        let number = self.parse_int(1, FIELD_NUMBER_MAX)?;

        // In a descriptor, a map is a repeated field of a message with a key and a value.
        let entry = name.split('_').map(super::names::capitalize).collect::<String>() + "Entry";
        let part = |name: &str, number: i32, (kind, type_name): (Option<Type>, Option<String>)| {
            FieldDescriptorProto {
                name: Some(name.to_owned()),
                number: Some(number),
                label: Some(Label::Optional.into()),
                r#type: kind.map(Into::into),
                type_name,
                ..FieldDescriptorProto::default()
            }
        };
        types.push(DescriptorProto {
            name: Some(entry.clone()),
            field: vec![part("key", 1, key), part("value", 2, value)],
            options: Some(MessageOptions { map_entry: Some(true), ..MessageOptions::default() }),
            ..DescriptorProto::default()
        });

        let mut field = part(&name, number, (Some(Type::Message), Some(entry)));
        field.label = Some(Label::Repeated.into());
        self.parse_field_options(&mut field, None)?;
        self.expect_symbol(';')?;
        Ok(field)
    }

    /// Parses `enum NAME { … }` with its options, reservations and values.
    fn parse_enum(&mut self) -> ParseResult<EnumDescriptorProto> {
        self.next += 1;
        let mut found = EnumDescriptorProto {
            name: Some(self.parse_ident()?),
            ..EnumDescriptorProto::default()
        };

        self.expect_symbol('{')?;
        while !self.consume_symbol('}') {
            if self.consume_symbol(';') {
                continue;
            }

            let is_value = *self.peek_second() == ProtoToken::Symbol('=');
            if self.next_is_keyword("option") && !is_value {
                let option = self.parse_option_statement()?;
                found.options.get_or_insert_default().uninterpreted_option.push(option);
            } else if self.next_is_keyword("reserved") && !is_value {
                self.next += 1;
                match self.parse_reserved_names()? {
                    Some(names) => found.reserved_name.extend(names),
                    None => found.reserved_range.extend(
                        self.parse_ranges(i32::MIN, i32::MAX, i32::MAX)?.into_iter().map(
                            |(start, end)| EnumReservedRange { start: Some(start), end: Some(end) },
                        ),
                    ),
                }
                self.expect_symbol(';')?;
            } else {
                found.value.push(self.parse_enum_value()?);
            }
        }
        Ok(found)
    }

    /// Parses `NAME = NUMBER [OPTIONS];`.
    fn parse_enum_value(&mut self) -> ParseResult<EnumValueDescriptorProto> {
        let is_keyword = self.next_is_keyword("option") || self.next_is_keyword("reserved");
        self.note_violation(is_keyword, "this keyword cannot be the name of a value");

        let name = self.parse_ident()?;
        self.expect_symbol('=')?;
        let number = self.parse_int(i32::MIN, i32::MAX)?;
        let options = self.parse_bracket_options(None)?.others;
        self.expect_symbol(';')?;

        let options = (!options.is_empty())
            .then(|| EnumValueOptions { uninterpreted_option: options, ..Default::default() });
        Ok(EnumValueDescriptorProto { name: Some(name), number: Some(number), options })
    }

    fn parse_service(&mut self) -> ParseResult<ServiceDescriptorProto> {
        self.next += 1;
        let mut service = ServiceDescriptorProto {
            name: Some(self.parse_ident()?),
            ..ServiceDescriptorProto::default()
        };

        self.expect_symbol('{')?;
        while !self.consume_symbol('}') {
            if self.next_is_keyword("option") {
                let option = self.parse_option_statement()?;
                service.options.get_or_insert_default().uninterpreted_option.push(option);
            } else if self.consume_keyword("rpc") {
                service.method.push(self.parse_method()?);
            } else {
                self.expect_symbol(';')?;
            }
        }
        Ok(service)
    }

    /// Parses `(TYPE)` or `(stream TYPE)`. Returns the type, and whether it is a stream.
    fn parse_method_type(&mut self) -> ParseResult<(String, bool)> {
        self.expect_symbol('(')?;

        // A message can have this name, too.
        let is_stream =
            self.next_is_keyword("stream") && *self.peek_second() != ProtoToken::Symbol(')');
        if is_stream {
            self.next += 1;
        }

        let name = self.parse_dotted_name()?;
        self.expect_symbol(')')?;
        Ok((name, is_stream))
    }

    /// Parses what follows `rpc`: `NAME (INPUT) returns (OUTPUT)`, and `;` or options in braces.
    fn parse_method(&mut self) -> ParseResult<MethodDescriptorProto> {
        let name = self.parse_ident()?;
        let (input_type, is_input_stream) = self.parse_method_type()?;
        if !self.consume_keyword("returns") {
            return self.unexpected_token_error("`returns`");
        }
        let (output_type, is_output_stream) = self.parse_method_type()?;

        let mut method = MethodDescriptorProto {
            name: Some(name),
            input_type: Some(input_type),
            client_streaming: is_input_stream.then_some(true),
            output_type: Some(output_type),
            server_streaming: is_output_stream.then_some(true),
            options: None,
        };
        if self.consume_symbol(';') {
            return Ok(method);
        }

        self.expect_symbol('{')?;
        while !self.consume_symbol('}') {
            if self.next_is_keyword("option") {
                let option = self.parse_option_statement()?;
                method.options.get_or_insert_default().uninterpreted_option.push(option);
            } else {
                self.expect_symbol(';')?;
            }
        }
        Ok(method)
    }
}

#[cfg(test)]
mod tests;
