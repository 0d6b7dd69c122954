/** What a user expects of any web page: the history, the title, scrolling and zoom. */

import { copyFile, writeFile } from "node:fs/promises";
import { pathToFileURL } from "node:url";
import { expect } from "@playwright/test";
import { button, DEMO, ONE_TOPIC, open, PAGE_FILE, PHONE, runLine, screen, test } from "./page";

test("Back leaves a lesson, Forward returns to it, and the title names it", async ({ page }) => {
  await open(page);
  await button(page, "Take the first lesson").click();
  await expect(page).toHaveTitle(/^What Kafka is for.* · kafkarium$/);
  await expect(page).toHaveURL(/lesson=what-kafka-is-for/);
  await page.evaluate(() => history.back());
  await expect(button(page, "Kill the leader")).toBeEnabled();
  await expect(page).toHaveTitle(/^kafkarium: /);
  await page.evaluate(() => history.forward());
  await expect(page).toHaveTitle(/^What Kafka is for/);
});

test("Back and Forward keep the cluster, also after a reload", async ({ page }) => {
  await open(page);
  await button(page, "Open the console").click();
  await runLine(page, "kill 1");
  await expect(page).toHaveURL(/kill\+1/);
  await page.reload();
  await expect(screen(page)).toContainText("orders");
  await button(page, "Take the first lesson").click();
  await expect(page).toHaveTitle(/^What Kafka is for/);

  await page.evaluate(() => history.go(-2));
  await button(page, "Start broker 1 again").click();
  await expect(page).toHaveURL(/start\+1/);
  await page.evaluate(() => history.go(2));
  await expect(page).toHaveTitle(/^What Kafka is for/);
  await page.evaluate(() => history.back());
  await expect(screen(page)).toBeVisible();
  await expect(page).toHaveURL(/kill\+1.*start\+1/);
});

test("a reload in a lesson keeps the answers, presenter mode and the cluster", async ({ page }) => {
  await open(page, ONE_TOPIC);
  await runLine(page, "learn leader-failover");
  const next = page.locator('#lesson-keys [value="↵"]');
  for (const number of [2, 3]) {
    await next.click();
    await expect(page).toHaveURL(new RegExp(`page=${number}$`));
    await expect(next).not.toContainText("hurry");
  }
  await button(page, /^From the ISR/).click();
  await button(page, "presenter").click();
  await expect(page.locator("header")).toBeHidden();

  // The second reload follows no input.
  for (let reload = 0; reload < 2; reload++) {
    await page.reload();
    await expect(button(page, /^From the ISR/)).toHaveAttribute("aria-pressed", "true");
    await expect(page.locator("header")).toBeHidden();
  }
  await page.keyboard.press("Escape");
  await expect(button(page, "stay")).toBeVisible();
  await button(page, "leave").click();
  await expect(page).toHaveURL(/seed=1&.*create\+orders/);
});

test("Back leaves a lesson from a file, and Forward opens it again", async ({ page }) => {
  await open(page, ONE_TOPIC);
  const buffer = Buffer.from("My own text.\n\n```kafkarium\nkill 1\n```\n");
  await page.locator("#file").setInputFiles({ name: "mine.md", mimeType: "text/markdown", buffer });
  await expect(page.getByRole("article")).toContainText("My own text.");
  await page.evaluate(() => history.back());
  await expect(button(page, "All lessons")).toBeVisible();
  await expect(screen(page)).toContainText("orders");
  await page.evaluate(() => history.forward());
  await expect(page.getByRole("article")).toContainText("My own text.");
});

test("the wheel over a frame that was not clicked scrolls its host", async ({ page }, info) => {
  await copyFile(PAGE_FILE, info.outputPath("kafkarium.html"));
  const frame = `<iframe src="kafkarium.html#lesson=leader-failover" width="100%" height="640"></iframe>`;
  await writeFile(info.outputPath("course.html"), `${frame}<p style="height: 3000px">`);
  await page.goto(pathToFileURL(info.outputPath("course.html")).href);
  await expect(page.frameLocator("iframe").getByRole("article")).toContainText("1 / 9");
  await page.mouse.move(400, 300);
  await page.mouse.wheel(0, 200);
  await expect.poll(() => page.evaluate(() => scrollY)).toBeGreaterThan(0);
});

