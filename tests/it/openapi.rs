//! `openapi.json` against the rules of OpenAPI 3.1, and the program's real responses against its
//! schemas. A missing field in a schema is an error, too: a generated client would not have it.

use crate::support::http::{BackgroundProcess, get_json, http_request};
use crate::support::{ServerProcess, eventually};
use kafkarium_http::OPENAPI_JSON;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

fn openapi_spec() -> Value {
    serde_json::from_str(&OPENAPI_JSON).expect("JSON")
}

fn object(value: &Value) -> &Map<String, Value> {
    value.as_object().unwrap_or_else(|| panic!("no object: {value}"))
}

fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value[key].as_str().unwrap_or_else(|| panic!("no {key} in {value}"))
}

/// What a reference leads to; anything else is itself.
fn resolve_ref<'a>(all: &'a Value, value: &'a Value) -> &'a Value {
    match value["$ref"].as_str() {
        Some(reference) => {
            let path = reference
                .strip_prefix('#')
                .unwrap_or_else(|| panic!("{reference} leads elsewhere"));
            all.pointer(path).unwrap_or_else(|| panic!("{reference} leads nowhere"))
        }
        None => value,
    }
}

/// That an object has no other keys than these, and has the first of them.
fn assert_keys(what: &str, value: &Value, needed: &[&str], allowed: &[&str]) {
    let keys = object(value);
    for key in keys.keys() {
        assert!(
            needed.contains(&key.as_str()) || allowed.contains(&key.as_str()),
            "{what} has no field {key}"
        );
    }
    needed.iter().for_each(|key| assert!(keys.contains_key(*key), "{what} lacks {key}"));
}

/// Every reference in a value.
fn collect_refs(value: &Value, found: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) => {
            found.extend(fields.get("$ref").and_then(Value::as_str).map(str::to_owned));
            fields.values().for_each(|value| collect_refs(value, found));
        }
        Value::Array(items) => items.iter().for_each(|value| collect_refs(value, found)),
        _ => {}
    }
}

fn check_operation(all: &Value, path: &str, method: &str, operation: &Value) {
    let what = format!("{method} {path}");
    let allowed = ["description", "parameters", "requestBody", "security"];
    assert_keys(&what, operation, &["summary", "operationId", "responses"], &allowed);
    let in_path: BTreeSet<&str> =
        path.split('{').skip(1).filter_map(|part| part.split('}').next()).collect();
    let mut declared = BTreeSet::new();
    for parameter in operation["parameters"].as_array().into_iter().flatten() {
        let parameter = resolve_ref(all, parameter);
        assert_keys(&what, parameter, &["name", "in", "schema"], &["description", "required"]);
        let name = text(parameter, "name");
        let location = text(parameter, "in");
        assert!(
            ["query", "header", "path", "cookie"].contains(&location),
            "{what}: {name} is in {location}"
        );
        assert_eq!(
            location == "path",
            in_path.contains(name),
            "{what}: {name} is no part of the path, or is one"
        );
        assert!(
            location != "path" || parameter["required"] == json!(true),
            "{what}: {name} has to be required"
        );
        assert!(declared.insert((name, location)), "{what}: {name} is declared twice");
        check_schema(all, &parameter["schema"], &what);
    }
    assert!(
        in_path.iter().all(|name| declared.contains(&(*name, "path"))),
        "{what}: a part of the path is not declared"
    );
    let mut contents = Vec::new();
    for (status, response) in object(&operation["responses"]) {
        let is_status = status == "default"
            || (status.len() == 3
                && status.starts_with(['1', '2', '3', '4', '5'])
                && (status.ends_with("XX") || status.parse::<u16>().is_ok()));
        assert!(is_status, "{what}: {status} is no status");
        let response = resolve_ref(all, response);
        assert_keys(&what, response, &["description"], &["content"]);
        contents.push(&response["content"]);
    }
    if let Some(body) = operation.get("requestBody") {
        assert_keys(&what, body, &["content"], &["description", "required"]);
        contents.push(&body["content"]);
    }
    for (kind, content) in contents.into_iter().filter_map(Value::as_object).flatten() {
        assert!(kind.contains('/'), "{what}: {kind} is no media type");
        assert_keys(&what, content, &[], &["schema"]);
        content.get("schema").into_iter().for_each(|schema| check_schema(all, schema, &what));
    }
}

