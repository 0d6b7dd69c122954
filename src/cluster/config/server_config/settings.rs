//! A list of broker settings with their origins, and the report of those that are not applied.

use super::nodes::ClusterNodes;
use crate::StartMessages;
use kafkarium_command::values::KeyValueArg;
use kafkarium_net::client_config::read_properties_file;
use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::path::{Path, PathBuf};

/// Where a user has written a setting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SettingOrigin {
    /// `--set`, or a method of a test kit.
    Option,
    File {
        path: PathBuf,
        line: usize,
    },
    /// A variable of the environment, by its name.
    Variable(String),
    /// The user has not written it: it is the default of an image.
    Default,
}

/// A setting with Kafka's name. It has no `Debug`, because its value may be a password.
#[derive(Clone)]
pub(super) struct BrokerSetting {
    pub key: String,
    pub value: String,
    pub origin: SettingOrigin,
}

impl BrokerSetting {
    /// Whether it was written for Kafka: in a file or a variable.
    pub(crate) fn is_imported(&self) -> bool {
        self.origin != SettingOrigin::Option
    }

    /// Its name as the user has written it.
    fn written_name(&self) -> &str {
        if let SettingOrigin::Variable(name) = &self.origin { name } else { &self.key }
    }

    fn location(&self) -> String {
        match &self.origin {
            SettingOrigin::Option => format!("--set {}", self.key),
            SettingOrigin::File { path, line } => {
                format!("{}, line {line}: {}", path.display(), self.key)
            }
            SettingOrigin::Variable(name) => name.clone(),
            SettingOrigin::Default => self.key.clone(),
        }
    }
}

/// The settings that cannot work, each with its place and what to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettingsError(Vec<String>);

impl Display for SettingsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_slice() {
            [one] => f.write_str(one),
            all => write!(f, "{} settings cannot work:\n  {}", all.len(), all.join("\n  ")),
        }
    }
}

impl std::error::Error for SettingsError {}

/// The settings of a broker that are not applied yet. A later setting replaces an earlier one of
/// its name.
#[derive(Clone, Default)]
pub struct BrokerSettings {
    pending: Vec<BrokerSetting>,
    /// The names of those without effect that a user may have to act on, some with a remark.
    ignored: Vec<String>,
    /// The names of those without effect that no client misses, such as the number of threads.
    unneeded: Vec<String>,
    refused: Vec<String>,
    /// The variables of a compose file's brokers that `--set` has changed, with their values.
    overridden_variables: BTreeMap<String, String>,
    /// The folder of the file, for relative paths in it.
    pub(super) folder: PathBuf,
    /// All nodes of the cluster, if they are known. Otherwise the settings describe only the first.
    pub(super) nodes: Option<ClusterNodes>,
}

impl BrokerSettings {
    /// Adds the settings of a `server.properties`.
    ///
    /// # Errors
    /// Why the file cannot be read, with the line if it is one that is no setting.
    pub fn add_file(&mut self, path: &Path) -> Result<(), String> {
        for entry in read_properties_file(path)? {
            let origin = SettingOrigin::File { path: path.to_owned(), line: entry.line };
            self.add(BrokerSetting { key: entry.key, value: entry.value, origin });
        }
        self.folder = path.parent().map(Path::to_owned).unwrap_or_default();
        Ok(())
    }

    /// Adds the settings of another file.
    pub(super) fn extend(&mut self, other: &BrokerSettings) {
        for setting in &other.pending {
            self.add(setting.clone());
        }
        self.folder.clone_from(&other.folder);
    }

    /// Adds a setting that the user has written somewhere else. Messages call it `source`.
    pub fn add_value(&mut self, key: &str, value: &str, source: &str) {
        let origin = SettingOrigin::Variable(source.to_owned());
        self.add(BrokerSetting { key: key.to_owned(), value: value.to_owned(), origin });
    }

    /// Adds the default of an image, unless the setting has a value. No message lists it as one
    /// without effect.
    pub fn add_default(&mut self, key: &str, value: &str) {
        if self.get(key).is_none() {
            self.add(BrokerSetting {
                key: key.to_owned(),
                value: value.to_owned(),
                origin: SettingOrigin::Default,
            });
        }
    }

    /// The value of a setting, without blanks around it.
    pub fn value(&self, key: &str) -> Option<&str> {
        self.get(key).map(|setting| setting.value.trim())
    }

