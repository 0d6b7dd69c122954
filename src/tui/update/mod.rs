//! `update(&mut Model, Msg) -> Vec<Cmd>`: every change by a key, the mouse, a reply or a new view.
//!
//! Invariants: it changes only the model, and uses no clock, terminal or cluster. A change of the
//! cluster is always a `Cmd::Submit` with a line of the command language (or a produced record), so
//! that tests can check the effect of a key. A broker is killed only while the row above the key
//! bar shows the effect of exactly that.
//!
//! Not here: the keys of single screens (`screens`, in their `update`).

pub(super) mod actions;
pub(super) mod changes;
mod cluster_updates;
pub(crate) mod encodings;
pub(crate) mod incident;
pub(super) mod kill_preview;
mod mouse;
pub(crate) mod side_effects;
pub(super) mod time;
pub(super) mod toasts;

use super::attached;
use super::commands::{self, ConsoleOnlyCommand};
use super::headline::sentence::HeadlineSeverity;
use super::key_binding::{KeyBinding, KeyBindingRequirement};
use super::key_names::key_name;
use super::keymap;
use super::list::input as list_input;
use super::model::{Model, PressedKeyLabel};
use super::msg::{Cmd, DialogResponse, Msg};
use super::notices;
use super::overlays::form::PendingWrite;
use super::overlays::forms::save::save_lesson_form;
use super::overlays::{Dialog, DialogContext};
use super::screen::Screen;
use super::screens::{access, broker, cluster, learn, partition, pipelines, query, records};
use super::selection;
use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::text_input::{INPUT_CHARS_MAX, is_alt_key};
use actions::{change_theme, copy_bootstrap_servers, copy_client_config, open_help, quit};
use kafkarium_command::{Command, Reply, redact_line};
use toasts::show_toast;

/// How long an audience sees a key, in real time.
const KEY_ECHO_MS: u64 = 3_000;
/// How many of the lines that were run are remembered.
const HISTORY_LINES_MAX: usize = 200;

/// Applies a message to the model, and returns what the loop has to do because of it.
pub fn update(model: &mut Model, msg: Msg) -> Vec<Cmd> {
    let is_tick = matches!(msg, Msg::Tick(_));
    let is_input = matches!(msg, Msg::Key(_) | Msg::Mouse(_) | Msg::Line(_) | Msg::Paste(_));

    let cmds = match msg {
        Msg::Tick(now_ms) => on_tick(model, now_ms),
        Msg::Key(key) if key.modifiers.contains(KeyModifiers::AFTER_ESCAPE) => {
            return on_key_after_escape(model, key);
        }
        Msg::Key(key) => {
            // Clicks with a key between them are no double click.
            model.last_click = None;
            on_key(model, &key)
        }
        Msg::Mouse(mouse) => mouse::on_mouse(model, mouse),
        Msg::Line(line) => vec![Cmd::Run(line)],
        Msg::Paste(text) => on_paste(model, &text),
        Msg::Resize(width, height) => {
            model.area.width = width;
            model.area.height = height;
            model.keep_selection_in_view();
            partition::on_view(model)
        }
        Msg::View(view) => {
            let cmds = cluster_updates::on_view(model, view);
            crate::screens::events::sync_with_view(model);
            cmds
        }
        Msg::Reply(reply) => {
            access::on_command_reply(model, &reply.line);
            cluster_updates::on_command_reply(model, reply)
        }
        Msg::WriteStarted(id, input) => {
            if let Some(Dialog::Form(form)) = model.overlays.last_mut() {
                form.set_pending_write(PendingWrite { id, input, since_ms: model.view.at_ms });
            }
            Vec::new()
        }
        Msg::Forecast(forecast) => changes::on_forecast(model, forecast),
        Msg::KeyForecast(command, forecast) => changes::on_key_forecast(model, &command, forecast),
        Msg::ClockKey(key) => time::on_clock_key(model, key),
        Msg::SideEffect(change, preview) => side_effects::on_checked(model, change, preview),
        Msg::Completion { line, completion } => {
            if let Some(Dialog::Palette(palette)) = model.overlays.last_mut() {
                palette.set_completion(&line, completion);
            }
            Vec::new()
        }
        Msg::ClusterSwitched(commands) => {
            model.commands = commands;
            on_cluster_switched(model);
            Vec::new()
        }
        Msg::Encodings(request, found) => {
            encodings::on_encodings(model, request, found);
            Vec::new()
        }
        Msg::Topics(topics) => {
            match (model.overlays.last_mut(), &mut model.query) {
                (Some(Dialog::Form(form)), _) => form.add_topics(topics),
                (_, Some(query)) => {
                    query.topics = topics.into_iter().map(|topic| topic.name).collect()
                }
                _ => {}
            }
            Vec::new()
        }
        Msg::Tail(batch) => {
            match &mut model.query {
                Some(query) => query.add_sample_batch(&batch),
                None => records::on_tail_update(model, batch),
            }
            Vec::new()
        }
        Msg::Sql(state) => {
            if let Some(query) = &mut model.query {
                query.state = state;
            }
            Vec::new()
        }
        Msg::QueryReply(line, reply) => on_background_reply(model, &line, reply),
        Msg::SavedQueries(names) => query::open_saved_queries_menu(model, &names),
        Msg::SavedQuery(sql) => query::run_saved_query(model, &sql),
        Msg::Notice { is_ok, text } => {
            show_toast(
                model,
                if is_ok { HeadlineSeverity::Good } else { HeadlineSeverity::Bad },
                text,
                String::new(),
            );
            Vec::new()
        }
    };

    let mut cmds = dispatch_command_lines(model, cmds);
    cmds.extend(records::after_update(model));
    if !is_tick {
        selection::after_update(model, is_input);
        notices::drop_repeated_toast(model);
    }
    cmds.extend(kill_preview::refresh(model));
    cmds.extend(broker::request_if_due(model));
    if !model.overlays.is_empty() || model.is_sim_changing() {
        // Its key would go to the dialog, or confirm an effect that is out of date.
        model.pending_confirm = None;
    }
    cmds
}

