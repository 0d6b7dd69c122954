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
use super::commands::{self, LocalCommand};
use super::headline::sentence::HeadlineLevel;
use super::keymap::{self, KeyBinding, Requirement};
use super::model::{KeyEcho, Model};
use super::msg::{Cmd, DialogOutcome, Msg};
use super::overlays::form::{FormKind, TopicForm};
use super::overlays::toast::Toast;
use super::overlays::{self, Overlay, confirm, help, palette, tail};
use super::screens::{Screen, access, cluster, faults, learn, partition, pipelines, query, records};
use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::text_input::INPUT_CHARS_MAX;
use kafkarium_command::{ClientKind, Command, Reply, redact_line};
use kafkarium_observer::view::ExplainSubject;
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
            access::on_reply(model, &reply.line);
            cluster_updates::on_reply(model, reply);
            Vec::new()
        }
        Msg::Forecast(forecast) => changes::on_forecast(model, forecast),
        Msg::Completion { line, completion } => {
            if let Some(Overlay::Palette(palette)) = model.overlays.last_mut() {
                palette.completion(&line, completion);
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
                (Some(Overlay::Form(form)), _) => form.topics(topics),
                (_, Some(query)) => query.topics = topics.into_iter().map(|topic| topic.name).collect(),
                _ => {}
            }
            Vec::new()
        }
        Msg::Tail(batch) => {
            let dialog = model.overlays.iter_mut().find_map(|overlay| match overlay {
                Overlay::Tail(tail) => Some(tail),
                _ => None,
            });
            match (dialog, &mut model.query, &mut model.messages) {
                (Some(tail), ..) => tail.add(batch),
                (None, Some(query), _) => query.sample_fields(&batch),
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
            show_toast(model, if is_ok { HeadlineLevel::Good } else { HeadlineLevel::Bad }, text, String::new());
            Vec::new()
        }
    };
    let cmds = resolve_cmds(model, cmds);
    records::refresh_value(model);
    cmds
}

/// The answer to a request of a screen.
fn on_background_reply(model: &mut Model, line: &str, reply: Reply) -> Vec<Cmd> {
    match line.parse() {
        Ok(Command::Acl(_) | Command::User(_) | Command::Quota(_)) => access::on_response(model, line, reply),
        // The Pipelines screen also shows the error for a name that the language does not accept.
        _ => pipelines::on_records(model, reply),
    }
}

/// Real time has passed.
fn on_tick(model: &mut Model, now_ms: u64) -> Vec<Cmd> {
    model.now_ms = now_ms;
    model.toasts.retain(|toast| !toast.is_expired(now_ms));
    changes::expire_preview(model);
    time::on_tick(model);
    model.echo = model.echo.filter(|echo| now_ms.saturating_sub(echo.since_ms) < KEY_ECHO_MS);
    let mut cmds = changes::refresh_preview(model);
    cmds.extend(pipelines::request_records(model));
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
                HeadlineLevel::Notice,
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
    (model.spec().on_paste)(model, text);
    Vec::new()
}

/// Adds a message; at most four are kept.
pub(super) fn show_toast(model: &mut Model, level: HeadlineLevel, title: String, body: String) {
    let toast = Toast { level, title, body, partition: None, broker: None, event: None, shown_at_ms: model.now_ms };
    push_toast(model, toast);
}

/// Shows why a key has no effect.
pub(super) fn refuse(model: &mut Model, reason: &str) -> Vec<Cmd> {
    show_toast(model, HeadlineLevel::Notice, reason.to_owned(), String::new());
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
    if model.frame().is_none() {
        // Nothing is visible, so other keys cannot be intended.
        let row = name.and_then(|name| keymap::find_binding(model.spec(), &name)).filter(|row| row.ignores_min_size);
        return row.map_or_else(Vec::new, |row| run_binding(model, row));
    }
    if let Some(top) = model.overlays.last_mut() {
        let control_c = key.code == KeyCode::Char('c') && key.modifiers.contains(KeyModifiers::CONTROL);
        if control_c && !matches!(top, Overlay::Palette(_) | Overlay::Confirm(_)) {
            return quit(model);
        }
        let view = Arc::clone(&model.view);
        let outcome =
            top.on_key(key, overlays::DialogContext { terminal: model.area, view: &view, theme: &model.theme });
        return apply_outcome(model, outcome);
    }
    if let Some(cmds) = (model.spec().on_key)(model, key) {
        return cmds;
    }
    let Some(name) = name else { return Vec::new() };
    let meaning = keymap::key_help(model.spec(), &name).filter(|_| model.is_presenting);
    model.echo = meaning.map(|(keys, open_help)| KeyEcho { keys, help: open_help, since_ms: model.now_ms });
    press_key(model, &name)
}

fn apply_outcome(model: &mut Model, outcome: DialogOutcome) -> Vec<Cmd> {
    if outcome.close {
        model.overlays.pop();
    }
    outcome.cmds
}

