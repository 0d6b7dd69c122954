//! The sentence of a scene, and the controller's timer.
//!
//! Invariant: the sentence uses only words that the picture shows, and fits into 78 columns with
//! short names.
//!
//! Not here: any judgement. The order and the colours are those of the findings
//! (`view/assessment`).

use super::heading::describe_missing_topic;
use super::traffic::{is_cut, route};
use super::{Scene, SceneInput, SceneShape, skip_columns};
use crate::numbers::{format_count, pluralize};
use crate::pen::wrap;
use crate::theme::ColorRole;
use kafkarium_faults::CLIENTS;
use kafkarium_view::assessment::{Finding, FindingLevel, Problem};
use kafkarium_view::{
    BrokerId, BrokerState, DiagnosisCause, PartitionDetailView, PartitionWriteState, Rate,
    RecordTrafficKind, TruncationStage, ViewTimeMode,
};
use ratatui::layout::Rect;

/// How long a leader is called new, in milliseconds.
const NEW_LEADER_MS: u64 = 1_000;
/// Up to this speed of the clock, in thousandths of real time, the sentence follows single records.
const SLOW_MOTION_PERMILLE: u32 = 10;

/// Describes one kind of state, if a partition is in it.
type SceneDescriber = fn(&SceneInput<'_>, &PartitionDetailView) -> Option<String>;

/// What moves in the picture at this moment. It is no problem, or none yet, and comes before all
/// findings but alarms.
const MOVEMENTS: [SceneDescriber; 4] =
    [describe_lost_leader, describe_truncation, describe_slow_motion, describe_new_leader];
/// What else the picture shows, if no finding is about it.
const OTHER_STATES: [SceneDescriber; 2] = [describe_cut_link, describe_follower];

/// The ways in which a finding shows in a partition, a cause before its effect.
fn describers_of(finding: &Finding) -> &'static [SceneDescriber] {
    match &finding.problem {
        Problem::NoBroker { .. }
        | Problem::NoLeader { .. }
        | Problem::NoController { .. }
        | Problem::ControllerCannotCommit(_) => &[describe_lost_leader],
        Problem::StaleLeader(_) => &[describe_stale_leader],
        Problem::RecordsLost(_) | Problem::UncleanElection(_) => &[describe_truncation],
        Problem::Stalled { .. } => &[describe_cut_link, describe_stall],
        Problem::NodeDown { .. } | Problem::CatchingUp(_) => &[describe_follower],
        Problem::UnderReplicated { .. } => &[describe_cut_link, describe_follower],
        Problem::Diagnosed(diagnosis) => match diagnosis.cause {
            DiagnosisCause::NotEnoughReplicas | DiagnosisCause::DiskFull => {
                &[describe_refused_writes]
            }
            DiagnosisCause::LinkDown | DiagnosisCause::ClientLinkDown => &[describe_cut_link],
            _ => &[],
        },
        _ => &[],
    }
}

/// The sentence of the first describer that fits a partition, after the name of that partition and
/// the number of others like it.
fn describe_partitions(input: &SceneInput<'_>, describers: &[SceneDescriber]) -> Option<String> {
    describers.iter().find_map(|describe| {
        let mut described =
            input.partitions().filter_map(|(_, one)| Some((&one.name, describe(input, one)?)));
        let (name, text) = described.next()?;

        Some(match described.filter(|(_, other)| *other == text).count() {
            _ if input.topic.partition_count <= 1 => text,
            0 => format!("{name}: {text}"),
            others => format!("{name} and {others} more: {text}"),
        })
    })
}

/// A finding in the words of the picture; `None` if it does not show there.
fn describe_finding(input: &SceneInput<'_>, finding: &Finding) -> Option<String> {
    let of_quorum = || {
        matches!(finding.problem, Problem::NoController { .. })
            .then(|| format!("{} No broker can become a new leader.", finding.symptom()))
    };
    describe_partitions(input, describers_of(finding)).or_else(of_quorum)
}

