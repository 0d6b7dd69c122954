//! [`Headline`]: a sentence in three lengths, and the parts from which screens build one.

use kafkarium_observer::view::ExplainSubject;

/// The tone of a part of a headline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tone {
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
pub enum HeadlineLevel {
    /// Nothing to do.
    Good,
    /// Worth a look.
    Notice,
    /// Something does not work.
    Bad,
    /// The cluster decides who has authority.
    Election,
}

/// A sentence in parts.
pub type Sentence = Vec<(Tone, String)>;

/// What the headline row shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Headline {
    /// One or two words in capitals.
    pub chip: String,
    /// The chip's colour.
    pub level: HeadlineLevel,
    /// The sentence in three lengths, the shortest first.
    pub variants: [Sentence; 3],
    /// What `w` explains.
    pub about: ExplainSubject,
}

impl Headline {
    /// The same headline with another subject for `w`.
    pub(crate) fn about(self, about: ExplainSubject) -> Headline {
        Headline { about, ..self }
    }

    /// The longest variant that fits in `cells`, or else the shortest.
    pub(crate) fn longest_fitting(&self, cells: u16) -> &Sentence {
        let fits = |sentence: &&Sentence| {
            sentence.iter().map(|(_, text)| crate::pen::width(text)).fold(0, u16::saturating_add) <= cells
        };
        self.variants.iter().rev().find(fits).unwrap_or(&self.variants[0])
    }

    /// The longest variant as plain text, without key hints.
    pub fn to_text(&self) -> String {
        let parts = self.variants[2].iter().filter(|(tone, _)| *tone != Tone::Keys);
        parts.map(|(_, text)| &text[..]).collect::<String>().trim_end().to_owned()
    }
}

pub(crate) fn plain(text: impl Into<String>) -> (Tone, String) {
    (Tone::Plain, text.into())
}
pub(crate) fn strong(text: impl Into<String>) -> (Tone, String) {
    (Tone::Strong, text.into())
}
pub(crate) fn bad(text: impl Into<String>) -> (Tone, String) {
    (Tone::Bad, text.into())
}
pub(crate) fn waiting(text: impl Into<String>) -> (Tone, String) {
    (Tone::Waiting, text.into())
}
pub(crate) fn keys(text: impl Into<String>) -> (Tone, String) {
    (Tone::Keys, text.into())
}

pub(crate) fn headline(chip: impl Into<String>, level: HeadlineLevel, variants: [Sentence; 3]) -> Headline {
    Headline { chip: chip.into(), level, variants, about: ExplainSubject::Headline }
}
