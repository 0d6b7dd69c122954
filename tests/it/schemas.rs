//! The schema registry of the built program, over HTTP. `tests/clients/run schemas` has other
//! people's serializers use it.

use crate::http::assert_responses;
use crate::support::metadata::wait_for_topic_setting;
use crate::support::runner::RunToEnd;
use crate::support::{ServerProcess, free_ports, kafkarium_command};
use base64::prelude::{BASE64_STANDARD, Engine};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_schemas::Json;
use kafkarium_schemas::registry::{RegisterSchemaRequest, SchemaRegistry};
use serde_json::{Value, json};
use std::time::Duration;

const REGISTRY_FLAG: &str = "--schema-registry=127.0.0.1:0";

/// The status of an answer, and its body.
fn http_request(
    method: &str,
    url: &str,
    body: Option<&Value>,
    headers: &[(&str, &str)],
) -> (u16, Value) {
    let agent: ureq::Agent = ureq::Agent::config_builder()
        .http_status_as_error(false)
        .timeout_global(Some(Duration::from_mins(1)))
        .build()
        .into();
    let mut request = ureq::http::Request::builder().method(method).uri(url);
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let body = body.map(Value::to_string).unwrap_or_default();
    let mut response = agent
        .run(request.body(body).expect("a request"))
        .unwrap_or_else(|error| panic!("{url}: {error}"));
    let text = response.body_mut().read_to_string().expect("text");
    (
        response.status().as_u16(),
        serde_json::from_str(&text).unwrap_or_else(|_| panic!("{method} {url}: {text}")),
    )
}

fn get(url: &str) -> (u16, Value) {
    http_request("GET", url, None, &[])
}

/// An order with these fields, all of them numbers.
fn order_schema(fields: &[&str]) -> Value {
    let fields: Vec<Value> =
        fields.iter().map(|name| json!({"name": name, "type": "long"})).collect();
    json!({"schema": json!({"type": "record", "name": "Order", "fields": fields}).to_string()})
}

#[test]
fn a_registry_on_this_machine_is_reached_despite_a_proxy_variable() {
    let server = ServerProcess::start_on(1, &[REGISTRY_FLAG], |_| ());
    let url = format!("{}/subjects/orders-value/versions", server.http());
    assert_eq!(http_request("POST", &url, Some(&order_schema(&["id"])), &[]).0, 200);

    // A request to this proxy would never get a response.
    let proxy = std::net::TcpListener::bind("127.0.0.1:0").expect("bound");
    let listed = kafkarium_command(server.folder())
        .env("https_proxy", format!("http://{}", proxy.local_addr().expect("an address")))
        .env("no_proxy", "")
        .env("NO_PROXY", "")
        .args(["schemas", "list", "-b", &server.bootstrap(), "--schema-registry", &server.http()])
        .run_to_end()
        .into_result();
    assert!(listed.as_ref().is_ok_and(|out| out.contains("orders-value")), "{listed:?}");
}

#[test]
fn schemas_survive_whatever_the_cluster_survives() {
    let mut server = ServerProcess::start(&[REGISTRY_FLAG]);
    let orders =
        |server: &ServerProcess| format!("{}/subjects/orders-value/versions", server.http());
    let (status, first) =
        http_request("POST", &orders(&server), Some(&order_schema(&["id", "total"])), &[]);
    assert_eq!((status, &first["id"], &first["version"]), (200, &json!(1), &json!(1)), "{first}");
    // The topic has three replicas: one broker less changes nothing.
    server.ctl("kill leader of _schemas-0");
    let (status, second) =
        http_request("POST", &orders(&server), Some(&order_schema(&["id"])), &[]);
    assert_eq!((status, &second["id"]), (200, &json!(2)), "{second}");
    server.kill_process();
    server.start_process();
    assert_eq!(get(&orders(&server)), (200, json!([1, 2])));
    let (_, last) = get(&format!("{}/latest", orders(&server)));
    assert_eq!((&last["id"], &last["schema"]), (&json!(2), &second["schema"]));
    let (status, error) =
        http_request("POST", &orders(&server), Some(&order_schema(&["number"])), &[]);
    assert_eq!((status, &error["error_code"]), (409, &json!(40901)), "{error}");
    assert!(error["message"].as_str().expect("a sentence").contains("number"), "{error}");
}

