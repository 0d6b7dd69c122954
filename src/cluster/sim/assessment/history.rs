//! The truth of a whole run: its samples, and what has happened between them.
//!
//! Invariant: it uses nothing of the observer or the assessment. A run is short, so it keeps every
//! sample.

use super::truth::{ProgressSinceSample, Truth, hull, newest_metadata};
use crate::world::{SimProcessState, World};
use kafkarium_cluster::ack_audit::compacted_end;
use kafkarium_engine::io::LogReader;
use kafkarium_engine::observe::{BrokerEvent, EventKind, PartitionElectionReason};
use kafkarium_faults::BrokerExit;
use kafkarium_protocol::batch::BatchHeader;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{ControlFlow, RangeInclusive};

/// A batch that a leader has appended.
#[derive(Debug)]
pub(super) struct AppendedBatch {
    pub(super) at_ms: u64,
    pub(super) leader: BrokerId,
    pub(super) leader_epoch: i32,
    offset: i64,
    crc: u32,
    record_count: u64,
}

/// An event of a broker, with the simulator's time.
#[derive(Debug)]
pub(super) struct PastEvent {
    pub(super) at_ms: u64,
    pub(super) reporter: BrokerId,
    pub(super) kind: EventKind,
}

/// A controller's decision for a new leader.
#[derive(Debug)]
pub(super) struct PastElection {
    pub(super) at_ms: u64,
    pub(super) leader: BrokerId,
    pub(super) leader_epoch: i32,
    pub(super) reason: PartitionElectionReason,
}

impl PastElection {
    /// Whether the winner was neither in sync nor eligible.
    pub(super) fn is_unclean(&self) -> bool {
        matches!(
            self.reason,
            PartitionElectionReason::Unclean | PartitionElectionReason::LastKnownLeader
        )
    }
}

/// The end of a process.
#[derive(Debug)]
pub(super) struct PastExit {
    pub(super) at_ms: u64,
    pub(super) node: BrokerId,
    pub(super) how: BrokerExit,
}

/// Everything that was true in a run. All lists have the oldest entry first.
#[derive(Debug, Default)]
pub(super) struct RunHistory {
    samples: Vec<Truth>,
    progress: ProgressSinceSample,
    appended: BTreeMap<PartitionId, Vec<AppendedBatch>>,
    elections: BTreeMap<PartitionId, Vec<PastElection>>,
    pub(super) events: Vec<PastEvent>,
    pub(super) exits: Vec<PastExit>,
}

/// The samples of a period, with the one that was in force at its start.
#[derive(Debug, Clone, Copy)]
pub(super) struct Period<'a>(&'a [Truth]);

