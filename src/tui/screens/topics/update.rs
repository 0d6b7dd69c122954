//! Keys and mouse of the Topics screen.
//!
//! Invariants: the selected topic and setting are names. A change is a line of the command
//! language, shown before it runs.

use super::settings::setting_list;
use crate::list::ListSpec;
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::forms::topic::alter_topic_form;
use crate::overlays::menu::{Actions, MenuItem};
use crate::pen::width;
use crate::screen::Screen;
use crate::screens::pipelines::SelectablePipelineNode;
use crate::screens::{cluster, query, records};
use crate::selection::{SCHEMAS_TOPIC, SelectedItem};
use crate::update::actions::{open_form, open_new_topic_form};
use crate::update::changes;
use crate::update::toasts::{dismiss_notices, reject_if_read_only};
use kafkarium_view::{
    PartitionName, TopicConfigRow, TopicConfigSourceView, TopicDetail, TopicListView, TopicRow,
    is_internal,
};
use std::sync::Arc;

pub(super) static TOPICS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.topics.list),
    select: |model, index| {
        let name = model.view.topics.as_ref().and_then(|topics| topic_name_at(topics, index));
        model.topics.list.select_index(index, name);
        model.topics.is_settings_focused = false;
        Vec::new()
    },
};

pub(super) static SETTINGS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.topics.settings),
    select: |model, index| {
        let names = selected_topic_detail(model)
            .map(|detail| setting_list(model, detail).keys(|setting| setting.name));
        model.topics.settings.select_among(names.unwrap_or_default(), index);
        model.topics.is_settings_focused = true;
        Vec::new()
    },
};

/// The name of the topic at an index, if the view has it.
fn topic_name_at(topics: &TopicListView, index: usize) -> Option<Arc<str>> {
    topics.rows.get(index.checked_sub(topics.first_row)?).map(|row| Arc::clone(&row.name))
}

/// Opens the list of topics. From another screen, an open SQL editor comes first, because closing
/// it discards the query.
pub(super) fn open(model: &mut Model) -> Vec<Cmd> {
    if model.query.is_some() && model.screen != Screen::Topics {
        model.screen = Screen::Topics;
        return Vec::new();
    }
    show_list(model)
}

/// Opens the list with a topic selected.
pub(crate) fn show_topic(model: &mut Model, topic: Arc<str>) -> Vec<Cmd> {
    model.topics.internal |= is_internal(&topic);
    model.topics.list.filter.clear();
    model.topics.list.select_item(topic);
    show_list(model)
}

/// Gives the list the focus, and closes the records and the SQL editor, which would replace it.
fn show_list(model: &mut Model) -> Vec<Cmd> {
    model.screen = Screen::Topics;
    model.topics.is_settings_focused = false;
    match (model.query.take(), model.records.take()) {
        (Some(_), _) => vec![Cmd::RunSql(None), Cmd::CloseTail],
        (None, Some(_)) => vec![Cmd::CloseTail],
        (None, None) => Vec::new(),
    }
}

/// The highlighted row. The view may still have the details of another topic.
fn selected_row(model: &Model) -> Option<&TopicRow> {
    let name = model.topics.list.current()?;
    model.view.topics.as_ref()?.rows.iter().find(|row| row.name == *name)
}

pub(super) fn selected_topic(model: &Model) -> Option<Arc<str>> {
    selected_row(model).map(|row| Arc::clone(&row.name))
}

/// Its settings, if the view has them.
pub(super) fn selected_topic_detail(model: &Model) -> Option<&TopicDetail> {
    let detail = model.view.topics.as_ref()?.detail.as_deref()?;
    (Some(&detail.row.name) == selected_topic(model).as_ref()).then_some(detail)
}

/// The selected setting, while the settings have the focus.
fn selected_setting(model: &Model) -> Option<&TopicConfigRow> {
    if !model.topics.is_settings_focused {
        return None;
    }
    let detail = selected_topic_detail(model)?;
    setting_list(model, detail).selected_row().copied()
}

/// One step up: removes the filter of the list, then goes from the settings to the topics, then
/// opens the Cluster screen.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) {
        return Vec::new();
    }

    let topics = &mut model.topics;
    if topics.is_settings_focused {
        topics.is_settings_focused = topics.settings.clear_filter();
    } else if !topics.list.clear_filter() {
        model.screen = Screen::Cluster;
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
    selected_topic(model)
        .map(|name| Cmd::Run(changes::delete_topic_command(&name)))
        .into_iter()
        .collect()
}

