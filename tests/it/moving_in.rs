//! Kafka's own settings start a cluster: a `server.properties`, the variables of its images, a
//! compose file, and `--init`.

use crate::support::metadata::{wait_for_all_brokers, wait_for_topic};
use crate::support::runner::{Ended, RunToEnd};
use crate::support::{ServerProcess, TIMEOUT, free_ports, kafkarium_command};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// Runs a command line with these variables. No signal may end it.
fn run(home: &Path, variables: &[(&str, &str)], line: &str) -> Ended {
    kafkarium_command(home)
        .envs(variables.iter().copied())
        .args(line.split(' '))
        .run_to_end()
        .assert_exited()
}

#[test]
fn a_server_properties_gives_mapped_ports_users_and_a_key_store() {
    let others = free_ports(2);
    let mapped = others;
    let secured = others + 1;
    let key = rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("a certificate");
    let plain = free_ports(1);
    let properties = format!(
        "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n\
         listeners=PLAINTEXT://127.0.0.1:{plain},HOST://:{mapped},SASL_SSL://localhost:{secured},CONTROLLER://:9093\n\
         advertised.listeners=PLAINTEXT://127.0.0.1:{plain},HOST://localhost:29092,SASL_SSL://localhost:{secured}\n\
         listener.security.protocol.map=HOST:PLAINTEXT,CONTROLLER:PLAINTEXT\n\
         listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule \
         required user_ann=\"ann-secret\";\nssl.keystore.type=PEM\nssl.keystore.location=broker.pem\nnum.io.threads=8\n"
    );
    let client = |password: &str| {
        format!(
            "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.username=ann\nsasl.password={password}\n\
             ssl.ca.location=ca.pem\nssl.client.auth=required\n"
        )
    };
    let server = ServerProcess::start_with(plain, 1, &["--config=server.properties"], |folder| {
        let store = format!("{}{}", key.signing_key.serialize_pem(), key.cert.pem());
        let files =
            [("server.properties", properties), ("broker.pem", store), ("ca.pem", key.cert.pem())];
        for (name, text) in
            files.into_iter().chain([("right", client("ann-secret")), ("wrong", client("other"))])
        {
            fs::write(folder.join(name), text).expect("written");
        }
    });
    assert!(server.stderr().contains("no effect here: num.io.threads\n"), "{}", server.stderr());
    assert!(!format!("{}{}", server.stderr(), server.events()).contains("ann-secret"));

    let consumer: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", format!("127.0.0.1:{mapped}"))
        .create()
        .expect("a consumer");
    let metadata = consumer.fetch_metadata(None, TIMEOUT).expect("a response");
    assert_eq!((metadata.brokers()[0].host(), metadata.brokers()[0].port()), ("localhost", 29_092));

    let create = |file: &str| {
        run(
            server.folder(),
            &[],
            &format!("topics create t -b localhost:{secured} --command-config {file}"),
        )
    };
    assert_ne!(create("wrong").exit_code(), 0);
    let ended = create("right");
    let printed = ended.printed();
    assert_eq!(ended.exit_code(), 0, "{printed}");
}

#[test]
fn a_port_in_use_is_changed_where_it_was_set() {
    let home = tempfile::tempdir().expect("a folder");
    let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = taken.local_addr().expect("its address").port();
    let serve =
        |option: String| run(home.path(), &[], &format!("serve --ephemeral --brokers 1 {option}"));
    let ended = serve(format!("--port {port}"));
    let printed = ended.printed();
    assert!(ended.exit_code() == 69 && printed.contains(": --port "), "{printed}");
    let ended = serve(format!("--set listeners=PLAINTEXT://127.0.0.1:{port}"));
    let printed = ended.printed();
    assert!(
        ended.exit_code() == 69
            && printed.contains("change the port in listeners")
            && !printed.contains("--port"),
        "{printed}"
    );
}

#[test]
fn variables_that_cannot_work_are_refused_in_one_message() {
    let home = tempfile::tempdir().expect("a folder");
    let variables = [
        ("KAFKARIUM_FROM_ENV", "true"),
        ("KAFKA_NUM_PARTITIONS", "many"),
        ("KAFKA_CFG_PROCESS_ROLES", "controller"),
        ("KAFKA_CREATE_TOPIC_POLICY_CLASS_NAME", "com.example.Policy"),
    ];
    let ended = run(home.path(), &variables, "serve --ephemeral --port 0");
    let printed = ended.printed();
    assert_eq!(ended.exit_code(), 2, "{printed}");
    assert!(printed.contains("3 settings cannot work"), "{printed}");
    assert!(variables[1..].iter().all(|(name, _)| printed.contains(name)), "{printed}");
}

