//! Clients that commands start in a simulated cluster: loads with the consumers that track them, members of groups, and single reads and writes. They
//! are the machines of `client/`, with the same options as on a live host (`workload`).
//!
//! Invariants: the behaviour of such a client depends only on the simulated cluster. A load waits for its consumer, so that every record is tracked.
//! A client that is done has closed its connections.
//!
//! Not here: when clients start and how long commands wait for them (`execute`), and the clients that a seed chooses (`clients`).

mod once;

pub use once::SimOneShotProducer;

use crate::sim::clients::ClientContext;
use kafkarium_admin::reassignment::ReassignmentRunner;
use kafkarium_client::Client;
use kafkarium_engine::time::Instant;
use kafkarium_workload::consumers::{LedgerConsumer, PacedConsumer};
use kafkarium_workload::load::LoadProducer;
use kafkarium_workload::{ClockSpeed, OneShotConsumer};
use std::fmt::Arguments;

/// A simulated client that a command has started.
#[derive(Debug, Clone)]
pub enum CommandClient {
    /// Writes at a rate.
    Load(Box<LoadProducer>),
    /// Reads some topics completely, and reports to the ledger.
    LedgerReader(Box<LedgerConsumer>),
    /// Is a member of a group until a command ends it.
    GroupMember(Box<PacedConsumer>),
    /// Writes some records.
    Writer(Box<SimOneShotProducer>),
    /// Reads some records.
    Reader(Box<OneShotConsumer>),
    /// Continues moves of partitions.
    Reassignment(Box<ReassignmentRunner>),
}

impl CommandClient {
    pub fn client_id(&self) -> &str {
        match self {
            CommandClient::Load(load) => &load.client_id,
            CommandClient::LedgerReader(following) => &following.client_id,
            CommandClient::GroupMember(steady) => &steady.name,
            CommandClient::Writer(_) | CommandClient::Reader(_) | CommandClient::Reassignment(_) => "kafkarium",
        }
    }

    /// Its state machine; `None` once it is done.
    pub(in crate::sim::clients) fn client_mut(&mut self, now: Instant) -> Option<&mut dyn Client> {
        if self.is_done(now) {
            return None;
        }
        Some(match self {
            CommandClient::Load(load) => &mut **load,
            CommandClient::LedgerReader(following) => &mut **following,
            CommandClient::GroupMember(steady) => &mut **steady,
            CommandClient::Writer(writer) => &mut writer.client,
            CommandClient::Reader(reader) => &mut **reader,
            CommandClient::Reassignment(machine) => &mut **machine,
        })
    }

    /// Gives its client new work before it is polled.
    pub(in crate::sim::clients) fn prepare(&mut self, cx: &ClientContext) {
        match self {
            CommandClient::Load(load) => {
                let partitions = cx.ledger.positioned_partitions(&load.topics());
                load.send_due(cx.now, cx.wall.0, ClockSpeed::default(), partitions);
            }
            CommandClient::Writer(writer) => writer.prepare(cx),
            CommandClient::LedgerReader(_)
            | CommandClient::GroupMember(_)
            | CommandClient::Reader(_)
            | CommandClient::Reassignment(_) => {}
        }
    }

    /// Collects the results after its client was polled; `trace` takes lines for the trace.
    pub(in crate::sim::clients) fn collect_results(
        &mut self,
        cx: &mut ClientContext,
        trace: &mut dyn FnMut(Arguments),
    ) {
        match self {
            CommandClient::Load(load) => load.report_deliveries(cx.now, cx.ledger, trace),
            CommandClient::LedgerReader(following) => following.report_records(cx.now.as_millis(), cx.ledger, trace),
            CommandClient::GroupMember(steady) => steady.process(cx.now, trace),
            CommandClient::Writer(writer) => writer.collect_results(cx.now),
            CommandClient::Reader(reader) => reader.collect_records(cx.now, None),
            CommandClient::Reassignment(_) => {}
        }
    }

    /// When it needs its next turn.
    pub(in crate::sim::clients) fn next_wake(&self) -> Option<Instant> {
        match self {
            CommandClient::Load(load) => Some(load.next_at()),
            CommandClient::LedgerReader(_) => None,
            CommandClient::GroupMember(steady) => steady.next_at(),
            CommandClient::Writer(writer) => writer.next_wake(),
            CommandClient::Reader(reader) => Some(reader.next_at()),
            CommandClient::Reassignment(machine) => machine.next_ms().map(Instant::from_millis),
        }
    }

    /// Whether it has nothing more to do.
    pub fn is_done(&self, now: Instant) -> bool {
        match self {
            CommandClient::Load(load) => load.is_done(now),
            CommandClient::LedgerReader(_) => false,
            CommandClient::GroupMember(steady) => steady.is_done(),
            CommandClient::Writer(writer) => writer.outcome.is_some(),
            CommandClient::Reader(reader) => reader.is_done(),
            CommandClient::Reassignment(machine) => machine.is_done(),
        }
    }
}
