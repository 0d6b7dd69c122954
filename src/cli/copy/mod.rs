//! `kafkarium copy FROM TO`: copies topics, their records and the positions of consumer groups from one cluster to another.
//!
//! Invariants: each record is written once, however often the copy is interrupted and resumed. The command changes nothing else: an existing topic
//! keeps its settings, and a group with members keeps its offsets.
//!
//! Not here: which topics and records are copied (`plan`), reading and writing (`cluster::workload::transfer`).

mod changes;
mod groups;
mod hold;
mod patterns;
mod plan;
mod progress;
mod rights;

use super::exit::{Exit, Failure, Outcome};
use super::output::{self, Format};
use super::produce::now_ms;
use super::remote::Bootstrap;
use super::signals::ending_signal;
use crate::client::copying::{Copying, Lane, Progress as Copied};
use crate::client::metadata::TopicPartition;
use crate::cluster::workload::transfer::End;
use crate::cluster::workload::transfer::copy::{self, Order, Sight};
use crate::common::admin::copies;
use crate::common::admin::groups::offsets;
use crate::common::language::Reply;
use crate::common::language::condition::{self, Query};
use crate::common::language::values::From;
use crate::sorted::{SortedMap, Sorting};
use changes::{Changes, Watch};
use clap::Args;
use groups::{Ending, Groups, Pursuit};
use hold::{Hold, notes};
use patterns::{Pattern, Rename};
use plan::{Plan, Planned, failed};
use progress::Progress;
pub(super) use progress::span;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// So often in a row a copy is taken up again that does not get anywhere.
const ATTEMPTS_MAX: u32 = 10;
/// The pause before that.
const PAUSE: Duration = Duration::from_millis(500);

/// What there is to know beyond the options.
const MORE: &str = "\
The copy writes in transactions that also commit its progress. After an interruption, run the same command again: it resumes, and writes no record \
twice. Keys, headers, timestamps and partitions stay the same, offsets do not. Records of aborted transactions are not copied.";

/// Arguments of `copy`.
#[derive(Debug, Args)]
#[command(after_long_help = MORE)]
pub struct Copy {
    /// The source cluster: a name from `kafkarium clusters`, or bootstrap servers
    #[arg(value_name = "FROM")]
    from: String,
    /// The target cluster, in the same form
    #[arg(value_name = "TO")]
    to: String,
    /// The topics, separated by commas; 'orders-*' matches a prefix [default: all except internal topics]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', help_heading = "Source")]
    topics: Vec<Pattern>,
    /// The first record: earliest, an offset, -1000 (the last thousand of each partition), 2h (the last two hours) or a timestamp
    #[arg(long, value_name = "WHERE", default_value = "earliest", allow_hyphen_values = true, help_heading = "Source")]
    since: From,
    /// The last record: 1h (an hour ago) or a timestamp [default: the end when the copy starts]
    #[arg(long, value_name = "WHEN", value_parser = moment, help_heading = "Source")]
    until: Option<From>,
    /// Copy only records that match a filter of the Records screen: value.total > 100 and key ~ "eu-"
    #[arg(long = "where", value_name = "CONDITION", help_heading = "Source")]
    condition: Option<String>,
    /// The highest number of records per partition
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..), help_heading = "Source")]
    max: Option<u64>,
    /// Copy the positions of these consumer groups, separated by commas; '*' matches all
    #[arg(long, value_name = "NAMES", value_delimiter = ',', help_heading = "Source")]
    groups: Vec<Pattern>,
    /// Keep copying new records until interrupted
    #[arg(long, conflicts_with = "until", help_heading = "Source")]
    follow: bool,
    /// New names for topics, separated by commas: orders=orders-copy or '*=copy-*'
    #[arg(long, value_name = "OLD=NEW", value_delimiter = ',', help_heading = "Target")]
    rename: Vec<Rename>,
    /// Replication factor of new topics [default: as in the source, at most the number of brokers]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..), help_heading = "Target")]
    replication_factor: Option<u16>,
    /// Append to topics that already have other records
    #[arg(long, help_heading = "Target")]
    append: bool,
    /// Continue after records that the source has deleted before they were copied [default: stop there]
    #[arg(long, help_heading = "Source")]
    allow_gaps: bool,
    /// Show what would be copied, and copy nothing
    #[arg(long)]
    dry_run: bool,
    #[arg(skip)]
    changes: Arc<Changes>,
    /// A client configuration for FROM, with TLS and login settings
    #[arg(long, value_name = "FILE", help_heading = "Connection")]
    from_config: Option<PathBuf>,
    /// A client configuration for TO
    #[arg(long, value_name = "FILE", help_heading = "Connection")]
    to_config: Option<PathBuf>,
    /// Accept any certificate of both clusters. Insecure: others on the network can read and change the traffic
    #[arg(long, help_heading = "Connection")]
    insecure: bool,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = Format::Text, help_heading = "Output")]
    output: Format,
}

