"""Apache Kafka on this machine: nodes that can be killed, stopped, suspended and started again, also by another process than the one that
started them. All that is known of them is in a folder: their settings, process ids, logs and data."""

import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import sys
import time
from pathlib import Path

START_TIMEOUT_S = 180
STOP_TIMEOUT_S = 60
CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qk"
KEY_PASSWORD = "not-a-secret"
# As in a cluster of kafkarium's own.
VOTERS_MAX = 3
FIRST_CONTROLLER_ID = 101
# Small, since several share a machine with what is tested.
JVM = ["java", "-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]
# What Kafka's own scripts start a broker with: for measures, since the other one starts sooner and is slower once it runs.
SERVER_JVM = [
    "java", "-server", "-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:+ExplicitGCInvokesConcurrent", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
]
SETTINGS = {
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "num.partitions": 3,
    "offsets.topic.replication.factor": 3,
    "offsets.topic.num.partitions": 5,
    "transaction.state.log.replication.factor": 3,
    "transaction.state.log.num.partitions": 5,
    "group.initial.rebalance.delay.ms": 0,
    "log.cleaner.dedupe.buffer.size": 4 << 20,
    "log.cleaner.io.buffer.size": 64 << 10,
}


def wait_until(what, condition, timeout_s):
    """Asks again and again until it is so; gives what the condition gave."""
    deadline, pause = time.monotonic() + timeout_s, 0.001
    while True:
        found = condition()
        if found:
            return found
        if time.monotonic() > deadline:
            raise TimeoutError(f"not within {timeout_s} s: {what}")
        time.sleep(pause)
        pause = min(2 * pause, 0.05)


def free_ports(count):
    sockets = [socket.socket() for _ in range(count)]
    try:
        for one in sockets:
            one.bind(("127.0.0.1", 0))
        return [one.getsockname()[1] for one in sockets]
    finally:
        for one in sockets:
            one.close()


def brokers_named(port):
    """How many brokers a node names to its clients; 0 while it does not answer (Metadata, version 0)."""
    request = struct.pack(">hhihi", 3, 0, 0, -1, 0)
    try:
        with socket.create_connection(("127.0.0.1", port), 5) as connection:
            connection.sendall(struct.pack(">i", len(request)) + request)
            answer = b""
            while len(answer) < 12:
                more = connection.recv(12 - len(answer))
                if not more:
                    return 0
                answer += more
            return struct.unpack(">iii", answer)[2]
    except OSError:
        return 0


def runs(pid):
    """Whether a process runs; one that has ended and that nobody has asked about does not."""
    try:
        os.kill(pid, 0)
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except ProcessLookupError:
        return False
    except FileNotFoundError:
        # A system without /proc, or it has ended just now.
        return not Path("/proc/self").exists()


class Nodes:
    """The nodes in a folder that `lay_out` has filled."""

    def __init__(self, folder):
        self.folder = Path(folder)
        plan = json.loads((self.folder / "plan.json").read_text())
        self.commands = plan["commands"]
        self.ports = {int(node): port for node, port in plan["ports"].items()}
        self.secure_ports = {int(node): port for node, port in plan["secure_ports"].items()}
        self.bootstrap = ",".join(f"127.0.0.1:{port}" for port in self.ports.values())
        self.secure_bootstrap = ",".join(f"127.0.0.1:{port}" for port in self.secure_ports.values())
        self.certificate = self.folder / "certificate.pem"

    def end_with_us(self):
        """Has the nodes end when this process has, however it ends."""
        script = "import sys; from harness.kafka import Nodes; sys.stdin.read(); Nodes(sys.argv[1]).down()"
        environment = dict(os.environ, PYTHONPATH=str(Path(__file__).resolve().parent.parent))
        words = [sys.executable, "-B", "-c", script, self.folder]
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, "start_new_session": True}
        # It reads until we are gone.
        self.heir = subprocess.Popen(words, stdin=subprocess.PIPE, env=environment, **quiet)
        return self

    def process(self, node):
        """The id of a node's process, or None if it has ended."""
        file = self.folder / f"{node}.pid"
        pid = int(file.read_text()) if file.exists() else None
        return pid if pid and runs(pid) else None

    def signal(self, node, number):
        pid = self.process(node)
        if pid is None:
            raise RuntimeError(f"node {node} does not run")
        os.kill(pid, number)
        return pid

    def kill(self, node):
        pid = self.signal(node, signal.SIGKILL)
        wait_until(f"node {node} is dead", lambda: not runs(pid), STOP_TIMEOUT_S)

    def stop(self, node):
        """In order: it hands its partitions over."""
        pid = self.signal(node, signal.SIGTERM)
        wait_until(f"node {node} has ended", lambda: not runs(pid), STOP_TIMEOUT_S)

    def suspend(self, node):
        self.signal(node, signal.SIGSTOP)

    def resume(self, node):
        self.signal(node, signal.SIGCONT)

    def launch(self, node):
        """Begins a process that is nobody's child, so that it does not matter who ends first."""
        if self.process(node) is not None:
            raise RuntimeError(f"node {node} runs already")
        log, pid = self.folder / f"{node}.log", self.folder / f"{node}.pid"
        script = 'log="$1" pid="$2"; shift 2; "$@" >>"$log" 2>&1 </dev/null & echo $! >"$pid"'
        subprocess.run(["sh", "-c", script, "sh", log, pid, *self.commands[str(node)]], check=True, start_new_session=True)

    def answers(self, node, brokers=1):
        if self.process(node) is None:
            raise RuntimeError(f"node {node} has ended:\n{(self.folder / f'{node}.log').read_text(errors='replace')[-2000:]}")
        return brokers_named(self.ports[node]) >= brokers

    def start(self, node):
        """Starts a node and waits until it answers clients, if it is a broker."""
        self.launch(node)
        if node in self.ports:
            wait_until(f"node {node} answers", lambda: self.answers(node), START_TIMEOUT_S)

    def start_all(self):
        """Starts every node and waits until each knows all."""
        for node in self.commands:
            self.launch(node)
        for node in self.ports:
            wait_until(f"node {node} knows the others", lambda: self.answers(node, len(self.ports)), START_TIMEOUT_S)

    def down(self):
        """Kills every node and removes all that there is of them."""
        for node in self.commands:
            if self.process(node) is not None:
                self.kill(node)
        shutil.rmtree(self.folder, ignore_errors=True)


