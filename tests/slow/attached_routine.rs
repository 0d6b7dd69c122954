//! An operator's routine work under steady clients, on a cluster that knows what has happened. An
//! attached console and a loop of `status` report no election, rebalance, loss or finding that the
//! host has not seen. They may miss what lies between two polls, but no loss of records that they
//! have seen.
//!
//! `--nocapture` prints the findings of each step.
//!
//! A busy machine causes real faults. The host sees those too, so they do not fail the test.

use crate::support::attached::{attach_to, execute_ok, run_line};
use crate::support::live::execute;
use crate::support::{TIMEOUT, eventually, start_live_cluster};
use kafkarium_attached::{AttachedBackend, AttachedCluster, ChangePermission, ClusterHealth};
use kafkarium_command::parse_line;
use kafkarium_config::options::ClusterOptions;
use kafkarium_live::{LiveBackend, LiveCluster};
use kafkarium_view::assessment::{Finding, assess};
use kafkarium_view::cluster_api::ClusterApi;
use kafkarium_view::{ConsoleBackend, DiagnosisCause, ViewRequest};
use parking_lot::Mutex;
use rdkafka::ClientConfig;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// The groups that read `orders`, each with the options of its members. `{member}` is the name of
/// one.
const GROUPS: [(&str, &str); 6] = [
    ("eager", "--protocol classic"),
    ("cooperative", "--protocol cooperative"),
    ("consumer", "--protocol consumer"),
    ("share", "--protocol share"),
    ("static-eager", "--protocol classic --instance-id {member}"),
    ("static-consumer", "--protocol consumer --instance-id {member}"),
];

/// The topics and the steady clients, in the form of a step of [`WORK`].
const SETUP: &str = "
    topic create orders --assignment 1:2:3,2:3:1,3:1:2,1:3:2
    topic create archive --assignment 1:2 --set min.insync.replicas=1
    topic create events --assignment 1:2:3
    topic create scratch --partitions 2 --set retention.ms=3600000
    topic create payments --partitions 1
    topic create profiles --partitions 1 --set cleanup.policy=compact --set segment.ms=500
    produce archive --count 20 --size 100KB
    produce events --count 30 --size 100KB
    produce scratch --count 20
    produce orders --rate 2/s --key user-%n
    produce events --rate 5/s
    produce profiles --rate 5/s --key user
    consume scratch --group audit --max 20
    consume events --group search --name search
    consume orders --group {group} --name {group}-1 {options} | wait members {group} = 1
    wait state {group} = stable";

/// The delay of each request and each response of a client. It separates the responses that the
/// console has to combine.
const CLIENT_DELAY: &str = "40ms";

/// The work, with a command in each line, or several that `|` separates. A line with `{group}` runs
/// for all [`GROUPS`] at once. `see` is `wait` on the attached console, and `commit` and `abort`
/// write a transaction. A command after `try` may come too late on a busy machine.
const WORK: [(&str, &str); 17] = [
    (
        "raise a replication factor",
        "topic replicate archive 3 --throttle 1MB/s
        wait isr archive-0 = 1,2,4",
    ),
    ("lower it", "topic replicate archive 2"),
    (
        "move a leader with a throttle",
        "reassign start events-0 --to 4,2,3 --throttle 1MB/s
        wait leader events-0 = 4",
    ),
    ("begin a slow move", "reassign start events-0 --to 1,2,3 --throttle 1KB/s"),
    ("cancel it", "reassign cancel"),
    (
        "move without a throttle, and elect preferred leaders",
        "reassign start orders-0 --to 4,1,2
        wait isr orders-0 = 1,2,4
        elect preferred",
    ),
    (
        "add partitions, and reset offsets",
        "topic alter events --partitions 2
        group reset audit scratch --to earliest --execute",
    ),
    (
        "delete offsets and records",
        "group delete-offsets audit scratch
        topic empty scratch",
    ),
    (
        "delete a topic and create it again",
        "topic delete scratch
        topic create scratch --partitions 1",
    ),
    (
        "short and aborted transactions",
        "commit | abort | commit
        wait high-watermark payments-0 = 6
        group reset accounting payments --to 5 --execute",
    ),
    (
        "change settings, and let retention and compaction run",
        "config alter topic payments --set retention.ms=1
        config alter topic profiles --set min.cleanable.dirty.ratio=0.01
        wait log-start payments-0 = 6",
    ),
    (
        "add a member",
        "consume orders --group {group} --name {group}-2 {options} | wait members {group} = 2
        wait state {group} = stable",
    ),
    (
        "restart a member",
        "consume stop {group}-2 | consume orders --group {group} --name {group}-2 {options}
        wait members {group} = 2 | wait state {group} = stable",
    ),
    (
        "remove a member",
        "consume stop {group}-2
        try evict static-eager static-eager-2 | try evict static-consumer static-consumer-2
        wait members {group} = 1 | wait state {group} = stable",
    ),
    (
        "stop a broker, and start it",
        "stop 4 | see alive = 3
        start 4 | wait under-replicated = 0",
    ),
    ("a rolling restart", "restart 1 2 3 4 | see under-replicated = 0"),
    ("elect preferred leaders after it", "elect preferred | see leader orders-0 = 4"),
];