/// A time, and no other place.
fn moment(text: &str) -> Result<From, String> {
    match text.parse()? {
        from @ (From::Ago(_) | From::Moment(_)) => Ok(from),
        _ => Err(format!("`{text}` is not a time: write 1h (an hour ago) or 2026-01-31T12:00:00Z")),
    }
}

/// Both clusters.
struct Sides {
    from: Bootstrap,
    to: Bootstrap,
}

impl Copy {
    /// Copies until the end or an interrupt. With `--follow` it restarts after its records when the source gets new
    /// partitions or topics.
    pub fn run(&self) -> Outcome {
        self.once()?;
        while self.changes.take() {
            output::narrate("The original has other topics or partitions than before: the copy continues with them.");
            self.once()?;
        }
        Ok(())
    }

    fn once(&self) -> Outcome {
        let text = self.condition.as_deref().unwrap_or_default();
        let query = condition::parse(text, now_ms(), 0).map_err(|reason| Failure::new(Exit::Usage, reason))?;
        let sides = Sides {
            from: Bootstrap::of(&self.from, self.from_config.as_ref(), self.insecure)?,
            to: Bootstrap::of(&self.to, self.to_config.as_ref(), self.insecure)?,
        };
        sides.to.may_change()?;
        let plan = Plan::make(self, &sides.from, &sides.to)?;
        let groups = groups::find(&self.groups, &plan, &sides.from, true)?;
        let mut hold = None;
        if !self.dry_run {
            hold = Some(Hold::take(&plan, &sides.to)?);
        }
        let notes = notes(&plan, &sides.to)?;
        let progress = plan.progress(&notes);
        if !self.append {
            plan.refuse_others(&progress, &self.changes, &sides.to)?;
        }
        let Some(hold) = hold else { return self.rehearse(&plan, &progress, &groups) };
        make_topics(&plan, &sides.to)?;
        begin(&plan, &progress, &hold, &sides.to)?;
        let (lanes, end) = self.carry_out(&plan, &query, &groups, &sides, hold)?;
        self.tell(&plan, &lanes)?;
        if end == End::Interrupted && !self.follow {
            return Err(failed("interrupted before the end: run the same command again to resume".to_owned()));
        }
        // While it followed they have gone on.
        let groups = if self.follow { groups::find(&self.groups, &plan, &sides.from, true)? } else { groups };
        self.place_groups(&groups, &lanes, &sides.to)
    }

    /// Prints what would be copied.
    fn rehearse(&self, plan: &Plan, progress: &SortedMap<TopicPartition, (Copied, bool)>, groups: &Groups) -> Outcome {
        let mut rows = Vec::new();
        for topic in &plan.topics {
            let spans = plan.spans.iter().filter(|(at, _)| at.topic == topic.from);
            let left = spans.map(|(at, (_, end))| u64::try_from(end - progress[at].0.next).unwrap_or(0));
            let left = left.map(|left| left.min(self.max.unwrap_or(u64::MAX))).sum::<u64>();
            let settings: SortedMap<&str, &str> =
                topic.settings.own.iter().map(|setting| (setting.key.as_str(), setting.value.as_str())).collect();
            let replicas = if topic.is_there { "as it is".to_owned() } else { topic.replicas.to_string() };
            let row = [topic.from.clone(), topic.to.clone(), topic.partitions.to_string(), replicas, left.to_string()];
            let data = json!({
                "topic": topic.from, "copy": topic.to, "partitions": topic.partitions, "exists": topic.is_there,
                "replicas": topic.replicas, "settings": settings, "records_at_most": left,
            });
            rows.push((row, data));
        }
        self.print(["TOPIC", "COPY", "PARTITIONS", "REPLICAS", "RECORDS AT MOST"], rows)?;
        if !groups.is_empty() {
            output::narrate(&format!("Groups: {}.", groups.keys().cloned().collect::<Vec<_>>().join(", ")));
        }
        output::narrate("Nothing has changed: without --dry-run it is copied.");
        Ok(())
    }

