/** The text of the open lesson, and the list of lessons. */

import { byId, create, setText, showButtons } from "./dom";
import type { LessonListEntry, LessonText, PageInput } from "./messages";
import { createBlocks, createVotes } from "./paragraphs";

export class LessonPanel {
  private shownTitle = "";
  private hadAnswers = false;

  /** Replaces only the paragraphs that have changed, so that a screen reader announces only those. */
  show(lesson: LessonText | null): void {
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
    const firstNew = paragraphs[kept] ?? (answers.length > 0 && !this.hadAnswers ? text.lastElementChild : null);
    const isNewStep = title !== this.shownTitle;
    if (isNewStep) reading.scrollTop = 0;
    else if (firstNew instanceof HTMLElement) reading.scrollTop = firstNew.offsetTop;
    // In a small window, the text scrolls together with the picture.
    if (isNewStep && lesson !== null) reading.parentElement?.scrollTo(0, 0);
    const shownFirst = isNewStep ? byId("lesson-title") : firstNew;
    if (window === window.top) shownFirst?.scrollIntoView({ block: "nearest" });
    // In large letters the revealed answers may not all fit, and a class has to see the right one with its reason.
    const right = paragraphs.slice(kept).find(({ textContent }) => textContent.startsWith("✓ "));
    if (this.hadAnswers && lesson?.size !== "reader" && window === window.top)
      (right?.nextElementSibling ?? right)?.scrollIntoView({ block: "nearest" });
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
