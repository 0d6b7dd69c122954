//! The charts of an application, below a copy of the timeline's axis with its faults.

use crate::numbers::{format_count, format_duration};
use crate::pen::Pen;
use crate::screens::cluster::ChartScale;
use crate::theme::ColorRole;
use crate::widgets::timeline::{TimeAxis, draw_axis};
use kafkarium_view::accounts::ApplicationView;
use kafkarium_view::{ClusterView, GroupLagTrend, Rate, SLOW_RECORD_MS};
use ratatui::layout::Rect;

#[derive(Debug, Clone, Copy)]
pub(super) enum Chart {
    Rate,
    Latency,
    Lag,
}

/// The charts that an application has.
pub(super) fn charts_of(data: &ApplicationView) -> Vec<Chart> {
    let producer = data.accounts.producer.as_ref();
    let charts = [
        producer.map(|_| Chart::Rate),
        producer.and_then(|producer| producer.latency.ok()).map(|_| Chart::Latency),
        data.application.groups.first().map(|_| Chart::Lag),
    ];
    charts.into_iter().flatten().collect()
}

/// Draws the axis into the first row of an area, and a chart into each further one.
pub(super) fn draw(pen: &mut Pen<'_>, view: &ClusterView, data: &ApplicationView, area: Rect) {
    if area.is_empty() {
        return;
    }
    let axis = TimeAxis::new(area, view);
    draw_axis(pen, Rect { height: 1, ..area }, view, axis, false);

    for (chart, y) in charts_of(data).into_iter().zip(area.y + 1..area.bottom()) {
        let values = match chart {
            Chart::Rate => &data.rate_chart,
            Chart::Latency => &data.latency_chart,
            Chart::Lag => &data.lag_chart,
        };
        let highest = values.iter().flatten().copied().max();
        let label = label(chart, data, highest);
        pen.draw_text_right(area.x, axis.x - 1, y, &label, pen.theme.fg(ColorRole::Dim));

        let scale = match chart {
            Chart::Rate => ChartScale::of_rate(values, axis.columns()),
            Chart::Latency => ChartScale::up_to(highest.unwrap_or(0).max(SLOW_RECORD_MS)),
            Chart::Lag => ChartScale::of_lag(values, GroupLagTrend::KeepsUp),
        };

        // In a view of the past, the columns after the playhead have not happened yet.
        let playhead = axis.playhead_column(view);
        for (x, value) in (axis.x..axis.end).rev().zip(values.iter().rev()) {
            let Some(value) = *value else { continue };
            let role = match chart {
                _ if x > playhead => ColorRole::Line,
                Chart::Latency if value > SLOW_RECORD_MS => ColorRole::Lag,
                Chart::Latency | Chart::Lag => ColorRole::Faint,
                Chart::Rate => ColorRole::SyncLow,
            };
            pen.draw_repeated_glyph(x, y, 1, scale.bar(value), pen.theme.fg(role));
        }
    }
}

/// What a chart shows, with the present rate or with the value of its highest bar.
fn label(chart: Chart, data: &ApplicationView, highest: Option<u64>) -> String {
    let up_to = |name: &str, format: fn(u64) -> String| match highest {
        Some(highest) => format!("{name}, up to {}", format(highest)),
        None => name.to_owned(),
    };

    match chart {
        Chart::Rate => {
            let rates = data.application.writes.iter().filter_map(|edge| edge.records_per_s);
            match rates.reduce(|sum: Rate, rate| sum + rate) {
                Some(rate) => format!("writes, now {}/s", rate.format(format_count)),
                None => "writes".to_owned(),
            }
        }
        Chart::Latency => up_to("latency", format_duration),
        Chart::Lag => up_to("lag", format_count),
    }
}
