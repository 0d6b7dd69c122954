//! Commands that move partitions: `drain`, `spread`, `topic replicate`, `reassign start`, `topic` and `cancel`.
//! [`placement`](crate::common::placement) chooses the new replicas, and Kafka's reassignment moves them.
//!
//! Invariants: before replicas of a drained broker are copied, in-sync replicas elsewhere take over as leaders. Work that remains after the reply to
//! a command belongs to a [`Mover`], which the process that runs the command has to drive. Without it, moves in progress complete by themselves, and
//! the same command starts the rest.
//!
//! Not here: the requests (`partitions`), and the progress of moves (`progress`).

mod mover;
mod progress;
#[cfg(test)]
mod tests;
mod throttle;

pub use mover::{Ended, Mover, MoverMachine, Progress};
pub(super) use progress::list;

use super::{Ask, Trouble, again, broker_id, count, metadata, partitions};
use crate::common::language::values::join_ids;
use crate::common::language::{Command, Partition, ReassignCommand, Reply};
use crate::common::placement::{Ground, Placed, Plan, Wish};
use crate::protocol::ids::BrokerId;
use crate::sorted::{SortedMap, SortedSet, Sorting};
use kafka_protocol::messages::metadata_response::MetadataResponsePartition;
use serde_json::{Value, json};
use std::time::Duration;

/// Pause between two checks whether moves have ended.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

/// The reply to a command, and the work that remains.
type Begun = (Reply, Option<Mover>);

/// Runs a command that moves partitions or cancels moves. `None`: it is another one. The caller has to drive the mover until it has
/// ended.
pub fn begin(command: &Command, ask: &mut dyn Ask) -> Option<Begun> {
    let outcome = match command {
        Command::Reassign(ReassignCommand::Cancel { partitions }) => again(ask, |ask| cancel(partitions, ask)),
        Command::Drain { who, .. } if Wish::of(command).is_none() => {
            Err(Trouble::of(format!("`{who}`: name the brokers by their ids")))
        }
        _ => {
            let (wish, moving) = Wish::of(command)?;
            let is_plain = moving.throttle.is_none() && moving.batch.is_none();
            // They would slow the new moves, and perhaps no later command finds them.
            let left = if moving.plan { None } else { tidy(ask) };
            let begun = again(ask, |ask| match &wish {
                _ if moving.plan => {
                    let (ground, moves) = planned(&wish, true, ask)?;
                    let plan = Plan::new(moves, moving).held_up_on(&ground);
                    Ok((Reply::told(plan.text(), plan.json()), None))
                }
                Wish::To { partitions, to } if is_plain => {
                    Ok((partitions::reassign(partitions, Some(&to.to_vec()), ask)?, None))
                }
                Wish::Drain { brokers, only_leaders } => {
                    let (ground, moves) = planned(&wish, false, ask)?;
                    let plan = Plan::new(moves, moving).held_up_on(&ground);
                    Drain { brokers, only_leaders: *only_leaders, waits: is_plain }.begin(&ground, plan, ask)
                }
                _ => {
                    let is_old = matches!(wish, Wish::Spread { over: Some(_), .. });
                    let (ground, moves) = planned(&wish, !is_old, ask)?;
                    let plan = Plan::new(moves, moving).held_up_on(&ground);
                    if let Wish::Spread { topics, over: None } = &wish {
                        give_back(&ground, topics, ask);
                    }
                    let mover = if plan.moves.is_empty() { None } else { Some(Mover::new(&plan).round(ask)?) };
                    Ok((told(&wish, &plan), mover))
                }
            });
            begun.map(|(reply, mover)| match (reply, left) {
                (Reply::Done { text, data, .. }, Some(left)) => (Reply::told(format!("{text} {left}"), data), mover),
                (reply, _) => (reply, mover),
            })
        }
    };
    Some(outcome.map_or_else(|trouble| (Reply::failed(trouble.told(ask)), None), with_exceptions))
}

