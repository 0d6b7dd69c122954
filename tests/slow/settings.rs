//! The table of settings against the brokers: extreme times stop no broker, a change at run time
//! takes effect, and a setting that is listed with an effect is read somewhere.

use crate::support::child_process::join_in_time;
use crate::support::on_all_cores;
use kafkarium_base::config::{ClusterConfig, Timing};
use kafkarium_base::config_def::{
    ConfigDef, ConfigScope, ConfigType, ConfigUpdateMode, ConfigValidator,
};
use kafkarium_base::config_table::{BROKER_CONFIGS, GROUP_CONFIGS, TOPIC_CONFIGS};
use kafkarium_base::static_config::{has_no_effect, set_static_config};
use kafkarium_command::racks::Racks;
use kafkarium_command::{Reply, parse_line};
use kafkarium_engine::controller::timeouts::align_timeouts;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_sim::faults::SimFault;
use kafkarium_sim::run::timeline::SimTimeline;
use kafkarium_sim::run::{ASSERTION_RULE, SimRun};
use kafkarium_sim::world::ScheduledSimEvent;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;
use std::thread;

/// The most events in a virtual millisecond, on average. That is enough for three brokers that
/// exchange heartbeats or fetches every millisecond.
const STEPS_PER_MS_MAX: u64 = 40;
/// The most steps of a broker that may leave the same timer due: other inputs can arrive at the
/// same instant, before it fires.
const STEPS_WITH_DUE_TIMER_MAX: u32 = 5;

/// What clients do, so that the timers of logs, transactions and each type of group are set.
const CLIENTS: [&str; 5] = [
    "produce orders --key apple --rate 5/s --name shop",
    "consume orders --group classic --name ann",
    "consume orders --group modern --name ben --protocol consumer",
    "consume orders --group queue --name cleo --protocol share",
    "produce orders --key pear --value half --open-transaction transfer",
];

/// Changes a setting of the start, as the header of a lesson does.
fn set_at_start(config: &mut ClusterConfig, name: &str, value: &str) {
    set_static_config(config, name, value).expect("the table allows the value");
    // Lessons may have timeouts that contradict each other.
    let _ = align_timeouts(config, |other| other == name);
}

/// A new simulated cluster with small internal topics.
fn start_cluster(brokers: i32, setting: Option<(&str, &str)>) -> SimRun {
    let configure = |config: &mut ClusterConfig| {
        config.offsets_topic_num_partitions = 1;
        config.transaction_topic_num_partitions = 1;
        config.share.topic_num_partitions = 1;
        if let Some((name, value)) = setting {
            set_at_start(config, name, value);
        }
    };
    SimRun::interactive_with_config(1, brokers, Timing::Lab, &Racks::default(), configure)
}

/// Three brokers with the default settings, and [`CLIENTS`] at work.
fn busy_cluster() -> SimTimeline {
    let mut timeline = SimTimeline::with_observer(start_cluster(3, None));
    run_for(&mut timeline, 1_000);
    let topic = "topic create orders --set cleanup.policy=[compact,delete] --set segment.bytes=200";
    for line in [topic].into_iter().chain(CLIENTS) {
        execute(&mut timeline, line);
    }

    run_for(&mut timeline, 1_500);
    for group in ["classic", "modern", "queue"] {
        execute(&mut timeline, &format!("expect members {group} = 1"));
    }
    timeline
}

fn try_execute(timeline: &mut SimTimeline, line: &str) -> Reply {
    timeline.execute(parse_line(line).expect(line))
}

/// Runs a command that has to succeed, and returns its text.
fn execute(timeline: &mut SimTimeline, line: &str) -> String {
    match try_execute(timeline, line) {
        Reply::Done { text, .. } => text,
        other => panic!("{line}: {other:?}"),
    }
}

/// Lets virtual time pass, and checks that no broker panics or spins.
fn run_for(timeline: &mut SimTimeline, duration_ms: u64) {
    let end = timeline.now().plus_millis(duration_ms);
    let steps_max = timeline.step_count() + STEPS_PER_MS_MAX * duration_ms.max(1_000);
    let mut due_timers = BTreeMap::new();
    timeline.run_until(end, |world, outcome| {
        let Some(id) = outcome.stepped else { return false };
        let wake = world.nodes[&id].broker.as_ref().and_then(|broker| broker.next_wake());
        if let Some(wake) = wake.filter(|wake| wake.at <= world.now) {
            let count = due_timers.entry((id, wake)).or_insert(0);
            *count += 1;
            assert!(*count <= STEPS_WITH_DUE_TIMER_MAX, "broker {id} spins on {wake:?}");
        }
        false
    });

    assert!(timeline.step_count() <= steps_max, "the brokers keep each other busy");

    // Time cannot pass beyond a failed assertion.
    let violation = timeline.first_violation().map(|first| &first.violation);
    assert!(violation.is_none_or(|violation| violation.rule != ASSERTION_RULE), "{violation:?}");
    timeline.run_to_time(end);
}

