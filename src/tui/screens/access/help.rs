//! The help of the Access screen, for `?` and the manual.

/// The explanation of the screen, in paragraphs.
pub(super) const PARAGRAPHS: &[&str] = &[
    "Three lists: ACLs, users with a SCRAM password, and quotas. Tab goes to the next list, and / \
     filters it.",
    "e shows whether a user may do something, and which ACL decides it. Deny overrides Allow.",
];
