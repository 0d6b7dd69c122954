//! Sums the accounts of an application's clients, and adds their lost records.
//!
//! Invariant: a load's own measurements replace those of the brokers, which only bound them.

use super::{AccountKey, ClientAccount, ProducerAccounts};
use kafkarium_command::Acks;
use kafkarium_command::predicate::Count;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_view::accounts::{
    LoadAccount, LoadAccounts, LostOffsets, ProducerAccount, ProducerError, ProducerLatency,
    UnknownLatency, WriteTotals,
};
use kafkarium_view::ledger::LedgerReport;
use kafkarium_view::{ClientErrorKind, ClientErrorSeverity, load_client_id};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const DROPPED: &str = "the accounts of some earlier clients are no longer kept";
const NO_ACKS: &str = "no broker acknowledges a record with acks=0";

/// Reads the accounts of applications from what a host knows.
pub struct AccountReader<'a> {
    /// `None` on an attached cluster, which counts no producers.
    pub accounts: Option<&'a ProducerAccounts>,
    pub loads: &'a LoadAccounts,
    /// The last report of the audit of acknowledged records.
    pub audit: Option<&'a LedgerReport>,
    pub image: &'a MetadataImage,
    /// Why the audit and the ledger may not have found all lost records yet, as a clause.
    pub loss_doubt: Option<&'static str>,
    /// Whether a partition has a leader that runs, so that its records can be checked.
    pub has_leader: Box<dyn Fn(PartitionId) -> bool + 'a>,
}

impl AccountReader<'_> {
    /// The applications that have produced.
    pub fn names(&self) -> BTreeSet<Arc<str>> {
        let clients = self.clients().filter_map(|(_, account)| account.application.as_ref());
        clients.map(|application| &application.name).chain(self.loads.keys()).cloned().collect()
    }

    pub(crate) fn clients(&self) -> impl Iterator<Item = (&AccountKey, &ClientAccount)> {
        self.accounts.into_iter().flat_map(ProducerAccounts::iter)
    }

    /// What has become of the writes of an application; `None` if it has not produced.
    pub fn account(&self, name: &str) -> Option<ProducerAccount> {
        let load = self.loads.get(name).map(|load| &**load);
        let clients = Vec::from_iter(self.clients().filter(|(_, one)| one.belongs_to(name)));
        if load.is_none() && clients.is_empty() {
            return None;
        }

        // Of a load, only the errors come from the brokers.
        let load_id = load.map(|_| load_client_id(name));
        let is_load = |key: &AccountKey| Some(&key.client.client_id) == load_id.as_ref();
        let mut totals = load.map(|load| load.totals.clone()).unwrap_or_default();
        let mut timestamp_problem = None;
        for (key, account) in &clients {
            match account.timestamp_problem() {
                _ if is_load(key) => {
                    let errors = account.totals.errors.iter();
                    errors.for_each(|(code, errors)| totals.add_errors(*code, *errors));
                }
                Some(problem) => {
                    totals.add_counts(&account.totals);
                    timestamp_problem = Some(problem);
                }
                None => totals.merge(&account.totals),
            }
        }

        let has_other_clients = clients.iter().any(|(key, _)| !is_load(key));
        let lacks_clients = self.accounts.is_some_and(|accounts| {
            accounts.is_any_partial || accounts.partial_applications.contains(name)
        });
        let lacks_runs = load.is_some_and(|load| load.is_partial);
        let is_partial = lacks_runs || (has_other_clients && lacks_clients);
        let partial = is_partial.then_some(DROPPED);

        let losses = self.losses_by_application().remove(name).unwrap_or_default();
        let lost = Count::Exact(losses.iter().map(|loss| loss.records).sum())
            .at_least_if(self.why_losses_are_unchecked(&clients))
            .at_least_if(partial);
        let acknowledged = Count::Exact(totals.acked).at_least_if(partial);
        let has_only_acks_0 = totals.acks.iter().eq(&[Acks::None]);
        let unless_acks_0 = |count| if has_only_acks_0 { Count::unknown(NO_ACKS) } else { count };

        let is_bound = has_other_clients || is_partial;
        let latency = latency(&totals, is_bound).ok_or(match timestamp_problem {
            _ if has_only_acks_0 => UnknownLatency::NoAcks,
            Some(problem) => problem,
            None => UnknownLatency::NothingAcknowledged,
        });

        let client_ids = clients.iter().map(|(key, _)| Arc::clone(&key.client.client_id));
        Some(ProducerAccount {
            client_ids: client_ids.chain(load_id.clone()).collect(),
            topics: self.topics(&clients, load),
            idempotent: totals.is_idempotent,
            transactional: totals.is_transactional,
            acknowledged: unless_acks_0(acknowledged),
            sent_without_acks: totals.sent_without_acks,
            errors: self.accounts.map(|_| errors(&totals)),
            latency,
            lost: unless_acks_0(lost),
            losses,
            failed: failed(load, has_other_clients),
            waiting: load.and_then(|load| load.waiting),
            acks: totals.acks,
        })
    }

    /// The lost records of each application that has some.
    pub(crate) fn losses_by_application(&self) -> BTreeMap<Arc<str>, Vec<LostOffsets>> {
        let mut losses: BTreeMap<Arc<str>, Vec<LostOffsets>> = BTreeMap::new();
        for loss in self.audit.iter().flat_map(|audit| &audit.lost_by_connection) {
            let client = self.accounts.and_then(|all| all.of_connection(loss.connection));
            if let Some(application) = client.and_then(|(_, one)| one.application.as_ref()) {
                losses.entry(Arc::clone(&application.name)).or_default().push(loss.offsets.clone());
            }
        }

        // Either check may be the newer, and only the reader of a load works on Kafka.
        let count = |losses: &[LostOffsets]| losses.iter().map(|loss| loss.records).sum::<u64>();
        for (name, load) in self.loads {
            if count(&load.losses) > losses.get(name).map_or(0, |audited| count(audited)) {
                losses.insert(Arc::clone(name), load.losses.clone());
            }
        }
        losses.values_mut().for_each(|losses| losses.sort());
        losses
    }

    /// Why these clients may have lost further records; `None` if the count is exact.
    fn why_losses_are_unchecked(
        &self,
        clients: &[(&AccountKey, &ClientAccount)],
    ) -> Option<&'static str> {
        let mut partitions = clients.iter().flat_map(|(_, account)| account.partitions.iter());
        if partitions.any(|id| self.image.partition(*id).is_some() && !(self.has_leader)(*id)) {
            return Some("one of its partitions has no leader");
        }

        let has_unknown_producer =
            self.audit.zip(self.accounts).is_some_and(|(audit, accounts)| {
                let losses = audit.lost_by_connection.iter();
                let known = losses.filter(|loss| accounts.of_connection(loss.connection).is_some());
                known.map(|loss| loss.offsets.records).sum::<u64>() < audit.counts.lost
            });
        if has_unknown_producer {
            return Some("the producer of some lost records is not known");
        }
        self.loss_doubt
    }

    fn topics(
        &self,
        clients: &[(&AccountKey, &ClientAccount)],
        load: Option<&LoadAccount>,
    ) -> BTreeSet<String> {
        let partitions = clients.iter().flat_map(|(_, account)| account.partitions.iter());
        let ids = BTreeSet::from_iter(partitions.map(|id| id.topic));
        let names = ids.iter().filter_map(|id| Some(&self.image.topics.get(id)?.name));
        names.chain(load.iter().flat_map(|load| &load.topics)).cloned().collect()
    }
}

