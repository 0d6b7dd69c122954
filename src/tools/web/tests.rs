//! Tests of a session through the JSON of the page. `web/tests` has the same in a browser.

use crate::messages::{
    CommandFieldMode, LessonTextSize, LinkTarget, PageEffect, PagePicture, PageState,
    ParagraphLayout, SceneFrame,
};
use crate::panic_link;
use crate::session::BrowserSession;
use serde_json::{Value, json};
use std::assert_matches;

/// A page with a terminal.
struct TestPage {
    session: BrowserSession,
    terminal: vt100::Parser,
    state: PageState,
    scene: Option<SceneFrame>,
    effects: Vec<PageEffect>,
    now_ms: u64,
}

impl TestPage {
    fn open(fragment: &str, is_phone: bool) -> TestPage {
        TestPage::load(fragment, "", is_phone)
    }

    fn reload(&self) -> TestPage {
        TestPage::load(self.address(), self.reload_state(), false)
    }

    fn load(fragment: &str, reload_state: &str, is_phone: bool) -> TestPage {
        let session = BrowserSession::default();
        let terminal = vt100::Parser::default();
        let mut page = TestPage {
            session,
            terminal,
            state: PageState::default(),
            scene: None,
            effects: Vec::new(),
            now_ms: 0,
        };
        page.send(json!({
            "type": "open", "fragment": fragment, "seed": 7, "scores": "not JSON",
            "reloadState": reload_state,
        }));
        let columns = if is_phone { 60 } else { 120 };
        let viewport = json!({
            "type": "viewport", "columns": columns, "rows": 24, "sceneColumns": columns * 2 / 3, "sceneRows": 18,
            "isLight": false, "reducesMotion": false,
        });
        page.send(viewport);
        page.run_until(|page| !page.state.screens.is_empty());
        page
    }

    fn send(&mut self, input: Value) {
        self.now_ms += 100;
        let request = serde_json::from_value(json!({ "nowMs": self.now_ms, "input": input }))
            .expect("a request");
        let response = self.session.handle(request);
        if let Some(frame) = response.frame {
            let [rows, columns] =
                [frame.rows, frame.columns].map(|cells| cells.try_into().expect("not 0"));
            self.terminal.screen_mut().set_size(rows, columns);
            self.terminal.process(frame.ansi.as_bytes());
        }
        self.state = response.state.unwrap_or_else(|| self.state.clone());
        self.scene = response.scene.or(self.scene.take());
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
        let spans = self
            .state
            .lesson
            .iter()
            .flat_map(|lesson| &lesson.paragraphs)
            .flat_map(|row| &row.spans);
        spans.map(|span| &*span.text).collect()
    }

    fn sentence(&self) -> &str {
        self.scene.as_ref().map_or("", |scene| &scene.sentence)
    }

    /// Presses the button of the first screen, which has to have this label.
    fn press_start_button(&mut self, label: &str) {
        let button = self.state.start.clone().expect("the first screen").button;
        assert_eq!(button.label, label);
        self.run_line(&button.key);
    }

    fn is_slow(&self) -> bool {
        self.state.start.as_ref().is_some_and(|start| start.clock_notice.starts_with("Slow motion"))
    }

    fn address(&self) -> &str {
        let mut addresses = self.effects.iter().filter_map(|effect| match effect {
            PageEffect::Address { fragment, .. } => Some(fragment),
            _ => None,
        });
        addresses.next_back().map_or("", String::as_str)
    }

