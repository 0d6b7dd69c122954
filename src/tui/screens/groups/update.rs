//! Keys and mouse of the Groups screen.
//!
//! Invariants: the selection is a name. A change is a line of the command language, shown before it
//! runs.

use super::assignment::{member_key, member_list};
use super::partitions::partition_list;
use super::transactions::transaction_list;
use super::{GroupsPane, paused};
use crate::headline::sentence::HeadlineSeverity;
use crate::list::ListSpec;
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::forms::group_reset::group_reset_form;
use crate::overlays::menu::{Actions, MenuItem};
use crate::pen::width;
use crate::screen::Screen;
use crate::screens::{partition, topics};
use crate::selection::SelectedItem;
use crate::update::actions::open_form;
use crate::update::changes;
use crate::update::toasts::{dismiss_notices, show_refusal, show_toast};
use kafkarium_command::{Command, ConsumeCommand, GroupCommand, quote_word};
use kafkarium_view::{
    GroupDetail, GroupMember, GroupPartitionView, GroupsScreenData, OwnClient, TailStart,
    TopicTailRequest, TransactionRow,
};
use std::sync::Arc;

pub(super) static GROUPS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.groups.list),
    select: |model, index| {
        let name = model.view.groups.as_ref().and_then(|groups| group_name_at(groups, index));
        model.groups.list.select_index(index, name);
        freeze_order(model);
        model.groups.pane = GroupsPane::List;
        model.groups.reset_details();
        Vec::new()
    },
};

pub(super) static MEMBERS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.groups.members),
    select: |model, index| {
        let ids = selected_group(model)
            .map(|group| member_list(model, &model.view, group).keys(|it| Arc::clone(&it.id)));
        model.groups.members.select_among(ids.unwrap_or_default(), index);
        model.groups.pane = GroupsPane::Members;
        Vec::new()
    },
};

pub(super) static PARTITIONS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.groups.partitions),
    select: |model, index| {
        let names = selected_group(model)
            .map(|group| partition_list(model, group).keys(|it| it.name.clone()));
        model.groups.partitions.select_among(names.unwrap_or_default(), index);
        model.groups.pane = GroupsPane::Partitions;
        Vec::new()
    },
};

pub(super) static DELIVERED: ListSpec =
    ListSpec::without_selection(|model| Some(&mut model.groups.delivered));

pub(super) static TRANSACTIONS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.groups.transactions),
    select: |model, index| {
        let ids = model
            .view
            .groups
            .as_ref()
            .map(|groups| transaction_list(model, groups).keys(|it| Arc::clone(&it.id)));
        model.groups.transactions.select_among(ids.unwrap_or_default(), index);
        model.groups.pane = GroupsPane::Transactions;
        Vec::new()
    },
};

/// Opens the list, and sorts the groups again.
pub(super) fn open_sorted(model: &mut Model) -> Vec<Cmd> {
    model.screen = Screen::Groups;
    model.groups.pane = GroupsPane::List;
    model.groups.is_member_open = false;
    model.groups.list.is_order_frozen = false;
    Vec::new()
}

/// Opens the list with a group selected.
pub(crate) fn show_group(model: &mut Model, name: Arc<str>) {
    model.screen = Screen::Groups;
    model.groups.pane = GroupsPane::List;
    model.groups.list.filter.clear();
    model.groups.list.select_item(name);
    model.groups.reset_details();
}

/// Keeps the groups in the order of the last view.
fn freeze_order(model: &mut Model) {
    if let Some(ranks) = model.view.groups.as_ref().and_then(|groups| groups.ranks.clone()) {
        model.groups.ranks = Some(ranks);
        model.groups.list.is_order_frozen = true;
    }
}

/// The name of the group at an index, if the view has it.
fn group_name_at(groups: &GroupsScreenData, index: usize) -> Option<Arc<str>> {
    groups.rows.get(index.checked_sub(groups.first_row)?).map(|row| Arc::clone(&row.name))
}

pub(super) fn has_groups(model: &Model) -> bool {
    model.view.groups.as_ref().is_some_and(|groups| groups.known > 0)
}

/// The name of the highlighted group.
pub(super) fn selected_name(model: &Model) -> Option<&str> {
    let name = model.groups.list.current()?;
    model.view.groups.as_ref()?.rows.iter().any(|row| row.name == *name).then_some(name)
}

/// The details of the selected group, if the view has them. Beside a lesson they are those of any
/// group, until the one of the lesson exists.
pub(crate) fn selected_group(model: &Model) -> Option<&GroupDetail> {
    let detail = model.view.groups.as_ref()?.detail.as_deref()?;
    let is_selected = model.groups.list.current() == Some(&detail.name);
    (is_selected || model.screen == Screen::Learn).then_some(detail)
}

