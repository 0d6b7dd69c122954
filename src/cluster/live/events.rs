//! Events as JSON, for the output of `serve` and for HTTP.
//!
//! ```text
//! {"at_ms":412,"broker":1,"event":"leader_elected","id":"1:17","partition":"orders-0","leader":3,"leader_epoch":4}
//! ```
//!
//! Invariants: `event` is the name in snake case, `at_ms` the broker's time. Names and fields keep
//! their meanings; new ones can be added. Only events are written, no progress.
//!
//! Not here: the source of events.

use crate::history::EVENTS_MAX;
use crate::{BrokerExitReason, BrokerOrHostEvent, ClusterEvent, HostHistoryEvent, LiveCluster};
use kafkarium_base::format::{capitalize, format_bytes, format_duration, format_duration_compact};
use kafkarium_base::time::Instant;
use kafkarium_cluster::event_json::name_and_fields;
use kafkarium_engine::observe::EventKind;
use kafkarium_faults::FaultCategory;
use kafkarium_protocol::ids::TopicId;
use kafkarium_protocol::peer::CausalEventId;
use serde_json::{Value, json};
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::time::Duration;

/// Encodes events with the names of their topics, even if a topic was deleted in the meantime.
#[derive(Debug, Default)]
pub struct JsonEventEncoder {
    /// Of the topics that existed at the last rotation, or were seen since.
    names: BTreeMap<TopicId, String>,
    /// `names` before the last rotation. The history can still have events of these topics.
    previous_names: BTreeMap<TopicId, String>,
    /// The number of the event at which `names` was last rotated.
    rotated_at: u64,
}

impl JsonEventEncoder {
    /// Passes each event and its JSON line (`None`: it has none) to `emit`, until that returns
    /// false.
    pub fn encode_each(
        &mut self,
        cluster: &LiveCluster,
        events: &[ClusterEvent],
        emit: impl FnMut(&ClusterEvent, Option<Value>) -> bool,
    ) {
        self.encode_each_with(|| cluster.fetch_topic_names(), events, emit);
    }

    /// Passes each event to `emit` with its JSON, if it has any, until `emit` returns false.
    /// `fetch_names` gives the names of topics, and is called at most once.
    fn encode_each_with(
        &mut self,
        fetch_names: impl Fn() -> BTreeMap<TopicId, String>,
        events: &[ClusterEvent],
        mut emit: impl FnMut(&ClusterEvent, Option<Value>) -> bool,
    ) {
        // The brokers are asked once for all names that are missing: a topic may be gone.
        let fetched = OnceCell::new();
        for event in events {
            // A deleted topic is forgotten by the second rotation, when the history has dropped its
            // events.
            if event.number >= self.rotated_at + EVENTS_MAX as u64 {
                self.previous_names =
                    std::mem::replace(&mut self.names, fetched.get_or_init(&fetch_names).clone());
                self.rotated_at = event.number;
            }
            if let BrokerOrHostEvent::Broker(EventKind::TopicCreated { topic, id, .. }) =
                &event.kind
            {
                // No broker knows its name yet when its first leaders are reported.
                self.names.insert(*id, topic.clone());
            }

            let line = match &event.kind {
                BrokerOrHostEvent::Broker(kind) => {
                    let topic_name = |topic| {
                        let known =
                            self.names.get(&topic).or_else(|| self.previous_names.get(&topic));
                        known
                            .or_else(|| fetched.get_or_init(&fetch_names).get(&topic))
                            .map(String::as_str)
                    };
                    broker_event_json(event.id, event.cause, event.at, kind, &topic_name)
                }
                BrokerOrHostEvent::Host(host) => {
                    Some(host_event_json(event.id, event.cause, event.at, host))
                }
            };
            if !emit(event, line) {
                break;
            }
        }

        self.names.extend(fetched.into_inner().into_iter().flatten());
    }
}

/// The line of an event that has this id and cause, and when it was; `None` if it is only progress.
/// `topic_name` knows the topics.
fn broker_event_json<'n>(
    id: CausalEventId,
    cause: Option<CausalEventId>,
    at: Instant,
    kind: &EventKind,
    topic_name: &dyn Fn(TopicId) -> Option<&'n str>,
) -> Option<Value> {
    if !kind.is_state_change() {
        return None;
    }

    let (name, mut line) = name_and_fields(kind, topic_name);
    line["at_ms"] = json!(at.as_millis());
    line["broker"] = broker_id_json(id);
    line["event"] = json!(name);
    line["id"] = event_id_json(id);

    // A rebalance has its cause as text.
    if let (Some(cause), None) = (cause, line.get("cause")) {
        line["cause"] = event_id_json(cause);
    }
    Some(line)
}

