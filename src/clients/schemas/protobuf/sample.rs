//! An example value of a schema's first message.

use super::ProtobufSchema;
use crate::json::Json;
use crate::sample::{OPTIONAL_DEPTH_MAX, VALUES_MAX};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

impl ProtobufSchema {
    pub(crate) fn sample(&self) -> Json {
        let Some(message) = self.message_defining_file().messages().next() else {
            return Json::Null;
        };
        let mut budget = VALUES_MAX;
        message_sample(&message, 0, &mut budget)
    }
}

/// An object with an example for each field, except maps, until `budget` has no values left.
fn message_sample(message: &MessageDescriptor, depth: usize, budget: &mut usize) -> Json {
    let is_first_of_oneof = |field: &FieldDescriptor| {
        field.containing_oneof().is_none_or(|it| it.fields().next().as_ref() == Some(field))
    };

    let mut members = Vec::new();
    for field in message.fields().filter(|field| !field.is_map() && is_first_of_oneof(field)) {
        if *budget == 0 {
            break;
        }
        *budget -= 1;

        let value = match field.kind() {
            Kind::String | Kind::Bytes => "text".into(),
            Kind::Bool => true.into(),
            Kind::Enum(values) => values.default_value().name().into(),
            // Well-known types have forms of their own in JSON.
            Kind::Message(nested)
                if depth >= OPTIONAL_DEPTH_MAX || nested.package_name() == "google.protobuf" =>
            {
                continue;
            }
            Kind::Message(nested) => message_sample(&nested, depth + 1, budget),
            _ => 1.into(),
        };
        let value = if field.is_list() { Json::List(vec![value]) } else { value };
        members.push((field.name().to_owned(), value));
    }
    Json::Object(members)
}
