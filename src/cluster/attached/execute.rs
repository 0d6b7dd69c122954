//! Executes commands on an attached cluster, with Kafka's own requests.
//!
//! Invariants: every command passes through `consent`. One that is impossible from outside, such as
//! a slow disk, is refused with the reason.
//!
//! Not here: the requests (`admin`).

use super::changes::{Change, changes_of};
use super::faults::{is_node_fault, node_fault_refusal};
use super::handle::AttachedCluster;
use super::node_command::NodeCommand;
use super::status;
use crate::incident::CHANGE_REFUSAL;
use kafkarium_admin::configs::DescribedSetting;
use kafkarium_admin::permissions::RequiredAcl;
use kafkarium_admin::{AdminOutcome, TopicEffect, Transport, queries};
use kafkarium_base::time::Instant;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_client::sasl::NewScramCredential;
use kafkarium_cluster::execute::{HostIdentity, HostKind, broker_list_reply};
use kafkarium_cluster::published_incident::MEASUREMENTS;
use kafkarium_cluster::status::ClusterStatus;
use kafkarium_command::predicate::{PredicateResult, RecordMetric};
use kafkarium_command::{
    BrokerCommand, BrokerSelector, ClusterPredicate, Command, ConfigResourceArg, ConsoleCommand,
    ConsumeCommand, ElectCommand, LinkFaultCommand, ProduceOrStopCommand, Reply,
    UserLoginFaultCommand, resolve_selector,
};
use kafkarium_faults::Fault;
use kafkarium_net::scram_users::DEFAULT_ITERATIONS;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_observer::client_counters::RecordDeletion;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::BrokerState;
use kafkarium_workload::commands::{self, WorkloadLauncher};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long a command waits for new data before it counts as unknown.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a broker is asked whether it knows of a change.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Why a command cannot run on a cluster that another program hosts; `None`: it can.
#[deny(clippy::wildcard_enum_match_arm)]
pub fn unsupported_reason(
    command: &Command,
    node_command: Option<&NodeCommand>,
) -> Option<&'static str> {
    if let Some(node_command) = node_command
        && is_node_fault(command)
    {
        return node_fault_refusal(command, node_command);
    }

    Some(match command {
        Command::Stop { .. }
        | Command::Kill { .. }
        | Command::Suspend { .. }
        | Command::Resume { .. }
        | Command::Start { .. }
        | Command::Restart { .. } => {
            "that takes the machines that its brokers run on, and --node-command says how to reach \
             them"
        }
        Command::Link(LinkFaultCommand::Cut { .. } | LinkFaultCommand::Heal { .. }) => {
            "that takes the machines that its brokers run on, and a --node-command with {peer}"
        }
        Command::Powerloss { .. }
        | Command::Wipe { .. }
        | Command::Chaos { .. }
        | Command::Broker(BrokerCommand::Add | BrokerCommand::Remove { .. })
        | Command::Disk(_)
        | Command::Clock(_) => "that takes the machines that its brokers run on",
        Command::Broker(BrokerCommand::Metrics) => {
            "its brokers do not report their disks and links to clients"
        }
        Command::Console(ConsoleCommand::Xray { .. }) => {
            "its brokers do not report the batches of a replica to clients"
        }
        Command::ClientFault(_) => "only its brokers see and answer the requests of its clients",
        Command::Link(_) | Command::Drop(_) | Command::Message(_) | Command::Break { .. } => {
            "clients do not see the messages between its brokers"
        }
        Command::User(UserLoginFaultCommand::Scram(_)) => return None,
        Command::Cert(_) | Command::User(_) => {
            "its certificates and passwords are not ours: `kafkarium users` changes passwords"
        }
        Command::Speed { .. }
        | Command::Step { .. }
        | Command::Rewind { .. }
        | Command::Branch
        | Command::Run { .. } => "kafkarium does not control its clock",
        Command::Plant { .. } | Command::Url { .. } | Command::Elect(ElectCommand::Align) => {
            "only a simulated world can do that"
        }
        Command::Heal | Command::Undo { .. } => "kafkarium has injected no fault there",
        Command::Demo => {
            "demo data are for a cluster that kafkarium hosts: `produce` writes records"
        }
        Command::Broker(_)
        | Command::Pause
        | Command::Topic(_)
        | Command::Config(_)
        | Command::Reassign(_)
        | Command::Drain { .. }
        | Command::Spread { .. }
        | Command::Elect(_)
        | Command::Quorum(_)
        | Command::Group(_)
        | Command::Transaction(_)
        | Command::Acl(_)
        | Command::Quota(_)
        | Command::Produce(_)
        | Command::Consume(_)
        | Command::Status(_)
        | Command::Pipelines { .. }
        | Command::Wait { .. }
        | Command::Expect { .. }
        | Command::Console(_) => return None,
    })
}

