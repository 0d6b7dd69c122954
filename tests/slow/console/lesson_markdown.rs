//! No word of a lesson's Markdown gets lost: in the model, in the console, in the page, as plain
//! text and in a handout.

use crate::support::console::lesson::LessonConsole;
use crate::support::kafkarium_command;
use crate::support::runner::RunToEnd;
use kafkarium_lessons::parse_lesson;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::plain::lesson::{format_correct_answer, format_lesson_part};
use kafkarium_tui::screens::learn::text::RenderedLesson;
use kafkarium_tui::screenshot;
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_view::lesson_model::{Lesson, LessonSceneElement, ShownLessonPart};
use kafkarium_view::{LessonPage, LessonState, LessonView};
use proptest::prelude::*;
use std::sync::{Arc, LazyLock};

/// Every construct. Each `@` becomes a word of its own.
const BLOCKS: [&str; 17] = [
    "@ *@ **@** @* `@` <@> <!-- hidden --> @\n@",
    "@  \n@\\\n@",
    "[@](http://@ \"@\") <http://@> ![@](a.png '@') [![@](a.png)](@)",
    "# @",
    "@\n---",
    "---\n@\n\n---",
    "```java\n@ {\n\t@ @ @ @ @ @ @ @ @ @ @ @ @ @\n}\n```",
    "    @",
    "<div>\n@ <!-- hidden --> @\n</div>",
    "<!-- hidden --> @",
    "- [x] @\n- [ ] @\n  @",
    "7. @\n8. @\n   - @",
    "> [!NOTE]\n> @",
    "| @ | @ |\n|:-:|--:|\n| @ @ @ @ @ @ @ @ @ | `@` | @ |\n| @ |",
    "@|@|@|@|@|@|@|@|@|@\n-|-|-|-|-|-|-|-|-|-\n@|@|@|@|@|@|@|@|@|@",
    "> [!PREDICT] @ <@>\n>\n> @\n> - [x] @<@>\n>   @\n> - [ ] @\n>\n>   @\n>\n>   @\n>\n> @",
    "<!-- kafkarium\nrun 1s\n--> @",
];

/// The texts before the first line and before the other lines of a block that is inside another.
const CONTAINERS: [(&str, &str); 5] = [
    ("- ", "  "),
    ("10. ", "    "),
    ("> ", "> "),
    ("> [!PREDICT] @\n> - [x] @\n> - [ ] @\n>\n>   ", ">   "),
    ("> [!PREDICT] @\n> - [x] @\n> - [ ] @\n>   @\n>\n> ", "> "),
];

/// Blocks inside up to four containers.
fn markdown() -> impl Strategy<Value = String> {
    prop::sample::select(&BLOCKS[..]).prop_map(str::to_owned).prop_recursive(4, 12, 3, |inner| {
        (
            prop::collection::vec(inner, 1..4),
            prop::option::of(prop::sample::select(&CONTAINERS[..])),
        )
            .prop_map(|(blocks, container)| {
                let (first, rest) = container.unwrap_or_default();
                // `- ---` is a rule and no item, so the indented blocks after it would be code.
                let first =
                    if blocks[0].starts_with("---") && first == "- " { "+ " } else { first };
                format!("{first}{}", blocks.join("\n\n").replace('\n', &format!("\n{rest}")))
            })
    })
}

/// The file of a lesson with this text, and its words.
fn file_and_words(text: &str) -> (String, Vec<String>) {
    let words: Vec<String> =
        (0..text.matches('@').count()).map(|number| format!("w{number}x")).collect();
    let text = words.iter().fold(text.to_owned(), |text, word| text.replacen('@', word, 1));
    (format!("```kafkarium\nrun 1ms\n```\n\n{text}\n"), words)
}

fn assert_has_words(place: &str, text: &str, words: &[String]) {
    let lost: Vec<&String> = words.iter().filter(|word| !text.contains(*word)).collect();
    assert!(lost.is_empty() && !text.contains("hidden"), "{place} lacks {lost:?}:\n{text}");
}

