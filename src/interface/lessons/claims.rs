//! Fits the claims of a paragraph into its sentences.
//!
//! A claim is a condition in backticks, which the reader sees in words. In parentheses it is only
//! the evidence for the words before it, and has no text of its own.

use kafkarium_view::lesson_model::LessonTextSpan::{self, Claim, Plain};

/// Removes the text of claims in parentheses, and gives a claim at the start of a sentence a
/// capital letter.
pub(crate) fn fit_claims(spans: &mut Vec<LessonTextSpan>) {
    if !spans.iter().any(|span| matches!(span, Claim(..))) {
        return;
    }

    for start in 0..spans.len() {
        if let Some(end) = end_of_parentheses(spans, start) {
            hide_evidence(&mut spans[start..=end]);
        }
    }
    spans.retain(|span| !matches!(span, Plain(text) if text.is_empty()));

    let mut starts_sentence = true;
    for span in spans {
        // Names keep their case.
        if let Claim(_, text) = span
            && starts_sentence
            && ["the ", "there ", "broker"].iter().any(|word| text.starts_with(word))
        {
            text[..1].make_ascii_uppercase();
        }
        starts_sentence = span.text().trim_end().ends_with(['.', '?', '!']);
    }
}

/// If the span at `start` opens parentheses that hold only claims: the index of the span that
/// closes them.
fn end_of_parentheses(spans: &[LessonTextSpan], start: usize) -> Option<usize> {
    let is_evidence = |span: &&LessonTextSpan| {
        matches!(span, Claim(..)) || matches!(span, Plain(text) if text == ", ")
    };
    let end = start + 1 + spans[start + 1..].iter().take_while(is_evidence).count();

    let opens = matches!(&spans[start], Plain(text) if text.ends_with('('));
    let closes = matches!(spans.get(end), Some(Plain(text)) if text.starts_with(')'));
    (opens && closes && end > start + 1).then_some(end)
}

/// Removes the parentheses in the first and the last span, and the text between them.
fn hide_evidence(spans: &mut [LessonTextSpan]) {
    let [Plain(before), evidence @ .., Plain(after)] = spans else { return };

    before.pop();
    before.truncate(before.trim_end().len());
    after.remove(0);
    for span in evidence {
        if let Claim(_, text) | Plain(text) = span {
            text.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_reader_sees_a_claim_in_words_or_not_at_all() {
        let source = "Both have it (`log-end t-0 on 1 = 1`, `log-end t-0 on 2 = 1`). `leader t-0 = 2`, and `lost = 0` (so far).\n\n```kafkarium\nrun 1s\n```\n";
        let lesson = crate::parse_lesson("a.md", source).expect("a lesson");
        let paragraph = lesson.prose().next().expect("a paragraph");

        assert_eq!(
            paragraph.text(),
            "Both have it. Broker 2 leads t-0, and the number of lost records is 0 (so far)."
        );
        assert_eq!(
            paragraph.spans.iter().filter(|span| matches!(span, super::Claim(..))).count(),
            4
        );
    }
}
