package io.github.kafkarium.test;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.testkit.engine.EngineTestKit;

/** Who gets which cluster, and what a failed test tells. */
class WithKafkaTest {
    /** The clusters that tests have had. A later cluster can get the port of an earlier one. */
    private static final List<Cluster> SEEN = new ArrayList<>();
    private static final List<Cluster> CONSTRUCTED_WITH = new ArrayList<>();

    /** Two tests, neither of which a runner finds by itself. */
    abstract static class Two {
        @BeforeEach
        void before(Cluster kafka) {
            SEEN.add(kafka);
        }

        @Test
        void one(Cluster kafka) {
            SEEN.add(kafka);
        }

        @Test
        void another(Cluster kafka) {
            SEEN.add(kafka);
        }
    }

    @WithKafka("--brokers=1")
    static class OfTests extends Two {}

    @WithKafka(value = "--brokers=1", per = WithKafka.Per.CLASS)
    static class OfAClass extends Two {}

    @WithKafka(value = "--brokers=1", per = WithKafka.Per.SESSION)
    static class OfASession extends Two {}

    @WithKafka(value = "--brokers=1", per = WithKafka.Per.SESSION)
    static class OfTheSameSession extends Two {}

    @WithKafka("--brokers=1")
    static class OfInstances extends Two {
        OfInstances(Cluster kafka) {
            CONSTRUCTED_WITH.add(kafka);
        }
    }

    @WithKafka
    static class Failing {
        @Test
        void fails(Cluster kafka) {
            kafka.run("kill 2");
            kafka.wait("alive = 2");
            throw new AssertionError("as planned");
        }
    }

    private static int clustersOf(Class<?>... classes) {
        SEEN.clear();
        var kit = EngineTestKit.engine("junit-jupiter");
        for (Class<?> type : classes) {
            kit.selectors(selectClass(type));
        }
        kit.execute().testEvents().assertStatistics(events -> events.succeeded(2L * classes.length));
        assertEquals(4 * classes.length, SEEN.size());
        return new HashSet<>(SEEN).size();
    }

    @Test
    void aClusterLastsForATestAClassOrASession() {
        assertEquals(2, clustersOf(OfTests.class));
        assertEquals(1, clustersOf(OfAClass.class));
        assertEquals(1, clustersOf(OfASession.class, OfTheSameSession.class));
    }

    @Test
    void theClusterOfASessionDoesNotReachOtherClasses() {
        assertEquals(4, clustersOf(OfASession.class, OfTests.class, OfAClass.class));
    }

    @Test
    void aConstructorGetsTheClusterOfItsTest() {
        assertEquals(2, clustersOf(OfInstances.class));
        assertEquals(List.of(SEEN.get(0), SEEN.get(2)), CONSTRUCTED_WITH);
    }

    @Test
    void aFailedTestTellsWhatTheClusterSaw() throws Exception {
        var events = EngineTestKit.engine("junit-jupiter").selectors(selectClass(Failing.class)).execute().testEvents();
        var result = events.failed().stream().findFirst().orElseThrow().getRequiredPayload(TestExecutionResult.class);
        Throwable error = result.getThrowable().orElseThrow();
        assertEquals("as planned", error.getMessage());
        String told = error.getSuppressed()[0].toString();
        assertTrue(told.contains("broker_ended  how=killed subject=2"), told);
        Path recording = Path.of(told.substring(told.lastIndexOf("kafkarium open ") + "kafkarium open ".length()));
        assertTrue(recording.getFileName().toString().startsWith("fails-"), told);
        assertEquals("KREC", new String(Files.readAllBytes(recording), 1, 4, US_ASCII));
        Files.delete(recording);
    }
}
