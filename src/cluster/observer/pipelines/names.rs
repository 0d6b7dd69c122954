//! Derives applications from client ids: each framework names its clients by a pattern.
//!
//! Sources of the patterns: `StreamThread` and `KafkaStreams` (Kafka Streams), `ConnectorTaskId`,
//! `SinkUtils.consumerGroupId` and the clients of `KafkaBasedLog` (Connect), `KafkaSourceProvider`
//! (Spark), `KafkaSourceReader` and `TransactionalIdFactory` (Flink), the default client ids of the
//! clients themselves.
//!
//! Not here: other relations between clients (`graph`).

use kafkarium_view::ApplicationFramework;
use uuid::Uuid;
use uuid::fmt::Hyphenated;

/// An application, as derived from the names of its clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DetectedApplication {
    pub name: String,
    pub kind: ApplicationFramework,
}

fn application_if_nonempty(name: &str, kind: ApplicationFramework) -> Option<DetectedApplication> {
    (!name.is_empty()).then(|| DetectedApplication { name: name.to_owned(), kind })
}

/// `APP` and the text after the UUID in `APP-UUID`, if there is a UUID.
fn split_at_uuid(text: &str) -> Option<(&str, &str)> {
    let dashes = text.match_indices('-').map(|(at, _)| at);
    dashes.into_iter().find_map(|at| {
        let end = at + 1 + Hyphenated::LENGTH;
        let id = text.get(at + 1..end)?;
        let rest = text.get(end..)?;
        (Uuid::try_parse(id).is_ok() && (rest.is_empty() || rest.starts_with('-')))
            .then(|| (&text[..at], &text[end..]))
    })
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_digit())
}

/// `NAME-0` without its number.
fn strip_number_suffix(text: &str) -> &str {
    match text.rsplit_once('-') {
        Some((name, number)) if is_number(number) => name,
        _ => text,
    }
}

/// The application that a client names in its client id.
pub(crate) fn application_of_client(client_id: &str) -> Option<DetectedApplication> {
    if let Some((name, rest)) = split_at_uuid(client_id)
        && (streams_instance_prefix(client_id).is_some() || rest == "-admin")
    {
        return application_if_nonempty(name, ApplicationFramework::Streams);
    }
    if let Some(rest) = client_id.strip_prefix("connector-") {
        let roles = ["producer-", "consumer-", "dlq-producer-", "adminclient-"];
        let task = roles.iter().find_map(|role| rest.strip_prefix(role));
        return task.and_then(|task| {
            application_if_nonempty(strip_number_suffix(task), ApplicationFramework::Connect)
        });
    }
    client_id
        .strip_prefix("kafkarium-")
        .and_then(|name| application_if_nonempty(name, ApplicationFramework::Load))
}

/// The common prefix of the clients of one instance of Kafka Streams: its `client.id`, or
/// `APP-UUID`.
pub(crate) fn streams_instance_prefix(client_id: &str) -> Option<&str> {
    let threads = ["-StreamThread-", "-StateUpdater-"];
    let of_thread = threads.iter().find_map(|thread| {
        let (instance, rest) = client_id.rsplit_once(thread)?;
        let (number, role) = rest.split_once('-')?;
        let is_role = role.ends_with("consumer") || role.ends_with("producer");
        (is_number(number) && is_role).then_some(instance)
    });
    of_thread
        .or_else(|| client_id.strip_suffix("-global-consumer"))
        .filter(|instance| !instance.is_empty())
}

/// The worker of Kafka Connect that a client may belong to, and the internal topic that it is for;
/// every worker has the first three.
pub(crate) fn parse_connect_client_id(client_id: &str) -> Option<(&str, &'static str)> {
    const SUFFIXES: [&str; 4] = ["configs", "offsets", "statuses", "configs-leader"];
    SUFFIXES
        .into_iter()
        .find_map(|suffix| Some((client_id.strip_suffix(suffix)?.strip_suffix('-')?, suffix)))
}

/// The application that a transactional id names: `APP-UUID-1` of Kafka Streams.
pub(crate) fn application_of_transactional_id(id: &str) -> Option<DetectedApplication> {
    let (name, rest) = split_at_uuid(id)?;
    let number = rest.strip_prefix('-')?;
    if !is_number(number) {
        return None;
    }
    application_if_nonempty(name, ApplicationFramework::Streams)
}

