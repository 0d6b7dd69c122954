//! The state of the Records screen: the records that were read, their selection, and the filter.
//!
//! Invariants: at most [`MAX_RECORDS`] records are kept. In follow mode the oldest are dropped; otherwise reading stops when
//! the limit is reached. A record is stored once, and the selected one stays selected.
//!
//! Not here: keys (`update`), drawing (`view`), and reading, which the cluster does.

use super::formats::RecordDisplayFormat;
use crate::list::ListState;
use crate::numbers::{format_count, format_duration, format_offset, format_time_of_day};
use crate::screen::Screen;
use crate::widgets::json::StyledJsonLine;
use kafkarium_command::record_filter::RecordFilter;
use kafkarium_command::values::parse_duration;
use kafkarium_command::{DisplayRecord, record_filter as query};
use kafkarium_view::{ClusterView, PartitionName, TailStart, TailUpdate, TopicTailRequest};
use std::collections::BTreeMap;
use std::sync::Arc;
use tui_input::Input;

/// How many records are kept.
pub const MAX_RECORDS: usize = 2_000;
/// The records of each partition that are read at first.
const INITIAL_RECORDS: u32 = 50;
/// The further records of each partition that are read when the user moves past the oldest one.
const PAGE_RECORDS: u32 = 100;
/// The start of a search, unless the user chose another one.
const ALL_RECORDS_LABEL: &str = "all records";
/// The most records in one batch.
const MAX_BATCH: usize = 500;

/// Identifies a record, in the order of the list: time, partition, offset.
pub(crate) type RecordSortKey = (i64, i32, i64);

/// The field in the query bar that the user edits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordsQueryBarField {
    /// Which records.
    Where,
    Offset,
    Time,
}

/// A field that the user edits.
#[derive(Debug, Clone)]
pub struct RecordsQueryFieldEdit {
    pub field: RecordsQueryBarField,
    pub input: Input,
}

/// The value of the shown record, in lines. It may be long, so it is broken once and not for every view.
#[derive(Debug, Clone, Default)]
pub struct ValueLinesCache {
    /// The record, the width, and the format.
    pub cache_key: Option<(RecordSortKey, u16, RecordDisplayFormat)>,
    /// The lines, each in parts with what they are.
    pub lines: Vec<StyledJsonLine>,
}

/// The state of the Records screen: the read request, the records that were read, and the selection.
#[derive(Debug, Clone)]
pub struct RecordsScreen {
    pub topic: Arc<str>,
    /// The screen that `Esc` returns to.
    pub opened_from: Screen,
    pub request: TopicTailRequest,
    /// The condition, as the user typed it.
    pub condition: String,
    /// The start position, in words.
    pub start_label: String,
    /// The field that the user edits.
    pub prompt: Option<RecordsQueryFieldEdit>,
    /// The records so far.
    pub records: BTreeMap<RecordSortKey, DisplayRecord>,
    /// The list of the records; without a selection the newest is shown in follow mode, else the first.
    pub list: ListState<RecordSortKey>,
    /// The number of records that were read.
    pub read: u64,
    /// Of those, the ones that meet the condition.
    pub matched: u64,
    /// Records that came faster than they could be shown.
    pub skipped: u64,
    /// Records up to the end that were not read yet.
    pub remaining: u64,
    /// The user stopped the reading.
    pub is_stopped: bool,
    /// Why there are no records.
    pub error: String,
    pub format: RecordDisplayFormat,
    /// The highest offset that was read in each partition.
    newest_offsets: BTreeMap<i32, i64>,
    /// The oldest record at the last request for older ones.
    paged_from: Option<RecordSortKey>,
    /// The record gets the keys, not the list.
    pub is_detail_focused: bool,
    /// The first visible line of the record.
    pub detail_line: usize,
    /// The lines of its value.
    pub formatted: ValueLinesCache,
    /// The time of the last view, to notice that time went back.
    pub last_view_ms: u64,
    /// Only records up to this time are shown, in milliseconds since 1970 UTC, if the user views the past.
    pub until_ms: Option<i64>,
}