    /// The names of its settings.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.pending.iter().map(|setting| setting.key.as_str())
    }

    /// Describes all nodes of the cluster. Their ids and ports replace those in the settings.
    pub fn set_nodes(&mut self, nodes: ClusterNodes) {
        self.nodes = Some(nodes);
    }

    /// Names the variables of a compose file's brokers that `--set` has changed, with their values.
    pub fn set_overridden_variables(&mut self, variables: BTreeMap<String, String>) {
        self.overridden_variables = variables;
    }

    /// Whether a setting has its value from `--set`, directly or as a variable. The command of a
    /// container may have replaced such a variable.
    pub(super) fn is_from_set(&self, setting: &BrokerSetting) -> bool {
        let SettingOrigin::Variable(name) = &setting.origin else { return !setting.is_imported() };
        self.overridden_variables
            .get(name)
            .is_some_and(|value| value.trim() == setting.value.trim())
    }

    pub(super) fn add_options(&mut self, options: Vec<KeyValueArg>) {
        for KeyValueArg { key, value } in options {
            self.add(BrokerSetting { key, value, origin: SettingOrigin::Option });
        }
    }

    pub(super) fn add(&mut self, setting: BrokerSetting) {
        self.take(&setting.key);
        self.pending.push(setting);
    }

    pub(super) fn get(&self, key: &str) -> Option<&BrokerSetting> {
        self.pending.iter().find(|setting| setting.key == key)
    }

    /// Whether a file or the variables name the listeners.
    pub(super) fn has_imported_listeners(&self) -> bool {
        ["listeners", "advertised.listeners"]
            .iter()
            .any(|key| self.get(key).is_some_and(BrokerSetting::is_imported))
    }

    /// Whether a file or the variables are those of one node, and not only settings for any
    /// cluster.
    pub(super) fn describes_node(&self) -> bool {
        let keys = ["node.id", "broker.id", "zookeeper.connect", "advertised.host.name"];
        self.has_imported_listeners()
            || keys.iter().any(|key| self.get(key).is_some_and(BrokerSetting::is_imported))
    }

    /// Removes a setting, which the caller applies.
    pub(super) fn take(&mut self, key: &str) -> Option<BrokerSetting> {
        self.take_where(|other| other == key).pop()
    }

    /// Removes the settings whose keys match.
    pub(super) fn take_where(&mut self, matches: impl Fn(&str) -> bool) -> Vec<BrokerSetting> {
        self.pending.extract_if(.., |setting| matches(&setting.key)).collect()
    }

    pub(super) fn take_all(&mut self) -> Vec<BrokerSetting> {
        std::mem::take(&mut self.pending)
    }

    /// Lists a setting as one without effect. That is a warning if the user may rely on it for
    /// security.
    pub(super) fn ignore(&mut self, setting: &BrokerSetting) {
        let has_any = |parts: &[&str]| parts.iter().any(|part| setting.key.contains(part));
        // Nodes exchange messages without sockets, so nothing between them needs to be secured.
        let is_for_security = has_any(&["sasl.", "security.", "ssl."])
            && !has_any(&["inter.broker", "controller", "zookeeper"]);
        if is_for_security {
            self.ignore_name(setting, setting.written_name().to_owned());
        } else {
            self.note_unneeded(setting);
        }
    }

    /// Lists a setting without effect that needs no action. One of `--set` is a warning all the
    /// same: it was typed for this program.
    pub(super) fn note_unneeded(&mut self, setting: &BrokerSetting) {
        let name = setting.written_name().to_owned();
        match setting.origin {
            SettingOrigin::Option => self.ignore_name(setting, name),
            SettingOrigin::Default => {}
            // The metadata quorum does ZooKeeper's work.
            _ if setting.key.starts_with("zookeeper.") => {}
            _ => self.unneeded.push(name),
        }
    }

    pub(super) fn ignore_because(&mut self, setting: &BrokerSetting, remark: &str) {
        self.ignore_name(setting, format!("{} ({remark})", setting.written_name()));
    }

    fn ignore_name(&mut self, setting: &BrokerSetting, name: String) {
        if setting.origin != SettingOrigin::Default && !self.ignored.contains(&name) {
            self.ignored.push(name);
        }
    }

    /// Refuses a setting. `reason` says what to do, without the value unless that cannot be secret.
    pub(super) fn refuse(&mut self, setting: &BrokerSetting, reason: impl Display) {
        self.refuse_at(&setting.location(), reason);
    }

    /// The value of a result. Its error refuses the setting.
    pub(super) fn ok_or_refuse<T>(
        &mut self,
        setting: &BrokerSetting,
        result: Result<T, impl Display>,
    ) -> Option<T> {
        if let Err(reason) = &result {
            self.refuse(setting, reason);
        }
        result.ok()
    }

    pub(super) fn refuse_at(&mut self, location: &str, reason: impl Display) {
        let line = format!("{location}: {reason}");
        if !self.refused.contains(&line) {
            self.refused.push(line);
        }
    }

    /// Adds the settings without effect to the warnings and notices, or returns the refusals.
    pub(super) fn finish(self, messages: &mut StartMessages) -> Result<(), SettingsError> {
        if !self.refused.is_empty() {
            return Err(SettingsError(self.refused));
        }

        let list = |heading: &str, mut names: Vec<String>| {
            names.sort();
            names.dedup();
            (!names.is_empty()).then(|| format!("{heading}: {}", names.join(", ")))
        };
        messages.warnings.extend(list("these settings have no effect here", self.ignored));
        messages.notices.extend(list("not needed, and of no effect here", self.unneeded));
        Ok(())
    }
}