def make_certificate(folder):
    """A key for 127.0.0.1, and its certificate alone for whoever is to believe it."""
    store = ["-alias", "kafka", "-keystore", folder / "key.p12", "-storetype", "PKCS12", "-storepass", KEY_PASSWORD]
    key = ["-genkeypair", "-keyalg", "EC", "-groupname", "secp256r1", "-validity", "3650", "-dname", "CN=kafka", "-ext", "san=ip:127.0.0.1"]
    for words in (["keytool", *key, *store], ["keytool", "-exportcert", "-rfc", "-file", folder / "certificate.pem", *store]):
        subprocess.run(words, check=True, stdin=subprocess.DEVNULL, capture_output=True, timeout=START_TIMEOUT_S)


def secure_settings(folder, has_zookeeper):
    """A second listener, with TLS and a login, and an authorizer that lets those of the first do everything."""
    authorizer = "kafka.security.authorizer.AclAuthorizer" if has_zookeeper else "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    return {
        "sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "delegation.token.secret.key": KEY_PASSWORD,
        "listener.name.secure.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
        "ssl.keystore.type": "PKCS12",
        "ssl.keystore.location": folder / "key.p12",
        "ssl.keystore.password": KEY_PASSWORD,
        "authorizer.class.name": authorizer,
        "super.users": "User:ANONYMOUS",
    }