#[test]
fn init_commands_run_once_and_before_the_cluster_is_ready() {
    let commands = "topics create orders --partitions 1\nschemas register orders-value order.avsc\n\
                    produce orders --schema orders-value <<END\n{\"id\": 7}\nEND\nusers add ann <<END\nann-secret\nEND\n";
    let registry = format!("127.0.0.1:{}", free_ports(1));
    let mut server = ServerProcess::start_on(
        1,
        &["--init=shop.init", "--schema-registry", &registry],
        |folder| {
            let schema =
                r#"{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}]}"#;
            fs::write(folder.join("order.avsc"), schema).expect("written");
            fs::write(folder.join("shop.init"), commands).expect("written");
        },
    );
    let ask = |server: &ServerProcess, line: &str| {
        let variables = [
            ("KAFKARIUM_BOOTSTRAP", &*server.bootstrap()),
            ("KAFKARIUM_SCHEMA_REGISTRY", &format!("http://{registry}")),
        ];
        run(server.folder(), &variables, line).printed()
    };
    assert_eq!(ask(&server, "consume orders"), "{\"id\":7}\n");
    assert!(ask(&server, "users list").contains("ann"));
    assert!(ask(&server, "schemas list").contains("orders-value"));
    server.stop_process();
    server.start_process();
    assert_eq!(ask(&server, "consume orders"), "{\"id\":7}\n", "the record is not written again");
    assert!(!server.stderr().contains("ann-secret"));
}

