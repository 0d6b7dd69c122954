//! Checks the options of a declaration: their `targets`, and values in braces, which are in
//! Protobuf's text format (<https://protobuf.dev/reference/protobuf/textformat-spec/>).
//!
//! The text format of `prost-reflect` does not fit. With it the pool refuses stored files whose
//! braces are invalid, and it finds extensions only by their full names.

use super::super::builtin::well_known_pool;
use super::super::names::qualified_name;
use super::super::parser::{ProtoToken, tokenize};
use super::super::pool::ProtoPoolBuilder;
use super::super::work::{ParsingWork, STEPS_PER_LOOKUP};
use super::{CheckResult, is_message_set};
use crate::limits;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::UninterpretedOption;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::{
    Cardinality, DynamicMessage, ExtensionDescriptor, FieldDescriptor, Kind, MessageDescriptor,
};
use std::collections::HashMap;
use std::iter::{self, Peekable};
use std::vec;

/// A kind of declaration, with its number in `FieldOptions.OptionTargetType`.
#[derive(Debug, Clone, Copy)]
pub(super) enum OptionTarget {
    File = 1,
    ExtensionRange,
    Message,
    Field,
    Oneof,
    Enum,
    EnumValue,
    Service,
    Method,
}

/// A field or an extension that an option sets.
struct OptionField {
    name: String,
    number: u32,
    kind: Kind,
    is_repeated: bool,
    /// Whether a second value is an error even if the first one is the default.
    has_presence: bool,
    /// The name of its oneof.
    oneof: Option<String>,
    options: DynamicMessage,
}

impl From<FieldDescriptor> for OptionField {
    fn from(field: FieldDescriptor) -> OptionField {
        OptionField {
            name: field.name().to_owned(),
            number: field.number(),
            kind: field.kind(),
            is_repeated: field.cardinality() == Cardinality::Repeated,
            has_presence: field.supports_presence(),
            oneof: field.containing_oneof().map(|oneof| oneof.name().to_owned()),
            options: field.options(),
        }
    }
}

impl From<ExtensionDescriptor> for OptionField {
    fn from(extension: ExtensionDescriptor) -> OptionField {
        OptionField {
            name: extension.full_name().to_owned(),
            number: extension.number(),
            kind: extension.kind(),
            is_repeated: extension.is_list(),
            has_presence: true,
            oneof: None,
            options: extension.options(),
        }
    }
}

/// The tokens of a value in braces.
struct TextFormatTokens<'a>(Peekable<vec::IntoIter<ProtoToken<'a>>>);

impl<'a> TextFormatTokens<'a> {
    fn next(&mut self) -> ProtoToken<'a> {
        self.0.next().unwrap_or(ProtoToken::End)
    }

    fn consume(&mut self, symbol: char) -> bool {
        self.0.next_if_eq(&ProtoToken::Symbol(symbol)).is_some()
    }

    /// The name of an extension or the URL of a type, after its `[`.
    fn bracketed_name(&mut self) -> Result<String, String> {
        let mut name = String::new();
        loop {
            match self.next() {
                ProtoToken::Ident(word) => name.push_str(word),
                ProtoToken::Symbol(symbol @ ('.' | '/')) => name.push(symbol),
                ProtoToken::Symbol(']') => return Ok(name),
                other => return Err(format!("expected a name and `]`, found {other}")),
            }
        }
    }

    /// Skips the value of a reserved field.
    fn skip_value(&mut self) {
        let mut depth = 0_usize;
        loop {
            match self.next() {
                ProtoToken::Symbol('{' | '<' | '[') => depth += 1,
                ProtoToken::Symbol('}' | '>' | ']') if depth > 1 => depth -= 1,
                ProtoToken::Symbol(':' | '-') => {}
                ProtoToken::Text(_) if matches!(self.0.peek(), Some(ProtoToken::Text(_))) => {}
                ProtoToken::Symbol('}' | '>' | ']') | ProtoToken::End => return,
                _ if depth == 0 => return,
                _ => {}
            }
        }
    }
}

/// Checks the options of one file, within one limit of work.
pub(super) struct OptionValidator<'a> {
    builder: &'a ProtoPoolBuilder,
    work: ParsingWork,
    /// The kind of the declaration that is being checked.
    target: OptionTarget,
}

