//! What to change for each cause, with the settings of the service's client library.

use crate::report::Cause;

/// A client library that is recognised by its requests. A later variant is the more specific one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ClientLibrary {
    Librdkafka,
    Java,
    Streams,
    FranzGo,
    Sarama,
    KafkaJs,
    KafkaPython,
}

impl ClientLibrary {
    /// From the name in ApiVersions.
    pub(crate) fn from_software(name: &str) -> Option<ClientLibrary> {
        Some(match name {
            "apache-kafka-java" => ClientLibrary::Java,
            "kgo" => ClientLibrary::FranzGo,
            "sarama" => ClientLibrary::Sarama,
            "kafka-python" => ClientLibrary::KafkaPython,
            _ if name.contains("rdkafka") || name.starts_with("confluent-kafka") => ClientLibrary::Librdkafka,
            _ => return None,
        })
    }

    /// From the name of an assignor in JoinGroup.
    pub(crate) fn from_assignor(name: &str) -> Option<ClientLibrary> {
        match name {
            "stream" => Some(ClientLibrary::Streams),
            "RoundRobinAssigner" => Some(ClientLibrary::KafkaJs),
            _ => None,
        }
    }

    /// From the default client id of a library that does not report its name.
    pub(crate) fn from_client_id(id: &str) -> Option<ClientLibrary> {
        (id == "kafkajs").then_some(ClientLibrary::KafkaJs)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            ClientLibrary::Librdkafka => "librdkafka",
            ClientLibrary::Java => "the Java client",
            ClientLibrary::Streams => "Kafka Streams",
            ClientLibrary::FranzGo => "franz-go",
            ClientLibrary::Sarama => "Sarama",
            ClientLibrary::KafkaJs => "KafkaJS",
            ClientLibrary::KafkaPython => "kafka-python",
        }
    }
}

/// What to change, whatever the library.
fn general_remedy(cause: Cause) -> &'static str {
    match cause {
        Cause::WeakAcks => "Wait for all in-sync replicas: acks=all.",
        Cause::IgnoredError => {
            "Read the result of each send. Retry it, write a dead letter, or exit before the commit."
        }
        Cause::CommitBeforeOutput => "Commit after the output is acknowledged.",
        Cause::ShutdownWithoutFlush => "Flush the producer before the consumer commits and closes.",
        Cause::SkippedInput => {
            "Continue from the last offset whose output is stored, and from the earliest one without any."
        }
        Cause::Stuck => "Keep retrying, or exit so that the supervisor starts the service again.",
        Cause::NoIdempotence | Cause::Reordered => "Make the producer idempotent.",
        Cause::NoCommitOnRevocation => "Commit when partitions are revoked.",
        Cause::NoTransaction => "Write the output and the offsets in one transaction.",
        Cause::OffsetsOutsideTransaction => "Send the offsets in the transaction, and turn automatic commits off.",
        Cause::UnfencedZombie => "Send the offsets with the group's metadata, so that a removed member cannot commit.",
        Cause::WrittenTwice => "Leave retries to an idempotent producer, and write each output once.",
        Cause::ReadUncommitted => "Read committed records only.",
        Cause::NoCommits => "Commit offsets, unless the service stores them with its results.",
    }
}

