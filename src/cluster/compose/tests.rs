//! Compose files as projects write them, for each image.

use super::*;
use kafkarium_config::StartMessages;
use kafkarium_config::server_config::{apply_settings, implied_broker_count};
use std::fs;

/// A cluster's options, and what its start reports.
struct Imported {
    options: ClusterOptions,
    messages: StartMessages,
    registry: Option<ImportedRegistry>,
    taken: String,
    left_out: String,
}

impl Imported {
    /// `ID:PORT` of each broker on the listener of the console.
    fn brokers(&self) -> String {
        let brokers = self.options.broker_ids.iter().zip(&self.options.ports);
        brokers.map(|(id, port)| format!("{id}:{port}")).collect::<Vec<_>>().join(" ")
    }

    fn setting(&self, key: &str) -> Option<&str> {
        self.options
            .settings
            .iter()
            .find(|setting| setting.key == key)
            .map(|setting| setting.value.as_str())
    }

    fn topics(&self) -> Vec<String> {
        let describe = |topic: &InitialTopic| {
            let config: String = topic.config.iter().map(|setting| format!(" {setting}")).collect();
            format!(
                "{} {}x{}{config}",
                topic.name,
                topic.partitions.unwrap_or(0),
                topic.replicas.unwrap_or(0)
            )
        };
        self.options.topics.iter().map(describe).collect()
    }
}

/// Reads a folder with these files.
fn import_with(files: &[(&str, &str)], request: ComposeRequest<'_>) -> Result<Imported, String> {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, text) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().expect("below the folder"))
            .and_then(|()| fs::write(&path, text))
            .expect("written");
    }
    let cluster = read_cluster(&ComposeRequest { paths: &[folder.path().to_owned()], ..request });
    let ComposeCluster { settings, topics, registry, taken, left_out, .. } =
        cluster.map_err(|error| error.to_string())?;
    let options = ClusterOptions {
        brokers: implied_broker_count(&settings).expect("known"),
        topics,
        ..Default::default()
    };
    let mut messages = StartMessages::default();
    let options =
        apply_settings(options, settings, &mut messages).map_err(|error| error.to_string())?;
    options.validate()?;
    Ok(Imported {
        options,
        messages,
        registry,
        taken: taken.join("\n"),
        left_out: left_out.join("\n"),
    })
}

fn import(text: &str) -> Imported {
    import_with(&[("compose.yaml", text)], ComposeRequest::default())
        .unwrap_or_else(|reason| panic!("{reason}"))
}

#[test]
fn each_image_has_its_defaults() {
    for (service, expected) in [
        ("{image: 'apache/kafka:4.1.0', ports: ['9092:9092']}", "1:9092"),
        ("{image: confluentinc/confluent-local, ports: ['127.0.0.1:19092:9092/tcp']}", "1:19092"),
        (
            "{image: 'quay.io/debezium/kafka:${TAG:?}', ports: ['9092-9093:9092-9093'], environment: [BROKER_ID=7]}",
            "7:9092",
        ),
        (
            "{image: bitnamilegacy/kafka, ports: [{target: 9092, published: 9094}], environment: [KAFKA_CFG_NODE_ID=0]}",
            "0:9094",
        ),
        ("{image: redpandadata/redpanda, network_mode: host}", "0:9092"),
        (
            "{image: wurstmeister/kafka, ports: ['9092'], environment: {KAFKA_ADVERTISED_HOST_NAME: 192.0.2.1, KAFKA_ZOOKEEPER_CONNECT: 'zk:2181'}}",
            "1001:9092",
        ),
    ] {
        let imported = import(&format!("services:\n  kafka: {service}"));
        assert_eq!(
            (imported.brokers().as_str(), imported.options.advertised_host().as_str()),
            (expected, "localhost")
        );
        assert_eq!(
            (imported.messages.warnings, imported.left_out),
            (Vec::new(), String::new()),
            "{service}"
        );
    }
}

const THREE_BROKERS: &str = r#"
x-common: &common
  KAFKA_CONTROLLER_QUORUM_VOTERS: 9@controller:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:SSL,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