impl<'a> OptionValidator<'a> {
    pub(crate) fn new(builder: &'a ProtoPoolBuilder) -> OptionValidator<'a> {
        OptionValidator { builder, work: ParsingWork::default(), target: OptionTarget::File }
    }

    /// Checks the options of the declaration with the full name `owner`. The pool has checked their
    /// names, and values without braces.
    ///
    /// # Errors
    /// The first rule or limit that they break.
    pub(crate) fn check(
        &mut self,
        owner: &str,
        target: OptionTarget,
        options: &[UninterpretedOption],
    ) -> CheckResult {
        self.target = target;
        // The parser checks features.
        let is_feature = |part: &NamePart| !part.is_extension && part.name_part == "features";
        for option in options.iter().filter(|option| !option.name.first().is_some_and(is_feature)) {
            self.check_option(owner, option).map_err(|reason| {
                let name = option.name.first().map_or("", |part| part.name_part.as_str());
                format!(
                    "the option {name} of {}: {reason}",
                    if owner.is_empty() { "the file" } else { owner }
                )
            })?;
        }
        Ok(())
    }

    /// Follows the parts of an option's name to its field, checking their targets, and then checks
    /// a value in braces.
    fn check_option(&mut self, owner: &str, option: &UninterpretedOption) -> CheckResult {
        let name = format!("google.protobuf.{:?}Options", self.target);
        let mut message = self
            .builder
            .pool()
            .get_message_by_name(&name)
            .or_else(|| well_known_pool().get_message_by_name(&name));

        for part in &option.name {
            let Some(parent) = message else { return Ok(()) };
            let field = if part.is_extension {
                self.find_extension(owner, &part.name_part, &parent)?
            } else {
                parent.get_field_by_name(&part.name_part).map(OptionField::from)
            };
            let Some(field) = field else { return Ok(()) };
            self.check_targets(&field)?;
            message = field.kind.as_message().cloned();
        }

        let Some((message, text)) = message.zip(option.aggregate_value.as_deref()) else {
            return Ok(());
        };
        let tokens: Vec<ProtoToken> =
            tokenize(text)?.0.into_iter().map(|(token, _)| token).collect();
        self.check_fields(
            &mut TextFormatTokens(tokens.into_iter().peekable()),
            &message,
            &ProtoToken::End,
            1,
        )
    }

    /// Searches an extension of a message in a scope, and then in those around it.
    fn find_extension(
        &mut self,
        scope: &str,
        name: &str,
        message: &MessageDescriptor,
    ) -> Result<Option<OptionField>, String> {
        let (scope, name) = name.strip_prefix('.').map_or((scope, name), |name| ("", name));
        let outer = scope.rmatch_indices('.').map(|(at, _)| &scope[..at]);

        for scope in iter::once(scope).chain(outer).chain([""]) {
            self.work.add(STEPS_PER_LOOKUP + scope.len() + name.len())?;
            let name = qualified_name(scope, name);
            let mut found = self.builder.pool().get_extension_by_name(&name);

            // An item of a message set has the name of its type, which declares the extension.
            if is_message_set(message)
                && let Some(item) = self.builder.pool().get_message_by_name(&name)
            {
                self.work.add(STEPS_PER_LOOKUP * item.child_extensions().len())?;
                found = item
                    .child_extensions()
                    .find(|extension| extension.containing_message() == *message);
            }

            if let Some(extension) =
                found.filter(|extension| extension.containing_message() == *message)
            {
                return Ok(Some(extension.into()));
            }
        }
        Ok(None)
    }

    fn check_targets(&mut self, field: &OptionField) -> CheckResult {
        self.work.add(STEPS_PER_LOOKUP * (1 + field.options.encoded_len()) + field.name.len())?;

        let targets = field.options.get_field_by_name("targets");
        let targets = targets.as_deref().and_then(|targets| targets.as_list()).unwrap_or_default();
        if targets.is_empty()
            || targets.iter().any(|target| target.as_enum_number() == Some(self.target as i32))
        {
            return Ok(());
        }
        Err(format!("the targets of {} do not include this kind of declaration", field.name))
    }

    /// Checks the fields of a message, up to the token `end`.
    fn check_fields(
        &mut self,
        tokens: &mut TextFormatTokens,
        message: &MessageDescriptor,
        end: &ProtoToken,
        depth: usize,
    ) -> CheckResult {
        limits::OPTION_DEPTH.check(depth)?;
        let declared = message.descriptor_proto();
        self.work.add(STEPS_PER_LOOKUP * declared.field.len())?;

        // The numbers of the fields that are set, each with the name of its oneof.
        let mut seen: HashMap<u32, Option<String>> = HashMap::new();
        loop {
            let token = tokens.next();
            if token == *end {
                break;
            }

            match self.find_field(tokens, token, message)? {
                None => tokens.skip_value(),
                Some(field) => {
                    self.check_targets(&field)?;
                    let is_twice = field.has_presence
                        && !field.is_repeated
                        && seen.contains_key(&field.number);
                    let is_oneof_set =
                        field.oneof.is_some() && seen.values().any(|oneof| *oneof == field.oneof);
                    if is_twice || is_oneof_set {
                        return Err(format!(
                            "{} is set twice",
                            field.oneof.as_ref().unwrap_or(&field.name)
                        ));
                    }

                    self.work.add(seen.len())?;
                    self.check_values(tokens, &field, depth)?;
                    seen.insert(field.number, field.oneof);
                }
            }

            // The separator after a field is optional.
            if !tokens.consume(',') {
                tokens.consume(';');
            }
        }

        let mut required =
            message.fields().filter(|field| field.cardinality() == Cardinality::Required);
        match required.find(|field| !seen.contains_key(&field.number())) {
            Some(field) => Err(format!("the required field {} is missing", field.full_name())),
            None => Ok(()),
        }
    }

    /// The field whose name begins with `first`; `None` if the name is reserved.
    fn find_field(
        &mut self,
        tokens: &mut TextFormatTokens,
        first: ProtoToken,
        message: &MessageDescriptor,
    ) -> Result<Option<OptionField>, String> {
        let unknown = |name: &str| format!("{} has no field {name}", message.full_name());
        match first {
            ProtoToken::Ident(name) => {
                // A group can have the name of its type.
                let group = || {
                    message
                        .get_field_by_name(&name.to_ascii_lowercase())
                        .filter(FieldDescriptor::is_group)
                };
                if let Some(field) = message.get_field_by_name(name).or_else(group) {
                    return Ok(Some(field.into()));
                }

                let reserved = &message.descriptor_proto().reserved_name;
                self.work.add(STEPS_PER_LOOKUP * reserved.len())?;
                if reserved.iter().any(|other| other == name) {
                    Ok(None)
                } else {
                    Err(unknown(name))
                }
            }
            ProtoToken::Symbol('[') => {
                let name = tokens.bracketed_name()?;
                let found = match name.rsplit_once('/') {
                    // A URL stands for the value of an `Any`, as a message of that type.
                    Some((_, packed)) if message.full_name() == "google.protobuf.Any" => {
                        let both = self
                            .builder
                            .pool()
                            .get_message_by_name(packed)
                            .zip(message.get_field(2));
                        both.map(|(packed, value)| OptionField {
                            kind: Kind::Message(packed),
                            ..value.into()
                        })
                    }
                    _ => self.find_extension(message.full_name(), &name, message)?,
                };
                found.map(Some).ok_or_else(|| unknown(&name))
            }
            other => Err(format!("expected the name of a field, found {other}")),
        }
    }

    /// Checks what follows the name of a field: a value, or a list of them.
    fn check_values(
        &mut self,
        tokens: &mut TextFormatTokens,
        field: &OptionField,
        depth: usize,
    ) -> CheckResult {
        if !tokens.consume(':') && field.kind.as_message().is_none() {
            return Err(format!("expected `:` after {}", field.name));
        }
        if !field.is_repeated || !tokens.consume('[') {
            return self.check_value(tokens, field, depth);
        }

        let mut is_first = true;
        while !tokens.consume(']') {
            if !is_first && !tokens.consume(',') {
                return Err(format!("expected `,` or `]` in the values of {}", field.name));
            }
            self.check_value(tokens, field, depth)?;
            is_first = false;
        }
        Ok(())
    }

    /// Consumes one value, and checks that it fits the type of its field.
    fn check_value(
        &mut self,
        tokens: &mut TextFormatTokens,
        field: &OptionField,
        depth: usize,
    ) -> CheckResult {
        let is_negative = tokens.consume('-');
        let token = tokens.next();
        let integer = match token {
            ProtoToken::Integer(number) => {
                Some(if is_negative { -i128::from(number) } else { i128::from(number) })
            }
            _ => None,
        };
        let as_i32 = integer.and_then(|number| i32::try_from(number).ok());

        let fits = match (&field.kind, &token) {
            (Kind::Double | Kind::Float, ProtoToken::Integer(_) | ProtoToken::Float(_)) => true,
            (Kind::Double | Kind::Float, ProtoToken::Ident(word)) => word.parse::<f64>().is_ok(),
            (Kind::Int32 | Kind::Sint32 | Kind::Sfixed32, _) => as_i32.is_some(),
            (Kind::Int64 | Kind::Sint64 | Kind::Sfixed64, _) => {
                integer.is_some_and(|it| i64::try_from(it).is_ok())
            }
            (Kind::Enum(values), ProtoToken::Integer(_)) => as_i32.is_some_and(|it| {
                values.get_value(it).is_some() || !self.builder.is_closed_enum(values)
            }),
            _ if is_negative => false,
            (Kind::Uint32 | Kind::Fixed32, ProtoToken::Integer(number)) => {
                u32::try_from(*number).is_ok()
            }
            (Kind::Uint64 | Kind::Fixed64, ProtoToken::Integer(_))
            | (Kind::Bool, ProtoToken::Integer(0 | 1)) => true,
            (Kind::Bool, ProtoToken::Ident(word)) => {
                matches!(*word, "true" | "True" | "t" | "false" | "False" | "f")
            }
            (Kind::Enum(values), ProtoToken::Ident(name)) => {
                values.get_value_by_name(name).is_some()
            }
            (Kind::String | Kind::Bytes, ProtoToken::Text(_)) => {
                // Consecutive strings are one value.
                while tokens.0.next_if(|token| matches!(token, ProtoToken::Text(_))).is_some() {}
                true
            }
            (Kind::Message(message), ProtoToken::Symbol(open @ ('{' | '<'))) => {
                let end = ProtoToken::Symbol(if *open == '{' { '}' } else { '>' });
                return self.check_fields(tokens, message, &end, depth + 1);
            }
            _ => false,
        };

        if fits { Ok(()) } else { Err(format!("{token} does not fit the type of {}", field.name)) }
    }
}
