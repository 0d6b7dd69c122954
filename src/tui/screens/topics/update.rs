//! Keys and mouse of the Topics screen.
//!
//! Invariants: the selected topic and setting are names. A change is a line of the command language, shown before it
//! runs.

use super::view::{list_capacity, topic_index_at};
use crate::layout::ScreenLayout;
use crate::list::SelectionMove;
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::{Dialog, form};
use crate::screen::Screen;
use crate::screens::pipelines::SelectablePipelineNode;
use crate::screens::{MouseClick, cluster, query, records};
use crate::update::actions::{dismiss_notices, open_new_topic_form, reject_if_read_only};
use crate::update::changes;
use kafkarium_view::{PartitionName, TopicConfigSourceView, TopicDetail, TopicListView, TopicSort};
use std::sync::Arc;

/// A key of movement, in the topics or the settings of one.
pub(super) fn on_move(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    let view = Arc::clone(&model.view);
    let Some(topics) = view.topics.as_ref().filter(|_| !matches!(to, SelectionMove::Left | SelectionMove::Right))
    else {
        return Vec::new();
    };
    if model.topics.is_settings_focused {
        let settings = topics.detail.iter().flat_map(|detail| &detail.settings);
        model.topics.settings.move_selection_in(to, settings.map(|setting| setting.name).collect(), 10);
    } else {
        let index = to.target_index(model.topics.list.index, topics.total, visible_row_count(model, topics));
        select_topic(model, topics, index);
    }
    Vec::new()
}

/// The number of visible topics.
fn visible_row_count(model: &Model, topics: &TopicListView) -> usize {
    model.layout().map_or(10, |frame| list_capacity(topics, frame)).max(1)
}

fn select_topic(model: &mut Model, topics: &TopicListView, index: usize) {
    let capacity = visible_row_count(model, topics);
    model.topics.list.select_index(index, topic_name_at(topics, index));
    model.topics.list.scroll_to_selection(topics.total, capacity, |_| true);
}

/// The name of the topic at an index, if the view has it.
fn topic_name_at(topics: &TopicListView, index: usize) -> Option<Arc<str>> {
    topics.rows.get(index.checked_sub(topics.first_row)?).map(|row| Arc::clone(&row.name))
}

/// The selected topic. The view may still have the details of another one.
fn selected_topic(model: &Model) -> Option<Arc<str>> {
    model.view.topics.as_ref().filter(|topics| topics.total > 0)?;
    model.topics.list.selected.clone().filter(|_| !model.topics.list.is_item_pending)
}

/// Its settings, if the view has them.
fn selected_topic_detail(model: &Model) -> Option<&TopicDetail> {
    let detail = model.view.topics.as_ref()?.detail.as_deref()?;
    (Some(&detail.row.name) == selected_topic(model).as_ref()).then_some(detail)
}

/// One step up: from the settings to the topics, then removes the filter, then opens the Cluster screen.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) {
    } else if model.topics.is_settings_focused {
        model.topics.is_settings_focused = false;
    } else if model.topics.list.filter.is_empty() {
        model.screen = Screen::Cluster;
    } else {
        model.topics.list.filter.clear();
    }
    Vec::new()
}

/// Opens the topic's partitions on the Cluster screen, or the form for a setting.
pub(super) fn open_selected(model: &mut Model) -> Vec<Cmd> {
    if model.topics.is_settings_focused {
        return open_alter_topic_form(model);
    }
    if let Some(name) = selected_topic(model) {
        cluster::select_partition(model, PartitionName::new(&name, 0), &format!("{name}-"));
    }
    Vec::new()
}

/// Reads its records.
pub(super) fn browse_records(model: &mut Model) -> Vec<Cmd> {
    selected_topic(model).map_or_else(Vec::new, |topic| records::open_topic_records(model, &topic))
}

/// Opens the Pipelines screen on the selected topic.
pub(super) fn open_pipeline(model: &mut Model) -> Vec<Cmd> {
    let Some(topic) = selected_topic(model) else { return Vec::new() };
    model.pipelines.chosen = Some(SelectablePipelineNode::Topic(topic));
    model.pipelines.is_choice_unchecked = true;
    vec![Cmd::Open(Screen::Pipelines)]
}

pub(super) fn open_sql_editor(model: &mut Model) -> Vec<Cmd> {
    let topic = selected_topic(model);
    query::open_topic_query(model, topic.as_deref().unwrap_or_default())
}

/// Deletes the selected topic, after a confirmation.
pub(super) fn delete_topic(model: &mut Model) -> Vec<Cmd> {
    selected_topic(model).map(|name| Cmd::Run(changes::delete_topic_command(&name))).into_iter().collect()
}

/// Shows Kafka's own topics, or hides them.
pub(super) fn toggle_internal_topics(model: &mut Model) -> Vec<Cmd> {
    model.topics.internal = !model.topics.internal;
    model.topics.list.first = 0;
    Vec::new()
}

