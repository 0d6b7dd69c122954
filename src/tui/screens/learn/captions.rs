//! Chooses the caption of a slide whose line `screenshot` has none.

use kafkarium_view::lesson_model::{
    LessonScene, LessonSceneElement, LessonScriptAction, LessonTextSpan, Paragraph,
    ParagraphContainer, ParagraphKind,
};
use unicode_segmentation::UnicodeSegmentation;

/// Whether one sentence can stand for a paragraph. Code, tables, quotes and numbered or nested
/// lists have to be read whole.
fn can_be_shortened(paragraph: &Paragraph) -> bool {
    paragraph.kind == ParagraphKind::Prose
        && matches!(paragraph.containers[..], [] | [ParagraphContainer::Item(None)])
        && !paragraph.spans.contains(&LessonTextSpan::LineBreak)
}

/// The first sentence with a bold word, or else the first of all. Without such prose, it is the
/// whole first paragraph.
fn main_point(paragraphs: &[&Paragraph]) -> String {
    let prose = || paragraphs.iter().filter(|paragraph| can_be_shortened(paragraph));

    // Each candidate is a paragraph, and the position in its text that the sentence has to contain.
    let bold = prose().find_map(|paragraph| {
        let index =
            paragraph.spans.iter().position(|span| matches!(span, LessonTextSpan::Strong(_)))?;
        Some((paragraph, paragraph.spans[..index].iter().map(|span| span.text().len()).sum()))
    });
    let Some((paragraph, position)) = bold.or(prose().next().map(|first| (first, 0))) else {
        return paragraphs
            .iter()
            .map(|paragraph| paragraph.text())
            .find(|text| !text.is_empty())
            .unwrap_or_default();
    };

    let text = paragraph.text();
    let sentences = text.split_sentence_bound_indices().take_while(|(start, _)| *start <= position);
    sentences.last().map_or("", |(_, sentence)| sentence).trim().to_owned()
}

/// What a scene shows, with the paragraphs in a row as one page.
enum ScenePart<'a> {
    Page(Vec<&'a Paragraph>),
    Other(&'a LessonSceneElement),
}

fn scene_parts(scene: &LessonScene) -> Vec<ScenePart<'_>> {
    let mut parts = Vec::new();
    for element in &scene.parts {
        match (element, parts.last_mut()) {
            (LessonSceneElement::HiddenCommands(_), _) => {}
            (LessonSceneElement::Text(paragraph), Some(ScenePart::Page(page))) => {
                page.push(paragraph)
            }
            (LessonSceneElement::Text(paragraph), _) => {
                parts.push(ScenePart::Page(vec![paragraph]))
            }
            _ => parts.push(ScenePart::Other(element)),
        }
    }
    parts
}

impl ScenePart<'_> {
    fn sentence(&self) -> Option<String> {
        match self {
            ScenePart::Page(paragraphs) => Some(main_point(paragraphs)),
            ScenePart::Other(_) => None,
        }
    }
}

/// The line of each `screenshot` of a scene, and its caption; empty if the scene has no text for
/// it.
///
/// Text between two blocks introduces the second. So only the text after the last block describes a
/// result.
pub(super) fn slide_captions(scene: &LessonScene) -> Vec<(usize, String)> {
    let parts = scene_parts(scene);
    let is_block =
        |part: &ScenePart<'_>| matches!(part, ScenePart::Other(LessonSceneElement::Commands(_)));

    let mut captions = Vec::new();
    for (index, part) in parts.iter().enumerate() {
        let ScenePart::Other(LessonSceneElement::Commands(block)) = part else { continue };
        let later = &parts[index + 1..];
        let result = if later.iter().any(is_block) {
            None
        } else {
            later.iter().find_map(ScenePart::sentence)
        };
        let implied = result
            .or_else(|| parts[..index].iter().rev().find_map(ScenePart::sentence))
            .unwrap_or_default();

        for line in &block.lines {
            let LessonScriptAction::Screenshot(screenshot) = &line.action else { continue };
            let caption =
                if screenshot.caption.is_empty() { &implied } else { &screenshot.caption };
            captions.push((line.number, caption.clone()));
        }
    }
    captions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slide_has_its_own_caption_the_result_or_the_sentence_before_it() {
        let source = "We begin.\n```kafkarium\nscreenshot a.svg\n```\nWe kill it.\n\
                      ```kafkarium\nscreenshot b.svg \"It's mine\"\nscreenshot c.svg\n```\nIt is dead. Really.\n";
        let lesson = kafkarium_lessons::parse_lesson("a.md", source).expect("a lesson");
        let captions = slide_captions(&lesson.scenes[0]).into_iter().map(|(_, caption)| caption);
        assert_eq!(Vec::from_iter(captions), ["We begin.", "It's mine", "It is dead."]);
    }
}
