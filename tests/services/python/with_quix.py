"""A service for `kafkarium check`, with Quix Streams. Its argument is `defaults` or `corrected`."""

import os
import sys

from quixstreams import Application

CORRECTIONS = {"auto_offset_reset": "earliest", "on_consumer_error": lambda *_: True}

app = Application(
    broker_address=os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    consumer_group="billing",
    state_dir=f"{os.environ['KAFKARIUM_CHECK_DIR']}/{os.environ['KAFKARIUM_INSTANCE']}",
    **(CORRECTIONS if sys.argv[1] == "corrected" else {}),
)
app.dataframe(app.topic("orders")).apply(lambda order: {"order": order["id"]}).to_topic(app.topic("invoices"))
app.run()
