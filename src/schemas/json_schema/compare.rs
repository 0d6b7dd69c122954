//! Checks whether every value of one JSON schema is valid for another. The rules and the names of incompatibilities are
//! those of Confluent's registry: a new field is incompatible if the old schema allowed any other field, because old
//! records can have it with another meaning.
//!
//! Invariant: a recursive reference is checked once.

use super::super::json::Json;
use super::super::{SchemaCompatibilityOptions, SchemaIncompatibility};
use super::{JsonSchema, SchemaInDocument};
use kafkarium_command::decimal::Decimal;
use std::collections::HashMap;

/// The most levels of nested schemas.
const DEPTH_MAX: usize = 200;
/// The most pairs that are compared: their number can grow exponentially.
const STEPS_MAX: usize = 200_000;

/// Incompatibilities only for records with fields that no schema names: ignored with `compatibilityPolicy=LENIENT`.
const IGNORED_IF_LENIENT: [&str; 3] = [
    "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
    "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
    "ADDITIONAL_PROPERTIES_REMOVED",
];

/// A limit that a schema sets.
fn numeric_keyword<'j>(schema: &'j Json, name: &str) -> Option<&'j Decimal> {
    schema.get(name).and_then(Json::as_number)
}

/// The form of a schema.
#[derive(Debug, Clone, PartialEq)]
enum JsonSchemaShape {
    /// Every value is valid.
    Any,
    /// No value is valid.
    Never,
    /// One of several schemas has to match, exactly one if `true`.
    Sum(Vec<Json>, bool),
    /// All schemas have to match.
    Product(Vec<Json>),
    /// Values that another schema forbids.
    Not(Json),
    /// Values of a type; an empty name means any type.
    Plain(String),
}

/// The keywords that restrict values. All others describe the schema, or are extensions, such as those of Kafka Connect.
const VALIDATION_KEYWORDS: [&str; 36] = [
    "$ref",
    "type",
    "enum",
    "const",
    "allOf",
    "anyOf",
    "oneOf",
    "not",
    "if",
    "then",
    "else",
    "properties",
    "required",
    "additionalProperties",
    "patternProperties",
    "propertyNames",
    "minProperties",
    "maxProperties",
    "dependencies",
    "dependentRequired",
    "dependentSchemas",
    "items",
    "prefixItems",
    "additionalItems",
    "minItems",
    "maxItems",
    "uniqueItems",
    "contains",
    "pattern",
    "minLength",
    "maxLength",
    "minimum",
    "maximum",
    "multipleOf",
    "exclusiveMinimum",
    "exclusiveMaximum",
];

fn classify_schema(schema: &Json) -> JsonSchemaShape {
    const COMBINED: [&str; 4] = ["allOf", "anyOf", "oneOf", "not"];
    match schema {
        Json::Bool(true) => return JsonSchemaShape::Any,
        Json::Bool(false) => return JsonSchemaShape::Never,
        _ => {}
    }
    let keywords: Vec<&(String, Json)> =
        schema.fields().iter().filter(|(name, _)| VALIDATION_KEYWORDS.contains(&name.as_str())).collect();
    let without = |names: &[&str]| {
        Json::Object(keywords.iter().filter(|(name, _)| !names.contains(&name.as_str())).copied().cloned().collect())
    };
    let parts = |name: &str| schema.get(name).map_or_else(Vec::new, |parts| parts.items().to_vec());
    let combined: Vec<&str> = COMBINED.into_iter().filter(|name| schema.get(name).is_some()).collect();
    let rest = without(&COMBINED);
    match (combined.as_slice(), rest.fields().is_empty()) {
        ([], true) => JsonSchemaShape::Any,
        (["anyOf"], true) => JsonSchemaShape::Sum(parts("anyOf"), false),
        (["oneOf"], true) => JsonSchemaShape::Sum(parts("oneOf"), true),
        (["not"], true) => JsonSchemaShape::Not(schema.get("not").cloned().expect("there is one")),
        ([], false) => match schema.get("type") {
            Some(Json::List(types)) => {
                let of = |one: &Json| {
                    let Json::Object(mut fields) = without(&["type"]) else { return Json::Null };
                    fields.insert(0, ("type".to_owned(), one.clone()));
                    Json::Object(fields)
                };
                JsonSchemaShape::Sum(types.iter().map(of).collect(), false)
            }
            Some(one) => JsonSchemaShape::Plain(one.as_str().unwrap_or_default().to_owned()),
            None => JsonSchemaShape::Plain(implied_type(schema).to_owned()),
        },
        _ => {
            let mut all = parts("allOf");
            for name in combined.into_iter().filter(|name| *name != "allOf") {
                let part = schema.get(name).cloned().expect("there is one");
                all.push(Json::from_fields([(name, part)]));
            }
            all.extend((!rest.fields().is_empty()).then_some(rest));
            JsonSchemaShape::Product(all)
        }
    }
}

