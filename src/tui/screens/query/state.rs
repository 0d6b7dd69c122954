//! The state of the SQL editor: the text, the last query, and its result.

use super::completion::{JsonFieldCompletions, SqlSuggestions, suggest};
use crate::list::ListState;
use kafkarium_view::{SqlQueryState, SqlResult, TailUpdate};
use std::sync::Arc;
use tui_input::Input;

/// The number of records that are searched for fields.
const FIELD_SAMPLE_SIZE: usize = 100;

/// The state of the SQL editor: the text, the last query with its result, and the data for
/// suggestions.
#[derive(Debug, Clone, Default)]
pub struct SqlScreen {
    /// The topic of the first query.
    pub topic: Arc<str>,
    /// The query in the editor.
    pub input: Input,
    /// The editor gets the keys.
    pub is_typing: bool,
    /// The name for saving the query, while the user types it.
    pub save_name: Option<Input>,
    /// The last query that ran.
    pub last_sql: String,
    /// How far that query is.
    pub state: SqlQueryState,
    /// The result is shown as a chart.
    pub is_chart: bool,
    /// The rows of the result, by their index in it.
    pub rows: ListState<usize>,
    /// The first visible column.
    pub first_column: usize,
    /// Topics whose names match the typed text.
    pub topics: Vec<Arc<str>>,
    /// The known fields.
    pub fields: JsonFieldCompletions,
    sampled: usize,
}

impl SqlScreen {
    /// A new query in the editor.
    pub fn new(topic: &str, sql: String) -> SqlScreen {
        SqlScreen {
            topic: Arc::from(topic),
            input: Input::new(sql),
            is_typing: true,
            ..SqlScreen::default()
        }
    }

    /// How many records are still needed to find fields.
    pub(crate) fn remaining_sample_count(&self) -> usize {
        FIELD_SAMPLE_SIZE.saturating_sub(self.sampled)
    }

    /// Takes records of the topic.
    pub(crate) fn add_sample_batch(&mut self, batch: &TailUpdate) {
        self.sampled += batch.records.len();
        batch.records.iter().for_each(|record| self.fields.add_record_fields(record));
    }

    pub(crate) fn text_before_cursor(&self) -> &str {
        let text = self.input.value();
        let cursor = self.input.cursor();
        text.char_indices().nth(cursor).map_or(text, |(at, _)| &text[..at])
    }

    /// The suggestions at the cursor.
    pub(crate) fn suggestions(&self) -> SqlSuggestions {
        suggest(self.text_before_cursor(), &self.topics, &self.fields)
    }

    /// The result, if there is one with columns.
    pub fn result(&self) -> Option<&SqlResult> {
        self.state.result.as_deref()
    }
}
