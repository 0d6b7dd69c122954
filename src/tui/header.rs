//! The first rows: the cluster, its faults, the time, and the tabs.
//!
//! ```text
//!  kafkarium  local · 3 brokers   localhost:9092–9094  y copy  2 faults  u undo   ● LIVE  12-31 12:04:31.520 JST
//!  1 Cluster  2 Partition  4 Groups  5 Topics  7 Faults  9 Learn  ? more
//! ```
//! Invariants: the tabs are the same on every screen of one width, and the place of `? more` shows
//! the open one if it has none. Active faults are shown at every width.

use super::busy_sim::BusySim;
use super::layout::{ScreenLayout, WidthBreakpoint};
use super::model::Model;
use super::numbers::{
    format_cluster_time, format_count, format_simulated_time, format_whole_seconds, pluralize,
};
use super::pen::{KEY_GAP, Pen, StyledText, styled, styled_width, width};
use super::regions::Target;
use super::screen::Screen;
use super::theme::{ColorRole, Theme, ThemeBackgroundRole};
use super::update::time::{NORMAL_SPEED, chosen_speed_permille};
use super::{attached, glyphs};
use kafkarium_view::{ClusterView, LessonView, SimulationInfo, ViewTimeMode};
use ratatui::layout::Rect;

/// A tab with its text.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ScreenTab {
    /// The screen that a click opens.
    screen: Screen,
    is_open: bool,
    text: String,
}

/// The text and the colour of the badge that shows whether time passes.
fn clock_badge(model: &Model, view: &ClusterView) -> (String, ColorRole) {
    if model.busy_sim.as_ref().is_some_and(BusySim::is_announced) {
        return (format!(" {} COMPUTING ", glyphs::ALIVE), ColorRole::Lead);
    }
    if view.host.world.is_some() && view.lesson.as_ref().is_some_and(LessonView::is_waiting) {
        return (format!(" {} WAITS FOR YOU ", glyphs::HALTED), ColorRole::Lag);
    }
    if let (ViewTimeMode::Live { .. }, Some(attached)) = (view.clock, &view.host.attached) {
        // The data of an attached cluster is as old as its last response.
        return (
            format!(" {} {} ", glyphs::ALIVE, attached::format_data_age(attached)),
            ColorRole::Sync,
        );
    }

    let permille = match view.clock {
        ViewTimeMode::Live { speed_permille } => speed_permille,
        _ => chosen_speed_permille(model),
    };
    let speed = match permille {
        NORMAL_SPEED => String::new(),
        _ => format!("×{} ", f64::from(permille) / f64::from(NORMAL_SPEED)),
    };

    match view.clock {
        ViewTimeMode::Live { .. } => (format!(" {} LIVE {speed}", glyphs::ALIVE), ColorRole::Sync),
        ViewTimeMode::Paused { stale_ms: None } => {
            (format!(" {} PAUSED {speed}", glyphs::HALTED), ColorRole::Lag)
        }
        ViewTimeMode::Paused { stale_ms: Some(stale) } => {
            (format!(" {} STALE {} ", glyphs::HALTED, format_whole_seconds(stale)), ColorRole::Lag)
        }
        ViewTimeMode::Rewound { behind_ms } => {
            let behind = match behind_ms {
                0..60_000 => format!("{}.{} s", behind_ms / 1_000, behind_ms % 1_000 / 100),
                _ => format_whole_seconds(behind_ms),
            };
            (format!(" {} REWOUND T−{behind} {speed}", glyphs::REWOUND), ColorRole::Lead)
        }
    }
}

/// The time at the right end.
fn format_header_time(model: &Model, view: &ClusterView, frame: ScreenLayout) -> String {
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
    if let Some(busy) = &model.busy_sim {
        // The view can still be that of a real cluster, while an incident opens.
        return format!(" {} ", format_simulated_time(busy.progress.at_ms, decimals));
    }
    let time = format_cluster_time(view, view.at_ms, decimals);
    if view.host.world.is_some() {
        return format!(" {time} ");
    }

    let format = match frame.width {
        _ if view.host.is_replay() => "%F ",
        WidthBreakpoint::Narrow => "",
        _ => "%m-%d ",
    };
    let now = view.time_zone.to_zoned(view.wall_ms);
    format!(" {}{time} {} ", now.strftime(format), now.strftime("%Z"))
}

/// The order in which screens get a tab if not all fit.
const TAB_PRIORITY: [Screen; Screen::ALL.len()] = {
    use Screen::{
        Access, Cluster, Faults, Groups, Learn, Partition, Pipelines, Quorum, Topics, Wire,
    };
    [Cluster, Topics, Groups, Learn, Partition, Faults, Wire, Quorum, Pipelines, Access]
};

