//! The state of a registry, its responses and its changes. Error codes and rules are those of Confluent's registry.
//!
//! Invariants: a change writes records, and only reading them from the topic changes the state ([`State::apply`]), so
//! every reader of the topic has the same state. A schema keeps its id as long as a subject uses it.

use super::super::{Compatibility, Json, Needed, Reference, Schema, SchemaKind, Text};
use super::entries::{Entry, Key, field};
use super::index::Index;
use super::request::{Deleted, Registration};
use crate::sorted::{LargeMap, SortedMap, Sorting};
use std::sync::Arc;

/// Why a request was refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The error code of Confluent's registry. Its first three digits are the HTTP status.
    pub code: u32,
    pub message: String,
}

pub(super) fn refused(code: u32, message: impl Into<String>) -> Refusal {
    Refusal { code, message: message.into() }
}

/// A version of a subject.
#[derive(Debug, Clone, PartialEq)]
pub struct Version {
    /// The schema's id.
    pub id: i32,
    pub text: Arc<Text>,
    /// Whether it is marked as deleted: it is found by its id, and otherwise only on request.
    pub is_deleted: bool,
}

/// The allowed operations on subjects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// All
    ReadWrite,
    /// Only reads
    ReadOnly,
    /// Schemas are imported with their ids and versions from another registry.
    Import,
}

impl Mode {
    const ALL: [(Mode, &str); 3] =
        [(Mode::ReadWrite, "READWRITE"), (Mode::ReadOnly, "READONLY"), (Mode::Import, "IMPORT")];

    /// Its name in the registry.
    pub fn name(self) -> &'static str {
        Mode::ALL.iter().find(|(mode, _)| *mode == self).expect("all have a name").1
    }

    fn named(name: &str) -> Option<Mode> {
        Mode::ALL.iter().find(|(_, other)| other.eq_ignore_ascii_case(name)).map(|(mode, _)| *mode)
    }
}

/// The settings of a subject, or of all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Config {
    /// The compatibility of its next schema.
    pub compatibility: Option<Compatibility>,
    /// Whether JSON schemas are compared as if records had only fields that they name (`compatibilityPolicy`).
    pub is_lenient: Option<bool>,
    /// Whether the order of a schema's unknown fields does not count.
    pub normalize: Option<bool>,
}

/// The name of a policy.
pub fn policy_name(is_lenient: bool) -> &'static str {
    if is_lenient { LENIENT } else { "STRICT" }
}

/// The effective settings of a subject.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InForce {
    /// See [`Config`].
    pub compatibility: Compatibility,
    /// See [`Config`].
    pub is_lenient: bool,
    /// See [`Config`].
    pub normalize: bool,
}

/// The version by which a reference names the latest one.
const LATEST: i32 = -1;
/// The policy that allows new fields in objects that accept additional ones.
pub const LENIENT: &str = "LENIENT";

/// A change: the records to write, and the response after that.
#[derive(Debug, Clone, PartialEq)]
pub struct Change<T> {
    /// The records, in their order.
    pub entries: Vec<Entry>,
    /// The response.
    pub answer: T,
}

/// See the module.
#[derive(Debug, Default)]
pub struct State {
    index: Index,
    /// The empty name stands for all subjects.
    configs: LargeMap<String, Config>,
    modes: LargeMap<String, Mode>,
}

impl State {
    /// Applies a record from the topic.
    pub fn apply(&mut self, key: Key, value: Option<&Json>) {
        match (key, value) {
            (Key::Schema(subject, version), Some(value)) => {
                Version::read(value).into_iter().for_each(|it| self.index.put(&subject, version, it));
            }
            (Key::Schema(subject, version), None) => self.index.remove(&subject, version),
            (Key::DeleteSubject(subject), Some(value)) => {
                self.index.mark_deleted(&subject, value.get("version").and_then(Json::whole).unwrap_or(0));
            }
            (Key::Config(subject), Some(value)) => {
                let compatibility = value.text_of("compatibilityLevel").and_then(Compatibility::named);
                let is_lenient = value.text_of("compatibilityPolicy").map(|policy| policy == LENIENT);
                let normalize = value.get("normalize").map(|value| *value == Json::Bool(true));
                self.configs.insert(subject, Config { compatibility, is_lenient, normalize });
            }
            (Key::Config(subject), None) => drop(self.configs.remove(&subject)),
            (Key::Mode(subject), Some(value)) => {
                let mode = value.text_of("mode").and_then(Mode::named).unwrap_or(Mode::ReadOnly);
                self.modes.insert(subject, mode);
            }
            (Key::Mode(subject), None) => drop(self.modes.remove(&subject)),
            (Key::DeleteSubject(_), None) | (Key::Noop, _) => {}
        }
    }

