//! The node command: a shell command of the user that stops and starts the nodes of an attached
//! cluster, and may cut their links.
//!
//! Invariants: only numbers and the fixed verbs are put into the command. It gets `cut` and `heal`
//! only if it has `{peer}`.
//!
//! Not here: when it runs, and what has to be undone (`node_actions`, `faults`).

use kafkarium_protocol::ids::BrokerId;
use rustix::process::{Pid, Signal, kill_process_group};
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::str::FromStr;
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::{Duration, Instant};

/// How often it is checked whether the command has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How long the error output may take to end after the command. A node that it has started can keep
/// the pipe open.
const OUTPUT_TIMEOUT: Duration = Duration::from_millis(200);
/// How much of the end of the error output is kept, in bytes.
const OUTPUT_BYTES_MAX: usize = 4_096;

/// One call of the node command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NodeAction {
    Kill(BrokerId),
    Stop(BrokerId),
    Suspend(BrokerId),
    Resume(BrokerId),
    Start(BrokerId),
    /// `node` drops every packet from `peer`.
    Cut {
        node: BrokerId,
        peer: BrokerId,
    },
    /// It accepts them again.
    Heal {
        node: BrokerId,
        peer: BrokerId,
    },
}

impl NodeAction {
    pub(super) fn verb(self) -> &'static str {
        match self {
            NodeAction::Kill(_) => "kill",
            NodeAction::Stop(_) => "stop",
            NodeAction::Suspend(_) => "suspend",
            NodeAction::Resume(_) => "resume",
            NodeAction::Start(_) => "start",
            NodeAction::Cut { .. } => "cut",
            NodeAction::Heal { .. } => "heal",
        }
    }

    /// The node on whose machine it acts.
    pub(super) fn node(self) -> BrokerId {
        match self {
            NodeAction::Kill(node) | NodeAction::Stop(node) | NodeAction::Suspend(node) => node,
            NodeAction::Resume(node) | NodeAction::Start(node) => node,
            NodeAction::Cut { node, .. } | NodeAction::Heal { node, .. } => node,
        }
    }

    fn peer(self) -> Option<BrokerId> {
        match self {
            NodeAction::Cut { peer, .. } | NodeAction::Heal { peer, .. } => Some(peer),
            _ => None,
        }
    }
}

/// Why a node command has not succeeded. The texts do not repeat the command, which may contain a
/// password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum NodeCommandError {
    /// It could not be started, or has reported an error.
    Failed(String),
    /// It was ended, and may or may not have had its effect.
    TimedOut,
    /// It was not started, because this one is still running for the same node.
    Busy(NodeAction),
    /// It was not started, because it injects a fault and the user has left.
    Closed,
    /// It was not started, because another cluster has replaced the one that it is for.
    ClusterReplaced,
}

/// A shell command that acts on a node of the cluster, and exits with 0 when that is done.
///
/// `{verb}` in it becomes `kill`, `stop`, `suspend`, `resume` or `start`, and `{id}` the node. A
/// command that has `{peer}` also gets `cut` and `heal`, with the other end of the link there. For
/// the other verbs, `{peer}` is empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeCommand(String);

impl FromStr for NodeCommand {
    type Err = String;

    fn from_str(text: &str) -> Result<NodeCommand, String> {
        match ["{verb}", "{id}"].into_iter().find(|part| !text.contains(part)) {
            Some(missing) => {
                Err(format!("it has no {missing}: write it as in 'ssh kafka-{{id}} node {{verb}}'"))
            }
            None => Ok(NodeCommand(text.to_owned())),
        }
    }
}

impl NodeCommand {
    /// Whether it offers to cut and heal links.
    pub fn cuts_links(&self) -> bool {
        self.0.contains("{peer}")
    }

    fn line(&self, action: NodeAction) -> String {
        let peer = action.peer().map(|peer| peer.to_string()).unwrap_or_default();
        self.0
            .replace("{verb}", action.verb())
            .replace("{id}", &action.node().to_string())
            .replace("{peer}", &peer)
    }

