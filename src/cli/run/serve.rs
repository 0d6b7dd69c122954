//! `kafkarium serve`: runs a cluster without the console, and prints events as JSON, one object per
//! line. SIGTERM, SIGINT and, with an option, the end of standard input stop the cluster cleanly
//! within a second, whether or not a program reads the events.
//!
//! Not here: the format of events (`kafkarium_live::events`) and the console (`up`).

use crate::cli::common::buffered_output::BackgroundOutputWriter;
use crate::cli::common::output;
use crate::cli::common::signals::register_shutdown_flag;
use crate::cli::exit::{CliError, CliResult};
use crate::cli::hosting::host::LiveClusterArgs;
use crate::cli::hosting::hosted::{
    LiveClusterWithServers, READY_TIMEOUT, start_cluster, with_start_notice,
};
use crate::cli::hosting::ready_file::ReadyFile;
use crate::cli::learn::incident::{self, ClassArgs};
use clap::Args;
use kafkarium_live::data_loss_notices::DataLossNotices;
use kafkarium_live::events::{self, JsonEventEncoder};
use kafkarium_live::{BrokerOrHostEvent, LiveCluster};
use kafkarium_text::escape;
use kafkarium_view::lesson_model::Lesson;
use serde_json::{Value, json};
use std::io::{self, IsTerminal};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// How often an idle process checks for a signal.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How often the offsets of groups are sampled, as in an attached console.
const GROUP_SAMPLE_INTERVAL: Duration = Duration::from_secs(2);

/// How many bytes of events are written at once.
const CHUNK_BYTES: usize = 1 << 16;

/// Host a cluster without the console
#[derive(Debug, Clone, Args)]
// Test kits have options of their own, and users add others: the last one counts.
#[command(args_override_self = true)]
pub(crate) struct ServeArgs {
    #[command(flatten)]
    host: LiveClusterArgs,
    /// Stop when standard input closes, so that the cluster ends with the process that has started
    /// it
    #[arg(long, help_heading = "Control")]
    end_with_stdin: bool,
    #[command(flatten)]
    class: ClassArgs,
    /// The seed of the incident, which varies its brokers and names [default: a new one]
    #[arg(long, value_name = "N", requires = "incident", help_heading = "Teaching")]
    seed: Option<u64>,
}

impl ServeArgs {
    /// Runs the cluster until a signal arrives.
    pub(crate) fn run(&self) -> CliResult {
        let incident = self.class.load(self.seed)?;
        let (options, messages) = match &incident {
            Some(incident) => incident::cluster_options(&self.host, incident)?,
            None => self.host.build_options(false)?,
        };

        let shutdown = register_shutdown_flag()?;
        if self.end_with_stdin {
            stop_on_stdin_close(Arc::clone(&shutdown))?;
        }
        let ready = self.host.ready_file.as_deref().map(ReadyFile::prepare).transpose()?;
        let hosted = start_cluster(&self.host, options, messages)?;
        let result = serve(&hosted, incident.as_ref(), ready.as_ref(), &shutdown);
        hosted.cluster.shut_down();
        // The ready file is removed only after the brokers have stopped.
        drop(ready);
        result
    }
}

/// Waits until the cluster is ready, announces it, and prints its events until `shutdown` is set.
/// The caller shuts the cluster down.
fn serve(
    hosted: &LiveClusterWithServers,
    incident: Option<&Arc<Lesson>>,
    ready_file: Option<&ReadyFile>,
    shutdown: &Arc<AtomicBool>,
) -> CliResult {
    let cluster = &hosted.cluster;
    // On a teacher's terminal, events would bury the symptom and show the cause.
    let output = if incident.is_some() && io::stdout().is_terminal() {
        BackgroundOutputWriter::spawn(io::sink(), Arc::clone(shutdown))?
    } else {
        BackgroundOutputWriter::spawn(escape::sanitized_stdout(), Arc::clone(shutdown))?
    };
    let mut printer = EventPrinter {
        cluster,
        output,
        last_event: 0,
        encoder: JsonEventEncoder::default(),
        losses: DataLossNotices::default(),
    };

    with_start_notice(cluster, || await_ready(cluster, &mut printer, shutdown))?;
    if shutdown.load(Ordering::Acquire) {
        return Ok(());
    }

    let topic_warnings = hosted.initialize(shutdown)?;
    if !topic_warnings.is_empty() {
        // A script that waits for the ready file finds them in the output.
        printer.print_new_events();
    }

    // The incident runs as long as this value exists.
    let mut _class = None;
    if let Some(incident) = incident {
        _class = incident::start_on_live_cluster(incident, cluster, shutdown)?;
        if _class.is_some() {
            incident::announce(incident, cluster);
        }
    }
    if shutdown.load(Ordering::Acquire) {
        return Ok(());
    }

    // What the start has lost is reported before the cluster counts as ready.
    printer.print_new_events();
    printer.print_all_losses();

    let addresses = cluster.bootstrap_servers() + &hosted.format_extra_addresses();
    output::print_notice(&format!("kafkarium: ready at {addresses}"));
    if let Some(ready_file) = ready_file {
        ready_file.write(&hosted.ready_file_lines(), hosted.secure_endpoint())?;
    }
    printer.print_line(&ready_event(hosted));

    let mut version = 0;
    let mut sampled_at = Instant::now();
    while !shutdown.load(Ordering::Acquire) {
        printer.print_new_events();
        if sampled_at.elapsed() >= GROUP_SAMPLE_INTERVAL {
            sampled_at = Instant::now();
            cluster.sample_groups();
        }
        version = cluster.wait_for_change(version, POLL_INTERVAL);
    }
    Ok(())
}