fn is_duration(def: &ConfigDef) -> bool {
    [".ms", ".seconds", ".minutes", ".hours"].iter().any(|unit| def.name.ends_with(unit))
}

/// The least and the greatest value that the table allows.
fn extreme_values(def: &ConfigDef) -> [i64; 2] {
    let (least, greatest) = match def.kind {
        ConfigType::Int => (i32::MIN.into(), i32::MAX.into()),
        ConfigType::Long => (i64::MIN, i64::MAX),
        other => panic!("{} is of the type {other:?}", def.name),
    };
    match def.validator {
        ConfigValidator::AtLeast(least) => [least, greatest],
        ConfigValidator::Between(least, greatest) => [least, greatest],
        _ => [least, greatest],
    }
}

/// Kills brokers, and starts them after a pause. Unlike the commands, this does not wait until they
/// serve, which they need not do with an extreme setting.
fn restart(timeline: &mut SimTimeline, brokers: &[BrokerId], pause_ms: u64) {
    let world = &mut timeline.run_mut().world;
    // Otherwise the simulator refuses some faults.
    world.may_lose_records = true;
    let killed_at = world.now.plus_millis(1);
    for id in brokers {
        let started_at = killed_at.plus_millis(pause_ms);
        world.schedule(killed_at, ScheduledSimEvent::Fault(Arc::new(SimFault::Kill(*id))));
        world.schedule(started_at, ScheduledSimEvent::Fault(Arc::new(SimFault::Start(*id))));
    }

    for (duration_ms, is_running) in [(pause_ms, false), (2, true)] {
        run_for(timeline, duration_ms);
        let nodes = &timeline.world().nodes;
        assert!(brokers.iter().all(|id| nodes[id].broker.is_some() == is_running));
    }
}

/// Gives a setting to a new cluster, and to a busy one, which then loses a broker for a while.
fn run_with_setting(mut timeline: SimTimeline, def: &ConfigDef, value: &str) {
    let entities: &[&str] = match def.scope {
        ConfigScope::Topic => &["topic orders"],
        ConfigScope::Group => &["group modern", "group queue"],
        _ if def.update == ConfigUpdateMode::ReadOnly => &[],
        _ => &["brokers"],
    };
    for entity in entities {
        // The brokers' bounds refuse some values of groups.
        try_execute(&mut timeline, &format!("config alter {entity} --set {}={value}", def.name));
    }

    if def.scope == ConfigScope::Broker {
        run_for(&mut SimTimeline::new(start_cluster(3, Some((def.name, value)))), 500);

        for node in timeline.run_mut().world.nodes.values_mut() {
            set_at_start(&mut node.config.cluster, def.name, value);
        }
        restart(&mut timeline, &[1, 2, 3].map(BrokerId), 2);
    }
    run_for(&mut timeline, 1_800);

    // Broker 1 is a leader or a follower of each partition, and a voter.
    restart(&mut timeline, &[BrokerId(1)], 700);
    // The observer calculates with the timeouts too.
    timeline.diagnosis_report();
    run_for(&mut timeline, 300);
}

#[test]
fn no_interval_or_timeout_causes_a_panic_hang_or_spin_at_the_ends_of_its_range() {
    let defs = BROKER_CONFIGS.iter().chain(TOPIC_CONFIGS).chain(GROUP_CONFIGS);
    let cases: Vec<(&ConfigDef, i64)> = defs
        .filter(|def| is_duration(def) && !has_no_effect(def))
        .flat_map(|def| extreme_values(def).map(|value| (def, value)))
        .collect();
    assert!(cases.len() > 100, "only {} cases", cases.len());

    let busy = Mutex::new(busy_cluster());
    let failed = Mutex::new(Vec::new());
    on_all_cores(&cases, |&(def, value)| {
        let timeline = busy.lock().clone();
        let run = AssertUnwindSafe(move || run_with_setting(timeline, def, &value.to_string()));
        // A broker that hangs never returns from its step. A panic names the thread.
        let name = format!("{}={value}", def.name);
        let thread = thread::Builder::new().name(name.clone()).spawn(|| catch_unwind(run).is_ok());
        if !join_in_time(thread.expect("a thread")) {
            failed.lock().push(name);
        }
    });
    assert_eq!(failed.into_inner(), Vec::<String>::new());
}

