//! The values of the command language, each with a parser (`FromStr`) and a format (`Display`).
//!
//! Invariant: `FromStr` parses the output of `Display` to the same value, without rounding.
//!
//! Not here: whether a broker, topic or partition exists (the host knows), and valid topic names
//! (the broker returns Kafka's error).

pub use crate::units::{ByteSize, format_duration_arg, parse_duration};

use crate::time::TimeArg;
use crate::{BrokerSelector, limits};
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use kafka_protocol::messages::ApiKey;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::ids::BrokerId;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// The id that stands for all clients of a broker at one end of a link. Kafka's protocol uses the
/// replica id -1 for clients too.
pub const CLIENTS: BrokerId = BrokerId(-1);

/// A partition in the notation `orders-0`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionArg {
    /// The topic's name.
    pub topic: String,
    /// The partition's number, from 0.
    pub partition: i32,
}

impl FromStr for PartitionArg {
    type Err = String;
    fn from_str(text: &str) -> Result<PartitionArg, String> {
        let error = || format!("`{text}` is not a partition: write orders-0");
        let (topic, number) = text.rsplit_once('-').ok_or_else(error)?;
        let partition = number
            .parse::<u32>()
            .ok()
            .and_then(|number| i32::try_from(number).ok())
            .ok_or_else(error)?;
        if topic.is_empty() || topic.contains(char::is_whitespace) {
            return Err(error());
        }
        Ok(PartitionArg { topic: crate::parse_topic_name(topic)?, partition })
    }
}

impl fmt::Display for PartitionArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// Reads a broker's id. Ours begin with 1, other clusters' with 0.
pub(crate) fn parse_broker_id(text: &str) -> Result<BrokerId, String> {
    match text.parse::<i32>() {
        Ok(id) if id >= 0 => Ok(BrokerId(id)),
        _ => Err(format!("`{text}` is not a broker: write its id, such as 2")),
    }
}

/// Reads `1,2,3`.
pub(crate) fn parse_broker_ids(text: &str) -> Result<Vec<BrokerId>, String> {
    text.split(',').map(|id| parse_broker_id(id.trim())).collect()
}

/// Writes `1,2,3`.
pub fn join_ids(ids: &[BrokerId]) -> String {
    ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

/// Writes `1,2,3`, or `none`.
pub fn join_ids_or_none(ids: &[BrokerId]) -> String {
    if ids.is_empty() { "none".to_owned() } else { join_ids(ids) }
}

/// Writes `1, 2, 3`, or `none`, for a sentence.
pub fn join_ids_with_spaces(ids: &[BrokerId]) -> String {
    join_ids_or_none(ids).replace(',', ", ")
}

/// Parses an ISO 8601 timestamp, such as `2026-01-31T12:00:00+02:00`, into milliseconds since 1970
/// UTC. A space may replace the `T` and precede the offset. Without an offset the time is UTC.
/// Returns `None` for an invalid text or a time before 1970.
pub fn parse_timestamp(text: &str) -> Option<i64> {
    let text = text.trim();
    // `git log --date=iso` has a blank there.
    let joined = text.replace(" +", "+").replace(" -", "-");
    let in_utc = |at: DateTime| Offset::UTC.to_timestamp(at);
    let at =
        joined.parse::<Timestamp>().or_else(|_| text.parse::<DateTime>().and_then(in_utc)).ok()?;
    Some(at.as_millisecond()).filter(|since| *since >= 0)
}

/// Replaces the escapes that shells leave in a text: `\t`, `\n`, `\r`, `\0` and `\\`. Any other
/// backslash stays.
pub fn unescape(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut rest = text.chars();
    while let Some(character) = rest.next() {
        let escaped = match (character, rest.as_str().chars().next()) {
            ('\\', Some('t')) => Some('\t'),
            ('\\', Some('n')) => Some('\n'),
            ('\\', Some('r')) => Some('\r'),
            ('\\', Some('0')) => Some('\0'),
            ('\\', Some('\\')) => Some('\\'),
            _ => None,
        };
        if escaped.is_some() {
            rest.next();
        }
        plain.push(escaped.unwrap_or(character));
    }
    plain
}

/// How a link's end at the clients is written.
pub(crate) const CLIENTS_KEYWORD: &str = "clients";

/// One side of a link: brokers, or the clients of those on the other side.
fn parse_link_side(text: &str) -> Result<Vec<BrokerId>, String> {
    let end =
        |word: &str| if word == CLIENTS_KEYWORD { Ok(CLIENTS) } else { parse_broker_id(word) };
    text.split(',').map(|word| end(word.trim())).collect()
}

/// Writes a link's end: `2`, `clients`.
pub fn format_link_end(end: BrokerId) -> String {
    if end == CLIENTS { CLIENTS_KEYWORD.to_owned() } else { end.to_string() }
}

/// The brokers of a rack (`broker.rack`), or all others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RackBrokersArg {
    pub rack: String,
    /// Whether it means the brokers that are not in the rack.
    pub is_outside: bool,
}

