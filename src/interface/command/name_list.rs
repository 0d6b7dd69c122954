//! The arguments that `topic list` and `group list` share.

use clap::Args;

/// Which names a list has, and whether it has anything else.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
#[group(skip)]
pub struct NameListArgs {
    /// List only names that contain this text, or that match it with * for any text: 'orders-*'
    #[arg(value_name = "PATTERN")]
    pub pattern: Option<String>,
    /// Print only the names, one per line
    #[arg(long = "names")]
    pub names_only: bool,
}

impl NameListArgs {
    /// Whether the list has this name.
    pub fn selects(&self, name: &str) -> bool {
        let Some(pattern) = &self.pattern else { return true };
        let Some((prefix, rest)) = pattern.split_once('*') else { return name.contains(pattern) };
        let (middle, suffix) = rest.rsplit_once('*').unwrap_or(("", rest));

        let inner = name.strip_prefix(prefix).and_then(|name| name.strip_suffix(suffix));
        let Some(inner) = inner else { return false };
        middle.split('*').try_fold(inner, |rest, part| Some(rest.split_once(part)?.1)).is_some()
    }

    /// The text of a list without any of these `things`, such as `topics`.
    pub fn empty_text(&self, things: &str) -> String {
        match &self.pattern {
            Some(pattern) => format!("no {things} match {pattern}"),
            None => format!("no {things}"),
        }
    }

    /// The warning for an empty list whose pattern looks like a regular expression.
    pub fn warning(&self, listed_count: usize) -> Option<String> {
        let pattern = self.pattern.as_ref()?;
        let is_regex =
            pattern.contains(".*") || pattern.contains(['^', '$', '|', '[', '+', '?', '\\']);
        (is_regex && listed_count == 0).then(|| {
            format!("`{pattern}` is not read as a regular expression: only * stands for other text")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_is_a_part_of_the_name_or_has_stars() {
        let selects = |pattern: &str| {
            NameListArgs { pattern: Some(pattern.to_owned()), names_only: false }
                .selects("shop.orders.v2")
        };
        for pattern in ["orders", "*", "shop.*", "*.v2", "*orders*", "s*or*s*2"] {
            assert!(selects(pattern), "{pattern}");
        }
        for pattern in ["audit", "orders*", "*orders", "*v2*orders*", "shop.orders*orders.v2"] {
            assert!(!selects(pattern), "{pattern}");
        }
    }
}