fn latency(totals: &WriteTotals, lower_bound: bool) -> Option<ProducerLatency> {
    let longest = totals.latency.longest()?;
    Some(ProducerLatency {
        median_ms: totals.latency.median_ms()?,
        longest_ms: longest.latency_ms,
        longest_wall_ms: longest.wall_ms,
        slow_records: totals.latency.slow_records(),
        lower_bound,
    })
}

/// The newest first.
fn errors(totals: &WriteTotals) -> Vec<ProducerError> {
    let mut errors = Vec::from_iter(totals.errors.iter().map(|(code, total)| ProducerError {
        code: *code,
        name: ErrorCode::from_code(*code).name(),
        count: total.count,
        last_wall_ms: total.last_wall_ms,
        retriable: is_retriable(*code),
    }));
    errors.sort_by_key(|error| Reverse(error.last_wall_ms));
    errors
}

/// An error that the console has no advice for is retried if Kafka's table says so.
fn is_retriable(code: i16) -> bool {
    match ClientErrorKind::Response(code).known_meaning() {
        Some(meaning) => meaning.severity != ClientErrorSeverity::Final,
        None => kafka_protocol::ResponseError::try_from_code(code)
            .is_some_and(|error| error.is_retriable()),
    }
}

fn failed(load: Option<&LoadAccount>, has_other_clients: bool) -> Count {
    const OTHER_CLIENT: &str = "brokers do not see what a client gives up";
    match load {
        Some(load) => Count::Exact(load.failed)
            .at_least_if(has_other_clients.then_some(OTHER_CLIENT))
            .at_least_if(load.is_partial.then_some(DROPPED)),
        None => Count::unknown(OTHER_CLIENT),
    }
}