/// Changes the order: the worst first, by name, the largest first.
pub(super) fn cycle_sort(model: &mut Model) -> Vec<Cmd> {
    model.topics.sort = match model.topics.sort {
        TopicSort::WorstFirst => TopicSort::Size,
        TopicSort::Size => TopicSort::Name,
        TopicSort::Name => TopicSort::WorstFirst,
    };
    model.topics.list.first = 0;
    Vec::new()
}

/// Between the topics and the settings of one.
pub(super) fn switch_focus(model: &mut Model) -> Vec<Cmd> {
    model.topics.is_settings_focused = !model.topics.is_settings_focused;
    Vec::new()
}

pub(super) fn open_filter(model: &mut Model) -> Vec<Cmd> {
    model.topics.list.start_filter_input();
    Vec::new()
}

/// Opens the form that alters the topic, at the selected setting.
pub(super) fn open_alter_topic_form(model: &mut Model) -> Vec<Cmd> {
    if reject_if_read_only(model) {
        return Vec::new();
    }
    let view = Arc::clone(&model.view);
    if view.topics.as_ref().is_none_or(|topics| topics.total == 0) {
        return open_new_topic_form(model);
    }
    let Some(detail) = selected_topic_detail(model) else {
        model.topics.is_edit_pending = true;
        return Vec::new();
    };
    let setting =
        detail.settings.get(model.topics.selected_setting_index(detail)).filter(|_| model.topics.is_settings_focused);
    let line = setting.map(|setting| format!("{}={}", setting.name, setting.value.as_deref().unwrap_or_default()));
    let form = form::TopicActionForm::for_alter(detail, line.as_deref(), &view);
    model.overlays.push(Dialog::Form(Box::new(form)));
    Vec::new()
}

/// Opens the other actions on it.
pub(super) fn open_actions(model: &mut Model) -> Vec<Cmd> {
    let Some(detail) = selected_topic_detail(model) else { return Vec::new() };
    let name = &detail.row.name;
    let mut items = vec![
        changes::new_menu_item(
            'i',
            "describe",
            "partitions with leaders and offsets",
            format!("topic describe {name}"),
        ),
        changes::new_menu_item(
            's',
            "settings",
            "all of them, with where they are set",
            format!("config describe topic {name} --all"),
        ),
    ];
    let setting = &detail.settings.get(model.topics.selected_setting_index(detail));
    if let Some(setting) = setting.filter(|setting| setting.set_by == TopicConfigSourceView::Topic) {
        let line = format!("config alter topic {name} --delete {}", setting.name);
        items.push(changes::new_menu_item('b', format!("{} back", setting.name), "use the cluster's value", line));
    }
    let replicas = detail.row.replicas;
    if (replicas as usize) < model.view.brokers.len() {
        let line = format!("topic replicate {name} {}", replicas + 1);
        items.push(changes::new_menu_item('+', "one replica more", "of every partition", line));
    }
    if replicas > 1 {
        let line = format!("topic replicate {name} {}", replicas - 1);
        items.push(changes::new_menu_item('-', "one replica fewer", "of every partition", line));
    }
    if model.view.brokers.len() > 1 {
        items.push(changes::new_menu_item('m', "spread", "equal shares for all brokers", format!("spread {name}")));
    }
    items.push(changes::new_menu_item('D', "delete", "with all its records", changes::delete_topic_command(name)));
    let title = format!("Topic {name}");
    changes::open_menu(model, title, items)
}

/// A click selects a row; a double click opens it.
pub(super) fn on_click(model: &mut Model, frame: ScreenLayout, click: MouseClick) -> Option<Vec<Cmd>> {
    let view = Arc::clone(&model.view);
    let topics = view.topics.as_ref()?;
    let index = topic_index_at(model, topics, frame, click.at.1)?;
    model.topics.is_settings_focused = false;
    select_topic(model, topics, index);
    Some(if click.is_double { open_selected(model) } else { Vec::new() })
}

/// A new view has the name of a selected topic beyond the last window, or of the first selection.
pub(super) fn on_view(model: &mut Model) -> Vec<Cmd> {
    let cmds = records::on_view(model);
    let view = Arc::clone(&model.view);
    let Some(topics) = &view.topics else { return cmds };
    let capacity = visible_row_count(model, topics);
    let list = &mut model.topics.list;
    if list.is_item_pending {
        list.select_index(list.index, topic_name_at(topics, list.index));
    } else if let Some(detail) = &topics.detail {
        list.select_index(topics.selected_index, Some(Arc::clone(&detail.row.name)));
        if std::mem::take(&mut list.is_index_pending) {
            list.scroll_to_selection(topics.total, capacity, |_| true);
        }
    }
    if std::mem::take(&mut model.topics.is_edit_pending)
        && model.overlays.is_empty()
        && selected_topic_detail(model).is_some()
    {
        open_alter_topic_form(model);
    }
    cmds
}
