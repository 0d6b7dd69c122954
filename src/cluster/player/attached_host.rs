//! Plays a lesson on an attached cluster, such as Apache Kafka, with a command that acts on its machines, to check that
//! the lesson holds there.
//!
//! Invariants: existing topics are never changed. At the end the lesson's topics are deleted, its clients stopped and
//! its faults removed, also after an error.
//!
//! Not here: the sequence of a lesson (`player`), and the requests to the cluster.

use crate::{LessonHost, is_same_output};
use kafkarium_attached::{AttachedBackend, AttachedCluster, unsupported_reason};
use kafkarium_command::predicate::{ClusterPredicate, ComparisonOp, GroupMetric, PartitionMetric, PredicateResult};
use kafkarium_command::{
    BrokerSelector, Command, ConsumeCommand, GroupCommand, ProduceOrStopCommand, Reply, TopicCommand, parse_line,
};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::cluster_api::ClusterApi;
use kafkarium_view::lesson_model::{Lesson, LessonScriptAction, LessonScriptLine};
use kafkarium_view::{BrokerState, ConsoleBackend, PartitionRow, ViewRequest};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::process::{self, Stdio};
use std::str::FromStr;
use std::time::{Duration, Instant};

/// How long a lesson waits for anything: sessions of brokers last 9 s with Kafka's own settings, and its processes start slowly.
const WAIT_TIMEOUT: Duration = Duration::from_secs(90);
/// How long `restart` waits until a broker is back in its ISRs.
const ISR_TIMEOUT: &str = "30s";
/// Kafka's default of `group.min.session.timeout.ms`.
const MIN_SESSION_TIMEOUT: Duration = Duration::from_secs(6);
/// States of groups that last as long as a few requests.
const TRANSIENT_STATES: [&str; 4] = ["PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"];
/// The errors about a topic or group that does not exist.
const NOT_FOUND_ERRORS: [ErrorCode; 3] =
    [ErrorCode::UnknownTopicOrPartition, ErrorCode::UnknownTopicId, ErrorCode::GroupIdNotFound];
/// Lessons have fewer partitions.
const ROWS_MAX: usize = 100;
/// How often the state of a machine is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// What can be done to a broker's machine: the `{verb}` of a node command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AttachedBrokerProcessAction {
    Kill,
    Stop,
    Suspend,
    Resume,
    Start,
}

impl AttachedBrokerProcessAction {
    fn verb(self) -> &'static str {
        match self {
            AttachedBrokerProcessAction::Kill => "kill",
            AttachedBrokerProcessAction::Stop => "stop",
            AttachedBrokerProcessAction::Suspend => "suspend",
            AttachedBrokerProcessAction::Resume => "resume",
            AttachedBrokerProcessAction::Start => "start",
        }
    }

    /// What a command does to machines, and whose; `None`: it does nothing to any.
    fn from_command(command: &Command) -> Option<(&'static [AttachedBrokerProcessAction], &BrokerSelector)> {
        Some(match command {
            Command::Kill { who } => (&[AttachedBrokerProcessAction::Kill], who),
            Command::Stop { who } => (&[AttachedBrokerProcessAction::Stop], who),
            Command::Suspend { who } => (&[AttachedBrokerProcessAction::Suspend], who),
            Command::Resume { who } => (&[AttachedBrokerProcessAction::Resume], who),
            Command::Start { who } => (&[AttachedBrokerProcessAction::Start], who),
            Command::Restart { who } => (&[AttachedBrokerProcessAction::Stop, AttachedBrokerProcessAction::Start], who),
            _ => return None,
        })
    }
}

/// A shell command that acts on a machine of the cluster. `{verb}` in it becomes `kill`, `stop`, `suspend`, `resume` or `start`, and `{id}` the broker. It ends
/// when that is done, with 0.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExternalBrokerControlScript(String);

impl FromStr for ExternalBrokerControlScript {
    type Err = String;

    fn from_str(text: &str) -> Result<ExternalBrokerControlScript, String> {
        match ["{verb}", "{id}"].into_iter().find(|part| !text.contains(part)) {
            Some(missing) => Err(format!("it has no {missing}: write it as in 'ssh kafka-{{id}} node {{verb}}'")),
            None => Ok(ExternalBrokerControlScript(text.to_owned())),
        }
    }
}