x-broker: &broker
  <<: *common
  KAFKA_PROCESS_ROLES: broker
  KAFKA_LISTENERS: INSIDE://:19092,HOST://:9092
  KAFKA_SSL_KEYSTORE_CREDENTIALS: missing
  KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 5
services:
  controller:
    image: confluentinc/cp-kafka
    environment: {<<: *common, KAFKA_NODE_ID: 9, KAFKA_PROCESS_ROLES: controller}
  c:
    image: confluentinc/cp-kafka
    ports: ["${THIRD:-1}:9092"]
    environment: {<<: *broker, KAFKA_NODE_ID: 2}
  a:
    image: confluentinc/cp-kafka
    ports: ["9999:9999", "1234:9092", "29092:9092"]
    env_file: a.env
    environment:
      <<: *broker
      KAFKA_NODE_ID: 0
      KAFKA_ADVERTISED_LISTENERS: INSIDE://a:19092,HOST://${HOST_IP:-127.0.0.1}:29092
  b:
    extends: c
    ports: !override ["39092:9092"]
    environment: {KAFKA_NODE_ID: 1}
  registry:
    image: confluentinc/cp-schema-registry:8.0.0
    ports: ["18081:8085"]
    environment:
      SCHEMA_REGISTRY_LISTENERS: http://0.0.0.0:8085
      SCHEMA_REGISTRY_SCHEMA_COMPATIBILITY_LEVEL: full
  init:
    image: confluentinc/cp-kafka
    environment: {<<: *broker}
    entrypoint: ["/bin/sh", "-c"]
    command: |
      "
      # The topics
      kafka-topics --bootstrap-server a:19092 --create --if-not-exists --topic orders --replication-factor 3 --partitions 6
      kafka-console-producer --topic orders < /orders.json
      "
  database:
    image: postgres
    environment: ["POSTGRES_PASSWORD=${PASSWORD:?}"]
"#;

#[test]
fn three_brokers_get_their_ids_and_the_ports_of_the_host() {
    let files = [
        ("docker-compose.yml", THREE_BROKERS),
        (".env", "THIRD=49092"),
        ("a.env", "KAFKA_NUM_PARTITIONS=4"),
    ];
    let imported = import_with(&files, ComposeRequest::default()).expect("valid");
    assert_eq!(imported.brokers(), "0:29092 1:39092 2:49092");
    assert_eq!(
        (imported.options.voter_count(), imported.options.dedicated_controllers),
        (0, Some(1))
    );
    assert_eq!(
        (imported.options.advertised_host().as_str(), imported.options.listeners.len()),
        ("127.0.0.1", 0)
    );
    let keys =
        ["num.partitions", "min.insync.replicas", "transaction.state.log.replication.factor"];
    assert_eq!(keys.map(|key| imported.setting(key)), [Some("4"), Some("1"), Some("3")]);
    assert_eq!(
        imported.registry,
        Some(ImportedRegistry { port: 18_081, compatibility: Some("full".to_owned()) })
    );
    assert_eq!(imported.topics(), ["orders 6x3"]);
    assert_eq!(
        imported.left_out,
        "b gets these settings from a, and not its own: num.partitions\n\
         c gets these settings from a, and not its own: num.partitions\n\
         not taken from init: kafka-console-producer (its command, line 4); --init runs such commands\n\
         the port 1234 of a is not opened: HOST has one port here, so use 29092"
    );
    for named in [
        "the listener INSIDE://a:19092",
        "behind it: the port 9999 (a)\n",
        "not started: the service database",
    ] {
        assert!(imported.taken.contains(named), "{named}: {}", imported.taken);
    }
    let variables =
        |name: &str, value: &str| Variables::from([(name.to_owned(), value.to_owned())]);
    let environment = variables("THIRD", "5");
    let overrides = variables("KAFKA_NUM_PARTITIONS", "");
    let changed =
        import_with(&files, ComposeRequest { environment, overrides, ..Default::default() })
            .expect("valid");
    assert_eq!((changed.options.ports[2], changed.setting("num.partitions")), (5, None));
}

