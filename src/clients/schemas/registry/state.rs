//! The state of a registry, its responses and its changes. Error codes and rules are those of
//! Confluent's registry.
//!
//! Invariants: a change writes records, and only reading them from the topic changes the state
//! ([`RegistryState::apply`]), so every reader of the topic has the same state. A schema keeps its
//! id as long as a subject uses it.

use super::super::protobuf::is_same_after_sorting;
use super::super::{
    CompatibilityLevel, Json, ParsedSchema, RawSchema, ResolvedReferences, SchemaReference,
    SchemaType,
};
use super::error::{
    RegistryError, incompatible_schema_error, invalid_schema_error, registry_error,
};
use super::index::RegistrySchemaIndex;
use super::records::{SchemaVersion, SchemasTopicKey, SchemasTopicRecord, new_json_field};
use super::request::{RegisterSchemaRequest, SoftDeleteFilter, without_default_context};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The allowed operations on subjects.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr, strum::VariantNames,
)]
#[strum(serialize_all = "UPPERCASE", ascii_case_insensitive)]
pub enum RegistryMode {
    /// All
    ReadWrite,
    /// Only reads
    ReadOnly,
    /// The same, with the name that Confluent's tools use for a whole registry.
    #[strum(serialize = "READONLY_OVERRIDE")]
    ReadOnlyOverride,
    /// Schemas are imported with their ids and versions from another registry.
    Import,
}

impl RegistryMode {
    /// Its name in the registry.
    pub fn name(self) -> &'static str {
        self.into()
    }

    fn from_name(name: &str) -> Option<RegistryMode> {
        name.parse().ok()
    }
}

/// The settings of a subject, or of all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SubjectConfig {
    /// The compatibility of its next schema.
    pub compatibility: Option<CompatibilityLevel>,
    /// Whether JSON schemas are compared as if records had only fields that they name
    /// (`compatibilityPolicy`).
    pub is_lenient: Option<bool>,
    /// Whether the order of a schema's unknown fields does not count.
    pub normalize: Option<bool>,
}

/// The name of a policy.
pub fn compatibility_policy_name(is_lenient: bool) -> &'static str {
    if is_lenient { LENIENT } else { "STRICT" }
}

/// The effective settings of a subject.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EffectiveSubjectConfig {
    /// The compatibility level of the next schema.
    pub compatibility: CompatibilityLevel,
    /// Whether `compatibilityPolicy` is `LENIENT`.
    pub is_lenient: bool,
    /// Whether the order of a schema's unknown fields is ignored.
    pub normalize: bool,
}

/// The version by which a reference names the latest one.
const LATEST: i32 = -1;
/// The most incompatibilities in a response.
const INCOMPATIBILITIES_MAX: usize = 1_000;
/// The policy that allows new fields in objects that accept additional ones.
pub const LENIENT: &str = "LENIENT";

/// A change: the records to write, and the response after that.
#[derive(Debug, Clone, PartialEq)]
pub struct PlannedRegistryWrite<T> {
    /// The records, in their order.
    pub records: Vec<SchemasTopicRecord>,
    pub response: T,
}

/// The schemas, configs and modes of a registry, as read from `_schemas`.
#[derive(Debug, Clone, Default)]
pub struct RegistryState {
    index: RegistrySchemaIndex,
    /// The empty name stands for all subjects.
    configs: BTreeMap<String, SubjectConfig>,
    modes: BTreeMap<String, RegistryMode>,
}

/// The version or schema id after `last`. Fails if an import has taken the highest one.
fn next_number(last: i32, what: &str) -> Result<i32, RegistryError> {
    last.checked_add(1).ok_or_else(|| {
        registry_error(42205, format!("no {what} is left: {last} is the highest possible one"))
    })
}

fn invalid_format_error(kind: SchemaType, reason: &str) -> RegistryError {
    invalid_schema_error(format!("this is not a valid {} schema: {reason}", kind.name()))
}

