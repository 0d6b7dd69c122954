//! Completes an unfinished line: commands, options, and names in the cluster.
//!
//! Invariants: each completion is one word, and starts with the typed text, ignoring quotes and
//! ASCII case; ranking and fuzzy search belong to the console. For an empty or invalid line the
//! result can be empty, never wrong.
//!
//! Not here: the names in the cluster, which the host provides ([`CommandCompletionSource`]).

use super::access::resource_type_name;
use super::help::{COMMAND_TREE, argument_placeholder};
use super::predicate::{COMPARISONS, GroupMetric, SUBJECTS};
use super::quoting::{UnfinishedLine, quote_word};
use super::values::{CLIENTS_KEYWORD, MutantArg};
use super::{
    Command, ConsumeCommand, LoadControlAction, ProduceOrStopCommand, parse_words, split_words,
};
use kafka_protocol::messages::ApiKey;
use kafkarium_base::acl::{Operation, ResourceType};
use kafkarium_base::injectable::injectable_apis;
use kafkarium_protocol::error::ErrorCode;

/// The candidates that complete the last word of an unfinished line.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LineCompletion {
    /// Byte offset in the line from which a value replaces the text.
    pub from: usize,
    /// The name of the argument at that position, such as `BROKER`. It is empty while the command's
    /// name is typed.
    pub argument: String,
    /// The values, best first.
    pub values: Vec<CompletionCandidate>,
    /// Whether other values are valid too, such as a group that does not exist yet.
    pub allows_other: bool,
    /// A better error than the parser's, which does not know the names in the cluster.
    pub error: Option<String>,
}

/// A value for an argument.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CompletionCandidate {
    /// The text that completion inserts.
    pub text: String,
    /// Its state in a word or two: `already dead`, `leads 8`.
    pub note: String,
    /// Whether the command would be refused with this value now.
    pub is_rejected: bool,
}

/// Provides the names that exist in a cluster, for completion.
pub trait CommandCompletionSource {
    /// Brokers: `2`, `already dead`.
    fn broker_candidates(&self) -> Vec<CompletionCandidate>;
    /// Topics with this prefix.
    fn topic_candidates(&self, prefix: &str) -> Vec<CompletionCandidate>;
    /// Partitions with this prefix: `orders-0`.
    fn partition_candidates(&self, prefix: &str) -> Vec<CompletionCandidate>;
    /// Consumer groups with this prefix.
    fn group_candidates(&self, prefix: &str) -> Vec<CompletionCandidate>;
    /// The loads that run.
    fn load_candidates(&self) -> Vec<CompletionCandidate>;
    /// The background consumers that run.
    fn consumer_candidates(&self) -> Vec<CompletionCandidate>;
    /// Transactional ids with this prefix.
    fn transactional_id_candidates(&self, prefix: &str) -> Vec<CompletionCandidate>;
    /// Kafka's settings with this prefix: `retention.ms`.
    fn setting_candidates(&self, prefix: &str) -> Vec<CompletionCandidate>;
}

/// Completes the last word of a line.
pub fn complete(line: &str, names: &dyn CommandCompletionSource) -> LineCompletion {
    let error = explain_client_as_broker(line, names);
    let Some(line) = UnfinishedLine::split(line) else { return LineCompletion::default() };
    let typed = line.typed.as_str();
    let before = Vec::from_iter(line.before.iter().map(String::as_str));

    let (argument, values) = line_candidates(&before, typed, names);
    let starts = |value: &CompletionCandidate| {
        value.text.get(..typed.len()).is_some_and(|start| start.eq_ignore_ascii_case(typed))
    };
    let mut values: Vec<_> = values.into_iter().filter(starts).collect();

    // Internal topics come last.
    values.sort_by_key(|value| {
        let topic = value.text.trim_end_matches(|last: char| last.is_ascii_digit() || last == '-');
        kafkarium_protocol::topic_names::is_internal(topic)
    });

    for value in values.iter_mut().filter(|value| !COMPARISONS.contains(&value.text.as_str())) {
        value.text = quote_word(&value.text);
    }

    // A consumer creates a group that does not exist.
    let allows_other = argument == "--group";
    LineCompletion { from: line.typed_from, argument, values, allows_other, error }
}

