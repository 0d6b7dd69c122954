//! Going back in the recording of a live cluster: keys, the mouse on the timeline, and marks.
//!
//! Invariants: the cluster continues meanwhile. All screens show the same time. In the past no
//! command is sent and no record is read; the console then explains how to return to the present.
//!
//! Simulated clusters rewind themselves: they get the time of an event, of a mark, or at the mouse.

use super::toasts::show_toast;
use crate::headline::sentence::HeadlineSeverity;
use crate::list::SelectionMove;
use crate::model::{ClusterPane, Model, PlaybackPosition};
use crate::msg::{ClockKey, Cmd};
use crate::numbers::format_cluster_time;
use crate::overlays::toast::Toast;
use crate::screen::Screen;
use crate::screens::cluster;
use crate::widgets::timeline::TimeAxis;
use kafkarium_command::values::SpeedFactor;
use kafkarium_view::TimelineEvent;
use kafkarium_view::ViewTimeMode;

/// The step of `[` and `]`.
const SECOND_MS: u64 = 1_000;
/// The step of a recording that plays.
const PLAY_STEP_MS: u64 = 100;
/// An event is visible in a view of this time after it.
const SETTLE_MS: u64 = 250;
/// Returns a rewound cluster to its latest time.
const REWIND_TO_END: &str = "rewind --end";
/// The hint in each message about the past.
const RETURN_HINT: &str = "End returns to the present.";
/// The speed of real time, in thousandths.
pub(crate) const NORMAL_SPEED: u32 = 1_000;
/// The speeds at which a recording plays, in thousandths.
const PLAYBACK_SPEEDS: [u32; 7] = [100, 200, 500, 1_000, 2_000, 5_000, 10_000];
/// Live speeds, in thousandths; only the simulator has slower ones.
const SPEEDS: [u32; 4] = [100, 200, 500, 1_000];
/// The speeds of a simulated cluster, in thousandths.
const SIM_SPEEDS: [u32; 12] =
    [10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 100_000, 1_000_000];
/// The most marks.
const MARKS_MAX: usize = 32;

/// Handles a key of the clock, as soon as a simulated cluster has finished the commands before it.
/// The key that pauses does not wait for a long command, but ends it.
pub(crate) fn on_clock_key(model: &mut Model, key: ClockKey) -> Vec<Cmd> {
    match key {
        ClockKey::TogglePause if model.can_end_command() => vec![Cmd::EndCommand],
        _ if model.is_waiting_for_sim() => vec![Cmd::RepeatClockKey(key)],
        ClockKey::TogglePause => toggle_pause(model),
        ClockKey::Speed { is_faster } => change_speed(model, is_faster),
        ClockKey::AdjacentEvent { is_forward } => go_to_adjacent_event(model, is_forward),
        ClockKey::Present if model.view.is_past() => vec![Cmd::Submit(REWIND_TO_END.to_owned())],
        ClockKey::Present => Vec::new(),
    }
}

/// Pauses or resumes time, or plays a recording.
fn toggle_pause(model: &mut Model) -> Vec<Cmd> {
    if model.past.is_some() {
        toggle_playback(model);
        return Vec::new();
    }
    let line = if matches!(model.view.clock, ViewTimeMode::Live { .. }) { "pause" } else { "run" };
    vec![Cmd::Submit(line.to_owned())]
}

/// Shows the next view of the recording, or runs a step of a simulated cluster.
pub(crate) fn step_forward(model: &mut Model) -> Vec<Cmd> {
    let next_ms = model.view.recorded.and_then(|recorded| recorded.next_ms);
    seek_forward(model, next_ms, "step")
}

/// Shows the previous view of the recording, or undoes a step of a simulated cluster.
pub(crate) fn step_back(model: &mut Model) -> Vec<Cmd> {
    if !model.view.host.can.recall {
        return vec![Cmd::Submit("step --back".to_owned())];
    }
    match model.view.recorded.unwrap_or_default().previous_ms {
        Some(previous_ms) => seek_to(model, previous_ms),
        None => toast_nothing_older(model),
    }
    Vec::new()
}

/// Goes a second back, or to the previous recorded view if that is older.
pub(crate) fn seek_second_back(model: &mut Model) -> Vec<Cmd> {
    if !model.view.host.can.recall {
        return vec![Cmd::Submit("rewind 1s".to_owned())];
    }

    let then_ms = shown_time_ms(model).saturating_sub(SECOND_MS);
    match model.view.recorded.unwrap_or_default().previous_ms {
        Some(_) if then_ms < model.view.at_ms => seek_to(model, then_ms),
        Some(previous_ms) => seek_to(model, previous_ms),
        None => toast_nothing_older(model),
    }
    Vec::new()
}

