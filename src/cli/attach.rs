//! `kafkarium attach`: the console on an existing cluster.
//!
//! Not here: the requests to the cluster (`hosts::attached`) and the connection (`remote`).

use super::choose;
use super::console::ConsoleArgs;
use super::exit::{Exit, Failure, Outcome};
use super::http::HttpArgs;
use super::outlet::Outlet;
use super::output::{self, Format};
use super::remote::Bootstrap;
use super::schemas::SchemaArgs;
use super::signals::ending_signal;
use crate::cluster::hosts::attached::{AttachOptions, AttachedCluster, AttachedPort};
use crate::cluster::player::LessonPort;
use crate::common::admin::dial::access::Access;
use crate::common::admin::settings::clusters::Clusters;
use crate::common::escape;
use crate::common::language::Reply;
use crate::common::picture::census::Door;
use crate::http::Server;
use crate::tui::run;
use clap::Args;
use serde_json::{Value, json};
use std::io::{Write, stdin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How long the first picture may wait for the brokers.
const SEEN_TIME: Duration = Duration::from_secs(3);
/// The longest wait for an event before it checks whether the process is ending.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Open the console on an existing cluster
#[derive(Debug, Clone, Args)]
pub struct Attach {
    /// The cluster: a name from `kafkarium clusters`, or bootstrap servers [default: choose one of the names]
    #[arg(value_name = "CLUSTER")]
    which: Option<String>,
    #[command(flatten)]
    cluster: Bootstrap,
    /// The title in the console [default: the name of the cluster, or its first address]
    #[arg(long, value_name = "NAME", help_heading = "Connection")]
    name: Option<String>,
    /// Allow commands that change the cluster [default: only if clusters.toml has read-only = false]
    #[arg(long, help_heading = "Connection")]
    operate: bool,
    #[command(flatten)]
    looks: LookArgs,
    /// json prints each event as a line of JSON instead of opening the console
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = Format::Text, help_heading = "Output")]
    output: Format,
    #[command(flatten)]
    schemas: SchemaArgs,
    #[command(flatten)]
    http: HttpArgs,
    #[command(flatten)]
    console: ConsoleArgs,
}

/// How much may be asked of a cluster.
#[derive(Debug, Clone, Args)]
pub struct LookArgs {
    /// The highest number of requests per second, on average, to observe the cluster
    #[arg(long, value_name = "N", default_value_t = 20, help_heading = "Connection")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub budget: u32,
}

/// Starts to observe a cluster.
pub fn open(
    cluster: &Bootstrap,
    name: Option<&str>,
    budget: u32,
    may_change: bool,
) -> Result<AttachedCluster, Failure> {
    if may_change {
        cluster.may_change()?;
    }
    reach(cluster, cluster.access()?, name, budget, may_change)
}

/// The same for a cluster that is reached so.
fn reach(
    cluster: &Bootstrap,
    access: Access,
    name: Option<&str>,
    budget: u32,
    may_change: bool,
) -> Result<AttachedCluster, Failure> {
    let name = name.or(cluster.name()).unwrap_or_default().to_owned();
    let options = AttachOptions { access, name, budget, may_change };
    AttachedCluster::open(options).map_err(|error| Failure::new(Exit::Internal, error.to_string()))
}

impl Attach {
    /// The cluster that the options name. Without any, a person at a terminal chooses one of the names.
    fn unnamed(&self, is_lines: bool) -> Result<Bootstrap, Failure> {
        let Some(usual) = self.cluster.usual_servers().filter(|_| !is_lines) else { return Ok(self.cluster.clone()) };
        let clusters = Clusters::open().map_err(|reason| Failure::new(Exit::Config, reason))?;
        let chosen = choose::which(&clusters, usual, &mut stdin().lock(), &mut escape::stderr())?;
        Ok(chosen.map_or_else(|| self.cluster.clone(), |name| self.cluster.named(&name)))
    }

    /// The cluster, from at most one of the options.
    fn cluster(&self, is_lines: bool) -> Result<Bootstrap, Failure> {
        let Some(which) = &self.which else { return self.unnamed(is_lines) };
        if let Some(other) = self.cluster.typed_servers().or(self.cluster.name()) {
            return Err(Failure::new(Exit::Usage, format!("{which} or {other}: which cluster is it?")));
        }
        Bootstrap::of(which, self.cluster.command_config(), self.cluster.is_insecure())
    }

    /// Shows the cluster until the user quits.
    pub fn run(&self) -> Outcome {
        let is_lines = self.console.is_plain() || self.output == Format::Json;
        let is_ending = if is_lines { ending_signal()? } else { Arc::default() };
        let taken = self.http.take()?;
        let which = self.cluster(is_lines)?;
        if self.operate {
            which.may_change()?;
        }
        let may_change = self.operate || which.is_open()?;
        let access = self.schemas.access(&which)?;
        let cluster = reach(&which, access, self.name.as_deref(), self.looks.budget, may_change)?;
        let http = taken.map(|taken| taken.serve(cluster.door())).transpose()?;
        let url = http.as_ref().map(Server::url);
        // The console itself shows that no broker answers. Plain output starts with a complete view.
        let has_answered = !is_lines || cluster.wait_seen(SEEN_TIME);
        if self.output == Format::Json {
            return tell_facts(&cluster, url, &is_ending);
        }
        let mut port = AttachedPort::open(&cluster);
        if !is_lines {
            return run::run(LessonPort::beside(port), self.console.options()).map(|_| ()).map_err(Failure::from);
        }
        if !has_answered {
            let (_, told) = cluster.status();
            return Err(Failure::new(Exit::NobodyThere, words(&told)));
        }
        if let Some(url) = url {
            output::narrate(&format!("kafkarium: HTTP at {url}"));
        }
        self.console.lines(&mut port, &is_ending, false)
    }
}

/// The text of a reply.
pub fn words(reply: &Reply) -> String {
    match reply {
        Reply::Done { text, .. } => text.clone(),
        Reply::Failed { reason, .. } => reason.clone(),
    }
}

/// Writes how the cluster is, then each fact as it is seen, until the process is asked to end.
fn tell_facts(cluster: &AttachedCluster, http: Option<String>, is_ending: &Arc<AtomicBool>) -> Outcome {
    let mut outlet = Outlet::open(escape::stdout(), Arc::clone(is_ending))?;
    let (_, reply) = cluster.status();
    let status = if let Reply::Done { data, .. } = reply { data } else { Value::Null };
    let mut first = json!({ "event": "attached", "status": status });
    if let Some(url) = http {
        first["http"] = json!(url);
    }
    outlet.put(format!("{first}\n").as_bytes());
    let mut last = 0;
    while !is_ending.load(Ordering::Acquire) {
        let news = cluster.news(last, LOOK_EVERY);
        last = news.last;
        for fact in news.facts {
            // Waits for a slow reader. Without a reader, the HTTP API continues.
            let _ = outlet.write_all(format!("{}\n", fact.line).as_bytes());
        }
    }
    Ok(())
}
