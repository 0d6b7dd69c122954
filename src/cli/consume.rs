//! `kafkarium consume TOPIC`: prints the records of any Kafka-compatible cluster, one per line.
//!
//! Invariants: records of a partition are printed in the order of their offsets. Without `--follow` the command ends at
//! the log end offsets that the leaders reported at the start. A closed pipe ends it without an error. A group member
//! commits only offsets of records that were printed, and leaves its group unless it is killed.
//!
//! Not here: the consumer and the group member (`client`), and the output format (`records`).

use super::exit::{Exit, Failure, Outcome};
use super::output::{self, Format};
use super::records::{Part, to_json, to_text};
use super::remote::Bootstrap;
use super::schemas::SchemaArgs;
use crate::cli::version::rate;
use crate::client::consumer::{ConsumerOptions, ConsumerRecord, Start};
use crate::client::member::Event;
use crate::client::metadata::WATCHED_MAX_AGE_MS;
use crate::cluster::workload::reading::{Reader, new_member_id};
use crate::common::admin::dial::Driver;
use crate::common::admin::rights::Right;
use crate::common::escape;
use crate::common::language::values::{From, unescaped};
use crate::common::language::{Consume as Wanted, GroupProtocol, Membership, ResetTo};
use crate::common::schemas::lexicon::Lexicon;
use crate::protocol::codec::Request;
use clap::Args;
use kafka_protocol::messages::{ConsumerGroupDescribeRequest, ShareGroupDescribeRequest};
use std::io::{self, BufWriter, IsTerminal, Write};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// How long one turn may wait.
const STEP: Duration = Duration::from_millis(250);
/// After this time without a record a message explains what the command waits for.
const QUIET_FOR: Duration = Duration::from_secs(2);
/// After this time without a byte a message names the missing response.
const SILENT_FOR: Duration = Duration::from_secs(30);
/// A member without partitions waits this long for some, unless it follows.
const NOTHING_FOR: Duration = Duration::from_secs(5);

/// Arguments of `consume`.
#[derive(Debug, Args)]
#[group(skip)]
pub struct Consume {
    #[command(flatten)]
    wanted: Wanted,
    #[command(flatten)]
    cluster: Bootstrap,
    #[command(flatten)]
    schemas: SchemaArgs,
    /// The parts to print before the value, separated by commas
    #[arg(long, value_enum, value_name = "PARTS", value_delimiter = ',', help_heading = "Output")]
    with: Vec<Part>,
    /// The separator between the parts [default: a tab]
    #[arg(long, value_name = "TEXT", default_value = "\t", hide_default_value = true, help_heading = "Output")]
    separator: String,
    /// The format of the records; `produce --format json` reads json
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = Format::Text, help_heading = "Output")]
    output: Format,
}

/// The start position of a consumer.
pub fn start(from: From) -> Start {
    match from {
        From::Earliest => Start::Earliest,
        From::Latest => Start::Latest,
        From::Offset(offset) => Start::Offset(offset),
        From::Last(records) => Start::BeforeEnd(i64::from(records)),
        From::Moment(at_ms) => Start::Timestamp(at_ms),
        From::Ago(ago) => {
            let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            Start::Timestamp(i64::try_from(since.saturating_sub(ago).as_millis()).unwrap_or(i64::MAX))
        }
    }
}

/// What people see while they wait: a line on standard error that goes away again.
struct Progress {
    began: Instant,
    shown_at: Instant,
    is_shown: bool,
    last_record: Instant,
    /// Bytes received so far, and since when there were no more.
    received: (u64, Instant),
    is_silent: bool,
}

impl Progress {
    fn new() -> Progress {
        let now = Instant::now();
        Progress { began: now, shown_at: now, is_shown: false, last_record: now, received: (0, now), is_silent: false }
    }

    /// Clears the progress line before other output.
    fn make_way(&mut self) {
        if std::mem::take(&mut self.is_shown) {
            escape::progress("");
        }
    }

    fn tell(&mut self, read: usize, driver: &Driver<Reader>, wanted: &Wanted) {
        let received = driver.received();
        if received != self.received.0 {
            self.received = (received, Instant::now());
            self.is_silent = false;
        } else if self.received.1.elapsed() > SILENT_FOR && !self.is_silent {
            self.is_silent = true;
            self.make_way();
            let last = driver.machine.silence(wanted).or(driver.last_failure().map(str::to_owned));
            let last = last.map(|reason| format!(" ({reason})")).unwrap_or_default();
            output::narrate(&format!("No broker has answered for {} s{last}; still asking.", SILENT_FOR.as_secs()));
        }
        // Over records on the same screen only while some are to come, and do not.
        let is_waiting = self.last_record.elapsed() > QUIET_FOR && !driver.machine.is_at_end();
        let may_show = !io::stdout().is_terminal() || is_waiting;
        if io::stderr().is_terminal() && may_show && self.shown_at.elapsed() > Duration::from_secs(1) {
            (self.shown_at, self.is_shown) = (Instant::now(), true);
            let seconds = self.began.elapsed().as_secs_f64();
            let (records_per_s, received) = (read as f64 / seconds, bytesize::ByteSize(received));
            escape::progress(&format!("{read} records, {}; {received} received", rate(records_per_s)));
        }
    }
}

impl Consume {
    /// Reads until the end, as many as were wanted, or until it is interrupted.
    pub fn run(&self) -> Outcome {
        let Wanted { topic, membership, .. } = &self.wanted;
        let explained = |failure| self.cluster.explained(failure, Right::to_read(topic), membership.group.as_deref());
        self.read_all().map_err(explained)
    }

