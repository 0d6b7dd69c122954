"""Cases of kafkarium attached to Apache Kafka: what it shows and does is compared with what Kafka's own client says of the same cluster.

The cluster has three nodes and two listeners: an open one, whose users may do everything, and one with TLS, a login (SCRAM) and an authorizer.
"""

import os
import sys

from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import (
    AclBinding, AclOperation, AclPermissionType, AdminClient, ResourcePatternType, ResourceType, ScramCredentialInfo, ScramMechanism,
    UserScramCredentialUpsertion,
)

from attached_kit import KAFKARIUM, SOON_S, Facts, Member, Stage, begin_transaction, until
from contract import FIRE_SECONDS, Report, equal

JARS, TELLER = sys.argv.pop(1), sys.argv.pop(1).split("\x1f")
HAS_ZOOKEEPER = "tools-2." in JARS
FULL = os.environ.get("CLIENTS_FULL", "") not in ("", "0")
PASSWORD = "correct horse"
WHO_TESTS = "User:tester"


def names(partitions):
    """`{"orders-0": …}` of what Kafka's client tells of a topic's partitions."""
    return {f"{topic}-{number}": one for topic, told in partitions.items() for number, one in enumerate(told["partitions"])}


def same_topics(stage):
    """Every topic is listed and described as Kafka's client has it."""
    told = stage.told("topics")["topics"]
    listed = {topic["name"]: topic for topic in stage.ask("topics", "list", "--internal")}
    equal("topics", sorted(told), sorted(listed))
    for name, topic in told.items():
        if not HAS_ZOOKEEPER:
            equal(f"id of {name}", topic["id"], listed[name]["id"])
        equal(f"whether {name} is Kafka's own", topic["internal"], listed[name]["internal"])
        found = stage.ask("topics", "describe", name)["partitions"]
        as_told = lambda one: [one["leader"], one["replicas"], sorted(one["isr"]), one["start"], one["end"]]
        as_found = lambda one: [one["leader"], one["replicas"], sorted(one["isr"]), one["log_start_offset"], one["high_watermark"]]
        equal(name, [as_told(one) for one in topic["partitions"]], [as_found(one) for one in found])


def same_picture(stage, topic):
    """The console's own picture of a topic, which is put together from what every broker says."""
    told = names({topic: stage.told("topics")["topics"][topic]})
    expected = {name: (one["leader"], sorted(one["isr"]), sorted(one["replicas"]), one["end"]) for name, one in told.items()}
    equal("the picture", expected, stage.partitions(topic))


def same_groups(stage):
    """Every group: its state, who coordinates it, what each member has, and what is committed."""
    told = stage.told("groups", "topics")
    ends = names(told["topics"])
    listed = {group["group"]: group for group in stage.ask("group", "list")}
    equal("groups", sorted(told["groups"]), sorted(listed))
    for name, group in told["groups"].items():
        if not HAS_ZOOKEEPER:
            equal(f"type of {name}", group["type"], listed[name]["type"])
        found = stage.ask("group", "describe", name)
        equal(f"state of {name}", group["state"].lower(), found["state"].lower())
        equal(f"coordinator of {name}", group["coordinator"], found["coordinator"])
        equal(f"members of {name}", len(group["members"]), len(found["members"]))
        committed = {f"{one['topic']}-{one['partition']}": one["committed"] for one in found["partitions"] if one["committed"] is not None}
        equal(f"committed by {name}", group["committed"], committed)
        lag = {f"{one['topic']}-{one['partition']}": one["lag"] for one in found["partitions"] if one["committed"] is not None}
        equal(f"lag of {name}", {partition: ends[partition]["end"] - offset for partition, offset in committed.items()}, lag)


