/** The built page in a browser. A test fails if the page has an error or sends a request. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { test as base, expect, type Page } from "@playwright/test";
import { ConsoleModule } from "../src/module";

export const PAGE_FILE = resolve("../target/packages/kafkarium.html");
export const PAGE_URL = pathToFileURL(PAGE_FILE).href;
export const PHONE = { viewport: { width: 390, height: 664 }, hasTouch: true, isMobile: true, deviceScaleFactor: 2 };

export const test = base.extend({
  page: async ({ page, context }, use) => {
    const problems: string[] = [];
    context.on("request", (request) => {
      const isLocal = /^(blob|data):/.test(request.url()) || request.isNavigationRequest();
      if (!isLocal) problems.push(`a request for ${request.url()}`);
    });
    page.on("pageerror", (error) => problems.push(String(error)));
    // The content security policy reports here what it has blocked.
    page.on("console", (message) => message.type() === "error" && problems.push(message.text()));
    await use(page);
    expect(problems).toEqual([]);
  },
});

export const screen = (page: Page) => page.locator(".xterm-rows");
/** The drawing. Its name is its sentence. */
export const scene = (page: Page) => page.locator("#shapes");
export const button = (page: Page, name: string | RegExp) => page.getByRole("button", { name, exact: true });

/** The console with the demo workload. */
export const DEMO = "seed=1&do=0+demo";
/** The console with a topic, and without clients. */
export const ONE_TOPIC = "seed=1&do=1+topic+create+orders";

export async function open(page: Page, fragment = ""): Promise<void> {
  await page.goto(`${PAGE_URL}#${fragment}`);
  await expect(page.locator("#screens option")).not.toHaveCount(0);
}

export async function runLine(page: Page, line: string): Promise<void> {
  await page.getByRole("textbox", { name: "Command" }).fill(line);
  await button(page, "Run").click();
}

/** Runs the native program, and returns its output. */
export function kafkarium(args: string[], input = ""): string {
  return execFileSync(process.env.KAFKARIUM ?? "../target/release/kafkarium", args, { input, encoding: "utf8" });
}

/** The module of the built page, without a browser. */
export function loadModule(): Promise<ConsoleModule> {
  const base64 = /<script id="module"[^>]*>([^<]*)/.exec(readFileSync(PAGE_FILE, "utf8"))?.[1];
  return ConsoleModule.load(base64 ?? "");
}