impl RackBrokersArg {
    /// Its brokers, of all brokers with their racks.
    ///
    /// # Errors
    /// If the rack does not exist, or no broker is outside it.
    pub fn select<'a>(
        &self,
        brokers: impl Iterator<Item = (BrokerId, Option<&'a str>)>,
    ) -> Result<Vec<BrokerId>, String> {
        let rack = self.rack.as_str();
        let brokers = brokers.collect::<Vec<_>>();
        let racks: std::collections::BTreeSet<&str> =
            brokers.iter().filter_map(|(_, rack)| *rack).collect();

        if racks.is_empty() {
            return Err(
                "the brokers have no racks: start the cluster with --racks a,b,c".to_owned()
            );
        }
        if !racks.contains(rack) {
            return Err(format!(
                "there is no rack {rack}: the racks are {}",
                Vec::from_iter(racks).join(", ")
            ));
        }

        let selected = brokers.iter().filter(|(_, own)| (*own == Some(rack)) != self.is_outside);
        let ids: Vec<BrokerId> = selected.map(|(id, _)| *id).collect();
        if ids.is_empty() { Err(format!("every broker is in rack {rack}")) } else { Ok(ids) }
    }
}

impl fmt::Display for RackBrokersArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}rack {}", if self.is_outside { "outside " } else { "" }, self.rack)
    }
}

/// Parses a rack at the beginning of the words. Returns it with the other words.
pub(crate) fn split_rack<'a>(words: &'a [&'a str]) -> Option<(RackBrokersArg, &'a [&'a str])> {
    match words {
        ["rack", rack, rest @ ..] => {
            Some((RackBrokersArg { rack: (*rack).to_owned(), is_outside: false }, rest))
        }
        ["outside", "rack", rack, rest @ ..] => {
            Some((RackBrokersArg { rack: (*rack).to_owned(), is_outside: true }, rest))
        }
        _ => None,
    }
}

/// Links between brokers, and between brokers and their clients: both ways (`1 2`) or one way
/// (`1>2`, in a shell `1 to 2`). Each side may name several ends, or a rack. A rack alone means its
/// links to all other brokers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkSelector {
    /// The ends on one side; the senders, if it is one way. [`CLIENTS`] stands for the clients.
    pub from: Vec<BrokerId>,
    /// The ends on the other side.
    pub to: Vec<BrokerId>,
    /// Only what `from` sends to `to`.
    pub one_way: bool,
    /// What `from` or `to` stands for, such as a rack. That side is empty until a host has resolved
    /// it.
    pub selectors: [Option<BrokerSelector>; 2],
}

impl LinkSelector {
    pub fn new(from: Vec<BrokerId>, to: Vec<BrokerId>, one_way: bool) -> LinkSelector {
        LinkSelector { from, to, one_way, selectors: [None, None] }
    }

    /// Every directed link meant: sender and receiver, each pair once, never a broker with itself.
    pub fn directed_links(&self) -> Vec<(BrokerId, BrokerId)> {
        let mut links = std::collections::BTreeSet::new();
        for &from in &self.from {
            for &to in self.to.iter().filter(|to| **to != from) {
                links.insert((from, to));
                if !self.one_way {
                    links.insert((to, from));
                }
            }
        }
        links.into_iter().collect()
    }
}

