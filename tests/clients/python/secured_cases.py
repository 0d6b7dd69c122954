"""Cases of a cluster that was started with `--secure`: clients of several kinds with the settings that it hands out, and what they say when they are
refused.

The cluster is one of its own. Usage: secured_cases.py JAVA GO NODE: the words that run Kafka's tools, and those of `refused` for Go and for Node,
with `\\x1f` between them.
"""

import asyncio
import importlib.util
import json
import os
import shlex
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import aiokafka
import confluent_kafka
import kafka

from contract import Report, equal, eventually

KAFKARIUM = os.environ["KAFKARIUM"]
JAVA, GO, NODE = (sys.argv.pop(1).split("\x1f") for _ in range(3))
# Programs that write a record with one client or several and tell what each says.
REFUSED = [[*JAVA, "Refused"], GO, NODE, [sys.executable, "-B", Path(__file__).with_name("refused.py")]]
CLIENTS = ("Java", "librdkafka", "kafka-python", "aiokafka", "franz-go", "sarama", "kafka-go", "KafkaJS", "@platformatic/kafka")
DOCS = Path(__file__).resolve().parents[3] / "docs" / "reference" / "troubleshooting.md"
RECORDS = [f"order {number}" for number in range(50)]
TIMEOUT_S = 60
report = Report()


class Stage:
    """A secured cluster, gone afterwards."""

    def __init__(self, stack):
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="kafkarium-secured-")))
        self.socket, ready = self.folder / "control", self.folder / "ready"
        environment = dict(os.environ, XDG_RUNTIME_DIR=str(self.folder), HOME=str(self.folder))
        words = [KAFKARIUM, "serve", "--ephemeral", "--port=0", "--secure", f"--ready-file={ready}", f"--socket={self.socket}"]
        log = stack.enter_context(open(self.folder / "log", "wb"))
        process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment)
        stack.callback(process.wait, TIMEOUT_S)
        stack.callback(process.terminate)
        eventually("the cluster is ready", ready.exists)
        settings, self.servers = Path(f"{ready}.secure").read_text().splitlines()
        self.settings = Path(settings)
        self.ctl("topic create orders --partitions 3")

    def ctl(self, line):
        words = [KAFKARIUM, "ctl", f"--socket={self.socket}", *shlex.split(line)]
        subprocess.run(words, check=True, capture_output=True, timeout=TIMEOUT_S)

    def python(self, user):
        """The module that is handed out for Python."""
        spec = importlib.util.spec_from_file_location("kafka_settings", self.settings / user / "kafka_settings.py")
        module = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
        return module



def confluent_produce(settings):
    """What went wrong with each record, and what the client said of its connections."""
    said, outcomes = [], []
    config = dict(settings, **{"message.timeout.ms": 8_000, "log_level": 0})
    producer = confluent_kafka.Producer(config | {"error_cb": lambda error: said.append(str(error))})
    for record in RECORDS:
        producer.produce("orders", record, on_delivery=lambda error, _: outcomes.append(error and str(error)))
    producer.flush(TIMEOUT_S)
    return outcomes, said