/// The event `ready`, with every address of the cluster.
fn ready_event(hosted: &LiveClusterWithServers) -> Value {
    let mut event =
        json!({ "event": "ready", "bootstrap_servers": hosted.cluster.bootstrap_servers() });
    if let Some(url) = hosted.http_url() {
        event["http"] = json!(url);
    }
    if let Some(url) = hosted.registry_url() {
        event["schema_registry"] = json!(url);
    }
    if let Some((servers, folder)) = hosted.secure_endpoint() {
        event["secure"] = json!({ "bootstrap_servers": servers, "folder": folder });
    }
    event
}

/// Stops the cluster when standard input closes. Its content does not matter.
fn stop_on_stdin_close(shutdown: Arc<AtomicBool>) -> io::Result<()> {
    let wait = move || {
        // An input that cannot be read has ended, too.
        let _ = io::copy(&mut io::stdin().lock(), &mut io::sink());
        shutdown.store(true, Ordering::Release);
    };
    std::thread::Builder::new().name("stdin".to_owned()).spawn(wait).map(|_| ())
}

/// Waits until the cluster is ready or has to stop, and prints events meanwhile.
fn await_ready(
    cluster: &LiveCluster,
    printer: &mut EventPrinter,
    shutdown: &AtomicBool,
) -> CliResult {
    let mut until = Instant::now() + READY_TIMEOUT;
    let mut version = 0;
    loop {
        let ready = cluster.wait_ready(POLL_INTERVAL);
        if cluster.poll_startup_progress(&mut version) {
            until = Instant::now() + READY_TIMEOUT;
        }

        printer.print_new_events();
        match ready {
            Err(error) if error.has_serving_brokers() => {
                output::print_notice(&format!("kafkarium: {error}; the others serve"));
                return Ok(());
            }
            Err(error) if error.is_final || Instant::now() >= until => {
                return Err(CliError::failed(format!("the brokers did not become ready: {error}")));
            }
            Err(_) if !shutdown.load(Ordering::Acquire) => {}
            _ => return Ok(()),
        }
    }
}

/// Prints events as lines. It continues without a reader.
struct EventPrinter<'a> {
    cluster: &'a LiveCluster,
    output: BackgroundOutputWriter,
    /// The number of the last printed event.
    last_event: u64,
    encoder: JsonEventEncoder,
    losses: DataLossNotices,
}

impl Drop for EventPrinter<'_> {
    fn drop(&mut self) {
        self.print_all_losses();
    }
}

fn print_losses(lines: Vec<String>) {
    for line in lines {
        output::print_notice(&format!("kafkarium: {line}"));
    }
}

impl EventPrinter<'_> {
    fn print_line(&self, line: &Value) {
        self.output.push(format!("{line}\n").as_bytes());
    }

    /// Prints the losses so far, without waiting for further events about the same damage.
    fn print_all_losses(&mut self) {
        print_losses(self.losses.take_all(self.cluster));
    }

    /// Prints the new events. Without a reader they stay in the history, which drops the oldest
    /// ones.
    fn print_new_events(&mut self) {
        let now = Instant::now();
        print_losses(self.losses.take_complete(self.cluster, now));
        if !self.output.has_capacity() {
            return;
        }
        let (events, has_gap) = self.cluster.events_after(self.last_event);
        if has_gap {
            self.print_line(&json!({ "event": "gap" }));
        }

        let EventPrinter { cluster, output, last_event, encoder, losses } = self;
        // Events are written in chunks, because each push wakes the writing thread.
        let mut written = Vec::new();
        encoder.encode_each(cluster, &events, |event, line| {
            if written.len() >= CHUNK_BYTES {
                output.push(&written);
                written.clear();
                if !output.has_capacity() {
                    return false;
                }
            }

            *last_event = event.number;
            if let BrokerOrHostEvent::Host(event) = &event.kind
                && let Some(notice) = events::format_host_notice(event)
            {
                output::print_notice(&format!("kafkarium: {notice}"));
            }
            losses.record(event, now);
            if let Some(line) = line {
                serde_json::to_writer(&mut written, &line).expect("a vector takes everything");
                written.push(b'\n');
            }
            true
        });
        if !written.is_empty() {
            output.push(&written);
        }
    }
}
