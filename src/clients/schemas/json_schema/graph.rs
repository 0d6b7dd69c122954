//! A schema and its references as one graph of subschemas, with the keywords of draft 2020-12.
//!
//! Invariant: each reference is an edge. A dynamic reference has a fixed target too, because a
//! subschema has a node for each dynamic scope that reaches it.

use super::limits::{DYNAMIC_COPIES, REFERENCE_DEPTH, SUBSCHEMAS, UNEVALUATED_WORK};
use super::pattern::{Pattern, PatternSet};
use super::references::{DynamicScope, LocatedSchema, ReferenceResolver};
use super::values::{abbreviated, canonical_text};
use crate::json::Json;
use indexmap::{IndexMap, IndexSet};
use jsonschema::Draft;
use kafkarium_command::decimal::Decimal;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// An index in [`SchemaGraph::nodes`].
pub(super) type NodeId = usize;
/// The schema `true`, which stands for a missing keyword.
pub(super) const ANY: NodeId = 0;
pub(super) const ROOT: NodeId = 1;

const TYPES: [&str; 7] = ["null", "boolean", "integer", "number", "string", "array", "object"];
/// The keywords that restrict the value of a number.
pub(super) const NUMBER_LIMITS: [&str; 5] =
    ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"];
const COUNT_LIMITS: [&str; 8] = [
    "minLength",
    "maxLength",
    "minItems",
    "maxItems",
    "minProperties",
    "maxProperties",
    "minContains",
    "maxContains",
];
/// The keywords whose subschemas apply to the same value as their schema.
pub(super) const IN_PLACE: [&str; 10] = [
    "$ref",
    "allOf",
    "anyOf",
    "oneOf",
    "not",
    "if",
    "then",
    "else",
    "dependentSchemas",
    "dependencies",
];