impl FromStr for LinkSelector {
    type Err = String;
    /// Parses the two sides of a link, with `to` or an arrow between them for one direction.
    /// Without a second side, a rack is paired with the brokers outside it, and a role with all
    /// nodes.
    fn from_str(text: &str) -> Result<LinkSelector, String> {
        let spaced = text.replace("->", " > ").replace('>', " > ");
        let words: Vec<&str> = spaced.split_whitespace().collect();
        let invalid = || {
            format!(
                "`{text}` is not a link: write 1 2 (both ways), 1 to 2 (one way), 1 clients, 1 \
                 controllers or rack a"
            )
        };

        let (from, from_selector, rest) = match (split_named_side(&words), words.as_slice()) {
            (Some((selector, rest)), _) => (Vec::new(), Some(selector), rest),
            (None, [from] | [from, "all"]) if *from != CLIENTS_KEYWORD => {
                parse_link_side(from).map_err(|_| invalid())?;
                return Err(format!(
                    "{}; `link cut {from} nodes` cuts {from} off from all others",
                    invalid()
                ));
            }
            (None, [from, rest @ ..]) if !rest.is_empty() => (parse_link_side(from)?, None, rest),
            (None, _) => return Err(invalid()),
        };

        let one_way = matches!(rest, [">" | "to", _, ..]);
        let rest = if one_way { &rest[1..] } else { rest };
        let (to, to_selector) = match (split_named_side(rest), rest, &from_selector) {
            (Some((selector, [])), ..) => (Vec::new(), Some(selector)),
            (None, [to], _) => (parse_link_side(to)?, None),
            (None, [], Some(BrokerSelector::Rack(rack))) => (
                Vec::new(),
                Some(BrokerSelector::Rack(RackBrokersArg {
                    is_outside: !rack.is_outside,
                    ..rack.clone()
                })),
            ),
            (None, [], Some(_)) => (Vec::new(), Some(BrokerSelector::Nodes)),
            _ => return Err(invalid()),
        };

        let link = LinkSelector { from, to, one_way, selectors: [from_selector, to_selector] };
        if link.selectors == [None, None] && link.directed_links().is_empty() {
            let message = if link.from.contains(&CLIENTS) {
                "clients have no link to each other"
            } else {
                "a broker has no link to itself"
            };
            return Err(message.to_owned());
        }
        Ok(link)
    }
}

/// The selector that the words start with, unless that is a list of ids, and the words after it.
fn split_named_side<'a>(words: &'a [&'a str]) -> Option<(BrokerSelector, &'a [&'a str])> {
    (1..=words.len().min(4)).find_map(|count| match words[..count].join(" ").parse() {
        Ok(BrokerSelector::Ids(_)) | Err(_) => None,
        Ok(selector) => Some((selector, &words[count..])),
    })
}

impl fmt::Display for LinkSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let between = if self.one_way { " to " } else { " " };
        let side = |ends: &[BrokerId], selector: &Option<BrokerSelector>| match selector {
            Some(selector) => selector.to_string(),
            None => ends.iter().copied().map(format_link_end).collect::<Vec<_>>().join(","),
        };
        write!(
            f,
            "{}{between}{}",
            side(&self.from, &self.selectors[0]),
            side(&self.to, &self.selectors[1])
        )
    }
}

/// The unit of time a rate counts in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RateTimeUnit {
    /// `/s`
    Second,
    /// `/m`
    Minute,
    /// `/h`
    Hour,
}

/// A number of records per unit of time: `50/s`, `6/m`. A bare number is per second.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordRate {
    /// How many, from 1.
    pub count: u32,
    /// In which time.
    pub per: RateTimeUnit,
}

impl RecordRate {
    /// The pause between two records that keeps the rate.
    pub fn interval(self) -> Duration {
        let unit = match self.per {
            RateTimeUnit::Second => Duration::from_secs(1),
            RateTimeUnit::Minute => Duration::from_mins(1),
            RateTimeUnit::Hour => Duration::from_hours(1),
        };
        unit / self.count
    }
}

impl FromStr for RecordRate {
    type Err = String;
    fn from_str(text: &str) -> Result<RecordRate, String> {
        let error = || format!("`{text}` is not a rate: write 50/s, 30/m or 5/h");
        let (count, unit) = text.split_once('/').unwrap_or((text, "s"));
        let count =
            count.trim().parse::<u32>().ok().filter(|count| *count > 0).ok_or_else(error)?;
        let per = match unit.trim() {
            "s" | "sec" | "second" => RateTimeUnit::Second,
            "m" | "min" | "minute" => RateTimeUnit::Minute,
            "h" | "hour" => RateTimeUnit::Hour,
            _ => return Err(error()),
        };

        let unit = RecordRate { count: 1, per }.interval();
        limits::RECORD_RATE.check(u64::from(count).div_ceil(unit.as_secs()))?;
        Ok(RecordRate { count, per })
    }
}

