//! Keys and mouse of the Quorum screen.
//!
//! Invariants: the selected voter is the selected broker of every screen. A change is a line of the
//! command language.

use super::view;
use crate::layout::ScreenLayout;
use crate::list::SelectionMove;
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::menu::{Actions, MenuItem};
use crate::screen::Screen;
use crate::screens::MouseClick;
use crate::update::changes;
use kafkarium_view::{BrokerId, QuorumRoleView};

/// Opens the screen. Keys must not act on a broker without a card, so a voter is selected instead.
pub(super) fn open(model: &mut Model) -> Vec<Cmd> {
    model.screen = Screen::Quorum;
    let cards = model.view.nodes().filter(|card| card.quorum != QuorumRoleView::Observer);
    let voters: Vec<BrokerId> = cards.map(|card| card.id).collect();
    match voters.first() {
        Some(first) if !model.cluster.broker.is_some_and(|id| voters.contains(&id)) => {
            model.cluster.broker = Some(*first);
            changes::request_broker_forecast(model)
        }
        _ => Vec::new(),
    }
}

/// Between the newest records and the votes.
pub(super) fn toggle_vote_history(model: &mut Model) -> Vec<Cmd> {
    model.quorum.shows_votes = !model.quorum.shows_votes;
    Vec::new()
}

/// A click on a voter's card selects it; a double click opens its actions.
pub(super) fn on_click(
    model: &mut Model,
    frame: ScreenLayout,
    click: MouseClick,
) -> Option<Vec<Cmd>> {
    model.cluster.broker = Some(view::voter_at(&model.view, frame, click.at)?);
    Some(if click.is_double {
        vec![Cmd::Press("x")]
    } else {
        changes::request_clicked_broker_forecast(model)
    })
}

fn voter_ids(model: &Model) -> Vec<BrokerId> {
    let replicas = model.view.quorum.iter().flat_map(|quorum| &quorum.replicas);
    replicas.filter(|replica| replica.is_voter).map(|replica| replica.broker).collect()
}

/// A key of movement: to another voter.
pub(super) fn on_move(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    let voters = voter_ids(model);
    if voters.is_empty() || matches!(to, SelectionMove::PageUp | SelectionMove::PageDown) {
        return Vec::new();
    }
    let now = model.cluster.broker.and_then(|id| voters.iter().position(|voter| *voter == id));
    let next = match now {
        None if to != SelectionMove::Last => 0,
        now => to.target_index(now.unwrap_or(0), voters.len(), 1),
    };
    model.cluster.broker = Some(voters[next]);
    changes::request_broker_forecast(model)
}

/// The commands on the selected voter.
pub(super) fn actions(model: &Model) -> Actions {
    let describe = MenuItem::command(
        'd',
        "describe",
        "the quorum as a client sees it",
        "quorum describe".to_owned(),
    );
    let card = match changes::selected_broker(model) {
        Some(card) if model.view.host.can.faults => card,
        _ => return Actions { title: String::new(), items: vec![describe] },
    };

    let id = card.id;
    let mut items = changes::broker_menu_items(&model.view, &card);
    let others: Vec<String> = voter_ids(model)
        .into_iter()
        .filter(|other| *other != id)
        .map(|other| other.to_string())
        .collect();
    if !others.is_empty() {
        let line = format!("link cut {id} {}", others.join(","));
        items.push(MenuItem::command('i', "cut off", "from all other voters, both ways", line));
    }
    if model.view.host.world.is_some() {
        let line = "elect align".to_owned();
        items.push(MenuItem::command(
            'v',
            "split the vote",
            "all election timers end at once",
            line,
        ));
    }
    items.push(describe);
    Actions { title: format!("Voter {id}"), items }
}
