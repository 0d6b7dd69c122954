//! Parses and writes the text of a condition.

use super::{
    ClusterMetric, ClusterPredicate, ComparisonOp, GroupMetric, NamedMetric, PartitionMetric,
    PipelinePredicateDirection, PredicateGroupState, ReplicaListKind, RequestCountCondition,
    SUBJECTS, format_broker_suffix, format_names, format_optional_id,
};
use crate::BrokerSelector;
use crate::client_faults::parse_client_api;
use crate::quoting::{phrase_word, split_phrase, unquoted_chars};
use crate::units::{format_duration_arg, parse_duration};
use crate::values::join_ids_or_none;
use crate::values::{parse_broker_id, parse_broker_ids};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// The signs with which conditions are written.
pub(crate) const COMPARISONS: [&str; 6] = ["=", "!=", "<", "<=", ">", ">="];

impl FromStr for ClusterPredicate {
    type Err = String;
    /// Parses a subject, a comparison and a value, such as `leader orders-0 = 2`.
    fn from_str(text: &str) -> Result<ClusterPredicate, String> {
        let (subject, comparison, value) = split_comparison(text)?;
        let words = split_phrase(&subject);
        let words = Vec::from_iter(words.iter().map(String::as_str));
        if let Some((plain, selector)) = split_selector(&words, comparison, value) {
            return Ok(ClusterPredicate::WithSelector {
                inner: Box::new(plain.parse()?),
                selector,
            });
        }

        let one_id = || if value == "none" { Ok(None) } else { parse_broker_id(value).map(Some) };
        match words.as_slice() {
            ["leader", partition] => Ok(ClusterPredicate::Leader {
                partition: partition.parse()?,
                negated: parse_negation(comparison, text)?,
                broker: one_id()?,
            }),
            ["controller"] => Ok(ClusterPredicate::Controller {
                negated: parse_negation(comparison, text)?,
                broker: one_id()?,
            }),
            [word @ ("isr" | "elr" | "replicas"), partition] => Ok(ClusterPredicate::ReplicaList {
                list: match *word {
                    "isr" => ReplicaListKind::Isr,
                    "elr" => ReplicaListKind::Elr,
                    _ => ReplicaListKind::Replicas,
                },
                partition: partition.parse()?,
                negated: parse_negation(comparison, text)?,
                brokers: if value == "none" { Vec::new() } else { parse_broker_ids(value)? },
            }),
            ["state", group] => Ok(ClusterPredicate::GroupState {
                group: (*group).to_owned(),
                negated: parse_negation(comparison, text)?,
                phase: parse_group_state(value)?,
            }),
            [word @ ("reads" | "writes"), topic] => Ok(ClusterPredicate::Applications {
                access: if *word == "reads" {
                    PipelinePredicateDirection::Read
                } else {
                    PipelinePredicateDirection::Write
                },
                topic: crate::parse_topic_name(topic)?,
                negated: parse_negation(comparison, text)
                    .map_err(|error| error.replace("brokers", "applications"))?,
                names: parse_names(value)?,
            }),
            ["committed", group, partition] => {
                let group = (*group).to_owned();
                let partition = partition.parse()?;
                Ok(ClusterPredicate::Committed {
                    group,
                    partition,
                    comparison,
                    value: parse_number(value)?,
                })
            }
            ["requests", client, api] => {
                let client = (*client).to_owned();
                let api = parse_client_api(api)?;
                let value = parse_number(value)?;
                Ok(ClusterPredicate::Requests(RequestCountCondition {
                    client,
                    api,
                    comparison,
                    value,
                }))
            }
            ["requests", ..] => Err(format!(
                "`{text}`: name a client id and an API, as in requests billing Produce > 5"
            )),
            [words @ .., name] if let Ok(metric) = words.join(" ").parse::<NamedMetric>() => {
                Ok(ClusterPredicate::NamedMetric {
                    metric,
                    name: if metric.is_of_topic() {
                        crate::parse_topic_name(name)?
                    } else {
                        (*name).to_owned()
                    },
                    comparison,
                    value: if metric.is_duration() {
                        parse_milliseconds(value)?
                    } else {
                        parse_number(value)?
                    },
                })
            }
            [word, rest @ ..] => parse_metric(text, (word, rest), comparison, value),
            [] => Err(unknown_subject_error(&subject)),
        }
    }
}

