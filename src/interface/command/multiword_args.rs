//! Values of several words without quotes, as clap arguments: BROKER, LINK, CONDITION, MESSAGE,
//! ENTITY and RESOURCE.
//!
//! Invariant: the words are joined with single spaces and parsed by the `FromStr` of the type. The
//! name of a group or a client stays one word.
//!
//! Not here: the meaning of the values.

use super::access::{AclResource, AclResourceFilter};
use super::broker_selector::BrokerSelector;
use super::limits;
use super::predicate::{ClusterPredicate, GroupMetric, NamedMetric};
use super::quoting::{phrase_word, split_phrase};
use super::subcommands::{
    ApiMessageSelector, ClockSkewArgs, ConfigResourceArg, DroppedMessageDirection,
    RunCommandDuration,
};
use super::values::{ApiKeyArg, LinkSelector, SkewMillis, format_duration_arg};
use clap::error::ErrorKind;
use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches};
use std::fmt;
use std::str::FromStr;

/// Parses the words as one text. It suits a value in which any name comes last.
fn parse_joined<T: FromStr<Err = String>>(words: &[&str]) -> Result<T, String> {
    words.join(" ").parse()
}

/// Parses the words so that the name of a group or a client stays one word.
fn parse_with_names<T: FromStr<Err = String>>(words: &[&str]) -> Result<T, String> {
    let is_name = |index: usize| match &words[..index] {
        [.., "coordinator", "of"] | [.., "lost" | "acked", "by"] => true,
        [subject] | ["until", subject] => {
            matches!(*subject, "group" | "client-metrics" | "state" | "committed" | "requests")
                || subject.parse::<GroupMetric>().is_ok()
                || subject.parse::<NamedMetric>().is_ok()
        }
        _ => false,
    };
    let phrase = words
        .iter()
        .enumerate()
        .map(|(index, word)| if is_name(index) { phrase_word(word) } else { (*word).to_owned() });

    // The word may also be more than the name, as in `lag billing=0`.
    Vec::from_iter(phrase).join(" ").parse().or_else(|_| parse_joined(words))
}

/// Implements clap's traits for a type that is parsed from all words of one positional argument.
macro_rules! impl_multiword_arg {
    ($type:ty, $parse:ident, $id:literal, $name:literal, $help:literal) => {
        impl_multiword_arg!($type, $parse, $id, $name, $help, true);
    };
    ($type:ty, $parse:ident, $id:literal, $name:literal, $help:literal, $required:literal) => {
        impl Args for $type {
            fn augment_args(command: Command) -> Command {
                command.arg(
                    Arg::new($id).value_name($name).help($help).required($required).num_args(1..),
                )
            }
            fn augment_args_for_update(command: Command) -> Command {
                Self::augment_args(command)
            }
        }
        impl FromArgMatches for $type {
            fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
                let words: Vec<&str> = matches
                    .get_many::<String>($id)
                    .into_iter()
                    .flatten()
                    .map(String::as_str)
                    .collect();
                $parse(&words)
                    .map_err(|reason: String| Error::raw(ErrorKind::ValueValidation, reason + "\n"))
            }
            fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
                *self = Self::from_arg_matches(matches)?;
                Ok(())
            }
        }
    };
}

impl_multiword_arg!(
    BrokerSelector,
    parse_with_names,
    "who",
    "BROKER",
    "2, 1 3, leader of orders-0, follower of orders-0, followers of orders-0, replica 1 of \
     orders-0, controller, controllers, coordinator of GROUP or of a transactional id, rack a, \
     outside rack a, nodes, killed or suspended"
);
impl_multiword_arg!(
    LinkSelector,
    parse_joined,
    "link",
    "LINK",
    "1 2 (both ways), 1 to 2 (one way), 1 2,3 (several), 1 clients, leader of orders-0 or rack a \
     (to all others), rack a rack b"
);
impl_multiword_arg!(
    ClusterPredicate,
    parse_with_names,
    "predicate",
    "CONDITION",
    "leader orders-0 = 2, isr orders-0 = 1,2,3, lost = 0, controller != none; in a shell with \
     quotes: 'lag billing < 10'"
);
impl_multiword_arg!(
    ApiMessageSelector,
    parse_joined,
    "traffic",
    "MESSAGE",
    "response of Produce, request of AlterPartition"
);
impl_multiword_arg!(
    ConfigResourceArg,
    parse_with_names,
    "entity",
    "ENTITY",
    "topic orders, group billing, broker 2, broker leader of orders-0, brokers (the default for \
     all brokers), or client-metrics kafkarium"
);
impl_multiword_arg!(
    AclResource,
    parse_joined,
    "resource",
    "RESOURCE",
    "topic orders, group billing, transactional-id shop or cluster"
);
impl_multiword_arg!(
    AclResourceFilter,
    parse_joined,
    "resource",
    "RESOURCE",
    "topic orders, group billing or cluster; the default is all",
    false
);