impl fmt::Display for ExternalBrokerControlScript {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl ExternalBrokerControlScript {
    /// Runs the command for an action on a broker, and waits until it exits.
    fn run(&self, action: AttachedBrokerProcessAction, broker: BrokerId) -> Result<(), String> {
        let line = self.0.replace("{verb}", action.verb()).replace("{id}", &broker.to_string());
        let run = process::Command::new("sh").args(["-c", &line]).stdin(Stdio::null()).stdout(Stdio::null()).output();
        let output = run.map_err(|error| format!("`{line}`: {error}"))?;
        if output.status.success() {
            return Ok(());
        }
        let stderr = String::from_utf8_lossy(&output.stderr);
        let last = stderr.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or("it said nothing");
        Err(format!("`{line}` failed: {last}"))
    }
}

fn awaits_share_deliveries(command: &Command) -> bool {
    use GroupMetric::{Acknowledged, Acquired, Archived, Available};
    matches!(
        command,
        Command::Wait {
            predicate: ClusterPredicate::GroupMetric { metric: Available | Acquired | Acknowledged | Archived, .. },
            ..
        }
    )
}

/// Why a lesson cannot be played on an attached cluster with this many brokers; `None`: it can. `has_nodes`: there is a command for its machines.
pub fn unplayable_reason(lesson: &Lesson, brokers: usize, has_nodes: bool) -> Option<String> {
    if lesson.plan.is_some() {
        return Some("it is a run of the simulator".to_owned());
    }
    if lesson.incident.is_some() {
        return Some("it is an incident".to_owned());
    }
    if !lesson.racks.is_empty() {
        return Some(format!("its brokers are in the racks {}", lesson.racks));
    }
    if let Some(setting) = lesson.settings.first() {
        return Some(format!("its brokers have {setting}"));
    }
    let cannot = |command: &Command| {
        let reason = match AttachedBrokerProcessAction::from_command(command) {
            Some(_) if has_nodes => return None,
            Some(_) => "--node-command has to say how that is done to its machines",
            None if awaits_share_deliveries(command) => "clients do not see the deliveries of a share group",
            None => unsupported_reason(command)?,
        };
        Some(format!("`{command}`: {reason}"))
    };
    let step = lesson.command_lines().find_map(|line| match &line.action {
        LessonScriptAction::Command(command) => cannot(command),
        _ => None,
    });
    let needs = usize::from(lesson.brokers);
    step.or_else(|| (needs != brokers).then(|| format!("it needs {needs} brokers, and the cluster has {brokers}")))
}

/// Plays a lesson on an attached cluster, with a shell command that acts on its machines.
pub struct AttachedLessonHost {
    cluster: AttachedCluster,
    backend: AttachedBackend,
    node_command: Option<ExternalBrokerControlScript>,
    started_at: Instant,
    /// Machines that were taken down, and what brings them back.
    downed: BTreeMap<BrokerId, AttachedBrokerProcessAction>,
    topics: BTreeSet<String>,
    groups: BTreeSet<String>,
    /// A load writes or has written: real time decides how much.
    has_load: bool,
}

impl AttachedLessonHost {
    /// Plays on a cluster that may be changed, with a command for its machines if the lesson needs one ([`unplayable_reason`]).
    ///
    /// # Errors
    /// If the lesson would write to a topic or read in a group that is there already.
    pub fn new(
        cluster: AttachedCluster,
        node_command: Option<ExternalBrokerControlScript>,
        lesson: &Lesson,
    ) -> Result<AttachedLessonHost, String> {
        let mut topics = BTreeSet::new();
        let mut groups = BTreeSet::new();
        for line in lesson.command_lines() {
            let LessonScriptAction::Command(command) = &line.action else { continue };
            match &**command {
                Command::Topic(TopicCommand::Create { name, .. }) => _ = topics.insert(name.clone()),
                Command::Consume(ConsumeCommand::Records(consume)) => groups.extend(consume.membership.group.clone()),
                Command::Consume(ConsumeCommand::Join(join)) => groups.extend(join.consume.membership.group.clone()),
                _ => {}
            }
        }
        let backend = AttachedBackend::new(&cluster);
        let there: BTreeSet<String> =
            backend.topics("", usize::MAX).into_iter().map(|topic| topic.name.to_string()).collect();
        if let Some(name) = topics.iter().find(|name| there.contains(*name)) {
            return Err(format!("the cluster has a topic {name} already"));
        }
        let downed = BTreeMap::new();
        let started_at = Instant::now();
        Ok(AttachedLessonHost { cluster, backend, node_command, started_at, downed, topics, groups, has_load: false })
    }

    /// What a broker does, as far as can be seen.
    fn broker_state(&mut self, broker: BrokerId) -> Option<BrokerState> {
        let view = self.backend.view(&ViewRequest::default());
        view.node(broker).map(|card| card.state.clone())
    }

