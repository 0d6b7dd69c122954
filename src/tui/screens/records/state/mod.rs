//! The state of the Records screen: the query, the window of records, the selection, and which
//! tails have to read.
//!
//! Invariants: a tail is polled only while the selection is near its edge of the window, so the
//! selected record stays, and memory is level. The first tail fixes the offsets at which the
//! opposite one begins.
//!
//! Not here: keys (`update`), drawing (`view`, `detail`), and reading, which the cluster does.

use super::detail_state::RecordDetail;
use super::formats::RecordDisplayFormat;
use super::prompt::RecordsQueryFieldEdit;
use super::query::{RecordsQuery, RecordsStart};
use super::window::{EdgeReader, RecordId, RecordWindow};
use crate::list::ListState;
use crate::msg::Cmd;
use crate::screen::Screen;
use kafkarium_command::DisplayRecord;
use kafkarium_view::TailDirection::{self, Backward, Forward};
use kafkarium_view::{
    PartitionName, RecordPosition, TailStart, TailTopicState, TailUpdate, TopicEncodings,
    TopicTailRequest,
};
use std::sync::Arc;

/// How many records are read beyond the selection.
const LOOKAHEAD: usize = 300;
/// The same with a condition. It is larger, so that most searches count all their matches.
const SEARCH_LOOKAHEAD: usize = 900;
/// The most records in one batch.
const MAX_BATCH: usize = 500;
/// A list that follows the topic and is this many offsets behind continues at the end.
const FOLLOW_LAG_MAX: u64 = 20_000;
/// The most records that are read to find the one that the user has sent.
const SENT_RECORD_DISTANCE_MAX: u64 = 20_000;

/// How far the screen is with selecting a record that the user has sent.
#[derive(Debug, Clone)]
enum SentRecord {
    Sought(RecordPosition),
    Selected,
}

/// What became of the topic since the screen was opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TopicChange {
    Deleted,
    Replaced,
}

/// The state of the Records screen.
#[derive(Debug, Clone)]
pub struct RecordsScreen {
    pub topic: Arc<str>,
    /// The screen that `Esc` returns to.
    pub opened_from: Screen,
    pub query: RecordsQuery,
    /// The field that the user edits.
    pub prompt: Option<RecordsQueryFieldEdit>,
    /// The schemas of the topic; `None` until the cluster has returned them.
    pub encodings: Option<TopicEncodings>,
    pub(super) window: RecordWindow,
    /// Where the window has begun. Without a selection, the record nearest to it is shown.
    origin: TailStart,
    /// Records before the origin are read.
    reads_older: bool,
    pub list: ListState<RecordId>,
    /// `None` once the user moves the selection.
    sent_record: Option<SentRecord>,
    /// The number of records that were read.
    pub read: u64,
    /// Of those, the ones that meet the condition.
    pub matched: u64,
    /// The user has stopped a search.
    pub is_stopped: bool,
    topic_state: TailTopicState,
    pub(super) topic_change: Option<TopicChange>,
    /// The id of the topic that is missing now, and the tail that has noticed that.
    deletion: Option<(u128, TailDirection)>,
    pub format: RecordDisplayFormat,
    pub detail: RecordDetail,
    /// The time of the last view, to notice that time went back.
    pub last_view_ms: u64,
    /// Only records up to this time are shown, in milliseconds since 1970 UTC, if the user views
    /// the past.
    pub until_ms: Option<i64>,
}

impl RecordsScreen {
    /// The records that a request selects, from its start.
    pub fn new(request: TopicTailRequest) -> RecordsScreen {
        let start = match request.from {
            TailStart::Last(_) => RecordsStart::Newest,
            from => RecordsStart::At(from),
        };

        let mut screen = RecordsScreen {
            topic: Arc::from(request.topic.as_str()),
            opened_from: Screen::Topics,
            query: RecordsQuery { request, condition: String::new(), start },
            prompt: None,
            encodings: None,
            window: RecordWindow::default(),
            origin: TailStart::End,
            reads_older: false,
            list: ListState::default(),
            sent_record: None,
            read: 0,
            matched: 0,
            is_stopped: false,
            topic_state: TailTopicState::Unknown,
            topic_change: None,
            deletion: None,
            format: RecordDisplayFormat::default(),
            detail: RecordDetail::default(),
            last_view_ms: 0,
            until_ms: None,
        };
        screen.restart();
        screen
    }

    /// The newest records of a topic, followed.
    pub fn newest_of(topic: &str) -> RecordsScreen {
        RecordsScreen::new(TopicTailRequest {
            topic: topic.to_owned(),
            from: TailStart::Last(1),
            ..Default::default()
        })
    }