/// The result, with the exceptions from what was requested.
fn with_exceptions((reply, mover): Begun) -> Begun {
    let Some(known) = &mover else { return (reply, mover) };
    let throttle = match known.throttled_with() {
        [] => None,
        topics => Some(format!("The brokers' throttle for {} holds for this, too.", topics.join(", "))),
    };
    let refusals = known.refusals();
    let notes: Vec<&str> = known.obstacles().iter().chain(&throttle).chain(&refusals).map(String::as_str).collect();
    let reply = match reply {
        reply if notes.is_empty() => reply,
        Reply::Done { text, .. } if refusals.is_some() => Reply::failed(format!("{text} {}", notes.join(" "))),
        Reply::Done { text, data, .. } => Reply::told(format!("{text} {}", notes.join(" ")), data),
        failed @ Reply::Failed { .. } => failed,
    };
    (reply, mover)
}

/// The current replicas of the cluster, without sizes.
fn ground(ask: &mut dyn Ask) -> Result<Ground, Trouble> {
    let mut leaving: SortedMap<Partition, Vec<BrokerId>> = SortedMap::new();
    for topic in partitions::under_way(ask)? {
        for part in topic.partitions {
            let partition = Partition { topic: topic.name.0.to_string(), partition: part.partition_index };
            leaving.insert(partition, part.removing_replicas.into_iter().map(broker_id).collect());
        }
    }
    let found = metadata(None, ask)?;
    let placed = |name: &str, part: MetadataResponsePartition| {
        let partition = Partition { topic: name.to_owned(), partition: part.partition_index };
        let leaves = leaving.get(&partition).map_or(&[][..], Vec::as_slice);
        let replicas = part.replica_nodes.into_iter().map(broker_id).filter(|replica| !leaves.contains(replica));
        let in_sync = part.isr_nodes.into_iter().map(broker_id).filter(|replica| !leaves.contains(replica));
        let leader = Some(broker_id(part.leader_id)).filter(|leader| leader.0 >= 0);
        Placed { replicas: replicas.collect(), in_sync: in_sync.collect(), leader, size_bytes: None, partition }
    };
    let mut partitions: Vec<Placed> = Vec::new();
    for topic in found.topics {
        let name = topic.name.map(|name| name.0.to_string()).unwrap_or_default();
        partitions.extend(topic.partitions.into_iter().map(|part| placed(&name, part)));
    }
    partitions.order_by(|a, b| a.partition.cmp(&b.partition));
    let brokers = found.brokers.into_iter();
    let brokers = brokers.map(|broker| (broker_id(broker.node_id), broker.rack.map(|rack| rack.to_string())));
    Ok(Ground { brokers: brokers.collect(), partitions })
}

/// The moves for a command, with the sizes of the partitions if requested.
fn planned(
    wish: &Wish<'_>,
    with_sizes: bool,
    ask: &mut dyn Ask,
) -> Result<(Ground, Vec<crate::common::placement::Move>), Trouble> {
    let ground = ground(ask)?;
    let mut moves = ground.plan(wish).map_err(Trouble::of)?;
    if with_sizes {
        let leaders = moves.iter().filter(|planned| planned.adds().next().is_some());
        let wanted = leaders.filter_map(|planned| Some((planned.held.leader?, planned.held.partition.clone())));
        let sizes = progress::sizes(&wanted.collect(), ask);
        for planned in &mut moves {
            let leader = planned.held.leader;
            planned.held.size_bytes =
                leader.and_then(|leader| sizes.get(&(leader, planned.held.partition.clone())).copied());
        }
    }
    Ok((ground, moves))
}

/// Removes throttles that an earlier move has left, and reports it.
fn tidy(ask: &mut dyn Ask) -> Option<&'static str> {
    let is_quiet = |ask: &mut dyn Ask| partitions::moving(ask).is_ok_and(|moving| moving.is_empty());
    if !is_quiet(ask) {
        return None;
    }
    // Without the right to read settings we have set none.
    let left = throttle::find(ask).ok().filter(|left| !left.is_empty())?;
    // With `--batch`, nothing moves for a moment between two batches.
    if !ask.wait(progress::TURN) || !is_quiet(ask) {
        return None;
    }
    throttle::remove(&left, ask).ok().map(|()| "An earlier move had left its throttles: they are removed.")
}

