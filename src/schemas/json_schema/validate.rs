//! Validates a value against a JSON schema.
//!
//! The crates `jsonschema` and `boon` do not fit. They validate the values of `serde_json`, which round decimals unless its feature
//! `arbitrary_precision` changes numbers in the whole program. They have no limit on the steps for one value, and they have other messages.

use super::super::SchemaMismatchError;
use super::super::json::Json;
use super::{JsonSchema, SchemaInDocument, declared_types};
use kafkarium_command::decimal::Decimal;
use std::cmp::Ordering;
use std::collections::HashSet;

/// The most levels of nested schemas.
const DEPTH_MAX: usize = 200;
/// The most comparisons for one value: some schemas double them at each level.
const STEPS_MAX: usize = 1_000_000;

struct JsonSchemaValidator<'a> {
    schema: &'a JsonSchema,
    depth: usize,
    steps: usize,
}

type ValidationResult = Result<(), SchemaMismatchError>;

fn validation_error(reason: String) -> ValidationResult {
    Err(SchemaMismatchError::new(reason))
}

/// Whether a value is of a type.
fn has_type(value: &Json, name: &str) -> bool {
    match value {
        Json::Null => name == "null",
        Json::Bool(_) => name == "boolean",
        Json::Number(_) => name == "number" || name == "integer" && value.as_number().is_some_and(Decimal::is_integer),
        Json::Text(_) => name == "string",
        Json::List(_) => name == "array",
        Json::Object(_) => name == "object",
    }
}

/// Whether two values are equal: the order of fields does not count, and 1.0 is 1.
fn json_equals(one: &Json, other: &Json) -> bool {
    match (one, other) {
        (Json::Number(one), Json::Number(other)) => one.compare(other).is_eq(),
        (Json::List(one), Json::List(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| json_equals(one, other))
        }
        (Json::Object(fields), Json::Object(others)) => {
            let is_there =
                |(name, value): &(String, Json)| other.get(name).is_some_and(|other| json_equals(value, other));
            fields.len() == others.len() && fields.iter().all(is_there)
        }
        _ => one == other,
    }
}

impl JsonSchema {
    /// Checks a value.
    ///
    /// # Errors
    /// What is invalid, and why.
    pub(super) fn validate(&self, value: &Json) -> ValidationResult {
        JsonSchemaValidator { schema: self, depth: 0, steps: 0 }.validate_value(self.root(), value)
    }
}

impl<'a> JsonSchemaValidator<'a> {
    fn is_valid(&mut self, located: SchemaInDocument<'a>, value: &Json) -> bool {
        self.validate_value(located, value).is_ok()
    }

    fn validate_value(&mut self, located: SchemaInDocument<'a>, value: &Json) -> ValidationResult {
        self.steps += 1;
        if self.steps > STEPS_MAX || self.depth > DEPTH_MAX {
            return validation_error("its schema leads into itself too often to check it".to_owned());
        }
        match located.schema {
            Json::Bool(true) => return Ok(()),
            Json::Bool(false) => return validation_error("there may be nothing here".to_owned()),
            _ => {}
        }
        self.depth += 1;
        let done = self.validate_keywords(located, value);
        self.depth -= 1;
        done
    }

    fn validate_keywords(&mut self, located: SchemaInDocument<'a>, value: &Json) -> ValidationResult {
        let schema = located.schema;
        if let Some(reference) = schema.get_str("$ref") {
            let found = self.schema.resolve_reference(reference, located.document);
            self.validate_value(
                found.ok_or_else(|| SchemaMismatchError::new(format!("{reference} cannot be resolved")))?,
                value,
            )?;
        }
        let types = declared_types(schema);
        if !types.is_empty() && !types.iter().filter_map(Json::as_str).any(|name| has_type(value, name)) {
            let names: Vec<&str> = types.iter().filter_map(Json::as_str).collect();
            return validation_error(format!("found {}, expected {}", value.type_name(), names.join(" or ")));
        }
        if schema.get("const").is_some_and(|expected| !json_equals(expected, value)) {
            return validation_error(format!("it is not {}", schema.get("const").expect("there is one")));
        }
        if let Some(Json::List(values)) = schema.get("enum")
            && !values.iter().any(|expected| json_equals(expected, value))
        {
            return validation_error(format!("{value} is none of {}", Json::List(values.clone())));
        }
        match value {
            Json::Number(value) => validate_number(schema, value)?,
            Json::Text(text) => self.validate_string(schema, text)?,
            Json::List(items) => self.validate_array(located, items)?,
            Json::Object(fields) => self.validate_object(located, value, fields)?,
            Json::Null | Json::Bool(_) => {}
        }
        self.validate_combinators(located, value)
    }

