/** The page while the simulator computes a long command. */

import { expect } from "@playwright/test";
import { button, DEMO, open, runLine, screen, test } from "./page";

test("a long run shows its time, takes keys, and ends with Space", async ({ page }) => {
  await open(page, DEMO);
  await runLine(page, "run 1h");
  const reached = page.locator("#time-reached");
  await expect(reached).toContainText("COMPUTING T");
  await expect(reached).not.toHaveText(await reached.innerText());

  await page.getByRole("textbox", { name: /^Console/ }).focus();
  await page.keyboard.type(":topic");
  await expect(screen(page)).toContainText(":topic");
  await page.keyboard.press("Escape");
  await expect(screen(page)).not.toContainText(":topic");
  await expect(reached).toBeVisible();

  await page.keyboard.press("Space");
  await expect(screen(page)).toContainText("Ended early at T");
  await expect(screen(page)).toContainText("PAUSED");
  await expect(reached).toBeHidden();
});

test("Space in the command field ends a wait, and a button ends chaos so that a reload repeats it", async ({
  page,
}) => {
  await open(page, DEMO);
  await page.getByRole("textbox", { name: "Command" }).fill("wait alive = 0 --within 1h");
  await page.keyboard.press("Enter");
  await expect(button(page, "End the command")).toBeVisible();
  await page.keyboard.press("Space");
  await expect(screen(page)).toContainText("ended early at T");

  await runLine(page, "chaos --for 2h");
  await button(page, "End the command").click();
  await expect(screen(page)).toContainText("all removed");
  await expect(page).toHaveURL(/chaos.*&at=/);
  const time = /T [\d.]+ s/.exec(await screen(page).innerText())?.[0] ?? "no time";
  await page.reload();
  await expect(screen(page)).toContainText(time);
});