/// The keywords of one subschema that restrict values.
#[derive(Debug, Default)]
pub(super) struct Subschema {
    /// No value is valid.
    pub is_never: bool,
    /// Why no value can be checked against it.
    pub error: Option<String>,
    /// Empty: all types.
    pub types: Vec<&'static str>,
    /// What `enum` and `const` allow, by its canonical text.
    pub values: Option<IndexMap<String, Json>>,
    /// The keywords whose value is a number.
    pub limits: Vec<(&'static str, Decimal)>,
    pub pattern: Option<Arc<Pattern>>,
    /// The patterns of `patternProperties`, in the order of its subschemas.
    pub name_patterns: Vec<Arc<Pattern>>,
    pub has_unique_items: bool,
    pub required: IndexSet<String>,
    pub dependent_required: IndexMap<String, IndexSet<String>>,
    /// The subschemas of each keyword. Those in a list have their index as a name, and a single one
    /// has an empty name.
    pub children: Vec<(&'static str, IndexMap<String, NodeId>)>,
    pub has_default: bool,
    /// Kafka Connect reads it as bytes, whatever its type.
    pub is_connect_bytes: bool,
    /// Draft 2019-09: `unevaluatedItems` applies to the items that match `contains` too.
    pub has_unevaluated_contains: bool,
    /// The length of the names and values that it has itself.
    pub size_bytes: usize,
}

impl Subschema {
    pub(crate) fn limit(&self, keyword: &str) -> Option<&Decimal> {
        self.limits.iter().find_map(|(name, limit)| (*name == keyword).then_some(limit))
    }

    pub(crate) fn named_children(&self, keyword: &str) -> Option<&IndexMap<String, NodeId>> {
        self.children.iter().find_map(|(name, children)| (*name == keyword).then_some(children))
    }

    pub(crate) fn children(&self, keyword: &str) -> impl Iterator<Item = (&str, NodeId)> + use<'_> {
        self.named_children(keyword).into_iter().flatten().map(|(name, id)| (name.as_str(), *id))
    }

    /// The subschema of a keyword that has one.
    pub(crate) fn child(&self, keyword: &str) -> Option<NodeId> {
        self.children(keyword).next().map(|(_, id)| id)
    }

    pub(crate) fn has_unevaluated_keyword(&self) -> bool {
        self.children.iter().any(|(keyword, _)| keyword.starts_with("unevaluated"))
    }

    /// Reads the keywords without subschemas.
    fn read_assertions(&mut self, LocatedSchema { schema, draft, .. }: LocatedSchema<'_>) {
        match declared_types(schema) {
            Ok(types) => self.types = types,
            Err(reason) => self.error = Some(reason),
        }

        let by_text = |values: &[Json]| {
            values.iter().map(|value| (canonical_text(value), value.clone())).collect()
        };
        if let Some(Json::List(values)) = schema.get("enum") {
            self.values = Some(by_text(values));
        }
        if let Some(value) = schema.get("const") {
            let text = canonical_text(value);
            self.values
                .get_or_insert_with(|| by_text(std::slice::from_ref(value)))
                .retain(|other, _| *other == text);
        }

        self.read_limits(schema, draft);
        self.read_required_fields(schema, draft);
        self.has_unique_items = schema.get("uniqueItems") == Some(&Json::Bool(true));
        self.has_unevaluated_contains = draft == Draft::Draft201909;
    }

    /// Reads the keywords whose value is a number.
    fn read_limits(&mut self, schema: &Json, draft: Draft) {
        let is_true = |keyword: &str| schema.get(keyword) == Some(&Json::Bool(true));
        let counts_contained = draft >= Draft::Draft201909 && schema.get("contains").is_some();
        for keyword in NUMBER_LIMITS.into_iter().chain(COUNT_LIMITS) {
            let Some(limit) = schema.get(keyword).and_then(Json::as_number) else { continue };
            let keyword = match keyword {
                // In draft 4, a flag beside a limit makes it exclusive.
                "minimum" if is_true("exclusiveMinimum") => "exclusiveMinimum",
                "maximum" if is_true("exclusiveMaximum") => "exclusiveMaximum",
                "multipleOf" if limit.compare(&0.into()).is_eq() => continue,
                "minContains" | "maxContains" if !counts_contained => continue,
                keyword => keyword,
            };
            self.limits.push((keyword, limit.clone()));
        }

        if schema.get("contains").is_some() && self.limit("minContains").is_none() {
            self.limits.push(("minContains", 1.into()));
        }
    }

    /// Reads the fields that are required, always or together with another field.
    fn read_required_fields(&mut self, schema: &Json, draft: Draft) {
        let names = |list: &Json| {
            list.items().iter().filter_map(Json::as_str).map(str::to_owned).collect::<Vec<_>>()
        };
        self.required.extend(schema.get("required").map(names).unwrap_or_default());

        let modern =
            if draft >= Draft::Draft201909 { schema.get("dependentRequired") } else { None };
        for (name, needed) in
            schema.get("dependencies").into_iter().chain(modern).flat_map(Json::fields)
        {
            if !needed.items().is_empty() {
                self.dependent_required.entry(name.clone()).or_default().extend(names(needed));
            }
        }
    }

    /// Computes `size_bytes`.
    fn measure(&self) -> usize {
        let names = (self.children.iter().flat_map(|(_, children)| children.keys()))
            .chain(self.values.iter().flat_map(IndexMap::keys))
            .chain(&self.required)
            .chain(
                self.dependent_required
                    .iter()
                    .flat_map(|(name, needed)| needed.iter().chain([name])),
            );

        let texts = (names.map(String::as_str))
            .chain(self.limits.iter().map(|(_, limit)| limit.as_str()))
            .chain(self.pattern.iter().map(|pattern| pattern.source.as_str()));
        // The constant stands for quotes and commas, so that short names count too.
        texts.map(|text| text.len() + 8).sum()
    }
}

#[derive(Debug)]
pub(super) struct SchemaGraph {
    /// [`ANY`], [`ROOT`], and what the root reaches.
    pub nodes: Vec<Subschema>,
}

/// What applies to a value together with a subschema.
#[derive(Debug, Clone, Copy)]
struct InPlaceExtent {
    depth: usize,
    /// Subschemas and names, counted once for each path to them.
    size: usize,
    /// The length of all those paths.
    path_bytes: usize,
}

impl SchemaGraph {
    /// # Errors
    /// The limit that it exceeds.
    pub(crate) fn build(resolver: ReferenceResolver<'_>) -> Result<SchemaGraph, String> {
        let mut builder = GraphBuilder { resolver, ..GraphBuilder::default() };
        let (scope, _) = builder.scopes.insert_full(DynamicScope::new());
        builder.node_id(builder.resolver.root(), scope)?;

        let mut nodes = vec![Subschema::default()];

        // Reading a node adds its children to `found`, which is the queue of this loop.
        while let Some((&(_, scope), &located)) = builder.found.get_index(nodes.len() - ROOT) {
            nodes.push(builder.read(located, scope)?);
        }
        Ok(SchemaGraph { nodes })
    }