/// The application in a transactional id: `enrich-1` and `enrich-2` belong to `enrich`. Flink
/// appends the numbers of the subtask and of the transaction (`enrich-0-112`).
pub(crate) fn strip_counter_suffixes(id: &str) -> &str {
    let without_uuid =
        split_at_uuid(id).filter(|(_, rest)| rest.is_empty()).map_or(id, |(name, _)| name);
    let shorter = strip_number_suffix(without_uuid);
    if shorter.len() == id.len() || shorter.is_empty() {
        id
    } else {
        strip_counter_suffixes(shorter)
    }
}

/// The application of a group, by its name and the client ids of its members.
pub(crate) fn application_of_group<'a>(
    group: &str,
    client_ids: impl Iterator<Item = &'a str> + Clone,
) -> DetectedApplication {
    if let Some(rest) = group.strip_prefix("spark-kafka-source-") {
        // spark-kafka-source-QUERY-HASH-driver-0: each query has its own id.
        return DetectedApplication {
            name: format!("spark-{}", rest.split('-').next().unwrap_or(rest)),
            kind: ApplicationFramework::Spark,
        };
    }

    if let Some(found) = client_ids.clone().find_map(application_of_client)
        && found.kind == ApplicationFramework::Connect
        && group == format!("connect-{}", found.name)
    {
        return found;
    }

    let is_streams = client_ids.clone().any(|id| streams_instance_prefix(id).is_some());
    let kind =
        if is_streams { ApplicationFramework::Streams } else { ApplicationFramework::Clients };
    DetectedApplication { name: group.to_owned(), kind }
}

/// Whether a client id is one of Flink's, which commits in a group without being a member:
/// `GROUP-0` is the first subtask.
pub(crate) fn is_flink_subtask(client_id: &str, group: &str) -> bool {
    client_id.strip_prefix(group).and_then(|rest| rest.strip_prefix('-')).is_some_and(is_number)
}

/// Whether a topic is internal to an application of Kafka Streams: a changelog or repartition
/// topic.
pub(crate) fn is_streams_internal_topic(topic: &str, application: &str) -> bool {
    let rest = topic.strip_prefix(application).and_then(|rest| rest.strip_prefix('-'));
    rest.is_some_and(|rest| rest.ends_with("-changelog") || rest.ends_with("-repartition"))
}

/// The default client id of a client's software, if it has no other: it does not identify the
/// client.
pub(crate) fn match_default_client_id(client_id: &str) -> Option<&str> {
    const DEFAULTS: [&str; 7] =
        ["", "rdkafka", "sarama", "kgo", "kafkajs", "console-producer", "console-consumer"];
    const NUMBERED: [&str; 7] = [
        "producer",
        "consumer",
        "consumer-null",
        "kafka-python",
        "kafka-python-producer",
        "aiokafka",
        "aiokafka-producer",
    ];
    let is_numbered = |name: &&str| {
        let rest = client_id.strip_prefix(*name).and_then(|rest| rest.strip_prefix('-'));
        rest.is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
    };
    let numbered =
        NUMBERED.into_iter().find(is_numbered).map(|name| name.trim_end_matches("-null"));
    numbered.or_else(|| DEFAULTS.contains(&client_id).then_some(client_id))
}

/// Whether a client id is the default of the client's software, so that it does not identify the
/// client.
pub(crate) fn is_default_client_id(client_id: &str) -> bool {
    match_default_client_id(client_id).is_some()
}

/// Whether many programs share a client id: it is the default of a software, or that of every
/// command of kafkarium.
pub(crate) fn is_shared_client_id(client_id: &str) -> bool {
    is_default_client_id(client_id) || client_id == "kafkarium"
}

