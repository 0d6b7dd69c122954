//! Keys and mouse of the Groups screen.
//!
//! Invariants: the selection is a name. A change is a line of the command language, shown before it runs.

use super::layout::{GroupsClickTarget, hit_test, partitions_by_lag, selected_partition};
use super::view::list_capacity;
use super::{GroupsPane, GroupsScreen, paused};
use crate::headline::sentence::HeadlineSeverity;
use crate::layout::ScreenLayout;
use crate::list::{SelectionMove, scroll_offset_for};
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::{Dialog, group_reset::GroupResetForm};
use crate::screen::Screen;
use crate::screens::{MouseClick, MouseWheel, partition};
use crate::update::actions::{dismiss_notices, open_palette, show_refusal, show_toast};
use crate::update::changes;
use kafkarium_command::values::{RateTimeUnit, RecordRate};
use kafkarium_command::{Command, ConsumeCommand, GroupCommand};
use kafkarium_view::{GroupDetail, GroupMember, GroupsScreenData};
use std::sync::Arc;

/// A key of movement, in the list of the pane.
pub(super) fn on_move(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    if !matches!(to, SelectionMove::Left | SelectionMove::Right) {
        move_selection(model, model.groups.pane, to);
    }
    Vec::new()
}

/// Moves the selection of a pane.
fn move_selection(model: &mut Model, pane: GroupsPane, to: SelectionMove) {
    let view = Arc::clone(&model.view);
    let Some(groups) = &view.groups else { return };
    let detail = groups.detail.as_deref();
    match pane {
        GroupsPane::List => {
            let index = to.target_index(groups.selected_index, groups.total, visible_group_count(model));
            select_group(model, groups, index);
        }
        GroupsPane::Members => {
            select_shown_member(model);
            let rows = detail.into_iter().flat_map(|group| model.groups.member_rows(group));
            let ids = rows.map(|member| Arc::clone(&member.id)).collect();
            model.groups.members.move_selection_in(to, ids, 10);
        }
        GroupsPane::Partitions => {
            let names = detail.into_iter().flat_map(partitions_by_lag).map(|one| one.name.clone());
            model.groups.partitions.move_selection_in(to, names.collect(), 10);
        }
    }
}

/// The number of visible groups.
fn visible_group_count(model: &Model) -> usize {
    model.layout().map_or(10, |frame| usize::from(list_capacity(frame))).max(1)
}

fn select_group(model: &mut Model, groups: &GroupsScreenData, index: usize) {
    let capacity = visible_group_count(model);
    let name = group_name_at(groups, index);
    let GroupsScreen { list, is_member_open, .. } = &mut model.groups;
    list.select_index(index, name);
    list.scroll_to_selection(groups.total, capacity, |_| true);
    *is_member_open = false;
}

/// The name of the group at an index, if the view has it.
fn group_name_at(groups: &GroupsScreenData, index: usize) -> Option<Arc<str>> {
    groups.rows.get(index.checked_sub(groups.first_row)?).map(|row| Arc::clone(&row.name))
}

/// Opens the form that resets the group's offsets.
pub(super) fn open_reset_offsets_form(model: &mut Model) -> Vec<Cmd> {
    let Some(group) = selected_group_detail(model) else { return Vec::new() };
    let form = GroupResetForm::new(&group.name, topics_by_lag(&model.groups, group));
    let requests = vec![Cmd::RequestTopics(String::new())].into_iter().chain(form.request_preview()).collect();
    model.overlays.push(Dialog::GroupReset(Box::new(form)));
    requests
}

/// The topics that a group reads: that of the selected partition, then by lag.
fn topics_by_lag(screen: &GroupsScreen, group: &GroupDetail) -> Vec<Arc<str>> {
    let committed = partitions_by_lag(group).into_iter().map(|one| one.name.clone());
    let shared = group.shared.iter().map(|one| one.name.clone());
    let mut topics = Vec::new();
    for name in selected_partition(screen, group).into_iter().chain(committed).chain(shared) {
        if !topics.contains(&name.topic) {
            topics.push(name.topic);
        }
    }
    topics
}

/// Opens the Topics screen on the group's first topic, and names its others.
pub(super) fn open_group_topics(model: &mut Model) -> Vec<Cmd> {
    let Some(group) = selected_group_detail(model) else { return Vec::new() };
    let name = Arc::clone(&group.name);
    let topics = topics_by_lag(&model.groups, group);
    let Some(first) = topics.first() else { return show_refusal(model, &format!("{name} has read no topic yet.")) };
    model.topics.list.filter.clear();
    model.topics.list.select_item(Arc::clone(first));
    model.screen = Screen::Topics;
    if topics.len() > 1 {
        show_toast(model, HeadlineSeverity::Notice, format!("{name} reads {}.", topics.join(", ")), String::new());
    }
    model.records.take().map(|_| Cmd::CloseTail).into_iter().collect()
}

