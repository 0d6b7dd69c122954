//! [`RunLink`]: the part of an address after `#`, which names a simulated run and a moment of it.
//!
//! ```text
//! v=0.1.0-r4&lesson=leader-failover&page=4
//! v=0.1.0-r4&incident=checkout-timeouts&seed=7&input=12.5_20113+hint&input=20_31007+%3Astart+2&screen=groups
//! v=0.1.0-r4&seed=7&brokers=3&do=0+demo&do=5.25_9114+kill+2&at=8_14302
//! ```
//! A time is in virtual seconds. The number after `_` is the step, which orders the events of one
//! instant.
//!
//! Invariants: a link is untrusted input. Its size, its commands and its time have limits, and it
//! has only commands that change a simulated cluster.
//!
//! Not here: running it (`player`).

use super::IncidentInput;
use crate::run::timeline::{SimMoment, SimTimeline};
use kafkarium_base::config::DEDICATED_CONTROLLERS_MAX;
use kafkarium_base::time::Instant;
use kafkarium_command::racks::Racks;
use kafkarium_command::{
    Command, LoadControlAction, PartitionArg, ProduceOrStopCommand, parse_line, redact_line,
};
use kafkarium_view::lesson_model::LessonScriptAction;
use kafkarium_view::{BrokerId, LinkSelection, PartitionName};
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

/// The version of the program, and the revision of its runs. Raise the revision when the pinned
/// hashes change, or a command sends other requests.
const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "-r12");
/// The longest link, in bytes.
const BYTES_MAX: usize = 16 << 10;
/// The latest moment of a link, and the longest time of a command in it.
const TIME_MAX: Duration = Duration::from_hours(1);
/// The most bytes that the `produce` commands of a link write. The simulator keeps them in memory.
const PRODUCED_BYTES_MAX: u128 = 128 << 20;
/// A load that still runs at the end of a link counts for this much longer.
const LOAD_OVERRUN: Duration = Duration::from_mins(1);
/// What a record takes besides its value, in bytes.
const RECORD_OVERHEAD_BYTES: u128 = 100;
const PAGES: RangeInclusive<u64> = 1..=1_000;
const BROKERS: RangeInclusive<u64> = 1..=9;
const BROKER_IDS: RangeInclusive<u64> = 0..=i32::MAX as u64;
const LOG_DIRS: RangeInclusive<u64> = 1..=8;

/// The start of a run, in the terms of a link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SimOrigin {
    /// A cluster that only commands change, as `up --sim` starts it.
    Cluster { seed: u64, brokers: u8, dedicated_controllers: u8, racks: Racks, log_dirs: u8 },
    /// A seed with its own clients and faults, as `replay SEED` opens it.
    RandomFaults { seed: u64 },
    /// A lesson. Its pages count from 1, and each stop is a page.
    Lesson {
        name: String,
        /// The Markdown of a user's lesson; `None`: it is built in.
        text: Option<String>,
        page: usize,
    },
    /// A built-in incident, at its symptom.
    Incident { name: String, seed: u64 },
}

impl SimOrigin {
    /// Whether it is a lesson or an incident.
    pub fn is_lesson(&self) -> bool {
        matches!(self, SimOrigin::Lesson { .. } | SimOrigin::Incident { .. })
    }
}

/// A simulated run, and a moment of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunLink {
    /// The version that wrote it; `None` in a link that was written by hand.
    pub version: Option<String>,
    pub origin: SimOrigin,
    /// The commands in their order, each with the moment at which it was given.
    pub commands: Vec<(SimMoment, Command)>,
    /// Where the run pauses; `None`: it continues after the last command.
    pub until: Option<SimMoment>,
    /// What the learner of an incident has done.
    pub inputs: Vec<(SimMoment, IncidentInput)>,
    /// The name of the screen that the front end opens; `None`: its usual one.
    pub screen: Option<String>,
    pub selection: LinkSelection,
}

