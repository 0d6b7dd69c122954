"""Lessons of kafkarium played on Apache Kafka, a case each: where Kafka does otherwise than a lesson says, the lesson or our engine is wrong.

Kafka runs in the network namespaces of `contrib/kafka-nodes`, so nodes can be killed and links cut. Lessons that need more, or another number of
brokers, are listed in the log with the reason.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from contract import Report

NODES = Path(__file__).resolve().parents[3] / "contrib" / "kafka-nodes" / "nodes"
JARS, CONTROLLERS = sys.argv.pop(1), int(sys.argv.pop(1))
KAFKARIUM = os.environ["KAFKARIUM"]
# Some of Kafka's times are shorter here, so that what a lesson waits for comes within a minute.
SETTINGS = {"replica.lag.time.max.ms": 10_000, "log.retention.check.interval.ms": 1_000, "log.cleaner.backoff.ms": 500}
# The lessons share one cluster, whose timer would move leaders in the middle of one.
SETTINGS["leader.imbalance.check.interval.seconds"] = 86_400


def play(bootstrap, environment, report):
    """Plays the chosen lessons and tells of each."""
    command = f"'{NODES}' {{verb}} {{id}} {{peer}}"
    # The cluster is this test's own, so the lessons may also change its internal topics.
    options = ["--check", "--attached", "--operate", "-b", bootstrap, "--node-command", command]
    words = [NODES, "run", KAFKARIUM, "play", *options, *report.chosen]
    process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, env=environment)
    name, said, is_whole = None, [], False
    for line in process.stdout:
        is_whole |= line.startswith("lessons on")
        begins = line.startswith(("ok ", "NO ", "-- ", "lessons on"))
        if begins and name:
            report.tell(name, AssertionError(" ".join(said)))
        if begins:
            name, said = (line.split()[1], []) if line.startswith("NO ") else (None, [])
        else:
            said.append(line.strip())
        if line.startswith("ok "):
            report.tell(line.split()[1])
        elif not name:
            print(line, end="", flush=True)
    if name:
        report.tell(name, AssertionError(" ".join(said)))
    if process.wait() not in (0, 1) or not is_whole:
        report.tell("all", AssertionError(f"it ended early with exit code {process.returncode}"))


def main():
    report = Report()
    if KAFKARIUM:
        with tempfile.TemporaryDirectory(prefix="kafka-lessons-") as folder:
            environment = dict(os.environ, KAFKA_JARS=JARS, KAFKA_FOLDER=str(Path(folder) / "kafka"))
            options = ["--dedicated-controllers", str(CONTROLLERS)] if CONTROLLERS else []
            options += [f"{key}={value}" for key, value in SETTINGS.items()]
            # This ends the nodes when its input closes, which also happens if this process is killed.
            with subprocess.Popen(["sh", "-c", 'cat; exec "$0" down', NODES], stdin=subprocess.PIPE, env=environment, start_new_session=True):
                started = subprocess.run([NODES, "up", *options], env=environment, stdout=subprocess.PIPE, text=True, check=True)
                play(started.stdout.strip(), environment, report)
    report.done()


if __name__ == "__main__":
    main()
