//! The second family of seeds, `sim --idle`: a cluster without a steady load, whose faults last.
//! Under a load, the next request or the next fault repairs what a missing timer has left undone.
//!
//! After its story, a run has three stages. The cluster has to settle with the faults in place,
//! again after one write to each partition, and once more after `heal`, without a write. Then it
//! ends with the final checks of every seed. NothingOverdue is checked all the time.
//!
//! Not here: the two rules (`check/cluster_settles.rs`, `check/nothing_overdue.rs`).

mod actions;
mod story;

use super::{SimOptions, clients};
use crate::check::InvariantViolation;
use crate::check::cluster_settles::{self, IsrJoinChecker, WriteJudge};
use crate::check::nothing_overdue::OverdueWorkChecker;
use crate::faults::{self, FaultPlan};
use crate::world::{NodeCounts, ScheduledSimEvent, World};
use actions::IdleAction;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// How many brokers an idle cluster may have. A seed draws at most five.
pub const IDLE_BROKER_COUNTS: RangeInclusive<u64> = 1..=9;
/// The longest time of the story and the three stages, in virtual milliseconds.
pub(super) const DURATION_MS_MAX: u64 = story::STORY_MS_MAX + 3 * (STAGE_MS_MAX + SETTLED_MS);

/// How long the cluster may take to settle in each stage, in virtual milliseconds.
const STAGE_MS_MAX: u64 = 20_000;
/// How long it has to stay settled, in virtual milliseconds: longer than every timeout of the
/// brokers, and than the interval of each check.
const SETTLED_MS: u64 = 3_000;
/// The interval of the checks that take minutes by default, in milliseconds.
const SWEEP_INTERVAL_MS: u64 = 2_000;

/// What an idle run waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum IdleStage {
    /// The end of the story.
    Story,
    BeforeWrite,
    AfterWrite,
    Healed,
}

/// What the run has to do after a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IdleProgress {
    /// It continues with its faults.
    UnderFaults,
    /// It ends all faults, and keeps every node running.
    Healing,
    /// The cluster has settled in all stages.
    Settled,
}

/// The stages of an idle run, and the state of its rules.
#[derive(Debug, Clone)]
pub(super) struct IdleRun {
    stage: IdleStage,
    /// The end of the story, and then the deadline of the stage.
    stage_ends_at: Instant,
    /// Since when every check has found the cluster settled.
    settled_since: Option<Instant>,
    overdue_work: OverdueWorkChecker,
    isr_joins: IsrJoinChecker,
    writes: WriteJudge,
}

/// The size of the cluster. Both numbers are drawn even if they are given, so that a written plan
/// repeats its seed's run.
pub(super) fn draw_node_counts(options: SimOptions) -> NodeCounts {
    let mut rng = Prng::new(options.seed).fork("idle nodes");
    let brokers = *rng.choose(&[1, 2, 3, 3, 3, 3, 4, 4, 5, 5]).expect("a choice");
    let controllers = *rng.choose(&[0, 0, 0, 0, 1, 3]).expect("a choice");
    options.node_counts_or(brokers, controllers)
}

/// Shortens the intervals of the checks, and in most seeds the times after which things expire.
/// The other seeds keep Kafka's days, which pass by `clock skew`.
pub(super) fn configure_cluster(world: &mut World) {
    let mut rng = Prng::new(world.seed()).fork("idle settings");
    let expiration_ms = rng.chance(2, 3).then(|| rng.next_between(3_000, 40_000));

    world.configure_brokers(|cluster| {
        cluster.retention_check_interval_ms = SWEEP_INTERVAL_MS;
        cluster.producer_id_expiration_check_interval_ms = SWEEP_INTERVAL_MS;
        cluster.offsets_retention_check_interval_ms = SWEEP_INTERVAL_MS;
        cluster.offsets_topic_num_partitions = 1;
        cluster.transaction_topic_num_partitions = 1;

        if let Some(expiration_ms) = expiration_ms {
            cluster.producer_id_expiration_ms = expiration_ms;
            cluster.transactional_id_expiration_ms = expiration_ms;
            cluster.offsets_retention_minutes = 1;
        }
    });
}

