package io.github.kafkarium.test;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * The process of a cluster. It hears commands over HTTP on a free port, and ends when its standard input does, so that a test
 * process that crashes leaves nothing running.
 */
final class Server {
    /** So many faults, and so many other events, are kept for the report of a failed test. */
    private static final int FACTS_KEPT = 40;
    /** One of Kafka's own topics, or a partition of it, as a JSON string. */
    private static final String INTERNAL_TOPIC =
            "\"__(consumer_offsets|transaction_state|share_group_state|cluster_metadata)(-[0-9]+)?\"";
    /** Long after an orderly end, which takes less than a second. */
    private static final long END_PATIENCE_S = 10;
    /** What would make two clusters meet, or this one ask for a token. */
    private static final List<String> OF_OTHER_CLUSTERS =
        List.of("KAFKARIUM_DATA", "KAFKARIUM_SOCKET", "KAFKARIUM_HTTP_TOKEN");
    private static final HttpClient CLIENT =
        HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY).build();

    private final Process process;
    /** JSON, the last one at the end. */
    private final Deque<String> facts = new ArrayDeque<>();
    private final Deque<String> faults = new ArrayDeque<>();
    private final StringBuffer said = new StringBuffer();
    /** The event that says where the cluster is; an empty one if it ended before. */
    private final CompletableFuture<JsonObject> ready = new CompletableFuture<>();

    private final List<Thread> readers;

    private Server(Process process) {
        this.process = process;
        readers = List.of(
            follow(process.errorReader(), line -> said.append(line).append('\n'), () -> {}),
            follow(process.inputReader(), this::hear, () -> ready.complete(new JsonObject())));
    }

    /** Something that may be interrupted. */
    @FunctionalInterface
    interface Patient {
        void run() throws InterruptedException;
    }

    static Server start(List<String> options) {
        var words = new ArrayList<>(List.of(program(), "serve", "--ephemeral", "--http=127.0.0.1:0", "--end-with-stdin"));
        if (options.stream().noneMatch(option -> option.matches("--(port|compose)(=.*)?"))) {
            words.add("--port=0");
        }
        words.addAll(options);
        var builder = new ProcessBuilder(words);
        OF_OTHER_CLUSTERS.forEach(builder.environment()::remove);
        Server server;
        try {
            server = new Server(builder.start());
        } catch (IOException error) {
            throw new KafkariumException("the cluster did not start: " + error.getMessage(), error);
        }
        if (!server.ready.join().has("http")) {
            server.stop();
            throw new KafkariumException("the cluster did not start: " + server.said.toString().strip());
        }
        return server;
    }

    String bootstrap() {
        return ready.join().get("bootstrap_servers").getAsString();
    }

    String http() {
        return ready.join().get("http").getAsString();
    }

    String schemaRegistry() {
        JsonElement url = ready.join().get("schema_registry");
        if (url == null) {
            throw new KafkariumException("the cluster has no schema registry: start it with --schema-registry=0");
        }
        return url.getAsString();
    }

    /** The folder with the settings of secured clients. */
    Path settings() {
        JsonElement secure = ready.join().get("secure");
        if (secure == null) {
            throw new KafkariumException("the cluster is not secured: start it with --secure");
        }
        return Path.of(secure.getAsJsonObject().get("folder").getAsString());
    }

    List<String> facts() {
        synchronized (facts) {
            return Stream.concat(faults.stream(), facts.stream()).toList();
        }
    }

    /** Asks for a page; with a body it is a command. */
    JsonElement ask(String path, JsonElement body) {
        return JsonParser.parseString(new String(fetch(path, body), UTF_8));
    }

    /** The same for what is no JSON. */
    byte[] fetch(String path, JsonElement body) {
        var request = HttpRequest.newBuilder(URI.create(http() + path));
        if (body != null) {
            request.header("Content-Type", "application/json").POST(BodyPublishers.ofString(body.toString()));
        }
        var answer = new CompletableFuture<HttpResponse<byte[]>>();
        patiently(() -> {
            try {
                answer.complete(CLIENT.send(request.build(), BodyHandlers.ofByteArray()));
            } catch (IOException error) {
                String reason = "the cluster does not answer (" + error + "): " + said.toString().strip();
                throw new KafkariumException(reason, error);
            }
        });
        byte[] told = answer.join().body();
        if (answer.join().statusCode() != 200) {
            JsonElement problem = JsonParser.parseString(new String(told, UTF_8));
            throw new KafkariumException(path + ": " + problem.getAsJsonObject().get("error").getAsString());
        }
        return told;
    }

    void stop() {
        try {
            process.getOutputStream().close();
        } catch (IOException error) {
            // It has ended already.
        }
        patiently(() -> {
            if (!process.waitFor(END_PATIENCE_S, TimeUnit.SECONDS)) {
                process.destroyForcibly();
            }
            for (Thread reader : readers) {
                reader.join();
            }
        });
    }

    /** Waits for something; whoever is interrupted meanwhile gives up. */
    static void patiently(Patient what) {
        try {
            what.run();
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
            throw new KafkariumException("interrupted", error);
        }
    }

    private void hear(String line) {
        synchronized (facts) {
            JsonObject event = JsonParser.parseString(line).getAsJsonObject();
            if (!ready.isDone()) {
                if (event.get("event").getAsString().equals("ready")) {
                    ready.complete(event);
                }
                return;
            }
            if (Stream.of("partition", "topic").anyMatch(field -> String.valueOf(event.get(field)).matches(INTERNAL_TOPIC))) {
                return;
            }
            Deque<String> kept = event.get("event").getAsString().equals("host") ? faults : facts;
            kept.add(line);
            if (kept.size() > FACTS_KEPT) {
                kept.remove();
            }
        }
    }

    private static Thread follow(BufferedReader text, Consumer<String> line, Runnable end) {
        var thread = new Thread(() -> {
            try (text) {
                text.lines().forEach(line);
            } catch (IOException | UncheckedIOException error) {
                // As good as its end.
            }
            end.run();
        }, "kafkarium");
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    /** Finds kafkarium: where KAFKARIUM says, or on the path. */
    private static String program() {
        String named = System.getenv("KAFKARIUM");
        if (named != null && !named.isEmpty()) {
            if (Files.isExecutable(Path.of(named))) {
                return named;
            }
            throw new KafkariumException("KAFKARIUM=" + named + " is no program");
        }
        String path = System.getenv().getOrDefault("PATH", "");
        return Stream.of(path.split(java.io.File.pathSeparator))
            .map(folder -> Path.of(folder, "kafkarium"))
            .filter(Files::isExecutable)
            .map(Path::toString)
            .findFirst()
            .orElseThrow(() -> new KafkariumException(
                "there is no kafkarium here: run `cargo install --path .` in its checkout, or name it in KAFKARIUM"));
    }
}
