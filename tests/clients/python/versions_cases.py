"""Operating an older Apache Kafka while one of its brokers is killed: `status`, the console and each operator's command.

Every change is read back with the Admin client of librdkafka.
"""

import subprocess
import sys
from collections.abc import Callable

from confluent_kafka import ConsumerGroupTopicPartitions, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, OffsetSpec

from attached_kit import KAFKARIUM, SOON_S, Stage, begin_transaction, until
from contract import FIRE_SECONDS, Report, equal

JARS = sys.argv.pop(1)
TELLER = sys.argv.pop(1).split("\x1f")
HAS_ZOOKEEPER = "tools-2." in JARS
# The broker that is down until the case `recovery`.
KILLED = 3
# The node that runs ZooKeeper.
ZOOKEEPER = 0


def replicas(admin: AdminClient, topic: str) -> list[list[int]]:
    """The replicas of each partition."""
    partitions = admin.list_topics(timeout=SOON_S).topics[topic].partitions
    return [partitions[number].replicas for number in sorted(partitions)]


def await_equal(what: str, expected: object, read: Callable[[], object]) -> None:
    until(what, lambda: equal(what, expected, read()))


def kill_broker(stage: Stage) -> None:
    """Creates what the cases need while all brokers run, and then kills one."""
    stage.run("topics", "create", "orders", "--assignment", "3:1:2,1:2:3")
    stage.run("topics", "create", "strict", "--assignment", "1:3", "--set", "min.insync.replicas=2")
    stage.produce("orders", 10)
    stage.run("consume", "orders", "--group", "billing", "--max", "10")
    begin_transaction(stage, "first", "strict").abort_transaction(SOON_S)
    until("the cluster is healthy", stage.status)

    stage.nodes.kill(KILLED)
    await_equal("the ISR", [1, 2], lambda: stage.partitions("orders")["orders-0"][1])


def status(stage: Stage, _: AdminClient) -> None:
    """It is degraded, and finds the partition that refuses writes, also before Kafka 3.7. With ZooKeeper it says that it cannot."""
    text = stage.run("status", "--why", code=1)
    equal(text, True, ("not checked" if HAS_ZOOKEEPER else "strict-0") in text and "min.insync.replicas" in text)


def console(stage: Stage, _: AdminClient) -> None:
    await_equal("the leaders", [1, 1], lambda: [state[0] for state in stage.partitions("orders").values()])
    stage.console("wait lag billing = 0 --within 30s", "expect alive = 2")


def topics(stage: Stage, admin: AdminClient) -> None:
    stage.run("topics", "create", "new", "--partitions", "1", "--replicas", "2")
    stage.run("topics", "alter", "new", "--partitions", "2")
    await_equal("the replicas", [[1, 2], [1, 2]], lambda: [sorted(ids) for ids in replicas(admin, "new")])

    stage.run("topics", "delete", "new")
    await_equal("the topic exists", False, lambda: "new" in admin.list_topics(timeout=SOON_S).topics)


def config(stage: Stage, admin: AdminClient) -> None:
    stage.run("config", "alter", "topic", "orders", "--set", "retention.ms=123456789")

    resource = ConfigResource(ConfigResource.Type.TOPIC, "orders")
    await_equal("retention.ms", "123456789", lambda: admin.describe_configs([resource])[resource].result(SOON_S)["retention.ms"].value)


def groups(stage: Stage, admin: AdminClient) -> None:
    stage.run("group", "reset", "billing", "orders", "--to", "earliest", "--execute")
    offsets = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions("billing")])["billing"].result(SOON_S)
    equal("the offsets", {0}, {partition.offset for partition in offsets.topic_partitions})

    missing = stage.run("group", "describe", "nobody", code=1)
    equal(missing, False, "UNSUPPORTED_VERSION" in missing)


def moves(stage: Stage, admin: AdminClient) -> None:
    stage.run("topics", "create", "moved", "--assignment", "1,1", "--set", "min.insync.replicas=1")
    stage.run("reassign", "start", "moved-0", "--to", "2")
    await_equal("the replicas", [[2], [1]], lambda: replicas(admin, "moved"))
    stage.run("reassign", "list")


