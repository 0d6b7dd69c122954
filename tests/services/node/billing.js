/** A service for `kafkarium check`, with KafkaJS: writes an invoice for each order. Its argument names a variant. */

import { Kafka, logLevel } from "kafkajs";

const variant = process.argv[2];
const kafka = new Kafka({ brokers: String(process.env.KAFKA_BOOTSTRAP_SERVERS).split(","), logLevel: logLevel.ERROR });
const producer = kafka.producer({ idempotent: variant !== "not-idempotent" });
const consumer = kafka.consumer({ groupId: "billing" });
consumer.on(consumer.events.CRASH, ({ payload }) => {
  if (!payload.restart) process.exit(1);
});

await producer.connect();
await consumer.connect();
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  eachMessage: async ({ message: { key, value } }) => {
    const sent = producer.send({ topic: "invoices", messages: [{ key, value }] });
    await (variant === "ignores-errors" ? sent.catch(console.error) : sent);
  },
});