/// The error for a line such as `stop demo`, which names a running load or consumer in a command
/// for brokers.
fn explain_client_as_broker(line: &str, names: &dyn CommandCompletionSource) -> Option<String> {
    let words = split_words(line).ok()?;
    let [verb, client] = words.as_slice() else { return None };

    let name = client.clone();
    let control = |action| ProduceOrStopCommand::Control { name: client.clone(), action };
    let (for_load, for_consumer) = match verb.as_str() {
        "stop" => (
            ProduceOrStopCommand::Stop { name: Some(name.clone()) },
            ConsumeCommand::Stop { name: Some(name) },
        ),
        "kill" => (control(LoadControlAction::Kill), ConsumeCommand::Kill { name }),
        "pause" | "suspend" => (control(LoadControlAction::Pause), ConsumeCommand::Pause { name }),
        "resume" => (control(LoadControlAction::Resume), ConsumeCommand::Resume { name }),
        _ => return None,
    };

    // A load and a consumer may have the same name.
    let is_among = |running: Vec<CompletionCandidate>| running.iter().any(|it| it.text == *client);
    let mut lines = Vec::new();
    if is_among(names.load_candidates()) {
        lines.push(format!("`{}`", Command::Produce(for_load)));
    }
    if is_among(names.consumer_candidates()) {
        lines.push(format!("`{}`", Command::Consume(for_consumer)));
    }

    // A name such as `controller` means a broker.
    if lines.is_empty() || parse_words(&words).is_ok() {
        return None;
    }
    Some(format!("`{client}` is a client, not a broker: write {}", lines.join(" or ")))
}

/// Returns the name of the argument that `typed` begins, and all candidates for it after the words
/// `before`.
fn line_candidates(
    before: &[&str],
    typed: &str,
    names: &dyn CommandCompletionSource,
) -> (String, Vec<CompletionCandidate>) {
    let mut verb = &*COMMAND_TREE;
    let mut arguments = before;
    // Descend to the subcommand that the line names so far.
    while let [word, rest @ ..] = arguments {
        match verb.find_subcommand(word) {
            Some(next) => {
                verb = next;
                arguments = rest;
            }
            None => break,
        }
    }

    if verb.has_subcommands() && arguments.is_empty() {
        let mut values: Vec<_> = verb
            .get_subcommands()
            .filter(|verb| verb.get_name() != "help")
            .map(verb_candidate)
            .collect();
        if verb.get_positionals().next().is_some() {
            values.extend(complete_last_argument(verb, arguments, typed, names).1);
        }
        (String::new(), values)
    } else {
        complete_last_argument(verb, arguments, typed, names)
    }
}

fn verb_candidate(verb: &clap::Command) -> CompletionCandidate {
    let note = verb.get_about().map(ToString::to_string).unwrap_or_default();
    CompletionCandidate { text: verb.get_name().to_owned(), note, is_rejected: false }
}

fn plain_candidate(text: &str) -> CompletionCandidate {
    CompletionCandidate { text: text.to_owned(), ..CompletionCandidate::default() }
}