impl RecordsScreen {
    /// The newest records of a topic, followed.
    pub fn new(topic: &str) -> RecordsScreen {
        let request = TopicTailRequest {
            topic: topic.to_owned(),
            from: TailStart::Last(INITIAL_RECORDS),
            ..TopicTailRequest::default()
        };
        RecordsScreen {
            topic: Arc::from(topic),
            opened_from: Screen::Topics,
            request,
            condition: String::new(),
            start_label: default_start_offset_label(),
            prompt: None,
            records: BTreeMap::new(),
            list: ListState::default(),
            read: 0,
            matched: 0,
            skipped: 0,
            remaining: 0,
            is_stopped: false,
            error: String::new(),
            format: RecordDisplayFormat::default(),
            newest_offsets: BTreeMap::new(),
            paged_from: None,
            is_detail_focused: false,
            detail_line: 0,
            formatted: ValueLinesCache::default(),
            last_view_ms: 0,
            until_ms: None,
        }
    }

    /// The records of a topic from the start position of `consume`.
    pub(crate) fn starting_at(topic: &str, from: TailStart) -> RecordsScreen {
        let mut screen = RecordsScreen::new(topic);
        screen.request.from = from;
        screen.start_label = match from {
            TailStart::Last(records) => format!("last {} of each", format_count(records.into())),
            TailStart::End => "now on".to_owned(),
            _ => "the start".to_owned(),
        };
        screen
    }

    /// Whether new records are read, and are listed first.
    pub(crate) fn is_following(&self) -> bool {
        !self.request.from.reads_every_record()
    }

    /// How many records can be taken now.
    pub(crate) fn remaining_capacity(&self) -> usize {
        if self.is_stopped {
            return 0;
        }
        if self.is_following() { MAX_BATCH } else { MAX_RECORDS.saturating_sub(self.records.len()).min(MAX_BATCH) }
    }

    /// Whether a search through the existing records is in progress.
    pub(crate) fn is_searching(&self) -> bool {
        self.is_filtered()
            && !self.is_following()
            && !self.is_stopped
            && self.remaining > 0
            && self.remaining_capacity() > 0
    }

    /// How much of the existing records was read, in percent.
    pub(crate) fn percent_read(&self) -> u64 {
        self.read.saturating_mul(100) / (self.read + self.remaining).max(1)
    }

    /// Drops all records before they are read again.
    pub(crate) fn clear_records(&mut self) {
        self.records.clear();
        self.formatted = ValueLinesCache::default();
        self.list.selected = None;
        self.detail_line = 0;
        self.read = 0;
        self.matched = 0;
        self.skipped = 0;
        self.remaining = 0;
        self.is_stopped = false;
        self.request.is_paging = false;
        self.paged_from = None;
        self.newest_offsets.clear();
        self.error.clear();
    }

    /// Adds new records.
    pub fn add_batch(&mut self, batch: TailUpdate) {
        self.error = batch.problem;
        self.skipped += batch.skipped;
        self.read += batch.read;
        self.remaining = batch.left;
        self.matched += batch.records.len() as u64;
        for record in batch.records {
            let newest = self.newest_offsets.entry(record.partition).or_default();
            *newest = record.offset.max(*newest);
            self.records.insert((record.timestamp_ms, record.partition, record.offset), record);
        }
        while self.records.len() > MAX_RECORDS {
            let newest = self.records.last_key_value().map(|(position, _)| *position);
            let keeps_oldest = self.request.is_paging && self.list.selected.is_some() && self.list.selected != newest;
            let _ = if keeps_oldest { self.records.pop_last() } else { self.records.pop_first() };
        }
        if let Some(selected) = self.list.selected.filter(|position| !self.records.contains_key(position)) {
            // It is no longer kept, so the oldest record replaces it.
            self.list.selected = self.records.range(selected..).next().map(|(position, _)| *position);
        }
    }