impl AttachedCluster {
    /// Why a command is refused here.
    pub(super) fn command_rejection_reason(&self, command: &Command) -> Option<String> {
        // Even the queries of a lesson are about what it has done in the first cluster.
        if (is_node_fault(command) || self.inner.options.permission.is_for_lesson())
            && let Some(reason) = self.replacement_refusal()
        {
            return Some(reason);
        }

        let node_command = self.node_command();
        match unsupported_reason(command, node_command.as_ref()) {
            // A cluster that may not be changed gets no node command, whatever its options say.
            Some(_)
                if is_node_fault(command) && self.inner.is_read_only && !self.runs_incident() =>
            {
                self.read_only_reason()
            }
            Some(_) if self.runs_incident() => {
                (!MEASUREMENTS.contains(command)).then(|| CHANGE_REFUSAL.to_owned())
            }
            Some(reason) => {
                Some(format!("{} is not hosted by kafkarium: {reason}", self.inner.options.name))
            }
            None => changes_of(command).iter().find_map(|change| self.known_refusal(change)),
        }
    }

    /// The command that stops and starts its nodes.
    pub fn node_command(&self) -> Option<NodeCommand> {
        self.inner.lock_state().faults.node_command.clone()
    }

    /// The brokers that answer.
    pub fn responding_brokers(&self) -> Vec<BrokerId> {
        let cards = self.inner.lock_state().observer.broker_cards(0);
        cards
            .into_iter()
            .filter(|card| card.state == BrokerState::Running)
            .map(|card| card.id)
            .collect()
    }

    /// Whether the cluster has a topic.
    pub fn has_topic(&self, name: &str) -> bool {
        self.inner.lock_state().observer.metadata_image().topic_ids.contains_key(name)
    }

    /// The number of topics, including internal ones.
    pub fn topic_count(&self) -> usize {
        self.inner.lock_state().observer.metadata_image().topic_ids.len()
    }

    /// The number of known brokers.
    pub fn broker_count(&self) -> usize {
        self.inner.lock_state().observer.nodes().filter(|(_, only_votes)| !only_votes).count()
    }

    /// How many of its voters are no brokers. It waits for the first description of the quorum, for
    /// `timeout` at most.
    pub fn dedicated_controller_count(&self, timeout: Duration) -> usize {
        self.inner.wait_until(timeout, |observed| observed.observer.active_controller().is_some());
        self.inner.lock_state().observer.nodes().filter(|(_, is_dedicated)| *is_dedicated).count()
    }

    /// The brokers that a command means now.
    ///
    /// # Errors
    /// If there is none, or it is not known which it is.
    pub fn resolve_brokers(&self, selector: &BrokerSelector) -> Result<Vec<BrokerId>, String> {
        // Clients cannot tell a broker that was killed from one that is cut off, so only those of
        // the node command count.
        let downed = self.downed_nodes();
        if *selector == BrokerSelector::Killed && !downed.is_empty() {
            return Ok(downed);
        }

        let state = self.inner.lock_state();
        let suspended =
            state.faults.nodes.down().filter(|(_, fault)| matches!(fault, Fault::Suspended(_)));
        let suspended: Vec<BrokerId> = suspended.map(|(node, _)| node).collect();
        if *selector == BrokerSelector::Suspended && !suspended.is_empty() {
            return Ok(suspended);
        }
        state.observer.resolve_brokers(selector)
    }

    /// Waits until the metadata of each of these brokers has a topic, with leaders for this many
    /// partitions (`None`: 1). Brokers learn of a change one after the other.
    pub fn wait_for_topic(&self, topic: &str, partitions: Option<i32>, brokers: &[BrokerId]) {
        let Ok(mut transport) = self.open_transport() else { return };
        let expected = usize::try_from(partitions.unwrap_or(1)).unwrap_or(1);
        let request = ClientMetadataCache::build_request(Some(&[topic.to_owned()]), false);

        for broker in brokers {
            let is_known = |transport: &mut TcpTransport| match transport
                .send(DestinationBroker::Broker(*broker), request.clone())
            {
                Ok(Response::Metadata(response)) => {
                    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                    partitions.filter(|partition| partition.leader_id.0 >= 0).count() >= expected
                }
                // A broker that does not respond gives no client stale metadata.
                _ => true,
            };
            while !is_known(&mut transport) && transport.wait_before_retry(POLL_INTERVAL) {}
        }
    }