/// Deletes the records of the selected topic, after a confirmation.
pub(super) fn empty_topic(model: &mut Model) -> Vec<Cmd> {
    Vec::from_iter(selected_topic(model).map(|name| Cmd::Run(changes::empty_topic_command(&name))))
}

/// Shows Kafka's own topics, or hides them.
pub(super) fn toggle_internal_topics(model: &mut Model) -> Vec<Cmd> {
    model.topics.internal = !model.topics.internal;
    model.topics.list.first = 0;
    Vec::new()
}

/// Between the topics and the settings of one.
pub(super) fn switch_focus(model: &mut Model) -> Vec<Cmd> {
    model.topics.is_settings_focused =
        !model.topics.is_settings_focused && selected_topic(model).is_some();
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

    let setting = selected_setting(model)
        .map(|it| format!("{}={}", it.name, it.value.as_deref().unwrap_or_default()));
    let form = alter_topic_form(detail, setting, &view);
    open_form(model, form)
}

/// The commands on the selected topic and setting.
pub(super) fn actions(model: &Model) -> Actions {
    let Some(row) = selected_row(model) else { return Actions::default() };
    let name = &row.name;

    let mut items = vec![
        MenuItem::command(
            'i',
            "describe",
            "partitions with leaders and offsets",
            format!("topic describe {name}"),
        ),
        MenuItem::command(
            's',
            "settings",
            "all of them, with where they are set",
            format!("config describe topic {name} --all"),
        ),
    ];
    if let Some(setting) =
        selected_setting(model).filter(|setting| setting.set_by == TopicConfigSourceView::Topic)
    {
        let line = format!("config alter topic {name} --delete {}", setting.name);
        items.push(MenuItem::command(
            'b',
            format!("{} back", setting.name),
            "use the cluster's value",
            line,
        ));
    }

    let replicas = row.replicas;
    if (replicas as usize) < model.view.brokers.len() {
        let line = format!("topic replicate {name} {}", replicas + 1);
        items.push(MenuItem::command('+', "one replica more", "of every partition", line));
    }
    if replicas > 1 {
        let line = format!("topic replicate {name} {}", replicas - 1);
        items.push(MenuItem::command('-', "one replica fewer", "of every partition", line));
    }
    if model.view.brokers.len() > 1 {
        items.push(MenuItem::command(
            'm',
            "spread",
            "equal shares for all brokers",
            format!("spread {name}"),
        ));
    }

    items.push(MenuItem::command(
        'D',
        "delete",
        "with all its records",
        changes::delete_topic_command(name),
    ));
    Actions { title: format!("Topic {name}"), items }
}

/// A new view has the name of a selected topic beyond the last window, or of the first selection.
pub(super) fn on_view(model: &mut Model) -> Vec<Cmd> {
    let cmds = records::on_view(model);
    let view = Arc::clone(&model.view);
    let Some(topics) = &view.topics else { return cmds };

    let list = &mut model.topics.list;
    let before = list.selected.clone();
    let names = Vec::from_iter(topics.rows.iter().map(|row| &row.name));
    let detailed = topics.detail.as_ref().map(|detail| (topics.selected_index, &detail.row.name));
    list.sync_window(topics.total, (topics.first_row, &names), detailed);
    list.measure_names(names.iter().map(|name| width(name)), names.len() == topics.total);

    if list.current().is_some_and(|name| &**name == SCHEMAS_TOPIC) {
        let mut rows = (topics.first_row..).zip(names.into_iter().cloned());
        list.replace_default(rows.find(|(_, name)| &**name != SCHEMAS_TOPIC));
    }
    // The settings belong to their topic.
    model.topics.is_settings_focused &= list.selected == before;

    if std::mem::take(&mut model.topics.is_edit_pending)
        && model.overlays.is_empty()
        && selected_topic_detail(model).is_some()
    {
        open_alter_topic_form(model);
    }
    cmds
}

/// Keeps the selection on the highlighted setting, whose row moves when it gets a value.
pub(super) fn resolve_selection(model: &mut Model) -> Vec<SelectedItem> {
    if model.topics.is_settings_focused
        && let Some(detail) = selected_topic_detail(model)
    {
        let highlighted = setting_list(model, detail).highlighted(|setting| setting.name);
        model.topics.settings.keep(highlighted);
    }
    Vec::from_iter(
        model.topics.list.current().map(|name| SelectedItem::Named("topic", Arc::clone(name))),
    )
}
