"""Services for `kafkarium check` whose outputs are not one for each input, with librdkafka.

The first argument names the shape. With the second argument `faulty`, the service loses records.
"""

import json
import os
import random
import sys
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

SHAPE, IS_FAULTY = sys.argv[1], sys.argv[2] == "faulty"
BOOTSTRAP = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer({**BOOTSTRAP, "enable.idempotence": True, "linger.ms": 0})


def send(topic: str, value: object, is_checked: bool = True) -> None:
    """Write a record without a key, and wait for it. An error ends the process unless it is ignored."""
    errors: list[KafkaError | None] = []
    producer.produce(topic, json.dumps(value), on_delivery=lambda error, _: errors.append(error))
    while not errors:
        producer.poll(0.01)
    if errors[0] is not None and is_checked:
        print(f"KafkaError: {errors[0]}", flush=True)
        os._exit(1)


def fan_out(order: dict[str, str]) -> None:
    """Write two lines with a time and an id."""
    for line in "goods", "postage":
        value = {"order": order["id"], "line": line, "at": time.time(), "id": str(uuid.uuid4())}
        send("invoices", value, is_checked=line == "goods" or not IS_FAULTY)


def two_topics(order: dict[str, str]) -> None:
    """Write an invoice and a mail."""
    send("invoices", order)
    send("mails", order, is_checked=not IS_FAULTY)


def filter_orders(order: dict[str, str]) -> None:
    """Write an invoice unless the order is free."""
    if order["total"] != "0":
        send("invoices", order, is_checked=not IS_FAULTY)


def consume(handle: Callable[[list[Message]], None], topics: list[str]) -> None:
    """Pass the records to a function, and commit after it."""
    consumer.subscribe(topics)
    while True:
        if orders := [order for order in consumer.consume(20, 0.05) if not order.error()]:
            handle(orders)
            try:
                consumer.commit(asynchronous=False)
            except KafkaException as error:
                print(error)


def each(handle: Callable[[dict[str, str]], None]) -> Callable[[list[Message]], None]:
    """Make a function for one order take a list of records."""

    def handle_all(orders: list[Message]) -> None:
        for order in orders:
            handle(json.loads(order.value() or ""))

    return handle_all


def commit_in_callbacks() -> None:
    """Commit each order when its invoice is acknowledged. An invoice is in the partition of its order, or in any."""

    def on_delivery(order: Message, error: KafkaError | None) -> None:
        if error is not None:
            os._exit(1)
        consumer.commit(offsets=[TopicPartition("orders", order.partition() or 0, (order.offset() or 0) + 1)])

    consumer.subscribe(["orders"])
    while True:
        order = consumer.poll(0.02)
        if order is not None and not order.error():
            partition = random.randrange(3) if IS_FAULTY else order.partition() or 0
            callback = lambda error, _, order=order: on_delivery(order, error)  # noqa: E731
            producer.produce("invoices", order.value(), order.key(), partition, on_delivery=callback)
        producer.poll(0)


class OrderHandler(BaseHTTPRequestHandler):
    """Takes an order, and writes its invoice. The faulty variant responds first."""

    def do_POST(self) -> None:
        """Handle one order."""
        order = json.loads(self.rfile.read(int(self.headers["content-length"])))
        written = pool.submit(send, "invoices", order)
        if not IS_FAULTY:
            written.result()
        self.send_response(204)
        self.end_headers()


if SHAPE == "http":
    pool = ThreadPoolExecutor(8)
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[3])), OrderHandler).serve_forever()
consumer = Consumer({**BOOTSTRAP, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
if SHAPE == "callbacks":
    commit_in_callbacks()
elif SHAPE == "aggregation":
    consume(lambda orders: send("totals", {"orders": len(orders)}), ["orders"])
elif SHAPE == "two-topics":
    consume(each(two_topics), ["orders", "returns"])
else:
    consume(each({"fan-out": fan_out, "filter": filter_orders}[SHAPE]), ["orders"])