pub(super) fn selected_member(model: &Model) -> Option<&GroupMember> {
    member_list(model, &model.view, selected_group(model)?).selected_row().copied()
}

/// The selected member, if it is a consumer that commands can pause, slow or kill.
fn selected_own_member(model: &Model) -> Option<&GroupMember> {
    let group = selected_group(model)?;
    let member = selected_member(model)?;
    let is_member = |client: &OwnClient| {
        client.name == member.client && client.group.as_ref() == Some(&group.name)
    };

    // An incident has started its consumers itself, and its view does not list them.
    (conceals_cause(model) || model.view.own_clients.iter().any(is_member)).then_some(member)
}

fn conceals_cause(model: &Model) -> bool {
    let incident = model.view.lesson.as_ref().and_then(|lesson| lesson.incident);
    incident.is_some_and(|phase| phase.conceals_cause())
}

/// The selected partition, at first the one with the largest lag.
fn selected_partition(model: &Model) -> Option<&GroupPartitionView> {
    partition_list(model, selected_group(model)?).selected_row().copied()
}

fn selected_transaction(model: &Model) -> Option<&TransactionRow> {
    transaction_list(model, model.view.groups.as_ref()?).selected_row().copied()
}

/// The topic of the selected partition.
pub(crate) fn selected_topic(model: &Model) -> Option<Arc<str>> {
    selected_partition(model).map(|partition| Arc::clone(&partition.name.topic))
}

/// Opens the form that resets the group's offsets: in the selected partition if that has the focus,
/// else in its topic.
pub(super) fn open_reset_offsets_form(model: &mut Model) -> Vec<Cmd> {
    let Some(group) = selected_group(model) else { return Vec::new() };
    let topics = topics_of_group(model, group);
    let target = match selected_partition(model) {
        Some(partition)
            if model.groups.pane == GroupsPane::Partitions && !group.is_share_group() =>
        {
            partition.name.to_string()
        }
        _ => topics.first().map(ToString::to_string).unwrap_or_default(),
    };

    let form = group_reset_form(&group.name, topics, &target, &model.view);
    open_form(model, form)
}

/// Opens the records of the selected partition at the group's committed offset: the first one that
/// it has not processed.
pub(super) fn open_committed_record(model: &mut Model) -> Vec<Cmd> {
    let Some(partition) = selected_partition(model) else { return Vec::new() };
    let Some(offset) = partition.committed else {
        let reason = format!("The group has no known offset in {}.", partition.name);
        return show_refusal(model, &reason);
    };

    vec![Cmd::OpenRecords(TopicTailRequest {
        topic: partition.name.topic.to_string(),
        from: TailStart::Offset(offset),
        partitions: vec![partition.name.partition],
        ..TopicTailRequest::default()
    })]
}

/// The topics that a group reads, that of the selected partition first.
fn topics_of_group(model: &Model, group: &GroupDetail) -> Vec<Arc<str>> {
    let committed = group.partitions.iter().map(|partition| &partition.name);
    let shared = group.shared.iter().map(|share| &share.name);
    let mut topics = Vec::from_iter(selected_topic(model));
    for name in committed.chain(shared) {
        if !topics.contains(&name.topic) {
            topics.push(Arc::clone(&name.topic));
        }
    }
    topics
}

/// Opens the Topics screen on the group's first topic, and names its others.
pub(super) fn open_group_topics(model: &mut Model) -> Vec<Cmd> {
    let Some(group) = selected_group(model) else { return Vec::new() };
    let name = Arc::clone(&group.name);
    let topics = topics_of_group(model, group);
    let Some(first) = topics.first() else {
        return show_refusal(model, &format!("{name} has read no topic yet."));
    };

    if topics.len() > 1 {
        show_toast(
            model,
            HeadlineSeverity::Notice,
            format!("{name} reads {}.", topics.join(", ")),
            String::new(),
        );
    }
    topics::show_topic(model, Arc::clone(first))
}

pub(crate) fn delete_command(group: &str) -> String {
    Command::Group(GroupCommand::delete(group)).to_string()
}

fn describe_command(group: &str) -> String {
    Command::Group(GroupCommand::Describe { name: group.to_owned() }).to_string()
}

fn transaction_command(verb: &str, transaction: &TransactionRow) -> String {
    format!("transaction {verb} {}", quote_word(&transaction.id))
}

/// Deletes the selected group, after a confirmation.
pub(super) fn delete_group(model: &mut Model) -> Vec<Cmd> {
    Vec::from_iter(selected_name(model).map(delete_command).map(Cmd::Run))
}

pub(super) fn has_actions(model: &Model) -> bool {
    selected_name(model).is_some() || model.groups.pane == GroupsPane::Transactions
}