/// The type of values that the keywords of a schema without a type apply to.
fn implied_type(schema: &Json) -> &'static str {
    const KEYWORDS_BY_TYPE: [(&str, &[&str]); 4] = [
        (
            "object",
            &["properties", "required", "additionalProperties", "patternProperties", "minProperties", "maxProperties"],
        ),
        ("array", &["items", "prefixItems", "minItems", "maxItems", "uniqueItems", "contains"]),
        ("string", &["pattern", "minLength", "maxLength"]),
        ("number", &["minimum", "maximum", "multipleOf", "exclusiveMinimum", "exclusiveMaximum"]),
    ];
    let has_any = |names: &[&str]| names.iter().any(|name| schema.get(name).is_some());
    KEYWORDS_BY_TYPE.iter().find(|(_, names)| has_any(names)).map_or("", |(kind, _)| kind)
}

struct JsonCompatChecker<'a> {
    reader: &'a JsonSchema,
    writer: &'a JsonSchema,
    context: SchemaCompatibilityOptions<'a>,
    /// Schemas behind references, by their addresses in memory, with the first incompatibility.
    visited: HashMap<(*const Json, *const Json), Option<SchemaIncompatibility>>,
    incompatibilities: Vec<SchemaIncompatibility>,
    depth: usize,
    steps: usize,
}

impl JsonSchema {
    /// Why values of another schema may be invalid for this one. Empty: all are valid.
    pub fn incompatibilities(
        &self,
        writer: &JsonSchema,
        context: SchemaCompatibilityOptions<'_>,
    ) -> Vec<SchemaIncompatibility> {
        let (visited, incompatibilities) = (HashMap::new(), Vec::new());
        let mut checker =
            JsonCompatChecker { reader: self, writer, context, visited, incompatibilities, depth: 0, steps: 0 };
        checker.compare_resolved(writer.root(), self.root(), "#");
        checker.incompatibilities
    }
}

/// The documents of the writer's and the reader's schema.
type DocumentIndexes = (usize, usize);

