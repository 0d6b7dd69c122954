//! The effect, the examples and the related commands of each command. `access` and `client_faults`
//! have those of their own commands.

use crate::documentation::{ExtendedCommandHelp, define_help};

/// One row a command, in the order of the manual.
pub(super) const COMMAND_HELP: &[ExtendedCommandHelp] = &[
    define_help(
        "stop",
        "The broker hands its leaders to other replicas and flushes its logs before it stops, so \
         clients hardly notice. Records that it alone had, acknowledged with acks=1, may be lost.",
        &["stop 2", "stop leader of orders-0"],
        &["kill", "start", "restart"],
    ),
    define_help(
        "kill",
        "Its connections are reset, and its partitions get new leaders. Its log is still on its \
         disk when it starts again. Records that it alone had, acknowledged with acks=1, may be \
         lost.",
        &[
            "kill 2",
            "kill leader of orders-0",
            "kill controller",
            "kill controllers",
            "kill rack a",
        ],
        &["start", "powerloss", "suspend"],
    ),
    define_help(
        "powerloss",
        "Other brokers and clients get no reset: they wait for their own timeouts. Data that was \
         not synced to the broker's disk is lost.",
        &["powerloss 2"],
        &["kill", "start"],
    ),
    define_help(
        "wipe",
        "The broker starts with empty logs and a new directory id, and copies every partition \
         again. Refused if too few intact voters would remain.",
        &["wipe 3"],
        &["powerloss", "broker remove"],
    ),
    define_help(
        "suspend",
        "The broker stops answering, and its connections stay open. After the session timeout it \
         is fenced and its partitions get new leaders. When it is resumed, it still acts as the \
         leader for a moment.",
        &["suspend 2", "suspend controller"],
        &["resume", "kill"],
    ),
    define_help(
        "resume",
        "The broker learns about the new leaders, truncates records that it alone had, and \
         follows.",
        &["resume 2", "resume suspended"],
        &["suspend"],
    ),
    define_help(
        "start",
        "The broker recovers its logs, registers with the controller, catches up and joins the \
         in-sync replicas again. The command returns when the broker accepts connections and is \
         unfenced.",
        &["start 2", "start killed"],
        &["restart", "kill"],
    ),
    define_help(
        "restart",
        "A rolling restart: each broker stops with a controlled shutdown, starts, and returns to \
         the ISRs that it left before the next one stops. The command waits while the lag falls. \
         After 30 s without progress it fails, and stops no further broker. On an attached \
         cluster that limit is ten minutes, and `undo` cancels it. Brokers that are down start \
         first. A broker of this program is back within a fraction of a second, so use \
         `--down-for` to see what clients do while a real one reboots. As with `stop`, records \
         acknowledged with acks=1 may be lost.",
        &["restart 2", "restart 1 2 3", "restart 1 2 --down-for 1s", "restart killed"],
        &["stop", "start"],
    ),
    define_help(
        "broker add",
        "The new broker gets the next free id and port, and no partitions. `spread`, `reassign` \
         and `topic create` give it some.",
        &["broker add"],
        &["broker remove", "spread"],
    ),
    define_help(
        "broker remove",
        "The broker is stopped and unregistered, and its data is deleted. Refused while it has a \
         replica or votes in the metadata quorum.",
        &["broker remove 4"],
        &["drain", "wipe"],
    ),
    define_help(
        "broker metrics",
        "Changes nothing. Brokers exchange messages only if one is the controller, or leads a \
         partition of the other.",
        &["broker metrics"],
        &["broker list"],
    ),
    define_help(
        "broker describe",
        "Changes nothing.",
        &["broker describe 2"],
        &["broker list", "config describe"],
    ),
    define_help("broker list", "Changes nothing.", &["broker list"], &["quorum describe"]),
    define_help(
        "link cut",
        "No side gets an error: each waits for its own timeout. A broker that is cut off from the \
         majority is fenced, and its partitions get new leaders. Connections stay open, and after \
         `link heal` they send again what was lost, unless the request has timed out.",
        &[
            "link cut 1 2",
            "link cut 1 to 2",
            "link cut 1 2,3",
            "link cut 1 clients",
            "link cut 1 2,3,clients",
        ],
        &["link heal", "heal", "link lose"],
    ),
    define_help(
        "link delay",
        "Replication takes longer, and so does every produce request with acks=all. A follower \
         that lags for longer than replica.lag.time.max.ms leaves the in-sync replicas. For \
         clients, each request and each response is delayed.",
        &[
            "link delay 1 2 100ms",
            "link delay 1 2 50ms --jitter 30ms",
            "link delay 1 clients 100ms",
        ],
        &["link heal", "link throttle"],
    ),
    define_help(
        "link lose",
        "TCP sends a lost packet again, so its message arrives 200 ms late or later, and a \
         request can time out. A large share has the effect of a cut.",
        &["link lose 1 2 20%", "link lose clients to 1 5%"],
        &["link cut", "drop next", "link heal"],
    ),
    define_help(
        "link reorder",
        "A reordered message arrives up to 4 s late, after newer messages on the sender's next \
         connection. A request that was repeated meanwhile arrives twice, the older one last. A \
         client connection keeps its order: all of it is late until the client opens another one.",
        &["link reorder 1 2 10%", "link reorder clients to 1 5%"],
        &["link delay", "link lose", "link heal"],
    ),
    define_help(
        "link hold",
        "No message is lost, and the receiver gets none until they are released.",
        &["link hold 1 to 2"],
        &["link release"],
    ),
    define_help(
        "link release",
        "The messages arrive at once and in order, however old they are.",
        &["link release 1 to 2"],
        &["link hold"],
    ),
    define_help(
        "link throttle",
        "A follower copies records at this rate, and leaves the in-sync replicas if it cannot \
         keep up. Heartbeats and metadata do not wait behind records. All clients of a broker \
         share the limit. If one fetch of up to 1 MiB takes longer than the request timeout, the \
         follower copies nothing at all.",
        &["link throttle 1 2 64KiB/s", "link throttle 1 clients 1MiB/s"],
        &["link heal", "link delay"],
    ),
    define_help(
        "link heal",
        "Followers catch up and join the in-sync replicas again.",
        &["link heal 1 2", "link heal 1 clients"],
        &["heal", "undo"],
    ),
    define_help(
        "drop next",
        "A dropped request has no effect. A request whose response is dropped has been executed: \
         the client sends it again, and only an idempotent producer avoids a duplicate.",
        &[
            "drop next response of Produce",
            "drop next request of AlterPartition --count 3",
            "drop next response of Produce --broker 2",
        ],
        &["link lose"],
    ),
    define_help(
        "message deliver",
        "Earlier messages of the same connection arrive with it.",
        &["message deliver 4711"],
        &["message delay", "step"],
    ),
    define_help(
        "message drop",
        "The receiver never gets it, and the sender waits for its own timeout.",
        &["message drop 4711"],
        &["drop next", "message delay"],
    ),
    define_help(
        "message delay",
        "Later messages of the same connection do not overtake it.",
        &["message delay 4711 120ms"],
        &["link delay", "message deliver"],
    ),
    define_help(
        "disk slow",
        "Every append waits this long, and so does every acknowledgement that needs it.",
        &["disk slow 2 50ms", "disk slow leader of orders-0 200ms"],
        &["disk heal", "disk full", "disk fail"],
    ),
    define_help(
        "disk full",
        "The broker crashes, and its partitions get new leaders.",
        &["disk full 2"],
        &["disk heal"],
    ),
    define_help(
        "disk fail",
        "The broker crashes, and its partitions get new leaders. It cannot start until the disk \
         is healed.",
        &["disk fail 2"],
        &["disk heal"],
    ),
    define_help(
        "disk corrupt",
        "The broker finds the damage at the next read. Another replica takes over as leader, and \
         this one fetches the records again; without another replica the records are lost. Damage \
         in the journal is found at the next start.",
        &["disk corrupt 2", "disk corrupt 2 --partition orders-0 --offset 120"],
        &["wipe"],
    ),
    define_help(
        "disk heal",
        "The disk is fast, works and has space again. A broker that is down stays down.",
        &["disk heal 2"],
        &["heal"],
    ),
    define_help(
        "clock skew",
        "Timestamps that the broker sets and retention by time are wrong. Elections and sessions \
         do not use the wall clock.",
        &["clock skew 2 +5s", "clock skew 2 -500ms", "clock skew 2 +0s"],
        &["heal"],
    ),
    define_help(
        "cert expire",
        "New TLS connections to the broker fail, because clients reject its certificate. Open \
         connections continue.",
        &["cert expire 2", "cert expire leader of orders-0"],
        &["cert renew", "cert rotate"],
    ),
    define_help(
        "cert renew",
        "The broker gets a new key and certificate from the same CA, and clients can connect \
         again.",
        &["cert renew 2"],
        &["cert expire", "heal"],
    ),
    define_help(
        "cert rotate",
        "Every broker gets a new key and certificate from the same CA. Clients that trust the CA \
         continue.",
        &["cert rotate"],
        &["cert expire"],
    ),
    define_help(
        "user lock",
        "New logins of the user fail, as with a wrong password. Open connections continue.",
        &["user lock app"],
        &["user restore", "user password"],
    ),
    define_help(
        "user password",
        "The user gets a random password. Clients have the old one, so their next login fails. \
         Open connections continue.",
        &["user password app"],
        &["user restore", "user lock"],
    ),
    define_help(
        "user restore",
        "The password in the user's settings is valid again.",
        &["user restore app"],
        &["user lock", "user password"],
    ),
    define_help(
        "chaos",
        "Brokers are killed, stopped and suspended, links are cut, slow and lossy, responses are \
         lost, disks are slow. The next fault waits until every partition has all its replicas in \
         sync, so no record is lost that all of them had. The command returns when every fault is \
         removed; `heal` ends it early.",
        &["chaos", "chaos --seed 4711 --for 1m"],
        &["heal", "kill"],
    ),
    define_help(
        "heal",
        "Links, disks, clocks, certificates and users work again, suspended brokers resume, and \
         stopped ones start. Paused and slowed readers resume.",
        &["heal"],
        &["undo", "start"],
    ),
    define_help(
        "undo",
        "It restores the value before; other faults stay. On an attached cluster it cancels a \
         `restart` that is running.",
        &["undo", "undo fault", "undo link cut 1 2"],
        &["heal"],
    ),
    define_help(
        "pause",
        "Every broker stops working until `run`. Connections stay open. Commands that wait for \
         the cluster fail with `paused`. In a simulated cluster, a change takes the time that it \
         needs instead.",
        &["pause"],
        &["run", "speed"],
    ),
    define_help(
        "run",
        "The cluster's clock continues where it stopped, so no session expires because of the \
         pause. A simulated cluster pauses again after the given time, or as soon as the \
         condition is true.",
        &["run", "run 5s", "run until leader orders-0 != 1"],
        &["pause", "speed", "step"],
    ),
    define_help(
        "step",
        "An event is a message that arrives, a timer that ends or a write that reaches the disk. \
         The cluster pauses again after it. `--message` ignores heartbeats and empty fetches.",
        &["step", "step 100", "step --back", "step --message", "step --message 'produce 2'"],
        &["rewind", "run"],
    ),
    define_help(
        "rewind",
        "The simulated cluster returns to its exact earlier state and pauses. From there it \
         repeats the same run, unless you give another command: that starts a new history.",
        &["rewind 5s", "rewind --to 12s", "rewind --violation", "rewind --end"],
        &["step", "branch", "run"],
    ),
    define_help(
        "branch",
        "A new history starts here. The planned faults still happen; commands that you gave later \
         do not.",
        &["branch"],
        &["rewind", "step"],
    ),
    define_help(
        "url",
        "The link has the seed and the commands so far, or a lesson and its page, or an incident \
         and its seed. The console also copies it.",
        &["url", "url https://example.org/kafkarium.html"],
        &["rewind", "save"],
    ),
    define_help(
        "speed",
        "The brokers' timers slow down. Timeouts that clients request and timestamps of records \
         do not.",
        &["speed 0.1", "speed 1"],
        &["pause", "run"],
    ),
    define_help(
        "break",
        "The cluster pauses as soon as a request or response of the API is sent, before it \
         arrives.",
        &["break AlterPartition", "break Produce --off", "break --off"],
        &["step", "run", "pause"],
    ),
    define_help(
        "plant",
        "Brokers that start from now on have the bug, and lose or repeat records as Kafka once \
         did. Running brokers do not have it until they restart. `kafkarium sim --mutants` \
         explains each bug.",
        &["plant truncate-to-high-watermark", "plant none"],
        &["restart", "kill"],
    ),
    define_help(
        "topic list",
        "Changes nothing.",
        &["topic list", "topic ls --internal", "topic list 'orders*' --names"],
        &["topic describe"],
    ),
    define_help(
        "topic describe",
        "Changes nothing.",
        &["topic describe orders", "topic describe orders-0"],
        &["config describe", "topic list"],
    ),
    define_help(
        "topic create",
        "The command waits up to 2 s until every broker with a replica knows the topic. \
         In the simulator it asks one broker.",
        &[
            "topic create orders --partitions 6 --replicas 3",
            "topic create orders --assignment 1:2:3,2:3:1",
            "topic create orders --partitions 1 --replicas 3 --set min.insync.replicas=2",
        ],
        &["topic alter", "topic delete"],
    ),
    define_help(
        "topic alter",
        "New partitions change where keys go: records of a key are in order only within a \
         partition. Partitions cannot be removed.",
        &["topic alter orders --partitions 12", "topic alter orders --set retention.ms=60000"],
        &["config alter", "topic replicate"],
    ),
    define_help(
        "topic replicate",
        "New replicas are placed on the brokers with the fewest replicas, in racks that have none \
         of the partition. Surplus replicas are removed, never the leader.",
        &["topic replicate orders 3", "topic replicate orders 3 --throttle 50MB/s --dry-run"],
        &["topic alter", "reassign list", "reassign cancel"],
    ),
    define_help(
        "topic delete",
        "Its records are deleted on every broker. A new topic of the same name gets another topic \
         id. If one of several topics does not exist, none is deleted.",
        &["topic delete orders", "topic delete orders payments --if-exists"],
        &["topic empty", "topic delete-records"],
    ),
    define_help(
        "topic delete-records",
        "The log start offset rises on every replica. A consumer below it gets \
         OFFSET_OUT_OF_RANGE.",
        &[
            "topic delete-records orders-0 --before 1000",
            "topic delete-records orders-0",
            "topic delete-records orders --partition 0",
        ],
        &["topic empty", "topic delete"],
    ),
    define_help(
        "topic empty",
        "Every partition then starts at its high watermark. Settings and committed offsets stay. \
         Refused while a partition has no leader, and for a topic that is only compacted.",
        &["topic empty orders"],
        &["topic delete-records", "topic delete"],
    ),
    define_help(
        "config describe",
        "Changes nothing.",
        &[
            "config describe topic orders",
            "config describe broker 2 --all",
            "config describe brokers",
        ],
        &["config alter"],
    ),
    define_help(
        "config alter",
        "Every broker applies the change at once. Settings that need a restart are refused.",
        &[
            "config alter topic orders --set retention.ms=60000",
            "config alter brokers --delete log.retention.ms",
        ],
        &["config describe"],
    ),
    define_help(
        "spread",
        "Each broker gets an equal share of each topic's replicas and leaders, with as little \
         data copied as possible. Replicas of a partition are in different racks as long as there \
         are enough racks. Use it after you have added a broker. Where the leader changes, records \
         acknowledged with acks=1 may be lost.",
        &[
            "spread",
            "spread orders payments",
            "spread --dry-run",
            "spread --throttle 50MB/s --batch 10",
        ],
        &["drain", "reassign list", "reassign cancel"],
    ),
    define_help(
        "drain",
        "First in-sync replicas on other brokers become leaders; clients notice one retry, and \
         records acknowledged with acks=1 may be lost. Then the replicas are copied to the brokers \
         with the fewest. If there are no more brokers than replicas, the replicas stay as \
         followers. It fails if it has to leave a leader. For a restart `--leaders` is enough. It \
         puts the broker last in its partitions' replicas, so afterwards `spread` gives it \
         leaders again, and `elect preferred` does not.",
        &[
            "drain 2",
            "drain 2 --leaders",
            "drain 2 --dry-run",
            "drain 1 2 --throttle 50MB/s --batch 10",
        ],
        &["spread", "reassign list", "broker remove", "stop"],
    ),
    define_help(
        "reassign start",
        "New replicas copy the log and join the in-sync replicas; then the old ones are removed. \
         Until then the partition has more replicas than usual. If the leader changes, records \
         acknowledged with acks=1 may be lost.",
        &["reassign start orders-0 --to 2,3,1", "reassign start orders-0 orders-1 --to 4,5,6"],
        &["reassign topic", "reassign list", "reassign cancel"],
    ),
    define_help(
        "reassign topic",
        "The replication factor stays. Each broker gets an equal share of the replicas and \
         leaders, with as little data copied as possible. Where the leader changes, records \
         acknowledged with acks=1 may be lost.",
        &["reassign topic orders --to 1,2,3,4", "reassign topic orders payments --to 4,5,6"],
        &["spread", "reassign start", "reassign list"],
    ),
    define_help(
        "reassign list",
        "Moves nothing. If no partition moves, it names the throttles that are still set.",
        &["reassign list"],
        &["reassign start", "reassign cancel"],
    ),
    define_help(
        "reassign cancel",
        "New replicas are removed, the old ones stay, and moves that are complete stay too. \
         Without a partition it also cancels moves that have not begun, and removes all \
         throttles. With a partition it removes only the throttles of that one.",
        &["reassign cancel", "reassign cancel orders-0"],
        &["reassign start", "reassign list"],
    ),
    define_help(
        "elect preferred",
        "The first replica of each partition becomes the leader if it is in sync. Clients notice \
         one retry, and records acknowledged with acks=1 may be lost.",
        &["elect preferred", "elect preferred orders-0"],
        &["elect unclean"],
    ),
    define_help(
        "elect unclean",
        "Producers can write to the partition again. Records that only the last in-sync replicas \
         had are lost.",
        &["elect unclean orders-0"],
        &["elect preferred"],
    ),
    define_help(
        "elect align",
        "The election timers of all voters end at the same moment. If there is no controller, \
         each voter votes for itself, no one wins, and each waits a random time. A controller \
         that sends something before that moment resets the timers.",
        &["elect align"],
        &["quorum describe", "kill"],
    ),
    define_help("quorum describe", "Changes nothing.", &["quorum describe"], &["broker list"]),
    define_help(
        "group list",
        "Changes nothing.",
        &["group list", "group list bill --names"],
        &["group describe"],
    ),
    define_help(
        "group describe",
        "Changes nothing.",
        &["group describe billing"],
        &["group list", "group reset"],
    ),
    define_help(
        "group reset",
        "With `--execute` the group's consumers continue at the new offsets: they read records \
         again, or skip some. Refused while the group has members.",
        &[
            "group reset billing orders --to earliest",
            "group reset billing orders --to -100 --execute",
            "group reset billing orders-2 --to +1 --execute",
            "group reset billing orders --shift-by -5",
            "group reset billing --all-topics --to latest",
        ],
        &["group describe"],
    ),
    define_help(
        "group delete",
        "The next consumer that joins starts where its auto.offset.reset says. Refused while the \
         group has members. If one of several groups does not exist, none is deleted.",
        &["group delete billing", "group delete billing audit --if-exists"],
        &["group reset", "group delete-offsets"],
    ),
    define_help(
        "group delete-offsets",
        "The group keeps its offsets in other topics. Refused while a member reads the topic.",
        &["group delete-offsets billing orders"],
        &["group delete", "group reset"],
    ),
    define_help(
        "transaction list",
        "Changes nothing.",
        &["transaction list"],
        &["transaction describe"],
    ),
    define_help(
        "transaction describe",
        "Changes nothing.",
        &["transaction describe payments"],
        &["transaction abort"],
    ),
    define_help(
        "transaction abort",
        "Consumers with read_committed skip its records. Brokers refuse further requests of the \
         fenced producer.",
        &[
            "transaction abort payments",
            "transaction abort --partition orders-0 --start-offset 120",
        ],
        &["transaction describe"],
    ),
    define_help(
        "produce",
        "Records are sent over TCP, as by any producer. With `--rate` the load runs in the \
         background, and the ledger counts the records that are acknowledged, lost and duplicated.",
        &[
            "produce orders --value hello",
            "produce orders --rate 50/s --acks all",
            "produce orders --key user-%n --count 100",
            "produce orders --key alice --tombstone",
            "produce orders --pause",
            "produce orders --set-rate 5/s",
            "produce stop",
        ],
        &["consume", "expect"],
    ),
    define_help(
        "produce stop",
        "The ledger keeps its counts.",
        &["produce stop", "produce stop orders"],
        &["produce"],
    ),
    define_help(
        "consume",
        "Records are fetched over TCP, as by any consumer. With `--group` it commits the offsets \
         of the records that it has printed; without a group it commits nothing. With `--protocol \
         share` it acknowledges them, and starts at the end unless `share.auto.offset.reset` is \
         earliest.",
        &[
            "consume orders --from earliest --max 10",
            "consume orders --from -10 --follow",
            "consume orders --partition 0 --from 5m",
            "consume orders --from 2h --until 1h",
            "consume orders --max 1 --within 1m",
            "consume orders --group billing --max 10",
            "consume orders --group billing --name worker-1",
            "consume orders --group billing --name worker-2 --rate 5/s",
            "consume orders --group queue --protocol share --name worker-3",
        ],
        &["produce", "group describe", "consume stop"],
    ),
    define_help(
        "consume stop",
        "It commits its offsets and leaves the group, and the other members get its partitions at \
         once.",
        &["consume stop worker-1", "consume stop"],
        &["consume", "consume kill"],
    ),
    define_help(
        "consume kill",
        "Its partitions have no consumer until the session timeout. Records that it had processed \
         and not committed are read again.",
        &["consume kill worker-1"],
        &["consume stop", "consume pause"],
    ),
    define_help(
        "consume pause",
        "After the session timeout the group rebalances without it. A resumed reader finds that \
         it has lost its partitions, and joins again.",
        &["consume pause worker-1"],
        &["consume resume", "consume slow", "heal"],
    ),
    define_help(
        "consume resume",
        "Its lag shrinks.",
        &["consume resume worker-1"],
        &["consume pause"],
    ),
    define_help(
        "consume slow",
        "It stays in its group. Its lag grows while producers write more than it processes. \
         `heal` ends the limit.",
        &["consume slow worker-1 5/s"],
        &["consume resume", "consume pause"],
    ),
    define_help(
        "consume acknowledge",
        "A released record is delivered again, until `share.delivery.count.limit`; then it is \
         archived.",
        &["consume acknowledge worker-3 release"],
        &["consume", "group describe"],
    ),
    define_help(
        "demo",
        "It creates the topics clicks, orders and payments if they are missing, and writes a few \
         hundred records per second. The group orders-app reads them, and the ledger tracks every \
         record. It leaves out a topic that it has not created, and reads as kafkarium-demo if \
         another application has its group.",
        &["demo"],
        &["produce", "produce stop"],
    ),
    define_help(
        "status",
        "Changes nothing. A diagnosis names the broker, disk, link, group or client at fault, or \
         lists the suspects.",
        &["status", "status --why"],
        &["broker list", "quorum describe"],
    ),
    define_help(
        "pipelines",
        "Changes nothing. The brokers observe the clients: the table covers the last minute, and \
         applications need not register. With a name, it also shows the application's \
         acknowledged and lost records, errors and latency, and the lags and rebalances of its \
         groups.",
        &["pipelines", "pipelines billing", "pipelines billing --records"],
        &["group describe", "expect"],
    ),
    define_help(
        "wait",
        "If the condition is not true in time, the command fails and prints the last value.",
        &[
            "wait isr orders-0 = 1,2,3 --within 5s",
            "wait leader orders-0 != none --within 10s",
            "wait alive = 3",
        ],
        &["expect"],
    ),
    define_help(
        "expect",
        "If the condition is false, the command prints the value.",
        &[
            "expect lost = 0",
            "expect leader orders-0 = 2",
            "expect 'lag billing < 10'",
            "expect members billing = 2",
            "expect reads orders = billing,shipping",
        ],
        &["wait"],
    ),
    define_help("theme", "Changes only the console.", &["theme high-contrast"], &["mouse"]),
    define_help(
        "mouse",
        "With `off` the terminal selects text as usual; with `on` the console gets clicks and the \
         wheel.",
        &["mouse off"],
        &["theme"],
    ),
    define_help(
        "screenshot",
        "Writes a file and changes nothing else.",
        &["screenshot cluster.svg"],
        &["theme"],
    ),
    define_help(
        "quit",
        "Every broker that the console runs stops with a controlled shutdown.",
        &["quit"],
        &["stop"],
    ),
    define_help(
        "record",
        "The file is an asciicast, version 3, with a marker at each command and each scene of a \
         lesson. The recording also ends when you quit.",
        &["record session.cast", "record off"],
        &["screenshot", "keep"],
    ),
    define_help(
        "keep",
        "The file has the last ten minutes: brokers, partitions, groups and votes, but no \
         records. `kafkarium open FILE` shows it in the console, where you can go back in time.",
        &["keep crash.krec"],
        &["record", "save"],
    ),
    define_help(
        "save",
        "Writes NAME.md: the topics that the lesson needs, then every fault since the cluster was \
         last healed, with its time. From a simulated cluster it also has the output of each \
         command, and passes `play --check`.",
        &["save lost-leader"],
        &["learn"],
    ),
    define_help("filter", "Changes only the console.", &["filter orders", "filter !__"], &["sort"]),
    define_help(
        "sort",
        "Rows that need attention stay on top in every order.",
        &["sort behind"],
        &["filter"],
    ),
    define_help("legend", "The legend explains the symbols and bars.", &["legend on"], &["motion"]),
    define_help("motion", "Changes only the console.", &["motion off"], &["legend"]),
    define_help(
        "xray",
        "The console opens the Partition screen. Elsewhere it prints each replica's leader \
         epochs, the offset at which it diverges from the leader, and up to 400 batches, like \
         `kafka-dump-log`. It also reads the logs of a broker that is down, if these are smaller \
         than 1 GiB. `--records` prints up to 20 records of each replica that diverges, and of the \
         leader, also in the console. That shows which records a failover has lost.",
        &["xray orders-0", "xray orders-0 --offset 12840", "xray orders-0 --records"],
        &["topic describe"],
    ),
    define_help(
        "events",
        "Lists the last 10,000 events with their time and kind. Plain mode prints them, the oldest \
         first.",
        &["events", "events orders"],
        &["sql"],
    ),
    define_help(
        "sql",
        "Topics are tables, as in `kafkarium sql`. The result is refreshed while it is open. \
         Statements that write are refused.",
        &["sql \"select value->>'city' city, count(*) from orders group by 1\"", "sql"],
        &["topic describe"],
    ),
    define_help(
        "learn",
        "The lesson runs on a simulated cluster of its own; your cluster keeps running.",
        &["learn leader-failover", "learn"],
        &["save"],
    ),
    define_help(
        "copy",
        "Paste them into the configuration of a client. The settings are a whole file; the \
         cluster has them if it was started with --secure.",
        &["copy", "copy java", "copy python reader"],
        &["screenshot"],
    ),
];