/// The commands on the selected group, member or transaction.
pub(super) fn actions(model: &Model) -> Actions {
    let actions = match model.groups.pane {
        GroupsPane::Members => match selected_own_member(model) {
            Some(member) => Some(changes::consumer_actions(&member.client)),
            None => selected_name(model).map(group_actions),
        },
        GroupsPane::Transactions => selected_transaction(model).map(|transaction| Actions {
            title: format!("Transaction {}", transaction.id),
            items: vec![
                MenuItem::command(
                    'i',
                    "describe",
                    "its state and partitions",
                    transaction_command("describe", transaction),
                ),
                MenuItem::command(
                    'A',
                    "abort",
                    "its producer is fenced",
                    transaction_command("abort", transaction),
                ),
            ],
        }),
        GroupsPane::List | GroupsPane::Partitions => selected_name(model).map(group_actions),
    };
    actions.unwrap_or_default()
}

/// The commands on a group, on every screen.
pub(crate) fn group_actions(group: &str) -> Actions {
    let items = vec![
        MenuItem::command('i', "describe", "members, offsets and lag", describe_command(group)),
        MenuItem::command('D', "delete", "with its committed offsets", delete_command(group)),
    ];
    Actions { title: format!("Group {group}"), items }
}

/// The panes that have something to select. The details of a member replace the partitions.
pub(super) fn panes(model: &Model) -> Vec<GroupsPane> {
    let group = selected_group(model);
    let has_members =
        group.is_some_and(|group| !group.members.is_empty() || !model.groups.evicted.is_empty());
    let has_partitions =
        !model.groups.is_member_open && group.is_some_and(|group| !group.partitions.is_empty());
    let has_transactions =
        model.view.groups.as_ref().is_some_and(|groups| groups.transactional_ids > 0);

    let mut panes = vec![GroupsPane::List];
    panes.extend(has_members.then_some(GroupsPane::Members));
    panes.extend(has_partitions.then_some(GroupsPane::Partitions));
    panes.extend(has_transactions.then_some(GroupsPane::Transactions));
    panes
}

/// Gives the focus to the next pane, or the one before.
pub(super) fn cycle_pane(model: &mut Model, is_forward: bool) -> Vec<Cmd> {
    let panes = panes(model);
    let now = panes.iter().position(|pane| *pane == model.groups.pane).unwrap_or(0);
    let step = if is_forward { 1 } else { panes.len() - 1 };
    model.groups.pane = panes[(now + step) % panes.len()];

    // The partitions keep their places from now on, although their lags change.
    if model.groups.pane == GroupsPane::Partitions && model.groups.partitions.selected.is_none() {
        return (PARTITIONS.select)(model, 0);
    }
    Vec::new()
}

/// One step up: closes a member, removes the filter of a pane, returns to the groups, and then
/// opens the Cluster screen.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) || std::mem::take(&mut model.groups.is_member_open) {
        return Vec::new();
    }

    let groups = &mut model.groups;
    let had_filter = match groups.pane {
        GroupsPane::List => groups.list.clear_filter(),
        GroupsPane::Members => groups.members.clear_filter(),
        GroupsPane::Partitions => groups.partitions.clear_filter(),
        GroupsPane::Transactions => groups.transactions.clear_filter(),
    };
    if !had_filter && std::mem::take(&mut groups.pane) == GroupsPane::List {
        model.screen = Screen::Cluster;
    }
    Vec::new()
}

/// Opens the details of a member or the selected partition, or describes a group without members or
/// a transaction.
pub(super) fn open_selected(model: &mut Model) -> Vec<Cmd> {
    match model.groups.pane {
        GroupsPane::List if selected_member(model).is_none() => {
            return Vec::from_iter(selected_name(model).map(describe_command).map(Cmd::Submit));
        }
        GroupsPane::List => {
            model.groups.pane = GroupsPane::Members;
            model.groups.is_member_open = true;
        }
        GroupsPane::Members => model.groups.is_member_open = !model.groups.is_member_open,
        GroupsPane::Partitions => {
            if let Some((name, offset)) =
                selected_partition(model).map(|it| (it.name.clone(), it.committed))
            {
                partition::open_at_offset(model, Some(name), offset);
            }
        }
        GroupsPane::Transactions => {
            return Vec::from_iter(
                selected_transaction(model)
                    .map(|it| Cmd::Submit(transaction_command("describe", it))),
            );
        }
    }
    Vec::new()
}

/// The consumer that `p` acts on, and whether it is paused: the selected member, or in other panes
/// the consumer that was paused last, preferably in the selected group.
pub(super) fn pause_target(model: &Model) -> Option<(&str, bool)> {
    let group = selected_group(model)?;
    if model.groups.pane == GroupsPane::Members {
        return selected_own_member(model)
            .map(|member| (&*member.client, paused::is_paused(&model.view, group, member)));
    }
    let newest = |group| paused::paused_consumers(&model.view, group).next();
    newest(Some(&*group.name)).or_else(|| newest(None)).map(|name| (name, true))
}

