"""The kit against a real cluster."""

import os
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

import pytest
from confluent_kafka import Producer

from pytest_kafkarium import Cluster, KafkariumError, start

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
    assert kafka.ledger("orders").lost == 3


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
