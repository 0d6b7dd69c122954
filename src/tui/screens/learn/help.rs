//! The help of the Learn screen, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] = &[
    "A lesson runs on a cluster of its own. Each page has a picture of that cluster, and a text \
     below it. At a question, choose an answer and continue. After `t` you can select a broker \
     with `h` and `l`, and inject faults.",
    "An incident has a hidden cause. Look for it on the other screens, choose it here, and repair \
     it with commands after `:`. `:broker metrics` shows disks and links.",
    "✓ marks a statement that was checked on the lesson's cluster. Type a term here to look it up.",
];
