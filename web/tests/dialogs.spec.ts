/** The page's buttons and its command field while the console has a dialog open. */

import { expect, type Page } from "@playwright/test";
import { button, ONE_TOPIC, open, PHONE, runLine, screen, test } from "./page";

const field = (page: Page) => page.locator("#line");

async function openTopicForm(page: Page): Promise<void> {
  await open(page, ONE_TOPIC);
  await expect(screen(page)).toContainText("orders");
  await page.keyboard.press("n");
  await expect(field(page)).toHaveAccessibleName("name");
}

test("buttons act, and type nothing into a form or a filter", async ({ page }) => {
  await openTopicForm(page);
  await page.keyboard.type("pay");
  await button(page, "Copy link").click();
  await expect(page.getByRole("textbox", { name: "Link" })).toHaveValue(/create\+orders/);
  await button(page, "Close").click();
  await expect(screen(page)).toContainText("topic create pay ");
  await button(page, "All lessons").click();
  await expect(page).toHaveTitle(/^Lessons/);

  await page.getByLabel("Screen", { exact: true }).selectOption("Cluster");
  await expect(page.getByRole("textbox", { name: /^Console/ })).toBeFocused();
  await page.keyboard.press("/");
  await expect(field(page)).toHaveAccessibleName("filter");
  await expect(button(page, "why?")).toHaveCount(0);
  await page.getByLabel("Screen", { exact: true }).selectOption("Groups");
  await expect(page).toHaveURL(/screen=groups/);
});

test("the command field names and fills the fields of a form", async ({ page }) => {
  await openTopicForm(page);
  await field(page).pressSequentially("px");
  await page.keyboard.press("Backspace");
  await page.keyboard.type("ay");
  await page.keyboard.press("Tab");
  await expect(field(page)).toHaveAccessibleName("partitions");
  await page.keyboard.type("2\n");
  await expect(page).toHaveURL(/create\+pay\+--partitions\+2/);
  await expect(field(page)).toHaveAccessibleName("Command");
  await expect(field(page)).toHaveValue("");
});

test("the command field passes on Esc and the keys of a dialog, and still takes commands", async ({ page }) => {
  await open(page, ONE_TOPIC);
  await field(page).pressSequentially("topic describe orders\n");
  await expect(button(page, "copy")).toBeVisible();
  await page.keyboard.type("topic delete orders\n");
  await expect(button(page, "cancel")).toBeVisible();
  await page.keyboard.press("Escape");
  await expect(button(page, "why?")).toBeVisible();
  await expect(page).not.toHaveURL(/delete/);

  await page.keyboard.type("topic delete orders\n");
  await expect(button(page, "cancel")).toBeVisible();
  await page.keyboard.press("D");
  await expect(page).toHaveURL(/delete\+orders/);
  await expect(field(page)).toHaveValue("");
});

test("a command that is typed on the first screen has a reply", async ({ page }) => {
  await open(page);
  await runLine(page, "expect alive = 3");
  await expect(page.locator("#reply")).toContainText("alive is 3");
});

test("the Faults screen has its own keys", async ({ page }) => {
  await open(page, `${ONE_TOPIC}&screen=faults`);
  await button(page, "cut one way").click();
  await button(page, /^confirm: link cut/).click();
  await expect(page).toHaveURL(/link\+cut/);
});

test("the dialog of a link names what it opens", async ({ page }) => {
  for (const [fragment, title] of [
    [ONE_TOPIC, "this moment"],
    ["lesson=leader-failover&page=2", "this page of the lesson"],
    ["incident=checkout-times-out&seed=7", "the beginning of this incident"],
  ] as const) {
    await page.goto("about:blank");
    await open(page, fragment);
    await button(page, "Copy link").click();
    await expect(page.getByRole("dialog", { name: `The link to ${title}` })).toContainText("kafkarium open 'LINK'");
  }
});

test.describe("on a phone", () => {
  test.use(PHONE);

  test("a form is filled by touch, and the keyboard stays open", async ({ page }, info) => {
    await openTopicForm(page);
    await field(page).fill("pay");
    await button(page, "next field").tap();
    await expect(page.locator("#line-label")).toHaveText("partitions");
    await expect(field(page)).toBeFocused();
    await page.keyboard.insertText("2");
    await page.screenshot({ path: info.outputPath("form.png") });
    await button(page, "Enter").tap();
    await expect(page).toHaveURL(/create\+pay\+--partitions\+2/);
  });

  test("a reply below the text of an incident comes into view", async ({ page }, info) => {
    await open(page, "incident=checkout-times-out&seed=7");
    for (const [line, reply] of [
      ["broker metrics", page.getByRole("heading", { name: "broker metrics" })],
      ["start 9", screen(page).locator("> div", { hasText: "no broker 9" }).first()],
    ] as const) {
      await page.locator("main").evaluate((main) => main.scrollTo(0, 0));
      await runLine(page, line);
      await expect(reply).toBeInViewport();
      await page.screenshot({ path: info.outputPath(`${line}.png`) });
    }
  });

  test("a table that is wider than the console keeps its rows, and scrolls", async ({ page }, info) => {
    await open(page, "seed=1&brokers=7&at=1");
    await runLine(page, "broker metrics");
    const table = page.locator("#output .table").first();
    await expect(table).toContainText("BROKER");
    const heights = await table.locator("p").evaluateAll((rows) => rows.map((row) => row.clientHeight));
    expect(Math.max(...heights)).toBeLessThan(20);
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(390);
    await page.screenshot({ path: info.outputPath("metrics.png") });

    await page.keyboard.press("ArrowRight");
    await expect.poll(() => table.evaluate(({ scrollLeft }) => scrollLeft)).toBeGreaterThan(0);
    await button(page, "close").tap();
    await expect(screen(page)).toBeVisible();
  });
});
