//! The text of lessons and incidents: paragraphs and their spans.

use kafkarium_command::ClusterPredicate;

/// A block of text: a paragraph, an item of a list, code, a table or a rule.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Paragraph {
    /// Its line in the file, from 1.
    pub line: usize,
    /// Whether it begins an item of a list: its last container, or one with a bullet if it has
    /// none.
    pub is_item: bool,
    /// The quotes and items around it, the outermost first.
    pub containers: Vec<ParagraphContainer>,
    pub kind: ParagraphKind,
    /// Its text.
    pub spans: Vec<LessonTextSpan>,
}

/// A block that has paragraphs inside it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ParagraphContainer {
    Quote,
    /// An item of a list, with its number; `None` for a bullet.
    Item(Option<u64>),
}

/// How the spans of a paragraph are laid out.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum ParagraphKind {
    /// Words that wrap.
    #[default]
    Prose,
    /// Lines that keep their spaces. They are shown, and do not run.
    Code,
    /// A line for each row, the head first, and an alignment for each column.
    Table(Vec<ColumnAlignment>),
    /// A horizontal line, without spans.
    Rule,
}

/// Where the text of a table's cell stands in its column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnAlignment {
    Left,
    Center,
    Right,
}

impl Paragraph {
    /// A paragraph that is not in a file: an emphasized label, and a text after it.
    pub fn labelled(label: impl Into<String>, text: &str) -> Paragraph {
        let spans =
            vec![LessonTextSpan::Strong(label.into()), LessonTextSpan::Plain(format!(" {text}"))];
        Paragraph { spans, ..Paragraph::default() }
    }

    /// Its text without markup.
    pub fn text(&self) -> String {
        self.spans.iter().map(LessonTextSpan::text).collect()
    }

    /// The spans of each cell, row by row, if it is a table.
    pub fn table_cells(&self) -> impl Iterator<Item = impl Iterator<Item = &[LessonTextSpan]>> {
        let rows = self.spans.split(|span| *span == LessonTextSpan::LineBreak);
        rows.map(|row| row.split(|span| *span == LessonTextSpan::CellBreak))
    }

    /// The texts before its first row and before its other rows, with these marks for an item and a
    /// quote.
    pub fn margins(&self, bullet: &str, quote: &str) -> (String, String) {
        let is_lone_item = self.is_item && self.containers.is_empty();
        let containers =
            if is_lone_item { &[ParagraphContainer::Item(None)] } else { &self.containers[..] };

        let mut first = String::new();
        let mut rest = String::new();
        for &container in containers {
            let mark = match container {
                ParagraphContainer::Quote => quote.to_owned(),
                ParagraphContainer::Item(None) => bullet.to_owned(),
                ParagraphContainer::Item(Some(number)) => format!("{number}. "),
            };

            // The mark of a quote is repeated in every row, and that of an item becomes spaces.
            first = format!("{rest}{mark}");
            rest += &if container == ParagraphContainer::Quote {
                mark
            } else {
                " ".repeat(mark.chars().count())
            };
        }

        (if self.is_item { first } else { rest.clone() }, rest)
    }
}

/// A piece of text of one kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LessonTextSpan {
    /// Plain words.
    Plain(String),
    /// Emphasized text.
    Strong(String),
    /// A name, a setting, a command.
    Code(String),
    /// A statement about the cluster, which has to be true when it is shown.
    Claim(ClusterPredicate, String),
    /// The end of a line, or of a table's row.
    LineBreak,
    /// The border between two cells of a table.
    CellBreak,
}

impl LessonTextSpan {
    /// Its words.
    pub fn text(&self) -> &str {
        match self {
            LessonTextSpan::Plain(text)
            | LessonTextSpan::Strong(text)
            | LessonTextSpan::Code(text)
            | LessonTextSpan::Claim(_, text) => text,
            LessonTextSpan::LineBreak => "\n",
            LessonTextSpan::CellBreak => " | ",
        }
    }
}
