//! The actions of shared keys that change only the console: dialogs, the clipboard, screenshots.
//!
//! Not here: actions that change the cluster (`changes`) or the time (`time`).

use super::toasts::{reject_if_read_only, show_refusal, show_toast};
use crate::busy_sim::BusySim;
use crate::headline::sentence::HeadlineSeverity;
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::confirm::ConfirmDialog;
use crate::overlays::form::Form;
use crate::overlays::forms::{consume, produce, topic};
use crate::overlays::{Dialog, help, palette};
use crate::screen::Screen;
use crate::screens::{cluster, groups};
use crate::selection::SCHEMAS_TOPIC;
use kafkarium_command::ClientLibrary;
use kafkarium_view::ExplanationSubject;
use std::path::PathBuf;
use std::sync::Arc;

/// Opens the help of this screen.
pub(crate) fn open_help(model: &mut Model) -> Vec<Cmd> {
    model.overlays.push(Dialog::Help(help::HelpDialog::for_model(model)));
    Vec::new()
}

/// Explains the selected event, or else the headline.
pub(crate) fn open_explanation(model: &mut Model) -> Vec<Cmd> {
    let event = model
        .cluster
        .event
        .and_then(|id| model.view.timeline.events.iter().find(|event| event.id == id));
    let about = match event {
        Some(event) => match (&event.partition, event.broker) {
            (Some(partition), _) => ExplanationSubject::Partition(partition.clone()),
            (None, Some(broker)) => ExplanationSubject::Broker(broker),
            (None, None) => ExplanationSubject::Event(event.id),
        },
        None => model.subject_to_explain(),
    };
    model.overlays.push(Dialog::Explain(about, 0));
    Vec::new()
}

/// Starts or ends presenter mode. A lesson needs no message about it.
pub(crate) fn toggle_presenter(model: &mut Model) -> Vec<Cmd> {
    model.is_presenting = !model.is_presenting;
    if model.screen == Screen::Learn && model.view.lesson.is_some() {
        return Vec::new();
    }
    let (title, body) = match model.is_presenting {
        true => ("Presenting: each key is shown above the key bar.", "P ends it."),
        false => ("Presenter mode has ended.", ""),
    };
    show_toast(model, HeadlineSeverity::Good, title.into(), body.into());
    Vec::new()
}

/// Quits, after a confirmation if that loses something.
pub(crate) fn quit(model: &mut Model) -> Vec<Cmd> {
    let loses = if model.busy_sim.as_ref().is_some_and(BusySim::has_unwritten_file) {
        Some("Your file is not written yet, because an earlier command still runs.".to_owned())
    } else {
        model.view.host.quit_loses.clone()
    };
    let Some(loses) = loses else { return vec![Cmd::Quit] };

    if model
        .overlays
        .iter()
        .any(|overlay| matches!(overlay, Dialog::Confirm(ask) if ask.cmd == Cmd::Quit))
    {
        return vec![Cmd::Quit];
    }
    model.overlays.push(Dialog::Confirm(ConfirmDialog::new(
        "Quit?".into(),
        loses,
        ("q", "quit"),
        Cmd::Quit,
    )));
    Vec::new()
}

/// Opens the palette with the beginning of a line.
pub(crate) fn open_palette(model: &mut Model, line: &str) -> Vec<Cmd> {
    let palette = palette::CommandPalette::new(Arc::clone(&model.commands), &model.history, line);
    let requests = palette.request_completion_and_preview();
    model.overlays.push(Dialog::Palette(Box::new(palette)));
    requests
}

/// Opens a form, and requests what it needs.
pub(crate) fn open_form(model: &mut Model, form: Form) -> Vec<Cmd> {
    if form.changes_cluster() && reject_if_read_only(model) {
        return Vec::new();
    }
    let requests = form.requests();
    model.overlays.push(Dialog::Form(Box::new(form)));
    requests
}

/// Opens the form that produces to the visible topic.
pub(crate) fn open_produce_form(model: &mut Model) -> Vec<Cmd> {
    open_form(model, produce::produce_form(&visible_topic(model), None))
}

/// Opens the form that consumes the visible topic.
pub(crate) fn open_consume_form(model: &mut Model) -> Vec<Cmd> {
    open_form(model, consume::consume_form(&visible_topic(model), &model.view))
}

/// Opens the form of a new topic.
pub(crate) fn open_new_topic_form(model: &mut Model) -> Vec<Cmd> {
    open_form(model, topic::new_topic_form(&model.view))
}

/// The topic that the screen is about, else the first of a user; empty if there is none.
fn visible_topic(model: &Model) -> Arc<str> {
    let of_screen = match (model.screen, &model.records) {
        (Screen::Topics, Some(records)) => Some(Arc::clone(&records.topic)),
        (Screen::Topics, None) => model.topics.list.current().cloned(),
        (Screen::Cluster, _) => cluster::topic_of_client_row(model),
        (Screen::Groups, _) => groups::selected_topic(model),
        _ => None,
    };
    if let Some(topic) = of_screen {
        return topic;
    }
    if let Some(selected) = model.cluster.list.current() {
        return Arc::clone(&selected.topic);
    }

    let mut names = model.view.rows.rows.iter().map(|row| &row.name);
    let first = names.find(|name| !name.is_internal() && &*name.topic != SCHEMAS_TOPIC);
    first.map(|name| Arc::clone(&name.topic)).unwrap_or_default()
}

/// Copies the bootstrap servers, if there are any.
pub(crate) fn copy_bootstrap_servers(model: &mut Model) -> Vec<Cmd> {
    let servers = model.view.host.bootstrap_servers.clone();
    if servers.is_empty() {
        show_refusal(model, "A simulated cluster has no address: there is nothing to copy.");
        return vec![Cmd::ExplainRealBrokers];
    }
    vec![Cmd::Copy(servers)]
}

/// Copies the settings with which a client logs in as a user.
pub(super) fn copy_client_config(model: &mut Model, client: ClientLibrary, user: &str) -> Vec<Cmd> {
    let Some(folder) = &model.view.host.settings else {
        return show_refusal(model, "The cluster is not secured. Start it with --secure.");
    };
    vec![Cmd::CopyFile(folder.join(user).join(client.settings_file_name()))]
}

/// Saves a screenshot with an automatic name: the screen, the time and, while time is paused, a
/// number, so that none is overwritten.
pub(crate) fn take_screenshot(model: &mut Model) -> Vec<Cmd> {
    let moment = crate::numbers::format_cluster_time(&model.view, model.view.at_ms, 3);
    let digits: String = moment
        .chars()
        .filter(|character| character.is_ascii_digit() || *character == '.')
        .collect();
    let (at_ms, taken) = model.screenshots;
    let number = if at_ms == model.view.at_ms { taken + 1 } else { 1 };
    model.screenshots = (model.view.at_ms, number);
    let number = if number > 1 { format!("-{number}") } else { String::new() };
    let name = format!("kafkarium-{}-{digits}{number}.svg", model.screen.name().to_lowercase());
    vec![Cmd::Screenshot(PathBuf::from(name))]
}

/// Changes the colours, or reports that they are the same.
pub(super) fn change_theme(model: &mut Model, theme: crate::theme::Theme) {
    if theme == model.theme {
        let colours = if theme.depth == crate::theme::ColorDepth::Ansi16 {
            ", with the terminal's 16 colours"
        } else {
            ""
        };
        let text = format!("The theme is already {}{colours}.", theme.name.name());
        show_toast(model, HeadlineSeverity::Notice, text, String::new());
    }
    model.theme = theme;
}