/// Why a text is not a link, or a run has none.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RunLinkError {
    #[error("the link has {0} bytes, and the limit is {BYTES_MAX}")]
    TooLong(usize),
    #[error("a link reaches at most one hour into a run")]
    TooLate,
    #[error("the commands of a link produce at most 128 MiB")]
    TooManyRecords,
    #[error("the link names no run: it needs seed, faults, lesson or incident")]
    NoRun,
    #[error("`{0}` does not belong in this link")]
    UnexpectedField(String),
    #[error("`{field}={value}` in the link: {reason}")]
    InvalidField { field: String, value: String, reason: String },
    #[error(
        "this run has no link: a link holds no plan, no incident from a file, and no options of \
         `replay`"
    )]
    NoOrigin,
    #[error("the lesson cannot be in a link: {0}")]
    InvalidLesson(String),
}

impl RunLink {
    /// The start of a run.
    pub fn new(origin: SimOrigin) -> RunLink {
        RunLink {
            version: Some(VERSION.to_owned()),
            origin,
            commands: Vec::new(),
            until: None,
            inputs: Vec::new(),
            screen: None,
            selection: LinkSelection::default(),
        }
    }

    /// A cluster of three brokers with the demo workload.
    pub fn demo(seed: u64) -> RunLink {
        let origin = SimOrigin::Cluster {
            seed,
            brokers: 3,
            dedicated_controllers: 0,
            racks: Racks::default(),
            log_dirs: 1,
        };
        RunLink {
            commands: vec![(SimMoment { at: Instant::ZERO, step: Some(0) }, Command::Demo)],
            ..RunLink::new(origin)
        }
    }

    /// The present moment of a run. The link of a lesson or an incident does not have the reader's
    /// commands.
    pub(super) fn of(origin: SimOrigin, timeline: &SimTimeline) -> RunLink {
        let link = RunLink::new(origin);
        if link.origin.is_lesson() {
            return link;
        }
        let commands = timeline
            .executed_commands()
            .map(|(moment, command)| (moment, command.clone()))
            .collect();
        RunLink { commands, until: Some(timeline.moment()), ..link }
    }

    /// The text of the link, if it can be opened again.
    ///
    /// # Errors
    /// If it exceeds a limit.
    pub fn to_checked_string(&self) -> Result<String, RunLinkError> {
        let text = self.to_string();
        text.parse::<RunLink>().map(|_| text)
    }

    /// Refuses a link whose run would take too much time or memory.
    fn check_limits(&self) -> Result<(), RunLinkError> {
        let moments = self
            .commands
            .iter()
            .map(|(moment, _)| moment)
            .chain(self.inputs.iter().map(|(moment, _)| moment));
        let end = moments.chain(&self.until).map(|moment| moment.at).max().unwrap_or(Instant::ZERO);
        if end > Instant::ZERO + TIME_MAX {
            return Err(RunLinkError::TooLate);
        }

        let of_inputs = self.inputs.iter().filter_map(|(moment, input)| match input {
            IncidentInput::Command(command) => Some((moment, &**command)),
            IncidentInput::Action(_) | IncidentInput::Timer => None,
        });
        let commands: Vec<TimedCommand<'_>> = self
            .commands
            .iter()
            .map(|(moment, command)| (moment, command))
            .chain(of_inputs)
            .collect();
        let produced_bytes = (0..commands.len())
            .map(|index| produced_bytes(&commands[index..], end + LOAD_OVERRUN))
            .fold(0, u128::saturating_add);
        if produced_bytes > PRODUCED_BYTES_MAX {
            return Err(RunLinkError::TooManyRecords);
        }
        Ok(())
    }

    /// A sentence for a link of another version.
    pub fn version_warning(&self) -> Option<String> {
        let other = self.version.as_ref().filter(|version| *version != VERSION)?;
        Some(format!(
            "The link is from kafkarium {other}, and this is {VERSION}: the run may differ."
        ))
    }
}

/// A command of a link, and the moment at which it was given.
type TimedCommand<'a> = (&'a SimMoment, &'a Command);

