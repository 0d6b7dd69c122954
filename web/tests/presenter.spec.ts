/** What a class sees of a lesson on a projector of 1280x720, and a reader on a phone. */

import { expect, type Page } from "@playwright/test";
import { button, open, PHONE, scene, screen, test } from "./page";

async function present(page: Page, fragment: string): Promise<void> {
  await open(page, fragment);
  await button(page, "presenter").click();
  await expect(page.locator("header")).toBeHidden();
}

const hiddenPixels = (page: Page) =>
  page.locator("#reading").evaluate((text) => text.scrollHeight - text.clientHeight - text.scrollTop);

test("the picture grows with the text", async ({ page }) => {
  const letterHeight = async () => (await scene(page).getByText("broker 2").first().boundingBox())?.height ?? 0;
  await open(page, "lesson=leader-failover&page=3");
  const forReader = await letterHeight();
  await button(page, "presenter").click();
  await expect(page.locator("header")).toBeHidden();
  await expect.poll(letterHeight).toBeGreaterThan(forReader);
});

test("all answers are in view while hands are counted, and the right one after a reload", async ({ page }) => {
  await present(page, "lesson=leader-failover&page=3");
  await page.keyboard.type("#3\n14\n");
  const answers = page.getByRole("group", { name: "Answers" }).getByRole("button");
  await expect(answers.last()).toContainText("how many hands?");
  for (const answer of await answers.all()) await expect(answer).toBeInViewport({ ratio: 0.99 });

  await page.keyboard.type("2\n");
  await expect(answers.nth(1)).toHaveAttribute("aria-pressed", "true");
  await page.keyboard.press("Space");
  const right = page.locator("#lesson-text p", { hasText: /^✓ / });
  await expect(right).toBeInViewport({ ratio: 0.99 });
  await page.reload();
  await expect(right).toBeInViewport({ ratio: 0.99 });
});

test("Space and the button scroll to text that is cut off, and then turn the page", async ({ page }) => {
  await page.setViewportSize({ width: 1280, height: 460 });
  for (const next of [() => page.keyboard.press("Space"), () => button(page, "continue").click()]) {
    await page.goto("about:blank");
    await present(page, "lesson=price-of-acks");
    expect(await hiddenPixels(page)).toBeGreaterThan(1);
    while ((await hiddenPixels(page)) > 1) await next();
    await expect(page).toHaveURL(/page=1$/);
    await next();
    await expect(page).toHaveURL(/page=2$/);
  }
});

test("a class sees the command that a sentence introduces, and no next lesson that a key does not open", async ({
  page,
}) => {
  await present(page, "lesson=leaders-pile-up&page=9");
  await expect(page.getByRole("article")).toContainText("$ elect preferred");
  await page.goto("about:blank");
  await present(page, "lesson=leaders-pile-up&page=99");
  await expect(page.locator('#lesson-keys [value="↵"]')).toBeDisabled();
  await expect(page.locator("body")).not.toContainText(/next lesson|Next: /);
});

test.describe("on a phone", () => {
  test.use(PHONE);

  test("a picture has the producers and the offsets that its page names", async ({ page }) => {
    await open(page, "lesson=price-of-acks&page=20");
    for (const producer of ["acks-0", "acks-1", "acks-all"]) await expect(scene(page)).toContainText(producer);
    await page.goto("about:blank");
    await open(page, "lesson=unclean-election&page=3");
    await expect(scene(page).getByText("offset", { exact: true })).toBeVisible();
  });

  test("a line of the timeline keeps the duration of an outage", async ({ page }) => {
    await open(page, "seed=1&do=1+topic+create+orders+--assignment+2:3:1&do=3+kill+2&at=8");
    await expect(screen(page)).toContainText(/orders-0 accepted no writes.* for [\d.]+ m?s/);
  });
});
