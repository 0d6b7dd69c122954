//! The variables of an incident: `vary: dead alive from 1 2 3` in the header gives `{dead}` and
//! `{alive}` different values.
//!
//! Invariants: the values depend only on the seed. Replacing them keeps the number of every line.

use kafkarium_base::prng::Prng;

/// The longest value, in bytes: each placeholder grows by as much.
const VALUE_BYTES_MAX: usize = 64;

/// Draws the values of a `vary` line: each placeholder with its value.
pub(crate) fn draw_variables(
    line: &str,
    random: &mut Prng,
) -> Result<Vec<(String, String)>, String> {
    let (names, values) = line.split_once(" from ").unwrap_or_default();
    let names: Vec<&str> = names.split_whitespace().collect();
    let mut values: Vec<&str> = values.split_whitespace().collect();
    if names.is_empty() || names.len() > values.len() {
        return Err("vary takes names, and at least as many values: `vary: dead alive from 1 2 3`"
            .to_owned());
    }
    if values.iter().any(|value| value.len() > VALUE_BYTES_MAX) {
        return Err(format!("a value of vary has at most {VALUE_BYTES_MAX} bytes"));
    }

    random.shuffle(&mut values);
    Ok(names
        .iter()
        .zip(values)
        .map(|(name, value)| (format!("{{{name}}}"), value.to_owned()))
        .collect())
}

/// Replaces the placeholders of a text. A value is not searched for placeholders again.
pub(crate) fn replace_variables(text: &str, variables: &[(String, String)]) -> String {
    let replace = |piece: &str| {
        let found = variables
            .iter()
            .find_map(|(name, value)| Some(format!("{}{value}", piece.strip_suffix(name)?)));
        found.unwrap_or_else(|| piece.to_owned())
    };
    text.split_inclusive('}').map(replace).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn seeds_give_every_pair_of_different_values() {
        let text = |seed| {
            let variables =
                draw_variables("a b from 1 2 3", &mut Prng::new(seed)).expect("a valid line");
            replace_variables("{a}:{b} {c}", &variables)
        };
        let texts: BTreeSet<String> = (0..60).map(text).collect();
        assert_eq!(
            Vec::from_iter(texts),
            ["1:2 {c}", "1:3 {c}", "2:1 {c}", "2:3 {c}", "3:1 {c}", "3:2 {c}"]
        );
        assert!(draw_variables(&format!("a from {}", "x".repeat(65)), &mut Prng::new(1)).is_err());
        assert!(
            ["a b from 1", "a", "from 1"].iter().all(|line| draw_variables(
                line,
                &mut Prng::new(1)
            )
            .is_err())
        );
    }
}