#[test]
fn redpanda_has_options_a_registry_and_its_own_tool() {
    let imported = import(
        r#"
services:
  first:
    image: docker.redpanda.com/redpandadata/redpanda:v25.1.1
    ports: ["19092:19092", "18081:18081"]
    command:
      - redpanda start
      - --kafka-addr internal://0.0.0.0:9092,external://0.0.0.0:19092
      - --advertise-kafka-addr internal://first:9092,external://localhost:19092
      - --schema-registry-addr internal://0.0.0.0:8081,external://0.0.0.0:18081
      - --set redpanda.default_topic_partitions=3
  second:
    image: redpandadata/redpanda
    ports: ["29092:29092"]
    command: redpanda start --seeds first:33145 --kafka-addr=internal://0.0.0.0:9092,external://0.0.0.0:29092
  topics:
    image: redpandadata/redpanda
    command: topic create never
    entrypoint: bash -c 'rpk topic create a b -p 2 -c cleanup.policy=compact -X brokers=first:9092 > /dev/null'
"#,
    );
    assert_eq!(
        (imported.brokers().as_str(), imported.setting("num.partitions")),
        ("0:19092 1:29092", Some("3"))
    );
    assert_eq!(imported.registry.as_ref().map(|registry| registry.port), Some(18_081));
    assert_eq!(imported.topics(), ["a 2x0 cleanup.policy=compact", "b 2x0 cleanup.policy=compact"]);
}

#[test]
fn files_come_from_includes_overrides_secrets_and_volumes() {
    let kafka = r#"
services:
  kafka:
    image: bitnami/kafka
    secrets: [passwords]
    environment:
      - KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092,CONTROLLER://:9093
      - KAFKA_CLIENT_PASSWORDS_FILE=/run/secrets/passwords
  init:
    image: bitnami/kafka
    volumes: ["./scripts:/scripts:ro"]
    command: bash /scripts/topics.sh
secrets:
  passwords: {file: passwords.txt}
"#;
    let script = "for t in a b; do\r\n  kafka-topics.sh --create --topic $t\r\ndone\r\nkafka-topics.sh --create --topic $(date)";
    let files = [
        ("compose.yaml", "\u{feff}include: [kafka/kafka.yaml]\r\n"),
        ("compose.override.yaml", "services: {kafka: {ports: ['9094:9092']}}"),
        ("kafka/kafka.yaml", kafka),
        ("kafka/passwords.txt", "hunter2\n"),
        ("kafka/scripts/topics.sh", script),
    ];
    let imported = import_with(&files, ComposeRequest::default()).expect("valid");
    assert_eq!(
        (&imported.options.listeners[0].ports[..], imported.options.users["user"].reveal()),
        (&[9_094][..], "hunter2")
    );
    assert_eq!(imported.topics(), ["a 0x0", "b 0x0"]);
    assert!(imported.left_out.contains("only a shell knows"), "{}", imported.left_out);
}

#[test]
fn one_of_several_clusters_is_taken_with_its_own_topics() {
    let text = r#"
services:
  hidden: {image: apache/kafka}
  east: {image: apache/kafka, ports: ["9092:9092"]}
  west: {image: apache/kafka, ports: ["9093:9092"]}
  init:
    image: apache/kafka
    command: sh -c 'kafka-topics.sh --create --topic e --bootstrap-server east:9092; kafka-topics.sh --create --topic w --bootstrap-server=west:9092'
"#;
    let east = import(text);
    assert_eq!((east.brokers().as_str(), east.topics()), ("1:9092", vec!["e 0x0".to_owned()]));
    assert!(east.taken.contains("--compose-service west"), "{}", east.taken);
    let choose = |name| {
        import_with(
            &[("compose.yml", text)],
            ComposeRequest { service: Some(name), ..Default::default() },
        )
    };
    assert_eq!(
        choose("west").map(|west| (west.brokers(), west.topics())),
        Ok(("1:9093".into(), vec!["w 0x0".into()]))
    );
    assert!(
        choose("init").is_err_and(|reason| reason.ends_with("write one of hidden, east, west"))
    );
}