/// Stands for the screens without a tab. A click on it opens the next one of these.
const MORE_TAB: &str = " ? more ";

/// The tabs that fit.
fn layout_tabs(model: &Model, view: &ClusterView, frame: ScreenLayout) -> Vec<ScreenTab> {
    let mut available = frame.area.width;
    if frame.tabs == frame.header {
        let badges = [
            faults_badge(view, &model.theme),
            attached::access_mode_badge(view, &model.theme, frame),
        ]
        .concat();
        let time =
            width(&format_header_time(model, view, frame)) + width(&clock_badge(model, view).0);
        available = available.saturating_sub(time + styled_width(&badges) + 1);
    }

    let label = |screen: Screen| format!(" {} {} ", screen.tab_key(), screen.name());
    let cells =
        |screens: &[Screen]| screens.iter().map(|screen| width(screen.name()) + 4).sum::<u16>();
    let mut screens = TAB_PRIORITY;
    screens.sort_by_key(|screen| {
        view.host.attached.is_some() && !attached::supports_screen(view, *screen)
    });

    // The last place has room for any of the screens without a tab.
    let fits = |count: &usize| {
        let last_place =
            screens[*count..].iter().map(|screen| cells(&[*screen]).max(width(MORE_TAB))).max();
        cells(&screens[..*count]) + last_place.unwrap_or(0) <= available
    };
    let count = (0..=screens.len()).rev().find(fits).unwrap_or(0);
    let (shown, hidden) = screens.split_at_mut(count);
    shown.sort();

    let tab = |screen: &Screen| ScreenTab {
        screen: *screen,
        is_open: *screen == model.screen,
        text: label(*screen),
    };
    let mut tabs: Vec<ScreenTab> = shown.iter().map(tab).collect();
    if let Some(next) = hidden.iter().min_by_key(|screen| (**screen <= model.screen, **screen)) {
        let is_open = hidden.contains(&model.screen);
        let text = if is_open { label(model.screen) } else { MORE_TAB.to_owned() };
        tabs.push(ScreenTab { screen: *next, is_open, text });
    }
    tabs
}

/// Draws the tabs, and returns the column after them.
fn draw_tabs(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) -> u16 {
    let theme = pen.theme;
    let mut at = frame.area.x;
    for tab in layout_tabs(model, view, frame) {
        let style = match tab.screen {
            _ if tab.is_open => theme.badge_style(ColorRole::Focus),
            // The lesson's tab is bright, so that the user finds the way back.
            Screen::Learn if view.lesson.is_some() => theme.bold(ColorRole::Focus),
            _ => theme.fg(ColorRole::Dim),
        };
        let area = Rect { x: at, y: frame.tabs, width: width(&tab.text), height: 1 };
        at = pen.draw_text(area.x, area.y, area.width, &tab.text, style);
        pen.record(area, || Target::ScreenKey(tab.screen.tab_key()));
    }
    at
}

/// Draws the tabs and the first row. That row fills from the right, the most important part first,
/// and the description of the cluster gets the columns that remain.
pub(crate) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let theme = pen.theme;
    let y = frame.header;
    pen.set_background(Rect { y, height: 1, ..frame.area }, ThemeBackgroundRole::Raised);

    let mut at = draw_tabs(pen, model, view, frame);
    if frame.tabs != frame.header {
        let brand = pen.draw_text(frame.area.x + 1, y, 5, "kafka", theme.bold(ColorRole::Focus));
        at = pen.draw_text(brand, y, 5, "rium ", theme.bold(ColorRole::Text));
    }

    let (chip, role) = clock_badge(model, view);
    let time = format_header_time(model, view, frame);
    let end = frame.area.right();
    let mut right = pen.draw_text_right(at, end, y, &time, theme.bold(ColorRole::Text));
    right = pen.draw_text_right(at, right, y, &chip, theme.badge_style(role)).saturating_sub(1);

    let has_key = (frame.width >= WidthBreakpoint::Medium || frame.tabs != frame.header)
        && model.past.is_none()
        && view.host.can.faults;
    let badge = faults_badge(view, theme);
    let undo = [("u", "undo")];
    if !badge.is_empty()
        && has_key
        && at + styled_width(&badge) + pen.keys_width(&undo) + 2 <= right
    {
        right = pen.draw_keys_right(at, right - 2, y, &undo);
    }
    if at + styled_width(&badge) <= right {
        right = pen.draw_styled_right(at, right, y, &badge);
    } else if let Some(chip) = badge.first() {
        // Without a gap it always has room.
        right = pen.draw_styled_right(at, right + 1, y, std::slice::from_ref(chip));
    }

    let mode = attached::fitting_mode_badge(view, theme, right.saturating_sub(at));
    right = pen.draw_styled_right(at, right, y, &mode);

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
        (None, Some(_)) if view.host.can.refresh => {
            attached::draw_refresh_hint(pen, view, at, right, y)
        }
        (None, _) => draw_bootstrap_servers(pen, view, at, right, y),
    }
}