/// Opens the prompt with a command that deletes the group.
pub(super) fn prompt_delete_group(model: &mut Model) -> Vec<Cmd> {
    let command = selected_group_detail(model).map(|group| GroupCommand::Delete { name: group.name.to_string() });
    command.map_or_else(Vec::new, |command| open_palette(model, &Command::Group(command).to_string()))
}

/// Opens the actions on the selected member, or describes the group.
pub(super) fn open_actions(model: &mut Model) -> Vec<Cmd> {
    if model.groups.pane == GroupsPane::Members { open_member_menu(model) } else { run_describe_group(model) }
}

pub(super) fn open_filter(model: &mut Model) -> Vec<Cmd> {
    model.groups.list.start_filter_input();
    Vec::new()
}

/// Sorts by name, or by lag.
pub(super) fn toggle_sort(model: &mut Model) -> Vec<Cmd> {
    model.groups.by_lag = !model.groups.by_lag;
    model.groups.list.first = 0;
    Vec::new()
}

fn run_describe_group(model: &Model) -> Vec<Cmd> {
    let command = selected_group_detail(model).map(|group| GroupCommand::Describe { name: group.name.to_string() });
    command.map(|command| Cmd::Submit(Command::Group(command).to_string())).into_iter().collect()
}

fn selected_group_detail(model: &Model) -> Option<&GroupDetail> {
    model.view.groups.as_ref()?.detail.as_deref()
}

pub(super) fn selected_member(model: &Model) -> Option<&GroupMember> {
    model.groups.selected_member(selected_group_detail(model)?)
}

/// Selects the next pane that is not empty. The details of a member replace the partitions.
pub(super) fn cycle_pane(model: &mut Model, forward: bool) -> Vec<Cmd> {
    let has_members = selected_member(model).is_some();
    let has_partitions =
        !model.groups.is_member_open && selected_group_detail(model).is_some_and(|group| !group.partitions.is_empty());
    let mut panes = vec![GroupsPane::List];
    panes.extend(has_members.then_some(GroupsPane::Members));
    panes.extend(has_partitions.then_some(GroupsPane::Partitions));
    let now = panes.iter().position(|pane| *pane == model.groups.pane).unwrap_or(0);
    let step = if forward { 1 } else { panes.len() - 1 };
    model.groups.pane = panes[(now + step) % panes.len()];
    Vec::new()
}

/// One step up: from a member or a pane to the list, then removes the filter, then opens the Cluster screen.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) {
        return Vec::new();
    }
    let groups = &mut model.groups;
    if groups.is_member_open {
        groups.is_member_open = false;
    } else if groups.pane != GroupsPane::List {
        groups.pane = GroupsPane::List;
    } else if groups.list.filter.is_empty() {
        model.screen = Screen::Cluster;
    } else {
        groups.list.filter.clear();
    }
    Vec::new()
}

/// Opens the members of a group, the details of a member, or the selected partition.
pub(super) fn open_selected(model: &mut Model) -> Vec<Cmd> {
    match model.groups.pane {
        GroupsPane::List if selected_member(model).is_none() => return run_describe_group(model),
        GroupsPane::List => {
            model.groups.pane = GroupsPane::Members;
            model.groups.is_member_open = true;
        }
        GroupsPane::Members => model.groups.is_member_open = !model.groups.is_member_open,
        GroupsPane::Partitions => {
            let Some(name) = selected_group_detail(model).and_then(|group| selected_partition(&model.groups, group))
            else {
                return Vec::new();
            };
            let committed = |group: &GroupDetail| group.partitions.iter().find(|one| one.name == name)?.committed;
            let offset = selected_group_detail(model).and_then(committed);
            partition::open_at_offset(model, Some(name), offset);
        }
    }
    Vec::new()
}

/// The consumer that `p` acts on, and whether it is paused: the selected member, or in other panes the consumer that
/// was paused last, preferably in the selected group.
pub(super) fn pause_target(model: &Model) -> Option<(&str, bool)> {
    let group = selected_group_detail(model)?;
    if model.groups.pane == GroupsPane::Members {
        return selected_member(model).map(|member| (&*member.client, paused::is_paused(&model.view, group, member)));
    }
    let newest = |group| paused::paused_consumers(&model.view, group).next();
    newest(Some(&*group.name)).or_else(|| newest(None)).map(|name| (name, true))
}

