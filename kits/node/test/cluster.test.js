// The kit against a real cluster.

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Kafka, logLevel } from "kafkajs";
import { start } from "kafkarium-test";

async function placeOrder(bootstrap) {
  const client = new Kafka({ brokers: bootstrap.split(","), logLevel: logLevel.NOTHING });
  const producer = client.producer({ idempotent: true });
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ value: "two coffees" }] });
  await producer.disconnect();
}

test("orders survive", async (t) => {
  const kafka = await start(t);
  await kafka.topic("orders", { partitions: 3 });
  await kafka.killed("leader of orders-0", async () => {
    await kafka.wait("alive = 2");
    // KafkaJS asks the controller for a producer id, and gives up if that is the broker that has just died.
    await kafka.wait("controller != none");
    await placeOrder(kafka.bootstrap);
  });
  await kafka.wait("isr orders-0 = 1,2,3", { withinMs: 30_000 });
  assert.deepEqual(await kafka.ledger("orders"), { acked: 1, lost: 0 });
});

test("a loss is seen", async (t) => {
  const kafka = await start(t);
  await kafka.topic("orders", { replicas: 1 });
  await kafka.run("produce orders --count 3");
  assert.equal((await kafka.ledger("orders")).lost, 0);
  // Without power a broker's memory is empty, and nobody else has a copy.
  await kafka.run("powerloss leader of orders-0");
  await assert.rejects(kafka.ledger("orders", { withinMs: 100 }), /3 of 3 records .* cannot be looked for/);
  await kafka.run("start killed");
  await kafka.wait("leader orders-0 != none");
  assert.equal((await kafka.ledger("orders")).lost, 3);
  assert.deepEqual(await kafka.losses("orders"), [{ partition: 0, firstOffset: 0, lastOffset: 2 }]);
});

