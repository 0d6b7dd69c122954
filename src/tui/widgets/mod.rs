//! Parts of screens. Each draws the data in its arguments, and none uses the model.

pub(crate) mod broker_card;
pub mod chart;
pub(crate) mod command_effect;
pub(crate) mod controller_row;
pub(crate) mod event_list;
pub(crate) mod failover_row;
pub(crate) mod fault_summary;
pub(crate) mod json;
pub(crate) mod lag_bar;
pub(crate) mod large_text;
pub(crate) mod ledger_row;
pub(crate) mod mark;
pub(crate) mod offset_axis;
pub(crate) mod panel;
pub(crate) mod sparkline;
pub(crate) mod styled_text;
pub(crate) mod text_table;
pub mod timeline;