impl fmt::Display for RecordRate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let unit = match self.per {
            RateTimeUnit::Second => "s",
            RateTimeUnit::Minute => "m",
            RateTimeUnit::Hour => "h",
        };
        write!(f, "{}/{unit}", self.count)
    }
}

/// A throughput in bytes per second: `1MiB/s`. The `/s` may be left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ByteRate(pub ByteSize);

impl FromStr for ByteRate {
    type Err = String;
    fn from_str(text: &str) -> Result<ByteRate, String> {
        match text.strip_suffix("/s").unwrap_or(text).parse::<ByteSize>() {
            Ok(size) if size.0 > 0 => limits::BYTE_RATE.check(size.0).map(|()| ByteRate(size)),
            _ => Err(format!("`{text}` is not a throughput: write 64KiB/s or 1MiB/s")),
        }
    }
}

impl fmt::Display for ByteRate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/s", self.0)
    }
}

/// Reads a decimal with at most `places` places as an integer of that scale: `0.25` with 3 places
/// is 250.
fn parse_fixed_point(text: &str, places: usize) -> Option<u32> {
    let (integer, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    if integer.is_empty() || !digits(integer) || !digits(fraction) || fraction.len() > places {
        return None;
    }
    format!("{integer}{fraction:0<places$}").parse().ok()
}

/// Writes what [`parse_fixed_point`] reads, without needless zeros.
fn format_fixed_point(value: u32, places: u32) -> String {
    let unit = 10_u32.pow(places);
    let integer = value / unit;
    let fraction = value % unit;
    let fraction = format!("{fraction:0>width$}", width = places as usize);
    let fraction = fraction.trim_end_matches('0');
    if fraction.is_empty() { integer.to_string() } else { format!("{integer}.{fraction}") }
}

/// How fast the cluster's time runs against real time: `0.1` is ten times slower.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SpeedFactor {
    /// Cluster seconds per 1000 real seconds; never 0 (that is a pause).
    pub permille: u32,
}

impl SpeedFactor {
    /// Real time.
    pub const NORMAL: SpeedFactor = SpeedFactor { permille: 1_000 };
}

impl FromStr for SpeedFactor {
    type Err = String;
    fn from_str(text: &str) -> Result<SpeedFactor, String> {
        match parse_fixed_point(text.strip_suffix(['x', '×']).unwrap_or(text), 3) {
            Some(0) => Err("speed 0 is not possible: use `pause`".to_owned()),
            Some(permille) => Ok(SpeedFactor { permille }),
            None => Err(format!("`{text}` is not a speed: write 1, 0.5 or 0.1")),
        }
    }
}

impl fmt::Display for SpeedFactor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format_fixed_point(self.permille, 3))
    }
}

/// A bug of Kafka's history, by the name that `kafkarium sim --mutants` has for it, or none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MutantArg(pub Option<Mutant>);

impl MutantArg {
    /// The word for no bug.
    const NONE: &str = "none";

    /// Every valid name.
    pub fn names() -> impl Iterator<Item = &'static str> {
        std::iter::once(MutantArg::NONE).chain(Mutant::all().map(Mutant::name))
    }
}

impl FromStr for MutantArg {
    type Err = String;
    fn from_str(text: &str) -> Result<MutantArg, String> {
        match Mutant::by_name(text) {
            None if text != MutantArg::NONE => {
                Err(format!("`{text}` is not a known bug: `kafkarium sim --mutants` lists them"))
            }
            mutant => Ok(MutantArg(mutant)),
        }
    }
}

impl fmt::Display for MutantArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.map_or(MutantArg::NONE, Mutant::name))
    }
}

/// A share of messages: `20%`, `0.5%`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Percentage {
    /// The share in parts per million.
    pub per_million: u32,
}

