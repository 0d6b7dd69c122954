//! Diagnoses why a group falls behind, or makes no progress.
//!
//! Invariants: the consumer's own work is invisible, so it is the cause only if no other one fits.
//! The rates of a slow reader come from the marks that have decided that its lag grows.

use super::super::coordinators::format_member_count;
use super::super::groups::{
    COMMIT_DELAY_MS, Growth, LagRates, MARKERS_MAX, PartitionLagTrend, REBALANCES_MIN,
    REBALANCES_WINDOW_MS,
};
use super::Diagnoser;
use super::certain_diagnosis;
use kafkarium_base::format::{format_duration, format_thousands, inflect};
use kafkarium_command::quote_word;
use kafkarium_engine::group;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    BrokerState, ClientError, ClientErrorKind, ClientErrorResource, ClusterProblemDiagnosis,
    DiagnosisCause, FaultSuspect, GroupDetail, GroupLagDiagnosis, GroupLagTrend, GroupMember,
    GroupPartitionView, GroupState, GroupSummaries, GroupSummaryOrder, GroupsScreenData,
    LONG_TRANSACTION_MS, Measured, PartitionName, Rate, StuckGroup, StuckReason,
    shorten_member_ids,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A member fetches at the end of a topic if its last record is younger than this, in milliseconds.
const FETCH_DELAY_MAX_MS: u64 = 2_000;
/// How many groups are diagnosed for a view.
const CANDIDATES_MAX: usize = 8;

/// A hot partition gets this many times the records of the average other one.
const HOT_FACTOR: u64 = 3;
/// A sentence names at most this many members, or transactions.
const NAMED_MEMBERS_MAX: usize = 3;

/// The cause of a lag.
struct LagCause {
    cause: DiagnosisCause,
    suspects: Vec<FaultSuspect>,
    summary: String,
}

impl LagCause {
    fn new(cause: DiagnosisCause, suspect: FaultSuspect, summary: String) -> LagCause {
        LagCause { cause, suspects: vec![suspect], summary }
    }

    /// A certain diagnosis, still without its symptom and its time.
    fn into_diagnosis(self) -> ClusterProblemDiagnosis {
        certain_diagnosis(self.cause, self.suspects, String::new(), self.summary, 0)
    }
}

/// A group that falls behind.
struct LaggingGroup {
    detail: GroupDetail,
    /// Its partitions, the largest lag first.
    partitions: Vec<PartitionLagTrend>,
    /// How many of the first ones fall behind.
    behind_count: usize,
    /// The names of those, and of the stalled partitions without a commit, which have no trend.
    behind: Vec<PartitionName>,
    /// It is empty, and does not commit without members either.
    has_no_consumer: bool,
}

impl LaggingGroup {
    fn partition(&self, name: &PartitionName) -> Option<&GroupPartitionView> {
        find_partition(&self.detail, name)
    }

    fn partitions_falling_behind(&self) -> &[PartitionLagTrend] {
        &self.partitions[..self.behind_count]
    }

    /// The member that reads a partition alone.
    fn owner(&self, name: &PartitionName) -> Option<&GroupMember> {
        if self.detail.is_share_group() && self.detail.members.len() > 1 {
            return None;
        }
        self.detail.members.get(self.partition(name)?.owner?)
    }

    /// The subject of a sentence about a member, or else about the whole group.
    fn subject(&self, member: Option<&GroupMember>) -> String {
        member.map_or_else(
            || "It".to_owned(),
            |member| format!("Its member {}", self.detail.member_name(member)),
        )
    }

    /// The reader of the partition that is furthest behind, with all its partitions.
    fn worst_reader(&self) -> (Option<&GroupMember>, Vec<&PartitionLagTrend>) {
        let member = self.partitions.first().and_then(|worst| self.owner(&worst.name));
        let id_of = |member: Option<&GroupMember>| member.map(|member| Arc::clone(&member.id));
        let is_read = |trend: &&PartitionLagTrend| id_of(self.owner(&trend.name)) == id_of(member);
        (member, self.partitions.iter().filter(is_read).collect())
    }

    /// The rates of that reader, if its marks show that it takes less than is written.
    fn slow_rates(&self) -> Option<LagRates> {
        let rates: LagRates = self.worst_reader().1.iter().filter_map(|trend| trend.rates).sum();
        (rates.taken < rates.written).then_some(rates)
    }

    /// The clients that read the partitions that fall behind, or the group if they are not known.
    fn suspect_consumers(&self) -> Vec<FaultSuspect> {
        let reads = |owns: &[_]| self.behind.iter().any(|name| owns.contains(name));
        let members = self
            .detail
            .members
            .iter()
            .filter(|member| !member.client.is_empty() && reads(&member.owns));
        let clients: BTreeSet<_> =
            members.map(|one| FaultSuspect::Client { client: Arc::clone(&one.client) }).collect();
        if clients.is_empty() { vec![self.group_suspect()] } else { clients.into_iter().collect() }
    }

    fn group_suspect(&self) -> FaultSuspect {
        FaultSuspect::Group { group: Arc::clone(&self.detail.name) }
    }
}

