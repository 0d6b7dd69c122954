//! The help of the Access screen, for `?` and the manual.

/// The explanation of the screen, in paragraphs.
pub(super) const PARAGRAPHS: &[&str] = &[
    "Three lists: ACLs, users with a SCRAM password, and quotas. A filter applies to all three, so the name of a user shows everything about it.",
    "e shows whether a user may do something, and which ACL decides it. Deny overrides Allow.",
];
