// The installed kit in projects of Jest and Vitest that have no configuration.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

const KIT = join(import.meta.dirname, "..");

/** Runs a test file in a new project, and returns the runner's exit code and output. */
function run(t, [runner, ...options], source) {
  const project = mkdtempSync(join(tmpdir(), "kafkarium-project-"));
  t.after(() => rmSync(project, { recursive: true }));
  for (const part of ["package.json", "dist"]) {
    cpSync(join(KIT, part), join(project, "node_modules", "kafkarium-test", part), { recursive: true });
  }
  writeFileSync(join(project, "package.json"), "{}");
  writeFileSync(join(project, "orders.test.js"), source);
  const env = { ...process.env, NO_COLOR: "1", KAFKARIUM_RECORDINGS: project };
  const program = join(KIT, "node_modules", ".bin", runner);
  const done = spawnSync(program, [...options, "--testTimeout=60000"], { cwd: project, env, encoding: "utf8" });
  return { status: done.status, output: done.stdout + done.stderr };
}

test("Jest loads the kit with require", (t) => {
  const source = `
    const { start } = require("kafkarium-test");
    let kafka;
    beforeAll(async () => { kafka = await start("--brokers=1"); });
    afterAll(() => kafka.stop());
    test("bytes", async () => {
      await kafka.topic("orders");
      await kafka.produce("orders", Buffer.from("tea"), new TextEncoder().encode("coffee"));
      expect((await kafka.consume("orders")).map((record) => record.value)).toEqual(["tea", "coffee"]);
    });
    test("done is no context", () => expect(start(() => {})).rejects.toThrow("in Jest"));`;
  const { status, output } = run(t, ["jest"], source);
  assert.equal(status, 0, output);
  assert.match(output, /2 passed, 2 total/);
});

test("in Vitest a cluster ends with its test, and reports a failure", (t) => {
  const source = `
    import { start } from "kafkarium-test";
    let used;
    test("fails", async (t) => {
      used = await start(t);
      await used.run("kill 2");
      await used.wait("alive = 2");
      throw new Error("as planned");
    });
    test("has ended", () => expect(used.run("status")).rejects.toThrow("does not answer"));`;
  const { output } = run(t, ["vitest", "run", "--globals"], source);
  assert.match(output, /1 failed \| 1 passed/);
  assert.match(output, /broker_ended {2}how=killed subject=2.*kafkarium open .*fails-/s);
});