    /// Drops all records, and reads them again from the start of the query.
    pub(super) fn restart(&mut self) {
        match self.query.start {
            RecordsStart::Newest => self.restart_at(TailStart::End, true),
            RecordsStart::Search => self.restart_at(TailStart::Start, false),
            RecordsStart::At(from) => self.restart_at(from, false),
        }
    }

    fn restart_at(&mut self, origin: TailStart, reads_older: bool) {
        self.window.clear();
        self.origin = origin;
        self.reads_older = reads_older;
        self.list = ListState::default();
        self.sent_record = None;
        self.detail.forget_record();
        self.read = 0;
        self.matched = 0;
        self.is_stopped = false;
    }

    pub(super) fn is_newest_first(&self) -> bool {
        matches!(self.query.start, RecordsStart::Newest | RecordsStart::At(TailStart::End))
    }

    /// Whether the newest record is shown, whichever it is.
    pub(super) fn is_following(&self) -> bool {
        self.origin == TailStart::End && self.list.selected.is_none()
    }

    pub fn is_filtered(&self) -> bool {
        !self.query.request.query.is_match_all()
    }

    fn lookahead(&self) -> usize {
        if self.is_filtered() { SEARCH_LOOKAHEAD } else { LOOKAHEAD }
    }

    /// The index of the shown record in the window.
    fn window_index(&self) -> usize {
        match self.list.selected {
            Some(id) => self.window.index_of(id),
            None if self.is_following() => self.window.records().len().saturating_sub(1),
            None => 0,
        }
    }

    /// How many records the tail in a direction may deliver now.
    pub(crate) fn remaining_capacity(&self, direction: TailDirection) -> usize {
        let has_more =
            direction == Forward || self.reads_older || self.window.edge(Backward).has_evicted;
        let is_wanted = has_more && !self.is_stopped;
        let is_near =
            || self.window.weight_beyond(self.window_index(), direction) < self.lookahead();
        if is_wanted && is_near() { MAX_BATCH } else { 0 }
    }

    /// The commands that open the tails that are needed, and close those that are outdated.
    pub(super) fn tail_commands(&mut self) -> Vec<Cmd> {
        let first =
            if self.origin == TailStart::End && self.reads_older { Backward } else { Forward };
        let has_begun = self.window.edge(first).left.is_some();

        let mut cmds = Vec::new();
        for direction in TailDirection::BOTH {
            let reader = self.window.edge(direction).reader;
            if reader == EdgeReader::Outdated || (reader == EdgeReader::Open && self.is_stopped) {
                self.window.edge_mut(direction).reader = EdgeReader::Closed;
                cmds.push(Cmd::StopReading(direction));
            }

            let may_open = self.window.edge(direction).reader == EdgeReader::Closed
                && (has_begun || direction == first);
            if may_open && self.remaining_capacity(direction) > 0 {
                let edge = self.window.edge_mut(direction);
                edge.reader = EdgeReader::Open;
                let offsets = edge.offsets.clone();
                cmds.push(Cmd::Read(TopicTailRequest {
                    from: self.origin,
                    offsets,
                    direction,
                    ..self.query.request.clone()
                }));
            }
        }
        cmds
    }

    /// Another screen has taken the tails. They are opened again when they are needed.
    pub(crate) fn on_tails_closed(&mut self) {
        for direction in TailDirection::BOTH {
            self.window.edge_mut(direction).reader = EdgeReader::Closed;
        }
    }

    /// Adds the records of a tail.
    pub fn add_batch(&mut self, batch: TailUpdate) {
        let direction = batch.direction;
        if self.window.edge(direction).reader == EdgeReader::Outdated
            || self.track_topic(batch.topic, direction)
        {
            return;
        }

        self.read += batch.read;
        self.matched += batch.records.len() as u64;
        let has_records = !batch.records.is_empty();
        let count_before = self.window.records().len();
        let shown = self.shown_id();
        self.window.add(batch, self.query.request.hides_aborted);

        if shown.is_some_and(|id| !self.window.contains(id)) {
            self.leave_dropped_record();
        }
        self.continue_to_sent_record();

        // A search has to see every record.
        let is_far_behind =
            self.window.edge(Forward).left.is_some_and(|left| left > FOLLOW_LAG_MAX);
        if self.is_following() && is_far_behind && !self.is_filtered() {
            self.restart_at(TailStart::End, true);
            return;
        }

        if has_records || self.window.records().len() < count_before {
            self.window.evict(direction.opposite(), self.window_index(), self.lookahead());
            self.keep_selected_row_in_place();
        }
    }

