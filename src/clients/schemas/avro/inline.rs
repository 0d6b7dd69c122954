//! A schema that contains its references, each at its first use. Java's serializers send this form
//! to look up the id, and Avro's plugin for Maven makes it from the files of a folder.

use super::super::json::Json;
use super::{AvroSchema, full_name, namespace_of, primitive_type};
use std::collections::{BTreeMap, BTreeSet};

/// Below this many types, names stay: each takes a level of JSON, so no schema that a client sends
/// is equal to the result.
const DEPTH_MAX: usize = 128;

#[derive(Default)]
struct ReferencedAvroTypes<'a> {
    /// Types that other schemas declare, by their full names.
    declarations: BTreeMap<String, &'a Json>,
    /// The names that are declared so far.
    declared: BTreeSet<String>,
    /// The names that are used and have no declaration: each with the enclosing namespace, and as
    /// it is written.
    undefined: Vec<[String; 2]>,
    /// The types around the current one.
    depth: usize,
}

impl AvroSchema {
    /// The canonical text of a parsed schema, with its references included.
    pub(crate) fn inline_references(schema: &Json, others: &[&Json], normalize: bool) -> String {
        let mut declared = ReferencedAvroTypes::default();
        others.iter().for_each(|other| declared.collect_declarations(other, ""));
        AvroSchema::canonical_text(&declared.inline(schema, ""), normalize)
    }

    /// The types that a document declares, by their full names.
    pub(crate) fn declarations(document: &Json) -> BTreeMap<String, &Json> {
        let mut types = ReferencedAvroTypes::default();
        types.collect_declarations(document, "");
        types.declarations
    }

    /// A schema with each of these declarations at its first use, and the names that stay
    /// undefined: each with the enclosing namespace, and as it is written.
    pub(crate) fn include_types(
        schema: &Json,
        declarations: BTreeMap<String, &Json>,
    ) -> (Json, Vec<[String; 2]>) {
        let mut types = ReferencedAvroTypes { declarations, ..ReferencedAvroTypes::default() };
        (types.inline(schema, ""), types.undefined)
    }
}

/// The full name of a type that is declared here.
fn declared_name(json: &Json, enclosing: &str) -> Option<String> {
    let is_declared = matches!(json.get_str("type"), Some("record" | "error" | "enum" | "fixed"));
    is_declared.then(|| {
        full_name(json.get_str("name").unwrap_or_default(), json.get_str("namespace"), enclosing)
    })
}

/// The fields of a type that contain types.
fn may_contain_types(name: &str) -> bool {
    matches!(name, "type" | "fields" | "items" | "values")
}

impl<'a> ReferencedAvroTypes<'a> {
    fn collect_declarations(&mut self, json: &'a Json, enclosing: &str) {
        let name = declared_name(json, enclosing);
        if let Some(name) = &name {
            self.declarations.insert(name.clone(), json);
        }

        let namespace = name.as_deref().map_or(enclosing, namespace_of).to_owned();
        json.items().iter().for_each(|inner| self.collect_declarations(inner, &namespace));
        let places = json.fields().iter().filter(|(name, _)| may_contain_types(name));
        places.for_each(|(_, inner)| self.collect_declarations(inner, &namespace));
    }

    /// The same type, with each name replaced by its declaration at its first use.
    fn inline(&mut self, json: &Json, enclosing: &str) -> Json {
        if self.depth > DEPTH_MAX {
            return json.clone();
        }

        self.depth += 1;
        let inlined = match json {
            Json::Text(name) if primitive_type(name).is_none() => self.inline_name(name, enclosing),
            Json::List(branches) => {
                Json::List(branches.iter().map(|branch| self.inline(branch, enclosing)).collect())
            }
            Json::Object(fields) => match declared_name(json, enclosing) {
                // Two files can contain the same type.
                Some(name) if self.declared.contains(&name) => name.into(),
                Some(name) => {
                    self.declarations.remove(&name);
                    self.inline_declaration(json, &name, enclosing)
                }
                None => Json::Object(self.inline_attributes(fields, enclosing)),
            },
            other => other.clone(),
        };
        self.depth -= 1;
        inlined
    }

    /// The declaration of a name at its first use. Later uses keep the name.
    fn inline_name(&mut self, name: &str, enclosing: &str) -> Json {
        let candidates = [full_name(name, None, enclosing), name.to_owned()];
        for candidate in &candidates {
            if self.declared.contains(candidate) {
                return Json::from(name);
            }
            if let Some(declaration) = self.declarations.remove(candidate) {
                return self.inline_declaration(declaration, candidate, enclosing);
            }
        }

        self.undefined.push(candidates);
        Json::from(name)
    }

    /// A declaration with its full name instead of a `namespace`, and with its own types inlined.
    /// `enclosing` is the namespace around its new place.
    fn inline_declaration(&mut self, json: &Json, qualified: &str, enclosing: &str) -> Json {
        self.declared.insert(qualified.to_owned());

        let fields: Vec<(String, Json)> =
            json.fields().iter().filter(|(name, _)| name != "namespace").cloned().collect();
        let namespace = namespace_of(qualified);
        let mut fields = self.inline_attributes(&fields, namespace);

        if let Some((_, value)) = fields.iter_mut().find(|(name, _)| name == "name") {
            *value = qualified.into();
        }

        // A name without a dot would take the enclosing namespace.
        if namespace.is_empty() && !enclosing.is_empty() {
            fields.push(("namespace".to_owned(), Json::from("")));
        }
        Json::Object(fields)
    }

    /// The attributes of a type or a field, with the types in them inlined.
    fn inline_attributes(
        &mut self,
        fields: &[(String, Json)],
        namespace: &str,
    ) -> Vec<(String, Json)> {
        let part = |(name, value): &(String, Json)| {
            let value = match (name.as_str(), value) {
                // The kind of a type, not the name of one.
                ("type", Json::Text(kind))
                    if matches!(
                        kind.as_str(),
                        "record" | "error" | "enum" | "fixed" | "array" | "map"
                    ) =>
                {
                    value.clone()
                }
                ("fields", Json::List(each)) => Json::List(
                    each.iter()
                        .map(|one| Json::Object(self.inline_attributes(one.fields(), namespace)))
                        .collect(),
                ),
                (name, value) if may_contain_types(name) => self.inline(value, namespace),
                (_, value) => value.clone(),
            };
            (name.clone(), value)
        };

        fields.iter().map(part).collect()
    }
}