    fn reload_state(&self) -> &str {
        let mut states = self.effects.iter().filter_map(|effect| match effect {
            PageEffect::ReloadState { json } => Some(json),
            _ => None,
        });
        states.next_back().map_or("", String::as_str)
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
#[ignore = "slow"]
fn the_first_screen_kills_the_leader_in_slow_motion_and_starts_it_again() {
    let mut page = TestPage::open("", false);
    page.run_until(|page| page.sentence().starts_with("The leader takes"));
    assert_eq!(
        (page.state.picture, page.address(), page.is_slow()),
        (PagePicture::Scene, "", false)
    );
    page.press_start_button("Kill the leader");
    let killed_ms = page.now_ms;
    assert!(
        page.address().contains("+kill+2") && !page.address().contains("at="),
        "{}",
        page.address()
    );
    assert!(panic_link::text().is_some_and(|link| link.contains("+kill+2&at=")));
    page.run_until(|page| {
        page.sentence().starts_with("The leader is dead, and the controller waits")
    });
    page.run_until(|page| page.sentence() == "The controller has made broker 3 the new leader.");
    assert!(page.is_slow() && page.now_ms > killed_ms + 3_000, "{} ms", page.now_ms - killed_ms);
    page.run_until(|page| {
        page.sentence().starts_with("Broker 2 is dead and lacks") && !page.is_slow()
    });
    assert!(TestPage::open(page.address(), false).sentence().starts_with("The leader is dead"));
    page.press_start_button("Start broker 2 again");
    page.run_until(|page| page.sentence().starts_with("The leader takes"));
    page.press_start_button("Kill the leader");
    page.run_until(TestPage::is_slow);
    // The console runs in real time.
    page.send(json!({ "type": "text", "text": "1" }));
    page.run_until(|page| {
        page.screen().contains("orders-0") && page.screen().contains("● LIVE  T")
    });
    assert_eq!(
        (page.state.picture, page.address().contains("screen=")),
        (PagePicture::Console, false)
    );
}

#[test]
#[ignore = "slow"]
fn every_fault_that_the_scene_offers_has_an_effect_and_is_healed() {
    let mut page = TestPage::open("", true);
    let is_healthy = |page: &TestPage| {
        page.state.start.as_ref().is_some_and(|start| start.button.key.starts_with("kill"))
    };
    page.run_until(|page| page.sentence().starts_with("The leader takes"));
    let targets = page.scene.clone().expect("a scene").targets;
    assert_eq!(targets.len(), 3 + 1 + 3, "brokers, controllers and links: {targets:?}");
    for command in targets.iter().flat_map(|target| &target.commands) {
        page.run_line(&command.key);
        page.run_until(|page| !is_healthy(page));
        assert_eq!(page.state.reply, None, "{}", command.key);
        page.run_line(&page.state.start.clone().expect("the first screen").button.key);
        page.run_until(|page| is_healthy(page) && page.sentence().starts_with("The leader takes"));
    }
    page.run_line("kill 9");
    page.run_until(|page| page.state.reply.as_ref().is_some_and(|reply| reply.contains('9')));
}

#[test]
#[ignore = "slow"]
fn a_link_restores_the_screen() {
    for (start, keys) in [
        ("seed=1&do=0+demo", "4"),
        ("seed=1&do=0+demo", "v"),
        ("seed=1", "9"),
        ("lesson=leader-failover", "6"),
    ] {
        let mut page = TestPage::open(start, false);
        page.send(json!({ "type": "text", "text": keys }));
        page.run_line("url");
        let shared = page.effects.iter().find_map(|effect| match effect {
            PageEffect::ShareLink { fragment, .. } => Some(fragment.as_str()),
            _ => None,
        });
        for link in [page.address(), shared.expect("a link")] {
            let opened = TestPage::open(link, false);
            assert!(link.contains("&screen="), "{link}");
            assert_eq!(
                (&opened.state.screens, opened.state.picture),
                (&page.state.screens, page.state.picture),
                "{link}"
            );
        }
    }
    assert!(
        TestPage::open("seed=1&screen=nothing", false).last_warning().contains("does not exist")
    );
}

#[test]
fn the_list_of_lessons_follows_the_search_and_the_keys() {
    let mut page = TestPage::open("seed=1&screen=learn", false);
    assert_eq!(page.state.lessons.len(), kafkarium_lessons::lessons_and_incidents().count());
    let sections = [0, 4, page.state.lessons.len() - 1].map(|at| &*page.state.lessons[at].section);
    assert_eq!(sections, ["Failover for beginners", "Producers for beginners", "incidents"]);

    page.send(json!({ "type": "search", "text": "acks" }));
    page.send(json!({ "type": "text", "text": "j" }));
    let second = page.state.lessons[1].clone();
    assert!(second.is_selected && page.state.lessons.len() < 40, "{:?}", page.state.lessons);
    page.press_lesson_key("↵");
    assert_eq!(page.state.title, Some(second.title));
}

#[test]
#[ignore = "slow"]
fn a_class_sees_the_commands_without_the_replies_that_only_confirm_them() {
    let mut page = TestPage::open("lesson=one-to-four-consumers&page=4", false);
    let margins = |page: &TestPage| {
        let paragraphs = page.state.lesson.iter().flat_map(|lesson| &lesson.paragraphs);
        Vec::from_iter(paragraphs.filter_map(|row| Some(row.margin.as_ref()?.text.clone())))
    };
    assert_eq!(margins(&page), ["$ ", "  "].repeat(3));

    page.press_lesson_key("P");
    assert_eq!(margins(&page), ["$ "; 3], "{}", page.lesson_text());
    assert!(page.lesson_text().contains("First Ben joins"));
}

#[test]
fn a_presenter_counts_hands_and_the_votes_stay_beside_the_revealed_answers() {
    let mut page = TestPage::open("lesson=leader-failover&page=3", false);
    ["P", "#", "2", "↵", "1", "7", "↵", "↵"].into_iter().for_each(|key| page.press_lesson_key(key));
    let lesson = page.state.lesson.clone().expect("a lesson");
    assert_eq!((lesson.size, lesson.answers[1].is_pressed), (LessonTextSize::Presenter, true));
    assert_eq!(lesson.votes.iter().map(|votes| votes.count).collect::<Vec<_>>(), [2, 17, 0]);
    assert!(!page.screen().contains(&lesson.answers[1].label), "{}", page.screen());
    page.press_lesson_key("↵");
    let revealed =
        page.state.lesson.iter().flat_map(|lesson| &lesson.paragraphs).filter_map(|row| row.votes);
    assert_eq!(revealed.collect::<Vec<_>>(), lesson.votes);
}

#[test]
#[ignore = "slow"]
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
        assert_eq!(page.state.keys[0].label, "heal");
        page.send(json!({ "type": "text", "text": page.state.keys[0].key }));
        page.run_until(|page| {
            !page.screen().contains("✕ broker") && page.state.keys[0].is_disabled
        });
    }
    assert!(dead_brokers.iter().any(|id| *id != '1'), "broker 1 is selected from the start");
}

