//! `kafkarium sql QUERY`: queries the topics of any Kafka-compatible cluster as tables.
//!
//! Invariants: results go to standard output, messages to standard error. An interrupted query prints the rows that it has, and reports that they are
//! incomplete.
//!
//! Not here: SQL (`cluster::sql`).

mod chart;
mod print;
mod progress;

use super::exit::{Exit, Failure, Outcome};
use super::formulas::{EXACT_CELLS_HELP, Formulas};
use super::input::Decoded;
use super::output;
use super::remote::Bootstrap;
use super::schemas::SchemaArgs;
use super::signals::ending_signal;
use crate::client::consumer::Reset;
use crate::cluster::hosts::control_socket::ControlClient;
use crate::cluster::hosts::data_dir;
use crate::cluster::sql::follow::Followed;
use crate::cluster::sql::{Rows, Session, Sight, Trouble, decoding};
use crate::common::files::queries;
use crate::common::language::ResetTo;
use crate::common::language::values::count;
use chart::Chart;
use clap::{Args, ValueEnum};
use print::{Csv, Json, Table};
use progress::{ELSEWHERE, ON_TERMINAL, Ticker};
use serde_json::Value;
use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

/// What there is to know beyond the options.
const MORE: &str = "\
The SQL is SQLite's. A topic is a table with the columns partition, offset, timestamp (milliseconds since 1970), key, value, headers and topic. Put names \
with dots or dashes in double quotes, and text in single quotes. value->>'city' is a field of a JSON value, and ago('5 min') is a time. A CSV file \
('cities.csv') is a table too, and so are kafkarium_topics, kafkarium_partitions, kafkarium_groups, kafkarium_settings and kafkarium_facts.

  kafkarium sql \"select value->>'city' city, count(*) from orders group by 1 order by 2 desc\"
  kafkarium sql \"insert into big_orders (key, value) select key, value from orders where value->>'total' > 100\"
  kafkarium sql --db orders.db \"create table orders_today as select * from orders where timestamp > ago('24h')\"";

/// How results are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Form {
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
#[command(after_long_help = MORE)]
pub struct Sql {
    /// SQL statements, separated by semicolons [default: read from standard input]
    #[arg(value_name = "QUERY")]
    query: Option<String>,
    /// Run a query that was saved in the console under this name
    #[arg(long, value_name = "NAME", conflicts_with = "query")]
    saved: Option<String>,
    /// An SQLite database, created if missing: its tables can be joined with topics, created and filled
    #[arg(long, value_name = "FILE")]
    db: Option<PathBuf>,
    /// Run an insert as a continuous query: process each new record exactly once, as a consumer group
    #[arg(long, conflicts_with = "chart", help_heading = "Continuous queries")]
    follow: bool,
    /// The consumer group of a continuous query; processes with the same group share the partitions [default: derived from the query]
    #[arg(long, value_name = "NAME", requires = "follow", help_heading = "Continuous queries")]
    group: Option<String>,
    /// Where a new group starts
    #[arg(long, value_enum, value_name = "WHERE", default_value_t = ResetTo::Earliest, requires = "follow", help_heading = "Continuous queries")]
    reset: ResetTo,
    #[command(flatten)]
    cluster: Bootstrap,
    #[command(flatten)]
    schemas: SchemaArgs,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = Form::Text, help_heading = "Output")]
    output: Form,
    #[arg(long, help = EXACT_CELLS_HELP, help_heading = "Output")]
    exact_cells: bool,
    /// Draw the last column as a chart: bars, or a line if the first column is a time or a growing number
    #[arg(long, conflicts_with = "output", help_heading = "Output")]
    chart: bool,
}

impl Sql {
    /// Runs the statements.
    pub fn run(&self) -> Outcome {
        let sql = self.statements()?;
        let internal = |error: io::Error| Failure::new(Exit::Internal, error.to_string());
        let sight = Arc::new(Sight::new(ending_signal().map_err(internal)?));
        let access = self.cluster.access()?;
        let decoding = decoding::by(self.schemas.lexicon(&self.cluster)?);
        let opened = Session::open(access, self.db.as_deref(), Arc::clone(&decoding), Arc::clone(&sight));
        let mut session = opened.map_err(|reason| Failure::new(Exit::Failed, reason))?;
        session.set_witness(Arc::new(witness));
        if self.follow {
            return self.go_on(&mut session, &sql);
        }
        let ticker = Ticker::begin(Arc::clone(&sight)).map_err(internal)?;
        let mut formulas = Formulas::new(self.exact_cells);
        let mut rows = self.rows(&ticker, &mut formulas);
        let told = session.run(&sql, &mut *rows).map_err(|trouble| self.failed(trouble));
        drop(rows);
        ticker.end();
        formulas.report();
        tell(&sight);
        if let Some((misfits, why)) = decoding.misfits() {
            let some = count(usize::try_from(misfits).unwrap_or(usize::MAX), "value");
            output::narrate(&format!("{some} could not be decoded, and stays in bytes; the first: {why}"));
        }
        told
    }

