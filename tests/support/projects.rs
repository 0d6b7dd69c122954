//! Writes and runs compose projects.

use super::runner::{Ended, RunToEnd};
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

/// Runs a command line with input in a pipe. No signal may end it.
pub fn run(home: &Path, line: &str, input: &str) -> Ended {
    kafkarium_command(home).args(line.split(' ')).run_with_input(input).assert_exited()
}

/// Starts a project without `--data`, and types commands into its console.
pub fn run_project(home: &Path, project: &str, commands: &str) -> String {
    let flags = tolerant_flags().collect::<Vec<_>>().join(" ");
    let ended =
        run(home, &format!("up --plain --compose {project} {flags}"), &format!("{commands}\n"));
    let printed = ended.printed();
    assert_eq!(ended.exit_code(), 0, "{printed}");
    printed
}