impl JsonCompatChecker<'_> {
    fn add_incompatibility(&mut self, kind: &'static str, at: &str, reason: String) {
        if self.context.is_lenient && IGNORED_IF_LENIENT.contains(&kind) {
            return;
        }
        self.incompatibilities.push(SchemaIncompatibility { kind, path: at.to_owned(), reason });
    }

    /// Follows references on both sides, and compares each pair of targets once.
    fn compare_resolved(&mut self, old: SchemaInDocument<'_>, new: SchemaInDocument<'_>, at: &str) {
        let (writer, reader) = (self.writer, self.reader);
        let (Some(before), Some(after)) = (writer.resolve_reference_chain(old), reader.resolve_reference_chain(new))
        else {
            return self.add_incompatibility("TYPE_CHANGED", at, "a reference cannot be resolved".to_owned());
        };
        let documents = (before.document, after.document);
        // Only targets of references keep their address in memory, and only references can be recursive.
        let is_reference = !std::ptr::eq(before.schema, old.schema) && !std::ptr::eq(after.schema, new.schema);
        if !is_reference {
            return self.compare(before.schema, after.schema, documents, at);
        }
        let key = (std::ptr::from_ref(before.schema), std::ptr::from_ref(after.schema));
        if let Some(seen) = self.visited.get(&key) {
            self.incompatibilities.extend(seen.clone());
            return;
        }
        self.visited.insert(key, None);
        let first = self.incompatibilities.len();
        self.compare(before.schema, after.schema, documents, at);
        let first = self.incompatibilities.get(first).cloned();
        self.visited.insert(key, first);
    }

    fn compare_subschemas(&mut self, old: &Json, new: &Json, documents: DocumentIndexes, at: &str) {
        self.compare_resolved(
            SchemaInDocument { schema: old, document: documents.0 },
            SchemaInDocument { schema: new, document: documents.1 },
            at,
        );
    }

    /// Whether a pair is compatible, without a report.
    fn is_compatible(&mut self, old: &Json, new: &Json, documents: DocumentIndexes) -> bool {
        let before = self.incompatibilities.len();
        self.compare_subschemas(old, new, documents, "#");
        let fits = self.incompatibilities.len() == before;
        self.incompatibilities.truncate(before);
        fits
    }

    fn compare(&mut self, old: &Json, new: &Json, documents: DocumentIndexes, at: &str) {
        (self.depth, self.steps) = (self.depth + 1, self.steps + 1);
        if self.depth > DEPTH_MAX || self.steps > STEPS_MAX {
            self.add_incompatibility("TYPE_CHANGED", at, "the schemas are too large to compare".to_owned());
        } else {
            self.compare_by_shape(old, new, documents, at);
        }
        self.depth -= 1;
    }

    fn compare_by_shape(&mut self, old: &Json, new: &Json, documents: DocumentIndexes, at: &str) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        match (classify_schema(old), classify_schema(new)) {
            (_, JsonSchemaShape::Any) | (JsonSchemaShape::Never, _) => {}
            (JsonSchemaShape::Sum(one, _) | JsonSchemaShape::Product(one), _) if one.len() == 1 => {
                self.compare_subschemas(&one[0], new, documents, at)
            }
            (_, JsonSchemaShape::Sum(one, _) | JsonSchemaShape::Product(one)) if one.len() == 1 => {
                self.compare_subschemas(old, &one[0], documents, at)
            }
            (JsonSchemaShape::Sum(before, was_one), JsonSchemaShape::Sum(after, is_one)) => {
                if is_one && !was_one {
                    self.add_incompatibility(
                        "COMBINED_TYPE_CHANGED",
                        at,
                        format!("{reader} wants exactly one of its schemas to fit"),
                    );
                } else if after.len() < before.len() {
                    self.add_incompatibility(
                        "SUM_TYPE_NARROWED",
                        at,
                        format!("{writer} has more schemas to choose from than {reader}"),
                    );
                } else if !self.has_distinct_matches(&before, &after, |(old, new)| (old, new), documents) {
                    self.add_incompatibility(
                        "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
                        at,
                        format!("{reader} lacks a schema that {writer} allows"),
                    );
                }
            }
            (JsonSchemaShape::Product(before), JsonSchemaShape::Product(after)) => {
                if after.len() > before.len() {
                    self.add_incompatibility(
                        "PRODUCT_TYPE_EXTENDED",
                        at,
                        format!("{reader} wants more schemas to fit than {writer}"),
                    );
                } else if !self.has_distinct_matches(&after, &before, |(new, old)| (old, new), documents) {
                    self.add_incompatibility(
                        "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
                        at,
                        format!("{reader} wants what {writer} does not"),
                    );
                }
            }
            (_, JsonSchemaShape::Sum(after, _))
                if after.iter().any(|after| self.is_compatible(old, after, documents)) => {}
            (JsonSchemaShape::Product(before), _)
                if before.iter().any(|before| self.is_compatible(before, new, documents)) => {}
            (JsonSchemaShape::Not(before), JsonSchemaShape::Not(after)) => {
                // Any change of a forbidden schema is incompatible.
                if before != after {
                    self.add_incompatibility(
                        "NOT_TYPE_EXTENDED",
                        at,
                        format!("{reader} forbids something else than {writer}"),
                    );
                }
            }
            (JsonSchemaShape::Plain(before), JsonSchemaShape::Plain(after)) => {
                self.compare_typed((old, &before), (new, &after), documents, at)
            }
            _ => self.add_incompatibility(
                "TYPE_CHANGED",
                at,
                format!("{reader} has another kind of schema here than {writer}"),
            ),
        }
    }

    /// Whether each schema in `few` has its own match in `many`. `order` returns the writer's schema of a pair first.
    fn has_distinct_matches(
        &mut self,
        few: &[Json],
        many: &[Json],
        order: for<'j> fn((&'j Json, &'j Json)) -> (&'j Json, &'j Json),
        documents: DocumentIndexes,
    ) -> bool {
        let mut edges = Vec::with_capacity(few.len());
        for one in few {
            let mut fitting = Vec::new();
            for (index, other) in many.iter().enumerate() {
                let (old, new) = order((one, other));
                if self.is_compatible(old, new, documents) {
                    fitting.push(index);
                }
            }
            edges.push(fitting);
        }
        let mut taken: Vec<Option<usize>> = vec![None; many.len()];
        (0..few.len()).all(|one| find_augmenting_path(one, &edges, &mut taken, &mut vec![false; many.len()]))
    }

    fn compare_typed(
        &mut self,
        (old, before): (&Json, &str),
        (new, after): (&Json, &str),
        documents: DocumentIndexes,
        at: &str,
    ) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        let is_wider = (before, after) == ("integer", "number") || after.is_empty();
        if before != after && !is_wider {
            let narrowed = (before, after) == ("number", "integer");
            let kind = if narrowed { "TYPE_NARROWED" } else { "TYPE_CHANGED" };
            return self.add_incompatibility(kind, at, format!("{writer} has {before} here, and {reader} {after}"));
        }
        self.compare_enums(old, new, at);
        match after {
            "string" => {
                self.compare_limits(old, new, ["minLength", "maxLength"], at);
                if let Some(pattern) = new.get("pattern").filter(|pattern| old.get("pattern") != Some(pattern)) {
                    let kind = if old.get("pattern").is_some() { "PATTERN_CHANGED" } else { "PATTERN_ADDED" };
                    self.add_incompatibility(kind, at, format!("{reader} wants text to match {pattern}"));
                }
            }
            "integer" | "number" => {
                self.compare_limits(old, new, ["minimum", "maximum"], at);
                self.compare_limits(old, new, ["exclusiveMinimum", "exclusiveMaximum"], at);
                let step = |schema| numeric_keyword(schema, "multipleOf");
                let is_multiple = |old: &Decimal, new| old.is_multiple_of(new) == Some(true);
                if let Some(new) = step(new).filter(|new| !step(old).is_some_and(|old| is_multiple(old, new))) {
                    self.add_incompatibility("MULTIPLE_OF_CHANGED", at, format!("{reader} wants multiples of {new}"));
                }
            }
            "array" => self.compare_arrays(old, new, documents, at),
            "object" => self.compare_objects(old, new, documents, at),
            _ => {}
        }
    }

    /// Compares `enum` and `const`.
    fn compare_enums(&mut self, old: &Json, new: &Json, at: &str) {
        let reader = self.context.reader;
        let values = |schema: &Json| match (schema.get("const"), schema.get("enum")) {
            (Some(one), _) => Some(vec![one.clone()]),
            (None, some) => some.map(|some| some.items().to_vec()),
        };
        let Some(after) = values(new) else { return };
        let Some(before) = values(old) else {
            return self.add_incompatibility(
                "ENUM_ARRAY_NARROWED",
                at,
                format!("{reader} has only some of the values"),
            );
        };
        let missing: Vec<Json> = before.into_iter().filter(|value| !after.contains(value)).collect();
        if !missing.is_empty() {
            self.add_incompatibility("ENUM_ARRAY_NARROWED", at, format!("{reader} has no {}", Json::List(missing)));
        }
    }

    /// Compares a lower and an upper limit.
    fn compare_limits(&mut self, old: &Json, new: &Json, [min_keyword, max_keyword]: [&'static str; 2], at: &str) {
        let reader = self.context.reader;
        let is_higher = numeric_keyword(new, min_keyword)
            .filter(|new| numeric_keyword(old, min_keyword).is_none_or(|old| new.compare(old).is_gt()));
        let is_lower = numeric_keyword(new, max_keyword)
            .filter(|new| numeric_keyword(old, max_keyword).is_none_or(|old| new.compare(old).is_lt()));
        for (name, limit) in [(min_keyword, is_higher), (max_keyword, is_lower)] {
            if let Some(limit) = limit {
                self.add_incompatibility(
                    "LIMIT_NARROWED",
                    at,
                    format!("{reader} has {name} {limit}, which lets in less"),
                );
            }
        }
    }

    fn compare_arrays(&mut self, old: &Json, new: &Json, documents: DocumentIndexes, at: &str) {
        let reader = self.context.reader;
        self.compare_limits(old, new, ["minItems", "maxItems"], at);
        let is_unique = |schema: &Json| schema.get("uniqueItems") == Some(&Json::Bool(true));
        if is_unique(new) && !is_unique(old) {
            self.add_incompatibility("UNIQUE_ITEMS_ADDED", at, format!("{reader} wants each item once"));
        }
        const ANY: Json = Json::Bool(true);
        let parts = |schema: &Json| match schema.get("items") {
            Some(Json::List(first)) => (first.clone(), schema.get("additionalItems").cloned().unwrap_or(ANY)),
            rest => (
                schema.get("prefixItems").map_or_else(Vec::new, |first| first.items().to_vec()),
                rest.cloned().unwrap_or(ANY),
            ),
        };
        let ((before, old_rest), (after, new_rest)) = (parts(old), parts(new));
        for index in 0..before.len().max(after.len()) {
            let (old, new) = (before.get(index).unwrap_or(&old_rest), after.get(index).unwrap_or(&new_rest));
            self.compare_subschemas(old, new, documents, &format!("{at}/items/{index}"));
        }
        self.compare_subschemas(&old_rest, &new_rest, documents, &format!("{at}/items"));
    }

    fn compare_objects(&mut self, old: &Json, new: &Json, documents: DocumentIndexes, at: &str) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        self.compare_limits(old, new, ["minProperties", "maxProperties"], at);
        let fields = |schema: &Json| schema.get("properties").map_or_else(Vec::new, |fields| fields.fields().to_vec());
        let is_required = |schema: &Json, name: &str| {
            schema.get("required").is_some_and(|names| names.items().iter().any(|other| other.as_str() == Some(name)))
        };
        for (name, after) in &fields(new) {
            let at = format!("{at}/properties/{name}");
            let is_newly_required = is_required(new, name) && !is_required(old, name) && after.get("default").is_none();
            let before = old.get("properties").and_then(|fields| fields.get(name));
            if let Some(before) = before {
                if is_newly_required {
                    self.add_incompatibility(
                        "REQUIRED_ATTRIBUTE_ADDED",
                        &at,
                        format!("{reader} requires the field {name}, which {writer} may leave out"),
                    );
                }
                self.compare_subschemas(before, after, documents, &at);
                continue;
            }
            match undeclared_property_rule(old, name) {
                AdditionalProperties::Any if classify_schema(after) == JsonSchemaShape::Any => {}
                AdditionalProperties::Any => {
                    let reason =
                        format!("{writer} may have a field {name} of any kind, because it lets in others than its own");
                    self.add_incompatibility("PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", &at, reason);
                }
                AdditionalProperties::Some(before) => self.compare_subschemas(&before, after, documents, &at),
                AdditionalProperties::None => {}
            }
            if is_newly_required {
                self.add_incompatibility(
                    "REQUIRED_PROPERTY_ADDED",
                    &at,
                    format!("{reader} requires the field {name}, which {writer} lacks"),
                );
            }
        }
        for (name, before) in
            fields(old).iter().filter(|(name, _)| new.get("properties").is_none_or(|after| after.get(name).is_none()))
        {
            let at = format!("{at}/properties/{name}");
            match undeclared_property_rule(new, name) {
                AdditionalProperties::Any => {}
                AdditionalProperties::Some(after) => self.compare_subschemas(before, &after, documents, &at),
                AdditionalProperties::None if classify_schema(before) == JsonSchemaShape::Never => {}
                AdditionalProperties::None => {
                    let reason = format!("{writer} has the field {name}, and {reader} lets in no others than its own");
                    self.add_incompatibility("PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", &at, reason);
                }
            }
        }
        let others = |schema: &Json| schema.get("additionalProperties").cloned().unwrap_or(Json::Bool(true));
        let (before, after) = (others(old), others(new));
        if classify_schema(&after) == JsonSchemaShape::Never && classify_schema(&before) != JsonSchemaShape::Never {
            let reason = format!("{writer} lets in other fields than its own, and {reader} does not");
            self.add_incompatibility("ADDITIONAL_PROPERTIES_REMOVED", at, reason);
        } else {
            self.compare_subschemas(&before, &after, documents, &format!("{at}/additionalProperties"));
        }
    }
}