/// Handles a key that came directly after ESC. That is Alt with the key only where a text field has
/// a use for it.
fn on_key_after_escape(model: &mut Model, key: KeyEvent) -> Vec<Cmd> {
    let key = KeyEvent::new(key.code, key.modifiers - KeyModifiers::AFTER_ESCAPE);
    let is_typing = model.overlays.last().map_or_else(|| model.is_typing(), Dialog::is_typing);
    let is_new_line =
        key.code == KeyCode::Enter && model.overlays.is_empty() && model.query.is_some();
    if is_typing && (is_alt_key(key.code) || is_new_line) {
        return update(model, Msg::Key(KeyEvent::new(key.code, key.modifiers | KeyModifiers::ALT)));
    }

    let mut cmds = update(model, Msg::Key(KeyCode::Esc.into()));
    cmds.extend(update(model, Msg::Key(key)));
    cmds
}

/// Handles the response to a request of a screen.
fn on_background_reply(model: &mut Model, line: &str, reply: Reply) -> Vec<Cmd> {
    match line.parse() {
        Ok(Command::Acl(_) | Command::User(_) | Command::Quota(_)) => {
            access::on_list_response(model, line, reply)
        }
        Ok(Command::Broker(_)) => broker::on_description(model, line, reply),
        Ok(Command::Group(_)) => {
            if let Some(Dialog::Form(form)) = model.overlays.last_mut() {
                form.set_reply(line, reply);
            }
            Vec::new()
        }
        // The Pipelines screen also shows the error for a name that the language does not accept.
        _ => pipelines::on_sample_reply(model, reply),
    }
}

/// Real time has passed.
fn on_tick(model: &mut Model, now_ms: u64) -> Vec<Cmd> {
    model.now_ms = now_ms;
    model.toasts.retain(|toast| !toast.is_expired(now_ms));
    let renewal = changes::expire_pending_confirm(model);
    time::on_tick(model);
    model.pressed_key =
        model.pressed_key.filter(|echo| now_ms.saturating_sub(echo.since_ms) < KEY_ECHO_MS);
    let mut cmds = changes::refresh_confirm_dialog(model);
    cmds.extend(renewal);
    cmds.extend(pipelines::request_sample(model));
    cmds.extend(access::request_lists_if_due(model));
    cmds
}

/// The console shows another cluster: selections, records and marks are no longer valid.
fn on_cluster_switched(model: &mut Model) {
    for &screen in Screen::ALL {
        (screen.spec().on_cluster_change)(model);
    }
    model.cluster.event_list = None;
    model.toasts.clear();
    model.filter_input = None;
    model.pending_confirm = None;
    model.kill_preview = kill_preview::KillPreview::default();
    model.selection = selection::SelectionTracker::default();
    model.sent_record = None;
    model.last_event = None;
    model.past = None;
    model.marks.clear();
}

/// Pastes text where the user types, up to the length that can be typed.
fn on_paste(model: &mut Model, text: &str) -> Vec<Cmd> {
    // Terminals paste a line end as the Enter key.
    let text = &text.replace("\r\n", "\n").replace('\r', "\n");
    let text = match text.char_indices().nth(INPUT_CHARS_MAX) {
        Some((end, _)) => {
            let most = super::numbers::format_count(INPUT_CHARS_MAX as u64);
            let message = format!("Only the first {most} characters were pasted.");
            show_toast(
                model,
                HeadlineSeverity::Notice,
                message,
                "kafkarium produce reads longer records from a file.".into(),
            );
            &text[..end]
        }
        None => text,
    };

    if let Some(top) = model.overlays.last_mut() {
        return top.on_paste(text).cmds;
    }
    match model.filter_input {
        Some(_) => list_input::on_filter_paste(model, text),
        None => (model.screen_spec().on_paste)(model, text),
    }
    Vec::new()
}

