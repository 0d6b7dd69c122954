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
    /// Something is in progress and ends by itself, such as an election.
    InProgress,
    /// Evidence is missing.
    Unknown,
}

/// The most columns of the three versions of a headline.
pub(super) const VARIANT_COLUMNS: [u16; 3] = [55, 95, 135];

/// A part of a sentence.
pub type HeadlineSpan = (HeadlineTextTone, String);

/// A sentence in parts.
pub type StyledSentence = Vec<HeadlineSpan>;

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
    /// How many problems the sentence leaves out. `w` lists them.
    pub more_count: usize,
}

impl StatusHeadline {
    /// The same headline with another subject for `w`.
    pub(crate) fn with_explanation_subject(self, subject: ExplanationSubject) -> StatusHeadline {
        StatusHeadline { subject, ..self }
    }

    /// The longest variant that fits in `cells`, or else the shortest.
    pub(crate) fn longest_fitting(&self, cells: u16) -> &StyledSentence {
        let fits = |sentence: &&StyledSentence| {
            sentence.iter().map(|(_, text)| crate::pen::width(text)).fold(0, u16::saturating_add)
                <= cells
        };
        self.variants.iter().rev().find(fits).unwrap_or(&self.variants[0])
    }

    /// `+2 more`, if the sentence leaves out problems.
    pub(crate) fn more_text(&self) -> Option<String> {
        (self.more_count > 0).then(|| format!("+{} more", self.more_count))
    }

    /// The longest variant as plain text, without key hints.
    pub fn to_text(&self) -> String {
        let parts = self.variants[2].iter().filter(|(tone, _)| *tone != HeadlineTextTone::Keys);
        let sentence: String = parts.map(|(_, text)| &text[..]).collect();
        let more = self.more_text().map(|more| format!(" ({more})")).unwrap_or_default();
        format!("{}{more}", sentence.trim_end())
    }
}

pub(crate) fn plain_span(text: impl Into<String>) -> HeadlineSpan {
    (HeadlineTextTone::Plain, text.into())
}
pub(crate) fn strong_span(text: impl Into<String>) -> HeadlineSpan {
    (HeadlineTextTone::Strong, text.into())
}
pub(crate) fn error_span(text: impl Into<String>) -> HeadlineSpan {
    (HeadlineTextTone::Bad, text.into())
}
pub(crate) fn waiting_span(text: impl Into<String>) -> HeadlineSpan {
    (HeadlineTextTone::Waiting, text.into())
}
pub(crate) fn key_hint_span(text: impl Into<String>) -> HeadlineSpan {
    (HeadlineTextTone::Keys, text.into())
}

/// The words of a headline. Its colour and its count of further problems come from the findings, in
/// [`super::cluster_headline`].
pub(crate) fn new_headline(
    chip: impl Into<String>,
    variants: [StyledSentence; 3],
) -> StatusHeadline {
    let level = HeadlineSeverity::Unknown;
    StatusHeadline {
        chip: chip.into(),
        level,
        variants,
        subject: ExplanationSubject::Headline,
        more_count: 0,
    }
}

/// The three versions of a headline: the `first` sentence, then each of the `further` ones that
/// fits, then the `keys`.
pub(super) fn fit_sentences(
    first: HeadlineSpan,
    further: &[HeadlineSpan],
    keys: Option<&str>,
) -> [StyledSentence; 3] {
    let cells = |text: &str| crate::pen::width(text).saturating_add(1);

    VARIANT_COLUMNS.map(|columns| {
        let mut left = columns.saturating_sub(crate::pen::width(&first.1));
        let keys = keys.filter(|keys| cells(keys) <= left);
        left -= keys.map_or(0, cells);

        let mut sentence = vec![first.clone()];
        for (tone, text) in further {
            if let Some(rest) = left.checked_sub(cells(text)) {
                left = rest;
                sentence.push((*tone, format!(" {text}")));
            }
        }
        sentence.extend(keys.map(|keys| key_hint_span(format!(" {keys}"))));
        sentence
    })
}
