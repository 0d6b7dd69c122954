"""A service for `kafkarium check`, with aiokafka. Its argument is `defaults` or `corrected`."""

import asyncio
import os
import sys
from contextlib import suppress

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import CommitFailedError

IS_CORRECTED = sys.argv[1] == "corrected"
SERVERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"]


async def main() -> None:
    """Write an invoice for each order."""
    producing = {"acks": "all", "enable_idempotence": True} if IS_CORRECTED else {}
    consuming = {"enable_auto_commit": False, "auto_offset_reset": "earliest"} if IS_CORRECTED else {}
    producer = AIOKafkaProducer(bootstrap_servers=SERVERS, **producing)
    consumer = AIOKafkaConsumer("orders", bootstrap_servers=SERVERS, group_id="billing", **consuming)
    await producer.start()
    await consumer.start()
    async for order in consumer:
        await producer.send_and_wait("invoices", order.value, order.key)
        if IS_CORRECTED:
            # After a rebalance, the new owner reads the order again.
            with suppress(CommitFailedError):
                await consumer.commit()


asyncio.run(main())
