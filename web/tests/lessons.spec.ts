import { expect, type Locator, type Page } from "@playwright/test";
import { button, open, PHONE, runLine, scene, screen, test } from "./page";

/** Answers each question with its first choice. Saves a picture of each question and of the end. */
async function playToEnd(page: Page, press: (button: Locator) => Promise<void>): Promise<void> {
  await press(button(page, "Take the first lesson"));
  const next = button(page, /^(continue|show the answer|next lesson)$/);
  for (let step = 0; (await next.innerText()).includes("next lesson") === false; step++) {
    const answer = page.getByRole("group", { name: "Answers" }).getByRole("button").first();
    if (await answer.isVisible()) {
      await press(answer);
      await expect(answer).toHaveAttribute("aria-pressed", "true");
    }
    await page.screenshot({ path: test.info().outputPath(`step-${step}.png`) });
    const shown = () => page.locator("main").textContent();
    const before = await shown();
    await press(next);
    await expect.poll(shown).not.toBe(before);
    await expect(next).toBeVisible();
  }
  await expect(page.getByRole("article", { name: "Lesson" })).toContainText("The end");
}

async function solveFirstIncident(page: Page, press: (button: Locator) => Promise<void>): Promise<void> {
  await open(page);
  await press(button(page, "Solve an incident"));
  await press(button(page, "hint"));
  await expect(page.getByRole("article")).toContainText("Hint 1 of");
  await page.getByLabel("Screen", { exact: true }).selectOption("Cluster");
  await expect(screen(page)).toContainText(/✕\s+(broker\s)?\d/i);
  const dead = /✕\s+(?:broker\s)?(\d)/i.exec(await screen(page).innerText())?.[1];
  for (const evidence of ["At a broker", `broker ${dead}`]) {
    await press(button(page, evidence));
    await press(button(page, "answer"));
  }
  await press(button(page, new RegExp(`Broker ${dead} .*(down|dead|died)`, "i")));
  await page.screenshot({ path: test.info().outputPath("incident.png") });
  await press(button(page, "answer"));
  const commands = page.getByRole("group", { name: "Commands of the hints" }).getByRole("button");
  await expect(button(page, "check the repair")).toBeVisible();
  for (let hint = 0; hint < 3; hint++) await press(button(page, "hint"));
  await expect(commands).toHaveCount(2);
  // The answers and the hints stay.
  await page.reload();
  await expect(commands).toHaveCount(2);
  for (const command of await commands.all()) await press(command);
  await press(button(page, "move them"));
  await page.screenshot({ path: test.info().outputPath("repair.png") });
  await press(button(page, "check the repair"));
  await expect(button(page, "replay what happened")).toBeVisible();
}

test("the first lesson is played with the mouse, and is remembered", async ({ page }) => {
  await open(page);
  await playToEnd(page, (button) => button.click());
  await page.goto("about:blank");
  await open(page);
  await page.keyboard.press("9");
  await expect(page.getByRole("link", { name: /^✓.{0,8}What Kafka is for/ })).toBeVisible();
});

test("an incident is solved with the mouse", ({ page }) => solveFirstIncident(page, (button) => button.click()));

test("an incident runs, and takes the right repair after a wrong one", async ({ page }) => {
  await open(page, "incident=checkout-times-out&seed=7");
  await expect(screen(page)).toContainText("LIVE");
  const dead = /✕\s+(?:broker\s)?(\d)/i.exec(await screen(page).innerText())?.[1];
  for (const answer of ["At a broker", `broker ${dead}`, new RegExp(`^Broker ${dead} is down`)]) {
    await button(page, answer).click();
    await button(page, "answer").click();
  }
  const replicate = async (replicas: number) => {
    await runLine(page, `topic replicate orders ${replicas}`);
    await button(page, "move them").click();
    await button(page, "check the repair").click();
  };

  await runLine(page, `start ${dead}`);
  await replicate(2);
  await expect(page.getByRole("article")).toContainText("Not repaired yet.");
  await page.reload();
  await expect(screen(page)).toContainText("LIVE");
  await expect(screen(page)).toContainText("2/2");
  await replicate(3);
  await expect(button(page, "replay what happened")).toBeVisible();
});

test("a lesson follows the keys, and shows each answer and key once", async ({ page }) => {
  await open(page, "lesson=leader-failover&page=3");
  await expect(scene(page)).toContainText("broker 2");
  const text = await page.locator("body").innerText();
  for (const once of ["From the ISR", "show the answer"]) expect(text.split(once)).toHaveLength(2);
  const fontSize = () =>
    page.getByRole("article").evaluate((text) => Number.parseFloat(getComputedStyle(text).fontSize));
  const readerSize = await fontSize();
  await page.keyboard.type("P#3\n14\n\n");
  await expect(page.getByRole("button", { name: "From the ISR 14 hands", pressed: true })).toBeVisible();
  expect(await fontSize()).toBeGreaterThan(1.5 * readerSize);
  await page.screenshot({ path: test.info().outputPath("presenter.png") });
});

