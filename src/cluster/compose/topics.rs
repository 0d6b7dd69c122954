//! Finds the topics that the commands of services create, with `kafka-topics --create` or
//! `rpk topic create`.

use crate::images;
use crate::service::Service;
use crate::shell::{self, ProgramResult, UNKNOWN};
use kafkarium_command::values::KeyValueArg;
use kafkarium_config::options::InitialTopic;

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

/// The most remarks that are printed for a service.
const REMARKS_MAX: usize = 12;

/// Finds the topics of services. `is_elsewhere`: whether a host belongs to another cluster.
pub(crate) fn find_topics<'a>(
    services: &[&'a Service],
    is_elsewhere: &dyn Fn(&str) -> bool,
    is_node: &dyn Fn(&Service) -> bool,
) -> HelperTopics<'a> {
    let mut found = HelperTopics::default();
    for service in services.iter().filter(|service| !is_elsewhere(&service.name)) {
        let mut remarks = Vec::new();
        let mut is_of_kafka = is_node(service) || images::has_kafka_tools(service);

        let command_line = images::command_line(service);
        let mut lines = vec![&command_line];
        lines.extend(&service.hooks);
        // Some projects create their topics in the health check, whose other commands do not
        // matter.
        if service.health_check.concat().contains("create") {
            lines.push(&service.health_check);
        }

        for line in lines {
            let evaluation = shell::evaluate(line, service, &mut |words| {
                let mut hosts =
                    words.iter().filter_map(|word| word.rsplit('=').next()?.split_once(':'));
                if hosts.any(|(host, _)| is_elsewhere(host))
                    || images::starts_broker(service, words)
                {
                    return ProgramResult::Output(UNKNOWN.into());
                }
                if create_arguments(words).is_some() {
                    found.services.push(&service.name);
                }
                run_tool(words, &mut found.topics)
            });

            let text = line.join(" ") + &evaluation.scripts;
            is_of_kafka |=
                OTHER_TOOLS.iter().chain(&["kafka-topics", "rpk "]).any(|tool| text.contains(tool));
            remarks
                .extend(evaluation.remarks.iter().map(|(what, place)| format!("{what} ({place})")));
        }

        // What is left out matters only in a service that works with Kafka.
        if !is_of_kafka {
            continue;
        }
        if remarks.len() > REMARKS_MAX {
            let more = remarks.split_off(REMARKS_MAX).len();
            remarks.push(format!("{more} more"));
        }
        if !remarks.is_empty() {
            found.remarks.push(format!(
                "not taken from {}: {}; --init runs such commands",
                service.name,
                remarks.join(", ")
            ));
        }
        if !is_node(service) {
            for remark in service.errors.iter().chain(&service.remarks) {
                found.remarks.push(format!("{}: {remark}", service.name));
            }
        }
    }
    found
}

/// Adds the new topics of a command that creates some. `arguments` are those of the tool.
fn create_topics(
    words: &[String],
    arguments: &[String],
    topics: &mut Vec<InitialTopic>,
) -> ProgramResult {
    // `xargs` adds arguments from its input.
    let uses_xargs = words.iter().any(|word| is_tool(word, "xargs"));
    let new = match parse_topics(arguments) {
        Some(new) if !uses_xargs => new,
        _ => return ProgramResult::LeftOut("topics whose names or sizes only a shell knows"),
    };
    for topic in new {
        if topics.iter().all(|known| known.name != topic.name) {
            topics.push(topic);
        }
    }

    let is_placed = words.iter().any(|word| word.starts_with("--replica-assignment"));
    let is_known = ["kafka-topics", "rpk", "timeout", "env", "exec", "sh", "bash"]
        .iter()
        .any(|name| is_tool(&words[0], name));
    if is_placed {
        ProgramResult::LeftOut("the brokers of --replica-assignment")
    } else if !is_known {
        ProgramResult::LeftOut("whether another program starts the tool for topics")
    } else {
        ProgramResult::Output(UNKNOWN.into())
    }
}

