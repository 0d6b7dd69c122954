//! Draws the console: a pure function from model, view, theme and size to a buffer.
//!
//! ```text
//! kafkarium  local · 5 brokers  localhost:9092,…  y copy           ● LIVE  12:04:31.520
//! 1 Cluster  2 Partition  3 Wire …
//!  FAILOVER  Broker 2 died 2.4 s ago. 3 partitions got new leaders. +1 more      w why?
//! ▲ ledger  …
//! (screen)
//! Timeline ─────────────────────────────────────────────────────────────────────────────
//! (notices)
//! h l broker  K kill  p produce  c consume …                  : command  ? help  q quit
//! ```
//! Invariants: there is no other input, and the same input gives the same cells. The reduction to
//! 16 colours and to ASCII comes last, on the finished buffer.

use super::headline::sentence::{HeadlineSeverity, HeadlineTextTone};
use super::headline::{self};
use super::layout::{ScreenLayout, WidthBreakpoint};
use super::model::{ClusterPane, Model};
use super::overlays::Dialog;
use super::pen::{Pen, StyledText, styled};
use super::regions::{Regions, Target};
use super::scene::LinkDots;
use super::screen::Screen;
use super::screens::{error_pages, learn, records};
use super::screenshot::Frame;
use super::theme::{ColorRole, Theme, ThemeBackgroundRole};
use super::widgets::{ledger_row, timeline};
use super::{attached, glyphs, header, key_bar, notices};
use kafkarium_view::{ClusterView, ViewTimeMode};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;

/// Draws everything into `area` of `buffer`.
pub fn draw_console(
    model: &Model,
    view: &ClusterView,
    theme: &Theme,
    area: Rect,
    buffer: &mut Buffer,
) {
    let area = area.intersection(buffer.area);
    let mut pen = Pen::new(buffer, theme);
    pen.clear(area, ThemeBackgroundRole::Canvas);
    draw_frame(&mut pen, model, view, area);
    downgrade_for_terminal(theme, buffer);
}

/// Draws everything but the dots of the scene, and returns those. The buffer still needs
/// [`downgrade_for_terminal`].
pub(crate) fn draw_without_dots(model: &Model, buffer: &mut Buffer) -> Vec<LinkDots> {
    let area = buffer.area;
    let mut pen = Pen { animated_dots: Some(Vec::new()), ..Pen::new(buffer, &model.theme) };
    pen.clear(area, ThemeBackgroundRole::Canvas);
    draw_frame(&mut pen, model, &model.view, area);
    pen.animated_dots.unwrap_or_default()
}

/// Draws the screen of a model for a file. An SVG has large letters as text.
pub fn draw_for_file(model: &Model, is_svg: bool) -> Frame {
    let mut buffer = Buffer::empty(model.area);
    let mut pen = Pen { svg_texts: is_svg.then(Vec::new), ..Pen::new(&mut buffer, &model.theme) };
    pen.clear(model.area, ThemeBackgroundRole::Canvas);
    draw_frame(&mut pen, model, &model.view, model.area);

    let large_texts = pen.svg_texts.unwrap_or_default();
    downgrade_for_terminal(&model.theme, &mut buffer);
    Frame { buffer, large_texts }
}

/// Draws the frame of a model into a buffer that is not shown, and returns its regions. Only an
/// input needs them, so they cost nothing between two inputs.
pub fn regions_of(model: &Model) -> Regions {
    let mut buffer = Buffer::empty(model.area);
    let mut pen = Pen { regions: Some(Regions::default()), ..Pen::new(&mut buffer, &model.theme) };
    draw_frame(&mut pen, model, &model.view, model.area);
    pen.regions.unwrap_or_default()
}

fn draw_frame(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, area: Rect) {
    match model.layout_for_view(area, view) {
        None => error_pages::draw_terminal_too_small(pen, area, view.host.can.pause),
        Some(frame) => draw_screen(pen, model, view, frame),
    }
}

/// The last pass over a finished buffer: fewer colours, only ASCII.
pub(crate) fn downgrade_for_terminal(theme: &Theme, buffer: &mut Buffer) {
    theme.reduce_colors(buffer);
    if theme.ascii {
        glyphs::replace_non_ascii(buffer);
    }
}

