//! `kafkarium serve`: runs a cluster without the console, and prints events as JSON, one object per line. SIGTERM,
//! SIGINT and, with an option, the end of standard input stop the cluster cleanly within a second, whether or not a
//! program reads the events.
//!
//! Not here: the format of events (`hosts::live::events`) and the console (`up`).

use super::exit::{Exit, Failure, Outcome};
use super::host::HostArgs;
use super::outlet::Outlet;
use super::ready::ReadyFile;
use super::signals::ending_signal;
use super::{output, ports};
use crate::cluster::hosts::control_socket::ControlServer;
use crate::cluster::hosts::data_dir::DataDir;
use crate::cluster::hosts::live::events::{self, Lines};
use crate::cluster::hosts::live::{FactKind, HostFact, LiveCluster, StartError};
use crate::cluster::hosts::options::ClusterOptions;
use crate::common::escape;
use crate::common::language::Execute;
use crate::http::Server;
use clap::Args;
use serde_json::{Value, json};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// How long nothing may come of it while the cluster is not ready for a produce with acks=all.
const READY_TIME: Duration = Duration::from_secs(60);
/// How often it is looked whether a signal has come while nothing happens.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// So many bytes of facts are handed over at once.
const PIECE: usize = 1 << 16;

/// Host a cluster without the console
#[derive(Debug, Clone, Args)]
// Test kits have options of their own, and users add others: the last one counts.
#[command(args_override_self = true)]
pub struct Serve {
    #[command(flatten)]
    host: HostArgs,
    /// Stop when standard input closes, so that the cluster ends with the process that has started it
    #[arg(long, help_heading = "Control")]
    end_with_stdin: bool,
}

/// A running cluster and the socket for its commands.
pub struct Hosted {
    pub cluster: LiveCluster,
    http: Option<Server>,
    registry: Option<Server>,
    _control: ControlServer,
}

impl Hosted {
    /// Where HTTP is answered, if it is.
    pub fn http(&self) -> Option<String> {
        self.http.as_ref().map(Server::url)
    }

    /// Where its schema registry is, if it has one.
    pub fn registry(&self) -> Option<String> {
        self.registry.as_ref().map(Server::url)
    }

    /// Both addresses in a sentence's end.
    pub fn also(&self) -> String {
        let http = self.http().map(|url| format!(", HTTP at {url}")).unwrap_or_default();
        let registry = self.registry().map(|url| format!(", schema registry at {url}")).unwrap_or_default();
        let secured = self
            .secured()
            .map(|(servers, folder)| format!(", secured at {servers} with the settings in {}", folder.display()));
        http + &registry + &secured.unwrap_or_default()
    }

    /// Where secured clients connect, and the folder with their settings, if there are any.
    pub fn secured(&self) -> Option<(String, PathBuf)> {
        self.cluster.secured()
    }

    /// The lines of the ready file.
    pub fn addresses(&self) -> Vec<String> {
        [Some(self.cluster.bootstrap_servers()), self.http(), self.registry()].into_iter().flatten().collect()
    }
}

/// Starts a cluster for a verb of the command line, with its control socket.
///
/// # Errors
/// If a port or the data are taken, or a setting is wrong: each with what the user can do.
pub fn host(args: &HostArgs, options: ClusterOptions) -> Result<Hosted, Failure> {
    let (taken, for_schemas) = (args.http.take()?, args.registry.take(&args.http)?);
    let mut data = DataDir::open(&options.place).map_err(Failure::from)?;
    let socket = args.socket.clone().unwrap_or_else(|| data.default_socket());
    // The file can be read in another folder.
    data.tell(Some(std::path::absolute(&socket)?)).map_err(Failure::from)?;
    data.announce();
    let cluster = LiveCluster::start(options, data).map_err(refused)?;
    let control = bind_control(&socket, Arc::new(cluster.clone())).inspect_err(|_| cluster.shut_down())?;
    let http = taken.map(|taken| taken.serve_cluster(&cluster)).transpose().inspect_err(|_| cluster.shut_down())?;
    let registry = for_schemas.map(|taken| taken.serve_schemas(&cluster)).transpose();
    let registry = registry.inspect_err(|_| cluster.shut_down())?;
    Ok(Hosted { cluster, http, registry, _control: control })
}

/// Listens for the commands of other processes.
///
/// # Errors
/// If there can be no socket, or another process has it.
pub fn bind_control(socket: &Path, executor: Arc<dyn Execute>) -> Result<ControlServer, Failure> {
    let failed = |error| Failure::new(Exit::Io, format!("{}: {error}", socket.display()));
    ControlServer::bind(socket, executor).map_err(failed)
}

fn refused(error: StartError) -> Failure {
    match &error {
        StartError::PortInUse { address, free, wanted, .. } => {
            let port = address.port();
            // The same ports that the console's page offers.
            let count = u8::try_from(*wanted).unwrap_or(u8::MAX);
            let free = ports::free_range(address.ip(), port, count).map_or(*free, |(first, _)| first);
            let holder = ports::holder(port).map(|who| format!(" by {who}")).unwrap_or_default();
            let reason = format!("port {port} is in use{holder}; free ports begin at {free}: --port {free}");
            Failure::new(Exit::PortInUse, reason)
        }
        StartError::Listen { error: cause, .. } if cause.kind() == std::io::ErrorKind::AddrInUse => {
            Failure::new(Exit::PortInUse, error.to_string())
        }
        StartError::Setting { .. } | StartError::Settings(_) => Failure::new(Exit::Usage, error.to_string()),
        _ => Failure::new(Exit::Io, error.to_string()),
    }
}

