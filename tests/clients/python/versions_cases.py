"""Operating an older Apache Kafka while one of its brokers is killed: `status`, the console and each operator's command.

Every change is read back with the Admin client of librdkafka.
"""

import sys
from collections.abc import Callable

from confluent_kafka import ConsumerGroupTopicPartitions
from confluent_kafka.admin import AdminClient, ConfigResource

from attached_kit import KAFKARIUM, SOON_S, Stage, begin_transaction, until
from contract import FIRE_SECONDS, Report, equal

JARS = sys.argv.pop(1)
TELLER = sys.argv.pop(1).split("\x1f")
HAS_ZOOKEEPER = "tools-2." in JARS
# The broker that is down during all cases but the last.
KILLED = 3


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
    """It is degraded, and finds the partition that refuses writes, also before Kafka 3.7."""
    text = stage.run("status", "--why", code=1)
    equal(text, True, "strict-0" in text and "min.insync.replicas" in text)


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


def main() -> None:
    report = Report()
    cases = [case for case in (status, console, topics, config, groups, moves, access, quorum, recovery) if report.wanted(case.__name__)]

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
