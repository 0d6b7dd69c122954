//! `clusters.toml`: the names of clusters, with a table for each. Its keys are those of Kafka's
//! clients and a few others: `config` names a client configuration with the other settings,
//! `read-only` allows or forbids changes, `node-command` stops and starts its nodes, and a password
//! can have the suffix `.env`, `.file` or `.command`.
//!
//! Invariants: a change keeps everything else in the file, comments included. Other users cannot
//! read a file that is created here.
//!
//! Not here: the meaning of client settings (`client_config`).

use super::{ClientProperties, keys};
use etcetera::BaseStrategy;
use kafkarium_command::quote_word;
use kafkarium_text::{FileSizeLimit, read_utf8_file, replace_file};
use std::fs;
use std::io;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use toml_edit::{DocumentMut, Item, Table, TableLike, value};

/// The environment variable that names another file.
pub(crate) const PATH_VARIABLE: &str = "KAFKARIUM_CLUSTERS";
/// The file in the user's configuration folder.
const DEFAULT_PATH: &str = "kafkarium/clusters.toml";
const CONFIG: &str = "config";
const READ_ONLY: &str = "read-only";
const NODE_COMMAND: &str = "node-command";

/// A cluster's entry in the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClustersFileEntry {
    pub name: String,
    /// Its address, if the entry contains it.
    pub servers: Option<String>,
    /// The client configuration that it names.
    pub config: Option<String>,
    /// Whether it may be changed, if the entry defines it.
    pub is_read_only: Option<bool>,
}

/// The parsed `clusters.toml`, with its comments.
#[derive(Debug)]
pub struct ClustersFile {
    path: PathBuf,
    document: DocumentMut,
}

impl ClustersFile {
    /// Opens the user's file; a missing file has no clusters.
    ///
    /// # Errors
    /// Why it cannot be read.
    pub fn load_default() -> Result<ClustersFile, String> {
        let named =
            std::env::var_os(PATH_VARIABLE).filter(|path| !path.is_empty()).map(PathBuf::from);
        let default_path =
            || Some(etcetera::base_strategy::Xdg::new().ok()?.config_dir().join(DEFAULT_PATH));
        let path = named.or_else(default_path).ok_or_else(|| {
            format!("there is no home folder: set {PATH_VARIABLE} to the path of a file")
        })?;
        ClustersFile::load(&path)
    }

