//! The simulator's rule for consoles (`cluster/sim/assessment`), on a hosted and on an attached
//! console: both pass it, it reaches every kind of finding, and it finds planted bugs.

pub(crate) mod console;
mod planted_bugs;
mod scripts;

use console::AttachedConsole;
use kafkarium_sim::assessment::{ConsoleAssessment, assess_seed};
use kafkarium_sim::run::{SimOptions, SimRun, SimRunReport};
use kafkarium_tui::scene::scene_log_cells;
use std::sync::{Mutex, mpsc};
use std::thread;

/// Seeds on which the cluster's own console has made a false statement.
const HOSTED_REGRESSION_SEEDS: [u64; 45] = [
    2_026_123_484, // The next message shows a loss long after the link has healed.
    2_026_123_266, // A replica starts without metadata, so its leader epoch is unknown.
    4,             // A leader and a follower are suspended between two reports.
    9,             // A follower copies a compacted log, so its old epochs begin at other offsets.
    955,           // A log is compacted before an election.
    1433,          // A heartbeat unfences a broker whose metadata has not arrived.
    3_000_150, // A broker leads again, and acknowledges a batch at an offset that it had used before.
    3_000_579, // A follower fetches a compacted log, and then leads.
    3_000_084, // A broker is stopped before it has ever served.
    3_000_775, // A zombie loses records, and its successor dies.
    4_000_560, // Two controllers decide the same leader epoch.
    2_026_123_582, // A disk becomes slow soon after a stall that has another cause.
    7_100_148, // A controller that still receives fetches over a one-way cut does not resign.
    7_100_207, // A share group appears between two samples.
    7_100_253, // A fenced broker returns to its ISRs under the next controller.
    7_200_002, // A broker dies before its truncation is on the disk.
    7_300_138, // A coordinator that is cut off has a transaction that its successor has aborted.
    7_300_144, // A group's coordinator starts again, and another broker takes over at once.
    7_300_224, // As 7300138, after several changes of the coordinator.
    7_300_384, // A zombie without own records follows, fetches and dies between two reports.
    7_300_422, // A broker fetches as many records as it has truncated, and is suspended.
    7_400_324, // The same, and it is killed.
    7_500_031, // The same, within a few milliseconds.
    7_500_052, // A first commit creates a group, and its coordinator dies before the next view.
    7_500_059, // A dead zombie's replica is moved away, and back.
    7_600_056, // A coordinator starts again, and dies before it has loaded its groups.
    7_600_098, // A follower truncates a batch that has the leader's log start offset.
    7_700_406, // An election is decided before a truncation is predicted, and committed later.
    7_700_465, // A broker is unfenced, and the response to its heartbeat is lost.
    7_701_201, // The same, and the controller ends before the next heartbeat.
    7_700_573, // A slow frame is still in transit long after its link has healed.
    7_700_719, // A controller ends right after an election in a new topic.
    7_701_173, // A new coordinator lacks commits, and the group commits the same offsets again.
    7_800_309, // A first commit creates a group, and its coordinator dies before any report.
    7_800_416, // A broker is suspended and resumed during its controlled shutdown.
    8_100_132, // A controller ends right after it has committed an election.
    8_100_390, // The same, and the former leader still runs.
    8_200_265, // A zombie's replica is moved away, deleted, and added again.
    8_200_438, // A leader is suspended after a report with a pending record.
    8_500_166, // The upgrade of a group is not committed.
    8_600_161, // The controller's only follower has lost its store.
    8_700_212, // The event of a fencing arrives before its metadata.
    9_000_296, // A group is created on a replaced coordinator.
    9_100_093, // All nodes die just after a reassignment.
    1_799_072_100, // A controller that resumes fences the only replica that runs.
];

