//! Plays a lesson on an attached cluster, such as Apache Kafka, to show it
//! there or to check that it holds.
//!
//! Not here: the sequence of a lesson (`player`), what it may change and the clean-up after it
//! (`kafkarium_attached`).

use crate::{LessonHost, is_same_output};
use kafkarium_attached::{AttachedCluster, LessonRefusal, NodeCommand, unsupported_reason};
use kafkarium_cluster::status::ClusterStatus;
use kafkarium_command::predicate::{
    ClusterPredicate, ComparisonOp, GroupMetric, PartitionMetric, PredicateResult,
};
use kafkarium_command::values::KeyValueArg;
use kafkarium_command::{
    BrokerSelector, Command, ConfigResourceArg, ConsumeCommand, GroupCommand, LinkFaultCommand,
    ProduceOrStopCommand, Reply, TopicCommand, TransactionCommand,
};
use kafkarium_view::lesson_model::{Lesson, LessonScriptAction, LessonScriptLine};
use std::time::{Duration, Instant};

/// How long a lesson waits for anything: sessions of brokers last 9 s with Kafka's own settings,
/// and its processes start slowly.
const WAIT_TIMEOUT: Duration = Duration::from_secs(90);

/// Kafka's default of `group.min.session.timeout.ms`.
const MIN_SESSION_TIMEOUT: Duration = Duration::from_secs(6);
/// States of groups that last as long as a few requests.
const TRANSIENT_STATES: [&str; 4] =
    ["PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"];

fn awaits_share_deliveries(command: &Command) -> bool {
    use GroupMetric::{Acknowledged, Acquired, Archived, Available};
    matches!(
        command,
        Command::Wait {
            predicate: ClusterPredicate::GroupMetric {
                metric: Available | Acquired | Acknowledged | Archived,
                ..
            },
            ..
        }
    )
}

/// Why a lesson cannot be played on an attached cluster with this many brokers; `None`: it can.
pub fn unplayable_reason(
    lesson: &Lesson,
    brokers: usize,
    node_command: Option<&NodeCommand>,
) -> Option<String> {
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

    for command in commands_of(lesson) {
        let unsupported = if awaits_share_deliveries(command) {
            Some("clients do not see the deliveries of a share group")
        } else {
            unsupported_reason(command, node_command)
        };
        if let Some(reason) = unsupported {
            return Some(format!("`{command}`: {reason}"));
        }
    }

    let needs = usize::from(lesson.brokers);
    (needs != brokers).then(|| format!("it needs {needs} brokers, and the cluster has {brokers}"))
}

fn commands_of(lesson: &Lesson) -> impl Iterator<Item = &Command> {
    lesson.command_lines().filter_map(|line| match &line.action {
        LessonScriptAction::Command(command) => Some(&**command),
        _ => None,
    })
}

/// Checks that no broker has a higher value of a setting than a lesson can wait for.
fn check_setting_limit(cluster: &AttachedCluster, limit: &KeyValueArg) -> Result<(), String> {
    let needs = format!("it needs {} of at most {}", limit.key, limit.value);
    let highest: i64 = limit.value.parse().expect("the parser has checked it");

    for broker in cluster.responding_brokers() {
        let entity = ConfigResourceArg::Broker(BrokerSelector::Ids(vec![broker]));
        let settings = cluster
            .settings(&entity)
            .map_err(|reason| format!("{needs}, and the value is unknown: {reason}"))?;

        let setting = settings.into_iter().find(|setting| setting.name == limit.key);
        match setting.and_then(|setting| setting.value?.parse::<i64>().ok()) {
            Some(value) if value <= highest => {}
            Some(value) => return Err(format!("{needs}, and broker {broker} has {value}")),
            None => return Err(format!("{needs}, and broker {broker} does not report it")),
        }
    }
    Ok(())
}

/// Plays a lesson on an attached cluster.
pub struct AttachedLessonHost {
    cluster: AttachedCluster,
    started_at: Instant,
    /// The number of brokers, if the lesson expects them to be the voters of the quorum.
    combined_nodes: Option<usize>,
    /// A load writes or has written: real time decides how much.
    has_load: bool,
}

impl AttachedLessonHost {
    /// Plays on a cluster that may be changed, and that has a node command if the lesson needs one
    /// ([`unplayable_reason`]).
    ///
    /// # Errors
    /// If the lesson cannot hold on that cluster, or its text shows that it would change something
    /// that the user has not allowed.
    pub fn new(
        cluster: AttachedCluster,
        lesson: &Lesson,
    ) -> Result<AttachedLessonHost, LessonRefusal> {
        let counts_partitions = commands_of(lesson).any(|command| match command {
            Command::Wait { predicate, .. } | Command::Expect { predicate } => {
                is_exact_partition_count(predicate)
            }
            _ => false,
        });
        if counts_partitions && cluster.topic_count() > 0 {
            let reason = "it counts all partitions, so it needs a cluster without other topics, \
                          even internal ones";
            return Err(LessonRefusal::Unsuitable(reason.to_owned()));
        }

        for limit in &lesson.setting_limits {
            check_setting_limit(&cluster, limit).map_err(LessonRefusal::Unsuitable)?;
        }
        cluster.check_lesson_commands(commands_of(lesson))?;

        Ok(AttachedLessonHost {
            cluster,
            started_at: Instant::now(),
            combined_nodes: (lesson.dedicated_controllers == 0).then_some(lesson.brokers.into()),
            has_load: false,
        })
    }