/// What a broker that is down or starts causes for a moment, which the host's views can miss.
const OUTAGE_FINDINGS: [&str; 8] = [
    "node_down",
    "not_serving",
    "catching_up",
    "under_replicated",
    "no_spare_voter",
    "no_coordinator",
    "not_observed",
    "stalled",
];

/// The findings that follow from how long records wait. On a machine that holds up replication, two
/// observers measure different times.
const DELAY_FINDINGS: [&str; 4] = ["stalled", "group_lag", "group_stuck", "open_transaction"];
/// The findings that follow from the timeouts of requests, which a stalled machine can cause.
const TIMEOUT_FINDINGS: [&str; 3] = ["no_response", "broker_silent", "not_observed"];

/// How often both consoles draw a view. An attached one has new data as often.
const VIEW_INTERVAL: Duration = Duration::from_millis(100);
/// The machine has stalled if two views take this long.
const STALL: Duration = Duration::from_secs(1);

/// How often each event has happened, by a text such as `leader_elected orders-0 3`.
type EventCounts = BTreeMap<String, usize>;

/// What the observers have seen during one step of [`WORK`].
#[derive(Default)]
struct StepRecord {
    /// The findings of the attached console and of `status` by [`finding_name`], each with a
    /// sentence.
    attached_findings: BTreeMap<String, String>,
    attached_events: EventCounts,
    host_findings: BTreeSet<String>,
    host_events: EventCounts,
    has_machine_stalled: bool,
}

/// The records of all steps, for the threads that observe.
struct Records {
    steps: Vec<Mutex<StepRecord>>,
    /// The index of the running step. The threads end when there is no such step.
    current: AtomicUsize,
}

impl Records {
    fn is_running(&self) -> bool {
        self.current.load(Ordering::SeqCst) < self.steps.len()
    }

    fn update(&self, change: impl FnOnce(&mut StepRecord)) {
        if let Some(step) = self.steps.get(self.current.load(Ordering::SeqCst)) {
            change(&mut step.lock());
        }
    }

    fn add_attached_findings(&self, source: &str, findings: &[Finding]) {
        let described =
            |one| (finding_name(one), format!("{source}: {}", one.sentences().join(" ")));
        self.update(|step| step.attached_findings.extend(findings.iter().map(described)));
    }
}

/// Ends the threads that observe, also if a step fails.
struct StopOnDrop<'a>(&'a Records);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.current.store(usize::MAX, Ordering::SeqCst);
    }
}

/// The kind of a finding, or its cause if that is a statement of its own.
fn finding_name(finding: &Finding) -> String {
    let cause = finding.any_diagnosis().map(|diagnosis| diagnosis.cause);
    match (finding.kind(), cause) {
        ("diagnosed", Some(cause))
        | ("group_lag", Some(cause @ DiagnosisCause::RecordsDeleted)) => cause.label().to_owned(),
        (kind, _) => kind.to_owned(),
    }
}

/// What the first screen of a console shows.
fn first_screen() -> ViewRequest {
    ViewRequest { row_count: 20, group_summaries: Some(10), ..ViewRequest::default() }
}

/// Draws the views of both consoles, as their terminals would.
fn watch_consoles(records: &Records, cluster: &LiveCluster, attached: &AttachedCluster) {
    let mut host = LiveBackend::open(cluster).expect("a thread");
    let mut console = AttachedBackend::new(attached);
    let request = first_screen();

    while records.is_running() {
        let started = Instant::now();
        let on_host = assess(&host.view(&request));
        records.add_attached_findings("console", &assess(&console.view(&request)));
        thread::sleep(VIEW_INTERVAL);

        records.update(|step| {
            step.host_findings.extend(on_host.iter().map(finding_name));
            step.has_machine_stalled |= started.elapsed() >= STALL;
        });
    }
}

