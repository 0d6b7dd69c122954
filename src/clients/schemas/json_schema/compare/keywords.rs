//! Compares two schemas that combine no others: their types, values, limits, items and fields.

use super::super::limits::COMPARISON_WORK;
use super::super::pattern::MatchError;
use super::super::values::{abbreviated, division_steps, is_multiple_of};
use super::JsonCompatChecker;
use super::shape::SchemaView;
use crate::SchemaCompatibilityOptions;
use crate::json::Json;

/// The keywords for the fields that `properties` and `patternProperties` leave.
const OTHER_FIELDS: [&str; 2] = ["additionalProperties", "unevaluatedProperties"];
/// The keywords for the items after `prefixItems`.
const OTHER_ITEMS: [&str; 3] = ["items", "unevaluatedItems", "additionalItems"];
const DEPENDENT_SCHEMAS: [&str; 2] = ["dependentSchemas", "dependencies"];

impl<'a> JsonCompatChecker<'a> {
    /// Compares two schemas, each with the name of its type, which is empty for any type. If the
    /// types are compatible, it compares the keywords that apply to them.
    pub(super) fn compare_plain(
        &mut self,
        (old, before): (SchemaView<'a>, &str),
        (new, after): (SchemaView<'a>, &str),
    ) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        let is_untyped = old.node.types.is_empty();
        let before = if self.mode.is_exact && is_untyped && !new.node.types.is_empty() {
            ""
        } else {
            before
        };

        if before != after && (before, after) != ("integer", "number") && !after.is_empty() {
            // Kafka Connect has changed the type of its decimals.
            if old.node.is_connect_bytes && new.node.is_connect_bytes {
                return;
            }

            let kind = if (before, after) == ("number", "integer") {
                "TYPE_NARROWED"
            } else {
                "TYPE_CHANGED"
            };
            let before = if before.is_empty() { "any type" } else { before };
            self.report(kind, format_args!("{writer} has {before} here, and {reader} {after}"));
            return;
        }

        if !self.spend((old.node.size_bytes + new.node.size_bytes) / 8) {
            return;
        }
        self.compare_values(old, new);

        let applies_to = |name: &str| before == name || (is_untyped && new.node.types.is_empty());
        if applies_to("string") {
            self.compare_strings(old, new);
        }
        if applies_to("number") || applies_to("integer") {
            self.compare_numbers(old, new);
        }
        if applies_to("array") {
            self.compare_arrays(old, new);
        }
        if applies_to("object") {
            self.compare_objects(old, new);
        }
    }

    /// Compares `enum` and `const`.
    fn compare_values(&mut self, old: SchemaView<'a>, new: SchemaView<'a>) {
        let reader = self.context.reader;
        let Some(after) = &new.node.values else { return };
        let Some(before) = &old.node.values else {
            self.report(
                "ENUM_ARRAY_NARROWED",
                format_args!("{reader} has only some of the values"),
            );
            return;
        };

        let missing = before.iter().filter(|(text, _)| !after.contains_key(*text));
        let missing = Json::List(missing.map(|(_, value)| value.clone()).collect());
        if !missing.items().is_empty() {
            self.report(
                "ENUM_ARRAY_NARROWED",
                format_args!("{reader} has no {}", abbreviated(&missing.to_string())),
            );
        }
    }

    /// Compares a lower and an upper limit.
    fn compare_limits(
        &mut self,
        old: SchemaView<'a>,
        new: SchemaView<'a>,
        [min, max]: [&'static str; 2],
    ) {
        let reader = self.context.reader;
        for (keyword, narrower) in
            [(min, std::cmp::Ordering::Greater), (max, std::cmp::Ordering::Less)]
        {
            if let Some(limit) = new.node.limit(keyword)
                && old.node.limit(keyword).is_none_or(|before| limit.compare(before) == narrower)
            {
                self.report(
                    "LIMIT_NARROWED",
                    format_args!("{reader} has {keyword} {limit}, which lets in less"),
                );
            }
        }
    }

    fn compare_strings(&mut self, old: SchemaView<'a>, new: SchemaView<'a>) {
        let reader = self.context.reader;
        self.compare_limits(old, new, ["minLength", "maxLength"]);

        let [before, after] =
            [old, new].map(|schema| schema.node.pattern.as_ref().map(|pattern| &pattern.source));
        if let Some(source) = after
            && before != after
        {
            let kind = if before.is_some() { "PATTERN_CHANGED" } else { "PATTERN_ADDED" };
            self.report(
                kind,
                format_args!("{reader} wants text to match {}", Json::from(abbreviated(source))),
            );
        }
    }

    fn compare_numbers(&mut self, old: SchemaView<'a>, new: SchemaView<'a>) {
        let reader = self.context.reader;
        self.compare_limits(old, new, ["minimum", "maximum"]);
        self.compare_limits(old, new, ["exclusiveMinimum", "exclusiveMaximum"]);

        let Some(step) = new.node.limit("multipleOf") else { return };
        if let Some(before) = old.node.limit("multipleOf")
            && self.spend(division_steps(before, step))
            && is_multiple_of(before, step)
        {
            return;
        }
        self.report("MULTIPLE_OF_CHANGED", format_args!("{reader} wants multiples of {step}"));
    }

    /// Compares the keywords for arrays: their limits, `contains`, and the schemas of their items.
    fn compare_arrays(&mut self, old: SchemaView<'a>, new: SchemaView<'a>) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        self.compare_limits(old, new, ["minItems", "maxItems"]);
        self.compare_limits(old, new, ["minContains", "maxContains"]);
        if new.node.has_unique_items && !old.node.has_unique_items {
            self.report("UNIQUE_ITEMS_ADDED", format_args!("{reader} wants each item once"));
        }

        if let [Some(before), Some(after)] =
            [old, new].map(|schema| schema.named_child("contains", ""))
        {
            // With a maximum, an old array can also fail because more of its items are counted.
            let has_maximum = new.node.limit("maxContains").is_some();
            if !self.is_subset(before, after) || (has_maximum && !self.is_subset(after, before)) {
                self.report(
                    "CONTAINS_CHANGED",
                    format_args!("{reader} counts other items than {writer}"),
                );
            }
        }

        // Where only one schema has a prefix item, the other one's schema for the rest applies.
        let old_rest = old.child_or_any(&OTHER_ITEMS);
        let new_rest = new.child_or_any(&OTHER_ITEMS);
        let only_old = old.children("prefixItems").skip(new.children("prefixItems").count());
        for (index, _) in new.children("prefixItems").chain(only_old) {
            let before = old.named_child("prefixItems", index).unwrap_or(old_rest);
            let after = new.named_child("prefixItems", index).unwrap_or(new_rest);
            self.below("items", Some(index), |checker| checker.compare(before, after));
        }
        self.compare_below("items", old_rest, new_rest);
    }

    /// Compares the keywords for objects: their limits, and the schemas of all their fields.
    fn compare_objects(&mut self, old: SchemaView<'a>, new: SchemaView<'a>) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        self.compare_limits(old, new, ["minProperties", "maxProperties"]);

        for (name, after) in new.children("properties") {
            self.below("properties", Some(name), |checker| {
                checker.compare_property(old, new, name, after)
            });
        }
        for (name, before) in old
            .children("properties")
            .filter(|(name, _)| new.named_child("properties", name).is_none())
        {
            let after = self.schema_of_undeclared(new, name);
            self.below("properties", Some(name), |checker| {
                checker.compare_removed(before, after, name)
            });
        }

        if self.mode.is_exact && !new.node.required.is_subset(&old.node.required) {
            self.report(
                "REQUIRED_ATTRIBUTE_ADDED",
                format_args!("{reader} requires more fields than {writer}"),
            );
        }

        self.compare_pattern_properties(old, new);
        self.compare_dependencies(old, new);

        if let Some(after) = new.named_child("propertyNames", "") {
            let before = old.child_or_any(&["propertyNames"]);
            // Every name is a string, so `{"type": "string"}` forbids none.
            let allows_all = after.node.types == ["string"] && after.node.size_bytes == 0;
            if !allows_all {
                self.compare_below("propertyNames", before, after);
            }
        }

        self.compare_other_fields(old, new);
    }

