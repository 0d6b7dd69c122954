//! A fault plan as text. First come the lines about the cluster: `seed 7`, `brokers 3`, and if
//! necessary `dedicated-controllers 3`, `seconds 60`, `transfers`, `shares`, `idle`,
//! `mutant NAME`; `may-lose-records` allows faults that exceed Kafka's contract. Then each line is
//! a time and a fault in the command language (`damage BROKER KIND PLACE` exists only in plans).
//! `sim --emit-plan` writes plans; `sim --plan`, `replay --plan` and lessons read them.
//!
//! Invariant: a plan that was written and read gives exactly the same run.

use crate::faults::commands::format_fault;
use crate::faults::links::SimLinkFault;
use crate::faults::{FaultPlan, SimDiskFault, SimFault, corruption};
use crate::run::{
    BROKER_COUNTS, FAULT_SECONDS, IDLE_BROKER_COUNTS, SimOptions, SimRun, SimRunReport,
};
use crate::world::NodeCounts;
use kafkarium_base::config::DEDICATED_CONTROLLERS_MAX;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_command::values::format_duration_arg;
use kafkarium_command::{
    BrokerSelector, ClockSkewCommand, Command, DiskFaultCommand, DropMessageCommand,
    DroppedMessageDirection, LinkFaultCommand, parse_line,
};
use kafkarium_faults::CLIENTS;
use kafkarium_protocol::ids::BrokerId;
use std::fmt::Write;
use std::ops::RangeInclusive;
use std::time::Duration;

/// How long before a broken rule a lesson stops first, in milliseconds.
const PAUSE_BEFORE_MS: u64 = 1_000;

/// A plan with the options of its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultPlanFile {
    /// The options of the run, with its number of brokers.
    pub options: SimOptions,
    /// The faults.
    pub plan: FaultPlan,
}

impl FaultPlanFile {
    /// The plan of a seed. This runs the seed, because the faults of the nemesis are known only
    /// then.
    pub fn from_seed(options: SimOptions) -> FaultPlanFile {
        let run = SimRun::new(options, None);
        let NodeCounts { brokers, dedicated_controllers } = run.world.node_counts();
        let dedicated_controllers = Some(dedicated_controllers).filter(|count| *count > 0);
        FaultPlanFile {
            options: SimOptions { brokers: Some(brokers), dedicated_controllers, ..options },
            plan: run.run_and_report().plan,
        }
    }

    /// The run that it describes, at its beginning.
    pub fn to_run(&self) -> SimRun {
        SimRun::new(self.options, Some(self.plan.clone()))
    }

    /// How many brokers there are.
    ///
    /// # Panics
    /// If it is not given.
    pub fn broker_count(&self) -> i32 {
        self.options.brokers.expect("a plan has a number of brokers")
    }

    /// The text of a plan file: the options, and then a line for each fault.
    pub fn to_text(&self) -> String {
        let SimOptions {
            seed,
            seconds,
            has_transfers,
            has_shares,
            has_log_dirs,
            mutant,
            may_lose_records,
            ..
        } = self.options;
        let counts = NodeCounts {
            brokers: self.broker_count(),
            dedicated_controllers: self.options.dedicated_controllers.unwrap_or(0),
        };

        let header = [
            Some(format!("seed {seed}")),
            self.options.runs_idle().then(|| "idle".to_owned()),
            Some(format!("brokers {}", self.broker_count())),
            self.options
                .dedicated_controllers
                .map(|count| format!("dedicated-controllers {count}")),
            seconds.map(|seconds| format!("seconds {seconds}")),
            has_transfers.then(|| "transfers".to_owned()),
            has_shares.then(|| "shares".to_owned()),
            has_log_dirs.then(|| "jbod".to_owned()),
            mutant.map(|mutant| format!("mutant {}", mutant.name())),
            may_lose_records.then(|| "may-lose-records".to_owned()),
        ];

        let mut text = "# What goes wrong in a simulated world: `kafkarium sim --plan FILE` runs \
                        it.\n"
            .to_owned();
        for line in header.into_iter().flatten() {
            writeln!(text, "{line}").expect("a string takes everything");
        }
        for (at, fault) in &self.plan.faults {
            writeln!(text, "{at} {}", format_fault(*fault, counts))
                .expect("a string takes everything");
        }
        text
    }

