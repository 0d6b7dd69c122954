//! The fields of a compose file's service that describe a broker, in their short and long forms.
//!
//! Not here: what an image does with them (`images.rs`).

use crate::Variables;
use crate::file::ComposeFile;
use crate::variables::{interpolate, parse_env_file, unset_names};
use crate::yaml::as_list;
use kafkarium_config::server_config::ContainerFiles;
use kafkarium_net::client_config::read_text_file;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Component, Path, PathBuf};
use yaml_serde::Value;

/// With this many remarks, a service gets no more for unset variables.
const REMARKS_MAX: usize = 20;

/// The most ports of a range that are read.
const RANGE_MAX: usize = 100;

/// The keys of a service that change nothing of what clients get from a broker, and the prefixes of
/// more.
const IRRELEVANT_KEYS: &str = "annotations attach depends_on develop domainname expose extends \
                               external_links extra_hosts group_add init ipc labels links logging \
                               networks pid platform privileged pull_policy read_only restart \
                               security_opt shm_size stdin_open sysctls tmpfs tty ulimits user";
const IRRELEVANT_PREFIXES: [&str; 8] =
    ["cap_", "cpu", "dns", "mem", "oom_", "pids_", "stop_", "x-"];

/// A port of a container on the host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PortMapping {
    pub host: u16,
    pub container: u16,
}

/// A service, after substitutions and merges. It has no `Debug`, because its variables may be
/// passwords.
#[derive(Default)]
pub(crate) struct Service {
    pub name: String,
    pub image: String,
    /// Its other names in the network.
    aliases: Vec<String>,
    from_env_files: Variables,
    from_environment: Variables,
    pub ports: Vec<PortMapping>,
    pub uses_host_network: bool,
    /// Each mount's path in the container and on this machine.
    pub mounts: Vec<(PathBuf, PathBuf)>,
    /// The `content` of `configs`, by its path in the container.
    pub inline_files: BTreeMap<PathBuf, String>,
    pub working_dir: String,
    /// `deploy.replicas` or `scale`.
    pub replicas: Option<u32>,
    pub health_check: Vec<String>,
    pub entrypoint: Vec<String>,
    command: Vec<String>,
    /// The commands of `post_start`.
    pub hooks: Vec<Vec<String>>,
    pub profiles: Vec<String>,
    /// What Compose would refuse. It counts only for a service that is taken.
    pub errors: Vec<String>,
    /// What is missing, and may not matter.
    pub remarks: Vec<String>,
}

impl Service {
    pub(crate) fn new(name: &str) -> Service {
        Service { name: name.to_owned(), ..Service::default() }
    }

    /// The variables of its container.
    pub(crate) fn variables(&self) -> Variables {
        self.from_env_files.clone().into_iter().chain(self.from_environment.clone()).collect()
    }

    /// The words of its entrypoint and its command. Empty: those of the image.
    pub(crate) fn command_line(&self) -> Vec<String> {
        [&self.entrypoint[..], &self.command].concat()
    }

    pub(crate) fn files(&self) -> ContainerFiles {
        ContainerFiles::from_mounts(self.mounts.clone())
    }

    /// The text of a file that is mounted into its container.
    pub(crate) fn read_file(&self, path: &Path) -> Option<String> {
        // `..` must not lead out of a mount.
        let mut normal = PathBuf::new();
        for part in path.components() {
            if part == Component::ParentDir {
                normal.pop();
            } else {
                normal.push(part)
            }
        }

        let mounted =
            || read_text_file(&self.files().resolve(&normal).filter(|path| path.is_file())?).ok();
        self.inline_files.get(&normal).cloned().or_else(mounted)
    }

    /// Whether Compose starts it with these profiles.
    pub(crate) fn is_active(&self, profiles: &[String]) -> bool {
        self.replicas != Some(0)
            && (self.profiles.is_empty()
                || profiles.iter().any(|active| active == "*" || self.profiles.contains(active)))
    }

    /// Whether other containers reach it by this name.
    pub(crate) fn has_host(&self, host: &str) -> bool {
        self.name == host || self.aliases.iter().any(|alias| alias == host)
    }

    /// The ports of the host that lead to a port of its container.
    pub(crate) fn host_ports(&self, container: u16) -> Vec<u16> {
        if self.uses_host_network {
            return vec![container];
        }
        self.ports
            .iter()
            .filter(|mapping| mapping.container == container)
            .map(|mapping| mapping.host)
            .collect()
    }

    /// The last part of its image's name, and the part before it: `("confluentinc", "cp-kafka")`.
    pub(crate) fn image_name(&self) -> (&str, &str) {
        let mut parts = self.image.split('@').next().unwrap_or_default().rsplit('/');
        let name = parts.next().and_then(|name| name.split(':').next()).unwrap_or_default();
        (parts.next().unwrap_or_default(), name)
    }
}

/// Merges one definition of a service into the earlier ones.
pub(crate) struct ServiceLayer<'a> {
    pub service: &'a mut Service,
    pub file: &'a ComposeFile,
}