    /// Executes a command, and waits for its result.
    pub fn execute_command(&self, command: Command) -> Reply {
        if let Some(reason) = self.command_rejection_reason(&command) {
            return Reply::unavailable(reason);
        }
        if let Some(reply) = self.published_reply(&command) {
            return reply;
        }

        let pinned = resolve_selector(command, |selector| self.resolve_brokers(selector));
        let command = match pinned {
            Ok(command) => command,
            Err(reason) => return Reply::failed(reason),
        };
        let earlier_replacement = self.replacement();
        let reply = self.with_consent(&command, || match &command {
            Command::Topic(_) => self.execute_admin_command(&command),
            _ => self.execute_permitted(&command).into(),
        });

        // A `wait` may have found its condition in the new cluster.
        let replacement =
            self.replacement().filter(|last| Some(last) != earlier_replacement.as_ref());
        reply.with_warnings(replacement.map(|replacement| replacement.summary))
    }

    /// Executes a command whose brokers are resolved to ids, and whose changes are allowed.
    pub(super) fn execute_permitted(&self, command: &Command) -> Reply {
        match command {
            command if is_node_fault(command) => self.execute_node_fault(command),
            Command::Status(options) if options.why => {
                self.status_with_diagnosis(options.observe_for).into()
            }
            Command::Status(_) => self.current_status().into(),
            Command::Broker(BrokerCommand::List) => {
                let cards = self.inner.lock_state().observer.broker_cards(0);
                let config = self.inner.workload.connection_config("");
                let cluster_id = config.identity.id().map(str::to_owned);
                let host = HostIdentity { host_kind: HostKind::Attached, cluster_id };
                let image = self.inner.lock_state().observer.metadata_image().clone();
                broker_list_reply(&Vec::from_iter(cards.iter().map(Into::into)), &image, &host)
            }
            Command::Wait { predicate, within } => self
                .with_predicate_polled(predicate, || self.wait_for_predicate(predicate, *within)),
            Command::Expect { predicate } => self.check_expectation(predicate).into(),
            Command::Pipelines { name, tapping } => {
                self.execute_pipelines_command(name.as_deref(), tapping)
            }

            Command::Produce(command) => {
                let reply = commands::execute_produce(&mut &self.inner.workload, command, false);
                let ProduceOrStopCommand::Records(produce) = command else { return reply };
                self.explain_missing_acl(reply, RequiredAcl::topic_write(&produce.topic), None)
            }
            Command::Consume(command) => {
                let reply = self.execute_consume(command);
                let ConsumeCommand::Records(consume) = command else { return reply };
                let group = consume.membership.group.as_deref();
                self.explain_missing_acl(reply, RequiredAcl::topic_read(&consume.topic), group)
            }

            other => self.execute_admin_command(other).reply,
        }
    }

    /// Sends the admin requests of a command. The moves that it starts continue in the background.
    fn execute_admin_command(&self, command: &Command) -> AdminOutcome {
        let mut transport = match self.open_transport() {
            Ok(transport) => transport.with_failover_timeout(),
            Err(error) => return Reply::failed(error.to_string()).into(),
        };

        let mut clients = &self.inner.workload;
        if command.cancels_all_reassignments() {
            clients.stop_reassigners();
        }
        if let Some((reply, rest)) =
            kafkarium_admin::reassignment::start_command(command, &mut transport)
        {
            if let Some(reassigner) = rest {
                clients.start_reassigner(reassigner);
            }
            return reply.into();
        }

        let Some(outcome) = kafkarium_admin::run_with_outcome(command, &mut transport) else {
            let reason =
                format!("`{command}` works only in the console: type it at its `:` prompt");
            return Reply::failed(reason).into();
        };
        if let Some(TopicEffect::RecordsDeleted { topic, log_starts }) = &outcome.topic_effect {
            self.record_deletions(topic, log_starts);
        }
        outcome
    }

    /// Adds the events of our own deletion, which the polls cannot distinguish from retention.
    fn record_deletions(&self, topic: &str, log_starts: &BTreeMap<i32, i64>) {
        let at = Instant::from_millis(self.inner.now_ms());
        let observer = &mut self.inner.lock_state().observer;
        let Some(&id) = observer.metadata_image().topic_ids.get(topic) else { return };

        let deletions = log_starts.iter().map(|(&number, &log_start)| RecordDeletion {
            partition: PartitionId::new(id, number),
            topic: topic.into(),
            log_start,
            at,
        });
        observer.record_deletions(deletions.collect());
    }