/// Pauses or resumes one of the program's own consumers.
pub(super) fn toggle_consumer_pause(model: &mut Model) -> Vec<Cmd> {
    let Some((name, is_paused)) = pause_target(model) else { return Vec::new() };
    let name = name.to_owned();
    if model.view.lesson.as_ref().and_then(|lesson| lesson.incident).is_some_and(|phase| phase.conceals_cause()) {
        // The view of an incident has no faults, so the user has to choose.
        return open_member_menu(model);
    }
    if model.groups.pane == GroupsPane::Members {
        select_shown_member(model);
    }
    let command = if is_paused { ConsumeCommand::Resume { name } } else { ConsumeCommand::Pause { name } };
    vec![Cmd::Submit(Command::Consume(command).to_string())]
}

/// Stores the id of the member that the screen shows as selected, which may be the first one by default.
fn select_shown_member(model: &mut Model) {
    model.groups.members.selected = selected_member(model).map(|member| Arc::clone(&member.id));
}

/// Opens the actions on one of the program's own consumers.
fn open_member_menu(model: &mut Model) -> Vec<Cmd> {
    select_shown_member(model);
    let Some(name) = selected_member(model).map(|member| Arc::clone(&member.client)) else { return Vec::new() };
    let item = |key, text, note, command: fn(String) -> ConsumeCommand| {
        changes::new_menu_item(key, text, note, Command::Consume(command(name.to_string())).to_string())
    };
    let items = vec![
        item('p', "pause", "it stops until it is resumed", |name| ConsumeCommand::Pause { name }),
        item('r', "resume", "it polls again", |name| ConsumeCommand::Resume { name }),
        item('s', "slow", "5 records a second", |name| ConsumeCommand::Slow {
            name,
            rate: RecordRate { count: 5, per: RateTimeUnit::Second },
        }),
        item('l', "leave", "it commits, then leaves its group", |name| ConsumeCommand::Stop { name: Some(name) }),
        item('K', "kill", "its session times out", |name| ConsumeCommand::Kill { name }),
    ];
    changes::open_menu(model, format!("Reader {name}"), items)
}

/// A click focuses and selects; a double click opens.
pub(super) fn on_click(model: &mut Model, frame: ScreenLayout, click: MouseClick) -> Option<Vec<Cmd>> {
    let view = Arc::clone(&model.view);
    let groups = view.groups.as_ref()?;
    let pane = match hit_test(&model.groups, groups, frame, click.at) {
        GroupsClickTarget::Group(index) => {
            select_group(model, groups, index);
            GroupsPane::List
        }
        GroupsClickTarget::Member(id) => {
            model.groups.members.selected = Some(id);
            GroupsPane::Members
        }
        GroupsClickTarget::Partition(name) => {
            model.groups.partitions.selected = Some(name);
            GroupsPane::Partitions
        }
        GroupsClickTarget::Pane(pane) => pane,
        GroupsClickTarget::Nothing => return None,
    };
    model.groups.pane = pane;
    Some(if click.is_double { open_selected(model) } else { Vec::new() })
}

/// The wheel moves the list below it.
pub(super) fn on_wheel(model: &mut Model, frame: ScreenLayout, wheel: MouseWheel) -> Vec<Cmd> {
    let view = Arc::clone(&model.view);
    let pane = match view.groups.as_ref().map(|groups| hit_test(&model.groups, groups, frame, wheel.at)) {
        Some(GroupsClickTarget::Group(_)) => GroupsPane::List,
        Some(GroupsClickTarget::Member(_)) => GroupsPane::Members,
        Some(GroupsClickTarget::Partition(_)) => GroupsPane::Partitions,
        Some(GroupsClickTarget::Pane(pane)) => pane,
        Some(GroupsClickTarget::Nothing) | None => return Vec::new(),
    };
    move_selection(model, pane, wheel.to_selection_move());
    Vec::new()
}

/// A new view has the name of a selected group beyond the last window. Groups may have moved, but the selected one
/// stays visible. An empty pane loses the keys.
pub(super) fn on_view(model: &mut Model) -> Vec<Cmd> {
    let view = Arc::clone(&model.view);
    let Some(groups) = &view.groups else { return Vec::new() };
    let capacity = visible_group_count(model);
    if let Some(group) = &groups.detail {
        paused::update_rows(&mut model.groups, &view, group);
    }
    let has_members = selected_member(model).is_some();
    let GroupsScreen { list, pane, is_member_open, .. } = &mut model.groups;
    if list.is_item_pending {
        list.select_index(list.index, group_name_at(groups, list.index));
    } else {
        list.first = scroll_offset_for(list.first, groups.selected_index, capacity);
        // The first group may change, but the selection does not follow it.
        if list.selected.is_none() {
            list.selected = groups.detail.as_ref().map(|group| Arc::clone(&group.name));
        }
    }
    *is_member_open &= has_members;
    if *pane == GroupsPane::Members && !has_members {
        *pane = GroupsPane::List;
    }
    Vec::new()
}
