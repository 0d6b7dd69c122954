/** The terminal: shows frames with xterm.js, and converts typed text and mouse reports to input. */

import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import { isTypedText } from "./keyboard";
import type { PageInput, TerminalFrame } from "./messages";

const FONT_FAMILY = '"kafkarium mono", monospace';
const FONT_SIZE_PX = 15;
/** The width of a character, as a share of the font size. */
const CHARACTER_WIDTH = 0.603;
/** The font is smaller only if the smallest console is wider than the window. */
const SMALL_FONT_SIZE_PX = 13;
const LEAST_SIZE = { columns: 60, rows: 16 };
/** With more rows the console draws cards for brokers, which are too wide for a phone. */
const NARROW_ROWS_MAX = 29;
/** The font shrinks until this size fits. */
const USUAL_SIZE = { columns: 80, rows: 24 };
/** For a class, the font grows until a lesson's picture has only this size: that of a group with its states. */
const PRESENTED_PICTURE_SIZE = { columns: 63, rows: 22 };
/** The height of a row, as a share of the font size, with some room to spare. */
const ROW_HEIGHT = 1.25;
/** For this long after an input every frame is drawn, and then one in `IDLE_FRAME_MS`. */
const ACTIVE_MS = 8_000;
const IDLE_FRAME_MS = 250;
/**
 * The alternate screen, whose rows stay in place in a resize; no cursor, no wrapping, mouse reports with drags, and
 * bracketed paste.
 */
const MODES = "\x1b[?1049h\x1b[?25l\x1b[?7l\x1b[?1002h\x1b[?1006h\x1b[?2004h";
/** The buttons of the wheel in a mouse report. */
const [WHEEL_UP, WHEEL_DOWN] = [64, 65];
const [CSI, PASTE_START, PASTE_END] = ["\x1b[", "\x1b[200~", "\x1b[201~"];

export class ConsoleTerminal {
  private readonly terminal = new Terminal({ fontFamily: FONT_FAMILY, fontSize: FONT_SIZE_PX, scrollback: 0 });
  private readonly fit = new FitAddon();
  private pending: TerminalFrame | undefined;
  private flushTimer: ReturnType<typeof setTimeout> | undefined;
  private inputAtMs = 0;

  constructor(
    private readonly element: HTMLElement,
    private readonly send: (input: PageInput) => void,
  ) {
    this.terminal.loadAddon(this.fit);
    this.terminal.open(element);
    this.terminal.write(MODES);
    // xterm.js composes text, also from dead keys. `keyboard.ts` gets the other keys.
    this.terminal.attachCustomKeyEventHandler(isTypedText);
    this.terminal.onData((data) => this.onData(data));
    this.listenToScrolling();
    // A tap must not open the keyboard of a phone: the page has a field for commands.
    this.terminal.textarea?.setAttribute("inputmode", "none");
    this.terminal.textarea?.setAttribute(
      "aria-label",
      "Console. Tab moves through its panes, and then on. F6 goes to the buttons.",
    );
  }

  /** Chooses the font size for the element's size, and returns the columns and rows that fit. */
  measure(isPresented: boolean, isLessonPicture: boolean): { columns: number; rows: number } {
    const { clientWidth, clientHeight } = this.element;
    const size = isPresented && isLessonPicture ? PRESENTED_PICTURE_SIZE : USUAL_SIZE;
    const fitting = Math.min(clientWidth / size.columns / CHARACTER_WIDTH, clientHeight / size.rows / ROW_HEIGHT);
    const widest = clientWidth / LEAST_SIZE.columns / CHARACTER_WIDTH;
    const largest = isPresented ? Infinity : FONT_SIZE_PX;
    const fontSize = Math.min(largest, Math.max(fitting, SMALL_FONT_SIZE_PX), widest);
    this.terminal.options.fontSize = Math.max(6, Math.floor(10 * fontSize) / 10);
    const { cols = 0, rows = 0 } = this.fit.proposeDimensions() ?? {};
    const usualRowsMax = cols < USUAL_SIZE.columns ? NARROW_ROWS_MAX : Infinity;
    const rowsMax = size === PRESENTED_PICTURE_SIZE ? size.rows : usualRowsMax;
    return { columns: Math.max(LEAST_SIZE.columns, cols), rows: Math.max(LEAST_SIZE.rows, Math.min(rows, rowsMax)) };
  }

