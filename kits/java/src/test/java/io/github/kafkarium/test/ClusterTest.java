package io.github.kafkarium.test;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.kafkarium.test.Cluster.Ledger;
import io.github.kafkarium.test.Cluster.LostOffsetRange;
import io.github.kafkarium.test.Cluster.RecordPosition;
import java.io.File;
import java.io.IOException;
import java.net.ConnectException;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;

/** The kit against a real cluster. */
@WithKafka
class ClusterTest {
    private static void placeOrder(String bootstrap) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("orders", "two coffees")).get();
        }
    }

    private static void fails(String reason, Runnable what) {
        String told = assertThrows(KafkariumException.class, what::run).getMessage();
        assertTrue(told.contains(reason), told);
    }

    @Test
    void ordersSurvive(Cluster kafka) throws Exception {
        kafka.topic("orders", 3);
        kafka.killed("leader of orders-0", () -> {
            kafka.wait("alive = 2");
            placeOrder(kafka.bootstrap());
        });
        kafka.wait("isr orders-0 = 1,2,3", Duration.ofSeconds(30));
        assertEquals(new Ledger(1, 0), kafka.ledger("orders"));
    }

    @Test
    void aSecuredClusterLetsItsUsersIn() throws Exception {
        try (var kafka = Cluster.start("--secure")) {
            kafka.topic("orders");
            var text = new StringSerializer();
            try (var producer = new KafkaProducer<>(kafka.settings("app"), text, text)) {
                producer.send(new ProducerRecord<>("orders", "two coffees")).get();
            }
            fails("there is no user nobody", () -> kafka.settings("nobody"));
        }
    }

    @Test
    void aLossIsSeen(Cluster kafka) {
        kafka.topic("orders", 1, 1);
        kafka.run("produce orders --count 3");
        assertEquals(0, kafka.ledger("orders").lost());
        // Without power a broker's memory is empty, and nobody else has a copy.
        kafka.run("powerloss leader of orders-0");
        fails("3 of 3 records of orders cannot be looked for", () -> kafka.ledger("orders", Duration.ofMillis(100)));
        kafka.run("start killed");
        kafka.wait("leader orders-0 != none");
        assertEquals(3, kafka.ledger("orders").lost());
        assertEquals(List.of(new LostOffsetRange(0, 0, 2)), kafka.losses("orders"));
    }

    @Test
    void aTopicHasItsSettings(Cluster kafka) {
        kafka.topic("orders", 1, Map.of("cleanup.policy", "compact, delete", "retention.ms", 60_000));
        fails("record 1 of 1 for orders", () -> kafka.produce("orders", "a compacted topic needs a key"));
        fails("it's long", () -> kafka.topic("other", 1, Map.of("retention.ms", "it's long")));
    }

    @Test
    void recordsAreReadAsTheyWereWritten(Cluster kafka) {
        kafka.topic("orders", 2);
        var at = Instant.ofEpochMilli(System.currentTimeMillis() - 60_000);
        var order = NewRecord.of("{\"total\": 120}").key("zoë").header("source", "web").partition(1).timestamp(at);
        byte[] bytes = {-1, 0};
        var positions = kafka.produce("orders", order, NewRecord.of(bytes).partition(0), NewRecord.tombstone("bob").partition(0));
        assertEquals(List.of(new RecordPosition(1, 0), new RecordPosition(0, 0), new RecordPosition(0, 1)), positions);
        var all = kafka.consume("orders");
        assertArrayEquals(bytes, all.get(0).valueBytes());
        assertNull(all.get(1).value());
        var read = kafka.consume("orders", "value.total > 100").get(0);
        assertEquals(List.of("zoë", Map.of("source", "web"), at), List.of(read.key(), read.headers(), read.timestamp()));
        kafka.produce("orders", NewRecord.of("binary").headerBytes("attempts", bytes).headerBytes("none", null));
        var headers = kafka.consume("orders", "value = binary").get(0).headerBytes();
        assertArrayEquals(bytes, headers.get("attempts"));
        assertNull(headers.getOrDefault("none", bytes));
    }

    @Test
    void aWaitEndsWithItsRecordsOrSaysHowManyMatch(Cluster kafka) {
        var waiting = CompletableFuture.supplyAsync(() -> kafka.waitForRecords("orders", "value ~ coffee", 2, Duration.ofMinutes(1)));
        kafka.topic("orders");
        kafka.produce("orders", "one coffee", "tea", "two coffees");
        assertEquals(List.of("one coffee", "two coffees"), waiting.join().stream().map(ConsumedRecord::value).toList());
        fails("1 of 2 records match `value = tea`", () -> kafka.waitForRecords("orders", "value = tea", 2, Duration.ofMillis(100)));
        fails("start it with --schema-registry=0", kafka::schemaRegistry);
    }

    @Test
    void theSchemaRegistryAnswersAtItsAddress() throws Exception {
        try (var kafka = Cluster.start("--brokers=1", "--schema-registry=0");
            var subjects = URI.create(kafka.schemaRegistry() + "/subjects").toURL().openStream()) {
            assertEquals("[]", new String(subjects.readAllBytes()));
        }
    }

    @Test
    void aFaultLastsAsLongAsWhatHappensDuringIt(Cluster kafka) throws Exception {
        kafka.suspended("controller", () -> kafka.wait("alive = 2"));
        kafka.wait("alive = 3");
        kafka.cut("1 clients", () -> kafka.delayed("2 3", Duration.ofMillis(20), () -> assertEquals(2, faults(kafka))));
        assertThrows(IOException.class, () -> kafka.cut("1 2", () -> {
            throw new IOException();
        }));
        assertEquals(0, faults(kafka));
        kafka.run("kill 2");
        kafka.heal();
        kafka.restart("3");
        kafka.wait("alive = 3");
        kafka.topic("orders");
        kafka.drop("response of Produce");
        placeOrder(kafka.bootstrap());
        assertEquals(1, kafka.ledger("orders").acked());
    }

    @Test
    void whatIsAcknowledgedSurvivesFaultsAtRandom(Cluster kafka) throws Exception {
        kafka.topic("orders", 3);
        kafka.chaos(4711, () -> {
            for (int order = 0; order < 20; order++) {
                placeOrder(kafka.bootstrap());
            }
        });
        assertEquals(0, faults(kafka));
        assertEquals(new Ledger(20, 0), kafka.ledger("orders"));
        assertEquals("chaos with seed 4711", kafka.facts().get(0));
        assertThrows(IOException.class, () -> kafka.chaos(() -> {
            throw new IOException();
        }));
    }

    private static int faults(Cluster kafka) {
        return kafka.run("status").data().getAsJsonObject().get("faults").getAsInt();
    }

    @Test
    void errorsSayWhatTheClusterSaid(Cluster kafka) {
        fails("`kill 9`: there is no broker 9", () -> kafka.run("kill 9"));
        fails("alive = 4 is still false: alive is 3", () -> kafka.wait("alive = 4", Duration.ofMillis(100)));
        fails("there is no topic odrers", () -> kafka.ledger("odrers"));
        fails("--brokers", () -> Cluster.start("--brokers=99"));
        kafka.close();
        fails("does not answer", () -> kafka.run("status"));
    }

    @Test
    void aKilledTestProcessLeavesNothingRunning() throws Exception {
        String java = ProcessHandle.current().info().command().orElseThrow();
        // The kit also has to work without Spring.
        String classPath = Stream.of(System.getProperty("java.class.path").split(File.pathSeparator))
            .filter(jar -> !jar.contains("springframework"))
            .collect(Collectors.joining(File.pathSeparator));
        var child = new ProcessBuilder(java, "-cp", classPath, Crashing.class.getName())
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
        String bootstrap = child.inputReader().readLine();
        int port = Integer.parseInt(bootstrap.split(",")[0].split(":")[1]);
        new Socket("127.0.0.1", port).close();
        child.destroyForcibly();
        long until = System.nanoTime() + Duration.ofSeconds(30).toNanos();
        assertThrows(ConnectException.class, () -> {
            while (System.nanoTime() < until) {
                new Socket("127.0.0.1", port).close();
                Thread.sleep(20);
            }
        });
    }

    /** A test process that is killed. */
    static final class Crashing {
        public static void main(String[] words) throws InterruptedException {
            System.out.println(Cluster.start().bootstrap());
            Thread.sleep(Duration.ofMinutes(10).toMillis());
        }
    }
}
