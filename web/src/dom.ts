/** Elements and buttons. Text from the module is set as text; only the scene is markup, which the module has escaped. */

import type { KeyButton } from "./messages";

/** An element of `index.html`. */
export function byId<T extends HTMLElement = HTMLElement>(id: string): T {
  const element = document.getElementById(id);
  if (element === null) throw new Error(`the page has no element ${id}`);
  return element as T;
}

export function create<K extends keyof HTMLElementTagNameMap>(tag: K, text = ""): HTMLElementTagNameMap[K] {
  return Object.assign(document.createElement(tag), { textContent: text });
}

/** An unchanged text stays, so that a screen reader does not repeat it. */
export function setText(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}

/** Calls a function with the value of each button that is clicked in a group. */
export function onButton(group: HTMLElement, action: (value: string) => void): void {
  group.addEventListener("click", ({ target }) => {
    const value = (target as HTMLElement).closest("button")?.value;
    if (value) action(value);
  });
}

/** Drops the second click of a double click in a group whose buttons change their effect after the first. */
export function ignoreDoubleClicks(group: HTMLElement): void {
  group.addEventListener("click", (event) => event.detail > 1 && event.stopPropagation(), { capture: true });
}

/** Returns the elements. A button stays the same element while its key is offered, so it keeps the focus. */
export function showButtons(group: HTMLElement, buttons: KeyButton[]): HTMLButtonElement[] {
  const shown = [...group.querySelectorAll("button")];
  for (const old of shown.filter((old) => buttons.every(({ key }) => key !== old.value))) old.remove();
  return buttons.map(({ key, label, isDisabled }, index) => {
    const button = shown.find((old) => old.value === key) ?? createButton(key);
    setText(button.children[1] as Element, label);
    button.disabled = isDisabled;
    if (group.children.item(index) !== button) group.insertBefore(button, group.children.item(index));
    return button;
  });
}

function createButton(key: string): HTMLButtonElement {
  const button = Object.assign(create("button"), { type: "button", value: key });
  button.append(Object.assign(create("kbd", key), { ariaHidden: "true" }), create("span"));
  return button;
}

/** A sandboxed frame refuses storage and history, and the page works without them. */
export function ignoreRefusal<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}
