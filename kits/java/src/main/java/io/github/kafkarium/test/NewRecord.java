package io.github.kafkarium.test;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import java.time.Instant;
import java.util.Base64;

/**
 * A record for {@link Cluster#produce(String, NewRecord...)}: {@code NewRecord.of("tea").key("alice").header("source", "web")}. It
 * is immutable, and text is written as UTF-8.
 */
public final class NewRecord {
    /** Its form in {@code POST /produce}. */
    final JsonObject json;

    private NewRecord(JsonObject json) {
        this.json = json;
    }

    /** A record with this value, and without a key. */
    public static NewRecord of(String value) {
        return of(value.getBytes(UTF_8));
    }

    /** A record with this value, and without a key. */
    public static NewRecord of(byte[] value) {
        return new NewRecord(new JsonObject()).withBytes("value_base64", value);
    }

    /** A record without a value, which deletes its key in a compacted topic. */
    public static NewRecord tombstone(String key) {
        return new NewRecord(new JsonObject()).key(key);
    }

    /** The same record with a key. */
    public NewRecord key(String key) {
        return key(key.getBytes(UTF_8));
    }

    /** The same record with a key. */
    public NewRecord key(byte[] key) {
        return withBytes("key_base64", key);
    }

    /** The same record with one more header. */
    public NewRecord header(String name, String value) {
        return headerBytes(name, value == null ? null : value.getBytes(UTF_8));
    }

    /** The same record with one more header, whose value may be null. */
    public NewRecord headerBytes(String name, byte[] value) {
        var header = new JsonObject();
        header.addProperty("key", name);
        header.addProperty("value_base64", value == null ? null : Base64.getEncoder().encodeToString(value));
        JsonObject copy = json.deepCopy();
        copy.asMap().computeIfAbsent("headers", any -> new JsonArray()).getAsJsonArray().add(header);
        return new NewRecord(copy);
    }

    /** The same record for a partition. By default the key chooses it, as in Kafka's client. */
    public NewRecord partition(int partition) {
        return withNumber("partition", partition);
    }

    /** The same record with a timestamp. The default is now. */
    public NewRecord timestamp(Instant timestamp) {
        return withNumber("timestamp_ms", timestamp.toEpochMilli());
    }

    private NewRecord withBytes(String field, byte[] bytes) {
        JsonObject copy = json.deepCopy();
        copy.addProperty(field, bytes == null ? null : Base64.getEncoder().encodeToString(bytes));
        return new NewRecord(copy);
    }

    private NewRecord withNumber(String field, long number) {
        JsonObject copy = json.deepCopy();
        copy.addProperty(field, number);
        return new NewRecord(copy);
    }
}
