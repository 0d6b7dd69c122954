//! Writes the subschemas of a graph as documents of draft 2020-12, for the crate `jsonschema` to
//! compile.
//!
//! No document has a `$ref`: the crate's analysis of references takes time and memory that grow
//! with the square of a schema, and its recursion has no limit. A custom keyword calls the document
//! of a shared subschema instead.

use super::super::graph::{IN_PLACE, NUMBER_LIMITS, NodeId, ROOT, SchemaGraph, Subschema};
use super::assertions::AssertionKind;
use super::call::CALL_KEYWORD;
use indexmap::IndexSet;
use serde_json::{Map, Value, json};

/// The compiler stores the path of each subschema. One with a longer path gets its own document.
const PATH_BYTES_MAX: usize = 256;

/// Yields the document of the root, and of each subschema that a document calls.
pub(super) struct DocumentWriter<'a> {
    graph: &'a SchemaGraph,
    /// For each node, the edges to it.
    uses: Vec<usize>,
    called: IndexSet<NodeId>,
    /// How many of `called` it has yielded.
    written: usize,
}

/// Where a subschema is in its document.
#[derive(Clone, Copy, Default)]
struct Position {
    path_bytes: usize,
    /// An `unevaluated…` keyword needs to see which fields and items it evaluates, so a call cannot
    /// replace it.
    is_observed: bool,
}

impl Iterator for DocumentWriter<'_> {
    type Item = (NodeId, Value);

    fn next(&mut self) -> Option<(NodeId, Value)> {
        let id = *self.called.get_index(self.written)?;
        self.written += 1;
        Some((id, self.write(id, Position::default())))
    }
}

impl DocumentWriter<'_> {
    /// The graph has passed `check_in_place_limits`.
    pub(crate) fn new(graph: &SchemaGraph) -> DocumentWriter<'_> {
        let mut uses = vec![0; graph.nodes.len()];
        for (_, children) in graph.nodes.iter().flat_map(|node| &node.children) {
            children.values().for_each(|child| uses[*child] += 1);
        }
        DocumentWriter { graph, uses, called: IndexSet::from([ROOT]), written: 0 }
    }

    /// A child as it appears in its parent: written in place, or as a call of its own document.
    fn write_child(&mut self, keyword: &str, name: &str, id: NodeId, parent: Position) -> Value {
        let node = &self.graph.nodes[id];
        // For these the validator reports which fields are too many.
        if node.is_never
            && matches!(
                keyword,
                "additionalProperties" | "unevaluatedProperties" | "unevaluatedItems"
            )
        {
            return false.into();
        }

        let path_bytes = parent.path_bytes + keyword.len() + name.len() + 2;
        let is_observed = parent.is_observed && keyword != "not" && IN_PLACE.contains(&keyword);
        // An observed parent can have copies, and each error of `not` has a copy of its subschema.
        let is_single = self.uses[id] == 1 && id != ROOT && !parent.is_observed && keyword != "not";
        let is_tiny = node.children.is_empty() && node.size_bytes < 64;
        if is_observed || is_tiny || (is_single && path_bytes <= PATH_BYTES_MAX) {
            return self.write(id, Position { path_bytes, is_observed });
        }

        self.called.insert(id);
        json!({CALL_KEYWORD: id})
    }

    /// A node as a schema of draft 2020-12. Its references become parts of `allOf`.
    fn write(&mut self, id: NodeId, mut position: Position) -> Value {
        let node = &self.graph.nodes[id];
        position.is_observed |= node.has_unevaluated_keyword();
        let mut schema = write_assertions(node, id);

        let mut all = Vec::new();
        for (keyword, children) in &node.children {
            let mut written = children
                .iter()
                .map(|(name, child)| (name, self.write_child(keyword, name, *child, position)));
            let value = match *keyword {
                "$ref" | "allOf" => {
                    all.extend(written.map(|(_, child)| child));
                    continue;
                }
                // Without a list in `items` it has no effect.
                "additionalItems" => continue,
                "anyOf" | "oneOf" | "prefixItems" => written.map(|(_, child)| child).collect(),
                "properties" | "dependentSchemas" | "dependencies" => written.collect(),
                "patternProperties" => by_pattern(node, written.map(|(_, child)| child)),
                _ => written.next().expect("the keyword has one subschema").1,
            };
            schema.insert((*keyword).to_owned(), value);
        }

        if node.has_unevaluated_contains && position.is_observed && schema.contains_key("contains")
        {
            let keywords = ["contains", "minContains", "maxContains"];
            let contains: Value =
                keywords.into_iter().filter_map(|keyword| schema.remove_entry(keyword)).collect();
            // What `not` evaluates does not count.
            all.push(json!({"not": {"not": contains}}));
        }
        if !all.is_empty() {
            schema.insert("allOf".to_owned(), all.into());
        }

        if node.name_patterns.is_empty() {
            return schema.into();
        }
        // The names have to be checked first, but within one schema a custom keyword runs last.
        Value::from_iter([(
            "allOf",
            vec![json!({AssertionKind::Names.keyword(): id}), schema.into()],
        )])
    }
}

/// The keywords without subschemas. Each result pays into the budget, by its `type` or by a custom
/// keyword.
fn write_assertions(node: &Subschema, id: NodeId) -> Map<String, Value> {
    let mut schema = Map::new();
    let mut put = |keyword: &str, value: Value| schema.insert(keyword.to_owned(), value);

    let has_number_limit = node.limits.iter().any(|(keyword, _)| NUMBER_LIMITS.contains(keyword));
    let has_assertion =
        has_number_limit || node.values.is_some() || node.pattern.is_some() || node.error.is_some();
    if has_assertion || node.is_never || node.types.is_empty() {
        put(AssertionKind::Value.keyword(), id.into());
    }

    if !node.types.is_empty() {
        put("type", json!(node.types));
    }
    if node.has_unique_items {
        put("uniqueItems", true.into());
    }
    if !node.required.is_empty() {
        put("required", node.required.iter().cloned().collect());
    }
    if !node.dependent_required.is_empty() {
        let lists = node
            .dependent_required
            .iter()
            .map(|(name, needed)| (name, Value::from_iter(needed.clone())));
        put("dependentRequired", lists.collect());
    }

    for (keyword, limit) in
        node.limits.iter().filter(|(keyword, _)| !NUMBER_LIMITS.contains(keyword))
    {
        let count = if keyword.starts_with("min") { limit.to_f64().ceil() } else { limit.to_f64() };
        put(keyword, (count as u32).into());
    }
    schema
}

/// The value of `patternProperties`. [`AssertionKind::Names`] cancels a check that needs an
/// unusable pattern.
fn by_pattern(node: &Subschema, subschemas: impl Iterator<Item = Value>) -> Value {
    let mut schemas = Map::new();
    for (pattern, subschema) in
        node.name_patterns.iter().zip(subschemas).filter(|(it, _)| it.error().is_none())
    {
        let mut source = pattern.strict_source.clone();
        // Two spellings of a pattern keep their own subschemas.
        while schemas.contains_key(&source) {
            source.push_str("(?:)");
        }
        schemas.insert(source, subschema);
    }
    schemas.into()
}
