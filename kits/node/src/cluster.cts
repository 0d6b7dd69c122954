/**
 * A Kafka cluster of real brokers in a test, and the faults it can have.
 *
 * It hears commands over HTTP on a free port. It ends when its standard input does, so that a test process that crashes leaves
 * nothing running.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { accessSync, constants } from "node:fs";
import { lstat, mkdir, mkdtemp, readFile, writeFile } from "node:fs/promises";
import { type IncomingMessage, request } from "node:http";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { buffer, json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { type ConsumedRecord, fromJson, type NewRecord, type RecordPosition, toJson } from "./records.cjs";

export type { ConsumedRecord, NewRecord, RecordPosition };

/** So many faults, and so many other events, are kept for the report of a failed test. */
const FACTS_KEPT = 40;
/** One of Kafka's own topics, or a partition of it. */
const INTERNAL_TOPIC = /^__(consumer_offsets|transaction_state|share_group_state|cluster_metadata)(-[0-9]+)?$/;
/** Whoever wants faults at random for longer than this says so by `run`. */
const CHAOS_MAX = "1h";
/** So many letters of a recording's name are the test's: a file's name has 255 bytes at most. */
const NAME_MAX = 50;
/** Long after an orderly end, which takes less than a second. */
const END_PATIENCE_MS = 10_000;

/** The cluster did not do what it was asked to; the message has its reason. */
export class KafkariumError extends Error {
  override name = "KafkariumError";
}

/** What a command came to: `text` for people, `data` for programs. */
export interface Answer {
  text: string;
  // biome-ignore lint/suspicious/noExplicitAny: each command has data of its own
  data: any;
}

/** How many records were acknowledged to producers, whoever they are, and how many of those can no longer be read. */
export interface Ledger {
  acked: number;
  lost: number;
}

/** Offsets of a partition whose acknowledged records are lost; `lastOffset` is included. */
export interface LostOffsetRange {
  partition: number;
  firstOffset: number;
  lastOffset: number;
}

/** The options of a new topic. */
export interface TopicOptions {
  partitions?: number;
  /** By default each partition has a replica on every broker, up to three. */
  replicas?: number;
  /** Such as `{ "cleanup.policy": "compact" }`. */
  settings?: Record<string, string | number | boolean>;
}

/** What a client needs to log in to a cluster that was started with `--secure`. */
export interface Settings {
  bootstrap_servers: string;
  user: string;
  password: string;
  /** The file with the authority to trust. */
  ca: string;
  /** What is in it. */
  ca_pem: string;
  /** For KafkaJS: `new Kafka(settings.kafkajs)`. */
  kafkajs: {
    brokers: string[];
    /** On a cluster without logins, it has the user's certificate and key. */
    ssl: { ca: string[]; cert?: string; key?: string };
    /** It is missing on a cluster without logins. */
    sasl: { mechanism: "scram-sha-512"; username: string; password: string };
  };
  /** For clients based on librdkafka. */
  librdkafka: Record<string, string>;
}

/** The content of a user's `settings.json`. */
interface SettingsFile extends Omit<Settings, "kafkajs"> {
  sasl_mechanism: string | null;
  /** The files with the user's certificate and its key. */
  certificate: string;
  key: string;
}

/** What is needed to report a test that has failed; the context that `node:test` gives to hooks has it. */
export interface Reported {
  readonly name?: string;
  readonly passed?: boolean;
  diagnostic?(message: string): void;
}

/** What is needed to end a cluster with a test; the context that `node:test` gives to tests has it. */
export interface TestContext extends Reported {
  after(done: () => Promise<void>): void;
}

/** What is needed of the context that Vitest gives to tests and hooks. */
export interface VitestContext {
  readonly task: { readonly name: string; readonly result?: { readonly state: string } };
  onTestFinished(done: () => Promise<void>): void;
}

type Fact = Record<string, unknown> & { event: string };
type Who = number | string;
/** The response of `GET /ledger`. */
type LedgerJson = Ledger & {
  unchecked: number;
  topics: { losses: { partition: number; first_offset: number; last_offset: number }[] }[];
};

