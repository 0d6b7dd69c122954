//! The help of the Pipelines screen, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] = &[
    "The applications that wrote to topics and read from them in the last minute. Data flows from \
     left to right; topics have thick borders. A line shows the records per second. At a thick \
     line records wait for the application. If the terminal has no room for every name, they \
     form a tree.",
    "↵ opens the page of the selected application. t shows its last input and output records, \
     paired by key.",
];
