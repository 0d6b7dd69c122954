//! The effect of `K`, which is always in the row above the key bar of a cluster that the program
//! hosts.
//!
//! Invariant: `K` runs at once only the line whose effect that row shows, and the effect is at most
//! a second old.

use crate::model::{ClusterPane, Model, PendingKeyConfirm};
use crate::msg::{Cmd, CommandEffectPreview};
use crate::screen::Screen;
use crate::screens::cluster::client_commands::{
    ClientAction, client_command_line, selected_client,
};
use crate::selection::selected_broker_id;
use kafkarium_view::BrokerCard;

/// A second `K` within this time, in milliseconds, is taken as the confirmation that the first one
/// no longer needs.
const REPEAT_MS: u64 = 1_500;

const WITH_TIMELINE_FROM_ROWS: u16 = 20;

/// The state of the row.
#[derive(Debug, Clone, Default)]
pub struct KillPreview {
    /// The line of the last request, and what its effect depends on: the newest event, and the
    /// second in real and cluster time.
    requested: Option<(String, Option<u64>, u64, u64)>,
    effect: Option<PendingKeyConfirm>,
    /// When `K` was pressed, in real time, if no other key came after it.
    pub(super) pressed_at_ms: Option<u64>,
}

/// Whether this console has the row at all.
pub(crate) fn is_offered(model: &Model) -> bool {
    let host = &model.view.host;
    host.can.faults && host.attached.is_none() && !model.is_in_page && model.screen != Screen::Learn
}

/// Whether the row is shown.
pub(crate) fn is_shown(model: &Model) -> bool {
    let is_present = model.past.is_none() && model.overlays.is_empty();
    let has_key = || model.screen_spec().keys.0.iter().any(|row| row.commands.contains(&"kill"));
    // A low terminal has only one row for this and the timeline.
    let is_timeline_focused =
        model.screen == Screen::Cluster && model.cluster.pane == ClusterPane::Timeline;
    let has_room = !is_timeline_focused || model.area.height >= WITH_TIMELINE_FROM_ROWS;

    is_offered(model) && has_room && is_present && has_key()
}

/// The key and the line that kill a broker, or bring a dead one back.
pub(crate) fn kill_or_recovery(card: &BrokerCard) -> (&'static str, String) {
    if card.cannot_start() {
        ("H", "heal".to_owned())
    } else if card.state.is_dead() {
        ("R", format!("start {}", card.id))
    } else {
        ("K", format!("kill {}", card.id))
    }
}

/// The key and the line of the row.
fn key_and_line(model: &Model) -> Option<(&'static str, String)> {
    if !is_shown(model) {
        return None;
    }
    if let Some(client) = selected_client(model) {
        return Some(("K", client_command_line(client, ClientAction::Kill)));
    }

    let card = model.view.node(selected_broker_id(model)?)?;
    Some(kill_or_recovery(card))
}

/// The effect that the row shows.
pub(crate) fn effect(model: &Model) -> Option<&PendingKeyConfirm> {
    if model.is_sim_changing() {
        return None;
    }
    let (_, line) = key_and_line(model)?;
    model.kill_preview.effect.as_ref().filter(|effect| effect.forecast.line == line)
}

/// Requests the effect in the row, if the selection or the cluster may have changed it. That of
/// another key can cover the one of `K`.
pub(super) fn refresh(model: &mut Model) -> Option<Cmd> {
    let covering = model.pending_confirm.as_ref().map(|pending| pending.forecast.line.clone());
    let Some(line) = covering.or_else(|| Some(key_and_line(model)?.1)) else {
        model.kill_preview.requested = None;
        return None;
    };

    let newest_event = model.view.timeline.events.iter().map(|event| event.id).max();
    let request =
        Some((line.clone(), newest_event, model.now_ms / 1_000, model.view.at_ms / 1_000));
    let before = std::mem::replace(&mut model.kill_preview.requested, request);
    (before != model.kill_preview.requested).then_some(Cmd::RequestForecast(line))
}

/// Keeps an effect, if it is that of the row.
pub(super) fn on_forecast(model: &mut Model, forecast: &CommandEffectPreview) {
    if let Some(pending) =
        model.pending_confirm.as_mut().filter(|pending| pending.forecast.line == forecast.line)
    {
        pending.forecast = forecast.clone();
    }
    if let Some((key, _)) = key_and_line(model).filter(|(_, line)| *line == forecast.line) {
        let branches = model.view.host.can.rewind && model.view.is_past();
        let effect =
            PendingKeyConfirm { key, forecast: forecast.clone(), since_ms: model.now_ms, branches };
        model.kill_preview.effect = Some(effect);
    }
}

/// Whether `K` has just run, and was pressed again.
pub(super) fn is_repeated(model: &Model) -> bool {
    model.kill_preview.pressed_at_ms.is_some_and(|at_ms| model.now_ms < at_ms + REPEAT_MS)
}
