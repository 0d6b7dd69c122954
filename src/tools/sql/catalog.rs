//! Finds the tables of a query: topics, CSV files, or tables about the cluster
//! ([`system_tables`](super::system_tables)). SQLite reports unknown names one by one.
//!
//! Invariants: a name has to match exactly. SQLite ignores case, so names that differ only in case
//! cannot be used together. A file hides a topic only if its name ends as that of a table.

use super::context::SqlContext;
use super::name_clashes::{self, TOPIC_SCHEMA};
use super::statement::{quote_identifier, reads_table, sqlite_error_message, tokenize};
use super::text_cells::FileTextCells;
use super::{QueryError, csv_table, hints, key_comparisons, system_tables, system_vtab};
use kafkarium_admin::topic_copy::{self, OffsetSpec, TopicInfo};
use kafkarium_base::spelling::most_similar_name;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_protocol::topic_names::validate_name;
use kafkarium_workload::COMMAND_TIMEOUT;
use rusqlite::{Connection, Error};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

/// The prefix of SQLite's error message for an unknown table.
const NO_SUCH_TABLE: &str = "no such table: ";

/// Whether a name ends as that of a CSV file.
fn has_table_extension(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    name.ends_with(".csv") || name.ends_with(".tsv")
}

/// Resolves the table names of a query, and creates the tables on first use.
pub(super) struct TableCatalog {
    transport: TcpTransport,
    shared: Arc<SqlContext>,
    /// Topics of the cluster, once they were requested.
    topics: Option<BTreeMap<String, TopicInfo>>,
    /// Topics that are tables by now.
    tables: BTreeSet<String>,
    /// Topics that are tables in the schema `topic`, because a statement has named them with it.
    qualified_tables: BTreeSet<String>,
    /// The cells of the loaded files with which SQLite cannot calculate.
    text_cells: Vec<FileTextCells>,
    /// The columns of those files whose text is compared by its value.
    by_value_columns: Vec<String>,
    /// Whether a statement has run since the end offsets were requested.
    is_stale: bool,
}

impl TableCatalog {
    pub(crate) fn new(transport: TcpTransport, shared: Arc<SqlContext>) -> TableCatalog {
        TableCatalog {
            transport,
            shared,
            topics: None,
            tables: BTreeSet::new(),
            qualified_tables: BTreeSet::new(),
            text_cells: Vec::new(),
            by_value_columns: Vec::new(),
            is_stale: false,
        }
    }

    /// The topics of the cluster.
    ///
    /// # Errors
    /// If no broker returns them.
    pub(crate) fn get_or_fetch_topics(
        &mut self,
    ) -> Result<&BTreeMap<String, TopicInfo>, QueryError> {
        if self.topics.is_none() {
            self.topics = Some(
                topic_copy::describe_cluster(&mut self.transport)
                    .map_err(QueryError::Unreachable)?
                    .topics,
            );
        }
        Ok(self.topics.as_ref().expect("just asked"))
    }

    /// Topics that are tables by now.
    pub(crate) fn topic_tables(&self) -> &BTreeSet<String> {
        &self.tables
    }

    /// Whether a topic is a table by now, in either schema.
    pub(crate) fn is_topic_table(&self, name: &str) -> bool {
        self.tables.contains(name) || self.qualified_tables.contains(name)
    }

    /// Whether the cluster answers, and has a topic of this name.
    pub(crate) fn is_topic(&mut self, name: &str) -> bool {
        validate_name(name).is_ok()
            && self.get_or_fetch_topics().is_ok_and(|topics| topics.contains_key(name))
    }

    /// The topics that a statement reads. There are none if it reads another table too.
    pub(crate) fn source_topics(
        &self,
        db: &Connection,
        statement: &str,
    ) -> rusqlite::Result<Vec<String>> {
        let tokens = tokenize(statement);
        let mut tables = db.prepare_cached(
            "select name from sqlite_schema union select name from temp.sqlite_schema",
        )?;
        for name in tables.query_map([], |row| row.get::<_, String>(0))? {
            let name = name?;
            if !self.tables.contains(&name) && reads_table(&tokens, &name) {
                return Ok(Vec::new());
            }
        }

        let topics = self.tables.union(&self.qualified_tables);
        Ok(topics.filter(|name| reads_table(&tokens, name)).cloned().collect())
    }

