//! Large schemas and records within the limits work, and those beyond them get an error with the
//! limit's name.

use super::{error_of, first_incompatibility, schema};

fn join(count: usize, part: impl Fn(usize) -> String) -> String {
    (0..count).map(part).collect::<Vec<_>>().join(",")
}

/// Definitions, of which each refers to the next one where `link` has `NEXT`.
fn chain(length: usize, link: &str, last: &str) -> String {
    let links = join(length, |at| {
        format!(
            r#""{at}":{}"#,
            link.replace("NEXT", &format!(r##"{{"$ref":"#/$defs/{}"}}"##, at + 1))
        )
    });
    format!(r##"{{"$ref":"#/$defs/0","$defs":{{{links},"{length}":{last}}}}}"##)
}

#[test]
fn a_schema_beyond_a_limit_parses_but_cannot_be_registered() {
    let patterns = |count, pattern: &str| {
        format!(
            r#"{{"allOf":[{}]}}"#,
            join(count, |at| format!(r#"{{"pattern":"{at}{pattern}"}}"#))
        )
    };
    let scopes = join(40, |at| {
        let next = format!(r#"[{{"$ref":"{}"}},{{"$ref":"{}"}}]"#, at / 2 * 2 + 2, at / 2 * 2 + 3);
        format!(
            r#""{at}":{{"$id":"{at}","$dynamicAnchor":"a{at}","description":"{}","anyOf":{next}}}"#,
            "x".repeat(2_000)
        )
    });
    for (text, limit) in [
        (
            format!(r#"{{"prefixItems":[{}]}}"#, join(50_000, |_| "true".to_owned())),
            "subschemas (50000)",
        ),
        (format!(r#"{{"$id":"{}"}}"#, "a".repeat(3_000)), "the length of a URI"),
        (chain(300, "NEXT", "true"), "the depth of references"),
        (chain(1, "NEXT", r##"{"not":{"$ref":"#"}}"##), "reference cycle"),
        (
            chain(30, r#"{"if":NEXT,"then":NEXT,"unevaluatedProperties":false}"#, "true"),
            "work for unevaluated",
        ),
        (
            format!(r#"{{"$ref":"0","$defs":{{{scopes},"a":{{"$id":"40"}},"b":{{"$id":"41"}}}}}}"#),
            "copies for dynamic",
        ),
        (patterns(2_001, ""), "patterns (2000)"),
        (patterns(1, &"a".repeat(20_000)), "the length of a pattern"),
        (patterns(1, "(.{5000}){5000}a"), "memory for patterns"),
    ] {
        let stored = schema(&text);
        let error = stored.registration_error().unwrap_or_default();
        assert!(error.contains(limit), "{limit}: {error}");
    }
}

#[test]
#[ignore = "slow"]
fn a_long_chain_of_types_is_validated_and_compared() {
    let list = |last: &str| schema(&chain(3_000, r#"{"items":NEXT}"#, last));
    let integers = list(r#"{"type":"integer"}"#);
    let numbers = list(r#"{"type":"number"}"#);
    assert_eq!(error_of(&integers, "[[[]]]"), "");
    assert_eq!(
        (first_incompatibility(&integers, &numbers), first_incompatibility(&numbers, &integers)),
        ("", "TYPE_NARROWED")
    );
}

/// The path through `patternProperties` takes the most stack.
#[test]
#[ignore = "slow"]
fn a_comparison_ends_at_its_depth() {
    let link = r#"{"patternProperties":{"a":"#.repeat(50) + "NEXT" + &"}}".repeat(50);
    let deep = schema(&chain(250, &link, "false"));
    let context =
        crate::SchemaCompatibilityOptions { reader: "new", writer: "old", is_lenient: false };
    assert!(deep.incompatibilities(&deep, context)[0].reason.contains("the depth of a comparison"));
}

#[test]
fn many_alternatives_are_compared_in_any_order() {
    let events = |name: fn(usize) -> usize| {
        schema(&format!(
            r#"{{"oneOf":[{}]}}"#,
            join(3_000, |at| format!(r#"{{"properties":{{"kind":{{"const":{}}}}}}}"#, name(at)))
        ))
    };
    assert_eq!(first_incompatibility(&events(|at| at), &events(|at| 2_999 - at)), "");
}

#[test]
#[ignore = "slow"]
fn long_wide_and_deep_records_are_valid() {
    let list = schema(r#"{"items":{"anyOf":[{"type":"null"},{"type":"number"}]}}"#);
    assert_eq!(error_of(&list, &format!("[{}1]", "1,".repeat(400_000))), "");
    let required =
        schema(&format!(r#"{{"required":[{}]}}"#, join(10_000, |at| format!(r#""{at}""#))));
    let object = |count| format!("{{{}}}", join(count, |at| format!(r#""{at}":0"#)));
    assert_eq!(
        [error_of(&required, &object(10_000)), error_of(&required, &object(9_999))],
        ["", "the field 9999 is missing"]
    );
    let tree = schema(r##"{"anyOf":[{"type":"null"},{"type":"array","items":{"$ref":"#"}}]}"##);
    assert_eq!(error_of(&tree, &("[".repeat(128) + &"]".repeat(128))), "");
}

/// Each alternative checks `left` before it fails at `op`.
#[test]
fn the_alternatives_of_a_recursive_schema_share_their_results() {
    let operations = join(4, |at| {
        format!(r##"{{"properties":{{"left":{{"$ref":"#"}},"op":{{"const":{at}}}}}}}"##)
    });
    let record = r#"{"left":"#.repeat(40) + r#"{"op":3}"# + &r#","op":3}"#.repeat(40);
    assert_eq!(error_of(&schema(&format!(r#"{{"oneOf":[{operations}]}}"#)), &record), "");
}

#[test]
#[ignore = "slow"]
fn the_check_of_a_record_ends_at_its_limits() {
    let deep = "[".repeat(128) + &"]".repeat(128);
    for (text, record, reason) in [
        (
            chain(90, r#"{"anyOf":[false,NEXT]}"#, r##"{"items":{"$ref":"#"}}"##),
            deep,
            "the stack for a record",
        ),
        (
            r#"{"pattern":"a.{2000}b"}"#.to_owned(),
            format!(r#""{}""#, "a".repeat(100_000)),
            "work for a record",
        ),
        (r#"{"multipleOf":7}"#.to_owned(), "1".repeat(100_000), "work for a record"),
        (
            r#"{"pattern":"^((?=a)a|a)+\\1$"}"#.to_owned(),
            format!(r#""{}b""#, "a".repeat(60)),
            "backtracking in a pattern",
        ),
        (
            chain(60, r#"{"anyOf":[NEXT,{"allOf":[NEXT]}]}"#, "false"),
            "1".to_owned(),
            "work for a record",
        ),
    ] {
        let error = error_of(&schema(&text), &record);
        assert!(error.contains(reason), "{reason}: {error}");
    }
}
