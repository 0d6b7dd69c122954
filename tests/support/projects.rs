//! Writes and runs compose projects.

use super::child_process::run_with_input;
use super::{free_ports, kafkarium_command, tolerant_flags};
use std::fs;
use std::path::Path;

/// Writes the compose file of one broker with a further variable.
pub fn write_project(home: &Path, name: &str, variable: &str) {
    let port = free_ports(1);
    let file = format!(
        "services:\n  kafka:\n    image: wurstmeister/kafka\n    ports: ['{port}:9092']\n    environment:\n      KAFKA_BROKER_ID: 1\n      \
         KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181\n      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://127.0.0.1:{port}\n      {variable}\n"
    );
    fs::create_dir_all(home.join(name)).expect("created");
    fs::write(home.join(name).join("compose.yaml"), file).expect("written");
}

/// Returns the exit code of a command, and all that it prints.
pub fn run(home: &Path, line: &str, input: &str) -> (i32, String) {
    let output = run_with_input(kafkarium_command(home).args(line.split(' ')), input);
    (
        output.status.code().expect("it exits"),
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into(),
    )
}

/// Starts a project without `--data`, and types commands into its console.
pub fn run_project(home: &Path, project: &str, commands: &str) -> String {
    let flags = tolerant_flags().collect::<Vec<_>>().join(" ");
    let (code, printed) =
        run(home, &format!("up --plain --compose {project} {flags}"), &format!("{commands}\n"));
    assert_eq!(code, 0, "{printed}");
    printed
}