/// Returns the name of the argument at the end of the line, and its candidates.
fn complete_last_argument(
    verb: &clap::Command,
    before: &[&str],
    typed: &str,
    names: &dyn CommandCompletionSource,
) -> (String, Vec<CompletionCandidate>) {
    let flags = || {
        verb.get_arguments()
            .filter(|argument| argument.get_long().is_some() && argument.get_id() != "help")
    };

    if typed.starts_with('-') {
        return (
            String::new(),
            flags()
                .map(|flag| CompletionCandidate {
                    text: format!("--{}", flag.get_long().unwrap_or_default()),
                    note: flag.get_help().map(ToString::to_string).unwrap_or_default(),
                    is_rejected: false,
                })
                .collect(),
        );
    }

    let long = |word: &str| word.strip_prefix("--").map(str::to_owned);
    if let Some(flag) = before.last().and_then(|word| long(word))
        && let Some(flag) = flags().find(|argument| argument.get_long() == Some(&flag))
        && flag.get_action().takes_values()
    {
        return (
            format!("--{}", flag.get_long().unwrap_or_default()),
            argument_candidates(verb, flag, &[], typed, names),
        );
    }

    // Positional words typed so far; a flag ends the words of BROKER and CONDITION.
    let typed_words: Vec<&str> =
        before.iter().copied().take_while(|word| !word.starts_with('-')).collect();
    let takes_many =
        |argument: &clap::Arg| argument.get_num_args().is_some_and(|range| range.max_values() > 1);

    // The first positional that is still open: one that takes several words takes all that follow.
    let open = verb
        .get_positionals()
        .enumerate()
        .find(|(index, argument)| takes_many(argument) || *index == typed_words.len());

    match open {
        Some((index, argument)) => {
            let name = argument_placeholder(argument);
            let typed_words =
                if takes_many(argument) { &typed_words[index..] } else { &typed_words };
            let values = argument_candidates(verb, argument, typed_words, typed, names);
            (name, values)
        }
        None => (String::new(), Vec::new()),
    }
}

/// Whether a condition can compare such a number of a group.
fn is_group_metric(word: &str) -> bool {
    word.parse::<GroupMetric>().is_ok()
}

/// The quotas of clients that Kafka has.
pub const QUOTA_KEYS: [&str; 5] = [
    "producer_byte_rate",
    "consumer_byte_rate",
    "request_percentage",
    "controller_mutation_rate",
    "connection_creation_rate",
];

