//! Splits a subschema into the parts that Confluent's registry compares: combinations, negations
//! and plain schemas.

use super::super::graph::{ANY, NodeId, SchemaGraph, Subschema};
use std::hash::{DefaultHasher, Hash, Hasher};

/// Which keywords of a subschema count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Part {
    Whole,
    /// Those that combine no schemas.
    Plain,
    /// The same, for the type with this index in `type`.
    OfType(u8),
    AnyOf,
    OneOf,
    Not,
    Conditional,
}

/// A part of a subschema.
#[derive(Debug, Clone, Copy)]
pub(super) struct SchemaView<'a> {
    graph: &'a SchemaGraph,
    pub node: &'a Subschema,
    part: Part,
}

/// The form of a schema.
#[derive(Debug)]
pub(super) enum Shape<'a> {
    /// Every value is valid.
    Any,
    /// No value is valid.
    Never,
    /// The values of another schema: a reference, or a combination of one schema.
    Alias(SchemaView<'a>),
    /// One of several schemas has to match, exactly one if `true`.
    Sum(Vec<SchemaView<'a>>, bool),
    /// All schemas have to match.
    Product(Vec<SchemaView<'a>>),
    /// Values that another schema forbids.
    Not(SchemaView<'a>),
    /// `if`, `then` and `else`
    Conditional,
    /// Values of a type; an empty name means any type.
    Plain(&'static str),
}

impl<'a> SchemaView<'a> {
    pub(crate) fn new(graph: &'a SchemaGraph, id: NodeId) -> SchemaView<'a> {
        SchemaView { graph, node: &graph.nodes[id], part: Part::Whole }
    }

    /// Another subschema of its graph.
    pub(crate) fn at(self, id: NodeId) -> SchemaView<'a> {
        SchemaView::new(self.graph, id)
    }

    /// The subschema of the first of these keywords that it has. Without one, any value is valid.
    pub(crate) fn child_or_any(self, keywords: &[&str]) -> SchemaView<'a> {
        self.at(keywords.iter().find_map(|keyword| self.node.child(keyword)).unwrap_or(ANY))
    }

    pub(crate) fn named_child(self, keyword: &str, name: &str) -> Option<SchemaView<'a>> {
        self.node.named_children(keyword)?.get(name).map(|id| self.at(*id))
    }

    pub(crate) fn children(
        self,
        keyword: &str,
    ) -> impl Iterator<Item = (&'a str, SchemaView<'a>)> + use<'a> {
        self.node.children(keyword).map(move |(name, id)| (name, self.at(id)))
    }

    /// A key that is equal only for views of the same part of the same subschema.
    pub(crate) fn identity(self) -> (*const Subschema, Part) {
        (self.node, self.part)
    }

    pub(crate) fn is_any(self) -> bool {
        matches!(self.shape(), Shape::Any)
    }

    /// How this part combines other schemas. A whole subschema is the product of its references,
    /// its `allOf` and its own parts.
    pub(crate) fn shape(self) -> Shape<'a> {
        let node = self.node;
        let part = |part: Part| SchemaView { part, ..self };
        let list =
            |keyword: &str| self.children(keyword).map(|(_, child)| child).collect::<Vec<_>>();

        let shape = match self.part {
            _ if node.is_never => Shape::Never,
            Part::Whole => {
                let has = |keyword: &str| node.child(keyword).is_some();
                let is_plain = !node.types.is_empty()
                    || node.values.is_some()
                    || !implied_type(node).is_empty();
                let own = [
                    (Part::AnyOf, has("anyOf")),
                    (Part::OneOf, has("oneOf")),
                    (Part::Not, has("not")),
                    (Part::Conditional, has("if") && (has("then") || has("else"))),
                    (Part::Plain, is_plain),
                ];
                let own =
                    own.into_iter().filter(|(_, is_there)| *is_there).map(|(own, _)| part(own));
                Shape::Product([list("$ref"), list("allOf"), own.collect()].concat())
            }
            Part::Plain => match node.types.as_slice() {
                [] => Shape::Plain(implied_type(node)),
                [only] => Shape::Plain(only),
                types => Shape::Sum(
                    (0..).zip(types).map(|(index, _)| part(Part::OfType(index))).collect(),
                    false,
                ),
            },
            Part::OfType(index) => Shape::Plain(node.types[usize::from(index)]),
            Part::AnyOf => Shape::Sum(list("anyOf"), false),
            Part::OneOf => Shape::Sum(list("oneOf"), true),
            Part::Not => Shape::Not(self.child_or_any(&["not"])),
            Part::Conditional => Shape::Conditional,
        };

        match shape {
            Shape::Product(parts) if parts.is_empty() => Shape::Any,
            Shape::Product(parts) | Shape::Sum(parts, _) if parts.len() == 1 => {
                Shape::Alias(parts[0])
            }
            shape => shape,
        }
    }

    /// A hash that two versions of an alternative probably share: of its types, its values, and the
    /// names and values of its fields. It adds its work to `steps`.
    pub(crate) fn signature(self, steps: &mut usize) -> u64 {
        let target = self.children("$ref").next().map_or(self, |(_, target)| target);
        let mut hasher = DefaultHasher::new();
        self.part.hash(&mut hasher);
        for (name, SchemaView { node, .. }) in
            [("", target)].into_iter().chain(target.children("properties"))
        {
            let first_value = node.values.as_ref().and_then(|values| values.keys().next());
            *steps += 1 + (name.len() + first_value.map_or(0, String::len)) / 16;
            (name, &node.types, first_value).hash(&mut hasher);
        }
        hasher.finish()
    }
}

/// The type of values that the keywords of a schema without a type apply to.
fn implied_type(node: &Subschema) -> &'static str {
    const OBJECT: [&str; 9] = [
        "properties",
        "additionalProperties",
        "patternProperties",
        "unevaluatedProperties",
        "propertyNames",
        "dependencies",
        "dependentSchemas",
        "minProperties",
        "maxProperties",
    ];
    const ARRAY: [&str; 7] = [
        "items",
        "prefixItems",
        "additionalItems",
        "unevaluatedItems",
        "contains",
        "minItems",
        "maxItems",
    ];

    let has_any = |keywords: &[&str]| {
        keywords.iter().any(|it| node.limit(it).is_some() || node.named_children(it).is_some())
    };

    if node.children.is_empty() && node.size_bytes == 0 && !node.has_unique_items {
        ""
    } else if has_any(&OBJECT) || !node.required.is_empty() || !node.dependent_required.is_empty() {
        "object"
    } else if has_any(&ARRAY) || node.has_unique_items {
        "array"
    } else if has_any(&["minLength", "maxLength"]) || node.pattern.is_some() {
        "string"
    } else if node.limits.is_empty() {
        ""
    } else {
        "number"
    }
}
