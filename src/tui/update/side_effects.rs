//! Asks an attached cluster what a change does to its other users, before the change is sent. If it
//! has such an effect, the user confirms it by typing a name.
//!
//! Not here: which effects count, which the cluster decides.

use super::changes::confirm_if_irreversible;
use crate::model::Model;
use crate::msg::{Cmd, UncheckedChange};
use crate::overlays::Dialog;
use crate::overlays::confirm::{ConfirmDialog, TypedName};
use kafkarium_view::{CommandEffectSeverity, DeleteCommandPreview, PredictedCommandEffect};

/// Continues with a change that the cluster has checked.
pub(super) fn on_checked(
    model: &mut Model,
    UncheckedChange { line, records }: UncheckedChange,
    preview: Option<DeleteCommandPreview>,
) -> Vec<Cmd> {
    let produce = records.map(|records| Cmd::Produce(*records));
    let Some(preview) = preview else {
        return match produce {
            Some(produce) => vec![produce],
            None => confirm_if_irreversible(model, &line),
        };
    };

    // A value can be long, so the title of records leaves it out.
    let (title, cmd) = match produce {
        Some(produce) => (format!("Write to {}?", preview.name), produce),
        None => (format!("{line}?"), Cmd::Submit(line.clone())),
    };
    let mut question = ConfirmDialog::new(title, String::new(), ("D", "do it"), cmd);
    // Each forecast begins with the side effect, and replaces this text.
    question.predicted_effect = preview.effect;
    let typed_name = Some(TypedName::of(&preview.name));
    model.overlays.push(Dialog::Confirm(ConfirmDialog { typed_name, ..question }));
    vec![Cmd::RequestForecast(line)]
}

/// A predicted effect that begins with the side effect, unless the command is refused.
pub(crate) fn with_side_effect(
    predicted: Option<PredictedCommandEffect>,
    side_effect: &str,
) -> PredictedCommandEffect {
    let text = match predicted {
        Some(refusal) if refusal.severity == CommandEffectSeverity::Refused => return refusal,
        Some(predicted) => format!("{side_effect} {}", predicted.text),
        None => side_effect.to_owned(),
    };
    PredictedCommandEffect::new(CommandEffectSeverity::Severe, text)
}
