import java.util.List;
import java.util.regex.MatchResult;
import java.util.stream.IntStream;

/** The tools for share groups (KIP-932). */
final class ShareToolCases extends Tools {
    private static final String GROUPS = "org.apache.kafka.tools.consumer.group.ShareGroupCommand";
    private static final String CONSUMER = "org.apache.kafka.tools.consumer.ConsoleShareConsumer";
    private static final String ALL_GROUPS = "org.apache.kafka.tools.GroupsCommand";
    /** How long a consumer waits for records that are not to come. */
    private static final String NOTHING_COMES_MS = "3000";

    private final Report report;

    ShareToolCases(Report report) {
        this.report = report;
    }

    void run() {
        report.run("console-share-consumer", this::console);
        report.run("share-groups.describe", this::describe);
        report.run("share-groups.reset-offsets", this::reset);
        report.run("share-groups.delete", this::delete);
    }

    /** A group that begins with the first record. */
    private static String group(String name) throws Exception {
        String group = PREFIX + "-" + name;
        String[] about = {"--entity-type", "groups", "--entity-name", group};
        tool(CONFIGS, with(about, "--alter", "--add-config", "share.auto.offset.reset=earliest"));
        Report.eventually("it begins with the first record",
                () -> tool(CONFIGS, with(about, "--describe")).contains("share.auto.offset.reset=earliest"));
        return group;
    }

    /** The lines that a consumer prints, with how often each record was delivered before them. */
    private static List<String> consume(String group, String topic, String... words) throws Exception {
        String[] about = {"--topic", topic, "--group", group, "--formatter-property", "print.delivery=true"};
        return all(tool(CONSUMER, with(about, words)), "(?m)^Delivery:.*$").stream().map(MatchResult::group).toList();
    }

    private static List<String> lines(int delivery, int from, int to) {
        return IntStream.range(from, to).mapToObj(number -> "Delivery:" + delivery + "\tline " + number).toList();
    }

    /** A topic of one partition with lines that differ. */
    private static String numbered(String name, int count) throws Exception {
        String topic = PREFIX + "-" + name;
        create(topic, "--partitions", "1", "--replication-factor", "3");
        var text = new StringBuilder();
        IntStream.range(0, count).forEach(number -> text.append("line ").append(number).append('\n'));
        toolReads(text.toString(), PRODUCER, "--topic", topic);
        return topic;
    }

    private void console() throws Exception {
        String topic = numbered("shared", 30);
        String group = group("console");
        Report.equal(lines(1, 0, 30), consume(group, topic, "--max-messages", "30", "--release"), "released");
        Report.equal(lines(2, 0, 10), consume(group, topic, "--max-messages", "10"), "accepted");
        Report.equal(lines(3, 10, 15), consume(group, topic, "--max-messages", "5", "--reject"), "rejected");
        Report.equal(lines(4, 15, 30), consume(group, topic, "--max-messages", "15"), "the rest");
        Report.equal(List.of(), consume(group, topic, "--timeout-ms", NOTHING_COMES_MS), "after all that");
    }

    /** Waits until a group is to go on at an offset; a leader has its state written in its own time. */
    private static void at(String group, String topic, long start, String lag) throws Exception {
        Report.eventually("it is at " + start, () -> !all(tool(GROUPS, "--describe", "--group", group, "--offsets"),
                group + "\\s+" + topic + "\\s+0\\s+" + start + "\\s+" + lag + "\\s").isEmpty());
    }

    /** A consumer in a process of its own, which reads until it is killed. */
    private static Process member(String group, String topic) throws Exception {
        return begin(CONSUMER, "--topic", topic, "--group", group, "--command-property", "client.id=the-client");
    }

