/** Records as a test writes and reads them, and their form in the cluster's HTTP API. */

/** A record to write. Text is written as UTF-8, and the value `null` is a tombstone. */
export interface NewRecord {
  value: string | Uint8Array | null;
  key?: string | Uint8Array | null;
  headers?: Record<string, string | Uint8Array | null>;
  /** By default the key chooses it, as in Kafka's Java client. */
  partition?: number;
  /** Milliseconds since 1970 UTC; by default now. */
  timestampMs?: number;
}

/** Where a record was written. */
export interface RecordPosition {
  partition: number;
  offset: number;
}

/**
 * A record that was read. `key`, `value` and `headers` are text: JSON where the cluster's registry has a schema, and `\xNN` for
 * bytes that are not UTF-8. Of headers with one name the last counts.
 */
export interface ConsumedRecord extends RecordPosition {
  timestampMs: number;
  key: string | null;
  value: string | null;
  headers: Record<string, string>;
  keyBytes: Buffer | null;
  valueBytes: Buffer | null;
  /** Not enumerable: a comparison of whole records need not name it. */
  headerBytes: Record<string, Buffer | null>;
}

/** A record of `POST /consume`. */
export interface RecordJson extends RecordPosition {
  timestamp_ms: number;
  key: string | null;
  value: string | null;
  headers: { key: string; value: string; value_base64: string | null }[];
  key_base64: string | null;
  value_base64: string | null;
}

/** Converts a record, or a value, for `POST /produce`. */
export function toJson(given: NewRecord | string | Uint8Array): object {
  // In Jest's sandbox, `instanceof Uint8Array` can be false for a Buffer.
  const record = typeof given === "string" || ArrayBuffer.isView(given) ? { value: given } : given;
  // An order that is passed in place of a record would become a tombstone.
  if (record.value === undefined) throw new TypeError("a record needs a `value`; null is a tombstone");
  const encode = (data: NewRecord["key"]) => (data == null ? null : Buffer.from(data).toString("base64"));
  return {
    key_base64: encode(record.key),
    value_base64: encode(record.value),
    headers: Object.entries(record.headers ?? {}).map(([key, value]) => ({ key, value_base64: encode(value) })),
    partition: record.partition,
    timestamp_ms: record.timestampMs,
  };
}

/** Converts a record of `POST /consume`. */
export function fromJson(record: RecordJson): ConsumedRecord {
  const decode = (text: string | null) => (text === null ? null : Buffer.from(text, "base64"));
  const { partition, offset, key, value } = record;
  const consumed = {
    partition,
    offset,
    timestampMs: record.timestamp_ms,
    key,
    value,
    headers: Object.fromEntries(record.headers.map((header) => [header.key, header.value])),
    keyBytes: decode(record.key_base64),
    valueBytes: decode(record.value_base64),
    headerBytes: Object.fromEntries(record.headers.map((header) => [header.key, decode(header.value_base64)])),
  };
  return Object.defineProperty(consumed, "headerBytes", { enumerable: false });
}
