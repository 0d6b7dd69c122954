//! Settings as users bring them: in `--set`, in a file, and in the variables of the three images.

use super::*;
use crate::security::cert_resolver::SslClientAuth;
use kafkarium_engine::access::SaslMechanism;
use kafkarium_net::client_config::SecurityProtocol;
use std::collections::BTreeMap;
use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

/// The options that result from settings, and what a start would report.
type Applied = Result<(ClusterOptions, StartMessages), String>;

fn apply(
    options: ClusterOptions,
    settings: BrokerSettings,
    mut messages: StartMessages,
) -> Applied {
    let applied = apply_settings(options, settings, &mut messages);
    applied.map(|options| (options, messages)).map_err(|error| error.to_string())
}

fn apply_options(settings: &[&str]) -> Applied {
    let settings = settings.iter().map(|setting| setting.parse().expect("KEY=VALUE")).collect();
    let options = ClusterOptions { settings, ..ClusterOptions::default() };
    apply(options, BrokerSettings::default(), StartMessages::default())
}

fn to_variables(lines: &[&str]) -> BTreeMap<String, String> {
    let pairs = lines.iter().map(|line| line.split_once('=').expect("NAME=VALUE"));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Applies variables as the image does, with all its folders at `mounted`.
fn apply_variables(lines: &[&str], mounted: &Path) -> Applied {
    let targets = ["/mnt/shared/config", "/etc/kafka/secrets", "/opt/bitnami/kafka/config/certs"]
        .map(Path::new);
    let folders = ContainerFiles::from_mounts(
        targets.iter().chain([&mounted]).map(|at| (at.into(), mounted.into())).collect(),
    );
    let mut settings = BrokerSettings::default();
    folders.mounted_properties().map(|path| settings.add_file(&path)).transpose()?;
    settings.add_variables(&to_variables(lines), &folders);
    let options = ClusterOptions {
        brokers: implied_broker_count(&settings).unwrap_or(3),
        listen: Ipv4Addr::UNSPECIFIED.into(),
        advertise: Some("localhost".to_owned()),
        ..ClusterOptions::default()
    };
    apply(options, settings, StartMessages::default())
}

fn without_files(lines: &[&str]) -> Applied {
    apply_variables(lines, tempfile::tempdir().expect("a folder").path())
}

#[test]
fn listeners_are_read_as_kafka_writes_them() {
    let (options, messages) = apply_options(&[
        "listeners=INTERNAL://:19092,CLIENTS://127.0.0.1:19192,SSL://:19292",
        "listener.security.protocol.map=INTERNAL:PLAINTEXT,CLIENTS:SASL_SSL",
        "advertised.listeners=CLIENTS://lab.example:19192",
        "ssl.client.auth=required",
        "sasl.enabled.mechanisms=SCRAM-SHA-256",
        "num.partitions=6",
    ])
    .expect("fine");
    assert_eq!(
        (options.first_port, options.settings.len(), messages.warnings),
        (19_092, 1, Vec::new())
    );
    let listeners: Vec<_> = options
        .listeners
        .iter()
        .map(|one| (one.name.as_str(), one.protocol, one.first_port))
        .collect();
    assert_eq!(
        listeners,
        [("CLIENTS", SecurityProtocol::SaslSsl, 19_192), ("SSL", SecurityProtocol::Ssl, 19_292)]
    );
    let clients = &options.listeners[0];
    assert_eq!(clients.host.as_deref(), Some("lab.example"));
    assert_eq!(
        (clients.client_auth, clients.mechanisms.as_slice()),
        (SslClientAuth::None, &[SaslMechanism::ScramSha256][..])
    );
    assert_eq!(options.listeners[1].client_auth, SslClientAuth::Required);
    assert_eq!(
        apply_options(&["num.partitions=6"]).map(|(options, _)| options.listeners),
        Ok(Vec::new())
    );
}

#[test]
fn settings_with_the_prefix_of_a_listener_override_the_general_ones() {
    let (options, _) = apply_options(&[
        "listeners=PLAINTEXT://:19092,SASL_SSL://:19192,SSL://:19292",
        "ssl.client.auth=requested",
        "sasl.enabled.mechanisms=SCRAM-SHA-256",
        "listener.name.sasl_ssl.ssl.client.auth=required",
        "listener.name.sasl_ssl.sasl.enabled.mechanisms=PLAIN",
        "listener.name.sasl_ssl.oauthbearer.sasl.oauthbearer.expected.audience=shop",
        "listener.name.ssl.ssl.client.auth=none",
    ])
    .expect("fine");
    let client_auth: Vec<_> =
        options.listeners.iter().map(|listener| listener.client_auth).collect();
    assert_eq!(client_auth, [SslClientAuth::Required, SslClientAuth::None]);
    assert_eq!(options.listeners[0].mechanisms, [SaslMechanism::Plain]);
    assert_eq!(
        options.settings,
        ["sasl.oauthbearer.expected.audience=shop".parse().expect("a setting")]
    );
}

#[test]
fn settings_that_describe_what_the_cluster_does_are_accepted_without_a_warning() {
    let applied = apply_options(&[
        "node.id=1",
        "process.roles=broker,controller",
        "listeners=PLAINTEXT://localhost:9092,CONTROLLER://:9093",
        "advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
        "controller.listener.names=CONTROLLER",
        "inter.broker.listener.name=PLAINTEXT",
        "group.coordinator.rebalance.protocols=classic,consumer,streams,share",
    ]);
    let advertise = Some("localhost".to_owned());
    let options = ClusterOptions {
        advertise,
        has_configured_listeners: true,
        has_named_plain_host: true,
        ..ClusterOptions::default()
    };
    assert_eq!(applied, Ok((options, StartMessages::default())));
}

#[test]
fn one_error_has_every_setting_that_cannot_work() {
    let cases = [
        (
            "listeners=PLAINTEXT://:9092,OUTSIDE://:9093",
            "add OUTSIDE:PLAINTEXT to listener.security.protocol.map",
        ),
        ("advertised.listeners=INSIDE://lab:9092", "there is no listener INSIDE"),
        ("process.roles=controller", "this node has no broker"),
        ("ssl.client.auth=perhaps", "none, requested or required"),
        ("sasl.enabled.mechanisms=GSSAPI", "GSSAPI"),
        ("listener.name.other.ssl.client.auth=none", "no listener of this name"),
        (
            "sasl.jaas.config=com.example.Ldap required password=\"hunter2\";",
            "`kafkarium users add`",
        ),
        ("create.topic.policy.class.name=com.example.Policy", "cannot run a Java class"),
        ("remote.log.storage.system.enable=true", "no tiered storage"),
        ("num.partitions=none", "num.partitions"),
        ("num.partition=1", "did you mean num.partitions?"),
    ];
    let refused = apply_options(&cases.map(|(setting, _)| setting)).expect_err("invalid");
    for (setting, reason) in cases {
        let place = format!("--set {}: ", setting.split('=').next().expect("a key"));
        assert!(
            refused.lines().any(|line| line.contains(&place) && line.contains(reason)),
            "{setting}: {refused}"
        );
    }
    assert!(!refused.contains("hunter2"), "{refused}");
    assert!(
        apply_options(&["listeners=9092"])
            .is_err_and(|reason| reason.contains("write NAME://HOST:PORT"))
    );
}

#[test]
fn the_variables_of_one_node_start_one_broker_and_list_what_has_no_effect() {
    let (options, messages) = without_files(&[
        "CLUSTER_ID=shop-1",
        "KAFKA_LISTENERS=INSIDE://broker:29092,CONTROLLER://broker:29093,HOST://0.0.0.0:9092",
        "KAFKA_ADVERTISED_LISTENERS=INSIDE://broker:29092,HOST://localhost:9092",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=INSIDE:PLAINTEXT,HOST:PLAINTEXT",
        "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
        "KAFKA_NUM_PARTITIONS=7",
        "KAFKA_NUM_PARTITON=7",
        "KAFKA_NUM_IO_THREADS=2",
        "KAFKA_HEAP_OPTS=-Xmx1G",
        "KAFKA_LOG_DIRS=/logs",
        "KAFKA_SSL_KEY_PASSWORD=hunter2",
        "KAFKARIUM_DATA=/data",
    ])
    .expect("fine");
    assert_eq!((options.brokers, options.cluster_id.as_deref()), (1, Some("shop-1")));
    assert!(options.settings.contains(&"num.partitions=7".parse().expect("a setting")));
    assert_eq!(
        options.listener_lines(),
        [
            "INSIDE on 0.0.0.0:29092, advertised as broker:29092",
            "PLAINTEXT on 0.0.0.0:9092, advertised as localhost:9092"
        ]
    );
    assert_eq!(
        messages.warnings,
        [
            "these settings have no effect here: KAFKA_NUM_PARTITON (did you mean num.partitions?), KAFKA_SSL_KEY_PASSWORD"
        ]
    );
    assert_eq!(
        messages.notices,
        [
            "not needed, and of no effect here: KAFKA_HEAP_OPTS, KAFKA_LOG_DIRS, KAFKA_NUM_IO_THREADS"
        ]
    );
}

#[test]
fn the_first_of_three_nodes_starts_three_brokers_on_mapped_ports() {
    let (options, _) = without_files(&[
        "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@a:9093,1@b:9093,2@c:9093",
        "KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER",
        "KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093",
        "KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://localhost:29092",
    ])
    .expect("fine");
    assert_eq!(
        (options.brokers, options.voter_count(), options.is_plain_listener_internal),
        (3, 3, true)
    );
    assert_eq!((options.first_port, options.listen.is_loopback()), (0, true));
    assert_eq!(
        options.listener_lines()[0],
        "PLAINTEXT on 0.0.0.0:9092-9094, advertised as localhost:29092-29094"
    );
    let brokers = |lines: &[&str]| without_files(lines).map(|(options, _)| options.brokers);
    assert_eq!(
        brokers(&["KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1", "KAFKA_DEFAULT_REPLICATION_FACTOR=2"]),
        Ok(2)
    );
    assert_eq!(brokers(&["KAFKA_NUM_PARTITIONS=2"]), Ok(3));
}

#[test]
fn without_listeners_a_broker_listens_on_the_advertised_ports() {
    let (options, _) =
        without_files(&["KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:29092"]).expect("fine");
    assert_eq!((options.first_port, options.is_plain_listener_internal), (29_092, false));
    let (options, _) =
        without_files(&["KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092"]).expect("fine");
    let machine = rustix::system::uname().nodename().to_string_lossy().into_owned();
    assert!(options.listener_lines()[0].ends_with(&format!("advertised as {machine}:9092")));
}

#[test]
fn users_come_from_a_jaas_line_a_jaas_file_and_the_lists_of_bitnami() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("jaas.conf");
    fs::write(
        &file,
        format!(
            "KafkaServer {{ {PLAIN_MODULE} user_bo=\"2\"; }};\nClient {{ A required user_no=x; }};"
        ),
    )
    .expect("written");
    let line = format!(
        "KAFKA_LISTENER_NAME_SASL__PLAINTEXT_PLAIN_SASL_JAAS_CONFIG={PLAIN_MODULE} user_ann=\"1\";"
    );
    let variables = [
        "KAFKA_LISTENERS=SASL_PLAINTEXT://:9092",
        &line,
        &format!("KAFKA_OPTS=-Djava.security.auth.login.config={}", file.display()),
        "KAFKA_CLIENT_USERS=cy,di",
        "KAFKA_CLIENT_PASSWORDS=3,4",
    ];
    let (options, messages) = apply_variables(&variables, folder.path()).expect("fine");
    let users: Vec<_> = options
        .users
        .iter()
        .map(|(user, password)| format!("{user}={}", password.reveal()))
        .collect();
    assert_eq!((users.join(" ").as_str(), messages.warnings.len()), ("ann=1 bo=2 cy=3 di=4", 0));
    let twice =
        [&variables[..3], &["KAFKA_CLIENT_USERS=ann", "KAFKA_CLIENT_PASSWORDS=hunter2"]].concat();
    let refused = apply_variables(&twice, folder.path()).expect_err("two passwords");
    assert!(
        refused.contains("ann has another password") && !refused.contains("hunter2"),
        "{refused}"
    );
}

