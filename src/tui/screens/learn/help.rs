//! The help of the Learn screen, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] = &[
    "A lesson runs on a cluster of its own. Its text is on the left, and the part of the cluster \
     that it describes on the right. At a question the lesson pauses: choose an answer, then \
     continue.",
    "An incident has a hidden cause. Look for it on the other screens, choose it here, and repair \
     it with commands after `:`. `:broker metrics` shows disks and links.",
    "✓ marks a statement that was checked on the lesson's cluster. Type a term here to look it up.",
];