#[test]
fn the_rest_api_responds_like_the_confluent_registry() {
    let server = ServerProcess::start(&["--ephemeral", REGISTRY_FLAG]);
    let url = server.http();
    let put =
        |path: &str, body: Value| http_request("PUT", &format!("{url}{path}"), Some(&body), &[]);
    let post =
        |path: &str, body: &Value| http_request("POST", &format!("{url}{path}"), Some(body), &[]);
    let get = |path: &str| get(&format!("{url}{path}"));
    let delete = |path: &str| http_request("DELETE", &format!("{url}{path}"), None, &[]);
    assert_eq!(get("/config"), (200, json!({"compatibilityLevel": "BACKWARD"})));
    assert_eq!(
        put("/config/a%2Fb", json!({"compatibility": "full"})),
        (200, json!({"compatibility": "FULL"}))
    );
    assert_eq!(get("/config/a%2Fb"), (200, json!({"compatibilityLevel": "FULL"})));
    assert_eq!(post("/subjects/a%2Fb/versions", &order_schema(&["id"])).0, 200);
    assert_eq!(get("/subjects"), (200, json!(["a/b"])));
    assert_eq!(get("/schemas/ids/1/versions"), (200, json!([{"subject": "a/b", "version": 1}])));
    assert_eq!(get("/schemas/types"), (200, json!(["AVRO", "JSON", "PROTOBUF"])));
    let (status, found) = post("/subjects/a%2Fb", &order_schema(&["id"]));
    assert_eq!((status, &found["version"], &found["subject"]), (200, &json!(1), &json!("a/b")));
    let (_, verdict) = post(
        "/compatibility/subjects/a%2Fb/versions/latest?verbose=true",
        &order_schema(&["id", "total"]),
    );
    assert_eq!(
        (&verdict["is_compatible"], verdict["messages"].as_array().map(Vec::len)),
        (&json!(false), Some(2))
    );
    assert_eq!(delete("/subjects/a%2Fb"), (200, json!([1])));
    assert_eq!(delete("/subjects/a%2Fb?permanent=true"), (200, json!([1])));
    for (response, expected) in [
        (get("/subjects/a%2Fb/versions"), (404, 40401)),
        (get("/schemas/ids/1"), (404, 40403)),
        (get("/config/a%2Fb"), (404, 40408)),
        (get("/subjects/x/versions/0"), (422, 42202)),
        (put("/config", json!({"compatibility": "SOME"})), (422, 42203)),
        (put("/mode", json!({"mode": "SOME"})), (422, 42204)),
        (post("/subjects/x/versions", &json!({"schema": "{}"})), (422, 42201)),
        (post("/subjects/x/versions", &json!([])), (422, 42201)),
        (get("/nowhere"), (404, 404)),
        (put("/subjects", json!({})), (405, 405)),
        (get("/subjects/%FF/versions"), (400, 400)),
        (post("/subjects/x/versions", &json!({"schema": "x".repeat(2 << 20)})), (413, 413)),
    ] {
        assert_eq!(
            (response.0, response.1["error_code"].as_u64()),
            (expected.0, Some(expected.1)),
            "{}",
            response.1
        );
    }
}

#[test]
fn a_schema_can_be_larger_than_the_default_record() {
    let server = ServerProcess::start(&["--ephemeral", REGISTRY_FLAG]);
    let register = |subject: &str| {
        let body = json!({"schemaType": "PROTOBUF", "schema": format!("// {}\nmessage A {{}}", "x".repeat(1_500_000))});
        http_request(
            "POST",
            &format!("{}/subjects/{subject}/versions", server.http()),
            Some(&body),
            &[],
        )
    };
    assert_eq!(register("a").0, 200);
    // As in a topic that another program has created.
    server.ctl("config alter topic _schemas --set max.message.bytes=1000000");
    wait_for_topic_setting(&server.bootstrap(), "_schemas", "max.message.bytes", "1000000");
    let (status, error) = register("b");
    assert_eq!((status, &error["error_code"]), (422, &json!(42209)), "{error}");
}