impl ServiceLayer<'_> {
    pub(crate) fn apply(&mut self, definition: &Value) {
        for (key, value) in definition.as_mapping().into_iter().flatten() {
            let key = key.as_str().unwrap_or_default();
            let Value::Tagged(tagged) = value else {
                self.apply_field(key, value);
                continue;
            };

            // `!override` and `!reset` remove the earlier values.
            match key {
                "environment" => self.service.from_environment.clear(),
                "env_file" => self.service.from_env_files.clear(),
                "ports" => self.service.ports.clear(),
                "volumes" => self.service.mounts.clear(),
                "configs" => self.service.inline_files.clear(),
                _ => {}
            }
            self.apply_field(key, if tagged.tag == "reset" { &Value::Null } else { &tagged.value });
        }
    }

    /// Merges one key of a definition into the service. One that may matter, and is not read, gets
    /// a remark.
    fn apply_field(&mut self, key: &str, value: &Value) {
        let items = as_list(Some(value));
        match key {
            // The tag does not matter here, so a variable that only it needs may be missing.
            "image" => self.service.image = self.image(value.as_str().unwrap_or_default()),
            "hostname" | "container_name" => {
                let alias = self.text(value);
                self.service.aliases.extend(alias);
            }
            "network_mode" => {
                self.service.uses_host_network = self.text(value).as_deref() == Some("host")
            }
            "profiles" => {
                self.service.profiles = items.iter().filter_map(|item| self.text(item)).collect()
            }

            "entrypoint" => self.service.entrypoint = self.words(value),
            "command" => self.service.command = self.words(value),
            "post_start" => {
                self.service.hooks = items.iter().map(|hook| self.words(&hook["command"])).collect()
            }

            "environment" => self.add_environment(value),
            "env_file" => items.iter().for_each(|item| self.add_env_file(item)),
            "ports" => items.iter().for_each(|item| self.add_ports(item)),
            "volumes" => items.iter().for_each(|item| self.add_volume(item)),
            "secrets" | "configs" => items.iter().for_each(|item| self.add_file_of(key, item)),

            "working_dir" => {
                self.service.working_dir = self.optional_text(value).unwrap_or_default()
            }
            "deploy" | "scale" => {
                let count = self
                    .optional_text(value.get("replicas").unwrap_or(value))
                    .and_then(|count| count.parse().ok());
                self.service.replicas = count.or(self.service.replicas);
            }
            "healthcheck" => self.service.health_check = self.health_check(&value["test"]),

            "build" => self.service.remarks.push("its Dockerfile is not read".to_owned()),
            _ if IRRELEVANT_KEYS.split(' ').any(|known| known == key)
                || IRRELEVANT_PREFIXES.iter().any(|prefix| key.starts_with(prefix)) => {}
            _ => self.service.remarks.push(format!("its key {key} has no effect here")),
        }
    }

    /// A scalar after its substitutions; `None` for any other value, and after an error, which is
    /// added to the service.
    fn text(&mut self, value: &Value) -> Option<String> {
        match value {
            Value::String(text) => {
                for name in unset_names(text, &self.file.variables) {
                    let remark = format!("${name} is not set, and counts as empty");
                    if self.service.remarks.len() < REMARKS_MAX
                        && !self.service.remarks.contains(&remark)
                    {
                        self.service.remarks.push(remark);
                    }
                }

                match interpolate(text, &self.file.variables) {
                    Ok(text) => Some(text),
                    Err(reason) => {
                        self.service.errors.push(reason);
                        None
                    }
                }
            }
            Value::Number(number) => Some(number.to_string()),
            Value::Bool(flag) => Some(flag.to_string()),
            Value::Tagged(tagged) if tagged.tag == "reset" => Some(String::new()),
            Value::Tagged(tagged) => self.text(&tagged.value),
            _ => None,
        }
    }

    /// The same for a value that a broker can do without, so a missing variable does not refuse the
    /// start.
    fn optional_text(&mut self, value: &Value) -> Option<String> {
        let known = self.service.errors.len();
        let text = self.text(value);
        self.service.remarks.extend(self.service.errors.drain(known..));
        text
    }

    fn health_check(&mut self, test: &Value) -> Vec<String> {
        let words =
            Vec::from_iter(as_list(Some(test)).iter().filter_map(|word| self.optional_text(word)));
        match &words[..] {
            [kind, words @ ..] if kind == "CMD" => words.to_vec(),
            [.., script] => vec!["sh".to_owned(), "-c".to_owned(), script.clone()],
            [] => Vec::new(),
        }
    }

    fn image(&self, text: &str) -> String {
        let lenient = text.replace(":?", ":+").replace('?', "+");
        interpolate(text, &self.file.variables)
            .or_else(|_| interpolate(&lenient, &self.file.variables))
            .unwrap_or_default()
    }

    fn words(&mut self, value: &Value) -> Vec<String> {
        match value.as_sequence() {
            Some(items) => items.iter().filter_map(|item| self.text(item)).collect(),
            None => self.text(value).map(|line| split_command(&line)).unwrap_or_default(),
        }
    }

    fn add_environment(&mut self, value: &Value) {
        let mut entries = Vec::new();
        for (name, value) in value.as_mapping().into_iter().flatten() {
            if let Some(name) = name.as_str() {
                entries.push((name.to_owned(), self.text(value)));
            }
        }
        for item in value.as_sequence().into_iter().flatten() {
            let Some(entry) = self.text(item) else { continue };
            entries.push(match entry.split_once('=') {
                Some((name, value)) => (name.to_owned(), Some(value.to_owned())),
                None => (entry, None),
            });
        }

        for (name, value) in entries {
            // A name without a value passes the host's variable on.
            let value = value.or_else(|| self.file.variables.get(&name).cloned());
            self.service.from_environment.insert(name, value.unwrap_or_default());
        }
    }

    fn add_env_file(&mut self, item: &Value) {
        let Some(path) = self.text(item.get("path").unwrap_or(item)) else { return };
        let path = self.file.folder.join(path);

        match read_text_file(&path).map(|text| parse_env_file(&text, &self.file.variables)) {
            Ok(Ok(variables)) => self.service.from_env_files.extend(variables),
            Ok(Err(reason)) => self.service.errors.push(format!("{}, {reason}", path.display())),
            Err(error) if error.kind() != ErrorKind::NotFound => {
                self.service.errors.push(format!("{}: {error}", path.display()));
            }
            Err(_) if item["required"] == false => {}
            Err(_) => {
                self.service.remarks.push(format!("its env_file {} does not exist", path.display()))
            }
        }
    }

    /// Adds the TCP ports of an entry of `ports`, which may be ranges.
    fn add_ports(&mut self, item: &Value) {
        let short = if item.is_mapping() {
            let host = self.text(&item["published"]);
            let container = self.text(&item["target"]);
            host.zip(container).map(|(host, container)| format!("{host}:{container}"))
        } else {
            self.text(item)
        };
        let Some(short) = short else { return };
        if short.ends_with("/udp") || item["protocol"] == "udp" {
            return;
        }

        let mut ranges = short.trim_end_matches("/tcp").rsplit(':').map(|range| {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            Some(first.trim().parse::<u16>().ok()?..=last.trim().parse().ok()?)
        });
        // Without a port of the host, Docker takes a random one.
        let (Some(Some(containers)), Some(Some(hosts))) = (ranges.next(), ranges.next()) else {
            return;
        };

        let mappings = hosts
            .zip(containers)
            .take(RANGE_MAX)
            .map(|(host, container)| PortMapping { host, container });
        self.service.ports.extend(mappings.filter(|mapping| mapping.host != 0));
    }

    /// Adds an entry of `volumes`, if it mounts a path of this machine.
    fn add_volume(&mut self, item: &Value) {
        let mount = if item.is_mapping() {
            let source = self.text(&item["source"]);
            let target = self.text(&item["target"]);
            if item["type"] != "bind" {
                return;
            }
            source.zip(target)
        } else {
            let Some(short) = self.text(item) else { return };
            let mut parts = short.split(':').map(str::to_owned);
            // Any other source is the name of a volume.
            parts.next().filter(|source| source.starts_with(['.', '/', '~'])).zip(parts.next())
        };

        if let Some((source, target)) = mount {
            self.mount(target.into(), &source);
        }
    }

    /// Mounts an entry of `secrets` or `configs`.
    fn add_file_of(&mut self, section: &str, item: &Value) {
        let Some(name) = self.text(item.get("source").unwrap_or(item)) else { return };
        let definition = self.file.definition(section, &name).unwrap_or(&Value::Null);
        let source = self.text(&definition["file"]);
        let content = self.optional_text(&definition["content"]);

        let folder = PathBuf::from(if section == "secrets" { "/run/secrets" } else { "/" });
        let target = folder.join(self.text(&item["target"]).unwrap_or(name));
        if let Some(content) = content {
            self.service.inline_files.insert(target.clone(), content);
        }
        if let Some(source) = source {
            self.mount(target, &source);
        }
    }

    fn mount(&mut self, target: PathBuf, source: &str) {
        let source = match source.strip_prefix("~/").zip(self.file.variables.get("HOME")) {
            Some((below, home)) => PathBuf::from(home).join(below),
            None => self.file.folder.join(source.strip_prefix("./").unwrap_or(source)),
        };
        self.service.mounts.retain(|(other, _)| *other != target);
        self.service.mounts.push((target, source));
    }
}

/// The words of a command that is one string. Compose knows no comments there.
fn split_command(line: &str) -> Vec<String> {
    let words = shlex::split(&line.replace('#', "\u{1}")).unwrap_or_else(|| vec![line.to_owned()]);
    words.into_iter().map(|word| word.replace('\u{1}', "#")).collect()
}