#[test]
fn a_new_block_of_init_runs_and_one_of_an_earlier_version_does_not() {
    let block = |value: &str| format!("produce orders <<END\n{value}\nEND\n");
    let write =
        |folder: &Path, text: String| fs::write(folder.join("init"), text).expect("written");
    let mut server =
        ServerProcess::start_on(1, &["--init=init"], |folder| write(folder, block("old")));
    server.stop_process();
    let earlier = format!(r#"{{"checksums": [{}]}}"#, crc32c::crc32c(b"produce\0orders"));
    for name in ["data/init.json", "data/init.json.copy"] {
        fs::write(server.folder().join(name), &earlier).expect("written");
    }
    write(server.folder(), block("new") + &block("old") + "kill 1\n");
    server.start_process();
    server.ctl("expect alive = 0");
    server.ctl("start 1");
    assert_eq!(server.ctl("consume orders"), "orders-0@0 old\norders-0@1 new");
}

#[test]
fn a_failed_init_command_ends_the_start_with_its_line() {
    let home = tempfile::tempdir().expect("a folder");
    fs::write(home.path().join("init"), "# The shop\ntopics create orders --replicas 5\n")
        .expect("written");
    let ended = run(
        home.path(),
        &[],
        "serve --ephemeral --brokers 1 --port 0 --init init --ready-file ready",
    );
    let printed = ended.printed();
    assert!(ended.exit_code() != 0 && printed.contains("init, line 2: "), "{printed}");
    assert!(!home.path().join("ready").exists());
}

#[test]
fn init_accepts_a_topic_that_exists_as_its_line_wants_it() {
    let home = tempfile::tempdir().expect("a folder");
    let lines = "topics create orders --partitions 2\ntopics create orders --partitions=2\ntopics create orders --partitions 5\n";
    fs::write(home.path().join("init"), lines).expect("written");
    let ended = run(home.path(), &[], "serve --ephemeral --brokers 1 --port 0 --init init");
    let printed = ended.printed();
    assert!(
        ended.exit_code() == 1
            && printed.contains("line 3: orders already exists, and has 2 partitions"),
        "{printed}"
    );
}

#[cfg(target_os = "linux")]
#[test]
fn a_client_that_waits_for_the_port_finds_the_topics_of_init() {
    use crate::support::eventually;

    let port = free_ports(1);
    let client = std::thread::spawn(move || {
        eventually("the port", || std::net::TcpStream::connect(("127.0.0.1", port)).ok());
        let mut config = ClientConfig::new();
        config
            .set("bootstrap.servers", format!("127.0.0.1:{port}"))
            .set("allow.auto.create.topics", "true");
        let consumer: BaseConsumer = config.create().expect("a consumer");
        let metadata =
            eventually("metadata", || consumer.fetch_metadata(Some("orders"), TIMEOUT).ok());
        metadata.topics()[0].partitions().len()
    });
    let _server = ServerProcess::start_with(port, 1, &["--init=init"], |folder| {
        let lines = "topics create a\ntopics create b\ntopics create c\ntopics create orders --partitions 7\n";
        fs::write(folder.join("init"), lines).expect("written");
    });
    assert_eq!(client.join().expect("it ends"), 7);
}

/// Three brokers whose ids begin with `first_id`, and a helper that creates a topic.
fn compose_file(first_id: u16, first_port: u16) -> String {
    let broker = |index: u16| {
        let id = first_id + index;
        let port = first_port + index;
        format!(
            "  kafka{index}:\n    image: wurstmeister/kafka\n    ports: ['{port}:9092']\n    environment:\n      \
             KAFKA_BROKER_ID: {id}\n      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181\n      \
             KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://127.0.0.1:{port}\n"
        )
    };
    let helper = "  topics:\n    image: confluentinc/cp-kafka\n    command: sh -c 'touch executed; kafka-topics --create \
                  --topic orders --partitions 3 --replication-factor 3'\n";
    format!("services:\n{}{helper}", (0..3).map(broker).collect::<String>())
}

#[test]
fn a_compose_file_gives_a_broker_0_that_fails_over_and_a_data_folder_keeps_its_ids() {
    let port = free_ports(3);
    let write = |folder: &Path, first_id| {
        fs::write(folder.join("compose.yaml"), compose_file(first_id, port))
    };
    let mut server = ServerProcess::start_with(port, 3, &["--compose=."], |folder| {
        write(folder, 0).expect("written")
    });
    assert!(
        server.stderr().contains("has the brokers 0 (kafka0), 1 (kafka1), 2 (kafka2)"),
        "{}",
        server.stderr()
    );
    assert!(!server.folder().join("executed").exists());
    let ports_by_id = |server: &ServerProcess| {
        wait_for_all_brokers(&server.bootstrap());
        wait_for_topic(&server.bootstrap(), "orders");

        let consumer: BaseConsumer = ClientConfig::new()
            .set("bootstrap.servers", server.bootstrap())
            .create()
            .expect("a consumer");
        let metadata = consumer.fetch_metadata(Some("orders"), TIMEOUT).expect("a response");
        assert_eq!(metadata.topics()[0].partitions().len(), 3);
        metadata
            .brokers()
            .iter()
            .map(|broker| (broker.id(), broker.port() - i32::from(port)))
            .collect::<BTreeSet<_>>()
    };
    assert_eq!(ports_by_id(&server), [(0, 0), (1, 1), (2, 2)].into());
    for line in
        ["kill 0", "produce orders --count 30", "start 0", "wait isr orders-0 = 0,1,2 --within 60s"]
    {
        server.ctl(line);
    }
    server.stop_process();
    write(server.folder(), 5).expect("written");
    server.start_process();
    assert_eq!(ports_by_id(&server), [(0, 0), (1, 1), (2, 2)].into());
    let records =
        run(server.folder(), &[], &format!("consume orders -b {}", server.bootstrap())).printed();
    assert_eq!(records.lines().count(), 30, "{records}");
}

#[test]
fn a_simulated_cluster_ignores_the_variables_of_the_users_own_cluster() {
    let home = tempfile::tempdir().expect("a folder");
    let variables =
        [("KAFKARIUM_DATA", "data"), ("KAFKARIUM_INIT", "init"), ("KAFKARIUM_TIMING", "kafka")];
    let output = kafkarium_command(home.path())
        .envs(variables)
        .args(["up", "--sim", "--plain"])
        .run_with_input("status\n");
    assert!(output.is_success() && !home.path().join("data").exists(), "{output:?}");
    assert_eq!(run(home.path(), &variables, "up --sim --plain --data data").exit_code(), 2);

    let printed = run(home.path(), &variables, "serve --incident no-such-incident").printed();
    assert!(
        printed.contains("no-such-incident") && !printed.contains("cannot be used"),
        "{printed}"
    );
}