#[test]
fn the_button_that_confirms_the_kill_of_a_clicked_broker_stays_until_it_is_pressed() {
    let mut page = TestPage::open("seed=1&do=1+topic+create+orders", false);
    let confirm = |page: &TestPage| {
        page.state.keys.iter().find(|button| button.label == "confirm: kill 3").cloned()
    };
    let screen = page.screen();
    let (row, before) = screen
        .lines()
        .enumerate()
        .find_map(|(row, line)| Some((row, line.split_once("broker 3")?.0)))
        .expect("a broker");
    page.send(
        json!({ "type": "mouse", "button": 0, "column": before.chars().count(), "row": row }),
    );
    for _ in 0..3 {
        page.now_ms += 11_000;
        page.send(json!({ "type": "tick" }));
        assert!(confirm(&page).is_some(), "{:?}", page.state.keys);
    }
    page.send(json!({ "type": "text", "text": confirm(&page).expect("a button").key }));
    page.run_until(|page| page.screen().contains("✕ broker 3"));
}

#[test]
fn buttons_type_nothing_into_a_form_and_the_command_field_fills_it() {
    let mut page = TestPage::open("seed=1&do=1+topic+create+orders", false);
    page.send(json!({ "type": "text", "text": "n" }));
    assert_eq!(page.state.field, CommandFieldMode::Text { label: "name".into(), is_secret: false });
    page.send(json!({ "type": "fieldEdit", "deleted": 0, "inserted": "pax" }));
    page.send(json!({ "type": "shareLink" }));
    assert_matches!(page.effects.last(), Some(PageEffect::ShareLink { .. }));
    page.send(json!({ "type": "fieldEdit", "deleted": 1, "inserted": "y" }));
    page.send(json!({ "type": "fieldSubmit", "text": "pay" }));
    assert!(page.address().contains("+topic+create+pay+"), "{}", page.address());

    // An edit that arrives after its dialog has closed is no key.
    page.send(json!({ "type": "fieldEdit", "deleted": 0, "inserted": "n" }));
    assert_eq!(page.state.field, CommandFieldMode::Command);

    for key in ["n", "/", ":", "?"] {
        page.send(json!({ "type": "text", "text": key }));
        page.send(json!({ "type": "openScreen", "name": "Learn" }));
        assert_eq!(page.state.picture, PagePicture::LessonList, "{key}");
        page.send(json!({ "type": "openScreen", "name": "Cluster" }));
    }
}

