//! Finds the target of a reference in a schema and in the documents that it names.
//!
//! The rules are those of JSON Schema 2020-12, section 8.2. Where they find nothing, the name of a
//! registered reference counts as it is written, and a fragment counts from the root of its
//! document. The crate `referencing` has no such fallbacks, and refuses names that are not URIs,
//! such as `#/definitions/List<Order>`.

use super::limits::URI_LENGTH;
use crate::json::Json;
use jsonschema::Draft;
use percent_encoding::percent_decode_str;
use referencing::meta;
use std::collections::HashMap;
use std::sync::LazyLock;

/// The keywords whose value has a schema for each name.
const SCHEMA_MAPS: [&str; 6] =
    ["properties", "patternProperties", "definitions", "$defs", "dependentSchemas", "dependencies"];
/// The keywords whose value is data, in which `$id` means nothing.
const DATA_KEYWORDS: [&str; 4] = ["const", "enum", "default", "examples"];
/// The name of the dynamic anchor that `$recursiveAnchor` sets.
const RECURSIVE_ANCHOR: &str = "";

/// The schemas of schemas, which need no registered reference.
static META_SCHEMAS: LazyLock<Vec<Json>> = LazyLock::new(|| {
    let all = [
        &meta::DRAFT4,
        &meta::DRAFT6,
        &meta::DRAFT7,
        &meta::DRAFT201909,
        &meta::DRAFT201909_APPLICATOR,
        &meta::DRAFT201909_CONTENT,
        &meta::DRAFT201909_CORE,
        &meta::DRAFT201909_FORMAT,
        &meta::DRAFT201909_META_DATA,
        &meta::DRAFT201909_VALIDATION,
        &meta::DRAFT202012,
        &meta::DRAFT202012_APPLICATOR,
        &meta::DRAFT202012_CONTENT,
        &meta::DRAFT202012_CORE,
        &meta::DRAFT202012_FORMAT_ANNOTATION,
        &meta::DRAFT202012_META_DATA,
        &meta::DRAFT202012_UNEVALUATED,
        &meta::DRAFT202012_VALIDATION,
    ];
    all.iter()
        .map(|schema| Json::parse(&schema.to_string()).expect("serde_json writes JSON"))
        .collect()
});

/// The dynamic anchors in effect: for each name, the schema in the outermost resource that has it.
pub(super) type DynamicScope<'a> = std::collections::BTreeMap<&'a str, *const Json>;

/// A schema, with what it inherits from those around it.
#[derive(Debug, Clone, Copy)]
pub(super) struct LocatedSchema<'a> {
    pub schema: &'a Json,
    /// The index of its resource.
    pub resource: usize,
    pub draft: Draft,
}

/// A document, or a schema with its own `$id`.
struct Resource<'a> {
    uri: String,
    root: LocatedSchema<'a>,
    /// The index of the outermost resource of its document.
    document: usize,
    dynamic_anchors: Vec<(&'a str, *const Json)>,
}

