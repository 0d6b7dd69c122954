//! The picture of a lesson shows what the page names.

use crate::support::console::assert_shows;
use crate::support::console::lesson::LessonConsole;
use kafkarium_command::values::LinkSelector;
use kafkarium_command::{
    BrokerCommand, BrokerSelector, ClusterPredicate, Command, GroupCommand, resolve_selector,
};
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::scene::{Scene, SceneShape};
use kafkarium_tui::screens::learn::lesson_scene_options;
use kafkarium_tui::screenshot;
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::LessonState;
use kafkarium_view::lesson_model::{LessonScriptAction, LessonTextSpan, ShownLessonPart};
use ratatui::layout::Rect;
use std::sync::Arc;

/// Something that a command or claim names.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Named {
    Broker(i32),
    PartitionOrGroup(String),
}

impl Named {
    fn is_in(&self, picture: &str) -> bool {
        let words: Vec<&str> = picture
            .split_whitespace()
            .map(|word| word.trim_matches([',', ':', '▍', '│', '[', ']']))
            .collect();
        match self {
            // A node's id follows its role, or the glyph of its state.
            Named::Broker(id) => {
                let is_label = |word: &str| {
                    ["broker", "controller"].iter().any(|role| word.eq_ignore_ascii_case(role))
                        || (word.chars().count() == 1 && !word.is_ascii())
                };
                words.array_windows().any(|[word, next]| is_label(word) && *next == id.to_string())
            }
            Named::PartitionOrGroup(name) => words.contains(&name.as_str()),
        }
    }
}

fn named_by_predicate(predicate: &ClusterPredicate) -> Vec<Named> {
    let names = predicate
        .partition()
        .map(ToString::to_string)
        .into_iter()
        .chain(predicate.group().map(str::to_owned));
    names.map(Named::PartitionOrGroup).collect()
}

fn named_by_command(command: &Command) -> Vec<Named> {
    let mut named = match command {
        Command::Wait { predicate, .. } | Command::Expect { predicate } => {
            named_by_predicate(predicate)
        }
        Command::Group(GroupCommand::Describe { name, .. }) => {
            vec![Named::PartitionOrGroup(name.clone())]
        }
        // The picture shows that it is gone.
        Command::Broker(BrokerCommand::Remove { .. }) => return Vec::new(),
        Command::Link(link) => {
            // Several far ends stand for the rest of the cluster.
            let LinkSelector { from, to, .. } = link.link_selector();
            let ends = from.iter().chain(to.iter().filter(|_| to.len() == 1));
            ends.filter(|end| end.0 > 0).map(|end| Named::Broker(end.0)).collect()
        }
        _ => Vec::new(),
    };
    let _ = resolve_selector(command.clone(), |selector| {
        match selector {
            BrokerSelector::Ids(ids) => named.extend(ids.iter().map(|id| Named::Broker(id.0))),
            BrokerSelector::LeaderOf(partition) => {
                named.push(Named::PartitionOrGroup(partition.to_string()))
            }
            _ => {}
        }
        Ok(Vec::new())
    });
    named
}

fn named_by_part(part: &ShownLessonPart) -> Vec<Named> {
    match part {
        ShownLessonPart::Command { line, .. } => match &line.action {
            LessonScriptAction::Command(command) => named_by_command(command),
            _ => Vec::new(),
        },
        ShownLessonPart::Text(paragraph) => {
            let claims = paragraph.spans.iter().filter_map(|span| match span {
                LessonTextSpan::Claim(claim, _) => Some(claim),
                _ => None,
            });
            claims.flat_map(named_by_predicate).collect()
        }
        ShownLessonPart::LessonScene(_) | ShownLessonPart::Question(_) => Vec::new(),
    }
}

/// The rows of the screen that have the picture.
fn picture(reader: &mut LessonConsole) -> String {
    let pane = reader.page().layout.picture;
    let screen = screenshot::to_text(&reader.buffer());
    screen
        .lines()
        .skip(usize::from(pane.y))
        .take(usize::from(pane.height))
        .collect::<Vec<_>>()
        .join("\n")
}

/// Checks the pictures of a lesson while it is read.
#[derive(Default)]
pub(super) struct PictureCheck {
    scene: usize,
    /// The number of checked pages of that scene.
    page_count: usize,
    /// What a page names and its picture lacks, and the errors of clients without a diagnosis.
    pub(super) problems: Vec<String>,
}

