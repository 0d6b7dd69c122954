//! The table of faults and diagnoses. The simulator injects each fault, and so knows the answer.
//! Both consoles are read four times a second: no diagnosis may ever be wrong, and the cluster's
//! own console has to name the cause. `--nocapture` prints the table.

mod consoles;
mod cordons;
mod findings;
mod groups;
mod lasting;
mod share_groups;
mod silence;
mod unknown_values;

use consoles::{ConsoleAnswer, ObservedSimulation};
use kafkarium_command::predicate::ClusterFacts;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{ClusterProblemDiagnosis, DiagnosisCause, FaultSuspect, PartitionName};

const SAMPLE_MS: u64 = 250;

/// A fault, and the right answer.
struct DiagnosisCase {
    /// The commands that inject it.
    fault: String,
    /// Everything that is at fault.
    culprits: Vec<FaultSuspect>,
    /// The cause, and a text that headline and `w` need. `None` for a fault that may have no
    /// symptom: if it has one, any certain diagnosis has to name it.
    expected: Option<(DiagnosisCause, String)>,
}

fn case(
    fault: String,
    culprits: &[FaultSuspect],
    cause: DiagnosisCause,
    text: impl Into<String>,
) -> DiagnosisCase {
    DiagnosisCase { fault, culprits: culprits.to_vec(), expected: Some((cause, text.into())) }
}

impl DiagnosisCase {
    fn is_right(&self, diagnosis: &ClusterProblemDiagnosis) -> bool {
        let is_at_fault = |suspect: &FaultSuspect| match suspect {
            // A broker includes its disk.
            FaultSuspect::Broker { broker }
                if self.culprits.contains(&FaultSuspect::Disk { broker: *broker }) =>
            {
                true
            }
            suspect => self.culprits.contains(suspect),
        };
        match diagnosis.is_certain {
            true => diagnosis.suspects.iter().all(is_at_fault),
            false => diagnosis.suspects.iter().any(is_at_fault),
        }
    }

    /// A broker without a part in the fault that a text blames.
    fn blamed_healthy_broker(&self, answer: &ConsoleAnswer) -> Option<BrokerId> {
        let healthy = (1..=3)
            .map(BrokerId)
            .filter(|id| !self.culprits.iter().any(|culprit| culprit.involves_broker(*id)));
        healthy.into_iter().find(|id| {
            let blames = [
                format!("waits for {id}"),
                format!("waits for broker {id}"),
                format!("broker {id} is in the ISR"),
            ];
            answer.chip == format!("BROKER {id} DOWN")
                || blames.iter().any(|text| answer.headline.contains(text))
        })
    }

    /// Injects the fault, and reads both consoles for a while. `each_second` runs meanwhile.
    /// Returns what was wrong.
    fn run(
        &self,
        simulation: &mut ObservedSimulation,
        seconds: u64,
        each_second: &[&str],
    ) -> Option<String> {
        simulation.execute(&self.fault);
        let mut named = None;
        let mut attached_last = String::from("-");
        let mut has_symptom = false;
        for sample in 0..seconds * 1_000 / SAMPLE_MS {
            if sample % 4 == 0 && !each_second.is_empty() {
                simulation.execute(
                    each_second[usize::try_from(sample / 4).expect("small") % each_second.len()],
                );
            }
            simulation.run_for(SAMPLE_MS);
            let [own, attached] = simulation.answers();
            for (console, answer) in [("hosted", &own), ("attached", &attached)] {
                if !answer.diagnoses.iter().all(|one| self.is_right(one))
                    || (self.culprits.is_empty() && answer.headline.contains("fault"))
                    || self.blamed_healthy_broker(answer).is_some()
                {
                    return Some(format!(
                        "{}: {console}, after {} ms: {answer:#?}",
                        self.fault,
                        (sample + 1) * SAMPLE_MS
                    ));
                }
            }
            let names = |(cause, text): &(DiagnosisCause, String)| {
                let has_text = |shown: &str| shown.to_lowercase().contains(&text.to_lowercase());
                let is_certain =
                    own.diagnoses.iter().any(|one| one.cause == *cause && one.is_certain);
                is_certain && has_text(&own.headline) && has_text(&own.explanation)
            };
            has_symptom |=
                !own.diagnoses.is_empty() || !["HEALTHY", "RECOVERED"].contains(&&*own.chip);
            let is_named = || {
                own.diagnoses
                    .iter()
                    .any(|one| one.is_certain && own.headline.contains(&one.summary))
            };
            if self.expected.as_ref().map_or_else(is_named, names) {
                named = Some(own.headline);
            }
            if let Some(one) = attached.diagnoses.last() {
                attached_last =
                    format!("{} {}", one.summary, one.suspects_sentence().unwrap_or_default());
            }
        }
        println!(
            "{}\n  hosted: {}\n  attached: {attached_last}",
            self.fault,
            named.as_deref().unwrap_or("-")
        );
        let is_missed = named.is_none()
            && (self.expected.is_some() || (has_symptom && !self.culprits.is_empty()));
        is_missed.then(|| {
            format!("{}: the cause is never named: {:#?}", self.fault, simulation.answers()[0])
        })
    }
}

