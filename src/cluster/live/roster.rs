//! The members of a cluster: its id, its brokers with their ports and directory ids, and its first
//! voters. The file `cluster.json` in the data folder keeps them, so that the same cluster starts
//! again.
//!
//! Invariants: a broker keeps its directory id until a wipe. The number of log directories never
//! falls. The roles and the first voters never change; later changes are in the metadata log. The
//! file exists twice, with a checksum (`storage/durable_file.rs`).
//!
//! Not here: the brokers' data.

use crate::stored_settings::NamedSettings;
use kafkarium_base::prng::Prng;
use kafkarium_command::racks::Racks;
use kafkarium_config::options::{ClusterOptions, port_at};
use kafkarium_config::owners::FolderOwners;
use kafkarium_config::retention::StoredRetention;
use kafkarium_config::security::provisioning::ProvisionedUsers;
use kafkarium_protocol::ids::{BrokerId, DirectoryId};
use kafkarium_storage::durable_file;
use kafkarium_storage::files::{self, DataFile};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

const MANIFEST_FILE: &str = "cluster.json";
/// Kafka's alphabet for ids in text (URL-safe base 64).
const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// Why `cluster.json` cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ClusterManifestError {
    /// The operating system refuses.
    #[error("{}: {error}", path.display())]
    Io { path: PathBuf, error: io::Error },
    /// The file is not a valid manifest.
    #[error("{} is damaged: {reason}", path.display())]
    Damaged { path: PathBuf, reason: String },
    /// The options have fewer log directories than the brokers, so logs would be ignored.
    #[error("the brokers have {known} log directories: there can be more, but not fewer")]
    FewerLogDirs { known: u8 },
}

/// A broker or a dedicated controller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ManifestBroker {
    pub id: BrokerId,
    pub port: u16,
    /// Its log directory.
    pub directory: DirectoryId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rack: Option<String>,
}

/// The contents of `cluster.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct StoredClusterRoster {
    cluster_id: String,
    /// How many log directories each broker has.
    #[serde(default = "default_log_dir_count", skip_serializing_if = "is_one")]
    log_dirs: u8,
    /// Whether the first ids came from a compose file, and do not count from 1.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_imported_ids: bool,
    brokers: Vec<ManifestBroker>,
    /// The dedicated controllers. They have no port.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    controllers: Vec<ManifestBroker>,
    voters: BTreeMap<i32, DirectoryId>,
    #[serde(default)]
    retention: StoredRetention,
    #[serde(default)]
    owners: FolderOwners,
    #[serde(default, skip_serializing_if = "ProvisionedUsers::is_empty")]
    users: ProvisionedUsers,
    /// `None` in the folder of an earlier version, which may have the demo's size limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    named_settings: Option<NamedSettings>,
}

impl StoredClusterRoster {
    /// Adds the brokers that the options ask for, and takes over their racks, log directories and
    /// ports.
    ///
    /// # Errors
    /// If the options have fewer log directories.
    fn apply_options(
        &mut self,
        options: &ClusterOptions,
        rng: &mut Prng,
    ) -> Result<(), ClusterManifestError> {
        for id in missing_brokers(self, options) {
            let rack = Racks::least_used(self.brokers.iter().map(|member| member.rack.as_ref()));
            self.brokers.push(ManifestBroker {
                id,
                port: 0,
                directory: DirectoryId(rng.uuid()),
                rack,
            });
        }
        self.brokers.sort_by_key(|member| member.id);

        if let Some(racks) = &options.racks {
            // Brokers and dedicated controllers each begin with the first rack.
            for members in [&mut self.brokers, &mut self.controllers] {
                for (index, member) in members.iter_mut().enumerate() {
                    member.rack = racks.rack_for_broker_index(index).cloned();
                }
            }
        }

        let log_dirs = options.log_dirs.unwrap_or(self.log_dirs);
        if log_dirs < self.log_dirs {
            return Err(ClusterManifestError::FewerLogDirs { known: self.log_dirs });
        }
        self.log_dirs = log_dirs;

        if options.first_port > 0 {
            for (index, member) in (0_u16..).zip(&mut self.brokers) {
                member.port = port_at(options.first_port, &options.ports, index);
            }
        }
        Ok(())
    }
}