impl PictureCheck {
    pub(super) fn check_new_pages(&mut self, reader: &mut LessonConsole) {
        let lesson = reader.model.view.lesson.clone().expect("a lesson");
        let name = &lesson.lesson.name;
        let pages = &lesson.pages[if self.scene == lesson.scene { self.page_count } else { 0 }..];
        self.scene = lesson.scene;
        self.page_count = lesson.pages.len();
        let mut missing = Vec::from_iter(pages.iter().flat_map(|page| named_by_part(&page.part)));
        let picture = picture(reader);
        missing.retain(|named| !named.is_in(&picture));
        missing.sort();
        missing.dedup();
        if !missing.is_empty() {
            self.problems.push(format!(
                "{name}, “{}”: {missing:?}\n{picture}",
                lesson.lesson.scenes[lesson.scene].title
            ));
        }
        let errors = reader.model.view.health.client_errors.iter().map(|error| &error.key.kind);
        let unknown = errors.filter(|kind| kind.known_meaning().is_none());
        self.problems.extend(
            unknown.map(|kind| format!("{name}: the table of errors lacks {}", kind.name())),
        );
    }
}

#[test]
fn the_picture_of_a_group_has_every_member_on_a_small_terminal() {
    let mut reader = LessonConsole::new("one-to-four-consumers", ThemeName::Dark, 80, 24);
    let mut most_members = 0;
    while reader.state() != LessonState::Finished {
        reader.press(KeyCode::Enter);
        reader.wait_for_step();
        let picture = picture(&mut reader);
        let view = reader.model.view.clone();
        let members =
            view.groups.iter().flat_map(|groups| &groups.detail).flat_map(|group| &group.members);
        let clients: Vec<&str> = members.map(|member| &*member.client).collect();
        assert!(clients.iter().all(|client| picture.contains(client)), "{clients:?}\n{picture}");
        assert_eq!(picture.contains("■■"), picture.contains("■ reads the partition"), "{picture}");
        assert!(clients.is_empty() || !picture.contains('◆'), "{picture}");
        most_members = most_members.max(clients.len());
    }
    assert_eq!(most_members, 4);
}

#[test]
fn the_first_lesson_shows_the_record_the_death_and_the_new_leader() {
    for is_presenting in [false, true] {
        let mut reader = LessonConsole::new("what-kafka-is-for", ThemeName::Dark, 80, 24);
        reader.model.is_presenting = is_presenting;
        let mut states: Vec<String> = Vec::new();
        while reader.state() != LessonState::Finished {
            reader.press(KeyCode::Enter);
            reader.wait_for_step();
            let screen = screenshot::to_text(&reader.buffer());
            // A broker is a row, or a box with its records in one of the next two rows.
            let rows: Vec<&str> = screen.lines().collect();
            let brokers = rows.iter().enumerate().filter_map(|(index, row)| {
                let border = row
                    .split_once(" broker ")?
                    .0
                    .chars()
                    .last()
                    .filter(|border| "│╎╭".contains(*border))?;
                let text = rows[index..][..if border == '╭' { 3 } else { 1 }].concat();
                Some(text.chars().filter(|symbol| "✕◆■".contains(*symbol)).collect::<String>())
            });
            states.push(brokers.collect::<Vec<_>>().join("|"));
        }
        states.retain(|glyphs| glyphs != "||");
        states.dedup();
        let expected = ["|◆|", "■|◆■|■", "■|✕◆■|■", "■|✕■|◆■", "■■|✕■|◆■■", "■■|■■|◆■■"];
        assert_eq!(states, expected, "presenting: {is_presenting}");
    }
}

/// The pictures of a script with two steps, after the commands of each.
fn pictures_of_steps(first: &str, second: &str) -> [String; 2] {
    let source = format!(
        "```kafkarium\n{first}\n```\nOne is done.\n\n## Two\n\n```kafkarium\n{second}\n```\nTwo is done.\n"
    );
    let lesson = kafkarium_lessons::parse_lesson("talk.md", &source).expect("a lesson");
    let mut reader = LessonConsole::with_lesson(Arc::new(lesson), ThemeName::Dark, 110, 36);
    ["One is done.", "Two is done."].map(|text| {
        reader.wait_for_step();
        while !reader.text().contains(text) {
            assert!(reader.turn_page(), "{}", reader.text());
        }
        picture(&mut reader)
    })
}