impl_multiword_arg!(
    RunCommandDuration,
    parse_with_names,
    "far",
    "UNTIL",
    "5s or until leader orders-0 != 1; the default is until `pause`",
    false
);

impl FromStr for RunCommandDuration {
    type Err = String;
    fn from_str(text: &str) -> Result<RunCommandDuration, String> {
        match text.split_once(' ') {
            _ if text.is_empty() => Ok(RunCommandDuration::Unlimited),
            Some(("until", predicate)) => predicate.parse().map(RunCommandDuration::Until),
            _ => limits::SIMULATED_TIME.duration_parser()(text).map(RunCommandDuration::For),
        }
    }
}

impl fmt::Display for RunCommandDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RunCommandDuration::Unlimited => Ok(()),
            RunCommandDuration::For(time) => f.write_str(&format_duration_arg(*time)),
            RunCommandDuration::Until(predicate) => write!(f, "until {predicate}"),
        }
    }
}

impl FromStr for ApiMessageSelector {
    type Err = String;
    fn from_str(text: &str) -> Result<ApiMessageSelector, String> {
        let words: Vec<&str> = text.split_whitespace().collect();
        let [direction, "of", api] = words.as_slice() else {
            return Err(format!("`{text}` is not a message: write response of Produce"));
        };
        let direction = match *direction {
            "request" => DroppedMessageDirection::Request,
            "response" => DroppedMessageDirection::Response,
            other => {
                return Err(format!(
                    "`{other}` is not a kind of message: write request or response"
                ));
            }
        };
        Ok(ApiMessageSelector { direction, api: api.parse::<ApiKeyArg>()? })
    }
}

impl fmt::Display for ApiMessageSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let direction = match self.direction {
            DroppedMessageDirection::Request => "request",
            DroppedMessageDirection::Response => "response",
        };
        write!(f, "{direction} of {}", self.api)
    }
}

impl FromStr for ConfigResourceArg {
    type Err = String;
    fn from_str(text: &str) -> Result<ConfigResourceArg, String> {
        let words = split_phrase(text);
        match Vec::from_iter(words.iter().map(String::as_str)).as_slice() {
            ["topic", name] => Ok(ConfigResourceArg::Topic(crate::parse_topic_name(name)?)),
            ["group", name] => Ok(ConfigResourceArg::Group((*name).to_owned())),
            ["client-metrics", name] => Ok(ConfigResourceArg::ClientMetrics((*name).to_owned())),
            ["broker", selector @ ..] => match parse_with_names(selector)? {
                BrokerSelector::Ids(ids) if ids.len() > 1 => {
                    Err("name one broker, or write brokers for the default of all".to_owned())
                }
                selector => Ok(ConfigResourceArg::Broker(selector)),
            },
            ["brokers"] => Ok(ConfigResourceArg::Brokers),
            _ => Err(format!(
                "`{text}` does not name what has the settings: write topic orders, group billing, \
                 broker 2, brokers or client-metrics NAME"
            )),
        }
    }
}

impl fmt::Display for ConfigResourceArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConfigResourceArg::Topic(name) => write!(f, "topic {name}"),
            ConfigResourceArg::Group(name) => write!(f, "group {}", phrase_word(name)),
            ConfigResourceArg::ClientMetrics(name) => {
                write!(f, "client-metrics {}", phrase_word(name))
            }
            ConfigResourceArg::Broker(selector) => write!(f, "broker {selector}"),
            ConfigResourceArg::Brokers => f.write_str("brokers"),
        }
    }
}

// Both arguments let a dash pass, or `clock skew 2 -500ms` would be taken for a flag.
impl Args for ClockSkewArgs {
    fn augment_args(command: Command) -> Command {
        BrokerSelector::augment_args(command)
            .mut_arg("who", |who| who.allow_hyphen_values(true))
            .arg(
                Arg::new("skew")
                    .value_name("SKEW")
                    .help("By how much: +5s, -500ms")
                    .required(true)
                    .allow_hyphen_values(true)
                    .value_parser(SkewMillis::from_str),
            )
    }
    fn augment_args_for_update(command: Command) -> Command {
        ClockSkewArgs::augment_args(command)
    }
}

impl FromArgMatches for ClockSkewArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<ClockSkewArgs, Error> {
        let skew = matches.get_one::<SkewMillis>("skew").copied();
        let skew = skew.ok_or_else(|| {
            Error::raw(ErrorKind::MissingRequiredArgument, "the skew is missing\n")
        })?;
        Ok(ClockSkewArgs { brokers: BrokerSelector::from_arg_matches(matches)?, skew })
    }
    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = ClockSkewArgs::from_arg_matches(matches)?;
        Ok(())
    }
}