/// The line of an event of the host itself. `event` is always `host`, and `fact` is the name.
/// `sentence` is for people.
pub fn host_event_json(
    id: CausalEventId,
    cause: Option<CausalEventId>,
    at: Instant,
    event: &HostHistoryEvent,
) -> Value {
    let (name, fields) = host_event_name_and_fields(event);
    let mut line = json!({
        "at_ms": at.as_millis(), "event": "host", "fact": name, "id": event_id_json(id),
        "sentence": describe_host_event(event),
    });

    if let Some(cause) = cause {
        line["cause"] = event_id_json(cause);
    }
    if let (Some(line), Value::Object(fields)) = (line.as_object_mut(), fields) {
        line.extend(fields);
    }
    line
}

/// A host event's name and fields; `subject` is the broker that it is about, as in the brokers' own
/// events.
fn host_event_name_and_fields(event: &HostHistoryEvent) -> (&'static str, Value) {
    let millis = |time: &Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    match event {
        HostHistoryEvent::BrokerStarting { broker } => {
            ("broker_starting", json!({"subject": broker}))
        }
        HostHistoryEvent::BrokerRunning { broker } => {
            ("broker_running", json!({"subject": broker}))
        }
        HostHistoryEvent::BrokerStopping { broker } => {
            ("broker_stopping", json!({"subject": broker}))
        }
        HostHistoryEvent::BrokerEnded { broker, reason } => {
            let (how, reason) = match reason {
                BrokerExitReason::Stopped => ("stopped", None),
                BrokerExitReason::Killed => ("killed", None),
                BrokerExitReason::PowerLost => ("power_lost", None),
                BrokerExitReason::Crashed { message } => ("crashed", Some(message)),
            };
            ("broker_ended", json!({"subject": broker, "how": how, "reason": reason}))
        }
        HostHistoryEvent::Suspended { broker } => ("broker_suspended", json!({"subject": broker})),
        HostHistoryEvent::Resumed { broker } => ("broker_resumed", json!({"subject": broker})),
        HostHistoryEvent::Wiped { broker } => ("broker_wiped", json!({"subject": broker})),
        HostHistoryEvent::DiskFull { broker, shortage } => (
            "disk_full",
            json!({"subject": broker, "free_bytes": shortage.free_bytes, "needed_bytes": shortage.needed_bytes}),
        ),
        HostHistoryEvent::DiskHasSpace { broker } => ("disk_has_space", json!({"subject": broker})),
        HostHistoryEvent::FaultBegan { category, text, brokers, .. } => (
            "fault_began",
            json!({"sort": fault_name(*category), "text": text, "brokers": brokers}),
        ),
        HostHistoryEvent::FaultEnded { text, broker } => {
            ("fault_ended", json!({"subject": broker, "text": text}))
        }
        HostHistoryEvent::MachineStalled { by } => {
            ("machine_stalled", json!({"by_ms": millis(by)}))
        }
        HostHistoryEvent::BrokerBusy { broker, duration, count } => {
            ("broker_busy", json!({"subject": broker, "by_ms": millis(duration), "count": count}))
        }
        HostHistoryEvent::Paused { is_paused } => {
            (if *is_paused { "paused" } else { "went_on" }, json!({}))
        }
        HostHistoryEvent::Speed { permille } => {
            ("speed", json!({"speed": f64::from(*permille) / 1_000.0}))
        }
        HostHistoryEvent::ClientRefused { peer, reason } => {
            ("client_refused", json!({"peer": peer.to_string(), "reason": reason}))
        }
        HostHistoryEvent::Warning { text } => ("warning", json!({"text": text})),
        HostHistoryEvent::Note { text } => ("note", json!({"text": text})),
    }
}