    /// Opens a file.
    ///
    /// # Errors
    /// Why it cannot be read.
    pub fn load(path: &Path) -> Result<ClustersFile, String> {
        let text = match read_utf8_file(path, FileSizeLimit::SETTINGS) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            read => read.map_err(|error| format!("{}: {error}", path.display()))?,
        };
        let document: DocumentMut = text.parse().map_err(|error: toml_edit::TomlError| {
            // The full message shows the line, which may contain a password.
            let at = error
                .span()
                .map_or(0, |span| text[..span.start.min(text.len())].matches('\n').count() + 1);
            format!("{}, line {at}: {}", path.display(), error.message())
        })?;
        Ok(ClustersFile { path: path.to_owned(), document })
    }

    /// Where the file is.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Every cluster, in the file's order.
    pub fn entries(&self) -> Vec<ClustersFileEntry> {
        self.document.iter().filter_map(parse_entry).collect()
    }

    /// The connection settings of a cluster.
    ///
    /// # Errors
    /// If no cluster has this name, or its entry is wrong.
    pub fn cluster_properties(&self, name: &str) -> Result<ClientProperties, String> {
        let location = format!("{} [{name}]", self.path.display());
        let Some(item) = self.document.get(name) else {
            let known: Vec<&str> = self.document.iter().map(|(name, _)| name).collect();
            let known = match known.as_slice() {
                [] => format!(
                    "{} has none: `kafkarium clusters add {}` adds one",
                    self.path.display(),
                    quote_word(name)
                ),
                known => format!("the names are {}", known.join(", ")),
            };
            return Err(format!("no cluster is named {name}: {known}"));
        };

        let table = item.as_table_like().ok_or_else(|| format!("{location}: it is not a table"))?;
        let mut pairs = Vec::new();
        flatten_table(table, "", &mut pairs).map_err(|reason| format!("{location}: {reason}"))?;

        // The settings of the entry are added to those of the file that it names.
        let folder = self.path.parent().map(Path::to_owned).unwrap_or_default();
        let own =
            ClientProperties { name: location.clone(), folder, ..ClientProperties::default() };
        let named = pairs.iter().find(|(key, _)| key == CONFIG).map(|(_, path)| path);
        let mut settings = match named {
            None => own,
            Some(path) => {
                let mut finder = own;
                finder.set(CONFIG, path);
                let path = finder
                    .resolve_path(CONFIG)
                    .ok_or_else(|| format!("{location}: config names no file"))?;
                let read = ClientProperties::from_file(&path)
                    .map_err(|reason| format!("{location}: {reason}"))?;
                ClientProperties { added_by: Some(location.clone()), ..read }
            }
        };

        let has_secret = pairs.iter().any(|(key, text)| is_secret(key, text));
        if has_secret && self.is_readable_by_others() {
            let path = quote_word(&self.path.to_string_lossy());
            settings.exposure_warning = Some(format!(
                "{location}: others can read the password in it: run `chmod 600 {path}`"
            ));
        }

        for (key, text) in pairs {
            match key.as_str() {
                CONFIG => {}
                NODE_COMMAND => settings.node_command = Some(text),
                READ_ONLY => {
                    let is_read_only = text
                        .parse()
                        .map_err(|_| format!("{location}: read-only is neither true nor false"))?;
                    settings.is_read_only = Some(is_read_only);
                }
                key => settings.set(key, &text),
            }
        }
        Ok(settings)
    }

    /// Whether other users can read the file.
    fn is_readable_by_others(&self) -> bool {
        fs::metadata(&self.path).is_ok_and(|known| known.permissions().mode() & 0o044 != 0)
    }

    /// Adds a cluster.
    ///
    /// # Errors
    /// If a cluster has this name already, or the name is invalid.
    pub fn add(
        &mut self,
        name: &str,
        pairs: &[(String, String)],
        is_read_only: Option<bool>,
    ) -> Result<(), String> {
        let is_name =
            |character: char| character.is_alphanumeric() || matches!(character, '-' | '_' | '.');
        if name.is_empty() || !name.chars().all(is_name) {
            return Err(format!(
                "`{name}` is not a valid name: use letters, digits, `-`, `_` and `.`"
            ));
        }
        if self.document.contains_key(name) {
            return Err(format!("there is a cluster {name} already, in {}", self.path.display()));
        }

        let mut table = Table::new();
        for (key, text) in pairs {
            table.insert(key, value(text));
        }
        if let Some(is_read_only) = is_read_only {
            table.insert(READ_ONLY, value(is_read_only));
        }
        self.document.insert(name, Item::Table(table));
        Ok(())
    }

    /// Removes a cluster. False if none has this name.
    pub fn remove(&mut self, name: &str) -> bool {
        self.document.remove(name).is_some()
    }

    /// Writes the file atomically. If it has a secret, other users lose their access first.
    ///
    /// # Errors
    /// Why it cannot be written.
    pub fn save(&self) -> Result<(), String> {
        self.write().map_err(|error| format!("{}: {error}", self.path.display()))
    }

    fn write(&self) -> io::Result<()> {
        if let Some(folder) = self.path.parent() {
            fs::create_dir_all(folder)?;
        }
        // Only its owner can read a new file, which may get passwords.
        fs::OpenOptions::new().append(true).create(true).mode(0o600).open(&self.path)?;
        if self.is_readable_by_others() && self.has_secret() {
            self.restrict_to_owner()?;
        }
        replace_file(&self.path, self.document.to_string()).map(drop)
    }

    /// Whether any entry has a secret. An invalid entry may have one.
    fn has_secret(&self) -> bool {
        self.document.iter().filter_map(|(_, item)| item.as_table_like()).any(|table| {
            let mut pairs = Vec::new();
            flatten_table(table, "", &mut pairs).is_err()
                || pairs.iter().any(|(key, text)| is_secret(key, text))
        })
    }

    fn restrict_to_owner(&self) -> io::Result<()> {
        // The file may have another owner, and some file systems ignore the change.
        let _ = fs::set_permissions(&self.path, fs::Permissions::from_mode(0o600));
        if !self.is_readable_by_others() {
            return Ok(());
        }

        let reason = "others can read the file, and its permissions cannot be changed, so no \
                      password is written to it: use a key such as sasl.password.env instead";
        Err(io::Error::new(io::ErrorKind::PermissionDenied, reason))
    }
}

/// The entry for a table of the file; `None` if it is no valid one.
fn parse_entry((name, item): (&str, &Item)) -> Option<ClustersFileEntry> {
    let table = item.as_table_like()?;
    let mut pairs = Vec::new();
    flatten_table(table, "", &mut pairs).ok()?;

    let text = |key: &str| pairs.iter().find(|(name, _)| name == key).map(|(_, text)| text.clone());
    Some(ClustersFileEntry {
        name: name.to_owned(),
        servers: text("bootstrap.servers"),
        config: text(CONFIG),
        is_read_only: text(READ_ONLY).and_then(|text| text.parse().ok()),
    })
}

/// Whether a setting is or contains a password.
fn is_secret(key: &str, text: &str) -> bool {
    let has_secret_key = keys::SECRET_KEYS.contains(&key)
        || matches!(key, "sasl.jaas.config" | "ssl.keystore.key" | "ssl.key.pem");
    let is_url_with_login = key.ends_with(".url") && text.contains('@');
    (has_secret_key && !text.is_empty()) || is_url_with_login
}

