//! Settings that a start or a command names take effect, or the user learns that they do not.

use crate::support::runner::RunToEnd;
use crate::support::{ServerProcess, assert_contains, free_ports, kafkarium_command};
use std::fs;

/// Starts the server again. Returns its `min.insync.replicas`, and whether it has reported a
/// change.
fn restart(server: &mut ServerProcess, flag: Option<&str>) -> (String, bool) {
    server.stop_process();
    let printed_before = server.stderr().len();
    server.start_process_with(3, Vec::from_iter(flag.map(str::to_owned)));

    let is_reported = server.stderr()[printed_before..].contains("folder's min.insync.replicas");
    (server.ctl("config describe brokers"), is_reported)
}

#[test]
fn a_start_applies_its_min_isr_only_if_the_last_start_has_named_another() {
    let mut server = ServerProcess::start(&[]);
    fs::write(server.folder().join("one.properties"), "min.insync.replicas=1\n").expect("written");

    for (altered, flag, expected, is_reported) in [
        (None, Some("--set=min.insync.replicas=3"), 3, true),
        (Some(2), Some("--set=min.insync.replicas=3"), 2, false),
        (None, Some("--config=one.properties"), 1, true),
        (None, None, 2, true),
        (Some(3), None, 3, false),
    ] {
        if let Some(value) = altered {
            server.ctl(&format!("config alter brokers --set min.insync.replicas={value}"));
        }
        let expected = (format!("min.insync.replicas = {expected} (brokers)"), is_reported);
        assert_eq!(restart(&mut server, flag), expected, "{flag:?}");
    }
}

#[test]
fn the_console_applies_an_edited_compose_file_to_its_used_folder() {
    let home = tempfile::tempdir().expect("a folder");
    let port = free_ports(1);
    for value in [2, 1] {
        let services = format!(
            "services: {{kafka: {{image: apache/kafka, ports: ['{port}:9092'], environment: \
             {{KAFKA_MIN_INSYNC_REPLICAS: {value}}}}}}}"
        );
        fs::write(home.path().join("compose.yaml"), services).expect("written");

        let up = "up --plain --timing tolerant --compose compose.yaml --data data";
        let ended = kafkarium_command(home.path())
            .args(up.split(' '))
            .run_with_input("config describe brokers\n");
        assert_contains(&ended.assert_success().stdout, &format!("min.insync.replicas = {value}"));
    }
}

#[test]
fn a_command_names_the_settings_that_have_no_effect() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    let warnings_of = |line: &str| {
        let mut command = kafkarium_command(server.folder());
        command.args(line.split(' ')).args(["-b", &server.bootstrap()]);
        command.run_to_end().assert_success().stderr
    };

    for (line, setting) in [
        ("config alter broker 1", "cordoned.log.dirs=*"),
        ("config alter brokers --set log.retention.ms=-1", "num.io.threads=4"),
        ("config alter group billing", "consumer.assignment.interval.ms=500"),
        ("topics create orders", "preallocate=true"),
        ("topics alter orders", "compression.type=zstd"),
        ("config alter topic orders --set retention.ms=-1", "flush.ms=5"),
    ] {
        let (name, _) = setting.split_once('=').expect("a setting");
        let expected = format!("these settings have no effect here: {name}\n");
        assert_contains(&warnings_of(&format!("{line} --set {setting}")), &expected);
    }

    for line in [
        "config alter topic orders --set retention.ms=-1",
        "config alter topic orders --delete flush.ms",
    ] {
        assert_eq!(warnings_of(line), "", "{line}");
    }
}