    /// A condition that can be observed in place of one on a follower's high watermark, which only
    /// that follower knows. It cannot be ahead of the leader's, so that one has to have reached the
    /// value. `None`: the condition can be observed as it is.
    fn observable_predicate(&self, predicate: &ClusterPredicate) -> Option<ClusterPredicate> {
        let ClusterPredicate::PartitionMetric {
            metric: metric @ PartitionMetric::HighWatermark,
            partition,
            on: broker @ Some(_),
            comparison,
            value,
        } = predicate
        else {
            return None;
        };

        let is_follower = ClusterPredicate::Leader {
            partition: partition.clone(),
            negated: true,
            broker: *broker,
        };
        if !self.cluster.check_expectation(&is_follower).holds {
            return None;
        }

        let comparison = match comparison {
            ComparisonOp::Equal | ComparisonOp::AtLeast => ComparisonOp::AtLeast,
            ComparisonOp::Greater => ComparisonOp::Greater,
            _ => return Some(is_follower),
        };
        Some(ClusterPredicate::PartitionMetric {
            metric: *metric,
            partition: partition.clone(),
            on: None,
            comparison,
            value: *value,
        })
    }
}

/// Gives a command the timeouts for an attached cluster, and a session that its brokers allow.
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

/// Whether a condition expects a certain number of partitions with a problem, which other topics
/// would change.
fn is_exact_partition_count(predicate: &ClusterPredicate) -> bool {
    predicate.partition_problem().is_some()
        && matches!(
            predicate,
            ClusterPredicate::ClusterMetric { comparison: ComparisonOp::Equal, value: 1.., .. }
        )
}

/// Turns a condition on an exact, positive number of records into one on any positive number.
fn with_any_record_count(predicate: &ClusterPredicate) -> ClusterPredicate {
    let mut predicate = predicate.clone();
    match &mut predicate {
        ClusterPredicate::GroupMetric { metric: GroupMetric::Lag, comparison, value, .. }
        | ClusterPredicate::Committed { comparison, value, .. }
        | ClusterPredicate::PartitionMetric {
            metric:
                PartitionMetric::LogStartOffset
                | PartitionMetric::LogEndOffset
                | PartitionMetric::HighWatermark,
            comparison,
            value,
            ..
        } if *comparison == ComparisonOp::Equal && *value > 0 => {
            *comparison = ComparisonOp::Greater;
            *value = 0;
        }
        _ => {}
    }
    predicate
}

/// Whether two outputs differ in numbers only, and in the blanks that follow from how long those
/// are.
fn equals_ignoring_numbers(output: &str, expected: &str) -> bool {
    let without = |text: &str| -> Vec<String> {
        let token = |token: &str| {
            token
                .split(|ch: char| ch.is_ascii_digit() || "/-".contains(ch))
                .filter(|part| !part.is_empty())
                .collect()
        };
        text.split_whitespace().map(token).collect()
    };
    without(output) == without(expected)
}

/// Whether a table has the expected rows, among those of the cluster's other users, which also
/// widen its columns.
fn has_rows(output: &str, expected: &str, ignores_numbers: bool) -> bool {
    let is_same = |row: &str, wanted: &str| {
        let has_name = row.split_whitespace().next() == wanted.split_whitespace().next();
        row.split_whitespace().eq(wanted.split_whitespace())
            || (ignores_numbers && has_name && equals_ignoring_numbers(row, wanted))
    };
    expected.lines().all(|wanted| output.lines().any(|row| is_same(row, wanted)))
}

