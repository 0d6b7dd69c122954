package io.github.kafkarium.test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.io.IOException;
import java.net.ServerSocket;
import java.util.Set;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestInstance.Lifecycle;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.testkit.engine.EngineTestKit;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.utils.KafkaTestUtils;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.junit.jupiter.SpringJUnitConfig;

/** The forms in which projects use {@code @EmbeddedKafka}. No runner finds the inner classes by itself. */
class EmbeddedKafkaFormsTest {
    private static final String BROKERS = "spring.embedded.kafka.brokers";

    private static void assertPasses(int tests, Class<?> type) {
        var events = EngineTestKit.engine("junit-jupiter").selectors(selectClass(type)).execute();
        events.allEvents().failed().stream().findFirst().ifPresent(event -> {
            throw new AssertionError(event.getRequiredPayload(TestExecutionResult.class).getThrowable().orElseThrow());
        });
        assertEquals(tests, events.testEvents().succeeded().count());
        assertNull(System.getProperty(BROKERS), "the system property outlives its class");
    }

    private static void assertSetting(Cluster kafka, String key, String value) {
        String settings = kafka.run("config describe broker 1").text();
        assertTrue(settings.matches("(?s).*" + key + "\\W+" + value + "\\b.*"), settings);
    }

    /** Writes and reads as spring-kafka's manual does. */
    private static void assertRoundTrip(EmbeddedKafkaBroker broker, String topic) {
        try (var consumer = new KafkaConsumer<Integer, String>(KafkaTestUtils.consumerProps(topic, "true", broker));
            var producer = new KafkaProducer<Integer, String>(KafkaTestUtils.producerProps(broker))) {
            producer.send(new ProducerRecord<>(topic, "earlier"));
            producer.flush();
            broker.consumeFromAnEmbeddedTopic(consumer, true, topic);
            producer.send(new ProducerRecord<>(topic, "tea"));
            assertEquals("tea", KafkaTestUtils.getSingleRecord(consumer, topic).value());
        }
    }

    @SpringJUnitConfig(Object.class)
    @EmbeddedKafkarium(count = 1, partitions = 1, brokerProperties = {"listeners=PLAINTEXT://localhost:${test.port}", "port=${test.port}"})
    @DirtiesContext
    static class FixedPort {
        @Test
        void test(@Autowired Cluster kafka) {
            assertEquals("localhost:" + System.getProperty("test.port"), kafka.bootstrap());
        }
    }

    @Test
    void listenersAndPortChooseTheAddress() throws IOException {
        try (var socket = new ServerSocket(0)) {
            System.setProperty("test.port", String.valueOf(socket.getLocalPort()));
        }
        assertPasses(1, FixedPort.class);
    }

    @SpringJUnitConfig(Object.class)
    @EmbeddedKafkarium(
        value = 2,
        controlledShutdown = true,
        topics = "orders",
        brokerProperties = {"num.partitions:4", "", "min.insync.replicas = 2"},
        brokerPropertiesLocation = "classpath:/broker.properties")
    @DirtiesContext
    static class WithRunner {
        @Autowired
        EmbeddedKafkaBroker broker;

        @Test
        void settings(@Autowired Cluster kafka) {
            assertSetting(kafka, "num.partitions", "4");
            assertSetting(kafka, "min.insync.replicas", "2");
            assertSetting(kafka, "message.max.bytes", "4096");
            assertEquals(2, kafka.bootstrap().split(",").length);
        }

        @Test
        void properties(@Value("#{embeddedKafka.brokersAsString}") String ofBean) {
            assertEquals(broker.getBrokersAsString(), ofBean);
            assertEquals(ofBean, System.getProperty(BROKERS));
            assertEquals(ofBean, System.getProperty("spring.kafka.bootstrap-servers"));
        }

        @Test
        void topics() {
            assertRoundTrip(broker, "orders");
            broker.addTopics("invoices");
            assertEquals(Set.of("orders", "invoices"), broker.getTopics());
            assertRoundTrip(broker, "invoices");
            assertThrows(IllegalArgumentException.class, () -> broker.addTopics("orders"));
            Exception error = broker.addTopicsWithResults(new NewTopic("wide", 1, (short) 5)).get("wide");
            assertTrue(error.toString().contains("InvalidReplicationFactor"), error.toString());
        }
    }

    @Test
    void withSpringsRunnerTheBrokerIsABean() {
        assertPasses(3, WithRunner.class);
    }

    @EmbeddedKafkarium(count = 1, topics = "orders", brokerPropertiesLocation = "broker.properties")
    @TestInstance(Lifecycle.PER_CLASS)
    static class WithoutRunner {
        final String bootstrap = System.getProperty(BROKERS);

        @BeforeAll
        void before(EmbeddedKafkaBroker broker) {
            assertEquals(bootstrap, broker.getBrokersAsString());
        }

        @Test
        void test(EmbeddedKafkaBroker broker, Cluster kafka) {
            assertRoundTrip(broker, "orders");
            assertSetting(kafka, "num.partitions", "7");
        }

        @Nested
        class Inner {
            @Test
            void test(Cluster kafka) {
                assertEquals(bootstrap, kafka.bootstrap());
            }
        }
    }

    @Test
    void withoutSpringsRunnerTheBrokerIsAParameter() {
        assertPasses(2, WithoutRunner.class);
    }
}
