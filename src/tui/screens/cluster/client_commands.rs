//! The selected producer or consumer of the program itself, and the commands that act on it.

use super::state::ClientRow;
use crate::model::Model;
use crate::screen::Screen;
use crate::screens::groups::paused_consumers;
use kafkarium_command::{Command, ConsumeCommand, LoadControlAction, ProduceOrStopCommand};
use kafkarium_view::{ClusterView, OwnClient};

/// What a key does to a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClientAction {
    Stop,
    Kill,
    Suspend,
    Resume,
}

/// The selected client, while its row has the keys.
pub(crate) fn selected_client(model: &Model) -> Option<&OwnClient> {
    if model.screen != Screen::Cluster || model.cluster.has_page() {
        return None;
    }

    let row = model.cluster.focused_client_row()?;
    model.view.own_clients.iter().find(|client| ClientRow::of_own_client(client) == *row)
}

pub(crate) fn is_client_suspended(view: &ClusterView, client: &OwnClient) -> bool {
    match &client.group {
        Some(group) => paused_consumers(view, Some(group)).any(|name| *name == *client.name),
        None => client.is_paused,
    }
}

pub(crate) fn client_command_line(client: &OwnClient, action: ClientAction) -> String {
    let name = client.name.to_string();
    let control = |name, action| Command::Produce(ProduceOrStopCommand::Control { name, action });

    let command = match (client.group.is_some(), action) {
        (false, ClientAction::Stop) => {
            Command::Produce(ProduceOrStopCommand::Stop { name: Some(name) })
        }
        (false, ClientAction::Kill) => control(name, LoadControlAction::Kill),
        (false, ClientAction::Suspend) => control(name, LoadControlAction::Pause),
        (false, ClientAction::Resume) => control(name, LoadControlAction::Resume),
        (true, ClientAction::Stop) => Command::Consume(ConsumeCommand::Stop { name: Some(name) }),
        (true, ClientAction::Kill) => Command::Consume(ConsumeCommand::Kill { name }),
        (true, ClientAction::Suspend) => Command::Consume(ConsumeCommand::Pause { name }),
        (true, ClientAction::Resume) => Command::Consume(ConsumeCommand::Resume { name }),
    };
    command.to_string()
}