fn library_remedy(cause: Cause, library: ClientLibrary) -> Option<&'static str> {
    use ClientLibrary::{FranzGo, Java, KafkaJs, KafkaPython, Librdkafka, Sarama, Streams};
    Some(match (cause, library) {
        (Cause::WeakAcks, Librdkafka | Java) => "set acks=all and enable.idempotence=true",
        (Cause::WeakAcks, Streams) => "set producer.acks=all",
        (Cause::WeakAcks, FranzGo) => "use kgo.RequiredAcks(kgo.AllISRAcks())",
        (Cause::WeakAcks, Sarama) => "set Producer.RequiredAcks = sarama.WaitForAll",
        (Cause::WeakAcks, KafkaJs) => "call send() with acks: -1",
        (Cause::WeakAcks, KafkaPython) => "set acks=\"all\"",
        (Cause::IgnoredError, Librdkafka) => "check the error in the delivery callback; flush() does not report it",
        (Cause::IgnoredError, Java | KafkaPython) => {
            "call get() on the future of send(); flush() does not report errors"
        }
        (Cause::IgnoredError, Streams) => "return FAIL from the production.exception.handler",
        (Cause::IgnoredError, FranzGo) => "check ProduceSync(…).FirstErr(), or the error in the promise of Produce",
        (Cause::IgnoredError, Sarama) => "check the error of SendMessage, or read Errors()",
        (Cause::IgnoredError, KafkaJs) => {
            "await send(), and let its error leave the handler. Give each send() the records of one partition: \
             its retry omits those whose new leader has answered for others"
        }
        (Cause::CommitBeforeOutput, Librdkafka) => "set enable.auto.commit=false, and call flush() before commit()",
        (Cause::CommitBeforeOutput, Java) => "set enable.auto.commit=false, and call flush() before commitSync()",
        (Cause::CommitBeforeOutput, FranzGo) => "use kgo.DisableAutoCommit(), and call CommitRecords after ProduceSync",
        (Cause::CommitBeforeOutput, Sarama) => "call MarkMessage after the send has succeeded",
        (Cause::CommitBeforeOutput, KafkaJs) => "await send() in eachMessage or eachBatch",
        (Cause::CommitBeforeOutput, KafkaPython) => "set enable_auto_commit=False, and call flush() before commit()",
        (Cause::ShutdownWithoutFlush, Librdkafka | Java | KafkaPython) => {
            "call producer.flush() before consumer.close()"
        }
        (Cause::ShutdownWithoutFlush, FranzGo) => "call Flush before the commit and Close",
        (Cause::SkippedInput, Librdkafka | Java | Streams) => "set auto.offset.reset=earliest",
        (Cause::SkippedInput, KafkaJs) => "subscribe with fromBeginning: true",
        (Cause::Stuck, Streams) => "return REPLACE_THREAD from setUncaughtExceptionHandler, or exit in the state ERROR",
        (Cause::Stuck, KafkaJs) => "exit on the CRASH event unless its payload has restart",
        (Cause::NoIdempotence | Cause::Reordered, Librdkafka | Java) => "set enable.idempotence=true",
        (Cause::NoIdempotence | Cause::Reordered, Streams) => "set producer.enable.idempotence=true",
        (Cause::NoIdempotence | Cause::Reordered, FranzGo) => "remove kgo.DisableIdempotentWrite()",
        (Cause::NoIdempotence | Cause::Reordered, Sarama) => "set Producer.Idempotent = true",
        (Cause::NoIdempotence | Cause::Reordered, KafkaJs) => "use kafka.producer({ idempotent: true })",
        (Cause::NoIdempotence | Cause::Reordered, KafkaPython) => "set enable_idempotence=True",
        (Cause::NoCommitOnRevocation, Librdkafka) => "commit in the rebalance callback (on_revoke)",
        (Cause::NoCommitOnRevocation, Java) => "commit in ConsumerRebalanceListener.onPartitionsRevoked",
        (Cause::NoCommitOnRevocation, FranzGo) => {
            "use kgo.BlockRebalanceOnPoll(), or commit in kgo.OnPartitionsRevoked"
        }
        (Cause::NoTransaction, Streams) => "set processing.guarantee=exactly_once_v2",
        (Cause::NoTransaction, Librdkafka | Java) => "set transactional.id",
        (Cause::NoTransaction | Cause::OffsetsOutsideTransaction, FranzGo) => "use kgo.NewGroupTransactSession",
        (Cause::OffsetsOutsideTransaction, Librdkafka) => {
            "call send_offsets_to_transaction; set enable.auto.commit=false"
        }
        (Cause::OffsetsOutsideTransaction, Java) => "call sendOffsetsToTransaction; set enable.auto.commit=false",
        (Cause::OffsetsOutsideTransaction, KafkaJs) => "call transaction.sendOffsets; set autoCommit: false",
        (Cause::UnfencedZombie, Java) => "pass consumer.groupMetadata() to sendOffsetsToTransaction",
        (Cause::UnfencedZombie, KafkaJs) => {
            "use one transactionalId for each input partition, because it sends no metadata"
        }
        (Cause::ReadUncommitted, Librdkafka | Java | Streams) => "set isolation.level=read_committed",
        (Cause::ReadUncommitted, FranzGo) => "use kgo.FetchIsolationLevel(kgo.ReadCommitted())",
        (Cause::ReadUncommitted, Sarama) => "set Consumer.IsolationLevel = sarama.ReadCommitted",
        (Cause::ReadUncommitted, KafkaJs) => "set readUncommitted: false",
        (Cause::ReadUncommitted, KafkaPython) => "set isolation_level=\"read_committed\"",
        _ => return None,
    })
}

pub(crate) fn remedy(cause: Cause, library: Option<ClientLibrary>) -> String {
    let general = general_remedy(cause);
    match library.and_then(|library| Some((library.name(), library_remedy(cause, library)?))) {
        Some((name, specific)) => format!("{general} With {name}, {specific}."),
        None => general.to_owned(),
    }
}