#[test]
#[ignore = "slow"]
fn a_file_that_cannot_work_is_refused_with_its_cause() {
    let bomb: String = (0..30)
        .map(|level| format!("x{}: &a{} [*a{level}, *a{level}]\n", level + 1, level + 1))
        .collect();
    for (text, expected) in [
        ("services:\n  a: [", "is not a compose file"),
        ("services: {a: {image: x, image: y}}", "Docker Compose refuses it too: correct that line"),
        ("", "it has no `services`"),
        ("services: {database: {image: postgres}}", "no service is a Kafka broker"),
        (
            "services: {k: {image: apache/kafka, environment: ['KAFKA_X=${SECRET:?}']}}",
            "k: the variable SECRET is required",
        ),
        ("services: {k: {image: apache/kafka, extends: k}}", "remove their cycle"),
        (
            &format!("a: &a [{}]\nb: [{}]", "x,".repeat(10_000), "*a,".repeat(10_000)),
            "more than 32 MiB",
        ),
        (&"[".repeat(50_000), "brackets"),
        ("include: [compose.yaml]", "remove their cycle"),
        (&format!("x0: &a0 [1, 1]\n{bomb}"), "is not a compose file"),
    ] {
        let refused = import_with(&[("compose.yaml", text)], ComposeRequest::default())
            .map(drop)
            .expect_err(text);
        assert!(refused.contains(expected), "{text}: {refused}");
    }
}

/// The service of a broker with ZooKeeper, with further variables and keys.
fn broker(id: u16, variables: &str, keys: &str) -> String {
    format!(
        "  k{id}: {{image: wurstmeister/kafka, ports: ['{id}:9092', '1{id}:9093'], {keys}\n    \
         environment: {{KAFKA_BROKER_ID: {id}, KAFKA_ZOOKEEPER_CONNECT: 'zk:2181', {variables}}}}}\n"
    )
}

#[test]
fn each_broker_has_its_rack_and_topics_and_the_rest_is_named() {
    let text = [
        "name: shop\nservices:\n",
        &broker(
            1,
            "KAFKA_BROKER_RACK: a",
            "scale: 2, volumes_from: [x], volumes: ['./s:/opt/kafka/config/server.properties'],",
        ),
        &broker(3, "", "profiles: [large],"),
        &broker(4, "", ""),
        "---\nservices:\n  k4: !reset null\n",
        &broker(
            2,
            "KAFKA_BROKER_RACK: b, KAFKA_NUM_PARTITIONS: 7, KAFKA_CREATE_TOPICS: '${COMPOSE_PROJECT_NAME}:2:1'",
            "",
        ),
    ];
    let imported = import_with(
        &[("compose.yaml", &text.concat()), ("s", "log.retention.ms=1")],
        ComposeRequest::default(),
    )
    .expect("valid");
    assert_eq!(
        (imported.brokers(), imported.topics()),
        ("1:1 2:2".into(), vec!["shop 2x1".into()])
    );
    assert_eq!(imported.options.racks, "a,b".parse().ok());
    assert_eq!(
        ["offsets.topic.replication.factor", "log.retention.ms"].map(|key| imported.setting(key)),
        [Some("1"), None]
    );
    for named in
        ["2 replicas", "volumes_from", "server.properties is not read", "own: num.partitions"]
    {
        assert!(imported.left_out.contains(named), "{named}: {}", imported.left_out);
    }
    assert!(imported.taken.contains("replicas: the service k3"), "{}", imported.taken);
    assert_eq!(
        import(&format!("services:\n{}", broker(3, "", "profiles: [large],"))).brokers(),
        "3:3"
    );
}

#[test]
fn a_listener_for_containers_keeps_its_name_and_their_needs_are_printed() {
    let listeners = "KAFKA_ADVERTISED_LISTENERS: 'A://localhost:9092,B://host.docker.internal:9093', \
                 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'A:PLAINTEXT,B:PLAINTEXT'";
    let imported = import(&format!(
        "services:\n{}  ui: {{image: ui, environment: ['SERVERS=k1:9092']}}",
        broker(1, listeners, "")
    ));
    let listener = &imported.options.listeners[0];
    assert_eq!(listener.host.as_deref(), Some("host.docker.internal"));
    assert!(listener.listen.is_some_and(|address| address.is_loopback()));
    assert!(
        imported
            .left_out
            .contains("ui need --listen 0.0.0.0, the bootstrap server host.docker.internal:11"),
        "{}",
        imported.left_out
    );
}