#[test]
fn back_and_forward_keep_the_cluster_of_the_user() {
    let mut page = TestPage::open("seed=1&do=1+topic+create+mine", false);
    for (fragment, is_lesson) in [("", false), ("lesson=leader-failover", true), ("seed=1", false)]
    {
        page.send(json!({ "type": "history", "fragment": fragment }));
        page.run_until(|page| page.state.lesson.is_some() == is_lesson);
        assert_eq!(page.state.start.is_some(), fragment.is_empty());
        assert_eq!(page.address().contains("create+mine"), !is_lesson, "{}", page.address());
    }
    assert!(page.screen().contains("mine"), "{}", page.screen());
}

#[test]
#[ignore = "slow"]
fn a_reload_in_a_lesson_keeps_the_score_presenter_mode_and_the_cluster_of_the_user() {
    let mut page = TestPage::open("seed=1&do=1+topic+create+mine", false);
    page.run_line("learn leader-failover");
    page.press_lesson_key("P");
    while !page.lesson_text().contains("The end") {
        if page.state.lesson.as_ref().is_some_and(|lesson| !lesson.answers.is_empty()) {
            page.press_lesson_key("b");
            let reloaded = page.reload();
            assert_eq!(reloaded.state.lesson, page.state.lesson);
            page = reloaded;
        }
        page.press_lesson_key("↵");
        assert!(page.now_ms < 10_000, "the lesson does not end");
    }

    let mut page = page.reload();
    assert!(page.lesson_text().contains("You got 1 of 2 predictions"), "{}", page.lesson_text());
    assert_eq!(page.state.lesson.as_ref().map(|text| text.size), Some(LessonTextSize::Presenter));
    page.press_lesson_key("Esc");
    assert!(page.address().contains("create+mine"), "{}", page.address());
}

#[test]
#[ignore = "slow"]
fn a_long_command_takes_keys_and_ends_with_space() {
    for line in ["run 1h", "wait alive = 0 --within 1h", "chaos --for 2h"] {
        let mut page = TestPage::open("seed=1&do=1+topic+create+orders", false);
        page.run_line(line);
        let first = page.state.computing.clone().expect(line);
        page.run_until(|page| page.state.computing.as_ref() != Some(&first));
        page.send(json!({ "type": "text", "text": "?" }));
        assert!(page.state.is_modal && page.screen().contains("COMPUTING"), "{}", page.screen());

        page.send(json!({ "type": "openScreen", "name": "Cluster" }));
        page.send(json!({ "type": "text", "text": " " }));
        page.run_until(|page| page.state.computing.is_none());
        assert!(page.screen().contains("nded early at T "), "{}", page.screen());
        let reloaded = page.reload();
        assert!(!reloaded.last_warning().contains("cannot be opened"), "{}", page.address());
    }
}