/// An output with in-sync replicas by id: Kafka 4.3 takes them from a hash set
/// (`Partition.prepareIsrExpand`), older ones keep them as they joined.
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
    /// Adapts a lesson's command to this cluster, and executes it. After a change of a topic it
    /// waits until every broker knows of it.
    fn execute(&mut self, mut command: Command) -> Reply {
        if self.is_stopped() {
            return Reply::failed("the lesson has ended");
        }

        if let Command::Wait { predicate, .. } | Command::Expect { predicate } = &mut command
            && let Some(observable) = self.observable_predicate(predicate)
        {
            *predicate = observable;
        }
        if let Command::Produce(ProduceOrStopCommand::Records(produce)) = &command {
            self.has_load |= produce.records.rate.is_some();
        }

        // In the lesson, a broker that is cut off from all others also loses the controller. This
        // cluster may have dedicated ones.
        if let Command::Link(LinkFaultCommand::Cut { link } | LinkFaultCommand::Heal { link }) =
            &mut command
            && link.from.len() == 1
            && Some(link.to.len() + 1) == self.combined_nodes
            && link.to.len() > 1
        {
            link.selectors[1] = Some(BrokerSelector::Nodes);
        }

        let topic = match &command {
            Command::Topic(
                TopicCommand::Create { name, partitions, .. }
                | TopicCommand::Alter { name, partitions, .. },
            ) => Some((name.clone(), *partitions)),
            _ => None,
        };
        let reply = self.cluster.execute_command(with_attached_timeouts(command));
        if reply.is_success()
            && let Some((name, partitions)) = topic
        {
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
        let predicate =
            if self.has_load { with_any_record_count(condition) } else { condition.clone() };
        let predicate = self.observable_predicate(&predicate).unwrap_or(predicate);
        self.cluster.check_expectation(&predicate)
    }

    fn status(&mut self) -> Option<ClusterStatus> {
        (!self.is_stopped()).then(|| self.cluster.current_status())
    }

    fn is_stopped(&self) -> bool {
        self.cluster.is_closed()
    }

    fn output_match_timeout(&self) -> Duration {
        WAIT_TIMEOUT
    }

    fn output_matches(&self, line: &LessonScriptLine, output: &str, expected: &str) -> bool {
        let LessonScriptAction::Command(command) = &line.action else {
            return is_same_output(output, expected);
        };

        let is_of_group = matches!(**command, Command::Group(_));
        let is_of_transaction = matches!(**command, Command::Transaction(_));
        let is_list = matches!(
            **command,
            Command::Topic(TopicCommand::List { .. })
                | Command::Group(GroupCommand::List { .. })
                | Command::Transaction(TransactionCommand::List)
        );
        if is_list && has_rows(output, expected, !matches!(**command, Command::Topic(_))) {
            return true;
        }

        // Real time decides how far a load is. The cluster chooses coordinators and producer ids.
        let has_own_numbers = self.has_load || is_of_group || is_of_transaction;
        // Such a state may be over before a client sees it.
        let is_transient =
            is_of_group && TRANSIENT_STATES.iter().any(|state| expected.contains(state));
        // Each cluster has its own error messages.
        line.must_fail
            || is_transient
            || is_same_output(&with_sorted_isr(output), &with_sorted_isr(expected))
            || (has_own_numbers && equals_ignoring_numbers(output, expected))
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
        assert!(!equals_ignoring_numbers(
            "app: 2 members",
            "app: 2 members\nwithout a partition: dan"
        ));
        assert_eq!(
            with_sorted_isr("orders-0 · isr 2,3,1 · replicas 2,3,1"),
            "orders-0 · isr 1,2,3 · replicas 2,3,1"
        );
    }

    #[test]
    fn a_list_may_have_the_rows_of_other_users() {
        let output = "GROUP       STATE  COORDINATOR\naccounting  Empty  1\nmail        Empty  2";
        assert!(has_rows(output, "GROUP  STATE  COORDINATOR\nmail   Empty  3", true));
        assert!(!has_rows(output, "GROUP  STATE  COORDINATOR\nmail   Empty  3", false));
        assert!(!has_rows(output, "GROUP  STATE   COORDINATOR\nmail   Stable  2", true));
    }

    #[test]
    fn an_unplayable_lesson_is_left_out_with_the_step_at_fault() {
        let processes: NodeCommand = "node {verb} {id}".parse().expect("a node command");
        let links: NodeCommand = "node {verb} {id} {peer}".parse().expect("a node command");
        let reason = |name: &str, brokers, command| {
            unplayable_reason(&parse_builtin(name).expect("a lesson"), brokers, command)
        };

        assert_eq!(reason("crash-and-shutdown", 3, Some(&processes)), None);
        assert_eq!(
            reason("crash-and-shutdown", 5, Some(&processes)).expect("too many"),
            "it needs 3 brokers, and the cluster has 5"
        );
        assert!(
            reason("leader-failover", 3, Some(&processes))
                .is_some_and(|reason| reason.starts_with("`link cut"))
        );
        assert_eq!(reason("leader-failover", 3, Some(&links)), None);

        let played = |command| {
            lessons()
                .iter()
                .filter(|lesson| unplayable_reason(lesson, 3, command).is_none())
                .count()
        };
        let counts = [played(None), played(Some(&processes)), played(Some(&links))];
        assert!(
            0 < counts[0] && counts[0] < counts[1] && 20 <= counts[1] && counts[1] < counts[2],
            "{counts:?}"
        );
    }
}