impl FromStr for Percentage {
    type Err = String;
    fn from_str(text: &str) -> Result<Percentage, String> {
        match parse_fixed_point(text.strip_suffix('%').unwrap_or(text), 4) {
            Some(per_million) if per_million <= 1_000_000 && text.ends_with('%') => {
                Ok(Percentage { per_million })
            }
            _ => Err(format!("`{text}` is not a share: write 20% or 0.5%")),
        }
    }
}

impl fmt::Display for Percentage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", format_fixed_point(self.per_million, 4))
    }
}

/// By how much a clock is wrong: `+5s` ahead, `-500ms` behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SkewMillis {
    /// Milliseconds added to the true time.
    pub millis: i64,
}

impl FromStr for SkewMillis {
    type Err = String;
    fn from_str(text: &str) -> Result<SkewMillis, String> {
        let (behind, size) = match text.strip_prefix(['-', '−']) {
            Some(size) => (true, size),
            None => (false, text.strip_prefix('+').unwrap_or(text)),
        };
        let error = || format!("`{text}` is not a skew: write +5s (ahead) or -500ms (behind)");
        let size = parse_duration(size).map_err(|_| error())?;
        limits::CLOCK_SKEW.check_duration(size)?;

        let millis = i64::try_from(size.as_millis()).map_err(|_| error())?;
        Ok(SkewMillis { millis: if behind { -millis } else { millis } })
    }
}

impl fmt::Display for SkewMillis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.millis < 0 { '-' } else { '+' };
        write!(
            f,
            "{sign}{}",
            format_duration_arg(Duration::from_millis(self.millis.unsigned_abs()))
        )
    }
}

/// One setting: `retention.ms=1000`. The value may be empty and may hold further `=`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyValueArg {
    /// Kafka's name of it.
    pub key: String,
    /// Its value, as text.
    pub value: String,
}

impl FromStr for KeyValueArg {
    type Err = String;
    fn from_str(text: &str) -> Result<KeyValueArg, String> {
        match text.split_once('=') {
            Some((key, value)) if !key.trim().is_empty() => {
                Ok(KeyValueArg { key: key.trim().to_owned(), value: value.to_owned() })
            }
            _ => Err(format!("`{text}` is not a name with a value: write KEY=VALUE")),
        }
    }
}

impl fmt::Display for KeyValueArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.key, self.value)
    }
}

/// A replica assignment in the notation of Kafka's tools: `1:2:3,2:3:1` is two partitions, each
/// with its preferred leader first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaAssignmentArg(pub Vec<Vec<BrokerId>>);

impl FromStr for ReplicaAssignmentArg {
    type Err = String;
    fn from_str(text: &str) -> Result<ReplicaAssignmentArg, String> {
        let replicas = |part: &str| {
            part.split(':').map(|id| parse_broker_id(id.trim())).collect::<Result<Vec<_>, _>>()
        };
        text.split(',')
            .map(replicas)
            .collect::<Result<Vec<_>, _>>()
            .map(ReplicaAssignmentArg)
            .map_err(|reason| format!("{reason} (two partitions on three brokers: 1:2:3,2:3:1)"))
    }
}

impl fmt::Display for ReplicaAssignmentArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let part =
            |ids: &Vec<BrokerId>| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(":");
        f.write_str(&self.0.iter().map(part).collect::<Vec<_>>().join(","))
    }
}

/// The position at which a consumer starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConsumeStartPosition {
    /// The oldest record that is kept.
    Earliest,
    /// The end of the log.
    Latest,
    /// This offset in each partition.
    Offset(i64),
    /// This number of records before the end of each partition: `-10`.
    Last(u32),
    /// The first record with this timestamp or a later one: `5m`, `2026-01-31T12:00:00Z`.
    Time(TimeArg),
}

impl ConsumeStartPosition {
    /// Its time, if it is one.
    pub fn time(self) -> Option<TimeArg> {
        if let ConsumeStartPosition::Time(time) = self { Some(time) } else { None }
    }
}