/// Headings, texts and questions, with their answers revealed.
fn pages(lesson: &Lesson) -> Vec<LessonPage> {
    let mut parts = Vec::new();
    for scene in &lesson.scenes {
        parts.push(ShownLessonPart::LessonScene(scene.title.clone()));
        parts.extend(scene.parts.iter().filter_map(|part| match part {
            LessonSceneElement::Text(paragraph) => Some(ShownLessonPart::Text(paragraph.clone())),
            LessonSceneElement::Question(question) => {
                Some(ShownLessonPart::Question(question.clone()))
            }
            LessonSceneElement::Commands(_) | LessonSceneElement::HiddenCommands(_) => None,
        }));
    }
    parts.into_iter().map(|part| LessonPage { part, chosen: None, is_revealed: true }).collect()
}

fn plain_text(page: &LessonPage) -> String {
    let mut text = format_lesson_part(&page.part);
    if let ShownLessonPart::Question(question) = &page.part {
        text.extend(
            (0..question.choices.len()).map(|chosen| format_correct_answer(question, Some(chosen))),
        );
    }
    text
}

proptest! {
    #![proptest_config(ProptestConfig {
        failure_persistence: None,
        ..ProptestConfig::with_cases(1000)
    })]

    #[test]
    fn no_word_of_an_accepted_file_gets_lost(text in markdown(), cells in 46..=60_u16) {
        static VIEW: LazyLock<LessonView> = LazyLock::new(|| {
            LessonConsole::new("leader-failover", ThemeName::Dark, 80, 24).model.view.lesson.clone().expect("a lesson")
        });
        let (file, words) = file_and_words(&text);
        let lesson = parse_lesson("a.md", &file);
        prop_assume!(lesson.is_ok());
        let lesson = lesson?;
        assert_has_words("the model", &format!("{:?}", lesson.scenes), &words);
        let view = LessonView { pages: pages(&lesson).into(), ..VIEW.clone() };
        assert_has_words("plain text", &view.pages.iter().map(plain_text).collect::<String>(), &words);
        let theme = Theme::new(ThemeName::Dark);
        let panes = [(RenderedLesson::new(&view, &theme, cells), cells), (RenderedLesson::unwrapped(&view, &theme), u16::MAX)];
        for (rendered, cells) in panes {
            let visible = rendered.rows.iter().flat_map(|row| row.iter().flat_map(|(text, _)| text.chars()).take(cells.into()));
            let titles = lesson.scenes.iter().flat_map(|scene| scene.title.chars());
            assert_has_words("the pane", &visible.chain(titles).collect::<String>(), &words);
        }
    }
}

#[test]
fn a_handout_has_every_word_as_text() {
    let home = tempfile::tempdir().expect("a folder");
    let (file, words) = file_and_words(&BLOCKS.join("\n\n"));
    std::fs::write(home.path().join("a.md"), file).expect("a file");
    let output =
        kafkarium_command(home.path()).args(["handout", "a.md"]).current_dir(&home).run_to_end();
    let page = output.stdout;
    assert_has_words("the handout", &page, &words);
    assert!(
        page.contains("<table>") && page.contains("<ol start=\"8\">") && !page.contains("<w"),
        "{page}"
    );
}

#[test]
fn a_class_sees_every_word_of_code_and_tables() {
    let (file, words) =
        file_and_words(&[BLOCKS[6], BLOCKS[11], BLOCKS[13], BLOCKS[14]].join("\n\n"));
    let lesson =
        parse_lesson("a.md", &format!("{file}\n```kafkarium\nrun 1ms\n```\n")).expect("a lesson");
    let mut console = LessonConsole::with_lesson(Arc::new(lesson), ThemeName::Dark, 80, 24);
    console.model.is_presenting = true;
    let mut seen = String::new();
    for _ in 0..12 {
        seen += &screenshot::to_text(&console.buffer());
        if console.state() != LessonState::Finished {
            console.press(KeyCode::Enter);
            console.wait_for_step();
        }
    }
    assert_eq!(console.state(), LessonState::Finished, "{seen}");
    assert_has_words("presenter mode", &seen, &words);
}
