//! The help of the Records screen, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] =
    &["The records of a topic, each with its partition, offset and time, and the selected record as a whole."];
