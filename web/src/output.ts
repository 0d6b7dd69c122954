/** The output of a command that is too wide for the console. */

import { byId, setText } from "./dom";
import type { CommandOutput } from "./messages";
import { createBlocks } from "./paragraphs";

/** How far an arrow key scrolls, to the right and down, in pixels. */
const SCROLL_KEYS: Record<string, [number, number]> = {
  ArrowLeft: [-80, 0],
  ArrowRight: [80, 0],
  ArrowUp: [0, -40],
  ArrowDown: [0, 40],
  PageUp: [0, -240],
  PageDown: [0, 240],
};

export class OutputPanel {
  private shown = "null";

  show(output: CommandOutput | null): void {
    const json = JSON.stringify(output);
    if (json === this.shown) return;
    this.shown = json;
    setText(byId("output-title"), output?.line ?? "Output");
    byId("output-text").replaceChildren(...createBlocks(output?.paragraphs ?? []));
    byId("output").scrollTo(0, 0);
    // In a small window it is below a lesson's text.
    if (output !== null) byId("output").scrollIntoView({ block: "nearest" });
  }
}

/** Scrolls the output and its tables. Returns whether the key does that. */
export function scrollOutput(key: string): boolean {
  const [right, down] = SCROLL_KEYS[key] ?? [];
  if (right === undefined || down === undefined) return false;
  byId("output").scrollBy(0, down);
  for (const table of byId("output").querySelectorAll(".table")) table.scrollBy(right, 0);
  return true;
}
