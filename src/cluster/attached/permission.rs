//! [`ChangePermission`]: how much of an attached cluster the user lets this program change.
//!
//! Not here: the check of each command against it (`consent`).

/// What the user allows this program to change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangePermission {
    /// Nothing.
    ReadOnly,
    /// Everything: `attach --operate`.
    Operator,
    /// Faults, and the topics, groups and transactional ids that this run creates:
    /// `play --attached`.
    Lesson,
    /// Everything, and what this run creates is removed at its end: `play --attached --operate`.
    OperatingLesson,
}

impl ChangePermission {
    /// Whether it covers resources that this run has not created.
    pub(super) fn covers_foreign_resources(self) -> bool {
        matches!(self, ChangePermission::Operator | ChangePermission::OperatingLesson)
    }

    pub(super) fn is_for_lesson(self) -> bool {
        matches!(self, ChangePermission::Lesson | ChangePermission::OperatingLesson)
    }
}
