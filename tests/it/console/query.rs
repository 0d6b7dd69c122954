//! A question in SQL on a scripted cluster: what keys ask, and how answers look.

use crate::support::console::assert_shows;
use crate::support::console::{FakeConsole, theme};
use kafkarium_tui::input::{KeyCode, KeyEvent, KeyModifiers};
use kafkarium_tui::msg::Msg;
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::{SqlCell, SqlQueryState, SqlResult};
use std::sync::Arc;

fn cell(text: &str) -> SqlCell {
    SqlCell { text: text.to_owned(), number: text.parse().ok() }
}

fn sql_result(rows: &[[&str; 2]]) -> SqlResult {
    let rows = rows.iter().map(|row| row.map(cell).to_vec()).collect();
    SqlResult {
        columns: vec!["city".to_owned(), "count(*)".to_owned()],
        rows,
        ..SqlResult::default()
    }
}

/// A console with a question that was answered.
fn console_with_result(columns: u16, rows: u16, result: SqlResult) -> FakeConsole {
    let mut console = FakeConsole::new(
        crate::support::console::fake::Scenario::Healthy,
        theme(ThemeName::Dark),
        columns,
        rows,
    );
    super::run_in_palette(
        &mut console,
        "sql select value->>'city' city, count(*) from orders group by 1",
    );
    assert_eq!(
        console.cluster.sql_query.as_deref(),
        Some("select value->>'city' city, count(*) from orders group by 1")
    );
    console.send(Msg::Sql(SqlQueryState {
        result: Some(Arc::new(result)),
        result_count: 1,
        percent: None,
    }));
    console
}

#[test]
fn an_answer_is_a_table_and_a_chart() {
    let cities = [["Berlin", "34"], ["Bern", "33"], ["Rome", "null"]];
    let mut console = console_with_result(80, 24, sql_result(&cities));
    insta::assert_snapshot!("query_80x24", console.snapshot());
    console.keys("v");
    assert_shows(&console.text(), &["Chart", "Berlin", "█"]);
    let problem = "orders: the cluster does not answer".to_owned();
    let console = console_with_result(160, 45, SqlResult { problem, ..sql_result(&cities) });
    assert_shows(&console.text(), &["▲ orders: the cluster does not answer", "Berlin"]);
}

#[test]
fn a_query_runs_on_enter_and_not_before() {
    let mut console = console_with_result(80, 24, sql_result(&[["Bern", "1"]]));
    console.keys("e limit 3");
    assert!(console.text().contains("group by 1 limit 3"));
    assert!(!console.cluster.sql_query.as_deref().is_some_and(|sql| sql.contains("limit")));
    console.press(KeyCode::Esc);
    assert!(!console.text().contains("limit 3"), "as it was");
    console.keys("e limit 2");
    console.press(KeyCode::Enter);
    assert!(console.cluster.sql_query.as_deref().is_some_and(|sql| sql.ends_with("limit 2")));
    console.press(KeyCode::Esc);
    assert_eq!((console.cluster.sql_query.as_deref(), console.model.query.is_none()), (None, true));
}

#[test]
fn control_j_starts_a_new_line() {
    let mut console = console_with_result(80, 24, sql_result(&[["Bern", "1"]]));
    console.keys("e");
    assert_shows(&console.text(), &["Ctrl-J new line"]);

    console.send(Msg::Key(KeyEvent::new(KeyCode::Char('j'), KeyModifiers::CONTROL)));
    console.keys("limit 2");
    console.press(KeyCode::Enter);
    assert!(console.cluster.sql_query.as_deref().is_some_and(|sql| sql.ends_with("1\nlimit 2")));
}