/// Every fifth case, or all cases with `FULL_SWEEPS`.
fn sample<T>(cases: &[T]) -> impl Iterator<Item = &T> {
    cases.iter().step_by(if std::env::var_os("FULL_SWEEPS").is_some() { 1 } else { 5 })
}

fn assert_all_right(wrong: impl Iterator<Item = Option<String>>) {
    let wrong: Vec<String> = wrong.flatten().collect();
    assert!(wrong.is_empty(), "{} wrong:\n{}", wrong.len(), wrong.join("\n"));
}

/// A cluster with a load on `orders-0`. Returns its leader, a follower, and the controller, which
/// is its other follower.
fn replicated_partition() -> (ObservedSimulation, [BrokerId; 3]) {
    let mut simulation = ObservedSimulation::new(7, false);
    simulation.run_for(1_000);
    let controller = simulation.timeline.world().controller().expect("a controller is elected");
    let [leader, follower] = [1, 2].map(|step| BrokerId((controller.0 + step - 1) % 3 + 1));
    simulation.execute(&format!(
        "topic create orders --assignment {leader}:{follower}:{controller}
        produce orders --rate 20/s"
    ));
    simulation.run_for(1_500);
    (simulation, [leader, follower, controller])
}

/// Every kind of fault of one broker. `peer` is the other end of faults of a single link.
fn broker_faults(broker: BrokerId, peer: BrokerId, third: BrokerId) -> Vec<DiagnosisCase> {
    use DiagnosisCause::{BrokerDown, DiskFailed, LinkDown, LinkLosesMessages, SlowDisk, SlowLink};
    let process = [FaultSuspect::Broker { broker }];
    let disk = [FaultSuspect::Disk { broker }];
    let links = [FaultSuspect::link(broker, peer), FaultSuspect::link(broker, third)];
    let link = &links[..1];
    let name = format!("broker {broker}");
    let possible = |fault, culprits: &[FaultSuspect]| DiagnosisCase {
        fault,
        culprits: culprits.to_vec(),
        expected: None,
    };
    vec![
        case(format!("kill {broker}"), &process, BrokerDown, &name),
        case(format!("stop {broker}"), &process, BrokerDown, &name),
        case(format!("powerloss {broker}"), &process, BrokerDown, &name),
        case(format!("suspend {broker}"), &process, BrokerDown, &name),
        possible(format!("restart {broker}"), &process),
        case(format!("wipe {broker}"), &disk, BrokerDown, &name),
        case(format!("disk slow {broker} 500ms"), &disk, SlowDisk, format!("{name}'s disk takes")),
        case(format!("disk slow {broker} 2s"), &disk, SlowDisk, format!("{name}'s disk takes")),
        case(
            format!("disk full {broker}"),
            &disk,
            DiskFailed,
            format!("{name} has ended: its disk failed"),
        ),
        case(
            format!("disk fail {broker}"),
            &disk,
            DiskFailed,
            format!("{name} has ended: its disk failed"),
        ),
        possible(format!("disk corrupt {broker}"), &disk),
        case(format!("link cut {broker} {peer}"), link, LinkDown, "delivers nothing"),
        case(
            format!("link cut {broker} to {peer}"),
            link,
            LinkDown,
            format!("link {broker} → {peer} delivers nothing"),
        ),
        case(format!("link cut {broker} {peer},{third}"), &links, LinkDown, "delivers nothing"),
        case(format!("link hold {broker} {peer}"), link, LinkDown, "delivers nothing"),
        case(format!("link delay {broker} {peer} 400ms"), link, SlowLink, "for a message"),
        case(format!("link lose {broker} {peer} 40%"), link, LinkLosesMessages, "loses messages"),
        possible(format!("link throttle {broker} {peer} 1KB/s"), link),
        possible(format!("link reorder {broker} {peer} 50%"), link),
        possible(format!("clock skew {broker} +1h"), &[]),
        possible(format!("disk slow {broker} 20ms"), &[]),
        possible(
            format!("clock skew {third} -5m\ndisk slow {peer} 5ms\nlink cut {broker} {peer}"),
            link,
        ),
    ]
}

fn check_broker_faults(roles: impl Fn([BrokerId; 3]) -> [BrokerId; 3]) {
    let [broker, peer, third] = roles(replicated_partition().1);
    assert_all_right(
        sample(&broker_faults(broker, peer, third))
            .map(|case| case.run(&mut replicated_partition().0, 5, &[])),
    );
}

#[test]
#[ignore = "slow"]
fn every_fault_of_a_leader_is_named() {
    check_broker_faults(|[leader, follower, controller]| [leader, follower, controller]);
}