/// The values of a table, with the setting names of Kafka's clients: in TOML a dot makes a table.
fn flatten_table(
    table: &dyn TableLike,
    prefix: &str,
    pairs: &mut Vec<(String, String)>,
) -> Result<(), String> {
    for (key, item) in table.iter() {
        let name = if prefix.is_empty() { key.to_owned() } else { format!("{prefix}.{key}") };
        if let Some(inner) = item.as_table_like() {
            flatten_table(inner, &name, pairs)?;
            continue;
        }

        let text = match item.as_value() {
            Some(toml_edit::Value::String(text)) => text.value().clone(),
            Some(toml_edit::Value::Integer(number)) => number.value().to_string(),
            Some(toml_edit::Value::Boolean(truth)) => truth.value().to_string(),
            Some(toml_edit::Value::Array(list)) => {
                let parts: Option<Vec<&str>> = list.iter().map(|part| part.as_str()).collect();
                parts
                    .ok_or_else(|| format!("{name} is a list with an item that is not a string"))?
                    .join(",")
            }
            _ => return Err(format!("{name} is not a string, an integer or a boolean")),
        };
        pairs.push((name, text));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: &str) -> (tempfile::TempDir, PathBuf) {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("clusters.toml");
        fs::write(&path, text).expect("written");
        (folder, path)
    }

    #[test]
    fn keys_may_be_written_with_dots_or_in_quotes() {
        let text = "[one]\nbootstrap.servers = \"a:1\"\nsecurity.protocol = \"SASL_SSL\"\nsasl.password.command = \"pass kafka\"\n\n\
                    [two]\n\"bootstrap.servers\" = [\"b:1\", \"b:2\"]\nread-only = true\n";
        let (_folder, path) = file(text);
        let clusters = ClustersFile::load(&path).expect("read");
        let entries = clusters.entries();
        assert_eq!(
            entries.iter().map(|entry| entry.name.as_str()).collect::<Vec<_>>(),
            ["one", "two"]
        );
        assert_eq!(entries[1].servers.as_deref(), Some("b:1,b:2"));
        let settings = clusters.cluster_properties("one").expect("an entry");
        assert_eq!(settings.get("sasl.password.command"), Some("pass kafka"));
        assert_eq!(clusters.cluster_properties("two").expect("an entry").is_read_only, Some(true));
        assert!(
            clusters
                .cluster_properties("three")
                .expect_err("none")
                .ends_with("the names are one, two")
        );
    }

    #[test]
    fn comments_are_preserved_when_a_cluster_is_added_and_removed() {
        let text = "# Ask Ada before you change this.\n[one]\nbootstrap.servers = \"a:1\" # in the cellar\n";
        let (folder, path) = file(text);
        let mut clusters = ClustersFile::load(&path).expect("read");
        let pairs = [("bootstrap.servers".to_owned(), "b:1".to_owned())];
        clusters.add("two", &pairs, Some(true)).expect("added");
        assert!(
            clusters.add("two", &pairs, None).is_err()
                && clusters.add("a b", &pairs, None).is_err()
        );
        clusters.save().expect("saved");
        let mut clusters = ClustersFile::load(&path).expect("read");
        assert_eq!(clusters.entries()[1].is_read_only, Some(true));
        assert!(clusters.remove("two") && !clusters.remove("two"));
        clusters.save().expect("saved");
        assert_eq!(fs::read_to_string(&path).expect("read"), text);
        assert_eq!(
            fs::read_dir(folder.path()).expect("a folder").count(),
            1,
            "nothing is left beside it"
        );
    }

    #[test]
    fn a_new_file_is_readable_only_by_its_owner() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("new/clusters.toml");
        let mut clusters = ClustersFile::load(&path).expect("nothing there yet");
        clusters.add("one", &[], None).expect("added");
        clusters.save().expect("saved");
        assert_eq!(fs::metadata(&path).expect("there").permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn a_file_that_others_can_read_is_restricted_before_it_gets_a_secret() {
        for (key, text, expected_mode) in [
            ("sasl.password.env", "PASSWORD", 0o644),
            ("sasl.password", "hunter2", 0o600),
            ("schema.registry.url", "https://ann:hunter2@schemas", 0o600),
        ] {
            let (_folder, path) = file("");
            fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).expect("its owner");
            let mut clusters = ClustersFile::load(&path).expect("read");
            clusters.add("one", &[(key.to_owned(), text.to_owned())], None).expect("added");
            clusters.save().expect("saved");
            let mode = fs::metadata(&path).expect("there").permissions().mode() & 0o777;
            assert_eq!(mode, expected_mode, "{key}");
        }
    }

    #[test]
    fn an_entry_adds_to_the_clients_configuration_that_it_names() {
        let (folder, path) = file("[one]\nconfig = \"client.properties\"\nclient.id = \"mine\"\n");
        fs::write(
            folder.path().join("client.properties"),
            "bootstrap.servers=a:1\nclient.id=other\n",
        )
        .expect("written");
        let settings =
            ClustersFile::load(&path).expect("read").cluster_properties("one").expect("an entry");
        assert_eq!(
            (settings.get("bootstrap.servers"), settings.get("client.id")),
            (Some("a:1"), Some("mine"))
        );
    }

    #[test]
    fn a_broken_file_is_reported_by_line_number_without_its_content() {
        let (_folder, path) = file("[one]\nbootstrap.servers = \"a:1\"\nsasl.password = hunter2\n");
        let reason = ClustersFile::load(&path).expect_err("no TOML");
        assert!(reason.contains("line 3") && !reason.contains("hunter2"), "{reason}");
    }
}