/// The most bytes that the first of these commands writes up to `end`. The later ones can stop its
/// load, pause it, or change its rate.
fn produced_bytes(commands: &[TimedCommand<'_>], end: Instant) -> u128 {
    let [(started, command), later @ ..] = commands else { return 0 };
    let Command::Produce(ProduceOrStopCommand::Records(produce)) = command else { return 0 };
    let options = &produce.records;

    // The text of the command has the keys, values and headers that it names.
    let record_bytes = u128::from(options.size.map_or(0, |size| size.0))
        + command.to_string().len() as u128
        + RECORD_OVERHEAD_BYTES;
    let Some(mut rate) = options.rate else {
        return record_bytes.saturating_mul(options.count.map_or(1, u128::from));
    };

    let load = produce.workload_name();
    let changes = later.iter().filter_map(|(moment, command)| match command {
        Command::Produce(ProduceOrStopCommand::Stop { name })
            if name.as_ref().is_none_or(|name| *name == load) =>
        {
            Some((moment.at, LoadControlAction::Kill))
        }
        Command::Produce(ProduceOrStopCommand::Control { name, action }) if *name == load => {
            Some((moment.at, *action))
        }
        _ => None,
    });

    let mut count: u128 = 1;
    let mut since = started.at;
    let mut is_paused = false;
    for (at, action) in changes.chain([(end, LoadControlAction::Kill)]) {
        let time = at.max(since).duration_since(since);
        since = since.max(at);
        if !is_paused {
            count += time.as_nanos() / rate.interval().as_nanos().max(1);
        }

        match action {
            LoadControlAction::Kill => break,
            LoadControlAction::Pause => is_paused = true,
            LoadControlAction::Resume => is_paused = false,
            LoadControlAction::SetRate(new) => rate = new,
        }
    }
    record_bytes.saturating_mul(options.count.map_or(count, |most| count.min(most.into())))
}

impl fmt::Display for RunLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = form_urlencoded::Serializer::new(String::new());
        let mut add = |field: &str, value: &dyn fmt::Display| {
            text.append_pair(field, &value.to_string());
        };
        if let Some(version) = &self.version {
            add("v", version);
        }

        match &self.origin {
            SimOrigin::Cluster { seed, brokers, dedicated_controllers, racks, log_dirs } => {
                add("seed", seed);
                add("brokers", brokers);
                if *dedicated_controllers > 0 {
                    add("dedicated-controllers", dedicated_controllers);
                }
                if *racks != Racks::default() {
                    add("racks", racks);
                }
                if *log_dirs > 1 {
                    add("log-dirs", log_dirs);
                }
            }
            SimOrigin::RandomFaults { seed } => add("faults", seed),
            SimOrigin::Lesson { name, text, page } => {
                add("lesson", name);
                if let Some(text) = text {
                    add("text", text);
                }
                add("page", page);
            }
            SimOrigin::Incident { name, seed } => {
                add("incident", name);
                add("seed", seed);
            }
        }

        for (moment, command) in &self.commands {
            add("do", &format_args!("{} {command}", format_moment(*moment)));
        }
        for (moment, input) in &self.inputs {
            add("input", &format_args!("{} {input}", format_moment(*moment)));
        }

        if let Some(moment) = self.until {
            add("at", &format_moment(moment));
        }
        if let Some(partition) = &self.selection.partition {
            add("partition", partition);
        }
        if let Some(broker) = self.selection.broker {
            add("broker", &broker);
        }
        if let Some(screen) = &self.screen {
            add("screen", screen);
        }
        f.write_str(&text.finish())
    }
}

impl FromStr for RunLink {
    type Err = RunLinkError;

    /// Parses a whole address, or its part after `#`.
    fn from_str(address: &str) -> Result<RunLink, RunLinkError> {
        let text = address.split_once('#').map_or(address, |(_, fragment)| fragment).trim();
        if text.len() > BYTES_MAX {
            return Err(RunLinkError::TooLong(text.len()));
        }

        let mut fields = LinkFields(form_urlencoded::parse(text.as_bytes()).into_owned().collect());
        let version = fields.take("v", parse_version)?;
        let mut link = RunLink { version, ..RunLink::new(fields.take_origin()?) };

        if !link.origin.is_lesson() {
            while let Some(command) = fields.take("do", parse_timed_command)? {
                link.commands.push(command);
            }
            link.until = fields.take("at", parse_moment)?;
        }
        if matches!(link.origin, SimOrigin::Incident { .. }) {
            while let Some(input) = fields.take("input", parse_timed_input)? {
                link.inputs.push(input);
            }
        }
        link.screen = fields.take("screen", |name| Ok(name.to_owned()))?;
        link.selection = LinkSelection {
            partition: fields
                .take("partition", PartitionArg::from_str)?
                .map(|name| PartitionName::new(&name.topic, name.partition)),
            broker: fields.take_number("broker", BROKER_IDS)?.map(BrokerId),
        };

        link.check_limits()?;
        match fields.0.into_iter().next() {
            // A later version may have more fields.
            Some((field, _)) if link.version_warning().is_none() => {
                Err(RunLinkError::UnexpectedField(field))
            }
            _ => Ok(link),
        }
    }
}