/// The sentence and its colour.
fn choose_sentence(input: &SceneInput<'_>) -> (String, ColorRole) {
    if input.view.awaits_prediction() {
        return ("The clock waits for your answer.".to_owned(), ColorRole::Dim);
    }
    if input.geometry.partitions.is_empty() {
        return ("The brokers wait for the topic.".to_owned(), ColorRole::Dim);
    }
    // The picture is old.
    if let Some(finding) = input.findings.first().filter(|one| one.problem == Problem::NoResponse) {
        return (finding.symptom(), ColorRole::Dead);
    }

    let worst_finding = |level: FindingLevel, role: ColorRole| {
        let mut findings = input.findings.iter().filter(|finding| finding.level() == level);
        Some((findings.find_map(|finding| describe_finding(input, finding))?, role))
    };
    let description = |describers: &[SceneDescriber]| {
        Some((describe_partitions(input, describers)?, ColorRole::Text))
    };

    worst_finding(FindingLevel::Alarm, ColorRole::Dead)
        .or_else(|| description(&MOVEMENTS))
        .or_else(|| worst_finding(FindingLevel::Notice, ColorRole::Lag))
        .or_else(|| description(&OTHER_STATES))
        .unwrap_or_else(|| (describe_health(input), ColorRole::Text))
}

pub(super) fn add_sentence(scene: &mut Scene, input: &SceneInput<'_>) {
    // The heading has this one.
    if let Some(text) = describe_missing_topic(input) {
        scene.sentence = text;
        return;
    }

    let (text, role) = choose_sentence(input);
    if input.script.is_some_and(|script| script.is_narrated) {
        scene.sentence = text;
        return;
    }

    // If the sentence does not fit, it is tried without the name of its partition.
    let area = input.geometry.sentence;
    let without_partition = text.split_once(": ").map_or("", |(_, rest)| rest);
    let forms = [&text, without_partition].map(|form| wrap(form, area.width));
    let lines =
        forms.into_iter().find(|lines| lines.len() <= usize::from(area.height)).unwrap_or_default();
    let mut rest = area;
    for (line, y) in lines.iter().zip(area.y..) {
        rest = scene.add_text(Rect { y, ..area }, line, role, true);
    }
    scene.sentence = text;

    if !input.geometry.has_boxes && !area.is_empty() {
        add_timer(scene, input, skip_columns(rest, 1));
    }
}

/// Adds the timer of the broker that the controller fences next, if there is one and a row has
/// room.
pub(super) fn add_timer(scene: &mut Scene, input: &SceneInput<'_>, row: Rect) {
    let now_ms = input.view.at_ms;
    let timers =
        input.view.brokers.iter().filter_map(|card| card.fenced_at_ms.zip(card.last_heartbeat_ms));
    if let Some((end_ms, start_ms)) =
        timers.filter(|(end_ms, _)| *end_ms > now_ms && row.width >= 4).min()
    {
        let elapsed =
            now_ms.saturating_sub(start_ms) * 1_000 / end_ms.saturating_sub(start_ms).max(1);
        let area = Rect { width: row.width.min(16), height: 1, ..row };
        scene.shapes.push(SceneShape::Timer { area, elapsed_permille: elapsed.min(1_000) as u16 });
    }
}