/// Whether a client only observes: the console, or the consumer that reads a load's records for the
/// ledger. The demo's retention is no application either.
pub(crate) fn is_observer_client(client_id: &str) -> bool {
    client_id == "kafkarium"
        || client_id == kafkarium_view::CONSOLE_CLIENT_ID
        || client_id == kafkarium_view::DEMO_RETENTION_CLIENT_ID
        || (client_id.starts_with("kafkarium-") && client_id.ends_with("-reader"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "4c1b2a3d-0e5f-4a6b-8c7d-9e0f1a2b3c4d";

    fn name_and_kind(found: Option<DetectedApplication>) -> Option<(String, ApplicationFramework)> {
        found.map(|found| (found.name, found.kind))
    }

    #[test]
    fn frameworks_name_their_applications() {
        let streams = |name: &str| Some((name.to_owned(), ApplicationFramework::Streams));
        for role in [
            "StreamThread-1-consumer",
            "StreamThread-12-producer",
            "StreamThread-1-restore-consumer",
            "StateUpdater-1-restore-consumer",
            "admin",
        ] {
            assert_eq!(
                name_and_kind(application_of_client(&format!("big-orders-{ID}-{role}"))),
                streams("big-orders"),
                "{role}"
            );
        }
        assert_eq!(
            name_and_kind(application_of_client(&format!("a-{ID}-global-consumer"))),
            streams("a")
        );
        assert_eq!(
            name_and_kind(application_of_transactional_id(&format!("big-orders-{ID}-3"))),
            streams("big-orders")
        );
        let connect = Some(("pg-sink".to_owned(), ApplicationFramework::Connect));
        assert_eq!(name_and_kind(application_of_client("connector-producer-pg-sink-0")), connect);
        assert_eq!(name_and_kind(application_of_client("connector-consumer-pg-sink-11")), connect);
        assert_eq!(
            name_and_kind(application_of_client("kafkarium-demo")),
            Some(("demo".to_owned(), ApplicationFramework::Load))
        );
    }

    #[test]
    fn other_names_are_left_as_they_are() {
        for name in [
            "billing",
            "",
            "connector-",
            "kafkarium-",
            "big-orders-StreamThread-1",
            &format!("-{ID}-admin"),
        ] {
            assert_eq!(application_of_client(name), None, "{name}");
        }
        assert_eq!(application_of_transactional_id(&format!("a-{ID}")), None);
        assert_eq!(application_of_transactional_id("kafka-sink-0-1"), None);
        // A byte index may lie within a character.
        assert_eq!(application_of_client(&"é-".repeat(30)), None);
    }

    #[test]
    fn a_group_is_called_by_what_runs_it() {
        let group = |name: &str, client: &str| {
            let found = application_of_group(name, [client].into_iter());
            (found.name, found.kind)
        };
        assert_eq!(
            group("connect-pg", "connector-consumer-pg-0"),
            ("pg".to_owned(), ApplicationFramework::Connect)
        );
        assert_eq!(
            group("connect-pg", "somebody"),
            ("connect-pg".to_owned(), ApplicationFramework::Clients)
        );
        let spark = format!("spark-kafka-source-{ID}--1234-driver-0");
        assert_eq!(
            group(&spark, "consumer-1"),
            ("spark-4c1b2a3d".to_owned(), ApplicationFramework::Spark)
        );
    }

    #[test]
    fn clients_of_one_instance_share_a_prefix() {
        for (id, instance) in [
            ("shop-1-StreamThread-1-consumer", Some("shop-1")),
            ("shop-1-StateUpdater-2-restore-consumer", Some("shop-1")),
            ("shop-1-global-consumer", Some("shop-1")),
            ("shop-1-StreamThread-x-consumer", None),
            ("-StreamThread-1-consumer", None),
            ("shop-1", None),
        ] {
            assert_eq!(streams_instance_prefix(id), instance, "{id}");
        }
        assert_eq!(parse_connect_client_id("connect-configs"), Some(("connect", "configs")));
        assert_eq!(
            parse_connect_client_id("connect-configs-leader"),
            Some(("connect", "configs-leader"))
        );
        assert_eq!(parse_connect_client_id("configs"), None);
        assert!(
            is_streams_internal_topic("shop-sums-changelog", "shop")
                && !is_streams_internal_topic("shopping-sums-changelog", "shop")
        );
    }

    #[test]
    fn counters_are_stripped_from_transactional_ids() {
        for (id, name) in [
            ("enrich-1", "enrich"),
            ("flink-sums-0-112", "flink-sums"),
            ("enrich", "enrich"),
            ("7", "7"),
            ("-7", "-7"),
            (&format!("shop-{ID}"), "shop"),
        ] {
            assert_eq!(strip_counter_suffixes(id), name, "{id}");
        }
    }

    #[test]
    fn default_client_ids_identify_no_client() {
        assert_eq!(
            (match_default_client_id("producer-8"), match_default_client_id("consumer-null-3")),
            (Some("producer"), Some("consumer"))
        );
        for name in [
            "",
            "rdkafka",
            "producer-1",
            "consumer-null-1",
            "consumer-2",
            "kafka-python-2.0.2",
            "kafka-python-producer-1",
        ] {
            assert!(is_default_client_id(name), "{name}");
        }
        for name in ["orders-app", "producer-billing", "consumer-billing-1", "consumer-null"] {
            assert!(!is_default_client_id(name) && !is_shared_client_id(name), "{name}");
        }
        assert!(
            is_shared_client_id("kafkarium")
                && is_shared_client_id("rdkafka")
                && !is_shared_client_id("kafkarium-demo")
        );
        assert!(
            is_observer_client("kafkarium")
                && is_observer_client("kafkarium-demo-reader")
                && !is_observer_client("kafkarium-demo")
        );
    }
}
