//! The topics, groups and errors on the first screen of the scripted cluster.

use super::{NOW_MS, Scenario};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_view::*;

/// The row of a topic above its partitions.
pub(crate) fn topic_row(partitions: &[PartitionRow], is_expanded: bool) -> PartitionRow {
    let worst =
        partitions.iter().min_by_key(|row| (row.isr.len(), row.severity)).expect("a partition");
    let mut summary =
        TopicRowSummary { is_expanded, in_sync: worst.in_sync(), ..Default::default() };
    for replica in partitions.iter().flat_map(|row| &row.replicas) {
        let counts = summary.brokers.entry(replica.broker).or_default();
        counts.replicas += 1;
        counts.leaders += u32::from(replica.role == ReplicaSyncStatus::Leader);
        counts.out_of_sync += u32::from(!replica.in_isr);
        counts.lag_max = counts.lag_max.max(if replica.in_isr { 0 } else { replica.behind });
    }
    PartitionRow {
        name: PartitionName::all_of_topic(&worst.name.topic),
        summary: Some(summary),
        severity: partitions.iter().map(|row| row.severity).min().expect("a partition"),
        records_per_s: Some(partitions.iter().filter_map(|row| row.records_per_s).sum()),
        replicas: Vec::new(),
        ..worst.clone()
    }
}

/// All rows of partitions that are grouped under their topics.
pub(crate) fn group_by_topic(
    mut partitions: Vec<PartitionRow>,
    request: &ViewRequest,
) -> Vec<PartitionRow> {
    partitions.sort_by_key(|row| (row.name.is_internal(), row.name.clone()));
    let topics: Vec<_> = partitions
        .chunk_by(|one, next| one.name.topic == next.name.topic || one.name.is_internal())
        .collect();
    let of_users = topics.iter().filter(|rows| !rows[0].name.is_internal());
    let sizes: Vec<_> =
        of_users.map(|rows| (topic_row(rows, false).severity, rows.len())).collect();
    let fitting = topics_to_expand(&sizes, request.table_rows.saturating_sub(topics.len()));
    let rows = topics.into_iter().enumerate().flat_map(|(index, rows)| {
        let is_opened = request.opened.iter().any(|opened| opened.contains(&rows[0].name.topic));
        let is_expanded = is_opened || fitting.contains(&index) || !request.filter.is_empty();
        [topic_row(rows, is_expanded)]
            .into_iter()
            .chain(rows.iter().filter(move |_| is_expanded).cloned())
    });
    rows.collect()
}

pub(crate) fn group_summaries(groups: GroupsScreenData) -> GroupSummaries {
    let rows = groups.rows.into_iter().map(|row| GroupSummary {
        waiting_records: None,
        topics: vec!["orders".into()],
        age_ms: row.lag.value().map(|lag| lag / 400 * 2_000).filter(|ms| *ms > 0).into(),
        trend: match row.state {
            GroupState::Preparing => GroupLagTrend::Behind,
            GroupState::Empty => GroupLagTrend::Idle,
            _ => GroupLagTrend::KeepsUp,
        },
        cause: None,
        row,
    });
    GroupSummaries { rows: rows.collect(), total: groups.total }
}

/// A chart for each group, in which its lag has tripled in the last columns.
pub(crate) fn client_activity(groups: GroupSummaries, columns: usize) -> ClientActivity {
    let charts = groups.rows.into_iter().map(|group| {
        let lag = group.row.lag.value();
        let value = |column| if column + 2 < columns { lag.map(|lag| lag / 3) } else { lag };
        (ChartSubject::Lag(group.row.name), (0..columns).map(value).collect())
    });
    ClientActivity { charts: charts.collect(), ..ClientActivity::default() }
}

pub(crate) fn client_errors(scenario: Scenario) -> Vec<ClientError> {
    let kind = ClientErrorKind::Response(ErrorCode::NotLeaderOrFollower.code());
    let key = ClientErrorKey {
        client: "shop".into(),
        kind,
        resource: ClientErrorResource::Topic("orders".into()),
    };
    let first_ms = NOW_MS - 2_200;
    let last_ms = NOW_MS - 2_000;
    let error = ClientError {
        key,
        partition: Some(0),
        count: 3,
        first_ms,
        last_ms,
        later_bursts_ms: Vec::new(),
        earlier_count: 0,
        has_recovered: false,
    };
    if scenario == Scenario::Failover { vec![error] } else { Vec::new() }
}
