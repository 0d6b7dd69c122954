"""Cases of Prometheus: it reads the metrics of a cluster that is hosted and of the same one as seen from outside, and evaluates the alert rules
that come with kafkarium while a broker dies.

The cluster is one of its own: the others' is not served over HTTP.
"""

import json
import os
import signal
import socket
import subprocess
import tempfile
import urllib.parse
import urllib.request
from contextlib import ExitStack
from pathlib import Path

from contract import Report, equal, eventually

report = Report()
ROOT = Path(__file__).resolve().parents[3]
KAFKARIUM = os.environ["KAFKARIUM"]
TIMEOUT_S = 60

CONFIG = """
global: {{scrape_interval: 1s, scrape_timeout: 1s, evaluation_interval: 1s}}
rule_files: ["{rules}"]
scrape_configs:
  - job_name: hosted
    static_configs: [{{targets: ["{hosted}"]}}]
  - job_name: attached
    static_configs: [{{targets: ["{attached}"]}}]
"""


def get(url):
    with urllib.request.urlopen(url, timeout=TIMEOUT_S) as answer:
        return json.load(answer)


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


class World:
    """A cluster, an exporter for it as for anybody's, and Prometheus reading both; all gone afterwards."""

    def __init__(self, stack):
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="kafkarium-prometheus-")))
        self.stack = stack
        ready = self.folder / "ready"
        self.start("serve", KAFKARIUM, "serve", "--ephemeral", "--port=0", "--http=0", f"--ready-file={ready}")
        eventually("the cluster is ready", ready.exists)
        bootstrap, self.http = ready.read_text().split()
        self.start("attach", KAFKARIUM, "attach", "-b", bootstrap, "--http=0", "--output=json")
        attached = eventually_some("the exporter answers", self.attached)
        port = free_port()
        config = CONFIG.format(rules=ROOT / "contrib/prometheus/alerts.yml", hosted=bare(self.http), attached=bare(attached))
        (self.folder / "prometheus.yml").write_text(config)
        self.start(
            "prometheus", "prometheus", f"--config.file={self.folder}/prometheus.yml", f"--storage.tsdb.path={self.folder}/data",
            f"--web.listen-address=127.0.0.1:{port}",
        )
        self.prometheus = f"http://127.0.0.1:{port}"
        eventually("Prometheus is ready", lambda: answers(f"{self.prometheus}/-/ready"))

    def start(self, name, *words):
        environment = dict(os.environ, XDG_RUNTIME_DIR=str(self.folder), HOME=str(self.folder))
        out = self.stack.enter_context(open(self.folder / f"{name}.out", "wb"))
        process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=out, env=environment, cwd=self.folder)
        self.stack.callback(stop, process)

    def attached(self):
        lines = (self.folder / "attach.out").read_text().splitlines()
        return json.loads(lines[0])["http"] if lines else None

    def command(self, line):
        request = urllib.request.Request(
            f"{self.http}/command", json.dumps({"line": line}).encode(), {"Content-Type": "application/json"}
        )
        told = get(request)
        if not told["ok"]:
            raise AssertionError(f"{line}: {told['text']}")

    def query(self, expression):
        """What an expression comes to, by job."""
        told = get(f"{self.prometheus}/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
        return {one["metric"].get("job"): float(one["value"][1]) for one in told["data"]["result"]}

    def alerts(self):
        """The alerts whose condition holds, whether or not for long enough."""
        told = get(f"{self.prometheus}/api/v1/alerts")
        return {one["labels"]["alertname"] for one in told["data"]["alerts"]}


def bare(url):
    return url.removeprefix("http://")


def answers(url):
    try:
        with urllib.request.urlopen(url, timeout=TIMEOUT_S) as answer:
            return answer.status == 200
    except OSError:
        return False


def eventually_some(what, find):
    found = []
    eventually(what, lambda: found.append(find()) or found[-1])
    return found[-1]


def stop(process):
    process.send_signal(signal.SIGTERM)
    try:
        process.wait(TIMEOUT_S)
    except subprocess.TimeoutExpired:
        process.kill()


def both(value):
    return {"hosted": value, "attached": value}


def rules_hold():
    """Runs the unit tests of the rules, which have metrics that are absent or disappear."""
    tested = subprocess.run(["promtool", "test", "rules", "alerts_test.yml"], cwd=ROOT / "contrib/prometheus", capture_output=True, text=True, check=False)
    equal(tested.stdout + tested.stderr, 0, tested.returncode)


report.run("absent-metrics", rules_hold)

with ExitStack() as stack:
    world = World(stack)

    world.command("topic create orders --partitions 1 --replicas 3")

    def scraped():
        world.command("produce orders --count 100")
        world.command("consume orders --group billing --max 60")
        eventually("both are up", lambda: world.query("up") == both(1))
        eventually("all offsets are read", lambda: world.query('kafka_topic_partition_current_offset{topic="orders"}') == both(100))
        eventually("the lag is read", lambda: world.query('kafka_consumergroup_lag_sum{consumergroup="billing"}') == both(40))
        equal("brokers", both(3), world.query("kafka_brokers"))
        rules = [rule for group in get(f"{world.prometheus}/api/v1/rules")["data"]["groups"] for rule in group["rules"]]
        eventually("the rules are evaluated", lambda: world.query("count by (job) (kafka_brokers)") == both(1))
        equal("rules that are wrong", [], [rule["name"] for rule in rules if rule["health"] == "err"])

    def alerted():
        eventually("nothing is wrong", lambda: world.query("up") == both(1) and not world.alerts())
        world.command("kill leader of orders-0")
        eventually("a dead broker is told of", lambda: {"KafkaBrokerLost", "KafkaUnderReplicated"} <= world.alerts())
        equal("alerts that are wrong", set(), world.alerts() & {"KafkaWritesRefused"})
        world.command("start killed")
        world.command("wait under-replicated = 0 --within 60s")
        eventually("nothing is wrong any more", lambda: not world.alerts())

    report.run("scrape", scraped)
    report.run("alerts", alerted)
report.done()
