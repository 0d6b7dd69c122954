//! The state of the Faults screen. [`CLIENTS`](kafkarium_faults::CLIENTS) stands for the clients.

use crate::list::ListState;
use kafkarium_view::{BrokerId, FaultId};

/// The pane that has the keyboard focus.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum FaultsPane {
    /// The matrix of links.
    #[default]
    Links,
    /// The broker and its actions.
    Broker,
    /// The list of active faults.
    Active,
}

/// The state of the Faults screen: the selected link, the focused pane and the selected fault.
#[derive(Debug, Clone, Default)]
pub struct FaultsScreen {
    /// The sender of the selected link.
    pub from: Option<BrokerId>,
    /// The receiver of the selected link.
    pub to: Option<BrokerId>,
    /// The pane that has the keyboard focus.
    pub pane: FaultsPane,
    /// The active faults, by their ids; without a selection the newest.
    pub active: ListState<Vec<FaultId>>,
}
