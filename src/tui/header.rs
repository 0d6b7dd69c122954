//! The first rows: the cluster, its faults, the time, and the tabs.
//!
//! ```text
//!  kafkarium  local · 3 brokers   y localhost:9092–9094    2 faults  u undo   ● LIVE  12:04:31.520
//!  1 Cluster  2 Partition  4 Groups  5 Topics  7 Faults  9 Learn  ? more
//! ```
//! Invariants: every tab has its name, and the open one is always shown. Active faults are shown at every width. Drawing and
//! clicks use the same layout ([`layout_tabs`]).

use super::layout::{ScreenLayout, WidthBreakpoint};
use super::model::Model;
use super::numbers::{format_cluster_time, format_count, pluralize};
use super::pen::{Pen, StyledText, styled, styled_width, width};
use super::screen::Screen;
use super::theme::{ColorRole, Theme, ThemeBackgroundRole};
use super::{attached, glyphs};
use kafkarium_view::{ClusterView, LessonView, SimulationInfo, ViewTimeMode};
use ratatui::layout::Rect;

/// A tab: its screen, its first column, and its text.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ScreenTab {
    screen: Screen,
    x: u16,
    text: String,
}

fn clock_badge(model: &Model, view: &ClusterView) -> (String, ColorRole) {
    if !model.is_unattended && view.host.world.is_some() && view.lesson.as_ref().is_some_and(LessonView::is_waiting) {
        return (format!(" {} WAITS FOR YOU ", glyphs::HALTED), ColorRole::Lag);
    }
    if let (ViewTimeMode::Live { .. }, Some(attached)) = (view.clock, &view.host.attached) {
        // The data of an attached cluster is as old as its last response.
        return (format!(" {} {} ", glyphs::ALIVE, attached::format_data_age(attached)), ColorRole::Sync);
    }
    match view.clock {
        ViewTimeMode::Live { speed_permille: 1_000 } => (format!(" {} LIVE ", glyphs::ALIVE), ColorRole::Sync),
        ViewTimeMode::Live { speed_permille } => {
            let speed = f64::from(speed_permille) / 1_000.0;
            (format!(" {} LIVE ×{speed} ", glyphs::ALIVE), ColorRole::Sync)
        }
        ViewTimeMode::Paused { stale_ms: None } => (format!(" {} PAUSED ", glyphs::HALTED), ColorRole::Lag),
        ViewTimeMode::Paused { stale_ms: Some(stale) } => {
            (format!(" {} STALE {} s ", glyphs::HALTED, stale / 1_000), ColorRole::Lag)
        }
        ViewTimeMode::Rewound { behind_ms } => {
            let behind = format!("{}.{} s", behind_ms / 1_000, behind_ms % 1_000 / 100);
            (format!(" {} REWOUND T−{behind} ", glyphs::REWOUND), ColorRole::Lead)
        }
    }
}

/// The time at the right end.
fn format_header_time(view: &ClusterView, frame: ScreenLayout) -> String {
    // The tabs are of more use than the time of day.
    let is_crowded = frame.width == WidthBreakpoint::Narrow && frame.tabs == frame.header;
    if is_crowded && view.host.world.is_none() && !view.is_past() {
        return String::new();
    }
    let decimals = match view.host.attached {
        Some(_) => 0,
        None if frame.width >= WidthBreakpoint::Full => 3,
        None => 1,
    };
    format!(" {} ", format_cluster_time(view, view.at_ms, decimals))
}

/// The order in which screens get a tab if not all fit.
const TAB_PRIORITY: [Screen; 10] = {
    use Screen::{Access, Cluster, Faults, Groups, Learn, Partition, Pipelines, Quorum, Topics, Wire};
    [Cluster, Topics, Groups, Learn, Partition, Faults, Wire, Quorum, Pipelines, Access]
};

/// Stands for the screens without a tab. A click on it opens the next one of these.
const MORE_TAB: &str = " ? more ";