fn default_log_dir_count() -> u8 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_one(count: &u8) -> bool {
    *count == 1
}

/// The cluster id, the brokers and the initial voters of a cluster, stored in `cluster.json`.
#[derive(Debug)]
pub(crate) struct ClusterMembershipFile {
    /// `None`: the cluster keeps no files.
    path: Option<PathBuf>,
    contents: StoredClusterRoster,
    voters: BTreeMap<BrokerId, DirectoryId>,
    /// Whether the file and its copy had `contents` when they were read.
    is_stored: bool,
    /// The brokers that the folder had before this start; empty for a new cluster.
    earlier_brokers: Vec<BrokerId>,
}

impl ClusterMembershipFile {
    /// Reads the manifest of a folder, or creates one from the options. Ports are the options' if
    /// they name some. [`ClusterMembershipFile::record_start`] stores the result.
    ///
    /// # Errors
    /// If the file cannot be read, or an interrupted wipe cannot be completed.
    pub(crate) fn open(
        folder: &Path,
        keeps_files: bool,
        options: &ClusterOptions,
        rng: &mut Prng,
    ) -> Result<ClusterMembershipFile, ClusterManifestError> {
        let path = folder.join(MANIFEST_FILE);
        let found = if keeps_files { read_manifest(&path)? } else { None };
        let mut contents = found.clone().unwrap_or_else(|| new_manifest(options, rng));
        contents.apply_options(options, rng)?;

        let voters =
            contents.voters.iter().map(|(id, directory)| (BrokerId(*id), *directory)).collect();
        let is_stored = found.as_ref() == Some(&contents) && durable_file::matches_backup(&path);
        let earlier_brokers =
            found.iter().flat_map(|found| &found.brokers).map(|member| member.id).collect();
        let path = keeps_files.then_some(path);
        let mut manifest =
            ClusterMembershipFile { path, contents, voters, is_stored, earlier_brokers };

        // A marker shows that the replacement of a disk was interrupted.
        let members =
            manifest.contents.brokers.iter().chain(manifest.controllers()).map(|member| member.id);
        let interrupted: Vec<_> =
            members.filter(|id| keeps_files && wipe_marker_path(folder, *id).exists()).collect();
        for id in interrupted {
            manifest.replace_disk(id, DirectoryId(rng.uuid()))?;
        }
        Ok(manifest)
    }

    pub(crate) fn cluster_id(&self) -> &str {
        &self.contents.cluster_id
    }

    /// How many log directories each broker has.
    pub(crate) fn log_dir_count(&self) -> u8 {
        self.contents.log_dirs
    }

    /// The brokers, by id.
    pub(crate) fn brokers(&self) -> &[ManifestBroker] {
        &self.contents.brokers
    }

    /// The dedicated controllers, by id.
    pub(crate) fn controllers(&self) -> &[ManifestBroker] {
        &self.contents.controllers
    }

    /// The brokers in the order of their ports on further listeners. Any other id counts on from
    /// the one before it.
    pub(crate) fn port_order(&self) -> Vec<BrokerId> {
        let ids = self.contents.brokers.iter().map(|member| member.id);
        if self.contents.has_imported_ids { ids.collect() } else { vec![BrokerId(1)] }
    }

    /// The voters of the quorum when the cluster was made.
    pub(crate) fn initial_voters(&self) -> &BTreeMap<BrokerId, DirectoryId> {
        &self.voters
    }

    /// The settings of the last start that decide what is deleted.
    pub(crate) fn retention(&self) -> &StoredRetention {
        &self.contents.retention
    }