#[test]
fn a_new_backoff_of_the_cleaner_applies_to_its_current_pause() {
    let never = i64::MAX.to_string();
    for entity in ["brokers", "broker 1"] {
        let mut timeline =
            SimTimeline::new(start_cluster(1, Some(("log.cleaner.backoff.ms", &never))));
        run_for(&mut timeline, 1_000);
        let topic = "topic create prices --set cleanup.policy=compact --set segment.bytes=14 --set \
                     min.cleanable.dirty.ratio=0";
        execute(&mut timeline, topic);

        let keeps_old_value = |timeline: &mut SimTimeline, change: &str| {
            execute(timeline, &format!("config alter {entity} {change}"));
            for value in ["old", "new", "newest"] {
                execute(timeline, &format!("produce prices --key apple --value {value}"));
            }
            run_for(timeline, 3_000);
            execute(timeline, "consume prices").contains("old")
        };
        assert!(keeps_old_value(&mut timeline, "--set log.cleaner.backoff.ms=600000"));
        assert!(!keeps_old_value(&mut timeline, "--set log.cleaner.backoff.ms=100"));
        assert!(keeps_old_value(&mut timeline, "--delete log.cleaner.backoff.ms"));
    }
}

#[test]
fn producers_expire_by_a_time_that_was_set_at_run_time() {
    /// Brokers look for expired producers every ten minutes.
    const CHECK_INTERVAL_MS: u64 = 600_000;

    let mut timeline = SimTimeline::new(start_cluster(1, None));
    run_for(&mut timeline, 1_000);
    execute(&mut timeline, "topic create orders");
    execute(&mut timeline, "produce orders --value lamp");
    let has_producers = |timeline: &SimTimeline| {
        let broker = timeline.world().nodes[&BrokerId(1)].broker.as_ref().expect("it runs");
        let id = PartitionId::new(broker.metadata_image().topic_ids["orders"], 0);
        broker.replica_manager().partition_log(id).expect("a log").has_producers()
    };

    assert!(has_producers(&timeline));
    execute(&mut timeline, "config alter brokers --set producer.id.expiration.ms=1000");
    run_for(&mut timeline, CHECK_INTERVAL_MS);
    assert!(!has_producers(&timeline));
}

/// The source of a folder, without files and modules of tests.
fn read_source(folder: &Path) -> String {
    let mut source = String::new();
    for entry in std::fs::read_dir(folder).expect("a folder") {
        let entry = entry.expect("an entry");
        if entry.file_name().to_string_lossy().starts_with("test") {
            continue;
        }
        if entry.path().is_dir() {
            source += &read_source(&entry.path());
        } else {
            let text = std::fs::read_to_string(entry.path()).unwrap_or_default();
            source += text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        }
    }
    source
}

#[test]
fn a_setting_that_is_listed_with_an_effect_is_read_by_the_brokers_or_their_host() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let folders = ["engine", "cluster/live", "cluster/config/security"];
    let source = folders.map(|folder| read_source(&root.join(folder))).concat();
    let is_named = |def: &ConfigDef| source.contains(&format!("\"{}\"", def.name));

    let is_default_of_another = |def: &ConfigDef| {
        let mut synonyms = TOPIC_CONFIGS.iter().flat_map(|topic| topic.synonyms);
        synonyms.any(|synonym| synonym.name == def.name)
    };
    // The others have a typed field, or are assigned by the cluster.
    let is_kept_as_text = |def: &ConfigDef| {
        let mut config = ClusterConfig::default();
        let _ = set_static_config(&mut config, def.name, def.default.unwrap_or("1"));
        !config.properties.is_empty()
    };
    let has_one_value = |def: &ConfigDef| matches!(def.validator, ConfigValidator::OneOf([_]));

    let of_brokers =
        BROKER_CONFIGS.iter().filter(|def| is_kept_as_text(def) && !is_default_of_another(def));
    let unread: Vec<&str> = of_brokers
        .chain(TOPIC_CONFIGS)
        .chain(GROUP_CONFIGS)
        .filter(|def| !has_no_effect(def) && !has_one_value(def) && !is_named(def))
        .map(|def| def.name)
        .collect();
    assert!(unread.is_empty(), "nothing reads {unread:?}");
}
