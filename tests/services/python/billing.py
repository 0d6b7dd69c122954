"""A service for `kafkarium check`, with librdkafka: writes an invoice for each order. Its argument names a variant."""

import os
import signal
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

VARIANT = sys.argv[1]
COMMIT_INTERVAL_S = 5
BOOTSTRAP = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}


def on_delivery(error: KafkaError | None, message: Message) -> None:
    """Stop before the commit if an invoice was not written, unless the variant does something else."""
    if error is None or VARIANT == "ignores-errors":
        return
    if VARIANT != "dead-letters":
        raise KafkaException(error)
    producer.produce("invoices-dead", message.value(), message.key(), on_delivery=on_delivery)


def commit() -> None:
    """Commit the consumer's position. After a failure the next commit has it."""
    if VARIANT == "never-commits":
        return
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as error:
        print(error, file=sys.stderr)


stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
is_idempotent = VARIANT not in ("acks-1", "not-idempotent")
producer = Producer({**BOOTSTRAP, "enable.idempotence": is_idempotent, "acks": 1 if VARIANT == "acks-1" else "all"})
if VARIANT == "only-produces" or sys.argv[2:] == ["only-produces"]:
    while not stopping.wait(0.02):
        producer.produce("invoices", str(time.time()), on_delivery=on_delivery)
        producer.poll(0)
    sys.exit(producer.flush())

protocol = "consumer" if VARIANT == "consumer-protocol" else "classic"
consuming = {"group.id": "billing", "group.protocol": protocol, "auto.offset.reset": "earliest"}
consumer = Consumer({**BOOTSTRAP, **consuming, "enable.auto.commit": False})
consumer.subscribe(["orders"])
committed_at = time.monotonic()
while not stopping.is_set():
    orders = [order for order in consumer.consume(20, 0.1) if not order.error()]
    if orders and VARIANT == "commits-first":
        commit()
    for order in orders:
        producer.produce("invoices", order.value(), order.key(), on_delivery=on_delivery)
    if VARIANT == "flush-timeout":
        producer.flush(30)
    while VARIANT != "flush-timeout" and producer.flush(0.1):
        if stopping.is_set() and VARIANT == "no-flush-at-exit":
            commit()
            os._exit(0)
    is_due = bool(orders) if VARIANT != "no-commit-on-revoke" else time.monotonic() > committed_at + COMMIT_INTERVAL_S
    if is_due and VARIANT != "commits-first":
        commit()
        committed_at = time.monotonic()
commit()
consumer.close()
