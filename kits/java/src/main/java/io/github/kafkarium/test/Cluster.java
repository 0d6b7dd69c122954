package io.github.kafkarium.test;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/** A Kafka cluster of real brokers, and the faults it can have. It runs until it is closed. */
public final class Cluster implements AutoCloseable {
    private static final Duration PATIENCE = Duration.ofSeconds(10);
    private static final long LOOK_EVERY_MS = 50;

    /** Whoever wants faults at random for longer than this says so by {@link #run}. */
    private static final String CHAOS_MAX = "1h";

    /** So many letters of a recording's name are the test's: a file's name has 255 bytes at most. */
    private static final int NAME_MAX = 50;

    private final Server server;
    private final List<Long> seeds = new CopyOnWriteArrayList<>();

    private Cluster(Server server) {
        this.server = server;
    }

    /**
     * What a command came to.
     *
     * @param text for people
     * @param data for programs
     */
    public record Answer(String text, JsonElement data) {}

    /**
     * What became of the records that were acknowledged to producers, whoever they are.
     *
     * @param acked how many there are
     * @param lost how many of them can no longer be read
     */
    public record Ledger(long acked, long lost) {}

    /**
     * Offsets whose acknowledged records are lost.
     *
     * @param partition the number of their partition
     * @param firstOffset the first of them
     * @param lastOffset the last of them
     */
    public record LostOffsetRange(int partition, long firstOffset, long lastOffset) {}

    /**
     * Where a record was written.
     *
     * @param partition the number of its partition
     * @param offset its offset in that partition
     */
    public record RecordPosition(int partition, long offset) {}

    /** What the cluster saw, where every runner shows it: below the reason of the failure. */
    private static final class WhatTheClusterSaw extends Throwable {
        private static final long serialVersionUID = 1;

        WhatTheClusterSaw(List<String> facts) {
            super("\n" + String.join("\n", facts), null, false, false);
        }
    }

    /**
     * What happens while there is a fault.
     *
     * @param <E> how it may fail
     */
    @FunctionalInterface
    public interface During<E extends Exception> {
        /** Lets it happen. */
        void run() throws E;
    }

    /**
     * Starts a cluster of three brokers on free ports, and waits until it takes records.
     *
     * @param options those of {@code kafkarium serve}, as {@code "--brokers=5"}
     */
    public static Cluster start(String... options) {
        return new Cluster(Server.start(List.of(options)));
    }

    /** The bootstrap servers, as clients want them. */
    public String bootstrap() {
        return server.bootstrap();
    }

    /** Where everything else can be asked over HTTP. */
    public String http() {
        return server.http();
    }

    /** The value of {@code schema.registry.url}, for a cluster that was started with {@code --schema-registry=0}. */
    public String schemaRegistry() {
        return server.schemaRegistry();
    }

    /**
     * What Kafka's clients need to log in to a cluster that was started with {@code --secure}.
     *
     * @param user {@code admin}, {@code app} or {@code reader}
     */
    public Properties settings(String user) {
        var settings = new Properties();
        try (var text = Files.newBufferedReader(server.settings().resolve(user).resolve("client.properties"))) {
            settings.load(text);
        } catch (IOException error) {
            throw new KafkariumException("there is no user " + user, error);
        }
        return settings;
    }

    /** Makes a topic with one partition. */
    public void topic(String name) {
        topic(name, 1);
    }

    /** Makes a topic; each partition has a replica on every broker, up to three. */
    public void topic(String name, int partitions) {
        run("topic create " + name + " --partitions " + partitions);
    }

    /** Makes a topic with so many replicas of each partition. */
    public void topic(String name, int partitions, int replicas) {
        run("topic create " + name + " --partitions " + partitions + " --replicas " + replicas);
    }

    /** Creates a topic with settings: {@code Map.of("cleanup.policy", "compact")}. */
    public void topic(String name, int partitions, Map<String, ?> settings) {
        // The command language splits lines as a shell does.
        var options = settings.entrySet().stream()
            .map(setting -> " --config '" + (setting.getKey() + "=" + setting.getValue()).replace("'", "'\\''") + "'");
        run("topic create " + name + " --partitions " + partitions + options.collect(Collectors.joining()));
    }

