"""A process of kafkarium, and the words for what a test wants of it.

It hears commands over HTTP on a free port. It ends when its standard input does, so that a test process that crashes
leaves nothing running.
"""

import json
import os
import random
import re
import shlex
import shutil
import subprocess
import sysconfig
import tempfile
import threading
import time
from collections import deque
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http.client import HTTPConnection, HTTPException, HTTPResponse
from pathlib import Path
from types import TracebackType
from typing import Any

from ._records import NewRecord, Record, RecordPosition, from_json, to_json

# A failed test shows its own lines, and not these.
__tracebackhide__ = True

# So many faults, and so many other events, are kept for the report of a failed test.
FACTS_KEPT = 40
# One of Kafka's own topics, or a partition of it.
INTERNAL_TOPIC = re.compile("__(consumer_offsets|transaction_state|share_group_state|cluster_metadata)(-[0-9]+)?")
# What would make two clusters meet, or this one ask for a token.
OF_OTHER_CLUSTERS = {"KAFKARIUM_DATA", "KAFKARIUM_SOCKET", "KAFKARIUM_HTTP_TOKEN"}
# Whoever wants faults at random for longer than this says so by `run`.
CHAOS_MAX = "1h"
# So many letters of a recording's name are the test's: a file's name has 255 bytes at most.
NAME_MAX = 50
# Long after an orderly end, which takes less than a second.
END_PATIENCE_S = 10


class KafkariumError(Exception):
    """The cluster did not do what it was asked to; the message has its reason."""


@dataclass(frozen=True)
class Answer:
    """What a command came to: `text` for people, `data` (plain JSON) for programs."""

    text: str
    data: Any


@dataclass(frozen=True)
class LostOffsetRange:
    """Offsets of a partition whose acknowledged records are lost; `last_offset` is included."""

    partition: int
    first_offset: int
    last_offset: int


@dataclass(frozen=True)
class Ledger:
    """How many records were acknowledged to producers, whoever they are, and how many of those cannot be read now."""

    acked: int
    lost: int
    losses: tuple[LostOffsetRange, ...] = field(default=(), compare=False)
    """As `Cluster.losses`. pytest shows them when an assertion on the ledger fails."""


