//! SQL over topics, from the command line.

use crate::support::runner::Ended;
use crate::support::sql::{server_with_orders, sql_command};

#[test]
fn a_query_runs_on_the_command_line() {
    let server = server_with_orders();
    let Ended { stdout: out, stderr: err, .. } = sql_command(
        &server,
        &[
            "select value->>'city' city, count(*), sum(value->>'total') from orders group by 1 order by 2 desc, 1",
        ],
    );
    let table = [
        "city    count(*)  sum(value->>'total')",
        "Berlin        34                  1683",
        "Bern          33                  1650",
        "Rome          33                  1617",
        "null           1                  null",
    ];
    assert_eq!(out.lines().collect::<Vec<_>>(), table);
    assert_eq!(
        err,
        "1 value of 101 is not JSON: -> and ->> give null for it, and json_each no rows.\n"
    );
    let each = "select count(*) from orders o, json_each(o.value) each where each.key = 'city'";
    assert_eq!(sql_command(&server, &["--output", "csv", each]).stdout, "count(*)\n100\n");
    let out = sql_command(
        &server,
        &["--output", "json", "select headers->>'n' n, key from orders where value->>'total' = 7"],
    )
    .stdout;
    assert_eq!(out, "{\"n\":\"7\",\"key\":\"c2\"}\n");
    let Ended { stdout: out, stderr: err, .. } = sql_command(
        &server,
        &["--output", "csv", "select 1 a, 'x,y' b; select count(*) from order"],
    );
    assert_eq!(out, "a,b\n1,\"x,y\"\n");
    assert!(err.contains("near \"order\": syntax error"), "{err}");
    assert!(
        sql_command(&server, &["select * from oders"])
            .stderr
            .contains("there is no topic oders: did you mean orders?")
    );
    assert!(
        sql_command(&server, &["select o.city from orders o"])
            .stderr
            .contains("a field of a record's JSON is o.value->>'city'")
    );
    let misspelt = sql_command(&server, &["select \"vaule\" from orders"]).stderr;
    assert!(misspelt.ends_with("no such column: \"vaule\": did you mean value?\n"), "{misspelt}");
    assert!(
        sql_command(&server, &["select * from orders where timestamp > ago(5)"])
            .stderr
            .contains("ago('5 min')")
    );
    assert!(sql_command(&server, &[" "]).stderr.contains("the query is missing"));
    assert!(
        sql_command(&server, &["--chart", "select key, value from orders"])
            .stderr
            .contains("is not a number")
    );
    assert!(
        sql_command(&server, &["select * from big-orders"])
            .stderr
            .contains("put a name with dots or dashes in double quotes: \"big-orders\"")
    );
    assert!(
        sql_command(&server, &["select * from orders where timestamp > '2026-01-31'"])
            .stderr
            .contains("unixepoch(")
    );

    let insert = "insert into \"big-orders\" (key, value) select key, value from orders where value->>'total' >= 90";
    assert!(sql_command(&server, &[insert]).stderr.contains("10 records written."));
    std::fs::write(
        server.folder().join("cities.csv"),
        "city,country\nBerlin,DE\nRome,IT\nBern,CH\n",
    )
    .expect("written");
    let join = "select country, count(*) n from \"big-orders\" b join 'cities.csv' c on c.city = b.value->>'city' group by 1 order by 1";
    assert_eq!(
        sql_command(&server, &["--output", "csv", join]).stdout,
        "country,n\nCH,3\nDE,4\nIT,3\n"
    );
    assert!(
        sql_command(&server, &["--db", "orders.db", "create table kept as select * from orders"])
            .stderr
            .is_empty()
    );
    let kept = rusqlite::Connection::open(server.folder().join("orders.db"))
        .expect("a file that every tool opens");
    let count: i64 =
        kept.query_row("select count(*) from kept", [], |row| row.get(0)).expect("a table");
    assert_eq!(count, 101);
    let Ended { stdout: out, stderr: err, .. } = sql_command(
        &server,
        &[
            "--output",
            "csv",
            "select sum(high_watermark) from kafkarium_partitions where topic = 'orders'",
        ],
    );
    assert_eq!((out.as_str(), err.as_str()), ("sum(high_watermark)\n101\n", ""));
    let Ended { stdout: out, stderr: err, .. } = sql_command(
        &server,
        &[
            "--output",
            "csv",
            "select value from kafkarium_settings where entity = 'orders' and name = 'cleanup.policy'",
        ],
    );
    assert_eq!((out.as_str(), err.as_str()), ("value\ndelete\n", ""));
}

#[test]
fn tables_about_the_cluster_have_the_values_of_each_topic_and_group() {
    let server = server_with_orders();
    server.ctl("produce big-orders --count 4");
    server.ctl("topic alter big-orders --config retention.ms=1234567");
    server.ctl("group reset billing orders --to earliest --execute");
    server.ctl("group reset billing big-orders --to latest --execute");
    server.ctl("group reset mail big-orders --to earliest --execute");
    let rows = |query: &str| {
        let Ended { stdout, stderr, .. } = sql_command(&server, &["--output", "csv", query]);
        assert_eq!(stderr, "");
        Vec::from_iter(stdout.lines().skip(1).map(str::to_owned))
    };

    let ends = "select topic, sum(high_watermark) from kafkarium_partitions \
                where topic like '%orders' group by 1";
    assert_eq!(rows(ends), ["big-orders,4", "orders,101"]);
    assert_eq!(rows("select count(*) from kafkarium_partitions where topic = 'no such'"), ["0"]);
    assert_eq!(
        rows("select name, state, topic, sum(lag) from kafkarium_groups group by 1, 3"),
        ["billing,Empty,big-orders,0", "billing,Empty,orders,101", "mail,Empty,big-orders,4"]
    );
    assert_eq!(
        rows("select entity from kafkarium_settings where value = '1234567'"),
        ["big-orders"]
    );
}
