//! What an application's account has, from the reports of its clients' connections.

use super::*;
use crate::client_counters::ConnectionIdentity;
use crate::pipelines::client_traffic::{CLIENT_EXPIRY_MS, ObservedClientTraffic};
use kafkarium_command::Acks;
use kafkarium_command::predicate::Count;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_view::LocalProcess;
use kafkarium_view::accounts::{ConnectionLoss, LoadAccounts, LostOffsets, ProducerAccount};
use kafkarium_view::ledger::LedgerReport;
use std::assert_matches;
use std::collections::BTreeMap;

/// A host whose wall clock is the cluster's.
#[derive(Default)]
struct Host {
    traffic: ObservedClientTraffic,
    now_ms: u64,
    has_fault: bool,
    /// The name of each connection's process, if that is known.
    processes: BTreeMap<u64, &'static str>,
    audit: LedgerReport,
}

fn process(name: &str) -> LocalProcess {
    LocalProcess { pid: name.len() as u32, name: name.into() }
}

impl Host {
    fn apply(&mut self, after_ms: u64, reports: &[ConnectionTrafficReport]) {
        self.now_ms += after_ms;
        let wall_ms = self.now_ms.cast_signed();
        let time = ClusterTime { at_ms: self.now_ms, wall_ms, ..ClusterTime::default() };
        let process_of = |id: ConnectionId| self.processes.get(&id.0).map(|name| process(name));
        self.traffic.apply_counts(reports, process_of, &time, self.has_fault);
        self.traffic.name_producers(&MetadataImage::default(), Vec::new);
    }

    /// The report of ten records that are acknowledged now, with timestamps of this age.
    fn writes(&self, connection: u64, client_id: &str, age_ms: u64) -> ConnectionTrafficReport {
        let mut totals = WriteTotals { acks: [Acks::All].into(), acked: 10, ..Default::default() };
        totals.latency.add(age_ms, 10, self.now_ms.cast_signed());

        let identity = ConnectionIdentity { client_id: client_id.into(), ..Default::default() };
        ConnectionTrafficReport {
            writes: Some(Box::new(ConnectionWrites { totals, ..ConnectionWrites::default() })),
            ..ConnectionTrafficReport::new(ConnectionId(connection), Arc::new(identity))
        }
    }

    fn write(&mut self, connection: u64, client_id: &str, age_ms: u64) {
        self.apply(0, &[self.writes(connection, client_id, age_ms)]);
    }

    fn join(&mut self, connection: u64, client_id: &str, group: &str) {
        let identity = ConnectionIdentity {
            client_id: client_id.into(),
            group: group.into(),
            ..ConnectionIdentity::default()
        };
        let report = ConnectionTrafficReport::new(ConnectionId(connection), Arc::new(identity));
        self.apply(1_000, &[report]);
    }

    fn account(&self, name: &str) -> Option<ProducerAccount> {
        let reader = AccountReader {
            accounts: Some(self.traffic.accounts()),
            loads: &LoadAccounts::new(),
            audit: Some(&self.audit),
            image: &MetadataImage::default(),
            loss_doubt: None,
            has_leader: Box::new(|_| true),
        };
        reader.account(name)
    }

    fn acked(&self, name: &str) -> Option<Count> {
        Some(self.account(name)?.acknowledged)
    }

    fn longest_ms(&self, name: &str) -> Result<u64, UnknownLatency> {
        Ok(self.account(name).expect("an account").latency?.longest_ms)
    }

    fn lose(&mut self, connection: u64, records: u64) {
        let topic = "orders".to_owned();
        let offsets = LostOffsets { topic, partition: 0, first_offset: 0, last_offset: 9, records };
        self.audit.lost_by_connection.push(ConnectionLoss { connection, offsets });
        self.audit.counts.lost += records;
    }
}

#[test]
fn an_account_moves_with_its_client_and_keeps_its_last_application() {
    let mut host = Host { processes: [(1, "app.py"), (2, "app.py")].into(), ..Host::default() };
    host.write(1, "rdkafka", 3);
    assert_eq!(host.acked("app.py"), Some(Count::Exact(10)));

    host.join(2, "reader", "billing");
    assert_eq!([host.acked("app.py"), host.acked("billing")], [None, Some(Count::Exact(10))]);

    for _ in 0..2 * CLIENT_EXPIRY_MS / 1_000 {
        host.apply(1_000, &[]);
    }
    assert_eq!(host.traffic.clients().count(), 0);
    let account = host.account("billing").expect("it outlives its clients");
    assert_eq!((account.acknowledged, account.lost), (Count::Exact(10), Count::Exact(0)));
    assert_eq!(account.failed.least(), None, "what it gives up is unknown, and not 0");
}

