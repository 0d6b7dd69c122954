//! Patterns for several names: `orders-*`, and `orders-*=test-*` to rename them.

use std::str::FromStr;

/// A name, or a pattern with one `*` wildcard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WildcardNamePattern {
    prefix: String,
    /// What follows the star; `None` without one.
    suffix: Option<String>,
}

impl FromStr for WildcardNamePattern {
    type Err = String;

    fn from_str(text: &str) -> Result<WildcardNamePattern, String> {
        let (prefix, suffix) =
            text.split_once('*').map_or((text, None), |(prefix, suffix)| (prefix, Some(suffix)));
        if text.is_empty() || suffix.is_some_and(|suffix| suffix.contains('*')) {
            return Err(format!(
                "`{text}` is not a name: write orders, or 'orders-*' with one star"
            ));
        }
        Ok(WildcardNamePattern { prefix: prefix.to_owned(), suffix: suffix.map(str::to_owned) })
    }
}

impl WildcardNamePattern {
    /// The name, if the pattern has no wildcard.
    pub(crate) fn as_literal(&self) -> Option<&str> {
        self.suffix.is_none().then_some(&self.prefix)
    }

    /// The text that the star matches; nothing if the pattern has no star.
    fn wildcard_capture<'a>(&self, name: &'a str) -> Option<&'a str> {
        match &self.suffix {
            None => (name == self.prefix).then_some(""),
            Some(suffix) => name.strip_prefix(self.prefix.as_str())?.strip_suffix(suffix.as_str()),
        }
    }

    /// Whether a name fits.
    pub(crate) fn matches(&self, name: &str) -> bool {
        self.wildcard_capture(name).is_some()
    }
}

/// A rule `OLD=NEW` that maps source topic names to target names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TopicRenameRule {
    from: WildcardNamePattern,
    to: WildcardNamePattern,
}

impl FromStr for TopicRenameRule {
    type Err = String;

    fn from_str(text: &str) -> Result<TopicRenameRule, String> {
        let wrong =
            || format!("`{text}` is not a new name: write orders=orders-copy or '*=copy-*'");
        let (from, to) = text.split_once('=').ok_or_else(wrong)?;
        let rename = TopicRenameRule { from: from.parse()?, to: to.parse()? };
        // One name for many would be one topic for all of them.
        if rename.from.suffix.is_some() != rename.to.suffix.is_some() {
            Err(wrong())
        } else {
            Ok(rename)
        }
    }
}

impl TopicRenameRule {
    /// The new name, if the rule matches.
    pub(crate) fn apply(&self, name: &str) -> Option<String> {
        let star = self.from.wildcard_capture(name)?;
        Some(format!("{}{star}{}", self.to.prefix, self.to.suffix.as_deref().unwrap_or_default()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_matches_any_text() {
        let matches = |pattern: &str, name: &str| {
            pattern.parse::<WildcardNamePattern>().expect(pattern).matches(name)
        };
        assert!(matches("orders", "orders") && !matches("orders", "orders-1"));
        assert!(
            matches("orders-*", "orders-1") && matches("*", "x") && matches("*.dlt", "orders.dlt")
        );
        assert!(!matches("ab*ba", "aba"), "nothing counts twice");
        assert!(
            "".parse::<WildcardNamePattern>().is_err()
                && "a*b*".parse::<WildcardNamePattern>().is_err()
        );
    }

    #[test]
    fn a_rename_keeps_the_wildcard_match() {
        let renamed =
            |rule: &str, name: &str| rule.parse::<TopicRenameRule>().expect(rule).apply(name);
        assert_eq!(renamed("orders=copy", "orders").as_deref(), Some("copy"));
        assert_eq!(
            renamed("prod.*=test.*.copy", "prod.orders").as_deref(),
            Some("test.orders.copy")
        );
        assert_eq!(renamed("orders=copy", "payments"), None);
        for wrong in ["orders", "orders=", "*=copy", "orders=copy-*"] {
            assert!(wrong.parse::<TopicRenameRule>().is_err(), "{wrong}");
        }
    }
}
