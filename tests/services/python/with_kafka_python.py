"""A service for `kafkarium check`, with kafka-python. Its argument is `defaults`, `closes` or `corrected`."""

import os
import sys

from kafka import KafkaConsumer, KafkaProducer

IS_CORRECTED = sys.argv[1] == "corrected"
SERVERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")

producer = KafkaProducer(bootstrap_servers=SERVERS)
consuming = {"enable_auto_commit": False, "auto_offset_reset": "earliest"} if IS_CORRECTED else {}
consumer = KafkaConsumer("orders", bootstrap_servers=SERVERS, group_id="billing", **consuming)
try:
    for order in consumer:
        sent = producer.send("invoices", order.value, order.key)
        if sys.argv[1] != "defaults":
            sent.get()
        if IS_CORRECTED:
            consumer.commit()
finally:
    if sys.argv[1] == "closes":
        consumer.close()
