//! The messages between the members of a classic group: subscriptions and owned partitions, and the
//! assignment by the group's leader (`ConsumerProtocolSubscription`, `ConsumerProtocolAssignment`).
//! The coordinator passes them on unchanged in a classic group.
//!
//! Invariants: they are written in the newest version, 3, whose additional fields older clients
//! skip, and read in any version, with missing fields empty. A length that exceeds the input
//! allocates nothing.
//!
//! Not here: the assignment (`client::member::assignor`).

use bytes::{Buf, BufMut, Bytes, BytesMut};
use std::collections::BTreeMap;

/// The version that is written.
const VERSION: i16 = 3;

/// Topics and their partitions.
pub type TopicPartitionList = Vec<(String, i32)>;

/// The metadata of a member in its JoinGroup.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConsumerSubscription {
    /// The subscribed topics.
    pub topics: Vec<String>,
    /// The partitions that it owns (from version 1 on, KIP-429).
    pub owned: TopicPartitionList,
    /// The generation in which it got them; −1 if unknown (from version 2 on, KIP-792).
    pub generation: i32,
}

pub fn encode_subscription(subscription: &ConsumerSubscription) -> Bytes {
    let mut to = BytesMut::new();
    to.put_i16(VERSION);
    put_length(&mut to, subscription.topics.len());
    for topic in &subscription.topics {
        put_string(&mut to, topic);
    }

    // No user data.
    to.put_i32(-1);
    put_partitions(&mut to, &subscription.owned);
    to.put_i32(subscription.generation);
    // No rack.
    to.put_i16(-1);
    to.freeze()
}

/// Reads a subscription; `None` if the bytes are invalid.
pub fn decode_subscription(mut from: Bytes) -> Option<ConsumerSubscription> {
    let version = from.try_get_i16().ok()?;
    let mut topics = Vec::new();
    for _ in 0..from.try_get_i32().ok()? {
        topics.push(take_string(&mut from)?);
    }

    skip_user_data(&mut from)?;
    let owned = if version >= 1 { take_partitions(&mut from)? } else { Vec::new() };
    let generation = if version >= 2 { from.try_get_i32().ok()? } else { -1 };
    Some(ConsumerSubscription { topics, owned, generation })
}

pub fn encode_assignment(assigned: &TopicPartitionList) -> Bytes {
    let mut to = BytesMut::new();
    to.put_i16(VERSION);
    put_partitions(&mut to, assigned);
    to.put_i32(-1);
    to.freeze()
}

/// Reads an assignment; `None` if the bytes are invalid. No bytes mean an empty assignment, which
/// the coordinator sends to members that the leader has omitted.
pub fn decode_assignment(mut from: Bytes) -> Option<TopicPartitionList> {
    if from.is_empty() {
        return Some(Vec::new());
    }
    let _version = from.try_get_i16().ok()?;
    take_partitions(&mut from)
}

/// Whether an assignment has user data, which only custom assignors add.
pub fn has_user_data(mut assignment: Bytes) -> bool {
    let mut length = || {
        assignment.try_get_i16().ok()?;
        take_partitions(&mut assignment)?;
        assignment.try_get_i32().ok()
    };
    length().is_some_and(|length| length > 0)
}

fn put_length(to: &mut BytesMut, length: usize) {
    to.put_i32(i32::try_from(length).expect("fewer than 2^31"));
}

fn put_string(to: &mut BytesMut, text: &str) {
    to.put_i16(i16::try_from(text.len()).expect("the name of a topic"));
    to.put_slice(text.as_bytes());
}

fn put_partitions(to: &mut BytesMut, partitions: &TopicPartitionList) {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in partitions {
        topics.entry(topic).or_default().push(*partition);
    }

    put_length(to, topics.len());
    for (topic, partitions) in topics {
        put_string(to, topic);
        put_length(to, partitions.len());
        for partition in partitions {
            to.put_i32(partition);
        }
    }
}

fn take_string(from: &mut Bytes) -> Option<String> {
    let length =
        usize::try_from(from.try_get_i16().ok()?).ok().filter(|length| *length <= from.len())?;
    String::from_utf8(from.split_to(length).to_vec()).ok()
}

fn skip_user_data(from: &mut Bytes) -> Option<()> {
    let length = usize::try_from(from.try_get_i32().ok()?).unwrap_or(0);
    if length > from.len() {
        return None;
    }
    from.advance(length);
    Some(())
}

