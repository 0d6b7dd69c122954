//! The cluster of a command, and its choice when no option or variable names one.
//!
//! Invariants: a script gets the same choice with and without a terminal. If two clusters could be
//! meant, a message names both, and only a person can choose the other one for a change.
//!
//! Not here: the options that name a cluster (`connection`).

use super::own_clusters::OwnCluster;
use crate::cli::common::output;
use crate::cli::exit::{CliError, ExitStatus};
use kafkarium_command::quote_word;
use kafkarium_text::escape;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

const DEFAULT_PORT: u16 = 9092;
/// The most that is read as the answer to the question, in bytes.
const ANSWER_BYTES_MAX: u64 = 1024;

/// The one cluster that a command runs on.
#[derive(Debug, Clone)]
pub(super) enum ChosenCluster {
    /// A kafkarium cluster that an option or a variable names.
    Named(OwnCluster),
    /// One of the user's running clusters, because none is named.
    Found(OwnCluster),
    /// Any cluster, by the bootstrap servers that are named.
    Servers(String),
    /// Whatever listens on the default port.
    DefaultAddress,
}

/// Which cluster a command means if none is named.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DefaultCluster {
    /// That on the default port, or else the user's only cluster.
    PortFirst,
    /// The user's only cluster, or else that on the default port.
    OwnFirst,
    /// The user's only cluster.
    OwnOnly,
}

/// Chooses the cluster of a command that names none. With `is_change`, a person is asked if
/// there are two candidates.
///
/// # Errors
/// If the command needs a kafkarium cluster and none or several run, the person chooses none, or a
/// script would change the other cluster.
pub(super) fn choose_unnamed(
    default: DefaultCluster,
    is_change: bool,
) -> Result<ChosenCluster, CliError> {
    let running = OwnCluster::running();
    if default != DefaultCluster::PortFirst && running.len() != 1 {
        if default == DefaultCluster::OwnFirst && running.is_empty() && is_default_port_taken() {
            return Ok(ChosenCluster::DefaultAddress);
        }
        return Err(no_single_cluster_error(&running));
    }

    // Without its ports, a cluster of the user could be taken for another one.
    running.iter().try_for_each(OwnCluster::check_readable)?;

    let usual = match default {
        DefaultCluster::PortFirst => None,
        DefaultCluster::OwnFirst | DefaultCluster::OwnOnly => running.first(),
    };
    let own = match default_port_owner(&running, is_default_port_taken) {
        PortOwner::Own(own) => Some(own),
        PortOwner::Unknown => usual,
        PortOwner::OtherListener => match interactive_terminal() {
            Some(terminal) if is_change => ask(&running, &terminal)?,
            None if is_change && usual.is_none() => {
                return Err(CliError::usage(describe_refusal(&running)));
            }
            _ => {
                output::print_notice(&describe_both(&running, usual.is_some()));
                usual
            }
        },
    };
    Ok(own.cloned().map_or(ChosenCluster::DefaultAddress, ChosenCluster::Found))
}

/// Why a change that names no cluster would be refused; `None` if it would not.
pub(super) fn refusal_of_unnamed_change() -> Option<String> {
    let running = OwnCluster::running();
    let owner = default_port_owner(&running, is_default_port_taken);
    (matches!(owner, PortOwner::OtherListener) && interactive_terminal().is_none())
        .then(|| describe_refusal(&running))
}

/// What the default port stands for.
enum PortOwner<'a> {
    /// This cluster has the port, or the port is free and only this cluster can be meant.
    Own(&'a OwnCluster),
    /// It is taken, and the user's clusters report other ports.
    OtherListener,
    /// None of the user's clusters answers, the port is free and several do, or it is a further
    /// listener of one.
    Unknown,
}

fn default_port_owner(running: &[OwnCluster], is_taken: impl FnOnce() -> bool) -> PortOwner<'_> {
    let answering: Vec<_> = running.iter().filter_map(|own| Some((own, own.ports()?))).collect();
    if let Some((own, _)) = answering.iter().find(|(_, ports)| ports.listens_on(DEFAULT_PORT)) {
        return PortOwner::Own(own);
    }
    if !answering.is_empty() && is_taken() {
        let is_own = running.iter().any(|own| own.has_listener_on(DEFAULT_PORT));
        return if is_own { PortOwner::Unknown } else { PortOwner::OtherListener };
    }

    let meant = match answering.as_slice() {
        [only] => Some(only),
        several => several.iter().find(|(_, ports)| ports.has_dead_broker_on(DEFAULT_PORT)),
    };
    meant.map_or(PortOwner::Unknown, |(own, _)| PortOwner::Own(own))
}

