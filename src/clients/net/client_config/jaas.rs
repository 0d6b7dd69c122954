//! `sasl.jaas.config`: the login of a Java client or broker in one line,
//! `MODULE required NAME="VALUE" …;`. A JAAS file has such logins in sections:
//! `KafkaServer { … };`.
//!
//! Values can be in single or double quotes, where a backslash escapes, as in Kafka's `JaasConfig`.
//! A missing semicolon is accepted, unlike in Kafka.

use kafkarium_client::secret::Secret;
use std::collections::BTreeMap;

/// The login module and the options of `sasl.jaas.config`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JaasConfig {
    /// The class of the login's module.
    pub module: String,
    pub options: BTreeMap<String, Secret>,
}

/// Reads a login.
///
/// # Errors
/// What is missing, without values.
pub fn parse(text: &str) -> Result<JaasConfig, String> {
    parse_login(&mut JaasTokenizer { rest: text.trim() })
}

/// Reads the logins of a JAAS file, each with the name of its section.
///
/// # Errors
/// What is missing, without values.
pub fn parse_file(text: &str) -> Result<Vec<(String, JaasConfig)>, String> {
    let mut tokens = JaasTokenizer { rest: text };
    let mut logins = Vec::new();
    loop {
        tokens.consume(';');
        if tokens.rest.is_empty() {
            return Ok(logins);
        }
        let (name, rest) = tokens.rest.split_once('{').ok_or("a section has no {")?;
        tokens.rest = rest;
        while !tokens.consume('}') {
            logins.push((name.trim().to_owned(), parse_login(&mut tokens)?));
            if !tokens.consume(';') {
                return Err("a login does not end with a semicolon".to_owned());
            }
        }
    }
}

fn parse_login(tokens: &mut JaasTokenizer<'_>) -> Result<JaasConfig, String> {
    let module =
        tokens.next()?.filter(|word| !word.is_empty()).ok_or("it names no login module")?;
    let flag = tokens.next()?.unwrap_or_default();
    if !["required", "requisite", "sufficient", "optional"]
        .iter()
        .any(|known| flag.eq_ignore_ascii_case(known))
    {
        return Err("`required` is missing after the login module".to_owned());
    }

    let mut options = BTreeMap::new();
    while let Some(name) = tokens.next()? {
        tokens.rest = tokens.rest.trim_start();
        let after = tokens
            .rest
            .strip_prefix('=')
            .ok_or_else(|| format!("option {} has no value", options.len() + 1))?;
        tokens.rest = after;
        let value =
            tokens.next_value()?.ok_or_else(|| format!("the option {name} has no value"))?;
        options.insert(name, Secret::from(value));
    }
    Ok(JaasConfig { module, options })
}

struct JaasTokenizer<'a> {
    rest: &'a str,
}

impl JaasTokenizer<'_> {
    /// Skips white space and comments.
    fn skip_blanks(&mut self) {
        loop {
            self.rest = self.rest.trim_start();
            let split = match self.rest.get(..2) {
                Some("//") => self.rest.split_once(['\n', '\r']),
                Some("/*") => self.rest[2..].split_once("*/"),
                _ => return,
            };
            self.rest = split.map_or("", |(_, after)| after);
        }
    }

    /// Skips a character if it is the next one, with the blanks around it.
    fn consume(&mut self, character: char) -> bool {
        self.skip_blanks();
        let Some(rest) = self.rest.strip_prefix(character) else { return false };
        self.rest = rest;
        self.skip_blanks();
        true
    }

    /// The next word, quoted or not; `None` at the end.
    fn next(&mut self) -> Result<Option<String>, String> {
        self.skip_blanks();
        self.next_value()
    }

    /// Takes the next word or quoted text; `None` at a `;` or the end. It skips no comments,
    /// because a value may begin like one.
    fn next_value(&mut self) -> Result<Option<String>, String> {
        self.rest = self.rest.trim_start();
        let Some(first) = self.rest.chars().next().filter(|first| *first != ';') else {
            return Ok(None);
        };

        if first != '"' && first != '\'' {
            let end = self.rest.find(|character: char| {
                character.is_whitespace() || matches!(character, '=' | ';')
            });
            let (word, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
            self.rest = rest;
            return Ok(Some(word.to_owned()));
        }

        let mut word = String::new();
        let mut characters = self.rest[1..].char_indices();
        while let Some((at, character)) = characters.next() {
            match character {
                '\\' => match characters.next() {
                    Some((_, 'n')) => word.push('\n'),
                    Some((_, 't')) => word.push('\t'),
                    Some((_, 'r')) => word.push('\r'),
                    Some((_, other)) => word.push(other),
                    None => break,
                },
                character if character == first => {
                    self.rest = &self.rest[at + 2..];
                    return Ok(Some(word));
                }
                character => word.push(character),
            }
        }
        Err("a closing quote is missing".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_may_contain_any_character() {
        let text = "org.apache.kafka.common.security.scram.ScramLoginModule required\n  username=\"ada\" \
                    password=\"a\\\"b;c=d\\\\\" tokenauth=true;";
        let jaas = parse(text).expect("a login");
        assert_eq!(jaas.module, "org.apache.kafka.common.security.scram.ScramLoginModule");
        let option = |name: &str| jaas.options[name].reveal().to_owned();
        assert_eq!(
            (option("username"), option("password")),
            ("ada".to_owned(), "a\"b;c=d\\".to_owned())
        );
        assert_eq!(option("tokenauth"), "true");
        assert_eq!(
            parse("M required username='a b' password=''").expect("a login").options["username"]
                .reveal(),
            "a b"
        );
    }

    #[test]
    fn errors_contain_no_secret() {
        for text in
            ["", "M password=hunter2;", "M required password=\"hunter2", "M required hunter2;"]
        {
            let reason = parse(text).expect_err(text);
            assert!(!reason.contains("hunter2"), "{reason}");
        }
        assert!(!format!("{:?}", parse("M required password=hunter2;")).contains("hunter2"));
    }

    #[test]
    fn a_file_has_sections_and_comments() {
        let text = "// Brokers\r\nKafkaServer {\r\n A required /* old */ user_ada=\"a//b\";\r\n B optional;\r\n};\r\nClient{};\r\n";
        let logins = parse_file(text).expect("a file");
        let modules: Vec<_> = logins
            .iter()
            .map(|(section, login)| (section.as_str(), login.module.as_str()))
            .collect();
        assert_eq!(modules, [("KafkaServer", "A"), ("KafkaServer", "B")]);
        assert_eq!(logins[0].1.options["user_ada"].reveal(), "a//b");
        for damaged in ["KafkaServer", "KafkaServer { A required", "KafkaServer { A required a=b }"]
        {
            assert!(parse_file(damaged).is_err(), "{damaged}");
        }
    }
}