    /** Writes a record for each value with {@code acks=all}, and returns their positions. */
    public List<RecordPosition> produce(String topic, String... values) {
        return produce(topic, Stream.of(values).map(NewRecord::of).toArray(NewRecord[]::new));
    }

    /** Writes records with {@code acks=all}, and returns their positions. */
    public List<RecordPosition> produce(String topic, NewRecord... records) {
        var list = new JsonArray();
        Stream.of(records).forEach(record -> list.add(record.json));
        var request = new JsonObject();
        request.addProperty("topic", topic);
        request.add("records", list);
        return objects(server.ask("/produce", request))
            .map(one -> new RecordPosition(one.get("partition").getAsInt(), one.get("offset").getAsLong()))
            .toList();
    }

    /** Reads the committed records of a topic, ordered by partition and offset. */
    public List<ConsumedRecord> consume(String topic) {
        return consume(topic, "");
    }

    /** Reads those that match a filter as for {@code kafkarium consume --where}: {@code "value.total > 100"}. */
    public List<ConsumedRecord> consume(String topic, String condition) {
        return waitForRecords(topic, condition, 0);
    }

    /** The same as {@link #waitForRecords(String, String, int, Duration)} with ten seconds. */
    public List<ConsumedRecord> waitForRecords(String topic, String condition, int count) {
        return waitForRecords(topic, condition, count, PATIENCE);
    }

    /** Waits until at least {@code count} records match, and returns all that do, as {@link #consume(String, String)}. */
    public List<ConsumedRecord> waitForRecords(String topic, String condition, int count, Duration within) {
        var query = new JsonObject();
        query.addProperty("topic", topic);
        query.addProperty("where", condition);
        query.addProperty("count", count);
        query.addProperty("within_ms", within.toMillis());
        return objects(server.ask("/consume", query)).map(ConsumedRecord::fromJson).toList();
    }

    /** Kills brokers ({@code "2"}, {@code "leader of orders-0"}, {@code "controller"}), and starts them again afterwards. */
    public <E extends Exception> void killed(String who, During<E> during) throws E {
        fault("kill " + who, "start %s", during);
    }

    /** Lets brokers hang meanwhile: connected, and silent. */
    public <E extends Exception> void suspended(String who, During<E> during) throws E {
        fault("suspend " + who, "resume %s", during);
    }

    /** Loses meanwhile everything that is sent over a link: {@code "1 clients"}, {@code "1 2,3"}. */
    public <E extends Exception> void cut(String link, During<E> during) throws E {
        fault("link cut " + link, "link heal " + link, during);
    }

    /** Delivers meanwhile everything that is sent over a link so much later. */
    public <E extends Exception> void delayed(String link, Duration by, During<E> during) throws E {
        fault("link delay " + link + " " + by.toMillis() + "ms", "link heal " + link, during);
    }

    /** The same as {@link #chaos(long, During)} with a seed that nobody has chosen. */
    public <E extends Exception> void chaos(During<E> during) throws E {
        chaos(ThreadLocalRandom.current().nextLong(1_000_000), during);
    }

    /**
     * Breaks things at random meanwhile, one at a time; then everything is mended. The report of a failed test has the seed, which
     * breaks the same things again.
     */
    public <E extends Exception> void chaos(long seed, During<E> during) throws E {
        seeds.add(seed);
        String line = "chaos --seed " + seed + " --for " + CHAOS_MAX;
        var breaking = CompletableFuture.runAsync(() -> run(line), task -> new Thread(task, "chaos").start());
        try {
            during.run();
        } finally {
            calm(breaking);
        }
        try {
            breaking.join();
        } catch (CompletionException error) {
            throw new KafkariumException(error.getCause().getMessage(), error);
        }
    }

