//! SQL on the cells of spreadsheets, and changes that nothing saves.

use super::Shell;

impl Shell {
    /// The rows of a result as lines of CSV.
    #[track_caller]
    fn rows(&self, query: &str) -> Vec<String> {
        let output = self.output(&format!("sql -o csv \"{query}\""));
        output.lines().skip(1).map(str::to_owned).collect()
    }
}

#[test]
fn every_form_of_a_join_of_keys_and_cells_has_the_same_rows() {
    let shell = Shell::start(&[]);
    shell.create_topics(&["t"]);
    let keys = ["01067", "1067", "10115", "80331", "007", "7", "1e3", "x", "1.1", "1.10"];
    shell
        .pipe(&keys.map(|key| format!("{key}:\n")).concat(), "produce t --key-separator :")
        .assert_success();
    shell.write("zips.csv", "id\n01067\n10115\n80331\n");
    shell.write("numbers.csv", "id\n7\n1000\nx\n");
    shell.write("versions.csv", "id\n1.10\n7\n");
    shell.write("codes.csv", "id\n1e3\n7\n");

    for (file, expected) in [
        ("'zips.csv'", &["01067", "10115", "80331"][..]),
        ("'numbers.csv'", &["007", "1e3", "7", "x"]),
        ("'codes.csv'", &["1e3", "7"]),
        ("'versions.csv'", &["1.10", "7"]),
    ] {
        let mut forms = vec![format!("t where key in (select id from {file})")];
        for on in ["c.id = t.key", "t.key = c.id"] {
            forms.extend([
                format!("t join {file} c on {on}"),
                format!("{file} c cross join t on {on}"),
                format!("t left join {file} c on {on} where typeof(c.id) != 'null'"),
                format!("{file} c left join t on {on} where typeof(t.key) != 'null'"),
                format!("t where exists (select 1 from {file} c where {on})"),
            ]);
        }
        for form in forms {
            assert_eq!(
                shell.rows(&format!("select t.key from {form} order by 1")),
                expected,
                "{form}"
            );
        }
    }
}

#[test]
fn a_calculation_is_right_or_names_the_cell_that_is_not_a_number() {
    let shell = Shell::start(&[]);
    shell.write("commas.csv", "name;total\na;12,5\nb;7,25\nc;n/a\n");
    shell.write("thousands.csv", "name,total\na,950\nb,\"1,200\"\nc,\"3,400\"\n");
    shell.write("missing.csv", "name,total\na,12.50\nb,7.25\nc,n/a\n");

    for (file, cell) in [("commas.csv", "line 2: `12,5`"), ("thousands.csv", "line 3: `1,200`")] {
        for result in ["sum(total)", "avg(total)", "max(total)", "total * 2", "sum(total) over ()"]
        {
            shell.refusal(&format!("sql \"select {result} from '{file}'\""), &[cell]);
        }
    }
    shell.refusal("sql \"select avg(total) from 'missing.csv'\"", &["line 4: `n/a`"]);

    for (query, expected) in [
        ("sum(cast(replace(total, ',', '.') as real)) from 'commas.csv'", "19.75"),
        ("sum(cast(replace(total, ',', '') as real)) from 'thousands.csv'", "5550.0"),
        ("sum(total) from 'missing.csv'", "19.75"),
        ("avg(nullif(total, 'n/a')) from 'missing.csv'", "9.875"),
        ("count(total) from 'commas.csv'", "3"),
    ] {
        assert_eq!(shell.rows(&format!("select {query}")), [expected], "{query}");
    }
}

#[test]
fn a_change_fails_unless_it_is_saved_or_read_later() {
    let shell = Shell::start(&[]);
    shell.create_topics(&["orders"]);
    shell.write("ids.csv", "id,name\n7,seven\n");

    for (change, remedy) in [
        ("update 'ids.csv' set name = 'new'", "--output csv"),
        ("select * from 'ids.csv'; delete from 'ids.csv'", "--output csv"),
        ("alter table 'ids.csv' add city", "--output csv"),
        ("drop table 'ids.csv'", "is a file"),
        ("drop table orders", "topics delete orders"),
        ("drop table if exists orders", "topics delete orders"),
        ("alter table orders rename to sales", "is a topic"),
        ("create table backup as select * from orders; select 1 as backup", "--db"),
        ("create view recent as select * from orders", "--db"),
        ("create table t (a); select * from t; insert into t values (1)", "--db"),
    ] {
        let line = format!("sql \"insert into orders (value) values ('first'); {change}\"");
        shell.refusal(&line, &[remedy]);
    }
    shell.refusal("sql --db kept.db 'create temp table t (a)'", &["is not saved"]);
    assert_eq!(shell.count("orders"), 0);

    for script in [
        "update 'ids.csv' set name = 'new'; select name from 'ids.csv'",
        "create table t as select 'new' a; select a from t; drop table t",
        "create table t (a); create view v as select a from t; insert into t values ('new'); select * from v",
        "drop table if exists t; create table t as select 'new'; alter table t rename to u; select * from u",
    ] {
        assert_eq!(shell.rows(script), ["new"], "{script}");
    }
    for change in ["create table t as select * from 'ids.csv'", "update t set id = 8"] {
        shell.output(&format!("sql --db kept.db \"{change}\""));
    }
    assert_eq!(shell.output("sql --db kept.db -o csv 'select id from t; drop table t'"), "id\n8\n");
}
