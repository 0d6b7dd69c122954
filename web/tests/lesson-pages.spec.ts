/** Every page of every lesson, on a projector and on a phone: its tables keep their columns, and its marks are shown. */

import { expect, type Page } from "@playwright/test";
import { button, open, runLine, scene, test } from "./page";

/** The symbols that a text can name. */
const MARKS = /[\u25a0-\u25ff★☆✕∈⊘‖]/gu;
/** The marks that the scene draws as shapes. `outline` is the end of their path in `src/tui/scene/svg.rs`. */
const SHAPES = [
  { mark: "■", outline: "m-6-6h12v12h-12z", isFilled: true },
  { mark: "□", outline: "m-6-6h12v12h-12z", isFilled: false },
  { mark: "◆", outline: "m0-6 6 6-6 6-6-6z", isFilled: true },
];

/** The paragraphs of the lesson, without their margins and badges. */
function readParagraphs(page: Page) {
  return page.locator("#lesson-text p").evaluateAll((paragraphs) =>
    paragraphs.map((paragraph) => {
      const spans = [...paragraph.querySelectorAll<HTMLElement>(":scope > :not(.margin)")];
      const boxes = spans.flatMap((span) => [...span.getClientRects()]);
      return {
        text: spans.map((span) => (span.style.background ? "" : span.textContent)).join(""),
        isProse: paragraph.closest(".code, .output") === null,
        isWrapped: boxes.some((box) => boxes.some((other) => other.top >= box.bottom - 1)),
      };
    }),
  );
}

/** The text of the visible picture, with a character for each of its shapes. */
function readPicture(page: Page): Promise<string> {
  return page.evaluate((shapes) => {
    const picture = [...document.querySelectorAll("#shapes, .xterm-rows")].find((one) => one.checkVisibility());
    const paths = [...(picture?.querySelectorAll("path") ?? [])];
    const hasFill = (path: SVGPathElement) => path.getAttribute("fill") === path.getAttribute("stroke");
    const drawn = shapes.filter(({ outline, isFilled }) =>
      paths.some((path) => path.getAttribute("d")?.endsWith(outline) && hasFill(path) === isFilled),
    );
    return `${picture?.textContent}${drawn.map(({ mark }) => mark).join("")}`;
  }, SHAPES);
}

const lessonKey = (page: Page, key: string) => page.locator(`#lesson-keys [value="${key}"]`);

/** Waits for a page, and skips the time of its commands. */
async function finishCommands(page: Page, place: string): Promise<void> {
  const next = lessonKey(page, "↵");
  const isRunning = async () => (await next.textContent())?.includes("hurry");
  await expect(page).toHaveURL(new RegExp(`${place}$`));
  if (!(await isRunning())) return;

  // A command that needs no time ends with any request. A click that is meant to hurry it would turn the page.
  await page.locator("#share").dispatchEvent("click");
  await button(page, "Close").click();
  await page.locator("#reading").evaluate((text) => text.scrollTo(0, text.scrollHeight));
  if (await isRunning()) await next.dispatchEvent("click");
  await expect(next).not.toContainText("hurry");
}

/** Checks each page of the open lesson. Returns how many rows of tables and marks it has seen. */
async function checkPages(page: Page, name: string): Promise<{ rows: number; marks: number }> {
  const seen = { rows: 0, marks: 0 };
  let earlier: string[] = [];
  let awaited: string | undefined;

  for (let number = 1; ; number++) {
    const place = `lesson=${name}&page=${number}`;
    await finishCommands(page, place);

    const paragraphs = await readParagraphs(page);
    const rows = paragraphs.filter(({ text }) => /\S {2,}\S/.test(text));
    const wrapped = rows.filter(({ isWrapped }) => isWrapped);
    expect.soft(wrapped, `the wrapped rows of ${place}`).toEqual([]);
    const overflow = await page.locator("#reading").evaluate((text) => text.scrollWidth - text.clientWidth);
    expect.soft(overflow, `the pixels beside the text of ${place}`).toBe(0);

    // The text of a step stays while its picture changes, so only new text counts.
    const texts = paragraphs.map(({ text }) => text);
    const added = paragraphs.filter(({ text, isProse }) => isProse && !earlier.includes(text)).map(({ text }) => text);
    if (awaited !== undefined) {
      expect.soft(texts, `the step ends before ${place}, and has not shown a mark`).toContain(awaited);
      added.unshift(awaited);
    }
    // The last paragraph may introduce the commands that bring its mark into the scene.
    const last = added.at(-1);
    const isScene = await scene(page).isVisible();
    const picture = await readPicture(page);
    const isAhead = isScene && last !== awaited && last?.match(MARKS)?.some((mark) => !picture.includes(mark));
    awaited = isAhead && last === texts.at(-1) ? added.pop() : undefined;

    const marks = added.flatMap((text) => text.match(MARKS) ?? []);
    for (const mark of marks) {
      const inPicture = expect.configure({ soft: true }).poll(() => readPicture(page), `the picture of ${place}`);
      await inPicture.toContain(mark);
    }

    earlier = texts;
    seen.rows += rows.length;
    seen.marks += marks.length;
    const text = await page.getByRole("article").textContent();
    expect(text, place).not.toContain("The cluster differs");
    if (text?.includes(" The end ")) return seen;
    // In a talk, the button would first scroll there.
    await page.locator("#reading").evaluate((text) => text.scrollTo(0, text.scrollHeight));
    await lessonKey(page, "↵").dispatchEvent("click");
  }
}

test.describe.configure({ mode: "parallel", timeout: 3_600_000 });

for (const { width, isPresented } of [
  { width: 1280, isPresented: true },
  { width: 390, isPresented: false },
]) {
  test(`every lesson keeps the rows of its tables and shows its marks at ${width}x720`, async ({ page }) => {
    await page.addInitScript(() => {
      performance.now = () => 0;
    });
    await page.setViewportSize({ width, height: 720 });
    await open(page, "seed=1&screen=learn");
    // With a clock that stands still and without ticks, only a click changes the page.
    await page.evaluate(() => {
      Object.defineProperty(document, "hidden", { value: true });
    });
    const links = page.locator('#lesson-list a[href^="#lesson="]');
    const names = await links.evaluateAll((all) => all.map((link) => link.getAttribute("href")?.split("=")[1] ?? ""));
    expect(names.length).toBeGreaterThan(40);

    const seen = [];
    for (const name of names) {
      await runLine(page, `learn ${name}`);
      if (isPresented && name === names[0]) await lessonKey(page, "P").dispatchEvent("click");
      await expect(page.locator("body")).toHaveAttribute("data-text", isPresented ? "presenter" : "reader");
      seen.push(await test.step(name, () => checkPages(page, name)));
    }
    expect(seen.filter(({ rows }) => rows > 0).length).toBeGreaterThan(2);
    expect(seen.filter(({ marks }) => marks > 0).length).toBeGreaterThan(2);
  });
}
