//! Plays a lesson on an attached cluster, such as Apache Kafka, with a command that acts on its machines, to check that
//! the lesson holds there.
//!
//! Invariants: existing topics are never changed. At the end the lesson's topics are deleted, its clients stopped and
//! its faults removed, also after an error.
//!
//! Not here: the sequence of a lesson (`play`), and the requests to the cluster (`hosts::attached`).

use super::host::{LessonHost, SimHost};
use super::play::is_same;
use crate::cluster::hosts::attached::{AttachedCluster, AttachedPort, not_from_outside};
use crate::common::admin::groups::HAS_MEMBERS;
use crate::common::language::predicate::{Checked, Comparison, GroupMeasure, Measure};
use crate::common::language::{
    Command, ConsumeCommand, GroupCommand, Predicate, ProduceCommand, Reply, TopicCommand, Who, parse_line,
};
use crate::common::picture::census::Door;
use crate::common::picture::story::{Action, Demo, Line};
use crate::common::picture::view::{BrokerState, ClusterPort, PartitionRow, ViewRequest};
use crate::protocol::ids::BrokerId;
use crate::sorted::{SortedMap, SortedSet, Sorting};
use serde_json::json;
use std::fmt;
use std::process::{self, Stdio};
use std::str::FromStr;
use std::time::{Duration, Instant};

/// How long a lesson waits for anything: sessions of brokers last 9 s with Kafka's own settings, and its processes start slowly.
const PATIENCE: Duration = Duration::from_secs(90);
/// Kafka's default of `group.min.session.timeout.ms`.
const SHORTEST_SESSION: Duration = Duration::from_secs(6);
/// States of groups that last as long as a few requests.
const PASSING: [&str; 4] = ["PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"];
/// Parts of the errors about a topic or group that does not exist.
const NOT_THERE: [&str; 3] = ["UNKNOWN_TOPIC", "no topic", "no group"];
/// Lessons have fewer partitions.
const ROWS_MAX: usize = 100;
/// How often the state of a machine is checked.
const LOOK_AGAIN: Duration = Duration::from_millis(50);

/// What can be done to a machine, in the words that the command is given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Deed {
    Kill,
    Stop,
    Suspend,
    Resume,
    Start,
}

impl Deed {
    fn verb(self) -> &'static str {
        match self {
            Deed::Kill => "kill",
            Deed::Stop => "stop",
            Deed::Suspend => "suspend",
            Deed::Resume => "resume",
            Deed::Start => "start",
        }
    }

    /// What a command does to machines, and whose; `None`: it does nothing to any.
    fn of(command: &Command) -> Option<(&'static [Deed], &Who)> {
        Some(match command {
            Command::Kill { who } => (&[Deed::Kill], who),
            Command::Stop { who } => (&[Deed::Stop], who),
            Command::Suspend { who } => (&[Deed::Suspend], who),
            Command::Resume { who } => (&[Deed::Resume], who),
            Command::Start { who } => (&[Deed::Start], who),
            Command::Restart { who } => (&[Deed::Stop, Deed::Start], who),
            _ => return None,
        })
    }
}

/// A shell command that acts on a machine of the cluster. `{verb}` in it becomes `kill`, `stop`, `suspend`, `resume` or `start`, and `{id}` the broker. It ends
/// when that is done, with 0.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeCommand(String);

impl FromStr for NodeCommand {
    type Err = String;

    fn from_str(text: &str) -> Result<NodeCommand, String> {
        match ["{verb}", "{id}"].into_iter().find(|part| !text.contains(part)) {
            Some(missing) => Err(format!("it has no {missing}: write it as in 'ssh kafka-{{id}} node {{verb}}'")),
            None => Ok(NodeCommand(text.to_owned())),
        }
    }
}

impl fmt::Display for NodeCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl NodeCommand {
    /// Does it, and waits for its end.
    fn run(&self, deed: Deed, broker: BrokerId) -> Result<(), String> {
        let line = self.0.replace("{verb}", deed.verb()).replace("{id}", &broker.to_string());
        let run = process::Command::new("sh").args(["-c", &line]).stdin(Stdio::null()).stdout(Stdio::null()).output();
        let output = run.map_err(|error| format!("`{line}`: {error}"))?;
        if output.status.success() {
            return Ok(());
        }
        let said = String::from_utf8_lossy(&output.stderr);
        let last = said.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or("it said nothing");
        Err(format!("`{line}` failed: {last}"))
    }
}

