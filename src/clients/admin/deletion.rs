//! `topic delete` and `group delete`, with one name or several.
//!
//! Invariant: without `--if-exists`, nothing is deleted unless every name exists. So
//! `group delete billing orders` does not delete the group of a user who meant its offsets.

use crate::{AdminError, Transport, groups, topics, with_retries};
use kafkarium_command::{Reply, TopicCommand};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// What is deleted.
#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Topic,
    Group,
}

/// The result of a deletion.
pub(crate) struct Deletion<'a> {
    kind: Kind,
    /// Each name, and whether it has existed.
    names: Vec<(&'a str, bool)>,
}

/// Deletes topics or groups in their order. An error names those that were deleted before it.
pub(crate) fn delete_all<'a>(
    kind: Kind,
    names: &'a [String],
    if_exists: bool,
    transport: &mut dyn Transport,
) -> Result<Deletion<'a>, AdminError> {
    if names.len() > 1 && !if_exists {
        for name in names {
            let found = with_retries(transport, |transport| match kind {
                Kind::Topic => topics::fetch_current_topic(name, transport).map(drop),
                Kind::Group => groups::require_group(name, transport),
            });
            found.map_err(|error| error.with_progress("nothing was deleted", transport))?;
        }
    }

    let mut deletion = Deletion { kind, names: Vec::new() };
    let mut seen = BTreeSet::new();
    for name in names.iter().filter(|name| seen.insert(*name)) {
        let deleted = match kind {
            Kind::Topic => topics::delete(name, transport),
            Kind::Group => with_retries(transport, |transport| groups::delete(name, transport)),
        };
        match deleted {
            Ok(()) => deletion.names.push((name, true)),
            Err(error) if if_exists && error.is_not_found() => deletion.names.push((name, false)),
            Err(error) if names.len() == 1 => return Err(error),
            Err(error) => return Err(error.with_progress(&deletion.progress(), transport)),
        }
    }
    Ok(deletion)
}

impl Deletion<'_> {
    /// How far it has got, as the start of an error.
    fn progress(&self) -> String {
        let deleted = self.names.iter().filter(|(_, has_existed)| *has_existed);
        match Vec::from_iter(deleted.map(|(name, _)| *name)).as_slice() {
            [] => "the deletion has stopped at its first name".to_owned(),
            deleted => format!("the deletion has stopped after {}", deleted.join(", ")),
        }
    }
}

impl From<Deletion<'_>> for Reply {
    fn from(Deletion { kind, names }: Deletion<'_>) -> Reply {
        let (noun, field) = match kind {
            Kind::Topic => ("topic", "name"),
            Kind::Group => ("group", "group"),
        };

        let mut lines = Vec::new();
        let mut objects = Vec::new();
        let mut warnings = Vec::new();
        for (name, has_existed) in names {
            if has_existed {
                if let (Kind::Topic, Some(loss)) = (kind, TopicCommand::loss_by_deleting(name)) {
                    warnings
                        .push(format!("{name} is an internal topic: deleting it removes {loss}"));
                }
                lines.push(format!("{name} is deleted."));
                objects.push(json!({field: name}));
            } else {
                lines.push(format!("There is no {noun} {name}."));
                objects.push(json!({field: name, "existed": false}));
            }
        }
        let data = if objects.len() == 1 { objects.remove(0) } else { Value::Array(objects) };
        Reply::success_with_data(lines.join("\n"), data).with_warnings(warnings)
    }
}