/// The candidates for an argument, after those of its words that are typed already. Not all of them
/// start with `typed`.
pub fn argument_candidates(
    verb: &clap::Command,
    argument: &clap::Arg,
    typed_words: &[&str],
    typed: &str,
    names: &dyn CommandCompletionSource,
) -> Vec<CompletionCandidate> {
    let words = |words: &[&str]| words.iter().map(|word| plain_candidate(word)).collect::<Vec<_>>();
    let possible_values = argument.get_possible_values();
    if !possible_values.is_empty() {
        return possible_values.iter().map(|value| plain_candidate(value.get_name())).collect();
    }

    // Some placeholders mean different things in different commands.
    let is_quota = verb.get_arguments().any(|other| other.get_long() == Some("client"));
    match (argument_placeholder(argument).as_str(), typed_words) {
        ("KEY" | "KEY=NUMBER", _) if is_quota => words(&QUOTA_KEYS),
        ("CONDITION", _) if argument.get_long() == Some("where") => Vec::new(),
        ("KEY" | "KEY=VALUE", _) if matches!(argument.get_long(), Some("key" | "header")) => {
            Vec::new()
        }
        ("NAME", _) if verb.get_name() == "theme" => {
            words(&["dark", "light", "high-contrast", "mono"])
        }
        ("NAME", _) if verb.get_name() == "stop" => names.load_candidates(),
        ("READER", _) if argument.is_positional() => names.consumer_candidates(),
        ("BROKER", []) => {
            let mut values = names.broker_candidates();
            values.extend(words(&[
                "leader",
                "follower",
                "controller",
                "coordinator",
                "rack",
                "killed",
                "suspended",
            ]));
            values
        }
        ("BROKER", ["coordinator"]) => words(&["of"]),
        ("BROKER", ["coordinator", "of"]) => names.group_candidates(typed),
        ("BROKER" | "LINK", [.., "leader" | "follower" | "followers"] | [.., "replica", _]) => {
            words(&["of"])
        }
        (
            "BROKER" | "LINK",
            [.., "leader" | "follower" | "followers", "of"] | [.., "replica", _, "of"],
        ) => names.partition_candidates(typed),
        ("BROKER", [first, ..])
            if first.starts_with(char::is_alphabetic) && !first.starts_with("broker") =>
        {
            Vec::new()
        }
        ("BROKER" | "BROKERS" | "IDS", _) => names.broker_candidates(),
        ("BUG", _) => MutantArg::names().map(plain_candidate).collect(),
        ("LINK", _) => {
            let mut values = names.broker_candidates();
            values.extend(words(&[CLIENTS_KEYWORD, "controllers"]));
            values
        }
        ("CONDITION", _) => condition_candidates(typed_words, typed, names),
        ("MESSAGE", []) => words(&["request", "response"]),
        ("MESSAGE", [_]) => words(&["of"]),
        ("MESSAGE", [_, "of"]) => {
            ApiKey::iter().map(|key| plain_candidate(&format!("{key:?}"))).collect()
        }
        ("API", _) if argument.is_required_set() => {
            injectable_apis().map(|api| plain_candidate(api.name())).collect()
        }
        ("ERROR", _) => ErrorCode::ALL
            .iter()
            .filter(|error| **error != ErrorCode::None)
            .map(|error| plain_candidate(error.name()))
            .collect(),
        ("ENTITY", []) => words(&["topic", "group", "broker", "brokers", "client-metrics"]),
        ("ENTITY", ["topic"]) => names.topic_candidates(typed),
        ("ENTITY", ["group"]) => names.group_candidates(typed),
        ("ENTITY", ["broker"]) => names.broker_candidates(),
        ("RESOURCE", []) => ResourceType::ALL
            .iter()
            .map(|kind| plain_candidate(resource_type_name(*kind)))
            .collect(),
        ("RESOURCE", ["topic"]) => names.topic_candidates(typed),
        ("RESOURCE", ["group"]) => names.group_candidates(typed),
        ("RESOURCE", ["transactional-id"]) => names.transactional_id_candidates(typed),
        ("OPERATION", _) => {
            Operation::ALL.iter().map(|operation| plain_candidate(operation.name())).collect()
        }
        ("TOPIC", _) => names.topic_candidates(typed),
        ("GROUP", _) => names.group_candidates(typed),
        ("PARTITION", _) => names.partition_candidates(typed),
        ("TRANSACTIONAL-ID", _) => names.transactional_id_candidates(typed),
        ("KEY" | "KEY=VALUE", _) => names.setting_candidates(typed),
        ("ACKS", _) => words(&["all", "1", "0"]),
        ("WHERE", _) => words(&["earliest", "latest"]),
        ("SPEED", _) => words(&["1", "0.5", "0.25", "0.1"]),
        _ => Vec::new(),
    }
}

