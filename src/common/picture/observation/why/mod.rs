//! Explains the state of a partition, a broker or the headline by its chain of causes.
//!
//! Invariants: every past step is an event, linked by the ids of causes, never a guess. An expected step is marked as
//! such, and names the setting that determines it. If the first cause is no longer stored, the explanation has a note.
//!
//! Not here: the events.

mod faults;
mod groups;
mod pipelines;
mod quorum;

use super::Observer;
use super::broker::{Broker, Loss};
use super::facts::Fact;
use super::narrate::NO_RIGHT;
use super::partition::{Life, Partition, life};
use crate::common::language::times::{beside_kafka, kafka};
use crate::common::picture::view::{BrokerState, EventKind, PartitionSeverity, Why, WhyAbout, WhyStep};
use crate::engine::observe::EventId;
use crate::engine::time::span;
use crate::protocol::ids::BrokerId;
use crate::sorted::Sorting;

/// How long a loss that is over is still explained while there is no other problem, in milliseconds.
const ASKED_MS: u64 = 120_000;
/// The maximum length of a chain.
const STEPS_MAX: usize = 12;

/// `12,866`.
pub(super) fn grouped(number: i64) -> String {
    let digits = number.unsigned_abs().to_string();
    let mut text = String::new();
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    if number < 0 { format!("−{text}") } else { text }
}

pub(super) fn milliseconds(duration: u64) -> String {
    span(duration)
}

impl Observer {
    /// The causes of something; `None` if there is nothing to explain.
    pub(super) fn why(&self, about: &WhyAbout) -> Option<Why> {
        let mut why = match about {
            WhyAbout::Headline => self.why_headline()?,
            WhyAbout::Partition(name) => {
                let partition = self.partitions.by_name(&name.topic, name.partition)?;
                let mut why = self.why_partition(partition);
                why.steps.extend(self.near_steps(partition));
                why
            }
            WhyAbout::Broker(broker) => self.why_broker(*broker)?,
            WhyAbout::Group(name) => self.why_group(name)?,
            WhyAbout::Application(name) => self.why_application(name)?,
            WhyAbout::Quorum => self.why_quorum(),
            WhyAbout::Faults => self.why_faults()?,
            WhyAbout::Clock => self.why_clock(),
            WhyAbout::Transaction(id) => self.why_transaction(id)?,
        };
        why.about = about.clone();
        Some(why)
    }

    /// The steps that lead to an event, the first cause first, and whether the first ones are no longer kept.
    fn chain(&self, from: Option<EventId>) -> (Vec<WhyStep>, bool) {
        let (mut steps, mut next) = (Vec::new(), from);
        let mut last_id = u64::MAX;
        while let Some(event) = next {
            match self.facts.behind(event) {
                Err(()) => return (reversed(steps), true),
                Ok(None) => break,
                Ok(Some(fact)) => {
                    // A cause is older than its effect: otherwise the chain would be a loop.
                    if fact.id >= last_id || steps.len() == STEPS_MAX {
                        return (reversed(steps), steps_are_cut(fact.id >= last_id));
                    }
                    last_id = fact.id;
                    steps.push(self.step(fact));
                    next = fact.cause;
                }
            }
        }
        (reversed(steps), false)
    }

    pub(super) fn step(&self, fact: &Fact) -> WhyStep {
        let text = match (fact.kind, fact.broker) {
            (EventKind::Fenced, Some(broker)) => {
                let time =
                    beside_kafka(self.setup.cluster.broker_session_timeout_ms, kafka().broker_session_timeout_ms);
                format!("The controller received no heartbeat from broker {broker} in time ({time}), and fenced it.")
            }
            (EventKind::BrokerDied, Some(broker)) if fact.text().starts_with("kill") => {
                format!("Broker {broker} was killed (kill −9).")
            }
            _ => {
                let text = fact.text();
                let mut letters = text.chars();
                // Names of topics and groups keep their case.
                let is_named =
                    matches!(fact.kind, EventKind::GroupRebalances | EventKind::GroupStable | EventKind::Throttled);
                let first = letters.next().filter(|_| fact.partition.is_none() && !is_named);
                match first {
                    Some(first) => format!("{}{}.", first.to_uppercase(), letters.as_str()),
                    None => format!("{text}."),
                }
            }
        };
        let text = match self.between(fact) {
            between if between.is_empty() => text,
            between => format!("{}{between}.", text.trim_end_matches('.')),
        };
        WhyStep { at_ms: fact.at_ms, kind: fact.kind, text, expected: false }
    }

