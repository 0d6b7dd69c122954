//! Finds the topics that the commands of services create, with `kafka-topics --create` or `rpk topic create`.

use crate::service::Service;
use crate::shell::{UNKNOWN, list_commands};
use kafkarium_command::values::KeyValueArg;
use kafkarium_config::options::InitialTopic;
use std::collections::BTreeSet;

/// The options of both tools that have no value.
const FLAGS: [&str; 6] = ["--create", "--if-not-exists", "--tls-enabled", "--verbose", "-d", "-v"];
/// The tools that change a cluster in other ways.
const OTHER_TOOLS: [&str; 3] = ["kafka-acls", "kafka-configs", "kafka-console-producer"];

/// The topics of a compose file.
#[derive(Default)]
pub(crate) struct HelperTopics<'a> {
    pub topics: Vec<InitialTopic>,
    /// The names of the services that create them.
    pub services: Vec<&'a str>,
    /// The commands that are left out.
    pub remarks: Vec<String>,
}

/// Finds the topics of all services. `is_elsewhere`: whether a host belongs to another cluster.
pub(crate) fn find_topics<'a>(services: &'a [Service], is_elsewhere: &dyn Fn(&str) -> bool) -> HelperTopics<'a> {
    let (mut found, mut names) = (HelperTopics::default(), BTreeSet::new());
    for service in services.iter().filter(|service| !is_elsewhere(&service.name)) {
        let lines = service.hooks.iter().cloned().chain([service.command_line()]);
        let mut left_out = BTreeSet::new();
        for words in lines.flat_map(|line| list_commands(line, service.variables(), &service.files())) {
            let hosts = words.iter().filter_map(|word| word.rsplit('=').next()?.split_once(':'));
            if hosts.into_iter().any(|(host, _)| is_elsewhere(host)) {
                continue;
            }
            left_out.extend(words.iter().filter_map(|word| OTHER_TOOLS.into_iter().find(|tool| is_tool(word, tool))));
            match create_arguments(&words).map(parse_topics) {
                Some(Some(topics)) => {
                    found.topics.extend(topics.into_iter().filter(|topic| names.insert(topic.name.clone())));
                    found.services.push(&service.name);
                }
                Some(None) => drop(left_out.insert("topics whose names or sizes only a shell knows")),
                None => {}
            }
        }
        if !left_out.is_empty() {
            let what = left_out.into_iter().collect::<Vec<_>>().join(", ");
            found.remarks.push(format!("not taken from {}: {what}; --init runs such commands", service.name));
        }
    }
    found
}

fn is_tool(word: &str, tool: &str) -> bool {
    word.rsplit('/').next().is_some_and(|name| name.strip_suffix(".sh").unwrap_or(name) == tool)
}

/// The arguments of a command that creates topics. Another program, such as `timeout`, may start the tool.
fn create_arguments(words: &[String]) -> Option<&[String]> {
    let after = |tool| words.iter().position(|word| is_tool(word, tool)).map(|index| &words[index + 1..]);
    let of_kafka = after("kafka-topics").filter(|arguments| arguments.iter().any(|word| word == "--create"));
    let of_rpk = after("rpk").and_then(|arguments| {
        arguments.windows(2).position(|pair| pair == ["topic", "create"]).map(|index| &arguments[index + 2..])
    });
    of_kafka.or(of_rpk).filter(|_| words[0] != "echo")
}

/// `None`: a value is unknown or invalid.
fn parse_topics(arguments: &[String]) -> Option<Vec<InitialTopic>> {
    let (mut template, mut named, mut positional) = (InitialTopic::default(), Vec::new(), Vec::new());
    let mut words = arguments.iter().map(String::as_str).take_while(|word| !word.contains(['<', '>']));
    while let Some(word) = words.next() {
        if !word.starts_with('-') {
            positional.push(word);
        } else if !FLAGS.contains(&word) {
            let (option, value) = word.split_once('=').unwrap_or_else(|| (word, words.next().unwrap_or_default()));
            match option {
                "--topic" => named.push(value),
                "--partitions" | "-p" => template.partitions = Some(value.parse().ok()?).filter(|count| *count > 0),
                "--replication-factor" | "--replicas" | "-r" => {
                    template.replicas = Some(value.parse().ok()?).filter(|count| *count > 0);
                }
                "--replica-assignment" => {
                    template.partitions = value.split(',').count().try_into().ok();
                    template.replicas = value.split(',').next()?.split(':').count().try_into().ok();
                }
                "--config" | "--topic-config" | "-c" if value.contains('=') => {
                    let (key, value) = value.split_once('=').filter(|_| !value.contains(UNKNOWN))?;
                    template.config.push(KeyValueArg { key: key.to_owned(), value: value.to_owned() });
                }
                _ => {}
            }
        }
    }
    let names = Some(if named.is_empty() { positional } else { named }).filter(|names| !names.is_empty())?;
    let topic =
        |name: &str| (!name.contains(UNKNOWN)).then(|| InitialTopic { name: name.to_owned(), ..template.clone() });
    names.into_iter().map(topic).collect()
}
