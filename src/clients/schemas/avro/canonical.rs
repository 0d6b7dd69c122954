//! The canonical text of a schema, which identifies it: that of Java's `Schema.toString`. White
//! space, the order of known fields and the notation of names do not matter; documentation, aliases
//! and custom properties do.

use super::super::json::Json;
use super::{AvroSchema, full_name, namespace_of, primitive_type};

/// The fields of a type that the specification defines, in their canonical order.
const TYPE_ATTRIBUTES: [&str; 11] = [
    "type",
    "name",
    "namespace",
    "doc",
    "fields",
    "symbols",
    "size",
    "items",
    "values",
    "aliases",
    "default",
];
/// The same for a record's field. A type has its aliases after unknown fields, a field before them.
const FIELD_ATTRIBUTES: [&str; 6] = ["name", "type", "doc", "default", "order", "aliases"];

impl AvroSchema {
    /// The canonical text of a parsed schema. With `normalize` the order of its unknown fields does
    /// not count either (`normalize`).
    pub(crate) fn canonical_text(schema: &Json, normalize: bool) -> String {
        canonical_type(schema, "", normalize).to_string()
    }
}

/// Fields that the specification does not define.
fn custom_attributes<'a>(
    json: &'a Json,
    known: &'a [&str],
    normalize: bool,
) -> Vec<(String, Json)> {
    let is_other = |(name, _): &&(String, Json)| !known.contains(&name.as_str());
    let mut others: Vec<(String, Json)> = json.fields().iter().filter(is_other).cloned().collect();
    if normalize {
        others.iter_mut().for_each(|(_, value)| *value = value.with_sorted_keys());
        others.sort_by(|(one, _), (other, _)| one.cmp(other));
    }
    others
}

/// The shortest name that is clear in a namespace.
fn canonical_name(name: &str, enclosing: &str) -> Json {
    if primitive_type(name).is_some() {
        return Json::from(name);
    }
    let qualified = full_name(name, None, enclosing);
    let is_inside = !enclosing.is_empty() && namespace_of(&qualified) == enclosing;
    Json::from(if is_inside {
        qualified.rsplit('.').next().unwrap_or(&qualified)
    } else {
        qualified.as_str()
    })
}

/// The canonical form of a type inside the namespace `enclosing`.
fn canonical_type(json: &Json, enclosing: &str, normalize: bool) -> Json {
    match json {
        Json::Text(named) => canonical_name(named, enclosing),
        Json::List(branches) => Json::List(
            branches.iter().map(|branch| canonical_type(branch, enclosing, normalize)).collect(),
        ),
        Json::Object(_) => match json.get("type") {
            Some(Json::Text(what)) => match what.as_str() {
                "record" | "error" | "enum" | "fixed" => {
                    canonical_named_type(what, json, enclosing, normalize)
                }
                "array" => canonical_container(json, "items", enclosing, normalize),
                "map" => canonical_container(json, "values", enclosing, normalize),
                _ => {
                    let others = custom_attributes(json, &TYPE_ATTRIBUTES, normalize);
                    let name = canonical_name(what, enclosing);
                    if others.is_empty() || primitive_type(what).is_none() {
                        return name;
                    }

                    let mut fields = vec![("type".to_owned(), name)];
                    fields.extend(others);
                    Json::Object(fields)
                }
            },
            Some(nested) => canonical_type(nested, enclosing, normalize),
            None => json.clone(),
        },
        other => other.clone(),
    }
}

fn canonical_container(json: &Json, part: &str, enclosing: &str, normalize: bool) -> Json {
    let inner =
        json.get(part).map_or(Json::Null, |inner| canonical_type(inner, enclosing, normalize));
    let mut fields = vec![("type".to_owned(), json.get("type").cloned().unwrap_or(Json::Null))];
    fields.push((part.to_owned(), inner));
    fields.extend(custom_attributes(json, &TYPE_ATTRIBUTES, normalize));
    Json::Object(fields)
}

/// The canonical form of a declaration. `what` is `record`, `error`, `enum` or `fixed`.
fn canonical_named_type(what: &str, json: &Json, enclosing: &str, normalize: bool) -> Json {
    let qualified =
        full_name(json.get_str("name").unwrap_or_default(), json.get_str("namespace"), enclosing);
    let namespace = namespace_of(&qualified);

    let mut fields = vec![("type".to_owned(), Json::from(what))];
    let mut put = |name: &str, value: Json| fields.push((name.to_owned(), value));
    put("name", Json::from(qualified.rsplit('.').next().unwrap_or(&qualified)));
    if namespace != enclosing {
        put("namespace", Json::from(namespace));
    }

    let mut copy = |name: &str| {
        if let Some(value) = json.get(name) {
            put(name, value.clone());
        }
    };
    copy("doc");
    match what {
        "enum" => ["symbols", "default"].into_iter().for_each(copy),
        "fixed" => copy("size"),
        _ => {
            let declared = json.get("fields").map_or(&[][..], Json::items);
            let canonical =
                declared.iter().map(|field| canonical_field(field, namespace, normalize));
            put("fields", Json::List(canonical.collect()));
        }
    }

    fields.extend(custom_attributes(json, &TYPE_ATTRIBUTES, normalize));
    fields.extend(json.get("aliases").map(|aliases| ("aliases".to_owned(), aliases.clone())));
    Json::Object(fields)
}

fn canonical_field(json: &Json, namespace: &str, normalize: bool) -> Json {
    let mut fields = Vec::new();
    for name in FIELD_ATTRIBUTES {
        let value = match (name, json.get(name)) {
            ("type", Some(inner)) => canonical_type(inner, namespace, normalize),
            // `ascending` is the default.
            ("order", Some(Json::Text(order))) if order == "ascending" => continue,
            (_, None) => continue,
            (_, Some(value)) => value.clone(),
        };
        fields.push((name.to_owned(), value));
    }

    fields.extend(custom_attributes(json, &FIELD_ATTRIBUTES, normalize));
    Json::Object(fields)
}