    pub(super) fn answer(&self, question: String, from: Option<EventId>, expected: Option<WhyStep>) -> Why {
        let (mut steps, truncated) = self.chain(from);
        steps.extend(expected);
        Why { about: WhyAbout::Headline, question, steps, truncated }
    }

    fn why_partition(&self, partition: &Partition) -> Why {
        let name = &partition.name;
        let severity = partition.counted.severity;
        match severity {
            PartitionSeverity::NoLeader => {
                let question = format!("Why does {name} have no leader?");
                match partition.state.leader {
                    // The controller does not know yet that the leader is down.
                    Some(leader) => {
                        let fact = self.brokers.get(&leader).and_then(|broker| broker.fact);
                        self.answer(question, fact, self.expected_fence(leader).or_else(|| self.no_majority()))
                    }
                    None => {
                        let election = partition.election.map(|(told, _)| told.event);
                        let next = self.no_majority().or_else(|| self.expected_return(partition));
                        self.answer(question, election, next)
                    }
                }
            }
            PartitionSeverity::Stalled => {
                let at = partition.high_watermark.map_or_else(|| "–".to_owned(), grouped);
                let question = format!("Why does {name}'s high watermark stand at {at}?");
                let stall = self.facts.open(EventKind::HighWatermarkStalled, partition.id).map(|fact| fact.event);
                self.answer(question, stall, self.expected_shrink(partition))
            }
            PartitionSeverity::MissingCopy => {
                let missing = partition.waits_for(severity, &self.lives);
                let question = match missing {
                    Some(broker) => format!("Why is {broker} not in sync in {name}?"),
                    None => format!("Why is {name} under-replicated?"),
                };
                let fact = missing.and_then(|broker| self.brokers.get(&broker)).and_then(|broker| broker.fact);
                let expected = missing.and_then(|broker| self.expected_rejoin(partition, broker));
                let mut why = self.answer(question, partition.isr_change.map(|told| told.event).or(fact), expected);
                self.tell_trouble(&mut why, missing);
                why
            }
            PartitionSeverity::Healthy => {
                let leader = partition.counted.leader.map_or_else(|| "–".to_owned(), |leader| leader.to_string());
                let question = format!("Why does {leader} lead {name}?");
                let election = partition.election.map(|(told, _)| told.event);
                let mut why = self.answer(question, election, None);
                if why.steps.is_empty() && !why.truncated {
                    why.steps.push(WhyStep {
                        at_ms: partition.leader_since_ms,
                        kind: EventKind::LeaderElected,
                        text: "It has led since the partition was first seen.".to_owned(),
                        expected: false,
                    });
                }
                why
            }
        }
    }

    fn why_broker(&self, id: BrokerId) -> Option<Why> {
        let broker = self.brokers.get(&id)?;
        let (question, from) = match &broker.state {
            BrokerState::Fenced => (format!("Why is broker {id} fenced?"), broker.fencing),
            BrokerState::Starting => (format!("Why is broker {id} not up yet?"), broker.fact),
            BrokerState::Suspended => (format!("Why is broker {id} silent?"), broker.fact),
            BrokerState::Running if self.facts.trouble_of(id).is_none() && broker.loss.is_some() => {
                return self.why_whole_again(broker);
            }
            BrokerState::Running | BrokerState::Stopping => (format!("What is wrong with broker {id}?"), None),
            _ => (format!("Why is broker {id} down?"), broker.fencing.or(broker.fact)),
        };
        let from = from.or_else(|| self.facts.trouble_of(id).map(|fact| fact.event));
        let mut why = self.answer(question, from, None);
        self.tell_faults_of(&mut why, id);
        if let Some(fact) = broker.fact.filter(|_| broker.state.is_dead() || broker.state == BrokerState::Suspended) {
            self.tell_effects(&mut why, fact);
            why.steps.extend(broker.loss.as_ref().and_then(|loss| self.nothing_lost(loss)));
        }
        why.steps.extend(self.expected_fence(id));
        why.steps.extend(self.no_majority().filter(|_| broker.state.is_dead()));
        if why.steps.is_empty() && !why.truncated {
            why.steps.push(WhyStep {
                at_ms: broker.since_ms,
                kind: EventKind::BrokerUp,
                text: "Nothing: it has been up since then, and no fault acts on it.".to_owned(),
                expected: false,
            });
        }
        Some(why)
    }