    fn go_on(&self, session: &mut Session, sql: &str) -> Outcome {
        self.cluster.may_change()?;
        let reset = match self.reset {
            ResetTo::Earliest => Reset::Earliest,
            ResetTo::Latest => Reset::Latest,
            ResetTo::None => Reset::Fail,
        };
        let group =
            self.group.clone().unwrap_or_else(|| format!("kafkarium-sql-{:08x}", crc32c::crc32c(sql.as_bytes())));
        let pause = if io::stderr().is_terminal() { ON_TERMINAL } else { ELSEWHERE };
        let mut told = (Followed::default(), Instant::now());
        let sentence = |seen: Followed| format!("{group}: {} records read, {} written", seen.read, seen.written);
        let mut see = |seen: Followed, trouble: Option<&str>| {
            if let Some(reason) = trouble {
                output::narrate(&format!("{group}: {reason}; beginning again from what is committed."));
            } else if seen != told.0 && told.1.elapsed() > pause {
                told = (seen, Instant::now());
                output::narrate(&sentence(seen));
            }
        };
        let ended = session.follow(sql, &group, reset, &mut see).map_err(|trouble| self.failed(trouble))?;
        output::narrate(&sentence(ended));
        Ok(())
    }

    fn failed(&self, trouble: Trouble) -> Failure {
        match trouble {
            Trouble::Query(reason) => Failure::new(Exit::Failed, reason),
            // The same text as in every other command.
            Trouble::Unreached(reason) => {
                self.cluster.reach().map_or_else(|failure| failure, |_| Failure::new(Exit::Failed, reason))
            }
            // Rows that a chart cannot draw.
            Trouble::Output(error) if error.kind() == io::ErrorKind::InvalidInput => {
                Failure::new(Exit::Failed, error.to_string())
            }
            Trouble::Output(error) => Failure::from(error),
        }
    }

    fn statements(&self) -> Result<String, Failure> {
        if let Some(name) = &self.saved {
            return queries::read(name).map_err(|reason| Failure::new(Exit::Failed, reason));
        }
        let sql = match &self.query {
            Some(query) if query != "-" => query.clone(),
            _ if io::stdin().is_terminal() => String::new(),
            _ => io::read_to_string(Decoded::new(io::stdin()))?,
        };
        match sql.trim() {
            "" => Err(Failure::new(Exit::Usage, "no query: kafkarium sql \"select * from orders limit 10\"")),
            _ => Ok(sql),
        }
    }

    fn rows<'a>(&self, ticker: &'a Ticker, formulas: &'a mut Formulas) -> Box<dyn Rows + 'a> {
        match self.output {
            _ if self.chart => Box::new(Chart::new(ticker)),
            Form::Text => Box::new(Table::new(ticker)),
            Form::Json => Box::new(Json::new(ticker)),
            Form::Csv => Box::new(Csv::new(ticker, formulas)),
        }
    }
}

/// The events of a cluster, from the kafkarium on this machine that runs it.
fn witness(cluster_id: Option<&str>) -> Result<Vec<Value>, String> {
    let socket = cluster_id.and_then(data_dir::socket_of).ok_or(
        "kafkarium_facts: only a cluster that kafkarium hosts reports its history; \
         the console of `kafkarium attach` has what it sees (`S`)",
    )?;
    let told = ControlClient::connect(&socket).and_then(|mut host| host.facts());
    told.unwrap_or_else(|error| Err(error.to_string())).map_err(|reason| format!("kafkarium_facts: {reason}"))
}

/// Prints notes about a result.
fn tell(sight: &Sight) {
    if let (values, not_json @ 1..) = sight.json() {
        let (is, them) = if not_json == 1 { ("is", "it") } else { ("are", "them") };
        let some = count(usize::try_from(not_json).unwrap_or(usize::MAX), "value");
        output::narrate(&format!(
            "{some} of {values} {is} no JSON: -> and ->> give null for {them}, and json_each no rows."
        ));
        if sight.wants_schemas() {
            output::narrate("Some values have a schema: use --schema-registry to decode them.");
        }
    }
    if sight.is_partial() {
        let seen = sight.progress();
        let percent = seen.done.min(seen.total) * 100 / seen.total.max(1);
        output::narrate(&format!("Interrupted: the result is of {} records, {percent} % of what there is.", seen.read));
    }
}