    /// Parses the text of a plan file.
    ///
    /// # Errors
    /// The line that cannot be read, and why.
    pub fn parse(text: &str) -> Result<FaultPlanFile, String> {
        // The possible numbers of brokers depend on this line, wherever it stands.
        let is_idle = text.lines().any(|line| line.trim() == "idle");
        let mut options = SimOptions { is_idle, ..SimOptions::for_seed(0) };
        let mut plan = FaultPlan::default();
        let mut has_seed = false;
        let mut commands = Vec::new();

        for (number, line) in (1..).zip(text.lines()) {
            let line = line.trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }

            let (first, rest) = line.split_once(' ').unwrap_or((line, ""));
            has_seed |= first == "seed";
            let with_number = |reason: String| format!("line {number}: {reason}");
            if first.starts_with(|first: char| first.is_ascii_digit()) {
                let (at, line, fault) = parse_fault_line(first, rest).map_err(with_number)?;
                plan.faults.push((at, fault));
                commands.push((number, line));
            } else {
                parse_and_set_option(&mut options, first, rest).map_err(with_number)?;
            }
        }

        if options.runs_idle() && options.has_load_options() {
            return Err("an idle plan takes no `seconds`, `transfers`, `shares` or `jbod`".into());
        }

        let brokers = options.brokers.ok_or("how many brokers is missing: `brokers 3`")?;
        let counts = NodeCounts {
            brokers,
            dedicated_controllers: options.dedicated_controllers.unwrap_or(0),
        };
        let known = |id: &BrokerId| *id == CLIENTS || counts.ids().any(|node| node == *id);
        if let Some(id) =
            plan.faults.iter().flat_map(|(_, fault)| brokers_in_fault(*fault)).find(|id| !known(id))
        {
            return Err(format!("there is no broker {id}"));
        }

        // A command can say more than a fault can hold. It is refused, and not silently changed.
        for ((number, line), (_, fault)) in commands.into_iter().zip(&plan.faults) {
            let nearest = format_fault(*fault, counts);
            if line != nearest {
                return Err(format!("line {number}: `{line}` cannot be planned; `{nearest}` can"));
            }
        }

        if has_seed {
            Ok(FaultPlanFile { options, plan })
        } else {
            Err("the seed is missing: `seed 7`".to_owned())
        }
    }

    /// The plan as a lesson, which repeats the run with its clients and faults, and checks every
    /// rule.
    pub fn to_lesson(&self, report: &SimRunReport) -> String {
        let seed = self.options.seed;
        let rule = report.failure.as_ref().map(|failure| failure.violation.rule);
        let (title, teaches, description) = match rule {
            Some(rule) => (
                format!("Seed {seed} breaks {rule}"),
                rule.to_owned(),
                format!(
                    "What the simulator found with seed {seed}: with these clients and faults \
                     {rule} is broken."
                ),
            ),
            None => (
                format!("Seed {seed}"),
                "what goes wrong with a seed, and that every rule holds".to_owned(),
                format!("The simulator's run of seed {seed}, with its clients and its faults."),
            ),
        };

        let plan = self.to_text();
        let mut text = format!(
            "---\ntitle: {title}\nteaches: {teaches}\n---\n{description}\n\n```plan\n{plan}```\n"
        );

        // Only the first step chooses the screen.
        let mut first = "focus cluster\n";
        let mut add_step = |description: &str, milliseconds: u64| {
            let first = std::mem::take(&mut first);
            let time = format_duration_arg(Duration::from_millis(milliseconds));
            write!(text, "\n{description}\n\n```kafkarium\n{first}run {time}\n```\n")
                .expect("a string takes everything");
        };

        if let Some(rule) = rule {
            let before_ms = report.virtual_ms.saturating_sub(PAUSE_BEFORE_MS).max(1);
            add_step("Up to here every rule holds:", before_ms);
            add_step(
                &format!("Now {rule} is broken, unless that has been mended:"),
                2 * PAUSE_BEFORE_MS,
            );
        }
        add_step(
            "To the end of the run, when everything is healed and the cluster is whole:",
            self.options.max_duration_ms(),
        );
        text
    }
}