#[test]
fn users_need_a_super_user_without_a_login_unless_the_plain_listener_is_internal() {
    let users = format!("sasl.jaas.config={PLAIN_MODULE} user_ann=\"1\";");
    let authorizer = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer";
    assert!(apply_options(&[&users, authorizer, "listeners=SASL_PLAINTEXT://:9092"]).is_ok());
    let open = "listeners=SASL_PLAINTEXT://:9092,PLAINTEXT://:9192";
    assert!(
        apply_options(&[&users, authorizer, open])
            .is_err_and(|reason| reason.contains("add User:ANONYMOUS"))
    );
    assert!(apply_options(&[&users, authorizer, open, "super.users=User:ANONYMOUS"]).is_ok());
}

#[test]
fn a_key_store_and_a_properties_file_come_from_the_mounted_folders() {
    let folder = tempfile::tempdir().expect("a folder");
    let key = rcgen::KeyPair::generate().expect("a key");
    let certificate = rcgen::CertificateParams::default().self_signed(&key).expect("signed");
    fs::write(folder.path().join("broker.pem"), certificate.pem() + &key.serialize_pem())
        .expect("written");
    fs::write(
        folder.path().join("server.properties"),
        "\u{feff}listeners=SSL://:9093\r\nnum.partitions=2\r\n",
    )
    .expect("written");
    let (options, messages) = apply_variables(
        &["KAFKA_SSL_KEYSTORE_FILENAME=broker.pem", "KAFKA_NUM_PARTITIONS=5"],
        folder.path(),
    )
    .expect("fine");
    assert!(
        !options.listeners[0].stores.uses_issued_certificates() && messages.warnings.is_empty()
    );
    assert_eq!(
        options.settings,
        ["num.partitions=5".parse().expect("a setting")],
        "a variable overrides the file"
    );
    let missing =
        ["KAFKA_SSL_KEYSTORE_FILENAME=other.jks", "KAFKA_SSL_KEYSTORE_CREDENTIALS=hunter2"];
    let refused = apply_variables(&missing, folder.path()).expect_err("no such files");
    assert!(
        refused.starts_with("2 settings")
            && refused.contains("other.jks")
            && !refused.contains("hunter2"),
        "{refused}"
    );
}

