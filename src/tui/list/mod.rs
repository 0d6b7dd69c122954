//! The one list of the console. A screen declares [`Column`]s and supplies rows; widths, names,
//! selection, scrolling, sorting, filtering and clicks are here.
//!
//! Every numeric column of a list of items sorts. A list whose order is part of what it shows,
//! such as records, votes or rebalances, does not sort.
//!
//! ```text
//!  Topics ─────────────────────────────────────────────────── 6 of 240
//!  NAME ↑  (… is com.example.prod.)   PARTITIONS  HEALTH
//!  ● …billing.invoice.created.v1               6  all in sync         ┃
//! ▍● …billing.invoice.dead-letter.v1           2  all in sync         │
//!  com.example.prod.billing.invoice.dead-letter.v1
//! ```
//! Invariants: different names never look the same. The selected row is visible, with its whole
//! name. A wider list never shows less, and rows and columns that are left out are counted. The
//! cost depends on the rows near the selection only.

mod column;
pub(crate) mod input;
mod names;
pub(crate) mod spec;
pub(crate) mod state;
mod view;

pub(crate) use column::{Cell, Column, GAP, NAME_CELLS_MIN};
pub(crate) use names::{FittedNames, NameWidths, prefix_to_fold, shorten_names};
pub use spec::DrawnList;
pub(crate) use spec::ListSpec;
pub use state::{HostSortKey, ListCursor, ListOrder, ListState, SelectionMove};
pub(crate) use state::{scroll_offset_for, visible_rows};
pub(crate) use view::{Excerpt, List, ListFocus, draw_scrollbar, format_position};
