//! Plays a lesson on an attached cluster, such as Apache Kafka, to show it
//! there or to check that it holds.
//!
//! Invariants: existing topics are never changed. At the end the lesson's topics are deleted, its clients stopped and
//! its faults removed, also after an error.
//!
//! Not here: the sequence of a lesson (`player`), and the requests to the cluster.

use crate::{LessonHost, is_same_output};
use kafkarium_attached::{AttachedCluster, NodeCommand, unsupported_reason};
use kafkarium_command::predicate::{
    ClusterMetric, ClusterPredicate, ComparisonOp, GroupMetric, PartitionMetric, PredicateResult,
};
use kafkarium_command::{BrokerSelector, LinkFaultCommand};
use kafkarium_command::{Command, ConsumeCommand, GroupCommand, ProduceOrStopCommand, Reply, TopicCommand, parse_line};
use kafkarium_engine::group::OFFSETS_TOPIC;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_view::lesson_model::{Lesson, LessonScriptAction, LessonScriptLine};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// How long a lesson waits for anything: sessions of brokers last 9 s with Kafka's own settings, and its processes start slowly.
const WAIT_TIMEOUT: Duration = Duration::from_secs(90);

/// Kafka's default of `group.min.session.timeout.ms`.
const MIN_SESSION_TIMEOUT: Duration = Duration::from_secs(6);
/// States of groups that last as long as a few requests.
const TRANSIENT_STATES: [&str; 4] = ["PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"];
/// The errors about a topic or group that does not exist.
const NOT_FOUND_ERRORS: [ErrorCode; 3] =
    [ErrorCode::UnknownTopicOrPartition, ErrorCode::UnknownTopicId, ErrorCode::GroupIdNotFound];

/// The pause before a command is repeated.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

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