    /// In the order of the headline: the worst problem first.
    fn why_headline(&self) -> Option<Why> {
        let situation = self.situation();
        if let Some((event, broken)) = &self.broken {
            return Some(self.answer(format!("Why is {} broken?", broken.rule), Some(*event), None));
        }
        if let Some(lost) = &situation.lost {
            let partition = self.partitions.by_name(&lost.name.topic, lost.name.partition)?;
            let question = format!("Why are {} acknowledged records lost?", lost.count);
            let rule = WhyStep {
                at_ms: self.moment.at_ms,
                kind: EventKind::RecordsLost,
                text: format!("The rule that allows it: {}.", lost.rule),
                expected: false,
            };
            return Some(self.answer(question, partition.election.map(|(told, _)| told.event), Some(rule)));
        }
        if situation.disk.as_ref().is_some_and(|disk| disk.is_for_good) {
            return self.why_disk();
        }
        if situation.contest.is_some() {
            return Some(self.why_quorum());
        }
        if let Some(death) = situation.last_death.filter(|death| death.back_at_ms.is_none()) {
            return self.why_broker(death.broker);
        }
        match situation.worst.first() {
            Some(worst) => Some(self.why_partition(self.partitions.by_name(&worst.name.topic, worst.name.partition)?)),
            None => match situation.stuck {
                Some(stuck) => self.why_group(&stuck.name),
                None if situation.disk.is_some() => self.why_disk(),
                None => {
                    let later = || self.why_refused().or_else(|| self.why_whole_again(self.latest_loss()?));
                    self.why_faults().or_else(later)
                }
            },
        }
    }

    /// Clients that were refused lately, with the ACL that would allow their requests.
    fn why_refused(&self) -> Option<Why> {
        let since_ms = self.moment.at_ms.saturating_sub(ASKED_MS);
        let mut why = self.answer("Why are clients refused?".to_owned(), None, None);
        let refusals = self.facts.since(EventKind::Access, since_ms).filter(|fact| fact.text().contains(NO_RIGHT));
        let step = |fact: &Fact| WhyStep {
            at_ms: fact.at_ms,
            kind: fact.kind,
            text: format!("{}.", fact.text()),
            expected: false,
        };
        why.steps.extend(refusals.map(step).take(STEPS_MAX));
        (!why.steps.is_empty()).then_some(why)
    }

    /// The broker that was lost last, if that is recent.
    fn latest_loss(&self) -> Option<&Broker> {
        let now_ms = self.moment.at_ms;
        let is_news = |broker: &&Broker| {
            broker.loss.as_ref().is_some_and(|loss| {
                loss.fact.is_some() && loss.back_at_ms.is_none_or(|back| now_ms.saturating_sub(back) < ASKED_MS)
            })
        };
        self.brokers.values().filter(is_news).max_by_key(|broker| broker.loss.as_ref().map(|loss| loss.at_ms))
    }

    /// The course of a loss that is over, for users that ask after they have healed it.
    fn why_whole_again(&self, broker: &Broker) -> Option<Why> {
        let loss = broker.loss.as_ref()?;
        let question = format!("What did the loss of broker {} lead to?", broker.id);
        let mut why = self.answer(question, loss.fact, None);
        self.tell_effects(&mut why, loss.fact?);
        let after = why.steps.partition_point(|step| step.at_ms <= loss.last_election_ms);
        why.steps.splice(after..after, self.nothing_lost(loss));
        if let Some(at_ms) = loss.back_at_ms {
            let text = "It came back, copied what it missed, and is in sync again.".to_owned();
            why.steps.push(WhyStep { at_ms, kind: EventKind::BrokerUp, text, expected: false });
            if self.partitions.share(broker.id).leaders == 0 {
                let id = broker.id;
                let text = format!(
                    "{id} follows everywhere until its preferred partitions are given back to it: elect preferred does so now."
                );
                let (at_ms, kind) = (self.moment.at_ms, EventKind::LeaderElected);
                why.steps.push(WhyStep { at_ms, kind, text, expected: true });
            }
        }
        Some(why)
    }