    /// The first subschema or pattern that no value can be checked against.
    pub(crate) fn first_error(&self) -> Option<String> {
        let patterns =
            || self.nodes.iter().flat_map(|node| node.pattern.iter().chain(&node.name_patterns));
        (self.nodes.iter().find_map(|node| node.error.clone()))
            .or_else(|| patterns().find_map(|pattern| pattern.early_error()))
            .or_else(|| patterns().find_map(|pattern| pattern.error()))
    }

    /// Checks the subschemas that apply to the same value through each other.
    ///
    /// # Errors
    /// If they form a cycle, or exceed a limit.
    pub(crate) fn check_in_place_limits(&self) -> Result<(), String> {
        let mut extents = vec![None; self.nodes.len()];
        let mut work = 0_usize;
        for (id, node) in self.nodes.iter().enumerate() {
            let extent = self.in_place_extent(id, &mut Vec::new(), &mut extents)?;
            if node.has_unevaluated_keyword() {
                work = work.saturating_add(extent.size).saturating_add(extent.path_bytes / 1_000);
            }
        }
        UNEVALUATED_WORK.check(work)
    }

    /// Measures what applies to a value together with a node. `path` has the nodes that lead to it,
    /// and `extents` the results so far. Fails for a cycle, or beyond the limit on depth.
    fn in_place_extent(
        &self,
        id: NodeId,
        path: &mut Vec<NodeId>,
        extents: &mut [Option<InPlaceExtent>],
    ) -> Result<InPlaceExtent, String> {
        if let Some(known) = extents[id] {
            return Ok(known);
        }
        if path.contains(&id) {
            return Err(
                "it has a reference cycle that passes no field or item, so a check never ends"
                    .to_owned(),
            );
        }

        path.push(id);
        REFERENCE_DEPTH.check(path.len())?;

        let node = &self.nodes[id];
        let mut extent = InPlaceExtent { depth: 1, size: 1 + node.size_bytes / 16, path_bytes: 0 };
        for (name, child) in IN_PLACE.into_iter().flat_map(|keyword| node.children(keyword)) {
            let inner = self.in_place_extent(child, path, extents)?;
            let path_bytes =
                inner.size.saturating_mul(name.len() + 16).saturating_add(inner.path_bytes);
            extent.depth = extent.depth.max(inner.depth + 1);
            extent.size = extent.size.saturating_add(inner.size);
            extent.path_bytes = extent.path_bytes.saturating_add(path_bytes);
        }

        REFERENCE_DEPTH.check(extent.depth)?;
        path.pop();
        extents[id] = Some(extent);
        Ok(extent)
    }
}

#[derive(Default)]
struct GraphBuilder<'a> {
    resolver: ReferenceResolver<'a>,
    /// The schemas by address and scope, in the order of their nodes.
    found: IndexMap<(*const Json, usize), LocatedSchema<'a>>,
    scopes: IndexSet<DynamicScope<'a>>,
    /// For a scope and a resource, the scope inside the resource.
    inner_scopes: HashMap<(usize, usize), usize>,
    /// The schemas that have a node in some scope.
    seen: HashSet<*const Json>,
    copied_bytes: usize,
    patterns: PatternSet,
}

