//! The registry's errors, with Confluent's codes, and with the words of its messages that programs
//! match.

/// Why a request was refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegistryError {
    /// The error code of Confluent's registry. Its first three digits are the HTTP status.
    pub code: u32,
    pub message: String,
}

pub(super) fn registry_error(code: u32, message: impl Into<String>) -> RegistryError {
    RegistryError { code, message: message.into() }
}

/// Programs recognize this error by its first two words.
pub(super) fn invalid_schema_error(reason: impl std::fmt::Display) -> RegistryError {
    registry_error(42201, format!("Invalid schema: {reason}"))
}

pub(super) fn incompatible_schema_error(subject: &str, conflicts: &[String]) -> RegistryError {
    let conflicts = conflicts.join("; ");
    registry_error(
        40901,
        format!(
            "Schema being registered is incompatible with an earlier schema for subject \
             \"{subject}\": {conflicts}"
        ),
    )
}