/// Passes a key to the first that takes it: the top dialog, a filter that is typed, a field of the
/// screen, and the tables of keys.
fn on_key(model: &mut Model, key: &KeyEvent) -> Vec<Cmd> {
    if key.modifiers.contains(KeyModifiers::CONTROL) {
        match key.code {
            KeyCode::Char('z') => return vec![Cmd::Suspend],
            KeyCode::Char('l') => return vec![Cmd::Redraw],
            _ => {}
        }
    }

    let name = key_name(key);
    let Some(frame) = model.layout() else {
        // Nothing is visible, so other keys cannot be intended.
        let row = name
            .and_then(|name| keymap::find_binding(model.screen_spec(), &name))
            .filter(|row| row.ignores_min_size);
        return row.map_or_else(Vec::new, |row| run_binding(model, row));
    };

    let is_control_c = name.as_deref() == Some("Ctrl-C");
    if let Some(top) = model.overlays.last_mut() {
        if is_control_c && !matches!(top, Dialog::Palette(_) | Dialog::Confirm(_)) {
            return quit(model);
        }
        if let Some(to) = top.list_move(key) {
            return list_input::move_in_focused(model, to);
        }
        let response = top.on_key(
            key,
            DialogContext { area: frame.dialog_area(), view: &model.view, theme: &model.theme },
        );
        return apply_dialog_response(model, response);
    }

    if is_control_c {
        return quit(model);
    }
    if model.filter_input.is_some() {
        return list_input::on_filter_key(model, key);
    }
    if let Some(cmds) = (model.screen_spec().on_key)(model, key) {
        return cmds;
    }

    let Some(name) = name else { return Vec::new() };
    let meaning =
        if model.is_presenting { keymap::key_help(model.screen_spec(), &name) } else { None };
    model.pressed_key =
        meaning.map(|(keys, help)| PressedKeyLabel { keys, help, since_ms: model.now_ms });
    press_key(model, &name)
}

fn apply_dialog_response(model: &mut Model, outcome: DialogResponse) -> Vec<Cmd> {
    if outcome.close {
        model.overlays.pop();
    }
    outcome.cmds
}

/// Runs the action of a key on the open screen. The name is that of the tables.
pub(super) fn press_key(model: &mut Model, name: &str) -> Vec<Cmd> {
    let screen = model.screen;
    let spec = model.screen_spec();
    if name != "K" {
        model.kill_preview.pressed_at_ms = None;
    }

    let cmds = match (keymap::list_move_for_key(name), keymap::find_binding(spec, name)) {
        (Some(to), _) => (spec.on_move)(model, to),
        (None, Some(row)) => run_binding(model, row),
        (None, None) => Vec::new(),
    };
    if model.screen != screen {
        // An effect belongs to the keys of the other screen.
        model.pending_confirm = None;
        model.selection.is_displaced = false;
    }
    cmds
}

/// Runs the action of a key, or explains why this cluster or a past moment does not allow it.
fn run_binding(model: &mut Model, row: &KeyBinding) -> Vec<Cmd> {
    if row.action.is_some() && !row.requirement.is_available(&model.view.host) {
        if let Some((title, reason)) = attached::action_unavailable_reason(
            &model.view,
            row.requirement == KeyBindingRequirement::Change,
        ) {
            show_toast(model, HeadlineSeverity::Notice, title, reason.to_owned());
        } else {
            incident::explain_unavailable_key(model, row);
        }

        let wants_sql =
            row.requirement == KeyBindingRequirement::Sql && model.view.host.world.is_some();
        return Vec::from_iter(wants_sql.then_some(Cmd::ExplainRealBrokers));
    }

    let Some(action) = row.action else { return Vec::new() };
    if row.is_present_only && model.past.is_some() {
        time::reject_change_in_past(model);
        return Vec::new();
    }
    action(model)
}

