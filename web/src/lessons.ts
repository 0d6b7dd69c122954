/** The text of the open lesson, and the list of lessons. */

import { byId, create, setText, showButtons } from "./dom";
import type { LessonListEntry, LessonText, PageInput, PageState } from "./messages";
import { createBlocks, createVotes } from "./paragraphs";

/** The letters of a question shrink in these steps, as shares of their usual size. */
const FITS = [1, 0.92, 0.84, 0.76, 0.68, 0.6];

/** Whether the lesson's text goes on above (negative) or below its visible part. */
export function canScrollText(direction: number): boolean {
  const { scrollTop, scrollHeight, clientHeight } = byId("reading");
  return direction < 0 ? scrollTop > 0 : scrollTop + clientHeight < scrollHeight - 1;
}

/** Scrolls the lesson's text by a share of its height. */
export function scrollText(heights: number): void {
  byId("reading").scrollBy(0, heights * byId("reading").clientHeight);
}

/** In a talk, shows text that is cut off in place of the next page. Returns whether there was any. */
export function scrollToRestOfSlide(state: PageState | undefined): boolean {
  const isCutOff = state?.lesson?.isSlide === true && !state.isModal && canScrollText(1);
  if (isCutOff) scrollText(0.9);
  return isCutOff;
}

/** Shrinks the letters for a class until the text from `first` on is in view, and scrolls there. */
function fitFrom(first: Element | null): void {
  const reading = byId("reading");
  if (!(first instanceof HTMLElement)) return;
  for (const fit of FITS) {
    reading.style.setProperty("--fit", String(fit));
    if (reading.scrollHeight - first.offsetTop <= reading.clientHeight) break;
  }
  reading.scrollTop = first.offsetTop;
}

/** A class sees all answers of a question, and then the right one with its reason. */
function showQuestionToClass({ answers, isRevealed, isSlide }: LessonText): void {
  const text = byId("lesson-text");
  const paragraphs = [...text.children];
  if (isRevealed) fitFrom(paragraphs.findLast(({ textContent }) => textContent.startsWith("Predict: ")) ?? null);
  else if (answers.length > 0 && isSlide) fitFrom(text.lastElementChild);

  // Even the smallest letters may not fit. A frame must not scroll its host.
  const right = isRevealed ? paragraphs.findLast(({ textContent }) => textContent.startsWith("✓ ")) : undefined;
  const counted = byId("answers").querySelector("button:has(strong.votes)");
  if (window === window.top) (counted ?? right?.nextElementSibling ?? right)?.scrollIntoView({ block: "nearest" });
}

export class LessonPanel {
  private shownTitle = "";
  private hadAnswers = false;
  private shown = "";

  /** Replaces only the paragraphs that have changed, so that a screen reader announces only those. */
  show(lesson: LessonText | null): void {
    // The reader's place in an unchanged text stays.
    const json = JSON.stringify(lesson && { ...lesson, keys: [] });
    if (json === this.shown) return;
    this.shown = json;
    const title = lesson?.title ?? "";
    setText(byId("lesson-title"), title);
    const text = byId("lesson-text");
    const paragraphs = createBlocks(lesson?.paragraphs ?? []);
    let kept = 0;
    while (paragraphs[kept]?.isEqualNode(text.children.item(kept))) kept++;
    while (text.children.length > kept) text.lastElementChild?.remove();
    text.append(...paragraphs.slice(kept));
    showButtons(byId("hinted"), lesson?.commands ?? []);
    const answers = lesson?.answers ?? [];
    showButtons(byId("answers"), answers).forEach((button, index) => {
      button.ariaPressed = String(answers[index]?.isPressed);
      button.querySelector(".votes")?.remove();
      button.append(...createVotes(lesson?.votes[index]));
    });
    const reading = byId("reading");
    reading.style.removeProperty("--fit");
    const firstNew = paragraphs[kept] ?? (answers.length > 0 && !this.hadAnswers ? text.lastElementChild : null);
    const isNewStep = title !== this.shownTitle;
    if (isNewStep) reading.scrollTop = 0;
    else if (firstNew instanceof HTMLElement) reading.scrollTop = firstNew.offsetTop;
    // In a small window, the text scrolls together with the picture.
    if (isNewStep && lesson !== null) reading.parentElement?.scrollTo(0, 0);
    const shownFirst = isNewStep ? byId("lesson-title") : firstNew;
    if (window === window.top) shownFirst?.scrollIntoView({ block: "nearest" });
    if (lesson !== null && lesson.size !== "reader") showQuestionToClass(lesson);
    [this.shownTitle, this.hadAnswers] = [title, answers.length > 0];
  }
}

export class LessonList {
  private shown = "[]";

  constructor(private readonly send: (input: PageInput) => void) {
    const search = byId<HTMLInputElement>("search");
    search.oninput = () => send({ type: "search", text: search.value });
    search.onkeydown = ({ key }) => key === "Enter" && byId("lesson-list").querySelector("a")?.click();
  }

  show(entries: LessonListEntry[]): void {
    const json = JSON.stringify(entries);
    const list = byId("lesson-list");
    if (json === this.shown) return;
    this.shown = json;
    list.replaceChildren(...(entries.length === 0 ? [create("p", "No lesson matches the search.")] : []));
    entries.forEach((entry, index) => {
      if (entry.section !== entries[index - 1]?.section) list.append(create("h3", entry.section), create("ul"));
      list.lastElementChild?.appendChild(create("li")).append(this.createLink(entry));
    });
    if (document.activeElement?.id !== "search")
      list.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest" });
  }

  /** The address is for a new tab. A plain click keeps the user's cluster. */
  private createLink({ name, title, summary, section, result, isSelected }: LessonListEntry): HTMLAnchorElement {
    const href = `#${section === "incidents" ? "incident" : "lesson"}=${name}`;
    const link = Object.assign(create("a"), { href, ariaCurrent: isSelected ? "true" : null });
    link.append(create("strong", `${result} ${title}`.trim()), create("small", summary));
    link.onclick = (event) => {
      if (event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      this.send({ type: "line", line: `learn ${name}` });
    };
    return link;
  }
}
