package kafkatest

import (
	"maps"
	"slices"
	"time"
)

// How long Consume waits for partitions without a leader.
const consumeTimeout = 10 * time.Second

// NewRecord is a record to write.
type NewRecord struct {
	// Key is nil for no key, and Value for a tombstone.
	Key, Value []byte
	Headers    map[string]string
	// Partition is nil if the key chooses it, as in Kafka's Java client.
	Partition *int32
	// Timestamp is now if it is zero.
	Timestamp time.Time
}

// RecordPosition is where a record was written.
type RecordPosition struct {
	Partition int32
	Offset    int64
}

// Record is a record that was read.
type Record struct {
	RecordPosition
	Timestamp time.Time
	// Key and Value are text: JSON where the cluster's registry has a schema, and \xNN for bytes that are not UTF-8.
	Key, Value string
	// KeyBytes and ValueBytes are the bytes in the log: nil for no key, and for a tombstone.
	KeyBytes, ValueBytes []byte
	// Headers has the bytes of the last value of each name. A null value is empty.
	Headers map[string]string
}

type header struct {
	Key   string `json:"key"`
	Value []byte `json:"value_base64"`
}

// Produce writes a record for each value with acks=all, and returns their positions.
func (c *Cluster) Produce(topic string, values ...string) []RecordPosition {
	c.t.Helper()
	records := make([]NewRecord, len(values))
	for i, value := range values {
		records[i].Value = []byte(value)
	}
	return c.ProduceRecords(topic, records...)
}

// ProduceRecords is Produce for records with keys, headers or bytes.
func (c *Cluster) ProduceRecords(topic string, records ...NewRecord) []RecordPosition {
	c.t.Helper()
	encoded := make([]map[string]any, len(records))
	for i, record := range records {
		var headers []header
		for _, key := range slices.Sorted(maps.Keys(record.Headers)) {
			headers = append(headers, header{key, []byte(record.Headers[key])})
		}
		// encoding/json writes bytes as base64, and nil as null.
		encoded[i] = map[string]any{
			"key_base64": record.Key, "value_base64": record.Value, "headers": headers, "partition": record.Partition,
		}
		if !record.Timestamp.IsZero() {
			encoded[i]["timestamp_ms"] = record.Timestamp.UnixMilli()
		}
	}
	var positions []RecordPosition
	c.check(c.server.ask("/produce", map[string]any{"topic": topic, "records": encoded}, &positions))
	return positions
}

// Consume reads the committed records of a topic that match a condition, ordered by partition and offset. The condition is a filter
// as for `kafkarium consume --where`: "value.total > 100". An empty one matches every record.
func (c *Cluster) Consume(topic, condition string) []Record {
	c.t.Helper()
	return c.WaitForRecords(topic, condition, 0, consumeTimeout)
}

// WaitForRecords waits until at least count committed records match, also for the topic itself. It returns all that match, as
// Consume does.
func (c *Cluster) WaitForRecords(topic, condition string, count int, within time.Duration) []Record {
	c.t.Helper()
	records, err := c.consume(topic, condition, count, within)
	c.check(err)
	return records
}

func (c *Cluster) consume(topic, condition string, count int, within time.Duration) ([]Record, error) {
	var found []struct {
		RecordPosition
		TimestampMs int64 `json:"timestamp_ms"`
		Key, Value  string
		KeyBytes    []byte `json:"key_base64"`
		ValueBytes  []byte `json:"value_base64"`
		Headers     []header
	}
	query := map[string]any{"topic": topic, "where": condition, "count": count, "within_ms": within.Milliseconds()}
	if err := c.server.ask("/consume", query, &found); err != nil {
		return nil, err
	}
	records := make([]Record, len(found))
	for i, one := range found {
		headers := map[string]string{}
		for _, header := range one.Headers {
			headers[header.Key] = string(header.Value)
		}
		at := time.UnixMilli(one.TimestampMs)
		records[i] = Record{one.RecordPosition, at, one.Key, one.Value, one.KeyBytes, one.ValueBytes, headers}
	}
	return records, nil
}
