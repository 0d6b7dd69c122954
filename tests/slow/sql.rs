//! SQL over topics: held against SQLite's own tables, and followed while a broker and the process
//! itself die.

use crate::support::child_process::ChildProcess;
use crate::support::runner::{Ended, RunToEnd};
use crate::support::sql::{produce, server_with_orders, sql_command};
use crate::support::{ServerProcess, env_number, eventually, kafkarium_command, sweep_size};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_sql::{RowSink, SqlQueryProgressHandle, SqlSession, ValueRef};
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use rustix::process::Signal;
use serde_json::json;
use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::process::Stdio;
use std::sync::Arc;

/// Result sets as text, a line a row.
#[derive(Default)]
struct RowCollector(Vec<String>);

impl RowSink for RowCollector {
    fn begin(&mut self, _columns: &[String]) -> io::Result<()> {
        Ok(())
    }

    fn write_row(&mut self, cells: &[ValueRef<'_>]) -> io::Result<()> {
        self.0.push(format!("{cells:?}"));
        Ok(())
    }

    fn end(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn on_records_written(&mut self, records: u64) {
        self.0.push(format!("{records} written"));
    }
}

fn open_session(server: &ServerProcess) -> SqlSession {
    let access = ConnectionConfig::plaintext(&server.bootstrap(), "test").expect("an address");
    SqlSession::open(access, None, Arc::default(), Arc::new(SqlQueryProgressHandle::default()))
        .expect("a session")
}

/// What a query gives, and why it does not.
fn run_query(session: &mut SqlSession, sql: &str) -> Result<Vec<String>, String> {
    let mut rows = RowCollector::default();
    session.run(sql, &mut rows).map_err(|error| error.to_string())?;
    Ok(rows.0)
}

/// A record: partition, timestamp, key and value.
type GeneratedRecord = (i32, i64, Option<String>, Option<String>);

fn arb_record() -> impl Strategy<Value = GeneratedRecord> {
    let scalar = prop_oneof![
        (-5..100_i64).prop_map(|number| json!(number)),
        "[a-c]{0,2}".prop_map(|text| json!(text)),
        Just(json!(null)),
        Just(json!(2.5)),
        Just(json!([1, {"a": 7}])),
    ];
    let object = proptest::collection::btree_map("[abc]", scalar, 0..3)
        .prop_map(|fields| Some(json!(fields).to_string()));
    let value = prop_oneof![8 => object, 1 => Just(None), 1 => "[a-z{\\[]{0,4}".prop_map(Some)];
    (0..3_i32, 1_000..1_060_i64, proptest::option::of("[k-m]{1,2}"), value)
}

/// A column's number: some are no integers, or no numbers.
fn arb_operand(around: std::ops::Range<i64>) -> impl Strategy<Value = String> {
    let inside = around.clone();
    prop_oneof![
        8 => around.prop_map(|number| number.to_string()),
        1 => inside.prop_map(|number| format!("{number}.5")),
        1 => Just("null".to_owned()),
    ]
}

/// Boxed: these strategies hold each other by value, and would not fit on a thread's stack.
fn arb_condition() -> BoxedStrategy<String> {
    let operator = || {
        prop_oneof![Just("="), Just("<"), Just("<="), Just(">"), Just(">="), Just("<>"), Just("is")]
    };
    let of = |column: &'static str, around| {
        (operator(), arb_operand(around))
            .prop_map(move |(operator, number)| format!("{column} {operator} {number}"))
    };
    let one_of = |column: &'static str, around: std::ops::Range<i64>| {
        proptest::collection::vec(around, 1..4).prop_map(move |numbers| {
            let numbers: Vec<String> = numbers.iter().map(i64::to_string).collect();
            format!("{column} in ({})", numbers.join(", "))
        })
    };
    let one: BoxedStrategy<String> = prop_oneof![
        of("partition", -1..4),
        of("offset", -1..60),
        of("timestamp", 990..1_070),
        one_of("partition", -1..4),
        one_of("offset", 0..60),
        Just("key = 'k'".to_owned()),
        Just("key in ('k', 'l')".to_owned()),
        Just("value is null".to_owned()),
        Just("@a > 10".to_owned()),
        Just("offset between 5 and 20".to_owned()),
    ]
    .boxed();
    let joined = (one.clone(), prop_oneof![Just("and"), Just("or")], one.clone());
    prop_oneof![one, joined.prop_map(|(left, word, right)| format!("({left} {word} {right})"))]
        .boxed()
}