/// Runs the action of a key on the open screen. The name is that of the tables.
pub(super) fn press_key(model: &mut Model, name: &str) -> Vec<Cmd> {
    let (screen, parts) = (model.screen, model.spec());
    let cmds = match (keymap::movement(name), keymap::find_binding(parts, name)) {
        (Some(to), _) => (parts.on_move)(model, to),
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
    if row.action.is_some() && !row.need.is_met(&model.view.host) {
        if let Some((title, reason)) = attached::unavailable_reason(&model.view, row.need == Requirement::Change) {
            show_toast(model, HeadlineLevel::Notice, title, reason.to_owned());
        }
        return Vec::new();
    }
    let Some(action) = row.action else { return Vec::new() };
    if row.is_present_only && model.past.is_some() {
        time::reject_change(model);
        return Vec::new();
    }
    action(model)
}

/// Removes the effect in the hint row, or else the messages. Returns whether there was something.
pub(super) fn dismiss(model: &mut Model) -> bool {
    if model.pending_confirm.take().is_some() {
        return true;
    }
    let had_any = !model.toasts.is_empty();
    model.toasts.clear();
    had_any
}

/// Opens the help of this screen.
pub(super) fn open_help(model: &mut Model) -> Vec<Cmd> {
    model.overlays.push(Overlay::Help(help::HelpDialog::for_model(model)));
    Vec::new()
}

/// Explains the selected event, or else the headline.
pub(super) fn open_explanation(model: &mut Model) -> Vec<Cmd> {
    let event = model.cluster.event.and_then(|id| model.view.timeline.events.iter().find(|event| event.id == id));
    let about = match event.map(|event| (event.partition.clone(), event.broker)) {
        Some((Some(partition), _)) => ExplainSubject::Partition(partition),
        Some((None, Some(broker))) => ExplainSubject::Broker(broker),
        _ => model.explain_subject(),
    };
    model.overlays.push(Overlay::Explain(about, 0));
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
    show_toast(model, HeadlineLevel::Good, title.into(), body.into());
    Vec::new()
}

/// Leaves, after a question if that loses something.
pub(super) fn quit(model: &mut Model) -> Vec<Cmd> {
    let Some(loses) = model.view.host.quit_loses.clone() else { return vec![Cmd::Quit] };
    if model.overlays.iter().any(|overlay| matches!(overlay, Overlay::Confirm(ask) if ask.cmd == Cmd::Quit)) {
        return vec![Cmd::Quit];
    }
    model.overlays.push(Overlay::Confirm(confirm::ConfirmDialog {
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
    let palette = palette::Palette::new(Arc::clone(&model.commands), &model.history, line);
    let requests = palette.requests();
    model.overlays.push(Overlay::Palette(Box::new(palette)));
    requests
}

/// Opens the form that produces to the visible topic.
pub(super) fn open_produce_form(model: &mut Model) -> Vec<Cmd> {
    open_form(model, FormKind::Produce)
}

/// Opens the form that consumes the visible topic.
pub(super) fn open_consume_form(model: &mut Model) -> Vec<Cmd> {
    open_form(model, FormKind::Consume)
}

/// Opens the form of a new topic.
pub(super) fn open_topic_form(model: &mut Model) -> Vec<Cmd> {
    open_form(model, FormKind::NewTopic)
}

/// Whether the cluster cannot be changed from here. Then a message gives the reason.
pub(super) fn reject_if_read_only(model: &mut Model) -> bool {
    let rejection = attached::unavailable_reason(&model.view, true);
    if let Some((title, reason)) = &rejection {
        show_toast(model, HeadlineLevel::Notice, title.clone(), (*reason).to_owned());
    }
    rejection.is_some()
}

fn open_form(model: &mut Model, kind: FormKind) -> Vec<Cmd> {
    if kind != FormKind::Consume && reject_if_read_only(model) {
        return Vec::new();
    }
    let here = match model.screen {
        Screen::Topics if model.messages.is_some() => model.messages.as_ref().map(|messages| &*messages.topic),
        Screen::Topics => model.topics.list.selected.as_deref(),
        _ => model.cluster.list.selected.as_ref().map(|name| &*name.topic),
    };
    let topic = here.filter(|_| kind != FormKind::NewTopic).unwrap_or_default().to_owned();
    model.overlays.push(Overlay::Form(Box::new(TopicForm::new(kind, &topic, &model.view))));
    vec![Cmd::RequestTopics(String::new())]
}

/// Opens the target of the newest message that has one; without such a message, a mark.
pub(super) fn go_to_toast_target(model: &mut Model) -> Vec<Cmd> {
    let Some(index) = model.toasts.iter().rposition(Toast::has_target) else { return time::go_to_mark(model) };
    let toast = model.toasts.remove(index);
    model.screen = Screen::Cluster;
    model.cluster.leave_timeline();
    if let Some(broker) = toast.broker {
        model.cluster.broker = Some(broker);
    }
    if let Some(partition) = toast.partition {
        model.cluster.list.filter.clear();
        model.cluster.list.jump_to(partition);
        model.cluster.is_chosen = true;
    }
    Vec::new()
}

/// Resolves lines: the console runs its own commands, and all others go to the cluster (after a question, if they are
/// destructive).
fn resolve_cmds(model: &mut Model, cmds: Vec<Cmd>) -> Vec<Cmd> {
    let mut out = Vec::new();
    for cmd in cmds {
        match cmd {
            Cmd::Run(line) => out.extend(run_line(model, line.trim().trim_start_matches(':').trim())),
            // The tab of the open screen goes one step back.
            Cmd::Open(screen) if screen == model.screen => {}
            Cmd::Open(screen) => out.extend(press_key(model, screen.digit())),
            other => out.push(other),
        }
    }
    time::drop_cmds_in_past(model, &mut out);
    for cmd in &mut out {
        match (cmd, &mut model.messages) {
            (Cmd::OpenTail(topic, _), _) => {
                model.overlays.push(Overlay::Tail(Box::new(tail::TailDialog::new(topic.clone()))));
            }
            // The dialog has used the reader of the records below it.
            (cmd @ Cmd::CloseTail, Some(messages)) => {
                messages.reset();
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
                Some(Overlay::Palette(palette)) => palette.show_error(reason),
                _ => show_toast(model, HeadlineLevel::Bad, reason, String::new()),
            }
            return Vec::new();
        }
        Some(Ok(command)) => Some(command),
        None => None,
    };
    if matches!(model.overlays.last(), Some(Overlay::Palette(_))) {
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
pub(super) fn copy_servers(model: &mut Model) -> Vec<Cmd> {
    let servers = model.view.host.bootstrap_servers.clone();
    if servers.is_empty() {
        return refuse(model, "A simulated cluster has no address: there is nothing to copy.");
    }
    vec![Cmd::Copy(servers)]
}

/// Copies the settings with which a client logs in as a user.
fn copy_settings(model: &mut Model, client: ClientKind, user: &str) -> Vec<Cmd> {
    let Some(folder) = &model.view.host.settings else {
        return refuse(model, "The cluster is not secured. Start it with --secure.");
    };
    vec![Cmd::CopyFile(folder.join(user).join(client.settings_file_name()))]
}

/// Saves a screenshot with an automatic name: the screen, the time and, while time is paused, a number, so that none is overwritten.
pub(super) fn take_screenshot(model: &mut Model) -> Vec<Cmd> {
    let moment = super::numbers::format_time(&model.view, model.view.at_ms, 3);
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
        show_toast(model, HeadlineLevel::Notice, text, String::new());
    }
    model.theme = theme;
}

fn run_console_command(model: &mut Model, command: LocalCommand) -> Vec<Cmd> {
    match command {
        LocalCommand::Theme(name) => {
            change_theme(model, super::theme::Theme { name, ..model.theme }.with_depth(model.depth))
        }
        LocalCommand::AnsiColors => change_theme(model, model.theme.with_depth(super::theme::ColorDepth::Ansi16)),
        LocalCommand::Mouse(on) => {
            model.mouse = on;
            return vec![Cmd::Mouse(on)];
        }
        LocalCommand::Screenshot(path) => return vec![Cmd::Screenshot(path)],
        LocalCommand::Record(path) => return vec![Cmd::Record(path)],
        LocalCommand::SaveRecording(path) => return vec![Cmd::SaveRecording(path)],
        LocalCommand::Save { name: Some(name), overwrite } => return vec![Cmd::SaveLesson { name, overwrite }],
        LocalCommand::Save { name: None, .. } => faults::open_save_form(model),
        LocalCommand::Filter(text) => model.cluster.list.filter_by(&text),
        LocalCommand::Sort(sort) => cluster::sort_by(model, sort),
        LocalCommand::Legend(on) => {
            model.legend = on;
            model.keep_selection_in_view();
        }
        LocalCommand::Motion(on) => model.theme.reduced_motion = !on,
        LocalCommand::Copy => return copy_servers(model),
        LocalCommand::CopySettings(client, user) => return copy_settings(model, client, &user),
        LocalCommand::PartitionDetail { partition: name, offset } => partition::open_at(model, name, offset),
        LocalCommand::Sql(sql) if sql.is_empty() => return query::open(model, ""),
        LocalCommand::Sql(sql) => return query::open_and_run(model, &sql),
        LocalCommand::Learn(None) => model.screen = Screen::Learn,
        LocalCommand::Learn(Some(lesson)) => return learn::open(model, lesson),
        LocalCommand::Help => return open_help(model),
        LocalCommand::Quit => return quit(model),
    }
    Vec::new()
}
