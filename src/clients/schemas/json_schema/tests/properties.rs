//! Random schemas and values, from a fixed seed.

use super::{error_of, first_incompatibility, schema};
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};

fn names() -> impl Strategy<Value = &'static str> + Clone {
    select(&["a", "b", "c"][..])
}

fn values() -> impl Strategy<Value = Value> {
    let scalars = select(vec![
        json!(null),
        json!(true),
        json!(0),
        json!(2),
        json!(1.5),
        json!("a"),
        json!("bb"),
    ]);
    scalars.prop_recursive(2, 8, 3, |inner| {
        prop_oneof![
            vec(inner.clone(), 0..3).prop_map(Value::from),
            btree_map(names(), inner, 0..3).prop_map(Value::from_iter)
        ]
    })
}

fn schemas() -> impl Strategy<Value = Value> {
    let counts = [
        "minimum",
        "exclusiveMaximum",
        "multipleOf",
        "minLength",
        "maxItems",
        "minProperties",
        "maxContains",
    ];
    let assertions = prop_oneof![
        select(&["null", "integer", "number", "string", "array", "object"][..])
            .prop_map(|name| ("type", json!(name))),
        (select(counts.to_vec()), 1..3).prop_map(|(keyword, limit)| (keyword, json!(limit))),
        values().prop_map(|value| ("const", value)),
        names().prop_map(|name| ("pattern", json!(name))),
        names().prop_map(|name| ("required", json!([name]))),
        (names(), names())
            .prop_map(|(name, needed)| ("dependentRequired", json!({name: [needed]}))),
        Just(("uniqueItems", json!(true))),
        Just(("items", json!({"$ref": "#"}))),
    ]
    .boxed();
    let leaves = prop_oneof![1 => any::<bool>().prop_map(Value::from), 5 => vec(assertions.clone(), 0..3).prop_map(Value::from_iter)];
    leaves.prop_recursive(3, 12, 3, move |inner| {
        let single = &[
            "not",
            "if",
            "then",
            "else",
            "items",
            "contains",
            "additionalProperties",
            "propertyNames",
            "unevaluatedProperties",
            "unevaluatedItems",
        ][..];
        let lists = &["allOf", "anyOf", "oneOf", "prefixItems"][..];
        let maps = &["properties", "patternProperties", "dependentSchemas"][..];
        let keywords = prop_oneof![
            assertions.clone(),
            (select(single), inner.clone()),
            (select(lists), vec(inner.clone(), 1..3).prop_map(Value::from)),
            (select(maps), btree_map(names(), inner, 1..3).prop_map(Value::from_iter)),
        ];
        vec(keywords, 1..4).prop_map(Value::from_iter)
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, failure_persistence: None, ..ProptestConfig::default() })]

    /// The graph, the flat document and the custom keywords change no verdict of the crate on the
    /// original schema.
    #[test]
    #[ignore = "slow"]
    fn the_validator_agrees_with_the_crate(source in schemas(), values in vec(values(), 10)) {
        let ours = schema(&source.to_string());
        let theirs = jsonschema::validator_for(&source).expect("a schema");
        prop_assert_eq!(ours.registration_error(), None);
        for value in values {
            let error = error_of(&ours, &value.to_string());
            prop_assert_eq!(error.is_empty(), theirs.is_valid(&value), "{} {} {}", source, value, error);
        }
    }

    #[test]
    fn a_schema_is_compatible_with_itself(source in schemas()) {
        let text = source.to_string();
        prop_assert_eq!(first_incompatibility(&schema(&text), &schema(&text)), "", "{}", text);
    }
}