    /// Fails if a statement calculates with a column of a file that has other text than numbers.
    pub(crate) fn check_calculations(&self, statement: &str) -> Result<(), String> {
        let tokens = tokenize(statement);
        self.text_cells.iter().try_for_each(|file| file.check(&tokens))
    }

    /// See [`key_comparisons::compare_keys_as_text`].
    pub(crate) fn compare_keys_as_text(&self, statement: &str) -> Option<String> {
        key_comparisons::compare_keys_as_text(statement, &self.by_value_columns)
    }

    /// Whether a name means a file: there is one, and it is not that of a topic, or ends as that of
    /// a table.
    ///
    /// # Errors
    /// If it is unknown whether there is such a topic.
    pub(crate) fn means_file(&mut self, name: &str) -> Result<bool, QueryError> {
        if !Path::new(name).is_file() {
            return Ok(false);
        }
        // Work on such files alone needs no cluster.
        if has_table_extension(name) || validate_name(name).is_err() {
            return Ok(true);
        }
        Ok(!self.get_or_fetch_topics()?.contains_key(name))
    }

    /// The statements with the schema `topic` before each target of an insert that a file hides.
    ///
    /// # Errors
    /// If it is unknown whether there is such a topic.
    pub(crate) fn qualify_insert_targets(
        &mut self,
        db: &Connection,
        sql: &str,
    ) -> Result<String, QueryError> {
        let mut qualified = sql.to_owned();
        for (offset, name) in name_clashes::insert_targets(sql).into_iter().rev() {
            if !db.table_exists(Some("main"), name.as_str())?
                && self.means_file(&name)?
                && self.is_topic(&name)
            {
                qualified.insert_str(offset, &format!(" {TOPIC_SCHEMA}."));
            }
        }
        Ok(qualified)
    }

    /// The connection for requests.
    pub(crate) fn transport(&mut self) -> &mut TcpTransport {
        &mut self.transport
    }

    /// Adds the missing table of a statement that could not be prepared. Any other error is
    /// returned.
    ///
    /// # Errors
    /// What is wrong with the statement, with a solution if there is one.
    pub(crate) fn add_missing_table(
        &mut self,
        db: &Connection,
        sql: &str,
        error: &Error,
    ) -> Result<(), QueryError> {
        let message = sqlite_error_message(error);
        let Some(name) = message.strip_prefix(NO_SUCH_TABLE) else {
            return Err(self.error_with_hint(db, sql, &message).into());
        };

        if system_tables::is_system_table(name) {
            self.get_or_fetch_topics()?;
            return system_vtab::add_table(db, name).map_err(QueryError::from);
        }
        if self.means_file(name)? {
            return self.load_file(db, name);
        }
        if self.get_or_fetch_topics()?.contains_key(name) {
            return self.create_topic_table(db, sql, name);
        }

        let topic = name.strip_prefix(TOPIC_SCHEMA).and_then(|rest| rest.strip_prefix('.'));
        if let Some(topic) = topic
            && !self.qualified_tables.contains(topic)
            && self.get_or_fetch_topics()?.contains_key(topic)
        {
            return self.create_qualified_table(db, sql, topic);
        }

        let known = self
            .get_or_fetch_topics()?
            .keys()
            .cloned()
            .chain(system_tables::table_names().map(str::to_owned));
        let known: Vec<String> = known.collect();
        let nearest = most_similar_name(name, known.iter().map(String::as_str));
        let hint = nearest.map(|nearest| format!(": did you mean {nearest}?")).unwrap_or_default();
        let kind = if has_table_extension(name) { "file" } else { "topic" };
        Err(format!("there is no {kind} {name}{hint}").into())
    }

