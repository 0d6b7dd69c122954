//! The screens, a folder for each: state, keys, effects of keys (`update`), drawing (`view`), help
//! (`help`), and in some a headline.
//!
//! Keys, clicks and drawing reach the open screen through its [`ScreenSpec`]. Code that concerns a
//! particular screen, such as a key that opens a topic, uses its state and functions directly. To
//! add a screen, write its folder and add it to [`Screen`]; `DEFAULTS` has the parts that it leaves
//! out.
//!
//! Invariant: all files of a screen are in its folder.
//!
//! Not here: what screens share (`keymap`, `list`, `update`, `headline`, `widgets`), and dialogs
//! (`overlays`).

pub(crate) mod access;
pub(crate) mod application;
pub(crate) mod broker;
pub(crate) mod cluster;
pub mod error_pages;
pub(crate) mod events;
pub(crate) mod faults;
pub mod groups;
pub mod learn;
pub(crate) mod partition;
pub(crate) mod pipelines;
pub(crate) mod query;
pub(crate) mod quorum;
pub mod records;
pub(crate) mod topics;
pub(crate) mod wire;

use super::headline::sentence::StatusHeadline;
use super::key_binding::{KeyBinding, ScreenKeymap, help_only_binding};
use super::layout::{ScreenLayout, TimelineHeight};
use super::list::{self, SelectionMove};
use super::model::Model;
use super::msg::Cmd;
use super::overlays::menu::Actions;
use super::pen::{KeyLabel, Pen};
use super::screen::Screen;
use super::selection::SelectedItem;
use super::update::toasts::dismiss_notices;
use crate::input::KeyEvent;
use kafkarium_view::{ClusterView, ViewRequest};
use ratatui::layout::Position;

/// A press of the mouse.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MouseClick {
    /// Column and row.
    pub at: Position,
    /// It is the second one there.
    pub is_double: bool,
}

/// A turn of the mouse wheel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MouseWheel {
    /// Column and row.
    pub at: Position,
    /// Upwards.
    pub is_up: bool,
    /// While `Ctrl` is held.
    pub with_control: bool,
}

impl MouseWheel {
    /// How it moves a selection.
    pub(crate) fn to_selection_move(self) -> SelectionMove {
        if self.is_up { SelectionMove::Up } else { SelectionMove::Down }
    }
}

/// Everything that defines a screen: its name, keys, help, event handlers and drawing functions.
#[derive(Debug)]
pub struct ScreenSpec {
    /// Its name on the tab, in the help and in files.
    pub name: &'static str,
    /// The key that opens it from every screen.
    pub tab: KeyBinding,
    /// Its own keys.
    pub keys: ScreenKeymap,
    /// How to read the screen, in paragraphs.
    pub help: &'static [&'static str],
    /// How many rows it leaves for the timeline.
    pub timeline_height: TimelineHeight,
    /// Adds its data to the request for a view.
    pub request: fn(&Model, &mut ViewRequest),
    /// Handles a new view, on every screen.
    pub on_view: fn(&mut Model) -> Vec<Cmd>,
    /// The console shows another cluster: its selections are no longer valid.
    pub on_cluster_change: fn(&mut Model),
    /// Handles a key while the user types or answers; `None`: the tables define it.
    pub on_key: fn(&mut Model, &KeyEvent) -> Option<Vec<Cmd>>,
    /// Handles pasted text.
    pub on_paste: fn(&mut Model, &str),
    /// The keys of the key bar while the user types into a field of the screen.
    pub typing_keys: fn(&Model) -> Option<&'static [KeyLabel<'static>]>,
    /// How many items match the filter that is typed, if no list shows that.
    pub match_count: fn(&Model) -> Option<usize>,
    /// Stores the identity of the highlighted item, which is its neighbour if it has disappeared,
    /// and returns the items that commands act on. It runs after each message.
    pub resolve_selection: fn(&mut Model) -> Vec<SelectedItem>,
    /// The commands on the selection. `x` lists them with the keys that are marked for its menu.
    pub actions: fn(&Model) -> Actions,
    /// Handles a key of movement.
    pub on_move: fn(&mut Model, SelectionMove) -> Vec<Cmd>,
    /// Handles a click in a picture of the body; `None`: there is nothing at this place.
    pub on_click: fn(&mut Model, ScreenLayout, MouseClick) -> Option<Vec<Cmd>>,
    /// Handles a turn of the wheel outside of lists.
    pub on_wheel: fn(&mut Model, ScreenLayout, MouseWheel) -> Vec<Cmd>,
    /// Its headline if nothing is wrong; `None`: that of the cluster.
    pub headline: fn(&ClusterView) -> Option<StatusHeadline>,
    /// Draws it into the frame's body.
    pub draw: fn(&mut Pen<'_>, &Model, &ClusterView, ScreenLayout),
}

