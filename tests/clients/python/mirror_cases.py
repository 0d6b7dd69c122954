"""Apache Kafka's MirrorMaker 2 between two clusters: brokers of both die, then the first cluster is lost.

The group `billing` continues on the second cluster from its translated offsets, and skips no record that was mirrored.
MirrorMaker runs with the settings that docs/reference/systems.md shows, which are read from there.
"""

import os
import re
import sys
import tempfile
from collections import Counter
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from contract import PARTITIONS, equal, until
from systems_kit import PATIENCE_S, Process, Writer, run_cases

# systems_kit has put the harness on the path.
from harness.cluster import Kafkarium  # isort: skip

COMMAND = sys.argv.pop(1).split("\x1f")
MANUAL = Path(__file__).resolve().parents[3] / "docs" / "reference" / "systems.md"
TOPIC, MIRRORED_TOPIC, GROUP = "orders", "first.orders", "billing"
ORDERS_IN_A_TURN = 60
# billing stays so many orders behind: the second cluster then has orders that it has not read, and could skip.
LAG = 1_500


def connection(cluster):
    return {"bootstrap.servers": cluster.bootstrap, "reconnect.backoff.max.ms": 500}


def consumer(cluster, group=GROUP, reset="error"):
    how = {"group.id": group, "enable.auto.commit": False, "auto.offset.reset": reset, "enable.partition.eof": True}
    return Consumer(connection(cluster) | how)


class Shop(Writer):
    """Writes numbered orders, order n to partition n mod 3."""

    def __init__(self, stage, cluster):
        self.producer = Producer(connection(cluster) | {"enable.idempotence": True})
        self.acknowledged = set()
        self.written = 0
        super().__init__(stage)

    def write(self, turn):
        for number in range(turn * ORDERS_IN_A_TURN, (turn + 1) * ORDERS_IN_A_TURN):
            self.producer.produce(TOPIC, str(number), partition=number % PARTITIONS, on_delivery=self.delivered)
        self.producer.flush(0.1)
        self.written = len(self.acknowledged)

    def delivered(self, error, message):
        if not error:
            self.acknowledged.add(int(message.value()))


class Billing(Writer):
    """Reads orders on the first cluster, and commits what it has read."""

    def __init__(self, stage, cluster, shop):
        self.shop = shop
        self.read = Counter()
        self.written = 0
        self.consumer = consumer(cluster, reset="earliest")
        self.consumer.assign([TopicPartition(TOPIC, partition) for partition in range(PARTITIONS)])
        # Fetched orders by number. They are read in that order, so that every partition has a lag.
        self.waiting = {}
        super().__init__(stage)

    def write(self, turn):
        for message in self.consumer.consume(10_000, 0.05):
            if not message.error():
                self.waiting[int(message.value())] = message
        offsets = {}
        while self.written < self.shop.written - LAG and (message := self.waiting.pop(self.written, None)) is not None:
            self.read[self.written] += 1
            self.written += 1
            offsets[message.partition()] = message.offset() + 1
        if offsets:
            self.consumer.commit(
                offsets=[TopicPartition(TOPIC, *place) for place in offsets.items()], asynchronous=True
            )


def read_to_end(reader):
    """The numbers of the orders that a consumer gets until the end of every partition."""
    numbers, at_end = [], set()

    def is_at_end():
        for message in reader.consume(10_000, 0.1):
            if not message.error():
                numbers.append(int(message.value()))
            elif message.error().code() == KafkaError._PARTITION_EOF:
                at_end.add(message.partition())
            else:
                raise KafkaException(message.error())
        return len(at_end) == PARTITIONS

    until("the end of every partition", is_at_end, PATIENCE_S)
    reader.close()
    return numbers