#[derive(Default)]
pub(super) struct ReferenceResolver<'a> {
    resources: Vec<Resource<'a>>,
    /// All schemas that are objects, by their addresses.
    located: HashMap<*const Json, LocatedSchema<'a>>,
    resources_by_uri: HashMap<String, usize>,
    /// Names of references and values of `$id`, as they are written.
    resources_by_name: HashMap<&'a str, usize>,
    /// The registered references.
    names: Vec<(&'a str, usize)>,
    /// For a document, the names of the registered references relative to its URI.
    names_by_document: HashMap<usize, HashMap<String, usize>>,
    anchors_by_resource: HashMap<(usize, &'a str), LocatedSchema<'a>>,
    anchors_by_document: HashMap<(usize, &'a str), LocatedSchema<'a>>,
    /// The objects that pointers have passed: `Json::get` reads all fields.
    fields: HashMap<*const Json, HashMap<&'a str, &'a Json>>,
    has_meta_schemas: bool,
}

impl<'a> ReferenceResolver<'a> {
    /// Indexes a schema and its registered references.
    ///
    /// # Errors
    /// If a URI exceeds its limit.
    pub(crate) fn new(
        root: &'a Json,
        others: &'a [(String, Json)],
    ) -> Result<ReferenceResolver<'a>, String> {
        let mut resolver = ReferenceResolver::default();
        resolver.add_document(root, "", Draft::default())?;

        let base = resolver.resources[0].uri.clone();
        let draft = resolver.root().draft;
        for (name, other) in others {
            let uri = resolve_uri(&base, name.trim_end_matches('#'));
            // An `$id` that repeats the name is relative to the same base.
            let is_named_by_id = other.get_str("$id") == Some(name.as_str());
            let document =
                resolver.add_document(other, if is_named_by_id { &base } else { &uri }, draft)?;
            resolver.resources_by_uri.insert(uri, document);
            resolver.resources_by_name.insert(name, document);
            resolver.names.push((name, document));
        }
        Ok(resolver)
    }

    pub(crate) fn root(&self) -> LocatedSchema<'a> {
        self.resources[0].root
    }

    /// A schema inside another one.
    pub(crate) fn locate(&self, schema: &'a Json, parent: LocatedSchema<'a>) -> LocatedSchema<'a> {
        self.located
            .get(&std::ptr::from_ref(schema))
            .copied()
            .unwrap_or(LocatedSchema { schema, ..parent })
    }

    pub(crate) fn dynamic_anchors(&self, resource: usize) -> &[(&'a str, *const Json)] {
        &self.resources[resource].dynamic_anchors
    }

    fn add_document(&mut self, root: &'a Json, base: &str, draft: Draft) -> Result<usize, String> {
        let document = self.resources.len();
        let root = LocatedSchema { schema: root, resource: document, draft: draft_of(root, draft) };
        self.add_resource(root, base, split_id(root.schema).0, document)?;
        self.index(root)?;
        Ok(document)
    }

    fn add_resource(
        &mut self,
        root: LocatedSchema<'a>,
        base: &str,
        id: &'a str,
        document: usize,
    ) -> Result<(), String> {
        let uri = resolve_uri(base, id);
        URI_LENGTH.check(uri.len())?;
        self.resources_by_uri.entry(uri.clone()).or_insert(root.resource);
        self.resources_by_name.entry(id).or_insert(root.resource);
        self.resources.push(Resource { uri, root, document, dynamic_anchors: Vec::new() });
        Ok(())
    }

    /// Records the anchors of a schema, and all schemas in it, also below unknown keywords.
    fn index(&mut self, located: LocatedSchema<'a>) -> Result<(), String> {
        let LocatedSchema { schema, resource, .. } = located;
        self.located.insert(schema, located);

        let document = self.resources[resource].document;
        let dynamic = schema.get_str("$dynamicAnchor");
        for anchor in [split_id(schema).1, schema.get_str("$anchor"), dynamic].into_iter().flatten()
        {
            self.anchors_by_resource.entry((resource, anchor)).or_insert(located);
            self.anchors_by_document.entry((document, anchor)).or_insert(located);
        }

        let is_recursive = is_recursive_anchor(schema)
            && std::ptr::eq(self.resources[resource].root.schema, schema);
        for anchor in dynamic.into_iter().chain(is_recursive.then_some(RECURSIVE_ANCHOR)) {
            self.resources[resource].dynamic_anchors.push((anchor, schema));
        }

        for (keyword, value) in schema.fields() {
            if SCHEMA_MAPS.contains(&keyword.as_str()) {
                value
                    .fields()
                    .iter()
                    .try_for_each(|(_, inner)| self.index_inner(inner, located))?;
            } else if !DATA_KEYWORDS.contains(&keyword.as_str()) {
                self.index_inner(value, located)?;
            }
        }
        Ok(())
    }

    fn index_inner(&mut self, schema: &'a Json, parent: LocatedSchema<'a>) -> Result<(), String> {
        if !matches!(schema, Json::Object(_)) {
            return schema.items().iter().try_for_each(|item| self.index_inner(item, parent));
        }

        let mut located = LocatedSchema {
            schema,
            resource: parent.resource,
            draft: draft_of(schema, parent.draft),
        };
        let id = split_id(schema).0;
        if !id.is_empty() && !located.is_only_reference() {
            located.resource = self.resources.len();
            let Resource { uri, document, .. } = &self.resources[parent.resource];
            self.add_resource(located, &uri.clone(), id, *document)?;
        }
        self.index(located)
    }

    /// The target of `$ref`.
    pub(crate) fn resolve(
        &mut self,
        reference: &str,
        from: LocatedSchema<'a>,
    ) -> Option<LocatedSchema<'a>> {
        let (name, fragment) = reference.split_once('#').unwrap_or((reference, ""));
        let document = self.resources[from.resource].document;
        [from.resource, document].into_iter().find_map(|base| {
            let resource = if name.is_empty() { base } else { self.find_resource(name, base)? };
            self.find_fragment(fragment, resource)
        })
    }

    /// The target of `$dynamicRef` or `$recursiveRef`.
    pub(crate) fn resolve_dynamic(
        &mut self,
        reference: &str,
        from: LocatedSchema<'a>,
        scope: &DynamicScope<'a>,
    ) -> Option<LocatedSchema<'a>> {
        let target = self.resolve(reference, from)?;
        let anchor = reference.split_once('#').map_or("", |(_, fragment)| fragment);
        let is_dynamic = target.schema.get_str("$dynamicAnchor") == Some(anchor)
            || (anchor == RECURSIVE_ANCHOR && is_recursive_anchor(target.schema));

        match scope.get(anchor) {
            Some(outermost) if is_dynamic => Some(self.located[outermost]),
            _ => Some(target),
        }
    }

    /// The index of the resource that a name means inside the resource `from`.
    fn find_resource(&mut self, name: &str, from: usize) -> Option<usize> {
        let uri = resolve_uri(&self.resources[from].uri, name);
        if let Some(found) =
            self.resources_by_uri.get(&uri).or_else(|| self.resources_by_name.get(name))
        {
            return Some(*found);
        }

        // The meta-schemas are indexed only when a reference first needs one.
        if uri.contains("//json-schema.org/") && !self.has_meta_schemas {
            self.has_meta_schemas = true;
            for schema in META_SCHEMAS.iter() {
                self.add_document(schema, "", Draft::default()).ok()?;
            }
            return self.find_resource(name, from);
        }

        // The references of a reference have names that are relative to its `$id`.
        let document = self.resources[from].document;
        let names = self.names_by_document.entry(document).or_insert_with(|| {
            let base = &self.resources[document].uri;
            self.names.iter().map(|(name, other)| (resolve_uri(base, name), *other)).collect()
        });
        names.get(&uri).copied()
    }

    /// The schema at an anchor or a JSON pointer in a resource.
    fn find_fragment(&mut self, fragment: &str, resource: usize) -> Option<LocatedSchema<'a>> {
        let Resource { root, document, .. } = self.resources[resource];
        if !fragment.is_empty() && !fragment.starts_with('/') {
            let anchor = self.anchors_by_resource.get(&(resource, fragment));
            return anchor.or_else(|| self.anchors_by_document.get(&(document, fragment))).copied();
        }

        fragment.split('/').skip(1).try_fold(root, |at, segment| {
            // RFC 6901, in a URI.
            let segment = percent_decode_str(segment)
                .decode_utf8_lossy()
                .replace("~1", "/")
                .replace("~0", "~");
            let inner = if let Json::List(items) = at.schema {
                items.get(segment.parse::<usize>().ok()?)?
            } else {
                let by_name = || {
                    at.schema.fields().iter().map(|(name, value)| (name.as_str(), value)).collect()
                };
                *self.fields.entry(at.schema).or_insert_with(by_name).get(segment.as_str())?
            };
            Some(self.locate(inner, at))
        })
    }
}