    /// Waits until the cluster shows that a broker runs, or that it does not.
    fn wait_for_broker_state(&mut self, broker: BrokerId, runs: bool) -> Result<(), String> {
        let until = Instant::now() + WAIT_TIMEOUT;
        let mut last = 0;
        while self.broker_state(broker).is_none_or(|state| (state == BrokerState::Running) != runs) {
            if Instant::now() > until {
                let is = if runs { "does not answer" } else { "still answers" };
                return Err(format!("broker {broker} {is} after {} s", WAIT_TIMEOUT.as_secs()));
            }
            last = self.cluster.events_after(last, POLL_INTERVAL).last_id;
        }
        Ok(())
    }

    /// Requests the log end offsets of a broker again: lessons show them after its machine is gone, when it cannot be asked.
    fn refresh_log_ends(&mut self, broker: BrokerId) {
        let view = self.backend.view(&ViewRequest { row_count: ROWS_MAX, ..ViewRequest::default() });
        let is_there = |row: &&PartitionRow| row.replicas.iter().any(|copy| copy.broker == broker);
        let predicate =
            view.rows.rows.iter().find(is_there).map(|row| format!("log-end {} on {broker} >= 0", row.name));
        // The response is kept; whether there is one shows later.
        predicate.and_then(|predicate| predicate.parse().ok()).map(|predicate| self.check_predicate(&predicate));
    }

    fn apply_process_action(&mut self, action: AttachedBrokerProcessAction, broker: BrokerId) -> Result<(), String> {
        match (action, self.downed.get(&broker)) {
            (AttachedBrokerProcessAction::Start, None) => return Err(format!("broker {broker} runs already")),
            (AttachedBrokerProcessAction::Resume, held) if held != Some(&AttachedBrokerProcessAction::Resume) => {
                return Err(format!("broker {broker} is not suspended"));
            }
            _ => {}
        }
        if matches!(
            action,
            AttachedBrokerProcessAction::Kill
                | AttachedBrokerProcessAction::Stop
                | AttachedBrokerProcessAction::Suspend
        ) {
            self.refresh_log_ends(broker);
        }
        self.node_command.as_ref().ok_or("there is no command for its machines")?.run(action, broker)?;
        match action {
            AttachedBrokerProcessAction::Kill | AttachedBrokerProcessAction::Stop => {
                _ = self.downed.insert(broker, AttachedBrokerProcessAction::Start)
            }
            AttachedBrokerProcessAction::Suspend => _ = self.downed.insert(broker, AttachedBrokerProcessAction::Resume),
            AttachedBrokerProcessAction::Resume | AttachedBrokerProcessAction::Start => _ = self.downed.remove(&broker),
        }
        self.wait_for_broker_state(
            broker,
            matches!(action, AttachedBrokerProcessAction::Resume | AttachedBrokerProcessAction::Start),
        )
    }

    fn apply_process_actions(
        &mut self,
        actions: &[AttachedBrokerProcessAction],
        selector: &BrokerSelector,
    ) -> Result<Reply, String> {
        let brokers = match selector {
            // Clients cannot distinguish a broker that was killed from one that is cut off.
            BrokerSelector::Killed => self.downed.keys().copied().collect(),
            selector => self.cluster.resolve_brokers(selector)?,
        };
        let is_restart = actions.len() > 1;
        let mut warnings = String::new();
        for broker in &brokers {
            // `restart` starts one that is down.
            let is_down = is_restart && self.downed.contains_key(broker);
            let awaits_isrs = is_restart && (is_down && self.downed.len() == 1 || self.is_fully_replicated("1s"));
            actions
                .iter()
                .skip(usize::from(is_down))
                .try_for_each(|action| self.apply_process_action(*action, *broker))?;
            if awaits_isrs && !self.is_fully_replicated(ISR_TIMEOUT) {
                warnings += &format!("\nwarning: after {ISR_TIMEOUT}, broker {broker} was not back in every ISR");
            }
        }
        let names = brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        let verb = actions.last().map_or("", |action| action.verb());
        let ids: Vec<i32> = brokers.iter().map(|broker| broker.0).collect();
        Ok(Reply::success_with_data(format!("{verb}: {names}{warnings}"), json!({ "brokers": ids })))
    }

    /// Whether every replica is in sync, now or within a time of the command language.
    fn is_fully_replicated(&self, within: &str) -> bool {
        let wait = parse_line(&format!("wait under-replicated = 0 --within {within}")).expect("a command");
        self.cluster.execute_command(wait).is_success()
    }

