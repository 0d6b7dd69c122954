//! Clients that commands start in a simulated cluster: loads with the consumers that track them,
//! members of groups, and single reads and writes. They are the state machines of `client/`, with
//! the same options as on a live host (`workload`).
//!
//! Invariants: the behaviour of such a client depends only on the simulated cluster. A load waits
//! for its consumer, so that every record is tracked. A client that is done has closed its
//! connections.
//!
//! Not here: when clients start and how long commands wait for them (`execute`), and the clients
//! that a seed chooses (`clients`).

use crate::clients::ClientContext;
use kafkarium_admin::reassignment::ReassignmentRunner;
use kafkarium_base::time::Instant;
use kafkarium_client::Client;
use kafkarium_view::OwnClient;
use kafkarium_workload::ClockSpeed;
use kafkarium_workload::consumers::{LedgerConsumer, RateLimitedConsumer};
use kafkarium_workload::job::{ConsumeJob, GeneratedRecords, ProduceJob, RecordCollector};
use kafkarium_workload::load::LoadProducer;
use std::fmt::Arguments;

/// A simulated client that a command has started.
#[derive(Debug, Clone)]
pub enum SimWorkloadClient {
    /// Writes at a rate.
    Load(Box<LoadProducer>),
    /// Reads some topics completely, and reports to the ledger.
    LedgerReader(Box<LedgerConsumer>),
    /// Is a member of a group until a command ends it.
    GroupMember(Box<RateLimitedConsumer>),
    /// Writes some records.
    Writer(Box<ProduceJob<GeneratedRecords>>),
    /// Reads some records.
    Reader(Box<ConsumeJob<RecordCollector>>),
    /// Continues moves of partitions.
    Reassignment(Box<ReassignmentRunner>),
}

impl SimWorkloadClient {
    pub fn client_id(&self) -> &str {
        match self {
            SimWorkloadClient::Load(load) => &load.client_id,
            SimWorkloadClient::LedgerReader(reader) => &reader.client_id,
            SimWorkloadClient::GroupMember(member) => &member.name,
            SimWorkloadClient::Writer(_)
            | SimWorkloadClient::Reader(_)
            | SimWorkloadClient::Reassignment(_) => "kafkarium",
        }
    }

    /// Its description, if it is a load or a member that runs.
    pub(crate) fn to_own_client(&self) -> Option<OwnClient> {
        match self {
            SimWorkloadClient::Load(load) if load.status.is_running => Some(OwnClient::load(
                &load.name,
                load.topics(),
                load.rate(),
                load.status.acked,
                load.status.is_paused,
            )),
            SimWorkloadClient::GroupMember(member) if member.is_running() => {
                Some(OwnClient::consumer(&member.name, &member.group))
            }
            _ => None,
        }
    }

    /// Its state machine; `None` once it is done.
    pub(in crate::clients) fn client_mut(&mut self, now: Instant) -> Option<&mut dyn Client> {
        if self.is_done(now) {
            return None;
        }
        Some(match self {
            SimWorkloadClient::Load(load) => &mut **load,
            SimWorkloadClient::LedgerReader(reader) => &mut **reader,
            SimWorkloadClient::GroupMember(member) => &mut **member,
            SimWorkloadClient::Writer(writer) => &mut **writer,
            SimWorkloadClient::Reader(reader) => &mut **reader,
            SimWorkloadClient::Reassignment(runner) => &mut **runner,
        })
    }

    /// Gives its client new work before it is polled.
    pub(in crate::clients) fn feed_client(&mut self, cx: &ClientContext) {
        match self {
            SimWorkloadClient::Load(load) => {
                let partitions = cx.ledger.positioned_partition_count(&load.topics());
                load.send_due_records(cx.now, cx.wall.0, ClockSpeed::default(), partitions);
            }
            SimWorkloadClient::Writer(writer) => {
                // The last results make room for new records.
                writer.collect_reports(cx.now);
                writer.send_records(cx.now, cx.wall.0);
            }
            SimWorkloadClient::LedgerReader(_)
            | SimWorkloadClient::GroupMember(_)
            | SimWorkloadClient::Reader(_)
            | SimWorkloadClient::Reassignment(_) => {}
        }
    }

    /// Collects the results after its client was polled; `trace` takes lines for the trace.
    pub(in crate::clients) fn collect_results(
        &mut self,
        cx: &mut ClientContext,
        trace: &mut dyn FnMut(Arguments),
    ) {
        match self {
            SimWorkloadClient::Load(load) => load.report_deliveries(cx.now, cx.ledger, trace),
            SimWorkloadClient::LedgerReader(reader) => {
                reader.report_records(cx.now.as_millis(), cx.ledger, trace)
            }
            SimWorkloadClient::GroupMember(member) => {
                member.process_due_records(cx.now, cx.ledger, trace)
            }
            SimWorkloadClient::Writer(writer) => drop(writer.collect_reports(cx.now)),
            SimWorkloadClient::Reader(reader) => reader.deliver_records(cx.now),
            SimWorkloadClient::Reassignment(_) => {}
        }
    }

    /// When it has to be polled next.
    pub(in crate::clients) fn next_wake(&self) -> Option<Instant> {
        match self {
            SimWorkloadClient::Load(load) => Some(load.next_poll_at()),
            SimWorkloadClient::LedgerReader(_) | SimWorkloadClient::Writer(_) => None,
            SimWorkloadClient::GroupMember(member) => member.next_poll_at(),
            SimWorkloadClient::Reader(reader) => Some(reader.next_poll_at()),
            SimWorkloadClient::Reassignment(runner) => {
                runner.next_poll_ms().map(Instant::from_millis)
            }
        }
    }

    /// Whether it has nothing more to do.
    pub fn is_done(&self, now: Instant) -> bool {
        match self {
            SimWorkloadClient::Load(load) => load.is_done(now),
            SimWorkloadClient::LedgerReader(_) => false,
            SimWorkloadClient::GroupMember(member) => member.is_done(),
            SimWorkloadClient::Writer(writer) => writer.outcome().is_some(),
            SimWorkloadClient::Reader(reader) => reader.is_done(),
            SimWorkloadClient::Reassignment(runner) => runner.is_done(),
        }
    }
}