/// That a schema is one, in the words that [`schema_error`] knows.
fn check_schema(all: &Value, schema: &Value, what: &str) {
    const TYPES: [&str; 7] = ["null", "boolean", "integer", "number", "string", "array", "object"];
    let keywords = [
        "$ref",
        "type",
        "description",
        "format",
        "minimum",
        "enum",
        "items",
        "oneOf",
        "properties",
        "required",
        "additionalProperties",
        "propertyNames",
    ];
    assert_keys(what, schema, &[], &keywords);
    resolve_ref(all, schema);
    schema_types(schema)
        .iter()
        .for_each(|name| assert!(TYPES.contains(name), "{what}: {name} is not a type"));
    let properties = schema["properties"].as_object();
    for name in schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        assert!(
            properties.is_some_and(|all| all.contains_key(name)),
            "{what}: {name} is required and not described"
        );
    }
    let inner = ["items", "additionalProperties", "propertyNames"]
        .into_iter()
        .filter_map(|key| schema.get(key));
    // `false` allows nothing.
    let inner = inner.filter(|schema| !schema.is_boolean());
    let inner = inner.chain(schema["oneOf"].as_array().into_iter().flatten());
    inner
        .chain(properties.into_iter().flat_map(Map::values))
        .for_each(|schema| check_schema(all, schema, what));
}

fn schema_types(schema: &Value) -> Vec<&str> {
    match &schema["type"] {
        Value::String(one) => vec![one],
        Value::Array(several) => several.iter().filter_map(Value::as_str).collect(),
        _ => Vec::new(),
    }
}

/// Why a value does not fit a schema. A field that the schema does not name is one reason.
fn schema_error(all: &Value, schema: &Value, value: &Value, location: &str) -> Option<String> {
    let schema = resolve_ref(all, schema);
    if let Some(choices) = schema["oneOf"].as_array() {
        let errors: Vec<Option<String>> =
            choices.iter().map(|choice| schema_error(all, choice, value, location)).collect();
        let fitting = errors.iter().filter(|error| error.is_none()).count();
        return (fitting != 1)
            .then(|| format!("{location}: {fitting} of the choices fit: {errors:?}"));
    }
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    let types = schema_types(schema);
    let fits = types.is_empty()
        || types.contains(&kind)
        || (kind == "integer" && types.contains(&"number"));
    if !fits {
        return Some(format!("{location}: {value} is of type {kind}, and not {types:?}"));
    }
    if schema["enum"].as_array().is_some_and(|known| !known.contains(value)) {
        return Some(format!("{location}: {value} is none of {}", schema["enum"]));
    }
    if value.as_f64().zip(schema["minimum"].as_f64()).is_some_and(|(value, least)| value < least) {
        return Some(format!("{location}: {value} is less than {}", schema["minimum"]));
    }
    match value {
        Value::Array(items) => {
            let inner = |(index, item)| {
                schema_error(all, schema.get("items")?, item, &format!("{location}[{index}]"))
            };
            items.iter().enumerate().find_map(inner)
        }
        Value::Object(fields) if !types.is_empty() => {
            let required =
                schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let missing = required.into_iter().find(|name| !fields.contains_key(*name));
            let inner = |(name, field): (&String, &Value)| {
                let location = format!("{location}.{name}");
                let others = schema.get("additionalProperties").filter(|schema| schema.is_object());
                match schema["properties"].get(name).or(others) {
                    Some(schema) => schema_error(all, schema, field, &location),
                    None => Some(format!("{location} is not described")),
                }
            };
            missing
                .map(|name| format!("{location}.{name} is missing"))
                .or_else(|| fields.iter().find_map(inner))
        }
        _ => None,
    }
}

#[test]
fn the_description_keeps_the_rules_of_openapi() {
    let all = openapi_spec();
    assert_keys(
        "the description",
        &all,
        &["openapi", "info", "paths"],
        &["components", "security", "servers"],
    );
    assert!(text(&all, "openapi").starts_with("3.1."));
    assert_keys("info", &all["info"], &["title", "version"], &["description", "license"]);
    let mut names = BTreeSet::new();
    for (path, methods) in object(&all["paths"]) {
        assert!(path.starts_with('/'), "{path}");
        for (method, operation) in object(methods) {
            assert!(["get", "post"].contains(&method.as_str()), "{method} {path}");
            assert!(
                names.insert(text(operation, "operationId")),
                "{method} {path}: its name is another one's, too"
            );
            check_operation(&all, path, method, operation);
        }
    }
    for (name, schema) in object(&all["components"]["schemas"]) {
        check_schema(&all, schema, name);
    }
    let schemes = object(&all["components"]["securitySchemes"]);
    let required_schemes =
        all["security"].as_array().into_iter().flatten().flat_map(|choice| object(choice).keys());
    required_schemes
        .for_each(|name| assert!(schemes.contains_key(name), "{name} is no security scheme"));
    let mut used = BTreeSet::new();
    collect_refs(&all, &mut used);
    for kind in ["schemas", "responses"] {
        for name in object(&all["components"][kind]).keys() {
            assert!(
                used.contains(&format!("#/components/{kind}/{name}")),
                "{name} is described for nobody"
            );
        }
    }
}

