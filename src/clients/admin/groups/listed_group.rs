//! One group in the result of `group list`, as a row and as JSON.
//!
//! Not here: the requests for its values (`list`, `lags`).

use super::PLACEHOLDER;
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};

/// A group as its coordinator lists it.
#[derive(Debug)]
pub struct ListedGroup {
    pub name: String,
    pub(super) state: String,
    /// `classic`, `consumer`, `share` or `streams`. Older brokers leave it empty.
    pub group_type: String,
    pub(super) protocol_type: String,
    pub(super) coordinator: BrokerId,
    /// `None` unless it was requested.
    pub(super) activity: Option<GroupActivity>,
}

impl ListedGroup {
    pub(super) fn to_row(&self) -> Vec<String> {
        let cell = |text: &str| if text.is_empty() { PLACEHOLDER } else { text }.to_owned();
        let mut row = vec![
            self.name.clone(),
            self.state.clone(),
            cell(&self.protocol_type),
            cell(&self.group_type),
            self.coordinator.to_string(),
        ];
        if let Some(GroupActivity { members, lag }) = self.activity {
            row.push(members.map_or_else(|| PLACEHOLDER.to_owned(), |count| count.to_string()));
            row.push(lag.to_text());
        }
        row
    }

    pub(super) fn to_json(&self) -> Value {
        let mut group = json!({
            "group": self.name,
            "state": self.state,
            "type": self.group_type,
            "protocol_type": self.protocol_type,
            "coordinator": self.coordinator,
        });
        if let Some(GroupActivity { members, lag }) = self.activity {
            group["members"] = json!(members);
            group["lag"] = json!(lag.records);
            group["lag_is_incomplete"] = json!(lag.is_incomplete);
        }
        group
    }
}

/// The members and the lag of a group.
#[derive(Debug, Clone, Copy)]
pub(super) struct GroupActivity {
    /// `None` if the coordinator has not described the group.
    pub(super) members: Option<usize>,
    pub(super) lag: TotalLag,
}

/// The sum of a group's lags.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct TotalLag {
    /// `None` if no partition has a known lag.
    pub(super) records: Option<u64>,
    /// The committed offsets, or the end of a partition, are unknown. Or a partition of a
    /// subscribed topic has records and no commit.
    pub(super) is_incomplete: bool,
}

impl TotalLag {
    pub(super) const UNKNOWN: TotalLag = TotalLag { records: None, is_incomplete: true };

    pub(super) fn of(lags: impl Iterator<Item = Option<u64>> + Clone) -> TotalLag {
        let is_incomplete = lags.clone().any(|lag| lag.is_none());
        let records =
            lags.flatten().reduce(u64::saturating_add).filter(|sum| *sum > 0 || !is_incomplete);
        TotalLag { records, is_incomplete }
    }

    fn to_text(self) -> String {
        match (self.records, self.is_incomplete) {
            (None, true) => "unknown".to_owned(),
            (None, false) => PLACEHOLDER.to_owned(),
            (Some(lag), true) => format!("≥{lag}"),
            (Some(lag), false) => lag.to_string(),
        }
    }
}