/// A query over a table that is called `@t`; `@a` is a field of its value.
fn arb_query() -> impl Strategy<Value = String> {
    let what = prop_oneof![
        Just(("*", "order by partition, offset")),
        Just(("count(*), min(offset), max(timestamp)", "")),
        Just(("partition, @a, count(*), sum(@b)", "group by 1, 2 order by 1, 2")),
        Just(("@a, count(*), max(@c), sum(length(value))", "group by 1 order by 1")),
        Just((
            "partition, offset, sum(@b) over (partition by @a order by partition, offset)",
            "order by 1, 2"
        )),
        Just(("distinct key, typeof(value)", "order by 1, 2")),
        Just((
            "partition, offset, rank() over (partition by key order by timestamp, partition, offset)",
            "order by 1, 2"
        )),
        Just(("key, @c", "order by timestamp desc, partition, offset limit 7")),
    ];
    let plain = (what, proptest::collection::vec(arb_condition(), 0..3)).prop_map(
        |((columns, rest), conditions)| {
            let conditions: String =
                conditions.iter().map(|condition| format!(" and {condition}")).collect();
            format!("select {columns} from @t where true{conditions} {rest}")
        },
    );
    let join = arb_condition().prop_map(|condition| {
        let condition = condition.replace("@a", "0");
        format!(
            "select count(*), sum(r.offset) from (select * from @t where {condition}) l join @t r on r.key = l.key and r.partition >= l.partition"
        )
    });
    prop_oneof![6 => plain, 1 => join]
}

/// The query for a table, with fields read by an expression.
fn expand_query(query: &str, table: &str, field: impl Fn(&str) -> String) -> String {
    let fields = ["a", "b", "c"]
        .iter()
        .fold(query.to_owned(), |query, name| query.replace(&format!("@{name}"), &field(name)));
    fields.replace("@t", table)
}

#[test]
fn a_topic_gives_the_results_of_an_sqlite_table_with_the_same_records() {
    let server = ServerProcess::start(&[]);
    let mut runner =
        TestRunner::new(Config { failure_persistence: None, ..Config::with_cases(60) });
    let session = RefCell::new(open_session(&server));
    for round in 0..3 {
        let topic = format!("t{round}");
        // The timestamps are of 1970, so retention would delete the records during a slow run.
        server.ctl(&format!(
            "topic create {topic} --partitions 3 --replicas 3 --config retention.ms=-1"
        ));
        let tree =
            proptest::collection::vec(arb_record(), 0..150).new_tree(&mut runner).expect("records");
        let records = proptest::strategy::ValueTree::current(&tree);
        let line = |(partition, timestamp, key, value): &GeneratedRecord| {
            json!({"partition": partition, "timestamp": timestamp, "key": key, "value": value})
                .to_string()
        };
        produce(&server, &topic, &records.iter().map(line).collect::<Vec<_>>());
        let table = rusqlite::Connection::open_in_memory().expect("a database");
        let make = "create table o (partition integer, offset integer, timestamp integer, key text, value text, headers text, topic text)";
        table.execute_batch(make).expect("a table");
        let mut next = [0_i64; 3];
        for (partition, timestamp, key, value) in &records {
            let offset = &mut next[usize::try_from(*partition).expect("one of three")];
            let row =
                rusqlite::params![partition, *offset, timestamp, key, value, None::<String>, topic];
            table.execute("insert into o values (?1, ?2, ?3, ?4, ?5, ?6, ?7)", row).expect("a row");
            *offset += 1;
        }
        let outcome = runner.run(&arb_query(), |query| {
            let plain = expand_query(&query, "o", |name| {
                format!("(case when json_valid(value) then value ->> '{name}' end)")
            });
            let mut statement = table.prepare(&plain).expect("a query");
            let columns = statement.column_count();
            let mut rows = statement.query([]).expect("it runs");
            let mut expected = Vec::new();
            while let Some(row) = rows.next().expect("a row") {
                let cells: Vec<ValueRef<'_>> =
                    (0..columns).map(|index| row.get_ref(index).expect("a cell")).collect();
                expected.push(format!("{cells:?}"));
            }
            let ours = expand_query(&query, &topic, |name| format!("(value ->> '{name}')"));
            prop_assert_eq!(run_query(&mut session.borrow_mut(), &ours), Ok(expected), "{}", ours);
            Ok(())
        });
        outcome.unwrap_or_else(|failure| panic!("{failure}"));
    }
}

