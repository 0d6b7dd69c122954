//! The rows of the list of clients: their order, their errors, and which of them get the room.
//!
//! Invariants: producers come first, then the groups with their built-in members, and last the
//! errors of clients without a row. An error moves no row. One that clients retry leaves once
//! their requests succeed again.
//!
//! Not here: how a row is drawn (`clients`).

use super::state::ClientRow;
use crate::layout::ScreenLayout;
use crate::list::{Cell, Column, HostSortKey, List, ListOrder};
use crate::model::Model;
use crate::theme::ColorRole;
use kafkarium_view::{
    ClientError, ClientErrorKey, ClientErrorResource, ClientErrorSeverity, ClusterView, GroupState,
    GroupSummary, GroupSummaryOrder, GroupSummarySort, OwnClient, ProducerSummary, Rate,
    short_client_id,
};
use std::sync::Arc;

/// The names of the producers' orders.
const BY_NAME: &str = "name";
const BY_RATE: &str = "rate";

/// A client repeats a request that has failed within this time, in milliseconds.
const RETRY_MS: u64 = 2_000;

/// What a row shows.
#[derive(Clone, Copy)]
pub(super) enum ClientItem<'a> {
    Load(&'a OwnClient),
    Producer(&'a ProducerSummary),
    Group(&'a GroupSummary),
    /// A built-in member, and whether the list has its group.
    Member {
        client: &'a OwnClient,
        is_below_group: bool,
    },
    /// An error of a client without a row.
    Error(&'a ClientError),
}

impl<'a> ClientItem<'a> {
    /// Its identity, which the selection keeps.
    pub(super) fn row(self) -> ClientRow {
        match self {
            ClientItem::Load(client) | ClientItem::Member { client, .. } => {
                ClientRow::of_own_client(client)
            }
            ClientItem::Producer(producer) => {
                ClientRow::Producer(Arc::clone(&producer.application))
            }
            ClientItem::Group(group) => ClientRow::Group(Arc::clone(&group.row.name)),
            ClientItem::Error(error) => ClientRow::Error(error.key.clone()),
        }
    }

    /// The name that Pipelines has for it.
    pub(super) fn name(self, view: &'a ClusterView) -> &'a str {
        let name = match self {
            ClientItem::Load(client) | ClientItem::Member { client, .. } => &client.name,
            ClientItem::Producer(producer) => &producer.application,
            ClientItem::Group(group) => &group.row.name,
            ClientItem::Error(error) => {
                match view.client_activity.applications.get(&error.key.client) {
                    Some(application) => application,
                    None => short_client_id(&error.key.client),
                }
            }
        };
        if name.is_empty() { "(no name)" } else { name }
    }

    /// The records per second of a producer.
    pub(super) fn rate(self) -> Option<Rate> {
        match self {
            ClientItem::Load(load) => Some(load.acked_per_s),
            ClientItem::Producer(producer) => Some(producer.records_per_s),
            _ => None,
        }
    }

    /// How many acknowledged records a producer has lost; `None` if no loss is known.
    pub(super) fn lost(self, view: &'a ClusterView) -> Option<u64> {
        self.rate().and(view.client_activity.lost.get(self.name(view)).copied())
    }

    /// Its recent errors, the worst first. A group has those of all its members.
    pub(super) fn errors(self, view: &'a ClusterView) -> impl Iterator<Item = &'a ClientError> {
        view.health.client_errors.iter().filter(move |error| self.has_error(view, &error.key))
    }

    /// Those of them that its row shows.
    pub(super) fn unresolved_errors(
        self,
        view: &'a ClusterView,
    ) -> impl Iterator<Item = &'a ClientError> {
        self.errors(view).filter(|error| !is_resolved(view, error))
    }

    /// Whether an error belongs in its row. Unrelated programs share a default client id, so the
    /// resource has to fit too.
    pub(super) fn has_error(self, view: &ClusterView, error: &ClientErrorKey) -> bool {
        use ClientErrorResource::{Group, Topic};

        match (self, &error.resource) {
            (ClientItem::Load(client) | ClientItem::Member { client, .. }, _) => {
                client.client_id() == error.client
            }
            (ClientItem::Producer(producer), _) if !is_of_producer(error, producer) => false,
            (ClientItem::Producer(_), Group(_)) => false,
            // Its topics are only those that have accepted a record.
            (ClientItem::Producer(producer), Topic(topic)) => {
                producer.topics.contains(topic) || groups_with_error(view, error).next().is_none()
            }
            (ClientItem::Producer(_), _) => true,
            (ClientItem::Group(group), Group(name)) => group.row.name == *name,
            (ClientItem::Group(group), Topic(topic)) => {
                let mut members = view.client_activity.members.iter();
                group.topics.contains(topic)
                    && members.any(|one| {
                        error.is_of_client(&one.client_id) && one.group == group.row.name
                    })
            }
            (ClientItem::Group(_), _) => false,
            (ClientItem::Error(own), _) => own.key == *error,
        }
    }
}

fn is_of_producer(error: &ClientErrorKey, producer: &ProducerSummary) -> bool {
    producer.client_ids.iter().any(|id| error.is_of_client(id))
}

fn groups_with_error<'a>(
    view: &'a ClusterView,
    error: &ClientErrorKey,
) -> impl Iterator<Item = &'a GroupSummary> {
    groups(view).iter().filter(move |group| ClientItem::Group(group).has_error(view, error))
}

/// The errors that the list shows, the worst first.
pub(super) fn unresolved_errors(view: &ClusterView) -> impl Iterator<Item = &ClientError> {
    view.health.client_errors.iter().filter(|error| !is_resolved(view, error))
}

/// Whether clients retry an error, it has ended, and its client works: that has transferred records
/// of the topic since, is in its stable group, or writes again after an error of no topic.
fn is_resolved(view: &ClusterView, error: &ClientError) -> bool {
    let is_final = error.key.kind.meaning().severity == ClientErrorSeverity::Final;
    if is_final || view.at_ms < error.last_ms + RETRY_MS {
        return false;
    }

    let key = &error.key;
    let is_member = |group: &GroupSummary| {
        let mut members = view.client_activity.members.iter();
        group.row.state == GroupState::Stable
            && members.any(|one| key.is_of_client(&one.client_id) && one.group == group.row.name)
    };
    if error.has_recovered || groups_with_error(view, key).any(is_member) {
        return true;
    }

    let mut loads = view.own_clients.iter().filter(|load| !load.acked_per_s.is_zero());
    let producers = view.client_activity.producers.iter();
    let mut others = producers.filter(|producer| !producer.records_per_s.is_zero());
    !matches!(key.resource, ClientErrorResource::Topic(_))
        && (loads.any(|load| key.is_of_client(&load.client_id()))
            || others.any(|producer| is_of_producer(key, producer)))
}

pub(super) fn groups(view: &ClusterView) -> &[GroupSummary] {
    view.group_summaries.as_ref().map_or(&[], |groups| &groups.rows)
}

/// The built-in clients and the other producers. The picture of a lesson has only groups.
fn clients(view: &ClusterView, frame: ScreenLayout) -> (&[OwnClient], &[ProducerSummary]) {
    if frame.is_lesson_view {
        (&[], &[])
    } else {
        (&view.own_clients, &view.client_activity.producers)
    }
}

/// The number of rows, without those of errors.
pub(super) fn count(view: &ClusterView, frame: ScreenLayout) -> usize {
    let (built_in, producers) = clients(view, frame);
    built_in.len() + producers.len() + groups(view).len()
}

/// All rows, in the order in which keys move through them.
pub(super) fn items<'a>(
    model: &'a Model,
    view: &'a ClusterView,
    frame: ScreenLayout,
) -> Vec<ClientItem<'a>> {
    let (built_in, producers) = clients(view, frame);
    let (mut members, loads): (Vec<_>, Vec<_>) =
        built_in.iter().partition(|client| client.group.is_some());

    let loads = loads.into_iter().map(ClientItem::Load);
    let producers = loads.chain(producers.iter().map(ClientItem::Producer));
    let mut items = List::new(producer_sort_columns(view), producers)
        .sorted_unless_frozen(&model.cluster.producers, |item| item.row())
        .keys(|item| *item);

    for group in groups(view) {
        let own = members.extract_if(.., |client| client.group.as_ref() == Some(&group.row.name));
        items.push(ClientItem::Group(group));
        items.extend(own.map(|client| ClientItem::Member { client, is_below_group: true }));
    }
    let others = members.into_iter();
    items.extend(others.map(|client| ClientItem::Member { client, is_below_group: false }));

    for error in unresolved_errors(view) {
        if !items.iter().any(|item| item.has_error(view, &error.key)) {
            items.push(ClientItem::Error(error));
        }
    }
    items
}