    /// Executes a command, and repeats it as long as members of a group are still leaving.
    fn execute_with_retry(&self, command: &Command) -> Reply {
        let until = Instant::now() + WAIT_TIMEOUT;
        loop {
            match self.cluster.execute_command(command.clone()) {
                Reply::Failed { error_code: Some(ErrorCode::NonEmptyGroup), .. } if Instant::now() < until => {
                    std::thread::sleep(POLL_INTERVAL);
                }
                reply => return reply,
            }
        }
    }

    /// Ends the clients and faults of the lesson, and deletes its topics and groups.
    ///
    /// # Errors
    /// What is left, and why.
    pub fn clean_up(&mut self) -> Result<(), String> {
        for line in ["produce stop", "consume stop"] {
            self.cluster.execute_command(parse_line(line).expect("a command"));
        }
        let downed = self.downed.clone().into_iter();
        let mut left: Vec<String> =
            downed.filter_map(|(broker, action)| self.apply_process_action(action, broker).err()).collect();
        let recovered = parse_line("wait under-replicated = 0").expect("a command");
        let topics = self.topics.iter().map(|name| Command::Topic(TopicCommand::Delete { name: name.clone() }));
        let groups = self.groups.iter().map(|name| Command::Group(GroupCommand::Delete { name: name.clone() }));
        for command in topics.chain(groups).chain([with_attached_timeouts(recovered)]) {
            match self.execute_with_retry(&command) {
                // The lesson did not get that far, or deleted it itself.
                Reply::Failed { reason, error_code, .. }
                    if !error_code.is_some_and(|code| NOT_FOUND_ERRORS.contains(&code)) =>
                {
                    left.push(reason);
                }
                _ => {}
            }
        }
        if left.is_empty() { Ok(()) } else { Err(left.join("; ")) }
    }
}

/// The same, with timeouts for an attached cluster, and sessions that its brokers allow.
fn with_attached_timeouts(mut command: Command) -> Command {
    let consume = match &mut command {
        Command::Consume(ConsumeCommand::Join(join)) => Some(&mut join.consume),
        Command::Consume(ConsumeCommand::Records(consume)) => Some(consume),
        Command::Wait { within, .. } => {
            *within = (*within).max(WAIT_TIMEOUT);
            None
        }
        _ => None,
    };
    if let Some(consume) = consume {
        let session = &mut consume.membership.session_timeout;
        *session = (*session).max(MIN_SESSION_TIMEOUT);
    }
    command
}

/// The same, for any number of records.
fn with_any_record_count(predicate: &ClusterPredicate) -> ClusterPredicate {
    let mut predicate = predicate.clone();
    match &mut predicate {
        ClusterPredicate::GroupMetric { metric: GroupMetric::Lag, comparison, value, .. }
        | ClusterPredicate::Committed { comparison, value, .. }
        | ClusterPredicate::PartitionMetric {
            metric: PartitionMetric::LogStartOffset | PartitionMetric::LogEndOffset | PartitionMetric::HighWatermark,
            comparison,
            value,
            ..
        } if *comparison == ComparisonOp::Equal && *value > 0 => (*comparison, *value) = (ComparisonOp::Greater, 0),
        _ => {}
    }
    predicate
}

/// Whether two outputs differ in numbers only, and in the blanks that follow from how long those are.
fn equals_ignoring_numbers(output: &str, expected: &str) -> bool {
    let without = |text: &str| -> Vec<String> {
        let token = |token: &str| {
            token.split(|ch: char| ch.is_ascii_digit() || "/-".contains(ch)).filter(|part| !part.is_empty()).collect()
        };
        text.split_whitespace().map(token).collect()
    };
    without(output) == without(expected)
}

/// An output with in-sync replicas by id: Kafka 4.3 takes them from a hash set (`Partition.prepareIsrExpand`), older ones keep them as they joined.
fn with_sorted_isr(output: &str) -> String {
    let part = |part: &str| {
        let Some(ids) = part.strip_prefix("isr ") else { return part.to_owned() };
        let mut ids: Vec<&str> = ids.split(',').collect();
        ids.sort();
        format!("isr {}", ids.join(","))
    };
    let line = |line: &str| line.split(" · ").map(part).collect::<Vec<_>>().join(" · ");
    output.lines().map(line).collect::<Vec<_>>().join("\n")
}

impl LessonHost for AttachedLessonHost {
    fn execute(&mut self, command: Command) -> Reply {
        if let Some((actions, selector)) = AttachedBrokerProcessAction::from_command(&command) {
            return self.apply_process_actions(actions, selector).unwrap_or_else(Reply::failed);
        }
        if let Command::Produce(ProduceOrStopCommand::Records(produce)) = &command {
            self.has_load |= produce.records.rate.is_some();
        }
        let topic = match &command {
            Command::Topic(
                TopicCommand::Create { name, partitions, .. } | TopicCommand::Alter { name, partitions, .. },
            ) => Some((name.clone(), *partitions)),
            _ => None,
        };
        let reply = self.cluster.execute_command(with_attached_timeouts(command));
        if let Some((name, partitions)) = topic.filter(|_| reply.is_success()) {
            let view = self.backend.view(&ViewRequest::default());
            let up = view.brokers.iter().map(|card| card.id).filter(|id| !self.downed.contains_key(id));
            self.cluster.wait_for_topic(&name, partitions, &up.collect::<Vec<_>>());
        }
        reply
    }