impl Screen {
    /// The functions and tables of this screen.
    pub const fn spec(self) -> &'static ScreenSpec {
        match self {
            Screen::Cluster => &cluster::SPEC,
            Screen::Partition => &partition::SPEC,
            Screen::Wire => &wire::SPEC,
            Screen::Groups => &groups::SPEC,
            Screen::Topics => &topics::SPEC,
            Screen::Quorum => &quorum::SPEC,
            Screen::Faults => &faults::SPEC,
            Screen::Pipelines => &pipelines::SPEC,
            Screen::Learn => &learn::SPEC,
            Screen::Access => &access::SPEC,
        }
    }

    pub fn name(self) -> &'static str {
        self.spec().name
    }

    /// The key of its tab.
    pub fn tab_key(self) -> &'static str {
        self.spec().tab.keys
    }
}

impl Model {
    /// The parts of the open screen: records replace their topics, and the SQL editor replaces
    /// both.
    pub fn screen_spec(&self) -> &'static ScreenSpec {
        match (&self.query, self.visible_records_screen()) {
            (Some(_), _) if self.screen == Screen::Topics => &query::SPEC,
            (_, Some(screen)) if screen.detail.is_expanded => &records::RECORD_SPEC,
            (_, Some(_)) => &records::SPEC,
            _ if self.event_list_page().is_some() => &events::SPEC,
            _ if self.application_page().is_some() => &application::SPEC,
            _ if self.screen == Screen::Cluster && self.cluster.broker_page.is_some() => {
                &broker::SPEC
            }
            _ => self.screen.spec(),
        }
    }
}

/// The parts that a screen may leave out. Every screen replaces the first four, and `draw`.
const DEFAULTS: ScreenSpec = ScreenSpec {
    name: "",
    tab: help_only_binding("", ""),
    keys: ScreenKeymap(&[]),
    help: &[],
    timeline_height: TimelineHeight::Usual,
    request: |_, _| {},
    on_view: |_| Vec::new(),
    on_cluster_change: |_| {},
    on_key: |_, _| None,
    on_paste: |_, _| {},
    typing_keys: |_| None,
    match_count: |_| None,
    resolve_selection: |_| Vec::new(),
    actions: |_| Actions::default(),
    on_move: list::input::move_in_focused,
    on_click: |_, _, _| None,
    // The wheel moves the selection, at any place.
    on_wheel: |model, _, wheel| (model.screen_spec().on_move)(model, wheel.to_selection_move()),
    headline: |_| None,
    draw: |_, _, _, _| {},
};

/// Opens a screen as it was.
fn show_screen(model: &mut Model, screen: Screen) -> Vec<Cmd> {
    model.screen = screen;
    Vec::new()
}

/// `Esc` on a screen without steps of its own: removes the messages, or else opens the Cluster
/// screen.
fn dismiss_or_show_cluster(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) { Vec::new() } else { show_screen(model, Screen::Cluster) }
}