impl<'a> GraphBuilder<'a> {
    /// The node of a schema that is reached from a scope. A new one is read later.
    fn node_id(&mut self, located: LocatedSchema<'a>, outer: usize) -> Result<NodeId, String> {
        let scope = *self.inner_scopes.entry((outer, located.resource)).or_insert_with(|| {
            let anchors = self.resolver.dynamic_anchors(located.resource);
            if anchors.is_empty() {
                return outer;
            }

            let mut scope = self.scopes[outer].clone();
            for (name, schema) in anchors {
                scope.entry(*name).or_insert(*schema);
            }
            self.copied_bytes += scope.keys().map(|name| name.len() + 16).sum::<usize>();
            self.scopes.insert_full(scope).0
        });

        let (index, known) = self.found.insert_full((located.schema, scope), located);
        if known.is_none() && !self.seen.insert(located.schema) {
            // The schema has a node in another scope already, so this one is a copy.
            self.copied_bytes += located.schema.to_string().len();
        }
        DYNAMIC_COPIES.check(self.copied_bytes)?;
        SUBSCHEMAS.check(self.found.len())?;
        Ok(ROOT + index)
    }

    /// Builds the node of a schema. Its children only get their ids, and are read later.
    fn read(&mut self, located: LocatedSchema<'a>, scope: usize) -> Result<Subschema, String> {
        let schema = located.schema;
        let mut node = Subschema {
            is_never: *schema == Json::Bool(false),
            has_default: schema.get("default").is_some(),
            is_connect_bytes: schema.get_str("connect.type") == Some("bytes"),
            ..Subschema::default()
        };

        self.read_references(&mut node, located, scope)?;
        if !located.is_only_reference() {
            node.read_assertions(located);
            self.read_subschemas(&mut node, located, scope)?;
            match schema.get("pattern") {
                Some(Json::Text(source)) => node.pattern = Some(self.patterns.add(source, false)),
                Some(other) => node.error = Some(format!("{} is not a pattern", other.type_name())),
                None => {}
            }
            node.name_patterns = node
                .children("patternProperties")
                .map(|(source, _)| self.patterns.add(source, true))
                .collect();
        }

        node.size_bytes = node.measure();
        Ok(node)
    }

    /// Adds the targets of all kinds of references to a node, as children of `$ref`. A reference
    /// without a target becomes the node's error.
    fn read_references(
        &mut self,
        node: &mut Subschema,
        from: LocatedSchema<'a>,
        scope: usize,
    ) -> Result<(), String> {
        let mut targets = IndexMap::new();
        for keyword in ["$ref", "$dynamicRef", "$recursiveRef"] {
            let target = match from.schema.get_str(keyword) {
                Some(reference) if keyword == "$ref" => {
                    self.resolver.resolve(reference, from).ok_or(reference)
                }
                Some(reference) if from.draft >= Draft::Draft201909 => self
                    .resolver
                    .resolve_dynamic(reference, from, &self.scopes[scope])
                    .ok_or(reference),
                _ => continue,
            };

            match target {
                Ok(target) => {
                    targets.insert(targets.len().to_string(), self.node_id(target, scope)?);
                }
                Err(reference) => node.error = Some(unresolved(reference)),
            }
        }

        if !targets.is_empty() {
            node.children.push(("$ref", targets));
        }
        Ok(())
    }

    /// Adds the children of each keyword with subschemas to a node.
    fn read_subschemas(
        &mut self,
        node: &mut Subschema,
        parent: LocatedSchema<'a>,
        scope: usize,
    ) -> Result<(), String> {
        let has_item_list = matches!(parent.schema.get("items"), Some(Json::List(_)));
        for (keyword, value) in parent.schema.fields() {
            let Some(keyword) = applicator_keyword(keyword, value, parent.draft, has_item_list)
            else {
                continue;
            };

            let mut schemas: Vec<(String, &Json)> = match keyword {
                "properties" | "patternProperties" | "dependentSchemas" | "dependencies" => {
                    // A list in `dependencies` names required fields, and is no schema.
                    let fields =
                        value.fields().iter().filter(|(_, inner)| !matches!(inner, Json::List(_)));
                    fields.map(|(name, inner)| (name.clone(), inner)).collect()
                }
                "allOf" | "anyOf" | "oneOf" | "prefixItems" => {
                    node.is_never |=
                        value.items().is_empty() && matches!(keyword, "anyOf" | "oneOf");
                    value
                        .items()
                        .iter()
                        .enumerate()
                        .map(|(index, inner)| (index.to_string(), inner))
                        .collect()
                }
                _ => vec![(String::new(), value)],
            };

            if matches!(keyword, "allOf" | "anyOf") && schemas.len() > 1 {
                // A repetition changes no value, so it must not count as another schema in a
                // comparison.
                let mut texts = HashSet::new();
                schemas.retain(|(_, inner)| texts.insert(inner.to_string()));
            }

            let mut children = IndexMap::with_capacity(schemas.len());
            for (name, inner) in schemas {
                children.insert(name, self.node_id(self.resolver.locate(inner, parent), scope)?);
            }
            if !children.is_empty() || keyword == "properties" {
                node.children.push((keyword, children));
            }
        }

        node.children.shrink_to_fit();
        Ok(())
    }
}