#[test]
fn two_programs_with_a_default_client_id_have_their_own_records_and_losses() {
    let mut host = Host { processes: [(1, "fast.py")].into(), ..Host::default() };
    host.write(1, "rdkafka", 3);

    // The process of the second is found after its first write, and no longer after its last.
    let first = host.writes(2, "rdkafka", 3);
    host.apply(0, &[ConnectionTrafficReport { awaits_process: true, ..first.clone() }]);
    host.traffic.assign_process(first, Some(process("careful.py")), 0);
    host.write(2, "rdkafka", 3);
    host.lose(1, 7);

    let counts = |name| host.account(name).map(|account| (account.acknowledged, account.lost));
    assert_eq!(counts("fast.py"), Some((Count::Exact(10), Count::Exact(7))));
    assert_eq!(counts("careful.py"), Some((Count::Exact(20), Count::Exact(0))));
    assert_eq!(counts("rdkafka"), None);

    host.lose(99, 1);
    assert_matches!(host.account("careful.py").expect("it stays").lost, Count::AtLeast(0, _));
}

#[test]
fn old_records_are_a_latency_only_as_far_as_a_fault_explains_them() {
    let mut host = Host::default();
    host.apply(600_000, &[]);
    host.write(1, "import", 61_000);
    host.write(2, "slow", 59_000);
    assert_eq!(host.longest_ms("import"), Err(UnknownLatency::OldTimestamps));
    assert_eq!(host.longest_ms("slow"), Ok(59_000));
    assert_eq!(host.acked("import"), Some(Count::Exact(10)));

    host.has_fault = true;
    host.apply(90_000, &[]);
    host.has_fault = false;
    host.apply(1_000, &[]);
    host.write(3, "patient", 91_000);
    host.write(4, "replay", 500_000);
    assert_eq!(host.longest_ms("patient"), Ok(91_000));
    assert_eq!(host.longest_ms("replay"), Err(UnknownLatency::OldTimestamps));
}

#[test]
fn an_application_that_may_copy_timestamps_has_no_latency() {
    let mut host = Host::default();
    let streams = "enrich-4c1b2a3d-0e5f-4a6b-8c7d-9e0f1a2b3c4d-StreamThread-1-producer";
    host.write(1, streams, 3);
    assert_eq!(host.longest_ms("enrich"), Err(UnknownLatency::CopiedTimestamps));

    host.write(2, "relay", 30);
    host.join(2, "relay", "relay");
    assert_eq!(host.longest_ms("relay"), Ok(30));
    host.write(2, "relay", 20_000);
    assert_eq!(host.longest_ms("relay"), Err(UnknownLatency::CopiedTimestamps));
}

#[test]
fn beyond_the_limit_only_the_sums_that_lack_an_account_are_lower_bounds() {
    let mut host = Host::default();
    host.write(1, "early", 1);
    host.apply(1, &[]);
    let others = (2..CONNECTIONS_MAX as u64 + 9).map(|connection| {
        host.writes(connection, &format!("job-{}", connection % ACCOUNTS_MAX as u64), 1)
    });
    let mut others = Vec::from_iter(others);

    // All of these have their application before one is dropped.
    let later = others.split_off(ACCOUNTS_MAX - 1);
    host.apply(1, &others);
    host.apply(1, &later[..1]);
    host.write(1, "early", 1);
    host.write(0, "late", 1);
    assert_matches!(host.acked("early"), Some(Count::AtLeast(10, _)));
    assert_eq!(host.acked("late"), Some(Count::Exact(10)));

    host.apply(1, &later);
    let accounts = host.traffic.accounts();
    assert!(accounts.accounts.len() <= ACCOUNTS_MAX);
    assert_eq!(accounts.connections.len(), CONNECTIONS_MAX);
    assert!(accounts.partial_applications.len() <= PARTIAL_APPLICATIONS_MAX);
}
