//! What to change for each cause, with the settings of the service's library or framework.
//! `tests/services` applies them.

use crate::client::ClientLibrary;
use crate::report::Cause;
use crate::traffic::Traffic;

/// What a service did around the commit that has lost a record. That decides which advice it does
/// not follow already.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CommitTiming {
    /// It committed, left its group and exited, as the `close` of a consumer with automatic commits
    /// does.
    AtClose,
    /// It committed, wrote nothing more, and exited.
    BeforeExit,
    /// It committed when the output had been without a response for a while.
    AfterWait,
    Other,
}

/// For a service that commits as it closes its consumer after an error.
fn remedy_for_close(library: Option<ClientLibrary>) -> String {
    use ClientLibrary::{Aiokafka, FranzGo, Java, KafkaJs, KafkaPython, Librdkafka, Sarama};
    let general = "Do not commit on the way out after an error: with automatic commits, close() \
                   commits every record that was read. Commit only records whose output is \
                   acknowledged.";

    let Some(library) = library else { return general.to_owned() };
    let specific = match library {
        Librdkafka | Java => "set enable.auto.commit=false",
        KafkaPython | Aiokafka => "set enable_auto_commit=False",
        FranzGo => "use kgo.DisableAutoCommit()",
        Sarama => "call MarkMessage after the send has succeeded",
        KafkaJs => "set autoCommit: false",
        _ => return general.to_owned(),
    };
    format!("{general} With {}, {specific}.", library.name())
}

/// What to change, whatever the library.
fn general_remedy(cause: Cause) -> &'static str {
    match cause {
        Cause::WeakAcks => "Wait for all in-sync replicas: acks=all.",
        Cause::IgnoredError => {
            "Read the result of each send. Retry it, write a dead letter, or exit before the \
             commit."
        }
        Cause::CommitBeforeOutput => "Commit after the output is acknowledged.",
        Cause::ShutdownWithoutFlush => "Flush the producer before the consumer commits and closes.",
        Cause::SkippedInput => {
            "Continue from the last offset whose output is stored, and from the earliest one \
             without any."
        }
        Cause::ReusedSequence => {
            "Give each record a key, so that its retry goes to the same partition."
        }
        Cause::Stuck => "Keep retrying, or exit so that the supervisor starts the service again.",
        Cause::NoIdempotence | Cause::Reordered => "Make the producer idempotent.",
        Cause::NoCommitOnRevocation => "Commit when partitions are revoked.",
        Cause::NoTransaction => "Write the output and the offsets in one transaction.",
        Cause::OffsetsOutsideTransaction => {
            "Send the offsets in the transaction, and turn automatic commits off."
        }
        Cause::UnfencedZombie => {
            "Send the offsets with the group's metadata, so that a removed member cannot commit."
        }
        Cause::WrittenTwice => {
            "Leave retries to an idempotent producer, and write each output once."
        }
        Cause::ReadUncommitted => "Read committed records only.",
        Cause::NoCommits => "Commit offsets, unless the service stores them with its results.",
        Cause::RepeatedInput => {
            "Store the ids of processed inputs, unless the readers of the output ignore duplicates."
        }
        Cause::UnreadPartition => {
            "Subscribe to the topic, and read a partition without a committed offset from its \
             start."
        }
        Cause::BlockedByRecord => "Write such a record to a topic for dead letters, and continue.",
    }
}