fn find_partition<'a>(
    group: &'a GroupDetail,
    name: &PartitionName,
) -> Option<&'a GroupPartitionView> {
    let index = group.partitions.binary_search_by(|one| one.name.cmp(name)).ok()?;
    Some(&group.partitions[index])
}

fn format_number(value: u64) -> String {
    format_thousands(i64::try_from(value).unwrap_or(i64::MAX))
}

fn is_unstable_offset(error: &ClientError) -> bool {
    error.key.kind == ClientErrorKind::Response(ErrorCode::UnstableOffsetCommit.code())
}

/// `1,204 records`.
fn format_records(count: u64) -> String {
    format!("{} {}", format_number(count), inflect("record", count == 1))
}

impl Diagnoser<'_> {
    /// The worst groups that fall behind and are not idle, then the selected group if it falls
    /// behind too.
    pub(in crate::observation) fn lagging_groups(
        &self,
        view: Option<&GroupsScreenData>,
    ) -> Vec<GroupLagDiagnosis> {
        let mut names = self.groups.lagging_group_names(CANDIDATES_MAX, false, self.time.at_ms);
        names.retain(|name| !self.groups.is_idle(name, self.time.at_ms));

        let selected =
            view.and_then(|view| view.detail.as_ref()).map(|detail| Arc::clone(&detail.name));
        let selected = selected.filter(|name| !names.contains(name));
        names.iter().chain(&selected).filter_map(|name| self.diagnose_lag(name)).collect()
    }

    /// At most `limit` groups that fall behind, with idle ones, and with those whose lag is in
    /// partitions without a leader.
    pub(in crate::observation) fn all_lagging_groups(
        &self,
        limit: usize,
    ) -> Vec<GroupLagDiagnosis> {
        let has_leaderless = self.partitions.health_counts().no_leader > 0;
        let names = self.groups.lagging_group_names(limit, has_leaderless, self.time.at_ms);
        names.iter().filter_map(|name| self.diagnose_lag(name)).collect()
    }

    /// At most `limit` groups that make no progress and are not `lagging`, the longest wait first.
    pub(in crate::observation) fn stuck_groups(
        &self,
        limit: usize,
        lagging: &[GroupLagDiagnosis],
    ) -> Vec<StuckGroup> {
        let lookups = self.clients.group_lookups();
        let is_lagging = |stuck: &StuckGroup| lagging.iter().any(|one| one.group == stuck.name);
        let stuck = self.groups.stuck_groups(&lookups).chain(self.groups_blocked_from_start());
        let stuck = stuck.filter(|stuck| !is_lagging(stuck));

        let mut stuck = Vec::from_iter(stuck.take(limit));
        stuck.sort_by_key(|one| std::cmp::Reverse(one.stalled_ms));
        for one in &mut stuck {
            one.diagnosis = self.diagnose_stuck_group(one);
        }
        stuck
    }

    /// The groups that have waited long for stable offsets, before their commit interval is known.
    /// Their commits alone would give a verdict only much later.
    pub(in crate::observation) fn groups_blocked_from_start(&self) -> Vec<StuckGroup> {
        let to_stuck_group = |(name, behind): (Arc<str>, u64)| {
            let stalled_ms = self.unstable_offsets_ms(&name)? / 1_000 * 1_000;
            if stalled_ms < LONG_TRANSACTION_MS {
                return None;
            }

            let detail = self.groups.detail(&name, &self.clients.group_lookups())?;
            let assigned =
                Vec::from_iter(detail.partitions.iter().filter(|one| one.owner.is_some()));
            let partition = assigned.first()?.name.clone();
            let partitions = assigned.len();
            let reason = StuckReason::NoCommit;
            Some(StuckGroup {
                name,
                partition,
                partitions,
                stalled_ms,
                behind,
                reason,
                diagnosis: None,
            })
        };

        // Most clusters have no such error, and need no pass over their groups.
        if !self.client_errors.series.iter().any(is_unstable_offset) {
            return Vec::new();
        }
        self.groups.without_commit_interval().filter_map(to_stuck_group).collect()
    }

    /// Why a group commits nothing; `None` if its symptom says all that is known.
    pub(in crate::observation) fn diagnose_stuck_group(
        &self,
        stuck: &StuckGroup,
    ) -> Option<ClusterProblemDiagnosis> {
        let needs_cause = match stuck.reason {
            StuckReason::NoCommit => true,
            // The first transaction of a group can be the one that stays open.
            StuckReason::NeverCommitted => self.unstable_offsets_ms(&stuck.name).is_some(),
            _ => false,
        };
        if !needs_cause {
            return None;
        }
        let group = self.lagging_group(&stuck.name, |_, partition| partition.stalled_ms > 0)?;

        let diagnosis = self.diagnose_consumers(&group, || {
            let suspects = group.suspect_consumers();
            let subject = match &suspects[..] {
                [FaultSuspect::Client { client }] => format!("Its member {client}"),
                _ => "A member".to_owned(),
            };
            let summary = format!("{subject} is slow, stuck, or gets no records.");
            LagCause { cause: DiagnosisCause::StuckConsumer, suspects, summary }
        });
        let since_ms = self.time.at_ms;
        Some(ClusterProblemDiagnosis { symptom: stuck.symptom(), since_ms, ..diagnosis })
    }

    /// The first `count` groups of an order, some with the cause of a growing lag. `known` has
    /// diagnoses of this moment.
    pub(in crate::observation) fn group_summaries(
        &self,
        count: usize,
        order: GroupSummaryOrder,
        known: &[GroupLagDiagnosis],
    ) -> GroupSummaries {
        let mut groups =
            self.groups.summaries(count, order, self.time.at_ms, &self.clients.group_lookups());

        // A group that cannot read one of its partitions does not keep up, even before its lag has
        // a trend.
        let has_leaderless = self.partitions.health_counts().no_leader > 0;
        for group in groups
            .rows
            .iter_mut()
            .take(CANDIDATES_MAX)
            .filter(|group| has_leaderless && group.trend == GroupLagTrend::KeepsUp)
        {
            if self
                .diagnose_lag(&group.row.name)
                .is_some_and(|lagging| lagging.diagnosis.cause == DiagnosisCause::NoLeader)
            {
                group.trend = GroupLagTrend::Behind;
            }
        }

        // Between two rare commits, only the fetches show how far a group is. A throttled consumer
        // commits rarely too.
        for group in
            groups.rows.iter_mut().filter(|group| group.age_ms.value() > Some(COMMIT_DELAY_MS))
        {
            if !matches!(group.trend, GroupLagTrend::KeepsUp | GroupLagTrend::AwaitsCommit) {
                continue;
            }
            if self.fetches_newest_records(&group.row.name) {
                group.age_ms = Measured::AtMost(FETCH_DELAY_MAX_MS);
            } else if group.age_ms.value() > Some(2 * COMMIT_DELAY_MS) {
                group.trend = GroupLagTrend::AwaitsCommit;
            }
        }

        for group in groups
            .rows
            .iter_mut()
            .filter(|group| group.trend == GroupLagTrend::Grows)
            .take(CANDIDATES_MAX)
        {
            let known = known.iter().find(|known| known.group == group.row.name).cloned();
            let diagnosis = known
                .or_else(|| self.diagnose_lag(&group.row.name))
                .map(|lagging| lagging.diagnosis);
            group.cause =
                diagnosis.filter(|diagnosis| diagnosis.is_certain).map(|diagnosis| diagnosis.cause);
        }

        for group in groups.rows.iter_mut().filter(|one| one.row.state == GroupState::NoCoordinator)
        {
            let status = self.groups.group_status(&group.row.name, &self.clients.group_lookups());
            let coordinator = status.and_then(|status| self.brokers.get(status.coordinator));
            if coordinator.is_some_and(|broker| broker.is_unreachable()) {
                group.cause = Some(DiagnosisCause::BrokerUnreachable);
            }
        }
        groups
    }

    /// Why a group falls behind; `None` if it does not, as far as is known.
    pub(in crate::observation) fn diagnose_lag(&self, name: &str) -> Option<GroupLagDiagnosis> {
        let is_growing = self.groups.is_lag_growing(name);
        let deleted = self.groups.deleted_unread(name);
        if !is_growing && deleted == 0 && self.partitions.health_counts().no_leader == 0 {
            return None;
        }

        let group = self.lagging_group(name, |trend, partition| {
            partition.stalled_ms > 0 || (trend.growth.is_some() && trend.is_behind())
        })?;
        let lag: u64 = group.partitions.iter().map(|trend| trend.lag).sum();
        let age_ms = self.groups.oldest_record_age(name, self.time.at_ms);
        let age_ms = if age_ms.value() >= Some(1_000) { age_ms } else { Measured::Unknown };
        let mut diagnosis = match self.leaderless_cause(&group) {
            Some(cause) => cause.into_diagnosis(),
            None if deleted > 0 => self.diagnose_deleted_records(&group, deleted, is_growing),
            None if is_growing && lag > 0 => self.diagnose_growing_lag(&group),
            None => return None,
        };

        let records = format_records(lag);
        // Nothing is written to a partition without a leader.
        let grows = if is_growing && diagnosis.cause != DiagnosisCause::NoLeader {
            ", and its lag grows"
        } else {
            ""
        };
        let is_last_known = self.groups.has_last_known_lag(name, &self.clients.group_lookups());
        diagnosis.symptom = match age_ms {
            _ if is_last_known => {
                format!("{name} is {records} behind by the last known offsets{grows}.")
            }
            Measured::Unknown => format!("{name} is {records} behind{grows}."),
            _ => {
                let age = age_ms.describe(|ms| format_duration(ms / 1_000 * 1_000));
                format!("{name} is {age} behind ({records}){grows}.")
            }
        };
        diagnosis.since_ms = self.time.at_ms;
        if self.groups.is_idle(name, self.time.at_ms) {
            diagnosis.details.push(
                "It has been idle for long: `group delete` removes a group that is not needed."
                    .to_owned(),
            );
        }
        Some(GroupLagDiagnosis {
            group: Arc::clone(&group.detail.name),
            lag: if is_last_known {
                Measured::Old { value: lag, age_ms: None }
            } else {
                Measured::Current(lag)
            },
            age_ms,
            diagnosis,
        })
    }

    fn lagging_group(
        &self,
        name: &str,
        is_behind: impl Fn(&PartitionLagTrend, &GroupPartitionView) -> bool,
    ) -> Option<LaggingGroup> {
        let mut detail = self.groups.detail(name, &self.clients.group_lookups())?;
        self.clients.fill_read_replicas(&mut detail);
        let is_behind = |trend: &PartitionLagTrend| {
            find_partition(&detail, &trend.name)
                .map_or_else(|| trend.is_behind(), |partition| is_behind(trend, partition))
        };

        let mut partitions = self.groups.lag_trends(name);
        partitions.sort_by_cached_key(|trend| {
            (!is_behind(trend), trend.growth.is_none(), std::cmp::Reverse(trend.lag))
        });
        let uncommitted = Vec::from_iter(
            detail.partitions.iter().filter(|one| one.stalled_ms > 0 && one.committed.is_none()),
        );

        // If none is behind by the commit interval, the one with the largest lag counts.
        let behind_count = partitions.iter().filter(|trend| is_behind(trend)).count();
        let behind_count = behind_count.max(1).min(partitions.len());
        let with_trend = partitions[..behind_count].iter().map(|trend| &trend.name);
        let behind = with_trend.chain(uncommitted.iter().map(|one| &one.name)).cloned().collect();
        let has_no_consumer = self.groups.has_no_consumer(name, self.time.at_ms);
        Some(LaggingGroup { detail, partitions, behind_count, behind, has_no_consumer })
    }

    fn diagnose_deleted_records(
        &self,
        group: &LaggingGroup,
        deleted: u64,
        is_growing: bool,
    ) -> ClusterProblemDiagnosis {
        let cause = DiagnosisCause::RecordsDeleted;
        // No broker reports what has moved the start of a log.
        let summary =
            format!("The brokers have deleted {} of its unread records.", format_number(deleted));

        let cause_of_lag = is_growing.then(|| self.diagnose_growing_lag(group).summary);
        let details = cause_of_lag.into_iter().chain(advice(group, cause)).collect();
        ClusterProblemDiagnosis {
            details,
            ..LagCause::new(cause, group.group_suspect(), summary).into_diagnosis()
        }
    }

    fn diagnose_growing_lag(&self, group: &LaggingGroup) -> ClusterProblemDiagnosis {
        self.diagnose_consumers(group, || {
            stuck_consumer_cause(group)
                .or_else(|| hot_partition_cause(group))
                .unwrap_or_else(|| slow_consumer_cause(group))
        })
    }

    /// The first cause that is observed directly, or else the one that `infer` takes from the
    /// group's partitions. It is certain if no other suspect remains.
    fn diagnose_consumers(
        &self,
        group: &LaggingGroup,
        infer: impl FnOnce() -> LagCause,
    ) -> ClusterProblemDiagnosis {
        let known = self
            .client_link_cause(group)
            .or_else(|| self.refused_commit_cause(group))
            .or_else(|| self.pending_offsets_cause(group))
            .or_else(|| self.rebalance_cause(group))
            .or_else(|| no_member_cause(group))
            .or_else(|| self.quota_cause(group))
            .or_else(|| self.open_transaction_cause(group))
            .or_else(|| self.suspected_pending_offsets_cause(group));
        let is_inferred = known.is_none();
        let found = known.unwrap_or_else(infer);
        let cause = found.cause;
        let mut diagnosis = found.into_diagnosis();

        let alternatives = match cause {
            DiagnosisCause::OpenTransaction if self.is_attached => group.suspect_consumers(),
            _ if is_inferred => self.unexcluded_lag_suspects(group, cause),
            _ => Vec::new(),
        };
        let has_several_transactions =
            cause == DiagnosisCause::OpenTransaction && diagnosis.suspects.len() > 1;
        diagnosis.is_certain = alternatives.is_empty() && !has_several_transactions;
        diagnosis.suspects.extend(alternatives);

        diagnosis.details.extend(self.follower_read(group));
        if cause == DiagnosisCause::SlowConsumer {
            diagnosis.details.extend(other_slow_members(group));
        }
        diagnosis.details.extend(advice(group, cause));
        if cause == DiagnosisCause::OpenTransaction {
            diagnosis.details.push(describe_abort(&diagnosis.suspects));
        }
        if cause == DiagnosisCause::StuckConsumer
            && group.behind_count == group.partitions.len()
            && self.fetches_newest_records(&group.detail.name)
        {
            diagnosis.details.push(
                "Its members still fetch the newest records, so the processing or the commit has \
                 stopped."
                    .to_owned(),
            );
        }
        diagnosis
    }

    /// A partition that falls behind and is read from a follower (KIP-392), in a sentence. A
    /// consumer stays with a follower that is out of sync until its metadata expires.
    fn follower_read(&self, group: &LaggingGroup) -> Option<String> {
        group.behind.iter().find_map(|name| {
            let follower = group.partition(name)?.follower?;
            let state = &self.partitions.by_name(&name.topic, name.partition)?.state;
            let sync = if state.isr.contains(&follower) { "" } else { " that is out of sync" };
            Some(format!("It reads {name} from broker {follower}, a follower{sync} (client.rack)."))
        })
    }

    /// Whether every member is seen to fetch at the end of its topics. That never ends an alarm:
    /// librdkafka also fetches ahead for an application that hangs.
    fn fetches_newest_records(&self, group: &str) -> bool {
        let mut assignments = self
            .groups
            .members(group)
            .iter()
            .flat_map(|member| member.owns.iter().map(move |(topic, _)| (member, topic)))
            .peekable();
        assignments.peek().is_some()
            && assignments.all(|(member, topic)| {
                let topic = self.image.topic_ids.get(topic.as_str());
                let timestamp_ms =
                    topic.and_then(|id| self.traffic.last_fetched_timestamp_ms(group, member, *id));
                timestamp_ms.is_some_and(|ms| self.time.wall_ms.abs_diff(ms) < FETCH_DELAY_MAX_MS)
            })
    }

    fn leader_of(&self, trend: &PartitionLagTrend) -> Option<BrokerId> {
        self.partitions
            .by_name(&trend.name.topic, trend.name.partition)?
            .active_leader(self.liveness)
    }

    /// A partition that the group has not read to its end, and that has had no leader for longer
    /// than an election takes.
    fn leaderless_cause(&self, group: &LaggingGroup) -> Option<LagCause> {
        let is_leaderless = |trend: &&PartitionLagTrend| {
            let partition = self.partitions.by_name(&trend.name.topic, trend.name.partition);
            let Some(partition) = partition else { return false };
            trend.lag > 0
                && self.leader_of(trend).is_none()
                && self.time.at_ms >= partition.severity_since_ms + COMMIT_DELAY_MS
        };
        let mut leaderless = group.partitions.iter().filter(is_leaderless);
        let partition = leaderless.next()?.name.clone();

        let summary = match leaderless.count() {
            0 => format!("{partition} has no leader, so it cannot be read."),
            others => {
                format!("{} of its partitions have no leader, so they cannot be read.", others + 1)
            }
        };
        Some(LagCause::new(
            DiagnosisCause::NoLeader,
            FaultSuspect::Partition { partition },
            summary,
        ))
    }

    /// The partition of the group's coordinator, if it has too few in-sync replicas for a commit.
    fn refused_commit_cause(&self, group: &LaggingGroup) -> Option<LagCause> {
        let partition = self.refusing_partition_of_group(&group.detail.name)?.name.clone();
        // The acknowledgements of a share group are in another topic.
        if group.detail.is_share_group() {
            return None;
        }

        let summary =
            format!("It cannot join or commit, because {partition} is below min.insync.replicas.");
        let suspect = FaultSuspect::Partition { partition };
        Some(LagCause::new(DiagnosisCause::NotEnoughReplicas, suspect, summary))
    }

    /// A coordinator or leader that clients reach slowly, or not at all.
    fn client_link_cause(&self, group: &LaggingGroup) -> Option<LagCause> {
        let leaders =
            group.partitions_falling_behind().iter().filter_map(|trend| self.leader_of(trend));
        let needed: Vec<BrokerId> = leaders.chain([group.detail.coordinator]).collect();
        let down = self
            .diagnose_io_anomalies()
            .into_iter()
            .filter(|one| one.cause == DiagnosisCause::ClientLinkDown);
        let mut found = down.chain(self.diagnose_slow_client_links());

        // A group without members reads nothing over any link. The link is its cause only if it has
        // made them leave.
        let has_removed_members = |link: &ClusterProblemDiagnosis| {
            link.involves_broker(group.detail.coordinator) && link.since_ms <= group.detail.since_ms
        };
        let link = match no_member_cause(group) {
            Some(_) => found.find(has_removed_members)?,
            None => found.find(|one| needed.iter().any(|id| one.involves_broker(*id)))?,
        };
        Some(LagCause { cause: link.cause, suspects: link.suspects, summary: link.summary })
    }

    /// The cause of a lag if the group has no coordinator, rebalances often, or has been
    /// rebalancing for long.
    fn rebalance_cause(&self, group: &LaggingGroup) -> Option<LagCause> {
        let detail = &group.detail;
        let now_ms = self.time.at_ms;
        let recent =
            detail.rebalances.iter().take_while(|one| now_ms < one.at_ms + REBALANCES_WINDOW_MS);
        let count = recent.filter(|one| one.generation.is_some()).count();
        let lasts_ms = now_ms.saturating_sub(detail.stable_until_ms.unwrap_or(detail.since_ms))
            / 1_000
            * 1_000;

        let window = format_duration(REBALANCES_WINDOW_MS);
        let often = format!("It has rebalanced {count} times in {window}.");
        let summary = match detail.state {
            // A new coordinator is still loading the group, or only this machine lacks its answer.
            GroupState::NoCoordinator
                if self.brokers.get(detail.coordinator).is_some_and(|one| {
                    one.state == BrokerState::Running || one.is_only_listed()
                }) =>
            {
                return None;
            }
            GroupState::NoCoordinator => {
                let broker = detail.coordinator;
                let summary = "It has no coordinator, so it cannot commit.".to_owned();
                return Some(LagCause::new(
                    DiagnosisCause::BrokerDown,
                    FaultSuspect::Broker { broker },
                    summary,
                ));
            }
            // The members of a share group keep reading while others join or leave.
            _ if detail.is_share_group() => return None,
            _ if count >= REBALANCES_MIN && detail.stuck_summary(now_ms).is_some() => often,
            GroupState::Empty if now_ms >= detail.since_ms + COMMIT_DELAY_MS => return None,
            // The rebalances of its start say nothing about a group that has been stable since.
            GroupState::Stable if now_ms >= detail.since_ms + 2 * COMMIT_DELAY_MS => return None,
            _ if count >= REBALANCES_MIN => often,
            GroupState::Stable | GroupState::Empty => return None,
            _ if lasts_ms >= COMMIT_DELAY_MS => {
                format!("It has rebalanced for {}.", format_duration(lasts_ms))
            }
            _ => return None,
        };
        let summary = match describe_awaited_members(detail) {
            Some(awaited) => format!("{summary} {awaited}"),
            None => summary,
        };
        Some(LagCause::new(DiagnosisCause::Rebalances, group.group_suspect(), summary))
    }

    fn quota_cause(&self, group: &LaggingGroup) -> Option<LagCause> {
        let members = group.detail.members.iter();
        let (wait_ms, client) = members
            .map(|one| (self.traffic.max_throttle_ms(&one.client, &one.host), &one.client))
            .max()?;
        let summary = format!(
            "A quota makes {client} wait up to {} after a request.",
            format_duration(wait_ms)
        );
        let suspect = FaultSuspect::Quota { group: Arc::clone(&group.detail.name) };
        (wait_ms > 0).then(|| LagCause::new(DiagnosisCause::Quota, suspect, summary))
    }

    /// A transaction at whose first record the group's commits stop.
    fn open_transaction_cause(&self, group: &LaggingGroup) -> Option<LagCause> {
        if self.groups.reads_uncommitted(&group.detail.name) {
            return None;
        }

        group.partitions_falling_behind().iter().find_map(|trend| {
            let (id, open_ms) = self.transaction_before(group, trend)?;
            if open_ms.value() < Some(COMMIT_DELAY_MS) {
                return None;
            }

            let (subject, suspect) = match id {
                Some(id) => (
                    format!("Transaction {id}"),
                    FaultSuspect::Transaction { transactional_id: id },
                ),
                None => {
                    let partition = trend.name.clone();
                    ("A transaction".to_owned(), FaultSuspect::Partition { partition })
                }
            };
            let open = open_ms.describe(|ms| format_duration(ms / 1_000 * 1_000));
            let summary = format!("{subject} has been open in {} for {open}.", trend.name);
            Some(LagCause::new(DiagnosisCause::OpenTransaction, suspect, summary))
        })
    }

    /// For how long the coordinator has refused a group its offsets, in milliseconds, because a
    /// transaction has committed some and has not ended (KIP-447). `None` if it does not any more.
    fn unstable_offsets_ms(&self, name: &str) -> Option<u64> {
        let errors = self.client_errors.series.iter().filter(|error| {
            is_unstable_offset(error)
                && matches!(&error.key.resource, ClientErrorResource::Group(of) if **of == *name)
                && self.is_repeating(error)
        });
        errors.map(|error| self.time.at_ms.saturating_sub(error.first_ms)).max()
    }

    /// A transaction whose pending offsets keep the group's consumers from starting.
    fn pending_offsets_cause(&self, group: &LaggingGroup) -> Option<LagCause> {
        self.unstable_offsets_ms(&group.detail.name)?;

        // The transaction's coordinator may be down, or may have lost it.
        let effect = "holds offsets of the group";
        self.transactions_with_offsets(group, effect).or_else(|| {
            let summary = format!("An open transaction {effect}.");
            Some(LagCause::new(DiagnosisCause::OpenTransaction, group.group_suspect(), summary))
        })
    }

    /// The same in an attached cluster, which does not report the errors of its clients.
    fn suspected_pending_offsets_cause(&self, group: &LaggingGroup) -> Option<LagCause> {
        let is_advancing = group.partitions_falling_behind().iter().any(|one| one.is_advancing);
        if !self.is_attached || is_advancing || group.detail.is_share_group() {
            return None;
        }
        self.transactions_with_offsets(group, "may hold offsets of the group")
    }

    /// The transactions that have been open for long, and can have committed offsets of the group.
    /// The summary is about the oldest, and ends with its `effect`.
    fn transactions_with_offsets(&self, group: &LaggingGroup, effect: &str) -> Option<LagCause> {
        let name = &group.detail.name;
        let partition = self.partitions.get(group::partition_of(self.image, name)?)?;
        let mut open =
            self.coordinated.transactions_in(self.liveness, &partition.name, self.time.wall_ms);

        // Other groups share that partition. The groups of a producer are known for a while.
        open.retain(|(id, open_ms)| {
            let producers = self.traffic.clients().filter(|(key, _)| key.transactional_id == *id);
            let groups = BTreeSet::from_iter(producers.flat_map(|(_, client)| &client.groups));
            *open_ms >= COMMIT_DELAY_MS && (groups.is_empty() || groups.contains(name))
        });

        let (oldest, open_ms) = open.first()?;
        let time = format_duration(open_ms / 1_000 * 1_000);
        let summary = format!("Transaction {oldest} has been open for {time} and {effect}.");

        let named = open.into_iter().take(NAMED_MEMBERS_MAX);
        let suspects = named.map(|(id, _)| FaultSuspect::Transaction { transactional_id: id });
        Some(LagCause {
            cause: DiagnosisCause::OpenTransaction,
            suspects: suspects.collect(),
            summary,
        })
    }

    /// The transaction that begins at a group's position: its id if that is known, and its age in
    /// milliseconds. An attached cluster does not report whose transaction begins at an offset:
    /// there the group's oldest record must not be younger than the transaction.
    fn transaction_before(
        &self,
        group: &LaggingGroup,
        trend: &PartitionLagTrend,
    ) -> Option<(Option<Arc<str>>, Measured)> {
        let name = &trend.name;
        if self.is_attached
            && let Some((id, open_ms)) = self
                .coordinated
                .transactions_in(self.liveness, name, self.time.wall_ms)
                .into_iter()
                .next()
        {
            let age_ms = group.partition(name).and_then(|partition| partition.age_ms.current());
            let fits = age_ms.is_none_or(|age_ms| age_ms + COMMIT_DELAY_MS >= open_ms);
            if trend.growth == Some(Growth::Blocked) || (fits && !trend.is_advancing) {
                return Some((Some(id), Measured::Current(open_ms)));
            }
        }

        let partition = self.partitions.by_name(&name.topic, name.partition)?;
        if !(0..=MARKERS_MAX).contains(&(partition.open_transaction_offset? - trend.position)) {
            return None;
        }
        let transaction = self.clients.blocking_transaction(partition)?;
        Some((transaction.id, transaction.for_ms))
    }

    /// The causes that look like a slow consumer, and that nothing observed excludes.
    fn unexcluded_lag_suspects(
        &self,
        group: &LaggingGroup,
        cause: DiagnosisCause,
    ) -> Vec<FaultSuspect> {
        // Its commits or fetches may wait for a broker that is at fault itself.
        let leaders =
            group.partitions_falling_behind().iter().filter_map(|trend| self.leader_of(trend));
        let needed: BTreeSet<BrokerId> = leaders.chain([group.detail.coordinator]).collect();
        let of_cluster = self
            .cluster_diagnoses()
            .into_iter()
            .filter(|one| one.cause != DiagnosisCause::CatchingUp);
        let suspects = of_cluster.flat_map(|diagnosis| diagnosis.suspects);
        let mut alternatives = Vec::from_iter(
            suspects.filter(|suspect| needed.iter().any(|id| suspect.involves_broker(*id))),
        );

        if self.is_attached && !self.is_without_quotas {
            alternatives.push(FaultSuspect::Quota { group: Arc::clone(&group.detail.name) });
        }

        // The group keeps up with every other leader.
        let leaders: BTreeSet<_> =
            group.partitions_falling_behind().iter().map(|trend| self.leader_of(trend)).collect();
        let mut others = group.partitions[group.behind_count..]
            .iter()
            .filter(|trend| trend.is_advancing)
            .peekable();
        if leaders.len() == 1
            && let Some(Some(broker)) = leaders.first().copied()
            && cause != DiagnosisCause::HotPartition
            && others.peek().is_some()
            && others.all(|trend| self.leader_of(trend) != Some(broker))
        {
            alternatives.push(FaultSuspect::ClientLink { broker });
        }
        alternatives
    }
}

