/** Shows the page's state outside the terminal. Text from the module is only ever set as text, never as markup. */

import type { KeyButton, LessonText, PageInput, PageState, TextParagraph } from "./messages";

/** An element of `index.html`. */
export function byId<T extends HTMLElement = HTMLElement>(id: string): T {
  const element = document.getElementById(id);
  if (element === null) throw new Error(`the page has no element ${id}`);
  return element as T;
}

function create<K extends keyof HTMLElementTagNameMap>(tag: K, text: string): HTMLElementTagNameMap[K] {
  return Object.assign(document.createElement(tag), { textContent: text });
}

export function keyInput(name: string): PageInput {
  return { type: "key", name, control: false, alt: false, shift: false };
}

export class PageControls {
  private readonly defaultTitle = document.title;
  private shownTitle = "";

  constructor(send: (input: PageInput) => void) {
    const onKeyButton = (id: string, toInput: (name: string) => PageInput) =>
      byId(id).addEventListener("click", ({ target }) => {
        const name = (target as HTMLElement).closest("button")?.value;
        if (name !== undefined) send(toInput(name));
      });
    onKeyButton("keys", keyInput);
    onKeyButton("lesson-keys", (name) => ({ type: "lessonKey", name }));
    onKeyButton("answers", (name) => ({ type: "lessonKey", name }));
    onKeyButton("hinted", (line) => ({ type: "line", line }));
    const screens = byId<HTMLSelectElement>("screens");
    screens.addEventListener("change", () => send(keyInput(screens.value)));
  }

  show(state: PageState): void {
    document.title = state.title === null ? this.defaultTitle : `${state.title} · kafkarium`;
    document.body.classList.toggle("in-lesson", state.lesson !== null);
    showButtons(byId("keys"), state.keys);
    showButtons(byId("lesson-keys"), state.lesson?.keys ?? []);
    showButtons(byId("answers"), state.lesson?.answers ?? [], true);
    showButtons(byId("hinted"), state.lesson?.commands ?? []);
    showScreens(state.screens);
    setText(byId("status"), state.status);
    this.showLesson(state.lesson);
  }

  /** Replaces only the paragraphs that have changed, so that a screen reader announces only those. */
  private showLesson(lesson: LessonText | null): void {
    const title = lesson?.title ?? "";
    setText(byId("lesson-title"), title);
    const text = byId("lesson-text");
    const paragraphs = (lesson?.paragraphs ?? []).map(createParagraph);
    let kept = 0;
    while (paragraphs[kept]?.isEqualNode(text.children.item(kept))) kept++;
    while (text.children.length > kept) text.lastElementChild?.remove();
    text.append(...paragraphs.slice(kept));
    const reading = byId("reading");
    const firstNew = paragraphs[kept];
    if (title !== this.shownTitle) reading.scrollTop = 0;
    else if (firstNew !== undefined) reading.scrollTop = firstNew.offsetTop;
    this.shownTitle = title;
  }
}

function setText(element: HTMLElement, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}

function createParagraph({ spans, isMonospace }: TextParagraph): HTMLParagraphElement {
  const paragraph = document.createElement("p");
  for (const { text, isBold, color, background } of spans) {
    const span = create(isBold ? "strong" : "span", text);
    span.style.color = color ?? "";
    span.style.background = background ?? "";
    paragraph.append(span);
  }
  // Code, tables, commands and their output keep their columns.
  const isOutput = /^(\$ | {2}[^ ]+ .* {2})/.test(paragraph.textContent ?? "");
  paragraph.classList.toggle("output", isMonospace || isOutput);
  return paragraph;
}

/** A button stays the same element while its key is offered, so it keeps the focus. */
function showButtons(group: HTMLElement, buttons: KeyButton[], areChoices = false): void {
  const shown = [...group.querySelectorAll("button")];
  for (const old of shown.filter((old) => buttons.every(({ key }) => key !== old.value))) old.remove();
  buttons.forEach(({ key, label, isPressed }, index) => {
    const button = shown.find((old) => old.value === key) ?? createButton(key);
    setText(button.lastElementChild as HTMLElement, label);
    if (areChoices) button.ariaPressed = String(isPressed);
    if (group.children.item(index) !== button) group.insertBefore(button, group.children.item(index));
  });
}

function createButton(key: string): HTMLButtonElement {
  const button = Object.assign(document.createElement("button"), { type: "button", value: key });
  button.append(Object.assign(create("kbd", key), { ariaHidden: "true" }), create("span", ""));
  return button;
}

function showScreens(screens: KeyButton[]): void {
  const select = byId<HTMLSelectElement>("screens");
  if (select.length === 0) select.append(...screens.map(({ key, label }) => new Option(label, key)));
  select.selectedIndex = screens.findIndex((screen) => screen.isPressed);
}