fn is_default_port_taken() -> bool {
    TcpStream::connect(("localhost", DEFAULT_PORT)).is_ok()
}

fn no_single_cluster_error(running: &[OwnCluster]) -> CliError {
    if running.is_empty() {
        return CliError::new(
            ExitStatus::Unreachable,
            "no kafkarium runs: start one with `kafkarium` or `kafkarium serve`, or use --socket",
        );
    }
    let options = running
        .iter()
        .map(|own| format!("\n  --socket {}", quote_word(&own.socket.to_string_lossy())));
    CliError::usage(format!("several kafkariums run, choose one:{}", options.collect::<String>()))
}

/// The message that names the cluster of a command, and the one that it does not go to.
fn describe_both(running: &[OwnCluster], goes_to_own: bool) -> String {
    let places: Vec<String> = running.iter().map(OwnCluster::describe).collect();
    let own = format!("your kafkarium ({})", places.join(" or "));
    let other = format!("the other cluster at localhost:{DEFAULT_PORT}");
    let (used, unused) = if goes_to_own { (own, other) } else { (other, own) };

    let remedy = match running {
        [only] => format!(
            "To use yours for all commands: export KAFKARIUM_SOCKET={}",
            quote_word(&only.socket.to_string_lossy())
        ),
        _ => "Name one with -b HOST:PORT.".to_owned(),
    };
    format!("This command goes to {used}, not to {unused}.\n{remedy}")
}

/// The error of a script's change, with the option for each cluster that it could mean.
fn describe_refusal(running: &[OwnCluster]) -> String {
    let mut lines = vec![format!(
        "this change would go to the other cluster at localhost:{DEFAULT_PORT}, not to your \
         kafkarium, so it is not made. Name one, or set KAFKARIUM_SOCKET or KAFKARIUM_BOOTSTRAP:"
    )];
    for own in running {
        let socket = own.socket.to_string_lossy();
        lines.push(format!("--socket {} for yours ({})", quote_word(&socket), own.describe()));
    }
    lines.push(format!("-b localhost:{DEFAULT_PORT} for the other cluster"));
    lines.join("\n  ")
}

/// The terminal, if a person has typed this command. A shell gives such a command a process group
/// of its own in the foreground, whereas the commands of a script share that of the script.
fn interactive_terminal() -> Option<File> {
    let terminal = File::options().read(true).write(true).open("/dev/tty").ok()?;
    let foreground = rustix::termios::tcgetpgrp(&terminal).ok()?;
    (foreground == rustix::process::getpid()).then_some(terminal)
}

/// Asks on the terminal, because standard input may hold records. `None`: the default port.
fn ask<'a>(
    running: &'a [OwnCluster],
    mut terminal: &File,
) -> Result<Option<&'a OwnCluster>, CliError> {
    writeln!(terminal, "Which cluster do you want to change?")?;
    for (own, number) in running.iter().zip(1..) {
        let place = escape::escape_controls(own.describe().as_bytes());
        writeln!(terminal, "{number:3}  your kafkarium ({place})")?;
    }
    let last = running.len() + 1;
    write!(terminal, "{last:3}  the other cluster at localhost:{DEFAULT_PORT}\nNumber: ")?;

    let mut answer = String::new();
    BufReader::new(terminal.take(ANSWER_BYTES_MAX)).read_line(&mut answer)?;
    match answer.trim().parse::<usize>() {
        Ok(number) if (1..=last).contains(&number) => Ok(running.get(number - 1)),
        _ => Err(CliError::usage("no cluster was chosen, so nothing has changed")),
    }
}

#[cfg(test)]
mod tests {
    use super::super::own_clusters::tests::cluster;
    use super::*;

    #[test]
    fn the_default_port_decides_between_clusters() {
        for (running, is_taken, expected) in [
            (vec![], true, "unknown"),
            (vec![cluster(7001, 7000)], false, "7001"),
            (vec![cluster(7001, 7000)], true, "other"),
            (vec![cluster(9093, 9092)], true, "other"),
            (vec![cluster(7001, 7000), cluster(8001, 8000)], false, "unknown"),
            (vec![cluster(7001, 7000), cluster(9093, 9092)], false, "9093"),
            (vec![cluster(9093, 9092), cluster(9092, 9091)], true, "9092"),
        ] {
            let owner = match default_port_owner(&running, || is_taken) {
                PortOwner::Own(own) => own.socket.to_str().expect("a number"),
                PortOwner::OtherListener => "other",
                PortOwner::Unknown => "unknown",
            };
            assert_eq!(owner, expected, "{running:?}");
        }
    }
}