/// What a program does on a cluster that has only these topics.
fn run_tool(words: &[String], topics: &mut Vec<InitialTopic>) -> ProgramResult {
    if let Some(arguments) = create_arguments(words) {
        return create_topics(words, arguments, topics);
    }

    let has =
        |names: &[&str]| words.iter().any(|word| names.iter().any(|name| is_tool(word, name)));
    let is_of_topics = has(&["kafka-topics"]) || (has(&["rpk"]) && has(&["topic"]));
    if is_of_topics && has(&["--list", "list"]) {
        return ProgramResult::Output(
            topics.iter().flat_map(|topic| [&topic.name, "\n"]).collect(),
        );
    }
    if is_of_topics && has(&["--describe", "describe"]) {
        let is_missing =
            has(&["--topic", "rpk"]) && !topics.iter().any(|topic| words.contains(&topic.name));
        return if is_missing {
            ProgramResult::Failure
        } else {
            ProgramResult::Output(UNKNOWN.into())
        };
    }

    match OTHER_TOOLS.into_iter().find(|tool| has(&[tool])) {
        Some(tool) => ProgramResult::LeftOut(tool),
        None if is_of_topics => ProgramResult::LeftOut("a change of a topic"),
        None if has(&["kafka-broker-api-versions"])
            || (has(&["rpk"]) && has(&["info", "health"])) =>
        {
            ProgramResult::Output(UNKNOWN.into())
        }
        None => ProgramResult::Unknown,
    }
}

fn is_tool(word: &str, tool: &str) -> bool {
    word.rsplit('/').next().is_some_and(|name| name.strip_suffix(".sh").unwrap_or(name) == tool)
}

/// The arguments of a command that creates topics. Another program, such as `timeout`, may start
/// the tool.
fn create_arguments(words: &[String]) -> Option<&[String]> {
    let after =
        |tool| words.iter().position(|word| is_tool(word, tool)).map(|index| &words[index + 1..]);
    let of_kafka =
        after("kafka-topics").filter(|arguments| arguments.iter().any(|word| word == "--create"));
    let of_rpk = after("rpk").and_then(|arguments| {
        arguments
            .windows(2)
            .position(|pair| pair == ["topic", "create"])
            .map(|index| &arguments[index + 2..])
    });
    of_kafka.or(of_rpk)
}

/// The topics in the arguments of either tool; `None`: a value is unknown or invalid.
fn parse_topics(arguments: &[String]) -> Option<Vec<InitialTopic>> {
    let mut template = InitialTopic::default();
    let mut named = Vec::new();
    let mut positional = Vec::new();

    let mut words = arguments.iter().map(String::as_str).peekable();
    while let Some(word) = words.next() {
        if word.starts_with(UNKNOWN) {
            // It may be any option.
            return None;
        }
        if !word.starts_with('-') {
            positional.push(word);
            continue;
        }
        if FLAGS.contains(&word) {
            continue;
        }

        let (option, value) = match word.split_once('=') {
            Some(parts) => parts,
            None => (word, words.next_if(|next| !next.starts_with("--")).unwrap_or_default()),
        };
        match option {
            "--topic" => named.push(value),
            "--partitions" | "-p" => {
                template.partitions = Some(value.parse().ok()?).filter(|count| *count > 0)
            }
            "--replication-factor" | "--replicas" | "-r" => {
                template.replicas = Some(value.parse().ok()?).filter(|count| *count > 0);
            }
            "--replica-assignment" => {
                template.partitions = value.split(',').count().try_into().ok();
                template.replicas = value.split(',').next()?.split(':').count().try_into().ok();
            }
            "--config" | "--topic-config" | "-c" => {
                if value.contains(UNKNOWN) {
                    return None;
                }
                if let Some((key, value)) = value.split_once('=') {
                    template
                        .config
                        .push(KeyValueArg { key: key.to_owned(), value: value.to_owned() });
                }
            }
            _ => {}
        }
    }

    let names = if named.is_empty() { positional } else { named };
    if names.is_empty() || names.iter().any(|name| name.is_empty() || name.contains(UNKNOWN)) {
        return None;
    }
    let topic = |name: &str| InitialTopic { name: name.to_owned(), ..template.clone() };
    Some(names.into_iter().map(topic).collect())
}