impl RegistryState {
    /// Applies a record from the topic.
    pub fn apply(&mut self, key: SchemasTopicKey, value: Option<&Json>) {
        match (key, value) {
            (SchemasTopicKey::Schema(subject, version), Some(value)) => {
                if let Some(stored) = SchemaVersion::from_json(value) {
                    self.index.insert(&subject, version, stored);
                }
            }
            (SchemasTopicKey::Schema(subject, version), None) => {
                self.index.remove(&subject, version)
            }
            (SchemasTopicKey::DeleteSubject(subject), Some(value)) => {
                let until = value.get("version").and_then(Json::as_i64).unwrap_or(0);
                self.index.mark_deleted(&subject, until);
            }
            (SchemasTopicKey::Config(subject), Some(value)) => {
                let compatibility =
                    value.get_str("compatibilityLevel").and_then(CompatibilityLevel::from_name);
                let is_lenient =
                    value.get_str("compatibilityPolicy").map(|policy| policy == LENIENT);
                let normalize = value.get("normalize").map(|value| *value == Json::Bool(true));
                self.configs
                    .insert(subject, SubjectConfig { compatibility, is_lenient, normalize });
            }
            (SchemasTopicKey::Config(subject), None) => {
                self.configs.remove(&subject);
            }
            (SchemasTopicKey::Mode(subject), Some(value)) => {
                let mode = value
                    .get_str("mode")
                    .and_then(RegistryMode::from_name)
                    .unwrap_or(RegistryMode::ReadOnly);
                self.modes.insert(subject, mode);
            }
            (SchemasTopicKey::Mode(subject), None) => {
                self.modes.remove(&subject);
            }
            (SchemasTopicKey::DeleteSubject(_), None) | (SchemasTopicKey::Noop, _) => {}
        }
    }

    /// The schema with an id.
    pub fn schema(&self, id: i32) -> Result<&Arc<RawSchema>, RegistryError> {
        self.index
            .schema_by_id(id)
            .ok_or_else(|| registry_error(40403, format!("Schema {id} not found")))
    }

    /// The ids of the schemas with a GUID. There is at least one.
    pub fn ids_of_guid(&self, guid: &str) -> Result<Vec<i32>, RegistryError> {
        let ids: Vec<i32> =
            guid.parse().into_iter().flat_map(|guid| self.index.ids_by_guid(guid)).collect();
        if ids.is_empty() {
            return Err(registry_error(40403, format!("Schema {guid} not found")));
        }
        Ok(ids)
    }

