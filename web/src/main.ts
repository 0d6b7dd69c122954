/** Starts the page, and connects its parts. */

import { WorkerConnection } from "./connection";
import { byId, PageControls } from "./controls";
import { applyEffect, loadScores, saveScores, showBusy, showPanic, showWarning } from "./effects";
import type { PageInput, PageResponse, StartChoice } from "./messages";
import { ConsoleTerminal } from "./terminal";

/** The bundled `worker.ts`; `build.ts` defines it. */
declare const WORKER_SOURCE: string;

/** One byte more than the module accepts, so that it can name the limit. */
const FILE_BYTES_READ = 256 * 1024 + 1;

// The style sheet has the same condition.
const compact = matchMedia("(max-width: 640px)");
const light = matchMedia("(prefers-color-scheme: light)");
const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

async function start(): Promise<void> {
  await Promise.all(["1em 'kafkarium mono'", "bold 1em 'kafkarium mono'"].map((font) => document.fonts.load(font)));
  const send = (input: PageInput) => {
    terminal.markInput();
    connection.send(input);
  };
  const terminal = new ConsoleTerminal(byId("terminal"), send);
  const controls = new PageControls(send);
  const onResponse = ({ frame, state, effects }: PageResponse) => {
    if (!byId("busy").hidden) showBusy("");
    // The address changes before the title, so that the earlier entry of the history keeps its title.
    effects.forEach(applyEffect);
    if (frame !== null) terminal.show(frame);
    if (state !== null) {
      controls.show(state);
      saveScores(state.scores);
    }
  };
  const listener = { onResponse, onBusy: () => showBusy("Working …"), onPanic: showPanic };
  const connection = new WorkerConnection(WORKER_SOURCE, byId("module").textContent ?? "", listener);
  const seed = Math.floor(Math.random() * 2 ** 32);
  const sendViewport = () => {
    terminal.followTheme();
    const preferences = { isCompact: compact.matches, isLight: light.matches, reducesMotion: reducedMotion.matches };
    send({ type: "viewport", ...terminal.measure(compact.matches), ...preferences });
  };
  send({ type: "open", fragment: location.hash.slice(1), seed, scores: loadScores() });
  new ResizeObserver(sendViewport).observe(byId("terminal"));
  for (const query of [compact, light, reducedMotion]) query.addEventListener("change", sendViewport);
  listenToControls(send, terminal);
  listenToFiles(send);
  // An embedded page leaves the focus to its host.
  if (window === window.top) terminal.focus();
  else document.body.classList.add("embedded");
}

function listenToControls(send: (input: PageInput) => void, terminal: ConsoleTerminal): void {
  for (const button of byId("start").querySelectorAll("button")) {
    button.onclick = () => send({ type: "start", choice: button.value as StartChoice });
  }
  byId("share").onclick = () => send({ type: "line", line: "url" });
  byId("about").onclick = () => byId<HTMLDialogElement>("install").showModal();
  byId("warning-close").onclick = () => showWarning("");
  for (const close of document.querySelectorAll<HTMLElement>(".close")) {
    close.onclick = () => close.closest("dialog")?.close();
  }
  const readable = byId<HTMLInputElement>("readable");
  readable.onchange = () => terminal.setReadable(readable.checked);
  const line = byId<HTMLInputElement>("line");
  // Enter in the field also clicks the button. A sandboxed frame has no `submit` event.
  byId("run").onclick = (event) => {
    event.preventDefault();
    if (line.value.trim() !== "") send({ type: "line", line: line.value });
    line.value = "";
  };
  // After a click the keys still go to the console.
  document.addEventListener("mousedown", (event) => {
    if ((event.target as HTMLElement).closest(":is(header, main, footer) button:not([type=submit])") === null) return;
    event.preventDefault();
    terminal.focus();
  });
  // The console uses Tab.
  document.addEventListener("keydown", (event) => {
    if (event.key !== "F6") return;
    event.preventDefault();
    if (byId("terminal").contains(document.activeElement)) byId("screens").focus();
    else terminal.focus();
  });
  addEventListener("hashchange", () => location.reload());
}

function listenToFiles(send: (input: PageInput) => void): void {
  const open = async (file: File | undefined) => {
    if (file === undefined) return;
    showWarning("");
    try {
      const bytes = [...new Uint8Array(await file.slice(0, FILE_BYTES_READ).arrayBuffer())];
      send({ type: "file", name: file.name, bytes });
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

start().catch((error) => showPanic({ panic: String(error), link: null }));