#[test]
fn a_reload_says_what_it_cannot_keep() {
    let mut page = TestPage::open("seed=1", false);
    let text = "Mine.\n\n```kafkarium\nconfig alter broker 1 --set ssl.key.password=secret\n```\n";
    page.send(json!({ "type": "file", "name": "mine.md", "size": text.len(), "text": text }));
    assert!(page.lesson_text().contains("Mine.") && !page.reload_state().contains("secret"));
    assert!(page.reload().last_warning().contains("mine.md has a password"));

    let state = json!({ "cluster": "seed=1&at=4000" }).to_string();
    let page = TestPage::load("lesson=leader-failover", &state, false);
    assert!(page.last_warning().starts_with("Your cluster was not kept"));
}

#[test]
fn selecting_a_broker_by_keys_asks_for_no_kill() {
    let mut page = TestPage::open("seed=1&dedicated-controllers=3&do=2+topic+create+t", false);
    for screen in ["Cluster", "Partition", "Quorum", "Faults"] {
        page.send(json!({ "type": "openScreen", "name": screen }));
        for key in ["j", "l"] {
            assert_eq!(page.state.keys[0].label, "heal", "{screen}: {:?}", page.state.keys);
            page.send(json!({ "type": "text", "text": key }));
        }
        assert_eq!(page.state.keys[0].label, "heal", "{screen}: {:?}", page.state.keys);
    }
    page.send(json!({ "type": "text", "text": "K" }));
    assert!(page.state.keys[1].label.starts_with("confirm: kill"), "{:?}", page.state.keys);
}

#[test]
fn output_that_is_wider_than_the_terminal_is_set_by_the_browser() {
    let mut page = TestPage::open("seed=1&do=1+topic+create+orders", true);
    page.run_line("topic list");
    assert_eq!((page.state.picture, &page.state.output), (PagePicture::Console, &None));

    page.run_line("broker metrics");
    let output = page.state.output.clone().expect("an output");
    let rows = output.paragraphs.iter().filter(|row| row.layout == ParagraphLayout::TableRow);
    assert!(page.state.picture == PagePicture::Output && rows.count() >= 4, "{output:?}");
    page.send(json!({ "type": "text", "text": "q" }));
    assert_eq!((page.state.picture, &page.state.output), (PagePicture::Console, &None));
}

#[test]
fn an_invalid_link_is_reported_and_the_first_screen_opens() {
    let mut page = TestPage::open("seed=1&do=1+quit", false);
    assert!(
        page.last_warning().starts_with("The link cannot be opened: `do=1 quit`"),
        "{}",
        page.last_warning()
    );
    page.run_until(|page| page.sentence().starts_with("The leader takes"));
}

#[test]
#[ignore = "slow"]
fn the_page_has_the_text_of_a_lesson_and_the_scene_is_its_picture() {
    let mut page = TestPage::open("lesson=what-kafka-is-for", true);
    assert!(
        page.lesson_text().starts_with("A shop") && !page.screen().contains("A shop"),
        "{}",
        page.screen()
    );
    let mut answers = 0;
    while !page.lesson_text().contains("The end") {
        answers += page.state.lesson.as_ref().map_or(0, |lesson| lesson.answers.len());
        page.press_lesson_key("↵");
        assert!(page.now_ms < 10_000, "the lesson does not end");
    }
    assert!(answers > 1 && page.state.scores.contains_key("what-kafka-is-for"));
    let scene = page.scene.expect("a scene");
    assert_eq!(
        (
            scene.svg.matches(">lamp<").count(),
            scene.svg.matches(">chair<").count(),
            scene.targets.len()
        ),
        (3, 3, 0)
    );
}

