//! The results of the commands that list and describe, for code that does not print them.
//!
//! Each function retries as its command does, and its error is the command's message.

use crate::configs::{self, DescribedSetting};
use crate::groups::{self, GroupReport, ListedGroup};
use crate::{
    AdminError, ListedTopic, TopicDescription, Transport, retry_or_explain, topics, transactions,
};
use kafkarium_command::{ConfigResourceArg, NameListArgs};
use std::collections::BTreeMap;

/// All topics, with the internal ones last.
pub fn topics(transport: &mut dyn Transport) -> Result<Vec<ListedTopic>, String> {
    let all = NameListArgs::default();
    Ok(retry_or_explain(transport, |transport| topics::list(&all, true, transport))?.topics)
}

/// The partitions of all topics, or of one if it exists. Settings and eligible leaders are left
/// out.
pub fn partitions(
    topic: Option<&str>,
    transport: &mut dyn Transport,
) -> Result<Vec<TopicDescription>, String> {
    retry_or_explain(transport, |transport| topics::describe_many(topic, transport))
}

/// All groups, in the order of their names.
pub fn groups(transport: &mut dyn Transport) -> Result<Vec<ListedGroup>, String> {
    let list = groups::list::list_groups(&NameListArgs::default(), false, transport);
    Ok(require_complete(list, transport)?.groups)
}

/// Each of these groups with its offsets. They share their requests.
pub fn group_reports(
    listed: &[ListedGroup],
    transport: &mut dyn Transport,
) -> Result<Vec<GroupReport>, String> {
    groups::describe::describe_many(listed, transport)
        .map_err(|error| error.into_message(transport))
}

/// All settings of a resource, with the defaults.
pub fn settings(
    entity: &ConfigResourceArg,
    transport: &mut dyn Transport,
) -> Result<Vec<DescribedSetting>, String> {
    Ok(retry_or_explain(transport, |transport| configs::describe(entity, true, transport))?
        .settings)
}

/// The same for each of these topics, with a request for many of them.
pub fn settings_of_topics(
    names: &[String],
    transport: &mut dyn Transport,
) -> Result<BTreeMap<String, Vec<DescribedSetting>>, String> {
    /// A topic's settings take about 2 kB of the response.
    const TOPICS_PER_REQUEST: usize = 500;

    let mut settings = BTreeMap::new();
    for names in names.chunks(TOPICS_PER_REQUEST) {
        let describe = |transport: &mut dyn Transport| configs::describe_topics(names, transport);
        settings.extend(retry_or_explain(transport, describe)?);
    }
    Ok(settings)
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