#[test]
fn what_does_not_fit_a_schema_is_found() {
    let all = openapi_spec();
    let fits = |name: &str, value: Value| {
        schema_error(&all, &json!({ "$ref": format!("#/components/schemas/{name}") }), &value, "it")
            .unwrap_or_default()
    };
    assert_eq!(fits("Problem", json!({ "error": "no" })), "");
    assert!(fits("Problem", json!({})).contains("it.error is missing"));
    assert!(fits("Problem", json!({ "error": 1 })).contains("it.error: 1 is of type integer"));
    assert!(
        fits("Problem", json!({ "error": "no", "more": 1 })).contains("it.more is not described")
    );
}

/// What the pages of a program answer, held against the description.
fn check_responses(url: &str) {
    let all = openapi_spec();
    for (path, methods) in object(&all["paths"]) {
        let response = |method: &str| {
            &methods[method]["responses"]["200"]["content"]["application/json"]["schema"]
        };
        if !response("get").is_null() {
            assert_eq!(
                schema_error(&all, response("get"), &get_json(url, path), path),
                None,
                "{url}"
            );
        }
        for parameter in methods["get"]["parameters"].as_array().into_iter().flatten() {
            if !response("get").is_null() {
                let query = format!("{path}?{}=orders", text(parameter, "name"));
                assert_eq!(
                    schema_error(&all, response("get"), &get_json(url, &query), &query),
                    None,
                    "{url}"
                );
            }
        }
    }
    let command = |line: &str| {
        let (status, response) = http_request(
            url,
            "POST /command",
            &[("content-type", "application/json")],
            &json!({ "line": line }).to_string(),
        );
        let response: Value = serde_json::from_str(&response).expect("JSON");
        let schema = &all["paths"]["/command"]["post"]["responses"]["200"]["content"]["application/json"]
            ["schema"];
        assert_eq!((status, schema_error(&all, schema, &response, line)), (200, None), "{url}");
    };
    ["status", "kil 2"].into_iter().for_each(command);
    let (status, error) = http_request(url, "GET /groups?gruop=a", &[], "");
    let error = serde_json::from_str(&error).expect("JSON");
    assert_eq!(
        (
            status,
            schema_error(&all, &json!({ "$ref": "#/components/schemas/Problem" }), &error, "it")
        ),
        (400, None)
    );
}

/// Writes and reads a record, and sends requests that are refused.
fn check_record_responses(url: &str) {
    let all = openapi_spec();
    let record =
        json!({ "value_base64": "/w==", "headers": [{ "key": "source", "value": "web" }] });
    for (path, request, expected) in [
        ("/produce", json!({ "topic": "orders", "records": [record] }), "200"),
        (
            "/produce",
            json!({ "topic": "orders", "records": [{ "value_base64": "no base64" }] }),
            "4XX",
        ),
        ("/produce", json!({ "topic": "orders", "records": [{ "partition": -1 }] }), "4XX"),
        ("/produce", json!({ "topic": "no name", "records": [{}] }), "4XX"),
        ("/consume", json!({ "topic": "orders" }), "200"),
        ("/consume", json!({ "topic": "orders", "wher": "" }), "4XX"),
        ("/consume", json!({ "topic": "orders", "count": 1_000, "within_ms": 0 }), "504"),
    ] {
        let json = ("content-type", "application/json");
        let (status, body) =
            http_request(url, &format!("POST {path}"), &[json], &request.to_string());
        assert_eq!(status.to_string(), expected.replace('X', "0"), "{request}: {body}");
        let schema = &all["paths"][path]["post"]["responses"][expected]["content"]["application/json"]
            ["schema"];
        assert_eq!(
            schema_error(&all, schema, &serde_json::from_str(&body).expect("JSON"), path),
            None
        );
    }
}

#[test]
fn responses_match_their_schemas() {
    let server = ServerProcess::start(&["--ephemeral", "--http", "127.0.0.1:0"]);
    check_responses(&server.http());
    server.ctl("topic create orders --partitions 2 --replicas 3");
    server.ctl("produce orders --count 20");
    check_record_responses(&server.http());
    server.ctl("consume orders --group orders --max 10");
    server.ctl("demo");
    let is_read = |url: &str| {
        let groups = get_json(url, "/groups");
        groups.as_array()?.iter().any(|group| group["members"][0].is_object()).then_some(())
    };
    eventually("a group has members", || is_read(&server.http()));
    server.ctl("link cut 1 2");
    check_responses(&server.http());
    assert_eq!(get_json(&server.http(), "/groups?group=orders").as_array().map(Vec::len), Some(1));
    assert_eq!(get_json(&server.http(), "/groups?group=nobody"), json!([]));
    let attached =
        BackgroundProcess::start(&["attach", "-b", &server.bootstrap(), "--plain", "--http", "0"]);
    eventually("a group is seen from outside", || is_read(&attached.url()));
    check_responses(&attached.url());
    let simulated =
        BackgroundProcess::start(&["up", "--sim", "--seed", "7", "--plain", "--http", "0"]);
    check_responses(&simulated.url());
}