/// The members for which a rebalance waits, in a sentence; `None` if none is known.
pub(in crate::observation) fn describe_awaited_members(group: &GroupDetail) -> Option<String> {
    let awaited = group.awaited_members();
    let named = awaited.iter().take(NAMED_MEMBERS_MAX);
    let mut names = Vec::from_iter(named.map(|member| group.member_name(member)));
    if awaited.len() > NAMED_MEMBERS_MAX {
        names.push(format!("{} more", awaited.len() - NAMED_MEMBERS_MAX));
    }

    let step = match group.state {
        GroupState::Preparing => "joined again",
        _ => "taken the new assignment",
    };
    Some(match names.split_last()? {
        (only, []) => format!("It waits for {only}, which has not {step}."),
        (last, others) => {
            format!("It waits for {} and {last}, which have not {step}.", others.join(", "))
        }
    })
}

/// Consumers that assign partitions to themselves commit without being members.
fn no_member_cause(group: &LaggingGroup) -> Option<LagCause> {
    let has_stopped = group.partitions.iter().any(|trend| trend.growth == Some(Growth::Stuck));
    let has_none =
        group.has_no_consumer || (group.detail.state == GroupState::Empty && has_stopped);
    has_none.then(|| {
        LagCause::new(
            DiagnosisCause::NoMember,
            group.group_suspect(),
            "It has no member.".to_owned(),
        )
    })
}