    /// The records in the order of the list.
    pub fn iter_in_list_order(&self) -> Box<dyn Iterator<Item = (&RecordSortKey, &DisplayRecord)> + '_> {
        if self.is_following() { Box::new(self.listed_records().rev()) } else { Box::new(self.listed_records()) }
    }

    /// The visible records, in the order of time. In the past these are the older ones of those that were read.
    fn listed_records(&self) -> std::collections::btree_map::Range<'_, RecordSortKey, DisplayRecord> {
        match self.until_ms {
            Some(until_ms) => self.records.range(..=(until_ms, i32::MAX, i64::MAX)),
            None => self.records.range(..),
        }
    }

    pub(crate) fn listed_count(&self) -> usize {
        self.listed_records().count()
    }

    /// Whether there is nothing to show.
    pub fn is_empty(&self) -> bool {
        self.listed_records().next().is_none()
    }

    /// The selected record, if it is shown.
    fn selected_sort_key(&self) -> Option<RecordSortKey> {
        self.list.selected.filter(|(timestamp_ms, ..)| self.until_ms.is_none_or(|until_ms| *timestamp_ms <= until_ms))
    }

    /// The index of the selected record in the list.
    pub fn selected_index(&self) -> usize {
        match self.selected_sort_key() {
            None => 0,
            Some(position) if self.is_following() => {
                self.listed_records().rev().take_while(|(shown, _)| **shown > position).count()
            }
            Some(position) => self.records.range(..position).count(),
        }
    }

    /// Selects the record at an index of the list. The first index means the newest record in follow mode.
    pub fn select(&mut self, index: usize) {
        let index = index.min(self.listed_count().saturating_sub(1));
        let position = self.iter_in_list_order().nth(index).map(|(position, _)| *position);
        self.list.selected = position.filter(|_| index > 0);
        self.detail_line = 0;
    }

    /// The shown record, and its position.
    pub(crate) fn selected_entry(&self) -> Option<(&RecordSortKey, &DisplayRecord)> {
        match self.selected_sort_key() {
            Some(position) => self.records.get_key_value(&position),
            None => self.iter_in_list_order().next(),
        }
    }

    /// The record in detail.
    pub fn selected_record(&self) -> Option<&DisplayRecord> {
        self.selected_entry().map(|(_, record)| record)
    }

    /// The partition of the record in detail.
    pub(crate) fn selected_partition(&self) -> Option<PartitionName> {
        self.selected_record()
            .map(|record| PartitionName { topic: Arc::clone(&self.topic), partition: record.partition })
    }

    /// Parses the typed text into a request, or returns why it is invalid. `view` has the time.
    ///
    /// # Errors
    /// A few words.
    pub(crate) fn parse_prompt_input(
        &self,
        prompt: &RecordsQueryFieldEdit,
        view: &ClusterView,
    ) -> Result<(TopicTailRequest, String), String> {
        let text = prompt.input.value().trim();
        let mut request = self.request.clone();
        let from = match prompt.field {
            RecordsQueryBarField::Where => {
                request.query = query::parse_record_filter(text, view.wall_ms, view.utc_offset_s)?;
                // A search starts at the oldest record, unless the user chose a start.
                match (
                    request.query != RecordFilter::default(),
                    self.is_following(),
                    self.start_label == ALL_RECORDS_LABEL,
                ) {
                    (true, true, _) => {
                        request.from = TailStart::Start;
                        ALL_RECORDS_LABEL.to_owned()
                    }
                    (false, _, true) => {
                        request.from = TailStart::Last(INITIAL_RECORDS);
                        default_start_offset_label()
                    }
                    _ => self.start_label.clone(),
                }
            }
            RecordsQueryBarField::Offset => apply_offset_input(text, &mut request)?,
            RecordsQueryBarField::Time => apply_time_input(text, &mut request, view)?,
        };
        Ok((request, from))
    }

    /// Follows the newest records of every partition.
    pub(crate) fn follow_newest(&mut self) {
        self.request.from = TailStart::Last(INITIAL_RECORDS);
        self.request.partitions.clear();
        self.start_label = default_start_offset_label();
        self.clear_records();
    }

    /// Extends the request to older records, if the oldest one is selected and there may be more. Returns whether it has.
    pub(crate) fn try_extend_to_older(&mut self) -> bool {
        let oldest = self.records.first_key_value().map(|(position, _)| *position);
        if !self.is_following()
            || self.until_ms.is_some()
            || self.selected_index() + 1 < self.records.len()
            || oldest == self.paged_from
        {
            return false;
        }
        // The request counts from the end, which has moved since the first one.
        let distances = self.records.keys().map(|(_, partition, offset)| self.newest_offsets[partition] - offset + 1);
        let shown = u32::try_from(distances.max().unwrap_or(0)).unwrap_or(u32::MAX);
        let count = shown.saturating_add(PAGE_RECORDS);
        self.request.from = TailStart::Last(count);
        self.request.is_paging = true;
        self.paged_from = oldest;
        self.start_label = format!("last {} of each", format_count(count.into()));
        self.read = 0;
        true
    }

    /// Whether there is a condition.
    pub fn is_filtered(&self) -> bool {
        self.request.query != RecordFilter::default()
    }
}