/// `2 faults `: nothing while there are none.
fn faults_badge(view: &ClusterView, theme: &Theme) -> Vec<StyledText<'static>> {
    if view.faults.is_empty() {
        return Vec::new();
    }
    let text = pluralize(view.faults.len() as u64, "fault");
    vec![
        styled(format!(" {text} "), theme.badge_style(ColorRole::Lag)),
        styled(" ", theme.fg(ColorRole::Dim)),
    ]
}

/// Details of the simulated cluster, as many as fit.
fn draw_sim_info(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    world: SimulationInfo,
    from: u16,
    until: u16,
    y: u16,
) {
    let theme = pen.theme;
    let host =
        format!("{} · {}   ", view.host.name, pluralize(view.brokers.len() as u64, "broker"));
    let branch =
        if world.branch > 1 { format!("  branch {}", world.branch) } else { String::new() };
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
    let all = &view.host.working_servers_first(&view.brokers).join(",");
    let first = first_working_server(view);
    let more = all.split(',').count().saturating_sub(1);
    let short = if more > 0 { format!("{first} +{more}") } else { first.to_string() };
    // A user who types the first port of the range has to reach a broker.
    let range = match &view.host.bootstrap_servers {
        servers if servers.split(',').next() == Some(first) => format_port_range(servers),
        _ => None,
    };
    let range = range.unwrap_or_else(|| short.clone());
    let http = view.host.http.as_deref().unwrap_or_default();
    // Most HTTP clients are on this machine and need only the port.
    let http_port =
        http.rsplit_once(':').map(|(_, port)| format!("HTTP :{port}")).unwrap_or_default();

    // The first of these forms that fits is drawn.
    let with_http = [
        (host.as_str(), all.as_str(), http),
        (&host, &range, http),
        (&host, &range, &http_port),
        ("", &range, &http_port),
        ("", first, &http_port),
    ];
    let forms = [
        (host.as_str(), all.as_str()),
        (&host, &range),
        (&host, &short),
        ("", &range),
        ("", &short),
        ("", first),
    ];
    let forms = forms.map(|(host, servers)| (host, servers, ""));
    let with_http: &[_] = if http.is_empty() { &[] } else { &with_http };

    // The addresses are of more use than the key that copies them.
    let copy = [("y", "copy")];
    let attempts = [(with_http, true), (with_http, false), (&forms[..], true), (&forms[..], false)];
    for (forms, has_key) in attempts {
        let keys: &[_] = if has_key && !all.is_empty() { &copy } else { &[] };
        let key_cells = if keys.is_empty() { 0 } else { pen.keys_width(keys) + KEY_GAP };

        for &(host, servers, http) in forms {
            let with_gap = |text: &str, gap| if text.is_empty() { 0 } else { width(text) + gap };
            let servers_x = from + with_gap(host, 3);
            let keys_x = servers_x + with_gap(servers, KEY_GAP);
            let http_x = keys_x + key_cells;
            if http_x + with_gap(http, KEY_GAP) > until {
                continue;
            }

            pen.draw_text(from, y, width(host), host, theme.fg(ColorRole::Dim));
            pen.draw_text(servers_x, y, width(servers), servers, theme.fg(ColorRole::Client));
            pen.record_key(Rect { x: servers_x, y, width: width(servers), height: 1 }, "y");
            pen.draw_keys(keys_x, y, key_cells, keys);
            pen.draw_text(http_x, y, width(http), http, theme.fg(ColorRole::Client));
            return;
        }
    }

    let port = first.rfind(':').map_or(first, |colon| &first[colon..]);
    if let Some(address) = [first, port].into_iter().find(|address| from + width(address) <= until)
    {
        pen.draw_text(from, y, until - from, address, theme.fg(ColorRole::Client));
    }
}

/// The first bootstrap server whose broker is not known to be down, or else the first of all.
pub(crate) fn first_working_server(view: &ClusterView) -> &str {
    view.host.working_servers_first(&view.brokers)[0]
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

    let in_a_row = ports.array_windows().all(|[port, next]| port.checked_add(1) == Some(*next));
    let first = ports.first()?;
    let last = ports.last()?;
    (in_a_row && ports.len() > 1).then(|| format!("{}:{first}–{last}", host.unwrap_or_default()))
}
