//! Makes questions and hints of the paragraphs of a quote with a marker.
//!
//! Invariant: every paragraph of the quote is kept. Each starts a new line of a text.
//!
//! Not here: finding the marker (`markdown`).

use crate::markdown::{DONE_TASK_PREFIX, ErrorAtLine, TASK_PREFIXES};
use kafkarium_view::lesson_model::{
    LessonTextSpan, Paragraph, ParagraphKind, QuizChoice, QuizQuestion,
};

/// Joins paragraphs into one, in which bullets, numbers and the marks of quotes are text.
pub(crate) fn join_paragraphs(paragraphs: &[Paragraph]) -> Paragraph {
    let mut spans = Vec::new();
    for paragraph in paragraphs {
        let (first, rest) = paragraph.margins("- ", "> ");
        let margin =
            |text: &str| (!text.is_empty()).then(|| LessonTextSpan::Plain(text.to_owned()));

        if !spans.is_empty() {
            spans.push(LessonTextSpan::LineBreak);
        }
        spans.extend(margin(&first));
        if paragraph.kind == ParagraphKind::Rule {
            spans.push(LessonTextSpan::Plain("---".to_owned()));
        }
        for span in &paragraph.spans {
            spans.push(span.clone());
            if *span == LessonTextSpan::LineBreak {
                spans.extend(margin(&rest));
            }
        }
    }

    Paragraph {
        line: paragraphs.first().map_or(0, |first| first.line),
        spans,
        ..Paragraph::default()
    }
}

/// The question of a quote. Its tasks are the choices, and everything outside of them is its text.
pub(crate) fn parse_question(paragraphs: Vec<Paragraph>) -> Result<QuizQuestion, ErrorAtLine> {
    let line = paragraphs.first().map_or(0, |first| first.line);
    let text_of = |paragraphs: &[Paragraph]| join_paragraphs(paragraphs).text().trim().to_owned();
    let starts_item = |paragraph: &Paragraph| paragraph.is_item && paragraph.containers.len() == 1;

    let mut text = Vec::<Paragraph>::new();
    let mut choices = Vec::new();
    let mut paragraphs = paragraphs.into_iter().peekable();
    while let Some(paragraph) = paragraphs.next() {
        let words = paragraph.text();
        let task = TASK_PREFIXES
            .into_iter()
            .find(|prefix| starts_item(&paragraph) && words.starts_with(prefix));

        // A bullet among the choices is a choice that lacks its brackets.
        let unmarked = match task {
            Some(_) => text.last().filter(|last| last.containers == paragraph.containers),
            None if choices.is_empty() => None,
            None => Some(&paragraph),
        };
        if let Some(item) = unmarked.filter(|item| starts_item(item)) {
            return Err((item.line, "a choice begins with `[ ]` or `[x]`".to_owned()));
        }

        let Some(task) = task else {
            text.push(paragraph);
            continue;
        };

        // The further paragraphs of its item explain a choice.
        let mut explanation = Vec::new();
        while let Some(mut next) = paragraphs.next_if(|next| {
            next.containers.starts_with(&paragraph.containers) && !starts_item(next)
        }) {
            next.containers.remove(0);
            explanation.push(next);
        }

        let answer = words[task.len()..].trim().to_owned();
        let choice = QuizChoice {
            text: answer,
            is_right: task == DONE_TASK_PREFIX,
            explanation: text_of(&explanation),
        };
        if !choice.is_right && choice.explanation.is_empty() {
            return Err((
                paragraph.line,
                format!("`{}` is wrong: say why on the next line", choice.text),
            ));
        }
        choices.push(choice);
    }

    let question = QuizQuestion { line, text: text_of(&text), choices };
    let right = question.choices.iter().filter(|choice| choice.is_right).count();
    if question.text.is_empty() || right != 1 || question.choices.len() < 2 {
        return Err((
            line,
            "a question needs its text, two choices at least, and one that is right".to_owned(),
        ));
    }
    Ok(question)
}

#[cfg(test)]
mod tests {
    use crate::parse_lesson;
    use kafkarium_view::lesson_model::LessonSceneElement;

    #[test]
    fn a_question_keeps_brackets_and_further_blocks() {
        let source = "> [!PREDICT] What is in <topic>?\n>\n> ```java\n> a(\n>   b)\n> ```\n> - [x] List<A>\n> - [ ] List<B>\n\
                      >   No <B>.\n>\n>   1. Never.\n>\n> Think.\n\n```kafkarium\nrun 1s\n```\n";
        let lesson = parse_lesson("a.md", source).expect("a lesson");
        let LessonSceneElement::Question(question) = &lesson.scenes[0].parts[0] else {
            panic!("a question")
        };
        assert_eq!(question.text, "What is in <topic>?\na(\n  b)\nThink.");
        let choices: Vec<_> =
            question.choices.iter().map(|choice| (&*choice.text, &*choice.explanation)).collect();
        assert_eq!(choices, [("List<A>", ""), ("List<B>", "No <B>.\n1. Never.")]);
        for choice in ["[x] List", "[ ] List"] {
            let error =
                parse_lesson("a.md", &source.replace(choice, "List")).expect_err("no brackets");
            assert!(error.reason.starts_with("a choice begins with"), "{error}");
        }
    }

    #[test]
    fn a_hint_keeps_further_paragraphs_out_of_the_symptom() {
        let incident = &crate::incidents()[0];
        let source =
            incident.source.replacen("> [!HINT]", "> [!HINT] In <topic>.\n>\n> - More.\n>\n>", 1);
        let changed = parse_lesson("a.md", &source).expect("an incident");
        assert_eq!(changed.scenes[0].parts.len(), incident.scenes[0].parts.len());
        assert!(
            changed.incident.expect("an incident").hints[0]
                .text()
                .starts_with(" In <topic>.\n- More.\n")
        );
    }
}
