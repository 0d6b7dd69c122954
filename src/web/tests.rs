//! Tests of a session through the JSON of the page. `web/tests` has the same in a browser.

use crate::messages::{PageEffect, PageState};
use crate::panic_link;
use crate::session::BrowserSession;
use serde_json::{Value, json};

/// A page with a terminal.
struct TestPage {
    session: BrowserSession,
    terminal: vt100::Parser,
    state: PageState,
    effects: Vec<PageEffect>,
    now_ms: u64,
}

impl TestPage {
    fn open(fragment: &str, is_compact: bool) -> TestPage {
        let (session, terminal) = (BrowserSession::default(), vt100::Parser::default());
        let mut page = TestPage { session, terminal, state: PageState::default(), effects: Vec::new(), now_ms: 0 };
        page.send(json!({ "type": "open", "fragment": fragment, "seed": 7, "scores": "not JSON" }));
        let columns = if is_compact { 60 } else { 120 };
        let viewport = json!({ "type": "viewport", "columns": columns, "rows": 24, "isCompact": is_compact, "isLight": false, "reducesMotion": false });
        page.send(viewport);
        page.run_until(|page| !page.state.screens.is_empty());
        page
    }

    fn send(&mut self, input: Value) {
        self.now_ms += 100;
        let request = serde_json::from_value(json!({ "nowMs": self.now_ms, "input": input })).expect("a request");
        let response = self.session.handle(request);
        if let Some(frame) = response.frame {
            let [rows, columns] = [frame.rows, frame.columns].map(|cells| cells.try_into().expect("not 0"));
            self.terminal.screen_mut().set_size(rows, columns);
            self.terminal.process(frame.ansi.as_bytes());
        }
        self.state = response.state.unwrap_or_else(|| self.state.clone());
        self.effects.extend(response.effects);
    }

    fn run_until(&mut self, is_reached: impl Fn(&TestPage) -> bool) {
        for _ in 0..600 {
            if is_reached(self) {
                return;
            }
            self.send(json!({ "type": "tick" }));
        }
        panic!("not reached in a minute:\n{}\n{:?}", self.screen(), self.state);
    }

    fn run_line(&mut self, line: &str) {
        self.send(json!({ "type": "line", "line": line }));
    }

    fn press_lesson_key(&mut self, name: &str) {
        self.send(json!({ "type": "lessonKey", "name": name }));
    }

    fn screen(&self) -> String {
        self.terminal.screen().contents()
    }

    fn lesson_text(&self) -> String {
        let spans = self.state.lesson.iter().flat_map(|lesson| &lesson.paragraphs).flat_map(|row| &row.spans);
        spans.map(|span| &*span.text).collect()
    }

    fn last_warning(&self) -> &str {
        let mut warnings = self.effects.iter().filter_map(|effect| match effect {
            PageEffect::Warning { text } => Some(text),
            _ => None,
        });
        warnings.next_back().map_or("", String::as_str)
    }
}

#[test]
fn the_page_opens_on_a_running_cluster_and_its_address_follows_the_commands() {
    let mut page = TestPage::open("", false);
    page.run_until(|page| page.screen().contains("orders") && page.state.status == "HEALTHY");
    assert!(!page.effects.iter().any(|effect| matches!(effect, PageEffect::Address { .. })));
    page.send(json!({ "type": "start", "choice": "killBroker" }));
    let Some(PageEffect::Address { fragment }) = page.effects.last() else { panic!("{:?}", page.effects) };
    assert!(fragment.contains("+kill+") && !fragment.contains("at="), "{fragment}");
    assert!(panic_link::text().is_some_and(|link| link.starts_with(fragment) && link.contains("&at=")));
}

#[test]
fn the_broker_that_the_first_button_kills_is_selected() {
    let mut dead_brokers = Vec::new();
    for seed in 1..=3 {
        let mut page = TestPage::open(&format!("seed={seed}&do=0+demo&do=3+heal"), false);
        page.run_until(|page| page.screen().contains("orders") && page.state.status == "HEALTHY");
        page.send(json!({ "type": "start", "choice": "killBroker" }));
        page.run_until(|page| page.screen().contains("✕ broker"));
        let screen = page.screen();
        let (_, selected) = screen.split_once("[✕ broker ").unwrap_or_else(|| panic!("{screen}"));
        dead_brokers.extend(selected.chars().next());
    }
    assert!(dead_brokers.iter().any(|id| *id != '1'), "broker 1 is selected from the start");
}

