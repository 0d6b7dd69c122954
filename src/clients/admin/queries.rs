//! The results of the commands that list and describe, for code that does not print them.
//!
//! Each function retries as its command does, and its error is the command's message.

use crate::configs::{self, DescribedSetting};
use crate::groups::{self, GroupReport, ListedGroup};
use crate::{
    AdminError, ListedTopic, TopicDescription, Transport, retry_or_explain, topics, transactions,
};
use kafkarium_command::{ConfigResourceArg, NameListArgs};

/// All topics, with the internal ones last.
pub fn topics(transport: &mut dyn Transport) -> Result<Vec<ListedTopic>, String> {
    let all = NameListArgs::default();
    Ok(retry_or_explain(transport, |transport| topics::list(&all, true, transport))?.topics)
}

/// A topic with its partitions.
pub fn topic(name: &str, transport: &mut dyn Transport) -> Result<TopicDescription, String> {
    retry_or_explain(transport, |transport| topics::describe(name, transport))
}

/// All groups, in the order of their names.
pub fn groups(transport: &mut dyn Transport) -> Result<Vec<ListedGroup>, String> {
    let list = groups::list::list_groups(&NameListArgs::default(), false, transport);
    Ok(require_complete(list, transport)?.groups)
}

/// A group with its offsets.
pub fn group(name: &str, transport: &mut dyn Transport) -> Result<GroupReport, String> {
    retry_or_explain(transport, |transport| groups::describe::describe(name, transport))
}

/// All settings of a resource, with the defaults.
pub fn settings(
    entity: &ConfigResourceArg,
    transport: &mut dyn Transport,
) -> Result<Vec<DescribedSetting>, String> {
    Ok(retry_or_explain(transport, |transport| configs::describe(entity, true, transport))?
        .settings)
}

/// All transactional ids, in their order.
pub fn transactional_ids(transport: &mut dyn Transport) -> Result<Vec<String>, String> {
    let list = require_complete(transactions::list(transport), transport)?;
    Ok(list.0.iter().map(|(state, _)| state.transactional_id.to_string()).collect())
}

/// A list for which every broker has answered.
fn require_complete<T>(
    list: Result<(T, Option<AdminError>), AdminError>,
    transport: &dyn Transport,
) -> Result<T, String> {
    match list {
        Ok((list, None)) => Ok(list),
        Ok((_, Some(error))) | Err(error) => Err(error.into_message(transport)),
    }
}
