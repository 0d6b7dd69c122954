import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;

/** The tool for Streams groups (KIP-1071), on an application that counts words. */
final class StreamsToolCases extends Tools {
    private static final String GROUPS = "org.apache.kafka.tools.streams.StreamsGroupCommand";
    private static final String ALL_GROUPS = "org.apache.kafka.tools.GroupsCommand";
    private static final int RECORDS = 40;

    private final Report report;

    StreamsToolCases(Report report) {
        this.report = report;
    }

    void run() {
        report.run("streams-groups.describe", this::describe);
        report.run("streams-groups.reset-offsets", this::reset);
        report.run("streams-groups.delete", this::delete);
    }

    /** Counts the words of a topic until it is closed. */
    private static KafkaStreams application(String group, String topic, Path folder) {
        var settings = new Properties();
        settings.put(StreamsConfig.APPLICATION_ID_CONFIG, group);
        settings.put(StreamsConfig.CLIENT_ID_CONFIG, "the-client");
        settings.putAll(Access.settings());
        settings.put(StreamsConfig.GROUP_PROTOCOL_CONFIG, "streams");
        settings.put(StreamsConfig.STATE_DIR_CONFIG, folder.toString());
        settings.put(StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 100);
        settings.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        settings.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        settings.put(StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest");
        var builder = new StreamsBuilder();
        builder.<String, String>stream(topic).flatMapValues(value -> List.of(value.split(" "))).groupBy((key, word) -> word).count();
        var application = new KafkaStreams(builder.build(), settings);
        application.start();
        return application;
    }

    /** Has an application read a whole topic; `meanwhile` is done before it ends. */
    private static String counted(String name, String topic, Report.Body meanwhile) throws Exception {
        String group = PREFIX + "-" + name;
        Path folder = Files.createTempDirectory("kafkarium-streams");
        var application = application(group, topic, folder);
        try {
            String[] about = {"--describe", "--group", group, "--offsets", "--verbose"};
            Report.eventually("all is read", () -> !all(toolSays(GROUPS, about),
                    "(?m)^" + group + "\\s+" + topic + "\\s+0\\s+" + RECORDS + "\\s+\\S+\\s+" + RECORDS + "\\s+0\\s*$").isEmpty());
            meanwhile.run();
        } finally {
            application.close(Duration.ofSeconds(60));
            application.cleanUp();
            try (var files = Files.walk(folder)) {
                files.sorted(java.util.Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
            }
        }
        Report.eventually("it is empty", () -> !all(tool(GROUPS, "--list", "--state", "empty"), "(?m)^" + group + "\\s").isEmpty());
        return group;
    }

    private void describe() throws Exception {
        String topic = produced("streams-described", RECORDS);
        String group = PREFIX + "-streams-described";
        counted("streams-described", topic, () -> {
            String[] about = {"--describe", "--group", group};
            Report.eventually("it is stable", () -> !all(tool(GROUPS, "--list", "--state"), "(?m)^" + group + "\\s+Stable\\s*$").isEmpty());
            has(tool(GROUPS, "--list"), "(?m)^" + group + "$");
            has(tool(ALL_GROUPS, "--list", "--streams"), "(?m)^" + group + "\\s+Streams\\s+streams\\s*$");
            Report.eventually("the repartition topic is read",
                    () -> !all(tool(GROUPS, about), "(?m)^" + group + "\\s+" + group + "-KSTREAM-\\S+-repartition\\s+0\\s+0\\s*$").isEmpty());
            String tasks = "0:\\[0\\]; 1:\\[0\\]; ";
            has(tool(GROUPS, with(about, "--members")), "(?m)^" + group + "\\s+\\S+\\s+\\S+\\s+the-client-\\S+\\s+ACTIVE: " + tasks + "$");
            has(tool(GROUPS, with(about, "--members", "--verbose")),
                    "(?m)^" + group + "\\s+(\\d+)\\s+0\\s+\\S+\\s+streams\\s+\\1\\s+\\S+\\s+the-client-\\S+\\s+ACTIVE: " + tasks + "TARGET-ACTIVE: " + tasks + "$");
            has(tool(GROUPS, with(about, "--state", "--verbose")),
                    "(?m)^" + group + "\\s+127\\.0\\.0\\.1:\\d+\\s+\\([123]\\)\\s+Stable\\s+(\\d+)\\s+\\1\\s+1\\s*$");
            has(toolSays(GROUPS, "--delete", "--group", group), "is not EMPTY");
            has(toolSays(GROUPS, "--reset-offsets", "--group", group, "--all-input-topics", "--to-earliest", "--execute"), "is inactive, but");
            has(toolSays(GROUPS, "--delete-offsets", "--group", group, "--all-input-topics"), "(?i)not empty|subscribed");
        });
        has(tool(GROUPS, "--describe", "--group", group, "--state"), group + "\\s+127\\.0\\.0\\.1:\\d+\\s+\\([123]\\)\\s+Empty\\s+0");
    }

    private void reset() throws Exception {
        String topic = produced("streams-reset", RECORDS);
        String group = counted("streams-reset", topic, () -> {});
        String[] about = {"--reset-offsets", "--group", group, "--input-topic", topic};
        String row = "(?m)^" + group + "\\s+" + topic + "\\s+0\\s+";
        has(tool(GROUPS, with(about, "--to-earliest", "--dry-run")), row + "0\\s*$");
        has(tool(GROUPS, with(about, "--to-current", "--dry-run")), row + "40\\s*$");
        has(tool(GROUPS, with(about, "--to-offset", "25", "--execute")), row + "25\\s*$");
        has(tool(GROUPS, with(about, "--shift-by", "-5", "--execute")), row + "20\\s*$");
        has(tool(GROUPS, with(about, "--to-current", "--dry-run", "--export")), "\"?" + topic + "\"?,0,20");
        String[] all = {"--reset-offsets", "--group", group, "--all-input-topics", "--to-earliest", "--execute"};
        has(tool(GROUPS, with(all, "--delete-all-internal-topics")), row + "0\\s*$");
        Report.eventually("its topics are gone", () -> !tool(TOPICS, "--list").contains(group + "-KSTREAM"));
        // It counts all again.
        counted("streams-reset", topic, () -> has(tool(TOPICS, "--list"), "(?m)^" + group + "-KSTREAM-\\S+-changelog$"));
    }

    private void delete() throws Exception {
        String topic = produced("streams-deleted", RECORDS);
        String group = counted("streams-deleted", topic, () -> {});
        String[] about = {"--delete-offsets", "--group", group};
        has(tool(GROUPS, with(about, "--input-topic", topic)), "(?s)Request succeeded.*" + topic + "\\s+0\\s+Successful");
        Report.check(all(tool(GROUPS, "--reset-offsets", "--group", group, "--all-input-topics", "--to-earliest", "--dry-run"),
                group + "\\s+" + topic).isEmpty(), "its offset is gone");
        has(tool(GROUPS, "--delete", "--group", group, "--delete-all-internal-topics"),
                "(?s)Deletion of requested streams groups \\('" + group + "'\\) was successful.*internal topics .*successful");
        Report.check(!tool(GROUPS, "--list").contains(group), "the group is gone");
        Report.eventually("its topics are gone", () -> !tool(TOPICS, "--list").contains(group + "-KSTREAM"));
        has(toolSays(GROUPS, "--delete", "--group", group), "does not exist or is not a streams group");
        has(toolSays(GROUPS, "--describe", "--group", group), "not found|does not exist");
    }
}
