"""The kit against a real cluster."""

import json
import multiprocessing
import os
import signal
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.request import ProxyHandler, Request, build_opener

import pytest
from confluent_kafka import Producer

from pytest_kafkarium import Cluster, KafkariumError, Ledger, LostOffsetRange, NewRecord, RecordPosition, start

pytest_plugins = ["pytester"]


def place_order(bootstrap: str) -> None:
    errors = []
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
    producer.produce("orders", "two coffees", on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(30) == 0
    assert errors == [None]


def test_orders_survive(kafka: Cluster) -> None:
    kafka.topic("orders", partitions=3)
    with kafka.killed("leader of orders-0"):
        kafka.wait("alive = 2")
        place_order(kafka.bootstrap)
    kafka.wait("isr orders-0 = 1,2,3", within=30)
    assert (kafka.ledger("orders").acked, kafka.ledger("orders").lost) == (1, 0)


def test_a_loss_is_seen(kafka: Cluster) -> None:
    kafka.topic("orders", replicas=1)
    kafka.run("produce orders --count 3")
    assert kafka.ledger("orders").lost == 0
    # Without power a broker's memory is empty, and nobody else has a copy.
    kafka.run("powerloss leader of orders-0")
    with pytest.raises(KafkariumError, match=r"3 of 3 records .* cannot be looked"):
        kafka.ledger("orders", within=0.1)
    kafka.run("start killed")
    kafka.wait("leader orders-0 != none")
    assert kafka.ledger("orders") == Ledger(acked=3, lost=3)
    assert kafka.losses("orders") == [LostOffsetRange(partition=0, first_offset=0, last_offset=2)]


def test_a_topic_has_its_settings(kafka: Cluster) -> None:
    kafka.topic("orders", settings={"cleanup.policy": "compact, delete", "unclean.leader.election.enable": True})
    assert "unclean.leader.election.enable" in kafka.run("config describe topic orders").text
    with pytest.raises(KafkariumError, match="record 1 of 1 for orders"):
        kafka.produce("orders", "a compacted topic needs a key")


def test_records_are_read_as_they_were_written(kafka: Cluster) -> None:
    kafka.topic("orders", partitions=2)
    earlier_ms = round(time.time() - 60) * 1000
    order = NewRecord('{"total": 120}', key="zoë", headers={"source": "web"}, partition=1, timestamp_ms=earlier_ms)
    others = [NewRecord(value, partition=0) for value in (b"\xff\x00", "", None)]
    assert kafka.produce("orders", order, *others)[:2] == [RecordPosition(1, 0), RecordPosition(0, 0)]
    assert [record.value_bytes for record in kafka.consume("orders")] == [b"\xff\x00", b"", None, b'{"total": 120}']
    (read,) = kafka.consume("orders", where="value.total > 100")
    assert NewRecord(read.value, read.key, read.headers, read.partition, read.timestamp_ms) == order


def test_headers_keep_their_bytes(kafka: Cluster) -> None:
    kafka.topic("orders")
    headers = {"attempts": b"\0\xff", "empty": b"", "none": None}
    kafka.produce("orders", NewRecord("tea", headers=headers))
    assert kafka.consume("orders")[0].header_bytes == headers


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_cluster_ends_in_order_while_a_forked_process_runs() -> None:
    worker = multiprocessing.get_context("fork").Process(target=signal.pause, daemon=True)
    with start("--brokers=1") as kafka:
        worker.start()
    worker.kill()
    worker.join()
    assert kafka._process.returncode != -signal.SIGKILL


def test_a_wait_ends_with_its_records_or_says_how_many_match(kafka: Cluster) -> None:
    with ThreadPoolExecutor(1) as beside:
        waiting = beside.submit(kafka.wait_for_records, "orders", "value ~ coffee", count=2, within=60)
        kafka.topic("orders")
        kafka.produce("orders", "one coffee", "tea", "two coffees")
        assert [record.value for record in waiting.result()] == ["one coffee", "two coffees"]
    with pytest.raises(KafkariumError, match="1 of 2 records match `value = tea` after 100ms"):
        kafka.wait_for_records("orders", "value = tea", count=2, within=0.1)


def test_records_are_decoded_with_the_schemas_of_the_registry(kafka: Cluster) -> None:
    with pytest.raises(KafkariumError, match="start it with --schema-registry=0"):
        _ = kafka.schema_registry
    with start("--brokers=1", "--schema-registry=0") as kafka:
        schema = {"type": "record", "name": "Order", "fields": [{"name": "total", "type": "int"}]}
        body, headers = json.dumps({"schema": json.dumps(schema)}).encode(), {"Content-Type": "application/json"}
        request = Request(f"{kafka.schema_registry}/subjects/orders-value/versions", body, headers)
        with build_opener(ProxyHandler({})).open(request) as response:
            avro = b"\0" + json.load(response)["id"].to_bytes(4, "big") + b"\x0e"
        kafka.produce("orders", avro)
        (read,) = kafka.consume("orders", "value.total = 7")
        assert read.value_bytes == avro


def test_a_fault_lasts_as_long_as_its_block(kafka: Cluster) -> None:
    def faults() -> int:
        return kafka.run("status").data["faults"]

    with kafka.suspended("controller"):
        kafka.wait("alive = 2")
    kafka.wait("alive = 3")
    with kafka.cut("1 clients"), kafka.delayed("2 3", by=0.02):
        assert faults() == 2
    assert faults() == 0
    kafka.run("kill 2")
    kafka.heal()
    kafka.restart(3)
    kafka.wait("alive = 3")
    kafka.topic("orders")
    kafka.drop("response of Produce")
    place_order(kafka.bootstrap)
    assert kafka.ledger("orders").acked == 1


def test_what_is_acknowledged_survives_faults_at_random(kafka: Cluster) -> None:
    kafka.topic("orders", partitions=3)
    with kafka.chaos(seed=4711):
        for _ in range(20):
            place_order(kafka.bootstrap)
    kafka.wait("alive = 3")
    assert kafka.run("status").data["faults"] == 0
    assert (kafka.ledger("orders").acked, kafka.ledger("orders").lost) == (20, 0)
    assert kafka.facts()[0] == "chaos with seed 4711"


def test_the_report_begins_with_the_faults_and_omits_internal_topics(kafka: Cluster) -> None:
    kafka.topic("orders")
    kafka.run("consume orders --group billing --name worker")
    kafka.wait("members billing = 1", within=30)
    with kafka.killed("leader of orders-0"):
        kafka.wait("under-replicated > 0", within=30)
    report = "\n".join(kafka.facts())
    assert report.index("broker_ended") < report.index("orders-0")
    assert "__consumer_offsets" not in report


def test_errors_say_what_the_cluster_said(kafka: Cluster) -> None:
    with pytest.raises(KafkariumError, match="`kill 9`: there is no broker 9"):
        kafka.run("kill 9")
    with pytest.raises(KafkariumError, match="alive = 4 is still false: alive is 3"):
        kafka.wait("alive = 4", within=0.1)
    with pytest.raises(KafkariumError, match="there is no topic odrers"):
        kafka.ledger("odrers")
    with pytest.raises(KafkariumError, match=r"did not start: .*--brokers"):
        start("--brokers=99")


def test_a_missing_program_is_told(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("KAFKARIUM", str(tmp_path / "nothing"))
    with pytest.raises(KafkariumError, match="nothing is no program"):
        start()
    monkeypatch.delenv("KAFKARIUM")
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(KafkariumError, match="cargo install"):
        start()


def test_a_killed_test_process_leaves_nothing_running() -> None:
    program = "import time, pytest_kafkarium as k; print(k.start().bootstrap, flush=True); time.sleep(600)"
    with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        host, port = process.stdout.readline().split(",")[0].split(":")
        socket.create_connection((host, int(port))).close()
        os.kill(process.pid, signal.SIGKILL)
    until = time.monotonic() + 30
    with pytest.raises(ConnectionRefusedError):
        while time.monotonic() < until:
            socket.create_connection((host, int(port))).close()
            time.sleep(0.02)


def test_a_failed_test_tells_what_the_cluster_saw(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KAFKARIUM_RECORDINGS", str(pytester.path / "kept"))
    pytester.makepyfile("""
        def test_that_fails(kafka):
            kafka.run("kill 2")
            kafka.wait("alive = 9", within=1)
    """)
    result = pytester.runpytest()
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(
        ["*alive is 2*", "*What the cluster `kafka` saw*", "*broker_ended*how=killed*subject=2*", "kafkarium open *"]
    )
    (recording,) = (pytester.path / "kept").glob("test_that_fails-*.krec")
    assert f"kafkarium open {recording}" in result.outlines
    assert recording.read_bytes().startswith(b"\x89KREC")


def test_a_secured_cluster_lets_its_users_in() -> None:
    with start("--secure") as kafka:
        kafka.topic("orders")
        producer = Producer(kafka.settings("app")["librdkafka"])
        errors = []
        producer.produce("orders", "two coffees", on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(30) == 0
        assert errors == [None]
        with pytest.raises(KafkariumError, match="there is no user nobody"):
            kafka.settings("nobody")
