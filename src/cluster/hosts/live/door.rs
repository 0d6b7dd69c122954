//! The HTTP API's access to a live cluster.
//!
//! Invariants: a response shows the cluster after the request arrived. The only request to the brokers is a census.
//!
//! Not here: the data (`census`), and the format of events (`events.rs`).

use crate::cluster::hosts::live::events::Lines;
use crate::cluster::hosts::live::handle::LiveCluster;
use crate::cluster::hosts::live::port::Watching;
use crate::common::admin::dial::address::joined;
use crate::common::language::{Command, Execute, Reply};
use crate::common::picture::census::{Census, Door, Extent, News, Told, TopicLedger};
use serde_json::Value;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How long one request may check acknowledged records; the next request checks the rest.
const AUDIT_TIME: Duration = Duration::from_secs(5);
/// The most connections that other programs may have open.
const PLACES_MAX: usize = 4_096;

/// See the module.
struct LiveDoor {
    cluster: LiveCluster,
    /// Connections that are reserved for other programs.
    places: usize,
    lines: Mutex<Lines>,
    /// Keeps the recording running; `None` if the operating system has no thread for it.
    _watching: Option<Arc<Watching>>,
}

impl LiveCluster {
    /// Access for other programs.
    pub fn door(&self) -> Arc<dyn Door> {
        let places = self.inner.host.connection_limit.lend(PLACES_MAX);
        self.inner.host.receipts.begin();
        let _watching = self.watched().ok();
        Arc::new(LiveDoor { cluster: self.clone(), places, lines: Mutex::default(), _watching })
    }
}

impl Execute for LiveDoor {
    fn execute(&self, command: Command) -> Reply {
        self.cluster.execute(command)
    }

    fn recording(&self) -> Result<Vec<u8>, String> {
        self.cluster.recording()
    }

    fn diary(&self) -> Result<Vec<Value>, String> {
        self.cluster.diary()
    }
}

impl Door for LiveDoor {
    fn census(&self, extent: &Extent) -> Census {
        let supervisor = &self.cluster.inner;
        supervisor.refresh_extent(extent);
        let mut census = if extent.is_small() {
            supervisor.host.watch().observer.census(extent)
        } else {
            // On a copy: no other thread waits for it.
            let copy = supervisor.host.watch().observer.frozen();
            copy.census(extent)
        };
        let host = supervisor.options.advertised_host();
        let slots = supervisor.slots();
        for broker in &mut census.brokers {
            let Some((_, slot)) = slots.iter().find(|(id, _)| id.0 == broker.id) else { continue };
            broker.address = Some(joined(&host, slot.address.port()));
            if let (Some(counts), Some(service)) = (&mut broker.counts, &slot.service) {
                (counts.requests, counts.took) = (service.requests.by_name(), service.requests.took());
            }
        }
        census
    }

    fn ledger(&self) -> Option<Vec<TopicLedger>> {
        Some(self.cluster.inner.audit(AUDIT_TIME))
    }

    fn news(&self, after: u64, patience: Duration) -> News {
        let history = &self.cluster.inner.host.history;
        let (until, mut seen) = (Instant::now() + patience, history.changes());
        let (facts, has_gap) = loop {
            let (facts, has_gap) = history.after(after);
            let left = until.saturating_duration_since(Instant::now());
            if has_gap || !facts.is_empty() || left.is_zero() {
                break (facts, has_gap);
            }
            seen = history.wait(seen, left);
        };
        let mut news = News { facts: Vec::new(), has_gap, last: after };
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        lines.tell(&self.cluster, &facts, |fact, line| {
            news.last = fact.number;
            news.facts.extend(line.map(|line| Told { at_ms: fact.at.as_millis(), line }));
            true
        });
        news
    }

    fn ready(&self) -> Result<(), String> {
        match self.cluster.wait_ready(Duration::ZERO) {
            Err(error) if !error.is_partial() => Err(error.to_string()),
            _ => Ok(()),
        }
    }

    fn answers_at(&self, url: &str) {
        self.cluster.inner.host.watch().observer.set_http(url);
    }

    fn places(&self) -> usize {
        self.places
    }
}
