//! Keys and mouse of the Access screen, and its requests.
//!
//! Invariants: one request at a time, and none while no broker responds or the login is refused,
//! because clusters can lock accounts. A change is a line of the command language, or a password.

use super::lists::access_list;
use super::state::AccessTableRow;
use super::{AccessPane, AccessScreen};
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::Dialog;
use crate::overlays::confirm::ConfirmDialog;
use crate::overlays::forms::access::{AccessForm, access_form};
use crate::screen::Screen;
use crate::selection::{SelectedItem, end_confirmation};
use crate::update::actions;
use crate::update::toasts::dismiss_notices;
use kafkarium_command::{Command, Reply, parse_line};

/// The interval between requests of the lists, in milliseconds.
const REFRESH_INTERVAL_MS: u64 = 15_000;
/// After a change brokers need a moment to apply it, in milliseconds.
const AFTER_CHANGE_MS: u64 = 400;
/// The timeout of a request, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 60_000;

/// The selected row of the list that gets the keys.
pub(super) fn selected_row(model: &Model) -> Option<&AccessTableRow> {
    access_list(model, model.access.pane).selected_row().copied()
}

/// Requests the first list, if it is time.
pub(crate) fn request_lists_if_due(model: &mut Model) -> Vec<Cmd> {
    let now_ms = model.now_ms;
    let host = &model.view.host;
    let is_reached =
        host.attached.as_ref().is_none_or(|attached| attached.last_response_age_ms.is_some());
    let is_open =
        model.screen == Screen::Access && model.past.is_none() && !host.is_replay() && is_reached;
    let access = &mut model.access;
    let is_pending =
        access.pending.is_some_and(|(_, since_ms)| now_ms < since_ms + REQUEST_TIMEOUT_MS);
    if !is_open || is_pending || now_ms < access.due_ms {
        return Vec::new();
    }
    request_list(access, AccessPane::Acls, now_ms)
}

fn request_list(access: &mut AccessScreen, pane: AccessPane, now_ms: u64) -> Vec<Cmd> {
    access.pending = Some((pane, now_ms));
    access.due_ms = now_ms + REFRESH_INTERVAL_MS;
    vec![Cmd::Query(pane.list_command().to_string())]
}

/// Takes a list, and requests the next one.
pub(crate) fn on_list_response(model: &mut Model, line: &str, reply: Reply) -> Vec<Cmd> {
    let is_it = |pane: &AccessPane| pane.list_command().to_string() == line;
    let Some(pane) = AccessPane::ALL.iter().copied().find(is_it) else { return Vec::new() };

    let was_listed = lists_entry_to_remove(model, pane);
    model.access.on_response(pane, reply);
    if was_listed && !lists_entry_to_remove(model, pane) {
        end_confirmation(model, "The entry is no longer listed.");
    }

    let access = &mut model.access;
    access.pending = None;
    match AccessPane::ALL.get(pane as usize + 1) {
        Some(next) => request_list(access, *next, model.now_ms),
        None => Vec::new(),
    }
}

/// Whether a list has the entry that the open confirmation would remove, selected or not.
fn lists_entry_to_remove(model: &Model, pane: AccessPane) -> bool {
    let Some(Dialog::Confirm(ConfirmDialog { cmd: Cmd::Submit(line), .. })) = model.overlays.last()
    else {
        return false;
    };
    let mut rows = model.access.tables[pane as usize].response.iter().flatten().flatten();
    rows.any(|row| row.remove_command == *line)
}

/// After a command that changes the lists, they are requested again.
pub(crate) fn on_command_reply(model: &mut Model, line: &str) {
    let is_about =
        matches!(parse_line(line), Ok(Command::Acl(_) | Command::User(_) | Command::Quota(_)));
    // A new password has no command: its reply has the line `user NAME`.
    if is_about || line.starts_with("user ") {
        model.access.due_ms = model.now_ms + AFTER_CHANGE_MS;
    }
}

/// Requests all lists at once.
pub(super) fn refresh(model: &mut Model) -> Vec<Cmd> {
    model.access.due_ms = 0;
    vec![Cmd::Refresh]
}

/// The next list, or the one before.
pub(super) fn cycle_focus(model: &mut Model, is_next: bool) -> Vec<Cmd> {
    let count = AccessPane::ALL.len();
    let step = if is_next { 1 } else { count - 1 };
    model.access.pane = AccessPane::ALL[(model.access.pane as usize + step) % count];
    Vec::new()
}

/// One step up: removes the filter, then opens the Cluster screen.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if !dismiss_notices(model)
        && !model.access.tables[model.access.pane as usize].list.clear_filter()
    {
        model.screen = Screen::Cluster;
    }
    Vec::new()
}

fn open_form(model: &mut Model, subject: AccessForm) -> Vec<Cmd> {
    let acl = selected_row(model).and_then(|row| row.acl.as_ref()?.to_acl());
    actions::open_form(model, access_form(subject, acl.as_ref()))
}

/// Opens the form that checks a right, filled with the selected ACL.
pub(super) fn open_explain_acl_form(model: &mut Model) -> Vec<Cmd> {
    open_form(model, AccessForm::Explain)
}

/// Opens the form for another row of the list.
pub(super) fn open_add_form(model: &mut Model) -> Vec<Cmd> {
    let subject = match model.access.pane {
        AccessPane::Acls => AccessForm::Acl,
        AccessPane::Users => AccessForm::Password,
        AccessPane::Quotas => AccessForm::Quota,
    };
    open_form(model, subject)
}

/// Removes the selected row, after a confirmation.
pub(super) fn remove_selected(model: &mut Model) -> Vec<Cmd> {
    let removal =
        selected_row(model).map(|row| row.remove_command.clone()).filter(|line| !line.is_empty());
    removal.map(Cmd::Run).into_iter().collect()
}

/// Keeps the selection on the highlighted ACL, user or quota.
pub(super) fn resolve_selection(model: &mut Model) -> Vec<SelectedItem> {
    let pane = model.access.pane;
    let highlighted = access_list(model, pane).highlighted(|row| row.cells.clone());
    model.access.tables[pane as usize].list.keep(highlighted);

    Vec::from_iter(
        selected_row(model).map(|row| SelectedItem::RemovedBy(row.remove_command.clone())),
    )
}
