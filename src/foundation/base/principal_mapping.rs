//! Maps certificates to users: `ssl.principal.mapping.rules` (KIP-371, `SslPrincipalMapper`).
//!
//! Rules are separated by commas, and the first match applies. `DEFAULT` uses the distinguished
//! name, `RULE:PATTERN/REPLACEMENT/` the result of the replacement, followed by `L` or `U` in lower
//! or upper case.

use crate::pattern;
use regex_lite::Captures;

enum PrincipalMappingRule<'a> {
    /// The complete distinguished name.
    Default,
    /// The result of a replacement.
    Replace { pattern: &'a str, replacement: &'a str, case: PrincipalCaseConversion },
}

#[derive(Clone, Copy)]
enum PrincipalCaseConversion {
    Unchanged,
    Lower,
    Upper,
}

/// Checks that the rules are valid.
///
/// # Errors
/// The error message.
pub fn validate_rules(rules: &str) -> Result<(), String> {
    for rule in parse_rules(rules)? {
        if let PrincipalMappingRule::Replace { pattern, .. } = rule {
            pattern::compile_full_match(pattern)?;
        }
    }
    Ok(())
}

/// The user's name; `None` if no rule matches, and the client is refused.
pub fn map_to_user_name(distinguished_name: &str, rules: &str) -> Option<String> {
    parse_rules(rules).ok()?.into_iter().find_map(|rule| match rule {
        PrincipalMappingRule::Default => Some(distinguished_name.to_owned()),
        PrincipalMappingRule::Replace { pattern, replacement, case } => {
            let pattern = pattern::compile_full_match(pattern).ok()?;
            let found = pattern.captures(distinguished_name)?;
            let name = expand_captures(replacement, &found);
            Some(match case {
                PrincipalCaseConversion::Unchanged => name,
                PrincipalCaseConversion::Lower => name.to_lowercase(),
                PrincipalCaseConversion::Upper => name.to_uppercase(),
            })
        }
    })
}

/// Reads rules that are separated by commas. Patterns may contain commas too.
fn parse_rules(rules: &str) -> Result<Vec<PrincipalMappingRule<'_>>, String> {
    let mut found = Vec::new();
    let mut rest = rules.trim();
    while !rest.is_empty() {
        let (rule, after_rule) = if let Some(behind) = rest.strip_prefix("DEFAULT") {
            (PrincipalMappingRule::Default, behind)
        } else if let Some(behind) = rest.strip_prefix("RULE:") {
            parse_replacement(behind).ok_or_else(|| format!("Invalid rule: {rest}"))?
        } else {
            return Err(format!("Invalid rule: {rest}"));
        };
        found.push(rule);

        rest = after_rule.trim_start();
        rest = match rest.strip_prefix(',') {
            Some(behind) => behind.trim_start(),
            None if rest.is_empty() => rest,
            None => return Err(format!("Invalid rule: unmatched {rest}")),
        };
    }
    Ok(found)
}

/// `PATTERN/REPLACEMENT/` and an optional letter.
fn parse_replacement(text: &str) -> Option<(PrincipalMappingRule<'_>, &str)> {
    let (pattern, rest) = split_at_slash(text)?;
    let (replacement, rest) = split_at_slash(rest)?;
    let (case, rest) = match rest.as_bytes().first() {
        Some(b'L') => (PrincipalCaseConversion::Lower, &rest[1..]),
        Some(b'U') => (PrincipalCaseConversion::Upper, &rest[1..]),
        _ => (PrincipalCaseConversion::Unchanged, rest),
    };
    Some((PrincipalMappingRule::Replace { pattern, replacement, case }, rest))
}

/// Splits a text at the next slash without a backslash before it.
fn split_at_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    for (at, byte) in text.bytes().enumerate() {
        if byte == b'/' && !is_escaped {
            return Some((&text[..at], &text[at + 1..]));
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    None
}

/// Inserts the groups of a match: `$1` is the first. A number without a group stays as text. A
/// backslash escapes the next character, as in Java's `Matcher.replaceAll`.
fn expand_captures(replacement: &str, captures: &Captures) -> String {
    let mut name = String::new();
    let mut rest = replacement;
    while let Some(at) = rest.find(['$', '\\']) {
        name.push_str(&rest[..at]);
        let behind = &rest[at + 1..];

        if rest[at..].starts_with('\\') {
            let mut characters = behind.chars();
            name.extend(characters.next());
            rest = characters.as_str();
            continue;
        }

        let digits = behind.bytes().take_while(u8::is_ascii_digit).count();
        // Uses as many digits as form a group's number: with two groups, `$12` is the first group
        // and a 2.
        let group = (1..=digits).rev().find_map(|length| {
            let number: usize = behind[..length].parse().ok()?;
            (number < captures.len()).then_some((length, number))
        });
        let Some((length, number)) = group else {
            name.push('$');
            rest = behind;
            continue;
        };

        name.push_str(captures.get(number).map_or("", |group| group.as_str()));
        rest = &behind[length..];
    }
    name + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_rule_that_fits_names_the_user() {
        let rules = "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,\
                     RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L,\
                     RULE:^cn=(.*?),ou=(.*?),dc=(.*?),dc=(.*?)$/$1@$2/U, DEFAULT";
        assert_eq!(validate_rules(rules), Ok(()));
        for (distinguished, name) in [
            ("CN=Duke,OU=ServiceUsers,O=Org,C=US", "Duke"),
            ("CN=Duke,OU=SME,O=mycp,L=Fulton,ST=MD,C=US", "duke@sme"),
            ("cn=duke,ou=sme,dc=mycp,dc=com", "DUKE@SME"),
            ("CN=duke", "CN=duke"),
        ] {
            assert_eq!(map_to_user_name(distinguished, rules).as_deref(), Some(name));
        }
        assert_eq!(map_to_user_name("CN=duke", "RULE:^OU=(.*)$/$1/"), None);
    }

    #[test]
    fn references_to_missing_groups_stay_as_text() {
        assert_eq!(
            map_to_user_name("CN=a", "RULE:CN=(.)/$1-$2-$11-$/").as_deref(),
            Some("a-$2-a1-$")
        );
        assert_eq!(map_to_user_name("a/b", r"RULE:(.)\/b/$1/").as_deref(), Some("a"));
        assert_eq!(
            map_to_user_name("CN=a", r"RULE:CN=(.)/team\/$1\$1\\/").as_deref(),
            Some(r"team/a$1\")
        );
    }

    #[test]
    fn invalid_rules_are_rejected() {
        for rules in ["DEFAULTS", "RULE:a", "RULE:a/b", "RULE:(/b/", "default", "DEFAULT DEFAULT"] {
            assert!(validate_rules(rules).is_err(), "{rules}");
        }
        assert_eq!(validate_rules(""), Ok(()));
    }
}