#[test]
fn only_settings_of_brokers_count_as_unused_variables() {
    assert_eq!(
        unused_variables_warning(&to_variables(&[
            "KAFKA_BOOTSTRAP_SERVERS=a:1",
            "KAFKA_HOME=/opt"
        ])),
        None
    );
    let warning =
        unused_variables_warning(&to_variables(&["KAFKA_NUM_PARTITIONS=7", "KAFKA_CFG_NODE_ID=0"]));
    assert_eq!(
        warning.as_deref(),
        Some(
            "these variables are not used without --from-env: KAFKA_CFG_NODE_ID, KAFKA_NUM_PARTITIONS"
        )
    );
}

#[test]
fn a_variable_has_the_escapes_of_a_properties_file() {
    // A literal and a folded scalar of YAML.
    for separator in [" \\\n  ", " \\ "] {
        let login = format!(
            "KAFKA_SASL_JAAS_CONFIG={PLAIN_MODULE}{separator}user_ann=\"a\"{separator}user_bob=\"b\";\n"
        );
        let (options, _) =
            without_files(&["KAFKA_LISTENERS=SASL_PLAINTEXT://:9092", &login]).expect("valid");
        assert_eq!(options.users.keys().collect::<Vec<_>>(), ["ann", "bob"]);
    }
}

