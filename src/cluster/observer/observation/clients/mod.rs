//! Clients: groups, transactions, and the producers and consumers of topics.
//!
//! Not here: how clients become applications (`observer/pipelines`).

mod activity;
mod applications;
pub(super) mod coordinator_snapshots;
pub(super) mod coordinators;
mod follower_fetch;
pub mod groups;
mod pipelines;
mod problems;
mod reader;
pub mod shares;

pub(super) use activity::ActivityReader;
pub(super) use applications::ApplicationReader;
pub(super) use reader::ClientReader;

use crate::client_errors::ClientErrorLog;
use crate::meter::RateMeter;
use crate::pipelines::client_traffic::{CLIENT_EXPIRY_MS, ObservedClientTraffic};
use kafkarium_view::OwnClient;
use kafkarium_view::accounts::{LoadAccount, LoadAccounts};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The time until the first rates are known, in milliseconds.
const RATE_WINDOW_MS: u64 = 1_000;

/// What the brokers have counted of their clients. The groups of these are in
/// [`coordinators::ObservedCoordinators`].
#[derive(Debug, Clone, Default)]
pub(crate) struct ObservedClients {
    traffic: ObservedClientTraffic,
    errors: ClientErrorLog,
    is_without_quotas: bool,
    /// The host's own loads and consumers.
    own: Vec<OwnClient>,
    load_accounts: LoadAccounts,
    /// The rate of each load, by its name.
    load_rates: BTreeMap<Arc<str>, RateMeter>,
    /// When each load last ran, by its client id. An entry outlives the load's traffic.
    loads_seen_ms: BTreeMap<Arc<str>, u64>,
}

impl ObservedClients {
    /// From the fields of a recording.
    pub(crate) fn restore(
        traffic: ObservedClientTraffic,
        errors: ClientErrorLog,
        is_without_quotas: bool,
        load_accounts: LoadAccounts,
    ) -> ObservedClients {
        let empty = ObservedClients::default();
        ObservedClients { traffic, errors, is_without_quotas, load_accounts, ..empty }
    }

    /// A copy without the data that only the next report needs.
    pub(crate) fn clone_for_recording(&self) -> ObservedClients {
        ObservedClients {
            traffic: self.traffic.clone_for_recording(),
            errors: self.errors.clone(),
            is_without_quotas: self.is_without_quotas,
            own: self.own.clone(),
            load_accounts: self.load_accounts.clone(),
            load_rates: BTreeMap::new(),
            loads_seen_ms: self.loads_seen_ms.clone(),
        }
    }

    /// The clients that write and read.
    pub(crate) fn traffic(&self) -> &ObservedClientTraffic {
        &self.traffic
    }

    pub(crate) fn traffic_mut(&mut self) -> &mut ObservedClientTraffic {
        &mut self.traffic
    }

    pub(crate) fn errors(&self) -> &ClientErrorLog {
        &self.errors
    }

    pub(crate) fn set_errors(&mut self, errors: ClientErrorLog) {
        self.errors = errors;
    }

    pub(crate) fn own(&self) -> &[OwnClient] {
        &self.own
    }

    pub(crate) fn set_own(&mut self, mut clients: Vec<OwnClient>, now_ms: u64) {
        let mut before = std::mem::take(&mut self.load_rates);
        for load in clients.iter_mut().filter(|client| client.group.is_none()) {
            let mut meter = before.remove(&load.name).unwrap_or_default();
            meter.record(now_ms, self.records_of_load(load));
            load.acked_per_s = meter.rate();
            self.load_rates.insert(Arc::clone(&load.name), meter);
            self.loads_seen_ms.insert(load.client_id(), now_ms);
        }
        self.loads_seen_ms.retain(|_, seen_ms| now_ms < *seen_ms + 2 * CLIENT_EXPIRY_MS);
        self.own = clients;
    }

    pub(crate) fn load_accounts(&self) -> &LoadAccounts {
        &self.load_accounts
    }

    pub(crate) fn set_load_accounts(&mut self, mut accounts: LoadAccounts) {
        // Recorded states share those that have not changed.
        for (name, account) in &mut accounts {
            if let Some(known) = self.load_accounts.get(name).filter(|known| *known == account) {
                *account = Arc::clone(known);
            }
        }
        self.load_accounts = accounts;
    }

    /// The acknowledged records of a load. With `acks=0` it has none, so the brokers' count
    /// applies.
    fn records_of_load(&self, load: &OwnClient) -> u64 {
        let counted = self.traffic.accounts().with_client_id(load.client_id());
        match load.acked {
            0 => counted.map(|account| account.totals.sent_without_acks).sum(),
            acked => acked,
        }
    }

    /// Whether an attached cluster has reported that it has no client quota.
    pub(crate) fn is_without_quotas(&self) -> bool {
        self.is_without_quotas
    }

    pub(crate) fn set_without_quotas(&mut self, is_without_quotas: bool) {
        self.is_without_quotas = is_without_quotas;
    }

    /// Whether they have been counted for long enough to know their rates.
    pub(crate) fn has_rates(&self, now_ms: u64) -> bool {
        self.traffic.counted_since_ms().is_some_and(|since_ms| since_ms + RATE_WINDOW_MS <= now_ms)
    }

    /// Their approximate size in memory, without the data that they share with others.
    pub(crate) fn unshared_bytes(&self, other: &ObservedClients) -> usize {
        let mut load_bytes = 0;
        for (name, account) in &self.load_accounts {
            load_bytes += 2 * size_of::<(Arc<str>, Arc<LoadAccount>)>();
            if !other.load_accounts.get(name).is_some_and(|known| Arc::ptr_eq(known, account)) {
                load_bytes += 2 * size_of::<LoadAccount>() + account.totals.latency.heap_bytes();
            }
        }

        self.traffic.unshared_bytes(&other.traffic)
            + self.errors.unshared_bytes(&other.errors)
            + load_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loads_that_have_ended_are_forgotten() {
        let mut clients = ObservedClients::default();
        for number in 0..10 {
            let load = OwnClient { name: format!("load-{number}").into(), ..OwnClient::default() };
            clients.set_own(vec![load], number * CLIENT_EXPIRY_MS);
        }
        assert_eq!(clients.loads_seen_ms.len(), 2);
    }
}
