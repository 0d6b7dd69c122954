//! Starts `kafkarium up` with its demo workload, and reads the state of the cluster from a
//! terminal.

use crate::support::terminal::PtyTerminal;
use crate::support::{kafkarium_command, tolerant_flags};
use std::path::Path;
use std::process::Command;

/// The program with its demo workload, on free ports, leaving nothing behind.
pub fn up_command(home: &Path, arguments: &[&str]) -> Command {
    let mut command = kafkarium_command(home);
    command.args(["up", "--port", "0", "--reduced-motion"]);
    command.args(tolerant_flags()).args(arguments);
    command.env("XDG_DATA_HOME", home);
    command
}

/// The broker in whose column a partition has the leader's glyph.
pub fn leader_of(terminal: &PtyTerminal, partition: &str) -> Option<usize> {
    let (_, row) = terminal.row_with(&format!(" {partition}  "))?;
    row.split('│').position(|cell| cell.contains('◆')).filter(|broker| *broker > 0)
}

/// The same, as soon as there is one: on a busy machine the cluster may be electing.
pub fn wait_for_leader(terminal: &mut PtyTerminal, partition: &str) -> usize {
    let mut leader = None;
    terminal.wait_until("a leader", |terminal| {
        leader = leader_of(terminal, partition);
        leader.is_some()
    });
    leader.expect("it was waited for")
}

/// The in-sync replicas in a partition's row: `2/3`.
pub fn isr_of(terminal: &PtyTerminal, partition: &str) -> Option<String> {
    let (_, row) = terminal.row_with(&format!(" {partition} "))?;
    row.split_whitespace().find(|word| word.len() == 3 && word.contains('/')).map(str::to_owned)
}

pub fn wait_until_healthy(terminal: &mut PtyTerminal) {
    terminal.wait_until("a healthy cluster with its orders", |terminal| {
        let text = terminal.text();
        text.contains("HEALTHY")
            && text.contains("built-in")
            && leader_of(terminal, "orders-0").is_some()
    });
}