impl FromStr for ConsumeStartPosition {
    type Err = String;
    fn from_str(text: &str) -> Result<ConsumeStartPosition, String> {
        match text {
            "earliest" | "beginning" | "start" => return Ok(ConsumeStartPosition::Earliest),
            "latest" | "end" => return Ok(ConsumeStartPosition::Latest),
            _ => {}
        }
        if let Some(last) = text.strip_prefix('-').and_then(|last| last.parse().ok()) {
            return Ok(ConsumeStartPosition::Last(last));
        }
        if let Some(offset) = text.parse().ok().filter(|offset| *offset >= 0) {
            return Ok(ConsumeStartPosition::Offset(offset));
        }
        text.parse().map(ConsumeStartPosition::Time).map_err(|_| {
            format!(
                "`{text}` is not a start position: write earliest, latest, 120, -10, 5m or \
                 2026-01-31T12:00:00Z"
            )
        })
    }
}

impl fmt::Display for ConsumeStartPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConsumeStartPosition::Earliest => f.write_str("earliest"),
            ConsumeStartPosition::Latest => f.write_str("latest"),
            ConsumeStartPosition::Offset(offset) => offset.fmt(f),
            ConsumeStartPosition::Last(last) => write!(f, "-{last}"),
            ConsumeStartPosition::Time(time) => time.fmt(f),
        }
    }
}

/// The new offsets of `group reset`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResetPosition {
    /// A position in the log, as for `consume --from`.
    Log(ConsumeStartPosition),
    /// This number of offsets after the committed one: `+1`.
    Forward(u64),
    /// This number of offsets before the committed one. Only `--shift-by` expresses it.
    Back(u64),
}

impl FromStr for ResetPosition {
    type Err = String;
    fn from_str(text: &str) -> Result<ResetPosition, String> {
        let position = match text.strip_prefix('+') {
            Some(count) => count.parse().ok().map(ResetPosition::Forward),
            None => None,
        };
        position.or_else(|| text.parse().ok().map(ResetPosition::Log)).ok_or_else(|| {
            format!(
                "`{text}` is not a start position: write earliest, latest, 120, +1, -10, 5m or \
                 2026-01-31T12:00:00Z"
            )
        })
    }
}

impl fmt::Display for ResetPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ResetPosition::Log(position) => position.fmt(f),
            ResetPosition::Forward(count) => write!(f, "+{count}"),
            ResetPosition::Back(count) => write!(f, "--shift-by -{count}"),
        }
    }
}

/// The name of an API of clients or between brokers. Parsing ignores case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApiNameArg(pub &'static str);

/// The APIs between brokers (`PeerRequest::api_name`).
const INTER_BROKER_APIS: [&str; 18] = [
    "AddPartitionsToTxn",
    "AllocateProducerIds",
    "AlterPartition",
    "BeginQuorumEpoch",
    "BrokerHeartbeat",
    "BrokerRegistration",
    "DeleteShareGroupState",
    "EndQuorumEpoch",
    "Fetch",
    "FetchSnapshot",
    "Forward",
    "InitializeShareGroupState",
    "QuorumFetch",
    "ReadShareGroupState",
    "ReadShareGroupStateSummary",
    "Vote",
    "WriteShareGroupState",
    "WriteTxnMarkers",
];

impl FromStr for ApiNameArg {
    type Err = String;
    fn from_str(text: &str) -> Result<ApiNameArg, String> {
        let of_clients = kafkarium_protocol::api::ApiKey::ALL.iter().map(|api| api.name());
        INTER_BROKER_APIS
            .into_iter()
            .chain(of_clients)
            .find(|name| name.eq_ignore_ascii_case(text))
            .map(ApiNameArg)
            .ok_or_else(|| {
                format!(
                    "`{text}` is not an API that brokers send here: write one such as Produce, \
                     Fetch, AlterPartition or Vote"
                )
            })
    }
}

impl fmt::Display for ApiNameArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

/// A request's name in Kafka's protocol, whatever its case: `Produce`, `AlterPartition`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApiKeyArg(pub ApiKey);

impl FromStr for ApiKeyArg {
    type Err = String;
    fn from_str(text: &str) -> Result<ApiKeyArg, String> {
        ApiKey::iter()
            .find(|key| format!("{key:?}").eq_ignore_ascii_case(text))
            .map(ApiKeyArg)
            .ok_or_else(|| {
                format!(
                    "`{text}` is not an API of Kafka: write one such as Produce, Fetch or Metadata"
                )
            })
    }
}

impl fmt::Display for ApiKeyArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0)
    }
}