    /// Why no acknowledged record was lost with a broker, if none was.
    fn nothing_lost(&self, loss: &Loss) -> Option<WhyStep> {
        let is_whole = loss.elected > 0 && !loss.was_unclean && self.partitions.totals().no_leader == 0;
        let text = "Each new leader was in sync: it has every record that acks=all acknowledged, so none is lost.";
        let (at_ms, kind) = (loss.last_election_ms, EventKind::LeaderElected);
        is_whole.then(|| WhyStep { at_ms, kind, text: text.to_owned(), expected: false })
    }

    /// Adds the effects of an event after its causes: the fencing, new leaders and smaller ISRs.
    fn tell_effects(&self, why: &mut Why, event: EventId) {
        use EventKind::{
            ControllerElected, ControllerLost, Fenced, HighWatermarkStalled, IsrShrunk, LeaderElected, LeaderLost,
        };
        let is_told = |kind| {
            matches!(
                kind,
                ControllerElected
                    | ControllerLost
                    | Fenced
                    | HighWatermarkStalled
                    | IsrShrunk
                    | LeaderElected
                    | LeaderLost
            )
        };
        // A high watermark that moves again has only waited for a moment.
        let now_ms = self.moment.at_ms;
        let is_over = |fact: &Fact| fact.kind == HighWatermarkStalled && !fact.is_ongoing_at(now_ms);
        let following = self.facts.following(event, now_ms);
        for fact in following.into_iter().filter(|fact| is_told(fact.kind) && !is_over(fact)) {
            let step = self.step(fact);
            if why.steps.len() < STEPS_MAX && !why.steps.contains(&step) {
                why.steps.push(step);
            }
        }
        // At the same time, new leaders come before smaller ISRs.
        why.steps.order_by_key(|step| (step.at_ms, step.kind == IsrShrunk));
    }

    /// Adds the cause of a broker's silence as the first step: the leader that shrinks the ISR does not know it.
    fn tell_trouble(&self, why: &mut Why, missing: Option<BrokerId>) {
        let Some(fact) = missing.and_then(|broker| self.facts.trouble_of(broker)) else { return };
        let step = self.step(fact);
        let is_before = why.steps.first().is_none_or(|first| step.at_ms <= first.at_ms);
        if is_before && !why.truncated && !why.steps.contains(&step) {
            why.steps.insert(0, step);
        }
    }

    /// What a replica that is out of sync waits for.
    fn expected_rejoin(&self, partition: &Partition, missing: BrokerId) -> Option<WhyStep> {
        let text = match life(&self.lives, missing) {
            Life::Up { .. } if self.is_cut_from(partition.counted.leader, missing) => format!(
                "{missing} joins the ISR when the link to its leader is healed and it has fetched what it missed."
            ),
            Life::Up { .. } if self.is_cut_from(self.controller, missing) => {
                format!("{missing} is fenced until its link to the controller is healed: then it joins the ISR.")
            }
            Life::Up { .. } => {
                let (behind, _) = partition.behind(missing);
                let records = if behind == 1 { "1 record".to_owned() } else { format!("{behind} records") };
                format!("{missing} fetches what it misses, {records} now, and joins the ISR when it has caught up.")
            }
            Life::Starting => format!("{missing} starts: it fetches what it misses, then it joins the ISR."),
            Life::Suspended => format!("{missing} joins the ISR when it is resumed and has fetched what it missed."),
            Life::Dead => format!("{missing} joins the ISR when it is started and has fetched what it missed."),
        };
        Some(WhyStep { at_ms: self.moment.at_ms, kind: EventKind::IsrExpanded, text, expected: true })
    }