/// The claim of a row to the room, the strongest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    /// Groups and producers take turns, each in their order.
    Turn {
        number: usize,
        is_producer: bool,
    },
    Member,
    Error,
}

/// The indexes of the items that get one of `room` rows, in ascending order. The selected item is
/// among them, and so is the first group, which is the worst unless the user has sorted them.
pub(super) fn choose_rows(
    items: &[ClientItem<'_>],
    selected: Option<usize>,
    room: usize,
) -> Vec<usize> {
    let mut ranked = Vec::with_capacity(items.len());
    let mut group_count = 0;
    for (index, item) in items.iter().enumerate() {
        let priority = match item {
            ClientItem::Load(_) | ClientItem::Producer(_) => {
                Priority::Turn { number: index, is_producer: true }
            }
            ClientItem::Group(_) => Priority::Turn { number: group_count, is_producer: false },
            ClientItem::Member { .. } => Priority::Member,
            ClientItem::Error(_) => Priority::Error,
        };
        group_count += usize::from(matches!(item, ClientItem::Group(_)));
        ranked.push((priority, index));
    }
    ranked.sort_unstable();
    let mut chosen = Vec::from_iter(ranked.into_iter().map(|(_, index)| index));

    // A selection beyond those rows brings its neighbours along, and a member its group.
    if let Some(selected) = selected
        && !chosen.iter().take(room).any(|index| *index == selected)
    {
        let first_group = items.iter().position(|item| matches!(item, ClientItem::Group(_)));
        let pinned = [Some(selected), group_index(items, selected), first_group];
        chosen.sort_by_key(|index| {
            let rank = pinned.iter().position(|pinned| *pinned == Some(*index));
            let is_other_member =
                group_index(items, *index).is_some_and(|one| Some(one) != pinned[1]);
            (rank.unwrap_or(pinned.len()), is_other_member, index.abs_diff(selected))
        });
    }

    chosen.truncate(room);
    chosen.sort_unstable();
    chosen
}

/// The index of the group above a member; `None` for any other row.
fn group_index(items: &[ClientItem<'_>], index: usize) -> Option<usize> {
    let ClientItem::Member { is_below_group: true, .. } = items[index] else { return None };
    items[..index].iter().rposition(|item| matches!(item, ClientItem::Group(_)))
}

/// The values by which producers are sorted.
fn producer_sort_columns<'a>(view: &'a ClusterView) -> Vec<Column<'a, ClientItem<'a>>> {
    vec![
        Column::name(BY_NAME, move |item: &ClientItem<'a>| {
            Cell::new(item.name(view), ColorRole::Text)
        }),
        Column::number(BY_RATE, |item: &ClientItem<'a>| {
            let rate = item.rate().map(|rate| rate.thousandths().into());
            Cell::new("", ColorRole::Text).sorted_as(rate)
        }),
    ]
}