/// The setting or call of a library that removes a cause, if one is known. This table has the
/// causes of lost records and of stalls.
fn library_remedy(cause: Cause, library: ClientLibrary) -> Option<&'static str> {
    use ClientLibrary::{
        Aiokafka, FranzGo, Java, KafkaGo, KafkaJs, KafkaPython, Librdkafka, Sarama, Streams,
    };

    Some(match (cause, library) {
        (Cause::WeakAcks, Librdkafka | Java) => "set acks=all and enable.idempotence=true",
        (Cause::WeakAcks, Streams) => "set producer.acks=all",
        (Cause::WeakAcks, FranzGo) => "use kgo.RequiredAcks(kgo.AllISRAcks())",
        (Cause::WeakAcks, Sarama) => "set Producer.RequiredAcks = sarama.WaitForAll",
        (Cause::WeakAcks, KafkaJs) => "call send() with acks: -1",
        (Cause::WeakAcks, KafkaPython | Aiokafka) => "set acks=\"all\"",
        (Cause::WeakAcks, KafkaGo) => {
            "set RequiredAcks: kafka.RequireAll in the Writer: its default is none"
        }
        (Cause::IgnoredError, Aiokafka) => "use send_and_wait(), and set enable_auto_commit=False",
        (Cause::IgnoredError, KafkaGo) => {
            "use FetchMessage, and check the error of WriteMessages before CommitMessages"
        }
        (Cause::CommitBeforeOutput | Cause::ShutdownWithoutFlush, Aiokafka) => {
            "set enable_auto_commit=False, and call commit() after send_and_wait()"
        }
        (Cause::CommitBeforeOutput, KafkaGo) => {
            "use FetchMessage, and CommitMessages after the write: ReadMessage commits at once"
        }
        (Cause::IgnoredError, Librdkafka) => {
            "check the error in the delivery callback; flush() does not report it"
        }
        (Cause::IgnoredError, Java | KafkaPython) => {
            "call get() on the future of send(); flush() does not report errors"
        }
        (Cause::IgnoredError, Streams) => "return FAIL from the production.exception.handler",
        (Cause::IgnoredError, FranzGo) => {
            "check ProduceSync(…).FirstErr(), or the error in the promise of Produce"
        }
        (Cause::IgnoredError, Sarama) => {
            "return the error of SendMessage before MarkMessage, or read Errors()"
        }
        (Cause::IgnoredError, KafkaJs) => {
            "await send(), and let its error leave the handler. Give each send() the records of \
             one partition: its retry omits those whose new leader has answered for others"
        }
        (Cause::CommitBeforeOutput, Librdkafka) => {
            "set enable.auto.commit=false, and call flush() before commit()"
        }
        (Cause::CommitBeforeOutput, Java) => {
            "set enable.auto.commit=false, and call flush() before commitSync()"
        }
        (Cause::CommitBeforeOutput, FranzGo) => {
            "use kgo.DisableAutoCommit(), and call CommitRecords after ProduceSync"
        }
        (Cause::CommitBeforeOutput, Sarama) => "call MarkMessage after the send has succeeded",
        (Cause::CommitBeforeOutput, KafkaJs) => "await send() in eachMessage or eachBatch",
        (Cause::CommitBeforeOutput, KafkaPython) => {
            "set enable_auto_commit=False, and call flush() before commit()"
        }
        (Cause::ShutdownWithoutFlush, Librdkafka | Java | KafkaPython) => {
            "call producer.flush() before consumer.close()"
        }
        (Cause::ShutdownWithoutFlush, FranzGo) => "call Flush before the commit and Close",
        (Cause::SkippedInput | Cause::UnreadPartition, Librdkafka | Java | Streams) => {
            "set auto.offset.reset=earliest"
        }
        (Cause::SkippedInput | Cause::UnreadPartition, KafkaJs) => {
            "subscribe with fromBeginning: true"
        }
        (Cause::SkippedInput | Cause::UnreadPartition, KafkaPython | Aiokafka) => {
            "set auto_offset_reset=\"earliest\""
        }
        (Cause::SkippedInput | Cause::UnreadPartition, Sarama) => {
            "set Consumer.Offsets.Initial = sarama.OffsetOldest"
        }
        (Cause::BlockedByRecord, Streams) => {
            "set deserialization.exception.handler and processing.exception.handler"
        }
        (Cause::Stuck, Streams) => {
            "return REPLACE_THREAD from setUncaughtExceptionHandler, or exit in the state ERROR"
        }
        (Cause::Stuck, KafkaJs) => "exit on the CRASH event unless its payload has restart",
        _ => return library_remedy_for_duplicates(cause, library),
    })
}