/// Seeds on which an attached console has made a false statement.
const ATTACHED_REGRESSION_SEEDS: [u64; 50] = [
    13,        // The console reaches no broker.
    53,        // A new leader lacks the records of a stall.
    69,        // A dedicated controller runs, and does not fetch.
    80,        // A dedicated controller returns while all brokers are down.
    113,       // A fenced broker returns while the console reaches no broker.
    350,       // The console reaches a broker again, and has old metadata.
    493,       // A fenced broker has not been asked since it led.
    553,       // A former leader returns before the metadata changes.
    640,       // The leader of a stall leads again in a later epoch.
    1902,      // Brokers have different metadata until a controller returns.
    3_000_024, // A group without a coordinator has old offsets.
    3_000_439, // The only broker that answers has older metadata.
    4_000_136, // A broker refuses to return its log end.
    4_000_447, // A zombie has a transaction that is long over.
    4_000_890, // Records have arrived while the console reached no leader.
    5_000_022, // The last answer before the console is cut off is not about the newest controller.
    5_000_143, // The console was cut off between a commit and the next report of its partition.
    7_100_007, // A broker that has never registered is known only as a voter.
    7_100_029, // A voter runs, and answers no client while there is no controller.
    7_100_314, // A reassignment is cancelled while the console cannot list them.
    7_200_192, // A replica is moved away between two samples.
    7_200_232, // The ISR shrinks after the last response about a stall.
    7_200_259, // A node of a previewed command is down, so that the command is refused.
    7_300_104, // A fenced broker answers for a deleted topic whose name is used again.
    7_300_249, // A zombie leads a partition that has been moved away from it.
    7_300_281, // A broker is suspended before the console has reached the cluster.
    7_300_495, // The offset of a stuck group is deleted.
    7_400_134, // One bootstrap server is suspended, and only one other answers.
    7_400_213, // A lag that was a lower bound becomes old.
    7_500_113, // A share group stands between its lag and the next high watermark.
    7_500_195, // The partitions of a zombie stall before the console has new metadata.
    7_500_196, // A broker leads again, and is suspended before it has returned its log end.
    7_500_406, // A follower with a damaged log refuses to return its end.
    7_700_315, // A silent broker has truncated the log that it last returned.
    7_700_324, // A group is out of view between two reports of its offsets.
    7_700_587, // All bootstrap servers but one have timed out, and that one is down.
    7_700_894, // Two brokers have different metadata with the same leader epochs.
    7_700_936, // A leader appends records, and is suspended before the next sample.
    7_800_274, // The ELR changes while the console reaches no broker.
    7_810_388, // A zombie is unfenced again, and its log grows by its own appends.
    7_900_093, // A broker that was known only as a voter registers.
    7_900_129, // A dedicated controller returns and dies while the console reaches no broker.
    8_000_331, // A group returns to the classic protocol between two descriptions.
    8_200_005, // A leader stops answering between its last log end and a commit.
    8_300_008, // The source of the metadata has not learned that a topic was created again.
    8_400_149, // The request to a share coordinator times out.
    8_800_141, // A stall begins and ends between two views.
    8_900_283, // A replaced leader appends before the console knows of its successor.
    9_200_373, // A group has two former coordinators and no present one.
    9_300_259, // The leader changes while only the high watermark is polled.
];

fn assess_attached(seed: u64) -> SimRunReport {
    let run = SimRun::new(SimOptions::for_seed(seed), None);
    let mut assessment = ConsoleAssessment::new(run, |_| AttachedConsole::new(), scene_log_cells);
    assessment.run_planned_faults();
    assessment.into_report()
}

/// The first seeds of a list, or all with `FULL_SWEEPS`.
fn sample(seeds: &[u64], count: usize) -> impl Iterator<Item = u64> {
    seeds.iter().copied().take(if std::env::var_os("FULL_SWEEPS").is_some() {
        seeds.len()
    } else {
        count
    })
}

/// Assesses the seeds on all cores, since one takes half a minute.
fn assert_all_pass(seeds: impl Iterator<Item = u64> + Send, assess: fn(u64) -> SimRunReport) {
    let seeds = Mutex::new(seeds);
    let next_seed = || seeds.lock().expect("no thread panics with the lock").next();
    let (sender, reports) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, Into::into) {
            let sender = sender.clone();
            scope.spawn(move || {
                while let Some(seed) = next_seed() {
                    sender.send(assess(seed)).expect("the receiver outlives the threads");
                }
            });
        }
    });

    let mut previews = 0;
    let mut failures = Vec::new();
    for report in reports.try_iter() {
        previews += report.counts.get("preview").copied().unwrap_or(0);
        failures.extend(
            report.failure.map(|failure| format!("seed {}: {}", report.seed, failure.violation)),
        );
    }

    println!("{previews} previews were tried");
    assert!(failures.is_empty(), "{} seeds fail:\n{}", failures.len(), failures.join("\n"));
}

#[test]
#[ignore = "slow"]
fn seeds_that_had_false_statements_pass() {
    let assess = |seed| assess_seed(SimOptions::for_seed(seed), scene_log_cells);
    assert_all_pass(sample(&HOSTED_REGRESSION_SEEDS, 2), assess);
}

/// `ATTACHED_SEEDS` sets the number of further seeds, and `ATTACHED_SEED` the first of them.
#[test]
#[ignore = "slow"]
fn an_attached_console_is_true_under_random_faults() {
    let number =
        |name, default| std::env::var(name).map_or(default, |text| text.parse().expect("a number"));
    let first = number("ATTACHED_SEED", 1);
    let further = first..first + number("ATTACHED_SEEDS", 0);
    assert_all_pass(sample(&ATTACHED_REGRESSION_SEEDS, 1).chain(further), assess_attached);
}