  /** While the user only watches, frames are combined: drawing one costs more than the cluster's work. */
  show(frame: TerminalFrame): void {
    const hasSameSize = this.pending?.columns === frame.columns && this.pending.rows === frame.rows;
    this.pending = hasSameSize ? { ...frame, ansi: this.pending?.ansi + frame.ansi } : frame;
    if (performance.now() < this.inputAtMs + ACTIVE_MS) this.flush();
    else this.flushTimer ??= setTimeout(() => this.flush(), IDLE_FRAME_MS);
  }

  /** The user has done something, and gets every frame for a while. */
  markInput(): void {
    this.inputAtMs = performance.now();
  }

  private flush(): void {
    const frame = this.pending;
    clearTimeout(this.flushTimer);
    this.pending = this.flushTimer = undefined;
    if (frame === undefined) return;
    // Earlier frames are parsed first, with their own size.
    this.terminal.write("", () => this.resize(frame));
    this.terminal.write(frame.ansi);
  }

  /** In a window that is too low for the smallest console, the page scrolls. */
  private resize({ columns, rows }: TerminalFrame): void {
    if (columns === this.terminal.cols && rows === this.terminal.rows) return;
    this.terminal.resize(columns, rows);
    const rowHeight = (this.element.querySelector(".xterm-screen")?.clientHeight ?? 0) / rows;
    this.element.style.minHeight = `${Math.ceil(rowHeight * LEAST_SIZE.rows)}px`;
  }

  /** Takes the background of the page, which is the console's. */
  followTheme(): void {
    this.terminal.options.theme = { background: getComputedStyle(document.body).backgroundColor };
  }

  /** Exposes the rows to a screen reader. It costs time in each frame, so the user asks for it. */
  setReadable(isReadable: boolean): void {
    this.terminal.options.screenReaderMode = isReadable;
  }

  focus(): void {
    this.terminal.focus();
  }

  /** The style sheet decides with `touch-action` whether the wheel and swipes scroll the page or the console. */
  private listenToScrolling(): void {
    const scrollsPage = () => getComputedStyle(this.element).touchAction === "auto";
    const onWheel = (event: WheelEvent) => (event.ctrlKey || scrollsPage()) && event.stopPropagation();
    this.element.addEventListener("wheel", onWheel, { capture: true, passive: true });
    let lastY = 0;
    this.element.addEventListener("pointerdown", (event) => {
      lastY = event.clientY;
    });
    this.element.addEventListener("pointermove", ({ pointerType, clientX, clientY }) => {
      if (pointerType !== "touch" || scrollsPage()) return;
      const { left, top, width, height } = this.element.getBoundingClientRect();
      const rowHeight = height / this.terminal.rows;
      if (Math.abs(clientY - lastY) < rowHeight) return;
      const column = Math.max(0, Math.floor(((clientX - left) / width) * this.terminal.cols));
      const row = Math.max(0, Math.floor((clientY - top) / rowHeight));
      this.send({ type: "mouse", button: clientY < lastY ? WHEEL_DOWN : WHEEL_UP, column, row });
      lastY = clientY;
    });
  }

  private onData(data: string): void {
    if (data.startsWith(PASTE_START)) {
      this.send({ type: "paste", text: data.slice(PASTE_START.length, -PASTE_END.length) });
    } else if (data.startsWith(`${CSI}<`) && data.endsWith("M")) {
      const [button = 0, column = 1, row = 1] = data.slice(3, -1).split(";").map(Number);
      this.send({ type: "mouse", button, column: column - 1, row: row - 1 });
    } else if (!data.startsWith("\x1b")) {
      this.send({ type: "text", text: data });
    }
  }
}