#[test]
#[ignore = "slow"]
fn every_fault_of_a_follower_is_named() {
    check_broker_faults(|[leader, follower, controller]| [follower, leader, controller]);
}

#[test]
#[ignore = "slow"]
fn every_fault_of_the_controller_is_named() {
    check_broker_faults(|[leader, follower, controller]| [controller, leader, follower]);
}

/// A cluster in which the group `billing` keeps up with `orders`. Broker `n` leads partition
/// `n - 1`.
fn reading_group(options: &str) -> ObservedSimulation {
    let mut simulation = ObservedSimulation::new(7, true);
    simulation.execute(&format!(
        "topic create orders --assignment 1:2:3,2:3:1,3:1:2
        produce orders --rate 30/s --key user-%n
        consume orders --group billing --name worker {options}"
    ));
    simulation.run_for(3_000);
    simulation
}

#[test]
#[ignore = "slow"]
fn every_cause_of_lag_is_named() {
    use DiagnosisCause::{
        HotPartition, NoMember, OpenTransaction, Quota, Rebalances, SlowConsumer,
    };
    let group = FaultSuspect::Group { group: "billing".into() };
    let client = FaultSuspect::Client { client: "worker".into() };
    let readers = [group, client];
    let quota = [FaultSuspect::Quota { group: "billing".into() }];
    let hot = [FaultSuspect::Partition { partition: PartitionName::new("orders", 1) }];
    let transaction = [FaultSuspect::Transaction { transactional_id: "checkout".into() }];
    let slow = || "consume slow worker 5/s".to_owned();
    let flapping = ["consume orders --group billing --name extra --rate 1/s", "consume stop extra"];
    let hot_key = "consume stop
        consume orders --group billing --name a --rate 20/s
        consume orders --group billing --name b --rate 20/s
        consume orders --group billing --name c --rate 20/s
        produce orders --partition 1 --rate 60/s --name hot";
    let hanging = "produce orders --partition 0 --open-transaction checkout";
    let throttle = "quota set consumer_byte_rate=100 --client worker";
    let cases: [(&str, DiagnosisCase, &[&str]); 9] = [
        (
            "--protocol share",
            case("consume stop worker".into(), &readers, NoMember, "no member"),
            &[],
        ),
        ("", case(slow(), &readers, SlowConsumer, "worker takes"), &[]),
        ("--protocol share", case(slow(), &readers, SlowConsumer, "takes"), &[]),
        (
            "--protocol consumer",
            case("consume stop worker".into(), &readers, NoMember, "no member"),
            &[],
        ),
        ("", case(slow(), &readers, Rebalances, "rebalanced"), &flapping),
        ("", case(hot_key.into(), &hot, HotPartition, "orders-1 is hot"), &[]),
        ("", case(throttle.into(), &quota, Quota, "a quota makes worker wait"), &[]),
        (
            "--read-committed",
            case(hanging.into(), &transaction, OpenTransaction, "transaction checkout"),
            &[],
        ),
        ("", DiagnosisCase { fault: hanging.into(), culprits: Vec::new(), expected: None }, &[]),
    ];
    assert_all_right(sample(&cases).map(|(options, case, each_second)| {
        case.run(&mut reading_group(options), 20, each_second)
    }));
}

#[test]
#[ignore = "slow"]
fn a_reset_is_no_growing_lag() {
    let mut simulation = reading_group("");
    simulation.run_for(12_000);
    simulation.execute("produce stop\nconsume stop worker");
    simulation.run_for(2_000);
    let reset = "group reset billing orders --to earliest --execute";
    let case = DiagnosisCase { fault: reset.into(), culprits: Vec::new(), expected: None };
    assert_all_right([case.run(&mut simulation, 16, &[])].into_iter());
}

#[test]
#[ignore = "slow"]
fn a_partition_without_a_leader_is_named_as_the_cause_of_a_lag() {
    let mut simulation = ObservedSimulation::new(7, true);
    simulation.execute(
        "topic create orders --assignment 2
        produce orders --count 200
        consume orders --group billing --max 10",
    );
    simulation.run_for(3_000);
    let partition = PartitionName::new("orders", 0);
    let culprits =
        [FaultSuspect::Broker { broker: BrokerId(2) }, FaultSuspect::Partition { partition }];
    let case = case("kill 2".into(), &culprits, DiagnosisCause::NoLeader, "orders-0 has no leader");
    assert_all_right([case.run(&mut simulation, 10, &[])].into_iter());
}

#[test]
#[ignore = "slow"]
fn a_broker_that_clients_do_not_reach_is_named() {
    let check = |broker: BrokerId| {
        let text = format!("clients do not reach broker {broker}");
        let culprits = [FaultSuspect::ClientLink { broker }];
        case(format!("link cut {broker} clients"), &culprits, DiagnosisCause::ClientLinkDown, text)
            .run(&mut reading_group(""), 8, &[])
    };
    assert_all_right((1..=3).map(BrokerId).map(check));
}