    /// The schema with an id.
    pub fn schema(&self, id: i32) -> Result<&Arc<Text>, Refusal> {
        self.index.text(id).ok_or_else(|| refused(40403, format!("there is no schema {id}")))
    }

    /// The highest id so far.
    pub fn last_id(&self) -> i32 {
        self.index.last_id()
    }

    /// The subjects and versions with the schema of an id.
    pub fn versions_of(&self, id: i32, deleted: bool) -> impl Iterator<Item = (&str, i32)> {
        self.index.places(id, deleted)
    }

    /// The subjects with a prefix that have an included version.
    pub fn subjects(&self, prefix: &str, deleted: Deleted) -> impl Iterator<Item = &str> {
        let is_wanted = move |versions: &SortedMap<i32, Version>| match deleted {
            Deleted::Left => versions.values().any(|version| !version.is_deleted),
            Deleted::Too => true,
            Deleted::Only => versions.values().all(|version| version.is_deleted),
        };
        self.index.subjects(prefix).filter(move |(_, versions)| is_wanted(versions)).map(|(subject, _)| subject)
    }

    /// A subject's versions.
    pub fn versions(&self, subject: &str, deleted: Deleted) -> Result<Vec<(i32, &Version)>, Refusal> {
        let found: Vec<(i32, &Version)> = self.index.versions(subject).map(|(version, it)| (*version, it)).collect();
        let is_there = found.iter().any(|(_, it)| deleted != Deleted::Left || !it.is_deleted);
        if !is_there {
            return Err(refused(40401, format!("there is no subject {subject}")));
        }
        Ok(found.into_iter().filter(|(_, it)| deleted.wants(it.is_deleted)).collect())
    }

    /// A version of a subject; `None`: the latest one.
    pub fn version(&self, subject: &str, version: Option<i32>, deleted: bool) -> Result<(i32, &Version), Refusal> {
        let versions = self.versions(subject, if deleted { Deleted::Too } else { Deleted::Left })?;
        let found = match version {
            Some(version) => versions.iter().find(|(other, _)| *other == version),
            None => versions.last(),
        };
        let missing = || version.map_or_else(|| "no version".to_owned(), |version| format!("no version {version}"));
        found.copied().ok_or_else(|| refused(40402, format!("{subject} has {}", missing())))
    }

    /// The latest version of a subject whose metadata has all of these properties.
    pub fn version_with(
        &self,
        subject: &str,
        wanted: &[(&str, &str)],
        deleted: bool,
    ) -> Result<(i32, &Version), Refusal> {
        let versions = self.versions(subject, if deleted { Deleted::Too } else { Deleted::Left })?;
        let has_all = |(_, it): &&(i32, &Version)| {
            let properties = it.text.metadata.as_ref().and_then(|metadata| metadata.get("properties"));
            wanted.iter().all(|(key, value)| properties.and_then(|all| all.text_of(key)) == Some(value))
        };
        let found = versions.iter().rev().find(has_all).copied();
        found.ok_or_else(|| refused(40403, format!("{subject} has no schema with such metadata")))
    }

    /// The ids of the schemas that reference a version.
    pub fn referrers(&self, subject: &str, version: i32, deleted: bool) -> Vec<i32> {
        let is_last = self.index.last_live(subject).is_some_and(|(last, _)| last == version);
        let mut ids: Vec<i32> = self.index.referrers(subject, version, deleted).collect();
        if is_last {
            ids.extend(self.index.referrers(subject, LATEST, deleted));
        }
        ids.order();
        ids.dedup();
        ids
    }

    /// The settings of a subject itself, or of all if its name is empty.
    pub fn config(&self, subject: &str) -> Option<Config> {
        self.configs.get(subject).copied()
    }

    /// The effective settings of a subject.
    pub fn config_in_force(&self, subject: &str) -> InForce {
        let (own, all) = (self.config(subject).unwrap_or_default(), self.config("").unwrap_or_default());
        InForce {
            compatibility: own.compatibility.or(all.compatibility).unwrap_or(Compatibility::Backward),
            is_lenient: own.is_lenient.or(all.is_lenient).unwrap_or(false),
            normalize: own.normalize.or(all.normalize).unwrap_or(false),
        }
    }

    /// The mode of a subject itself, or of all if its name is empty.
    pub fn mode(&self, subject: &str) -> Option<Mode> {
        self.modes.get(subject).copied()
    }