#[test]
fn listeners_on_neighbouring_ports_take_turns() {
    let map = "listener.security.protocol.map=ONE:PLAINTEXT,TWO:PLAINTEXT,FAR:PLAINTEXT";
    let (options, _) =
        apply_options(&["listeners=ONE://:9092,TWO://:9093,FAR://:19092", map]).expect("fine");
    assert_eq!(
        (options.ports.as_slice(), options.validate()),
        (&[9_092, 9_094, 9_096][..], Ok(()))
    );
    let others: Vec<_> = options.listeners.iter().map(|listener| listener.ports.clone()).collect();
    assert_eq!(others, [vec![9_093, 9_095, 9_097], Vec::new()]);
    assert!(
        apply_options(&["listeners=ONE://:9092,TWO://:9092", map])
            .is_err_and(|reason| reason.contains("TWO"))
    );
}

#[test]
fn the_variables_of_wurstmeister_and_debezium_describe_one_node_with_topics() {
    for prefix in ["KAFKA_", ""] {
        let lines = [
            "ADVERTISED_HOST_NAME=lab",
            "ADVERTISED_PORT=29092",
            "CREATE_TOPICS=orders:3:1, prices:1:1:compact",
        ];
        let lines = lines.map(|line| format!("{prefix}{line}"));
        let (options, messages) =
            without_files(&lines.each_ref().map(String::as_str)).expect("fine");
        assert_eq!((options.brokers, messages.warnings.len()), (1, 0));
        assert_eq!(
            options.listener_lines()[0],
            "PLAINTEXT on 0.0.0.0:9092, advertised as lab:29092"
        );
        let topics: Vec<_> = options
            .topics
            .iter()
            .map(|one| (&*one.name, one.partitions, one.config.len()))
            .collect();
        assert_eq!(topics, [("orders", Some(3), 0), ("prices", Some(1), 1)]);
    }
    let line = "KAFKA_CREATE_TOPICS=a:1:1:delete:5,b:1:1:compact --config=segment.ms=7 --config retention.ms=8";
    let topics = without_files(&[line]).expect("fine").0.topics;
    let values = |topic: &InitialTopic| {
        topic.config.iter().map(|one| &*one.value).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(topics.iter().map(values).collect::<Vec<_>>(), ["delete", "compact 7 8"]);
    let brokers = |line: &str| {
        without_files(&[line]).map(|(options, _)| (options.brokers, options.first_port))
    };
    assert_eq!(brokers("KAFKA_BROKER_ID=1"), Ok((1, 9_092)));
    assert_eq!(brokers("KAFKA_PORT=1234"), Ok((3, 9_092)), "it is the variable of an application");
    assert_eq!(apply_options(&["port=1234"]).map(|(options, _)| options.first_port), Ok(1_234));
    assert_eq!(
        apply_options(&["port=1", "listeners=PLAINTEXT://localhost:2"])
            .map(|(options, _)| options.first_port),
        Ok(2)
    );
}

#[test]
fn variables_may_be_empty_or_in_files_and_the_controller_needs_no_name() {
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("passwords"), "hunter2\r\n").expect("written");
    fs::write(
        folder.path().join("server.properties"),
        "# old\rnum.partitions=2\rmin.insync.replicas=2\r",
    )
    .expect("written");
    let mut lines = vec![
        "CLUSTER_ID=c2hvcA==",
        "KAFKA_LISTENERS=SASL_PLAINTEXT://:9092,CONTROLLER://:9093",
        "KAFKA_ADVERTISED_LISTENERS=",
        "KAFKA_MIN_INSYNC_REPLICAS=",
        "KAFKA_CLIENT_USERS=app",
        "KAFKA_CLIENT_PASSWORDS_FILE=/etc/kafka/secrets/passwords",
    ];
    let (options, messages) = apply_variables(&lines, folder.path()).expect("fine");
    assert_eq!((options.cluster_id.as_deref(), options.listeners.len()), (Some("c2hvcA=="), 1));
    assert_eq!((options.users["app"].reveal(), messages.warnings.len()), ("hunter2", 0));
    assert_eq!(options.settings, ["num.partitions=2".parse().expect("a setting")]);
    lines.push("KAFKA_CERTIFICATE_PASSWORD_FILE=/missing");
    let refused = apply_variables(&lines, folder.path()).expect_err("a missing file");
    assert!(refused.starts_with("KAFKA_CERTIFICATE_PASSWORD_FILE: name a file"), "{refused}");
}

