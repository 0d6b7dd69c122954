//! The [`ValueTypes`] of a JSON schema and of its properties.
//!
//! Invariant: one question visits at most [`VISITS_MAX`] subschemas. Those beyond allow every type.

use super::JsonSchema;
use super::graph::{NUMBER_LIMITS, NodeId, ROOT, Subschema};
use super::limits::{BACKTRACKING, REFERENCE_DEPTH};
use crate::{FieldTypes, ValueTypes};

/// The most subschemas that one question visits: references can be cyclic, and alternatives can
/// double at each level.
const VISITS_MAX: usize = 10_000;

/// Keywords that apply to one type. A schema without `type` is meant for the types of its keywords.
const KEYWORDS_BY_TYPE: [(ValueTypes, &[&str]); 4] = [
    (ValueTypes::TEXT, &["pattern", "minLength", "maxLength"]),
    (ValueTypes::NUMBER, &NUMBER_LIMITS),
    (ValueTypes::LIST, &["items", "prefixItems", "minItems", "maxItems", "contains"]),
    (ValueTypes::OBJECT, &["properties", "required", "additionalProperties", "patternProperties"]),
];

impl JsonSchema {
    pub(crate) fn value_types(&self) -> ValueTypes {
        self.search_types().map_or(ValueTypes::ANY, |mut search| search.value_types(ROOT, 0))
    }

    pub(crate) fn field_types(&self, name: &str) -> Option<FieldTypes> {
        self.search_types()?.field_types(ROOT, name, 0)
    }

    fn search_types(&self) -> Option<TypeSearch<'_>> {
        Some(TypeSearch {
            nodes: &self.graph.as_ref().ok()?.nodes,
            visits: 0,
            pattern_steps_left: BACKTRACKING.max,
        })
    }
}

struct TypeSearch<'a> {
    nodes: &'a [Subschema],
    visits: usize,
    pattern_steps_left: usize,
}

/// The subschemas of some keywords.
fn subschemas<'a>(node: &'a Subschema, keywords: &'a [&str]) -> impl Iterator<Item = NodeId> + 'a {
    keywords.iter().flat_map(|keyword| node.children(keyword)).map(|(_, id)| id)
}

impl<'a> TypeSearch<'a> {
    /// The subschema, unless a limit is reached.
    fn visit(&mut self, id: NodeId, depth: usize) -> Option<&'a Subschema> {
        self.visits += 1;
        (self.visits <= VISITS_MAX && depth <= REFERENCE_DEPTH.max).then(|| &self.nodes[id])
    }

    fn value_types(&mut self, id: NodeId, depth: usize) -> ValueTypes {
        let Some(node) = self.visit(id, depth) else { return ValueTypes::ANY };
        let mut types = own_types(node);
        for part in subschemas(node, &["$ref", "allOf"]) {
            types = types & self.value_types(part, depth + 1);
        }

        for keyword in [["anyOf"], ["oneOf"]] {
            let alternatives =
                subschemas(node, &keyword).map(|part| self.value_types(part, depth + 1));
            types =
                types & alternatives.reduce(|one, other| one | other).unwrap_or(ValueTypes::ANY);
        }
        types
    }

    /// The types that a subschema and those that it combines allow for a field. `None` if none of
    /// them has a rule for it.
    fn field_types(&mut self, id: NodeId, name: &str, depth: usize) -> Option<FieldTypes> {
        let node = self.visit(id, depth)?;
        let mut rules: Vec<FieldTypes> =
            self.own_field_types(node, name, depth).into_iter().collect();
        rules.extend(
            subschemas(node, &["$ref", "allOf"])
                .filter_map(|part| self.field_types(part, name, depth + 1)),
        );

        let mut in_one_of = |keywords: &[&str]| {
            subschemas(node, keywords)
                .filter_map(|part| self.field_types(part, name, depth + 1))
                .reduce(FieldTypes::or)
        };
        rules.extend(in_one_of(&["anyOf"]).into_iter().chain(in_one_of(&["oneOf"])));

        let both = |one: FieldTypes, other: FieldTypes| FieldTypes {
            types: one.types & other.types,
            ..one.or(other)
        };
        // A condition applies only to some values, so it does not narrow other rules.
        rules.into_iter().reduce(both).or_else(|| in_one_of(&["then", "else", "dependentSchemas"]))
    }

    fn own_field_types(
        &mut self,
        node: &Subschema,
        name: &str,
        depth: usize,
    ) -> Option<FieldTypes> {
        let named =
            node.named_children("properties").and_then(|properties| properties.get(name)).copied();
        let by_pattern = || {
            let mut rules = node.name_patterns.iter().zip(node.children("patternProperties"));
            let found = rules.find(|(pattern, _)| {
                matches!(pattern.is_match(name, &mut self.pattern_steps_left), Ok(true))
            });
            found.map(|(_, (_, rule))| rule)
        };

        let rule = named.or_else(by_pattern).or_else(|| node.child("additionalProperties"))?;
        Some(FieldTypes { types: self.value_types(rule, depth + 1), is_named: named.is_some() })
    }
}

/// The types of a subschema without those of its children.
fn own_types(node: &Subschema) -> ValueTypes {
    if node.is_never {
        return ValueTypes::NONE;
    }

    let has = |keyword: &&str| match *keyword {
        "pattern" => node.pattern.is_some(),
        "required" => !node.required.is_empty(),
        _ => node.limit(keyword).is_some() || node.child(keyword).is_some(),
    };
    let by_name = |name: &&str| match *name {
        "null" => ValueTypes::NULL,
        "boolean" => ValueTypes::BOOLEAN,
        "integer" => ValueTypes::INTEGER,
        "number" => ValueTypes::NUMBER,
        "string" if ["pattern", "minLength"].iter().any(has) => ValueTypes::FORMATTED_TEXT,
        "string" => ValueTypes::TEXT,
        "array" => ValueTypes::LIST,
        _ => ValueTypes::OBJECT,
    };

    let union = |one, other| one | other;
    let implied = KEYWORDS_BY_TYPE.into_iter().filter(|(_, keywords)| keywords.iter().any(has));
    let implied = implied.map(|(types, _)| types | ValueTypes::NULL);
    let declared = node.types.iter().map(by_name).reduce(union).or_else(|| implied.reduce(union));
    let listed =
        node.values.as_ref().and_then(|values| values.values().map(ValueTypes::of).reduce(union));
    declared.unwrap_or(ValueTypes::ANY) & listed.unwrap_or(ValueTypes::ANY)
}
