//! Searches for texts that contain all typed words, in any order and case.

/// Whether each typed word is in one of the texts. An empty search matches everything.
pub fn matches_search(query: &str, texts: &[&str]) -> bool {
    let mut text = texts.join("\n");
    // Unicode's tables take most of the time of a long list, and an ASCII query needs none.
    if query.is_ascii() {
        text.make_ascii_lowercase();
    } else {
        text = text.to_lowercase();
    }

    query.to_lowercase().split_whitespace().all(|word| text.contains(word))
}

/// The same for the filter of a list, which a leading `!` inverts.
pub fn matches_filter(filter: &str, texts: &[&str]) -> bool {
    match filter.strip_prefix('!') {
        Some(inverted) => inverted.trim().is_empty() || !matches_search(inverted, texts),
        None => matches_search(filter, texts),
    }
}
