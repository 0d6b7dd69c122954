//! The screens, a folder for each: state, keys, effects of keys (`update`), drawing (`view`), help (`help`), and in some a headline.
//!
//! The rest of the console uses only the [`ScreenSpec`] of a screen. To add one, write its folder and add it to the list below; if a part is missing, it
//! does not compile.
//!
//! Invariant: all files of a screen are in its folder.
//!
//! Not here: what screens share (`keymap`, `list`, `update`, `headline`, `widgets`), and dialogs (`overlays`).

pub mod access;
pub mod cluster;
pub mod error_pages;
pub mod faults;
pub mod groups;
pub mod learn;
pub mod partition;
pub mod pipelines;
pub mod query;
pub mod quorum;
pub mod records;
pub mod topics;
pub mod wire;

use super::headline::Headline;
use super::keymap::{KeyBinding, KeyTable};
use super::layout::{FrameLayout, TimelineShare};
use super::list::ListMove;
use super::model::Model;
use super::msg::Cmd;
use super::pen::Pen;
use crate::input::KeyEvent;
use kafkarium_observer::view::{ClusterView, ViewRequest};
use tui_input::Input;

/// A press of the mouse.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Click {
    /// Column and row.
    pub at: (u16, u16),
    /// It is the second one there.
    pub is_double: bool,
}

/// A turn of the mouse wheel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Wheel {
    /// Column and row.
    pub at: (u16, u16),
    /// Upwards.
    pub is_up: bool,
    /// While `Ctrl` is held.
    pub with_control: bool,
}

impl Wheel {
    /// How it moves a selection.
    pub fn to_move(self) -> ListMove {
        if self.is_up { ListMove::Up } else { ListMove::Down }
    }
}

/// A filter while it is typed.
#[derive(Debug, Clone, Copy)]
pub struct FilterPrompt<'a> {
    pub input: &'a Input,
    /// How many rows match.
    pub match_count: usize,
    /// The effect of `Esc`, and other possible input.
    pub escape_hint: &'static str,
}

/// Everything that defines a screen: its name, keys, help, event handlers and drawing functions.
#[derive(Debug)]
pub struct ScreenSpec {
    /// Its name on the tab, in the help and in files.
    pub name: &'static str,
    /// The key that opens it from every screen.
    pub tab: KeyBinding,
    /// Its own keys.
    pub keys: KeyTable,
    /// How to read the screen, in paragraphs.
    pub help: &'static [&'static str],
    /// How many rows it leaves for the timeline.
    pub share: TimelineShare,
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
    /// The filter, while it is typed.
    pub filter_prompt: fn(&Model) -> Option<FilterPrompt<'_>>,
    /// Handles a key of movement.
    pub on_move: fn(&mut Model, ListMove) -> Vec<Cmd>,
    /// Handles a click in the body; `None`: there is nothing at this place.
    pub on_click: fn(&mut Model, FrameLayout, Click) -> Option<Vec<Cmd>>,
    /// Handles a turn of the wheel.
    pub on_wheel: fn(&mut Model, FrameLayout, Wheel) -> Vec<Cmd>,
    /// Its headline if nothing is wrong; `None`: that of the cluster.
    pub headline: fn(&ClusterView) -> Option<Headline>,
    /// Draws it into the frame's body.
    pub draw: fn(&mut Pen<'_>, &Model, &ClusterView, FrameLayout),
    /// Draws its row of keys.
    pub draw_hints: fn(&mut Pen<'_>, &Model, &ClusterView, FrameLayout),
}

macro_rules! screens {
    ($( $(#[$doc:meta])* $name:ident in $folder:ident, )+) => {
        /// What the body shows.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
        pub enum Screen { $( $(#[$doc])* $name, )+ }

        impl Screen {
            /// Every screen, in the order of the tabs.
            pub const ALL: [Screen; [$( Screen::$name ),+].len()] = [$( Screen::$name ),+];

            /// The parts of this screen.
            pub const fn parts(self) -> &'static ScreenSpec {
                match self { $( Screen::$name => &$folder::PARTS, )+ }
            }
        }
    };
}

// THE list of screens.
screens! {
    /// Brokers and partitions.
    #[default]
    Cluster in cluster,
    /// One partition from the inside.
    Partition in partition,
    /// Messages on their way.
    Wire in wire,
    /// Consumer groups.
    Groups in groups,
    /// Topics and their settings.
    Topics in topics,
    Quorum in quorum,
    /// Links, faults, and the effects of more.
    Faults in faults,
    /// Where data flows.
    Pipelines in pipelines,
    /// Lessons.
    Learn in learn,
    /// ACLs, users and quotas.
    Access in access,
}

impl Screen {
    pub fn name(self) -> &'static str {
        self.parts().name
    }

    /// The key of its tab.
    pub fn digit(self) -> &'static str {
        self.parts().tab.keys
    }
}

/// The default handlers, for a screen that does not need its own.
pub(super) mod defaults {
    use super::{ClusterView, Cmd, FilterPrompt, FrameLayout, Headline, KeyEvent, Model, Wheel};

    pub(crate) fn on_view(_: &mut Model) -> Vec<Cmd> {
        Vec::new()
    }
    pub(crate) fn on_cluster_change(_: &mut Model) {}
    pub(crate) fn on_key(_: &mut Model, _: &KeyEvent) -> Option<Vec<Cmd>> {
        None
    }
    pub(crate) fn on_paste(_: &mut Model, _: &str) {}
    pub(crate) fn filter_prompt(_: &Model) -> Option<FilterPrompt<'_>> {
        None
    }
    pub(crate) fn headline(_: &ClusterView) -> Option<Headline> {
        None
    }
    /// The wheel moves the selection, at any place.
    pub(crate) fn on_wheel(model: &mut Model, _: FrameLayout, wheel: Wheel) -> Vec<Cmd> {
        (model.parts().on_move)(model, wheel.to_move())
    }
}