    fn print<const N: usize>(&self, heading: [&str; N], rows: Vec<([String; N], Value)>) -> Outcome {
        if self.output == Format::Json {
            return rows.iter().try_for_each(|(_, data)| output::json(data));
        }
        let rows: Vec<Vec<String>> = rows.into_iter().map(|(row, _)| row.to_vec()).collect();
        output::text(&crate::common::admin::table(&heading, &rows))
    }

    /// The range to copy of each partition, as far as it is known.
    fn lanes(&self, plan: &Plan, groups: &Groups, sides: &Sides) -> Result<SortedMap<TopicPartition, Lane>, Failure> {
        let mut progress = plan.progress(&notes(plan, &sides.to)?);
        let names: Vec<String> = plan.topics.iter().map(|topic| topic.to.clone()).collect();
        let settings = copies::visible_settings(&names, &mut sides.to.persistent()?).map_err(failed)?;
        let lane = |(from, to, topic): (&TopicPartition, TopicPartition, &Planned)| {
            let mut marks: Vec<i64> = groups.values().filter_map(|offsets| offsets.get(from).copied()).collect();
            marks.order();
            let bytes_max = settings.get(&to.topic).map_or(topic.settings.bytes_max, |settings| settings.bytes_max);
            let lane = Lane {
                to,
                end: (!self.follow).then_some(plan.spans[from].1),
                most: self.max.unwrap_or(u64::MAX),
                bytes_max,
                marks,
                progress: progress.remove(from).expect("every partition has one").0,
            };
            (from.clone(), lane)
        };
        let mut lanes = plan.partitions().map(lane).collect();
        if changes::check(&mut lanes, self.allow_gaps, &sides.from)? {
            self.changes.tell();
        }
        Ok(lanes)
    }

    /// Copies, and updates the positions of groups meanwhile.
    fn carry_out(
        &self,
        plan: &Plan,
        query: &Query,
        groups: &Groups,
        sides: &Sides,
        hold: Hold,
    ) -> Result<(SortedMap<TopicPartition, Lane>, End), Failure> {
        let pursuit = (self.follow && !self.groups.is_empty()).then(Pursuit::default);
        std::thread::scope(|scope| {
            if let Some(pursuit) = &pursuit {
                scope.spawn(|| pursuit.run(|| groups::find(&self.groups, plan, &sides.from, false), &sides.to));
            }
            let _ending = Ending(pursuit.as_ref());
            self.go_on((plan, query, groups), sides, hold, pursuit.as_ref())
        })
    }

