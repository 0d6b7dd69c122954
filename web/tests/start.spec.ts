/** The first visit, and the accessibility of each part of the page. */

import { expect } from "@playwright/test";
import axe from "axe-core";
import { button, DEMO, open, PAGE_URL, PHONE, scene, screen, test } from "./page";

const WINDOWS = {
  "on a desktop": {},
  "on a phone": PHONE,
  "at a zoom of 200 %": { viewport: { width: 640, height: 360 }, deviceScaleFactor: 2 },
};

for (const [name, options] of Object.entries(WINDOWS)) {
  test.describe(name, () => {
    test.use(options);

    test("a visitor kills the leader, starts it again and cuts a link", async ({ page }, info) => {
      await open(page);
      await expect(scene(page)).toHaveAccessibleName(/^The leader takes/);
      await expect(button(page, "Kill the leader")).toBeInViewport();
      await page.screenshot({ path: info.outputPath("start.png") });
      await button(page, "Kill the leader").click({ trial: true });
      const place = await button(page, "Kill the leader").boundingBox();
      await button(page, "Kill the leader").click();
      await expect(page.getByText(/^Slow motion/)).toBeVisible();
      expect(await button(page, "Start broker 2 again").boundingBox()).toEqual(place);
      await page.screenshot({ path: info.outputPath("failover.png") });
      await expect(scene(page)).toHaveAccessibleName(/^Broker 2 is dead .* broker 3 leads/);
      await expect(button(page, "Kill a second broker")).toBeEnabled();
      expect(await button(page, "Start broker 2 again").boundingBox()).toEqual(place);
      await button(page, "Start broker 2 again").click();
      await button(page, "Link from broker 3 to broker 2").click();
      await button(page, "Cut it").click();
      await expect(scene(page)).toHaveAccessibleName(/^Broker 2 cannot fetch/);
      await button(page, "Open the console").click();
      await expect(screen(page)).toContainText("orders-0");
    });
  });
}

test("a visitor kills a second broker, and the leader refuses the writes", async ({ page }, info) => {
  await open(page);
  await button(page, "Kill the leader").click();
  await button(page, "Kill a second broker").click();
  await expect(scene(page)).toHaveAccessibleName(/^The leader refuses acks=all/);
  await page.screenshot({ path: info.outputPath("refused.png") });
});

test("the first screen has its text before the module has loaded", async ({ page }) => {
  await page.addInitScript(() => {
    Worker.prototype.postMessage = () => undefined;
  });
  await page.goto(PAGE_URL);
  await expect(page.getByText(/^Kafka keeps each record/)).toBeInViewport();
  await expect(button(page, "Kill the leader")).toBeDisabled();
});

for (const colorScheme of ["dark", "light"] as const) {
  test(`axe-core finds nothing in the ${colorScheme} theme`, async ({ page }) => {
    await page.emulateMedia({ colorScheme });
    const places = {
      "": "#shapes svg",
      "seed=1&screen=learn": "#lesson-list a",
      "lesson=what-kafka-is-for&page=6": "#shapes svg",
      "lesson=leader-failover&page=3": "#shapes svg",
      "incident=checkout-times-out&seed=7": ".xterm-rows span",
      [`${DEMO}&at=3`]: ".xterm-rows span",
    };
    for (const [fragment, picture] of Object.entries(places)) {
      await page.goto("about:blank");
      await open(page, fragment);
      await expect(page.locator(picture).first()).toBeVisible();
      await page.evaluate(axe.source);
      // The rows of a running console change while they are checked.
      const context = { exclude: fragment.startsWith("incident") ? [".xterm-rows"] : [] };
      const { violations } = await page.evaluate<axe.AxeResults>(`axe.run(${JSON.stringify(context)})`);
      const found = violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`));
      expect.soft(found, fragment).toEqual([]);
    }
  });
}

test("a double click kills the leader, and does not start it again", async ({ page }) => {
  await open(page);
  await expect(scene(page)).toHaveAccessibleName(/^The leader takes/);
  await button(page, "Kill the leader").hover();
  // The second click comes when the button has its next command.
  for (const clickCount of [1, 2]) {
    await page.mouse.down({ clickCount });
    await page.mouse.up({ clickCount });
    await expect(button(page, "Start broker 2 again")).toBeVisible();
  }
  await expect(scene(page)).toHaveAccessibleName(/^Broker 2 is dead .* broker 3 leads/);
  expect(page.url()).not.toContain("start+2");
});