class Cluster:
    """A cluster that runs until `stop`, or until the end of its `with` block."""

    def __init__(self, *options: str) -> None:
        """Start it, with options of `kafkarium serve`, and wait until it takes records."""
        command = [_program(), "serve", "--ephemeral", "--port=0", "--http=127.0.0.1:0", "--end-with-stdin", *options]
        environment = {name: value for name, value in os.environ.items() if name not in OF_OTHER_CLUSTERS}
        self._said = tempfile.TemporaryFile()  # noqa: SIM115 (`stop` closes it)
        pipe = subprocess.PIPE
        self._process = subprocess.Popen(command, env=environment, stdin=pipe, stdout=pipe, stderr=self._said)
        self._faults: deque[dict[str, Any]] = deque(maxlen=FACTS_KEPT)
        self._facts: deque[dict[str, Any]] = deque(maxlen=FACTS_KEPT)
        self._seeds: list[int] = []
        ready = next((event for event in self._events() if event["event"] == "ready"), None)
        if ready is None:
            self._process.wait()
            reason = self._last_words()
            self.stop()
            raise KafkariumError(f"the cluster did not start: {reason}")
        self.bootstrap: str = ready["bootstrap_servers"]
        """The bootstrap servers, as clients want them."""
        self.http: str = ready["http"]
        """Where everything else can be asked over HTTP."""
        self._secure: dict[str, str] | None = ready.get("secure")
        self._schema_registry: str | None = ready.get("schema_registry")
        self._faults.clear()
        self._facts.clear()
        self._reader = threading.Thread(target=lambda: deque(self._events(), maxlen=0), daemon=True)
        self._reader.start()

    @property
    def schema_registry(self) -> str:
        """The value of `schema.registry.url`, for a cluster that was started with `--schema-registry=0`."""
        if self._schema_registry is None:
            raise KafkariumError("the cluster has no schema registry: start it with --schema-registry=0")
        return self._schema_registry

    def settings(self, user: str = "app") -> dict[str, Any]:
        """Give what a client needs to log in as a user of a cluster that was started with `--secure`.

        The users are `admin`, `app` and `reader`. `["librdkafka"]` is for confluent-kafka, `["kafka_python"]` for
        kafka-python.
        """
        if self._secure is None:
            raise KafkariumError("the cluster is not secured: start it with --secure")
        path = Path(self._secure["folder"], user, "settings.json")
        if not path.exists():
            raise KafkariumError(f"there is no user {user}")
        settings: dict[str, Any] = json.loads(path.read_text())
        return settings

    def topic(
        self, name: str, partitions: int = 1, replicas: int | None = None, settings: Mapping[str, object] | None = None
    ) -> None:
        """Create a topic, with settings such as `{"cleanup.policy": "compact"}`.

        By default each partition has a replica on every broker, up to three.
        """
        options = [f"--replicas={replicas}"] if replicas else []
        options += [f"--config={key}={_plain(value)}" for key, value in (settings or {}).items()]
        self.run(f"topic create {name} --partitions {partitions} {shlex.join(options)}".rstrip())

    def produce(self, topic: str, *records: NewRecord | str | bytes) -> list[RecordPosition]:
        """Write records, or values, with `acks=all`, and return the position of each."""
        written = self._ask("POST", "/produce", {"topic": topic, "records": [to_json(record) for record in records]})
        return [RecordPosition(one["partition"], one["offset"]) for one in written]

    def consume(self, topic: str, where: str = "") -> list[Record]:
        """Read the committed records of a topic, ordered by partition and offset.

        `where` is a filter as for `kafkarium consume --where`: `"value.total > 100"`.
        """
        return self.wait_for_records(topic, where, count=0)

    def wait_for_records(self, topic: str, where: str = "", count: int = 1, within: float = 10) -> list[Record]:
        """Wait up to `within` seconds until at least `count` records match, and return all that do, as `consume`."""
        query = {"topic": topic, "where": where, "count": count, "within_ms": round(within * 1000)}
        return [from_json(record) for record in self._ask("POST", "/consume", query)]

    @contextmanager
    def killed(self, who: str | int) -> Iterator[None]:
        """Kill brokers (`2`, `"leader of orders-0"`, `"controller"`), and start them again at the end of the block."""
        brokers = self._brokers(f"kill {who}")
        try:
            yield
        finally:
            self.run(f"start {brokers}")

    @contextmanager
    def suspended(self, who: str | int) -> Iterator[None]:
        """Let brokers hang until the end of the block: connected, and silent."""
        brokers = self._brokers(f"suspend {who}")
        try:
            yield
        finally:
            self.run(f"resume {brokers}")

    @contextmanager
    def cut(self, link: str) -> Iterator[None]:
        """Lose everything that is sent over a link (`"1 clients"`, `"1 2,3"`) until the end of the block."""
        self.run(f"link cut {link}")
        try:
            yield
        finally:
            self.run(f"link heal {link}")

    @contextmanager
    def delayed(self, link: str, by: float) -> Iterator[None]:
        """Deliver everything that is sent over a link so many seconds later until the end of the block."""
        self.run(f"link delay {link} {_duration(by)}")
        try:
            yield
        finally:
            self.run(f"link heal {link}")

    @contextmanager
    def chaos(self, seed: int | None = None) -> Iterator[None]:
        """Break things at random until the end of the block, one at a time; then everything is mended.

        The report of a failed test has the seed, which breaks the same things again.
        """
        seed = random.randrange(1_000_000) if seed is None else seed
        self._seeds.append(seed)
        with ThreadPoolExecutor(1) as beside:
            breaking = beside.submit(self.run, f"chaos --seed {seed} --for {CHAOS_MAX}")
            try:
                yield
            finally:
                # It may not have begun yet, and then goes on after the first.
                while not breaking.done():
                    with suppress(KafkariumError):
                        self.heal()
                    wait([breaking], timeout=1)
            breaking.result()

    def drop(self, message: str) -> None:
        """Drop the next message of a kind: `"response of Produce"`, `"request of OffsetCommit"`."""
        self.run(f"drop next {message}")

    def restart(self, who: str | int) -> None:
        """Stop brokers in order and start them again, one after the other."""
        self.run(f"restart {who}")

    def heal(self) -> None:
        """End every fault, and start what is down."""
        self.run("heal")

    def wait(self, condition: str, within: float = 10) -> None:
        """Wait until something is true (`"isr orders-0 = 1,2,3"`, `"lag billing = 0"`), for so many seconds at most."""
        self.run(f"wait {condition} --within {_duration(within)}")

    def ledger(self, topic: str, within: float = 10) -> Ledger:
        """Say what became of the records that were acknowledged.

        Every one of them is looked for. While nobody leads a partition this has to wait, for so many seconds at most.
        """
        if all(one["name"] != topic for one in self._ask("GET", "/topics")):
            raise KafkariumError(f"there is no topic {topic}")
        until = time.monotonic() + within
        while (told := self._ask("GET", f"/ledger?topic={topic}"))["unchecked"]:
            if time.monotonic() > until:
                raise KafkariumError(f"{told['unchecked']} of {told['acked']} records of {topic} cannot be looked for")
            time.sleep(0.05)
        ranges = [lost for one in told["topics"] for lost in one["losses"]]
        losses = [LostOffsetRange(lost["partition"], lost["first_offset"], lost["last_offset"]) for lost in ranges]
        return Ledger(told["acked"], told["lost"], tuple(losses))

    def losses(self, topic: str, within: float = 10) -> list[LostOffsetRange]:
        """Return the offsets of the records that `ledger` counts as lost: the first 100 ranges."""
        return list(self.ledger(topic, within).losses)

    def run(self, line: str) -> Answer:
        """Carry out any line of the command language: `"link lose 1 2 20%"`."""
        told = self._ask("POST", "/command", {"line": line})
        if not told["ok"]:
            raise KafkariumError(f"`{line}`: {told['text']}")
        return Answer(told["text"], told["data"])

    def facts(self) -> list[str]:
        """Return the seeds of `chaos`, the last faults, and the last events about the test's topics and clients."""
        events = list(self._faults) + list(self._facts)
        return [f"chaos with seed {seed}" for seed in self._seeds] + [_line(event) for event in events]

    def keep(self, name: str = "cluster") -> Path:
        """Write what the cluster saw to a file, which `kafkarium open` shows.

        It is in the folder that the variable KAFKARIUM_RECORDINGS names, or in one for temporary files.
        """
        with self._answer("GET", "/recording") as response:
            recording = response.read()
        folder = _recordings_folder()
        prefix = re.sub(r"[^\w.-]+", "-", name)[:NAME_MAX]
        file, path = tempfile.mkstemp(".krec", f"{prefix}-", folder)
        with open(file, "wb") as kept:
            kept.write(recording)
        return Path(path)

    def stop(self) -> None:
        """End the cluster, and wait until nothing is left of it."""
        assert self._process.stdin and self._process.stdout
        self._process.stdin.close()
        # A process that the test has forked keeps the other end of that pipe open.
        self._process.terminate()
        try:
            self._process.wait(END_PATIENCE_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        if hasattr(self, "_reader"):
            self._reader.join()
        self._process.stdout.close()
        self._said.close()

    def __repr__(self) -> str:
        """Tell where it is, as a failed test shows it."""
        return f"<Cluster at {self.bootstrap}>"

    def __enter__(self) -> Cluster:
        """Give the cluster to the block."""
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        """End the cluster with the block."""
        self.stop()

    def _brokers(self, line: str) -> str:
        return " ".join(map(str, self.run(line).data["brokers"]))

    def _events(self) -> Iterator[dict[str, Any]]:
        assert self._process.stdout
        for line in self._process.stdout:
            event = json.loads(line)
            if event["event"] == "host":
                self._faults.append(event)
            elif not INTERNAL_TOPIC.fullmatch(str(event.get("partition", event.get("topic")))):
                self._facts.append(event)
            yield event

    def _ask(self, method: str, path: str, body: object = None) -> Any:
        with self._answer(method, path, body) as response:
            return json.load(response)

    @contextmanager
    def _answer(self, method: str, path: str, body: object = None) -> Iterator[HTTPResponse]:
        connection = HTTPConnection(self.http.removeprefix("http://"))
        try:
            connection.request(method, path, json.dumps(body), {"Content-Type": "application/json"})
            response = connection.getresponse()
            if response.status != 200:
                raise KafkariumError(f"{path}: {json.load(response)['error']}")
            yield response
        except (OSError, HTTPException) as error:
            raise KafkariumError(f"the cluster does not answer ({error}): {self._last_words()}") from error
        finally:
            connection.close()

    def _last_words(self) -> str:
        if self._said.closed:
            return "it was stopped"
        said = self._said.fileno()
        return os.pread(said, os.fstat(said).st_size, 0).decode(errors="replace").strip()


def start(*options: str) -> Cluster:
    """Give a `with` block a cluster, with options of `kafkarium serve`: three brokers unless they say otherwise."""
    return Cluster(*options)


def _program() -> str:
    """Find kafkarium: where KAFKARIUM says, in this Python's environment, or on the path."""
    told = os.environ.get("KAFKARIUM")
    found = shutil.which(told or "kafkarium", path=None if told else _path())
    if found:
        return found
    if told:
        raise KafkariumError(f"KAFKARIUM={told} is no program")
    install = "run `cargo install --path .` in its checkout"
    raise KafkariumError(f"there is no kafkarium here: {install}, or name it in KAFKARIUM")


def _path() -> str:
    return os.pathsep.join([sysconfig.get_path("scripts"), os.environ.get("PATH", os.defpath)])


def _duration(seconds: float) -> str:
    return f"{round(seconds * 1000)}ms"


def _line(fact: dict[str, Any]) -> str:
    """Write a fact as people read it: `   1.204 s  isr_changed  broker=1 isr=[1,2] partition=orders-0`."""
    name = fact.get("fact", fact["event"])
    left_out = {"at_ms", "event", "fact", "sentence", "id", "cause"}
    told = {key: value for key, value in fact.items() if key not in left_out and value is not None}
    fields = [f"{key}={_plain(value)}" for key, value in told.items()]
    return f"{fact.get('at_ms', 0) / 1000:8.3f} s  {name}  {' '.join(fields)}"


def _plain(value: object) -> str:
    return value if isinstance(value, str) else json.dumps(value, separators=(",", ":"))


def _recordings_folder() -> Path:
    """Create the folder for recordings. If another user has the usual one, it is a new folder beside it."""
    if named := os.environ.get("KAFKARIUM_RECORDINGS"):
        Path(named).mkdir(parents=True, exist_ok=True)
        return Path(named)

    usual = Path(tempfile.gettempdir(), "kafkarium")
    with suppress(OSError):
        usual.mkdir(mode=0o700, exist_ok=True)
        if not usual.is_symlink() and usual.stat().st_uid == os.geteuid():
            return usual
    return Path(tempfile.mkdtemp(prefix="kafkarium-"))