    fn is_cut_from(&self, from: Option<BrokerId>, broker: BrokerId) -> bool {
        from.is_some_and(|from| self.is_cut_between(from, broker))
    }

    fn expected_fence(&self, broker: BrokerId) -> Option<WhyStep> {
        let timeout_ms = self.setup.cluster.broker_session_timeout_ms;
        let at_ms = self.brokers.get(&broker)?.fence_at_ms(timeout_ms, self.expects_fence())?;
        let time = beside_kafka(timeout_ms, kafka().broker_session_timeout_ms);
        let text = format!(
            "If nothing changes, the controller fences {broker} (broker.session.timeout.ms: {time}) and elects new leaders."
        );
        Some(WhyStep { at_ms, kind: EventKind::Fenced, text, expected: true })
    }

    /// Why no new leaders can be elected, if that is so.
    fn no_majority(&self) -> Option<WhyStep> {
        let contest = self.contest().filter(|contest| contest.reachable < contest.needed)?;
        let (down, voters) = (contest.voters - contest.up, contest.voters);
        let text = match (contest.up < contest.needed, down) {
            (true, 1) => format!("1 of {voters} voters is down: no controller can elect another."),
            (true, _) => format!("{down} of {voters} voters are down: no controller can elect another."),
            (false, _) => {
                "No majority of the voters can talk to each other: no controller can elect another.".to_owned()
            }
        };
        Some(WhyStep { at_ms: self.moment.at_ms, kind: EventKind::ControllerLost, text, expected: false })
    }

    fn expected_shrink(&self, partition: &Partition) -> Option<WhyStep> {
        let slowest = partition.waits_for(PartitionSeverity::Stalled, &self.lives)?;
        if !partition.state.isr.contains(&slowest) {
            let text = format!(
                "It moves when {slowest} is back in sync: {} of min.insync.replicas = {} are.",
                partition.state.isr.len(),
                partition.min_isr
            );
            return Some(WhyStep { at_ms: self.moment.at_ms, kind: EventKind::IsrExpanded, text, expected: true });
        }
        if self.controller.is_none() {
            let text = format!(
                "Without a controller, {slowest} stays in the ISR: the high watermark moves when {slowest} fetches."
            );
            return Some(WhyStep { at_ms: self.moment.at_ms, kind: EventKind::IsrShrunk, text, expected: true });
        }
        let lag_ms = self.setup.cluster.replica_lag_time_max_ms;
        let left = partition.state.isr.len().saturating_sub(1);
        let end = if left < partition.min_isr as usize {
            format!(
                ". Then {left} of min.insync.replicas = {} are in sync: the high watermark does not advance, and writes with acks=all fail.",
                partition.min_isr
            )
        } else {
            " and the high watermark advances.".to_owned()
        };
        let time = beside_kafka(lag_ms, kafka().replica_lag_time_max_ms);
        let text = format!("If nothing changes, {slowest} leaves the ISR (replica.lag.time.max.ms: {time}){end}");
        let at_ms = partition.stalled_since_ms? + lag_ms;
        Some(WhyStep { at_ms, kind: EventKind::IsrShrunk, text, expected: true })
    }

    fn expected_return(&self, partition: &Partition) -> Option<WhyStep> {
        let last = partition.last_complete()?;
        let is_down = !matches!(life(&self.lives, last), Life::Up { .. });
        let text = format!("Only {last} can have every acknowledged record. It leads when it is back.");
        is_down.then_some(WhyStep { at_ms: self.moment.at_ms, kind: EventKind::LeaderElected, text, expected: true })
    }
}

/// The first cause first. A step that is detected late and dated back (a stalled high watermark) never comes before its cause.
fn reversed(mut steps: Vec<WhyStep>) -> Vec<WhyStep> {
    steps.reverse();
    let mut at_ms = 0;
    for step in &mut steps {
        at_ms = step.at_ms.max(at_ms);
        step.at_ms = at_ms;
    }
    steps
}

/// A chain that is too long is cut; one with a loop simply ends.
fn steps_are_cut(is_circle: bool) -> bool {
    !is_circle
}