test("a topic has its settings", async (t) => {
  const kafka = await start(t);
  await kafka.topic("orders", { settings: { "cleanup.policy": "compact, delete", "retention.ms": 60_000 } });
  await assert.rejects(kafka.produce("orders", "a compacted topic needs a key"), /record 1 of 1 for orders/);
  await assert.rejects(kafka.topic("other", { settings: { "retention.ms": "it's long" } }), /it's long/);
});

test("headers keep their bytes", async (t) => {
  const kafka = await start(t, "--brokers=1");
  await kafka.topic("orders");
  const headers = { attempts: Buffer.from([0, 255]), empty: Buffer.alloc(0), none: null };
  await kafka.produce("orders", { value: "tea", headers });
  assert.deepEqual((await kafka.consume("orders"))[0].headerBytes, headers);
});

test("records are read as they were written", async (t) => {
  const kafka = await start(t);
  await kafka.topic("orders", { partitions: 2 });
  const order = {
    value: '{"total": 120}',
    key: "zoë",
    headers: { source: "web" },
    partition: 1,
    timestampMs: Date.now() - 60_000,
  };
  const values = [Buffer.from([255, 0]), Buffer.alloc(0), null];
  const positions = await kafka.produce("orders", order, ...values.map((value) => ({ value, partition: 0 })));
  assert.deepEqual(positions[0], { partition: 1, offset: 0 });
  const all = await kafka.consume("orders");
  assert.deepEqual(
    all.map((record) => record.valueBytes),
    [...values, Buffer.from(order.value)],
  );
  const bytes = { keyBytes: Buffer.from(order.key), valueBytes: Buffer.from(order.value) };
  assert.deepEqual(await kafka.consume("orders", { where: "value.total > 100" }), [{ ...order, ...bytes, offset: 0 }]);
  await assert.rejects(kafka.produce("orders", { total: 120 }), /needs a `value`/);
});

test("a wait ends with its records, or says how many match", async (t) => {
  const kafka = await start(t);
  const waiting = kafka.waitForRecords("orders", { where: "value ~ coffee", count: 2, withinMs: 60_000 });
  await kafka.topic("orders");
  await kafka.produce("orders", "one coffee", "tea", "two coffees");
  assert.deepEqual(
    (await waiting).map((record) => record.value),
    ["one coffee", "two coffees"],
  );
  const late = kafka.waitForRecords("orders", { where: "value = tea", count: 2, withinMs: 100 });
  await assert.rejects(late, /1 of 2 records match `value = tea` after 100ms/);
  assert.throws(() => kafka.schemaRegistry, /start it with --schema-registry=0/);
});

test("the schema registry answers at its address", async (t) => {
  const kafka = await start(t, "--brokers=1", "--schema-registry=0");
  assert.deepEqual(await (await fetch(`${kafka.schemaRegistry}/subjects`)).json(), []);
});

test("a fault lasts as long as what happens during it", async (t) => {
  const kafka = await start(t);
  const faults = async () => (await kafka.run("status")).data.faults;
  await kafka.suspended("controller", () => kafka.wait("alive = 2"));
  await kafka.wait("alive = 3");
  assert.equal(await kafka.cut("1 clients", () => kafka.delayed("2 3", 20, faults)), 2);
  await assert.rejects(
    kafka.cut("1 2", () => assert.fail("an error")),
    /an error/,
  );
  assert.equal(await faults(), 0);
  await kafka.run("kill 2");
  await kafka.heal();
  await kafka.restart(3);
  await kafka.wait("alive = 3");
  await kafka.topic("orders");
  await kafka.drop("response of Produce");
  await placeOrder(kafka.bootstrap);
  assert.equal((await kafka.ledger("orders")).acked, 1);
});

test("what is acknowledged survives faults at random", async (t) => {
  const kafka = await start(t);
  await kafka.topic("orders", { partitions: 3 });
  await kafka.chaos(() => kafka.run("produce orders --count 500 --acks all"), { seed: 4711 });
  assert.equal((await kafka.run("status")).data.faults, 0);
  assert.deepEqual(await kafka.ledger("orders"), { acked: 500, lost: 0 });
  assert.equal(kafka.facts()[0], "chaos with seed 4711");
  await assert.rejects(
    kafka.chaos(() => assert.fail("an error")),
    /an error/,
  );
});

test("errors say what the cluster said", async (t) => {
  const kafka = await start(t);
  await assert.rejects(kafka.run("kill 9"), /`kill 9`: there is no broker 9/);
  await assert.rejects(kafka.wait("alive = 4", { withinMs: 100 }), /alive = 4 is still false: alive is 3/);
  await assert.rejects(kafka.ledger("odrers"), /there is no topic odrers/);
  await assert.rejects(start("--brokers=99"), /did not start: .*--brokers/s);
  await kafka.stop();
  await assert.rejects(kafka.run("status"), /does not answer/);
});

test("a missing program is told", async () => {
  const script = 'import { start } from "kafkarium-test"; await start()';
  const run = (env) => spawnSync(process.execPath, ["--input-type=module", "-e", script], { env }).stderr.toString();
  assert.match(run({ KAFKARIUM: "/nothing" }), /KAFKARIUM=\/nothing is no program/);
  assert.match(run({ PATH: "/nothing" }), /cargo install/);
});

test("a killed test process leaves nothing running", async () => {
  const script = `import { start } from "kafkarium-test";
    console.log((await start()).bootstrap);
    setInterval(() => {}, 1000);`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", script]);
  const [bootstrap] = await once(createInterface({ input: child.stdout }), "line");
  const port = Number(bootstrap.split(",")[0].split(":")[1]);
  const reach = async () => {
    const socket = connect(port, "127.0.0.1");
    await once(socket, "connect").finally(() => socket.destroy());
  };
  await reach();
  child.kill("SIGKILL");
  await assert.rejects(
    async () => {
      for (const until = Date.now() + 30_000; Date.now() < until; await sleep(20)) {
        // A listener that closes resets the connections in its backlog. The next one is refused.
        await reach().catch((error) => {
          if (error.code !== "ECONNRESET") throw error;
        });
      }
    },
    { code: "ECONNREFUSED" },
  );
});

test("a failed test tells what the cluster saw", () => {
  const script = `import { test } from "node:test";
    import { start } from "kafkarium-test";
    test("fails", async (t) => {
      const kafka = await start(t);
      await kafka.run("kill 2");
      await kafka.wait("alive = 9", { withinMs: 1000 });
    });`;
  const { NODE_TEST_CONTEXT, ...others } = process.env;
  const folder = mkdtempSync(join(tmpdir(), "kept-"));
  const env = { ...others, KAFKARIUM_RECORDINGS: folder };
  const words = ["--test-reporter=tap", "--input-type=module", "-e", script];
  const told = spawnSync(process.execPath, words, { env }).stdout.toString();
  const [, file] = told.match(/# kafkarium open (.*fails-.*\.krec)/) ?? assert.fail(told);
  assert.equal(readFileSync(file).toString("latin1", 1, 5), "KREC");
  rmSync(folder, { recursive: true });
  assert.match(told, /alive is 2/);
  assert.match(told, /What the cluster saw:\n# .* broker_ended {2}how=killed subject=2\n/);
});

test("a cluster without logins accepts a user's certificate", async (t) => {
  const kafka = await start(t, "--set=listeners=SSL://:0", "--set=ssl.client.auth=required");
  await kafka.topic("orders");
  const { kafkajs } = await kafka.settings("app");
  assert.equal(kafkajs.sasl, undefined);

  const producer = new Kafka({ ...kafkajs, logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ value: "two coffees" }] });
  await producer.disconnect();
  assert.equal((await kafka.consume("orders")).length, 1);
});

test("a secured cluster lets its users in", async (t) => {
  const kafka = await start(t, "--secure");
  await kafka.topic("orders");
  const { kafkajs } = await kafka.settings("app");
  const producer = new Kafka({ ...kafkajs, logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ value: "two coffees" }] });
  await producer.disconnect();
  assert.equal((await kafka.ledger("orders")).acked, 1);
});
