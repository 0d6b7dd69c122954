/** Sets the paragraphs of a lesson, and the output of a command. */

import { create } from "./dom";
import type { AnswerVotes, TextParagraph, TextSpan } from "./messages";

const isTableRow = ({ layout }: TextParagraph) => layout === "tableRow";
const isOutput = (paragraph: TextParagraph) => paragraph.layout === "output" || isTableRow(paragraph);

/** The whole output of a command is one element, and so is each other paragraph. */
export function createBlocks(paragraphs: TextParagraph[]): HTMLElement[] {
  return wrapRuns(paragraphs, isOutput, (lines) => {
    const block = Object.assign(create("div"), { className: "output" });
    block.append(...wrapRuns(lines, isTableRow, createTable));
    return block;
  });
}

/** An element for each paragraph, but only one for neighbours that are members. */
function wrapRuns(
  paragraphs: TextParagraph[],
  isMember: (paragraph: TextParagraph) => boolean,
  wrap: (run: TextParagraph[]) => HTMLElement,
): HTMLElement[] {
  const parts: (TextParagraph | TextParagraph[])[] = [];
  for (const paragraph of paragraphs) {
    const last = parts.at(-1);
    if (!isMember(paragraph)) parts.push(paragraph);
    else if (Array.isArray(last)) last.push(paragraph);
    else parts.push([paragraph]);
  }
  return parts.map((part) => (Array.isArray(part) ? wrap(part) : createParagraph(part)));
}

/** The style sheet chooses its font size by the length of its rows. The focus lets keys scroll it. */
function createTable(rows: TextParagraph[]): HTMLElement {
  const table = Object.assign(create("div"), { className: "table", tabIndex: 0 });
  const lines = rows.map(createParagraph);
  table.style.setProperty("--cells", String(Math.max(...lines.map((line) => [...line.textContent].length))));
  table.append(...lines);
  return table;
}

function createSpan({ text, isBold, color, background }: TextSpan): HTMLElement {
  const span = create(isBold ? "strong" : "span", text);
  span.style.color = color ?? "";
  span.style.background = background ?? "";
  return span;
}

function createParagraph({ margin, spans, layout, votes }: TextParagraph): HTMLParagraphElement {
  const paragraph = create("p");
  if (margin !== null) {
    paragraph.style.setProperty("--margin-cells", String([...margin.text].length));
    paragraph.append(Object.assign(createSpan(margin), { className: "margin" }));
  }
  paragraph.classList.toggle("code", layout === "code");
  paragraph.append(...spans.map(createSpan), ...createVotes(votes));
  return paragraph;
}

export function createVotes(votes: AnswerVotes | null | undefined): HTMLElement[] {
  if (!votes) return [];
  const { count, total, isTyped } = votes;
  const hands = isTyped && count === 0 ? "how many hands?" : `${count} ${count === 1 ? "hand" : "hands"}`;
  const row = Object.assign(create(isTyped ? "strong" : "span", ` ${hands}`), { className: "votes" });
  row.prepend(Object.assign(create("meter"), { max: Math.max(total, 1), value: count, ariaHidden: "true" }));
  return [row];
}