#[test]
fn a_projection_applies_only_to_its_own_statement_and_tables() {
    let server = server_with_orders();
    let mut session = open_session(&server);
    let mut run = |sql: &str| run_query(&mut session, sql).expect("a result");
    let whole = run("select sum(length(value)) from orders");
    assert_eq!(run("select sum(value->>'total') from orders group by topic"), ["[Integer(4950)]"]);
    assert_eq!(run("select sum(length(value)) from orders"), whole);
    run("create virtual table main.orders using topic");
    for schema in ["main", "temp"] {
        run(&format!("create view {schema}.sizes as select topic, length(value) size from orders"));
        assert_eq!(
            run(&format!("select sum(size) from {schema}.sizes group by topic")),
            whole,
            "{schema}"
        );
    }
}

#[test]
fn a_join_reads_each_topic_once() {
    let server = ServerProcess::start(&[]);
    for topic in ["orders", "payments", "big-orders"] {
        server.ctl(&format!("topic create {topic} --partitions 3 --replicas 3"));
    }
    let line = |value: serde_json::Value| {
        json!({"key": value["id"].to_string(), "value": value}).to_string()
    };
    let orders: Vec<String> =
        (0..3_000).map(|id| line(json!({"id": id, "customer": id % 7}))).collect();
    let payments: Vec<String> =
        (0..3_000).step_by(3).map(|id| line(json!({"id": id, "order": id, "sum": 2}))).collect();
    produce(&server, "orders", &orders);
    produce(&server, "payments", &payments);
    let access = ConnectionConfig::plaintext(&server.bootstrap(), "test").expect("an address");
    let progress = Arc::new(SqlQueryProgressHandle::default());
    let mut session =
        SqlSession::open(access, None, Arc::default(), Arc::clone(&progress)).expect("a session");
    let integer = |numbers: &[i64]| {
        numbers.iter().map(|number| format!("Integer({number})")).collect::<Vec<_>>().join(", ")
    };
    for (query, expected) in [
        (
            "select count(*), sum(p.value->>'sum') from orders o join payments p on p.value->>'order' = o.value->>'id'",
            vec![1_000, 2_000],
        ),
        (
            "select count(*), count(p.key) from orders o left join payments p on o.value->>'id' = p.value->>'order'",
            vec![3_000, 1_000],
        ),
        (
            "select count(*) from orders o where exists (select 1 from payments p where p.value->>'order' = o.value->>'id')",
            vec![1_000],
        ),
        ("select count(*) from orders a join orders b using (partition, offset)", vec![3_000]),
        (
            "select count(*) from payments p left join orders o on cast(o.value->>'id' as text) = p.key",
            vec![1_000],
        ),
    ] {
        let before = progress.progress().read;
        assert_eq!(
            run_query(&mut session, query),
            Ok(vec![format!("[{}]", integer(&expected))]),
            "{query}"
        );
        let read = progress.progress().read - before;
        assert!(read <= 6_000, "{read} records were read for {query}");
    }
    let insert = "insert into \"big-orders\" (key) select o.key from orders o join payments p on p.value->>'order' = o.value->>'id'";
    assert_eq!(run_query(&mut session, insert), Ok(vec!["1000 written".to_owned()]));
    assert_eq!(
        run_query(&mut session, "select count(*) from \"big-orders\""),
        Ok(vec!["[Integer(1000)]".to_owned()])
    );
}

#[test]
fn cluster_events_are_a_table() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders --partitions 3 --replicas 3");
    server.ctl("kill 2");
    let facts = |query: &str| sql_command(&server, &["--output", "csv", query]);
    let of_orders = "select distinct kind, partition from kafkarium_facts where topic = 'orders' \
        and kind in ('isr_shrunk', 'topic_changed') and timestamp > ago('5 min') order by 1, 2";
    let output = eventually("every partition has lost a copy", || {
        let Ended { stdout: output, stderr: err, .. } = facts(of_orders);
        assert_eq!(err, "");
        (output.lines().count() == 5).then_some(output)
    });
    assert_eq!(
        output,
        "kind,partition\nisr_shrunk,0\nisr_shrunk,1\nisr_shrunk,2\ntopic_changed,\n"
    );
    assert_eq!(
        facts("select text from kafkarium_facts where kind = 'broker_died' and broker = 2").stdout,
        "text\nkill −9 broker 2\n"
    );
    server.ctl("start 2");
    server.ctl("wait under-replicated = 0 --within 60s");
    // Nobody looks at the cluster between the birth of this topic and the return of the broker.
    server.ctl("topic create payments --partitions 1 --replicas 3");
    server.ctl("kill 3");
    let isr = "select count(*) n from kafkarium_partitions where topic = 'payments' and isr not like '%3%'";
    eventually("payments has lost a copy", || (facts(isr).stdout == "n\n1\n").then_some(()));
    server.ctl("start 3");
    let of_payments =
        "select count(*) n from kafkarium_facts where topic = 'payments' and kind = 'isr_shrunk'";
    assert_eq!(facts(of_payments).stdout, "n\n1\n");
    // Another user on this machine, without a cluster.
    let home = tempfile::tempdir().expect("a folder");
    let mut other = kafkarium_command(home.path());
    let other = other
        .args(["sql", "-b", &server.bootstrap(), "select * from kafkarium_facts"])
        .run_to_end();
    assert!(!other.is_success());
    let reason = &other.stderr;
    assert!(reason.contains("only a cluster that kafkarium hosts reports its history"), "{reason}");
}

