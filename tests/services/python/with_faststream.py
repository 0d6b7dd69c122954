"""A service for `kafkarium check`, with FastStream. Its argument is `defaults` or `corrected`."""

import asyncio
import os
import sys

from aiokafka.errors import KafkaError
from faststream import AckPolicy, FastStream
from faststream.kafka import KafkaBroker

IS_CORRECTED = sys.argv[1] == "corrected"
PRODUCING = {"acks": "all", "enable_idempotence": True} if IS_CORRECTED else {}
CONSUMING = {"ack_policy": AckPolicy.NACK_ON_ERROR, "auto_offset_reset": "earliest"} if IS_CORRECTED else {}

broker = KafkaBroker(os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(","), **PRODUCING)


@broker.subscriber("orders", group_id="billing", **CONSUMING)
async def bill(order: dict[str, str]) -> None:
    """Write an invoice, without a key."""
    try:
        await broker.publish({"order": order["id"]}, "invoices")
    except KafkaError:
        if IS_CORRECTED:
            os._exit(1)
        raise


asyncio.run(FastStream(broker).run())
