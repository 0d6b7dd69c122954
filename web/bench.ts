/**
 * Measures the optimised page against its budgets, in Chromium. The exit code is 1 if it misses one.
 *
 * The first screen is compared with the console and its demo workload. `BASELINE` names another build of the page for that.
 */

import { execSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import { chromium } from "@playwright/test";
import type { PageInput } from "./src/messages";
import { DEMO, loadModule, PAGE_FILE, PAGE_URL } from "./tests/page";

const WATCH_SECONDS = 20;
/** Each start is measured so often, and the least counts. */
const STARTS = 3;
const BASELINE_URL = process.env.BASELINE ? pathToFileURL(process.env.BASELINE).href : PAGE_URL;
const [SCENE, CONSOLE] = ["#shapes svg", ".xterm-rows span"];

function report(what: string, value: number, budget: number): void {
  console.log(`${what}: ${value.toFixed(2)} (at most ${budget})`);
  if (!(value <= budget)) process.exitCode = 1;
}

function compare(what: string, ofScene: number, ofConsole: number, budget: number): void {
  report(`${what}, ${ofScene.toFixed(2)} to the console's ${ofConsole.toFixed(2)}`, ofScene / ofConsole, budget);
}

/** Opens an address in a new browser until its picture shows, and then watches it. Times are in seconds. */
async function visit(url: string, picture: string, watchSeconds = 0) {
  const browser = await chromium.launch({
    executablePath: execSync("command -v chromium", { encoding: "utf8" }).trim(),
  });
  const devtools = await browser.newBrowserCDPSession();
  /** Of the page and its worker. */
  const processorSeconds = async () => {
    const { processInfo } = await devtools.send("SystemInfo.getProcessInfo");
    return processInfo.filter(({ type }) => type === "renderer").reduce((sum, { cpuTime }) => sum + cpuTime, 0);
  };
  const page = await browser.newPage({ viewport: { width: 1280, height: 720 } });
  await page.waitForTimeout(2_000);
  const [processorAtStart, startMs] = [await processorSeconds(), performance.now()];
  await page.goto(url);
  await page.waitForFunction((picture) => document.querySelector(picture), picture, { polling: 20, timeout: 120_000 });
  const [processor, real] = [(await processorSeconds()) - processorAtStart, (performance.now() - startMs) / 1_000];
  // The browser optimises the module meanwhile, and the page counts the user as idle.
  await page.waitForTimeout(watchSeconds * 500);
  const processorBefore = await processorSeconds();
  await page.waitForTimeout(watchSeconds * 1_000);
  const cores = ((await processorSeconds()) - processorBefore) / watchSeconds;
  await browser.close();
  return { processor, real, cores };
}

async function leastStart(url: string, picture: string): Promise<number> {
  let least = Infinity;
  for (let start = 0; start < STARTS; start++) least = Math.min(least, (await visit(url, picture)).processor);
  return least;
}

report("MB with gzip", gzipSync(readFileSync(PAGE_FILE)).length / 1e6, 5);

// Without a browser, the minutes pass faster than real time.
const module = await loadModule();
let nowMs = 0;
function send(input: PageInput): string | undefined {
  const response = module.handle({ nowMs, input });
  if ("panic" in response) throw new Error(response.panic);
  return response.effects.flatMap((effect) => (effect.type === "address" ? [effect.fragment] : []))[0];
}
function megabytesAtMinute(minute: number): number {
  for (; nowMs < minute * 60_000; nowMs += 200) send({ type: "tick" });
  console.log(`MB of memory after ${minute} minutes: ${(module.memoryBytes / 1e6).toFixed(0)}`);
  return module.memoryBytes / 1e6;
}
send({ type: "open", fragment: "", seed: 1, scores: "{}", reloadState: "" });
const afterFive = megabytesAtMinute(5);
report("MB of growth in a minute", (megabytesAtMinute(20) - afterFive) / 15, 1);
const sceneLink = send({ type: "start", choice: "scene" });

const demoUrl = `${BASELINE_URL}#${DEMO}`;
compare(
  "processor seconds to the first picture",
  await leastStart(PAGE_URL, SCENE),
  await leastStart(demoUrl, CONSOLE),
  0.9,
);
const watched = [await visit(PAGE_URL, SCENE, WATCH_SECONDS), await visit(demoUrl, CONSOLE, WATCH_SECONDS)] as const;
compare("cores while it runs", watched[0].cores, watched[1].cores, 0.65);
const late = [
  await visit(`${PAGE_URL}#${sceneLink}&at=120`, SCENE),
  await visit(`${demoUrl}&at=120`, CONSOLE),
] as const;
compare("seconds to open minute two", late[0].real, late[1].real, 0.35);