    /// Creates the table of a file, and warns if that hides a topic.
    fn load_file(&mut self, db: &Connection, name: &str) -> Result<(), QueryError> {
        // A query of CSV files alone does not wait for a cluster.
        if self.topics.as_ref().is_some_and(|topics| topics.contains_key(name)) {
            self.shared.monitor.warn(format!(
                "{name} is a file and a topic, and the query reads the file: write './{name}' for \
                 the file, or {TOPIC_SCHEMA}.{} for the topic",
                quote_identifier(name)
            ));
        }

        let loaded = csv_table::load_csv(db, name, Path::new(name))
            .map_err(|reason| format!("{name}: {reason}"))?;
        self.text_cells.push(FileTextCells { file: name.to_owned(), columns: loaded.text_cells });
        self.by_value_columns.extend(loaded.by_value_columns);
        Ok(())
    }

    /// Creates the table `topic.NAME`, which is the topic even if a file has its name.
    fn create_qualified_table(
        &mut self,
        db: &Connection,
        sql: &str,
        name: &str,
    ) -> Result<(), QueryError> {
        // SQLite looks for a bare name in every schema, so the file has to be there first.
        if self.means_file(name)?
            && name_clashes::reads_bare_name(sql, name)
            && !db.table_exists(None, name)?
        {
            self.load_file(db, name)?;
        }

        if self.qualified_tables.is_empty() {
            db.execute_batch(&format!("attach ':memory:' as {TOPIC_SCHEMA}"))?;
        }
        self.qualified_tables.insert(name.to_owned());
        let table = quote_identifier(name);
        db.execute_batch(&format!("create virtual table {TOPIC_SCHEMA}.{table} using topic"))?;
        Ok(self.fetch_offsets(&[name.to_owned()])?)
    }

    /// Requests the offsets of a topic, and creates its virtual table. Fails if SQLite would
    /// misread its name in this statement.
    fn create_topic_table(
        &mut self,
        db: &Connection,
        sql: &str,
        name: &str,
    ) -> Result<(), QueryError> {
        if self.tables.contains(name) {
            // It is a table already: the statement has named it in parts.
            return Err(format!(
                "put a name with dots in double quotes: {}",
                quote_identifier(name)
            )
            .into());
        }

        let is_same = |other: &&String| {
            *other != name && other.eq_ignore_ascii_case(name) && sql.contains(other.as_str())
        };
        if let Some(other) = self.get_or_fetch_topics()?.keys().find(is_same) {
            return Err(format!(
                "SQLite takes {name} and {other} for one name: ask for one at a time"
            )
            .into());
        }

        self.tables.insert(name.to_owned());
        self.fetch_offsets(&[name.to_owned()])?;
        db.execute_batch(&format!(
            "create virtual table temp.{} using topic",
            quote_identifier(name)
        ))?;
        Ok(())
    }

    /// Requests the ends of all tables for another statement, unless that was just done.
    ///
    /// # Errors
    /// If a leader does not return them.
    pub(crate) fn refresh_offsets(&mut self) -> Result<(), String> {
        let names: Vec<String> = self.tables.union(&self.qualified_tables).cloned().collect();
        let is_stale = std::mem::replace(&mut self.is_stale, true);
        if names.is_empty() || !is_stale { Ok(()) } else { self.fetch_offsets(&names) }
    }

    fn fetch_offsets(&mut self, names: &[String]) -> Result<(), String> {
        // A query waits for a leader as long as every other read.
        self.transport.restart_timeout(COMMAND_TIMEOUT);
        let first = topic_copy::list_offsets(names, OffsetSpec::Earliest, &mut self.transport)?;
        let ends = topic_copy::list_offsets(names, OffsetSpec::LastStable, &mut self.transport)?;
        self.shared.set_offset_bounds(ends.into_iter().map(|(at, end)| {
            let first = first.get(&at).copied().unwrap_or(0);
            (at, (first, end))
        }));
        Ok(())
    }

    /// SQLite's message about a statement, with a correction if one is known.
    fn error_with_hint(&mut self, db: &Connection, sql: &str, message: &str) -> String {
        if let Ok(topics) = self.get_or_fetch_topics()
            && let Some(name) = hints::unquoted_topic(sql, topics.keys())
        {
            return format!(
                "{message}: put a name with dots or dashes in double quotes: \"{name}\""
            );
        }

        hints::explain_unknown_column(db, sql, message, !self.tables.is_empty())
            .unwrap_or_else(|| message.to_owned())
    }
}