/// A note about throttles that an earlier move has left, for other commands; `None`: there are none, or we may not read them.
pub fn left_behind(ask: &mut dyn Ask) -> Option<String> {
    let topics = throttle::left(ask).ok().filter(|topics| !topics.is_empty())?;
    let what = match topics.as_slice() {
        [topic] => topic.clone(),
        topics => count(topics.len(), "topic"),
    };
    Some(format!("an earlier move has left its throttles, on {what}, and nothing moves: `reassign list` removes them"))
}

/// Elects preferred leaders, so that shares of leaders are equal, also after earlier moves without a mover.
fn give_back(ground: &Ground, topics: &[String], ask: &mut dyn Ask) {
    let is_late = |held: &&Placed| {
        let preferred = held.replicas.first();
        held.leader.is_some()
            && held.leader.as_ref() != preferred
            && preferred.is_some_and(|preferred| held.in_sync.contains(preferred))
            && (topics.is_empty() || topics.contains(&held.partition.topic))
    };
    let late: Vec<Partition> = ground.partitions.iter().filter(is_late).map(|held| held.partition.clone()).collect();
    if !late.is_empty() {
        let _ = partitions::elect(&late, partitions::PREFERRED, ask);
    }
}

/// The reply after moves have begun.
fn told(wish: &Wish<'_>, plan: &Plan) -> Reply {
    let moving = plan.moves.len();
    if let Wish::Spread { topics, over: Some(to) } = wish {
        let to: SortedSet<BrokerId> = to.iter().copied().collect();
        let (what, to) = (topics.join(", "), to.into_iter().collect::<Vec<_>>());
        let told = match moving {
            0 => format!("{what}: spread evenly over {} already.", join_ids(&to)),
            moving => format!("{what}: {} moving, spread over {}.", are(moving), join_ids(&to)),
        };
        let to: Vec<i32> = to.iter().map(|id| id.0).collect();
        return Reply::told(told, json!({"topics": topics, "to": to, "moving": moving}));
    }
    let sentence = match (moving, wish) {
        (0, Wish::Spread { .. }) => "Spread evenly already: nothing has to move.".to_owned(),
        (0, Wish::Copies { topic, count }) => format!("{topic} has {} of each partition already.", replicas(*count)),
        (0, _) => "Nothing has to move.".to_owned(),
        _ => format!("{} `reassign list` shows how far they are.", plan.sentences()[0]),
    };
    Reply::told(sentence, json!({"moving": moving, "bytes": plan.copied_bytes()}))
}

fn replicas(number: usize) -> String {
    count(number, "replica")
}

/// Cancels the moves of some partitions, or all. Throttles are removed as soon as nothing moves.
fn cancel(named: &[Partition], ask: &mut dyn Ask) -> Result<Begun, Trouble> {
    let all;
    let meant = if named.is_empty() {
        all = partitions::moving(ask)?.into_iter().collect::<Vec<_>>();
        &all
    } else {
        named
    };
    let reply = match meant {
        [] => Reply::told("no reassignment in progress", json!({"partitions": [], "to": Value::Null})),
        meant => partitions::reassign(meant, None, ask)?,
    };
    Ok((reply, Some(Mover::tidying())))
}

/// `drain`: removes leaders, and unless `only_leaders` replicas too, from brokers that keep running.
struct Drain<'a> {
    brokers: &'a [BrokerId],
    only_leaders: bool,
    /// Whether the reply waits for the replicas too, as long as there is time.
    waits: bool,
}

