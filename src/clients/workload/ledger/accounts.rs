//! What each load has measured of its own records. It outlives the load.
//!
//! Not here: what the brokers count of the same records (`observer/accounts`).

use super::{Ledger, WorkloadId};
use kafkarium_view::accounts::{LoadAccount, LoadAccounts, LostOffsets};
use std::collections::BTreeMap;
use std::sync::Arc;

/// One run of a load.
#[derive(Debug, Clone)]
pub(super) struct LoadRun {
    name: Arc<str>,
    /// Without losses, which change as the reader goes on.
    account: Arc<LoadAccount>,
}

impl Ledger {
    /// The account of a load's present run, which `open` makes on the first call. `None` if the
    /// ledger has dropped the load.
    pub(crate) fn account_mut(
        &mut self,
        load: WorkloadId,
        name: &str,
        open: impl FnOnce() -> LoadAccount,
    ) -> Option<&mut LoadAccount> {
        let new = || LoadRun { name: name.into(), account: Arc::new(open()) };
        let run = self.loads.get_mut(&load)?.run.get_or_insert_with(new);
        Some(Arc::make_mut(&mut run.account))
    }

    /// Counts the records for which a load still waits as failed, because it was ended from outside
    /// at `wall_ms`, in milliseconds since 1970 UTC.
    pub fn abandon_waiting_records(&mut self, load: WorkloadId, wall_ms: i64) {
        let Some(run) = self.loads.get_mut(&load).and_then(|load| load.run.as_mut()) else {
            return;
        };

        let account = Arc::make_mut(&mut run.account);
        if let Some(waiting) = account.waiting.take() {
            account.failed += waiting.records;
            // Only the wait of the oldest is known.
            let waited_ms = u64::try_from(wall_ms - waiting.since_wall_ms).unwrap_or(0);
            account.totals.latency.add(waited_ms, 1, wall_ms);
        }
    }

    /// The accounts of all loads. The runs with one name have one account.
    pub fn load_accounts(&self) -> LoadAccounts {
        let mut accounts = LoadAccounts::new();
        for run in self.loads.values().filter_map(|load| load.run.as_ref()) {
            match accounts.get_mut(&run.name) {
                Some(earlier) => add_run(Arc::make_mut(earlier), &run.account),
                None => drop(accounts.insert(Arc::clone(&run.name), Arc::clone(&run.account))),
            }
        }

        for (name, offsets) in self.losses_by_load() {
            if let Some(account) = accounts.get_mut(name) {
                Arc::make_mut(account).losses.push(offsets);
            }
        }
        if self.has_dropped_loads {
            accounts.values_mut().for_each(|account| Arc::make_mut(account).is_partial = true);
        }
        accounts
    }

    /// The lost records of each run in each partition, with the name of the load.
    fn losses_by_load(&self) -> impl Iterator<Item = (&str, LostOffsets)> {
        let mut losses = BTreeMap::new();
        for (tag, (partition, offset)) in &self.lost {
            let lost = losses.entry((tag.load, partition)).or_insert_with(|| LostOffsets {
                topic: partition.topic.clone(),
                partition: partition.partition,
                first_offset: *offset,
                last_offset: *offset,
                records: 0,
            });
            lost.first_offset = lost.first_offset.min(*offset);
            lost.last_offset = lost.last_offset.max(*offset);
            lost.records += 1;
        }

        losses.into_iter().filter_map(|((load, _), offsets)| {
            Some((&*self.loads.get(&load)?.run.as_ref()?.name, offsets))
        })
    }
}

fn add_run(account: &mut LoadAccount, run: &LoadAccount) {
    account.totals.merge(&run.totals);
    account.topics.extend(run.topics.iter().cloned());
    account.failed += run.failed;

    // A run that was stopped may still wait while the next one begins.
    match (&mut account.waiting, run.waiting) {
        (Some(earlier), Some(later)) => earlier.records += later.records,
        (earlier, later) => *earlier = earlier.or(later),
    }
}
