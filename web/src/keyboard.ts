/** Decides which keys go to the console, and which stay the browser's. */

import { byId } from "./dom";
import { canScrollText, scrollText, scrollToRestOfSlide } from "./lessons";
import type { PageInput, PageState } from "./messages";
import { scrollOutput } from "./output";

/** The console's names of keys, by the browser's. */
export const KEY_NAMES: Record<string, string> = {
  Enter: "↵",
  Escape: "Esc",
  ArrowUp: "↑",
  ArrowDown: "↓",
  ArrowLeft: "←",
  ArrowRight: "→",
  PageUp: "PgUp",
  PageDown: "PgDn",
  ...Object.fromEntries(["Tab", "Home", "End", "Backspace", "Delete", "F1", "F2"].map((name) => [name, name])),
};
/** With Ctrl, these keys stay the browser's: reload, address, tabs, paste and zoom. */
const BROWSER_SHORTCUTS = "rltwv+-=0";
/** How far a key scrolls the text of a lesson, in its heights. */
const SCROLL_KEYS: Record<string, number> = {
  j: 0.2,
  k: -0.2,
  ArrowDown: 0.2,
  ArrowUp: -0.2,
  PageDown: 0.9,
  PageUp: -0.9,
};
/** The keys that show the next slide of a talk. */
const CONTINUE_KEYS = [" ", "Enter", "ArrowRight", "PageDown"];
/** So many presses of Tab in a row reach every pane of a screen. The next one leaves the console. */
const PANE_MOVES_MAX = 3;

export function keyInput(name: string): PageInput {
  return { type: "key", name, control: false, alt: false, shift: false };
}

const isCharacter = (event: KeyboardEvent) => [...event.key].length === 1;

/** Whether a key is part of a text. AltGr comes as Ctrl with Alt. */
export function isTypedText(event: KeyboardEvent): boolean {
  const isShortcut = event.metaKey || (event.ctrlKey && !event.altKey);
  return event.isComposing || event.key === "Dead" || (isCharacter(event) && !isShortcut);
}

export class Keyboard {
  state: PageState | undefined;
  private paneMoves = 0;

  constructor(private readonly send: (input: PageInput) => void) {
    document.addEventListener("keydown", (event) => {
      if (this.state !== undefined && this.handle(event, this.state)) event.preventDefault();
    });
  }

  /** Returns whether the key is used. */
  private handle(event: KeyboardEvent, state: PageState): boolean {
    const { key, ctrlKey: control, altKey: alt, shiftKey: shift } = event;
    const target = event.target as HTMLElement;
    const isInTerminal = byId("terminal").contains(target);
    if (key !== "Shift") this.paneMoves = key === "Tab" && isInTerminal ? this.paneMoves + 1 : 0;
    // The focus is still in the field or on the button that has sent the command.
    if (key === " " && state.computing !== null && !state.isModal && !isInTerminal && isOutsideFields(event)) {
      this.send({ type: "endCommand" });
      return true;
    }
    if (state.picture === "output" && isOutsideFields(event) && scrollOutput(key)) return true;
    if (!isInTerminal && isForBrowser(event, state)) return false;
    if (key === "Tab" && !state.isModal && (state.picture !== "console" || !isInTerminal)) return false;
    if (key === "Tab" && !state.isModal && this.paneMoves > PANE_MOVES_MAX) return false;
    // The arrows of a table that has the focus scroll it.
    if (target.matches(".table") && (key === "ArrowLeft" || key === "ArrowRight") && isWide(target)) return false;
    if (CONTINUE_KEYS.includes(key) && scrollToRestOfSlide(state)) return true;
    const isReading = state.lesson?.answers.length === 0 && state.screens.some(isLearnScreen) && !state.isModal;
    const scroll = isReading && !control ? SCROLL_KEYS[key] : undefined;
    // At the end of the text, the keys of a presentation remote turn the page.
    if (scroll !== undefined && (!key.startsWith("Page") || canScrollText(scroll))) {
      scrollText(scroll);
    } else if (key === "/" && state.picture === "lessonList") {
      byId("search").focus();
    } else if (isTypedText(event)) {
      // xterm.js sends its own text.
      if (isInTerminal || !isCharacter(event)) return false;
      this.send({ type: "text", text: key });
    } else {
      const name = isCharacter(event) && !shift && !BROWSER_SHORTCUTS.includes(key) ? key : KEY_NAMES[key];
      if (name === undefined || event.metaKey) return false;
      this.send({ type: "key", name, control, alt, shift });
    }
    return true;
  }
}

const isWide = ({ scrollWidth, clientWidth }: HTMLElement) => scrollWidth > clientWidth;

/** Whether a key is neither a shortcut of the browser nor an edit in a field. */
function isOutsideFields({ target, altKey, ctrlKey, metaKey }: KeyboardEvent): boolean {
  const isEditing = target === byId("line") ? byId<HTMLInputElement>("line").value !== "" : isInControl(target);
  return !isEditing && !altKey && !ctrlKey && !metaKey;
}

const isInControl = (target: EventTarget | null) => (target as HTMLElement).closest("input, select, dialog") !== null;

const isLearnScreen = ({ label, isPressed }: PageState["screens"][number]) => isPressed && label === "Learn";

/** Whether a key outside the terminal has its usual meaning in a web page. */
function isForBrowser(event: KeyboardEvent, state: PageState): boolean {
  const target = event.target as HTMLElement;
  if (isInControl(target)) return true;
  if (target.closest("button, a, summary") !== null && (event.key === "Enter" || event.key === " ")) return true;
  // Alt with an arrow goes back or forward, and Ctrl with a letter copies or searches.
  if ((event.altKey && !event.ctrlKey) || (event.ctrlKey && !event.altKey && isCharacter(event))) return true;
  return state.start !== null && !state.isModal && (!isCharacter(event) || event.key === " ");
}
