//! The index of a registry: subjects by name, schemas by id and by content, and the references
//! between them.
//!
//! Invariant: a query for one subject or schema does not depend on the number of others.

use super::super::{RawSchema, SchemaFingerprint};
use super::records::SchemaVersion;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;
use std::sync::Arc;
use uuid::Uuid;

type SubjectVersion = (String, i32);

/// A schema, and the versions that have it.
#[derive(Debug, Clone)]
struct SchemaWithVersions {
    source: Arc<RawSchema>,
    fingerprint: SchemaFingerprint,
    versions: BTreeSet<SubjectVersion>,
}

/// The subjects, versions and schemas of a registry, indexed by name, id and fingerprint.
#[derive(Debug, Clone, Default)]
pub(super) struct RegistrySchemaIndex {
    subjects: BTreeMap<String, BTreeMap<i32, SchemaVersion>>,
    schemas: BTreeMap<i32, SchemaWithVersions>,
    ids_by_fingerprint: HashMap<SchemaFingerprint, BTreeSet<i32>>,
    ids_by_guid: BTreeSet<(Uuid, i32)>,
    /// The versions whose references name another version.
    referenced_by: BTreeMap<SubjectVersion, BTreeSet<SubjectVersion>>,
    last_id: i32,
}

impl RegistrySchemaIndex {
    /// Adds or replaces a version.
    pub(crate) fn insert(&mut self, subject: &str, version: i32, mut new: SchemaVersion) {
        self.last_id = self.last_id.max(new.id);

        let fingerprint = new.source.fingerprint();
        match self.schemas.get(&new.id) {
            // Two registries have used the same id: the first schema stays, as there may be records
            // with it.
            Some(known) if known.fingerprint != fingerprint => return,
            Some(known) => new.source = Arc::clone(&known.source),
            None => {
                let known = SchemaWithVersions {
                    source: Arc::clone(&new.source),
                    fingerprint,
                    versions: BTreeSet::new(),
                };
                self.schemas.insert(new.id, known);
                self.ids_by_fingerprint.entry(fingerprint).or_default().insert(new.id);
                self.ids_by_guid.insert((new.source.guid(), new.id));
            }
        }

        let key = (subject.to_owned(), version);
        if self.version(&key).is_some_and(|old| old.id != new.id) {
            self.remove(subject, version);
        }

        for reference in &new.source.references {
            let referrers = self
                .referenced_by
                .entry((reference.subject.clone(), reference.version))
                .or_default();
            referrers.insert(key.clone());
        }
        self.schemas.get_mut(&new.id).expect("it is there by now").versions.insert(key);
        self.subjects.entry(subject.to_owned()).or_default().insert(version, new);
    }

    /// Removes a version, and its schema if no other version has it.
    pub(crate) fn remove(&mut self, subject: &str, version: i32) {
        let Some(versions) = self.subjects.get_mut(subject) else { return };
        let Some(removed) = versions.remove(&version) else { return };
        if versions.is_empty() {
            self.subjects.remove(subject);
        }

        let key = (subject.to_owned(), version);
        for reference in &removed.source.references {
            let at = (reference.subject.clone(), reference.version);
            if let Some(referrers) = self.referenced_by.get_mut(&at) {
                referrers.remove(&key);
                if referrers.is_empty() {
                    self.referenced_by.remove(&at);
                }
            }
        }

        let known = self.schemas.get_mut(&removed.id).expect("each version has one");
        known.versions.remove(&key);
        if known.versions.is_empty() {
            let fingerprint = known.fingerprint;
            self.schemas.remove(&removed.id);
            self.ids_by_guid.remove(&(removed.source.guid(), removed.id));
            let ids = self.ids_by_fingerprint.get_mut(&fingerprint).expect("each schema has one");
            ids.remove(&removed.id);
            if ids.is_empty() {
                self.ids_by_fingerprint.remove(&fingerprint);
            }
        }
    }

    /// Marks the versions of a subject up to `until` as deleted.
    pub(crate) fn mark_deleted(&mut self, subject: &str, until: i64) {
        let versions = self.subjects.get_mut(subject).into_iter().flatten();
        versions
            .filter(|(version, _)| i64::from(**version) <= until)
            .for_each(|(_, it)| it.is_deleted = true);
    }

    fn version(&self, (subject, version): &SubjectVersion) -> Option<&SchemaVersion> {
        self.subjects.get(subject)?.get(version)
    }

    /// The schema with an id.
    pub(crate) fn schema_by_id(&self, id: i32) -> Option<&Arc<RawSchema>> {
        self.schemas.get(&id).map(|known| &known.source)
    }

    /// The identity of the schema with an id.
    pub(crate) fn fingerprint(&self, id: i32) -> Option<&SchemaFingerprint> {
        self.schemas.get(&id).map(|known| &known.fingerprint)
    }

    /// The lowest id of a schema with this identity.
    pub(crate) fn id_by_fingerprint(&self, fingerprint: &SchemaFingerprint) -> Option<i32> {
        self.ids_by_fingerprint.get(fingerprint)?.first().copied()
    }

    /// The ids of the schemas with a GUID.
    pub(crate) fn ids_by_guid(&self, guid: Uuid) -> impl Iterator<Item = i32> {
        self.ids_by_guid.range((guid, i32::MIN)..=(guid, i32::MAX)).map(|(_, id)| *id)
    }

    /// The highest id so far.
    pub(crate) fn highest_id(&self) -> i32 {
        self.last_id
    }

    /// The subjects and versions with the schema of an id.
    pub(crate) fn subject_versions_by_id(
        &self,
        id: i32,
        deleted: bool,
    ) -> impl Iterator<Item = (&str, i32)> {
        let keys = self.schemas.get(&id).into_iter().flat_map(|known| &known.versions);
        let is_included = move |key: &&SubjectVersion| {
            deleted || self.version(key).is_some_and(|it| !it.is_deleted)
        };
        keys.filter(is_included).map(|(subject, version)| (subject.as_str(), *version))
    }

    /// The ids of the schemas whose references name a version.
    pub(crate) fn referencing_ids(
        &self,
        subject: &str,
        version: i32,
        deleted: bool,
    ) -> impl Iterator<Item = i32> {
        let keys = self.referenced_by.get(&(subject.to_owned(), version)).into_iter().flatten();
        keys.filter_map(|key| self.version(key))
            .filter(move |it| deleted || !it.is_deleted)
            .map(|it| it.id)
    }

    pub(crate) fn subjects_with_prefix(
        &self,
        prefix: &str,
    ) -> impl Iterator<Item = (&str, &BTreeMap<i32, SchemaVersion>)> {
        let prefix = prefix.to_owned();
        let from = (Bound::Included(prefix.clone()), Bound::Unbounded);
        let begins = move |(subject, _): &(&String, _)| subject.starts_with(&prefix);
        self.subjects
            .range(from)
            .take_while(begins)
            .map(|(subject, versions)| (subject.as_str(), versions))
    }

    pub(crate) fn versions(
        &self,
        subject: &str,
    ) -> impl DoubleEndedIterator<Item = (&i32, &SchemaVersion)> + ExactSizeIterator {
        static NONE: BTreeMap<i32, SchemaVersion> = BTreeMap::new();
        self.subjects.get(subject).unwrap_or(&NONE).iter()
    }

    /// The last version of a subject that is not deleted.
    pub(crate) fn latest_undeleted(&self, subject: &str) -> Option<(i32, &SchemaVersion)> {
        self.versions(subject)
            .rev()
            .find(|(_, it)| !it.is_deleted)
            .map(|(version, it)| (*version, it))
    }
}
