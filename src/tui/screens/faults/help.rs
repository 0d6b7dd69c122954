//! The help of the Faults screen, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] = &["Each cell is a link from the broker of the row to the \
                                          broker of the column. On the right are the actions on \
                                          the selected broker, and below them the active faults."];
