//! The help of the Faults screen, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] = &[
    "Each cell is the link from the sender of its row to the receiver of its column. It shows the \
     link's fault, or else its traffic. A + marks further faults, and – traffic that is not known.",
    "The other panels have the selected link, the actions on the selected broker, and the active \
     faults.",
];
