//! The lists of a broker's page: their columns, and how a row is selected.

use super::state::{BrokerDescription, BrokerPage, BrokerSetting, LedTopic, LogDir};
use crate::list::{Cell, Column, List, ListSpec};
use crate::numbers::{UNKNOWN, format_count, format_size};
use crate::theme::ColorRole;
use kafkarium_view::is_internal;

pub(super) static LOG_DIRS: ListSpec =
    ListSpec::without_selection(|model| Some(&mut model.cluster.broker_page.as_mut()?.log_dirs));

pub(super) static LEADS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.cluster.broker_page.as_mut()?.leads),
    select: |model, index| {
        if let Some(page) = &mut model.cluster.broker_page {
            let topics = lead_list(page).keys(|led| led.topic.clone());
            page.leads.select_among(topics, index);
            page.is_settings_focused = false;
        }
        Vec::new()
    },
};

pub(super) static SETTINGS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.cluster.broker_page.as_mut()?.settings),
    select: |model, index| {
        if let Some(page) = &mut model.cluster.broker_page {
            let names = setting_list(page).keys(|setting| setting.name.clone());
            page.settings.select_among(names, index);
            page.is_settings_focused = true;
        }
        Vec::new()
    },
};

pub(super) fn description(page: &BrokerPage) -> Option<&BrokerDescription> {
    page.description.as_ref()?.as_ref().ok()
}

pub(super) fn lead_list(page: &BrokerPage) -> List<'_, &LedTopic> {
    let columns = vec![
        Column::name("TOPIC", |led: &&LedTopic| {
            Cell::new(
                led.topic.clone(),
                if is_internal(&led.topic) { ColorRole::Dim } else { ColorRole::Text },
            )
        })
        .sortable(),
        Column::number("LEADS", |led: &&LedTopic| {
            Cell::number(Some(led.partitions.len() as u64), format_count, ColorRole::Text)
        })
        .sortable(),
        Column::text("PARTITIONS", 10, |led: &&LedTopic| {
            Cell::new(
                Vec::from_iter(led.partitions.iter().map(i32::to_string)).join(", "),
                ColorRole::Dim,
            )
        })
        .preferring(10),
    ];
    let rows = description(page).into_iter().flat_map(|description| &description.leads);
    List::new(columns, rows).arranged(&page.leads, |led| led.topic.clone())
}

pub(super) fn setting_list(page: &BrokerPage) -> List<'_, &BrokerSetting> {
    let role = |setting: &BrokerSetting| {
        if setting.source == "default" { ColorRole::Dim } else { ColorRole::Text }
    };
    let columns = vec![
        Column::name("SETTING", move |setting: &&BrokerSetting| {
            Cell::new(setting.name.clone(), role(setting))
        })
        .sortable(),
        Column::text("VALUE", 14, move |setting: &&BrokerSetting| {
            let absent = if setting.sensitive { "hidden" } else { UNKNOWN };
            Cell::new(setting.value.clone().unwrap_or_else(|| absent.to_owned()), role(setting))
        })
        .preferring(20),
        Column::word("SET BY", |setting: &&BrokerSetting| {
            Cell::new(setting.source.clone(), ColorRole::Dim)
        }),
    ];
    let rows = description(page).into_iter().flat_map(|description| &description.settings);
    List::new(columns, rows).arranged(&page.settings, |setting| setting.name.clone())
}

pub(super) fn log_dir_list(description: &BrokerDescription) -> List<'_, &LogDir> {
    let size = |dir: &LogDir, bytes: Option<u64>| {
        let known_bytes = if dir.error.is_none() { bytes } else { None };
        Cell::number(known_bytes, format_size, ColorRole::Text)
    };

    let columns = vec![
        Column::name("LOG DIRECTORY", |dir: &&LogDir| Cell::new(dir.path.clone(), ColorRole::Text)),
        Column::number("REPLICAS", |dir: &&LogDir| match &dir.error {
            Some(error) => Cell::new(error.clone(), ColorRole::Dead),
            None => Cell::number(Some(dir.replicas), format_count, ColorRole::Text),
        }),
        Column::number("SIZE", move |dir: &&LogDir| size(dir, Some(dir.bytes))),
        Column::number("FREE", move |dir: &&LogDir| size(dir, dir.usable_bytes)),
    ];
    let columns = columns.into_iter().map(Column::sortable).collect();

    let empty_text = format!("Its log directories are unknown. {}", description.log_dirs_error);
    List::new(columns, &description.log_dirs).if_empty(empty_text, ColorRole::Dim)
}