#[test]
fn only_bitnami_requires_client_certificates_by_default() {
    let client_auth =
        |lines: &[&str]| without_files(lines).expect("fine").0.listeners[0].client_auth;
    assert_eq!(client_auth(&["KAFKA_CFG_LISTENERS=SSL://:9093"]), SslClientAuth::Required);
    assert_eq!(
        client_auth(&["KAFKA_CFG_LISTENERS=SSL://:9093", "KAFKA_TLS_CLIENT_AUTH=none"]),
        SslClientAuth::None
    );
    assert_eq!(client_auth(&["KAFKA_LISTENERS=SSL://:9093"]), SslClientAuth::None);
}

/// Applies files with these contents, as `--config` does.
fn apply_files(contents: &[&str]) -> Applied {
    let folder = tempfile::tempdir().expect("a folder");
    let mut paths = Vec::new();
    for (index, content) in contents.iter().enumerate() {
        paths.push(folder.path().join(format!("{index}.properties")));
        fs::write(&paths[index], content.replace(' ', "\n")).expect("written");
    }
    let mut options = ClusterOptions::default();
    let mut messages = StartMessages::default();
    let settings = read_config_files(&paths, |_| {}, &options, &mut messages)?;
    options.brokers = implied_broker_count(&settings).unwrap_or(3);
    let (options, messages) = apply(options, settings, messages)?;
    options.validate().map(|()| (options, messages))
}