/// The next word of a condition.
fn condition_candidates(
    typed_words: &[&str],
    typed: &str,
    names: &dyn CommandCompletionSource,
) -> Vec<CompletionCandidate> {
    let words = |words: &[&str]| words.iter().map(|word| plain_candidate(word)).collect::<Vec<_>>();

    match typed_words {
        [] => words(&SUBJECTS),
        [
            "leader" | "isr" | "elr" | "replicas" | "epoch" | "high-watermark" | "log-end"
            | "log-start" | "min-isr",
        ] => names.partition_candidates(typed),
        ["state" | "committed"] => names.group_candidates(typed),
        [count] if is_group_metric(count) => names.group_candidates(typed),

        ["reads" | "writes"] => names.topic_candidates(typed),
        ["reads" | "writes", _] => words(&["=", "!="]),
        ["reads" | "writes", _, _] => names.group_candidates(typed),

        ["lost"] => words(&[&COMPARISONS[..], &["by", "in"]].concat()),
        ["acked"] => words(&[&COMPARISONS[..], &["by"]].concat()),
        ["lost", "in"] | ["outage"] => names.topic_candidates(typed),
        ["lost" | "acked", "by"] | ["latency" | "failed"] => names.load_candidates(),
        ["lost" | "acked", "in" | "by", _] | ["outage" | "latency" | "failed", _] => {
            words(&COMPARISONS)
        }

        ["requests"] => Vec::new(),
        ["requests", _] => injectable_apis().map(|api| plain_candidate(api.name())).collect(),
        ["requests", _, _] => words(&COMPARISONS),

        ["committed", _] => names.partition_candidates(typed),
        ["state", _] => words(&["=", "!="]),
        ["state", _, _] => words(&["stable", "rebalancing", "empty"]),

        ["leader" | "isr" | "elr" | "replicas", _] | ["controller"] => words(&["=", "!="]),
        ["leader" | "isr" | "elr" | "replicas", _, _] | ["controller", _] => {
            let mut values = names.broker_candidates();
            values.push(plain_candidate("none"));
            values
        }

        [count, _] if is_group_metric(count) => words(&COMPARISONS),
        [_]
        | ["committed", _, _]
        | ["epoch" | "high-watermark" | "log-end" | "log-start" | "min-isr", _] => {
            words(&COMPARISONS)
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct FakeCompletionSource;

    impl CommandCompletionSource for FakeCompletionSource {
        fn broker_candidates(&self) -> Vec<CompletionCandidate> {
            vec![plain_candidate("1"), plain_candidate("2"), plain_candidate("3")]
        }
        fn topic_candidates(&self, _: &str) -> Vec<CompletionCandidate> {
            vec![
                plain_candidate("__consumer_offsets"),
                plain_candidate("clicks"),
                plain_candidate("orders"),
            ]
        }
        fn partition_candidates(&self, _: &str) -> Vec<CompletionCandidate> {
            vec![plain_candidate("orders-0"), plain_candidate("orders-1")]
        }
        fn group_candidates(&self, prefix: &str) -> Vec<CompletionCandidate> {
            vec![plain_candidate("orders-app"), plain_candidate("billing old")]
                .into_iter()
                .filter(|group| group.text.starts_with(prefix))
                .collect()
        }
        fn load_candidates(&self) -> Vec<CompletionCandidate> {
            vec![plain_candidate("demo")]
        }
        fn consumer_candidates(&self) -> Vec<CompletionCandidate> {
            vec![plain_candidate("orders-app-1")]
        }
        fn transactional_id_candidates(&self, _: &str) -> Vec<CompletionCandidate> {
            vec![plain_candidate("transfers")]
        }
        fn setting_candidates(&self, _: &str) -> Vec<CompletionCandidate> {
            vec![plain_candidate("retention.ms")]
        }
    }

    fn completions(line: &str) -> (String, Vec<String>) {
        let completion = complete(line, &FakeCompletionSource);
        assert!(line.is_char_boundary(completion.from));
        (completion.argument, completion.values.into_iter().map(|value| value.text).collect())
    }

    fn texts(line: &str) -> Vec<String> {
        completions(line).1
    }

    #[test]
    fn a_running_client_in_a_command_for_brokers_gets_its_own_command() {
        for (line, meant) in [
            ("stop demo", Some("produce stop demo")),
            ("kill demo", Some("produce demo --kill")),
            ("kill orders-app-1", Some("consume kill orders-app-1")),
            ("suspend orders-app-1 ", Some("consume pause orders-app-1")),
            ("stop orders", None),
            ("wipe demo", None),
        ] {
            let error = complete(line, &FakeCompletionSource).error;
            assert_eq!(error.as_deref().and_then(|error| error.split('`').nth(3)), meant, "{line}");
        }
    }

    #[test]
    fn verbs_then_arguments_then_flags() {
        assert_eq!(texts("ki"), ["kill"]);
        assert!(texts("").contains(&"topic".to_owned()));
        assert_eq!(texts("topic cr"), ["create"]);
        assert_eq!(
            completions("kill "),
            (
                "BROKER".to_owned(),
                [
                    "1",
                    "2",
                    "3",
                    "leader",
                    "follower",
                    "controller",
                    "coordinator",
                    "rack",
                    "killed",
                    "suspended"
                ]
                .map(String::from)
                .to_vec()
            )
        );
        assert_eq!(texts("kill leader "), ["of"]);
        assert_eq!(texts("kill leader of o"), ["orders-0", "orders-1"]);
        assert_eq!(texts("topic describe o"), ["orders"]);
        assert_eq!(
            completions("topic create o"),
            ("NEW-TOPIC".to_owned(), vec![]),
            "a new name is none that exists"
        );
        assert_eq!(texts("topic delete "), ["clicks", "orders", "__consumer_offsets"]);
        assert_eq!(texts("topics create orders --part"), ["--partitions"]);
        assert_eq!(texts("wait isr orders-0 "), ["=", "!="]);
        assert_eq!(texts("wait isr orders-0 = n"), ["none"]);
        assert_eq!(texts("wait alive "), ["=", "!=", "<", "<=", ">", ">="]);
        assert_eq!(texts("drop next response of prod"), ["Produce"]);
        assert_eq!(texts("produce orders --acks "), ["all", "1", "0"]);
        assert_eq!(texts("link cut 1 c"), ["clients", "controllers"]);
        assert_eq!(texts("group reset o"), ["orders-app"]);
        assert_eq!(texts("group reset orders-app o"), ["orders"]);
        assert_eq!(texts("consume orders --group o"), ["orders-app"]);
        assert_eq!(texts("consume orders --reset l"), ["latest"]);
        assert_eq!(texts("transaction abort t"), ["transfers"]);
        assert_eq!(texts("acl add app Wr"), ["Write"]);
        assert_eq!(texts("acl explain app Write t"), ["topic", "transactional-id"]);
        assert_eq!(texts("acl explain app Write topic o"), ["orders"]);
        assert_eq!(texts("acl list group o"), ["orders-app"]);
        assert_eq!(texts("mouse o"), ["on", "off"]);
        assert_eq!(texts("theme hi"), ["high-contrast"]);
    }

    #[test]
    fn only_values_that_fit_an_argument_are_offered() {
        assert_eq!(texts("produce stop "), ["demo"]);
        assert_eq!(texts("consume pause "), ["orders-app-1"]);
        assert_eq!(
            texts("quota remove c"),
            ["consumer_byte_rate", "controller_mutation_rate", "connection_creation_rate"]
        );
        assert!(!texts("fail Produce ").contains(&"NONE".to_owned()));
        for line in [
            "save ",
            "user add ",
            "produce orders --header ",
            "quota list --client ",
            "consume orders --where ",
        ] {
            assert_eq!(texts(line), Vec::<String>::new(), "{line}");
        }
    }

    #[test]
    fn a_name_with_a_blank_is_completed_as_one_word() {
        for typed in ["bill", "'bill", "'billing ", "\"billing o", r"billing\ o", "'billing old'"] {
            let line = format!("group delete {typed}");
            assert_eq!(texts(&line), ["'billing old'"], "{line}");
            assert_eq!(complete(&line, &FakeCompletionSource).from, "group delete ".len());
        }
        assert_eq!(texts("group reset 'billing old' o"), ["orders"]);
        assert_eq!(texts("wait lag 'billing old' <"), ["<", "<="]);
    }

    #[test]
    fn nonsense_is_completed_with_nothing() {
        assert_eq!(texts("bogus 1 2 "), Vec::<String>::new());
        assert_eq!(texts("heal "), Vec::<String>::new());
        assert_eq!(texts("kill é"), Vec::<String>::new());
        assert_eq!(
            texts("kill\u{3000}"),
            [
                "1",
                "2",
                "3",
                "leader",
                "follower",
                "controller",
                "coordinator",
                "rack",
                "killed",
                "suspended"
            ]
        );
    }
}