#[test]
fn a_registration_inside_a_query_does_not_wait_for_it() {
    let server = ServerProcess::start(&["--ephemeral"]);
    let config = ConnectionConfig::plaintext(&server.bootstrap(), "test").expect("addresses");
    let registry = SchemaRegistry::open(config, 1).expect("a registry");
    let request =
        RegisterSchemaRequest::from_json(&Json::from_fields([("schema", "\"int\"".into())]), false);
    let ids = registry.query(|snapshot| {
        registry.register("a", request?)?;
        Ok((snapshot.max_schema_id(), registry.query(|state| Ok(state.max_schema_id()))?))
    });
    assert_eq!(ids, Ok((0, 1)));
}

#[test]
fn a_request_goes_to_the_route_of_its_path_and_method() {
    let server = ServerProcess::start(&["--ephemeral", REGISTRY_FLAG]);
    let cases = [
        ("HEAD /schemas/types", 200, "content-type: application/vnd.schemaregistry.v1+json\r\n"),
        ("GET /schemas/ids/a%2Fb%20%C3%9F/schema", 404, "a/b ß is not the id of a schema"),
        ("DELETE /subjects/a%2Fb/versions/x", 422, "'x' is not a valid version id"),
        ("GET /config/", 200, "BACKWARD"),
        ("GET /subjects/?deleted=true", 200, "[]"),
        ("GET /subjects/a/versions/", 404, "Subject 'a' not found"),
        ("GET /schemas/ids/7", 404, "Schema 7 not found"),
        ("GET /subjects/%FF/versions/1", 400, "the path is not UTF-8 text"),
        ("PUT /subjects/a/versions/1", 405, "allow: GET,HEAD,DELETE\r\n"),
        ("POST /config/a", 405, "allow: GET,HEAD,PUT,DELETE\r\n"),
        ("GET /subjects/a", 405, "this path does not support the method"),
    ];
    assert_responses(&server.http(), &[], &cases);
    let unknown = ["GET /Subjects", "GET /subjects//versions/1", "GET //subjects", "GET /config//"];
    assert_responses(
        &server.http(),
        &[],
        &unknown.map(|line| (line, 404, "the schema registry has no such page")),
    );
    assert_responses(
        &server.http(),
        &[("origin", "https://example.org")],
        &[("PUT /subjects", 403, "cross-site")],
    );
}

/// What a verb prints.
fn run(server: &ServerProcess, args: &[&str]) -> String {
    run_with_registry(server, &server.http(), args)
}

fn run_with_registry(server: &ServerProcess, url: &str, args: &[&str]) -> String {
    let registry = format!("--schema-registry={url}");
    let mut command = kafkarium_command(server.folder());
    command.args(args).arg(registry).args(["-b", &server.bootstrap()]);
    command.run_to_end().assert_success().stdout
}