    /// The id of the record at [`Self::window_index`].
    fn shown_id(&self) -> Option<RecordId> {
        self.window.records().get(self.window_index()).map(|(id, _)| *id)
    }

    /// Returns from a record that has left the window to its neighbour in the list. A later record
    /// can get its id.
    fn leave_dropped_record(&mut self) {
        self.detail.forget_record();
        self.sent_record.take_if(|sent| matches!(sent, SentRecord::Selected));
        if self.list.selected.is_some() {
            self.list.selected = self.shown_id();
        }
    }

    /// Reads from the newest record back to one that the user has sent, and selects it.
    pub(super) fn go_to_sent_record(&mut self, position: RecordPosition) {
        self.restart();
        self.sent_record = Some(SentRecord::Sought(position));
    }

    /// Whether the selection is on the record that the user has sent, or on its way there.
    pub(super) fn is_at_sent_record(&self) -> bool {
        self.sent_record.is_some()
    }

    /// Selects the sent record if it has been read. Until then the oldest record is selected, so
    /// that the window moves back. If it cannot be found, the list follows the topic.
    fn continue_to_sent_record(&mut self) {
        let Some(SentRecord::Sought(sent)) = &self.sent_record else { return };
        let records = self.window.records();
        let found = records.iter().find(|(_, record)| {
            record.partition == sent.partition.partition && record.offset == sent.offset
        });

        let older = self.window.edge(Backward);
        let is_passed = older
            .offsets
            .get(&sent.partition.partition)
            .is_some_and(|offset| *offset <= sent.offset);

        if let Some((id, _)) = found {
            self.list.selected = Some(*id);
            self.sent_record = Some(SentRecord::Selected);
        } else if is_passed || older.left == Some(0) || self.read > SENT_RECORD_DISTANCE_MAX {
            self.restart();
        } else {
            self.list.selected = records.front().map(|(id, _)| *id);
        }
    }

    /// Notes whether the topic exists. Returns whether it is another one now, so that the list
    /// begins again.
    fn track_topic(&mut self, state: TailTopicState, tail: TailDirection) -> bool {
        // Each tail has its own metadata, so the other one can learn of a deletion later.
        if let Some((id, noticed_by)) = self.deletion
            && state == TailTopicState::Exists(id)
        {
            if tail != noticed_by {
                return false;
            }
            // The same id is back, so a broker with old metadata has denied the topic.
            if id != 0 {
                self.forget_topic();
            }
        }

        match (self.topic_state, state) {
            (TailTopicState::Exists(id), TailTopicState::Missing) => {
                self.topic_change = Some(TopicChange::Deleted);
                self.deletion = Some((id, tail));
            }
            (
                known @ (TailTopicState::Exists(_) | TailTopicState::Missing),
                TailTopicState::Exists(_),
            ) if known != state => {
                if self.topic_change.is_some() || known != TailTopicState::Missing {
                    self.topic_change = Some(TopicChange::Replaced);
                }
                self.topic_state = state;
                self.deletion = None;

                // The offsets of the old topic mean nothing in the new one.
                if matches!(self.query.start, RecordsStart::At(TailStart::Offset(_))) {
                    self.query.start = RecordsStart::At(TailStart::Start);
                }
                self.restart();
                return true;
            }
            _ => {}
        }

        if state != TailTopicState::Unknown {
            self.topic_state = state;
        }
        false
    }

    pub(super) fn is_topic_missing(&self) -> bool {
        self.topic_state == TailTopicState::Missing
    }

    /// Forgets that the topic has existed, as after a rewind: if it is missing then, it was not
    /// deleted.
    pub(super) fn forget_topic(&mut self) {
        self.topic_state = TailTopicState::Unknown;
        self.topic_change = None;
        self.deletion = None;
    }

    /// Scrolls by the number of rows that were added or dropped above the selection.
    fn keep_selected_row_in_place(&mut self) {
        let index = self.selected_index();
        if self.list.selected.is_some() {
            self.list.first = (self.list.first + index).saturating_sub(self.list.index);
        }
        self.list.index = index;
    }

    /// Whether a search through the existing records is in progress.
    pub(super) fn is_searching(&self) -> bool {
        let has_work = |direction| {
            self.window.edge(direction).left > Some(0) && self.remaining_capacity(direction) > 0
        };
        self.is_filtered()
            && !self.is_following_at_end()
            && TailDirection::BOTH.into_iter().any(has_work)
    }

    /// Whether all older records were read, and only new ones arrive.
    fn is_following_at_end(&self) -> bool {
        self.is_following() && self.window.edge(Backward).left <= Some(0)
    }

