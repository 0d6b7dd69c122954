//! Charts as lines of text: a bar for each row, or a line if the first column is a time or a
//! growing number.
//!
//! Not here: exact values, which a table shows.

use crate::pen::{self, grapheme_width, graphemes};
use jiff::Timestamp;
use kafkarium_command::values::parse_timestamp;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::symbols::Marker;
use ratatui::widgets::{Axis, Chart, Dataset, GraphType, Widget};

/// The most columns for the label of a bar.
const LABEL_MAX: usize = 30;
/// The last column of a bar, in eighths.
const EIGHTHS: [&str; 8] = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"];
/// Larger numbers are milliseconds since 1970, for 2001 and later.
const MIN_TIMESTAMP_MS: f64 = 1e12;

/// A data point of a chart.
#[derive(Debug, Clone, PartialEq)]
pub struct ChartPoint {
    pub label: String,
    /// Where it is on a scale of times or numbers, if it is on one.
    pub at: Option<f64>,
    pub value: f64,
}

/// The position of a date, a time or a number on a scale; a time is in milliseconds since 1970.
pub fn parse_x_value(text: &str) -> Option<f64> {
    let padded =
        if text.len() == "2026-01-31".len() { format!("{text} 00:00") } else { text.to_owned() };
    parse_timestamp(&padded).map(|at_ms| at_ms as f64).or_else(|| text.trim().parse().ok())
}

/// A position on a scale of this length, in words.
fn tick_label(at: f64, span: f64) -> String {
    let day = 86_400_000.0;
    let time =
        if at >= MIN_TIMESTAMP_MS { Timestamp::from_millisecond(at as i64).ok() } else { None };
    match time {
        Some(time) if span > 2.0 * day => time.strftime("%Y-%m-%d").to_string(),
        Some(time) => time.strftime("%H:%M:%S").to_string(),
        None => format_number(at),
    }
}

/// A number with the digits that a chart needs.
fn format_number(number: f64) -> String {
    if number.fract() == 0.0 { format!("{number:.0}") } else { format!("{number:.2}") }
}

/// The part of a text that fits.
fn truncate_text(text: &str, width: usize) -> String {
    if usize::from(pen::width(text)) <= width {
        return text.to_owned();
    }
    let mut taken = 0;
    let fits = |grapheme: &&str| {
        taken += grapheme_width(grapheme);
        taken < width
    };
    graphemes(text).take_while(fits).chain(["…"]).collect()
}

/// Draws values in this many columns. A line has `height` rows, and each bar has one.
pub fn render_chart(points: &[ChartPoint], title: &str, width: u16, height: u16) -> Vec<String> {
    let scaled: Option<Vec<(f64, f64)>> =
        points.iter().map(|point| Some((point.at?, point.value))).collect();
    let grows = |points: &Vec<(f64, f64)>| {
        points.len() > 2 && points.array_windows().all(|[a, b]| a.0 < b.0)
    };
    match scaled.filter(grows) {
        Some(points) => render_line_chart(&points, title, width, height),
        None => render_bar_chart(points, usize::from(width)),
    }
}

fn render_bar_chart(points: &[ChartPoint], width: usize) -> Vec<String> {
    let widest = points.iter().map(|point| pen::width(&point.label)).max().unwrap_or(0);
    let label = usize::from(widest).min(LABEL_MAX);
    let figures: Vec<String> = points.iter().map(|point| format_number(point.value)).collect();
    let figure = figures.iter().map(String::len).max().unwrap_or(0);
    let available = width.saturating_sub(label + figure + 4).max(8);
    let most = points.iter().map(|point| point.value).fold(0.0, f64::max);

    let bar = |(point, value): (&ChartPoint, &String)| {
        let part = if most > 0.0 { point.value.max(0.0) / most } else { 0.0 };
        let eighths = (part * available as f64 * 8.0).round() as usize;
        let name = truncate_text(&point.label, label);
        let gap = " ".repeat(label - usize::from(pen::width(&name)));
        let bar = "█".repeat(eighths / 8) + EIGHTHS[eighths % 8];
        format!("{name}{gap}  {value:>figure$}  {bar}").trim_end().to_owned()
    };
    points.iter().zip(&figures).map(bar).collect()
}

/// The title, and below it a line through the points, in Braille patterns.
fn render_line_chart(points: &[(f64, f64)], title: &str, width: u16, height: u16) -> Vec<String> {
    let ends = |of: fn(&(f64, f64)) -> f64| {
        let least = points.iter().map(of).fold(f64::INFINITY, f64::min);
        [least, points.iter().map(of).fold(f64::NEG_INFINITY, f64::max)]
    };
    let [left, right] = ends(|point| point.0);
    let [least, most] = ends(|point| point.1);

    // The scale starts at zero, and a constant line needs a height.
    let bottom = least.min(0.0);
    let top = if most == bottom { most + 1.0 } else { most };

    let x_labels = [left, f64::midpoint(left, right), right].map(|at| tick_label(at, right - left));
    let y_labels = [bottom, f64::midpoint(bottom, top), top].map(format_number);
    let data = Dataset::default().marker(Marker::Braille).graph_type(GraphType::Line).data(points);
    let plot = Chart::new(vec![data])
        .x_axis(Axis::default().bounds([left, right]).labels(x_labels))
        .y_axis(Axis::default().bounds([bottom, top]).labels(y_labels));

    let area = Rect::new(0, 0, width, height.saturating_sub(1));
    let mut buffer = Buffer::empty(area);
    plot.render(area, &mut buffer);
    let text = |y: u16| {
        (0..width).map(|x| buffer[(x, y)].symbol()).collect::<String>().trim_end().to_owned()
    };
    std::iter::once(title.to_owned()).chain((0..area.height).map(text)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_is_as_long_as_its_value() {
        let point = |name: &str, value| ChartPoint { label: name.to_owned(), at: None, value };
        let drawn = render_chart(
            &[point("Berlin", 40.0), point("Bern", 10.0), point("Rome", 0.0)],
            "",
            26,
            9,
        );
        assert_eq!(drawn, ["Berlin  40  ██████████████", "Bern    10  ███▌", "Rome     0"]);
        assert_eq!(truncate_text("Llanfairpwllgwyngyll", 6), "Llanf…");
        assert_eq!(truncate_text(&"⚠\u{fe0f}".repeat(9), 6), "⚠\u{fe0f}⚠\u{fe0f}…");
    }

    #[test]
    fn a_time_in_front_makes_a_line() {
        assert_eq!(parse_x_value("2026-01-31"), Some(1_769_817_600_000.0));
        assert_eq!(parse_x_value("Berlin"), None);
        let point = |hour: f64, value| ChartPoint {
            label: String::new(),
            at: Some(1_769_817_600_000.0 + hour * 3.6e6),
            value,
        };
        let drawn =
            render_chart(&[point(0.0, 1.0), point(1.0, 4.0), point(2.0, 2.0)], "orders", 60, 17)
                .join("\n");
        assert!(
            drawn.starts_with("orders\n4")
                && drawn.contains("00:00:00")
                && drawn.contains("02:00:00"),
            "{drawn}"
        );
    }
}