/// The field `sentence`. Its wording may change.
fn describe_host_event(event: &HostHistoryEvent) -> String {
    let text = match event {
        HostHistoryEvent::BrokerStarting { broker } => format!("broker {broker} is starting"),
        HostHistoryEvent::BrokerRunning { broker } => format!("broker {broker} is running"),
        HostHistoryEvent::BrokerStopping { broker } => format!("broker {broker} is shutting down"),
        HostHistoryEvent::BrokerEnded { broker, reason } => match reason {
            BrokerExitReason::Stopped => format!("broker {broker} has stopped"),
            BrokerExitReason::Killed => format!("broker {broker} was killed"),
            BrokerExitReason::PowerLost => format!("broker {broker} has lost its power"),
            BrokerExitReason::Crashed { message } => format!("broker {broker} crashed: {message}"),
        },
        HostHistoryEvent::Suspended { broker } => format!("broker {broker} is suspended"),
        HostHistoryEvent::Resumed { broker } => format!("broker {broker} has resumed"),

        HostHistoryEvent::Wiped { broker } => format!("broker {broker} has a new, empty disk"),
        HostHistoryEvent::DiskFull { .. }
        | HostHistoryEvent::DiskHasSpace { .. }
        | HostHistoryEvent::Warning { .. } => format_host_notice(event).unwrap_or_default(),
        HostHistoryEvent::FaultBegan { text, .. } => format!("a fault has begun: {text}"),
        HostHistoryEvent::FaultEnded { text, .. } => format!("a fault has ended: {text}"),

        HostHistoryEvent::MachineStalled { by } => {
            let by_ms = u64::try_from(by.as_millis()).unwrap_or(u64::MAX);
            format!("the machine has stalled for {}", format_duration(by_ms))
        }
        HostHistoryEvent::BrokerBusy { broker, duration, count } => {
            format!("broker {broker} {}", describe_busy_periods(*duration, *count))
        }
        HostHistoryEvent::Paused { is_paused: true } => "the cluster is paused".to_owned(),
        HostHistoryEvent::Paused { is_paused: false } => "the cluster runs again".to_owned(),
        HostHistoryEvent::Speed { permille } => {
            format!("time runs at {} times its real speed", f64::from(*permille) / 1_000.0)
        }
        HostHistoryEvent::ClientRefused { peer, reason } => {
            format!("the client at {peer} was disconnected: {reason}")
        }
        HostHistoryEvent::Note { text } => format!("note: {text}"),
    };

    format!("{}.", capitalize(text.trim_end_matches('.')))
}

/// What follows the name of a broker that was busy.
pub(crate) fn describe_busy_periods(duration: Duration, count: u32) -> String {
    let time = format_duration_compact(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX));
    match count {
        1 => format!("was busy for {time}"),
        _ => format!("was busy {count} times, {time} in all"),
    }
}

fn fault_name(category: FaultCategory) -> &'static str {
    match category {
        FaultCategory::LinkCut => "link_cut",
        FaultCategory::LinkSlow => "link_slow",
        FaultCategory::LinkLossy => "link_lossy",
        FaultCategory::DiskSlow => "disk_slow",
        FaultCategory::DiskFault => "disk_fault",
        FaultCategory::Clock => "clock",
        FaultCategory::Access => "access",
        FaultCategory::Consumer => "consumer",
    }
}

/// The host's own events have no broker.
fn broker_id_json(id: CausalEventId) -> Value {
    if id.is_of_host() { Value::Null } else { json!(id.broker) }
}

/// `2:17`, the seventeenth event of broker 2; the host's begin with 0.
fn event_id_json(id: CausalEventId) -> Value {
    json!(format!("{}:{}", id.broker, id.seq))
}