def views(stage):
    """A cluster at rest, with a group that reads."""
    stage.run("topics", "create", "views", "--partitions", "4", "--replicas", "3", "--config", "retention.ms=3600000")
    stage.produce("views", 30)
    members = [Member(stage, "readers", "views", **{"client.id": name}) for name in ("ann", "ben")]
    try:
        until("the group has read all", lambda: equal("committed", 30, sum(stage.told("groups")["groups"]["readers"]["committed"].values())))
        until("groups are the same", lambda: same_groups(stage))
        said = stage.console("wait members readers = 2", "wait state readers = stable", "groups")
        equal("the group in a line", ["readers: stable, 2 members, lag 0 records."], [line for line in said.splitlines() if line.startswith("readers: ")])
    finally:
        for member in members:
            member.leave()
    until("topics are the same", lambda: same_topics(stage))
    until("the picture is the same", lambda: same_picture(stage, "views"))
    told = stage.told("brokers", "topics", "settings", *([] if HAS_ZOOKEEPER else ["quorum"]))
    status = stage.status()
    equal("health", "healthy", status["health"])
    equal("brokers", {id: "Running" for id in told["brokers"]}, status["brokers"])
    equal("partitions", len(names(told["topics"])), status["partitions"]["all"])
    said = stage.console("config describe topic views")
    for key, value in told["settings"]["views"].items():
        equal(f"{key} is told", True, f"{key} = {value} (topic" in said)
    if not HAS_ZOOKEEPER:
        equal("controller", told["quorum"]["leader"], status["controller"])
        said = stage.console("quorum describe").splitlines()
        head = f"leader {told['quorum']['leader']} · epoch {told['quorum']['epoch']} · "
        equal("the quorum's line", True, any(line.startswith(head) for line in said))
        voters = sorted(int(line.split()[0]) for line in said if line.split()[1:2] in (["voter"], ["leader"]))
        equal("voters", told["quorum"]["voters"], voters)


def actions(stage):
    """What is changed is so for Kafka's client too; what needs a name is asked for it."""
    partitions = lambda: stage.told("topics")["topics"]["actions"]["partitions"]
    setting = lambda: stage.told("settings")["settings"]["actions"].get("retention.ms")
    stage.run("topics", "create", "actions", "--assignment", "1:2:3,2:3:1", "--config", "retention.ms=3600000")
    until("it is made", lambda: equal("replicas", [[1, 2, 3], [2, 3, 1]], [one["replicas"] for one in partitions()]))
    equal("retention", "3600000", setting())
    stage.run("topics", "alter", "actions", "--partitions", "3", "--config", "retention.ms=7200000")
    until("it has grown", lambda: equal("partitions", 3, len(partitions())))
    until("it is set", lambda: equal("retention", "7200000", setting()))
    stage.console("config alter topic actions --delete retention.ms", operates=True)
    until("it is no longer set", lambda: equal("retention", None, setting()))
    stage.run("produce", "actions", "--partition", "0", lines="a\nb\nc\nd\n")
    until("records are there", lambda: equal("end", 4, partitions()[0]["end"]))
    stage.run("topics", "delete-records", "actions-0", "--before", "3")
    until("three are gone", lambda: equal("start", 3, partitions()[0]["start"]))
    stage.run("consume", "actions", "--group", "workers", "--max", "1")
    committed = lambda: stage.told("groups")["groups"]["workers"]["committed"].get("actions-0")
    until("it is committed", lambda: equal("committed", 4, committed()))
    stage.run("group", "reset", "workers", "actions", "--to", "earliest")
    equal("a preview changes nothing", 4, committed())
    stage.run("group", "reset", "workers", "actions", "--to", "earliest", "--execute")
    until("it is reset", lambda: equal("committed", 3, committed()))
    stage.run("group", "delete", "workers")
    until("the group is gone", lambda: equal("groups", False, "workers" in stage.told("groups")["groups"]))
    refused = stage.console("topic delete actions", code=1)
    equal("it is refused without --operate", True, "--operate" in refused)
    left = stage.console("topic delete actions", "no", operates=True)
    equal("the same command of Kafka's is told", True, "kafka-topics.sh" in left and "Left as it was." in left)
    equal("it is left", True, "actions" in stage.told("topics")["topics"])
    stage.console("topic delete actions", "actions", operates=True)
    until("it is gone", lambda: equal("topics", False, "actions" in stage.told("topics")["topics"]))


