//! The racks on the Cluster screen: the order of the brokers, and the row above their columns.
//!
//! ```text
//!  ✕ rack eu-1a is down ─── rack eu-1b ──────────── rack eu-1c ────────────
//! │ ✕ 1       │ ✕ 4        │ ● 2       │ ● 5       │ ● 3       │ ● 6
//! ```

use super::layout::{BrokerColumn, ClusterLayout};
use crate::glyphs;
use crate::list::shorten_names;
use crate::pen::{Pen, longest_fitting, styled};
use crate::theme::ColorRole;
use kafkarium_view::{BrokerCard, ClusterView};
use std::borrow::Cow;

/// The key that orders brokers from left to right: by rack, those without one last, and then by id.
pub(crate) fn column_order(card: &BrokerCard) -> impl Ord {
    (card.rack.is_none(), card.rack.as_deref(), card.id)
}

/// Draws the name of each rack above the columns of its brokers.
pub(super) fn draw(pen: &mut Pen<'_>, layout: &ClusterLayout, view: &ClusterView) {
    if layout.racks.is_empty() {
        return;
    }

    let theme = pen.theme;
    let rack_of = |column: &BrokerColumn| view.brokers[column.index].rack.as_deref();
    let groups = Vec::from_iter(layout.columns.chunk_by(|one, next| rack_of(one) == rack_of(next)));
    let names = groups.iter().map(|columns| Cow::from(rack_of(&columns[0]).unwrap_or("no rack")));
    let names = Vec::from_iter(names);
    let down_racks = view.down_racks();

    for (index, columns) in groups.iter().enumerate() {
        let cells = columns.iter().map(|column| column.width).sum::<u16>() - 1;
        let name = &*names[index];
        let rack = rack_of(&columns[0]);
        let short = shorten_names(names.clone(), cells).swap_remove(index);
        let named = if rack.is_some() { format!("rack {name}") } else { name.to_owned() };

        let title = if down_racks.iter().any(|down| Some(down.name) == rack) {
            let marked = [format!("{named} is down"), format!("{name} down"), name.to_owned()]
                .map(|text| format!("{} {text}", glyphs::DEAD));
            let text = longest_fitting(&[&marked[0], &marked[1], &marked[2], &short], cells);
            styled(text.to_owned(), theme.bold(ColorRole::Dead))
        } else {
            styled(longest_fitting(&[&named, &short], cells).to_owned(), theme.fg(ColorRole::Dim))
        };
        let x = columns[0].x;
        pen.draw_titled_rule(x, x + cells, layout.racks.y, &[title], &[]);
    }
}