/// Why a lesson cannot be played on an attached cluster with this many brokers; `None`: it can.
pub fn unplayable_reason(lesson: &Lesson, brokers: usize, node_command: Option<&NodeCommand>) -> Option<String> {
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
        let reason = match awaits_share_deliveries(command) {
            true => "clients do not see the deliveries of a share group",
            false => unsupported_reason(command, node_command)?,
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

/// Plays a lesson on an attached cluster. A clone can clean up while another thread plays.
#[derive(Clone)]
pub struct AttachedLessonHost {
    cluster: AttachedCluster,
    started_at: Instant,
    topics: BTreeSet<String>,
    groups: BTreeSet<String>,
    /// The number of brokers, if the lesson expects them to be the voters of the quorum.
    combined_nodes: Option<usize>,
    /// A load writes or has written: real time decides how much.
    has_load: bool,
    /// The clean-up has begun, so the lesson may change nothing more.
    is_over: Arc<AtomicBool>,
}

impl AttachedLessonHost {
    /// Plays on a cluster that may be changed, and that has a node command if the lesson needs one ([`unplayable_reason`]).
    ///
    /// # Errors
    /// If the lesson would write to a topic or read in a group that is there already.
    pub fn new(cluster: AttachedCluster, lesson: &Lesson) -> Result<AttachedLessonHost, String> {
        let mut topics = BTreeSet::new();
        let mut groups = BTreeSet::new();
        let mut counts_partitions = false;
        for line in lesson.command_lines() {
            let LessonScriptAction::Command(command) = &line.action else { continue };
            match &**command {
                Command::Topic(TopicCommand::Create { name, .. }) => _ = topics.insert(name.clone()),
                Command::Consume(ConsumeCommand::Records(consume)) => groups.extend(consume.membership.group.clone()),
                Command::Consume(ConsumeCommand::Join(join)) => groups.extend(join.consume.membership.group.clone()),
                Command::Wait { predicate, .. } | Command::Expect { predicate } => {
                    counts_partitions |= is_exact_partition_count(predicate)
                }
                _ => {}
            }
        }
        if let Some(name) = topics.iter().find(|name| cluster.has_topic(name)) {
            return Err(format!("the cluster has a topic {name} already"));
        }
        if counts_partitions && cluster.has_topic(OFFSETS_TOPIC) {
            return Err("it counts all partitions, so it needs a cluster that no consumer group has used".to_owned());
        }

        Ok(AttachedLessonHost {
            cluster,
            started_at: Instant::now(),
            topics,
            groups,
            combined_nodes: (lesson.dedicated_controllers == 0).then_some(lesson.brokers.into()),
            has_load: false,
            is_over: Arc::default(),
        })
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

    /// Ends the lesson and its clients.
    pub fn stop(&self) {
        self.is_over.store(true, Ordering::Release);
        for line in ["produce stop", "consume stop"] {
            self.cluster.execute_command(parse_line(line).expect("a command"));
        }
    }

    /// The topics that the lesson creates.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.topics.iter().map(String::as_str)
    }

    /// Ends the clients and faults of the lesson, and deletes its topics and groups.
    ///
    /// # Errors
    /// What is left, and why.
    pub fn clean_up(&self) -> Result<(), String> {
        self.stop();

        let mut left = Vec::new();
        if self.cluster.node_command().is_some()
            && let Reply::Failed { reason, .. } = self.cluster.execute_command(Command::Heal)
        {
            left.push(reason);
        }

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

/// Whether a condition expects a certain number of partitions with a problem, which other topics would change.
fn is_exact_partition_count(predicate: &ClusterPredicate) -> bool {
    matches!(
        predicate,
        ClusterPredicate::ClusterMetric {
            count: ClusterMetric::UnderReplicated | ClusterMetric::Leaderless,
            comparison: ComparisonOp::Equal,
            value: 1..
        }
    )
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
    fn execute(&mut self, mut command: Command) -> Reply {
        if self.is_over.load(Ordering::Acquire) {
            return Reply::failed("the lesson has ended");
        }
        if let Command::Produce(ProduceOrStopCommand::Records(produce)) = &command {
            self.has_load |= produce.records.rate.is_some();
        }

        // In the lesson, a broker that is cut off from all others also loses the controller. This cluster may have dedicated ones.
        if let Command::Link(LinkFaultCommand::Cut { link } | LinkFaultCommand::Heal { link }) = &mut command
            && link.from.len() == 1
            && Some(link.to.len() + 1) == self.combined_nodes
            && link.to.len() > 1
        {
            link.selectors[1] = Some(BrokerSelector::Nodes);
        }

        let topic = match &command {
            Command::Topic(
                TopicCommand::Create { name, partitions, .. } | TopicCommand::Alter { name, partitions, .. },
            ) => Some((name.clone(), *partitions)),
            _ => None,
        };
        let reply = self.cluster.execute_command(with_attached_timeouts(command));
        if let Some((name, partitions)) = topic.filter(|_| reply.is_success()) {
            self.cluster.wait_for_topic(&name, partitions, &self.cluster.responding_brokers());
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
        // Only the leader returns its high watermark to clients, so a claim about another replica's is not compared.
        if let ClusterPredicate::PartitionMetric {
            metric: PartitionMetric::HighWatermark,
            partition,
            on: broker @ Some(_),
            ..
        } = condition
        {
            let is_other = self.check_predicate(&ClusterPredicate::Leader {
                partition: partition.clone(),
                negated: true,
                broker: *broker,
            });
            if is_other.holds {
                return is_other;
            }
        }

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
        let is_of_transaction = matches!(&line.action, LessonScriptAction::Command(command) if matches!(**command, Command::Transaction(_)));

        // Real time decides how far a load is. The cluster chooses coordinators and producer ids.
        let has_own_numbers = self.has_load || is_of_group || is_of_transaction;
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
    fn outputs_that_differ_in_numbers_or_isr_order_are_equal() {
        assert!(equals_ignoring_numbers("orders/0   105  ann", "orders/1 7   ann"));
        assert!(!equals_ignoring_numbers("orders/0   105  ann", "orders/0   105  ben"));
        assert!(!equals_ignoring_numbers("app: 2 members", "app: 2 members\nwithout a partition: dan"));
        assert_eq!(with_sorted_isr("orders-0 · isr 2,3,1 · replicas 2,3,1"), "orders-0 · isr 1,2,3 · replicas 2,3,1");
    }

    #[test]
    fn an_unplayable_lesson_is_left_out_with_the_step_at_fault() {
        let processes: NodeCommand = "node {verb} {id}".parse().expect("a node command");
        let links: NodeCommand = "node {verb} {id} {peer}".parse().expect("a node command");
        let reason =
            |name: &str, brokers, command| unplayable_reason(&parse_builtin(name).expect("a lesson"), brokers, command);

        assert_eq!(reason("crash-and-shutdown", 3, Some(&processes)), None);
        assert_eq!(
            reason("crash-and-shutdown", 5, Some(&processes)).expect("too many"),
            "it needs 3 brokers, and the cluster has 5"
        );
        assert!(reason("leader-failover", 3, Some(&processes)).is_some_and(|reason| reason.starts_with("`link cut")));
        assert_eq!(reason("leader-failover", 3, Some(&links)), None);

        let played =
            |command| lessons().iter().filter(|lesson| unplayable_reason(lesson, 3, command).is_none()).count();
        let counts = [played(None), played(Some(&processes)), played(Some(&links))];
        assert!(0 < counts[0] && counts[0] < counts[1] && 20 <= counts[1] && counts[1] < counts[2], "{counts:?}");
    }
}