/// Why a lesson cannot be played on an attached cluster with this many brokers; `None`: it can. `has_nodes`: there is a command for its machines.
pub fn obstacle(demo: &Demo, brokers: usize, has_nodes: bool) -> Option<String> {
    if demo.plan.is_some() {
        return Some("it is a run of the simulator".to_owned());
    }
    if let Some(setting) = demo.settings.first() {
        return Some(format!("its brokers have {setting}"));
    }
    let cannot = |command: &Command| {
        let why = match Deed::of(command) {
            Some(_) if has_nodes => return None,
            Some(_) => "--node-command has to say how that is done to its machines",
            None => not_from_outside(command)?,
        };
        Some(format!("`{command}`: {why}"))
    };
    let step = demo.lines().find_map(|line| match &line.action {
        Action::Command(command) => cannot(command),
        _ => None,
    });
    let needs = usize::from(demo.brokers);
    step.or_else(|| (needs != brokers).then(|| format!("it needs {needs} brokers, and the cluster has {brokers}")))
}

/// See the module.
pub struct AttachedHost {
    cluster: AttachedCluster,
    port: AttachedPort,
    nodes: Option<NodeCommand>,
    began: Instant,
    /// Machines that were taken down, and what brings them back.
    taken: SortedMap<BrokerId, Deed>,
    topics: SortedSet<String>,
    groups: SortedSet<String>,
    /// A load writes or has written: real time decides how much.
    has_load: bool,
}

impl AttachedHost {
    /// Plays on a cluster that may be changed, with a command for its machines if the lesson needs one ([`obstacle`]).
    ///
    /// # Errors
    /// If the lesson would write to a topic or read in a group that is there already.
    pub fn new(cluster: AttachedCluster, nodes: Option<NodeCommand>, demo: &Demo) -> Result<AttachedHost, String> {
        let (mut topics, mut groups) = (SortedSet::new(), SortedSet::new());
        for line in demo.lines() {
            let Action::Command(command) = &line.action else { continue };
            match &**command {
                Command::Topic(TopicCommand::Create { name, .. }) => _ = topics.insert(name.clone()),
                Command::Consume(ConsumeCommand::Records(consume)) => groups.extend(consume.membership.group.clone()),
                Command::Consume(ConsumeCommand::Join(join)) => groups.extend(join.consume.membership.group.clone()),
                _ => {}
            }
        }
        let port = AttachedPort::open(&cluster);
        let there: SortedSet<String> =
            port.topics("", usize::MAX).into_iter().map(|topic| topic.name.to_string()).collect();
        if let Some(name) = topics.iter().find(|name| there.contains(*name)) {
            return Err(format!("the cluster has a topic {name} already"));
        }
        let (taken, began) = (SortedMap::new(), Instant::now());
        Ok(AttachedHost { cluster, port, nodes, began, taken, topics, groups, has_load: false })
    }

    /// What a broker does, as far as can be seen.
    fn state(&mut self, broker: BrokerId) -> Option<BrokerState> {
        let view = self.port.view(&ViewRequest::default());
        view.brokers.iter().find(|card| card.id == broker).map(|card| card.state.clone())
    }

    /// Waits until the cluster shows that a broker runs, or that it does not.
    fn await_state(&mut self, broker: BrokerId, runs: bool) -> Result<(), String> {
        let (until, mut last) = (Instant::now() + PATIENCE, 0);
        while self.state(broker).is_none_or(|state| (state == BrokerState::Running) != runs) {
            if Instant::now() > until {
                let is = if runs { "does not answer" } else { "still answers" };
                return Err(format!("broker {broker} {is} after {} s", PATIENCE.as_secs()));
            }
            last = self.cluster.news(last, LOOK_AGAIN).last;
        }
        Ok(())
    }

    /// Requests the log end offsets of a broker again: lessons show them after its machine is gone, when it cannot be asked.
    fn look_at_logs(&mut self, broker: BrokerId) {
        let view = self.port.view(&ViewRequest { row_count: ROWS_MAX, ..ViewRequest::default() });
        let is_there = |row: &&PartitionRow| row.replicas.iter().any(|copy| copy.broker == broker);
        let claim = view.rows.rows.iter().find(is_there).map(|row| format!("log-end {} on {broker} >= 0", row.name));
        // The response is kept; whether there is one shows later.
        claim.and_then(|claim| claim.parse().ok()).map(|claim| self.check(&claim));
    }

    fn act(&mut self, deed: Deed, broker: BrokerId) -> Result<(), String> {
        match (deed, self.taken.get(&broker)) {
            (Deed::Start, None) => return Err(format!("broker {broker} runs already")),
            (Deed::Resume, held) if held != Some(&Deed::Resume) => {
                return Err(format!("broker {broker} is not suspended"));
            }
            _ => {}
        }
        if matches!(deed, Deed::Kill | Deed::Stop | Deed::Suspend) {
            self.look_at_logs(broker);
        }
        self.nodes.as_ref().ok_or("there is no command for its machines")?.run(deed, broker)?;
        match deed {
            Deed::Kill | Deed::Stop => _ = self.taken.insert(broker, Deed::Start),
            Deed::Suspend => _ = self.taken.insert(broker, Deed::Resume),
            Deed::Resume | Deed::Start => _ = self.taken.remove(&broker),
        }
        self.await_state(broker, matches!(deed, Deed::Resume | Deed::Start))
    }

