//! The form that shows the records of a topic, or starts the members of a group that read it.

use super::{TOPIC, topic_field, topic_requests, topic_suggestions, validate_existing_topic};
use crate::msg::{Cmd, DialogResponse};
use crate::overlays::form::{Field, Form, FormContent, Validation};
use kafkarium_command::quote_word;
use kafkarium_view::{ClusterView, TailStart, TopicTailRequest};
use std::sync::Arc;

const WATCH: &str = "just watch";
const MEMBERS: &str = "members of a group";
const START: &str = "the start";
const LAST: &str = "the newest";
const NEW: &str = "new records only";
const MEMBERS_MAX: u64 = 12;

#[derive(Debug)]
struct ConsumeForm {
    /// The names of the console's consumers that run already.
    running: Vec<Arc<str>>,
}

/// The form for a topic, which is empty if there is none.
pub(crate) fn consume_form(topic: &str, view: &ClusterView) -> Form {
    let mut fields = vec![topic_field(topic)];
    let from =
        Field::choice("from", &[START, LAST, NEW], 1, "Where to start reading in each partition.");

    // Members commit offsets, which changes the cluster.
    if view.host.may_change_cluster() {
        let group =
            if topic.is_empty() { "readers".to_owned() } else { format!("{topic}-readers") };
        let reset_help = "Where the group starts in a partition without a committed offset.";
        fields.extend([
            Field::choice(
                "as",
                &[WATCH, MEMBERS],
                0,
                "Members share the partitions, and commit their offsets.",
            ),
            from.only_if("as", WATCH),
            Field::text("group", group, "A new group, or one that they join.")
                .only_if("as", MEMBERS),
            Field::text("members", "2", "Each has a row on the first screen.")
                .only_if("as", MEMBERS),
            Field::choice("start at", &[START, NEW], 0, reset_help).only_if("as", MEMBERS),
        ]);
    } else {
        fields.push(from);
    }

    let running = view.own_clients.iter().map(|client| Arc::clone(&client.name)).collect();
    Form::new(ConsumeForm { running }, fields)
}

fn is_group(form: &Form) -> bool {
    form.value("as") == MEMBERS
}

impl FormContent for ConsumeForm {
    fn title(&self, _: &Form) -> String {
        "Consume".to_owned()
    }

    fn verb(&self, form: &Form) -> &'static str {
        if is_group(form) { "start" } else { "read" }
    }

    fn validate(&self, form: &Form, label: &str) -> Validation {
        match label {
            TOPIC => validate_existing_topic(form),
            "group" if form.value(label).is_empty() => Validation::Invalid("needs a name".into()),
            "members" => Validation::of_number(form.value(label), 1, MEMBERS_MAX),
            _ => Validation::Valid,
        }
    }

    fn command_lines(&self, form: &Form) -> Vec<String> {
        let topic = quote_word(form.value(TOPIC));
        if !is_group(form) {
            let from = match form.value("from") {
                START => "earliest",
                NEW => "latest",
                _ => "-20",
            };
            return vec![format!("consume {topic} --from {from}")];
        }

        let group = form.value("group");
        let reset = if form.value("start at") == NEW { "latest" } else { "earliest" };
        let names = (1..).map(|number| format!("{group}-{number}"));
        let free = names.filter(|name| self.running.iter().all(|running| **running != **name));
        free.take(form.value("members").parse().unwrap_or(0))
            .map(|name| {
                format!(
                    "consume {topic} --group {} --reset {reset} --name {}",
                    quote_word(group),
                    quote_word(&name)
                )
            })
            .collect()
    }

    fn kafka_commands(&self, form: &Form, server: &str) -> Vec<String> {
        let topic = quote_word(form.value(TOPIC));
        let group = if is_group(form) {
            format!(" --group {}", quote_word(form.value("group")))
        } else {
            String::new()
        };
        let from = form.value(if is_group(form) { "start at" } else { "from" });
        let from = match from {
            START => " --from-beginning",
            // Kafka's tool cannot start before the end of each partition.
            LAST => return Vec::new(),
            _ => "",
        };
        vec![format!(
            "kafka-console-consumer.sh --bootstrap-server {server} --topic {topic}{group}{from}"
        )]
    }

    fn suggestions(&self, form: &Form, label: &str) -> Vec<String> {
        if label == TOPIC { topic_suggestions(form) } else { Vec::new() }
    }

    fn requests(&self, form: &Form) -> Vec<Cmd> {
        topic_requests(form)
    }

    fn submit(&self, form: &Form) -> DialogResponse {
        if is_group(form) {
            return DialogResponse {
                close: true,
                cmds: self.command_lines(form).into_iter().map(Cmd::Run).collect(),
            };
        }

        // The command cannot name a topic such as `stop`.
        let from = match form.value("from") {
            START => TailStart::Start,
            NEW => TailStart::End,
            _ => TailStart::Last(20),
        };
        let topic = form.value(TOPIC).to_owned();
        DialogResponse::close_with(Cmd::OpenRecords(TopicTailRequest {
            topic,
            from,
            ..TopicTailRequest::default()
        }))
    }

    fn changes_cluster(&self, form: &Form) -> bool {
        is_group(form)
    }
}
