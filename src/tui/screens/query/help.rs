//! The help of the SQL editor, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] = &[
    "A topic is a table with the columns partition, offset, timestamp, key, value, headers and \
     topic. value->>'city' is a field of a JSON value, and ago('5 min') a time. ↵ runs the query, \
     and refreshes its result while it is open. Statements that write are refused.",
    "Tab takes the first suggestion. Fields are those of the newest records. Ctrl-J or Alt-↵ \
     starts a new line.",
];
