//! The help of the Wire screen, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] =
    &["Messages between brokers and clients, the newest at the bottom. An arrow goes from the \
       sender to the receiver, and ends early if the message was lost. In a simulated cluster \
       you can drop, delay or deliver a message in flight."];
