//! The state of the Cluster screen.

use crate::list::{ListCursor, ListState};
use kafkarium_view::{BrokerId, ClientErrorKey, OwnClient, PartitionName, PartitionRowOrder};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The length of the timeline at the start, in milliseconds.
pub(crate) const WINDOW_MS: u64 = 60_000;

/// The pane that gets the keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ClusterPane {
    /// Brokers and partitions.
    #[default]
    Matrix,
    Timeline,
    /// Producers and consumer groups.
    Clients,
}

/// A row below the partitions.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClientRow {
    /// One of the console's loads, by its name.
    Load(Arc<str>),
    /// Any other producer, by the name of its application.
    Producer(Arc<str>),
    /// A group member that the console has started, by its client id.
    Consumer(Arc<str>),
    Group(Arc<str>),
    /// An error of a client that has no row.
    Error(ClientErrorKey),
}

impl ClientRow {
    pub(crate) fn of_own_client(client: &OwnClient) -> ClientRow {
        let name = Arc::clone(&client.name);
        if client.group.is_some() { ClientRow::Consumer(name) } else { ClientRow::Load(name) }
    }

    pub(crate) fn is_producer(&self) -> bool {
        matches!(self, ClientRow::Load(_) | ClientRow::Producer(_))
    }
}

/// The state of the Cluster screen: the selected partition, broker and event, the order of the
/// rows, and the timeline.
#[derive(Debug, Clone)]
pub struct ClusterScreen {
    pub list: ListState<PartitionName>,
    /// The user has selected the partition.
    pub is_chosen: bool,
    /// What the screen has selected by itself at the start, while it may still find a better
    /// choice.
    pub first_selection: Option<PartitionName>,
    /// The topics that the user has expanded.
    pub expanded_topics: BTreeSet<Arc<str>>,
    /// The visible topics in which a partition is or was selected. They are expanded too.
    pub visited_topics: BTreeSet<Arc<str>>,
    /// The broker of the selected column.
    pub broker: Option<BrokerId>,
    pub sort: PartitionRowOrder,
    /// Every row for partitions (`z`).
    pub dense: bool,
    /// The internal topics have a row, also if they have no problem of their own (`i`).
    pub shows_internal: bool,
    /// The page of the selected broker replaces the table (`b`).
    pub broker_page: Option<crate::screens::broker::BrokerPage>,
    /// The page of a client's application replaces it (`↵`).
    pub application_page: Option<crate::screens::application::ApplicationPage>,
    /// The list of all events replaces it (`A`).
    pub event_list: Option<crate::screens::events::EventListPage>,
    /// The scene replaces the table (`v`).
    pub shows_scene: bool,
    /// How many layers the scene has (`L`).
    pub scene_layers: usize,
    /// Length of the timeline.
    pub window_ms: u64,
    /// The pane that gets the keys.
    pub pane: ClusterPane,
    /// The selected row among the clients.
    pub client_row: Option<ClientRow>,
    /// Its last index in that list.
    pub client_index: usize,
    /// The order of the producers.
    pub producers: ListState<ClientRow>,
    /// The order of the groups, which the host applies.
    pub groups: ListCursor,
    /// The brokers whose columns have room for a number, each with the last time at which it had a
    /// lag, in milliseconds of cluster time.
    pub lagging_brokers: BTreeMap<BrokerId, u64>,
    /// The selected event.
    pub event: Option<u64>,
}

impl Default for ClusterScreen {
    fn default() -> ClusterScreen {
        ClusterScreen {
            list: ListState::default(),
            is_chosen: false,
            first_selection: None,
            expanded_topics: BTreeSet::new(),
            visited_topics: BTreeSet::new(),
            broker: None,
            sort: PartitionRowOrder::Topic,
            dense: false,
            shows_internal: false,
            broker_page: None,
            application_page: None,
            event_list: None,
            shows_scene: false,
            scene_layers: 0,
            window_ms: WINDOW_MS,
            pane: ClusterPane::default(),
            client_row: None,
            client_index: 0,
            producers: ListState::default(),
            groups: ListCursor::default(),
            lagging_brokers: BTreeMap::new(),
            event: None,
        }
    }
}

impl ClusterScreen {
    /// Whether the page of a broker, of an application or of the events replaces the screen.
    pub(crate) fn has_page(&self) -> bool {
        self.broker_page.is_some() || self.application_page.is_some() || self.event_list.is_some()
    }

    pub(crate) fn close_page(&mut self) {
        self.broker_page = None;
        self.application_page = None;
        self.event_list = None;
    }

    /// The selected row among the clients, while its pane gets the keys.
    pub(crate) fn focused_client_row(&self) -> Option<&ClientRow> {
        if self.pane == ClusterPane::Clients { self.client_row.as_ref() } else { None }
    }

    /// Gives the keys back to the partitions. Until then `w` explains the selected event.
    pub(crate) fn focus_partitions(&mut self) {
        self.pane = ClusterPane::Matrix;
        self.event = None;
    }
}
