package io.github.kafkarium.test;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.time.Instant;
import java.util.Base64;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * A record that was read. Key, value and headers are text: JSON where the cluster's registry has a schema, and {@code \xNN} for
 * bytes that are not UTF-8.
 *
 * @param partition the number of its partition
 * @param offset its offset in that partition
 * @param timestamp its timestamp
 * @param key null for no key
 * @param value null for a tombstone
 * @param headers the last value of each name
 * @param keyBytes the key's bytes in the log, or null
 * @param valueBytes the value's bytes in the log, or null
 * @param headerBytes the bytes of the last value of each name, or null for a null value
 */
public record ConsumedRecord(
    int partition,
    long offset,
    Instant timestamp,
    String key,
    String value,
    Map<String, String> headers,
    byte[] keyBytes,
    byte[] valueBytes,
    Map<String, byte[]> headerBytes) {

    /** A record without the bytes of its headers. */
    public ConsumedRecord(
        int partition, long offset, Instant timestamp, String key, String value, Map<String, String> headers, byte[] keyBytes, byte[] valueBytes) {
        this(partition, offset, timestamp, key, value, headers, keyBytes, valueBytes, Map.of());
    }

    /** Converts a record of {@code POST /consume}. */
    static ConsumedRecord fromJson(JsonObject json) {
        var headers = new LinkedHashMap<String, String>();
        var headerBytes = new LinkedHashMap<String, byte[]>();
        for (JsonElement element : json.getAsJsonArray("headers")) {
            JsonObject header = element.getAsJsonObject();
            headers.put(text(header, "key"), text(header, "value"));
            headerBytes.put(text(header, "key"), bytes(header, "value_base64"));
        }
        return new ConsumedRecord(
            json.get("partition").getAsInt(),
            json.get("offset").getAsLong(),
            Instant.ofEpochMilli(json.get("timestamp_ms").getAsLong()),
            text(json, "key"),
            text(json, "value"),
            Collections.unmodifiableMap(headers),
            bytes(json, "key_base64"),
            bytes(json, "value_base64"),
            Collections.unmodifiableMap(headerBytes));
    }

    private static String text(JsonObject json, String field) {
        return json.get(field).isJsonNull() ? null : json.get(field).getAsString();
    }

    private static byte[] bytes(JsonObject json, String field) {
        String text = text(json, field);
        return text == null ? null : Base64.getDecoder().decode(text);
    }
}