def lay_out(folder, jars, count=3, has_zookeeper=False, is_secure=False, settings=None, jvm=None, dedicated_controllers=0):
    """Writes what nodes need: each is a broker and, without ZooKeeper or dedicated controllers, the first three are voters too; `settings` are Kafka's, beyond ours, and `jvm` runs the nodes."""
    folder = Path(folder)
    folder.mkdir(parents=True, exist_ok=True)
    nodes = range(1, count + 1)
    ports = free_ports(3 * count + dedicated_controllers + 1)
    controllers = dict(enumerate(ports[3 * count : -1], FIRST_CONTROLLER_ID))
    plain, secure, inner = ports[:count], ports[count : 2 * count], ports[2 * count : 3 * count]
    java = [*JVM, "-cp", f"{jars}/*"]
    server = [*(jvm or JVM), "-cp", f"{jars}/*"]
    common = dict(SETTINGS)
    if count < 3:
        common |= {key: count for key in SETTINGS if key.endswith("replication.factor")} | {"min.insync.replicas": 1}
    common |= settings or {}
    protocols = "PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL"
    commands = {}
    if has_zookeeper:
        common |= {"zookeeper.connect": f"127.0.0.1:{ports[-1]}", "listener.security.protocol.map": protocols}
        config = folder / "zookeeper.properties"
        config.write_text(f"dataDir={folder / 'zookeeper'}\nclientPort={ports[-1]}\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n")
        commands["0"] = [*java, "org.apache.zookeeper.server.ZooKeeperServerMain", str(config)]
    else:
        voters = ",".join(f"{node}@127.0.0.1:{port}" for node, port in controllers.items() or list(zip(nodes, inner))[:VOTERS_MAX])
        common |= {"controller.quorum.voters": voters, "controller.listener.names": "CONTROLLER"}
        common |= {"listener.security.protocol.map": f"{protocols},CONTROLLER:PLAINTEXT"}
    if is_secure:
        make_certificate(folder)
        common |= secure_settings(folder, has_zookeeper) | (settings or {})

    def configure(node, own):
        properties = folder / f"{node}.properties"
        properties.write_text("".join(f"{key}={value}\n" for key, value in (common | own).items()))
        commands[str(node)] = [*server, "kafka.Kafka", str(properties)]

    for node, port in controllers.items():
        listeners = dict.fromkeys(["listeners", "advertised.listeners"], f"CONTROLLER://127.0.0.1:{port}")
        configure(node, {"node.id": node, "log.dirs": folder / f"data-{node}", "process.roles": "controller"} | listeners)
    for node in nodes:
        clients = f"PLAINTEXT://127.0.0.1:{plain[node - 1]}"
        clients += f",SECURE://127.0.0.1:{secure[node - 1]}" if is_secure else ""
        votes = not has_zookeeper and not controllers and node <= VOTERS_MAX
        controller = f",CONTROLLER://127.0.0.1:{inner[node - 1]}" if votes else ""
        own = {"broker.id" if has_zookeeper else "node.id": node, "log.dirs": folder / f"data-{node}"}
        own |= {} if has_zookeeper else {"process.roles": "broker,controller" if votes else "broker"}
        own |= {"listeners": clients + controller, "advertised.listeners": clients}
        configure(node, own)
    if not has_zookeeper:
        format_disks(folder, java, [*controllers, *nodes])
    plan = {"commands": commands, "ports": dict(zip(nodes, plain)), "secure_ports": dict(zip(nodes, secure)) if is_secure else {}}
    (folder / "plan.json").write_text(json.dumps(plan))
    return Nodes(folder)


def format_disks(folder, java, nodes):
    """Formats the first node's disk; the others differ from it in the node's id and the disk's own, which Kafka writes if it is missing."""
    words = [*java, "kafka.tools.StorageTool", "format", "--cluster-id", CLUSTER_ID, "--config", folder / f"{nodes[0]}.properties"]
    subprocess.run(words, check=True, stdin=subprocess.DEVNULL, capture_output=True, timeout=START_TIMEOUT_S)
    for node in nodes[1:]:
        disk = folder / f"data-{node}"
        shutil.copytree(folder / f"data-{nodes[0]}", disk)
        lines = (disk / "meta.properties").read_text().splitlines()
        kept = [line for line in lines if not line.startswith(("node.id", "directory.id"))]
        (disk / "meta.properties").write_text("\n".join([*kept, f"node.id={node}", ""]))
