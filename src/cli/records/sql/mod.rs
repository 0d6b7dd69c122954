//! `kafkarium sql QUERY`: queries the topics of any Kafka-compatible cluster as tables.
//!
//! Invariants: results go to standard output, messages to standard error. An interrupted query
//! prints the rows that it has, and reports that they are incomplete.
//!
//! Not here: SQL (`kafkarium_sql`).

mod chart;
mod print;
mod progress;

use crate::cli::common::formulas::{CsvFormulaEscaper, EXACT_CELLS_HELP};
use crate::cli::common::progress::reporting_interval;
use crate::cli::common::schema_files::SchemaFileArgs;
use crate::cli::common::signals::register_shutdown_flag;
use crate::cli::common::{input, output};
use crate::cli::exit::{CliError, CliResult};
use crate::cli::hosting::init_file;
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::name_hints::UsedName;
use crate::cli::remote::registry_url::RegistryUrlArgs;
use chart::ChartPrinter;
use clap::{Args, ValueEnum};
use kafkarium_base::format::format_counted_noun;
use kafkarium_client::consumer::OffsetResetStrategy;
use kafkarium_cluster::control_socket::ControlSocketClient;
use kafkarium_command::AutoOffsetReset;
use kafkarium_config::data_dir;
use kafkarium_sql::decoding::SqlValueDecoder;
use kafkarium_sql::follow::StreamQueryProgress;
use kafkarium_sql::{QueryError, RowSink, SqlQueryProgressHandle, SqlSession};
use kafkarium_text::{FileSizeLimit, saved_queries};
use print::{CsvRowPrinter, JsonRowPrinter, TableRowPrinter};
use progress::QueryProgressPrinter;
use serde_json::Value;
use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

/// The text below the options in `--help`.
const LONG_HELP: &str = "\
The SQL is SQLite's. A topic is a table with the columns partition, offset, timestamp \
                         (milliseconds since 1970), key, value, headers and topic. Put names with \
                         dots or dashes in double quotes, and text in single quotes. \
                         value->>'city' is a field of a JSON value, and ago('5 min') is a time. A \
                         CSV file ('cities.csv') is a table too, and so are kafkarium_topics, \
                         kafkarium_partitions, kafkarium_groups, kafkarium_settings and \
                         kafkarium_facts.

  kafkarium sql \"select value->>'city' city, count(*) from orders group by 1 order by 2 desc\"
  kafkarium sql \"insert into big_orders (key, value) select key, value from orders where \
                         value->>'total' > 100\"
  kafkarium sql --db orders.db \"create table orders_today as select * from orders where timestamp \
                         > ago('24h')\"";

/// How results are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub(crate) enum SqlOutputFormat {
    /// A table for people
    #[default]
    Text,
    /// A JSON object per row
    Json,
    /// CSV with a header line
    Csv,
}

/// Arguments of `sql`.
#[derive(Debug, Args)]
#[group(skip)]
#[command(after_long_help = LONG_HELP)]
pub(crate) struct SqlArgs {
    /// SQL statements, separated by semicolons [default: read from standard input]
    #[arg(value_name = "QUERY")]
    query: Option<String>,
    /// Run a query that was saved in the console under this name
    #[arg(long, value_name = "NAME", conflicts_with = "query")]
    saved: Option<String>,
    /// An SQLite database, created if missing: its tables can be joined with topics, created and
    /// filled
    #[arg(long, value_name = "FILE")]
    db: Option<PathBuf>,
    /// Insert also rows that are older than the topic's retention, which soon deletes them
    #[arg(long, short)]
    yes: bool,
    /// Run an insert as a continuous query: process each new record exactly once, as a consumer
    /// group
    #[arg(long, conflicts_with = "chart", help_heading = "Continuous queries")]
    follow: bool,
    /// The consumer group of a continuous query; processes with the same group share the partitions
    /// [default: derived from the query]
    #[arg(long, value_name = "NAME", requires = "follow", help_heading = "Continuous queries")]
    group: Option<String>,
    /// Where a new group starts
    #[arg(long, value_enum, value_name = "WHERE", default_value_t = AutoOffsetReset::Earliest, requires = "follow", help_heading = "Continuous queries")]
    reset: AutoOffsetReset,
    #[command(flatten)]
    cluster: ConnectionArgs,
    #[command(flatten)]
    schemas: RegistryUrlArgs,
    #[command(flatten)]
    schema_files: SchemaFileArgs,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = SqlOutputFormat::Text, help_heading = "Output")]
    output: SqlOutputFormat,
    #[arg(long, help = EXACT_CELLS_HELP, help_heading = "Output")]
    exact_cells: bool,
    /// Draw the last column as a chart: bars, or a line if the first column is a time or a growing
    /// number
    #[arg(long, conflicts_with = "output", help_heading = "Output")]
    chart: bool,
}