    /// How much of the existing records was read, in percent.
    pub(super) fn percent_read(&self) -> u64 {
        let left: u64 = TailDirection::BOTH
            .into_iter()
            .filter_map(|direction| self.window.edge(direction).left)
            .sum();
        self.read.saturating_mul(100) / (self.read + left).max(1)
    }

    /// Whether the first tail has not delivered its first page yet.
    pub(super) fn is_loading(&self) -> bool {
        let is_awaited = |direction| {
            self.remaining_capacity(direction) > 0 && self.window.edge(direction).left != Some(0)
        };
        TailDirection::BOTH.into_iter().any(is_awaited)
    }

    /// The records in the order of the list. In the past these are the older ones of those that
    /// were read.
    pub fn iter_in_list_order(&self) -> Box<dyn Iterator<Item = (RecordId, &DisplayRecord)> + '_> {
        let records = self.window.records().iter().map(|(id, record)| (*id, record));
        let listed = records.filter(|(_, record)| {
            self.until_ms.is_none_or(|until_ms| record.timestamp_ms <= until_ms)
        });
        if self.is_newest_first() { Box::new(listed.rev()) } else { Box::new(listed) }
    }

    /// Whether there is nothing to show.
    pub fn is_empty(&self) -> bool {
        self.iter_in_list_order().next().is_none()
    }

    /// The index of the shown record in the list.
    pub fn selected_index(&self) -> usize {
        let Some(shown) = self.shown_id() else { return 0 };
        self.iter_in_list_order().position(|(id, _)| id == shown).unwrap_or(0)
    }

    /// Selects the record at an index of the list.
    pub fn select(&mut self, index: usize) {
        let last = self.iter_in_list_order().count().saturating_sub(1);
        let index = index.min(last);
        let (oldest, newest) = if self.is_newest_first() { (last, 0) } else { (0, last) };

        // A move beyond the oldest record asks for the records before the start.
        self.reads_older |= index == oldest && index == self.selected_index();
        let follows = index == newest
            && self.is_newest_first()
            && self.origin == TailStart::End
            && self.is_near_end();

        let id = self.iter_in_list_order().nth(index).map(|(id, _)| id);
        self.list.selected = if follows { None } else { id };
        self.sent_record = None;
        self.list.index = index;
        self.detail.first_line = 0;
    }

    /// Whether at most a batch is left after the window.
    fn is_near_end(&self) -> bool {
        self.window.edge(Forward).left.is_none_or(|left| left <= MAX_BATCH as u64)
    }

    /// Selects the first or the last record of the list. If the window does not have it, it moves
    /// there.
    pub(super) fn select_end(&mut self, is_first: bool) {
        let is_newest = is_first == self.is_newest_first();
        let older = self.window.edge(Backward).left;
        let may_read = self.until_ms.is_none() && !self.is_stopped;

        if may_read && is_newest && self.window.edge(Forward).left > Some(0) && !self.is_following()
        {
            let reads_older = self.reads_older || self.origin != TailStart::End || !self.is_empty();
            self.restart_at(TailStart::End, reads_older);
        } else if may_read && !is_newest && self.reads_older && older != Some(0) {
            self.restart_at(TailStart::Start, true);
        } else if may_read
            && !is_newest
            && !self.reads_older
            && self.window.edge(Backward).has_evicted
        {
            self.restart();
        } else {
            let reads_older = self.reads_older;
            self.select(if is_first { 0 } else { usize::MAX });
            self.reads_older = reads_older;
        }
    }

    /// The shown record, and its id.
    pub(super) fn selected_entry(&self) -> Option<(RecordId, &DisplayRecord)> {
        self.iter_in_list_order().nth(self.selected_index())
    }

    /// The record in detail.
    pub fn selected_record(&self) -> Option<&DisplayRecord> {
        self.selected_entry().map(|(_, record)| record)
    }

    /// The partition of the record in detail.
    pub(crate) fn selected_partition(&self) -> Option<PartitionName> {
        self.selected_record().map(|record| PartitionName::new(&self.topic, record.partition))
    }

    /// The request for all records that the query selects, oldest first.
    pub(super) fn request_for_all(&self) -> TopicTailRequest {
        let from = match self.query.start {
            RecordsStart::Newest | RecordsStart::Search => TailStart::Start,
            RecordsStart::At(from) => from,
        };

        // "New records only" began at the end of that time.
        let offsets = if from == TailStart::End {
            self.window.edge(Backward).offsets.clone()
        } else {
            Default::default()
        };
        TopicTailRequest { from, offsets, direction: Forward, ..self.query.request.clone() }
    }
}

#[cfg(test)]
mod tests;
