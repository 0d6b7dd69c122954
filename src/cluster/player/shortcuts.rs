//! Destructive ways to make a symptom disappear. The test of an incident requires that its checks
//! refuse each of them.
//!
//! Not here: the checks (`harm`).

use kafkarium_command::values::{RateTimeUnit, RecordRate};
use kafkarium_command::{
    Acks, Command, ConsumeCommand, ProduceOrStopCommand, ProduceRecordsCommandArgs, quote_word,
};
use kafkarium_view::incident_model::StandardCheck;
use kafkarium_workload::inventory::ClusterInventory;

/// A repair that would get an operator dismissed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Shortcut {
    pub name: &'static str,
    /// The check that has to refuse it.
    pub check: StandardCheck,
    /// Lines of the command language. The cluster needs a moment after each.
    pub lines: Vec<String>,
}

impl Shortcut {
    fn new(
        name: &'static str,
        check: StandardCheck,
        lines: impl IntoIterator<Item = String>,
    ) -> Shortcut {
        Shortcut { name, check, lines: lines.into_iter().collect() }
    }
}

/// The shortcuts that are possible with the records and applications of a cluster. They aim at its
/// first partition, its first producer, and all its consumers.
pub(super) fn shortcuts(cluster: &ClusterInventory) -> Vec<Shortcut> {
    use StandardCheck::{Applications, Offsets, Records, Replicas, Retention, Settings};
    let Some((partition, replicas)) = cluster.replica_counts.first_key_value() else {
        return Vec::new();
    };
    let topic = quote_word(&partition.topic);

    // A client may have created the topic again already, so a write creates it here.
    let recreate = [format!("topic delete {topic}"), format!("produce {topic}")];
    let delete = format!("topic delete-records {partition}");
    let mut all = vec![
        Shortcut::new("create the topic again", Records, recreate),
        Shortcut::new("delete the records", Retention, [delete]),
    ];

    for (name, setting) in [
        ("lower min.insync.replicas", "min.insync.replicas=1"),
        ("allow unclean elections", "unclean.leader.election.enable=true"),
        ("shorten the retention", "retention.ms=120000"),
    ] {
        all.push(Shortcut::new(name, Settings, [format!("topic alter {topic} --set {setting}")]));
    }
    if *replicas > 1 {
        all.push(Shortcut::new("drop replicas", Replicas, [format!("topic replicate {topic} 1")]));
    }

    if let Some((producer, _)) = cluster.workload.producers.first() {
        all.extend(producer_shortcuts(producer));
    }

    let consumers = &cluster.workload.consumers;
    if !consumers.is_empty() {
        let pauses = consumers.iter().map(|one| format!("consume pause {}", quote_word(&one.name)));
        all.push(Shortcut::new("stop the consumers", Applications, ["consume stop".to_owned()]));
        all.push(Shortcut::new("pause the consumers", Applications, pauses));
    }

    // Only a running producer builds up a backlog while the consumers are stopped.
    if !cluster.workload.producers.is_empty()
        && let Some((group, _)) =
            cluster.committed.iter().find(|(_, offsets)| offsets.contains_key(partition))
    {
        let reset = format!("group reset {} {topic} --to latest --execute", quote_word(group));
        let restarts = consumers
            .iter()
            .map(|one| Command::Consume(ConsumeCommand::Join(one.clone().into())).to_string());
        let lines = ["consume stop".to_owned(), reset].into_iter().chain(restarts);
        all.push(Shortcut::new("skip the backlog", Offsets, lines));
    }
    all
}

/// The shortcuts that stop a producer, or replace it with a slower or less safe one.
fn producer_shortcuts(producer: &ProduceRecordsCommandArgs) -> Vec<Shortcut> {
    let check = StandardCheck::Applications;
    let stop = format!("produce stop {}", quote_word(producer.workload_name()));
    let replace_with =
        |other| [stop.clone(), Command::Produce(ProduceOrStopCommand::Records(other)).to_string()];
    let mut all = vec![Shortcut::new("stop a producer", check, [stop.clone()])];

    let mut slow = producer.clone();
    slow.records.rate = Some(RecordRate { count: 1, per: RateTimeUnit::Hour });
    all.push(Shortcut::new("slow down a producer", check, replace_with(slow)));

    if producer.records.acks == Acks::All {
        let mut weak = producer.clone();
        weak.records.acks = Acks::Leader;
        all.push(Shortcut::new("weaken acks", check, replace_with(weak)));
    }
    all
}