    /// The result of `expect`: whether a condition holds, once the cluster has returned its data.
    pub fn check_expectation(&self, predicate: &ClusterPredicate) -> PredicateResult {
        let evaluate = || {
            if predicate.metric_counted_in_logs().is_some_and(RecordMetric::is_loss) {
                // After an election, the count needs the end of the new leader's log.
                self.inner
                    .wait_until(RESPONSE_TIMEOUT, |observed| !observed.observer.awaits_log_end());
            }
            predicate.evaluate_on(&self.inner.lock_state().observer)
        };
        self.with_predicate_polled(predicate, evaluate).with_expectation(predicate)
    }

    /// The status by the responses so far. It does not wait for further ones.
    pub fn current_status(&self) -> ClusterStatus {
        status::cluster_status(self)
    }

    /// All settings of a resource, with the defaults.
    ///
    /// # Errors
    /// Why the cluster has not returned them.
    pub fn settings(&self, entity: &ConfigResourceArg) -> Result<Vec<DescribedSetting>, String> {
        let mut transport = self.open_transport().map_err(|error| error.to_string())?;
        queries::settings(entity, &mut transport)
    }

    /// Sets a user's SCRAM password.
    pub(super) fn set_scram_password(&self, new: &NewScramCredential) -> Reply {
        match (self.refusal_of(&Change::Shared("the users")), self.open_transport()) {
            (Some(reason), _) => Reply::unavailable(reason),
            (None, Ok(mut transport)) => transport.set_scram_password(new, DEFAULT_ITERATIONS),
            (None, Err(error)) => Reply::failed(error.to_string()),
        }
    }

    /// Names the missing right in a failure, if one is missing.
    fn explain_missing_acl(
        &self,
        reply: Reply,
        topic_acl: RequiredAcl,
        group: Option<&str>,
    ) -> Reply {
        match reply {
            Reply::Failed { reason, exit_code, error_code, partial } => {
                let reason =
                    self.inner.options.config.explain_denial(reason, error_code, topic_acl, group);
                Reply::Failed { reason, exit_code, error_code, partial }
            }
            done => done,
        }
    }

    /// Evaluates a predicate while the poller requests its data, after the first responses.
    fn with_predicate_polled<T>(
        &self,
        predicate: &ClusterPredicate,
        evaluate: impl FnOnce() -> T,
    ) -> T {
        let predicate_id = self.inner.lock_state().watch_predicate(predicate.clone());
        self.wait_for_responses();
        // Without a controller the metadata is outdated, and it takes longer to find that out.
        self.wait_for_quorum();

        let result = evaluate();
        self.inner.lock_state().unwatch_predicate(predicate_id);
        result
    }

    /// Waits until all requests are answered, for [`RESPONSE_TIMEOUT`] at most.
    pub(super) fn wait_for_responses(&self) {
        self.inner
            .wait_until(RESPONSE_TIMEOUT, |observed| !observed.poll_status.attached.is_loading);
    }

    /// Executes `wait`. It fails at once if the predicate can never hold.
    fn wait_for_predicate(&self, predicate: &ClusterPredicate, within: Duration) -> Reply {
        if let Some(reason) = predicate.never_holds_reason(|selector| {
            self.inner.lock_state().observer.resolve_brokers(selector)
        }) {
            return Reply::failed(reason);
        }

        let mut last = String::new();
        let is_satisfied = self.inner.wait_until(within, |state| {
            let PredicateResult { holds, observed } = predicate.evaluate_on(&state.observer);
            last = observed;
            holds
        });

        match is_satisfied {
            true => Reply::success_with_data(format!("{last}."), json!({ "seen": last })),
            false => {
                let result = predicate.explain_on(&self.inner.lock_state().observer);
                let seen = if result.holds { last } else { result.observed };
                Reply::timed_out(format!("{predicate} is still false: {seen}"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_command::parse_line;

    #[test]
    fn commands_that_need_the_host_machine_are_unsupported() {
        for line in [
            "kill 1",
            "suspend 1",
            "link cut 1 2",
            "disk full 1",
            "speed 0.5",
            "heal",
            "chaos",
            "demo",
            "broker add",
        ] {
            let command = parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"));
            assert!(unsupported_reason(&command, None).is_some(), "{line}");
        }
        assert_eq!(unsupported_reason(&parse_line("broker list").expect("a command"), None), None);
    }
}
