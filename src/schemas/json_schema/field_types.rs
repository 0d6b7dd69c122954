//! The [`ValueTypes`] of a JSON schema and of its properties.
//!
//! Invariant: one question visits at most [`VISITS_MAX`] schemas. Those beyond allow every type.

use super::{JsonSchema, SchemaInDocument};
use crate::{FieldTypes, Json, ValueTypes};

/// The most schemas that one question visits: references can be cyclic, and alternatives can double at each level.
const VISITS_MAX: usize = 10_000;
/// The most levels of references and alternatives.
const DEPTH_MAX: usize = 50;

/// Keywords that apply to one type. A schema without `type` is meant for the types of its keywords.
const KEYWORDS_BY_TYPE: [(ValueTypes, &[&str]); 4] = [
    (ValueTypes::TEXT, &["pattern", "minLength", "maxLength"]),
    (ValueTypes::NUMBER, &["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"]),
    (ValueTypes::LIST, &["items", "prefixItems", "minItems", "maxItems", "contains"]),
    (ValueTypes::OBJECT, &["properties", "required", "additionalProperties", "patternProperties"]),
];

impl JsonSchema {
    pub(crate) fn value_types(&self) -> ValueTypes {
        TypeSearch { schema: self, visits: 0 }.value_types(self.root(), 0)
    }

    pub(crate) fn field_types(&self, name: &str) -> Option<FieldTypes> {
        TypeSearch { schema: self, visits: 0 }.field_types(self.root(), name, 0)
    }
}

struct TypeSearch<'a> {
    schema: &'a JsonSchema,
    visits: usize,
}

/// The schemas in a keyword with a list of them.
fn subschemas<'a>(at: SchemaInDocument<'a>, keyword: &str) -> Vec<SchemaInDocument<'a>> {
    at.schema.get(keyword).map_or(&[][..], Json::items).iter().map(|part| at.subschema(part)).collect()
}

impl<'a> TypeSearch<'a> {
    fn may_visit(&mut self, depth: usize) -> bool {
        self.visits += 1;
        self.visits <= VISITS_MAX && depth <= DEPTH_MAX
    }

    /// The other schemas that a value has to fit too.
    fn conjuncts(&self, at: SchemaInDocument<'a>) -> Vec<SchemaInDocument<'a>> {
        let mut all = subschemas(at, "allOf");
        all.extend(at.schema.get_str("$ref").and_then(|target| self.schema.resolve_reference(target, at.document)));
        all
    }

    fn value_types(&mut self, at: SchemaInDocument<'a>, depth: usize) -> ValueTypes {
        if !self.may_visit(depth) {
            return ValueTypes::ANY;
        }
        let mut types = own_types(at.schema);
        for part in self.conjuncts(at) {
            types = types & self.value_types(part, depth + 1);
        }
        for keyword in ["anyOf", "oneOf"] {
            let alternatives = subschemas(at, keyword).into_iter().map(|part| self.value_types(part, depth + 1));
            types = types & alternatives.reduce(|one, other| one | other).unwrap_or(ValueTypes::ANY);
        }
        types
    }

    fn field_types(&mut self, at: SchemaInDocument<'a>, name: &str, depth: usize) -> Option<FieldTypes> {
        if !self.may_visit(depth) {
            return None;
        }
        let mut rules: Vec<FieldTypes> = self.own_field_types(at, name, depth).into_iter().collect();
        for part in self.conjuncts(at) {
            rules.extend(self.field_types(part, name, depth + 1));
        }
        let mut in_one_of = |parts: Vec<SchemaInDocument<'a>>| {
            parts.into_iter().filter_map(|part| self.field_types(part, name, depth + 1)).reduce(FieldTypes::or)
        };
        rules.extend(["anyOf", "oneOf"].into_iter().filter_map(|keyword| in_one_of(subschemas(at, keyword))));
        let both = |one: FieldTypes, other: FieldTypes| FieldTypes { types: one.types & other.types, ..one.or(other) };
        // A condition applies only to some values, so it does not narrow other rules.
        let conditional = ["then", "else"].into_iter().filter_map(|keyword| at.schema.get(keyword));
        rules.into_iter().reduce(both).or_else(|| in_one_of(conditional.map(|part| at.subschema(part)).collect()))
    }

    fn own_field_types(&mut self, at: SchemaInDocument<'a>, name: &str, depth: usize) -> Option<FieldTypes> {
        let named = at.schema.get("properties").and_then(|properties| properties.get(name));
        let by_pattern = || {
            let patterns = at.schema.get("patternProperties")?.fields();
            patterns.iter().find(|(pattern, _)| self.schema.matches_pattern(pattern, name)).map(|(_, rule)| rule)
        };
        let rule = named.or_else(by_pattern).or_else(|| at.schema.get("additionalProperties"))?;
        Some(FieldTypes { types: self.value_types(at.subschema(rule), depth + 1), is_named: named.is_some() })
    }
}

impl JsonSchema {
    fn matches_pattern(&self, pattern: &str, name: &str) -> bool {
        self.patterns.get(pattern).is_some_and(|regex| regex.is_match(name))
    }
}

/// The types of a schema without those of its subschemas.
fn own_types(schema: &Json) -> ValueTypes {
    let has = |keywords: &[&str]| keywords.iter().any(|keyword| schema.get(keyword).is_some());
    let by_name = |name: &Json| match name.as_str() {
        Some("null") => ValueTypes::NULL,
        Some("boolean") => ValueTypes::BOOLEAN,
        Some("integer") => ValueTypes::INTEGER,
        Some("number") => ValueTypes::NUMBER,
        Some("string") if has(&["pattern", "minLength", "format"]) => ValueTypes::FORMATTED_TEXT,
        Some("string") => ValueTypes::TEXT,
        Some("array") => ValueTypes::LIST,
        Some("object") => ValueTypes::OBJECT,
        _ => ValueTypes::ANY,
    };
    let union = |one, other| one | other;
    let declared = match schema.get("type") {
        _ if *schema == Json::Bool(false) => return ValueTypes::NONE,
        Some(Json::List(names)) => names.iter().map(by_name).reduce(union),
        Some(name) => Some(by_name(name)),
        None => {
            let implied = KEYWORDS_BY_TYPE.into_iter().filter(|(_, keywords)| has(keywords));
            implied.map(|(types, _)| types | ValueTypes::NULL).reduce(union)
        }
    };
    let values = schema.get("const").map(std::slice::from_ref).or_else(|| schema.get("enum").map(Json::items));
    let listed = values.and_then(|values| values.iter().map(ValueTypes::of).reduce(union));
    declared.unwrap_or(ValueTypes::ANY) & listed.unwrap_or(ValueTypes::ANY)
}