    /// The subject that a name stands for. Earlier versions have stored `:.:NAME` as a subject of
    /// its own, which keeps its name.
    pub fn resolve_subject<'a>(&self, name: &'a str) -> &'a str {
        if self.index.versions(name).len() > 0 { name } else { without_default_context(name) }
    }

    /// The highest id so far.
    pub fn max_schema_id(&self) -> i32 {
        self.index.highest_id()
    }

    /// The subjects and versions with the schema of an id.
    pub fn versions_with_schema_id(
        &self,
        id: i32,
        deleted: bool,
    ) -> impl Iterator<Item = (&str, i32)> {
        self.index.subject_versions_by_id(id, deleted)
    }

    /// The subjects with a prefix that have an included version.
    pub fn subjects_with_prefix(
        &self,
        prefix: &str,
        deleted: SoftDeleteFilter,
    ) -> impl Iterator<Item = &str> {
        let is_included = move |versions: &BTreeMap<i32, SchemaVersion>| match deleted {
            SoftDeleteFilter::Exclude => versions.values().any(|version| !version.is_deleted),
            SoftDeleteFilter::Include => true,
            SoftDeleteFilter::Only => versions.values().all(|version| version.is_deleted),
        };
        self.index
            .subjects_with_prefix(prefix)
            .filter(move |(_, versions)| is_included(versions))
            .map(|(subject, _)| subject)
    }

    /// A subject's versions.
    pub fn versions(
        &self,
        subject: &str,
        deleted: SoftDeleteFilter,
    ) -> Result<Vec<(i32, &SchemaVersion)>, RegistryError> {
        let found: Vec<(i32, &SchemaVersion)> =
            self.index.versions(subject).map(|(version, it)| (*version, it)).collect();
        let is_there =
            found.iter().any(|(_, it)| deleted != SoftDeleteFilter::Exclude || !it.is_deleted);
        if !is_there {
            return Err(registry_error(40401, format!("Subject '{subject}' not found.")));
        }
        Ok(found.into_iter().filter(|(_, it)| deleted.includes(it.is_deleted)).collect())
    }

    /// A version of a subject; `None`: the latest one.
    pub fn version(
        &self,
        subject: &str,
        version: Option<i32>,
        deleted: bool,
    ) -> Result<(i32, &SchemaVersion), RegistryError> {
        let versions = self.versions(
            subject,
            if deleted { SoftDeleteFilter::Include } else { SoftDeleteFilter::Exclude },
        )?;
        let found = match version {
            Some(version) => versions.iter().find(|(other, _)| *other == version),
            None => versions.last(),
        };

        let missing = || version.map_or_else(|| "latest".to_owned(), |version| version.to_string());
        found.copied().ok_or_else(|| {
            registry_error(40402, format!("Version {} not found. Subject: '{subject}'", missing()))
        })
    }

    /// The latest version of a subject whose metadata has all of these properties.
    pub fn version_with_metadata(
        &self,
        subject: &str,
        requested: &[(&str, &str)],
        deleted: bool,
    ) -> Result<(i32, &SchemaVersion), RegistryError> {
        let versions = self.versions(
            subject,
            if deleted { SoftDeleteFilter::Include } else { SoftDeleteFilter::Exclude },
        )?;

        let has_all = |(_, it): &&(i32, &SchemaVersion)| {
            let properties =
                it.source.metadata.as_ref().and_then(|metadata| metadata.get("properties"));
            requested
                .iter()
                .all(|(key, value)| properties.and_then(|all| all.get_str(key)) == Some(value))
        };
        let found = versions.iter().rev().find(has_all).copied();
        found.ok_or_else(|| {
            registry_error(
                40403,
                format!("Schema not found: {subject} has none with such metadata"),
            )
        })
    }

    /// The ids of the schemas that reference a version.
    pub fn referencing_schema_ids(&self, subject: &str, version: i32, deleted: bool) -> Vec<i32> {
        let is_last = self.index.latest_undeleted(subject).is_some_and(|(last, _)| last == version);
        let mut ids: Vec<i32> = self.index.referencing_ids(subject, version, deleted).collect();
        if is_last {
            ids.extend(self.index.referencing_ids(subject, LATEST, deleted));
        }
        ids.sort();
        ids.dedup();
        ids
    }

    /// The settings of a subject itself, or of all if its name is empty.
    pub fn explicit_config(&self, subject: &str) -> Option<SubjectConfig> {
        self.configs.get(subject).copied()
    }

    /// The effective settings of a subject.
    pub fn effective_config(&self, subject: &str) -> EffectiveSubjectConfig {
        let own = self.explicit_config(subject).unwrap_or_default();
        let all = self.explicit_config("").unwrap_or_default();
        EffectiveSubjectConfig {
            compatibility: own
                .compatibility
                .or(all.compatibility)
                .unwrap_or(CompatibilityLevel::Backward),
            is_lenient: own.is_lenient.or(all.is_lenient).unwrap_or(false),
            normalize: own.normalize.or(all.normalize).unwrap_or(false),
        }
    }

    /// The mode of a subject itself, or of all if its name is empty.
    pub fn explicit_mode(&self, subject: &str) -> Option<RegistryMode> {
        self.modes.get(subject).copied()
    }

    /// The effective mode of a subject.
    pub fn effective_mode(&self, subject: &str) -> RegistryMode {
        self.explicit_mode(subject)
            .or_else(|| self.explicit_mode(""))
            .unwrap_or(RegistryMode::ReadWrite)
    }

    /// Parses a schema, and replaces its text by the canonical form.
    pub fn parse_and_canonicalize(
        &self,
        schema: &mut RawSchema,
        normalize: bool,
    ) -> Result<ParsedSchema, RegistryError> {
        let others = self.resolve_references(schema)?;
        ParsedSchema::parse(schema, &others, normalize)
            .map_err(|reason| invalid_format_error(schema.kind, &reason))
    }

    fn resolve_references(&self, schema: &RawSchema) -> Result<ResolvedReferences, RegistryError> {
        let find = |reference: &SchemaReference| {
            let version = Some(reference.version).filter(|version| *version != LATEST);
            let found = self.version(&reference.subject, version, version.is_some());
            found.map(|(_, version)| Arc::clone(&version.source)).map_err(|error| error.message)
        };
        schema.resolve_references(find).map_err(invalid_schema_error)
    }

    /// A schema in the requested format. `serialized`: for clients without a parser; other formats
    /// change nothing.
    pub fn format_schema(
        &self,
        schema: &Arc<RawSchema>,
        format: Option<&str>,
    ) -> Result<Arc<RawSchema>, RegistryError> {
        if schema.kind != SchemaType::Protobuf || format != Some("serialized") {
            return Ok(Arc::clone(schema));
        }

        let mut text = RawSchema::clone(schema);
        let parsed = self.parse_and_canonicalize(&mut text, false)?;
        Ok(Arc::new(RawSchema {
            schema: parsed.descriptor_base64().unwrap_or(text.schema),
            ..text
        }))
    }

    /// The incompatibilities of a schema with a subject's versions, or with `only` one.
    pub fn find_incompatibilities(
        &self,
        subject: &str,
        new: &ParsedSchema,
        only: Option<i32>,
    ) -> Result<Vec<String>, RegistryError> {
        let EffectiveSubjectConfig { compatibility: level, is_lenient, .. } =
            self.effective_config(subject);
        let mut versions: Vec<(&i32, &SchemaVersion)> =
            self.index.versions(subject).filter(|(_, it)| !it.is_deleted).collect();
        match only {
            _ if level == CompatibilityLevel::None => versions.clear(),
            Some(only) => versions.retain(|(version, _)| **version == only),
            None if !level.is_transitive() => {
                versions.drain(..versions.len().saturating_sub(1));
            }
            None => {}
        }

        let mut found = Vec::new();
        for (version, old) in versions.into_iter().rev() {
            let old = self.parse_and_canonicalize(&mut RawSchema::clone(&old.source), false)?;
            let differences =
                level.find_incompatibilities(new, &old, &format!("version {version}"), is_lenient);
            found.extend(
                differences
                    .iter()
                    .take(INCOMPATIBILITIES_MAX - found.len())
                    .map(ToString::to_string),
            );
            if found.len() == INCOMPATIBILITIES_MAX {
                break;
            }
        }

        if !found.is_empty() {
            found.push(format!("compatibility of {subject}: {}", level.name()));
        }
        Ok(found)
    }

    /// The version of a subject with this schema, in the form of
    /// [`parse`](RegistryState::parse_and_canonicalize). It also finds one with references if this
    /// schema contains their targets. With `normalize`, the order of Protobuf's options and fields
    /// does not count.
    pub fn version_with_schema(
        &self,
        subject: &str,
        schema: &RawSchema,
        deleted: bool,
        normalize: bool,
    ) -> Option<(i32, &SchemaVersion)> {
        let candidates =
            || self.index.versions(subject).rev().filter(|(_, it)| deleted || !it.is_deleted);
        let fingerprint = schema.fingerprint();
        if let Some((version, stored)) =
            candidates().find(|(_, it)| self.index.fingerprint(it.id) == Some(&fingerprint))
        {
            return Some((*version, stored));
        }

        let (version, stored) = candidates()
            .find(|(_, it)| self.is_same_in_other_form(&it.source, schema, normalize))?;
        Some((*version, stored))
    }

    /// Whether two schemas differ only in how they name their references or, with `normalize`, in
    /// the order of Protobuf's options and fields.
    fn is_same_in_other_form(
        &self,
        known: &RawSchema,
        schema: &RawSchema,
        normalize: bool,
    ) -> bool {
        if known.kind != schema.kind
            || known.metadata != schema.metadata
            || known.rule_set != schema.rule_set
        {
            return false;
        }
        if !known.references.is_empty() && self.is_equivalent(known, schema) {
            return true;
        }

        normalize
            && schema.kind == SchemaType::Protobuf
            && known.references == schema.references
            && is_same_after_sorting(&known.schema, &schema.schema)
    }

    /// Whether a schema with references equals another one without them, or with other references
    /// to the same versions.
    fn is_equivalent(&self, known: &RawSchema, schema: &RawSchema) -> bool {
        if schema.references.is_empty() {
            let resolved = self
                .resolve_references(known)
                .ok()
                .and_then(|others| ParsedSchema::inline_references(known, &others, false));
            return resolved.is_some_and(|resolved| resolved == schema.schema);
        }

        let number = |reference: &SchemaReference| {
            let last =
                self.index.latest_undeleted(&reference.subject).map_or(LATEST, |(last, _)| last);
            SchemaReference {
                version: if reference.version == LATEST { last } else { reference.version },
                ..reference.clone()
            }
        };
        let pinned = |text: &RawSchema| RawSchema {
            references: text.references.iter().map(number).collect(),
            ..text.clone()
        };
        pinned(known).fingerprint() == pinned(schema).fingerprint()
    }

    fn check_writable(&self, subject: &str) -> Result<RegistryMode, RegistryError> {
        match self.effective_mode(subject) {
            mode @ (RegistryMode::ReadOnly | RegistryMode::ReadOnlyOverride) => {
                let name = if subject.is_empty() {
                    "The registry".to_owned()
                } else {
                    format!("Subject {subject}")
                };
                Err(registry_error(42205, format!("{name} is in read-only mode ({})", mode.name())))
            }
            mode => Ok(mode),
        }
    }

    /// The mode of a subject, if it accepts a new schema with or without an id
    /// (`checkRegisterMode`).
    fn check_register_mode(
        &self,
        subject: &str,
        has_id: bool,
    ) -> Result<RegistryMode, RegistryError> {
        let reason = match (self.check_writable(subject)?, has_id) {
            (RegistryMode::ReadWrite, true) => {
                "is not in import mode: only mode IMPORT accepts a schema with an id"
            }
            (RegistryMode::Import, false) => {
                "is not in read-write mode: in mode IMPORT a schema needs an id"
            }
            (mode, _) => return Ok(mode),
        };
        Err(registry_error(42205, format!("Subject {subject} {reason}")))
    }

    /// The answer to a request for a version that the subject has. The schema is in its canonical
    /// form.
    fn find_registered(
        &self,
        subject: &str,
        request: &RegisterSchemaRequest,
    ) -> Option<PlannedRegistryWrite<(i32, SchemaVersion)>> {
        let (latest, known) =
            self.version_with_schema(subject, &request.source, false, request.normalize)?;

        // An import can give a schema several versions.
        let version = request.version.unwrap_or(latest);
        let is_requested = match request.id {
            Some(id) => id == known.id,
            None => request.version.is_none(),
        };
        let is_same = is_requested
            && self.version(subject, Some(version), false).is_ok_and(|(_, it)| it.id == known.id);
        is_same.then(|| PlannedRegistryWrite {
            records: Vec::new(),
            response: (version, known.clone()),
        })
    }

    /// Registers a subject's next schema, in the order of Confluent's `registerOrForward`: a schema
    /// that the subject has is found before the mode counts, and before it inherits the metadata of
    /// the latest version.
    pub fn plan_register(
        &self,
        subject: &str,
        mut request: RegisterSchemaRequest,
    ) -> Result<PlannedRegistryWrite<(i32, SchemaVersion)>, RegistryError> {
        request.normalize |= self.effective_config(subject).normalize;
        let parsed = if request.source.schema.is_empty() {
            None
        } else {
            Some(self.parse_and_canonicalize(&mut request.source, request.normalize)?)
        };
        if let Some(known) = self.find_registered(subject, &request) {
            return Ok(known);
        }

        let mode = self.check_register_mode(subject, request.id.is_some())?;
        let last =
            if mode == RegistryMode::Import { None } else { self.index.latest_undeleted(subject) };
        let mut request = request.inherit_from(last.map(|(_, it)| &*it.source))?;
        let schema = match parsed {
            Some(schema) => schema,
            None => self.parse_and_canonicalize(&mut request.source, request.normalize)?,
        };

        match self.find_registered(subject, &request) {
            Some(known) => Ok(known),
            None => self.plan_new_version(subject, request, &schema, mode),
        }
    }

    /// Checks a schema that the subject lacks, and gives it its version and its id. An imported
    /// schema, which has an id, is not refused for a limit or an incompatibility.
    fn plan_new_version(
        &self,
        subject: &str,
        RegisterSchemaRequest { source, id, version, normalize }: RegisterSchemaRequest,
        schema: &ParsedSchema,
        mode: RegistryMode,
    ) -> Result<PlannedRegistryWrite<(i32, SchemaVersion)>, RegistryError> {
        if let Some(error) = schema.registration_error(normalize)
            && id.is_none()
        {
            return Err(invalid_format_error(source.kind, &error));
        }
        if mode != RegistryMode::Import {
            let conflicts = self.find_incompatibilities(subject, schema, None)?;
            if !conflicts.is_empty() {
                return Err(incompatible_schema_error(subject, &conflicts));
            }
        }

        let last = self.index.versions(subject).next_back().map_or(0, |(last, _)| *last);
        let number = match version {
            Some(version) if mode == RegistryMode::Import => version,
            _ => next_number(last, "version")?,
        };
        if let Some(version) = version
            && version != number
        {
            return Err(registry_error(
                42201,
                format!("the next version of {subject} is {number}, not {version}"),
            ));
        }

        let fingerprint = source.fingerprint();
        let id = match id.or_else(|| self.index.id_by_fingerprint(&fingerprint)) {
            Some(id) => id,
            None => next_number(self.max_schema_id(), "schema id")?,
        };
        let source = match self.index.schema_by_id(id) {
            Some(_) if self.index.fingerprint(id) != Some(&fingerprint) => {
                return Err(registry_error(
                    42207,
                    format!(
                        "Overwrite new schema with id {id} is not permitted: another schema has it"
                    ),
                ));
            }
            // The text of the first registration stays.
            Some(known) => Arc::clone(known),
            None => source.into(),
        };

        let new = SchemaVersion { id, source, is_deleted: false };
        let mut records = vec![new.to_record(subject, number)];
        // The new version replaces deleted older ones with its schema, unless they are referenced.
        for (&older, stored) in self.index.versions(subject) {
            let is_replaced = stored.is_deleted && stored.id == id && older < number;
            if is_replaced && self.referencing_schema_ids(subject, older, true).is_empty() {
                let key = SchemasTopicKey::Schema(subject.to_owned(), older);
                records.push(SchemasTopicRecord::tombstone(key));
            }
        }
        Ok(PlannedRegistryWrite { records, response: (number, new) })
    }

    fn check_unreferenced(
        &self,
        subject: &str,
        version: i32,
        deleted: bool,
    ) -> Result<(), RegistryError> {
        match self.referencing_schema_ids(subject, version, deleted).first() {
            Some(id) => Err(registry_error(
                42206,
                format!(
                    "One or more references exist to the schema: the schema {id} needs version \
                     {version} of {subject}"
                ),
            )),
            None => Ok(()),
        }
    }

    /// Marks a version as deleted, or removes one that is marked.
    pub fn plan_delete_version(
        &self,
        subject: &str,
        version: Option<i32>,
        is_permanent: bool,
    ) -> Result<PlannedRegistryWrite<i32>, RegistryError> {
        self.check_writable(subject)?;
        let (version, found) = self.version(subject, version, version.is_some())?;
        match (found.is_deleted, is_permanent) {
            (true, false) => {
                let reason = format!(
                    "Subject '{subject}' Version {version} was soft deleted: permanent=true \
                     removes it"
                );
                return Err(registry_error(40406, reason));
            }
            (false, true) => {
                let reason = format!(
                    "Subject '{subject}' Version {version} was not deleted first: omit \
                     permanent=true"
                );
                return Err(registry_error(40407, reason));
            }
            _ => self.check_unreferenced(subject, version, is_permanent)?,
        }

        let records = if is_permanent {
            let key = SchemasTopicKey::Schema(subject.to_owned(), version);
            let mut records = vec![SchemasTopicRecord::tombstone(key)];
            if self.index.versions(subject).len() == 1 {
                records.extend(self.config_tombstones(subject));
            }
            records
        } else {
            vec![SchemaVersion { is_deleted: true, ..found.clone() }.to_record(subject, version)]
        };
        Ok(PlannedRegistryWrite { records, response: version })
    }

    /// The settings that are removed with the last version of a subject.
    fn config_tombstones(&self, subject: &str) -> Vec<SchemasTopicRecord> {
        let mut keys = Vec::new();
        if self.modes.contains_key(subject) {
            keys.push(SchemasTopicKey::Mode(subject.to_owned()));
        }
        if self.configs.contains_key(subject) {
            keys.push(SchemasTopicKey::Config(subject.to_owned()));
        }
        keys.into_iter().map(SchemasTopicRecord::tombstone).collect()
    }

    /// Marks all versions of a subject as deleted, or removes those that are marked.
    pub fn plan_delete_subject(
        &self,
        subject: &str,
        is_permanent: bool,
    ) -> Result<PlannedRegistryWrite<Vec<i32>>, RegistryError> {
        self.check_writable(subject)?;
        let all = self.versions(subject, SoftDeleteFilter::Include)?;
        let live: Vec<i32> =
            all.iter().filter(|(_, it)| !it.is_deleted).map(|(version, _)| *version).collect();
        if live.is_empty() && !is_permanent {
            return Err(registry_error(
                40404,
                format!("Subject '{subject}' was soft deleted: permanent=true removes it"),
            ));
        }
        if is_permanent && !live.is_empty() {
            return Err(registry_error(
                40405,
                format!("Subject '{subject}' was not deleted first: omit permanent=true"),
            ));
        }

        let versions =
            if is_permanent { all.iter().map(|(version, _)| *version).collect() } else { live };
        // A schema that only this subject has is deleted with it, so its references do not count.
        let is_own =
            |id: &i32| self.versions_with_schema_id(*id, true).all(|(other, _)| other == subject);
        for version in &versions {
            if !self.referencing_schema_ids(subject, *version, is_permanent).iter().all(is_own) {
                self.check_unreferenced(subject, *version, is_permanent)?;
            }
        }

        let records = if is_permanent {
            let key = |version: &i32| SchemasTopicKey::Schema(subject.to_owned(), *version);
            let removed = versions.iter().rev().map(key).map(SchemasTopicRecord::tombstone);
            removed.chain(self.config_tombstones(subject)).collect()
        } else {
            let until = new_json_field("version", *versions.last().expect("some are live"));
            let value = Some(Json::Object(vec![new_json_field("subject", subject), until]));
            vec![SchemasTopicRecord {
                key: SchemasTopicKey::DeleteSubject(subject.to_owned()),
                value,
            }]
        };
        Ok(PlannedRegistryWrite { records, response: versions })
    }

    /// Changes the given settings, and keeps the others.
    pub fn plan_set_config(
        &self,
        subject: &str,
        requested: SubjectConfig,
    ) -> Result<PlannedRegistryWrite<SubjectConfig>, RegistryError> {
        self.check_writable(subject)?;
        let old = self.explicit_config(subject).unwrap_or_default();
        let config = SubjectConfig {
            compatibility: requested.compatibility.or(old.compatibility),
            is_lenient: requested.is_lenient.or(old.is_lenient),
            normalize: requested.normalize.or(old.normalize),
        };

        let mut fields = Vec::new();
        if !subject.is_empty() {
            fields.push(new_json_field("subject", subject));
        }
        fields.extend(config.normalize.map(|normalize| new_json_field("normalize", normalize)));
        fields.extend(
            config.compatibility.map(|level| new_json_field("compatibilityLevel", level.name())),
        );
        fields.extend(config.is_lenient.map(|is_lenient| {
            new_json_field("compatibilityPolicy", compatibility_policy_name(is_lenient))
        }));

        let entry = SchemasTopicRecord {
            key: SchemasTopicKey::Config(subject.to_owned()),
            value: Some(Json::Object(fields)),
        };
        Ok(PlannedRegistryWrite { records: vec![entry], response: requested })
    }

    /// Removes the settings of a subject, or of all. Returns the old ones.
    pub fn plan_delete_config(
        &self,
        subject: &str,
    ) -> Result<PlannedRegistryWrite<SubjectConfig>, RegistryError> {
        self.check_writable(subject)?;
        let old = match self.explicit_config(subject) {
            None if !subject.is_empty() => {
                return Err(registry_error(
                    40401,
                    format!("Subject '{subject}' not found. It has no settings"),
                ));
            }
            old => old.unwrap_or_default(),
        };

        let tombstone = SchemasTopicRecord::tombstone(SchemasTopicKey::Config(subject.to_owned()));
        Ok(PlannedRegistryWrite { records: vec![tombstone], response: old })
    }

    /// Sets the mode of a subject, or of all.
    pub fn plan_set_mode(
        &self,
        subject: &str,
        name: &str,
        is_forced: bool,
    ) -> Result<PlannedRegistryWrite<RegistryMode>, RegistryError> {
        let names = <RegistryMode as strum::VariantNames>::VARIANTS.join(", ");
        let mode = RegistryMode::from_name(name).ok_or_else(|| {
            registry_error(42204, format!("Invalid mode: {name} is none of {names}"))
        })?;

        let begins_import =
            mode == RegistryMode::Import && self.effective_mode(subject) != mode && !is_forced;
        let mut records =
            if begins_import { self.plan_clear_for_import(subject)? } else { Vec::new() };

        let mut fields = Vec::new();
        if !subject.is_empty() {
            fields.push(new_json_field("subject", subject));
        }
        fields.push(new_json_field("mode", mode.name()));
        records.push(SchemasTopicRecord {
            key: SchemasTopicKey::Mode(subject.to_owned()),
            value: Some(Json::Object(fields)),
        });
        Ok(PlannedRegistryWrite { records, response: mode })
    }

    /// Removes the deleted versions of a subject, or of all, so that an import can use their ids.
    /// There must be no others.
    fn plan_clear_for_import(
        &self,
        subject: &str,
    ) -> Result<Vec<SchemasTopicRecord>, RegistryError> {
        let mut records = Vec::new();
        let subjects = self
            .index
            .subjects_with_prefix(subject)
            .filter(|(name, _)| subject.is_empty() || *name == subject);

        for (name, versions) in subjects {
            for (version, entry) in versions {
                if !entry.is_deleted {
                    let reason = "the registry has schemas, and imported ones may have the same \
                                  ids: force=true changes the mode anyway";
                    return Err(registry_error(42205, reason));
                }
                if !subject.is_empty() {
                    self.check_unreferenced(name, *version, true)?;
                }

                let key = SchemasTopicKey::Schema(name.to_owned(), *version);
                records.push(SchemasTopicRecord::tombstone(key));
            }
        }
        Ok(records)
    }

    /// Removes the mode of a subject, or of all. Returns the old one.
    pub fn plan_delete_mode(
        &self,
        subject: &str,
    ) -> Result<PlannedRegistryWrite<RegistryMode>, RegistryError> {
        let old = match self.explicit_mode(subject) {
            None if !subject.is_empty() => {
                return Err(registry_error(
                    40409,
                    format!("Subject '{subject}' does not have subject-level mode configured"),
                ));
            }
            old => old.unwrap_or(RegistryMode::ReadWrite),
        };

        let tombstone = SchemasTopicRecord::tombstone(SchemasTopicKey::Mode(subject.to_owned()));
        Ok(PlannedRegistryWrite { records: vec![tombstone], response: old })
    }
}