#[test]
fn a_focus_on_another_topic_leaves_the_earlier_pages_their_picture() {
    for (second, expected) in [
        ("topic create refunds\nfocus scene refunds\nrun 100ms", "refunds-0"),
        ("topic create refunds\nfocus partition refunds-0\nrun 100ms", "refunds-0"),
        ("focus scene pya", "There is no topic pya."),
        ("focus partition pya-0", "There is no partition pya-0."),
    ] {
        let [before, after] = pictures_of_steps("topic create pay\nproduce pay --value a", second);
        assert!(before.contains("pay-0") && before.contains('■'), "{second}:\n{before}");
        assert!(after.contains(expected), "{second}:\n{after}");
    }
}

#[test]
fn only_a_producer_without_a_loss_has_a_check_mark() {
    let loads = "topic create pay --assignment 1:2:3 --set min.insync.replicas=2\n\
                 focus scene pay\n\
                 produce pay --rate 20/s --acks 0 --name blind\n\
                 produce pay --rate 20/s --acks 1 --name fast\n\
                 produce pay --rate 20/s --name safe\n\
                 run 2s";
    let [before, after] = pictures_of_steps(loads, "link cut 1 2,3\nrun 500ms\nkill 1\nrun 12s");

    assert_shows(&before, &["blind sent", "fast ✓", "safe ✓"]);
    assert_shows(&after, &["blind sent", "fast 10 lost", "safe ✓"]);
}

#[test]
fn a_picture_names_a_missing_topic_unless_a_later_line_creates_it() {
    for (first, second, is_named) in [
        ("topic create a\nfocus scene b", "topic create b", false),
        ("topic create a\nfocus partition b-0", "topic create b", false),
        ("focus scene clicks", "demo", false),
        ("focus scene b", "run 1ms", true),
        ("focus partition b-0\nrun 2s", "topic create a", true),
        ("focus scene b", "! topic create b --replicas 9", true),
        ("topic create b\nfocus scene b\ntopic delete b\nrun 1s", "run 1ms", true),
    ] {
        let [shown, _] = pictures_of_steps(first, second);
        assert_eq!(shown.contains("There is no"), is_named, "{first}, {second}:\n{shown}");
    }
}

#[test]
fn the_picture_of_a_hurried_restart_has_the_refusal_of_the_producer() {
    let mut reader = LessonConsole::new("rolling-restart", ThemeName::Dark, 110, 36);
    while !reader.text().contains("One broker is up") {
        assert!(reader.turn_page());
    }
    let picture = picture(&mut reader);
    assert!(picture.contains("shop") && picture.contains("NOT_ENOUGH_REPLICAS"), "{picture}");
    assert!(picture.contains("Producers and consumer groups"), "{picture}");
}

/// The texts of each scene of a lesson, in the columns and rows that a phone has for it.
fn scene_texts_on_a_phone(lesson: &str) -> Vec<Vec<String>> {
    let mut reader = LessonConsole::new(lesson, ThemeName::Dark, 120, 36);
    let mut pages = Vec::new();
    while reader.turn_page() {
        let Some(options) = lesson_scene_options(&reader.model) else { continue };
        let shapes = Scene::new(&reader.model.view, &options, Rect::new(0, 0, 45, 16)).shapes;
        pages.push(Vec::from_iter(shapes.into_iter().filter_map(|shape| match shape {
            SceneShape::Text { text, .. } => Some(text),
            _ => None,
        })));
    }
    pages
}

#[test]
fn a_phone_has_every_producer_of_a_page_and_the_offsets_that_it_argues_with() {
    let mut pages = scene_texts_on_a_phone("price-of-acks");
    pages.retain(|texts| texts.iter().any(|text| text.starts_with("acks-0")));
    assert!(pages.len() >= 2, "{pages:?}");
    for texts in pages {
        for producer in ["acks-0", "acks-1", "acks-all"] {
            let is_whole = |text: &String| text.starts_with(producer) && !text.contains('…');
            assert!(texts.iter().any(is_whole), "{producer}: {texts:?}");
        }
    }

    let pages = scene_texts_on_a_phone("unclean-election");
    assert!(pages.len() >= 6, "{pages:?}");
    for texts in pages {
        assert!(texts.iter().any(|text| text == "offset"), "{texts:?}");
    }
}