/// The only partition that falls behind, if it gets far more records than the others of its topic.
fn hot_partition_cause(group: &LaggingGroup) -> Option<LagCause> {
    let (hot, others) = group.partitions.split_first().filter(|(hot, _)| hot.is_advancing)?;
    let others: Vec<_> = others.iter().filter(|other| other.name.topic == hot.name.topic).collect();
    let written: u64 = others.iter().map(|other| other.written_per_min).sum();
    let lag: u64 = others.iter().map(|other| other.lag).sum();
    let average = written.checked_div(others.len() as u64)?;

    let per_second = |per_minute| Rate::mean(per_minute, 60_000);
    let [rate, usual] =
        per_second(hot.written_per_min).format_pair(per_second(average), format_number);
    let summary = format!("{} is hot: it gets {rate} records/s, the others {usual}.", hot.name);
    let is_hot = hot.written_per_min > average * HOT_FACTOR && hot.lag > lag * HOT_FACTOR;
    is_hot.then(|| {
        LagCause::new(
            DiagnosisCause::HotPartition,
            FaultSuspect::Partition { partition: hot.name.clone() },
            summary,
        )
    })
}

/// A reader that commits nothing, in one partition or in all.
fn stuck_consumer_cause(group: &LaggingGroup) -> Option<LagCause> {
    let stalled = group.detail.partitions.iter().filter(|one| one.stalled_ms > 0);
    let (subject, place, waited_ms) = match stalled.rev().max_by_key(|one| one.stalled_ms) {
        Some(worst) => {
            // Its reader may commit in other partitions, and so may the rest of the group.
            let member = group.owner(&worst.name);
            let mut read = group
                .partitions
                .iter()
                .filter(|trend| member.is_none_or(|member| member.owns.contains(&trend.name)));
            let is_silent = read.any(|trend| trend.unread_ms >= worst.stalled_ms);
            let is_whole = is_silent && (member.is_some() || group.detail.is_share_group());
            let place = if is_whole { String::new() } else { format!(" in {}", worst.name) };
            (group.subject(member), place, worst.stalled_ms)
        }
        // Its present members have not been there for all of that time.
        None => {
            let unread = group.partitions.iter().filter(|one| one.growth == Some(Growth::Stuck));
            let worst = unread.max_by_key(|trend| trend.unread_ms)?;
            (group.subject(None), format!(" in {}", worst.name), worst.unread_ms)
        }
    };

    let waited = format_duration(waited_ms / 1_000 * 1_000);
    let summary = format!("{subject} has committed nothing{place} for {waited} or more.");
    let suspects = group.suspect_consumers();
    Some(LagCause { cause: DiagnosisCause::StuckConsumer, suspects, summary })
}

