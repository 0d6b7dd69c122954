// A service for `kafkarium check`, with kafka-go. Its argument is `defaults` or `corrected`.
package main

import (
	"context"
	"log"
	"os"
	"strings"
	"time"

	"github.com/segmentio/kafka-go"
)

func main() {
	isCorrected, ctx := os.Args[1] == "corrected", context.Background()
	brokers := strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, GroupID: "billing", Topic: "orders"})
	// By default, each write waits a second for more records.
	writer := &kafka.Writer{Addr: kafka.TCP(brokers...), Topic: "invoices", BatchTimeout: 5 * time.Millisecond}
	read := reader.ReadMessage
	if isCorrected {
		writer.RequiredAcks, read = kafka.RequireAll, reader.FetchMessage
	}
	for {
		order, err := read(ctx)
		exitOnError(err)
		exitOnError(writer.WriteMessages(ctx, kafka.Message{Key: order.Key, Value: order.Value}))
		if isCorrected {
			exitOnError(reader.CommitMessages(ctx, order))
		}
	}
}

func exitOnError(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
