import { readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "@playwright/test";
import { button, DEMO, kafkarium, open, PAGE_FILE, runLine, screen, test } from "./page";

test("a broker is killed by keys", async ({ page }, info) => {
  await open(page, DEMO);
  await expect(screen(page)).toContainText(/HEALTHY.*orders/s);
  await page.screenshot({ path: info.outputPath("start.png") });
  await page.keyboard.press("K");
  await expect(button(page, /^confirm: kill \d$/)).toBeVisible();
  await page.keyboard.press("K");
  await expect(screen(page)).toContainText(/Broker \d (died|is down)/);
  await page.keyboard.type(":topic create café");
  await expect(screen(page)).toContainText("topic create café");
});

test("a broker is killed by clicks, in the light theme of the system", async ({ page }, info) => {
  await open(page, "seed=1&do=0+demo&do=3+heal");
  await page.emulateMedia({ colorScheme: "light" });
  // The first frame has 80 columns, and its brokers are elsewhere. Only a wide one names every tab.
  await expect(screen(page)).toContainText(/0 Access.*broker 3/s);
  // The terminal replaces its elements with each frame, so the position is read in one step.
  const card = await screen(page).evaluate((rows) => {
    const label = [...rows.querySelectorAll("span")].find((span) => span.textContent.includes("broker 3"));
    return label?.getBoundingClientRect().toJSON();
  });
  await page.mouse.click(card.x + 20, card.y + 5);
  // Selecting a broker shows the effect of its kill, so the next click confirms.
  await button(page, "confirm: kill 3").click();
  await expect(screen(page)).toContainText(/Broker 3 (died|is down)/);
  await expect(screen(page).locator("span").last()).toHaveCSS("background-color", "rgb(238, 241, 245)");
  await page.screenshot({ path: info.outputPath("light.png") });
});

test("a link restores its moment, in another tab and in the terminal", async ({ page, context }) => {
  await open(page, DEMO);
  await button(page, "Kill a broker").click();
  await expect(screen(page)).toContainText(/Broker \d (died|is down)/);
  await runLine(page, "pause");
  await button(page, "Copy link").click();
  await expect(page.getByRole("textbox", { name: "Link" })).toHaveValue(/kill.*&at=/);
  const link = await page.getByRole("textbox", { name: "Link" }).inputValue();
  await button(page, "Close").click();
  const other = await context.newPage();
  await other.goto(link);
  await expect(screen(other)).toContainText(/Broker \d (died|is down)/);
  const header = (tab: typeof page) => screen(tab).locator("> div").first().innerText();
  await expect.poll(() => header(other)).toBe(await header(page));
  expect(kafkarium(["replay", link], "url\n")).toContain(new URL(link).hash);
});

test("a link of another version warns, and an invalid one names its mistake", async ({ page }) => {
  await open(page, "v=0.0.1&seed=1");
  await expect(page.getByRole("alert")).toContainText("from kafkarium 0.0.1");
  await page.evaluate(() => {
    location.hash = "lesson=<img src=x>";
  });
  await expect(page.getByRole("alert")).toContainText("`lesson=<img src=x>` in the link: there is no such lesson");
});

test("a command of a link that fails is reported", async ({ page }) => {
  await open(page, "seed=7&do=5+kill+9&at=6");
  await expect(page.getByRole("alert")).toContainText("`kill 9` in the link has failed: there is no broker 9");
});

test("save is a download, and SQL leads to the program", async ({ page }) => {
  await open(page, "seed=1&do=1+topic+create+orders&do=2+kill+2");
  const [download] = await Promise.all([page.waitForEvent("download"), runLine(page, "save mine")]);
  expect(download.suggestedFilename()).toBe("mine.md");
  expect(await readFile(await download.path(), "utf8")).toContain("kill 2");
  await runLine(page, "sql select 1");
  await expect(page.getByRole("dialog")).toContainText("cargo install");
  await expect(page.getByRole("dialog")).toContainText(/@xterm\/xterm 6.*Bitstream.*ratatui/s);
});

test("a hidden tab sends no ticks", async ({ page }) => {
  await page.clock.install();
  await open(page);
  await page.evaluate(() => {
    Object.defineProperty(document, "hidden", { value: true, configurable: true });
    Worker.prototype.postMessage = () => document.body.setAttribute("data-has-ticked", "");
  });
  await page.clock.runFor(10_000);
  await expect(page.locator("body")).not.toHaveAttribute("data-has-ticked");
  await expect(async () => {
    await page.evaluate(() => {
      Object.defineProperty(document, "hidden", { value: false });
      document.dispatchEvent(new Event("visibilitychange"));
    });
    await expect(page.locator("body")).toHaveAttribute("data-has-ticked", { timeout: 100 });
  }).toPass();
});

test("after a panic the page offers the link that repeats the run", async ({ page }) => {
  await open(page, "seed=5&do=1+kill+2");
  // An invalid request is a panic.
  await page.evaluate(() => {
    const post = Worker.prototype.postMessage;
    Worker.prototype.postMessage = function () {
      post.call(this, { nowMs: -1 });
    };
  });
  await expect(page.getByRole("dialog")).toContainText(/has panicked.*the page sends a valid request/s);
  await page.getByRole("link", { name: "The link that repeats it" }).click();
  await expect(page).toHaveURL(/seed=5.*kill\+2&at=/);
  await expect(screen(page)).toContainText("PAUSED");
  await expect(page.getByRole("dialog")).toHaveCount(0);
});

test("a course page on a static host embeds it in a sandboxed frame", async ({ page }, info) => {
  const course = info.outputPath("course.html");
  await writeFile(
    course,
    `<link rel="icon" href="data:,"><iframe sandbox="allow-scripts" allow="clipboard-write *" width="900" height="600" src="/kafkarium.html#lesson=leader-failover&page=2"></iframe>`,
  );
  const server = createServer(async (request, response) => {
    response.setHeader("content-type", "text/html");
    response.end(await readFile(request.url === "/" ? course : PAGE_FILE));
  });
  await new Promise<void>((listening) => server.listen(0, "127.0.0.1", listening));
  try {
    await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
    const frame = page.frameLocator("iframe");
    await frame.getByRole("button", { name: "back" }).click();
    await expect(frame.getByRole("article")).toContainText("1 / 9");
    await frame.getByRole("textbox", { name: "Command" }).fill("url");
    await page.keyboard.press("Enter");
    await expect(frame.getByRole("textbox", { name: "Link" })).toHaveValue(/kafkarium.html#.*leader-failover&page=1$/);
  } finally {
    server.close();
  }
});