    /// The projects whose data the folder has.
    pub(crate) fn owners(&self) -> &FolderOwners {
        &self.contents.owners
    }

    /// The brokers that the folder had before this start; empty for a new cluster.
    pub(crate) fn earlier_brokers(&self) -> &[BrokerId] {
        &self.earlier_brokers
    }

    /// Stores the members, the retention and the owners of a start that can no longer be refused.
    ///
    /// # Errors
    /// If more than the owners has changed, and the file cannot be written.
    pub(crate) fn record_start(
        &mut self,
        retention: StoredRetention,
        owners: FolderOwners,
    ) -> Result<(), ClusterManifestError> {
        let must_save = !self.is_stored || self.contents.retention != retention;
        let has_other_owners = self.contents.owners != owners;
        self.contents.retention = retention;
        self.contents.owners = owners;

        if must_save {
            self.save()?;
        } else if has_other_owners {
            // A cluster has to start on a full disk, so that records can be deleted. A later start
            // records the owner.
            let _ = self.save();
        }
        Ok(())
    }

    /// The settings that the last start has named; `None` if it has not recorded them.
    pub(crate) fn named_settings(&self) -> Option<NamedSettings> {
        self.contents.named_settings
    }

    /// Stores the settings of a start that has applied them. A cluster has to start on a full disk,
    /// so after a failure the next start applies them again.
    pub(crate) fn set_named_settings(&mut self, settings: NamedSettings) {
        if self.contents.named_settings.replace(settings) != Some(settings) {
            drop(self.save());
        }
    }

    /// The users that starts have created.
    pub(crate) fn users(&self) -> &ProvisionedUsers {
        &self.contents.users
    }

    /// Stores the record of the users, if it has changed.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn set_users(
        &mut self,
        users: ProvisionedUsers,
    ) -> Result<(), ClusterManifestError> {
        if self.contents.users == users {
            return Ok(());
        }
        self.contents.users = users;
        self.save()
    }

    /// Stores that every topic which needs the remembered cleanup policy has it as its own.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn forget_cleanup_policy(&mut self) -> Result<(), ClusterManifestError> {
        self.contents.retention.forget_cleanup_policy();
        self.save()
    }

    /// Adds a broker.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn add(&mut self, member: ManifestBroker) -> Result<(), ClusterManifestError> {
        self.contents.brokers.push(member);
        self.save()
    }

    /// Removes a broker.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn remove(&mut self, id: BrokerId) -> Result<(), ClusterManifestError> {
        self.contents.brokers.retain(|member| member.id != id);
        self.save()
    }

    /// Replaces a broker's disk by an empty one with a new directory id. If this is interrupted,
    /// the next [`ClusterMembershipFile::open`] completes it: an empty log under the old id would
    /// pass for a voter's.
    ///
    /// # Errors
    /// If the files cannot be removed, or the manifest cannot be written.
    pub(crate) fn replace_disk(
        &mut self,
        id: BrokerId,
        directory: DirectoryId,
    ) -> Result<(), ClusterManifestError> {
        let Some(path) = self.path.clone() else {
            return self.update_broker(id, |member| member.directory = directory);
        };
        let folder = path.parent().unwrap_or(Path::new("."));
        let marker = wipe_marker_path(folder, id);
        let failed = |error| ClusterManifestError::Io { path: marker.clone(), error };

        DataFile::open_or_create(&marker)
            .and_then(|_| files::sync_folder(folder))
            .map_err(failed)?;
        files::remove_all(&broker_directory(folder, id)).map_err(failed)?;
        self.update_broker(id, |member| member.directory = directory)?;

        // If the marker came back after a power loss, newly written data would be deleted.
        files::remove_file(&marker).and_then(|()| files::sync_folder(folder)).map_err(failed)
    }

    /// Stores a broker's port. A failure does no harm: the next start chooses a port again.
    pub(crate) fn set_port(&mut self, id: BrokerId, port: u16) {
        if self.contents.brokers.iter().any(|member| member.id == id && member.port != port) {
            drop(self.update_broker(id, |member| member.port = port));
        }
    }

    /// Changes a broker or a dedicated controller, and saves the file.
    fn update_broker(
        &mut self,
        id: BrokerId,
        change: impl Fn(&mut ManifestBroker),
    ) -> Result<(), ClusterManifestError> {
        let members = self.contents.brokers.iter_mut().chain(&mut self.contents.controllers);
        members.filter(|member| member.id == id).for_each(change);
        self.save()
    }

    fn save(&self) -> Result<(), ClusterManifestError> {
        let Some(path) = &self.path else { return Ok(()) };
        durable_file::write_json_with_backup(path, &self.contents)
            .map_err(|error| ClusterManifestError::Io { path: path.clone(), error })
    }
}

