//! Prints a file descriptor as Protobuf source.
//!
//! Clients compare the content of this source with that of another, so parts that do not change the
//! content can be left out.

use super::ProtobufSchema;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto};
use prost_reflect::{
    DynamicMessage, EnumDescriptor, Kind, MessageDescriptor, ServiceDescriptor, Value,
};
use std::fmt::Write;

/// Writes lines with the indentation of their level.
struct ProtoSourceWriter {
    text: String,
    depth: usize,
    is_proto3: bool,
}

impl ProtoSourceWriter {
    fn write_line(&mut self, line: &str) {
        let _ = writeln!(self.text, "{:width$}{line}", "", width = 2 * self.depth);
    }

    fn write_block(&mut self, head: &str, body: impl FnOnce(&mut ProtoSourceWriter)) {
        self.write_line(&format!("{head} {{"));
        self.depth += 1;
        body(self);
        self.depth -= 1;
        self.write_line("}");
    }

    fn write_options(&mut self, options: &DynamicMessage) {
        format_options(options)
            .iter()
            .for_each(|option| self.write_line(&format!("option {option};")));
    }
}

/// The source of a schema's own file, with the syntax and the imports as they were written.
pub(super) fn format_file(schema: &ProtobufSchema) -> String {
    let descriptor = &schema.file;
    let file = schema.file.file_descriptor_proto();
    let is_proto3 = schema.syntax.as_deref() == Some("proto3");
    let mut out = ProtoSourceWriter { text: String::new(), depth: 0, is_proto3 };

    out.write_line(&format!("syntax = \"{}\";", if is_proto3 { "proto3" } else { "proto2" }));
    if !file.package().is_empty() {
        out.write_line(&format!("package {};", file.package()));
    }

    for (index, name) in schema.dependency.iter().enumerate() {
        let has =
            |indexes: &[i32]| indexes.iter().any(|other| usize::try_from(*other) == Ok(index));
        let modifier = if has(&file.public_dependency) {
            "public "
        } else if has(&file.weak_dependency) {
            "weak "
        } else {
            ""
        };
        out.write_line(&format!("import {modifier}{};", quote_string(name.as_bytes())));
    }

    out.write_options(&descriptor.options());
    descriptor.messages().for_each(|inner| write_message(&inner, &mut out));
    descriptor.enums().for_each(|inner| write_enum(&inner, &mut out));
    descriptor.services().for_each(|inner| write_service(&inner, &mut out));
    write_extensions(
        descriptor.extensions().map(|one| (one.field_descriptor_proto().clone(), one.options())),
        &mut out,
    );
    out.text
}

/// A string in quotes, with escape sequences for special characters.
fn quote_string(bytes: &[u8]) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) if !text.contains(char::is_control) => {
            format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
        }
        _ => format!("\"{}\"", bytes.escape_ascii()),
    }
}

/// The options that are set, each as `NAME = VALUE`.
fn format_options(options: &DynamicMessage) -> Vec<String> {
    let mut found = Vec::new();
    collect_options(options, "", &mut found);
    found
}

fn collect_options(options: &DynamicMessage, prefix: &str, found: &mut Vec<String>) {
    for (field, value) in
        options.fields().filter(|(field, _)| !(prefix.is_empty() && field.name() == "map_entry"))
    {
        collect_option(&format!("{prefix}{}", field.name()), value, &field.kind(), found);
    }

    for (extension, value) in options.extensions() {
        collect_option(
            &format!("{prefix}(.{})", extension.full_name()),
            value,
            &extension.kind(),
            found,
        );
    }
}

/// Adds `NAME = VALUE` for an option: once for each item of a list, and for each field of a
/// message.
fn collect_option(name: &str, value: &Value, kind: &Kind, found: &mut Vec<String>) {
    let written = match value {
        Value::Bool(value) => value.to_string(),
        Value::I32(value) => value.to_string(),
        Value::I64(value) => value.to_string(),
        Value::U32(value) => value.to_string(),
        Value::U64(value) => value.to_string(),
        Value::F32(value) => value.to_string(),
        Value::F64(value) => value.to_string(),
        Value::String(text) => quote_string(text.as_bytes()),
        Value::Bytes(bytes) => quote_string(bytes),
        Value::EnumNumber(number) => {
            let value = kind.as_enum().and_then(|kind| kind.get_value(*number));
            value.map_or_else(|| number.to_string(), |value| value.name().to_owned())
        }
        Value::Message(inner) => {
            collect_options(inner, &format!("{name}."), found);
            return;
        }
        Value::List(items) => {
            for item in items {
                collect_option(name, item, kind, found);
            }
            return;
        }
        // An option cannot express a map.
        Value::Map(_) => return,
    };

    found.push(format!("{name} = {written}"));
}

/// Writes a message with all that it declares, except the entries of its maps.
fn write_message(descriptor: &MessageDescriptor, out: &mut ProtoSourceWriter) {
    let message = descriptor.descriptor_proto();
    out.write_block(&format!("message {}", message.name()), |out| {
        out.write_options(&descriptor.options());
        for range in &message.reserved_range {
            out.write_line(&format!("reserved {} to {};", range.start(), range.end() - 1));
        }
        message.reserved_name.iter().for_each(|name| {
            out.write_line(&format!("reserved {};", quote_string(name.as_bytes())))
        });
        for range in &message.extension_range {
            out.write_line(&format!("extensions {} to {};", range.start(), range.end() - 1));
        }

        descriptor
            .child_messages()
            .filter(|inner| !inner.is_map_entry())
            .for_each(|inner| self::write_message(&inner, out));
        descriptor.child_enums().for_each(|inner| write_enum(&inner, out));
        write_fields(descriptor, out);
        write_extensions(
            descriptor
                .child_extensions()
                .map(|one| (one.field_descriptor_proto().clone(), one.options())),
            out,
        );
    });
}