    fn validate_combinators(&mut self, located: SchemaInDocument<'a>, value: &Json) -> ValidationResult {
        let schema = located.schema;
        let parts = |name: &str| schema.get(name).map(Json::items);
        for part in parts("allOf").unwrap_or_default() {
            self.validate_value(located.subschema(part), value)?;
        }
        if let Some(any) = parts("anyOf")
            && !any.iter().any(|part| self.is_valid(located.subschema(part), value))
        {
            return validation_error("it fits none of the schemas in anyOf".to_owned());
        }
        if let Some(one) = parts("oneOf") {
            let fitting = one.iter().filter(|part| self.is_valid(located.subschema(part), value)).count();
            if fitting != 1 {
                return validation_error(format!("it fits {fitting} of the schemas in oneOf, and should fit one"));
            }
        }
        if schema.get("not").is_some_and(|not| self.is_valid(located.subschema(not), value)) {
            return validation_error("it fits what it must not".to_owned());
        }
        if let Some(condition) = schema.get("if") {
            let name = if self.is_valid(located.subschema(condition), value) { "then" } else { "else" };
            if let Some(then) = schema.get(name) {
                self.validate_value(located.subschema(then), value)?;
            }
        }
        Ok(())
    }

    fn validate_string(&self, schema: &Json, text: &str) -> ValidationResult {
        let length = text.chars().count();
        validate_count(schema, "minLength", "maxLength", length, "characters")?;
        let pattern = schema.get_str("pattern");
        if let Some(regex) = pattern.and_then(|pattern| self.schema.patterns.get(pattern))
            && !regex.is_match(text)
        {
            return validation_error(format!("{text:?} does not match {}", pattern.unwrap_or_default()));
        }
        Ok(())
    }

    fn validate_array(&mut self, located: SchemaInDocument<'a>, items: &[Json]) -> ValidationResult {
        let schema = located.schema;
        validate_count(schema, "minItems", "maxItems", items.len(), "items")?;
        // Before 2020 `items` could be a list of schemas, with `additionalItems` for the rest.
        let (first, rest) = match schema.get("items") {
            Some(Json::List(first)) => (first.as_slice(), schema.get("additionalItems")),
            rest => (schema.get("prefixItems").map_or(&[][..], Json::items), rest),
        };
        for (number, item) in items.iter().enumerate() {
            if let Some(expected) = first.get(number).or(rest) {
                self.validate_value(located.subschema(expected), item)
                    .map_err(|error| error.with_parent_field(&number.to_string()))?;
            }
        }
        if let Some(expected) = schema.get("contains") {
            let found = items.iter().filter(|item| self.is_valid(located.subschema(expected), item)).count();
            let is_none = found == 0 && schema.get("minContains").is_none();
            if is_none || validate_count(schema, "minContains", "maxContains", found, "items").is_err() {
                return validation_error(format!("{found} items are as `contains` wants them"));
            }
        }
        if schema.get("uniqueItems") == Some(&Json::Bool(true)) {
            let mut seen = HashSet::new();
            if let Some(item) = items.iter().find(|item| !seen.insert(item.with_sorted_keys().to_string())) {
                return validation_error(format!("{item} is there twice"));
            }
        }
        Ok(())
    }