/// The tabs that fit.
fn layout_tabs(model: &Model, view: &ClusterView, frame: ScreenLayout) -> Vec<ScreenTab> {
    let mut available = frame.area.width;
    if frame.tabs == frame.header {
        let badges =
            [faults_badge(view, &model.theme, false), attached::access_mode_badge(view, &model.theme, frame)].concat();
        let time = width(&format_header_time(view, frame)) + width(&clock_badge(model, view).0);
        available = available.saturating_sub(time + styled_width(&badges) + 1);
    }
    let label = |screen: Screen| format!(" {} {} ", screen.tab_key(), screen.name());
    let cells = |screens: &[Screen]| screens.iter().map(|screen| width(screen.name()) + 4).sum::<u16>();
    let mut screens = TAB_PRIORITY;
    screens.sort_by_key(|screen| {
        (*screen != model.screen, view.host.attached.is_some() && !attached::supports_screen(view, *screen))
    });
    let fits = |count: &usize| {
        cells(&screens[..*count]) + if *count < screens.len() { width(MORE_TAB) } else { 0 } <= available
    };
    let count = (1..=screens.len()).rev().find(fits);
    let (shown, hidden) = screens.split_at_mut(count.unwrap_or(1));
    shown.sort();
    let next = hidden.iter().min_by_key(|screen| (**screen < model.screen, **screen)).filter(|_| count.is_some());
    let texts =
        shown.iter().map(|screen| (*screen, label(*screen))).chain(next.map(|screen| (*screen, MORE_TAB.to_owned())));
    let mut x = frame.area.x;
    let tab = |(screen, text): (Screen, String)| {
        let tab = ScreenTab { screen, x, text };
        x += width(&tab.text);
        tab
    };
    texts.map(tab).collect()
}

/// The key of the tab at a cell.
pub(crate) fn tab_key_at(
    model: &Model,
    view: &ClusterView,
    frame: ScreenLayout,
    (x, y): (u16, u16),
) -> Option<&'static str> {
    let tabs = layout_tabs(model, view, frame);
    let is_there = |tab: &&ScreenTab| y == frame.tabs && (tab.x..tab.x + width(&tab.text)).contains(&x);
    tabs.iter().find(is_there).map(|tab| tab.screen.tab_key())
}

/// Draws the rows.
pub(crate) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let theme = pen.theme;
    let x = frame.area.x;
    let y = frame.header;
    let end = frame.area.right();
    pen.set_background(Rect { y, height: 1, ..frame.area }, ThemeBackgroundRole::Raised);
    let mut at = x;
    for tab in layout_tabs(model, view, frame) {
        let style = match tab.screen {
            screen if screen == model.screen => theme.badge_style(ColorRole::Focus),
            // The lesson's tab is bright, so that the user finds the way back.
            Screen::Learn if view.lesson.is_some() => theme.bold(ColorRole::Focus),
            _ => theme.fg(ColorRole::Dim),
        };
        at = pen.draw_text(tab.x, frame.tabs, width(&tab.text), &tab.text, style);
    }
    if frame.tabs != frame.header {
        let brand = pen.draw_text(x + 1, y, 5, "kafka", theme.bold(ColorRole::Focus));
        at = pen.draw_text(brand, y, 5, "rium ", theme.bold(ColorRole::Text));
    }
    let (chip, role) = clock_badge(model, view);
    let mut right = pen.draw_text_right(at, end, y, &format_header_time(view, frame), theme.bold(ColorRole::Text));
    right = pen.draw_text_right(at, right, y, &chip, theme.badge_style(role)).saturating_sub(1);
    let has_key = (frame.width >= WidthBreakpoint::Medium || frame.tabs != frame.header) && model.past.is_none();
    let full = faults_badge(view, theme, has_key);
    let bare = faults_badge(view, theme, false);
    if let Some(chip) = [&full, &bare].into_iter().find(|chip| at + styled_width(chip) <= right) {
        right = pen.draw_styled_right(at, right, y, chip);
    } else if let Some(chip) = bare.first() {
        // Without a gap it always has room.
        right = pen.draw_styled_right(at, right + 1, y, std::slice::from_ref(chip));
    }
    let chip = attached::access_mode_badge(view, theme, frame);
    let fits = at + styled_width(&chip) <= right;
    right = pen.draw_styled_right(at, right, y, &if fits { chip } else { attached::short_mode_badge(view, theme) });
    at += 1;
    if let Some(notice) = &view.host.notice {
        right = pen.draw_styled_right(
            at,
            right,
            y,
            &[styled(format!("{} {notice}  ", glyphs::ATTENTION), theme.fg(ColorRole::Lag))],
        );
    }
    match (view.host.world, &view.host.attached) {
        (Some(world), _) => draw_sim_info(pen, view, world, at, right, y),
        (None, Some(_)) => attached::draw_refresh_hint(pen, view, at, right, y),
        (None, None) => draw_bootstrap_servers(pen, view, at, right, y),
    }
}

