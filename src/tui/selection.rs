//! The one selection: the identities of the highlighted items, and what ends when they change.
//!
//! Invariants: a screen stores the identity of its selected item. The highlight, the details and
//! the target of an action all follow from it. If the item disappears, its neighbour in the same
//! list is selected, and the menu, confirmation or preview that was about it ends.
//!
//! Not here: how a list finds its item in new rows (`list`).

use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::Dialog;
use crate::screen::Screen;
use crate::screens::{partition, quorum};
use crate::update::toasts::show_refusal;
use kafkarium_command::quote_word;
use kafkarium_view::BrokerId;
use std::sync::Arc;

/// The topic of a schema registry. A stray record damages it, so only the user selects it.
pub(crate) const SCHEMAS_TOPIC: &str = "_schemas";

/// A highlighted item that commands can act on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SelectedItem {
    Broker(BrokerId),
    /// A topic, group, client or transactional id, with the word for its kind.
    Named(&'static str, Arc<str>),
    /// An ACL, user, quota or fault, by the command that removes it.
    RemovedBy(String),
}

impl SelectedItem {
    /// Whether a line of the command language is about it.
    fn is_named_in(&self, line: &str) -> bool {
        let words = match self {
            SelectedItem::Broker(id) => id.to_string(),
            SelectedItem::Named(_, name) => quote_word(name).to_string(),
            SelectedItem::RemovedBy(command) => command.clone(),
        };
        format!(" {line} ").contains(&format!(" {words} "))
    }

    /// Why a dialog about it has ended.
    fn describe_disappearance(&self) -> String {
        let subject = match self {
            SelectedItem::Broker(id) => format!("Broker {id}"),
            SelectedItem::Named(kind, name) => format!("The {kind} {name}"),
            SelectedItem::RemovedBy(_) => "The selected entry".to_owned(),
        };
        format!("{subject} is no longer listed, so the action is cancelled.")
    }
}

/// What the console remembers of the selection between two messages.
#[derive(Debug, Clone, Default)]
pub struct SelectionTracker {
    /// The items after the last message. They serve only to notice a change.
    items: Vec<SelectedItem>,
    /// The keys have got another target without the user's doing, so the next harmful one only
    /// shows its effect.
    pub(crate) is_displaced: bool,
}

/// The broker of the selected column, or of the highlighted replica or voter.
pub(crate) fn selected_broker_id(model: &Model) -> Option<BrokerId> {
    match model.screen {
        Screen::Partition => partition::selected_replica(model),
        Screen::Quorum => quorum::selected_voter(model),
        _ => model.cluster.broker,
    }
}

/// The selected broker, which is the whole selection of a screen without a list to act on.
pub(crate) fn broker_item(model: &Model) -> Vec<SelectedItem> {
    Vec::from_iter(selected_broker_id(model).map(SelectedItem::Broker))
}

/// Lets the open screen resolve its selection after a message, and ends what belonged to the items
/// that are no longer selected. `is_input`: the message came from the user.
pub(crate) fn after_update(model: &mut Model, is_input: bool) {
    let items = (model.screen_spec().resolve_selection)(model);
    let mut deselected = std::mem::replace(&mut model.selection.items, items);
    deselected.retain(|item| !model.selection.items.contains(item));

    for item in deselected {
        model.pending_confirm.take_if(|pending| item.is_named_in(&pending.forecast.line));
        // A dialog that an input has opened is about the new selection already.
        if !is_input {
            end_dialogs_about(model, &item);
        }
    }
}

fn end_dialogs_about(model: &mut Model, item: &SelectedItem) {
    let reason = item.describe_disappearance();
    let is_about_item = |cmd: &Cmd| matches!(cmd, Cmd::Submit(line) if item.is_named_in(line));

    let open_count = model.overlays.len();
    model.overlays.retain_mut(|dialog| match dialog {
        Dialog::Menu(_) => false,
        Dialog::Confirm(question) if is_about_item(&question.cmd) => question.cancel(&reason),
        _ => true,
    });

    if model.overlays.len() < open_count {
        report_closed_dialog(model, &reason);
    }
}

/// Ends the topmost dialog, a confirmation whose command the cluster would now refuse. This covers
/// the items that the user has named in a typed command, which need not be in any view.
pub(crate) fn end_confirmation(model: &mut Model, refusal: &str) {
    let reason = format!("{refusal} The action is cancelled.");
    if let Some(Dialog::Confirm(question)) = model.overlays.last_mut()
        && !question.cancel(&reason)
    {
        model.overlays.pop();
        report_closed_dialog(model, &reason);
    }
}

fn report_closed_dialog(model: &mut Model, reason: &str) {
    // The next key may still be meant for the dialog.
    model.selection.is_displaced = true;
    show_refusal(model, reason);
}