/// Goes a second on, or to the next recorded view if that is later.
pub(crate) fn seek_second_forward(model: &mut Model) -> Vec<Cmd> {
    let then_ms = shown_time_ms(model) + SECOND_MS;
    let next_ms = model.view.recorded.and_then(|recorded| recorded.next_ms);
    seek_forward(model, next_ms.map(|next_ms| next_ms.max(then_ms)), "run 1s")
}

/// Shows a later time of the recording, up to the present. A simulated cluster gets a command.
fn seek_forward(model: &mut Model, at_ms: Option<u64>, line: &str) -> Vec<Cmd> {
    if !model.view.host.can.recall {
        return vec![Cmd::Submit(line.to_owned())];
    }
    if model.past.is_some() {
        seek_forward_to(model, at_ms);
    }
    Vec::new()
}

/// Starts a new history.
pub(crate) fn start_new_branch(_: &mut Model) -> Vec<Cmd> {
    vec![Cmd::Run("branch".to_owned())]
}

/// The speed that `-` and `=` change, in thousandths: in a recorded past that of the playback, and
/// else that of the cluster.
pub(crate) fn chosen_speed_permille(model: &Model) -> u32 {
    match model.past {
        Some(past) => past.speed_permille,
        None => model.view.host.speed_permille.unwrap_or(NORMAL_SPEED),
    }
}

/// Changes to the next speed.
fn change_speed(model: &mut Model, is_faster: bool) -> Vec<Cmd> {
    let now = chosen_speed_permille(model);
    let speeds: &[u32] = match (model.past, model.view.host.world) {
        (Some(_), _) => &PLAYBACK_SPEEDS,
        (None, Some(_)) => &SIM_SPEEDS,
        (None, None) => &SPEEDS,
    };
    let next = match is_faster {
        true => speeds.iter().find(|speed| **speed > now),
        false => speeds.iter().rev().find(|speed| **speed < now),
    };
    let Some(&permille) = next else { return Vec::new() };

    if let Some(past) = &mut model.past {
        past.speed_permille = permille;
        return Vec::new();
    }
    vec![Cmd::Submit(format!("speed {}", SpeedFactor { permille }))]
}

/// Selects the next or previous event, and shows its time if possible.
fn go_to_adjacent_event(model: &mut Model, is_forward: bool) -> Vec<Cmd> {
    let can = model.view.host.can;
    if !can.recall {
        if can.rewind {
            return rewind_to_event(model, is_forward);
        }
        cluster::select_adjacent_event(model, is_forward);
        return Vec::new();
    }
    let recorded = model.view.recorded.unwrap_or_default();
    match (is_forward, recorded.event_before, recorded.event_after) {
        (false, Some((event, at_ms)), _) => go_to_event(model, event, at_ms),
        (false, None, _) => toast_nothing_older(model),
        (true, ..) if model.past.is_none() => {}
        (true, _, Some((event, at_ms))) => go_to_event(model, event, at_ms),
        (true, _, None) => return_to_present(model),
    }
    Vec::new()
}

/// Returns to the present. If it is shown already, goes to the end of the list or text, as `End`
/// does elsewhere.
pub(crate) fn go_to_present_or_list_end(model: &mut Model) -> Vec<Cmd> {
    if model.past.is_some() {
        return_to_present(model);
        return Vec::new();
    }
    let was_on_timeline =
        model.cluster.event.is_some() || model.cluster.pane == ClusterPane::Timeline;
    model.cluster.focus_partitions();

    let mut cmds = on_clock_key(model, ClockKey::Present);
    if !model.view.is_past() && !was_on_timeline {
        cmds.extend((model.screen_spec().on_move)(model, SelectionMove::Last));
    }
    cmds
}

/// Changes the length of the timeline.
pub(crate) fn cycle_timeline_span(model: &mut Model) -> Vec<Cmd> {
    const WINDOWS_MS: [u64; 6] = [10_000, 30_000, 60_000, 300_000, 900_000, 3_600_000];
    let now = WINDOWS_MS.iter().position(|window| *window == model.cluster.window_ms).unwrap_or(1);
    model.cluster.window_ms = WINDOWS_MS[(now + 1) % WINDOWS_MS.len()];
    Vec::new()
}