/// Runs `status` again and again, each time without any knowledge. Returns how often it was
/// healthy.
fn repeat_status(records: &Records, servers: &str) -> usize {
    let mut healthy_count = 0;
    while records.is_running() {
        let status = attach_to(servers, ChangePermission::ReadOnly).status();
        records.add_attached_findings("status", &status.findings);
        healthy_count += usize::from(status.health() == ClusterHealth::Healthy);
    }
    healthy_count
}

/// A field of an event as text.
fn field(event: &Value, name: &str) -> String {
    event[name].as_str().map_or_else(|| event[name].to_string(), str::to_owned)
}

/// What an event of the host allows an attached console to report.
fn host_statements(event: &Value) -> Vec<String> {
    let partition = field(event, "partition");
    match field(event, "event").as_str() {
        "leader_elected" if event["reason"] == "created" => Vec::new(),
        "leader_elected" if event["leader"].is_null() => vec![format!("leader_lost {partition}")],
        "leader_elected" => vec![format!("leader_elected {partition} {}", event["leader"])],
        "isr_changed" if event["shrunk"] == true => vec![format!("isr_shrunk {partition}")],
        "group_rebalancing" => vec![format!("group_rebalances {}", field(event, "group"))],
        "quorum_role" if event["to"] == "leader" => {
            vec![format!("controller_elected {}", event["broker"]), "outage".to_owned()]
        }
        "broker_fenced" => vec![format!("fenced {}", event["subject"]), "outage".to_owned()],
        "host" if event["fact"] == "broker_ended" => {
            vec![format!("broker_died {}", event["subject"]), "outage".to_owned()]
        }
        "host" if event["fact"] == "machine_stalled" || event["fact"] == "broker_busy" => {
            vec!["machine_stalled".to_owned()]
        }
        name @ ("reassignment_done" | "log_cleaned") => vec![name.to_owned()],
        _ => Vec::new(),
    }
}

/// The elections, rebalances, losses and outages in the timeline of an attached console.
fn count_attached_events(attached: &AttachedCluster) -> EventCounts {
    let mut counts = EventCounts::new();
    for event in attached.recent_events().expect("it keeps events") {
        let kind = field(&event, "kind");
        let partition = format!("{}-{}", field(&event, "topic"), event["partition"]);
        let statement = match kind.as_str() {
            "leader_elected" => format!("{kind} {partition} {}", event["broker"]),
            "leader_lost" | "isr_shrunk" | "truncated" | "records_lost" => {
                format!("{kind} {partition}")
            }
            "group_rebalances" => format!("{kind} {}", field(&event, "consumer_group")),
            "controller_elected" | "fenced" | "broker_died" => {
                format!("{kind} {}", event["broker"])
            }
            _ => continue,
        };
        *counts.entry(statement).or_default() += 1;
    }
    counts
}

/// The cluster, its clients, and the console that is attached to it.
struct Operator {
    cluster: LiveCluster,
    attached: AttachedCluster,
    console: AttachedBackend,
    producer: BaseProducer,
    host_api: Arc<dyn ClusterApi>,
    last_host_event: u64,
}

/// Runs the lines of [`SETUP`] or of a step. `run` gets each command.
fn run_lines(lines: &str, run: impl Fn(&str) + Sync) {
    for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let groups = if line.contains("{group}") { &GROUPS[..] } else { &GROUPS[..1] };
        let member = line.split(' ').skip_while(|word| *word != "--name").nth(1);

        thread::scope(|scope| {
            for (group, options) in groups {
                let options = options.replace("{member}", member.unwrap_or_default());
                let line = line.replace("{options}", &options).replace("{group}", group);
                let run = &run;
                scope.spawn(move || line.split(" | ").for_each(run));
            }
        });
    }
}

/// Runs a command on the host. A `wait` gets the time that a busy machine needs.
fn run_on_host(cluster: &LiveCluster, command: &str) {
    let limit = if command.starts_with("wait") { " --within 90s" } else { "" };
    execute_ok(cluster, &format!("{command}{limit}"));
}

fn write_transaction(producer: &BaseProducer, is_committed: bool) {
    producer.begin_transaction().expect("none is open");
    let record = BaseRecord::to("payments").key("order").payload("paid");
    producer.send(record).map_err(|(error, _)| error).expect("queued");
    producer.flush(TIMEOUT).expect("written");

    let ended = if is_committed {
        producer.commit_transaction(TIMEOUT)
    } else {
        producer.abort_transaction(TIMEOUT)
    };
    ended.expect("the transaction ends");
}