/// The part of [`library_remedy`] for outputs that are repeated, out of order or not committed.
fn library_remedy_for_duplicates(cause: Cause, library: ClientLibrary) -> Option<&'static str> {
    use ClientLibrary::{
        Aiokafka, FranzGo, Java, KafkaGo, KafkaJs, KafkaPython, Librdkafka, Sarama, Streams,
    };

    Some(match (cause, library) {
        (Cause::NoIdempotence | Cause::Reordered, Librdkafka | Java) => {
            "set enable.idempotence=true"
        }
        (Cause::NoIdempotence | Cause::Reordered, Streams) => {
            "set producer.enable.idempotence=true"
        }
        (Cause::NoIdempotence | Cause::Reordered, FranzGo) => "remove kgo.DisableIdempotentWrite()",
        (Cause::NoIdempotence | Cause::Reordered, Sarama) => {
            "set Producer.Idempotent = true, Producer.RequiredAcks = sarama.WaitForAll and \
             Net.MaxOpenRequests = 1"
        }
        (Cause::NoIdempotence | Cause::Reordered, KafkaJs) => {
            "use kafka.producer({ idempotent: true }), and give each record a key"
        }
        (Cause::NoIdempotence | Cause::Reordered, KafkaPython | Aiokafka) => {
            "set enable_idempotence=True"
        }
        (Cause::NoCommitOnRevocation, Librdkafka) => "commit in the rebalance callback (on_revoke)",
        (Cause::NoCommitOnRevocation, Java) => {
            "commit in ConsumerRebalanceListener.onPartitionsRevoked"
        }
        (Cause::NoCommitOnRevocation, FranzGo) => {
            "use kgo.BlockRebalanceOnPoll(), or commit in kgo.OnPartitionsRevoked"
        }
        (Cause::NoTransaction, Streams) => "set processing.guarantee=exactly_once_v2",
        (Cause::NoTransaction, Librdkafka | Java) => "set transactional.id",
        (Cause::NoTransaction | Cause::OffsetsOutsideTransaction, FranzGo) => {
            "use kgo.NewGroupTransactSession"
        }
        (Cause::OffsetsOutsideTransaction, Librdkafka) => {
            "call send_offsets_to_transaction; set enable.auto.commit=false"
        }
        (Cause::OffsetsOutsideTransaction, Java) => {
            "call sendOffsetsToTransaction; set enable.auto.commit=false"
        }
        (Cause::OffsetsOutsideTransaction, KafkaJs) => {
            "call transaction.sendOffsets; set autoCommit: false"
        }
        (Cause::UnfencedZombie, Java) => {
            "pass consumer.groupMetadata() to sendOffsetsToTransaction"
        }
        (Cause::UnfencedZombie, KafkaJs) => {
            "use one transactionalId for each input partition, because it sends no metadata"
        }
        (Cause::ReadUncommitted, Librdkafka | Java | Streams) => {
            "set isolation.level=read_committed"
        }
        (Cause::ReadUncommitted, FranzGo) => "use kgo.FetchIsolationLevel(kgo.ReadCommitted())",
        (Cause::ReadUncommitted, Sarama) => "set Consumer.IsolationLevel = sarama.ReadCommitted",
        (Cause::ReadUncommitted, KafkaJs) => "set readUncommitted: false",
        (Cause::ReadUncommitted, KafkaGo) => "set IsolationLevel: kafka.ReadCommitted",
        (Cause::ReadUncommitted, KafkaPython | Aiokafka) => {
            "set isolation_level=\"read_committed\""
        }
        _ => return None,
    })
}