    /// The effective mode of a subject.
    pub fn mode_in_force(&self, subject: &str) -> Mode {
        self.mode(subject).or_else(|| self.mode("")).unwrap_or(Mode::ReadWrite)
    }

    /// Parses a schema, and replaces its text by the canonical form.
    pub fn parse(&self, schema: &mut Text, sorts: bool) -> Result<Schema, Refusal> {
        let others = self.needs(schema)?;
        Schema::parse(schema, &others, sorts)
            .map_err(|why| refused(42201, format!("this is no {} schema: {why}", schema.kind.name())))
    }

    fn needs(&self, schema: &Text) -> Result<Needed, Refusal> {
        let find = |reference: &Reference| {
            let version = Some(reference.version).filter(|version| *version != LATEST);
            let found = self.version(&reference.subject, version, version.is_some());
            found.map(|(_, version)| Arc::clone(&version.text)).map_err(|refusal| refusal.message)
        };
        schema.needs(find).map_err(|why| refused(42201, why))
    }

    /// A schema in the requested format. `serialized`: for clients without a parser; other formats change nothing.
    pub fn formatted(&self, schema: &Arc<Text>, format: Option<&str>) -> Result<Arc<Text>, Refusal> {
        if schema.kind != SchemaKind::Protobuf || format != Some("serialized") {
            return Ok(Arc::clone(schema));
        }
        let mut text = Text::clone(schema);
        let parsed = self.parse(&mut text, false)?;
        Ok(Arc::new(Text { schema: parsed.serialized().unwrap_or(text.schema), ..text }))
    }

    /// The incompatibilities of a schema with a subject's versions, or with `only` one.
    pub fn against(&self, subject: &str, new: &Schema, only: Option<i32>) -> Result<Vec<String>, Refusal> {
        let InForce { compatibility: level, is_lenient, .. } = self.config_in_force(subject);
        let mut versions: Vec<(&i32, &Version)> =
            self.index.versions(subject).filter(|(_, it)| !it.is_deleted).collect();
        match only {
            Some(only) => versions.retain(|(version, _)| **version == only),
            None if !level.is_transitive() => drop(versions.drain(..versions.len().saturating_sub(1))),
            None => {}
        }
        let mut found = Vec::new();
        for (version, old) in versions.into_iter().rev() {
            let old = self.parse(&mut Text::clone(&old.text), false)?;
            let differences = level.check(new, &old, &format!("version {version}"), is_lenient);
            found.extend(differences.iter().map(ToString::to_string));
        }
        if !found.is_empty() {
            found.push(format!("compatibility of {subject}: {}", level.name()));
        }
        Ok(found)
    }

    /// The version of a subject with this schema, in the form of [`parse`](State::parse). It also finds one with references if this schema contains
    /// their targets.
    pub fn find(&self, subject: &str, schema: &Text, deleted: bool) -> Option<(i32, &Version)> {
        let wanted = || self.index.versions(subject).rev().filter(|(_, it)| deleted || !it.is_deleted);
        let identity = schema.identity();
        let same = wanted().find(|(_, it)| self.index.identity(it.id) == Some(&identity));
        let is_same = |it: &Version| {
            let is_about_it = it.text.kind == schema.kind
                && it.text.metadata == schema.metadata
                && it.text.rule_set == schema.rule_set;
            is_about_it && !it.text.references.is_empty() && self.says_the_same(&it.text, schema)
        };
        same.or_else(|| wanted().find(|(_, it)| is_same(it))).map(|(version, it)| (*version, it))
    }

    /// Whether a schema with references equals another one without them, or with other references to the same versions.
    fn says_the_same(&self, known: &Text, schema: &Text) -> bool {
        if schema.references.is_empty() {
            let resolved = self.needs(known).ok().and_then(|others| Schema::resolved(known, &others, false));
            return resolved.is_some_and(|resolved| resolved == schema.schema);
        }
        let number = |reference: &Reference| {
            let last = self.index.last_live(&reference.subject).map_or(LATEST, |(last, _)| last);
            Reference {
                version: if reference.version == LATEST { last } else { reference.version },
                ..reference.clone()
            }
        };
        let pinned = |text: &Text| Text { references: text.references.iter().map(number).collect(), ..text.clone() };
        pinned(known).identity() == pinned(schema).identity()
    }

    fn may_write(&self, subject: &str) -> Result<Mode, Refusal> {
        match self.mode_in_force(subject) {
            Mode::ReadOnly => Err(refused(42205, format!("{subject} is read-only (mode READONLY)"))),
            mode => Ok(mode),
        }
    }