    fn validate_object(
        &mut self,
        located: SchemaInDocument<'a>,
        value: &Json,
        fields: &[(String, Json)],
    ) -> ValidationResult {
        let schema = located.schema;
        validate_count(schema, "minProperties", "maxProperties", fields.len(), "fields")?;
        let required = schema.get("required").map_or(&[][..], Json::items).iter().filter_map(Json::as_str);
        if let Some(missing) = required.into_iter().find(|name| value.get(name).is_none()) {
            return validation_error(format!("the field {missing} is missing"));
        }
        let patterns = schema.get("patternProperties").map_or(&[][..], Json::fields);
        let own = schema.get("properties");
        for (name, field) in fields {
            let mut is_known = false;
            let matching = patterns.iter().filter(|(pattern, _)| {
                self.schema.patterns.get(pattern.as_str()).is_some_and(|regex| regex.is_match(name))
            });
            let expected = own.and_then(|own| own.get(name)).into_iter().chain(matching.map(|(_, expected)| expected));
            for expected in expected.collect::<Vec<_>>() {
                is_known = true;
                self.validate_value(located.subschema(expected), field)
                    .map_err(|error| error.with_parent_field(name))?;
            }
            match schema.get("additionalProperties") {
                Some(Json::Bool(false)) if !is_known => return validation_error(format!("there is no field {name}")),
                Some(rest) if !is_known => {
                    self.validate_value(located.subschema(rest), field)
                        .map_err(|error| error.with_parent_field(name))?;
                }
                _ => {}
            }
            if let Some(names) = schema.get("propertyNames") {
                self.validate_value(located.subschema(names), &Json::from(name.as_str()))
                    .map_err(|error| error.with_parent_field(name))?;
            }
        }
        for (name, expected) in ["dependencies", "dependentRequired", "dependentSchemas"]
            .into_iter()
            .flat_map(|key| schema.get(key).map_or(&[][..], Json::fields))
            .filter(|(name, _)| value.get(name).is_some())
        {
            if let Json::List(names) = expected {
                if let Some(missing) = names.iter().filter_map(Json::as_str).find(|name| value.get(name).is_none()) {
                    return validation_error(format!("{name} needs the field {missing}"));
                }
            } else {
                self.validate_value(located.subschema(expected), value)?;
            }
        }
        Ok(())
    }
}

/// Whether a count is within limits.
fn validate_count(schema: &Json, min_keyword: &str, max_keyword: &str, count: usize, what: &str) -> ValidationResult {
    let number = Decimal::from(i64::try_from(count).unwrap_or(i64::MAX));
    let order = |name: &str| schema.get(name).and_then(Json::as_number).map(|limit| (number.compare(limit), limit));
    match (order(min_keyword), order(max_keyword)) {
        (Some((Ordering::Less, min_keyword)), _) => {
            validation_error(format!("{count} {what} are fewer than {min_keyword}"))
        }
        (_, Some((Ordering::Greater, max_keyword))) => {
            validation_error(format!("{count} {what} are more than {max_keyword}"))
        }
        _ => Ok(()),
    }
}

fn validate_number(schema: &Json, value: &Decimal) -> ValidationResult {
    let order = |name: &str| schema.get(name).and_then(Json::as_number).map(|limit| value.compare(limit));
    // In draft 4 `exclusiveMinimum` and `exclusiveMaximum` are booleans for the limits.
    let excludes = |name: &str| schema.get(name) == Some(&Json::Bool(true));
    let is_low = order("minimum").is_some_and(|order| order.is_lt() || order.is_eq() && excludes("exclusiveMinimum"))
        || order("exclusiveMinimum").is_some_and(Ordering::is_le);
    let is_high = order("maximum").is_some_and(|order| order.is_gt() || order.is_eq() && excludes("exclusiveMaximum"))
        || order("exclusiveMaximum").is_some_and(Ordering::is_ge);
    let step = schema.get("multipleOf").and_then(Json::as_number);
    match (is_low, is_high, step) {
        (true, ..) => validation_error(format!("{value} is too small")),
        (_, true, _) => validation_error(format!("{value} is too large")),
        (.., Some(step)) if value.is_multiple_of(step) == Some(false) => {
            validation_error(format!("{value} is not a multiple of {step}"))
        }
        _ => Ok(()),
    }
}