    fn advance_time(&mut self, time: Duration) {
        std::thread::sleep(time);
    }

    fn elapsed(&self) -> Duration {
        self.started_at.elapsed()
    }

    fn check_predicate(&mut self, condition: &ClusterPredicate) -> PredicateResult {
        let predicate = if self.has_load { with_any_record_count(condition) } else { condition.clone() };
        match self.cluster.execute_command(Command::Expect { predicate }) {
            Reply::Done { text, .. } => {
                PredicateResult { holds: true, observed: text.trim_end_matches('.').to_owned() }
            }
            Reply::Failed { reason, .. } => PredicateResult { holds: false, observed: reason },
        }
    }

    fn output_match_timeout(&self) -> Duration {
        WAIT_TIMEOUT
    }

    fn output_matches(&self, line: &LessonScriptLine, output: &str, expected: &str) -> bool {
        let is_of_group =
            matches!(&line.action, LessonScriptAction::Command(command) if matches!(**command, Command::Group(_)));
        // Real time decides how far a load is, and the cluster which broker coordinates a group.
        let has_own_numbers = self.has_load || is_of_group;
        // Such a state may be over before a client sees it.
        let passes = is_of_group && TRANSIENT_STATES.iter().any(|state| expected.contains(state));
        // Each cluster has its own error messages.
        line.must_fail
            || passes
            || is_same_output(&with_sorted_isr(output), &with_sorted_isr(expected))
            || has_own_numbers && equals_ignoring_numbers(output, expected)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_lessons::{lessons, parse_builtin};

    #[test]
    fn a_node_command_has_placeholders_for_verb_and_broker() {
        assert!("node {verb}".parse::<ExternalBrokerControlScript>().is_err_and(|reason| reason.contains("{id}")));
        let command: ExternalBrokerControlScript = r#"test "{verb} {id}" = "kill 2" || { echo "no: {verb} {id}" >&2; exit 3; }"#
            .parse()
            .expect("both are there");
        assert_eq!(command.run(AttachedBrokerProcessAction::Kill, BrokerId(2)), Ok(()));
        let failed = command.run(AttachedBrokerProcessAction::Start, BrokerId(2)).expect_err("it ends with 3");
        assert!(failed.ends_with("failed: no: start 2"), "{failed}");
    }

    #[test]
    fn outputs_that_differ_in_numbers_or_isr_order_are_equal() {
        assert!(equals_ignoring_numbers("orders/0   105  ann", "orders/1 7   ann"));
        assert!(!equals_ignoring_numbers("orders/0   105  ann", "orders/0   105  ben"));
        assert!(!equals_ignoring_numbers("app: 2 members", "app: 2 members\nwithout a partition: dan"));
        assert_eq!(with_sorted_isr("orders-0 · isr 2,3,1 · replicas 2,3,1"), "orders-0 · isr 1,2,3 · replicas 2,3,1");
    }

    #[test]
    fn an_unplayable_lesson_is_left_out_with_the_step_at_fault() {
        let reason_for =
            |name: &str, brokers| unplayable_reason(&parse_builtin(name).expect("a lesson"), brokers, true);
        assert_eq!(reason_for("crash-and-shutdown", 3), None);
        let reason = reason_for("crash-and-shutdown", 5).expect("too many");
        assert_eq!(reason, "it needs 3 brokers, and the cluster has 5");
        assert!(reason_for("leader-failover", 3).is_some_and(|reason_for| reason_for.starts_with("`link cut")));
        let played = |brokers, has_nodes| {
            lessons().iter().filter(|lesson| unplayable_reason(lesson, brokers, has_nodes).is_none()).count()
        };
        let counts = [played(3, true), played(5, true), played(3, false)];
        assert!(counts[0] >= 20 && counts[1] == 0 && (1..counts[0]).contains(&counts[2]), "{counts:?}");
    }
}