    /// Copies, and continues after a transaction was aborted.
    fn go_on(
        &self,
        (plan, query, groups): (&Plan, &Query, &Groups),
        sides: &Sides,
        mut hold: Hold,
        pursuit: Option<&Pursuit>,
    ) -> Result<(SortedMap<TopicPartition, Lane>, End), Failure> {
        let mut order = Order {
            from: sides.from.access()?,
            to: sides.to.access()?,
            group: plan.name.clone(),
            transactional_id: String::new(),
            query: query.clone(),
        };
        let internal = |error: std::io::Error| Failure::new(Exit::Internal, error.to_string());
        let is_ending = ending_signal().map_err(internal)?;
        let _watch = Watch::begin(self, plan, &sides.from, &is_ending)?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(internal)?;
        let starts: SortedMap<TopicPartition, i64> =
            plan.partitions().map(|(from, to, _)| (to, plan.spans[from].0)).collect();
        let start = |lane: &Lane| starts.get(&lane.to).copied().unwrap_or(0);
        let (mut attempts, mut progress) = (0, Progress::new());
        loop {
            order.transactional_id.clone_from(&hold.producer);
            let mut copying = Copying::new(self.lanes(plan, groups, sides)?);
            let before = copied(&copying);
            let mut see = |sight: Sight<'_>| {
                progress.see(sight, start, self.follow);
                pursuit.iter().for_each(|pursuit| pursuit.answer(|from| sight.copying.lane(from)));
            };
            let end = runtime.block_on(copy::run(&order, &mut copying, &hold.claim, &is_ending, &mut see));
            progress.make_way();
            match end {
                End::Done | End::Interrupted => {
                    let lanes = copying.lanes().map(|(from, lane)| (from.clone(), lane.clone())).collect();
                    return Ok((lanes, end));
                }
                End::Failed(reason) => return Err(broken(&rights::named(plan, sides, reason))),
                End::Replaced if hold.claim.holds() => {
                    return Err(broken(&format!("another producer has the transactional id {}", hold.producer)));
                }
                End::GivenUp(reason) => {
                    attempts = if copied(&copying) == before { attempts + 1 } else { 1 };
                    if attempts > ATTEMPTS_MAX {
                        return Err(broken(&format!("{reason}, {ATTEMPTS_MAX} times")));
                    }
                    std::thread::sleep(PAUSE);
                }
                End::Replaced => {}
            }
            // After a long suspension the lock has to be acquired again.
            hold = hold.renewed(plan, &sides.to)?;
        }
    }

    /// Prints what was copied.
    fn tell(&self, plan: &Plan, lanes: &SortedMap<TopicPartition, Lane>) -> Outcome {
        if self.changes.is_new() {
            return Ok(());
        }
        let row = |topic: &Planned| {
            let own = lanes.iter().filter(|(from, _)| from.topic == topic.from);
            let copied: u64 = own.map(|(_, lane)| lane.progress.copied).sum();
            let row = [topic.from.clone(), topic.to.clone(), topic.partitions.to_string(), copied.to_string()];
            let data = json!({
                "topic": topic.from, "copy": topic.to, "partitions": topic.partitions, "records": copied,
            });
            (row, data)
        };
        self.print(["TOPIC", "COPY", "PARTITIONS", "RECORDS"], plan.topics.iter().map(row).collect())
    }

    /// Commits the position of each group in the copy.
    fn place_groups(&self, groups: &Groups, lanes: &SortedMap<TopicPartition, Lane>, to: &Bootstrap) -> Outcome {
        if self.changes.is_new() {
            return Ok(());
        }
        let mut trouble = None;
        for (name, stands) in groups {
            let offsets = groups::places(stands, |from| lanes.get(from));
            let is_early = |(from, offset): (&TopicPartition, &i64)| {
                lanes[from].progress.places.find(*offset).is_some_and(|place| !place.is_exact)
            };
            if stands.iter().any(is_early) {
                output::narrate(&format!(
                    "{name} has moved since the copy began: some of its records come again there."
                ));
            }
            match offsets::put(name, &offsets, true, &mut to.remote()?) {
                Reply::Done { data, .. } if self.output == Format::Json => output::json(&data)?,
                Reply::Done { text, .. } => output::text(&format!("\n{name}\n{text}"))?,
                Reply::Failed { reason, .. } => {
                    output::narrate(&reason);
                    trouble.get_or_insert_with(|| failed("not every group has its place".to_owned()));
                }
            }
        }
        trouble.map_or(Ok(()), Err)
    }
}

/// The failure of a copy that has started.
fn broken(reason: &str) -> Failure {
    failed(format!("{reason}\nRun the same command again to resume the copy."))
}

fn copied(copying: &Copying) -> i64 {
    copying.lanes().map(|(_, lane)| lane.progress.next).sum()
}

/// Makes the topics that are not there.
fn make_topics(plan: &Plan, to: &Bootstrap) -> Outcome {
    changes::grow(plan, to)?;
    for topic in plan.topics.iter().filter(|topic| !topic.is_there) {
        let partitions = i32::try_from(topic.partitions).unwrap_or(i32::MAX);
        let replicas = i16::try_from(topic.replicas).unwrap_or(i16::MAX);
        let left_out = copies::create(&topic.to, partitions, replicas, &topic.settings.own, &mut to.remote()?);
        let left_out = left_out.map_err(failed)?;
        if !left_out.is_empty() {
            let settings: Vec<String> = left_out.iter().map(ToString::to_string).collect();
            output::narrate(&format!("{} is made without {}.", topic.to, settings.join(", ")));
        }
    }
    Ok(())
}

/// Stores the start offset of each partition, so that a resumed copy starts there too.
fn begin(plan: &Plan, progress: &SortedMap<TopicPartition, (Copied, bool)>, hold: &Hold, to: &Bootstrap) -> Outcome {
    let fresh = plan.partitions().filter(|(from, ..)| !progress[*from].1);
    let notes: SortedMap<TopicPartition, (i64, String)> =
        fresh.map(|(from, to, _)| (to, (0, progress[from].0.to_string()))).collect();
    if notes.is_empty() {
        return Ok(());
    }
    offsets::keep(&plan.name, &notes, &hold.claim.seat(), &mut to.persistent()?).map_err(failed)
}
