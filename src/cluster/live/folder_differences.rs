//! Compares the cluster in a data folder with the options of a start, and names each difference
//! with its consequence and its remedy.
//!
//! Not here: topics (`initial_topics.rs`), and the folder's owners and retention (`config`).

use crate::roster::ClusterMembershipFile;
use kafkarium_base::format::{format_counted_noun, inflect};
use kafkarium_command::quote_word;
use kafkarium_command::values::join_ids;
use kafkarium_config::StartMessages;
use kafkarium_config::options::{ClusterOptions, DataDirLocation};
use kafkarium_protocol::ids::BrokerId;

const KEEPS: &str = "the cluster in the data folder keeps";
/// The smallest quorum that survives the loss of a voter.
const FAULT_TOLERANT_VOTERS: usize = 3;

/// Puts the differences before the other warnings. A new cluster has none.
pub(crate) fn report(
    manifest: &ClusterMembershipFile,
    options: &ClusterOptions,
    messages: &mut StartMessages,
) {
    if manifest.earlier_brokers().is_empty() {
        return;
    }

    let ids: Vec<BrokerId> = manifest.brokers().iter().map(|member| member.id).collect();
    if options.is_broker_count_default && ids.len() != usize::from(options.brokers) {
        messages
            .notices
            .push(format!("the data folder has {} from an earlier start", name_brokers(&ids)));
    }

    let differences = [
        // The console shows only the first warning.
        describe_small_quorum(manifest, options),
        describe_added_brokers(manifest, &ids),
        describe_kept_brokers(manifest, &ids, options),
        describe_kept_quorum(manifest, options),
        describe_kept_cluster_id(manifest, options),
    ];
    messages.warnings.splice(..0, differences.into_iter().flatten());
}

/// The remedy for what a cluster cannot change.
fn new_cluster_remedy(options: &ClusterOptions) -> String {
    let data_option = match &options.data_location {
        DataDirLocation::Folder(folder) => {
            format!(" --data {}", quote_word(&folder.to_string_lossy()))
        }
        DataDirLocation::Default | DataDirLocation::Ephemeral => String::new(),
    };
    format!(
        "use --ephemeral or another --data, or delete all data with `kafkarium data \
         reset{data_option}`"
    )
}

/// What follows from the voters of the folder.
fn describe_fault_tolerance(manifest: &ClusterMembershipFile) -> String {
    let voters: Vec<BrokerId> = manifest.initial_voters().keys().copied().collect();
    let node = if manifest.controllers().is_empty() { "broker" } else { "node" };
    match voters[..] {
        [only] => format!("it cannot survive the loss of {node} {only}"),
        [first, second] => format!("it cannot survive the loss of {node} {first} or {second}"),
        _ => {
            let spare = voters.len().saturating_sub(1) / 2;
            format!("it survives the loss of {}", format_counted_noun(spare, "voter"))
        }
    }
}

/// Reports that a new cluster with these options would survive the loss of any broker, and this one
/// does not. [`describe_kept_quorum`] handles options that name the voters.
fn describe_small_quorum(
    manifest: &ClusterMembershipFile,
    options: &ClusterOptions,
) -> Option<String> {
    let voters = manifest.initial_voters().len();
    let wanted = usize::from(options.voter_count());
    let has_default_quorum = options.controllers.is_none() && manifest.controllers().is_empty();
    if !has_default_quorum || voters >= wanted || manifest.brokers().len() < FAULT_TOLERANT_VOTERS {
        return None;
    }

    Some(format!(
        "{KEEPS} its quorum of {voters} and its topics' replicas, so {}: for {wanted} voters, {}",
        describe_fault_tolerance(manifest),
        new_cluster_remedy(options)
    ))
}

/// `the broker 1`, `the brokers 1,2`.
fn name_brokers(ids: &[BrokerId]) -> String {
    format!("the {} {}", inflect("broker", ids.len() == 1), join_ids(ids))
}

fn removal_commands(id: BrokerId) -> String {
    format!("`kafkarium drain {id}` and `kafkarium broker remove {id}`")
}

fn describe_added_brokers(manifest: &ClusterMembershipFile, ids: &[BrokerId]) -> Option<String> {
    let earlier = manifest.earlier_brokers();
    let added: Vec<BrokerId> = ids.iter().copied().filter(|id| !earlier.contains(id)).collect();
    let commands = removal_commands(*added.last()?);
    Some(format!(
        "the data folder had only {}, so this start adds {} for good, without replicas of \
         existing topics: {commands} remove one",
        name_brokers(earlier),
        name_brokers(&added)
    ))
}

