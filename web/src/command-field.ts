/** The field below the console. It takes commands, and is the keyboard of a dialog while one is open. */

import { byId, setText } from "./dom";
import { KEY_NAMES, keyInput } from "./keyboard";
import type { CommandFieldMode, KeyButton, PageInput, PageState } from "./messages";

/** These keys edit the field while it has text. */
const EDITING_KEYS = ["←", "→", "Home", "End", "Backspace", "Delete"];
/** These inputs leave the console's field as the user has typed it here. */
const PASSIVE_INPUTS: PageInput["type"][] = ["fieldEdit", "viewport", "shareLink"];

export class CommandField {
  private readonly input = byId<HTMLInputElement>("line");
  private readonly commandPlaceholder = this.input.placeholder;
  private mode: CommandFieldMode = { type: "command" };
  private keys: KeyButton[] = [];
  private isModal = false;
  private picture: PageState["picture"] | undefined;
  /** The characters that the console's field has got. */
  private sent: string[] = [];

  constructor(private readonly send: (input: PageInput) => void) {
    this.input.onkeydown = (event) => this.passOnKey(event);
    // The keyboard of a phone reports its letters only here.
    this.input.oninput = () => this.passOnText();
    // Enter in the field also clicks the button. A sandboxed frame has no `submit` event.
    byId("run").onclick = (event) => {
      event.preventDefault();
      this.send({ type: "fieldSubmit", text: this.input.value });
      this.clear();
    };
  }

  /** Whether the user types into a field of the console here. */
  get isFilling(): boolean {
    return "label" in this.mode && document.activeElement === this.input;
  }

  show({ field, keys, isModal, picture }: PageState): void {
    // Half a command is no value, and half a password is no command.
    const startsFilling = "label" in field && !("label" in this.mode);
    const endsFilling = !("label" in field) && this.sent.length > 0;
    if (startsFilling || endsFilling) this.clear();
    const hasReply = (isModal && !this.isModal) || this.picture === "output";
    if (hasReply && picture === "console") scrollToConsole();
    this.mode = field;
    this.keys = keys;
    this.isModal = isModal;
    this.picture = picture;

    const label = "label" in field ? field.label : "";
    setText(byId("line-label"), label);
    setText(byId("run"), label === "" ? "Run" : "Enter");
    this.input.ariaLabel = label || "Command";
    this.input.placeholder = this.placeholder();
    this.input.type = field.type === "text" && field.isSecret ? "password" : "text";
  }

  /** Follows an input that any part of the page sends. */
  onInputSent({ type }: PageInput): void {
    if (this.sent.length > 0 && !PASSIVE_INPUTS.includes(type)) this.clear();
    if (type === "fieldSubmit" || type === "line") scrollToConsole();
  }

  private placeholder(): string {
    switch (this.mode.type) {
      case "command":
        return this.commandPlaceholder;
      case "keys":
        return "A key or a command";
      case "text":
        return "Type here";
      case "choice":
        return "Choose with the arrows";
    }
  }

  private clear(): void {
    this.input.value = "";
    this.sent = [];
  }

  private hasKey(name: string): boolean {
    return this.keys.some(({ key }) => key === name);
  }

  private passOnKey(event: KeyboardEvent): void {
    const name = KEY_NAMES[event.key];
    if (this.mode.type === "command" || name === undefined || name === "↵") return;
    if (event.isComposing || event.ctrlKey || event.altKey || event.metaKey) return;
    if (name === "Tab" && !this.hasKey(name)) return;
    if (EDITING_KEYS.includes(name) && this.input.value !== "") return;
    event.preventDefault();
    this.send({ type: "key", name, control: false, alt: false, shift: name === "Tab" && event.shiftKey });
  }

  private passOnText(): void {
    const typed = [...this.input.value];
    if (this.mode.type === "keys" && typed.length === 1 && this.hasKey(this.input.value)) {
      this.send(keyInput(this.input.value));
      this.clear();
    } else if ("label" in this.mode) {
      let kept = 0;
      while (kept < typed.length && typed[kept] === this.sent[kept]) kept++;
      this.send({ type: "fieldEdit", deleted: this.sent.length - kept, inserted: typed.slice(kept).join("") });
      this.sent = typed;
      if (this.mode.type === "choice") this.clear();
    }
  }
}

/** In a small window the console is below a lesson's text. Its replies are in its last rows. */
function scrollToConsole(): void {
  byId("terminal").scrollIntoView({ block: window === window.top ? "end" : "nearest" });
}
