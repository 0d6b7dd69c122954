package io.github.kafkarium.test;

import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.CreateTopicsOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.springframework.kafka.test.EmbeddedKafkaBroker;

/** A running cluster as spring-kafka-test's {@code KafkaTestUtils} and the tests of {@code @EmbeddedKafka} use it. */
final class SpringKafkaBroker implements EmbeddedKafkaBroker {
    private static final Duration ASSIGNMENT_TIMEOUT = Duration.ofSeconds(60);
    private static final Duration POLL_TIMEOUT = Duration.ofMillis(50);

    private final Cluster cluster;
    private final int partitions;
    private final Set<String> topics = ConcurrentHashMap.newKeySet();
    private volatile int adminTimeoutS;

    SpringKafkaBroker(Cluster cluster, EmbeddedKafkarium annotation, Collection<String> topics) {
        this.cluster = cluster;
        this.partitions = annotation.partitions();
        this.adminTimeoutS = annotation.adminTimeout();
        this.topics.addAll(topics);
    }

    @Override
    public String getBrokersAsString() {
        return cluster.bootstrap();
    }

    @Override
    public Set<String> getTopics() {
        return Set.copyOf(topics);
    }

    @Override
    public int getPartitionsPerTopic() {
        return partitions;
    }

    /** Ends the cluster, as tests do to see how their application fails. */
    @Override
    public void destroy() {
        cluster.close();
    }

    @Override
    public EmbeddedKafkaBroker kafkaPorts(int... ports) {
        throw new IllegalStateException("the brokers are running: set `ports` in @EmbeddedKafkarium");
    }

    @Override
    public EmbeddedKafkaBroker brokerProperties(Map<String, String> properties) {
        throw new IllegalStateException("the brokers are running: set `brokerProperties` in @EmbeddedKafkarium");
    }

    @Override
    public EmbeddedKafkaBroker brokerListProperty(String name) {
        throw new IllegalStateException("the brokers are running: set `bootstrapServersProperty` in @EmbeddedKafkarium");
    }

    @Override
    public EmbeddedKafkaBroker adminTimeout(int seconds) {
        adminTimeoutS = seconds;
        return this;
    }

    @Override
    public void addTopics(String... names) {
        addTopics(withDefaults(names));
    }

    @Override
    public void addTopics(NewTopic... added) {
        for (Exception error : addTopicsWithResults(added).values()) {
            if (error != null) {
                throw new KafkaException(error);
            }
        }
    }

    @Override
    public Map<String, Exception> addTopicsWithResults(String... names) {
        return addTopicsWithResults(withDefaults(names));
    }

    /** Returns the error of each topic, or null for one that was created. */
    @Override
    public Map<String, Exception> addTopicsWithResults(NewTopic... added) {
        for (NewTopic topic : added) {
            if (!topics.add(topic.name())) {
                throw new IllegalArgumentException("topic already exists: " + topic.name());
            }
        }
        var errors = new HashMap<String, Exception>();
        try (Admin admin = Admin.create(Map.<String, Object>of("bootstrap.servers", cluster.bootstrap()))) {
            var options = new CreateTopicsOptions().timeoutMs(adminTimeoutS * 1000);
            admin.createTopics(List.of(added), options).values().forEach((name, result) -> errors.put(name, errorOf(result)));
        }
        return errors;
    }

    @Override
    public void consumeFromAllEmbeddedTopics(Consumer<?, ?> consumer) {
        consumeFromAllEmbeddedTopics(consumer, false);
    }

    @Override
    public void consumeFromAllEmbeddedTopics(Consumer<?, ?> consumer, boolean seekToEnd) {
        consumeFromEmbeddedTopics(consumer, seekToEnd, topics.toArray(String[]::new));
    }

    @Override
    public void consumeFromAnEmbeddedTopic(Consumer<?, ?> consumer, String topic) {
        consumeFromEmbeddedTopics(consumer, false, topic);
    }

    @Override
    public void consumeFromAnEmbeddedTopic(Consumer<?, ?> consumer, boolean seekToEnd, String topic) {
        consumeFromEmbeddedTopics(consumer, seekToEnd, topic);
    }

    @Override
    public void consumeFromEmbeddedTopics(Consumer<?, ?> consumer, String... names) {
        consumeFromEmbeddedTopics(consumer, false, names);
    }

    /** Subscribes, waits for partitions, and seeks to their beginning or end. */
    @Override
    public void consumeFromEmbeddedTopics(Consumer<?, ?> consumer, boolean seekToEnd, String... names) {
        List<String> unknown = Stream.of(names).filter(name -> !topics.contains(name)).toList();
        if (!unknown.isEmpty()) {
            throw new IllegalStateException(unknown + " is not among the embedded topics: add it to `topics`, or call addTopics");
        }
        consumer.subscribe(List.of(names));
        long deadline = System.nanoTime() + ASSIGNMENT_TIMEOUT.toNanos();
        do {
            if (System.nanoTime() - deadline > 0) {
                throw new IllegalStateException("the consumer got no partition of " + List.of(names));
            }
            consumer.poll(POLL_TIMEOUT);
        } while (consumer.assignment().isEmpty());
        Set<TopicPartition> assigned = consumer.assignment();
        if (seekToEnd) {
            consumer.seekToEnd(assigned);
        } else {
            consumer.seekToBeginning(assigned);
        }
        // A seek is lazy: the end would be the one at the next poll.
        assigned.forEach(consumer::position);
    }

    private NewTopic[] withDefaults(String... names) {
        short replicas = (short) Math.min(3, cluster.bootstrap().split(",").length);
        return Stream.of(names).map(name -> new NewTopic(name, partitions, replicas)).toArray(NewTopic[]::new);
    }

    private static Exception errorOf(KafkaFuture<Void> result) {
        try {
            result.get();
            return null;
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
            return error;
        } catch (ExecutionException error) {
            return error;
        }
    }
}