fn take_partitions(from: &mut Bytes) -> Option<TopicPartitionList> {
    let mut found = Vec::new();
    for _ in 0..from.try_get_i32().ok()? {
        let topic = take_string(from)?;
        for _ in 0..from.try_get_i32().ok()? {
            let partition = from.try_get_i32().ok()?;
            // No topic has a longer name, and a copy for each partition could take gigabytes.
            if topic.len() <= crate::topic_names::MAX_NAME_LENGTH {
                found.push((topic.clone(), partition));
            }
        }
    }
    Some(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::consumer_protocol_subscription::TopicPartition;
    use kafka_protocol::messages::{
        ConsumerProtocolAssignment, ConsumerProtocolSubscription, TopicName,
    };
    use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};

    #[test]
    fn partitions_of_a_name_that_is_too_long_for_a_topic_are_left_out() {
        let valid = ("orders".to_owned(), 1);
        let assigned = vec![("x".repeat(250), 0), valid.clone()];
        assert_eq!(decode_assignment(encode_assignment(&assigned)), Some(vec![valid]));
    }

    fn owned() -> TopicPartitionList {
        vec![("clicks".to_owned(), 4), ("orders".to_owned(), 0), ("orders".to_owned(), 2)]
    }

    fn subscription() -> ConsumerSubscription {
        ConsumerSubscription {
            topics: vec!["clicks".to_owned(), "orders".to_owned()],
            owned: owned(),
            generation: 7,
        }
    }

    #[test]
    fn user_data_after_the_assignment_is_detected() {
        let plain = encode_assignment(&owned());
        let with = |data: &[u8]| [&plain[..plain.len() - 4], data].concat().into();
        assert!(
            !has_user_data(plain.clone())
                && !has_user_data(Bytes::new())
                && !has_user_data(with(&[0, 0]))
        );
        assert!(has_user_data(with(&[0, 0, 0, 1, 7])) && !has_user_data(with(&[0, 0, 0, 0])));
    }

    #[test]
    fn the_encoding_matches_kafkas() {
        let mut bytes = encode_subscription(&subscription());
        assert_eq!(bytes.get_i16(), 3);
        let read = ConsumerProtocolSubscription::decode(&mut bytes, 3).expect("a subscription");
        assert_eq!(
            read.topics.iter().map(StrBytes::as_str).collect::<Vec<_>>(),
            ["clicks", "orders"]
        );
        assert_eq!((read.generation_id, read.user_data, read.rack_id), (7, None, None));
        let owned_topics: Vec<_> = read
            .owned_partitions
            .iter()
            .map(|of| (of.topic.0.as_str(), of.partitions.clone()))
            .collect();
        assert_eq!(owned_topics, [("clicks", vec![4]), ("orders", vec![0, 2])]);
        assert!(bytes.is_empty());
        let mut bytes = encode_assignment(&owned());
        assert_eq!(bytes.get_i16(), 3);
        let read = ConsumerProtocolAssignment::decode(&mut bytes, 3).expect("an assignment");
        assert_eq!(
            (read.assigned_partitions.len(), read.user_data, bytes.is_empty()),
            (2, None, true)
        );
    }

    #[test]
    fn subscriptions_of_every_version_are_decoded_unless_truncated() {
        let part = TopicPartition::default()
            .with_topic(TopicName(StrBytes::from_static_str("orders")))
            .with_partitions(vec![1, 3]);
        let written = |version: i16| {
            let mut message = ConsumerProtocolSubscription::default()
                .with_topics(vec![StrBytes::from_static_str("orders")])
                .with_user_data(Some(Bytes::from_static(b"sticky")));
            if version >= 1 {
                message = message.with_owned_partitions(vec![part.clone()]);
            }
            if version >= 2 {
                message = message.with_generation_id(5);
            }
            let mut to = BytesMut::new();
            to.put_i16(version);
            message.encode(&mut to, version).expect("encodes");
            to.freeze()
        };
        for version in 0..=3 {
            let read = decode_subscription(written(version)).expect("a subscription");
            assert_eq!(read.topics, ["orders"], "version {version}");
            assert_eq!(read.owned.len(), if version >= 1 { 2 } else { 0 }, "version {version}");
            assert_eq!(read.generation, if version >= 2 { 5 } else { -1 }, "version {version}");
        }
        let encoded = written(2);
        for cut in 0..encoded.len() {
            assert_eq!(decode_subscription(encoded.slice(..cut)), None, "cut at {cut}");
        }
    }

    #[test]
    fn an_assignment_is_decoded_unless_truncated() {
        let encoded = encode_assignment(&owned());
        assert_eq!(decode_assignment(encoded.clone()), Some(owned()));
        assert_eq!(decode_assignment(Bytes::new()), Some(Vec::new()));
        for cut in 1..encoded.len() - 4 {
            assert_eq!(decode_assignment(encoded.slice(..cut)), None, "cut at {cut}");
        }
    }
}