fn describe_kept_brokers(
    manifest: &ClusterMembershipFile,
    ids: &[BrokerId],
    options: &ClusterOptions,
) -> Option<String> {
    let (wanted, surplus): (String, Vec<BrokerId>) = match options.broker_ids.as_slice() {
        [] if options.is_broker_count_default || ids.len() <= usize::from(options.brokers) => {
            return None;
        }
        [] => (
            format_counted_noun(options.brokers, "broker"),
            ids[usize::from(options.brokers)..].to_vec(),
        ),
        named if named == ids => return None,
        named => (join_ids(named), ids.iter().copied().filter(|id| !named.contains(id)).collect()),
    };

    // A voter cannot be removed, and a removal gives no broker another id.
    let can_remove = surplus.iter().all(|id| !manifest.initial_voters().contains_key(id))
        && ids.len() - surplus.len() == usize::from(options.brokers);
    let removal = match surplus.as_slice() {
        [only] if can_remove => format!("run {}, or ", removal_commands(*only)),
        [first, others @ ..] if can_remove => {
            format!("run {}, and the same for {}, or ", removal_commands(*first), join_ids(others))
        }
        _ => String::new(),
    };
    Some(format!(
        "{KEEPS} its brokers {}, so all of them start: for {wanted}, {removal}{}",
        join_ids(ids),
        new_cluster_remedy(options)
    ))
}

fn describe_kept_quorum(
    manifest: &ClusterMembershipFile,
    options: &ClusterOptions,
) -> Option<String> {
    // A number of voters alone asks for no dedicated controller.
    let wanted_dedicated =
        usize::from(options.dedicated_controllers.or(options.controllers.map(|_| 0))?);
    let dedicated = manifest.controllers().len();
    let tolerance = describe_fault_tolerance(manifest);
    let remedy = new_cluster_remedy(options);

    if wanted_dedicated != dedicated {
        let kept = format_counted_noun(dedicated, "dedicated controller");
        return Some(format!(
            "{KEEPS} its roles, with {kept}, so {tolerance}: for {wanted_dedicated}, {remedy}"
        ));
    }

    let voters: Vec<BrokerId> = manifest.initial_voters().keys().copied().collect();
    let wanted_count = usize::from(options.controllers?) + wanted_dedicated;
    if wanted_count != voters.len() {
        let wanted = format_counted_noun(wanted_count, "voter");
        return Some(format!(
            "{KEEPS} its quorum of {}, so {tolerance}: for {wanted}, {remedy}",
            voters.len()
        ));
    }

    let wanted = &options.controller_ids;
    (!wanted.is_empty() && *wanted != voters).then(|| {
        format!(
            "{KEEPS} its voters {}, so only they can be the controller: for {}, {remedy}",
            join_ids(&voters),
            join_ids(wanted)
        )
    })
}

fn describe_kept_cluster_id(
    manifest: &ClusterMembershipFile,
    options: &ClusterOptions,
) -> Option<String> {
    let own = manifest.cluster_id();
    let wanted = options.cluster_id.as_ref().filter(|id| *id != own)?;
    Some(format!(
        "{KEEPS} its id {own}, so clients get that one: for {wanted}, {}",
        new_cluster_remedy(options)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::prng::Prng;

    /// The warnings of a start on the folder of so many brokers, with the default quorum.
    fn warnings_of(brokers: u8, options: ClusterOptions) -> Vec<String> {
        let folder = tempfile::tempdir().expect("a folder");
        let open = |options: &ClusterOptions| {
            ClusterMembershipFile::open(folder.path(), true, options, &mut Prng::new(1))
                .expect("opened")
        };
        let mut first = open(&ClusterOptions { brokers, ..ClusterOptions::default() });
        first.record_start(first.retention().clone(), first.owners().clone()).expect("stored");

        let mut messages = StartMessages::default();
        report(&open(&options), &options, &mut messages);
        messages.warnings
    }

    #[test]
    fn three_brokers_on_the_folder_of_one_are_reported_as_not_fault_tolerant() {
        let data_location = DataDirLocation::Folder("my data".into());
        let three = ClusterOptions { data_location, ..ClusterOptions::default() };
        let warnings = warnings_of(1, three.clone());
        for part in [
            "cannot survive the loss of broker 1",
            "--ephemeral or another --data",
            "`kafkarium data reset --data 'my data'`",
        ] {
            assert!(warnings[0].contains(part), "{warnings:?}");
        }

        assert!(warnings_of(3, three.clone()).is_empty());
        assert!(warnings_of(1, ClusterOptions { brokers: 1, ..three.clone() }).is_empty());
        assert!(
            warnings_of(1, ClusterOptions { is_broker_count_default: true, ..three }).is_empty()
        );
    }

    #[test]
    fn each_difference_is_named_with_a_remedy_that_can_work() {
        let same = ClusterOptions { brokers: 4, controllers: Some(3), ..ClusterOptions::default() };
        for (options, expected) in [
            (same.clone(), &[][..]),
            (ClusterOptions { is_broker_count_default: true, ..ClusterOptions::default() }, &[]),
            (ClusterOptions { brokers: 5, ..same.clone() }, &["adds the broker 5"]),
            (ClusterOptions { brokers: 3, ..same.clone() }, &["`kafkarium broker remove 4`"]),
            (
                ClusterOptions { brokers: 1, controllers: Some(1), ..same.clone() },
                &["for 1 broker, use --ephemeral", "for 1 voter"],
            ),
            (ClusterOptions { cluster_id: Some("other".to_owned()), ..same }, &["for other"]),
        ] {
            let warnings = warnings_of(4, options);
            let has_all =
                warnings.iter().zip(expected).all(|(warning, part)| warning.contains(part));
            assert!(has_all && warnings.len() == expected.len(), "{warnings:?}");
        }
    }
}