/// The orders that `s` goes through, from the last to the first, while a row is selected.
pub(super) fn orders(selected: &ClientRow) -> Vec<ListOrder> {
    let order = |heading: &str, is_descending, sort: Option<GroupSummarySort>| ListOrder {
        heading: heading.to_owned(),
        is_descending,
        host_key: sort.map(HostSortKey::GroupSummaries),
    };

    match selected {
        ClientRow::Load(_) | ClientRow::Producer(_) => {
            vec![order(BY_NAME, false, None), order(BY_RATE, true, None)]
        }
        ClientRow::Group(_) | ClientRow::Consumer(_) => vec![
            order(BY_NAME, false, Some(GroupSummarySort::Name)),
            order("state", false, Some(GroupSummarySort::WorstFirst)),
            order("members", true, Some(GroupSummarySort::Members)),
            order("lag", true, Some(GroupSummarySort::Lag)),
            order("age", true, Some(GroupSummarySort::Age)),
        ],
        ClientRow::Error(_) => Vec::new(),
    }
}

/// The order in which the host has to sort the groups. By their state, the worst comes first.
pub(super) fn host_order(order: &ListOrder) -> GroupSummaryOrder {
    let Some(HostSortKey::GroupSummaries(sort)) = order.host_key else {
        return GroupSummaryOrder::default();
    };
    GroupSummaryOrder { sort, is_descending: order.is_descending }
}