    /// Registers a subject's next schema. An existing one changes nothing.
    pub fn register(&self, subject: &str, wanted: Registration) -> Result<Change<(i32, Version)>, Refusal> {
        let mode = self.may_write(subject)?;
        if wanted.id.is_some() && mode != Mode::Import {
            let reason = format!("{subject} gives its own numbers to schemas: others are taken in mode IMPORT alone");
            return Err(refused(42205, reason));
        }
        let last = self.index.last_live(subject).map(|(_, it)| &*it.text);
        let Registration { mut text, id, version, sorts } = wanted.after(last)?;
        let schema = self.parse(&mut text, sorts || self.config_in_force(subject).normalize)?;
        if version.is_none()
            && let Some((version, known)) =
                self.find(subject, &text, false).filter(|(_, it)| id.is_none_or(|id| id == it.id))
        {
            return Ok(Change { entries: Vec::new(), answer: (version, known.clone()) });
        }
        if let Some(flaw) = schema.flaw().filter(|_| id.is_none()) {
            return Err(refused(42201, format!("this is no {} schema: {flaw}", text.kind.name())));
        }
        if mode != Mode::Import {
            let against = self.against(subject, &schema, None)?;
            if !against.is_empty() {
                let reason = format!("the schema is incompatible with {subject}: {}", against.join("; "));
                return Err(refused(40901, reason));
            }
        }
        let last = self.index.versions(subject).next_back().map_or(0, |(last, _)| *last);
        let number = match version {
            Some(version) if mode != Mode::Import && version != last + 1 => {
                return Err(refused(42201, format!("the next version of {subject} is {}, not {version}", last + 1)));
            }
            given => given.unwrap_or(last + 1),
        };
        let identity = text.identity();
        let id = id.or_else(|| self.index.number(&identity)).unwrap_or(self.last_id() + 1);
        let text = match self.index.text(id) {
            Some(_) if self.index.identity(id) != Some(&identity) => {
                return Err(refused(42207, format!("another schema has the number {id}")));
            }
            // The text of the first registration stays.
            Some(known) => Arc::clone(known),
            None => text.into(),
        };
        let new = Version { id, text, is_deleted: false };
        let mut entries = vec![new.entry(subject, number)];
        // This one replaces an older version that was deleted.
        let older = self.index.versions(subject).filter(|(_, it)| it.is_deleted && it.id == id);
        let older = older.map(|(version, _)| *version).filter(|older| *older < number);
        let free = older.filter(|older| self.referrers(subject, *older, true).is_empty());
        entries.extend(free.map(|older| Entry { key: Key::Schema(subject.to_owned(), older), value: None }));
        Ok(Change { entries, answer: (number, new) })
    }

    fn unused(&self, subject: &str, version: i32, deleted: bool) -> Result<(), Refusal> {
        match self.referrers(subject, version, deleted).first() {
            Some(id) => Err(refused(42206, format!("the schema {id} needs version {version} of {subject}"))),
            None => Ok(()),
        }
    }

    /// Marks a version as deleted, or removes one that is marked.
    pub fn delete_version(&self, subject: &str, version: Option<i32>, is_final: bool) -> Result<Change<i32>, Refusal> {
        self.may_write(subject)?;
        let (version, found) = self.version(subject, version, version.is_some())?;
        match (found.is_deleted, is_final) {
            (true, false) => {
                let reason = format!("version {version} of {subject} is deleted already: permanent=true removes it");
                return Err(refused(40406, reason));
            }
            (false, true) => {
                let reason = format!("version {version} of {subject} has to be deleted before it is removed for good");
                return Err(refused(40407, reason));
            }
            _ => self.unused(subject, version, is_final)?,
        }
        let entries = if is_final {
            let mut entries = vec![Entry { key: Key::Schema(subject.to_owned(), version), value: None }];
            let is_last = self.index.versions(subject).len() == 1;
            entries.extend(is_last.then(|| self.settings_of(subject)).into_iter().flatten());
            entries
        } else {
            vec![Version { is_deleted: true, ..found.clone() }.entry(subject, version)]
        };
        Ok(Change { entries, answer: version })
    }

    /// The settings that are removed with the last version of a subject.
    fn settings_of(&self, subject: &str) -> Vec<Entry> {
        let mode = self.mode(subject).map(|_| Key::Mode(subject.to_owned()));
        let config = self.config(subject).map(|_| Key::Config(subject.to_owned()));
        mode.into_iter().chain(config).map(|key| Entry { key, value: None }).collect()
    }