/// Pauses one of the program's own consumers after showing the effect, or resumes it.
pub(super) fn toggle_consumer_pause(model: &mut Model) -> Vec<Cmd> {
    let Some((name, is_paused)) = pause_target(model) else {
        if model.groups.pane != GroupsPane::Members {
            return Vec::new();
        }
        return show_refusal(model, "Only consumers that kafkarium has started can be paused.");
    };
    let name = name.to_owned();

    if conceals_cause(model) {
        // The view of an incident has no faults, so the user has to choose.
        return changes::open_menu(model, changes::consumer_actions(&name));
    }

    if is_paused {
        return vec![Cmd::Submit(Command::Consume(ConsumeCommand::Resume { name }).to_string())];
    }
    changes::preview_or_run(
        model,
        "p",
        Command::Consume(ConsumeCommand::Pause { name }).to_string(),
        true,
    )
}

/// A new view has the name of a selected group beyond the last window. An empty pane loses the
/// keys.
pub(super) fn on_view(model: &mut Model) -> Vec<Cmd> {
    let view = Arc::clone(&model.view);
    let Some(groups) = &view.groups else {
        model.groups.list.is_order_frozen = false;
        return Vec::new();
    };

    // An attached cluster has no order until it has measured the lags. Until then, the first row
    // stays selected.
    let list = &mut model.groups.list;
    let is_measuring = view
        .host
        .attached
        .as_ref()
        .is_some_and(|status| status.is_loading || status.unmeasured_groups > 0);
    let is_untouched =
        list.index == 0 && !list.is_index_pending && model.groups.pane == GroupsPane::List;
    if groups.ranks.is_some()
        && is_measuring
        && is_untouched
        && model.overlays.is_empty()
        && model.screen == Screen::Groups
    {
        list.selected = None;
    } else if groups.known > 0 {
        freeze_order(model);
    }

    let list = &mut model.groups.list;
    let before = list.selected.clone();
    let names = Vec::from_iter(groups.rows.iter().map(|row| &row.name));
    list.measure_names(names.iter().map(|name| width(name)), names.len() == groups.total);
    if model.screen == Screen::Groups {
        let detailed = groups.detail.as_ref().map(|group| (groups.selected_index, &group.name));
        list.sync_window(groups.total, (groups.first_row, &names), detailed);
    } else {
        // A lesson selects its group before it exists.
        list.index = groups.selected_index;
    }

    // Members and partitions belong to their group.
    if list.selected != before {
        model.groups.reset_details();
        if model.groups.pane != GroupsPane::Transactions {
            model.groups.pane = GroupsPane::List;
        }
    }
    if let Some(group) = &groups.detail
        && selected_group(model).is_some()
    {
        paused::update_rows(&mut model.groups, &view, group);
    }

    let panes = panes(model);
    model.groups.is_member_open &= panes.contains(&GroupsPane::Members);
    if !panes.contains(&model.groups.pane) {
        model.groups.pane = GroupsPane::List;
    }
    Vec::new()
}

/// Keeps the selection on the highlighted member, partition or transaction.
pub(super) fn resolve_selection(model: &mut Model) -> Vec<SelectedItem> {
    let group =
        model.groups.list.current().map(|name| SelectedItem::Named("group", Arc::clone(name)));
    let mut items = Vec::from_iter(group);

    match (model.groups.pane, selected_group(model), &model.view.groups) {
        (GroupsPane::Members, Some(group), _) => {
            let highlighted = member_list(model, &model.view, group)
                .highlighted(|member| member_key(model, member));
            model.groups.members.keep(highlighted);

            let client = selected_member(model).map(|member| Arc::clone(&member.client));
            items.extend(client.map(|name| SelectedItem::Named("consumer", name)));
        }
        (GroupsPane::Partitions, Some(group), _) => {
            let highlighted =
                partition_list(model, group).highlighted(|partition| partition.name.clone());
            model.groups.partitions.keep(highlighted);
        }
        // Until the view has all transactions, a missing one may still exist.
        (GroupsPane::Transactions, _, Some(groups))
            if groups.transactions.len() >= groups.transactional_ids =>
        {
            let highlighted =
                transaction_list(model, groups).highlighted(|row| Arc::clone(&row.id));
            items.extend(
                highlighted.clone().map(|(_, id)| SelectedItem::Named("transactional id", id)),
            );
            model.groups.transactions.keep(highlighted);
        }
        _ => {}
    }
    items
}