/// `2 faults u undo `: nothing while there are none.
fn faults_badge(view: &ClusterView, theme: &Theme, has_key: bool) -> Vec<StyledText<'static>> {
    if view.faults.is_empty() {
        return Vec::new();
    }
    let text = pluralize(view.faults.len() as u64, "fault");
    let mut chip = vec![styled(format!(" {text} "), theme.badge_style(ColorRole::Lag))];
    if has_key {
        chip.extend(theme.styled_key_hint(" u", " undo "));
    }
    chip.push(styled(" ", theme.fg(ColorRole::Dim)));
    chip
}

/// Details of the simulated cluster, as many as fit.
fn draw_sim_info(pen: &mut Pen<'_>, view: &ClusterView, world: SimulationInfo, from: u16, until: u16, y: u16) {
    let theme = pen.theme;
    let host = format!("{} · {}   ", view.host.name, pluralize(view.brokers.len() as u64, "broker"));
    let branch = if world.branch > 1 { format!("  branch {}", world.branch) } else { String::new() };
    let seed = format!("seed {}", world.seed);
    let step = format!("  step {}", format_count(world.steps));
    for (host, step) in [(host.as_str(), step.as_str()), ("", &step), (&host, ""), ("", "")] {
        let pieces = [
            styled(host, theme.fg(ColorRole::Dim)),
            styled(seed.as_str(), theme.fg(ColorRole::Client)),
            styled(branch.as_str(), theme.bold(ColorRole::Lead)),
            styled(step, theme.fg(ColorRole::Dim)),
            styled("  ", theme.fg(ColorRole::Dim)),
        ];
        if from + styled_width(&pieces) <= until {
            pen.draw_styled(from, y, until - from, &pieces);
            return;
        }
    }
}

/// The host and the bootstrap servers, as much as fits.
fn draw_bootstrap_servers(pen: &mut Pen<'_>, view: &ClusterView, from: u16, until: u16, y: u16) {
    let theme = pen.theme;
    let host = format!("{} · {}", view.host.name, pluralize(view.brokers.len() as u64, "broker"));
    let all = &view.host.bootstrap_servers;
    let first = all.split(',').next().unwrap_or_default();
    let more = all.split(',').count().saturating_sub(1);
    let short = if more > 0 { format!("{first} +{more}") } else { first.to_string() };
    let range = format_port_range(all).unwrap_or_else(|| short.clone());
    let http = view.host.http.as_deref().unwrap_or_default();
    // Most HTTP clients are on this machine and need only the port.
    let http_port = http.rsplit_once(':').map(|(_, port)| format!("HTTP :{port}")).unwrap_or_default();
    let with_http = [
        (host.as_str(), all.as_str(), http),
        (&host, &range, http),
        (&host, &range, &http_port),
        ("", &range, &http_port),
        ("", first, &http_port),
    ];
    let forms =
        [(host.as_str(), all.as_str()), (&host, &range), (&host, &short), ("", &range), ("", &short), ("", first)];
    let forms = forms.map(|(host, servers)| (host, servers, ""));
    for (host, servers, http) in with_http.into_iter().filter(|_| !http.is_empty()).chain(forms) {
        let mut pieces: Vec<StyledText<'_>> = Vec::new();
        if !host.is_empty() {
            pieces.push(styled(format!("{host}   "), theme.fg(ColorRole::Dim)));
        }
        if !servers.is_empty() {
            pieces.push(styled("y ", theme.bold(ColorRole::Focus)));
            pieces.push(styled(servers.to_string(), theme.fg(ColorRole::Client)));
        }
        if !http.is_empty() {
            pieces.push(styled(format!("  {http}"), theme.fg(ColorRole::Client)));
        }
        pieces.push(styled("  ", theme.fg(ColorRole::Dim)));
        if from + styled_width(&pieces) <= until {
            pen.draw_styled(from, y, until - from, &pieces);
            return;
        }
    }
    let port = first.rfind(':').map_or(first, |colon| &first[colon..]);
    if let Some(address) = [first, port].into_iter().find(|address| from + width(address) <= until) {
        pen.draw_text(from, y, until - from, address, theme.fg(ColorRole::Client));
    }
}

/// `localhost:9092–9096` for servers of one host with ports in a row.
fn format_port_range(servers: &str) -> Option<String> {
    let mut host = None;
    let mut ports: Vec<u16> = Vec::new();
    for server in servers.split(',') {
        let (name, port) = server.rsplit_once(':')?;
        if *host.get_or_insert(name) != name {
            return None;
        }
        ports.push(port.parse().ok()?);
    }
    let in_a_row = ports.windows(2).all(|pair| pair[0].checked_add(1) == Some(pair[1]));
    let first = ports.first()?;
    let last = ports.last()?;
    (in_a_row && ports.len() > 1).then(|| format!("{}:{first}–{last}", host.unwrap_or_default()))
}
