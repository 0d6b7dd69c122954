// A service for `kafkarium check`, with Sarama. Its argument is `defaults` or `corrected`.
package main

import (
	"context"
	"log"
	"os"
	"strings"

	"github.com/IBM/sarama"
)

var isCorrected = os.Args[1] == "corrected"

type billing struct{ producer sarama.SyncProducer }

func (billing) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (billing) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (b billing) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for order := range claim.Messages() {
		key, value := sarama.ByteEncoder(order.Key), sarama.ByteEncoder(order.Value)
		_, _, err := b.producer.SendMessage(&sarama.ProducerMessage{Topic: "invoices", Key: key, Value: value})
		if err != nil && isCorrected {
			log.Fatal(err)
		} else if err != nil {
			log.Print(err)
		}
		session.MarkMessage(order, "")
	}
	return nil
}

func main() {
	brokers, config := strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ","), sarama.NewConfig()
	config.Producer.Return.Successes = true
	if isCorrected {
		config.Producer.Idempotent = true
		config.Producer.RequiredAcks = sarama.WaitForAll
		config.Net.MaxOpenRequests = 1
		config.Consumer.Offsets.Initial = sarama.OffsetOldest
	}
	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		log.Fatal(err)
	}
	group, err := sarama.NewConsumerGroup(brokers, "billing", config)
	for err == nil {
		err = group.Consume(context.Background(), []string{"orders"}, billing{producer})
	}
	log.Fatal(err)
}
