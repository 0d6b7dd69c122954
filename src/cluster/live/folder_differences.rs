//! Compares the cluster in a data folder with the options of a start, and names each difference
//! with its remedy.
//!
//! Not here: topics (`initial_topics.rs`), and the folder's owners and retention (`config`).

use crate::roster::ClusterMembershipFile;
use kafkarium_base::format::{format_counted_noun, inflect};
use kafkarium_command::values::join_ids;
use kafkarium_config::options::ClusterOptions;
use kafkarium_protocol::ids::BrokerId;

const KEEPS: &str = "the cluster in the data folder keeps";
/// The remedy for what a cluster cannot change.
const NEW_CLUSTER: &str = "use --data DIR or --ephemeral";

/// Puts the differences before the other warnings of the options. A new cluster has none.
pub(crate) fn report(manifest: &ClusterMembershipFile, options: &mut ClusterOptions) {
    if manifest.earlier_brokers().is_empty() {
        return;
    }

    let ids: Vec<BrokerId> = manifest.brokers().iter().map(|member| member.id).collect();
    if options.is_broker_count_default && ids.len() != usize::from(options.brokers) {
        options
            .notices
            .push(format!("the data folder has {} from an earlier start", name_brokers(&ids)));
    }

    let differences = [
        describe_added_brokers(manifest, &ids),
        describe_kept_brokers(manifest, &ids, options),
        describe_kept_quorum(manifest, options),
        describe_kept_cluster_id(manifest, options),
    ];
    options.warnings.splice(..0, differences.into_iter().flatten());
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
        "the data folder had only {}, so this start adds {} for good: {commands} remove one",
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
    let remedy = match surplus.as_slice() {
        [only] if can_remove => format!("run {}", removal_commands(*only)),
        [first, others @ ..] if can_remove => {
            format!("run {}, and the same for {}", removal_commands(*first), join_ids(others))
        }
        _ => NEW_CLUSTER.to_owned(),
    };
    Some(format!("{KEEPS} its brokers {}: for {wanted}, {remedy}", join_ids(ids)))
}

fn describe_kept_quorum(
    manifest: &ClusterMembershipFile,
    options: &ClusterOptions,
) -> Option<String> {
    // A number of voters alone asks for no dedicated controller.
    let wanted_dedicated =
        usize::from(options.dedicated_controllers.or(options.controllers.map(|_| 0))?);
    let dedicated = manifest.controllers().len();
    if wanted_dedicated != dedicated {
        let kept = format_counted_noun(dedicated, "dedicated controller");
        return Some(format!(
            "{KEEPS} its roles, with {kept}: for {wanted_dedicated}, {NEW_CLUSTER}"
        ));
    }

    let voters: Vec<BrokerId> = manifest.initial_voters().keys().copied().collect();
    let wanted_count = usize::from(options.controllers?) + wanted_dedicated;
    if wanted_count != voters.len() {
        let wanted = format_counted_noun(wanted_count, "voter");
        return Some(format!(
            "{KEEPS} its quorum of {}: for {wanted}, {NEW_CLUSTER}",
            voters.len()
        ));
    }

    let wanted = &options.controller_ids;
    (!wanted.is_empty() && *wanted != voters).then(|| {
        format!("{KEEPS} its voters {}: for {}, {NEW_CLUSTER}", join_ids(&voters), join_ids(wanted))
    })
}

fn describe_kept_cluster_id(
    manifest: &ClusterMembershipFile,
    options: &ClusterOptions,
) -> Option<String> {
    let own = manifest.cluster_id();
    let wanted = options.cluster_id.as_ref().filter(|id| *id != own)?;
    Some(format!("{KEEPS} its id {own}: for {wanted}, {NEW_CLUSTER}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::prng::Prng;

    /// The warnings of a start on the folder of four brokers, of which three vote.
    fn warnings_of(mut options: ClusterOptions) -> Vec<String> {
        let folder = tempfile::tempdir().expect("a folder");
        let open = |options: &ClusterOptions| {
            ClusterMembershipFile::open(folder.path(), true, options, &mut Prng::new(1))
                .expect("opened")
        };
        let mut first = open(&ClusterOptions { brokers: 4, ..ClusterOptions::default() });
        first.record_start(first.retention().clone(), first.owners().clone()).expect("stored");

        report(&open(&options), &mut options);
        options.warnings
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
                &["for 1 broker, use --data", "for 1 voter"],
            ),
            (ClusterOptions { cluster_id: Some("other".to_owned()), ..same }, &["for other"]),
        ] {
            let warnings = warnings_of(options);
            let has_all =
                warnings.iter().zip(expected).all(|(warning, part)| warning.contains(part));
            assert!(has_all && warnings.len() == expected.len(), "{warnings:?}");
        }
    }
}