    private void calm(CompletableFuture<?> breaking) {
        // It may not have begun yet, and then goes on after the first.
        while (!breaking.isDone()) {
            try {
                heal();
            } catch (KafkariumException error) {
                // A broker was killed meanwhile: whoever did it starts it again.
            }
            Server.patiently(() -> {
                try {
                    breaking.get(1, TimeUnit.SECONDS);
                } catch (ExecutionException | TimeoutException error) {
                    // It is told when everything is over, or asked again.
                }
            });
        }
    }

    /** Drops the next message of a kind: {@code "response of Produce"}, {@code "request of OffsetCommit"}. */
    public void drop(String message) {
        run("drop next " + message);
    }

    /** Stops brokers in order and starts them again, one after the other. */
    public void restart(String who) {
        run("restart " + who);
    }

    /** Ends every fault, and starts what is down. */
    public void heal() {
        run("heal");
    }

    /** Waits for ten seconds at most until something is true: {@code "isr orders-0 = 1,2,3"}, {@code "lag billing = 0"}. */
    public void wait(String condition) {
        wait(condition, PATIENCE);
    }

    /** Waits until something is true, for so long at most. */
    public void wait(String condition, Duration within) {
        run("wait " + condition + " --within " + within.toMillis() + "ms");
    }

    /** The same as {@link #ledger(String, Duration)} with ten seconds. */
    public Ledger ledger(String topic) {
        return ledger(topic, PATIENCE);
    }

    /**
     * Says what became of the records that were acknowledged. Every one of them is looked for: while nobody leads a partition
     * this has to wait, for so long at most.
     */
    public Ledger ledger(String topic, Duration within) {
        JsonObject ledger = checkedLedger(topic, within);
        return new Ledger(ledger.get("acked").getAsLong(), ledger.get("lost").getAsLong());
    }

    /** The offsets of the records that {@link #ledger(String)} counts as lost: the first 100 ranges. */
    public List<LostOffsetRange> losses(String topic) {
        return objects(checkedLedger(topic, PATIENCE).get("topics"))
            .flatMap(one -> objects(one.get("losses")))
            .map(lost -> new LostOffsetRange(
                lost.get("partition").getAsInt(), lost.get("first_offset").getAsLong(), lost.get("last_offset").getAsLong()))
            .toList();
    }

    private JsonObject checkedLedger(String topic, Duration within) {
        var topics = server.ask("/topics", null).getAsJsonArray();
        if (stream(topics).noneMatch(one -> one.getAsJsonObject().get("name").getAsString().equals(topic))) {
            throw new KafkariumException("there is no topic " + topic);
        }
        long until = System.nanoTime() + within.toNanos();
        while (true) {
            JsonObject told = server.ask("/ledger?topic=" + topic, null).getAsJsonObject();
            long acked = told.get("acked").getAsLong();
            long unchecked = told.get("unchecked").getAsLong();
            if (unchecked == 0) {
                return told;
            }
            if (System.nanoTime() - until > 0) {
                String reason = unchecked + " of " + acked + " records of " + topic + " cannot be looked for";
                throw new KafkariumException(reason);
            }
            Server.patiently(() -> Thread.sleep(LOOK_EVERY_MS));
        }
    }

    /** Carries out any line of the command language: {@code "link lose 1 2 20%"}. */
    public Answer run(String line) {
        var command = new JsonObject();
        command.addProperty("line", line);
        JsonObject told = server.ask("/command", command).getAsJsonObject();
        String text = told.get("text").getAsString();
        if (!told.get("ok").getAsBoolean()) {
            throw new KafkariumException("`" + line + "`: " + text);
        }
        return new Answer(text, told.get("data"));
    }

    /** The seeds of {@code chaos}, the last faults, and the last events about the test's topics and clients. */
    public List<String> facts() {
        var chaos = seeds.stream().map(seed -> "chaos with seed " + seed);
        return Stream.concat(chaos, server.facts().stream().map(Cluster::line)).toList();
    }

