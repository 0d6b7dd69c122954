/** Starts the page, and connects its parts. */

import { CommandField } from "./command-field";
import { WorkerConnection } from "./connection";
import { PageControls } from "./controls";
import { byId } from "./dom";
import { applyEffect, loadScores, saveScores, showBusy, showPanic, showWarning } from "./effects";
import { followHistory, loadReloadState, placeOf } from "./history";
import { Keyboard } from "./keyboard";
import type { PageInput, PageResponse, PageState, TerminalFrame } from "./messages";
import { SceneView } from "./scene";
import { ConsoleTerminal } from "./terminal";

/** The bundled `worker.ts`; `build.ts` defines it. */
declare const WORKER_SOURCE: string;

/** The largest file that the module accepts. */
const FILE_BYTES_READ = 256 * 1024;
const TERMINAL_FONTS = ["1em 'kafkarium mono'", "bold 1em 'kafkarium mono'"];

const light = matchMedia("(prefers-color-scheme: light)");
const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");
const isEmbedded = window !== window.top;

class Page {
  private readonly send = (input: PageInput): void => {
    this.field.onInputSent(input);
    this.terminal?.markInput();
    this.connection.send(input);
  };
  private readonly controls = new PageControls(this.send);
  private readonly field = new CommandField(this.send);
  private readonly scene = new SceneView(this.send);
  private readonly keyboard = new Keyboard(this.send);
  private readonly connection = new WorkerConnection(WORKER_SOURCE, byId("module").textContent, {
    onResponse: (response) => this.show(response),
    onBusy: () => showBusy("Working …"),
    onPanic: showPanic,
  });
  /** It costs more than the rest of the page, so it starts with its first frame. */
  private terminal: ConsoleTerminal | undefined;
  private terminalStart: Promise<ConsoleTerminal> | undefined;
  private size = { columns: 80, rows: 24, sceneColumns: 80, sceneRows: 18 };
  /** The picture and the lesson for which the focus was set. */
  private place = "";

  constructor() {
    const seed = Math.floor(Math.random() * 2 ** 32);
    const stored = { scores: loadScores(), reloadState: loadReloadState() };
    this.send({ type: "open", fragment: location.hash.slice(1), seed, ...stored });
    this.sendViewport();
    const observer = new ResizeObserver(() => this.sendViewport());
    for (const id of ["terminal", "scene"]) observer.observe(byId(id));
    for (const query of [light, reducedMotion]) query.addEventListener("change", () => this.sendViewport());
    this.listenToControls();
    listenToFiles(this.send);
    followHistory(this.send, () => this.keyboard.state !== undefined && !this.connection.hasPanicked);
  }

  private show({ frame, scene, state, effects }: PageResponse): void {
    const isOpen = state !== null || this.keyboard.state !== undefined;
    if (isOpen && !byId("busy").hidden) showBusy("");
    // The address changes before the title, so that the earlier entry of the history keeps its title.
    effects.forEach(applyEffect);
    if (state !== null) this.showState(state);
    if (scene !== null) this.scene.show(scene);
    if (frame !== null) this.showFrame(frame);
  }

  private showState(state: PageState): void {
    const before = this.keyboard.state;
    this.keyboard.state = state;
    this.controls.show(state);
    const isOtherPicture = isPresented(state) && state.picture !== before?.picture;
    if (isOtherPicture || isPresented(state) !== isPresented(before)) this.sendViewport();
    this.field.show(state);
    saveScores(state.scores);
    const place = `${state.picture} ${state.title}`;
    // An embedded page leaves the focus to its host, and a user who tabs through the buttons keeps it.
    const isFree = document.activeElement?.closest("header, footer, dialog, #answers") === null;
    if (place !== this.place && isFree && (!isEmbedded || document.hasFocus())) this.focusPicture();
    this.place = place;
  }

  private showFrame(frame: TerminalFrame): void {
    this.terminalStart ??= Promise.all(TERMINAL_FONTS.map((font) => document.fonts.load(font))).then(() => {
      this.terminal = new ConsoleTerminal(byId("terminal"), this.send);
      this.terminal.setReadable(byId<HTMLInputElement>("readable").checked);
      this.sendViewport();
      if (document.activeElement?.matches("main")) this.focusPicture();
      return this.terminal;
    });
    this.terminalStart.then((terminal) => terminal.show(frame));
  }

  private focusPicture(): void {
    if (this.keyboard.state?.picture === "console" && this.terminal !== undefined) this.terminal.focus();
    else document.querySelector("main")?.focus({ preventScroll: true });
  }

  /** A hidden part keeps its size. */
  private sendViewport(): void {
    this.terminal?.followTheme();
    const { state } = this.keyboard;
    if (byId("terminal").clientWidth > 0) {
      Object.assign(this.size, this.terminal?.measure(isPresented(state), state?.picture === "lessonCells"));
    }
    if (byId("scene").clientWidth > 0) Object.assign(this.size, this.scene.measure(isPresented(state)));
    this.send({ type: "viewport", ...this.size, isLight: light.matches, reducesMotion: reducedMotion.matches });
  }

  private listenToControls(): void {
    byId("share").onclick = () => this.send({ type: "shareLink" });
    byId("about").onclick = () => byId<HTMLDialogElement>("install").showModal();
    byId("warning-close").onclick = () => showWarning("");
    for (const close of document.querySelectorAll<HTMLElement>(".close")) {
      close.onclick = () => close.closest("dialog")?.close();
    }
    const readable = byId<HTMLInputElement>("readable");
    readable.onchange = () => this.terminal?.setReadable(readable.checked);
    // After a click the keys still go to the console, and the keyboard of a phone stays open in a form.
    document.addEventListener("mousedown", (event) => {
      if ((event.target as HTMLElement).closest(":is(header, main, footer) button:not([type=submit])") === null) return;
      event.preventDefault();
      if (!this.field.isFilling) this.focusPicture();
    });
    document.addEventListener("keydown", (event) => {
      if (event.key !== "F6") return;
      event.preventDefault();
      if (document.activeElement?.closest("main")) byId("screens").focus();
      else this.focusPicture();
    });
  }
}

/** Whether a lesson is shown to a class. */
function isPresented(state: PageState | undefined): boolean {
  return (state?.lesson?.size ?? "reader") !== "reader";
}

/** Unlike `Blob.text`, a `FileReader` reads UTF-16 after a byte-order mark. */
function readText(file: Blob): Promise<string> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result));
    reader.onerror = reject;
    reader.readAsText(file);
  });
}

function listenToFiles(send: (input: PageInput) => void): void {
  const open = async (file: File | undefined) => {
    if (file === undefined) return;
    showWarning("");
    try {
      const text = await readText(file.slice(0, FILE_BYTES_READ));
      send({ type: "file", name: file.name, size: file.size, text });
    } catch {
      showWarning(`${file.name} cannot be read: drop one Markdown file.`);
    }
  };
  const chooser = byId<HTMLInputElement>("file");
  byId("open").onclick = () => chooser.click();
  chooser.onchange = async () => {
    await open(chooser.files?.[0]);
    chooser.value = "";
  };
  addEventListener("dragover", (event) => event.preventDefault());
  addEventListener("drop", (event) => {
    event.preventDefault();
    open(event.dataTransfer?.files[0]);
  });
}

// The script comes before the text and the module. The text of the first screen shows while the module loads.
document.body.classList.toggle("at-start", placeOf(location.hash.slice(1)) === "start");
document.body.classList.toggle("embedded", isEmbedded);
addEventListener("DOMContentLoaded", () => {
  try {
    new Page();
  } catch (error) {
    showPanic({ panic: String(error), link: null });
  }
});