#[test]
fn files_with_different_ids_are_different_nodes_and_one_without_an_id_is_for_all() {
    let (options, messages) = apply_files(&[
        "num.partitions=4",
        "node.id=5 process.roles=broker listeners=PLAINTEXT://:19097 broker.rack=b",
        "node.id=0 process.roles=broker broker.rack=a",
        "node.id=9 process.roles=controller listeners=CONTROLLER://:9093",
    ])
    .expect("fine");
    assert_eq!(
        (options.broker_ids.iter().map(|id| id.0).collect(), options.ports),
        (vec![0, 5], vec![9_092, 19_097])
    );
    assert_eq!((options.dedicated_controllers, options.racks), (Some(1), "a,b".parse().ok()));
    assert_eq!(
        (options.settings, messages.warnings),
        (vec!["num.partitions=4".parse().expect("a setting")], Vec::new())
    );
}

#[test]
fn what_the_cluster_does_not_take_from_a_file_is_named() {
    for (files, expected) in [
        (["broker.id=1", "broker.id=2"], "PLAINTEXT is advertised as localhost:9093"),
        (["broker.id=1", "broker.id=2 port=1 num.partitions=2"], "and not its own: num.partitions"),
        (
            ["broker.id=1", "broker.id=2 listeners=PLAINTEXT://:1,SSL://:2"],
            "the port 2 of SSL is not opened",
        ),
        (
            ["listeners=PLAINTEXT://:1", "listeners=PLAINTEXT://:11"],
            "each file needs another node.id",
        ),
    ] {
        let warnings = apply_files(&files).expect("fine").1.warnings.concat();
        assert!(warnings.contains(expected), "{warnings}");
    }
    let controllers = ["node.id=1 process.roles=controller", "node.id=2 process.roles=controller"];
    assert!(
        apply_files(&controllers).is_err_and(|reason| reason.contains("add the file of a broker"))
    );
}

#[test]
fn a_start_from_files_for_kafka_names_our_default_of_the_minimum_isr() {
    let names_it = |files: &[&str]| {
        let notices = apply_files(files).expect("fine").1.notices;
        notices.iter().any(|notice| notice.ends_with("--set min.insync.replicas=1"))
    };
    let nodes = ["broker.id=1", "broker.id=2", "broker.id=3"];

    assert!(names_it(&nodes));
    assert!(names_it(&["broker.id=1 default.replication.factor=3"]));
    assert!(!names_it(&[&nodes[..], &["min.insync.replicas=2"]].concat()));
    assert!(!names_it(&nodes[..2]), "two brokers have Kafka's value");
    assert!(!names_it(&["num.partitions=3"]), "it describes no node of Kafka");
}