impl Operator {
    fn start(cluster: &LiveCluster) -> Operator {
        run_lines(SETUP, |command| run_on_host(cluster, command));

        let servers = cluster.bootstrap_servers();
        let producer: BaseProducer = ClientConfig::new()
            .set("bootstrap.servers", &servers)
            .set("transactional.id", "payer")
            .create()
            .expect("a producer");
        producer.init_transactions(TIMEOUT).expect("a producer id");

        for broker in 1..=4 {
            run_on_host(cluster, &format!("link delay {broker} clients {CLIENT_DELAY}"));
        }

        let attached = attach_to(&servers, ChangePermission::ReadOnly);
        attached.poll_continuously();
        Operator {
            cluster: cluster.clone(),
            console: AttachedBackend::new(&attached),
            attached,
            producer,
            host_api: cluster.control_socket_api(),
            last_host_event: 0,
        }
    }

    fn run_step(&self, lines: &str) {
        let Operator { cluster, attached, producer, .. } = self;
        run_lines(lines, |command| match command.split_once(' ') {
            None => write_transaction(producer, command == "commit"),
            Some(("see", condition)) => {
                let wait = format!("wait {condition} --within 90s");
                run_line(&mut AttachedBackend::new(attached), &wait).expect(command);
            }
            Some(("try", attempt)) => _ = execute(cluster, attempt),
            Some(_) => run_on_host(cluster, command),
        });
    }

    /// The host's events since the last call.
    fn take_host_events(&mut self) -> Vec<String> {
        let page = self.host_api.events_after(self.last_host_event, Duration::ZERO);
        assert!(!page.has_gap, "the host has dropped events");
        self.last_host_event = page.last_id;
        page.events.iter().flat_map(|event| host_statements(&event.json)).collect()
    }

    /// Waits until the console has requested everything again, and so knows all earlier changes.
    fn refresh_console(&mut self) {
        self.attached.request_refresh();
        eventually("the console's responses", || {
            let view = self.console.view(&first_screen());
            view.host.attached.as_ref().filter(|status| !status.is_loading).map(|_| ())
        });
    }

    /// Does all the work, and notes the events of each step. An event of the host during a refresh
    /// belongs to two steps, because the console can see it in either.
    fn run_all_steps(&mut self, records: &Records) {
        self.take_host_events();
        self.refresh_console();
        let mut during_refresh = self.take_host_events();
        let mut reported = count_attached_events(&self.attached);

        for (index, (name, lines)) in WORK.iter().enumerate() {
            let started = Instant::now();
            records.current.store(index, Ordering::SeqCst);
            self.run_step(lines);

            let mut on_host = std::mem::take(&mut during_refresh);
            on_host.extend(self.take_host_events());
            self.refresh_console();
            let before = std::mem::replace(&mut reported, count_attached_events(&self.attached));
            during_refresh = self.take_host_events();

            records.update(|step| {
                for statement in on_host.iter().chain(&during_refresh) {
                    *step.host_events.entry(statement.clone()).or_default() += 1;
                }
                for (statement, count) in &reported {
                    let new = count.saturating_sub(before.get(statement).copied().unwrap_or(0));
                    step.attached_events.insert(statement.clone(), new);
                }
            });
            println!("{name}: {:.1?}", started.elapsed());
        }
    }
}

/// The statements of a step that the host does not confirm. A finding lasts for a while, so the
/// host may have seen it in any of the `neighbours`, which include the step.
fn false_statements(step: &StepRecord, neighbours: &[StepRecord]) -> Vec<String> {
    let has_event = |name: &str| neighbours.iter().any(|one| one.host_events.contains_key(name));
    let has_machine_stalled =
        has_event("machine_stalled") || neighbours.iter().any(|one| one.has_machine_stalled);
    let has_finding = |name: &str| neighbours.iter().any(|one| one.host_findings.contains(name));
    let is_confirmed = |name: &str| {
        has_finding(name)
            || (name == "reassigning" && has_event("reassignment_done"))
            || (OUTAGE_FINDINGS.contains(&name) && has_event("outage"))
            || (DELAY_FINDINGS.contains(&name) && (has_machine_stalled || has_finding("stalled")))
            || (TIMEOUT_FINDINGS.contains(&name) && has_machine_stalled)
    };

    let mut wrong = Vec::new();
    for (name, sentence) in &step.attached_findings {
        if !is_confirmed(name) {
            wrong.push(format!("{name} in {sentence}"));
        }
    }
    for (statement, count) in &step.attached_events {
        let on_host = step.host_events.get(statement).copied().unwrap_or(0);
        if *count > on_host {
            wrong.push(format!("{statement}: {count} times, and {on_host} times on the host"));
        }
    }
    wrong
}