    /**
     * Writes what the cluster saw to a file, which {@code kafkarium open} shows: in the folder that the variable
     * {@code KAFKARIUM_RECORDINGS} names, or in one for temporary files.
     *
     * @param name what the file's name begins with
     */
    public Path keep(String name) {
        byte[] recording = server.fetch("/recording", null);
        try {
            Path folder = recordingsFolder();
            String words = name.replaceAll("[^\\p{L}\\p{N}_.-]+", "-");
            String prefix = words.substring(0, Math.min(words.length(), NAME_MAX));
            return Files.write(Files.createTempFile(folder, prefix + "-", ".krec"), recording);
        } catch (IOException error) {
            throw new KafkariumException("the recording cannot be written: " + error, error);
        }
    }

    /** Creates the folder for recordings. If another user has the usual one, it is a new folder beside it. */
    private static Path recordingsFolder() throws IOException {
        String named = System.getenv("KAFKARIUM_RECORDINGS");
        if (named != null && !named.isEmpty()) {
            return Files.createDirectories(Path.of(named));
        }

        // A new folder is private, and its owner identifies this user also where that has no name.
        Path temporary = Files.createDirectories(Path.of(System.getProperty("java.io.tmpdir")));
        Path fresh = Files.createTempDirectory(temporary, "kafkarium-");
        Path usual = temporary.resolve("kafkarium");
        if (Files.isDirectory(usual, LinkOption.NOFOLLOW_LINKS) && Files.getOwner(usual).equals(Files.getOwner(fresh))) {
            Files.delete(fresh);
            return usual;
        }
        try {
            return Files.move(fresh, usual);
        } catch (IOException taken) {
            return fresh;
        }
    }

    /** Adds the facts and the path of a recording to the failure of a test. */
    void addReport(Throwable failure, String test) {
        var lines = new ArrayList<>(facts());
        try {
            lines.add("kafkarium open " + keep(test));
        } catch (KafkariumException error) {
            lines.add("no recording: " + error.getMessage());
        }
        failure.addSuppressed(new WhatTheClusterSaw(lines));
    }

    /** Ends the cluster, and waits until nothing is left of it. */
    @Override
    public void close() {
        server.stop();
    }

    /** Has a fault act while something happens. In the line that ends it, {@code %s} stands for the brokers that had it. */
    private <E extends Exception> void fault(String begin, String end, During<E> during) throws E {
        JsonElement data = run(begin).data();
        String after = end;
        if (end.contains("%s")) {
            var brokers = stream(data.getAsJsonObject().getAsJsonArray("brokers")).map(JsonElement::getAsString);
            after = end.formatted(brokers.collect(Collectors.joining(" ")));
        }
        try {
            during.run();
        } catch (Throwable error) {
            try {
                run(after);
            } catch (KafkariumException also) {
                error.addSuppressed(also);
            }
            throw error;
        }
        run(after);
    }

    /** A fact as people read it: {@code    1.204 s  isr_changed  broker=1 isr=[1,2] partition=orders-0}. */
    private static String line(String json) {
        JsonObject fact = JsonParser.parseString(json).getAsJsonObject();
        JsonElement at = fact.get("at_ms");
        JsonElement name = fact.has("fact") ? fact.get("fact") : fact.get("event");
        var leftOut = List.of("at_ms", "event", "fact", "sentence", "id", "cause");
        String fields = fact.entrySet().stream()
            .filter(field -> !leftOut.contains(field.getKey()) && !field.getValue().isJsonNull())
            .map(field -> field.getKey() + "=" + plain(field.getValue()))
            .collect(Collectors.joining(" "));
        return "%8.3f s  %s  %s".formatted(at == null ? 0 : at.getAsLong() / 1000.0, name.getAsString(), fields);
    }

    private static String plain(JsonElement value) {
        return value.isJsonPrimitive() ? value.getAsString() : value.toString();
    }

    private static Stream<JsonObject> objects(JsonElement array) {
        return stream(array.getAsJsonArray()).map(JsonElement::getAsJsonObject);
    }

    private static Stream<JsonElement> stream(Iterable<JsonElement> elements) {
        return StreamSupport.stream(elements.spliterator(), false);
    }
}