/** A cluster that runs until `stop`. */
export class Cluster {
  /** The bootstrap servers, as clients want them. */
  readonly bootstrap: string;
  /** Where everything else can be asked over HTTP. */
  readonly http: string;
  readonly #process: ServerProcess;
  readonly #seeds: number[] = [];
  /** The folder with the settings of secured clients. */
  readonly #settings: string | undefined;
  readonly #schemaRegistry: string | undefined;

  /** Use `start`. */
  constructor(process: ServerProcess, ready: Fact) {
    this.#process = process;
    this.bootstrap = String(ready.bootstrap_servers);
    this.http = String(ready.http);
    this.#settings = (ready.secure as { folder: string } | undefined)?.folder;
    this.#schemaRegistry = ready.schema_registry as string | undefined;
  }

  /** The URL of the schema registry, for a cluster that was started with `--schema-registry=0`. */
  get schemaRegistry(): string {
    if (this.#schemaRegistry !== undefined) return this.#schemaRegistry;
    throw new KafkariumError("the cluster has no schema registry: start it with --schema-registry=0");
  }

  /** What a client needs to log in as `admin`, `app` or `reader` to a cluster that was started with `--secure`. */
  async settings(user = "app"): Promise<Settings> {
    if (this.#settings === undefined) throw new KafkariumError("the cluster is not secured: start it with --secure");
    const text = await readFile(join(this.#settings, user, "settings.json"), "utf8").catch(() => {
      throw new KafkariumError(`there is no user ${user}`);
    });
    const told = JSON.parse(text) as SettingsFile;
    const { password, ca_pem: ca } = told;
    const brokers = told.bootstrap_servers.split(",");

    if (told.sasl_mechanism === null) {
      const cert = await readFile(told.certificate, "utf8");
      const key = await readFile(told.key, "utf8");
      // The type keeps `sasl`, so that programs that read it on a cluster with logins still compile.
      const kafkajs = { brokers, ssl: { ca: [ca], cert, key } } as Settings["kafkajs"];
      return { ...told, kafkajs };
    }
    const sasl = { mechanism: "scram-sha-512" as const, username: user, password };
    return { ...told, kafkajs: { brokers, ssl: { ca: [ca] }, sasl } };
  }

  /** Creates a topic. */
  async topic(name: string, { partitions = 1, replicas, settings = {} }: TopicOptions = {}) {
    const also = replicas === undefined ? "" : ` --replicas ${replicas}`;
    const configs = Object.entries(settings).map(([key, value]) => ` --config ${quoted(`${key}=${value}`)}`);
    await this.run(`topic create ${name} --partitions ${partitions}${also}${configs.join("")}`);
  }

  /** Writes records, or values, with `acks=all`, and returns the position of each. */
  async produce(topic: string, ...records: (NewRecord | string | Uint8Array)[]): Promise<RecordPosition[]> {
    return this.#ask("POST", "/produce", { topic, records: records.map(toJson) });
  }

  /**
   * Reads the committed records of a topic, ordered by partition and offset. `where` is a filter as for
   * `kafkarium consume --where`: `"value.total > 100"`.
   */
  async consume(topic: string, { where = "" } = {}): Promise<ConsumedRecord[]> {
    return this.waitForRecords(topic, { where, count: 0 });
  }

  /** Waits until at least `count` records match, and returns all that do, as `consume`. */
  async waitForRecords(topic: string, { where = "", count = 1, withinMs = 10_000 } = {}): Promise<ConsumedRecord[]> {
    return (await this.#ask("POST", "/consume", { topic, where, count, within_ms: Math.round(withinMs) })).map(
      fromJson,
    );
  }

  /** Kills brokers (`2`, `"leader of orders-0"`, `"controller"`), and starts them again when `during` is over. */
  async killed<T>(who: Who, during: () => T | Promise<T>): Promise<T> {
    const { data } = await this.run(`kill ${who}`);
    return this.#until(`start ${data.brokers.join(" ")}`, during);
  }

  /** Lets brokers hang until `during` is over: connected, and silent. */
  async suspended<T>(who: Who, during: () => T | Promise<T>): Promise<T> {
    const { data } = await this.run(`suspend ${who}`);
    return this.#until(`resume ${data.brokers.join(" ")}`, during);
  }

  /** Loses everything that is sent over a link (`"1 clients"`, `"1 2,3"`) until `during` is over. */
  async cut<T>(link: string, during: () => T | Promise<T>): Promise<T> {
    await this.run(`link cut ${link}`);
    return this.#until(`link heal ${link}`, during);
  }

  /** Delivers everything that is sent over a link so many milliseconds later until `during` is over. */
  async delayed<T>(link: string, byMs: number, during: () => T | Promise<T>): Promise<T> {
    await this.run(`link delay ${link} ${Math.round(byMs)}ms`);
    return this.#until(`link heal ${link}`, during);
  }

  /**
   * Breaks things at random until `during` is over, one at a time; then everything is mended. The report of a failed test has the
   * seed, which breaks the same things again.
   */
  async chaos<T>(during: () => T | Promise<T>, { seed = Math.floor(Math.random() * 1_000_000) } = {}): Promise<T> {
    this.#seeds.push(seed);
    let isOver = false;
    const breaking = this.run(`chaos --seed ${seed} --for ${CHAOS_MAX}`).finally(() => {
      isOver = true;
    });
    // Told below, also if it fails before `during` is over.
    breaking.catch(() => {});
    try {
      return await during();
    } finally {
      // It may not have begun yet, and then goes on after the first.
      while (!isOver) {
        await this.heal().catch(() => {});
        await Promise.race([breaking.catch(() => {}), sleep(1_000)]);
      }
      await breaking;
    }
  }

  /** Drops the next message of a kind: `"response of Produce"`, `"request of OffsetCommit"`. */
  async drop(message: string) {
    await this.run(`drop next ${message}`);
  }

  /** Stops brokers in order and starts them again, one after the other. */
  async restart(who: Who) {
    await this.run(`restart ${who}`);
  }

  /** Ends every fault, and starts what is down. */
  async heal() {
    await this.run("heal");
  }

  /** Waits until something is true (`"isr orders-0 = 1,2,3"`, `"lag billing = 0"`), for so many milliseconds at most. */
  async wait(condition: string, { withinMs = 10_000 } = {}) {
    await this.run(`wait ${condition} --within ${Math.round(withinMs)}ms`);
  }

  /**
   * Says what became of the records that were acknowledged. Every one of them is looked for: while nobody leads a partition this
   * has to wait, for so many milliseconds at most.
   */
  async ledger(topic: string, { withinMs = 10_000 } = {}): Promise<Ledger> {
    const { acked, lost } = await this.#checkedLedger(topic, withinMs);
    return { acked, lost };
  }

  /** The offsets of the records that `ledger` counts as lost: the first 100 ranges. */
  async losses(topic: string, { withinMs = 10_000 } = {}): Promise<LostOffsetRange[]> {
    const losses = (await this.#checkedLedger(topic, withinMs)).topics.flatMap((one) => one.losses);
    return losses.map((lost) => ({
      partition: lost.partition,
      firstOffset: lost.first_offset,
      lastOffset: lost.last_offset,
    }));
  }

  async #checkedLedger(topic: string, withinMs: number): Promise<LedgerJson> {
    const topics: { name: string }[] = await this.#ask("GET", "/topics");
    if (!topics.some(({ name }) => name === topic)) throw new KafkariumError(`there is no topic ${topic}`);
    const until = Date.now() + withinMs;
    for (;;) {
      const ledger: LedgerJson = await this.#ask("GET", `/ledger?topic=${topic}`);
      const { acked, unchecked } = ledger;
      if (unchecked === 0) return ledger;
      if (Date.now() > until) {
        throw new KafkariumError(`${unchecked} of ${acked} records of ${topic} cannot be looked for`);
      }
      await sleep(50);
    }
  }

  /** Carries out any line of the command language: `"link lose 1 2 20%"`. */
  async run(line: string): Promise<Answer> {
    const { ok, text, data } = await this.#ask("POST", "/command", { line });
    if (!ok) throw new KafkariumError(`\`${line}\`: ${text}`);
    return { text, data };
  }

  /** The seeds of `chaos`, the last faults, and the last events about the test's topics and clients. */
  facts(): string[] {
    const events = [...this.#process.faults, ...this.#process.facts];
    return [...this.#seeds.map((seed) => `chaos with seed ${seed}`), ...events.map(told)];
  }

  /**
   * Writes what the cluster saw to a file, which `kafkarium open` shows: in a folder of its own below KAFKARIUM_RECORDINGS, or
   * below the system's temporary folder.
   */
  async keep(name = "cluster"): Promise<string> {
    const recording = await buffer(await this.#answer("GET", "/recording"));
    const folder = await recordingsFolder();
    const words = name.replace(/[^\p{L}\p{N}_.-]+/gu, "-").slice(0, NAME_MAX);
    const file = join(await mkdtemp(join(folder, `${words}-`)), "cluster.krec");
    await writeFile(file, recording);
    return file;
  }

  /** Adds what the cluster saw to the report of a test that has failed: for `afterEach`, where tests share a cluster. */
  async report(context: Reported | VitestContext) {
    const test = "task" in context ? fromVitest(context) : context;
    if (test.passed !== false) return;
    const kept = await this.keep(test.name).then(
      (file) => `kafkarium open ${file}`,
      (error: Error) => `no recording: ${error.message}`,
    );
    for (const line of ["What the cluster saw:", ...this.facts(), kept]) test.diagnostic?.(line);
  }

  /** Ends the cluster, and waits until nothing is left of it. */
  async stop() {
    await this.#process.stop();
  }

  async #until<T>(end: string, during: () => T | Promise<T>): Promise<T> {
    try {
      return await during();
    } finally {
      await this.run(end);
    }
  }

  // biome-ignore lint/suspicious/noExplicitAny: each page has an answer of its own
  async #ask(method: string, path: string, body?: object): Promise<any> {
    return json(await this.#answer(method, path, body));
  }

  async #answer(method: string, path: string, body?: object): Promise<IncomingMessage> {
    const asked = request(this.http + path, { method, agent: false, headers: { "Content-Type": "application/json" } });
    asked.end(body && JSON.stringify(body));
    const response = once(asked, "response") as Promise<[IncomingMessage]>;
    const [answer] = await response.catch((error: Error) => {
      throw new KafkariumError(`the cluster does not answer (${error.message}): ${this.#process.said.trim()}`);
    });
    if (answer.statusCode === 200) return answer;
    const { error } = (await json(answer)) as { error?: string };
    throw new KafkariumError(`${path}: ${error}`);
  }
}

/**
 * Starts a cluster of three brokers on free ports, and waits until it takes records.
 *
 * With a test's context it ends with the test, and tells what it saw if the test fails. Options are those of `kafkarium serve`.
 */
export async function start(test?: TestContext | VitestContext | string, ...options: string[]): Promise<Cluster> {
  const [context, flags] = typeof test === "string" ? [undefined, [test, ...options]] : [test, options];
  if (context && !("after" in context || "onTestFinished" in context)) {
    throw new TypeError("start() takes the context of node:test or Vitest; in Jest, call kafka.stop() in afterAll");
  }
  const process = new ServerProcess(flags);
  const cluster = new Cluster(process, await process.ready());
  if (context) {
    const end = () => cluster.report(context).finally(() => cluster.stop());
    if ("onTestFinished" in context) context.onTestFinished(end);
    else context.after(end);
  }
  return cluster;
}

/** Vitest shows what a test writes to the console beside its name. */
function fromVitest({ task }: VitestContext): Reported {
  return { name: task.name, passed: task.result?.state !== "fail", diagnostic: console.error };
}

/** The process of a cluster, and what it tells. */
class ServerProcess {
  readonly faults: Fact[] = [];
  readonly facts: Fact[] = [];
  said = "";
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;

  constructor(options: string[]) {
    // These would make two clusters meet, or this one ask for a token.
    const { KAFKARIUM_DATA, KAFKARIUM_SOCKET, KAFKARIUM_HTTP_TOKEN, ...env } = process.env;
    const words = ["serve", "--ephemeral", "--port=0", "--http=127.0.0.1:0", "--end-with-stdin", ...options];
    this.#child = spawn(program(), words, { env, stdio: "pipe" });
    this.#ended = once(this.#child, "close");
    this.#child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.said += text;
    });
  }

  /** The event that says where it is. */
  async ready(): Promise<Fact> {
    const lines = createInterface({ input: this.#child.stdout as Socket });
    const ready = new Promise<Fact>((resolve) => {
      lines.on("line", (line) => {
        const fact: Fact = JSON.parse(line);
        if (fact.event === "ready") {
          this.faults.length = 0;
          this.facts.length = 0;
          resolve(fact);
        } else if (!INTERNAL_TOPIC.test(String(fact.partition ?? fact.topic))) {
          const kept = fact.event === "host" ? this.faults : this.facts;
          kept.push(fact);
          kept.splice(0, kept.length - FACTS_KEPT);
        }
      });
    });
    const event = await Promise.race([ready, this.#ended.then(() => undefined)]);
    if (event === undefined) throw new KafkariumError(`the cluster did not start: ${this.said.trim()}`);
    // A cluster that nobody stops does not keep a process that has nothing else to do.
    for (const handle of this.#handles()) handle.unref();
    return event;
  }

  async stop() {
    for (const handle of this.#handles()) handle.ref();
    this.#child.stdin?.end();
    const late = setTimeout(() => this.#child.kill("SIGKILL"), END_PATIENCE_MS);
    await this.#ended;
    clearTimeout(late);
  }

  #handles() {
    const { stdin, stdout, stderr } = this.#child;
    return [this.#child, ...([stdin, stdout, stderr] as Socket[])];
  }
}

/** Finds kafkarium: where KAFKARIUM says, among the installed packages, or on the path. */
function program(): string {
  const isProgram = (path: string) => {
    try {
      accessSync(path, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  };
  const named = process.env.KAFKARIUM;
  if (named) {
    if (isProgram(named)) return named;
    throw new KafkariumError(`KAFKARIUM=${named} is no program`);
  }
  const folders: string[] = [];
  for (let at = process.cwd(), below = ""; at !== below; below = at, at = dirname(at)) {
    folders.push(join(at, "node_modules", ".bin"));
  }
  folders.push(...(process.env.PATH ?? "").split(delimiter));
  const found = folders.map((folder) => join(folder, "kafkarium")).find(isProgram);
  if (found) return found;
  throw new KafkariumError(
    "there is no kafkarium here: run `cargo install --path .` in its checkout, or name it in KAFKARIUM",
  );
}

/** One word of the command language, which splits lines as a shell does. */
function quoted(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}

/** A fact as people read it: `   1.204 s  isr_changed  broker=1 isr=[1,2] partition=orders-0`. */
function told({ at_ms = 0, event, fact, sentence, id, cause, ...others }: Fact): string {
  const fields = Object.entries(others)
    .filter(([, value]) => value !== null)
    .map(([key, value]) => `${key}=${typeof value === "string" ? value : JSON.stringify(value)}`);
  return `${(Number(at_ms) / 1000).toFixed(3).padStart(8)} s  ${fact ?? event}  ${fields.join(" ")}`;
}

/** Creates the folder for recordings. If another user has the usual one, it is a new folder beside it. */
async function recordingsFolder(): Promise<string> {
  const named = process.env.KAFKARIUM_RECORDINGS;
  if (named) {
    await mkdir(named, { recursive: true });
    return named;
  }

  const usual = join(tmpdir(), "kafkarium");
  // If a file has the name, the next line finds it.
  await mkdir(usual, { recursive: true, mode: 0o700 }).catch(() => {});
  const found = await lstat(usual);
  return found.isDirectory() && found.uid === process.geteuid?.() ? usual : mkdtemp(`${usual}-`);
}