/// Whether statements may write to a topic. Only the cluster knows which tables are topics, so
/// every `insert into` and `replace into` counts.
fn may_write(sql: &str) -> bool {
    sql.split(|c: char| !c.is_alphanumeric() && c != '_')
        .any(|word| word.eq_ignore_ascii_case("into"))
}

impl SqlArgs {
    /// Runs the statements.
    pub(crate) fn run(&self) -> CliResult {
        let sql = self.read_statements()?;
        // A script may read the other cluster, so it is refused only at an insert into a topic.
        let may_insert = may_write(&sql) && !self.follow;
        let refusal = if may_insert { self.cluster.refusal_of_change()? } else { None };
        if self.follow || (may_insert && refusal.is_none()) {
            self.cluster.choose_for_change()?;
            output::print_warnings(self.cluster.settings()?.partitioner_warning());
        }

        let monitor = Arc::new(SqlQueryProgressHandle::new(
            register_shutdown_flag().map_err(CliError::internal)?,
        ));
        let config = self.cluster.connection_config()?;
        let decoder = Arc::new(SqlValueDecoder::new(
            self.schemas.build_topic_schemas(&self.cluster, self.schema_files.load()?)?,
        ));
        let opened = SqlSession::open(
            config,
            self.db.as_deref(),
            Arc::clone(&decoder),
            Arc::clone(&monitor),
        );
        let mut session = opened.map_err(CliError::failed)?;
        session.set_event_source(Arc::new(fetch_events));
        if let Some(reason) = refusal {
            session.refuse_inserts(reason);
        }
        if self.yes {
            session.allow_old_records();
        }
        if init_file::is_init_command() {
            session.hold_inserts();
        }

        if self.follow {
            let group = self.group.as_deref().map(UsedName::ConsumerGroup);
            return self
                .run_follow(&mut session, &sql, &monitor)
                .map_err(|failure| self.cluster.explain_names(failure, group.as_slice()));
        }

        let ticker =
            QueryProgressPrinter::start(Arc::clone(&monitor)).map_err(CliError::internal)?;
        let mut formulas = CsvFormulaEscaper::new(self.exact_cells);
        let mut rows = self.build_row_sink(&ticker, &mut formulas);
        let result =
            session.run_script(&sql, &mut *rows).map_err(|failure| self.to_cli_error(failure));
        drop(rows);
        ticker.stop();

        formulas.print_escaped_count();
        print_query_warnings(&monitor);
        if let Some((errors, message)) = decoder.schema_errors() {
            let some = format_counted_noun(usize::try_from(errors).unwrap_or(usize::MAX), "value");
            output::print_notice(&format!(
                "{some} could not be decoded, and stays in bytes; the first: {message}"
            ));
        }

        result?;
        // The warnings have said how far it got.
        if monitor.is_result_partial() { Err(CliError::failed("")) } else { Ok(()) }
    }

    /// Runs a continuous query, and reports its progress. The default group is derived from the
    /// SQL, so the same query resumes where it ended.
    fn run_follow(
        &self,
        session: &mut SqlSession,
        sql: &str,
        monitor: &SqlQueryProgressHandle,
    ) -> CliResult {
        self.cluster.check_writable()?;
        let reset = match self.reset {
            AutoOffsetReset::Earliest => OffsetResetStrategy::Earliest,
            AutoOffsetReset::Latest => OffsetResetStrategy::Latest,
            AutoOffsetReset::None => OffsetResetStrategy::Fail,
        };
        let group = self
            .group
            .clone()
            .unwrap_or_else(|| format!("kafkarium-sql-{:08x}", crc32c::crc32c(sql.as_bytes())));

        let pause = reporting_interval();
        let mut last_report = (StreamQueryProgress::default(), Instant::now());
        let describe = |progress: StreamQueryProgress| {
            format!("{group}: {} records read, {} written", progress.read, progress.written)
        };
        let mut on_progress = |progress: StreamQueryProgress, error: Option<&str>| {
            output::print_warnings(monitor.take_gaps());
            output::print_warnings(monitor.take_warnings());
            if let Some(reason) = error {
                output::print_notice(&format!(
                    "{group}: {reason}; beginning again from what is committed."
                ));
            } else if progress != last_report.0 && last_report.1.elapsed() > pause {
                last_report = (progress, Instant::now());
                output::print_notice(&describe(progress));
            }
        };

        let ended = session.run_continuous(sql, &group, reset, &mut on_progress);
        output::print_warnings(monitor.take_warnings());
        let ended = ended.map_err(|error| self.to_cli_error(error))?;
        output::print_notice(&describe(ended));
        Ok(())
    }

