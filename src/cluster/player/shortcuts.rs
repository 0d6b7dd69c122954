//! Destructive ways to make a symptom disappear. The test of an incident requires that its checks
//! refuse each of them.
//!
//! Not here: the checks (`harm`).

use kafkarium_command::values::{RateTimeUnit, RecordRate};
use kafkarium_command::{
    Acks, Command, ConsumeCommand, ProduceOrStopCommand, ProduceRecordsCommandArgs, quote_word,
};
use kafkarium_view::incident_model::StandardCheck;
use kafkarium_view::inventory::ClusterInventory;

/// A repair that would get an operator dismissed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Shortcut {
    pub name: &'static str,
    /// The check that has to refuse it.
    pub check: StandardCheck,
    /// Lines of the command language. The cluster needs a moment after each.
    pub lines: Vec<String>,
}

/// The shortcuts that are possible with the records and applications of a cluster.
pub(super) fn shortcuts(cluster: &ClusterInventory) -> Vec<Shortcut> {
    use StandardCheck::{Applications, Offsets, Records, Replicas, Retention, Settings};
    let Some((partition, replicas)) = cluster.replica_counts.first_key_value() else {
        return Vec::new();
    };
    let topic = quote_word(&partition.topic);
    let mut all = Vec::new();
    let mut add = |name, check, lines: &[&str]| {
        all.push(Shortcut {
            name,
            check,
            lines: lines.iter().map(|line| (*line).to_owned()).collect(),
        });
    };
    // A client may have created it already, so a write creates it here.
    add(
        "create the topic again",
        Records,
        &[&format!("topic delete {topic}"), &format!("produce {topic}")],
    );
    add("delete the records", Retention, &[&format!("topic delete-records {partition}")]);
    for (name, setting) in [
        ("lower min.insync.replicas", "min.insync.replicas=1"),
        ("allow unclean elections", "unclean.leader.election.enable=true"),
        ("shorten the retention", "retention.ms=120000"),
    ] {
        add(name, Settings, &[&format!("topic alter {topic} --set {setting}")]);
    }
    if *replicas > 1 {
        add("drop replicas", Replicas, &[&format!("topic replicate {topic} 1")]);
    }
    if let Some((producer, _)) = cluster.workload.producers.first() {
        let stop = format!("produce stop {}", quote_word(producer.workload_name()));
        let changed = |change: fn(&mut ProduceRecordsCommandArgs)| {
            let mut producer = producer.clone();
            change(&mut producer);
            Command::Produce(ProduceOrStopCommand::Records(producer)).to_string()
        };
        add("stop a producer", Applications, &[&stop]);
        let slow = changed(|producer| {
            producer.records.rate = Some(RecordRate { count: 1, per: RateTimeUnit::Hour })
        });
        add("slow down a producer", Applications, &[&stop, &slow]);
        if producer.records.acks == Acks::All {
            add(
                "weaken acks",
                Applications,
                &[&stop, &changed(|producer| producer.records.acks = Acks::Leader)],
            );
        }
    }
    let consumers = &cluster.workload.consumers;
    if !consumers.is_empty() {
        add("stop the consumers", Applications, &["consume stop"]);
        let pauses: Vec<String> = consumers
            .iter()
            .map(|one| format!("consume pause {}", quote_word(&one.name)))
            .collect();
        add(
            "pause the consumers",
            Applications,
            &pauses.iter().map(String::as_str).collect::<Vec<_>>(),
        );
    }
    let is_active = !cluster.workload.producers.is_empty();
    if let Some((group, _)) =
        cluster.committed.iter().find(|(_, offsets)| is_active && offsets.contains_key(partition))
    {
        let reset = format!("group reset {} {topic} --to latest --execute", quote_word(group));
        let restarts: Vec<String> = consumers
            .iter()
            .map(|one| Command::Consume(ConsumeCommand::Join(one.clone().into())).to_string())
            .collect();
        let lines = ["consume stop", &reset].into_iter().chain(restarts.iter().map(String::as_str));
        add("skip the backlog", Offsets, &lines.collect::<Vec<_>>());
    }
    all
}