impl IdleRun {
    /// Schedules the story of a cluster's seed, with the faults of `plan` if there is one. Returns
    /// the run and its faults.
    pub(super) fn schedule(world: &mut World, plan: Option<FaultPlan>) -> (IdleRun, FaultPlan) {
        let rng = Prng::new(world.seed()).fork("idle story");
        let story = story::draw_story(rng, world.node_counts());
        clients::add_topic_creator(world, &story.topics);

        let plan = plan.unwrap_or(story.plan);
        faults::idle::schedule(&plan, world);
        for (at, action) in story.actions {
            world.schedule(at, ScheduledSimEvent::Fault(Arc::new(action)));
        }

        // A plan that was written by hand may be longer than the story.
        let last_fault_at = plan.faults.iter().map(|(at, _)| at.just_after()).max();
        let run = IdleRun {
            stage: IdleStage::Story,
            stage_ends_at: story.end.max(last_fault_at.unwrap_or_default()),
            settled_since: None,
            overdue_work: OverdueWorkChecker::default(),
            isr_joins: IsrJoinChecker::default(),
            writes: WriteJudge::default(),
        };
        (run, plan)
    }

    /// Checks the two rules, and begins the next stage when the cluster has settled for long
    /// enough.
    ///
    /// # Errors
    /// The rule that is broken.
    pub(super) fn check(&mut self, world: &mut World) -> Result<IdleProgress, InvariantViolation> {
        self.overdue_work.check(world)?;
        self.isr_joins.check(world)?;

        let now = world.now;
        let is_stage_over = match self.stage {
            IdleStage::Story => now >= self.stage_ends_at,
            _ => self.has_settled(world)?,
        };
        if is_stage_over {
            self.stage = match self.stage {
                IdleStage::Story => IdleStage::BeforeWrite,
                IdleStage::BeforeWrite => {
                    world.trace.add_line(now, format_args!("one write to each partition"));
                    IdleStage::AfterWrite
                }
                IdleStage::AfterWrite => {
                    self.writes.count_results(world);
                    world.trace.add_line(now, format_args!("heal"));
                    faults::links::heal_all(world);
                    IdleStage::Healed
                }
                IdleStage::Healed => return Ok(IdleProgress::Settled),
            };
            self.stage_ends_at = now.plus_millis(STAGE_MS_MAX);
            self.settled_since = None;
        }

        Ok(match self.stage {
            IdleStage::Healed => IdleProgress::Healing,
            _ => IdleProgress::UnderFaults,
        })
    }

    /// Whether the cluster has been settled for [`SETTLED_MS`].
    ///
    /// # Errors
    /// If it is not settled after the deadline of the stage.
    fn has_settled(&mut self, world: &mut World) -> Result<bool, InvariantViolation> {
        let mut verdict = cluster_settles::check_state(world);
        let prefix = match self.stage {
            IdleStage::Story | IdleStage::BeforeWrite => "under lasting faults, ",
            IdleStage::AfterWrite => {
                if verdict.is_ok() {
                    self.writes.send_writes(world);
                    verdict = self.writes.check(world);
                }
                "under lasting faults and after a write, "
            }
            IdleStage::Healed => {
                if remove_throttles(world) {
                    self.settled_since = None;
                }
                "after heal, "
            }
        };

        let now = world.now;
        match verdict {
            Ok(()) if now <= self.stage_ends_at || self.settled_since.is_some() => {
                Ok(self.settled_since.get_or_insert(now).plus_millis(SETTLED_MS) <= now)
            }
            Ok(()) => {
                let what = format!("{prefix}the cluster does not stay settled");
                Err(InvariantViolation::new(cluster_settles::RULE, what))
            }
            Err(lack) if now >= self.stage_ends_at => Err(lack.with_prefix(prefix)),
            Err(_) => {
                self.settled_since = None;
                Ok(false)
            }
        }
    }
}

/// Requests the removal of the throttles that the metadata has, because a throttled move would
/// outlast the run. Returns whether there is one.
fn remove_throttles(world: &mut World) -> bool {
    let Some(image) = world.newest_image().map(Arc::clone) else { return false };
    let mut has_throttle = false;
    for topic in story::TOPICS {
        if cluster_settles::is_throttled(&image, topic) {
            let removal = IdleAction::throttle_replicas(topic, false);
            world.schedule(world.now, ScheduledSimEvent::Fault(Arc::new(removal)));
            has_throttle = true;
        }
    }
    has_throttle
}