impl<'a> Period<'a> {
    /// The newest first, because it explains most values.
    pub(super) fn samples(self) -> impl Iterator<Item = &'a Truth> {
        self.0.iter().rev()
    }

    pub(super) fn any(self, holds: impl FnMut(&'a Truth) -> bool) -> bool {
        self.samples().any(holds)
    }

    pub(super) fn all(self, holds: impl FnMut(&'a Truth) -> bool) -> bool {
        self.samples().all(holds)
    }

    /// Whether a number lies between the lowest and the highest true one.
    pub(super) fn spans<Bounds>(self, shown: i64, bounds: impl FnMut(&'a Truth) -> Bounds) -> bool
    where
        Bounds: IntoIterator<Item = RangeInclusive<i64>>,
    {
        let mut has_lower = false;
        let mut has_higher = false;
        for range in self.samples().flat_map(bounds) {
            has_lower |= *range.start() <= shown;
            has_higher |= *range.end() >= shown;
            if has_lower && has_higher {
                return true;
            }
        }
        false
    }

    /// Whether a lag is the distance from a true position to a true end. A client reads the two
    /// with different requests.
    pub(super) fn spans_lag<Bounds>(self, shown: u64, bounds: impl Fn(&'a Truth) -> Bounds) -> bool
    where
        Bounds: IntoIterator<Item = LagBounds>,
    {
        let shown = shown.cast_signed();
        let mut widest: Option<LagBounds> = None;
        for next in self.samples().flat_map(bounds) {
            let all = match widest {
                Some(known) => LagBounds {
                    position: hull(&known.position, &next.position),
                    end: hull(&known.end, &next.end),
                },
                None => next,
            };

            let least = all.end.start() - all.position.end();
            let most = all.end.end() - all.position.start();
            if (least..=most.max(0)).contains(&shown) {
                return true;
            }
            widest = Some(all);
        }
        false
    }
}

/// The offsets between which a lag is measured.
#[derive(Debug, Clone)]
pub(super) struct LagBounds {
    pub(super) position: RangeInclusive<i64>,
    pub(super) end: RangeInclusive<i64>,
}

impl RunHistory {
    /// Notes an event of a broker.
    pub(super) fn on_event(&mut self, at_ms: u64, event: &BrokerEvent) {
        let reporter = event.id.broker;
        self.progress.on_event(at_ms, reporter, &event.kind);

        match event.kind {
            EventKind::Appended { partition, first, last, crc, leader_epoch, .. } => {
                let record_count = last.abs_diff(first) + 1;
                let batch = AppendedBatch {
                    at_ms,
                    leader: reporter,
                    leader_epoch,
                    offset: first,
                    crc,
                    record_count,
                };
                self.appended.entry(partition).or_default().push(batch);
            }
            EventKind::LeaderElected { partition, leader: Some(leader), leader_epoch, reason } => {
                self.elections.entry(partition).or_default().push(PastElection {
                    at_ms,
                    leader,
                    leader_epoch,
                    reason,
                });
            }
            _ => {}
        }

        if event.kind.is_state_change() {
            self.events.push(PastEvent { at_ms, reporter, kind: event.kind.clone() });
        }
    }

    /// Whether an event is the first append that waits for an in-sync replica which cannot fetch.
    pub(super) fn begins_stall(&self, event: &EventKind) -> bool {
        let EventKind::Appended { partition, .. } = *event else { return false };
        let truth = self.now();
        let Some(leader) = truth.acting_leaders(partition).next() else { return false };
        let is_cut_off = |id: &BrokerId| {
            !truth.runs(*id) || leader.isr.iter().any(|other| truth.is_link_blocked(*id, *other))
        };
        leader.log_end == leader.high_watermark && leader.isr.iter().any(is_cut_off)
    }

    /// Notes the batches that leaders have appended while a command ran the cluster, when no one
    /// saw their events.
    pub(super) fn add_unseen_batches(&mut self, world: &World) {
        for (id, _, state) in newest_metadata(world).iter().flat_map(|image| image.partitions()) {
            let Some(leader) = state.leader else { continue };
            let Some(log) = world.nodes[&leader].disk.partition_log(id) else { continue };

            let known = self.appended.entry(id).or_default();
            for header in log.batches_from(log.start_offset).map(|batch| &batch.header) {
                let BatchHeader { base_offset: offset, crc, leader_epoch, .. } = *header;
                let is_known = known
                    .iter()
                    .any(|batch| batch.offset == offset && batch.leader_epoch == leader_epoch);
                if !is_known {
                    let record_count = header.last_offset().abs_diff(offset) + 1;
                    known.push(AppendedBatch {
                        at_ms: world.now.as_millis(),
                        leader,
                        leader_epoch,
                        offset,
                        crc,
                        record_count,
                    });
                }
            }
        }
    }

    /// Notes what is true now. `is_hosted`: the console needs no link to observe the cluster.
    pub(super) fn sample(&mut self, world: &World, is_hosted: bool) {
        let truth = Truth::read(world, self.samples.last(), &self.progress, is_hosted);

        for (id, before) in self.samples.last().iter().flat_map(|previous| &previous.nodes) {
            let node = &world.nodes[id];
            let has_ended =
                node.power == SimProcessState::Off || node.incarnation != before.incarnation;
            if before.power != SimProcessState::Off && has_ended {
                self.exits.push(PastExit { at_ms: truth.at_ms, node: *id, how: node.last_exit });
            }
        }

        truth.add_last_records(&mut self.samples, &self.progress);
        self.samples.push(truth);
        self.progress.on_sample();
    }

    /// The last sample.
    pub(super) fn now(&self) -> &Truth {
        self.samples.last().expect("a run begins with a sample")
    }

    pub(super) fn period(&self, from_ms: u64, until_ms: u64) -> Period<'_> {
        let first = self.samples.partition_point(|truth| truth.at_ms < from_ms).saturating_sub(1);
        let end = self.samples.partition_point(|truth| truth.at_ms <= until_ms);
        Period(&self.samples[first..end.max(first)])
    }

    /// The period that ends now.
    pub(super) fn last(&self, duration_ms: u64) -> Period<'_> {
        self.period(self.now().at_ms.saturating_sub(duration_ms), u64::MAX)
    }

    pub(super) fn elections(&self, partition: PartitionId) -> &[PastElection] {
        self.elections.get(&partition).map_or(&[], Vec::as_slice)
    }

    /// Whether a broker has found its log damaged, and has not repaired it.
    pub(super) fn is_damaged(&self, id: PartitionId, broker: BrokerId) -> bool {
        let mut events = self.events.iter().rev().filter(|event| event.reporter == broker);
        let last = events.find_map(|event| match event.kind {
            EventKind::LogDamaged { partition, .. } if partition == id => Some(true),
            EventKind::LogRepaired { partition } if partition == id => Some(false),
            _ => None,
        });
        last.unwrap_or(false)
    }

    /// The batches that have had an offset, one for each leader that wrote there.
    pub(super) fn batches_at(
        &self,
        partition: PartitionId,
        offset: i64,
    ) -> impl Iterator<Item = &AppendedBatch> {
        let has_offset = move |batch: &&AppendedBatch| {
            (batch.offset..batch.offset + batch.record_count.cast_signed()).contains(&offset)
        };
        self.appended.get(&partition).into_iter().flatten().filter(has_offset)
    }

    /// From when a record was written to when consumers could read it, in milliseconds.
    pub(super) fn arrival_ms(&self, partition: PartitionId, offset: i64) -> RangeInclusive<u64> {
        let time_of = |index: usize| self.samples.get(index).unwrap_or(self.now()).at_ms;
        let is_unwritten = |truth: &Truth| truth.highest_log_end(partition) <= offset;
        let is_unreadable = |truth: &Truth| {
            truth.high_watermark(partition).is_none_or(|end| *end.start() <= offset)
        };

        // Logs are truncated, so an offset can arrive more than once.
        let first_written = self
            .samples
            .iter()
            .position(|truth| !is_unwritten(truth))
            .unwrap_or(self.samples.len());
        let last_unreadable = self.samples.iter().rposition(is_unreadable).unwrap_or(0);
        time_of(first_written.saturating_sub(1))..=time_of(last_unreadable + 1)
    }

    /// The bounds of the lost records. At least those are lost whose acknowledgement a client has
    /// received, and at most all that a leader has appended.
    pub(super) fn lost_records(&self, world: &World) -> RangeInclusive<u64> {
        let producers = world.clients.values().filter_map(|client| client.as_producer());
        let mut received: BTreeSet<(i64, u32)> = producers
            .flat_map(|one| {
                one.acked
                    .iter()
                    .map(|batch| (batch.base_offset, batch.crc))
                    .chain(one.acked_by_leader.iter().copied())
            })
            .collect();

        let mut least = 0;
        let mut most = 0;
        for (id, batches) in &self.appended {
            let leader = leader_batches(world, *id);
            // A producer can send a truncated batch again, and get the same offset in a later
            // epoch.
            let may_keep = |batch: &&AppendedBatch| {
                leader.as_ref().is_none_or(|log| log.may_have_cleaned(batch))
            };
            let cleaned: BTreeSet<_> =
                batches.iter().filter(may_keep).map(|batch| (batch.offset, batch.crc)).collect();

            for batch in batches {
                let key = (batch.offset, batch.crc);
                if leader.as_ref().is_some_and(|log| log.stored.contains(&key)) {
                    continue;
                }
                most += batch.record_count;
                if !cleaned.contains(&key) && received.remove(&key) {
                    least += batch.record_count;
                }
            }
        }

        // The producers of commands keep no batches. Their ledger has what their reader has missed.
        least.max(world.command_ledger.report().counts.lost)..=most
    }
}

/// What the log of a leader holds.
struct LeaderBatches {
    /// Retention or compaction may have removed records below this offset.
    clean_end: i64,
    /// The leader's own epoch, and its first offset.
    epoch: Option<(i32, i64)>,
    /// The offset and the checksum of each batch.
    stored: BTreeSet<(i64, u32)>,
}

impl LeaderBatches {
    /// Retention and compaction remove records on purpose, but not those at offsets that a later
    /// epoch has used.
    fn may_have_cleaned(&self, batch: &AppendedBatch) -> bool {
        batch.offset < self.clean_end
            && self
                .epoch
                .is_none_or(|(epoch, start)| epoch <= batch.leader_epoch || start > batch.offset)
    }
}

fn leader_batches(world: &World, id: PartitionId) -> Option<LeaderBatches> {
    let node = world.nodes.get(&newest_metadata(world)?.partition(id)?.leader?)?;
    let led = node.broker.as_ref()?.leader_log_cleanup_progress(id)?;
    let log = node.broker.as_ref()?.replica_manager().partition_log(id)?;
    let clean_end = compacted_end(node.broker.as_ref()?, id)?;

    let mut stored = BTreeSet::new();
    let scanned = node.disk.scan_headers(led.log, log.start_offset(), &mut |header| {
        stored.insert((header.base_offset, header.crc));
        ControlFlow::Continue(())
    });
    scanned.ok()?;
    Some(LeaderBatches { clean_end, epoch: log.epochs().last(), stored })
}
