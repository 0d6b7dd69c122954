"""A service for `kafkarium check`, with Faust. Its argument is `defaults` or `corrected`."""

import asyncio
import os
import sys

import faust
from aiokafka.errors import KafkaError

IS_CORRECTED = sys.argv[1] == "corrected"
BROKERS = [f"kafka://{server}" for server in os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")]
FOLDER = f"{os.environ['KAFKARIUM_CHECK_DIR']}/{os.environ['KAFKARIUM_INSTANCE']}"

app = faust.App("billing", broker=BROKERS, datadir=FOLDER)
invoices = app.topic("invoices")


@app.agent(app.topic("orders"))
async def bill(orders: faust.StreamT) -> None:
    """Write an invoice for each order."""
    async for key, order in orders.items():
        if not IS_CORRECTED:
            await invoices.send(key=key, value=order)
        while IS_CORRECTED:
            try:
                await (await invoices.send(key=key, value=order))
                break
            except KafkaError:
                await asyncio.sleep(0.2)


sys.argv[1:] = ["worker", "--loglevel=warn", "--without-web"]
app.main()