/// The cause that remains if no other applies: a reader that commits less than is written.
fn slow_consumer_cause(group: &LaggingGroup) -> LagCause {
    let subject = group.subject(group.worst_reader().0);
    let summary = match group.slow_rates() {
        Some(LagRates { taken, written }) => {
            let [taken, written] = taken.format_pair(written, format_number);
            format!("{subject} takes {taken} records/s of {written}.")
        }
        // It was stuck, or has just got its partitions.
        None => format!("{subject} has not caught up yet."),
    };
    LagCause { cause: DiagnosisCause::SlowConsumer, suspects: group.suspect_consumers(), summary }
}

/// How many members fall behind besides the worst one, in a sentence.
fn other_slow_members(group: &LaggingGroup) -> Option<String> {
    let growing = group.partitions.iter().filter(|trend| trend.growth.is_some());
    let members = BTreeSet::from_iter(growing.filter_map(|one| Some(&group.owner(&one.name)?.id)));
    match members.len() {
        0 | 1 => None,
        2 => Some("1 other member falls behind too.".to_owned()),
        count => Some(format!("{} other members fall behind too.", count - 1)),
    }
}

/// The command that ends the transaction which is the first of the suspects.
fn describe_abort(suspects: &[FaultSuspect]) -> String {
    let argument = match suspects.first() {
        Some(FaultSuspect::Transaction { transactional_id }) => {
            format!(" {}", quote_word(transactional_id))
        }
        _ => String::new(),
    };
    format!(
        "Consumers with read_committed wait until it ends: `transaction abort{argument}` ends it."
    )
}