/// Draws the open screen with all parts around it, from the header to the key bar.
fn draw_screen(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let lesson = if model.screen == Screen::Learn { view.lesson.as_ref() } else { None };
    if let Some(lesson) = lesson
        && learn::is_presented(model)
        && model.overlays.is_empty()
    {
        learn::presenter::draw_presenter_mode(pen, model, view, lesson, frame);
        return;
    }

    if !model.shows_only_lesson_picture() {
        if !model.shows_plain_page() {
            header::draw(pen, model, view, frame);
        }
        match lesson {
            Some(lesson) => learn::draw_title(pen, model, view, lesson, frame),
            None => draw_headline(pen, view, frame),
        }
    }
    if let Some(y) = frame.ledger {
        ledger_row::draw(pen, Rect { y, height: 1, ..frame.area }, view);
        attached::draw_status_row(pen, model, view, frame, y);
    }

    if attached::draw_no_data_page(pen, model, view, frame.body) {
        // The cluster has no data for this screen.
    } else if model.is_screen_waiting_for_sim() {
        // The screen would take its missing data for an empty cluster.
        let text = "This screen appears when the simulator has finished.";
        pen.draw_centered_lines(frame.body, [(text, pen.theme.fg(ColorRole::Dim))]);
    } else if model.shows_plain_page() {
        (model.screen_spec().draw)(pen, model, view, frame);
    } else if model.shows_welcome_page() {
        // An empty cluster has no events for a timeline.
        let body = Rect { height: frame.body.height + frame.timeline.height, ..frame.body };
        (model.screen_spec().draw)(pen, model, view, ScreenLayout { body, ..frame });
    } else {
        (model.screen_spec().draw)(pen, model, view, frame);
        // A screen may have drawn below its body.
        let area = model.timeline_area(view, frame);
        pen.clear(area.whole, ThemeBackgroundRole::Canvas);
        let is_focused =
            model.screen == Screen::Cluster && model.cluster.pane == ClusterPane::Timeline;
        timeline::draw(pen, &frame, area, view, model.cluster.event, is_focused);
    }

    if matches!(view.clock, ViewTimeMode::Rewound { .. }) {
        draw_past_view_marker(pen, frame);
    }
    notices::draw(pen, model, frame.message);
    draw_dialogs(pen, model, view, frame);
    key_bar::draw(pen, model, Rect { y: frame.hints, height: 1, ..frame.area });
}

/// The dialogs above the screen.
fn draw_dialogs(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let form_beside_records =
        model.visible_records_screen().and_then(|_| records::form_area(frame));
    for overlay in &model.overlays {
        pen.record(frame.area, || Target::Backdrop);

        // A user who produces sees the new record beside the form.
        if let (Dialog::Form(_), Some(area)) = (overlay, form_beside_records) {
            overlay.draw(pen, view, area);
        } else {
            pen.theme.grey_out(pen.buffer, frame.dialog_area());
            overlay.draw(pen, view, frame.dialog_area());
        }
    }
    attached::draw_real_cluster_warning(pen, model, view, frame);
}

/// Marks a view of the past at the left edge of everything below the headline.
fn draw_past_view_marker(pen: &mut Pen<'_>, frame: ScreenLayout) {
    let style = pen.theme.bold(ColorRole::Lead);
    for y in frame.body.y..frame.hints {
        // The mark of the selected row stays.
        if pen.buffer.cell((frame.area.x, y)).is_some_and(|cell| cell.symbol() != glyphs::SELECTED)
        {
            pen.draw_text(frame.area.x, y, 1, glyphs::BAR, style);
        }
    }
}

fn headline_color(level: HeadlineSeverity) -> ColorRole {
    match level {
        HeadlineSeverity::Good => ColorRole::Sync,
        HeadlineSeverity::Notice => ColorRole::Lag,
        HeadlineSeverity::Bad => ColorRole::Dead,
        HeadlineSeverity::InProgress => ColorRole::Lead,
        HeadlineSeverity::Unknown => ColorRole::Dim,
    }
}

/// Draws the chip of the cluster's headline, and the longest of its sentences that fits.
fn draw_headline(pen: &mut Pen<'_>, view: &ClusterView, frame: ScreenLayout) {
    let theme = pen.theme;
    let y = frame.headline;
    let headline = headline::cluster_headline(view);
    let end = frame.area.right().saturating_sub(1);
    let x = frame.area.x + u16::from(frame.width != WidthBreakpoint::Narrow);

    let chip = format!(" {} ", headline.chip);
    let at = pen.draw_text(
        x,
        y,
        end.saturating_sub(x),
        &chip,
        theme.badge_style(headline_color(headline.level)),
    ) + 1;
    // The count of further problems is always shown.
    let more = headline.more_text().map(|more| format!(" {more}")).unwrap_or_default();
    let available = end.saturating_sub(at).saturating_sub(crate::pen::width(&more));

    // On a narrow terminal the sentence comes first and `w why?` only where it leaves room.
    let why_cells = if frame.width == WidthBreakpoint::Narrow { 0 } else { 7 };
    let sentence = headline.longest_fitting(available.saturating_sub(why_cells));
    let pieces: Vec<StyledText<'_>> = sentence
        .iter()
        .map(|(tone, text)| {
            let style = match tone {
                HeadlineTextTone::Plain | HeadlineTextTone::Keys => theme.fg(ColorRole::Text),
                HeadlineTextTone::Strong => theme.bold(ColorRole::Text),
                HeadlineTextTone::Bad => theme.bold(ColorRole::Dead),
                HeadlineTextTone::Waiting => theme.fg(ColorRole::Lag),
            };
            styled(text.as_str(), style)
        })
        .collect();

    let after = pen.draw_styled(at, y, available, &pieces);
    let after =
        pen.draw_text(after, y, end.saturating_sub(after), &more, theme.bold(ColorRole::Focus));
    pen.draw_keys_right(after + 1, end, y, &[("w", "why?")]);
}
