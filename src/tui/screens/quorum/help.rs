//! The help of the Quorum screen, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] =
    &["The voters of the metadata quorum: the leader, the candidates, their votes, and the end \
       of each metadata log. A metadata record is committed when a majority of the voters has \
       it. Without a majority the controller can elect and change nothing."];