class Mirror:
    """Two clusters, MirrorMaker between them, and the applications of the first."""

    def __init__(self, stage):
        folder = Path(stage.enter_context(tempfile.TemporaryDirectory(prefix="kafkarium-mirror-")))
        self.first, self.second = (self.start_cluster(stage, folder / name) for name in ("first", "second"))
        self.first.control("topic", "create", TOPIC, f"--partitions={PARTITIONS}")
        self.shop = Shop(stage, self.first)
        self.billing = Billing(stage, self.first, self.shop)
        self.observer = consumer(self.second)
        stage.callback(self.observer.close)
        settings = re.search(r"```properties\n(clusters = .*?)```", MANUAL.read_text(), re.DOTALL)[1]
        for name, cluster in (("first", self.first), ("second", self.second)):
            settings = re.sub(rf"(?m)^({name}\.bootstrap\.servers = ).*", rf"\g<1>{cluster.bootstrap}", settings)
        (folder / "mirror.properties").write_text(settings)
        words = [*COMMAND, "org.apache.kafka.connect.mirror.MirrorMaker", "mirror.properties", "--clusters", "second"]
        self.process = Process(stage, "MirrorMaker", words, folder)

    @staticmethod
    def start_cluster(stage, logs):
        logs.mkdir()
        cluster = Kafkarium(os.environ["KAFKARIUM"], logs)
        stage.callback(cluster.stop)
        return cluster

    def translated(self):
        """The group's offsets on the second cluster; negative where it has none."""
        places = [TopicPartition(MIRRORED_TOPIC, partition) for partition in range(PARTITIONS)]
        return [place.offset for place in self.observer.committed(places, PATIENCE_S)]

    def next_checkpoint(self):
        """Waits until every translated offset has risen: the shop, billing and MirrorMaker all work."""
        before = self.translated()

        def has_risen():
            self.process.check()
            # Each raises the error that has ended its thread.
            self.shop.count()
            self.billing.count()
            return all(offset > max(old, 0) for old, offset in zip(before, self.translated(), strict=True))

        until(f"translated offsets above {before}", has_risen, PATIENCE_S)

    def lose_first_cluster(self):
        self.first.process.kill()
        self.first.process.wait()
        self.shop.stop()
        self.billing.stop()
        self.process.kill()


def failover(mirror):
    """Each broker of both clusters dies once. Then the first is lost, and billing reads the rest on the second."""
    mirror.next_checkpoint()
    for broker in ("1", "2", "3"):
        for cluster in (mirror.first, mirror.second):
            cluster.control("kill", broker)
        mirror.next_checkpoint()
        for cluster in (mirror.first, mirror.second):
            cluster.control("start", broker)
            cluster.control("wait", "under-replicated", "=", "0", "--within", "60s")
    mirror.next_checkpoint()
    mirror.lose_first_cluster()

    moved = consumer(mirror.second)
    moved.subscribe([MIRRORED_TOPIC])
    read = mirror.billing.read + Counter(read_to_end(moved))
    whole = consumer(mirror.second, "nobody")
    whole.assign([TopicPartition(MIRRORED_TOPIC, partition, 0) for partition in range(PARTITIONS)])
    mirrored = Counter(read_to_end(whole))
    written, missing = mirror.shop.acknowledged, sorted(mirrored.keys() - read.keys())
    counts = {
        "written": len(written),
        "mirrored": len(mirrored),
        "not mirrored": len(written - mirrored.keys()),
        "mirrored twice": mirrored.total() - len(mirrored),
        "read on the first": len(mirror.billing.read),
        "read twice": sum(times > 1 for times in read.values()),
        "missing": len(missing),
    }
    print(f"== {', '.join(f'{name} {count}' for name, count in counts.items())}", file=sys.stderr, flush=True)
    equal("mirrored orders that billing has skipped", [], missing[:10])
    equal("whether billing had orders left to skip", True, bool(mirrored.keys() - mirror.billing.read.keys()))
    # The second cluster lacks only the last orders of each partition.
    gaps = sorted(
        number - PARTITIONS for number in mirrored if number >= PARTITIONS and number - PARTITIONS not in mirrored
    )
    equal("orders that are not mirrored, before one that is", [], gaps[:10])


run_cases(Mirror, failover)
