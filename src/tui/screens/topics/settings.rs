//! The list of a topic's settings, with their values and sources.

use crate::list::{Cell, Column, List};
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_duration_with_days, format_offset};
use crate::theme::ColorRole;
use kafkarium_view::{TopicConfigRow, TopicConfigSourceView, TopicDetail};

/// The settings of a topic, as the user has filtered and sorted them.
pub(super) fn setting_list<'a>(
    model: &'a Model,
    detail: &'a TopicDetail,
) -> List<'a, &'a TopicConfigRow> {
    let is_default = |setting: &TopicConfigRow| setting.set_by == TopicConfigSourceView::Default;
    let is_own = |setting: &TopicConfigRow| setting.set_by == TopicConfigSourceView::Topic;
    let role = move |setting: &TopicConfigRow| {
        if is_default(setting) { ColorRole::Dim } else { ColorRole::Text }
    };

    let columns = vec![
        Column::name("SETTING", move |setting: &&TopicConfigRow| {
            Cell::new(setting.name, role(setting)).bold_if(is_own(setting))
        })
        .sortable(),
        Column::text("VALUE", 12, move |setting: &&TopicConfigRow| {
            Cell::new(format_setting(setting.name, setting.value.as_deref()), role(setting))
                .bold_if(is_own(setting))
        })
        .preferring(24),
        Column::word("SET BY", |setting: &&TopicConfigRow| {
            Cell::new(config_source_label(setting), ColorRole::Dim)
        })
        .sortable(),
        Column::word("DEFAULT", move |setting: &&TopicConfigRow| {
            let default = if is_default(setting) {
                String::new()
            } else {
                format_setting(setting.name, setting.default)
            };
            Cell::new(default, ColorRole::Dim)
        })
        .priority(1),
        Column::text("MEANING", 30, |setting: &&TopicConfigRow| {
            Cell::new(setting.doc, ColorRole::Dim)
        })
        .priority(2),
    ];
    List::new(columns, &detail.settings).arranged(&model.topics.settings, |setting| setting.name)
}

/// The origin of a value, in a word.
fn config_source_label(setting: &TopicConfigRow) -> &'static str {
    match setting.set_by {
        TopicConfigSourceView::Topic => "topic",
        TopicConfigSourceView::Brokers => "brokers",
        TopicConfigSourceView::Start => "start",
        TopicConfigSourceView::Default => "default",
    }
}

/// A value with units for times and sizes. It stays exact.
fn format_setting(name: &str, value: Option<&str>) -> String {
    let Some(value) = value else { return UNKNOWN.to_owned() };
    let is_time = name.ends_with(".ms");
    let is_size = name.ends_with(".bytes");

    match value.parse::<i64>() {
        Ok(-1) if is_time || is_size => "no limit".to_owned(),
        Ok(i64::MAX) => "no limit".to_owned(),
        Ok(ms @ 0..) if is_time => format_duration_with_days(ms.unsigned_abs()),
        Ok(bytes @ 0..) if is_size => {
            let units = [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")];
            let (unit, word) = units
                .into_iter()
                .find(|(unit, _)| bytes > 0 && bytes % unit == 0)
                .unwrap_or((1, "B"));
            format!("{} {word}", format_offset(bytes / unit))
        }
        Ok(number) => format_offset(number),
        Err(_) if value.is_empty() => "none".to_owned(),
        Err(_) => value.to_owned(),
    }
}