test("in a low window the text has room, and the picture covers no button", async ({ page }) => {
  await page.setViewportSize({ width: 600, height: 640 });
  await open(page, "incident=checkout-times-out&seed=7");
  await expect(screen(page)).toContainText("orders");
  expect((await page.locator("#reading").boundingBox())?.height).toBeGreaterThan(150);
  // 1280x650 at a zoom of 200 %.
  await page.setViewportSize({ width: 640, height: 325 });
  await button(page, "hint").click();
  await expect(page.getByRole("article")).toContainText("Hint 1 of");
});

test("Tab goes through the panes of the console, and then leaves it", async ({ page }) => {
  await open(page, DEMO);
  await expect(page.getByRole("textbox", { name: /^Console/ })).toBeFocused();
  for (let press = 0; press < 4; press++) await page.keyboard.press("Tab");
  await expect(page.getByLabel("Screen", { exact: true })).toBeFocused();
});

test("a phone that is held sideways has readable letters", async ({ page }) => {
  await page.setViewportSize({ width: 844, height: 390 });
  await open(page, DEMO);
  await expect(screen(page)).toContainText("HEALTHY");
  await expect(screen(page)).toHaveCSS("font-size", "13px");
});

test.describe("on a phone", () => {
  test.use(PHONE);

  test("the header is the first row, and every key has a button within the window", async ({ page }) => {
    await open(page, DEMO);
    await expect(screen(page).locator("> div").first()).toContainText(/T\s\d/);
    await expect(button(page, "actions")).toBeHidden();
    await button(page, "More keys").tap();
    await expect(button(page, "actions")).toBeInViewport({ ratio: 1 });
  });

  test("the buttons of the console stay in place after a fault", async ({ page }) => {
    await open(page, ONE_TOPIC);
    const place = await button(page, "why?").boundingBox();
    await runLine(page, "kill 2");
    await expect(button(page, "heal")).toBeEnabled();
    expect(await button(page, "why?").boundingBox()).toEqual(place);
  });

  test("the button that goes back stays in place on the first page of a lesson", async ({ page }) => {
    await open(page, "lesson=leader-failover&page=2");
    const place = await button(page, "back").boundingBox();
    await button(page, "back").tap();
    await expect(button(page, "back")).toBeDisabled();
    expect(await button(page, "back").boundingBox()).toEqual(place);
  });

  test("swipes scroll the list of lessons, and a search shortens it", async ({ page, context }) => {
    await open(page, "seed=1&screen=learn");
    const [first, touchscreen] = [page.getByRole("link").first(), await context.newCDPSession(page)];
    await expect(first).toBeInViewport();
    await expect(async () => {
      await touchscreen.send("Input.dispatchTouchEvent", { type: "touchStart", touchPoints: [{ x: 100, y: 400 }] });
      for (let y = 380; y > 200; y -= 20) {
        await touchscreen.send("Input.dispatchTouchEvent", { type: "touchMove", touchPoints: [{ x: 100, y }] });
      }
      await touchscreen.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
      await expect(first).not.toBeInViewport({ timeout: 1_000 });
    }).toPass();
    await page.getByRole("searchbox").fill("price of acks");
    await expect(first).toContainText("The price of acks");
    await page.keyboard.press("Enter");
    await expect(page).toHaveTitle(/^The price of acks/);
  });
});

test("the list of events opens, and filters", async ({ page }) => {
  await open(page, ONE_TOPIC);
  await runLine(page, "events");
  await expect(screen(page)).toContainText(/TIME\s+KIND\s+EVENT/);
  await expect(screen(page)).toContainText("topic orders created");

  await runLine(page, "config alter topic orders --set max.message.bytes=2000000");
  await expect(screen(page)).toContainText("max.message.bytes default → 2000000");
  await runLine(page, "events max.message");
  await expect(screen(page)).not.toContainText("topic orders created");
  await expect(screen(page)).toContainText("max.message.bytes default → 2000000");
});