/// Takes a simulated cluster to just after the previous or the next event, because events have
/// whole milliseconds. The latest moment follows the last event.
fn rewind_to_event(model: &mut Model, is_forward: bool) -> Vec<Cmd> {
    if is_forward {
        let next = model.view.host.world.and_then(|world| world.next_event);
        model.cluster.event = next.map(|(event, _)| event);
        return match next {
            Some((_, at_ms)) => rewind(at_ms + 1),
            None if model.view.is_past() => vec![Cmd::Submit(REWIND_TO_END.to_owned())],
            None => Vec::new(),
        };
    }

    let now_ms = model.view.at_ms;
    let before = model.view.timeline.events.iter().rev().find(|event| event.at_ms + 1 < now_ms);
    let Some((event, at_ms)) = before.map(|event| (event.id, event.at_ms + 1)) else {
        let how = "Z shows more of the past, and [ goes a second back.".to_owned();
        show_toast(
            model,
            HeadlineSeverity::Notice,
            "The timeline has no earlier event.".into(),
            how,
        );
        return Vec::new();
    };

    model.cluster.event = Some(event);
    rewind(at_ms)
}

fn rewind(to_ms: u64) -> Vec<Cmd> {
    vec![Cmd::Submit(format!("rewind --to {to_ms}ms"))]
}

/// Removes requests that are impossible in the past, with a message.
pub(super) fn drop_cmds_in_past(model: &mut Model, cmds: &mut Vec<Cmd>) {
    if model.past.is_none() {
        return;
    }
    let before = cmds.len();
    cmds.retain(|cmd| !matches!(cmd, Cmd::Submit(_) | Cmd::Produce(_) | Cmd::Read(_)));
    if cmds.len() < before {
        reject_change_in_past(model);
    }
    cmds.retain(|cmd| !matches!(cmd, Cmd::RequestForecast(_) | Cmd::RequestKeyForecast(_)));
    model.pending_confirm = None;
}

/// Reports that the past cannot be changed.
pub(super) fn reject_change_in_past(model: &mut Model) {
    show_toast(
        model,
        HeadlineSeverity::Notice,
        "Nothing can be changed in the past.".into(),
        RETURN_HINT.into(),
    );
}

/// Whether the past is shown, in which no records can be read. Then a message gives the reason.
pub(crate) fn reject_read_in_past(model: &mut Model) -> bool {
    let is_past = model.past.is_some();
    if is_past {
        show_toast(
            model,
            HeadlineSeverity::Notice,
            "Records can only be read in the present.".into(),
            RETURN_HINT.into(),
        );
    }
    is_past
}

fn toast_nothing_older(model: &mut Model) {
    show_toast(model, HeadlineSeverity::Notice, "Nothing older is recorded.".into(), String::new());
}

/// The requested time: the view was recorded then, or shortly before.
fn shown_time_ms(model: &Model) -> u64 {
    model.past.map_or(model.view.at_ms, |past| past.at_ms)
}

/// Shows a time of the recording.
pub(crate) fn seek_to(model: &mut Model, at_ms: u64) {
    let Some(recorded) = model.view.recorded else { return };
    let at_ms = at_ms.clamp(recorded.first_ms, recorded.last_ms.max(recorded.first_ms));
    let end_ms = model.past.map_or(model.view.at_ms, |past| past.end_ms).max(at_ms);
    // The axis does not move while the time is on it.
    let window_ms = model.cluster.window_ms;
    let end_ms = if at_ms + window_ms <= end_ms { at_ms + window_ms / 2 } else { end_ms };
    let speed_permille = model.past.map_or(NORMAL_SPEED, |past| past.speed_permille);
    model.past = Some(PlaybackPosition { at_ms, end_ms, played_at_ms: None, speed_permille });
    model.pending_confirm = None;
}

fn seek_forward_to(model: &mut Model, at_ms: Option<u64>) {
    let last_ms = model.view.recorded.map_or(0, |recorded| recorded.last_ms);
    match at_ms.filter(|at_ms| *at_ms < last_ms) {
        Some(at_ms) => seek_to(model, at_ms),
        None => return_to_present(model),
    }
}

fn go_to_event(model: &mut Model, event: u64, at_ms: u64) {
    seek_to(model, at_ms);
    model.cluster.event = Some(event);
}

