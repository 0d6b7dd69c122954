//! [`StatusHeadline`]: a sentence in three lengths, and the parts from which screens build one.

use kafkarium_view::ExplanationSubject;

/// The tone of a part of a headline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeadlineTextTone {
    /// As plain text.
    Plain,
    /// The subject.
    Strong,
    /// Something is lost or does not work.
    Bad,
    /// Something waits.
    Waiting,
    /// Which keys help: left out where there are no keys.
    Keys,
}

/// The severity of a headline, which sets the colour of its chip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeadlineSeverity {
    /// Nothing to do.
    Good,
    /// Needs attention.
    Notice,
    /// Something does not work.
    Bad,
    /// An election is in progress.
    Election,
}

/// A sentence in parts.
pub type StyledSentence = Vec<(HeadlineTextTone, String)>;

/// What the headline row shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatusHeadline {
    /// One or two words in capitals.
    pub chip: String,
    /// The chip's colour.
    pub level: HeadlineSeverity,
    /// The sentence in three lengths, the shortest first.
    pub variants: [StyledSentence; 3],
    /// What `w` explains.
    pub subject: ExplanationSubject,
}

impl StatusHeadline {
    /// The same headline with another subject for `w`.
    pub(crate) fn with_explanation_subject(self, subject: ExplanationSubject) -> StatusHeadline {
        StatusHeadline { subject, ..self }
    }

    /// The longest variant that fits in `cells`, or else the shortest.
    pub(crate) fn longest_fitting(&self, cells: u16) -> &StyledSentence {
        let fits = |sentence: &&StyledSentence| {
            sentence.iter().map(|(_, text)| crate::pen::width(text)).fold(0, u16::saturating_add) <= cells
        };
        self.variants.iter().rev().find(fits).unwrap_or(&self.variants[0])
    }

    /// The longest variant as plain text, without key hints.
    pub fn to_text(&self) -> String {
        let parts = self.variants[2].iter().filter(|(tone, _)| *tone != HeadlineTextTone::Keys);
        parts.map(|(_, text)| &text[..]).collect::<String>().trim_end().to_owned()
    }
}

pub(crate) fn plain_span(text: impl Into<String>) -> (HeadlineTextTone, String) {
    (HeadlineTextTone::Plain, text.into())
}
pub(crate) fn strong_span(text: impl Into<String>) -> (HeadlineTextTone, String) {
    (HeadlineTextTone::Strong, text.into())
}
pub(crate) fn error_span(text: impl Into<String>) -> (HeadlineTextTone, String) {
    (HeadlineTextTone::Bad, text.into())
}
pub(crate) fn waiting_span(text: impl Into<String>) -> (HeadlineTextTone, String) {
    (HeadlineTextTone::Waiting, text.into())
}
pub(crate) fn key_hint_span(text: impl Into<String>) -> (HeadlineTextTone, String) {
    (HeadlineTextTone::Keys, text.into())
}

pub(crate) fn new_headline(
    chip: impl Into<String>,
    level: HeadlineSeverity,
    variants: [StyledSentence; 3],
) -> StatusHeadline {
    StatusHeadline { chip: chip.into(), level, variants, subject: ExplanationSubject::Headline }
}
