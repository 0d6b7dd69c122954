//! The preview of a destructive command: the request, its receiver, the command of Kafka's own
//! tools, and the users of the resource.
//!
//! Invariant: the user has to type the full name of the resource.

use super::handle::AttachedCluster;
use super::observer_state::AttachedObserverState;
use kafkarium_base::groups::SHARE_GROUP_TYPE;
use kafkarium_command::kafka_tools::{setting_list, topic_pattern};
use kafkarium_command::positions::NumericTime;
use kafkarium_command::time::TimeArg;
use kafkarium_command::values::{ConsumeStartPosition, ResetPosition};
use kafkarium_command::{
    AclCommand, BrokerSelector, Command, ConfigResourceArg, ElectCommand, GroupCommand,
    PartitionArg, PartitionTarget, QuotaCommand, ScramUserCommand, TopicCommand,
    TransactionCommand, UserLoginFaultCommand, quote_word,
};
use kafkarium_observer::observation::Observer;
use kafkarium_view::{AttachedClusterDataKind, DeleteCommandPreview};

/// How long all groups are requested after the preview of a destructive command, in milliseconds.
const POLL_GROUPS_MS: u64 = 60_000;
const SHARE_GROUPS_TOOL: &str = "kafka-share-groups";

fn join_partitions(partitions: &[PartitionArg]) -> String {
    partitions.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// Describes the leader of a partition.
fn format_leader(partition: &PartitionArg, observer: &Observer) -> String {
    let leader = kafkarium_command::predicate::ClusterFacts::leader(observer, partition).flatten();
    match leader {
        Some(leader) => format!("its leader, broker {leader}"),
        None => format!("the leader of {partition}"),
    }
}

/// The option that names a file of offsets, and what is in it.
fn format_offsets_file_flag(partition: &PartitionArg, offset: i64) -> String {
    let PartitionArg { topic, partition } = partition;
    format!(
        r#"--offset-json-file FILE, with {{"partitions":[{{"topic":"{topic}","partition":{partition},"offset":{offset}}}]}}"#
    )
}

pub(super) fn format_coordinator(name: &str) -> String {
    format!("the coordinator of {name}")
}

/// The receiver of requests that only the controller executes.
pub(super) fn format_controller_route(observer: &Observer) -> String {
    let controller =
        observer.active_controller().map_or(String::new(), |controller| format!(", {controller}"));
    format!("any broker, which passes it on to the controller{controller}")
}

/// The preview of a command that changes settings; `None` for any other command.
pub(super) fn preview_config_change(
    command: &Command,
    observer: &Observer,
    server: &str,
) -> Option<DeleteCommandPreview> {
    let (entity, set, delete) = command.config_changes()?;
    let (name, kind, entity_name) = match &entity {
        ConfigResourceArg::Topic(name) => {
            (name.clone(), "topics", format!("--entity-name {}", quote_word(name)))
        }
        ConfigResourceArg::Group(name) => {
            (name.clone(), "groups", format!("--entity-name {}", quote_word(name)))
        }
        ConfigResourceArg::ClientMetrics(name) => {
            (name.clone(), "client-metrics", format!("--entity-name {}", quote_word(name)))
        }
        ConfigResourceArg::Broker(selector) => {
            let id = observer
                .resolve_brokers(selector)
                .map_or_else(|_| selector.clone(), BrokerSelector::Ids);
            (format!("broker {id}"), "brokers", format!("--entity-name {id}"))
        }
        ConfigResourceArg::Brokers => {
            ("brokers".to_owned(), "brokers", "--entity-default".to_owned())
        }
    };

    let values = setting_list(set);
    let deleted = delete.join(",");
    let options = [("--add-config", &values), ("--delete-config", &deleted)]
        .into_iter()
        .filter(|(_, list)| !list.is_empty());
    let options = options
        .map(|(option, list)| format!("{option} {}", quote_word(list)))
        .collect::<Vec<_>>()
        .join(" ");

    let users = if let ConfigResourceArg::Topic(name) = &entity {
        observer.describe_topic_usage(name)
    } else {
        Vec::new()
    };
    let without = if deleted.is_empty() { String::new() } else { format!(" without {deleted}") };
    let values = if values.is_empty() { String::new() } else { format!(" {values}") };

    let mut same_as = format!(
        "kafka-configs.sh --bootstrap-server {server} --alter --entity-type {kind} \
         {entity_name} {options}"
    );
    if let Command::Topic(TopicCommand::Alter { name, partitions: Some(count), .. }) = command {
        let topic = topic_pattern(std::slice::from_ref(name));
        same_as += &format!(
            " && kafka-topics.sh --bootstrap-server {server} --alter --topic {topic} \
             --partitions {count}"
        );
    }

    Some(DeleteCommandPreview {
        effect: String::new(),
        request: format!("IncrementalAlterConfigs {name}:{values}{without}"),
        to: format_controller_route(observer),
        same_as,
        name,
        users,
    })
}

/// The preview of `transaction abort`, which ends the transaction of another client.
fn preview_transaction_abort(
    command: &TransactionCommand,
    observer: &Observer,
    server: &str,
) -> Option<DeleteCommandPreview> {
    Some(match command {
        TransactionCommand::Abort { name: Some(name), .. } => DeleteCommandPreview {
            effect: String::new(),
            name: name.clone(),
            users: Vec::new(),
            request: format!(
                "InitProducerId {name}: its open transaction is aborted, its producer fenced"
            ),
            to: format_coordinator(name),
            same_as: String::new(),
        },

        TransactionCommand::Abort { partition: Some(partition), start_offset, .. } => {
            DeleteCommandPreview {
                effect: String::new(),
                name: partition.to_string(),
                users: Vec::new(),
                request: format!(
                    "WriteTxnMarkers {partition}: ABORT of what begins at {}",
                    start_offset.unwrap_or(0)
                ),
                to: format_leader(partition, observer),
                same_as: format!(
                    "kafka-transactions.sh --bootstrap-server {server} abort --topic {} \
                     --partition {} --start-offset {}",
                    quote_word(&partition.topic),
                    partition.partition,
                    start_offset.unwrap_or(0)
                ),
            }
        }
        _ => return None,
    })
}

/// The preview of a command; `None`: it is not destructive.
fn preview_destructive_command(
    command: &Command,
    observer: &Observer,
    server: &str,
) -> Option<DeleteCommandPreview> {
    let tool = |name: &str, rest: String| format!("{name}.sh --bootstrap-server {server} {rest}");
    let controller = || format_controller_route(observer);
    if command.may_expire_records() {
        return preview_config_change(command, observer, server);
    }

    Some(match command {
        Command::Topic(TopicCommand::Delete { names, .. }) => DeleteCommandPreview {
            effect: String::new(),
            name: names.join(" "),
            users: names.iter().flat_map(|name| observer.describe_topic_usage(name)).collect(),
            request: format!("DeleteTopics {}", names.join(", ")),
            to: controller(),
            same_as: tool("kafka-topics", format!("--delete --topic {}", topic_pattern(names))),
        },
        Command::Topic(TopicCommand::DeleteRecords {
            target: PartitionTarget { partition, .. },
            before,
        }) => DeleteCommandPreview {
            effect: String::new(),
            name: partition.to_string(),
            users: observer.describe_topic_usage(&partition.topic),
            request: format!(
                "DeleteRecords {partition} before {}",
                before.map_or("its high watermark".to_owned(), |before| before.to_string())
            ),
            to: format_leader(partition, observer),
            same_as: tool(
                "kafka-delete-records",
                format_offsets_file_flag(partition, before.unwrap_or(-1)),
            ),
        },
        Command::Topic(TopicCommand::Empty { name }) => DeleteCommandPreview {
            effect: String::new(),
            name: name.clone(),
            users: observer.describe_topic_usage(name),
            request: format!("DeleteRecords {name}, each partition before its high watermark"),
            to: "the leaders of its partitions".to_owned(),
            same_as: tool(
                "kafka-delete-records",
                "--offset-json-file FILE, with the offset -1 for each partition".to_owned(),
            ),
        },

        Command::Elect(ElectCommand::Unclean { partitions }) => DeleteCommandPreview {
            effect: String::new(),
            name: join_partitions(partitions),
            users: Vec::new(),
            request: format!("ElectLeaders, unclean: {}", join_partitions(partitions)),
            to: controller(),
            same_as: tool(
                "kafka-leader-election",
                format!("--election-type unclean {}", format_election_flags(partitions)),
            ),
        },

        Command::Group(GroupCommand::Delete { names, .. }) => DeleteCommandPreview {
            effect: String::new(),
            name: names.join(" "),
            users: Vec::new(),
            request: format!("DeleteGroups {}", names.join(", ")),
            to: format_coordinator(&names.join(" and of ")),
            same_as: tool(
                "kafka-consumer-groups",
                names.iter().fold("--delete".to_owned(), |line, name| {
                    format!("{line} --group {}", quote_word(name))
                }),
            ),
        },
        Command::Group(GroupCommand::DeleteOffsets { name, topic }) => DeleteCommandPreview {
            effect: String::new(),
            name: name.clone(),
            users: Vec::new(),
            request: format!("OffsetDelete {name}: every partition of {topic}"),
            to: format_coordinator(name),
            same_as: offsets_tool(name, observer).map_or_else(String::new, |program| {
                let group = quote_word(name);
                tool(
                    program,
                    format!("--delete-offsets --group {group} --topic {}", quote_word(topic)),
                )
            }),
        },
        Command::Group(reset @ GroupCommand::Reset { name, topic, to, execute: true, .. }) => {
            let is_topic = |topic: &str| observer.metadata_image().topic_ids.contains_key(topic);
            let (partitions, scope) = match (reset.partition_to_reset(is_topic), topic) {
                (Some(one), _) => (
                    one.to_string(),
                    format!("--topic {}:{}", quote_word(&one.topic), one.partition),
                ),
                (None, Some(topic)) => (
                    format!("every partition of {topic}"),
                    format!("--topic {}", quote_word(topic)),
                ),
                (None, None) => {
                    ("every partition of its topics".to_owned(), "--all-topics".to_owned())
                }
            };

            let same_as = match (offsets_tool(name, observer), format_reset_flag(to)) {
                (Some(SHARE_GROUPS_TOOL), _) if !is_position_of_share_tool(to) => String::new(),
                (Some(program), Some(flag)) => {
                    let group = quote_word(name);
                    tool(
                        program,
                        format!("--reset-offsets --group {group} {scope} {flag} --execute"),
                    )
                }
                _ => String::new(),
            };
            DeleteCommandPreview {
                effect: String::new(),
                name: name.clone(),
                users: Vec::new(),
                request: format!("OffsetCommit {name}: {partitions}"),
                to: format_coordinator(name),
                same_as,
            }
        }

        Command::Transaction(transaction) => {
            return preview_transaction_abort(transaction, observer, server);
        }
        command => return preview_access_change(command, observer, server),
    })
}

/// The preview of a command that removes ACLs, a user or quotas; `None` for any other command.
fn preview_access_change(
    command: &Command,
    observer: &Observer,
    server: &str,
) -> Option<DeleteCommandPreview> {
    let tool = |name: &str, rest: String| format!("{name}.sh --bootstrap-server {server} {rest}");
    let controller = || format_controller_route(observer);

    Some(match command {
        Command::Acl(AclCommand::Remove(change)) => DeleteCommandPreview {
            effect: String::new(),
            name: change.principal.clone(),
            users: Vec::new(),
            request: format!(
                "DeleteAcls {} {} on {}",
                change.principal, change.operations, change.resource
            ),
            to: controller(),
            same_as: tool("kafka-acls", change.format_kafka_acls_flags("remove")),
        },
        Command::User(UserLoginFaultCommand::Scram(ScramUserCommand::Remove { name })) => {
            DeleteCommandPreview {
                effect: String::new(),
                name: name.clone(),
                users: Vec::new(),
                request: format!("AlterUserScramCredentials: the passwords of {name} are removed"),
                to: controller(),
                // The tool removes nothing if the user lacks one of the mechanisms in a list.
                same_as: ["SCRAM-SHA-256", "SCRAM-SHA-512"]
                    .map(|mechanism| {
                        let user =
                            format!("--entity-type users --entity-name {}", quote_word(name));
                        tool("kafka-configs", format!("--alter {user} --delete-config {mechanism}"))
                    })
                    .join("; "),
            }
        }
        Command::Quota(QuotaCommand::Remove { whose, keys }) => DeleteCommandPreview {
            effect: String::new(),
            name: keys.join(","),
            users: Vec::new(),
            request: format!("AlterClientQuotas of {whose}: {} removed", keys.join(", ")),
            to: controller(),
            same_as: tool(
                "kafka-configs",
                format!(
                    "--alter {} --delete-config {}",
                    whose.format_kafka_configs_flags(),
                    quote_word(&keys.join(","))
                ),
            ),
        },
        _ => return None,
    })
}

/// The options of `kafka-leader-election.sh` for these partitions.
fn format_election_flags(partitions: &[PartitionArg]) -> String {
    if let [PartitionArg { topic, partition }] = partitions {
        return format!("--topic {} --partition {partition}", quote_word(topic));
    }

    let one = |PartitionArg { topic, partition }: &PartitionArg| {
        format!(r#"{{"topic":"{topic}","partition":{partition}}}"#)
    };
    let all: Vec<String> = partitions.iter().map(one).collect();
    format!(r#"--path-to-json-file FILE, with {{"partitions":[{}]}}"#, all.join(","))
}

/// Kafka's tool for the offsets of a group; `None` if that has other options.
fn offsets_tool(group: &str, observer: &Observer) -> Option<&'static str> {
    match observer.other_group_kind(group).as_deref() {
        None => Some("kafka-consumer-groups"),
        Some(SHARE_GROUP_TYPE) => Some(SHARE_GROUPS_TOOL),
        Some(_) => None,
    }
}

/// Whether `kafka-share-groups.sh` has an option for the new offset.
fn is_position_of_share_tool(to: &ResetPosition) -> bool {
    match to {
        ResetPosition::Log(ConsumeStartPosition::Earliest | ConsumeStartPosition::Latest) => true,
        ResetPosition::Log(ConsumeStartPosition::Time(time)) => !matches!(time, TimeArg::Ago(_)),
        _ => false,
    }
}

/// The option of `kafka-consumer-groups.sh` for the new offset; `None` if none has that meaning.
fn format_reset_flag(to: &ResetPosition) -> Option<String> {
    let position = match to {
        ResetPosition::Log(position) => position,
        ResetPosition::Forward(count) => return Some(format!("--shift-by {count}")),
        ResetPosition::Back(count) => return Some(format!("--shift-by -{count}")),
    };

    Some(match position {
        ConsumeStartPosition::Earliest => "--to-earliest".to_owned(),
        ConsumeStartPosition::Latest => "--to-latest".to_owned(),
        // Only the log shows whether such a number is an offset or a time.
        ConsumeStartPosition::Offset(offset) if NumericTime::plausible(*offset).is_some() => {
            return None;
        }
        ConsumeStartPosition::Offset(offset) => format!("--to-offset {offset}"),
        ConsumeStartPosition::Last(_) => return None,
        ConsumeStartPosition::Time(TimeArg::Ago(span)) => {
            format!("--by-duration PT{}S", span.as_secs_f64())
        }
        ConsumeStartPosition::Time(time) => {
            let at_ms = time.to_epoch_ms_in_utc(kafkarium_net::wall_ms());
            format!("--to-datetime {}", TimeArg::Timestamp(at_ms))
        }
    })
}

impl AttachedObserverState {
    /// Why a topic may have users that are not known.
    fn unknown_consumers_warning(&self, command: &Command) -> Option<String> {
        let deletes_records = matches!(
            command,
            Command::Topic(
                TopicCommand::Delete { .. }
                    | TopicCommand::DeleteRecords { .. }
                    | TopicCommand::Empty { .. }
            )
        );
        if !deletes_records {
            return None;
        }

        let status = &self.poll_status;
        let lacks_quorum =
            status.attached.has_no_quorum || status.is_missing(AttachedClusterDataKind::Quorum);
        let text = if status.is_missing(AttachedClusterDataKind::Groups) {
            "Its consumer groups are not known: Describe on the groups shows them"
        } else if lacks_quorum && status.is_missing(AttachedClusterDataKind::Reassignments) {
            // A cluster omits groups that the client may not describe, without an error.
            "Other groups may read it: Describe on the cluster shows all"
        } else if !status.knows_groups {
            "Its consumer groups are not known yet"
        } else if self.observer.unmeasured_group_count() > 0 {
            "Not all consumer groups have been checked yet"
        } else {
            return None;
        };
        Some(text.to_owned())
    }
}

impl AttachedObserverState {
    /// The options for Kafka's own tools, with the address that the console's header shows.
    pub(super) fn kafka_tool_options(&self) -> String {
        let mut host = self.observer.cluster_info();
        host.attached = Some(self.poll_status.attached.clone());
        host.kafka_tool_options(&self.observer.broker_cards(0))
    }
}

impl AttachedCluster {
    /// The preview of a command, if it is destructive or has a side effect on other users.
    pub(super) fn preview_if_destructive(&self, command: &Command) -> Option<DeleteCommandPreview> {
        let side_effect = self.preview_side_effect(command);
        let now_ms = self.inner.now_ms();
        let mut observed = self.inner.lock_state();
        let server = observed.kafka_tool_options();
        let mut preview = side_effect
            .or_else(|| preview_destructive_command(command, &observed.observer, &server))?;
        preview.users.extend(observed.unknown_consumers_warning(command));

        // Groups are requested from now on, and are not known yet.
        observed.poll_status.attached.is_loading |= observed.all_groups_until_ms <= now_ms;
        observed.all_groups_until_ms = now_ms + POLL_GROUPS_MS;
        Some(preview)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_admin::Transport;
    use kafkarium_client::ClientRequestError;
    use kafkarium_client::DestinationBroker;
    use kafkarium_command::parse_line;
    use kafkarium_protocol::codec::{Request, Response};
    use std::time::Duration;

    /// Stores each request, and answers none.
    struct RecordingTransport(Vec<Request>);

    impl Transport for RecordingTransport {
        fn send(
            &mut self,
            _: DestinationBroker,
            request: Request,
        ) -> Result<Response, ClientRequestError> {
            self.0.push(request);
            Err(ClientRequestError::connection_failed("recorded"))
        }
        fn wait_before_retry(&mut self, _: Duration) -> bool {
            false
        }
    }

    #[test]
    fn a_destructive_preview_has_a_name_to_type_and_the_request() {
        let setup = kafkarium_observer::observation::ObservedClusterInfo {
            name: "prod".to_owned(),
            bootstrap_servers: String::new(),
            can: Default::default(),
            quit_loses: None,
            cluster: kafkarium_command::timeouts::kafka_default_config(),
            brokers: Vec::new(),
        };
        let observer = Observer::for_attached(setup);
        for (line, name) in [
            ("topic delete payments", "payments"),
            ("topic delete-records orders-0 --before 12", "orders-0"),
            ("topic empty orders", "orders"),
            ("elect unclean orders-0", "orders-0"),
            ("group delete billing", "billing"),
            ("group reset billing orders --to earliest --execute", "billing"),
            ("transaction abort pay-1", "pay-1"),
            ("acl remove app Write topic orders", "User:app"),
            ("user remove app", "app"),
            ("quota remove producer_byte_rate --user '*'", "producer_byte_rate"),
            ("config alter topic orders --set retention.ms=1000", "orders"),
            ("config alter brokers --delete log.retention.ms", "brokers"),
            ("topic alter orders --config cleanup.policy=delete", "orders"),
        ] {
            let command = parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"));
            assert!(command.is_destructive() || command.may_expire_records(), "{line}");
            let preview = preview_destructive_command(&command, &observer, "kafka:9092")
                .unwrap_or_else(|| panic!("{line} has no preview"));
            assert_eq!(preview.name, name, "{line}");
            assert!(
                preview.same_as.is_empty()
                    || preview.same_as.contains("--bootstrap-server kafka:9092")
            );
        }
        let tool = |line: &str| {
            let command = parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"));
            preview_destructive_command(&command, &observer, "kafka:9092")
                .unwrap_or_else(|| panic!("{line} has no preview"))
                .same_as
        };
        assert!(
            tool("elect unclean orders-3")
                .ends_with("--election-type unclean --topic orders --partition 3")
        );
        assert!(tool("acl remove app Read,Write topic or --prefixed --host 10.0.0.7").ends_with(
            "--allow-host 10.0.0.7 --operation Read --operation Write --topic or --resource-pattern-type prefixed"
        ));
        assert!(
            tool("quota remove a --user '*' --client x")
                .contains("--entity-type users --entity-default --entity-type clients")
        );
        for (verb, rest) in [
            ("group delete other", ""),
            ("group delete-offsets", "orders"),
            ("group reset", "orders --to earliest --execute"),
            ("user remove", ""),
        ] {
            let same_as = tool(&format!("{verb} 'app$(id) old' {rest}"));
            assert!(same_as.contains(" 'app$(id) old'"), "{same_as}");
        }
        assert!(tool("topic delete eu.orders b").ends_with("--topic 'eu[.]orders,b'"));
        assert!(
            tool("topic alter a.b --partitions 9 --config retention.ms=1")
                .ends_with("--topic 'a[.]b' --partitions 9")
        );
        assert_eq!(tool("group reset billing orders --to 1769860800000 --execute"), "");
        assert!(tool("group reset billing orders --to 1500ms --execute").contains(" PT1.5S "));
        let list = tool("topic alter orders --config cleanup.policy=compact,delete");
        assert!(list.ends_with("--add-config 'cleanup.policy=[compact,delete]'"), "{list}");
        let many =
            r#"with {"partitions":[{"topic":"a","partition":0},{"topic":"b","partition":1}]}"#;
        assert!(tool("elect unclean a-0 b-1").ends_with(many));
        let reset = tool("group reset billing orders --to 2026-01-31T12:00:00Z --execute");
        assert!(reset.ends_with("--to-datetime 2026-01-31T12:00:00.000Z --execute"), "{reset}");
        assert!(
            tool("group reset billing orders-2 --to +1 --execute")
                .ends_with("--topic orders:2 --shift-by 1 --execute")
        );
        let mut transport = RecordingTransport(Vec::new());
        let command = parse_line("topic delete payments").expect("a command");
        kafkarium_admin::run(&command, &mut transport).expect("for any cluster");
        let sent = transport.0[0].api().name();
        assert!(
            preview_destructive_command(&command, &observer, "")
                .expect("it destroys")
                .request
                .starts_with(sent),
            "{sent}"
        );
    }
}
