//! Under default settings, the commands for records do not succeed with a wrong result, or with
//! records that are lost or cannot be read.

mod queries;
mod schemas;
mod writes;

use crate::support::runner::{Ended, RunToEnd};
use crate::support::{ServerProcess, assert_contains, kafkarium_command};
use std::process::Command;

/// A shell in the folder of a cluster of one broker. `SELF` in a line stands for its address.
struct Shell(ServerProcess);

impl Shell {
    fn start(flags: &[&str]) -> Shell {
        let flags = [&["--durability=memory"], flags].concat();
        Shell(ServerProcess::start_on(1, &flags, |_| ()))
    }

    fn command(&self, line: &str) -> Command {
        let servers = self.0.bootstrap();
        let mut command = kafkarium_command(self.0.folder());
        command.args(shlex::split(&line.replace("SELF", &servers)).expect("words"));
        command.env("KAFKARIUM_BOOTSTRAP", servers);
        command
    }

    fn pipe(&self, input: &str, line: &str) -> Ended {
        self.command(line).run_with_input(input)
    }

    /// The standard output of a line that has to succeed.
    #[track_caller]
    fn output(&self, line: &str) -> String {
        self.command(line).run_to_end().assert_success().stdout
    }

    /// The messages of a line that has to fail, and to name each of `parts`.
    #[track_caller]
    fn refusal(&self, line: &str, parts: &[&str]) -> String {
        assert_refused(self.command(line).run_to_end(), parts)
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.0.folder().join(name), text).expect("written");
    }

    /// The values of a topic as they are, also those of aborted transactions.
    fn values(&self, topic: &str) -> Vec<String> {
        self.output(&format!("consume {topic}")).lines().map(str::to_owned).collect()
    }

    /// The number of records in a topic, also those of aborted transactions.
    fn count(&self, topic: &str) -> usize {
        self.output(&format!("consume {topic} -o json")).lines().count()
    }

    fn create_topics(&self, names: &[&str]) {
        for name in names {
            self.0.ctl(&format!("topic create {name} --partitions 1"));
        }
    }

    /// Runs the command that a message advises in backticks.
    #[track_caller]
    fn follow_advice(&self, message: &str) {
        let advised = message.split('`').find_map(|part| part.strip_prefix("kafkarium "));
        self.output(advised.expect(message));
    }
}

#[track_caller]
fn assert_refused(ended: Ended, parts: &[&str]) -> String {
    assert!(!ended.is_success(), "{ended:?}");
    for part in parts {
        assert_contains(&ended.stderr, part);
    }
    ended.stderr
}
