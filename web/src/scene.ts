/** Shows the scene, and the faults of the broker or link that the user clicks. */

import { byId, onButton, showButtons } from "./dom";
import type { PageInput, SceneFrame, SceneTarget } from "./messages";

/** The width and height of a cell, and the margin on both sides, in the units of `src/tui/scene/svg.rs`. */
const [CELL_WIDTH, CELL_HEIGHT, MARGINS] = [9, 22, 24];
/** The drawing grows until it has this size, up to `SCALE_MAX` unless a class reads it. */
const USUAL_SIZE = { columns: 84, rows: 17 };
/** A class gets larger letters. With fewer columns the clients would lose their boxes. */
const PRESENTED_COLUMNS = 70;
const [SCALE_MIN, SCALE_MAX] = [0.9, 1.8];
const LEAST_SIZE = { columns: 40, rows: 12 };

export class SceneView {
  private targets: SceneTarget[] = [];
  private startTag = "";
  /** Each line of the drawing has one shape. */
  private shown: { line: string; group: Element }[] = [];

  constructor(send: (input: PageInput) => void) {
    const dialog = byId<HTMLDialogElement>("faults");
    onButton(byId("targets"), (name) => {
      byId("faults-title").textContent = name;
      showButtons(byId("fault-commands"), this.targets.find((target) => target.name === name)?.commands ?? []);
      dialog.showModal();
    });
    onButton(byId("fault-commands"), (line) => {
      dialog.close();
      send({ type: "line", line });
    });
  }

  /** The columns and rows that fit the element with readable letters. */
  measure(isPresented: boolean): { sceneColumns: number; sceneRows: number } {
    const { clientWidth, clientHeight } = byId("scene");
    // Half a cell more, so that rounding takes no column.
    const columns = isPresented ? PRESENTED_COLUMNS + 0.5 : USUAL_SIZE.columns;
    const byWidth = clientWidth / (columns * CELL_WIDTH + MARGINS);
    const byHeight = clientHeight / (USUAL_SIZE.rows * CELL_HEIGHT + MARGINS);
    const scale = Math.max(SCALE_MIN, Math.min(isPresented ? Infinity : SCALE_MAX, byWidth, byHeight));
    byId("drawing").style.setProperty("--scale", String(scale));
    return {
      sceneColumns: Math.max(LEAST_SIZE.columns, Math.floor((clientWidth / scale - MARGINS) / CELL_WIDTH)),
      sceneRows: Math.max(LEAST_SIZE.rows, Math.floor((clientHeight / scale - MARGINS) / CELL_HEIGHT)),
    };
  }

  show({ svg, sentence, targets }: SceneFrame): void {
    const shapes = byId("shapes");
    const [start = "", ...lines] = svg.split("\n").slice(0, -2);
    if (start !== this.startTag) {
      [this.startTag, this.shown, shapes.innerHTML] = [start, [], start];
      byId("drawing").style.setProperty("--width", `${shapes.firstElementChild?.getAttribute("width")}px`);
    }
    this.showShapes(shapes.firstElementChild as Element, lines);
    if (shapes.ariaLabel !== sentence) shapes.ariaLabel = sentence;
    if (JSON.stringify(targets) !== JSON.stringify(this.targets)) this.showTargets(targets);
  }

  /** Keeps the shapes that stay, so that the browser parses, lays out and paints only the moving dots. */
  private showShapes(svg: Element, lines: string[]): void {
    const wanted = new Set(lines);
    for (const { line, group } of this.shown) if (!wanted.has(line)) group.remove();
    const kept = this.shown.filter(({ line }) => wanted.has(line));
    this.shown = lines.map((line) => {
      if (kept[0]?.line === line) return kept.shift() as (typeof kept)[number];
      const group = Object.assign(document.createElementNS(svg.namespaceURI, "g"), { innerHTML: line });
      return { line, group: svg.insertBefore(group, kept[0]?.group ?? null) };
    });
    for (const { group } of kept) group.remove();
  }

  /** A button stays the same element, so it keeps the focus. */
  private showTargets(targets: SceneTarget[]): void {
    this.targets = targets;
    const keys = targets.map(({ name }) => ({ key: name, label: name, isPressed: false, isDisabled: false }));
    showButtons(byId("targets"), keys).forEach(({ style }, index) => {
      const [left, top, width, height] = (targets[index]?.bounds ?? []).map((permille) => `${permille / 10}%`);
      Object.assign(style, { left, top, width, height });
    });
  }
}