def confluent(stage):
    outcomes, said = confluent_produce(stage.python("app").confluent)
    equal("outcomes", [None] * len(RECORDS), outcomes)
    equal("errors", [], said)
    consumer = confluent_kafka.Consumer(stage.python("reader").confluent | {"group.id": "confluent", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    read = []
    until = time.monotonic() + TIMEOUT_S
    while len(read) < len(RECORDS) and time.monotonic() < until:
        message = consumer.poll(1)
        if message and not message.error():
            read.append(message.value().decode())
    consumer.close()
    equal("records", sorted(RECORDS), sorted(read[: len(RECORDS)]))


def kafka_python(stage):
    producer = kafka.KafkaProducer(**stage.python("app").kafka_python)
    futures = [producer.send("orders", record.encode()) for record in RECORDS]
    producer.flush(TIMEOUT_S)
    assert all(future.get(TIMEOUT_S).offset >= 0 for future in futures)
    producer.close()


def aio(stage):
    async def send():
        async with aiokafka.AIOKafkaProducer(**stage.python("app").aiokafka) as producer:
            await asyncio.gather(*[await producer.send("orders", record.encode()) for record in RECORDS])

    asyncio.run(send())


def java(stage):
    for settings in ("client.properties", "client-pkcs12.properties"):
        words = ["--bootstrap-server", stage.servers, "--command-config", stage.settings / "app" / settings, "--list"]
        said = subprocess.run(
            [*JAVA, "org.apache.kafka.tools.TopicCommand", *words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True,
            timeout=TIMEOUT_S, check=True,
        ).stdout  # fmt: skip
        assert "orders" in said, f"{settings}: {said}"


def rotation(stage):
    """Certificates are replaced while records are written by one client and by new ones."""
    producer = confluent_kafka.Producer(stage.python("app").confluent)
    outcomes = []
    for record in RECORDS[:10]:
        stage.ctl("cert rotate")
        producer.produce("orders", record, on_delivery=lambda error, _: outcomes.append(error))
        producer.flush(TIMEOUT_S)
        kafka_python(stage)
    equal("outcomes", [None] * 10, outcomes)


def rows():
    """What docs/reference/troubleshooting.md has clients say, by cause and client."""
    part = DOCS.read_text().partition("## Refused clients")[2].partition("\n## ")[0]
    table = [[cell.strip() for cell in line.strip("|").split(" | ")] for line in part.splitlines() if line.startswith("| ")]
    causes = table[0][1:]
    words = {client: [cell.split("`")[1].split(" … ") for cell in cells] for client, *cells in table[1:]}
    return {cause: {client: cells[place] for client, cells in words.items()} for place, cause in enumerate(causes)}


def refused(stage, cause, settings):
    """Every client says what the documentation has, when it writes with the settings of a folder."""
    environment = dict(os.environ, SETTINGS=str(settings), BOOTSTRAP=stage.servers)
    said = ""
    for words in REFUSED:
        run = subprocess.run(
            [*words, "orders"], env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT_S, check=False
        )
        said += run.stdout
    print(f"{cause}\n{said}", file=sys.stderr)
    lines = [line.partition(": ") for line in said.splitlines()]
    by_client = {client: "\n".join(words for name, _, words in lines if name == client) for client in CLIENTS}
    expected = rows()[cause]
    equal("clients in the documentation", sorted(CLIENTS), sorted(expected))
    wrong = {client: by_client[client] for client, parts in expected.items() if not all(part in by_client[client] for part in parts)}
    equal("clients that say something else", {}, wrong)


def changed(stage, name, change):
    """Another folder of settings: those of `app`, with other texts."""
    folder = stage.folder / name
    folder.mkdir()
    for file in (stage.settings / "app").iterdir():
        if file.suffix != ".p12":
            (folder / file.name).write_text(change(file.read_text()))
    return folder


def wrong_password(stage):
    password = json.loads((stage.settings / "app/settings.json").read_text())["password"]
    refused(stage, "wrong password, locked user", changed(stage, "wrong", lambda text: text.replace(password, "wrong")))


def unknown_authority(stage):
    with ExitStack() as inner:
        other = Stage(inner).settings / "ca.pem"
        own = stage.settings / "ca.pem"
        quoted = lambda path: json.dumps(path.read_text())
        settings = changed(stage, "unknown", lambda text: text.replace(str(own), str(other)).replace(quoted(own), quoted(other)))
        refused(stage, "unknown CA", settings)


def expired_certificate(stage):
    stage.ctl("cert expire 1 2 3")
    try:
        refused(stage, "expired certificate", stage.settings / "app")
    finally:
        stage.ctl("heal")
    equal("outcomes", [None] * len(RECORDS), confluent_produce(stage.python("app").confluent)[0])


def missing_right(stage):
    refused(stage, "missing ACL", stage.settings / "reader")


with ExitStack() as stack:
    stage = Stage(stack)
    for case in (confluent, kafka_python, aio, java, rotation):
        report.run(case.__name__.replace("_", "-"), lambda case=case: case(stage))
    for case in (wrong_password, unknown_authority, expired_certificate, missing_right):
        report.run(f"refusals.{case.__name__.replace('_', '-')}", lambda case=case: case(stage))
report.done()
