//! `config.providers` of Java's clients (KIP-297): references such as `${env:KAFKA_PASSWORD}` or
//! `${file:/etc/kafka/secrets:password}`.
//!
//! Kafka's own providers are supported: variables, properties files, and folders with a file for
//! each value. Others are Java classes, and cause an error.

use super::properties::{self, ClientPropertiesEntry};
use super::read_text_file;
use std::io;
use std::path::Path;

const PROVIDERS: &str = "config.providers";

#[derive(Clone, Copy)]
enum ConfigProvider {
    EnvVar,
    File,
    Directory,
}

/// Replaces references by the providers' values, and removes the settings that name the providers.
///
/// # Errors
/// The line with an unknown provider or value.
pub(crate) fn resolve_references(
    settings: Vec<ClientPropertiesEntry>,
) -> Result<Vec<ClientPropertiesEntry>, String> {
    let value = |key: &str| settings.iter().rev().find(|setting| setting.key == key);
    let mut providers = Vec::new();
    for name in value(PROVIDERS).iter().flat_map(|setting| setting.value.split(',')).map(str::trim)
    {
        let class = format!("{PROVIDERS}.{name}.class");
        let class = value(&class).ok_or_else(|| format!("{class} is missing"))?;
        let provider = match class.value.trim().rsplit('.').next() {
            Some("EnvVarConfigProvider") => ConfigProvider::EnvVar,
            Some("FileConfigProvider") => ConfigProvider::File,
            Some("DirectoryConfigProvider") => ConfigProvider::Directory,
            _ => return Err(format!("line {}: {}: it runs in Java only", class.line, class.key)),
        };
        providers.push((format!("${{{name}:"), provider));
    }

    let is_client_setting = |setting: &ClientPropertiesEntry| !setting.key.starts_with(PROVIDERS);
    let mut resolved: Vec<ClientPropertiesEntry> =
        settings.iter().filter(|setting| is_client_setting(setting)).cloned().collect();
    for setting in &mut resolved {
        for (begin, provider) in &providers {
            while let Some((before, rest)) = setting.value.split_once(begin.as_str()) {
                let (reference, after) = rest.split_once('}').unwrap_or((rest, ""));
                let failed = || {
                    format!(
                        "line {}: {}: {begin}{reference}}} cannot be resolved",
                        setting.line, setting.key
                    )
                };
                let found = provider
                    .look_up(reference)
                    .map_err(|error| format!("{}: {error}", failed()))?;
                let found = found.ok_or_else(failed)?;
                // A value is not resolved again: it may look like a reference.
                setting.value = format!("{before}{}{after}", found.replace("${", "$\u{0}{"));
            }
        }
        setting.value = setting.value.replace("$\u{0}{", "${");
    }
    Ok(resolved)
}

impl ConfigProvider {
    /// The value of a reference; `None` if there is none. The only error is a file that is too
    /// large.
    fn look_up(self, reference: &str) -> io::Result<Option<String>> {
        // A variable has no path, but the path may be present and empty.
        let (path, key) = reference.rsplit_once(':').unwrap_or(("", reference));
        let read = |path: &Path| match read_text_file(path) {
            Err(error) if error.kind() == io::ErrorKind::FileTooLarge => Err(error),
            text => Ok(text.ok()),
        };

        Ok(match self {
            ConfigProvider::EnvVar => std::env::var(key).ok(),
            ConfigProvider::File => {
                let settings =
                    read(Path::new(path))?.and_then(|text| properties::parse(&text).ok());
                settings
                    .into_iter()
                    .flatten()
                    .rev()
                    .find(|setting| setting.key == key)
                    .map(|setting| setting.value)
            }
            ConfigProvider::Directory => read(&Path::new(path).join(key))?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn resolved(text: &str) -> Result<Vec<(String, String)>, String> {
        let settings = resolve_references(properties::parse(text).expect("settings"))?;
        Ok(settings.into_iter().map(|setting| (setting.key, setting.value)).collect())
    }

    #[test]
    fn references_are_resolved_by_their_providers() {
        let folder = tempfile::tempdir().expect("a folder");
        fs::write(folder.path().join("secrets"), "user=ada\npassword=a${file:b}\n")
            .expect("written");
        let path = folder.path().display();
        let text = format!(
            "config.providers=file,dir\nconfig.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
             config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider\n\
             a=x ${{file:{path}/secrets:user}} y ${{file:{path}/secrets:password}}\nb=${{dir:{path}:secrets}}\nc=${{other:1}}\n"
        );
        let pairs = resolved(&text).expect("all there");
        let value =
            |key: &str| pairs.iter().find(|(name, _)| name == key).map(|(_, value)| value.as_str());
        assert_eq!(
            (pairs.len(), value("a"), value("c")),
            (3, Some("x ada y a${file:b}"), Some("${other:1}"))
        );
        assert_eq!(value("b"), Some("user=ada\npassword=a${file:b}\n"));
    }

    #[test]
    fn a_java_provider_or_a_missing_value_is_an_error() {
        let text = "config.providers=vault\nconfig.providers.vault.class=com.example.VaultProvider\na=${vault:x}";
        assert!(resolved(text).expect_err("not known").contains("line 2"));
        let text = "config.providers=env\nconfig.providers.env.class=EnvVarConfigProvider\na=${env:KAFKARIUM_TEST_NOT_SET}";
        assert_eq!(
            resolved(text).expect_err("not set"),
            "line 3: a: ${env:KAFKARIUM_TEST_NOT_SET} cannot be resolved"
        );
    }
}