#[test]
fn records_are_written_and_read_by_their_schemas() {
    let server = ServerProcess::start(&["--ephemeral", REGISTRY_FLAG]);
    let schema = json!({"type": "record", "name": "Order", "fields": [
        {"name": "id", "type": "long"}, {"name": "city", "type": ["null", "string"], "default": null}]});
    let body = json!({"schema": schema.to_string()});
    let registered = http_request(
        "POST",
        &format!("{}/subjects/orders-value/versions", server.http()),
        Some(&body),
        &[],
    );
    assert_eq!(registered.0, 200, "{}", registered.1);
    server.ctl("topic create orders --partitions 1 --replicas 3");
    let csv = server.folder().join("orders.csv");
    std::fs::write(&csv, "key,id,city\na,1,Bern\nb,2,\n").expect("written");
    run(
        &server,
        &["produce", "orders", "--schema=orders-value", "--format=csv", "--file", "orders.csv"],
    );
    run(
        &server,
        &["produce", "orders", "--schema=orders-value", "--value", r#"{"id":3,"city":"Olten"}"#],
    );
    // Bytes that name the schema, and are no order.
    std::fs::write(server.folder().join("wrong"), r#"{"value_hex":"0000000001"}"#)
        .expect("written");
    run(&server, &["produce", "orders", "--format=json", "--file=wrong"]);
    let read = run(&server, &["consume", "orders", "--from=earliest"]);
    let lines: Vec<&str> = read.lines().collect();
    assert_eq!(
        lines[..3],
        [r#"{"id":1,"city":"Bern"}"#, r#"{"id":2,"city":null}"#, r#"{"id":3,"city":"Olten"}"#]
    );
    assert!(
        lines[3].starts_with("(schema 1: id: it needs 1 byte, and 0 are left)"),
        "{}",
        lines[3]
    );
    let last = run(&server, &["consume", "orders", "--from=earliest", "--output=json"]);
    let last: Value = serde_json::from_str(last.lines().last().expect("a line")).expect("JSON");
    assert_eq!(
        (&last["value_hex"], last["value_error"].is_string()),
        (&json!("0000000001"), true),
        "{last}"
    );
    let sum = run(
        &server,
        &[
            "sql",
            "select sum(value->>'id') from orders where value->>'city' is not null",
            "--output=csv",
        ],
    );
    assert_eq!(sum.lines().last(), Some("4"), "{sum}");
    // The cluster's own readers know its registry without a word.
    assert!(server.ctl("consume orders").contains(r#"{"id":3,"city":"Olten"}"#));
}

#[test]
fn a_file_is_registered_with_its_neighbours_and_a_header_names_its_guid() {
    let address = format!("127.0.0.1:{}", free_ports(1));
    let registry = format!("http://{address}");
    let flags = ["--ephemeral", "--http=127.0.0.1:0", "--schema-registry", &address];
    let server = ServerProcess::start_on(1, &flags, |folder| {
        let order = r#"syntax = "proto3"; import "city.proto"; message Order { City city = 1; }"#;
        let city = r#"syntax = "proto3"; message City { string zip = 1; }"#;
        for (name, text) in [("order.proto", order), ("city.proto", city)] {
            std::fs::write(folder.join(name), text).expect("written");
        }
    });
    let run = |args: &[&str]| run_with_registry(&server, &registry, args);
    run(&["schemas", "register", "orders-value", "order.proto"]);
    let (_, order) = get(&format!("{registry}/subjects/orders-value/versions/1"));
    assert_eq!(order["references"][0]["name"], "city.proto", "{order}");
    let guid = u128::from_str_radix(&order["guid"].as_str().expect("a GUID").replace('-', ""), 16)
        .expect("hexadecimal");
    // The version of the header, the GUID, and the index of the first message.
    let id = BASE64_STANDARD.encode([&[1][..], &guid.to_be_bytes(), &[0]].concat());
    let headers = json!([{"key": "__value_schema_id", "value_base64": id}, {"key": "none", "value_base64": null}]);
    let record = json!({"value_base64": BASE64_STANDARD.encode(b"\x0a\x06\x0a\x048001"), "headers": headers});
    let post = |path: &str, body: Value| {
        http_request(
            "POST",
            &format!("{}{path}", server.http()),
            Some(&body),
            &[("content-type", "application/json")],
        )
    };
    server.ctl("topic create orders --partitions 1");
    assert_eq!(post("/produce", json!({"topic": "orders", "records": [record]})).0, 200);
    let decoded = r#"{"city":{"zip":"8001"}}"#;
    assert_eq!(run(&["consume", "orders"]).trim(), decoded);
    assert_eq!(
        run(&["sql", "select value->>'$.city.zip' z from orders", "--output=csv"]),
        "z\n8001\n"
    );
    let read = &post("/consume", json!({"topic": "orders"})).1[0];
    let bytes = |index: usize| &read["headers"][index]["value_base64"];
    assert_eq!((&read["value"], bytes(0), bytes(1)), (&json!(decoded), &json!(id), &Value::Null));
}

#[test]
fn the_reason_for_an_invalid_record_stays_on_one_line() {
    let server = ServerProcess::start_on(1, &["--ephemeral", REGISTRY_FLAG], |_| ());
    let body = json!({"schemaType": "JSON", "schema": r#"{"additionalProperties":false}"#});
    http_request("POST", &format!("{}/subjects/t-value/versions", server.http()), Some(&body), &[]);
    std::fs::write(server.folder().join("wrong"), b"\0\0\0\0\x01{\"a\\n\\u001b[2J\":1}")
        .expect("written");
    server.ctl("topic create t --partitions 1");
    run(&server, &["produce", "t", "--file=wrong"]);
    let read = run(&server, &["consume", "t"]);
    assert!(
        read.starts_with("(schema 1: ") && read.lines().count() == 1 && !read.contains('\x1b'),
        "{read:?}"
    );
}

#[test]
fn protobuf_and_json_schemas_work_as_well() {
    let server = ServerProcess::start(&["--ephemeral", REGISTRY_FLAG]);
    let protobuf = "syntax = \"proto3\"; message Order { int64 id = 1; string city = 2; }";
    let json = json!({"type": "object", "properties": {"id": {"type": "integer"}}, "additionalProperties": false});
    for (kind, schema, wrong) in [
        ("PROTOBUF", protobuf.to_owned(), protobuf.replace("int64", "string")),
        ("JSON", json.to_string(), json.to_string().replace("integer", "string")),
    ] {
        let topic = kind.to_lowercase();
        let subject = format!("{kind}-value");
        let versions = format!("{}/subjects/{subject}/versions", server.http());
        let (status, response) = http_request(
            "POST",
            &versions,
            Some(&json!({"schemaType": kind, "schema": schema})),
            &[],
        );
        assert_eq!((status, &response["schemaType"]), (200, &json!(kind)), "{response}");
        let (status, response) = http_request(
            "POST",
            &versions,
            Some(&json!({"schemaType": kind, "schema": wrong})),
            &[],
        );
        assert_eq!((status, &response["error_code"]), (409, &json!(40901)), "{response}");
        run(&server, &["produce", &topic, "--schema", &subject, "--value", r#"{"id":7}"#]);
        let read = run(&server, &["consume", &topic, "--from=earliest"]);
        let read: Value =
            serde_json::from_str(read.trim()).unwrap_or_else(|_| panic!("{kind}: {read}"));
        assert_eq!(read["id"], json!(7), "{kind}: {read}");
    }
    let serialized = format!("{}/schemas/ids/1?format=serialized", server.http());
    assert!(
        get(&serialized).1["schema"].as_str().is_some_and(|text| !text.contains(' ')),
        "for who has no parser"
    );
}

/// A page as it comes, which is no JSON.
fn get_text(url: &str) -> String {
    ureq::get(url)
        .call()
        .and_then(|mut response| response.body_mut().read_to_string())
        .unwrap_or_else(|error| panic!("{url}: {error}"))
}

#[test]
fn a_schema_and_its_values_stay_as_they_were_written() {
    let server = ServerProcess::start(&["--ephemeral", REGISTRY_FLAG]);
    let url = server.http();
    let versions = |subject: &str, body: Value| {
        let (status, response) =
            http_request("POST", &format!("{url}/subjects/{subject}/versions"), Some(&body), &[]);
        assert_eq!(status, 200, "{response}");
        response
    };
    let source =
        "syntax = \"proto3\";\n// Of the till.\nmessage Receipt {\n  int64 no = 1; // counted\n}\n";
    versions(
        "receipts-value",
        json!({"schemaType": "PROTOBUF", "schema": source, "metadata": {"properties": {"owner": "till"}}}),
    );
    for path in ["/subjects/receipts-value/versions/latest/schema", "/schemas/ids/1/schema"] {
        assert_eq!(get_text(&format!("{url}{path}")), source);
    }
    let (status, found) =
        get(&format!("{url}/subjects/receipts-value/metadata?key=owner&value=till"));
    assert_eq!((status, &found["version"], &found["schema"]), (200, &json!(1), &json!(source)));
    let (_, response) = get(&format!("{url}/v1/metadata/id"));
    assert!(
        response["scope"]["clusters"]["kafka-cluster"].as_str().is_some_and(|id| !id.is_empty()),
        "{response}"
    );
    let numbers = json!({"type": "object", "properties": {"no": {"type": "integer"}, "sum": {"type": "number"}}});
    versions("sums-value", json!({"schemaType": "JSON", "schema": numbers.to_string()}));
    let value = r#"{"no": 98765432109876543210, "sum":7.50}"#;
    run(&server, &["produce", "sums", "--schema=sums-value", "--value", value]);
    assert_eq!(run(&server, &["consume", "sums", "--from=earliest"]).trim(), value);
}

#[test]
fn pages_of_other_sites_reach_no_schemas() {
    let server = ServerProcess::start(&["--ephemeral", REGISTRY_FLAG]);
    let subjects = format!("{}/subjects", server.http());
    assert_eq!(http_request("GET", &subjects, None, &[("host", "example.org")]).0, 403);
    assert_eq!(http_request("GET", &subjects, None, &[("origin", "http://example.org")]).0, 403);
    assert_eq!(get(&subjects), (200, json!([])));
    assert!(server.events().contains(r#""schema_registry":"http://127.0.0.1:"#));
}