/// Reads an option.
fn parse_and_set_option(options: &mut SimOptions, name: &str, value: &str) -> Result<(), String> {
    let number = |range: RangeInclusive<u64>| {
        let number = value.parse().ok().filter(|number| range.contains(number));
        number.ok_or_else(|| {
            format!("`{value}` is not a number of {name} from {} to {}", range.start(), range.end())
        })
    };

    match (name, value) {
        ("seed", _) => {
            options.seed = value.parse().map_err(|_| format!("`{value}` is not a seed"))?
        }
        ("brokers", _) => {
            let counts = if options.is_idle { IDLE_BROKER_COUNTS } else { BROKER_COUNTS };
            options.brokers = i32::try_from(number(counts)?).ok()
        }
        ("idle", "") => options.is_idle = true,
        ("dedicated-controllers", _) => {
            options.dedicated_controllers =
                u8::try_from(number(0..=DEDICATED_CONTROLLERS_MAX.into())?).ok()
        }
        ("seconds", _) => options.seconds = Some(number(FAULT_SECONDS)?),
        ("transfers", "") => options.has_transfers = true,
        ("shares", "") => options.has_shares = true,
        ("jbod", "") => options.has_log_dirs = true,
        ("may-lose-records", "") => options.may_lose_records = true,
        ("mutant", _) => {
            options.mutant = Some(
                Mutant::by_name(value).ok_or_else(|| format!("there is no mutant `{value}`"))?,
            );
        }
        _ => {
            return Err(format!(
                "`{name} {value}` is neither `MOMENT COMMAND` nor a fact of the world"
            ));
        }
    }
    Ok(())
}

/// A fault, its time, and its text.
fn parse_fault_line(moment: &str, line: &str) -> Result<(Instant, String, SimFault), String> {
    let at =
        parse_time(moment).ok_or_else(|| format!("`{moment}` is not a time: write 1.250000"))?;
    if let Some(fault) = corruption::parse_line(line) {
        return Ok((at, line.to_owned(), fault));
    }
    let command = parse_line(line).map_err(|error| error.to_string())?;
    let fault =
        command_to_fault(&command).ok_or_else(|| format!("`{command}` cannot be planned"))?;
    Ok((at, command.to_string(), fault))
}

/// `1.250000`, to the microsecond.
fn parse_time(text: &str) -> Option<Instant> {
    let (seconds, micros) = text.split_once('.')?;
    if micros.len() != 6 || !micros.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }

    let seconds: u64 = seconds.parse().ok()?;
    let micros: u64 = micros.parse().ok()?;
    let nanos = seconds.checked_mul(1_000_000_000)?.checked_add(micros * 1_000)?;
    Some(Instant(nanos))
}

fn brokers_in_fault(fault: SimFault) -> Vec<BrokerId> {
    match fault {
        SimFault::Kill(id)
        | SimFault::PowerLoss(id)
        | SimFault::Wipe(id)
        | SimFault::Stop(id)
        | SimFault::Suspend(id)
        | SimFault::Resume(id)
        | SimFault::Start(id)
        | SimFault::Isolate(id)
        | SimFault::Disk(id, _)
        | SimFault::Skew(id, _)
        | SimFault::DropNext { broker: id, .. } => vec![id],
        SimFault::CutOneWay(a, b)
        | SimFault::HealOneWay(a, b)
        | SimFault::Cut(a, b)
        | SimFault::Slow(a, b, _) => {
            vec![a, b]
        }
        SimFault::Link(a, b, _) => vec![a, b],
        SimFault::HealLinks | SimFault::KillAll => Vec::new(),
    }
}