/// The fields of a link that are not parsed yet.
struct LinkFields(Vec<(String, String)>);

impl LinkFields {
    /// Removes and parses the first field with a name.
    fn take<T>(
        &mut self,
        name: &str,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Result<Option<T>, RunLinkError> {
        let Some(index) = self.0.iter().position(|(field, _)| field == name) else {
            return Ok(None);
        };
        let (field, value) = self.0.remove(index);
        parse(&value).map(Some).map_err(|reason| RunLinkError::InvalidField {
            field,
            value,
            reason,
        })
    }

    fn take_number<T: TryFrom<u64>>(
        &mut self,
        name: &str,
        range: RangeInclusive<u64>,
    ) -> Result<Option<T>, RunLinkError> {
        self.take(name, |text| {
            let number = text.parse().ok().filter(|number| range.contains(number));
            number
                .and_then(|number| T::try_from(number).ok())
                .ok_or_else(|| format!("write a number from {} to {}", range.start(), range.end()))
        })
    }

    /// Removes the fields that name the start of the run. The first of `text`, `lesson`, `faults`
    /// and `incident` that is present decides its kind; without them it is a plain cluster.
    fn take_origin(&mut self) -> Result<SimOrigin, RunLinkError> {
        if let Some(text) = self.take("text", |text| Ok(text.to_owned()))? {
            let name = self
                .take("lesson", |name| Ok(name.to_owned()))?
                .unwrap_or_else(|| "lesson".to_owned());
            check_lesson(&name, &text)?;
            return Ok(SimOrigin::Lesson {
                name,
                text: Some(text),
                page: self.take_number("page", PAGES)?.unwrap_or(1),
            });
        }
        if let Some(name) = self.take("lesson", |name| parse_lesson_name(name, false))? {
            return Ok(SimOrigin::Lesson {
                name,
                text: None,
                page: self.take_number("page", PAGES)?.unwrap_or(1),
            });
        }

        if let Some(seed) = self.take_number("faults", 0..=u64::MAX)? {
            return Ok(SimOrigin::RandomFaults { seed });
        }

        let seed = self.take_number("seed", 0..=u64::MAX)?;
        if let Some(name) = self.take("incident", |name| parse_lesson_name(name, true))? {
            return Ok(SimOrigin::Incident { name, seed: seed.unwrap_or(1) });
        }

        Ok(SimOrigin::Cluster {
            seed: seed.ok_or(RunLinkError::NoRun)?,
            brokers: self.take_number("brokers", BROKERS)?.unwrap_or(3),
            dedicated_controllers: self
                .take_number("dedicated-controllers", 0..=DEDICATED_CONTROLLERS_MAX.into())?
                .unwrap_or(0),
            racks: self.take("racks", Racks::from_str)?.unwrap_or_default(),
            log_dirs: self.take_number("log-dirs", LOG_DIRS)?.unwrap_or(1),
        })
    }
}

/// Applies the limits of a link to a user's lesson, as if each wait took its whole timeout.
fn check_lesson(name: &str, text: &str) -> Result<(), RunLinkError> {
    let lesson = kafkarium_lessons::parse_lesson(name, text)
        .map_err(|error| RunLinkError::InvalidLesson(error.to_string()))?;
    if lesson.incident.is_some() {
        return Err(RunLinkError::InvalidLesson("it is an incident".to_owned()));
    }
    if text.lines().any(|line| redact_line(line) != line) {
        return Err(RunLinkError::InvalidLesson("it has a password".to_owned()));
    }

    let mut commands = Vec::new();
    let mut now = SimMoment { at: Instant::ZERO, step: None };
    for line in lesson.command_lines() {
        let time = match &line.action {
            LessonScriptAction::Advance(time) => *time,
            LessonScriptAction::Command(command) => {
                commands.push((now, Command::clone(command)));
                match **command {
                    Command::Wait { within: time, .. } | Command::Chaos { lasts: time, .. } => time,
                    _ => Duration::ZERO,
                }
            }
            _ => Duration::ZERO,
        };
        if time > TIME_MAX {
            return Err(RunLinkError::TooLate);
        }
        now.at = now.at + time;
    }

    RunLink { commands, until: Some(now), ..RunLink::demo(lesson.seed) }.check_limits()
}

/// The warning shows the version, so it cannot be any text.
fn parse_version(text: &str) -> Result<String, String> {
    let is_version = text.len() <= 32
        && text.chars().all(|one| one.is_ascii_alphanumeric() || ".-+".contains(one));
    if !is_version {
        return Err(format!("write a version, such as {VERSION}"));
    }
    Ok(text.to_owned())
}

fn parse_lesson_name(name: &str, is_incident: bool) -> Result<String, String> {
    match kafkarium_lessons::parse_builtin(name) {
        Some(lesson) if lesson.incident.is_some() == is_incident => Ok(lesson.name),
        Some(_) => Err(format!("write {}={name}", if is_incident { "lesson" } else { "incident" })),
        None => Err(match kafkarium_lessons::nearest_lesson_name(name) {
            Some(nearest) => format!("there is no such lesson: did you mean {nearest}?"),
            None => "there is no such lesson".to_owned(),
        }),
    }
}

fn parse_timed_command(text: &str) -> Result<(SimMoment, Command), String> {
    let (moment, line) =
        text.split_once(' ').ok_or("write a time and a command, such as 5+kill+2")?;
    Ok((parse_moment(moment)?, parse_command(line)?))
}

fn parse_timed_input(text: &str) -> Result<(SimMoment, IncidentInput), String> {
    const EXAMPLE: &str = "write a time and an input, such as 5+hint or 5+:start+2";
    let (moment, name) = text.split_once(' ').ok_or(EXAMPLE)?;
    let input = match name.strip_prefix(':') {
        Some(line) => IncidentInput::Command(Box::new(parse_command(line)?)),
        None => IncidentInput::from_name(name).ok_or(EXAMPLE)?,
    };
    Ok((parse_moment(moment)?, input))
}

fn parse_command(line: &str) -> Result<Command, String> {
    let command = parse_line(line).map_err(|error| error.to_string())?;
    match &command {
        Command::Wait { within: time, .. } | Command::Chaos { lasts: time, .. }
            if *time > TIME_MAX =>
        {
            Err(RunLinkError::TooLate.to_string())
        }
        command if matches!(command, Command::Console(_)) || command.is_for_sim_viewer() => {
            Err("a link has only commands that change the simulated cluster".to_owned())
        }
        _ => Ok(command.redacted()),
    }
}

fn format_moment(moment: SimMoment) -> String {
    let time = format!("{}.{:09}", moment.at.0 / 1_000_000_000, moment.at.0 % 1_000_000_000);
    let step = moment.step.map(|step| format!("_{step}")).unwrap_or_default();
    format!("{}{step}", time.trim_end_matches('0').trim_end_matches('.'))
}

fn parse_moment(text: &str) -> Result<SimMoment, String> {
    let (time, step) = match text.split_once('_') {
        Some((time, step)) => (time, Some(step)),
        None => (text, None),
    };
    let (seconds, fraction) = time.split_once('.').unwrap_or((time, ""));

    let nanoseconds = format!("{seconds}{fraction:0<9}").parse();
    match (nanoseconds, step.map(str::parse).transpose()) {
        (Ok(nanoseconds), Ok(step)) if !seconds.is_empty() && fraction.len() <= 9 => {
            Ok(SimMoment { at: Instant(nanoseconds), step })
        }
        _ => Err("write a time in seconds, such as 5.25".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_of(text: &str) -> String {
        text.parse::<RunLink>().expect_err(text).to_string()
    }

    #[test]
    fn a_link_keeps_its_text() {
        for text in [
            "lesson=leader-failover&page=4",
            "faults=12&at=10&screen=groups",
            "faults=12&partition=pay-1&broker=2&screen=partition",
            "incident=checkout-times-out&seed=7&input=5_9+choose+1&input=6_9+%3Astart+2&input=7+next&input=8+timer",
            "seed=7&brokers=5&racks=a%2Cb&log-dirs=2&do=0_0+demo&do=5.25_9114+produce+t+--value+a%26&at=8.000000001_14302",
        ] {
            let link: RunLink =
                format!("https://example.org/kafkarium.html#{text}").parse().expect(text);
            assert_eq!(link.to_string().replace("%22", "").replace("%27", ""), text);
        }
    }

    #[test]
    fn another_version_gets_a_warning_and_may_have_more_fields() {
        let warning = |text: &str| text.parse::<RunLink>().expect(text).version_warning();
        assert_eq!([warning("seed=1"), warning(&RunLink::demo(1).to_string())], [None, None]);
        assert!(warning("v=99.0.0&seed=1&new=1").is_some_and(|text| text.contains("99.0.0")));
    }

    #[test]
    fn a_load_counts_only_while_it_runs_and_at_the_rate_that_it_has() {
        let fits = |rate: &str, later: &str| {
            let text = format!("seed=1&do=1+produce+t+--rate+{rate}+--size+2KB&{later}&at=100");
            match text.parse::<RunLink>() {
                Ok(_) => true,
                Err(RunLinkError::TooManyRecords) => false,
                Err(error) => panic!("{text}: {error}"),
            }
        };

        for end in ["stop", "stop+t", "t+--kill", "t+--pause"] {
            assert!(fits("1000/s", &format!("do=2+produce+{end}")), "{end}");
            assert!(!fits("1000/s", &format!("do=99+produce+{end}")), "{end}");
        }
        assert!(!fits("1000/s", "do=2+produce+stop+other"));
        assert!(!fits("1000/s", "do=2+produce+t+--pause&do=3+produce+t+--resume"));
        assert!(fits("1000/s", "do=2+produce+t+--set-rate+1/s"));
        assert!(!fits("1/s", "do=2+produce+t+--set-rate+1000/s"));
    }

    #[test]
    fn an_invalid_link_names_its_mistake() {
        for (text, expected) in [
            ("", "names no run"),
            ("seed=x", "`seed=x` in the link: write a number"),
            ("seed=1&brokers=10", "from 1 to 9"),
            ("seed=1&seed=2", "`seed` does not belong"),
            ("v=visit+example.org&seed=1", "write a version"),
            ("lesson=leader-falover", "did you mean leader-failover?"),
            ("incident=leader-failover", "write lesson=leader-failover"),
            ("lesson=leader-failover&do=1+kill+1", "`do` does not belong"),
            ("seed=1&input=1+hint", "`input` does not belong"),
            ("incident=checkout-times-out&input=1+leave", "write a time and an input"),
            ("incident=checkout-times-out&input=3601+hint", "one hour"),
            (
                "incident=checkout-times-out&input=1+:produce+t+--size+50MB+--count+3",
                "at most 128 MiB",
            ),
            ("seed=1&do=heal", "write a time and a command"),
            ("seed=1&partition=pay", "`pay` is not a partition"),
            ("seed=1&broker=-1", "`broker=-1` in the link: write a number"),
            ("seed=1&at=-1", "write a time"),
            ("seed=1&at=1.0000000001", "write a time"),
            ("seed=1&at=3601", "one hour"),
            ("seed=1&do=1+wait+alive+%3D+0+--within+9h", "one hour"),
            ("seed=1&do=1+produce+t+--count+1000000000", "at most 128 MiB"),
            ("seed=1&do=1+produce+t+--size+50MB+--count+3", "at most 128 MiB"),
            ("seed=1&do=1+produce+t+--rate+1000/s&at=3600", "at most 128 MiB"),
            ("seed=1&do=1+screenshot+a.svg", "only commands that change"),
            ("seed=1&do=1+run+9h", "only commands that change"),
        ] {
            assert!(error_of(text).contains(expected), "{text}: {}", error_of(text));
        }
        assert!(
            error_of(&format!("seed=1{}", "&do=1+heal".repeat(2_000)))
                .contains("the limit is 16384")
        );
    }
}