    fn to_cli_error(&self, cause: QueryError) -> CliError {
        match cause {
            QueryError::Query(reason) => CliError::failed(reason),
            // The same text as in every other command.
            QueryError::Unreachable(reason) => {
                self.cluster.connect().map_or_else(|failure| failure, |_| CliError::failed(reason))
            }
            // Rows that a chart cannot draw.
            QueryError::Output(error) if error.kind() == io::ErrorKind::InvalidInput => {
                CliError::failed(error)
            }
            QueryError::Output(error) => CliError::from(error),
        }
    }

    fn read_statements(&self) -> Result<String, CliError> {
        if let Some(name) = &self.saved {
            return saved_queries::read(name).map_err(CliError::failed);
        }
        let sql = match &self.query {
            Some(query) if query != "-" => query.clone(),
            _ if io::stdin().is_terminal() => String::new(),
            _ => input::read_stdin_text(FileSizeLimit::SQL)?,
        };
        match sql.trim() {
            "" => Err(CliError::usage(
                "the query is missing: try kafkarium sql \"select * from orders limit 10\"",
            )),
            _ => Ok(sql),
        }
    }

    fn build_row_sink<'a>(
        &self,
        ticker: &'a QueryProgressPrinter,
        formulas: &'a mut CsvFormulaEscaper,
    ) -> Box<dyn RowSink + 'a> {
        match self.output {
            _ if self.chart => Box::new(ChartPrinter::new(ticker)),
            SqlOutputFormat::Text => Box::new(TableRowPrinter::new(ticker)),
            SqlOutputFormat::Json => Box::new(JsonRowPrinter::new(ticker)),
            SqlOutputFormat::Csv => Box::new(CsvRowPrinter::new(ticker, formulas)),
        }
    }
}

/// The events of a cluster, from the kafkarium on this machine that runs it.
fn fetch_events(cluster_id: Option<&str>) -> Result<Vec<Value>, String> {
    let socket = cluster_id.and_then(data_dir::socket_by_cluster_id).ok_or(
        "kafkarium_facts: only a cluster that kafkarium hosts reports its history; the console of \
         `kafkarium attach` has what it sees (`S`)",
    )?;
    let response = ControlSocketClient::connect(&socket).and_then(|mut host| host.fetch_events());
    response
        .unwrap_or_else(|error| Err(error.to_string()))
        .map_err(|reason| format!("kafkarium_facts: {reason}"))
}

/// Prints notes about a result.
fn print_query_warnings(monitor: &SqlQueryProgressHandle) {
    output::print_warnings(monitor.take_warnings());
    if let (values, not_json @ 1..) = monitor.checked_and_non_json_counts() {
        let (is, them) = if not_json == 1 { ("is", "it") } else { ("are", "them") };
        let some = format_counted_noun(usize::try_from(not_json).unwrap_or(usize::MAX), "value");
        output::print_notice(&format!(
            "{some} of {values} {is} not JSON: -> and ->> give null for {them}, and json_each no \
             rows."
        ));
        if monitor.needs_schema_registry() {
            output::print_notice(
                "Some values have a schema: use --schema-registry or --schema-file to decode them.",
            );
        }
    }

    if monitor.is_result_partial() {
        let read = monitor.progress().read;
        // The percentage of the progress line includes records that are only fetched.
        let total = monitor.progress().total;
        output::print_notice(&format!(
            "Interrupted: the result is of {read} records, out of up to {total}."
        ));
    }
}