/// The fault that is nearest to a `link` command, if there is one.
fn link_command_to_fault(command: &LinkFaultCommand) -> Option<SimFault> {
    let link = command.link_selector();
    let ends = match (link.from.as_slice(), link.to.as_slice(), link.one_way) {
        ([from], [to], true) => Some((*from, *to)),
        _ => None,
    };
    let is_clients = ends.is_some_and(|(from, to)| from == CLIENTS || to == CLIENTS);
    let plain = |fault: SimLinkFault| ends.map(|(from, to)| SimFault::Link(from, to, fault));

    match command {
        LinkFaultCommand::Heal { .. } => Some(match ends {
            Some((from, to)) if is_clients => SimFault::Link(from, to, SimLinkFault::Heal),
            Some((from, to)) => SimFault::HealOneWay(from, to),
            None => SimFault::HealLinks,
        }),
        LinkFaultCommand::Cut { .. } if is_clients => plain(SimLinkFault::Stop),
        LinkFaultCommand::Cut { link } => {
            match (link.from.as_slice(), link.to.as_slice(), link.one_way) {
                ([from], [to], true) => Some(SimFault::CutOneWay(*from, *to)),
                ([a], [b], false) => Some(SimFault::Cut(*a, *b)),
                ([id], [_, ..], false) => Some(SimFault::Isolate(*id)),
                _ => None,
            }
        }
        LinkFaultCommand::Delay { by, jitter: Some(jitter), .. } => {
            let us = u64::try_from(jitter.as_micros()).ok()?;
            let slow = |(from, to)| SimFault::Slow(from, to, us);
            if by.is_zero() { ends.map(slow) } else { plain(SimLinkFault::Late(us)) }
        }
        LinkFaultCommand::Lose { share, .. } => plain(SimLinkFault::Lose(share.per_million)),
        LinkFaultCommand::Reorder { share, .. } => plain(SimLinkFault::Reorder(share.per_million)),
        LinkFaultCommand::Hold { .. } => plain(SimLinkFault::Hold),
        LinkFaultCommand::Release { .. } => None,
        LinkFaultCommand::Throttle { rate, .. } => plain(SimLinkFault::Narrow(rate.0.0)),
        LinkFaultCommand::Delay { jitter: None, .. } => None,
    }
}

/// The fault that a command injects, if it can be planned.
fn command_to_fault(command: &Command) -> Option<SimFault> {
    match command {
        Command::Kill { who: BrokerSelector::Ids(ids) } if ids.len() > 1 => Some(SimFault::KillAll),
        Command::Kill { who: selector } => single_broker_id(selector).map(SimFault::Kill),
        Command::Powerloss { who: selector, lose_unsynced: false } => {
            single_broker_id(selector).map(SimFault::PowerLoss)
        }
        Command::Wipe { who: selector } => single_broker_id(selector).map(SimFault::Wipe),
        Command::Stop { who: selector } => single_broker_id(selector).map(SimFault::Stop),
        Command::Suspend { who: selector } => single_broker_id(selector).map(SimFault::Suspend),
        Command::Resume { who: selector } => single_broker_id(selector).map(SimFault::Resume),
        Command::Start { who: selector } => single_broker_id(selector).map(SimFault::Start),
        Command::Disk(disk) => disk_command_to_fault(disk),
        Command::Link(link) => link_command_to_fault(link),
        Command::Clock(ClockSkewCommand::Skew(skew)) => {
            Some(SimFault::Skew(single_broker_id(&skew.brokers)?, skew.skew.millis))
        }
        Command::Drop(DropMessageCommand::Next { traffic, broker: Some(broker), count: 1 }) => {
            let broker = single_broker_id(broker)?;
            Some(SimFault::DropNext {
                broker,
                api: traffic.api.0,
                of_responses: traffic.direction == DroppedMessageDirection::Response,
            })
        }
        _ => None,
    }
}

fn single_broker_id(selector: &BrokerSelector) -> Option<BrokerId> {
    match selector {
        BrokerSelector::Ids(ids) if ids.len() == 1 => Some(ids[0]),
        _ => None,
    }
}