fn return_to_present(model: &mut Model) {
    model.past = None;
    model.toasts.retain(|toast| toast.body != RETURN_HINT);
    model.cluster.focus_partitions();
}

fn toggle_playback(model: &mut Model) {
    let now_ms = model.now_ms;
    if let Some(past) = &mut model.past {
        past.played_at_ms = if past.played_at_ms.is_some() { None } else { Some(now_ms) };
    }
}

/// Real time has passed: a playing recording continues.
pub(super) fn on_tick(model: &mut Model) {
    let now_ms = model.now_ms;
    let Some((past, since_ms)) = model.past.and_then(|past| Some((past, past.played_at_ms?)))
    else {
        return;
    };
    let passed_ms = now_ms.saturating_sub(since_ms) / PLAY_STEP_MS * PLAY_STEP_MS;
    if passed_ms == 0 {
        return;
    }

    let played_ms = passed_ms * u64::from(past.speed_permille) / u64::from(NORMAL_SPEED);
    seek_forward_to(model, Some(past.at_ms + played_ms));
    if let Some(past) = &mut model.past {
        past.played_at_ms = Some(since_ms + passed_ms);
    }
}

/// Selects an event, and shows its time if the cluster is recorded or can be rewound.
pub(crate) fn show_event(model: &mut Model, event: &TimelineEvent) -> Vec<Cmd> {
    let can = model.view.host.can;
    if can.recall {
        seek_to(model, event.at_ms + SETTLE_MS);
    }
    model.cluster.event = Some(event.id);
    // Just after the event: events have whole milliseconds.
    if can.rewind && !can.recall { rewind(event.at_ms + 1) } else { Vec::new() }
}

/// A click on the timeline shows that time, or the present at its right end.
pub(super) fn seek_to_column(model: &mut Model, axis: &TimeAxis, x: u16) -> Vec<Cmd> {
    let can = model.view.host.can;
    if !can.recall {
        let is_past = model.view.is_past();
        return match axis.time_at(x) {
            Some(at_ms) if can.rewind => rewind(at_ms),
            None if can.rewind && is_past => vec![Cmd::Submit(REWIND_TO_END.to_owned())],
            _ => Vec::new(),
        };
    }

    match axis.time_at(x) {
        Some(at_ms) => {
            let in_cell = model
                .view
                .timeline
                .events
                .iter()
                .filter(|event| axis.column_of(event.at_ms) == Some(x));
            let settled_ms = in_cell.map(|event| event.at_ms + SETTLE_MS).max().unwrap_or(0);
            seek_forward_to(model, Some(at_ms.max(settled_ms)));
        }
        None => return_to_present(model),
    }
    Vec::new()
}

/// Marks the time that is shown.
pub(crate) fn add_bookmark(model: &mut Model) -> Vec<Cmd> {
    let at_ms = model.view.at_ms;
    model.marks.retain(|known| *known != at_ms);
    model.marks.push(at_ms);
    if model.marks.len() > MARKS_MAX {
        model.marks.remove(0);
    }
    let text = format!("Marked {}; ' goes there.", format_cluster_time(&model.view, at_ms, 1));
    show_toast(model, HeadlineSeverity::Good, text, String::new());
    Vec::new()
}

/// Goes to the previous mark, and from the oldest to the newest.
pub(super) fn go_to_previous_bookmark(model: &mut Model) -> Vec<Cmd> {
    let now_ms = model.view.at_ms;
    let before = model.marks.iter().copied().filter(|at_ms| *at_ms < now_ms).max();
    let Some(at_ms) = before.or(model.marks.iter().copied().max()) else { return Vec::new() };
    let can = model.view.host.can;
    if can.recall {
        seek_to(model, at_ms);
    } else if can.rewind {
        return rewind(at_ms);
    }
    Vec::new()
}

/// Opens the target of the newest message that has one; without such a message, a mark.
pub(crate) fn go_to_toast_or_bookmark(model: &mut Model) -> Vec<Cmd> {
    let Some(index) = model.toasts.iter().rposition(Toast::has_jump_target) else {
        return go_to_previous_bookmark(model);
    };
    let toast = model.toasts.remove(index);

    model.screen = Screen::Cluster;
    model.cluster.focus_partitions();
    if let Some(broker) = toast.broker {
        model.cluster.broker = Some(broker);
    }
    if let Some(partition) = toast.partition {
        model.cluster.list.filter.clear();
        model.cluster.list.select_item(partition);
        model.cluster.is_chosen = true;
    }
    Vec::new()
}