#[test]
fn the_button_that_confirms_a_kill_stays_until_it_is_pressed() {
    let mut page = TestPage::open("seed=1", false);
    let has_button = |page: &TestPage| page.state.keys.iter().any(|button| button.label.starts_with("confirm: kill"));
    page.send(json!({ "type": "text", "text": "K" }));
    page.run_until(has_button);
    for _ in 0..3 {
        page.now_ms += 11_000;
        page.send(json!({ "type": "tick" }));
        assert!(has_button(&page), "{:?}", page.state.keys);
    }
    page.send(json!({ "type": "text", "text": "K" }));
    page.run_until(|page| page.state.status == "BROKER 1 DOWN");
}

#[test]
fn an_invalid_link_is_reported_and_the_demo_runs() {
    let mut page = TestPage::open("seed=1&do=1+quit", false);
    assert!(page.last_warning().starts_with("The link cannot be opened: `do=1 quit`"), "{}", page.last_warning());
    page.run_until(|page| page.screen().contains("orders-0"));
}

#[test]
fn on_a_phone_the_page_has_the_text_of_a_lesson_and_the_terminal_its_picture() {
    let mut page = TestPage::open("lesson=what-kafka-is-for", true);
    assert!(!page.lesson_text().is_empty() && page.screen().contains("paused at"), "{}", page.screen());
    assert!(page.terminal.screen().size().0.get() <= 16);
    let mut answers = 0;
    while !page.lesson_text().contains("The end") {
        answers += page.state.lesson.as_ref().map_or(0, |lesson| lesson.answers.len());
        page.press_lesson_key("↵");
        assert!(page.now_ms < 10_000, "the lesson does not end");
    }
    assert!(answers > 1 && page.state.scores.contains_key("what-kafka-is-for"));
}

#[test]
fn the_commands_in_the_hints_of_an_incident_are_buttons_that_repair_it() {
    let mut page = TestPage::open("incident=checkout-times-out&seed=3", true);
    let lesson = |page: &TestPage| page.state.lesson.clone().expect("an incident");
    // The partitions are the second kind of evidence, and the first one has no leader.
    ["b", "↵", "a", "↵"].into_iter().for_each(|key| page.press_lesson_key(key));
    for answer in lesson(&page).answers {
        if !lesson(&page).answers.is_empty() {
            page.press_lesson_key(&answer.key);
            page.press_lesson_key("↵");
        }
    }
    (0..3).for_each(|_| page.press_lesson_key("i"));
    assert!(page.screen().contains("1 Cluster"), "{}", page.screen());
    lesson(&page).commands.iter().for_each(|command| page.run_line(&command.key));
    let confirm = page.state.keys.iter().find(|button| button.label == "move them").expect("a dialog").key.clone();
    page.send(json!({ "type": "text", "text": confirm }));
    page.press_lesson_key("↵");
    page.run_until(|page| page.state.scores.contains_key("checkout-times-out"));
}

#[test]
fn a_file_is_read_in_any_usual_encoding_or_refused_with_its_line() {
    let mut page = TestPage::open("seed=1", false);
    let utf16: Vec<u8> = "\u{FEFF}Café <b>\r\n\r\n<script>x\r\n</script>\r\n\r\n```kafkarium\r\nkill 1\r\n```\r\n"
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    page.send(json!({ "type": "file", "name": "mine.md", "bytes": utf16 }));
    assert!(
        page.lesson_text().contains("Café <b><script>x </script>") && page.screen().contains("Café <b>"),
        "{}",
        page.screen()
    );
    for (bytes, expected) in [
        (b"```kafkarium\nkil 1\n```\n".to_vec(), "wrong.md:2:"),
        (b"caf\xE9".to_vec(), "line 1 is not UTF-8"),
        (vec![b'a'; (256 << 10) + 1], "at most 256 KiB"),
    ] {
        page.send(json!({ "type": "file", "name": "wrong.md", "bytes": bytes }));
        assert!(page.last_warning().contains(expected), "{}", page.last_warning());
    }
}

#[test]
fn files_are_downloads_and_real_brokers_need_the_program() {
    let mut page = TestPage::open("seed=1&do=1+topic+create+orders&do=2+kill+1", false);
    for (line, file, content) in [("save mine", "mine.md", "kill 1"), ("screenshot a.svg", "a.svg", "<svg")] {
        page.run_line(line);
        let is_download = |effect: &PageEffect| matches!(effect, PageEffect::Download { name, text } if name == file && text.contains(content));
        assert!(page.effects.iter().any(is_download), "{line}: {}", page.screen());
    }
    for line in ["sql select 1", "attach localhost:9092", "copy", "record a.cast"] {
        page.effects.clear();
        page.run_line(line);
        assert!(page.effects.contains(&PageEffect::ExplainInstall), "{line}");
    }
}