fn disk_command_to_fault(command: &DiskFaultCommand) -> Option<SimFault> {
    let (selector, fault) = match command {
        DiskFaultCommand::Slow { who: selector, by } => {
            (selector, SimDiskFault::Slow(u64::try_from(by.as_micros()).ok()?))
        }
        DiskFaultCommand::Full { who: selector } => (selector, SimDiskFault::Full),
        DiskFaultCommand::Fail { who: selector } => (selector, SimDiskFault::Fail),
        DiskFaultCommand::Corrupt { who: selector, partition: None, offset: None } => {
            (selector, SimDiskFault::DamageTail)
        }
        DiskFaultCommand::Corrupt { .. } => return None,
        DiskFaultCommand::Heal { who: selector } => (selector, SimDiskFault::Heal),
    };
    Some(SimFault::Disk(single_broker_id(selector)?, fault))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::disk::DiskDamageKind;
    use kafka_protocol::messages::ApiKey;

    #[test]
    fn what_is_written_is_read_again() {
        let a = BrokerId(1);
        let b = BrokerId(3);
        let faults = [
            SimFault::Kill(a),
            SimFault::PowerLoss(a),
            SimFault::Wipe(b),
            SimFault::Stop(a),
            SimFault::Suspend(b),
            SimFault::Resume(b),
            SimFault::Start(a),
            SimFault::CutOneWay(a, b),
            SimFault::Cut(a, b),
            SimFault::Isolate(b),
            SimFault::Slow(b, a, 59_999),
            SimFault::HealOneWay(a, b),
            SimFault::HealLinks,
            SimFault::Link(a, b, SimLinkFault::Late(1_234_567)),
            SimFault::Link(CLIENTS, b, SimLinkFault::Late(77)),
            SimFault::Link(a, b, SimLinkFault::Lose(123_457)),
            SimFault::Link(a, b, SimLinkFault::Reorder(31_415)),
            SimFault::Link(b, a, SimLinkFault::Hold),
            SimFault::Link(b, CLIENTS, SimLinkFault::Narrow(12_345)),
            SimFault::Link(b, CLIENTS, SimLinkFault::Stop),
            SimFault::Link(b, CLIENTS, SimLinkFault::Heal),
            SimFault::DropNext { broker: b, api: ApiKey::Produce, of_responses: true },
            SimFault::DropNext { broker: a, api: ApiKey::EndTxn, of_responses: false },
            SimFault::Skew(a, -119_999),
            SimFault::Skew(b, 0),
            SimFault::KillAll,
            SimFault::Disk(a, SimDiskFault::Slow(20_500)),
            SimFault::Disk(b, SimDiskFault::Full),
            SimFault::Disk(a, SimDiskFault::Fail),
            SimFault::Disk(b, SimDiskFault::DamageTail),
            SimFault::Disk(a, SimDiskFault::Heal),
            SimFault::Disk(a, SimDiskFault::Damage(DiskDamageKind::Record, 0)),
            SimFault::Disk(b, SimDiskFault::Damage(DiskDamageKind::Stretch, u32::MAX)),
            SimFault::Disk(b, SimDiskFault::Damage(DiskDamageKind::Quorum, 2)),
            SimFault::Disk(a, SimDiskFault::Damage(DiskDamageKind::Batch, 7)),
            SimFault::Disk(b, SimDiskFault::Damage(DiskDamageKind::Everything, 8)),
        ];
        let faults =
            (1..).zip(faults).map(|(n, fault)| (Instant::from_millis(n * 1_337), fault)).collect();
        let usual = FaultPlanFile {
            options: SimOptions { brokers: Some(3), ..SimOptions::for_seed(77) },
            plan: FaultPlan { faults },
        };
        assert_eq!(FaultPlanFile::parse(&usual.to_text()), Ok(usual.clone()));
        let mutant = Some(Mutant::NoPreVote);
        let options = SimOptions {
            seconds: Some(60),
            has_transfers: true,
            has_shares: true,
            has_log_dirs: true,
            mutant,
            may_lose_records: true,
            ..usual.options
        };
        let file = FaultPlanFile { options, ..usual };
        assert_eq!(FaultPlanFile::parse(&file.to_text()), Ok(file));
    }

    #[test]
    fn a_time_with_too_many_digits_is_refused() {
        for time in ["1.99999999999999999", "99999999999999999.000000"] {
            assert_eq!(
                FaultPlanFile::parse(&format!("seed 1\nbrokers 3\n{time} kill 2\n")),
                Err(format!("line 3: `{time}` is not a time: write 1.250000"))
            );
        }
    }

    #[test]
    fn a_line_that_makes_no_sense_is_named() {
        let wrong = |line: &str| {
            FaultPlanFile::parse(&format!("seed 1\nbrokers 3\n{line}\n")).expect_err(line)
        };
        assert!(wrong("1.000000 explode 2").starts_with("line 3:"));
        assert!(wrong("1.0 kill 2").starts_with("line 3:"));
        assert!(wrong("1.000000 topic list").starts_with("line 3:"));
        assert_eq!(wrong("1.000000 kill 4"), "there is no broker 4");
        assert_eq!(
            wrong("1.000000 kill 1,2"),
            "line 3: `kill 1,2` cannot be planned; `kill 1,2,3` can"
        );
        assert!(
            wrong("1.000000 link heal 1 2")
                .starts_with("line 3: `link heal 1 2` cannot be planned; ")
        );
        assert_eq!(wrong("brokers 2"), "line 3: `2` is not a number of brokers from 3 to 9");
        assert_eq!(wrong("mutant none"), "line 3: there is no mutant `none`");
    }
}
