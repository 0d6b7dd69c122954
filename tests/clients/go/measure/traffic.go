package main

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The API keys of the requests that carry records.
const (
	produceKey = 0
	fetchKey   = 1
)

// traffic counts the Produce and Fetch requests of a client, and their batches.
type traffic struct {
	requests, batches, bytes atomic.Int64
	// Nanoseconds from the end of each request to the end of its response.
	waited atomic.Int64
}

var (
	_ kgo.HookBrokerE2E           = (*traffic)(nil)
	_ kgo.HookProduceBatchWritten = (*traffic)(nil)
	_ kgo.HookFetchBatchRead      = (*traffic)(nil)
)

func (t *traffic) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, exchange kgo.BrokerE2E) {
	if (key == produceKey || key == fetchKey) && exchange.Err() == nil {
		t.requests.Add(1)
		t.waited.Add((exchange.ReadWait + exchange.TimeToRead).Nanoseconds())
	}
}

func (t *traffic) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.ProduceBatchMetrics) {
	t.batches.Add(1)
	t.bytes.Add(int64(batch.CompressedBytes))
}

func (t *traffic) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.FetchBatchMetrics) {
	t.batches.Add(1)
	t.bytes.Add(int64(batch.CompressedBytes))
}

func mean(sum, count *atomic.Int64) float64 {
	return float64(sum.Load()) / float64(max(count.Load(), 1))
}
