package io.github.kafkarium.test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.testkit.engine.EngineTestKit;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.core.env.Environment;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.junit.jupiter.SpringJUnitConfig;

/** A Spring Boot application with a listener and a template, on the cluster of the annotation. */
@SpringBootTest(
    classes = EmbeddedKafkariumTest.Billing.class,
    properties = {"billing.output=invoices", "spring.kafka.consumer.auto-offset-reset=earliest", "spring.kafka.bootstrap-servers=replaced"})
@EmbeddedKafkarium(
    topics = {"orders", "${billing.output}"},
    partitions = 3,
    brokerProperties = "auto.create.topics.enable=false",
    bootstrapServersProperty = "billing.brokers",
    schemaRegistry = true)
@DirtiesContext
class EmbeddedKafkariumTest {
    @Autowired
    Cluster kafka;

    /** Writes an invoice for each order. */
    @SpringBootConfiguration
    @EnableAutoConfiguration
    static class Billing {
        @Autowired
        KafkaTemplate<String, String> template;

        @KafkaListener(topics = "orders", groupId = "billing")
        void bill(String order) {
            template.send("invoices", "invoice for " + order).join();
        }
    }

    @Test
    void billingContinuesWithoutABroker() {
        kafka.produce("orders", "tea");
        assertEquals("invoice for tea", kafka.waitForRecords("invoices", "", 1, Duration.ofSeconds(60)).get(0).value());
        kafka.killed("leader of orders-2", () -> {
            kafka.produce("orders", NewRecord.of("coffee").partition(2));
            kafka.waitForRecords("invoices", "value ~ coffee", 1, Duration.ofSeconds(60));
        });
        assertEquals(List.of(), kafka.losses("invoices"));
    }

    @Test
    void theAnnotationSetsPropertiesAndSettings(@Autowired Environment environment) {
        assertEquals(kafka.bootstrap(), environment.getProperty("spring.embedded.kafka.brokers"));
        assertEquals(kafka.bootstrap(), environment.getProperty("billing.brokers"));
        assertEquals(kafka.schemaRegistry(), environment.getProperty("spring.kafka.properties.schema.registry.url"));
        String settings = kafka.run("config describe broker 1").text();
        assertTrue(settings.matches("(?s).*auto.create.topics.enable\\W+false.*"), settings);
    }

    /** A test that no runner finds by itself. */
    @SpringJUnitConfig(Object.class)
    @EmbeddedKafkarium(count = 1)
    @DirtiesContext
    static class Failing {
        static Cluster used;

        @Test
        void fails(@Autowired Cluster kafka) {
            used = kafka;
            kafka.wait("alive = 3", Duration.ofMillis(1));
        }
    }

    @Test
    void aFailedTestHasAReportAndTheClusterEndsWithItsContext() {
        var events = EngineTestKit.engine("junit-jupiter").selectors(selectClass(Failing.class)).execute().testEvents();
        var result = events.failed().stream().findFirst().orElseThrow().getRequiredPayload(TestExecutionResult.class);
        Throwable error = result.getThrowable().orElseThrow();
        assertTrue(error.getMessage().contains("alive is 1"), error.toString());
        assertTrue(error.getSuppressed()[0].toString().contains("kafkarium open "));
        assertThrows(KafkariumException.class, () -> Failing.used.run("status"));
    }
}