fn default_start_offset_label() -> String {
    format!("last {INITIAL_RECORDS} of each")
}

/// `12,840` in every partition, `3:12840` in one, or `start`, `end`.
fn apply_offset_input(text: &str, request: &mut TopicTailRequest) -> Result<String, String> {
    let (partition, number) = text.split_once([':', '@']).map_or((None, text), |(left, right)| (Some(left), right));
    let partitions = match partition.map(|text| text.trim().parse::<i32>()) {
        None => Vec::new(),
        Some(Ok(partition)) if partition >= 0 => vec![partition],
        Some(_) => return Err("write OFFSET, or PARTITION:OFFSET".to_owned()),
    };
    let (from, label) = match number.trim() {
        "start" => (TailStart::Start, "the start".to_owned()),
        "end" => (TailStart::End, "now on".to_owned()),
        number => {
            let number = number.replace(',', "").parse::<i64>().ok().filter(|number| *number >= 0);
            let number = number.ok_or("a number, start or end; 3:120 in partition 3")?;
            (TailStart::Offset(number), format!("offset {}", format_offset(number)))
        }
    };
    request.from = from;
    request.partitions = partitions;
    Ok(label)
}

/// `10m` or `-10m` ago, or a time of the day.
fn apply_time_input(text: &str, request: &mut TopicTailRequest, view: &ClusterView) -> Result<String, String> {
    if let (Some(virtual_time), true) = (text.strip_prefix('T'), view.host.world.is_some()) {
        let joined: String = virtual_time.split_whitespace().collect();
        let since = parse_duration(&joined).ok().and_then(|since| i64::try_from(since.as_millis()).ok());
        let since = since.ok_or_else(|| format!("`{text}` is not a time: write T 4.2s"))?;
        let began = view.wall_ms.saturating_sub_unsigned(view.at_ms);
        request.from = TailStart::Time(began.saturating_add(since));
        return Ok(text.to_owned());
    }
    let is_ago = !text.contains(':') && !text.starts_with(['-', '−']) && text.parse::<i64>().is_err();
    let ago = if is_ago { format!("-{text}") } else { text.to_owned() };
    let at_ms = query::parse_time(&ago, view.wall_ms, view.utc_offset_s)?;
    request.from = TailStart::Time(at_ms);
    let distance = u64::try_from(view.wall_ms.saturating_sub(at_ms)).unwrap_or(0);
    Ok(format!("{} ({} before now)", format_time_of_day(at_ms, view.utc_offset_s, 0), format_duration(distance)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(offsets: std::ops::Range<i64>) -> TailUpdate {
        let record = |offset| DisplayRecord { offset, timestamp_ms: 10 * offset, ..DisplayRecord::default() };
        TailUpdate { records: offsets.map(record).collect(), read: 3, ..TailUpdate::default() }
    }

    #[test]
    fn the_selection_stays_while_records_are_added_and_evicted() {
        let mut screen = RecordsScreen::new("orders");
        screen.add_batch(batch(0..10));
        assert_eq!(screen.selected_record().map(|record| record.offset), Some(9), "the newest is followed");
        screen.select(3);
        assert_eq!((screen.selected_record().map(|record| record.offset), screen.selected_index()), (Some(6), 3));
        screen.add_batch(batch(10..14));
        assert_eq!((screen.selected_record().map(|record| record.offset), screen.selected_index()), (Some(6), 7));
        screen.add_batch(batch(5..12));
        assert_eq!(screen.records.len(), 14, "none is held twice");
        screen.add_batch(batch(14..14 + MAX_RECORDS as i64));
        assert_eq!(screen.records.len(), MAX_RECORDS);
        assert_eq!(screen.selected_record().map(|record| record.offset), Some(14), "the oldest kept took its place");
        screen.select(0);
        assert_eq!(screen.list.selected, None);
    }

    #[test]
    fn moving_to_the_oldest_record_requests_older_ones_once_and_keeps_them() {
        let mut screen = RecordsScreen::new("orders");
        screen.add_batch(batch(500..500 + MAX_RECORDS as i64));
        assert!(!screen.try_extend_to_older(), "the newest is selected");
        screen.select(MAX_RECORDS);
        assert!(screen.try_extend_to_older() && !screen.try_extend_to_older());
        assert_eq!(screen.request.from, TailStart::Last(2_100));
        screen.add_batch(batch(400..900));
        assert_eq!(screen.selected_record().map(|record| record.offset), Some(500));
        assert_eq!(screen.iter_in_list_order().last().map(|(_, record)| record.offset), Some(400));
    }

    #[test]
    fn browsing_begins_with_the_oldest_and_stops_when_full() {
        let mut screen = RecordsScreen::new("orders");
        screen.request.from = TailStart::Start;
        screen.add_batch(batch(0..1_900));
        assert_eq!((screen.selected_record().map(|record| record.offset), screen.remaining_capacity()), (Some(0), 100));
        screen.add_batch(batch(1_900..MAX_RECORDS as i64));
        assert_eq!(screen.remaining_capacity(), 0);
        screen.select(5);
        assert_eq!(screen.selected_index(), 5);
    }

    /// A search only of the newest records would find nothing, and not show why.
    #[test]
    fn a_search_reads_all_records_reports_progress_and_can_be_stopped() {
        let mut screen = RecordsScreen::new("orders");
        let submit = |screen: &mut RecordsScreen, text: &str| {
            let prompt =
                RecordsQueryFieldEdit { field: RecordsQueryBarField::Where, input: Input::new(text.to_owned()) };
            let read = screen.parse_prompt_input(&prompt, &ClusterView::default()).expect("a condition");
            (screen.request, screen.start_label) = read;
            screen.clear_records();
            screen.request.from
        };
        assert_eq!(submit(&mut screen, "eu-"), TailStart::Start);
        screen.add_batch(TailUpdate { read: 250, left: 750, ..TailUpdate::default() });
        assert_eq!((screen.is_searching(), screen.percent_read()), (true, 25));
        screen.is_stopped = true;
        assert_eq!((screen.is_searching(), screen.remaining_capacity()), (false, 0));
        assert_eq!(submit(&mut screen, "us-"), TailStart::Start);
        screen.add_batch(TailUpdate { read: 1_000, left: 0, ..TailUpdate::default() });
        assert_eq!((screen.is_searching(), screen.percent_read()), (false, 100), "it continues with new records");
        assert_eq!(
            submit(&mut screen, ""),
            TailStart::Last(INITIAL_RECORDS),
            "without a condition the newest are followed"
        );
        screen.request.from = TailStart::Offset(7);
        screen.start_label = "offset 7".to_owned();
        assert_eq!(submit(&mut screen, "eu-"), TailStart::Offset(7), "a start position that the user chose stays");
    }

    #[test]
    fn the_prompt_sets_the_start_position() {
        let screen = RecordsScreen::new("orders");
        let view = ClusterView { wall_ms: 43_471_520, ..ClusterView::default() };
        let read = |field, text: &str| {
            let prompt = RecordsQueryFieldEdit { field, input: Input::new(text.to_owned()) };
            screen.parse_prompt_input(&prompt, &view).map(|(request, _)| (request.from, request.partitions))
        };
        assert_eq!(read(RecordsQueryBarField::Offset, "12,840"), Ok((TailStart::Offset(12_840), vec![])));
        assert_eq!(read(RecordsQueryBarField::Offset, "3:7"), Ok((TailStart::Offset(7), vec![3])));
        assert_eq!(read(RecordsQueryBarField::Offset, "start"), Ok((TailStart::Start, vec![])));
        assert!(
            read(RecordsQueryBarField::Offset, "x:7").is_err() && read(RecordsQueryBarField::Offset, "-1").is_err()
        );
        assert_eq!(read(RecordsQueryBarField::Time, "10m"), Ok((TailStart::Time(43_471_520 - 600_000), vec![])));
        assert_eq!(read(RecordsQueryBarField::Time, "-10m"), read(RecordsQueryBarField::Time, "10m"));
        assert_eq!(read(RecordsQueryBarField::Time, "12:04:31"), Ok((TailStart::Time(43_471_000), vec![])));
        assert!(
            read(RecordsQueryBarField::Time, "later").is_err()
                && read(RecordsQueryBarField::Where, "price > 1").is_err()
        );
    }
}
