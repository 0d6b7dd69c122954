//! The help of the Learn screen, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] = &[
    "A lesson runs on a cluster of its own. Its text is on the left, and the part of the cluster that it describes on the right. At a question the \
     lesson pauses: choose an answer, then continue.",
    "✓ marks a statement that was checked on the lesson's cluster. Type a term here to look it up.",
];