/// If a condition names brokers by their role: its text without them, and their selector.
fn split_selector(
    subject: &[&str],
    comparison: ComparisonOp,
    value: &str,
) -> Option<(String, BrokerSelector)> {
    let (plain, brokers) = match subject {
        ["leader" | "isr" | "elr" | "replicas", _] | ["controller"] => {
            (format!("{} {comparison} none", subject.join(" ")), value.to_owned())
        }
        [metric, partition, "on", brokers @ ..] if metric.parse::<PartitionMetric>().is_ok() => {
            let brokers = Vec::from_iter(brokers.iter().map(|word| phrase_word(word)));
            (format!("{metric} {partition} {comparison} {value}"), brokers.join(" "))
        }
        _ => return None,
    };
    Some((
        plain,
        brokers.parse().ok().filter(|selector| !matches!(selector, BrokerSelector::Ids(_)))?,
    ))
}

/// Parses a condition on a metric of a group, a partition or the cluster.
fn parse_metric(
    text: &str,
    (word, rest): (&str, &[&str]),
    comparison: ComparisonOp,
    value: &str,
) -> Result<ClusterPredicate, String> {
    if let (Ok(metric), [group]) = (word.parse::<GroupMetric>(), rest) {
        let group = (*group).to_owned();
        return Ok(ClusterPredicate::GroupMetric {
            metric,
            group,
            comparison,
            value: parse_number(value)?,
        });
    }

    if let (Ok(metric), [partition, on @ ..]) = (word.parse::<PartitionMetric>(), rest) {
        let on = match on {
            [] => None,
            ["on", broker] => Some(parse_broker_id(broker)?),
            _ => {
                return Err(format!(
                    "`{text}`: write {word} {partition} on 2 for what broker 2 has"
                ));
            }
        };
        let partition = partition.parse()?;
        let value = parse_number(value)?;
        return Ok(ClusterPredicate::PartitionMetric { metric, partition, on, comparison, value });
    }

    match (ClusterMetric::NAMES.iter().find(|(name, _)| *name == word), rest) {
        (Some((_, count)), []) => Ok(ClusterPredicate::ClusterMetric {
            count: *count,
            comparison,
            value: parse_number(value)?,
        }),
        _ => Err(unknown_subject_error(&[&[word], rest].concat().join(" "))),
    }
}

fn split_comparison(text: &str) -> Result<(String, ComparisonOp, &str), String> {
    let longest_sign_at = |(at, _): (usize, char)| {
        let signs = ComparisonOp::SIGNS.iter().filter(|(sign, _)| text[at..].starts_with(sign));
        let (sign, comparison) = signs.max_by_key(|(sign, _)| sign.len())?;
        Some((at, *sign, *comparison))
    };

    // The first sign outside quotes counts. The quote in a name such as `o'brien` hides no sign.
    let found = unquoted_chars(text)
        .find_map(longest_sign_at)
        .or_else(|| text.char_indices().find_map(longest_sign_at));
    let Some((at, sign, comparison)) = found else {
        if ["healthy", "ready", "recovered"].contains(&text.trim()) {
            return Err(format!(
                "`{text}` is not a condition: write under-replicated = 0, which holds when every \
                 replica is in sync, or offline = 0"
            ));
        }
        return Err(format!(
            "`{text}` is not a condition: write leader orders-0 = 2, isr orders-0 = 1,2 or lost = 0"
        ));
    };
    let value = text[at + sign.len()..].trim();
    if value.is_empty() {
        return Err(format!("`{text}` compares with nothing: leader orders-0 = 2"));
    }
    Ok((text[..at].trim().to_owned(), comparison, value))
}

fn parse_negation(comparison: ComparisonOp, text: &str) -> Result<bool, String> {
    match comparison {
        ComparisonOp::Equal => Ok(false),
        ComparisonOp::NotEqual => Ok(true),
        _ => Err(format!("`{text}`: brokers are compared with = or !=")),
    }
}

fn parse_group_state(text: &str) -> Result<PredicateGroupState, String> {
    text.parse()
        .map_err(|_| format!("`{text}` is not a state of a group: stable, rebalancing or empty"))
}