#[test]
fn a_script_in_a_config_creates_missing_topics_without_a_warning() {
    let imported = import(
        r#"
services:
  kafka: {image: apache/kafka, ports: ["9092:9092"]}
  setup: {image: apache/kafka, working_dir: /s, configs: [{source: s, target: /s/t.sh}], command: bash ./t.sh}
configs:
  s:
    content: |
      set -euo pipefail
      until kafka-topics.sh --list >/dev/null 2>&1; do sleep 1; done
      for entry in a:3 b:1 a:9; do
        if kafka-topics.sh --list | grep -qx "$${entry%:*}"; then continue; fi
        kafka-topics.sh --create --topic "$${entry%:*}" --partitions "$${entry#*:}" || exit 1
      done
"#,
    );
    assert_eq!(
        (imported.topics(), imported.left_out),
        (vec!["a 3x0".into(), "b 1x0".into()], String::new())
    );
}

#[test]
fn an_unset_variable_a_missing_mount_and_an_unknown_wrapper_are_named() {
    let kafka = broker(
        1,
        "KAFKA_NUM_PARTITIONS: '${UNSET}', OTHER: '$$ESCAPED ${OPTIONAL:-1}'",
        "volumes: ['./no:/mnt/shared/config'],",
    );
    let topics = "  init: {image: alpine, command: 'maybe kafka-topics --create --topic t'}";
    let Imported { left_out, .. } = import(&format!("services:\n{kafka}{topics}"));
    let named =
        ["$UNSET is not set", "config does not exist", "another program", "ESCAPED", "OPTIONAL"];
    assert_eq!(
        named.map(|text| left_out.contains(text)),
        [true, true, true, false, false],
        "{left_out}"
    );
}

#[test]
fn only_a_number_without_quotes_loses_its_underscores() {
    let documents = yaml::parse_documents(
        "ä: x\n---\n1_0: [&n 5_000, *n, '5_000', \"5_000\", !!str 5_000, A=5_000, -1_0.5]",
    );
    let expected: yaml_serde::Value =
        yaml_serde::from_str("1_0: [5000, 5000, '5_000', '5_000', '5_000', A=5_000, -10.5]")
            .expect("YAML");
    assert_eq!(documents.expect("YAML")[1], expected);
}

#[test]
fn an_integer_above_64_bits_keeps_its_digits() {
    let documents = yaml::parse_documents(
        "108234567890123456789: [-9223372036854775809, 18_446_744_073_709_551_616, 1]",
    );
    let expected: yaml_serde::Value = yaml_serde::from_str(
        "'108234567890123456789': ['-9223372036854775809', '18446744073709551616', 1]",
    )
    .expect("YAML");
    assert_eq!(documents, Ok(vec![expected]));
}

#[test]
fn of_several_default_files_the_one_that_compose_prefers_is_read() {
    let service =
        |port: u16| format!("services: {{k: {{image: apache/kafka, ports: ['{port}:9092']}}}}");
    let files = [("docker-compose.yaml", &*service(1)), ("docker-compose.yml", &service(2))];
    let imported = import_with(&files, ComposeRequest::default()).expect("valid");
    assert_eq!(imported.brokers(), "1:2");
    assert!(imported.left_out.contains("docker-compose.yaml is not read"), "{}", imported.left_out);
}

#[test]
fn a_listener_that_only_a_later_broker_has_is_named() {
    let listeners = "KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:9092,SSL://localhost:9093'";
    let imported = import(&format!("services:\n{}{}", broker(1, "", ""), broker(2, listeners, "")));
    assert!(imported.left_out.contains("the port 12 of k2 is not opened"), "{}", imported.left_out);
}