    /// Compares the schemas for the fields that neither a name nor a pattern matches.
    fn compare_other_fields(&mut self, old: SchemaView<'a>, new: SchemaView<'a>) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        let before = old.child_or_any(&OTHER_FIELDS);
        let after = new.child_or_any(&OTHER_FIELDS);

        if after.node.is_never && !before.node.is_never {
            let reason =
                format_args!("{writer} lets in other fields than its own, and {reader} does not");
            self.report("ADDITIONAL_PROPERTIES_REMOVED", reason);
        } else if before.is_any() && !self.is_compatible(before, after) {
            let reason =
                format_args!("{writer} lets in other fields of any kind, and {reader} does not");
            self.report("ADDITIONAL_PROPERTIES_NARROWED", reason);
        } else {
            self.compare_below("additionalProperties", before, after);
        }
    }

    /// Compares a property of the reader with what the writer has under its name.
    fn compare_property(
        &mut self,
        old: SchemaView<'a>,
        new: SchemaView<'a>,
        name: &str,
        after: SchemaView<'a>,
    ) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        let is_newly_required = new.node.required.contains(name)
            && !old.node.required.contains(name)
            && !after.node.has_default;

        if let Some(before) = old.named_child("properties", name) {
            if is_newly_required {
                let reason = format_args!(
                    "{reader} requires the field {name}, which {writer} may leave out"
                );
                self.report("REQUIRED_ATTRIBUTE_ADDED", reason);
            }
            self.compare(before, after);
            return;
        }

        let before = self.schema_of_undeclared(old, name);
        self.compare_added(before, after, name);
        if is_newly_required {
            let reason = format_args!("{reader} requires the field {name}, which {writer} lacks");
            self.report("REQUIRED_PROPERTY_ADDED", reason);
        }
    }

    /// Compares a field that only the reader names with the writer's schema for other fields.
    fn compare_added(&mut self, before: SchemaView<'a>, after: SchemaView<'a>, name: &str) {
        let writer = self.context.writer;
        if before.is_any() && !self.is_compatible(before, after) {
            let reason = format_args!(
                "{writer} may have a field {name} of any kind, because it lets in others than its \
                 own"
            );
            self.report("PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", reason);
        } else {
            self.compare(before, after);
        }
    }

    /// Compares a field that only the writer names with the reader's schema for other fields.
    fn compare_removed(&mut self, before: SchemaView<'a>, after: SchemaView<'a>, name: &str) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        if after.node.is_never && !before.node.is_never {
            let reason = format_args!(
                "{writer} has the field {name}, and {reader} lets in no others than its own"
            );
            self.report("PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", reason);
        } else {
            self.compare(before, after);
        }
    }

    /// The schema of a field that `properties` does not name.
    fn schema_of_undeclared(&mut self, object: SchemaView<'a>, name: &str) -> SchemaView<'a> {
        for ((_, schema), pattern) in
            object.children("patternProperties").zip(&object.node.name_patterns)
        {
            if self.cancelled.is_some() {
                break;
            }
            match pattern.is_match(name, &mut self.steps_left) {
                Ok(true) => return schema,
                Ok(false) => {}
                Err(MatchError::OutOfSteps) => self.cancelled = Some(COMPARISON_WORK.exceeded()),
                Err(MatchError::Pattern(reason)) => self.cancelled = Some(reason),
            }
        }
        object.child_or_any(&OTHER_FIELDS)
    }

    /// Compares the schemas of equal patterns. A pattern that only one side has counts as an added
    /// or a removed field.
    fn compare_pattern_properties(&mut self, old: SchemaView<'a>, new: SchemaView<'a>) {
        const KEYWORD: &str = "patternProperties";
        let only_in = |one: SchemaView<'a>, other: SchemaView<'a>| {
            one.children(KEYWORD)
                .filter(|(source, _)| other.named_child(KEYWORD, source).is_none())
                .collect::<Vec<_>>()
        };

        for (source, after) in new.children(KEYWORD) {
            if let Some(before) = old.named_child(KEYWORD, source) {
                self.below(KEYWORD, Some(source), |checker| checker.compare(before, after));
            }
        }

        let removed = only_in(old, new);
        let added = only_in(new, old);
        // A new pattern can replace an old one. Which names both match is not known, and Confluent
        // accepts the change.
        if !removed.is_empty() && !added.is_empty() && !self.mode.is_exact {
            return;
        }

        let old_rest = old.child_or_any(&OTHER_FIELDS);
        let new_rest = new.child_or_any(&OTHER_FIELDS);
        for (source, after) in added {
            self.below(KEYWORD, Some(source), |checker| {
                checker.compare_added(old_rest, after, source)
            });
        }
        for (source, before) in removed {
            self.below(KEYWORD, Some(source), |checker| {
                checker.compare_removed(before, new_rest, source)
            });
        }
    }

    /// Compares `dependencies`, `dependentRequired` and `dependentSchemas`.
    fn compare_dependencies(&mut self, old: SchemaView<'a>, new: SchemaView<'a>) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        for (name, needed) in &new.node.dependent_required {
            let before = old.node.dependent_required.get(name);
            if let Some(added) =
                needed.iter().find(|other| before.is_none_or(|before| !before.contains(*other)))
            {
                let kind = if before.is_some() {
                    "DEPENDENCY_ARRAY_EXTENDED"
                } else {
                    "DEPENDENCY_ARRAY_ADDED"
                };
                let reason = format_args!(
                    "{reader} requires the field {added} with {name}, and {writer} does not"
                );
                self.below("dependencies", Some(name), |checker| checker.report(kind, reason));
            }
        }

        for (name, after) in DEPENDENT_SCHEMAS.into_iter().flat_map(|keyword| new.children(keyword))
        {
            let before: Vec<_> = DEPENDENT_SCHEMAS
                .iter()
                .filter_map(|keyword| old.named_child(keyword, name))
                .collect();
            if !after.is_any() && !before.iter().any(|before| self.is_subset(*before, after)) {
                let kind = if before.is_empty() {
                    "DEPENDENCY_SCHEMA_ADDED"
                } else {
                    "DEPENDENCY_SCHEMA_CHANGED"
                };
                let reason = format_args!(
                    "{reader} wants more of an object with the field {name} than {writer}"
                );
                self.below("dependencies", Some(name), |checker| checker.report(kind, reason));
            }
        }
    }
}
