//! Finds the name that a user probably meant, for hints such as “did you mean `kill`?”.

/// The Jaro-Winkler similarity above which a name is suggested.
const SIMILARITY_MIN: f64 = 0.75;

/// The number of wrong letters, if `typed` can be a misspelling of `name`.
pub fn typo_count(typed: &str, name: &str) -> Option<usize> {
    edits_within(typed, name, typos_max(typed))
}

/// The name of which `typed` is most likely a misspelling, in upper or lower case.
pub fn nearest_name<'a>(typed: &str, names: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    nearest_within(typed, names, typos_max(&typed.to_lowercase()))
}

/// The name with the fewest edits from `typed`, if there are at most `edits_max`. Upper and lower
/// case count as the same, and two swapped letters as one edit. Of equally near names, the first in
/// the alphabet wins.
pub fn nearest_within<'a>(
    typed: &str,
    names: impl IntoIterator<Item = &'a str>,
    edits_max: usize,
) -> Option<&'a str> {
    let typed = typed.to_lowercase();
    let near = names
        .into_iter()
        .filter_map(|name| Some((edits_within(&typed, &name.to_lowercase(), edits_max)?, name)));
    near.min().map(|(_, name)| name)
}

/// The number of edits that turn `typed` into `name`, if there are at most `edits_max`.
pub fn edits_within(typed: &str, name: &str, edits_max: usize) -> Option<usize> {
    // The lengths rule out most names, and every name for a long pasted text.
    if typed.chars().count().abs_diff(name.chars().count()) > edits_max {
        return None;
    }

    let edits = strsim::osa_distance(typed, name);
    (edits <= edits_max).then_some(edits)
}

/// The most similar name, where a common beginning counts most, so that `order` finds `orders-v2`.
pub fn most_similar_name<'a>(
    typed: &str,
    names: impl IntoIterator<Item = &'a str>,
) -> Option<&'a str> {
    let rated = names.into_iter().map(|name| (strsim::jaro_winkler(typed, name), name));
    let (similarity, name) = rated.max_by(|(a, _), (b, _)| a.total_cmp(b))?;
    (similarity > SIMILARITY_MIN).then_some(name)
}

/// Of a short word no more than one letter may be wrong: `set` is no `step`.
fn typos_max(typed: &str) -> usize {
    1 + typed.len() / 5
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_longer_word_may_have_more_typos() {
        assert_eq!(nearest_name("Kil", ["kill", "link"]), Some("kill"));
        assert_eq!(nearest_name("set", ["step"]), None);
        assert_eq!(nearest_name("tarnsactoin", ["transaction"]), Some("transaction"));
    }

    #[test]
    fn a_common_beginning_is_similar() {
        assert_eq!(most_similar_name("order", ["payments", "orders-v2"]), Some("orders-v2"));
        assert_eq!(most_similar_name("stock", ["payments", "orders-v2"]), None);
    }
}