impl Drain<'_> {
    fn begin(&self, ground: &Ground, plan: Plan, ask: &mut dyn Ask) -> Result<Begun, Trouble> {
        if plan.batch < plan.moves.len() {
            // All leaders move at once; the replicas then move in batches.
            let leaders =
                ground.plan(&Wish::Drain { brokers: self.brokers, only_leaders: true }).map_err(Trouble::of)?;
            let moves: Vec<_> = leaders.iter().map(|one| (&one.held.partition, Some(one.to.as_slice()))).collect();
            if !moves.is_empty() {
                partitions::move_to(&moves, ask)?;
            }
            self.elect_others(ground, ask);
        }
        let mut mover = if plan.moves.is_empty() { None } else { Some(Mover::new(&plan).round(ask)?) };
        self.elect_others(ground, ask);
        let is_touched = |held: &&Placed| held.replicas.iter().any(|replica| self.brokers.contains(replica));
        let touched = ground.partitions.iter().filter(is_touched).count();
        let leaves = |to: &[BrokerId]| !to.iter().any(|replica| self.brokers.contains(replica));
        let moved = plan.moves.iter().filter(|planned| leaves(&planned.to)).count();
        let (reply, is_over) = self.told((moved, touched - moved), ask)?;
        // A mover with throttles has to stay until they are removed.
        mover.take_if(|mover| is_over && mover.refusals().is_none() && !mover.has_throttled());
        Ok((reply, mover))
    }

    /// Elects the preferred leaders of their partitions, which are other brokers now.
    fn elect_others(&self, ground: &Ground, ask: &mut dyn Ask) {
        let led =
            ground.partitions.iter().filter(|held| held.leader.is_some_and(|leader| self.brokers.contains(&leader)));
        let led: Vec<Partition> = led.map(|held| held.partition.clone()).collect();
        if !led.is_empty() {
            // Partitions without another possible leader are counted below.
            let _ = partitions::elect(&led, partitions::PREFERRED, ask);
        }
    }

    /// Reports the progress, and whether all is done, after waiting if required. `planned`: the partitions that move, and those that stay.
    fn told(&self, planned: (usize, usize), ask: &mut dyn Ask) -> Result<(Reply, bool), Trouble> {
        let (drained, (moved, kept)) = (self.brokers, planned);
        let (leads, copies) = loop {
            let held = ground(ask)?;
            let is_led = |held: &&Placed| held.leader.is_some_and(|leader| drained.contains(&leader));
            let leads = held.partitions.iter().filter(is_led).count();
            let under_way = partitions::under_way(ask)?;
            let parts = under_way.iter().flat_map(|topic| &topic.partitions);
            let copies =
                parts.filter(|part| part.removing_replicas.iter().any(|id| drained.contains(&broker_id(*id)))).count();
            let is_settled = leads == 0 && (copies == 0 || !self.waits);
            if is_settled || !ask.wait(LOOK_AGAIN) {
                break (leads, if self.waits { copies } else { moved });
            }
        };
        let who = if drained.len() == 1 { "Broker" } else { "Brokers" };
        let verb = |one: &'static str, many: &'static str| if drained.len() == 1 { one } else { many };
        let who = format!("{who} {}", join_ids(drained));
        let mut text = match leads {
            0 => format!("{who} {} no partition.", verb("leads", "lead")),
            leads => format!("{who} still {} {}.", verb("leads", "lead"), count(leads, "partition")),
        };
        if copies > 0 {
            text.push_str(&format!(" {} still being copied to others: `reassign list` shows them.", are(copies)));
        } else if moved > 0 {
            text.push_str(&format!(" {} copied to others.", were(moved)));
        }
        if kept > 0 && !self.only_leaders {
            text.push_str(&format!(" {} here: there are no more brokers than replicas.", stay(kept)));
        }
        let brokers: Vec<i32> = drained.iter().map(|id| id.0).collect();
        let data = json!({"brokers": brokers, "leads": leads, "copying": copies, "moved": moved - copies.min(moved), "kept": kept});
        Ok((Reply::told(text, data), copies == 0))
    }
}

fn are(number: usize) -> String {
    format!("{} {}", count(number, "partition"), if number == 1 { "is" } else { "are" })
}

fn were(number: usize) -> String {
    format!("{} {}", count(number, "partition"), if number == 1 { "was" } else { "were" })
}

fn stay(number: usize) -> String {
    format!("{} {}", count(number, "partition"), if number == 1 { "keeps its replica" } else { "keep their replicas" })
}