    /// Runs the command, and waits until it exits.
    ///
    /// With a `timeout` it runs in a process group of its own, so that it cannot read the keys of
    /// the console, and so that all its processes can be ended. Without one it can ask for a
    /// password at the terminal. A Ctrl-C that ends this program does not interrupt it halfway.
    pub(super) fn run(
        &self,
        action: NodeAction,
        timeout: Option<Duration>,
    ) -> Result<(), NodeCommandError> {
        assert!(
            action.peer().is_none() || self.cuts_links(),
            "a command only gets the verbs that it offers"
        );
        let io_error = |error: io::Error| NodeCommandError::Failed(error.to_string());

        // Only the foreground process group can read the terminal, and that one also gets its
        // Ctrl-C and its hang-up.
        let shares_terminal = timeout.is_none() && File::open("/dev/tty").is_ok();
        let line = if shares_terminal {
            format!("trap '' INT HUP\n{}", self.line(action))
        } else {
            self.line(action)
        };

        let mut shell = Command::new("sh");
        shell.args(["-c", &line]).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
        if !shares_terminal {
            shell.process_group(0);
        }
        let mut child = shell.spawn().map_err(io_error)?;
        let output = read_end_of(child.stderr.take().expect("it is piped")).map_err(io_error)?;

        let status = wait_for_exit(&mut child, timeout)
            .map_err(io_error)?
            .ok_or(NodeCommandError::TimedOut)?;
        if status.success() {
            return Ok(());
        }

        let output = output.recv_timeout(OUTPUT_TIMEOUT).unwrap_or_default();
        let output = String::from_utf8_lossy(&output);
        let last_line = output.lines().map(str::trim).rfind(|line| !line.is_empty());
        Err(NodeCommandError::Failed(last_line.map_or_else(|| status.to_string(), str::to_owned)))
    }
}

/// Waits for a command. `None`: it has timed out, and its process group is killed.
fn wait_for_exit(child: &mut Child, timeout: Option<Duration>) -> io::Result<Option<ExitStatus>> {
    let Some(timeout) = timeout else { return child.wait().map(Some) };

    let deadline = Instant::now() + timeout;
    while Instant::now() < deadline {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        std::thread::sleep(POLL_INTERVAL);
    }

    // A command with other rights, such as one after `sudo`, cannot be killed. Waiting for it would
    // hang too.
    if kill_process_group(Pid::from_child(child), Signal::KILL).is_ok() {
        child.wait()?;
    }
    Ok(None)
}

/// Reads a pipe on a thread, and sends its last bytes when it closes.
fn read_end_of(mut pipe: impl Read + Send + 'static) -> io::Result<Receiver<Vec<u8>>> {
    let (sender, receiver) = sync_channel(1);
    std::thread::Builder::new().name("node command".to_owned()).spawn(move || {
        let mut end = Vec::new();
        let mut chunk = [0; OUTPUT_BYTES_MAX];
        while let Ok(count @ 1..) = pipe.read(&mut chunk) {
            end.extend_from_slice(&chunk[..count]);
            end.drain(..end.len().saturating_sub(OUTPUT_BYTES_MAX));
        }

        // The output of a command that has succeeded is not awaited.
        let _ = sender.send(end);
    })?;
    Ok(receiver)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Option<Duration> = Some(Duration::from_mins(1));

    fn command(text: &str) -> NodeCommand {
        text.parse().expect("it has its placeholders")
    }

    #[test]
    fn only_a_command_with_a_peer_offers_links() {
        assert!("node {verb}".parse::<NodeCommand>().is_err_and(|reason| reason.contains("{id}")));
        assert!(!command("node {verb} {id}").cuts_links());

        let with_links = command("node {verb} {id} {peer}");
        assert_eq!(
            with_links.line(NodeAction::Cut { node: BrokerId(2), peer: BrokerId(101) }),
            "node cut 2 101"
        );
        assert_eq!(with_links.line(NodeAction::Kill(BrokerId(2))), "node kill 2 ");
    }

    #[test]
    fn a_failure_has_the_last_line_of_the_error_output() {
        let command = command(
            r#"test "{verb} {id}" = "kill 2" || { printf 'first\nno: {verb} {id}\n\n' >&2; exit 3; }"#,
        );
        assert_eq!(command.run(NodeAction::Kill(BrokerId(2)), TIMEOUT), Ok(()));
        assert_eq!(
            command.run(NodeAction::Start(BrokerId(2)), None),
            Err(NodeCommandError::Failed("no: start 2".to_owned()))
        );
    }

    #[test]
    fn a_command_that_hangs_is_ended() {
        let result = command("sleep 600 # {verb} {id}")
            .run(NodeAction::Kill(BrokerId(1)), Some(Duration::from_millis(20)));
        assert_eq!(result, Err(NodeCommandError::TimedOut));
    }
}
