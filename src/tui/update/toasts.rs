//! Shows and removes the messages above the key bar.

use crate::attached;
use crate::headline::sentence::HeadlineSeverity;
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::toast::Toast;

/// Shows a message.
pub(crate) fn show_toast(model: &mut Model, level: HeadlineSeverity, title: String, body: String) {
    let toast = Toast {
        level,
        title,
        body,
        partition: None,
        broker: None,
        event: None,
        shown_at_ms: model.now_ms,
    };
    push_toast(model, toast);
}

/// Replaces the earlier messages, which may no longer be true. Up to three unread errors wait
/// behind the new one.
pub(super) fn push_toast(model: &mut Model, toast: Toast) {
    model.toasts.retain(|old| old.title != toast.title && old.is_unread_error(toast.shown_at_ms));
    model.toasts.push(toast);
    if model.toasts.len() > 4 {
        model.toasts.remove(0);
    }
}

/// Shows why a key has no effect.
pub(crate) fn show_refusal(model: &mut Model, reason: &str) -> Vec<Cmd> {
    show_toast(model, HeadlineSeverity::Notice, reason.to_owned(), String::new());
    Vec::new()
}

/// Whether the cluster cannot be changed from here. Then a message gives the reason.
pub(crate) fn reject_if_read_only(model: &mut Model) -> bool {
    let rejection = attached::action_unavailable_reason(&model.view, true);
    if let Some((title, reason)) = &rejection {
        show_toast(model, HeadlineSeverity::Notice, title.clone(), (*reason).to_owned());
    }
    rejection.is_some()
}

/// Removes the effect above the key bar, or else the messages. Returns whether that has used up
/// `Esc`, which a message that goes away by itself does not.
pub(crate) fn dismiss_notices(model: &mut Model) -> bool {
    if model.pending_confirm.take().is_some() {
        return true;
    }
    let takes_escape = model.toasts.iter().any(Toast::takes_escape);
    model.toasts.clear();
    takes_escape
}