/// The name in draft 2020-12 of a keyword with subschemas. `None`: it has none, or is newer than
/// the draft.
fn applicator_keyword(
    keyword: &str,
    value: &Json,
    draft: Draft,
    has_item_list: bool,
) -> Option<&'static str> {
    const ALL_DRAFTS: [&str; 16] = [
        "allOf",
        "anyOf",
        "oneOf",
        "not",
        "if",
        "then",
        "else",
        "properties",
        "patternProperties",
        "additionalProperties",
        "propertyNames",
        "dependencies",
        "items",
        "additionalItems",
        "contains",
        "prefixItems",
    ];
    const SINCE_2019: [&str; 3] = ["dependentSchemas", "unevaluatedProperties", "unevaluatedItems"];

    match keyword {
        "items" if has_item_list => Some("prefixItems"),
        "additionalItems" if has_item_list => Some("items"),
        "prefixItems" if has_item_list || draft < Draft::Draft202012 => None,
        "anyOf" | "oneOf" if !matches!(value, Json::List(_)) => None,
        _ if draft < Draft::Draft201909 => ALL_DRAFTS.into_iter().find(|known| *known == keyword),
        _ => ALL_DRAFTS.into_iter().chain(SINCE_2019).find(|known| *known == keyword),
    }
}

/// The types that a schema allows; none if it has no `type`.
fn declared_types(schema: &Json) -> Result<Vec<&'static str>, String> {
    let names = match schema.get("type") {
        Some(Json::List(names)) => names,
        one => one.map(std::slice::from_ref).unwrap_or_default(),
    };

    let mut types = Vec::new();
    for name in names {
        let known = TYPES.into_iter().find(|known| name.as_str() == Some(known));
        let known =
            known.ok_or_else(|| format!("{} is not a type", abbreviated(&name.to_string())))?;
        if !types.contains(&known) {
            types.push(known);
        }
    }
    Ok(types)
}

fn unresolved(reference: &str) -> String {
    format!("the reference {} cannot be resolved", abbreviated(reference))
}

/// Checks a schema with its definitions, also those that nothing uses.
///
/// # Errors
/// If something is not a schema, a type is unknown, or a reference has no target.
pub(super) fn check_syntax<'a>(
    located: LocatedSchema<'a>,
    resolver: &mut ReferenceResolver<'a>,
) -> Result<(), String> {
    let schema = located.schema;
    if !matches!(schema, Json::Bool(_) | Json::Object(_)) {
        return Err(format!(
            "{} is not a schema: {}",
            schema.type_name(),
            abbreviated(&schema.to_string())
        ));
    }
    declared_types(schema)?;
    if let Some(reference) = schema.get_str("$ref") {
        resolver.resolve(reference, located).ok_or_else(|| unresolved(reference))?;
    }

    let mut check = |inner: &'a Json| check_syntax(resolver.locate(inner, located), resolver);
    schema.fields().iter().try_for_each(|(keyword, value)| match (keyword.as_str(), value) {
        (
            "properties" | "patternProperties" | "definitions" | "$defs" | "dependentSchemas",
            Json::Object(parts),
        ) => parts.iter().try_for_each(|(_, part)| check(part)),
        ("allOf" | "anyOf" | "oneOf" | "prefixItems" | "items", Json::List(parts)) => {
            parts.iter().try_for_each(&mut check)
        }
        (
            "items"
            | "additionalProperties"
            | "additionalItems"
            | "contains"
            | "not"
            | "if"
            | "then"
            | "else",
            part,
        ) => check(part),
        _ => Ok(()),
    })
}