/// What helps, or a further observation.
fn advice(group: &LaggingGroup, cause: DiagnosisCause) -> Option<String> {
    let members = group.detail.members.len();
    let partitions = group.detail.partitions.iter().filter(|one| one.owner.is_some()).count();
    let takes_records = || group.slow_rates().is_some_and(|rates| !rates.taken.is_zero());
    let reads_several = || group.worst_reader().0.is_some_and(|member| member.owns.len() > 1);

    Some(match cause {
        DiagnosisCause::Rebalances | DiagnosisCause::NoMember => {
            format!(
                "Its last rebalance: {}.",
                shorten_member_ids(&group.detail.rebalances.first()?.cause)
            )
        }
        DiagnosisCause::RecordsDeleted => {
            "Retention does that, and so does a DeleteRecords request. \
                                           The group continues as auto.offset.reset defines."
                .to_owned()
        }
        DiagnosisCause::Quota => "`quota list` shows the limits.".to_owned(),
        DiagnosisCause::HotPartition => {
            "More members do not help: one reads a partition. Other keys do.".to_owned()
        }
        DiagnosisCause::SlowConsumer if !takes_records() => return None,
        DiagnosisCause::SlowConsumer if group.detail.is_share_group() => {
            "More members can share the work.".to_owned()
        }
        DiagnosisCause::SlowConsumer if members < partitions && reads_several() => {
            format!(
                "It has {} for {partitions} partitions: more can share the work.",
                format_member_count(members)
            )
        }
        _ => return None,
    })
}
