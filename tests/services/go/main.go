// A service for `kafkarium check`, with franz-go: writes an invoice for each order. Its argument names a variant.
package main

import (
	"context"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	variant, ctx := os.Args[1], context.Background()
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
	}
	if variant == "acks-1" {
		options = append(options, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		log.Fatal(err)
	}
	for {
		// Automatic commits cover the records of the previous poll.
		var invoices []*kgo.Record
		client.PollFetches(ctx).EachRecord(func(order *kgo.Record) {
			invoices = append(invoices, &kgo.Record{Topic: "invoices", Key: order.Key, Value: order.Value})
		})
		if variant == "not-awaited" {
			for _, invoice := range invoices {
				client.Produce(ctx, invoice, exitOnError)
			}
		} else {
			exitOnError(nil, client.ProduceSync(ctx, invoices...).FirstErr())
		}
	}
}

func exitOnError(_ *kgo.Record, err error) {
	if err != nil {
		log.Fatal(err)
	}
}
