//! Draws the Access screen: ACLs, users and quotas.
//!
//! ```text
//!  ACLs ─────────────────────────────────────────────────────── 1 of 3
//!  PRINCIPAL  PERMISSION  OPERATION  RESOURCE       HOST
//! ▍User:app   Allow       Write      topic orders…  any host
//!  Users ────────────────────────────────────────────────────── 1 of 1
//! ```
//! Not here: keys (`update`) and forms (`overlays::forms`).

use super::AccessPane;
use super::lists::access_list;
use crate::layout::ScreenLayout;
use crate::model::Model;
use crate::pen::Pen;
use crate::theme::ColorRole;
use crate::widgets::panel::stack;
use kafkarium_view::ClusterView;

/// The height of a list while another one has the focus and needs the rows.
const ROWS_MIN: u16 = 3;

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let lists: Vec<_> = AccessPane::ALL
        .iter()
        .map(|&pane| {
            let (text, role) = empty_list_text(model, view, pane);
            access_list(model, pane).if_empty(text, role)
        })
        .collect();

    // One more row is for the whole name of the selected item, or for a long text in place of the
    // rows.
    let whole = |index: usize| (index, lists[index].full_height().saturating_add(1));
    let least = (0..lists.len()).map(|index| (index, ROWS_MIN));
    let steps = least.chain([whole(model.access.pane as usize)]).chain((0..lists.len()).map(whole));
    let areas: [_; 3] = stack(frame.body, steps);
    for (list, area) in lists.into_iter().zip(areas) {
        list.draw(pen, area);
    }
}

/// The text of a list without rows.
fn empty_list_text<'a>(
    model: &'a Model,
    view: &ClusterView,
    pane: AccessPane,
) -> (&'a str, ColorRole) {
    let text = match (&model.access.table(pane).response, pane) {
        _ if view.host.is_replay() => "A recording does not include this list.",
        (None, _) => "Waiting for the cluster.",
        (Some(Err(reason)), _) => return (reason, ColorRole::Lag),
        (Some(Ok(_)), AccessPane::Acls) => {
            "There are no ACLs. Only super users have access, unless \
             allow.everyone.if.no.acl.found is true."
        }
        (Some(Ok(_)), AccessPane::Users) => "No user has a password here.",
        (Some(Ok(_)), AccessPane::Quotas) => "No quota.",
    };
    (text, ColorRole::Dim)
}
