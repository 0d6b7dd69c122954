/** A service for `kafkarium check`, with NestJS. Its argument is `defaults` or `corrected`. */

import "reflect-metadata";
import { Controller, Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { ClientKafka, EventPattern, Transport } from "@nestjs/microservices";
import { lastValueFrom } from "rxjs";

const isCorrected = process.argv[2] === "corrected";
const client = { brokers: String(process.env.KAFKA_BOOTSTRAP_SERVERS).split(",") };
const invoices = new ClientKafka({ client, producerOnlyMode: true, producer: { idempotent: isCorrected } });

class Billing {
  /** @param {{ id: string }} order */
  async bill(order) {
    const sent = invoices.emit("invoices", { key: isCorrected ? order.id : undefined, value: { order: order.id } });
    if (isCorrected) await lastValueFrom(sent);
  }
}
class BillingModule {}

// JavaScript has no syntax for these decorators.
EventPattern("orders")(Billing.prototype, "bill", { value: Billing.prototype.bill });
Controller()(Billing);
Module({ controllers: [Billing] })(BillingModule);

await invoices.connect();
const options = { client, consumer: { groupId: "billing" }, subscribe: { fromBeginning: isCorrected } };
await (await NestFactory.createMicroservice(BillingModule, { transport: Transport.KAFKA, options })).listen();