/// `is dead`; `None` if the broker answers.
fn describe_absence(input: &SceneInput<'_>, broker: BrokerId) -> Option<&'static str> {
    match input.card(broker)?.state {
        BrokerState::Running
        | BrokerState::Fenced
        | BrokerState::Stopping
        | BrokerState::Unknown => None,
        BrokerState::Killed | BrokerState::PowerLost | BrokerState::Crashed { .. } => {
            Some("is dead")
        }
        BrokerState::Stopped => Some("is stopped"),
        BrokerState::Starting => Some("starts"),
        BrokerState::Suspended | BrokerState::Silent { .. } => Some("does not answer"),
    }
}

fn describe_lost_leader(input: &SceneInput<'_>, partition: &PartitionDetailView) -> Option<String> {
    let Some(leader) = partition.leader else {
        return Some(match partition.elr.as_slice() {
            [only] => format!("There is no leader, and only broker {only} is eligible to lead."),
            _ => "There is no leader, so no program can write or read.".to_owned(),
        });
    };

    let view = input.view;
    let left_ms = input
        .card(leader)?
        .fenced_at_ms
        .and_then(|at_ms| at_ms.checked_sub(view.at_ms))
        .filter(|ms| *ms > 0);
    let absence = describe_absence(input, leader).or(left_ms.map(|_| "is silent"))?;

    let has_controller = !input.findings.iter().any(|one| {
        matches!(one.problem, Problem::NoController { .. } | Problem::ControllerCannotCommit(_))
    });
    let next = match left_ms.map(|ms| ms.div_ceil(100)) {
        _ if !has_controller => "no controller can pick another yet".to_owned(),
        Some(tenths) => {
            format!("the controller waits {}.{} s more for it", tenths / 10, tenths % 10)
        }
        None => "the controller has not picked another yet".to_owned(),
    };
    Some(format!("The leader {absence}, and {next}."))
}

/// The step of a record's way, while the clock is slow enough to read it.
fn describe_slow_motion(input: &SceneInput<'_>, partition: &PartitionDetailView) -> Option<String> {
    let is_slow = !matches!(input.view.clock, ViewTimeMode::Live { speed_permille } if speed_permille > SLOW_MOTION_PERMILLE);
    let are_followers_well =
        matches!(partition.writes, PartitionWriteState::Accepted | PartitionWriteState::Unknown)
            && partition.isr.iter().all(|broker| input.is_responsive(*broker))
            && describe_cut_link(input, partition).is_none();
    if !is_slow || !are_followers_well {
        return None;
    }

    let in_flight = input
        .view
        .wire
        .iter()
        .flat_map(|wire| &wire.messages)
        .filter(|one| one.state.is_in_flight());
    let step = in_flight.filter_map(|message| match route(input, partition, message)? {
        (CLIENTS, _, RecordTrafficKind::Records) => {
            Some("The producer sends a record to the leader.")
        }
        (_, CLIENTS, RecordTrafficKind::Records) => Some("The consumer fetches a record."),
        (_, CLIENTS, RecordTrafficKind::Acknowledgement) => {
            Some("The leader acknowledges the record to the producer.")
        }
        _ => None,
    });
    let committed_end = partition.leader_replica().map(|leader| leader.committed_end);
    let waits = partition.log_end() > committed_end && partition.isr.len() > 1;
    // Of several steps the same one is chosen in every frame.
    step.max()
        .or(waits.then_some("The leader has a new record, and the followers fetch it."))
        .map(str::to_owned)
}

fn describe_stale_leader(
    input: &SceneInput<'_>,
    partition: &PartitionDetailView,
) -> Option<String> {
    let stale = input.findings.iter().find_map(|finding| match &finding.problem {
        Problem::StaleLeader(stale) if stale.name == partition.name => Some(stale),
        _ => None,
    })?;
    Some(format!(
        "Broker {} still acts as the leader, but broker {} has replaced it.",
        stale.broker, partition.leader?
    ))
}

fn describe_refused_writes(_: &SceneInput<'_>, partition: &PartitionDetailView) -> Option<String> {
    match partition.writes {
        PartitionWriteState::NotEnoughReplicas => Some(format!(
            "The leader refuses acks=all: {} in sync, but min.insync.replicas is {}.",
            pluralize(partition.isr.len() as u64, "replica"),
            partition.min_isr
        )),
        PartitionWriteState::DiskFull => {
            Some("The leader refuses new records, because its disk is full.".to_owned())
        }
        _ => None,
    }
}

fn describe_truncation(input: &SceneInput<'_>, partition: &PartitionDetailView) -> Option<String> {
    let truncation = partition.truncation.as_ref()?;
    let verb = match truncation.stage {
        // A lesson may ask what becomes of them.
        TruncationStage::Diverged if input.script.is_some() => "has",
        TruncationStage::Diverged | TruncationStage::FindingDivergence => "will delete",
        TruncationStage::Truncated => "has deleted",
        TruncationStage::Rejoining => return None,
    };
    let records = pluralize(truncation.record_count(), "record");
    Some(format!(
        "Broker {} {verb} {records} that the new leader does not have.",
        truncation.broker
    ))
}

fn describe_new_leader(input: &SceneInput<'_>, partition: &PartitionDetailView) -> Option<String> {
    let (_, changed_ms) =
        input.geometry.partitions.iter().find(|(one, _)| one.name == partition.name)?;
    let leader = partition.leader?;
    let is_new = changed_ms.is_some_and(|at_ms| input.view.at_ms < at_ms + NEW_LEADER_MS);
    is_new.then(|| format!("The controller has made broker {leader} the new leader."))
}

fn describe_cut_link(input: &SceneInput<'_>, partition: &PartitionDetailView) -> Option<String> {
    let leader = partition.leader?;
    if is_cut(input.view, leader, CLIENTS) {
        return Some("The link of the clients to the leader is cut.".to_owned());
    }

    let followers = partition.replicas.iter().map(|replica| replica.broker);
    match followers.filter(|follower| is_cut(input.view, leader, *follower)).collect::<Vec<_>>()[..]
    {
        [] => None,
        [follower] => {
            Some(format!("Broker {follower} cannot fetch, because its link to the leader is cut."))
        }
        ref several => Some(format!(
            "{} followers cannot fetch, because their links to the leader are cut.",
            several.len()
        )),
    }
}

fn describe_stall(_: &SceneInput<'_>, partition: &PartitionDetailView) -> Option<String> {
    let PartitionWriteState::Stalled { waits_for } = partition.writes else { return None };
    Some(match waits_for {
        Some(broker) => format!("New records wait until broker {broker} has stored them."),
        None => "New records wait until the leader knows that the followers have them.".to_owned(),
    })
}

fn describe_follower(input: &SceneInput<'_>, partition: &PartitionDetailView) -> Option<String> {
    let replica =
        partition.replicas.iter().find(|one| !one.in_isr || !input.is_responsive(one.broker))?;
    let broker = replica.broker;
    let leader = partition.leader?;
    let missing = pluralize(replica.behind, "record");
    Some(match (describe_absence(input, broker), replica.behind) {
        (Some(absence), 0) => {
            format!("Broker {broker} {absence}, and broker {leader} leads without it.")
        }
        (Some(absence), _) => {
            format!("Broker {broker} {absence} and lacks {missing}, while broker {leader} leads.")
        }
        (None, 0) => {
            format!("The leader does not wait for broker {broker} until it keeps up again.")
        }
        (None, _) => format!("Broker {broker} has {missing} to fetch from the leader."),
    })
}

/// The sentence for a picture in which nothing is wrong.
fn describe_health(input: &SceneInput<'_>) -> String {
    let partitions = || input.partitions().map(|(_, partition)| partition);
    let replicas = || partitions().flat_map(|partition| &partition.replicas);
    let rate: Rate = partitions().filter_map(|partition| partition.records_per_s).sum();
    let has_followers = partitions().any(|partition| partition.replicas.len() > 1);
    let leaders = if partitions().count() > 1 { "The leaders take" } else { "The leader takes" };
    let is_behind = partitions().any(|partition| partition.log_end() != partition.high_watermark)
        || replicas().any(|replica| replica.behind > 0);
    // The first few records are no rate yet.
    let written: i64 = partitions().filter_map(PartitionDetailView::log_end).sum();

    if rate.rounded() > 1 && rate.rounded() < written.unsigned_abs() {
        let followers = if has_followers { ", and the followers fetch them" } else { "" };
        format!("{leaders} {} records a second{followers}.", rate.format(format_count))
    } else if replicas().any(|replica| replica.log_end.is_none()) {
        "Every partition here has a leader.".to_owned()
    } else if replicas().all(|replica| replica.log_end == Some(replica.log_start)) {
        match (partitions().next(), partitions().count()) {
            (Some(only), 1) => format!("{} has no records yet.", only.name),
            _ => "There are no records yet.".to_owned(),
        }
    } else if !has_followers {
        "Each record is on one broker only.".to_owned()
    } else if is_behind {
        "The followers fetch new records from the leader.".to_owned()
    } else {
        "The followers have fetched every record from the leader.".to_owned()
    }
}