/// The schema of fields that an object's schema does not name.
enum AdditionalProperties {
    Any,
    Some(Json),
    None,
}

fn undeclared_property_rule(schema: &Json, name: &str) -> AdditionalProperties {
    let patterns = schema.get("patternProperties").map_or(&[][..], Json::fields);
    let matching =
        patterns.iter().find(|(pattern, _)| regex_lite::Regex::new(pattern).is_ok_and(|regex| regex.is_match(name)));
    match (matching, schema.get("additionalProperties")) {
        (Some((_, wanted)), _) => AdditionalProperties::Some(wanted.clone()),
        (None, Some(Json::Bool(false))) => AdditionalProperties::None,
        (None, None | Some(Json::Bool(true))) => AdditionalProperties::Any,
        (None, Some(wanted)) => AdditionalProperties::Some(wanted.clone()),
    }
}

/// Finds a match for one schema, and another match for the one that it replaces (Kuhn's algorithm).
fn find_augmenting_path(one: usize, edges: &[Vec<usize>], taken: &mut [Option<usize>], tried: &mut [bool]) -> bool {
    for &other in &edges[one] {
        if std::mem::replace(&mut tried[other], true) {
            continue;
        }
        if taken[other].is_none_or(|holder| find_augmenting_path(holder, edges, taken, tried)) {
            taken[other] = Some(one);
            return true;
        }
    }
    false
}