def transactions(stage):
    """A transaction that hangs is seen, and aborted by its name, or in one partition by where it begins."""
    stage.run("topics", "create", "hangs", "--partitions", "1", "--replicas", "3")
    for by_name in (True, False):
        producer = begin_transaction(stage, "sleeper", "hangs")
        until("it is open", lambda: equal("state", "Ongoing", stage.told("transactions")["transactions"]["sleeper"]))
        listed = {one["transactional_id"]: one["state"] for one in stage.ask("transaction", "list")}
        equal("as it is listed", stage.told("transactions")["transactions"], listed)
        start = stage.told("producers")["producers"]["hangs-0"][0]
        how = ["sleeper"] if by_name else ["--partition", "hangs-0", "--start-offset", str(start)]
        stage.run("transaction", "abort", *how)
        until("nothing is open there", lambda: equal("open", {}, stage.told("producers")["producers"]))
        del producer
    until("a reader of what is committed gets to the end", lambda: equal("records", [], committed_records(stage, "hangs")))


def committed_records(stage, topic):
    """What somebody reads who is to see only what was committed; the reader has to get to the end."""
    consumer = Consumer({"bootstrap.servers": stage.nodes.bootstrap, "group.id": "nobody", "enable.partition.eof": True, "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    found = []
    try:
        while True:
            message = consumer.poll(SOON_S)
            if message is None:
                raise AssertionError(f"the end of {topic} is not reached")
            if message.error():
                return found
            found.append(message.value())
    finally:
        consumer.close()


def killed(stage):
    """A node is killed, and a partition moves to it meanwhile: facts, picture and moves are as Kafka's client has them, until it is back."""
    stage.run("topics", "create", "losses", "--assignment", "3:1:2,1:2:3")
    stage.run("topics", "create", "moves", "--assignment", "1:2", "--config", "min.insync.replicas=1")
    stage.produce("losses", 10)
    until("all is in sync", lambda: equal("health", "healthy", stage.status()["health"]))
    facts = Facts(stage)
    try:
        equal("it begins with", "attached", facts.first["event"])
        stage.nodes.kill(3)
        facts.until("broker 3 died", lambda fact: fact["event"] == "broker_died" and fact["broker"] == 3)
        led = facts.until("others lead", lambda fact: fact["event"] == "leader_elected")
        equal("it happened between two looks", True, led["after_ms"] < led["at_ms"])
        until("the picture is the same", lambda: same_picture(stage, "losses"))
        status = stage.status(code=1)
        equal("health", ("degraded", "Silent"), (status["health"], status["brokers"]["3"]))
        move = lambda code=0: stage.console("reassign start moves-0 --to 1,2,3", operates=True, code=code)
        if HAS_ZOOKEEPER:
            equal("a dead broker is given nothing", True, "not alive" in move(code=1))
        else:
            move()
            equal("the move", {"moves-0": {"adding": [3], "removing": []}}, stage.told("moves")["moves"])
            equal("it is listed", True, "moves-0" in stage.console("reassign list"))
            until("the picture shows it", lambda: same_picture(stage, "moves"))
        stage.nodes.start(3)
        facts.until("broker 3 is back", lambda fact: fact["event"] == "broker_up" and fact["broker"] == 3)
        if HAS_ZOOKEEPER:
            until("it is given a copy", move)
        until("the move is over", lambda: equal("moves", {}, stage.told("moves")["moves"]))
        until("it has its copy", lambda: equal("isr", [1, 2, 3], sorted(stage.told("topics")["topics"]["moves"]["partitions"][0]["isr"])))
        until("all is in sync", lambda: equal("health", "healthy", stage.status()["health"]))
    finally:
        facts.close()
    stage.console("elect preferred losses-0", operates=True)
    until("3 leads again", lambda: equal("leader", 3, stage.told("topics")["topics"]["losses"]["partitions"][0]["leader"]))
    until("the picture is the same", lambda: same_picture(stage, "losses"))


def unclean(stage):
    """Who was in sync last is dead: another one leads only when somebody says so."""
    stage.run("topics", "create", "unclean", "--assignment", "1:2", "--config", "min.insync.replicas=1")
    partition = lambda: stage.told("topics")["topics"]["unclean"]["partitions"][0]
    stage.nodes.kill(2)
    until("1 is alone", lambda: equal("isr", [1], partition()["isr"]))
    stage.produce("unclean", 1)
    stage.nodes.start(2)
    until("2 is back", lambda: equal("isr", [1, 2], sorted(partition()["isr"])))
    stage.nodes.kill(2)
    until("1 is alone", lambda: equal("isr", [1], partition()["isr"]))
    stage.produce("unclean", 1)
    stage.nodes.kill(1)
    stage.nodes.start(2)
    try:
        until("nobody leads", lambda: equal("leader", None, partition()["leader"]))
        until("the picture shows it", lambda: same_picture(stage, "unclean"))
        stage.console("elect unclean unclean-0", "unclean-0", operates=True)
        until("2 leads", lambda: equal("leader", 2, partition()["leader"]))
    finally:
        stage.nodes.start(1)


def configure(stage, user, admin):
    """Makes a user with a password, and the file that logs in with them."""
    information = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096)
    upsertion = UserScramCredentialUpsertion(user, information, PASSWORD.encode())
    for done in admin.alter_user_scram_credentials([upsertion]).values():
        done.result(SOON_S)
    lines = [
        f"bootstrap.servers={stage.nodes.secure_bootstrap}", "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512",
        f'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="{user}" password="{PASSWORD}";',
        "ssl.truststore.type=PEM", f"ssl.truststore.location={stage.nodes.certificate}",
    ]
    (stage.folder / f"{user}.properties").write_text("\n".join(lines))


def allow(admin, operation, kind, name):
    acl = AclBinding(kind, name, ResourcePatternType.LITERAL, WHO_TESTS, "*", operation, AclPermissionType.ALLOW)
    for done in admin.create_acls([acl]).values():
        done.result(SOON_S)


def rights(stage):
    """Somebody who may see one topic sees that, is told what is missing, and sees it with the right that is named."""
    admin = AdminClient({"bootstrap.servers": stage.nodes.bootstrap})
    for topic in ("seen", "hidden"):
        stage.run("topics", "create", topic, "--partitions", "2", "--replicas", "3")
    stage.produce("seen", 10)
    configure(stage, "tester", admin)
    allow(admin, AclOperation.DESCRIBE, ResourceType.TOPIC, "seen")
    list_topics = lambda: [topic["name"] for topic in stage.ask("topics", "list", user="tester")]
    until("the right is known", lambda: equal("topics", ["seen"], list_topics()))
    expected = {name: one for name, one in stage.partitions("seen").items()}
    until("the picture of it is whole", lambda: equal("seen", expected, stage.partitions("seen", user="tester")))
    until("every broker knows the user", lambda: stage.status(user="tester"))
    missing = lambda: {one["part"]: one["why"] for one in stage.status(user="tester")["not_seen"]}
    if not HAS_ZOOKEEPER:
        equal("why the quorum is missing", "CLUSTER_AUTHORIZATION_FAILED", missing()["the metadata quorum"])
        remedy = [line for line in stage.console("wait alive = 3", "status", user="tester").splitlines() if "the metadata quorum" in line]
        equal("what would show it", True, "Describe on the cluster" in remedy[0])
    refused = stage.run("topics", "create", "forbidden", "--partitions", "1", user="tester", code=1)
    equal("why it is refused", True, "AUTHORIZATION_FAILED" in refused)
    for operation in (AclOperation.DESCRIBE, AclOperation.DESCRIBE_CONFIGS):
        allow(admin, operation, ResourceType.BROKER, "kafka-cluster")
    allow(admin, AclOperation.DESCRIBE_CONFIGS, ResourceType.TOPIC, "seen")
    never_there = ["settings"] if HAS_ZOOKEEPER else []
    until("everything is seen with these rights", lambda: equal("missing", never_there, list(missing())))
    (stage.folder / "wrong.properties").write_text((stage.folder / "tester.properties").read_text().replace(PASSWORD, "wrong"))
    said = stage.run("clusters", "test", user="wrong", code=1)
    equal("the step that fails", True, any(line.startswith("login") and "FAILS" in line for line in said.splitlines()))
    equal("nobody is told the password", False, PASSWORD in said or PASSWORD in refused)


def main():
    report = Report()
    cases = {"views": views, "actions": actions, "killed": killed, "rights": rights}
    if not HAS_ZOOKEEPER:
        cases["transactions"] = transactions
    if FULL:
        cases["unclean"] = unclean
    chosen = {name: case for name, case in cases.items() if report.wanted(name)}
    # Under fire it would be the same again: those who die then are others.
    if chosen and KAFKARIUM and not FIRE_SECONDS:
        stage = Stage(JARS, TELLER)
        try:
            for name, case in chosen.items():
                report.run(name, lambda: case(stage))
        finally:
            stage.close()
    report.done()


if __name__ == "__main__":
    main()
