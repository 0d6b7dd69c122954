import { expect, type Locator, type Page } from "@playwright/test";
import { button, open, PHONE, screen, test } from "./page";

/** Answers each question with its first choice. Saves a picture of each question and of the end. */
async function playToEnd(page: Page, press: (button: Locator) => Promise<void>): Promise<void> {
  await press(button(page, "Take the first lesson"));
  const next = button(page, /^(continue|show what happens|next lesson)$/);
  for (let step = 0; (await next.innerText()).includes("next lesson") === false; step++) {
    const answer = page.getByRole("group", { name: "Answers" }).getByRole("button").first();
    if (await answer.isVisible()) {
      await press(answer);
      await expect(answer).toHaveAttribute("aria-pressed", "true");
    }
    await page.screenshot({ path: test.info().outputPath(`step-${step}.png`) });
    const shown = async () => (await page.getByRole("article").textContent()) + (await screen(page).innerText());
    const before = await shown();
    await press(next);
    await expect.poll(shown).not.toBe(before);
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
  await expect(screen(page)).toContainText(/✓.{0,8}What Kafka is for/i);
});

test("an incident is solved with the mouse", ({ page }) => solveFirstIncident(page, (button) => button.click()));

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
  await expect(screen(page)).toContainText(/kafkarium.*Mine has <img src=x/s);
  await expect(page.locator("img, b, i")).toHaveCount(0);
});

test.describe("on a phone", () => {
  test.use(PHONE);

  test("the first lesson is played by touch, with its text above the picture", async ({ page }, info) => {
    await open(page);
    await expect(screen(page)).toContainText("orders-0");
    await page.screenshot({ path: info.outputPath("start.png") });
    await playToEnd(page, (button) => button.tap());
    const [text, picture] = [await page.locator("#reading").boundingBox(), await screen(page).boundingBox()];
    expect(text?.height).toBeGreaterThan(200);
    expect(picture?.y).toBeGreaterThanOrEqual((text?.y ?? 0) + (text?.height ?? 0));
    expect(picture?.width).toBeLessThanOrEqual(390);
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(390);
  });

  test("an incident is solved by touch", ({ page }) => solveFirstIncident(page, (button) => button.tap()));
});
