//! The help of the Topics screen, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] = &["The topics, those with problems first, and the \
                                          settings of the selected topic: its own first, then \
                                          those of the brokers, then Kafka's defaults."];