#[test]
fn routine_work_raises_no_alarm_that_the_host_has_not_seen() {
    let folder = tempfile::tempdir().expect("a folder");
    let settings = [
        "offsets.topic.num.partitions=4",
        "transaction.state.log.num.partitions=2",
        "share.coordinator.state.topic.num.partitions=2",
    ];
    let options = ClusterOptions {
        brokers: 4,
        settings: settings.map(|setting| setting.parse().expect("KEY=VALUE")).into(),
        ..ClusterOptions::default()
    };
    let cluster = start_live_cluster(folder.path(), options);
    let mut operator = Operator::start(&cluster);
    let attached = operator.attached.clone();
    let servers = cluster.bootstrap_servers();

    let records = Records {
        steps: WORK.iter().map(|_| Mutex::default()).collect(),
        current: AtomicUsize::new(0),
    };
    let healthy_count = thread::scope(|scope| {
        let stop = StopOnDrop(&records);
        scope.spawn(|| watch_consoles(&records, &cluster, &attached));
        let status = scope.spawn(|| repeat_status(&records, &servers));
        operator.run_all_steps(&records);
        drop(stop);
        status.join().expect("no panic")
    });

    let steps: Vec<StepRecord> = records.steps.into_iter().map(|step| step.into_inner()).collect();
    let mut wrong = Vec::new();
    for (index, (name, _)) in WORK.iter().enumerate() {
        let neighbours = &steps[index.saturating_sub(1)..steps.len().min(index + 2)];
        let step = &steps[index];
        println!(
            "{name}: {:?}, on the host {:?}",
            step.attached_findings.keys(),
            step.host_findings
        );

        let statements = false_statements(step, neighbours);
        wrong.extend(statements.iter().map(|statement| format!("{name}: {statement}")));
    }
    assert!(wrong.is_empty(), "{} false statements:\n{}", wrong.len(), wrong.join("\n"));

    // Observers that see nothing would pass too.
    let reported = count_attached_events(&attached);
    for statement in ["leader_elected events-0 4", "group_rebalances eager", "isr_shrunk archive-0"]
    {
        assert!(reported.contains_key(statement), "`{statement}` is missing: {reported:?}");
    }
    assert!(steps.iter().any(|step| step.host_events.contains_key("log_cleaned")));
    assert!(healthy_count > 0);

    eventually("a console without a finding", || {
        assess(&operator.console.view(&first_screen())).is_empty().then_some(())
    });
    cluster.shut_down();
}

#[test]
fn an_unclean_election_and_its_loss_are_reported_although_the_old_leader_returns_at_once() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ClusterOptions { dedicated_controllers: Some(1), ..ClusterOptions::default() };
    let cluster = start_live_cluster(folder.path(), options);
    let on_host = |lines| run_lines(lines, |command| run_on_host(&cluster, command));
    on_host(
        "topic create pay --assignment 1:2 --set min.insync.replicas=1
        produce pay --count 10 | stop 2",
    );

    let attached = attach_to(&cluster.bootstrap_servers(), ChangePermission::Operator);
    attached.poll_continuously();
    let mut console = AttachedBackend::new(&attached);
    execute_ok(&cluster, "wait isr pay-0 = 1 --within 90s");
    for line in [
        "wait isr pay-0 = 1 --within 90s",
        "produce pay --rate 100/s --count 20",
        "wait readable = 20 --within 90s",
        "wait high-watermark pay-0 = 30 --within 90s",
        "expect lost = 0",
    ] {
        let reply = attached.execute_command(parse_line(line).expect("a command"));
        assert!(reply.is_success(), "{line}: {reply:?}");
    }
    assert!(run_line(&mut console, "expect writes pay = none").is_err());

    on_host("kill 1 | start 2 | wait isr pay-0 != 1 | elect unclean pay-0 | start 1");
    eventually("the finding", || {
        let election = console.view(&first_screen()).health.unclean_election.clone();
        election.filter(|election| election.lost_offsets == 20)
    });
    run_line(&mut console, "wait lost = 20 --within 90s").expect("the ledger counts them");
    cluster.shut_down();
}