/// Writes the fields of a message in their order, with a block around those of each `oneof`.
fn write_fields(descriptor: &MessageDescriptor, out: &mut ProtoSourceWriter) {
    let message = descriptor.descriptor_proto();
    let written = |one: &FieldDescriptorProto, outside_oneof: bool, out: &ProtoSourceWriter| {
        let known =
            u32::try_from(one.number()).ok().and_then(|number| descriptor.get_field(number));
        let options =
            known.as_ref().map_or_else(Vec::new, |known| format_options(&known.options()));
        let kind = known.filter(|known| known.is_map()).map(|known| known.kind());
        let entry =
            kind.as_ref().and_then(Kind::as_message).map(MessageDescriptor::descriptor_proto);
        format_field(one, entry, out.is_proto3 || !outside_oneof, options)
    };

    // The `oneof` around an optional field of proto3 exists only in descriptors.
    let oneof_of =
        |one: &FieldDescriptorProto| if one.proto3_optional() { None } else { one.oneof_index };
    for fields in message.field.chunk_by(|one, other| oneof_of(one) == oneof_of(other)) {
        match oneof_of(&fields[0])
            .and_then(|index| message.oneof_decl.get(usize::try_from(index).ok()?))
        {
            None => fields.iter().for_each(|one| out.write_line(&written(one, true, out))),
            Some(oneof) => out.write_block(&format!("oneof {}", oneof.name()), |out| {
                fields.iter().for_each(|one| out.write_line(&written(one, false, out)));
            }),
        }
    }
}

fn write_extensions(
    all: impl Iterator<Item = (FieldDescriptorProto, DynamicMessage)>,
    out: &mut ProtoSourceWriter,
) {
    for (field, options) in all {
        let line = format_field(&field, None, out.is_proto3, format_options(&options));
        out.write_block(&format!("extend {}", field.extendee()), |out| out.write_line(&line));
    }
}

/// The keyword or name of a field's type.
fn field_type_name(field: &FieldDescriptorProto) -> &str {
    match field.r#type() {
        Type::Double => "double",
        Type::Float => "float",
        Type::Int64 => "int64",
        Type::Uint64 => "uint64",
        Type::Int32 => "int32",
        Type::Fixed64 => "fixed64",
        Type::Fixed32 => "fixed32",
        Type::Bool => "bool",
        Type::String => "string",
        Type::Bytes => "bytes",
        Type::Uint32 => "uint32",
        Type::Sfixed32 => "sfixed32",
        Type::Sfixed64 => "sfixed64",
        Type::Sint32 => "sint32",
        Type::Sint64 => "sint64",
        Type::Group | Type::Message | Type::Enum => field.type_name(),
    }
}

/// A field's line. `entry`: the type of its entries, if it is a map. `omits_label`: without a
/// label.
fn format_field(
    field: &FieldDescriptorProto,
    entry: Option<&DescriptorProto>,
    omits_label: bool,
    mut options: Vec<String>,
) -> String {
    let name = field.name();
    let number = field.number();
    if let Some(default) = &field.default_value {
        options.push(match field.r#type() {
            Type::String => format!("default = {}", quote_string(default.as_bytes())),
            // They have their escape sequences already.
            Type::Bytes => format!("default = \"{default}\""),
            _ => format!("default = {default}"),
        });
    }
    let options =
        if options.is_empty() { String::new() } else { format!(" [{}]", options.join(", ")) };

    if let Some([key, value]) = entry.map(|entry| entry.field.as_slice()) {
        return format!(
            "map<{}, {}> {name} = {number}{options};",
            field_type_name(key),
            field_type_name(value)
        );
    }

    let label = match field.label() {
        Label::Repeated => "repeated ",
        Label::Required => "required ",
        Label::Optional if field.proto3_optional() || !omits_label => "optional ",
        Label::Optional => "",
    };
    format!("{label}{} {name} = {number}{options};", field_type_name(field))
}

fn write_enum(descriptor: &EnumDescriptor, out: &mut ProtoSourceWriter) {
    let found: &EnumDescriptorProto = descriptor.enum_descriptor_proto();
    out.write_block(&format!("enum {}", found.name()), |out| {
        out.write_options(&descriptor.options());
        for range in &found.reserved_range {
            out.write_line(&format!("reserved {} to {};", range.start(), range.end()));
        }
        found.reserved_name.iter().for_each(|name| {
            out.write_line(&format!("reserved {};", quote_string(name.as_bytes())))
        });

        for value in &found.value {
            let known = descriptor.get_value_by_name(value.name());
            let options =
                known.map_or_else(Vec::new, |known| format_options(&known.options())).join(", ");
            let options = if options.is_empty() { options } else { format!(" [{options}]") };
            out.write_line(&format!("{} = {}{options};", value.name(), value.number()));
        }
    });
}

fn write_service(descriptor: &ServiceDescriptor, out: &mut ProtoSourceWriter) {
    out.write_block(&format!("service {}", descriptor.name()), |out| {
        out.write_options(&descriptor.options());
        for method in descriptor.methods() {
            let stream = |is_streaming: bool| if is_streaming { "stream " } else { "" };
            let input = stream(method.is_client_streaming());
            let output = stream(method.is_server_streaming());
            let proto = method.method_descriptor_proto();
            let from = proto.input_type();
            let to = proto.output_type();
            let head = format!("rpc {}({input}{from}) returns ({output}{to})", method.name());

            let options = method.options();
            if format_options(&options).is_empty() {
                out.write_line(&format!("{head};"))
            } else {
                out.write_block(&head, |out| out.write_options(&options))
            }
        }
    });
}