/// Where a broker keeps what it stores.
pub(crate) fn broker_directory(folder: &Path, id: BrokerId) -> PathBuf {
    folder.join(format!("broker-{id}"))
}

/// A file that exists while a broker's disk is replaced.
fn wipe_marker_path(folder: &Path, id: BrokerId) -> PathBuf {
    folder.join(format!("broker-{id}.wiped"))
}

fn read_manifest(path: &Path) -> Result<Option<StoredClusterRoster>, ClusterManifestError> {
    durable_file::read_json_or_backup(path).map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => {
            ClusterManifestError::Damaged { path: path.to_owned(), reason: error.to_string() }
        }
        _ => ClusterManifestError::Io { path: path.to_owned(), error },
    })
}

fn default_ids(options: &ClusterOptions) -> Vec<BrokerId> {
    (1..=i32::from(options.brokers)).map(BrokerId).collect()
}

/// The brokers to add, so that a cluster has as many as the options ask for. Only the number
/// counts: a user may have removed a broker.
fn missing_brokers(contents: &StoredClusterRoster, options: &ClusterOptions) -> Vec<BrokerId> {
    let is_missing = |id: &BrokerId| {
        contents.brokers.iter().chain(&contents.controllers).all(|member| member.id != *id)
    };
    let wanted_count =
        if options.is_broker_count_default { 0 } else { usize::from(options.brokers) };
    let count = wanted_count.saturating_sub(contents.brokers.len());
    if !contents.has_imported_ids && options.broker_ids.is_empty() {
        return default_ids(options).into_iter().filter(is_missing).take(count).collect();
    }

    let named: Vec<BrokerId> = options.broker_ids.iter().copied().filter(is_missing).collect();
    let counts_from_one = options.broker_ids == default_ids(options);
    if named.len() == count && (contents.has_imported_ids || counts_from_one) {
        return named;
    }

    // The options' ids do not fit this cluster, so new brokers get the next free ones.
    let highest = contents.brokers.iter().map(|member| member.id.0).max().unwrap_or(0);
    (highest..i32::MAX).map(|id| BrokerId(id + 1)).filter(is_missing).take(count).collect()
}

/// The roster of a new cluster: its id, nodes and voters. The nodes have no ports and racks yet.
fn new_manifest(options: &ClusterOptions, rng: &mut Prng) -> StoredClusterRoster {
    let ids = if options.broker_ids.is_empty() {
        default_ids(options)
    } else {
        options.broker_ids.clone()
    };
    let mut member = |id: &BrokerId| ManifestBroker {
        id: *id,
        port: 0,
        directory: DirectoryId(rng.uuid()),
        rack: None,
    };
    let brokers: Vec<ManifestBroker> = ids.iter().map(&mut member).collect();

    // A voter that is no broker is a dedicated controller.
    let voter_ids = options.initial_voter_ids(&ids);
    let controllers: Vec<ManifestBroker> =
        voter_ids.iter().filter(|id| !ids.contains(id)).map(member).collect();
    let voters = brokers.iter().chain(&controllers).filter(|member| voter_ids.contains(&member.id));
    let voters = voters.map(|member| (member.id.0, member.directory)).collect();

    StoredClusterRoster {
        cluster_id: options.cluster_id.clone().unwrap_or_else(|| format_cluster_id(rng.uuid())),
        log_dirs: default_log_dir_count(),
        has_imported_ids: ids != default_ids(options),
        brokers,
        controllers,
        voters,
        retention: StoredRetention { is_complete: true, ..StoredRetention::default() },
        owners: FolderOwners::none(),
        users: ProvisionedUsers::default(),
        named_settings: Some(NamedSettings::of(options)),
    }
}

