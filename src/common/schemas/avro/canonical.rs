//! The canonical text of a schema, which identifies it: that of Java's `Schema.toString`. White space, the order of
//! known fields and the notation of names do not matter; documentation, aliases and custom properties do.

use super::super::json::Json;
use super::{Avro, full_name, primitive, space_of};
use crate::sorted::Sorting;

/// The fields of a type that the specification defines, in their canonical order.
const OF_TYPES: [&str; 11] =
    ["type", "name", "namespace", "doc", "fields", "symbols", "size", "items", "values", "aliases", "default"];
/// The same for a record's field. A type has its aliases after unknown fields, a field before them.
const OF_FIELDS: [&str; 6] = ["name", "type", "doc", "default", "order", "aliases"];

impl Avro {
    /// The canonical text of a parsed schema. With `sorts` the order of its unknown fields does not count either (`normalize`).
    pub fn canonical(schema: &Json, sorts: bool) -> String {
        kind(schema, "", sorts).to_string()
    }
}

fn text(text: &str) -> Json {
    Json::Text(text.to_owned())
}

/// Fields that the specification does not define.
fn others<'a>(json: &'a Json, known: &'a [&str], sorts: bool) -> Vec<(String, Json)> {
    let is_other = |(name, _): &&(String, Json)| !known.contains(&name.as_str());
    let mut others: Vec<(String, Json)> = json.fields().iter().filter(is_other).cloned().collect();
    if sorts {
        others.iter_mut().for_each(|(_, value)| *value = value.sorted());
        others.order_by(|(one, _), (other, _)| one.cmp(other));
    }
    others
}

/// The shortest name that is clear in a namespace.
fn name(name: &str, around: &str) -> Json {
    if primitive(name).is_some() {
        return text(name);
    }
    let whole = full_name(name, None, around);
    let is_inside = !around.is_empty() && space_of(&whole) == around;
    text(if is_inside { whole.rsplit('.').next().unwrap_or(&whole) } else { &whole })
}

fn kind(json: &Json, around: &str, sorts: bool) -> Json {
    match json {
        Json::Text(named) => name(named, around),
        Json::List(branches) => Json::List(branches.iter().map(|branch| kind(branch, around, sorts)).collect()),
        Json::Object(_) => match json.get("type") {
            Some(Json::Text(what)) => match what.as_str() {
                "record" | "error" | "enum" | "fixed" => named(what, json, around, sorts),
                "array" => around_part(json, "items", around, sorts),
                "map" => around_part(json, "values", around, sorts),
                _ => {
                    let others = others(json, &OF_TYPES, sorts);
                    let mut fields = vec![("type".to_owned(), name(what, around))];
                    if others.is_empty() || primitive(what).is_none() {
                        return fields.remove(0).1;
                    }
                    fields.extend(others);
                    Json::Object(fields)
                }
            },
            Some(nested) => kind(nested, around, sorts),
            None => json.clone(),
        },
        other => other.clone(),
    }
}

fn around_part(json: &Json, part: &str, around: &str, sorts: bool) -> Json {
    let inner = json.get(part).map_or(Json::Null, |inner| kind(inner, around, sorts));
    let mut fields = vec![("type".to_owned(), json.get("type").cloned().unwrap_or(Json::Null))];
    fields.push((part.to_owned(), inner));
    fields.extend(others(json, &OF_TYPES, sorts));
    Json::Object(fields)
}

fn named(what: &str, json: &Json, around: &str, sorts: bool) -> Json {
    let whole = full_name(json.text_of("name").unwrap_or_default(), json.text_of("namespace"), around);
    let space = space_of(&whole);
    let mut fields = vec![("type".to_owned(), text(what))];
    let mut put = |name: &str, value: Json| fields.push((name.to_owned(), value));
    put("name", text(whole.rsplit('.').next().unwrap_or(&whole)));
    if space != around {
        put("namespace", text(space));
    }
    let mut copy = |name: &str| json.get(name).cloned().into_iter().for_each(|value| put(name, value));
    copy("doc");
    match what {
        "enum" => ["symbols", "default"].into_iter().for_each(copy),
        "fixed" => copy("size"),
        _ => {
            let each = json.get("fields").map_or(&[][..], Json::items);
            put("fields", Json::List(each.iter().map(|one| field(one, space, sorts)).collect()));
        }
    }
    fields.extend(others(json, &OF_TYPES, sorts));
    fields.extend(json.get("aliases").map(|aliases| ("aliases".to_owned(), aliases.clone())));
    Json::Object(fields)
}

fn field(json: &Json, space: &str, sorts: bool) -> Json {
    let mut fields = Vec::new();
    for name in OF_FIELDS {
        let value = match (name, json.get(name)) {
            ("type", Some(inner)) => kind(inner, space, sorts),
            // `ascending` is the default.
            ("order", Some(Json::Text(order))) if order == "ascending" => continue,
            (_, None) => continue,
            (_, Some(value)) => value.clone(),
        };
        fields.push((name.to_owned(), value));
    }
    fields.extend(others(json, &OF_FIELDS, sorts));
    Json::Object(fields)
}
