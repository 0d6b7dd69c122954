/** Shows the page's state outside the terminal and the scene. */

import { byId, ignoreDoubleClicks, onButton, setText, showButtons } from "./dom";
import { keyInput } from "./keyboard";
import { LessonList, LessonPanel, scrollToRestOfSlide } from "./lessons";
import type { KeyButton, PageInput, PageState, StartChoice } from "./messages";
import { OutputPanel } from "./output";

/** Buttons for keys. Those that do not fit are behind a button of their own. */
class KeyBar {
  private readonly more: HTMLElement;
  private shown = "";

  constructor(private readonly group: HTMLElement) {
    this.more = group.nextElementSibling as HTMLElement;
    this.more.onclick = () => {
      this.more.ariaExpanded = String(this.more.ariaExpanded !== "true");
      this.fit();
    };
    addEventListener("resize", () => this.fit());
  }

  /** Returns whether the keys have changed. */
  show(keys: KeyButton[]): boolean {
    const before = this.shown;
    this.shown = JSON.stringify(keys);
    if (this.shown !== before) showButtons(this.group, keys);
    return this.shown !== before;
  }

  fit(): void {
    const buttons = [...this.group.querySelectorAll("button")];
    const isExpanded = this.more.ariaExpanded === "true";
    const overflowing = () => buttons.filter(({ offsetTop }) => offsetTop >= this.group.clientHeight);
    for (const button of buttons) button.hidden = false;
    this.group.classList.remove("expanded");
    this.more.hidden = true;
    this.more.hidden = overflowing().length === 0;
    this.more.textContent = (isExpanded ? "Fewer" : "More") + (this.group.id === "keys" ? " keys" : "");
    this.group.classList.toggle("expanded", isExpanded);
    for (const button of overflowing()) button.hidden = true;
  }
}

export class PageControls {
  private readonly defaultTitle = document.title;
  private readonly defaultNotice = byId("notice").textContent;
  private readonly keys = new KeyBar(byId("keys"));
  private readonly lessonKeys = new KeyBar(byId("lesson-keys"));
  private readonly lesson = new LessonPanel();
  private readonly output = new OutputPanel();
  private readonly list: LessonList;
  private state: PageState | undefined;

  constructor(send: (input: PageInput) => void) {
    this.list = new LessonList(send);
    onButton(byId("start"), (choice) => send({ type: "start", choice: choice as StartChoice }));
    onButton(byId("keys"), (name) => send(keyInput(name)));
    onButton(byId("answers"), (name) => send({ type: "lessonKey", name }));
    onButton(byId("lesson-keys"), (name) => {
      if (name !== "↵" || !scrollToRestOfSlide(this.state)) send({ type: "lessonKey", name });
    });
    for (const id of ["start", "actions"]) ignoreDoubleClicks(byId(id));
    byId("end-command").onclick = () => send({ type: "endCommand" });
    for (const id of ["hinted", "actions"]) onButton(byId(id), (line) => send({ type: "line", line }));
    byId("console").onclick = () => send({ type: "openScreen", name: "Cluster" });
    byId("all-lessons").onclick = () => send({ type: "openScreen", name: "Learn" });
    const screens = byId<HTMLSelectElement>("screens");
    screens.addEventListener("change", () => send({ type: "openScreen", name: screens.value }));
  }

  show(state: PageState): void {
    this.state = state;
    const title = state.title ?? (state.picture === "lessonList" ? "Lessons" : null);
    document.title = title === null ? this.defaultTitle : `${title} · kafkarium`;
    const { classList, dataset } = document.body;
    classList.toggle("in-lesson", state.lesson !== null);
    classList.toggle("at-start", state.start !== null);
    Object.assign(dataset, { picture: state.picture, text: state.lesson?.size ?? "reader" });
    if (state.start !== null) {
      const { button, secondButton, clockNotice } = state.start;
      showAction(byId("action"), button);
      showAction(byId("second-action"), secondButton);
      setText(byId("notice"), clockNotice || this.defaultNotice);
    }
    showScreens(state.screens);
    setText(byId("status"), state.status);
    setText(byId("reply"), state.reply ?? "");
    byId("computing").hidden = state.computing === null;
    setText(byId("time-reached"), state.computing === null ? "" : `COMPUTING ${state.computing}`);
    // The bars share a row.
    const changes = [this.lessonKeys.show(state.lesson?.keys ?? []), this.keys.show(state.keys)];
    if (changes.includes(true)) for (const bar of [this.lessonKeys, this.keys]) bar.fit();
    this.lesson.show(state.lesson);
    this.output.show(state.output);
    this.list.show(state.lessons);
  }
}

function showAction(element: HTMLElement, { key, label, isDisabled }: KeyButton): void {
  setText(Object.assign(element, { value: key, disabled: isDisabled }), label);
}

function showScreens(screens: KeyButton[]): void {
  const select = byId<HTMLSelectElement>("screens");
  // Hints name a screen by its number, and a phone has no row of tabs that shows it.
  if (select.length === 0) select.append(...screens.map(({ key, label }) => new Option(`${key} ${label}`, label)));
  select.selectedIndex = screens.findIndex((screen) => screen.isPressed);
}