impl LocatedSchema<'_> {
    /// Up to draft 7, `$ref` replaces all keywords beside it.
    pub(crate) fn is_only_reference(&self) -> bool {
        self.draft <= Draft::Draft7 && self.schema.get_str("$ref").is_some()
    }
}

fn draft_of(schema: &Json, inherited: Draft) -> Draft {
    schema.get_str("$schema").map_or(inherited, Draft::from_schema_uri)
}

fn is_recursive_anchor(schema: &Json) -> bool {
    schema.get("$recursiveAnchor") == Some(&Json::Bool(true))
}

/// The URI in `$id`, which may be empty, and its anchor. Draft 4 has `id`.
fn split_id(schema: &Json) -> (&str, Option<&str>) {
    let id = schema.get_str("$id").or_else(|| schema.get_str("id")).unwrap_or_default();
    id.split_once('#').map_or((id, None), |(uri, anchor)| (uri, Some(anchor)))
}

/// `order.json` in `http://shop/customer.json` is `http://shop/order.json` (RFC 3986, section 5.2).
/// The base may be relative itself, and both may have any characters.
pub(crate) fn resolve_uri(base: &str, name: &str) -> String {
    if name.is_empty() {
        return base.to_owned();
    }
    if name.split('/').next().is_some_and(|first| first.contains(':')) {
        return name.to_owned();
    }
    if name.starts_with("//")
        && let Some((scheme, _)) = base.split_once("://")
    {
        return format!("{scheme}:{name}");
    }

    let path_start = match base.split_once("://") {
        Some((scheme, rest)) => scheme.len() + "://".len() + rest.find('/').unwrap_or(rest.len()),
        None => 0,
    };
    let (host, path) = base.split_at(path_start);
    let folder = if name.starts_with('/') {
        ""
    } else {
        path.rsplit_once('/').map_or("", |(folder, _)| folder)
    };

    let mut parts = Vec::new();
    for part in folder.split('/').chain(name.split('/')) {
        match part {
            ".." if parts.last().is_some_and(|last| *last != "..") => {
                parts.pop();
            }
            ".." if !host.is_empty() => {}
            "" | "." => {}
            part => parts.push(part),
        }
    }
    if name.ends_with('/') {
        parts.push("");
    }

    let is_rooted = path.starts_with('/') || name.starts_with('/') || !host.is_empty();
    format!("{host}{}{}", if is_rooted { "/" } else { "" }, parts.join("/"))
}