/// An id as Kafka writes it: 22 letters for 16 bytes.
fn format_cluster_id(id: uuid::Uuid) -> String {
    let number = id.as_u128();
    let letter =
        |six_bits: u128| char::from(ALPHABET[usize::try_from(six_bits).expect("six bits")]);

    // 21 letters hold the upper 126 bits. The last letter holds the other two, padded with zeros.
    let upper = (0..21).map(|index| letter((number >> (122 - 6 * index)) & 0b11_1111));
    upper.chain([letter((number & 0b11) << 4)]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn start(
        folder: &Path,
        options: &ClusterOptions,
        rng: &mut Prng,
    ) -> Result<ClusterMembershipFile, ClusterManifestError> {
        let mut manifest = ClusterMembershipFile::open(folder, true, options, rng)?;
        manifest.record_start(manifest.retention().clone(), manifest.owners().clone())?;
        Ok(manifest)
    }

    #[test]
    fn only_a_start_that_asks_for_more_brokers_and_is_not_refused_adds_any() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut rng = Prng::new(1);
        let with_brokers = |brokers| ClusterOptions { brokers, ..ClusterOptions::default() };
        let ids = |manifest: ClusterMembershipFile| {
            manifest.brokers().iter().map(|member| member.id.0).collect::<Vec<_>>()
        };

        start(folder.path(), &with_brokers(1), &mut rng).expect("made");
        ClusterMembershipFile::open(folder.path(), true, &with_brokers(5), &mut rng)
            .expect("read, and then refused");
        let without_number =
            ClusterOptions { is_broker_count_default: true, ..ClusterOptions::default() };
        assert_eq!(ids(start(folder.path(), &without_number, &mut rng).expect("read")), [1]);

        start(folder.path(), &with_brokers(4), &mut rng)
            .expect("grown")
            .remove(BrokerId(2))
            .expect("removed");
        assert_eq!(ids(start(folder.path(), &with_brokers(3), &mut rng).expect("read")), [1, 3, 4]);
    }

    #[test]
    fn the_same_cluster_comes_back_and_may_grow() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut rng = Prng::new(1);
        let options = ClusterOptions { first_port: 0, ..ClusterOptions::default() };
        let mut first = start(folder.path(), &options, &mut rng).expect("made");
        first.set_port(BrokerId(2), 4_711);
        let mut again = start(folder.path(), &options, &mut rng).expect("read");
        assert_eq!(
            (again.contents.clone(), again.initial_voters().len()),
            (first.contents.clone(), 3)
        );
        let directory = DirectoryId(rng.uuid());
        again.replace_disk(BrokerId(1), directory).expect("written");
        let options = ClusterOptions { brokers: 4, first_port: 9_092, ..options };
        let grown = start(folder.path(), &options, &mut rng).expect("read");
        assert_eq!(
            grown.brokers().iter().map(|member| member.port).collect::<Vec<_>>(),
            [9_092, 9_093, 9_094, 9_095]
        );
        assert_eq!((grown.brokers()[0].directory, grown.initial_voters().len()), (directory, 3));
        assert!(grown.brokers().iter().all(|member| member.rack.is_none()));
        let racks = |options: &ClusterOptions| {
            let manifest = start(folder.path(), options, &mut Prng::new(2)).expect("read");
            manifest
                .brokers()
                .iter()
                .map(|member| member.rack.clone().unwrap_or_default())
                .collect::<String>()
        };
        assert_eq!(
            racks(&ClusterOptions { racks: "a,b,c".parse().ok(), ..options.clone() }),
            "abca"
        );
        assert_eq!(
            racks(&ClusterOptions { brokers: 5, ..options.clone() }),
            "abcab",
            "they are kept"
        );
        assert_eq!(racks(&ClusterOptions { racks: Some(Racks::default()), ..options }), "");
        assert_ne!(
            grown.initial_voters()[&BrokerId(1)],
            directory,
            "the first voters never change"
        );
    }

    #[test]
    fn a_folder_keeps_its_ids_and_only_grows_to_the_number_of_brokers() {
        let open = |folder: &Path, brokers: u8, ids: &[i32]| {
            let broker_ids = ids.iter().copied().map(BrokerId).collect();
            let ports = vec![19_092, 29_092];
            let options =
                ClusterOptions { brokers, broker_ids, ports, ..ClusterOptions::default() };
            let manifest = start(folder, &options, &mut Prng::new(1)).expect("opened");
            manifest.brokers().iter().map(|member| (member.id.0, member.port)).collect::<Vec<_>>()
        };
        let [imported, own] = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
        assert_eq!(open(imported.path(), 2, &[0, 7]), [(0, 19_092), (7, 29_092)]);
        assert_eq!(open(imported.path(), 2, &[]), [(0, 19_092), (7, 29_092)]);
        assert_eq!(open(imported.path(), 3, &[]), [(0, 19_092), (7, 29_092), (8, 0)]);
        assert_eq!(open(own.path(), 2, &[]), [(1, 19_092), (2, 29_092)]);
        assert_eq!(open(own.path(), 1, &[0]), [(1, 19_092), (2, 29_092)]);
    }

    #[test]
    fn log_directories_are_kept_and_their_number_only_grows() {
        let folder = tempfile::tempdir().expect("a folder");
        let open = |log_dirs| {
            let options = ClusterOptions { log_dirs, ..ClusterOptions::default() };
            start(folder.path(), &options, &mut Prng::new(1))
                .map(|manifest| manifest.log_dir_count())
        };
        let text = || std::fs::read_to_string(folder.path().join(MANIFEST_FILE)).expect("there");
        assert_eq!(
            (open(None).expect("made"), text().contains("log_dirs")),
            (1, false),
            "the file is as before"
        );
        assert_eq!(
            (open(Some(3)).expect("more"), open(None).expect("kept"), text().contains("log_dirs")),
            (3, 3, true)
        );
        assert_matches!(open(Some(2)), Err(ClusterManifestError::FewerLogDirs { known: 3 }));
    }

    #[test]
    fn an_interrupted_wipe_is_completed() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut rng = Prng::new(1);
        let options = ClusterOptions { first_port: 0, ..ClusterOptions::default() };
        let first = start(folder.path(), &options, &mut rng).expect("made");
        let store = broker_directory(folder.path(), BrokerId(1));
        std::fs::create_dir(&store).expect("made");
        DataFile::create(&wipe_marker_path(folder.path(), BrokerId(1))).expect("made");
        let again = start(folder.path(), &options, &mut rng).expect("read");
        let directories = |manifest: &ClusterMembershipFile| {
            manifest.brokers().iter().map(|member| member.directory).collect::<Vec<_>>()
        };
        let old = directories(&first);
        let new = directories(&again);
        assert!(old[0] != new[0] && old[1..] == new[1..] && !store.exists());
        let third = start(folder.path(), &options, &mut rng).expect("read");
        assert_eq!(directories(&third), new, "once");
    }

    #[test]
    fn an_id_is_written_as_kafka_writes_it() {
        assert_eq!(format_cluster_id(uuid::Uuid::from_u128(1)), "AAAAAAAAAAAAAAAAAAAAAQ");
        assert_eq!(format_cluster_id(uuid::Uuid::from_u128(u128::MAX)), "_____________________w");
    }
}