for (const viewport of [
  { width: 1920, height: 1080 },
  { width: 1024, height: 768 },
]) {
  test(`the picture of a group grows with the presenter's text at ${viewport.width} pixels`, async ({ page }) => {
    await page.setViewportSize(viewport);
    await open(page, "lesson=one-to-four-consumers&page=4");
    await expect(screen(page)).toContainText("COMMITTED");
    await page.keyboard.press("P");
    await expect(page.locator("header")).toBeHidden();
    const fontSize = (part: Locator) => part.evaluate((text) => Number.parseFloat(getComputedStyle(text).fontSize));
    const textSize = await fontSize(page.getByRole("article"));
    await expect.poll(() => fontSize(screen(page))).toBeGreaterThan(0.6 * textSize);
    await expect(screen(page)).toContainText("READ BY");
  });
}

test("a wrapped command keeps its indent, and the screens have their numbers on a phone", async ({ page }) => {
  await page.setViewportSize({ width: 390, height: 844 });
  await open(page, "lesson=one-to-four-consumers&page=4");
  const command = page.getByText("consume orders --group app --name ben");
  const starts = await command.evaluate((text) => [...text.getClientRects()].map(({ left }) => left));
  expect(starts.length).toBeGreaterThan(1);
  expect(Math.max(...starts) - Math.min(...starts)).toBeLessThan(1.5);
  await expect(page.locator("#screens")).toContainText("2 Partition");
});

test("a value with markup is text in the scene", async ({ page }) => {
  await open(page, "seed=1&do=1+topic+create+t&do=2+produce+t+--value+<i>%26</i>+--count+1&screen=start");
  await expect(scene(page)).toContainText("<i>&</i>");
  await expect(page.locator("i")).toHaveCount(0);
});

test("a dropped lesson shows markup as text", async ({ page }) => {
  await open(page);
  const markup = "<img src=x onerror=alert(1)> and <b>bold</b>";
  const dataTransfer = await page.evaluateHandle((markup) => {
    const transfer = new DataTransfer();
    const lesson = `Mine has \`${markup}\`, \x1b[2J and <i>${markup}</i>.\n\n\`\`\`kafkarium\nkill 1\n\`\`\`\n`;
    transfer.items.add(new File([lesson], "<i>mine.md"));
    return transfer;
  }, markup);
  await page.dispatchEvent("body", "drop", { dataTransfer });
  await expect(page.getByRole("article")).toContainText(`Mine has ${markup}`);
  await expect(page.getByRole("article")).toContainText(`<i>${markup}</i>`);
  await expect(page.locator("img, b, i")).toHaveCount(0);
});

test("a lesson in UTF-16 is read, and one in Latin-1 is refused with its line", async ({ page }) => {
  await open(page);
  const lesson = "Mine.\r\n\r\nCafé\r\n\r\n```kafkarium\r\nkill 1\r\n```\r\n";
  const choose = (buffer: Buffer) =>
    page.locator("#file").setInputFiles({ name: "mine.md", mimeType: "text/markdown", buffer });
  await choose(Buffer.from(lesson, "latin1"));
  await expect(page.getByText("mine.md: line 3 is not UTF-8 text")).toBeVisible();
  await choose(Buffer.from(`\uFEFF${lesson}`, "utf16le"));
  await expect(page.getByRole("article")).toContainText("Café");
});

test("a dropped script without text plays without a key", async ({ page }) => {
  await open(page);
  const dataTransfer = await page.evaluateHandle(() => {
    const transfer = new DataTransfer();
    transfer.items.add(new File(["```kafkarium\nrun 1s\nkill 1\n```\n"], "failover.md"));
    return transfer;
  });
  await page.dispatchEvent("body", "drop", { dataTransfer });
  await expect(page.getByRole("article")).toContainText("The end");
});

test.describe("on a phone", () => {
  test.use(PHONE);

  test("the first lesson is played by touch, with its text above the picture", async ({ page }) => {
    await open(page);
    await playToEnd(page, (button) => button.tap());
    const [text, picture] = [await page.locator("#reading").boundingBox(), await scene(page).boundingBox()];
    expect(text?.height).toBeGreaterThan(150);
    expect(picture?.y).toBeGreaterThanOrEqual((text?.y ?? 0) + (text?.height ?? 0));
    expect(picture?.width).toBeLessThanOrEqual(390);
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(390);
  });

  test("an incident is solved by touch", ({ page }) => solveFirstIncident(page, (button) => button.tap()));
});