fn parse_number<T: FromStr>(text: &str) -> Result<T, String> {
    text.replace(['_', ','], "").parse().map_err(|_| format!("`{text}` is not a number"))
}

fn parse_milliseconds(text: &str) -> Result<u64, String> {
    let duration = parse_duration(text)?;
    match u64::try_from(duration.as_millis()) {
        Ok(milliseconds) if Duration::from_millis(milliseconds) == duration => Ok(milliseconds),
        Ok(_) => Err(format!("`{text}` is not a whole number of milliseconds")),
        Err(_) => Err(format!("`{text}` is too long")),
    }
}

/// The error for an unknown subject, or for a known one with the wrong words after it.
fn unknown_subject_error(subject: &str) -> String {
    let first_word = subject.split(' ').next();
    let examples = crate::manual::CONDITIONS.iter().map(|(example, _)| *example);
    let similar = Vec::from_iter(examples.filter(|one| one.split(' ').next() == first_word));

    if similar.is_empty() {
        return format!("`{subject}` is not a subject of conditions: {}", SUBJECTS.join(", "));
    }
    format!("`{subject}` is not a subject of conditions: write {}", similar.join(", or "))
}

impl fmt::Display for ClusterPredicate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = |negated: &bool| if *negated { "!=" } else { "=" };

        match self {
            ClusterPredicate::Leader { partition, negated, broker } => {
                write!(f, "leader {partition} {} {}", sign(negated), format_optional_id(broker))
            }
            ClusterPredicate::Controller { negated, broker } => {
                write!(f, "controller {} {}", sign(negated), format_optional_id(broker))
            }
            ClusterPredicate::ReplicaList { list, partition, negated, brokers } => {
                write!(
                    f,
                    "{} {partition} {} {}",
                    list.name(),
                    sign(negated),
                    join_ids_or_none(brokers)
                )
            }
            ClusterPredicate::PartitionMetric { metric, partition, on, comparison, value } => {
                write!(
                    f,
                    "{} {partition}{} {comparison} {value}",
                    metric.name(),
                    format_broker_suffix(*on)
                )
            }

            ClusterPredicate::GroupMetric { metric, group, comparison, value } => {
                let group = phrase_word(group);
                write!(f, "{} {group} {comparison} {value}", metric.name())
            }
            ClusterPredicate::GroupState { group, negated, phase } => {
                let group = phrase_word(group);
                write!(f, "state {group} {} {}", sign(negated), phase.name())
            }
            ClusterPredicate::Committed { group, partition, comparison, value } => {
                let group = phrase_word(group);
                write!(f, "committed {group} {partition} {comparison} {value}")
            }

            ClusterPredicate::Applications { access, topic, negated, names } => {
                write!(f, "{} {topic} {} {}", access.name(), sign(negated), format_names(names))
            }
            ClusterPredicate::WithSelector { inner, selector } => match &**inner {
                ClusterPredicate::PartitionMetric {
                    metric, partition, comparison, value, ..
                } => {
                    write!(f, "{} {partition} on {selector} {comparison} {value}", metric.name())
                }
                inner => write!(f, "{}{selector}", inner.to_string().trim_end_matches("none")),
            },
            ClusterPredicate::Requests(RequestCountCondition {
                client,
                api,
                comparison,
                value,
            }) => {
                let client = phrase_word(client);
                write!(f, "requests {client} {} {comparison} {value}", api.name())
            }
            ClusterPredicate::ClusterMetric { count, comparison, value } => {
                write!(f, "{} {comparison} {value}", count.name())
            }
            ClusterPredicate::NamedMetric { metric, name, comparison, value } => {
                write!(f, "{} {} {comparison} ", metric.name(), phrase_word(name))?;
                if metric.is_duration() {
                    f.write_str(&format_duration_arg(Duration::from_millis(*value)))
                } else {
                    write!(f, "{value}")
                }
            }
        }
    }
}

/// `billing, audit`, each once.
fn parse_names(text: &str) -> Result<Vec<String>, String> {
    let mut names: Vec<String> = text.split(',').map(|name| name.trim().to_owned()).collect();
    if names.iter().any(String::is_empty) {
        return Err(format!("`{text}` lacks a name: reads orders = billing,audit"));
    }
    names.sort();
    names.dedup();
    Ok(if names == ["none"] { Vec::new() } else { names })
}