/// Starts a continuous query as a member of the group `big`.
fn start_follower(server: &ServerProcess, query: &str) -> ChildProcess {
    let mut command = kafkarium_command(server.folder());
    command.args(["sql", "--follow", "--group", "big", "-b", &server.bootstrap(), query]);
    ChildProcess::spawn(command.stderr(Stdio::null()))
}

#[test]
fn each_record_is_written_once_while_brokers_and_the_process_die() {
    let count = env_number("FOLLOW_RECORDS", sweep_size(20_000, 60_000));
    let rounds = env_number("FOLLOW_KILLS", 2);
    let server = ServerProcess::start(&[]);
    for line in [
        "topic create orders --partitions 6 --replicas 3",
        "topic create big --partitions 3 --replicas 3",
        "topic create customers --partitions 2 --replicas 3 --config cleanup.policy=compact",
    ] {
        server.ctl(line);
    }
    let customer = |name: &str| json!({"key": name, "value": {"name": name.repeat(2)}}).to_string();
    produce(&server, "customers", &["a", "b"].map(customer));
    let mut session = open_session(&server);
    let mut numbers = |query: &str| {
        let output = run_query(&mut session, query).expect("an answer").remove(0);
        let parts = output.split(|character: char| !character.is_ascii_digit());
        parts.filter_map(|part| part.parse().ok()).collect::<Vec<u64>>()
    };
    let query = "insert into big (value) select json_object('n', o.value->>'n', 'name', c.value->>'name') \
        from orders o left join customers c on c.key = o.value->>'customer' where o.value->>'n' % 2 = 0";
    let mut followers =
        VecDeque::from([start_follower(&server, query), start_follower(&server, query)]);
    for round in 0..rounds {
        let order = |number: u64| {
            let customer = ["a", "b", "c"][usize::try_from(number % 3).expect("small")];
            json!({"value": {"n": number, "customer": customer}}).to_string()
        };
        let from = count * round / rounds;
        let until = count * (round + 1) / rounds;
        let first = from..from.midpoint(until);
        let second = from.midpoint(until)..until;
        let before = numbers("select count(*) from big")[0];
        produce(&server, "orders", &first.map(order).collect::<Vec<_>>());
        // In the middle of its work, whatever that is.
        eventually("something is written", || {
            (numbers("select count(*) from big")[0] > before).then_some(())
        });
        let status = followers.pop_front().expect("there are two").stop(Signal::KILL);
        assert_eq!(status.code(), None, "it has ended by itself");
        let broker = round % 3 + 1;
        server.ctl(&format!("kill {broker}"));
        followers.push_back(start_follower(&server, query));
        produce(&server, "orders", &second.map(order).collect::<Vec<_>>());
        server.ctl(&format!("start {broker}"));
    }
    // What is there twice may come later than everything else: the group has to be at the end.
    let read = "select coalesce(sum(committed), 0) from kafkarium_groups where name = 'big' and topic = 'orders'";
    eventually("everything is read", || (numbers(read)[0] >= count).then_some(()));
    // Whoever died in a transaction holds back what others have written since, until that has timed
    // out.
    let written = eventually("everything is seen", || {
        let written =
            numbers("select count(*), count(distinct value->>'n'), sum(value->>'n' % 2) from big");
        (written[0] >= count.div_ceil(2)).then_some(written)
    });
    assert_eq!(written, [count.div_ceil(2), count.div_ceil(2), 0], "each once, and no other");
    let names =
        numbers("select count(distinct value->>'name'), sum(value->>'name' is null) from big");
    assert_eq!(
        names,
        [2, (0..count).step_by(2).filter(|number| number % 3 == 2).count() as u64],
        "looked up"
    );
}
