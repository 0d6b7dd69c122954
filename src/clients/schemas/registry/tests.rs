//! The decisions of a registry, read back from the records that it writes.

use super::*;
use crate::{Json, RawSchema};

const ID: &str = r#"{"name":"id","type":"long"}"#;
const NOTE: &str = r#"{"name":"note","type":"string"}"#;
const NOTE_OR_NONE: &str = r#"{"name":"note","type":"string","default":""}"#;

fn order(fields: &[&str]) -> Json {
    let schema = format!(r#"{{"type":"record","name":"Order","fields":[{}]}}"#, fields.join(","));
    Json::from_fields([("schema", schema.into())])
}

/// Writes and reads back a change, as another registry on the same topic would.
fn apply_update<T>(
    state: &mut RegistryState,
    change: Result<PlannedRegistryWrite<T>, RegistryError>,
) -> Result<T, u32> {
    let change = change.map_err(|error| error.code)?;
    for entry in &change.records {
        let value = entry.value.as_ref().map(ToString::to_string);
        let key = SchemasTopicKey::parse(entry.key.serialize().as_bytes()).expect("a key");
        state.apply(key, value.map(|value| Json::parse(&value).expect("JSON")).as_ref());
    }
    Ok(change.response)
}

fn register(state: &mut RegistryState, subject: &str, body: &Json) -> Result<(i32, i32), u32> {
    let options = RegisterSchemaRequest::from_json(body, false).map_err(|error| error.code)?;
    let change = state.plan_register(subject, options);
    apply_update(state, change).map(|(version, it)| (version, it.id))
}

fn set_compatibility(state: &mut RegistryState, subject: &str, level: &str) {
    let compatibility = crate::CompatibilityLevel::from_name(level);
    assert!(compatibility.is_some(), "{level}");
    let change =
        state.plan_set_config(subject, SubjectConfig { compatibility, ..SubjectConfig::default() });
    apply_update(state, change).expect("it is set");
}

#[test]
fn the_same_schema_has_one_id_and_one_version_per_subject() {
    let state = &mut RegistryState::default();
    assert_eq!(register(state, "a", &order(&[ID])), Ok((1, 1)));
    assert_eq!(register(state, "a", &order(&[ID])), Ok((1, 1)), "again");
    assert_eq!(register(state, "b", &order(&[ID])), Ok((1, 1)), "elsewhere");
    assert_eq!(register(state, "a", &order(&[ID, NOTE_OR_NONE])), Ok((2, 2)));
    assert_eq!(state.versions_with_schema_id(1, false).collect::<Vec<_>>(), [("a", 1), ("b", 1)]);
    assert_eq!(state.version("a", None, false).map(|(version, it)| (version, it.id)), Ok((2, 2)));
}

#[test]
fn each_compatibility_level_accepts_the_right_schemas() {
    // After a schema with only an id, and one with an optional note: the result of each level for
    // three next ones.
    let with_note = order(&[ID, NOTE]);
    let without = order(&[ID]);
    let other = order(&[r#"{"name":"number","type":"long"}"#]);
    for (level, verdicts) in [
        ("NONE", [true, true, true]),
        ("BACKWARD", [true, true, false]),
        ("BACKWARD_TRANSITIVE", [false, true, false]),
        ("FORWARD", [true, true, false]),
        ("FORWARD_TRANSITIVE", [true, true, false]),
        ("FULL", [true, true, false]),
        ("FULL_TRANSITIVE", [false, true, false]),
    ] {
        for (next, may) in [&with_note, &without, &other].into_iter().zip(verdicts) {
            let state = &mut RegistryState::default();
            set_compatibility(state, "", "NONE");
            register(state, "a", &without).expect("the first");
            register(state, "a", &order(&[ID, NOTE_OR_NONE])).expect("the second");
            set_compatibility(state, "a", level);
            // An identical schema is not a new version.
            let found = match next == &without {
                true => state
                    .find_incompatibilities(
                        "a",
                        &state
                            .parse_and_canonicalize(&mut request(next).source, false)
                            .expect("parsed"),
                        None,
                    )
                    .expect("told")
                    .is_empty(),
                false => register(state, "a", next) != Err(40901),
            };
            assert_eq!(found, may, "{level}: {next}");
        }
    }
}

fn request(body: &Json) -> RegisterSchemaRequest {
    RegisterSchemaRequest::from_json(body, false).expect("a wish")
}

#[test]
fn a_permanent_delete_follows_a_soft_delete() {
    let state = &mut RegistryState::default();
    register(state, "a", &order(&[ID])).expect("the first");
    register(state, "a", &order(&[ID, NOTE_OR_NONE])).expect("the second");
    let delete = |state: &mut RegistryState, version, is_final| {
        let change = state.plan_delete_version("a", version, is_final);
        apply_update(state, change)
    };
    assert_eq!(delete(state, Some(1), true), Err(40407));
    assert_eq!(delete(state, Some(1), false), Ok(1));
    assert_eq!(delete(state, Some(1), false), Err(40406));
    assert_eq!(
        state.version("a", Some(1), false).map(|_| ()).map_err(|error| error.code),
        Err(40402)
    );
    assert!(
        state.schema(1).is_ok() && state.version("a", Some(1), true).is_ok(),
        "records with it may be there"
    );
    assert_eq!(delete(state, Some(1), true), Ok(1));
    assert!(state.schema(1).is_err());
    let delete = |state: &mut RegistryState, is_final| {
        let change = state.plan_delete_subject("a", is_final);
        apply_update(state, change)
    };
    assert_eq!(delete(state, true), Err(40405));
    assert_eq!(delete(state, false), Ok(vec![2]));
    assert_eq!(delete(state, false), Err(40404));
    assert_eq!(state.subjects_with_prefix("", SoftDeleteFilter::Exclude).count(), 0);
    assert_eq!(state.subjects_with_prefix("", SoftDeleteFilter::Only).collect::<Vec<_>>(), ["a"]);
    // A schema that is registered again keeps its id, and gets a new version.
    assert_eq!(register(state, "a", &order(&[ID, NOTE_OR_NONE])), Ok((3, 2)));
    assert_eq!(
        state.versions("a", SoftDeleteFilter::Include).map(|versions| versions.len()),
        Ok(1)
    );
    assert_eq!(delete(state, false), Ok(vec![3]));
    assert_eq!(delete(state, true), Ok(vec![3]));
    assert_eq!(delete(state, true), Err(40401));
    assert_eq!(register(state, "a", &order(&[ID])), Ok((1, 3)), "numbers are not given twice");
}

#[test]
fn a_referenced_schema_cannot_be_deleted() {
    let state = &mut RegistryState::default();
    let customer = Json::from_fields([(
        "schema",
        r#"{"type":"record","name":"Customer","fields":[]}"#.into(),
    )]);
    register(state, "customer", &customer).expect("it stands alone");
    let reference = |version: i32| {
        let reference = Json::from_fields([
            ("name", "Customer".into()),
            ("subject", "customer".into()),
            ("version", version.into()),
        ]);
        let schema =
            r#"{"type":"record","name":"Order","fields":[{"name":"by","type":"Customer"}]}"#;
        Json::from_fields([("schema", schema.into()), ("references", Json::List(vec![reference]))])
    };
    assert_eq!(register(state, "order", &reference(2)), Err(42201), "there is no such version");
    assert_eq!(register(state, "order", &reference(1)), Ok((1, 2)));
    assert_eq!(state.referencing_schema_ids("customer", 1, false), [2]);
    assert_eq!(
        state
            .plan_delete_version("customer", Some(1), false)
            .map(|_| ())
            .map_err(|error| error.code),
        Err(42206)
    );
    assert_eq!(
        state.plan_delete_subject("customer", false).map(|_| ()).map_err(|error| error.code),
        Err(42206)
    );
    let change = state.plan_delete_subject("order", false);
    apply_update(state, change).expect("it has no referrers");
    assert!(state.plan_delete_subject("customer", false).is_ok());
}

#[test]
fn each_error_has_its_code() {
    let state = &mut RegistryState::default();
    register(state, "a", &order(&[ID])).expect("the first");
    let text = |schema: &str| Json::from_fields([("schema", schema.into())]);
    assert_eq!(register(state, "a", &text("{")), Err(42201));
    assert_eq!(register(state, "b", &text("")), Err(42201), "there is no last one");
    assert_eq!(
        register(
            state,
            "a",
            &Json::from_fields([("schema", "\"int\"".into()), ("schemaType", "XML".into())])
        ),
        Err(42201)
    );
    assert_eq!(register(state, "a", &order(&[ID, NOTE])), Err(40901));
    assert_eq!(
        state.versions("b", SoftDeleteFilter::Exclude).map(|_| ()).map_err(|error| error.code),
        Err(40401)
    );
    assert_eq!(
        state.version("a", Some(7), false).map(|_| ()).map_err(|error| error.code),
        Err(40402)
    );
    assert_eq!(state.schema(7).map(|_| ()).map_err(|error| error.code), Err(40403));
}

#[test]
fn imported_schemas_keep_their_ids() {
    let state = &mut RegistryState::default();
    let from_elsewhere = |id: i32| {
        let Json::Object(mut fields) = order(&[ID]) else { panic!("an object") };
        fields.extend([("id".to_owned(), id.into()), ("version".to_owned(), 5.into())]);
        Json::Object(fields)
    };
    assert_eq!(register(state, "a", &from_elsewhere(70)), Err(42205));
    let change = state.plan_set_mode("", "IMPORT", false);
    assert_eq!(apply_update(state, change), Ok(RegistryMode::Import));
    assert_eq!(register(state, "a", &from_elsewhere(70)), Ok((5, 70)));
    let change = state.plan_set_mode("", "READONLY", false);
    assert_eq!(apply_update(state, change), Ok(RegistryMode::ReadOnly));
    assert_eq!(register(state, "a", &order(&[ID, NOTE_OR_NONE])), Err(42205));
    let change = state.plan_delete_mode("");
    assert_eq!(apply_update(state, change), Ok(RegistryMode::ReadOnly));
    assert_eq!(register(state, "a", &order(&[ID, NOTE_OR_NONE])), Ok((6, 71)));
}

fn typed_body(kind: &str, schema: &str) -> Json {
    Json::from_fields([("schemaType", kind.into()), ("schema", schema.into())])
}

fn with_fields(body: Json, more: &[(&str, Json)]) -> Json {
    let more = more.iter().map(|(name, value)| ((*name).to_owned(), value.clone()));
    Json::Object(body.fields().iter().cloned().chain(more).collect())
}

#[test]
fn a_schema_keeps_its_text_and_comments_do_not_change_its_id() {
    let state = &mut RegistryState::default();
    let long = "// What is sold.\nsyntax = \"proto3\";\n\nmessage Sale {\n    string city = 1; // where\n}\n";
    let short = "syntax=\"proto3\";message Sale{string city=1;}";
    assert_eq!(register(state, "a", &typed_body("PROTOBUF", long)), Ok((1, 1)));
    assert_eq!(register(state, "a", &typed_body("PROTOBUF", short)), Ok((1, 1)));
    assert_eq!(
        register(state, "b", &typed_body("PROTOBUF", short)),
        Ok((1, 1)),
        "the same number elsewhere"
    );
    assert_eq!(state.schema(1).map(|text| text.schema.as_str()), Ok(long));
    let options = "syntax = \"proto3\"; package meta; import \"google/protobuf/descriptor.proto\"; extend google.protobuf.FieldOptions { \
        string purpose = 50001; }";
    assert_eq!(register(state, "meta", &typed_body("PROTOBUF", options)), Ok((1, 2)));
    let reference = |version: i32| {
        Json::from_items([Json::from_fields([
            ("name", "meta.proto".into()),
            ("subject", "meta".into()),
            ("version", version.into()),
        ])])
    };
    let user = "syntax = \"proto3\"; import \"meta.proto\"; message Sale { string city = 1 [(meta.purpose) = \"where\"]; }";
    let sale =
        |version| with_fields(typed_body("PROTOBUF", user), &[("references", reference(version))]);
    assert_eq!(register(state, "c", &sale(-1)), Ok((1, 3)), "the last version");
    assert_eq!(register(state, "c", &sale(1)), Ok((1, 3)), "which is this one");
    assert_eq!(state.referencing_schema_ids("meta", 1, false), [3]);
}

#[test]
fn a_schema_is_found_with_its_references_inlined() {
    let state = &mut RegistryState::default();
    let city = r#"{"type":"record","name":"City","namespace":"shop","fields":[{"name":"name","type":"string"}]}"#;
    register(state, "city", &typed_body("AVRO", city)).expect("it stands alone");
    let order = |kind: &str| {
        typed_body(
            "AVRO",
            &format!(
                r#"{{"type":"record","name":"shop.Order","fields":[{{"name":"to","type":{kind}}},{{"name":"from","type":["null","shop.City"]}}]}}"#
            ),
        )
    };
    let references = Json::from_items([Json::from_fields([
        ("name", "shop.City".into()),
        ("subject", "city".into()),
        ("version", 1.into()),
    ])]);
    assert_eq!(
        register(state, "order", &with_fields(order("\"City\""), &[("references", references)])),
        Ok((1, 2))
    );
    assert_eq!(register(state, "order", &order(city)), Ok((1, 2)));
    let mut text = RawSchema::from_json(&order(city)).expect("a schema");
    state.parse_and_canonicalize(&mut text, false).expect("parsed");
    assert_eq!(
        state.version_with_schema("order", &text, false, false).map(|(version, _)| version),
        Some(1)
    );
}

#[test]
fn metadata_and_rules_are_inherited_until_replaced() {
    let state = &mut RegistryState::default();
    let metadata = |owner: &str| {
        (
            "metadata",
            Json::from_fields([("properties", Json::from_fields([("owner", owner.into())]))]),
        )
    };
    let rules = ("ruleSet", Json::from_fields([("domainRules", Json::List(Vec::new()))]));
    register(state, "a", &with_fields(order(&[ID]), &[metadata("shop"), rules.clone()]))
        .expect("the first");
    assert_eq!(register(state, "a", &order(&[ID])), Ok((1, 1)), "it has those of the first");
    assert_eq!(register(state, "a", &order(&[ID, NOTE_OR_NONE])), Ok((2, 2)));
    let text = &state.version("a", None, false).expect("the last").1.source;
    assert_eq!(
        (text.metadata.as_ref(), text.rule_set.as_ref()),
        (Some(&metadata("shop").1), Some(&rules.1))
    );
    // The schema itself can be omitted, too.
    assert_eq!(register(state, "a", &Json::from_fields([metadata("billing")])), Ok((3, 3)));
    let found = |owner| {
        state.version_with_metadata("a", &[("owner", owner)], false).map(|(version, _)| version)
    };
    assert_eq!((found("shop"), found("billing")), (Ok(2), Ok(3)));
    assert_eq!(found("nobody").map_err(|error| error.code), Err(40403));
}

#[test]
fn defaults_have_to_fit_only_with_normalize() {
    let state = &mut RegistryState::default();
    let wrong = order(&[r#"{"name":"id","type":"long","default":"none"}"#]);
    let normalized = || RegisterSchemaRequest::from_json(&wrong, true).expect("a request");
    assert_eq!(
        state.plan_register("a", normalized()).map(drop).map_err(|error| error.code),
        Err(42201)
    );
    assert_eq!(register(state, "a", &wrong), Ok((1, 1)));
    assert!(state.plan_register("a", normalized()).is_ok(), "a stored schema stays");
}

fn with_field(body: &Json, name: &str, value: &str) -> Json {
    Json::Object([body.fields(), &[(name.to_owned(), Json::parse(value).expect("JSON"))]].concat())
}

fn set_mode(state: &mut RegistryState, name: &str) -> Result<RegistryMode, u32> {
    let change = state.plan_set_mode("", name, false);
    apply_update(state, change)
}

#[test]
fn a_known_schema_is_found_before_it_inherits_metadata_and_in_every_mode() {
    let state = &mut RegistryState::default();
    let first = order(&[ID]);
    let second = order(&[ID, NOTE_OR_NONE]);
    register(state, "a", &first).expect("version 1");
    register(state, "a", &with_field(&second, "metadata", r#"{"properties":{"owner":"billing"}}"#))
        .expect("version 2");
    assert_eq!(
        (register(state, "a", &first), register(state, "a", &second)),
        (Ok((1, 1)), Ok((2, 2)))
    );
    for mode in ["READONLY", "READONLY_OVERRIDE"] {
        set_mode(state, mode).expect(mode);
        assert_eq!(
            (register(state, "a", &first), register(state, "b", &first)),
            (Ok((1, 1)), Err(42205))
        );
        assert_eq!(
            state.plan_set_config("a", SubjectConfig::default()).map_err(|error| error.code),
            Err(42205)
        );
    }
}

#[test]
fn an_import_needs_ids_and_replaces_deleted_versions() {
    let state = &mut RegistryState::default();
    register(state, "a", &order(&[ID])).expect("version 1");
    assert_eq!(set_mode(state, "IMPORT"), Err(42205));
    let change = state.plan_delete_subject("a", false);
    apply_update(state, change)
        .and_then(|_| set_mode(state, "IMPORT"))
        .expect("it has no versions");
    assert_eq!(register(state, "a", &order(&[NOTE])), Err(42205));
    let imported = with_field(&with_field(&order(&[NOTE]), "id", "1"), "version", "5");
    assert_eq!(
        (register(state, "a", &imported), register(state, "a", &imported)),
        (Ok((5, 1)), Ok((5, 1)))
    );
    assert_eq!(set_mode(state, "IMPORT"), Ok(RegistryMode::Import), "it is the mode already");
}

#[test]
fn a_schema_has_the_guid_of_its_text_and_a_subject_may_name_the_default_context() {
    let state = &mut RegistryState::default();
    register(state, "a", &Json::from_fields([("schema", r#""string""#.into())]))
        .expect("version 1");
    // `printf '"string"' | md5sum`
    assert_eq!(state.ids_of_guid("095d71cf-1255-6b9d-5e33-0ad575b3df5d"), Ok(vec![1]));
    assert_eq!(state.ids_of_guid("a").map_err(|error| error.code), Err(40403));
    assert_eq!(
        [":.:a", ":*:a", ":.other:a"].map(|name| state.resolve_subject(name)),
        ["a", "a", ":.other:a"]
    );
}

#[test]
fn no_version_or_id_follows_the_highest_one() {
    let state = &mut RegistryState::default();
    let highest = i32::MAX.to_string();
    let first = with_field(&with_field(&order(&[ID]), "id", &highest), "version", &highest);
    let second = with_field(&order(&[ID, NOTE_OR_NONE]), "id", "7");

    set_mode(state, "IMPORT").expect("it has no versions");
    assert_eq!(register(state, "a", &first), Ok((i32::MAX, i32::MAX)));
    assert_eq!(register(state, "a", &second), Err(42205), "no version is left");
    assert_eq!(register(state, "a", &with_field(&second, "version", "3")), Ok((3, 7)));

    set_mode(state, "READWRITE").expect("a mode");
    assert_eq!(register(state, "b", &order(&[NOTE])), Err(42205), "no id is left");
    assert_eq!(register(state, "b", &order(&[ID])), Ok((1, i32::MAX)));
}