/// For a framework, whose users call neither `poll` nor `commit`.
fn framework_remedy(cause: Cause, framework: ClientLibrary) -> Option<&'static str> {
    use Cause::{
        BlockedByRecord, CommitBeforeOutput, IgnoredError, NoIdempotence, ReadUncommitted,
        Reordered,
    };
    use Cause::{ShutdownWithoutFlush, SkippedInput, Stuck, UnreadPartition, WeakAcks};
    use ClientLibrary::{FastStream, Faust, NestJs, Quarkus, Quix, Spring};

    Some(match (framework, cause) {
        (Spring, WeakAcks) => "set spring.kafka.producer.acks=all",
        (Spring, IgnoredError) => {
            "call join() on the future of send(), and declare a DefaultErrorHandler with unlimited \
             attempts or a DeadLetterPublishingRecoverer: the default one logs a record after ten \
             attempts, and commits it"
        }
        (Spring, CommitBeforeOutput | ShutdownWithoutFlush) => {
            "call join() on the future of send() in the listener"
        }
        (Spring, SkippedInput | UnreadPartition) => {
            "set spring.kafka.consumer.auto-offset-reset=earliest"
        }
        (Spring, BlockedByRecord) => {
            "use the ErrorHandlingDeserializer, and a DeadLetterPublishingRecoverer"
        }
        (Spring, Cause::NoTransaction) => "set spring.kafka.producer.transaction-id-prefix",
        (Spring, ReadUncommitted) => "set spring.kafka.consumer.isolation-level=read_committed",
        (Quarkus, WeakAcks) => "set mp.messaging.outgoing.CHANNEL.acks=all: its default is 1",
        (Quarkus, NoIdempotence | Reordered) => {
            "set acks=all and enable.idempotence=true for the outgoing channel"
        }
        (Quarkus, Stuck | BlockedByRecord | IgnoredError) => {
            "set mp.messaging.incoming.CHANNEL.failure-strategy=dead-letter-queue: the default \
             stops the channel"
        }
        (Quarkus, CommitBeforeOutput | ShutdownWithoutFlush) => {
            "return the output from an @Outgoing method, or wait for the result of Emitter.send()"
        }
        (Quarkus, SkippedInput | UnreadPartition) => {
            "set mp.messaging.incoming.CHANNEL.auto.offset.reset=earliest"
        }
        (NestJs, IgnoredError | CommitBeforeOutput | ShutdownWithoutFlush) => {
            "await lastValueFrom(client.emit(…)) in the handler"
        }
        (NestJs, NoIdempotence | Reordered) => {
            "set producer: { idempotent: true } in the options of the client, and give each record \
             a key"
        }
        (NestJs, SkippedInput | UnreadPartition) => "set subscribe: { fromBeginning: true }",
        (Quix, NoIdempotence | Reordered) => {
            "set producer_extra_config={\"enable.idempotence\": True}"
        }
        (Quix, SkippedInput | UnreadPartition) => "set auto_offset_reset=\"earliest\"",
        (Quix, Cause::NoTransaction) => "set processing_guarantee=\"exactly-once\"",
        (Quix, BlockedByRecord) => "return True from on_consumer_error for such a record",
        (FastStream, WeakAcks) => "use KafkaBroker(acks=\"all\")",
        (FastStream, NoIdempotence | Reordered) => {
            "use KafkaBroker(enable_idempotence=True), and exit after an error of publish()"
        }
        (FastStream, Stuck) => {
            "exit after an error of publish(): an idempotent producer of aiokafka does not recover \
             from one"
        }
        (FastStream, IgnoredError | CommitBeforeOutput | ShutdownWithoutFlush) => {
            "give the subscriber ack_policy=AckPolicy.NACK_ON_ERROR, and await broker.publish() in \
             the handler"
        }
        (FastStream, SkippedInput | UnreadPartition) => {
            "give the subscriber auto_offset_reset=\"earliest\""
        }
        (Faust, IgnoredError | CommitBeforeOutput | ShutdownWithoutFlush) => {
            "await the future that send() returns, and repeat the send until it succeeds: an agent \
             that raises skips its event"
        }
        _ => return None,
    })
}

/// The advice that the service's requests support; empty if there is none.
pub(crate) fn remedy(
    cause: Cause,
    timing: CommitTiming,
    library: Option<ClientLibrary>,
    traffic: &Traffic,
) -> String {
    let commits = !traffic.input_topics.is_empty();
    let general = match cause {
        Cause::SkippedInput if commits && !traffic.has_reset_to_latest => return String::new(),
        Cause::UnreadPartition if !traffic.has_reset_to_latest => {
            return general_remedy(cause).to_owned();
        }
        Cause::CommitBeforeOutput | Cause::ShutdownWithoutFlush | Cause::SkippedInput
            if !commits =>
        {
            return "Accept an input only after its output is acknowledged, or store it first."
                .to_owned();
        }
        Cause::IgnoredError if !commits => {
            "Read the result of each send. Retry it, or report the failure."
        }
        Cause::CommitBeforeOutput if timing == CommitTiming::AtClose => {
            return remedy_for_close(library);
        }
        Cause::CommitBeforeOutput if timing == CommitTiming::AfterWait => {
            "Commit after the output is acknowledged. A wait with a timeout, such as flush(10), \
             also ends without that: read its result, and wait again or exit."
        }
        Cause::IgnoredError if timing == CommitTiming::BeforeExit => {
            "Read the result of each send, and commit nothing after a failure, also not \
             automatically in close()."
        }
        _ => general_remedy(cause),
    };

    let mut advice = general.to_owned();
    if let Some(library) = library
        && let Some(specific) =
            framework_remedy(cause, library).or_else(|| library_remedy(cause, library))
    {
        advice += &format!(" With {}, {specific}.", library.name());
    }

    // The requests of an outbox are the same as those of an early commit.
    if matches!(cause, Cause::CommitBeforeOutput | Cause::ShutdownWithoutFlush) {
        advice += " With an outbox, keep the commit, and mark a row as sent only after its \
                   acknowledgement.";
    }
    advice
}