/// The sentence for an event of the host that an operator has to see, if it is one.
pub fn format_host_notice(event: &HostHistoryEvent) -> Option<String> {
    Some(match event {
        HostHistoryEvent::Warning { text } => format!("warning: {text}"),
        HostHistoryEvent::BrokerEnded { broker, reason: BrokerExitReason::Crashed { message } } => {
            format!(
                "broker {broker} crashed: {message}. `kafkarium ctl start {broker}` starts it \
                 again"
            )
        }
        HostHistoryEvent::DiskFull { broker, shortage } => format!(
            "the disk is full: broker {broker} refuses records until {} are free (now {}). Delete \
             a topic or other files",
            format_bytes(shortage.needed_bytes),
            format_bytes(shortage.free_bytes)
        ),
        HostHistoryEvent::DiskHasSpace { broker } => {
            format!("the disk has space: broker {broker} accepts records again")
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_engine::observe::{GroupCoordinatorEvent, PartitionElectionReason};
    use kafkarium_protocol::ids::{BrokerId, PartitionId};
    use uuid::Uuid;

    const HEAD: (CausalEventId, Option<CausalEventId>, Instant) = (
        CausalEventId { broker: BrokerId(1), seq: 17 },
        Some(CausalEventId { broker: CausalEventId::HOST, seq: 3 }),
        Instant::from_millis(412),
    );

    fn line_of<'n>(
        kind: &EventKind,
        topic_name: &dyn Fn(TopicId) -> Option<&'n str>,
    ) -> Option<Value> {
        let (id, cause, at) = HEAD;
        broker_event_json(id, cause, at, kind, topic_name)
    }

    #[test]
    fn an_event_is_a_json_line_with_topic_names() {
        let orders = TopicId(Uuid::from_u128(7));
        let names = |topic| (topic == orders).then_some("orders");
        let kind = EventKind::LeaderElected {
            partition: PartitionId::new(orders, 0),
            leader: Some(BrokerId(3)),
            leader_epoch: 4,
            reason: PartitionElectionReason::InSync,
        };
        let expected = json!({
            "at_ms": 412, "broker": 1, "event": "leader_elected", "id": "1:17", "cause": "0:3",
            "partition": "orders-0", "leader": 3, "leader_epoch": 4, "reason": "in_sync",
        });
        assert_eq!(line_of(&kind, &names), Some(expected));
        let deleted = EventKind::NotEnoughReplicas {
            partition: PartitionId::new(TopicId(Uuid::from_u128(8)), 1),
        };
        let line = line_of(&deleted, &names).expect("a fact");
        assert_eq!(line["partition"], json!(format!("{}-1", Uuid::from_u128(8).simple())));
    }

    #[test]
    fn a_topic_has_its_name_before_any_broker_knows_it() {
        let orders = TopicId(Uuid::from_u128(7));
        let partition = PartitionId::new(orders, 0);
        let leader = Some(BrokerId(3));
        let reason = PartitionElectionReason::Created;
        let kinds = [
            EventKind::TopicCreated { topic: "orders".to_owned(), id: orders, partitions: 1 },
            EventKind::LeaderElected { partition, leader, leader_epoch: 0, reason },
        ];
        let event = |(number, kind): (u64, EventKind)| {
            let (id, cause, at) = HEAD;
            ClusterEvent { number, id, cause, at, kind: BrokerOrHostEvent::Broker(kind) }
        };
        let events: Vec<ClusterEvent> = (1..).zip(kinds).map(event).collect();
        let mut lines = JsonEventEncoder::default();
        let mut partitions = Vec::new();
        // Read one by one, as they happen, and no broker has applied anything.
        for event in events {
            lines.encode_each_with(BTreeMap::new, &[event], |_, line| {
                partitions.push(line.expect("a fact")["partition"].clone());
                true
            });
        }
        assert_eq!(partitions, [Value::Null, json!("orders-0")]);
    }

    #[test]
    fn a_rebalance_has_its_cause_as_text() {
        let group = "billing".to_owned();
        let cause = "a member joined".to_owned();
        let kind =
            EventKind::Group(GroupCoordinatorEvent::Rebalancing { group, generation: 2, cause });
        assert_eq!(line_of(&kind, &|_| None).expect("a fact")["cause"], json!("a member joined"));
    }

    #[test]
    fn progress_is_not_written() {
        assert_eq!(
            line_of(&EventKind::MetadataCommitted { offset: 3, epochs: Vec::new() }, &|_| None),
            None
        );
    }

    #[test]
    fn a_host_event_has_fields_and_a_sentence() {
        let id = CausalEventId { broker: CausalEventId::HOST, seq: 3 };
        let at = Instant::from_millis(7);
        let line = host_event_json(
            id,
            None,
            at,
            &HostHistoryEvent::BrokerStarting { broker: BrokerId(1) },
        );
        let expected = json!({
            "at_ms": 7, "event": "host", "fact": "broker_starting", "id": "0:3", "subject": 1,
            "sentence": "Broker 1 is starting.",
        });
        assert_eq!(line, expected);
        let reason = BrokerExitReason::Crashed { message: "no space".to_owned() };
        let line = host_event_json(
            id,
            Some(id),
            at,
            &HostHistoryEvent::BrokerEnded { broker: BrokerId(2), reason },
        );
        assert_eq!(
            (&line["how"], &line["reason"], &line["cause"]),
            (&json!("crashed"), &json!("no space"), &json!("0:3"))
        );
    }

    #[test]
    fn a_name_is_kept_as_long_as_the_history_has_events_of_its_topic() {
        let topic = |number: u64| TopicId(Uuid::from_u128(u128::from(number) + 100));
        let event = |number: u64, kind: EventKind| {
            let (id, cause, at) = HEAD;
            [ClusterEvent { number, id, cause, at, kind: BrokerOrHostEvent::Broker(kind) }]
        };
        let mut encoder = JsonEventEncoder::default();
        let last = 3 * EVENTS_MAX as u64;
        for number in 1..=last {
            let created = EventKind::TopicCreated {
                topic: format!("t{number}"),
                id: topic(number),
                partitions: 1,
            };
            let existing = || [(topic(0), "t0".to_owned())].into();
            encoder.encode_each_with(existing, &event(number, created), |_, _| true);
            assert!(encoder.names.len() + encoder.previous_names.len() <= 2 * (EVENTS_MAX + 1));
        }
        let oldest = last + 1 - EVENTS_MAX as u64;
        for number in [0, oldest, last] {
            let refused =
                EventKind::NotEnoughReplicas { partition: PartitionId::new(topic(number), 0) };
            encoder.encode_each_with(BTreeMap::new, &event(last, refused), |_, line| {
                assert_eq!(line.expect("a fact")["partition"], json!(format!("t{number}-0")));
                true
            });
        }
    }
}