    fn read_all(&self) -> Outcome {
        self.wanted.check().map_err(|reason| Failure::new(Exit::Usage, reason))?;
        if self.wanted.membership.group.is_some() {
            // A member changes what the others of its group get.
            self.cluster.may_change()?;
        }
        self.cluster.find_topic(&self.wanted.topic, false)?;
        let Membership { group, protocol, .. } = &self.wanted.membership;
        match protocol {
            GroupProtocol::Consumer if group.is_some() => {
                self.cluster.serves(Request::ConsumerGroupDescribe(ConsumerGroupDescribeRequest::default()))?;
            }
            GroupProtocol::Share if group.is_some() => {
                self.cluster.serves(Request::ShareGroupDescribe(ShareGroupDescribeRequest::default()))?;
            }
            _ => {}
        }
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(|error| Failure::new(Exit::Internal, error.to_string()))?;
        runtime.block_on(self.read())
    }

    async fn read(&self) -> Outcome {
        let options = ConsumerOptions {
            start: start(self.wanted.from),
            partitions: self.wanted.partition.clone(),
            read_committed: self.wanted.read_committed,
            rack: self.wanted.rack.clone(),
            metadata_max_age_ms: WATCHED_MAX_AGE_MS,
            ..ConsumerOptions::default()
        };
        let mut driver = Driver::open(Reader::new(&self.wanted, options, new_member_id), self.cluster.access()?);
        let lexicon = self.schemas.lexicon(&self.cluster)?;
        let mut out = BufWriter::with_capacity(1 << 16, escape::stdout());
        let mut read = 0;
        let ended = self.read_on(&mut driver, lexicon.as_deref(), &mut out, &mut read).await;
        self.leave(&mut driver).await;
        if io::stderr().is_terminal() {
            output::narrate(&format!("{read} records of {}", self.wanted.topic));
        }
        ended
    }

    /// Commits and leaves the group, unless an interrupt cancels this.
    async fn leave(&self, driver: &mut Driver<Reader>) {
        let now_ms = driver.now_ms();
        driver.machine.leave(now_ms);
        let interrupted = tokio::signal::ctrl_c();
        tokio::pin!(interrupted);
        while !driver.machine.is_gone() {
            tokio::select! {
                biased;
                _ = &mut interrupted => break,
                () = driver.step(STEP) => {}
            }
        }
        if !driver.machine.is_committed() {
            let group = self.wanted.membership.group.as_deref().unwrap_or_default();
            output::narrate(&format!(
                "{group}: the last offsets are not committed, so their records may be read again"
            ));
        }
    }

    async fn read_on(
        &self,
        driver: &mut Driver<Reader>,
        lexicon: Option<&Lexicon>,
        out: &mut impl Write,
        read: &mut usize,
    ) -> Outcome {
        let Wanted { from, follow, max, membership, .. } = &self.wanted;
        // Records after the end do not exist yet.
        let follows = *follow || *from == From::Latest || membership.reset == ResetTo::Latest;
        let wanted = usize::try_from(max.unwrap_or(u64::MAX)).unwrap_or(usize::MAX);
        let (mut progress, mut had_something) = (Progress::new(), Instant::now());
        let interrupted = tokio::signal::ctrl_c();
        tokio::pin!(interrupted);
        while *read < wanted {
            tokio::select! {
                biased;
                _ = &mut interrupted => break,
                () = driver.step(STEP) => {}
            }
            let records = driver.machine.take_records(wanted - *read);
            if !records.is_empty() {
                progress.last_record = Instant::now();
                progress.make_way();
            }
            for record in records {
                self.show(record, lexicon, out)?;
                *read += 1;
            }
            out.flush()?;
            driver.machine.processed();
            self.narrate(driver.machine.take_events());
            if let Some(reason) = driver.machine.take_errors().into_iter().next() {
                return Err(Failure::new(Exit::Failed, reason));
            }
            if !driver.machine.has_nothing() {
                had_something = Instant::now();
            }
            if !follows && (driver.machine.is_at_end() || had_something.elapsed() > NOTHING_FOR) {
                break;
            }
            progress.tell(*read, driver, &self.wanted);
        }
        progress.make_way();
        Ok(())
    }

    /// Prints the events of the group to standard error.
    fn narrate(&self, events: Vec<Event>) {
        let group = self.wanted.membership.group.as_deref().unwrap_or_default();
        for event in events {
            let sentence = match event {
                Event::Joined { generation, partitions } => {
                    format!(
                        "{group}: generation {generation}, {partitions} partitions of {} are assigned",
                        self.wanted.topic
                    )
                }
                Event::Lost(partitions) => {
                    format!("{group}: the group removed this member; it has lost {} partitions", partitions.len())
                }
                Event::Trouble(reason) => format!("{group}: {reason}"),
                Event::Assigned(_) | Event::Revoked(_) => continue,
            };
            if io::stderr().is_terminal() {
                output::narrate(&sentence);
            }
        }
    }

    fn show(&self, mut record: ConsumerRecord, lexicon: Option<&Lexicon>, out: &mut impl Write) -> Outcome {
        match self.output {
            Format::Text => {
                lexicon.map(|lexicon| lexicon.translate(&mut record));
                out.write_all(&to_text(&record, &self.with, &unescaped(&self.separator)))?;
            }
            Format::Json => serde_json::to_writer(&mut *out, &to_json(&record, lexicon)).map_err(io::Error::from)?,
        }
        out.write_all(b"\n").map_err(Failure::from)
    }
}