#[test]
#[ignore = "slow"]
fn the_commands_in_the_hints_of_an_incident_are_buttons_that_repair_it_and_a_reload_keeps_the_progress()
 {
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
    let reloaded = TestPage::open(page.address(), true);
    assert_eq!(reloaded.state.lesson, page.state.lesson);
    page = reloaded;
    assert!(page.screen().contains("1 Cluster"), "{}", page.screen());
    lesson(&page).commands.iter().for_each(|command| page.run_line(&command.key));
    let confirm = page
        .state
        .keys
        .iter()
        .find(|button| button.label == "move them")
        .expect("a dialog")
        .key
        .clone();
    page.send(json!({ "type": "text", "text": confirm }));
    page.press_lesson_key("↵");
    page.run_until(|page| page.state.scores.contains_key("checkout-times-out"));
    let mut reloaded = TestPage::open(page.address(), true);
    assert_eq!(reloaded.lesson_text(), page.lesson_text());
    reloaded.run_line("url");
    let is_fresh = |effect: &PageEffect| matches!(effect, PageEffect::ShareLink { fragment, target: LinkTarget::IncidentStart } if !fragment.contains("input"));
    assert!(reloaded.effects.iter().any(is_fresh), "{:?}", reloaded.effects);
}

#[test]
fn a_file_is_read_or_refused_with_its_line() {
    let mut page = TestPage::open("seed=1", false);
    let text = "Café <b>\r\n\r\n<script>x\r\n</script>\r\n\r\n```kafkarium\r\nkill 1\r\n```\r\n";
    page.send(json!({ "type": "file", "name": "mine.md", "size": text.len(), "text": text }));
    assert!(page.lesson_text().contains("Café <b><script>x </script>"), "{}", page.lesson_text());
    for (text, size, expected) in [
        ("```kafkarium\nkil 1\n```\n", 23, "wrong.md:2:"),
        ("a\r\ncaf\u{FFFD}", 7, "line 2 is not UTF-8"),
        ("a", (256 << 10) + 1, "at most 256 KiB"),
    ] {
        page.send(json!({ "type": "file", "name": "wrong.md", "size": size, "text": text }));
        assert!(page.last_warning().contains(expected), "{}", page.last_warning());
    }
}

#[test]
fn files_are_downloads_and_real_brokers_need_the_program() {
    let mut page = TestPage::open("seed=1&do=1+topic+create+orders&do=2+kill+1", false);
    for (line, file, content) in
        [("save mine", "mine.md", "kill 1"), ("screenshot a.svg", "a.svg", "<svg")]
    {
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

/// The text of a lesson is HTML, which the browser wraps. The terminal has only its picture.
#[test]
#[ignore = "slow"]
fn page_down_plays_each_lesson_without_the_ledger_and_its_buttons_keep_their_order() {
    let step = if std::env::var_os("FULL_SWEEPS").is_some() { 1 } else { 13 };
    // Only a lesson with a load has a ledger, and the sample may lack one.
    let with_load = kafkarium_lessons::lesson("one-to-four-consumers");
    for lesson in kafkarium_lessons::lessons().iter().step_by(step).chain(with_load) {
        let mut page = TestPage::open(&format!("lesson={}", lesson.name), false);
        let has_ended = (0..500).any(|_| {
            page.send(json!({ "type": "key", "name": "PgDn", "control": false, "alt": false, "shift": false }));
            // A phone, a laptop and a desktop.
            for (columns, rows) in [(60, 24), (120, 36), (160, 45)] {
                page.send(json!({
                    "type": "viewport", "columns": columns, "rows": rows, "sceneColumns": columns * 2 / 3,
                    "sceneRows": rows * 2 / 3, "isLight": false, "reducesMotion": true,
                }));
                let screen = page.screen();
                assert!(!screen.contains("reordered"), "{}:\n{screen}", lesson.name);
            }
            let buttons = &page.state.lesson.as_ref().expect("a lesson").keys;
            let keys = Vec::from_iter(buttons.iter().map(|button| &*button.key));
            assert!(keys.starts_with(&["↵", "←", "t", "r", "P", "Esc"]), "{keys:?}");

            let paragraphs = page.state.lesson.iter().flat_map(|text| &text.paragraphs);
            paragraphs.flat_map(|paragraph| &paragraph.spans).any(|span| span.text.starts_with("Remember"))
        });
        assert!(has_ended, "{}", lesson.name);
    }
}