    /// Marks all versions of a subject as deleted, or removes those that are marked.
    pub fn delete_subject(&self, subject: &str, is_final: bool) -> Result<Change<Vec<i32>>, Refusal> {
        self.may_write(subject)?;
        let all = self.versions(subject, Deleted::Too)?;
        let live: Vec<i32> = all.iter().filter(|(_, it)| !it.is_deleted).map(|(version, _)| *version).collect();
        if live.is_empty() && !is_final {
            return Err(refused(40404, format!("{subject} is deleted already: permanent=true removes it")));
        }
        if is_final && !live.is_empty() {
            return Err(refused(40405, format!("{subject} has to be deleted before it is removed for good")));
        }
        let versions = if is_final { all.iter().map(|(version, _)| *version).collect() } else { live };
        let own = |id: &i32| self.versions_of(*id, true).all(|(other, _)| other == subject);
        for version in &versions {
            if self.referrers(subject, *version, is_final).iter().any(|id| !own(id)) {
                self.unused(subject, *version, is_final)?;
            }
        }
        let entries = if is_final {
            let key = |version: &i32| Key::Schema(subject.to_owned(), *version);
            let removed = versions.iter().rev().map(|version| Entry { key: key(version), value: None });
            removed.chain(self.settings_of(subject)).collect()
        } else {
            let until = field("version", *versions.last().expect("some are live"));
            let value = Some(Json::Object(vec![field("subject", subject), until]));
            vec![Entry { key: Key::DeleteSubject(subject.to_owned()), value }]
        };
        Ok(Change { entries, answer: versions })
    }

    /// Changes the given settings, and keeps the others.
    pub fn set_config(&self, subject: &str, wanted: Config) -> Change<Config> {
        let old = self.config(subject).unwrap_or_default();
        let config = Config {
            compatibility: wanted.compatibility.or(old.compatibility),
            is_lenient: wanted.is_lenient.or(old.is_lenient),
            normalize: wanted.normalize.or(old.normalize),
        };
        let mut fields = Vec::new();
        fields.extend((!subject.is_empty()).then(|| field("subject", subject)));
        fields.extend(config.normalize.map(|normalize| field("normalize", normalize)));
        fields.extend(config.compatibility.map(|level| field("compatibilityLevel", level.name())));
        fields.extend(config.is_lenient.map(|is_lenient| field("compatibilityPolicy", policy_name(is_lenient))));
        let entry = Entry { key: Key::Config(subject.to_owned()), value: Some(Json::Object(fields)) };
        Change { entries: vec![entry], answer: wanted }
    }

    /// Removes the settings of a subject, or of all. Returns the old ones.
    pub fn delete_config(&self, subject: &str) -> Result<Change<Config>, Refusal> {
        let old = match self.config(subject) {
            None if !subject.is_empty() => return Err(refused(40401, format!("nothing is set for {subject}"))),
            old => old.unwrap_or_default(),
        };
        Ok(Change { entries: vec![Entry { key: Key::Config(subject.to_owned()), value: None }], answer: old })
    }

    /// Sets the mode of a subject, or of all.
    pub fn set_mode(&self, subject: &str, name: &str, is_forced: bool) -> Result<Change<Mode>, Refusal> {
        let names = Mode::ALL.map(|(_, name)| name).join(", ");
        let mode = Mode::named(name).ok_or_else(|| refused(42204, format!("{name} is no mode: {names}")))?;
        let has_some = match subject {
            "" => self.subjects("", Deleted::Left).next().is_some(),
            subject => self.versions(subject, Deleted::Left).is_ok(),
        };
        if mode == Mode::Import && has_some && !is_forced {
            let reason =
                "the registry has schemas, and imported ones may have the same ids: force=true changes the mode anyway";
            return Err(refused(42205, reason));
        }
        let mut fields = Vec::new();
        fields.extend((!subject.is_empty()).then(|| field("subject", subject)));
        fields.push(field("mode", mode.name()));
        let entry = Entry { key: Key::Mode(subject.to_owned()), value: Some(Json::Object(fields)) };
        Ok(Change { entries: vec![entry], answer: mode })
    }

    /// Removes the mode of a subject, or of all. Returns the old one.
    pub fn delete_mode(&self, subject: &str) -> Result<Change<Mode>, Refusal> {
        let old = match self.mode(subject) {
            None if !subject.is_empty() => return Err(refused(40409, format!("{subject} has no mode of its own"))),
            old => old.unwrap_or(Mode::ReadWrite),
        };
        Ok(Change { entries: vec![Entry { key: Key::Mode(subject.to_owned()), value: None }], answer: old })
    }
}
