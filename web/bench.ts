/** Measures the optimised page against its aims, in Chromium. The exit code is 1 if it misses one. */

import { execSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { chromium } from "@playwright/test";
import type { PageInput } from "./src/messages";
import { loadModule, PAGE_FILE, PAGE_URL, screen } from "./tests/page";

const WATCH_SECONDS = 20;

function report(what: string, value: number, aim: number): void {
  console.log(`${what}: ${value.toFixed(2)} (aim: at most ${aim})`);
  if (!(value <= aim)) process.exitCode = 1;
}

report("MB with gzip", gzipSync(readFileSync(PAGE_FILE)).length / 1e6, 4);

const executablePath = execSync("command -v chromium", { encoding: "utf8" }).trim();
const browser = await chromium.launch({ executablePath });
const devtools = await browser.newBrowserCDPSession();
/** The processor time of the page and its worker, in seconds. */
async function processorSeconds(): Promise<number> {
  const { processInfo } = await devtools.send("SystemInfo.getProcessInfo");
  return processInfo.filter(({ type }) => type === "renderer").reduce((sum, { cpuTime }) => sum + cpuTime, 0);
}
const page = await browser.newPage({ viewport: { width: 1280, height: 720 } });
await page.waitForTimeout(3_000);
const atStart = await processorSeconds();
await page.goto(PAGE_URL);
await page.waitForFunction(() => document.querySelector(".xterm-rows")?.textContent?.includes("kafkarium"));
report("seconds of processor time to the first frame", (await processorSeconds()) - atStart, 1.5);

/** The time in the console's header, in seconds. */
async function clusterSeconds(): Promise<number> {
  return Number(/T (\d+\.\d+) s/.exec(await screen(page).innerText())?.[1]);
}
// The browser optimises the module meanwhile, and the page counts the user as idle.
await page.waitForTimeout(10_000);
const [clockBefore, processorBefore] = [await clusterSeconds(), await processorSeconds()];
await page.waitForTimeout(WATCH_SECONDS * 1_000);
report("cores for the demo workload", ((await processorSeconds()) - processorBefore) / WATCH_SECONDS, 0.5);
report("real seconds for a second of the cluster", WATCH_SECONDS / ((await clusterSeconds()) - clockBefore), 1.05);
await browser.close();

// Without a browser, the minutes pass faster than real time.
const module = await loadModule();
let nowMs = 0;
function send(input: PageInput): void {
  const response = module.handle({ nowMs, input });
  if ("panic" in response) throw new Error(response.panic);
}
function megabytesAtMinute(minute: number): number {
  for (; nowMs < minute * 60_000; nowMs += 200) send({ type: "tick" });
  console.log(`MB of memory after ${minute} minutes: ${(module.memoryBytes / 1e6).toFixed(0)}`);
  return module.memoryBytes / 1e6;
}
send({ type: "open", fragment: "", seed: 1, scores: "{}" });
megabytesAtMinute(5);
const afterTen = megabytesAtMinute(10);
report("memory after 20 minutes, to that after 10", megabytesAtMinute(20) / afterTen, 1.1);