impl Serve {
    /// Runs until a signal comes.
    pub fn run(&self) -> Outcome {
        let options = self.host.options(false)?;
        let is_ending = ending_signal()?;
        if self.end_with_stdin {
            end_with_stdin(Arc::clone(&is_ending))?;
        }
        let ready = self.host.ready_file.as_deref().map(ReadyFile::prepare).transpose()?;
        let hosted = host(&self.host, options)?;
        let cluster = &hosted.cluster;
        let bootstrap = cluster.bootstrap_servers();
        let outlet = Outlet::open(escape::stdout(), Arc::clone(&is_ending))?;
        let mut teller = Teller { cluster, outlet, last: 0, lines: Lines::default() };
        let told = await_ready(cluster, &mut teller, &is_ending);
        if told.is_err() || is_ending.load(Ordering::Acquire) {
            cluster.shut_down();
            return told;
        }
        cluster.wait_led();
        cluster.admit_users().map_err(|reason| Failure::new(Exit::Failed, reason))?;
        cluster.give_leadership_back();
        let mut told = json!({ "event": "ready", "bootstrap_servers": bootstrap });
        for (name, url) in [("http", hosted.http()), ("schema_registry", hosted.registry())] {
            if let Some(url) = url {
                told[name] = json!(url);
            }
        }
        if let Some((servers, folder)) = hosted.secured() {
            told["secure"] = json!({ "bootstrap_servers": servers, "folder": folder });
        }
        output::narrate(&format!("kafkarium: ready at {bootstrap}{}", hosted.also()));
        if let Some(ready) = &ready {
            ready.write(&hosted.addresses(), hosted.secured())?;
        }
        teller.line(&told);
        let mut seen = 0;
        while !is_ending.load(Ordering::Acquire) {
            teller.catch_up();
            seen = cluster.wait_change(seen, LOOK_EVERY);
        }
        cluster.shut_down();
        drop(ready);
        Ok(())
    }
}

/// Stops the cluster when standard input closes. Its content does not matter.
fn end_with_stdin(is_ending: Arc<AtomicBool>) -> io::Result<()> {
    let wait = move || {
        // An input that cannot be read has ended, too.
        let _ = io::copy(&mut io::stdin().lock(), &mut io::sink());
        is_ending.store(true, Ordering::Release);
    };
    std::thread::Builder::new().name("stdin".to_owned()).spawn(wait).map(|_| ())
}

/// Waits until the cluster is ready or has to stop, and prints events meanwhile.
fn await_ready(cluster: &LiveCluster, teller: &mut Teller, is_ending: &AtomicBool) -> Outcome {
    let (mut until, mut seen) = (Instant::now() + READY_TIME, 0);
    loop {
        let ready = cluster.wait_ready(LOOK_EVERY);
        if cluster.is_getting_on(&mut seen) {
            until = Instant::now() + READY_TIME;
        }
        teller.catch_up();
        match ready {
            Err(error) if error.is_partial() => {
                output::narrate(&format!("kafkarium: {error}; the others serve"));
                return Ok(());
            }
            Err(error) if error.is_final || Instant::now() >= until => {
                return Err(Failure::new(Exit::Failed, format!("the brokers did not become ready: {error}")));
            }
            Err(_) if !is_ending.load(Ordering::Acquire) => {}
            _ => return Ok(()),
        }
    }
}

/// Prints events as lines. It continues without a reader.
struct Teller<'a> {
    cluster: &'a LiveCluster,
    outlet: Outlet,
    /// The last fact written.
    last: u64,
    lines: Lines,
}

impl Teller<'_> {
    fn line(&self, line: &Value) {
        self.outlet.put(format!("{line}\n").as_bytes());
    }

    /// Prints the new events. Without a reader they stay in the history, which drops the oldest ones.
    fn catch_up(&mut self) {
        if !self.outlet.has_room() {
            return;
        }
        let (facts, has_gap) = self.cluster.facts_after(self.last);
        if has_gap {
            self.line(&json!({ "event": "gap" }));
        }
        let Teller { cluster, outlet, last, lines } = self;
        // Many at once: each time the writing thread wakes up.
        let mut written = Vec::new();
        lines.tell(cluster, &facts, |fact, line| {
            if written.len() >= PIECE {
                outlet.put(&written);
                written.clear();
                if !outlet.has_room() {
                    return false;
                }
            }
            *last = fact.number;
            if let FactKind::Host(HostFact::Warning { text }) = &fact.kind {
                output::narrate(&format!("kafkarium: warning: {text}"));
            }
            if let Some(line) = line {
                if let Some(loss) = events::loss_in_words(&line) {
                    output::narrate(&format!("kafkarium: {loss}"));
                }
                serde_json::to_writer(&mut written, &line).expect("a vector takes everything");
                written.push(b'\n');
            }
            true
        });
        if !written.is_empty() {
            outlet.put(&written);
        }
    }
}
