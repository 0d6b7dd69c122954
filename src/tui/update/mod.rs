//! `update(&mut Model, Msg) -> Vec<Cmd>`: every change by a key, the mouse, a reply or a new view.
//!
//! Invariants: it changes only the model, and uses no clock, terminal or cluster. A change of the cluster is always a `Cmd::Submit` with a line of
//! the command language (or a produced record), so that tests can check the effect of a key. A broker is killed only while the hint row shows the
//! effect of exactly that.
//!
//! Not here: the keys of single screens (`screens`, in their `update`).

pub(super) mod changes;
mod cluster_updates;
mod mouse;
pub(super) mod time;

use super::attached;
use super::commands::{self, ConsoleOnlyCommand};
use super::headline::sentence::HeadlineSeverity;
use super::keymap::{self, KeyBinding, RequiredCapability};
use super::model::{Model, PressedKeyLabel};
use super::msg::{Cmd, DialogResponse, Msg};
use super::overlays::form::{TopicActionForm, TopicActionKind};
use super::overlays::toast::Toast;
use super::overlays::{self, Dialog, confirm, help, palette, tail};
use super::screens::{Screen, access, cluster, faults, learn, partition, pipelines, query, records};
use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::text_input::INPUT_CHARS_MAX;
use kafkarium_command::{ClientLibrary, Command, Reply, redact_line};
use kafkarium_observer::view::ExplanationSubject;
use std::path::PathBuf;
use std::sync::Arc;

/// How long an audience sees a key, in real time.
const KEY_ECHO_MS: u64 = 3_000;