def access(stage: Stage, _: AdminClient) -> None:
    stage.run("acls", "add", "User:ann", "Read", "topic", "absent")
    await_equal("the ACL is listed", True, lambda: "User:ann" in stage.run("acls", "list"))

    stage.run("quotas", "set", "--user", "ann", "producer_byte_rate=1000000")
    await_equal("the quota is listed", True, lambda: "ann" in stage.run("quotas", "list"))
    stage.run("users", "list")


def quorum(stage: Stage, _: AdminClient) -> None:
    """ZooKeeper has no quorum to describe, and transactions can be listed only from Kafka 3.0 on."""
    for words in (["quorum", "describe"], ["transaction", "list"]):
        text = stage.run(*words, code=1 if HAS_ZOOKEEPER else 0)
        equal(text, HAS_ZOOKEEPER, "does not serve" in text)


def recovery(stage: Stage, admin: AdminClient) -> None:
    """The broker returns, gets its leaders back, gives them up again, and gets a share of another topic."""
    stage.nodes.start(KILLED)
    until("the cluster is healthy", stage.status)

    stage.run("elect", "preferred")
    await_equal("the leader", KILLED, lambda: stage.partitions("orders")["orders-0"][0])

    stage.run("drain", str(KILLED), "--leaders")
    await_equal("it has another leader", True, lambda: stage.partitions("orders")["orders-0"][0] in (1, 2))

    stage.run("topics", "create", "piled", "--assignment", "1,1,1", "--set", "min.insync.replicas=1")
    stage.run("spread", "piled")
    await_equal("the replicas", [[1], [2], [3]], lambda: sorted(replicas(admin, "piled")))


def old_format(stage: Stage, admin: AdminClient) -> None:
    """Records in the format of Kafka 0.10 are an error."""
    stage.run("topics", "create", "legacy", "--assignment", "1:2", "--set", "message.format.version=0.10.2")
    stage.run("produce", "legacy", "--acks", "1", "--count", "5")
    # With acks=1, the topic is empty for consumers until the follower has fetched the records.
    partition = TopicPartition("legacy", 0)
    await_equal("the high watermark", 5, lambda: admin.list_offsets({partition: OffsetSpec.latest()})[partition].result(SOON_S).offset)

    text = stage.run("consume", "legacy", "--from", "earliest", "--max", "5", code=1)
    equal(text, True, "v1 (Kafka 0.10) at offset 0" in text)


def blocked_threads(stage: Stage) -> list[int]:
    """How many request threads of each running broker wait for ZooKeeper."""
    processes = filter(None, map(stage.nodes.process, stage.nodes.ports))
    dumps = [subprocess.check_output(["jstack", str(process)], text=True, timeout=SOON_S) for process in processes]
    return [sum("request-handler" in thread and "ZooKeeperClient" in thread for thread in dump.split("\n\n")) for dump in dumps]


def zookeeper_down(stage: Stage, _: AdminClient) -> None:
    """Short commands block no request thread, and a program that polls blocks one."""
    stage.nodes.kill(ZOOKEEPER)
    for _run in range(3):
        subprocess.run(stage.words(["status"]), capture_output=True, timeout=SOON_S, check=False)
        stage.console("wait alive >= 2")
        stage.run("produce", "orders", "--acks", "1", lines="x\n")
        stage.run("consume", "orders", "--from", "earliest", "--max", "1")
    equal("the blocked threads", 0, sum(blocked_threads(stage)))

    text = stage.console("quota list", "user list", "config describe topic orders", code=1)
    equal(text, True, "ZooKeeper may be down" in text)
    equal("the most blocked threads of a broker", 1, max(blocked_threads(stage)))


def main() -> None:
    report = Report()
    of_zookeeper = (old_format, zookeeper_down) if HAS_ZOOKEEPER else ()
    all_cases = (status, console, topics, config, groups, moves, access, quorum, recovery, *of_zookeeper)
    cases = [case for case in all_cases if report.wanted(case.__name__)]

    if cases and KAFKARIUM and not FIRE_SECONDS:
        stage = Stage(JARS, TELLER)
        try:
            kill_broker(stage)
            admin = AdminClient({"bootstrap.servers": stage.nodes.bootstrap, "log_level": 0})
            for case in cases:
                report.run(case.__name__, lambda case=case: case(stage, admin))
        finally:
            stage.close()
    report.done()


if __name__ == "__main__":
    main()