    fn act_on_all(&mut self, deeds: &[Deed], who: &Who) -> Result<Reply, String> {
        let brokers = match who {
            // Clients cannot distinguish a broker that was killed from one that is cut off.
            Who::Killed => self.taken.keys().copied().collect(),
            who => self.cluster.resolve(who)?,
        };
        for broker in &brokers {
            // `restart` starts one that is down.
            let is_down = deeds.len() > 1 && self.taken.contains_key(broker);
            deeds.iter().skip(usize::from(is_down)).try_for_each(|deed| self.act(*deed, *broker))?;
        }
        let names = brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        let verb = deeds.last().map_or("", |deed| deed.verb());
        let ids: Vec<i32> = brokers.iter().map(|broker| broker.0).collect();
        Ok(Reply::told(format!("{verb}: {names}"), json!({ "brokers": ids })))
    }

    /// Executes a command, and repeats it as long as members of a group are still leaving.
    fn carry_out_patiently(&self, command: &Command) -> Reply {
        let until = Instant::now() + PATIENCE;
        loop {
            match self.cluster.carry_out(command.clone()) {
                Reply::Failed { reason, .. } if reason.contains(HAS_MEMBERS) && Instant::now() < until => {
                    std::thread::sleep(LOOK_AGAIN);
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
            self.cluster.carry_out(parse_line(line).expect("a command"));
        }
        let taken = self.taken.clone().into_iter();
        let mut left: Vec<String> = taken.filter_map(|(broker, deed)| self.act(deed, broker).err()).collect();
        let whole = parse_line("wait under-replicated = 0").expect("a command");
        let topics = self.topics.iter().map(|name| Command::Topic(TopicCommand::Delete { name: name.clone() }));
        let groups = self.groups.iter().map(|name| Command::Group(GroupCommand::Delete { name: name.clone() }));
        for command in topics.chain(groups).chain([with_patience(whole)]) {
            match self.carry_out_patiently(&command) {
                // The lesson did not get that far, or deleted it itself.
                Reply::Failed { reason, .. } if !NOT_THERE.iter().any(|words| reason.contains(words)) => {
                    left.push(reason);
                }
                _ => {}
            }
        }
        if left.is_empty() { Ok(()) } else { Err(left.join("; ")) }
    }
}

/// The same, with timeouts for an attached cluster, and sessions that its brokers allow.
fn with_patience(mut command: Command) -> Command {
    let consume = match &mut command {
        Command::Consume(ConsumeCommand::Join(join)) => Some(&mut join.consume),
        Command::Consume(ConsumeCommand::Records(consume)) => Some(consume),
        Command::Wait { within, .. } => {
            *within = (*within).max(PATIENCE);
            None
        }
        _ => None,
    };
    if let Some(consume) = consume {
        let session = &mut consume.membership.session_timeout;
        *session = (*session).max(SHORTEST_SESSION);
    }
    command
}

/// The same, for any number of records.
fn without_count(claim: &Predicate) -> Predicate {
    let mut claim = claim.clone();
    match &mut claim {
        Predicate::Group { measure: GroupMeasure::Lag, comparison, value, .. }
        | Predicate::Committed { comparison, value, .. }
        | Predicate::Measure {
            measure: Measure::LogStartOffset | Measure::LogEndOffset | Measure::HighWatermark,
            comparison,
            value,
            ..
        } if *comparison == Comparison::Equal && *value > 0 => (*comparison, *value) = (Comparison::More, 0),
        _ => {}
    }
    claim
}

/// Whether two answers differ in numbers only, and in the blanks that follow from how long those are.
fn is_same_but_for_numbers(answer: &str, expected: &str) -> bool {
    let without = |text: &str| -> Vec<String> {
        let word =
            |word: &str| word.split(|sign: char| sign.is_ascii_digit()).filter(|part| !part.is_empty()).collect();
        text.split_whitespace().map(word).collect()
    };
    without(answer) == without(expected)
}

/// An answer with in-sync replicas by id: Kafka 4.3 takes them from a hash set (`Partition.prepareIsrExpand`), older ones keep them as they joined.
fn with_sorted_isr(answer: &str) -> String {
    let part = |part: &str| {
        let Some(ids) = part.strip_prefix("isr ") else { return part.to_owned() };
        let mut ids: Vec<&str> = ids.split(',').collect();
        ids.order();
        format!("isr {}", ids.join(","))
    };
    let line = |line: &str| line.split(" · ").map(part).collect::<Vec<_>>().join(" · ");
    answer.lines().map(line).collect::<Vec<_>>().join("\n")
}

impl LessonHost for AttachedHost {
    fn execute(&mut self, command: Command) -> Reply {
        if let Some((deeds, who)) = Deed::of(&command) {
            return self.act_on_all(deeds, who).unwrap_or_else(Reply::failed);
        }
        if let Command::Produce(ProduceCommand::Records(produce)) = &command {
            self.has_load |= produce.load.rate.is_some();
        }
        let topic = match &command {
            Command::Topic(
                TopicCommand::Create { name, partitions, .. } | TopicCommand::Alter { name, partitions, .. },
            ) => Some((name.clone(), *partitions)),
            _ => None,
        };
        let reply = self.cluster.carry_out(with_patience(command));
        if let Some((name, partitions)) = topic.filter(|_| reply.is_done()) {
            let view = self.port.view(&ViewRequest::default());
            let up = view.brokers.iter().map(|card| card.id).filter(|id| !self.taken.contains_key(id));
            self.cluster.wait_known(&name, partitions, &up.collect::<Vec<_>>());
        }
        reply
    }

    fn pass(&mut self, time: Duration) {
        std::thread::sleep(time);
    }

    fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    fn check(&mut self, claim: &Predicate) -> Checked {
        let predicate = if self.has_load { without_count(claim) } else { claim.clone() };
        match self.cluster.carry_out(Command::Expect { predicate }) {
            Reply::Done { text, .. } => Checked { holds: true, seen: text.trim_end_matches('.').to_owned() },
            Reply::Failed { reason, .. } => Checked { holds: false, seen: reason },
        }
    }

    fn is_exact(&self) -> bool {
        false
    }

    fn patience(&self) -> Duration {
        PATIENCE
    }

    fn agrees(&self, line: &Line, answer: &str, expected: &str) -> bool {
        let is_of_group = matches!(&line.action, Action::Command(command) if matches!(**command, Command::Group(_)));
        // Real time decides how far a load is, and the cluster which broker coordinates a group.
        let has_own_numbers = self.has_load || is_of_group;
        // Such a state may be over before a client sees it.
        let passes = is_of_group && PASSING.iter().any(|state| expected.contains(state));
        // Each cluster has its own words for a refusal.
        line.is_refused
            || passes
            || is_same(&with_sorted_isr(answer), &with_sorted_isr(expected))
            || has_own_numbers && is_same_but_for_numbers(answer, expected)
    }

    fn broken(&self) -> Option<String> {
        None
    }

    fn copy(&self) -> Option<SimHost> {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::lessons::{lessons, shipped};

    #[test]
    fn a_command_for_machines_says_where_deed_and_broker_stand() {
        assert!("node {verb}".parse::<NodeCommand>().is_err_and(|reason| reason.contains("{id}")));
        let command: NodeCommand = r#"test "{verb} {id}" = "kill 2" || { echo "no: {verb} {id}" >&2; exit 3; }"#
            .parse()
            .expect("both are there");
        assert_eq!(command.run(Deed::Kill, BrokerId(2)), Ok(()));
        let failed = command.run(Deed::Start, BrokerId(2)).expect_err("it ends with 3");
        assert!(failed.ends_with("failed: no: start 2"), "{failed}");
    }

    #[test]
    fn what_others_keep_in_their_own_order_and_time_is_the_same_answer() {
        assert!(is_same_but_for_numbers("orders/0   105  ann", "orders/1 7   ann"));
        assert!(!is_same_but_for_numbers("orders/0   105  ann", "orders/0   105  ben"));
        assert!(!is_same_but_for_numbers("app: 2 members", "app: 2 members\nwithout a partition: dan"));
        assert_eq!(with_sorted_isr("orders-0 · isr 2,3,1 · replicas 2,3,1"), "orders-0 · isr 1,2,3 · replicas 2,3,1");
    }

    #[test]
    fn lessons_that_need_more_than_clients_and_machines_are_left_out_with_the_step_that_says_so() {
        let why = |name: &str, brokers| obstacle(&shipped(name).expect("a lesson"), brokers, true);
        assert_eq!(why("crash-and-shutdown", 3), None);
        let reason = why("crash-and-shutdown", 5).expect("too many");
        assert_eq!(reason, "it needs 3 brokers, and the cluster has 5");
        assert!(why("leader-failover", 3).is_some_and(|why| why.starts_with("`link cut")));
        let played =
            |brokers, has_nodes| lessons().iter().filter(|demo| obstacle(demo, brokers, has_nodes).is_none()).count();
        let counts = [played(3, true), played(5, true), played(3, false)];
        assert!(counts[0] >= 8 && counts[1] >= 5 && (1..counts[0]).contains(&counts[2]), "{counts:?}");
    }
}