/// Resolves lines: the console runs its own commands, and all others go to the cluster (after a
/// confirmation, if they are destructive).
fn dispatch_command_lines(model: &mut Model, cmds: Vec<Cmd>) -> Vec<Cmd> {
    let mut out = Vec::new();
    for cmd in cmds {
        match cmd {
            Cmd::Run(line) => {
                let cmds = run_command_line(model, line.trim().trim_start_matches(':').trim());
                out.extend(dispatch_command_lines(model, cmds));
            }
            // The tab of the open Cluster screen goes one step back.
            Cmd::Open(Screen::Cluster) if model.screen == Screen::Cluster => {}
            Cmd::Open(screen) => out.extend(press_key(model, screen.tab_key())),
            Cmd::Press(name) => {
                let cmds = press_key(model, name);
                out.extend(dispatch_command_lines(model, cmds));
            }
            Cmd::OpenRecords(request) => out.extend(records::open_records(model, request)),
            other => out.push(other),
        }
    }

    time::drop_cmds_in_past(model, &mut out);
    out
}

/// Runs a line of the console or of the cluster, and adds it to the history. An invalid command of
/// the console stays in the palette, with its error.
fn run_command_line(model: &mut Model, line: &str) -> Vec<Cmd> {
    // The reply to this line may have no message that would replace the error of an earlier one.
    model.toasts.retain(|toast| toast.level != HeadlineSeverity::Bad || toast.is_about_cluster());

    let line = &*redact_line(line);
    let command = match commands::parse_console_command(line) {
        Some(Err(reason)) => {
            match model.overlays.last_mut() {
                Some(Dialog::Palette(palette)) => palette.show_error(reason),
                _ => show_toast(model, HeadlineSeverity::Bad, reason, String::new()),
            }
            return Vec::new();
        }
        Some(Ok(command)) => Some(command),
        None => None,
    };

    if matches!(model.overlays.last(), Some(Dialog::Palette(_))) {
        model.overlays.pop();
    }

    remember_line(model, line);
    match command {
        Some(command) => run_console_command(model, command),
        None => changes::submit_or_confirm(model, line),
    }
}

/// Adds a line to the history of the prompt.
fn remember_line(model: &mut Model, line: &str) {
    model.history.retain(|old| old != line);
    model.history.push(line.to_string());
    if model.history.len() > HISTORY_LINES_MAX {
        model.history.remove(0);
    }
}

/// Runs one of the console's own commands.
fn run_console_command(model: &mut Model, command: ConsoleOnlyCommand) -> Vec<Cmd> {
    match command {
        ConsoleOnlyCommand::Theme(name) => change_theme(
            model,
            super::theme::Theme { name, ..model.theme }.with_color_depth(model.depth),
        ),
        ConsoleOnlyCommand::AnsiColors => {
            change_theme(model, model.theme.with_color_depth(super::theme::ColorDepth::Ansi16))
        }
        ConsoleOnlyCommand::Mouse(on) => {
            model.mouse = on;
            return vec![Cmd::Mouse(on)];
        }
        ConsoleOnlyCommand::Screenshot(path) => return vec![Cmd::Screenshot(path)],
        ConsoleOnlyCommand::Record(path) => return vec![Cmd::Record(path)],
        ConsoleOnlyCommand::SaveRecording(path) => return vec![Cmd::SaveRecording(path)],
        ConsoleOnlyCommand::Save { name: Some(name), overwrite } => {
            return vec![Cmd::SaveLesson { name, overwrite }];
        }
        ConsoleOnlyCommand::Save { name: None, .. } => {
            return actions::open_form(model, save_lesson_form());
        }
        ConsoleOnlyCommand::Filter(text) => model.cluster.list.set_filter(&text),
        ConsoleOnlyCommand::Sort(sort) => cluster::sort_by(model, sort),
        ConsoleOnlyCommand::Legend(on) => {
            model.legend = on;
            model.keep_selection_in_view();
        }
        ConsoleOnlyCommand::Motion(on) => model.theme.reduced_motion = !on,
        ConsoleOnlyCommand::Copy => return copy_bootstrap_servers(model),
        ConsoleOnlyCommand::CopySettings(client, user) => {
            return copy_client_config(model, client, &user);
        }
        ConsoleOnlyCommand::PartitionDetail { partition: name, offset } => {
            partition::open_at_offset(model, name, offset)
        }
        ConsoleOnlyCommand::SelectedPartitionRecords { offset } => {
            return partition::print_records(model, offset);
        }
        ConsoleOnlyCommand::Events(filter) => return crate::screens::events::open(model, &filter),
        ConsoleOnlyCommand::Sql(sql) if sql.is_empty() => {
            return query::open_topic_query(model, "");
        }
        ConsoleOnlyCommand::Sql(sql) => return query::open_and_run(model, &sql),
        ConsoleOnlyCommand::Learn(None) => model.screen = Screen::Learn,
        ConsoleOnlyCommand::Learn(Some(lesson)) => return learn::open_lesson(model, lesson),
        ConsoleOnlyCommand::Help => return open_help(model),
        ConsoleOnlyCommand::Quit => return quit(model),
    }
    Vec::new()
}