    private void describe() throws Exception {
        String topic = produced("share-described", 40);
        String group = group("share-described");
        String[] about = {"--describe", "--group", group};
        var member = member(group, topic);
        try {
            at(group, topic, 40, "0");
            has(tool(GROUPS, "--list"), "(?m)^" + group + "$");
            has(tool(GROUPS, "--list", "--state", "stable"), "(?m)^" + group + "\\s+Stable\\s*$");
            Report.check(!tool(GROUPS, "--list", "--state", "empty").contains(group), "it is not empty");
            has(tool(ALL_GROUPS, "--list", "--share"), "(?m)^" + group + "\\s+Share\\s+share\\s*$");
            has(tool(GROUPS, with(about, "--members")), group + "\\s+\\S+\\s+/127\\.0\\.0\\.1\\s+the-client\\s+1\\s+" + topic + ":0");
            has(tool(GROUPS, with(about, "--members", "--verbose")),
                    group + "\\s+\\S+\\s+/127\\.0\\.0\\.1\\s+the-client\\s+1\\s+\\d+\\s+" + topic + ":0");
            has(tool(GROUPS, with(about, "--state")), group + "\\s+127\\.0\\.0\\.1:\\d+\\s+\\([123]\\)\\s+Stable\\s+1");
            has(tool(GROUPS, with(about, "--state", "--verbose")),
                    group + "\\s+127\\.0\\.0\\.1:\\d+\\s+\\([123]\\)\\s+Stable\\s+(\\d+)\\s+\\1\\s+1");
            has(tool(GROUPS, with(about, "--offsets", "--verbose")), group + "\\s+" + topic + "\\s+0\\s+\\d+\\s+40\\s+0\\s");
            has(toolSays(GROUPS, "--delete", "--group", group), "GroupNotEmptyException|not EMPTY");
            has(toolSays(GROUPS, "--delete-offsets", "--group", group, "--topic", topic), "(?i)not empty");
            has(toolFails(GROUPS, "--reset-offsets", "--group", group, "--topic", topic, "--to-earliest", "--execute"), "not empty");
        } finally {
            member.destroy();
            member.waitFor();
        }
        Report.eventually("it is empty", () -> !all(tool(GROUPS, with(about, "--state")), group + "\\s.*Empty\\s+0").isEmpty());
    }

    /** A group without members that is done with a topic of so many lines. */
    private static String done(String name, String topic, int count) throws Exception {
        String group = group(name);
        Report.equal(lines(1, 0, count), consume(group, topic, "--max-messages", Integer.toString(count)), "lines");
        at(group, topic, count, "0");
        return group;
    }

    private void reset() throws Exception {
        String topic = numbered("share-reset", 20);
        String group = done("share-reset", topic, 20);
        String[] about = {"--reset-offsets", "--group", group, "--topic", topic};
        String row = group + "\\s+" + topic + "\\s+0\\s+";
        has(tool(GROUPS, with(about, "--to-earliest", "--dry-run")), row + "0");
        at(group, topic, 20, "0");
        has(tool(GROUPS, with(about, "--to-earliest", "--execute")), row + "0");
        at(group, topic, 0, "20");
        Report.equal(lines(1, 0, 5), consume(group, topic, "--max-messages", "5"), "from the first on");
        has(tool(GROUPS, "--reset-offsets", "--group", group, "--all-topics", "--to-latest", "--execute"), row + "20");
        at(group, topic, 20, "0");
        has(tool(GROUPS, with(about, "--to-datetime", "2001-01-01T00:00:00.000", "--execute")), row + "0");
        at(group, topic, 0, "20");
        // A group that nobody has joined yet.
        String other = PREFIX + "-share-reset-new";
        has(tool(GROUPS, "--reset-offsets", "--group", other, "--topic", topic, "--to-latest", "--execute"), other + "\\s+" + topic + "\\s+0\\s+20");
        at(other, topic, 20, "0");
    }

    private void delete() throws Exception {
        String topic = numbered("share-deleted", 10);
        String group = done("share-deleted", topic, 10);
        has(tool(GROUPS, "--delete-offsets", "--group", group, "--topic", topic), "(?m)^" + topic + "\\s+Successful");
        has(tool(GROUPS, "--describe", "--group", group, "--offsets"), "has no offset information");
        has(tool(GROUPS, "--delete-offsets", "--group", group, "--topic", PREFIX + "-none"), "-none\\s+Error: ");
        has(tool(GROUPS, "--delete", "--group", group), "Deletion of requested share groups \\('" + group + "'\\) was successful");
        Report.check(all(tool(GROUPS, "--list"), "(?m)^" + group + "$").isEmpty(), "the group is gone");
        has(toolSays(GROUPS, "--delete", "--group", group), "is not a share group");
        has(toolSays(GROUPS, "--describe", "--group", group), "GroupIdNotFoundException|not found");
        has(toolSays(GROUPS, "--delete-offsets", "--group", group, "--topic", topic), "(?i)not found|does not exist");
    }
}
