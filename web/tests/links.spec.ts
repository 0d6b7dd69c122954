/** What a link and a reload keep. */

import { expect, type Page } from "@playwright/test";
import { button, ONE_TOPIC, open, runLine, screen, test } from "./page";

const OWN_DEMO =
  "First page.\n\n```kafkarium\nkill 1\n```\n\nSecond page.\n\n```kafkarium\nstart 1\n```\n\nLast page.\n";

async function copyLink(page: Page): Promise<string> {
  await button(page, "Copy link").click();
  const link = page.getByRole("textbox", { name: "Link" });
  await expect(link).toBeVisible();
  const address = await link.inputValue();
  await button(page, "Close").click();
  return new URL(address).hash.slice(1);
}

/** Opens a link as one that someone has sent: without the state of this tab. */
async function openAnew(page: Page, fragment: string): Promise<void> {
  await page.goto("about:blank");
  await open(page, fragment);
}

const storedScores = (page: Page) => page.evaluate(() => JSON.parse(localStorage.getItem("kafkarium.lessons") ?? "{}"));

test("a large load that was stopped has a link, and survives a reload", async ({ page }) => {
  await open(page, `${ONE_TOPIC}&at=2`);
  for (const line of ["produce orders --rate 200/s --size 20KB", "run 500ms", "produce stop"])
    await runLine(page, line);
  await expect(page).toHaveURL(/produce\+stop/);
  expect(await copyLink(page)).toContain("produce+stop");
  await page.reload();
  await expect(screen(page)).toContainText("orders-0");
  await expect(page.getByRole("alert")).toBeHidden();
});

test("a reload keeps a demo of the user at its page, and the cluster below it", async ({ page }) => {
  await open(page, "seed=1&do=1+topic+create+mine");
  await page
    .locator("#file")
    .setInputFiles({ name: "own.md", mimeType: "text/markdown", buffer: Buffer.from(OWN_DEMO) });
  await button(page, "continue").click();
  await expect(page.getByRole("heading", { name: /^2 \/ 3/ })).toBeVisible();
  await page.reload();
  await expect(page.getByRole("heading", { name: /^2 \/ 3/ })).toBeVisible();
  await expect(page.getByRole("alert")).toBeHidden();
  await page.goBack();
  await expect(screen(page)).toContainText("mine-0");
  await page.goForward();
  await expect(page.getByRole("heading", { name: /^2 \/ 3/ })).toBeVisible();
});

test("a link keeps the selected partition and broker", async ({ page }) => {
  await open(page, `${ONE_TOPIC}&do=2+topic+create+pay+--partitions+2+--replicas+3&at=3`);
  await runLine(page, "xray pay-1");
  await expect(screen(page)).toContainText("pay-1");
  await openAnew(page, await copyLink(page));
  await expect(screen(page)).toContainText("pay-1");
  await expect(screen(page)).not.toContainText("orders-0");

  await openAnew(page, ONE_TOPIC);
  await expect(screen(page)).toContainText("[● broker 1");
  await page.keyboard.press("l");
  await expect(screen(page)).toContainText("[● broker 2");
  await openAnew(page, await copyLink(page));
  await expect(screen(page)).toContainText("[● broker 2");
});

test("a link to the last page of a lesson neither finishes it nor changes its score", async ({ page }) => {
  await open(page);
  const scores = { "leader-failover": [2, 2] };
  await page.evaluate((json) => localStorage.setItem("kafkarium.lessons", json), JSON.stringify(scores));
  for (const lesson of ["leader-failover", "what-kafka-is-for"]) {
    await openAnew(page, `lesson=${lesson}&page=99`);
    await expect(page.getByRole("article")).toContainText("The end");
    await button(page, "presenter").click();
    await expect(page.locator("header")).toBeHidden();
    await page.reload();
    await expect(page.getByRole("article")).toContainText("The end");
    expect(await storedScores(page)).toEqual(scores);
  }
});

test("the error of a command goes when the next command succeeds", async ({ page }) => {
  await open(page, `${ONE_TOPIC}&at=2`);
  await runLine(page, "run 30");
  await expect(screen(page)).toContainText("dismiss");
  await runLine(page, "run 10s");
  await expect(screen(page)).toContainText("T 12.");
  await expect(screen(page)).not.toContainText("dismiss");
});