/// Applies a message.
pub fn update(model: &mut Model, msg: Msg) -> Vec<Cmd> {
    let cmds = match msg {
        Msg::Tick(now_ms) => on_tick(model, now_ms),
        Msg::Key(key) => on_key(model, &key),
        Msg::Mouse(mouse) => mouse::on_mouse(model, mouse),
        Msg::Paste(text) => on_paste(model, &text),
        Msg::Resize(width, height) => {
            model.area.width = width;
            model.area.height = height;
            model.keep_selection_in_view();
            partition::on_view(model)
        }
        Msg::View(view) => cluster_updates::on_view(model, view),
        Msg::Reply(reply) => {
            access::on_command_reply(model, &reply.line);
            cluster_updates::on_reply(model, reply);
            Vec::new()
        }
        Msg::Forecast(forecast) => changes::on_forecast(model, forecast),
        Msg::Completion { line, completion } => {
            if let Some(Dialog::Palette(palette)) = model.overlays.last_mut() {
                palette.set_completion(&line, completion);
            }
            Vec::new()
        }
        Msg::ClusterSwitched(commands) => {
            model.commands = commands;
            on_cluster_change(model);
            Vec::new()
        }
        Msg::Topics(topics) => {
            match (model.overlays.last_mut(), &mut model.query) {
                (Some(Dialog::Form(form)), _) => form.set_topics(topics),
                (_, Some(query)) => query.topics = topics.into_iter().map(|topic| topic.name).collect(),
                _ => {}
            }
            Vec::new()
        }
        Msg::Tail(batch) => {
            let dialog = model.overlays.iter_mut().find_map(|overlay| match overlay {
                Dialog::Tail(tail) => Some(tail),
                _ => None,
            });
            match (dialog, &mut model.query, &mut model.records) {
                (Some(tail), ..) => tail.add_records(batch),
                (None, Some(query), _) => query.add_sample_batch(&batch),
                (None, None, Some(messages)) => messages.add_batch(batch),
                (None, None, None) => {}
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
        Msg::SavedQueries(names) => query::open_saved_menu(model, &names),
        Msg::SavedQuery(sql) => query::run_saved(model, &sql),
        Msg::Notice { is_ok, text } => {
            show_toast(model, if is_ok { HeadlineSeverity::Good } else { HeadlineSeverity::Bad }, text, String::new());
            Vec::new()
        }
    };
    let cmds = resolve_command_lines(model, cmds);
    records::rewrap_value(model);
    cmds
}

/// Handles the response to a request of a screen.
fn on_background_reply(model: &mut Model, line: &str, reply: Reply) -> Vec<Cmd> {
    match line.parse() {
        Ok(Command::Acl(_) | Command::User(_) | Command::Quota(_)) => access::on_list_response(model, line, reply),
        // The Pipelines screen also shows the error for a name that the language does not accept.
        _ => pipelines::on_sample_reply(model, reply),
    }
}

/// Real time has passed.
fn on_tick(model: &mut Model, now_ms: u64) -> Vec<Cmd> {
    model.now_ms = now_ms;
    model.toasts.retain(|toast| !toast.is_expired(now_ms));
    changes::expire_pending_confirm(model);
    time::on_tick(model);
    model.pressed_key = model.pressed_key.filter(|echo| now_ms.saturating_sub(echo.since_ms) < KEY_ECHO_MS);
    let mut cmds = changes::refresh_confirm_dialog(model);
    cmds.extend(pipelines::request_sample(model));
    cmds.extend(access::request_if_due(model));
    cmds
}

/// The console shows another cluster: selections, records and marks are no longer valid.
fn on_cluster_change(model: &mut Model) {
    for screen in Screen::ALL {
        (screen.spec().on_cluster_change)(model);
    }
    model.toasts.clear();
    (model.pending_confirm, model.pending_change) = (None, None);
    (model.last_event, model.past) = (None, None);
    model.marks.clear();
    model.rewound_from.clear();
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
    (model.screen_spec().on_paste)(model, text);
    Vec::new()
}

/// Adds a message; at most four are kept.
pub(super) fn show_toast(model: &mut Model, level: HeadlineSeverity, title: String, body: String) {
    let toast = Toast { level, title, body, partition: None, broker: None, event: None, shown_at_ms: model.now_ms };
    push_toast(model, toast);
}

/// Shows why a key has no effect.
pub(super) fn show_refusal(model: &mut Model, reason: &str) -> Vec<Cmd> {
    show_toast(model, HeadlineSeverity::Notice, reason.to_owned(), String::new());
    Vec::new()
}

fn push_toast(model: &mut Model, toast: Toast) {
    model.toasts.retain(|old| old.title != toast.title);
    model.toasts.push(toast);
    if model.toasts.len() > 4 {
        model.toasts.remove(0);
    }
}

fn on_key(model: &mut Model, key: &KeyEvent) -> Vec<Cmd> {
    if key.modifiers.contains(KeyModifiers::CONTROL) {
        match key.code {
            KeyCode::Char('z') => return vec![Cmd::Suspend],
            KeyCode::Char('l') => return vec![Cmd::Redraw],
            _ => {}
        }
    }
    let name = keymap::key_name(key);
    if model.layout().is_none() {
        // Nothing is visible, so other keys cannot be intended.
        let row =
            name.and_then(|name| keymap::find_binding(model.screen_spec(), &name)).filter(|row| row.ignores_min_size);
        return row.map_or_else(Vec::new, |row| run_binding(model, row));
    }
    if let Some(top) = model.overlays.last_mut() {
        let control_c = key.code == KeyCode::Char('c') && key.modifiers.contains(KeyModifiers::CONTROL);
        if control_c && !matches!(top, Dialog::Palette(_) | Dialog::Confirm(_)) {
            return quit(model);
        }
        let view = Arc::clone(&model.view);
        let outcome =
            top.on_key(key, overlays::DialogContext { terminal: model.area, view: &view, theme: &model.theme });
        return apply_dialog_response(model, outcome);
    }
    if let Some(cmds) = (model.screen_spec().on_key)(model, key) {
        return cmds;
    }
    let Some(name) = name else { return Vec::new() };
    let meaning = keymap::key_help(model.screen_spec(), &name).filter(|_| model.is_presenting);
    model.pressed_key =
        meaning.map(|(keys, open_help)| PressedKeyLabel { keys, help: open_help, since_ms: model.now_ms });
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
    let (screen, spec) = (model.screen, model.screen_spec());
    let cmds = match (keymap::list_move_for_key(name), keymap::find_binding(spec, name)) {
        (Some(to), _) => (spec.on_move)(model, to),
        (None, Some(row)) => run_binding(model, row),
        (None, None) => Vec::new(),
    };
    if model.screen != screen {
        // An effect belongs to the keys of the other screen.
        (model.pending_confirm, model.pending_change) = (None, None);
    }
    cmds
}

fn run_binding(model: &mut Model, row: &KeyBinding) -> Vec<Cmd> {
    if row.action.is_some() && !row.requirement.is_available(&model.view.host) {
        if let Some((title, reason)) =
            attached::unavailable_reason(&model.view, row.requirement == RequiredCapability::Change)
        {
            show_toast(model, HeadlineSeverity::Notice, title, reason.to_owned());
        }
        return Vec::new();
    }
    let Some(action) = row.action else { return Vec::new() };
    if row.is_present_only && model.past.is_some() {
        time::reject_change_in_past(model);
        return Vec::new();
    }
    action(model)
}

/// Removes the effect in the hint row, or else the messages. Returns whether there was something.
pub(super) fn dismiss_notices(model: &mut Model) -> bool {
    if model.pending_confirm.take().is_some() {
        return true;
    }
    let had_any = !model.toasts.is_empty();
    model.toasts.clear();
    had_any
}

/// Opens the help of this screen.
pub(super) fn open_help(model: &mut Model) -> Vec<Cmd> {
    model.overlays.push(Dialog::Help(help::HelpDialog::for_model(model)));
    Vec::new()
}

/// Explains the selected event, or else the headline.
pub(super) fn open_explanation(model: &mut Model) -> Vec<Cmd> {
    let event = model.cluster.event.and_then(|id| model.view.timeline.events.iter().find(|event| event.id == id));
    let about = match event.map(|event| (event.partition.clone(), event.broker)) {
        Some((Some(partition), _)) => ExplanationSubject::Partition(partition),
        Some((None, Some(broker))) => ExplanationSubject::Broker(broker),
        _ => model.subject_to_explain(),
    };
    model.overlays.push(Dialog::Explain(about, 0));
    Vec::new()
}

/// Starts or ends presenter mode. A lesson needs no message about it.
pub(super) fn toggle_presenter(model: &mut Model) -> Vec<Cmd> {
    model.is_presenting = !model.is_presenting;
    if model.screen == Screen::Learn && model.view.lesson.is_some() {
        return Vec::new();
    }
    let (title, body) = match model.is_presenting {
        true => ("Presenting: the last row shows each key.", "P ends it."),
        false => ("Presented.", ""),
    };
    show_toast(model, HeadlineSeverity::Good, title.into(), body.into());
    Vec::new()
}

/// Quits, after a confirmation if that loses something.
pub(super) fn quit(model: &mut Model) -> Vec<Cmd> {
    let Some(loses) = model.view.host.quit_loses.clone() else { return vec![Cmd::Quit] };
    if model.overlays.iter().any(|overlay| matches!(overlay, Dialog::Confirm(ask) if ask.cmd == Cmd::Quit)) {
        return vec![Cmd::Quit];
    }
    model.overlays.push(Dialog::Confirm(confirm::ConfirmDialog {
        title: "Quit?".into(),
        text: loses,
        kafka_command: String::new(),
        key: 'q',
        verb: "quit",
        cmd: Cmd::Quit,
        confirmation: None,
        is_exit_prompt: false,
    }));
    Vec::new()
}

/// Opens the palette with the beginning of a line.
pub(super) fn open_palette(model: &mut Model, line: &str) -> Vec<Cmd> {
    let palette = palette::CommandPalette::new(Arc::clone(&model.commands), &model.history, line);
    let requests = palette.request_preview();
    model.overlays.push(Dialog::Palette(Box::new(palette)));
    requests
}

/// Opens the form that produces to the visible topic.
pub(super) fn open_produce_form(model: &mut Model) -> Vec<Cmd> {
    open_form(model, TopicActionKind::Produce)
}

/// Opens the form that consumes the visible topic.
pub(super) fn open_consume_form(model: &mut Model) -> Vec<Cmd> {
    open_form(model, TopicActionKind::Consume)
}

/// Opens the form of a new topic.
pub(super) fn open_new_topic_form(model: &mut Model) -> Vec<Cmd> {
    open_form(model, TopicActionKind::NewTopic)
}

/// Whether the cluster cannot be changed from here. Then a message gives the reason.
pub(super) fn reject_if_read_only(model: &mut Model) -> bool {
    let rejection = attached::unavailable_reason(&model.view, true);
    if let Some((title, reason)) = &rejection {
        show_toast(model, HeadlineSeverity::Notice, title.clone(), (*reason).to_owned());
    }
    rejection.is_some()
}

fn open_form(model: &mut Model, kind: TopicActionKind) -> Vec<Cmd> {
    if kind != TopicActionKind::Consume && reject_if_read_only(model) {
        return Vec::new();
    }
    let here = match model.screen {
        Screen::Topics if model.records.is_some() => model.records.as_ref().map(|messages| &*messages.topic),
        Screen::Topics => model.topics.list.selected.as_deref(),
        _ => model.cluster.list.selected.as_ref().map(|name| &*name.topic),
    };
    let topic = here.filter(|_| kind != TopicActionKind::NewTopic).unwrap_or_default().to_owned();
    model.overlays.push(Dialog::Form(Box::new(TopicActionForm::new(kind, &topic, &model.view))));
    vec![Cmd::RequestTopics(String::new())]
}

/// Opens the target of the newest message that has one; without such a message, a mark.
pub(super) fn go_to_toast_target(model: &mut Model) -> Vec<Cmd> {
    let Some(index) = model.toasts.iter().rposition(Toast::has_target) else {
        return time::go_to_previous_bookmark(model);
    };
    let toast = model.toasts.remove(index);
    model.screen = Screen::Cluster;
    model.cluster.leave_timeline();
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

/// Resolves lines: the console runs its own commands, and all others go to the cluster (after a confirmation, if they are
/// destructive).
fn resolve_command_lines(model: &mut Model, cmds: Vec<Cmd>) -> Vec<Cmd> {
    let mut out = Vec::new();
    for cmd in cmds {
        match cmd {
            Cmd::Run(line) => out.extend(run_line(model, line.trim().trim_start_matches(':').trim())),
            // The tab of the open screen goes one step back.
            Cmd::Open(screen) if screen == model.screen => {}
            Cmd::Open(screen) => out.extend(press_key(model, screen.tab_key())),
            other => out.push(other),
        }
    }
    time::drop_cmds_in_past(model, &mut out);
    for cmd in &mut out {
        match (cmd, &mut model.records) {
            (Cmd::OpenTail(topic, _), _) => {
                model.overlays.push(Dialog::Tail(Box::new(tail::TopicTailDialog::new(topic.clone()))));
            }
            // The dialog has used the reader of the records below it.
            (cmd @ Cmd::CloseTail, Some(messages)) => {
                messages.clear_records();
                *cmd = Cmd::Read(messages.request.clone());
            }
            _ => {}
        }
    }
    out
}

fn run_line(model: &mut Model, line: &str) -> Vec<Cmd> {
    let line = &*redact_line(line);
    let command = match commands::parse(line) {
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
    model.history.retain(|old| old != line);
    model.history.push(line.to_string());
    if model.history.len() > 200 {
        model.history.remove(0);
    }
    match command {
        Some(command) => run_console_command(model, command),
        None => changes::submit(model, line),
    }
}

/// Copies the bootstrap servers, if there are any.
pub(super) fn copy_bootstrap_servers(model: &mut Model) -> Vec<Cmd> {
    let servers = model.view.host.bootstrap_servers.clone();
    if servers.is_empty() {
        return show_refusal(model, "A simulated cluster has no address: there is nothing to copy.");
    }
    vec![Cmd::Copy(servers)]
}

/// Copies the settings with which a client logs in as a user.
fn copy_client_config(model: &mut Model, client: ClientLibrary, user: &str) -> Vec<Cmd> {
    let Some(folder) = &model.view.host.settings else {
        return show_refusal(model, "The cluster is not secured. Start it with --secure.");
    };
    vec![Cmd::CopyFile(folder.join(user).join(client.settings_file_name()))]
}

/// Saves a screenshot with an automatic name: the screen, the time and, while time is paused, a number, so that none is overwritten.
pub(super) fn take_screenshot(model: &mut Model) -> Vec<Cmd> {
    let moment = super::numbers::format_cluster_time(&model.view, model.view.at_ms, 3);
    let digits: String = moment.chars().filter(|character| character.is_ascii_digit() || *character == '.').collect();
    let (at_ms, taken) = model.screenshots;
    let number = if at_ms == model.view.at_ms { taken + 1 } else { 1 };
    model.screenshots = (model.view.at_ms, number);
    let number = if number > 1 { format!("-{number}") } else { String::new() };
    let name = format!("kafkarium-{}-{digits}{number}.svg", model.screen.name().to_lowercase());
    vec![Cmd::Screenshot(PathBuf::from(name))]
}

/// Changes the colours, or reports that they are the same.
fn change_theme(model: &mut Model, theme: super::theme::Theme) {
    if theme == model.theme {
        let colours =
            if theme.depth == super::theme::ColorDepth::Ansi16 { ", in the 16 colours there are" } else { "" };
        let text = format!("The theme is {} already{colours}.", theme.name.name());
        show_toast(model, HeadlineSeverity::Notice, text, String::new());
    }
    model.theme = theme;
}

fn run_console_command(model: &mut Model, command: ConsoleOnlyCommand) -> Vec<Cmd> {
    match command {
        ConsoleOnlyCommand::Theme(name) => {
            change_theme(model, super::theme::Theme { name, ..model.theme }.with_depth(model.depth))
        }
        ConsoleOnlyCommand::AnsiColors => change_theme(model, model.theme.with_depth(super::theme::ColorDepth::Ansi16)),
        ConsoleOnlyCommand::Mouse(on) => {
            model.mouse = on;
            return vec![Cmd::Mouse(on)];
        }
        ConsoleOnlyCommand::Screenshot(path) => return vec![Cmd::Screenshot(path)],
        ConsoleOnlyCommand::Record(path) => return vec![Cmd::Record(path)],
        ConsoleOnlyCommand::SaveRecording(path) => return vec![Cmd::SaveRecording(path)],
        ConsoleOnlyCommand::Save { name: Some(name), overwrite } => return vec![Cmd::SaveLesson { name, overwrite }],
        ConsoleOnlyCommand::Save { name: None, .. } => faults::open_save_lesson_form(model),
        ConsoleOnlyCommand::Filter(text) => model.cluster.list.set_filter(&text),
        ConsoleOnlyCommand::Sort(sort) => cluster::sort_by(model, sort),
        ConsoleOnlyCommand::Legend(on) => {
            model.legend = on;
            model.keep_selection_in_view();
        }
        ConsoleOnlyCommand::Motion(on) => model.theme.reduced_motion = !on,
        ConsoleOnlyCommand::Copy => return copy_bootstrap_servers(model),
        ConsoleOnlyCommand::CopySettings(client, user) => return copy_client_config(model, client, &user),
        ConsoleOnlyCommand::PartitionDetail { partition: name, offset } => {
            partition::open_at_offset(model, name, offset)
        }
        ConsoleOnlyCommand::Sql(sql) if sql.is_empty() => return query::open(model, ""),
        ConsoleOnlyCommand::Sql(sql) => return query::open_and_run(model, &sql),
        ConsoleOnlyCommand::Learn(None) => model.screen = Screen::Learn,
        ConsoleOnlyCommand::Learn(Some(lesson)) => return learn::open_lesson(model, lesson),
        ConsoleOnlyCommand::Help => return open_help(model),
        ConsoleOnlyCommand::Quit => return quit(model),
    }
    Vec::new()
}
