//! Kafka's rules for the names of topics (`Topic`): which are valid, and which are its own.

/// The longest name (`Topic.MAX_NAME_LENGTH`).
pub(crate) const MAX_NAME_LENGTH: usize = 249;

/// Whether a topic may have this name.
///
/// # Errors
/// Kafka's message.
pub fn validate_name(name: &str) -> Result<(), String> {
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    let reason = match name {
        "" => "the empty string is not allowed".to_owned(),
        "." | ".." => format!("'{name}' is not allowed"),
        _ if name.len() > MAX_NAME_LENGTH => {
            format!(
                "the length of '{name}' is longer than the max allowed length {MAX_NAME_LENGTH}"
            )
        }
        _ if !name.bytes().all(is_legal) => {
            format!(
                "'{name}' contains one or more characters other than ASCII alphanumerics, '.', \
                 '_' and '-'"
            )
        }
        _ => return Ok(()),
    };
    Err(format!("Topic name is invalid: {reason}"))
}

/// Whether a topic may have this name.
pub fn is_valid_name(name: &str) -> bool {
    validate_name(name).is_ok()
}

/// Whether a topic is Kafka's own.
pub fn is_internal(name: &str) -> bool {
    matches!(name, "__consumer_offsets" | "__transaction_state" | "__share_group_state")
}
