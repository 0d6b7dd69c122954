//! Parts of screens. Each draws the data in its arguments, and none uses the model.

pub mod attached;
pub mod broker_card;
pub mod chart;
pub mod hints;
pub mod json;
pub mod large_text;
pub mod logbar;
pub mod mark;
pub mod offset_axis;
pub mod panel;
pub mod sparkline;
pub mod styled_text;
pub mod timeline;
